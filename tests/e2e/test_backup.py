"""The master's metadata is written to a backup, lost, and restored."""

import os
import shutil
import subprocess

import pytest

from cluster import MIB, random_bytes
from daemon import BIN, Daemon
from waiting import SLOW, wait_until

FAST = ["--collect-delay-s", "0", "--collect-quarantine-s", "1"]
SERVER_FAST = ["--report-interval-ms", "200"]
GFS_MASTER = os.path.join(BIN, "gfs-master")


def master(*args, stdin=b""):
    if Daemon.credentials:
        args += ("--credential", Daemon.credentials["gfs-master"])
    return subprocess.run([GFS_MASTER, *args], input=stdin, capture_output=True, timeout=30 * SLOW)


def refused(*args, stdin=b""):
    done = master(*args, stdin=stdin)
    err = done.stderr.decode()
    assert done.returncode == 1 and err.count("\n") == 1, (done.returncode, err)
    return err


def ended_well(*args, stdin=b""):
    done = master(*args, stdin=stdin)
    assert done.returncode == 0, done.stderr
    return done.stdout


def lose_master(cluster):
    cluster.master.kill()
    shutil.rmtree(cluster.master.data)


def backup_file(cluster):
    """A backup in a directory of its own."""
    folder = os.path.join(cluster.folder, "backups")
    os.makedirs(folder, exist_ok=True)
    name = cluster.ok("backup", folder).text.strip()
    assert os.path.dirname(name) == folder
    assert not [left for left in os.listdir(folder) if left.endswith(".part")]
    return name


def test_a_lost_master_is_restored_from_a_backup(make_cluster):
    cluster = make_cluster(master_options=FAST, server_options=SERVER_FAST)
    cluster.ok("mkdir", "-p", "/d/e")
    data = random_bytes(3 * MIB)
    cluster.put_bytes(data, "/d/e/f", "--chunk-size", "1M", "--goal", "2")
    cluster.put_bytes(b"small", "/small")
    cluster.ok("snapshot", "/d", "/copy")
    before = cluster.ok("ls", "-lR", "/").text
    cluster.ok("touch", "/later-than-nothing")
    cluster.ok("rm", "/later-than-nothing")
    name = backup_file(cluster)
    wait_until(lambda: {"backup_begun", "backup_ended"} <=
               {event["event"] for event in cluster.json("events")}, "the backup's events")
    lose_master(cluster)
    ended_well("--data", cluster.master.data, "--restore", os.path.dirname(name))
    cluster.master.start()
    cluster.wait_servers_up(3)
    assert cluster.ok("ls", "-lR", "/").text == before
    assert cluster.get_bytes("/d/e/f") == data
    assert cluster.get_bytes("/copy/e/f") == data
    assert cluster.get_bytes("/small") == b"small"
    cluster.put_bytes(b"new", "/new")
    assert cluster.get_bytes("/new") == b"new"


def test_what_came_after_the_backup_is_kept_until_it_is_given_up(make_cluster):
    cluster = make_cluster(master_options=FAST, server_options=SERVER_FAST)
    cluster.put_bytes(b"old", "/old")
    orphans = cluster.json("orphans")
    assert not orphans["kept"] and orphans["namespace_from"] == "its own past"
    name = backup_file(cluster)
    cluster.put_bytes(b"unknown to the backup", "/lost")
    cluster.ok("touch", "/log")
    lose_master(cluster)
    ended_well("--data", cluster.master.data, "--restore", name)
    cluster.master.start()
    cluster.wait_servers_up(3)
    assert not cluster.exists("/lost")
    wait_until(lambda: cluster.json("orphans")["replicas"] == 3, "the orphans are reported")
    # Handles given out now are others than those which the lost master may have given out.
    for number in range(3):
        cluster.put_bytes(b"new", f"/new{number}")
    cluster.master.restart()
    cluster.wait_servers_up(3)
    wait_until(lambda: cluster.json("orphans")["replicas"] == 3, "the orphans are reported")
    assert cluster.json("orphans")["kept"]
    wait_until(lambda: cluster.chunk_total() == 3 + 3 + 9, "all replicas, and the orphans")

    def advice():
        return {hint["check"]: hint["next"] for hint in cluster.ctl("--json", "status").json()["hints"]}
    assert advice()["orphans_kept"].endswith("gfsctl orphans give-up")
    assert not cluster.ok("--json", "orphans", "give-up").json()["kept"]
    assert "orphans_kept" not in advice()
    wait_until(lambda: cluster.chunk_total() == 3 + 9, "the orphans are deleted", 30)
    assert cluster.get_bytes("/old") == b"old"
    assert cluster.get_bytes("/new2") == b"new"


def test_a_replica_left_behind_after_the_backup_is_not_believed(make_cluster):
    cluster = make_cluster(server_options=SERVER_FAST)
    cluster.ok("touch", "/log")
    cluster.ok("append", "/log", stdin=b"first")
    name = backup_file(cluster)
    cluster.servers[0].kill()
    cluster.ok("append", "/log", stdin=b"second")
    lose_master(cluster)
    ended_well("--data", cluster.master.data, "--restore", name)
    cluster.master.start()
    cluster.servers[0].start()
    cluster.wait_servers_up(3)
    wait_until(lambda: cluster.replicas("/log", "stale") == [[cluster.servers[0]]],
               "the replica that was left behind is stale")
    wait_until(lambda: len(cluster.replicas("/log")[0]) == 2, "the other two are good")
    assert cluster.ok("cat", "--records", "/log").text == "first\nsecond\n"
    cluster.ok("append", "/log", stdin=b"third")
    assert "third" in cluster.ok("cat", "--records", "/log").text


def test_pipes_a_stopped_master_and_a_running_one(make_cluster):
    cluster = make_cluster()
    cluster.put_bytes(b"x", "/f")
    by_ctl = cluster.ok("backup", "-").out
    running = ended_well("--data", cluster.master.data, "--listen", cluster.master.addr,
                         "--backup", "-")
    # A backup is an event, which the next one has.
    assert abs(len(by_ctl) - len(running)) < 1000
    cluster.master.terminate()
    stopped = ended_well("--data", cluster.master.data, "--backup", "-")
    assert abs(len(stopped) - len(running)) < 1000
    for number, stream in enumerate((by_ctl, running, stopped)):
        shutil.rmtree(cluster.master.data)
        ended_well("--data", cluster.master.data, "--restore", "-", stdin=stream)
        cluster.master.start()
        cluster.wait_servers_up(3)
        assert cluster.get_bytes("/f") == b"x", number
        cluster.master.kill()


@pytest.mark.parametrize("harm", ["cut", "flipped", "swapped", "no backup", "nothing"])
def test_a_damaged_backup_restores_nothing(make_cluster, harm):
    cluster = make_cluster(servers=1)
    cluster.ok("mkdir", "-p", "/a/b")
    stream = bytearray(cluster.ok("backup", "-").out)
    target = os.path.join(cluster.folder, "restored")
    if harm == "cut":
        del stream[-1:]
    elif harm == "flipped":
        stream[len(stream) // 2] ^= 1
    elif harm == "swapped":
        stream[:64] = cluster.ok("backup", "-").out[:64]
    elif harm == "no backup":
        stream = bytearray(b"#" * 100)
    else:
        stream = bytearray()
    assert "nothing was restored" in refused("--data", target, "--restore", "-",
                                             stdin=bytes(stream))
    # No master begins anew where half a restore lies; a whole one may follow.
    if harm in ("cut", "flipped", "swapped"):
        assert master("--data", target, "--listen", "127.0.0.1:0").returncode == 1
    ended_well("--data", target, "--restore", "-", stdin=cluster.ok("backup", "-").out)


def test_backups_that_were_made_leave_room_for_others(make_cluster):
    cluster = make_cluster(servers=0)
    for _ in range(10):
        assert cluster.ok("backup", "-").out.startswith(b"GFSBACKU")


def test_a_directory_that_has_metadata_is_left_alone(make_cluster):
    cluster = make_cluster(servers=1)
    cluster.ok("mkdir", "/a")
    name = backup_file(cluster)
    cluster.ok("mkdir", "/b")
    assert "has metadata" in refused("--data", cluster.master.data, "--restore", name)
    assert "holds other files" in refused("--data", os.path.dirname(name), "--restore", name)
    other = make_cluster(servers=1)
    other.master.terminate()
    os.rename(os.path.join(other.master.data, "meta"), os.path.join(other.folder, "unmounted"))
    assert "belongs to another cluster" in refused("--data", other.master.data, "--restore", name)
    empty = os.path.join(cluster.folder, "empty")
    os.mkdir(empty)
    assert "no backup is in" in refused("--data", os.path.join(cluster.folder, "new"),
                                        "--restore", empty)
    assert not os.path.exists(os.path.join(cluster.folder, "new"))
    assert "give an existing directory" in cluster.fails("backup", os.path.join(empty, "missing")).err
    assert cluster.ok("ls", "/").lines == ["a", "b"]
