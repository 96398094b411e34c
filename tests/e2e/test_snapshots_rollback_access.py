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


@pytest.mark.parametrize("closing", CLOSINGS[:2], ids=["mode", "acl"])
def test_a_directory_stays_closed_above_newer_files_that_stay(secure, bob_reads, closing):
    tops = "/d/held", "/d/changed", "/d/snapped", "/d/plain"
    secure.ok("mkdir", "-p", *(f"{top}/sub" for top in tops))
    fill(secure, "changed/sub/f", "plain/f")
    secure.ok("snapshots", "create", "/d", "s")
    for top in tops:
        secure.ok(*closing, top)
        secure.put_bytes(b"secret", f"{top}/sub/f", "--force")
    secrets = "/d/held/sub/f", "/d/changed/sub/f", "/d/snapped/sub/.snapshots/own/f"
    for path in secrets[:2]:
        secure.ok("retention", "set", path, "legal_hold=on")
    secure.ok("snapshots", "create", "/d/snapped/sub", "own")
    for flags in ["--dry-run"], []:
        said = secure.ctl("snapshots", "rollback", *flags, "/d", "s").err
        assert [top for top in tops if f"{top} does not get its old" in said] == list(tops[:3])
    assert bob_reads("/d/plain/f") and not any(map(bob_reads, secrets))
    secure.ctl("snapshots", "rollback", "--force", "/d", "s")
    assert all(map(bob_reads, secrets))


def test_a_directory_that_stays_closed_keeps_old_files_from_its_new_owner(secure, bob_reads):
    fill(secure, "sub/old")
    secure.ok("chown", "100002", "/d/sub")
    secure.ok("chmod", "700", "/d/sub")
    secure.ok("snapshots", "create", "/d", "s")
    secure.ok("rm", "/d/sub/old")
    secure.ok("chown", "100001", "/d/sub")
    fill(secure, "sub/new")
    secure.ok("retention", "set", "/d/sub/new", "legal_hold=on")
    secure.ok("snapshots", "rollback", "/d", "s")
    assert secure.exists("/d/sub/old") and not bob_reads("/d/sub/old")
    assert secure.json("stat", "/d/sub")["uid"] == 0


def test_snapshots_do_not_move_out_of_a_closed_directory(secure, bob_reads):
    fill(secure, "sub/old")
    secure.ok("mkdir", "/d/closed")
    secure.ok("chmod", "700", "/d/closed")
    secure.ok("snapshots", "create", "/d", "s")
    secure.ok("mv", "/d/sub", "/d/closed/sub")
    secure.put_bytes(b"secret", "/d/closed/sub/new")
    secure.ok("snapshots", "create", "/d/closed/sub", "own")
    assert "/d/closed/sub: not removed" in secure.ctl("snapshots", "rollback", "/d", "s").err
    assert bob_reads("/d/sub/old") and not bob_reads("/d/sub/.snapshots/own/new")


def test_a_dry_run_remembers_a_newer_file_from_page_to_page(cluster, tmp_path):
    fill(cluster)
    cluster.ok("snapshots", "create", "/d", "s")
    (tmp_path / "many").mkdir()
    for number in range(1100):
        (tmp_path / "many" / str(number)).touch()
    cluster.ok("mirror", tmp_path / "many", "gfs:/d/sub")
    cluster.ok("chmod", "700", "/d/sub")
    cluster.ok("retention", "set", "/d/sub/0", "legal_hold=on")
    assert "/d/sub does not get" in cluster.ok("snapshots", "rollback", "--dry-run", "/d", "s").err
