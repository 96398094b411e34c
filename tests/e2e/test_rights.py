"""Users of a cluster with credentials: whose files are whose."""

import json
import os
import re
import signal
import urllib.request

import pytest

import wire
from authority import credentials
from cluster import MIB, random_bytes
from daemon import Daemon
from waiting import wait_until

BOB, EVE = "100001", "100002"


class User:
    """gfsctl with somebody's credential."""

    def __init__(self, cluster, authority, name, *options):
        self.cluster = cluster
        self.name = name
        self.options = ("--credential", authority.user(name, *options))

    def ok(self, *args, **options):
        return self.cluster.ok(*self.options, *args, **options)

    def refused(self, *args, **options):
        """What it says; nothing may have been done."""
        result = self.cluster.fails(*self.options, *args, **options)
        assert "permission denied" in result.err, result
        return result.err

    def may(self, path, *who):
        rights = self.cluster.json(*self.options, "access", path, *who)
        return {right["right"] for right in rights if right["allowed"]}


@pytest.fixture
def bob(secure, authority):
    """Has a home; ann, an administrator, is who runs gfsctl without a credential of her own."""
    user = User(secure, authority, "bob", "--uid", BOB, "--gids", f"{BOB},5000")
    secure.ok("mkdir", "/home")
    secure.ok("mkdir", "/home/bob")
    secure.ok("chown", f"{BOB}:{BOB}", "/home/bob")
    return user


@pytest.fixture
def eve(secure, authority):
    return User(secure, authority, "eve", "--uid", EVE, "--gids", f"{EVE},5000")


def test_everybody_has_his_own_files(secure, bob, eve):
    data = random_bytes(3 * MIB)
    bob.ok("put", "--chunk-size", "1M", "-", "/home/bob/f", stdin=data)
    bob.ok("chmod", "600", "/home/bob/f")
    details = secure.json("stat", "/home/bob/f")
    assert (details["uid"], details["gid"]) == (int(BOB), int(BOB))
    assert bob.ok("cat", "/home/bob/f").out == data
    assert "eve may not" not in eve.refused("cat", "/home/bob/f")  # it is the file, not a name
    assert "eve may not write to /home/bob" in eve.refused("put", "-", "/home/bob/g", stdin=data)
    assert "eve may not write to /home/bob" in eve.refused("rm", "/home/bob/f")
    eve.refused("mv", "/home/bob/f", "/home/bob/g")
    eve.refused("put", "--force", "-", "/home/bob/f", stdin=b"")
    eve.refused("truncate", "0", "/home/bob/f")
    bob.ok("append", "/home/bob/log", stdin=b"x")
    eve.refused("append", "/home/bob/log", stdin=b"x")
    bob.ok("rm", "--now", "/home/bob/log")
    eve.refused("chmod", "777", "/home/bob/f")
    eve.refused("chown", EVE, "/home/bob/f")
    bob.refused("chown", EVE, "/home/bob/f")
    bob.refused("mkdir", "/home/new")
    assert secure.get_bytes("/home/bob/f") == data  # ann may all
    assert eve.ok("ls", "/home/bob").lines == ["f"]


def test_what_may_not_be_searched_shows_nothing(secure, bob, eve):
    bob.ok("mkdir", "/home/bob/private")
    bob.ok("touch", "/home/bob/private/diary")
    bob.ok("chmod", "700", "/home/bob/private")
    known = eve.refused("stat", "/home/bob/private/diary")
    unknown = eve.refused("stat", "/home/bob/private/nothing")
    assert known.replace("diary", "") == unknown.replace("nothing", "")
    eve.refused("ls", "/home/bob/private")
    eve.refused("snapshot", "/home/bob/private", "/home/copy")
    assert "diary" in bob.ok("ls", "/home/bob/private").text
    for command in (["fsck"], ["events"], ["repair"], ["whatif", "--down", "rack:x"], ["top", "--once"],
                    ["why", "/home/bob/private"], ["fsck", "/home/bob/private"]):
        assert "diary" not in eve.refused(*command)
    assert bob.ok("why", "/home/bob/private/diary").out


def test_groups_share(secure, bob, eve):
    secure.ok("mkdir", "/shared")
    secure.ok("chown", f"{BOB}:5000", "/shared")
    secure.ok("chmod", "3775", "/shared")  # as /tmp, and of one group
    eve.ok("put", "-", "/shared/e", stdin=b"of eve")
    assert secure.json("stat", "/shared/e")["gid"] == 5000
    eve.ok("mkdir", "/shared/d")
    assert secure.json("stat", "/shared/d")["gid"] == 5000
    bob.ok("put", "-", "/shared/b", stdin=b"of bob")
    eve.refused("rm", "/shared/b")
    bob.ok("rm", "/shared/e")  # the directory is his
    assert eve.ok("cat", "/shared/b").out == b"of bob"


def test_single_users_are_let_in(secure, bob, eve):
    """Over a restart of the master, and with what is made later."""
    bob.ok("chmod", "700", "/home/bob")
    bob.ok("put", "-", "/home/bob/f", stdin=b"secret")
    bob.ok("chmod", "600", "/home/bob/f")
    eve.refused("cat", "/home/bob/f")
    eve.refused("setfacl", f"u:{EVE}:rw", "/home/bob/f")
    bob.ok("setfacl", f"u:{EVE}:x", "/home/bob")
    bob.ok("setfacl", f"u:{EVE}:r", "/home/bob/f")
    secure.master.restart()
    assert eve.ok("cat", "/home/bob/f").out == b"secret"
    eve.refused("truncate", "0", "/home/bob/f")
    eve.refused("ls", "/home/bob")
    assert eve.may("/home/bob/f") == {"find", "read"}
    assert bob.ok("getfacl", "/home/bob/f").lines == [
        "# file: /home/bob/f", f"# owner: {BOB}", f"# group: {BOB}", "user::rw-",
        f"user:{EVE}:r--", "group::---", "mask::r--", "other::---", ""]
    bob.ok("setfacl", f"u:{EVE}", "/home/bob/f")
    eve.refused("cat", "/home/bob/f")

    bob.ok("mkdir", "/home/bob/ours")
    bob.ok("chmod", "700", "/home/bob/ours")
    bob.ok("touch", "/home/bob/ours/old")
    bob.ok("setfacl", "-R", f"u:{EVE}:rwx,d:u:{EVE}:rwx", "/home/bob/ours")
    bob.ok("mkdir", "-p", "/home/bob/ours/a/b")
    eve.ok("put", "-", "/home/bob/ours/a/b/f", stdin=b"1")
    bob.ok("put", "--force", "-", "/home/bob/ours/a/b/f", stdin=b"2")
    eve.ok("truncate", "0", "/home/bob/ours/old")
    entries = bob.cluster.json(*bob.options, "getfacl", "/home/bob/ours/a/b")[0]["entries"]
    assert {"kind": "user", "name": EVE, "id": int(EVE), "rights": "rwx", "default": True} in entries
    bob.ok("setfacl", "-R", "none", "/home/bob/ours")
    eve.refused("ls", "/home/bob/ours/a/b")
    assert len(bob.cluster.json(*bob.options, "getfacl", "/home/bob/ours/a/b")[0]["entries"]) == 3
    assert "only directories" in bob.cluster.fails(*bob.options, "setfacl", "d:o::r",
                                                   "/home/bob/f").err


def test_trees_are_removed_and_changed_as_a_whole_or_not_at_all(secure, bob, eve):
    secure.ok("mkdir", "/shared")
    secure.ok("chmod", "777", "/shared")
    bob.ok("mkdir", "-p", "/shared/tree/a/b")
    bob.ok("chmod", "777", "/shared/tree")
    eve.ok("mkdir", "/shared/tree/of-eve")
    eve.ok("touch", "/shared/tree/of-eve/f")
    before = secure.ok("tree", "/shared").text
    assert "below it" in bob.refused("rm", "-r", "/shared/tree")
    assert "below it" in bob.refused("chmod", "-R", "700", "/shared/tree")
    assert secure.ok("tree", "/shared").text == before
    eve.ok("rm", "-r", "/shared/tree/of-eve")
    bob.ok("chmod", "-R", "700", "/shared/tree")
    bob.ok("rm", "-r", "/shared/tree")


def test_what_enters_a_tree_behind_the_look_at_it_keeps_the_tree(secure, bob):
    bob.ok("mkdir", "-p", "/home/bob/t/big/0")
    for step in range(1, 16):  # so many that a look takes many slices
        bob.ok("snapshot", "/home/bob/t/big", "/home/bob/copy")
        bob.ok("mv", "/home/bob/copy", f"/home/bob/t/big/{step}")
    secure.ok("mkdir", "/home/bob/t/a")
    secure.ok("chmod", "1777", "/home/bob/t/a")
    secure.ok("touch", "/home/bob/anns")
    peer = wire.Peer(secure.master.port, wire.ROLE_CLIENT, bob.options[1])
    remove = wire.field(1, b"/home/bob/t") + wire.field(2, 1) + wire.field(3, 1)
    rename = wire.field(1, b"/home/bob/anns") + wire.field(2, b"/home/bob/t/a/anns")
    looks = [wire.frame(wire.REMOVE, remove, request=10 + i) for i in range(12)]  # slow each other
    peer.sock.sendall(b"".join(looks) + wire.frame(wire.PING, request=3))
    replies = [wire.read_frame(peer.sock)]
    peer.sock.sendall(wire.frame(wire.RENAME, rename, request=4))
    replies += [wire.read_frame(peer.sock) for _ in range(len(looks) + 1)]
    peer.close()
    done = {kind for kind, flags, _, _ in replies if not flags & wire.FLAG_ERROR}
    assert done in ({wire.PING, wire.RENAME}, {wire.PING, wire.REMOVE})


def test_the_trash_is_its_owners(secure, bob, eve):
    bob.ok("put", "-", "/home/bob/f", stdin=b"old")
    bob.ok("rm", "/home/bob/f")
    assert "/home/bob/f" in bob.ok("trash", "ls").text
    assert "/home/bob/f" not in eve.ok("trash", "ls").text
    secure.ok("chmod", "777", "/home")
    told = [secure.fails(*eve.options, "undelete", path, "--to", "/home/mine").err.replace(path, "")
            for path in ("/home/bob/f", "/home/bob/nothing")]
    assert "nothing in the trash" in told[0] and told[0] == told[1]
    eve.ok("trash", "purge", "/")
    bob.ok("undelete", "/home/bob/f")
    assert bob.ok("cat", "/home/bob/f").out == b"old"


def test_who_am_i_and_who_may(secure, bob, eve):
    assert secure.json("whoami") | {"uid": 0, "gids": []} == \
        {"name": "ann", "proven": True, "admin": True, "squashed": False, "groups": "admin", "uid": 0,
         "gids": []}
    assert f"bob uid={BOB} gids={BOB},5000" in bob.ok("whoami").text
    bob.ok("touch", "/home/bob/f")
    assert bob.may("/home/bob/f") == {"find", "read", "write", "remove", "own"}
    assert eve.may("/home/bob/f") == {"find", "read"}
    assert User.may(bob, "/home/bob/f", f"{BOB}:7") == bob.may("/home/bob/f")
    assert "denied" in bob.refused("access", "/home/bob/f", EVE)
    secure.ok("chmod", "700", "/home/bob")
    assert "find    no, may not search /home/bob" in secure.ok("access", "/home/bob/f", EVE).text


def test_what_was_open_before_is_looked_at_again(secure, bob, eve):
    """The rights of an open file end with its mode, and what its data was read by soon after."""
    bob.ok("put", "-", "/home/bob/f", stdin=b"1\n")
    reader = eve.cluster.popen(*eve.options, "tail", "-f", "/home/bob/f")
    bob.ok("chmod", "600", "/home/bob/f")
    wait_until(lambda: reader.poll() is not None, "the end of eve's tail", 60)
    assert reader.returncode == 1


def test_rights_that_end_while_a_lease_is_granted_give_no_token(secure, bob, eve):
    bob.ok("put", "-", "/home/bob/f", stdin=b"x")
    bob.ok("chmod", "600", "/home/bob/f")
    bob.ok("chmod", "666", "/home/bob/f")
    wait_until(lambda: "event=lease_ended" in secure.master.log(100), "the put's lease has ended")
    lease = wire.field(1, secure.json("stat", "/home/bob/f")["inode"])
    peer = wire.Peer(secure.master.port, wire.ROLE_CLIENT, eve.options[1])
    for server in secure.servers:
        server.signal(signal.SIGSTOP)
    peer.sock.sendall(wire.frame(wire.LEASE, lease, request=2) + wire.frame(wire.PING, request=3))
    assert wire.read_frame(peer.sock)[0] == wire.PING
    bob.ok("chmod", "600", "/home/bob/f")
    for server in secure.servers:
        server.signal(signal.SIGCONT)
    assert wire.read_frame(peer.sock)[1] & wire.FLAG_ERROR
    peer.close()


def test_only_a_change_that_may_take_a_permission_away_ends_a_lease(secure, bob):
    def version(name):
        return secure.json("stat", f"/home/bob/{name}")["chunks"][0]["version"]

    harmless = {"same": ("chmod", "644"), "wider": ("chmod", "666"), "own": ("chown", BOB)}
    harmful = {"narrower": ("chmod", "640"), "traded": ("chmod", "662"), "given": ("chown", EVE),
               "regrouped": ("chown", f"{BOB}:{EVE}")}
    before = {}
    for name, command in (harmless | harmful).items():
        bob.ok("put", "-", f"/home/bob/{name}", stdin=b"x")
        before[name] = version(name)
        secure.ok(*command, f"/home/bob/{name}")
    wait_until(lambda: all(version(name) > before[name] for name in harmful), "leases have ended")
    assert [name for name in harmless if version(name) != before[name]] == []


@pytest.mark.parametrize("mode, command", [
    ("777", ("chmod", "4777")), ("777", ("chmod", "2777")), ("2666", ("chmod", "2676")),
    ("777", ("setfattr", "-n", "security.capability", "-v", "x"))])
def test_a_privilege_ends_the_lease_of_a_writer_who_must_clear_it(secure, bob, eve, mode, command):
    def version():
        return secure.json("stat", "/home/bob/f")["chunks"][0]["version"]

    bob.ok("put", "-", "/home/bob/f", stdin=b"")
    bob.ok("chmod", mode, "/home/bob/f")
    eve.ok("append", "/home/bob/f", stdin=b"x")
    before = version()
    secure.ok(*command, "/home/bob/f")
    wait_until(lambda: version() > before, "eve's lease has ended", 5)


def test_the_survivor_of_a_round_that_failed_is_read(secure, bob):
    bob.ok("put", "-", "/home/bob/f", stdin=b"kept")
    bob.ok("chmod", "600", "/home/bob/f")
    wait_until(lambda: "event=lease_ended" in secure.master.log(100), "the put's lease has ended")
    peer = wire.Peer(secure.master.port, wire.ROLE_CLIENT, bob.options[1])
    lease = wire.field(1, secure.json("stat", "/home/bob/f")["inode"])
    dead = secure.servers[1:]
    for server in dead:
        server.signal(signal.SIGSTOP)
    peer.sock.sendall(wire.frame(wire.LEASE, lease, request=2) + wire.frame(wire.PING, request=3))
    assert wire.read_frame(peer.sock)[0] == wire.PING
    for server in dead:
        server.kill()
    assert wire.read_frame(peer.sock)[1] & wire.FLAG_ERROR  # the third is a version ahead now
    peer.close()
    assert bob.ok("--timeout", "10", "cat", "/home/bob/f").out == b"kept"
    secure.master.restart()  # and so knows nothing of that round
    assert bob.ok("--timeout", "20", "cat", "/home/bob/f").out == b"kept"


def test_a_cluster_without_credentials_asks_nobody(make_cluster, monkeypatch):
    monkeypatch.setattr(Daemon, "credentials", {})
    monkeypatch.setenv("GFS_CREDENTIAL", "")
    cluster = make_cluster()
    assert "permissions are not enforced" in cluster.ok("whoami").text
    cluster.ok("mkdir", "/d")
    cluster.ok("chmod", "000", "/d")
    cluster.ok("touch", "/d/f")
    assert cluster.ok("ls", "/d").lines == ["f"]


def test_anothers_file_is_not_taken_out_of_ones_own_removed_tree(secure, bob):
    bob.ok("mkdir", "/home/bob/d")
    secure.ok("mkdir", "/home/bob/d/anns")
    secure.ok("touch", "/home/bob/d/anns/f")
    secure.ok("rm", "-r", "/home/bob/d")
    bob.refused("undelete", "/home/bob/d/anns/f", "--to", "/home/bob/f")


def test_directories_that_undelete_makes_again_are_as_they_were(secure, bob, eve):
    bob.ok("mkdir", "-p", "/home/bob/closed/sub")
    bob.ok("chmod", "700", "/home/bob/closed")
    bob.ok("put", "-", "/home/bob/closed/sub/pay", stdin=b"secret")
    secure.ok("policy", "set", "/home/bob/closed", "trash_s=777")
    bob.ok("rm", "-r", "/home/bob/closed")
    secure.ok("undelete", "/home/bob/closed/sub/pay")
    eve.refused("cat", "/home/bob/closed/sub/pay")
    assert bob.ok("cat", "/home/bob/closed/sub/pay").out == b"secret"
    assert bob.ok("stat", "--format", "%a %u", "/home/bob/closed/sub").text.split() == ["755", BOB]
    assert "777" in secure.ok("policy", "get", "/home/bob/closed").text
    # One that is not in the trash is the owner's alone.
    bob.ok("mv", "/home/bob/closed", "/home/bob/other")
    bob.ok("rm", "/home/bob/other/sub/pay")
    bob.ok("rm", "-r", "--now", "/home/bob/other")
    secure.ok("undelete", "/home/bob/other/sub/pay")
    eve.refused("cat", "/home/bob/other/sub/pay")
    assert bob.ok("cat", "/home/bob/other/sub/pay").out == b"secret"


def test_the_trash_does_not_tell_what_is_in_a_closed_directory(secure, bob, eve):
    bob.ok("mkdir", "/home/bob/d")
    secure.ok("mkdir", "/home/bob/d/anns")
    secure.ok("touch", "/home/bob/d/anns/f")
    secure.ok("chmod", "700", "/home/bob/d/anns")
    secure.ok("rm", "-r", "/home/bob/d")
    assert "/home/bob/d" in bob.ok("trash", "ls", "/home/bob/d/anns").text
    for user, path in ((bob, "/home/bob/d/anns/f"), (eve, "/home/bob/d/anns")):
        assert user.ok("trash", "ls", path).text == ""
        user.ok("trash", "purge", path)


def test_fsck_names_nothing_that_may_not_be_listed(secure, bob):
    secure.ok("mkdir", "-p", "/home/bob/anns/hidden")
    secure.ok("chmod", "711", "/home/bob/anns")
    for path in ("/home/bob/anns/hidden/f", "/home/bob/shown"):
        secure.put_bytes(b"x", path)
    secure.servers[0].kill()
    wait_until(lambda: "hidden" in secure.ctl("fsck", "/home/bob").text, "a replica is missed")
    told = secure.ctl(*bob.options, "fsck", "/home/bob").text
    assert "shown" in told and "hidden" not in told


def test_stat_shows_a_file_that_may_not_be_read_without_its_chunks(secure, bob, eve):
    bob.ok("put", "-", "/home/bob/f", stdin=b"secret")
    bob.ok("chmod", "600", "/home/bob/f")
    text = eve.ok("stat", "/home/bob/f").text
    assert "6 bytes" in text and "mode 0600" in text and "chunk 0" not in text
    whole = secure.json(*bob.options, "stat", "/home/bob/f")
    assert whole.pop("chunks") and secure.json(*eve.options, "stat", "/home/bob/f") == whole


def test_no_snapshot_is_made_that_its_maker_could_not_remove(secure, bob, eve):
    secure.ok("mkdir", "-p", "/pub/d", "/tmp")
    secure.ok("chmod", "1777", "/tmp")
    secure.put_bytes(b"x", "/pub/d/f")
    for source, to in (("/pub", "/home/bob/snap"), ("/pub/d/f", "/tmp/snap")):
        assert "could not remove" in bob.refused("snapshot", source, to)
        secure.fails("stat", to)
    bob.ok("mkdir", "/home/bob/own")
    bob.ok("snapshot", "/pub/d/f", "/home/bob/own/f")
    bob.ok("chmod", "555", "/home/bob/own")
    bob.ok("snapshot", "/home/bob/own", "/tmp/own")
    bob.ok("chmod", "755", "/tmp/own")
    bob.ok("rm", "-r", "/tmp/own")
    secure.ok("chmod", "777", "/pub")
    assert "could not remove" in bob.refused("snapshot", "/pub", "/home/bob/snap")
    secure.ok("chmod", "777", "/pub/d")
    bob.ok("snapshot", "/pub", "/home/bob/snap")
    bob.ok("rm", "-r", "/home/bob/snap")
    secure.ok("snapshot", "/home/bob", "/tmp/anns")


def test_a_closed_directory_tells_no_figures(authority, make_cluster):
    options = credentials(authority)
    options["master_options"] += ["--http", "127.0.0.1:0"]
    cluster = make_cluster(servers=1, **options)
    eve = User(cluster, authority, "eve")
    for path in ("/closed", "/open"):
        cluster.ok("mkdir", path)
        cluster.put_bytes(b"x" * 77, path + "/f", "--goal", "1")
    cluster.ok("mkdir", "/empty")
    cluster.ok("chmod", "711", "/closed")
    assert cluster.json("stat", "/closed")["entries"] == 1
    assert [cluster.json(*eve.options, "stat", path).get("entries")
            for path in ("/closed", "/open", "/empty")] == [None, 1, 0]
    assert "entries" not in eve.ok("stat", "/closed").text
    eve.refused("du", "/closed")
    eve.refused("policy", "get", "/closed")
    with open(cluster.master.out_path) as file:
        http = re.search(r"http on (\S+)", file.read())[1]
    with urllib.request.urlopen(f"http://{http}/api/readdir?path=/") as answer:
        assert [(entry["attr"]["entry_count"], int(entry["attr"]["below_bytes"]))
                for entry in json.load(answer)["entries"]] == [(0, 0), (0, 0), (1, 77)]


def test_a_missing_file_can_only_be_created(bob, eve):
    assert (bob.may("/home/bob/missing"), eve.may("/home/bob/missing")) == ({"write"}, set())


@pytest.mark.parametrize("command", [["root", "/home/bob/f"], ["-R", ":0", "/home/bob"]])
def test_chown_gives_no_program_its_new_owners_privileges(secure, bob, command):
    bob.ok("put", "-", "/home/bob/f", stdin=b"program")
    bob.ok("chmod", "6755", "/home/bob/f")
    bob.ok("chmod", "2755", "/home/bob")
    secure.ok("chown", *command)
    modes = [int(secure.json("stat", path)["mode"], 8) for path in ("/home/bob/f", "/home/bob")]
    assert modes == [0o755, 0o2755]


@pytest.mark.root
def test_a_mirror_keeps_setuid_when_the_owner_changes(secure, tmp_path):
    program = tmp_path / "f"
    program.write_text("program")
    for uid in 1234, 1235:
        os.chown(program, uid, 0)
        program.chmod(0o4755)
        secure.ok("mirror", tmp_path, "gfs:/copy")
        copy = secure.json("stat", "/copy/f")
        assert (copy["uid"], copy["mode"]) == (uid, "4755")
