"""What replication and incremental archives cost. See bench/README.md."""

import argparse
import contextlib
import json
import os
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / sub) for sub in ("tests/e2e", "python")]

import gfs  # noqa: E402
import growth_curves  # noqa: E402
import pairs  # noqa: E402

MIB = 1 << 20
pairs.WAIT_S = 3600


def connect(side: pairs.Side) -> gfs.Client:
    return gfs.connect(side.master.addr, credential=side.admin)


def seconds_until(condition: Callable[[], object]) -> float:
    began = time.monotonic()
    while not condition():
        time.sleep(0.005)
    return time.monotonic() - began


@contextlib.contextmanager
def paused(side: pairs.Side) -> Iterator[None]:
    side.services[0].send_signal(signal.SIGSTOP)
    yield
    time.sleep(0.3)  # the next round is due
    side.services[0].send_signal(signal.SIGCONT)


def has_committed(fs: gfs.Client, path: str) -> bool:
    return any(fs.exists(f"/.snapshots/{name}{path}") for name in fs.listdir("/.snapshots"))


def ten_changes(pair: pairs.Pair, turn: int) -> dict[str, float]:
    with connect(pair.a) as a, connect(pair.b) as b:
        with paused(pair.b):
            for number in range(10):
                a.write(f"/d{number}/new{turn}", b"data", goal=1)
        round_s = seconds_until(lambda: has_committed(b, f"/d9/new{turn}"))
    command = ["mirror", "--archive", "--delete", "--incremental", "gfs:/", pair.a.path("archive")]
    return {"round_s": round_s,
            "archive_s": seconds_until(lambda: pair.a.ok(*command, timeout_s=pairs.WAIT_S))}


def changes(args: argparse.Namespace) -> dict[str, object]:
    def grown(files: int) -> pairs.Pair:
        sides = stack.enter_context(pairs.two_sides(
            lambda side: subprocess.check_output([*growth_curves.grow_argv(
                "names", data=side.masters[0].data, files=files), "--empty"])))
        return pairs.Pair(sides, "/").start("--force")

    with contextlib.ExitStack() as stack:
        both = grown(10000), grown(args.files)
        rounds = [[ten_changes(pair, turn) for pair in both] for turn in range(args.rounds + 1)][1:]
    return {key: {"small": statistics.median(small[key] for small, _ in rounds),
                  "ratio": statistics.median(large[key] / small[key] for small, large in rounds)}
            for key in rounds[0][0]}


def block(args: argparse.Namespace) -> dict[str, object]:
    with pairs.two_sides() as sides, connect(sides[0]) as fs:
        with fs.open("/f", "wb") as file:
            for data in [os.urandom(MIB)] * (args.gib << 10):
                file.write(data)
        pair = pairs.Pair(sides, "/").start()
        pair.b.kill_services()
        with fs.open("/f", "r+b") as file:
            file.seek(100 * MIB)
            file.write(bytes(4096))
        pair.b.serve()
        return {"received_bytes": pair.sync().b.received_bytes(with_masters=True)}


def lags(a: gfs.Client, b: gfs.Client, name: str, seconds: int) -> list[float]:
    """From the acknowledgement of each file to the standby's commit."""
    written: list[float] = []
    found: list[float] = []

    def write() -> None:
        for number in range(20 * seconds):
            a.write(f"/{name}{number}", os.urandom(65536))
            written.append(time.monotonic())
            time.sleep(0.05)

    with ThreadPoolExecutor(1) as pool:
        job = pool.submit(write)
        while not job.done() or len(found) < len(written):
            if len(found) < len(written) and has_committed(b, f"/{name}{len(found)}"):
                found.append(time.monotonic() - written[len(found)])
            else:
                time.sleep(0.05)
        job.result()
    return found


def write_times(fs: gfs.Client, path: str) -> list[float]:
    """Of synced overwrites, the work that each snapshot disturbs most."""
    ends = time.monotonic() + 10
    times: list[float] = []
    with fs.open(path, "r+b", buffering=0) as file:
        assert isinstance(file, gfs.file.RawFile)
        while (began := time.monotonic()) < ends:
            file.seek(len(times) * 7919 % 4096 * 4096)
            file.write(os.urandom(4096))
            file.sync()
            times.append(time.monotonic() - began)
    return times


def lag(args: argparse.Namespace) -> dict[str, object]:
    with pairs.two_sides(count=3) as sides, connect(sides[0]) as a, connect(sides[1]) as b:
        a.write("/table", bytes(16 * MIB))
        pair, ratios, waits = pairs.Pair(sides, "/").start(), [], []
        pair.b.ok("set", "replication_interval_ms", "5000")
        for _ in range(args.rounds):
            with paused(pair.b):
                without = write_times(a, "/table")
            times = write_times(a, "/table")
            ratios.append(len(times) / len(without))
            waits.append(max(times))
        found: dict[str, object] = {"writer_ratio": statistics.median(ratios),
                                    "longest_write_s": max(waits),
                                    "p99_s": statistics.quantiles(lags(a, b, "f", 60), n=100)[-1]}
        for role, side in ("primary", pair.a), ("standby", pair.b):
            side.wait_leader().kill()
            found[f"{role}_failover_s"] = max(lags(a, b, role, 10))
    return found


def main() -> None:
    modes = {mode.__name__: mode for mode in (changes, block, lag)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mode", choices=modes)
    parser.add_argument("--files", type=int, default=1_000_000)
    parser.add_argument("--gib", type=int, default=10)
    parser.add_argument("--rounds", type=int, default=5)
    args = parser.parse_args()
    print(json.dumps(modes[args.mode](args)))


if __name__ == "__main__":
    main()
