"""Peers without a credential that ask for TLS handshakes, slowly or without end: they take time from
nobody who is at work, and new clients get in."""

import contextlib
import ctypes
import glob
import os
import pathlib
import select
import signal
import socket
import statistics
import subprocess
import sys
import time

import pytest

from authority import credentials
from daemon import ROOT
from waiting import BENCHMARK, wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

PROGRAM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "strangers.py")
ROUNDS = 3
ROUND_S = 0.7
# It stays what it was, but machines are noisy: the best round counts. The next test is exact.
LEFT_MIN = 0.2


def work(fs, file):
    """Operations a second: each asks the master and a chunkserver. None may fail."""
    began = time.monotonic()
    count = 0
    while time.monotonic() < began + ROUND_S:
        fs.stat("/f")
        file.pread(4096, 0)
        count += 1
    return count / ROUND_S


@contextlib.contextmanager
def strangers(cluster, how):
    """Some at each daemon. They give way to all others: what they cost is to be seen there."""
    processes = [subprocess.Popen(["nice", "-n", "19", sys.executable, "-B", PROGRAM, "127.0.0.1",
                                   str(daemon.port), how], stdout=subprocess.PIPE)
                 for daemon in cluster.daemons()]
    try:
        for process in processes:
            assert process.stdout.readline() == b"there\n"
        yield
    finally:
        for process in processes:
            process.kill()
            process.communicate()


@pytest.mark.parametrize("how", ["slow", "busy"])
def test_strangers_take_no_time_from_clients(authority, make_cluster, how):
    cluster = make_cluster(servers=1, **credentials(authority))
    cluster.put_bytes(bytes(100_000), "/f", "--goal", "1")
    before, meanwhile = [], []
    with gfs.connect(cluster.master.addr) as fs, fs.open_raw("/f") as file:
        for _ in range(ROUNDS):
            before.append(work(fs, file))
            with strangers(cluster, how):
                meanwhile.append(work(fs, file))
                assert cluster.get_bytes("/f") == bytes(100_000)  # by a client that is new
    assert max(meanwhile) > (LEFT_MIN * statistics.median(before) if BENCHMARK else 0), (before, meanwhile)


def threads(daemon):
    """name -> (CPU time in ticks, nice value)"""
    found = {}
    for path in glob.glob(f"/proc/{daemon.pid}/task/*/stat"):
        with open(path) as file:
            name, rest = file.read().split("(", 1)[1].rsplit(")", 1)
        fields = rest.split()
        found[name] = (found.get(name, (0, 0))[0] + int(fields[11]) + int(fields[12]), int(fields[16]))
    return found


def test_handshakes_are_made_by_a_thread_that_gives_way(secure):
    before = {daemon: threads(daemon) for daemon in secure.daemons()}
    with strangers(secure, "busy"):
        for daemon in secure.daemons():
            wait_until(lambda: threads(daemon)["door"][0] - before[daemon]["door"][0] > 40,
                       f"{daemon.name} makes handshakes", 60)
    for daemon, was in before.items():
        now = threads(daemon)
        spent = {name: now[name][0] - was.get(name, (0, 0))[0] for name in now}
        assert now["door"][1] == 10
        # On a busy machine the strangers take so long that the other threads' idle work adds up.
        assert not BENCHMARK or spent["door"] > 0.7 * sum(spent.values()), (daemon.name, spent)


@contextlib.contextmanager
def starved(daemon, name):
    """The thread of that name gets no processor time, as on a machine that is overloaded."""
    seize, interrupt, detach, wait_all = 0x4206, 0x4207, 17, 0x40000000
    thread, = [path.parent for path in pathlib.Path(f"/proc/{daemon.pid}/task").glob("*/comm")
               if path.read_text() == name + "\n"]
    wait_until(lambda: "State:\tS" in (thread / "status").read_text(), "the thread is idle")
    ptrace, tid = ctypes.CDLL(None).ptrace, int(thread.name)
    if ptrace(seize, tid, None, None) != 0:
        pytest.skip("ptrace is not permitted")
    assert ptrace(interrupt, tid, None, None) == 0
    os.waitpid(tid, wait_all)
    try:
        yield
    finally:
        ptrace(detach, tid, None, None)


def test_clients_get_in_while_the_thread_that_gives_way_starves(secure):
    with starved(secure.master, "door"):
        for _ in range(100):  # more than any credit
            with gfs.connect(secure.master.addr) as fs:
                fs.stat("/")
    assert threads(secure.master)["handshake"][1] == threads(secure.master)["gfs-master"][1]


def test_a_long_backlog_loses_its_oldest_connections(secure):
    host = secure.master.addr.rsplit(":", 1)[0]
    with contextlib.ExitStack() as stack:
        os.kill(secure.master.pid, signal.SIGSTOP)
        try:
            peers = [stack.enter_context(socket.create_connection((host, secure.master.port), 60))
                     for _ in range(100)]
            assert not select.select(peers, [], [], 1.5)[0]
        finally:
            os.kill(secure.master.pid, signal.SIGCONT)
        assert peers[10].recv(1) == b""
        assert not select.select(peers[-10:], [], [], 0.5)[0]
