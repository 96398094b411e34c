"""Files whose metadata a group of masters keeps: what becomes of them when its leader is lost."""

import os
import signal
import subprocess

import pytest

from cluster import MASTER_OPTIONS, MIB, random_bytes
from daemon import BIN, Daemon
from masters import GroupCluster, in_use
from waiting import SLOW, wait_until

END_S = 60
GROUP_OPTIONS = ["--startup-wait-ms", "3000"]


@pytest.fixture
def group(folder):
    """Three masters, three chunkservers."""
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=3))


def begin_put(group, data, path):
    """A put that has sent half of its bytes and waits for the rest."""
    put = group.popen("put", "--chunk-size", "1M", "-", path, stdin=subprocess.PIPE,
                      stderr=subprocess.PIPE)
    put.stdin.write(data[:len(data) // 2])
    put.stdin.flush()
    wait_until(lambda: group.chunk_total() > 0, "chunks being written")
    return put


def end_put(put, data):
    put.stdin.write(data[len(data) // 2:])
    put.stdin.close()
    err = put.stderr.read()
    assert put.wait(END_S * SLOW) == 0, err


def test_a_put_ends_well_although_the_leader_is_killed(group):
    data = random_bytes(12 * MIB)
    put = begin_put(group, data, "/f")
    killed = group.wait_leader()
    killed.kill()
    end_put(put, data)
    assert group.get_bytes("/f") == data
    killed.start()
    group.wait_whole()
    group.wait_servers_up(3)
    assert group.get_bytes("/f") == data


def test_a_leader_that_stood_still_gives_no_orders(group):
    data = random_bytes(12 * MIB)
    put = begin_put(group, data, "/f")
    stopped = group.wait_leader()
    stopped.signal(signal.SIGSTOP)
    end_put(put, data)
    stopped.signal(signal.SIGCONT)
    group.wait_whole()
    assert group.get_bytes("/f") == data
    group.wait_servers_up(3)
    group.wait_replicas_ok("/f", 3)


def test_a_backup_of_a_group_that_is_lost_becomes_a_single_master(group):
    data = random_bytes(3 * MIB)
    group.put_bytes(data, "/d", "--chunk-size", "1M")
    backups = os.path.join(group.folder, "backups")
    os.makedirs(backups)
    assert os.path.dirname(group.ok("backup", backups).text.strip()) == backups
    term = group.term()
    for master in group.masters:
        master.kill()
    one = Daemon("gfs-master", "restored", group.folder, [*MASTER_OPTIONS, "--term", term])
    one.addr = group.masters[0].addr  # where its chunkservers look for it
    done = subprocess.run([os.path.join(BIN, "gfs-master"), "--data", one.data, "--restore",
                           backups], capture_output=True, timeout=30 * SLOW, check=False)
    assert done.returncode == 0, done.stderr
    one.start()
    try:
        group.wait_servers_up(3)
        assert group.get_bytes("/d") == data
        group.put_bytes(b"new", "/new")
        assert group.get_bytes("/new") == b"new"
        wait_until(lambda: group.ctl("fsck").code == 0, "all is as it should be", 30)
    finally:
        one.kill()
