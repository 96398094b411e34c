"""Reads procedures from the manual, and their tests from procedures.txt."""

import re
import textwrap
from pathlib import Path

from daemon import ROOT

DOCS = Path(ROOT, "docs")
FENCE = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.M | re.S)
COMMAND = re.compile(r"^(gfsctl|gfs-\w+|aws|rclone|mount|\$new) ", re.M)
NO_PROCEDURES = {"c", "json", "python", "text", "xml"}


def sections(page):
    """heading -> the text up to the next heading of any level."""
    found, is_code = {}, False
    for line in (DOCS / page).read_text().splitlines(keepends=True):
        is_code ^= line.lstrip().startswith("```")
        if line.startswith("#") and not is_code:
            text = found.setdefault(line.lstrip("#").strip(), [])
        else:
            text.append(line)
    return {heading: "".join(lines) for heading, lines in found.items()}


def commands_in(text):
    """Shell blocks, and other fenced or indented blocks that have a command."""
    found = []
    for match in re.finditer(FENCE.pattern + r"|(?<=\n\n)((?: {4}[^\n]*\n)+)", text, re.M | re.S):
        block = textwrap.dedent(match[2] or match[3])
        if match[1] == "sh" or (not match[1] and COMMAND.search(block)):
            found.append(block)
    return found


def blocks(page, heading):
    return commands_in(sections(page)[heading])


def fenced(page, heading):
    """The fenced blocks of any language."""
    return [text for _, text in FENCE.findall(sections(page)[heading])]


def spans(page, heading):
    return re.findall(r"`([^`]+)`", FENCE.sub("", sections(page)[heading]))


def span(page, heading, part):
    """The first code span that contains part."""
    return next(text for text in spans(page, heading) if part in text)


def has_procedure(text):
    """Commands or configuration in a block, a command in a numbered step, or one that prose says
    to run. Output is fenced as text."""
    prose = re.sub(r"^\|.*", "", FENCE.sub("", text), flags=re.M)
    return bool(commands_in(text) or {kind for kind, _ in FENCE.findall(text)} - NO_PROCEDURES or
                re.search(r"(^\d\. .*|\b[Rr]un\s+)`(gfsctl|gfs-\w+|systemctl) ", prose, re.M))


def tests():
    """test -> [(page, heading)]"""
    found, listed = {}, []
    for line in Path(__file__).with_suffix(".txt").read_text().splitlines():
        if line.startswith(" "):
            page, headings = line.strip().split(": ", 1)
            listed += [(page, heading) for heading in headings.split(" | ")]
        elif line and not line.startswith("#"):
            listed = found.setdefault(line, [])
    return found
