"""Replacing disks and machines, and the names of machines."""

import json
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from machine_site import refused
from procedures import blocks
from test_machine_procedures import RUNNING, add, original, site  # noqa: F401
from waiting import wait_until

pytestmark = pytest.mark.root

REPLACE = "join --state state --replace "


@pytest.fixture
def new_disk():
    mounted = []

    def mount(path, size="8g"):
        path.mkdir(exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "disk", path], check=True)
        mounted.append(path)
    yield mount
    for path in mounted:
        subprocess.run(["umount", "--lazy", path], check=True)


@pytest.fixture
def node(add):  # noqa: F811
    """A cluster of one machine."""
    node = add()
    node.begin("gfsctl init --state state --masters 1 a b c").banner()
    return node


def server_ids(node):
    return {row["addr"]: row["id"] for row in json.loads(node.run("gfsctl --json servers"))}


def test_a_disk_is_replaced(site, new_disk):  # noqa: F811
    first, second, _ = site.nodes
    [block] = blocks(RUNNING, "Replacing a disk")
    site.follow("# on node2\ngfsctl join --install /srv/disk2")
    before, addr = server_ids(first), f"{second.ip}:7401"
    second.stop()
    new_disk(second.folder / "srv/disk1")
    assert "not a disk of this machine" in refused(second, REPLACE + "/srv/dsik1")
    assert not (second.folder / "srv/dsik1").exists()
    assert "disk1 has none" in refused(second, REPLACE + "/srv/disk2")
    assert "without a token" in refused(second, REPLACE + site.token)
    second.run("mount -o remount,ro /srv/disk1")
    assert "read-only" in refused(second, REPLACE + "/srv/disk1")
    second.run("mount -o remount,rw /srv/disk1")
    assert server_ids(first) == before

    site.follow("# on node2\n" + block)
    assert f"forgot the old chunkserver {before[addr]}" in second.errors()
    site.wait_until_healthy(servers=4)
    after = server_ids(first)
    assert {key for key in after if after[key] != before[key]} == {addr}
    site.follow("# on node2\n" + block)
    assert "which stays" in second.errors() and server_ids(first) == after


def test_a_disk_with_the_last_replica_is_replaced_only_by_force(node, add, new_disk):  # noqa: F811
    other = add()
    token = node.run("gfsctl token create --role chunkserver").strip()
    other.begin(f"gfsctl join --state state {token} /srv/disk1").banner()
    node.run(f"gfsctl maintenance --for 1h host:{node.ip}; echo one | gfsctl put --goal 1 - /one")
    before = server_ids(node)
    other.stop()
    new_disk(other.folder / "srv/disk1")
    assert "administrator" in refused(other, REPLACE + "/srv/disk1")
    shutil.copy(node.folder / ".gfs/credential", other.folder / "admin.cred")
    command = REPLACE + "--credential admin.cred /srv/disk1"
    assert "--force" in refused(other, command)
    wait_until(lambda: json.loads(node.run("gfsctl --json df"))["lost_chunks"], "it is counted", 60)
    assert "--keep-disks" in refused(node, f"token create --replace {other.ip}")
    assert server_ids(node) == before and "revoked" not in node.run("gfsctl ca ls")
    other.begin(f"gfsctl {command} --force").banner()
    wait_until(lambda: len(server_ids(node)) == 4 and server_ids(node) != before, "it registers")


def test_an_unmounted_disk_is_not_replaced_by_the_root_disk(node):
    node.stop()
    with tempfile.TemporaryDirectory(dir="/var/tmp") as point:
        if Path(point).stat().st_dev != Path("/").stat().st_dev:
            pytest.skip("/var/tmp is not on the root file system")
        with open(node.folder / "state/machine.conf", "a") as settings:
            settings.write(f"disk4 = {point}\n")
        assert "root file system" in refused(node, REPLACE + point)
        assert not list(Path(point).iterdir())


@pytest.mark.parametrize("keeps_disks", [False, True])
def test_a_machine_is_replaced(site, keeps_disks):  # noqa: F811
    first, second, _ = site.nodes
    [block] = blocks(RUNNING, "Replacing a machine")
    command = block.split("#")[0].replace("10.0.0.1", "node2") + " --keep-disks" * keeps_disks
    first.run("gfsctl token create ann")
    assert "still runs" in refused(first, "token create --replace node2")
    assert "no machine" in refused(first, "token create --replace ann")
    assert "for machines" in refused(first, "token create ann --replace node2")
    before = server_ids(first)
    site.lose_state(second)
    if not keeps_disks:
        shutil.rmtree(second.folder / "srv")
    site.wait_for_problem(first, "node2 is down")
    if keeps_disks:  # as after an interruption
        first.run(f"gfsctl masters remove {second.ip}:7400")
    first.run(command)
    site.token = first.run(command).strip()
    site.follow("# on node2\ngfsctl join --install --name node2 TOKEN /srv/disk1")
    site.check()
    assert (server_ids(first) == before) == keeps_disks
    assert "still runs" in refused(first, command.removeprefix("gfsctl "))


def test_a_machine_that_has_moved_is_replaced_under_its_present_address(node, add):  # noqa: F811
    other = add()
    name, token = other.ip, node.run("gfsctl token create --role chunkserver").strip()
    other.begin(f"gfsctl join {token} d").banner()
    other.stop()
    other.renumber()
    other.begin(f"gfsctl join --listen {other.ip} d").banner()
    wait_until(lambda: f"{other.ip}:7401" in server_ids(node), "it has moved", 60)
    other.kill()
    wait_until(lambda: not node.attempt(f"gfsctl token create --replace {other.ip}").returncode,
               "it is down", 60)
    assert [row["state"] for row in json.loads(node.run("gfsctl --json ca ls"))
            if row["name"] == name] == ["revoked"]
    assert len(server_ids(node)) == 3
    assert {row["role"] for row in json.loads(node.run("gfsctl --json token ls"))
            if row["state"] == "valid"} >= {"chunkserver"}


@pytest.mark.fuse
@pytest.mark.parametrize("name", ["alpha", None])
def test_a_machine_has_one_name(add, name):  # noqa: F811
    node = add()
    node.begin("gfsctl init --state state --masters 1 --s3 0.0.0.0:7490 --mount /mnt/gfs a b c"
               + (f" --name {name}" if name else "")).banner()

    def daemons():
        report = json.loads(node.run("gfsctl --json status"))
        kinds = [report[kind] for kind in ("masters", "chunkservers", "gateways", "mounts")]
        return all(kinds) and sum(kinds, [])
    assert {daemon["machine"] for daemon in wait_until(daemons, "all are listed")} == {
        name or node.ip}
    text, on = node.run("gfsctl status"), f" on {name}" if name else ""
    assert f"leader {node.ip}:7400{on}\n" in text and f"; {node.ip}:7490{on}\n" in text
    assert f"/mnt/gfs on {name or node.ip}\n" in text
