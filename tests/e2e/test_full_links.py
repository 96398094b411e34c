"""Links that are full, slow, lossy, or stand still for a while: all slow down, nobody fails, and no
living server is cut out for it."""

import os
import subprocess
import tempfile
import time

import pytest

from cluster import MIB, random_bytes
from hosts import HostCluster, Switch
from waiting import SLOW, wait_until

FINISH_S = 180
STILL_S = 10
MASTER = ["--dead-missed", "30"]  # six seconds: longer than a stall, shorter than the default

pytestmark = pytest.mark.root


@pytest.fixture
def on_hosts(folder):
    """on_hosts(servers=3, mbit=None) -> a running HostCluster; ended, and checked, after the test."""
    switch = Switch()
    clusters = []

    def make(master_options=(), **options):
        clusters.append(HostCluster(os.path.join(folder, "cluster"), switch,
                                    master_options=[*MASTER, *master_options], **options))
        return clusters[0].start()

    yield make
    wrong = []
    try:
        for cluster in clusters:
            for daemon in cluster.daemons():
                print(f"--- {daemon.name}\n{daemon.log(40)}")  # shown when the test fails
            wrong += cluster.finish()
    finally:
        for cluster in clusters:
            cluster.kill_all()
        switch.close()
    assert not wrong, "\n".join(wrong)


def begin(cluster, host, *args, stdin=subprocess.DEVNULL):
    """gfsctl on that host."""
    argv = super(HostCluster, cluster).ctl_argv(*args)
    return subprocess.Popen(host.wrap(argv), stdin=stdin, stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE)


def begin_put(cluster, host, data_path, path):
    return begin(cluster, host, "put", data_path, path)


def finish(ctl):
    out, err = ctl.communicate(timeout=FINISH_S * SLOW)
    assert ctl.returncode == 0, err.decode()
    return out


def write_file(folder, size):
    path = os.path.join(folder, "data")
    with open(path, "wb") as file:
        file.write(random_bytes(size))
    return path


def assert_nobody_was_cut_out(cluster, path):
    for chunk in cluster.json("stat", path)["chunks"]:
        assert [replica["state"] for replica in chunk["replicas"]] == ["ok"] * 3, chunk


def test_clients_fill_all_links_and_nobody_fails(on_hosts, folder):
    cluster = on_hosts(servers=4, mbit=20)
    clients = [cluster.switch.add_host(20) for _ in range(4)]
    data = write_file(folder, 4 * MIB)
    puts = [begin_put(cluster, host, data, f"/f{i}") for i, host in enumerate(clients)]
    for put in puts:
        finish(put)
    for i in range(len(clients)):
        assert_nobody_was_cut_out(cluster, f"/f{i}")
    gets = [begin(cluster, host, "get", "/f0", "-") for host in clients]
    for get in gets:
        assert finish(get) == random_bytes(4 * MIB)

    cluster.ok("touch", "/log")
    records = [bytes([ord("a") + i]) * MIB for i in range(len(clients))]
    appends = []
    for host, record in zip(clients, records):
        with tempfile.TemporaryFile(dir=folder) as file:
            file.write(record)
            file.seek(0)
            appends.append(begin(cluster, host, "append", "/log", stdin=file))
    for append in appends:
        finish(append)
    assert_nobody_was_cut_out(cluster, "/log")
    assert sorted(cluster.ok("cat", "--records", "/log").out.split()) == records


@pytest.mark.parametrize("mbit, size", [(1, MIB), (4, 4 * MIB)])
def test_put_finishes_over_a_slow_link(on_hosts, folder, mbit, size):
    cluster = on_hosts()
    cluster.client.set_rate(mbit)
    finish(begin_put(cluster, cluster.client, write_file(folder, size), "/f"))
    assert_nobody_was_cut_out(cluster, "/f")


def test_pushes_longer_than_a_lease_are_sent_once(on_hosts, folder):
    cluster = on_hosts(master_options=["--lease-ms", "2000", "--lease-margin-ms", "100"])
    cluster.client.set_rate(8)
    before = cluster.client.sent_bytes()
    finish(begin_put(cluster, cluster.client, write_file(folder, 8 * MIB), "/f"))
    assert cluster.client.sent_bytes() - before < 12 * MIB
    assert_nobody_was_cut_out(cluster, "/f")


def test_put_finishes_over_a_lossy_link(on_hosts, folder):
    cluster = on_hosts()
    cluster.client.set_rate(100)
    for host in [cluster.client] + cluster.server_hosts:
        host.lose(0.01)
    finish(begin_put(cluster, cluster.client, write_file(folder, 32 * MIB), "/f"))
    assert_nobody_was_cut_out(cluster, "/f")


def test_put_goes_on_after_its_link_stood_still(on_hosts, folder):
    cluster = on_hosts()
    cluster.client.set_rate(20)
    put = begin_put(cluster, cluster.client, write_file(folder, 8 * MIB), "/f")
    watch = cluster.switch.add_host()
    cluster.client, slow = watch, cluster.client
    wait_until(lambda: cluster.chunk_total() >= 1, "a chunk on a server")
    slow.stand_still()
    until = time.monotonic() + STILL_S
    wait_until(lambda: time.monotonic() > until, "the link stood still", STILL_S + 5)
    slow.heal()
    finish(put)
    assert_nobody_was_cut_out(cluster, "/f")
