"""When the metadata's format is raised. test_format_upgrade.py has what needs older releases."""

import os
import stat

import pytest

import kept
from released import unpack
from session_wire import Session, message


class Client(Session):
    """A connection without a session."""

    def __init__(self, master):
        self.credential = self.peer = None
        self.connect(master)

    def format(self):
        return self.ok("MASTERS", b"").get(2, 1)


@pytest.fixture
def upgraded(no_credentials, folder):
    """It has format 1."""
    cluster = kept.new_cluster("single", unpack("5c86678", "data.tar.xz", folder))
    try:
        cluster.master.start()
        yield cluster
    finally:
        cluster.kill_all()


@pytest.mark.parametrize("name, request_", [
    ("LINK", message(0, b"/f", 0, b"/g")),
    ("MKNOD", message(0, b"/g", stat.S_IFIFO, 0o644)),
    ("SETXATTR", message(0, b"/f", message(b"user.a", b"b"))),
    ("SESSION_OPEN", message(bytes(range(16)), b"test")),
], ids=["link", "fifo", "xattr", "session"])
def test_only_a_new_record_raises_the_format(upgraded, name, request_):
    client = Client(upgraded.master)
    client.ok("CREATE", message(b"/f"))
    client.ok("MKDIR", message(b"/d"))
    for refused, failing, err in (
            ("LINK", message(0, b"/d", 0, b"/g", os.urandom(16)), "PERM"),
            ("LINK", message(0, b"/f", 0, b"/d"), "EXISTS"),
            ("MKNOD", message(0, b"/f", stat.S_IFIFO, 0o644), "EXISTS"),
            ("SETXATTR", message(0, b"/f", message(b"user.a", b"b"), 0, 0, 1), "NO_ATTR")):
        assert client.ask(refused, failing)[0] == err
    assert client.format() == 1
    client.ok(name, request_)
    upgraded.master.restart()
    assert upgraded.ok("masters", "format").text == "2\n"
