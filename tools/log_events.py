"""Checks that docs/reference/events.md describes every event that a program can log."""

import os
import re
from collections.abc import Iterable

PAGE = "docs/reference/events.md"
# The second argument of log_event: a name, or a choice between names.
CALL = re.compile(r"\blog_event\([^,;]+,([^,;]+),")


def check(root: str, sources: Iterable[str]) -> list[str]:
    """One finding for each name in a log_event call that has no table row."""
    with open(os.path.join(root, PAGE), encoding="utf-8") as file:
        first_cells = re.findall(r"^\| (.*?) \| \S", file.read(), re.M)
    described = set(re.findall(r"`(\w+)`", " ".join(first_cells)))
    findings = []
    for path in sources:
        if path.startswith("tests/"):
            continue
        with open(os.path.join(root, path), encoding="utf-8") as file:
            text = file.read()
        for call in CALL.finditer(text):
            for name in re.findall(r'"(\w+)"', call[1]):
                if name not in described:
                    line = text.count("\n", 0, call.start()) + 1
                    findings.append(f"{path}:{line}: event {name} needs a row in {PAGE}")
    return findings
