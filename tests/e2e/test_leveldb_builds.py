"""Daemons with LevelDB's own checksum and with ours read each other's databases (decision 49)."""

import glob
import os

from cluster import MIB, random_bytes
from daemon import BIN, SHARED_BIN


def has_shared_leveldb(daemon):
    with open(f"/proc/{daemon.pid}/maps") as maps:
        return "libleveldb.so" in maps.read()


def test_each_reads_the_logs_and_tables_of_the_other(make_cluster):
    cluster = make_cluster(servers=1, server_options=["--data-log", "leveldb", "--write-buffer", "1M"])
    is_static = os.environ.get("LEVELDB") != "shared" and not os.environ.get("SANITIZE")
    files = {}
    for turn, programs in enumerate([SHARED_BIN, BIN, SHARED_BIN, BIN]):
        files[f"/f{turn}"] = random_bytes(3 * MIB + 777, turn)
        cluster.put_bytes(files[f"/f{turn}"], f"/f{turn}", "--goal", "1")
        for daemon in cluster.daemons():
            daemon.kill()  # what is in the logs stays there
        for daemon in [cluster.master, *cluster.servers]:
            daemon.bin = programs
            daemon.start()
            assert has_shared_leveldb(daemon) == (programs == SHARED_BIN or not is_static)
        cluster.wait_servers_up(1)
        assert {path: cluster.get_bytes(path) for path in files} == files
    assert glob.glob(f"{cluster.servers[0].data}/store/data-*/*.ldb")
