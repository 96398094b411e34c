"""A dead session holds back only its own files and directories at a new leader."""

import itertools
import struct

import wire
from session_wire import NEVER_EXPIRE, Session, fixed64, message
from waiting import wait_until

SEQUENCE = itertools.count(1)


def flock(session, path):
    """Whether it was granted, and the lock."""
    inode = session.lookup(path)
    lock = message(inode, 1, 1, 2)
    request = message(lock, 0, next(SEQUENCE)) + session.context(session.open(inode))
    return bool(session.ok("LOCK", request).get(1)), lock


def outlive_a_review(session):
    """Scopes are reviewed after a tenth of the timeout."""
    for _ in range(5):
        session.take(session.ask("KEEPALIVE", session.keepalive_request(1200))[1])


def test_only_the_files_that_a_dead_session_has_locked_wait(make_cluster):
    cluster = make_cluster(servers=1, master_options=("--session-renewals-per-s", "1"))
    cluster.ok("mkdir", "/d", "/d/below")
    cluster.ok("touch", "/reclaimed", "/late", "/closed", "/free")
    dead = Session(cluster.master)
    granted, lock = flock(dead, b"/reclaimed")
    assert granted and flock(dead, b"/closed")[0]
    dead.release(dead.handles)
    cluster.master.restart()
    dead.connect(cluster.master)
    dead.ok("RECLAIM", fixed64(1, dead.id) + message(dead.files[1], lock, 1, first=2))
    outlive_a_review(dead)
    assert flock(dead, b"/late")[0] and flock(dead, b"/d")[0]

    cluster.master.restart()
    live = Session(cluster.master)
    paths = (b"/reclaimed", b"/late", b"/d/below", b"/closed", b"/free")
    assert [path for path in paths if flock(live, path)[0]] == [b"/closed", b"/free"]


def test_only_the_directories_of_a_long_name_lease_and_their_paths_wait(make_cluster):
    options = (*NEVER_EXPIRE, "--session-renewals-per-s", "1")
    cluster = make_cluster(servers=1, master_options=options)
    cluster.ok("mkdir", "/top", "/top/leased", "/other")
    dead = Session(cluster.master)
    dirs = wire.field(2, struct.pack("<H", dead.lookup(b"/top/leased") % 65521))
    assert dead.ok("NAME_LEASE", fixed64(1, dead.id)) == {1: 200}  # as for an older mount
    wait_until(lambda: dead.ok("NAME_LEASE", fixed64(1, dead.id) + dirs)[1] == 1000, "a long lease")

    cluster.master.restart()
    live = Session(cluster.master)
    live.ok("MKDIR", message(b"/other/new"))
    for name, paths in (("MKDIR", [b"/top/leased/new"]), ("RENAME", [b"/top", b"/moved"])):
        live.send(name, message(*paths))
        assert live.receive()[0] == "BUSY"
    dead.connect(cluster.master)
    assert dead.reclaim()[0] == "OK"
    live.send("MKDIR", message(b"/top/leased/new"))
    assert live.receive()[0] == "OK"
