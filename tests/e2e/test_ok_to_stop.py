"""gfsctl ok-to-stop, and the chunkservers' route that a disruption budget follows."""

import os
import signal

import pytest

from cluster import MIB, random_bytes
from coding import DIR, make_coded, put_coded
from masters import GroupCluster, in_use
from test_disk_hangs import DELAY_MS, add_slow_reader, connected, read_of, wait_hangs
from test_full_replicas import fill_servers
from test_http import get
from waiting import wait_until

DATA = random_bytes(2 * MIB)
HTTP = ["--http", "127.0.0.1:0"]


def may_stop(cluster, *names):
    result = cluster.ctl("--json", "ok-to-stop", *names)
    assert result.json()["ok"] == (result.code == 0), result
    return result.code == 0


def test_the_next_machine_waits_until_an_empty_replacement_has_been_repaired(make_cluster):
    cluster = make_cluster(servers=0, master_options=["--repair-grace-s", "1"])
    for index in range(3):
        cluster.add_server("--host", f"node{index}", *HTTP)
    cluster.wait_servers_up(3)
    cluster.put_bytes(DATA, "/f", "--chunk-size", "1M")
    wait_until(lambda: get(cluster.servers[0], "/ok-to-stop")[0] == 200, "it is ready")
    assert may_stop(cluster, "host:node0") and not may_stop(cluster, "host:node0", "host:node1")

    cluster.ok("set", "repair_cluster_rate", "1K")
    cluster.servers[0].kill()
    cluster.wait_servers_up(2)
    new = cluster.add_server("--host", "node3", *HTTP)
    wait_until(lambda: get(new, "/readyz")[0] == 200, "the replacement serves")
    assert get(new, "/ok-to-stop")[0] == 503
    assert "no copy to spare" in cluster.fails("ok-to-stop", "host:node1").err

    cluster.ok("unset", "repair_cluster_rate")
    wait_until(lambda: get(new, "/ok-to-stop") == (200, "ok\n"), "repair has caught up")
    assert may_stop(cluster, "host:node1") and cluster.json("df")["under_replicated_chunks"] == 0


def test_a_layout_may_use_its_spare_copies_but_a_single_copy_stays_up(make_cluster):
    cluster = make_coded(make_cluster, "2+1", servers=3)
    put_coded(cluster, DATA, f"{DIR}/f", "2+1")
    cluster.put_bytes(DATA, "/two", "--goal", "2")
    assert all(may_stop(cluster, server.addr) for server in cluster.servers)
    cluster.put_bytes(b"x", "/one", "--goal", "1")
    assert sum(may_stop(cluster, server.addr) for server in cluster.servers) == 2
    refusal = cluster.fails("ok-to-stop", "rack:none").err
    assert "no chunkserver is in a rack" in refusal
    assert "ok-to-stop" in refusal and "whatif" not in refusal


def test_a_draining_disk_stops_with_its_machine(make_cluster):
    cluster = make_cluster(servers=0)
    draining, other = (cluster.add_server("--host", host) for host in ("a", "b"))
    cluster.wait_servers_up(2)
    cluster.put_bytes(DATA, "/f", "--goal", "2")
    cluster.ok("set", "repair_cluster_rate", "1K")
    cluster.add_server("--host", "a")
    cluster.wait_servers_up(3)
    cluster.ok("drain", draining.addr)
    cluster.ok("maintenance", "--for", "30m", "host:a")
    assert not may_stop(cluster, other.addr)
    assert "last replica" in cluster.fails("maintenance", "--for", "30m", other.addr).err


def test_a_server_that_has_just_hung_does_not_count(make_cluster):
    cluster = make_cluster(servers=2, master_options=["--dead-missed", "1000"])
    cluster.put_bytes(b"x", "/f", "--goal", "2")
    hung, other = cluster.servers
    hung.signal(signal.SIGSTOP)
    refusal = cluster.fails("--timeout", "3", "ok-to-stop", other.addr).err
    assert f"{hung.addr} sends no heartbeats" in refusal
    hung.signal(signal.SIGCONT)
    assert may_stop(cluster, other.addr)


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=0))


def test_the_masters_keep_their_majority(group):
    leader = group.leader()
    first, second = (master for master in group.masters if master is not leader)
    wait_until(lambda: may_stop(group, first.addr), "all masters are up")
    first.kill()
    wait_until(lambda: not may_stop(group, second.addr), "the leader misses it")
    assert "only 1 of 3 masters" in group.fails("ok-to-stop", second.addr).err
    assert may_stop(group, first.addr)


def test_a_full_server_does_not_keep_chunks_writable(make_cluster):
    cluster = make_cluster(servers=3)
    cluster.put_bytes(DATA, "/f")
    full, other, _ = cluster.servers
    fill_servers(cluster, [full.addr])
    cluster.wait_replicas_ok("/f", 3)
    assert may_stop(cluster, full.addr) and not may_stop(cluster, other.addr)


def test_a_hanging_server_does_not_keep_chunks_readable(make_cluster, folder):
    cluster = make_cluster(servers=2, master_options=["--lease-ms", "1000"],
                           server_options=["--scrub-rate", "0"])
    slow, handle = add_slow_reader(cluster, os.path.join(folder, "delays"), b"data", DELAY_MS,
                                   "--disk-hang-ms", "2000")
    wait_until(lambda: cluster.json("why", f"{handle:016x}")["facts"]["lease"] == "none",
               "no lease is left that could move, and make its replica stale")
    with connected(slow) as sock:
        sock.sendall(read_of(handle, 1))
        wait_hangs(cluster, slow, True)
        first, second = (server.addr for server in cluster.servers[:2])
        assert cluster.json("whatif", "--down", first, "--down", second)["lost"] == 1
        assert not may_stop(cluster, first)
        assert "1 under-replicated" in cluster.fails("fsck").text
        wait_until(lambda: "1 degraded" in cluster.ctl("status").text, "status counts it")
    slow.kill()


def test_two_parts_of_a_machine_are_rebuilt_on_its_other_disks(make_cluster):
    cluster = make_cluster(servers=0, master_options=["--code-min-bytes", "1"])
    for machine in "aabb":
        cluster.add_server("--host", machine)
    cluster.wait_servers_up(4)
    cluster.ok("policy", "set", "/", "code=2+2")
    put_coded(cluster, DATA, "/f", "2+2")
    for machine in "aa":
        cluster.add_server("--host", machine)
    cluster.wait_servers_up(6)
    first, second = (server.addr for server in cluster.servers[:2])
    assert cluster.json("whatif", "--down", first, "--down", second)["blocked"] is None
