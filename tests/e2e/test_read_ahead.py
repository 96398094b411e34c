"""A chunkserver asks its disk ahead of who reads a chunk in order, and of nobody else."""

import os
import sys

import pytest
from cluster import MIB, random_bytes
from daemon import ROOT
from waiting import wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

BLOCK = 65536


@pytest.mark.parametrize("medium", ["leveldb", "segment"])
def test_only_reads_in_order_are_read_ahead(make_cluster, tmp_path, medium):
    cluster = make_cluster(servers=0, server_options=["--data-log", medium, "--scrub-rate", "0"])
    calls = tmp_path / "calls"
    server = cluster.add_server(start=False)
    server.prefix = ["strace", "-D", "-f", "-o", calls, "-e", "trace=madvise,fadvise64"]
    server.env["ASAN_OPTIONS"] = server.env.get("ASAN_OPTIONS", "") + ":detect_leaks=0"  # traced
    server.start()
    cluster.wait_servers_up(1)
    data = random_bytes(4 * MIB)
    cluster.put_bytes(data, "/f", "--goal", "1", "--chunk-size", "4M")

    def is_read_ahead(blocks):
        with gfs.connect(cluster.master.addr) as fs, fs.open_raw("/f") as file:
            for at in (block * BLOCK for block in blocks):
                assert file.pread(BLOCK, at) == data[at:at + BLOCK]
        return "WILLNEED" in calls.read_text()

    assert not is_read_ahead(block * 23 % 64 for block in range(64))
    wait_until(lambda: is_read_ahead(range(8)), "the advice in the trace")
