"""gfs_inode.h from C: quotas at the write, holes, and the attributes of unsynced writes."""

import pytest

from test_libgfs_inodes import PATIENT, scene


@pytest.fixture
def cluster(make_cluster):
    made = make_cluster(servers=1, master_options=(*PATIENT, "--min-replicas", "1"))
    made.ok("mkdir", "/q")
    made.ok("policy", "set", "/q", "chunk_size=1M", "goal=1")
    return made


def test_unsynced_writes_show_in_the_attributes(cluster, folder):
    with scene(cluster, folder, "attributes", "space.c"):
        pass


def test_punched_chunks_are_freed_durably(cluster, folder):
    with scene(cluster, folder, "holes", "space.c"):
        pass
    data = cluster.get_bytes("/q/holes")
    cluster.master.kill()
    cluster.master.start()
    assert cluster.get_bytes("/q/holes") == data
    assert cluster.json("df")["chunks"] == 3 + 1  # with that of /q/short


def test_a_record_is_never_appended_into_a_hole(cluster, folder):
    with scene(cluster, folder, "records", "space.c"):
        pass


def test_accepted_writes_keep_their_share_of_a_quota(cluster, folder):
    cluster.ok("policy", "set", "/q", "quota_bytes=4M")
    with scene(cluster, folder, "reservations", "space.c") as paused, paused():
        cluster.master.kill()
        cluster.master.start()


def test_data_that_a_new_quota_refuses_is_truncated_or_freed(cluster, folder):
    with scene(cluster, folder, "lowered-quota", "space.c") as paused, paused():
        cluster.ok("policy", "set", "/q", "quota_bytes=2M")
    assert cluster.json("df")["chunks"] == 3
