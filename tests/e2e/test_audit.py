"""audit.log: who changed what, and who was refused; and what must not be in any log: keys."""

import json
import os
import re
import subprocess

import pytest

from authority import credentials
from daemon import BIN
from waiting import wait_until


def lines(daemon):
    try:
        with open(os.path.join(daemon.data, "audit.log"), encoding="utf-8") as file:
            return [json.loads(line) for line in file]
    except FileNotFoundError:
        return []


def wait_line(daemon, what, **members):
    """The only line of that kind."""
    def found():
        return [line for line in lines(daemon) if line["what"] == what and
                all(line.get(key) == value for key, value in members.items())]
    wait_until(found, f"{what} {members} in audit.log")
    assert len(found()) == 1, found()
    return found()[0]


@pytest.fixture
def secure(authority, make_cluster):  # noqa: F811
    options = credentials(authority)
    options["master_options"] += ["--audit", "all"]
    return make_cluster(**options)


# ---- what is recorded ------------------------------------------------------------------------------
def test_credentials_that_are_read_again(secure, authority):
    server = secure.servers[0]  # it records denials only
    authority.run("renew", authority.path, "node")
    assert wait_line(secure.master, "CREDENTIAL", result="OK")["file"].endswith("master-node.cred")
    wait_until(lambda: "event=credential_read" in server.log(), "it is read again")
    for daemon, role in ((secure.master, "master"), (server, "chunkserver")):
        with open(os.path.join(authority.path, f"{role}-node.cred"), "w"):
            pass
        assert wait_line(daemon, "CREDENTIAL", result="CREDENTIAL")["why"]
    assert len(lines(server)) == 1


def test_each_kind_of_change(secure):
    addr = secure.servers[2].addr
    commands = [
        (["mkdir", "/d"], "MKDIR", {"path": "/d"}),
        (["put", "-", "/d/f"], "PUBLISH", {"path": "/d/f"}),
        (["touch", "/d/new"], "CREATE", {"path": "/d/new"}),
        (["mv", "/d/new", "/d/old"], "RENAME", {"path": "/d/new", "to": "/d/old"}),
        (["chmod", "600", "/d/f"], "SETATTR", {"path": "/d/f", "value": "mode=0600"}),
        (["chmod", "o+r", "/d/f"], "SETATTR", {"value": "mode=0004 kept=7773"}),
        (["chown", "0:7", "/d/f"], "SETATTR", {"value": "uid=0 gid=7"}),
        (["setfacl", "u:9:rw", "/d/f"], "SETATTR", {"value": "acl=u:9:rw"}),
        (["truncate", "3", "/d/f"], "TRUNCATE", {"path": "/d/f"}),
        (["snapshot", "/d/f", "/d/g"], "SNAPSHOT", {"path": "/d/f", "to": "/d/g"}),
        (["rm", "/d/g"], "REMOVE", {"path": "/d/g"}),
        (["undelete", "/d/g"], "UNDELETE", {"path": "/d/g"}),
        (["trash", "purge"], "PURGE", {}),
        (["policy", "set", "/d", "goal=2"], "POLICY_SET", {"path": "/d", "value": "goal=2"}),
        (["set", "collect_delay_s", "7"], "SET_OPTION", {"name": "collect_delay_s", "value": "7"}),
        (["drain", addr], "DRAIN", {"server": addr}),
        (["undrain", addr], "UNDRAIN", {"server": addr}),
    ]
    for command, what, members in commands:
        secure.ok(*command, stdin=b"some bytes")
        line = wait_line(secure.master, what, **members)
        assert line["who"] == "ann" and line["result"] == "OK", line
        assert re.fullmatch(r"127\.0\.0\.1:\d+", line["from"]), line
        assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", line["time"]), line
    secure.fails("mkdir", "/d")
    wait_line(secure.master, "MKDIR", path="/d", result="EXISTS")
    secure.ok("cat", "/d/f")
    secure.ok("ls", "/")
    kinds = [line["what"] for line in lines(secure.master)]
    assert set(kinds) == {what for _, what, _ in commands}
    assert os.stat(os.path.join(secure.master.data, "audit.log")).st_mode & 0o777 == 0o600


def test_who_is_denied(secure, authority, monkeypatch):  # noqa: F811
    bob = authority.user("bob")
    addr = secure.servers[0].addr
    secure.ok("set", "audit", "denied")
    secure.ok("mkdir", "/not-told")
    secure.fails("--credential", bob, "policy", "set", "/", "goal=2")
    line = wait_line(secure.master, "POLICY_SET")
    assert (line["who"], line["path"], line["result"]) == ("bob", "/", "ACCESS")
    assert "MKDIR" not in {line["what"] for line in lines(secure.master)}
    secure.fails("--credential", bob, "scrub", addr)
    line = wait_line(secure.servers[0], "SCRUB")
    assert (line["who"], line["result"]) == ("bob", "ACCESS")
    monkeypatch.setenv("GFS_CREDENTIAL", "")
    secure.fails("ls", "/")
    line = wait_line(secure.master, "HELLO")
    assert line["result"] == "CREDENTIAL" and "who" not in line and "credential" in line["why"]


def test_an_attempt_on_a_protected_file_is_a_denial(cluster):
    cluster.put_bytes(b"data", "/f")
    cluster.ok("retention", "set", "/f", "legal_hold=on")
    cluster.fails("rm", "/f")
    wait_line(cluster.master, "REMOVE", path="/f", result="RETAINED")
    cluster.fails("truncate", "1", "/f")
    wait_line(cluster.master, "TRUNCATE", path="/f", result="RETAINED")


def test_scrubs_are_told_by_their_server(make_cluster):
    cluster = make_cluster(servers=1, server_options=["--audit", "all"])
    cluster.put_bytes(b"x" * 1000, "/f", "--goal", "1")
    cluster.ok("scrub", cluster.servers[0].addr)
    assert wait_line(cluster.servers[0], "SCRUB")["result"] == "OK"
    assert len(lines(cluster.servers[0])) == 1
    assert lines(cluster.master) == []  # changes are not told unless that is wanted


def test_it_can_be_switched_while_the_master_runs(no_credentials, cluster):
    cluster.ok("set", "audit", "all")
    cluster.ok("mkdir", "/a")
    line = wait_line(cluster.master, "MKDIR", path="/a")
    assert "@" in line["who"]  # as he says himself, without credentials
    cluster.ok("set", "audit", "off")
    cluster.ok("mkdir", "/b")
    cluster.master.restart()  # it was stored
    cluster.ok("mkdir", "/c")
    cluster.ok("set", "audit", "all")
    cluster.ok("mkdir", "/d")
    wait_line(cluster.master, "MKDIR", path="/d")
    assert [line["path"] for line in lines(cluster.master) if line["what"] == "MKDIR"] == ["/a", "/d"]


def test_a_disk_that_hangs_stops_nobody(make_cluster):
    """A pipe that nobody reads stands for it."""
    cluster = make_cluster(servers=1, master_options=["--audit", "all"])
    cluster.master.terminate()
    path = os.path.join(cluster.master.data, "audit.log")
    if os.path.exists(path):
        os.unlink(path)
    os.mkfifo(path)
    cluster.master.start()
    for number in range(20):
        cluster.ok("mkdir", f"/{number}")
    assert cluster.master.terminate() == 0
