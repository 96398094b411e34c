"""An archive stays usable when it is damaged or copied, and only a real one counts as a backup."""

import os
import shutil
import stat
import subprocess
from pathlib import Path

import pytest

from archives import Route
from cluster import MIB
from test_archive import DATA, local, route, sites  # noqa: F401
from waiting import SLOW, wait_until


def test_a_damaged_manifest_costs_only_what_both_copies_have_lost(local):  # noqa: F811
    a, top = local.a, local.top
    manifest = Path(local.local, ".gfs-archive/manifest")
    for name in ("first", "second"):
        a.fs.mkdir(f"{top}/{name}")
        a.fs.write(f"{top}/{name}/in-{name}", b"data")
    damages = [lambda data: data[:-1], lambda data: data.replace(b"in-first", b"in-f1rst")]
    for number, damage in enumerate(damages):
        a.ok(*local.command)
        manifest.write_bytes(damage(manifest.read_bytes()))
        assert "its copy is used" in a.ok("mirror", "-a", local.local, f"gfs:{top}-{number}").err
        assert a.inventory(f"{top}-{number}") == a.inventory(top)
    manifest.with_suffix(".copy").write_bytes(manifest.read_bytes())
    done = a.ctl("mirror", "-a", local.local, f"gfs:{top}-rest")
    assert done.code == 1 and "first: its entries are not restored" in done.err, done
    assert a.fs.read(f"{top}-rest/second/in-second") == b"data"


def test_the_copy_replaces_a_missing_manifest(local):  # noqa: F811
    a, top = local.a, local.top
    a.fs.write(f"{top}/f", b"data")
    a.ok(*local.command)
    Path(local.local, ".gfs-archive/manifest").unlink()
    assert "its copy is used" in a.ok("mirror", "-a", local.local, f"gfs:{top}-restored").err
    assert a.fs.read(f"{top}-restored/f") == b"data"
    a.ok(*local.command)
    assert Path(local.local, ".gfs-archive/manifest").exists()


def test_links_without_a_valid_target_do_not_fail_a_restore(route):  # noqa: F811
    """A program can leave one half made, and a rebuild of the metadata can lose a target."""
    broken = {"empty": b"", "zeros": bytes(5), "long": b"x" * 4096, "longer": b"x" * 5000}
    for name, target in {**broken, "good": b"x" * 4095}.items():
        route.a.fs.write(f"{route.top}/{name}", target, permissions=stat.S_IFLNK | 0o777)
    for _ in range(2):
        done = route.a.ok(*route.command)
        if not route.is_direct:
            done = route.b.ok("mirror", "-a", "--force", route.local, f"gfs:{route.top}")
        assert all(f"/{name} is not copied" in done.err for name in broken), done
        assert route.b.fs.listdir(route.top) == ["good"]


def test_a_restore_blocks_a_backup_into_its_own_directory_only(local):  # noqa: F811
    a, top = local.a, local.top
    a.fs.write(f"{top}/f", DATA)
    a.ok(*local.command)
    monday = f"{local.local}-monday"
    subprocess.run(["cp", "-al", local.local, monday], check=True)
    with a.popen("mirror", "-a", "--bwlimit", "1K", monday, f"gfs:{top}-restored") as restore:
        try:
            wait_until(lambda: a.exists(f"{top}-restored"), "the restore has begun")
            a.ok(*local.command)
            assert "is using it" in a.fails("mirror", "-a", f"gfs:{top}", monday).err
        finally:
            restore.kill()


def test_a_copy_within_the_cluster_is_no_backup(local):  # noqa: F811
    a = local.a

    def recorded():
        return [backup["path"] for backup in a.ctl("--json", "status").json()["backups"]]
    before = recorded()
    a.ok("mirror", "-a", f"gfs:{local.top}", f"gfs:{local.top}-inside")
    assert recorded() == before


def test_a_target_that_cannot_be_listed_is_not_taken_for_empty(local):  # noqa: F811
    local.a.fs.write(f"{local.top}/f", b"of the cluster")
    local.local.mkdir()
    own = Path(local.local, "f")
    own.write_bytes(b"the only copy")
    strace = ["strace", "-o", os.devnull, "-P", local.local, "-e", "trace=getdents64",
              "-e", "inject=getdents64:error=EIO:when=1"]
    options = os.environ.get("ASAN_OPTIONS", "") + ":detect_leaks=0"  # it cannot run traced
    done = subprocess.run([*strace, *local.a.ctl_argv(*local.command)], capture_output=True,
                          env={**os.environ, "ASAN_OPTIONS": options}, timeout=60 * SLOW)
    assert own.read_bytes() == b"the only copy"
    assert done.returncode == 1 and b"Input/output error" in done.stderr, done
    assert os.listdir(local.local) == ["f"]


def test_a_renamed_file_does_not_adopt_decayed_data(sites, folder):  # noqa: F811
    encrypted = Route(sites, folder, False, True)
    encrypted.a.fs.write(f"{encrypted.top}/old", b"good" * 10)
    encrypted.a.ok(*encrypted.command)
    stored, = encrypted.local.glob(".gfs-archive/data/??/*")
    stored.write_bytes(bytes(stored.stat().st_size))
    encrypted.a.fs.rename(f"{encrypted.top}/old", f"{encrypted.top}/new")
    encrypted.copy("--delete")
    encrypted.check()


def test_a_file_that_is_too_large_for_the_disk_stops_no_other(local):  # noqa: F811
    a, top = local.a, local.top
    a.fs.write(f"{top}/dense", DATA)
    a.fs.write(f"{top}/sparse", b"")
    a.ok("truncate", "1T", f"{top}/sparse")
    a.fs.write(f"{top}/tiny", b"data")
    limited = ["sh", "-c", 'trap "" XFSZ; ulimit -f 2048; exec "$@"', "sh"]
    done = subprocess.run([*limited, *a.ctl_argv(*local.command)], capture_output=True, text=True,
                          timeout=60 * SLOW)
    assert done.returncode == 1, done
    assert all(f"{top}/{name}: not copied" in done.stderr for name in ("dense", "sparse")), done
    local.restore()
    assert local.b.fs.listdir(top) == ["tiny"]


@pytest.mark.root
@pytest.mark.parametrize("count", [1, 12])
def test_a_run_that_filled_the_disk_does_not_block_the_next(sites, small_disk, count):  # noqa: F811
    full = Route(sites, small_disk("4m"), False)
    a, top = full.a, full.top
    a.fs.write(f"{top}/kept", b"small")
    a.ok(*full.command)
    a.fs.mkdir(f"{top}/large")
    for number in range(count):
        a.fs.write(f"{top}/large/{number}", DATA[:len(DATA) // count])
    assert "No space left" in a.fails(*full.command).err
    a.fs.remove_tree(f"{top}/large")
    a.ok("rm", f"{top}/kept")
    a.fs.write(f"{top}/new", DATA[:2 * MIB])
    a.ok(*full.command)
    full.restore()
    assert sorted(full.b.fs.listdir(top)) == ["kept", "new"]


@pytest.mark.root
def test_the_previous_version_of_a_file_leaves_the_reserve_free(make_cluster, small_disk):
    cluster, disk = make_cluster(servers=1), small_disk("50m")
    backup = ["backup", "--archive", os.path.join(disk, "site")]
    cluster.put_bytes(DATA * 5, "/large", "--goal", "1")
    cluster.ok(*backup)
    cluster.ok("truncate", str(len(DATA) * 5 + 1), "/large")
    assert "stays free" in cluster.ctl(*backup).err
    assert shutil.disk_usage(disk).free > 5 * MIB


def test_a_repeated_restore_keeps_what_users_have_changed_since(local):  # noqa: F811
    a, b, top = local.a, local.b, local.top
    for name in ("closed", "damaged", "edited"):
        a.fs.write(f"{top}/{name}", b"old")
    a.ok("chmod", "644", f"{top}/closed")
    a.ok(*local.command)
    intact = f"{local.local}-intact"
    subprocess.run(["cp", "-a", local.local, intact], check=True)
    damaged = Path(local.local, "damaged")
    damaged.chmod(0o600)
    damaged.write_bytes(b"bad")
    assert "was damaged" in b.fails("mirror", "-a", local.local, f"gfs:{top}").err
    b.fs.write(f"{top}/edited", b"new work")
    b.fs.write(f"{top}/added", b"new work")
    b.ok("chmod", "600", f"{top}/closed")
    for options in ([], ["--delete"]):
        done = b.ctl("mirror", "-a", *options, intact, f"gfs:{top}")
        assert done.code == 1 and "edited: kept" in done.err, done
        assert b.fs.read(f"{top}/edited") == b.fs.read(f"{top}/added") == b"new work"
        assert b.fs.read(f"{top}/damaged") == b"old"
        assert options or b.fs.lstat(f"{top}/closed").st_mode & 0o777 == 0o600
    local.local = intact
    local.restore("--delete")
    local.check()
