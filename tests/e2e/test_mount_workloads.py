"""Unmodified programs on mounts: the namespace model, fio, git, rsync and SQLite."""

import contextlib
import os
import sqlite3
import subprocess
import sys

import pytest

from cluster import MIB, random_bytes
from daemon import ROOT
from mounts import write
from waiting import SLOW

pytestmark = pytest.mark.fuse

TRANSACTIONS = 20
WRITER = f"""
import sqlite3, sys
db = sqlite3.connect(sys.argv[1], timeout=600, isolation_level=None)
for number in range({TRANSACTIONS}):
    db.execute("BEGIN IMMEDIATE")
    (total,), = db.execute("SELECT count(*) FROM entries")
    db.execute("INSERT INTO entries VALUES (?, ?)", (total, sys.argv[1] * (number + 1) * 9))
    db.execute("COMMIT")
"""


def run(*argv, **options):
    done = subprocess.run(argv, capture_output=True, text=True, errors="replace",
                          timeout=100 * SLOW, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_the_namespace_model(mount, folder):
    program = os.path.join(folder, "mount_model")
    run("gcc", "-D_GNU_SOURCE", "-I", ROOT, "-o", program,
        os.path.join(ROOT, "tests", "e2e", "programs", "mount_model.c"), "-lcmocka")
    os.mkdir(mount / "top")
    os.chmod(mount / "top", 0o755)
    run(program, mount / "top", "600")


def test_fio_verifies_through_another_mount(mount, other_mount, folder):
    job = ["fio", "--name=job", "--size=3m", "--rw=randwrite", "--bsrange=4k-128k", "--randseed=1",
           "--verify=crc32c", "--verify_fatal=1", "--verify_state_save=0", "--fsync=16", "--thread"]
    run(*job, f"--filename={mount / 'f'}", cwd=folder)
    run(*job, f"--filename={other_mount / 'f'}", "--verify_only", cwd=folder)


def test_git_clone_gc_and_fsck(mount, other_mount, folder):
    def git(*args):
        return run("git", "-c", "user.name=test", "-c", "user.email=test@example.org", *args,
                   env={"PATH": os.environ["PATH"], "HOME": folder, "GIT_CONFIG_NOSYSTEM": "1"})

    git("config", "--global", "safe.directory", "*")  # a credential's uid may not be ours
    origin = os.path.join(folder, "origin")
    git("init", "--template=", origin)
    for version in range(2):
        for number in range(12):
            write(os.path.join(origin, str(number)), random_bytes(3000 * number + version, number))
        git("-C", origin, "add", ".")
        git("-C", origin, "commit", "-m", str(version))
    git("clone", "--template=", "--no-local", origin, mount / "clone")
    write(mount / "clone/new", b"data")
    git("-C", mount / "clone", "add", "new")
    git("-C", mount / "clone", "commit", "-m", "on the mount")
    git("-C", mount / "clone", "gc", "--prune=now")
    git("-C", other_mount / "clone", "fsck", "--full", "--strict")
    assert git("-C", other_mount / "clone", "status", "--porcelain") == ""


def test_rsync_there_and_back(cluster, mount, make_mount, folder):
    source, back = os.path.join(folder, "source"), os.path.join(folder, "back")
    os.makedirs(source + "/d/empty")
    write(source + "/d/file", random_bytes(200_000))
    write(source + "/sparse", bytes(MIB) + b"middle" + bytes(MIB))
    os.link(source + "/d/file", source + "/hard")
    os.symlink("d/file", source + "/soft")
    os.mkfifo(source + "/fifo")
    os.setxattr(source + "/hard", "user.colour", b"green")
    os.chmod(source + "/d", 0o2750)
    run("setfacl", "-m", "u:1234:rx,d:g:99:r", source + "/d")
    run("setfacl", "-m", "u:1234:rw", source + "/sparse")
    os.utime(source + "/sparse", ns=(0, 1_000_000_000_123_456_789))
    rsync = ("rsync", "-aHAXS", "--modify-window=-1")  # compares nanoseconds
    run(*rsync, source + "/", mount / "copy")
    run(*rsync, make_mount(cluster) / "copy/", back)
    assert run(*rsync, "-nic", "--delete", source + "/", back) == ""


def test_sqlite_written_from_two_mounts(cluster, mount, other_mount, make_mount):
    with contextlib.closing(sqlite3.connect(mount / "db")) as db:
        db.execute("CREATE TABLE entries (number INTEGER PRIMARY KEY, text TEXT UNIQUE)")
    writers = [subprocess.Popen([sys.executable, "-c", WRITER, each / "db"])
               for each in (mount, other_mount)]
    try:
        assert [writer.wait(100 * SLOW) for writer in writers] == [0, 0]
    finally:
        for writer in writers:
            writer.kill()
    with contextlib.closing(sqlite3.connect(make_mount(cluster) / "db")) as db:
        assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        assert db.execute("SELECT count(*) FROM entries").fetchall() == [(2 * TRANSACTIONS,)]
