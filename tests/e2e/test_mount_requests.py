"""gfs-mount: requests that the master is spared, and what must stay right without them."""

import os

import pytest

from mounts import read, write
from patient import patient_daemons  # noqa: F401
from test_http import HTTP, metrics
from waiting import wait_until

pytestmark = [pytest.mark.timing, pytest.mark.fuse]


def requests(cluster, kind):
    counts = metrics(cluster.master)["gfs_requests_total"]
    return counts.get(f'type="{kind}",result="ok"', 0) + \
        counts.get(f'type="{kind}",result="error"', 0)


def test_writes_do_not_ask_for_extended_attributes(make_cluster, make_mount):
    cluster = make_cluster(master_options=HTTP)
    mount = make_mount(cluster)
    with open(mount / "f", "wb", buffering=0) as file:
        before = requests(cluster, "GETXATTR")
        for _ in range(5):
            file.write(b"data")
            os.fsync(file.fileno())
        assert requests(cluster, "GETXATTR") == before


def test_an_extended_attribute_appears_where_none_was_cached(mount, other_mount):
    write(mount / "f", b"data")
    os.chmod(mount / "f", 0o600)
    assert os.listxattr(mount / "f") == []
    os.setxattr(other_mount / "f", "user.colour", b"green")
    os.chmod(other_mount / "f", 0o644)
    wait_until(lambda: os.listxattr(mount / "f") == ["user.colour"], "the attribute appears")


def test_the_first_open_sees_a_size_that_changed_since_the_lookup(mount, other_mount):
    for name in "abcde":
        write(other_mount / name, b"short")
        assert os.stat(mount / name).st_size == 5
        write(other_mount / name, b"much longer")
        assert read(mount / name) == b"much longer"
