"""gfs-mount: the times, quotas and blocks of written files, and holes."""

import ctypes
import errno
import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import MIB, random_bytes
from data_model import opened
from mounts import read, write
from waiting import wait_until

pytestmark = pytest.mark.fuse

NEW = os.O_RDWR | os.O_CREAT
PUNCH_HOLE = 3  # with KEEP_SIZE


@pytest.fixture
def cluster(make_cluster):
    made = make_cluster(servers=1, master_options=("--min-replicas", "1"))
    made.ok("policy", "set", "/", "chunk_size=1M", "goal=1")
    return made


def punch(fd, offset, length):
    libc = ctypes.CDLL(None, use_errno=True)
    result = libc.fallocate(fd, PUNCH_HOLE, ctypes.c_int64(offset), ctypes.c_int64(length))
    assert result == 0, os.strerror(ctypes.get_errno())


def fill(path, block):
    """Writes until the quota is reached, and returns what was accepted."""
    size = 0
    with opened(path, NEW) as fd, pytest.raises(OSError) as refusal:
        while size < 64 * MIB:
            size += os.pwrite(fd, block[size % len(block):], size)
    assert refusal.value.errno == errno.EDQUOT
    return (block * (size // len(block) + 1))[:size]


def test_a_write_sets_the_mtime_and_close_keeps_it(mount, other_mount):
    for flags in (0, os.O_APPEND):
        write(mount / "f", b"old")
        os.utime(mount / "f", (1000, 1000))
        times = []
        with opened(mount / "f", os.O_WRONLY | flags) as fd:
            for _ in range(3):
                os.write(fd, b"x")
                times.append(os.fstat(fd).st_mtime_ns)
        assert times == sorted(set(times)) and abs(times[0] / 1e9 - time.time()) < 600
        assert read(other_mount / "f") == read(mount / "f")
        assert {os.stat(each / "f").st_mtime_ns for each in (mount, other_mount)} == {times[-1]}
    with opened(mount / "f", os.O_WRONLY) as fd:
        os.write(fd, b"y")
        os.utime(fd, (2000, 2000))
    assert read(other_mount / "f")[:1] == b"y" and os.stat(other_mount / "f").st_mtime == 2000


def test_writers_on_two_mounts_fill_a_quota_and_lose_nothing(cluster, mount, other_mount):
    os.mkdir(mount / "q")
    cluster.ok("policy", "set", "/q", "quota_bytes=6M")
    paths = [each / f"q/{name}" for each, name in zip([mount, other_mount] * 2, "abcd")]
    with ThreadPoolExecutor(4) as pool:
        accepted = list(pool.map(fill, paths, [random_bytes(50000, seed) for seed in range(4)]))
    assert [cluster.get_bytes(f"/q/{name}") for name in "abcd"] == accepted
    assert 5 * MIB < sum(map(len, accepted)) <= 6 * MIB
    assert cluster.json("df")["chunks"] == sum(-(-len(data) // MIB) for data in accepted)


def test_a_file_stays_usable_after_a_refused_write(cluster, mount):
    os.mkdir(mount / "q")
    cluster.ok("policy", "set", "/q", "quota_bytes=8K")
    write(mount / "q/other", bytes(4096))
    with opened(mount / "q/f", NEW) as fd:
        os.write(fd, b"a" * 4096)
        with pytest.raises(OSError) as refusal:
            os.write(fd, b"b")
        assert refusal.value.errno == errno.EDQUOT
        os.pwrite(fd, b"c", 0)
        os.truncate(mount / "q/other", 0)
        os.write(fd, b"d" * 4096)
        os.ftruncate(fd, 4097)
    assert cluster.get_bytes("/q/f") == b"c" + b"a" * 4095 + b"d"


def test_blocks_count_data_and_a_punched_hole_frees_it(cluster, mount, other_mount):
    data = random_bytes(4 * MIB)
    with opened(mount / "f", NEW) as fd:
        os.pwrite(fd, b"end", 64 * MIB)
        assert os.fstat(fd).st_blocks == 1
        os.pwrite(fd, data, 0)
        os.fsync(fd)
        assert os.fstat(fd).st_blocks == 4 * MIB // 512 + 1
        cluster.ok("snapshot", "/f", "/copy")
        os.pwrite(fd, b"unsynced", MIB)
        punch(fd, MIB - 5, 2 * MIB + 10)
        assert os.fstat(fd).st_blocks == 2 * MIB // 512 + 1
        os.pwrite(fd, b"new", MIB)
    wanted = data[:MIB - 5] + bytes(5) + b"new" + bytes(2 * MIB + 2) + data[3 * MIB + 5:]
    with opened(other_mount / "f", os.O_RDWR) as fd:
        assert os.pread(fd, 4 * MIB, 0) == wanted
        archive = subprocess.check_output(["tar", "-C", other_mount.path, "-cSf", "-", "f"])
        assert len(archive) < 3 * MIB
        punch(fd, 0, 1 << 40)
        assert (os.fstat(fd).st_blocks, os.fstat(fd).st_size) == (0, 64 * MIB + 3)
    with opened(mount / "copy", os.O_RDONLY) as fd:
        assert os.pread(fd, 4 * MIB, 0) == data
    cluster.ok("rm", "--now", "/copy")
    wait_until(lambda: cluster.json("df")["chunks"] == 0, "the snapshot had the last chunks")
