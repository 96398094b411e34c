"""With credentials, the certificate says whose a file is, and whose an id is."""

import struct

import pytest

import wire
from authority import credentials
from waiting import wait_until

MKDIR, APPEND = 105, 204
RECORD = 8  # bytes


@pytest.fixture
def small(authority, make_cluster):
    options = credentials(authority)
    options["master_options"] += ["--goal", "1", "--min-replicas", "1"]
    return make_cluster(servers=1, **options)


def owner(cluster, path):
    attr = cluster.json("stat", path)
    return attr["uid"], attr["gid"]


def fixed(number, form, value):
    return wire.varint(number << 3 | {"Q": 1, "I": 5}[form]) + struct.pack("<" + form, value)


def test_what_an_administrator_creates_belongs_to_the_credential(small, authority):
    admin = "--credential", authority.user("adm", "--groups", "admin", "--uid", "7001",
                                           "--gids", "7002")
    small.ok(*admin, "mkdir", "-p", "/d/e")
    small.ok(*admin, "touch", "/d/touched", "/d/too")
    small.ok(*admin, "put", "-", "/d/put", stdin=b"secret")
    small.ok(*admin, "append", "/d/appended", stdin=b"secret")
    small.ok(*admin, "cp", "/d/put", "/d/copied")
    small.ok(*admin, "snapshot", "/d/put", "/d/snapshot")
    small.ok(*admin, "put", "-r", authority.path, "/d/tree")
    small.ok(*admin, "rm", "/d/too")
    small.ok(*admin, "undelete", "/d/too", "--to", "/d/above/too")
    paths = small.ok("find", "/d").lines
    assert len(paths) > 10
    assert {path: owner(small, path) for path in paths} == dict.fromkeys(paths, (7001, 7002))
    small.ok(*admin, "chown", "5:6", "/d/put")
    assert owner(small, "/d/put") == (5, 6)
    small.ok("--credential", authority.issue("master"), "touch", "/of-a-master")
    assert owner(small, "/of-a-master") == (0, 0)


def test_an_operation_id_is_its_users_alone(small, authority):
    small.ok("chmod", "777", "/")
    bob, eve = authority.user("bob"), authority.user("eve")

    def connect(credential):
        return wire.Peer(small.master.port, wire.ROLE_CLIENT, credential)

    def mkdir(peer, path):
        peer.call(MKDIR, wire.field(1, path) + wire.field(4, bytes(range(16))))

    first, second = connect(bob), connect(eve)  # with the same client id, too
    mkdir(second, b"/eve")
    mkdir(first, b"/bob")
    assert small.exists("/bob")
    small.master.kill()
    small.master.start()
    mkdir(connect(authority.user("bob")), b"/bob")  # a retry, with a renewed credential
    mkdir(connect(authority.user("dora")), b"/dora")
    assert small.exists("/dora")


class Writer:
    """A user who calls itself producer 7, like all the others here."""

    def __init__(self, cluster, credential, path):
        self.cluster, self.credential = cluster, credential
        self.inode = cluster.json("stat", path)["inode"]

    def send(self, kind, data, more):
        def attempt():
            master = wire.Peer(self.cluster.master.port, wire.ROLE_CLIENT, self.credential)
            server = wire.Peer(self.cluster.servers[0].port, wire.ROLE_CLIENT, self.credential)
            try:
                asked = wire.field(1, int(self.inode)) + wire.field(5, int(kind == APPEND))
                lease = wire.fields(master.call(wire.LEASE, asked)[0][1])
                head = wire.field(1, lease[1]) + wire.field(2, lease[2]) + wire.field(40, lease[40])
                return [server.call(kind, head + more, data)[0]]
            except wire.Refused:
                return None  # the server has no token key yet, or has lost its lease
            finally:
                master.close()
                server.close()
        return wait_until(attempt, "the answer of the primary")[0]

    def append(self, data):
        """Returns (offset, whether it was taken for a retry)."""
        reply = self.send(APPEND, data, wire.field(3, RECORD) + wire.field(4, data * 2) +
                          fixed(5, "Q", 7) + wire.field(6, 1) + wire.field(8, 65536) +
                          fixed(9, "I", wire.crc32c(data)))
        return reply.get(1, 0), bool(reply.get(4))

    def retry_write(self, data):
        self.send(wire.WRITE, data, wire.field(4, RECORD) + wire.field(5, data * 2) +
                  wire.field(7, 65536) + fixed(8, "I", wire.crc32c(data)) + fixed(9, "Q", 7) +
                  wire.field(10, 1) + wire.field(11, 1))


def writers(cluster, authority, *names):
    cluster.ok("chmod", "666", "/f")
    return [Writer(cluster, authority.user(name), "/f") for name in names]


def restart_server(cluster):
    cluster.servers[0].kill()
    cluster.servers[0].start()


def test_nobody_makes_another_users_append_count_as_done(small, authority):
    small.ok("touch", "/f")
    eve, bob = writers(small, authority, "eve", "bob")
    assert eve.append(b"from eve") == (0, False)
    assert bob.append(b"from bob") == (RECORD, False)
    restart_server(small)
    assert bob.append(b"from bob") == (RECORD, True)
    assert small.get_bytes("/f") == b"from evefrom bob"


def test_nobody_makes_another_users_write_count_as_done(small, authority):
    small.put_bytes(bytes(RECORD), "/f")
    eve, bob = writers(small, authority, "eve", "bob")
    for writer, data in (eve, b"from eve"), (bob, b"from bob"), (eve, b"from eve"):
        writer.retry_write(data)
    assert small.get_bytes("/f") == b"from bob"


def test_a_retry_is_found_while_older_chunkservers_come_and_go(small, authority):
    def register_older_server():
        peer = wire.Peer(small.master.port, wire.ROLE_CHUNKSERVER, authority.issue("chunkserver"))
        peer.register()
        return peer

    small.ok("set", "dead_missed", "1000")  # the older server sends no heartbeats
    older = register_older_server()
    small.ok("touch", "/f")
    bob, eve = writers(small, authority, "bob", "eve")
    assert bob.append(b"from bob") == (0, False)
    assert eve.append(b"from eve") == (0, True), "recorded so that the older server would find it"
    older.close()
    wait_until(lambda: small.count_up() == 1, "the end of the older server")
    restart_server(small)
    assert bob.append(b"from bob") == (0, True)
