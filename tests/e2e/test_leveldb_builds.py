"""Daemons with LevelDB's own checksum and with ours read each other's databases (decision 49), and
neither loses a log that it failed to list. Only the static one bypasses the page cache."""

import contextlib
import glob
import os

import pytest
from cluster import MIB, random_bytes
from coding import DIR, make_coded
from daemon import BIN, SHARED_BIN
from test_http import metrics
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


# With the default size, a stream that arrives slowly makes no bulk commit.
ALWAYS_BULK = ["--data-log", "leveldb", "--bulk-commit", "128K"]


@contextlib.contextmanager
def direct_writers(cluster, folder):
    """Its function returns the servers that have written a table with direct I/O."""
    traces = {server: folder / f"trace{number}" for number, server in enumerate(cluster.servers)}
    for server, trace in traces.items():
        server.bin = BIN
        server.prefix = ["strace", "-D", "-f", "-o", str(trace), "-e", "trace=fcntl"]
        server.restart()
    cluster.wait_servers_up(3)
    yield lambda: [server for server, trace in traces.items() if "O_DIRECT)" in trace.read_text()]
    for server in cluster.servers:
        server.prefix = []
        server.kill()
        server.start()
    cluster.wait_servers_up(3)


def test_one_replica_of_a_stream_is_cached_and_gets_the_first_reads(make_cluster, tmp_path):
    cluster = make_cluster(servers=3, server_options=[*ALWAYS_BULK, "--http", "127.0.0.1:0"])
    data = random_bytes(16 * MIB)
    with direct_writers(cluster, tmp_path) as direct:
        cluster.put_bytes(data, "/f", "--chunk-size", "16M")
        cached = [server for server in cluster.servers if server not in direct()]
        assert len(cached) == (3 if has_shared_leveldb(cluster.servers[0]) else 1)
        for _ in range(12):
            assert cluster.ok("head", "-c", "1000", "/f").out == data[:1000]
        assert sum(metrics(one)["gfs_chunkserver_reads_total"][""] for one in cached) >= 12
    cached[0].kill()
    assert cluster.get_bytes("/f") == data


def test_a_new_master_takes_no_replica_for_the_cached_one(make_cluster):
    cluster = make_cluster(servers=3, server_options=["--http", "127.0.0.1:0"])
    cluster.put_bytes(random_bytes(16 * MIB), "/f", "--chunk-size", "16M")
    cluster.master.restart()
    wait_until(lambda: "3 of 3" in cluster.ctl("stat", "/f").text, "all have reported")
    for _ in range(24):
        cluster.ok("head", "-c", "1000", "/f")
    assert sum(metrics(one)["gfs_chunkserver_reads_total"][""] > 0 for one in cluster.servers) > 1


def test_parts_bypass_the_page_cache(make_cluster, tmp_path):
    cluster = make_coded(make_cluster, "2+1", 3, server_options=ALWAYS_BULK)
    data = random_bytes(16 * MIB)
    with direct_writers(cluster, tmp_path) as direct:
        cluster.put_bytes(data, f"{DIR}/coded", "--chunk-size", "16M")
        assert len(direct()) == (0 if has_shared_leveldb(cluster.servers[0]) else 3)
    cluster.servers[1].kill()
    assert cluster.get_bytes(f"{DIR}/coded") == data


def test_the_server_on_the_writers_machine_caches_its_streams(make_cluster, tmp_path):
    cluster = make_cluster(servers=1, server_options=ALWAYS_BULK)
    for number in 2, 3:
        remote = cluster.add_server(start=False)
        remote.listen = f"127.0.0.{number}:0"
        remote.start()
    with direct_writers(cluster, tmp_path) as direct:
        cluster.put_bytes(random_bytes(32 * MIB), "/f", "--chunk-size", "8M")
        assert direct() == ([] if has_shared_leveldb(remote) else cluster.servers[1:])
