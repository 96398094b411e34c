"""gfs-mount: files, names and locks through two mounts of one cluster."""

import errno
import fcntl
import os
import stat
import subprocess

import pytest

from cluster import MIB, random_bytes
from daemon import BIN
from mounts import is_mounted, own_root_directory, read, write
from waiting import wait_until

pytestmark = pytest.mark.fuse


def test_gfsctl_and_the_mount_see_the_same_files(cluster, mount):
    data = random_bytes(3 * MIB + 5)
    write(mount / "written", data)
    assert cluster.get_bytes("/written") == data
    cluster.put_bytes(data, "/put")
    assert read(mount / "put") == data
    assert sorted(os.listdir(mount.path)) == ["put", "written"]


def test_an_open_sees_what_was_closed_elsewhere(mount, other_mount):
    for data in (b"first", b"other", b"a longer one", b"short"):
        write(mount / "f", data)
        assert read(other_mount / "f") == data


def test_changes_elsewhere_reach_the_kernels_caches(mount, other_mount):
    assert not os.path.exists(other_mount / "f")
    write(mount / "f", b"one")
    wait_until(lambda: os.path.exists(other_mount / "f"), "a missing name appears")
    with open(other_mount / "f", "rb", buffering=0) as file:
        assert file.read() == b"one"
        write(mount / "f", b"two")
        wait_until(lambda: os.pread(file.fileno(), 9, 0) == b"two", "an open file changes")
    os.chmod(mount / "f", 0o600)
    wait_until(lambda: os.stat(other_mount / "f").st_mode & 0o777 == 0o600, "the mode changes")
    os.rename(mount / "f", mount / "g")
    wait_until(lambda: not os.path.exists(other_mount / "f"), "a name disappears")


def test_links_special_files_and_attributes(mount, other_mount):
    write(mount / "f", b"data")
    os.link(mount / "f", mount / "hard")
    os.symlink("f", mount / "soft")
    os.mkfifo(mount / "fifo")
    os.setxattr(mount / "f", "user.colour", b"green")
    os.utime(mount / "f", ns=(1, 1_000_000_000_123_456_789))
    seen = os.stat(other_mount / "hard")
    assert (seen.st_nlink, seen.st_atime_ns, seen.st_mtime_ns) == (2, 1, 1_000_000_000_123_456_789)
    assert (os.readlink(other_mount / "soft"), read(other_mount / "soft")) == ("f", b"data")
    assert stat.S_ISFIFO(os.stat(other_mount / "fifo").st_mode)
    assert os.getxattr(other_mount / "hard", "user.colour") == b"green"


def test_an_unlinked_file_stays_usable_while_it_is_open(mount, other_mount):
    with open(mount / "f", "w+b", buffering=0) as file:
        os.unlink(other_mount / "f")
        file.write(b"still here")
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        assert os.pread(file.fileno(), 99, 0) == b"still here"


def test_a_listing_of_many_pages_while_its_entries_are_removed(cluster, mount):
    names = [f"{number:04}" for number in range(700)]
    cluster.ok("mkdir", "/d", *(f"/d/{name}" for name in names))
    seen = []
    for entry in os.scandir(mount / "d"):
        seen.append(entry.name)
        os.rmdir(entry.path)
    assert seen == names


@pytest.mark.parametrize("lock", [fcntl.flock, fcntl.lockf], ids=["flock", "fcntl"])
def test_a_lock_excludes_other_mounts_and_carries_the_data(mount, other_mount, lock):
    write(mount / "f", b"old")
    with open(mount / "f", "r+b", 0) as one, open(other_mount / "f", "r+b", 0) as two:
        assert two.read() == b"old"
        lock(one, fcntl.LOCK_EX)
        with pytest.raises(OSError) as refusal:
            lock(two, fcntl.LOCK_SH | fcntl.LOCK_NB)
        assert refusal.value.errno == errno.EAGAIN
        one.write(b"newer")
        lock(one, fcntl.LOCK_UN)
        lock(two, fcntl.LOCK_EX)
        assert os.pread(two.fileno(), 99, 0) == b"newer"


def test_a_directory_is_mounted_with_its_quota(cluster, make_mount):
    cluster.ok("mkdir", "/d")
    cluster.ok("policy", "set", "/d", "quota_bytes=1M")
    below = make_mount(cluster, "gfs:/d")
    space = os.statvfs(below.path)
    assert space.f_blocks * space.f_frsize == MIB
    with pytest.raises(OSError) as refusal:
        write(below / "big", bytes(2 * MIB))
    assert refusal.value.errno == errno.EDQUOT


def run(cluster, *args):
    return subprocess.run([os.path.join(BIN, "gfs-mount"), "--master", cluster.master.addr, *args],
                          capture_output=True, text=True, timeout=60)


def test_it_returns_once_the_mount_works(cluster, folder):
    own_root_directory(cluster)
    path = os.path.join(folder, "mount")
    os.mkdir(path)
    done = run(cluster, path)
    try:
        assert (done.returncode, done.stderr) == (0, "") and is_mounted(path)
        write(os.path.join(path, "f"), b"data")
        assert [session["name"] for session in cluster.json("sessions")] == [path]
    finally:
        subprocess.run(["fusermount3", "-u", "-z", "-q", path], check=False)
    wait_until(lambda: cluster.json("sessions") == [], "the daemon has ended its session")


def test_mistakes_get_one_line(cluster, folder):
    cluster.put_bytes(b"", "/file")
    for args, code, words in (([folder + "/missing"], 1, "No such file"),
                              (["gfs:/missing", folder], 1, "/missing"),
                              (["gfs:/file", folder], 1, "Not a directory"),
                              (["-o", "colour", folder], 2, "'colour'"),
                              (["-o", "timeout=soon", folder], 2, "'soon'"),
                              (["--credential", folder + "/none", folder], 1, "/none")):
        done = run(cluster, *args)
        assert (done.returncode, done.stderr.count("\n")) == (code, 1), done
        assert words in done.stderr
