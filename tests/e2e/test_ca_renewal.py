"""Credentials renew themselves: under load, after an outage, and through a rotation of the CA."""

import concurrent.futures
import contextlib
import fcntl
import os
import pathlib
import shutil
import subprocess
import sys
import threading
import time

import pytest

from cluster import random_bytes
from daemon import ROOT
from enrolled import EnrolledCluster, certificate, expiry, gfsctl
from masters import in_use, new_addr
from mounts import make_mount  # noqa: F401
from test_rebuild import wait_told
from waiting import SLOW, wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

LIFETIME_S = 20 * SLOW  # a third of it must outlast a stall
DATA = random_bytes(200000)


@pytest.fixture
def group(folder):
    yield from in_use(EnrolledCluster(folder, count=3, servers=2))


@pytest.fixture
def steady_group(folder):
    """A stall of a second causes no election."""
    yield from in_use(EnrolledCluster(folder, 3, 2, ["--election-ms", "2000"]))


@pytest.fixture
def single(folder):
    yield from in_use(EnrolledCluster(folder))


@contextlib.contextmanager
def repeating(work):
    over = threading.Event()

    def run():
        while not over.wait(0.1):
            work()
        work()

    with concurrent.futures.ThreadPoolExecutor() as pool:
        done = pool.submit(run)
        try:
            yield
        finally:
            over.set()
        done.result()


def shorten(cluster, lifetime_s, *others):
    """Returns the files of the daemons and the others, once all have that lifetime."""
    paths = [master.credential for master in cluster.masters] + [cluster.disks, *others]
    cluster.ok("set", "credential_lifetime_s", lifetime_s)
    wait_until(lambda: max(map(expiry, paths)) <= time.time() + lifetime_s, "all are reissued")
    return paths


def test_expiry_and_rotation_under_load(steady_group, make_mount):  # noqa: F811
    group = steady_group
    token = group.token("--role", "gateway", "--caller-uids", "1-65000", "--directory", "/",
                        "--no-root-squash")
    gateway = group.login(token, "mount.cred")
    mount = make_mount(group, "--credential", gateway, "-o", "allow_other")
    idle, early_token = group.login(group.token("ann"), "ann.cred"), group.token("bob")
    paths = shorten(group, LIFETIME_S, gateway)
    first_expiry, old_issuer = max(map(expiry, paths)), certificate(gateway)["issuer"]
    term = group.term()

    with open(mount / "f", "wb", buffering=0) as file, gfs.connect(credential=group.admin) as fs:
        sessions = wait_until(lambda: [row["id"] for row in group.json("sessions")], "a session")

        def work():
            data = os.urandom(50000)
            os.pwrite(file.fileno(), data, 0)
            os.fsync(file.fileno())
            with fs.open_raw("/f") as reader:
                assert reader.pread(len(data), 0) == data
            assert group.get_bytes("/f") == data

        with repeating(work):
            old_fingerprint = group.json("ca", "status")["fingerprint"]
            assert old_fingerprint != group.json("ca", "rotate")["fingerprint"]
            wait_until(lambda: all(pathlib.Path(path).read_text().count("BEGIN CERT") == 2
                                   for path in paths),
                       "all drop the old CA")
            wait_until(lambda: time.time() > first_expiry + 1, "the first certificates expire")

    assert all(certificate(path)["issuer"] != old_issuer for path in paths)
    assert group.term() == term and sessions[0] in [row["id"] for row in group.json("sessions")]
    for daemon in group.daemons():
        assert "event=denied" not in daemon.log(10000)
        assert "chunkserver_down" not in daemon.log(10000)
    assert "cluster's CA" in group.fails("--credential", group.authority.user("eve"), "ls", "/").err
    with open(idle) as locked:  # its renewal takes longer than a refused connection is retried
        fcntl.flock(locked, fcntl.LOCK_EX)
        late = group.popen("--credential", idle, "ls", "/")
        with contextlib.suppress(subprocess.TimeoutExpired):
            late.wait(6)
    assert late.wait() == 0
    group.ok("--credential", group.login(early_token, "bob.cred"), "ls", "/")


def test_a_cluster_returns_after_its_credentials_expired_and_without_its_first_master(group):
    group.put_bytes(DATA, "/f")
    paths = shorten(group, LIFETIME_S)
    lapsed = group.login(group.token("ann"), "ann.cred")
    group.ok("ca", "renew", group.admin)
    group.kill_all()
    shutil.rmtree(group.authority.path)
    last_expiry = max(map(expiry, paths + [group.admin]))
    wait_until(lambda: time.time() > last_expiry + 1, "all expire")
    for daemon in group.servers + group.masters[1:]:
        daemon.start()
    group.ok("set", "credential_lifetime_s", "3600")
    assert group.get_bytes("/f") == DATA

    token = group.token("--credential", group.masters[1].credential, "heir", "--groups", "admin")
    assert gfsctl(group.folder, "login", token).code == 0
    assert gfsctl(group.folder, "set", "credential_grace_s", "0").code == 0
    assert "too long ago" in group.fails("--credential", lapsed, "ls", "/").err


def restore(master, backups):
    master.kill()
    shutil.rmtree(master.data)
    subprocess.run([*master.command(master.addr), "--restore", backups], check=True)
    master.start()


def test_a_rotation_waits_for_a_machine_unless_it_is_forced(single):
    single.put_bytes(DATA, "/f")
    master, backups = single.masters[0], single.path("backups")
    idle, other = (single.login(single.token(name), f"{name}.cred") for name in ("ann", "bob"))
    os.mkdir(backups)
    single.ok("backup", backups)
    single.servers[0].kill()
    with single.popen("ca", "rotate") as rotate:
        try:
            wait_until(lambda: "waiting for chunkserver disks;" in single.ok("ca", "status").text,
                       "it waits")
        finally:
            rotate.kill()
    master.restart()
    assert single.json("ca", "status")["rotation"] == "trust"
    assert "gfsctl ca status" in single.ctl("status").text
    assert single.ctl("--json", "status").json()["ca_rotating"] is True
    assert single.json("ca", "rotate", "--force")["rotation"] == "none"
    assert single.ctl("--json", "status").json()["ca_rotating"] is False
    single.servers[0].start()
    assert single.get_bytes("/f") == DATA

    # The backup has the retired CA, to which nobody may go back.
    issuer = certificate(master.credential)["issuer"]
    wait_until(lambda: pathlib.Path(master.credential).read_text().count("BEGIN CERT") == 2,
               "it is retired")
    wait_told(single)
    single.servers[0].kill()
    restore(master, backups)
    single.ok("set", "credential_lifetime_s", "7200")
    wait_until(lambda: "different CA" in master.log(), "the master keeps its credential")
    single.ok("ca", "import", master.credential)
    single.ok("ca", "renew", single.disks)
    single.servers[0].start()
    assert certificate(single.disks)["issuer"] == issuer and single.get_bytes("/f") == DATA
    wait_until(lambda: single.ctl("ca", "renew", idle).code == 0, "an idle login catches up")

    # The chunkserver has the newer CA, too.
    wait_told(single)
    restore(master, backups)
    wait_until(lambda: single.ctl("ca", "renew", other).code == 0
               and certificate(other)["issuer"] == issuer, "it needs no import")


def test_a_restore_keeps_later_revocations_and_users(single):
    master, backups = single.masters[0], single.path("backups")
    files = {name: single.login(single.token(name), f"{name}.cred") for name in ("ann", "bob")}
    used, revoked = single.token("eve"), single.token("dan")
    for name in files:
        single.ok("s3", "key", "add", name)
    os.mkdir(backups)
    single.ok("backup", backups)
    files["cat"] = single.login(single.token("cat"), "cat.cred")
    files["eve"] = single.login(used, "eve.cred")
    files["fay"] = single.login(single.token("fay"), "fay.cred")
    single.ok("token", "revoke", revoked)
    for name in "ann", "cat":
        single.ok("ca", "revoke", name)
    wait_told(single)
    restore(master, backups)
    wait_until(lambda: master.log().count("by=restore") == 4, "the copies have been read")
    for name in "ann", "cat":
        wait_until(lambda: "revoked" in single.ctl("--credential", files[name], "ls", "/").err,
                   f"{name} is refused")
    for token, words in (used, "used up"), (revoked, "was revoked"):
        assert words in single.ctl("login", token, "--to", single.path("again")).err
    single.ok("--credential", files["bob"], "ls", "/")
    assert [key["user"] for key in single.json("s3", "key", "ls")] == ["bob"]

    # A newer user keeps her id, and can renew and be revoked.
    wait_until(lambda: single.ctl("ca", "renew", files["fay"]).code == 0, "she is known")
    files["gus"] = single.login(single.token("gus"), "gus.cred")
    uids = {single.json("--credential", files[name], "whoami")["uid"]
            for name in ("bob", "eve", "fay", "gus")}
    assert len(uids) == 4
    single.ok("ca", "revoke", "fay")


def test_a_revocation_leaves_a_majority(steady_group):
    steady_group.wait_whole()
    leader = steady_group.wait_leader()
    steady_group.admin = leader.credential
    one, other = (master for master in steady_group.masters if master is not leader)
    steady_group.ok("ca", "revoke", one.name)
    assert "no majority" in steady_group.fails("ca", "revoke", other.name).err
    for master in one, other:
        steady_group.ok("masters", "remove", master.addr)
    steady_group.ok("ca", "revoke", other.name)
    steady_group.ok("mkdir", "/works")


def test_advice_suits_credentials_that_renew_themselves(single):
    shorten(single, LIFETIME_S)
    os.chmod(single.disks, 0o400)
    wait_until(lambda: "next: gfsctl ca renew FILE" in single.ctl("status").text, "it is overdue")
    assert "security renew" not in single.ok("servers").err
    single.servers[0].kill()
    wait_until(lambda: "expired at" in single.ok("servers").text, "it expires")
    assert "ca renew" in single.ok("servers").text


def test_credentials_learn_of_new_masters(single):
    first, token = single.masters[0], single.token("--role", "master", "--uses", "2")
    for name in "second", "third":
        master = single.new_master(new_addr(), ["--join", first.addr])
        master.credential = single.login(token, name + ".cred", "--name", name)
        master.start()
        single.ok("--timeout", "60", "masters", "add", master.addr)
    wait_until(lambda: gfs.client.default_master(single.disks).count(",") == 2,
               "the file lists all")
    single.put_bytes(DATA, "/f")
    first.kill()
    single.servers[0].restart()
    assert gfsctl(single.folder, "--credential", single.admin, "cat", "/f").out == DATA


def test_the_ca_is_rebuilt_from_the_chunkservers(single):
    token, master = single.token("ann"), single.masters[0]
    single.put_bytes(DATA, "/f")
    wait_told(single)
    master.kill()
    shutil.rmtree(master.data)
    master.args += ["--rebuild-from-chunkservers", "--rebuild-wait-s", "1"]
    master.start()
    assert single.get_bytes("/f") == DATA
    single.ok("ca", "renew", single.disks)
    single.ok("--credential", single.login(token, "ann.cred"), "ls", "/")
