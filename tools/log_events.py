"""Reads the tables of events: for their reference page, and to check that they are complete."""

import os
import re
from collections.abc import Iterable

LOGGED = "common/process/log_events.tbl"
STORED = "include/gfs_events.tbl"
# The second argument of log_event: a name, or a choice between names.
CALL = re.compile(r"\blog_event\([^,;]+,([^,;]+),")
ARGUMENT = r'\w+|(?:"[^"]*"\s*)+'


def read(root: str, path: str) -> str:
    with open(os.path.join(root, path), encoding="utf-8") as file:
        return file.read()


def rows(root: str, path: str) -> list[list[str]]:
    """Each row's macro and arguments, with adjacent strings joined."""
    return [["".join(re.findall(r'"([^"]*)"', cell)) or cell for cell in re.findall(ARGUMENT, row)]
            for row in re.findall(r'^[A-Z_]+\(.*?"\)$', read(root, path), re.M | re.S)]


def markdown(root: str) -> str:
    lines = ["## Cluster events", "| event | level | message |", "|---|---|---|"]
    for _, _, name, level, sentence in rows(root, STORED):
        lines.append(f"| `{name}` | {level.lower()} | {sentence} |")
    for macro, name, *texts in rows(root, LOGGED):
        if macro == "LOG_SECTION":
            lines += ["", f"## {name}", "| event | message | notes |", "|---|---|---|"]
        else:
            lines.append(f"| `{name}` | {texts[0]} | {''.join(texts[1:])} |")
    return "\n".join(lines) + "\n"


def check(root: str, sources: Iterable[str]) -> list[str]:
    """One finding for each event that has no row, or several."""
    names = [row[2] for row in rows(root, STORED)]
    names += [row[1] for row in rows(root, LOGGED) if row[0] == "LOG_EVENT"]
    findings = [f"{LOGGED}: event {name} is declared twice"
                for name in sorted(set(names)) if names.count(name) > 1]
    for path in sources:
        if path.startswith("tests/"):
            continue
        text = read(root, path)
        for call in CALL.finditer(text):
            for name in re.findall(r'"(\w+)"', call[1]):
                if name not in names:
                    line = text.count("\n", 0, call.start()) + 1
                    findings.append(f"{path}:{line}: event {name} needs a row in {LOGGED}")
    return findings
