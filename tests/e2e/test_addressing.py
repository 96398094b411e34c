"""Paths relative to an inode, on the wire: in the audit log, in error texts, and on a follower."""

import os

import pytest

import wire
from authority import credentials
from masters import GroupCluster, in_use
from test_audit import wait_line
from test_rights_walk import ACCESS, AGE_MS, BOB, NUMBERS, SHADOW_MS, User, enrol, message
from waiting import wait_until

EXISTS, STALE_HANDLE = 3, 12
BASE, FOLLOW, TO_BASE, ATTR = 80, 81, 82, 80  # fields
FOLLOW_ALL = 2
S_IFLNK = 0o120000


def relative(base, *values):
    return message(*values) + wire.field(BASE, base)


def make_home(cluster):
    """Returns the inode of /closed/home, which everybody may change, but only bob can reach."""
    cluster.ok("mkdir", "-p", "/closed/home")
    cluster.ok("chmod", "777", "/closed/home")
    cluster.ok("chmod", "700", "/closed")
    cluster.ok("chown", "-R", f"{BOB}:{BOB}", "/closed")
    return cluster.json("stat", "/closed/home")["inode"]


def test_the_audit_log_has_whole_paths_and_a_denial_has_none(authority, make_cluster):
    options = credentials(authority)
    options["master_options"] += ["--audit", "all"]
    cluster = make_cluster(servers=1, **options)
    home = make_home(cluster)
    bob, eve = (User(cluster.master, credential) for credential in enrol(authority))

    made = wire.fields(bob.call(NUMBERS["MKDIR"], relative(home, b"d"))[0][ATTR])[1]
    assert made == cluster.json("stat", "/closed/home/d")["inode"]
    assert "base" not in wait_line(cluster.master, "MKDIR", who="bob", path="/closed/home/d")
    bob.call(NUMBERS["CREATE"], relative(home, b"f"))
    bob.call(NUMBERS["RENAME"], relative(home, b"f", b"g") + wire.field(TO_BASE, made))
    wait_line(cluster.master, "RENAME", path="/closed/home/f", to="/closed/home/d/g")
    assert bob.ask("REMOVE", relative(1 << 40, b"g"))[0] == STALE_HANDLE
    wait_line(cluster.master, "REMOVE", base=1 << 40, path="g", result="STALE_HANDLE")

    eve.sock.sendall(wire.frame(NUMBERS["REMOVE"], relative(made, b"g"), request=1000))
    refusal = wire.read_frame(eve.sock)[2]
    assert wire.fields(refusal)[1] == ACCESS
    assert b"eve may not reach inode %d" % made in refusal and b"closed" not in refusal
    wait_line(cluster.master, "REMOVE", who="eve", path="/closed/home/d/g", result="ACCESS")


@pytest.fixture
def group(folder, authority):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=1,
                                   **credentials(authority)))


def test_a_follower_resolves_bases_and_links(group, authority):
    home = make_home(group)
    group.ok("touch", "/closed/f")
    inode = group.json("stat", "/closed/f")["inode"]
    users = enrol(authority)
    link = message(home, b"link", S_IFLNK, 0, 0, b"../f")
    wait_until(lambda: User(group.wait_leader(), users[0]).ask("MKNOD", link)[0] in (0, EXISTS),
               "every master is known to read links", 60)
    request = (relative(home, b"link") + wire.field(FOLLOW, FOLLOW_ALL) +
               wire.field(SHADOW_MS, 600_000))
    follower = group.follower()
    bob, eve = (User(follower, credential) for credential in users)
    wait_until(lambda: bob.ask("LOOKUP", request)[0] == 0, "it follows", 60)
    reply = bob.call(NUMBERS["LOOKUP"], request)[0]
    assert AGE_MS in reply and wire.fields(reply[1])[1] == inode
    assert eve.ask("LOOKUP", request)[0] == ACCESS
