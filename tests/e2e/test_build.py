"""BUILD between chunkservers. The test is their master, and computes the expected parts itself."""

import concurrent.futures
import functools
import signal
import struct
from dataclasses import dataclass, replace

import pytest

import wire
from cluster import BLOCK, random_bytes
from test_clone import client_of
from test_corruption import flip_stored
from waiting import wait_until
from wire import field

PART, REPLICA, FILL, VERIFY = range(4)
INVAL, BUSY, NO_REPLICA, CORRUPT, NO_CHUNK, STALE_VERSION = 1, 20, 27, 42, 43, 44
CHUNK, RESULT, PARTS, OTHER_PARTS = 0x700000001, 0x700000002, 0x700000100, 0x700000200
STRIPE = 4 * BLOCK
DATA = random_bytes(2 * STRIPE + BLOCK + 1000)


def gf_mul(a, b):
    product = 0
    for _ in range(8):
        product ^= a * (b & 1)
        a, b = a << 1 ^ 0x11D * (a >> 7), b >> 1
    return product


@functools.cache
def divided_by(divisor):
    return bytes.maketrans(bytes(gf_mul(a, divisor) for a in range(256)), bytes(range(256)))


def part_of(data, k, index):
    """As docs/internals/disk-format.md describes it."""
    blocks = [data[at:at + BLOCK] for at in range(0, len(data), BLOCK)]
    if index < k:
        return b"".join(blocks[index::k])
    part = b"".join(struct.pack("<I", wire.crc32c(block)) for block in blocks).ljust(BLOCK, b"\0")
    for first in range(0, len(blocks), k):
        parity = 0
        for column, block in enumerate(blocks[first:first + k]):
            parity ^= int.from_bytes(block.translate(divided_by(index ^ column)), "little")
        part += parity.to_bytes(len(blocks[first]), "little")
    return part


def fixed64(number, value):
    return wire.varint(number << 3 | 1) + struct.pack("<Q", value)


def refusal(call, *args, **options):
    with pytest.raises(wire.Refused) as refused:
        call(*args, **options)
    return refused.value.code


@dataclass(frozen=True)
class Stripes:
    """Part i is on server i % 3, unless it is lost."""
    length: int = len(DATA)
    k: int = 4
    m: int = 2
    first: int = PARTS
    lost: tuple = ()
    coded_bytes: int = len(DATA)
    filled: int = 0
    has_overlay: bool = False


class Servers:
    """Chunkservers whose master is dead."""

    def __init__(self, cluster):
        self.daemons = cluster.servers
        self.key = wire.Peer(cluster.master.port, wire.ROLE_CHUNKSERVER).register().get(41)
        cluster.master.kill()
        self.masters = [wire.Peer(server.port, wire.ROLE_MASTER) for server in self.daemons]
        self.clients = [client_of(server) for server in self.daemons]
        self.pushes = 0

    def restart(self, at):
        self.daemons[at].kill()
        self.daemons[at].start()
        self.masters[at] = wire.Peer(self.daemons[at].port, wire.ROLE_MASTER)
        self.clients[at] = client_of(self.daemons[at])

    def grant(self, at, handle, version, fresh=False):
        self.masters[at].call(wire.GRANT_LEASE, field(1, handle) + field(2, version) +
                              field(3, int(fresh)) + field(4, 60000) + field(5, 64 << 20))

    def set_version(self, at, handle, version):
        """(length, serial)"""
        reply, _ = self.masters[at].call(
            wire.SET_VERSION, field(1, handle) + field(2, version - 1) + field(3, version))
        return reply.get(1, 0), reply.get(2, 0)

    def write(self, at, handle, version, offset, data):
        self.pushes += 1
        data_id = self.pushes.to_bytes(16, "little")
        head = min(BLOCK - offset % BLOCK, len(data))
        pieces = [data[:head]] + [data[i:i + BLOCK] for i in range(head, len(data), BLOCK)]
        crcs = b"".join(struct.pack("<I", wire.crc32c(piece)) for piece in pieces)
        self.clients[at].call(wire.PUSH, field(1, data_id) + field(3, len(data)) +
                              field(4, BLOCK - offset % BLOCK) + field(5, crcs), data)
        self.clients[at].call(wire.WRITE, field(1, handle) + field(2, version) + field(3, offset) +
                              field(4, len(data)) + field(5, data_id))

    def put(self, at, handle, data):
        self.grant(at, handle, 1, fresh=True)
        self.write(at, handle, 1, 0, data)
        self.masters[at].call(wire.GRANT_LEASE, field(1, handle) + field(2, 1) + field(8, 1))

    def put_parts(self, data=DATA, first=PARTS, altered=None):
        """altered: {part: offset} of wrong bytes that have a valid CRC."""
        for index in range(6):
            part = bytearray(part_of(data, 4, index))
            if index in (altered or {}):
                part[altered[index]] ^= 1
            self.put(index % 3, first + index, bytes(part))

    def delete(self, at, handle, version):
        self.masters[at].call(wire.DELETE_CHUNKS, field(1, struct.pack("<Q", handle)) +
                              field(2, wire.varint(version)))

    def state(self, at, handle):
        """The fields of a DigestReply."""
        return self.clients[at].call(wire.DIGEST, field(1, handle))[0]

    def get(self, at, handle):
        length = self.state(at, handle)[3]
        return self.clients[at].call(
            wire.READ, field(1, handle) + field(4, length) + field(5, 1))[1]

    def replica(self, at, handle, version):
        token = self.key and wire.token(wire.fields(self.key), wire.HOLDER_CHUNKSERVER, b"node",
                                        wire.TOKEN_READ, handle, version)
        return field(2, self.daemons[at].addr.encode()) + (token or b"")

    def stripes(self, stripes):
        message = (field(1, stripes.k << 8 | stripes.m) + field(2, stripes.length) +
                   field(3, stripes.coded_bytes) + field(4, BLOCK) + fixed64(5, stripes.filled) +
                   field(6, int(stripes.has_overlay)))
        for index in range(stripes.k + stripes.m):
            handle = stripes.first + index
            replica = field(3, self.replica(index % 3, handle, 1))
            message += field(7, field(1, handle) + field(2, 1) +
                             (b"" if index in stripes.lost else replica))
        return message

    def request(self, kind, stripes=None, *, replicas=(), source=CHUNK, source_version=1,
                size=len(DATA), handle=RESULT, version=1, offset=0, length=None, attempt=1,
                first=True, last=True, code=0x402, part=0, built=None):
        origin = field(1, source) + field(2, source_version) + field(5, size)
        for at in replicas:
            origin += field(3, self.replica(at, source, source_version))
        origin += field(4, self.stripes(stripes)) if stripes else b""
        return (field(1, kind) + field(2, origin) + field(3, handle) + field(4, version) +
                field(5, offset) + field(6, size - offset if length is None else length) +
                fixed64(7, attempt) + field(8, int(first)) + field(9, int(last)) +
                field(10, code) + field(11, part) +
                (field(12, self.stripes(built)) if built else b""))

    def build(self, at, *args, **options):
        """(bytes read, bytes stored)"""
        reply, _ = self.masters[at].call(wire.BUILD, self.request(*args, **options))
        return reply.get(1, 0), reply.get(2, 0)


@pytest.fixture
def servers(make_cluster):
    return Servers(make_cluster(servers=3))


def test_parts_have_the_documented_format(servers):
    servers.put(0, CHUNK, DATA)
    for k, m in ((2, 2), (4, 2), (8, 3)):
        built = Stripes(k=k, m=m, first=PARTS + 16 * k)
        for index in range(k + m):
            for offset in range(0, len(DATA), k * BLOCK):
                length = min(k * BLOCK, len(DATA) - offset)
                servers.build(index % 3, PART, replicas=[0], handle=built.first + index,
                              code=k << 8 | m, part=index, offset=offset, length=length,
                              first=offset == 0, last=offset + length == len(DATA))
            assert servers.get(index % 3, built.first + index) == part_of(DATA, k, index)
        assert servers.build(1, VERIFY, replicas=[0], built=built)[1] == 0
    servers.restart(2)
    assert servers.get(2, PARTS + 64 + 5) == part_of(DATA, 4, 5)


def test_a_data_part_reads_only_its_cells_and_zeros_become_holes(servers):
    data = DATA[:BLOCK] + bytes(2 * STRIPE) + DATA[:1000]
    servers.put(0, CHUNK, data)
    assert servers.build(1, PART, replicas=[0]) == (3 * BLOCK, BLOCK)
    assert servers.get(1, RESULT) == part_of(data, 4, 0)
    assert servers.build(2, PART, replicas=[0], part=2) == (2 * BLOCK, 0)
    assert servers.get(2, RESULT) == bytes(2 * BLOCK)
    # Zeros do replace what an earlier attempt has left.
    servers.put(0, CHUNK + 2, DATA)
    servers.build(2, PART, replicas=[0], source=CHUNK + 2, part=2)
    servers.build(2, PART, replicas=[0], part=2)
    assert servers.get(2, RESULT) == bytes(2 * BLOCK)


def test_any_two_lost_parts_are_rebuilt_and_three_are_an_error(servers):
    servers.put_parts()
    for lost in [(one, other) for one in range(6) for other in range(6) if one != other]:
        handle = OTHER_PARTS + 8 * lost[0] + lost[1]
        servers.build(0, PART, Stripes(lost=lost), handle=handle, part=lost[0])
        assert servers.get(0, handle) == part_of(DATA, 4, lost[0]), lost
    assert refusal(servers.build, 0, REPLICA, Stripes(lost=(0, 1, 5))) == NO_REPLICA
    assert refusal(servers.state, 0, RESULT) == NO_CHUNK
    # The master does not know yet that parts 1 and 4 are gone.
    servers.daemons[1].kill()
    servers.build(0, REPLICA, Stripes())
    assert servers.get(0, RESULT) == DATA


def test_wrong_parity_is_never_decoded_into_a_result(servers):
    servers.put_parts(altered={4: BLOCK + 7})
    servers.build(0, REPLICA, Stripes(lost=(2,)))
    assert servers.get(0, RESULT) == DATA
    assert refusal(servers.build, 1, REPLICA, Stripes(lost=(2, 5))) == NO_REPLICA


def test_parts_with_bad_blocks_in_different_stripes_are_repaired_in_place(make_cluster):
    # Bulk commits go straight into tables, where a flipped bit costs only one block.
    servers = Servers(make_cluster(servers=3, server_options=["--bulk-commit", "256K"]))
    data = random_bytes(3 * STRIPE - 5, 2)
    stripes = Stripes(length=len(data), coded_bytes=len(data))
    servers.put_parts(data)
    bad = {0: 0, 3: 1, 1: 2}  # part: stripe
    for index, stripe in bad.items():
        flip_stored(servers.daemons[index % 3], part_of(data, 4, index), stripe * BLOCK + 100)
        assert refusal(servers.get, index % 3, PARTS + index) == CORRUPT
    for index in bad:
        servers.build(index % 3, PART, stripes, size=len(data), handle=PARTS + index, part=index)
        assert servers.get(index % 3, PARTS + index) == part_of(data, 4, index)


def test_verify_finds_any_wrong_byte(servers):
    servers.put(0, CHUNK, DATA)
    last_parity_byte = len(part_of(DATA, 4, 5)) - 1
    for number, altered in enumerate([{1: 2 * BLOCK + 999}, {4: 5}, {5: last_parity_byte}]):
        built = Stripes(first=OTHER_PARTS + 8 * number)
        servers.put_parts(first=built.first, altered=altered)
        with pytest.raises(wire.Refused, match=f"^{CORRUPT}: part {min(altered)} differs"):
            servers.build(1, VERIFY, replicas=[0], built=built)
    servers.put_parts()
    servers.build(1, VERIFY, replicas=[0], built=Stripes())
    assert refusal(servers.build, 1, VERIFY, replicas=[0], built=Stripes(lost=(5,))) == NO_REPLICA


def test_an_overlay_is_filled_beside_a_writer_and_folded_into_new_parts(servers):
    servers.put_parts()
    coded_bytes = 6 * BLOCK + 500  # after a truncation
    cut = Stripes(coded_bytes=coded_bytes, lost=(2,))
    assert servers.build(0, REPLICA, cut, size=coded_bytes, offset=BLOCK, length=BLOCK) == (
        BLOCK, BLOCK)
    data = bytearray(DATA[:coded_bytes] + b"appended" * 20000)
    data[BLOCK + 5:BLOCK + 8] = b"new"
    servers.set_version(0, RESULT, 2)
    servers.grant(0, RESULT, 2)
    servers.write(0, RESULT, 2, BLOCK + 5, b"new")
    servers.write(0, RESULT, 2, coded_bytes, bytes(data[coded_bytes:]))

    overlay = replace(cut, filled=0b10, has_overlay=True)
    for index in range(6):
        servers.build(1, PART, overlay, replicas=[0], source=RESULT, source_version=2,
                      size=len(data), handle=OTHER_PARTS + index, part=index)
        assert servers.get(1, OTHER_PARTS + index) == part_of(bytes(data), 4, index)

    before = servers.state(0, RESULT)
    assert refusal(servers.build, 0, FILL, overlay, version=1) == STALE_VERSION
    assert refusal(servers.build, 1, FILL, overlay, version=2) == NO_CHUNK
    assert servers.build(0, FILL, overlay, version=2, size=len(data))[1] == coded_bytes - BLOCK
    assert servers.get(0, RESULT) == data
    after = servers.state(0, RESULT)
    assert [after[number] for number in (1, 2, 3)] == [before[number] for number in (1, 2, 3)]
    servers.write(0, RESULT, 2, 0, b"the lease goes on")


def test_slices_must_continue_the_latest_attempt(servers):
    servers.put(0, CHUNK, DATA)

    def build(stripe, attempt=1):
        servers.build(1, REPLICA, replicas=[0], offset=stripe * STRIPE, attempt=attempt,
                      length=None if stripe == 2 else STRIPE, first=stripe == 0, last=stripe == 2)
    assert refusal(build, 1) == NO_CHUNK
    build(0)
    assert refusal(servers.get, 1, RESULT) == STALE_VERSION  # incoming
    assert refusal(build, 2) == NO_CHUNK
    build(0, attempt=2)
    assert refusal(build, 1) == NO_CHUNK
    servers.delete(1, RESULT, 1)
    assert refusal(build, 1, attempt=2) == NO_CHUNK
    build(0)
    servers.restart(1)
    assert refusal(build, 1) == NO_CHUNK
    for stripe in range(3):
        build(stripe)
    assert refusal(build, 2) == NO_CHUNK  # comes twice
    assert servers.get(1, RESULT) == DATA


def test_versions_of_source_and_result(servers):
    servers.put(0, CHUNK, DATA)
    servers.put(1, RESULT, random_bytes(len(DATA) + BLOCK, 2))
    assert refusal(servers.build, 1, REPLICA, replicas=[0]) == STALE_VERSION  # it was written
    servers.build(1, REPLICA, replicas=[2, 0], version=3)  # server 2 has no such chunk
    assert servers.get(1, RESULT) == DATA
    assert refusal(servers.build, 1, REPLICA, replicas=[0], version=2) == STALE_VERSION
    servers.set_version(0, CHUNK, 2)
    assert refusal(servers.build, 2, PART, replicas=[0]) == STALE_VERSION


def test_a_deletion_wins_against_a_build_that_waits_for_its_source(servers):
    servers.put(0, CHUNK, DATA)
    servers.build(1, REPLICA, replicas=[0], length=BLOCK, last=False)
    request = servers.request(REPLICA, replicas=[0])
    servers.daemons[0].signal(signal.SIGSTOP)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        calls = [pool.submit(refusal, wire.Peer(servers.daemons[1].port, wire.ROLE_MASTER).call,
                             wire.BUILD, request) for _ in range(2)]
        wait_until(lambda: any(call.done() for call in calls), "one of the two is refused")
        servers.delete(1, RESULT, 1)
        servers.daemons[0].signal(signal.SIGCONT)
        assert sorted(call.result() for call in calls) == [BUSY, NO_CHUNK]
    assert refusal(servers.state, 1, RESULT) == NO_CHUNK


def test_waiting_builds_are_limited_and_do_not_delay_a_stop(make_cluster):
    servers = Servers(make_cluster(servers=2, server_options=["--drain-ms", "50"]))
    servers.daemons[0].signal(signal.SIGSTOP)
    for number in range(8):
        request = servers.request(REPLICA, replicas=[0], size=16 << 20, handle=RESULT + number)
        servers.masters[1].sock.sendall(wire.frame(wire.BUILD, request, request=100 + number))
    assert refusal(servers.build, 1, REPLICA, replicas=[0], handle=CHUNK) == BUSY
    assert servers.daemons[1].terminate() == 0
    servers.daemons[0].signal(signal.SIGCONT)


def test_malformed_requests_are_refused(servers):
    for kind, options in [
            (7, {}), (REPLICA, {"handle": 0}), (REPLICA, {"version": 0}), (REPLICA, {"offset": 1}),
            (REPLICA, {"length": len(DATA) + 1}), (REPLICA, {"size": 17 << 20}),
            (REPLICA, {"size": 1 << 31, "length": 0}), (REPLICA, {"stripes": Stripes(k=3)}),
            (REPLICA, {"stripes": Stripes(coded_bytes=len(DATA) + 1)}), (PART, {"code": 0x302}),
            (PART, {"part": 6}), (PART, {"part": 1, "size": BLOCK}), (PART, {"length": STRIPE}),
            (PART, {"length": BLOCK, "last": False}), (PART, {"offset": STRIPE}), (FILL, {}),
            (VERIFY, {}), (VERIFY, {"built": Stripes(length=BLOCK)})]:
        assert refusal(servers.build, 0, kind, **options) == INVAL, (kind, options)
    assert refusal(servers.masters[0].call, wire.BUILD, b"") == INVAL
