"""Daemons with LevelDB's own checksum and with ours read each other's databases (decision 49), and
neither loses a log that it failed to list. Only the static one bypasses the page cache."""

import glob
import os

import pytest
from cluster import MIB, random_bytes
from coding import DIR, make_coded
from daemon import BIN, SHARED_BIN
from waiting import wait_until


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


@pytest.mark.parametrize("programs", [BIN, SHARED_BIN], ids=["static", "shared"])
def test_a_failed_listing_loses_no_log(make_cluster, programs):
    cluster = make_cluster(servers=0)
    master = cluster.master
    master.bin = programs
    for call in range(1, 13):
        cluster.ok("mkdir", f"/d{call}")
        master.kill()
        master.prefix = ["strace", "-D", "-o", os.devnull, "-P", f"{master.data}/meta",
                         "-e", f"inject=getdents64:error=EIO:when={call}"]
        master.spawn()
        wait_until(lambda: master.listening() or not master.is_alive(), "a start or a refusal")
        master.prefix = []
        master.restart()
        cluster.ok("stat", f"/d{call}")
    assert "cannot list" in master.log(200)


def test_parts_bypass_the_page_cache_and_replicas_do_not(make_cluster, tmp_path):
    cluster = make_coded(make_cluster, "2+1", 3, server_options=["--data-log", "leveldb"])
    server, trace = cluster.servers[0], tmp_path / "trace"
    server.bin = BIN
    server.prefix = ["strace", "-D", "-f", "-o", str(trace), "-e", "trace=fcntl"]
    server.restart()
    cluster.wait_servers_up(3)
    data = random_bytes(16 * MIB)
    cluster.put_bytes(data, "/replicated", "--chunk-size", "16M")
    assert "O_DIRECT)" not in trace.read_text()
    cluster.put_bytes(data, f"{DIR}/coded", "--chunk-size", "16M")
    assert ("O_DIRECT)" in trace.read_text()) != has_shared_leveldb(server)
    server.prefix = []
    server.kill()
    server.start()
    cluster.wait_servers_up(3)
    cluster.servers[1].kill()
    assert cluster.get_bytes(f"{DIR}/coded") == data
