"""The clusters that a sweep tries: which daemon has the fault, and what could hide a loss of it."""

import os
import re
import secrets
import signal
from typing import NamedTuple

from cluster import Cluster
from daemon import BUILD, SHARED_BIN
from stacks import stacks_of
from masters import GroupCluster
from script import Finding, Script
from waiting import wait_until

FAULTY = os.path.join(BUILD, "tests", "faulty.so")
PHASES = ("begin", "again")  # a daemon of no data, and one that finds data
MASTER_OPTIONS = ["--chunk-size", "4M", "--collect-delay-s", "1", "--trash-s", "1",
                  "--startup-wait-ms", "500"]
SERVER_OPTIONS = ["--free-min", "1M", "--write-buffer", "1M", "--data-db-max-bytes", "16M",
                  "--report-interval-ms", "200"]
ASSERTED = re.compile(r"Assertion|Unexpected error")
# Where running out of memory or threads ends a program: C++ has no other answer.
ENDS_A_PROGRAM = re.compile(r"libleveldb|libstdc\+\+|libsnappy")


class Setup(NamedTuple):
    program: str  # of the daemon that has the fault
    servers: int  # as many as the goal
    masters: int = 1
    server_options: tuple = ()
    is_sealed: bool = False  # with a key for what is on disk


# A place that was met in one is left out of those below it. Where the chunkserver is alone nobody
# else has what it loses; a copy on another would be repaired from, and hide it.
SETUPS = {
    "server": Setup("gfs-chunkserver", servers=1),
    "segment": Setup("gfs-chunkserver", servers=1, server_options=("--data-log", "segment")),
    "sealed": Setup("gfs-chunkserver", servers=1, is_sealed=True),
    "replica": Setup("gfs-chunkserver", servers=2),
    "master": Setup("gfs-master", servers=2),
    "sealed-master": Setup("gfs-master", servers=1, is_sealed=True),
    "voter": Setup("gfs-master", servers=1, masters=3),
}


def faulty_env(**variables):
    return dict(os.environ, LD_PRELOAD=FAULTY, **variables)


def new_key(path):
    with open(path, "w", opener=lambda name, flags: os.open(name, flags, 0o600)) as out:
        out.write(secrets.token_hex(32) + "\n")
    return path


def make_cluster(folder, setup):
    os.makedirs(folder, exist_ok=True)
    key = ["--data-key", new_key(os.path.join(folder, "key"))] if setup.is_sealed else []
    options = {"servers": setup.servers,
               "master_options": MASTER_OPTIONS + ["--goal", str(setup.servers)] + key,
               "server_options": SERVER_OPTIONS + list(setup.server_options) + key}
    if setup.masters > 1:
        return GroupCluster(folder, setup.masters, **options)
    return Cluster(folder, **options)


def died_in_cxx(log):
    """By the stack that faulty.c prints: the first frame that is not the C library's."""
    frames = [line for line in log.splitlines() if re.search(r"\[0x[0-9a-f]+\]$", line)]
    inner = [line for line in frames if not re.search(r"/(faulty|libc)\.so", line)]
    return bool(inner) and bool(ENDS_A_PROGRAM.search(inner[0]))


class Run:
    """One cluster, one daemon of it with a fault, the script in two turns around a restart."""

    def __init__(self, folder, setup, phase, variables, may_end=()):
        self.setup = setup
        self.cluster = make_cluster(folder, setup)
        self.phase = phase
        self.variables = variables
        self.may_end = may_end
        self.victim = None

    def arm(self, phase):
        armed = phase == self.phase
        self.victim.env = faulty_env(**self.variables) if armed else dict(os.environ)

    def start_victim(self):
        """It may refuse to start, in good order, and is started without the fault then."""
        victim = self.victim
        victim.spawn()
        try:
            wait_until(lambda: victim.listening() or not victim.is_alive(), "it serves or has ended")
        except AssertionError as wrong:
            raise Finding(f"{victim.name}: {wrong}\n{stacks_of(victim.pid)}") from None
        if victim.listening():
            victim.addr = victim.listening()
            return
        self.check_end()
        victim.may_be_dead = True
        victim.env = dict(os.environ)
        victim.start()

    def check_end(self):
        code = self.victim.proc.poll()
        if code is None:
            return
        log = self.victim.log(40)
        may_end = -code in self.may_end and not ASSERTED.search(log)
        may_end = may_end or bool(self.may_end) and died_in_cxx(log)
        if code < 0 and not may_end:
            raise Finding(f"{self.victim.name} died of {signal.Signals(-code).name}:\n{log}")

    def hits(self):
        """The places that have failed."""
        try:
            with open(self.variables.get("GFS_FAULT_HIT", "/nonexistent")) as lines:
                return {line.split()[0] for line in lines}
        except FileNotFoundError:
            return set()

    def start_first(self, daemon):
        """The first one that runs the program has the fault."""
        if self.victim is None and daemon.program == self.setup.program:
            self.victim = daemon
            daemon.bin = SHARED_BIN
            if self.setup.masters > 1:  # it leads in the first phase, and follows in the second
                daemon.args += ["--election-ms", "140"]
            self.arm(PHASES[0])
            self.start_victim()
        else:
            daemon.start()

    def start(self):
        masters = self.cluster.masters if self.setup.masters > 1 else [self.cluster.master]
        for daemon in masters:
            self.start_first(daemon)
        for _ in range(self.setup.servers):
            self.start_first(self.cluster.add_server(start=False))
        self.wait_up("the cluster is up, or its daemon failed")

    def wait_up(self, what):
        wait_until(lambda: self.cluster.count_up() == self.setup.servers or self.hits() or
                   not self.victim.is_alive(), what)

    def restart(self, env_phase):
        self.check_end()
        if self.victim.is_alive():
            self.victim.terminate()
            self.check_end()
        self.arm(env_phase)
        self.start_victim()

    def check(self, script):
        """All is as acknowledged; of masters, by what the one has that had the fault."""
        self.cluster.wait_servers_up(self.setup.servers)
        if self.setup.masters > 1:
            self.cluster.wait_whole()
            self.cluster.ok("masters", "transfer", self.victim.addr)
        script.check()

    def run(self):
        """Returns the places that were met."""
        try:
            self.start()
            script = Script(self.cluster)
            script.run(0)
            self.restart(PHASES[1])
            self.wait_up("up again, or its daemon failed")
            script.run(1)
            self.restart(None)
            self.check(script)
            return self.hits()
        finally:
            self.cluster.kill_all()
