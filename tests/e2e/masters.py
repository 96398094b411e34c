"""A cluster whose metadata is kept by a group of masters."""

import itertools
import os
import re
import signal

from cluster import MASTER_OPTIONS, Cluster
from daemon import Daemon
from waiting import wait_until

NUMBERS = itertools.count(1)
PORT = 7400
GROUP_OPTIONS = []  # conftest.py adds to them
DOCS = os.path.join(os.path.dirname(__file__), "..", "..", "docs", "reference", "masters.md")


def manual(title):
    """The commands that docs/reference/masters.md gives under that heading, as lists of words."""
    with open(DOCS) as file:
        text = file.read()
    block = text[text.index(f"\n## {title.rstrip('.')}\n"):]
    lines = re.search(r"```sh\n(.*?)```", block, re.S)[1].splitlines()
    return [line.split() for line in lines]


def wait_refusal(cluster, words, *args, **options):
    """The error of a command that must fail, once it has these words. With a short --timeout, a try
    can end before the master has said why."""
    def says():
        err = cluster.fails(*args, **options).err
        print(err)  # shown if the test fails
        return words in err and err
    return wait_until(says, f"{args} fails with {words!r}")


def new_addr():
    """Below 127/8, so that nobody else has its port."""
    number = next(NUMBERS)
    return (f"127.{100 + os.getpid() % 100}.{os.getpid() // 100 % 250}.{1 + number % 250}:"
            f"{PORT + number // 250}")


class Masters:
    """What Cluster takes for its master: all of them, by one list."""

    def __init__(self, daemons):
        self.daemons = daemons
        self.addr = ",".join(daemon.addr for daemon in daemons)

    def start(self):
        for daemon in self.daemons:
            daemon.spawn()
        for daemon in self.daemons:
            wait_until(daemon.listening, f"{daemon.name} listening", 20)


class GroupCluster(Cluster):
    def __init__(self, folder, count=3, servers=3, master_options=(), server_options=(), addrs=None):
        super().__init__(folder, servers, master_options, server_options)
        addrs = addrs or [new_addr() for _ in range(count)]
        self.options = MASTER_OPTIONS + GROUP_OPTIONS + list(master_options)
        self.masters = []
        for addr in addrs:
            self.new_master(addr, ["--peers", ",".join(addrs)] if count > 1 else [])
        self.master = Masters(self.masters)

    def new_master(self, addr, args):
        daemon = Daemon("gfs-master", f"master{len(self.masters)}", self.folder, args + self.options)
        daemon.addr = addr
        self.masters.append(daemon)
        return daemon

    def do(self, words, addrs):
        """A command of the manual, with our addresses in place of its; a master starts and stays."""
        for theirs, ours in addrs.items():
            words = [word.replace(theirs, ours) for word in words]
        if words[0] == "gfs-master":
            assert words[1:4] == ["--data", "D", "--listen"]
            self.new_master(words[4], words[5:]).start()
        else:
            assert words[0] == "gfsctl"
            self.ok("--timeout", "60", *words[1:])

    def daemons(self):
        return self.masters + self.servers

    def master_list(self, by=None):
        """masters --json, of one of them if given; an empty list while it does not answer."""
        args = ["--master", by.addr] if by else []
        result = self.ctl(*args, "--json", "--timeout", "4", "masters")
        return result.json() if result.code == 0 else []

    def wait_list(self, by=None):
        return wait_until(lambda: self.master_list(by), "the list of masters")

    def term(self, by=None):
        return wait_until(lambda: max((m["term"] for m in self.master_list(by)), default=0), "the term")

    def leader(self, among=None):
        """The master that leads, by what those say that run; None."""
        for daemon in among or self.masters:
            if daemon.is_alive():
                leads = [m["addr"] for m in self.master_list(daemon) if m["role"] == "leader"]
                if len(leads) == 1:
                    return next(m for m in self.masters if m.addr == leads[0])
        return None

    def wait_leader(self, among=None):
        return wait_until(lambda: self.leader(among), "a leader", 20)

    def wait_whole(self, lag_max=0):
        """All masters are up, with all that there is. While clients write, allow some lag."""
        def is_whole():
            masters = self.master_list()
            return (len(masters) == len(self.masters) and
                    all(m["state"] == "up" and m["lag"] in range(lag_max + 1) for m in masters) and
                    sorted(m["role"] for m in masters) ==
                    ["follower"] * (len(masters) - 1) + ["leader"])
        wait_until(is_whole, "all masters up and even", 20)

    def depose(self, leader):
        """It is stopped until another one leads, and then restarts itself."""
        leader.signal(signal.SIGSTOP)
        try:
            self.wait_leader([master for master in self.masters if master is not leader])
        finally:
            leader.signal(signal.SIGCONT)

    def follower(self):
        leader = self.wait_leader()
        return next(master for master in self.masters if master is not leader)


def in_use(group):
    """What a fixture yields from: the cluster runs, and ends with nothing wrong."""
    try:
        group.start()
        group.wait_leader()
        yield group
        for daemon in group.daemons():
            print(f"--- {daemon.name}\n{daemon.log(25)}")  # shown if the test has failed
        wrong = group.finish()
    finally:
        group.kill_all()
    assert not wrong, "\n".join(wrong)
