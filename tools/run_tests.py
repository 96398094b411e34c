"""Builds and runs a suite of tools/suites.py, and ends in one line "N passed, N failed".

    BUILD=build tools/run_tests.py test-e2e --only tail --only records

A program that crashes or hangs counts as a failure, and with CI set so does a skipped test. The
numbers also go to BUILD/results-SUITE.json.

No test is run again. A program that hangs is reported with its stacks and those of its children.
"""

import argparse
import contextlib
import functools
import glob
import json
import os
import re
import select
import signal
import subprocess
import sys
import tempfile
import time
import xml.etree.ElementTree as ElementTree
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait

import builds
import suites

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, os.path.join(ROOT, "tests", "e2e"))

from stacks import descendants, programs, stacks  # noqa: E402

BUILD = os.path.join(ROOT, builds.BUILD)
PROGRAM_TIMEOUT_S = 600
E2E_TIMEOUT_S = 1200
STOP_TIMEOUT_S = 60
# Tests wait longer than they compute. All suites share the workers; beyond WORKERS, a test starts
# only after the processors were idle for IDLE_SHARE of IDLE_LOOK_S.
WORKERS = int(os.environ.get("TEST_WORKERS", 3 * (os.cpu_count() or 2)))
IDLE_SHARE = 0.2
IDLE_LOOK_S = 0.5
# Files whose tests take long go first and in parts, so that none runs alone at the end.
E2E_LONG = {"machine_procedures": 2, "kept_data": 2, "released_interface": 1,
            "replication": 1, "replication_features": 1, "recovery_copies": 1,
            "replication_damage": 2, "replication_verify": 1, "access_processes": 1,
            "walk_through": 2, "ca_renewal": 2, "init_join": 1, "archive": 3, "health": 1, "tenants": 1,
            "server_faults": 4, "integrity": 2, "rolling_upgrade": 3, "partitions": 2, "corruption": 2, "hostile": 1,
            "full_links": 1, "drill": 1, "repair": 1, "interrupt": 1, "tail": 1, "records": 1,
            "snapshot": 1, "namespace": 1, "credentials_change": 2, "masters_change": 2, "stolen_server": 1,
            "rollback": 1, "mapreduce": 2, "encryption": 1, "trees": 1, "rebuild": 1, "examples": 1,
            "masters_cut": 1, "rights": 1, "python": 1, "strangers": 1, "security": 1, "libgfs": 1,
            "servers": 1, "mount_faults": 1, "disk_hangs": 1, "masters_anew": 1, "options": 1,
            "install": 1, "s3_faults": 1, "s3_versions": 1, "s3_multipart": 1,
            "coded_recovery": 2, "coding_upgrade": 1, "mount_races": 2, "mount_turns": 2, "mount_stuck": 1}
UNIT_LONG = ("test_rpc_silence", "test_store_compact", "test_store_faults", "test_store_full", "test_store_tail",
             "test_raft_node", "test_master_loop", "test_master_loop_walks",
             "test_master_loop_chunks", "test_raft_sim", "test_rpc_secure", "test_store_convert",
             "test_store", "test_repair_pace")  # these begin
UNIT_NAMED_S = 10  # slower programs are named
LAST_RANK = len(E2E_LONG)
PYTEST_NO_TESTS = 5
MEMORY_DIR = "/dev/shm"
MEMORY_BYTES_MIN = 4 << 30
PYTEST = ["/usr/bin/python3", "-m", "pytest"]
RECORDER = ["/usr/bin/python3", os.path.join(ROOT, "tools", "affected", "recorder.py")]
CAUSE_CHARS = 400
CANCEL = os.eventfd(0)  # readable while run_jobs cancels the jobs that are running


class Cancelled(Exception):
    pass


class Tally:
    def __init__(self):
        self.passed = 0
        self.failed = 0
        self.skipped = 0
        self.cpu_s = 0.0
        self.failures = []

    def fail(self, what):
        self.failed += 1
        self.failures.append(what)

    def add(self, other):
        self.passed += other.passed
        self.failed += other.failed
        self.skipped += other.skipped
        self.cpu_s += other.cpu_s
        self.failures += other.failures


def environment(setup):
    """Sanitizers end a program at the first finding, with a code that no test expects."""
    env = os.environ | builds.variables(setup)
    env.pop("PYTHONDONTWRITEBYTECODE", None)  # or each pytest process compiles the harness again
    env["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"  # the tests use none, and the search is slow
    supp = os.path.join(ROOT, "tests", "tsan.supp")
    env.setdefault("ASAN_OPTIONS", "detect_leaks=1:abort_on_error=0:exitcode=99")
    env.setdefault("UBSAN_OPTIONS", "print_stacktrace=1:halt_on_error=1:exitcode=99")
    env.setdefault("TSAN_OPTIONS", f"exitcode=99:halt_on_error=1:suppressions={supp}")
    return env


def temporary_dir(in_memory):
    """Each kind of test runs on a disk in one build, and in memory in the others."""
    if in_memory and "TMPDIR" not in os.environ and os.access(MEMORY_DIR, os.W_OK):
        memory = os.statvfs(MEMORY_DIR)
        if memory.f_bavail * memory.f_frsize >= MEMORY_BYTES_MIN and not memory.f_flag & os.ST_NOEXEC:
            return MEMORY_DIR
    return tempfile.gettempdir()


def sanitizer(env):
    return (env or {}).get("SANITIZE", "")


def title(name, setup):
    return f"{name} ({setup.name})" if setup.name else name


def run_program(argv, env, timeout_s=PROGRAM_TIMEOUT_S, stop=signal.SIGKILL):
    """Returns (exit code or None for a hang, output, CPU seconds with those of its children)."""
    if sanitizer(env):
        timeout_s *= 2
    # ThreadSanitizer cannot live with much address randomisation; its children inherit this.
    if "thread" in sanitizer(env):
        argv = ["setarch", "-R"] + argv
    with tempfile.TemporaryFile() as output:
        proc = subprocess.Popen(argv, env=env, cwd=ROOT, stdin=subprocess.DEVNULL,
                                stdout=output, stderr=subprocess.STDOUT)
        ended = os.pidfd_open(proc.pid)
        ready = select.select([ended, CANCEL], [], [], timeout_s)[0]
        is_late = not ready
        where = "\n" + stacks(sorted({proc.pid, *programs(proc.pid)})) if is_late else ""
        if ended not in ready:
            os.kill(proc.pid, stop)
            # A call on a mount that hangs ignores SIGINT, and ends only with the mount's daemon.
            if not select.select([ended], [], [], STOP_TIMEOUT_S)[0]:
                for pid in [*descendants(proc.pid), proc.pid]:
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(pid, signal.SIGKILL)
        os.close(ended)
        _, status, usage = os.wait4(proc.pid, 0)
        proc.returncode = os.waitstatus_to_exitcode(status)
        if ready == [CANCEL]:
            raise Cancelled
        output.seek(0)
        return (None if is_late else proc.returncode, output.read().decode(errors="replace") + where,
                usage.ru_utime + usage.ru_stime)


def run_c_program(test, args, record, **variables):
    """With `record`, the program's coverage goes to that file."""
    argv = [os.path.join(ROOT, builds.program(test)), *args]
    return run_program([*RECORDER, record, *argv] if record else argv,
                       environment(test.setup) | variables)


def run_unit_program(test, record=None):
    tally = Tally()
    name = title(f"test_{test.name}", test.setup)
    began = time.monotonic()
    in_memory = bool(sanitizer(environment(test.setup)))
    with tempfile.TemporaryDirectory(prefix="gfs-unit-", dir=temporary_dir(in_memory)) as tmp:
        code, out, tally.cpu_s = run_c_program(test, [], record, CMOCKA_MESSAGE_OUTPUT="TAP",
                                               TMPDIR=tmp)
    for line in out.splitlines():
        match = re.match(r"(not ok|ok) \d+(?: - )?(.*)", line)
        if not match:
            continue
        if "# SKIP" in line:
            tally.skipped += 1
            print(f"skipped {name}: {match[2].replace('# SKIP', '').strip()}", flush=True)
        elif match[1] == "ok":
            tally.passed += 1
        else:
            tally.fail(f"{name}: {match[2].strip()}")
    if time.monotonic() - began > UNIT_NAMED_S:
        print(f"-- {name}: {tally.passed} passed, {time.monotonic() - began:.0f} s, "
              f"{tally.cpu_s:.1f} CPU s", flush=True)
    how = "hung" if code is None else f"exit code {code}"
    if code != 0 and not tally.failed:
        tally.fail(f"{name}: {how}")
    # A test may run a group of one in a child, which is meant to die.
    planned = sum(int(count) for count in re.findall(r"^1\.\.(\d+)$", out, re.M) if count != "1")
    if code == 0 and not tally.failed and tally.passed + tally.skipped < max(planned, 1):
        tally.fail(f"{name}: ran {tally.passed + tally.skipped} of {planned} tests")
    if tally.failed:
        print(f"--- {name} ({how})\n{out}", flush=True)
    return tally


def replay_program(test, record=None):
    tally = Tally()
    name = title(f"fuzz_{test.name}", test.setup)
    files = sorted(glob.glob(os.path.join(ROOT, "tests", "fuzz", "corpus", test.name, "*")))
    code, out, tally.cpu_s = run_c_program(test, files, record)
    if code == 0 and files:
        tally.passed += 1
    else:
        tally.fail(f"replay of {name}: {'no corpus' if not files else code}")
        print(f"--- replay of {name}\n{out}", flush=True)
    return tally


def read_report(report, tally, setup):
    for case in ElementTree.parse(report).iter("testcase"):
        name = f"{title(case.get('classname', '').split('.')[-1], setup)}: {case.get('name')}"
        problems = case.findall("failure") + case.findall("error")
        if problems:  # a long log may be cut, so the summary has the cause
            tally.fail(f"{name}: {' '.join((problems[0].text or '').split())[-CAUSE_CHARS:]}")
        elif case.find("skipped") is not None:
            tally.skipped += 1
            print(f"skipped {name}: {case.find('skipped').get('message')}")
        else:
            tally.passed += 1


def run_e2e_file(path, part, extra, setup=suites.PLAIN, record=None):
    """One pytest process a file, or a part ("2/4") of one: tests have folders and ports of their own,
    so they may overlap."""
    tally = Tally()
    name = os.path.basename(path)[:-3]
    name += "" if part == "1/1" else "-" + part.replace("/", "-of-")
    report = os.path.join(BUILD, f"e2e-{name}{setup.name and '-' + setup.name}.xml")
    name = title(name, setup)
    if os.path.exists(report):
        os.remove(report)
    began = time.monotonic()
    argv = [*([*RECORDER, record, "pytest"] if record else PYTEST), "-q", "--tb=short",
            "-p", "no:cacheprovider", f"--junit-xml={report}", "--durations=3", "--part", part,
            path] + extra
    env = environment(setup)
    env["TMPDIR"] = temporary_dir("address" not in sanitizer(env) or "PROGRAMS" in env)
    # SIGINT lets it end the daemons it started.
    code, out, tally.cpu_s = run_program(argv, env, E2E_TIMEOUT_S, signal.SIGINT)
    if code is None:
        tally.fail(f"{name}: not done after {time.monotonic() - began:.0f} s")
    if os.path.exists(report):
        read_report(report, tally, setup)
    else:
        tally.fail(f"{name}: pytest ended with {code} and no report")
    left_out = re.search(r"(\d+) deselected", out)
    is_all_skipped = code == PYTEST_NO_TESTS and (left_out or tally.skipped or "--without" in extra)
    if code != 0 and not tally.failed and not is_all_skipped:
        tally.fail(f"{name}: " + ("has no test" if code == PYTEST_NO_TESTS else f"pytest ended with {code}"))
    if left_out:
        tally.skipped += int(left_out[1])
        why = "that need root (mounts): run them as root" if os.geteuid() else "that were not selected"
        print(f"skipped {name}: {left_out[1]} tests {why}")
    print(f"-- {name}: {tally.passed} passed, {tally.failed} failed, "
          f"{time.monotonic() - began:.0f} s, {tally.cpu_s:.1f} CPU s", flush=True)
    if tally.failed:
        print(out, flush=True)
    return tally


def run_seeds(test, record=None):
    tally = Tally()
    args = suites.MODES[test.name]
    code, out, tally.cpu_s = run_c_program(test, ["--seed", "1", "--jobs", "2", *args.split()], record)
    print(f"-- sim {args}: {(out.splitlines() or ['no output'])[-1]}", flush=True)
    if code == 0:
        tally.passed += 1
    else:
        tally.fail(f"sim {args}: " + ("hung" if code is None else f"exit code {code}"))
        print(out, flush=True)
    return tally


def rank(test):
    """Low ranks start first."""
    if test.kind == "sim":  # spread among the long end-to-end tests, which mostly wait
        return 4 * list(suites.MODES).index(test.name)
    if test.kind == "e2e":
        return list(E2E_LONG).index(test.name) if test.name in E2E_LONG else LAST_RANK
    name = f"test_{test.name}"
    return 2 * UNIT_LONG.index(name) if test.kind == "unit" and name in UNIT_LONG else LAST_RANK + 1


def jobs_of(test, extra=()):
    """Functions that return a Tally. `extra` is for pytest."""
    if test.kind != "e2e":
        run = {"unit": run_unit_program, "replay": replay_program, "sim": run_seeds}[test.kind]
        return [functools.partial(run, test)]
    path = os.path.join(ROOT, "tests", "e2e", f"test_{test.name}.py")
    parts = E2E_LONG.get(test.name, 1)
    return [functools.partial(run_e2e_file, path, f"{part}/{parts}", list(extra), test.setup)
            for part in range(1, parts + 1)]


def jobs_without(test, cases):
    """Leaves out these functions of a pytest file, which are named as in tools/affected/record.py."""
    names = ",".join(sorted(case.partition("::")[2] for case in cases))
    return jobs_of(test, ["--without", names] if names else [])


def cpu_ticks():
    """(idle, all) of the machine so far."""
    with open("/proc/stat") as stat:
        ticks = [int(word) for word in stat.readline().split()[1:9]]
    return ticks[3] + ticks[4], sum(ticks)


def run_jobs(jobs, is_alone=False, may_start=lambda: True, stops_at_failure=False):
    """Starts the functions in order. Returns their results, with None for those that did not end."""
    workers, workers_max = (1, 1) if is_alone else (WORKERS, 2 * WORKERS)
    started, running = [], set()

    def has_stopped():
        return stops_at_failure and any(each.done() and each.result().failed for each in started)

    with ThreadPoolExecutor(max_workers=workers_max) as pool:
        for job in jobs:
            while len(running) >= workers and not has_stopped():
                before = cpu_ticks()
                ended, running = wait(running, IDLE_LOOK_S, FIRST_COMPLETED)
                idle, total = (now - then for now, then in zip(cpu_ticks(), before))
                if not ended and len(running) < workers_max and idle > IDLE_SHARE * total:
                    break
            if has_stopped() or not may_start():
                break
            started.append(pool.submit(job))
            running.add(started[-1])
        while running and not has_stopped():
            running = wait(running, None, FIRST_COMPLETED)[1]
        os.eventfd_write(CANCEL, 1)
    os.eventfd_read(CANCEL)
    results = [None if isinstance(each.exception(), Cancelled) else each.result() for each in started]
    return results + [None] * (len(jobs) - len(started))


def conclude(name, results, began):
    """Prints the sums of pairs (Test, Tally), and returns the exit status."""
    tallies = {}
    for test, tally in results:
        tallies.setdefault(title(test.kind, test.setup), Tally()).add(tally)
    total = Tally()
    for kind, tally in sorted(tallies.items()):
        print(f"== {name}: {kind}: {tally.passed} passed, {tally.failed} failed, "
              f"{tally.skipped} skipped, {tally.cpu_s:.0f} CPU s", flush=True)
        total.add(tally)
    if total.skipped and (os.environ.get("CI") or not total.passed):
        why = "CI skips none" if os.environ.get("CI") else "no test has run"
        total.failures.append(f"{total.skipped} skipped: {why}")
        total.failed += total.skipped
    for failure in total.failures:
        print(f"FAILED {failure}")
    with open(os.path.join(BUILD, f"results-{name}.json"), "w") as out:
        json.dump({"passed": total.passed, "failed": total.failed, "failures": total.failures}, out)
    print(f"{name}: {'FAIL' if total.failed else 'PASS'} in {time.monotonic() - began:.0f} s")
    skipped = f", {total.skipped} skipped" if total.skipped else ""
    print(f"{total.passed} passed, {total.failed} failed{skipped}")
    return 1 if total.failed else 0


def main():
    parser = argparse.ArgumentParser(description="build and run a suite of tests")
    parser.add_argument("suite", choices=suites.SUITES)
    parser.add_argument("--only", action="append", default=[], metavar="NAME",
                        help="only test_NAME.py and test_NAME.c")
    parser.add_argument("--pytest", action="append", default=[], metavar="ARG",
                        help="an argument more for pytest")
    parser.add_argument("--build", action="append", choices=builds.FLAGS,
                        help="only make what the tests need of this build")
    args = parser.parse_args()
    tests = [test for test in suites.SUITES[args.suite] if not args.only or test.name in args.only]
    for name in sorted(set(args.only) - {test.name for test in tests}):
        others = [suite for suite, its in suites.SUITES.items() if any(t.name == name for t in its)]
        parser.error(f"{name} is not in {args.suite}; it is in {', '.join(others)}" if others else
                     f"there is no tests/e2e/test_{name}.py or tests/unit/test_{name}.c")
    if args.build:
        builds.compile_for(tests, args.build)
        return 0
    builds.prepare(tests)

    began = time.monotonic()
    jobs = [(test, job) for test in sorted(tests, key=rank) for job in jobs_of(test, args.pytest)]
    is_alone = bool(os.environ.get("BENCHMARK")) or tests[0].setup == suites.TIMED
    tallies = run_jobs([job for _, job in jobs], is_alone)
    return conclude(args.suite, zip([test for test, _ in jobs], tallies), began)


if __name__ == "__main__":
    sys.exit(main())
