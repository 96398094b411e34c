"""Daemons that get no CPU for a while make clients wait, and fail none."""

import signal
import subprocess
from contextlib import contextmanager

import pytest

from cluster import MIB, random_bytes
from waiting import SLOW, wait_until


@contextmanager
def paused(daemons):
    for daemon in daemons:
        daemon.signal(signal.SIGSTOP)
    try:
        yield
    finally:
        for daemon in daemons:
            daemon.signal(signal.SIGCONT)


def assert_succeeds(process):
    _, err = process.communicate(timeout=60 * SLOW)
    assert process.returncode == 0, err


def assert_keeps_waiting(process, seconds):
    with pytest.raises(subprocess.TimeoutExpired):
        process.wait(seconds)


@pytest.mark.parametrize("declared_dead", [False, True], ids=["suspected", "declared dead"])
def test_put_outlasts_a_pause_of_two_of_its_three_servers(make_cluster, declared_dead):
    cluster = make_cluster(servers=5, master_options=[
        "--dead-missed", 8 if declared_dead else 1000, "--set-version-timeout-ms", 500,
        "--startup-wait-ms", 0])
    data = random_bytes(29 * MIB)
    put = cluster.popen("put", "-", "/f", stdin=subprocess.PIPE, stderr=subprocess.PIPE)
    # More than a stream keeps in flight (24 MiB): some bytes are acknowledged, and none committed.
    put.stdin.write(data[:28 * MIB + MIB // 2])
    put.stdin.flush()

    def holders():
        addrs = {server["addr"] for server in cluster.server_list() if server["chunks"]}
        return len(addrs) == 3 and [server for server in cluster.servers if server.addr in addrs]
    with paused(wait_until(holders, "the chunk on three servers")[:2]):
        if declared_dead:
            cluster.wait_servers_up(3)
        put.stdin.write(data[28 * MIB + MIB // 2:])
        put.stdin.close()
        put.stdin = None
        assert_keeps_waiting(put, 3)
    assert_succeeds(put)
    assert cluster.get_bytes("/f") == data


def test_checksum_scrub_and_connect_outlast_a_pause(make_cluster):
    cluster = make_cluster(servers=1, master_options=["--dead-missed", 1000])
    cluster.put_bytes(random_bytes(MIB), "/f", "--goal", "1")
    # A server that is silent from the start has 5 s for its hello. So has a master.
    other = make_cluster(servers=0)
    with paused([cluster.servers[0], other.master]):
        commands = [cluster.popen(name, "/f", stdout=subprocess.PIPE, stderr=subprocess.PIPE)
                    for name in ("checksum", "scrub")]
        commands.append(other.popen("mkdir", "/d", stderr=subprocess.PIPE))
        assert_keeps_waiting(commands[0], 6)
    for command in commands:
        assert_succeeds(command)
