"""Masters on hosts of their own, whose links are cut while every process lives."""

import os
import subprocess

import pytest

from daemon import BIN
from hosts import HostGroup, Switch
from masters import in_use
from waiting import wait_until

pytestmark = pytest.mark.root

LOG_ENTRIES = 16
FILES = 100000  # their metadata takes seconds to copy
AWAY_MS = 14000  # longer than one request for a part waits


@pytest.fixture
def group(folder):
    """Three masters that keep next to nothing of their log."""
    switch = Switch()
    try:
        yield from in_use(HostGroup(os.path.join(folder, "group"), switch, servers=0,
                                    master_options=["--log-entries", str(LOG_ENTRIES)]))
    finally:
        switch.close()


def copied_bytes(master):
    folder = os.path.join(master.data, "meta.next")
    try:
        return sum(entry.stat().st_size for entry in os.scandir(folder))
    except FileNotFoundError:  # not there yet, or LevelDB has just removed a file
        return 0


def age_ms(group, master):
    return next((m["age_ms"] for m in group.master_list() if m["addr"] == master.addr), 0)


def test_a_leader_that_is_cut_off_is_replaced_and_joins_again(group):
    group.ok("mkdir", "/a")
    leader = group.wait_leader()
    others = [master for master in group.masters if master is not leader]
    group.host_of(leader).stand_still()
    group.ok("--timeout", "30", "mkdir", "/b")
    assert group.wait_leader(others) in others
    wait_until(lambda: "event=leads_no_more" in leader.log(100), "it knows that it leads no more")
    group.host_of(leader).heal()
    group.wait_whole()
    assert group.ok("ls", "/").lines == ["a", "b"]


def test_the_state_is_copied_on_where_the_connection_broke(group):
    group.wait_whole()
    away = group.follower()
    away.kill()
    with subprocess.Popen(group.client.wrap([os.path.join(BIN, "gfs-bench"), "meta", "--files", str(FILES),
                                             "--master", group.master.addr]),
                          stdout=subprocess.DEVNULL) as bench:
        try:
            wait_until(lambda: bench.poll() is not None or group.json("df")["files"] >= FILES,
                       "the files are made", 60)
            assert not bench.poll()
        finally:
            bench.kill()  # it would go on to stat them a million times
    away.start()
    wait_until(lambda: "event=state_copying" in away.log(100), "it copies the state", 30)
    wait_until(lambda: copied_bytes(away) > 1 << 20, "the first of it")
    before = len(away.log(1000))  # a first attempt may have found the leader too busy
    group.host_of(away).stand_still()
    wait_until(lambda: age_ms(group, away) > AWAY_MS, "nobody has heard of it for long", 40)
    assert "event=state_copied" not in away.log(100), "the link was not cut before the copy ended"
    group.host_of(away).heal()
    wait_until(lambda: "event=state_taken" in away.log(100), "it has the state", 40)
    since_cut = away.log(1000)[before:].partition("event=state_taken")[0]
    assert "event=state_copying" not in since_cut
    assert "event=state_not_copied" not in since_cut
    group.wait_whole()
