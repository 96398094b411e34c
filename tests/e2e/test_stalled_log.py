"""Daemons whose log nobody reads. The queue itself is tested in tests/unit/test_log_queue.c."""

import contextlib
import os
import re
import subprocess
from pathlib import Path

import pytest

from cluster import Cluster
from daemon import BIN
from gateways import Gateway
from masters import GroupCluster, in_use
from waiting import SLOW, wait_until


@pytest.fixture
def pipe(folder):
    """A full named pipe: its path, and a non-blocking descriptor."""
    path = os.path.join(folder, "log.fifo")
    os.mkfifo(path)
    fd = os.open(path, os.O_RDWR | os.O_NONBLOCK)
    with contextlib.suppress(BlockingIOError):
        while True:
            os.write(fd, b"\n" * 4096)
    yield path, fd
    os.close(fd)


def logging_to(path, redirection='2>"$0"'):
    return ["sh", "-c", f'exec "$@" {redirection}', path]


def test_a_group_starts_changes_its_leader_and_stops(pipe, folder):
    cluster = GroupCluster(os.path.join(folder, "group"), servers=0, master_options=["--goal", "1"])
    for daemon in [*cluster.masters, cluster.add_server(start=False)]:
        daemon.prefix = logging_to(pipe[0])
    cluster.servers[0].spawn()
    for group in in_use(cluster):
        group.ok("masters", "transfer", group.follower().addr)
        group.wait_whole()
        group.depose(group.wait_leader())
        group.wait_whole()
        group.put_bytes(b"data", "/f")


def test_a_master_serves_while_its_stdout_is_stalled_too(pipe, folder):
    cluster = Cluster(folder, servers=0)
    cluster.master.start().terminate()
    cluster.master.prefix = logging_to(pipe[0], '>"$0" 2>&1')
    try:
        cluster.master.spawn()
        wait_until(lambda: cluster.ctl("--timeout", "2", "ls", "/").code == 0, "an answer")
        assert cluster.master.terminate() == 0
    finally:
        cluster.kill_all()


@pytest.mark.usefixtures("no_credentials")
def test_the_gateway_counts_the_requests_that_it_could_not_log(pipe, make_cluster):
    path, fd = pipe
    gateway = Gateway(make_cluster(servers=0), "s3", ["--log-level", "debug"])
    gateway.prefix = logging_to(path)
    try:
        gateway.start()

        def overflow():
            for _ in range(100):
                assert gateway.send(None, "GET", "/bucket/" + "k" * 1000)[0] in (403, 404)
            return gateway.metric("gfs_log_dropped_lines_total")
        wait_until(overflow, "a dropped line", 60)
        log = bytearray()

        def is_reported():
            with contextlib.suppress(BlockingIOError):
                log.extend(os.read(fd, 1 << 20))
            reported = sum(map(int, re.findall(rb"event=log_dropped lines=(\d+) ", log)))
            return reported == gateway.metric("gfs_log_dropped_lines_total")
        wait_until(is_reported, "the count in the log")
    finally:
        gateway.kill()


def test_serve_restarts_a_daemon(pipe, folder, no_credentials):
    home = os.path.join(folder, "home")
    argv = [*logging_to(pipe[0]), os.path.join(BIN, "gfsctl"), "serve", home, "--servers", "1",
            "--listen", "127.0.0.1:0"]

    def master_pid():
        with contextlib.suppress(FileNotFoundError, ValueError), open(f"{home}/master.pid") as file:
            return int(file.read())
    with subprocess.Popen(argv, stdout=subprocess.PIPE) as serve:
        try:
            assert serve.stdout.readline().startswith(b"listening on ")
            first = master_pid()
            os.kill(first, 9)
            wait_until(lambda: master_pid() not in (None, first), "a new master")
            serve.terminate()
            assert serve.wait(20 * SLOW) == 0
        finally:
            serve.kill()


def test_serve_is_not_blocked_by_its_banner(pipe, folder, no_credentials):
    home = Path(folder, "home")
    argv = [*logging_to(pipe[0], '>"$0" 2>&1'), os.path.join(BIN, "gfsctl"), "serve", home,
            "--servers", "1", "--listen", "127.0.0.1:0"]

    def takes_a_file():
        addr = home / "master.addr"
        return addr.exists() and subprocess.run(
            [os.path.join(BIN, "gfsctl"), "--master", addr.read_text().strip(), "put", "--force",
             __file__, "/f"], capture_output=True).returncode == 0
    with subprocess.Popen(argv) as serve:
        try:
            for _ in range(5):  # the banner follows the first success by a moment
                wait_until(takes_a_file, "a stored file", 40)
            serve.terminate()
            assert serve.wait(20 * SLOW) == 0
        finally:
            serve.kill()
