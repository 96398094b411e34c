"""The builds that tests run in: their flags, their variables, and making what some tests need."""

import os
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

import suites
from suites import ROOT, Setup, Test

BUILD = os.path.normpath(os.environ.get("BUILD", "build"))
JOBS = os.environ.get("JOBS") or str(os.cpu_count() or 2)
SANITIZERS = {"asan": "address,undefined", "tsan": "thread"}
FLAGS: dict[str, list[str]] = {
    "": [],
    "asan": [f"SANITIZE={SANITIZERS['asan']}", "OPT=-Og -g1", "WERROR=-Werror"],
    "tsan": [f"SANITIZE={SANITIZERS['tsan']}", "OPT=-O1 -g1", "WERROR=-Werror"],
    "lint": ["WERROR=-Werror"],
    "coverage": ["COVERAGE=1", "OPT=-O1 -g1"],
}
PACKAGES = [(suites.PYTHON | suites.LOAD | suites.PEERS, "python"),
            ({"manual_frontends"}, "export"), (suites.PEERS, "providers")]


def directory(build: str) -> str:
    """As make names it: relative to the root, unless BUILD is absolute."""
    return os.path.join(BUILD, build) if build else BUILD


def variables(setup: Setup) -> dict[str, str]:
    """Python cannot load a sanitized libgfs, so tests get the plain one through PLAIN_BIN."""
    values = dict(word.split("=") for word in setup.variables.split())
    if setup.build == "tsan-mount":
        return values | {"BUILD": str(ROOT / BUILD), "SANITIZE": SANITIZERS["tsan"],
                         "MOUNT_BIN": str(ROOT / directory("tsan") / "bin")}
    if setup.build in SANITIZERS:
        values |= {"SANITIZE": SANITIZERS[setup.build], "PLAIN_BIN": str(ROOT / BUILD / "bin")}
    return values | {"BUILD": str(ROOT / directory(setup.build))}


def program(test: Test) -> str:
    """Of a test that is written in C."""
    name = {"unit": f"tests/test_{test.name}", "replay": f"replay/fuzz_{test.name}",
            "sim": "tests/sim"}[test.kind]
    return os.path.join(directory(test.setup.build), name)


def targets(test: Test) -> list[tuple[str, str]]:
    """Pairs of a build and a target of make."""
    build = test.setup.build
    if test.kind != "e2e":
        return [(build, program(test))]
    plain = [("", "e2e-programs")]
    if build == "tsan-mount":
        return plain + [("tsan", f"{directory('tsan')}/bin/gfs-mount")]
    return (plain if build in SANITIZERS else []) + [(build, "e2e-programs")]


def call(*argv: str) -> None:
    if code := subprocess.run(argv, cwd=ROOT, env=os.environ | {"BUILD": BUILD}).returncode:
        sys.exit(code)


def make(build: str, goals: Iterable[str]) -> None:
    call("make", "--silent", "--no-print-directory", f"-j{JOBS}", f"BUILD={directory(build)}",
         *FLAGS[build], *goals)


def compile_for(tests: list[Test], chosen: Iterable[str]) -> None:
    needed = dict.fromkeys(pair for test in tests for pair in targets(test))
    for build in chosen:
        if goals := [goal for owner, goal in needed if owner == build]:
            make(build, goals)


def prepare(tests: list[Test]) -> None:
    """Installs and builds what the tests need. Ends the program if that fails."""
    files = {test.name for test in tests if test.kind == "e2e"}
    if groups := [group for users, group in PACKAGES if files & users]:
        call("tools/deps.sh", *groups)
    compile_for(tests, FLAGS)
    if files & suites.PEERS:
        call("npm", "install", "--silent", "--no-save", "--prefix", f"{BUILD}/providers",
             "oidc-provider@8")
    if files & suites.UPGRADE:
        call("tools/before.sh")
        for build in {test.setup.build for test in tests if test.name in suites.UPGRADE} - {""}:
            link = Path(ROOT, directory(build), "releases")
            if not link.is_symlink():
                link.symlink_to("../releases")
