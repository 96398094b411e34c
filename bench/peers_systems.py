"""The systems that bench/peers compares. Each has three servers and keeps three replicas.

The methods run in a player of peers_turns, whose end is also that of the daemons that they start.
"""

import abc
import collections
import contextlib
import dataclasses
import json
import mmap
import os
import pathlib
import re
import subprocess
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import peers_costs
from figure3_warm import Warm
from peers_machine import (MIB, REPLICAS, Failure, Figures, disk_bytes, loopback_bytes, run,
                           sync_file_system)
from peers_turns import Rounds, Turn

START_TIMEOUT_S = 180
MASTER = "127.0.0.1:7400"
# As in gfs-bench; test_peers.py compares the warm-ups.
WRITE_BYTES, READ_BYTES, READ_WARM_ROUNDS = MIB, 8 * MIB, 12
SMALL_BYTES, SMALL_CLIENTS, SMALL_WARM_SHARE = 4096, 16, 10
OBJECT_BYTES = 4 * MIB


@dataclasses.dataclass(frozen=True)
class Plan:
    rows: list[str]
    size: int  # a multiple of OBJECT_BYTES
    files: int
    rounds: int
    round_trip_us: int = 0  # added between a mount and its servers
    warms_memory: bool = True

    def wants(self, *rows: str) -> bool:
        return any(row in self.rows for row in rows)

    @property
    def serial_files(self) -> int:
        """For one client or producer. gfs-bench append needs a multiple of 16."""
        return max(self.files // 4 // 16, 1) * 16


class System(abc.ABC):
    stored_per_byte: float = REPLICAS
    turn: Turn

    def __init__(self, plan: Plan, folder: pathlib.Path):
        self.plan = plan
        self.folder = folder
        self.daemons: dict[str, subprocess.Popen[bytes]] = {}
        self.costs: dict[str, list[float]] = collections.defaultdict(list)

    def play(self, turn: Turn) -> Figures:
        self.turn = turn
        figures = self.measure()
        self.check_daemons()
        return figures | {name: Rounds(values) for name, values in self.costs.items()}

    def used(self) -> Figures:
        return peers_costs.cpu_ms()

    def sent_bytes(self) -> float:
        return loopback_bytes()

    def count(self, step: str, units: float, work: Callable[[], float]) -> float:
        """Notes what the work costs for each unit, and returns its result."""
        before = self.used()
        result = work()
        for name, after in self.used().items():
            self.costs[f"{step} {name}"].append((after - before.get(name, 0)) / units)
        return result

    def rates(self, step: str, amount: float, units: float, work: Callable[[int], float]) -> Rounds:
        """`work` gets the round's number, from 1, and returns its seconds."""
        def one(number: int) -> float:
            self.turn(step, number)
            return amount / self.count(step, units, lambda: work(number))
        return Rounds(map(one, range(1, self.plan.rounds + 1)))

    @abc.abstractmethod
    def measure(self) -> Figures:
        """Starts the system, and measures the plan's rows that apply to it."""

    @abc.abstractmethod
    def write(self, name: str) -> float:
        """Stores plan.size bytes durably. Returns the seconds that this took."""

    def spawn(self, name: str, *argv: object) -> None:
        with open(self.folder / f"{name}.out", "wb") as log:
            self.daemons[name] = subprocess.Popen([str(word) for word in argv], stdout=log,
                                                  stderr=log, stdin=subprocess.DEVNULL)

    def check_daemons(self) -> None:
        for name, daemon in self.daemons.items():
            if daemon.poll() is not None:
                log = (self.folder / f"{name}.out").read_text(errors="replace")
                raise Failure(f"{name} ended with status {daemon.returncode}:\n{log[-2000:]}")

    def wait_until(self, condition: Callable[[], bool], what: str) -> None:
        deadline = time.monotonic() + START_TIMEOUT_S
        while not condition():
            self.check_daemons()
            if time.monotonic() > deadline:
                raise Failure(f"not true after {START_TIMEOUT_S} s: {what}")
            time.sleep(0.2)

    def warm_memory(self, expected_s: float) -> contextlib.AbstractContextManager[object]:
        """For one stream, which takes about so long."""
        stored_mb = self.stored_per_byte * self.plan.size / 1e6
        if not self.plan.warms_memory:
            return contextlib.nullcontext()
        return Warm(1.1 * stored_mb / expected_s, expected_s)

    def measure_writes(self, write: Callable[[str], float] | None = None,
                       step: str = "write") -> Figures:
        """Round 0 warms up. The others get memory that was touched before."""
        store = write or self.write
        self.turn(step, 0)
        expected_s = max(0.8 * store("file0"), 0.1)
        stored, written = self.stored_per_byte * self.plan.size, []

        def one(number: int) -> float:
            before = disk_bytes(self.folder)[1]
            with self.warm_memory(expected_s):
                seconds = store(f"file{number}")
            sync_file_system(self.folder)
            written.append((disk_bytes(self.folder)[1] - before) / stored)
            return seconds
        size = self.plan.size
        figures: Figures = {"write_mb_per_s": self.rates(step, size / 1e6, size / MIB, one)}
        if any(written):  # a round may pay for the tables of the one before
            figures["disk_bytes_per_byte"] = sum(written) / len(written)
        return figures

    def measure_reads(self, read: Callable[[], float], step: str = "read") -> Figures:
        """From the servers' caches. Every byte must cross the network in every round."""
        size, from_disk = self.plan.size, []
        self.turn(step, 0)
        for _ in range(READ_WARM_ROUNDS):
            read()

        def one(_: int) -> float:
            before, sent = disk_bytes(self.folder)[0], self.sent_bytes()
            seconds = read()
            if (share := (self.sent_bytes() - sent) / size) < 1:
                raise Failure(f"a client's cache served reads: {share:.0%} came from servers")
            from_disk.append((disk_bytes(self.folder)[0] - before) / size)
            return seconds
        return {"read_mb_per_s": self.rates(step, size / 1e6, size / MIB, one),
                "read_share_from_disk": sum(from_disk) / len(from_disk)}

    def read_file(self, path: pathlib.Path, buffer: mmap.mmap) -> float:
        """The seconds for a stream on a mount, which the kernel has not cached."""
        with open(path, "rb", buffering=0) as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            began = time.monotonic()
            total = sum(iter(lambda: file.readinto(buffer) or 0, 0))
            seconds = time.monotonic() - began
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        if total != self.plan.size:
            raise Failure(f"{path} returned {total} of {self.plan.size} bytes")
        return seconds

    def measure_mount_reads(self, *paths: pathlib.Path) -> Figures:
        """Of the fastest of several mounts."""
        buffer = mmap.mmap(-1, READ_BYTES)
        fastest = min(paths, key=lambda path: min(self.read_file(path, buffer) for _ in range(3)))
        figures = self.measure_reads(lambda: self.read_file(fastest, buffer), "mount read")
        figures["mount_read_mb_per_s"] = figures.pop("read_mb_per_s")
        return figures

    def stream_to(self, write: Callable[[bytes], int], block: bytes) -> None:
        for _ in range(self.plan.size // len(block)):
            if write(block) != len(block):
                raise Failure("a write was short")


class Ours(System):
    """The cluster that `gfsctl init` and `join` make: one master, and a machine with an address of
    its own for each chunkserver. If it is not secure, that of `gfsctl serve`."""

    programs: pathlib.Path
    is_secure = True
    servers = REPLICAS

    def gfsctl(self, *arguments: object) -> str:
        return run(self.programs / "gfsctl", "--master", MASTER, *arguments)

    def start_machine(self, name: str, says: str, *arguments: object) -> None:
        self.spawn(name, self.programs / "gfsctl", *arguments)
        self.wait_until(lambda: says in (self.folder / f"{name}.out").read_text(), f"{name} runs")

    def start_cluster(self, *options: object, backend: str = "leveldb") -> None:
        """`options` are for `init`."""
        os.environ["HOME"] = str(self.folder)
        states = [self.folder / f"machine{number}" for number in range(1, self.servers + 1)]
        for state in states:
            state.mkdir()
            (state / "chunkserver.conf").write_text(f"data_log = {backend}\n")
        if not self.is_secure:
            self.start_machine("serve", "listening on", "serve", "--no-restart", states[0])
            return
        for number, state in enumerate(states, 1):
            command = (("init", "--masters", 1, *options) if number == 1
                       else ("join", "--no-master", (states[0] / "token").read_text().split()[0]))
            self.start_machine(state.name, "This machine runs", *command, "--state", state,
                               "--listen", f"127.0.0.{number}", "--http", f"127.0.0.{number}",
                               "--name", state.name, self.folder / f"disk{number}")
        os.environ["GFS_CREDENTIAL"] = str(self.credential("admin"))

    def credential(self, role: str) -> pathlib.Path:
        return self.folder / "machine1/credentials" / role / "credential"

    def start_mounted_cluster(self, backend: str = "leveldb") -> list[object]:
        """Returns a command for mounts like that of `init`, which only lacks the directory."""
        command: list[object] = [self.programs / "gfs-mount", "--master", MASTER, "-f"]
        if not self.is_secure:
            self.start_cluster(backend=backend)
            return command
        self.start_cluster("--mount", self.folder / "first-mount", backend=backend)
        run("umount", self.folder / "first-mount")
        return [*command, "-o", "allow_other", "--credential", self.credential("mount")]

    def write_by_library(self, name: str) -> float:
        import gfs  # loads libgfs, which `bench/peers --help` does without
        block = os.urandom(WRITE_BYTES)
        with gfs.connect(MASTER) as fs:
            began = time.monotonic()
            with fs.open(f"/{name}", "xb", buffering=0) as file:
                self.stream_to(file.write, block)
            return time.monotonic() - began

    def used(self) -> Figures:
        return super().used() | ({"requests": peers_costs.requests()} if self.is_secure else {})

    def sent_bytes(self) -> float:
        """Unix sockets bypass the loopback interface."""
        return peers_costs.metric("gfs_sent_bytes_total") if self.is_secure else loopback_bytes()


class Gfs(Ours):
    """One backend of this build. Streams are written here, because `gfs-bench write` also runs raw
    engines, whose bytes would count as written to the disk."""

    def __init__(self, plan: Plan, folder: pathlib.Path, programs: pathlib.Path, backend: str):
        super().__init__(plan, folder)
        self.programs = programs
        self.backend = backend

    def bench_once(self, *arguments: object, env: str = "--") -> Any:
        """One round on a new cluster. `env` is an argument for env(1)."""
        return json.loads(run("env", env, self.programs / "gfs-bench", *arguments, "--json",
                              "--dir", self.folder, "--rounds", 1, "--data-log", self.backend))

    def bench(self, step: str, *arguments: object) -> Iterator[Any]:
        for number in range(1, self.plan.rounds + 1):
            self.turn(step, number)
            yield self.bench_once(*arguments)

    def measure_library_reads(self) -> Figures:
        """Each round reads without credentials, over a Unix socket, and over TLS."""
        self.turn("read", 0)
        arguments = ("read", "--size", self.plan.size)
        clear, local, tls = zip(*(
            (report, self.bench_once(*arguments, "--secure", env="--unset=GFS_ALWAYS_TLS"),
             self.bench_once(*arguments, "--secure", env="GFS_ALWAYS_TLS=1"))
            for report in self.bench("read", *arguments)))
        return {"local_read_mb_per_s": Rounds(one["mb_per_s"] for one in local),
                "tls_read_mb_per_s": Rounds(one["mb_per_s"] for one in tls),
                "read_mb_per_s": Rounds(one["mb_per_s"] for one in clear),
                "tcp_stream_mb_per_s": Rounds(one["stream_mb_per_s"] for one in clear)}

    def write(self, name: str) -> float:
        return self.write_by_library(name)

    def measure_cluster(self) -> Figures:
        command, root = self.start_mounted_cluster(self.backend), self.folder / "mount"
        figures = {}
        if self.plan.wants("bytes", "write"):
            figures = self.measure_writes()
        else:
            self.write("file0")
        if self.plan.wants("read"):
            root.mkdir()
            self.spawn("mount", *command, root)
            self.wait_until(root.is_mount, "it is mounted")
            figures |= self.measure_mount_reads(root / "file0")
        os.environ["GFS_CREDENTIAL"] = ""
        return figures

    def measure(self) -> Figures:
        plan, secure = self.plan, ["--secure"] * self.is_secure
        figures = self.measure_cluster() if plan.wants("bytes", "write", "read") else {}
        if plan.wants("read", "tls"):
            figures |= self.measure_library_reads()
        for row, clients, files in (("small", SMALL_CLIENTS, plan.files),
                                    ("single", 1, plan.serial_files)):
            if plan.wants(row):
                reports = self.bench(row, "small", "--clients", clients, "--files", files, *secure)
                figures[f"{row}_files_per_s"] = Rounds(report["ops_per_s"] for report in reports)
        if plan.wants("append"):
            reports = self.bench("append", "append", "--files", plan.serial_files, *secure)
            figures["appends_per_s"] = Rounds(report["bytes_1024"]["clients_1"]["records_per_s"]
                                              for report in reports)
        return figures


class MooseFS(System):
    PROGRAMS = ("mfsmaster", "mfschunkserver", "mfsmount", "mfssetgoal", "mfsfileinfo")
    # MooseFS refuses 127.0.0.1. This address is added to the namespace's loopback interface.
    HOST = "192.0.2.1"
    # Neither keeps data from one open to the next. NO reads through the kernel's read-ahead.
    CACHE_MODES = ("NO", "DIRECT")

    def start_daemon(self, name: str, program: str, **settings: object) -> None:
        data = self.folder / name
        settings |= {"WORKING_USER": "root", "WORKING_GROUP": "root", "DATA_PATH": data,
                     "NICE_LEVEL": 0, "DISABLE_OOM_KILLER": 0}
        (data / "cfg").write_text("".join(f"{key} = {value}\n" for key, value in settings.items()))
        self.spawn(name, program, "-f", "-c", data / "cfg")

    def start(self) -> None:
        run("ip", "address", "add", f"{self.HOST}/32", "dev", "lo")
        master = self.folder / "master"
        master.mkdir()
        (master / "metadata.mfs").write_text("MFSM NEW")
        (master / "exports").write_text("* / rw,alldirs,admin,maproot=0:0\n")
        self.start_daemon("master", "mfsmaster", EXPORTS_FILENAME=master / "exports")
        self.wait_until(lambda: ":9421" in run("ss", "-ltn"), "mfsmaster is listening")
        for number in range(REPLICAS):
            data = self.folder / f"server{number}"
            (data / "chunks").mkdir(parents=True)
            (data / "disks").write_text(f"{data}/chunks\n")
            self.start_daemon(data.name, "mfschunkserver", HDD_CONF_FILENAME=data / "disks",
                              MASTER_HOST=self.HOST, CSSERV_LISTEN_PORT=9422 + number)
        for mode in self.CACHE_MODES:
            mount = self.folder / mode
            mount.mkdir()
            self.spawn(f"mount-{mode}", "mfsmount", "-f", "-H", self.HOST, "-o",
                       f"mfscachemode={mode},mfsnice=0,mfsallowoomkiller", mount)
            self.wait_until(mount.is_mount, "MooseFS is mounted")
        run("mfssetgoal", REPLICAS, self.folder / "NO")
        self.wait_until(self.stores_all_replicas, "MooseFS stores three replicas")

    def stores_all_replicas(self) -> bool:
        probe = self.folder / "NO" / f"probe-{uuid.uuid4()}"
        if os.statvfs(probe.parent).f_blocks == 0:
            return False
        probe.write_text("probe")
        return self.has_all_replicas(probe)

    @staticmethod
    def has_all_replicas(path: pathlib.Path) -> bool:
        said = run("mfsfileinfo", path)
        return said.count("status:VALID") == REPLICAS * len(re.findall(r"chunk \d+:", said))

    def sync_server(self, number: int) -> None:
        """File by file: syncfs would leave the writing to kernel threads, which --disk-mbs does
        not limit under cgroup v1."""
        for path in self.folder.glob(f"server{number}/chunks/*/chunk_*.mfs"):
            with open(path, "rb") as file:
                os.fsync(file.fileno())

    def write(self, name: str) -> float:
        """A chunkserver acknowledges before it syncs, so the time includes syncing its files."""
        block, path = os.urandom(WRITE_BYTES), self.folder / "NO" / name
        began = time.monotonic()
        with open(path, "xb", buffering=0) as file:
            self.stream_to(file.write, block)
            os.fsync(file.fileno())
        with ThreadPoolExecutor(REPLICAS) as pool:
            list(pool.map(self.sync_server, range(REPLICAS)))
        seconds = time.monotonic() - began
        if not self.has_all_replicas(path):
            raise Failure(f"MooseFS did not store three replicas:\n{run('mfsfileinfo', path)}")
        return seconds

    def measure(self) -> Figures:
        if not self.plan.wants("bytes", "write", "read"):
            return {}
        self.start()
        figures = {}
        if self.plan.wants("bytes", "write"):
            figures = self.measure_writes()
        else:
            self.write("file0")
        if self.plan.wants("read"):
            figures |= self.measure_mount_reads(*(self.folder / mode / "file0"
                                                  for mode in self.CACHE_MODES))
        return figures


class Ceph(System):
    PROGRAMS = ("ceph", "ceph-mon", "ceph-osd", "monmaptool", "rados")
    MONITOR = "[v2:127.0.0.1:3300]"
    servers = REPLICAS

    def configuration(self, fsid: uuid.UUID) -> str:
        """BlueStore bypasses the page cache. Its own cache is sized to hold what is read."""
        folder, plan = self.folder, self.plan
        return f"""[global]
fsid = {fsid}
mon host = {self.MONITOR}
auth cluster required = none
auth service required = none
auth client required = none
admin socket =
run dir = {folder}
crash dir = {folder}
log file = {folder}/$name.log
mon cluster log file = {folder}/cluster.log
mon data = {folder}/mon
osd data = {folder}/osd$id
osd crush chooseleaf type = 0
osd pool default size = {REPLICAS}
osd pool default min size = {REPLICAS}
bluestore block size = {2 * (plan.rounds + 1) * plan.size + 4096 * MIB}
bluestore block preallocate file = true
bluestore cache autotune = false
bluestore cache size = {2 * plan.size + 1024 * MIB}
bluestore cache meta ratio = 0.2
bluestore cache kv ratio = 0.2
[osd]
public addr = 127.0.0.1
cluster addr = 127.0.0.1
"""

    def start_osd(self, _: int) -> None:
        identity = uuid.uuid4()
        number = run("ceph", "osd", "new", identity, timeout_s=START_TIMEOUT_S).strip()
        (self.folder / f"osd{number}").mkdir()
        run("ceph-osd", "-i", number, "--mkfs", "--osd-uuid", identity)
        self.spawn(f"osd{number}", "ceph-osd", "-f", "-i", number)

    def start(self) -> None:
        fsid, monmap = uuid.uuid4(), self.folder / "monmap"
        (self.folder / "ceph.conf").write_text(self.configuration(fsid))
        os.environ["CEPH_CONF"] = str(self.folder / "ceph.conf")
        os.environ.pop("CEPH_ARGS", None)
        run("monmaptool", "--create", "--fsid", fsid, "--addv", "a", self.MONITOR, monmap)
        run("ceph-mon", "-i", "a", "--mkfs", "--monmap", monmap)
        self.spawn("mon", "ceph-mon", "-f", "-i", "a")
        with ThreadPoolExecutor(self.servers) as pool:
            list(pool.map(self.start_osd, range(self.servers)))
        self.wait_until(lambda: f" {self.servers} up" in run("ceph", "osd", "stat"),
                        "the OSDs are up")
        self.create_pool()

    def create_pool(self) -> None:
        run("ceph", "osd", "pool", "create", "bench", 32)

    def bench(self, name: str, count: int, *arguments: object) -> float:
        """The seconds that `rados bench` takes for count objects, 16 at a time."""
        said = run("rados", "bench", "-p", "bench", 3600, *arguments, "-t",
                   min(SMALL_CLIENTS, count), "--run-name", name)
        seconds = re.search(r"^Total time run: +(\S+)", said, re.M)
        made = re.search(r"^Total \w+ made: +(\d+)", said, re.M)
        if not seconds or not made or int(made[1]) != count:
            raise Failure(f"rados bench did not report {count} objects:\n{said[-2000:]}")
        return float(seconds[1])

    def write_objects(self, name: str, count: int, object_bytes: int) -> float:
        return self.bench(name, count, "write", "-b", object_bytes, "--max-objects", count,
                          "--no-cleanup")

    def write(self, name: str) -> float:
        return self.write_objects(name, self.plan.size // OBJECT_BYTES, OBJECT_BYTES)

    def measure(self) -> Figures:
        plan = self.plan
        if not plan.wants("bytes", "write", "read", "small"):
            return {}
        self.start()
        figures = {}
        if plan.wants("bytes", "write"):
            figures = self.measure_writes()
        elif plan.wants("read"):
            self.write("file0")
        if plan.wants("read"):
            count = plan.size // OBJECT_BYTES
            figures |= self.measure_reads(lambda: self.bench("file0", count, "seq", "--no-verify"))
        if plan.wants("small"):
            self.write_objects("warm", plan.files // SMALL_WARM_SHARE + 1, SMALL_BYTES)
            figures["small_files_per_s"] = self.rates(
                "small", plan.files, plan.files,
                lambda number: self.write_objects(f"small{number}", plan.files, SMALL_BYTES))
        return figures
