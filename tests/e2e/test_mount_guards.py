"""What a mount does so that its users need not remember to."""
# flake8: noqa: F811

import ctypes
import errno
import fcntl
import glob
import mmap
import os
import resource
import shutil
import stat
import subprocess
import time

import pytest

from authority import credentials
from daemon import BIN
from data_model import LIBC, opened
from mounts import Mount, is_mounted, read, write
from test_masters_once import group  # noqa: F401
from test_mount_restart import crash, upgrade
from waiting import wait_until

pytestmark = pytest.mark.fuse

AT_FDCWD = -100
NOBODY = 65534


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(servers=1, master_options=["--min-replicas", "1"])


def sent(fd, folder):
    """As far as the size goes that the kernel has cached."""
    with opened(f"{folder}/sent", os.O_WRONLY | os.O_CREAT | os.O_TRUNC) as out:
        os.sendfile(out, fd, 0, 1 << 20)
    return read(f"{folder}/sent")


def cached_pages(fd):
    """The system call cachestat."""
    counts = (ctypes.c_uint64 * 5)()
    assert LIBC.syscall(451, fd, (ctypes.c_uint64 * 2)(), counts, 0) == 0
    return counts[0]


def test_a_lock_gives_the_kernel_the_size(mount, other_mount, folder):
    write(mount / "f", b"a")
    with opened(mount / "f", os.O_RDONLY) as fd:
        for number in range(1, 20):
            data = bytes([number]) * (number * 7919 % 20000)
            write(other_mount / "f", data)
            fcntl.flock(fd, fcntl.LOCK_SH)
            assert sent(fd, folder) == data
            fcntl.flock(fd, fcntl.LOCK_UN)


@pytest.mark.root
def test_callers_of_another_pid_namespace_bypass_the_page_cache(no_credentials, cluster, mount, folder):
    write(mount / "f", b"a" * 5000)
    with opened(mount / "f", os.O_RDONLY) as fd:
        assert os.read(fd, 9000) == b"a" * 5000 and cached_pages(fd) == 2
    boxed = Mount(cluster.master.addr, f"{folder}/boxed", ["-o", "allow_other"],
                  prefix=["unshare", "--pid", "--fork", "--kill-child"])
    try:
        with opened(boxed.wait_mounted() / "f", os.O_RDWR) as fd:
            assert os.read(fd, 9000) == b"a" * 5000 and cached_pages(fd) == 0
            with mmap.mmap(fd, 5000) as shared:
                assert shared[:2] == b"aa"
                os.pwrite(fd, b"b", 0)
                shared[1:2] = b"c"
                assert shared[:3] == os.pread(fd, 3, 0) == b"bca"
            os.write(fd, b"d")
        assert read(mount / "f") == b"bc" + b"a" * 4998 + b"d"

        os.chmod(boxed / "f", 0o4777)
        subprocess.run(["sh", "-c", "echo 1<>f"], cwd=boxed.path, user=NOBODY, check=True)
        assert stat.S_IMODE(os.stat(mount / "f").st_mode) == 0o777
    finally:
        assert boxed.finish() == 0


def test_an_async_mount_cannot_be_exported(cluster, make_mount):
    handle = ctypes.create_string_buffer(b"\x80", 136)
    for option, code in (("async_close", 0), ("async", errno.EOPNOTSUPP)):
        path = make_mount(cluster, "-o", option).path.encode()
        os.stat(path)  # the kernel knows whether it may export only after the mount's first reply
        failed = LIBC.name_to_handle_at(AT_FDCWD, path, handle, ctypes.byref(ctypes.c_int()), 0)
        assert (ctypes.get_errno() if failed else 0) == code


def test_exclusive_mounts_do_not_nest(cluster, make_mount, folder):
    cluster.ok("mkdir", "-p", "/a/b/c/d", "/a/beside")
    middle = make_mount(cluster, "-o", "exclusive", "gfs:/a/b")
    make_mount(cluster, "-o", "exclusive", "gfs:/a/beside")
    for number, path in enumerate(("/a/b/c/d", "/")):
        refused = Mount(cluster.master.addr, f"{folder}/refused{number}",
                        ["-o", "exclusive", f"gfs:{path}"])
        wait_until(lambda: is_mounted(refused.path) or refused.proc.poll() is not None, "it ends")
        assert refused.finish() == 1
        assert f"has a directory above or below {path} exclusively" in refused.log()
        cluster.master.restart()
    assert middle.finish() == 0
    make_mount(cluster, "-o", "exclusive", "gfs:/a/b/c/d")


def test_no_lock_is_granted_while_a_session_may_outlast_a_restore(make_cluster, make_mount):
    timeout_s = 8
    cluster = make_cluster(servers=1, master_options=["--session-timeout-ms", f"{timeout_s}000"])
    cluster.ok("touch", "/f")
    backup = cluster.ok("backup", cluster.folder).text.strip()
    cluster.master.kill()
    shutil.rmtree(cluster.master.data)
    subprocess.run([f"{BIN}/gfs-master", "--data", cluster.master.data, "--restore", backup],
                   check=True)
    began = time.monotonic()
    cluster.master.start()
    cluster.wait_servers_up(1)
    with opened(make_mount(cluster) / "f", os.O_RDONLY) as fd:
        fcntl.flock(fd, fcntl.LOCK_EX)
    assert time.monotonic() - began >= timeout_s


def test_mounting_fails_at_the_limit_on_sessions(cluster, mount, folder):
    cluster.ok("set", "sessions_max", "1")
    refused = Mount(cluster.master.addr, f"{folder}/refused", ["-o", "connect_timeout=10s"])
    wait_until(lambda: is_mounted(refused.path) or refused.proc.poll() is not None, "it decides")
    assert refused.finish() == 1 and "sessions_max" in refused.log()


def test_the_daemon_raises_its_limit_on_open_files(cluster, folder):
    low = Mount(cluster.master.addr, f"{folder}/low", [], prefix=["prlimit", "--nofile=100:200"])
    try:
        daemon = low.wait_mounted().daemon_pid()
        assert resource.prlimit(daemon, resource.RLIMIT_NOFILE) == (200, 200)
    finally:
        assert low.finish() == 0


# ---- a successor has all that its predecessor knew ----


def test_removed_fifos_and_directories_outlast_the_daemon(mount):
    os.mkfifo(mount / "p", 0o600)
    os.mkdir(mount / "d")
    with opened(mount / "p", os.O_RDWR) as fifo, opened(mount / "d", os.O_RDONLY) as directory:
        os.chmod(mount / "d", 0o705)
        os.unlink(mount / "p")
        os.rmdir(mount / "d")
        for replace in (upgrade, crash):
            replace(mount)
            shown = subprocess.run(["stat", "-L", "--cached=never", "-c", "%A %h",
                                    f"/dev/fd/{fifo}", f"/dev/fd/{directory}"],
                                   pass_fds=[fifo, directory], capture_output=True, check=True)
            assert shown.stdout == b"prw------- 0\ndrwx---r-x 0\n"


def test_a_mount_may_cover_its_credential(authority, make_cluster, folder):
    cluster = make_cluster(servers=0, **credentials(authority))
    home = f"{folder}/home"
    credential = authority.user("ann", "--groups", "admin")
    script = f'mkdir "$HOME/.gfs"; cp {credential} "$HOME/.gfs/credential"; exec "$@"'
    prefix = ["env", "-u", "GFS_CREDENTIAL", f"HOME={home}", "sh", "-ec", script, "-"]
    covering = Mount(cluster.master.addr, home, [], prefix=prefix)
    try:
        for replace in (upgrade, crash):
            replace(covering.wait_mounted())
            assert os.listdir(home) == []
    finally:
        assert covering.finish() == 0


def test_a_successor_knows_the_masters_that_the_mount_has_learned(group, folder):
    first = group.wait_leader()
    mount = Mount(first.addr, f"{folder}/mount", [])
    try:
        state, = (path for path in glob.glob(f"/proc/{mount.wait_mounted().proc.pid}/fd/*")
                  if "gfs-mount-state" in os.readlink(path))
        others = [daemon.addr.encode() for daemon in group.masters if daemon is not first]
        wait_until(lambda: os.statvfs(mount.path) and all(addr in read(state) for addr in others),
                   "the mount has learned of the others")
        first.kill()
        for replace in (crash, upgrade):
            replace(mount)
            assert os.listdir(mount.path) == []
    finally:
        assert mount.finish() == 0
