"""A code must not leave a file less safe than its policies say, or not without a warning."""

import os

import pytest

from cluster import MIB, random_bytes
from coding import (DIR, MASTER_OPTIONS, chunks, is_coded, keep_layouts, make_coded, part_servers,
                    put_coded, set_code, wait_coded)
from test_python import gfs
from waiting import wait_until

DATA = random_bytes(MIB)
FILE = f"{DIR}/f"


def add_machines(cluster, racks, first=0):
    for index, rack in enumerate(racks, first):
        cluster.add_server("--host", f"machine{index}", "--rack", f"rack{rack}")
    cluster.wait_servers_up(first + len(racks))


def fact(cluster, path, name):
    return cluster.json("why", path)["facts"].get(name, "")


def problems(cluster):
    return [problem["check"] for problem in cluster.ctl("--json", "status").json()["problems"]]


def overwrite(cluster, path, data, offset=0):
    with gfs.connect(cluster.master.addr) as fs, fs.open(path, "r+b") as file:
        file.seek(offset)
        file.write(data)


def test_auto_survives_a_rack_unless_the_policy_says_otherwise(make_cluster):
    cluster = make_cluster(servers=0, master_options=MASTER_OPTIONS)
    add_machines(cluster, [0, 1] * 3)
    assert "racks=1" in cluster.fails("policy", "set", "/", "code=4+2").err
    cluster.ok("policy", "set", "/", "code=auto", "racks=1")
    put_coded(cluster, DATA, "/old", "4+2")
    cluster.ok("policy", "set", "/", "racks=")
    cluster.put_bytes(DATA, "/new")
    assert is_coded(cluster, "/new", "2+2")
    assert fact(cluster, "/new", "survives") == "2 chunkservers, 2 machines or 1 rack"

    wait_until(lambda: problems(cluster) == ["chunks_unsafe"], "status reports the old file")
    unsafe = cluster.fails("--json", "fsck").json()["unsafe"]
    assert [chunk["paths"] for chunk in unsafe] == [["/old"]]
    assert is_coded(cluster, "/old", "4+2")
    cluster.ok("policy", "set", "/", "racks=2")
    wait_coded(cluster, "/old", "2+2")
    wait_until(lambda: problems(cluster) == [], "the cluster is healthy")
    for server in cluster.servers[::2]:
        server.kill()
    assert cluster.get_bytes("/old") == cluster.get_bytes("/new") == DATA


def test_more_machines_in_the_same_racks_keep_the_code(make_cluster):
    cluster = make_cluster(servers=0, master_options=MASTER_OPTIONS)
    add_machines(cluster, [0, 1, 2] * 4)
    set_code(cluster, "auto", "/")
    put_coded(cluster, DATA, "/f", "4+2")
    add_machines(cluster, [3, 3], 12)
    wait_coded(cluster, "/f", "8+3")
    assert all(cluster.json("whatif", "--down", f"rack:rack{rack}")["lost"] == 0
               for rack in range(4))


def test_a_code_does_not_undercut_a_goal(make_cluster):
    cluster = make_coded(make_cluster)
    cluster.ok("mkdir", f"{DIR}/precious")
    cluster.ok("policy", "set", f"{DIR}/precious", "goal=5")
    assert "than goal=5" in cluster.fails("policy", "set", f"{DIR}/precious", "code=4+2").err
    paths = [f"{DIR}/precious/f", f"{DIR}/by_put", f"{DIR}/by_setgoal"]
    cluster.put_bytes(DATA, paths[0])
    cluster.put_bytes(DATA, paths[1], "--goal", "5")
    assert is_coded(cluster, paths[0], "none") and is_coded(cluster, paths[1], "none")
    put_coded(cluster, DATA, paths[2])
    cluster.ok("setgoal", "5", paths[2])
    wait_coded(cluster, paths[2], "none")
    assert "than goal=5" in fact(cluster, paths[2], "not_converted")
    set_code(cluster, "auto")
    for path in paths:
        wait_coded(cluster, path, "2+4")
    for server in cluster.servers[:4]:
        server.kill()
    assert all(cluster.get_bytes(path) == DATA for path in paths)


def test_overlays_and_small_chunks_have_one_replica_more_than_the_parity(make_cluster):
    cluster = make_coded(make_cluster,
                         master_options=["--code-min-bytes", "512K", "--repair-grace-s", "1"])
    cluster.ok("policy", "set", DIR, "goal=1")
    cluster.put_bytes(DATA + b"tail", FILE, "--chunk-size", "1M")
    cluster.put_bytes(b"small", f"{DIR}/small")
    cluster.put_bytes(b"moved", "/moved", "--goal", "1")

    def counts(path):
        return [len(chunk["replicas"]) for chunk in chunks(cluster, path)]

    assert counts(FILE) == [0, 3] and counts(f"{DIR}/small") == [3]
    keep_layouts(cluster)
    overwrite(cluster, FILE, b"x")
    assert counts(FILE) == [3, 3]
    cluster.ok("setgoal", "-R", "1", DIR)
    assert fact(cluster, FILE, "survives").startswith("2 chunkservers, 2 machines")
    cluster.ok("mv", "/moved", DIR)
    wait_until(lambda: counts(f"{DIR}/moved") == [3], "a moved file gets its replicas")
    cluster.ok("mkdir", "/scratch")
    cluster.ok("policy", "set", "/scratch", "goal=1")
    cluster.ok("mv", f"{DIR}/small", "/scratch")
    wait_until(lambda: counts("/scratch/small") == [1], "and loses them with the code")
    for server in cluster.servers[:2]:
        server.kill()
    assert cluster.get_bytes(FILE) == b"x" + DATA[1:] + b"tail"


@pytest.mark.parametrize("code, replicas", [("2+1", 2), ("2+2", 3), ("auto", 3)])
def test_a_restored_file_is_safe_before_it_is_coded(make_cluster, tmp_path, code, replicas):
    cluster = make_coded(make_cluster, code, 4)
    cluster.ok("policy", "set", DIR, "goal=1", "code_after_s=1h")
    cluster.put_bytes(DATA, FILE)
    cluster.ok("snapshots", "create", DIR, "first")
    cluster.ok("mirror", "--archive", "gfs:/", tmp_path / "archive")
    cluster.ok("mirror", "--archive", tmp_path / "archive", "gfs:/restored")
    cluster.put_bytes(DATA[::-1], FILE, "--force")
    cluster.ok("snapshots", "rollback", DIR, "first")
    for path in (f"/restored{FILE}", FILE):
        assert [len(chunk["replicas"]) for chunk in chunks(cluster, path)] == [replicas], path
        assert cluster.json("stat", path)["goal"] == 1 and cluster.get_bytes(path) == DATA


def test_a_file_that_is_moved_under_a_code_is_safe_before_it_is_coded(make_cluster):
    cluster = make_coded(make_cluster, "2+2", 4, master_options=["--repair-grace-s", "0"])
    cluster.ok("policy", "set", DIR, "goal=1", "code_after_s=1h")
    cluster.ok("mkdir", "/scratch")
    cluster.ok("policy", "set", "/scratch", "goal=1")
    cluster.put_bytes(DATA, "/scratch/f")
    cluster.ok("mv", "/scratch/f", FILE)
    wait_until(lambda: [len(chunk["replicas"]) for chunk in chunks(cluster, FILE)] == [3],
               "it has one replica more than the parity")
    assert cluster.get_bytes(FILE) == DATA


def test_an_overlay_is_folded_only_after_a_quiet_time(make_cluster):
    cluster = make_coded(make_cluster, "2+1", 3, master_options=["--lease-ms", "1000"])
    put_coded(cluster, DATA, FILE, "2+1")
    cluster.ok("set", "code_quiet_max_s", "1h")
    for line in range(3):
        overwrite(cluster, FILE, b"line", line)
        handle = chunks(cluster, FILE)[0]["handle"]
        wait_until(lambda: fact(cluster, handle, "lease") == "none", "the lease has ended")
    assert cluster.json("df")["coding"]["done_chunks"] == 0
    cluster.ok("set", "code_quiet_max_s", "0")
    wait_coded(cluster, FILE, "2+1")


def test_a_file_in_the_trash_does_not_block_a_drain(make_cluster):
    cluster = make_coded(make_cluster)
    put_coded(cluster, DATA, FILE)
    cluster.ok("rm", FILE)
    set_code(cluster, "none")
    cluster.ok("drain", "--wait", cluster.servers[0].addr)
    for server in cluster.servers[:3]:
        server.kill()
    cluster.ok("undelete", FILE)
    assert cluster.get_bytes(FILE) == DATA


def test_an_overlay_in_the_trash_does_not_block_a_drain(make_cluster):
    cluster = make_coded(make_cluster, "2+1", 3)
    cluster.ok("policy", "set", DIR, "goal=2")
    put_coded(cluster, DATA * 4, FILE, "2+1", "4M")
    keep_layouts(cluster, "2+1")
    overwrite(cluster, FILE, b"x")
    leaving = chunks(cluster, FILE)[0]["replicas"][0]["addr"]
    cluster.ok("rm", FILE)
    cluster.ok("drain", "--wait", leaving)
    cluster.ok("undelete", FILE)
    assert cluster.get_bytes(FILE) == b"x" + (DATA * 4)[1:]


def test_a_copy_in_the_trash_does_not_keep_a_file_in_a_code_that_no_longer_fits(make_cluster):
    cluster = make_cluster(servers=0, master_options=MASTER_OPTIONS)
    add_machines(cluster, [0, 0, 0, 0, 0, 1])
    cluster.ok("policy", "set", "/", "code=4+2", "racks=1")
    put_coded(cluster, DATA, "/f")
    cluster.ok("snapshot", "/f", "/copy")
    cluster.ok("rm", "/copy")
    cluster.servers[0].kill()
    cluster.wait_servers_up(5)
    cluster.ok("forget", cluster.servers[0].addr)
    set_code(cluster, "2+2", "/")
    wait_coded(cluster, "/f", "2+2")
    cluster.ok("policy", "set", "/", "racks=2")
    wait_coded(cluster, "/f", "none")


@pytest.mark.parametrize("restarts", [False, True])
def test_a_server_that_missed_a_conversion_deletes_its_old_parts(make_cluster, restarts):
    cluster = make_coded(make_cluster, "2+2", 4, master_options=[
        "--collect-quarantine-s", "1", "--collect-unknown-min", "1", "--rollback-wait-s", "1"],
        server_options=["--report-interval-ms", "300"])
    put_coded(cluster, DATA * 4, FILE, "2+2")
    away = cluster.servers[0]
    away.kill()
    cluster.wait_servers_up(3)
    set_code(cluster, "2+1")
    wait_coded(cluster, FILE, "2+1")
    wait_until(lambda: all(server["chunks"] == 4 for server in cluster.server_list()
                           if server["state"] == "up"), "the others have deleted theirs")
    if restarts:
        cluster.ok("mkdir", "/durable")
        cluster.master.restart()
    away.start()
    cluster.wait_servers_up(4)
    wait_until(lambda: cluster.chunk_total() == 4 * 3, "only the new parts are left")
    assert "orphans_held" not in cluster.ok("events").text


def test_a_full_cluster_truncates_a_coded_file(make_cluster):
    cluster = make_coded(make_cluster, "2+1", 3)
    put_coded(cluster, DATA * 2, FILE, "2+1")
    for server in cluster.servers:
        server.args += ["--free-min", "1000T"]
        server.restart()
    wait_until(lambda: cluster.json("df")["servers_full"] == 3, "all servers are full")
    cluster.ok("truncate", "1000", FILE)
    assert cluster.get_bytes(FILE) == DATA[:1000]


def test_df_on_a_mount_divides_by_the_code(make_cluster, make_mount):
    cluster = make_coded(make_cluster, "auto", 4)
    mount = make_mount(cluster)
    plain, coded = (os.statvfs(path).f_blocks for path in (mount.path, f"{mount.path}{DIR}"))
    assert coded / plain == pytest.approx(3 / 2, rel=0.01)


def test_holes_do_not_count_as_saved_space(make_cluster):
    cluster = make_coded(make_cluster, master_options=["--lease-ms", "1000"])
    cluster.put_bytes(b"", FILE)
    overwrite(cluster, FILE, DATA, 31 * MIB)
    wait_coded(cluster, FILE)
    cluster.master.restart()
    assert MIB < cluster.json("df")["coding"]["saved_bytes"] <= 1.5 * MIB
    assert MIB < cluster.json("du", DIR)["saved"] <= 1.5 * MIB


@pytest.mark.parametrize("safe", ["none", "2+2"])
def test_a_copy_is_not_kept_in_the_weaker_code_of_its_source(make_cluster, safe):
    cluster = make_coded(make_cluster, "2+1", servers=4)
    set_code(cluster, safe, "/")
    put_coded(cluster, DATA, FILE, "2+1")
    cluster.ok("snapshot", FILE, "/copy")
    wait_coded(cluster, "/copy", safe)
    assert "must survive more failures" in cluster.ctl("why", FILE).text
    assert cluster.get_bytes(FILE) == cluster.get_bytes("/copy") == DATA
    note = cluster.ok("policy", "set", "/", "code=2+1").err
    assert "1 chunkserver, 1 machine or 0 racks, instead of 2 chunkservers" in note
    wait_coded(cluster, FILE, "2+1")


def test_too_many_parts_on_one_machine_are_reported_and_repaired(make_cluster):
    cluster = make_coded(make_cluster, "2+1", 3, master_options=["--repair-grace-s", "1"])
    put_coded(cluster, DATA, FILE, "2+1")
    assert cluster.json("df")["chunks_on_one_host"] == 0
    moved = cluster.servers[0]
    moved.args[moved.args.index("machine0")] = "machine1"
    moved.restart()
    wait_until(lambda: "1 chunk depends on one machine" in cluster.ok("df").text, "df warns")
    wait_until(lambda: "chunks_unsafe" in problems(cluster), "status warns")
    new = cluster.add_server("--host", "machine3")
    wait_until(lambda: "chunks_unsafe" not in problems(cluster), "a part has moved")
    wait_until(lambda: new in part_servers(cluster, chunks(cluster, FILE)[0]), "it is there")


def test_a_file_that_leaves_its_code_gets_the_goal_of_its_new_directory(make_cluster):
    cluster = make_coded(make_cluster, "2+2", 4)
    cluster.ok("policy", "set", DIR, "goal=1")
    cluster.ok("mkdir", f"{DIR}/moved")
    cluster.put_bytes(b"small", f"{DIR}/moved/a")
    put_coded(cluster, DATA, f"{DIR}/moved/b", "2+2")
    cluster.ok("mv", f"{DIR}/moved", "/moved")
    wait_coded(cluster, "/moved/b", "none")
    assert [fact(cluster, f"/moved/{name}", "survives") for name in "ab"] == [
        "2 chunkservers, 2 machines or 0 racks"] * 2
    wait_until(lambda: cluster.json("stat", "/moved/b")["goal"] == 3, "it has the new goal")
    cluster.ok("setgoal", "1", "/moved/b")
    cluster.wait_replicas_ok("/moved/b", 1)


@pytest.mark.parametrize("code, machines", [("none", 3), ("2+2", 4)])
def test_a_drain_does_not_crowd_files_onto_fewer_machines(make_cluster, code, machines):
    cluster = make_cluster(servers=0, master_options=MASTER_OPTIONS)
    for index in range(machines + 1):
        cluster.add_server("--host", f"machine{max(index - 1, 0)}")
    cluster.wait_servers_up(machines + 1)
    cluster.ok("mkdir", DIR)
    set_code(cluster, code)
    put_coded(cluster, DATA, FILE, code)
    cluster.ok("drain", cluster.servers[0].addr)
    cluster.ok("undrain", cluster.servers[0].addr)
    refusal = cluster.fails("drain", "host:machine1").err
    assert "2 chunkservers, 1 machine or 0 racks, instead of 2 chunkservers, 2 machines" in refusal
    with gfs.connect(cluster.master.addr) as fs:
        fs.drain("host:machine1", force=True)
    cluster.ok("drain", "--wait", "host:machine1")


@pytest.mark.parametrize("policy", ["goal=4", "goal=3 label=encrypted"])
def test_a_drain_considers_the_policies_of_every_file(make_cluster, policy, tmp_path):
    key = tmp_path / "key"
    key.write_text(os.urandom(32).hex())
    key.chmod(0o600)
    cluster = make_cluster(servers=0, master_options=["--goal", "1"])
    for machine in (0, 0, 1, 2):
        cluster.add_server("--host", f"machine{machine}", "--data-key", key)
    cluster.add_server("--host", "machine3")
    cluster.wait_servers_up(5)
    cluster.ok("mkdir", DIR)
    cluster.ok("policy", "set", DIR, *policy.split())
    cluster.put_bytes(DATA, FILE)
    assert "would survive only" in cluster.fails("drain", "host:machine1").err


def test_new_machines_in_one_rack_do_not_take_the_parts_of_the_other_racks(make_cluster):
    cluster = make_cluster(servers=0, master_options=[*MASTER_OPTIONS, "--repair-grace-s", "0"])
    for machine in ("a1", "a1", "b1", "b1", "c1", "c1"):
        cluster.add_server("--host", machine, "--rack", machine[0])
    cluster.wait_servers_up(6)
    cluster.ok("policy", "set", "/", "code=2+4", "racks=3")
    put_coded(cluster, DATA, "/f", "2+4")
    for machine in ("a2", "a3", "a4"):
        cluster.add_server("--host", machine, "--rack", "a")
    cluster.wait_servers_up(9)

    def is_at_rest():
        repair = cluster.json("repair")
        return (repair["superfluous_removed"] > 0 and not repair["copies"]
                and not cluster.json("why", chunks(cluster, "/f")[0]["handle"])["planned"])
    wait_until(is_at_rest, "the parts have moved", 30)
    assert fact(cluster, "/f", "survives").endswith("2 racks")
