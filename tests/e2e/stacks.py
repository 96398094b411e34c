"""The stacks of the programs that a test has started, for the report of a time-out."""

import contextlib
import glob
import os
import re
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor

GDB = ["gdb", "-nx", "-batch", "-iex", "set debuginfod enabled off",
       "-ex", "thread apply all bt 100"]
GDB_TIMEOUT_S = 60  # it cannot attach to a process that hangs in the kernel
OURS = re.compile(r"/(gfs[^/]*|libgfs\.so[.0-9]*)( \(deleted\))?$", re.M)


def read(path):
    with contextlib.suppress(OSError), open(path, errors="replace") as file:
        return file.read()
    return ""


def descendants(pid):
    children = [int(child) for path in glob.glob(f"/proc/{pid}/task/*/children")
                for child in read(path).split()]
    return children + [below for child in children for below in descendants(child)]


def programs(pid, folders=()):
    """The project's programs and libgfs's users at or below pid. A daemon that has detached itself
    is found by a path in one of the folders on its command line."""
    found = [pid, *descendants(pid)]
    for other in map(int, filter(str.isdigit, os.listdir("/proc") if folders else [])):
        command = read(f"/proc/{other}/cmdline")
        if other not in found and any(folder in command for folder in folders):
            found.append(other)
    return [one for one in found if OURS.search(read(f"/proc/{one}/maps"))]


def stacks_of(pid):
    lines = [f"=== stacks of {pid}: " + read(f"/proc/{pid}/cmdline").replace("\0", " ")[:300]]
    for task in sorted(glob.glob(f"/proc/{pid}/task/*")):
        name, _, fields = read(f"{task}/stat").rpartition(") ")
        lines.append(f"{name}) state {fields[:1]} {read(f'{task}/wchan')}")
    # Not a pipe: gdb may be stopping this very process.
    with tempfile.TemporaryFile("w+", errors="replace") as out:
        try:
            subprocess.run([*GDB, "-p", str(pid)], stdin=subprocess.DEVNULL, stdout=out, stderr=out,
                           timeout=GDB_TIMEOUT_S)
        except (OSError, subprocess.TimeoutExpired) as failure:
            lines.append(str(failure))
        out.seek(0)
        lines += [line.rstrip() for line in out if line.startswith(("#", "Thread", "ptrace"))]
    return "\n".join(lines)


def stacks(pids):
    with ThreadPoolExecutor(4) as pool:
        return "\n".join(pool.map(stacks_of, pids))
