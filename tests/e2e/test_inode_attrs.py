"""Links, special files, times and extended attributes on the wire: rules, and what they survive."""

import os
import struct
import sys

import pytest

import wire
from cluster import random_bytes
from daemon import ROOT
from masters import GroupCluster, in_use
from test_backup import backup_file, ended_well
from test_rebuild import SERVER_FAST, lose_master, rebuild, wait_told
from test_rights_walk import AGE_MS, BOB, EVE, NUMBERS, SHADOW_MS, User, enrol, message
from waiting import wait_until
from wire import field, fields

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

FIFO, CHAR, REGULAR, LINK = 0o010000, 0o020000, 0o100000, 0o120000
INVAL, PERM, ACCESS, STARTING, UNSUPPORTED = 1, 10, 17, 24, 80
# Fields of Attr.
INODE, LENGTH, MTIME_MS, MODE, UID = 1, 3, 6, 8, 9
FORMAT, CHANGE, RDEV, MTIME_NS, ATIME_MS, ATIME_NS, HAS_XATTRS = 80, 82, 83, 84, 86, 87, 88
# Fields of SetattrRequest.
POSIX = field(100, b"")
MTIME_NOW, ATIME_NOW = field(84, 1), field(85, 1)
MTIME = field(82, message(2 * 1000, 123_456_789))
ATIME = field(83, message(2 * 2000, 987_654_321))


def set_mode(mode):
    return field(6, 1) + field(7, mode)


def set_uid(uid):
    return field(10, 1) + field(11, int(uid))


class Client(User):
    def __init__(self, master, credential=None):
        super().__init__(master, credential)

    def call(self, kind, request, payload=b""):
        def attempt():
            try:
                return User.call(self, kind, request, payload)
            except wire.Refused as refusal:
                if refusal.code != STARTING:
                    raise
                return None
        return wait_until(attempt, "the master has started", 60)

    def stat(self, path):
        return fields(self.ok("LOOKUP", path)[1])

    def setattr(self, path, more):
        return self.ask("SETATTR", message(path) + more)[0]

    def getxattr(self, path, name):
        return fields(self.ok("GETXATTR", 0, path, name)[1]).get(2, b"")

    def setxattr(self, path, name, value):
        self.ok("SETXATTR", 0, path, message(name, value))


LARGE = random_bytes(65536)


def make_tree(cluster, client):
    cluster.ok("mkdir", "/d")
    client.ok("MKNOD", 0, b"/d/link", LINK, 0, 0, b"t" * 4095)
    client.ok("MKNOD", 0, b"/d/null", CHAR, 0o666, 0x103)
    client.ok("MKNOD", 0, b"/d/f", REGULAR, 0)
    client.setxattr(b"/d/f", b"user.large", LARGE)
    client.setxattr(b"/d/f", b"trusted.more", LARGE[:60000])
    assert client.setattr(b"/d/f", MTIME + ATIME) == 0
    cluster.ok("snapshot", "/d", "/d2")
    cluster.ok("rm", "-r", "/d2")
    return [client.stat(path) for path in (b"/d", b"/d/link", b"/d/null", b"/d/f")]


def check_tree(client, before):
    _, link, null, file = now = [client.stat(path)
                                 for path in (b"/d", b"/d/link", b"/d/null", b"/d/f")]
    assert now == before
    assert (link[FORMAT], link[MODE], link[LENGTH]) == (LINK, LINK | 0o777, 4095)
    assert (null[FORMAT], null[MODE], null[RDEV]) == (CHAR, 0o666, 0x103)
    assert MODE not in file and file[HAS_XATTRS]
    assert [file[key] for key in (MTIME_MS, MTIME_NS, ATIME_MS, ATIME_NS)] == [
        1000_123, 456_789, 2000_987, 654_321]
    assert client.ok("READLINK", 0, b"/d/link")[2] == b"t" * 4095
    assert client.getxattr(b"/d/f", b"user.large") == LARGE


def test_attributes_survive_a_restart_a_restore_a_rebuild_and_the_trash(make_cluster):
    cluster = make_cluster(server_options=SERVER_FAST)
    before = make_tree(cluster, Client(cluster.master))
    cluster.master.restart()
    cluster.wait_servers_up(3)
    check_tree(Client(cluster.master), before)

    name = backup_file(cluster)
    lose_master(cluster)
    ended_well("--data", cluster.master.data, "--restore", name)
    cluster.master.start()
    cluster.wait_servers_up(3)
    check_tree(Client(cluster.master), before)

    wait_told(cluster)
    cluster.ok("snapshot", "/d", "/many")
    for number in range(5):  # the last copy is 2 MiB of attributes, more than one message holds
        cluster.ok("snapshot", "/many", "/copy")
        cluster.ok("mv", "/copy", f"/many/{number}")
    wait_told(cluster)
    lose_master(cluster)
    assert rebuild(cluster)["attributes_dropped"] == 0
    client = Client(cluster.master)
    check_tree(client, before)
    cluster.ok("undelete", "-r", "/d2")
    for path in (b"/d2/f", b"/many/4/f", b"/many/4/3/2/1/0/f"):
        assert client.getxattr(path, b"user.large") == LARGE


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=1))


def test_a_follower_answers_and_takes_over(group):
    def make_fifo():  # refused until the masters know each other's formats
        return Client(group.wait_leader()).ask("MKNOD", message(0, b"/fifo", FIFO))[0] == 0
    wait_until(make_fifo, "the format is raised", 30)
    leader = group.wait_leader()
    before = make_tree(group, Client(leader))
    follower = Client(group.follower())
    shadow = field(SHADOW_MS, 600_000)
    group.ok("mkdir", "/last")
    wait_until(lambda: follower.ask("LOOKUP", message(b"/last") + shadow)[0] == 0,
               "it follows", 30)
    reply = follower.call(NUMBERS["GETXATTR"], message(0, b"/d/f", b"user.large") + shadow)[0]
    assert AGE_MS in reply and fields(reply[1])[2] == LARGE
    reply = follower.call(NUMBERS["READLINK"], message(0, b"/d/link") + shadow)[0]
    assert reply[2] == b"t" * 4095
    leader.kill()
    group.ok("mkdir", "/after")
    check_tree(Client(group.wait_leader()), before)


def test_every_write_changes_the_counter_and_no_read_does(cluster):
    client = Client(cluster.master)
    cluster.put_bytes(b"0123456789", "/f")
    seen = [client.stat(b"/f")]
    cluster.get_bytes("/f")
    assert [client.stat(b"/f")] == seen
    with gfs.connect(cluster.master.addr) as fs:
        with fs.open_raw("/f", gfs.OpenFlags.WRITE) as file:
            for _ in range(3):
                file.pwrite(b"x", 1)
                file.sync()
                seen.append(client.stat(b"/f"))
        for _ in range(3):
            fs.append("/f", [b"record"])
            seen.append(client.stat(b"/f"))
    changes = [attr[CHANGE] for attr in seen]
    assert changes == sorted(set(changes))
    assert len({(attr[ATIME_MS], attr.get(ATIME_NS)) for attr in seen}) == 1


def test_the_old_calls_get_an_error_for_data_that_is_not_there(cluster):
    client = Client(cluster.master)
    client.ok("MKNOD", 0, b"/link", LINK, 0, 0, b"target")
    client.ok("MKNOD", 0, b"/fifo", FIFO, 0o666)
    for path, words in ((b"/link", "symbolic link"), (b"/fifo", "FIFO")):
        inode = client.stat(path)[INODE]
        for name, request in (("CHUNKS", (inode,)), ("LEASE", (inode,)), ("TRUNCATE", (inode, 1))):
            with pytest.raises(wire.Refused, match=words):
                client.ok(name, *request)
    with gfs.connect(cluster.master.addr) as fs, pytest.raises(gfs.GfsError, match="symbolic link"):
        with fs.open_raw("/link") as file:
            file.read()
    assert client.ask("READLINK", message(0, b"/fifo"))[0] == INVAL


def test_publish_sets_everything_or_nothing(cluster):
    client = Client(cluster.master)
    inode = client.create(b"/f", anonymous=1)
    unnamed = client.ok("CHUNKS", inode)
    acl = struct.pack("<I" + "HHi" * 5, 2, 1, 6, -1, 2, 4, 7, 4, 0, -1, 16, 4, -1, 32, 0, -1)
    good = (message(inode, b"/f") + field(85, set_mode(0o4600) + set_uid(5) + MTIME) +
            field(86, message(b"user.a", b"1")) +
            field(86, message(b"system.posix_acl_access", acl)))
    assert client.ask("PUBLISH", good + field(86, message(b"bad.a", b"1")))[0] == UNSUPPORTED
    assert client.ask("PUBLISH", good + field(87, b"a link has no user attributes"))[0] == PERM
    assert client.ask("PUBLISH", good + field(4, message(inode + 1)))[0] == INVAL
    assert client.ok("CHUNKS", inode) == unnamed and not cluster.exists("/f")
    attr = fields(client.call(NUMBERS["PUBLISH"], good)[0][1])
    assert (attr[MODE], attr[UID], attr[MTIME_MS], attr[MTIME_NS]) == (0o4640, 5, 1000_123, 456_789)
    assert client.getxattr(b"/f", b"user.a") == b"1"
    assert client.getxattr(b"/f", b"system.posix_acl_access") == acl

    client.call(NUMBERS["PUBLISH"],
                message(client.create(b"/l", anonymous=1), b"/l") + field(87, b"f"))
    assert client.ok("READLINK", 0, b"/l")[2] == b"f"

    assert client.setattr(b"/f", set_uid(6)) == 0 and client.stat(b"/f")[MODE] == 0o4640
    assert client.setattr(b"/f", set_uid(7) + POSIX) == 0 and client.stat(b"/f")[MODE] == 0o640


def test_a_directory_keeps_setgid_for_requests_of_older_clients(secure, authority):
    bob = Client(secure.master, enrol(authority)[0])
    secure.ok("mkdir", "/all")
    secure.ok("chmod", "2777", "/all")  # new directories get a group that bob is not in
    bob.ok("MKDIR", b"/all/d")
    for more, mode in ((b"", 0o2775), (field(8, 1), 0o2775), (POSIX, 0o775)):  # 8: recursive
        assert bob.setattr(b"/all/d", set_mode(0o2775) + more) == 0
        assert bob.stat(b"/all/d")[MODE] == mode


def test_users_are_held_to_the_rules_of_posix(secure, authority):
    bob, eve = (Client(secure.master, credential) for credential in enrol(authority))
    secure.ok("mkdir", "/all")
    secure.ok("chmod", "2777", "/all")  # new files get a group that neither user is in
    bob.create(b"/all/closed", 0o644)
    inode = bob.create(b"/all/open", 0o6777)
    assert bob.stat(b"/all/open")[MODE] == 0o4777
    assert bob.setattr(b"/all/open", set_mode(0o6777)) == 0
    assert bob.stat(b"/all/open")[MODE] == 0o4777
    for who, path, request, err in (
            (eve, b"/all/open", MTIME_NOW + ATIME_NOW, 0),
            (eve, b"/all/closed", MTIME_NOW + ATIME_NOW, ACCESS),
            (eve, b"/all/open", MTIME, PERM),
            (eve, b"/all/open", MTIME_NOW + ATIME, PERM),
            (eve, b"/all/open", ATIME_NOW, PERM),
            (eve, b"/all/open", set_mode(0o4776) + POSIX, PERM),
            (eve, b"/all/open", set_mode(0o777), ACCESS),
            (bob, b"/all/closed", set_uid(EVE) + POSIX, PERM),
            (bob, b"/all/closed", set_uid(BOB) + POSIX, 0),
            (bob, b"/all/closed", field(82, message(0, 10**9)), INVAL),
            (bob, b"/all/closed", MTIME + ATIME, 0)):
        assert who.setattr(path, request) == err, (path, request)
    assert bob.ask("MKNOD", message(0, b"/all/null", CHAR, 0o666, 0x103))[0] == PERM

    bob.ok("TRUNCATE", inode, 1)
    assert bob.stat(b"/all/open")[MODE] == 0o4777
    for write in (lambda: eve.ok("TRUNCATE", inode, 0), lambda: eve.ask("LEASE", message(inode)),
                  lambda: eve.setattr(b"/all/open", set_mode(0o777) + POSIX)):
        assert bob.setattr(b"/all/open", set_mode(0o4777)) == 0
        write()
        assert bob.stat(b"/all/open")[MODE] == 0o777
