"""Read-only snapshots through gfsctl and mounts."""

import errno
import os
import random
import shutil
import subprocess
from pathlib import Path

import pytest

from cluster import MIB, random_bytes
from test_backup import FAST, SERVER_FAST
from waiting import wait_until


def names(cluster, path="/d"):
    return [one["name"] for one in cluster.json("snapshots", "list", path)]


def changes(cluster, *snapshots):
    return {(one["change"], one["path"])
            for one in cluster.json("snapshots", "diff", "/d", *snapshots) if not one["directory"]}


def fill(cluster, *files):
    cluster.ok("mkdir", "-p", "/d/sub")
    for name in files:
        cluster.put_bytes(name.encode(), f"/d/{name}")


def rsync(source, target, flags="-aHXnci"):
    return subprocess.check_output(["rsync", flags, "--delete", f"{source}/", target], text=True)


def overwrite(path, offset, data):
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(data)


def change_at_random(rng, top):
    """Also moves and links things into and out of top/d."""
    paths = sorted(path for path in top.rglob("*") if not path.is_symlink())
    dirs, files = [p for p in paths if p.is_dir()], [p for p in paths if p.is_file()]
    new = rng.choice(dirs) / f"n{rng.getrandbits(32)}"
    data = rng.randbytes(rng.randrange(1, 9000))
    choices = [new.mkdir, lambda: new.symlink_to("there"), *[lambda: new.write_bytes(data)] * 3]
    if files:
        file, other = rng.choice(files), rng.choice(files)
        choices += [file.unlink, lambda: file.rename(new), lambda: file.rename(other),
                    lambda: os.link(file, new), lambda: file.chmod(rng.choice([0o600, 0o755])),
                    lambda: os.truncate(file, len(data)), lambda: overwrite(file, 100, data),
                    lambda: os.setxattr(file, "user.a", data[:9])]
    tree = rng.choice(dirs)
    if tree.parent != top and tree not in new.parents:
        choices += [lambda: tree.rename(new), lambda: shutil.rmtree(tree)]
    rng.choice(choices)()


@pytest.mark.fuse
@pytest.mark.parametrize("options", [(), ("-o", "async")])
def test_snapshots_equal_copies_after_random_changes(cluster, make_mount, folder, options):
    rng, top = random.Random(len(options)), Path(make_mount(cluster, *options).path)
    for name in "d", "outside":
        (top / name).mkdir()
    for name in "abcd":
        for _ in range(40):
            change_at_random(rng, top)
        rsync(top / "d", f"{folder}/{name}", "-aHX")
        cluster.ok("snapshots", "create", "/d", name)
    cluster.ok("snapshots", "remove", "/d", "b")
    cluster.master.restart()
    cluster.ok("snapshots", "rollback", "/d", "c")
    top = Path(make_mount(cluster).path)
    assert rsync(top / "d", f"{folder}/c") == "" != rsync(top / "d", f"{folder}/d")
    for name in "acd":
        assert rsync(top / "d/.snapshots" / name, f"{folder}/{name}") == ""


@pytest.mark.fuse
def test_a_mount_reads_a_snapshot_and_cannot_change_it(cluster, mount):
    fill(cluster, "f")
    live = Path(mount / "d")
    old = live / ".snapshots/s"
    assert not old.exists()
    with open(live / "f", "r+b", 0) as file:
        file.write(b"before")
        os.fsync(file.fileno())
        cluster.ok("snapshots", "create", "/d", "s")
        os.pwrite(file.fileno(), b"afterwards", 0)
    assert sorted(os.listdir(live)) == ["f", "sub"] and os.listdir(old.parent) == ["s"]
    assert (old / "f").stat().st_ino != (live / "f").stat().st_ino
    # Without credentials the kernel answers this itself, from the mode.
    assert os.access(old / "f", os.W_OK) == bool(os.environ.get("INSECURE"))
    for change in ((old / "f").unlink, (old / "new").touch, (old / "new").mkdir, old.rmdir,
                   (old / "sub").rmdir, lambda: overwrite(old / "f", 0, b"x"),
                   lambda: os.truncate(old / "f", 0), lambda: (old / "f").rename(live / "g"),
                   lambda: (live / "f").rename(old / "g"), lambda: os.link(old / "f", live / "g"),
                   lambda: os.setxattr(old / "f", "user.a", b"1"), lambda: old.chmod(0o700)):
        with pytest.raises(OSError) as raised:
            change()
        assert raised.value.errno == errno.EROFS
    subprocess.run(["cp", "-a", old / "f", live / "g"], check=True)
    assert [(live / name).read_bytes() for name in "fg"] == [b"afterwards", b"before"]


def test_gfsctl_compares_copies_and_rolls_back(cluster, folder):
    fill(cluster, "kept", "gone", "private", "moved", "sub/cut")
    cluster.ok("snapshots", "create", "/d", "lundi ü")
    before = cluster.ok("ls", "-lR", "/d").text
    cluster.ok("rm", "/d/gone")
    cluster.ok("chmod", "600", "/d/private")
    cluster.ok("mv", "/d/moved", "/d/sub/here")
    cluster.ok("truncate", "1", "/d/sub/cut")
    cluster.ok("cp", "/d/.snapshots/lundi ü/gone", "/d/new")
    expected = {("removed", "/d/gone"), ("renamed", "/d/sub/here"), ("modified", "/d/sub/cut"),
                ("added", "/d/new"), ("modified", "/d/private")}
    assert "/d/private" in cluster.ok("snapshots", "rollback", "--dry-run", "/d", "lundi ü").text
    assert changes(cluster, "lundi ü") == expected
    cluster.ok("get", "-r", "/d/.snapshots/lundi ü", f"{folder}/got")
    assert Path(folder, "got/sub/cut").read_text() == "sub/cut"

    cluster.ok("snapshots", "rollback", "/d", "lundi ü")
    assert cluster.ok("ls", "-lR", "/d").text == before
    assert "/d/" not in cluster.ok("snapshots", "rollback", "--dry-run", "/d", "lundi ü").text
    undo, = set(names(cluster)) - {"lundi ü"}
    assert changes(cluster, "lundi ü", undo) == expected
    assert cluster.get_bytes(f"/d/.snapshots/{undo}/new") == b"gone"


def test_mistakes_are_refused_with_their_cause(cluster):
    fill(cluster, "f", "sub/.snapshots")
    cluster.ok("snapshots", "create", "/d", "s")
    for cause, command in (("exists", "snapshots create /d s"),
                           ("not a directory", "snapshots create /d/f s"),
                           (".snapshots", "snapshots create /d/sub s"),
                           ("no snapshot named t", "snapshots rollback /d t"),
                           ("24h,7d,4w", "policy set /d snapshots=often"),
                           ("snapshots", "rm -r /d"),
                           ("read-only", "rm /d/.snapshots/s/f"),
                           ("read-only", "mv /d/sub/.snapshots /d/.snapshots")):
        result = cluster.ctl(*command.split())
        assert result.code != 0 and cause in result.err, result
    assert names(cluster) == ["s"] and cluster.get_bytes("/d/f") == b"f"


def test_a_schedule_holds_space_until_its_snapshot_is_removed(make_cluster):
    cluster = make_cluster(master_options=FAST, server_options=SERVER_FAST)
    fill(cluster)
    cluster.put_bytes(random_bytes(MIB), "/d/f")
    cluster.ok("policy", "set", "/d", "snapshots=24h,7d,4w")
    name, = names(cluster)
    cluster.ok("rm", "--now", "/d/f")
    cluster.ok("policy", "set", "/d", "snapshots=")
    held = {"count": 1, "size": MIB}
    wait_until(lambda: cluster.json("df")["snapshots"] == held, "the space is measured")
    assert cluster.json("du", "/d")["snapshots"] == held
    assert cluster.ctl("--json", "status").json()["space"]["snapshots"] == held
    assert cluster.get_bytes(f"/d/.snapshots/{name}/f") == random_bytes(MIB)
    cluster.ok("snapshots", "remove", "/d", name)
    wait_until(lambda: cluster.chunk_total() == 0, "the chunk is deleted")
    cluster.ok("rm", "-r", "/d")


def test_old_and_present_permissions_both_apply(secure, authority):
    bob = ("--credential", authority.user("bob", "--uid", "100001"))
    fill(secure, "open", "secret")
    secure.ok("chmod", "600", "/d/secret")
    secure.ok("snapshots", "create", "/d", "s")
    secure.ok("chmod", "644", "/d/secret")
    assert secure.ok(*bob, "cat", "/d/.snapshots/s/open").text == "open"
    secure.fails(*bob, "cat", "/d/.snapshots/s/secret")
    secure.ok("chmod", "700", "/d")
    secure.fails(*bob, "cat", "/d/.snapshots/s/open")
    secure.ok("chown", "100001", "/d")
    for command in ("snapshots create /d t", "snapshots remove /d s", "policy set /d snapshots=1h"):
        secure.fails(*bob, *command.split())
    assert names(secure) == ["s"]


@pytest.mark.fuse
def test_a_removed_snapshot_is_stale_and_not_empty(cluster, mount):
    fill(cluster, "sub/f", "sub/g")
    cluster.ok("snapshots", "create", "/d", "s")
    directory = os.open(mount / "d/.snapshots/s/sub", os.O_RDONLY)
    try:
        cluster.ok("snapshots", "remove", "/d", "s")
        for call in (lambda: os.listdir(directory), lambda: os.stat("f", dir_fd=directory),
                     lambda: os.open("g", os.O_RDONLY, dir_fd=directory)):
            with pytest.raises(OSError) as caught:
                call()
            assert caught.value.errno == errno.ESTALE
        wait_until(lambda: not os.path.exists(f"/dev/fd/{directory}"), "stat fails too")
    finally:
        os.close(directory)
    assert not os.path.exists(mount / "d/.snapshots/s/sub")
