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


DATA = random_bytes(29 * MIB)
# More than a stream keeps in flight (24 MiB): some bytes are acknowledged, and none committed.
HEAD = 28 * MIB + MIB // 2


def begin_put(make_cluster, declared_dead):
    """Five servers, and a put that has sent HEAD to three of them, which are returned too."""
    cluster = make_cluster(servers=5, master_options=[
        "--dead-missed", 8 if declared_dead else 1000, "--set-version-timeout-ms", 500,
        "--startup-wait-ms", 0])
    put = cluster.popen("put", "-", "/f", stdin=subprocess.PIPE, stderr=subprocess.PIPE)
    put.stdin.write(DATA[:HEAD])
    put.stdin.flush()

    def holders():
        addrs = {server["addr"] for server in cluster.server_list() if server["chunks"]}
        return len(addrs) == 3 and [server for server in cluster.servers if server.addr in addrs]
    return cluster, put, wait_until(holders, "the chunk on three servers")


def send_rest(put):
    put.stdin.write(DATA[HEAD:])
    put.stdin.close()
    put.stdin = None


@pytest.mark.parametrize("count, declared_dead", [(2, False), (3, True)],
                         ids=["two suspected", "all declared dead"])
def test_put_outlasts_a_pause_of_its_servers(make_cluster, count, declared_dead):
    cluster, put, holders = begin_put(make_cluster, declared_dead)
    with paused(holders[:count]):
        if declared_dead:
            cluster.wait_servers_up(5 - count)
        send_rest(put)
        assert_keeps_waiting(put, 3)
    assert_succeeds(put)
    assert cluster.get_bytes("/f") == DATA


def test_put_goes_on_without_two_servers_that_are_declared_dead(make_cluster):
    cluster, put, holders = begin_put(make_cluster, True)
    with paused(holders[:2]):
        cluster.wait_servers_up(3)
        send_rest(put)
        assert_succeeds(put)
        holders[2].kill()  # only the servers that joined the chunk are left
        assert cluster.get_bytes("/f") == DATA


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
