"""From changes to the recorded tests that they can affect. Nothing here reads or runs anything."""

import functools
import os
from collections import defaultdict
from collections.abc import Iterator

from affected.changes import Changes
from affected.record import STATIC_LIBRARY, Record
from affected.symbols import Graph, Symbol

# They decide how everything is built and run, and no test opens them.
MACHINERY = {"Makefile", "tools/builds.py", "tools/run_tests.py", "tools/packages.txt"}
IN_STATIC_LIBRARY = ("client/lib/", "common/", "proto/")


class Selection:
    def __init__(self, record: Record, graph: Graph, changes: Changes) -> None:
        self.record, self.graph, self.changes = record, graph, changes
        self.entering = functools.cache(self._entering)

    def _entering(self, symbol: Symbol) -> set[str]:
        return self.record.users(str(symbol)) or self.record.users(f":{symbol.name}")

    def stand_ins(self, symbol: Symbol) -> Iterator[Symbol]:
        """Other symbols whose tests may use this one although the record does not say so."""
        referrers = self.graph.referrers.get(symbol, set())
        definition = self.graph.definitions.get(symbol) or self.changes.symbols[symbol]
        if self.entering(symbol):
            known = set(self.record.referrers.get(str(symbol), ()))
            yield from (each for each in referrers if self.record.names.get(str(each)) not in known)
        else:  # data, or a function that is new or has never run
            yield from referrers
        if definition.table:
            # A row, such as a command of gfsctl. Most tests pass through the function that looks
            # it up, but only those that enter the row's own functions were looking for it.
            own = (Symbol(symbol.source, name) for name in definition.names())
            yield from (each for each in own if each in self.graph.definitions)
            yield from (reader for reader in self.graph.readers.get(definition.table, ())
                        if 2 * len(self.entering(reader)) < len(self.record.entries))

    def of_symbol(self, symbol: Symbol) -> set[str]:
        seen, waiting = {symbol}, [symbol]
        cases = set()
        while waiting:
            current = waiting.pop()
            cases |= self.entering(current)
            waiting += (more := set(self.stand_ins(current)) - seen)
            seen |= more
        if symbol.source.startswith(IN_STATIC_LIBRARY):
            cases |= self.record.users(STATIC_LIBRARY)
        return cases

    def of_path(self, path: str) -> set[str]:
        if path in MACHINERY:
            return set(self.record.entries)
        if path in self.changes.only_tests:
            return set()
        cases = self.record.users(path)
        # Tests find some files by listing their folder. So does Python, but it opens only what is
        # imported, and make, whose results are compared as symbols.
        is_listed = path in self.changes.added_or_removed or path not in self.record.names
        while is_listed and not path.endswith((".py", ".c", ".h")) and "/" in path:
            path = os.path.dirname(path)
            cases |= self.record.users(path)
            is_listed = path not in self.record.names
        return cases


def scores(groups: list[set[str]]) -> dict[str, float]:
    """A test scores high if it uses many of the changed things, or one that few others use."""
    total: dict[str, float] = defaultdict(float)
    for cases in groups:
        for case in cases:
            total[case] += 1 / len(cases)
    return total
