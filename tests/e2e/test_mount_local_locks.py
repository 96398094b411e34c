"""gfs-mount: locks and appends that need no request, and what ends that."""
# flake8: noqa: F811

import errno
import os
import signal

import pytest

from daemon import freeze
from data_model import opened
from mounts import read, write
from test_mount_delegations import cluster  # noqa: F401
from test_mount_faults import make_program  # noqa: F401
from test_mount_requests import requests
from test_mount_restart import FAILS, crash, upgrade
from waiting import wait_until

pytestmark = pytest.mark.fuse

TRY = "fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB, 10, %d)"
BUSY = (errno.EAGAIN, errno.EACCES)


def start(make_program, mount):
    program = make_program(mount)
    program.do(f"{FAILS}; fd = os.open('f', os.O_RDWR | os.O_CREAT)")
    return program


def delegate(cluster, program):
    def needs_no_request():
        before = requests(cluster, "LOCK") + requests(cluster, "LOOKUP")
        program.do(f"for _ in range(20): {TRY % 100}; fcntl.lockf(fd, fcntl.LOCK_UN, 10, 100)")
        return requests(cluster, "LOCK") + requests(cluster, "LOOKUP") == before

    wait_until(needs_no_request, "the mount locks by itself")


@pytest.mark.parametrize("event", ["none", "restart", "upgrade", "crash"])
@pytest.mark.parametrize("rival", ["mount", "other_mount"])
def test_a_local_lock_excludes_others(request, cluster, mount, make_program, rival, event):
    holder = start(make_program, mount)
    delegate(cluster, holder)
    holder.do(TRY % 0)
    {"none": lambda: None, "restart": cluster.master.restart, "upgrade": lambda: upgrade(mount),
     "crash": lambda: crash(mount)}[event]()
    other = start(make_program, request.getfixturevalue(rival))
    other.do(f"assert fails(lambda: {TRY % 5}) in {BUSY}; {TRY % 100}")
    other.begin("fcntl.lockf(fd, fcntl.LOCK_EX, 10, 0)")
    holder.do("os.write(fd, b'seen'); fcntl.lockf(fd, fcntl.LOCK_UN, 10, 0)")
    other.wait()
    other.do("assert os.pread(fd, 9, 0) == b'seen'")


def test_a_local_lock_shows_what_others_wrote_without_one(cluster, mount, other_mount,
                                                          make_program):
    holder = start(make_program, mount)
    holder.do("os.write(fd, b'old'); os.fsync(fd); os.pread(fd, 9, 0)")
    delegate(cluster, holder)
    with opened(other_mount / "f", os.O_WRONLY) as fd:
        os.write(fd, b"newer")
    holder.do(f"{TRY % 0}; assert os.pread(fd, 9, 0) == b'newer'")


def test_the_list_of_locks_has_the_local_ones(cluster, mount, make_program):
    holder = start(make_program, mount)
    delegate(cluster, holder)
    holder.do(TRY % 0)
    assert [(lock["start"], lock["path"]) for lock in cluster.json("locks")] == [(0, "/f")]


def test_a_stopped_holder_delays_no_write_and_no_list(cluster, mount, make_program):
    delegate(cluster, start(make_program, mount))
    freeze(mount.daemon_pid())
    try:
        cluster.ok("--timeout", "10", "truncate", "1", "/f")
        cluster.ok("--timeout", "10", "locks")
    finally:
        os.kill(mount.daemon_pid(), signal.SIGCONT)


@pytest.mark.parametrize("changer", ["mount", "other_mount"])
def test_local_appends_follow_the_end_of_the_file(request, cluster, mount, changer):
    there = request.getfixturevalue(changer)
    with opened(mount / "f", os.O_WRONLY | os.O_CREAT | os.O_APPEND) as fd:
        def needs_no_request():
            before = requests(cluster, "LOCK") + requests(cluster, "LOOKUP")
            for _ in range(20):
                os.write(fd, b"x")
                os.fsync(fd)
            return requests(cluster, "LOCK") + requests(cluster, "LOOKUP") == before

        for contents in b"", b"longer" * 1000:
            wait_until(needs_no_request, "the mount appends by itself")
            assert set(read(mount / "f")[-20:]) == set(b"x")
            write(there / "f", contents)
            os.write(fd, b"end")
            os.fsync(fd)
            assert cluster.get_bytes("/f") == contents + b"end"
