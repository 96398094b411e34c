"""Chunkservers with several masters, and the term that tells the leader's orders from late ones."""

import os
import re
import shutil
import signal
import socket

import pytest

from cluster import MASTER_OPTIONS, Cluster, random_bytes
from daemon import Daemon
from waiting import SLOW, wait_until


def log_of(daemon):
    with open(daemon.log_path, errors="replace") as file:
        return file.read()


def term_of(server):
    with open(os.path.join(server.data, "STAMP")) as file:
        found = re.search(r"^term=(\d+)$", file.read(), re.M)
    return int(found[1]) if found else 0


@pytest.fixture
def free_addr():
    """An address that is ours, and at which nobody listens until a daemon does."""
    sock = socket.socket()
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    sock.bind(("127.0.0.1", 0))
    yield f"127.0.0.1:{sock.getsockname()[1]}"
    sock.close()


@pytest.fixture
def listed(tmp_path, free_addr):
    """A cluster whose servers are given its master and free_addr."""
    cluster = Cluster(str(tmp_path / "c"), servers=0)
    cluster.master.start()
    cluster.lists = f"{free_addr},{cluster.master.addr}"
    for _ in range(2):
        server = cluster.add_server(start=False)
        server.args[server.args.index("--master") + 1] = cluster.lists
        server.start()
    cluster.wait_servers_up(2)
    yield cluster
    for daemon in cluster.daemons():
        if daemon.is_alive():
            daemon.kill()


def second_master(cluster, listen, *options):
    """Another master of the cluster: what a group's next leader is to chunkservers and clients."""
    data = os.path.join(cluster.folder, "second")
    shutil.copytree(cluster.master.data, data)
    second = Daemon("gfs-master", "second", cluster.folder, MASTER_OPTIONS + list(options), data)
    second.listen = listen
    return second


def up_at(cluster, addr):
    result = cluster.ctl("--master", addr, "--json", "servers")
    return result.code == 0 and sum(server["state"] == "up" for server in result.json()) == 2


def test_a_stopped_leader_is_left_for_the_next_at_once_and_not_obeyed_later(listed, free_addr):
    data = random_bytes(1 << 20)
    put = ("--master", listed.lists, "put", "--goal", "2", "-")
    assert listed.ctl(*put, "/before", stdin=data).code == 0
    listed.master.kill()
    second = second_master(listed, free_addr, "--term", "2")
    listed.master.args += ["--term", "1"]
    listed.master.start()
    listed.wait_servers_up(2)
    assert [term_of(server) for server in listed.servers] == [1, 1]
    listed.master.signal(signal.SIGSTOP)
    try:
        second.start()
        wait_until(lambda: up_at(listed, free_addr), "they are with the next one", 3 * SLOW)
        assert [term_of(server) for server in listed.servers] == [2, 2]
        assert listed.ctl(*put, "/after", stdin=data).code == 0
        listed.master.signal(signal.SIGCONT)
        # It believes that it leads: neither servers nor clients do.
        for server in listed.servers:
            server.kill()
            server.start()
        wait_until(lambda: up_at(listed, free_addr), "they stay with it over a restart")
        assert not up_at(listed, listed.master.addr)
        for path in ("/before", "/after"):
            got = listed.ctl("--master", listed.lists, "get", path, "-")
            assert got.code == 0 and got.out == data
    finally:
        second.kill()


def test_a_restarted_server_knows_that_the_only_leader_to_answer_is_a_former_one(listed, free_addr):
    listed.master.kill()
    second = second_master(listed, free_addr, "--term", "2")
    try:
        second.start()
        wait_until(lambda: up_at(listed, free_addr), "they are with the next one")
        for server in listed.servers:
            server.kill()
    finally:
        second.kill()
    listed.master.args += ["--term", "1"]
    listed.master.start()
    server = listed.servers[0]
    before = len(log_of(server))
    server.start()
    first = wait_until(lambda: re.search(r"event=(master_of_old_term|registered|register_failed)",
                                         log_of(server)[before:]), "it has heard from the master")
    assert first[1] == "master_of_old_term"


def test_a_term_of_the_past_is_refused_for_ever_and_a_person_may_end_it(cluster):
    for server in cluster.servers:
        assert term_of(server) == 0
    cluster.master.kill()
    cluster.master.args += ["--term", "7"]
    cluster.master.start()
    cluster.wait_servers_up(3)
    assert [term_of(server) for server in cluster.servers] == [7, 7, 7]
    cluster.master.kill()
    cluster.master.args[-1] = "6"
    cluster.master.start()
    for server in cluster.servers:
        server.kill()
        server.start()
        wait_until(lambda one=server: "start it with --term 7" in log_of(one), "it is refused")
    assert cluster.count_up() == 0
    cluster.master.kill()
    cluster.master.args[-1] = "7"
    cluster.master.start()
    cluster.wait_servers_up(3)
    cluster.put_bytes(b"x", "/f")


def test_a_master_restored_without_its_term_is_told_on_both_sides(listed):
    listed.master.kill()
    listed.master.args += ["--term", "5"]
    listed.master.start()
    listed.wait_servers_up(2)
    listed.master.kill()
    del listed.master.args[-2:]
    listed.master.start()
    for daemon in [listed.master] + listed.servers:
        wait_until(lambda one=daemon: "--term 5" in log_of(one), f"{daemon.name} says it", 20)
    assert listed.count_up() == 0
    listed.master.kill()
    listed.master.args += ["--term", "5"]
    listed.master.start()
    listed.wait_servers_up(2)
    assert log_of(listed.servers[0]).count("event=master_of_old_term") == 1


def test_a_master_of_another_cluster_in_a_servers_list_is_told_and_left_out(cluster, tmp_path):
    stranger = Daemon("gfs-master", "stranger", str(tmp_path), [])
    stranger.start()
    try:
        server = cluster.servers[0]
        server.kill()
        server.args[server.args.index("--master") + 1] = f"{stranger.addr},{cluster.master.addr}"
        server.start()
        cluster.wait_servers_up(3)
        wait_until(lambda: "event=master_of_other_cluster" in log_of(server), "it is told")
        assert log_of(server).count("event=master_of_other_cluster") == 1
        # With nothing but strangers it waits.
        server.kill()
        server.args[server.args.index("--master") + 1] = f"{stranger.addr},{stranger.addr}"
        server.start()
        wait_until(lambda: "event=other_cluster" in log_of(server), "it waits")
        assert server.terminate() == 0
    finally:
        stranger.kill()
