"""Data, chunkservers and clients with a group of masters whose leader goes."""

import contextlib
import os
import re
import signal
import subprocess

import pytest

from cluster import random_bytes
from masters import GroupCluster, in_use
from waiting import SLOW, wait_until

MIB = 1 << 20


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=3))


def begin_put(group, data):
    """A put of which the first part is taken."""
    put = group.popen("put", "--chunk-size", "1M", "-", "/f", stdin=subprocess.PIPE,
                      stderr=subprocess.PIPE)
    put.stdin.write(data[:4 * MIB])
    put.stdin.flush()
    return put


def end_put(group, put, data):
    _, err = put.communicate(data[4 * MIB:], timeout=60 * SLOW)
    assert put.returncode == 0, err
    assert group.get_bytes("/f") == data


def terms(group):
    found = []
    for server in group.servers:
        with open(os.path.join(server.data, "STAMP")) as file:
            found.append(int(re.search(r"^term=(\d+)$", file.read(), re.M)[1]))
    return found


def test_a_put_ends_well_when_the_leader_stands_still_and_it_is_not_obeyed_later(group):
    data = random_bytes(10 * MIB)
    leader = group.wait_leader()
    put = begin_put(group, data)
    leader.signal(signal.SIGSTOP)
    others = [master for master in group.masters if master is not leader]
    end_put(group, put, data)
    group.wait_leader(others)
    now = terms(group)
    leader.signal(signal.SIGCONT)
    group.wait_whole()
    group.wait_servers_up(3)
    wait_until(lambda: min(terms(group)) >= max(now), "all chunkservers have the new term")
    assert group.get_bytes("/f") == data
    wait_until(lambda: all(len(ok) == 3 for ok in group.replicas("/f")), "it is whole")


def test_a_new_client_waits_its_whole_timeout_for_masters_that_are_only_silent(group):
    for master in group.masters:
        master.signal(signal.SIGSTOP)
    with group.popen("--timeout", "60", "mkdir", "/a") as client:
        with contextlib.suppress(subprocess.TimeoutExpired):
            client.wait(7)  # longer than it waits for masters that refuse connections
        for master in group.masters:
            master.signal(signal.SIGCONT)
        assert client.wait() == 0


def test_a_new_leader_knows_no_replica_on_a_forgotten_server(group):
    put_for_all_masters(group, "/f")
    lost = group.servers[2]
    lost.kill()
    wait_until(lambda: group.ctl("forget", lost.addr).code == 0, "it is forgotten")
    group.ok("masters", "transfer")
    group.wait_servers_up(2)
    wait_until(lambda: len(group.json("stat", "/f")["chunks"][0]["replicas"]) == 2, "two are left")
    wait_until(lambda: group.ctl("scrub", "--compare").code == 0, "all are compared")


def put_for_all_masters(group, path):
    group.put_bytes(b"data", path)
    for master in group.masters:
        wait_until(lambda: group.ctl("--master", master.addr, "--json", "stat", "--shadow", path)
                   .text.count('"ok"') == 3, "the followers know all replicas")


def test_a_dead_server_does_not_hold_deletion_after_a_failover(group):
    put_for_all_masters(group, "/f")
    group.servers[2].kill()
    group.wait_leader().kill()
    leader = group.wait_leader([master for master in group.masters if master.proc.poll() is None])
    group.ok("rm", "--now", "/f")
    wait_until(lambda: leader.log().count("chunks_deleted") == 2, "the other replicas are deleted")


def test_a_write_after_a_failover_waits_for_a_late_server(group):
    put_for_all_masters(group, "/f")
    group.ok("set", "startup_wait_ms", "60000")
    late = group.servers[2]
    late.signal(signal.SIGSTOP)
    group.ok("masters", "transfer")
    group.wait_servers_up(2)
    with group.popen("--timeout", "60", "truncate", "2", "/f") as writer:
        with contextlib.suppress(subprocess.TimeoutExpired):
            writer.wait(1)  # it would be done by now if it did not wait
        late.signal(signal.SIGCONT)
        assert writer.wait() == 0
    group.wait_servers_up(3)
    wait_until(lambda: all(len(ok) == 3 for ok in group.replicas("/f")), "it is whole")
    assert group.json("repair")["copies_done"] == 0
    assert group.get_bytes("/f") == b"da"
