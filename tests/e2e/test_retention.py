"""Retention and legal holds of plain files: gfsctl, open writers and mounts."""

import contextlib
import errno
import os
import shutil

import pytest

from gateways import site  # noqa: F401
from mounts import make_mount, read, write  # noqa: F401
from test_removed_writers import LENGTH, Writer, program  # noqa: F401
from waiting import wait_until

REFUSAL = "protected by retention"


@pytest.fixture
def cluster(site):  # noqa: F811
    return site.cluster


def retention(cluster, path):
    return cluster.json("retention", "get", path)


def protect_new_files(cluster, path, *policy):
    cluster.ok("mkdir", "-p", path)
    cluster.ok("policy", "set", path, "retain_s=1h", *policy)


def test_no_command_changes_or_loses_a_protected_file(cluster):
    path = "/a/b/f"
    cluster.ok("mkdir", "-p", "/a/b", "/a/free")
    cluster.put_bytes(b"removed", path)
    cluster.ok("rm", path)
    cluster.ok("append", path, stdin=b"record")
    cluster.put_bytes(b"other", "/other")
    cluster.ok("ln", path, "/link")
    before = cluster.get_bytes(path)
    cluster.ok("retention", "set", path, "mode=compliance", "for=1h")
    for command in (["rm", path], ["rm", "--now", "/link"], ["rm", "-r", "/a"],
                    ["mv", path, "/moved"], ["mv", "/a/b", "/moved"], ["mv", "/other", path],
                    ["put", "--force", "-", path], ["cp", "/other", path], ["append", path],
                    ["truncate", "1", path], ["touch", path], ["ln", path, "/more"],
                    ["undelete", path], ["retention", "set", path, "for=59m"],
                    ["retention", "set", "--bypass-governance", path, "mode=none"]):
        assert REFUSAL in cluster.fails(*command, stdin=b"new").err, command
    assert "compliance retention until" in cluster.fails("rm", path).err
    cluster.ok("retention", "set", path, "for=2h")
    cluster.ok("chmod", "400", path)
    cluster.ok("setfattr", "-n", "user.note", "-v", "x", path)
    cluster.ok("rm", "-r", "/a/free")
    cluster.ok("trash", "purge")
    cluster.ok("snapshot", "/a", "/copy")
    cluster.ok("truncate", "1", "/copy/b/f")
    cluster.ok("rm", "-r", "--now", "/copy")
    assert cluster.get_bytes(path) == before
    assert "protected, compliance until" in cluster.ok("stat", path).text


def test_governance_and_legal_holds_can_be_ended(cluster):
    protect_new_files(cluster, "/g/deep")
    for name in "f", "held":
        cluster.put_bytes(b"data", f"/g/deep/{name}")
    cluster.ok("retention", "set", "/g/deep/held", "legal_hold=on")
    assert "--bypass-governance" in cluster.fails("retention", "set", "/g/deep/f", "mode=none").err
    cluster.ok("retention", "set", "-R", "--bypass-governance", "/g", "mode=none")
    assert "below the directory: 1; see gfsctl retention get" in cluster.fails("rm", "-r", "/g").err
    assert "legal hold" in cluster.fails("rm", "/g/deep/held").err
    cluster.ok("retention", "set", "/g/deep/held", "legal_hold=off", "for=100ms")
    wait_until(lambda: cluster.ctl("rm", "-r", "/g").code == 0, "the retention has ended")
    for words in ["mode=compliance"], ["until=2020-01-01"], ["mode=none", "for=1h"], ["for=5"], []:
        assert cluster.ctl("retention", "set", "/g", *words).code == 2, words


def test_an_ended_retention_is_shown_as_ended(cluster):
    cluster.put_bytes(b"data", "/ended")
    cluster.ok("retention", "set", "/ended", "for=100ms")
    wait_until(lambda: not retention(cluster, "/ended")["retained"], "the retention has ended")
    assert "not protected, governance ended " in cluster.ok("retention", "get", "/ended").text


def test_an_open_writer_is_stopped_before_the_reply(cluster, program):  # noqa: F811
    writer = Writer(program, cluster, "/open")
    cluster.ok("retention", "set", "/open", "legal_hold=on")
    assert "legal hold" in writer.overwrites()
    assert cluster.get_bytes("/open") == b"a" * LENGTH


def test_trees_are_uploaded_or_moved_into_a_directory(cluster, folder):
    protect_new_files(cluster, "/w", "retain_mode=compliance")
    os.mkdir(folder + "/tree")
    write(folder + "/tree/f", b"data")
    os.link(folder + "/tree/f", folder + "/tree/link")
    os.utime(folder + "/tree/f", (1000, 1000))
    cluster.ok("put", "-r", folder + "/tree", "/w/put")
    shown = cluster.json("stat", "/w/put/f")
    assert (shown["mtime"], shown["nlink"], shown["retention_mode"]) == (1000, 2, "compliance")
    cluster.ok("put", "-r", folder + "/tree", "/staged")
    cluster.ok("mv", "/staged", "/w/moved")
    wait_until(lambda: retention(cluster, "/w/moved/f")["retained"], "the tree is protected")


@pytest.mark.fuse
def test_a_mount_protects_a_file_when_it_is_closed(cluster, make_mount):  # noqa: F811
    protect_new_files(cluster, "/m")
    mount = make_mount(cluster)
    path = mount / "m/f"
    with open(mount / "m/.temporary", "wb", buffering=0) as file:
        for piece in b"da", b"ta":
            file.write(piece)
            os.fsync(file.fileno())
            assert not retention(cluster, "/m/.temporary")["retained"]
    wait_until(lambda: retention(cluster, "/m/.temporary")["retained"], "it is protected")
    os.utime(mount / "m/.temporary", (1000, 1000))
    os.rename(mount / "m/.temporary", path)
    write(mount / "another", b"other")
    for change in (lambda: write(path, b"new"), lambda: open(path, "ab"), lambda: os.unlink(path),
                   lambda: os.truncate(path, 1), lambda: os.rename(mount / "another", path),
                   lambda: os.rename(mount / "m", mount / "n"), lambda: shutil.rmtree(mount / "m")):
        with pytest.raises(OSError) as caught:
            change()
        assert caught.value.errno == errno.EPERM
    assert read(path) == b"data" and "governance retention until" in mount.log()

    fd = os.open(mount / "another", os.O_RDWR)
    try:
        os.write(fd, b"O")
        os.fsync(fd)
        cluster.ok("retention", "set", "/another", "legal_hold=on")
        with pytest.raises(PermissionError):
            os.ftruncate(fd, 1)
        assert os.pread(fd, 10, 0) == b"Other"
        with pytest.raises(PermissionError):
            os.pwrite(fd, b"lost", 0)
            os.fsync(fd)
    finally:
        with contextlib.suppress(OSError):
            os.close(fd)
    assert cluster.get_bytes("/another") == b"Other"


@pytest.mark.fuse
@pytest.mark.parametrize("options", [[], ["-o", "async"]], ids=["sync", "async"])
def test_a_reader_on_the_same_mount_does_not_delay_it(cluster, make_mount, options):  # noqa: F811
    top = f"/read{len(options)}"
    protect_new_files(cluster, top)
    mount = make_mount(cluster, *options)
    for modes in ("wb rb", "w+b rb", "wb r+b rb", "rb r+b", "ab rb ab"):
        name = f"{top[1:]}/{modes}"
        write(mount / name, b"")
        with contextlib.ExitStack() as stack:
            files = [stack.enter_context(open(mount / name, mode, 0)) for mode in modes.split()]
            [reader] = [file for file in files if not file.writable()]
            for file in files:
                if file.writable():
                    assert not retention(cluster, "/" + name)["retained"]
                    file.write(b"data")
                    file.close()
            wait_until(lambda: retention(cluster, "/" + name)["retained"], f"{modes} is protected")
            assert reader.read(4) == b"data"


def test_a_hard_link_cannot_freeze_a_file_elsewhere(make_cluster):
    cluster = make_cluster()  # without a protected file so far
    protect_new_files(cluster, "/vault")
    cluster.ok("mkdir", "/home", "/parcel")
    for path in "/home/f", "/parcel/own":
        cluster.put_bytes(b"data", path)
    assert "copy it instead" in cluster.fails("ln", "/home/f", "/vault/f").err
    cluster.ok("ln", "/home/f", "/parcel/f")
    cluster.ok("mv", "/parcel", "/vault/parcel")
    wait_until(lambda: retention(cluster, "/vault/parcel/own")["retained"], "the tree is scanned")
    cluster.ok("rm", "-r", "/home")


@pytest.mark.fuse
@pytest.mark.parametrize("options", [(), ("-o", "async_close"), ("-o", "async")])
def test_a_new_file_is_protected_although_it_is_linked_elsewhere(
        cluster, make_mount, folder, options):  # noqa: F811
    top = "/" + os.path.basename(folder)
    protect_new_files(cluster, f"{top}/in")
    mount = make_mount(cluster, *options)
    with contextlib.chdir(mount / top[1:]):
        write("in/closed", b"data")
        os.link("in/closed", "closed")
        for name, before, after in ("empty", b"", b"data"), ("synced", b"data", b""):
            with open(f"in/{name}", "wb", buffering=0) as file:
                file.write(before)
                os.fsync(file.fileno())
                os.link(f"in/{name}", name)
                file.write(after)
        with open("in/moved", "wb") as file:
            os.link("in/moved", "in/second")
            os.rename("in/second", "moved")
            file.write(b"data")
    for name in "closed", "empty", "synced", "moved":
        wait_until(lambda: retention(cluster, f"{top}/in/{name}")["retained"], name)
