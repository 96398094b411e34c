"""Spare files and lazily journaled lengths keep their guarantees when the master is killed."""

import os
import sys

from daemon import ROOT

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

EAGER = ["--spares-after", "1", "--lazy-lengths-after", "1"]


def restart_after_kill(cluster):
    cluster.master.kill()
    cluster.master.start()


def test_spares_are_not_counted_and_get_the_attributes_of_their_directory(make_cluster):
    cluster = make_cluster(master_options=EAGER)
    cluster.ok("mkdir", "/two", "/three")
    cluster.ok("setgoal", "2", "/two")
    paths = [f"/{folder}/{number}" for folder in ("three", "two", "three") for number in range(5)]
    with gfs.connect(cluster.master.addr) as fs:
        for path in paths:
            with fs.atomic(path) as file:
                file.write(path.encode())
            assert fs.stat(path).goal == (2 if path.startswith("/two") else 3)
        totals = cluster.json("df")
        assert totals["files"] == 10 and totals["chunks"] == len(paths)  # five are in the trash
        with fs.atomic("/open") as file:
            restart_after_kill(cluster)
            assert cluster.json("df")["files"] == 10  # neither this file nor the earlier spares
            file.write(b"written after the restart")
    assert cluster.json("df")["files"] == 11
    assert cluster.get_bytes("/open") == b"written after the restart"


def test_acknowledged_records_are_there_after_a_kill(make_cluster):
    cluster = make_cluster(master_options=EAGER)
    records = []
    with gfs.connect(cluster.master.addr) as fs:
        for _ in range(2):
            with fs.open_raw("/log", gfs.OpenFlags.WRITE | gfs.OpenFlags.CREATE) as file:
                for _ in range(20):
                    records.append(b"record %d" % len(records))
                    file.append(records[-1])
            restart_after_kill(cluster)
            assert [record.data for record in fs.records("/log")] == records


def test_a_quota_that_is_set_during_the_recovery_drops_no_record(make_cluster):
    cluster = make_cluster(master_options=EAGER)
    cluster.ok("mkdir", "/d")
    records = [b"record %d" % number for number in range(20)]
    with gfs.connect(cluster.master.addr) as fs:
        with fs.open_raw("/d/log", gfs.OpenFlags.WRITE | gfs.OpenFlags.CREATE) as file:
            for record in records:
                file.append(record)
            cluster.master.kill()
        for server in cluster.servers:
            server.terminate()
        cluster.master.start()
        cluster.ok("policy", "set", "--force", "/d", "quota_bytes=1")
        for server in cluster.servers:
            server.start()
        assert [record.data for record in fs.records("/d/log")] == records
