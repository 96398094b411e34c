"""gfsctl s3 key, and what becomes of access keys when masters and credentials change."""

import os
import shutil
import subprocess

import pytest

import wire
from authority import Authority
from daemon import BIN
from masters import GroupCluster, in_use
from session_wire import ERRORS, PASSING
from test_rights_walk import NOT_FOUND, User, message
from waiting import SLOW, wait_until


def add(cluster, *words):
    return cluster.json("s3", "key", "add", *words)


def listed(cluster):
    return {key["access_key"]: key for key in cluster.json("s3", "key", "ls")}


def ask(user, name, request):
    def answered():
        answer = user.ask(name, request)
        return ERRORS.get(answer[0]) not in PASSING and answer
    return wait_until(answered, name, 60)


def secret_of(master, credential, key):
    """None: the master knows no such usable key."""
    request = message(key["access_key"].encode())
    err, reply = ask(User(master, credential), "ACCESS_KEY_GET", request)
    assert err in (0, NOT_FOUND)
    return reply and wire.fields(reply)[7].decode()


@pytest.fixture
def group(no_credentials, folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=0))


def test_keys_are_added_listed_and_removed(no_credentials, make_cluster):
    cluster = make_cluster(servers=0)
    assert cluster.ok("s3", "key", "ls").lines == ["no access keys"]
    keys = [add(cluster, name, "--directory", "/data")
            for name in ("no-account", "no-account", "no-account-2", "root")]
    assert len({key["secret_key"] for key in keys}) == 4
    assert keys[0]["uid"] == keys[1]["uid"] != keys[2]["uid"] and keys[3]["uid"] == 0
    assert listed(cluster) == {
        key["access_key"]: {name: value for name, value in key.items() if name != "secret_key"}
        for key in keys}
    cluster.ok("s3", "key", "rm", "no-account")
    cluster.ok("s3", "key", "rm", keys[3]["access_key"])
    assert "no access key" in cluster.fails("s3", "key", "rm", "root").err
    for words in (["key", "add"], ["key", "add", "a b"], ["key", "ls", "x"], ["keys", "ls"],
                  ["key", "add", "x", "--uid", "y"], ["key", "rm", "x", "--uid", "1"]):
        assert cluster.ctl("s3", *words).code == 2
    cluster.master.kill()
    cluster.master.start()
    assert list(listed(cluster)) == [keys[2]["access_key"]]
    assert listed(cluster)[keys[2]["access_key"]]["directory"] == "/data"
    assert secret_of(cluster.master, None, keys[2]) == keys[2]["secret_key"]


def test_a_repeated_request_adds_one_key_and_long_lists_are_whole(no_credentials, make_cluster):
    cluster = make_cluster(servers=0)
    user = User(cluster.master, None)
    letters = "ABCDEFGHIJKLMNOPQ"  # for more keys than one reply holds
    names = ["A" * 18 + first + second for first in letters for second in letters]
    for name in reversed(names):
        request = message(name.encode(), b"ann", 1, 1, name.encode()[4:])
        first = ask(user, "ACCESS_KEY_ADD", request)
    assert first[0] == 0 and ask(user, "ACCESS_KEY_ADD", request) == first
    assert [key["access_key"] for key in cluster.json("s3", "key", "ls")] == names
    cluster.ok("s3", "key", "rm", "ann")
    assert ask(user, "ACCESS_KEY_ADD", request)[0] == NOT_FOUND
    assert listed(cluster) == {}


def test_a_new_leader_has_the_keys(group):
    kept = add(group, "ann")
    add(group, "eve")
    group.ok("s3", "key", "rm", "eve")
    group.wait_leader().kill()
    assert list(listed(group)) == [kept["access_key"]]


def test_secrets_last_as_long_as_the_ca(no_credentials, folder, make_cluster, monkeypatch):
    cluster = make_cluster(servers=0)
    master, plain_args = cluster.master, cluster.master.args
    unprotected = add(cluster, "ann")

    def restart_under(authority):
        master.args = plain_args + ["--credential", authority.issue("master")]
        master.restart()
        monkeypatch.setenv("GFS_CREDENTIAL", authority.user("boss", "--groups", "admin"))
        return authority.issue("gateway", "s3", "--caller-uids", "1-4000000000", "--directory", "/")

    authority = Authority(os.path.join(folder, "authority"))
    gateway = restart_under(authority)
    assert secret_of(master, gateway, unprotected) is None
    assert "unusable" in cluster.ok("s3", "key", "ls").text
    key = add(cluster, "ann", "--uid", "1000")

    backup = cluster.ok("backup", "-").out
    master.kill()
    shutil.rmtree(master.data)
    authority.run("renew", authority.path)
    subprocess.run([os.path.join(BIN, "gfs-master"), "--data", master.data, "--restore", "-"],
                   input=backup, check=True, timeout=30 * SLOW)
    master.start()
    assert secret_of(master, gateway, key) == key["secret_key"]

    gateway = restart_under(Authority(os.path.join(folder, "another")))
    assert secret_of(master, gateway, key) is None
    assert not listed(cluster)[key["access_key"]]["usable"]
