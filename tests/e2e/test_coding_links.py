"""Erasure coding on links that are slower than loopback."""

import socket
import time

import pytest

from cluster import MIB, random_bytes
from coding import DIR, MASTER_OPTIONS, chunks, keep_layouts, part_servers, put_coded, set_code
from link import PIECE_BYTES, Link
from test_coding_direct import PATH, were_direct
from test_python import gfs
from waiting import wait_until


@pytest.fixture
def linked(make_cluster):
    """linked(code) -> a cluster. All servers but `near` have a `link` and `moved_bytes`."""
    links = []

    def add_server(cluster):
        def count(data):
            server.moved_bytes += len(data)

        links.append(Link(on_bytes=count))
        links[-1].server.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, PIECE_BYTES)
        server = cluster.add_server("--host", f"machine{len(links)}", "--advertise", links[-1].addr)
        server.link, server.moved_bytes = links[-1], 0
        server.link.target, server.addr = server.addr, server.link.addr

    def make(code, near=0):
        cluster = make_cluster(servers=near, master_options=MASTER_OPTIONS)
        for _ in range(sum(map(int, code.split("+"))) - near):
            add_server(cluster)
        cluster.wait_servers_up(len(links) + near)
        cluster.ok("mkdir", DIR)
        set_code(cluster, code)
        return cluster

    yield make
    for link in links:
        link.close()


def delay(servers, seconds):
    for server in servers:
        server.link.delay_s = seconds


def test_an_empty_last_request_does_not_overtake_the_data(linked):
    cluster = linked("2+1")
    delay(cluster.servers, 0.02)
    cluster.put_bytes(random_bytes(24 * MIB), PATH)
    assert were_direct(cluster, PATH) == [True]
    assert sum(server.moved_bytes for server in cluster.servers) < 1.55 * 24 * MIB


def test_an_overlay_is_filled_from_parts_that_arrive_slowly(linked):
    cluster = linked("2+1")
    data = random_bytes(8 * MIB)
    put_coded(cluster, data, PATH, "2+1", "1G")
    keep_layouts(cluster, "2+1")
    delay(cluster.servers, 0.28)
    with gfs.connect(cluster.master.addr) as fs, fs.open_raw(PATH, gfs.OpenFlags.WRITE) as file:
        file.pwrite(b"x", 0)
    delay(cluster.servers, 0)
    assert cluster.get_bytes(PATH) == b"x" + data[1:]


def test_a_slow_part_is_avoided_although_one_server_is_much_nearer(linked):
    cluster = linked("4+2", near=1)
    data = random_bytes(MIB // 4)
    put_coded(cluster, data, PATH)
    far = cluster.servers[1:]
    slow = next(one for one in part_servers(cluster, chunks(cluster, PATH)[0]) if one in far)
    delay(far, 0.02)
    with gfs.connect(cluster.master.addr) as fs, fs.open_raw(PATH, gfs.OpenFlags.READ) as file:
        def reads_without_it():
            began = time.monotonic()
            assert file.pread(len(data), 0) == data
            return time.monotonic() - began < 2 * slow.link.delay_s

        for _ in range(15):
            reads_without_it()
        delay([slow], 0.3)
        wait_until(lambda: all(reads_without_it() for _ in range(3)), "reads decode instead", 6)
