"""Reads procedures from the manual, and their tests from procedures.txt."""

import re
import textwrap
from pathlib import Path

from daemon import ROOT

DOCS = Path(ROOT, "docs")
FENCE = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.M | re.S)
COMMAND = re.compile(r"^(gfsctl|gfs-\w+|aws|rclone|mount|\$new) ", re.M)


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


def spans(page, heading):
    return re.findall(r"`([^`]+)`", FENCE.sub("", sections(page)[heading]))


def has_procedure(text):
    """A block of commands, or a numbered step with a command."""
    return bool(commands_in(text) or re.search(r"^\d\. .*`(gfsctl|gfs-\w+|systemctl) ", text, re.M))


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
