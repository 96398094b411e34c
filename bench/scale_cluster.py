"""The cluster of bench/scale: three real machines of `init` and `join`, and the players."""

import argparse
import array
import json
import os
import pathlib
import shutil
import signal
import subprocess
import threading
import time
import urllib.request
from collections.abc import Callable
from typing import Any

from peers_machine import Failure, run

ROOT = pathlib.Path(__file__).resolve().parent.parent
BUILD = ROOT / os.environ.get("BUILD", "build")
GFSCTL, GROW = BUILD / "bin/gfsctl", BUILD / "bin/gfs-grow"
MACHINES = (1, 2, 3)


def build_last_release() -> pathlib.Path:
    """Returns the directory of its programs."""
    name = (ROOT / "tests/upgrade/releases").read_text().split()[-1]
    run(ROOT / "tools/before.sh", name, timeout_s=7200)
    return BUILD / "releases" / name / "build/bin"


class Players:
    """A gfs-grow that plays chunkservers or mounts, and its latest totals."""

    def __init__(self, *arguments: object):
        self.totals: dict[str, int] = {}
        self.process = subprocess.Popen([GROW, *map(str, arguments)], stdout=subprocess.PIPE)
        threading.Thread(target=self.listen, daemon=True).start()

    def listen(self) -> None:
        for line in self.process.stdout or ():
            self.totals = json.loads(line)

    def __getitem__(self, name: str) -> int:
        if self.process.poll() is not None:
            raise Failure(f"gfs-grow ended with status {self.process.returncode}")
        return self.totals.get(name, 0)


class Master:
    def __init__(self, folder: pathlib.Path, number: int):
        self.folder = folder
        self.number = number
        self.state = folder / f"machine{number}"
        self.host = f"127.0.0.{number}"

    @property
    def pid(self) -> int:
        return int((self.state / "master.pid").read_text())

    def events(self, name: str) -> list[str]:
        lines = (self.state / "master.log").read_text().splitlines()
        return [line for line in lines if f" event={name} " in line]

    def get(self, path: str) -> str:
        """Empty while the master is away."""
        try:
            with urllib.request.urlopen(f"http://{self.host}:7480{path}", timeout=20) as reply:
                return str(reply.read().decode())
        except OSError:
            return ""

    def metric(self, name: str) -> float | None:
        lines = self.get("/metrics").splitlines()
        return next((float(line.split()[1]) for line in lines
                     if line.startswith(f"gfs_master_{name} ")), None)

    def loop_s(self) -> float:
        return int(pathlib.Path(f"/proc/{self.pid}/schedstat").read_text().split()[0]) / 1e9

    def turns(self) -> list[int]:
        """How many turns of its loop took 0 ms, 1 ms and so on."""
        return list(array.array("Q", (self.folder / "turns" / str(self.pid)).read_bytes()))


def link_or_copy(source: str, target: str) -> None:
    """LevelDB never changes a table."""
    if source.endswith(".ldb"):
        os.link(source, target)
    elif os.path.isfile(source):
        shutil.copy2(source, target)


class Cluster:
    servers: Players
    mounts: Players

    def __init__(self, args: argparse.Namespace, parent: pathlib.Path, programs: pathlib.Path):
        self.args = args
        self.programs = programs  # of the machines and real mounts that start from now on
        self.folder = parent / "cluster"
        self.masters = [Master(self.folder, number) for number in MACHINES[:args.masters]]
        self.address = ",".join(f"{master.host}:7400" for master in self.masters)
        self.machines: dict[int, subprocess.Popen[bytes]] = {}
        os.environ.update(HOME=str(self.folder), GFS_MASTER=self.address, GFS_ALWAYS_TLS="1",
                          GFS_CREDENTIAL=str(self.credential("admin")))
        shutil.rmtree(self.folder, ignore_errors=True)
        filled = parent / f"{args.masters}-{args.racks}-{args.servers}-{args.files}"
        if programs != GFSCTL.parent:
            filled = filled.with_suffix(f".{programs.parent.parent.name}")
        if not filled.exists():
            self.create()
            self.folder.rename(filled)
        shutil.copytree(filled, self.folder, symlinks=True, copy_function=link_or_copy)
        shutil.rmtree(self.folder / "turns")

    def credential(self, role: str) -> pathlib.Path:
        return self.folder / "machine1/credentials" / role / "credential"

    def wait(self, condition: Callable[[], Any], what: str) -> float:
        """Returns the time at which it was true."""
        deadline = time.monotonic() + self.args.patience
        while not condition():
            for number, machine in self.machines.items():
                if machine.poll() is not None:
                    raise Failure(f"machine {number} has ended:\n{self.output(number)[-2000:]}")
            if time.monotonic() > deadline:
                raise Failure(f"not true after {self.args.patience} s: {what}")
            time.sleep(0.2)
        return time.monotonic()

    def output(self, number: int) -> str:
        return (self.folder / f"machine{number}.out").read_text()

    def start_machine(self, number: int, *arguments: object) -> None:
        (self.folder / "turns").mkdir(exist_ok=True)
        host, name = f"127.0.0.{number}", f"machine{number}"
        (self.folder / name / "chunkserver.conf").write_text(f"labels = real\nrack = {name}\n")
        words = (self.programs / "gfsctl", "init" if number == 1 else "join", *arguments,
                 "--listen", host, "--http", host, "--name", name, self.folder / name)
        with open(self.folder / f"{name}.out", "wb") as log:
            self.machines[number] = subprocess.Popen(
                [str(word) for word in words], stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                env={"HOME": str(self.folder), "PATH": os.environ["PATH"],
                     "OPENSSL_CONF": os.environ["OPENSSL_CONF"],
                     "LD_PRELOAD": str(BUILD / "lib/turns.so"),
                     "GFS_TURNS": str(self.folder / "turns")})

    def wait_running(self, number: int) -> None:
        self.wait(lambda: "This machine runs" in self.output(number), f"machine {number} runs")

    def restart_machine(self, number: int) -> None:
        self.machines[number].terminate()
        self.machines[number].wait(self.args.patience)
        self.start_machine(number)
        self.wait_running(number)

    def layout(self, files: int) -> tuple[object, ...]:
        return "--servers", self.args.servers, "--racks", self.args.racks, "--files", files

    def play_servers(self, files: int) -> None:
        self.servers = Players("servers", "--master", self.address, *self.layout(files),
                               "--credential", self.credential("chunkserver"),
                               "--copy-rate", self.args.copy_rate)

    def play_mounts(self) -> None:
        self.mounts = Players("mounts", "--master", self.address, "--files", self.args.files,
                              "--clients", self.args.mounts, "--stats-per-s", 0,
                              "--credential", self.credential("admin"))

    def mount(self, name: str) -> pathlib.Path:
        """A real one. Returns the directory whose chunks are on the real chunkservers."""
        point = self.folder / name
        point.mkdir()
        run(self.programs / "gfs-mount", "--master", self.address, point)
        return point / "real"

    def leader(self) -> Master:
        while True:
            for master in self.masters:
                if master.metric("leads"):
                    return master
            self.wait(lambda: any(master.metric("leads") for master in self.masters), "a leader")

    def create(self) -> None:
        """Lets the masters meet all chunkservers, kills them, and adds the files."""
        for number in MACHINES:
            (self.folder / f"machine{number}").mkdir(parents=True)
            if number == 1:
                self.start_machine(number, "--masters", self.args.masters)
            else:
                self.start_machine(number, (self.folder / "machine1/token").read_text().split()[0])
            self.wait_running(number)
        run(GFSCTL, "mkdir", "/real")
        run(GFSCTL, "policy", "set", "/real", "label=real")
        self.play_servers(0)
        self.wait(lambda: self.servers["up"] == self.args.servers, "all have registered")
        time.sleep(2)
        daemons = [int(path.read_text()) for path in self.folder.glob("machine*/*.pid")]
        children = [*self.machines.values(), self.servers.process]
        for signo in (signal.SIGSTOP, signal.SIGKILL):
            for pid in [*daemons, *(child.pid for child in children)]:
                os.kill(pid, signo)
        for child in children:
            child.wait()
        for pid in set(daemons) - {child.pid for child in children}:
            os.waitpid(pid, 0)
        self.machines.clear()
        for master in self.masters:
            run(GROW, "tree", "--data", master.state / "master", "--host", "machine1",
                *self.layout(self.args.files), timeout_s=86400)
