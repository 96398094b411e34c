"""bench/peers --coding: the code 4+2 on six servers, against three replicas, Ceph and MinIO.

The methods run in a player of peers_turns. Every stream is measured by System.measure_writes.
"""

import io
import json
import mmap
import os
import pathlib
import statistics
import time
from collections.abc import Callable

from peers_machine import MIB, Failure, Figures, run, sync_file_system
from peers_mount import seconds_of
from peers_s3 import Gateway, GfsGateway, MinIO
from peers_systems import MASTER, READ_BYTES, SMALL_BYTES, Ceph, Plan, System

DATA, PARITY = 4, 2
SERVERS = DATA + PARITY
CODE = f"{DATA}+{PARITY}"
PART_MIB = 8
CHUNK_BYTES = 64 * MIB


def measure_stream(system: System, kind: str, write: Callable[[str], float]) -> Figures:
    found = system.measure_writes(write, kind)
    figures = {f"{kind}_mb_per_s": found["write_mb_per_s"]}
    if "disk_bytes_per_byte" in found:
        figures[f"{kind}_disk_bytes"] = found["disk_bytes_per_byte"] * system.stored_per_byte
    return figures


def measure_uploads(gateway: Gateway) -> Figures:
    return measure_stream(gateway, "s3", lambda name: seconds_of(lambda: gateway.s5cmd(
        "cp", "--part-size", PART_MIB, gateway.large, f"s3://bench/{name}")))


class GfsSix(GfsGateway):
    """Six machines. `code` is CODE or "none"."""

    servers = SERVERS

    def __init__(self, plan: Plan, folder: pathlib.Path, programs: pathlib.Path, code: str):
        super().__init__(plan, folder, programs, code)
        self.paths = [f"/file{number}" for number in range(plan.rounds + 1)]

    def count_up(self) -> int:
        return sum(each["state"] == "up" for each in json.loads(self.gfsctl("--json", "servers")))

    def check_layout(self, path: str) -> None:
        chunks = json.loads(self.gfsctl("--json", "stat", path))["chunks"]
        if any(chunk["code"] != self.code for chunk in chunks):
            raise Failure(f"{path} was not written with the code {self.code}")

    def write(self, name: str) -> float:
        seconds = self.put(name)
        self.check_layout(f"/{name}")
        return seconds

    def allocated_bytes(self) -> int:
        sync_file_system(self.folder)
        return sum(int(run("du", "-s", "-B1", disk).split()[0])
                   for disk in self.folder.glob("disk*"))

    def read(self) -> float:
        import gfs  # loads libgfs, which `bench/peers --help` does without
        with gfs.connect(MASTER) as fs, mmap.mmap(-1, READ_BYTES, mmap.MAP_PRIVATE
                                                  | mmap.MAP_POPULATE) as buffer:
            began = time.monotonic()
            with fs.open(self.paths[0], "rb", buffering=0) as file:
                assert isinstance(file, io.RawIOBase)
                total = 0
                while count := file.readinto(buffer):
                    total += count
            seconds = time.monotonic() - began
        if total != self.plan.size:
            raise Failure(f"{self.paths[0]} returned {total} of {self.plan.size} bytes")
        return seconds

    def overwrite_ms(self) -> float:
        """The median over all chunks of the measured files. None was overwritten before."""
        import gfs
        block, seconds = os.urandom(SMALL_BYTES), []
        with gfs.connect(MASTER) as fs:
            for path in self.paths[1:]:
                with fs.open_raw(path, gfs.OpenFlags.WRITE) as file:
                    for offset in range(MIB, self.plan.size, CHUNK_BYTES):
                        began = time.monotonic()
                        file.pwrite(block, offset)
                        file.sync()
                        seconds.append(time.monotonic() - began)
        return 1000 * statistics.median(seconds)

    def measure_degraded(self) -> Figures:
        for number in range(DATA + 1, SERVERS + 1):
            self.daemons.pop(f"machine{number}").terminate()
        self.wait_until(lambda: self.count_up() == DATA, "two chunkservers are down")
        figures = {"degraded_mb_per_s": self.measure_reads(self.read, "degraded")["read_mb_per_s"]}
        self.gfsctl("get", self.paths[0], self.large.with_name("copy"))
        run("cmp", self.large, self.large.with_name("copy"))
        return figures

    def measure(self) -> Figures:
        plan, is_coded = self.plan, self.code == CODE
        self.prepare()
        figures = {}
        if plan.wants("put", "read", "overwrite"):
            before = self.allocated_bytes()
            figures = measure_stream(self, "put", self.write)
            figures["raw_space"] = (self.allocated_bytes() - before) / (plan.size * len(self.paths))
        if plan.wants("read"):
            figures |= self.measure_reads(self.read)
        if plan.wants("s3") and is_coded:
            figures |= measure_uploads(self)
            self.check_layout("/buckets/bench/file0")
        if plan.wants("memory") and is_coded:
            figures |= self.measure_memory()
        self.gfsctl("policy", "set", "/", "code_after_s=3600")  # no conversion runs from here on
        if plan.wants("overwrite"):
            self.turn("overwrite", 0)
            figures["overwrite_ms"] = self.overwrite_ms()
        if plan.wants("read") and is_coded:
            figures |= self.measure_degraded()
        return figures


class CodedCeph(Ceph):
    servers = SERVERS
    stored_per_byte = SERVERS / DATA

    def create_pool(self) -> None:
        run("ceph", "osd", "erasure-code-profile", "set", "coded", f"k={DATA}", f"m={PARITY}",
            "plugin=isa", "crush-failure-domain=osd")
        run("ceph", "osd", "pool", "create", "bench", 32, 32, "erasure", "coded")

    def measure(self) -> Figures:
        if not self.plan.wants("put"):
            return {}
        self.start()
        return measure_stream(self, "put", self.write)


class CodedMinIO(MinIO):
    drives = SERVERS
    stored_per_byte = SERVERS / DATA

    def measure(self) -> Figures:
        if not self.plan.wants("s3"):
            return {}
        os.environ["MINIO_STORAGE_CLASS_STANDARD"] = f"EC:{PARITY}"
        self.prepare()
        return measure_uploads(self)
