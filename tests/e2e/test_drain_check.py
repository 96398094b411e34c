"""What drain, maintenance, whatif and ok-to-stop know before they let a server go."""

import os
import subprocess
from pathlib import Path

import pytest

from cluster import MIB, random_bytes
from coding import MASTER_OPTIONS, put_coded
from test_python import gfs
from waiting import wait_until

POLICIES_MAX = 64


def start(make_cluster, machines, *options):
    """The first letter of a machine names its rack."""
    cluster = make_cluster(servers=0, master_options=options)
    for machine in machines:
        cluster.add_server("--host", machine, "--rack", machine[0])
    cluster.wait_servers_up(len(machines))
    return cluster


def test_servers_in_maintenance_count_as_down(make_cluster):
    cluster = start(make_cluster, ["a1", "b1"])
    cluster.put_bytes(b"x", "/f", "--goal", "2")
    done = cluster.json("maintenance", "--for", "1h", "rack:a")
    assert (done["rack"], [each["addr"] for each in done["servers"]]) == (
        "a", [cluster.servers[0].addr])
    assert "in maintenance count as down" in cluster.fails("ok-to-stop", "host:b1").err
    assert cluster.json("whatif", "--down", "host:b1")["lost"] == 1
    assert "last replica" in cluster.fails("maintenance", "--for", "1h", "rack:b").err
    cluster.ok("ok-to-stop", "host:a1")
    cluster.ok("maintenance", "--end", "rack:a")
    cluster.ok("ok-to-stop", "host:b1")


def test_servers_are_listed_by_place_and_by_problem(make_cluster):
    cluster = start(make_cluster, ["a1", "a2", "b1"])

    def hosts(*args):
        return sorted(server["host"] for server in cluster.json("servers", *args))

    assert (hosts("rack:a"), hosts("host:b1"), hosts("--problems")) == (["a1", "a2"], ["b1"], [])
    cluster.ok("maintenance", "--for", "1h", "host:a2")
    cluster.servers[2].kill()
    wait_until(lambda: hosts("--problems") == ["a2", "b1"], "both are listed")
    _, row = cluster.ok("servers", "--problems", "rack:a").text.splitlines()
    assert cluster.servers[1].addr in row
    assert hosts("--problems", "host:a1") == []
    assert "no chunkserver" in cluster.fails("servers", "--problems", "rack:c").err


def test_a_forgotten_rack_is_pointed_out(make_cluster):
    cluster = start(make_cluster, ["a1"])
    assert "without a rack" not in cluster.ctl("status").text
    cluster.add_server()
    cluster.wait_servers_up(2)
    hints = {hint["check"]: hint for hint in cluster.ctl("--json", "status").json()["hints"]}
    assert hints["no_rack"]["detail"] == cluster.servers[1].addr


def test_a_server_that_has_not_registered_may_hold_chunks(make_cluster):
    cluster = start(make_cluster, ["a1", "a1", "a2", "a3"])
    cluster.put_bytes(b"x", "/f")
    cluster.servers[3].kill()
    cluster.master.restart()
    cluster.wait_servers_up(3)
    refusal = cluster.fails("drain", "host:a3").err
    assert "would survive only" in refusal and "without a replica" not in refusal
    cluster.ok("drain", "--force", "host:a3")


def test_a_stopped_server_stays_drained_when_the_master_restarts(make_cluster):
    def restart_master():
        cluster.ok("chmod", "600", "/f")  # all before it is durable
        cluster.master.restart()
        cluster.wait_servers_up(3)
        cluster.put_bytes(b"x", "/f", "--force")

    def wait_for(state):
        wait_until(lambda: state in cluster.ok("--json", "servers").text, state)

    cluster = start(make_cluster, ["a1", "a2", "a3", "a4"])
    cluster.put_bytes(b"x", "/f")
    cluster.ok("drain", "--wait", "host:a4")
    cluster.servers[3].kill()
    for _ in range(2):
        restart_master()
        wait_for("drained: nothing is left")
    cluster.ok("undrain", "host:a4")
    cluster.ok("drain", "--force", "host:a4")
    restart_master()
    wait_for("draining: it is down, and has not registered")


def test_a_drain_ends_only_once_its_end_is_durable(make_cluster):
    def wait_drained():
        wait_until(lambda: "drained: nothing" in cluster.ok("--json", "servers").text, "drained")

    cluster = start(make_cluster, ["a1", "a2", "a3"])
    cluster.put_bytes(b"x", "/f")
    cluster.ok("drain", "--force", "host:a3")
    [journal] = Path(cluster.master.data, "meta").glob("*.log")
    slow_disk = ["strace", "-f", "-o", os.devnull, "-p", str(cluster.master.pid), "-P", journal,
                 "-e", "trace=/write", "-e", "inject=/write:delay_enter=1500ms"]
    with subprocess.Popen(slow_disk, stderr=subprocess.PIPE) as strace:
        try:
            assert b"attached" in strace.stderr.readline()
            cluster.ok("setgoal", "2", "/f")
            wait_drained()
        finally:
            cluster.master.kill()
    cluster.servers[2].kill()
    cluster.master.start()
    wait_drained()


def test_a_drain_is_refused_if_the_policies_are_too_many_to_check(make_cluster):
    cluster = start(make_cluster, ["a1", "a2", "a3", "a4"])
    with gfs.connect(cluster.master.addr) as fs:
        for index in range(POLICIES_MAX):
            fs.mkdir(f"/{index}")
            fs.set_policy(f"/{index}", label=f"l{index}", force=True)
            with fs.open(f"/{index}/f", "wb") as file:
                file.write(b"x")
    assert "too many different policies" in cluster.fails("drain", "host:a1").err
    cluster.ok("policy", "set", "/0", "label=l1", "--force")
    cluster.ok("drain", "host:a1")


def test_the_lease_of_a_repair_copy_is_not_called_a_write(make_cluster):
    cluster = make_cluster(servers=1,
                           master_options=["--lease-ms", "60000", "--repair-grace-s", "0"])
    cluster.put_bytes(b"x", "/f", "--goal", "1")
    cluster.add_server()
    cluster.wait_servers_up(2)
    cluster.ok("setgoal", "2", "/f")
    wait_until(lambda: "event=replica_joined" in cluster.master.log(1000), "it is copied")
    cluster.ok("drain", "--force", cluster.servers[1].addr)
    wait_until(lambda: any(server.get("drain", {}).get("open_chunks")
                           for server in cluster.json("servers")), "the lease is counted")
    why = cluster.ok("why", cluster.servers[1].addr).text
    assert "being written" not in why and "1 lease" in why


def test_the_drain_of_a_stopped_server_ends_when_repair_has_replaced_its_replicas(make_cluster):
    """A drained server has one again if a writer commits a new chunk after its lease."""
    def drain():
        return cluster.json("servers", "host:a3")[0].get("drain", {})

    cluster = start(make_cluster, ["a1", "a2", "a3"])
    cluster.ok("set", "repair_grace_s", "0")
    cluster.put_bytes(b"x", "/f")
    cluster.ok("drain", "--force", "host:a3")
    wait_until(lambda: drain().get("chunks"), "its replicas are counted")
    cluster.servers[2].kill()
    cluster.wait_servers_up(2)
    assert not drain()["drained"]
    cluster.add_server("--host", "a4", "--rack", "a")
    wait_until(lambda: drain()["drained"], "it is drained")
    assert cluster.json("df")["under_replicated_chunks"] == 0


def wait_for_obstacle(cluster, text):
    wait_until(lambda: text in cluster.ok("servers", "--problems").text, "the drain is blocked")


@pytest.mark.parametrize("code, machines", [("none", "a1 a1 a2 a3"), ("2+2", "a1 a1 a2 a3 a4")])
def test_a_drain_waits_for_the_machine_that_keeps_files_spread(make_cluster, code, machines):
    cluster = start(make_cluster, machines.split(), *MASTER_OPTIONS)
    cluster.ok("policy", "set", "/", f"code={code}")
    put_coded(cluster, random_bytes(MIB), "/f", code)
    cluster.add_server("--host", "a9", "--rack", "a")
    cluster.wait_servers_up(len(cluster.servers))
    cluster.ok("maintenance", "--for", "1h", "host:a9")
    cluster.ok("drain", "host:a2")
    wait_for_obstacle(cluster, "the other machines or racks are full, down or in maintenance")
    assert cluster.json("repair")["copies_done"] == 0
    cluster.ok("maintenance", "--end", "host:a9")
    cluster.ok("drain", "--wait", "host:a2")
    assert "2 machines" in cluster.json("why", "/f")["facts"]["survives"]


def test_a_drain_says_that_it_waits_for_a_missing_part(make_cluster):
    cluster = start(make_cluster, ["a1", "a2", "a3"], *MASTER_OPTIONS)
    cluster.ok("policy", "set", "/", "code=2+1", "goal=2")
    put_coded(cluster, random_bytes(MIB), "/f", "2+1")
    cluster.add_server("--host", "a1", "--rack", "a")
    cluster.servers[2].kill()
    cluster.wait_servers_up(3)
    cluster.ok("drain", cluster.servers[0].addr)
    wait_for_obstacle(cluster, "other parts are missing")


def test_a_drain_is_refused_if_the_code_would_no_longer_survive_a_rack(make_cluster):
    cluster = start(make_cluster, ["a1", "a2", "a3", "b1", "b2"], *MASTER_OPTIONS)
    cluster.ok("policy", "set", "/", "code=2+2")
    put_coded(cluster, random_bytes(MIB), "/f", "2+2")
    assert "0 racks, instead of" in cluster.fails("drain", "host:b2").err
    cluster.ok("policy", "set", "/", "racks=2")
    cluster.ok("drain", "--wait", "host:b2")


def test_a_lower_goal_leaves_no_last_replica_on_a_server_in_maintenance(make_cluster):
    cluster = start(make_cluster, ["a1", "a2"])
    cluster.put_bytes(random_bytes(4 * MIB), "/f", "--goal", "2", "--chunk-size", "1M")
    cluster.ok("maintenance", "--for", "1h", "host:a2")
    cluster.ok("setgoal", "1", "/f")
    cluster.wait_replicas_ok("/f", 1)
    cluster.ok("ok-to-stop", "host:a2")


def test_a_blocked_drain_points_to_the_goals_that_cannot_be_lowered(make_cluster):
    cluster = start(make_cluster, ["a1", "a2", "a3"])
    cluster.put_bytes(b"x", "/f")
    cluster.ok("rm", "/f")
    cluster.ok("drain", "host:a3")
    wait_for_obstacle(cluster, "(trash and snapshots keep theirs)")
