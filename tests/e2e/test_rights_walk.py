"""Every message whose right in gfs_msg.tbl is FILE, by hand: eve is refused what bob is given.

Each request lacks one right only, so that no other check stands in for the one that is meant."""

import os
import re
import time

import pytest

import wire
from authority import credentials
from daemon import ROOT
from masters import GroupCluster, in_use
from session_wire import CONTEXT, fixed64
from waiting import wait_until

BOB, EVE = "100001", "100002"
NOT_FOUND, ACCESS, CORRUPT = 2, 17, 42
AT_MS, SHADOW_MS, AGE_MS = 30, 40, 40  # fields

with open(os.path.join(ROOT, "include", "gfs_msg.tbl")) as table:
    LINES = re.findall(r"^GFS_MSG\((\w+),\s*(\d+),(?:[^,]*,){4}\s*(\w+),", table.read(), re.M)
NUMBERS = {name: int(number) for name, number, _ in LINES}


def message(*values):
    """Its fields, from number 1 on."""
    return b"".join(wire.field(number, value) for number, value in enumerate(values, 1))


class User(wire.Peer):
    FEATURES = 8  # coding, as in 0.4.0; an older peer gets no access key

    def __init__(self, master, credential):
        super().__init__(master.port, wire.ROLE_CLIENT, credential, os.urandom(16),
                         master.addr.rsplit(":", 1)[0], self.FEATURES)

    def ask(self, name, request):
        """(0, the whole reply), or (the error, None)."""
        self.requests += 1
        self.sock.sendall(wire.frame(NUMBERS[name], request, request=self.requests))
        _, flags, reply, _ = wire.read_frame(self.sock)
        return (wire.fields(reply)[1], None) if flags & wire.FLAG_ERROR else (0, reply)

    def ok(self, name, *values):
        return self.call(NUMBERS[name], message(*values))[0]

    def context(self):
        """A new session, and its first handle."""
        session = int.from_bytes(self.ok("SESSION_OPEN")[1], "little")
        return wire.field(CONTEXT, fixed64(2, session) + wire.field(3, 1))

    def writing(self, inode):
        """The context of the file opened for writing; none if that is refused."""
        context = self.context()
        return context if self.ask("OPEN", message(inode, 0, 1) + context)[0] == 0 else b""

    def create(self, path, mode=0o644, anonymous=0):
        return wire.fields(self.ok("CREATE", path, 0, 0, mode, 1, anonymous)[1])[1]


def enrol(authority):
    return [authority.user(name, "--uid", uid, "--gids", uid)
            for name, uid in (("bob", BOB), ("eve", EVE))]


class Home:
    """/bob, where others may look but not write, and /all, where they may do both."""

    def __init__(self, cluster, bob):
        self.cluster, self.bob = cluster, bob
        cluster.ok("set", "session_timeout_ms", "3600000")
        for path, mode in (("/bob", "755"), ("/all", "777")):
            cluster.ok("mkdir", path)
            cluster.ok("chmod", mode, path)
        cluster.put_bytes(b"secret", "/bob/secret")
        cluster.ok("chmod", "600", "/bob/secret")
        cluster.ok("chown", "-R", f"{BOB}:{BOB}", "/bob")
        cluster.wait_replicas_ok("/bob/secret", 3)
        self.secret = cluster.json("stat", "/bob/secret")["inode"]
        bob.ok("MKDIR", b"/bob/closed", 0, 0o700)
        bob.ok("MKDIR", b"/bob/unlisted", 0, 0o711)
        self.unlisted = cluster.json("stat", "/bob/unlisted")["inode"]
        cluster.ok("policy", "set", "/bob/unlisted", "events=on")
        cluster.ok("snapshots", "create", "/bob/unlisted", "s")
        self.saved = cluster.json("stat", "/bob/unlisted/.snapshots/s")["inode"]
        self.files = {name: bob.create(b"/bob/" + name.encode()) for name in (
            "closed/f", "open", "remove", "rename", "truncate", "commit", "lease", "back", "purge")}
        for name in b"", b"/.s3", b"/.s3/versions":
            bob.ok("MKDIR", b"/bob/box" + name, 0, 0o755)
        bob.ok("MKDIR", b"/bob/box/closed", 0, 0o700)
        bob.ok("SETXATTR", 0, b"/bob/box", message(b"system.s3.versioning", b"Enabled"))
        self.box = cluster.json("stat", "/bob/box")["inode"]
        for key in b"k", b"closed/k":
            bob.create(b"/bob/box/" + key)
        bob.create(b"/bob/private", 0o600)
        bob.create(b"/all/loose")
        bob.ok("MKNOD", 0, b"/bob/closed/link", 0o120000, 0, 0, b"f")
        bob.ok("SETXATTR", 0, b"/bob/private", message(b"user.a", b"1"))
        for path in (b"/bob/back", b"/bob/purge"):
            bob.ok("REMOVE", path)
        for host in ("second", "third"):
            cluster.add_server("--host", host)
        cluster.wait_servers_up(5)
        bob.ok("MKDIR", b"/bob/coded", 0, 0o755)
        cluster.ok("policy", "set", "/bob/coded", "code=2+1", "code_after_s=0")
        self.files["coded/f"] = bob.create(b"/bob/coded/f")
        self.first_part = bob.ok("STRIPES_RESERVE", self.files["coded/f"], 0, 0, 1 << 20)[1]
        self.unnamed = [bob.create(b"/all/x", 0o666, anonymous=1) for _ in range(2)]

    def state(self):
        """All that the requests could change."""
        def ask(name, request):
            err, reply = self.bob.ask(name, request)
            assert err == 0, name
            return reply
        return ([ask("READDIR", message(path)) for path in
                 (b"/bob", b"/bob/coded", b"/bob/box", b"/all")],
                [self.bob.ask("CHUNKS", message(inode)) for inode in self.unnamed],
                ask("TRASH", message(b"/")),
                b"events" in ask("POLICY_GET", message(b"/bob/box")),
                self.cluster.ok("events").text.count("replica_bad"))

    def reads(self, who):
        now = wire.field(AT_MS, int(time.time() * 1000) + 1)  # the past has checks of its own
        return [("LOOKUP", message(b"/bob/closed/f")),
                ("LOOKUP", message(b"/bob/closed/f") + now),
                ("READDIR", message(b"/bob/unlisted")),
                ("READDIR", message(b"/bob/unlisted") + now),
                ("LIST_OBJECTS", message(self.unlisted)),
                ("WATCH", message(b"/bob/unlisted")),
                ("SNAPSHOTS_LIST", message(b"/bob/unlisted")),
                ("SNAPSHOTS_DIFF", message(self.saved, self.unlisted)),
                ("VERSION_LOOKUP", message(self.box, b"closed/k")),
                ("CHUNKS", message(self.secret)),
                ("CHUNKS", message(self.files["closed/f"])),
                ("OPEN", message(self.secret, 1) + who.context()),
                ("OPEN", message(self.files["open"], 0, 1) + who.context()),
                ("RESERVE", message(self.files["open"], 1) + who.writing(self.files["open"])),
                ("STRIPES_RESERVE", message(self.files["open"])),
                ("WAIT", message(self.secret, 0, 1)),
                ("POLICY_GET", message(b"/bob/unlisted")),
                ("READLINK", message(0, b"/bob/closed/link")),
                ("GETXATTR", message(0, b"/bob/private", b"user.a")),
                ("TRASH", message(b"/bob")),
                ("FSCK", message(b"/bob/open")),
                ("WHY", message(b"/bob/open"))]

    def changes(self, who):
        chunk = wire.fields(self.bob.ok("CHUNKS", self.secret)[2])
        return [("REPORT_BAD", message(chunk[2], chunk[3], wire.fields(chunk[6])[1], CORRUPT)),
                ("CREATE", message(b"/bob/new")),
                ("PUBLISH", message(self.unnamed[0], b"/all/published")),
                ("PUBLISH", message(who.create(b"/all/x", anonymous=1), b"/bob/published")),
                ("ABANDON", message(self.unnamed[1])),
                ("MKDIR", message(b"/bob/dir")),
                ("MKNOD", message(0, b"/bob/fifo", 0o010000, 0o644)),
                ("SETXATTR", message(0, b"/bob/open", message(b"user.a", b"1"))),
                ("REMOVE", message(b"/bob/remove")),
                ("WATCH_ENABLE", message(self.box)),
                ("VERSION_REMOVE", message(self.box, b"k")),
                ("RENAME", message(b"/bob/rename", b"/all/renamed")),
                ("RENAME", message(b"/all/loose", b"/bob/renamed")),
                ("LINK", message(0, b"/bob/closed/f", 0, b"/all/linked")),
                ("LINK", message(0, b"/bob/open", 0, b"/bob/linked")),
                ("SETATTR", message(b"/bob/open", 0, 0, 0, 0, 1, 0o664)),
                ("TRUNCATE", message(self.files["truncate"], 1)),
                ("PUNCH", message(self.files["truncate"], 0, 1)),
                ("COMMIT", message(self.files["commit"], 1)),
                ("STRIPES_COMMIT", message(self.files["coded/f"], self.first_part, 1, 0b111)),
                ("SNAPSHOT", message(b"/bob/private", b"/all/copy")),
                ("SNAPSHOT", message(b"/bob/open", b"/bob/copy")),
                ("UNDELETE", message(b"/bob/back", b"/all/back")),
                ("PURGE", message(b"/bob/purge")),
                ("LEASE", message(self.files["lease"]))]


def is_refusal(name, err, reply):
    """Of another's trash nobody is told that it is there."""
    if name in ("TRASH", "PURGE"):
        return err == 0 and 1 not in wire.fields(reply)  # no entries
    return err == (NOT_FOUND if name == "UNDELETE" else ACCESS)


def test_every_message_about_files_is_refused_to_another_user(secure, authority):
    bob, eve = (User(secure.master, credential) for credential in enrol(authority))
    home = Home(secure, bob)
    attempts = home.reads(eve) + home.changes(eve)
    assert {name for name, _ in attempts} == {name for name, _, right in LINES if right == "FILE"}

    before = home.state()
    for name, request in attempts:
        assert is_refusal(name, *eve.ask(name, request)), (name, request)
        assert home.state() == before, (name, request)

    # The requests are good ones, and what they do would have been seen.
    for name, request in home.reads(bob):
        err, reply = bob.ask(name, request)
        assert err == 0 and not is_refusal(name, err, reply), (name, request)
    for name, request in home.changes(bob):
        assert bob.ask(name, request)[0] == 0, (name, request)
        before, earlier = home.state(), before
        assert before != earlier, (name, request)


@pytest.fixture
def group(folder, authority):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=1,
                                   **credentials(authority)))


def test_a_master_that_follows_refuses_too(group, authority):
    group.ok("mkdir", "/closed")
    group.ok("touch", "/closed/f")
    group.ok("chmod", "700", "/closed")
    group.ok("chown", "-R", f"{BOB}:{BOB}", "/closed")
    inode = group.json("stat", "/closed/f")["inode"]
    group.ok("mkdir", "/last")
    follower = group.follower()
    bob, eve = (User(follower, credential) for credential in enrol(authority))
    shadow = wire.field(SHADOW_MS, 600_000)
    wait_until(lambda: bob.ask("LOOKUP", message(b"/last") + shadow)[0] == 0, "it follows", 30)
    for name, what in (("LOOKUP", b"/closed/f"), ("READDIR", b"/closed"), ("CHUNKS", inode)):
        request = message(what) + shadow
        assert AGE_MS in bob.call(NUMBERS[name], request)[0]
        assert eve.ask(name, request)[0] == ACCESS, name
        # The check leaves a request for the past to its handler, which must not answer it here.
        assert eve.ask(name, request + wire.field(AT_MS, 1))[0] != 0, name


def test_a_follower_shows_the_acl_and_skips_holes(group, authority, folder):
    sparse = os.path.join(folder, "sparse")
    with open(sparse, "wb") as file:
        file.seek(2 << 20)
        file.write(b"x")
    group.ok("put", "--goal", "1", "--chunk-size", "1M", sparse, "/f")
    group.ok("setfacl", f"u:{BOB}:r", "/f")
    inode = group.json("stat", "/f")["inode"]
    group.ok("mkdir", "/last")
    follower = User(group.follower(), enrol(authority)[0])
    shadow = wire.field(SHADOW_MS, 600_000)
    wait_until(lambda: follower.ask("LOOKUP", message(b"/last") + shadow)[0] == 0, "it follows", 30)

    def from_follower(name, *values):
        reply = follower.call(NUMBERS[name], message(*values) + shadow)[0]
        assert AGE_MS in reply
        return reply

    acl = 2  # a field
    assert int(BOB).to_bytes(4, "little") in from_follower("LOOKUP", b"/f")[acl]
    assert acl not in from_follower("LOOKUP", b"/last")
    # Asks for one chunk from index 1, which is a hole.
    for skip_holes, index in ((0, 1), (1, 2)):
        chunk = from_follower("CHUNKS", inode, 1, 1, 0, skip_holes)[2]
        assert wire.fields(chunk)[1] == index
