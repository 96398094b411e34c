"""gfs_inode.h from C, against real daemons: its calls, a restart, a failover and an eviction."""

import contextlib
import os
import re
import subprocess
from pathlib import Path

import pytest

from authority import credentials
from daemon import ROOT
from masters import GroupCluster, in_use
from test_libgfs import LIB, build_with_pkg_config, run
from waiting import SLOW, wait_until

# No session may expire because the machine is slow.
PATIENT = ("--session-timeout-ms", "600000")


def build(source, folder):
    return build_with_pkg_config(source, os.path.join(folder, "program"),
                                 os.path.join(LIB, "pkgconfig"))


@contextlib.contextmanager
def scene(cluster, folder, name, source="inodes.c"):
    """Yields a context manager that holds the program at its next pause, and gives its session."""
    source = os.path.join(ROOT, "tests", "e2e", "programs", source)
    program = subprocess.Popen([build(source, folder), cluster.master.addr, name], bufsize=0,
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                               stderr=subprocess.PIPE, env=dict(os.environ, LD_LIBRARY_PATH=LIB))

    @contextlib.contextmanager
    def paused():
        session = program.stdout.readline().decode().strip()
        assert session, program.stderr.read().decode()
        yield session
        program.stdin.write(b"\n")

    with program:
        try:
            yield paused
            out, err = program.communicate(timeout=120 * SLOW)
            assert (program.returncode, out) == (0, b"ok\n"), err.decode()
        finally:
            program.kill()


@pytest.fixture
def patient(make_cluster):
    return make_cluster(master_options=PATIENT)


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), master_options=PATIENT))


def test_every_call(patient, folder):
    with scene(patient, folder, "calls"):
        pass


def test_refused_attributes_do_not_cost_the_data(authority, make_cluster, folder, monkeypatch):
    options = credentials(authority)
    options["master_options"] += PATIENT
    cluster = make_cluster(**options)
    cluster.ok("chmod", "777", "/")
    with monkeypatch.context() as patch:
        patch.setenv("GFS_CREDENTIAL", authority.user("bob", "--uid", "100001", "--gids", "100001"))
        with scene(cluster, folder, "refused-attributes"):
            pass


def test_files_and_locks_survive_a_restart(patient, folder):
    with scene(patient, folder, "new-leader") as paused:
        with paused():
            patient.master.kill()
        with paused():
            patient.master.start()


def test_files_and_locks_survive_a_failover(group, folder):
    wait_until(lambda: group.ctl("ln", "-s", "d", "/link").code == 0,
               "the masters know each other's formats, as a session requires", 60)
    with scene(group, folder, "new-leader") as paused:
        with paused():
            leader = group.wait_leader()
            leader.kill()
        with paused():
            leader.start()


def test_parents_whiteouts_and_temporary_files_across_a_failover(group, folder):
    wait_until(lambda: group.ctl("ln", "-s", "d", "/link").code == 0,
               "the masters know each other's formats, as a session requires", 60)
    with scene(group, folder, "names") as paused, paused():
        group.wait_leader().kill()


def test_a_temporary_file_reports_the_limit_on_open_files(make_cluster, folder):
    cluster = make_cluster(servers=1, master_options=(*PATIENT, "--session-open-files-max", "1"))
    with scene(cluster, folder, "open-limit"):
        pass


def test_an_evicted_session_loses_its_lock_and_its_writes(patient, folder):
    with scene(patient, folder, "eviction") as paused, paused() as session:
        patient.ok("sessions", "evict", session)


def test_the_example_of_the_manual(patient, folder):
    source = Path(folder) / "counter.c"
    page = (Path(ROOT) / "docs" / "reference" / "library.md").read_text()
    source.write_text(re.search(r"```c\n(.*?)```", page, re.S)[1])
    program = build(source, folder)
    env = dict(os.environ, LD_LIBRARY_PATH=LIB, GFS_MASTER=patient.master.addr)
    assert [run([program], env=env) for _ in range(2)] == ["1\n", "2\n"]
