"""Masters that follow keep the metadata in memory, so that the next leader serves at once."""

import os
import re
import signal

import pytest

from cluster import random_bytes
from masters import GroupCluster, in_use
from waiting import wait_until

MIB = 1 << 20


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=3))


def change_much(group, turn):
    """One of most things that the log can say."""
    top = f"/t{turn}"
    group.ok("mkdir", "-p", f"{top}/deep/er")
    group.put_bytes(random_bytes(3 * MIB, turn), f"{top}/long", "--chunk-size", "1M")
    group.put_bytes(b"short", f"{top}/short")
    group.put_bytes(b"", f"{top}/short", "--force")
    group.ok("snapshot", top, f"/s{turn}")
    group.ok("truncate", str(MIB + 5), f"/s{turn}/long")
    group.ok("append", f"{top}/short", stdin=b"more")
    group.ok("setgoal", "2", f"{top}/deep")
    group.ok("policy", "set", f"{top}/deep", "quota_files=10")
    group.ok("mv", f"{top}/short", f"{top}/deep/er/name")
    group.ok("rm", "-r", f"{top}/deep")
    group.ok("undelete", "-r", f"{top}/deep/er")
    group.ok("rm", "--now", f"/s{turn}/short")


def shown(group):
    return [group.ok("tree", "/").text, group.ok("trash", "ls").text, group.ok("du", "/").text]


def events(master):
    with open(master.log_path, errors="replace") as log:
        return re.findall(r"\bevent=(\w+)", log.read())


def test_what_follows_is_what_is_there_and_serves_without_a_load(group):
    for turn in range(3):
        change_much(group, turn)
        group.wait_whole()
        before = shown(group)
        leader = group.wait_leader()
        leader.kill()
        assert shown(group) == before
        new = group.wait_leader()
        assert new is not leader
        happened = events(new)
        assert "loaded" not in happened[len(happened) - happened[::-1].index("role"):]
        leader.start()
    group.wait_whole()
    wait_until(lambda: group.ctl("fsck").code == 0, "no fault found", 30)
    for master in group.masters:
        assert not {"standby_differs", "standby_cold"} & set(events(master)), master.log(40)


def restart_without_reports(group, master):
    """The chunkservers stay frozen."""
    for server in group.servers:
        server.signal(signal.SIGSTOP)
    master.kill()
    seen = len(events(master))
    master.start()
    wait_until(lambda: {"standby_yields", "loaded"} <= set(events(master)[seen:]), "it yields")
    group.ok("mkdir", "/acknowledged")  # the leader hears of that with the next acknowledgement
    group.wait_whole()


@pytest.mark.parametrize("which", [0, 1])
@pytest.mark.parametrize("end", ["kill", "terminate"])
def test_a_restarted_follower_leaves_the_lead_to_a_warm_one(group, end, which):
    group.put_bytes(b"data", "/f")
    leader = group.wait_leader()
    followers = [master for master in group.masters if master is not leader]
    cold, warm = followers[which], followers[1 - which]
    wait_until(lambda: group.ctl("--master", warm.addr, "--shadow", "cat", "/f").code == 0, "a report")
    restart_without_reports(group, cold)
    getattr(leader, end)()
    wait_until(lambda: group.leader(followers) in followers, "a new leader", 20)
    for server in group.servers:
        server.kill()
    assert group.wait_leader(followers) is warm


def test_a_snapshot_waits_for_a_server_that_is_late_after_a_failover(folder):
    options = ["--startup-wait-ms", "60000", "--lease-ms", "60000"]
    for group in in_use(GroupCluster(os.path.join(folder, "group"), master_options=options)):
        group.put_bytes(b"data", "/f")
        leader, late = group.wait_leader(), group.servers[0]
        for master in set(group.masters) - {leader}:
            wait_until(lambda: late.addr in group.ctl("--master", master.addr, "--shadow", "stat", "/f").text,
                       "the follower knows the replica")
        late.signal(signal.SIGSTOP)
        leader.kill()
        group.wait_servers_up(2)
        early = group.ctl("--timeout", "2", "snapshot", "/f", "/early")
        late.signal(signal.SIGCONT)
        assert early.code != 0
        group.ok("snapshot", "/f", "/copy")
        assert [replica["state"] for replica in group.json("stat", "/f")["chunks"][0]["replicas"]] == ["ok"] * 3
