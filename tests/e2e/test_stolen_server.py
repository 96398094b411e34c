"""The test has the valid credential of one chunkserver, and goes for what the others store."""

import contextlib
import os
import socket
import ssl
import struct
import sys
import threading
import uuid

import pytest

import wire
from authority import credentials
from cluster import BLOCK, random_bytes
from daemon import ROOT
from test_rebuild import lose_master, rebuild, tree_of, wait_told
from waiting import wait_until
from wire import field

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

REPLICA_FAILED, TOKEN, CREDENTIAL = 49, 55, 69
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
        # A server is pinged when its heartbeats are late.
        assert {kind for _, kind, _ in master.asked} - {wire.PING} <= {wire.TELL, wire.DELETE_CHUNKS}
        master.close()


class Squatter:
    """Listens at a port as a chunkserver, and notes the types of what it is asked."""

    def __init__(self, port, credential):
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(credential)
        self.asked, self.callers = [], set()
        self.listener = wait_until(lambda: self.listen(port), "the port free")
        threading.Thread(target=self.accept, daemon=True).start()

    @staticmethod
    def listen(port):
        try:
            return socket.create_server(("127.0.0.1", port))
        except OSError:  # it is the near end of another test's connection
            return None

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                sock = self.listener.accept()[0]
                threading.Thread(target=self.serve, args=(sock,), daemon=True).start()

    def serve(self, plain):
        self.callers.add(plain)
        ok = field(1, wire.VERSION) + field(4, wire.ROLE_CHUNKSERVER) + field(5, wire.PEER_ID)
        with contextlib.suppress(OSError), self.context.wrap_socket(plain, True) as sock:
            while got := wire.read_numbered(sock):
                number, kind = got[:2]
                if kind not in (wire.HELLO, wire.PING):
                    self.asked.append(kind)
                sock.sendall(wire.frame(kind, ok if kind == wire.HELLO else b"",
                                        flags=wire.FLAG_REPLY, request=number))
        self.callers.remove(plain)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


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
    victim = cluster.json("servers")[0]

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


def test_at_the_address_of_another_server_it_is_asked_nothing(thief, authority):
    cluster = thief.cluster
    large = random_bytes(4 * BLOCK)
    cluster.put_bytes(DATA, "/only", "--goal", "1")
    victim = cluster.replicas("/only")[0][0]
    other = next(server for server in cluster.servers if server is not victim)
    addr, host = victim.addr, f"node{cluster.servers.index(victim) + 1}"
    line = f"{addr} has the credential of stolen, not of {host}"
    victim.kill()
    with contextlib.closing(Squatter(victim.port, thief.credential)) as squatter:
        # As after forged ARP: the master hears the server, and the others reach the thief.
        victim.addr, victim.args = None, victim.args + ["--advertise", addr]
        victim.start()
        wait_until(lambda: line in cluster.ctl("scrub", PATH).err or squatter.asked, "a refusal")
        assert cluster.get_bytes(PATH) == DATA
        wait_until(lambda: line in cluster.fails("--timeout", "1", "get", "/only", "-").err, "the reason")
        with gfs.connect(cluster.master.addr, timeout_ms=1000) as fs, pytest.raises(OSError):
            fs.append("/only", large)  # gfsctl would read the file first, and stop there
        for i, data in enumerate([DATA] * 4 + [large] * 4):  # for primaries that differ
            cluster.put_bytes(data, f"/new{i}")
            assert cluster.get_bytes(f"/new{i}") == data

        user = wire.Peer(other.port, wire.ROLE_CLIENT, authority.user("eve"))

        def push(to):
            user.call(wire.PUSH, field(1, os.urandom(16)) + field(3, len(DATA)) + field(4, BLOCK) +
                      field(5, struct.pack("<I", wire.crc32c(DATA))) + field(6, addr.encode()) +
                      field(41, to.encode()), DATA)

        with pytest.raises(wire.Refused, match=f"{REPLICA_FAILED}: .*{line}"):
            push(host)
        assert squatter.asked == []
        wait_until(lambda: not squatter.callers, "nobody staying with the thief")
        push("stolen")  # it would have noticed
        assert squatter.asked == [wire.PUSH]
    victim.kill()
    victim.addr = addr
    victim.start()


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
    rebuild(cluster)
    assert "event=facts_unproven" in cluster.master.log(100)
    assert tree_of(cluster) == before
