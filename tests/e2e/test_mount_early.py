"""What a mount does ahead of the cluster must not cost data, or stop others."""
# flake8: noqa: F811

import os
import signal

import pytest

from daemon import freeze
from data_model import opened
from mounts import make_mount, write  # noqa: F401
from test_http import HTTP
from test_mount_data import handles
from test_mount_delegations import company  # noqa: F401
from test_mount_faults import make_program, small  # noqa: F401
from test_mount_restart import FAILS
from test_mount_users import shell
from test_mount_writeback import WRITEBACK, delegate, new_directory, shared_mount
from waiting import SLOW, wait_until

pytestmark = pytest.mark.fuse


def test_a_file_whose_first_chunk_was_never_written_can_be_shortened(make_cluster, make_mount):
    cluster = small(make_cluster, *HTTP, "--lease-ms", "1000")
    holder = make_mount(cluster, *WRITEBACK)
    name = new_directory(cluster, holder)
    write(holder / f"{name}/written", b"x")
    with opened(holder / f"{name}/f", os.O_RDWR | os.O_CREAT) as fd:
        os.ftruncate(fd, 9000)
    assert len(handles(cluster, f"/{name}/f")) == 1
    cluster.master.restart()
    wait_until(lambda: cluster.ctl("truncate", "3", f"/{name}/f").code == 0, "it is shortened", 15)
    assert cluster.get_bytes(f"/{name}/f") == bytes(3)


def test_a_paused_daemon_uses_no_delegation_of_an_expired_session(make_cluster, make_mount,
                                                                  make_program):
    cluster = small(make_cluster, *HTTP, session_s=SLOW)
    holder = make_mount(cluster, *WRITEBACK)
    programs = [make_program(holder) for _ in range(4)]
    for _ in range(5):  # a request must overtake the daemon's timer
        names = [new_directory(cluster, holder) for _ in programs]
        for program, name in zip(programs, names):
            program.do(f"{FAILS}; here = os.open('{name}', 0); os.fsync(here); os.listdir(here)")
        freeze(holder.daemon_pid())
        try:
            for program, name in zip(programs, names):
                cluster.put_bytes(b"new", f"/{name}/new")
                program.begin("error = fails(lambda: os.close(os.open('new', 0, dir_fd=here)))")
        finally:
            os.kill(holder.daemon_pid(), signal.SIGCONT)
        for program in programs:
            program.wait()
            program.do("assert error is None, error")


@pytest.mark.parametrize("option", ["async_close", "writeback"])
def test_close_waits_for_a_file_without_a_server_and_others_go_on(make_cluster, make_mount,
                                                                  make_program, option):
    cluster = small(make_cluster, *HTTP)
    cluster.put_bytes(b"old", "/f")
    mount = make_mount(cluster, "-o", option)
    writer = make_program(mount)
    cluster.servers[0].kill()
    cluster.wait_servers_up(0)
    try:
        writer.begin("fd = os.open('f', os.O_WRONLY); os.write(fd, b'new'); os.close(fd); "
                     "os.mkdir('closed')")
        assert shell(mount, 0, "sleep 0.5; timeout 20 sh -c 'mkdir d && mv d e && sync . && df .'"
                     ).returncode == 0
        assert not cluster.exists("/closed")
    finally:
        cluster.servers[0].start()
    writer.wait()
    assert cluster.get_bytes("/f") == b"new"


@pytest.mark.root
def test_a_user_learns_of_a_loss_that_another_user_was_told_first(company):
    company.ok("mkdir", "-p", "/top/d")
    company.ok("chmod", "777", "/top/d")
    mount = shared_mount(company, "/top")

    def run(script, uid=4000):
        return shell(mount, uid, script).returncode

    try:
        delegate(company, "d", run)
        assert run("sync d; ls d") == 0
        session = company.json("sessions")[0]["id"]
        freeze(company.masters[0].pid)
        assert run("mkdir d/lost") == 0
        freeze(mount.daemon_pid())
        try:
            company.masters[0].kill()
            company.masters[0].start()
            company.ok("sessions", "evict", session)
        finally:
            os.kill(mount.daemon_pid(), signal.SIGCONT)
        assert run("sync .", 4001) != 0 and run("sync .", 4001) == 0
        assert run("sync d") != 0 and run("sync d") == 0
        assert not company.exists("/top/d/lost")
    finally:
        mount.finish()
