"""What the benchmarks ask of running processes."""

import ctypes
import json
import time
import urllib.request

LIBC = ctypes.CDLL(None)


def cpu_ms(pid):
    """Of all its threads, ended ones too, to the nanosecond: /proc/PID/stat has steps of 10 ms."""
    clock = ctypes.c_int()
    if LIBC.clock_getcpuclockid(pid, ctypes.byref(clock)):
        raise ProcessLookupError(pid)
    return 1000 * time.clock_gettime(clock.value)


def anonymous_bytes(pid):
    """Its memory without mapped files, which the kernel can take back."""
    with open(f"/proc/{pid}/status") as status:
        return next(int(line.split()[1]) * 1024 for line in status if line.startswith("RssAnon:"))


def metric(daemon, name):
    with urllib.request.urlopen(f"http://{daemon.http()}/metrics") as reply:
        return next(float(line.split()[1]) for line in reply if line.startswith(f"{name} ".encode()))


def repair_state(cluster):
    """What `gfsctl repair` tells, over HTTP: to start gfsctl keeps a core busy for 10 ms, which a
    reader would feel."""
    with urllib.request.urlopen(f"http://{cluster.master.http()}/api/repair") as reply:
        return json.load(reply)


def at_goal(cluster):
    repair = repair_state(cluster)
    wanting = sum(cls["chunks"] for cls in repair["classes"]
                  if cls["name"] in ("last_copy", "two_copies", "below_goal"))
    return wanting + repair["awaited"] == 0 and not repair["copies"]
