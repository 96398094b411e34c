"""gfs-mount while masters, chunkservers and the mount itself fail."""

import errno
import fcntl
import os
import signal
import subprocess
import sys

import pytest

from cluster import MIB, random_bytes
from daemon import BIN
from masters import GroupCluster, in_use
from mounts import is_mounted, read, write
from waiting import SLOW, pause, wait_until

pytestmark = pytest.mark.fuse

SESSION_S = 5 * SLOW
PYTHON = os.path.abspath(os.path.join(os.path.dirname(__file__), "../../python"))


def small(make_cluster, *options, session_s=600):
    return make_cluster(servers=1, master_options=["--min-replicas", "1", "--session-timeout-ms",
                                                   str(session_s * 1000), *options])


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group")))


class Program:
    """Runs lines of Python. The test itself must have no file open during an outage: each program
    that it starts would inherit the file, and wait to close it."""

    def __init__(self, mount):
        loop = ("import fcntl, os, sys\nos.chdir(sys.argv[1])\nprint(flush=True)\n"
                "for line in sys.stdin: exec(line); print(flush=True)")
        self.proc = subprocess.Popen([sys.executable, "-S", "-c", loop, mount.path], bufsize=0,
                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.wait()

    def wait(self):
        assert self.proc.stdout.readline()

    def do(self, line):
        self.proc.stdin.write(line.encode() + b"\n")
        self.wait()

    def begin(self, line):
        """Returns once the line has begun and the program sleeps."""
        self.do(f"print(flush=True); {line}")
        wait_until(lambda: read(f"/proc/{self.proc.pid}/stat").rsplit(b")")[-1].split()[0] in
                   (b"S", b"D"), "it waits")

    def end(self, signo):
        self.proc.send_signal(signo)
        return self.proc.wait(60 * SLOW)


@pytest.fixture
def make_program(make_mount):
    programs = []

    def make(mount):
        programs.append(Program(mount))
        return programs[-1]

    yield make
    for program in programs:
        program.proc.kill()
        program.proc.stdin.close()
        program.proc.stdout.close()


def test_the_loss_of_the_leader_and_of_a_chunkserver_fails_no_call(group, make_mount):
    mount = make_mount(group)
    data = random_bytes(3 * MIB)
    with open(mount / "f", "wb", buffering=0) as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        for part, lost in enumerate((group.wait_leader(), group.servers[0], None)):
            file.write(data[part * MIB:(part + 1) * MIB])
            if lost is not None:
                lost.kill()
            os.mkdir(mount / str(part))
            os.fsync(file.fileno())
        assert len(group.json("locks")) == 1
    assert group.get_bytes("/f") == data


def test_files_and_locks_survive_a_long_outage(make_cluster, make_mount, make_program):
    cluster = small(make_cluster, session_s=SESSION_S)
    mount = make_mount(cluster)
    program = make_program(mount)
    program.do("fd = os.open('f', os.O_CREAT | os.O_RDWR); fcntl.flock(fd, fcntl.LOCK_EX)")
    program.do("os.write(fd, b'before')")
    sessions = [session["id"] for session in cluster.json("sessions")]
    cluster.master.kill()
    pause(SESSION_S)  # the length of the outage
    cluster.master.start()
    program.do("os.write(fd, b' and after'); os.fsync(fd)")
    assert [session["id"] for session in cluster.json("sessions")] == sessions
    assert len(cluster.json("locks")) == 1
    assert cluster.get_bytes("/f") == b"before and after"


def test_a_killed_lock_waiter_leaves_while_all_threads_are_busy(make_cluster, make_mount,
                                                                make_program):
    """The master does not answer, and more callers wait than may ask it at once."""
    cluster = small(make_cluster, "--dead-missed", "600")
    mount = make_mount(cluster)
    holder, waiter, crowd = (make_program(mount) for _ in range(3))
    lock = "fd = os.open('f', os.O_CREAT | os.O_RDWR); fcntl.flock(fd, fcntl.LOCK_EX)"
    crowd.do("import threading")
    holder.do(lock)
    waiter.begin(lock)
    wait_until(lambda: len(cluster.json("locks")) == 2, "it waits at the master")
    cluster.master.signal(signal.SIGSTOP)
    try:
        crowd.do("[threading.Thread(target=os.statvfs, args='.').start() for _ in range(100)]")
        wait_until(lambda: len(os.listdir(f"/proc/{mount.daemon_pid()}/task")) > 40,
                   "32 more threads")
        waiter.proc.kill()
        wait_until(lambda: read(f"/proc/{waiter.proc.pid}/cmdline") == b"", "it is exiting")
    finally:
        os.kill(cluster.master.pid, signal.SIGCONT)
    try:
        wait_until(lambda: len(cluster.json("locks")) == 1, "only the holder is left")
        holder.do("os.write(fd, b'data'); os.close(fd)")
    except BaseException:
        cluster.ok("sessions", "evict", cluster.json("sessions")[0]["id"])  # frees the holder
        raise
    assert cluster.get_bytes("/f") == b"data"


def test_signals_end_calls_that_wait(make_cluster, make_mount, make_program):
    cluster = small(make_cluster)
    cluster.ok("mkdir", "/a")  # the mount would know which names a directory of its own lacks
    mount = make_mount(cluster)
    os.mkdir(mount / "b")
    assert os.path.isdir(mount / "a")
    reader, maker, writer = (make_program(mount) for _ in range(3))
    reader.do("import signal; signal.signal(signal.SIGINT, lambda *_: os._exit(7))")
    writer.do("fd = os.open('f', os.O_CREAT | os.O_RDWR)")
    cluster.master.kill()
    reader.begin("os.stat('a/missing')")
    maker.begin("os.mkdir('b/new')")
    writer.begin("os.write(fd, b'data'); os.fsync(fd)")
    assert reader.end(signal.SIGINT) == 7
    assert maker.end(signal.SIGKILL) == -signal.SIGKILL
    assert writer.end(signal.SIGTERM) == -signal.SIGTERM
    cluster.master.start()
    os.mkdir(mount / "b/later")
    assert sorted(os.listdir(mount / "b")) == cluster.ok("ls", "/b").lines


def test_a_later_call_waits_for_an_interrupted_change(make_cluster, make_mount, make_program):
    cluster = small(make_cluster)
    mount = make_mount(cluster)
    write(mount / "f", b"old")
    first, second = make_program(mount), make_program(mount)
    for program in (first, second):
        program.do("fd = os.open('f', os.O_RDWR)")
    cluster.master.kill()
    first.begin("os.ftruncate(fd, 0)")
    first.end(signal.SIGKILL)
    second.begin("os.write(fd, b'newer'); os.close(fd)")
    cluster.master.start()
    second.wait()
    assert cluster.get_bytes("/f") == b"newer"


def test_a_listing_does_not_wait_for_the_sync_of_a_file(make_cluster, make_mount, make_program):
    cluster = small(make_cluster)
    mount = make_mount(cluster)
    write(mount / "f", b"old")
    writer, lister = make_program(mount), make_program(mount)
    writer.do("fd = os.open('f', os.O_RDWR)")
    cluster.servers[0].kill()
    writer.begin("os.write(fd, b'newer'); os.utime(fd); os.close(fd)")
    lister.do(f"import signal; signal.alarm({20 * SLOW}); assert os.listdir() == ['f']")
    cluster.servers[0].start()
    writer.wait()
    assert cluster.get_bytes("/f") == b"newer"


def test_calls_fail_after_the_timeout_and_the_mount_recovers(make_cluster, make_mount):
    cluster = make_cluster(servers=0)
    mount = make_mount(cluster, "-o", f"timeout={3 * SLOW}s")
    cluster.master.kill()
    with pytest.raises(OSError) as failure:
        os.mkdir(mount / "d")
    assert failure.value.errno == errno.EIO
    cluster.master.start()
    cluster.ok("mkdir", "/other")
    wait_until(lambda: os.path.isdir(mount / "other"), "the mount works again")


def test_sigterm_ends_the_daemon_while_a_call_waits(make_cluster, make_mount, make_program):
    cluster = make_cluster(servers=0)
    mount = make_mount(cluster)
    program = make_program(mount)
    cluster.master.kill()
    program.begin("os.mkdir('d')")
    mount.was_killed = True
    mount.proc.terminate()
    mount.proc.wait(60 * SLOW)
    assert program.proc.wait(60 * SLOW) == 1 and not is_mounted(mount.path)


def test_the_unsynced_writes_of_a_killed_mount_reach_other_caches(make_cluster, make_mount,
                                                                  make_program):
    cluster = small(make_cluster, session_s=SESSION_S)
    reader, writer = make_mount(cluster, "-o", "cache_shared"), make_mount(cluster)
    program = make_program(writer)
    write(reader / "f", b"o" * MIB)
    program.do("fd = os.open('f', os.O_RDWR)")
    assert read(reader / "f") == b"o" * MIB
    before = os.stat(reader / "f")
    program.do(f"os.pwrite(fd, b'n' * {MIB}, 0)")
    wait_until(lambda: b"n" in cluster.get_bytes("/f"), "the replica has new bytes")
    writer.kill()
    wait_until(lambda: len(cluster.json("sessions")) == 1, "the session has expired", 60)
    assert read(reader / "f") == cluster.get_bytes("/f")
    assert os.stat(reader / "f").st_ctime_ns > before.st_ctime_ns


@pytest.mark.parametrize("fails_over", [False, True])
def test_a_killed_writer_without_a_session_leaves_no_old_pages(make_cluster, make_mount,
                                                               make_program, fails_over):
    cluster = small(make_cluster, "--lease-ms", str(int(3000 * SLOW)))
    cluster.put_bytes(b"o" * 4 * MIB, "/f")
    mount = make_mount(cluster)
    writer = make_program(mount)
    writer.do(f"sys.path.insert(0, {PYTHON!r}); sys.dont_write_bytecode = True")
    writer.do(f"os.environ.setdefault('GFS_LIBRARY', {BIN + '/../lib/libgfs.so'!r}); import gfs")
    writer.do(f"fs = gfs.connect({cluster.master.addr!r}); file = fs.open('/f', 'r+b', 0)")
    writer.do("file.write(b'o'); file.sync()")
    if fails_over:
        cluster.master.restart()
    assert read(mount / "f") == b"o" * 4 * MIB
    writer.do(f"file.write(b'n' * {3 * MIB})")
    wait_until(lambda: b"n" in cluster.get_bytes("/f"), "the replica has new bytes")
    writer.end(signal.SIGKILL)
    wait_until(lambda: read(mount / "f") == cluster.get_bytes("/f"), "the mount has them", 60)


def test_a_killed_mount_leaves_no_lock_and_no_unlinked_file(make_cluster, make_mount, make_program):
    cluster = small(make_cluster, "--trash-s", "0", "--collect-delay-s", "0", session_s=SESSION_S)
    mount = make_mount(cluster)
    program = make_program(mount)
    program.do("fd = os.open('locked', os.O_CREAT | os.O_RDWR)")
    program.do("fcntl.flock(fd, fcntl.LOCK_EX); fcntl.lockf(fd, fcntl.LOCK_EX)")
    program.do("fd = os.open('unlinked', os.O_CREAT | os.O_RDWR); os.unlink('unlinked')")
    program.do("os.write(fd, b'data'); os.fsync(fd)")
    assert len(cluster.json("locks")) == 2
    wait_until(lambda: cluster.chunk_total() == 1, "the chunk is counted")
    mount.kill()
    wait_until(lambda: cluster.json("sessions") == [], "the session has expired", 60)
    assert cluster.json("locks") == []
    wait_until(lambda: cluster.chunk_total() == 0, "the unlinked file is deleted", 60)
