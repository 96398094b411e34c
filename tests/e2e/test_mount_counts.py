"""gfs-mount: how many requests it sends, and that what it answers by itself is right."""

import errno
import itertools
import os
import pathlib
import re
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from daemon import ROOT, freeze
from mounts import read, write
from waiting import wait_until

sys.path.insert(0, os.path.join(ROOT, "bench"))

from mount_requests import counters, describe, measure, total  # noqa: E402

pytestmark = pytest.mark.fuse

LIMITS = {"untar": 4, "read": 2, "git": 10, "rm": 1.2, "sqlite": 19, "fsync": 2.1}
FILES = 100


@pytest.fixture
def counted(cluster, make_mount):
    """A mount with the `address` of its metrics."""
    mount = make_mount(cluster, "-o", "http=127.0.0.1:0")
    mount.address = wait_until(lambda: re.search(r"http on (\S+)", mount.log()), "it serves")[1]
    return mount


@pytest.mark.usefixtures("no_credentials")
def test_workloads_stay_within_their_limits(counted):
    """A stall of the machine adds requests, so each workload has to meet its limit once."""
    over, rounds = dict.fromkeys(LIMITS), itertools.count()

    def all_have_met_them():
        root = pathlib.Path(counted / str(next(rounds)))
        root.mkdir()
        for name, counts in measure(counted.address, root, FILES):
            print(name, total(counts), describe(counts))
            if round(total(counts), 1) <= LIMITS[name]:
                over.pop(name, None)
        return not over

    wait_until(all_have_met_them, "all workloads have met their limits", 120)


def test_threads_that_take_turns_create_their_files_with_a_chunk(counted):
    def create_in_turns(numbers):
        for number, (name, thread) in itertools.product(numbers, threads.items()):
            thread.submit(write, counted / f"{name}{number}", b"data").result()

    with ThreadPoolExecutor(1) as one, ThreadPoolExecutor(1) as other:
        threads = {"a": one, "b": other}
        create_in_turns(range(20))
        before = counters(counted.address)["LEASE"]
        create_in_turns(range(20, 40))
    assert counters(counted.address)["LEASE"] - before < 10


def test_an_empty_file_after_a_run_is_not_shown_as_lost(cluster, mount):
    for number in range(20):
        write(mount / str(number), b"data")
    os.close(os.open(mount / "_SUCCESS", os.O_WRONLY | os.O_CREAT))
    assert len(cluster.json("stat", "/_SUCCESS")["chunks"]) == 1
    cluster.master.terminate()
    cluster.master.start()
    cluster.wait_servers_up(3)
    assert not re.search("LOST|fewer", cluster.ok("stat", "/_SUCCESS").text)


def test_own_changes_cost_no_keepalive_each(counted):
    began_s, before = time.monotonic(), counters(counted.address)["KEEPALIVE"]
    for number in range(100):
        os.mkdir(counted / str(number))
    sent = counters(counted.address)["KEEPALIVE"] - before
    assert sent <= 3 + 11 * (time.monotonic() - began_s)


@pytest.mark.parametrize("options", ["rw", "nobusy_poll"])
def test_an_idle_daemon_does_not_poll(cluster, make_mount, options):
    mount = make_mount(cluster, "-o", options)
    write(mount / "f", b"data")

    def sleeps():
        tasks = pathlib.Path(f"/proc/{mount.daemon_pid()}/task")
        return all(") S " in (task / "stat").read_text() for task in tasks.iterdir())

    assert read(mount / "f") == b"data"
    wait_until(sleeps, "all threads of the idle daemon sleep")


def await_cached_miss(mount, path):
    def needs_no_request():
        before = counters(mount.address)["LOOKUP"]
        assert not os.path.exists(path)
        return counters(mount.address)["LOOKUP"] == before

    wait_until(needs_no_request, "the daemon knows that the name is missing")


@pytest.mark.parametrize("how", ["create", "replace directory", "gfsctl", "undelete", "snapshot"])
def test_a_name_that_was_missing_is_found_at_once(cluster, counted, other_mount, how):
    for name in ("dir", "next"):
        os.mkdir(counted / name)
        write(counted / f"{name}/f", b"data")
    os.unlink(counted / "dir/f")
    await_cached_miss(counted, counted / "dir/f")
    if how == "create":
        write(other_mount / "dir/f", b"data")
    elif how == "replace directory":
        os.rename(other_mount / "next", other_mount / "dir")
    elif how == "gfsctl":
        cluster.ok("mv", "/next/f", "/dir/f")
    elif how == "undelete":
        cluster.ok("undelete", "/dir/f")
    else:
        cluster.ok("snapshot", "/next/f", "/dir/f")
    assert read(counted / "dir/f") == b"data"


def test_a_stopped_mount_neither_blocks_a_change_nor_misses_it(cluster, counted):
    os.mkdir(counted / "dir")
    await_cached_miss(counted, counted / "dir/new")
    daemon = counted.daemon_pid()
    freeze(daemon)
    try:
        cluster.ok("mkdir", "/dir/new")
    finally:
        os.kill(daemon, signal.SIGCONT)
    assert os.listdir(counted / "dir/new") == []


def test_the_mounts_own_changes_show_at_once(counted):
    os.mkdir(counted / "dir")
    await_cached_miss(counted, counted / "dir/link")
    with pytest.raises(OSError) as raised:
        os.stat(counted / ("dir/" + "n" * 256))
    assert raised.value.errno == errno.ENAMETOOLONG
    with open(counted / "f", "wb", buffering=0) as file:
        for change, links in ((lambda: os.link(counted / "f", counted / "dir/link"), 2),
                              (lambda: os.rename(counted / "dir/link", counted / "dir/moved"), 2),
                              (lambda: os.unlink(counted / "dir/moved"), 1)):
            before = os.stat(counted / "dir").st_mtime_ns, os.fstat(file.fileno()).st_size
            file.write(b"more")
            change()
            assert os.stat(counted / "dir").st_mtime_ns > before[0]
            seen = os.fstat(file.fileno())
            assert (seen.st_nlink, seen.st_size) == (links, before[1] + 4)
