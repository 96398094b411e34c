"""gfs-mount: requests that the master is spared, and what must stay right without them."""

import fcntl
import itertools
import os
import stat

import pytest

from mounts import read, write
from test_http import HTTP, metrics
from waiting import wait_until

pytestmark = pytest.mark.fuse


def requests(cluster, kind):
    counts = metrics(cluster.master)["gfs_requests_total"]
    return counts.get(f'type="{kind}",result="ok"', 0) + \
        counts.get(f'type="{kind}",result="error"', 0)


def test_writes_do_not_ask_for_extended_attributes(make_cluster, make_mount):
    cluster = make_cluster(master_options=HTTP)
    mount = make_mount(cluster)
    with open(mount / "f", "wb", buffering=0) as file:
        before = requests(cluster, "GETXATTR")
        for _ in range(5):
            file.write(b"data")
            os.fsync(file.fileno())
        assert requests(cluster, "GETXATTR") == before


def extract(path):
    """The calls of tar. Returns the open descriptor."""
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    os.write(fd, b"data")
    os.utime(fd, ns=(5, 7))
    os.fchown(fd, os.getuid(), os.getgid())
    os.fchmod(fd, 0o640)
    return fd


def attributes(file):
    seen = os.stat(file)
    return stat.S_IMODE(seen.st_mode), seen.st_atime_ns, seen.st_mtime_ns, seen.st_size


@pytest.mark.parametrize("end", ["close", "fsync", "nothing", "async_close"])
def test_the_attributes_of_a_new_file_reach_the_master(cluster, make_mount, other_mount, end):
    mount = make_mount(cluster, *(["-o", end] if end == "async_close" else []))
    expected = (0o640, 5, 7, 4)
    with open(extract(mount / "f"), "wb") as file:
        assert os.listdir(mount.path) == ["f"]
        assert attributes(file.fileno()) == attributes(mount / "f") == expected
        if end == "fsync":
            os.fsync(file.fileno())
        elif end != "nothing":
            file.close()
        if end in ("close", "fsync"):
            assert attributes(other_mount / "f") == expected
        wait_until(lambda: attributes(other_mount / "f") == expected, "the attributes arrive")


def test_later_calls_come_after_the_attributes_of_a_new_file(mount, other_mount):
    for name, call, mode, keeps_mtime in (
            ("write", lambda fd: os.write(fd, b"more"), 0o640, False),
            ("truncate", lambda fd: os.ftruncate(fd, 1), 0o640, False),
            ("allocate", lambda fd: os.posix_fallocate(fd, 0, 9), 0o640, False),
            ("touch", os.utime, 0o640, False),
            ("setuid", lambda fd: os.fchmod(fd, 0o4700), 0o4700, True),
            ("link", lambda fd: os.link(mount / "link", mount / "second"), 0o640, True)):
        with open(extract(mount / name), "wb") as file:
            call(file.fileno())
            assert attributes(file.fileno())[0] == mode, name
        seen = attributes(other_mount / name)
        assert (seen[0], seen[2] == 7) == (mode, keeps_mtime), name


def test_a_new_file_with_attributes_can_be_unlinked_before_its_close(mount):
    with open(extract(mount / "f"), "wb") as file:
        os.unlink(mount / "f")
        assert os.stat(file.fileno()).st_nlink == 0
        os.fsync(file.fileno())
        assert attributes(file.fileno()) == (0o640, 5, 7, 4)


def test_a_new_file_with_attributes_shows_what_another_mount_changes(mount, other_mount):
    with open(extract(mount / "f"), "wb") as file:
        os.link(other_mount / "f", other_mount / "second")
        wait_until(lambda: os.stat(file.fileno()).st_nlink == 2, "the link is counted")


def test_written_pages_are_kept(make_cluster, make_mount):
    cluster = make_cluster(master_options=HTTP)
    mount = make_mount(cluster)
    names = map(str, itertools.count())

    def reads_from_pages():  # the kernel may evict them at any time
        path = mount / next(names)
        write(path, b"a" * 8192)
        with open(path, "r+b") as file:
            file.write(b"b" * 4096)
        before = requests(cluster, "CHUNKS")
        assert read(path) == b"b" * 4096 + b"a" * 4096
        return requests(cluster, "CHUNKS") == before

    wait_until(reads_from_pages, "a read needs no request")


@pytest.mark.parametrize("revalidation", ["open", "lock"])
def test_written_pages_are_not_kept_across_a_write_elsewhere(mount, other_mount, revalidation):
    write(mount / "f", b"a" * 8192)
    with open(mount / "f", "r+b", buffering=0) as ours:
        with open(other_mount / "f", "r+b", buffering=0) as theirs:
            for byte in (b"b", b"c", b"d", b"e"):
                os.pwrite(ours.fileno(), byte * 4096, 0)
                os.pwrite(theirs.fileno(), byte * 4096, 4096)
                os.fsync(theirs.fileno())
                os.fsync(ours.fileno())
                if revalidation == "open":
                    assert read(mount / "f") == byte * 8192
                else:
                    fcntl.lockf(ours, fcntl.LOCK_SH)
                    assert os.pread(ours.fileno(), 8192, 0) == byte * 8192


def test_a_run_of_reads_leaves_no_file_open(cluster, mount):
    write(mount / "f", b"data")
    for _ in range(100):
        assert read(mount / "f") == b"data"
    wait_until(lambda: cluster.json("sessions")[0]["open_files"] == 0, "all are released")


def test_a_run_of_new_files_gets_its_chunks_with_the_creates(cluster, mount, other_mount):
    def chunks_of_an_empty_file(name):
        write(mount / name, b"")
        return len(cluster.json("stat", f"/{name}")["chunks"])

    for number in range(18):
        write(mount / str(number), b"data")
    assert read(other_mount / "17") == b"data"
    assert [chunks_of_an_empty_file(name) for name in ("in-run", "after")] == [1, 0]


def test_an_extended_attribute_appears_where_none_was_cached(mount, other_mount):
    write(mount / "f", b"data")
    os.chmod(mount / "f", 0o600)
    assert os.listxattr(mount / "f") == []
    os.setxattr(other_mount / "f", "user.colour", b"green")
    os.chmod(other_mount / "f", 0o644)
    wait_until(lambda: os.listxattr(mount / "f") == ["user.colour"], "the attribute appears")


def test_the_first_open_sees_a_size_that_changed_since_the_lookup(mount, other_mount):
    for name in "abcde":
        write(other_mount / name, b"short")
        assert os.stat(mount / name).st_size == 5
        write(other_mount / name, b"much longer")
        assert read(mount / name) == b"much longer"
