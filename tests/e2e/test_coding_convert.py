"""Files are converted as their policy asks, and their parts follow the cluster's changes."""

from cluster import MIB, random_bytes
from coding import (DIR, chunks, is_coded, keep_layouts, make_coded, part_servers, put_coded,
                    set_code, wait_coded)
from waiting import wait_until

DATA = random_bytes(2 * MIB + 300_001)
FILE = f"{DIR}/f"


def put_replicated(cluster, path=FILE, data=DATA):
    keep_layouts(cluster)
    cluster.put_bytes(data, path, "--chunk-size", "1M")
    assert is_coded(cluster, path, "none")


def add_machine(cluster):
    cluster.add_server("--host", f"machine{len(cluster.servers)}")


def wait_stored(cluster, count):
    wait_until(lambda: cluster.chunk_total() == count, f"{count} replicas and parts")


def test_every_change_of_the_code_keeps_the_bytes_and_frees_the_old_layout(make_cluster):
    cluster = make_coded(make_cluster)
    put_replicated(cluster)
    for code, each in (("4+2", 6), ("2+1", 3), ("none", 3), ("2+2", 4)):
        set_code(cluster, code)
        wait_coded(cluster, FILE, code)
        wait_stored(cluster, 3 * each)
        assert cluster.get_bytes(FILE) == DATA
    assert cluster.json("scrub", "--compare", FILE)["equal"] == 3
    cluster.ok("rm", "--now", FILE)
    wait_stored(cluster, 0)


def test_a_master_that_dies_during_conversions_loses_and_leaks_nothing(make_cluster):
    cluster = make_coded(make_cluster, master_options=["--collect-quarantine-s", "1"])
    data = random_bytes(16 * MIB)
    put_replicated(cluster, data=data)
    cluster.ok("set", "repair_cluster_rate", "20M")
    set_code(cluster, "4+2")
    wait_until(lambda: not is_coded(cluster, FILE, "none"), "the first chunk is coded")
    cluster.master.kill()
    cluster.master.start()
    assert cluster.get_bytes(FILE) == data
    cluster.ok("unset", "repair_cluster_rate")
    wait_coded(cluster, FILE)
    wait_stored(cluster, 16 * 6)
    assert cluster.get_bytes(FILE) == data


def test_auto_follows_the_growth_of_the_cluster(make_cluster):
    cluster = make_coded(make_cluster, "auto", servers=3)
    cluster.put_bytes(DATA, FILE)
    for added, code in ((0, "none"), (1, "2+2"), (2, "4+2")):
        for _ in range(added):
            add_machine(cluster)
        wait_coded(cluster, FILE, code)
    assert cluster.get_bytes(FILE) == DATA


def test_small_files_and_record_files_in_use_keep_their_replicas(make_cluster):
    cluster = make_coded(make_cluster)
    cluster.ok("set", "code_min_bytes", "100K")
    cluster.put_bytes(b"x" * 99_000, f"{DIR}/small")
    cluster.ok("append", f"{DIR}/log", stdin=b"r" * 200_000)
    put_replicated(cluster)
    set_code(cluster, "4+2")
    wait_coded(cluster, FILE)
    assert is_coded(cluster, f"{DIR}/small", "none")
    assert is_coded(cluster, f"{DIR}/log", "none")


def test_a_shared_chunk_follows_one_policy(make_cluster):
    cluster = make_coded(make_cluster)
    put_coded(cluster, DATA, FILE)
    cluster.ok("snapshot", FILE, "/copy")
    set_code(cluster, "2+2")
    wait_coded(cluster, "/copy", "2+2")
    cluster.ok("rm", FILE)
    wait_coded(cluster, "/copy", "none")
    cluster.ok("undelete", FILE)
    assert cluster.get_bytes(FILE) == cluster.get_bytes("/copy") == DATA


def test_a_drain_waits_for_a_server_that_may_take_the_parts(make_cluster):
    cluster = make_coded(make_cluster)
    put_coded(cluster, DATA, FILE)
    leaving = cluster.servers[0]
    cluster.ok("drain", leaving.addr)
    wait_until(lambda: "blocked" in cluster.ok("servers").text, "the drain is blocked")
    add_machine(cluster)
    cluster.ok("drain", "--wait", leaving.addr)
    for chunk in chunks(cluster, FILE):
        assert set(part_servers(cluster, chunk)) == set(cluster.servers[1:])
    assert cluster.get_bytes(FILE) == DATA


def test_forget_keeps_k_parts_and_new_servers_get_the_lost_ones(make_cluster):
    cluster = make_coded(make_cluster, master_options=["--repair-grace-s", "1"])
    put_coded(cluster, DATA, FILE)
    first, second, third = cluster.servers[:3]
    for server in (first, second, third):
        server.kill()
    cluster.wait_servers_up(3)
    assert cluster.ctl("scrub", "--compare", FILE).code == 1
    cluster.ok("forget", first.addr)
    cluster.ok("forget", second.addr)
    assert "--force" in cluster.fails("forget", third.addr).err
    third.start()
    add_machine(cluster)
    add_machine(cluster)
    wait_coded(cluster, FILE)
    for server in cluster.servers[3:5]:
        server.kill()
    assert cluster.get_bytes(FILE) == DATA
