"""gfs_object.h from C, against real daemons."""

import os

import pytest

from daemon import ROOT
from test_backup import backup_file, ended_well
from test_http import HTTP, metrics
from test_libgfs import LIB, build_with_pkg_config, run_with_library
from test_rebuild import SERVER_FAST, lose_master, rebuild, wait_told
from test_rights_walk import ACCESS, BOB, User, enrol, message
from wire import field, fields

FOLLOW, FOLLOW_KEY, XATTR, LOCATE = 81, 3, 82, 83  # of a LookupRequest
FILE_REQUESTS = ("LOOKUP", "CREATE", "PUBLISH", "MKDIR", "REMOVE", "CHUNKS", "LEASE", "COMMIT",
                 "GETXATTR", "SETXATTR", "SESSION_OPEN", "OPEN", "RELEASE")


def requests(cluster):
    counts = metrics(cluster.master)["gfs_requests_total"]
    return {kind: counts.get(f'type="{kind}",result="ok"', 0) for kind in FILE_REQUESTS}


@pytest.fixture
def program(folder):
    return build_with_pkg_config(os.path.join(ROOT, "tests", "e2e", "programs", "objects.c"),
                                 os.path.join(folder, "objects"), os.path.join(LIB, "pkgconfig"))


def test_objects_and_the_requests_that_a_small_one_takes(make_cluster, program):
    cluster = make_cluster(master_options=(*HTTP, "--session-timeout-ms", "600000"))

    def kinds_sent_by(scene):
        before = requests(cluster)
        run_with_library([program, cluster.master.addr, scene], LIB)
        return {kind for kind, count in requests(cluster).items() if count > before[kind]}

    # Each scene begins with a MKDIR of the bucket. A slow machine may have to ask again for a
    # lease or a location.
    assert kinds_sent_by("put") - {"LEASE"} == {"MKDIR", "CREATE", "PUBLISH"}
    assert kinds_sent_by("get") - {"CHUNKS"} == {"MKDIR", "LOOKUP", "REMOVE"}

    assert not cluster.exists("/bucket/a")
    cluster.ok("undelete", "/bucket/a/b")
    assert "LOOKUP" in kinds_sent_by("get")
    assert not cluster.exists("/bucket/a")
    assert "OPEN" in kinds_sent_by("calls")


def test_an_implied_directory_survives_a_restore_and_a_rebuild(make_cluster, program):
    cluster = make_cluster(server_options=SERVER_FAST)
    run_with_library([program, cluster.master.addr, "put"], LIB)
    name = backup_file(cluster)
    lose_master(cluster)
    ended_well("--data", cluster.master.data, "--restore", name)
    cluster.master.start()
    cluster.wait_servers_up(3)
    wait_told(cluster)
    lose_master(cluster)
    rebuild(cluster)
    run_with_library([program, cluster.master.addr, "get"], LIB)
    assert not cluster.exists("/bucket/a")


def test_keys_give_no_more_access_than_paths(secure, authority):
    bob, eve = (User(secure.master, credential) for credential in enrol(authority))
    secure.ok("mkdir", "/b")
    secure.ok("chown", f"{BOB}:{BOB}", "/b")
    base = secure.json("stat", "/b")["inode"]
    for name, mode in ((b"closed", 0o700), (b"unlisted", 0o711)):
        bob.ok("MKDIR", b"/b/" + name, 0, mode)
        bob.create(b"/b/" + name + b"/f")
    bob.create(b"/b/private", 0o600)
    bob.ok("SETXATTR", 0, b"/b/private", message(b"user.a", b"secret"))

    def ask(who, name, key, more=b""):
        return who.ask(name, field(1, key) + field(80, base) + field(FOLLOW, FOLLOW_KEY) + more)[0]

    for key, more in ((b"closed/f", b""), (b"closed/none", b""), (b"private", field(LOCATE, 1)),
                      (b"private", field(XATTR, b"user.a"))):
        assert ask(eve, "LOOKUP", key, more) == ACCESS != ask(bob, "LOOKUP", key, more), key
    for name, key in (("CREATE", b"new/f"), ("CREATE", b"private/f"), ("REMOVE", b"unlisted/f")):
        assert ask(eve, name, key) == ACCESS, (name, key)

    request = field(1, base) + field(7, b"user.a")
    assert all(text in bob.ask("LIST_OBJECTS", request)[1]
               for text in (b"closed/f", b"unlisted/f", b"secret"))
    err, reply = eve.ask("LIST_OBJECTS", request)
    assert err == 0 and fields(fields(reply)[1])[1] == b"private"
    assert not any(text in reply for text in (b"closed", b"unlisted", b"secret"))
