"""Replicas that differ although every CRC is valid: scrub --compare and the background scrubber."""

import struct
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import wire
from cluster import BLOCK, MIB, random_bytes
from test_clone import checksummed, client_of
from test_python import gfs
from waiting import wait_until

EARLY, LATE = 100, 70 * BLOCK + 100  # in different steps of a comparison
SIZE = 5 * MIB + 77
RIGHT, WRONG, OTHER = checksummed(b"right"), checksummed(b"wrong"), checksummed(b"other")


def put_differing(cluster, files):
    """files: {path: {offset: one record for each server}}. The test stands in for the master, and
    gives each server its own bytes under the same version and serial."""
    chunks = {}
    for path in files:
        cluster.put_bytes(random_bytes(SIZE), path, "--goal", str(len(cluster.servers)))
        chunks[path] = cluster.ok("--json", "stat", path).json()["chunks"][0]
    cluster.master.kill()
    for index, server in enumerate(cluster.servers):
        master, client = wire.Peer(server.port, wire.ROLE_MASTER), client_of(server)
        for path, records in files.items():
            handle = wire.field(1, int(chunks[path]["handle"], 16))
            version = chunks[path]["version"]
            chunk = handle + wire.field(2, version + 1)
            master.call(wire.SET_VERSION,
                        handle + wire.field(2, version) + wire.field(3, version + 1))
            master.call(wire.GRANT_LEASE, chunk + wire.field(4, 60000) + wire.field(5, 64 * MIB))
            for offset, each in records.items():
                client.call(wire.WRITE, chunk + wire.field(3, offset) + wire.field(4, len(RIGHT)) +
                            wire.field(5, bytes(16)) + wire.field(7, BLOCK - offset % BLOCK) +
                            wire.field(8, struct.pack("<I", wire.crc32c(each[index]))), each[index])
            master.call(wire.GRANT_LEASE, chunk + wire.field(8, 1))
    cluster.master.start()
    for path in files:
        cluster.wait_replicas_ok(path, len(cluster.servers))
        if cluster.master.credential:  # the master finishes the version change that the test began
            wait_until(lambda: cluster.json("stat", path)["chunks"][0]["version"]
                       > chunks[path]["version"], "the new version")


def records_at(cluster, path, offset):
    handle = int(cluster.ok("--json", "stat", path).json()["chunks"][0]["handle"], 16)
    read = wire.field(1, handle) + wire.field(3, offset) + wire.field(4, len(RIGHT))
    return [client_of(server).call(wire.READ, read + wire.field(5, 1))[1]
            for server in cluster.servers]


def contents(finding):
    """The sets of servers with the same bytes, the smallest first."""
    groups = {}
    for replica in finding["replicas"]:
        groups.setdefault(replica["content"], set()).add(replica["addr"])
    return sorted(groups.values(), key=len)


def test_a_majority_repairs_and_without_one_nothing_changes(cluster, monkeypatch):
    cluster.ok("mkdir", "-p", "/d/e")
    cluster.put_bytes(b"", "/d/empty")
    put_differing(cluster, {
        "/d/first": {EARLY: [WRONG, RIGHT, RIGHT]},
        "/d/e/last": {LATE: [RIGHT, RIGHT, WRONG]},
        "/d/equal": {EARLY: [RIGHT, RIGHT, RIGHT]},
        # Each block has a majority, but no two replicas are equal.
        "/three": {EARLY: [WRONG, RIGHT, RIGHT], LATE: [RIGHT, OTHER, RIGHT]}})
    addrs = [server.addr for server in cluster.servers]

    report = cluster.ok("--json", "scrub", "--compare", "/d").json()
    assert [report[key] for key in ("chunks", "equal", "repaired", "different")] == [3, 1, 2, 0]
    assert {one["path"]: contents(one)[0] for one in report["findings"]} == {
        "/d/first": {addrs[0]}, "/d/e/last": {addrs[2]}}
    assert records_at(cluster, "/d/first", EARLY) == [RIGHT] * 3
    assert records_at(cluster, "/d/e/last", LATE) == [RIGHT] * 3

    result = cluster.ctl("scrub", "--compare")
    assert result.code == 1 and "backup" in result.err, result
    assert "/three: chunk 0" in result.text and all(addr in result.text for addr in addrs)
    assert "undelete" in result.text
    assert "4 chunks, 3 equal, 0 repaired, 1 different" in result.text
    assert records_at(cluster, "/three", EARLY) == [WRONG, RIGHT, RIGHT]
    assert records_at(cluster, "/three", LATE) == [RIGHT, OTHER, RIGHT]
    assert "replicas_differ" in cluster.ok("--json", "why", "/three").text
    handle = cluster.ok("--json", "stat", "/three").json()["chunks"][0]["handle"]
    assert "/three" in cluster.ok("why", handle).text
    assert cluster.ok("--json", "why", "/three").json()["state"].startswith("replicas differ")
    result = cluster.ctl("--json", "fsck")
    assert result.code == 1 and [one["path"] for one in result.json()["different"]] == ["/three"]
    for addr, record in zip(addrs, [RIGHT, OTHER, RIGHT]):
        monkeypatch.setenv("GFS_NEAR", addr)
        # A client's first read, because later ones avoid a server that has answered slowly.
        # If the near server takes 0.1 s, the client asks another one too.
        wait_until(lambda: cluster.ok("tail", "-c", SIZE - LATE, "/three").out.startswith(record),
                   "the near replica is read")


def test_differing_replicas_outlast_a_lower_goal(make_cluster):
    cluster = make_cluster(master_options=["--repair-grace-s", "1"])
    put_differing(cluster, {"/three": {EARLY: [WRONG, RIGHT, OTHER]},
                            "/equal": {EARLY: [RIGHT, RIGHT, RIGHT]}})
    cluster.fails("scrub", "--compare")
    cluster.ok("setgoal", "-R", "1", "/")
    wait_until(lambda: cluster.chunk_total() == 4, "only the equal replicas are trimmed")
    assert records_at(cluster, "/three", EARLY) == [WRONG, RIGHT, OTHER]


def test_nothing_is_repaired_while_a_server_is_down(cluster):
    put_differing(cluster, {"/f": {EARLY: [WRONG, RIGHT, RIGHT]}, "/g": {}, "/h": {}})
    down = cluster.servers[2]
    down.kill()
    result = cluster.ctl("scrub", "--compare")
    assert result.code == 1, result
    assert result.text.count(f"{down.addr}  not compared: the chunkserver is down") == 2
    assert "0 repaired, 1 different, 2 not fully compared" in result.text
    down.start()
    cluster.wait_servers_up(3)
    assert records_at(cluster, "/f", EARLY) == [WRONG, RIGHT, RIGHT]
    wait_until(lambda: cluster.ctl("scrub", "--compare").code == 0, "it is repaired")
    assert records_at(cluster, "/f", EARLY) == [RIGHT] * 3


def test_a_conflict_waits_for_the_server_that_can_decide_it(cluster):
    put_differing(cluster, {"/f": {EARLY: [WRONG, RIGHT, RIGHT]}, "/g": {}})
    down = cluster.servers[2]
    down.kill()
    assert "1 different" in cluster.ctl("scrub", "--compare").text
    spare = cluster.add_server()
    cluster.ok("set", "repair_grace_s", "0")
    wait_until(lambda: any(one["addr"] == spare.addr and one["state"] == "ok" for one in
                           cluster.json("stat", "/g")["chunks"][0]["replicas"]), "/g is copied")
    assert "not copied while its replicas differ" in cluster.ok("why", "/f").text
    down.start()
    wait_until(lambda: cluster.ctl("scrub", "--compare", "/f").code == 0, "it is repaired")
    assert cluster.get_bytes("/f")[EARLY:EARLY + len(RIGHT)] == RIGHT
    assert cluster.ctl("--json", "fsck").json()["different"] == []


@pytest.mark.parametrize("compared_before", [True, False])
def test_a_copy_creates_no_majority(cluster, compared_before):
    put_differing(cluster, {"/f": {EARLY: [WRONG, RIGHT, RIGHT]}})
    lost = cluster.servers[2]
    lost.kill()
    if compared_before:
        assert "1 different" in cluster.ctl("scrub", "--compare").text
    cluster.wait_servers_up(2)
    cluster.ok("forget", lost.addr)
    cluster.ok("set", "repair_grace_s", "0")
    cluster.add_server()
    cluster.servers.remove(lost)
    cluster.wait_replicas_ok("/f", 3)
    wait_until(lambda: "0 repaired, 1 different" in cluster.ctl("scrub", "--compare").text,
               "all three are compared")
    assert records_at(cluster, "/f", EARLY)[:2] == [WRONG, RIGHT]


def test_a_server_that_has_not_reported_is_named_as_the_cause(cluster):
    cluster.put_bytes(b"data", "/f")
    cluster.servers[2].kill()
    cluster.master.kill()
    cluster.master.start()
    cluster.wait_servers_up(2)
    assert "has not reported since the master started" in cluster.ctl("scrub", "--compare").text


def test_the_background_scrubber_compares(make_cluster):
    cluster = make_cluster(server_options=["--scrub-rate", "64M", "--scrub-pause-s", "1"])
    put_differing(cluster, {"/f": {LATE: [RIGHT, WRONG, RIGHT]},
                            "/three": {EARLY: [RIGHT, WRONG, OTHER]}})
    wait_until(lambda: "event=replicas_differ" in cluster.master.log(1000), "the conflict is found")
    wait_until(lambda: records_at(cluster, "/f", LATE) == [RIGHT] * 3, "the replica is repaired")
    wait_until(lambda: "event=replica_outvoted" in cluster.master.log(1000), "the repair is logged")
    assert records_at(cluster, "/three", EARLY) == [RIGHT, WRONG, OTHER]


def test_writers_cause_no_alarm_and_hide_no_difference(cluster):
    put_differing(cluster, {"/f": {LATE: [WRONG, RIGHT, RIGHT]}})
    stop, started = threading.Event(), threading.Event()

    def write(fs):
        flags = gfs.OpenFlags.WRITE | gfs.OpenFlags.CREATE
        with fs.open_raw("/f", flags) as file, fs.open_raw("/log", flags) as log:
            number = 0
            while not stop.is_set():
                number += 1
                file.pwrite(checksummed(b"%d" % number), EARLY)
                file.sync()
                log.append(b"%d" % number)
                started.set()

    with gfs.connect(cluster.master.addr) as fs, ThreadPoolExecutor() as pool:
        writer = pool.submit(write, fs)
        try:
            assert started.wait(30)
            reports = [cluster.ok("--json", "scrub", "--compare").json() for _ in range(5)]
        finally:
            stop.set()
        writer.result()
    assert [(one["equal"], one["repaired"]) for one in reports] == [(1, 1)] + [(2, 0)] * 4
    assert records_at(cluster, "/f", LATE) == [RIGHT] * 3


def test_what_cannot_be_compared(cluster):
    assert "/missing" in cluster.fails("scrub", "--compare", "/missing").err
    assert cluster.ctl("scrub", "--compare", cluster.servers[0].addr).code == 2
