"""Reports that take long, and more chunkservers than fit one message."""

import contextlib
import json
import os
import resource
import subprocess
import sys
import urllib.request

import pytest
import wire
from cluster import Cluster
from daemon import BIN, ROOT
from masters import GroupCluster, in_use
from waiting import pause, wait_until

sys.path.insert(0, os.path.join(ROOT, "bench"))
from players import Players  # noqa: E402

pytestmark = pytest.mark.usefixtures("no_credentials")  # the played chunkservers have no TLS

FILES = 110_000  # too many to count while a request waits
PATIENT = ["--dead-missed", "1000", "--heartbeat-ms", "1000", "--http", "127.0.0.1:0"]


def part(first, last, is_final=False):
    rest = wire.field(2, 1) + wire.field(3, 1024)
    chunks = b"".join(wire.field(3, wire.field(1, one) + rest) for one in range(first, last + 1))
    end = 2**64 - 1 if is_final else last
    return wire.frame(wire.CHUNK_REPORT, wire.field(1, first) + wire.field(2, end) + chunks)


def api(cluster, name):
    with urllib.request.urlopen(f"http://{cluster.master.http()}/api/{name}") as reply:
        return json.load(reply)


def findings(cluster):
    return {finding["check"] for finding in api(cluster, "status")["findings"]}


@pytest.fixture
def filled(folder):
    cluster = Cluster(folder, 0, [*PATIENT, "--startup-wait-ms", "5000"])
    subprocess.run([os.path.join(BIN, "gfs-grow"), "names", "--data", cluster.master.data,
                    "--files", str(FILES)], check=True)
    yield cluster.start()
    assert not cluster.finish()


@pytest.fixture
def empty(folder):
    cluster = Cluster(folder, 0, PATIENT)
    yield cluster.start()
    assert not cluster.finish()


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(folder, servers=0))


def test_chunks_are_not_lost_while_the_first_report_goes_on(filled):
    with contextlib.closing(Players(filled.master.port, 1)) as server:
        step = FILES // 20
        for first in range(1, FILES - step, step):
            server.call(0, part(first, first + step - 1))
            pause(0.35)  # a slow server, whose report outlasts the startup wait
        assert findings(filled) & {"starting", "chunks_lost"} == {"starting"}
        assert "127.1.0.1:7401" in filled.ok("stat", "/d0/f0000000").text
        server.call(0, part(FILES - step + 1, FILES, is_final=True))
        wait_until(lambda: "starting" not in findings(filled), "the start is over")
        assert not findings(filled) & {"starting", "chunks_lost"}
        assert "chunks_lost" not in filled.master.log(1000)
        last_line = filled.ctl("whatif", "--down", "127.1.0.1:7401").lines[-1]
        assert last_line.startswith("  and at least 109")


def test_a_report_that_never_advances_does_not_hide_a_loss(filled):
    with contextlib.closing(Players(filled.master.port, 1)) as server:
        wait_until(lambda: server.call(0, part(1, 10)) or "chunks_lost" in findings(filled),
                   "the other chunks count as lost")


def test_a_server_is_not_forgotten_before_the_replicas_are_counted(filled):
    with contextlib.closing(Players(filled.master.port, 1)):
        filled.wait_servers_up(1)
    filled.wait_servers_up(0)
    assert "--force" in filled.ctl("forget", "127.1.0.1:7401").err


def test_a_follower_does_not_drop_a_server_during_a_long_report(group):
    leader = group.wait_leader()
    follower = next(master for master in group.masters if master is not leader)
    host = follower.addr.split(":")[0]
    with wire.connect(follower.port, wire.ROLE_CHUNKSERVER, host=host) as sock:
        sock.sendall(wire.hello(wire.ROLE_CHUNKSERVER))
        wire.read_frame(sock)

        def succeeds(kind, message):
            sock.sendall(wire.frame(kind, message + wire.field(40, 1)))
            return not wire.read_frame(sock)[1] & wire.FLAG_ERROR
        wait_until(lambda: succeeds(wire.REGISTER, wire.field(1, wire.PEER_ID) +
                                    wire.field(2, b"127.0.0.1:1")), "the follower has its metadata")
        for handle in range(1, 17):  # for longer than a server may be silent
            assert succeeds(wire.CHUNK_REPORT, wire.field(1, handle) + wire.field(2, handle))
            pause(0.5)


def test_thousands_of_servers_are_listed_and_checked(empty):
    count = 2100
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with contextlib.closing(Players(empty.master.port, count)) as servers:
        empty.wait_servers_up(count)
        assert len({server["id"] for server in empty.server_list()}) == count
        assert len(empty.ok("top", "--once").lines) < 80
        assert "chunkserver_failing" not in findings(empty)
        servers.call(count - 1, wire.frame(wire.HEARTBEAT, wire.field(10, b"bad sectors")))
        assert "chunkserver_failing" in findings(empty)
        assert "chunkserver_failing" in empty.ctl("--json", "status").text
