"""Removing files makes room on a chunkserver whose disk another program has filled."""

import errno
import os
import pathlib
import shutil

import pytest

from cluster import MIB, random_bytes
from masters import GroupCluster, in_use
from waiting import wait_until

FAST = ["--collect-delay-s", "0"]
# The defaults in proportion: one database holds far more than the free space.
SIZES = ["--free-min", "8M", "--write-buffer", "1M", "--data-db-max-bytes", "32M"]
FILES = 16


def fill(path):
    with open(path, "ab", buffering=0) as out, pytest.raises(OSError) as full:
        while True:
            out.write(bytes(MIB))
    assert full.value.errno == errno.ENOSPC


def test_a_server_warns_if_free_min_is_too_small_for_its_reserve(make_cluster):
    cluster = make_cluster(servers=0)
    for free_min, backend, warns in (("8M", "leveldb", False), ("7M", "leveldb", True),
                                     ("7M", "segment", False)):
        server = cluster.add_server("--free-min", free_min, "--write-buffer", "1M",
                                    "--data-log", backend)
        wait_until(lambda: "event=registered" in server.log(200), "it has started")
        line = f"level=warn event=reserve_too_small free_min={7 * MIB} needs={8 * MIB} "
        assert (line in server.log(200)) == warns == ("reserve_too_small" in server.log(200))


@pytest.mark.root
def test_a_server_starts_on_a_full_disk_and_rm_makes_room(make_cluster, small_disk):
    disk = small_disk("48m")
    cluster = make_cluster(servers=0, master_options=FAST)
    server = cluster.add_server(*SIZES, data=os.path.join(disk, "data"))
    cluster.wait_servers_up(1)
    for number in range(FILES):
        cluster.put_bytes(random_bytes(2 * MIB, number), f"/f{number}", "--goal", "1")
    server.kill()
    fill(os.path.join(disk, "other"))
    server.start()
    wait_until(lambda: "event=read_only" in server.log(200), "it says that it is full")

    cluster.ok("rm", "--now", *(f"/f{number}" for number in range(0, FILES, 2)))
    wait_until(lambda: shutil.disk_usage(disk).free > 12 * MIB, "space is back", 60)
    put = ["put", "--force", "--goal", "1", "-", "/again"]
    wait_until(lambda: cluster.ctl(*put, stdin=random_bytes(2 * MIB)).code == 0, "a file fits")
    for number in range(1, FILES, 2):
        assert cluster.get_bytes(f"/f{number}") == random_bytes(2 * MIB, number)


@pytest.mark.root
def test_a_server_on_a_full_disk_stores_the_term_of_a_new_leader(folder, small_disk):
    disk = small_disk("48m")
    group = GroupCluster(os.path.join(folder, "group"), servers=0)
    for _ in in_use(group):
        # Too little for a reserve.
        server = group.add_server("--free-min", "1M", data=os.path.join(disk, "data"))
        group.wait_servers_up(1)
        group.put_bytes(b"data", "/f", "--goal", "1")
        group.wait_whole()
        stamp = pathlib.Path(server.data, "STAMP")
        before = stamp.read_text()
        fill(os.path.join(disk, "other"))
        group.wait_leader().kill()
        wait_until(lambda: stamp.read_text() != before or not server.is_alive(), "a new term")
        assert server.is_alive()
        assert group.get_bytes("/f") == b"data"
