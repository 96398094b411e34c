"""Today's programs on data directories that the earlier releases left."""

import json
import os
import shutil
import subprocess
import time

import pytest

import kept
import kept_s3
import kept_secure
import kept_teams
from cluster import random_bytes
from company import Receiver
from daemon import BIN
from masters import GroupCluster
from released import FIRST, FORMAT, FORMAT_2, FORMAT_3, FORMAT_4, RELEASES, unpack
from test_rebuild import wait_told
from waiting import SLOW, wait_until


def check_snapshots_go_on(cluster):
    """The second snapshot keeps what it shared with the first, and can be rolled back to
    before `gfsctl upgrade finish`."""
    cluster.put_bytes(b"replaced", "/home/same", "--force")
    assert cluster.get_bytes("/home/.snapshots/first/same") == b"same" * 100
    cluster.ok("snapshots", "remove", "/home", "first")
    cluster.ok("snapshots", "rollback", "/home", "second")
    assert cluster.json("masters", "format") == {"format": 4}
    assert cluster.ok("ls", "/home").lines == cluster.ok("ls", kept.SNAPSHOTS[1]).lines
    assert cluster.get_bytes("/home/same") == b"same" * 100
    assert cluster.get_bytes("/home/sub/link") == b"removed" * 100


@pytest.mark.parametrize("release, name", [(release, name) for release in RELEASES
                                           for name in kept.kinds(release)])
@pytest.mark.usefixtures("no_credentials")
def test_everything_is_there_and_goes_on(folder, release, name):
    unpack(release, "data.tar.xz", folder)
    with open(os.path.join(folder, "seen.json")) as file:
        before = json.load(file)
    cluster = kept.new_cluster(name, folder)
    try:
        for daemon in cluster.daemons():
            if daemon.program == "gfs-master":  # its trash is as old as the release
                daemon.args += ["--trash-s", str(365 * 86400)]
        kept.start(cluster, name)
        assert kept.seen(cluster, release) == before[name]
        wait_until(lambda: cluster.ctl("fsck", "/").code == 0, "all is well", 60)
        if name == "single" and release in FORMAT_2:
            kept_s3.check(cluster, before["s3"])
        if release in FORMAT_4:
            check_snapshots_go_on(cluster)
        data = random_bytes(200_000)
        cluster.put_bytes(data, "/new")
        cluster.ok("append", "--lines", "/records", stdin=b"one more\n")
        age_s = time.time() - os.path.getmtime(os.path.join(folder, "seen.json"))
        if release != FIRST and age_s < 364 * 86400:  # no trash is kept longer
            cluster.ok("undelete", "/docs/1")
            assert cluster.get_bytes("/docs/1") == kept.text_of(1)
        if isinstance(cluster, GroupCluster):
            cluster.wait_leader().kill()
            cluster.wait_leader()
        else:
            cluster.master.restart()
        assert cluster.get_bytes("/new") == data
        assert cluster.ok("cat", "--records", "/records").lines == [*kept.RECORDS, "one more"]
        wrong = cluster.finish()
    finally:
        cluster.kill_all()
    assert not wrong, wrong


@pytest.mark.parametrize("release, name", [(release, name) for release in RELEASES
                                           for name in kept.backups(release)])
def test_a_backup_is_restored(folder, release, name):
    unpack(release, "data.tar.xz", folder)
    with open(os.path.join(folder, "seen.json")) as file:
        before = json.load(file)
    cluster = kept.new_cluster(name, folder)
    shutil.rmtree(cluster.master.data)
    subprocess.run([os.path.join(BIN, "gfs-master"), "--data", cluster.master.data, "--restore",
                    os.path.join(folder, kept.backups(release)[name]),
                    *(kept.KEY if name == "encrypted" else [])], check=True, timeout=30 * SLOW)
    try:
        kept.start(cluster, name)
        assert kept.seen(cluster, release) == before[name]
        wrong = cluster.finish()
    finally:
        cluster.kill_all()
    assert not wrong, wrong


@pytest.mark.parametrize("release", FORMAT_3)
def test_machines_start_and_their_archive_is_restored(folder, release):
    before = kept_secure.unpack(release, folder)
    with kept_secure.running(folder) as machines:
        assert machines.seen() == before
        machines.ok("mirror", "--archive", "--passphrase-file", "passphrase", "gfs:/", "archive")
        wait_until(lambda: not machines.json("upgrade")["obstacle"], "it may be finished")
        assert machines.json("upgrade", "finish")["format"] == FORMAT
        assert machines.seen()["files"] == before["files"]
        unpack(release, "secure.tar.xz", os.path.join(folder, "again"))
        machines.ok("mirror", "--archive", "again/archive", "gfs:/restored")
        assert machines.files("/restored") == before["files"]


def test_a_backup_from_before_the_finish_enables_no_user(folder):
    def is_refused(machines):
        return b"disabled" in machines.ctl("--credential", "bob", "ls", "/").stderr

    kept_secure.unpack("7bab253e", folder)
    os.mkdir(os.path.join(folder, "backups"))
    with kept_secure.running(folder) as machines:
        machines.ok("login", machines.json("token", "create", "bob")["token"], "--to", "bob")
        machines.ok("backup", "backups")
        wait_until(lambda: not machines.json("upgrade")["obstacle"], "it may be finished")
        machines.ok("upgrade", "finish")
        machines.ok("user", "disable", "bob")
        wait_told(machines)
    with kept_secure.running(folder, how=("recover", "--force", "--backup", "backups")) as machines:
        wait_until(lambda: is_refused(machines), "the later record is back", 60)


def part_like(new, old):
    """`new` without the JSON keys that a later release has added."""
    if isinstance(old, dict) and isinstance(new, dict):
        return {key: part_like(new[key], old[key]) for key in old if key in new}
    if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        return [part_like(*pair) for pair in zip(new, old)]
    return new


def check_sign_in(folder, primary):
    """The recorded person is found by the subject, and the name is still taken."""
    def users():
        return {user["identity"]: (user["name"], user["uid"])
                for user in primary.json("user", "ls") if user["identity"]}
    before = users()
    assert kept_teams.read(kept_teams.sign_in(folder, "first", "renamed"), "team/open") == "OK"
    assert users() == before
    kept_teams.sign_in(folder, "second", "pat")
    assert len({name for name, _ in users().values()}) == 2


def check_events_go_on(primary, s3, recorded):
    """A recorded cursor resumes, and the webhook gets its backlog before the new event."""
    primary.ok("mkdir", "/watched/new")
    *old, new = kept_teams.events(primary, "--from", str(recorded[-2]["cursor"]))
    assert part_like(old, recorded[-1:]) == recorded[-1:] and new["path"] == "/watched/new"
    with Receiver(*kept_teams.HOOK) as receiver:
        for key in ("new.txt", "new.jpg"):
            s3.put_object(Bucket="notified", Key=key, Body=b"data")
        assert [(each["s3"]["configurationId"], each["s3"]["object"]["key"])
                for each in receiver.take(2)] == [("pictures", "waiting.jpg"),
                                                  ("pictures", "new.jpg")]
        assert set(receiver.requests) == {("/kept", f"Bearer {kept_teams.HOOK_TOKEN}")}


@pytest.mark.parametrize("release", FORMAT_4)
def test_accounts_events_and_replication_go_on(folder, release):
    before = kept_secure.unpack(release, folder, "teams.tar.xz")
    keys, seen = before["keys"], before["seen"]
    with kept_teams.running(folder, "primary", "standby") as (primary, standby):
        assert part_like(kept_teams.seen(primary, standby, keys), seen) == seen
        kept_teams.check_access(keys)
        check_sign_in(folder, primary)
        check_events_go_on(primary, kept_teams.client(keys["ann"]), seen["events"])

        assert standby.ok("cat", "/paired/recorded") == b"recorded"
        kept_teams.replicate(primary, standby, "forward")
        primary.ok("replication", "demote", "/paired")
        standby.ok("replication", "promote", "/paired")
        kept_teams.replicate(standby, primary, "back")
        primary.ok(*kept_teams.ARCHIVE)
        primary.ok("mirror", "--archive", "archive", "gfs:/restored")
        for top in ("/watched", "/paired"):
            assert primary.ok("ls", f"/restored{top}") == primary.ok("ls", top)


def test_rules_for_providers_wait_for_format_5(folder):
    kept_secure.unpack("24a59daf", folder, "teams.tar.xz")
    provider = f"corp {kept_teams.ISSUER}"
    commands = [f"oidc add {provider} --client-secret-file passphrase",
                f"oidc add {provider} --proxy http://proxy.invalid",
                "group add editors --provider corp", "user add new --provider corp",
                f"oidc move {provider}/moved"]
    with kept_teams.running(folder, "primary") as (primary,):
        for command in commands:
            assert b"upgrade finish" in primary.ctl(*command.split()).stderr, command
        wait_until(lambda: not primary.json("upgrade")["obstacle"], "it may be finished")
        primary.ok("upgrade", "finish")
        for command in commands[:3]:
            primary.ok(*command.split())
        check_sign_in(folder, primary)
        for command in commands[3:]:
            primary.ok(*command.split())


@pytest.mark.parametrize("release", FORMAT_4)
def test_an_incremental_archive_is_restored_with_its_accounts(folder, release):
    accounts = kept_secure.unpack(release, folder, "teams.tar.xz")["seen"]["accounts"]
    for key in accounts["s3 key ls"]:  # a restore imports them anew
        del key["created"]
        key["imported"] = True
    with kept_teams.running(folder, "empty") as (machine,):
        machine.ok("mirror", "--archive", "--passphrase-file", "passphrase", "archive", "gfs:/")
        assert part_like(kept_teams.accounts(machine), accounts) == accounts
        assert machine.ok("ls", "/watched") == b"moved\n"
        assert machine.ok("cat", "/watched/moved", "/paired/recorded") == b"onerecorded"


@pytest.mark.parametrize("daemon, path, text", [
    ("gfs-master", "master/STAMP", f"format={FORMAT + 1}\nrole=master\n"),
    ("gfs-chunkserver", "server0/STAMP", "format=2\nrole=chunkserver\n"),
    ("gfs-chunkserver", "server0/store/FORMAT", "gfs-store 2\n"),
])
def test_a_later_format_is_refused_and_left_as_it_is(folder, daemon, path, text):
    """What a downgrade meets, once a format has moved."""
    unpack(RELEASES[-1], "data.tar.xz", folder)
    path = os.path.join(folder, "single", path)
    with open(path, "w") as file:
        file.write(text)
    data = os.path.join(folder, "single", "master" if daemon == "gfs-master" else "server0")
    more = [] if daemon == "gfs-master" else ["--master", "127.0.0.1:1"]
    done = subprocess.run([os.path.join(BIN, daemon), "--data", data, "--listen", "127.0.0.1:0",
                           *more], capture_output=True, text=True, timeout=30 * SLOW)
    assert done.returncode == 1 and done.stdout == ""
    assert "another release" in done.stderr and data in done.stderr, done.stderr
    with open(path) as file:
        assert file.read() == text
