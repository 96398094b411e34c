"""A credential that acts for callers: for whom, and where."""

import os
import stat
import subprocess
import time

import pytest

import wire
from authority import GFSCTL, Authority, credentials
from session_wire import ERRORS
from test_audit import wait_line
from test_rights_walk import ACCESS, AT_MS, NOT_FOUND, NUMBERS, User, message
from waiting import wait_until

ANN, BOB, STAFF, NOBODY = 1000, 1001, 1500, 65534
PERM = 10
BASE, FOLLOW, CONTEXT = 80, 81, 100  # fields
LIMITS = ("--caller-uids", "1000-1999", "--directory", "/srv/home")


def caller(uid, gid=None, groups=()):
    ids = message(uid, uid if gid is None else gid) + b"".join(wire.field(3, g) for g in groups)
    return wire.field(CONTEXT, message(ids))


class Mount(User):
    def err(self, name, who, *values, more=b""):
        def answered():
            answer = self.ask(name, message(*values) + more + who)
            return ERRORS.get(answer[0]) not in ("STARTING", "BUSY") and answer
        return wait_until(answered, name, 60)[0]

    def make(self, who, path, anonymous=0, op_id=b""):
        """(inode, uid, gid) of a new file."""
        request = message(path, 0, 0, 0o666, 1, anonymous, 0, op_id) + who
        attr = wire.fields(self.call(NUMBERS["CREATE"], request)[0][1])
        return attr[1], attr.get(9, 0), attr.get(10, 0)


@pytest.fixture
def home(authority, make_cluster):
    """/srv/home and /srv/other, where everybody may write."""
    options = credentials(authority)
    options["master_options"] += ["--audit", "all"]
    cluster = make_cluster(servers=1, **options)
    cluster.ok("mkdir", "-p", "/srv/home", "/srv/other")
    cluster.ok("chmod", "-R", "777", "/srv")
    return cluster


def test_callers_own_their_files_and_have_their_own_permissions(home, authority):
    mount = Mount(home.master, authority.issue("gateway", "web", *LIMITS))
    assert mount.make(caller(ANN, STAFF), b"/srv/home/ann")[1:] == (ANN, STAFF)
    assert mount.make(caller(ANN, 0), b"/srv/home/wheel")[1:] == (ANN, NOBODY)
    assert mount.make(caller(0), b"/srv/home/root")[1:] == (NOBODY, NOBODY)
    assert mount.make(b"", b"/srv/home/none")[1:] == (NOBODY, NOBODY)
    wait_line(home.master, "CREATE", who="web", caller_uid=ANN, caller_gid=STAFF,
              path="/srv/home/ann")

    assert mount.err("MKDIR", caller(ANN, STAFF), b"/srv/home/team", 0, 0o770) == 0
    home.ok("mkdir", "/srv/home/system")
    home.ok("chown", "0:27", "/srv/home/system")
    home.ok("chmod", "770", "/srv/home/system")
    assert mount.err("READDIR", caller(BOB, BOB, [27, STAFF]), b"/srv/home/team") == 0
    assert mount.err("READDIR", caller(BOB), b"/srv/home/team") == ACCESS
    assert mount.err("READDIR", caller(0), b"/srv/home/team") == ACCESS
    assert mount.err("READDIR", caller(BOB, BOB, [27, 0]), b"/srv/home/system") == ACCESS

    # The same operation id is a retry only for the same caller.
    op_id = os.urandom(16)
    first = mount.make(caller(ANN), b"/srv/home/once", op_id=op_id)
    assert mount.make(caller(ANN), b"/srv/home/once", op_id=op_id) == first
    assert mount.make(caller(BOB), b"/srv/home/bob", op_id=op_id)[1:] == (BOB, BOB)


def test_a_caller_that_the_credential_does_not_allow_changes_nothing(home, authority):
    mount = authority.issue("gateway", "web", *LIMITS)
    attempts = [(mount, caller(999, ANN)), (mount, caller(2000, ANN)), (mount, caller(ANN, 27)),
                (authority.issue("gateway", "plain"), caller(ANN)),
                (authority.user("bob", "--uid", str(BOB), "--gids", str(BOB)), caller(BOB)),
                (os.environ["GFS_CREDENTIAL"], caller(ANN))]
    for credential, who in attempts:
        peer = Mount(home.master, credential)
        with pytest.raises(wire.Refused, match="may not act for uid") as refused:
            peer.make(who, b"/srv/home/new")
        assert refused.value.code == ACCESS
        assert peer.err("ACCESS", who, b"/srv/home") == ACCESS
    assert home.json("ls", "/srv/home") == []
    wait_line(home.master, "CREATE", who="plain", caller_uid=ANN, result="ACCESS")


def test_even_root_stays_inside_the_directory(home, authority):
    mount = Mount(home.master, authority.issue("gateway", "web", *LIMITS, "--no-root-squash"))
    admin = Mount(home.master, os.environ["GFS_CREDENTIAL"])
    root = caller(0)
    inodes = {name: admin.make(b"", b"/srv/" + name.encode())[0]
              for name in ("other/f", "other/gone", "home/f", "home/gone", "home/moved")}
    unnamed = admin.make(b"", b"/srv/other/x", anonymous=1)[0]
    home.ok("rm", "/srv/other/gone", "/srv/home/gone")
    home.ok("mv", "/srv/home/moved", "/srv/other/moved")
    mine = mount.make(root, b"/srv/home/x", anonymous=1)[0]
    home.master.kill()
    home.master.start()
    home.wait_servers_up(1)
    mount = Mount(home.master, os.path.join(authority.path, "gateway-web.cred"))
    before = home.ok("ls", "-lR", "/").text, home.json("trash", "ls")

    now = wire.field(AT_MS, int(time.time() * 1000) + 1)
    for path in (b"/", b"/srv", b"/srv/other", b"/srv/other/f", b"/srv/missing", b"/srv/homes"):
        for name in ("LOOKUP", "READDIR", "POLICY_GET", "FSCK", "WHY", "CREATE", "MKDIR"):
            who = b"" if name in ("FSCK", "WHY") else root
            assert mount.err(name, who, path) == ACCESS, (name, path)
        assert mount.err("LOOKUP", root, path, more=now) == ACCESS, path
    for inode in (inodes["other/f"], inodes["other/gone"], inodes["home/moved"], unnamed):
        for name in ("CHUNKS", "LEASE", "TRUNCATE", "COMMIT", "WAIT"):
            assert mount.err(name, root, inode) == ACCESS, (name, inode)
    for name, *values in (("REMOVE", b"/srv/home", 1, 1),
                          ("RENAME", b"/srv/home", b"/srv/home2"),
                          ("RENAME", b"/srv/home/f", b"/srv/other/g"),
                          ("RENAME", b"/srv/other/f", b"/srv/home/g"),
                          ("SNAPSHOT", b"/srv/other/f", b"/srv/home/g"),
                          ("SNAPSHOT", b"/srv/home/f", b"/srv/other/g"),
                          ("PUBLISH", mine, b"/srv/other/g"),
                          ("PUBLISH", unnamed, b"/srv/home/g"),
                          ("UNDELETE", b"/srv/home/gone", b"/srv/other/g")):
        assert mount.err(name, root, *values) == ACCESS, (name, values)
    assert mount.err("UNDELETE", root, b"/srv/other/gone", b"/srv/home/g") == NOT_FOUND
    assert mount.err("PURGE", root, b"/srv/other") == 0
    listing = mount.ask("TRASH", message(b"/") + root)[1]
    assert b"/srv/home/gone" in listing and b"other" not in listing
    assert (home.ok("ls", "-lR", "/").text, home.json("trash", "ls")) == before

    for inode in (inodes["home/f"], inodes["home/gone"], mine):
        assert mount.err("CHUNKS", root, inode) == 0
    assert mount.err("LOOKUP", root, b"/srv/home/f", more=now) == 0
    assert mount.err("PUBLISH", root, mine, b"/srv/home/published") == 0
    assert mount.err("UNDELETE", root, b"/srv/home/gone") == 0
    assert mount.err("SNAPSHOT", root, b"/srv/home/f", b"/srv/home/copy") == 0
    for uid, err in ((ANN, 0), (27, PERM)):
        chown = wire.field(10, 1) + wire.field(11, uid)
        assert mount.err("SETATTR", root, b"/srv/home/f", more=chown) == err


def test_links_and_base_inodes_do_not_lead_outside(home, authority):
    mount = Mount(home.master, authority.issue("gateway", "web", *LIMITS))
    admin = Mount(home.master, os.environ["GFS_CREDENTIAL"])
    ann = caller(ANN)
    outside, shared = (admin.make(b"", b"/srv/other/" + name)[0] for name in (b"f", b"shared"))
    admin.ok("LINK", 0, b"/srv/other/shared", 0, b"/srv/home/shared")
    top, other = (home.json("stat", path)["inode"] for path in ("/srv/home", "/srv/other"))

    assert mount.err("LOOKUP", ann, b"shared", more=wire.field(BASE, top)) == 0
    assert mount.err("CHUNKS", ann, shared) == 0
    assert mount.err("LINK", ann, shared, b"", top, b"third") == 0
    for base, path in ((other, b"f"), (other, b"shared"), (other, b""), (outside, b""), (1, b"")):
        assert mount.err("LOOKUP", ann, path, more=wire.field(BASE, base)) == ACCESS, (base, path)
    assert mount.err("LINK", ann, outside, b"", top, b"stolen") == ACCESS
    assert mount.err("LINK", ann, 0, b"/srv/other/f", top, b"stolen") == ACCESS
    assert mount.err("LINK", ann, shared, b"", other, b"planted") == ACCESS

    admin.ok("MKNOD", 0, b"/srv/other/back", stat.S_IFLNK, 0o777, 0, b"/srv/home")
    for number, (target, err) in enumerate(((b"shared", 0), (b"../home/shared", 0),
                                            (b"/srv/home/shared", 0), (b"..", ACCESS),
                                            (b"../other/f", ACCESS), (b"/srv/missing", ACCESS),
                                            (b"/srv/other/back/shared", ACCESS))):
        link = b"/srv/home/link%d" % number
        assert mount.err("MKNOD", ann, 0, link, stat.S_IFLNK, 0o777, 0, target) == 0
        assert mount.err("LOOKUP", ann, link, more=wire.field(FOLLOW, 2)) == err, target
    assert mount.err("CREATE", ann, b"/srv/home/link5", more=wire.field(FOLLOW, 2)) == ACCESS
    for name in ("READLINK", "GETXATTR"):
        assert mount.err(name, ann, 0, b"/srv/other/back") == ACCESS
    assert mount.err("SETXATTR", ann, outside, b"", message(b"user.a", b"b")) == ACCESS


def test_chunkservers_serve_such_a_credential(home, authority, monkeypatch):
    home.put_bytes(b"outside", "/srv/other/f", "--goal", "1")
    monkeypatch.setenv("GFS_CREDENTIAL", authority.issue("gateway", "web", *LIMITS))
    home.put_bytes(b"inside", "/srv/home/f", "--goal", "1")
    assert home.get_bytes("/srv/home/f") == b"inside"
    assert "confined to /srv/home" in home.fails("cat", "/srv/other/f").err


def test_without_credentials_the_caller_owns_new_files(no_credentials, make_cluster):
    mount = Mount(make_cluster(servers=1).master, None)
    assert mount.make(caller(ANN, STAFF), b"/f")[1:] == (ANN, STAFF)


def test_renewal_keeps_the_limits_and_bad_limits_are_refused(folder):
    authority = Authority(os.path.join(folder, "authority"))
    authority.issue("gateway", "web", "--caller-uids", "7,1000-1999", "--directory", "/my files")
    authority.run("renew", authority.path)
    listing = " ".join(authority.run("list", authority.path))
    assert listing.count("for uids 7-7,1000-1999 and gids 7-7,1000-1999 in /my files") == 2
    for role, options, words in (
            ("gateway", ["--caller-uids", "1-9"], "needs --role gateway"),
            ("gateway", ["--no-root-squash"], "needs --role gateway"),
            ("master", LIMITS, "needs --role gateway"),
            ("gateway", ["--caller-uids", "9-1", "--directory", "/"], "invalid ids '9-1'"),
            ("gateway", ["--caller-uids", "1,", "--directory", "/"], "invalid ids"),
            ("gateway", ["--caller-uids", "1-9", "--directory", "home"], "invalid path"),
            ("gateway", ["--caller-uids", "1-9", "--directory", "/a/../b"], "invalid path")):
        done = subprocess.run([GFSCTL, "security", "issue", authority.path, "--role", role, "x",
                               *options], capture_output=True, text=True, check=False)
        assert done.returncode == 2 and words in done.stderr, done.stderr
