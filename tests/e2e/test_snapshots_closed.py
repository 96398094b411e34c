"""Every kind of snapshot has the files that a mount has closed, even if their syncs still run."""

import contextlib
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pytest

from mounts import Mount, signal_servers, write
from pairs import Pair, two_sides
from test_snapshots import names
from waiting import wait_until

pytestmark = pytest.mark.fuse

DATA = b"closed before"


@contextlib.contextmanager
def stalled_close(cluster, mount, name):
    """The mount has closed the file, and is stopped before its sync."""
    try:
        with open(mount / name, "wb") as file:
            signal_servers(cluster, signal.SIGSTOP)
            file.write(DATA)
        os.kill(mount.daemon_pid(), signal.SIGSTOP)
        signal_servers(cluster, signal.SIGCONT)
        yield
    finally:
        signal_servers(cluster, signal.SIGCONT)
        os.kill(mount.daemon_pid(), signal.SIGCONT)


@pytest.mark.parametrize("option", ["async_close", "async"])
def test_each_kind_of_snapshot_waits(cluster, make_mount, folder, option):
    cluster.ok("mkdir", "-p", "/d/sub")
    mount = make_mount(cluster, "-o", option)
    commands = (("snapshots", "create", "/d", "s"), ("policy", "set", "/d", "snapshots=1h"),
                ("snapshot", "/d", "/clone"), ("snapshot", "/d/sub/f", "/file"),
                ("mirror", "--archive", "gfs:/d", f"{folder}/archive"))
    with ThreadPoolExecutor(len(commands)) as pool:
        with stalled_close(cluster, mount, "d/sub/f"):
            running = [pool.submit(cluster.ok, *command) for command in commands]
            wait(running, 1.5)
        for one in running:
            one.result()
    wait_until(lambda: len(names(cluster)) == 2, "the schedule has taken its snapshot")
    old = [f"/d/.snapshots/{name}/sub/f" for name in names(cluster)]
    for path in "/file", "/clone/sub/f", *old:
        assert cluster.get_bytes(path) == DATA, path
    assert Path(folder, "archive/sub/f").read_bytes() == DATA


def test_a_planned_switch_brings_the_closed_file_to_the_standby():
    with two_sides() as sides, ThreadPoolExecutor(1) as pool:
        pair = Pair(sides).start()
        pair.a.ok("chmod", "777", pair.top)
        credential = pair.a.delegate("mount", "/", "--no-root-squash")
        mount = pair.a.mounted = Mount(pair.a.master.addr, pair.a.path("mount"),
                                       ["--credential", credential, "-o", "async_close"])
        with stalled_close(pair.a, mount.wait_mounted(), f"{pair.top[1:]}/f"):
            switched = pool.submit(pair.switch, is_planned=True)
            wait([switched], 1.5)
        switched.result()
        assert pair.a.get_bytes(pair / "f") == DATA


def test_a_stalled_file_is_named_and_delays_only_its_tree(cluster, make_mount):
    cluster.ok("mkdir", "/d", "/other")
    with stalled_close(cluster, make_mount(cluster, "-o", "async_close"), "d/f"):
        cluster.ok("snapshots", "create", "/other", "s")
        result = cluster.ctl("--timeout", 2, "snapshots", "create", "/d", "s")
        assert result.code != 0 and "still writing /d/f" in result.err, result
        assert names(cluster) == []


def test_a_new_master_waits_for_the_locks_of_mounts(cluster, make_mount):
    cluster.ok("mkdir", "/d")
    with ThreadPoolExecutor(1) as pool:
        with stalled_close(cluster, make_mount(cluster, "-o", "async_close"), "d/f"):
            cluster.master.restart()
            cluster.wait_servers_up(3)
            taken = pool.submit(cluster.ok, "snapshots", "create", "/d", "s")
            wait([taken], 3)
        taken.result()
    assert cluster.get_bytes("/d/.snapshots/s/f") == DATA


def test_steady_closes_do_not_starve_a_snapshot(cluster, make_mount):
    cluster.ok("mkdir", "/d")
    mount, stop, closed = make_mount(cluster, "-o", "async_close"), threading.Event(), []

    def keep_writing(writer):
        while not stop.is_set():
            name = f"{writer}.{len(closed)}"
            write(mount / f"d/{name}", DATA)
            closed.append(name)

    with ThreadPoolExecutor(4) as pool:
        writers = [pool.submit(keep_writing, writer) for writer in range(4)]
        try:
            wait_until(lambda: len(closed) > 50, "files are being closed")
            before = closed[:]
            cluster.ok("snapshots", "create", "/d", "s")
        finally:
            stop.set()
        for writer in writers:
            writer.result()
    assert {Path(mount / f"d/.snapshots/s/{name}").read_bytes() for name in before} == {DATA}
