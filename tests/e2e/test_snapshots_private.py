"""Snapshots that only administrators can read."""

import os

import pytest

from company import running_company, unique
from mounts import Mount
from pairs import Pair, two_sides
from waiting import wait_until


@pytest.fixture(scope="module")
def site():
    with running_company(3) as made:
        made.name, _ = made.user()
        yield made


@pytest.fixture
def top(site):
    path = unique("/buckets/top")
    site.ok("mkdir", "-p", f"{path}/d")
    site.put_bytes(b"pay", f"{path}/d/f")
    site.ok("chown", "-R", site.name, path)
    return path


def ways_in(site, top, name):
    """The exit statuses that a user gets."""
    old = f"{top}/.snapshots/{name}"
    return {site.run_as(site.name, *args).code for args in (
        ["cat", f"{old}/d/f"], ["ls", old], ["stat", f"{old}/d/f"],
        ["snapshots", "diff", top, name], ["cp", f"{old}/d/f", unique(f"{top}/copy")],
        ["snapshot", old, unique(f"{top}/clone")], ["snapshot", f"{old}/d", unique(f"{top}/d")])}


def test_the_snapshots_of_backups_and_rollbacks_are_for_administrators(site, top, tmp_path):
    own = "before-upgrade", "archive-2027", "unfinished-work"
    for name in own:
        site.ok("snapshots", "create", top, name)
    site.ok("snapshots", "rollback", top, own[0])
    site.ok("mirror", "--archive", "--delete", "--incremental", f"gfs:{top}", tmp_path / "archive")
    names = [one["name"] for one in site.json("snapshots", "list", top)]
    assert len(names) == 5
    for name in names:
        assert ways_in(site, top, name) == {0 if name in own else 1}, name
        assert site.ok("cat", f"{top}/.snapshots/{name}/d/f").out == b"pay"


def test_a_policy_closes_the_others_also_to_open_files(site, top, tmp_path):
    site.ok("policy", "set", top, "snapshots=1h")
    name = site.json("snapshots", "list", top)[0]["name"]
    assert site.run_as(site.name, "policy", "set", top, "private_snapshots=off").code == 1
    mount = Mount(site.master.addr, str(tmp_path / "mount"), ["--credential", site.path(site.name)])
    old = f"{mount.wait_mounted().path}{top}/.snapshots/{name}/d"
    directory = os.open(old, os.O_RDONLY)
    try:
        site.ok("policy", "set", "/buckets", "private_snapshots=on")
        assert ways_in(site, top, name) == {1}
        follower = next(one for one in site.masters if one is not site.wait_leader())
        wait_until(lambda: "denied" in site.run_as(
            site.name, "--master", follower.addr, "ls", "--shadow", f"{top}/.snapshots/{name}").err,
            "the follower, which may lag, refuses")
        with pytest.raises(PermissionError):
            os.open("f", os.O_RDONLY, dir_fd=directory)
    finally:
        os.close(directory)
        assert mount.finish() == 0
    site.fail_over()
    assert ways_in(site, top, name) == {1}
    assert site.ok("cat", f"{top}/.snapshots/{name}/d/f").out == b"pay"
    site.ok("policy", "set", "/buckets", "private_snapshots=")
    assert ways_in(site, top, name) == {0}


def test_the_snapshots_of_a_pair_are_for_administrators():
    with two_sides() as (a, b):
        pair = Pair((a, b))
        a.put_bytes(b"pay", pair / "f")
        pair.start()
        b.ok("snapshots", "create", pair.top, "view")
        for side in a, b:
            bob = "--credential", side.login(side.token("bob", "--uid", 3000), "bob")
            assert side.ok(*bob, "cat", pair / "f").out == b"pay"
            assert "denied" in side.fails(*bob, "ls", side.snapshots(pair.top, "repl")[-1]).err
        assert b.ok(*bob, "cat", pair / ".snapshots/view/f").out == b"pay"
        a.ok("policy", "set", pair.top, "private_snapshots=on")
        pair.sync()
        assert "denied" in b.fails(*bob, "cat", pair / ".snapshots/view/f").err
        b.ok("replication", "promote", "--force", pair.top)
        a.ok("replication", "demote", pair.top)
        kept, = a.snapshots(pair.top, "before-demotion")
        a.ok("stat", f"{kept}/f")
        assert "denied" in a.fails("--credential", a.path("bob"), "cat", f"{kept}/f").err


def test_a_move_opens_no_snapshot(site, top):
    site.ok("snapshots", "create", f"{top}/d", "monday")
    site.ok("mkdir", f"{top}/plain")
    site.ok("policy", "set", top, "private_snapshots=on")
    assert "no longer be private" in site.fails("mv", f"{top}/d", f"{top}.d").err
    site.ok("mv", f"{top}/plain", f"{top}.plain")
    site.ok("mv", f"{top}/d", f"{top}/e")
    site.ok("policy", "set", f"{top}/e", "private_snapshots=on")
    site.ok("mv", f"{top}/e", f"{top}.d")


def test_a_pair_below_the_policy_needs_force():
    with two_sides() as (a, b):
        a.ok("mkdir", "-p", "/top/d")
        a.ok("policy", "set", "/top", "private_snapshots=on")
        token = b.ok("replication", "token", "/top/d").text
        assert "private_snapshots" in a.fails("replication", "start", "/top/d", token).err
        a.ok("policy", "set", "/top/d", "private_snapshots=on")
        a.ok("replication", "start", "/top/d", token)
