"""-o writeback: changes that must not be lost, and what may follow those that are."""
# flake8: noqa: F811

import errno
import os
import re
import signal

import pytest

from daemon import freeze
from mounts import make_mount, read, write  # noqa: F401
from test_mount_delegations import company  # noqa: F401
from test_mount_faults import make_program  # noqa: F401
from test_mount_restart import FAILS, count, kill_daemon, upgrade
from test_mount_users import shell
from test_mount_writeback import (cluster, delegate, holder, is_delegated,  # noqa: F401
                                  new_directory, shared_mount)
from waiting import wait_until

pytestmark = pytest.mark.fuse


def sync(path):
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


@pytest.mark.parametrize("is_moved", [False, True])
def test_a_file_with_a_name_in_a_returned_directory_is_changed(cluster, holder, is_moved):
    first, second = (new_directory(cluster, holder) for _ in range(2))
    link = holder / f"{first if is_moved else second}/g"
    for number in range(5):
        write(holder / f"{first}/f{number}", b"")
        os.link(holder / f"{first}/f{number}", link)
        os.rename(link, holder / f"{second}/g{number}")
    cluster.ok("ls", "/" + first)
    delegate(cluster, holder / second)
    for number in range(5):
        os.stat(holder / f"{second}/g{number}")
        os.rename(holder / f"{second}/g{number}", holder / f"{second}/h{number}")
        os.chmod(holder / f"{second}/h{number}", 0o600)
    sync(holder / second)
    assert count(holder, "changes_lost") == 0 and cluster.exists(f"/{second}/h4")
