"""Checks of the source: format, static analysis, floors, sizes, unfinished work.

One line a finding (path:line: what); each check counts as passed or failed. Every tracked file is
looked at, unless LINT_SINCE limits the slow checks. With --first, the first check that fails is the last.
See CONTRIBUTING.md, floors.py and rooms.py for the rules.
"""

import json
import os
import re
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import calls
import cores
import floors
import links
import lint_new
import log_events
import planted
import rooms
import shape
import suites

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
BUILD = os.path.join(ROOT, os.environ.get("BUILD", "build"))
FILE_LINES_MAX = 600
FUNCTION_LINES_MAX = 70
UNFINISHED = re.compile(r"\b(TO" r"DO|FIX" r"ME|XX" r"X)\b")
CPPCHECK_TIMEOUT_S = 900
# The analysers allocate a lot, and take about a tenth less time with these settings.
MALLOC = "tcache_count=1000 hugetlb=1 top_pad=4194304 trim_threshold=1000000000"
# cppcheck needs these macros, but reading them takes as long as checking a short file.
CPPCHECK_MACROS = {"uthash.h": r"\bHASH_", "utlist.h": r"\b(C?DL|LL)_"}


def tracked(*suffixes):
    return [f for f in lint_new.git("ls-files")
            if f.endswith(suffixes) and os.path.exists(os.path.join(ROOT, f))]


def lines_of(path):
    with open(os.path.join(ROOT, path), encoding="utf-8", errors="replace") as file:
        return file.read().splitlines()


def check_format():
    """clang-format agrees with every C file."""
    done = subprocess.run(["clang-format", "--dry-run", "-Werror"] + tracked(".c", ".h"), cwd=ROOT,
                          capture_output=True, text=True)
    return [line for line in done.stderr.splitlines() if "error:" in line]


def check_cppcheck():
    """cppcheck finds nothing."""
    argv = ["cppcheck", "--quiet", "--max-ctu-depth=0", "--error-exitcode=1", "--inline-suppr",
            "--enable=warning,performance,portability", "--std=c11", "-D_GNU_SOURCE",
            "--suppress=missingIncludeSystem", "--suppress=unmatchedSuppression",
            f"--suppressions-list={os.path.join(ROOT, 'tools', 'cppcheck.supp')}",
            "--project=tools/project.cppcheck", "--language=c", "-I.", "-Iinclude"]
    inline = [f for f in tracked(".h") if any("static inline" in line for line in lines_of(f))]
    files = [f for f in tracked(".c") + inline if not f.startswith("tests/")]
    if not files:
        return ["no C file"]
    files = lint_new.changed(files)

    def check(path):
        text = "\n".join(lines_of(path))
        macros = [f"--include=/usr/include/{header}"
                  for header, pattern in CPPCHECK_MACROS.items() if re.search(pattern, text)]
        try:
            done = subprocess.run([*argv, *macros, path], cwd=ROOT, capture_output=True, text=True,
                                  timeout=CPPCHECK_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            return [f"{path}: cppcheck not done after {CPPCHECK_TIMEOUT_S} s"]
        return done.stderr.splitlines() if done.returncode else []

    # With these options and its own -j, cppcheck 2.10 keeps only one core busy.
    with ThreadPoolExecutor(max_workers=os.cpu_count()) as pool:
        return [line for lines in pool.map(check, files) for line in lines]


def check_floors():
    """Nothing includes upward, across roles, or a library outside its place."""
    return floors.check(ROOT, tracked(".c", ".h"))


def check_cores():
    """Cores do no I/O."""
    return cores.check(ROOT, tracked(".c", ".h"))


def check_rooms():
    """Rooms are entered by their doors, and nothing includes in a circle."""
    return rooms.check(ROOT, tracked(".c", ".h", ".tbl"))


def check_shape():
    """The master's features go through its core."""
    return shape.check(ROOT, tracked(""))


def functions(lines):
    """(first line number, name, length) of each function: the body's braces are at column 0."""
    begin = None
    for number, line in enumerate(lines):
        if line == "{":
            begin = number
            while begin > 0 and lines[begin - 1] and not re.match(r"[#/}]| \*|.*[;/]$",
                                                                  lines[begin - 1]):
                begin -= 1
        elif line.startswith("}") and begin is not None:
            yield begin + 1, lines[begin].split("(")[0].split()[-1].lstrip("*"), number - begin + 1
            begin = None


def check_calls():
    """Within a room, files do not call each other in a circle."""
    return calls.check(ROOT, tracked(".c"), functions)


def check_sizes():
    """Files and functions stay short."""
    findings = []
    scripts = [path for path in tracked("") if "." not in os.path.basename(path) and
               os.access(os.path.join(ROOT, path), os.X_OK)]
    for path in tracked(".c", ".h", ".py", ".sh") + scripts:
        lines = lines_of(path)
        if len(lines) > FILE_LINES_MAX:
            findings.append(f"{path}: {len(lines)} lines, at most {FILE_LINES_MAX}")
        if not path.endswith((".c", ".h")):
            continue
        for number, name, length in functions(lines):
            if length > FUNCTION_LINES_MAX:
                findings.append(f"{path}:{number}: {name} has {length} lines, at most "
                                f"{FUNCTION_LINES_MAX}")
    return findings


def check_unfinished():
    """No note of unfinished work, no sleep in a test."""
    findings = []
    for path in tracked(".c", ".h", ".py", ".sh", ".proto", ".tbl", ".md", "Makefile", "run"):
        for number, line in enumerate(lines_of(path), 1):
            if UNFINISHED.search(line) and path != "CONTRIBUTING.md":
                findings.append(f"{path}:{number}: {line.strip()}")
            slept = re.search(r"\b(time\.sleep|usleep|nanosleep|sleep) ?\(", line)
            if slept and path.startswith("tests/"):
                findings.append(f"{path}:{number}: a test waits on a condition, never for luck")
    return findings


def check_scripts():
    """Scripts parse."""
    findings = []
    for path in tracked(".sh", ".ci/run"):
        done = subprocess.run(["sh", "-n", path], cwd=ROOT, capture_output=True, text=True)
        findings += done.stderr.splitlines()
    for path in tracked(".py"):
        try:
            compile("\n".join(lines_of(path)), path, "exec")
        except SyntaxError as wrong:
            findings.append(f"{path}:{wrong.lineno}: {wrong.msg}")
    return findings


def check_release():
    """What is written in several files is the same: the version, logged events, build needs."""
    def found(pattern, path):
        return re.findall(pattern, "\n".join(lines_of(path)), re.M)
    version = found(r'^VERSION = "(.*)"', "python/gfs/_version.py")[0]
    findings = [f"{path}: begins with version {first[0]}, python/gfs/_version.py has {version}"
                for path, first in (("CHANGELOG.md", found(r"^## (\S+)", "CHANGELOG.md")),
                                    ("debian/changelog", found(r"^gfs \((.*?)\)", "debian/changelog")))
                if first[0] != version]
    findings += log_events.check(ROOT, tracked(".c"))
    essential = {"gcc", "libc6-dev", "make"}
    needed = set(found(r"^build (\S+)", "tools/packages.txt")) - essential
    missing = needed - set(found(r"^ ([a-z0-9-]+),$", "debian/control"))
    return findings + [f"debian/control: Build-Depends lacks {name}" for name in sorted(missing)]


def check_suites():
    """CI runs every suite."""
    texts = ["\n".join(lines_of(path)) for path in ("Makefile", ".ci/run")]
    return suites.missing() + suites.check(*texts)


def check_planted():
    """The planted bugs fit the source."""
    return planted.check(ROOT)


def check_links():
    """The manual has no dead link, and the pages that other files name exist."""
    sources = [path for path in tracked("")
               if not path.endswith(".md") and not path.startswith(("docs/", "tests/"))]
    return links.check(ROOT, tracked(".md")) + links.check_citations(ROOT, sources)


CHECKS = [check_format, check_floors, check_cores, check_rooms, check_shape, check_calls,
          check_sizes, check_unfinished, check_scripts, check_release, check_suites, check_planted,
          check_links, *lint_new.CHECKS, check_cppcheck]


def main():
    os.environ.setdefault("GLIBC_TUNABLES", ":".join(f"glibc.malloc.{s}" for s in MALLOC.split()))
    passed = failed = 0
    for check in CHECKS:
        began = time.monotonic()
        findings = check()
        for finding in findings:
            print(finding)
        name = check.__name__.removeprefix("check_")
        verdict = f"{len(findings)} findings" if findings else "ok"
        print(f"lint {name}: {verdict} ({time.monotonic() - began:.0f} s)", flush=True)
        passed += not findings
        failed += bool(findings)
        if findings and "--first" in sys.argv:
            break
    os.makedirs(BUILD, exist_ok=True)
    with open(os.path.join(BUILD, "results-lint.json"), "w") as out:
        json.dump({"passed": passed, "failed": failed}, out)
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
