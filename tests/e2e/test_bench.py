"""gfs-bench's benchmarks of data, at sizes that tell no speed: they run, and compare what they say."""

import json
import os
import subprocess

import pytest

from daemon import BIN
from waiting import SLOW


def bench(folder, *args):
    before = os.listdir(folder)
    done = subprocess.run([os.path.join(BIN, "gfs-bench"), *args, "--json", "--rounds", "1",
                           "--servers", "1", "--goal", "1", "--dir", folder],
                          env=dict(os.environ, GFS_CREDENTIAL=""), capture_output=True, text=True,
                          timeout=120 * SLOW)
    assert done.returncode == 0, done.stderr
    assert os.listdir(folder) == before
    return json.loads(done.stdout)


@pytest.mark.parametrize("kind, medium, others", [
    ("read", "leveldb", ["stream", "loopback"]),
    ("cold", "segment", ["disk"]),
    ("write", "leveldb", ["raw"]),
    ("write", "segment", ["raw"]),
])
def test_a_ratio_is_of_the_two_rates(folder, kind, medium, others):
    report = bench(folder, kind, "--size", "3000001", "--data-log", medium)
    assert report["ratios"] == {
        f"vs_{other}": pytest.approx(report["mb_per_s"] / report[f"{other}_mb_per_s"], 0.01, 0.001)
        for other in others}


def test_a_small_writer_is_measured_beside_a_stream(folder):
    report = bench(folder, "write", "--small-writer", "--clients", "2", "--size", "3000001")
    assert report["bytes_per_round"] == 3000001
    assert report["ops_per_s"] > 0 and 0 < report["p50_ms"] <= report["p99_ms"]


def test_random_reads_have_their_sizes(folder):
    report = bench(folder, "random", "--size", "1M", "--files", "200", "--clients", "3")
    for size in 4096, 65536:
        rates = report[f"bytes_{size}"]
        assert rates["mb_per_s"] * 1e6 / rates["ops_per_s"] == pytest.approx(size, 0.02)


def test_a_bystander_is_measured_in_each_phase(folder):
    report = bench(folder, "bystander", "--files", "2100")
    for phase in "snapshot", "setgoal", "idle":
        assert report[phase]["stats"] > 0 and 0 < report[phase]["p50_ms"] <= report[phase]["longest_ms"]
    assert report["goals_met"] == (max(report["snapshot"]["longest_ms"], report["setgoal"]["longest_ms"]) < 50)


def test_overload_has_ten_times_the_clients_of_the_peak(folder):
    report = bench(folder, "overload", "--size", "80M", "--clients", "1")
    peak, overload = report["peak"], report["overload"]
    assert (peak["clients"], overload["clients"]) == (1, 10)
    assert report["ratios"]["vs_peak"] == pytest.approx(overload["mb_per_s"] / peak["mb_per_s"],
                                                        0.01, 0.001)
    assert overload["chunkserver_mib"] > 0
