"""Sessions that are played again, cut short or mixed with each other: nothing of them is done."""

import contextlib
import os
import socket
import ssl
import subprocess

import pytest

import wire
from authority import credentials
from cluster import BIN, PLAIN_BIN
from daemon import with_clock
from waiting import wait_until

MKDIR = 105


class Session:
    """Of ann with the master, past hello, with the encrypted bytes in our hands."""

    def __init__(self, cluster):
        self.sock = socket.create_connection(("127.0.0.1", cluster.master.port), 20)
        self.heard, self.said, self.recorded = ssl.MemoryBIO(), ssl.MemoryBIO(), b""
        self.tls = wire.tls_context(os.environ["GFS_CREDENTIAL"]).wrap_bio(self.heard, self.said)
        self.finish(self.tls.do_handshake)
        self.tls.write(wire.hello())
        self.finish(self.tls.read)

    def finish(self, step):
        while True:
            try:
                return step()
            except ssl.SSLWantReadError:
                self.send(self.said.read())
                got = self.sock.recv(65536)
                assert got
                self.heard.write(got)

    def send(self, data):
        self.recorded += data
        self.sock.sendall(data)

    def mkdir(self, path):
        """The record, not sent yet."""
        self.tls.write(wire.frame(MKDIR, wire.field(1, path)))
        return self.said.read()


def is_ended_by(sock, data):
    with sock, contextlib.suppress(ConnectionError):
        sock.sendall(data)
        while sock.recv(65536):
            pass


@pytest.fixture
def lone(authority, make_cluster):
    return make_cluster(servers=0, **credentials(authority))


def test_replayed_truncated_and_interleaved(lone):
    first = Session(lone)
    record = first.mkdir(b"/once")
    first.send(record)
    first.finish(first.tls.read)
    lone.ok("rm", "-r", "/once")
    is_ended_by(first.sock, record)
    is_ended_by(socket.create_connection(("127.0.0.1", lone.master.port), 20), first.recorded)
    for kept in (1, 5, 30, -17, -1):
        cut = Session(lone)
        cut.send(cut.mkdir(b"/cut")[:kept])
        cut.sock.close()
    one, other = Session(lone), Session(lone)
    is_ended_by(other.sock, one.mkdir(b"/elsewhere"))
    is_ended_by(one.sock, one.mkdir(b"/out-of-turn"))
    assert lone.json("ls", "/") == []


def test_a_certificate_that_signs_itself_is_refused(lone, folder):
    own = os.path.join(folder, "own.cred")
    with open(own, "w") as file:
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                        "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-", "-subj",
                        "/O=films/OU=user/OU=group:admin/CN=ann"], stdout=file, check=True)
    with wire.connect(lone.master.port, credential=own) as sock:
        sock.sendall(wire.hello() + wire.frame(MKDIR, wire.field(1, b"/d")))
        _, flags, message, _ = wire.read_frame(sock)
        assert flags & wire.FLAG_ERROR and b"ann was not issued by this cluster's CA" in message
        assert wire.read_frame(sock) is None
    assert not lone.exists("/d")


def test_tls_1_2_is_refused(lone):
    context = wire.tls_context(os.environ["GFS_CREDENTIAL"])
    context.minimum_version = context.maximum_version = ssl.TLSVersion.TLSv1_2
    with socket.create_connection(("127.0.0.1", lone.master.port), 20) as sock:
        with pytest.raises(ssl.SSLError, match="ALERT_PROTOCOL_VERSION"):
            context.wrap_socket(sock)
    lone.ok("ls", "/")


def test_a_clock_that_is_wrong_by_a_day_is_named(lone):
    env = with_clock("-1d")
    argv = [os.path.join(PLAIN_BIN or BIN, "gfsctl")] + lone.ctl_argv("mkdir", "/d")[1:]
    done = subprocess.run(argv, env=env, capture_output=True, text=True, timeout=60)
    assert done.returncode == 1 and done.stderr.count("\n") == 1 and "clock" in done.stderr
    assert not lone.exists("/d")


def test_so_is_that_of_a_chunkserver(authority, make_cluster):
    cluster = make_cluster(servers=1, **credentials(authority))
    server = cluster.servers[0]
    assert "clock" not in cluster.ok("servers").err
    server.kill()
    server.bin, server.env = PLAIN_BIN or BIN, with_clock("+1d")
    server.start()
    line = f"the clock of {server.addr} is 24 hours ahead of the master's"
    wait_until(lambda: line in cluster.ok("servers").err, "the warning")
    wait_until(lambda: "event=clock_differs" in cluster.master.log(100), "the master's line")
