"""A chunk moves to encrypting servers if any of its files requires that, whichever wrote it."""

import pytest

from cluster import MIB, random_bytes
from coding import MASTER_OPTIONS, chunks, put_coded, set_code
from masters import GroupCluster, in_use
from test_encryption import new_key
from waiting import wait_until

DATA = random_bytes(3 * MIB)
OPTIONS = [*MASTER_OPTIONS, "--goal", "2", "--repair-grace-s", "0"]
WAIT_S = 40


def prepare(cluster, code=None):
    """Writes /plain/f, before any server encrypts."""
    cluster.ok("mkdir", "/plain", "/secret")
    if code is None:
        cluster.put_bytes(DATA, "/plain/f", "--chunk-size", "1M")
    else:
        set_code(cluster, code, "/")
        put_coded(cluster, DATA, "/plain/f", code)


def add_servers(cluster, count, *options):
    added = {cluster.add_server("--host", f"machine{len(cluster.servers)}", *options).addr
             for _ in range(count)}
    cluster.wait_servers_up(len(cluster.servers))
    return added


def start(make_cluster, code=None):
    cluster = make_cluster(servers=0, master_options=OPTIONS)
    add_servers(cluster, 3)
    prepare(cluster, code)
    return cluster


def require_encryption(cluster, key, servers):
    encrypting = add_servers(cluster, servers, "--data-key", key)
    cluster.ok("policy", "set", "--force", "/secret", "label=encrypted")
    return encrypting


def holders(cluster, path):
    return {replica["addr"] for chunk in chunks(cluster, path)
            for piece in (chunk, *chunk.get("parts", ())) for replica in piece["replicas"]}


def is_reported(cluster):
    problems = cluster.ctl("--json", "status").json()["problems"]
    return "chunks_unsafe" in [problem["check"] for problem in problems]


def wait_migrated(cluster, path, encrypting, data=DATA):
    wait_until(lambda: holders(cluster, path) <= encrypting, f"{path} has migrated", WAIT_S)
    wait_until(lambda: cluster.ctl("fsck").code == 0 and not is_reported(cluster),
               "all is healthy", WAIT_S)
    assert cluster.get_bytes(path) == data


@pytest.fixture(name="key")
def key_file(folder):
    return new_key(f"{folder}/key")


@pytest.mark.parametrize("code", [None, "2+1"])
@pytest.mark.parametrize("source", ["live", "in_trash", "deleted"])
def test_a_copy_migrates_whatever_became_of_its_source(make_cluster, key, source, code):
    cluster = start(make_cluster, code)
    encrypting = require_encryption(cluster, key, 3)
    cluster.ok("snapshot", "/plain/f", "/plain/copy")
    if source != "live":
        cluster.ok("rm", *(["--now"] if source == "deleted" else []), "/plain/f")
    cluster.ok("mv", "/plain/copy", "/secret/f")
    wait_migrated(cluster, "/secret/f", encrypting)


def test_parts_migrate_that_two_chunks_share(make_cluster, key):
    cluster = start(make_cluster, "2+1")
    set_code(cluster, "2+1", "/", after_s=3600)
    encrypting = require_encryption(cluster, key, 3)
    cluster.ok("snapshot", "/plain/f", "/plain/copy")
    cluster.ok("truncate", str(len(DATA) - 1000), "/plain/copy")
    assert chunks(cluster, "/plain/copy")[-1]["overlay"]
    cluster.ok("mv", "/plain/copy", "/secret/f")
    wait_migrated(cluster, "/secret/f", encrypting, DATA[:-1000])
    assert cluster.get_bytes("/plain/f") == DATA


@pytest.mark.parametrize("code", [None, "2+1"])
def test_with_too_few_servers_it_is_reported_and_still_repaired(make_cluster, key, code):
    cluster = start(make_cluster, code)
    plain = list(cluster.servers)
    add_servers(cluster, 1)
    encrypting = require_encryption(cluster, key, 1)
    cluster.ok("snapshot", "/plain/f", "/secret/f")
    wait_until(lambda: is_reported(cluster), "status warns", WAIT_S)
    assert "misplaced" in cluster.fails("fsck", "/secret").err
    assert "too few chunkservers encrypt" in cluster.ctl("why", "/secret/f").text

    encrypting |= add_servers(cluster, 0 if code is None else 1, "--data-key", key)
    for server in plain[:2]:
        cluster.ok("drain", "--wait", "--force", server.addr)
    wait_until(lambda: cluster.ctl("fsck", "/plain").code == 0, "the source is healthy", WAIT_S)

    encrypting |= add_servers(cluster, 1, "--data-key", key)
    wait_migrated(cluster, "/secret/f", encrypting)


def test_a_read_only_snapshot_alone_requires_it(make_cluster, key):
    cluster = start(make_cluster)
    encrypting = require_encryption(cluster, key, 1)
    cluster.ok("snapshot", "/plain/f", "/secret/f")
    cluster.ok("snapshots", "create", "/secret", "monday")
    cluster.ok("rm", "--now", "/secret/f")
    wait_until(lambda: "/secret/.snapshots/monday" in cluster.ctl("fsck").text,
               "fsck names the snapshot", WAIT_S)
    encrypting |= add_servers(cluster, 1, "--data-key", key)
    wait_migrated(cluster, "/plain/f", encrypting)


def test_chunks_that_follow_their_own_file_are_released_with_the_policy(make_cluster, key):
    cluster = start(make_cluster)
    encrypting = require_encryption(cluster, key, 2)
    cluster.ok("snapshot", "/plain/f", "/plain/copy")
    cluster.ok("mv", "/plain/f", "/secret/f")
    wait_migrated(cluster, "/secret/f", encrypting)
    cluster.ok("policy", "set", "/secret", "label=")
    cluster.servers[-1].kill()
    cluster.wait_servers_up(4)
    cluster.wait_replicas_ok("/secret/f", 2)


@pytest.fixture(name="group")
def three_masters(folder):
    yield from in_use(GroupCluster(folder, servers=0, master_options=OPTIONS))


@pytest.mark.parametrize("code", [None, "2+1"])
def test_the_next_leader_knows_the_requirement(group, key, code):
    add_servers(group, 3)
    prepare(group, code)
    encrypting = require_encryption(group, key, 3)
    group.ok("snapshot", "/plain/f", "/secret/f")
    wait_migrated(group, "/secret/f", encrypting)
    group.ok("rm", "--now", "/secret/f")
    group.wait_whole()
    group.wait_leader().kill()
    group.wait_leader()
    group.wait_servers_up(6)
    encrypting |= add_servers(group, 1, "--data-key", key)
    group.ok("drain", "--wait", min(holders(group, "/plain/f")))
    assert holders(group, "/plain/f") <= encrypting
