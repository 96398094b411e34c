"""Reads that masters which follow answer (gfsctl --shadow), as of a moment ago."""

import os
import re
import signal

import pytest

from cluster import random_bytes
from masters import GroupCluster, in_use, wait_refusal
from waiting import wait_until

MIB = 1 << 20


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=3))


def followers(group):
    leader = group.wait_leader()
    return [master for master in group.masters if master is not leader]


def shadow(group, master, *args, oldest=20):
    """What this master alone says."""
    return group.ctl("--master", master.addr, *args, "--shadow", str(oldest))


def test_each_follower_answers_stat_ls_cat_and_get(group, folder):
    data = random_bytes(5 * MIB)
    group.ok("mkdir", "/d")
    group.put_bytes(data, "/d/f", "--chunk-size", "1M")
    for master in followers(group):
        def has_all(master=master):
            result = shadow(group, master, "cat", "/d/f")
            return result.code == 0 and result.out == data and result
        told = wait_until(has_all, f"{master.name} knows the file and where it is", 30)
        assert re.search(r"as of 0*\d+\.\d{3} s ago, from a follower", told.err)
        assert shadow(group, master, "ls", "/d").lines == ["f"]
        for words in (["--shadow", "ls", "/d"], ["ls", "--shadow", "/d"], ["--shadow=20", "ls", "/d"]):
            result = group.ctl("--master", master.addr, *words)
            assert result.lines == ["f"] and "from a follower" in result.err, result
        assert group.ctl("--shadow", "rm", "/d/f").code == 2
        assert str(len(data)) in shadow(group, master, "stat", "/d/f").text
        local = os.path.join(folder, "copy")
        assert shadow(group, master, "get", "/d/f", local).code == 0
        with open(local, "rb") as file:
            assert file.read() == data
        gone = shadow(group, master, "stat", "/d/none")
        assert gone.code == 1 and "no such file" in gone.err
        # Who does not ask for it is sent to the leader.
        assert "from a follower" not in group.ok("stat", "/d/f").err


def test_reads_go_on_without_a_majority_until_they_would_be_too_old(group):
    group.ok("mkdir", "/a")
    stays, other = followers(group)
    wait_until(lambda: shadow(group, stays, "ls", "/").lines == ["a"], "it follows", 30)
    other.kill()  # first, so that the two cannot elect one of them
    next(master for master in group.masters if master not in (stays, other)).kill()
    assert group.ctl("ls", "/", "--shadow", "600").lines == ["a"]

    def is_refused():
        result = group.ctl("--timeout", "3", "ls", "/", "--shadow", "0.5")
        return result.code == 1 and "too far behind" in result.err and result.err
    assert re.search(r"\d+ ms old, and the limit is 500\b",
                     wait_until(is_refused, "a clear error", 20))
    for master in group.masters:
        if not master.is_alive():
            master.start()
    group.wait_leader()


@pytest.mark.parametrize("stopped", ["leader", "follower"])
def test_a_master_that_stands_still_does_not_hide_that_another_is_behind(group, stopped):
    group.ok("mkdir", "/a")
    leader = group.wait_leader()
    stays, other = followers(group)
    wait_until(lambda: shadow(group, stays, "ls", "/").lines == ["a"], "it follows", 30)
    still, dead = (leader, other) if stopped == "leader" else (other, leader)
    still.signal(signal.SIGSTOP)
    dead.kill()
    try:
        wait_until(lambda: "too far behind" in shadow(group, stays, "--timeout", "1", "ls", "/",
                                                      oldest=1).err, "it is too old", 20)
        wait_refusal(group, "too far behind", "--shadow=1", "--timeout", "2", "ls", "/")
    finally:
        still.signal(signal.SIGCONT)
    dead.start()
    group.wait_whole()


def test_a_new_leader_knows_where_chunks_are(group):
    """Before any report to it has ended: it was told while it followed."""
    data = random_bytes(4 * MIB)
    group.put_bytes(data, "/f", "--chunk-size", "1M")
    for master in followers(group):
        wait_until(lambda master=master: shadow(group, master, "cat", "/f").out == data,
                   "it knows where the file is", 30)
    group.wait_leader().kill()
    assert group.get_bytes("/f") == data
    group.put_bytes(data, "/g")
    assert group.get_bytes("/g") == data
    next(master for master in group.masters if not master.is_alive()).start()
    group.wait_whole()


def test_without_leader_lease_each_read_is_confirmed_by_a_majority(folder):
    cluster = GroupCluster(os.path.join(folder, "asked"), servers=0,
                           master_options=["--leader-lease=false"])
    try:
        cluster.start()
        leader = cluster.wait_leader()
        cluster.ok("mkdir", "/a")
        assert cluster.ok("ls", "/").lines == ["a"]
        others = [master for master in cluster.masters if master is not leader]
        for master in others:
            master.signal(signal.SIGSTOP)
        # Its lease lasts for a moment still: that is not what counts.
        assert cluster.ctl("--master", leader.addr, "--timeout", "1", "ls", "/").code == 1
        for master in others:
            master.signal(signal.SIGCONT)
        cluster.wait_leader()
        assert cluster.ok("ls", "/").lines == ["a"]
        assert not cluster.finish()
    finally:
        cluster.kill_all()
