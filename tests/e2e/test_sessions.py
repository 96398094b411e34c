"""Sessions at the master: open files, reclaiming, expiry and invalidations."""

import os

import wire
from session_wire import NEVER_EXPIRE, Session, fixed64, message
from waiting import wait_until

OPTIONS = NEVER_EXPIRE + ("--goal", "1", "--lease-ms", "1000")


def events(cluster, name):
    return [line for line in cluster.ok("events").lines if f" {name} " in line]


def test_a_handle_survives_restarts_and_late_requests(make_cluster):
    cluster = make_cluster(servers=1, master_options=OPTIONS)
    cluster.put_bytes(b"data", "/f")
    session, other = Session(cluster.master), Session(cluster.master)
    inode = session.lookup(b"/f")
    reader, writer = session.open(inode), session.open(inode, 0, 1)
    assert session.on_file("OPEN", inode, reader, 1) == "OK"  # a repetition
    assert session.on_file("OPEN", inode, reader, 1, 1) == "BAD_HANDLE"
    assert session.on_file("COMMIT", inode, reader, 5) == "BAD_HANDLE"
    assert session.on_file("CHUNKS", 1, reader) == "BAD_HANDLE"
    assert other.on_file("CHUNKS", inode, reader) == "BAD_HANDLE"
    assert session.on_file("OPEN", 1, 90, 1, 1) == "IS_DIR"
    assert session.on_file("OPEN", inode + 1000, 90, 1) == "STALE_HANDLE"
    assert session.ask("OPEN", message(inode, 1))[0] == "INVAL"
    session.release(91)
    assert session.on_file("OPEN", inode, 91, 1) == "BAD_HANDLE"  # overtaken by its RELEASE

    cluster.master.restart()
    session.connect(cluster.master)
    assert session.keepalive() == "RECLAIM"
    assert session.on_file("CHUNKS", inode, reader) == "RECLAIM"
    _, first = session.reclaim([session.files[reader]], last=0)
    leader = fixed64(5, int.from_bytes(wire.fields(first)[1], "little"))

    cluster.master.restart()
    for one in (session, other):
        one.connect(cluster.master)
    err, second = session.reclaim([session.files[writer]], leader=leader)
    assert err == "OK" and second != first and session.keepalive() == "RECLAIM"
    everything = list(session.files.values())
    assert session.reclaim()[0] == "OK"
    assert session.invalidations_until("all") == {"all"}
    assert session.on_file("COMMIT", inode, writer, 5) == "OK"
    session.release(reader)
    assert session.reclaim(everything)[0] == "OK"  # late
    assert session.on_file("CHUNKS", inode, reader) == "BAD_HANDLE"
    assert not events(cluster, "grace_ended")
    assert other.reclaim()[0] == "OK"
    wait_until(lambda: events(cluster, "grace_ended"), "the grace period ends", 60)
    session.close()
    other.close()


def test_changes_of_others_invalidate_what_a_session_was_shown(make_cluster):
    cluster = make_cluster(servers=1, master_options=OPTIONS)
    cluster.ok("mkdir", "/d", "/marks", "/unseen")
    cluster.ok("touch", "/d/f")
    session = Session(cluster.master)
    directory, marks, inode = (session.lookup(path) for path in (b"/d", b"/marks", b"/d/f"))

    def so_far():
        """Invalidations come in the order of the journal."""
        mark = os.urandom(8).hex()
        cluster.ok("mkdir", "/marks/" + mark)
        seen = session.invalidations_until((marks, mark.encode(), False))
        return {one for one in seen if one[0] != marks}

    cluster.ok("mkdir", "/unseen/x")
    assert so_far() == set()
    cluster.ok("chmod", "600", "/d/f")
    assert so_far() == {(inode, b"", False)}
    cluster.ok("append", "/d/f", stdin=b"more\n")
    assert so_far() == {(inode, b"", True)}
    cluster.ok("mv", "/d/f", "/d/g")
    assert so_far() >= {(directory, b"f", False), (directory, b"g", False)}
    cluster.ok("rm", "/d/g")
    assert (directory, b"g", False) in so_far()
    cluster.ok("undelete", "/d/g")
    assert (directory, b"g", False) in so_far()
    session.ok("MKDIR", message(b"/d/own") + session.context())
    assert so_far() == {(directory, b"", False)}
    session.close()
