"""Records what each test uses in tests/coverage.json.xz, for make check (make coverage; root)."""

import argparse
import dataclasses
import functools
import os
import pickle
import re
import subprocess
import sys
import tempfile
import time
import zlib
from collections import defaultdict
from pathlib import Path

import builds
import run_tests
import suites
from affected import record, symbols
from affected.changes import git
from affected.recorder import SHARED, SLOT_BYTES, Sample
from suites import ROOT, Test

BUILD = ROOT / builds.directory("coverage")


def output(*argv: str, given: str = "") -> list[str]:
    return subprocess.run(argv, input=given, cwd=ROOT, check=True, capture_output=True,
                          text=True).stdout.splitlines()


@functools.lru_cache(maxsize=16)
def functions(program: str) -> dict[int, str]:
    """By their slots."""
    rows = [line.split() for line in output("nm", "--defined-only", str(BUILD / program))]
    found = [(address, name) for address, kind, name in rows if kind in "tT" and "." not in name]
    places = output("addr2line", "-e", str(BUILD / program),
                    given="\n".join(address for address, _ in found))
    slots = {}
    for (address, name), place in zip(found, places):
        path = os.path.normpath(place.rpartition(":")[0])
        path = path.removeprefix(f"{BUILD}/").removeprefix(f"{ROOT}/")
        if not path.startswith(("?", "/")):
            slots[int(address, 16) // SLOT_BYTES] = f"{path if path.endswith('.c') else ''}:{name}"
    return slots


def used_by(sample: Sample, paths: set[str]) -> set[str]:
    used = {functions(program)[mark.start()] for program, marks in sample.marks.items()
            for mark in re.finditer(b"\1", zlib.decompress(marks))}
    if os.path.relpath(BUILD / record.STATIC_LIBRARY, ROOT) in sample.opened:
        used.add(record.STATIC_LIBRARY)
    # Python opens only the compiled form of a module.
    sources = {re.sub(r"__pycache__/(\w+)\..*", r"\1.py", path) for path in sample.opened}
    return used | (sources & paths)


def add_samples(saved: record.Record, test: Test, samples: list[Sample], paths: set[str]) -> None:
    """What one test loads can serve the next: a module, or a page in a shared browser. A test that
    has failed may have stopped early, so it is left out."""
    used: dict[str, set[str]] = defaultdict(set)
    seconds: dict[str, float] = defaultdict(float)
    for sample in samples:
        used[sample.name] |= used_by(sample, paths)
        seconds[sample.name] += sample.seconds
    used[SHARED] |= {name for names in used.values() for name in names if name.endswith(".py")}
    sharing = {sample.name for sample in samples if sample.shares_state}
    used |= dict.fromkeys(sharing, {name for each in sharing for name in used[each]})
    failed = {sample.name for sample in samples if not sample.has_passed}
    for case, digest in record.cases(test).items():
        name = case.partition("::")[2]
        if name in used and name not in failed:
            saved.add(case, digest, seconds[name], used[name] | used[SHARED])


def start_over(paths: set[str]) -> record.Record:
    tree = symbols.Tree(ROOT, builds.directory("assembly"))
    tree.compile_all()
    return record.Record.of(tree.graph(), paths)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--all", action="store_true",
                        help="every file, and not only those with new or changed tests")
    args = parser.parse_args()
    if os.geteuid() != 0:
        parser.error("recording needs root")
    files = {Path(path) for path in git(ROOT, "ls-files", "-zco", "--exclude-standard").split("\0")}
    paths = {str(path) for file in files for path in (file, *file.parents)}
    saved = start_over(paths) if args.all or not record.PATH.exists() else record.Record.load()

    tests = [dataclasses.replace(test, setup=dataclasses.replace(test.setup, build="coverage"))
             for test in sorted(suites.RECORDED, key=run_tests.rank)]
    digests = {case: digest for test in tests for case, digest in record.cases(test).items()}
    lacking = saved.lacking(digests)
    saved.entries = {case: saved.entries[case] for case in digests.keys() - lacking}
    tests = [test for test in tests if lacking & record.cases(test).keys()]
    builds.prepare(tests)

    began = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="gfs-coverage-") as folder:
        jobs = [(test, job) for test in tests for job in run_tests.jobs_of(test)]
        outputs = [Path(folder, str(number)) for number in range(len(jobs))]
        tallies = run_tests.run_jobs([functools.partial(job, record=str(path))
                                      for (_, job), path in zip(jobs, outputs)])
        samples: dict[str, list[Sample]] = defaultdict(list)
        for (test, _), path in zip(jobs, outputs):
            if path.exists():
                samples[test.key] += [Sample(*row) for row in pickle.loads(path.read_bytes())]
    for test in {test.key: test for test in tests}.values():
        add_samples(saved, test, samples[test.key], paths)
    saved.save()
    print(f"{len(saved.entries)} of {len(digests)} tests are in {record.PATH.relative_to(ROOT)}")
    return run_tests.conclude("coverage", zip([test for test, _ in jobs], tallies), began)


if __name__ == "__main__":
    sys.exit(main())
