"""Chunkservers that die, freeze, fill up or are too few: puts and gets finish, or say why not."""

import os
import re
import signal
import subprocess

import pytest

from cluster import MIB, random_bytes
from waiting import SLOW, wait_until

FINISH_S = 180
# The servers are alike, and a sanitizer's time grows with every byte.
VICTIMS = [1] if os.environ.get("SANITIZE") else [0, 1, 2]


def begin_put(cluster, data, fed, path="/f", *options):
    """A put that has been fed `fed` bytes and has chunks on servers; finish_put feeds the rest."""
    put = cluster.popen("put", "--chunk-size", "1M", *options, "-", path, stdin=subprocess.PIPE,
                        stderr=subprocess.PIPE)
    put.stdin.write(data[:fed])
    put.stdin.flush()
    wait_until(lambda: cluster.chunk_total() >= 1, "a chunk on a server")
    return put


def finish_put(put, data, fed):
    try:
        put.stdin.write(data[fed:])
        put.stdin.close()
    except BrokenPipeError:
        pass
    err = put.stderr.read().decode()
    put.stderr.close()
    assert put.wait(FINISH_S * SLOW) == 0, err


def begin_get(cluster, path, first):
    """A get that has delivered `first` bytes and is held by its reader."""
    get = cluster.popen("get", path, "-", stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    return get, get.stdout.read(first)


def finish_get(get, head):
    data = head + get.stdout.read()
    get.stdout.close()
    err = get.stderr.read().decode()
    get.stderr.close()
    assert get.wait(FINISH_S * SLOW) == 0, err
    return data


@pytest.mark.parametrize("victim", VICTIMS)
@pytest.mark.parametrize("servers", [3, 4])
def test_a_chunkserver_killed_in_the_middle_of_put(make_cluster, servers, victim):
    cluster = make_cluster(servers=servers)
    data = random_bytes(24 * MIB + 17)
    put = begin_put(cluster, data, 12 * MIB)
    cluster.servers[victim].kill()
    finish_put(put, data, 12 * MIB)
    assert cluster.get_bytes("/f") == data
    # What was acknowledged is on every replica counted, the dead one not among them.
    for index, replicas in enumerate(cluster.replicas("/f")):
        assert replicas, f"chunk {index} has no good replica"
    cluster.servers[victim].start()
    cluster.wait_servers_up(servers)
    assert cluster.get_bytes("/f") == data


def test_two_of_three_killed_in_the_middle_of_put(make_cluster):
    cluster = make_cluster(master_options=["--min-replicas", "1"])
    data = random_bytes(16 * MIB)
    put = begin_put(cluster, data, 6 * MIB)
    cluster.servers[0].kill()
    cluster.servers[2].kill()
    finish_put(put, data, 6 * MIB)
    assert cluster.get_bytes("/f") == data


def test_a_chunkserver_killed_and_restarted_in_the_middle_of_put(cluster):
    data = random_bytes(24 * MIB)
    put = begin_put(cluster, data, 8 * MIB)
    cluster.servers[1].restart()
    finish_put(put, data, 8 * MIB)
    assert cluster.get_bytes("/f") == data
    # Whatever replicas are called good must be: read each server's alone.
    wait_until(lambda: cluster.count_up() == 3, "all are up")
    good = cluster.replicas("/f")
    for server in cluster.servers:
        if not all(server in replicas for replicas in good):
            continue
        # One that was stopped is compared with the others before it is good again.
        wait_until(lambda: all(server in replicas for replicas in cluster.replicas("/f")),
                   "its replicas are good")
        others = [other for other in cluster.servers if other is not server]
        for other in others:
            other.kill()
        assert cluster.get_bytes("/f") == data
        for other in others:
            other.start()
        cluster.wait_servers_up(3)


def test_a_chunkserver_frozen_in_the_middle_of_put(make_cluster):
    cluster = make_cluster(master_options=["--dead-missed", "8"],
                           server_options=["--peer-silence-ms", "800"])
    data = random_bytes(16 * MIB)
    put = begin_put(cluster, data, 6 * MIB)
    cluster.servers[1].signal(signal.SIGSTOP)
    try:
        finish_put(put, data, 6 * MIB)
        assert cluster.get_bytes("/f") == data
    finally:
        cluster.servers[1].signal(signal.SIGCONT)
    cluster.wait_servers_up(3)
    assert cluster.get_bytes("/f") == data


def chunks_missed_by(cluster, server, paths):
    """Those that were made without it, or went on without it under a new version."""
    chunks = [chunk for path in paths for chunk in cluster.json("stat", path)["chunks"]]
    first_version = min(chunk["version"] for chunk in chunks)
    return {chunk["handle"] for chunk in chunks if chunk["version"] > first_version or
            server.addr not in [replica["addr"] for replica in chunk["replicas"]]}


@pytest.mark.parametrize("dead_missed, up", [(1000, 3), (25, 2)], ids=["by peers", "by the master too"])
def test_a_chunkserver_cut_out_by_mistake_is_back_at_once_with_few_copies(make_cluster, dead_missed, up):
    cluster = make_cluster(master_options=["--dead-missed", dead_missed])
    victim = cluster.servers[1]
    data = random_bytes(10 * MIB)
    # A master that starts without knowing any chunkserver waits repair_grace_s for those that may come.
    assert cluster.master.terminate() == 0
    cluster.master.start()
    cluster.wait_servers_up(3)
    put = begin_put(cluster, data, 6 * MIB + MIB // 2)
    cluster.put_bytes(data[:8 * MIB], "/whole", "--chunk-size", "1M")
    victim.signal(signal.SIGSTOP)
    try:
        finish_put(put, data, 6 * MIB + MIB // 2)
        cluster.wait_servers_up(up)
        missed = chunks_missed_by(cluster, victim, ("/f", "/whole"))
    finally:
        victim.signal(signal.SIGCONT)
    assert 0 < len(missed) <= 10  # of 18
    # Half of repair_grace_s, and of a lease: it waits for neither.
    wait_until(lambda: all(len(ok) == 3 for path in ("/f", "/whole") for ok in cluster.replicas(path)),
               "three good replicas of everything", timeout_s=30 / SLOW)
    wait_until(lambda: not cluster.json("repair")["copies"], "no copy under way")
    copied = re.findall(r"event=replica_joined handle=(\w+)", cluster.master.log(10000))
    assert copied and set(copied) <= missed and len(copied) <= 2 * len(missed)  # a copy may fail
    for other in (cluster.servers[0], cluster.servers[2]):
        other.kill()
    assert cluster.get_bytes("/f") == data


@pytest.mark.parametrize("victim", VICTIMS)
def test_a_chunkserver_killed_in_the_middle_of_get(cluster, victim):
    data = random_bytes(48 * MIB + 3)
    cluster.put_bytes(data, "/f", "--chunk-size", "1M")
    get, head = begin_get(cluster, "/f", 4 * MIB)
    cluster.servers[victim].kill()
    assert finish_get(get, head) == data


def test_two_of_three_killed_in_the_middle_of_get(cluster):
    data = random_bytes(48 * MIB)
    cluster.put_bytes(data, "/f", "--chunk-size", "1M")
    get, head = begin_get(cluster, "/f", 4 * MIB)
    cluster.servers[0].kill()
    cluster.servers[1].kill()
    assert finish_get(get, head) == data


def test_a_chunkserver_frozen_in_the_middle_of_get(cluster):
    data = random_bytes(48 * MIB)
    cluster.put_bytes(data, "/f", "--chunk-size", "1M")
    get, head = begin_get(cluster, "/f", 4 * MIB)
    cluster.servers[2].signal(signal.SIGSTOP)
    try:
        assert finish_get(get, head) == data
    finally:
        cluster.servers[2].signal(signal.SIGCONT)


def test_a_goal_above_the_number_of_servers(make_cluster):
    cluster = make_cluster(servers=2)
    data = random_bytes(2 * MIB)
    cluster.ok("put", "--goal", "3", "--chunk-size", "1M", "-", "/f", stdin=data)
    stat = cluster.json("stat", "/f")
    assert stat["goal"] == 3
    assert [len(ok) for ok in cluster.replicas("/f")] == [2, 2]
    assert cluster.json("df")["under_replicated_chunks"] == 2
    assert "fewer" in cluster.ok("stat", "/f").text
    assert cluster.get_bytes("/f") == data


def test_without_chunkservers_put_fails_and_names_still_work(make_cluster):
    cluster = make_cluster(servers=0)
    wait_until(lambda: "chunkserver" in cluster.fails("--timeout", "3", "put", "-", "/f", stdin=b"x").err,
               "the reason")
    assert not cluster.exists("/f")
    cluster.ok("mkdir", "/d")
    cluster.ok("touch", "/d/empty")
    assert cluster.get_bytes("/d/empty") == b""


def test_all_replicas_down_is_an_error_that_names_the_chunk(cluster, folder):
    cluster.put_bytes(random_bytes(2 * MIB), "/f", "--goal", "1", "--chunk-size", "1M")
    chunks = cluster.json("stat", "/f")["chunks"]
    holders = {replica["addr"] for chunk in chunks for replica in chunk["replicas"]}
    for server in cluster.servers:
        if server.addr in holders:
            server.kill()
    target = os.path.join(folder, "target")
    os.mkdir(target)

    def names_a_chunk(path):
        said = cluster.fails("--timeout", "4", "get", "/f", path).err
        return any(chunk["handle"] in said for chunk in chunks)
    for path in (os.path.join(target, "f"), "-"):
        wait_until(lambda: names_a_chunk(path), "an error that names the chunk")
    assert os.listdir(target) == []
    for server in cluster.servers:
        if not server.is_alive():
            server.start()
    cluster.wait_servers_up(3)
    assert len(cluster.get_bytes("/f")) == 2 * MIB


def test_lost_chunks_are_reported(cluster):
    cluster.put_bytes(random_bytes(MIB), "/f", "--goal", "1")
    holder = cluster.replicas("/f")[0][0]
    holder.kill()
    wait_until(lambda: cluster.json("df")["lost_chunks"] == 1, "df reports the lost chunk")
    assert re.search("missing", cluster.ok("stat", "/f").text)


def test_everything_killed_after_put_and_started_again(cluster):
    data = random_bytes(8 * MIB + 5)
    cluster.put_bytes(data, "/f", "--chunk-size", "1M")
    cluster.kill_all()
    for daemon in cluster.daemons():
        daemon.start()
    cluster.wait_servers_up(3)
    assert cluster.get_bytes("/f") == data
    cluster.wait_replicas_ok("/f", 3)


def test_every_replica_alone_gives_the_file(cluster):
    data = random_bytes(8 * MIB + 5)
    cluster.put_bytes(data, "/f", "--chunk-size", "1M")
    cluster.wait_replicas_ok("/f", 3)
    for index in range(3):
        cluster.kill_all()
        cluster.master.start()
        cluster.servers[index].start()
        cluster.wait_servers_up(1)
        assert cluster.get_bytes("/f") == data


@pytest.mark.root
@pytest.mark.parametrize("free_min", ["40M", "1"], ids=["at its watermark", "to the last byte"])
def test_a_chunkserver_whose_disk_fills_is_left_for_another(make_cluster, small_disk, free_min):
    cluster = make_cluster(servers=2)
    # The third place of every chunk, until it is full: there is no other.
    tight = cluster.add_server("--free-min", free_min, "--write-buffer", "1M",
                               data=os.path.join(small_disk("64m"), "data"))
    cluster.wait_servers_up(3)
    data = random_bytes(80 * MIB)
    cluster.put_bytes(data, "/f", "--chunk-size", "1M")
    assert cluster.get_bytes("/f") == data
    assert tight.is_alive(), tight.log()
    good = cluster.replicas("/f")
    assert tight in good[0] and tight not in good[-1]
    assert all(len(replicas) >= 2 for replicas in good)
    # At its watermark it says so; of the last byte the master may hear before it is used.
    if free_min != "1":
        wait_until(lambda: "event=read_only" in tight.log(200), "it says that it is full")
    # What it holds it still gives.
    assert tight in cluster.replicas("/f")[0]
    # Another is chosen as soon as there is one.
    cluster.add_server()
    cluster.wait_servers_up(4)
    cluster.put_bytes(data[:4 * MIB], "/g", "--chunk-size", "1M")
    for replicas in cluster.replicas("/g"):
        assert len(replicas) == 3


@pytest.mark.root
def test_all_disks_full_is_an_error_and_nothing_is_lost(make_cluster, small_disk):
    cluster = make_cluster(servers=0)
    for _ in range(3):
        cluster.add_server("--free-min", "8M", "--write-buffer", "1M",
                           data=os.path.join(small_disk("40m"), "data"))
    cluster.wait_servers_up(3)
    cluster.put_bytes(b"precious", "/before")
    result = cluster.fails("--timeout", "5", "put", "--chunk-size", "1M", "-", "/big",
                           stdin=random_bytes(64 * MIB))
    assert "/big" in result.err or "chunkserver" in result.err
    assert not cluster.exists("/big")
    assert cluster.get_bytes("/before") == b"precious"
    assert all(server.is_alive() for server in cluster.servers)
