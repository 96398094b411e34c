"""Random histories of access on real clusters: see tests/access/processes.py.

ACCESS_HISTORIES=50 plays that many, from the seed ACCESS_SEED on.
"""

import os
import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).resolve().parents[1] / "access"))

import processes  # noqa: E402

FIRST = int(os.environ.get("ACCESS_SEED", 8))
SEEDS = range(FIRST, FIRST + int(os.environ.get("ACCESS_HISTORIES", 3)))


@pytest.mark.fuse
@pytest.mark.parametrize("first", SEEDS[::processes.BATCH])
def test_reads_and_readers_agree_with_the_manual(first):
    processes.play(SEEDS[first - FIRST:][:processes.BATCH])
