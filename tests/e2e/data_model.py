"""Random operations on the data of a file, through several mounts and on a local file.

The mounts take turns. A turn ends with a close or an unlock, and the next one must find the same
bytes as in the local file. A seed always gives the same operations.
"""

import contextlib
import ctypes
import errno
import fcntl
import mmap
import os
import random
from collections.abc import Iterator

PAGE = 4096
CHUNK = 1 << 20
SIZE_MAX = 3 * CHUNK + 2 * PAGE
KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE = 0x01, 0x02, 0x10

LIBC = ctypes.CDLL(None, use_errno=True)
LIBC.fallocate.argtypes = [ctypes.c_int, ctypes.c_int, ctypes.c_int64, ctypes.c_int64]


def fallocate(fd: int, mode: int, offset: int, length: int) -> None:
    if LIBC.fallocate(fd, mode, offset, length) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


@contextlib.contextmanager
def opened(path: str, flags: int) -> Iterator[int]:
    fd = os.open(path, flags, 0o644)
    try:
        yield fd
    finally:
        os.close(fd)


class Tester:
    def __init__(self, seed: int, local: int, paths: list[str]) -> None:
        self.random = random.Random(seed)
        self.local = local
        self.paths = paths
        self.history = [f"seed {seed}"]
        self.path = paths[0]
        self.fd = -1
        self.others = contextlib.ExitStack()
        # They stay until the turn has ended, because unmapping writes their pages.
        self.mappings: list[mmap.mmap] = []

    def size(self) -> int:
        return os.fstat(self.local).st_size

    def pick_range(self) -> tuple[int, int]:
        """Mostly near a chunk boundary or the end of the file."""
        near = self.random.choice([0, CHUNK, 2 * CHUNK, self.size(),
                                   self.random.randrange(SIZE_MAX)])
        offset = min(max(near + self.random.randint(-2 * PAGE, 2 * PAGE), 0), SIZE_MAX - 1)
        length = self.random.randint(1, self.random.choice([100, 3 * PAGE, 40 * PAGE]))
        self.history[-1] += f" {offset}+{length}"
        return offset, length

    def pick_pages(self) -> tuple[int, int]:
        offset, length = self.pick_range()
        return offset - offset % PAGE, length + -length % PAGE

    def expect(self, data: bytes, offset: int, length: int) -> None:
        wanted = os.pread(self.local, length, offset)
        if data != wanted:
            at = next((i for i, (a, b) in enumerate(zip(data, wanted)) if a != b), None)
            self.fail(f"{len(data)} bytes for {len(wanted)} at {offset}, first difference: {at}")

    def fail(self, what: str) -> None:
        raise AssertionError("\n".join([self.history[0], *self.history[1:][-40:], what]))

    def put(self, fd: int, offset: int, length: int) -> None:
        data = self.random.randbytes(length)
        assert os.pwrite(fd, data, offset) == os.pwrite(self.local, data, offset)

    def write(self) -> None:
        self.put(self.fd, *self.pick_range())

    def write_only(self) -> None:
        offset, length = self.pick_range()
        with self.second(os.O_WRONLY) as fd:
            os.posix_fadvise(fd, offset, length, os.POSIX_FADV_WILLNEED)
            self.put(fd, offset, length)

    def append(self) -> None:
        with self.second(os.O_WRONLY | os.O_APPEND) as fd:
            data = self.random.randbytes(self.random.randint(1, 2 * PAGE))
            assert os.write(fd, data) == os.pwrite(self.local, data, self.size())

    def read(self) -> None:
        offset, length = self.pick_range()
        self.expect(os.pread(self.fd, length, offset), offset, length)

    def write_direct(self) -> None:
        offset, length = self.pick_pages()
        with self.second(os.O_WRONLY | os.O_DIRECT) as fd, mmap.mmap(-1, length) as aligned:
            aligned[:] = self.random.randbytes(length)
            assert os.pwrite(fd, aligned, offset) == os.pwrite(self.local, aligned, offset)

    def read_direct(self) -> None:
        offset, length = self.pick_pages()
        with self.second(os.O_RDONLY | os.O_DIRECT) as fd, mmap.mmap(-1, length) as aligned:
            self.expect(aligned[:os.preadv(fd, [aligned], offset)], offset, length)

    def map(self) -> None:
        offset, length = self.pick_range()
        length = min(length, self.size() - offset)
        if length > 0:
            self.mappings.append(mmap.mmap(self.fd, 0))
            self.expect(self.mappings[-1][offset:offset + length], offset, length)
            data = self.random.randbytes(length)
            self.mappings[-1][offset:offset + length] = data
            os.pwrite(self.local, data, offset)

    def truncate(self) -> None:
        size, _ = self.pick_range()
        os.ftruncate(self.fd, size)
        os.ftruncate(self.local, size)

    def allocate(self) -> None:
        offset, length = self.pick_range()
        mode = self.random.choice([0, KEEP_SIZE, PUNCH_HOLE | KEEP_SIZE, ZERO_RANGE,
                                   ZERO_RANGE | KEEP_SIZE])
        self.history[-1] += f" mode {mode}"
        fallocate(self.fd, mode, offset, length)
        if not mode & KEEP_SIZE:
            os.ftruncate(self.local, max(self.size(), offset + length))
        if mode & (PUNCH_HOLE | ZERO_RANGE):  # not every local file system has them
            os.pwrite(self.local, bytes(len(os.pread(self.local, length, offset))), offset)

    def seek(self) -> None:
        """Whatever is called a hole must be zeros."""
        offset, _ = self.pick_range()
        try:
            data = os.lseek(self.fd, offset, os.SEEK_DATA)
            assert offset <= data < os.lseek(self.fd, data, os.SEEK_HOLE) <= self.size()
        except OSError as error:
            assert error.errno == errno.ENXIO
            data = max(offset, self.size())
        self.expect(bytes(data - offset), offset, data - offset)

    def sync(self) -> None:
        os.fsync(self.fd)

    def second(self, flags: int) -> contextlib.AbstractContextManager[int]:
        """Stays open through the turn, because closing it would end the fcntl lock."""
        return contextlib.nullcontext(self.others.enter_context(opened(self.path, flags)))

    def turn(self, path: str, fd: int) -> None:
        self.path, self.fd = path, fd
        if os.fstat(fd).st_size != self.size():
            self.fail(f"the size is {os.fstat(fd).st_size}, not {self.size()}")
        self.expect(os.pread(fd, self.size() + 1, 0), 0, self.size() + 1)
        operations = [self.write, self.write, self.write_only, self.append, self.read, self.read,
                      self.write_direct, self.read_direct, self.map, self.map, self.truncate,
                      self.allocate, self.seek, self.sync]
        for operation in self.random.choices(operations, k=self.random.randint(1, 12)):
            self.history.append(operation.__name__)
            operation()

    def unmap(self) -> None:
        while self.mappings:
            self.mappings.pop().close()

    def run(self, turns: int) -> None:
        with contextlib.ExitStack() as stack:
            kept = {path: stack.enter_context(opened(path, os.O_RDWR)) for path in self.paths}
            stack.callback(self.unmap)
            stack.callback(self.others.close)
            for _ in range(turns):
                path = self.random.choice(self.paths)
                lock = self.random.choice([None, fcntl.flock, fcntl.lockf])
                self.history.append(f"--- {path}, {lock.__name__ if lock else 'open'}")
                if lock is None:
                    with opened(path, os.O_RDWR) as fd:
                        self.turn(path, fd)
                else:
                    lock(kept[path], fcntl.LOCK_EX)
                    self.turn(path, kept[path])
                    lock(kept[path], fcntl.LOCK_UN)
                self.others.close()
                if self.random.random() < 0.3:
                    self.unmap()
