"""The linters, and then the tests that the changes since a commit can affect (make check)."""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
import textwrap
import time
from collections.abc import Iterable
from dataclasses import dataclass, replace

import builds
import run_tests
import suites
from affected import record
from affected.changes import Changes, changed_paths, git, refresh_times
from affected.selection import Selection, is_machinery, scores
from affected.symbols import Graph, Tree
from suites import ROOT, Test

STORAGE = ("chunkserver/", "common/kv/")  # where the backends differ
GFSCTL = "client/gfsctl/"
PUBLIC = ("include/", "client/lib/")
DAEMONS = {"gfs-master", "gfs-chunkserver"}
NAMED_MAX = 12  # of the changed symbols


@dataclass
class Plan:
    cases: dict[str, dict[str, int]]  # of each test's key
    scores: dict[str, float]  # of the selected cases
    sanitized: set[str]  # those of them that run changed code
    is_storage_changed: bool
    clients: set[str]  # the changed programs, if no daemon is among them

    def is_mixed(self, test: Test) -> bool:
        """Whether the file runs once, with a sanitizer in the changed clients alone."""
        return (bool(self.clients) and test.kind == "e2e" and test.name in suites.WITH_ASAN
                and "SANITIZE" not in (ROOT / record.source_of(test)).read_text())

    def chosen(self, test: Test) -> set[str]:
        cases = self.cases[test.key].keys()
        if test.setup.build:
            return cases & self.sanitized
        return (cases & self.scores) - (self.sanitized if self.is_mixed(test) else set())

    def plain_tests(self) -> list[Test]:
        return self.ordered(suites.ONCE)

    def sanitized_tests(self) -> list[Test]:
        """Unless storage has changed, a file uses LevelDB in its first run and segments in a
        second one."""
        tests = []
        for test in (each for name in suites.SANITIZED for each in suites.SUITES[name]):
            if self.is_mixed(test):
                variables = f"{test.setup.variables} PROGRAMS={builds.MIXED}"
                if test.setup != suites.ASAN_SEGMENTS:
                    tests.append(replace(test, setup=replace(test.setup, variables=variables)))
            elif self.is_storage_changed or (test.kind, test.setup) != ("e2e", suites.ASAN):
                tests.append(test)
        return self.ordered(tests)

    def ordered(self, tests: list[Test]) -> list[Test]:
        """Unit tests, which are quick, come first; then those that are most likely to fail."""
        return sorted(filter(self.chosen, tests), key=lambda test: (
            test.kind != "unit" or test.name in suites.SLOW_UNITS,
            -max(self.scores[case] for case in self.chosen(test)), run_tests.rank(test)))


def say(heading: str, words: Iterable[str]) -> None:
    print(textwrap.fill(f"{heading}: {' '.join(words) or 'none'}", 100, subsequent_indent="    ",
                        break_on_hyphens=False, break_long_words=False), flush=True)


def make_plan(changes: Changes, tree: Tree) -> Plan:
    saved = record.Record.load()
    selection = Selection(saved, tree.graph() if changes.symbols else Graph({}, set()), changes)
    cases = {test.key: record.cases(test) for test in suites.ONCE}
    unrecorded = saved.lacking({case: digest for each in cases.values()
                                for case, digest in each.items()})
    if unrecorded:
        print(f"check: {len(unrecorded)} tests are new or changed, and run until `make coverage` "
              "has recorded them")
    edited = [set(cases[test.key]) for test in suites.ONCE
              if test.kind == "e2e" and record.source_of(test) in changes.paths]
    by_code = [selection.of_symbol(symbol) for symbol in changes.symbols] + edited + [unrecorded]
    # Most tests were recorded on LevelDB only.
    by_code += [selection.of_neighbours(f"{os.path.dirname(source)}/")
                for source in {each.source for each in changes.symbols}
                if source.startswith(STORAGE) and "segment" in source]
    by_files = [selection.of_path(path) for path in changes.paths]
    is_general = any(map(is_machinery, changes.paths))
    sources = changes.sources | {each.source for each in changes.symbols}
    is_any_gone = not all((ROOT / source).exists() for source in sources)
    programs = DAEMONS if is_general or is_any_gone else builds.programs_of(sources)
    # Most faults that a fuzzer's input shows need a sanitizer.
    sanitized = {case for group in by_files for case in group
                 if is_general or case.startswith("replay/")}
    return Plan(cases, scores(by_code + by_files), sanitized.union(*by_code),
                is_general or any(each.source.startswith(STORAGE) for each in changes.symbols),
                set() if programs & DAEMONS else programs)


def describe(plan: Plan, tests: list[Test]) -> list[str]:
    """With the number of functions, if a file runs in part."""
    def part(test: Test) -> str:
        chosen, total = len(plan.chosen(test)), len(plan.cases[test.key])
        return f"({chosen}/{total})" if chosen < total else ""
    return sorted(test.key + part(test) for test in tests)


def show(plan: Plan, changes: Changes) -> None:
    names = sorted(map(str, changes.symbols))
    say(f"check: {len(changes.paths)} files and {len(names)} symbols differ",
        names[:NAMED_MAX] + ["..."] * (len(names) > NAMED_MAX))
    plain, sanitized = plan.plain_tests(), plan.sanitized_tests()
    say("selected", describe(plan, plain))
    for name in dict.fromkeys(test.setup.name for test in sanitized):
        say(f"selected, {name}", describe(plan, [t for t in sanitized if t.setup.name == name]))
    keys = {test.key for test in plain + sanitized}
    for kind in ("unit", "replay", "sim", "e2e"):
        say(f"left out, {kind}", sorted(test.name for test in suites.ONCE
                                        if test.kind == kind and test.key not in keys))
    say("left out, other suites", suites.unchecked((ROOT / ".ci/run").read_text()))


def lint(base: str) -> bool:
    """In a copy of git's index, the files that git does not know yet are added."""
    with tempfile.TemporaryDirectory(prefix="gfs-check-") as folder:
        index = shutil.copy(ROOT / git(ROOT, "rev-parse", "--git-path", "index").strip(), folder)
        env = os.environ | {"GIT_INDEX_FILE": index, "LINT_SINCE": base}
        subprocess.run(["git", "add", "--all", "--intent-to-add"], cwd=ROOT, env=env, check=True)
        return subprocess.run([sys.executable, "tools/lint.py", "--first"], cwd=ROOT,
                              env=env).returncode == 0


def run(plan: Plan, keep_going: bool, end: float) -> int:
    """The sanitizers' builds are made only when the plain tests have passed."""
    began = time.monotonic()
    results: list[tuple[Test, run_tests.Tally]] = []
    omitted: set[Test] = set()

    def may_start() -> bool:
        return time.monotonic() < end and (keep_going or not any(t.failed for _, t in results))

    for tests in (plan.plain_tests(), plan.sanitized_tests()):
        jobs = [(test, job) for test in tests for job in run_tests.jobs_without(
            test, plan.cases[test.key].keys() - plan.chosen(test))]
        if may_start():
            builds.prepare(tests)
            for build in {test.setup.build for test in tests if plan.is_mixed(test)} - {""}:
                builds.mix(build, plan.clients)
        tallies = run_tests.run_jobs([job for _, job in jobs], may_start=may_start,
                                     stops_at_failure=not keep_going)
        results += [(test, tally) for (test, _), tally in zip(jobs, tallies) if tally]
        omitted |= {test for (test, _), tally in zip(jobs, tallies) if not tally}
    if omitted:
        say("selected, but not run", sorted(
            test.key + (test.setup.name and f"({test.setup.name})") for test in omitted))
    if omitted and time.monotonic() > end:
        results.append((late := next(iter(omitted)), tally := run_tests.Tally()))
        tally.fail(f"out of time: {len(omitted)} selected files have not run, such as {late.key}")
    return run_tests.conclude("check", results, began)


def default_base() -> str:
    """Where the branch left its upstream. Without one, only uncommitted changes count."""
    try:
        return git(ROOT, "merge-base", "HEAD", "@{upstream}").strip()
    except subprocess.CalledProcessError:
        return "HEAD"


def main() -> int:
    parser = argparse.ArgumentParser(prog="make check", description=__doc__)
    parser.add_argument("--base", metavar="COMMIT", help="or BASE=COMMIT; default: the upstream "
                        "branch, or else HEAD")
    parser.add_argument("--list", action="store_true", help="show the selection, and run nothing")
    parser.add_argument("--keep-going", action="store_true", help="do not stop at a failure")
    parser.add_argument("--minutes", type=float, default=float("inf"),
                        help="start no test after this time; if some remain, list them and fail")
    args = parser.parse_args()
    end = time.monotonic() + 60 * args.minutes
    (ROOT / builds.BUILD / ".gitignore").write_text("*\n")  # or its files would count as changes
    name = args.base or default_base()
    try:
        base = git(ROOT, "merge-base", "HEAD", name).strip()
    except subprocess.CalledProcessError as error:
        parser.error(f"'{name}' is no commit of this history: {error.stderr.strip()}")
    if not changed_paths(ROOT, base):
        parser.error(f"nothing differs from {name}; name an earlier commit with BASE=COMMIT")
    print(f"check: the changes since {git(ROOT, 'log', '-1', '--format=%h %s', base).strip()}",
          flush=True)

    refresh_times(ROOT)
    tree = Tree(ROOT, builds.directory("assembly"))
    try:
        if not args.list and not lint(base):
            return 1
        tree.compile_all()
    except subprocess.CalledProcessError as error:
        return error.returncode
    changes = Changes.since(base, tree)
    # Whatever is selected: no warning, and all links.
    if changes.sources or changes.symbols or changes.added_or_removed:
        strict = Tree(ROOT, builds.directory("lint"))
        builds.make("lint", ["headers", *map(strict.output, sorted(changes.sources))])
        builds.make("", ["e2e-programs", "other-programs"])
    if any(symbol.source.startswith(GFSCTL) for symbol in changes.symbols):
        os.environ["SANITIZED_EVERY"] = "1"  # see tests/e2e/cluster.py
    plan = make_plan(changes, tree)
    show(plan, changes)
    if args.list:
        return 0
    if any(path.startswith(PUBLIC) for path in changes.paths):
        builds.make("", ["abi-check"])
    return run(plan, args.keep_going, end)


if __name__ == "__main__":
    sys.exit(main())
