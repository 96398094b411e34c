"""What the daemons of one system of bench/peers have used so far, in their namespaces."""

import collections
import os
import pathlib
import re
import urllib.request

from peers_machine import Figures, run

# Parts of the names of programs. The others are the benchmark's own.
ROLES = {"master": ("master", "ceph-mon"), "servers": ("chunkserver", "ceph-osd", "minio", "weed"),
         "client": ("mount", "gfs-s3")}
# Their number depends on time, and no call waits for them.
TIMED = ("HEARTBEAT", "KEEPALIVE", "NAME_LEASE", "FRONTEND_HEARTBEAT", "TENANT_REPORT", "PING")
METRICS_ADDRESS = re.compile(r"127\.0\.0\.\d+:(?:7480|7501)")  # of masters and chunkservers
REQUESTS = re.compile(r'^gfs_requests_total\{type="(\w+)".*\} (\S+)$', re.MULTILINE)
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


def packets() -> int:
    lines = pathlib.Path("/proc/net/dev").read_text().splitlines()
    return next(int(line.split()[2]) for line in lines if line.split()[0] == "lo:")


def requests() -> float:
    """That this project's masters and chunkservers have answered."""
    opener, total = urllib.request.build_opener(urllib.request.ProxyHandler({})), 0.0
    for address in METRICS_ADDRESS.findall(run("ss", "-ltn")):
        with opener.open(f"http://{address}/metrics") as reply:
            samples = REQUESTS.findall(reply.read().decode())
        total += sum(float(count) for name, count in samples if name not in TIMED)
    return total
