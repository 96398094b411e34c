"""Chaos on mounts: a program that uses only POSIX calls, and the check of what it was promised.

    mount_work.py DIR LEDGER SEED SECONDS

It creates files, overwrites parts of one that stays open, and appends to a log that other mounts
share. What `close` or `fsync` has acknowledged goes into LEDGER, as lines of JSON. Any error ends
it: the faults are shorter than a session's timeout, so they may only delay its calls.
"""

import hashlib
import json
import os
import random
import sys
import threading
import time
from collections import Counter

FILE_MAX_BYTES = 1_500_000  # more than a chunk
TABLE_BYTES = 3 << 20
PATCH_MAX_BYTES = 100_000
PAUSE_S = 0.05


def digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


class Worker:
    def __init__(self, folder: str, seed: int) -> None:
        self.folder = folder
        self.name = str(seed)
        self.random = random.Random(seed)
        self.table = bytearray(TABLE_BYTES)
        self.table_fd = os.open(f"{folder}/{seed}.table", os.O_RDWR | os.O_CREAT | os.O_EXCL)
        os.ftruncate(self.table_fd, TABLE_BYTES)

    def create(self, number: int) -> dict[str, str]:
        name = f"{self.name}.{number}"
        data = self.random.randbytes(int(self.random.random() ** 4 * FILE_MAX_BYTES))
        with open(f"{self.folder}/{name}.new", "xb") as file:
            file.write(data)
        os.rename(f"{self.folder}/{name}.new", f"{self.folder}/{name}")
        return {"file": name, "digest": digest(data)}

    def overwrite(self, number: int) -> dict[str, str]:
        data = self.random.randbytes(self.random.randrange(1, PATCH_MAX_BYTES))
        offset = self.random.randrange(TABLE_BYTES - len(data))
        assert os.pwrite(self.table_fd, data, offset) == len(data)
        os.fsync(self.table_fd)
        self.table[offset:offset + len(data)] = data
        return {"file": f"{self.name}.table", "digest": digest(self.table)}

    def append(self, number: int) -> dict[str, str]:
        line = f"{self.name} {number} {'x' * self.random.randrange(2000)}"
        with open(f"{self.folder}/log", "a") as log:
            log.write(line + "\n")
        return {"line": line}


def work(folder: str, ledger_path: str, seed: int, seconds: float) -> None:
    worker = Worker(folder, seed)
    ends = time.monotonic() + seconds
    with open(ledger_path, "w") as ledger:
        number = 0
        while number == 0 or time.monotonic() < ends:
            step = worker.random.choice([worker.create, worker.overwrite, worker.append])
            print(json.dumps(step(number)), file=ledger, flush=True)
            number += 1
            threading.Event().wait(PAUSE_S)  # limits the amount of data
    os.close(worker.table_fd)


def check(folder: str, ledger_paths: list[str]) -> tuple[int, list[str]]:
    """The number of acknowledgements, and what is wrong with the directory."""
    entries = []
    for path in ledger_paths:
        with open(path) as ledger:
            entries += [json.loads(line) for line in ledger]
    wrong = []
    digests = {entry["file"]: entry["digest"] for entry in entries if "file" in entry}
    for name, expected in digests.items():
        with open(f"{folder}/{name}", "rb") as file:
            if digest(file.read()) != expected:
                wrong.append(f"{name}: other bytes than were acknowledged")
    lines = Counter(entry["line"] for entry in entries if "line" in entry)
    if lines:
        with open(f"{folder}/log", errors="replace") as log:
            found = Counter(log.read().splitlines())
        wrong += [f"log: missing {line[:30]!r}" for line in lines - found]
        wrong += [f"log: not appended, or twice: {line[:30]!r}" for line in found - lines]
    return len(entries), wrong


if __name__ == "__main__":
    work(sys.argv[1], sys.argv[2], int(sys.argv[3]), float(sys.argv[4]))
