"""Measures the steps of a request on their own, without this project's code.

See bench/README.md.
"""

import argparse
import contextlib
import mmap
import os
import pathlib
import socket
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from peers_machine import MIB, REPLICAS, disk_mb_per_s, run

ROUNDS, MESSAGES, SYNCS, STREAM_MIB = 5, 2000, 200, 128
PAGE_BYTES = 4096


def each_us(count: int, work: Callable[[int], object],
            clock: Callable[[], float] = time.monotonic) -> float:
    began = clock()
    for number in range(count):
        work(number)
    return 1e6 * (clock() - began) / count


@contextlib.contextmanager
def tcp_pair() -> Iterator[tuple[socket.socket, socket.socket]]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        with socket.create_connection(listener.getsockname()) as near, listener.accept()[0] as far:
            for end in near, far:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            yield near, far


def one_way_us(send: int, receive: int, its_receive: int, its_send: int) -> float:
    """Half of a round trip to another process."""
    if (pid := os.fork()) == 0:
        for _ in range(MESSAGES):
            os.write(its_send, os.read(its_receive, 1))
        os._exit(0)
    took = each_us(MESSAGES, lambda _: (os.write(send, b"."), os.read(receive, 1)))
    os.waitpid(pid, 0)
    return took / 2


def wake_us() -> float:
    there, back = os.pipe(), os.pipe()
    took = one_way_us(there[1], back[0], there[0], back[1])
    for fd in *there, *back:
        os.close(fd)
    return took


def message_us() -> float:
    with tcp_pair() as (near, far):
        return one_way_us(near.fileno(), near.fileno(), far.fileno(), far.fileno())


def sync_us(folder: pathlib.Path, writers: int) -> float:
    """Each overwrites its own file page by page, with a sync after each."""
    def overwrite(fd: int) -> float:
        def write(at: int) -> None:
            os.pwrite(fd, page, at * PAGE_BYTES)
            os.fdatasync(fd)
        return each_us(SYNCS, write)

    page = os.urandom(PAGE_BYTES)
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(writers) as pool:
        fds = [stack.enter_context(tempfile.TemporaryFile(dir=folder)).fileno()
               for _ in range(writers)]
        list(pool.map(overwrite, fds))  # allocates the pages
        took = max(pool.map(overwrite, fds))
    return took


def tcp_cpu_us() -> float:
    block, buffer = os.urandom(MIB), bytearray(MIB)
    with tcp_pair() as (near, far), ThreadPoolExecutor(1) as pool:
        pool.submit(each_us, STREAM_MIB, lambda _: near.sendall(block))
        return each_us(STREAM_MIB, lambda _: far.recv_into(buffer, MIB, socket.MSG_WAITALL),
                       time.process_time)


def copy_cpu_us() -> float:
    """Between buffers that are larger than the processor's caches."""
    source, target = (memoryview(bytearray(b"." * STREAM_MIB * MIB)) for _ in range(2))

    def copy(at: int) -> None:
        target[at * MIB:(at + 1) * MIB] = source[at * MIB:(at + 1) * MIB]
    return each_us(STREAM_MIB, copy, time.process_time)


def write_cpu_us(folder: pathlib.Path, flags: int) -> float:
    fd = os.open(folder, os.O_WRONLY | os.O_TMPFILE | flags)
    with mmap.mmap(-1, MIB) as block:
        block.write(os.urandom(MIB))
        took = each_us(STREAM_MIB, lambda _: os.write(fd, block), time.process_time)
    took += each_us(1, lambda _: os.fdatasync(fd), time.process_time) / STREAM_MIB
    os.close(fd)
    return took


def openssl_cpu_us(algorithm: str) -> float:
    said = run("openssl", "speed", "-mr", "-seconds", 1, "-bytes", 16384, "-evp", algorithm)
    rates = [line for line in said.splitlines() if line.startswith("+F:")]
    return 1e6 * MIB / float(rates[-1].split(":")[-1])


def steps(folder: pathlib.Path) -> dict[str, Callable[[], float]]:
    return {
        "waking another process": wake_us,
        "a small message over TCP, with that": message_us,
        "a synced overwrite of 4 KiB": lambda: sync_us(folder, 1),
        "three of them at once": lambda: sync_us(folder, REPLICAS),
        "1 MiB to the disk": lambda: MIB / disk_mb_per_s(folder, STREAM_MIB * MIB),
        "CPU for 1 MiB: direct write": lambda: write_cpu_us(folder, os.O_DIRECT),
        "CPU for 1 MiB: write through the page cache": lambda: write_cpu_us(folder, 0),
        "CPU for 1 MiB: both ends of TCP": tcp_cpu_us,
        "CPU for 1 MiB: a copy": copy_cpu_us,
        "CPU for 1 MiB: AES-128-GCM, one end": lambda: openssl_cpu_us("aes-128-gcm"),
        "CPU for 1 MiB: MD5": lambda: openssl_cpu_us("md5"),
        "CPU for 1 MiB: SHA-256": lambda: openssl_cpu_us("sha256"),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--dir", default="/var/tmp", type=pathlib.Path,
                        help="a directory on the disk to use")
    measures = steps(parser.parse_args().dir)
    rounds = [{name: measure() for name, measure in measures.items()} for _ in range(ROUNDS)]
    for name in measures:
        found = [one[name] for one in rounds]
        print(f"{name:46}{statistics.median(found):7,.0f} µs",
              f"({min(found):,.0f} to {max(found):,.0f})")


if __name__ == "__main__":
    main()
