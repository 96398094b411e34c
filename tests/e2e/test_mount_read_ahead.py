"""gfs-mount: how much it fetches for each pattern of reads."""

import ctypes
import fcntl
import os
import random

import pytest

from data_model import LIBC, opened
from test_http import metrics
from waiting import wait_until

pytestmark = pytest.mark.fuse

KIB, MIB = 1 << 10, 1 << 20
PUNCH_HOLE = 3
DATA = random.Random(1).randbytes(42 * MIB)


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(servers=1, master_options=["--min-replicas", "1"])


@pytest.fixture
def watch(cluster, make_mount):
    cluster.put_bytes(DATA, "/f")
    return lambda *options: make_mount(cluster, "-o", ",".join(["http=127.0.0.1:0", *options]))


def fetched(mount):
    return metrics(mount)["gfs_mount_received_bytes_total"][""]


def requests(mount):
    return metrics(mount)["gfs_mount_calls_total"]['type="READ",result="ok"']


def check(fd, offsets, length):
    for offset in offsets:
        assert os.pread(fd, length, offset) == DATA[offset:offset + length], offset


def test_one_column_of_seven_fetches_under_a_third(watch):
    mount = watch()
    with opened(mount / "f", os.O_RDONLY) as fd:
        check(fd, range(3 * MIB, len(DATA), 7 * MIB), MIB)
        assert fetched(mount) < len(DATA) / 3


@pytest.mark.parametrize("shared", [False, True])
def test_small_reads_in_order_are_fetched_in_large_pieces(watch, mount, shared):
    watched, half = watch(), len(DATA) // 2
    with opened(mount / "f", os.O_WRONLY if shared else os.O_RDONLY), \
            opened(watched / "f", os.O_RDONLY) as fd:
        check(fd, (start + at for at in range(0, half, 16 * KIB) for start in (0, half)), 16 * KIB)
        assert requests(watched) < len(DATA) / (256 * KIB)


@pytest.mark.parametrize("option, most", [("rw", 8 * MIB), ("max_readahead=x", 8 * MIB),
                                          ("max_readahead=32768", 64 * KIB),
                                          ("max_readahead=1M", 2 * MIB)])
def test_the_option_limits_two_windows(watch, option, most):
    mount, end = watch(option), 16 * MIB
    with opened(mount / "f", os.O_RDONLY) as fd:
        check(fd, range(0, end, 16 * KIB), 16 * KIB)
        wait_until(lambda: fetched(mount) > end + most / 4, "it has read ahead")
        assert fetched(mount) <= end + most


@pytest.mark.parametrize("change", ["overwrite", "truncate", "punch"])
@pytest.mark.parametrize("changer", ["same", "other"])
def test_what_was_read_ahead_is_not_shown_after_a_change(watch, mount, changer, change):
    watched, at = watch(), 4 * MIB
    expected = {"overwrite": b"new" + DATA[at + 3:at + KIB], "truncate": DATA[at:at + 3],
                "punch": bytes(KIB)}[change]
    with opened(mount / "f", os.O_WRONLY) as there, opened(watched / "f", os.O_RDWR) as fd:
        check(fd, range(0, at, 64 * KIB), 64 * KIB)
        writer = fd if changer == "same" else there
        if change == "overwrite":
            os.pwrite(writer, b"new", at)
        elif change == "truncate":
            os.ftruncate(writer, at + 3)
        else:
            assert LIBC.fallocate(writer, PUNCH_HOLE, ctypes.c_int64(at), ctypes.c_int64(KIB)) == 0
        os.fsync(writer)
        if changer == "other":
            fcntl.flock(fd, fcntl.LOCK_SH)
        assert os.pread(fd, 64 * KIB, at)[:KIB] == expected
