"""A replica copied slice by slice from one chunkserver to another. The test is their master."""

import hashlib
import struct
from concurrent.futures import ThreadPoolExecutor

import pytest

import wire
from cluster import BLOCK, random_bytes
from waiting import wait_until

HANDLE, COPY, LATER = 0x700000001, 0x700000002, 0x700000003
PART = 16384
STALE_VERSION, EXISTS = 44, 3
LENGTH = 20 * BLOCK + PART


def client_of(server):
    """With a master's credential, if any, which needs no tokens."""
    return wire.Peer(server.port, wire.ROLE_CLIENT, wire.credentials.get(wire.ROLE_MASTER))


def checksummed(text, length=64):
    """A record that ends with its own CRC-32C: all such records of one length have the same CRC."""
    body = text.ljust(length - 4)
    return body + struct.pack("<I", wire.crc32c(body))


class Servers:
    """Two chunkservers whose master is dead. The first has a chunk: blocks 0 to 3 and the beginning
    of block 20, and nothing between them."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.take_over()
        self.daemons = cluster.servers
        self.masters = [wire.Peer(server.port, wire.ROLE_MASTER) for server in cluster.servers]
        self.clients = [client_of(server) for server in cluster.servers]
        self.data = bytearray(LENGTH)
        self.grant(1, fresh=True)
        for offset in list(range(0, 4 * BLOCK, PART)) + [20 * BLOCK]:
            self.write(1, offset, random_bytes(PART, offset))
        self.revoke(1)

    def take_over(self):
        """With credentials, a third server of the same host first learns the key of their tokens."""
        self.key = wire.Peer(self.cluster.master.port, wire.ROLE_CHUNKSERVER).register().get(41)
        self.cluster.master.kill()

    def start_source(self):
        self.daemons[0].start()
        if self.key:  # it has none until it has met a master
            self.cluster.master.start()
            self.cluster.wait_servers_up(2)
            self.take_over()

    def restart_target(self):
        self.daemons[1].kill()
        self.daemons[1].start()
        self.masters[1] = wire.Peer(self.daemons[1].port, wire.ROLE_MASTER)
        self.clients[1] = client_of(self.daemons[1])

    def token(self, handle, version):
        if not self.key:
            return b""
        return wire.token(wire.fields(self.key), wire.HOLDER_CHUNKSERVER, b"node", wire.TOKEN_READ,
                          handle, version)

    def grant(self, version, fresh=False):
        self.masters[0].call(wire.GRANT_LEASE, wire.field(1, HANDLE) + wire.field(2, version) +
                             wire.field(3, int(fresh)) + wire.field(4, 60000) +
                             wire.field(5, 64 << 20))

    def revoke(self, version):
        self.masters[0].call(wire.GRANT_LEASE, wire.field(1, HANDLE) + wire.field(2, version) +
                             wire.field(8, 1))

    def write(self, version, offset, part, more=b""):
        self.data[offset:offset + len(part)] = part
        self.clients[0].call(
            wire.WRITE, wire.field(1, HANDLE) + wire.field(2, version) + wire.field(3, offset) +
            wire.field(4, len(part)) + wire.field(5, bytes(16)) +
            wire.field(7, BLOCK - offset % BLOCK) +
            wire.field(8, struct.pack("<I", wire.crc32c(part))) + more, part)

    def write_first_block(self, version, block):
        self.data[:BLOCK] = block
        data_id = block[:16]
        self.clients[0].call(
            wire.PUSH, wire.field(1, data_id) + wire.field(3, BLOCK) + wire.field(4, BLOCK) +
            wire.field(5, struct.pack("<I", wire.crc32c(block))), block)
        self.clients[0].call(wire.WRITE, wire.field(1, HANDLE) + wire.field(2, version) +
                             wire.field(4, BLOCK) + wire.field(5, data_id))

    def clone(self, version, max_bytes, handle=HANDLE, family=0):
        reply, _ = self.masters[1].call(
            wire.CLONE_CHUNK, wire.field(1, handle) + wire.field(2, version) +
            wire.field(3, self.daemons[0].addr.encode()) + wire.field(4, max_bytes) +
            wire.field(6, family) + self.token(handle, version))
        return [reply.get(number, 0) for number in (1, 2, 3, 4)]

    def clone_all(self, *args, **options):
        """Bytes fetched until it is done."""
        total = 0
        while True:
            fetched, _, _, done = self.clone(*args, **options)
            total += fetched
            if done:
                return total

    def join(self, version, handle=HANDLE):
        """A round that raises both replicas to the version and makes the second like the first:
        blocks that this took."""
        for index, master in enumerate(self.masters):
            master.call(wire.SET_VERSION, wire.field(1, handle) + wire.field(2, version - 1) +
                        wire.field(3, version) + wire.field(7, index))
        reply, _ = self.masters[1].call(
            wire.SYNC_CHUNK, wire.field(1, handle) + wire.field(2, version) +
            wire.field(3, self.daemons[0].addr.encode()) + wire.field(4, version - 1) +
            self.token(handle, version))
        self.masters[1].call(wire.SETTLE, wire.field(1, wire.field(1, handle) +
                                                     wire.field(2, version)))
        return reply.get(3, 0)

    def digest(self, index=1, handle=HANDLE):
        return self.clients[index].call(wire.DIGEST, wire.field(1, handle))[0]

    def read(self, index, version, length=LENGTH, handle=HANDLE, unsettled=0):
        return self.clients[index].call(
            wire.READ, wire.field(1, handle) + wire.field(2, version) + wire.field(4, length) +
            wire.field(5, unsettled))[1]


@pytest.fixture
def servers(make_cluster):
    return Servers(make_cluster(servers=2))


def test_slices_go_on_after_a_kill_and_a_round_makes_the_replica_good(servers):
    fetched, done, total, ended = servers.clone(1, 2 * BLOCK)
    assert (fetched, done, total, ended) == (2 * BLOCK, 2, 21, 0)
    with pytest.raises(wire.Refused) as refused:
        servers.read(1, 1, BLOCK)
    assert refused.value.code == STALE_VERSION
    servers.restart_target()
    assert servers.digest()[6] == 1  # incoming
    # Nothing is fetched twice, and holes not at all.
    assert servers.clone_all(1, 1) == 2 * BLOCK + PART
    with pytest.raises(wire.Refused):
        servers.read(1, 1, BLOCK)
    # What is written behind the copy is fetched by the round.
    for master in servers.masters[:1]:
        master.call(wire.SET_VERSION, wire.field(1, HANDLE) + wire.field(2, 1) + wire.field(3, 2))
    servers.grant(2)
    servers.write(2, BLOCK + 100, b"written meanwhile")
    servers.revoke(2)
    assert servers.join(3) == 1
    assert servers.read(1, 3) == servers.read(0, 3) == bytes(servers.data)
    assert 6 not in servers.digest()
    with pytest.raises(wire.Refused) as refused:
        servers.clone(3, BLOCK)  # comes late
    assert refused.value.code == EXISTS
    servers.restart_target()
    assert servers.read(1, 3, unsettled=1) == bytes(servers.data)


def test_a_replica_knows_of_a_write_before_a_round_copies_its_bytes(make_cluster):
    """If the round failed then and this replica were the last, it would apply a retry again."""
    def look():
        reply, window = servers.clients[1].call(wire.DIGEST,
                                                wire.field(1, HANDLE) + wire.field(6, 1))
        return reply[5], {entry[:2]: entry[3] for entry in struct.iter_unpack("<QQII", window)}

    servers = Servers(make_cluster(servers=2))
    servers.clone_all(1, 1 << 20)
    servers.join(2)
    servers.grant(2)
    for sequence, offset in enumerate((0, 20 * BLOCK), 1):
        producer = wire.varint(9 << 3 | 1) + struct.pack("<Q", 77)
        servers.write(2, offset, b"new", producer + wire.field(10, sequence))
    servers.revoke(2)
    servers.daemons[0].kill()
    servers.daemons[0].args += ["--debug-delay", "0:200"]
    servers.start_source()
    servers.masters[0] = wire.Peer(servers.daemons[0].port, wire.ROLE_MASTER)
    old_blocks, _ = look()
    with ThreadPoolExecutor(1) as pool:
        joined = pool.submit(servers.join, 3)
        wait_until(lambda: look()[0] != old_blocks, "a block has been copied")
        assert set(look()[1]) == {(77, 1), (77, 2)}
        assert joined.result() == 2
    assert look()[1] == {(77, 1): 3, (77, 2): 3}


def test_what_a_relative_has_is_not_fetched(servers):
    servers.clone_all(1, 1 << 20)
    servers.join(2)
    for handle, version in ((COPY, 5), (LATER, 8)):
        servers.masters[0].call(wire.COPY_CHUNK, wire.field(1, HANDLE) + wire.field(2, 2) +
                                wire.field(3, handle) + wire.field(4, version))
    assert servers.clone_all(5, 1 << 20, handle=COPY, family=HANDLE) == 0
    assert servers.digest(handle=COPY)[6] == 1
    assert servers.join(6, handle=COPY) == 0
    assert servers.read(1, 6, handle=COPY) == bytes(servers.data)
    # The first of the family goes; another one is of the same use.
    servers.masters[1].call(wire.DELETE_CHUNKS, wire.field(1, struct.pack("<Q", HANDLE)) +
                            wire.field(2, wire.varint(2)))
    servers.restart_target()
    assert servers.clone_all(8, 1 << 20, handle=LATER, family=HANDLE) == 0
    servers.join(9, handle=LATER)
    assert servers.read(1, 9, handle=LATER) == bytes(servers.data)


def test_a_source_that_is_gone_is_an_error_and_the_copy_stays(servers):
    servers.clone(1, BLOCK)
    servers.daemons[0].kill()
    with pytest.raises(wire.Refused):
        servers.clone(1, BLOCK)
    servers.start_source()
    wait_until(lambda: servers.daemons[0].is_alive(), "the source is back")
    assert servers.clone_all(1, 1 << 20) == 3 * BLOCK + PART


def test_digest_has_the_sha256_of_each_block_on_request(servers):
    assert 8 not in servers.digest(0)
    reply, _ = servers.clients[0].call(
        wire.DIGEST, wire.field(1, HANDLE) + wire.field(3, 3) + wire.field(9, 1))
    assert reply[8] == b"".join(hashlib.sha256(servers.data[at:at + BLOCK]).digest()
                                for at in range(3 * BLOCK, LENGTH, BLOCK))


@pytest.mark.parametrize("when", ["between slices", "after the copy", "after a restart",
                                  "under a later version"])
def test_a_write_that_keeps_the_crc_of_its_block_reaches_the_copy(servers, when):
    def lease(version):
        servers.masters[0].call(wire.SET_VERSION, wire.field(1, HANDLE) +
                                wire.field(2, version - 1) + wire.field(3, version))
        servers.grant(version)
        return version

    version = lease(2)
    servers.write_first_block(version, checksummed(b"old", BLOCK))
    servers.clone(version, 2 * BLOCK if when == "between slices" else 1 << 20)
    if when == "after a restart":
        servers.restart_target()
    if when == "under a later version":
        version = lease(3)
    servers.write_first_block(version, checksummed(b"new", BLOCK))
    assert servers.digest(0)[5][:4] == servers.digest(1)[5][:4]
    if when in ("between slices", "after a restart"):
        servers.clone_all(version, 1 << 20)
    servers.revoke(version)
    assert servers.join(version + 1) == (0 if when == "after a restart" else 1)
    assert servers.read(1, version + 1) == bytes(servers.data)
