"""gfs-mount: locks that end with the last close of their file."""

import fcntl
import os
import struct

import pytest

from data_model import opened
from mounts import write

pytestmark = pytest.mark.fuse

RANGE = struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, 0, 10, 0)


def find_lock(fd):
    return struct.unpack_from("h", fcntl.fcntl(fd, fcntl.F_OFD_GETLK, RANGE))[0]


def test_only_the_last_close_ends_an_ofd_lock_and_does_so_at_once(mount):
    """The kernel sends the release in the background."""
    write(mount / "f", b"")
    with opened(mount / "f", os.O_RDWR) as rival:
        with opened(mount / "f", os.O_RDWR) as fd:
            fcntl.fcntl(fd, fcntl.F_OFD_SETLK, RANGE)
            os.close(os.dup(fd))
            assert find_lock(rival) == fcntl.F_WRLCK
        for _ in range(20):
            assert find_lock(rival) == fcntl.F_UNLCK
            with opened(mount / "f", os.O_RDWR) as fd:
                fcntl.fcntl(fd, fcntl.F_OFD_SETLK, RANGE)
