"""Hosts on a switch: each a network namespace with one address and a link of a given rate.

    host ns --veth-- switch ns        addresses 10.92.0.N

A link is full duplex: tbf shapes what the host sends, and what the switch sends to it. Its queue is
that of a cheap switch, QUEUE_MS long: what does not fit is lost. Root only. Every name carries the
process id; all is gone after close().
"""

import ctypes
import itertools
import json
import os
import subprocess

from cluster import Cluster
from masters import PORT, GroupCluster

PREFIX = "10.92.0."
QUEUE_MS = 50
BURST_BYTES = 16384
CLONE_NEWNET = 0x40000000


def run(*argv):
    done = subprocess.run(argv, capture_output=True, text=True)
    assert done.returncode == 0, f"{' '.join(argv)}: {done.stderr.strip()}"


class Host:
    def __init__(self, switch, number):
        self.ip = f"{PREFIX}{number}"
        self.space = f"{switch.space}-{number}"
        self.switch = switch
        self.inner, self.outer = f"i{switch.pid}x{number}", f"o{switch.pid}x{number}"
        run("ip", "netns", "add", self.space)
        run("ip", "link", "add", self.inner, "netns", self.space, "type", "veth",
            "peer", "name", self.outer, "netns", switch.space)
        run("ip", "-n", switch.space, "link", "set", self.outer, "master", "br0", "up")
        run("ip", "-n", self.space, "addr", "add", f"{self.ip}/24", "dev", self.inner)
        run("ip", "-n", self.space, "link", "set", self.inner, "up")
        run("ip", "-n", self.space, "link", "set", "lo", "up")

    def renumber(self, ip=None):
        run("ip", "-n", self.space, "addr", "del", f"{self.ip}/24", "dev", self.inner)
        self.ip = ip or f"{PREFIX}{next(self.switch.numbers)}"
        run("ip", "-n", self.space, "addr", "add", f"{self.ip}/24", "dev", self.inner)

    def set_rate(self, mbit):
        shape = ["tbf", "rate", f"{mbit}mbit", "burst", str(BURST_BYTES), "latency",
                 f"{QUEUE_MS}ms"]
        run("tc", "-n", self.space, "qdisc", "replace", "dev", self.inner, "root", *shape)
        run("tc", "-n", self.switch.space, "qdisc", "replace", "dev", self.outer, "root", *shape)

    def sent_bytes(self):
        """So far, headers and what was sent again included."""
        shown = subprocess.run(["ip", "-n", self.space, "-s", "-j", "link", "show", self.inner],
                               capture_output=True, check=True)
        return json.loads(shown.stdout)[0]["stats64"]["tx"]["bytes"]

    def wrap(self, argv):
        """The command, run in this namespace under the same process id."""
        return ["nsenter", f"--net=/run/netns/{self.space}", *argv]

    def enter(self):
        """This process, and what it starts, is on this host from now on. Before it has threads."""
        with open(f"/run/netns/{self.space}") as space:
            assert ctypes.CDLL(None).setns(space.fileno(), CLONE_NEWNET) == 0, "root only"

    def lose(self, share):
        """So many of the packets that come in vanish."""
        run(*self.wrap(["iptables", "-w", "5", "-A", "INPUT", "!", "-i", "lo", "-m", "statistic",
                        "--mode", "random", "--probability", f"{share:.3f}", "-j", "DROP"]))

    def stand_still(self):
        """Nothing passes, in either direction."""
        for chain, side in (("INPUT", "-i"), ("OUTPUT", "-o")):
            run(*self.wrap(["iptables", "-w", "5", "-A", chain, "!", side, "lo", "-j", "DROP"]))

    def heal(self):
        run(*self.wrap(["iptables", "-w", "5", "-F"]))


class Switch:
    def __init__(self):
        self.pid = os.getpid()
        self.space = f"gfse{self.pid}"
        self.hosts = []
        self.numbers = itertools.count(1)
        run("ip", "netns", "add", self.space)
        run("ip", "-n", self.space, "link", "add", "br0", "type", "bridge")
        run("ip", "-n", self.space, "link", "set", "br0", "up")

    def add_host(self, mbit=None):
        host = Host(self, next(self.numbers))
        self.hosts.append(host)
        if mbit:
            host.set_rate(mbit)
        return host

    def close(self):
        """Every process in the namespaces must have ended."""
        for space in [host.space for host in self.hosts] + [self.space]:
            subprocess.run(["ip", "netns", "del", space], capture_output=True)


class HostCluster(Cluster):
    """Master and chunkservers each on a host of its own; gfsctl runs on self.client."""

    def __init__(self, folder, switch, mbit=None, **options):
        super().__init__(folder, **options)
        self.switch = switch
        self.mbit = mbit
        self.server_hosts = []
        self.client = switch.add_host()
        self.place(self.master, switch.add_host())

    @staticmethod
    def place(daemon, host):
        daemon.prefix = host.wrap([])
        daemon.args.append("--insecure")
        daemon.listen = f"{host.ip}:0"

    def add_server(self, *options, data=None, start=True):
        server = super().add_server(*options, data=data, start=False)
        host = self.switch.add_host(self.mbit)
        self.server_hosts.append(host)
        self.place(server, host)
        if start:
            server.start()
        return server

    def ctl_argv(self, *args):
        return self.client.wrap(super().ctl_argv(*args))


class HostGroup(GroupCluster):
    """Masters each on a host of its own; chunkservers and gfsctl on self.client."""

    def __init__(self, folder, switch, count=3, **options):
        self.client = switch.add_host()
        self.hosts = [switch.add_host() for _ in range(count)]
        super().__init__(folder, addrs=[f"{host.ip}:{PORT}" for host in self.hosts], **options)
        for master, host in zip(self.masters, self.hosts):
            master.prefix = host.wrap([])
            master.args.append("--insecure")

    def host_of(self, master):
        return self.hosts[self.masters.index(master)]

    def add_server(self, *options, data=None, start=True):
        server = super().add_server(*options, data=data, start=False)
        server.prefix = self.client.wrap([])
        server.args.append("--insecure")
        server.listen = f"{self.client.ip}:0"
        if start:
            server.start()
        return server

    def ctl_argv(self, *args):
        return self.client.wrap(super().ctl_argv(*args))
