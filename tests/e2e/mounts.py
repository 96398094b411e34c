"""gfs-mount under test. Tests that use its fixtures are marked `fuse`."""

import contextlib
import os
import re
import subprocess
import types

import pytest

from daemon import BIN, last_words, tail, wait_logged
from stacks import programs, stacks
from waiting import SLOW, wait_until

MOUNT_BIN = os.environ.get("MOUNT_BIN", BIN)  # make test-tsan-mount sanitizes only gfs-mount


def is_mounted(path):
    """Without touching the mount, which may hang."""
    with open("/proc/self/mounts") as mounts:
        return any(line.split()[1] == path for line in mounts)


def own_root_directory(cluster):
    """On a mount, an ordinary user cannot write to the / of a new cluster."""
    if os.geteuid() != 0:
        cluster.ok("chown", f"{os.geteuid()}:{os.getegid()}", "/")


def signal_servers(cluster, signo):
    for server in cluster.servers:
        server.signal(signo)


class Mount:
    """One process in the foreground; its log is beside the mount point."""

    def __init__(self, master, path, args, prefix=()):
        self.path = path
        self._log_path = path + ".log"
        os.mkdir(path)
        argv = [*prefix, os.path.join(MOUNT_BIN, "gfs-mount"), "--master", master, "-f",
                "-o", "connect_timeout=2m", *args, path]
        with open(self._log_path, "wb") as log:
            self.proc = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.was_killed = False
        self.may_crash = False

    def __truediv__(self, name):
        return os.path.join(self.path, name)

    @property
    def log_path(self):
        wait_logged(self.proc)
        for pid in self.daemon_pids():
            wait_logged(types.SimpleNamespace(pid=pid, poll=self.proc.poll))
        return self._log_path

    def log(self):
        return tail(self.log_path, 60)

    def http(self):
        return re.search(r"http on (\S+)", read(self.log_path).decode())[1]

    def wait_mounted(self):
        wait_until(lambda: is_mounted(self.path) or self.proc.poll() is not None, "it is mounted")
        assert self.proc.poll() is None, self.log()
        return self

    def daemon_pids(self):
        """`proc` is their supervisor. The last one is the newest."""
        pid, found = self.proc.pid, []
        with contextlib.suppress(OSError):
            for child in map(int, read(f"/proc/{pid}/task/{pid}/children").split()):
                if b"(gfs-mount)" in read(f"/proc/{child}/stat"):
                    found.append(child)
        return found

    def daemon_pid(self):
        return wait_until(self.daemon_pids, "it has a daemon")[-1]

    def kill(self):
        self.was_killed = True
        self.proc.kill()
        self.proc.wait()

    def finish(self):
        """Unmounts; returns the exit status of the process."""
        subprocess.run(["fusermount3", "-u", "-z", "-q", self.path], check=False)
        try:
            return self.proc.wait(60 * SLOW)
        except subprocess.TimeoutExpired:
            print(stacks(programs(self.proc.pid)))
            self.proc.kill()
            return self.proc.wait()


@pytest.fixture
def make_mount(folder, make_cluster):
    """make_mount(cluster, *args) -> a Mount. It ends before the clusters do, and must end well."""
    mounts = []

    def make(cluster, *args):
        if not mounts:
            own_root_directory(cluster)
        mounts.append(Mount(cluster.master.addr, os.path.join(folder, f"mount{len(mounts)}"), args))
        return mounts[-1].wait_mounted()

    yield make
    codes = [mount.finish() for mount in mounts]
    for mount, code in zip(mounts, codes):
        print(f"--- {mount.path} ({code})\n{mount.log()}")
        # A report counts even if the daemon was restarted, or was meant to be killed.
        assert not re.search(rb"Sanitizer|runtime error:", read(mount.log_path)), \
            last_words(mount.log_path)
    assert all(code == 0 or mount.was_killed for mount, code in zip(mounts, codes)), codes
    assert all(mount.may_crash or b"=daemon_crashed" not in read(mount.log_path)
               for mount in mounts)


@pytest.fixture
def mount(cluster, make_mount):
    return make_mount(cluster)


@pytest.fixture
def other_mount(cluster, make_mount):
    """A second mount of the same cluster, as on another machine. So that tests cover both ways of
    reading a shared file, only this one uses the page cache for those."""
    return make_mount(cluster, "-o", "cache_shared")


def read(path):
    with open(path, "rb") as file:
        return file.read()


def write(path, data):
    with open(path, "wb") as file:
        file.write(data)
