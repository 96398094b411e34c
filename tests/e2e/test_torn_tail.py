"""A write that a power cut has torn does not stop a daemon; damage stops a master, with advice."""

import glob
import os
import struct

import pytest

from cluster import Cluster
from masters import GroupCluster, in_use

# The header of a record of 300 bytes, which never reached the disk.
TORN = struct.pack("<IHB", 0x12345678, 300, 1) + bytes(300)


@pytest.fixture
def single(folder):
    made = Cluster(os.path.join(folder, "single"), servers=1, master_options=["--goal", "1"])
    try:
        yield made.start()
    finally:
        made.kill_all()


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=0))


def newest_log(database):
    return max(glob.glob(os.path.join(database, "*.log")))


def tear(database):
    with open(newest_log(database), "ab") as log:
        log.write(TORN)


def damage(database, text):
    """Flips a bit in the last record that has the text. Returns the log's new contents."""
    with open(newest_log(database), "r+b") as log:
        data = bytearray(log.read())
        data[data.rindex(text)] ^= 1
        log.seek(0)
        log.write(data)
    return data


def test_a_cluster_starts_after_torn_writes_everywhere(single):
    single.put_bytes(b"data", "/f")
    single.kill_all()
    tear(os.path.join(single.master.data, "meta"))
    databases = glob.glob(os.path.join(single.servers[0].data, "**", "CURRENT"), recursive=True)
    assert databases
    for current in databases:
        tear(os.path.dirname(current))
    for daemon in single.daemons():
        daemon.start()
    assert "event=torn_tail_dropped" in single.master.log(50)
    with open(os.path.join(single.master.data, "meta", "TORN"), "rb") as copy:
        assert copy.read().endswith(TORN)
    assert single.get_bytes("/f") == b"data"
    assert not single.finish()


def test_a_damaged_last_change_is_refused_with_advice(single):
    single.ok("mkdir", "/acknowledged")
    single.master.kill()
    meta = os.path.join(single.master.data, "meta")
    damaged = damage(meta, b"acknowledged")
    assert single.master.spawn().wait() == 1
    line = single.master.log(1)
    assert ".log is damaged at byte" in line and "--rebuild-from-chunkservers" in line, line
    assert "--restore" in line, line
    with open(newest_log(meta), "rb") as log:
        assert log.read() == damaged


def test_the_log_of_a_group(group):
    group.ok("mkdir", "/acknowledged")
    group.wait_whole()
    for master in group.masters:
        master.kill()
    bad, *others = group.masters
    damage(os.path.join(bad.data, "raft"), b"acknowledged")
    assert bad.spawn().wait() == 1
    assert "is damaged at byte" in bad.log(1) and "gfsctl masters remove" in bad.log(1)
    for master in others:
        tear(os.path.join(master.data, "raft"))
        tear(os.path.join(master.data, "meta"))
        assert "event=torn_tail_dropped" in master.start().log(50)
    assert group.ok("ls", "/").lines == ["acknowledged"]
