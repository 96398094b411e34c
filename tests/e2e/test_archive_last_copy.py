"""Routine backups and mistyped commands do not cost the last good copy of a file."""

import os
import subprocess
from pathlib import Path

import pytest

from archives import Route
from test_archive import DATA, local, route, sites  # noqa: F401
from waiting import SLOW, wait_until


@pytest.fixture
def site(no_credentials, make_cluster, folder):
    """A cluster, and its archive in `site.dir` with a copy of an earlier day."""
    cluster = make_cluster(servers=1, master_options=["--goal", "1"])
    cluster.dir = Path(folder, "site")
    cluster.backup = ("backup", "--archive", "--keep", "1", cluster.dir)
    cluster.ok("mkdir", "/d")
    cluster.put_bytes(DATA, "/d/f")
    cluster.ok(*cluster.backup)
    cluster.old = next(cluster.dir.glob("0*")).rename(cluster.dir / "000001-2001-01-01")
    return cluster


@pytest.mark.parametrize("below", ["", "/d"])
def test_a_backup_spares_what_an_unfinished_restore_needs(route, below):  # noqa: F811
    a, top = route.a, route.top
    restored, source = top + below, f"{top}-source"
    a.fs.mkdir(f"{top}/d")
    for name in ("f", "g"):
        a.fs.write(f"{top}/d/{name}", b"good")
    route.copy()
    a.ok("mirror", "-a", f"gfs:{restored}", f"gfs:{source}")
    a.ok("rm", f"{top}/d/f")
    a.fs.mkdir(f"{top}/d/f")
    assert "use --delete" in a.fails("mirror", "-a", "--force", f"gfs:{source}",
                                     f"gfs:{restored}").err
    a.fs.write(f"{top}/d/g", b"bad")
    for _ in range(2):
        done = a.ctl(*route.command, "--delete")
        assert done.code == 1 and "a restore into it is unfinished" in done.err, done
    route.restore()
    assert route.b.fs.read(f"{top}/d/f") == route.b.fs.read(f"{top}/d/g") == b"good"
    a.ok("setfattr", "-x", "trusted.gfs.backup", restored)
    for _ in range(2):
        route.copy("--delete")
    assert route.b.fs.read(f"{top}/d/g") == b"bad"


def test_swapped_operands_do_not_hide_a_directory_of_the_archive(sites, folder):  # noqa: F811
    sealed = Route(sites, folder, False, True)
    a, top = sealed.a, sealed.top
    a.fs.mkdir(f"{top}/d")
    a.fs.write(f"{top}/d/f", b"good")
    a.ok(*sealed.command)
    swapped = ("mirror", "-a", "--force", *sealed.secret, f"gfs:{top}/d", sealed.local / "d")
    assert "inside an archive" in a.fails(*swapped).err
    assert os.listdir(sealed.local) == [".gfs-archive"]


def test_a_damaged_key_file_is_replaced_by_its_copy(sites, folder):  # noqa: F811
    sealed = Route(sites, folder, False, True)
    sealed.a.fs.write(f"{sealed.top}/f", b"good")
    sealed.a.ok(*sealed.command)
    key = sealed.local / ".gfs-archive/key"
    intact = key.read_bytes()
    for damaged in (b"", bytes([intact[0] ^ 1]) + intact[1:]):
        key.write_bytes(damaged)
        sealed.restore()
        sealed.check()
        assert "the copy is used" in sealed.a.ok(*sealed.command).err
        assert key.read_bytes() == intact


def test_the_same_bytes_under_a_new_identity_take_no_space(local):  # noqa: F811
    a, path = local.a, f"{local.top}/f"
    a.fs.write(path, DATA)
    a.ok(*local.command)
    stored = Path(local.local, "f").stat().st_ino
    a.fs.write(path, DATA)
    local.copy()
    local.check()
    assert Path(local.local, "f").stat().st_ino == stored
    a.fs.write(path, DATA[:-3] + b"new")
    local.copy()
    local.check()


def test_a_repeated_restore_keeps_a_new_file_with_an_old_time(local):  # noqa: F811
    a, b, top = local.a, local.b, local.top
    for name in ("damaged", "replaced"):
        a.fs.write(f"{top}/{name}", b"old")
    a.ok(*local.command)
    Path(local.local, "damaged").chmod(0o600)
    Path(local.local, "damaged").write_bytes(b"bad")
    restore = ("mirror", "-a", local.local, f"gfs:{top}")
    b.fails(*restore)
    b.fs.write(f"{top}/replaced", b"new work")
    b.fs.utime(f"{top}/replaced", ns=(0, 0))
    assert "replaced: kept" in b.ctl(*restore).err
    assert b.fs.read(f"{top}/replaced") == b"new work"


def test_a_restore_does_not_open_a_hard_link_outside(local):  # noqa: F811
    a, top = local.a, local.top
    a.fs.write(f"{top}/f", b"secret", permissions=0o644)
    a.ok(*local.command)
    a.ok("chmod", "600", f"{top}/f")
    a.fs.link(f"{top}/f", f"{top}-outside")
    a.ok("mirror", "-a", "--force", "--delete", local.local, f"gfs:{top}")
    modes = [a.fs.lstat(path).st_mode & 0o777 for path in (f"{top}/f", f"{top}-outside")]
    assert modes == [0o644, 0o600]


def test_a_restored_schedule_begins_with_the_restored_files(site):
    site.ok("mkdir", "/d/e")
    site.put_bytes(DATA[:300_000], "/d/e/f")
    site.ok("rm", "/d/f")
    for path in ("/d", "/d/e"):
        site.ok("policy", "set", path, "snapshots=1w")
    site.ok(*site.backup)
    site.ok("mirror", "-a", "--bwlimit", "150K", site.dir / "current/d", "gfs:/r")
    for path, file in ("/r", "e/f"), ("/r/e", "f"):
        wait_until(lambda: site.json("snapshots", "list", path), "the first is taken")
        [first] = site.json("snapshots", "list", path)
        assert site.get_bytes(f"{first['path']}/{file}") == DATA[:300_000]


def test_a_dated_copy_stays_while_it_is_restored(site):
    with site.popen("mirror", "-a", "--bwlimit", "1K", site.old / "d", "gfs:/r") as restore:
        try:
            wait_until(lambda: site.ctl("stat", "/r").code == 0, "the restore has begun")
            assert "is in use" in site.ok(*site.backup).err and site.old.exists()
        finally:
            restore.kill()
    site.ok(*site.backup)
    assert not site.old.exists()


def test_a_file_that_cannot_be_copied_does_not_end_the_history(site):
    site.put_bytes(b"today", "/new")
    site.put_bytes(b"", "/sparse")
    site.ok("truncate", "1T", "/sparse")
    limited = ["sh", "-c", 'trap "" XFSZ; ulimit -f 2048; exec "$@"', "sh"]
    done = subprocess.run([*limited, *site.ctl_argv(*site.backup)], capture_output=True,
                          timeout=60 * SLOW)
    assert done.returncode == 1 and site.old.exists(), done
    assert [path.read_bytes() for path in site.dir.glob("000002-*/new")] == [b"today"]


def test_a_plain_mirror_does_not_take_a_backup_for_ordinary_files(site):
    assert "has an archive" in site.fails("mirror", "--delete", "gfs:/d", site.dir).err
    for source in (site.dir, site.dir / "current/d"):
        assert "with --archive" in site.fails("mirror", "--delete", source, "gfs:/d").err
        for _ in range(2):
            assert "warning" in site.ok("mirror", "--delete", source, f"gfs:/{source.name}-2").err


def test_a_file_at_the_limit_of_links_does_not_end_the_history(site):
    [stored] = site.dir.glob("current/.gfs-archive/data/*/*")
    strace = ["strace", "-f", "-o", os.devnull, "-P", stored, "-e", "trace=link,linkat",
              "-e", "inject=link,linkat:error=EMLINK"]
    options = os.environ.get("ASAN_OPTIONS", "") + ":detect_leaks=0"  # it cannot run traced
    done = subprocess.run([*strace, *site.ctl_argv(*site.backup)], capture_output=True,
                          env={**os.environ, "ASAN_OPTIONS": options}, timeout=60 * SLOW)
    assert done.returncode == 0 and b"Too many links" in done.stderr, done
    site.ok("mirror", "-a", next(site.dir.glob("000002-*")), "gfs:/r")
    assert site.get_bytes("/r/d/f") == DATA


def test_a_file_that_does_not_fit_leaves_no_partial_one(site):
    site.ok("policy", "set", "/", f"quota_bytes={len(DATA) * 3 // 2}")
    assert "f: not copied" in site.ctl("mirror", "-a", site.old / "d", "gfs:/r").err
    [partial] = [entry["path"] for entry in site.json("ls", "/") if "partial" in entry["name"]]
    assert [entry["name"] for entry in site.json("ls", partial)] == ["lock"]
