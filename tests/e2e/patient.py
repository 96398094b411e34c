"""For tests that a stall of a few seconds must not fail."""

import contextlib
import time

import pytest

from cluster import MASTER_OPTIONS, SERVER_OPTIONS
from waiting import TimedOut

DEAD_MISSED = "30"  # six seconds


@pytest.fixture(scope="module", autouse=True)
def patient_daemons():
    """In a module that imports this, daemons wait six seconds for a silent chunkserver.

    A killed one is still noticed at once, because its connections close.
    """
    before = MASTER_OPTIONS[:], SERVER_OPTIONS[:]
    MASTER_OPTIONS.extend(["--dead-missed", DEAD_MISSED])
    SERVER_OPTIONS[:0] = ["--peer-silence-ms", "6000"]
    yield
    MASTER_OPTIONS[:], SERVER_OPTIONS[:] = before


@contextlib.contextmanager
def valid_for(seconds):
    """The block races a timer of that length: a failure after it has run out is a time-out."""
    began = time.monotonic()
    try:
        yield
    except (AssertionError, OSError) as failure:
        took = time.monotonic() - began
        if took >= seconds:
            raise TimedOut(f"took {took:.2f} s, the limit is {seconds} s: {failure}") from failure
        raise
