"""Writers whose files are converted under them."""

import concurrent.futures
import contextlib
import os
import select
import signal
import sys
import tempfile

import pytest

import data_model
from cluster import random_bytes
from coding import chunks, put_coded, recoding, set_code, wait_coded
from daemon import ROOT
from link import Link
from test_coding_write import DATA, FILE, READ_WRITE, check_folded, with_short_leases
from waiting import wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

LEASE_REPLY_BYTES = 150  # a request for a lease and a ping are shorter
SEEDS = int(os.environ.get("GFS_CODING_SEEDS", "1"))


@pytest.fixture
def coded(make_cluster):
    return with_short_leases(make_cluster)


def test_an_idle_appender_goes_on_after_coding(coded):
    records = [random_bytes(100_000, seed) for seed in range(4)]
    coded.put_bytes(b"", FILE, "--chunk-size", "1M")
    with gfs.connect(coded.master.addr) as fs, fs.open_raw(FILE, READ_WRITE) as file:
        for code, some in (("4+2", records[:2]), ("2+2", records[2:])):
            file.append_many(some)
            set_code(coded, code)
            wait_coded(coded, FILE, code)
        file.append_many(records * 3)  # into the next chunk
        assert [record.data for record in fs.records(FILE)] == records * 4


@pytest.mark.parametrize("call", ["append", "write"])
def test_an_uncertain_mutation_is_not_repeated_after_coding(coded, call):
    """The servers freeze while the lease is on its way, so it cannot expire before it is used."""
    def freeze_at_the_lease(data):
        if len(data) > LEASE_REPLY_BYTES:
            link.on_bytes = None
            for server in coded.servers:
                server.signal(signal.SIGSTOP)
            link.cut()

    def mutate():
        getattr(file, call)(b"second")
        file.sync()

    coded.put_bytes(b"", FILE, "--chunk-size", "1M")
    coded.ok("append", FILE, stdin=b"first")
    with contextlib.closing(Link(coded.master.addr)) as link, \
            concurrent.futures.ThreadPoolExecutor() as pool, \
            gfs.connect(link.addr, server_timeout_ms=200, timeout_ms=60_000) as client:
        file = client.open_raw(FILE, READ_WRITE)
        link.on_bytes = freeze_at_the_lease
        second = pool.submit(mutate)
        try:
            wait_until(lambda: link.is_cut.is_set() and select.select(link.pairs, [], [], 0)[0],
                       "the client has timed out, and asks for another lease")
            for server in coded.servers:
                server.signal(signal.SIGCONT)
            wait_coded(coded, FILE)
        finally:
            link.mend()
        assert f"erasure-coded before a failed {call}" in str(second.exception())
        if call == "append":
            file.append(b"third")
            assert [record.data for record in client.records(FILE)] in (
                [b"first", b"third"], [b"first", b"second", b"third"])
        with contextlib.suppress(gfs.GfsError):  # a failed write fails the close too
            file.close()


def test_a_chunk_keeps_its_replicas_for_a_writer_that_may_retry(coded):
    coded.ok("set", "code_retry_leases", "1000")
    with gfs.connect(coded.master.addr) as fs:
        with fs.open_raw(FILE, READ_WRITE | gfs.OpenFlags.CREATE) as file:
            file.write(b"held")
        coded.ok("set", "code_retry_leases", "0")
        with fs.open_raw(FILE + "2", READ_WRITE | gfs.OpenFlags.CREATE) as file:
            file.write(b"written later")
    wait_coded(coded, FILE + "2")
    assert [chunk["code"] for chunk in chunks(coded, FILE)] == ["none"]


def test_a_copy_on_write_keeps_its_replicas_for_the_writers_of_its_source(coded):
    coded.ok("set", "code_retry_leases", "1000")
    coded.ok("append", FILE, stdin=b"held")
    coded.ok("set", "code_retry_leases", "0")
    coded.ok("snapshot", FILE, FILE + ".copy")
    coded.ok("append", FILE, stdin=b"copied")
    for later in FILE + "2", FILE + "3":
        coded.ok("append", later, stdin=b"written later")
        wait_coded(coded, later)
    assert [chunk["code"] for chunk in chunks(coded, FILE)] == ["none"]


@pytest.mark.parametrize("is_copied", [False, True])
def test_a_new_version_keeps_the_replicas_for_the_writers_of_an_earlier_leader(coded, is_copied):
    coded.master.args += ["--code-retry-leases", "1000"]
    coded.ok("set", "code_retry_leases", "1000")
    coded.ok("append", FILE, stdin=b"held")
    coded.master.restart()
    coded.wait_servers_up(len(coded.servers))
    if is_copied:
        coded.ok("snapshot", FILE, FILE + ".copy")
    with gfs.connect(coded.master.addr) as fs:
        with fs.open(FILE, "r+b", 0, session=True) as file:  # its own hold ends with the close
            file.write(b"new version")
        for later in FILE + "2", FILE + "3":
            with fs.open(later, "wb", 0, session=True) as file:
                file.write(b"written later")
            wait_coded(coded, later)
    assert [chunk["code"] for chunk in chunks(coded, FILE)] == ["none"]


@pytest.mark.fuse
@pytest.mark.parametrize("seed", range(SEEDS))
def test_random_operations_while_the_code_changes(coded, make_mount, seed):
    put_coded(coded, DATA, FILE)
    paths = [make_mount(coded) / FILE[1:] for _ in range(2)]
    codes = set()
    with tempfile.TemporaryFile(buffering=0) as local, recoding(coded):
        local.write(DATA)
        tester = data_model.Tester(seed, local.fileno(), paths)
        for _ in range(40):
            tester.run(1)
            codes |= {chunk["code"] for chunk in chunks(coded, FILE)}
        data = os.pread(local.fileno(), tester.size(), 0)
    assert len(codes) > 1
    check_folded(coded, data)
