"""A rollback or a clone shows nothing to a user who could not read it before."""

import pytest

from test_snapshots import fill
from test_snapshots_rollback import inode, roll_back

CLOSINGS = [("chmod", "700"), ("setfacl", "u:100001:---"), ("setfacl", "g:3000:---")]


@pytest.fixture
def bob_reads(secure, authority):
    credential = authority.user("bob", "--uid", "100001", "--gids", "3000")
    return lambda path: secure.ctl("--credential", credential, "cat", path).code == 0


@pytest.mark.parametrize("entry", ["u:100001:---", "g:3000:---"])
def test_a_file_does_not_return_to_a_directory_that_has_lost_its_acl(secure, entry):
    fill(secure, "sub/secret")
    secure.ok("setfacl", entry, "/d/sub")
    secure.ok("snapshots", "create", "/d", "s")
    secure.ok("rm", "/d/sub/secret")
    secure.ok("setfacl", "none", "/d/sub")
    assert "admits more users" in secure.fails("snapshots", "rollback", "/d/sub/secret", "s").err
    secure.ok("setfacl", f"{entry},u:100002:---", "/d/sub")
    roll_back(secure, "/d/sub/secret")


def test_the_clone_of_a_snapshot_is_as_closed_as_its_directory(secure, bob_reads):
    fill(secure, "f")
    secure.ok("snapshots", "create", "/d", "s")
    for number, closing in enumerate([("setfacl", "u:100002:rwx"), *CLOSINGS]):
        for change in ("setfacl", "none"), ("chmod", "755"), closing:
            secure.ok(*change, "/d")
        secure.ok("snapshot", "/d/.snapshots/s", f"/clone{number}")
        assert bob_reads(f"/clone{number}/f") == (closing not in CLOSINGS), closing


def test_a_hard_link_outside_is_not_opened(secure, bob_reads):
    fill(secure, "same", *(f"f{number}" for number in range(len(CLOSINGS))))
    secure.ok("chmod", "700", "/d")
    secure.ok("snapshots", "create", "/d", "s")
    secure.ok("ln", "/d/same", "/same")
    for turn in "first", "second":  # the second finds the copies that the first has made
        for number, closing in enumerate(CLOSINGS):
            secure.ok(*closing, f"/d/f{number}")
            secure.ok("ln", f"/d/f{number}", f"/{turn}{number}")
        roll_back(secure)
        for number in range(len(CLOSINGS)):
            assert not bob_reads(f"/{turn}{number}")
            assert secure.json("stat", f"/d/f{number}")["mode"] == (
                secure.json("stat", f"/d/.snapshots/s/f{number}")["mode"])
    assert bob_reads("/same") and inode(secure, "/same") == inode(secure, "/d/same")
