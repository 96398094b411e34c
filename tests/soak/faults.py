"""What can happen to a machine, each with a beginning and an end, and how often each is drawn.

A fault must be one that the promises cover. Bytes rot on one disk only, and at most two machines
with disks are faulty at a time.
"""

import contextlib
import glob
import os
import random
import signal
import threading
import time

from machine import send
from waiting import pause

PAUSE_S = (0.3, 3.0)  # between the beginnings of two faults
DAY_S = 86400
DAEMONS = ("gfs-master", "gfs-chunkserver", "gfs-s3")


class Fault:
    """begin() once, end() once, in this order; a machine has one fault at a time."""

    seconds = (0.3, 3.0)
    detail = ""
    fails_calls = False  # on mounts

    def __init__(self, cluster, machine, seed):
        self.cluster, self.machine, self.host = cluster, machine, machine.host
        self.random = random.Random(seed)
        self.length_s = self.random.uniform(*self.seconds)

    def __str__(self):
        return f"{type(self).__name__} {self.machine} {self.detail}"

    def begin(self):
        raise NotImplementedError

    def tick(self):
        pass

    def end(self):
        pass

    def choose_daemons(self):
        """Those of one kind."""
        kinds = [kind for kind in DAEMONS if self.machine.pids(kind)]
        self.detail = self.random.choice(kinds or DAEMONS)
        return self.machine.pids(self.detail)


class Kill(Fault):
    """The machine starts the daemon again."""

    def begin(self):
        send(self.choose_daemons(), signal.SIGKILL)


class Freeze(Fault):
    """SIGSTOP, and later SIGCONT."""

    seconds = (0.5, 8.0)

    def begin(self):
        self.pids = self.choose_daemons()
        send(self.pids, signal.SIGSTOP)

    def end(self):
        send(self.pids, signal.SIGCONT)


class Starve(Freeze):
    """All its daemons get a processor for a fifth of the time."""

    seconds = (3.0, 10.0)

    def begin(self):
        self.pids = self.machine.pids(*DAEMONS, "gfs-mount")

    def tick(self):
        send(self.pids, signal.SIGSTOP if self.random.randrange(5) else signal.SIGCONT)


class Cut(Fault):
    """No packet in or out."""

    seconds = (0.5, 10.0)

    def begin(self):
        self.host.isolate()

    def end(self):
        self.host.heal()


class Deaf(Cut):
    """It sends, and hears nothing."""

    seconds = (0.5, 6.0)

    def begin(self):
        self.host.drop_from()


class Mute(Deaf):
    """It hears and executes, and its replies vanish."""

    def begin(self):
        self.host.drop_to()


class Apart(Cut):
    """One way or both, between two machines only."""

    def begin(self):
        others = [each for each in self.cluster.machines() if each is not self.machine]
        peer = self.random.choice(others)
        self.detail = f"from {peer}"
        way = self.random.randrange(3)
        if way != 0:
            self.host.drop_from(peer.host)
        if way != 1:
            self.host.drop_to(peer.host)


class Loss(Deaf):
    """Some packets vanish, both ways."""

    def begin(self):
        self.host.drop_from(probability=self.random.uniform(0.02, 0.3))
        self.host.drop_to(probability=self.random.uniform(0.02, 0.3))


class PowerCut(Fault):
    """What was not synced is gone."""

    def begin(self):
        self.machine.cut_power()
        self.machine.kill()

    def end(self):
        self.machine.remount()
        self.machine.begin()


class Full(Fault):
    """Not one free block is left on a data disk."""

    seconds = (0.5, 10.0)

    def choose_disk(self):
        return self.random.choice(self.machine.data_disks)

    def begin(self):
        disk = self.choose_disk().path
        self.detail = os.path.basename(disk)
        self.filler = os.open(disk, os.O_TMPFILE | os.O_WRONLY)
        self.filled_bytes = 0
        self.tick()

    def tick(self):
        for step_bytes in 256 << 20, 8 << 20, 256 << 10, 4096:
            with contextlib.suppress(OSError):
                while True:
                    os.posix_fallocate(self.filler, self.filled_bytes, step_bytes)
                    self.filled_bytes += step_bytes

    def end(self):
        os.close(self.filler)


class FullState(Full):
    """The same on the disk with the metadata and the credentials."""

    def choose_disk(self):
        return self.machine.state_disk


class Clock(Fault):
    """Somebody sets its clock, and sets it right again."""

    seconds = (1.5, 8.0)

    def begin(self):
        self.detail = self.random.choice([-1, 1]) * self.random.choice([1, 30, DAY_S, 40 * DAY_S])
        self.machine.set_clock(self.detail)

    def end(self):
        self.machine.set_clock(0)


class NoNames(Fault):
    """The name service answers nobody."""

    seconds = (1.0, 8.0)

    def begin(self):
        self.cluster.publish_names(False)

    def end(self):
        self.cluster.publish_names()


class Rot(Fault):
    """Bits of stored data flip, under the running server."""

    seconds = (0.1, 0.5)
    flips = 8

    def begin(self):
        top = f"{self.machine.data_disks[0].path}/chunkserver/store/data-*"
        files = sorted(glob.glob(f"{top}/*.ldb") + glob.glob(f"{top}/segment"))
        for path in self.random.sample(files, min(len(files), 2)):
            with contextlib.suppress(FileNotFoundError):  # compacted away meanwhile
                self.rot(path)

    def rot(self, path):
        with open(path, "r+b", buffering=0) as table:
            size = table.seek(0, os.SEEK_END)
            for _ in range(self.flips):
                # The last bytes are LevelDB's own index: a table without them is another fault.
                at = self.random.randrange(max(1, size * 3 // 4))
                if byte := os.pread(table.fileno(), 1, at):
                    os.pwrite(table.fileno(), bytes([byte[0] ^ 1 << self.random.randrange(8)]), at)


class MountCrash(Fault):
    """Descriptors with unsynced writes then fail."""

    seconds = (8.0, 10.0)
    fails_calls = True

    def begin(self):
        send([self.machine.mount_daemon()], signal.SIGKILL)


ON_SERVERS = {Kill: 5, Freeze: 4, Starve: 2, Cut: 3, Deaf: 2, Mute: 3, Apart: 4, Loss: 3,
              PowerCut: 4, Full: 2, FullState: 2, Clock: 3}
ON_CLIENTS = {Kill: 2, Freeze: 1, Starve: 2, Cut: 1, Deaf: 2, Mute: 2, Apart: 3, Loss: 2, Clock: 1,
              NoNames: 2, MountCrash: 1}
ROT_WEIGHT = 6
KINDS = {kind.__name__: kind for kind in [*ON_SERVERS, *ON_CLIENTS, Rot]}


class Injector(threading.Thread):
    """Begins and ends faults until finish(). It spares the machines that the operator reserves."""

    def __init__(self, cluster, current, faulty_max, allowed):
        super().__init__()
        self.cluster, self.round = cluster, current
        self.random = random.Random(f"faults {current.seed}")
        self.faulty_max, self.allowed = faulty_max, allowed
        self.ends = {}
        self.stopping = threading.Event()
        self.failure = None

    def draw(self):
        cluster = self.cluster
        has_room = sum(bool(machine.fault) for machine in cluster.servers) < self.faulty_max
        choices = [(kind, machine, weight * 2) for machine in cluster.servers if has_room
                   for kind, weight in ON_SERVERS.items()]
        choices += [(Rot, cluster.servers[0], ROT_WEIGHT * 2)] * (has_room and self.faulty_max > 1)
        choices += [(kind, machine, weight) for machine in cluster.clients if self.faulty_max
                    for kind, weight in ON_CLIENTS.items()]
        choices = [(kind, machine, weight) for kind, machine, weight in choices
                   if not (machine.fault or machine.is_reserved) and kind.__name__ in self.allowed]
        if choices:
            kind, machine, _ = self.random.choices(choices, [each[2] for each in choices])[0]
            machine.fault = fault = kind(cluster, machine, self.random.random())
            if fault.fails_calls:
                self.round.excuse(fault.length_s)
            fault.begin()
            self.ends[fault] = time.monotonic() + fault.length_s
            cluster.counts["faults"][kind.__name__] += 1
            cluster.say(f"fault: {fault}, for {fault.length_s:.1f} s")

    def advance(self, now):
        for fault, ends in list(self.ends.items()):
            if now < ends:
                fault.tick()
                continue
            del self.ends[fault]
            fault.end()
            fault.machine.fault = None
        for machine in self.cluster.servers:
            if not machine.is_reserved:
                machine.revive()

    def run(self):
        next_fault = 0
        try:
            while not self.stopping.is_set():
                with self.cluster.lock:
                    self.advance(time.monotonic())
                    if time.monotonic() >= next_fault:
                        self.draw()
                        next_fault = time.monotonic() + self.random.uniform(*PAUSE_S)
                pause(0.05)
            self.advance(float("inf"))
        except Exception as failure:
            self.failure = failure

    def finish(self):
        self.stopping.set()
        self.join()
        if self.failure:
            raise self.failure


def pass_the_lead(cluster, current, source):
    """Twice round the group, so that each master leads with the memory that it has handed over."""
    for machine in 2 * source.sample(cluster.masters(), len(cluster.masters())):
        cluster.insist("masters", "transfer", machine.addr())
        pause(source.uniform(0, 2))
