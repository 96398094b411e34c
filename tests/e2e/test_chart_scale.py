"""The chart's check before it lowers a number of servers, on a group whose names are like pods'."""

import os
import pathlib
import subprocess

import pytest

from daemon import BIN, ROOT
from host_names import Hosts, new_ip
from masters import GroupCluster
from waiting import SLOW

pytestmark = pytest.mark.root


def pod(component, number):
    return f"gfs-{component}-{number}.gfs-{component}.ns.svc"


class Release(GroupCluster):
    def __init__(self, folder):
        self.hosts = Hosts(folder)
        names = [pod("master", number) for number in range(5)]
        self.hosts.move(*names)
        super().__init__(f"{folder}/release", servers=0, master_options=["--election-ms", "1000"],
                         addrs=[f"{name}:7399" for name in names])
        for master in self.masters:
            master.prefix = self.hosts.prefix

    def ctl_argv(self, *args):
        return self.hosts.prefix + super().ctl_argv("--timeout", "60", *args)

    def add_pod(self, number):
        server = self.add_server(start=False)
        server.prefix, server.addr = self.hosts.prefix, f"{new_ip()}:7398"
        self.hosts.set({pod("chunkserver", number): server.addr.split(":")[0]})
        server.start()
        self.wait_servers_up(len(self.servers))

    def check(self, masters, chunkservers):
        """The script names a credential in a pod, which the program replaces with the test's."""
        wrapper = pathlib.Path(self.folder, "gfsctl")
        credential = os.environ["GFS_CREDENTIAL"]
        wrapper.write_text(f'#!/bin/sh\nGFS_CREDENTIAL={credential} exec {BIN}/gfsctl "$@"\n')
        wrapper.chmod(0o755)
        env = {"PATH": f"{self.folder}:{os.environ['PATH']}", "RELEASE": "gfs",
               "GFS_CREDENTIAL": "/dev/null", "GFS_MASTER": self.master.addr}
        script = f"{ROOT}/deploy/helm/gfs/files/scale-check.sh"
        return subprocess.run([*self.hosts.prefix, "bash", script, "ns", str(masters),
                               str(chunkservers)], env=env, capture_output=True, text=True,
                              timeout=120 * SLOW, check=False)


def test_servers_may_go_only_after_the_commands_that_the_check_names(folder):
    release = Release(folder)
    try:
        release.master.start()
        for number in (0, 2):  # the pod between them is pending
            release.add_pod(number)
        assert release.check(5, 3).returncode == 0
        refused = release.check(3, 1)
        commands = [line.split(" -- gfsctl ")[1] for line in refused.stderr.splitlines()]
        assert refused.returncode == 1 and sorted(commands) == [
            f"drain --wait {release.servers[1].addr}",
            *(f"masters remove {master.addr}" for master in release.masters[3:])]
        for command in commands:
            release.ok(*command.split())
        assert release.check(3, 1).returncode == 0

        release.kill_all()
        refused = release.check(3, 3)
        assert refused.returncode == 1 and "does not answer" in refused.stderr
        assert release.check(5, 3).returncode == 0
    finally:
        release.kill_all()
