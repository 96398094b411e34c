"""The functions and data of a source tree, as the compiler sees them, and who refers to whom.

Comparing assembly finds what a changed header, macro, struct or table really changes, and
ignores comments and moved lines.
"""

import os
import re
import subprocess
import zlib
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from builds import JOBS

# With -S the "objects" of this build are assembly. Assertions would change with their line.
# Only its initialization shows the exact size of a local array.
FLAGS = ["CC=gcc", "OPT=-O0 -S -U__LINE__ -D__LINE__=0 -ftrivial-auto-var-init=zero -w"]
LAYOUT = re.compile(r"^\t\.(?:file|ident|globl|hidden|local|type|size|cfi_\w+)\b.*\n"
                    r"|^#.*\n", re.M)
ALIGNED = re.compile(r"^(\t\.(?:p2)?align .*\n)([\w.]+:\n)", re.M)
START = re.compile(r"^\t?(?:(\.LC\d+|\.LANCHOR\d+|[A-Za-z_][\w.]*):|\.comm\t([\w.]+))", re.M)
SECTION = re.compile(r"^\t\.(?:section\s+([^,\s]+).*|text|data|bss)\n", re.M)
# Strings, other constants and static variables of functions. The compiler numbers them.
NUMBERED = re.compile(r"\.LC\d+|\.LANCHOR\d+|\b[A-Za-z_]\w*\.\d+\b")
LABEL = re.compile(r"\.L[A-Z]*\d+")
OPERAND = re.compile(r'(?<![\w%@.])(?<!\n\t)[A-Za-z_]\w*(?=[(@+\-,\n])')
INCBIN = re.compile(r'\.incbin "(.*?)"')


class Symbol(NamedTuple):
    source: str
    name: str

    def __str__(self) -> str:
        return f"{self.source}:{self.name}"


class Definition(NamedTuple):
    text: str
    table: str  # the section in which the linker gathers it with others of its kind, or ""

    def names(self) -> set[str]:
        return set(OPERAND.findall(self.text))


def renumber(text: str) -> str:
    numbers: dict[str, int] = {}
    return LABEL.sub(lambda label: f".L{numbers.setdefault(label[0], len(numbers))}", text)


def parse(assembly: str, root: Path) -> dict[str, Definition]:
    """The text of each definition contains the numbered things that it uses."""
    def checksum(included: re.Match[str]) -> str:
        path = root / included[1]  # if it is gone, the build says so
        return f".long {zlib.crc32(path.read_bytes()) if path.exists() else ''}"

    head, *parts = START.split(ALIGNED.sub(r"\2\1", LAYOUT.sub("", assembly)))
    texts, tables, section = {}, {}, (SECTION.findall(head) or [""])[-1]
    for label, common, text in zip(parts[::3], parts[1::3], parts[2::3]):
        tables[label or common] = section if section.isidentifier() else ""
        section = (SECTION.findall(text) or [section])[-1]
        texts[label or common] = INCBIN.sub(checksum, SECTION.sub("", text))

    def expand(text: str, within: frozenset[str]) -> str:
        def content(name: re.Match[str]) -> str:
            if name[0] not in texts:
                return name[0]
            inner = "" if name[0] in within else expand(texts[name[0]], within | {name[0]})
            return f"{{{inner}}}"
        return NUMBERED.sub(content, text)

    return {name: Definition(renumber(expand(text, frozenset())), tables[name])
            for name, text in texts.items() if "." not in name}


class Graph:
    """A name means the definition in the same file, or else the global ones in the same top-level
    folder, or else every global one."""

    def __init__(self, definitions: dict[Symbol, Definition], exported: set[Symbol]) -> None:
        self.definitions = definitions
        self.referrers: dict[Symbol, set[Symbol]] = defaultdict(set)
        self.readers: dict[str, set[Symbol]] = defaultdict(set)  # of each table
        named = defaultdict(list)
        for symbol in exported:
            named[symbol.name].append(symbol)
        for symbol, definition in definitions.items():
            for name in definition.names():
                own = Symbol(symbol.source, name)
                everywhere = named.get(name, [])
                near = [each for each in everywhere
                        if each.source.partition("/")[0] == symbol.source.partition("/")[0]]
                for target in [own] if own in definitions else near or everywhere:
                    self.referrers[target].add(symbol)
                if name.startswith("__start_"):
                    self.readers[name.removeprefix("__start_")].add(symbol)


class Tree:
    """A source tree, compiled to assembly below `build`."""

    def __init__(self, root: Path, build: str) -> None:
        self.root, self.build = root, build

    def make(self, *args: str, check: bool = True) -> str:
        """The caller's options for make, such as OPT or SANITIZE, do not apply."""
        env = {name: value for name, value in os.environ.items()
               if name not in ("MAKEFLAGS", "SANITIZE", "LIBGFS_OPT", "COVERAGE")}
        return subprocess.run(["make", f"-j{JOBS}", f"BUILD={self.build}", *FLAGS, *args], env=env,
                              cwd=self.root, check=check, stdout=subprocess.PIPE, text=True).stdout

    def output(self, source: str) -> str:
        folder = "" if source.startswith("proto/") else "obj/"
        return f"{self.build}/{folder}{source.removesuffix('.c')}.o"

    def compile_all(self) -> None:
        self.make("objects")
        assert self.sources("--always-make"), "the commands of make were not understood"

    def sources(self, *options: str) -> set[str]:
        """Those that make would compile with these options."""
        commands = self.make("--dry-run", *options, "objects")
        return {f"{stem}.c" for stem in re.findall(
            rf" -o {re.escape(self.build)}/(?:obj/)?(\S+)\.o ", commands)}

    def dependents(self, paths: Iterable[str]) -> set[str]:
        return self.sources(*(f"--what-if={path}" for path in paths))

    def assembly(self, source: str) -> str:
        return (self.root / self.output(source)).read_text(errors="replace")

    def definitions(self, sources: Iterable[str]) -> dict[Symbol, Definition]:
        return {Symbol(source, name): definition for source in sources
                for name, definition in parse(self.assembly(source), self.root).items()}

    def compiled(self, sources: set[str]) -> dict[Symbol, Definition]:
        """The definitions in those of the sources that compile here."""
        if sources:
            self.make("--keep-going", *map(self.output, sources), check=False)
        return self.definitions(source for source in sources
                                if (self.root / self.output(source)).exists())

    def graph(self) -> Graph:
        sources = self.sources("--always-make")
        return Graph(self.definitions(sources), {
            Symbol(source, name) for source in sources
            for name in re.findall(r"^\t\.globl\t(\w+)", self.assembly(source), re.M)})


def differing(old: dict[Symbol, Definition], new: dict[Symbol, Definition]) -> set[Symbol]:
    return {symbol for symbol in old.keys() | new.keys() if old.get(symbol) != new.get(symbol)}
