"""gfsctl locks. tests/unit/test_master_locks.c and the simulator cover the locks themselves."""

from session_wire import NEVER_EXPIRE, Session, message

SHARED, EXCLUSIVE = 1, 2
TO_THE_END = 2**64 - 1
ACQUIRE = 0


def acquire(session, inode, kind, start=0, end=TO_THE_END, flock=0):
    """Asks through a new handle, and joins the queue if it is refused."""
    handle = session.open(inode, 1, 1)
    lock = message(inode, handle, flock, kind, start, end, 42)
    reply = session.ok("LOCK", message(lock, ACQUIRE, handle, handle) + session.context(handle))
    return bool(reply.get(1))


def test_locks_lists_holders_and_waiters(make_cluster):
    cluster = make_cluster(servers=1, master_options=NEVER_EXPIRE + ("--goal", "1"))
    assert cluster.json("locks") == []
    cluster.ok("touch", "/f", "/gone")
    ann, bob = Session(cluster.master), Session(cluster.master)
    file, gone = ann.lookup(b"/f"), ann.lookup(b"/gone")
    assert acquire(ann, file, EXCLUSIVE, 10, 19)
    assert not acquire(bob, file, SHARED)
    assert acquire(bob, gone, SHARED, flock=1)
    cluster.ok("rm", "/gone")

    keys = "session", "pid", "kind", "type", "state", "start", "length", "inode", "path"
    assert [tuple(lock[key] for key in keys) for lock in cluster.json("locks")] == [
        (f"{ann.id:016x}", 42, "posix", "exclusive", "held", 10, 10, file, "/f"),
        (f"{bob.id:016x}", 42, "posix", "shared", "waiting", 0, 0, file, "/f"),
        (f"{bob.id:016x}", 42, "flock", "shared", "held", 0, 0, gone, "")]
    assert [line.split(None, 7)[2:] for line in cluster.ok("locks").lines] == [
        ["PID", "KIND", "TYPE", "STATE", "BYTES", "PATH"],
        ["42", "posix", "exclusive", "held", "10-19", "/f"],
        ["42", "posix", "shared", "waiting", "0-EOF", "/f"],
        ["42", "flock", "shared", "held", "0-EOF", f"(unlinked inode {gone})"]]
    ann.close()
    bob.close()
