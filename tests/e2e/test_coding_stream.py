"""A file with a name that is written in order gets direct stripes from its second chunk on."""

import contextlib
import os
import select
import signal
import subprocess
import sys

import pytest

from cluster import MIB, random_bytes
from coding import DIR, chunks, is_coded, wait_coded
from mounts import read
from test_coding_direct import PATH, make_small, used_bytes, were_direct
from test_python import gfs
from waiting import SLOW, pause, wait_until

CHUNK = 4 * MIB
DATA = random_bytes(4 * CHUNK + MIB + 12345)
READ_WRITE = gfs.OpenFlags.READ | gfs.OpenFlags.WRITE


@pytest.fixture
def small(make_cluster):
    cluster = make_small(make_cluster, master_options=["--lease-ms", "2000"])
    cluster.ok("policy", "set", DIR, "chunk_size=4M")
    return cluster


@contextlib.contextmanager
def stream(cluster, length):
    """The file after so many bytes. The first byte fetches the lease that tells of the policy."""
    flags = READ_WRITE | gfs.OpenFlags.CREATE
    with gfs.connect(cluster.master.addr) as fs, fs.open_raw(PATH, flags) as file:
        file.pwrite(DATA[:1], 0)
        file.sync()
        file.pwrite(DATA[1:length], 1)
        yield file


def test_readers_see_only_written_bytes_and_a_sync_shows_all(small):
    middle = 2 * CHUNK + 3 * MIB + 5
    with stream(small, middle) as file:
        assert small.get_bytes(PATH) == DATA[:2 * CHUNK]
        file.sync()
        assert small.get_bytes(PATH) == DATA[:middle]
        assert were_direct(small, PATH) == [False, True, True]
        file.pwrite(DATA[middle:], middle)
        assert file.pread(len(DATA), 0) == DATA
    assert were_direct(small, PATH)[3:] == [True, True]
    wait_coded(small, PATH, "2+1")
    small.servers[0].kill()
    assert small.get_bytes(PATH) == DATA


def test_another_client_may_create_the_chunk_first(small):
    with stream(small, CHUNK + 3 * MIB) as file, gfs.connect(small.master.addr) as other:
        with other.open_raw(PATH, READ_WRITE) as second:
            second.pwrite(b"other", CHUNK + 3 * MIB)
        file.sync()
    assert small.get_bytes(PATH) == DATA[:CHUNK + 3 * MIB] + b"other"


def test_a_server_that_dies_costs_nothing(small):
    small.ok("policy", "set", DIR, "chunk_size=8M")  # cells are sent for 4 MiB at a time
    with stream(small, 13 * MIB) as file:
        wait_until(lambda: used_bytes(small) > 25 * MIB, "the servers have cells")
        small.servers[0].kill()
        file.pwrite(DATA[13 * MIB:], 13 * MIB)
    assert is_coded(small, PATH, "none")
    assert small.get_bytes(PATH) == DATA


def test_a_mount_writes_stripes_and_keeps_sizes_and_times(small, make_mount):
    one, other = (make_mount(small) / PATH[1:] for _ in range(2))
    with open(one, "wb", buffering=0) as file:
        for at in range(0, len(DATA), 300_000):
            file.write(DATA[at:at + 300_000])
            assert os.fstat(file.fileno()).st_size == min(at + 300_000, len(DATA))
            if at == 900_000:
                os.fsync(file.fileno())
        written = os.fstat(file.fileno())
    assert written.st_blocks * 512 >= len(DATA)
    assert os.stat(other).st_mtime_ns == os.stat(one).st_mtime_ns == written.st_mtime_ns
    assert any(chunk.get("parts") for chunk in chunks(small, PATH)[1:])
    assert read(other) == DATA


@pytest.mark.parametrize("then", ["os.fsync(fd)", "os.pwrite(fd, b'x', 0)", "os.close(fd)"])
def test_a_chunk_ends_while_its_window_is_full(make_cluster, make_mount, then):
    """Only a chunk of more than 32 MiB can fill the window."""
    cluster = make_small(make_cluster)
    mount, server = make_mount(cluster), cluster.servers[0]
    writer = subprocess.Popen([sys.executable, "-uc", f"""if True:
        import os
        fd = os.open({mount / PATH[1:]!r}, os.O_RDWR | os.O_CREAT)
        for mib in range(62, 96):
            if mib == 64:
                input("\\n")
            os.pwrite(fd, bytes([mib]) * 2**20, mib * 2**20)
            if mib == 62:
                os.fsync(fd)
        print()
        {then}"""], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
    try:
        writer.stdout.readline()
        pause(0.2)
        server.signal(signal.SIGSTOP)
        writer.stdin.write(b"\n")
        select.select([writer.stdout], [], [], 4)
        pause(1.5)  # the mount's first wait for the window ends
        server.signal(signal.SIGCONT)
        assert writer.wait(30 * SLOW) == 0
    finally:
        if writer.poll() is None:
            mount.kill()
    with gfs.connect(cluster.master.addr) as fs, fs.open_raw(PATH, gfs.OpenFlags.READ) as file:
        assert all(file.pread(MIB, mib * MIB).count(mib) == MIB for mib in range(62, 96))


def test_a_default_retention_waits_for_the_end_of_a_stream(small):
    small.ok("policy", "set", DIR, "retain_s=1h")
    with stream(small, CHUNK) as file:
        for offset in range(CHUNK, len(DATA), MIB // 2):  # for longer than its first lease
            file.pwrite(DATA[offset:offset + MIB // 2], offset)
            pause(0.2)
    assert small.get_bytes(PATH) == DATA
