"""What a mount refuses once it has lost its locks with its session."""

import errno
import os
import signal
import subprocess
import sys

import pytest

from daemon import freeze
from mounts import Mount, is_mounted, read, write
from waiting import SLOW, wait_until

pytestmark = pytest.mark.fuse

CHANGES = ("echo lost >count", "echo lost >>count", "touch new", "mv count moved", "rm count",
           "mkdir d", "chmod 0 count", "sh -c 'sh -c \"rm count\" 9>&-; exit $?'")


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(servers=1, master_options=["--min-replicas", "1",
                                                   "--session-timeout-ms", "600000"])


def evict(cluster, mount):
    session, = (row["id"] for row in cluster.json("sessions") if row["name"] == mount.path)
    cluster.ok("sessions", "evict", session)
    wait_until(lambda: session not in str(cluster.json("sessions")), "it has ended")


def crash_daemon(mount):
    mount.may_crash = True
    pid = mount.daemon_pid()
    os.kill(pid, signal.SIGKILL)
    wait_until(lambda: mount.daemon_pid() != pid, "it has a new daemon")
    wait_until(lambda: subprocess.run(["ls", mount.path], check=False).returncode == 0, "it serves")


class Shell:
    def __init__(self, mount, *prefix):
        self.proc = subprocess.Popen([*prefix, "sh"], cwd=mount.path, text=True, bufsize=1,
                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def __enter__(self):
        assert self.does("true")
        return self

    def __exit__(self, *error):
        self.proc.communicate(timeout=60 * SLOW)

    def does(self, line):
        self.proc.stdin.write(f"{line}\necho $?\n")
        return self.proc.stdout.readline() == "0\n"


@pytest.mark.parametrize("restarts", [False, True])
def test_a_script_that_has_lost_its_lock_changes_nothing(cluster, mount, restarts):
    write(mount / "count", b"0")
    with Shell(mount) as holder, Shell(mount) as former:
        assert holder.does("exec 9>lock && flock 9")
        assert former.does("exec 9>released && flock 9 && flock -u 9")
        evict(cluster, mount)
        if restarts:
            crash_daemon(mount)
        for change in CHANGES:
            assert not holder.does(change), change
        assert holder.does("test $(cat count) = 0")
        assert former.does("echo 1 >count")
        with Shell(mount, "flock", "lock") as successor:
            assert successor.does("echo 2 >count")
        assert "has lost its lock" in mount.log()
        assert holder.does("exec 9>&-; echo 3 >count")
    assert cluster.ok("ls", "/").lines == ["count", "lock", "released"]


def test_a_change_that_was_waiting_is_not_repeated_in_the_next_session(cluster, mount):
    write(mount / "new", b"lost")
    with Shell(mount, "flock", "-o", "lock") as holder:
        daemon = mount.daemon_pid()
        freeze(daemon)
        try:
            holder.proc.stdin.write("mv new count\n")
            evict(cluster, mount)
        finally:
            os.kill(daemon, signal.SIGCONT)
        assert holder.does("test -e new")
    assert not cluster.exists("/count")


def test_a_daemon_and_the_holder_of_a_range_fail_too(cluster, mount):
    daemon = ("import fcntl, os, sys; fd = os.open('pid', os.O_CREAT | os.O_RDWR)\n"
              "fcntl.flock(fd, fcntl.LOCK_EX); os.set_inheritable(fd, True)\n"
              "os.fork() or os.execvp('sh', ['sh'])")
    ranges = ("import fcntl, os; fd = os.open('db', os.O_CREAT | os.O_RDWR)\n"
              "fcntl.lockf(fd, fcntl.LOCK_EX, 2); fcntl.lockf(fd, fcntl.LOCK_UN, %d)\n"
              "os.system('sh')")
    with Shell(mount, sys.executable, "-c", daemon) as orphan, \
            Shell(mount, sys.executable, "-c", ranges % 2) as former, \
            Shell(mount, sys.executable, "-c", ranges % 1) as holder:
        orphan.proc.wait()
        evict(cluster, mount)
        assert not orphan.does("touch f") and not holder.does("touch f")
        assert former.does("touch f")


def refuses_exclusive(cluster, path):
    mount = Mount(cluster.master.addr, path, ["-o", "exclusive", "gfs:/d"])
    wait_until(lambda: is_mounted(path) or mount.proc.poll() is not None, "it has decided")
    return mount.finish() == 1 and "another mount has /d exclusively" in mount.log()


def test_one_exclusive_mount_at_a_time_makes_changes(cluster, make_mount, folder):
    cluster.ok("mkdir", "/d")
    cluster.ok("chmod", "777", "/d")
    first = make_mount(cluster, "-o", "exclusive", "gfs:/d")
    write(first / "f", b"first")
    crash_daemon(first)
    cluster.master.restart()
    assert refuses_exclusive(cluster, f"{folder}/refused")

    evict(cluster, first)
    second = make_mount(cluster, "-o", "exclusive", "gfs:/d")
    for change in (lambda: write(first / "f", b"lost"), lambda: os.unlink(first / "f")):
        with pytest.raises(OSError) as error:
            change()
        assert error.value.errno == errno.EIO
    write(second / "f", b"second")
    assert read(first / "f") == b"second"

    assert second.finish() == 0
    write(first / "f", b"again")
    assert [lock["path"] for lock in cluster.json("locks")] == ["/d"]
    cluster.ok("rm", "-r", "/d")
