"""clang-tidy, flake8, shellcheck, mypy, eslint and tsc, for the files added after commit BASE.

Older files are exempt. Tests are linted too, but need no type annotations. With LINT_SINCE=COMMIT
only the files that differ from that commit are checked.
"""

import functools
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
BUILD = os.path.join(ROOT, os.environ.get("BUILD", "build"))
BASE = "5c86678"
TIDY = "clang-tidy-22"  # Debian's default one does not know C23
CONSOLE = "client/s3/console"
PYTHON_COLUMNS = 100
BATCH_FILES = 10  # for each process, whose start costs as much as a short file
ANALYZER_NODES = 20000  # for each function; clang's 225,000 would take minutes of CI


def git(*args: str) -> list[str]:
    done = subprocess.run(["git", "-c", "core.quotePath=false", *args], cwd=ROOT, check=True,
                          capture_output=True, text=True)
    return done.stdout.splitlines()


def base() -> str:
    """In a history without BASE, the first commit stands in for it."""
    try:
        return git("rev-parse", "--verify", f"{BASE}^{{commit}}")[0]
    except subprocess.CalledProcessError:
        if git("rev-parse", "--is-shallow-repository") == ["true"]:
            sys.exit(f"the linters need the history since {BASE}; run git fetch --unshallow")
        return git("rev-list", "--max-parents=0", "HEAD")[-1]


def changed(paths: list[str]) -> list[str]:
    """A file that was only moved, or whose headers were, has not changed."""
    if since := os.environ.get("LINT_SINCE"):
        patch = git("diff", "--find-renames", "-l0", "--unified=0", "-I^#include", "--no-prefix",
                    "--merge-base", since)
        differing = {line[4:].removesuffix("\t") for line in patch if line.startswith("+++ ")}
        return [path for path in paths if path in differing]
    return paths


def moved_old_files() -> set[str]:
    """Each commit is looked at, since a file may change beyond recognition after its move."""
    old = set(git("ls-tree", "-r", "--name-only", base()))
    for line in git("log", "--reverse", "--format=", "--name-status", "--find-renames", "-l0",
                    "--diff-filter=R", f"{base()}.."):
        _, before, after = line.split("\t")
        if before in old:
            old.add(after)
    return old


def all_added() -> list[str]:
    paths = git("diff", "--name-only", "--find-renames", "-l0", "--diff-filter=A", base())
    old = moved_old_files()
    return [path for path in paths if path not in old]


@functools.cache
def added() -> list[str]:
    return changed(all_added())


def tidy_sources() -> list[str]:
    """A header is checked through a new source file that includes it."""
    sources = [path for path in added() if path.endswith(".c")]
    if headers := [path for path in added() if path.endswith(".h")]:
        texts = {path: Path(ROOT, path).read_text()
                 for path in sources + all_added() if path.endswith(".c")}
        for header in headers:
            sources += [path for path, text in texts.items() if f'"{header}"' in text or
                        f'"{os.path.relpath(header, os.path.dirname(path) or ".")}"' in text][:1]
    return list(dict.fromkeys(sources))


def scripts(suffix: str, interpreter: str) -> list[str]:
    """The added files with this suffix, or with this interpreter in their first line."""
    def matches(path: str) -> bool:
        with open(os.path.join(ROOT, path), "rb") as file:
            first = file.readline(200).decode(errors="replace")
        return path.endswith(suffix) or bool(re.match(rf"#!.*\b{interpreter}\b", first))
    return [path for path in added() if matches(path)]


def findings(argv: list[str]) -> list[str]:
    done = subprocess.run(argv, cwd=ROOT, capture_output=True, text=True, errors="replace")
    if done.returncode == 0:
        return []
    return (done.stdout or done.stderr).splitlines() or [f"{argv[0]}: exit {done.returncode}"]


def batches(paths: list[str]) -> list[list[str]]:
    return [paths[at:at + BATCH_FILES] for at in range(0, len(paths), BATCH_FILES)]


def check_clang_tidy() -> list[str]:
    if not (sources := tidy_sources()):
        return []
    headers = "|".join(re.escape(path) for path in added() if path.endswith(".h"))
    build = os.path.relpath(BUILD, ROOT)  # make takes no spaces, which ROOT may have
    command = subprocess.run(["make", "-s", "print-SIM_COMPILE", f"BUILD={build}", "WERROR="],
                             cwd=ROOT, check=True, capture_output=True, text=True).stdout.split()
    flags = [word for word in command if word.startswith(("-D", "-I", "-std"))]
    flags += ["-Xclang", "-analyzer-config", "-Xclang", f"max-nodes={ANALYZER_NODES}"]
    options = ["--quiet", f"--header-filter=({headers or '^'})$"]
    with ThreadPoolExecutor(max_workers=os.cpu_count()) as pool:
        outputs = pool.map(lambda args: findings([TIDY, *options, *args, "--", *flags]),
                           batches(sources))
        return [line for lines in outputs
                for line in [line for line in lines if ": error: " in line] or lines]


def check_flake8() -> list[str]:
    paths = scripts(".py", "python3")
    argv = [sys.executable, "-m", "flake8", f"--max-line-length={PYTHON_COLUMNS}"]
    return findings(argv + paths) if paths else []


def check_shellcheck() -> list[str]:
    paths = scripts(".sh", "(ba)?sh")
    return findings(["shellcheck", "--format=gcc", "--external-sources", *paths]) if paths else []


def check_mypy() -> list[str]:
    """New source may call older modules, which may lack annotations."""
    argv = [sys.executable, "-m", "mypy", "--strict", "--allow-untyped-calls",
            "--allow-subclassing-any", "--no-warn-return-any", "--follow-imports=silent",
            "--ignore-missing-imports", "--scripts-are-modules", "--no-error-summary",
            f"--cache-dir={BUILD}/mypy"]
    paths = [path for path in scripts(".py", "python3") if not path.startswith("tests/")]
    return findings(argv + paths) if paths else []


def check_javascript() -> list[str]:
    """The types are those of the JSDoc comments."""
    if not any(path.endswith(".js") for path in added()):
        return []
    # Only Debian's own Node.js looks there by itself.
    return (findings(["env", "NODE_PATH=/usr/share/nodejs", "eslint", "--format=unix", CONSOLE])
            + findings(["tsc", "--project", f"{CONSOLE}/jsconfig.json"]))


CHECKS = [check_flake8, check_shellcheck, check_mypy, check_javascript, check_clang_tidy]
