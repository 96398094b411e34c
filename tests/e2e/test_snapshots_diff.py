"""gfsctl snapshots diff follows inodes, and shows every change."""

import os
import random
from pathlib import Path

import pytest

from test_snapshots import change_at_random, changes, fill


def lines(cluster, *snapshots):
    return sorted(cluster.ok("snapshots", "diff", "/d", *snapshots).lines)


def test_a_rename_hides_no_other_change(cluster):
    commands = {"acl": "setfacl u:2002:r {}", "xattr": "setfattr -n user.a -v 2 {}",
                "goal": "setgoal 2 {}", "mode": "chmod 600 {}", "size": "truncate 1 {}",
                "retention": "retention set {} for=1h", "dir-policy": "policy set {} trash_s=9",
                "dir-xattr": "setfattr -n user.a -v 2 {}", "dir-none": "stat {}", "none": "stat {}"}
    fill(cluster, *(name for name in commands if not name.startswith("dir")))
    cluster.ok("mkdir", *(f"/d/{name}" for name in commands if name.startswith("dir")))
    cluster.ok("setfattr", "-n", "user.a", "-v", "1", "/d/xattr", "/d/none", "/d/dir-none")
    cluster.ok("policy", "set", "/d/dir-none", "trash_s=5")
    cluster.ok("snapshots", "create", "/d", "s")
    for name, command in commands.items():
        cluster.ok("mv", f"/d/{name}", f"/d/sub/{name}")
        cluster.ok(*command.format(f"/d/sub/{name}").split())
    cluster.ok("snapshots", "create", "/d", "t")
    for moments in ("s",), ("s", "t"), ("t", "s"):
        found = cluster.json("snapshots", "diff", "/d", *moments)
        modified = {os.path.basename(one["path"]) for one in found if one["change"] == "modified"}
        assert modified == {"d", "sub", *commands} - {"none", "dir-none"}, moments
    assert changes(cluster, "t") == set()


def test_files_are_followed_into_new_and_out_of_removed_directories(cluster):
    cluster.ok("mkdir", "-p", "/d/old/tree")
    fill(cluster, "f", "sub/same", "old/gone", "old/rescued", "old/tree/same")
    cluster.ok("snapshots", "create", "/d", "s")
    cluster.ok("mkdir", "-p", "/d/new/deep")
    fill(cluster, "new/deep/fresh")
    for source in "f", "old/tree", "old/rescued":
        cluster.ok("mv", f"/d/{source}", "/d/new/deep/")
    cluster.ok("rm", "-r", "/d/old")
    short = ["+\t/d/new/", "-\t/d/old/", "M\t/d/", "R\t/d/f -> /d/new/deep/f",
             "R\t/d/old/rescued -> /d/new/deep/rescued", "R\t/d/old/tree/ -> /d/new/deep/tree/"]
    assert lines(cluster, "s") == short
    assert lines(cluster, "s", "-R") == sorted(
        [*short, "+\t/d/new/deep/", "+\t/d/new/deep/fresh", "-\t/d/old/gone"])


@pytest.mark.fuse
def test_large_directories_are_listed_in_pages(cluster, mount):
    os.makedirs(mount / "d/old")
    for number in range(300):
        os.symlink("there", mount / f"d/old/{number}")
    for number in range(100):
        cluster.ok("snapshots", "create", "/d", number)
    os.mkdir(mount / "d/new")
    for number in range(300):
        os.rename(mount / f"d/old/{number}", mount / f"d/new/{number}")
    os.rmdir(mount / "d/old")
    assert changes(cluster, "0") == {("renamed", f"/d/new/{number}") for number in range(300)}


def test_an_added_directory_that_is_private_stays_so(secure, authority):
    bob = ("--credential", authority.user("bob", "--uid", "100001"))
    fill(secure)
    secure.ok("snapshots", "create", "/d", "s")
    secure.ok("mkdir", "-p", "/d/new/secret")
    secure.ok("chmod", "700", "/d/new")
    assert secure.ok(*bob, "snapshots", "diff", "/d", "s").lines == ["M\t/d/", "+\t/d/new/"]
    result = secure.ctl(*bob, "snapshots", "diff", "-R", "/d", "s")
    assert result.code == 1 and "secret" not in result.text


def inodes(top):
    """By inode: its names, as (directory, name), and what a change would alter."""
    found = {}
    for path in top.rglob("*"):
        stat = path.lstat()
        keys = os.listxattr(path, follow_symlinks=False)
        xattrs = {key: os.getxattr(path, key) for key in keys}
        state = stat.st_mode, stat.st_size, stat.st_mtime_ns, xattrs
        names, _ = found.setdefault(stat.st_ino, ({}, state))
        names[path.parent.stat().st_ino, path.name] = f"/d/{path.relative_to(top)}"
    return found


@pytest.mark.fuse
def test_random_changes_are_all_listed_once(cluster, mount):
    rng, top, states = random.Random(5), Path(mount.path), {}
    for name in "d", "outside":
        (top / name).mkdir()
    for name in "a", "b", "c", None:
        for _ in range(120):
            change_at_random(rng, top)
        states[name] = inodes(top / "d")
        if name:
            cluster.ok("snapshots", "create", "/d", name)
    for first, second in ("a", "b"), ("a", "c"), ("c", "b"), ("a", None), ("c", None):
        old, new = states[first], states[second]
        found = cluster.json("snapshots", "diff", "-R", "/d", first, *filter(None, [second]))
        for mine, other, change in (old, new, "removed"), (new, old, "added"):
            expected = [path for inode, (names, _) in mine.items() for name, path in names.items()
                        if name not in other.get(inode, ({},))[0]]
            listed = [one["path"] for one in found if one["change"] == change]
            moved = [one["from" if mine is old else "path"] for one in found if "from" in one]
            assert sorted(listed + moved) == sorted(expected), (first, second, change)
            followed = {path for inode, (names, _) in mine.items() for path in names.values()
                        if len(names) <= len(other.get(inode, ({},))[0])}
            assert not followed & set(listed)
        modified = {one["path"] for one in found if one["change"] == "modified"}
        for inode in old.keys() & new.keys():
            if old[inode][1] != new[inode][1]:
                assert modified & set(new[inode][0].values()), (first, second, new[inode])
