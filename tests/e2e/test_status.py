"""df, servers, masters and statfs say what is true now."""

import json
import os
import signal

import pytest

from cluster import MIB
from masters import GroupCluster, in_use
from test_http import HTTP, metrics
from waiting import wait_until


def test_a_master_that_does_not_answer_has_no_lag_of_zero(folder):
    for group in in_use(GroupCluster(folder, servers=0)):
        group.wait_whole()
        assert "masters  3 up, 0 down" in group.ok("df").text
        gone = group.follower()
        for stop in (lambda: gone.signal(signal.SIGSTOP), gone.kill):
            stop()
            listed, = (master for master in group.wait_list() if master["addr"] == gone.addr)
            assert listed["lag"] > 0 and listed["state"] != "up"
        row, = (line.split() for line in group.ok("masters").lines if line.split()[1] == gone.addr)
        assert row[2:6] == ["down", "-", "-", "-"]
        df = group.ok("df").text
        assert "masters  2 up, 1 down" in df and f"warning  master {gone.addr}" in df
        assert group.json("df")["masters_down"] == 1


def test_df_counts_only_space_that_takes_data(make_cluster, folder):
    cluster = make_cluster(servers=0, master_options=HTTP)
    cluster.add_server("--free-min", "1000T")
    cluster.wait_servers_up(1)
    df = cluster.json("df")
    assert (df["free"], df["servers_full"]) == (0, 1) and "1 full" in df["write_blocker"]
    assert "writes fail" in cluster.ok("df").text
    assert metrics(cluster.master)["gfs_master_writable_bytes"][""] == 0

    second = cluster.add_server()
    cluster.wait_servers_up(2)
    assert "min_replicas requires 2" in cluster.json("df")["write_blocker"]
    assert cluster.json("df")["free"] == 0 and " 0 B free" in cluster.ok("df").text
    assert metrics(cluster.master)["gfs_master_writable_bytes"][""] == 0
    cluster.add_server()
    cluster.wait_servers_up(3)
    df, disk = cluster.json("df"), os.statvfs(folder)
    assert df["write_blocker"] == "" and 0 < df["free"] <= df["capacity"] - 16 * MIB
    assert df["capacity"] <= disk.f_blocks * disk.f_frsize  # all three share it

    second.kill()
    cluster.wait_servers_up(2)
    row, = (line.split() for line in cluster.ok("servers").lines if second.addr in line)
    assert row[2:6] == ["down", "-", "-", "-"]


@pytest.mark.fuse
def test_a_mount_has_no_space_while_all_servers_are_full(make_cluster, make_mount):
    cluster = make_cluster(servers=1, master_options=["--goal", "1"],
                           server_options=["--free-min", "1000T"])
    mount = make_mount(cluster)
    assert os.statvfs(mount.path).f_bavail == 0
    cluster.add_server("--free-min", "16M")
    wait_until(lambda: os.statvfs(mount.path).f_bavail > 0, "there is space")


@pytest.mark.root
def test_the_rest_of_a_large_disk_is_not_writable(make_cluster, small_disk):
    cluster = make_cluster(servers=0, master_options=("--goal", "2"))
    for host, size in (("small", "64m"), ("large", "10g")):
        cluster.add_server("--host", host, "--free-min", "24M", "--write-buffer", "1M",
                           data=os.path.join(small_disk(size), "data"))
    cluster.wait_servers_up(2)
    space = cluster.json("status")["space"]
    assert 20 * MIB < space["writable"] <= 40 * MIB and space["limited_by"] == "small"
    assert cluster.json("df")["free"] <= 80 * MIB and space["unusable"] > 9000 * MIB
    assert "limited by small" in cluster.ok("status").text

    cluster.put_bytes(os.urandom(int(space["writable"] * 0.88)), "/f")
    wait_until(lambda: "cluster_space at" in cluster.ctl("status").text, "status warns")
    assert cluster.json("df")["servers_full"] == 0


def add_disks(cluster, small_disk, *disks):
    for host, size in disks:
        cluster.add_server("--host", host, "--free-min", "24M", "--write-buffer", "1M",
                           data=os.path.join(small_disk(size), "data"))
    cluster.wait_servers_up(len(disks))


def space_of(cluster):
    return json.loads(cluster.ctl("--json", "status").text)["space"]


@pytest.mark.root
def test_writable_space_follows_the_goal_of_the_root(make_cluster, small_disk):
    cluster = make_cluster(servers=0)
    add_disks(cluster, small_disk, ("a", "224m"), ("b", "224m"), ("c", "64m"))
    assert space_of(cluster)["writable"] <= 40 * MIB
    cluster.ok("setgoal", "2", "/")
    space = space_of(cluster)
    assert space["replicas"] == 2 and 170 * MIB < space["writable"] <= 220 * MIB


@pytest.mark.root
def test_space_on_fewer_machines_is_not_promised(make_cluster, small_disk):
    cluster = make_cluster(servers=0, master_options=("--goal", "2"))
    add_disks(cluster, small_disk, ("large", "1g"), ("large", "1g"), ("small", "64m"))
    space = space_of(cluster)
    assert space["writable"] <= 40 * MIB and space["limited_by"] == "small"
    with open(os.path.join(cluster.servers[2].data, "../filler"), "wb") as filler:
        filler.write(bytes(45 * MIB))
    wait_until(lambda: cluster.json("df")["servers_full"] == 1, "the master knows it")
    space = space_of(cluster)
    assert (space["writable"], space["limited_by"]) == (0, "small")
    cluster.servers[2].kill()
    wait_until(lambda: "with 2 replicas on only 1 machine;" in cluster.ctl("status").text,
               "status says what the rest is good for")


@pytest.mark.root
@pytest.mark.fuse
def test_a_mount_and_status_agree_when_a_disk_is_full_or_down(make_cluster, small_disk, make_mount):
    cluster = make_cluster(servers=0)
    add_disks(cluster, small_disk, ("a", "224m"), ("b", "224m"), ("c", "64m"))
    mount = make_mount(cluster)

    def writable_mib():
        disk, said = os.statvfs(mount.path), space_of(cluster)["writable"]
        assert abs(disk.f_bavail * disk.f_frsize - said) < 2 * MIB
        return said // MIB
    assert 30 < writable_mib() <= 40
    with open(os.path.join(cluster.servers[2].data, "../filler"), "wb") as filler:
        filler.write(bytes(45 * MIB))
    wait_until(lambda: cluster.json("df")["servers_full"] == 1, "the master knows it")
    assert writable_mib() == 0 and "limited by c" in cluster.ctl("status").text
    cluster.put_bytes(b"with two replicas", "/f")
    wait_until(lambda: "cluster_space at" in cluster.ctl("status").text, "status warns")
    cluster.servers[2].kill()
    cluster.wait_servers_up(2)
    assert 180 < writable_mib() <= 200


def test_an_address_with_two_servers_leads_to_the_one_that_is_gone(make_cluster):
    cluster = make_cluster()
    cluster.put_bytes(b"data", "/f")
    gone, moved, _ = cluster.servers
    [gone_id] = [row["id"] for row in cluster.json("servers") if row["addr"] == gone.addr]
    gone.kill()
    moved.kill()
    cluster.wait_servers_up(1)
    gone.data, moved.data = moved.data, gone.data
    gone.start()
    cluster.wait_servers_up(2)
    text = cluster.ctl("status").text
    assert "where another runs now" in text and f"gfsctl forget {gone.addr}" in text
    assert cluster.json("forget", gone.addr)["id"] == gone_id
    assert "is up" in cluster.fails("forget", gone.addr).err
