"""fsck, why, whatif, top: text and JSON, healthy and not."""

import os
import re

import pytest

from cluster import random_bytes
from daemon import ROOT
from waiting import wait_until

ARRAYS = ("under_replicated", "over_replicated", "lost", "corrupt", "orphans", "misplaced", "policies",
          "miscounted", "different", "unsafe")
# Repair waits so long that nothing heals while it is looked at.
STILL = ["--repair-grace-s", "3600"]


def fsck(cluster, *path):
    result = cluster.ctl("--json", "fsck", *path)
    assert result.code in (0, 1), result
    report = result.json()
    wrong = any(report[name] for name in ARRAYS if name != "orphans")
    assert result.code == (1 if wrong else 0), result
    assert (result.err.count("\n"), "not healthy" in result.err) == (result.code, bool(wrong))
    return report


def paths(report, kind):
    return sorted({path for entry in report[kind] for path in entry["paths"]})


@pytest.fixture
def still(make_cluster):
    return make_cluster(servers=4, master_options=STILL)


def healthy(cluster, *path):
    report = fsck(cluster, *path)
    return report if not any(report[name] for name in ARRAYS) else None


# ---- fsck ---------------------------------------------------------------------------------------
def test_a_healthy_cluster_is_healthy(still):
    assert fsck(still) == dict({name: [] for name in ARRAYS}, files=0, chunks=0)
    still.ok("mkdir", "-p", "/a/b")
    still.put_bytes(random_bytes(3 << 20), "/a/b/f", "--chunk-size", "1M")
    still.put_bytes(b"", "/a/empty")
    still.put_bytes(b"x", "/g", "--goal", "2")
    report = wait_until(lambda: healthy(still), "all replicas are good")
    assert report["files"] == 3
    assert report["chunks"] == still.json("df")["chunks"]  # with the empty one that a file begins with
    assert healthy(still, "/a")["chunks"] == report["chunks"] - 1
    assert healthy(still, "/g")["files"] == 1
    text = still.ok("fsck").lines
    assert len(text) == 1 and re.match(r"3 files with \d chunks: 0 under-replicated", text[0])
    assert "no such file" in still.fails("fsck", "/none").err


def test_every_path_of_what_was_lost_is_named(still):
    """Half of the servers gone: each file with a replica there, and no other."""
    goals = {}
    for number in range(24):
        path = f"/d{number % 3}/f{number}"
        still.ok("mkdir", "-p", f"/d{number % 3}")
        goals[path] = 1 + number % 3
        still.put_bytes(random_bytes(1000 + number), path, "--goal", str(goals[path]))
    wait_until(lambda: healthy(still), "all replicas are good")
    still.ok("snapshot", "/d0", "/snap")
    dead = {server.addr for server in still.servers[2:]}
    at = {path: [{replica["addr"] for replica in chunk["replicas"]}
                 for chunk in still.json("stat", path)["chunks"]][0] for path in goals}
    for server in still.servers[2:]:
        server.kill()
    still.wait_servers_up(2)
    goals_all = dict(goals, **{"/snap" + path[3:]: goal for path, goal in goals.items()
                               if path.startswith("/d0/")})
    at.update({"/snap" + path[3:]: servers for path, servers in list(at.items())
               if path.startswith("/d0/")})
    under = sorted(path for path in goals_all if at[path] & dead)
    lost = sorted(path for path in goals_all if at[path] <= dead)
    assert lost and len(lost) < len(under)
    report = fsck(still)
    # What is down to its last copy is copied at once, and may be whole by now.
    waits = {path for path in under if len(at[path] - dead) != 1}
    assert waits <= set(paths(report, "under_replicated")) <= set(under)
    assert paths(report, "lost") == lost
    assert report["files"] == len(goals_all) and not report["orphans"]
    of_one = fsck(still, "/d1")
    assert paths(of_one, "lost") == [path for path in lost if path.startswith("/d1/")]
    entry = report["lost"][0]
    assert entry["good"] == 0 and {replica["state"] for replica in entry["replicas"]} == {"missing"}
    text = still.ctl("fsck").text
    assert all(path in text for path in lost)
    for server in still.servers[2:]:
        server.start()
    still.wait_servers_up(4)
    wait_until(lambda: not fsck(still)["lost"], "nothing is lost")


def flip(server, needle):
    """A bit of each place in the stopped server's store that holds these bytes."""
    flipped = 0
    for folder, _, names in os.walk(os.path.join(server.data, "store")):
        for name in names:
            path = os.path.join(folder, name)
            with open(path, "r+b") as file:
                data = file.read()
                at = data.find(needle)
                while at >= 0:
                    file.seek(at)
                    file.write(bytes([data[at] ^ 1]))
                    flipped += 1
                    at = data.find(needle, at + 1)
    return flipped > 0


def test_a_corrupt_replica(still):
    data = random_bytes(100000)
    still.put_bytes(data, "/f", "--goal", "1")
    server = still.replicas("/f")[0][0]
    server.kill()
    # A header of LevelDB's log may split one sample, but not both.
    assert flip(server, data[50000:50064]) or flip(server, data[50064:50128])
    server.start()
    still.wait_servers_up(4)
    still.ctl("scrub", server.addr)
    wait_until(lambda: paths(fsck(still), "corrupt") == ["/f"], "it is known to be corrupt")
    assert paths(fsck(still), "lost") == ["/f"]
    bad = [event for event in still.json("why", "/f")["history"] if event["event"] == "replica_bad"]
    assert bad and bad[0]["fields"]["addr"] == server.addr


def test_more_replicas_than_wanted(still):
    still.put_bytes(random_bytes(100000), "/f")
    seen = []
    still.ok("setgoal", "2", "/f")
    while len(still.replicas("/f")[0]) > 2:
        seen += paths(fsck(still), "over_replicated")
    wait_until(lambda: healthy(still), "one replica less")
    assert seen in ([], ["/f"] * len(seen))  # repair may have been quicker


def test_fewer_racks_than_there_could_be(make_cluster):
    cluster = make_cluster(servers=3, racks=["a", "a", "a"], master_options=STILL)
    cluster.put_bytes(b"x", "/f", "--goal", "2")
    wait_until(lambda: healthy(cluster), "both replicas are good")
    spread = cluster.ctl("set", "repair_copies", "1")
    assert spread.code == 0
    cluster.add_server("--rack", "b")
    cluster.wait_servers_up(4)
    seen = []

    def whole():
        report = fsck(cluster)
        seen.extend(paths(report, "misplaced"))
        return "/f" in seen
    wait_until(whole, "a file that could be on two racks")


# ---- why ----------------------------------------------------------------------------------------
def test_why_of_a_chunk_a_path_and_a_server(still):
    still.ok("mkdir", "/d")
    still.put_bytes(random_bytes(100000), "/d/f")
    still.wait_replicas_ok("/d/f", 3)
    handle = still.json("stat", "/d/f")["chunks"][0]["handle"]
    good = still.json("why", "/d/f")
    assert (good["kind"], good["name"], good["bad_chunks"]) == ("file", "/d/f", 0)
    assert good["state"].startswith("healthy") and not good["chunks"]
    dead = still.replicas("/d/f")[0][1]
    dead.kill()
    still.wait_servers_up(3)
    of_chunk = still.json("why", handle)
    assert (of_chunk["kind"], of_chunk["name"]) == ("chunk", handle)
    assert of_chunk["state"] == "under-replicated: 2 of 3 replicas are good"
    assert of_chunk["chunks"][0]["path"] == "/d/f"
    assert of_chunk["planned"] and any(dead.addr in line for line in of_chunk["blocked"])
    down = [event for event in of_chunk["history"] if event["event"] == "chunkserver_down"]
    assert [event["fields"]["addr"] for event in down] == [dead.addr]
    of_file = still.json("why", "/d/f")
    assert of_file["bad_chunks"] == 1 and of_file["chunks"][0]["handle"] == handle
    assert still.json("why", "/d")["kind"] == "directory"
    server_id = [server["id"] for server in still.json("servers") if server["addr"] == dead.addr][0]
    for name in (dead.addr, server_id, server_id[:8]):
        of_server = still.json("why", name)
        assert (of_server["kind"], of_server["name"]) == ("server", server_id)
        assert of_server["state"].startswith("down for ") and of_server["blocked"]
        assert "chunkserver_up" in [event["event"] for event in of_server["history"]]
    text = still.ok("why", handle).text
    assert "under-replicated" in text and "blocked: " in text and dead.addr in text


@pytest.mark.parametrize("what, words", [
    ("/none", "no such file"), ("nobody", "no chunkserver"), ("00000000000000ff", "no chunk"),
    ("10.9.8.7:1", "no chunkserver"),
])
def test_why_of_what_is_not_there(one, what, words):
    assert words in one.fails("why", what).err


# ---- whatif -------------------------------------------------------------------------------------
@pytest.fixture(scope="module")
def one(tmp_path_factory):
    """Three servers in two racks, for tests that change nothing."""
    from cluster import Cluster
    folder = tmp_path_factory.mktemp("explain") / "cluster"
    cluster = Cluster(str(folder), servers=3, racks=["r1", "r1", "r2"],
                      master_options=STILL).start()
    cluster.put_bytes(random_bytes(100000), "/three")
    cluster.put_bytes(random_bytes(50000), "/two", "--goal", "2")
    cluster.put_bytes(random_bytes(20000), "/single", "--goal", "1")
    cluster.put_bytes(b"", "/empty")
    yield cluster
    assert not cluster.finish()


def whatif(cluster, *down):
    return cluster.json("whatif", *(word for name in down for word in ("--down", name)))


def test_whatif_one_server_were_down(one):
    holder = one.replicas("/single")[0][0]
    report = whatif(one, holder.addr)
    assert [server["addr"] for server in report["down"]] == [holder.addr]
    assert report["chunks"] == 3 and report["lost"] == 1 and report["lost_bytes"] == 20000
    two = holder in one.replicas("/two")[0]
    assert report["affected"] == 2 + two
    assert report["copy_bytes"] == 100000 + (50000 if two else 0)
    assert report["endangered"] == report["unavailable"] == int(two)
    assert report["servers_left"] == 2 and report["free"] > 0
    assert report["repair_s"] is None and report["blocked"]["reason"] == "too_few_servers"
    would = {example["path"]: example["would_be"] for example in report["examples"]}
    assert would == dict({"/single": "lost"}, **({"/two": "endangered"} if two else {}))
    measured = {key: report[key] for key in ("free", "rate")}
    assert whatif(one, report["down"][0]["id"][:8]) | measured == report
    text = one.ok("whatif", "--down", holder.addr).text
    assert "1 lost" in text and "/single" in text and "to copy" in text


def test_whatif_racks_were_down(one):
    report = whatif(one, "rack:r1")
    assert sorted(server["addr"] for server in report["down"]) == sorted(
        server.addr for server in one.servers[:2])
    assert report["endangered"] >= 1 and report["servers_left"] == 1
    everything = whatif(one, "rack:r1", one.servers[2].addr, one.servers[0].addr)
    assert len(everything["down"]) == 3
    assert everything["lost"] == everything["affected"] == 3 and everything["repair_s"] == 0


@pytest.mark.parametrize("args, code, words", [
    ([], 2, "name the servers"), (["--down", ""], 2, "--down needs a server"),
    (["--down", "rack:none"], 1, "rack"), (["--down", "10.9.8.7:1"], 1, "10.9.8.7:1"),
])
def test_whatif_of_nobody(one, args, code, words):
    result = one.ctl("whatif", *args)
    assert result.code == code and words in result.err and result.err.count("\n") == 1, result


# ---- top ----------------------------------------------------------------------------------------
def test_top_shows_operations_servers_and_clients(one):
    before = one.json("top", "--once")
    for _ in range(5):
        one.ok("stat", "/three")
    report = one.json("top", "--once")
    counts = {op["name"]: op["count"] for op in report["operations"]}
    was = {op["name"]: op["count"] for op in before["operations"]}
    assert counts["LOOKUP"] >= was.get("LOOKUP", 0) + 5 and counts["HEARTBEAT"] > was["HEARTBEAT"]
    assert sorted(server["addr"] for server in report["servers"]) == sorted(
        server.addr for server in one.servers)
    assert {server["state"] for server in report["servers"]} == {"up"}
    assert report["clients"] and all(re.match(r"127\.0\.0\.1:\d+$", client["addr"])
                                     for client in report["clients"])
    assert 0 <= report["busy"] < 1 and report["uptime_ms"] > before["uptime_ms"]
    rates = [op["per_s"] for op in report["operations"]]
    assert rates == sorted(rates, reverse=True) and rates[0] > 0
    text = one.ok("top", "--once").text
    assert "HEARTBEAT" in text and one.servers[0].addr in text


def test_top_goes_on_until_nobody_reads(one):
    """A line of each second, until its reader ends it."""
    top = one.popen("top", stdout=-1)
    seen = b""
    while seen.count(b"master up") < 2:
        seen += os.read(top.stdout.fileno(), 65536)
    top.stdout.close()
    assert top.wait(60) == -13  # SIGPIPE, as of any filter


def test_commands_are_documented():
    with open(os.path.join(ROOT, "docs/reference/gfsctl.md")) as file:
        text = file.read()
    for command in ("fsck", "why", "whatif", "top"):
        assert f"| `{command}` |" in text, command
