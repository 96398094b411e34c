"""The numbers that an authority gives to users and groups, and their names."""

import grp
import json
import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

from authority import GFSCTL
from daemon import BIN, ROOT
from waiting import SLOW


def security(*args):
    return subprocess.run([GFSCTL, "security", *args], capture_output=True, text=True, timeout=20 * SLOW)


def ids(cluster, credential):
    who = cluster.json("--credential", credential, "whoami")
    return who["uid"], who["gids"]


def test_a_new_user_is_in_no_group_of_another(secure, authority):
    authority.user("carl", "--uid", "100003", "--gids", "100003,100004,100001")
    for name in ("dora", "emil", "fay"):
        uid, gids = ids(secure, authority.user(name))
        assert not {uid, *gids} & {100001, 100003, 100004}


def test_groups_keep_their_numbers(secure, authority):
    local = next(group for group in grp.getgrall() if group.gr_gid > 0)
    bob, (own, films) = ids(secure, authority.user("bob", "--groups", "films"))
    eve, gids = ids(secure, authority.user("eve", "--groups", f"music,films,{local.gr_name}"))
    assert gids[2:] == [films, local.gr_gid] and len({own, *gids}) == 5
    assert ids(secure, authority.user("bob", "--groups", "music")) == (bob, [own, gids[1]])
    assert ids(secure, authority.user("bob")) == (bob, [own])
    added = security("user", "add", authority.path, "bob", "--groups", "films", "--gids", "7")
    assert f"uid={bob} gids=7,{films}" in added.stderr and added.stdout.endswith("/bob.cred\n")
    assert re.search(rf"bob +user +films +{bob} +7,{films} ", security("list", authority.path).stdout)
    assert json.loads(security("list", authority.path, "--json").stdout)[-1]["gids"] == [7, films]


def test_users_that_are_added_at_once(authority):
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda n: authority.user(f"someone{n}", "--groups", "films"), range(8)))
    users = json.loads(security("list", authority.path, "--json").stdout)[1:]
    assert len({user["uid"] for user in users}) == 8 and len({user["gids"][1] for user in users}) == 1


def test_the_manual_on_names(secure, authority, folder, monkeypatch):
    with open(os.path.join(ROOT, "docs", "reference", "permissions.md")) as file:
        text = file.read().split("## Adding users and groups")[1].split("\n##")[0]
    monkeypatch.setenv("HOME", folder)
    monkeypatch.setenv("PATH", BIN + ":" + os.environ["PATH"])
    monkeypatch.delenv("GFS_NAMES")
    os.mkdir(os.path.join(folder, ".gfs"))
    script = "".join(re.findall(r"```sh\n(.*?)```", text, re.S))
    assert "export GFS_MASTER=10.0.0.1:7400\n" in script
    done = subprocess.run(["sh", "-ec", script.replace("10.0.0.1:7400", secure.master.addr)], cwd=folder,
                          capture_output=True, text=True, timeout=60 * SLOW)
    assert done.returncode == 0, done.stderr
    for line in ("write   yes", "# owner: bob", "# group: bob", "default:user:eve:r-x"):
        assert line in done.stdout
    bob, eve = (("--credential", os.path.join(authority.path, name + ".cred")) for name in ("bob", "eve"))
    secure.ok(*bob, "put", "-", "/films/f", stdin=b"shared")
    assert secure.ok(*eve, "cat", "/films/f").out == b"shared"
    assert "denied" in secure.fails("--credential", authority.user("dora"), "cat", "/films/f").err


def test_names_that_are_not_known_say_what_to_do(secure, authority, folder, monkeypatch):
    def told(*command):
        result = secure.ctl(*command)
        assert result.code == 2, result
        return result.err

    uid, gids = ids(secure, authority.user("someone"))
    for command in (["chown", "someone", "/"], ["chown", ":someone", "/"], ["access", "/", "someone"],
                    ["setfacl", "u:someone:r", "/"]):
        assert "~/.gfs/names" in told(*command)
    names = os.path.join(authority.path, "names")
    monkeypatch.setenv("GFS_NAMES", names)
    secure.ok("chown", "someone:", "/")
    assert [secure.json("stat", "/")[key] for key in ("uid", "gid")] == [uid, gids[0]]
    assert f"neither {names}" in told("chown", "somebody", "/")
    with open(names, "a") as file:
        file.write("user root\n")
    assert f"{names}, line " in told("chown", "root", "/")
    assert security("user", "add", authority.path, "dora").returncode == 1
    monkeypatch.setenv("GFS_NAMES", os.path.join(folder, "nothing"))
    assert "No such file" in told("chown", "root", "/")
    secure.ok("ls", "-l", "/")


def test_a_user_is_warned_of_the_end_of_his_credential(secure, authority):
    for command in ("whoami", "servers"):
        assert secure.ok("--credential", authority.user("bob", "--for", "32d"), command).err == ""
        told = secure.ok("--credential", authority.user("bob", "--for", "20d"), command).err
        assert re.search("your credential expires in (19|20) days", told)


def test_names_that_are_too_long_are_refused(authority):
    before = sorted(os.listdir(authority.path))
    for command in (["user", "add", authority.path], ["issue", authority.path, "--role", "master", "a"]):
        done = security(*command, "n" * 65)
        assert done.returncode == 2 and "64 bytes at most" in done.stderr
    assert sorted(os.listdir(authority.path)) == before
    assert authority.user("n" * 64).endswith("n" * 64 + ".cred")
