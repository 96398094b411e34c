"""--root-squash: administrators are nobody unless they come from where they are trusted."""

import pytest

from authority import credentials
from daemon import Daemon


@pytest.fixture
def restarted(authority, make_cluster):
    """restarted(OPTION) -> a cluster with a file of bob's and one of everybody's, then served so."""
    def make(squash):
        cluster = make_cluster(servers=1, **credentials(authority))
        cluster.put_bytes(b"of bob", "/private", "--goal", "1")
        cluster.ok("chown", "100001:100001", "/private")
        cluster.ok("chmod", "600", "/private")
        cluster.put_bytes(b"of all", "/public", "--goal", "1")
        cluster.ok("mkdir", "/tmp")
        cluster.ok("chmod", "1777", "/tmp")
        cluster.master.args += ["--root-squash", squash]
        cluster.master.restart()
        cluster.wait_servers_up(1)
        return cluster
    return make


@pytest.mark.parametrize("squash", ["all", "10.0.0.0/8,fd00::/8,user:bob"])
def test_an_administrator_from_elsewhere_is_nobody(restarted, squash):
    cluster = restarted(squash)
    who = cluster.json("whoami")
    assert (who["name"], who["uid"], who["admin"], who["squashed"]) == ("ann", 65534, False, True)
    assert "--root-squash" in cluster.ok("whoami").text
    assert cluster.get_bytes("/public") == b"of all"
    for command in (["cat", "/private"], ["rm", "/private"], ["chmod", "777", "/private"],
                    ["chown", "0", "/private"], ["touch", "/new"]):
        said = cluster.fails(*command).err
        assert "permission denied" in said and "--root-squash" in said, command
    rights = {right["right"]: right for right in cluster.json("access", "/private")}
    assert not rights["read"]["allowed"] and "--root-squash" in rights["read"]["why"]
    for command in (["set", "collect_delay_s", "7"], ["drain", cluster.servers[0].addr],
                    ["policy", "set", "/", "goal=2"], ["events"], ["backup", "-"]):
        assert "--root-squash" in cluster.fails(*command).err, command
    assert cluster.json("servers")[0]["state"] == "up"
    cluster.put_bytes(b"new", "/tmp/new", "--goal", "1")
    assert cluster.json("stat", "/tmp/new")["uid"] == 65534


@pytest.mark.parametrize("squash", ["10.0.0.0/8,127.0.0.0/8", "user:ann"])
def test_an_administrator_who_is_trusted_stays_one(restarted, squash):
    cluster = restarted(squash)
    who = cluster.json("whoami")
    assert who["admin"] and not who["squashed"]
    assert cluster.get_bytes("/private") == b"of bob"
    cluster.ok("set", "collect_delay_s", "7")


def test_networks_that_are_none_are_told(folder):
    master = Daemon("gfs-master", "master", folder, ["--root-squash", "node1"])
    assert master.spawn().wait() == 1
    assert "--root-squash: none, all, or networks" in master.log()
