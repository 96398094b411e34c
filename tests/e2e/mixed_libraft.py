"""Masters that were built with libraft 0.15 and with 0.22, in one group: `make test-mixed`."""

import os
import shutil
import subprocess

import pytest

from daemon import BIN, BUILD
from masters import GroupCluster, in_use, new_addr
from waiting import wait_until

OTHER_BIN = os.path.join(BUILD, "mixed")
OPPOSITE = {BIN: OTHER_BIN, OTHER_BIN: BIN}
FILES = 200  # far more entries than a log keeps


def uses_raft_step(folder):
    symbols = subprocess.run(["nm", os.path.join(folder, "gfs-master")], check=True,
                             capture_output=True, text=True).stdout
    return "raft_step" in symbols.split()


def test_the_two_builds_differ():
    assert uses_raft_step(BIN) != uses_raft_step(OTHER_BIN)


@pytest.fixture(params=[BIN, OTHER_BIN], ids=["mostly_this", "mostly_other"])
def group(request, folder):
    """The first two masters are of one build, and the third of the other."""
    cluster = GroupCluster(os.path.join(folder, "group"), servers=0,
                           master_options=["--log-entries", "16"])
    for master, build in zip(cluster.masters, [request.param] * 2 + [OPPOSITE[request.param]]):
        master.bin = build
    yield from in_use(cluster)


def lead(group, master):
    group.wait_whole()
    group.ok("masters", "transfer", master.addr)
    assert group.wait_leader() is master


def test_each_leads_and_is_survived(group):
    made = []
    for master in group.masters:
        lead(group, master)
        group.ok("mkdir", f"/{master.name}")
        made.append(master.name)
        master.kill()
        assert group.ok("ls", "/").lines == made
        master.start()
    group.wait_whole()


def test_each_opens_the_data_of_the_other(group):
    for turn in range(2):
        group.ok("mkdir", *(f"/d{turn}-{number}" for number in range(100)))
        for master in group.masters:
            master.kill()
        for master in group.masters:
            master.bin = OPPOSITE[master.bin]
            master.start()
        for master in group.masters:
            lead(group, master)
            assert len(group.ok("ls", "/").lines) == 100 * (turn + 1)


def test_one_that_is_behind_the_log_copies_the_state_of_the_other(group):
    leader, _, late = group.masters
    lead(group, leader)
    late.kill()
    group.ok("mkdir", *(f"/d{number}" for number in range(FILES)))
    late.start()
    wait_until(lambda: "event=state_taken" in late.log(200), "it has the leader's database", 60)
    lead(group, late)
    assert len(group.ok("ls", "/").lines) == FILES


def test_one_is_replaced_by_a_leader_of_the_other(group):
    leader, _, old = group.masters
    lead(group, leader)
    group.ok("mkdir", "/a")
    old.kill()
    group.ok("masters", "remove", old.addr)
    group.masters.remove(old)
    shutil.rmtree(old.data)
    new = group.new_master(new_addr(), ["--join", leader.addr])
    new.bin = old.bin
    new.start()
    group.ok("--timeout", "60", "masters", "add", new.addr)
    lead(group, new)
    assert group.ok("ls", "/").lines == ["a"]
