"""An open file sees its own truncation, and does not undo it."""

import os
import sys

import pytest

from cluster import random_bytes
from daemon import ROOT

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402
from gfs.file import call, lib  # noqa: E402

DATA = random_bytes(1000)
FLAGS = gfs.OpenFlags.READ | gfs.OpenFlags.WRITE | gfs.OpenFlags.CREATE


@pytest.fixture
def fs(make_cluster):
    with gfs.connect(make_cluster().master.addr) as client:
        yield client


def ftruncate(file, size):
    call(lib.gfs_ftruncate, file._handle, size)


def content(fs, path):
    with fs.open_raw(path) as file:
        return file.pread(2 * len(DATA), 0)


def test_an_atomic_file_is_published_with_its_truncated_length(fs):
    for size, later in [(10, b""), (0, b""), (10, b"abc"), (0, b"abc"), (1500, b"")]:
        with fs.open_raw("/f", FLAGS | gfs.OpenFlags.ATOMIC) as file:
            file.write(DATA)
            ftruncate(file, size)
            file.pwrite(later, size)
            file.publish()
        assert content(fs, "/f") == DATA[:size].ljust(size, b"\0") + later, (size, later)


def test_reads_of_the_same_file_end_at_the_new_length(fs):
    for truncate in (ftruncate, lambda file, size: file.truncate(size)):
        for size, later in [(10, b""), (0, b""), (10, b"abc"), (0, b"abc")]:
            with fs.open_raw("/f", FLAGS) as file:
                file.write(DATA)
                file.sync()
                assert file.pread(len(DATA), 0) == DATA
                truncate(file, size)
                file.pwrite(later, size)
                assert file.pread(len(DATA), 0) == DATA[:size] + later, (size, later)
            assert content(fs, "/f") == DATA[:size] + later, (size, later)
