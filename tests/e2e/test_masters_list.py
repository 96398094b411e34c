"""A list of masters of which only some are there, or are those of this cluster."""

import os
import socket
import subprocess

import pytest

from cluster import random_bytes
from daemon import Daemon
from masters import GroupCluster, in_use
from waiting import SLOW


@pytest.fixture
def nobody():
    """Addresses at which nobody listens, and nobody will: the ports are taken."""
    socks = [socket.socket() for _ in range(3)]
    for sock in socks:
        sock.bind(("127.0.0.1", 0))
    yield [f"127.0.0.1:{sock.getsockname()[1]}" for sock in socks]
    for sock in socks:
        sock.close()


@pytest.fixture
def stranger(tmp_path):
    """A master of another cluster."""
    master = Daemon("gfs-master", "stranger", str(tmp_path), [])
    master.start()
    yield master
    master.kill()


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=0))


def test_a_wrong_address_is_told_and_a_member_that_is_down_is_not(group, nobody):
    leader = group.wait_leader()
    down = next(master for master in group.masters if master is not leader)
    down.kill()
    result = group.ctl("--master", f"{nobody[0]},{down.addr},{leader.addr}", "mkdir", "/d")
    assert result.code == 0 and down.addr not in result.err
    assert f"{nobody[0]} (does not answer, and is not in the group)" in result.err
    down.start()


def test_a_list_with_dead_ones_works_wherever_the_master_stands(cluster, nobody):
    data = random_bytes(100000)
    live = cluster.master.addr
    lists = [f"{live},{nobody[0]}", f"{nobody[0]},{live}", f"{nobody[0]},{nobody[1]},{live}"]
    for index, masters in enumerate(lists):
        put = cluster.ctl("--master", masters, "put", "-", f"/f{index}", stdin=data)
        assert put.code == 0 and put.err == "", put
        assert cluster.ctl("--master", masters, "get", f"/f{index}", "-").out == data
    result = cluster.ctl("--master", "", "ls", "/")
    assert result.code == 2


def test_the_environment_takes_a_list_too(cluster, nobody):
    env = dict(os.environ, GFS_MASTER=f"{nobody[0]},{cluster.master.addr}")
    argv = cluster.ctl_argv("mkdir", "/d")
    del argv[1:3]
    done = subprocess.run(argv, env=env, capture_output=True, text=True, timeout=20 * SLOW)
    assert done.returncode == 0 and done.stderr == ""


@pytest.mark.parametrize("wrong", ["a:b", "no-such-host.invalid", "1 2 3"])
def test_an_address_that_is_none_is_told_once_and_left_out(cluster, wrong):
    result = cluster.ctl("--master", f"{wrong},{cluster.master.addr}", "mkdir", "/d")
    assert result.code == 0
    assert result.err.count("\n") == 1 and wrong in result.err and "warning" in result.err


def test_a_master_of_another_cluster_is_told_and_left_out(cluster, stranger, nobody):
    for masters in ([cluster.master.addr, stranger.addr],
                    [cluster.master.addr, stranger.addr, nobody[0]]):
        result = cluster.ctl("--master", ",".join(masters), "mkdir", "-p", "/d")
        assert result.code == 0
        assert f"{stranger.addr} (of another cluster)" in result.err
        assert cluster.master.addr not in result.err
    assert [entry["name"] for entry in cluster.json("ls", "/")] == ["d"]


def test_nobody_there_is_said_of_each(cluster, nobody):
    result = cluster.ctl("--master", ",".join(nobody), "--timeout", "1", "ls", "/", timeout_s=10)
    assert result.code == 1
    assert result.err.count("\n") == 1
    assert result.err.count("Connection refused") == 3
    assert all(addr in result.err for addr in nobody)
    too_many = ",".join(f"127.0.0.{i}" for i in range(1, 11))
    assert cluster.ctl("--master", too_many, "ls").code == 2


def test_a_list_survives_the_masters_restart_in_the_middle(cluster, nobody):
    data = random_bytes(6 << 20)
    put = cluster.popen("--master", f"{nobody[0]},{cluster.master.addr}", "put", "--chunk-size", "1M",
                        "-", "/f", stdin=-1, stderr=-1)
    put.stdin.write(data[:3 << 20])
    put.stdin.flush()
    cluster.master.kill()
    cluster.master.start()
    _, err = put.communicate(data[3 << 20:], timeout=60 * SLOW)
    assert put.returncode == 0, err
    assert cluster.get_bytes("/f") == data
