"""Reading erasure-coded files, also with lost, frozen and corrupt parts."""

import itertools
import os
import random
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from cluster import BLOCK, MIB, random_bytes
from coding import DIR, chunks, is_coded, make_coded, part_servers, put_coded, set_code, wait_coded
from daemon import ROOT
from mounts import read
from test_corruption import SAMPLE_BYTES, flip_stored
from test_http import HTTP, metrics
from test_libgfs import LIB, build_with_pkg_config
from waiting import assert_in_time, wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

FILE = DIR + "/f"
# The last chunk has a short cell and an empty part.
DATA = random_bytes(2 * MIB + 2 * BLOCK + 77)


def check_reads(fs, data=DATA, path=FILE):
    """The whole file through read-ahead, and ranges of all sizes."""
    rng = random.Random(1)
    offsets = [rng.randrange(len(data)) for _ in range(12)]
    sizes = [1, 4096, BLOCK + 1, 5 * BLOCK, MIB, 2 * MIB] * 2
    wanted = [data[offset:offset + size] for offset, size in zip(offsets, sizes)]
    with fs.open_raw(path) as file:
        assert b"".join(iter(lambda: file.read(300_000), b"")) == data
        assert [file.pread(size, offset) for offset, size in zip(offsets, sizes)] == wanted
        assert file.pread_many(offsets, sizes) == wanted


def restart(cluster, servers):
    for server in servers:
        server.start()
    wait_coded(cluster, FILE)


def test_every_byte_is_read_without_any_two_servers(coded):
    put_coded(coded, DATA, FILE)
    for pair in itertools.combinations(coded.servers, 2):
        with gfs.connect(coded.master.addr) as fs, fs.open_raw(FILE) as opened:
            assert opened.pread(1, 0) == DATA[:1]  # it has the locations from before
            for server in pair:
                server.kill()
            assert opened.pread(len(DATA), 0) == DATA
            check_reads(fs)
        restart(coded, pair)


def test_a_stream_asks_each_part_for_several_cells_at_once(make_cluster, folder):
    cluster = make_coded(make_cluster, server_options=HTTP)
    data = random_bytes(32 * MIB + 77)
    put_coded(cluster, data, FILE, chunk_size="16M")
    program = build_with_pkg_config(f"{ROOT}/tests/e2e/programs/borrow.c", f"{folder}/borrow",
                                    f"{LIB}/pkgconfig")
    assert subprocess.check_output([program, cluster.master.addr, FILE], timeout=120,
                                   env=os.environ | {"LD_LIBRARY_PATH": LIB}) == data
    reads = sum(metrics(server)["gfs_requests_total"].get('type="READ",result="ok"', 0)
                for server in cluster.servers)
    assert 0 < reads < 0.9 * len(data) / BLOCK  # about half, and the hedged ones


def test_without_three_servers_reads_fail_and_say_why(coded):
    put_coded(coded, DATA, FILE)
    lost = part_servers(coded, chunks(coded, FILE)[0])[1:4]
    for server in lost:
        server.kill()
    coded.wait_servers_up(3)
    began = time.monotonic()
    result = coded.fails("--timeout", 1, "get", FILE, "-")
    assert_in_time(time.monotonic() - began, 5)
    assert FILE in result.err and "3 parts of its code 4+2 are unavailable" in result.err, result
    assert DATA.startswith(result.out)
    with gfs.connect(coded.master.addr) as fs, fs.open_raw(FILE) as file:
        assert file.pread(BLOCK, 0) == DATA[:BLOCK]  # its part is still there
    restart(coded, lost)
    assert coded.get_bytes(FILE) == DATA


def test_a_frozen_server_does_not_hold_up_reads(coded):
    put_coded(coded, DATA, FILE)
    frozen = part_servers(coded, chunks(coded, FILE)[0])[0]
    with gfs.connect(coded.master.addr, server_timeout_ms=60_000) as fs:
        check_reads(fs)
        frozen.signal(signal.SIGSTOP)
        try:
            began = time.monotonic()
            for _ in range(5):
                check_reads(fs)
            assert_in_time(time.monotonic() - began, 4)
        finally:
            frozen.signal(signal.SIGCONT)
        assert fs.stats().hedges > 0


def test_a_slow_part_stands_in_for_one_that_hangs(make_cluster, tmp_path):
    delays = tmp_path / "delays"
    delays.write_text("")
    cluster = make_coded(make_cluster, "2+1", 3,
                         server_options=[*HTTP, "--debug-delay-file", delays])
    put_coded(cluster, DATA[:MIB], FILE, "2+1")
    hanging, slow, _ = part_servers(cluster, chunks(cluster, FILE)[0])

    def delay(server, delay_ms):
        loads = server.log(1000).count("debug_delays_loaded")
        delays.write_text(f"0:{delay_ms}" if delay_ms else "")
        server.signal(signal.SIGHUP)
        wait_until(lambda: server.log(1000).count("debug_delays_loaded") > loads, "it is set")

    def count_reads(server):
        return metrics(server)["gfs_requests_total"].get('type="READ",result="ok"', 0)

    with gfs.connect(cluster.master.addr, server_timeout_ms=60_000) as fs:
        delay(slow, 3000)
        answered = count_reads(slow)
        with fs.open_raw(FILE) as file:
            assert file.pread(1, BLOCK) == DATA[BLOCK:][:1]
            wait_until(lambda: count_reads(slow) > answered, "the client knows that it is slow")
            delay(slow, 0)
            delay(hanging, 7000)
            answered = count_reads(hanging)
            assert file.pread(1, 8 * BLOCK) == DATA[8 * BLOCK:][:1]
            assert count_reads(hanging) == answered


def gf_times(one, other):
    product = 0
    for bit in range(8):
        product ^= one * (other >> bit & 1)
        one = one << 1 ^ 0x11d * (one >> 7)
    return product


def start_of_part(part):
    """The first bytes of a part's first cell, computed for 4+2 from the definition of the code."""
    cells = [DATA[index * BLOCK:][:SAMPLE_BYTES] for index in range(4)]
    if part < 4:
        return cells[part]
    parity = bytearray(SAMPLE_BYTES)
    for index, cell in enumerate(cells):
        factor = next(value for value in range(256) if gf_times(value, part ^ index) == 1)
        for at, byte in enumerate(cell):
            parity[at] ^= gf_times(factor, byte)
    return bytes(parity)


def test_flipped_bits_are_found_and_repaired(make_cluster):
    coded = make_coded(make_cluster, master_options=["--repair-grace-s", "0"])
    put_coded(coded, DATA, FILE)
    first = chunks(coded, FILE)[0]
    servers, handles = part_servers(coded, first), [part["handle"] for part in first["parts"]]

    def flip(*parts):
        for part in parts:
            servers[part].terminate()
            flip_stored(servers[part], start_of_part(part), 0)
            servers[part].start()
        coded.wait_servers_up(6)

    def is_reported(part):
        return f"event=replica_bad handle={handles[part]}" in coded.master.log(1000)

    with gfs.connect(coded.master.addr) as fs:
        flip(1, 4)

        def readers_find_both():  # decoding the data part leads them to the parity part
            check_reads(fs)
            return is_reported(1) and is_reported(4)
        wait_until(readers_find_both, "both parts are reported")
        wait_coded(coded, FILE)

        flip(5)  # no reader needs it
        assert fs.scrub_file(FILE)[1] > 0 or is_reported(5)
        wait_until(lambda: is_reported(5), "the parity part is reported")
        wait_coded(coded, FILE)
        checked, bad = fs.scrub_file(FILE)
        assert checked >= 17 and bad == 0
        for server in servers[2:4]:
            server.kill()
        check_reads(fs)


def test_a_damaged_empty_part_is_not_reported_for_ever(make_cluster):
    coded = make_coded(make_cluster, master_options=["--repair-grace-s", "0"])
    put_coded(coded, DATA, FILE)
    server = part_servers(coded, chunks(coded, FILE)[-1])[3]
    server.terminate()
    for database in Path(server.data, "store").glob("data*"):
        shutil.rmtree(database)
    Path(server.data, "store", "accept-loss").touch()
    server.start()
    wait_until(lambda: "event=replica_bad" in coded.master.log(1000), "the loss is reported")
    wait_coded(coded, FILE)
    with gfs.connect(coded.master.addr) as fs:
        wait_until(lambda: fs.scrub_file(FILE) == (17, 0), "no bad replica is left")
        check_reads(fs)


def test_an_open_file_follows_conversions(make_cluster):
    cluster = make_coded(make_cluster, "none", servers=10, master_options=["--lease-ms", "1000"])
    cluster.put_bytes(DATA, FILE, "--chunk-size", "1M")
    with gfs.connect(cluster.master.addr) as fs, fs.open_raw(FILE) as file:
        sums = fs.checksum(FILE), fs.fingerprint(FILE)
        for code in ("4+2", "8+2", "2+1", "none"):
            set_code(cluster, code)

            def is_converted(code=code):
                assert file.pread(len(DATA), 0) == DATA
                return is_coded(cluster, FILE, code)
            wait_until(is_converted, f"the code is {code}", 40)
            check_reads(fs)
            assert (fs.checksum(FILE), fs.fingerprint(FILE)) == sums


@pytest.mark.fuse
def test_a_mount_decodes_into_its_disk_cache(coded, make_mount, folder):
    put_coded(coded, DATA, FILE)
    mount = make_mount(coded, "-o", f"cache_dir={folder}/cache")
    for server in coded.servers[:2]:
        server.kill()
    coded.wait_servers_up(4)
    coded.ok("warmup", mount / FILE[1:])
    for server in coded.servers[2:]:
        server.kill()
    assert read(mount / FILE[1:]) == DATA
