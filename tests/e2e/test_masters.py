"""Who keeps the metadata: gfsctl masters, and a group of masters."""

import os
import re
import shutil
import signal
import subprocess

import pytest

from daemon import BIN
from masters import GroupCluster, in_use, wait_refusal
from released import VERSION
from test_python_inodes import gfs
from waiting import SLOW, wait_until


def test_the_only_master_is_its_leader(cluster):
    (master,) = cluster.json("masters")
    assert master["index"] >= 1
    del master["index"]
    assert master == {"id": "", "addr": cluster.master.addr, "role": "leader", "term": 0, "lag": 0,
                      "age_ms": 0, "state": "up", "version": VERSION}
    head, line = cluster.ok("masters").lines
    assert head.split() == ["ID", "ADDR", "ROLE", "TERM", "INDEX", "LAG", "AGE_MS", "STATE"]
    assert line.split()[:3] == ["-", cluster.master.addr, "leader"]


@pytest.fixture
def group(folder):
    """Three masters, no chunkserver."""
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=0))


def names(group):
    return group.ok("ls", "/").lines


def test_names_outlive_one_master_after_the_other(group):
    group.ok("mkdir", "/a")
    first = group.wait_leader()
    first.kill()
    group.ok("mkdir", "/b")
    assert names(group) == ["a", "b"]
    first.start()
    group.wait_whole()
    # The one that was away has what happened meanwhile: it is asked when the others are gone in turn.
    second = group.wait_leader()
    assert second is not first
    second.kill()
    group.ok("mkdir", "/c")
    second.start()
    group.wait_whole()
    kept = names(group)
    assert len(kept) == 3
    # All at once, as by a power cut of the room.
    for master in group.masters:
        master.kill()
    for master in group.masters:
        master.start()
    group.wait_leader()
    assert names(group) == kept


def test_without_a_majority_an_error_says_who_is_missing(group):
    group.ok("mkdir", "/a")
    group.wait_whole()  # a master knows by then which cluster it is of, also after it began anew
    leader = group.wait_leader()
    others = [master for master in group.masters if master is not leader]
    # Only a client that is connected already gets as far as a request, and so hears the reason.
    with gfs.connect(group.master.addr, timeout_ms=5000) as fs:
        for master in others:
            master.kill()
        wait_until(lambda: "role=candidate" in leader.log(200).partition("event=leads_no_more")[2],
                   "it has restarted, and looks for votes")
        with pytest.raises(OSError, match="no majority of masters: 1 of 3 are up") as raised:
            fs.mkdir("/b")
    late = wait_refusal(group, "no master leads", "--timeout", "2", "mkdir", "/b")
    for master in others:
        assert master.addr in str(raised.value) and master.addr in late
    others[0].start()
    group.ok("mkdir", "/c")
    assert {"a", "c"} <= set(names(group))


def test_a_leader_that_stood_still_begins_anew(group):
    group.ok("mkdir", "/a")
    leader = group.wait_leader()
    leader.signal(signal.SIGSTOP)
    others = [master for master in group.masters if master is not leader]
    new = group.wait_leader(others)
    assert new is not leader
    group.ok("mkdir", "/b")
    # It is stopped in the belief that it leads: what it is asked then, it must not answer from memory.
    asked = subprocess.Popen([os.path.join(BIN, "gfsctl"), "--master", leader.addr, "--timeout", "5",
                              "stat", "/b"], stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    leader.signal(signal.SIGCONT)
    group.wait_whole()
    wait_until(lambda: "event=leads_no_more" in leader.log(200), "it knows that it leads no more")
    assert b"no such file" not in asked.communicate(timeout=20 * SLOW)[1]
    assert len(names(group)) == 2


def test_emptied_masters_do_not_outvote_the_one_that_has_the_data(group):
    group.ok("mkdir", "/a")
    group.wait_whole()
    survivor, *emptied = group.masters
    for master in group.masters:
        master.kill()
    for master in emptied:
        shutil.rmtree(master.data)
        master.start()
    wait_until(lambda: all("group_waits" in master.log(50) for master in emptied), "both waiting")
    survivor.start()
    wait_until(lambda: all("group_refused" in master.log(50) for master in emptied), "both refused")
    wait_until(lambda: {m["addr"] for m in group.master_list(survivor) if m["role"] == "new"} ==
               {master.addr for master in emptied}, "both are listed as new")
    wait_refusal(group, "no master leads", "--timeout", "1", "ls", "/")
    for master in emptied:
        assert "does not know this data directory" in master.log(50)


def refused(*args):
    done = subprocess.run([os.path.join(BIN, "gfs-master"), *args], capture_output=True, text=True,
                          timeout=30 * SLOW)
    assert done.returncode == 1, done
    return done.stderr


def test_what_is_no_group_is_refused(folder, group):
    peers = group.master.addr
    other = os.path.join(folder, "other")
    assert "is not among them" in refused("--data", other, "--listen", "127.0.0.1:1", "--peers", peers)
    assert "3, 5, 7 or 9" in refused("--data", other, "--listen", "127.0.0.1:1",
                                     "--peers", "127.0.0.1:1,127.0.0.1:2")
    assert "names the others" in refused("--data", other, "--listen", "127.0.0.1:1",
                                         "--join", "127.0.0.1:1")
    assert not os.path.exists(os.path.join(other, "raft"))
    assert re.fullmatch("[0-9a-f]{16}", group.wait_list()[0]["id"])
