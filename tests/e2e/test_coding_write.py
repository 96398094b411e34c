"""Changing erasure-coded files."""

import mmap
import os
import random
import sys

import pytest

from cluster import BLOCK, MIB, random_bytes
from coding import DIR, chunks, keep_layouts, make_coded, put_coded, set_code, wait_coded
from daemon import ROOT
from mounts import read

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

FILE = DIR + "/f"
DATA = random_bytes(2 * MIB + 5 * BLOCK + 77)
READ_WRITE = gfs.OpenFlags.READ | gfs.OpenFlags.WRITE


def with_short_leases(make_cluster):
    """A chunk is not coded before its lease has ended."""
    options = ["--lease-ms", "1000", "--lease-margin-ms", "100"]
    return make_coded(make_cluster, master_options=options)


@pytest.fixture
def coded(make_cluster):
    return with_short_leases(make_cluster)


@pytest.fixture
def fs(coded):
    put_coded(coded, DATA, FILE)
    with gfs.connect(coded.master.addr) as client:
        yield client


class Model:
    """An open file, and the bytes that it must have."""

    def __init__(self, file, data):
        self.file = file
        self.data = bytearray(data)
        self.random = random.Random(1)

    def write(self, offset, length, file=None):
        new = self.random.randbytes(length)
        (file or self.file).pwrite(new, offset)
        self.data.extend(bytes(max(0, offset - len(self.data))))
        self.data[offset:offset + length] = new

    def truncate(self, size):
        self.file.truncate(size)
        self.data[size:] = bytes(max(0, size - len(self.data)))

    def check(self):
        found = self.file.pread(len(self.data) + 1, 0)
        assert len(found) == len(self.data)
        assert [at for at in range(0, len(found), 4096)
                if found[at:at + 4096] != self.data[at:at + 4096]] == []


def check_folded(cluster, data, path=FILE):
    """The file is right as it is, and after its overlays are coded too."""
    assert cluster.get_bytes(path) == data
    set_code(cluster, "4+2")
    wait_coded(cluster, path)
    assert cluster.get_bytes(path) == data


def test_overwrites_appends_and_truncations(coded, fs):
    keep_layouts(coded)
    with fs.open_raw(FILE, READ_WRITE) as file:
        model = Model(file, DATA)
        for offset, length in [(5 * BLOCK + 10, 4096), (9 * BLOCK - 1, 2), (MIB - 100, BLOCK),
                               (len(DATA), 1000)]:
            model.write(offset, length)
            model.check()
            file.sync()
            model.check()
        assert [chunk["overlay"] for chunk in chunks(coded, FILE)] == [True] * 3
        model.truncate(2 * MIB + 3 * BLOCK + 5)
        model.write(2 * MIB + 4 * BLOCK, 10)  # the parts' old bytes must not show in the gap
        model.check()
        file.sync()
        check_folded(coded, model.data)

        keep_layouts(coded)
        model.truncate(MIB + 100)
        model.truncate(2 * MIB)
        model.check()
        model.write(0, MIB)
    check_folded(coded, model.data)


def test_snapshots_and_the_trash_keep_their_bytes(coded, fs):
    fs.snapshot(FILE, DIR + "/before")
    keep_layouts(coded)
    with fs.open_raw(FILE, READ_WRITE) as file:
        model = Model(file, DATA)
        model.write(BLOCK, 100)
        file.sync()
        between = bytes(model.data)
        fs.snapshot(FILE, DIR + "/between")  # shares an overlay
        model.write(BLOCK + 50, 7 * BLOCK)
        model.truncate(MIB + 1)
    fs.unlink(FILE)
    coded.ok("undelete", FILE)
    assert fs.read(DIR + "/between") == between
    check_folded(coded, model.data)
    check_folded(coded, between, DIR + "/between")
    check_folded(coded, DATA, DIR + "/before")


def test_two_clients_write_to_one_chunk_with_two_servers_down(coded, fs):
    keep_layouts(coded)
    for server in coded.servers[:2]:
        server.kill()
    coded.wait_servers_up(4)
    with gfs.connect(coded.master.addr, fresh_reads=True) as other, \
            other.open_raw(FILE, READ_WRITE) as first, fs.open_raw(FILE, READ_WRITE) as second:
        model = Model(first, DATA)
        for block in range(0, 16, 3):
            model.write(block * BLOCK, 20_000, first)
            model.write((15 - block) * BLOCK + 30_000, 20_000, second)
            first.sync()
            second.sync()
            model.check()


def test_unsynced_data_survives_the_coding_of_its_chunk(coded):
    set_code(coded, "none")
    coded.put_bytes(DATA[:BLOCK], FILE, "--chunk-size", "1M")
    with gfs.connect(coded.master.addr, request_bytes=BLOCK, write_window=1) as fs, \
            fs.open_raw(FILE, READ_WRITE) as file:
        model = Model(file, DATA[:BLOCK])
        model.write(BLOCK, 6 * BLOCK)
        set_code(coded, "4+2")
        wait_coded(coded, FILE)
        model.check()
    check_folded(coded, model.data)


@pytest.mark.usefixtures("no_credentials")
def test_s3_reads_and_copies_a_coded_object(coded, make_site):
    set_code(coded, "4+2", "/")
    site = make_site(coded).start()
    s3 = site.gateway.client(site.key)
    s3.create_bucket(Bucket="bucket")
    s3.put_object(Bucket="bucket", Key="one", Body=DATA)
    wait_coded(coded, coded.ok("find", "/", "--name", "one").lines[0])
    for server in coded.servers[:2]:
        server.kill()
    s3.copy_object(Bucket="bucket", Key="two", CopySource="bucket/one")
    s3.delete_object(Bucket="bucket", Key="one")
    assert s3.get_object(Bucket="bucket", Key="two")["Body"].read() == DATA
    some = s3.get_object(Bucket="bucket", Key="two", Range="bytes=70000-900000")
    assert some["Body"].read() == DATA[70000:900001]


@pytest.mark.fuse
def test_a_mapping_changes_a_coded_file_and_another_mount_sees_it(coded, fs, make_mount):
    one, other = (make_mount(coded) / FILE[1:] for _ in range(2))
    assert read(other) == DATA
    with open(one, "r+b") as file, mmap.mmap(file.fileno(), 0) as mapping:
        mapping[MIB - 2:MIB + 2] = b"edge"
    data = DATA[:MIB - 2] + b"edge" + DATA[MIB + 2:]
    assert read(other) == data
    check_folded(coded, data)
