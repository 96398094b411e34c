"""The log of a group is cut, and who needs what is gone gets the leader's database."""

import os

import pytest

from masters import GroupCluster, in_use
from waiting import wait_until

LOG_ENTRIES = 16
LONG = 8 * LOG_ENTRIES


@pytest.fixture
def group(folder):
    """Three masters that keep next to nothing of their log."""
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=0,
                                   master_options=["--log-entries", str(LOG_ENTRIES)]))


def change(group, name, count):
    """So many changes, one after the other: each is an entry of its own."""
    group.ok("mkdir", f"/{name}")
    for number in range(count):
        group.ok("mkdir", f"/{name}/{number}")


def check(group, name, count):
    assert len(group.ok("ls", f"/{name}").lines) == count


def test_who_was_away_for_long_gets_the_state_and_may_lead(group):
    change(group, "before", 5)
    group.wait_whole()
    away = group.follower()
    away.kill()
    change(group, "meanwhile", LONG)
    away.start()
    group.wait_whole()
    assert "event=state_taken" in away.log(200)
    # It has all of it: with one of the others gone it is needed for a majority, and may be elected.
    change(group, "after", 5)
    group.wait_leader().kill()
    check(group, "before", 5)
    check(group, "meanwhile", LONG)
    check(group, "after", 5)
    for master in group.masters:
        if not master.is_alive():
            master.start()
    group.wait_whole()


def test_who_is_behind_gets_the_state_of_one_that_cannot_lead_without_it(group):
    group.wait_whole()
    leader = group.wait_leader()
    away, gone = [master for master in group.masters if master is not leader]
    away.kill()
    change(group, "meanwhile", LONG)
    gone.kill()
    leader.kill()
    leader.start()
    away.start()
    wait_until(lambda: group.leader([leader, away]), "a leader of two", 30)
    assert "event=state_taken" in away.log(200)
    check(group, "meanwhile", LONG)
    gone.start()
    group.wait_whole()


def test_a_member_killed_while_it_gets_the_state_ends_with_all_of_it(group):
    change(group, "before", 5)
    away = group.follower()
    away.kill()
    change(group, "meanwhile", LONG)
    for event in ["state_copying", "state_copied", "state_taken"]:
        away.start()
        wait_until(lambda event=event: f"event={event}" in away.log(200), event)
        away.kill()
    away.start()
    group.wait_whole()
    group.wait_leader().kill()
    check(group, "meanwhile", LONG)
    for master in group.masters:
        if not master.is_alive():
            master.start()
    group.wait_whole()


def test_a_long_life_leaves_a_short_log(group):
    change(group, "long", 200)
    group.wait_whole()
    for master in group.masters:  # all at once: what is left of the log must do
        master.kill()
    for master in group.masters:
        master.start()
    group.wait_leader()
    check(group, "long", 200)
    for master in group.masters:
        with open(os.path.join(master.data, "raft", "APPLIED")) as file:
            assert int(file.read().split()[0].removeprefix("applied=")) > 200 - 4 * LOG_ENTRIES
