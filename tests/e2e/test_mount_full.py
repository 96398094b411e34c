"""gfs-mount on a full cluster. The test is idle for the 30 seconds that a write waits for space."""

import errno
import os

import pytest

from mounts import read, write
from patient import patient_daemons  # noqa: F401

pytestmark = [pytest.mark.timing, pytest.mark.fuse]


def test_a_write_fails_with_enospc_and_the_mount_goes_on(make_cluster, make_mount):
    cluster = make_cluster(servers=1, server_options=["--free-min", "1000T"],
                           master_options=["--min-replicas", "1", "--dead-missed", "600",
                                           "--session-timeout-ms", "600000"])
    mount = make_mount(cluster)
    with pytest.raises(OSError) as failure:
        write(mount / "f", b"data")
    assert failure.value.errno == errno.ENOSPC
    os.unlink(mount / "f")
    cluster.add_server("--free-min", "1M")
    write(mount / "f", b"fits")
    assert read(mount / "f") == cluster.get_bytes("/f") == b"fits"
