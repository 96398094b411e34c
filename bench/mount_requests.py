"""Counts the requests that a mount sends to masters and chunkservers, for each unit of work.

    gfs-mount -o http=127.0.0.1:9400 ... /mnt/gfs
    python3 bench/mount_requests.py 127.0.0.1:9400 /mnt/gfs/empty-directory

The workloads are those of `bench/peers --mount`. Unlike times, the counts are steady on a busy
machine. Nothing else may use the mount meanwhile.
"""

import argparse
import collections
import contextlib
import os
import pathlib
import re
import sqlite3
import tempfile
import urllib.request
from collections.abc import Callable, Iterator

from peers_costs import TIMED
from peers_machine import run
from peers_mount import GIT, expect, make_archive

Counts = dict[str, float]
Counter = Callable[[int, Callable[[], object]], Counts]  # does work of so many units

WARM_UP_ROWS = 20  # until the mount creates each journal with its first chunk
SAMPLE = re.compile(r'^gfs_mount_(calls|operations)_total\{type="(\w+)".*\} (\S+)$', re.MULTILINE)


def counters(address: str) -> Counts:
    """Requests to servers have names in upper case, and those of the kernel in lower case."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    found: Counts = collections.defaultdict(float)
    with opener.open(f"http://{address}/metrics") as reply:
        for _, name, value in SAMPLE.findall(reply.read().decode()):
            found[name] += float(value)
    return found


def total(counts: Counts) -> float:
    return sum(count for name, count in counts.items() if name.isupper() and name not in TIMED)


def drop_pages(files: list[pathlib.Path]) -> None:
    for path in files:
        with open(path, "rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def growth(sample: Callable[[], Counts]) -> Counter:
    def count(units: int, work: Callable[[], object]) -> Counts:
        before = sample()
        work()
        return {name: (after - before[name]) / units for name, after in sample().items()}
    return count


def measure(address: str, root: pathlib.Path, files: int) -> Iterator[tuple[str, Counts]]:
    """Yields each workload's name, and its requests by type for one unit."""
    return workloads(growth(lambda: counters(address)), root, files)


def workloads(count: Counter, root: pathlib.Path, files: int) -> Iterator[tuple[str, Counts]]:
    tree, database = root / "tree", root / "database"
    with tempfile.NamedTemporaryFile() as archive:
        make_archive(pathlib.Path(archive.name), files)
        yield "untar", count(files, lambda: run("tar", "-xf", archive.name, "-C", root))

    paths = sorted(tree.glob("*/*"))
    drop_pages(paths)
    yield "read", count(files, lambda: [path.read_bytes() for path in paths])

    git = (*GIT, "-C", tree)
    run(*git, "init", "-q")
    yield "git", count(files, lambda: (run(*git, "add", "."), run(*git, "commit", "-qm", "tree")))
    expect("git status", run(*git, "status", "--porcelain"), "")

    # Git's 256 directories would dominate a small tree.
    os.rename(tree / ".git", root / ".git")
    yield "rm", count(len(list(tree.rglob("*"))) + 1, lambda: run("rm", "-rf", tree))

    with contextlib.closing(sqlite3.connect(database, isolation_level=None)) as connection:
        def insert(rows: int) -> None:
            for _ in range(rows):
                connection.execute("INSERT INTO t VALUES (randomblob(100))")

        connection.execute("CREATE TABLE t (value)")
        insert(WARM_UP_ROWS)
        yield "sqlite", count(files // 5, lambda: insert(files // 5))

    with open(root / "blocks", "wb", buffering=0) as blocks:
        def overwrite(writes: int) -> None:
            for number in range(writes):
                os.pwrite(blocks.fileno(), b"x" * 4096, number * 4096)
                os.fsync(blocks.fileno())

        blocks.write(bytes(files * 4096))
        overwrite(1)
        yield "fsync", count(files, lambda: overwrite(files))
    run("rm", "-rf", database, root / ".git", root / "blocks")


def describe(counts: Counts, is_wanted: Callable[[str], bool] = str.isupper) -> str:
    ordered = sorted(counts.items(), key=lambda item: -item[1])
    return ", ".join(f"{name} {n:.2f}" for name, n in ordered if n >= 0.005 and is_wanted(name))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("address", help="the mount's option http")
    parser.add_argument("directory", type=pathlib.Path, help="an empty directory on the mount")
    parser.add_argument("--files", type=int, default=1000, help="in the tree")
    parser.add_argument("--kernel", action="store_true", help="also show the kernel's requests")
    args = parser.parse_args()
    for name, counts in measure(args.address, args.directory, args.files):
        print(f"{name:7}{total(counts):6.2f}  {describe(counts)}", flush=True)
        if args.kernel:
            print(f"{'':15}{describe(counts, str.islower)}")


if __name__ == "__main__":
    main()
