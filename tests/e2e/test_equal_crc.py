"""Different data with the same CRC-32C is never taken for the same data."""

import hashlib
import os
import struct
import subprocess
import sys

import pytest

from cluster import BLOCK, MIB, random_bytes
from daemon import ROOT
from self_checksummed import record
from test_copy_safety import read, run_paused, write

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402
from gfs.fsspec import GFSFileSystem  # noqa: E402

OLD, NEW = (record(label * 1020) + random_bytes(2 * MIB + 5) for label in (b"o", b"n"))


@pytest.fixture(autouse=True)
def in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def test_mirror_in_both_directions(cluster):
    write("source/f", OLD)
    cluster.ok("mirror", "source", "gfs:/t")
    cluster.ok("mirror", "gfs:/t", "back")
    crc = cluster.json("checksum", "/t/f")
    for data, options in ((NEW, []), (OLD, ["--checksum"])):
        write("source/f", data)
        os.utime("source/f", (1000, 1000))
        cluster.ok("mirror", *options, "source", "gfs:/t")
        cluster.ok("mirror", *options, "gfs:/t", "back")
        assert cluster.json("checksum", "/t/f") == crc
        assert cluster.get_bytes("/t/f") == data and read("back/f") == data


def test_link_targets(cluster):
    os.mkdir("source")
    for target in (record(b"old"), record(b"new")):
        os.symlink(target, "link")
        os.rename("link", "source/link")
        cluster.ok("mirror", "source", "gfs:/t")
        cluster.ok("mirror", "gfs:/t", "back")
        assert os.readlink(b"back/link") == target


def test_a_part_of_an_older_version_is_not_continued(cluster):
    write("f", NEW)
    cluster.put_bytes(OLD[:MIB], "/.f.gfspart")
    cluster.ok("put", "--resume", "f", "/")
    assert cluster.get_bytes("/f") == NEW
    write(".back.gfspart", OLD[:MIB])
    cluster.ok("get", "--resume", "/f", "back")
    assert read("back") == NEW


def test_a_source_that_changes_behind_the_reader(cluster):
    def rewrite():
        with open("f", "r+b") as file:
            file.write(NEW[:1024])
        os.utime("f", (1, 1))

    write("f", OLD + bytes(3 * MIB))
    os.utime("f", (1, 1))
    err, code = run_paused(cluster, ["put", "f", "/f"], "read", os.path.abspath("f"), rewrite)
    assert code == 1 and "changed while" in err


def test_sha256_is_that_of_sha256sum(cluster):
    names = ["plain", "empty", "back\\slash", "new\nline"]
    for name in names:
        write(f"d/{name}", b"" if name == "empty" else OLD)
    here = os.path.abspath("d")
    cluster.ok("mirror", "d", f"gfs:{here}/")
    paths = [f"{here}/{name}" for name in names]
    expected = subprocess.check_output(["sha256sum", *paths])
    assert cluster.ok("checksum", "--sha256", *paths).out == expected
    assert cluster.json("checksum", "--sha256", paths[0]) == \
        {"path": paths[0], "sha256": hashlib.sha256(OLD).hexdigest(), "size": len(OLD)}
    cluster.fails("checksum", "--sha256", here)


def fingerprint(data):
    """As gfs.h defines it."""
    chain = bytes(32)
    for at in range(0, len(data) + 1, BLOCK):
        block = data[at:at + BLOCK]
        if block != bytes(BLOCK):
            end = struct.pack("<Q", at + len(block))
            chain = hashlib.sha256(chain + end + hashlib.sha256(block).digest()).digest()
    return chain


def test_fingerprints_depend_only_on_the_bytes(cluster):
    os.mkdir("d")
    layouts = [([], 0), ([0], 9), ([0], BLOCK), ([BLOCK - 4], 2 * BLOCK), ([], 3 * MIB),
               ([5, 3 * BLOCK, MIB - 4, 3 * MIB + 70_000], 5 * MIB + 1)]
    for number, (offsets, size) in enumerate(layouts):
        with open(f"d/{number}", "wb") as file:
            for offset in offsets:
                file.seek(offset)
                file.write(b"some data")
            file.truncate(size)
    cluster.ok("put", "-r", "--chunk-size", "1M", "d", "/d")
    assert cluster.json("mirror", "--checksum", "d", "gfs:/d")["unchanged"] == len(layouts)
    with gfs.connect(cluster.master.addr) as client:
        for name in os.listdir("d"):
            data = read(f"d/{name}")
            cluster.put_bytes(data, f"/{name}")
            assert client.fingerprint(f"/d/{name}") == fingerprint(data)
            assert client.fingerprint(f"/{name}") == fingerprint(data)
    fs = GFSFileSystem(master=cluster.master.addr, skip_instance_cache=True)
    fs.pipe({"/old": OLD, "/new": NEW})
    assert fs.ukey("/old") != fs.ukey("/new") and fs.checksum("/old") != fs.checksum("/new")
    fs.client.close()
