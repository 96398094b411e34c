"""fdatasync of an overwrite does not wait for the master's disk."""
# flake8: noqa: F811

import concurrent.futures
import fcntl
import os
import shutil
import time

import pytest

import wire
from mounts import read
from session_wire import Session, message
from test_disk_hangs import frozen_disk  # noqa: F401
from waiting import wait_until

pytestmark = pytest.mark.fuse

CONFIRMS, CHANGE_BEFORE, CHANGE_AFTER = 21, 1, 2
FIFREEZE, FITHAW = 0xC0045877, 0xC0045878


@pytest.mark.root
def test_only_an_overwrite_returns_while_the_disk_is_frozen(frozen_disk, make_cluster, make_mount):
    where = frozen_disk[0]
    cluster = make_cluster()
    cluster.master.terminate()
    os.symlink(shutil.move(cluster.master.data, where), cluster.master.data)
    cluster.master.start()
    cluster.wait_servers_up(3)
    mount, other = make_mount(cluster), make_mount(cluster)
    fds = {}
    for name in "overwrite", "fsync", "close", "extend", "copied":
        cluster.put_bytes(b"....", "/" + name)
        fds[name] = os.open(mount / name, os.O_WRONLY)
        os.write(fds[name], b"old")
        os.fsync(fds[name])
        assert read(other / name) == b"old."
        os.pwrite(fds[name], b"old", 0)
        os.fsync(fds[name])
    assert cluster.get_bytes("/copied") == b"old."  # as a backup does, which goes by the mtime

    def write(name, data, last):
        os.pwrite(fds[name], data, 0)
        os.fdatasync(fds[name])
        last(fds[name])

    # A child process such as fsfreeze would close the descriptors, and wait for the disk.
    disk = os.open(where, os.O_RDONLY)
    with concurrent.futures.ThreadPoolExecutor(5) as pool:
        fcntl.ioctl(disk, FIFREEZE)
        try:
            waiting = [pool.submit(write, "fsync", b"new", os.fsync),
                       pool.submit(write, "close", b"new", os.close),
                       pool.submit(write, "extend", b"longer", os.fdatasync),
                       pool.submit(write, "copied", b"new", os.fdatasync)]
            for data in b"one", b"two", b"new":
                pool.submit(write, "overwrite", data, os.fdatasync).result(20)
            assert not concurrent.futures.wait(waiting, 0.2).done
        finally:
            fcntl.ioctl(disk, FITHAW)
            os.close(disk)
        assert [each.result() for each in waiting] == [None] * 4
    assert [read(other / name) for name in fds] == [b"new."] * 3 + [b"longer", b"new."]
    for name in fds.keys() - {"close"}:
        os.close(fds[name])


def test_the_times_are_set_again_only_if_the_commit_was_lost(make_cluster):
    cluster = make_cluster(servers=0)
    cluster.put_bytes(b"", "/f")
    session = Session(cluster.master)
    inode = session.lookup(b"/f")
    context = session.context(session.open(inode, write=1))

    def confirm(change):
        reply = session.ok("COMMIT", message(inode) + wire.field(CONFIRMS, change) + context)
        return reply[CHANGE_BEFORE], reply[CHANGE_AFTER]

    change = confirm(0)[1]
    assert confirm(change) == (change, change)
    assert confirm(change + 1)[1] > change


def test_a_file_of_the_past_can_be_synced(cluster, make_mount):
    cluster.put_bytes(b"data", "/f")
    at_s = time.time() + 0.002
    wait_until(lambda: time.time() > at_s, "that time has passed")
    past = make_mount(cluster, "-o", f"at=@{at_s:.3f}")
    with open(past / "f", "rb") as file:
        os.fdatasync(file.fileno())
        os.fsync(file.fileno())
        assert file.read() == b"data"
