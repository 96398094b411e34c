"""Machines as failure domains, and repairs that no chunkserver can take."""

import os
import sys

from daemon import BUILD, ROOT
from masters import wait_refusal
from test_http import HTTP
from test_web_page import page
from waiting import wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))
os.environ.setdefault("GFS_LIBRARY", os.path.join(BUILD, "lib", "libgfs.so"))

import gfs  # noqa: E402

FILES = 12
# A chunkserver that stalls for some seconds stays up, and gets new chunks.
STEADY = ["--heartbeat-ms", "2000"]


def on_hosts(make_cluster, hosts, options=()):
    cluster = make_cluster(servers=0, master_options=["--repair-grace-s", "1", *STEADY, *options])
    for host in hosts:
        cluster.add_server("--host", host)
    cluster.wait_servers_up(len(hosts))
    return cluster


def put_files(cluster, folder):
    tree = os.path.join(folder, "tree")
    os.mkdir(tree)
    for number in range(FILES):
        with open(os.path.join(tree, str(number)), "w") as file:
            file.write(str(number))
    cluster.ok("put", "-r", tree, "/t")
    wait_until(lambda: cluster.ctl("fsck").code == 0, "every file has its replicas")


def duties(cluster):
    return sorted((server["host"], server["duty"]) for server in cluster.json("servers"))


def test_a_machine_can_be_lost_maintained_and_drained(make_cluster, folder):
    cluster = on_hosts(make_cluster, "aabbcc")
    put_files(cluster, folder)
    for host in "abc":
        whatif = cluster.json("whatif", "--down", f"host:{host}")
        assert (len(whatif["down"]), whatif["affected"], whatif["endangered"]) == (2, FILES, 0)
        assert whatif["blocked"] is None and whatif["repair_s"] >= 1
    assert "3 of 3 replicas good, on 1 rack and 3 hosts" in cluster.ok(
        "why", cluster.json("stat", "/t/0")["chunks"][0]["handle"]).text
    assert "2 of its 2 chunkservers are up" in cluster.ok("why", "host:b").text
    assert "survive" not in cluster.ok("df").text
    assert 'no chunkserver runs on a host "z"' in cluster.fails("drain", "host:z").err
    assert "one chunkserver at a time" in cluster.fails("forget", "host:a").err

    assert len(cluster.ok("maintenance", "--for", "1h", "host:a").lines) == 2
    cluster.ok("maintenance", "--for", "1h", "host:b")
    assert "last replica" in cluster.fails("maintenance", "--for", "1h", "host:c").err
    assert duties(cluster) == [(host, "in service" if host == "c" else "maintenance")
                               for host in "aabbcc"]
    cluster.ok("maintenance", "--end", "host:a")
    cluster.ok("maintenance", "--end", "host:b")

    assert "1 machine or" in cluster.fails("drain", "host:a").err
    done = cluster.json("drain", "--wait", "--force", "host:a")
    assert [server["done"] for server in done["servers"]] == ["drained"] * 2
    assert cluster.json("whatif", "--down", "host:b")["lost"] == 0

    # The master remembers the machines of servers that are down.
    for server in cluster.servers[:2]:
        server.terminate()
    cluster.master.restart()
    cluster.wait_servers_up(4)
    assert duties(cluster)[:2] == [("a", "draining")] * 2
    df = cluster.json("df")
    assert (df["hosts_up"], df["hosts_down"]) == (2, 1)
    assert len(cluster.json("undrain", "host:a")["servers"]) == 2


def test_a_cluster_grows_from_one_machine(make_cluster, folder):
    cluster = make_cluster(master_options=[*HTTP, *STEADY])
    put_files(cluster, folder)
    assert {server["host"] for server in cluster.json("servers")} == {"127.0.0.1"}
    assert "does not survive its loss" in cluster.ok("df").text
    assert "loss of one machine: all chunkservers are on one machine" in page(cluster)
    assert "last replica" in cluster.fails("maintenance", "--for", "1h", "host:127.0.0.1").err

    # A new master moves nothing for repair_grace_s, so fsck sees the chunks as they are.
    cluster.add_server("--host", "second")
    cluster.wait_servers_up(4)
    said = cluster.ctl("fsck", "/t/0").text
    assert "misplaced, less safe than their policies; 3 of 3 good, on 1 rack and 1 host" in said
    assert "fewer machines (1)" in cluster.ok("why", "/t/0").text
    assert "on one machine only" in cluster.ok("df").text
    cluster.ok("set", "repair_grace_s", "0")
    wait_until(lambda: cluster.ctl("fsck").code == 0, "the chunks are spread")
    with gfs.connect(cluster.master.addr) as fs:
        assert sorted(set(fs.server_hosts().values())) == ["127.0.0.1", "second"]
        assert (fs.host_counts().up, fs.host_counts().chunks_on_one_host) == (2, 0)
    assert cluster.json("whatif", "--down", "host:127.0.0.1")["lost"] == 0


def test_an_impossible_repair_is_blocked(make_cluster, folder):
    cluster = on_hosts(make_cluster, "abc", HTTP)
    put_files(cluster, folder)
    whatif = cluster.json("whatif", "--down", "host:c")
    assert whatif["repair_s"] is None and whatif["blocked"]["chunks"] == FILES
    said = cluster.ok("whatif", "--down", "host:c").text
    assert "blocked: 12 chunks: too few chunkservers" in said and "about" not in said

    cluster.servers[2].kill()
    wait_until(lambda: (cluster.json("repair")["blocked"] or {}).get("chunks") == FILES, "blocked")
    assert cluster.json("repair")["eta_s"] is None
    said = cluster.ok("repair").text
    assert "2 usable (1 down); restart" in said and "time left" not in said
    shown = page(cluster)
    assert "Blocked for 12 chunks: too few" in shown and "/s, ready in" not in shown
    with gfs.connect(cluster.master.addr) as fs:
        assert fs.repair_blocked().reason == "too_few_servers" and fs.repair_limit().name == ""
        assert fs.whatif_blocked(["host:b"]).chunks == FILES

    cluster.add_server("--host", "d")
    wait_until(lambda: cluster.json("repair")["blocked"] is None, "the repair can go on")
    wait_until(lambda: cluster.ctl("fsck").code == 0, "the repair is done")


def test_put_with_one_chunkserver_names_the_way_out(make_cluster):
    cluster = make_cluster(servers=1, master_options=["--min-replicas", "2", *STEADY])
    said = wait_refusal(cluster, "min_replicas", "--timeout", "1", "put", "-", "/a", stdin=b"a")
    assert "--goal 1" in said
    assert "space" not in said and "room" not in said
    cluster.put_bytes(b"a", "/a", "--goal", "1")
