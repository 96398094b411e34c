"""A file that cannot be copied keeps its last version, is reported, and stops nothing else."""

import os
from pathlib import Path

import pytest

from archives import gfs
from cluster import MIB, random_bytes
from pairs import WAIT_S, Pair, Side, two_sides
from test_encryption import new_key
from test_snapshots import overwrite
from waiting import wait_until

pytestmark = pytest.mark.fuse


@pytest.fixture(scope="module")
def sides():
    with two_sides(servers=2) as both:
        for side in both:
            side.ok("policy", "set", "/", "goal=1", "chunk_size=1M")
            side.kill_services()
            side.serve("--timeout", "3")
        yield both


@pytest.fixture
def pair(sides):
    made = Pair(sides)
    yield made
    made.end()
    for side in sides:
        bring_back(side)


def bring_back(side):
    for server in side.servers:
        if not server.is_alive():
            server.start()
    side.wait_servers_up(len(side.servers))


def lose(side, path, index=0):
    """Stops the only server of that chunk."""
    side.ok("snapshots", "create", "/")  # ends its lease
    [holder] = side.replicas(path)[index]
    holder.kill()
    side.wait_servers_up(len(side.servers) - 1)


def problems(side):
    return [problem["check"] for problem in side.ctl("--json", "status").json()["problems"]]


def wait_missing(pair, count):
    for side in pair.b, pair.a:
        wait_until(lambda: side.pair(pair.top)["missing_names"] == count, "it is counted", WAIT_S)
        assert ("standby_incomplete" in problems(side)) == (count > 0)


def test_an_unreadable_file_keeps_its_last_version_until_it_arrives(pair):
    """The new version has the size and time of the old one."""
    def write(data):
        (top / "new").write_bytes(data)
        os.utime(top / "new", (1, 1))
        (top / "new").rename(top / "f")
    a, b, top = pair.a, pair.b, pair.a.files(pair.top)
    write(b"old")
    pair.start().b.kill_services()
    write(b"new")
    lose(a, pair / "f")
    a.put_bytes(b"other", pair / "other")
    b.serve("--timeout", "3")
    assert pair.sync().b.ok("cat", pair / "f", pair / "other").text == "oldother"
    wait_missing(pair, 1)
    assert pair / "f" in a.pair(pair.top)["error"] and b.pair(pair.top)["locked_names"] == 0
    a.ok("mv", pair / "f", pair / "moved")
    assert pair.sync().b.get_bytes(pair / "moved") == b"old"
    bring_back(a)
    wait_missing(pair, 0)
    assert b.get_bytes(pair / "moved") == b"new"
    pair.wait_state(b, "ok")
    pair.check()


@pytest.mark.parametrize("old, new", [("dir", "moved"), ("dir/f", "f.1")])
def test_a_renamed_file_keeps_its_last_copy_when_all_files_are_compared(pair, old, new):
    a, b = pair.a, pair.b
    a.ok("mkdir", pair / "dir")
    a.put_bytes(b"last copy", pair / "dir/f")
    a.put_bytes(random_bytes(2 * MIB), pair / "gone")
    pair.start().b.kill_services()
    a.ok("set", "replication_max_held_bytes", "1M")
    a.ok("set", "replication_max_lag_s", "1")
    a.ok("rm", "--now", pair / "gone")
    pair.wait_state(a, "comparing")
    a.ok("unset", "replication_max_held_bytes")
    a.ok("unset", "replication_max_lag_s")
    a.ok("mv", pair / old, pair / new)
    path = pair / ("dir/f".replace(old, new))
    lose(a, path)
    if old == "dir/f":
        a.put_bytes(b"successor", pair / old)
    b.serve("--timeout", "3")
    assert pair.sync().b.get_bytes(path) == b"last copy" and not b.exists(pair / "gone")
    wait_missing(pair, 1)
    bring_back(a)
    wait_missing(pair, 0)
    pair.check()


def test_a_file_that_was_half_written_in_place_gets_its_last_version_back(pair):
    a, b, old = pair.a, pair.b, random_bytes(16 * MIB)
    a.put_bytes(old, pair / "f")
    a.ok("ln", pair / "f", pair / "link")
    pair.start().b.kill_services()
    holders = a.replicas(pair / "f")
    later = next(index for index, holder in enumerate(holders) if holder != holders[0])
    for index in 0, later:
        overwrite(a.files(pair / "f"), index * MIB, b"new")
    lose(a, pair / "f", later)
    b.serve("--timeout", "3")
    assert pair.sync().b.get_bytes(pair / "f") == b.get_bytes(pair / "link") == old
    bring_back(a)
    wait_missing(pair, 0)
    pair.check()


def test_a_planned_switch_does_not_give_up_a_file_silently(pair):
    a, b = pair.a, pair.b
    pair.start().b.kill_services()
    a.put_bytes(b"data", pair / "f")
    lose(a, pair / "f")
    a.put_bytes(b"last", pair / "last")
    a.ok("replication", "demote", pair.top)
    refusal = b.ctl("--timeout", "3", "replication", "promote", pair.top)
    assert refusal.code == 1 and "give them up" in refusal.err, refusal
    forced = b.ok("replication", "promote", "--force", pair.top)
    assert "1 file" in forced.err and b.ok("ls", pair.top).lines == ["last"]


def test_a_name_that_the_standby_needs_for_its_history(pair):
    a, b = pair.a, pair.b
    a.ok("mkdir", pair / "home")
    pair.start().b.ok("snapshots", "create", pair / "home", "kept")
    a.ok("mkdir", "-p", pair / "home/.snapshots/1")
    a.put_bytes(b"data", pair / "home/later")
    assert pair.sync().b.get_bytes(pair / "home/later") == b"data"
    wait_missing(pair, 1)
    assert pair / "home/.snapshots" in b.pair(pair.top)["error"]
    b.ok("snapshots", "remove", pair / "home", "kept")
    wait_missing(pair, 0)
    pair.check()


def test_a_file_that_requires_encryption_is_not_stored_without(tmp_path):
    with two_sides() as (a, b):
        a.add_server("--credential", a.disks, "--data-key", new_key(str(tmp_path / "key")))
        a.wait_servers_up(2)
        pair = Pair((a, b))
        a.ok("mkdir", pair / "secret")
        a.ok("policy", "set", pair / "secret", "label=encrypted")
        for name in "secret/f", "z":
            a.put_bytes(b"data", pair / name)
        assert pair.start().b.exists(pair / "z") and not b.exists(pair / "secret/f")
        wait_missing(pair, 1)
        assert "encrypt" in b.pair(pair.top)["error"]
        b.add_server("--credential", b.disks, "--data-key", str(tmp_path / "key"))
        wait_missing(pair, 0)
        assert b.get_bytes(pair / "secret/f") == b"data"


def test_a_goal_that_the_standby_cannot_meet():
    with two_sides() as (a, b):
        b.kill_services()
        b.serve("--timeout", "3")
        pair = Pair((a, b))
        for name in "a", "z":
            a.put_bytes(b"data", pair / name)
        a.ok("setgoal", "2", pair / "a")
        assert pair.start().b.ok("ls", pair.top).lines == ["z"]
        wait_until(lambda: "for its goal" in b.pair(pair.top)["error"], "it fails at once", WAIT_S)
        b.ok("set", "min_replicas", "1")
        wait_missing(pair, 0)


@pytest.fixture
def small(small_disk):
    """A pair whose standby has 16 MiB for data."""
    with two_sides() as (a, b):
        b.kill_services()
        b.servers[0].kill()
        b.wait_servers_up(0)
        b.ok("forget", "--force", b.servers[0].addr)
        b.add_server("--credential", b.disks, data=os.path.join(small_disk("32m"), "disk"))
        b.wait_servers_up(1)
        b.serve("--timeout", "3")
        a.ok("policy", "set", "/", "chunk_size=1M")
        yield Pair((a, b)).start()


@pytest.mark.root
def test_a_file_that_does_not_fit_leaves_the_space_to_the_others(small):
    a, b = small.a, small.b
    a.put_bytes(random_bytes(40 * MIB), small / "huge")
    small.sync().a.put_bytes(b"data", small / "small")
    wait_until(lambda: b.exists(small / "small"), "the small file arrives", WAIT_S)
    wait_missing(small, 1)
    a.ok("rm", small / "huge")
    wait_missing(small, 0)
    assert b.ok("ls", small.top).lines == ["small"]


@pytest.mark.root
def test_a_write_in_place_that_fills_the_standby_is_undone_without_space(small):
    a, b, old = small.a, small.b, random_bytes(10 * MIB + 5)
    a.put_bytes(old, small / "f")
    small.sync().b.kill_services()
    overwrite(a.files(small / "f"), 0, random_bytes(30 * MIB, 2))
    b.serve("--timeout", "3")
    assert small.sync().b.get_bytes(small / "f") == old
    wait_missing(small, 1)


# ---- files that are lost while they are written, and archives ----

@pytest.fixture
def damaged(tmp_path):
    """A cluster, and a function that loses a file for good while it has a lease."""
    def lose_for_good(path):
        [[holder]] = side.replicas(path)
        holder.kill()
        side.servers.remove(holder)
        side.wait_servers_up(1)
        side.ok("forget", "--force", holder.addr)
    side = Side(str(tmp_path / "cluster"), servers=2)
    try:
        side.start().ok("upgrade", "finish")
        side.ok("policy", "set", "/", "goal=1")
        yield side, lose_for_good
    finally:
        side.kill_all()


@pytest.mark.parametrize("options", [(), ("--incremental",)])
def test_an_archive_saves_the_other_files_and_removes_nothing(damaged, tmp_path, options):
    side, lose_for_good = damaged
    archive = Path(tmp_path, "archive")
    command = ("--timeout", "3", "mirror", "--archive", "--delete", *options, "gfs:/", archive)
    side.put_bytes(b"old", "/removed")
    side.ok("append", "/log", stdin=b"old")
    old = side.get_bytes("/log")
    side.ok(*command)
    side.ok("rm", "/removed")
    side.ok("append", "/log", stdin=b"record")
    lose_for_good("/log")
    side.put_bytes(b"new", "/new")
    done = side.ctl(*command)
    assert done.code == 1 and "/log" in done.err and "--delete was skipped" in done.err, done
    assert [(archive / name).read_bytes() for name in ("log", "new", "removed")] == [
        old, b"new", b"old"]
    side.masters[0].restart()
    side.wait_servers_up(1)
    assert "archive_incomplete" in problems(side)
    side.ok("rm", "/log")
    side.ok(*command)
    assert sorted(os.listdir(archive)) == [".gfs-archive", "new"]
    assert "archive_incomplete" not in problems(side)


def test_a_link_whose_target_is_in_a_lost_chunk(damaged, tmp_path):
    """As older releases have stored links."""
    side, lose_for_good = damaged
    archive = Path(tmp_path, "archive")
    command = ("--timeout", "3", "mirror", "--archive", "gfs:/", archive)
    with gfs.connect(side.master.addr, credential=side.admin) as fs:
        fs.write("/link", b"target", permissions=0o120777)
    side.ok(*command)
    lose_for_good("/link")
    side.put_bytes(b"new", "/new")
    assert side.ctl(*command).code == 1
    assert os.readlink(archive / "link") == "target" and (archive / "new").exists()


def test_a_last_version_is_closed_with_its_successor(pair):
    a, b = pair.a, pair.b
    a.put_bytes(b"old", pair / "f")
    a.ok("chmod", "644", pair / "f")
    a.ok("setfacl", "u:1000:r", pair / "f")
    pair.start().b.kill_services()
    a.put_bytes(b"newer", pair / "f", "--force")
    a.ok("chmod", "640", pair / "f")
    lose(a, pair / "f")
    b.serve("--timeout", "3")
    assert pair.sync().b.get_bytes(pair / "f") == b"old"
    assert int(b.json("stat", pair / "f")["mode"], 8) == 0o600
    bring_back(a)
    wait_missing(pair, 0)
    pair.check()


def test_an_unencrypted_primary_can_follow_its_encrypted_standby(tmp_path):
    with two_sides() as (a, b):
        clear = b.servers.pop()
        clear.kill()
        b.add_server("--credential", b.disks, "--data-key", new_key(str(tmp_path / "key")),
                     data=b.path("encrypted"))
        wait_until(lambda: b.ctl("forget", "--force", clear.addr).code == 0, "it is down", WAIT_S)
        b.wait_servers_up(1)
        pair = Pair((a, b)).start()
        pair.switch(is_planned=True)
        b.put_bytes(b"new", pair / "f")
        wait_until(lambda: "demote --unencrypted" in a.pair(pair.top)["error"], "it asks", WAIT_S)
        a.ok("replication", "demote", "--unencrypted", pair.top)
        assert pair.sync().b.get_bytes(pair / "f") == b"new"
