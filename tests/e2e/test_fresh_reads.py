"""Reads of what is there now (fresh_reads), when master and chunkservers have just been killed."""

import os
import subprocess

import pytest

from cluster import MIB, Cluster, random_bytes
from daemon import BUILD, ROOT
from test_libgfs import build_with_pkg_config
from waiting import SLOW, wait_until

# Less than a server that went away is waited for.
READ_MS = 10000


@pytest.fixture
def fresh(folder):
    program = build_with_pkg_config(
        os.path.join(ROOT, "tests", "e2e", "programs", "fresh.c"), os.path.join(folder, "fresh"),
        os.path.join(BUILD, "lib", "pkgconfig"))

    def read(cluster, path, length):
        argv = [program, cluster.master.addr, path, str(length), str(READ_MS * SLOW)]
        env = dict(os.environ, LD_LIBRARY_PATH=os.path.join(BUILD, "lib"))
        done = subprocess.run(argv, capture_output=True, timeout=60 * SLOW, env=env)
        assert done.returncode == 0, done.stderr.decode()
        return done.stdout

    return read


def has_reported(cluster):
    """All servers, since the master's start."""
    events = cluster.json("events")
    started = max(at for at, event in enumerate(events) if event["event"] == "master_started")
    return sum(event["event"] == "chunkserver_reported"
               for event in events[started:]) == len(cluster.servers)


def test_nobody_is_waited_for_where_all_have_reported(folder, fresh):
    """There are fewer servers than the goal: nobody can bring a third replica."""
    cluster = Cluster(os.path.join(folder, "two"), servers=2).start()
    data = random_bytes(MIB)
    for number in range(4):
        cluster.put_bytes(data, f"/f{number}")
    for daemon in cluster.daemons():
        daemon.kill()
    for daemon in cluster.daemons():
        daemon.start()
    wait_until(lambda: has_reported(cluster), "all have reported")
    for number in range(4):
        assert fresh(cluster, f"/f{number}", MIB) == data
    assert cluster.finish() == []
