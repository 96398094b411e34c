"""The daemons' filter of system calls. What it denies is in tests/unit/test_confine.c."""

import os
import re
import secrets
from pathlib import Path

from daemon import BIN
from masters import GroupCluster, in_use
from waiting import wait_until


def filters(daemon):
    """How many more than the test its threads have."""
    def count(task):
        return int(re.search(r"Seccomp_filters:\s+(\d+)", (task / "status").read_text())[1])
    return {count(task) - count(Path("/proc/self")) for task in Path(f"/proc/{daemon.pid}/task").iterdir()}


def test_all_threads_have_it_unless_it_is_off(make_cluster):
    cluster = make_cluster(servers=1)
    cluster.add_server("--seccomp=false")
    assert [filters(daemon) for daemon in cluster.daemons()] == [{1}, {1}, {0}]
    assert b"libseccomp" not in Path(BIN, "../lib/libgfs.so").read_bytes()


def test_a_master_begins_anew_with_its_key_command_and_one_filter(folder):
    runs = Path(folder, "runs")
    command = ["--data-key-command", f"echo >> '{runs}'; /bin/echo {secrets.token_hex(32)}"]
    for group in in_use(GroupCluster(os.path.join(folder, "group"), master_options=command)):
        leader = group.wait_leader()
        group.depose(leader)
        wait_until(lambda: leader.log(1000).count("event=serving") >= 2, "its next life")
        assert len(runs.read_text()) > len(group.masters) and filters(leader) == {1}
