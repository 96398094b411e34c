"""gfs-mount -o cache_dir and gfsctl warmup."""

import ctypes
import fcntl
import glob
import json
import os
import re
import shutil
import signal
import stat
import subprocess
import sys
import types

import pytest

from cluster import random_bytes
from daemon import BIN
from mounts import is_mounted, read, write
from test_disk_hangs import frozen_disk  # noqa: F401
from test_http import metrics
from test_mount_restart import upgrade
from waiting import wait_until

pytestmark = pytest.mark.fuse

MIB = 1 << 20
DATA = random_bytes(3 * MIB + 70001)
SHORT_LEASES = ["--lease-ms", "1000", "--lease-margin-ms", "100"]
PYTHON = os.path.join(os.path.dirname(__file__), "..", "..", "python")


@pytest.fixture
def cache(folder):
    return os.path.join(folder, "disk", "cache")


@pytest.fixture
def cached(make_mount, cache):
    def make(cluster, size="64M", where=cache, more=""):
        return make_mount(cluster, "-o",
                          f"cache_dir={where},cache_size={size},http=127.0.0.1:0{more}")
    return make


def metric(mount, name):
    addr = re.search(r"http on (\S+)", read(mount.log_path).decode())[1]
    found = metrics(types.SimpleNamespace(http=lambda: addr))
    return found[f"gfs_mount_{name}"][""]


def received(mount):
    return metric(mount, "received_bytes_total")


def blocks(cache):
    return sorted(glob.glob(f"{cache}/gfs-cache-*/??/" + "?" * 32))


def reread(path):
    """Past the kernel's pages."""
    with open(path, "rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return file.read()


def read_from_cache(mount, name):
    """received() cannot show that: the second reply to an earlier, hedged read may still come."""
    hits, misses = (metric(mount, f"cache_{kind}_bytes_total") for kind in ("hit", "miss"))
    data = reread(mount / name)
    assert metric(mount, "cache_hit_bytes_total") >= hits + len(data)
    assert metric(mount, "cache_miss_bytes_total") == misses
    return data


def warmup(cluster, *paths):
    return json.loads(cluster.ok("--json", "warmup", *paths).out)


def test_a_second_pass_after_a_remount_reads_nothing_from_chunkservers(cluster, cached, cache):
    cluster.put_bytes(DATA, "/put", "--chunk-size", "2M")
    first = cached(cluster)
    write(first / "small", b"small")
    with open(first / "sparse", "wb") as file:
        file.write(b"x")
        file.truncate(2 * MIB)
    files = {"put": DATA, "small": b"small", "sparse": b"x".ljust(2 * MIB, b"\0")}
    assert first.finish() == 0
    second = cached(cluster)
    assert all(read(second / name) == data for name, data in files.items())
    assert second.finish() == 0
    cluster.master.restart()
    cluster.wait_servers_up(3)
    third = cached(cluster)
    assert all(read(third / name) == data for name, data in files.items())
    with open(os.open(third / "put", os.O_RDONLY | os.O_DIRECT), "rb", buffering=0) as file:
        for offset in 1, 65535, 2 * MIB - 5, len(DATA) - 7:
            assert os.pread(file.fileno(), 100000, offset) == DATA[offset:offset + 100000]
    assert received(third) == 0 and metric(third, "cache_hit_bytes_total") > len(DATA)
    own = glob.glob(f"{cache}/gfs-cache-*/**", recursive=True)
    assert {stat.S_IMODE(os.stat(path).st_mode) for path in own} == {0o600, 0o700}


def test_warmup_fills_the_cache_for_other_mounts_and_later_daemons(cluster, cached, mount):
    cluster.ok("mkdir", "-p", "/set/sub")
    cluster.put_bytes(DATA * 6, "/set/large")
    cluster.put_bytes(b"small", "/set/sub/small")
    one, other = cached(cluster), cached(cluster)
    os.symlink("/dev/zero", one / "set/link")
    os.mkfifo(one / "set/fifo")
    os.link(one / "set/large", one / "set/sub/again")
    size = 6 * len(DATA) + 5
    assert warmup(cluster, one / "set") == {"files": 2, "bytes": size, "fetched_bytes": size}
    assert warmup(cluster, other / "set")["fetched_bytes"] == 0
    upgrade(one)
    other.may_crash = True
    os.kill(other.daemon_pid(), signal.SIGKILL)
    for each in one, other:
        assert read(each / "set/large") == DATA * 6 and read(each / "set/sub/small") == b"small"
        assert received(each) == 0
    for path, why in ((mount / "set", "cache_dir"), (one / "none", "No such file"),
                      (cached(cluster, "4M") / "set/large", "exceeds cache_size")):
        assert why in cluster.fails("warmup", path).err


def test_warmup_counts_small_files_as_the_cache_does(cluster, cached):
    mount = cached(cluster, "4M")
    cluster.ok("mkdir", "/0")
    cluster.put_bytes(b"small", "/0/0")
    for level in range(11):
        cluster.ok("snapshot", "/0", f"/copy{level}")
        cluster.ok("mv", f"/copy{level}", "/0")
    assert "exceeds cache_size" in cluster.fails("warmup", mount / "0").err


@pytest.mark.root
def test_warmup_fails_if_the_disk_is_smaller_than_the_data(cluster, small_disk, cached):
    cluster.put_bytes(DATA * 6, "/f")
    mount = cached(cluster, where=small_disk("5m"))
    assert "full" in cluster.fails("warmup", mount / "f").err


def overwrite(path):
    with open(path, "r+b") as file:
        os.pwrite(file.fileno(), b"changed", MIB + 3)


def punch(path):
    with open(path, "r+b") as file:
        assert ctypes.CDLL(None).fallocate(file.fileno(), 3, ctypes.c_long(100),
                                           ctypes.c_long(2 * MIB + 5)) == 0


def shrink_and_grow(path):
    os.truncate(path, MIB // 2)
    os.truncate(path, len(DATA))


def append(path):
    with open(path, "ab") as file:
        file.write(b"more")


def overwrite_with_the_old_mtime(path):
    before = os.stat(path)
    overwrite(path)
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def test_no_change_is_hidden(cluster, cached, other_mount):
    mount = cached(cluster)
    for writer in mount, other_mount:
        for change in overwrite, punch, shrink_and_grow, append, overwrite_with_the_old_mtime:
            cluster.put_bytes(DATA, "/f", "--force", "--chunk-size", "1M")
            with open(mount / "f", "rb") as held:
                warmup(cluster, mount / "f")
                assert held.read() == DATA
                change(writer / "f")
                assert reread(mount / "f") == cluster.get_bytes("/f") != DATA, change
    cluster.ok("snapshot", "/f", "/copy")
    before = reread(mount / "copy")
    punch(other_mount / "f")
    assert reread(mount / "copy") == before != reread(mount / "f")


def test_writers_come_and_go_on_a_mount_that_keeps_reading(cluster, cached, other_mount):
    write(other_mount / "f", DATA)
    mount = cached(cluster)

    def is_cached(expected):
        hits = metric(mount, "cache_hit_bytes_total")
        assert reread(mount / "f") == expected
        return metric(mount, "cache_hit_bytes_total") >= hits + len(DATA)

    with open(other_mount / "f", "rb"):
        for letter in b"a", b"b":
            with open(other_mount / "f", "r+b") as file:
                file.write(letter * 10)
            wait_until(lambda: is_cached(letter * 10 + DATA[10:]), "the closed file is cached")


def test_unsynced_writes_of_the_mount_are_read(cluster, cached):
    cluster.put_bytes(DATA, "/f")
    mount = cached(cluster)
    warmup(cluster, mount / "f")
    with open(os.open(mount / "f", os.O_RDWR | os.O_DIRECT), "r+b", buffering=0) as file:
        for round_ in range(6):
            data = bytes([round_]) * MIB
            os.pwrite(file.fileno(), data, 0)
            if round_ % 2:
                os.fsync(file.fileno())
            assert os.pread(file.fileno(), 2 * MIB, 0) == data + DATA[MIB:2 * MIB]


WRITER = """
import sys, gfs
fs = gfs.connect(sys.argv[1])
file = fs.open("/f", "r+b", buffering=0)
for line in sys.stdin:
    file.seek(0)
    for _ in range(3):
        file.write(line[0].encode() * (1 << 20))
    print(flush=True)
"""


def test_a_writer_that_never_commits_leaves_nothing_stale(make_cluster, cached):
    cluster = make_cluster()
    cluster.put_bytes(DATA, "/f")
    mount = cached(cluster)
    warmup(cluster, mount / "f")
    env = dict(os.environ, PYTHONPATH=PYTHON,
               GFS_LIBRARY=os.path.join(BIN, "..", "lib", "libgfs.so"))
    if "address" in os.environ.get("SANITIZE", ""):
        env["LD_PRELOAD"] = subprocess.getoutput("cc -print-file-name=libasan.so")
    with subprocess.Popen([sys.executable, "-B", "-c", WRITER, cluster.master.addr], env=env,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as writer:
        try:
            for letter in b"a", b"b":
                writer.stdin.write(letter + b"\n")
                assert writer.stdout.readline() == b"\n"
                wait_until(lambda: cluster.get_bytes("/f")[:MIB] == letter * MIB, "it has arrived")
                assert reread(mount / "f")[:MIB] == letter * MIB
        finally:
            writer.kill()
    assert metric(mount, "cache_written_bytes_total") == len(DATA)


def test_records_are_cached_once_their_lease_has_ended(make_cluster, cached):
    cluster = make_cluster(master_options=SHORT_LEASES)
    mount = cached(cluster)
    for record in b"one", b"two":
        cluster.ok("append", "/log", stdin=record)
        assert warmup(cluster, mount / "log")["fetched_bytes"] > 0
        assert record in read_from_cache(mount, "log")


def test_data_that_requires_encryption_is_not_cached(make_cluster, cached, cache, folder):
    key = os.path.join(folder, "key")
    write(key, b"ab" * 32)
    os.chmod(key, 0o600)
    cluster = make_cluster(server_options=["--data-key", key])
    cluster.ok("mkdir", "/secret")
    cluster.ok("policy", "set", "/secret", "label=encrypted")
    cluster.put_bytes(DATA, "/secret/made")
    cluster.put_bytes(DATA, "/moved")
    cluster.ok("mv", "/moved", "/secret/moved")
    cluster.ok("mv", "/secret/made", "/made")
    mount = cached(cluster)
    for name in "made", "secret/moved":
        assert read(mount / name) == DATA
        assert "requires encryption" in cluster.fails("warmup", mount / name).err
    assert mount.finish() == 0 and blocks(cache) == []


def test_a_scan_larger_than_the_cache_gets_hits_and_keeps_other_files(cluster, cached, cache):
    data = random_bytes(16 * MIB)
    cluster.put_bytes(data, "/f")
    first = cached(cluster, "8 MiB")
    own = wait_until(lambda: glob.glob(f"{cache}/gfs-cache-*"), "it has its directory")[0]
    os.makedirs(f"{own}/00", exist_ok=True)
    others = [f"{cache}/{'0' * 32}", f"{own}/notes", f"{own}/00/notes"]
    for path in others:
        write(path, b"mine")
        os.utime(path, (1, 1))
    assert read(first / "f") == data and first.finish() == 0
    for _ in range(2):
        mount = cached(cluster, "8M")
        assert read(mount / "f") == data
        assert metric(mount, "cache_hit_bytes_total") >= 4 * MIB
        assert mount.finish() == 0
        assert sum(map(os.path.getsize, blocks(cache))) <= 8 * MIB
    smaller = cached(cluster, "4M")
    wait_until(lambda: 0 < metric(smaller, "cache_used_bytes") <= 4 * MIB and
               len(blocks(cache)) <= 4, "it has shrunk")
    assert all(read(path) == b"mine" for path in others)


def test_a_damaged_or_removed_cache_is_filled_again(cluster, cached, cache):
    data = random_bytes(5 * MIB)
    cluster.put_bytes(data, "/f")
    mount = cached(cluster)
    warmup(cluster, mount / "f")
    flipped, torn, zeroed, misplaced, intact = blocks(cache)
    with open(flipped, "r+b") as file:
        os.pwrite(file.fileno(), b"garbage", 70000)
    os.truncate(torn, 100000)
    write(zeroed, bytes(os.path.getsize(zeroed)))
    shutil.copy(intact, misplaced)
    assert reread(mount / "f") == data and metric(mount, "cache_damaged_total") >= 2
    # Wrong sizes in the state can evict a block, which would then not count as damaged.
    write(glob.glob(f"{cache}/*/state")[0], random_bytes(10000))
    os.truncate(intact, 100000)
    assert reread(mount / "f") == data
    for is_removed in False, True:
        warmup(cluster, mount / "f")
        if is_removed:
            shutil.rmtree(cache)
            assert warmup(cluster, mount / "f")["fetched_bytes"] == len(data)
        assert read_from_cache(mount, "f") == data


def test_a_cache_that_hangs_holds_up_neither_reads_nor_the_unmount(cluster, cached, cache):
    cluster.put_bytes(DATA, "/f")
    cluster.put_bytes(DATA, "/g")
    mount = cached(cluster)
    warmup(cluster, mount / "f")
    for path in blocks(cache):
        os.unlink(path)
        os.mkfifo(path)
    with open(glob.glob(f"{cache}/*/state")[0], "rb") as state:
        fcntl.flock(state, fcntl.LOCK_EX)
        assert read(mount / "g") == read(mount / "f") == DATA
        assert metric(mount, "cache_bypassed") == 1 and "event=cache_bypassed" in mount.log()
        assert mount.finish() == 0


@pytest.mark.root
def test_a_frozen_disk_holds_up_neither_an_upgrade_nor_the_unmount(
        frozen_disk, cluster, cached):  # noqa: F811
    where, freeze = frozen_disk
    cluster.put_bytes(DATA, "/f")
    mount = cached(cluster, where=where)
    warmup(cluster, mount / "f")
    freeze(True)
    try:
        assert read(mount / "f") == DATA
        upgrade(mount)
        assert reread(mount / "f") == DATA
        subprocess.run(["umount", mount.path], check=True)
        assert not is_mounted(mount.path)
    finally:
        freeze(False)
    assert mount.finish() == 0


@pytest.mark.root
def test_a_full_disk_keeps_some_space_and_fails_no_read(cluster, small_disk, cached):
    disk = small_disk("3m")
    cluster.put_bytes(DATA * 2, "/f")
    write(f"{disk}/other", bytes(3 * MIB))
    mount = cached(cluster, where=disk)
    assert read(mount / "f") == DATA * 2
    assert "full" in cluster.fails("warmup", mount / "f").err
    os.unlink(f"{disk}/other")
    assert reread(mount / "f") == DATA * 2 and mount.finish() == 0
    assert blocks(disk) and shutil.disk_usage(disk).free >= 3 * MIB // 20


def test_mistakes_are_refused(cluster, mount, folder):
    point = os.path.join(folder, "point")
    os.mkdir(point)
    os.symlink(point, f"{folder}/link")
    write(f"{folder}/file", b"")
    os.makedirs(f"{folder}/open/gfs-cache-{os.geteuid()}")
    os.chmod(f"{folder}/open/gfs-cache-{os.geteuid()}", 0o755)
    for options, status, why in (
            ("cache_size=1G", 2, "cache_dir"), ("cache_dir=~/cache", 2, "absolute"),
            (f"cache_dir={folder},cache_size=10240", 2, "at least 4M"),
            (f"cache_dir={folder},cache_size=10 gigs", 2, "10GiB"),
            (f"cache_dir={point}/a/b", 1, "outside the mount"),
            (f"cache_dir={folder}/link/a", 1, "outside the mount"),
            (f"cache_dir={mount.path}", 1, "local disk"),
            (f"cache_dir={folder}/file", 1, "Not a directory"),
            (f"cache_dir={folder}/open", 1, "mode 700")):
        done = subprocess.run([os.path.join(BIN, "gfs-mount"), "--master", cluster.master.addr,
                               "-f", "-o", options, point], capture_output=True, text=True,
                              timeout=30, check=False)
        assert done.returncode == status and why in done.stderr, (options, done.stderr)
    assert os.listdir(point) == []
