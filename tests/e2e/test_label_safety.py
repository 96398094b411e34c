"""A label never costs a file the machines and racks that it must survive."""

import os

import pytest

from cluster import MIB, random_bytes
from coding import MASTER_OPTIONS, is_coded, put_coded
from waiting import wait_until

DATA = random_bytes(MIB)
WAIT_S = 120
SSD = ["--labels", "ssd"]


def start(make_cluster, *servers):
    """Each server is its machine, whose first letter names the rack, and further options."""
    cluster = make_cluster(servers=0, master_options=[*MASTER_OPTIONS, "--repair-grace-s", "0"])
    for machine, *options in servers:
        cluster.add_server("--host", machine, "--rack", machine[0], *options)
    cluster.wait_servers_up(len(servers))
    cluster.ok("mkdir", "/fast")
    return cluster


def wait_off_label(cluster, path, count):
    def facts():
        why = cluster.json("why", path)
        is_there = why["facts"].get("off_label", "0").split()[0] == str(count)
        return is_there and why["state"].startswith("healthy") and why["facts"]
    return wait_until(facts, f"{count} of its replicas or parts are off the label", WAIT_S)


def test_files_that_get_a_label_keep_their_machines_and_racks(make_cluster):
    cluster = start(make_cluster, *[["a1", *SSD]] * 3, ["a2"], ["b1"], ["b2"])
    cluster.put_bytes(DATA, "/fast/old")
    cluster.ok("snapshot", "/fast", "/monday")
    cluster.put_bytes(DATA, "/moved")
    assert cluster.ok("policy", "set", "/fast", "label=ssd", "racks=2").err == ""
    cluster.ok("mv", "/moved", "/fast/")
    cluster.put_bytes(DATA, "/fast/new")
    for name in ("new", "old", "moved"):
        facts = wait_off_label(cluster, f"/fast/{name}", 2)
        assert facts["survives"] == facts["must_survive"] == "2 chunkservers, 2 machines or 1 rack"
    assert cluster.json("whatif", "--down", "rack:a")["lost"] == 0


@pytest.mark.parametrize("clones", [["a"], ["a", "b"]], ids=["one", "two"])
def test_clones_follow_their_label_after_the_original_is_gone(make_cluster, clones):
    cluster = start(make_cluster, ["a1"], ["a2"], ["a3"])
    cluster.put_bytes(DATA, "/original")
    for name in clones:
        cluster.ok("snapshot", "/original", f"/fast/{name}")
    cluster.ok("rm", "--now", "/original")
    fast = {cluster.add_server("--host", f"a{i}", "--rack", "a", *SSD).addr for i in (4, 5, 6)}
    cluster.wait_servers_up(6)
    cluster.ok("policy", "set", "/fast", "label=ssd")
    wait_until(lambda: fast == {replica["addr"] for replica
                                in cluster.json("stat", "/fast/a")["chunks"][0]["replicas"]},
               "the chunk has moved to the label", 20)


def test_racks_1_keeps_a_chunk_on_its_label_unless_a_snapshot_needs_more(make_cluster):
    cluster = start(make_cluster, ["a1", *SSD], ["a2", *SSD], ["a3", *SSD], ["b1"], ["c1"])
    cluster.ok("policy", "set", "/fast", "label=ssd")
    cluster.put_bytes(DATA, "/fast/f")
    wait_off_label(cluster, "/fast/f", 1)
    cluster.ok("policy", "set", "/fast", "racks=1")
    wait_off_label(cluster, "/fast/f", 0)
    cluster.ok("mkdir", "/wide")
    cluster.ok("policy", "set", "/wide", "racks=3")
    cluster.ok("snapshot", "/fast/f", "/wide/f")
    assert wait_off_label(cluster, "/wide/f", 2)["survives"].endswith("2 racks")


def test_parts_leave_their_label_to_survive_a_rack(make_cluster):
    cluster = start(make_cluster, *[[f"a{index}", *SSD] for index in range(4)], ["b1"], ["b2"])
    cluster.ok("policy", "set", "/", "code=auto")
    cluster.ok("policy", "set", "/fast", "label=ssd")
    put_coded(cluster, DATA, "/fast/f", "2+2")
    assert wait_off_label(cluster, "/fast/f", 2)["survives"].endswith("2 machines or 1 rack")
    cluster.ok("policy", "set", "/fast", "racks=1")
    wait_off_label(cluster, "/fast/f", 0)
    assert is_coded(cluster, "/fast/f", "2+2")


@pytest.mark.parametrize("first, second", [("racks=2", "label=encrypted"),
                                           ("label=encrypted", "racks=2")])
def test_encryption_comes_before_racks_and_says_so(make_cluster, tmp_path, first, second):
    key = tmp_path / "key"
    key.write_text(os.urandom(32).hex())
    key.chmod(0o600)
    cluster = start(make_cluster, *[["a1", "--data-key", key]] * 3, ["b1"])
    cluster.ok("policy", "set", "/fast", first)
    assert "fewer racks have encrypting" in cluster.fails("policy", "set", "/fast", second).err
    cluster.ok("policy", "set", "/fast", "label=", "racks=")
    cluster.put_bytes(DATA, "/fast/f")
    cluster.ok("snapshot", "/fast/f", "/copy")
    cluster.ok("policy", "set", "/fast", "label=encrypted")
    wait_until(lambda: "shares the data requires encrypting" in cluster.ok("why", "/copy").text,
               "it has moved, and why gives the cause", WAIT_S)
    assert "1 chunk not healthy: 1 less safe than their policies" in cluster.fails("fsck").err
