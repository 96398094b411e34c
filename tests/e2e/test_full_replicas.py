"""A file is written again after the servers of its chunk have filled up."""

import errno
import os
import subprocess

import pytest

from cluster import MIB, random_bytes
from gateways import make_site  # noqa: F401
from test_full_disk import SIZES, fill
from test_python import gfs
from waiting import pause, wait_until


def fill_servers(cluster, addresses):
    for server in cluster.servers:
        if server.addr in addresses:
            server.args += ["--free-min", "1000T"]
            server.restart()
    wait_until(lambda: cluster.json("df")["servers_full"] == len(addresses), "the master knows it")


def servers_of(cluster, path):
    [chunk] = cluster.json("stat", path)["chunks"]
    return [replica["addr"] for replica in chunk["replicas"] if replica["state"] == "ok"]


def overwrite(cluster, timeout_ms=5000):
    with gfs.connect(cluster.master.addr, timeout_ms=timeout_ms) as fs:
        with fs.open("/f", "r+b") as file:
            file.write(b"new")


@pytest.mark.parametrize("goal, full", [(1, 1), (2, 1), (2, 2), (3, 1), (3, 2), (3, 3)])
def test_other_servers_take_over(make_cluster, goal, full):
    cluster = make_cluster(servers=goal + full,
                           master_options=["--balance-margin", "100", "--repair-grace-s", "1"])
    data = random_bytes(2 * MIB)
    cluster.put_bytes(data[:MIB], "/f", "--goal", goal)
    filled = servers_of(cluster, "/f")[:full]
    fill_servers(cluster, filled)
    with gfs.connect(cluster.master.addr, timeout_ms=30000) as fs, fs.open("/f", "r+b") as file:
        file.seek(MIB)
        file.write(data[MIB:])
    assert cluster.get_bytes("/f") == data
    wait_until(lambda: len(servers_of(cluster, "/f")) == goal, "it has its goal")
    assert not set(servers_of(cluster, "/f")) & set(filled)
    if goal > 1:
        assert cluster.json("scrub", "--compare", "/f")["equal"] == 1


@pytest.mark.parametrize("full", [1, 2])
def test_record_appends_go_on(make_cluster, full):
    cluster = make_cluster(servers=4)
    cluster.ok("policy", "set", "/", "goal=2")
    cluster.ok("append", "/log", stdin=b"first")
    fill_servers(cluster, servers_of(cluster, "/log")[:full])
    cluster.ok("append", "/log", stdin=b"second")
    data = cluster.get_bytes("/log")
    assert data.count(b"first") == data.count(b"second") == 1


def test_a_record_append_waits_for_space(make_cluster):
    cluster = make_cluster(servers=2)
    cluster.ok("policy", "set", "/", "goal=2")
    cluster.ok("append", "/log", stdin=b"first")
    fill_servers(cluster, servers_of(cluster, "/log")[:1])
    assert "full" in cluster.fails("--timeout", "3", "append", "/log", stdin=b"lost").err
    append = cluster.popen("append", "/log", stdin=subprocess.PIPE)
    with pytest.raises(subprocess.TimeoutExpired):
        append.communicate(b"second", timeout=2)
    cluster.add_server()
    assert append.wait(120) == 0
    assert cluster.get_bytes("/log").count(b"second") == 1


@pytest.mark.parametrize("full", [1, 2])
@pytest.mark.parametrize("command", [["snapshot", "/f", "/copy"], ["truncate", "2", "/f"]])
def test_a_write_after_a_snapshot_or_a_truncation(make_cluster, command, full):
    cluster = make_cluster(servers=4, master_options=["--balance-margin", "100"])
    cluster.put_bytes(b"old", "/f", "--goal", "2")
    fill_servers(cluster, servers_of(cluster, "/f")[:full])
    cluster.ok(*command)
    overwrite(cluster, timeout_ms=30000)
    assert cluster.get_bytes("/f") == b"new"
    assert command[0] != "snapshot" or cluster.get_bytes("/copy") == b"old"


@pytest.mark.parametrize("member", [0, 1])
def test_without_another_server_the_error_is_enospc(make_cluster, member):
    cluster = make_cluster(servers=2)
    cluster.put_bytes(b"old", "/f", "--goal", "2")
    fill_servers(cluster, [servers_of(cluster, "/f")[member]])
    with pytest.raises(OSError) as failure:
        overwrite(cluster)
    assert failure.value.errno == errno.ENOSPC


@pytest.mark.root
def test_a_disk_without_room_for_a_new_version(make_cluster, small_disk):
    disk = small_disk("48m")
    cluster = make_cluster(servers=1)
    small = cluster.add_server(*SIZES, data=os.path.join(disk, "data"))
    cluster.wait_servers_up(2)
    cluster.put_bytes(b"old", "/f", "--goal", "2")
    small.kill()
    fill(os.path.join(disk, "other"))
    small.start()
    wait_until(lambda: cluster.json("df")["servers_full"] == 1, "the master knows it")
    with pytest.raises(OSError) as failure:
        overwrite(cluster)
    assert failure.value.errno == errno.ENOSPC
    assert cluster.get_bytes("/f") in (b"old", b"new")
    cluster.add_server()
    cluster.wait_servers_up(3)
    overwrite(cluster, timeout_ms=30000)
    assert cluster.get_bytes("/f") == b"new"


def test_the_trash_shrinks_when_only_one_server_has_space(make_cluster):
    cluster = make_cluster(servers=3)
    cluster.put_bytes(random_bytes(MIB), "/f")
    cluster.ok("rm", "/f")
    fill_servers(cluster, [server.addr for server in cluster.servers[:2]])
    wait_until(lambda: not cluster.json("trash", "ls"), "the trash is empty")


def test_the_trash_stays_while_a_server_with_space_is_down(make_cluster):
    cluster = make_cluster(servers=3)
    cluster.put_bytes(random_bytes(MIB), "/f")
    cluster.ok("rm", "/f")
    cluster.servers[2].kill()
    fill_servers(cluster, [cluster.servers[0].addr])
    pause(2.5)  # the master looks at the space every second
    assert cluster.json("df")["write_blocker"] and cluster.json("trash", "ls")


def test_an_upload_says_that_the_cluster_is_full(make_cluster, make_site):  # noqa: F811
    site = make_site(make_cluster(servers=2), "--timeout-s", "2").start()
    assert site.gateway.send(site.key, "PUT", "/bucket")[0] == 200
    fill_servers(site.cluster, [server.addr for server in site.cluster.servers])
    for size in 10, 10 * MIB:
        status, _, body = site.gateway.send(site.key, "PUT", "/bucket/key", random_bytes(size))
        assert status == 507 and b"InsufficientStorage" in body
