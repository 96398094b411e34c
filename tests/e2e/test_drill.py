"""gfsctl drill: each drill holds; a failure is told; nothing is left behind, however it ends."""

import json
import os
import re
import signal
import stat
import subprocess

import pytest

from daemon import BIN
from waiting import BENCHMARK, SLOW, wait_until

GFSCTL = os.path.join(BIN, "gfsctl")
FINISH_S = 180
MEASURED = "no user waited longer"  # this expectation counts only in make bench-limits


def begin(folder, *args):
    return subprocess.Popen([GFSCTL, *args], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE, text=True, env=dict(os.environ, TMPDIR=folder))


def finish(drill):
    out, err = drill.communicate(timeout=FINISH_S * SLOW)
    return drill.returncode, out, err


def left_behind(folder):
    """Directories of drills, and processes whose data is in them."""
    left = [name for name in os.listdir(folder) if name.startswith("gfs-drill-")]
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{pid}/cmdline", "rb") as file:
                line = file.read()
        except OSError:
            continue
        if b"gfs-drill-" in line and folder.encode() in line:
            left.append(line)
    return left


def drill_names():
    done = subprocess.run([GFSCTL, "--json", "drill", "list"], capture_output=True, check=True)
    return [entry["drill"] for entry in json.loads(done.stdout)]


def test_every_drill_holds(folder):
    names = drill_names()
    assert len(names) >= 7
    assert names[0] in subprocess.check_output([GFSCTL, "drill", "LIST"], text=True)
    # Side by side: each has a cluster of its own. Sanitizers take the processors for themselves.
    at_once = len(names) if SLOW == 1 else 1
    ends = {}
    for first in range(0, len(names), at_once):
        drills = {name: begin(folder, "--json", "drill", name)
                  for name in names[first:first + at_once]}
        ends.update((name, finish(drill)) for name, drill in drills.items())
    for name, (code, out, err) in ends.items():
        (told,) = json.loads(out)
        missed = [step["text"] for step in told["steps"] if step.get("held") is False]
        assert all(text.startswith(MEASURED) and not BENCHMARK for text in missed), (name, out, err)
        assert (code, told["held"], told["failed"]) == (bool(missed), not missed, len(missed)), (out, err)
        assert told["drill"] == name and told["expected"] == sum("held" in s for s in told["steps"])
    assert not left_behind(folder)


def test_a_drill_that_does_not_hold_says_so(folder):
    """Chunkservers that do not start a second time."""
    programs = os.path.join(folder, "bin")
    os.mkdir(programs)
    os.symlink(os.path.join(BIN, "gfs-master"), os.path.join(programs, "gfs-master"))
    script = os.path.join(programs, "gfs-chunkserver")
    with open(script, "w") as file:
        file.write(f'#!/bin/sh\n[ ! -e "$2" ] || {{ echo "no second time" >&2; exit 1; }}\n'
                   f'exec "{BIN}/gfs-chunkserver" "$@"\n')
    os.chmod(script, stat.S_IRWXU)
    code, out, err = finish(begin(folder, "--json", "drill", "--bin", programs, "kill-server"))
    (told,) = json.loads(out)
    assert code == 1 and told["held"] is False and told["failed"] == 1
    assert "did not start: no second time" in err
    assert not left_behind(folder)


@pytest.mark.parametrize("signo", [signal.SIGINT, signal.SIGKILL])
def test_nothing_is_left_of_a_drill_that_is_ended(folder, signo):
    drill = begin(folder, "drill", "kill-server")
    where = re.search(r"run in (\S+);", drill.stdout.readline() + drill.stdout.readline())[1]
    assert os.path.isdir(where) and left_behind(folder)
    drill.send_signal(signo)
    finish(drill)
    assert drill.returncode == -signo
    wait_until(lambda: not left_behind(folder), "everything is gone")


def test_what_is_no_drill_is_wrong_usage(folder):
    code, _, err = finish(begin(folder, "drill", "kill-everybody"))
    assert code == 2 and "kill-everybody" in err and err.count("\n") == 1
    code, _, err = finish(begin(folder, "drill", "--bin", folder, "kill-server"))
    assert code == 1 and "--bin" in err and err.count("\n") == 1
