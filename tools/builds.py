"""The builds that tests run in: their flags, their variables, and making what some tests need."""

import os
import re
import shutil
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
MIXED = "changed/bin"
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


def programs_of(sources: Iterable[str]) -> set[str]:
    """Those that make would link again if these sources changed."""
    argv = ["make", "--dry-run", f"BUILD={BUILD}", "e2e-programs"]
    plan = subprocess.run(argv + [f"--what-if={source}" for source in sources], cwd=ROOT,
                          check=True, capture_output=True, text=True).stdout
    return set(re.findall(rf"-o {re.escape(BUILD)}/bin/(\S+)", plan))


def mix(build: str, sanitized: set[str]) -> None:
    """Fills the build's folder MIXED with these programs of its own, and the plain others."""
    folder = ROOT / directory(build) / MIXED
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for plain in (ROOT / BUILD / "bin").iterdir():
        own = ROOT / directory(build) / "bin" / plain.name
        quick = ROOT / BUILD / "quick" / plain.name
        os.link(own if plain.name in sanitized else quick if quick.exists() else plain,
                folder / plain.name)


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
