"""Where bench/peers runs: namespaces, a disk with a limited rate, and the machine's own rates.

    bench/peers        waits; its end, even by SIGKILL, closes a pipe
      supervisor       sees that, kills the run, and removes the directory and the cgroup
        the run        first process of a PID and mount namespace, which holds the limited disk
          each system  first process of a PID, mount and network namespace, with its daemons

When the first process of a PID namespace ends, the kernel kills all others in it. Mounts and the
loop device go with their namespace. So no daemon is stopped and nothing is unmounted explicitly.
"""

import ctypes
import mmap
import os
import pathlib
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import NoReturn

MIB = 1 << 20
REPLICAS = 3
COMMAND_TIMEOUT_S = 900
CLONE_NEWNS, CLONE_NEWPID, CLONE_NEWNET = 0x20000, 0x20000000, 0x40000000
PR_SET_PDEATHSIG = 1
EXIT_FAILED = 2
LIBC = ctypes.CDLL(None, use_errno=True)
CGROUPS = pathlib.Path("/sys/fs/cgroup")

Figures = dict[str, float]


class Failure(Exception):
    """A measurement cannot be made; the text says why."""


def run(*argv: object, timeout_s: float = COMMAND_TIMEOUT_S) -> str:
    words = [str(word) for word in argv]
    try:
        done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=timeout_s)
    except subprocess.TimeoutExpired:
        raise Failure(f"{' '.join(words)}: not done after {timeout_s} s") from None
    if done.returncode != 0:
        raise Failure(f"{' '.join(words)}: exit status {done.returncode}\n"
                      + (done.stderr or done.stdout)[-2000:].rstrip())
    return done.stdout


def system_call(name: str, *arguments: int) -> None:
    if getattr(LIBC, name)(*arguments) != 0:
        raise Failure(f"{name}: {os.strerror(ctypes.get_errno())}")


def exit_with(work: Callable[[], int]) -> NoReturn:
    """The whole life of a forked process."""
    code = EXIT_FAILED
    try:
        code = work()
    except (Failure, OSError) as error:
        print(f"peers: {error}", file=sys.stderr)
    except Exception:
        traceback.print_exc()
    finally:
        try:
            sys.stdout.flush()
        finally:
            os._exit(code)


def exit_status(pid: int) -> int:
    code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    return code if code >= 0 else EXIT_FAILED


def fork_into_namespaces(flags: int, work: Callable[[], int]) -> int:
    """Runs work as the first process of new PID and mount namespaces, and those of flags.

    REQUIRES: the caller starts no other process afterwards.
    """
    def first() -> int:
        system_call("prctl", PR_SET_PDEATHSIG, signal.SIGKILL)
        system_call("unshare", CLONE_NEWNS | flags)
        run("mount", "--make-rprivate", "/")
        run("mount", "-t", "proc", "proc", "/proc")
        return work()
    system_call("unshare", CLONE_NEWPID)
    return os.fork() or exit_with(first)


def supervise(parent: str, work: Callable[[pathlib.Path], int]) -> int:
    """Runs work in a new directory below parent. Nothing of it outlives this process."""
    watched, held = os.pipe()

    def supervisor() -> int:
        os.close(held)
        os.setsid()  # signals for the caller's process group must not prevent the clean-up
        folder = pathlib.Path(tempfile.mkdtemp(prefix="gfs-peers-", dir=parent)).resolve()
        try:
            pid = fork_into_namespaces(0, lambda: work(folder))
            if watched in select.select([watched, os.pidfd_open(pid)], [], [])[0]:
                os.kill(pid, signal.SIGKILL)
            return exit_status(pid)
        finally:
            if cgroup_of(folder).exists():
                cgroup_of(folder).rmdir()
            shutil.rmtree(folder)

    pid = os.fork() or exit_with(supervisor)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        return exit_status(pid)
    except KeyboardInterrupt:
        os.close(held)
        exit_status(pid)
        return 128 + signal.SIGINT


def cgroup_of(folder: pathlib.Path) -> pathlib.Path:
    return (CGROUPS / "blkio" if (CGROUPS / "blkio").exists() else CGROUPS) / folder.name


def device_of(folder: pathlib.Path) -> str:
    device = folder.stat().st_dev
    return f"{os.major(device)}:{os.minor(device)}"


def mount_image(image: pathlib.Path, disk: pathlib.Path, size_bytes: int) -> None:
    """A new ext4 with a journal, on a loop device that is released with the mount."""
    image.touch()
    os.truncate(image, size_bytes)
    run("mkfs.ext4", "-q", "-b", 4096, "-i", 256 << 10, "-E",
        "lazy_itable_init=0,lazy_journal_init=0", image)
    run("mount", "-o", "loop", image, disk)


def limited_disk(folder: pathlib.Path, size_bytes: int, mb_per_s: int) -> pathlib.Path:
    """A new file system, to which this process and its children write at most mb_per_s."""
    disk, cgroup = folder / "disk", cgroup_of(folder)
    disk.mkdir()
    mount_image(folder / "image", disk, size_bytes)
    run("losetup", "--direct-io=on", run("findmnt", "-no", "SOURCE", disk).strip())
    cgroup.mkdir()
    if (limit := cgroup / "blkio.throttle.write_bps_device").exists():
        limit.write_text(f"{device_of(disk)} {mb_per_s * 10**6}")
    elif (limit := cgroup / "io.max").exists():
        limit.write_text(f"{device_of(disk)} wbps={mb_per_s * 10**6}")
    else:
        raise Failure(f"--disk-mbs: {cgroup.parent} has neither the blkio nor the io controller")
    (cgroup / "cgroup.procs").write_text("0")
    return disk


def sync_file_system(folder: pathlib.Path) -> None:
    run("sync", "--file-system", folder)


def disk_statistics(folder: pathlib.Path) -> list[int]:
    """Of folder's block device; empty if it has none."""
    path = pathlib.Path("/sys/dev/block", device_of(folder), "stat")
    return [int(field) for field in path.read_text().split()] if path.exists() else []


def disk_bytes(folder: pathlib.Path) -> tuple[int, int]:
    """Bytes read from and written to folder's block device; zeros if it has none."""
    fields = disk_statistics(folder)
    return (512 * fields[2], 512 * fields[6]) if fields else (0, 0)


def loopback_bytes() -> int:
    lines = pathlib.Path("/proc/net/dev").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.split()[0] == "lo:")


def disk_mb_per_s(folder: pathlib.Path, size_bytes: int) -> float:
    """Direct writes of 4 MiB to one preallocated file for each replica, synced at the end."""
    block = mmap.mmap(-1, 4 * MIB)
    block.write(os.urandom(len(block)))
    blocks = -(-size_bytes // (REPLICAS * len(block)))

    def write(fd: int) -> int:
        written = sum(os.write(fd, block) for _ in range(blocks))
        os.fdatasync(fd)
        return written

    fds = [os.open(folder, os.O_WRONLY | os.O_TMPFILE | os.O_DIRECT) for _ in range(REPLICAS)]
    for fd in fds:
        os.posix_fallocate(fd, 0, blocks * len(block))
    began = time.monotonic()
    with ThreadPoolExecutor(REPLICAS) as pool:
        written = sum(pool.map(write, fds))
    seconds = time.monotonic() - began
    for fd in fds:
        os.close(fd)
    return written / 1e6 / seconds


def cipher_mb_per_s() -> float:
    """What all cores together encrypt and decrypt again, in TLS records of the preferred cipher."""
    def rate(*options: str) -> float:
        said = run("openssl", "speed", "-mr", "-elapsed", "-seconds", 1, "-bytes", 16384, *options,
                   "-multi", len(os.sched_getaffinity(0)), "-evp", "aes-128-gcm")
        totals = [line for line in said.splitlines() if line.startswith("+F:")]
        return float(totals[-1].split(":")[-1]) / 1e6
    return 1 / (1 / rate() + 1 / rate("-decrypt"))
