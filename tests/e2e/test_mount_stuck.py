"""gfs-mount: files whose only replica is down hold up nothing but their own callers."""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from daemon import ROOT
from data_model import opened
from mounts import read, write
from waiting import SLOW, wait_until

pytestmark = pytest.mark.fuse

FILES = 70  # more than the kernel's background requests, and than the threads of any pool
CONTENT = 1000 * b"scratch\n"


@pytest.fixture
def cluster(make_cluster, folder):
    """The files in /lost are on its first chunkserver, which is down."""
    made = make_cluster(servers=1, master_options=["--min-replicas", "1"])
    source = os.path.join(folder, "lost")
    os.mkdir(source)
    for number in range(FILES):
        write(os.path.join(source, f"file{number}"), CONTENT)
    made.ok("put", "-r", "--goal", "1", source, "/")
    made.servers[0].kill()
    made.add_server()
    wait_until(lambda: made.ctl("put", "-", "/healthy", stdin=b"old").code == 0, "it takes data")
    return made


@pytest.fixture
def block(cluster, mount):
    """block(call, count) -> a process with that many threads, each waiting for a lost file."""
    programs = []

    def start(call, count):
        programs.append(subprocess.Popen(
            [sys.executable, "-S", os.path.join(ROOT, "tests/e2e/programs/stuck.py"),
             mount / "lost", str(count), call], stdout=subprocess.PIPE))
        assert programs[-1].stdout.readline() == b"waiting\n"
        return programs[-1]

    yield start
    if not cluster.servers[0].is_alive():
        cluster.servers[0].start()
    for program in programs:
        program.kill()
        program.communicate(timeout=60 * SLOW)


def in_time(call):
    """On a thread, because a call on a mount that hangs may ignore signals."""
    pool = ThreadPoolExecutor(1)
    try:
        pool.submit(call).result(20 * SLOW)
    finally:
        pool.shutdown(wait=False)


def use_healthy_files(mount):
    assert read(mount / "healthy") == b"old"
    write(mount / "new", b"data")
    os.rename(mount / "new", mount / "lost/renamed")
    assert read(mount / "lost/renamed") == b"data"
    assert len(os.listdir(mount / "lost")) == FILES + 1
    os.statvfs(mount.path)


@pytest.mark.parametrize("call", ["read", "overwrite"])
def test_healthy_files_work_and_the_callers_finish_later(cluster, mount, block, call):
    program = block(call, FILES)
    in_time(lambda: use_healthy_files(mount))
    assert program.poll() is None
    cluster.servers[0].start()
    assert program.wait(60 * SLOW) == 0
    first = b"SCRATCH\n" if call == "overwrite" else CONTENT[:8]
    assert cluster.ok("cat", "/lost/file*").out == FILES * (first + CONTENT[8:])


@pytest.mark.parametrize("call", ["read", "overwrite"])
def test_healthy_files_work_after_the_callers_are_killed(mount, block, call):
    program = block(call, FILES)
    program.kill()
    wait_until(lambda: read(f"/proc/{program.pid}/cmdline") == b"", "it is exiting")
    in_time(lambda: use_healthy_files(mount))


def test_invalidations_pass_one_that_waits_for_a_read(mount, other_mount, block):
    write(other_mount / "config", b"old")
    for name in ("config", "healthy"):
        assert os.stat(mount / name).st_size == 3
    block("read", 1)

    def change_and_look():
        with opened(other_mount / "lost/file0", os.O_WRONLY) as fd:
            os.pwrite(fd, b"in another chunk", 1 << 30)
        wait_until(lambda: os.stat(mount / "lost/file0").st_size > 1 << 30, "the new size")
        write(other_mount / "new", b"newer")
        os.rename(other_mount / "new", other_mount / "config")
        os.chmod(other_mount / "healthy", 0o600)
        wait_until(lambda: os.stat(mount / "healthy").st_mode & 0o777 == 0o600, "the new mode")
        wait_until(lambda: os.stat(mount / "config").st_size == 5, "the new file")
        assert read(mount / "config") == b"newer"

    in_time(change_and_look)
