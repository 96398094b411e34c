"""Tree copies keep hard links, extended attributes, ACLs, special files and nanoseconds."""

import os
import stat
import struct
import subprocess
import time

import pytest

from authority import credentials
from waiting import SLOW, wait_until

TIME_NS = 1_000_000_000_123_456_789
ACCESS, DEFAULT = "system.posix_acl_access", "system.posix_acl_default"
NO_ID = 0xffffffff


def acl(owner, user, group, other):
    """With an entry for user 4242, whose rights are also the mask."""
    entries = [(1, owner, NO_ID), (2, user, 4242), (4, group, NO_ID), (16, user, NO_ID),
               (32, other, NO_ID)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in entries)


@pytest.fixture
def home(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.fixture
def cluster(make_cluster, home):
    made = make_cluster(servers=1)
    made.ok("setgoal", "1", "/")
    return made


def write(path, data=b"data", mode=0o644):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "wb") as file:
        file.write(data)
    os.chmod(path, mode)


def paths(root):
    return [root] + sorted(os.path.join(folder, name) for folder, folders, files in os.walk(root)
                           for name in folders + files)


def make_source():
    for name in ("plain", "a/linked", "a/readonly", "shared/acl", "shared/no_acl", "alone"):
        write(f"source/{name}", name.encode())
    os.symlink("plain", "source/symlink")
    os.mkfifo("source/fifo")
    for name, other in (("a/linked", "source/z"), ("a/linked", "source/shared/y"),
                        ("symlink", "source/symlink2"), ("fifo", "source/fifo2"),
                        ("alone", "outside")):
        os.link(f"source/{name}", other, follow_symlinks=False)
    for name in ("", "a", "a/linked", "a/readonly"):
        os.setxattr(f"source/{name}", "user.name", name.encode() + b"\0\xff")
    os.setxattr("source/a/readonly", "user.empty", b"")
    os.chmod("source/a/readonly", 0o444)
    os.setxattr("source/shared/acl", ACCESS, acl(6, 6, 0, 0))
    os.setxattr("source/shared", ACCESS, acl(7, 7, 5, 0))
    os.setxattr("source/shared", DEFAULT, acl(7, 5, 0, 0))
    for number, path in enumerate(paths("source")):
        os.utime(path, ns=(0, TIME_NS + number), follow_symlinks=False)


def describe(root):
    """For each path: mode, time, attributes, contents, and the first name of its inode."""
    found, first = {}, {}
    for path in paths(root):
        status, name = os.lstat(path), os.path.relpath(path, root)
        data = os.readlink(path) if stat.S_ISLNK(status.st_mode) else None
        if stat.S_ISREG(status.st_mode):
            with open(path, "rb") as file:
                data = file.read()
        xattrs = {key: os.getxattr(path, key, follow_symlinks=False)
                  for key in os.listxattr(path, follow_symlinks=False) if "selinux" not in key}
        found[name] = (status.st_mode, status.st_mtime_ns, xattrs, data,
                       first.setdefault(status.st_ino, name))
    return found


def mirror(cluster, *args):
    """The number of files copied. There is no warning."""
    result = cluster.ok("--json", "mirror", *args)
    assert result.err == ""
    return result.json()["files"]


def up_and_down(cluster):
    copied = (mirror(cluster, "--delete", "source", "gfs:/t"),
              mirror(cluster, "--delete", "gfs:/t", "back"))
    assert describe("back") == describe("source")
    return copied


def test_everything_comes_back_and_is_copied_once(cluster):
    make_source()
    assert cluster.ok("put", "-r", "source", "/t").err == ""
    assert cluster.ok("get", "-r", "/t", "back").err == ""
    assert describe("back") == describe("source")
    assert cluster.json("stat", "/t/z")["nlink"] == 3
    assert "user:4242:rw-" in cluster.ok("getfacl", "/t/shared/acl").lines
    changed = [os.lstat(path).st_ctime_ns for path in paths("back") if not os.path.isdir(path)]
    assert up_and_down(cluster) == (0, 0)
    assert changed == [os.lstat(path).st_ctime_ns for path in paths("back")
                       if not os.path.isdir(path)]


def test_a_removed_tree_is_fetched_as_of_an_earlier_time(cluster):
    make_source()
    cluster.ok("put", "-r", "source", "/t")
    then_s = int(time.time()) + 1
    wait_until(lambda: time.time() > then_s + 0.01, "the next second has begun")
    cluster.ok("rm", "-r", "/t")
    assert cluster.ok("get", "-r", "--at", f"@{then_s}", "/t", "back").err == ""
    assert describe("back") == describe("source")


def test_changes_of_metadata_are_mirrored(cluster):
    make_source()
    up_and_down(cluster)
    os.setxattr("source/z", "user.name", b"new")
    os.removexattr("source/a", "user.name")
    os.removexattr("source/shared/acl", ACCESS)
    os.setxattr("source/plain", ACCESS, acl(6, 4, 4, 0))
    assert up_and_down(cluster) == (0, 0)
    os.link("source/plain", "source/a/earlier")
    write("source/moved/in")
    os.rename("source/moved", "source/shared/moved")  # so it has not inherited the default ACL
    os.remove("source/z")
    write("source/z", b"no link any more")
    os.remove("source/fifo")
    os.link("source/plain", "source/fifo")
    assert up_and_down(cluster) == (4, 4)
    cluster.ok("setfattr", "-n", "user.extra", "/t/plain")
    mirror(cluster, "source", "gfs:/t")
    assert "user.extra" in cluster.ok("getfattr", "/t/plain").lines, "only --delete removes it"


def test_a_copy_with_milliseconds_and_without_links_is_not_sent_again(cluster):
    make_source()
    subprocess.run(["cp", "-R", "--preserve=mode", "source", "old"], check=True)
    for path in paths("old"):
        os.utime(path, ns=(0, TIME_NS - TIME_NS % 1_000_000), follow_symlinks=False)
    mirror(cluster, "old", "gfs:/t")
    before = describe("source")
    assert mirror(cluster, "gfs:/t", "source") == 0
    assert describe("source")["plain"] == before["plain"], "exact times are not rounded"
    handle = cluster.json("stat", "/t/plain")["chunks"][0]["handle"]
    assert up_and_down(cluster)[0] == 0
    assert cluster.json("stat", "/t/plain")["chunks"][0]["handle"] == handle


def test_a_hard_link_to_outside_the_target_is_left_alone(cluster):
    write("source/f", mode=0o600)
    up_and_down(cluster)
    os.mkdir("outside")
    os.link("back/f", "outside/f")
    before = describe("outside")
    assert up_and_down(cluster) == (0, 0)
    os.setxattr("source/f", "user.new", b"1")
    os.chmod("source/f", 0o666)
    assert up_and_down(cluster) == (0, 1)
    assert describe("outside") == before


def test_links_across_a_quota_become_copies_with_one_warning(cluster):
    write("source/a")
    os.mkdir("source/quota")
    for name in ("quota/b", "quota/c", "z"):
        os.link("source/a", f"source/{name}")
    cluster.ok("mkdir", "-p", "/t/quota")
    cluster.ok("policy", "set", "/t/quota", "quota_bytes=1M")
    for copied in (4, 0):
        result = cluster.ok("--json", "mirror", "source", "gfs:/t")
        assert result.err.count("\n") == 1 and "warning: some hard links" in result.err
        assert result.json()["files"] == copied
    names = ["/t/a", "/t/z", "/t/quota/b", "/t/quota/c"]
    a, z, b, c = cluster.ok("stat", "--format", "%i", *names).lines
    assert a == z != b == c and cluster.ok("cat", *names).out == b"data" * 4


def test_a_default_acl_of_the_target_still_applies(cluster):
    write("source/sub/f")
    cluster.ok("mkdir", "/t")
    cluster.ok("setfacl", "d:u:4242:r", "/t")
    for _ in range(2):
        mirror(cluster, "--delete", "source", "gfs:/t")
        assert "user:4242:r--" in cluster.ok("getfacl", "/t/sub/f").lines


@pytest.mark.root
def test_a_file_system_without_attributes_gets_the_data_and_no_wider_access(cluster):
    make_source()
    mirror(cluster, "source", "gfs:/t")
    os.mkdir("ramfs")
    subprocess.run(["mount", "-t", "ramfs", "ramfs", "ramfs"], check=True)
    try:
        warnings = sorted(cluster.ok("get", "-r", "/t", "ramfs").err.splitlines())
        assert len(warnings) == 2
        assert "some ACLs" in warnings[0] and "some extended attributes" in warnings[1]
        got, wanted = describe("ramfs/t"), describe("source")
        assert [entry[3:] for entry in got.values()] == [entry[3:] for entry in wanted.values()]
        assert [stat.S_IMODE(got[name][0]) for name in ("shared", "shared/acl", "a/readonly")] == [
            0o750, 0o600, 0o444]
    finally:
        subprocess.run(["umount", "-l", "ramfs"], check=False)


@pytest.mark.root
def test_an_ordinary_user_copies_all_but_devices(make_cluster, authority, home):
    cluster = make_cluster(servers=1, **credentials(authority))
    cluster.ok("setgoal", "1", "/")
    cluster.ok("chmod", "777", "/")
    make_source()
    wanted = describe("source")
    os.mknod("source/device", stat.S_IFCHR | 0o600, os.makedev(4000, 7))
    os.utime("source", ns=(0, TIME_NS))
    result = cluster.ctl("--credential", authority.user("bob"), "put", "-r", "source", "/bob")
    assert result.code == 1 and result.err.count("\n") == 1 and "device: left out" in result.err
    cluster.ok("put", "-r", "source", "/admin")
    for tree, errors in (("bob", 0), ("admin", 1)):
        done = subprocess.run(["setpriv", "--bounding-set=-dac_override,-fowner,-mknod",
                               *cluster.ctl_argv("get", "-r", f"/{tree}", ".")],
                              capture_output=True, timeout=60 * SLOW)
        assert (done.returncode, done.stderr.count(b"\n")) == (errors, errors), done.stderr
        assert describe(tree) == wanted
