"""A client and a chunkserver on one machine leave TLS for a Unix socket, and only they do."""

import contextlib
import os
import signal
import socket
import ssl
import struct
import subprocess
from pathlib import Path

import pytest

import wire
from cluster import MIB, random_bytes
from daemon import BUILD
from link import Link
from waiting import wait_until

SO_NETNS_COOKIE = 71
ROUTE = AGREED = 130
OFFER = 131
SERVER_SECRET, CLIENT_SECRET = b"s" * 16, b"c" * 16
DATA = random_bytes(5 * MIB + 1)


@pytest.fixture(autouse=True)
def local_sockets(monkeypatch):
    monkeypatch.delenv("GFS_ALWAYS_TLS")


def count_local(server):
    """Its connections to an offered name."""
    lines = subprocess.check_output(["ss", "-xpH"], text=True).splitlines()
    peers = {line.split()[7] for line in lines if " @gfs-" in line}
    return sum(line.split()[5] in peers for line in lines if f"pid={server.pid}," in line)


@contextlib.contextmanager
def offering(server, credential, change=lambda route: route, listens=True):
    """Says hello as libgfs does. Yields the TLS socket, and the Unix socket or None."""
    name = os.urandom(16)
    with wire.connect(server.port, credential=credential) as tls, \
            socket.socket(socket.AF_UNIX) as listener:
        listener.bind("\0gfs-" + name.hex() + ("" if listens else "-other"))
        listener.listen()
        listener.setblocking(False)
        cookie, = struct.unpack("Q", tls.getsockopt(socket.SOL_SOCKET, SO_NETNS_COOKIE, 8))
        route = [os.uname().nodename, str(cookie), "%s:%d" % tls.getsockname(), server.addr]
        tls.sendall(wire.hello(more=wire.field(ROUTE, " ".join(change(route)).encode())
                               + wire.field(OFFER, name + SERVER_SECRET + CLIENT_SECRET)))
        if AGREED not in wire.fields(wire.read_numbered(tls)[3]):
            with pytest.raises(BlockingIOError):
                listener.accept()
            yield tls, None
            return
        with listener.accept()[0] as local:
            local.settimeout(60)
            assert local.recv(16) == SERVER_SECRET
            yield tls, local


def is_served(sock, first=b""):
    with contextlib.suppress(ConnectionError):
        sock.sendall(first + wire.frame(wire.READ, request=2))
        return sock.recv(4096) != b""
    return False


@pytest.mark.fuse
@pytest.mark.parametrize("always_tls", ["", "1"])
def test_a_mount_uses_them_unless_told_not_to(secure, make_mount, monkeypatch, always_tls):
    monkeypatch.setenv("GFS_ALWAYS_TLS", always_tls)
    Path(make_mount(secure).path, "f").write_bytes(DATA)
    assert any(map(count_local, secure.servers)) == (not always_tls)
    assert count_local(secure.master) == 0
    assert secure.get_bytes("/f") == DATA


@pytest.mark.fuse
@pytest.mark.parametrize("signo", [signal.SIGKILL, signal.SIGSTOP])
def test_a_writer_leaves_a_local_server_that_fails(secure, make_mount, signo):
    with open(Path(make_mount(secure).path, "f"), "wb", buffering=0) as file:
        file.write(DATA)
        os.fsync(file)
        server = next(filter(count_local, secure.servers))
        server.signal(signo)
        file.write(DATA)
        os.fsync(file)
    server.kill()
    assert secure.get_bytes("/f") == DATA * 2


def test_the_server_serves_only_the_peer_that_has_the_secret(secure, authority):
    credential = authority.user("bob")
    for secret in (CLIENT_SECRET, SERVER_SECRET, b"", CLIENT_SECRET[:15]):
        with offering(secure.servers[0], credential) as (_, local):
            assert is_served(local, secret) == (secret == CLIENT_SECRET)


def test_an_offer_that_does_not_fit_leaves_tls_in_use(secure, authority):
    credential = authority.user("bob")
    offers = [{"change": lambda route, at=at: [*route[:at], route[at] + "0", *route[at + 1:]]}
              for at in range(4)]
    for offer in (*offers, {"listens": False}):
        with offering(secure.servers[0], credential, **offer) as (tls, local):
            assert local is None and is_served(tls)


def test_a_revoked_user_loses_the_socket_and_gets_no_other(secure, authority, tmp_path):
    credential = tmp_path / "bob"
    credential.write_bytes(Path(authority.user("bob")).read_bytes())
    with offering(secure.servers[0], str(credential)) as (_, local):
        assert is_served(local, CLIENT_SECRET)
        authority.revoke("bob")
        wait_until(lambda: not is_served(local), "the connection has ended")
    with offering(secure.servers[0], str(credential)) as (_, local):
        assert local is None


def test_data_through_a_proxy_stays_encrypted(secure):
    seen = []
    with contextlib.closing(Link(on_bytes=seen.append)) as link:
        for server in secure.servers:
            server.kill()
        secure.wait_servers_up(0)
        link.target = secure.add_server("--advertise", link.addr).addr
        secure.wait_servers_up(1)
        secure.put_bytes(DATA, "/f", "--goal", "1")
    passed = b"".join(seen)
    assert len(passed) > len(DATA) and DATA[MIB:][:32] not in passed


def test_the_client_sends_nothing_to_others_who_connect(authority):
    """The test plays the server."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(authority.issue("master"))
    with contextlib.ExitStack() as stack:
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        client = stack.enter_context(subprocess.Popen(
            [f"{BUILD}/bin/gfsctl", "--master", "%s:%d" % listener.getsockname(), "stat", "/"]))
        stack.callback(client.kill)
        tls = stack.enter_context(context.wrap_socket(listener.accept()[0], server_side=True))
        offer = wire.fields(wire.read_numbered(tls)[3])[OFFER]
        silent, wrong, right = (stack.enter_context(socket.socket(socket.AF_UNIX)) for _ in "abc")
        for sock, secret in ((silent, b""), (wrong, offer[:16]), (right, offer[16:32])):
            sock.connect("\0gfs-" + offer[:16].hex())
            sock.sendall(secret)
        answer = wire.field(1, wire.VERSION) + wire.field(4, wire.ROLE_MASTER)
        tls.sendall(wire.frame(wire.HELLO, answer + wire.field(AGREED, 1), flags=wire.FLAG_REPLY))
        assert [sock.recv(16) for sock in (silent, wrong, right)] == [b"", b"", offer[32:]]
