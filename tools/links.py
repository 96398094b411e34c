"""Checks the relative links and anchors of all Markdown files below a directory.

    tools/links.py DIR

Prints one line for each dead link, and exits with 1 if there is any. A link that leaves DIR is
dead. Links with a scheme, such as https:, are not followed.
"""

import os
import re
import sys
from collections.abc import Iterable, Iterator
from urllib.parse import unquote

LINK = re.compile(r"""\]\(<?([^\s)>]+)|^ {0,3}\[[^\]]+\]: +(\S+)|\b(?:src|href)="([^"]+)["]""")
CITATION = re.compile(r"(?<![\w/.-])((?:\.\./)*docs/[\w./-]+\.md)(?:#([\w-]+))?")


def read(path: str) -> str:
    with open(path, encoding="utf-8", errors="replace") as file:
        return file.read()


def prose(text: str) -> Iterator[tuple[int, str]]:
    """Yields the numbered lines outside fenced code blocks."""
    fenced = False
    for number, line in enumerate(text.splitlines(), 1):
        if line.lstrip().startswith("```"):
            fenced = not fenced
        elif not fenced:
            yield number, line


def anchors(path: str) -> set[str]:
    """The anchors that GitHub gives to the headings of a file."""
    found: set[str] = set()
    for _, line in prose(read(path)):
        if heading := re.match(r"#{1,6} +(.*)", line):
            title = re.sub(r"\]\([^)]*\)", "", heading[1].strip().lower())
            anchor = base = re.sub(r"[^\w -]", "", title).replace(" ", "-")
            repeats = 0
            while anchor in found:
                repeats += 1
                anchor = f"{base}-{repeats}"
            found.add(anchor)
    return found


def fault(root: str, path: str, anchor: str) -> str | None:
    """Why a link to this anchor of this file is dead, or None."""
    if os.path.commonpath([root, path]) != root:
        return "outside the directory"
    if not os.path.exists(path):
        return "no such file"
    if anchor and path.endswith(".md") and anchor not in anchors(path):
        return "no such heading"
    return None


def check(root: str, pages: Iterable[str]) -> list[str]:
    """The dead links of Markdown files, whose paths are relative to root."""
    root = os.path.abspath(root)
    findings = []
    for page in pages:
        source = os.path.join(root, page)
        for number, line in prose(read(source)):
            for match in LINK.finditer(re.sub(r"`[^`]*`", "", line)):
                target = match[1] or match[2] or match[3]
                if re.match(r"[a-z][a-z0-9+.-]*:|//", target):
                    continue
                name, _, anchor = map(unquote, target.partition("#"))
                path = os.path.join(os.path.dirname(source), name) if name else source
                if why := fault(root, os.path.normpath(path), anchor):
                    findings.append(f"{page}:{number}: dead link {target}: {why}")
    return findings


def check_citations(root: str, files: Iterable[str]) -> list[str]:
    """The pages of the manual that source files name but that do not exist."""
    root = os.path.abspath(root)
    findings = []
    for name in files:
        for number, line in enumerate(read(os.path.join(root, name)).splitlines(), 1):
            for page, anchor in CITATION.findall(line):
                if why := fault(root, os.path.join(root, page.lstrip("./")), anchor):
                    findings.append(f"{name}:{number}: cites {page}: {why}")
    return findings


def main(args: list[str]) -> int:
    if len(args) != 1 or not os.path.isdir(args[0]):
        print("usage: links.py DIR, where DIR is an existing directory", file=sys.stderr)
        return 2
    pages = sorted(os.path.relpath(os.path.join(folder, name), args[0])
                   for folder, _, names in os.walk(args[0])
                   for name in names if name.endswith(".md"))
    findings = check(args[0], pages) if pages else [f"{args[0]}: no Markdown files"]
    for finding in findings:
        print(finding)
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
