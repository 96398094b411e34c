"""gfs-mount: inode numbers, file handles, temporary files, whiteouts and df."""

import contextlib
import ctypes
import errno
import os
import shutil
import stat
import subprocess

import pytest

from cluster import MIB
from mounts import read, write
from waiting import wait_until

pytestmark = pytest.mark.fuse

LIBC = ctypes.CDLL(None, use_errno=True)
AT_FDCWD, AT_SYMLINK_FOLLOW, RENAME_WHITEOUT = -100, 0x400, 4


def checked(result):
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def give_name(fd, path):
    checked(LIBC.linkat(AT_FDCWD, b"/proc/self/fd/%d" % fd, AT_FDCWD, path.encode(),
                        AT_SYMLINK_FOLLOW))


def test_a_temporary_file_gets_a_name_or_is_freed(cluster, mount, other_mount):
    os.mkdir(mount / "d")
    cluster.ok("policy", "set", "/d", "quota_bytes=1M")
    free = os.statvfs(mount / "d").f_bfree
    with open(os.open(mount / "d", os.O_TMPFILE | os.O_RDWR, 0o600), "wb", 0) as file:
        file.write(bytes(MIB // 2))
        os.fsync(file.fileno())
        assert os.statvfs(mount / "d").f_bfree == free // 2
    wait_until(lambda: os.statvfs(mount / "d").f_bfree == free, "it is freed")

    with open(os.open(mount / "d", os.O_TMPFILE | os.O_RDWR, 0o600), "wb", 0) as file:
        file.write(b"data")
        os.fchmod(file.fileno(), 0o640)
        assert os.fstat(file.fileno()).st_nlink == 0 and os.listdir(mount / "d") == []
        give_name(file.fileno(), mount / "d/f")
        assert os.fstat(file.fileno()).st_nlink == 1
    assert read(other_mount / "d/f") == b"data"
    assert os.stat(other_mount / "d/f").st_mode == stat.S_IFREG | 0o640


def test_a_temporary_file_gets_its_name_after_its_data(mount, other_mount):
    with open(os.open(mount.path, os.O_TMPFILE | os.O_RDWR, 0o600), "wb", 0) as file:
        file.write(b"data")
        give_name(file.fileno(), mount / "f")
        assert read(other_mount / "f") == b"data"


def test_a_rename_can_leave_a_whiteout(mount):
    write(mount / "a", b"data")
    checked(LIBC.renameat2(AT_FDCWD, (mount / "a").encode(), AT_FDCWD, (mount / "b").encode(),
                           RENAME_WHITEOUT))
    whiteout = os.stat(mount / "a")
    assert (whiteout.st_mode, whiteout.st_rdev) == (stat.S_IFCHR, 0)
    assert read(mount / "b") == b"data"


def test_df_shows_the_quota_of_a_directory_that_was_renamed(cluster, make_mount):
    cluster.ok("mkdir", "-p", "/top/small")
    cluster.ok("policy", "set", "/top", "quota_bytes=8M")
    cluster.ok("policy", "set", "/top/small", "quota_bytes=1M")
    mount = make_mount(cluster, "gfs:/top")
    cluster.ok("mv", "/top", "/moved")
    sizes = [os.statvfs(path) for path in (mount.path, mount / "small")]
    assert [size.f_blocks * size.f_frsize for size in sizes] == [8 * MIB, MIB]


def test_an_old_copy_of_the_master_repeats_no_inode_number(make_cluster, make_mount, folder):
    cluster = make_cluster(servers=0)
    master, copy = cluster.master, os.path.join(folder, "copy")
    master.kill()
    shutil.copytree(master.data, copy)
    master.start()
    cluster.ok("mkdir", "/lost")
    lost = cluster.json("stat", "/lost")["inode"]
    master.kill()
    shutil.rmtree(master.data)
    os.rename(copy, master.data)
    master.start()
    cluster.ok("mkdir", "/new")
    assert cluster.json("stat", "/new")["inode"] > lost
    mount = make_mount(cluster, "-o", "ino32")
    assert [entry.inode() for entry in os.scandir(mount.path)] == [os.stat(mount / "new").st_ino]
    assert 0 < os.stat(mount / "new").st_ino < 1 << 32


def handle_of(path):
    handle = ctypes.create_string_buffer(136)
    handle[0] = 128
    mount_id = ctypes.c_int()
    checked(LIBC.name_to_handle_at(AT_FDCWD, path.encode(), handle, ctypes.byref(mount_id), 0))
    return handle


@contextlib.contextmanager
def opened(mount, handle):
    """Yields a path to the file."""
    with contextlib.ExitStack() as stack:
        top = os.open(mount.path, os.O_RDONLY)
        stack.callback(os.close, top)
        fd = checked(LIBC.open_by_handle_at(top, handle, os.O_RDONLY))
        stack.callback(os.close, fd)
        yield f"/proc/self/fd/{fd}"


@pytest.mark.root
def test_file_handles_work_on_a_mount_that_never_saw_the_file(cluster, mount, make_mount):
    os.makedirs(mount / "top/a/b")
    os.mkdir(mount / "outside")
    os.mkdir(mount / "top/removed")
    write(mount / "top/a/f", b"data")
    write(mount / "outside/f", b"private")
    write(mount / "outside/linked", b"shared")
    os.link(mount / "outside/linked", mount / "top/link")
    directory, file, linked, *stale = (
        handle_of(mount / name) for name in
        ("top/a/b", "top/a/f", "outside/linked", "outside", "outside/f", "top/removed"))
    os.rmdir(mount / "top/removed")
    fresh = make_mount(cluster, "gfs:/top")
    with opened(fresh, file) as path:
        assert read(path) == b"data"
    with opened(fresh, linked) as path:
        assert read(path) == b"shared"
    with opened(fresh, directory) as path:
        assert os.readlink(path) == fresh / "a/b"
    for handle in stale:
        with pytest.raises(OSError) as error, opened(fresh, handle):
            pass
        assert error.value.errno == errno.ESTALE


@pytest.mark.root
def test_overlayfs_takes_the_mount_as_its_upper_directory(mount, folder):
    lower, merged = os.path.join(folder, "lower"), os.path.join(folder, "merged")
    for path in (lower + "/d", merged, mount / "upper", mount / "work"):
        os.makedirs(path)
    for name in ("removed", "renamed", "changed", "d/f"):
        write(os.path.join(lower, name), b"old")
    layers = f"lowerdir={lower},upperdir={mount.path}/upper,workdir={mount.path}/work"
    script = f"""
        mount -t overlay overlay -o {layers} $1
        cd $1; rm removed; mv renamed moved; printf new >>changed; rm -r d; mkdir d
        find * -print; cat moved changed"""
    out = subprocess.check_output(["unshare", "-m", "sh", "-ec", script, "sh", merged], text=True)
    assert out.split() == ["changed", "d", "moved", "oldoldnew"]
    assert stat.S_ISCHR(os.stat(mount / "upper/renamed").st_mode)
