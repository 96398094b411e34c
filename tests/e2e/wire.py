"""Frames made by hand, for peers that mean harm. The layout is in common/rpc/frame.h."""

import ctypes
import hmac
import socket
import ssl
import struct

MAGIC = 0x31534647
VERSION = 1
HEADER_BYTES = 40
HELLO, PING, LOOKUP, REGISTER, DELETE_CHUNKS, PUSH, READ = 1, 2, 100, 140, 162, 200, 203
REMOVE, RENAME, LEASE = 106, 107, 121
SET_VERSION, GRANT_LEASE, WRITE, APPLY = 160, 161, 201, 202
SYNC_CHUNK, COPY_CHUNK, CLONE_CHUNK, SETTLE, DIGEST = 163, 164, 165, 205, 206
HEARTBEAT, CHUNK_REPORT, APPENDED, TELL, FACTS = 141, 142, 143, 166, 167
BUILD = 176
FLAG_REPLY, FLAG_ERROR = 1, 2
ROLE_CLIENT, ROLE_CHUNKSERVER, ROLE_MASTER = 1, 2, 3
TOKEN_READ, TOKEN_WRITE, TOKEN_ORDER = 1, 2, 3
HOLDER_USER, HOLDER_CHUNKSERVER = 0, 2
PEER_ID = bytes(range(16))

ISAL = ctypes.CDLL("libisal.so.2")
ISAL.crc32_iscsi.argtypes = ctypes.c_char_p, ctypes.c_int, ctypes.c_uint
ISAL.crc32_iscsi.restype = ctypes.c_uint

credentials = {}  # by role, for peers whose test gives none; conftest.py fills it


def crc32c(data):
    return ISAL.crc32_iscsi(bytes(data), len(data), 0xFFFFFFFF) ^ 0xFFFFFFFF


def varint(value):
    out = b""
    while value > 0x7F:
        out += bytes([value & 0x7F | 0x80])
        value >>= 7
    return out + bytes([value])


def field(number, value):
    """One protobuf field: an int as varint, bytes as a length-delimited one."""
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def frame(kind, message=b"", payload=b"", flags=0, request=1, magic=MAGIC, version=VERSION,
          message_bytes=None, payload_bytes=None, bad_crc=False):
    head = struct.pack("<IHHQHHIIII", magic, version, kind, request, flags, 0,
                       len(message) if message_bytes is None else message_bytes,
                       len(payload) if payload_bytes is None else payload_bytes, 5000, 0)
    crc = crc32c(head + message) ^ (1 if bad_crc else 0)
    return head + struct.pack("<I", crc) + message + payload


def hello(role=ROLE_CLIENT, cluster=b"", peer_id=PEER_ID, more=b""):
    return frame(HELLO, field(1, VERSION) + field(2, VERSION) + field(4, cluster) + field(5, role) +
                 field(6, peer_id) + more)


def tls_context(credential):
    """Shows the credential, and takes any server's."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.load_cert_chain(credential)
    return context


def connect(port, role=ROLE_CLIENT, credential=None, host="127.0.0.1"):
    """A socket that is ready for hello."""
    sock = socket.create_connection((host, port), 10)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    credential = credential or credentials.get(role)
    return tls_context(credential).wrap_socket(sock) if credential else sock


def token(key, holder, name, right, handle, version):
    """The field, as common/token/token.h says. key: the fields of a TokenKey."""
    signed = struct.pack("<BBIQI", holder, right, version, handle, 0) + name
    return field(40, key[1] + bytes(4) + hmac.digest(key[2], signed, "sha256")[:16])


def read_frame(sock):
    """(type, flags, message, payload), or None when the peer closed."""
    got = read_numbered(sock)
    return got and got[1:]


def read_numbered(sock):
    """Likewise, with the request's number before them."""
    def exactly(count):
        data = b""
        while len(data) < count:
            piece = sock.recv(count - len(data))
            if not piece:
                return None
            data += piece
        return data
    head = exactly(HEADER_BYTES)
    if head is None:
        return None
    _, _, kind, number, flags, _, message_bytes, payload_bytes, _, _, _ = struct.unpack(
        "<IHHQHHIIIII", head)
    return number, kind, flags, exactly(message_bytes), exactly(payload_bytes)


def fields(message):
    """A protobuf message as {number: value}, of a repeated field the last one."""
    found, at = {}, 0

    def number():
        nonlocal at
        value, shift = 0, 0
        while True:
            byte = message[at]
            at += 1
            value |= (byte & 0x7F) << shift
            shift += 7
            if not byte & 0x80:
                return value
    while at < len(message):
        tag = number()
        if tag & 7 == 0:
            found[tag >> 3] = number()
        else:
            size = {1: 8, 5: 4}.get(tag & 7) or number()
            found[tag >> 3] = message[at:at + size]
            at += size
    return found


class Refused(Exception):
    def __init__(self, code, detail):
        super().__init__(f"{code}: {detail}")
        self.code = code


class Peer:
    """A connection to a daemon, as a peer of that role."""

    def __init__(self, port, role, credential=None, peer_id=PEER_ID, host="127.0.0.1", features=0):
        self.sock = connect(port, role, credential, host)
        self.sock.settimeout(30)
        self.id = peer_id
        self.asked = []  # (number, type, message) of the daemon's own requests, not answered
        self.sock.sendall(hello(role, peer_id=peer_id, more=field(3, features) if features else b""))
        assert read_frame(self.sock)[0] == HELLO
        self.requests = 1

    def call(self, kind, message, payload=b""):
        """(fields of the reply, payload); Refused."""
        self.requests += 1
        self.sock.sendall(frame(kind, message, payload, request=self.requests))
        while True:
            number, got, flags, reply, data = read_numbered(self.sock)
            if flags & FLAG_REPLY:
                break
            self.asked.append((number, got, reply))
        if flags & FLAG_ERROR:
            error = fields(reply)
            raise Refused(error.get(1, 0), error.get(3, b"").decode())
        return fields(reply), data

    def register(self, addr="127.0.0.1:1", more=b"", data_log=b"leveldb"):
        """As a chunkserver without room. Returns the fields of the reply."""
        return self.call(REGISTER, field(1, self.id) + field(2, addr.encode()) + field(4, 1) +
                         field(5, 1) + field(12, data_log) + more)[0]

    def close(self):
        self.sock.close()
