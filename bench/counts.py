"""Checks what small calls on a mount cost the daemons, in counts instead of times.

The cluster is that of `gfsctl init` and `join`, in memory and on one processor. A second one
is on a loop device, whose requests are counted. Needs root. See bench/README.md.
"""

import argparse
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
from collections.abc import Callable

import peers_costs
import peers_machine
from mount_requests import Counter, Counts, growth, workloads
from peers_machine import Figures
from peers_mount import GfsMount
from peers_systems import OBJECT_BYTES, Plan
from peers_turns import alternate

BUILD = pathlib.Path(__file__).resolve().parents[1] / os.environ.get("BUILD", "build")
FILES, ROUNDS = 200, 3
DAEMONS = {"gfs-mount": "mount", "gfs-master": "servers", "gfs-chunkserver": "servers"}
COLUMNS = ("requests", "mount switches", "servers switches", "system calls", "block writes",
           "flushes")
IMAGE_BYTES = 16 << 30  # sparse
WRITES_FIELD, FLUSHES_FIELD = 4, 15  # of a block device's statistics
# Removing a new file revokes its lease in the background, with up to three more requests.
LIMITS: dict[str, tuple[float | None, ...]] = {
    "untar": (8.5, 26, 25, 115, 13.5, 6.6),
    "read": (2.2, 10, 5, 25, None, None),
    "git": (16, 47, 42, 200, 22, 11.5),
    "rm": (4.2, 6, 5, 21, 3.6, 2),
    "sqlite": (38, 130, 85, 400, 39, 19.5),
    "fsync": (6.5, 8, 18, 65, 10, 5),
}
# The context switches stand for these. Under strace, timers would outnumber them.
WAITS = "futex,epoll_wait,epoll_pwait,clock_nanosleep,poll,ppoll,restart_syscall"


def daemons() -> dict[pathlib.Path, str]:
    names = {path.parent: path.read_text().strip()
             for path in pathlib.Path("/proc").glob("[0-9]*/comm")
             if (path.parent / "exe").exists()}  # a zombie has none
    return {path: DAEMONS[name] for path, name in names.items() if name in DAEMONS}


def of_threads(process: pathlib.Path, field: str) -> list[int]:
    return [int(re.findall(rf"\n{field}:\s+(\d+)", path.read_text())[0])
            for path in process.glob("task/*/status")]


def sample() -> Counts:
    found = {"requests": peers_costs.requests(), "mount switches": 0, "servers switches": 0}
    for process, role in daemons().items():
        found[f"{role} switches"] += sum(of_threads(process, "voluntary_ctxt_switches"))
    return found


class Counted(GfsMount):
    def trace(self, units: int, work: Callable[[], object]) -> Counts:
        report = self.folder / "calls"
        calls = ",".join(f"?{name}" for name in WAITS.split(","))
        with subprocess.Popen(["strace", "-fcqq", "-U", "calls", "-e", f"trace=!{calls}", "-o",
                               report, *(f"-p{process.name}" for process in daemons())]) as tracer:
            try:
                self.wait_until(lambda: all(all(of_threads(process, "TracerPid"))
                                            for process in daemons()), "strace has attached")
                work()
            finally:
                tracer.send_signal(signal.SIGINT)
        return {"system calls": int(report.read_text().split()[-2]) / units}

    def counters(self) -> list[Counter]:
        return [growth(sample)] * ROUNDS + [self.trace]

    def measure(self) -> Figures:
        """Timers add to a count, and nothing takes from it. So the lowest one is the truest."""
        self.root.mkdir()
        self.start()
        self.remount()
        lowest: Figures = {}
        for count in self.counters():
            for workload, counts in workloads(count, self.root, FILES):
                for column, value in counts.items():
                    name = f"{workload} {column}"
                    lowest[name] = min(value, lowest.get(name, value))
        return lowest


class OnDisk(Counted):
    def sample(self) -> Counts:
        fields = peers_machine.disk_statistics(self.folder)
        return {"block writes": fields[WRITES_FIELD], "flushes": fields[FLUSHES_FIELD]}

    def counters(self) -> list[Counter]:
        return [growth(self.sample)] * ROUNDS

    def measure(self) -> Figures:
        peers_machine.mount_image(self.folder.with_suffix(".image"), self.folder, IMAGE_BYTES)
        return super().measure()


def check(folder: pathlib.Path) -> int:
    figures: Figures = {}
    for name, kind in ("memory", Counted), ("disk", OnDisk):
        system = kind(Plan([], OBJECT_BYTES, FILES, ROUNDS), folder / name, BUILD / "bin")
        if (found := alternate(folder, {name: system.play})[name]) is None:
            return peers_machine.EXIT_FAILED
        figures |= found
    failures, checks = [], 0
    print(f"{'':8}" + "".join(f"{column:>20}" for column in COLUMNS))
    for workload, limits in LIMITS.items():
        row = {f"{workload} {column}": limit for column, limit in zip(COLUMNS, limits, strict=True)
               if limit is not None}
        checks += len(row)
        print(f"{workload:8}" + "".join(f"{figures[name]:12.1f} of {row[name]:4}" for name in row))
        failures += [name for name in row if not 0 < figures[name] <= row[name]]
    results = {"passed": checks - len(failures), "failed": len(failures), "failures": failures}
    (BUILD / "results-bench-counts.json").write_text(json.dumps(results))
    print("{passed} passed, {failed} failed".format(**results))
    return int(bool(failures))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.parse_args()
    if os.geteuid() != 0:
        parser.error("it needs root, for namespaces and mounts")
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    os.environ.update(GFS_CREDENTIAL="", LC_ALL="C")
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
    return peers_machine.supervise("/dev/shm", check)


if __name__ == "__main__":
    sys.exit(main())
