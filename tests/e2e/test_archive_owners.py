"""A restore into another cluster gives nobody the files of another user."""

import os
import subprocess
from pathlib import Path

import pytest

from cluster import MIB, random_bytes
from enrolled import EnrolledCluster
from waiting import wait_until


@pytest.fixture
def lost(folder, no_credentials):
    """A new cluster, and the archive of one in which ann owns /home and nobody /public."""
    old, new = (EnrolledCluster(os.path.join(folder, name)) for name in ("old", "new"))
    archive = Path(folder, "archive")
    try:
        old.start().token("ann")
        old.ok("mkdir", "/home", "/public")
        old.put_bytes(random_bytes(4 * MIB), "/home/diary")
        old.ok("chown", "-R", "ann", "/home")
        old.ok("chown", "0:0", "/public")
        old.ok("mirror", "-a", "gfs:/", archive)
        uid = uid_of(old, "ann")
        yield new.start(), archive, uid
    finally:
        old.kill_all()
        new.kill_all()


def uid_of(cluster, user):
    credential = cluster.login(cluster.token(user), f"{user}.cred")
    return cluster.json("--credential", credential, "whoami")["uid"]


def test_an_id_that_another_user_has_needs_force(lost):
    new, archive, ann = lost
    assert uid_of(new, "bob") == ann
    for path in ("/", "/home"):
        refusal = new.fails("mirror", "-a", f"{archive}{path}", f"gfs:{path}").err
        assert "bob" in refusal and "would get the files of ann" in refusal
    assert not new.exists("/home")
    new.ok("mirror", "-a", archive / "public", "gfs:/public")
    assert "the files of ann" in new.ok("mirror", "-a", "--force", archive, "gfs:/").err


def test_a_restored_directory_reserves_the_ids_of_its_owners(lost):
    new, archive, ann = lost
    new.ok("mirror", "-a", archive / "home", "gfs:/home")
    assert uid_of(new, "bob") != ann == uid_of(new, "ann")


def test_the_ids_are_reserved_before_the_files_arrive(lost):
    new, archive, ann = lost
    with new.popen("mirror", "-a", "--bwlimit", "1K", archive, "gfs:/",
                   stdout=subprocess.DEVNULL) as restore:
        try:
            wait_until(lambda: new.exists("/home"), "the restore has begun")
            assert uid_of(new, "bob") != ann
        finally:
            restore.kill()
