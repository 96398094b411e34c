"""Reads and writes a file in every way. Each byte tells its offset, and none is 0.

As a program it is a reader: PATH NICENESS WAY... It stops at the end of its standard input.
"""

import mmap
import os
import random
import select
import sys

SIZE_MAX = 1 << 20
TAIL = 3 * mmap.PAGESIZE
PERIOD = 127
VERSIONS = [bytes(first + at % PERIOD for at in range(SIZE_MAX + TAIL))
            for first in (1, 1 + PERIOD)]
TO_FIRST = bytes([0, *range(1, PERIOD + 1), *range(1, PERIOD + 1), 0])


def by_read(fd, offset):
    return os.pread(fd, TAIL, offset)


def by_sendfile(fd, offset):
    with open(os.memfd_create("copy"), "rb") as copy:
        return os.pread(copy.fileno(), os.sendfile(copy.fileno(), fd, offset, TAIL), 0)


def by_splice(fd, offset):
    out, into = os.pipe()
    with open(out, "rb") as pipe:
        os.splice(fd, into, TAIL, offset)
        os.close(into)
        return pipe.read()


def by_mmap(fd, offset):
    with mmap.mmap(fd, os.fstat(fd).st_size, prot=mmap.PROT_READ) as pages:
        return pages[offset:offset + TAIL]


def by_open(fd, offset):
    with open(f"/proc/self/fd/{fd}", "rb", buffering=0) as file:
        return by_read(file.fileno(), offset)


def by_direct_open(fd, offset):
    direct = os.open(f"/proc/self/fd/{fd}", os.O_RDWR | os.O_DIRECT)
    with open(direct, "rb", buffering=0), mmap.mmap(-1, TAIL) as block:
        return block[:os.preadv(direct, [block], offset)]


def read_until_stopped(path, ways):
    fd, chance, count = os.open(path, os.O_RDONLY), random.Random(os.getpid()), 0
    print(flush=True)
    while count == 0 or not select.select([sys.stdin], [], [], 0)[0]:
        way, size = chance.choice(ways), os.fstat(fd).st_size
        offset = max(0, size - chance.randrange(TAIL))
        data = globals()[way](fd, offset).translate(TO_FIRST)
        wrong = [offset + at for at, byte in enumerate(data) if byte != VERSIONS[0][offset + at]] \
            if data != VERSIONS[0][offset:offset + len(data)] else []
        assert not wrong, f"{way}: {len(wrong)} wrong bytes from {wrong[0]}, at the size {size}"
        count += 1


def write_once(chance, path, size, truncates):
    """Leaves no hole, and returns the new size."""
    way = chance.choice(["append", "extend", "direct", "overwrite", "map", "truncate"])
    flags = {"append": os.O_WRONLY | os.O_APPEND, "direct": os.O_WRONLY | os.O_DIRECT}
    offset = size if way in ("append", "extend", "direct") else chance.randrange(1, size)
    data = chance.choice(VERSIONS)[offset:min(offset + chance.choice([1, 99, 5000]), SIZE_MAX)]
    with open(os.open(path, flags.get(way, os.O_RDWR)), "wb", buffering=0) as file:
        if way == "truncate" and truncates:
            return file.truncate(offset + 1)
        if way == "map":
            with mmap.mmap(file.fileno(), size) as pages:
                pages[offset] = data[0]
            return size
        return max(size, offset + os.pwrite(file.fileno(), data, offset))


if __name__ == "__main__":
    os.nice(int(sys.argv[2]))
    read_until_stopped(sys.argv[1], sys.argv[3:])
