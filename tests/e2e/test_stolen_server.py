"""The test has the valid credential of one chunkserver, and goes for what the others store."""

import os
import struct
import uuid

import pytest

import wire
from authority import credentials
from cluster import BLOCK, random_bytes
from test_rebuild import begin_rebuild, lose_master, tree_of, wait_serving, wait_told
from wire import field

TOKEN, CREDENTIAL = 55, 69
NAME = b"salaries-of-the-board"
PATH = "/" + NAME.decode()
DATA = random_bytes(1000)


class Thief:
    """Of the host `stolen`, in a cluster whose other hosts store one file."""

    def __init__(self, cluster, authority):
        self.cluster = cluster
        self.credential = authority.issue("chunkserver", "stolen")
        chunk = cluster.json("stat", PATH)["chunks"][0]
        self.handle, self.version = int(chunk["handle"], 16), chunk["version"]
        self.chunk = field(1, self.handle) + field(2, self.version)

    def at(self, daemon, **options):
        return wire.Peer(daemon.port, wire.ROLE_CHUNKSERVER, self.credential, **options)

    def claims_in_vain(self):
        """To have the chunk: good, corrupt, and of a later version."""
        master = self.at(self.cluster.master)
        master.register()
        for more in (b"", field(4, 1), field(2, self.version + 1), field(5, 1)):
            state = self.chunk + field(3, len(DATA)) + more
            for kind, message in ((wire.HEARTBEAT, field(5, 1) + field(6, state)),
                                  (wire.CHUNK_REPORT, field(2, 2**64 - 1) + field(3, state))):
                master.call(kind, message)
                chunk = self.cluster.json("stat", PATH)["chunks"][0]
                assert chunk["version"] == self.version
                assert {replica["state"] for replica in chunk["replicas"]
                        if replica["addr"] == "127.0.0.1:1"} <= {"stale"}
        assert {kind for _, kind, _ in master.asked} <= {wire.TELL, wire.DELETE_CHUNKS}
        master.close()


@pytest.fixture
def thief(authority, make_cluster):
    cluster = make_cluster(servers=0, master_options=credentials(authority)["master_options"])
    for host in ("node1", "node2", "node3"):
        cluster.add_server("--credential", authority.issue("chunkserver", host))
    cluster.wait_servers_up(3)
    cluster.put_bytes(DATA, PATH)
    yield Thief(cluster, authority)
    cluster.wait_replicas_ok(PATH, 3)
    assert cluster.get_bytes(PATH) == DATA
    cluster.ok("scrub", PATH)


def refusal(call, *args):
    with pytest.raises(wire.Refused) as refused:
        call(*args)
    return refused.value.code


def test_its_keys_open_nothing_elsewhere(thief, authority):
    key = wire.fields(thief.at(thief.cluster.master).register()[41])
    harm = b"harm"
    serial = field(3, thief.version << 32 | 2)
    order = (thief.chunk + serial + field(5, len(harm)) + field(6, bytes(16)) + field(7, BLOCK) +
             field(8, struct.pack("<I", wire.crc32c(harm))))
    read = thief.chunk + field(4, 10)

    def forged(right, holder=wire.HOLDER_CHUNKSERVER, name=b"stolen", by=key):
        return wire.token(by, holder, name, right, thief.handle, thief.version)

    for server in thief.cluster.servers:
        peer = thief.at(server)
        for token in (b"", forged(wire.TOKEN_READ), forged(wire.TOKEN_ORDER)):
            assert refusal(peer.call, wire.READ, read + token) == TOKEN
            assert refusal(peer.call, wire.DIGEST, thief.chunk + token) == TOKEN
            assert refusal(peer.call, wire.APPLY, order + token, harm) == TOKEN
            assert refusal(peer.call, wire.SETTLE, field(1, thief.chunk + serial + token)) == TOKEN
        friend = wire.Peer(server.port, wire.ROLE_CLIENT, authority.user("eve"))
        token = forged(wire.TOKEN_READ, wire.HOLDER_USER, b"eve")
        assert refusal(friend.call, wire.READ, read + token) == TOKEN
    # The forgery is as good as can be: with the key of node1 it works there.
    node1 = wire.Peer(thief.cluster.master.port, wire.ROLE_CHUNKSERVER,
                      authority.issue("chunkserver", "node1"), os.urandom(16))
    token = forged(wire.TOKEN_READ, by=wire.fields(node1.register("127.0.0.1:2")[41]))
    assert thief.at(thief.cluster.servers[0]).call(wire.READ, read + token)[1] == DATA[:10]


def test_it_passes_for_no_other_server_and_no_holder_of_the_chunk(thief):
    cluster = thief.cluster
    victim = cluster.server_list()[0]

    def attack():
        double = thief.at(cluster.master, peer_id=uuid.UUID(victim["id"]).bytes)
        assert refusal(double.register, victim["addr"]) == CREDENTIAL
        refusal(double.call, wire.HEARTBEAT, field(7, struct.pack("<Q", thief.handle)))
        thief.claims_in_vain()

    attack()
    for server in cluster.servers:
        server.kill()
    cluster.master.restart()
    attack()  # as the first that this master hears
    for server in cluster.servers:
        server.start()


def test_it_neither_sees_nor_changes_the_namespace(thief):
    cluster = thief.cluster
    master = thief.at(cluster.master)
    master.register()
    longer = field(3, thief.handle) + field(4, thief.version) + field(5, 5000)
    assert master.call(wire.APPENDED, field(1, longer))[0][1] != b"\0"
    assert cluster.json("stat", PATH)["size"] == len(DATA)
    master.sock.sendall(wire.frame(wire.LOOKUP, field(1, b"/")))
    while got := wire.read_frame(master.sock):
        assert got[0] != wire.LOOKUP


def test_the_facts_it_keeps_are_sealed(thief, authority):
    cluster = thief.cluster
    wait_told(cluster)
    before, root = tree_of(cluster), cluster.json("stat", "/")["inode"]
    for server in cluster.servers:
        asker = wire.Peer(server.port, wire.ROLE_MASTER, authority.issue("master", "asker"))
        asker.sock.sendall(wire.frame(wire.FACTS))
        kept = wire.read_frame(asker.sock)[2]
        assert len(kept) > 200 and NAME not in kept
    lose_master(cluster)
    # One server's disk now says that the name was removed, later than all else.
    gone = (field(1, b"N" + struct.pack(">Q", root) + NAME) + field(3, 1) +
            b"\x21" + struct.pack("<Q", 1 << 56))
    asker.call(wire.TELL, field(1, gone))
    begin_rebuild(cluster, 1)
    wait_serving(cluster, 3)
    assert "event=facts_unproven" in cluster.master.log(100)
    assert tree_of(cluster) == before
