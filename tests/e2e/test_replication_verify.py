"""gfsctl replication verify, and clusters that move to other addresses."""

import json
import os
import subprocess

import pytest

from cluster import MIB, random_bytes
from masters import Masters, new_addr
from pairs import NUMBERS, WAIT_S, Pair, two_sides
from procedures import blocks
from test_encryption import new_key
from test_replication import pair, sides  # noqa: F401
from waiting import wait_until

pytestmark = pytest.mark.fuse
# flake8: noqa: F811


def example(heading, pair):
    """The arguments of the manual's command."""
    ours = {"/films": pair.top, "10.1.0.1:7400": pair.a.master.addr}
    words = blocks("reference/replication.md", heading)[0].partition("#")[0].split()
    return [ours.get(word, word) for word in words[1:]]


def differences(pair):
    done = pair.b.ctl("--json", "replication", "verify", pair.top)
    found = {(one["kind"], one["name"], one["problem"]) for one in done.json()["differences"]}
    assert done.code == bool(found), done
    return found


def test_an_equal_standby_passes(pair):
    top = pair.a.files(pair.top)
    pair.a.put_bytes(random_bytes(3 * MIB), pair / "f")
    (top / "d").mkdir()
    (top / "d/link").symlink_to("../f")
    os.link(top / "f", top / "d/second")
    os.mkfifo(top / "fifo")
    pair.a.ok("setfacl", "u:1000:rw", pair / "f")
    pair.a.ok("policy", "set", pair / "d", "quota_files=9", "snapshots=2d")
    pair.a.put_bytes(b"locked", pair / "locked")
    pair.a.ok("retention", "set", pair / "locked", "mode=governance", "for=1h")
    pair.start().b.kill_services()
    pair.a.put_bytes(b"not sent yet", pair / "late")
    assert "no differences" in pair.b.ok(*example("Verifying a standby", pair)).text
    assert pair.b.exists(pair / "late")
    assert "on the standby" in pair.a.fails("replication", "verify", pair.top).err


def test_stored_zeros_equal_a_hole(pair):
    pair.a.put_bytes(b"x" * 200000, pair / "f")
    os.truncate(pair.a.files(pair / "f"), MIB)
    pair.start().b.kill_services()
    for size in 1000, MIB:
        os.truncate(pair.a.files(pair / "f"), size)
    assert differences(pair) == set()


def test_a_former_primary_differs_only_by_its_unsent_key(pair):
    add = "s3", "key", "add", "ann", "--uid", "1000", "--directory", pair.top
    pair.a.ok(*add)
    pair.a.ok("mkdir", pair / "bucket")
    pair.a.files(pair / "bucket/object").write_text("its ETag is not recorded")
    pair.start().b.kill_services()
    unsent = pair.a.json(*add)["access_key"]
    pair.switch(is_planned=False)
    pair.b.ok("replication", "demote", pair.top)
    assert differences(pair) == {("key", unsent, "only on the standby")}


def test_an_unfinished_round_hides_no_later_change(pair):
    pair.start().stall()
    pair.b.kill_services()
    pair.b.ok("unset", "replication_bytes_per_s")
    pair.a.put_bytes(b"after the round began", pair / "late")
    assert differences(pair) == set()
    assert pair.b.exists(pair / "late")


def test_rounds_go_on_during_a_long_comparison(pair):
    names = [f"d{number}/f" for number in range(8)]
    for name in names:
        pair.a.ok("mkdir", os.path.dirname(pair / name))
        pair.a.put_bytes(bytes(200000), pair / name)
    pair.start().b.kill_services()
    pair.a.ok("set", "replication_bytes_per_s", "100K")
    with pair.b.popen("--json", "replication", "verify", pair.top, stdout=subprocess.PIPE) as run:
        for name in "a", "b":  # the second is too late for the first round
            pair.a.ok("touch", pair / name)
            wait_until(lambda: pair.b.exists(pair / name), "it arrives", WAIT_S)
        pair.a.ok("unset", "replication_bytes_per_s")
        result = json.loads(run.communicate()[0])
    assert result["differences"] == [] and result["names"] in (17, 18)


def test_it_lists_what_a_promotion_would_lack(tmp_path):
    with two_sides() as (a, b):
        a.add_server("--credential", a.disks, "--data-key", new_key(str(tmp_path / "key")))
        a.wait_servers_up(2)
        pair = Pair((a, b), "/buckets")
        a.ok("mkdir", pair / "box")
        a.put_bytes(b"o" * MIB, pair / "box/old")
        pair.start()
        assert differences(pair) == set()
        b.token("carl", "--uid", "5001")  # or the name would come along
        a.token("carl", "--uid", "5000")
        a.ok("user", "add", "dora")
        a.ok("webhook", "add", "hook", "http://127.0.0.1:9/")
        a.ok("policy", "set", pair / "box", "label=encrypted")
        b.kill_services()  # one round is to have both
        for name in "old", "new":
            a.put_bytes(b"n" * MIB, pair / f"box/{name}", "--force")
        b.serve()
        key = a.json("s3", "key", "add", "ann", "--uid", "1000")["access_key"]
        for side, directory in (b, "/other"), (a, "/buckets"):
            side.ok("s3", "key", "add", "ann", "--uid", "1000", "--directory", directory,
                    "--access-key", "TAKENELSEWHERE", "--secret-key-file", "-", stdin=b"s" * 40)
        found = differences(pair)
        assert found >= {("file", pair / "box/new", "missing"), ("key", "TAKENELSEWHERE", "missing"),
                         ("file", pair / "box/old", "contents differ"),
                         ("user", "carl", "attributes differ"),
                         ("webhook", "hook", "missing")}
        assert key not in str(found) and "dora" not in str(found)
        assert "webhook hook: missing" in b.ctl("replication", "verify", pair.top).text


def test_a_whole_cluster_is_compared_with_its_accounts():
    with two_sides() as (a, b):
        a.ok("user", "add", "ann")
        a.ok("policy", "set", "/", "quota_files=99")
        a.put_bytes(b"data", "/f")
        pair = Pair((a, b), "/").start("--force")
        assert differences(pair) == set()
        assert "primary's cluster too" in b.ok("user", "disable", "ann").err
        assert differences(pair) == {("user_account", "ann", "attributes differ")}


def move(side):
    """Its master gets another port, and its machines learn of that."""
    side.kill_services()
    for daemon in side.daemons():
        daemon.kill()
    side.masters[0].addr = new_addr()
    side.master = Masters(side.masters)
    side.master.start()
    side.admin = side.login(side.token("boss", "--groups", "admin"), f"{next(NUMBERS)}.cred")
    side.add_server("--credential", side.disks, data=side.servers.pop().data)
    side.wait_servers_up(1)


def test_clusters_that_have_moved_find_each_other():
    with two_sides() as (a, b):
        pair = Pair((a, b)).start()
        b.kill_services()
        b.serve("--timeout", "3")
        move(a)
        a.serve("--timeout", "3")
        assert a.master.addr in pair.sync().b.pair(pair.top)["peer"]

        for side in a, b:
            move(side)
        for side in a, b:
            side.serve("--timeout", "3")
        wait_until(lambda: "replication redirect" in b.pair(pair.top)["error"], "it asks", WAIT_S)
        assert b.ctl("replication", "redirect", pair.top, b.master.addr).code == 1
        b.ok(*example("New addresses", pair))
        pair.sync().wait_state(a, "ok")
        pair.switch(is_planned=True)
        pair.sync()
