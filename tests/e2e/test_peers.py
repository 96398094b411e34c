"""How bench/peers judges figures and checks its options. Nothing is measured here."""

import os
import re
import subprocess
import sys

import pytest

from daemon import ROOT

sys.path.insert(0, os.path.join(ROOT, "bench"))

import peers_systems  # noqa: E402
from peers_targets import (CODING_ROWS, ROWS, coding_targets, mount_targets, targets,  # noqa: E402
                           warnings)
from peers_turns import Rounds, next_players, ratio  # noqa: E402

FIGURES = {
    "machine": {"disk_mb_per_s": 450, "cipher_mb_per_s": 700},
    "leveldb": {"disk_bytes_per_byte": 1.05, "write_mb_per_s": 115, "read_mb_per_s": 1000,
                "tcp_stream_mb_per_s": 1100, "tls_read_mb_per_s": 672, "small_files_per_s": 2000,
                "single_files_per_s": 700, "appends_per_s": 1200, "mount_read_mb_per_s": 600},
    "segment": {"write_mb_per_s": 115},
    "moosefs": {"write_mb_per_s": 100, "mount_read_mb_per_s": 400},
    "ceph": {"write_mb_per_s": 90, "read_mb_per_s": 625, "small_files_per_s": 800},
    "old": {"single_files_per_s": 500, "appends_per_s": 600},
}


def judged(figures, rows=ROWS):
    return {target.what: (target.ratio and round(target.ratio, 2), target.verdict)
            for target in targets(figures, rows) if target.target}


def test_each_target_is_a_ratio_within_the_run():
    assert {what: found for what, found in judged(FIGURES).items() if found[0]} == {
        "bytes to disk per byte and replica, leveldb": (1.05, "met"),
        "durable write, leveldb / best peer (moosefs)": (1.15, "met"),
        "durable write, leveldb / ceph": (1.28, "missed"),
        "durable write, leveldb / segment": (1.0, "met"),
        "durable write, leveldb / a third of the disk": (0.77, "missed"),
        "durable write, segment / best peer (moosefs)": (1.15, "missed"),
        "sequential read, library, leveldb / ceph": (1.6, "missed"),
        "sequential read, mount, leveldb / moosefs": (1.5, "missed"),
        "sequential read, leveldb / TCP stream with CRCs": (0.91, "met"),
        "TLS read, leveldb / without TLS": (0.67, "not needed"),
        "or TLS read, leveldb / cipher alone": (0.96, "met"),
        "4 KiB files, 16 clients, leveldb / ceph": (2.5, "missed"),
        "4 KiB files, one client, leveldb / old": (1.4, "missed"),
        "appends, one producer, leveldb / old": (2.0, "met"),
    }


def test_a_ratio_pairs_the_rounds_however_the_machine_drifts():
    ours, theirs = Rounds([200, 20, 2, 60, 600]), Rounds([100, 10, 1, 300, 300])
    assert (ratio(ours, theirs), ratio(ours, theirs).rounds) == (2, [2, 2, 2, 0.2, 2])
    assert ratio(ours, 2).rounds == [100, 10, 1, 30, 300] and ratio(600, theirs) == 6


def test_systems_take_a_round_together_and_in_changing_order():
    steps = {"ours": ("write", 2), "reader": ("read", 0), "peer": ("write", 2)}
    assert next_players(steps) == ["ours", "peer"]
    assert next_players(steps | {"ours": ("write", 3), "peer": ("write", 3)}) == ["peer", "ours"]


def test_a_system_that_failed_or_was_left_out_meets_no_target():
    figures = {"leveldb": FIGURES["leveldb"], "moosefs": {}, "ceph": FIGURES["ceph"]}
    assert judged(figures, ["write", "append"]) == {
        "durable write, leveldb / only peer (ceph)": (1.28, "met"),
        "durable write, leveldb / ceph": (1.28, "missed"),
        "durable write, leveldb / segment": (None, "not measured"),
        "durable write, leveldb / a third of the disk": (None, "not measured"),
        "appends, one producer, leveldb / old": (None, "not measured"),
    }


def test_a_code_is_judged_against_replicas_and_peers():
    figures = {"coded": {"raw_space": 1.51, "put_disk_bytes": 1.8, "put_mb_per_s": 300,
                         "s3_mb_per_s": 100, "degraded_mb_per_s": 500, "overwrite_ms": 10},
               "replicas": {"put_mb_per_s": 150, "read_mb_per_s": 1000, "overwrite_ms": 2},
               "minio": {"s3_mb_per_s": 80}}
    assert {target.what: (target.ratio, target.verdict)
            for target in coding_targets(figures, CODING_ROWS) if target.ratio} == {
        "raw space per byte": (1.51, "met"),
        "bytes to disk per byte, put": (1.8, "missed"),
        "durable put / replicas": (2, "met"),
        "S3 PUT / minio": (1.25, "met"),
        "read with two servers down / replicas": (0.5, "missed"),
        "time of the first overwrite / replicas": (5, "missed"),
    }


def test_a_mount_is_faster_with_fewer_seconds_or_a_higher_rate():
    figures = {"gfs": {"untar_s": 10, "write_mb_per_s": 100, "read_mb_per_s": 800,
                       "libgfs_read_mb_per_s": 1000, "libgfs_write_mb_per_s": 125},
               "async": {"untar_s": 8, "write_mb_per_s": 50},
               "moosefs": {"untar_s": 16, "write_mb_per_s": 125, "read_mb_per_s": 400}}
    found = mount_targets(figures, ["untar", "rm", "write", "read"])
    assert [(target.what, target.ratio, target.verdict) for target in found] == [
        ("untar, gfs / moosefs", 1.6, "met"),
        ("untar, async / moosefs", 2, "missed"),
        ("rm -rf, gfs / moosefs", None, "not measured"),
        ("rm -rf, async / moosefs", None, "not measured"),
        ("sequential write, gfs / moosefs", 0.8, "missed"),
        ("sequential write, async / moosefs", 0.4, "no target"),
        ("sequential write, gfs / libgfs", 0.8, "missed"),
        ("sequential read, gfs / libgfs", 0.8, "met"),
        ("sequential read, gfs / moosefs", 2, "no target"),
    ]


def test_a_round_trip_has_its_own_targets_and_fuse_alone_is_compared_by_time():
    figures = {"gfs": {"cat_again_s": 3, "turns_per_s": 80}, "nobusy_poll": {"cat_again_s": 6},
               "moosefs": {"cat_again_s": 6}, "old": {"turns_per_s": 100},
               "fuse": {"cat_again_s": 2}, "machine": {}}
    found = mount_targets(figures, ["cat", "alternate"], 500)
    assert [(target.what, target.ratio, target.verdict) for target in found if target.ratio] == [
        ("read all files again, gfs / moosefs", 2, "no target"),
        ("read all files again, time of gfs / fuse", 1.5, "missed"),
        ("read all files again, nobusy_poll / moosefs", 1, "no target"),
        ("read all files again, time of nobusy_poll / fuse", 3, "no target"),
        ("read all files again, nobusy_poll / gfs", 0.5, "no target"),
        ("two mounts, one file, gfs / old", 0.8, "missed"),
    ]


@pytest.mark.parametrize("source, name", [("bench_read.c", "READ_WARM_ROUNDS"),
                                          ("bench_small.c", "SMALL_WARM_SHARE")])
def test_the_peers_warm_up_as_gfs_bench_does(source, name):
    with open(os.path.join(ROOT, "bench", source)) as file:
        ours = re.search(rf"#define BENCH_{name} +(\d+)", file.read())
    assert int(ours[1]) == getattr(peers_systems, name)


def test_misleading_figures_get_a_warning():
    assert not list(warnings(FIGURES, 64 << 20, 450))
    assert "below --size 64M" in next(warnings(FIGURES, 8 << 20, None))
    assert "limited to 100" in next(warnings(FIGURES, 64 << 20, 100))
    assert "cold" in next(warnings({"ceph": {"read_share_from_disk": 0.5}}, 64 << 20, None))


@pytest.mark.parametrize("option, message", [
    ("--size=5M", "not a multiple of 4M"), ("--rounds=0", "not a positive whole number"),
    ("--systems=leveldb,hdfs", "'hdfs' is not one of"), ("--old=absent", "no gfs-bench in absent"),
    ("--round-trip=1s", "not a time below 100 ms"), ("--round-trip=0", "only with --mount"),
    ("--option=fuse", "names a system"), ("--option=ro", "only with --mount"),
    ("--dir=absent", "absent is not a directory")])
def test_a_bad_option_is_named(folder, option, message):
    done = subprocess.run([sys.executable, "-B", os.path.join(ROOT, "bench", "peers"), option],
                          cwd=folder, capture_output=True, text=True)
    assert done.returncode == 2 and message in done.stderr
