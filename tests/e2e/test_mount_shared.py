"""gfs-mount: files that have a writer and another client, also while processors are scarce."""

import contextlib
import os
import random
import subprocess
import sys

import pytest

import starved_io
from data_model import opened
from mounts import write
from test_http import metrics

pytestmark = pytest.mark.fuse

WRITES = int(os.environ.get("GFS_STARVED_WRITES", "60"))
READS = ["by_read", "by_open", "by_direct_open"]


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(servers=1, master_options=["--min-replicas", "1"])


@pytest.mark.parametrize("option, there, here, bypasses", [
    ("rw", os.O_RDONLY, os.O_RDONLY, False),
    ("rw", os.O_WRONLY, os.O_RDONLY, True),
    ("rw", os.O_RDONLY, os.O_RDWR, True),
    ("rw", None, os.O_RDWR, False),
    ("cache_shared", os.O_WRONLY, os.O_RDONLY, False),
    ("cache_shared", None, os.O_RDWR | os.O_DIRECT, True)])
def test_which_opens_bypass_the_page_cache(cluster, mount, make_mount, option, there, here,
                                           bypasses):
    watched = make_mount(cluster, "-o", f"http=127.0.0.1:0,{option}")
    cluster.put_bytes(b"x" * 100, "/f")
    with contextlib.ExitStack() as stack:
        if there is not None:
            stack.enter_context(opened(mount / "f", there))
        fd = stack.enter_context(opened(watched / "f", here))
        assert [os.pread(fd, 100, 0) for _ in range(20)] == [b"x" * 100] * 20
        assert starved_io.by_mmap(fd, 0) == b"x" * 100
        assert (metrics(watched)["gfs_mount_operations_total"]['type="read"'] >= 20) == bypasses


@pytest.fixture
def other_mount(cluster, make_mount):
    return make_mount(cluster)


def start(stack, *command):
    process = stack.enter_context(subprocess.Popen(
        [sys.executable, *command], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
        stderr=subprocess.PIPE, text=True))
    stack.callback(process.kill)
    process.stdout.readline()
    os.sched_setaffinity(process.pid, [min(os.sched_getaffinity(0))])
    return process


@pytest.mark.parametrize("opened_when, truncates", [("before", False), ("shared", False),
                                                    ("shared", True)])
def test_starved_readers_get_only_bytes_that_were_written(mount, other_mount, opened_when,
                                                          truncates):
    """Even on ext4, a cached page can show zeros to a call that races with a truncation."""
    paths, chance, size = [mount / "f", other_mount / "f"], random.Random(1), 100
    write(paths[0], starved_io.VERSIONS[0][:size])
    ways = READS + ([] if truncates else ["by_mmap", "by_sendfile", "by_splice"])
    with contextlib.ExitStack() as stack:
        for path in paths if opened_when == "shared" else []:
            stack.enter_context(opened(path, os.O_WRONLY))
        readers = [start(stack, starved_io.__file__, path, niceness, *ways)
                   for path in paths for niceness in ("0", "5", "10")]
        start(stack, "-c", "print(flush=True)\nwhile True: pass")
        for _ in range(WRITES):
            size = starved_io.write_once(chance, chance.choice(paths), size, truncates)
        assert [(reader.communicate()[1], reader.wait()) for reader in readers] == [("", 0)] * 6
    for path in paths:
        with open(path, "rb") as file:
            assert file.read().translate(starved_io.TO_FIRST) == starved_io.VERSIONS[0][:size]
