"""What mirror, archives, replication and rollback each keep of a tree."""

import os

import pytest

from cluster import MIB, random_bytes
from pairs import NUMBERS, Pair, two_sides

pytestmark = pytest.mark.fuse
WAYS = ("mirror", "local archive", "direct archive", "replication", "rollback")


def stat(side, path):
    return side.files(path).lstat()


def policy(side, path, key):
    return [line.split()[:2] for line in side.ok("policy", "get", path).lines if key in line]


# The columns are those of WAYS; x: it is kept.
KEPT = {
    "bytes": ("xxxxx", lambda side, top: side.get_bytes(f"{top}/d/f")),
    "holes": ("xxxxx", lambda side, top: stat(side, f"{top}/d/sparse").st_blocks),
    "mode": ("xxxxx", lambda side, top: stat(side, f"{top}/d/f").st_mode),
    "owner": ("-xxxx", lambda side, top: stat(side, f"{top}/d/f")[4:6]),
    "mtime": ("xxxxx", lambda side, top: stat(side, f"{top}/d/f").st_mtime_ns),
    "directory's mtime": ("xxxxx", lambda side, top: stat(side, f"{top}/d").st_mtime_ns),
    "ACL": ("xxxxx", lambda side, top: "1000" in side.ok("getfacl", f"{top}/d/f").text),
    "xattr": ("xxxxx", lambda side, top: os.getxattr(side.files(f"{top}/d/f"), "user.a")),
    "hard link": ("xxxxx", lambda side, top: side.files(f"{top}/d/f").samefile(
        side.files(f"{top}/d/second"))),
    "symbolic link": ("xxxxx", lambda side, top: side.files(f"{top}/d/link").readlink()),
    "FIFO": ("xxxxx", lambda side, top: side.files(f"{top}/d/fifo").is_fifo()),
    "goal": ("xxxxx", lambda side, top: side.json("stat", f"{top}/d/f")["goal"]),
    "chunk size": ("xxxxx", lambda side, top: side.json("stat", f"{top}/d/f")["chunk_size"]),
    "legal hold": ("-xxxx", lambda side, top: side.json("retention", "get", f"{top}/held")[
        "legal_hold"]),
    "quota": ("-xxxx", lambda side, top: policy(side, f"{top}/limited", "quota_files")),
    "racks": ("-xx-x", lambda side, top: policy(side, f"{top}/limited", "racks")),
}


@pytest.fixture(scope="module")
def sides():
    with two_sides(servers=2) as both:
        yield both


def fill(side, top):
    side.ok("mkdir", "-p", f"{top}/d", f"{top}/limited")
    side.ok("policy", "set", "--force", f"{top}/limited", "quota_files=50", "racks=2")
    side.put_bytes(random_bytes(100000), f"{top}/d/f", "--chunk-size", "1M")
    side.ok("setgoal", "3", f"{top}/d/f")
    side.put_bytes(b"held", f"{top}/held")
    side.ok("retention", "set", f"{top}/held", "legal_hold=on")
    folder = side.files(f"{top}/d")
    with open(folder / "sparse", "wb") as file:
        os.pwrite(file.fileno(), b"data", 200 * MIB)
    os.link(folder / "f", folder / "second")
    os.symlink("f", folder / "link")
    os.mkfifo(folder / "fifo")
    os.setxattr(folder / "f", "user.a", b"value")
    os.chown(folder / "f", 1234, 99)
    os.chmod(folder / "f", 0o640)
    side.ok("setfacl", "u:1000:r", f"{top}/d/f")
    for path in folder / "f", folder:
        os.utime(path, ns=(1, 1234567891))


def copy(way, a, b, top, archive):
    """Returns the side that has the result."""
    there = ["--target-credential", b.admin, f"gfs:{top}", f"gfs://{b.master.addr}{top}"]
    if way == "mirror":
        a.ok("mirror", *there)
    elif way == "direct archive":
        a.ok("mirror", "--archive", *there)
    elif way == "local archive":
        a.ok("mirror", "--archive", f"gfs:{top}", archive)
        b.ok("mirror", "--archive", archive, f"gfs:{top}")
    elif way == "replication":
        Pair((a, b), top).start().end()
    else:
        a.ok("snapshots", "create", top, "before")
        a.ok("rm", "-r", "--now", f"{top}/d")
        a.ok("snapshots", "rollback", top, "before")
        return a
    return b


@pytest.mark.parametrize("way", WAYS)
def test_what_is_kept(sides, way, tmp_path):
    a, b = sides
    top = f"/t{next(NUMBERS)}"
    fill(a, top)
    before = {name: read(a, top) for name, (_, read) in KEPT.items()}
    side = copy(way, a, b, top, tmp_path / "archive")
    assert ({name for name, (_, read) in KEPT.items() if read(side, top) == before[name]}
            == {name for name, (row, _) in KEPT.items() if row[WAYS.index(way)] == "x"})
