"""gfs-mount on a full cluster. The test is idle for the 30 seconds that a write waits for space."""

import concurrent.futures
import errno
import os

import pytest

from mounts import read, write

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
