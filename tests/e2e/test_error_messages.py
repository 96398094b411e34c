"""Common mistakes get one line that names the cause once, without terms of the protocol."""

import re
import socket


def check(result, *words):
    assert result.code == 1 and result.err.count("\n") == 1, result
    assert [word for word in words if result.err.count(word) != 1] == [], result.err
    assert not re.search(r"\b(LOOKUP|STATFS|PING|LEADER|\w*HELLO)\b", result.err), result.err


def test_wrong_credentials_and_addresses(secure, monkeypatch):
    def ls(master, *options):
        return secure.ctl("--master", master, *options, "ls", "/")

    with socket.socket() as closed, socket.create_server(("127.0.0.1", 0)) as listening:
        closed.bind(("127.0.0.1", 0))
        dead, silent = (f"127.0.0.1:{each.getsockname()[1]}" for each in (closed, listening))
        check(ls(dead, "--timeout", "1"), dead, "refused")
        check(ls(silent, "--timeout", "1"), silent)
        check(ls(f"{dead},{silent}", "--timeout", "1"), dead, silent)
    check(ls(secure.servers[0].addr), "is chunkserver", "check the address")
    check(ls(secure.master.addr, "--credential", "/missing"), "/missing", "check --credential")
    monkeypatch.setenv("GFS_CREDENTIAL", "")
    check(ls(secure.master.addr), "authentication", secure.master.addr, "--credential")
