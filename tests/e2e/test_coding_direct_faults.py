"""Direct stripes while servers, masters and writers die, disks fill up and tokens expire."""

import contextlib
import os
import subprocess

import pytest

import wire
from authority import credentials
from cluster import MIB, random_bytes
from coding import DIR, chunks, is_coded, set_code, wait_coded
from masters import GroupCluster, in_use
from test_coding_direct import PATH, make_small, used_bytes, were_direct, write_part
from test_python import gfs
from waiting import pause, wait_until

WINDOW = 32 * MIB  # what a client keeps in memory of a chunk above 64 MiB
LONG = WINDOW + 6 * MIB + 12345
TOKEN = 55


@contextlib.contextmanager
def streaming(cluster, data, pause_at, **options):
    """The block runs in the middle of an atomic file, when the servers have some of it."""
    with gfs.connect(cluster.master.addr, **options) as fs, fs.atomic(PATH) as file:
        file.write(data[:pause_at])
        file.flush()
        wait_until(lambda: used_bytes(cluster) > pause_at // 2, "the servers have cells")
        yield
        file.write(data[pause_at:])


def test_a_server_that_dies_late_in_a_chunk_leaves_its_part_to_repair(make_cluster):
    cluster = make_small(make_cluster, "2+2", 4, master_options=["--repair-grace-s", "1"])
    cluster.ok("policy", "set", DIR, "chunk_size=128M")
    data = random_bytes(LONG)
    with streaming(cluster, data, WINDOW + 4 * MIB):
        cluster.servers[0].kill()
    assert were_direct(cluster, PATH) == [True] and chunks(cluster, PATH)[0]["good_parts"] == 3
    assert cluster.get_bytes(PATH) == data
    cluster.servers[0].start()
    wait_coded(cluster, PATH, "2+2", 15)
    cluster.ok("scrub", PATH)


def test_a_put_that_loses_m_servers_late_in_a_chunk_writes_replicas(make_cluster):
    cluster = make_small(make_cluster, "2+2", 4)
    data = random_bytes(LONG)
    with streaming(cluster, data, WINDOW + 4 * MIB):
        for server in cluster.servers[:2]:
            server.kill()
    assert is_coded(cluster, PATH, "none") and cluster.get_bytes(PATH) == data


def test_a_long_chunk_that_loses_a_machine_with_two_parts_is_acknowledged_as_replicas(make_cluster):
    cluster = make_cluster(servers=0)
    for index in range(6):
        cluster.add_server("--host", f"machine{index // 2}")
    cluster.wait_servers_up(6)
    cluster.ok("mkdir", DIR)
    cluster.ok("policy", "set", DIR, "code=4+2", "chunk_size=128M")
    data = random_bytes(LONG)
    with streaming(cluster, data, WINDOW + 4 * MIB):
        for server in cluster.servers[:2]:
            server.kill()
    assert is_coded(cluster, PATH, "none")
    for server in cluster.servers[2:4]:
        server.kill()
    assert cluster.get_bytes(PATH) == data


def test_a_put_that_loses_too_many_servers_fails_and_publishes_nothing(make_cluster):
    cluster = make_small(make_cluster)
    cluster.ok("policy", "set", DIR, "chunk_size=128M")
    with pytest.raises(OSError, match=r"part \d on .*too few of its chunkservers"):
        with streaming(cluster, random_bytes(LONG), WINDOW + 4 * MIB, timeout_ms=1500):
            for server in cluster.servers[:2]:
                server.kill()
    assert not cluster.exists(PATH)


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=0,
                                   master_options=["--collect-quarantine-s", "1"]))


def test_a_new_leader_keeps_the_parts_and_commits_them(group):
    for number in range(3):
        group.add_server("--host", f"machine{number}")
    group.wait_servers_up(3)
    group.ok("mkdir", DIR)
    wait_until(lambda: group.ctl("policy", "set", DIR, "code=2+1", "code_after_s=0").code == 0,
               "the masters know each other's format")
    data = random_bytes(7 * MIB)
    with streaming(group, data, 5 * MIB):
        group.leader().kill()
        group.wait_servers_up(3)
        assert group.json("orphans")["replicas"] == 0
    assert were_direct(group, PATH) == [True] and is_coded(group, PATH, "2+1")
    assert group.get_bytes(PATH) == data


def test_the_parts_of_a_dead_writer_and_of_one_over_quota_are_deleted(make_cluster):
    cluster = make_small(make_cluster)
    put = cluster.popen("put", "-", PATH, stdin=subprocess.PIPE)
    try:
        put.stdin.write(random_bytes(5 * MIB))
        put.stdin.flush()
        wait_until(lambda: cluster.chunk_total() == 3, "the parts are begun")
    finally:
        put.kill()
        put.communicate()
    cluster.ok("policy", "set", DIR, "quota_bytes=3M")
    assert "over quota" in cluster.fails("put", "-", PATH, stdin=random_bytes(5 * MIB)).err
    cluster.ok("set", "anonymous_ttl_s", "1")
    wait_until(lambda: cluster.chunk_total() == 0, "all parts are deleted")


@pytest.mark.root
def test_a_full_disk_does_not_fail_the_put(make_cluster, small_disk):
    cluster = make_small(make_cluster, "none", 2)
    cluster.add_server("--host", "small", "--free-min", "4M", data=small_disk("40m"))
    cluster.wait_servers_up(3)
    set_code(cluster, "2+1")
    data = random_bytes(12 * MIB)
    with open(os.path.join(cluster.servers[2].data, "ballast"), "wb") as ballast:
        with gfs.connect(cluster.master.addr) as fs, fs.atomic(PATH, chunk_size=16 * MIB) as file:
            file.write(data[:5 * MIB])
            wait_until(lambda: cluster.chunk_total() == 3, "the parts are begun")
            free = os.statvfs(ballast.name)
            os.posix_fallocate(ballast.fileno(), 0, free.f_bavail * free.f_bsize - MIB)
            file.write(data[5 * MIB:])
    assert were_direct(cluster, PATH) == [False] and cluster.get_bytes(PATH) == data


def test_parts_need_tokens_and_those_are_renewed(authority, make_cluster):
    options = credentials(authority)
    options["master_options"] = [*options["master_options"], "--token-key-s", "1"]
    cluster = make_small(make_cluster, **options)
    server = cluster.servers[0]
    peer = wire.Peer(server.port, wire.ROLE_CLIENT, os.environ["GFS_CREDENTIAL"],
                     host=server.addr.rsplit(":", 1)[0])
    with contextlib.closing(peer):
        assert write_part(peer, 0, b"x", first=1, last=1) == TOKEN
    data = random_bytes(7 * MIB)
    with streaming(cluster, data, 5 * MIB):
        pause(3)  # a token lasts for two keys at most
    assert were_direct(cluster, PATH) == [True] and cluster.get_bytes(PATH) == data


def test_a_drain_waits_for_the_parts_that_a_client_is_writing(make_cluster):
    cluster = make_small(make_cluster, "2+1", 3)
    cluster.ok("policy", "set", DIR, "chunk_size=16M")
    data = random_bytes(9 * MIB)
    leaving = cluster.servers[0]
    with streaming(cluster, data, 8 * MIB):
        cluster.add_server("--host", "new")
        cluster.wait_servers_up(4)
        cluster.ok("drain", leaving.addr)
        wait_until(lambda: "1 lease or upload" in cluster.ok("servers").text, "it waits")
    cluster.ok("drain", "--wait", leaving.addr)
    leaving.kill()
    cluster.servers[1].kill()
    assert cluster.get_bytes(PATH) == data
