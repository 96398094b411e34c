"""What differs between a commit and the working tree: files, and the symbols compiled from them."""

import ast
import re
import subprocess
import tempfile
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

from affected import symbols
from affected.symbols import Definition, Symbol, Tree

IMPORT = re.compile(r"^ *(?:import ([\w., ]+)|from ([\w.]+) import|from \. import ([\w, ]+))", re.M)


def git(root: Path, *args: str) -> str:
    return subprocess.run(["git", *args], cwd=root, check=True, capture_output=True, text=True,
                          errors="surrogateescape").stdout


def changed_paths(root: Path, base: str) -> set[str]:
    """A moved file counts under both names. Files that git does not know yet count too."""
    return set((git(root, "diff", "-z", "--name-only", "--no-renames", base)
                + git(root, "ls-files", "-z", "--others", "--exclude-standard")).split("\0")) - {""}


def refresh_times(root: Path) -> None:
    """make would overlook a file that was copied or moved into place with its old mtime."""
    for path in git(root, "ls-files", "-zco", "--exclude-standard").split("\0"):
        if (file := root / path).is_file() and file.stat().st_ctime > file.stat().st_mtime + 1:
            file.touch()


def without_tests(path: Path) -> list[str] | None:
    """What other files can import from a pytest file."""
    try:
        body = ast.parse(path.read_text()).body
    except (OSError, SyntaxError):
        return None
    return [ast.dump(node) for node in body
            if not (isinstance(node, ast.FunctionDef) and node.name.startswith("test_"))]


def importers(root: Path) -> dict[str, set[str]]:
    """For the name of each module or package, the Python files that may import it."""
    found = defaultdict(set)
    for path in git(root, "ls-files", "-zco", "--exclude-standard", "*.py").split("\0"):
        if (root / path).is_file():
            for statement in IMPORT.findall((root / path).read_text(errors="replace")):
                for name in re.findall(r"\w+", " ".join(statement)):
                    found[name].add(path)
    return found


@dataclass
class Changes:
    paths: set[str]
    added_or_removed: set[str]
    only_tests: set[str]  # the pytest files in which nothing but test functions differs
    symbols: dict[Symbol, Definition]  # with the old definition, if there is no new one
    sources: set[str]  # that depend on a changed file
    importers: dict[str, set[str]]

    @staticmethod
    def since(base: str, tree: Tree) -> "Changes":
        """The tree has been compiled. Only the sources that depend on a change are compared."""
        paths = changed_paths(tree.root, base)
        with tempfile.TemporaryDirectory(prefix="gfs-check-") as folder:
            old = Tree(Path(folder), "build")
            archive = subprocess.run(["git", "archive", base], cwd=tree.root, check=True,
                                     capture_output=True).stdout
            subprocess.run(["tar", "--extract", "--directory", folder], input=archive, check=True)
            one_sided = {path for path in paths
                         if (tree.root / path).exists() != (old.root / path).exists()}
            only_tests = {path for path in paths - one_sided if path.startswith("tests/e2e/test_")
                          and without_tests(tree.root / path) == without_tests(old.root / path)}
            sources = tree.dependents(paths)
            removed = {path for path in paths if path.endswith(".c") and path in one_sided
                       and (old.root / path).exists() and not path.startswith("tests/e2e/")}
            before = old.compiled((sources - one_sided) | removed)
        after = tree.definitions(sources)
        return Changes(paths, one_sided, only_tests,
                       {symbol: after.get(symbol) or before[symbol]
                        for symbol in symbols.differing(before, after)},
                       sources, importers(tree.root))
