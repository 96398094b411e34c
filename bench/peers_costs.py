"""What the daemons of one system of bench/peers have used so far, in their namespaces."""

import collections
import os
import pathlib
import re
import urllib.request

from peers_machine import Figures, run

# Parts of the names of programs. The others are the benchmark's own.
ROLES = {"master": ("master", "ceph-mon", "ceph-mds"),
         "servers": ("chunkserver", "ceph-osd", "minio", "weed"),
         "client": ("mount", "gfs-s3", "ceph-fuse", "passthrough")}
# Their number depends on time, and no call waits for them.
TIMED = ("HEARTBEAT", "KEEPALIVE", "NAME_LEASE", "FRONTEND_HEARTBEAT", "TENANT_REPORT", "PING")
METRICS_ADDRESS = re.compile(r"127\.0\.0\.\d+:(?:7480|7501)")  # of masters and chunkservers
SAMPLE = r'\{type="(\w+)".*\} (\S+)$'
STAT_USER_FIELD = 11  # counted from the end of the name; the system time follows


def cpu_ms() -> Figures:
    found: Figures = collections.defaultdict(float)
    for path in pathlib.Path("/proc").glob("[0-9]*/stat"):
        try:
            name, _, rest = path.read_text().rpartition(")")
        except OSError:
            continue
        ticks = sum(map(int, rest.split()[STAT_USER_FIELD:STAT_USER_FIELD + 2]))
        for role, parts in ROLES.items():
            if any(part in name for part in parts):
                found[f"cpu_ms.{role}"] += 1000 * ticks / os.sysconf("SC_CLK_TCK")
    return found | {"cpu_ms": sum(found.values())}


def metric(name: str) -> float:
    """Its sum over this project's masters and chunkservers, and over the types of requests."""
    opener, total = urllib.request.build_opener(urllib.request.ProxyHandler({})), 0.0
    for address in METRICS_ADDRESS.findall(run("ss", "-ltn")):
        with opener.open(f"http://{address}/metrics") as reply:
            samples = re.findall(f"^{name}{SAMPLE}", reply.read().decode(), re.MULTILINE)
        total += sum(float(count) for kind, count in samples if kind not in TIMED)
    return total


def requests() -> float:
    return metric("gfs_requests_total")
