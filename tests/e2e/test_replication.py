"""gfsctl replication: what arrives, what it costs, and who may change a standby."""

import errno
import os
import random
import shutil
import signal
import subprocess

import pytest

from archives import gfs
from cluster import MIB, random_bytes
from daemon import freeze
from pairs import WAIT_S, Pair, two_sides
from test_snapshots import change_at_random, overwrite
from waiting import wait_until

pytestmark = pytest.mark.fuse


@pytest.fixture(scope="module")
def sides():
    with two_sides() as both:
        yield both


@pytest.fixture
def pair(sides):
    made = Pair(sides)
    yield made
    made.end()


@pytest.mark.parametrize("seed", range(int(os.environ.get("SEEDS", "1"))))
def test_a_standby_follows_random_changes_and_switches(pair, seed):
    rng = random.Random(seed)

    def change(side):
        above = side.files(pair.top).parent
        (above / "outside").mkdir(exist_ok=True)
        for _ in range(40):
            try:
                change_at_random(rng, above)
            except OSError as error:  # a standby's file by a name outside, or across a quota
                assert error.errno in (errno.EROFS, errno.EXDEV)

    change(pair.a)
    pair.start()
    for turn in range(6):
        change(pair.a)
        if turn == 2:
            pair.a.ok("policy", "set", pair.top, "quota_files=1000")
        if turn % 2:
            pair.switch(is_planned=turn == 3)
            if turn != 3:
                change(pair.b)
                pair.b.ok("replication", "demote", pair.top)
            change(pair.a)
        pair.check()


def test_renames_send_no_data_and_a_small_write_sends_one_block(pair):
    pair.a.ok("mkdir", "-p", pair / "m/sub", pair / "n")
    pair.a.ok("policy", "set", pair.top, "quota_files=100")
    for seed, name in enumerate(["m/sub/f", "n/g", "x", "y"]):
        pair.a.put_bytes(random_bytes(5 * MIB, seed), pair / name, "--chunk-size", "2M")
    top = pair.start().a.files(pair.top)
    assert pair.b.received_bytes() > 20 * MIB
    pair.b.kill_services()
    for old, new in ("m/sub", "a"), ("m", "a/m"), ("n/g", "z"), ("x", "t"), ("y", "x"), ("t", "y"):
        (top / old).rename(top / new)
    shutil.rmtree(top / "n")
    overwrite(top / "a/f", 3 * MIB, b"new" * 1000)
    pair.b.serve()
    assert 3000 < pair.sync().b.received_bytes() < 100000
    pair.check()

    pair.switch(is_planned=False)
    overwrite(top / "z", MIB, b"unsent")
    (top / "a").rename(top / "b")
    pair.b.ok("replication", "demote", pair.top)
    assert pair.sync().b.received_bytes() < 100000
    pair.check()
    kept, = pair.b.snapshots(pair.top, "before-demotion")
    assert pair.b.get_bytes(f"{kept}/z")[MIB:].startswith(b"unsent")


def test_an_open_file_of_the_standby_shows_later_writes(pair):
    pair.a.put_bytes(b"one", pair / "f")
    with open(pair.start().b.files(pair / "f"), "rb", 0) as file:
        assert file.read() == b"one"
        overwrite(pair.a.files(pair / "f"), 1, b"ther")
        wait_until(lambda: os.pread(file.fileno(), 9, 0) == b"other", "it follows", WAIT_S)
    pair.b.kill_services()
    overwrite(pair.a.files(pair / "f"), 5, random_bytes(MIB))
    pair.a.ok("policy", "set", "--force", pair.top, "quota_bytes=1")
    pair.b.serve()
    pair.check()


def test_large_sparse_files_follow_writes_truncations_and_kills(pair):
    rng = random.Random(os.environ.get("SEED", ""))
    pair.a.put_bytes(random_bytes(4 * MIB), pair / "f", "--chunk-size", "1M")
    path = pair.start().a.files(pair / "f")
    for turn in range(int(os.environ.get("TURNS", "8"))):
        for _ in range(4):
            at, length = rng.randrange(6 * MIB), rng.randrange(1, rng.choice([5000, 2 * MIB]))
            rng.choice([lambda: os.truncate(path, at), lambda: overwrite(path, at, bytes(length)),
                        lambda: subprocess.check_call(["fallocate", "-p", f"-o{at}", f"-l{length}",
                                                       path]),
                        *[lambda: overwrite(path, at, rng.randbytes(length))] * 3])()
        if turn % 8 == 3:
            pair.b.kill_services()
            pair.b.serve()
        assert pair.sync().b.get_bytes(pair / "f") == path.read_bytes()


def test_a_write_that_a_round_found_uncommitted_arrives_with_the_next(pair):
    old, new = random_bytes(4 * MIB), b"n" * 4 * MIB
    pair.a.put_bytes(old, pair / "f", "--chunk-size", "4M")
    path = pair.start().a.files(pair / "f")
    pair.b.kill_services()
    os.truncate(path, 1000)
    os.truncate(path, len(old))
    with (gfs.connect(pair.a.master.addr, credential=pair.a.admin) as fs,
          fs.open(pair / "f", "r+b", 0) as file):
        file.write(new)
        wait_until(lambda: pair.a.get_bytes(pair / "f")[:9] == new[:9], "the replicas have it")
        pair.b.serve()
        assert pair.sync().b.get_bytes(pair / "f") == new[:1000].ljust(len(new), b"\0")
    assert pair.sync().b.get_bytes(pair / "f") == new


def test_changes_during_an_outage_arrive_whatever_their_kind(pair):
    top = pair.a.files(pair.top)
    for name in "file", "gone", "same", "linked":
        (top / name).write_text("old")
    (top / "dir/sub").mkdir(parents=True)
    (top / "link").symlink_to("file")
    os.link(top / "linked", top / "dir/sub/second")
    os.link(top / "linked", top / "third")
    pair.start().b.kill_services()
    for name in "link", "file", "gone", "third":
        (top / name).unlink()
    (top / "link").write_text("a file now")
    (top / "dir").rename(top / "file")
    (top / "dir").symlink_to("file")
    shutil.copy2(top / "linked", top / "third")
    before = (top / "same").stat()
    overwrite(top / "same", 0, b"new")
    os.utime(top / "same", ns=(before.st_atime_ns, before.st_mtime_ns))
    os.mkfifo(top / "fifo")
    os.chown(top / "linked", 1234, 99)
    for number in range(300):
        os.symlink("x", os.fsencode(top) + b"/\xff \n%d" % number)
    pair.a.ok("setfacl", "u:1000:rw", pair / "link")
    pair.b.serve()
    pair.check()
    assert not pair.b.json("trash", "ls", pair.top)


def test_a_standby_is_read_only_but_has_its_own_snapshots(pair):
    pair.a.put_bytes(b"data", pair / "f")
    pair.a.ok("touch", pair / "empty")
    pair.a.ok("policy", "set", pair.top, "quota_files=50", "snapshots=2d")
    b, f, above = pair.start().b, pair / "f", os.path.dirname(pair.top)
    b.put_bytes(b"mine", f"{above}/mine")
    for args in (("rm", f), ("mkdir", pair / "new"), ("put", "-", pair / "new"),
                 ("append", pair / "empty"),
                 ("truncate", "0", f), ("chmod", "0", f), ("mv", f, above), ("ln", f, f"{above}/l"),
                 ("mv", f"{above}/mine", pair.top), ("snapshot", f"{above}/mine", pair / "new"),
                 ("setgoal", "-R", "1", above), ("policy", "set", pair.top, "quota_files=9"),
                 ("retention", "set", f, "mode=governance", "for=1h")):
        assert "standby is read-only" in b.fails(*args, stdin=b"x").err, args
    with pytest.raises(OSError, match="Read-only"):
        overwrite(b.files(f), 0, b"x")
    for side in pair.a, b:
        assert "is replicated" in side.fails("mv", above, "/moved").err
    own = os.path.basename(b.snapshots(pair.top, "replication-")[0])
    assert "replication takes" in b.fails("snapshots", "remove", pair.top, own).err
    b.ok("snapshot", f, f"{above}/clone")
    assert "50" in b.ok("policy", "get", pair.top).text and not b.snapshots(pair.top, "auto")
    b.ok("policy", "set", pair.top, "snapshots=3h")
    pair.a.ok("rm", f)
    history, = pair.sync().b.snapshots(pair.top, "auto")
    assert not b.exists(f) and b.get_bytes(f"{history}/f") == b"data"
    assert "read-only" in b.fails("snapshots", "rollback", pair.top, history.split("/")[-1]).err
    assert "3h" in b.ok("policy", "get", pair.top).text


def test_the_other_clusters_credential_reads_only_the_pairs_snapshots(pair):
    b = pair.b
    b.put_bytes(b"public", "/public")
    b.ok("mkdir", "-p", "/everybody")
    b.ok("chmod", "777", "/everybody")
    peer = b.login(b.ok("replication", "token", pair.top).text.strip(), "peer.cred")
    b.ok("snapshots", "create", pair.top, "history")
    for args in (("cat", "/public"), ("mkdir", "/everybody/d"), ("ls", pair.top), ("replication",),
                 ("snapshots", "remove", pair.top, "history"), ("s3", "key", "ls"), ("ratelimit",),
                 ("access", "/public")):
        assert "denied" in b.fails("--credential", peer, *args).err, args


def test_mistakes_in_pairing_change_nothing(pair):
    a, b, top = pair.a, pair.b, pair.top
    a.put_bytes(b"primary", pair / "f")
    assert "to be the standby" in a.fails("replication", "token", top).err
    own = a.ok("replication", "token", "/own").text.strip()
    assert "another cluster" in a.fails("replication", "start", top, own).err
    assert "not complete" in a.fails("replication", "promote", "/own").err
    a.ok("replication", "stop", "/own")
    assert "not from" in a.fails("replication", "start", top, b.token("boss")).err
    assert "not the top" in a.fails("replication", "demote", top).err
    b.ok("mkdir", "-p", top)
    b.put_bytes(b"standby", pair / "g")
    token = b.ok("replication", "token", "--force", top).text.strip()
    a.fails("replication", "start", "/missing", token)
    a.ok("mkdir", pair / ".snapshots")
    assert "named .snapshots" in a.fails("replication", "start", top, token).err
    a.ok("mv", pair / ".snapshots", pair / "renamed")
    a.ok("chmod", "750", os.path.dirname(top))
    assert "keeps others out" in a.fails("replication", "start", top, token).err
    a.ok("chmod", "755", os.path.dirname(top))
    pair.start()
    assert "has a primary" in a.fails("replication", "start", "/own", token).err
    assert "replicated already" in a.fails("replication", "start", "/", token).err
    assert "still runs" in b.fails("replication", "promote", top).err
    assert b.get_bytes(b.snapshots(top, "before-replication")[0] + "/g") == b"standby"
    pair.check()


@pytest.mark.parametrize("action", [("promote", "--force"), ("stop",)])
def test_an_unfinished_round_is_rolled_back_and_its_writer_is_fenced(pair, action):
    pair.start().stall()
    b, service = pair.b, pair.b.services[0]
    freeze(service.pid)
    assert "unfinished" in b.ok("replication", *action, pair.top).err
    assert b.ok("ls", pair.top).lines == ["a"]
    b.put_bytes(b"mine", pair / "z")
    b.ok("unset", "replication_bytes_per_s")
    service.send_signal(signal.SIGCONT)
    pair.wait_state(pair.a, "failing" if action == ("stop",) else "two_primaries")
    if action != ("stop",):
        pair.wait_state(b, "two_primaries")
        assert "writable in both" in b.ctl("status").text
    assert b.ok("cat", pair / "a", pair / "z").text == "oldmine"
    assert ".gfs-partial" not in b.ok("ls", "/").text


def test_deletions_end_with_the_pairing(pair):
    pair.a.put_bytes(b"data", pair / "f")
    pair.start().a.ok("replication", "stop", pair.top)
    pair.a.ok("rm", "-r", pair.top)
    pair.wait_state(pair.b, "failing")
    assert pair.b.get_bytes(pair / "f") == b"data"


def test_a_second_service_finishes_the_round(pair):
    pair.start().stall()
    freeze(pair.b.services[0].pid)
    pair.b.ok("unset", "replication_bytes_per_s")
    pair.b.serve()
    pair.check()
    pair.b.kill_services()


def test_a_late_standby_is_reported_and_holds_limited_space(pair):
    for name in "kept", "gone":
        pair.a.put_bytes(random_bytes(2 * MIB), pair / name)
    pair.start().b.kill_services()
    pair.a.ok("set", "replication_max_held_bytes", "1M")
    pair.a.ok("rm", "--now", pair / "gone")
    for side in pair.a, pair.b:
        side.ok("set", "replication_max_lag_s", "1")
        wait_until(lambda: "too far behind" in side.ctl("status").text, "it is late", WAIT_S)
    pair.wait_state(pair.a, "comparing")
    assert not pair.a.snapshots(pair.top)
    for side in pair.a, pair.b:
        side.ok("unset", "replication_max_lag_s")
    pair.b.serve()
    assert pair.sync().b.received_bytes() < 100000
    pair.check()
    pair.wait_state(pair.a, "ok")


@pytest.mark.parametrize("above, acl, mode, owner", [
    ("700", "none", "770", "0:50"), ("700", "none", "700", "1000:50"),
    ("705", "none", "755", "0:50"), ("755", "u:1000:---", "755", "0:50")])
def test_a_directory_must_keep_out_whom_its_parent_does(pair, above, acl, mode, owner):
    a, parent = pair.a, os.path.dirname(pair.top)
    for path, its_owner, its_mode in (parent, "0:50", above), (pair.top, owner, mode):
        a.ok("chown", its_owner, path)
        a.ok("chmod", its_mode, path)
    a.ok("setfacl", acl, parent)
    token = pair.b.ok("replication", "token", pair.top).text.strip()
    assert "keeps others out" in a.fails("replication", "start", pair.top, token).err
    a.ok("chown", "0:50", pair.top)
    a.ok("chmod", above, pair.top)
    a.ok("setfacl", acl, pair.top)
    assert a.ok("replication", "start", pair.top, token).err == ""


def test_stopping_fetches_the_last_changes_of_a_demoted_primary(pair):
    pair.start().b.kill_services()
    pair.a.put_bytes(b"last", pair / "f")
    pair.a.ok("replication", "demote", pair.top)
    pair.b.ok("replication", "stop", pair.top)
    assert pair.b.get_bytes(pair / "f") == b"last"


def test_the_primary_lifts_its_limit_during_a_round(pair):
    pair.start().b.kill_services()
    pair.a.ok("set", "replication_bytes_per_s", "10")
    pair.a.put_bytes(b"z" * 200000, pair / "z")
    pair.a.ok("mkdir", pair / "a")
    pair.b.serve()
    wait_until(lambda: pair.b.exists(pair / "a"), "the round has begun", WAIT_S)
    pair.a.ok("unset", "replication_bytes_per_s")
    assert pair.sync().b.exists(pair / "z")
