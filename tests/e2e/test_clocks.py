"""A wall clock that is wrong, or jumps, destroys nothing."""

import json
import os
import shutil
import subprocess
import time

from cluster import PLAIN_BIN
from daemon import BIN, with_clock
from waiting import wait_until

ALONE = ["--goal", "1", "--min-replicas", "1", "--collect-delay-s", "0"]
DAY_S = 86400


class Clock:
    """The wall clock of the cluster's master. The master is restarted to get it."""

    def __init__(self, cluster, offset="+0"):
        self.path = os.path.join(cluster.folder, "clock")
        self.set(offset)
        env = dict(with_clock(""), FAKETIME_TIMESTAMP_FILE=self.path, FAKETIME_NO_CACHE="1")
        del env["FAKETIME"]
        cluster.master.kill()
        cluster.master.bin, cluster.master.env = PLAIN_BIN or BIN, env
        cluster.master.start()

    def set(self, offset):
        with open(self.path + ".new", "w") as out:
            out.write(offset + "\n")
        os.rename(self.path + ".new", self.path)


def wait_event(cluster, *words):
    def is_there():
        lines = cluster.ok("events").lines
        return any(all(word in line for word in words) for line in lines)
    wait_until(is_there, f"an event with {words}")


def remove(cluster, path):
    cluster.put_bytes(b"precious", path)
    cluster.ok("rm", path)


def await_expiry(cluster):
    """Removes a file that is kept for one second, and waits until it has expired."""
    remove(cluster, "/short/f")
    wait_until(lambda: not cluster.json("trash", "ls", "/short"), "the expiry")


def start(make_cluster):
    cluster = make_cluster(servers=1, master_options=ALONE)
    cluster.ok("mkdir", "/short")
    cluster.ok("policy", "set", "/short", "trash_s=1")
    return cluster


def test_the_trash_outlives_steps_and_a_wrong_start(make_cluster, no_credentials):
    cluster = start(make_cluster)
    remove(cluster, "/before")
    clock = Clock(cluster, "+365d")
    wait_event(cluster, "clock_differs")
    remove(cluster, "/ahead")
    clock.set("-365d")
    wait_event(cluster, "clock_stepped", "by_s=-630", "when=running")
    remove(cluster, "/behind")
    clock.set("+0")
    await_expiry(cluster)
    wait_event(cluster, "by_s=+315")
    for entry in cluster.json("trash", "ls"):
        assert abs(entry["until"] - time.time() - 3 * DAY_S) < 600, entry
    for path in "/before", "/ahead", "/behind":
        cluster.ok("undelete", path)
        assert cluster.get_bytes(path) == b"precious"


def test_what_was_removed_in_the_future_expires_and_hides_no_history(make_cluster, no_credentials):
    cluster = start(make_cluster)
    clock = Clock(cluster, "+365d")
    remove(cluster, "/short/f")
    clock.set("+0")
    wait_event(cluster, "clock_stepped", "by_s=-315")
    wait_until(lambda: not cluster.json("trash", "ls", "/short"), "the expiry")
    wait_until(lambda: cluster.chunk_total() == 0, "the space of the file")
    cluster.ok("ls", "--at", f"@{time.time():.3f}", "/short")


def test_events_outlive_a_step_and_a_restart(make_cluster, no_credentials):
    cluster = start(make_cluster)
    cluster.ok("policy", "set", "/", "events=on")
    clock = Clock(cluster, "-365d")
    cluster.ok("mkdir", "/first")
    lines = cluster.ok("watch", "--no-follow", "--from", "oldest", "/").lines
    cursor = json.loads(lines[-1])["cursor"]
    cluster.ok("mkdir", "/behind")
    clock.set("+0")
    cluster.ok("mkdir", "/corrected")
    Clock(cluster)
    await_expiry(cluster)
    lines = cluster.ok("watch", "--no-follow", "--from", cursor, "/").lines
    assert [json.loads(line)["path"] for line in lines[:2]] == ["/behind", "/corrected"]


def test_a_clock_that_went_back_prolongs_no_maintenance(make_cluster, no_credentials):
    cluster = make_cluster(servers=1)
    cluster.ok("maintenance", cluster.servers[0].addr, "--for", "2s")
    Clock(cluster, "-365d")
    wait_event(cluster, "clock_stepped", "when=start")
    wait_event(cluster, "maintenance_over")


def test_the_newest_backup_is_not_the_one_with_the_latest_time(make_cluster, no_credentials):
    cluster = make_cluster(servers=0)
    backups = os.path.join(cluster.folder, "backups")
    os.mkdir(backups)
    clock = Clock(cluster, "+365d")
    cluster.ok("backup", backups)
    clock.set("+0")
    cluster.ok("mkdir", "/later")
    newest = cluster.ok("backup", backups).text.strip()
    cluster.master.kill()
    shutil.rmtree(cluster.master.data)
    done = subprocess.run(
        [os.path.join(BIN, "gfs-master"), "--data", cluster.master.data, "--restore", backups],
        capture_output=True, text=True, timeout=60)
    assert done.returncode == 0 and newest in done.stderr, done.stderr
    cluster.master.start()
    assert cluster.exists("/later")


def test_a_clock_that_is_ahead_leaves_no_credential_unrevoked(authority):
    authority.user("bob", "--for", "1d")
    authority.user("bob", "--for", "100d")
    done = subprocess.run(
        [os.path.join(PLAIN_BIN or BIN, "gfsctl"), "security", "revoke", authority.path,
         "bob"], env=with_clock("+10d"), capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stderr
    assert authority.run("list", authority.path).count("revoked") == 2
