"""The rate of repair: automatic, or set by the operator."""

import urllib.request

from cluster import MIB, random_bytes
from waiting import wait_until


def test_a_set_rate_outlasts_a_restart_and_can_become_automatic_again(make_cluster):
    options = ["--repair-grace-s", "1", "--http", "127.0.0.1:0"]
    cluster = make_cluster(servers=4, master_options=options)
    cluster.put_bytes(random_bytes(4 * MIB), "/f", "--chunk-size", "1M")
    cluster.ok("set", "repair_source_rate", "1K")
    cluster.master.restart()
    cluster.wait_servers_up(4)
    cluster.servers[1].kill()
    wait_until(lambda: cluster.json("repair")["limited_by"] == "repair_source_rate", "the limit")
    with urllib.request.urlopen(f"http://{cluster.master.http()}/metrics") as reply:
        assert b'gfs_master_repair_limited{by="repair_source_rate"} 1' in reply.read()
    assert "auto" in cluster.ok("set", "repair_source_rate", "auto").text
    cluster.wait_replicas_ok("/f", 3)
    wait_until(lambda: cluster.json("repair")["limited_by"] == "", "no copies")


def test_chunkservers_limit_repair_only_while_they_have_clients(make_cluster):
    cluster = make_cluster(servers=2)
    other = cluster.servers[1].addr

    def estimate():
        return cluster.json("whatif", "--down", other)["rate"]
    wait_until(lambda: estimate() == 64 * MIB, "the rate assumed for an idle server")

    def estimate_with_a_client():
        cluster.put_bytes(b"data", "/f", "--goal", "2", "--force")
        return estimate()
    wait_until(lambda: estimate_with_a_client() == 16 * MIB, "the first rate with clients")
