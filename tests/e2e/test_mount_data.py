"""gfs-mount: the data of files, through two mounts of one cluster."""

import errno
import fcntl
import mmap
import os
import signal
import subprocess
import sys
import threading

import pytest

import data_model
from cluster import MIB, random_bytes
from data_model import opened
from mounts import read, signal_servers, write
from waiting import SLOW, wait_until

pytestmark = pytest.mark.fuse

SEEDS = int(os.environ.get("GFS_DATA_SEEDS", "2"))

APPENDER = """
import os, sys
fd = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND)
for i in range(60):
    os.write(fd, f"{sys.argv[2]} {i} {sys.argv[2] * (i * 331)}\\n".encode())
    if i % 7 == 0:
        os.fsync(fd)
os.close(fd)
"""


@pytest.fixture
def cluster(make_cluster):
    made = make_cluster()
    made.ok("policy", "set", "/", "chunk_size=1M")
    return made


def handles(cluster, path):
    return [chunk["handle"] for chunk in cluster.json("stat", path)["chunks"]]


def test_random_operations_match_a_local_file(cluster, folder, make_mount):
    for seed in range(SEEDS):
        cluster.put_bytes(b"", f"/f{seed}")
    mounts = [make_mount(cluster), make_mount(cluster, "-o", "memory=2M")]
    for seed in range(SEEDS):
        with opened(os.path.join(folder, "local"), os.O_RDWR | os.O_CREAT | os.O_TRUNC) as local:
            data_model.Tester(seed, local, [mount / f"f{seed}" for mount in mounts]).run(turns=30)
        assert cluster.get_bytes(f"/f{seed}") == read(os.path.join(folder, "local"))


def test_an_unlock_writes_mapped_pages(mount, other_mount):
    write(mount / "f", b"old")
    with opened(mount / "f", os.O_RDWR) as fd, mmap.mmap(fd, 3) as mapped:
        for lock, data, weaker in ((fcntl.flock, b"one", fcntl.LOCK_UN),
                                   (fcntl.lockf, b"two", fcntl.LOCK_SH)):
            lock(fd, fcntl.LOCK_EX)
            mapped[:] = data
            lock(fd, weaker)
            assert read(other_mount / "f") == data


def test_appends_are_atomic_and_ignore_other_locks(cluster, mount, other_mount):
    write(mount / "log", b"")
    writers = {"a": mount, "b": mount, "c": other_mount, "d": other_mount}
    with opened(mount / "log", os.O_RDWR) as locked:
        fcntl.flock(locked, fcntl.LOCK_EX)
        fcntl.lockf(locked, fcntl.LOCK_EX)
        children = [subprocess.Popen([sys.executable, "-S", "-c", APPENDER, where / "log", name])
                    for name, where in writers.items()]
        assert [child.wait(60 * SLOW) for child in children] == [0] * len(writers)
    lines = read(other_mount / "log").decode().splitlines()
    assert len(lines) == 60 * len(writers)
    for name in writers:
        assert [line for line in lines if line[0] == name] == \
            [f"{name} {i} {name * (i * 331)}" for i in range(60)]

    with opened(mount / "log", os.O_RDWR | os.O_TRUNC) as late, \
            opened(other_mount / "log", os.O_WRONLY | os.O_APPEND) as other:
        fcntl.fcntl(late, fcntl.F_SETFL, os.O_APPEND)
        for fd, data in ((other, b"1"), (late, b"2"), (other, b"3"), (late, b"4")):
            os.write(fd, data)
    assert read(mount / "log") == cluster.get_bytes("/log") == b"1234"


def test_holes(mount):
    with opened(mount / "f", os.O_WRONLY | os.O_CREAT) as fd:
        os.pwrite(fd, b"data", 2 * MIB)
        os.posix_fallocate(fd, 0, 5 * MIB)
        os.posix_fallocate(fd, 0, 1)
        data_model.fallocate(fd, data_model.PUNCH_HOLE | data_model.KEEP_SIZE, 0, 2 * MIB + 2)
        assert os.fstat(fd).st_size == 5 * MIB
        assert [os.lseek(fd, 0, os.SEEK_HOLE), os.lseek(fd, 0, os.SEEK_DATA),
                os.lseek(fd, 2 * MIB, os.SEEK_HOLE)] == [0, 2 * MIB, 2 * MIB + 4]
        for offset, whence in ((3 * MIB, os.SEEK_DATA), (5 * MIB, os.SEEK_HOLE)):
            with pytest.raises(OSError) as refusal:
                os.lseek(fd, offset, whence)
            assert refusal.value.errno == errno.ENXIO
    assert read(mount / "f") == bytes(2 * MIB + 2) + b"ta" + bytes(3 * MIB - 4)


def copy_range(source, target, offset=0):
    with opened(source, os.O_RDONLY) as src, opened(target, os.O_WRONLY | os.O_CREAT) as dst:
        os.lseek(src, offset, os.SEEK_SET)
        while os.copy_file_range(src, dst, 1 << 40) > 0:
            pass


def test_a_copy_shares_chunks_until_one_is_written(cluster, mount):
    data = random_bytes(2 * MIB + 5)
    with opened(mount / "a", os.O_WRONLY | os.O_CREAT) as source:
        os.write(source, data)
        copy_range(mount / "a", mount / "b")
        assert handles(cluster, "/b") == handles(cluster, "/a")
        os.pwrite(source, b"A", 0)  # under the lease that it had before the copy
    with opened(mount / "b", os.O_WRONLY | os.O_APPEND) as target:
        os.write(target, b"B")
    assert (read(mount / "a"), read(mount / "b")) == (b"A" + data[1:], data + b"B")

    copy_range(mount / "a", mount / "b")  # over data
    copy_range(mount / "a", mount / "shifted", MIB)
    assert (read(mount / "b"), read(mount / "shifted")) == (b"A" + data[1:] + b"B", data[MIB:])


def test_shared_chunks_of_a_long_sparse_file_survive_a_restart(cluster, mount):
    places = [0, 63 * MIB, 64 * MIB, 300 * MIB]
    with opened(mount / "a", os.O_WRONLY | os.O_CREAT) as fd:
        for offset in places:
            os.pwrite(fd, b"%9d" % offset, offset)
    copy_range(mount / "a", mount / "b")
    shared = handles(cluster, "/a")
    cluster.ok("rm", "--now", "/a")
    cluster.master.restart()
    cluster.wait_servers_up(3)
    assert handles(cluster, "/b") == shared
    with opened(mount / "b", os.O_RDONLY) as fd:
        assert [int(os.pread(fd, 9, offset)) for offset in places] == places


def test_data_drains_without_a_close(mount, other_mount):
    """Starts no program: a child would close its copy of the descriptor."""
    with opened(mount / "f", os.O_WRONLY | os.O_CREAT) as fd:
        os.write(fd, b"unsynced")
        wait_until(lambda: read(other_mount / "f") == b"unsynced", "it is committed")


def test_async_close_returns_early_and_unmounting_drains(cluster, make_mount):
    mount = make_mount(cluster, "-o", "async_close")
    write(mount / "new", b"published")
    os.rename(mount / "new", mount / "renamed")
    assert cluster.get_bytes("/renamed") == b"published"
    fd = os.open(mount / "f", os.O_WRONLY | os.O_CREAT)
    rescue = threading.Timer(60 * SLOW, signal_servers, (cluster, signal.SIGCONT))
    rescue.start()
    signal_servers(cluster, signal.SIGSTOP)
    try:
        os.write(fd, b"late")
        os.close(fd)
        assert rescue.is_alive()
        subprocess.run(["fusermount3", "-u", "-z", mount.path], check=True)
    finally:
        rescue.cancel()
        signal_servers(cluster, signal.SIGCONT)
    assert mount.finish() == 0
    assert cluster.get_bytes("/f") == b"late"


def test_an_open_elsewhere_waits_for_an_async_close(cluster, make_mount, other_mount):
    mount = make_mount(cluster, "-o", "async_close")
    write(other_mount / "f", b"old")
    assert read(other_mount / "f") == b"old"
    fd = os.open(mount / "f", os.O_WRONLY)
    signal_servers(cluster, signal.SIGSTOP)
    try:
        os.write(fd, b"new and longer")
        os.close(fd)
        assert len(cluster.json("locks")) == 1
        readers = [subprocess.Popen(["cat", other_mount / "f"], stdout=subprocess.PIPE),
                   cluster.popen("--timeout", 120, "cat", "/f", stdout=subprocess.PIPE)]
        wait_until(lambda: "async_close" in cluster.ctl("--timeout", 1, "stat", "/f").err,
                   "an impatient client is told why it waited", 60)
    finally:
        signal_servers(cluster, signal.SIGCONT)
    for reader in readers:
        assert reader.communicate(timeout=60 * SLOW)[0] == b"new and longer"
    for number in range(10):
        write(mount / "f", b"x" * number)
        assert read(other_mount / "f") == b"x" * number
    os.statvfs(mount.path)
    assert cluster.json("locks") == []


def test_an_error_after_an_async_close_reaches_the_log_and_the_next_fsync(cluster, make_mount):
    cluster.ok("mkdir", "/d")
    mount = make_mount(cluster, "-o", "async_close", "gfs:/d")
    fd = os.open(mount / "f", os.O_WRONLY | os.O_CREAT)
    cluster.ok("policy", "set", "/d", "quota_bytes=1K")  # too late to refuse the write
    os.write(fd, bytes(2000))
    try:
        os.close(fd)
    except OSError as early:  # the sync in the background came first
        assert early.errno == errno.EDQUOT
    else:
        with opened(mount / "f", os.O_RDONLY) as fd, pytest.raises(OSError) as late:
            os.fsync(fd)
        assert late.value.errno == errno.EDQUOT
    assert "writeback_failed" in mount.log()
