"""The check that every planted bug still fits the source: its text occurs once in its file.

Running the bugs takes hours, so a change that moves their text would otherwise go unnoticed.
"""

import os
import runpy
import sys
from pathlib import Path


def replacements(root: str) -> list[tuple[str, str, str]]:
    """Name, file and text."""
    sys.path.insert(0, os.path.join(root, "tests/sim"))
    sim = runpy.run_path(os.path.join(root, "tests/sim/mutants.py"))
    soak = runpy.run_path(os.path.join(root, "tests/soak/mutants.py"))
    access = runpy.run_path(os.path.join(root, "tests/access/mutants.py"))
    rows = sim["MUTANTS"] + sim["GROUP_MUTANTS"] + sim["RAFT_MUTANTS"]
    mutants = [sim["Mutant"](*row) for row in rows] + soak["MUTANTS"] + access["MUTANTS"]
    return [(mutant.name, mutant.file, mutant.old) for mutant in mutants if mutant.file]


def check(root: str) -> list[str]:
    """One line for each finding."""
    findings = []
    for name, file, old in replacements(root):
        path = Path(root, file)
        count = path.read_text().count(old) if path.exists() else 0
        if count != 1:
            findings.append(f"{file}: the text of the planted bug '{name}' occurs {count} times")
    return findings
