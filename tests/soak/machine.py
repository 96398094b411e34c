"""One machine: a network namespace, disks whose power can be cut, a clock, and `gfsctl join`."""

import contextlib
import glob
import math
import os
import re
import signal
import subprocess
from pathlib import Path

from authority import OPENSSL_CONF
from disk import Disk
from stacks import descendants
from waiting import wait_until

FAKETIME = "/usr/lib/*/faketime/libfaketimeMT.so.1"
START_S = 60
COMMAND_S = 300
S3_ADDR = "127.0.0.1:7490"


def program_of(pid):
    """Empty if the process has ended."""
    with contextlib.suppress(OSError):
        return os.path.basename(Path(f"/proc/{pid}/cmdline").read_text().split("\0")[0])
    return ""


def send(pids, signo):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signo)


class Machine:
    """Its logs and its clock are outside its disks, so they outlast every fault."""

    is_client = False

    def __init__(self, cluster, name, rack=None):
        self.cluster, self.name, self.rack = cluster, name, rack
        self.host = cluster.net.add_host(name)
        self.folder = cluster.folder / name
        self.folder.mkdir()
        self.bin = cluster.bin
        self.is_named = not cluster.is_0_4(self.bin)  # which names it after its first address
        self.name_in_ca = name if self.is_named else self.host.ip
        self.procs = []
        self.power_cuts = []  # the ranges of messages() that were written without power
        self.fault = None
        self.is_reserved = False
        self.set_clock(0)
        self.disks = []
        self.state_disk = self.add_disk("state")
        self.state = Path(self.state_disk.path)
        count = cluster.features.disks if rack else 0
        self.data_disks = [self.add_disk(f"disk{number + 1}") for number in range(count)]
        self.configure()

    def __str__(self):
        return self.name

    def add_disk(self, name):
        self.disks.append(Disk(self.folder, name, self.cluster.random.choice(["xfs", "ext4"])))
        return self.disks[-1]

    def configure(self):
        """What an operator prepares before the first `join`, and again on an empty disk."""
        features = self.cluster.features
        shared = {}
        if features.encryption:
            shared["data_key"] = self.cluster.data_key
        backend = self.cluster.random.choice(features.backends())
        for role, options in (("master", features.master_options()),
                              ("chunkserver", features.server_options(self.rack, backend))):
            lines = [f"{name} = {value}\n" for name, value in {**options, **shared}.items()]
            (self.state / f"{role}.conf").write_text("".join(lines))
        (self.state / "backup.conf").write_text("interval = 30s\n")
        logs = {self.state / f"{role}.log": role
                for role in ("master", "s3", "mount", "replication", "backup")}
        logs.update({Path(disk.path, "chunkserver.log"): Path(disk.path).name
                     for disk in self.data_disks})
        for link, name in logs.items():
            if not link.is_symlink():
                link.symlink_to(self.folder / f"{name}.log")
        for disk in self.disks:
            disk.sync()

    def set_clock(self, ahead_s):
        (self.folder / "clock.new").write_text(f"{ahead_s:+d}\n")
        (self.folder / "clock.new").rename(self.folder / "clock")

    def environment(self):
        return {"HOME": str(self.folder), "PATH": f"{self.bin}:/usr/sbin:/usr/bin:/sbin:/bin",
                "LD_PRELOAD": glob.glob(FAKETIME)[0], "NO_FAKE_STAT": "1",
                "FAKETIME_TIMESTAMP_FILE": str(self.folder / "clock"),
                "FAKETIME_CACHE_DURATION": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1",
                "FAKETIME_FORCE_MONOTONIC_FIX": "0", "OPENSSL_CONF": OPENSSL_CONF}

    def argv(self, *args):
        return self.host.wrap([str(arg) for arg in args])

    def run(self, *args):
        return subprocess.run(self.argv(*args), env=self.environment(), cwd=self.folder, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=COMMAND_S)

    def spawn(self, *args):
        with open(self.folder / "out", "w") as out, open(self.folder / "machine.log", "a") as err:
            self.procs.append(subprocess.Popen(
                self.argv(*args), env=self.environment(), cwd=self.folder, stdout=out, stderr=err,
                stdin=subprocess.DEVNULL, start_new_session=True))

    def begin(self, command="join", *args):
        assert not self.procs
        name = [] if self.cluster.is_0_4(self.bin) else ["--name", self.name_in_ca]
        self.spawn("gfsctl", command, "--state", self.state, *name, *args,
                   *[disk.path for disk in self.data_disks])

    def printed(self):
        """The command prints something when its daemons are ready."""
        return (self.folder / "out").read_text()

    def wait_ready(self):
        wait_until(lambda: self.printed().endswith("\n") or self.procs[0].poll() is not None,
                   f"{self} is ready", START_S)
        assert self.procs[0].poll() is None, f"{self} did not start: {self.messages()[-600:]}"
        return self.printed()

    def start(self, *args):
        self.begin(*args)
        return self.wait_ready()

    def messages(self):
        return (self.folder / "machine.log").read_text()

    def credential(self, role):
        return self.state / "credentials" / role / "credential"

    def has_master(self):
        return self.name in self.cluster.master_names

    def all_servers(self):
        return f"host:{self.name if self.is_named else self.host.ip}"

    def addr(self, disk=0):
        """Of its master, or of the chunkserver of a disk from 1 on."""
        return f"{self.host.ip}:{7400 + disk}"

    def pids(self, *programs):
        found = [pid for proc in self.procs for pid in [proc.pid, *descendants(proc.pid)]]
        return [pid for pid in found if not programs or program_of(pid) in programs]

    def has_outlived_disk(self, end):
        """A master dies of SIGBUS by design if it reads a mapped table after its disk was cut."""
        return (f"master ended (killed by signal {signal.SIGBUS:d})" in end[1] and
                any(first <= end.start() < last for first, last in self.power_cuts))

    def crashes(self):
        """A daemon may exit with a reason, such as a full disk, and is then started again."""
        found = re.finditer(r"^gfsctl: (.* ended \(killed by signal (?!9).*)$", self.messages(),
                            re.M)
        ends = [end[1] for end in found if not self.has_outlived_disk(end)]
        for log in self.folder / "machine.log", self.folder / "mount.log":
            if log.exists():  # a mount has its own supervisor
                ends += re.findall(r'^.* event=daemon_crashed .* why="signal (?!9).*$',
                                   log.read_text(errors="replace"), re.M)
        stopped = [f"{proc.args[2]} has ended with {proc.poll()}" for proc in self.procs[:]
                   if proc.poll() not in (None, 1) and not self.fault and not self.is_reserved]
        return ends + stopped

    def revive(self):
        """As systemd would, after a start that has failed with a reason, such as a full disk."""
        if self.procs and self.procs[0].poll() == 1 and not self.fault:
            self.cluster.say(self.messages().splitlines()[-1])
            self.kill()
            self.begin()

    def stop(self):
        while self.procs:
            proc = self.procs.pop()
            proc.terminate()
            assert proc.wait(COMMAND_S) == 0, f"{self} did not stop well: {self.messages()[-600:]}"

    def kill(self):
        pids = self.pids()
        send(pids, signal.SIGKILL)
        self.abort_mounts()
        while self.procs:
            self.procs.pop().wait()
        wait_until(lambda: not any(map(program_of, pids)), f"the daemons of {self} end", START_S)

    def abort_mounts(self):
        for line in Path("/proc/self/mounts").read_text().splitlines():
            _, path, kind = line.split()[:3]
            if kind == "fuse.gfs" and path.startswith(f"{self.folder}/"):
                subprocess.run(["umount", "--force", "--lazy", "--no-canonicalize", path])

    def cut_power(self):
        """The network goes first. Its processes outlive the disks by a moment, and ext4 may then
        report a sync as done that the cut has aborted."""
        self.host.isolate()
        self.power_cuts.append([len(self.messages()), math.inf])
        for disk in self.disks:
            disk.cut()

    def remount(self):
        """After cut_power."""
        self.kill()
        for cut in self.power_cuts:
            cut[1] = min(cut[1], len(self.messages()))
        for disk in self.disks:
            disk.unmount()
            disk.mount()
        self.host.heal()

    def close(self):
        self.kill()
        while self.disks:
            self.disks.pop().remove()


class Client(Machine):
    """It has a gateway and a mount, on which the users work."""

    is_client = True

    def __init__(self, cluster, name, mount_options):
        super().__init__(cluster, name)
        self.mount_options = mount_options
        self.mount = self.folder / "mnt"
        self.mount.mkdir()

    def begin(self, command="join", *args):
        super().begin(command, "--no-master", "--s3", S3_ADDR, "--mount",
                      self.folder / "joined" if self.mount_options else self.mount, *args)

    def wait_ready(self):
        printed = super().wait_ready()
        if self.mount_options:
            options = self.mount_options.replace("CACHE", str(self.state / "cache"))
            self.spawn("gfs-mount", "--foreground", "--master", self.cluster.names(),
                       "--credential", self.credential("mount"), "-o", f"allow_other,{options}",
                       self.mount)
            wait_until(lambda: f" {self.mount} " in Path("/proc/self/mounts").read_text(),
                       f"{self.mount} is mounted", START_S)
        return printed

    def mount_daemon(self):
        """The child of the mount's supervisor."""
        mounts = self.pids("gfs-mount")
        return [pid for pid in mounts if not set(descendants(pid)) & set(mounts)][-1]
