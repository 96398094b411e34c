"""tests/coverage.json.xz: the functions that each test entered, and the files that it opened.

A function's name is "source:name", or ":name" if a header defines it.
"""

import ast
import json
import lzma
import zlib
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

import suites
from affected.symbols import Graph
from suites import ROOT, Test

PATH = ROOT / "tests/coverage.json.xz"
STATIC_LIBRARY = "lib/libgfs.a"  # a test that opens it links programs that leave no marks


class Entry(NamedTuple):
    digest: int  # of the test's text when it was recorded
    seconds: float
    used: int  # a bit for each name


def test_functions(text: str) -> dict[str, ast.FunctionDef]:
    return {node.name: node for node in ast.walk(ast.parse(text))
            if isinstance(node, ast.FunctionDef) and node.name.startswith("test")}


def source_of(test: Test) -> str:
    return {"e2e": f"tests/e2e/test_{test.name}.py", "unit": f"tests/unit/test_{test.name}.c",
            "replay": f"tests/fuzz/fuzz_{test.name}.c", "sim": ""}[test.kind]


def cases(test: Test) -> dict[str, int]:
    """The digests of what can be selected: each function of a pytest file, or a whole program."""
    text = suites.MODES[test.name] if test.kind == "sim" else (ROOT / source_of(test)).read_text()
    if test.kind != "e2e":
        return {test.key: zlib.crc32(text.encode())}
    lines = text.splitlines()
    return {f"{test.key}::{name}": zlib.crc32("\n".join(
        lines[min(part.lineno for part in [node, *node.decorator_list]) - 1:node.end_lineno]
    ).encode()) for name, node in test_functions(text).items()}


@dataclass
class Record:
    names: dict[str, int] = field(default_factory=dict)  # with the number of its bit
    entries: dict[str, Entry] = field(default_factory=dict)
    # For each function, the numbers of what referred to it when all tests were recorded.
    referrers: dict[str, list[int]] = field(default_factory=dict)
    complete_count: int = 0  # so many names existed then

    @staticmethod
    def of(graph: Graph, paths: Iterable[str]) -> "Record":
        """Without tests."""
        made = Record()
        made.numbers(map(str, graph.definitions))
        made.referrers = {str(symbol): made.numbers(map(str, graph.referrers[symbol]))
                          for symbol in graph.definitions}
        made.numbers(paths)
        made.complete_count = len(made.names)
        return made

    @staticmethod
    def load(path: Path = PATH) -> "Record":
        if not path.exists():
            return Record()
        saved = json.loads(lzma.decompress(path.read_bytes()))
        return Record({name: bit for bit, name in enumerate(saved["names"])},
                      {case: Entry(digest, seconds, int(used, 16))
                       for case, (digest, seconds, used) in saved["entries"].items()},
                      saved["referrers"], saved["complete_count"])

    def save(self, path: Path = PATH) -> None:
        entries = {case: (entry.digest, round(entry.seconds, 1), format(entry.used, "x"))
                   for case, entry in self.entries.items()}
        text = json.dumps({"names": list(self.names), "referrers": self.referrers,
                           "complete_count": self.complete_count, "entries": entries},
                          sort_keys=True, separators=(",", ":"))
        path.write_bytes(lzma.compress(text.encode(), preset=7 | lzma.PRESET_EXTREME))

    def numbers(self, names: Iterable[str]) -> list[int]:
        """Adds the names that are new."""
        return [self.names.setdefault(name, len(self.names)) for name in sorted(names)]

    def add(self, case: str, digest: int, seconds: float, names: Iterable[str]) -> None:
        bits = self.numbers(names)
        used = bytearray(max(bits, default=0) // 8 + 1)
        for bit in bits:
            used[bit // 8] |= 1 << bit % 8
        self.entries[case] = Entry(digest, seconds, int.from_bytes(used, "little"))

    def users(self, *names: str) -> set[str]:
        """The cases that used any of them."""
        mask = sum(1 << self.names[name] for name in set(names) if name in self.names)
        return {case for case, entry in self.entries.items() if entry.used & mask}

    def is_complete(self, name: str) -> bool:
        """False: it is newer than the record of some tests, which may use it by now."""
        return self.names.get(name, self.complete_count) < self.complete_count

    def lacking(self, digests: dict[str, int]) -> set[str]:
        """The cases that are new, or have changed since they were recorded."""
        return {case for case, digest in digests.items()
                if case not in self.entries or self.entries[case].digest != digest}
