"""Limits that can stop writes: the trash yields, the master warns, and gfsctl set changes them."""

import contextlib
import os
import re
import time

import pytest

import wire
from cluster import MIB, random_bytes
from daemon import ROOT
from masters import GroupCluster, in_use
from test_http import HTTP, metrics
from waiting import wait_until

NOTE = {"x-amz-meta-note": "n" * 1900}


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=1,
                                   master_options=(*HTTP, "--goal", "1")))


def start_site(make_site, cluster):
    site = make_site(cluster).start()
    assert site.gateway.send(site.key, "PUT", "/bucket")[0] == 200
    return site


def put(site, key):
    return site.gateway.send(site.key, "PUT", f"/bucket/{key}", headers=NOTE)[0]


def limit(master, name):
    found = metrics(master)
    return tuple(found[f"gfs_master_limit_{side}"][f'limit="{name}"'] for side in ("used", "max"))


def events(cluster, *words):
    return [line for line in cluster.ok("events").text.splitlines()
            if all(word in line for word in words)]


def trash_files(master):
    return metrics(master)["gfs_master_trash_files"][""]


@pytest.mark.parametrize("option", ["xattr_memory", "metadata_memory"])
@pytest.mark.usefixtures("no_credentials")
def test_overwrites_never_fail_and_the_master_says_what_it_deleted(make_cluster, make_site, option):
    cluster = make_cluster(master_options=(*HTTP, "--" + option.replace("_", "-"), "64K"))
    site = start_site(make_site, cluster)
    assert [put(site, "key") for _ in range(70)] == [200] * 70
    assert 15 < trash_files(cluster.master) < 32
    wait_until(lambda: events(cluster, "trash_given_back", f"limit={option} entries="), "its event")
    wait_until(lambda: events(cluster, "limit_near", f"gfsctl set {option} "), "it warns")
    cluster.ok("set", option, "1M")
    assert limit(cluster.master, option)[1] == 1 << 20
    wait_until(lambda: events(cluster, "limit_cleared", option), "the warning ends")


@pytest.mark.usefixtures("no_credentials")
def test_a_limit_below_the_live_files_deletes_nothing(make_cluster, make_site):
    cluster = make_cluster(master_options=HTTP)
    site = start_site(make_site, cluster)
    assert {put(site, key % 35) for key in range(45)} == {200}
    cluster.ok("set", "xattr_memory", "64K")
    assert put(site, "more") == 507
    wait_until(lambda: "gfsctl set xattr_memory " in site.gateway.log(100), "the gateway logs why")
    wait_until(lambda: events(cluster, "limit_reached", "xattr_memory"), "the master tells it")
    cluster.ok("set", "metadata_memory", "64K")
    cluster.master.restart()
    assert "limit metadata_memory" in str(cluster.fails("mkdir", "/d"))
    assert "limit metadata_memory" in str(cluster.fails("put", "-", "/f", stdin=b"f"))
    assert limit(cluster.master, "xattr_memory")[1] == 65536
    assert trash_files(cluster.master) == 10
    cluster.ok("unset", "metadata_memory")
    cluster.ok("set", "xattr_memory", "auto")
    assert put(site, "more") == 200
    assert 1 << 30 <= limit(cluster.master, "xattr_memory")[1] < 1 << 50


@pytest.mark.usefixtures("no_credentials")
def test_the_trash_yields_after_a_failover(group, make_site):
    site = start_site(make_site, group)
    assert {put(site, "key") for _ in range(40)} == {200}
    group.ok("set", "xattr_memory", "64K")
    assert {put(site, "key") for _ in range(5)} == {200}
    group.wait_leader().kill()
    assert {put(site, "key") for _ in range(35)} == {200}
    used, most = limit(group.wait_leader(), "xattr_memory")
    assert most == 65536 and most / 2 < used <= most


def test_a_quota_is_warned_about_once(make_cluster):
    cluster = make_cluster(master_options=HTTP)
    cluster.ok("mkdir", '/a "b"', "/c")
    cluster.ok("policy", "set", '/a "b"', "quota_bytes=100")
    cluster.ok("policy", "set", "/c", "quota_bytes=1000")
    cluster.put_bytes(b"x" * 100, "/c/f")
    for size in 85, 75, 90:
        cluster.put_bytes(b"x" * size, '/a "b"/f', "-f")
        wait_until(lambda: limit(cluster.master, "quota_bytes") == (size, 100), "it is measured")
    cluster.ok("rm", '/a "b"/f')
    wait_until(lambda: events(cluster, "limit_cleared", "quota_bytes"), "the warning ends")
    warning, = events(cluster, "limit_near", "quota_bytes")
    assert "path=\"/a 'b'\" used=85 max=100" in warning


def test_every_limit_is_measured_and_documented(make_cluster):
    with open(os.path.join(ROOT, "master/core/limits/limits.tbl")) as table:
        names = re.findall(r"^LIMIT\(\w+, (\w+)", table.read(), re.M)
    with open(os.path.join(ROOT, "docs/reference/limits.md")) as page:
        text = page.read()
    found = metrics(make_cluster(master_options=HTTP).master)["gfs_master_limit_max"]
    for name in names:
        assert f"`{name}`" in text
        assert found[f'limit="{name}"'] > 0 or name.startswith("quota_")


@pytest.mark.root
def test_the_trash_yields_to_a_server_that_is_full_with_a_tenth_free(make_cluster, small_disk):
    cluster = make_cluster(servers=0, master_options=("--goal", "1", "--collect-delay-s", "0"))
    disk = small_disk("64m")
    cluster.add_server("--free-min", "24M", "--write-buffer", "1M", data=os.path.join(disk, "data"))
    cluster.wait_servers_up(1)
    cluster.put_bytes(random_bytes(4 * MIB), "/f")
    cluster.ok("rm", "/f")
    with open(os.path.join(disk, "other"), "wb") as other:
        other.write(bytes(38 * MIB))
    wait_until(lambda: events(cluster, "trash_given_back", "free_min_percent"), "the trash yields")
    wait_until(lambda: events(cluster, "limit_near", "cluster_space"), "the master warns")


def test_daemons_warn_once_when_their_connections_run_out(make_cluster):
    options = [*HTTP, "--conn-max", "20"]
    cluster = make_cluster(servers=1, master_options=options, server_options=options)
    for daemon in cluster.daemons():
        assert "limit=conn_max" not in daemon.log(1000)
        with contextlib.ExitStack() as stack:
            for _ in range(17):
                stack.callback(wire.Peer(daemon.port, wire.ROLE_CLIENT).close)
            seen = metrics(daemon)
            assert 17 <= seen["gfs_connections"][""] <= seen["gfs_connections_max"][""] == 20
        wait_until(lambda: metrics(daemon)["gfs_connections"][""] <= 2, "they are closed")
        assert daemon.log(1000).count("event=limit_near limit=conn_max used=16 max=20") == 1


def test_bursts_of_connections_do_not_flood_the_log(make_cluster):
    master = make_cluster(servers=1, master_options=[*HTTP, "--conn-max", "20"]).master
    began = time.monotonic()
    for _ in range(10):
        for peer in [wire.Peer(master.port, wire.ROLE_CLIENT) for _ in range(16)]:
            peer.close()
        wait_until(lambda: metrics(master)["gfs_connections"][""] <= 2, "they are closed")
    assert 3 <= master.log(1000).count("limit=conn_max") <= 3 + (time.monotonic() - began) / 10
