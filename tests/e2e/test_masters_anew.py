"""A group that was lost with all its disks: one master is restored or rebuilt, and becomes a group."""

import fcntl
import os
import shutil
import signal
import struct
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import MIB, random_bytes
from daemon import BIN, Daemon
from masters import GroupCluster, in_use, manual, new_addr
from test_disk_hangs import frozen_disk  # noqa: F401
from waiting import SLOW, wait_until

DATA = random_bytes(3 * MIB)
EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=3))


def lose(group):
    """Returns the last term."""
    term = group.term()
    for master in group.masters:
        master.kill()
        shutil.rmtree(master.data)
    return str(term)


def is_refused(master, *args):
    done = subprocess.run([os.path.join(BIN, "gfs-master"), "--data", master.data, "--listen",
                           master.addr, *args], capture_output=True, text=True, timeout=30 * SLOW)
    return done.returncode == 1 and "gfsctl masters add" in done.stderr.splitlines()[-1]


def become_group(group):
    """The first master serves alone; the others, with empty disks, are added."""
    first, *others = group.masters
    wait_until(lambda: group.ctl("--timeout", "2", "df").code == 0, "the master serves", 30)
    pid = first.pid
    for master in others:
        master.args = ["--join", first.addr] + group.options
        master.start()
        group.ok("--timeout", "60", "masters", "add", master.addr)
    group.wait_whole()
    assert first.pid == pid and first.is_alive()
    group.wait_servers_up(3)
    assert group.get_bytes("/f") == DATA
    # It is a group like any other: one may go.
    lost = group.wait_leader()
    lost.kill()
    group.put_bytes(DATA, "/g", "--chunk-size", "1M")
    assert group.get_bytes("/g") == DATA
    lost.args = list(group.options)
    lost.start()
    group.wait_whole()
    wait_until(lambda: group.ctl("fsck").code == 0, "all is as it should be", 30)


def test_a_restored_master_becomes_a_group(group):
    group.put_bytes(DATA, "/f", "--chunk-size", "1M")
    backups = os.path.join(group.folder, "backups")
    os.makedirs(backups)
    group.ok("backup", backups)
    term = lose(group)
    first = group.masters[0]
    done = subprocess.run([os.path.join(BIN, "gfs-master"), "--data", first.data, "--restore",
                           backups], capture_output=True, timeout=30 * SLOW, check=False)
    assert done.returncode == 0, done.stderr
    assert is_refused(first, "--peers", group.master.addr)
    first.args = ["--term", term] + group.options
    first.start()
    become_group(group)


def test_a_rebuilt_master_becomes_a_group(group):
    group.put_bytes(DATA, "/f", "--chunk-size", "1M")

    def told():
        state = group.json("rebuild")
        return state["waiting"] == 0 and not state["telling_all"]
    wait_until(told, "chunkservers know the namespace", 30)
    term = lose(group)
    first = group.masters[0]
    rebuild = ["--rebuild-from-chunkservers", "--rebuild-wait-s", "1"]
    assert is_refused(first, "--peers", group.master.addr, *rebuild)
    first.args = rebuild + ["--term", term] + group.options
    first.start()
    become_group(group)


@pytest.mark.root
def test_a_leader_that_loses_while_its_disk_is_full_waits_for_space(folder, small_disk):
    group = GroupCluster(os.path.join(folder, "full"), servers=0)
    for master in group.masters:
        master.data = os.path.join(small_disk("32m"), "data")
    for running in in_use(group):
        leader = running.wait_leader()
        running.ok("mkdir", "/before")
        leader.signal(signal.SIGSTOP)
        filler = os.path.join(os.path.dirname(leader.data), "filler")
        with open(filler, "wb") as out, pytest.raises(OSError):
            while True:
                os.write(out.fileno(), bytes(4096))
        running.wait_leader([master for master in running.masters if master is not leader])
        leader.signal(signal.SIGCONT)
        wait_until(lambda: "event=no_space" in leader.log(50), "it waits")
        running.ok("mkdir", "/meanwhile")
        assert leader.is_alive()
        os.remove(filler)
        running.wait_whole()


@pytest.mark.root
def test_changes_go_on_when_the_leaders_disk_fails(folder, frozen_disk):  # noqa: F811
    group = GroupCluster(os.path.join(folder, "failing"), servers=0)
    failing = group.masters[0]
    failing.data = os.path.join(frozen_disk[0], "data")
    for running in in_use(group):
        def leads():
            running.ctl("masters", "transfer", failing.addr)
            return running.wait_leader() is failing

        def make_directories(top):
            running.ok("mkdir", "-p", *(f"/{top}/{number}" for number in range(300)))

        running.wait_whole()
        wait_until(leads, "that master leads")
        with ThreadPoolExecutor(8) as pool:
            writers = [pool.submit(make_directories, top) for top in range(8)]
            wait_until(lambda: len(running.ok("ls", "/").lines) == 8, "all have begun")
            disk = os.open(frozen_disk[0], os.O_RDONLY)
            fcntl.ioctl(disk, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
            os.close(disk)
        assert [writer.result() for writer in writers] == [None] * 8
        assert len(running.ok("ls", "/0").lines) == 300
        failing.kill()


@pytest.mark.root
def test_a_new_leader_whose_disk_is_full_makes_way(folder, small_disk):
    group = GroupCluster(os.path.join(folder, "full"), servers=0)
    for master in group.masters:
        master.data = os.path.join(small_disk("32m"), "data")
    for running in in_use(group):
        running.ok("mkdir", "/before")
        running.wait_whole()
        full = running.follower()
        filler = os.path.join(os.path.dirname(full.data), "filler")
        with open(filler, "wb") as out, pytest.raises(OSError):
            while True:
                os.write(out.fileno(), bytes(4096))
        running.ctl("--timeout", "2", "masters", "transfer", full.addr)
        running.ok("--timeout", "40", "mkdir", "/meanwhile")
        os.remove(filler)
        running.wait_whole()


@pytest.mark.root
def test_a_leader_whose_change_waits_for_space_ends_on_sigterm(folder, small_disk):
    group = GroupCluster(os.path.join(folder, "full"), count=1, servers=0)
    master = group.masters[0]
    master.data = os.path.join(small_disk("48m"), "data")
    for running in in_use(group):
        def is_group():  # of one, since nobody is at that address: it cannot hand over
            running.ctl("--timeout", "1", "masters", "add", new_addr())
            return "event=leads " in master.log(50)
        wait_until(is_group, "a group of one")
        filler = os.path.join(os.path.dirname(master.data), "filler")
        with open(filler, "wb") as out, pytest.raises(OSError):
            while True:
                os.write(out.fileno(), bytes(4096))

        def waits():
            running.ctl("--timeout", "1", "mkdir", "/" + os.urandom(120).hex())
            return "_waits error=NO_SPACE" in master.log(50)
        wait_until(waits, "a change that waits")
        assert master.terminate() == 0


def test_a_majority_lost_for_good_as_the_manual_says(folder):
    group = GroupCluster(os.path.join(folder, "lost"), servers=2)
    new = None
    try:
        group.start()
        group.wait_leader()
        group.wait_servers_up(2)
        group.put_bytes(b"kept", "/a", "--goal", "2")
        group.wait_whole()
        stays, *gone = group.masters
        for master in gone:
            master.kill()
            shutil.rmtree(master.data)
        lists, *offline, serve = manual("A majority is lost for good.")
        assert lists[:2] == ["gfsctl", "--master"] and lists[3:] == ["masters"]
        term = group.term(stays)
        stays.kill()
        places = {"D": stays.data, "B": os.path.join(folder, "B"), "NEW": os.path.join(folder, "NEW"),
                  "10.0.0.1:7400": stays.addr, "N": str(term + 1)}
        os.mkdir(places["B"])
        for words in offline:
            command = [os.path.join(BIN, words[0])] + [places.get(word, word) for word in words[1:]]
            done = subprocess.run(command, capture_output=True, text=True, timeout=60 * SLOW)
            assert done.returncode == 0, (command, done)
        assert serve[:5] == ["gfs-master", "--data", "NEW", "--listen", "10.0.0.1:7400"]
        new = Daemon("gfs-master", "new", folder,
                     [places.get(word, word) for word in serve[5:]] + group.options, places["NEW"])
        new.addr = stays.addr
        new.start()
        wait_until(lambda: group.ctl("--master", new.addr, "cat", "/a").out == b"kept",
                   "it serves, with its chunkservers", 30)
        group.put_bytes(b"more", "/b")
    finally:
        group.kill_all()
        if new is not None and new.is_alive():
            new.kill()
