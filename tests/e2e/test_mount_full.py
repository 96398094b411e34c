"""gfs-mount on a full cluster. The test is idle for the 30 seconds that a write waits for space."""

import concurrent.futures
import contextlib
import errno
import os

import pytest

from cluster import MIB
from mounts import read, write
from waiting import wait_until

pytestmark = pytest.mark.fuse


def test_a_write_fails_with_enospc_and_the_mount_goes_on(make_cluster, make_mount):
    cluster = make_cluster(servers=0,
                           master_options=["--min-replicas", "1", "--dead-missed", "600",
                                           "--session-timeout-ms", "600000"])
    server = cluster.add_server()
    cluster.wait_servers_up(1)
    cluster.put_bytes(b"old data", "/old")
    server.args += ["--free-min", "1000T"]
    server.restart()
    cluster.wait_servers_up(1)
    mount = make_mount(cluster)

    def errno_of(name, flags):
        with pytest.raises(OSError) as failure:
            with os.fdopen(os.open(mount / name, os.O_WRONLY | flags), "wb") as file:
                file.write(b"data")
        return failure.value.errno

    with concurrent.futures.ThreadPoolExecutor() as pool:
        errnos = pool.map(errno_of, ("f", "old"), (os.O_CREAT, 0), timeout=100)
        assert list(errnos) == [errno.ENOSPC] * 2
    assert cluster.get_bytes("/old") == b"old data"
    os.unlink(mount / "f")
    cluster.add_server("--free-min", "1M")
    write(mount / "f", b"fits")
    assert read(mount / "f") == cluster.get_bytes("/f") == b"fits"


def test_servers_that_are_down_do_not_look_like_a_full_cluster(make_cluster, make_mount):
    cluster = make_cluster()
    mount = make_mount(cluster, "-o", "timeout=2s")
    for server in cluster.servers[1:]:
        server.kill()
    cluster.wait_servers_up(1)
    for data in b"data", bytes(80 << 20):
        with pytest.raises(OSError) as failure:
            write(mount / f"f{len(data)}", data)
        assert failure.value.errno == errno.EIO


def write_until_it_fails(descriptor):
    with pytest.raises(OSError):
        for _ in range(200):
            os.write(descriptor, os.urandom(MIB))
        os.fsync(descriptor)


def close_failed(descriptor):
    with contextlib.suppress(OSError):
        os.close(descriptor)


@pytest.fixture
def small_cluster(make_cluster, small_disk):
    cluster = make_cluster(servers=0, master_options=["--goal", "1", "--collect-delay-s", "0"])
    cluster.add_server("--free-min", "24M", "--write-buffer", "1M",
                       data=os.path.join(small_disk("64m"), "data"))
    cluster.wait_servers_up(1)
    return cluster


@pytest.mark.root
@pytest.mark.parametrize("old, has_reader", [(b"", False), (b"old", False), (b"", True)])
def test_a_failed_write_gives_its_space_back(small_cluster, make_mount, old, has_reader):
    mount = make_mount(small_cluster, "-o", "timeout=3s")
    write(mount / "f", old)
    with open(mount / "f", "rb") if has_reader else contextlib.nullcontext():
        descriptor = os.open(mount / "f", os.O_WRONLY)
        os.lseek(descriptor, 0, os.SEEK_END)
        write_until_it_fails(descriptor)
        close_failed(descriptor)
        kept = small_cluster.get_bytes("/f")  # with what a background sync has committed
        wait_until(lambda: small_cluster.json("df")["used"] < len(kept) + MIB, "the rest is free")
    assert read(mount / "f") == small_cluster.get_bytes("/f") == kept
    assert kept.startswith(old)


@pytest.mark.root
def test_closing_a_failed_writer_costs_a_later_one_nothing(small_cluster, make_mount):
    mount = make_mount(small_cluster, "-o", "timeout=3s")
    failed = os.open(mount / "f", os.O_WRONLY | os.O_CREAT)
    write_until_it_fails(failed)
    small_cluster.add_server()
    small_cluster.wait_servers_up(2)
    data = os.urandom(20 * MIB)
    with open(mount / "f", "r+b", buffering=0) as later:
        later.write(data)
        close_failed(failed)
        later.write(data)
    assert small_cluster.get_bytes("/f") == data * 2
