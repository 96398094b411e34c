"""gfs-mount: calls that race with changes on another mount, and files without names."""

import contextlib
import ctypes
import errno
import fcntl
import itertools
import os
import shutil
import stat
import struct
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from data_model import LIBC, opened
from mounts import read, write
from turns_model import AT_FDCWD, FIRST_CALLS, SIZE_MAX, Place, by_read, keep, truncate
from waiting import SLOW, pause, wait_until

pytestmark = pytest.mark.fuse

ROUNDS = int(os.environ.get("GFS_RACE_ROUNDS", "100"))
LINE = b"x" * 99 + b"\n"


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(servers=1, master_options=["--min-replicas", "1"])


def race(change, *observers):
    """Calls change(round) ROUNDS times. Meanwhile each observer runs up to 20 times a round."""
    done = threading.Event()
    allowances = [threading.Semaphore(0) for _ in observers]

    def repeat(observer, allowance):
        while allowance.acquire() and not done.is_set():
            observer()

    with ThreadPoolExecutor(len(observers)) as pool:
        running = [pool.submit(repeat, *pair) for pair in zip(observers, allowances)]
        try:
            for number in range(ROUNDS):
                for allowance in allowances:
                    allowance.release(20)
                change(number)
        finally:
            done.set()
            for allowance in allowances:
                allowance.release()
        for each in running:
            each.result()


def append(path, data):
    with opened(path, os.O_WRONLY | os.O_APPEND) as fd:
        os.write(fd, data)


def test_the_first_call_after_an_open_sees_the_new_size(mount, other_mount, folder):
    with contextlib.ExitStack() as stack:
        local, writer, reader = (Place(root, f"scratch{number}", stack) for number, root in
                                 enumerate((folder, mount.path, other_mount.path)))
        for first_call, size in itertools.product(FIRST_CALLS, 2 * [100, 5000, 20000, 9000, 0]):
            for place in (local, writer):
                place.edit("f", os.O_CREAT, by_read, truncate, size, None)
            look = ("f", 0, first_call, keep, None, None)
            assert reader.edit(*look) == local.edit(*look), (first_call, size)


def test_writes_at_the_end_from_two_mounts_lose_no_record(mount, other_mount):
    write(mount / "journal", b"")

    def add(number):
        with opened((mount, other_mount)[number % 2] / "journal", os.O_WRONLY) as fd:
            assert os.lseek(fd, 0, os.SEEK_END) == number * len(LINE)
            os.write(fd, LINE)

    race(add, lambda: os.stat(other_mount / "journal"))
    assert read(mount / "journal") == ROUNDS * LINE


@pytest.mark.parametrize("truncate_every", [ROUNDS, 5])
def test_followers_of_a_log_read_no_zeros(mount, other_mount, truncate_every):
    write(mount / "log", b"")

    def change(number):
        if number % truncate_every == truncate_every - 1:
            os.truncate(mount / "log", len(LINE))
        else:
            append(mount / "log", LINE)

    with opened(other_mount / "log", os.O_RDONLY) as fd:
        def follow():
            assert os.pread(fd, SIZE_MAX, 0).count(0) == 0

        race(change, follow, follow, follow)
        wait_until(lambda: os.pread(fd, ROUNDS * len(LINE), 0) == read(mount / "log"),
                   "the followers have all of it")


def test_reads_are_not_interrupted_while_another_mount_shortens_the_file(mount, other_mount):
    write(mount / "f", b"x" * 4000)

    def shorten(number):
        if number % 10 == 9:
            append(mount / "f", b"x" * 900)
        else:
            os.truncate(mount / "f", 3900 - number % 10 * 100)
        pause(0.02)

    with opened(other_mount / "f", os.O_RDONLY) as fd:
        def follow():
            """os.pread would repeat the call after EINTR."""
            buffer = ctypes.create_string_buffer(4096)
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
            count = LIBC.pread(fd, buffer, 3000, ctypes.c_long(1000))
            assert count >= 0, os.strerror(ctypes.get_errno())
            assert 0 not in buffer.raw[:count]

        race(shorten, follow, follow, follow)


POLLER = """
import os, sys
fd, offset = os.open(sys.argv[1], os.O_RDONLY), 0
print(flush=True)
while True:
    try:
        {}
    except InterruptedError:
        pass
"""
POLLS = {
    "fstat": "os.fstat(fd)",
    "stat": "os.stat(sys.argv[1])",
    "tail": "offset = min(offset, os.fstat(fd).st_size); offset += len(os.pread(fd, 9000, offset))",
    "read": "os.pread(fd, 65536, 0)",
    "cat": "open(sys.argv[1], 'rb').read()",
    "ls": "[entry.stat() for entry in os.scandir(os.path.dirname(sys.argv[1]))]",
}


@pytest.mark.parametrize("poll", POLLS)
def test_a_process_that_polls_a_file_does_not_hold_up_its_opens(mount, other_mount, poll):
    write(mount / "log", LINE)
    command = [sys.executable, "-c", POLLER.format(POLLS[poll]), other_mount / "log"]
    with ThreadPoolExecutor(1) as pool, subprocess.Popen(command, stdout=subprocess.PIPE) as poller:
        try:
            poller.stdout.readline()
            for lines in 2 * (50, 7, 120):
                write(mount / "log", lines * LINE)
                append(mount / "log", LINE)
                reading = pool.submit(read, other_mount / "log")
                assert reading.result(20 * SLOW) == (lines + 1) * LINE
            assert poller.poll() is None
        finally:
            poller.kill()


def test_a_create_succeeds_while_the_name_comes_and_goes(mount, other_mount):
    def create_and_remove(where):
        write(where / "marker", b"")
        with contextlib.suppress(FileNotFoundError):
            os.unlink(where / "marker")

    race(lambda _: create_and_remove(mount), lambda: create_and_remove(mount),
         lambda: create_and_remove(other_mount), lambda: create_and_remove(other_mount))


def test_an_open_gets_the_latest_file_while_it_is_replaced(mount, other_mount):
    write(mount / "config", b"-1")
    published = -1

    def replace(number):
        nonlocal published
        write(mount / "new", b"%d" % number)
        os.rename(mount / "new", mount / "config")
        published = number
        check()

    def check():
        oldest = published
        assert int(read(other_mount / "config")) >= oldest

    race(replace, check, check)


def test_an_open_finds_a_file_whose_directory_was_removed_and_made_again(mount, other_mount):
    for number in range(ROUNDS):
        os.mkdir(other_mount / "again")
        write(other_mount / "again/file", b"%d" % number)
        assert read(mount / "again/file") == b"%d" % number
        with opened(mount / "again", os.O_PATH if number % 2 else os.O_RDONLY) as removed:
            shutil.rmtree(other_mount / "again")
            if number % 3 == 0:
                with pytest.raises(FileNotFoundError):
                    os.open("file", os.O_RDONLY, dir_fd=removed)


@pytest.mark.parametrize("trash_s", ["0", "3600"])
def test_calls_by_path_succeed_while_the_file_is_replaced(make_cluster, make_mount, trash_s):
    cluster = make_cluster(servers=1, master_options=["--min-replicas", "1", "--trash-s", trash_s])
    mount, other_mount = make_mount(cluster), make_mount(cluster)

    def replace(number):
        if number % 2 == 0:
            write(mount / "new", b"")
            os.setxattr(mount / "new", "user.colour", b"green")
            os.rename(mount / "new", mount / "f")

    def get_colour():
        assert os.getxattr(other_mount / "f", "user.colour") == b"green"

    replace(0)
    race(replace, get_colour, lambda: os.truncate(other_mount / "f", 1))


def lock_by_flock(fd):
    fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)


def lock_by_ofd(fd, command=fcntl.F_OFD_SETLK):
    fcntl.fcntl(fd, command, struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0))


@pytest.mark.parametrize("lock", [lock_by_flock, lock_by_ofd])
def test_a_lock_follows_the_close_that_released_the_previous_one(mount, other_mount, lock):
    write(mount / "f", b"")
    with opened(other_mount / "f", os.O_RDWR) as rival:
        for _ in range(ROUNDS):
            with opened(mount / "f", os.O_RDWR) as fd:
                lock(fd)
                with pytest.raises(BlockingIOError):
                    lock(rival)


@pytest.mark.root
def test_a_release_that_comes_late_takes_no_later_lock(folder, mount, other_mount):
    """Without room for background requests, the kernel holds the release back."""
    control = os.path.join(folder, "control")
    os.mkdir(control)
    subprocess.run(["mount", "-t", "fusectl", "none", control], check=True)
    try:
        path = f"{control}/{os.minor(os.stat(mount.path).st_dev)}/max_background"
        hold, release = (open(path, "wb", buffering=0) for _ in range(2))
    finally:
        subprocess.run(["umount", "-l", control], check=True)

    def let_releases_pass():
        with release:
            release.write(b"100")
        write(mount / "other", b"")

    write(mount / "f", b"")
    with opened(mount / "f", os.O_RDWR) as fd, hold:
        lock_by_ofd(fd)
        hold.write(b"0")
    timer = threading.Timer(0.1, let_releases_pass)
    with opened(mount / "f", os.O_RDWR) as fd, opened(other_mount / "f", os.O_RDWR) as rival:
        timer.start()
        lock_by_ofd(fd, fcntl.F_OFD_SETLKW)
        timer.join()
        for _ in range(ROUNDS):
            with pytest.raises(BlockingIOError):
                lock_by_ofd(rival)


def test_without_cached_names_every_call_follows_a_change(cluster, make_mount):
    mount, strict = (make_mount(cluster, "-o", "lookupcache=none") for _ in range(2))
    for number in range(20):
        os.mkdir(mount / f"release{number}")
        os.symlink(f"release{number}", mount / "next")
        os.rename(mount / "next", mount / "current")
        os.mkdir(strict / "current/made")
        write(mount / "thing", b"")
        assert os.path.isfile(strict / "thing")
        os.unlink(mount / "thing")
        os.mkdir(mount / "thing")
        os.rmdir(strict / "thing")


@pytest.mark.parametrize("remover", ["mount", "other_mount"])
@pytest.mark.parametrize("make, remove, flags, is_kind", [
    (os.mkfifo, os.unlink, os.O_RDWR, stat.S_ISFIFO),
    (os.mkdir, os.rmdir, os.O_RDONLY, stat.S_ISDIR),
    (os.mknod, os.unlink, os.O_PATH, stat.S_ISREG),
    (lambda path: os.symlink("target", path), os.unlink, os.O_PATH | os.O_NOFOLLOW, stat.S_ISLNK),
], ids=["fifo", "directory", "path", "symlink"])
def test_fstat_works_after_the_name_is_removed(request, mount, remover, make, remove, flags,
                                               is_kind):
    remover = request.getfixturevalue(remover)
    make(remover / "name")
    with opened(mount / "name", flags) as fd:
        inode = os.fstat(fd).st_ino
        remove(remover / "name")
        wait_until(lambda: os.fstat(fd).st_nlink == 0, "it has no link")
        assert is_kind(os.fstat(fd).st_mode) and os.fstat(fd).st_ino == inode


def handle_of(path):
    handle = ctypes.create_string_buffer(bytes([128]), 8 + 128)
    assert LIBC.name_to_handle_at(AT_FDCWD, path.encode(), handle, ctypes.byref(ctypes.c_int()),
                                  0) == 0
    return handle


@contextlib.contextmanager
def opened_by_handle(mount, handle):
    """After the kernel has dropped the mount's unused inodes, as it does under memory pressure."""
    subprocess.run(["mount", "-i", "-o", "remount", mount.path], check=True)
    with opened(mount.path, os.O_RDONLY) as top:
        fd = LIBC.open_by_handle_at(top, handle, os.O_RDONLY)
    if fd < 0:
        raise OSError(ctypes.get_errno(), "open_by_handle_at")
    try:
        yield fd
    finally:
        os.close(fd)


@pytest.mark.root
def test_file_handles_outlive_the_kernels_cache(mount, other_mount):
    os.makedirs(mount / "a/b")
    write(mount / "a/b/file", b"old")
    file, directory = handle_of(mount / "a/b/file"), handle_of(mount / "a/b")
    os.rename(other_mount / "a", other_mount / "moved")
    write(other_mount / "moved/b/file", b"newer")
    for where in (mount, other_mount):
        with opened_by_handle(where, file) as fd:
            assert os.read(fd, 100) == b"newer"
        with opened_by_handle(where, directory) as fd:
            assert os.listdir(fd) == ["file"]
            assert os.readlink(f"/proc/self/fd/{fd}") == where / "moved/b"

    os.unlink(other_mount / "moved/b/file")
    write(other_mount / "moved/b/file", b"another file")
    with pytest.raises(OSError) as refusal, opened_by_handle(mount, file):
        pass
    assert refusal.value.errno == errno.ESTALE


@pytest.mark.parametrize("access", [os.O_WRONLY, os.O_RDWR], ids=["write-only", "read-write"])
def test_reads_while_the_writers_of_the_same_mount_come_and_go(mount, access):
    """The mount gives up its write handle each time, under the readers' requests."""
    path = mount / "f"
    write(path, LINE)

    def add_line(_):
        with opened(path, access | os.O_APPEND) as fd:
            os.write(fd, LINE)
            assert access == os.O_WRONLY or os.pread(fd, len(LINE), 0) == LINE

    with opened(path, os.O_RDONLY | os.O_DIRECT) as reader:
        def read_last_line():
            assert os.pread(reader, len(LINE), os.fstat(reader).st_size - len(LINE)) == LINE

        race(add_line, read_last_line, lambda: os.fsync(reader), lambda: os.stat(path))
    assert read(path) == LINE * (ROUNDS + 1)


DIRECT_READER = """
import fcntl, mmap, os, sys
at_open = os.O_DIRECT if sys.argv[2] == "open" else 0
fd, buffer = os.open(sys.argv[1], os.O_RDONLY | at_open), mmap.mmap(-1, 8192)
fcntl.fcntl(fd, fcntl.F_SETFL, os.O_DIRECT)
print(flush=True)
while True:
    try:
        assert 0 not in buffer[:os.preadv(fd, [buffer], 0)]
    except InterruptedError:
        pass
"""


@pytest.mark.parametrize("set_by", ["open", "fcntl"])
def test_direct_readers_get_no_zeros_while_another_mount_truncates(mount, other_mount, set_by):
    def rewrite(name):
        with opened(mount / name, os.O_WRONLY) as fd:
            for number in range(ROUNDS):
                os.pwrite(fd, b"x" * 16384, 0)
                os.fsync(fd)
                pause(number % 20 / 1000)
                os.ftruncate(fd, 0)
                for _ in range(3):
                    os.write(fd, LINE)
                    os.fsync(fd)
                os.lseek(fd, 0, os.SEEK_SET)

    with contextlib.ExitStack() as stack:
        readers = []
        for name in "fgh":
            write(mount / name, b"")
            command = [sys.executable, "-c", DIRECT_READER, other_mount / name, set_by]
            readers.append(stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE)))
            stack.callback(readers[-1].kill)
            readers[-1].stdout.readline()
        list(stack.enter_context(ThreadPoolExecutor()).map(rewrite, "fgh"))
        assert [reader.poll() for reader in readers] == [None] * 3


SPINNER = "import sys; held = open(sys.argv[1]); print(flush=True)\nwhile True: pass"


@pytest.mark.root
def test_an_open_does_not_wait_until_a_holder_of_idle_priority_has_run(
        mount, other_mount, tmp_path):
    """No priority keeps a job off the processor for certain, so its CPU time is frozen in /proc."""
    write(mount / "log", LINE)
    write(tmp_path / "schedstat", b"1 1 1\n")
    with contextlib.ExitStack() as stack:
        reader = stack.enter_context(ThreadPoolExecutor())
        job = stack.enter_context(subprocess.Popen(
            [sys.executable, "-c", SPINNER, other_mount / "log"], stdout=subprocess.PIPE))
        stack.callback(job.kill)
        job.stdout.readline()
        for path in f"/proc/{job.pid}/schedstat", f"/proc/{job.pid}/task/{job.pid}/schedstat":
            subprocess.run(["mount", "--bind", tmp_path / "schedstat", path], check=True)
            stack.callback(subprocess.run, ["umount", "--lazy", path], check=True)
        assert read(other_mount / "log") == LINE
        for lines in 2, 3, 4:
            append(mount / "log", LINE)
            assert reader.submit(read, other_mount / "log").result(30 * SLOW) == lines * LINE
