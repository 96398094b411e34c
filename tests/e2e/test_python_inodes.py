"""Links, extended attributes, sessions and locks from Python."""

import errno
import fcntl
import io
import os
import signal
import stat
import subprocess
import sys
import threading

import pytest

from daemon import BUILD, ROOT
from waiting import SLOW, wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402
from gfs.fsspec import GFSFileSystem  # noqa: E402

ENV = dict(os.environ, BUILD=BUILD, PYTHONPATH=os.path.join(ROOT, "python"))
TRY_EXCLUSIVE = fcntl.LOCK_EX | fcntl.LOCK_NB
COUNT = """
import sys, gfs
with gfs.connect(sys.argv[1]) as fs:
    for _ in range(10):
        with fs.lock("/counter") as file:
            file.pwrite(b"%5d" % (int(file.read() or 0) + 1), 0)
"""


@pytest.fixture
def cluster(make_cluster):
    made = make_cluster(servers=1)
    made.ok("setgoal", "1", "/")
    return made


@pytest.fixture
def fs(cluster):
    with gfs.connect(cluster.master.addr) as client:
        client.write("/f", b"data")
        yield client


def errno_of(function, *args):
    with pytest.raises(gfs.GfsError) as raised:
        function(*args)
    return raised.value.errno


def has_waiter(cluster):
    return any(lock["state"] == "waiting" for lock in cluster.json("locks"))


def test_links_special_files_and_times(fs):
    fs.mkdir("/d")
    fs.link("/f", "/d/hard")
    fs.symlink("d/../d", "/soft")
    fs.symlink("round", "/round")
    fs.mkfifo("/soft/fifo", 0o600)
    assert (fs.readlink("/soft"), fs.readlink(b"/soft")) == ("d/../d", b"d/../d")
    assert fs.realpath("/soft/./hard") == "/d/hard"
    assert fs.lstat("/d/fifo").st_mode == stat.S_IFIFO | 0o600
    assert fs.stat("/soft").is_symlink and fs.stat("/d/fifo").is_special
    fs.utime("/soft/hard", ns=(-1, 1_000_000_001))
    status = fs.lstat("/f")
    assert (status.st_nlink, status.st_atime_ns, status.st_mtime_ns) == (2, -1, 1_000_000_001)
    fs.utime("/soft", (1.5, 2.5), follow_symlinks=False)
    assert fs.lstat("/soft").st_mtime == 2.5
    assert [errno_of(fs.link, "/d", "/e"), errno_of(fs.symlink, "x", "/f"),
            errno_of(fs.readlink, "/f"), errno_of(fs.realpath, "/round"),
            errno_of(fs.utime, "/round")] == [
        errno.EPERM, errno.EEXIST, errno.EINVAL, errno.ELOOP, errno.ELOOP]


def test_extended_attributes(fs):
    fs.symlink("f", "/link")
    fs.setxattr("/link", "user.a", b"\0\xff")
    fs.setxattr("/f", b"user.empty", b"", os.XATTR_CREATE)
    assert sorted(fs.listxattr("/f")) == ["user.a", "user.empty"]
    assert fs.listxattr("/link", follow_symlinks=False) == []
    assert (fs.getxattr("/f", "user.a"), fs.getxattr("/f", "user.empty")) == (b"\0\xff", b"")
    fs.removexattr("/f", "user.empty")
    assert [errno_of(fs.getxattr, "/f", "user.empty"),
            errno_of(fs.setxattr, "/f", "user.a", b"", os.XATTR_CREATE),
            errno_of(fs.setxattr, "/f", "user.b", b"", os.XATTR_REPLACE),
            errno_of(fs.setxattr, "/f", "user.b", bytes(65537)),
            errno_of(fs.setxattr, "/f", "plain", b"")] == [
        errno.ENODATA, errno.EEXIST, errno.ENODATA, errno.E2BIG, errno.EOPNOTSUPP]


def test_fsspec_reports_and_fetches_the_types(fs, tmp_path):
    fs.mkdir("/d")
    fs.link("/f", "/d/file")
    fs.symlink("file", "/d/link")
    fs.mkfifo("/d/other")
    files = GFSFileSystem(fs.master, skip_instance_cache=True)
    assert [info["type"] for info in files.ls("/d")] == ["file", "link", "other"]
    with pytest.warns(UserWarning, match="/d/other: a special file"):
        files.get("/d", str(tmp_path / "d"), recursive=True)
    assert os.readlink(tmp_path / "d/link") == "file"
    files.get("/d/link", str(tmp_path / "one"))
    assert not (tmp_path / "one").is_symlink() and (tmp_path / "one").read_bytes() == b"data"


def test_an_unlinked_file_stays_usable(fs):
    with fs.open("/f", "r+b", session=True) as file:
        fs.unlink_now("/f")
        file.seek(0, io.SEEK_END)
        file.write(b" and more")
        file.truncate(8)
        file.seek(0)
        assert file.read() == b"data and" and not fs.exists("/f")


def test_locks_conflict_as_in_fcntl(fs):
    with fs.open("/f", "r+", session=True) as one, fs.open("/f", "r+b", session=True) as other:
        gfs.flock(one, fcntl.LOCK_EX)
        with pytest.raises(BlockingIOError):
            gfs.flock(other, TRY_EXCLUSIVE)
        with pytest.raises(BlockingIOError), gfs.locked(other, shared=True, timeout=0.01):
            pass
        with gfs.locked(one, start=1, length=2):
            gfs.lockf(other, TRY_EXCLUSIVE, 1, -1, io.SEEK_END)
            assert errno_of(gfs.lockf, other, TRY_EXCLUSIVE, -1, 3) == errno.EAGAIN
            one.write("DA")
        gfs.lockf(other, TRY_EXCLUSIVE)
        assert fs.read("/f") == b"DAta", "unlocking flushes and syncs"
        one.close()
        gfs.flock(other, TRY_EXCLUSIVE)
        with pytest.raises(ValueError):
            gfs.flock(other, fcntl.LOCK_SH | fcntl.LOCK_EX)
    with fs.open("/f") as plain, pytest.raises(io.UnsupportedOperation, match="session=True"):
        gfs.flock(plain, fcntl.LOCK_SH)


def test_processes_take_turns(fs):
    processes = [subprocess.Popen([sys.executable, "-B", "-c", COUNT, fs.master], env=ENV)
                 for _ in range(2)]
    assert [process.wait(60 * SLOW) for process in processes] == [0, 0]
    assert int(fs.read("/counter")) == 20


def test_ctrl_c_ends_a_wait_and_the_file_stays_usable(cluster, fs):
    def interrupt():
        try:
            wait_until(lambda: has_waiter(cluster), "the second file waits")
        finally:
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)

    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    thread = threading.Thread(target=interrupt)
    try:
        with fs.open("/f", "rb", session=True) as file:
            with fs.lock("/f"), pytest.raises(KeyboardInterrupt):
                thread.start()
                gfs.flock(file, fcntl.LOCK_SH)
            with fs.lock("/f", timeout=30 * SLOW):
                assert file.read() == b"data"
    finally:
        thread.join()
        signal.signal(signal.SIGINT, before)


def test_a_file_is_copied_out_of_a_snapshot(cluster):
    cluster.put_bytes(b"old", "/f")
    cluster.ok("chmod", "600", "/f")
    cluster.ok("snapshots", "create", "/", "s")
    fs = GFSFileSystem(master=cluster.master.addr)
    fs.rm("/f")
    fs.copy("/.snapshots/s/f", "/f")
    assert fs.cat("/f") == b"old" and stat.S_IMODE(fs.info("/f")["mode"]) == 0o600
    with pytest.raises(OSError) as raised:
        fs.copy("/f", "/.snapshots/s/g")
    assert raised.value.errno == errno.EROFS
