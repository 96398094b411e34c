"""A cluster under test: one master, some chunkservers, gfsctl; all in a folder of its own."""

import contextlib
import functools
import itertools
import json
import os
import random
import subprocess
import threading

from daemon import BIN, Daemon
from waiting import TimedOut, communicate, wait_until

MIB = 1 << 20
BLOCK = 65536
CTL_TIMEOUT_S = 60

# Shorter times than a real cluster has, so that its slow reactions fit into a test.
MASTER_OPTIONS = ["--heartbeat-ms", "200", "--dead-missed", "8", "--startup-wait-ms", "1000"]
# DATA_LOG: what chunkservers keep their data on.
SERVER_OPTIONS = ["--free-min", "16M", "--data-log", os.environ.get("DATA_LOG", "leveldb")]


# Under a sanitizer gfsctl takes ten times as long to start, and tests ask it all the time. PLAIN_BIN is
# where one without is: it asks most of what moves no data.
PLAIN_BIN = os.environ.get("PLAIN_BIN")
# Python cannot load a libgfs that was built with a sanitizer. The daemons still have theirs.
PLAIN_LIB = os.path.join(os.path.dirname(PLAIN_BIN or BIN), "lib")
MOVES_DATA = {"put", "get", "cat", "tail", "append", "cp", "checksum", "scrub", "backup", "mirror"}
SANITIZED_EVERY = int(os.environ.get("SANITIZED_EVERY", 8))
ASKED = itertools.count()


def quick_ctl(directory):
    """The Makefile's QUICK_CTL, if it is as new as the gfsctl in that directory."""
    usual = os.path.join(directory, "gfsctl")
    quick = os.path.join(os.path.dirname(directory), "quick", "gfsctl")
    is_current = os.path.exists(quick) and os.path.getmtime(quick) >= os.path.getmtime(usual)
    return quick if is_current else usual


def ctl_program(args):
    is_plain = PLAIN_BIN and not MOVES_DATA.intersection(args) and next(ASKED) % SANITIZED_EVERY
    return quick_ctl(PLAIN_BIN if is_plain else BIN)


@functools.lru_cache(maxsize=4)
def random_bytes(size, seed=1):
    return random.Random(seed).randbytes(size)


def run_fed(argv, data, timeout_s, cwd):
    """(exit code, stdout, stderr). Popen by itself would write the data 4 KiB at a time."""
    def run(stdin, data=None):
        with subprocess.Popen(argv, stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              cwd=cwd) as proc:
            out, err = communicate(proc, timeout_s, data)
        return proc.returncode, out, err

    if data is None or len(data) <= BLOCK:
        return run(None if data is None else subprocess.PIPE, data)
    source, sink = os.pipe()

    def feed():
        with contextlib.suppress(BrokenPipeError), open(sink, "wb") as pipe:
            pipe.write(data)
    threading.Thread(target=feed, daemon=True).start()
    with open(source, "rb") as pipe:
        return run(pipe)


class Result:
    def __init__(self, args, code, out, err):
        self.args = args
        self.code = code
        self.out = out
        self.err = err.decode(errors="replace")

    @property
    def text(self):
        return self.out.decode(errors="surrogateescape")

    @property
    def lines(self):
        return self.text.splitlines()

    def json(self):
        return json.loads(self.text)

    def __repr__(self):
        return f"gfsctl {self.args} -> {self.code}\nout: {self.out[:500]}\nerr: {self.err[:2000]}"


class Cluster:
    def __init__(self, folder, servers=3, master_options=(), server_options=(), racks=None):
        self.folder = folder
        os.makedirs(folder, exist_ok=True)
        self.master = Daemon("gfs-master", "master", folder,
                             MASTER_OPTIONS + list(master_options))
        self.servers = []
        self.server_options = SERVER_OPTIONS + list(server_options)
        self.first_count = servers
        self.racks = racks

    def start(self):
        self.master.start()
        for index in range(self.first_count):
            rack = ["--rack", self.racks[index]] if self.racks else []
            self.add_server(*rack)
        self.wait_servers_up(len(self.servers))
        return self

    def add_server(self, *options, data=None, start=True):
        args = ["--master", self.master.addr] + self.server_options + list(options)
        server = Daemon("gfs-chunkserver", f"server{len(self.servers)}", self.folder, args, data)
        self.servers.append(server)
        if start:
            server.start()
        return server

    def daemons(self):
        return [self.master] + self.servers

    # ---- gfsctl --------------------------------------------------------------------------------
    def ctl_argv(self, *args):
        fixed = [arg if isinstance(arg, bytes) else str(arg) for arg in args]
        return [ctl_program(fixed), "--master", self.master.addr] + fixed

    def ctl(self, *args, stdin=b"", timeout_s=CTL_TIMEOUT_S, cwd=None):
        """Runs gfsctl to its end, whatever that is."""
        return Result(args, *run_fed(self.ctl_argv(*args), stdin, timeout_s, cwd))

    def ok(self, *args, **options):
        result = self.ctl(*args, **options)
        if result.code == 1 and ("timed out" in result.err or "handshake in time" in result.err):
            raise TimedOut(result)
        assert result.code == 0, result
        return result

    def fails(self, *args, **options):
        """Fails with 1 and one line on stderr, as the service's and local failures must."""
        result = self.ctl(*args, **options)
        assert result.code == 1, result
        assert result.err.count("\n") == 1 and result.err.endswith("\n"), result
        return result

    def popen(self, *args, **options):
        return subprocess.Popen(self.ctl_argv(*args), **options)

    def json(self, *args):
        return self.ok("--json", *args).json()

    def put_bytes(self, data, path, *options):
        self.ok("put", *options, "-", path, stdin=data)

    def get_bytes(self, path, *options):
        return self.ok(*options, "get", path, "-").out

    # ---- state ---------------------------------------------------------------------------------
    def server_list(self):
        """servers --json, or an empty list while the master is away."""
        result = self.ctl("--json", "--timeout", "4", "servers")
        return result.json() if result.code == 0 else []

    def count_up(self):
        return sum(server["state"] == "up" for server in self.server_list())

    def wait_servers_up(self, count):
        wait_until(lambda: self.count_up() == count, f"{count} chunkservers up")

    def chunk_total(self):
        return sum(server["chunks"] for server in self.server_list())

    def exists(self, path):
        result = self.ctl("stat", path)
        assert result.code in (0, 1), result
        return result.code == 0

    def replicas(self, path, state="ok"):
        """For each chunk, the servers (Daemon) whose replica is in that state."""
        by_addr = {server.addr: server for server in self.servers}
        return [[by_addr[replica["addr"]] for replica in chunk["replicas"]
                 if replica["state"] == state]
                for chunk in self.json("stat", path)["chunks"]]

    def wait_replicas_ok(self, path, count):
        wait_until(lambda: all(len(ok) == count for ok in self.replicas(path)),
                   f"{count} good replicas of {path}")

    # ---- end -----------------------------------------------------------------------------------
    def finish(self):
        """Stops everything; returns what was wrong with it."""
        wrong = []
        for daemon in reversed(self.daemons()):
            try:
                problem = daemon.check_end()
            except AssertionError as failure:
                problem = f"{failure}\n{daemon.log()}\n{getattr(failure, 'stacks', '')}"
            if problem:
                wrong.append(problem)
        return wrong

    def kill_all(self):
        for daemon in self.daemons():
            daemon.kill()
