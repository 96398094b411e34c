"""A mount outlives its daemon: gfs-mount --upgrade, and crashes."""
# flake8: noqa: F811

import contextlib
import ctypes
import errno
import fcntl
import glob
import os
import shutil
import signal
import socket
import subprocess
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest

from authority import credentials
from link import Link
from mounts import Mount, is_mounted, make_mount, mount, other_mount, read, write  # noqa: F401
from test_mount_faults import make_program  # noqa: F401
from test_mount_helper import GFS_MOUNT, in_private_machine
from waiting import SLOW, wait_until

pytestmark = pytest.mark.fuse

PATIENT = ["--min-replicas", "1", "--dead-missed", "600"]
PTRACE_SEIZE = 0x4206
FAILS = r"exec('def fails(f):\n try: f()\n except OSError as e: return e.errno')"


def run_upgrade(path, program=GFS_MOUNT):
    return subprocess.run([program, "--upgrade", path], capture_output=True, text=True,
                          timeout=120 * SLOW)


def upgrade(mount):
    before = mount.daemon_pid()
    done = run_upgrade(mount.path)
    assert (done.returncode, done.stderr) == (0, "")
    assert mount.daemon_pid() != before


def count(mount, event):
    return read(mount.log_path).count(f"event={event} ".encode())


def kill_daemon(mount, signo=signal.SIGKILL):
    mount.may_crash = True
    os.kill(mount.daemon_pid(), signo)


def crash(mount, signo=signal.SIGKILL):
    os.statvfs(mount.path)  # the daemon is ready
    before = count(mount, "daemon_restarted")
    kill_daemon(mount, signo)
    wait_until(lambda: count(mount, "daemon_restarted") > before, "a new daemon serves")


def errno_of(call, *args):
    try:
        call(*args)
    except OSError as error:
        return error.errno
    return 0


def is_locked(path, lock):
    with open(path, "r+b") as file:
        return errno_of(lock, file, fcntl.LOCK_EX | fcntl.LOCK_NB) != 0


def open_files(cluster):
    return sum(session["open_files"] for session in cluster.json("sessions"))


def has_unread_bytes(server):
    """In a connection to it."""
    port = ":%04X" % int(server.addr.rsplit(":")[-1])
    rows = [line.split() for line in read("/proc/net/tcp").decode().splitlines()[1:]]
    return any(row[1].endswith(port) and int(row[4].split(":")[1], 16) > 0 for row in rows)


def states(pid):
    """Of its threads."""
    found = set()
    for path in glob.glob(f"/proc/{pid}/task/*/stat"):
        with contextlib.suppress(OSError):
            found.add(read(path).rsplit(b")")[-1].split()[0].decode())
    return found


both_ways = pytest.mark.parametrize("restart", [upgrade, crash])


@both_ways
def test_open_files_locks_and_listings_go_on(cluster, mount, other_mount, make_program,
                                             restart):
    names = {f"{i:03}-{'x' * 200}" for i in range(300)}
    cluster.ok("mkdir", "/d")
    cluster.ok("touch", *(f"/d/{name}" for name in names))
    for name in ("gone", "locked", "mapped", "changed", "removed"):
        write(mount / name, b"before")
    holder, waiter = make_program(mount), make_program(mount)
    holder.do("gone = open('gone', 'r+b', 0); os.unlink('gone')")
    holder.do("f = open('locked', 'r+b'); fcntl.flock(f, fcntl.LOCK_EX)")
    holder.do("fcntl.lockf(f, fcntl.LOCK_EX, 10); fcntl.lockf(f, fcntl.LOCK_UN, 2, 4)")
    holder.do("import mmap; m = open('mapped', 'r+b'); m = mmap.mmap(m.fileno(), 0); m[:2] = b'BE'")
    holder.do("listing = os.scandir('d'); first = [next(listing).name for _ in range(200)]")
    holder.do("[os.unlink('d/' + name) for name in first]")
    waiter.begin("f = open('locked', 'r+b'); fcntl.flock(f, fcntl.LOCK_SH)")
    wait_until(lambda: len(cluster.json("locks")) == 4, "it is queued")
    assert os.stat(mount / "changed").st_size == os.stat(mount / "removed").st_size == 6
    sessions = {session["id"] for session in cluster.json("sessions")}

    restart(mount)
    holder.do("m.flush()")
    restart(mount)
    holder.do("gone.write(b'BE'); os.fsync(gone.fileno())")
    holder.do("assert os.pread(gone.fileno(), 9, 0) == b'BEfore'; gone.close()")
    holder.do("m[2:4] = b'FO'; m.flush(); m.close()")
    assert read(other_mount / "mapped") == b"BEFOre"
    holder.do(f"assert len(set(first + [entry.name for entry in listing])) == {len(names)}")
    write(other_mount / "changed", b"afterwards")
    os.unlink(other_mount / "removed")
    wait_until(lambda: os.stat(mount / "changed").st_size == 10 and
               not os.path.exists(mount / "removed"), "the kernel's caches are invalidated")
    assert is_locked(other_mount / "locked", fcntl.flock)
    assert is_locked(other_mount / "locked", fcntl.lockf)
    assert len(cluster.json("locks")) == 4
    holder.do("f.close()")
    waiter.wait()
    waiter.do("f.close()")
    wait_until(lambda: not cluster.json("locks") and open_files(cluster) == 0, "nothing has leaked")
    assert sessions <= {session["id"] for session in cluster.json("sessions")}


@both_ways
def test_busy_programs_see_each_change_once(cluster, mount, other_mount, restart):
    is_done = threading.Event()
    rounds = {}

    def change_names(i):
        os.mkdir(mount / f"d{i}")
        assert errno_of(os.stat, mount / f"d{i}/a") == errno.ENOENT
        os.close(os.open(mount / f"d{i}/a", os.O_CREAT | os.O_EXCL))
        os.link(mount / f"d{i}/a", mount / f"d{i}/b")
        os.rename(mount / f"d{i}/a", mount / f"d{i}/c")
        shutil.rmtree(mount / f"d{i}")

    def lock(i):
        with open(mount / "lock", "r+b") as file:
            fcntl.lockf(file, fcntl.LOCK_EX)
            fcntl.lockf(file, fcntl.LOCK_UN)

    def append(i):
        fd = os.open(mount / "log", os.O_WRONLY | os.O_APPEND | os.O_DSYNC)
        errors = {errno_of(os.write, fd, b"%07d\n" % i), errno_of(os.close, fd)} - {0}
        assert errors <= ({errno.EIO} if restart is crash else set())
        if not errors:
            acknowledged.append(i)

    def overwrite(i):
        with open(mount / "large", "r+b", 0) as file:
            for _ in range(8):
                os.pwrite(file.fileno(), bytes(1 << 20), 0)

    def repeat(step):
        rounds[step] = 0
        while not is_done.is_set():
            step(rounds[step])
            rounds[step] += 1

    def wait_for_progress():
        before = dict(rounds)
        wait_until(lambda: any(worker.done() for worker in workers) or
                   all(rounds.get(step, 0) > before.get(step, 0) + 1 for step in steps), "progress")

    acknowledged, steps = [], [change_names, lock, append] + [overwrite] * (restart is upgrade)
    write(mount / "large", b"")
    write(mount / "lock", b"")
    write(mount / "log", b"")
    with ThreadPoolExecutor(len(steps)) as pool:
        workers = [pool.submit(repeat, step) for step in steps]
        try:
            for _ in range(5):
                wait_for_progress()
                restart(mount)
        finally:
            is_done.set()
        for worker in workers:
            worker.result()
    logged = [int(line) for line in read(other_mount / "log").split()]
    assert logged == sorted(set(logged)) and set(acknowledged) <= set(logged)
    assert sorted(os.listdir(other_mount.path)) == ["large", "lock", "log"]
    wait_until(lambda: not cluster.json("locks") and open_files(cluster) == 0, "nothing has leaked")


def test_a_change_whose_reply_was_lost_is_not_repeated(make_cluster, make_mount,
                                                       make_program):
    cluster = make_cluster(servers=0)
    with contextlib.closing(Link(cluster.master.addr)) as link:
        mounted = make_mount(cluster, "--master", link.addr)
        program = make_program(mounted)
        for line, listed in (("os.mkdir('a')", ["a"]), ("os.rmdir('a')", []),
                             ("open('f', 'x').close()", ["f"])):
            link.delay_s = 0.2
            program.begin(line)
            wait_until(lambda: cluster.ok("ls", "/").lines == listed, "the master has applied it")
            link.delay_s = 0
            before = count(mounted, "daemon_restarted")
            kill_daemon(mounted)
            program.wait()
            wait_until(lambda: count(mounted, "daemon_restarted") > before, "it is logged")
        wait_until(lambda: open_files(cluster) == 0, "the first open has not leaked")
        mounted.proc.terminate()
        assert mounted.proc.wait(60 * SLOW) == 0


def test_unsynced_writes_fail_their_descriptors(make_cluster, make_mount, make_program,
                                                monkeypatch):
    cluster = make_cluster(servers=1, master_options=PATIENT)
    monkeypatch.setenv("ASAN_OPTIONS", "handle_segv=0", prepend=":")  # the test sends SIGSEGV
    mounted = make_mount(cluster)
    write(mounted / "dirty", b"before")
    program = make_program(mounted)
    program.do("dirty, reader = os.open('dirty', os.O_RDWR), os.open('dirty', os.O_RDONLY)")
    program.do("clean = os.open('clean', os.O_RDWR | os.O_CREAT); os.write(clean, b'1')")
    program.do("os.fsync(clean)")
    program.do(FAILS)
    cluster.servers[0].signal(signal.SIGSTOP)
    try:
        program.do("os.write(dirty, b'BE')")
        kill_daemon(mounted, signal.SIGSEGV)
        wait_until(lambda: count(mounted, "writes_lost") == 1, "the loss is logged")
    finally:
        os.kill(cluster.servers[0].pid, signal.SIGCONT)
    wait_until(lambda: count(mounted, "daemon_restarted"), "a new daemon serves")
    upgrade(mounted)
    for call in ("os.write(dirty, b'x')", "os.fsync(dirty)", "os.close(dirty)"):
        program.do(f"assert fails(lambda: {call}) == {errno.EIO}")
    program.do("assert os.read(reader, 9) in (b'before', b'BEfore')")
    program.do("os.write(clean, b'2'); os.close(clean)")
    write(mounted / "dirty", b"after")
    assert cluster.get_bytes("/dirty") + cluster.get_bytes("/clean") == b"after12"


def test_a_crash_during_a_failover_keeps_the_locks(cluster, mount, make_program):
    program = make_program(mount)
    program.do("f = open('f', 'w+b', 0); fcntl.flock(f, fcntl.LOCK_EX); os.unlink('f')")
    cluster.master.kill()
    kill_daemon(mount)
    cluster.master.restart()
    program.do("f.write(b'data'); os.fsync(f.fileno())")
    assert len(cluster.json("locks")) == 1


def test_a_daemon_that_is_killed_in_an_invalidation_is_replaced(make_cluster,
                                                                make_mount):
    """Or, if its supervisor is killed, it exits and its callers fail."""
    cluster = make_cluster(servers=1, master_options=PATIENT)
    mounted = make_mount(cluster, "-o", "http=127.0.0.1:0,cache_shared")
    writer = make_mount(cluster)
    write(writer / "f", b"data" * 5000)
    for kills_supervisor in (False, True):
        daemon = mounted.daemon_pid()
        fd = os.open(mounted / "f", os.O_RDONLY)
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
        with ThreadPoolExecutor() as pool:
            cluster.servers[0].signal(signal.SIGSTOP)
            try:
                reading = pool.submit(errno_of, os.pread, fd, 4, 0)
                wait_until(lambda: has_unread_bytes(cluster.servers[0]), "the page is locked")
                wait_until(lambda: os.truncate(writer / "f", os.stat(writer / "f").st_size + 1) or
                           "D" in states(daemon), "an invalidation waits for it")
                if kills_supervisor:
                    mounted.kill()
                    assert reading.result(60 * SLOW) != 0
                else:
                    crash(mounted)
            finally:
                os.kill(cluster.servers[0].pid, signal.SIGCONT)
            assert kills_supervisor or reading.result(60 * SLOW) == 0
        errno_of(os.close, fd)
        wait_until(lambda: states(daemon) <= {"Z"}, "the daemon has exited")


def test_the_metrics_port_and_a_renamed_root_are_kept(cluster, make_mount):
    cluster.ok("mkdir", "/old")
    cluster.put_bytes(b"data", "/old/f")
    mounted = make_mount(cluster, "-o", "http=127.0.0.1:0", "gfs:/old")
    addr = wait_until(lambda: read(mounted.log_path).partition(b"http on ")[2].split(), "a port")[0]
    cluster.ok("mv", "/old", "/new")
    upgrade(mounted)
    assert read(mounted / "f") == b"data"
    with urllib.request.urlopen(f"http://{addr.decode()}/healthz") as reply:
        assert reply.read() == b"ok\n"
    assert [session["pid"] for session in cluster.json("sessions")] == [mounted.proc.pid]
    mounted.proc.terminate()
    assert mounted.proc.wait(60 * SLOW) == 0 and not is_mounted(mounted.path)
    assert cluster.json("sessions") == []


def is_healthy(addr):
    with contextlib.suppress(OSError), urllib.request.urlopen(f"http://{addr}/healthz") as reply:
        return reply.read() == b"ok\n"
    return False


def test_a_new_daemon_reports_a_taken_metrics_port_and_gets_it_later(cluster, make_mount):
    mounted = make_mount(cluster, "-o", "http=127.0.0.1:0")
    addr = wait_until(lambda: read(mounted.log_path).partition(b"http on ")[2].split(), "a port")[0]
    os.statvfs(mounted.path)
    daemon = mounted.daemon_pid()
    mounted.may_crash = True
    mounted.proc.send_signal(signal.SIGSTOP)
    try:
        os.kill(daemon, signal.SIGKILL)
        wait_until(lambda: states(daemon) <= {"Z"} and
                   len(os.listdir(f"/proc/{daemon}/task")) == 1, "all its threads have exited")
        taken = socket.create_server(("127.0.0.1", int(addr.split(b":")[1])))
    finally:
        mounted.proc.send_signal(signal.SIGCONT)
    with taken:
        line = b'event=http_unavailable why="Address already in use"'
        wait_until(lambda: line in read(mounted.log_path), "the new daemon reports it")
    wait_until(lambda: is_healthy(addr.decode()), "the port is served again")
    assert count(mounted, "http_unavailable") == 1


def test_a_program_that_cannot_start_leaves_the_mount_and_ends_a_crash_loop(
        make_cluster, make_mount, folder, no_credentials, monkeypatch):
    """Each daemon looks for a credential, so a bad one keeps it from starting."""
    cluster = make_cluster(servers=0)
    monkeypatch.setenv("HOME", folder)
    monkeypatch.delenv("GFS_CREDENTIAL", raising=False)
    mounted = make_mount(cluster)
    os.mkdir(mounted / "d")
    daemon = mounted.daemon_pid()
    os.mkdir(folder + "/.gfs")
    write(folder + "/.gfs/credential", b"nonsense")
    done = run_upgrade(mounted.path)
    assert done.returncode == 1 and "failed to start" in done.stderr and "credential" in done.stderr
    assert mounted.daemon_pid() == daemon and os.listdir(mounted.path) == ["d"]
    assert "no cluster is mounted there" in run_upgrade(folder).stderr

    kill_daemon(mounted)
    mounted.was_killed = True
    assert errno_of(os.listdir, mounted.path) == errno.ENOTCONN
    assert mounted.proc.wait(60 * SLOW) == 1 and count(mounted, "mount_failed") == 1
    assert is_mounted(mounted.path) and "no supervisor" in run_upgrade(mounted.path).stderr


@pytest.mark.root
def test_auto_unmount_follows_the_supervisor(make_cluster, make_mount):
    mounted = make_mount(make_cluster(servers=0), "-o", "auto_unmount")
    crash(mounted)
    assert os.listdir(mounted.path) == []
    mounted.kill()
    wait_until(lambda: not is_mounted(mounted.path), "it is unmounted")


@pytest.mark.root
def test_only_its_owner_and_root_upgrade_a_users_mount(make_cluster, folder, no_credentials):
    cluster = make_cluster(servers=0)
    cluster.ok("chmod", "777", "/")
    said = in_private_machine(cluster.master.addr, folder, """
        cp "$GFS_MOUNT" /run
        cd /run
        mkdir m
        chown 65534 m
        as() { id=$1; shift; HOME=/run setpriv --reuid $id --regid $id --clear-groups "$@"; }
        as 65534 ./gfs-mount -o connect_timeout=2m "gfs://$ADDR/" m
        as 65534 mkdir m/d
        status as 1 ./gfs-mount --upgrade m
        as 65534 ./gfs-mount --upgrade m
        "$GFS_MOUNT" --upgrade m
        as 65534 ls m""")
    assert said == ["gfs-mount: cannot upgrade m: only root or the user who mounted it may",
                    "status 1", "d"]


@pytest.mark.parametrize("change, is_applied", [
    ("os.ftruncate(f, 0)", lambda st: st.st_size == 0),
    ("os.fchmod(f, 0o666)", lambda st: st.st_mode & 0o777 == 0o666),
    ("fails(lambda: os.posix_fallocate(f, 0, 99))", lambda st: st.st_size == 99),
], ids=["truncate", "chmod", "fallocate"])
def test_a_resent_change_does_not_undo_a_later_one(make_cluster, make_mount, make_program, change,
                                                   is_applied):
    cluster = make_cluster(servers=1, master_options=PATIENT)
    other = make_mount(cluster)
    write(other / "f", b"before")
    with contextlib.closing(Link(cluster.master.addr)) as link:
        mounted = make_mount(cluster, "--master", link.addr)
        program = make_program(mounted)
        program.do(f"{FAILS}; f = os.open('f', os.O_RDWR)")
        link.delay_s = 0.2
        program.begin(change)
        wait_until(lambda: is_applied(os.stat(other / "f")), "the master has applied it")
        link.cut()
        write(other / "f", b"later")
        os.chmod(other / "f", 0o600)
        kill_daemon(mounted)
        link.delay_s = 0
        link.mend()
        program.wait()
        program.do("assert open('f').read() == 'later' and os.stat('f').st_mode & 0o777 == 0o600")
        assert read(other / "f") == b"later"
        mounted.proc.terminate()
        assert mounted.proc.wait(60 * SLOW) == 0


@pytest.mark.parametrize("waiting", ["os.rename('d/new', 'f')", "os.rename('d', 'e')",
                                     "os.fsync(root)", "fcntl.flock(lock, fcntl.LOCK_UN)"])
def test_a_file_that_is_lost_after_its_close_is_not_published(make_cluster, make_mount,
                                                              make_program, waiting):
    cluster = make_cluster(servers=1, master_options=PATIENT)
    mounted = make_mount(cluster, "-o", "async_close")
    program = make_program(mounted)
    program.do(f"{FAILS}; os.mkdir('d'); root = os.open('.', 0); lock = open('lock', 'w')")
    program.do("f = open('f', 'w'); f.write('old'); f.close(); os.fsync(root)")
    program.do("fcntl.flock(lock, fcntl.LOCK_EX)")
    cluster.servers[0].signal(signal.SIGSTOP)
    try:
        program.do("f = open('d/new', 'w'); f.write('lost'); f.close()")
        program.begin(f"assert fails(lambda: {waiting}) == {errno.EIO}")
        kill_daemon(mounted)
        wait_until(lambda: count(mounted, "writes_lost") == 1, "the loss is logged")
    finally:
        os.kill(cluster.servers[0].pid, signal.SIGCONT)
    program.wait()
    program.do("fails(lambda: os.fsync(root)); os.fsync(root)")
    wait_until(lambda: count(mounted, "daemon_restarted"), "a new daemon serves")
    upgrade(mounted)
    assert errno_of(os.rename, mounted / "d/new", mounted / "f") == errno.EIO
    os.rename(mounted / "f", mounted / "old")
    write(mounted / "d/new", b"new")
    os.rename(mounted / "d/new", mounted / "f")
    assert cluster.get_bytes("/old") + cluster.get_bytes("/f") == b"oldnew"


@pytest.mark.parametrize("restarts", [0, 1])
@pytest.mark.parametrize("call", ["os.fsync(root)", "os.fsync(os.open('d/new', 0))",
                                  "os.rename('d', 'e')", "fcntl.flock(lock, fcntl.LOCK_UN)"])
def test_a_loss_is_reported_to_the_writer_although_others_have_seen_it(make_cluster, make_mount,
                                                                       make_program, call, restarts):
    cluster = make_cluster(servers=1, master_options=PATIENT)
    mounted = make_mount(cluster, "-o", "async_close")
    writer, other = make_program(mounted), make_program(mounted)
    writer.do(f"{FAILS}; os.mkdir('d'); root = os.open('.', 0); lock = open('lock', 'w')")
    writer.do("fcntl.flock(lock, fcntl.LOCK_EX)")
    other.do(f"{FAILS}; root = os.open('.', 0); open('kept', 'w').write('x'); os.fsync(root)")
    cluster.servers[0].signal(signal.SIGSTOP)
    try:
        writer.do("f = open('d/new', 'w'); f.write('lost'); f.close()")
        kill_daemon(mounted)
        wait_until(lambda: count(mounted, "writes_lost") == 1, "the loss is logged")
    finally:
        os.kill(cluster.servers[0].pid, signal.SIGCONT)
    other.do(f"assert fails(lambda: os.fsync(root)) == {errno.EIO}; os.fsync(root)")
    other.do(f"assert fails(lambda: os.fsync(os.open('d/new', 0))) == {errno.EIO}")
    for _ in range(restarts):
        crash(mounted)
    writer.do(f"import concurrent.futures as c; call = lambda: {call}")
    writer.do(f"assert c.ThreadPoolExecutor().submit(fails, call).result() == {errno.EIO}")
    writer.do("os.fsync(root)")


def test_a_file_whose_sync_fails_after_its_close_is_not_published(make_cluster, make_mount,
                                                                  make_program):
    cluster = make_cluster(servers=1, master_options=PATIENT)
    cluster.ok("mkdir", "/d")
    mounted = make_mount(cluster, "-o", "async_close", "gfs:/d")
    program = make_program(mounted)
    program.do("f = open('new', 'wb', 0); f.write(b'x'); os.fsync(f.fileno())")
    cluster.servers[0].signal(signal.SIGSTOP)
    try:
        program.do("f.write(bytes(2000)); f.close()")
        cluster.ok("policy", "set", "/d", "quota_bytes=1K")
    finally:
        os.kill(cluster.servers[0].pid, signal.SIGCONT)
    assert errno_of(os.rename, mounted / "new", mounted / "f") == errno.EIO
    os.unlink(mounted / "new")


def test_sigterm_unmounts_only_its_own_mount_wherever_that_is(make_cluster, folder):
    cluster = make_cluster(servers=0)
    os.mkdir(folder + "/a")
    mounts = []
    try:
        mounts.append(old := Mount(cluster.master.addr, folder + "/a/m", []).wait_mounted())
        fd = os.open(old.path, os.O_RDONLY)
        subprocess.run(["fusermount3", "-u", "-z", old.path], check=True)
        os.rmdir(old.path)
        mounts.append(new := Mount(cluster.master.addr, old.path, []).wait_mounted())
        os.statvfs(new.path)
        old.proc.terminate()
        assert old.proc.wait(60 * SLOW) == 0 and is_mounted(new.path)
        errno_of(os.close, fd)
        os.rename(folder + "/a", folder + "/b c")
        new.path = folder + "/b c/m"
        new.proc.terminate()
        assert new.proc.wait(60 * SLOW) == 0 and os.listdir(new.path) == []
    finally:
        for mounted in mounts:
            mounted.finish()


def test_a_daemon_that_is_killed_while_it_takes_over_is_replaced(make_cluster, make_mount,
                                                                 make_program):
    """It waits for the fence. A traced thread delays its exit, as one in an invalidation does."""
    cluster = make_cluster(servers=1, master_options=PATIENT)
    mounted = make_mount(cluster)
    program = make_program(mounted)
    program.do("f = open('f', 'wb', 0); f.write(b'1'); os.fsync(f.fileno())")
    with contextlib.ExitStack() as cleanup:
        cluster.servers[0].signal(signal.SIGSTOP)
        cleanup.callback(os.kill, cluster.servers[0].pid, signal.SIGCONT)
        program.do("f.write(b'2')")
        kill_daemon(mounted)
        wait_until(lambda: count(mounted, "writes_lost"), "the successor takes over")
        daemon = mounted.daemon_pid()
        thread = int(os.listdir(f"/proc/{daemon}/task")[1])
        assert ctypes.CDLL(None).ptrace(PTRACE_SEIZE, thread, None, None) == 0
        cleanup.callback(os.waitpid, thread, 0)
        os.kill(daemon, signal.SIGKILL)
        wait_until(lambda: count(mounted, "daemon_crashed") == 2, "the supervisor has noticed")
    assert os.listdir(mounted.path) == ["f"]


def test_an_upgrade_refuses_the_credential_of_another_user(authority, make_cluster, make_mount,
                                                           folder):
    cluster = make_cluster(servers=0, **credentials(authority))
    path = shutil.copy(authority.user("ann", "--groups", "admin"), folder + "/credential")
    mounted = make_mount(cluster, "--credential", path)
    os.statvfs(mounted.path)
    upgrade(mounted)
    shutil.copy(authority.user("eve", "--groups", "admin"), path)
    done = run_upgrade(mounted.path)
    assert done.returncode == 1 and "belongs to 'ann'" in done.stderr
    assert os.listdir(mounted.path) == []
