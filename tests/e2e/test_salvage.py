"""A chunk whose replicas are all corrupt: its intact blocks are kept, and can be copied."""

import pytest

from cluster import BLOCK, MIB, random_bytes
from test_corruption import flip_stored
from waiting import wait_until

DATA = random_bytes(2 * MIB + 100)


def damaged(make_cluster, *blocks_of_servers):
    """Has /f, with these blocks of its second chunk bad on each server."""
    cluster = make_cluster(servers=len(blocks_of_servers), server_options=["--data-log", "segment"])
    cluster.put_bytes(DATA, "/f", "--chunk-size", "1M", "--goal", len(blocks_of_servers))
    for server, blocks in zip(cluster.servers, blocks_of_servers):
        for block in blocks:
            flip_stored(server, DATA, MIB + block * BLOCK + 1000)
    return cluster


def states(cluster):
    return [one["state"] for one in cluster.json("stat", "/f")["chunks"][1]["replicas"]]


def scrub(cluster):
    def is_all_corrupt():
        cluster.ctl("scrub", "/f")
        return states(cluster) == ["corrupt"] * len(cluster.servers)

    wait_until(is_all_corrupt, "the master knows")


@pytest.mark.parametrize("is_known", [True, False])
def test_each_block_comes_from_the_replicas_in_which_it_is_intact(make_cluster, tmp_path, is_known):
    cluster = damaged(make_cluster, [3], [7], [11])
    if is_known:
        scrub(cluster)
        handle = cluster.json("stat", "/f")["chunks"][1]["handle"]
        assert b"gfsctl salvage" in cluster.ctl("why", handle).out
    cluster.ok("salvage", "/f", tmp_path / "f")
    assert (tmp_path / "f").read_bytes() == DATA
    assert "File exists" in cluster.fails("salvage", "/f", tmp_path / "f").err


def test_lost_and_unconfirmed_bytes_are_named(make_cluster, tmp_path):
    cluster = damaged(make_cluster, [3, 5], [5])
    scrub(cluster)
    result = cluster.ctl("salvage", "/f", tmp_path / "f")
    lines = result.err.splitlines()
    assert result.code == 1 and len(lines) == 2
    assert f"{MIB + 3 * BLOCK} to {MIB + 4 * BLOCK - 1} are from one corrupt replica" in lines[0]
    assert f"{MIB + 5 * BLOCK} to {MIB + 6 * BLOCK - 1} cannot be read" in lines[1]
    lost = MIB + 5 * BLOCK
    assert (tmp_path / "f").read_bytes() == DATA[:lost] + bytes(BLOCK) + DATA[lost + BLOCK:]


def test_a_drain_waits_for_the_last_corrupt_replica(make_cluster):
    def drain():
        return next(one for one in cluster.json("servers") if one["addr"] == addr).get("drain", {})

    cluster = damaged(make_cluster, [3])
    scrub(cluster)
    addr = cluster.servers[0].addr
    cluster.add_server()
    cluster.wait_servers_up(2)
    cluster.ok("drain", "--force", addr)
    wait_until(lambda: drain().get("chunks") == drain().get("blocked_chunks") == 1, "one is left")
    assert not drain()["drained"] and "gfsctl salvage" in cluster.ok("servers").out.decode()
    cluster.ok("rm", "--now", "/f")
    cluster.ok("drain", "--wait", addr)
