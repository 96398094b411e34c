"""The most pairs and disks that the manual allows work under the usual limit on open files."""

import json
import resource

import pytest

from hosts import Switch
from machine_rig import ForegroundMachine, machines_on
from pairs import two_sides
from waiting import wait_until

PAIRS, DISKS = 64, 63


def test_a_cluster_replicates_the_most_pairs():
    usual = resource.getrlimit(resource.RLIMIT_NOFILE)
    with two_sides() as (a, b):
        for side in (a, b):  # five rounds a second of each pair need many cores
            side.ok("set", "replication_interval_ms", "60000")
        b.kill_services()
        resource.setrlimit(resource.RLIMIT_NOFILE, (256, usual[1]))
        try:
            service = b.serve()
        finally:
            resource.setrlimit(resource.RLIMIT_NOFILE, usual)
        wait_until(lambda: resource.prlimit(service.pid, resource.RLIMIT_NOFILE)[0] == usual[1],
                   "the service raises its limit")
        tops = [f"/p{number}" for number in range(PAIRS)]
        a.ok("mkdir", *tops)
        for top in tops:
            a.put_bytes(top.encode(), f"{top}/file")
            a.ok("replication", "start", top, "-", stdin=b.ok("replication", "token", top).out)
        for top in tops:
            wait_until(lambda: b.ctl("cat", f"{top}/file").text == top, f"{top} arrives", 120)
        assert "Too many open files" not in b.service_log()


@pytest.mark.root
def test_a_machine_runs_the_most_disks(folder):
    with machines_on(Switch(), folder, ForegroundMachine) as add:
        machine = add()
        machine.run("mkdir 1; echo 'write_buffer = 1M' >1/chunkserver.conf")
        machine.begin(f"prlimit --nofile=1024: gfsctl --json init $(seq {DISKS})")
        assert json.loads(machine.banner())["servers"] == DISKS
        assert machine.run("echo kept | gfsctl put - /file; gfsctl cat /file") == "kept\n"
        machine.stop()
