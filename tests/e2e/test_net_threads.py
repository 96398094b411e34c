"""Daemons with several network threads, which are not the default on a machine with few cores."""

import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import MIB, random_bytes
from daemon import BIN
from waiting import wait_until

THREADS = ["--net-threads", "3"]
CLIENTS = 4  # more than threads: every thread gets a connection, and one gets two


def thread_names(daemon):
    names = []
    for task in os.listdir(f"/proc/{daemon.pid}/task"):
        try:
            with open(f"/proc/{daemon.pid}/task/{task}/comm") as comm:
                names.append(comm.read().strip())
        except (FileNotFoundError, ProcessLookupError):
            pass
    return names


def at_once(work):
    with ThreadPoolExecutor(CLIENTS) as pool:
        return list(pool.map(work, range(CLIENTS)))


def test_concurrent_writes_appends_and_reads(make_cluster):
    cluster = make_cluster(master_options=THREADS, server_options=THREADS)
    wait_until(lambda: thread_names(cluster.servers[0]).count("gfs-net") == 3, "3 network threads")
    files = [random_bytes(MIB + 1000 * i + 1, seed=i) for i in range(CLIENTS)]
    at_once(lambda i: cluster.put_bytes(files[i], f"/f{i}", "--chunk-size", "1M"))
    assert at_once(lambda i: cluster.get_bytes(f"/f{i}")) == files

    lines = [[f"{i} {n}" for n in range(50)] for i in range(CLIENTS)]
    cluster.ok("append", "--lines", "/log", stdin=b"first\n")
    at_once(lambda i: cluster.ok("append", "--lines", "/log",
                                 stdin="\n".join(lines[i]).encode() + b"\n"))
    assert sorted(cluster.ok("cat", "--records", "/log").lines) == sorted(sum(lines, ["first"]))


@pytest.mark.parametrize("given, wanted", [
    ([], ("0", "4")),
    (["--net-threads", "5", "--store-threads", "1"], ("5", "1")),
    (["--net-threads", "5", "--net-threads", "auto"], ("0", "4")),
])
def test_the_defaults_on_one_core(folder, given, wanted):
    core = str(min(os.sched_getaffinity(0)))
    shown = subprocess.check_output(
        ["taskset", "-c", core, os.path.join(BIN, "gfs-chunkserver"), "--check-config",
         "--data", folder, "--master", "127.0.0.1:7400", *given], text=True)
    values = dict(re.findall(r"^(\w+_threads) *= *(\w+)", shown, re.MULTILINE))
    assert (values["net_threads"], values["store_threads"]) == wanted
