"""Masters that cannot be of the group: they say why, take no part, and may be put right."""

import os
import shutil

import pytest

from daemon import Daemon
from masters import GroupCluster, in_use, new_addr
from waiting import wait_until


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=0))


def damage(master, part, ends=(".log", ".ldb")):
    """A bit of each file that has data."""
    folder = os.path.join(master.data, part)
    for name in os.listdir(folder):
        path = os.path.join(folder, name)
        if name.endswith(ends) and os.path.getsize(path) > 100:
            with open(path, "r+b") as file:
                file.seek(os.path.getsize(path) // 2)
                byte = file.read(1)[0]
                file.seek(-1, 1)
                file.write(bytes([byte ^ 16]))


def ends_saying(master, *words):
    """It does not serve, and its last line says why."""
    master.spawn()
    assert master.wait() == 1
    last = master.log(1)
    assert "event=start_failed" in last and all(word in last for word in words), last


def test_one_with_a_damaged_log_says_so_and_is_replaced(group):
    group.ok("mkdir", "/a")
    group.wait_whole()
    bad = group.follower()
    bad.kill()
    damage(bad, "raft")
    ends_saying(bad, "CORRUPT", bad.data + "/raft", "cannot vote", "masters remove")
    group.ok("mkdir", "/b")
    shutil.rmtree(bad.data)
    group.ok("masters", "remove", bad.addr)
    bad.start()
    group.ok("--timeout", "60", "masters", "add", bad.addr)
    group.wait_whole()
    assert group.ok("ls", "/").lines == ["a", "b"]


def test_one_with_a_damaged_database_gets_the_leaders(group):
    for name in range(20):
        group.ok("mkdir", f"/d{name}")
    group.wait_whole()
    bad = group.follower()
    for _ in range(2):  # what it has is in tables then
        assert bad.terminate() == 0
        bad.start()
        group.wait_whole()
    assert bad.terminate() == 0
    damage(bad, "meta", (".ldb",))
    bad.start()
    wait_until(lambda: "event=state_taken" in bad.log(100), "it has the leader's database", 30)
    assert "event=standby_cold" in bad.log(100)
    group.wait_whole()
    group.ok("masters", "transfer", bad.addr)
    assert len(group.ok("ls", "/").lines) == 20


def test_one_that_lost_its_log_is_not_taken_for_the_only_master(group):
    group.ok("mkdir", "/a")
    group.wait_whole()
    bad = group.follower()
    assert bad.terminate() == 0
    shutil.rmtree(os.path.join(bad.data, "raft"))
    before = bad.args
    bad.args = group.options
    ends_saying(bad, "group member", "lost its log", "masters remove")
    bad.args = before
    ends_saying(bad, "group member", "lost its log", "masters remove")
    shutil.rmtree(bad.data)
    group.ok("masters", "remove", bad.addr)
    bad.start()
    group.ok("--timeout", "60", "masters", "add", bad.addr)
    group.wait_whole()


def test_a_copy_of_a_master_is_no_master(group, folder):
    group.ok("mkdir", "/a")
    group.wait_whole()
    one = group.follower()
    copy = Daemon("gfs-master", "copy", folder, one.args)
    copy.addr = new_addr()
    one.kill()
    shutil.copytree(one.data, copy.data)
    one.start()
    ends_saying(copy, f"at {one.addr}", "empty --data")
    group.wait_whole()


def test_a_master_of_another_cluster_is_not_added(group, folder):
    group.ok("mkdir", "/a")
    other = GroupCluster(os.path.join(folder, "other"), servers=0)
    try:
        other.start()
        other.ok("mkdir", "/b")
        other.wait_whole()
        add = ["masters", "add", other.masters[0].addr]
        wait_until(lambda: "to another cluster" in group.fails(*add).err, "both know their clusters")
        # Nor does it come by itself.
        stray = other.follower()
        stray.kill()
        stray.args = ["--join", group.master.addr] + other.options
        stray.start()
        other.wait_whole()
    finally:
        other.kill_all()
    assert len(group.wait_list()) == 3


def test_a_single_master_in_the_list_is_named(folder):
    single = Daemon("gfs-master", "single", folder, [])
    single.addr = new_addr()
    single.start()
    one, other = new_addr(), new_addr()
    founders = []
    for addr in (one, other):
        founder = Daemon("gfs-master", f"founder{len(founders)}", folder,
                         ["--peers", f"{one},{other},{single.addr}"])
        founder.addr = addr
        founders.append(founder.spawn())
    why = f'event=group_waits for="{single.addr} (a single master, not in a group)"'
    try:
        wait_until(lambda: all(why in founder.log(10) for founder in founders), "both say why")
    finally:
        for daemon in founders + [single]:
            daemon.kill()


def test_a_single_masters_metadata_is_not_taken_into_a_group(group, folder):
    single = Daemon("gfs-master", "single", folder, [])
    single.addr = new_addr()
    single.start()
    single.kill()
    single.args = ["--join", group.master.addr]
    ends_saying(single, "metadata of a single master")
