"""bench/peers --s3: s5cmd against gfs-s3, SeaweedFS and MinIO.

The methods run in a player of peers_turns: a network with only a loopback interface.
"""

import abc
import json
import os
import pathlib
import random
import shutil
from collections.abc import Callable

from peers_machine import MIB, REPLICAS, Failure, Figures, run
from peers_mount import expect, seconds_of
from peers_systems import MASTER, SMALL_BYTES, SMALL_CLIENTS, Ours, Plan, System

ENDPOINT = "127.0.0.1:7490"
DUMMY_KEY = {"access_key": "benchmark", "secret_key": "benchmark-secret"}
MEMORY_UPLOADS, MEMORY_UPLOAD_BYTES = 64, 16 * MIB


class Gateway(System):
    def __init__(self, plan: Plan, folder: pathlib.Path):
        super().__init__(plan, folder)
        self.large = pathlib.Path("/dev/shm/large")
        self.small = pathlib.Path("/dev/shm/small")

    @abc.abstractmethod
    def start(self) -> dict[str, str]:
        """Starts the system at ENDPOINT, and returns an access key."""

    def s5cmd(self, *arguments: object, workers: int = SMALL_CLIENTS) -> str:
        return run("s5cmd", "--endpoint-url", f"http://{ENDPOINT}", "--numworkers", workers,
                   *arguments)

    def is_writable(self) -> bool:
        try:
            if "s3://bench" not in self.s5cmd("ls"):
                self.s5cmd("mb", "s3://bench")
            self.s5cmd("cp", self.small / "000000", "s3://bench/probe")
        except Failure:
            return False
        return True

    def make_files(self) -> None:
        """The client's files are in memory, so that the disk is the servers' alone."""
        run("mount", "-t", "tmpfs", "tmpfs", "/dev/shm")
        chance = random.Random(1)
        with open(self.large, "wb") as file:
            self.stream_to(file.write, chance.randbytes(MIB))
        self.small.mkdir()
        for number in range(self.plan.files):
            (self.small / f"{number:06}").write_bytes(chance.randbytes(SMALL_BYTES))

    def write(self, name: str) -> float:
        return seconds_of(lambda: self.s5cmd("cp", self.large, f"s3://bench/{name}"))

    def rate(self, step: str, count: float, work: Callable[[int], object]) -> float:
        """Round 0 warms up."""
        self.turn(step, 0)
        work(0)
        return self.rates(step, count, count, lambda number: seconds_of(lambda: work(number)))

    def measure_large(self) -> Figures:
        figures = {"put_mb_per_s": self.measure_writes()["write_mb_per_s"]}
        copy = self.large.with_name("copy")

        def get(name: str = "file0") -> float:
            copy.unlink()  # the next copy reuses its memory
            return seconds_of(lambda: self.s5cmd("cp", f"s3://bench/{name}", copy))
        shutil.copyfile(self.large, copy)
        figures["first_get_mb_per_s"] = self.rates("first get", self.plan.size / 1e6,
                                                   self.plan.size / MIB,
                                                   lambda number: get(f"file{number}"))
        figures |= self.measure_reads(get)
        figures["get_mb_per_s"] = figures.pop("read_mb_per_s")
        run("cmp", self.large, copy)
        return figures

    def measure_small(self) -> Figures:
        files, copies = self.plan.files, self.small.with_name("copies")
        listed = files * (self.plan.rounds + 1)
        figures = {
            "puts_per_s": self.rate("puts", files, lambda n: self.s5cmd(
                "cp", f"{self.small}/*", f"s3://bench/small/{n}/")),
            "gets_per_s": self.rate(
                "gets", files, lambda n: self.s5cmd("cp", f"s3://bench/small/{n}/*", f"{copies}/")),
            "listed_per_s": self.rate("list", listed, lambda _: expect(
                "keys listed", self.s5cmd("ls", "s3://bench/small/*").count("\n"), listed)),
        }
        run("diff", "-r", self.small, copies)
        return figures

    def prepare(self) -> None:
        self.make_files()
        os.environ.update(HOME=str(self.folder), AWS_EC2_METADATA_DISABLED="true",
                          AWS_REGION="us-east-1", NO_PROXY="*")
        key = self.start()
        os.environ.update(AWS_ACCESS_KEY_ID=key["access_key"],
                          AWS_SECRET_ACCESS_KEY=key["secret_key"])
        self.wait_until(self.is_writable, "an object can be stored")

    def measure(self) -> Figures:
        self.prepare()
        figures = self.measure_small() if self.plan.wants("small") else {}
        return figures | (self.measure_large() if self.plan.wants("large") else {})


class GfsGateway(Gateway, Ours):
    """With a code, it has a chunkserver for each part."""

    def __init__(self, plan: Plan, folder: pathlib.Path, programs: pathlib.Path, code: str):
        super().__init__(plan, folder)
        self.programs = programs
        self.code = code
        if code != "none":
            data, parity = map(int, code.split("+"))
            self.servers, self.stored_per_byte = data + parity, (data + parity) / data

    def start(self) -> dict[str, str]:
        if self.is_secure:
            self.start_cluster("--s3", ENDPOINT)
        else:
            self.start_cluster()
            self.spawn("s3", self.programs / "gfs-s3", "--master", MASTER, "--listen", ENDPOINT)
        if self.code != "none":
            self.gfsctl("policy", "set", "/", f"code={self.code}", "code_after_s=0")
        user = ("bench", "--uid", 2000) if self.is_secure else ("bench",)
        key: dict[str, str] = json.loads(self.gfsctl("--json", "s3", "key", "add", *user))
        return key

    def put(self, name: str) -> float:
        return seconds_of(lambda: self.gfsctl("put", self.large, f"/{name}"))

    def measure_large(self) -> Figures:
        figures = super().measure_large()
        rate = self.measure_writes(self.put, "gfsctl put")["write_mb_per_s"]
        return figures | {"gfsctl_put_mb_per_s": rate}

    def measure_memory(self) -> Figures:
        source = self.large.with_name("upload")
        source.write_bytes(os.urandom(MEMORY_UPLOAD_BYTES))
        commands = self.folder / "commands"
        commands.write_text("".join(f"cp {source} s3://bench/many/{number}\n"
                                    for number in range(MEMORY_UPLOADS)))
        self.s5cmd("run", commands, workers=MEMORY_UPLOADS)
        status = pathlib.Path(f"/proc/{run('pgrep', '-x', 'gfs-s3').strip()}/status").read_text()
        return {"peak_mib": int(status.split("VmHWM:")[1].split()[0]) / 1024}

    def measure(self) -> Figures:
        return super().measure() | (self.measure_memory() if self.plan.wants("memory") else {})


class SeaweedFS(Gateway):
    """A master, three volume servers that each keep a copy, and a filer with its S3 server."""

    def start(self) -> dict[str, str]:
        def weed(name: str, *arguments: str) -> None:
            (self.folder / name).mkdir()
            self.spawn(name, "weed", *arguments, "-ip=127.0.0.1")
        identities = self.folder / "s3.json"
        identities.write_text(json.dumps({"identities": [{
            "name": "bench", "actions": ["Admin", "Read", "Write", "List"],
            "credentials": [{"accessKey": DUMMY_KEY["access_key"],
                             "secretKey": DUMMY_KEY["secret_key"]}]}]}))
        master = "-master=127.0.0.1:9333"
        weed("master", "master", f"-mdir={self.folder}/master", "-peers=none",
             f"-defaultReplication=00{REPLICAS - 1}", "-volumeSizeLimitMB=2048")
        for number in range(REPLICAS):
            weed(f"volume{number}", "volume", master, f"-dir={self.folder}/volume{number}",
                 f"-port={8080 + number}", "-max=30")
        weed("filer", "filer", master, f"-defaultStoreDir={self.folder}/filer", "-s3",
             f"-s3.port={ENDPOINT.split(':')[1]}", f"-s3.config={identities}")
        return DUMMY_KEY


class MinIO(Gateway):
    """One process with four directories: two of data and two of parity."""

    drives = 4

    def start(self) -> dict[str, str]:
        os.environ.update(MINIO_ROOT_USER=DUMMY_KEY["access_key"],
                          MINIO_ROOT_PASSWORD=DUMMY_KEY["secret_key"], MINIO_UPDATE="off",
                          MINIO_BROWSER="off", MINIO_CI_CD="on")  # allows the root file system
        self.spawn("minio", "minio", "server", "--address", ENDPOINT,
                   f"{self.folder}/disk{{1...{self.drives}}}")
        return DUMMY_KEY
