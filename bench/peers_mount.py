"""bench/peers --mount: unmodified programs on gfs-mount, MooseFS, CephFS and FUSE alone.

The methods run in a player of peers_turns, whose end is also that of their daemons and mounts.
"""

import abc
import io
import mmap
import os
import pathlib
import random
import resource
import tarfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import peers_delay
from peers_machine import MIB, Failure, Figures, run
from peers_systems import (MASTER, READ_BYTES, READ_WARM_ROUNDS, SMALL_BYTES, START_TIMEOUT_S,
                           WRITE_BYTES, Ceph, MooseFS, Ours, Plan, System)
from peers_turns import Rounds

FILES_PER_DIRECTORY = 20
THREADS = 16
FILE_BYTES_MIN, FILE_BYTES_MAX = 512, 16384
GIT = ("env", "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1", "git", "-c", "gc.auto=0",
       "-c", "maintenance.auto=false", "-c", "user.name=bench", "-c", "user.email=bench@localhost")


def make_archive(path: pathlib.Path, files: int) -> int:
    """The same tree in every run. Returns the bytes in its files."""
    chance, total = random.Random(1), 0
    with tarfile.open(path, "w") as archive:
        for number in range(files):
            directory = f"tree/d{number // FILES_PER_DIRECTORY:04}"
            if number % FILES_PER_DIRECTORY == 0:
                entry = tarfile.TarInfo(directory)
                entry.type, entry.mode, entry.mtime = tarfile.DIRTYPE, 0o755, 10**9
                archive.addfile(entry)
            entry = tarfile.TarInfo(f"{directory}/f{number:06}")
            entry.size, entry.mtime = chance.randint(FILE_BYTES_MIN, FILE_BYTES_MAX), 10**9
            archive.addfile(entry, io.BytesIO(chance.randbytes(entry.size)))
            total += entry.size
    return total


def seconds_of(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


def expect(what: str, found: object, expected: object) -> None:
    if found != expected:
        raise Failure(f"{what}: {found!r} instead of {expected!r}")


class Mounted(System):
    PROGRAMS: tuple[str, ...] = ("tar", "git", "sqlite3", "umount")

    def __init__(self, plan: Plan, folder: pathlib.Path):
        super().__init__(plan, folder)
        self.root = folder / "mount"
        self.roots = (self.root, folder / "second-mount")
        self.tree = self.root / "tree"
        self.round = 0

    @abc.abstractmethod
    def start(self) -> None:
        """Starts the servers."""

    @abc.abstractmethod
    def mount_command(self) -> list[object]:
        """Lacks the directory. It stays in the foreground."""

    def used(self) -> Figures:
        delayed = {"packets": peers_delay.packets()} if self.plan.round_trip_us else {}
        return super().used() | delayed

    def mount(self, root: pathlib.Path) -> None:
        prefix = peers_delay.AS_CLIENT if self.plan.round_trip_us else ()
        self.spawn(root.name, *prefix, *self.mount_command(), root)
        self.wait_until(root.is_mount, "it is mounted")

    def unmount(self, root: pathlib.Path) -> None:
        run("umount", root)
        expect("the mount's exit status", self.daemons.pop(root.name).wait(START_TIMEOUT_S), 0)

    def remount(self) -> None:
        """Empties the caches of the kernel and the client, but not those of the servers."""
        if self.root.name in self.daemons:
            self.unmount(self.root)
        self.mount(self.root)

    def read_tree(self, tree_bytes: int) -> None:
        said = run("sh", "-c", 'find "$0" -type f -exec cat {} + | wc -c', self.tree)
        expect("bytes in the tree", int(said), tree_bytes)

    def git(self, *arguments: str) -> str:
        return run(*GIT, "-C", self.tree, *arguments)

    def step(self, name: str, units: float, work: Callable[[], float]) -> float:
        self.turn(name, self.round)
        return self.count(name, units, work)

    def seconds(self, name: str, units: float, work: Callable[[], object]) -> Figures:
        return {f"{name}_s": self.step(name, units, lambda: seconds_of(work))}

    def measure_tree(self) -> Figures:
        archive, files = self.folder / "tree.tar", self.plan.files
        tree_bytes = make_archive(archive, files)
        figures = self.seconds("untar", files, lambda: run("tar", "-xf", archive, "-C", self.root))
        self.remount()
        if self.plan.wants("ls"):
            figures |= self.seconds("ls", files, lambda: run("ls", "-lR", self.tree))
            self.remount()
        if self.plan.wants("cat"):
            figures |= self.seconds("cat_cold", files, lambda: self.read_tree(tree_bytes))
            # In the same turn, because a peer's cache may last only for a second.
            figures["cat_again_s"] = self.count(
                "cat_again", files, lambda: seconds_of(lambda: self.read_tree(tree_bytes)))
        if self.plan.wants("commit", "status"):
            self.git("init", "-q")
            figures |= self.seconds("git_commit", files, lambda: (
                self.git("add", "."), self.git("commit", "-qm", "tree")))
            expect("git status", self.git("status", "--porcelain"), "")
            figures["git_status_s"] = seconds_of(lambda: self.git("status"))
        return figures | self.seconds("rm", files, lambda: run("rm", "-rf", self.tree))

    def write(self, name: str) -> float:
        block, began = os.urandom(WRITE_BYTES), time.monotonic()
        with open(self.root / name, "xb", buffering=0) as file:
            self.stream_to(file.write, block)
            os.fsync(file.fileno())
        return time.monotonic() - began

    def write_rate(self, write: Callable[[str], float], name: str) -> float:
        with self.warm_memory(max(self.plan.size / 100e6, 0.1)):
            return self.plan.size / 1e6 / write(name)

    def measure_write(self, name: str) -> Figures:
        return {"write_mb_per_s": self.step("write", self.plan.size / MIB,
                                            lambda: self.write_rate(self.write, name))}

    def read_rate(self, file: io.RawIOBase) -> float:
        with file, mmap.mmap(-1, READ_BYTES) as buffer:
            began = time.monotonic()
            total = sum(iter(lambda: file.readinto(buffer) or 0, 0))
            seconds = time.monotonic() - began
        expect("bytes read", total, self.plan.size)
        return total / 1e6 / seconds

    def measure_read(self, name: str) -> Figures:
        """The first reads warm the servers' caches."""
        for _ in range(READ_WARM_ROUNDS):
            self.remount()
            self.read_rate(io.FileIO(self.root / name))
        self.remount()
        return {"read_mb_per_s": self.step("read", self.plan.size / MIB,
                                           lambda: self.read_rate(io.FileIO(self.root / name)))}

    def random_rate(self, name: str, flags: int, count: int,
                    call: Callable[[int, mmap.mmap, int], int]) -> float:
        chance = random.Random(flags)
        offsets = [chance.randrange(0, self.plan.size, SMALL_BYTES) for _ in range(count)]
        fd = os.open(self.root / name, flags)
        with mmap.mmap(-1, SMALL_BYTES) as block:  # aligned, for O_DIRECT
            block.write(chance.randbytes(SMALL_BYTES))
            began = time.monotonic()
            total = sum(call(fd, block, offset) for offset in offsets)
            seconds = time.monotonic() - began
        os.close(fd)
        expect("bytes transferred", total, count * SMALL_BYTES)
        return count / seconds

    def measure_large_file(self) -> Figures:
        def write_and_sync(fd: int, block: mmap.mmap, offset: int) -> int:
            written = os.pwrite(fd, block, offset)
            os.fsync(fd)
            return written

        plan, name = self.plan, "large"
        writes = max(plan.files // 5, 1)
        figures = self.measure_write(name)
        if plan.wants("read"):
            figures |= self.measure_read(name)
        if plan.wants("randread"):
            self.remount()
            figures["random_reads_per_s"] = self.step(
                "randread", plan.files, lambda: self.random_rate(
                    name, os.O_RDONLY | os.O_DIRECT, plan.files,
                    lambda fd, block, offset: os.preadv(fd, [block], offset)))
        if plan.wants("randwrite"):
            figures["random_writes_per_s"] = self.step(
                "randwrite", writes,
                lambda: self.random_rate(name, os.O_WRONLY, writes, write_and_sync))
        (self.root / name).unlink()
        return figures

    def measure_sqlite(self) -> Figures:
        count, database = max(self.plan.files // 10, 1), self.root / "database"
        script = self.folder / "script.sql"
        script.write_text("INSERT INTO t VALUES (randomblob(100));\n" * count)
        sqlite = ("sqlite3", "-bail", "-init", "/dev/null", database)
        run(*sqlite, "CREATE TABLE t (value)")
        figures = self.seconds("sqlite", count, lambda: run(*sqlite, f".read '{script}'"))
        expect("rows", int(run(*sqlite, "SELECT count(*) FROM t")), count)
        database.unlink()
        return figures

    def measure_threads(self) -> Figures:
        def fill(directory: pathlib.Path) -> None:
            for number in range(each):
                (directory / str(number)).write_bytes(block)

        def fill_all() -> None:
            with ThreadPoolExecutor(THREADS) as pool:
                list(pool.map(fill, directories))
        each, block = max(self.plan.files // THREADS, 1), os.urandom(SMALL_BYTES)
        directories = [self.root / f"thread{number}" for number in range(THREADS)]
        for directory in directories:
            directory.mkdir()
        seconds = self.step("threads", THREADS * each, lambda: seconds_of(fill_all))
        expect("new files", sum(len(os.listdir(one)) for one in directories), THREADS * each)
        run("rm", "-rf", *directories)
        return {"thread_files_per_s": THREADS * each / seconds}

    def take_turns(self, count: int) -> None:
        """Each mount in turn opens the file, reads the other's number, and writes the next."""
        for number in range(count):
            with open(self.roots[number % 2] / "shared/counter", "r+b", buffering=0) as file:
                expect("the other mount's number", int(os.pread(file.fileno(), 8, 0)), number)
                file.write(b"%08d" % (number + 1))

    def create_on_both(self, each: int) -> None:
        def create(root: pathlib.Path) -> None:
            for number in range(each):
                (root / f"shared/{root.name}-{number}").write_bytes(block)
        block = os.urandom(SMALL_BYTES)
        with ThreadPoolExecutor(len(self.roots)) as pool:
            list(pool.map(create, self.roots))

    def measure_two_mounts(self) -> Figures:
        """The second mount exists only here, so that a mount is alone in the other rows."""
        def rate(name: str, count: int, work: Callable[[], object]) -> float:
            return count / self.step(name, count, lambda: seconds_of(work))
        figures, shared = {}, self.root / "shared"
        turns, each = max(self.plan.files // 10, 2), max(self.plan.files // 10, 1)
        shared.mkdir()
        (shared / "counter").write_bytes(b"%08d" % 0)
        self.roots[1].mkdir(exist_ok=True)
        self.mount(self.roots[1])
        if self.plan.wants("alternate"):
            figures["turns_per_s"] = rate("alternate", turns, lambda: self.take_turns(turns))
        if self.plan.wants("create"):
            figures["creates_per_s"] = rate("create", 2 * each, lambda: self.create_on_both(each))
        self.unmount(self.roots[1])
        self.remount()
        expect("new files", len(os.listdir(shared)) - 1, 2 * each * self.plan.wants("create"))
        run("rm", "-rf", shared)
        return figures

    def measure_round(self) -> Figures:
        figures: Figures = {}
        self.round += 1
        for rows, measure in (
                (("untar", "ls", "cat", "commit", "status", "rm"), self.measure_tree),
                (("sqlite",), self.measure_sqlite),
                (("threads",), self.measure_threads),
                (("alternate", "create"), self.measure_two_mounts),
                (("write", "read", "randread", "randwrite"), self.measure_large_file)):
            if self.plan.wants(*rows):
                figures |= measure()
        if self.plan.round_trip_us:
            figures["round_trip_ms"] = peers_delay.round_trip_ms()
        self.check_daemons()
        return figures

    def measure(self) -> Figures:
        self.root.mkdir()
        self.start()
        if self.plan.round_trip_us:
            self.spawn("delay", *peers_delay.prepare(self.folder, self.plan.round_trip_us))
            self.wait_until(peers_delay.is_ready, "packets are delayed")
        self.remount()
        rounds = [self.measure_round() for _ in range(self.plan.rounds)]
        return {name: Rounds(found[name] for found in rounds) for name in rounds[0]}


class GfsMount(Mounted, Ours):
    def __init__(self, plan: Plan, folder: pathlib.Path, programs: pathlib.Path, *options: str):
        super().__init__(plan, folder)
        self.programs = programs
        self.options = options

    def start(self) -> None:
        self.command = self.start_mounted_cluster()

    def mount_command(self) -> list[object]:
        # A FUSE mount admits only its own user and group by default.
        shared = ["-o", "allow_other"] if self.plan.round_trip_us and not self.is_secure else []
        return [*self.command, *shared, *self.options]

    def measure_write(self, name: str) -> Figures:
        if not self.plan.wants("write") or self.plan.round_trip_us or self.options:
            return super().measure_write(name)
        other = f"{name}{self.round}"

        def by_library() -> Figures:
            return {"libgfs_write_mb_per_s": self.write_rate(self.write_by_library, other)}
        figures = (by_library() | super().measure_write(name) if self.round % 2
                   else super().measure_write(name) | by_library())
        (self.root / other).unlink()
        return figures

    def measure_read(self, name: str) -> Figures:
        import gfs  # loads libgfs, which `bench/peers --help` does without
        figures = super().measure_read(name)
        if self.plan.round_trip_us:  # this process would read without it
            return figures
        with gfs.connect(MASTER) as fs:
            return figures | {"libgfs_read_mb_per_s": self.read_rate(fs.open_raw(f"/{name}"))}


class MooseFSMount(Mounted):
    def start(self) -> None:
        servers = MooseFS(self.plan, self.folder)
        servers.start()
        self.daemons |= servers.daemons

    def mount_command(self) -> list[object]:
        return ["mfsmount", "-f", "-H", MooseFS.HOST, "-o", "mfsnice=0,mfsallowoomkiller"]


class CephFSMount(Mounted):
    PROGRAMS = (*Ceph.PROGRAMS, "ceph-mds", "ceph-fuse")

    def start(self) -> None:
        servers = Ceph(self.plan, self.folder)
        servers.start()
        self.daemons |= servers.daemons
        run("ceph", "osd", "pool", "create", "metadata", 8)
        run("ceph", "fs", "new", "bench", "metadata", "bench")
        self.spawn("mds", "ceph-mds", "-f", "-i", "a")
        self.wait_until(lambda: "up:active" in run("ceph", "mds", "stat"), "the MDS is active")

    def mount_command(self) -> list[object]:
        return ["ceph-fuse", "-f"]


class FuseAlone(Mounted):
    """libfuse's example on tmpfs, with all of the kernel's caches: the cost of FUSE itself."""

    PROGRAMS = ("cc", "pkg-config")
    SOURCE = pathlib.Path("/usr/share/doc/libfuse3-dev/examples/passthrough_ll.c")

    def start(self) -> None:
        run("cc", "-O2", "-o", self.folder / "passthrough_ll", self.SOURCE,
            *run("pkg-config", "--cflags", "--libs", "fuse3").split())
        (self.folder / "memory").mkdir()
        run("mount", "-t", "tmpfs", "tmpfs", self.folder / "memory")
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]  # it keeps each cached inode open
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))

    def mount_command(self) -> list[object]:
        return [self.folder / "passthrough_ll", "-f", "-o",
                f"source={self.folder / 'memory'},cache=always"]

    def measure_two_mounts(self) -> Figures:
        """Neither mount would see the changes of the other."""
        return {}
