"""One gfs-master or gfs-chunkserver process under test."""

import contextlib
import glob
import itertools
import os
import re
import signal
import socket
import subprocess
import time
import weakref

from waiting import communicate, pause, wait_until

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BUILD = os.path.join(ROOT, os.environ.get("BUILD", "build"))
BIN = os.path.join(BUILD, os.environ.get("PROGRAMS", "bin"))  # see make check
SHARED_BIN = os.path.join(BUILD, "shared")  # the daemons, with LevelDB as a shared library
# NET_THREADS: of every daemon whose test gives no number. Without it a chunkserver has none, so that
# tests do not depend on the machine's cores.
NET_THREADS = os.environ.get("NET_THREADS")
# Locked by each test that needs the fixed addresses of recorded data, in whichever checkout.
FIXED_ADDRESSES_LOCK = "/proc/self/ns/net"
START_TIMEOUT_S = 20
STOP_TIMEOUT_S = 20
FREEZE_TIMEOUT_S = 5
CANNOT_LISTEN = re.compile(r"event=start_failed.*=CONN\b|gfs-s3: cannot listen on")


def tail(path, lines=15):
    try:
        with open(path, errors="replace") as file:
            return "".join(file.readlines()[-lines:])
    except FileNotFoundError:
        return ""


def last_words(path):
    """The end of a log; of a sanitizer's report the beginning, which says what and where."""
    lines = tail(path, 400).splitlines(keepends=True)
    for at, line in enumerate(lines):
        if re.search(r"(ERROR|WARNING): \w+Sanitizer", line):
            report = itertools.takewhile(lambda line: "Shadow bytes" not in line, lines[at:at + 80])
            return "".join(report)
    return "".join(lines[-40:])


def is_running(pid):
    """True if a thread is neither stopped nor inside the kernel, from where it returns stopped."""
    for path in glob.glob(f"/proc/{pid}/task/*/stat"):
        with contextlib.suppress(OSError), open(path) as stat:
            if stat.read().rpartition(") ")[2].startswith(("R", "S")):
                return True
    return False


def freeze(pid):
    """Returns once every thread has stopped: until then they still answer."""
    os.kill(pid, signal.SIGSTOP)
    until = time.monotonic() + FREEZE_TIMEOUT_S
    while is_running(pid) and time.monotonic() < until:
        pause(0.001)


def wait_logged(proc):
    """Waits until the thread that writes the log is idle: a reply can overtake its log line."""
    def is_writing(path):
        with contextlib.suppress(OSError), open(path) as stat:
            return re.search(r"\(gfs-log\) [RD]", stat.read())

    if proc is not None and proc.poll() is None:
        until = time.monotonic() + FREEZE_TIMEOUT_S
        writers = list(filter(is_writing, glob.glob(f"/proc/{proc.pid}/task/*/stat")))
        while any(map(is_writing, writers)) and time.monotonic() < until:
            pause(0.001)


def with_clock(offset):
    """The environment for a program without sanitizers whose clock is off by "+1d", say."""
    return dict(os.environ, FAKETIME=offset, FAKETIME_DONT_FAKE_MONOTONIC="1",
                LD_PRELOAD=glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0])


class Daemon:
    """Its data, stdout and log are folder/NAME, folder/NAME.out and folder/NAME.log."""

    credentials = {}  # by program, for those whose test gives none; conftest.py fills it

    def __init__(self, program, name, folder, args, data=None):
        self.name = name
        self.program = program
        self.args = [str(arg) for arg in args]
        self.credential = self.credentials.get(program)  # unless args has one
        self.data = data or os.path.join(folder, name)
        self.out_path = os.path.join(folder, name + ".out")
        self._log_path = os.path.join(folder, name + ".log")
        self.proc = None
        self.addr = None  # kept over restarts
        self.listen = "127.0.0.1:0"  # when it starts first
        self._port_holder = None
        self.may_be_dead = True
        self.env = dict(os.environ)
        self.prefix = []  # a command under which it runs, prlimit for instance
        self.bin = BIN  # where its program is

    def credential_args(self):
        lacks = self.credential and "--credential" not in self.args
        return ["--credential", self.credential] if lacks else []

    def command(self, listen):
        has_threads = NET_THREADS or self.program == "gfs-chunkserver"
        threads = ["--net-threads", NET_THREADS or "0"] if has_threads else []
        return (self.prefix + [os.path.join(self.bin, self.program), "--data", self.data, "--listen",
                               listen] + threads + self.args + self.credential_args())

    def spawn(self):
        """Starts the process without waiting for it to serve."""
        assert not self.is_alive(), f"{self.name} runs already"
        with open(self.out_path, "wb") as out, open(self.log_path, "ab") as log:
            self.proc = subprocess.Popen(self.command(self.addr or self.listen), env=self.env,
                                         stdin=subprocess.DEVNULL, stdout=out, stderr=log)
        self.may_be_dead = False
        return self

    def start(self):
        """Starts it, on its old address if it had one, and waits until it serves."""
        self.spawn()

        def is_decided():
            if self.listening() or self.proc.poll() is None:
                return self.listening()
            # While it was down its port may have become the near end of another test's connection.
            if self.addr is None or not CANNOT_LISTEN.search(self.log(2)):
                return True
            self.spawn()
            return False
        wait_until(is_decided, f"{self.name} listening", START_TIMEOUT_S)
        if not self.listening():
            self.may_be_dead = True
            raise AssertionError(f"{self.name} ended with {self.proc.poll()}:\n{self.log()}")
        self.addr = self.listening()
        return self

    def listening(self):
        """The address of the line on stdout, once it is there."""
        with open(self.out_path) as out:
            line = out.readline()
        if line.startswith("listening on ") and line.endswith("\n"):
            return line[len("listening on "):].strip()
        return None

    def http(self):
        """The address of the next line, of one that runs with --http."""
        def both_lines():  # they are written one after the other
            with open(self.out_path) as out:
                text = out.read()
            return text.count("\n") >= 2 and text.splitlines()

        lines = wait_until(both_lines, f"{self.name} tells its HTTP address", START_TIMEOUT_S)
        assert lines[1].startswith("http on 127.0.0.1:"), lines
        return lines[1].removeprefix("http on ")

    @property
    def log_path(self):
        wait_logged(self.proc)
        return self._log_path

    @property
    def port(self):
        return int(self.addr.rsplit(":", 1)[1])

    @property
    def pid(self):
        return self.proc.pid

    def is_alive(self):
        return self.proc is not None and self.proc.poll() is None

    def signal(self, signo):
        if signo == signal.SIGSTOP and self.is_alive():
            freeze(self.pid)
        else:
            self.proc.send_signal(signo)

    def kill(self):
        """SIGKILL: the usual way to stop."""
        self.may_be_dead = True
        if self.is_alive():
            wait_logged(self.proc)
            self.proc.kill()
        if self.proc is not None:
            self.proc.wait()
            self._hold_port()

    def _hold_port(self):
        """A bound socket that does not listen refuses connections and lets the daemon bind again,
        but keeps the kernel from giving the port to another test."""
        if self._port_holder is None and self.addr and self.addr.startswith("127.0.0.1:"):
            holder = socket.socket()
            holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            self._port_holder = weakref.finalize(self, holder.close)
            with contextlib.suppress(OSError):
                holder.bind(("127.0.0.1", self.port))

    def terminate(self):
        """SIGTERM; returns the exit code."""
        self.may_be_dead = True
        if self.is_alive():
            self.proc.send_signal(signal.SIGCONT)
            self.proc.terminate()
        return self.wait()

    def wait(self):
        self.may_be_dead = True
        communicate(self.proc, STOP_TIMEOUT_S)
        self._hold_port()
        return self.proc.returncode

    def restart(self):
        self.kill()
        return self.start()

    def log(self, lines=15):
        return tail(self.log_path, lines)

    def rss_bytes(self):
        with open(f"/proc/{self.pid}/status") as status:
            for line in status:
                if line.startswith("VmRSS:"):
                    return int(line.split()[1]) * 1024
        raise AssertionError("no VmRSS")

    def check_end(self):
        """At the end of a test: it is alive, or was stopped by the test, and ends in order."""
        if self.proc is None:
            return None
        if found := re.search(r"event=audit_found_work.*", tail(self._log_path, 100000)):
            self.terminate()
            return f"a worklist of {self.name} has missed a chunk:\n{found[0]}"
        if self.proc.poll() is not None:
            if self.may_be_dead:
                return None
            return f"{self.name} died with {self.proc.returncode}:\n{last_words(self.log_path)}"
        code = self.terminate()
        if code != 0:
            return f"{self.name} ended with {code} on SIGTERM:\n{last_words(self.log_path)}"
        return None
