"""Waiting on conditions, never for luck. SLOW stretches deadlines for sanitizer builds."""

import os
import subprocess
import threading
import time

from stacks import programs, read, stacks

SLOW = 4 if os.environ.get("SANITIZE") else 1
# A test names the time that is ample on an idle machine. It fails after this many times as long.
PATIENCE = 3
BENCHMARK = bool(os.environ.get("BENCHMARK"))  # make bench-limits: the test has the machine to itself
POLL_S = 0.02
POLL_MAX_S = 0.2

folders = []  # of the tests that run now; conftest.py fills it


class TimedOut(AssertionError):
    """A time limit was exceeded. The stacks are taken at once, before any cleanup ends the hang."""

    def __init__(self, what):
        super().__init__(what)
        self.stacks = stacks(programs(os.getpid(), folders))


def starved_s():
    """For how long this thread has waited for a processor, in Linux and in a hypervisor."""
    queued_ns = (read("/proc/thread-self/schedstat") or "0 0").split()[1]
    stolen_ticks = read("/proc/stat").split(maxsplit=9)[8]
    return int(queued_ns) / 1e9 + int(stolen_ticks) / os.sysconf("SC_CLK_TCK") / os.cpu_count()


class Limit:
    """A time limit that grows by the time for which the calling thread is starved."""

    def __init__(self, timeout_s):
        self.seconds = timeout_s * PATIENCE * SLOW
        self._end = time.monotonic() - starved_s() + self.seconds

    def left_s(self):
        return self._end - time.monotonic() + starved_s()


def assert_in_time(seconds, limit_s):
    """A measurement, which counts only in `make bench-limits`."""
    assert not BENCHMARK or seconds < limit_s, f"took {seconds:.2f} s, the limit is {limit_s} s"


def pause(seconds=POLL_S):
    threading.Event().wait(seconds)


def wait_until(condition, what, timeout_s=15):
    """Returns the first true value of condition(); fails the test at Limit(timeout_s)."""
    began, limit = time.monotonic(), Limit(timeout_s)
    while True:
        asked = time.monotonic()
        value = condition()
        if value:
            return value
        now = time.monotonic()
        if now > began + limit.seconds and limit.left_s() <= 0:
            raise TimedOut(f"not within {now - began:.0f} s: {what}")
        # In a long wait, a condition that starts a program must leave the cores to other tests.
        pause(max(POLL_S, min(10 * (now - asked), (now - began) / 4, POLL_MAX_S)))


def communicate(proc, timeout_s, data=None):
    """Popen.communicate, which kills the process at Limit(timeout_s) and fails the test."""
    limit = Limit(timeout_s)
    try:
        while (left_s := limit.left_s()) > 0:
            try:
                return proc.communicate(data, left_s)
            except subprocess.TimeoutExpired:
                data = None
        raise TimedOut(f"not ended within {limit.seconds} s: {proc.args}")
    except BaseException:
        proc.kill()
        proc.wait()
        raise
