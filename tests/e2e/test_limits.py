"""Limits on open files, and peers that use them up: refused, told, and never taken for damage."""

import os
import resource
import socket
import subprocess

import pytest

from cluster import MIB, random_bytes
from daemon import BIN
from waiting import SLOW, wait_until

STRANGERS = 1010  # for each server; a shell's limit is 1,024
FILES = 6
HELLO_S = 5


def limited(daemon, soft, hard):
    daemon.prefix = ["prlimit", f"--nofile={soft}:{hard}"]
    return daemon


@pytest.fixture
def many_files():
    """The test itself needs a descriptor for each stranger."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = 4 * STRANGERS + 500
    if hard != resource.RLIM_INFINITY and hard < wanted:
        resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, wanted))
    else:
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, wanted), hard))
    yield
    if hard == resource.RLIM_INFINITY or hard >= wanted:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


def descriptors(daemon):
    return len(os.listdir(f"/proc/{daemon.pid}/fd"))


def is_ended(sock):
    try:
        return sock.recv(1) == b""
    except BlockingIOError:
        return False
    except ConnectionError:
        return True


def crowd(daemons):
    """Connections that say nothing."""
    socks = []
    for daemon in daemons:
        for _ in range(STRANGERS):
            try:
                socks.append(socket.create_connection(("127.0.0.1", daemon.port), 2))
                socks[-1].setblocking(False)
            except OSError:
                pass  # refused: as good
    return socks


def test_a_crowd_of_strangers_costs_no_data_and_no_service(make_cluster, many_files):
    cluster = make_cluster(servers=0)
    for _ in range(3):
        limited(cluster.add_server("--data-db-max-bytes", "16M", "--write-buffer", "1M",
                                   start=False), 1024, 1024).start()
    cluster.wait_servers_up(3)
    data = {f"/f{i}": random_bytes(3_000_000, i) for i in range(FILES)}
    for path, wanted in data.items():
        cluster.put_bytes(wanted, path, "--chunk-size", str(MIB))
    for server in cluster.servers:  # what was written is to be opened again
        server.terminate()
        server.start()
    cluster.wait_servers_up(3)

    socks = crowd(cluster.servers)
    for server in cluster.servers:
        assert descriptors(server) < 1024 - 1024 // 5
    assert cluster.get_bytes("/f0") == data["/f0"]
    for server in cluster.servers:
        cluster.ok("scrub", server.addr)
    wait_until(lambda: all(is_ended(sock) for sock in socks), "all strangers ended", 2 * HELLO_S)
    for sock in socks:
        sock.close()

    for path, wanted in data.items():
        assert cluster.get_bytes(path) == wanted
        assert not any(cluster.replicas(path, "corrupt")), cluster.json("stat", path)


def test_a_crowd_of_strangers_does_not_starve_the_master(make_cluster, many_files):
    cluster = make_cluster(servers=1)
    cluster.master.terminate()
    limited(cluster.master, 1024, 1024).start()
    cluster.wait_servers_up(1)

    socks = crowd([cluster.master])
    assert descriptors(cluster.master) < 1024 - 1024 // 5
    cluster.put_bytes(b"among strangers", "/f", "--goal", "1")
    wait_until(lambda: all(is_ended(sock) for sock in socks), "all strangers ended", 2 * HELLO_S)
    for sock in socks:
        sock.close()
    assert cluster.get_bytes("/f") == b"among strangers"


def test_connections_beyond_the_limit_are_refused_and_counted(make_cluster):
    cluster = make_cluster(servers=1, server_options=["--conn-max", "4"])
    server = cluster.servers[0]
    socks = [socket.create_connection(("127.0.0.1", server.port), 5) for _ in range(40)]
    wait_until(lambda: "event=connections_refused total=" in server.log(), "a line in the log")
    for sock in socks:
        sock.close()
    cluster.put_bytes(b"x", "/f", "--goal", "1")


@pytest.mark.parametrize("program", ["gfs-master", "gfs-chunkserver"])
def test_a_limit_that_is_too_low_is_refused_before_the_data_is_touched(make_cluster, program):
    cluster = make_cluster(servers=1)
    data = random_bytes(300_000)
    cluster.put_bytes(data, "/f", "--goal", "1")
    daemon = cluster.master if program == "gfs-master" else cluster.servers[0]
    assert daemon.terminate() == 0
    before = sorted(os.listdir(daemon.data))
    for limit in (24, 64, 90):
        done = subprocess.run(["prlimit", f"--nofile={limit}:{limit}", os.path.join(BIN, program),
                               "--data", daemon.data, "--listen", "127.0.0.1:0"] + daemon.args,
                              capture_output=True, text=True, timeout=20 * SLOW)
        assert done.returncode == 1, done
        assert f"limit of {limit} open files" in done.stderr and "raise it" in done.stderr, done
        assert done.stdout == ""
        assert sorted(os.listdir(daemon.data)) == before
    daemon.start()
    cluster.wait_servers_up(1)
    assert cluster.get_bytes("/f") == data


@pytest.mark.parametrize("role", ["master", "chunkserver"])
def test_the_limit_is_raised_to_the_hard_one(make_cluster, role):
    cluster = make_cluster(servers=1)
    daemon = cluster.master if role == "master" else cluster.servers[0]
    assert daemon.terminate() == 0
    limited(daemon, 64, 700).start()
    with open(f"/proc/{daemon.pid}/limits") as file:
        line = next(line for line in file if line.startswith("Max open files"))
    assert line.split()[3:5] == ["700", "700"]
    cluster.wait_servers_up(1)
    cluster.put_bytes(b"x", "/f", "--goal", "1")
