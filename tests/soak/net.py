"""A network of its own: each node in a namespace, all on one bridge; what a fault does to it.

    node ns --veth-- bridge ns        addresses 10.91.0.N

Faults are iptables rules in the namespace of the node that suffers: packets vanish, nobody is told.
A link may be given a rate, and a net several bridges, joined by links of their own.
Root only. Everything made here carries the process id in its name and is gone after close().
"""

import contextlib
import ctypes
import itertools
import json
import os
import subprocess

PREFIX = "10.91.0."
BURST_S = 0.0053  # what leaves at full speed before the rate holds, within these bounds
BURST_MIN_BYTES = 16 << 10
BURST_MAX_BYTES = 160 << 10
HEADERS_BYTES = 4 << 10  # of the segments in a burst
SEGMENTS_MAX_BYTES = 64 << 10  # that TCP hands over at once
HOST_QUEUE_BYTES = 1 << 20  # of a network card
PORT_QUEUE_BYTES = 256 << 10  # of a switch, for each port; the rest is dropped


def run(*argv):
    done = subprocess.run(argv, capture_output=True, text=True)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(argv)}: {done.stderr.strip()}")


def burst_bytes(mbit):
    return min(max(int(mbit * 1e6 / 8 * BURST_S), BURST_MIN_BYTES), BURST_MAX_BYTES)


def limit(space, device, mbit, queue_bytes):
    """What leaves by the device leaves at this rate."""
    run("tc", "-n", space, "qdisc", "replace", "dev", device, "root", "tbf", "rate", f"{mbit}mbit",
        "burst", str(burst_bytes(mbit)), "limit", str(queue_bytes))


class Host:
    """One namespace with one address."""

    def __init__(self, net, name, number, bridge="br0"):
        self.net = net
        self.name = name
        self.ip = f"{PREFIX}{number}"
        self.space = f"{net.tag}-{name}"
        self.lock_options = ["-w", "5"]
        run("ip", "netns", "add", self.space)
        self.inner, self.outer = f"i{net.pid}x{number}", f"o{net.pid}x{number}"
        run("ip", "link", "add", self.inner, "netns", self.space, "type", "veth",
            "peer", "name", self.outer, "netns", net.bridge)
        run("ip", "-n", net.bridge, "link", "set", self.outer, "master", bridge, "up")
        run("ip", "-n", self.space, "addr", "add", f"{self.ip}/24", "dev", self.inner)
        run("ip", "-n", self.space, "link", "set", self.inner, "up")
        run("ip", "-n", self.space, "link", "set", "lo", "up")

    def wrap(self, argv):
        """The command, run in this namespace: same process id. Not by `ip netns exec`, which gives
        it mounts of its own too: a disk would stay in use by all that ran when it was unmounted."""
        return ["nsenter", f"--net=/run/netns/{self.space}", *argv]

    def table(self, *args):
        run(*self.wrap(["iptables", *self.lock_options, *args]))

    def drop_from(self, peer=None, probability=None):
        """Incoming packets vanish: all, those of a peer, or some."""
        source = ["-s", peer.ip] if peer else []
        self.table("-A", "INPUT", "!", "-i", "lo", *source, *self.some(probability), "-j", "DROP")

    def drop_to(self, peer=None, probability=None):
        target = ["-d", peer.ip] if peer else []
        self.table("-A", "OUTPUT", "!", "-o", "lo", *target, *self.some(probability), "-j", "DROP")

    @staticmethod
    def some(probability):
        if probability is None:
            return []
        return ["-m", "statistic", "--mode", "random", "--probability", f"{probability:.3f}"]

    def limit(self, mbit):
        """The rate of the link, in each direction. What TCP hands over at once is as large as a burst:
        more would be cut up by the queue, less costs a core at 32 hosts."""
        at_once_bytes = min(burst_bytes(mbit) - HEADERS_BYTES, SEGMENTS_MAX_BYTES)
        run("ip", "-n", self.space, "link", "set", self.inner, "gso_max_size", str(at_once_bytes))
        limit(self.space, self.inner, mbit, HOST_QUEUE_BYTES)
        limit(self.net.bridge, self.outer, mbit, PORT_QUEUE_BYTES)

    def sent_bytes(self):
        """By its link, until now."""
        done = subprocess.run(["ip", "-n", self.space, "-s", "-j", "link", "show", "dev", self.inner],
                              capture_output=True, text=True, check=True)
        return json.loads(done.stdout)[0]["stats64"]["tx"]["bytes"]

    def isolate(self):
        self.drop_from()
        self.drop_to()

    def heal(self):
        self.table("-F")

    def renumber(self):
        run("ip", "-n", self.space, "addr", "del", f"{self.ip}/24", "dev", self.inner)
        self.ip = f"{PREFIX}{next(self.net.numbers)}"
        run("ip", "-n", self.space, "addr", "add", f"{self.ip}/24", "dev", self.inner)

    @contextlib.contextmanager
    def entered(self):
        """The calling thread's new sockets are on this host."""
        setns = ctypes.CDLL(None).setns
        with open("/proc/thread-self/ns/net") as own, open(f"/run/netns/{self.space}") as space:
            assert setns(space.fileno(), 0) == 0
            try:
                yield
            finally:
                assert setns(own.fileno(), 0) == 0


class Net:
    def __init__(self):
        self.pid = os.getpid()
        self.tag = f"gfs{self.pid}"
        self.bridge = f"{self.tag}-sw"
        self.hosts = []
        self.numbers = itertools.count(1)
        run("ip", "netns", "add", self.bridge)
        self.add_bridge("br0")
        # No rules stand at the switch: frames need not ask for them.
        subprocess.run(["nsenter", f"--net=/run/netns/{self.bridge}", "sysctl", "-qw",
                        "net.bridge.bridge-nf-call-iptables=0"], capture_output=True)

    def add_bridge(self, name):
        run("ip", "-n", self.bridge, "link", "add", name, "type", "bridge")
        run("ip", "-n", self.bridge, "link", "set", name, "up")

    def join(self, first, second, mbit):
        """A link of that rate between two bridges."""
        ends = {f"{first}-{second}": first, f"{second}-{first}": second}
        run("ip", "-n", self.bridge, "link", "add", f"{first}-{second}", "type", "veth",
            "peer", "name", f"{second}-{first}")
        for end, bridge in ends.items():
            run("ip", "-n", self.bridge, "link", "set", end, "master", bridge, "up")
            limit(self.bridge, end, mbit, HOST_QUEUE_BYTES)

    def add_host(self, name, bridge="br0"):
        host = Host(self, name, next(self.numbers), bridge)
        self.hosts.append(host)
        return host

    def switch_off(self):
        run("ip", "-n", self.bridge, "link", "set", "br0", "down")

    def switch_on(self):
        run("ip", "-n", self.bridge, "link", "set", "br0", "up")

    def close(self):
        """Every process in the namespaces must have ended."""
        for space in [host.space for host in self.hosts] + [self.bridge]:
            subprocess.run(["ip", "netns", "del", space], capture_output=True)
