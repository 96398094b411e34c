"""A disk that does not answer: its server says so, refuses at once, and is well when the disk is."""

import fcntl
import os
import re
import signal
import struct
import subprocess
import threading
import time

import pytest

import wire
from cluster import MIB, random_bytes
from waiting import SLOW, assert_in_time, wait_until

HANG_MS = 1000 * SLOW
READ_HANG_MS = 3000 + HANG_MS  # longer than a slow sync, which would end the test's setup
DELAY_MS = 600_000  # until the test ends it
IO = 41
OPTIONS = ["--scrub-rate", "0"]
MASTER = ["--dead-missed", "30"]  # a stall is no death
IMAGE_BYTES = 256 * MIB
SHUTDOWN = 0x8004587D  # _IOR('X', 125, __u32)
SHUTDOWN_NO_LOG_FLUSH = 2


def info(cluster, server):
    return next(entry for entry in cluster.json("servers") if entry["addr"] == server.addr)


def wait_hangs(cluster, server, wanted):
    wait_until(lambda: info(cluster, server)["hangs"] == wanted, f"hangs: {wanted}", 20)


def read_of(handle, request):
    return wire.frame(wire.READ, wire.field(1, handle) + wire.field(4, 1000), request=request)


def answer(sock):
    """(request id, error code or 0) of the next frame."""
    number, _, flags, message, _ = wire.read_numbered(sock)
    code = message[1] if flags & wire.FLAG_ERROR else 0
    return number, code


def connected(server):
    """With a master's credential, if any, which needs no tokens."""
    sock = wire.connect(server.port, wire.ROLE_MASTER)
    sock.settimeout(20 * SLOW)
    sock.sendall(wire.hello())
    wire.read_frame(sock)
    return sock


def put_elsewhere(cluster, server, prefix):
    """New chunks are placed, and none of them on it."""
    for i in range(8):
        cluster.put_bytes(b"new", f"{prefix}{i}", "--goal", "2")
        assert all(server not in good for good in cluster.replicas(f"{prefix}{i}"))


def add_slow_reader(cluster, delays, data, delay_ms, *options):
    """A third server, whose reads of /f take that long. Returns it, and the handle of the chunk."""
    with open(delays, "w"):
        pass
    slow = cluster.add_server("--debug-delay-file", delays, *options)
    cluster.wait_servers_up(3)
    cluster.put_bytes(data, "/f")
    cluster.wait_replicas_ok("/f", 3)
    handle = int(cluster.json("stat", "/f")["chunks"][0]["handle"], 16)
    with open(delays, "w") as file:
        file.write(f"{handle:016x}:{delay_ms}")
    slow.signal(signal.SIGHUP)
    wait_until(lambda: "debug_delays_loaded" in slow.log(), "the delay is set")
    return slow, handle


def test_with_the_default_options_it_is_out_within_10_s(make_cluster, folder):
    cluster = make_cluster(servers=2, master_options=["--heartbeat-ms", "1000"],
                           server_options=["--scrub-rate", "0"])
    slow, handle = add_slow_reader(cluster, os.path.join(folder, "delays"), b"data", 60_000 * SLOW)
    asked = []

    def is_out():
        asked.append(time.monotonic())
        return info(cluster, slow)["hangs"]

    with connected(slow) as sock:
        sock.sendall(read_of(handle, 1))
        began = time.monotonic()
        wait_until(is_out, "the master knows that it hangs", 30)
        # By when the last "no" was asked for: how long gfsctl takes here does not count.
        assert_in_time(asked[-2] - began, 10)
        put_elsewhere(cluster, slow, "/n")
    slow.kill()


def test_reads_that_hang(make_cluster, folder):
    cluster = make_cluster(servers=2, master_options=MASTER, server_options=OPTIONS)
    delays = os.path.join(folder, "delays")
    data = random_bytes(300_000)
    slow, handle = add_slow_reader(cluster, delays, data, DELAY_MS, "--disk-hang-ms", READ_HANG_MS)

    with connected(slow) as sock:
        # A chunk gets half of the four threads: the third waits, and is answered when it is told.
        sock.sendall(read_of(handle, 1) + read_of(handle, 2) + read_of(handle, 3))
        assert answer(sock) == (3, IO)
        sock.sendall(read_of(handle, 4))
        assert answer(sock) == (4, IO)
        wait_hangs(cluster, slow, True)
        assert "disk_failing" in slow.log(1000)
        assert info(cluster, slow)["state"] == "up"  # heartbeats go on
        assert info(cluster, slow)["why"] == "failing: disk: it does not answer"
        assert "failing: disk" in cluster.ok("servers").text
        put_elsewhere(cluster, slow, "/n")
        assert cluster.get_bytes("/f") == data
        with open(delays, "w"):
            pass
        slow.signal(signal.SIGHUP)
        assert {answer(sock), answer(sock)} == {(1, 0), (2, 0)}
        wait_hangs(cluster, slow, False)
        sock.sendall(read_of(handle, 5))
        assert answer(sock) == (5, 0)
    wait_until(lambda: "event=disk_answers" in slow.log(1000), "its line in the log")


@pytest.fixture
def frozen_disk(folder):
    """A file system of its own, and what freezes and thaws it; thawed and gone after the test."""
    image, path = os.path.join(folder, "image"), os.path.join(folder, "disk")
    with open(image, "wb") as file:
        file.truncate(IMAGE_BYTES)
    subprocess.run(["mkfs.ext4", "-q", image], check=True)
    os.mkdir(path)
    subprocess.run(["mount", "-o", "loop", image, path], check=True)

    def freeze(on):
        subprocess.run(["fsfreeze", "--freeze" if on else "--unfreeze", path], check=True)
    yield path, freeze
    subprocess.run(["fsfreeze", "--unfreeze", path], check=False, capture_output=True)
    subprocess.run(["umount", "-l", path], check=False)


def on_frozen_disk(frozen_disk, make_cluster):
    """A cluster whose third server is on the disk that freezes."""
    path, freeze = frozen_disk
    cluster = make_cluster(servers=2, master_options=MASTER, server_options=OPTIONS)
    hung = cluster.add_server("--disk-hang-ms", HANG_MS, "--write-buffer", "4M",
                              data=os.path.join(path, "data"))
    cluster.wait_servers_up(3)
    return cluster, hung, freeze


@pytest.mark.root
def test_writes_that_hang(frozen_disk, make_cluster):
    cluster, hung, freeze = on_frozen_disk(frozen_disk, make_cluster)
    data = {f"/f{i}": random_bytes(200_000, i) for i in range(4)}
    for name, wanted in data.items():
        cluster.put_bytes(wanted, name)

    freeze(True)
    try:
        # It gets its part and does not end it. The write is done without it.
        cluster.put_bytes(b"x", "/hangs")
        wait_hangs(cluster, hung, True)
        assert info(cluster, hung)["state"] == "up"
        put_elsewhere(cluster, hung, "/n")
        for name, wanted in data.items():
            assert cluster.get_bytes(name) == wanted
        assert info(cluster, hung)["hangs"]
    finally:
        freeze(False)
    wait_hangs(cluster, hung, False)
    cluster.put_bytes(b"y", "/after")
    wait_until(lambda: any(hung in good for good in cluster.replicas("/after")) or
               cluster.put_bytes(b"y", "/after", "--force"), "it takes chunks again")
    assert cluster.get_bytes("/after") == b"y"
    for name, wanted in data.items():
        assert cluster.get_bytes(name) == wanted


class Writers:
    """One appends to each of the logs, record after record, from `with` to its end."""

    def __init__(self, cluster, logs):
        self.cluster, self.over, self.pauses = cluster, threading.Event(), []
        self.failures = []
        self.threads = [threading.Thread(target=self.run, args=(log,)) for log in logs]

    def run(self, log):
        while not self.over.is_set():
            began = time.monotonic()
            result = self.cluster.ctl("append", log, stdin=b"record")
            if result.code != 0:
                self.failures.append(result)
                return
            self.pauses.append(time.monotonic() - began)

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.over.set()
        for thread in self.threads:
            thread.join()
        assert not self.failures, self.failures


def primary(cluster, log):
    handle = cluster.json("stat", log)["chunks"][0]["handle"]
    found = re.search(r"its primary is ([0-9.:]+)", cluster.ok("why", handle).text)
    return found[1] if found else None


@pytest.mark.root
def test_leases_move_off_a_disk_that_hangs(frozen_disk, make_cluster):
    """Its server is the primary: writers go on as soon as it says that it hangs."""
    cluster, hung, freeze = on_frozen_disk(frozen_disk, make_cluster)
    logs = [f"/log{i}" for i in range(6)]
    for log in logs:
        cluster.ok("touch", log)
        cluster.ok("append", log, stdin=b"first")
    for other in cluster.servers[:2]:  # such a server is no primary where there is another one
        cluster.ok("maintenance", "--for", "1h", "--force", other.addr)
    wait_until(lambda: all(primary(cluster, log) == hung.addr for log in logs), "it leads all")
    for other in cluster.servers[:2]:
        cluster.ok("maintenance", "--end", other.addr)
    try:
        with Writers(cluster, logs) as writers:
            freeze(True)
            wait_hangs(cluster, hung, True)
            wait_until(lambda: not any(primary(cluster, log) == hung.addr or
                                       hung in cluster.replicas(log)[0] for log in logs),
                       "every lease is without it", 10)
            done = len(writers.pauses)
            wait_until(lambda: len(writers.pauses) > done + len(logs), "they go on")
    finally:
        freeze(False)
    assert_in_time(max(writers.pauses), 10)
    wait_hangs(cluster, hung, False)


def shut_down(path):
    """The file system writes nothing any more."""
    fd = os.open(path, os.O_RDONLY)
    try:
        fcntl.ioctl(fd, SHUTDOWN, struct.pack("I", SHUTDOWN_NO_LOG_FLUSH))
    finally:
        os.close(fd)


@pytest.mark.root
def test_writes_that_fail(frozen_disk, make_cluster):
    """Every write and sync of the disk ends with an error, for good."""
    path, _ = frozen_disk
    cluster, broken, _ = on_frozen_disk(frozen_disk, make_cluster)
    data = random_bytes(200_000)
    cluster.put_bytes(data, "/before")
    shut_down(path)
    cluster.put_bytes(data, "/after")
    wait_until(lambda: "failing: disk: a write or sync" in info(cluster, broken)["why"],
               "its server says so", 10)
    put_elsewhere(cluster, broken, "/n")
    for name in ("/before", "/after"):
        assert cluster.get_bytes(name) == data
    broken.kill()
