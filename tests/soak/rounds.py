"""A round: its directories, the users' programs on both clients, and the check of their history."""

import json
import os
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import model
from authority import OPENSSL_CONF
from deployment import BUILD, ROOT
from interfaces import BUCKETS, PAGE_BYTES, PAGES, QUOTA_BYTES
from machine import send
from model import Wrong
from stacks import descendants

HERE = Path(__file__).resolve().parent
END_S = 240  # for the calls that are in progress when the faults end
GIT = {"user.name": "soak", "user.email": "soak@example.com", "safe.directory": "*",
       "core.fsync": "all", "gc.auto": "0"}


class Round:
    def __init__(self, cluster, number, seed):
        self.cluster, self.number, self.seed = cluster, number, seed
        self.dir = f"/team/r{number}"
        self.tops = [self.dir, f"/strong/r{number}", f"/coded/r{number}",
                     *(f"/buckets/{bucket}/r{number}" for bucket in BUCKETS)]
        self.histories = cluster.folder / "histories" / f"r{number}"
        self.histories.mkdir(parents=True)
        self.procs = []
        self.excused = []  # times during which calls on a mount may fail
        self.cut_at = None  # of the whole site's power
        self.has_library_clients = False
        self.copies = []  # in the cluster: their paths, and when they were made
        self.promoted = None  # likewise, a mount of the second site

    def prepare(self):
        cluster, top = self.cluster, self.dir
        directories = self.tops + [f"{top}/{sub}"
                                   for sub in ("links", "trees", "git", "quota", "retained")]
        files = [f"{top}/{name}" for name in ("table", "log", "bank.db")]
        cluster.insist("mkdir", "-p", *directories)
        cluster.insist("touch", *files)
        cluster.insist("truncate", PAGES * PAGE_BYTES, files[0])
        cluster.share(*directories, *files)
        cluster.insist("chmod", "660", *files)
        cluster.insist("chmod", "0770", f"{top}/trees")  # no directory with setgid is delegated
        cluster.insist("policy", "set", f"{top}/quota", f"quota_bytes={QUOTA_BYTES}")
        cluster.insist("policy", "set", f"{top}/retained", "retain_s=1825d")

    # ---- the users' programs ----

    def environment(self, user):
        folder = self.cluster.folder
        git = {f"GIT_CONFIG_{part}_{index}": text for index, pair in enumerate(GIT.items())
               for part, text in zip(("KEY", "VALUE"), pair)}
        return {"PATH": os.defpath, "PYTHONPATH": f"{ROOT}/python:{ROOT}/tests/e2e",
                "GFS_LIBRARY": str(folder / "today" / "libgfs.so"),
                "HOME": str(folder / "home" / user), "GFS_MASTER": self.cluster.names(),
                "OPENSSL_CONF": OPENSSL_CONF, "AWS_EC2_METADATA_DISABLED": "true",
                "GIT_CONFIG_COUNT": str(len(GIT)), **git}

    def spawn(self, client, user, *argv):
        with open(self.histories.parent / "errors", "a") as errors:
            self.procs.append(subprocess.Popen(
                client.argv(*argv), env=self.environment(user), cwd="/", stdin=subprocess.DEVNULL,
                stdout=errors, stderr=errors, process_group=0))

    def start_work(self, client, **more):
        cluster = self.cluster
        settings = {"machine": client.name, "machines": [each.name for each in cluster.clients],
                    "user": ["ann", "bob"][cluster.clients.index(client)], "seed": self.seed,
                    "rounds": [self.number], "histories": str(self.histories.parent),
                    "mount": str(client.mount),
                    "async": "async" in client.mount_options or "writeback" in client.mount_options,
                    "keys": cluster.keys, "gfsctl": str(cluster.today / "gfsctl"),
                    "homes": str(cluster.folder / "home"),
                    "is_upgraded": cluster.bin == client.bin == cluster.today,
                    "is_0_4": cluster.is_0_4(client.bin), **more}
        self.spawn(client, "admin", sys.executable, HERE / "work.py", json.dumps(settings))

    def start_library_client(self, client, mode, *options):
        """Threads that write regions, append self-checksummed records and move names."""
        self.spawn(client, "admin", "nice", BUILD / "tests" / "chaos_client", mode, "--master",
                   ",".join(machine.addr() for machine in self.cluster.masters()), "--folder",
                   f"{self.dir}/library", "--out", self.histories / f"{client}.library", *options)

    def begin(self, seconds, has_library_clients):
        self.has_library_clients = has_library_clients
        if has_library_clients:
            self.start_library_client(self.cluster.clients[0], "make")
            self.wait()
        for index, client in enumerate(self.cluster.clients):
            self.start_work(client, seconds=seconds)
            if has_library_clients:
                self.start_library_client(client, "work", "--seed", self.seed + index, "--seconds",
                                          seconds, "--client", index, "--rest", 8)

    def wait(self):
        for proc in self.procs:
            try:
                code = proc.wait(END_S)
            except subprocess.TimeoutExpired:
                raise Wrong(5, f"a user's program hangs: {self.stuck(proc.pid)}") from None
            if code != 0:
                errors = (self.histories.parent / "errors").read_text()
                raise Wrong(1, f"a user's program has ended with {code}: {errors[-2000:]}")
        self.procs = []

    @staticmethod
    def stuck(pid):
        return [(each, Path(f"/proc/{each}/wchan").read_text()) for each in descendants(pid)]

    def kill(self):
        """The process group includes the children that start after they were listed."""
        send([pid for proc in self.procs for pid in [-proc.pid, *descendants(proc.pid)]],
             signal.SIGKILL)

    def reap(self):
        while self.procs:
            self.procs.pop().wait()

    # ---- checks ----

    def observe(self, *clients, **more):
        """Reads everything, and checks the whole history. Returns the number of operations."""
        for client in clients:
            self.start_work(client, **more)
        self.wait()
        events = self.events()
        model.check_history(events, self.excused)
        return len({(event["by"], event["begin"]) for event in events})

    def observe_copy(self, root, made):
        self.observe(self.cluster.clients[0], mount=str(root), made=made)

    def check_copies(self):
        if self.promoted:
            self.observe_copy(*self.promoted)
        while self.copies:
            path, made = self.copies.pop()
            self.observe_copy(f"{self.cluster.clients[0].mount}{path}", made)
            if path.startswith("/.snapshots/"):
                self.cluster.insist("snapshots", "remove", "/", self.number)
            else:
                self.cluster.remove_tree(path)

    def events(self):
        """A change is noted at its beginning, and again if it is acknowledged."""
        found = {}
        for path in self.histories.glob("*-*"):
            for event in map(json.loads, path.read_text().splitlines()):
                is_dark = self.cut_at and event["begin"] < self.cut_at[1] and \
                    model.end_of(event) > self.cut_at[0]
                is_change = event["kind"] in ("write", "add")
                if not is_dark or "end" not in event:
                    found[(event["by"], event["begin"], event["kind"], event["key"],
                           event["value"] if is_change else len(found))] = event
        return list(found.values())

    def check_library_clients(self):
        """Their histories must be linearizable; see tests/sim/history.h."""
        if not self.has_library_clients:
            return 0
        self.start_library_client(self.cluster.clients[0], "final")
        self.wait()
        lines = [line for path in self.histories.glob("*.library")
                 for line in path.read_text().splitlines(True)]
        (self.histories / "library").write_text("".join(lines))
        done = subprocess.run([BUILD / "tests" / "check_history", self.histories / "library"],
                              capture_output=True, text=True, timeout=END_S)
        if done.returncode != 0:
            raise Wrong(1, done.stdout[-3000:] + done.stderr[-1000:])
        return len(lines)

    def excuse(self, seconds):
        self.excused.append((time.monotonic(), time.monotonic() + seconds))

    def remove(self):
        """The versions of its objects stay."""
        self.cluster.remove_tree(*self.tops[:4])
        shutil.rmtree(self.histories)
