"""Power cuts in the middle of puts: nothing acknowledged may be lost.

    sudo BUILD=build tests/power/powercut.py --cuts 20          on XFS and 20 on ext4
    sudo tests/power/powercut.py --fs xfs --cuts 500 --seed 3
    sudo tests/power/powercut.py --masters 3                    a group, each master on a disk of its own
    sudo tests/power/powercut.py --mounts                       the writers use gfs-mount
    sudo tests/power/powercut.py --mounts --async               with -o async
    sudo tests/power/powercut.py --coding                       files are coded and decoded meanwhile

Two disks: `one` holds the first chunkserver, `rest` the master and the other two. Writers put files
and remove some of them; each acknowledgement (exit code 0) is kept outside, here. Then the power of
all disks, or of `one`, is cut, the daemons are killed, the disks mounted again, the daemons started,
and what was acknowledged is read back. Before the first chunkserver starts again, a conversion of its
data to another medium is cut off in the same way. A cut of `one` must also not stop the writers. Of a
group of masters one loses its power, which must not stop the writers either, or a majority, or all
with everything else.

At the end each chunkserver alone must give every file of which the master calls its replicas good.
The control: the same with the chunkservers' syncs switched off must show loss, or the rig is blind.
"""

import argparse
import hashlib
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

from cluster import Cluster  # noqa: E402
from daemon import BIN, BUILD  # noqa: E402
from disk import Disk, use_private_mounts  # noqa: E402
from masters import GroupCluster  # noqa: E402
from mounts import Mount  # noqa: E402
from waiting import pause, wait_until  # noqa: E402

WRITERS = 3
READERS = 16
CUTS_PER_CLUSTER = 25  # then a new one, so that the images do not fill
CONTROL_CUTS = 5
ACKS_BEFORE_CUT = 8
MOMENT_S = 0.3
CONVERT_S = 1  # the latest cut of a conversion
SIZE_MAX_BYTES = 300_000
OLDER_SAMPLE = 15
LINKS_PER_FILE = 10
SERVER_OPTIONS = ["--free-min", "1M", "--write-buffer", "1M", "--data-db-max-bytes", "16M",
                  "--report-interval-ms", "200",
                  "--bulk-commit", "512K"]  # so about half of the files are flushed, the rest logged
MASTER_OPTIONS = ["--startup-wait-ms", "1000", "--collect-delay-s", "1", "--trash-s", "1"]
# Killed mounts hold their directories and files until their sessions have ended.
ASYNC_MASTER_OPTIONS = ["--session-timeout-ms", "8000", "--lease-ms", "5000"]

CODING_MASTER_OPTIONS = ["--code-min-bytes", "4K", "--lease-ms", "1500", "--lease-margin-ms", "300",
                         "--code-retry-leases", "0"]


class Loss(Exception):
    """An acknowledged thing is not as it was acknowledged."""


class Ledger:
    """What was acknowledged. Kept here, on a disk whose power stays on."""

    def __init__(self):
        self.lock = threading.Lock()
        self.files = {}  # path -> sha256
        self.removed = set()
        self.fresh = []  # acknowledged since the last check
        self.acks = 0
        self.dark = False
        self.links = {}  # directory -> how many of its numbered links
        self.errors = []  # of calls that must not fail

    def power(self, is_on):
        """A machine without power acknowledges nothing. Here its processes outlive the cut by a
        moment, and ext4's fdatasync can return success for a transaction that the cut has just
        aborted: what arrives after the cut began is not an acknowledgement."""
        with self.lock:
            self.dark = not is_on

    def put(self, path, digest):
        with self.lock:
            if self.dark:
                return
            self.files[path] = digest
            self.fresh.append(path)
            self.acks += 1

    def link(self, series, count):
        with self.lock:
            if not self.dark:
                self.links[series] = count

    def begin_remove(self, source):
        """Picks a file; until the removal is acknowledged it may be there or not."""
        with self.lock:
            if len(self.files) < 20:
                return None
            path = source.choice(sorted(self.files))
            del self.files[path]
            if path in self.fresh:
                self.fresh.remove(path)
            return path

    def remove(self, path):
        with self.lock:
            if self.dark:
                return
            self.removed.add(path)
            self.acks += 1


class Writer(threading.Thread):
    def __init__(self, rig, number, seed):
        super().__init__()
        self.rig = rig
        self.number = number
        self.random = random.Random(seed)
        self.stop = threading.Event()
        self.proc = None
        self.count = 0

    def run(self):
        while not self.stop.is_set():
            if self.random.randrange(8) == 0:
                path = self.rig.ledger.begin_remove(self.random)
                if path and self.call(["rm", path], b""):
                    self.rig.ledger.remove(path)
                continue
            data = self.random.randbytes(self.random.randrange(1, SIZE_MAX_BYTES))
            path = f"/{self.rig.turn:04d}-{self.number}-{self.count:05d}"
            self.count += 1
            if self.call(["put", "-", path], data):
                self.rig.ledger.put(path, hashlib.sha256(data).hexdigest())

    def call(self, args, data):
        proc = self.rig.cluster.popen("--timeout", "20", *args, stdin=subprocess.PIPE,
                                      stderr=subprocess.DEVNULL)
        self.proc = proc
        if self.stop.is_set():
            proc.kill()
        proc.communicate(data)
        return proc.returncode == 0

    def kill(self):
        """Kills what it is doing: not acknowledged, so nothing is promised."""
        self.stop.set()
        if self.proc is not None:
            self.proc.kill()

    def end(self):
        self.join()


class MountWriter(Writer):
    """The same through a mount of its own. `close` acknowledges a file, or `fsync` before it."""

    options = []

    def __init__(self, rig, number, seed):
        super().__init__(rig, number, seed)
        path = os.path.join(rig.folder, f"mount{rig.turn}-{number}")
        self.mount = Mount(rig.cluster.master.addr, path, self.options).wait_mounted()

    def call(self, args, data):
        path = self.mount.path + args[-1]
        try:
            if args[0] == "rm":
                os.unlink(path)
                return True
            with open(path, "xb") as file:
                file.write(data)
                if self.random.randrange(2) == 0:
                    return True
                file.flush()
                os.fsync(file.fileno())
                self.rig.ledger.put(args[-1], hashlib.sha256(data).hexdigest())
        except OSError:
            pass
        return False

    def kill(self):
        """The mount dies too, with what it has not synced."""
        self.stop.set()
        self.mount.kill()

    def end(self):
        """Only after all are killed: a program that starts closes their files, and would wait."""
        self.join()
        self.mount.finish()


class AsyncWriter(MountWriter):
    """Only an fsync of the directory acknowledges, for all earlier changes. If a group survives the
    cut, those span the failover. Numbered links show whether more than a suffix is lost."""

    options = ["-o", "async"]

    def __init__(self, rig, number, seed):
        super().__init__(rig, number, seed)
        self.unsynced = []
        self.series = f"/series-{rig.turn}-{number}"
        self.links = 0

    def call(self, args, data):
        ledger, path = self.rig.ledger, args[-1]
        try:
            if args[0] == "rm":
                os.unlink(self.mount.path + path)
                self.unsynced.append(lambda: ledger.remove(path))
            else:
                with open(self.mount.path + path, "xb") as file:
                    file.write(data)
                self.unsynced.append(lambda: ledger.put(path, hashlib.sha256(data).hexdigest()))
            self.add_links()
            if self.random.randrange(4) == 0:
                self.sync()
        except OSError as error:
            if not self.stop.is_set() and not ledger.dark:
                ledger.errors.append(f"{path}: {error}")
            self.stop.set()
        return False

    def add_links(self):
        if self.links == 0:
            os.mkdir(self.mount.path + self.series)
        for _ in range(LINKS_PER_FILE):
            os.symlink("target", f"{self.mount.path}{self.series}/{self.links}")
            self.links += 1

    def sync(self):
        fd = os.open(self.mount.path, os.O_RDONLY)
        try:
            os.fsync(fd)
        finally:
            os.close(fd)
        while self.unsynced:
            self.unsynced.pop(0)()
        self.rig.ledger.link(self.series, self.links)


class Rig:
    """One cluster on two disks of one kind."""

    disk_names = ["one", "rest"]
    writer = Writer

    def __init__(self, folder, kind, seed, server_options=()):
        self.folder = folder
        self.random = random.Random(seed)
        self.ledger = Ledger()
        self.turn = 0
        self.disks = {}
        for name in self.disk_names:
            self.disks[name] = Disk(folder, name, kind)
        self.cluster = self.make_cluster(os.path.join(folder, "run"),
                                         SERVER_OPTIONS + list(server_options))
        self.cluster.master.start()
        # Without syncs a segment's direct writes survive many a cut: the control is LevelDB's.
        media = ["leveldb"] * 3 if server_options else ["segment", "leveldb", "segment"]
        for name, disk, medium in zip(("server0", "server1", "server2"), ("one", "rest", "rest"),
                                      media):
            self.cluster.add_server("--data-log", medium, "--host", name,
                                    data=f"{self.disks[disk].path}/{name}")
        self.cluster.wait_servers_up(3)

    def make_cluster(self, folder, server_options):
        cluster = Cluster(folder, servers=0, master_options=MASTER_OPTIONS,
                          server_options=server_options)
        cluster.master.data = self.disks["rest"].path + "/master"
        return cluster

    def draw_disks(self):
        """Whose power is cut next."""
        return ["one"] if self.turn % 3 == 2 else ["one", "rest"]

    def serves_without(self, names):
        return "rest" not in names

    def close(self):
        self.cluster.kill_all()
        for disk in self.disks.values():
            disk.remove()

    # ---- one cut -------------------------------------------------------------------------------
    def cut_in_the_middle(self, names):
        """Starts writers, cuts the power of the disks, stops what was on them."""
        self.turn += 1
        writers = [self.writer(self, number, self.random.random()) for number in range(WRITERS)]
        before = self.ledger.acks
        for writer in writers:
            writer.start()
        try:
            wait_until(lambda: self.ledger.acks >= before + ACKS_BEFORE_CUT, "puts go on", 40)
            pause(self.random.random() * MOMENT_S)
            goes_on = self.serves_without(names)
            self.ledger.power(goes_on)
            for name in names:
                self.disks[name].cut()
            if goes_on:
                after = self.ledger.acks
                wait_until(lambda: self.ledger.acks >= after + 2 * WRITERS,
                           f"puts go on without {' '.join(names)}", 40)
            else:
                pause(self.random.random() * MOMENT_S / 3)
        finally:
            for daemon in self.cluster.daemons():
                if any(daemon.data.startswith(self.disks[name].path + "/") for name in names):
                    daemon.kill()
            for writer in writers:
                writer.kill()
            for writer in writers:
                writer.end()

    def power_on(self, names):
        self.ledger.power(True)
        for name in names:
            self.disks[name].unmount()
            self.disks[name].mount()
        if "one" in names:
            self.cut_conversion()
        for daemon in self.cluster.daemons():
            if not daemon.is_alive():
                daemon.start()
        self.cluster.wait_servers_up(3)

    def cut_conversion(self):
        """What the first server has is on its way to some medium when the power fails once more."""
        disk = self.disks["one"]
        medium = self.random.choice(["leveldb", "segment"])
        with subprocess.Popen([os.path.join(BIN, "gfs-chunkserver"), "--data",
                               self.cluster.servers[0].data, "--convert", medium, *SERVER_OPTIONS],
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as converts:
            pause(self.random.random() ** 3 * CONVERT_S)  # mostly early, while databases are made
            disk.cut()
            converts.kill()
        disk.unmount()
        disk.mount()

    def cut(self):
        """One cut and the check after it."""
        names = self.draw_disks()
        self.cut_in_the_middle(names)
        self.power_on(names)
        fresh, self.ledger.fresh = self.ledger.fresh, []
        older = [path for path in self.ledger.files if path not in fresh]
        self.check(fresh + self.random.sample(older, min(OLDER_SAMPLE, len(older))))
        if "one" not in names or "rest" in names:
            self.check_replicas(fresh)
        self.check_removed()
        self.check_links()
        return len(fresh)

    # ---- checks --------------------------------------------------------------------------------
    def check(self, paths):
        for loss in self.losses(paths):
            raise loss

    def losses(self, paths):
        """Side by side: where a server alone cannot tell what is settled, each read waits for the
        others before it takes what is there."""
        with ThreadPoolExecutor(READERS) as pool:
            return [loss for loss in pool.map(self.loss, paths) if loss]

    def loss(self, path):
        result = self.cluster.ctl("--timeout", "10", "get", path, "-")
        if result.code != 0:
            return Loss(f"{path}: {result.err.strip()}")
        if hashlib.sha256(result.out).hexdigest() != self.ledger.files[path]:
            return Loss(f"{path}: other bytes than were acknowledged")
        return None

    def check_replicas(self, paths):
        """All servers were up when these were acknowledged: each must still have its replica."""
        for path in paths:
            try:
                self.cluster.wait_replicas_ok(path, 3)
            except AssertionError:
                states = self.cluster.json("stat", path)["chunks"]
                raise Loss(f"{path}: an acknowledged replica is gone: {states}") from None

    def check_removed(self):
        names = {"/" + name for name in self.cluster.ok("ls", "/").lines}
        back = names & self.ledger.removed
        if back:
            raise Loss(f"removed files are there again: {sorted(back)}")
        missing = set(self.ledger.files) - names
        if missing:
            raise Loss(f"files are not listed: {sorted(missing)}")

    def check_links(self):
        if self.ledger.errors:
            raise Loss(f"calls failed: {self.ledger.errors}")
        for series, count in self.ledger.links.items():
            numbers = sorted(int(name) for name in self.cluster.ok("ls", series).lines)
            if numbers != list(range(max(count, len(numbers)))):
                raise Loss(f"{series}: {count} links were acknowledged, and it has {numbers}")
        self.ledger.links = {}

    def versions(self, path):
        return [chunk["version"] for chunk in self.cluster.json("stat", path)["chunks"]]

    def check_each_server_alone(self):
        def was_outdated(server, path):
            """By a repair that raised the version while this check had the server stopped."""
            return any(now > before and server not in replicas for before, now, replicas in
                       zip(versions[path], self.versions(path), self.cluster.replicas(path)))

        self.check(self.ledger.files)
        versions = {path: self.versions(path) for path in self.ledger.files}
        good = {path: self.cluster.replicas(path) for path in self.ledger.files}
        for server in self.cluster.servers:
            others = [other for other in self.cluster.servers if other is not server]
            for other in others:
                other.kill()
            self.check([path for path, chunks in good.items()
                        if all(server in replicas for replicas in chunks)
                        and not was_outdated(server, path)])
            for other in others:
                other.start()
            self.cluster.wait_servers_up(3)
        self.check(self.ledger.files)


class GroupRig(Rig):
    """The same, and three masters, each on a disk of its own."""

    masters = 3
    disk_names = Rig.disk_names + [f"master{index}" for index in range(masters)]

    def make_cluster(self, folder, server_options):
        cluster = GroupCluster(folder, self.masters, servers=0, master_options=MASTER_OPTIONS,
                               server_options=server_options)
        for daemon in cluster.masters:
            daemon.data = f"{self.disks[daemon.name].path}/master"
        return cluster

    def draw_disks(self):
        leader = self.cluster.wait_leader().name
        others = [name for name in self.disk_names[2:] if name != leader]
        return [[leader], [leader, others[0]], others, self.disk_names][self.turn % 4]

    def serves_without(self, names):
        return sum(name.startswith("master") for name in names) <= self.masters // 2

    def power_on(self, names):
        super().power_on(names)
        self.cluster.wait_whole()


class Coding:
    """Mixed into a rig. The policy changes before each cut, so the cut hits conversions of the older
    files, and new files that are written as replicas or as stripes."""

    policies = [("2+1", 0), ("2+1", 1), ("none", 0), ("2+1", 1), ("none", 0)]

    def set_code(self, code, after_s):
        self.cluster.ok("policy", "set", "/", f"code={code}", f"code_after_s={after_s}")

    def cut_in_the_middle(self, names):
        self.set_code(*self.policies[self.turn % len(self.policies)])
        super().cut_in_the_middle(names)

    def check_replicas(self, paths):
        wait_until(lambda: self.cluster.ctl("fsck").code == 0, "every part and replica is there")

    def is_coded(self, path):
        stat = self.cluster.json("stat", path)
        return stat["size"] < 4096 or all(chunk.get("code") == "2+1" for chunk in stat["chunks"])

    def check_each_server_alone(self):
        """A code needs two of the three servers."""
        self.set_code("2+1", 0)
        for path in self.ledger.files:
            wait_until(lambda: self.is_coded(path), f"{path} is coded", 60)
        for server in self.cluster.servers:
            self.check_replicas(self.ledger.files)
            server.kill()
            self.check(self.ledger.files)
            server.start()
            self.cluster.wait_servers_up(3)


def run_cuts(make_rig, folder, kind, cuts, seed):
    """Returns (passed, failed): each cut and the last look at a cluster is one check."""
    passed = failed = acknowledged = done = 0
    began = time.monotonic()
    while done < cuts:
        rig = make_rig(tempfile.mkdtemp(dir=folder), kind, seed + done)
        try:
            for _ in range(min(CUTS_PER_CLUSTER, cuts - done)):
                acknowledged += rig.cut()
                done += 1
                passed += 1
            rig.check_each_server_alone()
            passed += 1
        except (Loss, AssertionError, RuntimeError) as failure:
            failed += 1
            done += 1
            print(f"powercut {kind}: cut {done} (--seed {seed}): {failure}", flush=True)
            for daemon in rig.cluster.daemons():
                print(f"--- {daemon.name}\n{daemon.log()}")
            if failed >= 3:
                break
        finally:
            rig.close()
    print(f"powercut {kind}: {done} cuts, {acknowledged} files acknowledged in the middle of them, "
          f"{failed} failed, {time.monotonic() - began:.0f} s", flush=True)
    return passed, failed


def run_control(folder, kind, seed):
    """With syncs switched off loss must show."""
    rig = Rig(tempfile.mkdtemp(dir=folder), kind, seed, ["--debug-no-sync"])
    try:
        for number in range(CONTROL_CUTS):
            rig.cut_in_the_middle(["one", "rest"])
            rig.power_on(["one", "rest"])
            lost = len(rig.losses(rig.ledger.fresh))
            print(f"powercut {kind}: control without syncs: {lost} of {len(rig.ledger.fresh)} "
                  f"acknowledged files lost in cut {number + 1}", flush=True)
            if lost:
                return 1, 0
            rig.ledger.fresh = []
    except (AssertionError, RuntimeError) as failure:
        print(f"powercut {kind}: control: {failure}")
        return 0, 1
    finally:
        rig.close()
    print(f"powercut {kind}: the rig is blind: no loss without syncs")
    return 0, 1


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--cuts", type=int, default=20, help="on each file system")
    parser.add_argument("--fs", choices=["xfs", "ext4"], action="append")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--masters", type=int, choices=[1, 3], default=1)
    parser.add_argument("--no-control", action="store_true", help="skip the run without syncs")
    parser.add_argument("--mounts", action="store_true", help="write through gfs-mount")
    parser.add_argument("--async", action="store_true", dest="is_async",
                        help="with --mounts: mount with -o async")
    parser.add_argument("--coding", action="store_true", help="keep changing the policy `code`")
    args = parser.parse_args()
    make_rig = GroupRig if args.masters > 1 else Rig
    if args.coding:
        make_rig = type("CodingRig", (Coding, make_rig), {})
        MASTER_OPTIONS.extend(CODING_MASTER_OPTIONS)
    Rig.writer = MountWriter if args.mounts else Writer
    if args.mounts and args.is_async:
        Rig.writer = AsyncWriter
        MASTER_OPTIONS.extend(ASYNC_MASTER_OPTIONS)

    passed = failed = 0
    if os.geteuid() != 0:
        print("powercut: skipped: needs root, for loop mounts")
        failed = 1 if os.environ.get("CI") else 0
    else:
        use_private_mounts()
        folder = tempfile.mkdtemp(prefix="gfs-power-")
        try:
            for kind in args.fs or ["xfs", "ext4"]:
                results = [run_cuts(make_rig, folder, kind, args.cuts, args.seed)]
                if not args.no_control and args.masters == 1:
                    results.append(run_control(folder, kind, args.seed))
                passed += sum(result[0] for result in results)
                failed += sum(result[1] for result in results)
        finally:
            shutil.rmtree(folder, ignore_errors=True)
    with open(os.path.join(BUILD, "results-powercut.json"), "w") as out:
        json.dump({"passed": passed, "failed": failed}, out)
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
