"""A code must not leave a file less safe than its policies say, or not without a warning."""

import pytest

from cluster import MIB, random_bytes
from coding import DIR, MASTER_OPTIONS, is_coded, make_coded, put_coded, set_code, wait_coded
from waiting import wait_until

pytestmark = pytest.mark.timing

DATA = random_bytes(MIB)
FILE = f"{DIR}/f"


def test_auto_keeps_surviving_a_rack_if_the_policy_asks_for_racks(make_cluster):
    cluster = make_cluster(servers=0, master_options=MASTER_OPTIONS)
    for index in range(6):
        cluster.add_server("--host", f"machine{index}", "--rack", f"rack{index % 2}")
    cluster.wait_servers_up(6)
    set_code(cluster, "auto", "/")
    put_coded(cluster, DATA, "/old", "4+2")
    cluster.ok("policy", "set", "/", "racks=2")
    cluster.put_bytes(DATA, "/new")
    assert is_coded(cluster, "/new", "2+2")
    wait_coded(cluster, "/old", "2+2")
    for server in cluster.servers[::2]:
        server.kill()
    assert cluster.get_bytes("/old") == cluster.get_bytes("/new") == DATA


@pytest.mark.parametrize("safe", ["none", "2+2"])
def test_a_copy_is_not_kept_in_the_weaker_code_of_its_source(make_cluster, safe):
    cluster = make_coded(make_cluster, "2+1", servers=4)
    set_code(cluster, safe, "/")
    put_coded(cluster, DATA, FILE, "2+1")
    cluster.ok("snapshot", FILE, "/copy")
    wait_coded(cluster, "/copy", safe)
    assert "fewer failures than its goal" in cluster.ctl("why", FILE).text
    assert cluster.get_bytes(FILE) == cluster.get_bytes("/copy") == DATA
    set_code(cluster, "2+1", "/")
    wait_coded(cluster, FILE, "2+1")


def test_df_counts_a_chunk_with_too_many_parts_on_one_machine(make_cluster):
    cluster = make_coded(make_cluster, "2+1", servers=3)
    put_coded(cluster, DATA, FILE, "2+1")
    assert cluster.json("df")["chunks_on_one_host"] == 0
    moved = cluster.servers[0]
    moved.args[moved.args.index("machine0")] = "machine1"
    moved.restart()
    wait_until(lambda: "1 chunk depends on one machine" in cluster.ok("df").text, "df warns")
