"""Writes the parts of docs/ that stand in the code already: options and commands, as programs print
them, and the tables of events and of metrics.

    BUILD=build tools/docs.py [--check]

With --check nothing is written; each difference is one line, and the exit status is 1.
"""

import difflib
import os
import re
import subprocess
import sys

import log_events

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
BUILD = os.path.join(ROOT, os.environ.get("BUILD", "build"))
METRICS = {"master/master_metrics.tbl": "Any master",
           "master/cluster/status/service_metrics.tbl": "The master that leads",
           "master/health_metrics.tbl": "Cluster health, from the master that leads",
           "master/objects/tenants/tenant_metrics.tbl": "Users, keys and buckets, on the leader",
           "chunkserver/chunkserver_metrics.tbl": "Chunkservers",
           "common/metrics/common_metrics.tbl": "Masters and chunkservers",
           "client/mount/mount_metrics.tbl": "Mounts",
           "client/s3/s3_metrics.tbl": "S3 gateways",
           "common/metrics/process_metrics.tbl": "Masters, chunkservers, mounts and gateways"}
# file -> the line after which everything is printed by these programs, or of these tables
PARTS = {
    "docs/reference/options.md": ("<!-- by make docs -->",
                                  ["gfs-master", "gfs-chunkserver", "gfs-s3", "gfs-csi", "gfs-bench"]),
    "docs/reference/gfsctl.md": ("This part is printed by `gfsctl --help-markdown`, from the same "
                                 "table as `--help`.", ["gfsctl"]),
    "docs/reference/events.md": ("<!-- by make docs, from the *_events.tbl -->", [log_events.LOGGED]),
    "docs/reference/metrics.md": ("<!-- by make docs, from the *_metrics.tbl -->", METRICS),
}


def unquoted(text):
    return "".join(re.findall(r'"([^"]*)"', text))


def metrics(path):
    with open(os.path.join(ROOT, path)) as table:
        rows = re.findall(r'^METRIC(?:_EACH)?\((\w+), (\w+),\s*((?:"[^"]*"\s*)+),', table.read(), re.M)
    lines = [f"| `{name}` | {kind.lower()} | {unquoted(text)} |\n" for name, kind, text in rows]
    return f"## {METRICS[path]}\n| metric | kind | what |\n|---|---|---|\n" + "".join(lines)


def escape_bars(row: re.Match[str]) -> str:
    """In a table, a bar between two words would start a new cell, even inside backquotes."""
    return re.sub(r"(?<=[^ \\])\|(?=[^ ])", r"\\|", row[0])


def printed(program):
    if program == log_events.LOGGED:
        return log_events.markdown(ROOT)
    if program in METRICS:
        return metrics(program)
    done = subprocess.run([os.path.join(BUILD, "bin", program), "--help-markdown"], check=True,
                          capture_output=True, text=True)
    return re.sub(r"^\| .*", escape_bars, done.stdout.strip("\n"), flags=re.M) + "\n"


def main():
    different = False
    for path, (marker, programs) in PARTS.items():
        with open(os.path.join(ROOT, path)) as file:
            old = file.read()
        head, found, _ = old.partition(marker + "\n")
        if not found:
            sys.exit(f"{path}: the line `{marker}` is missing")
        new = head + marker + "\n\n" + "\n".join(printed(program) for program in programs)
        if new == old:
            continue
        different = True
        if "--check" in sys.argv[1:]:
            print("\n".join(difflib.unified_diff(old.splitlines(), new.splitlines(), path,
                                                 "make docs", "", "", 0, "")))
        else:
            with open(os.path.join(ROOT, path), "w") as file:
                file.write(new)
    return 1 if different and "--check" in sys.argv[1:] else 0


if __name__ == "__main__":
    sys.exit(main())
