"""Sessions at the master: open files, reclaiming, expiry and invalidations."""

import os
import shutil
import subprocess

import pytest

import wire
from authority import credentials
from daemon import BIN, ROOT
from session_wire import BASE_INODE, NEVER_EXPIRE, Session, fixed64, message
from test_libgfs import LIB, build_with_pkg_config
from waiting import wait_until

OPTIONS = NEVER_EXPIRE + ("--goal", "1")
LENGTH, TOKEN, PROOF, OPEN_READ, COMMIT = 3, 40, 80, 85, 86  # fields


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
    own = wire.fields(session.ok("CREATE", message(b"/d/own") + session.context())[1])[1]
    assert so_far() == {(directory, b"", False), (own, b"", False)}
    session.close()


def test_a_request_can_wait_for_the_invalidations_of_names_and_data(make_cluster):
    cluster = make_cluster(servers=0, master_options=OPTIONS)
    cluster.ok("mkdir", "/d", "/e")
    session = Session(cluster.master)
    directory = session.lookup(b"/d")
    lookup = message(b"/d") + session.context(after_invalidations=1)

    def lookup_follows(wanted, result):
        session.send("LOOKUP", lookup)
        session.send("KEEPALIVE", session.keepalive_request(1_000_000))
        assert wanted in session.take(session.receive()[1])
        session.send("KEEPALIVE", session.keepalive_request())
        assert session.receive()[0] == result
        session.take(session.receive()[1])

    cluster.ok("chmod", "700", "/d")
    session.ok("MKDIR", message(b"/d/own") + session.context())
    session.send("LOOKUP", lookup)
    assert session.receive()[0] == "OK"  # only attributes have changed
    cluster.ok("mkdir", "/d/other")
    for _ in range(1100):  # more than a connection may have in service
        session.send("LOOKUP", lookup)
    assert {session.receive()[0] for _ in range(1100)} == {"BUSY"}
    lookup_follows((directory, b"other", False), "OK")
    cluster.ok("mv", "/d", "/e/d")
    lookup_follows((1, b"d", False), "NOT_FOUND")

    cluster.master.restart()
    session.connect(cluster.master)
    assert session.ask("LOOKUP", lookup)[0] == "RECLAIM"
    assert session.reclaim()[0] == "OK"
    session.acknowledged = 0
    lookup_follows("all", "NOT_FOUND")
    session.close()


def test_an_overwrite_that_keeps_the_length_invalidates_the_data_for_others(make_cluster):
    cluster = make_cluster(servers=1, master_options=OPTIONS)
    cluster.put_bytes(b"data", "/f")
    reader, writer = Session(cluster.master), Session(cluster.master)
    inode = reader.lookup(b"/f")
    handle = writer.open(inode, 1, 1)
    chunk = wire.fields(writer.ok("CHUNKS", message(inode))[2])
    commit = wire.field(1, 0) + wire.field(2, chunk[2]) + message(chunk[3], 4, first=3)
    reader.send("KEEPALIVE", reader.keepalive_request(1_000_000))
    assert writer.on_file("COMMIT", inode, handle, 4, commit) == "OK"
    assert reader.take(reader.receive()[1]) == {(inode, b"", True)}
    assert writer.invalidations_until((inode, b"", False)) == {(inode, b"", False)}
    assert reader.take(reader.ask("KEEPALIVE", reader.keepalive_request(1))[1]) == set()


def test_a_setattr_with_a_commit_needs_a_writer_and_invalidates_the_data(make_cluster):
    cluster = make_cluster(servers=1, master_options=OPTIONS)
    cluster.put_bytes(b"data", "/f")
    reader, writer = Session(cluster.master), Session(cluster.master)
    inode = reader.lookup(b"/f")

    def setattr_with_commit(handle, more=b""):
        """Sets the mode, and a length of 9."""
        request = message(1, 0o600, first=6) + more + wire.field(BASE_INODE, inode)
        return writer.ask("SETATTR", request + wire.field(COMMIT, message(0, 9)) +
                          writer.context(handle))[0]

    assert setattr_with_commit(writer.open(inode)) == "BAD_HANDLE"
    handle = writer.open(inode, 0, 1)
    assert setattr_with_commit(handle, wire.field(8, 1)) == "INVAL"  # recursive
    assert writer.fstat(inode, handle)[LENGTH] == 4
    assert setattr_with_commit(handle) == "OK"
    assert writer.fstat(inode, handle)[LENGTH] == 9
    assert reader.invalidations_until((inode, b"", True)) == {(inode, b"", True)}
    assert writer.invalidations_until((inode, b"", False)) == {(inode, b"", False)}


def test_a_silent_session_expires(make_cluster):
    cluster = make_cluster(servers=0, master_options=["--session-timeout-ms", "500"])
    session = Session(cluster.master)
    wait_until(lambda: cluster.json("sessions") == [], "it is gone", 60)
    assert session.keepalive() == "SESSION_EXPIRED"
    assert session.ask("MKDIR", message(b"/d") + session.context())[0] == "SESSION_EXPIRED"
    assert not cluster.exists("/d")
    assert f"session={session.id:016x} why=silence" in events(cluster, "session_expired")[0]
    session.close()


def test_a_fence_renews_the_chunks_of_files_that_the_session_writes(make_cluster):
    cluster = make_cluster(servers=1, master_options=OPTIONS + ("--lease-ms", "600000"))
    session = Session(cluster.master)
    for path in ("/written", "/read"):
        cluster.put_bytes(b"data", path)
    written, read = session.lookup(b"/written"), session.lookup(b"/read")
    session.open(written, 0, 1)
    session.open(read)

    def versions():
        return [cluster.json("stat", path)["chunks"][0]["version"]
                for path in ("/written", "/read")]

    def is_fenced():
        return session.ok("FENCE", fixed64(1, session.id) + wire.field(2, written) +
                          wire.field(2, read) + wire.field(3, 7)).get(1)

    before = versions()
    wait_until(is_fenced, "the fence is done", 60)
    after = versions()
    assert after[0] > before[0] and after[1] == before[1]
    assert is_fenced() and session.keepalive() == "OK"

    dead = Session(cluster.master)
    session.ok("FENCE", fixed64(1, session.id) + wire.field(3, 8) + wire.field(4, dead.peer.id))
    dead.send("KEEPALIVE", dead.keepalive_request())
    assert dead.receive()[0] == "CONN"
    dead.peer.close()
    session.close()


def test_an_eviction_outlasts_a_restart_until_the_writes_are_fenced(make_cluster):
    cluster = make_cluster(servers=0, master_options=NEVER_EXPIRE + ("--lease-ms", "600000"))
    assert cluster.ok("sessions").text == "no sessions\n"
    cluster.ok("touch", "/f")
    first, second = Session(cluster.master, name=b"/mnt\x1b"), Session(cluster.master)
    first.open(first.lookup(b"/f"), 1, 1)
    name = f"{first.id:016x}"
    listed = next(one for one in cluster.json("sessions") if one["id"] == name)
    assert [listed[key] for key in ("state", "name", "pid", "open_files", "locks")] == [
        "active", r"/mnt\x1b", 42, 1, 0]
    assert name in cluster.ok("sessions").text
    assert "16 hexadecimal digits" in cluster.ctl("sessions", "evict", "12").err

    first.send("KEEPALIVE", first.keepalive_request(1_000_000))
    cluster.ok("sessions", "evict", name)
    assert first.receive()[0] == "SESSION_EXPIRED"
    wait_until(lambda: len(cluster.json("sessions")) == 1, "it is gone", 60)
    assert "there is no session" in cluster.fails("sessions", "evict", name).err

    cluster.ok("mkdir", "/durable")  # and so is all before it
    cluster.master.restart()
    assert [one["state"] for one in cluster.json("sessions")] == ["reclaiming"]
    cluster.ok("sessions", "evict", f"{second.id:016x}")
    cluster.master.restart()
    second.connect(cluster.master)
    assert second.reclaim()[0] == "SESSION_EXPIRED"
    assert [one["state"] for one in cluster.json("sessions")] == ["expiring"]
    assert not events(cluster, "grace_ended")
    cluster.master.args += ["--lease-ms", "1000"]
    cluster.master.restart()
    wait_until(lambda: events(cluster, "grace_ended"), "the grace period ends", 60)
    assert cluster.json("sessions") == []


def test_status_counts_the_sessions_that_a_new_leader_awaits(make_cluster):
    cluster = make_cluster(master_options=NEVER_EXPIRE)
    alive, _dead = Session(cluster.master), Session(cluster.master)
    assert "grace period" not in cluster.ctl("status").text
    cluster.master.restart()
    wait_until(lambda: cluster.ctl("--json", "status").json()["healthy"], "the servers are back")
    assert cluster.json("status")["sessions_awaited"] == 2
    alive.connect(cluster.master)
    alive.reclaim()
    text = cluster.ok("status").text
    assert "grace period" in text and "for 1 session to" in text and "gfsctl sessions" in text


def test_a_restore_ends_all_sessions(make_cluster):
    cluster = make_cluster(servers=0, master_options=NEVER_EXPIRE)
    session = Session(cluster.master)
    backup = os.path.join(cluster.folder, "backup")
    os.mkdir(backup)
    cluster.ok("backup", backup)
    cluster.master.kill()
    shutil.rmtree(cluster.master.data)
    subprocess.run([os.path.join(BIN, "gfs-master"), "--data", cluster.master.data, "--restore",
                    backup], check=True, capture_output=True)
    cluster.master.start()
    session.connect(cluster.master)
    assert session.reclaim()[0] == "SESSION_EXPIRED"
    wait_until(lambda: events(cluster, "session_expired"), "the event", 60)


def test_permissions_are_checked_at_the_open(authority, make_cluster):
    options = credentials(authority)
    options["master_options"] += OPTIONS
    cluster = make_cluster(servers=1, **options)
    cluster.ok("mkdir", "/d")
    cluster.put_bytes(b"data", "/d/f")
    cluster.put_bytes(b"data", "/d/blind")
    for mode, path in (("777", "/d"), ("666", "/d/f"), ("622", "/d/blind")):
        cluster.ok("chmod", mode, path)
    bob, eve = (Session(cluster.master, authority.user(name, "--uid", uid, "--gids", uid))
                for name, uid in (("bob", "100001"), ("eve", "100002")))
    directory, inode, blind = (bob.lookup(path) for path in (b"/d", b"/d/f", b"/d/blind"))
    handle, write_only = bob.open(inode, 1, 1), bob.open(blind, 0, 1)

    def has_token(file, through):
        chunk = wire.fields(bob.ok("CHUNKS", message(file) + bob.context(through))[2])
        return TOKEN in wire.fields(chunk[6])
    assert has_token(inode, handle) and not has_token(blind, write_only)

    create = message(b"/d/own", 0, 0, 0o444) + message(1, 1, first=OPEN_READ)
    reply = bob.ok("CREATE", create + bob.context(50))
    own = wire.fields(reply[1])[1]
    assert PROOF in reply and bob.on_file("COMMIT", own, 50, 1) == "OK"
    assert PROOF not in bob.ok("CREATE", create + bob.context(51))
    assert bob.on_file("OPEN", own, 51, 1, 1) == "ACCESS"
    assert eve.ask("CHUNKS", message(inode) + bob.context(handle))[0] == "ACCESS"
    assert eve.ask("SESSION_CLOSE", fixed64(1, bob.id))[0] == "ACCESS"

    cluster.ok("chmod", "600", "/d/f")
    cluster.ok("chmod", "700", "/d")
    cluster.ok("touch", "/d/secret")
    seen = bob.invalidations_until((directory, b"", True))
    assert not [one for one in seen if one[1]]
    cluster.master.restart()
    cluster.wait_replicas_ok("/d/f", 1)
    bob.connect(cluster.master)
    wider = message(write_only, blind, 1, 1, wire.fields(bob.files[write_only])[5])
    assert bob.reclaim([wider])[0] == "ACCESS"
    assert bob.reclaim()[0] == "OK"
    assert bob.fstat(inode, handle)[1] == inode
    for name, values in (("CHUNKS", ()), ("WAIT", ()), ("LEASE", ()), ("COMMIT", (9,)),
                         ("TRUNCATE", (9,))):
        assert bob.on_file(name, inode, handle, *values) == "OK", name
        assert bob.on_file(name, inode, 0, *values) == "ACCESS", name


@pytest.mark.parametrize("trash_s", ["0", "3600"])
def test_an_unlinked_file_lasts_until_its_last_close(make_cluster, folder, trash_s):
    cluster = make_cluster(servers=1, master_options=OPTIONS + ("--trash-s", trash_s))
    program = build_with_pkg_config(
        os.path.join(ROOT, "tests", "e2e", "programs", "unlinked.c"),
        os.path.join(folder, "unlinked"), os.path.join(LIB, "pkgconfig"))
    paths = ["/removed", "/tree/inside", "/replaced", "/now"]
    cluster.ok("mkdir", "/tree")
    with subprocess.Popen([program, cluster.master.addr, *paths], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, env=dict(os.environ, LD_LIBRARY_PATH=LIB),
                          bufsize=0) as writer:
        def go_on(expected):
            writer.stdin.write(b"\n")
            assert writer.stdout.readline() == expected

        assert writer.stdout.readline() == b"opened\n"
        reader = Session(cluster.master)
        inodes = [reader.lookup(path.encode()) for path in paths]
        last = reader.open(inodes[-1])
        cluster.ok("rm", "-r", "/removed", "/tree")
        cluster.put_bytes(b"new", "/replaced", "-f")
        cluster.ok("rm", "--now", "/now")
        go_on(b"written\n")
        cluster.master.restart()
        go_on(b"closed\n")

        reader.connect(cluster.master)
        assert reader.reclaim()[0] == "OK"
        for inode, path in zip(inodes[:-1], paths):
            if trash_s == "0":
                wait_until(lambda: reader.on_file("CHUNKS", inode, 0) == "STALE_HANDLE", path, 60)
            else:
                wait_until(lambda: reader.on_file("COMMIT", inode, 0) == "STALE_HANDLE", path, 60)
                cluster.ok("undelete", path, "--to", "/back")
                assert cluster.get_bytes("/back") == b"named restarted"
                cluster.ok("rm", "--now", "/back")
        go_on(b"")
    assert writer.returncode == 0

    assert reader.fstat(inodes[-1], last)[LENGTH] == len("named restarted")
    cluster.ok("sessions", "evict", f"{reader.id:016x}")
    wait_until(lambda: reader.ask("CHUNKS", message(inodes[-1]))[0] == "STALE_HANDLE", "/now", 60)
    cluster.ok("fsck")


def test_a_reader_does_not_make_a_file_in_the_trash_writable(make_cluster):
    cluster = make_cluster(servers=1, master_options=OPTIONS + ("--trash-s", "3600"))
    cluster.put_bytes(b"data", "/read")
    cluster.put_bytes(b"data", "/written")
    session = Session(cluster.master)
    read, written = session.lookup(b"/read"), session.lookup(b"/written")
    writer = session.open(written, 1, 1)
    cluster.ok("rm", "/read", "/written")
    reader = session.open(read)
    assert session.on_file("OPEN", read, 90, 1, 1) == "STALE_HANDLE"
    assert session.on_file("LEASE", read, 0) == "STALE_HANDLE"
    assert session.ask("TRUNCATE", message(read, 0))[0] == "STALE_HANDLE"
    assert session.fstat(read, reader)[LENGTH] == 4
    assert session.ask("COMMIT", message(written))[0] == "STALE_HANDLE"
    assert session.on_file("COMMIT", written, writer) == "OK"
    assert session.on_file("OPEN", written, 90, 1, 1) == "OK"  # as through /proc/self/fd


def test_among_many_sessions_none_expires_while_others_return(make_cluster):
    options = ("--session-timeout-ms", "9000", "--session-renewals-per-s", "1")
    cluster = make_cluster(servers=1, master_options=options)
    sessions = []
    for _ in range(24):  # on a busy machine, their handshakes outlast the timeout
        sessions.append(Session(cluster.master))
        assert all(session.keepalive() == "OK" for session in sessions)
    clock, _dead, *late = sessions
    for session in late:
        assert clock.ask("KEEPALIVE", clock.keepalive_request(500))[0] == "OK"
        assert session.keepalive() == "OK"
    wait_until(lambda: events(cluster, "session_expired"), "the dead session expires", 60)
