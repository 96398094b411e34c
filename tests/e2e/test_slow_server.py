"""A chunkserver whose disk is slow, but not dead: readers do not wait for it."""

import itertools
import os
import signal
import socket
import time

import pytest

from cluster import MIB, random_bytes
from link import Link
from test_servers_leases import stays_slow
from waiting import assert_in_time, wait_until

DELAY_S = 3
CHUNKS = 24


@pytest.fixture
def slow_cluster(make_cluster, folder):
    """(cluster, data of /f): every read of one of three servers takes DELAY_S."""
    delays = os.path.join(folder, "delays")
    open(delays, "w").close()
    cluster = make_cluster(servers=2)
    slow = cluster.add_server("--debug-delay-file", delays)
    cluster.wait_servers_up(3)
    data = random_bytes(CHUNKS * MIB)
    cluster.put_bytes(data, "/f", "--chunk-size", "1M")
    with open(delays, "w") as file:
        for chunk in cluster.json("stat", "/f")["chunks"]:
            file.write(f"{chunk['handle']}:{DELAY_S * 1000}\n")
    slow.signal(signal.SIGHUP)
    wait_until(lambda: "event=debug_delays_loaded error=OK" in slow.log(50), "delays are read")
    return cluster, data


def test_a_get_does_not_wait_for_a_slow_server(slow_cluster):
    cluster, data = slow_cluster
    began = time.monotonic()
    assert cluster.get_bytes("/f") == data
    # One read that waits for that server takes as long; a third of all would go to it.
    assert_in_time(time.monotonic() - began, DELAY_S)
    # Slow is not bad: nothing is reported, nothing is cut out.
    cluster.wait_replicas_ok("/f", 3)


def test_a_slow_link_is_seen_by_other_servers(make_cluster):
    """Its disk is quick: only those who wait for its answers know."""
    link = Link()
    try:
        cluster = make_cluster(servers=3, master_options=["--slow-ms", "150", "--slow-after-s", "1"])
        far = cluster.add_server("--advertise", link.addr, start=False)
        far.start()
        link.target = far.addr
        far.addr = link.addr  # as the others know it
        cluster.wait_servers_up(4)
        link.delay_s = 0.15

        written = itertools.count()
        wait_until(lambda: cluster.put_bytes(b"x", f"/f{next(written)}") or
                   stays_slow(cluster, far, "others wait"), "it alone is slow", 60)
        assert "event=server_slow" in cluster.master.log(200)
        for i in range(4):
            cluster.put_bytes(b"x", f"/n{i}")
            assert len(cluster.replicas(f"/n{i}")[0]) == 3
            assert far not in cluster.replicas(f"/n{i}")[0]
    finally:
        link.close()


def test_a_server_behind_a_firewall_is_reported_without_any_writer(make_cluster):
    """It reaches the master, and fetches its replicas itself."""
    cluster = make_cluster(servers=2, master_options=["--slow-after-s", "1", "--goal", "2",
                                                      "--repair-grace-s", "1"])
    for i in range(16):
        cluster.put_bytes(b"x", f"/d{i}")
    with socket.create_server(("127.0.0.1", 0)) as silent:
        addr = f"127.0.0.1:{silent.getsockname()[1]}"
        closed = cluster.add_server("--advertise", addr, "--apply-timeout-ms", "100")
        closed.addr = addr
        cluster.wait_servers_up(3)
        cluster.ok("setgoal", "-R", "3", "/")
        wait_until(lambda: stays_slow(cluster, closed, "others wait"), "it alone is slow", 60)
        assert b"chunkserver_slow" in cluster.ctl("--json", "status").out


def test_a_new_server_with_a_closed_port_is_slow_before_it_has_any_chunk(make_cluster):
    cluster = make_cluster(servers=1)
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        addr = f"127.0.0.1:{refusing.getsockname()[1]}"
        closed = cluster.add_server("--advertise", addr)
        closed.addr = addr
        wait_until(lambda: stays_slow(cluster, closed, "check the firewall"), "it alone is slow")
