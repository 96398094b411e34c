"""What a mount does ahead of the cluster must not cost data, or stop others."""
# flake8: noqa: F811

import os

import pytest

from data_model import opened
from mounts import make_mount, write  # noqa: F401
from test_http import HTTP
from test_mount_data import handles
from test_mount_faults import small  # noqa: F401
from test_mount_writeback import WRITEBACK, new_directory
from waiting import wait_until

pytestmark = pytest.mark.fuse


def test_a_file_whose_first_chunk_was_never_written_can_be_shortened(make_cluster, make_mount):
    cluster = small(make_cluster, *HTTP, "--lease-ms", "1000")
    holder = make_mount(cluster, *WRITEBACK)
    name = new_directory(cluster, holder)
    write(holder / f"{name}/written", b"x")
    with opened(holder / f"{name}/f", os.O_RDWR | os.O_CREAT) as fd:
        os.ftruncate(fd, 9000)
    assert len(handles(cluster, f"/{name}/f")) == 1
    cluster.master.restart()
    wait_until(lambda: cluster.ctl("truncate", "3", f"/{name}/f").code == 0, "it is shortened", 15)
    assert cluster.get_bytes(f"/{name}/f") == bytes(3)
