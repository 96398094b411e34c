"""The trash: what was removed or replaced comes back, or its space does."""

import datetime
import getpass
import json
import os
import socket
import time

import pytest
from cluster import MIB, random_bytes
from waiting import pause, wait_until

FAST = ["--collect-delay-s", "0", "--collect-quarantine-s", "1"]
ALONE = ["--goal", "1", "--min-replicas", "1"]
SERVER_FAST = ["--report-interval-ms", "200"]


def trash(cluster, *path):
    return cluster.json("trash", "ls", *path)


def paths(cluster, *path):
    return [entry["path"] for entry in trash(cluster, *path)]


def chunks_are(cluster, count):
    return sum(server["chunks"] for server in cluster.server_list()) == count


def moment():
    """The master's clock is ours; a tick of it apart, so that each moment is one of its own."""
    pause(0.03)
    now = time.time()
    pause(0.03)
    return ["--at", f"@{now:.3f}"]


def test_what_was_removed_or_replaced_comes_back(make_cluster):
    cluster = make_cluster(servers=2)
    first, second = random_bytes(MIB + 7, 1), random_bytes(3 * MIB, 2)
    cluster.ok("mkdir", "-p", "/d/e")
    cluster.put_bytes(first, "/d/e/f")
    cluster.put_bytes(second, "/d/e/f", "--force", "--chunk-size", "1M")
    cluster.put_bytes(b"moved", "/m")
    cluster.ok("mv", "/m", "/d/g")
    cluster.put_bytes(b"moves onto it", "/m")
    cluster.ok("mv", "/m", "/d/g")
    cluster.ok("rm", "-r", "/d")
    assert paths(cluster) == ["/d/e/f", "/d/g", "/d"]
    assert paths(cluster, "/d/e") == ["/d/e/f", "/d"]
    assert not cluster.exists("/d")

    # The newest of the path is the one that went with its directory.
    cluster.ok("undelete", "/d/e/f", "--to", "/new/place/f")
    assert cluster.get_bytes("/new/place/f") == second
    cluster.ok("undelete", "--to", "/old", "/d/e/f")
    assert cluster.get_bytes("/old") == first
    assert "undelete -r" in cluster.fails("undelete", "/d").err
    cluster.ok("undelete", "-r", "/d")
    assert cluster.ok("ls", "-R", "/d").lines == ["/d:", "e", "g", "", "/d/e:"]
    assert cluster.get_bytes("/d/g") == b"moves onto it"
    assert "--to" in cluster.fails("undelete", "/d/g").err
    cluster.ok("rm", "/d/g")
    cluster.ok("undelete", "/d/g")
    assert cluster.get_bytes("/d/g") == b"moves onto it"
    assert "trash ls" in cluster.fails("undelete", "/d/nothing").err
    assert paths(cluster) == ["/d/g"]

    # A directory that is gone is made again; the file written to, as before.
    cluster.ok("rm", "-r", "--now", "/d")
    cluster.ok("undelete", "/d/g")
    assert cluster.get_bytes("/d/g") == b"moved"
    cluster.put_bytes(b"again", "/d/g", "--force")
    assert cluster.get_bytes("/d/g") == b"again"


def test_the_trash_survives_restarts_and_tells_what_it_holds(no_credentials, make_cluster):
    cluster = make_cluster(servers=1, master_options=["--goal", "1", "--min-replicas", "1"])
    cluster.ok("mkdir", "-p", "/tree/empty")
    for name in range(5):
        cluster.put_bytes(b"x" * 1000, f"/tree/{name}")
    cluster.put_bytes(b"y" * 500, "/single")
    cluster.ok("rm", "/single")
    cluster.ok("rm", "-r", "/tree")
    wanted = {"entries": 2, "files": 6, "directories": 2, "size": 5500}
    before = cluster.json("df")
    assert before["trash"] == wanted
    assert (before["files"], before["directories"]) == (0, 1)
    entries = trash(cluster)
    assert [entry["size"] for entry in entries] == [500, 5000]
    who = f"{getpass.getuser()}@{socket.gethostname()} (127.0.0.1)"
    assert [entry["by"] for entry in entries] == [who, who]
    assert who in cluster.ok("trash", "ls").text
    assert all(entry["until"] - entry["removed"] == 259200 for entry in entries)
    cluster.master.kill()
    cluster.master.start()
    cluster.wait_servers_up(1)
    assert trash(cluster) == entries
    assert cluster.json("df")["trash"] == wanted
    cluster.ok("undelete", "/tree/3")
    assert cluster.json("df")["trash"] == {**wanted, "files": 5, "size": 4500}
    assert cluster.get_bytes("/tree/3") == b"x" * 1000
    assert "trash    4.4 KiB in 5 files" in cluster.ok("df").text


def test_space_comes_back_at_once_by_purge_and_when_its_time_is_over(make_cluster):
    cluster = make_cluster(master_options=[*FAST, "--goal", "1", "--min-replicas", "1"],
                           server_options=SERVER_FAST)
    for name in ("now", "purged", "a/kept"):
        cluster.ok("mkdir", "-p", "/a")
        cluster.put_bytes(random_bytes(MIB), f"/{name}", "--chunk-size", "1M")
    wait_until(lambda: chunks_are(cluster, 3), "three chunks")
    cluster.ok("rm", "--now", "/now")
    wait_until(lambda: chunks_are(cluster, 2), "one is collected")
    cluster.ok("rm", "/purged")
    cluster.ok("rm", "-r", "/a")
    assert cluster.json("trash", "purge", "/purged") == {
        "path": "/purged", "entries": 1, "files": 1, "directories": 0, "size": MIB}
    wait_until(lambda: chunks_are(cluster, 1), "the next is collected")
    assert paths(cluster) == ["/a"]
    cluster.master.kill()
    cluster.master.args += ["--trash-s", "1"]
    cluster.master.start()
    cluster.wait_servers_up(3)
    wait_until(lambda: paths(cluster) == [], "its time is over")
    wait_until(lambda: chunks_are(cluster, 0), "the last is collected")
    assert "trash" in cluster.fails("undelete", "-r", "/a").err


def test_who_has_it_open_reads_on_and_does_not_write_on(make_cluster):
    cluster = make_cluster(servers=1, master_options=["--goal", "1", "--min-replicas", "1"])
    cluster.put_bytes(b"", "/log")
    writer = cluster.popen("append", "--lines", "/log", stdin=-1, stdout=-1, stderr=-1)
    writer.stdin.write(b"first\n")
    writer.stdin.flush()
    wait_until(lambda: cluster.ok("cat", "--records", "/log").out == b"first\n", "it is there")
    cluster.ok("rm", "/log")
    writer.stdin.write(b"second\n")
    assert b"removed" in writer.communicate(timeout=60)[1]
    assert writer.returncode == 1
    cluster.ok("undelete", "/log")
    assert cluster.ok("cat", "--records", "/log").lines[0] == "first"
    cluster.ok("append", "/log", stdin=b"third")
    assert cluster.ok("cat", "--records", "/log").lines[-1] == "third"


def test_without_a_trash_nothing_is_kept(make_cluster):
    cluster = make_cluster(servers=1,
                           master_options=["--trash-s", "0", "--goal", "1", "--min-replicas", "1"])
    cluster.put_bytes(b"1", "/f")
    cluster.ok("rm", "/f")
    assert cluster.ok("--json", "trash", "ls").text == json.dumps([]) + "\n"
    cluster.fails("undelete", "/f")


def test_the_namespace_as_it_was(make_cluster):
    cluster = make_cluster(servers=1, master_options=["--goal", "1", "--min-replicas", "1"])
    wait_until(lambda: cluster.ctl("ls", "--at", f"@{time.time():.3f}", "/").code == 0,
               "the past begins")
    empty = moment()
    cluster.ok("mkdir", "-p", "/d/sub")
    cluster.put_bytes(b"first", "/d/f")
    cluster.put_bytes(b"deep", "/d/sub/g")
    began = moment()
    cluster.put_bytes(b"second", "/d/f", "--force")
    cluster.ok("mv", "/d/sub", "/d/moved")
    changed = moment()
    cluster.ok("rm", "-r", "/d")
    cluster.put_bytes(b"another", "/d")
    now = moment()

    assert cluster.ok("ls", *empty, "/").lines == []
    assert cluster.ok("ls", "-R", *began, "/d").lines == ["/d:", "f", "sub", "", "/d/sub:", "g"]
    assert cluster.ok("ls", "-R", *changed, "/d").lines == ["/d:", "f", "moved", "", "/d/moved:",
                                                            "g"]
    assert cluster.ok("get", *began, "/d/f", "-").out == b"first"
    assert cluster.ok("cat", *changed, "/d/f", "/d/moved/g").out == b"seconddeep"
    assert cluster.ok("cat", *now, "/d").out == b"another"
    assert cluster.json("stat", *began, "/d/f")["size"] == 5
    cluster.fails("stat", *changed, "/d/sub/g")
    cluster.fails("cat", *empty, "/d/f")
    assert "history begins at" in cluster.fails("ls", "--at", "2 days ago", "/").err
    assert "in the future" in cluster.fails("ls", "--at", f"@{time.time() + 1000:.0f}", "/").err
    assert cluster.ctl("ls", "--at", "yesterday-ish", "/").code == 2
    cluster.master.kill()
    cluster.master.start()
    cluster.wait_servers_up(1)
    assert cluster.ok("get", *began, "/d/f", "-").out == b"first"
    iso = datetime.datetime.fromtimestamp(float(began[1][1:]), datetime.timezone.utc)
    at = iso.isoformat(timespec="milliseconds")
    assert cluster.ok("get", "--at", at, "/d/f", "-").out == b"first"
    assert cluster.ok("ls", "--at", "0 seconds ago", "/").lines == ["d"]


def test_bytes_that_were_changed_since_are_not_passed_for_older_ones(make_cluster, folder):
    cluster = make_cluster(servers=1, master_options=["--goal", "1", "--min-replicas", "1"])
    wait_until(lambda: cluster.ctl("ls", "--at", f"@{time.time():.3f}", "/").code == 0,
               "the past begins")
    cluster.ok("append", "/appended", stdin=b"before")
    for name in ("cut", "kept", "replaced"):
        cluster.put_bytes(b"before", f"/{name}")
    pause(0.03)
    then = ["--at", f"@{time.time():.3f}"]
    pause(0.03)
    cluster.ok("append", "/appended", stdin=b"after")
    cluster.ok("truncate", "3", "/cut")
    cluster.put_bytes(b"after", "/replaced", "--force")
    cluster.ok("setgoal", "2", "/kept")
    local = os.path.join(folder, "local")
    for name in ("appended", "cut"):
        for refused in (cluster.fails("get", *then, f"/{name}", local),
                        cluster.fails("cat", *then, f"/{name}")):
            assert f"/{name}: the file was modified after that time" in refused.err, refused
            assert not refused.out, refused
        assert not os.path.exists(local)
        assert "modified since then" in cluster.ok("stat", *then, f"/{name}").text
    for name in ("kept", "replaced"):
        assert cluster.ok("get", *then, f"/{name}", "-").out == b"before"
        assert "modified since" not in cluster.ok("stat", *then, f"/{name}").text
    changed = {entry["name"]: entry["changed_since"] for entry in cluster.json("ls", *then, "/")}
    assert changed == {"appended": True, "cut": True, "kept": False, "replaced": False}
    assert "changed_since" not in cluster.json("stat", "/cut")


def test_a_removed_directory_is_kept_as_long_as_any_part_of_it_asks(make_cluster):
    cluster = make_cluster(servers=1, master_options=ALONE)
    policies = {"/s": 0, "/s/keep": 86400, "/s/p/q/keep": 500, "/s/p/less": 5, "/s/none": None,
                "/month": 2592000, "/above/month": 2592000, "/usual/short": 1000}
    for path, seconds in policies.items():
        cluster.ok("mkdir", "-p", path)
        cluster.put_bytes(b"h", f"{path}/x")
        if seconds is not None:
            cluster.ok("policy", "set", path, f"trash_s={seconds}")
    cluster.ok("rm", "-r", "/s/keep", "/s/p", "/s/none", "/month", "/above", "/usual")
    assert {entry["path"]: entry["until"] - entry["removed"] for entry in trash(cluster)} == {
        "/s/keep": 86400, "/s/p": 500, "/month": 2592000, "/above": 2592000, "/usual": 259200}
    cluster.ok("undelete", "-r", "/s/keep")
    assert cluster.get_bytes("/s/keep/x") == b"h"


def test_a_path_inside_a_removed_tree_is_found_and_not_passed_for_purged(make_cluster):
    cluster = make_cluster(servers=1, master_options=ALONE)
    cluster.ok("mkdir", "-p", "/t/sub")
    cluster.put_bytes(b"old", "/t/sub/x")
    cluster.put_bytes(b"new", "/t/sub/x", "--force")
    cluster.ok("rm", "-r", "/t")
    assert paths(cluster, "/t/sub/x") == ["/t/sub/x", "/t"]
    assert paths(cluster, "/t/sub/y") == paths(cluster, "/tt/sub") == []
    for purged in (1, 0):
        told = cluster.fails("trash", "purge", "/t/sub/x").err
        assert "inside /t, removed as a whole; purge that" in told
        assert ("1 other" in told) == bool(purged)
        assert paths(cluster) == ["/t"]
    cluster.ok("trash", "purge", "/t/sub/y")
    cluster.ok("trash", "purge", "/t")
    assert paths(cluster, "/t/sub/x") == []


def await_the_past(cluster):
    wait_until(lambda: cluster.ctl("ls", "--at", f"@{time.time():.3f}", "/").code == 0,
               "the past begins")


def test_a_directory_that_has_forgotten_names_says_so(make_cluster):
    cluster = make_cluster(servers=1, master_options=ALONE)
    await_the_past(cluster)
    cluster.ok("mkdir", "-p", "/a", "/scratch/keep", "/short")
    for path, seconds in (("/scratch", 0), ("/scratch/keep", 1000), ("/short", 1)):
        cluster.ok("policy", "set", path, f"trash_s={seconds}")
    for path in ("/a/x", "/scratch/f", "/scratch/keep/f", "/short/f"):
        cluster.put_bytes(b"data", path)
    before = moment()
    cluster.ok("mv", "/a/x", "/scratch/x")
    assert cluster.ok("ls", *before, "/a").lines == ["x"]
    cluster.ok("rm", "/scratch/f", "/scratch/keep/f", "/short/f")
    after = moment()
    wait_until(lambda: paths(cluster, "/short") == [], "its time is over")
    # Neither a longer time from now on nor a restart brings the names back.
    cluster.ok("policy", "set", "/scratch", "trash_s=1000")
    for restart in (True, False):
        for command, path in (("ls", "/scratch"), ("ls", "/short"), ("cat", "/short/f")):
            assert "of that directory begins at" in cluster.fails(command, *before, path).err
        assert cluster.ok("ls", *after, "/scratch").lines == ["keep", "x"]
        assert cluster.ok("ls", *before, "/scratch/keep").lines == ["f"]
        assert cluster.ok("cat", *before, "/a/x", "/scratch/keep/f").out == b"datadata"
        if restart:
            cluster.master.kill()
            cluster.master.start()
            cluster.wait_servers_up(1)


def test_what_is_kept_longer_than_the_option_says_can_be_read_as_long(make_cluster):
    cluster = make_cluster(servers=1, master_options=[*ALONE, "--trash-s", "1"])
    cluster.ok("mkdir", "-p", "/long", "/old")
    cluster.ok("policy", "set", "/long", "trash_s=86400")
    cluster.ok("policy", "set", "/old", "trash_s=86400")
    early = moment()
    for path in ("/long/k", "/old/k", "/f"):
        cluster.put_bytes(b"kept", path)
    before = moment()
    cluster.ok("rm", "/long/k", "/old/k")
    cluster.ok("mv", "/old", "/new")
    cluster.ok("rm", "/f")
    wait_until(lambda: paths(cluster, "/f") == [], "the option's time is over")
    assert cluster.ok("cat", *before, "/long/k").out == b"kept"
    for command, when, path in (("cat", before, "/f"), ("cat", before, "/new/k"),
                                ("cat", early, "/long/k"), ("ls", before, "/")):
        assert "begins at" in cluster.fails(command, *when, path).err


def test_a_tree_that_was_removed_file_by_file_comes_back(make_cluster):
    cluster = make_cluster(servers=1, master_options=ALONE)
    cluster.ok("mkdir", "-p", "/u/s", "/uu")
    for path in ("/u/a", "/u/s/b", "/u/live", "/uu/other"):
        cluster.put_bytes(b"old", path)
        cluster.put_bytes(b"new", path, "--force")
    cluster.ok("rm", "/u/a", "/u/s/b", "/uu/other")
    assert cluster.ok("undelete", "-r", "//u/").lines == [
        "restored /u/a", "left in the trash, the name is in use: /u/live", "restored /u/s/b"]
    assert cluster.ok("cat", "/u/a", "/u/s/b", "/u/live").out == b"newnewnew"
    assert not cluster.exists("/uu/other")
    assert "--to" in cluster.fails("undelete", "-r", "/u").err

    cluster.ok("rm", "/u/a", "/u/s/b")
    cluster.ok("rm", "-r", "/u/s", "/u")
    assert "--to" in cluster.fails("undelete", "-r", "/u", "--to", "/uu").err
    assert cluster.ok("ls", "/uu").lines == []
    done = cluster.json("undelete", "-r", "/u", "--to", "/v")
    assert [(entry["to"], entry["restored"]) for entry in done] == [
        ("/v", True), ("/v/a", True), ("/v/live", False), ("/v/s", True), ("/v/s/b", True)]
    assert cluster.ok("cat", "/v/a", "/v/s/b", "/v/live").out == b"newnewnew"
    assert "trash ls" in cluster.fails("undelete", "-r", "/nothing").err

    # A tree that stays in the trash is no success, whatever else came back.
    cluster.ok("rm", "/v/a")
    cluster.ok("rm", "-r", "/v/s")
    cluster.ok("mkdir", "/v/s")
    assert "/v/s" in cluster.fails("undelete", "-r", "/v").err
    assert cluster.get_bytes("/v/a") == b"new"


def test_now_and_purge_do_not_wait_for_the_delay_of_the_others(make_cluster):
    cluster = make_cluster(servers=1, master_options=ALONE, server_options=SERVER_FAST)
    cluster.ok("mkdir", "/scratch", "/tree")
    cluster.ok("policy", "set", "/scratch", "trash_s=0")
    for path in ("/scratch/waits", "/now", "/purged"):
        cluster.put_bytes(b"x", path)
    for path in ("/scratch/long", "/long", "/tree/long"):
        cluster.put_bytes(random_bytes(2 * MIB), path, "--chunk-size", "1M")
    wait_until(lambda: chunks_are(cluster, 9), "all chunks")
    cluster.ok("rm", "/scratch/waits", "/scratch/long", "/purged")
    cluster.ok("rm", "-r", "--now", "/now", "/long", "/tree")
    cluster.ok("trash", "purge")
    wait_until(lambda: chunks_are(cluster, 3), "all but those without a trash are collected")


@pytest.mark.root
def test_the_oldest_trash_goes_when_space_is_short(make_cluster, small_disk):
    cluster = make_cluster(servers=0, master_options=[*FAST, "--goal", "1", "--min-replicas", "1"])
    cluster.add_server("--free-min", "1M", "--write-buffer", "1M", *SERVER_FAST,
                       data=small_disk("160m"))
    cluster.wait_servers_up(1)
    for name in ("oldest", "newer", "kept"):
        cluster.put_bytes(random_bytes(8 * MIB), f"/{name}")
    wait_until(lambda: cluster.json("df")["used"] >= 24 * MIB, "the heartbeat with what is stored")
    for name in ("oldest", "newer"):
        cluster.ok("rm", f"/{name}")
    df = cluster.json("df")
    free = 100 * (df["capacity"] - df["used"]) // df["capacity"]
    cluster.master.kill()
    cluster.master.args += ["--trash-free-min", str(free + 1)]
    cluster.master.start()
    wait_until(lambda: paths(cluster) == ["/newer"], "the oldest is given back")
    assert "event=trash_given_back" in cluster.master.log(1000)
    wait_until(lambda: cluster.chunk_total() == 2, "its chunk is collected")
    cluster.ok("undelete", "/newer")
    assert cluster.get_bytes("/newer") == random_bytes(8 * MIB)


@pytest.mark.root
def test_the_trash_outlasts_a_reboot_of_the_emptiest_server(make_cluster, small_disk):
    cluster = make_cluster(servers=0, master_options=[*FAST, *ALONE, "--balance-margin", "100"])
    options = ["--free-min", "1M", "--write-buffer", "1M"]
    cluster.add_server(*options, data=small_disk("32m"))
    cluster.wait_servers_up(1)
    cluster.put_bytes(random_bytes(12 * MIB), "/f")
    cluster.ok("rm", "/f")
    large = cluster.add_server(*options, data=small_disk("1g"))
    cluster.wait_servers_up(2)
    cluster.ok("set", "trash_free_min", "80")
    large.kill()
    cluster.wait_servers_up(1)
    cluster.ok("mkdir", "/clock")
    cluster.ok("policy", "set", "/clock", "trash_s=2")
    cluster.put_bytes(b"", "/clock/f")
    cluster.ok("rm", "/clock/f")
    wait_until(lambda: "/clock/f" not in paths(cluster), "the master has had time to evict")
    assert paths(cluster) == ["/f"]
    cluster.ok("forget", large.addr)
    wait_until(lambda: paths(cluster) == [], "the space is gone for good")


def test_undelete_does_not_move_a_file_into_a_later_directory_that_is_more_open(make_cluster):
    cluster = make_cluster(servers=1, master_options=ALONE)
    cluster.ok("mkdir", "-p", "/home/notes")
    cluster.ok("chmod", "700", "/home")
    cluster.put_bytes(b"secret", "/home/notes/diary")
    cluster.ok("rm", "/home/notes/diary")
    cluster.ok("rm", "-r", "/home")
    for later in "/home", "/home/notes":
        cluster.ok("mkdir", later)
        assert "fewer users" in cluster.fails("undelete", "/home/notes/diary").err
    assert "fewer users" in cluster.ctl("undelete", "-r", "/home").err
    cluster.ok("chmod", "700", "/home")
    cluster.ok("undelete", "/home/notes/diary")


def test_undelete_says_that_since_has_left_a_directory_empty(make_cluster):
    cluster = make_cluster(servers=1, master_options=ALONE)
    cluster.ok("mkdir", "/repo")
    cluster.put_bytes(b"data", "/repo/f")
    cluster.ok("rm", "/repo/f")
    cluster.ok("rm", "-r", "/repo")
    after = f"@{trash(cluster)[0]['removed'] + 0.002:.3f}"
    done = cluster.ctl("undelete", "-r", "--since", after, "/repo")
    assert done.code == 1 and "leaves out its 1 file" in done.err, done
    cluster.ok("undelete", "-r", "/repo")
    assert cluster.get_bytes("/repo/f") == b"data"
