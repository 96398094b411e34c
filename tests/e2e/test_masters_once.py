"""Operations under way while leaders fail end with one result, that of having been done once."""

import os
import signal
import threading

import pytest

from masters import GroupCluster, in_use

TURNS = 4


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=0))


def work(group, number, over, wrong):
    """Each of these would fail if it was done a second time: the directory is there, the name gone."""
    top = f"/w{number}"
    turn = 0
    while not over.is_set():
        for args in (["mkdir", f"{top}-{turn}"], ["mv", f"{top}-{turn}", f"{top}-{turn}.moved"],
                     ["rm", "-r", f"{top}-{turn}.moved"]):
            result = group.ctl("--timeout", "60", *args, timeout_s=90)
            if result.code != 0:
                wrong.append(result)
                return
        turn += 1


def test_operations_under_way_are_done_once(group):
    over, wrong = threading.Event(), []
    threads = [threading.Thread(target=work, args=(group, i, over, wrong)) for i in range(4)]
    for thread in threads:
        thread.start()
    try:
        for turn in range(TURNS):
            leader = group.wait_leader()
            if turn % 2:
                leader.signal(signal.SIGSTOP)
                group.wait_leader([m for m in group.masters if m is not leader])
                leader.signal(signal.SIGCONT)
            else:
                leader.kill()
                group.wait_leader()
                leader.start()
            group.wait_whole(lag_max=20)
    finally:
        over.set()
        for thread in threads:
            thread.join()
    assert not wrong, wrong
    assert group.ok("ls", "/").lines == []
