"""A group gets masters that nobody knew when it began, and loses them again; a single one becomes one."""

import os
import time

import pytest

from cluster import random_bytes
from masters import GroupCluster, Masters, in_use, manual, new_addr, wait_refusal
from waiting import SLOW, wait_until

MORE = random_bytes(32 << 20)


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=0))


def addresses(group, count):
    """Of the manual's masters, to ours: those that are there, and new ones."""
    ours = [master.addr for master in group.masters]
    ours += [new_addr() for _ in range(count - len(ours))]
    return {f"10.0.0.{number}:7400": addr for number, addr in enumerate(ours, 1)}


def test_a_group_begins_as_the_manual_says(folder):
    made = GroupCluster(os.path.join(folder, "group"), count=0, servers=0)
    addrs = {f"10.0.0.{number}:7400": new_addr() for number in (1, 2, 3)}
    try:
        for words in manual("Starting a group."):
            made.do(words, addrs)
        made.master = Masters(made.masters)
        made.ok("mkdir", "/a")
        made.wait_whole()
        assert [master.addr for master in made.masters] == list(addrs.values())
    finally:
        made.kill_all()


def test_two_masters_more_as_the_manual_says(group):
    group.ok("mkdir", "/a")
    addrs = addresses(group, 5)
    for words in manual("More masters."):
        if words[:3] == ["gfsctl", "masters", "add"]:
            # Until then it waits, and says for what.
            new = group.masters[-1]
            wait_until(lambda: "gfsctl masters add" in new.log(50), "it waits to be added")
            wait_refusal(group, "not in a group yet", "--master", new.addr, "--timeout", "1", "ls", "/")
        group.do(words, addrs)
    assert len(group.masters) == 5
    group.wait_whole()
    # They count: five bear the loss of two.
    leader = group.wait_leader()
    lost = [leader, next(master for master in group.masters[:3] if master is not leader)]
    for master in lost:
        master.kill()
    group.ok("--master", group.masters[3].addr, "mkdir", "/b")
    # The log has the list: neither --peers nor --join is needed any more, nor right.
    for master in group.masters:
        master.kill()
        master.args = list(group.options)
        master.start()
    group.wait_whole()
    assert group.ok("ls", "/").lines == ["a", "b"]


def test_peers_that_differ_from_the_group_are_told(group):
    group.wait_whole()
    master = group.masters[0]
    master.kill()
    master.args = ["--peers", f"{master.addr},127.0.0.1:1,127.0.0.1:2"] + group.options
    master.start()
    group.wait_whole()
    assert "event=peers_differ" in master.log(200)


def test_what_cannot_be_added_is_said(group):
    group.wait_whole()
    nobody = new_addr()
    assert "no master answers there" in group.fails("masters", "add", nobody).err
    assert "neither HOST:PORT nor an id" in group.fails("masters", "add", "somewhere").err
    group.ok("masters", "add", group.masters[0].addr)  # it is there
    group.wait_whole()


@pytest.fixture
def single(folder):
    """One master, started without a word of a group, and chunkservers that know its address alone."""
    yield from in_use(GroupCluster(os.path.join(folder, "single"), count=1, servers=2,
                                master_options=["--goal", "2"]))


def test_from_one_master_to_three_and_back_as_the_manual_says(single):
    data = random_bytes(300000)
    first = single.masters[0]
    single.ok("mkdir", "/a")
    single.ok("put", "-", "/a/f", stdin=data)
    pid = first.pid
    addrs = addresses(single, 3)
    for words in manual("From one master to three."):
        single.do(words, addrs)
    single.wait_whole()
    assert len(single.masters) == 3 and first.is_alive() and first.pid == pid
    single.ok("put", "-", "/a/g", stdin=data)
    # Three now: the first may die. The chunkservers were given its address alone, and so is a client.
    wait_until(lambda: all("event=masters_learnt" in server.log(200) for server in single.servers),
               "the chunkservers know the others")
    if single.wait_leader() is not first:
        single.ok("masters", "transfer", first.addr)
    put = single.popen("--timeout", "60", "put", "--chunk-size", "1M", "-", "/b", stdin=-1, stderr=-1)
    put.stdin.write(MORE[:1 << 20])  # more than a pipe holds: it runs
    began = time.monotonic()
    wait_until(lambda: time.monotonic() - began > 0.6, "it is old enough to ask for other masters")
    put.stdin.write(MORE[1 << 20:24 << 20])
    put.stdin.flush()
    first.kill()
    _, err = put.communicate(MORE[24 << 20:], timeout=90 * SLOW)
    assert put.returncode == 0, err
    first.start()
    assert single.get_bytes("/b") == MORE
    single.wait_whole()
    for words in manual("Back to one."):
        single.do(words, addrs)
    for master in single.masters[1:]:
        master.kill()
    del single.masters[1:]
    single.wait_whole()
    single.ok("mkdir", "/c")
    first.restart()
    assert single.ok("ls", "/").lines == ["a", "b", "c"]
    assert single.get_bytes("/a/f") == single.get_bytes("/a/g") == data


def test_a_master_that_others_cannot_reach_becomes_no_group(folder):
    made = GroupCluster(os.path.join(folder, "here"), count=1, servers=0)
    try:
        first = made.masters[0]
        first.listen, first.addr = "127.0.0.1:0", None
        first.start()
        made.master.addr = first.addr
        assert "--listen" in made.fails("masters", "add", new_addr()).err
        made.ok("mkdir", "/a")
        first.restart()
        assert made.ok("ls", "/").lines == ["a"]
        assert not os.path.exists(os.path.join(first.data, "raft"))
    finally:
        made.kill_all()
