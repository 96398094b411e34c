"""-o writeback: changes that must not be lost, and what may follow those that are."""
# flake8: noqa: F811

import errno
import os
import re
import signal

import pytest

from daemon import freeze
from mounts import make_mount, read, write  # noqa: F401
from test_mount_delegations import company  # noqa: F401
from test_mount_faults import make_program  # noqa: F401
from test_mount_restart import FAILS, count, kill_daemon, upgrade
from test_mount_users import shell
from test_mount_writeback import (cluster, delegate, holder, is_delegated,  # noqa: F401
                                  new_directory, shared_mount)
from waiting import wait_until

pytestmark = pytest.mark.fuse


def sync(path):
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


@pytest.mark.parametrize("is_moved", [False, True])
def test_a_file_with_a_name_in_a_returned_directory_is_changed(cluster, holder, is_moved):
    first, second = (new_directory(cluster, holder) for _ in range(2))
    link = holder / f"{first if is_moved else second}/g"
    for number in range(5):
        write(holder / f"{first}/f{number}", b"")
        os.link(holder / f"{first}/f{number}", link)
        os.rename(link, holder / f"{second}/g{number}")
    cluster.ok("ls", "/" + first)
    delegate(cluster, holder / second)
    for number in range(5):
        os.stat(holder / f"{second}/g{number}")
        os.rename(holder / f"{second}/g{number}", holder / f"{second}/h{number}")
        os.chmod(holder / f"{second}/h{number}", 0o600)
    sync(holder / second)
    assert count(holder, "changes_lost") == 0 and cluster.exists(f"/{second}/h4")


def crash_with_changes(master, holder):
    """REQUIRES: the master is frozen, so that it never gets them."""
    master.kill()
    kill_daemon(holder)
    master.start()


@pytest.mark.parametrize("remover", ["is in transit", "is another process"])
def test_a_crash_that_loses_a_copy_keeps_the_original(cluster, holder, make_program, remover):
    cluster.put_bytes(b"old", "/original")
    cluster.ok("chmod", "1777", "/")  # so that it is not delegated
    name = new_directory(cluster, holder)
    copier, other = make_program(holder), make_program(holder)
    copier.do(f"{FAILS}; os.stat('original'); os.listdir('.'); os.stat('{name}')")
    freeze(cluster.master.pid)
    copier.do(f"os.mkdir('{name}/copy')")
    if remover == "is in transit":
        copier.begin("result = fails(lambda: os.unlink('original'))")
    crash_with_changes(cluster.master, holder)
    if remover == "is in transit":
        copier.wait()
        copier.do(f"assert result == {errno.EIO}")
    other.do(f"{FAILS}; os.mkdir('harmless')")
    for change in "unlink('original')", "rename('original', 'g')", "truncate('original', 0)":
        other.do(f"assert fails(lambda: os.{change}) == {errno.EIO}")
    assert cluster.get_bytes("/original") == b"old" and not cluster.exists(f"/{name}/copy")
    other.do(f"assert fails(lambda: os.fsync(os.open('.', 0))) == {errno.EIO}")
    upgrade(holder)  # which must not report it again
    other.do("os.unlink('original')")


def test_a_crash_is_reported_to_the_user_whose_changes_it_loses(company):
    company.ok("mkdir", "-p", "/top/d")
    company.ok("chmod", "777", "/top/d")
    mount = shared_mount(company, "/top")

    def run(uid, script):
        return shell(mount, uid, script).returncode

    try:
        assert run(4001, "touch d/other") == 0
        delegate(company, "d", lambda script: run(4000, script))  # once the other has been idle
        freeze(company.masters[0].pid)
        assert run(4000, "mkdir d/probe") == 0  # a name that is known to be free
        crash_with_changes(company.masters[0], mount)
        assert run(4001, "rm d/other") == 0 and run(4001, "sync d") != 0
        assert run(4000, "sync d") != 0 and run(4000, "sync d") == 0
    finally:
        mount.finish()


@pytest.mark.parametrize("option", ["async_close", "writeback"])
def test_a_close_waits_for_its_data_when_space_runs_out(cluster, make_mount, make_program, option):
    mount = make_mount(cluster, "-o", option + ",timeout=2s")
    cluster.put_bytes(bytes(1 << 20), "/ballast")
    name = new_directory(cluster, mount) if option == "writeback" else "."
    program = make_program(mount)
    program.do(f"{FAILS}; fd = os.open('{name}/f', os.O_CREAT | os.O_WRONLY); "
               "os.write(fd, b'first'); os.fsync(fd)")
    cluster.servers[0].args += ["--free-min", "1000T"]
    cluster.servers[0].restart()
    cluster.wait_servers_up(1)
    wait_until(lambda: not is_delegated(cluster, mount / name), "no directory is delegated")
    program.do("os.write(fd, b'second'); assert fails(lambda: os.close(fd))")


def test_the_log_names_the_file_that_has_lost_its_data(cluster, make_mount, make_program):
    mount = make_mount(cluster, "-o", "writeback,timeout=1s")
    name, program = new_directory(cluster, mount), make_program(mount)
    program.do(f"{FAILS}; fd = os.open('{name}/f', os.O_CREAT | os.O_WRONLY)")
    freeze(cluster.servers[0].pid)
    try:
        program.do("os.write(fd, b'data'); assert fails(lambda: os.fsync(fd))")
    finally:
        os.kill(cluster.servers[0].pid, signal.SIGCONT)
    found = re.search(rb'writeback_failed inode=(\d+) why="\w+ inode (\d+)', read(mount.log_path))
    assert found[1] == found[2]
