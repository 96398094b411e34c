"""Removes the machines of a soak test that was killed. It waits for the end of its input."""

import contextlib
import os
import signal
import subprocess
import sys
from pathlib import Path

from disk import use_private_mounts


def start():
    """Moves the caller to a new mount namespace, by which the cleaner knows its processes."""
    use_private_mounts()
    code = f"import cleaner; cleaner.clean('gfs{os.getpid()}')"  # the tag of its Net
    return subprocess.Popen([sys.executable, "-c", code], stdin=subprocess.PIPE,
                            env={"PYTHONPATH": ":".join(sys.path), "PATH": os.environ["PATH"]},
                            start_new_session=True)


def others():
    own = os.readlink("/proc/self/ns/mnt")
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if os.readlink(process / "ns/mnt") == own and int(process.name) != os.getpid():
                yield int(process.name)


def clean(tag):
    sys.stdin.read()
    killed = set()
    while left := set(others()) - killed:  # supervisors start new daemons meanwhile
        killed |= left
        for pid in left:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
    for space in Path("/run/netns").glob(f"{tag}-*"):
        subprocess.run(["ip", "netns", "del", space.name])
