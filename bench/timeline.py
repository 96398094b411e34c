"""Shows when each thread runs during one request, on the cluster of `gfsctl init` over TLS.

Needs root, perf and s5cmd. See bench/README.md.
"""

import argparse
import bisect
import collections
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator

import peers_machine
from peers_machine import MIB, Figures, run
from peers_s3 import GfsGateway
from peers_systems import MASTER, SMALL_BYTES, WRITE_BYTES, Plan
from peers_turns import alternate

ROOT = pathlib.Path(__file__).resolve().parents[1]
BUILD = ROOT / os.environ.get("BUILD", "build")
STREAM_BYTES, STREAMS, SMALL_REQUESTS = 128 * MIB, 5, 300
COLUMNS = 80
SHADES, SHADE_FROM = " .:#", (0.02, 1 / 3, 2 / 3)  # shares of a column's time
SHARE_MIN = 0.005  # of the request's time, for a thread to get a row
EVENTS = "sched:sched_switch,block:block_rq_issue,block:block_rq_complete"
EVENT = re.compile(r"\s*(-?\d+)/\S+\s+\[(\d+)\]\s+([\d.]+):\s+\w+:(\w+):\s+(.*)")
DISK = "disk"

Span = tuple[float, float]  # seconds of the monotonic clock


def program_names() -> dict[int, str]:
    """Of the processes whose threads get a row each."""
    names = {os.getpid(): "program"}
    for path in pathlib.Path("/proc").glob("[0-9]*"):
        name = (path / "comm").read_text().strip()
        if name in ("gfs-master", "gfs-mount", "gfs-s3"):
            names[int(path.name)] = name.removeprefix("gfs-")
        elif name == "gfs-chunkserver":
            machine = re.findall(r"machine(\d+)", (path / "cmdline").read_text())[0]
            names[int(path.name)] = f"server {machine}"
    return names


def read_trace(trace: pathlib.Path) -> dict[str, list[Span]]:
    """When each thread has run, and when the disk had a request."""
    names, rows = program_names(), collections.defaultdict(list)
    switched: dict[str, float] = {}
    issued: dict[str, float] = {}
    text = run("perf", "script", "-i", trace, "--ns", "-F", "pid,tid,cpu,time,event,trace")
    for pid, cpu, moment, event, fields in EVENT.findall(text):
        now = float(moment)
        if event == "sched_switch":
            thread = re.findall(r"prev_comm=(.*?) prev_pid", fields)[0]
            row = f"{names[int(pid)]}: {thread}" if int(pid) in names else thread
            if not thread.startswith("swapper"):
                rows["kernel" if thread.startswith("k") else row].append(
                    (switched.get(cpu, now), now))
            switched[cpu] = now
            continue
        sector = "flush" if " FF " in fields else re.findall(r"(\d+) \+", fields)[0]
        if event == "block_rq_issue":
            issued[sector] = now
        elif sector in issued:
            rows[DISK].append((issued.pop(sector), now))
    rows[DISK] = list(merged(rows[DISK]))
    return rows


def merged(spans: list[Span]) -> Iterator[Span]:
    reached = 0.0
    for begin, end in sorted(spans):
        if end > reached:
            yield max(begin, reached), end
            reached = end


def within(spans: list[Span], begin: float, end: float) -> list[Span]:
    return [(max(start, begin), min(stop, end)) for start, stop in spans
            if start < end and stop > begin]


def length(spans: list[Span]) -> float:
    return sum(end - begin for begin, end in spans)


def draw(title: str, rows: dict[str, list[Span]], begin: float, end: float) -> None:
    step = (end - begin) / COLUMNS
    unit, scale = ("µs", 1e6) if end - begin < 0.05 else ("ms", 1e3)
    print(f"{title}: {scale * (end - begin):,.0f} {unit}")
    rows = {name: within(spans, begin, end) for name, spans in rows.items()}
    shown = [name for name, spans in rows.items() if length(spans) >= SHARE_MIN * (end - begin)]
    for name in sorted(shown, key=lambda name: (name == DISK, min(rows[name]))):
        shares = [length(within(rows[name], begin + at * step, begin + (at + 1) * step)) / step
                  for at in range(COLUMNS)]
        bar = "".join(SHADES[bisect.bisect(SHADE_FROM, share)] for share in shares)
        print(f"{name:26}|{bar}|{scale * length(rows[name]):6,.0f}")
    print(flush=True)


class Traced(GfsGateway):
    def start_cluster(self, *options: object, backend: str = "leveldb") -> None:
        super().start_cluster(*options, "--mount", self.folder / "mount", backend=backend)

    def show(self, title: str, count: int, request: Callable[[int], object]) -> None:
        """Draws the request of median duration, after as many that warm up."""
        def timed(number: int) -> Span:
            begin = time.monotonic()
            request(number)
            return begin, time.monotonic()

        for number in range(count):
            request(number)
        trace = pathlib.Path("/dev/shm/trace")
        with subprocess.Popen(["perf", "record", "-qa", "-k", "monotonic", "-m", "64M",
                               "-e", EVENTS, "-o", trace, "--", "sh", "-c", "echo; cat"],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as perf:
            assert perf.stdout is not None
            perf.stdout.readline()
            spans = [timed(number) for number in range(count, 2 * count)]
        median = sorted(spans, key=lambda span: span[1] - span[0])[count // 2]
        draw(title, read_trace(trace), *median)

    def show_small(self) -> None:
        import gfs  # loads libgfs, which --help does without
        block, mount = os.urandom(SMALL_BYTES), self.folder / "mount"
        with open(mount / "blocks", "wb", buffering=0) as file:
            def overwrite(number: int) -> None:
                os.pwrite(file.fileno(), block, number * SMALL_BYTES)
                os.fsync(file.fileno())

            file.write(bytes(2 * SMALL_REQUESTS * SMALL_BYTES))
            self.show("4 KiB and fsync on a mount", SMALL_REQUESTS, overwrite)
        self.show("a new file of 4 KiB on a mount", SMALL_REQUESTS,
                  lambda number: (mount / f"new{number}").write_bytes(block))
        with gfs.connect(MASTER) as fs:
            def put(number: int) -> None:
                with fs.atomic(f"/put{number}") as new:
                    new.write(block)

            self.show("a put of 4 KiB", SMALL_REQUESTS, put)

    def write_on_mount(self, number: int) -> None:
        with open(self.folder / f"mount/stream{number}", "xb", buffering=0) as file:
            self.stream_to(file.write, os.urandom(WRITE_BYTES))

    def measure(self) -> Figures:
        self.prepare()
        size = f"{STREAM_BYTES // MIB} MiB"
        if self.code == "none":
            self.show_small()
            self.show(f"a put of {size}", STREAMS, lambda n: self.write_by_library(f"large{n}"))
            self.show(f"{size} on a mount", STREAMS, self.write_on_mount)
        layout = "three replicas" if self.code == "none" else f"the code {self.code}"
        self.show(f"an S3 PUT of {size} with {layout}", STREAMS, lambda n: self.write(f"object{n}"))
        if self.code == "none":
            copy = self.large.with_name("copy")
            self.show(f"an S3 GET of {size}", STREAMS,
                      lambda _: self.s5cmd("cp", "s3://bench/object0", copy))
        return {}


def show_all(folder: pathlib.Path) -> int:
    for code in "none", "2+2":
        system = Traced(Plan([], STREAM_BYTES, 1, 1), folder / code, BUILD / "bin", code)
        if alternate(folder, {code: system.play})[code] is None:
            return peers_machine.EXIT_FAILED
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--dir", default="/var/tmp", help="a directory on the disk to use")
    args = parser.parse_args()
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    if os.geteuid() != 0:
        parser.error("it needs root, for namespaces and mounts")
    for program in "perf", "s5cmd":
        if not shutil.which(program):
            parser.error(f"{program} is not on the PATH")
    os.environ.update(GFS_LIBRARY=str(BUILD / "lib/libgfs.so.0"), GFS_CREDENTIAL="", LC_ALL="C",
                      GFS_ALWAYS_TLS="1")
    sys.path.insert(0, str(ROOT / "python"))
    return peers_machine.supervise(args.dir, show_all)


if __name__ == "__main__":
    sys.exit(main())
