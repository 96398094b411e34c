"""The master's directory is lost without a backup: chunkservers know enough to make it anew."""

import contextlib
import json
import os
import shutil

import wire
from cluster import MIB, random_bytes
from test_backup import backup_file, ended_well
from waiting import wait_until

FAST = ["--collect-delay-s", "0", "--collect-quarantine-s", "1"]
SERVER_FAST = ["--report-interval-ms", "200"]
REBUILD = ["--rebuild-from-chunkservers", "--rebuild-wait-s"]


def wait_told(cluster):
    def told():
        state = cluster.json("rebuild")
        return state["waiting"] == 0 and not state["telling_all"]
    wait_until(told, "chunkservers know the namespace", 30)


def lose_master(cluster):
    cluster.master.kill()
    shutil.rmtree(cluster.master.data)


def skip_epoch(cluster):
    with open(os.path.join(cluster.master.data, "EPOCH"), "r+") as file:
        epoch = int(file.read())
        file.seek(0)
        file.write(f"{epoch + 1}\n")


def begin_rebuild(cluster, wait_s):
    cluster.master.args += REBUILD + [str(wait_s)]
    cluster.master.start()


def wait_serving(cluster, servers):
    """Until the master serves as usual; the report of the rebuild."""
    wait_until(lambda: cluster.ctl("--timeout", "2", "df").code == 0, "the master serves", 30)
    for option in REBUILD:
        cluster.master.args.remove(option)
    cluster.master.args.pop()
    cluster.wait_servers_up(servers)
    with open(os.path.join(cluster.master.data, "REBUILD-REPORT")) as file:
        return json.load(file)


def rebuild(cluster):
    """From all chunkservers, however late one of them comes."""
    begin_rebuild(cluster, 600)

    def all_have_told():
        state = cluster.json("rebuild")
        return not state["rebuilding"] or state["servers_done"] == len(cluster.servers)
    wait_until(all_have_told, "all chunkservers have told all", 30)
    cluster.ctl("rebuild", "go")  # refused if it has not waited for more
    return wait_serving(cluster, len(cluster.servers))


def tree_of(cluster):
    """Everything that a user sees of the namespace, but times of directories' change."""
    found = {}
    for line in cluster.ok("--json", "ls", "-R", "/").json():
        found[line["path"]] = {key: line[key] for key in
                               ("type", "size", "goal", "mode", "uid", "gid", "inode")
                               if key in line}
    return found


def test_a_restarted_master_does_not_call_its_copies_complete_too_early(cluster):
    wait_told(cluster)
    for server in cluster.servers:
        server.kill()
    cluster.ok("mkdir", "/late")
    cluster.master.restart()
    assert cluster.json("rebuild")["telling_all"]
    for server in cluster.servers:
        server.start()
    wait_told(cluster)
    lose_master(cluster)
    rebuild(cluster)
    assert cluster.ok("ls", "/").lines == ["late"]


def test_a_namespace_comes_back_from_chunkservers(make_cluster):
    cluster = make_cluster(servers=4, master_options=FAST, server_options=SERVER_FAST)
    data = random_bytes(3 * MIB)
    cluster.ok("mkdir", "-p", "/old/deep/er")
    cluster.put_bytes(data, "/old/deep/er/f", "--chunk-size", "1M", "--goal", "2")
    cluster.put_bytes(b"removed", "/old/removed")
    cluster.put_bytes(b"first", "/old/replaced")
    wait_told(cluster)
    # Most of it happens after the first telling: renames, copies, holes, removal, attributes.
    cluster.ok("mv", "/old", "/new")
    cluster.ok("snapshot", "/new/deep", "/copy")
    cluster.ok("rm", "/new/removed")
    cluster.put_bytes(b"second", "/new/replaced", "--force")
    cluster.ok("setgoal", "2", "/copy")
    cluster.put_bytes(b"holes", "/holes", "--chunk-size", "1M")
    cluster.ok("truncate", str(100 * MIB), "/holes")
    cluster.ok("touch", "/log")
    cluster.ok("append", "--lines", "/log", stdin=b"one\ntwo\n")
    cluster.ok("mkdir", "/empty")
    before = tree_of(cluster)
    wait_told(cluster)
    lose_master(cluster)
    report = rebuild(cluster)
    assert tree_of(cluster) == before
    assert report["names_unknown"] == 0 and report["chunks_lost"] == 0, report
    assert report["files"] == 5, report
    assert cluster.get_bytes("/new/deep/er/f") == data
    assert cluster.get_bytes("/copy/er/f") == data
    assert cluster.get_bytes("/new/replaced") == b"second"
    assert cluster.get_bytes("/holes") == b"holes" + bytes(100 * MIB - 5)
    assert cluster.ok("cat", "--records", "/log").text == "one\ntwo\n"
    cluster.ok("undelete", "/new/removed")
    assert cluster.get_bytes("/new/removed") == b"removed"
    # It is a master like any other: it takes writes, also to what is shared, and starts again.
    cluster.ok("append", "/log", stdin=b"three")
    cluster.put_bytes(b"new", "/new/file")
    assert cluster.json("orphans")["namespace_from"] == "chunkservers"
    cluster.master.restart()
    cluster.wait_servers_up(4)
    names = [event["event"] for event in cluster.json("events")]
    assert names.count("metadata_rebuilt") == 1, names  # at the first start only
    assert cluster.get_bytes("/new/file") == b"new"
    assert cluster.ok("cat", "--records", "/log").lines[-1] == "three"


def test_what_directories_and_operators_said_holds_after_a_rebuild(make_cluster):
    cluster = make_cluster(server_options=SERVER_FAST)
    cluster.ok("mkdir", "-p", "/q/deep")
    said = ("goal=2", "quota_bytes=1M", "quota_files=4", "trash_s=0", "chunk_size=1M", "racks=1")
    cluster.ok("policy", "set", "/q", *said)
    cluster.ok("policy", "set", "/q/deep", "quota_files=1")
    cluster.put_bytes(b"abc", "/q/deep/f")
    cluster.ok("set", "heat_reads_s", "4321")
    cluster.ok("maintenance", cluster.servers[2].addr, "--for", "1h")
    before = [cluster.json("policy", "explain", path) for path in ("/", "/q", "/q/deep")]
    wait_told(cluster)
    lose_master(cluster)
    report = rebuild(cluster)
    assert report["policies"] == 2 and report["policies_dropped"] == 0, report
    assert [cluster.json("policy", "explain", path) for path in ("/", "/q", "/q/deep")] == before
    cluster.put_bytes(b"abc", "/q/g")
    stat = cluster.json("stat", "/q/g")
    assert (stat["goal"], stat["chunk_size"]) == (2, MIB)
    assert "quota" in cluster.fails("touch", "/q/deep/another").err
    cluster.ok("rm", "/q/g")
    assert cluster.json("trash", "ls") == []
    options = {option["name"]: option["value"] for option in cluster.json("options")}
    assert options["heat_reads_s"] == "4321"
    duties = [server["duty"] for server in cluster.json("servers")]
    assert sorted(duties) == ["in service", "in service", "maintenance"], duties


def test_a_chunkserver_of_the_first_release_is_sent_no_metadata(make_cluster):
    """It names no storage backend, and would close the connection on the unknown request."""
    cluster = make_cluster(master_options=["--dead-missed", "1000"])
    with contextlib.closing(wire.Peer(cluster.master.port, wire.ROLE_CHUNKSERVER)) as old:
        old.register(data_log=b"")
        cluster.ok("mkdir", "-p", *(f"/d/{number}" for number in range(20)))
        wait_told(cluster)
        old.call(wire.PING, b"")
        assert {kind for _, kind, _ in old.asked} <= {wire.PING}


class Facts:
    """What chunkservers were told until now; they know no more after forget_since()."""

    def __init__(self, cluster):
        self.dirs = [os.path.join(server.data, "facts") for server in cluster.servers]
        self.servers = cluster.servers
        for server, path in zip(self.servers, self.dirs):
            server.kill()
            shutil.copytree(path, path + ".then")
        for server in self.servers:
            server.spawn()
        cluster.wait_servers_up(len(self.servers))

    def forget_since(self):
        for server, path in zip(self.servers, self.dirs):
            server.kill()
            shutil.rmtree(path)
            os.rename(path + ".then", path)
        for server in self.servers:
            server.spawn()


def test_what_was_acknowledged_and_not_told_is_there(make_cluster):
    cluster = make_cluster(server_options=SERVER_FAST)
    cluster.ok("touch", "/log")
    cluster.ok("append", "--lines", "/log", stdin=b"one\n")
    cluster.put_bytes(b"whole", "/other")
    wait_told(cluster)
    facts = Facts(cluster)
    cluster.ok("append", "--lines", "/log", stdin=b"two\nthree\n")
    size = cluster.json("stat", "/log")["size"]
    lose_master(cluster)
    facts.forget_since()
    report = rebuild(cluster)
    assert cluster.ok("cat", "--records", "/log").text == "one\ntwo\nthree\n"
    stat = cluster.json("stat", "/log")
    assert stat["size"] == size
    assert report["chunks_longer_than_told"] == 1, report
    assert report["inodes_longer_than_told"] == [str(stat["inode"])], report
    assert cluster.get_bytes("/other") == b"whole"


def test_two_of_five_servers_are_lost_with_the_master(make_cluster):
    cluster = make_cluster(servers=5, server_options=SERVER_FAST)
    for number in range(10):
        cluster.ok("mkdir", f"/d{number}")
        cluster.put_bytes(random_bytes(1000, number), f"/d{number}/f")
    wait_told(cluster)
    for server in cluster.servers[:2]:
        server.kill()
    lose_master(cluster)
    begin_rebuild(cluster, 600)
    wait_until(lambda: cluster.json("rebuild")["servers_done"] == 3, "three have told all")
    assert cluster.json("rebuild")["rebuilding"]
    wait_until(lambda: "being rebuilt" in cluster.fails("--timeout", "1", "ls", "/").err, "the reason")
    cluster.ok("rebuild", "go")
    report = wait_serving(cluster, 3)
    assert report["names_unknown"] == 0 and report["chunks_lost"] == 0, report
    for number in range(10):
        assert cluster.get_bytes(f"/d{number}/f") == random_bytes(1000, number)
    assert "is not being rebuilt" in cluster.fails("rebuild", "go").err


def test_chunks_that_nobody_was_told_of_are_kept(make_cluster):
    cluster = make_cluster(master_options=FAST, server_options=SERVER_FAST)
    cluster.put_bytes(b"known", "/known")
    wait_told(cluster)
    for server in cluster.servers:
        server.kill()
        shutil.rmtree(os.path.join(server.data, "facts"))
    lose_master(cluster)
    for server in cluster.servers:
        server.spawn()
    report = rebuild(cluster)
    assert report["chunks_of_no_file"] == 1 and report["files"] == 0, report
    assert cluster.ok("ls", "/").text == ""
    wait_until(lambda: cluster.json("orphans")["replicas"] == 3, "the orphans are reported")
    cluster.put_bytes(b"another", "/another")
    assert cluster.get_bytes("/another") == b"another"
    wait_until(lambda: cluster.chunk_total() == 6, "the servers tell of all chunks")
    assert cluster.json("orphans")["replicas"] == 3
    cluster.ok("orphans", "give-up")
    wait_until(lambda: cluster.chunk_total() == 3, "the orphans are deleted", 30)


def test_files_that_were_given_up_after_a_restore_do_not_come_back(make_cluster):
    cluster = make_cluster(master_options=FAST, server_options=SERVER_FAST)
    cluster.put_bytes(b"old", "/old")
    backup = backup_file(cluster)
    cluster.put_bytes(b"late", "/late")
    wait_told(cluster)
    lose_master(cluster)
    ended_well("--data", cluster.master.data, "--restore", backup)
    cluster.master.start()
    cluster.wait_servers_up(3)
    wait_until(lambda: cluster.json("orphans")["replicas"] == 3, "the orphans are reported")
    wait_told(cluster)
    cluster.ok("orphans", "give-up")
    wait_until(lambda: cluster.chunk_total() == 3, "the orphans are deleted", 30)
    wait_told(cluster)
    lose_master(cluster)
    rebuild(cluster)
    assert cluster.ok("ls", "/").lines == ["old"]


def test_what_is_told_again_replaces_what_was_told_before(make_cluster):
    """Removed files do not come back, however often the master and the servers were restarted."""
    cluster = make_cluster(server_options=SERVER_FAST)
    cluster.ok("mkdir", "/d")
    for number in range(3):
        cluster.put_bytes(b"x", f"/d/{number}")
    wait_told(cluster)
    cluster.servers[2].kill()
    cluster.ok("rm", "/d/0")
    cluster.ok("mv", "/d/1", "/d/renamed")
    cluster.master.restart()
    cluster.servers[2].start()
    cluster.wait_servers_up(3)
    wait_told(cluster)
    lose_master(cluster)
    # Only the one that was away.
    for server in cluster.servers[:2]:
        server.kill()
    begin_rebuild(cluster, 1)
    report = wait_serving(cluster, 1)
    assert cluster.ok("ls", "/d").lines == ["2", "renamed"]
    assert report["names_unknown"] == 0, report


def test_what_was_removed_while_a_server_was_away_is_not_silently_back(make_cluster):
    cluster = make_cluster(servers=4, server_options=SERVER_FAST)
    cluster.ok("mkdir", "-p", "/old/deep")
    cluster.ok("mkdir", "/d")
    cluster.put_bytes(b"removed", "/old/deep/f")
    for number in range(8):
        cluster.put_bytes(b"x", f"/d/{number}")
    wait_told(cluster)
    cluster.servers[3].kill()
    cluster.ok("rm", "-r", "--now", "/old")
    for number in range(4):
        cluster.ok("rm", "--now", f"/d/{number}")
    cluster.ok("mv", "/d/4", "/d/moved")
    # All is told anew, and what is gone is forgotten.
    cluster.master.kill()
    skip_epoch(cluster)
    cluster.master.start()
    cluster.wait_servers_up(3)
    wait_told(cluster)
    lose_master(cluster)
    cluster.servers[3].spawn()
    report = rebuild(cluster)
    assert cluster.ok("ls", "/d").lines == ["5", "6", "7", "moved"]
    assert cluster.ctl("stat", "/old").code == 1
    assert report["servers_behind"] == 1, report
    assert 0 < report["maybe_removed"] <= 7, report
    # Directories that only their doubtful entries tell of are made for these, and are there, too.
    assert int(cluster.json("stat", "/lost+found")["mode"], 8) == 0o700
    found = cluster.ok("ls", "/lost+found").lines
    assert len(found) == report["names_unknown"], report
    # Afterwards that server is told all, too, and is as good as any.
    cluster.ok("rm", "-r", "--now", "/lost+found")


def test_a_directory_with_metadata_is_not_rebuilt(make_cluster):
    cluster = make_cluster(servers=1)
    cluster.ok("mkdir", "/a")
    cluster.master.kill()
    cluster.master.args += REBUILD + ["1"]
    cluster.master.spawn()
    assert cluster.master.wait() == 1
    assert "has metadata already" in cluster.master.log()
    del cluster.master.args[-3:]
    cluster.master.start()
    cluster.wait_servers_up(1)
    assert cluster.ok("ls", "/").lines == ["a"]
