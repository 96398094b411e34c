"""Three mounts take turns on the same files and names; turns_model.py has the rules."""

import os

import pytest

import turns_model

pytestmark = pytest.mark.fuse

SEEDS = int(os.environ.get("GFS_TURNS_SEEDS", "2"))
TURNS = 200


@pytest.mark.parametrize("seed", range(SEEDS))
def test_each_turn_sees_all_earlier_ones(make_cluster, make_mount, folder, seed):
    cluster = make_cluster(servers=1, master_options=["--min-replicas", "1"])
    mounts = [make_mount(cluster, "-o", "cache_shared" if seed % 2 else "rw") for _ in range(3)]
    local = os.path.join(folder, "local")
    os.mkdir(local)
    turns_model.run(seed, TURNS, local, [mount.path for mount in mounts])
