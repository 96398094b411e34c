"""What directories say of the files in them: get, set, explain."""

import os
import subprocess

import pytest

from cluster import BIN, MIB, random_bytes
from daemon import BUILD, ROOT
from test_libgfs import build_with_pkg_config
from waiting import wait_until

# A chunkserver that stalls for some seconds stays up, and gets new chunks.
STEADY = ["--heartbeat-ms", "2000"]


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(master_options=STEADY)


@pytest.fixture
def lone_ctl():
    def run(*args):
        return subprocess.run([os.path.join(BIN, "gfsctl"), "--master", "127.0.0.1:1", *args],
                              capture_output=True, text=True, timeout=60)
    return run


def explain(cluster, path):
    said = cluster.json("policy", "explain", path)
    return {key: (item["value"], item["from"]) for key, item in said.items()
            if isinstance(item, dict)}


def used(cluster, path):
    said = cluster.json("policy", "explain", path)
    return said["used_bytes"], said["used_files"]


def test_new_files_get_what_the_nearest_directory_says(cluster):
    cluster.ok("mkdir", "-p", "/a/b/c")
    cluster.ok("policy", "set", "/a", "goal=2")
    cluster.ok("policy", "set", "/a/b", "chunk_size=1M")
    assert explain(cluster, "/a/b/c")["goal"] == (2, "/a")
    assert explain(cluster, "/a/b/c")["chunk_size"] == (MIB, "/a/b")
    assert explain(cluster, "/")["chunk_size"][1] is None
    assert cluster.json("policy", "get", "/a/b/") == {"chunk_size": MIB}
    assert cluster.json("policy", "get", "/a/b/c") == {}
    assert cluster.ok("policy", "get", "/a").lines == ["goal=2"]
    assert "goal=2 from /a" in cluster.ok("policy", "explain", "/a/b/c").lines
    cluster.put_bytes(b"abc", "/a/b/c/f")
    cluster.ok("touch", "/a/b/g")
    cluster.put_bytes(b"abc", "/a/b/mine", "--goal", "1", "--chunk-size", "2M")
    for path, goal, size in (("/a/b/c/f", 2, MIB), ("/a/b/g", 2, MIB), ("/a/b/mine", 1, 2 * MIB)):
        stat = cluster.json("stat", path)
        assert (stat["goal"], stat["chunk_size"]) == (goal, size), path
    assert cluster.json("stat", "/a/b/c")["goal"] == 2
    cluster.master.restart()
    cluster.wait_servers_up(3)
    cluster.ok("policy", "set", "/a/b", "chunk_size=", "goal=1")
    cluster.ok("policy", "set", "/a/b", "goal=inherit")
    assert cluster.json("policy", "get", "/a/b") == {}
    assert cluster.json("policy", "get", "/a") == {"goal": 2}
    assert cluster.json("stat", "/a/b/c/f")["chunk_size"] == MIB


def test_what_cannot_be_met_is_refused_without_force(cluster):
    cluster.ok("mkdir", "/a")
    refused = cluster.fails("policy", "set", "/a", "goal=4", "chunk_size=1M").err
    assert "goal=4" in refused and "3 chunkservers" in refused and "--force" in refused
    assert cluster.json("policy", "get", "/a") == {}
    cluster.ok("policy", "set", "--force", "/a", "goal=4")
    assert cluster.json("policy", "get", "/a") == {"goal": 4}
    cluster.put_bytes(b"abc", "/f")
    assert "not a directory" in cluster.fails("policy", "set", "/f", "goal=2").err
    assert "/nowhere" in cluster.fails("policy", "get", "/nowhere").err


def test_over_quota_names_directory_limit_and_use(cluster, folder):
    cluster.ok("mkdir", "-p", "/q/d")
    cluster.put_bytes(bytes(1000), "/q/old")
    refused = cluster.fails("policy", "set", "/q", "quota_bytes=999").err
    assert "1000" in refused and "--force" in refused
    cluster.ok("policy", "set", "/q", "quota_bytes=1M", "quota_files=4")
    assert used(cluster, "/q") == (1000, 2)
    local = os.path.join(folder, "big")
    with open(local, "wb") as file:
        file.write(bytes(MIB))
    before = cluster.json("df")["chunks"]
    for words in (["put", local, "/q/d/big"], ["put", "-", "/q/d/big"], ["cp", "/big", "/q/d/"]):
        if words[0] == "cp":
            cluster.put_bytes(bytes(MIB), "/big")
        err = cluster.fails(*words, stdin=bytes(MIB)).err
        assert "over quota" in err and "/q has quota_bytes=1048576, uses 1000," in err, err
        if words[1] == local:
            assert cluster.json("df")["chunks"] == before, "a chunk was made for it"
        assert not cluster.exists("/q/d/big")
    cluster.put_bytes(bytes(MIB - 1000), "/q/d/fits")
    assert used(cluster, "/q") == (MIB, 3)
    cluster.ok("put", "--force", "-", "/q/d/fits", stdin=bytes(100))
    assert used(cluster, "/q") == (1100, 3)
    assert "over quota" in cluster.fails("truncate", "2M", "/q/old").err
    assert "over quota" in cluster.fails("mv", "/big", "/q/d/big").err
    cluster.ok("touch", "/q/d/empty")
    for words in (["touch", "/q/x"], ["mkdir", "/q/x"], ["mkdir", "-p", "/q/d/x/y"],
                  ["snapshot", "/q/old", "/q/x"], ["put", "-", "/q/x"], ["mv", "/big", "/q/x"]):
        err = cluster.fails(*words).err
        assert "over quota" in err and "quota_" in err and "/q" in err, err
    cluster.ok("mv", "/q/d", "/out")
    assert used(cluster, "/q") == (1000, 1) and used(cluster, "/out") == (100, 2)
    cluster.ok("snapshot", "/q", "/copy")
    cluster.ok("truncate", "2M", "/copy/old")
    cluster.master.restart()
    cluster.wait_servers_up(3)
    quotas = {item["key"]: item for item in cluster.json("policy", "explain", "/q/old")["quotas"]}
    assert quotas["quota_bytes"] == {"key": "quota_bytes", "limit": MIB, "used": 1000, "from": "/q"}
    assert quotas["quota_files"]["used"] == 1
    assert "over quota" in cluster.fails("truncate", "2M", "/q/old").err
    cluster.ok("policy", "set", "/q", "quota_bytes=")
    cluster.ok("truncate", "2M", "/q/old")


def test_records_are_refused_before_they_pass_the_quota(cluster):
    cluster.ok("mkdir", "/q")
    cluster.ok("policy", "set", "/q", "quota_bytes=100000", "chunk_size=1M")
    cluster.ok("touch", "/q/log")
    lines = b"".join(b"%0999d\n" % i for i in range(200))
    err = cluster.fails("append", "--lines", "/q/log", stdin=lines).err
    assert "over quota" in err and "/q has quota_bytes=100000" in err, err
    size = cluster.json("stat", "/q/log")["size"]
    assert 80000 <= size <= 100000 and used(cluster, "/q") == (size, 1)
    kept = cluster.ok("cat", "--records", "/q/log").lines
    assert [int(line) for line in kept] == list(range(len(kept))) and len(kept) > 70
    assert "over quota" in cluster.fails("append", "/q/log", stdin=bytes(60000)).err
    cluster.ok("policy", "set", "/q", "quota_bytes=1M")
    cluster.ok("append", "/q/log", stdin=b"on again")
    assert cluster.ok("cat", "--records", "/q/log").lines[-1] == "on again"
    assert used(cluster, "/q")[0] == cluster.json("stat", "/q/log")["size"]


def test_producers_pass_a_quota_by_no_more_than_a_record_each(cluster):
    """By turns. Each was told at its lease that there is room for many."""
    record, quota, producers = 10_000, 200_000, []
    cluster.ok("mkdir", "/shared")
    cluster.ok("policy", "set", "/shared", f"quota_bytes={quota}", "chunk_size=1M")
    cluster.ok("touch", "/shared/log")
    for _ in range(4):
        producers.append(cluster.popen("append", "--lines", "/shared/log", stdin=subprocess.PIPE,
                                       stderr=subprocess.PIPE))
    size, left = 0, list(producers)
    while left:
        for producer in list(left):
            producer.stdin.write(bytes(record - 1).replace(b"\0", b"x") + b"\n")
            producer.stdin.flush()
            wait_until(lambda: producer.poll() is not None or used(cluster, "/shared")[0] > size,
                       "the record is there, or refused")
            if producer.poll() is not None:
                left.remove(producer)
            size = used(cluster, "/shared")[0]
    assert all(b"over quota" in producer.stderr.read() for producer in producers)
    assert quota - 2 * record < size <= quota + len(producers) * (record + 100), size


def test_writes_to_a_file_fail_when_they_are_committed(cluster, folder):
    cluster.ok("mkdir", "/q")
    cluster.ok("policy", "set", "/q", "quota_bytes=1M")
    cluster.put_bytes(b"a" * 1000, "/q/f")
    program = build_with_pkg_config(os.path.join(ROOT, "tests", "e2e", "programs", "pwrite.c"),
                                    os.path.join(folder, "pwrite"),
                                    os.path.join(BUILD, "lib", "pkgconfig"))
    env = dict(os.environ, LD_LIBRARY_PATH=os.path.join(BUILD, "lib"))

    def pwrite(offset, size):
        return subprocess.run([program, cluster.master.addr, "/q/f", str(offset)], env=env,
                              input=b"b" * size, capture_output=True, timeout=60)

    done = pwrite(1000, MIB)
    assert done.returncode == 1 and b"/q has quota_bytes=1048576" in done.stderr, done
    assert used(cluster, "/q") == (1000, 1)
    assert cluster.get_bytes("/q/f") == b"a" * 1000
    assert pwrite(500, 4500).returncode == 0
    assert used(cluster, "/q") == (5000, 1)
    assert cluster.get_bytes("/q/f") == b"a" * 500 + b"b" * 4500


def test_racks_that_are_not_there_are_told(make_cluster):
    cluster = make_cluster(servers=3, racks=["r1", "r1", "r2"], master_options=STEADY)
    cluster.ok("mkdir", "/a")
    assert "2 racks" in cluster.fails("policy", "set", "/a", "racks=3").err
    assert "goal=1" in cluster.fails("policy", "set", "/a", "racks=2", "goal=1").err
    cluster.ok("policy", "set", "/a", "racks=2", "goal=2")
    assert "racks=2" in cluster.fails("policy", "set", "/a", "goal=1").err
    assert "last in its rack" in cluster.fails("drain", cluster.servers[2].addr).err
    cluster.ok("drain", cluster.servers[0].addr)
    cluster.ok("undrain", cluster.servers[0].addr)
    cluster.put_bytes(b"abc", "/a/f")
    cluster.put_bytes(b"abc", "/a/g", "--goal", "3", "--chunk-size", "1M")
    cluster.wait_replicas_ok("/a/f", 2)
    cluster.wait_replicas_ok("/a/g", 3)
    said = cluster.json("policy", "explain", "/a")
    assert said["counted"] and said["unmet"] == [] and said["too_few_racks"] == 0
    assert said["other_goal"] == 1 and said["other_chunk_size"] == 1
    assert "1 file with another goal" in cluster.ok("policy", "explain", "/a").text
    cluster.servers[2].kill()
    cluster.wait_servers_up(2)
    said = cluster.json("policy", "explain", "/a")
    assert said["too_few_racks"] == 2 and len(said["unmet"]) == 1 and "racks=2" in said["unmet"][0]
    cluster.ok("policy", "set", "--force", "/a", "racks=3")
    assert "cannot be met now: racks=3" in cluster.ok("policy", "explain", "/a").text
    assert "/a: cannot be met now: racks=3" in cluster.ok("policy", "explain", "/").text
    assert [item["path"] for item in cluster.json("policy", "explain", "/")["faults"]] == ["/a"]


def test_fsck_tells_of_policies_that_cannot_be_met(cluster):
    cluster.ok("mkdir", "-p", "/a/b")
    assert cluster.json("fsck")["policies"] == []
    cluster.ok("policy", "set", "--force", "/a/b", "goal=5")
    done = cluster.ctl("--json", "fsck", "/a")
    assert done.code == 1 and [item["path"] for item in done.json()["policies"]] == ["/a/b"], done
    assert "goal=5" in done.json()["policies"][0]["unmet"]
    done = cluster.fails("fsck")
    assert "1 policy cannot be met" in done.err and "/a/b: its policy" in done.text
    cluster.ok("policy", "set", "/a/b", "goal=2")
    assert cluster.json("fsck")["policies"] == []


def test_each_directory_says_how_long_its_trash_is_kept(make_cluster):
    cluster = make_cluster(servers=1, master_options=["--goal", "1", "--min-replicas", "1", *STEADY])
    cluster.ok("mkdir", "-p", "/q/kept/short")
    cluster.ok("policy", "set", "/q", "quota_bytes=10M", "quota_files=20", "goal=1", "trash_s=0",
               "chunk_size=4M", "racks=1")
    cluster.ok("policy", "set", "/q/kept", "trash_s=1000")
    cluster.ok("policy", "set", "/q/kept/short", "trash_s=1")
    assert explain(cluster, "/")["trash_s"] == (259200, None)
    assert explain(cluster, "/q/kept")["trash_s"] == (1000, "/q/kept")
    for path in ("/f", "/q/f", "/q/kept/f", "/q/kept/short/f"):
        cluster.put_bytes(b"abc", path)
        cluster.ok("put", "--force", "-", path, stdin=b"abcd")
        cluster.ok("rm", path)

    def entries():
        return {entry["path"]: entry["until"] - entry["removed"]
                for entry in cluster.json("trash", "ls", "/")}
    wait_until(lambda: entries() == {"/f": 259200, "/q/kept/f": 1000}, "the short one's time is over")
    assert used(cluster, "/q") == (0, 2)
    cluster.ok("undelete", "/q/kept/f")
    assert used(cluster, "/q") == (4, 3)
    cluster.ok("rm", "/q/kept/f")
    cluster.ok("policy", "set", "/q", "quota_bytes=3")
    assert "over quota" in cluster.fails("undelete", "/q/kept/f").err


@pytest.mark.parametrize("words", [
    ["set", "/a", "colour=red"], ["set", "/a"], ["set", "/a", "goal"], ["set", "/a", "goal=0"],
    ["set", "/a", "goal=x"], ["set", "/a", "chunk_size=3M"], ["get", "/a", "goal=2"],
    ["get", "--force", "/a"], ["change", "/a", "goal=2"], ["set", "/a", "goal=2", "=3"],
], ids=lambda words: " ".join(words))
def test_wrong_words_are_told_before_the_master_is_asked(lone_ctl, words):
    done = lone_ctl("policy", *words)
    assert done.returncode == 2 and done.stderr.count("\n") == 1, done
    if words[-1] == "colour=red":
        assert "goal" in done.stderr and "chunk_size" in done.stderr


def test_replicas_are_on_servers_with_the_label(make_cluster):
    cluster = make_cluster(servers=0, master_options=["--goal", "2", "--repair-grace-s", "0", *STEADY],
                           server_options=["--report-interval-ms", "200"])
    for label in ("hdd", "hdd", "hdd,eu", "nvme-gen4,eu", "nvme-gen4"):
        cluster.add_server("--labels", label)
    cluster.wait_servers_up(5)
    assert sorted(server["labels"] for server in cluster.json("servers")) == [
        "hdd", "hdd", "hdd,eu", "nvme-gen4", "nvme-gen4,eu"]
    assert "hdd,eu]" in cluster.ok("servers").text
    cluster.ok("mkdir", "-p", "/fast/deep")
    refused = cluster.fails("policy", "set", "/fast", "label=nvme-gen4", "goal=3").err
    assert "label=nvme-gen4 with goal=3, and 2 chunkservers" in refused and "--force" in refused
    assert cluster.ctl("policy", "set", "/fast", "label=S D").code == 2
    cluster.ok("policy", "set", "/fast", "label=nvme-gen4", "goal=2")
    assert explain(cluster, "/fast/deep")["label"] == ("nvme-gen4", "/fast")
    assert "label=nvme-gen4 from /fast" in cluster.ok("policy", "explain", "/fast/deep").lines
    assert cluster.ok("policy", "get", "/fast").lines == ["goal=2", "label=nvme-gen4"]

    def on(path, servers):
        return all(set(replicas) == set(servers) for replicas in cluster.replicas(path))
    for number in range(5):
        cluster.put_bytes(random_bytes(3 * MIB, number), f"/fast/deep/{number}", "--chunk-size",
                          "1M")
        cluster.wait_replicas_ok(f"/fast/deep/{number}", 2)
        assert on(f"/fast/deep/{number}", cluster.servers[3:])
    # What is there moves when another label is said, and after a restart it still stands.
    cluster.master.restart()
    cluster.wait_servers_up(5)
    cluster.ok("policy", "set", "/fast/deep", "label=eu")
    for number in range(5):
        wait_until(lambda: on(f"/fast/deep/{number}", cluster.servers[2:4]), "it has moved", 30)
    assert cluster.get_bytes("/fast/deep/4") == random_bytes(3 * MIB, 4)
    # One of two is away: written all the same, told, and put right when it is back.
    cluster.servers[2].kill()
    cluster.put_bytes(b"new", "/fast/deep/new")
    assert cluster.servers[3] in cluster.replicas("/fast/deep/new")[0]
    assert "1 chunkserver with it" in cluster.ok("policy", "explain", "/fast/deep").text
    cluster.servers[2].start()
    wait_until(lambda: on("/fast/deep/new", cluster.servers[2:4]), "it has moved", 30)
    wait_until(lambda: cluster.ctl("fsck").code == 0, "all is as it should be", 30)
