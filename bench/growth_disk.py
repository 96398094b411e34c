"""The part of bench/growth that measures the store of a large disk: see grow/grow_disk.c."""

import argparse
import os
import shutil
from collections.abc import Iterator

from growth_curves import grow, uncache

MIB = 1 << 20
CHUNK_BYTES = 64 * MIB
SEGMENT_BYTES = 256 * MIB  # a segment is sealed there at the latest
OPENED_AT_START = 8


def link_data(source: str, to: str) -> None:
    if source.endswith((".ldb", "segment")):
        os.link(source, to)
    else:
        shutil.copy(source, to)


def link_copies(original: str, folder: str, count: int) -> None:
    """The databases that LevelDB opens need a directory of their own."""
    shutil.rmtree(folder, ignore_errors=True)
    os.mkdir(folder)
    for number in range(1, count + 1):
        copy = os.path.join(folder, f"data-{number << 32:016x}")
        if number <= count - OPENED_AT_START:
            os.symlink(original, copy)
            continue
        shutil.copytree(original, copy, copy_function=link_data)


def disk(args: argparse.Namespace, counts: list[int]) -> Iterator[tuple[str, dict[str, float]]]:
    """Counts are GB."""
    db_bytes = args.db_mib * MIB
    if args.data_log == "segment":
        db_bytes = min(db_bytes, SEGMENT_BYTES - MIB)
    chunks = max(counts) * 10**9 // CHUNK_BYTES
    indexed = min(chunks, args.index_gb * 10**9 // CHUNK_BYTES)
    name = f"disk-{args.data_log}-{db_bytes}-{chunks}-{indexed}"
    data = os.path.abspath(os.path.join(args.keep, name))
    if not os.path.exists(data):
        shutil.rmtree(data + ".part", ignore_errors=True)
        os.makedirs(data + ".part")
        grow("disk-fill", data=data + ".part", data_log=args.data_log, db_size=db_bytes,
             files=chunks, indexed=indexed)
        os.rename(data + ".part", data)
    for count in counts:
        databases = -(-count * 10**9 // db_bytes)
        link_copies(os.path.join(data, "original", f"data-{1:016x}"), os.path.join(data, "copies"),
                    databases)
        index_mib = uncache(os.path.join(data, "original", "index")) / MIB
        yield f"disk {args.data_log}", {
            "gb": count, "databases": databases, "index_mib": index_mib,
            **grow("disk-read", data=data, db_size=db_bytes, indexed=indexed)}
