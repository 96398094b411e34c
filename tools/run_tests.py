"""Runs the tests of a build and ends in one line "N passed, N failed".

    BUILD=build tools/run_tests.py --name test unit replay sim e2e

Suites: unit (every cmocka program in BUILD/tests), replay (every fuzz target over its corpus), sim
(SIM_SEEDS seeds of BUILD/tests/sim, 50 of them a test), e2e (pytest in tests/e2e against the
programs in BUILD/bin). A program that crashes or hangs counts as a failure, and with CI set so does a
skipped test. The numbers also go to BUILD/results-NAME.json.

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

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, os.path.join(ROOT, "tests", "e2e"))

from stacks import descendants, programs, stacks  # noqa: E402

BUILD = os.path.join(ROOT, os.environ.get("BUILD", "build"))
SANITIZE = os.environ.get("SANITIZE", "")
PROGRAM_TIMEOUT_S = 1200 if SANITIZE else 600
E2E_TIMEOUT_S = 2400 if SANITIZE else 1200
STOP_TIMEOUT_S = 60
# Tests wait longer than they compute. All suites share the workers; beyond WORKERS, a test starts
# only after the processors were idle for IDLE_SHARE of IDLE_LOOK_S.
WORKERS = int(os.environ.get("TEST_WORKERS", 3 * (os.cpu_count() or 2)))
WORKERS_MAX = 1 if os.environ.get("BENCHMARK") else 2 * WORKERS
IDLE_SHARE = 0.2
IDLE_LOOK_S = 0.5
# Files whose tests take long go first and in parts, so that none runs alone at the end.
E2E_LONG = {"machine_procedures": 2, "kept_data": 2, "released_interface": 1,
            "replication": 1, "replication_features": 1,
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
SIM_SEEDS = int(os.environ.get("SIM_SEEDS", "50"))
SIM_PART = 50
SIM_CODING = 16  # seeds with erasure coding
SIM_SNAPSHOTS = 5
SIM_EVENTS = 3
SIM_PAIRS = 200
SIM_RESTART = 10  # seeds in which the daemons of mounts restart
SIM_TWICE = 10  # seeds that are run twice: the same seed gives the same run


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


def environment():
    """Sanitizers end a program at the first finding, with a code that no test expects."""
    env = dict(os.environ, BUILD=BUILD)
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


def command(argv):
    """ThreadSanitizer cannot live with much address randomisation; its children inherit this."""
    return ["setarch", "-R"] + argv if "thread" in SANITIZE else argv


def run_program(argv, env, timeout_s=PROGRAM_TIMEOUT_S, stop=signal.SIGKILL):
    """Returns (exit code or None for a hang, output, CPU seconds with those of its children)."""
    with tempfile.TemporaryFile() as output:
        proc = subprocess.Popen(command(argv), env=env, cwd=ROOT, stdin=subprocess.DEVNULL,
                                stdout=output, stderr=subprocess.STDOUT)
        ended = os.pidfd_open(proc.pid)
        is_late = not select.select([ended], [], [], timeout_s)[0]
        where = ""
        if is_late:
            where = "\n" + stacks(sorted({proc.pid, *programs(proc.pid)}))
            os.kill(proc.pid, stop)
            # A call on a mount that hangs ignores SIGINT, and ends only with the mount's daemon.
            if not select.select([ended], [], [], STOP_TIMEOUT_S)[0]:
                for pid in [*descendants(proc.pid), proc.pid]:
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(pid, signal.SIGKILL)
        os.close(ended)
        _, status, usage = os.wait4(proc.pid, 0)
        proc.returncode = os.waitstatus_to_exitcode(status)
        output.seek(0)
        return (None if is_late else proc.returncode, output.read().decode(errors="replace") + where,
                usage.ru_utime + usage.ru_stime)


def run_unit_program(program):
    tally = Tally()
    name = os.path.basename(program)
    if not os.access(program, os.X_OK):
        tally.fail(f"{name}: not built")
        return tally
    began = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="gfs-unit-", dir=temporary_dir(bool(SANITIZE))) as tmp:
        env = dict(environment(), CMOCKA_MESSAGE_OUTPUT="TAP", TMPDIR=tmp)
        code, out, tally.cpu_s = run_program([program], env)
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
    if code == 0 and tally.passed + tally.skipped == 0:
        tally.fail(f"{name}: ran no test")
    if tally.failed:
        print(f"--- {name} ({how})\n{out}", flush=True)
    return tally


def suite_unit(args):
    """Each suite returns jobs: (rank, function that returns a Tally). Low ranks start first."""
    sources = sorted(glob.glob(os.path.join(ROOT, "tests", "unit", "test_*.c")))
    names = [os.path.basename(source)[:-2] for source in sources]
    names = [f"test_{name}" for name in args.only_unit] or names
    return [(UNIT_LONG.index(name) * 2 if name in UNIT_LONG else LAST_RANK + 1,
             functools.partial(run_unit_program, os.path.join(BUILD, "tests", name)))
            for name in names if name.removeprefix("test_") not in args.skip_unit]


def replay_program(program):
    tally = Tally()
    name = os.path.basename(program)
    corpus = os.path.join(ROOT, "tests", "fuzz", "corpus", name.removeprefix("fuzz_"))
    files = sorted(glob.glob(os.path.join(corpus, "*")))
    code, out, tally.cpu_s = run_program([program] + files, environment())
    if code == 0 and files:
        tally.passed += 1
    else:
        tally.fail(f"replay of {name}: {'no corpus' if not files else code}")
        print(f"--- replay of {name}\n{out}", flush=True)
    return tally


def suite_replay(args):
    sources = sorted(glob.glob(os.path.join(ROOT, "tests", "fuzz", "fuzz_*.c")))
    return [(LAST_RANK + 1, functools.partial(
        replay_program, os.path.join(BUILD, "replay", os.path.basename(s)[:-2]))) for s in sources]


def read_report(report, tally):
    for case in ElementTree.parse(report).iter("testcase"):
        name = f"{case.get('classname', '').split('.')[-1]}: {case.get('name')}"
        if case.find("failure") is not None or case.find("error") is not None:
            tally.fail(name)
        elif case.find("skipped") is not None:
            tally.skipped += 1
            print(f"skipped {name}: {case.find('skipped').get('message')}")
        else:
            tally.passed += 1


def run_e2e_file(path, part, extra):
    """One pytest process a file, or a part ("2/4") of one: tests have folders and ports of their own,
    so they may overlap."""
    tally = Tally()
    name = os.path.basename(path)[:-3]
    name += "" if part == "1/1" else "-" + part.replace("/", "-of-")
    report = os.path.join(BUILD, f"e2e-{name}.xml")
    if os.path.exists(report):
        os.remove(report)
    began = time.monotonic()
    argv = ["/usr/bin/python3", "-m", "pytest", "-q", "--tb=short", "-p", "no:cacheprovider",
            f"--junit-xml={report}", "--durations=3", "--part", part, path] + extra
    env = dict(environment(), TMPDIR=temporary_dir("address" not in SANITIZE))
    # SIGINT lets it end the daemons it started.
    code, out, tally.cpu_s = run_program(argv, env, E2E_TIMEOUT_S, signal.SIGINT)
    if code is None:
        tally.fail(f"{name}: not done after {E2E_TIMEOUT_S} s")
    if os.path.exists(report):
        read_report(report, tally)
    else:
        tally.fail(f"{name}: pytest ended with {code} and no report")
    left_out = re.search(r"(\d+) deselected", out)
    is_all_skipped = code == PYTEST_NO_TESTS and (left_out or tally.skipped)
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


def suite_e2e(args):
    left_out = {f"test_{name}.py" for name in args.skip}
    wanted = {f"test_{name}.py" for name in args.only}
    files = [path for path in glob.glob(os.path.join(ROOT, "tests", "e2e", "test_*.py"))
             if os.path.basename(path) not in left_out and
             (not wanted or os.path.basename(path) in wanted)]
    jobs = []
    for path in sorted(files):
        name = os.path.basename(path)[len("test_"):-len(".py")]
        count = E2E_LONG.get(name, 1)
        rank = list(E2E_LONG).index(name) if name in E2E_LONG else LAST_RANK
        jobs += [(rank, functools.partial(run_e2e_file, path, f"{part}/{count}", args.pytest))
                 for part in range(1, count + 1)]
    return jobs


def run_seeds(name, first, count, *more):
    tally = Tally()
    code, out, tally.cpu_s = run_program([os.path.join(BUILD, "tests", "sim"), "--seed", str(first),
                                          "--seeds", str(count), "--jobs", "2", *more], environment())
    print(f"-- sim: {name}: {(out.splitlines() or ['no output'])[-1]}", flush=True)
    if code == 0:
        tally.passed += 1
    else:
        tally.fail(f"sim: {name}: " + ("hung" if code is None else f"exit code {code}"))
        print(out, flush=True)
    return tally


def suite_sim(args):
    parts = [(f"seeds {first} to {first + SIM_PART - 1}", first, SIM_PART)
             for first in range(1, SIM_SEEDS + 1, SIM_PART)]
    parts.append((f"the same run twice, seeds 1 to {SIM_TWICE}", 1, SIM_TWICE, "--twice"))
    parts.append((f"erasure coding, seeds 1 to {SIM_CODING}", 1, SIM_CODING, "--coding"))
    parts.append((f"snapshots, seeds 1 to {SIM_SNAPSHOTS}", 1, SIM_SNAPSHOTS, "--snapshots"))
    parts.append((f"events, seeds 1 to {SIM_EVENTS}", 1, SIM_EVENTS, "--events"))
    parts.append((f"replication, seeds 1 to {SIM_PAIRS}", 1, SIM_PAIRS, "--replication"))
    parts.append((f"restarts of mounts, seeds 1 to {SIM_RESTART}", 1, SIM_RESTART,
                  "--faults", "mounts,restart", "--ops", "1", "--fault-ms", "1"))
    # Spread among the long end-to-end tests, which mostly wait.
    return [(4 * at, functools.partial(run_seeds, *part)) for at, part in enumerate(parts)]


SUITES = {"unit": suite_unit, "replay": suite_replay, "sim": suite_sim, "e2e": suite_e2e}


def cpu_ticks():
    """(idle, all) of the machine so far."""
    with open("/proc/stat") as stat:
        ticks = [int(word) for word in stat.readline().split()[1:9]]
    return ticks[3] + ticks[4], sum(ticks)


def run_jobs(jobs):
    """Starts the functions in order, and returns their results."""
    started, running = [], set()
    with ThreadPoolExecutor(max_workers=WORKERS_MAX) as pool:
        for job in jobs:
            while len(running) >= WORKERS:
                before = cpu_ticks()
                ended, running = wait(running, IDLE_LOOK_S, FIRST_COMPLETED)
                idle, total = (now - then for now, then in zip(cpu_ticks(), before))
                if not ended and len(running) < WORKERS_MAX and idle > IDLE_SHARE * total:
                    break
            started.append(pool.submit(job))
            running.add(started[-1])
    return [future.result() for future in started]


def main():
    parser = argparse.ArgumentParser(description="run the tests of a build")
    parser.add_argument("--name", default="test")
    parser.add_argument("--skip", action="append", default=[], metavar="NAME",
                        help="leave out tests/e2e/test_NAME.py")
    parser.add_argument("--skip-unit", action="append", default=[], metavar="NAME",
                        help="leave out tests/unit/test_NAME.c")
    parser.add_argument("--only-unit", action="append", default=[], metavar="NAME",
                        help="of the unit tests, only tests/unit/test_NAME.c")
    parser.add_argument("--only", action="append", default=[], metavar="NAME",
                        help="of the end-to-end tests, only tests/e2e/test_NAME.py")
    parser.add_argument("--pytest", action="append", default=[], metavar="ARG",
                        help="an argument more for pytest")
    parser.add_argument("suites", nargs="+", choices=sorted(SUITES))
    args = parser.parse_args()
    for name in args.only:
        if not os.path.exists(os.path.join(ROOT, "tests", "e2e", f"test_{name}.py")):
            parser.error(f"there is no tests/e2e/test_{name}.py")

    began = time.monotonic()
    jobs = [(rank, suite, job) for suite in args.suites for rank, job in SUITES[suite](args)]
    jobs.sort(key=lambda job: job[0])
    tallies = {suite: Tally() for suite in args.suites}
    for (_, suite, _), tally in zip(jobs, run_jobs([job for _, _, job in jobs])):
        tallies[suite].add(tally)

    total = Tally()
    for suite, tally in tallies.items():
        if tally.passed + tally.failed + tally.skipped == 0:
            tally.fail(f"{suite}: ran no test")
        print(f"== {args.name}: {suite}: {tally.passed} passed, {tally.failed} failed, "
              f"{tally.skipped} skipped, {tally.cpu_s:.0f} CPU s", flush=True)
        total.add(tally)
    if os.environ.get("CI") and total.skipped:
        total.failures.append(f"{total.skipped} skipped: CI skips none")
        total.failed += total.skipped
    for failure in total.failures:
        print(f"FAILED {failure}")
    with open(os.path.join(BUILD, f"results-{args.name}.json"), "w") as out:
        json.dump({"passed": total.passed, "failed": total.failed, "failures": total.failures}, out)
    print(f"{args.name}: {'FAIL' if total.failed else 'PASS'} in {time.monotonic() - began:.0f} s")
    skipped = f", {total.skipped} skipped" if total.skipped else ""
    print(f"{total.passed} passed, {total.failed} failed{skipped}")
    return 1 if total.failed else 0


if __name__ == "__main__":
    sys.exit(main())
