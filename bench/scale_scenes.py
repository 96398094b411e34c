"""The scenarios of bench/scale. Each adds its figures to a row."""

import contextlib
import fcntl
import json
import os
import pathlib
import random
import signal
import threading
import time
from collections.abc import Callable, Iterator

import gfs
from peers_machine import Failure, Figures, run
from probes import anonymous_bytes
from scale_cluster import GFSCTL, MACHINES, Cluster, Master, Players

FILES_A_DIRECTORY = 1000
BLOCK_BYTES = 4096
TURN_MAX_MS = 20
LAG_MAX = 100  # entries


def seconds_of(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


class Scenes:
    writer: pathlib.Path
    reader: pathlib.Path
    client: gfs.Client

    def __init__(self, cluster: Cluster):
        self.cluster = cluster
        self.args = cluster.args
        self.written = 0

    def path(self, file: int) -> str:
        return f"/d{file % -(-self.args.files // FILES_A_DIRECTORY)}/f{file:07}"

    def write(self) -> None:
        with open(self.writer / str(self.written), "wb", buffering=0) as file:
            file.write(random.Random(self.written).randbytes(BLOCK_BYTES))
            os.fsync(file.fileno())
        self.written += 1

    def verify(self) -> None:
        for number in range(self.written):
            expected = random.Random(number).randbytes(BLOCK_BYTES)
            if (self.reader / str(number)).read_bytes() != expected:
                raise Failure(f"/real/{number} has other bytes than were written")
        for master in self.cluster.masters:
            if master.events("chunks_lost"):
                raise Failure(f"the master at {master.host} has taken chunks for lost")
        if self.cluster.mounts["expired"]:
            raise Failure(f"{self.cluster.mounts['expired']} live mounts lost their sessions")

    def work(self, seconds: float) -> None:
        for _ in range(round(seconds)):
            time.sleep(max(0, 1 - seconds_of(self.write)))

    def all_reported(self) -> float:
        wanted = self.args.servers * self.args.masters
        return self.cluster.wait(lambda: self.cluster.servers["reported"] == wanted,
                                 "all chunkservers have reported to all masters")

    def counted_leader(self) -> Master:
        leader = self.cluster.leader()
        self.cluster.wait(lambda: '"starting"' not in leader.get("/api/status"), "the first count")
        return leader

    def all_mounted(self) -> float:
        return self.cluster.wait(lambda: self.cluster.mounts["sessions"] >= self.args.mounts,
                                 "all mounts have sessions")

    @contextlib.contextmanager
    def watching(self, master: Master, row: Figures) -> Iterator[None]:
        """Measures the master's loop, and up to 50 stats a second."""
        stats: list[float] = []
        over = threading.Event()

        def probe() -> None:
            while not stats or not over.wait(0.02):
                path = self.path(random.randrange(self.args.files))
                stats.append(seconds_of(lambda: self.client.stat(path)))
        thread = threading.Thread(target=probe, daemon=True)
        thread.start()
        began, loop_s, before = time.monotonic(), master.loop_s(), master.turns()
        yield
        if not thread.is_alive():
            raise Failure("a stat has failed")
        turns = [now - then for now, then in zip(master.turns(), before)]
        row["loop_percent"] = 100 * (master.loop_s() - loop_s) / (time.monotonic() - began)
        over.set()
        thread.join()
        row["longest_turn_ms"] = max((ms + 1 for ms, count in enumerate(turns) if count), default=0)
        row["long_turns"] = sum(turns[TURN_MAX_MS:])
        row["stat_p99_ms"] = 1000 * sorted(stats)[len(stats) * 99 // 100]

    def start(self, row: Figures) -> None:
        cluster, began = self.cluster, time.monotonic()
        for number in MACHINES:
            cluster.start_machine(number)
        cluster.play_servers(self.args.files)
        leader = cluster.leader()
        row["loaded_s"] = time.monotonic() - began
        self.client = gfs.connect(timeout_ms=1000 * self.args.patience)
        with self.watching(leader, row):
            for name, file in (("first_chunk_s", 0), ("last_chunk_s", self.args.files - 1)):
                row[name] = cluster.wait(lambda: self.client.chunks(self.path(file))[0].replicas,
                                         "a chunk has a location") - began
            row["reported_s"] = self.all_reported() - began
        if cluster.servers["copies"]:
            raise Failure("chunks were repaired although all their servers came back")
        self.writer, self.reader = cluster.mount("writer"), cluster.mount("reader")
        cluster.play_mounts()
        row["mounting_s"] = seconds_of(self.all_mounted)
        row["memory_mib"] = anonymous_bytes(leader.pid) / 2**20

    def idle(self, row: Figures) -> None:
        leader, servers = self.counted_leader(), self.cluster.servers
        time.sleep(self.args.seconds / 3)
        before = servers.totals
        with self.watching(leader, row):
            time.sleep(self.args.seconds)
        for name in ("replicas", "records"):
            row[f"{name}_per_s"] = (servers[name] - before[name]) / self.args.seconds

    def steady(self, row: Figures) -> None:
        cluster = self.cluster
        busy = Players("mounts", "--master", cluster.address, "--files", self.args.files,
                       "--clients", 100, "--stats-per-s", self.args.mounts // 5,
                       "--credential", cluster.credential("admin"))
        cluster.wait(lambda: busy["sessions"] == 100, "the busy mounts have sessions")
        before = busy["stats"]
        with self.watching(cluster.leader(), row):
            took_s = seconds_of(lambda: self.work(self.args.seconds))
        row["lookups_per_s"] = (busy["stats"] - before) / took_s
        busy.process.terminate()

    def status(self, row: Figures) -> None:
        leader = self.counted_leader()
        pages = {"page_s": ["/api/status", "/api/servers?limit=200", "/api/repair", "/api/top"],
                 "metrics_s": ["/metrics"]}
        with self.watching(leader, row):
            began = time.monotonic()
            row["status_lines"] = len(run(GFSCTL, "status").splitlines())
            row["status_s"] = time.monotonic() - began
            for name, paths in pages.items():
                began = time.monotonic()
                if not all(map(leader.get, paths)):
                    raise Failure(f"no answer to one of {paths}")
                row[name] = time.monotonic() - began
            if len(self.client.servers()) != self.args.servers + len(MACHINES):
                raise Failure("the list of chunkservers is incomplete")

    def reconnect(self, row: Figures) -> None:
        with self.watching(self.cluster.leader(), row):
            began = time.monotonic()
            self.cluster.mounts.process.send_signal(signal.SIGUSR1)
            self.work(2)
            row["reconnected_s"] = self.all_mounted() - began

    def failover(self, row: Figures) -> None:
        old = self.cluster.leader()
        self.cluster.mounts.process.send_signal(signal.SIGUSR2)
        self.args.mounts -= 1
        self.work(1)
        began = time.monotonic()
        os.kill(old.pid, signal.SIGKILL)
        self.write()
        row["write_s"] = time.monotonic() - began
        with open(self.writer / "0", "r+b") as file:
            fcntl.lockf(file, fcntl.LOCK_EX)
        row["lock_s"] = time.monotonic() - began
        with self.watching(self.cluster.leader(), row):
            self.work(2)
            row["mounts_back_s"] = self.all_mounted() - began
            row["reported_s"] = self.all_reported() - began

    def transfer(self, row: Figures) -> None:
        old = self.cluster.leader()
        loads, readies = len(old.events("loaded")), len(old.events("standby_ready"))

        def is_full_follower() -> bool:
            if len(old.events("loaded")) > loads:
                raise Failure("the old leader has loaded its metadata again")
            rows = json.loads(run(GFSCTL, "--json", "masters"))
            return len(old.events("standby_ready")) > readies and any(
                one["addr"] == f"{old.host}:7400" and one["role"] == "follower" and
                one["lag"] in range(LAG_MAX) for one in rows)
        began = time.monotonic()
        run(GFSCTL, "masters", "transfer")
        self.write()
        row["write_s"] = time.monotonic() - began
        row["follower_s"] = self.cluster.wait(is_full_follower, "the old leader follows") - began
        if (f" reported_servers={self.args.servers + len(MACHINES)} "
                not in old.events("standby_ready")[-1]):
            raise Failure("the old leader lacks the locations of some chunkservers")
        self.work(2)
        row["reported_s"] = self.all_reported() - began
        self.all_mounted()

    def upgrade(self, row: Figures) -> None:
        """Of a cluster that runs the last release. The leader's machine comes last."""
        cluster, began = self.cluster, time.monotonic()
        cluster.programs = GFSCTL.parent
        for number in sorted(MACHINES, key=cluster.leader().number.__eq__):
            restarted = time.monotonic()
            cluster.restart_machine(number)
            self.work(2)
            self.all_reported()
            self.all_mounted()
            row["machine_s"] = max(row.get("machine_s", 0), time.monotonic() - restarted)
        row["machines_s"] = time.monotonic() - began
        for master in cluster.masters:
            if not (cluster.programs / "gfs-master").samefile(f"/proc/{master.pid}/exe"):
                raise Failure(f"the master at {master.host} was not upgraded")
        with self.watching(cluster.leader(), row):
            for _ in range(3):
                began = time.monotonic()
                cluster.servers.process.send_signal(signal.SIGUSR2)
                self.work(2)
                row["rack_back_s"] = self.all_reported() - began
        row["copies"] = cluster.servers["copies"]

    def rack(self, row: Figures) -> None:
        cluster, servers = self.cluster, self.cluster.servers
        leader, before = cluster.leader(), servers["copies"]
        run(GFSCTL, "set", "repair_grace_s", 1)
        lost = time.monotonic()
        servers.process.send_signal(signal.SIGUSR1)
        cluster.wait(lambda: servers["copies"] > before, "repair has begun")
        began = cluster.wait(lambda: leader.metric("chunks_under_replicated"), "a first count")
        row["counted_s"], row["copies_by_then"] = began - lost, servers["copies"] - before
        before = servers["copies"]
        with self.watching(leader, row):
            self.work(self.args.seconds)
        row["copies_per_s"] = (servers["copies"] - before) / (time.monotonic() - began)
        row["running_copies"] = leader.metric("repair_copies") or 0
