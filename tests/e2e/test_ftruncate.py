"""An open file sees its own truncation, does not undo it, and loses no later write."""

import os
import signal
import sys
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

from cluster import random_bytes
from daemon import ROOT

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402
from gfs.file import call, lib  # noqa: E402

CHUNK = 1 << 20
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


@pytest.mark.parametrize("size", [0, 10, CHUNK, CHUNK + 10])
def test_writes_after_a_truncation_by_name_are_kept(fs, size):
    for at in (0, CHUNK):
        for synced in (True, False):
            path = f"/{at}-{synced}"
            with fs.open_raw(path, FLAGS, chunk_size=CHUNK) as file:
                file.pwrite(DATA, 0)
                file.pwrite(DATA, CHUNK)
                file.sync()
                if not synced:
                    file.pwrite(DATA, at)
                    assert file.pread(len(DATA), at) == DATA
                fs.truncate(path, size)
                file.pwrite(b"later", at + 2 * len(DATA))
            with fs.open_raw(path) as file:
                assert file.pread(5, at + 2 * len(DATA)) == b"later", path


@pytest.mark.parametrize("size", [0, 10])
def test_records_appended_after_a_truncation_are_kept(fs, size):
    with fs.open_raw("/log", FLAGS) as file:
        file.append(DATA)
        fs.truncate("/log", size)
        file.append(b"later")
    assert b"later" in content(fs, "/log")


def test_a_truncation_waits_for_a_lease_that_the_master_cannot_revoke(make_cluster):
    cluster = make_cluster(master_options=["--lease-ms", "120000"])
    with gfs.connect(cluster.master.addr) as fs, fs.open_raw("/f", FLAGS) as file:
        file.pwrite(DATA, 0)
        file.sync()
        for server in cluster.servers:
            server.signal(signal.SIGSTOP)
        cluster.wait_servers_up(0)
        with ThreadPoolExecutor() as pool:
            truncation = pool.submit(fs.truncate, "/f", 0)
            wait([truncation], timeout=0.5)
            for server in cluster.servers:
                server.signal(signal.SIGCONT)
            truncation.result()
        file.pwrite(b"later", 0)
        file.sync()
        assert content(fs, "/f") == b"later"
