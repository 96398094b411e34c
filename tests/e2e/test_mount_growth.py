"""gfs-mount: the calls that use the kernel's size of a growing file without asking for it."""

import os
import subprocess
import sys

import pytest

from data_model import opened
from mounts import write
from waiting import SLOW, wait_until

pytestmark = pytest.mark.fuse

MAP_WHILE_GROWING = """
import mmap, os, sys, time
written, mapped, end = sys.argv[1], sys.argv[2], time.time() + 4
fd = os.open(written, os.O_WRONLY | os.O_CREAT)
os.write(fd, b"x")
os.fsync(fd)
for flags in [os.O_RDONLY, os.O_RDONLY, os.O_RDWR | os.O_APPEND] * 2:
    if os.fork() == 0:
        fd = os.open(mapped, flags)
        while time.time() < end:
            size = os.fstat(fd).st_size
            with mmap.mmap(fd, size, prot=mmap.PROT_READ) as pages:
                pages[size - 1]
        os._exit(0)
while time.time() < end:
    os.write(fd, b"x" * 4096)
    os.fsync(fd)
print([os.wait()[1] for _ in range(6)])
"""


@pytest.mark.parametrize("reader", ["mount", "other_mount"])
def test_a_file_can_be_mapped_up_to_the_size_that_fstat_shows(request, mount, reader):
    paths = mount / "f", request.getfixturevalue(reader) / "f"
    done = subprocess.run([sys.executable, "-c", MAP_WHILE_GROWING, *paths], capture_output=True,
                          text=True, timeout=120 * SLOW)
    assert (done.stdout, done.stderr) == ("[0, 0, 0, 0, 0, 0]\n", "")


@pytest.mark.parametrize("call", ["sendfile", "splice", "copy_file_range"])
def test_an_open_file_grows_for_calls_that_do_not_ask(mount, other_mount, call):
    write(mount / "log", b"x" * 100)
    out, into = os.pipe()
    with opened(other_mount / "log", os.O_RDONLY) as log, \
            opened(other_mount / "copy", os.O_RDWR | os.O_CREAT) as copy:
        def follow(offset):
            if call == "copy_file_range":
                return os.pread(copy, os.copy_file_range(log, copy, 20000, offset, 0), 0)
            count = os.sendfile(into, log, offset, 20000) if call == "sendfile" else \
                os.splice(log, into, 20000, offset)
            return os.read(out, count) if count else b""

        assert follow(0) == b"x" * 100
        for offset, added in (100, b"y" * 10000), (10100, b"z"):
            with open(mount / "log", "ab") as file:
                file.write(added)
            assert wait_until(lambda: follow(offset), "the file has grown") == added
    os.close(out)
    os.close(into)
