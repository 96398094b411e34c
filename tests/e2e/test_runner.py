"""A test that times out fails, runs only once, and is reported with the stacks of its daemons."""

import os
import re
import signal
import subprocess
import sys
import time

import pytest

from daemon import ROOT
from stacks import stacks_of
from waiting import Limit, wait_until

sys.path.insert(0, os.path.join(ROOT, "tools"))

import run_tests  # noqa: E402
import suites  # noqa: E402

SAMPLES = '''
import signal
import pytest
from waiting import pause, wait_until

@pytest.fixture
def frozen(make_cluster):
    cluster = make_cluster(servers=0)
    cluster.master.signal(signal.SIGSTOP)
    with open(__file__ + ".runs", "a") as runs:
        print(cluster.master.pid, file=runs)
    return cluster

def test_wait(frozen):
    try:
        wait_until(lambda: False, "never", 0.01)
    finally:
        frozen.master.kill()

def test_command(frozen):
    frozen.ok("ls", "/", timeout_s=0.3)

def test_whole(frozen):
    signal.alarm(1)
    try:
        pause(600)
    except AssertionError:
        raise ValueError("a library's own") from None
'''


def test_a_time_out_fails_and_shows_stacks(folder, monkeypatch, capsys):
    path = os.path.join(folder, "test_samples.py")
    with open(path, "w") as out:
        out.write(SAMPLES)
    monkeypatch.setenv("PYTHONPATH", os.path.dirname(__file__))
    tally = run_tests.run_e2e_file(path, "1/1", ["-p", "conftest", "--rootdir", folder])
    said = capsys.readouterr().out
    assert (tally.passed, tally.failed) == (0, 3), said
    with open(path + ".runs") as runs:
        masters = runs.read().split()
    assert len(masters) == 3
    dumps = dict(re.findall(r"^=== stacks of (\d+): (.*?)(?=^===|^---)", said, re.M | re.S))
    for pid in masters:
        assert "state T" in dumps[pid] and re.search(r"^#\d+ .* main \(", dumps[pid], re.M), said
    assert any("gfsctl --master" in dump for dump in dumps.values()), said


def test_a_deep_stack_is_shown_to_its_end():
    """A master that serves a request is up to 30 calls deep."""
    nested = "{ " * 30 + "echo; read line; " + ":; }; " * 30
    with subprocess.Popen(["dash", "-c", nested], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as shell:
        shell.stdout.readline()
        dump = stacks_of(shell.pid)
    assert "\n#30 " in dump and "__libc_start_main" in dump, dump


@pytest.mark.parametrize("text", ["", "def test_interrupted():\n    raise KeyboardInterrupt\n"],
                         ids=["empty", "interrupted"])
def test_a_file_whose_tests_do_not_run_fails(folder, monkeypatch, text):
    path = os.path.join(folder, "test_incomplete.py")
    with open(path, "w") as out:
        out.write(text)
    monkeypatch.setenv("PYTHONPATH", os.path.dirname(__file__))
    assert run_tests.run_e2e_file(path, "1/1", ["-p", "conftest", "--rootdir", folder]).failed == 1


@pytest.mark.parametrize("said, failed", [("", 1), ("1..2\nok 1 - a\n", 1),
                                          ("1..2\nok 1 - a\n1..1\nok 2 - b\n", 0)])
def test_a_unit_program_that_ends_early_fails(monkeypatch, said, failed):
    monkeypatch.setattr(run_tests, "run_c_program", lambda *args, **variables: (0, said, 0))
    unit = next(test for test in suites.ONCE if test.kind == "unit")
    assert run_tests.run_unit_program(unit).failed == failed


def test_an_unknown_file_is_refused():
    done = subprocess.run([sys.executable, run_tests.__file__, "test-e2e", "--only", "nonsense"],
                          capture_output=True, text=True)
    assert done.returncode == 2 and "test_nonsense.py" in done.stderr


@pytest.mark.parametrize("target", ["test-new", "test_new", "test-S3", "test-0.5"])
def test_a_suite_needs_a_stage(target):
    assert len(suites.check(f"{target}:\n", "")) == 1
    assert not suites.check(f"{target}:\n", f"stage new /dev/null make {target}\n")


def test_a_program_that_ignores_the_request_to_stop_is_killed(monkeypatch):
    monkeypatch.setattr(run_tests, "STOP_TIMEOUT_S", 0.1)
    code, out, _ = run_tests.run_program(["sleep", "600"], None, 0.5, signal.SIGWINCH)
    assert code is None and "sleep) state" in out and "#0 " in out, out


def test_a_failure_can_cancel_the_other_jobs():
    failed = run_tests.Tally()
    failed.fail("one")
    jobs = [lambda: run_tests.run_program(["sleep", "600"], None), lambda: failed]
    assert run_tests.run_jobs(jobs, stops_at_failure=True) == [None, failed]
    assert run_tests.run_program(["true"], None)[0] == 0


def test_a_limit_grows_while_the_test_is_starved():
    processors = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {min(processors)})
    try:
        with subprocess.Popen(["yes"], stdout=subprocess.DEVNULL) as rival:
            limit, began = Limit(100), time.monotonic()

            def has_grown():
                sum(range(1_000_000))
                return limit.left_s() > limit.seconds - (time.monotonic() - began) + 0.1
            try:
                wait_until(has_grown, "the limit has grown")
            finally:
                rival.kill()
    finally:
        os.sched_setaffinity(0, processors)
