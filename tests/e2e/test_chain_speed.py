"""How long data takes to three replicas over slow links: B/T and a little, not B/T for each."""

import contextlib
import json
import os
import socket
import subprocess

import pytest

from cluster import MIB, Cluster, random_bytes
from daemon import BIN
from hosts import HostCluster, Switch
from waiting import SLOW, assert_in_time

MBIT = 20
SECONDS = 3


def congestion_controls(server):
    """Of the connections of one chunkserver: those to it, and its own to others."""
    lines = subprocess.run(["ss", "-tinpOH", "state", "established"], capture_output=True, text=True,
                           check=True).stdout.splitlines()
    return {name for line in lines if f"pid={server.pid}," in line
            for name in line.split() if name in ("bbr", "cubic", "reno")}


def control_given_for(name):
    """What this user gets who asks for it: only root may choose among all that the kernel has."""
    with socket.socket() as probe:
        with contextlib.suppress(OSError):
            probe.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, name.encode())
        given = probe.getsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, 16)
    return given.rstrip(b"\0").decode()


def test_the_congestion_control_that_is_asked_for_is_used(folder):
    """One that counts how long answers take would be slow where these wait behind full queues."""
    cluster = Cluster(os.path.join(folder, "c"), servers=2).start()
    reno = cluster.add_server("--tcp-congestion", "reno")
    other = cluster.add_server("--tcp-congestion", "no-such-one")
    cluster.wait_servers_up(4)
    cluster.put_bytes(random_bytes(4 * MIB), "/f", "--chunk-size", "1M")
    default = control_given_for("cubic")
    assert congestion_controls(cluster.servers[0]) == {default}
    with open(cluster.servers[0].log_path) as log:
        assert ("event=tcp_congestion name=cubic" in log.read()) == (default != "cubic")
    assert congestion_controls(reno) == {"reno"}
    with open(other.log_path) as log:
        assert "event=tcp_congestion name=no-such-one" in log.read()
    assert cluster.finish() == []


@pytest.fixture
def slow_cluster(folder):
    switch = Switch()
    cluster = HostCluster(folder, switch, mbit=MBIT)
    try:
        yield cluster.start()
        assert not cluster.finish()
    finally:
        cluster.kill_all()
        switch.close()


@pytest.mark.root
def test_a_record_reaches_three_replicas_in_little_more_than_one_link_takes(slow_cluster):
    cluster = slow_cluster
    cluster.client.set_rate(MBIT)
    load = [os.path.join(BIN, "gfs-load"), cluster.master.addr, "append", str(SECONDS), "/f", "1"]
    done = subprocess.run(cluster.client.wrap(load), input="go\n", capture_output=True, text=True,
                          timeout=30 * SLOW)
    result = json.loads(done.stdout.splitlines()[-1])
    assert result["failed"] == 0 and result["ops"] > 0, result
    one_link_s = MIB * 8 / (MBIT * 1e6)
    assert_in_time(result["seconds"] / result["ops"], 2 * one_link_s)
