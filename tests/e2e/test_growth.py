"""bench/growth at its smallest."""

import json
import os
import subprocess
import sys

import pytest
from daemon import ROOT

pytestmark = pytest.mark.usefixtures("no_credentials")  # the simulated chunkservers have no TLS


def growth(folder, *words):
    return json.loads(subprocess.check_output(
        [sys.executable, os.path.join(ROOT, "bench", "growth"), "--dir", folder, "--rounds", "1",
         "--seconds", "0.05", "--json", *words]))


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
