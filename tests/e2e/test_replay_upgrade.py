"""Masters up to 0.5.0 reply early to mounts with -o async. An upgrade loses none of that.

`make test-upgrade` builds the releases into BUILD/releases.
"""
# flake8: noqa: F811

import errno
import os
import signal
import subprocess

import pytest

import mounts
import wire
from authority import credentials
from daemon import BIN, freeze
from mounts import make_mount  # noqa: F401
from released import FORMAT_4
from session_wire import BASE_INODE, Session, fixed64, message
from test_mount_async import ASYNC, start
from test_mount_faults import make_program  # noqa: F401
from test_mount_restart import GFS_MOUNT, count, run_upgrade
from test_rolling_upgrade import built
from waiting import wait_until

pytestmark = pytest.mark.fuse

OLD = built(FORMAT_4[0], "bin")
TRIES = 20


@pytest.fixture
def cluster(make_cluster, authority, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr("daemon.BIN", OLD)
        return make_cluster(servers=0, **credentials(authority))


def start_again(cluster, programs):
    cluster.master.kill()
    cluster.master.bin = programs
    cluster.master.start()


def lose_changes(cluster, mounted, program):
    """Kills the master after early replies, and starts this release while the mount's daemon is
    stopped. The journal is synced every 100 ms, so that takes a few tries."""
    daemon = mounted.daemon_pid()
    for number in range(TRIES):
        name = f"d{number}"
        program.do(f"os.mkdir('mark{number}'); work('{name}'); before = show('{name}'); "
                   f"os.kill({cluster.master.pid}, signal.SIGSTOP)")
        freeze(daemon)
        start_again(cluster, OLD)
        if not cluster.exists(f"/{name}/last"):
            start_again(cluster, BIN)
            return name
        os.kill(daemon, signal.SIGCONT)
    raise AssertionError("no reply was early")


@pytest.fixture
def mounted(cluster, make_mount, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(mounts, "MOUNT_BIN", OLD)
        return make_mount(cluster, *ASYNC)


def test_this_master_takes_the_replay(cluster, mounted, make_mount, make_program):
    cluster.ok("mkdir", "/elsewhere")
    program = start(make_program, mounted)
    name = lose_changes(cluster, mounted, program)
    try:
        cluster.ok("mkdir", "/elsewhere/free")
        assert "sending its changes" in cluster.ctl("--timeout", "1", "mkdir", "/held").err
    finally:
        os.kill(mounted.daemon_pid(), signal.SIGCONT)
    program.do("os.fsync(root)")
    cluster.ok("mkdir", "/held")
    program.do(f"assert show('{make_mount(cluster) / name}') == before")
    program.do("work('later'); os.fsync(root)")
    assert cluster.exists("/later/last") and count(mounted, "changes_lost") == 0


def test_this_daemon_replays_what_its_predecessor_has_left(cluster, mounted, make_program):
    program = start(make_program, mounted)
    name, old = lose_changes(cluster, mounted, program), mounted.daemon_pid()
    upgrading = subprocess.Popen([GFS_MOUNT, "--upgrade", mounted.path])
    wait_until(lambda: len(mounted.daemon_pids()) == 2, "the next daemon has started")
    mounted.may_crash = True
    os.kill(old, signal.SIGKILL)
    upgrading.wait(120)
    program.do("os.fsync(root)")
    assert cluster.exists(f"/{name}/last") and count(mounted, "changes_lost") == 0


def test_an_evicted_session_reports_its_loss_once(cluster, mounted, make_program):
    program = start(make_program, mounted)
    name = lose_changes(cluster, mounted, program)
    try:
        cluster.ok("sessions", "evict", cluster.json("sessions")[0]["id"])
        cluster.ok("mkdir", "/held")
    finally:
        os.kill(mounted.daemon_pid(), signal.SIGCONT)
    wait_until(lambda: count(mounted, "changes_lost") == 1, "the loss is logged")
    assert run_upgrade(mounted.path).returncode == 0
    program.do(f"assert fails(lambda: os.fsync(root)) == {errno.EIO}; os.fsync(root)")
    program.do(f"assert not os.path.exists('{name}/last')")


def lose_a_receipt(cluster):
    """A session that is yet to reclaim, and the name and receipt of a directory that was lost."""
    session = Session(cluster.master, os.environ["GFS_CREDENTIAL"])
    session.ok("KEEPALIVE", session.keepalive_request() + wire.field(20, 1))

    def lose_receipt():
        name = b"kept-" + os.urandom(4).hex().encode()
        session.send("MKDIR", message(name) + wire.field(BASE_INODE, 1) + session.context())
        receipt = wire.read_frame(session.peer.sock)[3]
        if 2 not in wire.fields(receipt):
            return None
        start_again(cluster, OLD)
        session.connect(cluster.master)
        if not cluster.exists("/" + name.decode()):
            start_again(cluster, BIN)
            session.connect(cluster.master)
            return name.decode(), receipt
        assert session.reclaim()[0] == "OK"
        session.ok("KEEPALIVE", session.keepalive_request() + wire.field(20, 1))
        return None

    return session, *wait_until(lose_receipt, "an early reply is lost", 60)


def test_a_receipt_counts_only_unchanged_and_before_the_reclaim(cluster):
    session, name, receipt = lose_a_receipt(cluster)

    def replay(receipt):
        return session.ok("REPLAY", fixed64(1, session.id) + wire.field(2, receipt))

    assert b"proof" in replay(receipt.replace(b"kept-", b"else-"))[2]
    assert b"not of this session" in replay(b"\xff")[2]
    assert session.reclaim()[0] == "OK"
    assert b"out of order" in replay(receipt)[2]
    cluster.ok("mkdir", "/other")
    cluster.master.restart()
    session.connect(cluster.master)
    replay(receipt)
    assert not cluster.exists("/" + name) and not cluster.exists("/" + name.replace("kept", "else"))


def test_a_kept_receipt_does_not_apply_after_a_change_by_another_client(cluster):
    session, name, receipt = lose_a_receipt(cluster)
    other = Session(cluster.master, os.environ["GFS_CREDENTIAL"])
    assert session.reclaim()[0] == "OK"
    other.ok("MKDIR", message(b"other") + wire.field(BASE_INODE, 1) + other.context())
    cluster.master.kill()
    cluster.master.start()
    session.connect(cluster.master)
    session.ok("REPLAY", fixed64(1, session.id) + wire.field(2, receipt))
    assert cluster.exists("/other") and not cluster.exists("/" + name)
