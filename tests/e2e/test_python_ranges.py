"""No integer is truncated on its way into libgfs."""

import os
import sys

import pytest

from daemon import ROOT

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

# Each takes a number that would be 0 after truncation.
CALLS = {
    "pwrite": lambda fs, file, n: file.pwrite(b"XXXX", n),
    "pread offset": lambda fs, file, n: file.pread(4, n),
    "pread size": lambda fs, file, n: file.pread(n + 4, 0),
    "pread_many offset": lambda fs, file, n: file.pread_many([n], [4]),
    "pread_many size": lambda fs, file, n: file.pread_many([0], [n + 4]),
    "seek": lambda fs, file, n: file.seek(n),
    "truncate a file": lambda fs, file, n: file.truncate(n),
    "records": lambda fs, file, n: list(file.records(n)),
    "wait": lambda fs, file, n: file.wait(n, 10),
    "wait timeout": lambda fs, file, n: file.wait(0, n + 10),
    "truncate": lambda fs, file, n: fs.truncate("/f", n),
    "chmod": lambda fs, file, n: fs.chmod("/f", n + 0o777),
    "chown": lambda fs, file, n: fs.chown("/f", n),
    "chown group": lambda fs, file, n: fs.chown("/f", -1, n),
    "set_goal": lambda fs, file, n: fs.set_goal("/f", n + 1),
    "set_mtime": lambda fs, file, n: fs.set_mtime("/f", n + 1),
    "mkdir": lambda fs, file, n: fs.mkdir("/d", n + 0o777),
    "create": lambda fs, file, n: fs.write("/f", b"", goal=n + 1),
    "create_many": lambda fs, file, n: fs.create_many(["/g"], goal=n + 1),
    "flags": lambda fs, file, n: fs.open_raw("/f", n + 1),
    "access": lambda fs, file, n: fs.access("/f", n),
    "access groups": lambda fs, file, n: fs.access("/f", 1, (n,)),
    "policy": lambda fs, file, n: fs.set_policy("/", trash_s=n),
    "events": lambda fs, file, n: list(fs.events(n)),
    "maintenance": lambda fs, file, n: fs.maintenance("any", n + 1),
    "connect": lambda fs, file, n: gfs.connect(fs.master, timeout_ms=n + 1),
}


@pytest.fixture
def fs(cluster):
    with gfs.connect(cluster.master.addr) as client:
        client.write("/f", b"precious")
        yield client


def test_integers_out_of_range_are_refused(fs):
    before = fs.stat("/f")
    with fs.open_raw("/f", gfs.OpenFlags.READ | gfs.OpenFlags.WRITE) as file:
        for name, call in CALLS.items():
            for number in (2**64, -2**64):
                with pytest.raises(ValueError, match="out of range|negative"):
                    call(fs, file, number)
                    pytest.fail(f"{name} took {number}")
        with pytest.raises(OverflowError):
            fs.chown("/f", 2**32)
        assert file.read() == b"precious"
    assert fs.stat("/f") == before and fs.listdir("/") == ["f"]


def test_the_end_of_a_write_does_not_wrap(fs):
    with pytest.raises(OSError), fs.open_raw("/f", gfs.OpenFlags.WRITE) as file:
        file.pwrite(b"XXXX", 2**64 - 2)
    assert fs.read("/f") == b"precious"


def test_strings_with_a_nul_byte_are_refused(fs):
    for call in (lambda: fs.drain("127.0.0.1\0"), lambda: fs.set_policy("/", label="a\0b"),
                 lambda: fs.whatif(["a\0"]), lambda: gfs.connect(fs.master, rack="a\0b")):
        with pytest.raises(ValueError, match="NUL"):
            call()
