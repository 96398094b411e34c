"""Two clusters with their own CAs, between which directories are replicated."""

import contextlib
import itertools
import os
import re
import subprocess
import tempfile
from pathlib import Path

from enrolled import EnrolledCluster
from gateways import Gateway
from mounts import Mount
from waiting import SLOW, wait_until

NUMBERS = itertools.count()
WAIT_S = 60


def difference(one, other):
    """Both ways, because rsync accepts further hard links in its target."""
    argv = ["rsync", "-aHAXnci", "--delete", "--filter=-x user.s3.object"]
    runs = [subprocess.run([*argv, f"{a}/", b], capture_output=True, timeout=120 * SLOW)
            for a, b in ((one, other), (other, one))]
    return [(run.stdout, run.stderr) for run in runs if run.returncode or run.stdout]


def assert_equal(one, other):
    """A mount learns of a change a moment later."""
    with contextlib.suppress(AssertionError):
        return wait_until(lambda: not difference(one, other), "they are equal", 5)
    assert not difference(one, other), difference(one, other)


class Side(EnrolledCluster):
    def __init__(self, folder, count=1, servers=1):
        super().__init__(folder, count, servers, ["--replication-interval-ms", "200"])
        self.services, self.gateways, self.mounted = [], [], None

    def daemons(self):
        return super().daemons() + self.gateways

    def serve(self, *options):
        with open(self.path("replication.log"), "ab") as log:
            self.services.append(self.popen(*options, "replication", "serve", stderr=log,
                                            env={**os.environ, "TMPDIR": self.folder,
                                                 "GFS_ALWAYS_TLS": "1"}))
        return self.services[-1]

    def kill_services(self):
        while self.services:
            service = self.services.pop()
            service.kill()
            assert service.wait() == -9, self.service_log()

    def service_log(self):
        return Path(self.path("replication.log")).read_text()

    def delegate(self, name, directory, *args):
        token = self.token("--role", "gateway", "--caller-uids", "0-200000",
                           "--caller-gids", "0-200000", "--directory", directory, *args)
        return self.login(token, f"{name}.cred", "--name", name)

    def files(self, path):
        """The path on a mount."""
        if self.mounted is None:
            credential = self.delegate("mount", "/", "--no-root-squash")
            self.mounted = Mount(self.master.addr, self.path("mount"),
                                 ["--credential", credential, "-o", "allow_other"])
        return Path(self.mounted.wait_mounted().path + path)

    @contextlib.contextmanager
    def private_files(self, path):
        """The path on an administrator's mount, which may enter private snapshots."""
        mount = Mount(self.master.addr, self.path(f"admin{next(NUMBERS)}"),
                      ["--credential", self.admin])
        try:
            yield Path(mount.wait_mounted().path + path)
        finally:
            assert mount.finish() == 0

    def s3(self, root, key, *options):
        name = f"s3-{next(NUMBERS)}"
        args = ["--credential", self.delegate(name, root), "--root", root, *options]
        self.gateways.append(Gateway(self, name, args))
        return self.gateways[-1].start().client(key)

    def pair(self, top):
        return next((pair for pair in self.json("replication") if pair["path"] == top), None)

    def snapshots(self, top, prefix=""):
        return [one["path"] for one in self.json("snapshots", "list", top)
                if one["name"].startswith(prefix)]

    def received_bytes(self, with_masters=False):
        """An upper bound of what the services have fetched."""
        text = subprocess.check_output(["ss", "-tinpH"], text=True).replace("\n\t", " ")
        addrs = "|".join(daemon.addr for daemon in
                         self.other.servers + with_masters * self.other.masters)
        return sum(int(count) for service in self.services for count in re.findall(
            rf" (?:{addrs}) .*pid={service.pid},.*bytes_received:(\d+)", text))


@contextlib.contextmanager
def two_sides(prepare=None, kind=Side, **options):
    """prepare(side) fills its master's directory."""
    with tempfile.TemporaryDirectory(prefix="gfs-pair-") as folder, contextlib.ExitStack() as stack:
        a, b = kind(f"{folder}/a", **options), kind(f"{folder}/b", **options)
        a.other, b.other = b, a
        for side in a, b:
            stack.callback(side.kill_all)
            if prepare:
                prepare(side)
            side.start().serve()
            side.ok("upgrade", "finish")
            stack.callback(side.kill_services)
            stack.callback(lambda side=side: side.mounted and side.mounted.finish())
        yield a, b
        for side in a, b:
            mounted, side.mounted = side.mounted, None
            assert mounted is None or mounted.finish() == 0
            side.kill_services()
        assert a.finish() + b.finish() == []


class Pair:
    """`a` is the primary and `b` the standby, also after a switch."""

    def __init__(self, sides, top=None):
        self.a, self.b = sides
        self.top = top or f"/t{next(NUMBERS)}/d"
        self.a.ok("mkdir", "-p", self.top)

    def __truediv__(self, name):
        return os.path.join(self.top, name)

    def start(self, *options):
        token = self.b.ok("replication", "token", *options, self.top).out
        self.a.ok("replication", "start", self.top, "-", stdin=token)
        return self.sync()

    def sync(self):
        """Waits until the standby has a complete snapshot with all changes so far."""
        mark = str(next(NUMBERS))
        self.a.ok("setfattr", "-n", "user.mark", "-v", mark, self.top)

        def has_mark():
            return any(f'"{mark}"' in self.b.ctl("getfattr", "-n", "user.mark", path).text
                       for path in self.b.snapshots(self.top, "replication-"))

        wait_until(has_mark, "the standby has caught up", WAIT_S)
        return self

    def wait_state(self, side, state):
        wait_until(lambda: side.pair(self.top)["state"] == state, state, WAIT_S)

    def check(self):
        assert_equal(self.sync().a.files(self.top), self.b.files(self.top))

    def switch(self, is_planned):
        if is_planned:
            self.a.ok("replication", "demote", self.top)
        self.b.ok("replication", "promote", *[] if is_planned else ["--force"], self.top)
        self.a, self.b = self.b, self.a

    def stall(self):
        """Leaves the standby in a round that has removed `a` and cannot finish `z`."""
        self.a.put_bytes(b"old", self / "a")
        self.sync()
        self.b.kill_services()
        self.b.ok("set", "replication_bytes_per_s", "1K")
        self.a.ok("rm", self / "a")
        self.a.put_bytes(b"z" * 2000000, self / "z")
        self.b.serve()
        wait_until(lambda: not self.b.exists(self / "a"), "the round has begun", WAIT_S)

    def end(self):
        for side in self.a, self.b:
            print(side.service_log()[-3000:], side.pair(self.top))
            side.ctl("unset", "replication_bytes_per_s")
            side.ctl("replication", "stop", "--force", self.top)
            while side.gateways:
                assert side.gateways[-1].is_alive()
                side.gateways.pop().kill()
            if not side.services:
                side.serve()
