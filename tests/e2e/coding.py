"""Clusters with coded files. The fixture `coded` has six servers, and codes /coded as 4+2."""

import contextlib
import itertools
import threading

import pytest

from waiting import wait_until

DIR = "/coded"
# Every chunk is coded, however short it is, as soon as its lease has ended.
MASTER_OPTIONS = ["--code-min-bytes", "1", "--code-retry-leases", "0", "--code-quiet-max-s", "0"]


def make_coded(make_cluster, code="4+2", servers=6, master_options=(), **options):
    cluster = make_cluster(servers=0, master_options=[*MASTER_OPTIONS, *master_options], **options)
    for index in range(servers):
        cluster.add_server("--host", f"machine{index}")
    cluster.wait_servers_up(servers)
    cluster.ok("mkdir", DIR)
    cluster.ok("chmod", "777", DIR)
    set_code(cluster, code)
    return cluster


@pytest.fixture
def coded(make_cluster):
    return make_coded(make_cluster)


def set_code(cluster, code, path=DIR, after_s=0):
    cluster.ok("policy", "set", path, f"code={code}", f"code_after_s={after_s}")


def chunks(cluster, path):
    """As `stat --json` shows them, without holes."""
    return [chunk for chunk in cluster.json("stat", path)["chunks"] if chunk["length"] > 0]


def is_coded(cluster, path, code="4+2"):
    """Every chunk has that code, no overlay, and all its parts. "none": it has only replicas."""
    return all(chunk["code"] == code and not chunk.get("overlay")
               and chunk.get("good_parts", 0) == len(chunk.get("parts", ()))
               for chunk in chunks(cluster, path))


def wait_coded(cluster, path, code="4+2", timeout_s=40):
    wait_until(lambda: is_coded(cluster, path, code), f"{path} has the code {code}", timeout_s)


def put_coded(cluster, data, path, code="4+2", chunk_size="1M"):
    cluster.put_bytes(data, path, "--chunk-size", chunk_size)
    wait_coded(cluster, path, code)


def keep_layouts(cluster, code="4+2"):
    """From now on, what is written keeps its overlay."""
    set_code(cluster, code, after_s=3600)


def part_servers(cluster, chunk):
    """For each part of one of chunks(), the server (Daemon) with a good replica, or None."""
    by_addr = {server.addr: server for server in cluster.servers}
    return [next((by_addr[replica["addr"]] for replica in part["replicas"]
                  if replica["state"] == "ok"), None)
            for part in chunk["parts"]]


@contextlib.contextmanager
def recoding(cluster, codes=("4+2", "2+2", "none", "2+1"), every_s=0.5):
    """During the block, the policy of DIR changes all the time."""
    is_over = threading.Event()
    failures = []

    def change():
        for code in itertools.cycle(codes):
            result = cluster.ctl("policy", "set", DIR, f"code={code}")
            if result.code != 0:
                failures.append(result)
            if is_over.wait(every_s):
                return

    thread = threading.Thread(target=change)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()
    assert not failures, failures[0]
