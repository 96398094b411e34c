"""bench/growth at its smallest, and its model against cases that can be worked out on paper."""

import json
import os
import subprocess
import sys

import pytest
from daemon import BIN, ROOT

pytestmark = pytest.mark.usefixtures("no_credentials")  # the simulated chunkservers have no TLS

COSTS = "--heartbeat-ns 20000 --replica-ns 300 --walk-ns 50 --copy-rate 200M --join-us 2000"
LARGE = "--servers 1000 --files 100000000 --played 2000"


def model(case):
    return json.loads(subprocess.check_output([os.path.join(BIN, "gfs-grow"), "model",
                                               *COSTS.split(), *case.split()]))


def growth(folder, *words):
    return json.loads(subprocess.check_output(
        [sys.executable, os.path.join(ROOT, "bench", "growth"), "--dir", folder, "--rounds", "1",
         "--seconds", "0.05", "--json", *words]))


@pytest.mark.parametrize("case, seconds", [
    ("--servers 5 --racks 5 --files 1000 --chunk-size 4M --server-rate 16M", 600 * 4 / (4 * 16)),
    ("--servers 5 --racks 5 --files 1000 --chunk-size 4M --tolerated-rate 8M", 600 * 4 / (4 * 8)),
    ("--servers 5 --racks 5 --files 1000 --chunk-size 4M --copies 1 --server-rate 0", 600 * 0.022),
    (f"{LARGE} --chunk-size 4M --cluster-rate 100M --lost 25", 7_500_000 * 4 / 100),
    (f"{LARGE} --chunk-size 1K --played 9000 --replica-ns 0", 100_000_000 / 200_000),
], ids=["servers", "clients", "one_copy", "cluster", "walk"])
def test_the_model_finds_the_narrowest_limit(case, seconds):
    assert model(case)["repair_s"] == pytest.approx(seconds, rel=0.1)


def test_the_model_adds_up_the_masters_work():
    told = model(f"{LARGE} --chunk-size 1M --cluster-rate 10M")
    assert told["heartbeats_percent"] == pytest.approx(2, rel=0.1)
    assert told["reports_percent"] == pytest.approx(30, rel=0.1)
    assert told["start_reported_s"] == pytest.approx(90, rel=0.1)


def test_a_filled_cluster_starts_and_serves_its_files(tmp_path):
    tables = growth(tmp_path, "chunks", "--counts", "12000")
    assert tables["chunks start leveldb"][0]["databases"] == 12
    assert tables["chunks fetch leveldb"][0]["calls_per_s"] > 0


def test_a_store_with_more_databases_needs_no_more_descriptors_and_little_memory(tmp_path):
    tables = growth(tmp_path, "disk", "--counts", "1,8", "--db-mib", "16", "--index-gb", "1")
    small, large = tables["disk leveldb"]
    assert (small["databases"], large["databases"]) == (60, 477)
    assert large["descriptors"] == small["descriptors"]
    assert large["memory_mib"] - small["memory_mib"] < 8


def test_a_curve_is_measured_and_drawn(tmp_path):
    tables = growth(tmp_path, "files", "--counts", "1000,2000", "--out", tmp_path)
    assert [row["files"] for row in tables["files stat"]] == [1000, 2000]
    assert "<polyline" in (tmp_path / "growth-files.svg").read_text()
