"""What stat, du, df, fsck, why, whatif, repair, the metrics and Python say about coded files."""

import contextlib
import os
import sys
import urllib.request

from cluster import BLOCK, MIB, random_bytes
from coding import (DIR, chunks, keep_layouts, make_coded, part_servers, put_coded, set_code,
                    wait_coded)
from daemon import ROOT
from link import Link
from test_encryption import new_key
from test_http import HTTP
from waiting import wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

FILE = DIR + "/file"


def metrics(cluster):
    with urllib.request.urlopen(f"http://{cluster.master.http()}/metrics", timeout=60) as reply:
        lines = reply.read().decode().splitlines()
    pairs = (line.rsplit(" ", 1) for line in lines if line[0] != "#")
    return {name: float(value) for name, value in pairs}


def coding(cluster):
    return cluster.json("df")["coding"]


def down(*servers):
    return [word for server in servers for word in ("--down", server.addr)]


def kill(cluster, *servers):
    left = cluster.count_up() - len(servers)
    for server in servers:
        server.kill()
    cluster.wait_servers_up(left)


def test_the_space_saved(make_cluster):
    cluster = make_coded(make_cluster, "none", master_options=[*HTTP, "--code-min-bytes", "1M"])
    cluster.put_bytes(random_bytes(4 * MIB + 1000), FILE, "--chunk-size", "2M")
    set_code(cluster, "4+2")
    wait_until(lambda: [chunk["code"] for chunk in chunks(cluster, FILE)] == ["4+2", "4+2", "none"],
               "it is coded")
    first, _, last = chunks(cluster, FILE)
    assert (first["stored"], first["good_parts"]) == (3 * MIB, 6)
    assert (first["overlay"], first["replicas"]) == (False, [])
    assert set(part_servers(cluster, first)) == set(cluster.servers)
    assert last["stored"] == 3000 and len(last["replicas"]) == 3 and "parts" not in last
    text = cluster.ok("stat", FILE).text
    assert "code 4+2, 6 of 6 parts ok" in text and "part 5  parity ok" in text
    assert "LOST" not in text
    assert "2 of 3 chunks coded: 6.0 MiB stored, instead of 12.0 MiB in replicas" in text
    for path in ("/", DIR, FILE):
        du = cluster.json("du", path)
        assert (du["stored"], du["saved"]) == (6 * MIB + 3000, 6 * MIB), path
    text = cluster.ok("du", DIR).text + cluster.ok("df").text
    assert "6.0 MiB with all replicas and parts, 6.0 MiB saved by coding" in text
    assert "coded    4.0 MiB in 2 chunks, stored in 6.0 MiB: 6.0 MiB saved" in text
    df = cluster.json("df")
    assert (df["chunks"], df["under_replicated_chunks"], df["lost_chunks"]) == (3, 0, 0)
    wait_until(lambda: "convert  0 chunks left, 0 B; 0 running; 2 done, 4.0 MiB; 0 failed"
               in cluster.ok("repair").lines, "repair shows the conversion")
    assert metrics(cluster)["gfs_master_coding_saved_bytes"] == 6 * MIB
    why = cluster.json("why", FILE)
    assert why["state"].startswith("healthy") and why["facts"]["coded_chunks"] == "2"
    assert "shorter than code_min_bytes" in why["facts"]["not_converted"]
    state = cluster.json("why", first["handle"])["state"]
    assert state == "healthy: 6 of 6 parts are good, and 4 are needed"
    assert cluster.json("why", first["parts"][4]["handle"])["facts"]["part"] == "4"
    assert cluster.json("fsck")["chunks"] == 3
    for racks, short in ((1, 0), (2, 3)):
        cluster.ok("policy", "set", "--force", DIR, f"racks={racks}")
        assert cluster.json("policy", "explain", DIR)["too_few_racks"] == short

    cluster.ok("snapshot", FILE, DIR + "/copy")
    assert coding(cluster)["stored_bytes"] == 6 * MIB, "shared parts count once"
    with gfs.connect(cluster.master.addr) as client:
        assert client.coding_status().saved_bytes == 6 * MIB
        layouts = client.layouts(FILE)
    assert [(layout.code, layout.chunk.goal, layout.good_parts) for layout in layouts] == [
        ("4+2", 0, 6), ("4+2", 0, 6), ("none", 3, 0)]
    assert [part.replicas[0].addr for part in layouts[0].parts] == [
        server.addr for server in part_servers(cluster, first)]


def test_lost_parts_are_predicted_and_reported(make_cluster, tmp_path):
    cluster = make_coded(make_cluster, servers=7, master_options=["--repair-grace-s", "3600"])
    (tmp_path / "file").write_bytes(random_bytes(MIB))
    cluster.ok("mirror", tmp_path, "gfs:" + DIR)
    wait_coded(cluster, FILE)
    mirror = ("mirror", "--dry-run", tmp_path, "gfs:" + DIR)  # it replaces only files that are lost
    holders = part_servers(cluster, chunks(cluster, FILE)[0])
    for count, expected in [(1, (1, 0, 0, MIB // 4)), (2, (1, 1, 0, MIB // 2)), (3, (1, 0, 1, 0))]:
        whatif = cluster.json("whatif", *down(*holders[:count]))
        keys = ("affected", "endangered", "lost", "copy_bytes")
        assert tuple(whatif[key] for key in keys) == expected
        assert (whatif["chunks"], whatif["unavailable"]) == (1, 0)
        assert bool(whatif["blocked"]) == (count == 2), "one server is spare"
        if count == 2:
            assert "machines or chunkservers for the code: 5 usable" in whatif["blocked"]["advice"]
        assert [(one["path"], one["would_be"], one["code"], one["left"])
                for one in whatif["examples"]] == {
            1: [], 2: [(FILE, "endangered", "4+2", 4)], 3: [(FILE, "lost", "4+2", 3)]}[count]

    kill(cluster, holders[0])
    assert "5 of 6 parts ok (degraded)" in cluster.ok("stat", FILE).text
    found = cluster.fails("--json", "fsck").json()
    assert [(one["path"], one["code"], one["good"], one["goal"])
            for one in found["under_replicated"]] == [(FILE, "4+2", 5, 6)]
    assert found["lost"] == []
    why = cluster.json("why", FILE)
    assert why["state"].startswith("degraded: 5 of 6 parts")
    assert why["planned"] == ["part 0 will be rebuilt if it does not come back"]
    assert any(holders[0].addr in line for line in why["blocked"])
    assert cluster.ok(*mirror).lines.count("copy " + FILE) == 0
    assert "one of its parts" in cluster.ctl("scrub", "--compare", FILE).text

    kill(cluster, holders[1], holders[5])
    line = cluster.fails("fsck").lines[0]
    assert line.startswith(FILE) and "lost; 3 of 6 parts good (4 needed)" in line
    assert all(f"missing on {holders[i].addr}" in line for i in (0, 1, 5))
    assert "3 of 6 parts ok (LOST until 4 are ok)" in cluster.ok("stat", FILE).text
    assert cluster.json("why", FILE)["state"].startswith("lost until its servers return: 3 of 6")
    assert cluster.json("df")["lost_chunks"] == 1
    assert cluster.ok(*mirror).lines.count("copy " + FILE) == 1


def test_an_overlay_is_judged_beside_the_parts(make_cluster):
    cluster = make_coded(make_cluster, "2+1", 4, master_options=["--repair-grace-s", "3600"])
    cluster.ok("policy", "set", DIR, "goal=2")
    put_coded(cluster, random_bytes(MIB), FILE, "2+1")
    keep_layouts(cluster, "2+1")
    with gfs.connect(cluster.master.addr) as client, client.open(FILE, "r+b") as file:
        file.write(b"new")
    chunk, = chunks(cluster, FILE)
    assert chunk["overlay"] and chunk["stored"] == 3 * MIB // 2 + 2 * 65536
    assert "overlay with later writes: 2 of 2 replicas ok" in cluster.ok("stat", FILE).text
    assert coding(cluster)["overlay_chunks"] == 1
    cluster.ok("fsck")
    overlay = cluster.replicas(FILE)[0]
    assert cluster.json("whatif", *down(*overlay))["lost"] == 1
    kill(cluster, *overlay)
    lost, = cluster.fails("--json", "fsck").json()["lost"]
    assert lost["path"] == FILE and lost["good"] < (2 if lost["code"] == "2+1" else 1)


def test_a_waiting_conversion_says_why(make_cluster):
    cluster = make_coded(make_cluster, "auto", servers=3, master_options=HTTP)
    cluster.put_bytes(random_bytes(MIB), FILE)
    facts = cluster.json("why", FILE)["facts"]
    assert facts["not_converted"] == "code=auto needs at least 4 machines"

    set_code(cluster, "2+1", after_s=3600)
    wait_until(lambda: coding(cluster)["hot_chunks"] == 1, "the chunk waits")
    assert coding(cluster)["stalled_chunks"] == 0
    assert "code_after_s" in cluster.json("why", FILE)["blocked"][0]

    cluster.ok("policy", "set", "--force", DIR, "code=2+2", "code_after_s=0")
    wait_until(lambda: coding(cluster)["reason"] == "servers", "the conversion is stalled")
    for command in ("df", "repair"):
        assert "stalled  conversion of 1 chunk: too few suitable" in cluster.ok(command).text
    why = cluster.json("why", FILE)
    assert why["planned"] == ["conversion to 2+2"]
    assert why["blocked"][0].startswith("conversion is stalled: too few")
    assert metrics(cluster)['gfs_master_convert_left_bytes{reason="servers"}'] == MIB

    cluster.add_server("--host", "another")
    wait_coded(cluster, FILE, "2+2")
    wait_until(lambda: coding(cluster)["left_chunks"] == 0, "nothing is left")
    assert coding(cluster)["reason"] == ""


def test_many_coded_chunks(make_cluster):
    """More than fsck judges in one slice, and more than du samples in a full page."""
    # Without a spare part, repair would ignore the grace and change the chunks during fsck.
    cluster = make_coded(make_cluster, "2+2", 4, master_options=["--repair-grace-s", "3600"])
    cluster.ok("policy", "set", DIR, "chunk_size=1M")
    with gfs.connect(cluster.master.addr) as client, client.open(FILE, "wb") as file:
        for index in range(80):
            file.seek(index * MIB)
            file.write(b"x" * (BLOCK + 1000))
    wait_coded(cluster, FILE, "2+2")
    exact = cluster.json("du", FILE)["saved"]
    cluster.ok("mkdir", *(f"{DIR}/z{index}" for index in range(255)))
    assert cluster.json("du", DIR)["saved"] == exact > 0
    for index in range(15):
        cluster.ok("snapshot", FILE, f"{DIR}/z0/{index}")
    kill(cluster, part_servers(cluster, chunks(cluster, FILE)[0])[0])
    found = cluster.fails("--json", "fsck").json()
    assert (found["files"], found["chunks"], found["lost"]) == (16, 1280, [])
    assert {len(chunk["paths"]) for chunk in found["under_replicated"]} == {16}


def test_a_server_that_a_new_master_has_not_heard_delays_conversion(make_cluster):
    cluster = make_coded(make_cluster, "none", servers=5)
    kill(cluster, cluster.servers[0])
    cluster.put_bytes(random_bytes(MIB), FILE)
    cluster.master.restart()
    cluster.wait_servers_up(4)
    set_code(cluster, "2+2")
    wait_until(lambda: "a chunkserver has not reported" in cluster.ok("why", FILE).text,
               "the cause is named", 40)
    cluster.ok("set", "rollback_wait_s", "0")
    wait_coded(cluster, FILE, "2+2")


def wait_stalled(cluster, reason):
    def is_stalled():
        now = coding(cluster)
        return now["stalled_chunks"] == 1 and now["reason"] == reason

    wait_until(is_stalled, f"the conversion is stalled: {reason}", 40)
    assert "conversion_stalled" in cluster.ctl("--json", "status").text
    wait_until(lambda: "conversion is stalled" in cluster.ctl("why", FILE).text, "why says so")


def test_a_conversion_that_keeps_failing_is_stalled(make_cluster):
    cluster = make_coded(make_cluster, "none", servers=3)
    cluster.put_bytes(random_bytes(MIB), FILE)
    with contextlib.closing(Link()) as link:
        link.target = cluster.add_server("--host", "far", "--advertise", link.addr).addr
        cluster.wait_servers_up(4)
        link.change = lambda data: data[:10000] + bytes(len(data[10000:10008])) + data[10008:]
        set_code(cluster, "2+2")
        wait_stalled(cluster, "failing")
        link.change = lambda data: data
        wait_coded(cluster, FILE, "2+2")
        wait_until(lambda: coding(cluster)["stalled_chunks"] == 0, "it has recovered")


def test_parts_that_cannot_leave_plain_disks_are_stalled(make_cluster, folder):
    cluster = make_coded(make_cluster, "2+2", servers=4)
    put_coded(cluster, random_bytes(MIB), FILE, "2+2")
    key = new_key(f"{folder}/key")
    encrypting = {cluster.add_server("--data-key", key, "--host", host) for host in "abc"}
    cluster.wait_servers_up(7)
    cluster.ok("policy", "set", "/", "label=encrypted")
    wait_stalled(cluster, "servers")
    set_code(cluster, "2+1")
    wait_coded(cluster, FILE, "2+1")
    assert set(part_servers(cluster, chunks(cluster, FILE)[0])) == encrypting


def test_a_scrub_fails_for_a_file_that_cannot_be_read(make_cluster):
    cluster = make_coded(make_cluster, "2+1", 3)
    put_coded(cluster, random_bytes(MIB), f"{DIR}/f", "2+1")
    cluster.put_bytes(b"x", "/f", "--goal", "1")
    [[holder]] = cluster.replicas("/f")
    holder.kill()
    cluster.wait_servers_up(2)
    assert "no replica" in cluster.fails("scrub", "/f").err
    cluster.ok("scrub", f"{DIR}/f")
    next(server for server in cluster.servers if server is not holder).kill()
    cluster.wait_servers_up(1)
    assert "too few parts" in cluster.fails("scrub", f"{DIR}/f").err
