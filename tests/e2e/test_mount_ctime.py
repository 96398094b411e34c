"""git records the ctime of a file before it closes it, and takes a later one for an edit."""
# flake8: noqa: F811

import os
import time

import pytest

from mounts import make_mount  # noqa: F401
from test_mount_writeback import cluster, new_directory  # noqa: F401
from waiting import wait_until

pytestmark = pytest.mark.fuse

TICK_NS = 10**7  # within which the times of two changes may be equal


@pytest.fixture(params=["rw", "async_close", "writeback"])
def path(request, cluster, make_mount):
    """The mount, and a directory on it."""
    mount = make_mount(cluster, "-o", request.param)
    if request.param == "writeback":
        return mount / new_directory(cluster, mount)
    os.mkdir(mount / "d")
    return mount / "d"


def pass_tick(time_ns):
    wait_until(lambda: time.time_ns() > time_ns + TICK_NS, "the clock has ticked")


def check_out(name, then=None):
    """Returns the ctime before the close, and that after the master has all changes."""
    with open(name, "wb", 0) as file:
        file.write(b"text")
        before = os.fstat(file.fileno()).st_ctime_ns
        if then:
            pass_tick(before)
            then(file)
    folder = os.open(os.path.dirname(name), os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)
    with open(name, "rb") as file:
        return before, os.fstat(file.fileno()).st_ctime_ns


def test_a_close_leaves_the_ctime_alone(path):
    for number in [*range(40), 0, 1]:
        before, after = check_out(f"{path}/f{number}")
        assert before == after, number


@pytest.mark.parametrize("change", [lambda file: file.write(b"more"),
                                    lambda file: os.pwrite(file.fileno(), b"T", 0),
                                    lambda file: file.truncate(1),
                                    lambda file: os.link(file.name, file.name + "-link"),
                                    lambda file: os.setxattr(file.fileno(), "user.a", b"b")],
                         ids=["append", "overwrite", "truncate", "link", "xattr"])
def test_a_later_change_advances_it(path, change):
    for number in range(10):
        before, after = check_out(f"{path}/f{number}", change)
        assert before < after


def test_a_change_by_another_client_advances_it(cluster, path):
    _, before = check_out(f"{path}/f")
    pass_tick(before)
    cluster.ok("setfattr", "-n", "user.a", "-v", "b", f"/{os.path.basename(path)}/f")
    wait_until(lambda: os.stat(f"{path}/f").st_ctime_ns > before, "the ctime has advanced")
