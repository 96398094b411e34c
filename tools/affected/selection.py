"""From changes to the recorded tests that they can affect. Nothing here reads or runs anything."""

import functools
import os
import statistics
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from pathlib import PurePath
from typing import TypeVar

from affected.changes import Changes
from affected.record import STATIC_LIBRARY, Record
from affected.symbols import Graph, Symbol

# They decide how everything is built and run, and no test opens them.
MACHINERY = {"Makefile", "tools/builds.py", "tools/run_tests.py", "tools/suites.py",
             "tools/before.sh", "tools/deps.sh", "tools/packages.txt", "tests/tsan.supp"}
PYTEST_FILES = {"conftest.py", "pytest.ini", "pyproject.toml", "setup.cfg", "tox.ini"}
IN_STATIC_LIBRARY = ("client/lib/", "common/", "proto/")
Node = TypeVar("Node")


def is_machinery(path: str) -> bool:
    return path in MACHINERY or os.path.basename(path) in PYTEST_FILES


def closure(start: Node, following: Callable[[Node], Iterable[Node]]) -> set[Node]:
    """With the start itself."""
    seen, waiting = {start}, [start]
    while waiting:
        waiting += (more := set(following(waiting.pop())) - seen)
        seen |= more
    return seen


class Selection:
    def __init__(self, record: Record, graph: Graph, changes: Changes) -> None:
        self.record, self.graph, self.changes = record, graph, changes
        self.entering = functools.cache(self._entering)
        self.new_referrers = functools.cache(self._new_referrers)

    def _entering(self, symbol: Symbol) -> set[str]:
        return self.record.users(str(symbol)) or self.record.users(f":{symbol.name}")

    def _new_referrers(self, symbol: Symbol) -> list[Symbol]:
        known = set(self.record.referrers.get(str(symbol), ()))
        return [each for each in self.graph.referrers.get(symbol, ())
                if self.record.names.get(str(each)) not in known]

    def stand_ins(self, symbol: Symbol) -> Iterator[Symbol]:
        """Other symbols whose tests may use this one although the record does not say so."""
        definition = self.graph.definitions.get(symbol) or self.changes.symbols[symbol]
        if self.entering(symbol):
            for above in closure(symbol, lambda each: self.graph.referrers.get(each, set())):
                yield from self.new_referrers(above)
        else:  # data, or a function that is new or has never run
            yield from self.graph.referrers.get(symbol, set())
        if definition.table:
            # A row, such as a command of gfsctl. Most tests pass through the function that looks
            # it up, but only those that enter the row's own functions were looking for it.
            own = (Symbol(symbol.source, name) for name in definition.names())
            yield from (each for each in own if each in self.graph.definitions)
            yield from (reader for reader in self.graph.readers.get(definition.table, ())
                        if 2 * len(self.entering(reader)) < len(self.record.entries))

    def of_symbol(self, symbol: Symbol) -> set[str]:
        cases: set[str] = set().union(*map(self.entering, closure(symbol, self.stand_ins)))
        if not cases:  # the loader, the linker or Python may still use it
            cases = self.of_neighbours(f"{symbol.source}:") or self.of_neighbours(
                f"{os.path.dirname(symbol.source)}/".lstrip("/"))
        if symbol.source.startswith(IN_STATIC_LIBRARY):
            cases |= self.record.users(STATIC_LIBRARY)
        return cases | self.of_lookups(symbol)

    def of_lookups(self, row: Symbol) -> set[str]:
        """Tests that do little but look rows up may never reach a row's functions, as when they
        give a command too few operands."""
        table = (self.graph.definitions.get(row) or self.changes.symbols[row]).table
        if not (readers := self.graph.readers.get(table)):
            return set()
        sizes = {case: entry.used.bit_count() for case, entry in self.record.entries.items()}
        usual = statistics.median(sizes.values() or [0])
        return {case for reader in readers for case in self.entering(reader)
                if 2 * sizes[case] < usual}

    def of_neighbours(self, prefix: str, is_code: bool = True) -> set[str]:
        return self.record.users(*(name for name in self.record.names
                                   if name.startswith(prefix) and (":" in name) == is_code))

    def importers(self, path: str) -> set[str]:
        def direct(module: str) -> set[str]:
            name = PurePath(module.removesuffix("/__init__.py")).stem
            return self.changes.importers.get(name, set())
        return closure(path, direct)

    def of_path(self, path: str) -> set[str]:
        if is_machinery(path):
            return set(self.record.entries)
        if path in self.changes.only_tests:  # that matters only to those that read it as text
            importing = tuple(f"e2e/{PurePath(each).stem.removeprefix('test_')}::"
                              for each in self.importers(path))
            return {case for case in self.record.users(path) if not case.startswith(importing)}
        if path.endswith(".py"):  # a helper may import more than when its tests were recorded
            return self.record.users(*self.importers(path))
        cases = self.record.users(path)
        is_in_doubt = path in self.changes.added_or_removed or not self.record.is_complete(path)
        # Tests find some files by listing their folder.
        while is_in_doubt and "/" in path:
            path = os.path.dirname(path)
            cases |= self.record.users(path) | self.of_neighbours(f"{path}/", is_code=False)
            is_in_doubt = not self.record.is_complete(path)
        return cases


def scores(groups: list[set[str]]) -> dict[str, float]:
    """A test scores high if it uses many of the changed things, or one that few others use."""
    total: dict[str, float] = defaultdict(float)
    for cases in groups:
        for case in cases:
            total[case] += 1 / len(cases)
    return total
