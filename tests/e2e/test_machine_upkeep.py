"""Replacing disks and machines, daily backups, and the names of machines."""

import json
import re
import shutil
import stat
import subprocess
import tempfile
from pathlib import Path

import pytest

from machine_site import DISASTERS, TOKEN, refused
from procedures import blocks
from test_machine_procedures import BACKUP, RUNNING, add, original, site  # noqa: F401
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


def wait_for_service(node):
    wait_until(lambda: node.attempt("flock -ns state/backup.lock true").returncode, "it runs")


def make_due(node, job, last="0"):
    path = node.folder / f"state/{job}.last"
    wait_until(path.exists, "the service runs")
    path.write_text(last)
    wait_until(lambda: path.read_text() != last, f"the daily {job} is made", 60)


def fail_once(node, job, said):
    """After a restart, because the service pauses after a failure."""
    node.stop()
    (node.folder / f"state/{job}.last").write_text("0")
    node.begin(node.command).banner()
    wait_until(lambda: said in (node.folder / "state/backup.log").read_text(), said, 60)
    assert (node.folder / f"state/{job}.last").read_text() == "0"


def numbers(folder):
    return sorted(int(path.name.split("-")[0]) for path in folder.glob("0*"))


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


def test_no_disk_is_replaced_while_chunks_are_unreadable(node, add, new_disk):  # noqa: F811
    token, others = node.run("gfsctl token create --role chunkserver --uses 2").strip(), []
    for _ in range(2):
        others.append(add())
        others[-1].begin(f"gfsctl join --state state {token} /srv/disk1").banner()
    wait_until(lambda: len(server_ids(node)) == 5, "they register")
    node.run(f"gfsctl maintenance --for 1h host:{node.ip}; echo two | gfsctl put --goal 2 - /two")
    before = server_ids(node)
    for other in others:
        other.stop()
    wait_until(lambda: json.loads(node.run("gfsctl --json df"))["lost_chunks"], "it is counted", 60)
    new_disk(others[0].folder / "srv/disk1")
    command = REPLACE + f"--credential {node.folder}/.gfs/credential /srv/disk1"
    assert "1 chunk cannot be read" in refused(others[0], command)
    assert server_ids(node) == before


def test_a_directory_among_mount_points_needs_its_disk(add, new_disk):  # noqa: F811
    node = add()
    new_disk(node.folder / "a")
    node.begin("gfsctl init --state state --masters 1 a typo").banner()
    assert "typo is no mount point" in node.errors()
    node.stop()
    node.run("rm -r typo/*")
    assert "is no mount point" in refused(node, REPLACE + "./typo")


def test_a_backup_is_restored_beside_a_disk_that_was_replaced_since(node):
    node.run("echo kept | gfsctl put - /file; cp state/credentials/master/credential master.cred")
    make_due(node, "backup")
    node.stop()
    node.run("rm -r c/*; mkdir c/chunkserver")
    node.begin(f"gfsctl {REPLACE} ./c").banner()
    node.stop()
    shutil.rmtree(node.folder / "state")
    node.begin("gfsctl recover --state state --credential master.cred --backup a/metadata-backups"
               " a b c").banner()
    node.stop()
    node.begin(f"gfsctl {REPLACE} ./c").banner()
    assert len(server_ids(node)) == 3 and node.run("gfsctl cat /file") == "kept\n"


def test_the_disk_of_another_machine_is_left_alone(node, add):  # noqa: F811
    other = add()
    token = node.run("gfsctl token create --role chunkserver").strip()
    other.begin(f"gfsctl join --state state --name other {token} d").banner()
    wait_until(lambda: len(server_ids(node)) == 4, "it registers")
    before, disk = server_ids(node), node.folder / "a"
    other.stop()
    node.stop()
    shutil.rmtree(disk)
    (other.folder / "d").rename(disk)
    files = sorted(disk.rglob("*"))
    assert "replicas of the machine other" in refused(node, REPLACE + "./a")
    node.begin("gfsctl join --state state").banner()
    assert "replicas of the machine other" in node.errors() and server_ids(node) == before
    make_due(node, "backup")
    node.stop()
    node.run("gfsctl leave --force --delete --state state")
    assert (disk / "machine.name").read_text() == "other\n" and sorted(disk.rglob("*")) == files


def test_an_unmounted_disk_is_not_replaced_by_the_root_disk(node):
    node.stop()
    with tempfile.TemporaryDirectory(dir="/") as point:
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
    advised = site.wait_for_problem(first, "node2 is down")
    assert "token create --replace node2" in first.attempt(advised).stdout
    if keeps_disks:  # as after an interruption
        first.run(f"gfsctl masters remove {second.ip}:7400")
    first.run(command)
    site.token = first.run(command).strip()
    site.follow("# on node2\ngfsctl join --install --name node2 TOKEN /srv/disk1")
    site.check()
    assert (server_ids(first) == before) == keeps_disks
    assert "still runs" in refused(first, command.removeprefix("gfsctl "))


def test_a_leader_is_replaced_at_once_unless_it_is_in_maintenance(site):  # noqa: F811
    first, second, _ = site.nodes
    first.run(f"gfsctl masters transfer {second.ip}:7400")
    first.run("gfsctl maintenance --for 1h host:node2")
    second.kill()
    wait_until(lambda: "is in maintenance" in refused(first, "token create --replace node2"),
               "it is down", 60)
    first.run("gfsctl maintenance --end host:node2")
    second.begin(second.command).banner()
    site.wait_until_healthy()
    first.run(f"gfsctl masters transfer {second.ip}:7400; gfsctl backup --archive copy")
    second.kill()
    done = first.attempt("gfsctl token create --replace node2")
    assert done.returncode == 0 and "--name node2 TOKEN" in done.stderr, done
    assert "schedule it again" in done.stderr

    second.begin(f"gfsctl join --state state {done.stdout.strip()}").banner()  # it was a mistake
    second.stop()
    second.begin("gfsctl join --state state --rejoin").banner()
    site.wait_until_healthy()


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


def test_an_address_means_the_machine_that_has_it_now(node, add):  # noqa: F811
    token = node.run("gfsctl token create --role chunkserver --uses 2").strip()
    earlier, later = add(), add()
    address, name = earlier.ip, later.ip
    for machine, ip in (earlier, None), (later, address):
        machine.begin(f"gfsctl join {token} d").banner()
        machine.stop()
        machine.renumber(ip)
        machine.begin(f"gfsctl join --listen {machine.ip} d").banner()
        wait_until(lambda: f"{machine.ip}:7401" in server_ids(node), "it has moved", 60)
        machine.stop()
    command = f"token create --replace {address}"
    wait_until(lambda: json.loads(node.run("gfsctl --json df"))["servers_down"] == 2, "down", 60)
    assert f"--name {name} TOKEN" in node.attempt(f"gfsctl {command} --keep-disks").stderr
    node.run("gfsctl " + command)
    assert f"is now at {earlier.ip}" in refused(node, command)
    assert len(server_ids(node)) == 4 and f"{earlier.ip}:7401" in server_ids(node)


def test_neither_a_copy_of_a_disk_joins_nor_a_revoked_one_leaves(node, add):  # noqa: F811
    other = add()
    token = node.run("gfsctl token create --role chunkserver").strip()
    other.begin(f"gfsctl join --name other {token} d").banner()
    wait_until(lambda: len(server_ids(node)) == 4, "it registers")
    node.run("echo kept | gfsctl put --goal 4 - /file")
    wait_until(lambda: all(row["chunks"] for row in json.loads(node.run("gfsctl --json servers"))),
               "it has a replica")
    other.stop()
    other.run("mkdir copy; cp -a d/chunkserver copy")
    assert "hold the same chunkserver" in refused(other, "join ./d ./copy")
    node.run("gfsctl ca revoke host:other")
    assert "may hold replicas" in refused(other, "leave --delete d")
    assert (other.folder / "d/chunkserver/STAMP").exists()
    node.run(f"gfsctl forget {other.ip}:7401")
    other.run("gfsctl leave --delete d")


@pytest.mark.parametrize("way", ["replace", "leave", "revoke"])
def test_a_user_outlasts_a_machine_of_the_same_name(node, add, way):  # noqa: F811
    other = add()
    node.run("gfsctl login $(gfsctl token create media) --to media.cred; gfsctl s3 key add media")
    token = node.run("gfsctl token create --role chunkserver").strip()
    other.begin(f"gfsctl join --name media {token} d").banner()
    wait_until(lambda: len(server_ids(node)) == 4, "it registers")
    other.stop()
    if way == "leave":
        other.run(f"gfsctl leave --credential {node.folder}/.gfs/credential d")
    elif way == "revoke":
        node.run("gfsctl ca revoke host:media")
        assert "no valid credential" in refused(node, "ca revoke host:media")
    else:
        wait_until(lambda: not node.attempt("gfsctl token create --replace media").returncode,
                   "it is down", 60)
    assert {row["role"]: row["state"] for row in json.loads(node.run("gfsctl --json ca ls"))
            if row["name"] == "media"} == {"user": "valid", "chunkserver": "revoked"}
    assert "media" in node.run("gfsctl s3 key ls")
    node.run("gfsctl --credential media.cred ls /")


def test_every_master_keeps_backups_and_recover_offers_the_newest(site):  # noqa: F811
    first = site.nodes[0]
    make_due(first, "backup")
    first.run("gfsctl token create ann; gfsctl s3 key add ann")
    for node in site.nodes:
        make_due(node, "backup")
    folder = first.folder / "srv/disk1/metadata-backups"
    assert numbers(folder) == [1, 2] and stat.S_IMODE(folder.stat().st_mode) == 0o700
    report = json.loads(first.run("gfsctl --json status"))
    assert report["daily_backup"] and report["backups"] == []
    assert "no_archive" in [hint["check"] for hint in report["hints"]]

    site.lose_state(*site.nodes)
    recover, join, _ = blocks(DISASTERS, "All masters are lost")
    site.begin(recover)
    wait_until(lambda: TOKEN.search(first.errors()), "it rebuilds", 60)
    offer = re.search(r"repeat this command with (.*/000002-.*)", first.errors())[1]
    first.kill()
    site.follow(f"{recover.rstrip()} {offer}", join)
    site.check()
    assert "ann" in first.run("gfsctl s3 key ls")

    before = max(folder.glob("0*")).read_bytes()
    (first.folder / "state/backup.conf").write_text("keep = 1\n")
    for _ in range(2):
        make_due(first, "backup")
    assert [held.read_bytes() for held in folder.glob("before-recovery-*")] == [before]
    first.run("gfsctl rollback finish")
    make_due(first, "backup")
    assert len(list(folder.iterdir())) == 1


def test_the_state_directory_stands_in_for_a_failing_disk(node):
    on_disk, in_state = node.folder / "a/metadata-backups", node.folder / "state/metadata-backups"
    on_disk.write_text("no directory")
    for _ in range(2):
        make_due(node, "backup")
    on_disk.unlink()
    make_due(node, "backup")
    assert numbers(in_state) == [2] and numbers(on_disk) == [1]

    node.stop()
    node.begin("gfsctl recover --state state").banner()
    assert "daily backup" not in node.errors()
    node.stop()
    node.begin("gfsctl recover --state state --rebuild --force")
    wait_until(lambda: "rebuild go" in node.errors(), "it rebuilds", 60)
    [offer] = re.findall(r"made \d+ s ago.* --backup (.*)", node.errors())
    assert Path(offer).parent == on_disk


def test_daily_backups_keep_to_their_limits(add, new_disk):  # noqa: F811
    node = add()
    new_disk(node.folder / "a", "64m")
    node.begin("gfsctl init --state state --masters 1 a b c").banner()
    folder, config = node.folder / "a/metadata-backups", node.folder / "state/backup.conf"
    config.write_text("kep = 1\nkeep = 2\n")
    make_due(node, "backup")
    (folder / "000002-gfs-killed.backup.part").write_text("half")
    (folder / "notes").write_text("the operator's")
    future = next(folder.glob("000001-*"))
    future.rename(folder / "000001-gfs-00000000-20991231T000000.000Z.backup")
    for _ in range(2):
        make_due(node, "backup", last="4102358400")  # the clock was ahead
    assert numbers(folder) == [2, 3] and (folder / "notes").exists()
    assert "backup.conf:1 is invalid" in (node.folder / "state/backup.log").read_text()

    size = next(folder.glob("000003-*")).stat().st_size
    config.write_text(f"space = {size * 3 // 2}\n")
    make_due(node, "backup")
    assert numbers(folder) == [4]
    config.write_text(f"space = {size // 2}\n")
    fail_once(node, "backup", "raise space")
    config.unlink()
    node.run("head -c 54M /dev/zero >a/filler")
    fail_once(node, "backup", "is free")
    assert numbers(folder) == [4]
    node.stop()
    said = node.run("mv c away; mkdir c; gfsctl leave --delete --state state 2>&1")
    assert "/c has no chunkserver/" in said and "except" in said and not folder.exists()


@pytest.mark.parametrize("encrypted", [["master", "chunkserver"], ["chunkserver"]])
def test_no_clear_backup_reaches_an_encrypted_disk(add, encrypted):  # noqa: F811
    node = add()
    node.run("mkdir state; umask 077; openssl rand -hex 32 >data.key")
    for role in encrypted:
        (node.folder / f"state/{role}.conf").write_text(f"data_key = {node.folder}/data.key\n")
    node.begin("gfsctl init --state state --masters 1 a b c").banner()
    node.run("echo secret | gfsctl put - /confidential")
    make_due(node, "backup")
    [made] = node.folder.glob("*/metadata-backups/*")
    is_clear = "master" not in encrypted
    assert made.parent.parent.name == ("state" if is_clear else "a")
    assert (b"confidential" in made.read_bytes()) == is_clear
    assert "--passphrase-file" in refused(node, "backup --archive --daily copy")
    assert not (node.folder / "state/archive.conf").exists()


def test_the_archive_is_scheduled_with_its_history(node):
    schedule = blocks(BACKUP, "Backup and disasters")[1].replace("/var/backups/gfs", "site")
    folder, today = node.folder / "site", "[0-9]*"
    node.run("echo first | gfsctl put - /file; gfsctl token create ann; gfsctl s3 key add ann")
    assert "1 S3 key" in node.run(schedule.rstrip() + " --keep 2")
    assert "regular file" in refused(node, "backup --archive --daily --passphrase-file - site")
    assert "is an archive" in refused(node, "backup --archive site/current")
    assert "need --archive" in refused(node, "backup --daily site")
    assert "another gfsctl" in node.attempt("flock site gfsctl backup --archive site").stderr
    node.run("cp -L .gfs/credential copy.cred")
    assert "master's machine" in refused(node, "--credential copy.cred backup --archive --daily x")
    make_due(node, "archive")
    assert numbers(folder) == [1]

    for number, date in (1, "2099-01-01"), (2, "2001-01-01"):
        max(folder.glob(today)).rename(folder / f"{number:06}-{date}")
        (folder / ".gfs-partial-copy/killed").mkdir(parents=True)
        node.run(f"echo day {number} | gfsctl put --force - /file")
        make_due(node, "archive")
    assert [(copy / "file").read_text() for copy in sorted(folder.glob(today))] == [
        "day 1\n", "day 2\n"]
    node.run("gfsctl mirror --archive --passphrase-file backup.pass site/000002-* gfs:/restored")
    assert node.run("gfsctl cat /restored/file") == "day 1\n"
    assert re.search(r"last backup +archive of /", node.run("gfsctl status"))

    folder.rename(node.folder / "unmounted")
    fail_once(node, "archive", "is its disk mounted?")
    assert not folder.exists()

    def is_reported():
        report = json.loads(node.attempt("gfsctl --json status").stdout)
        return "archive_failing" in [problem["check"] for problem in report["problems"]]
    wait_until(is_reported, "status warns")
    node.run("gfsctl mirror --archive gfs:/restored one-directory")
    assert is_reported()
    (node.folder / "unmounted").rename(folder)
    node.run("gfsctl backup --archive --daily site")
    assert not is_reported()


def test_a_path_that_is_too_long_for_cp_does_not_end_the_history(node):
    deep = "/".join(["d" * 250] * 10)
    node.run(f"""gfsctl mkdir -p /top/{deep} /end/{deep}; echo kept | gfsctl put - /file
        gfsctl mv /end /top/{deep}/; gfsctl backup --archive site""")
    [copy] = (node.folder / "site").glob("0*")
    node.run(f"gfsctl mirror --archive {copy} gfs:/restored")
    assert (copy / "file").read_text() == node.run("gfsctl cat /restored/file") == "kept\n"
    node.run("rm -r site")


def test_swapped_operands_do_not_overwrite_a_dated_copy(node):
    node.run("echo good | gfsctl put - /file; gfsctl backup --archive site")
    node.run("echo bad | gfsctl put --force - /file")
    assert "is a dated copy" in refused(node, "mirror --archive gfs:/ site/0*")
    assert node.run("cat site/0*/file") == "good\n"
    node.run("rm -r site/current; mv site/0* site/current; gfsctl backup --archive --force site")
    node.run("gfsctl backup --archive site")


def test_an_archive_leaves_space_on_its_disk(add, new_disk):  # noqa: F811
    node = add()
    new_disk(node.folder / "state", "100m")
    node.begin("gfsctl init --state state --masters 1 a b c").banner()
    wait_for_service(node)
    done = node.attempt("gfsctl backup --archive --daily state/site")
    assert done.returncode == 0 and "on the same file system as" in done.stderr, done
    node.run("head -c 110M /dev/urandom | gfsctl put - /large")
    assert "stays free" in node.attempt("gfsctl backup --archive state/site").stderr
    assert shutil.disk_usage(node.folder / "state").free > 12 << 20


def test_status_misses_a_schedule_that_has_ended(node):
    wait_for_service(node)
    (node.folder / "state/backup.conf").write_text("keep = 0\ninterval = 1s\n")
    node.run("gfsctl backup --archive --daily site; mv state/archive.conf lost.conf")
    wait_until(lambda: "schedule it again" in node.attempt("gfsctl status").stdout, "it warns", 60)
    node.stop()
    node.run("mv lost.conf state/archive.conf")
    assert "schedule it again" in node.attempt("gfsctl leave --state state").stderr


def test_only_a_named_keep_and_a_complete_run_shorten_the_history(node):
    folder, config = node.folder / "site", node.folder / "state/archive.conf"
    node.run("umask 077; echo secretsecretsecret >pass; echo kept | gfsctl put - /file")
    wait_for_service(node)
    node.run("gfsctl backup --archive --daily --keep 30 --passphrase-file pass --incremental site")
    for number in range(2, 13):
        node.run(f"cp -al site/current site/{number:06}-$(date +%F)")
    before = set(config.read_text().splitlines())
    node.run("gfsctl backup --archive --daily --bwlimit 50M site")
    assert set(config.read_text().splitlines()) == before | {'bwlimit = "50M"'}

    node.stop()
    node.run("gfsctl leave --delete --state state")
    node.begin(node.command).banner()
    node.run("echo new | gfsctl put - /new")
    for options in "", "--keep 2":
        assert "--force" in refused(node, f"backup --archive --daily {options} site")
    wait_for_service(node)
    node.run("gfsctl backup --archive --daily --force --passphrase-file pass site")
    assert numbers(folder) == list(range(1, 13)) and 'keep = "12"' in config.read_text()
    node.run("gfsctl backup --archive --daily --keep 2 site")
    assert numbers(folder) == [11, 12]
    assert "no longer updates" in node.attempt("gfsctl backup --archive --daily other").stderr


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


@pytest.mark.parametrize("name", ["3rd-floor", "01", "db:1"])
def test_a_name_need_not_begin_with_a_letter(add, name):  # noqa: F811
    node = add()
    node.begin(f"gfsctl init --state state --masters 1 --name {name} a b").banner()
    for called in name, node.ip:  # 0.5.0 listed it by its address
        rows = json.loads(node.run(f"gfsctl --json servers host:{called}"))
        assert [row["host"] for row in rows] == [name] * 2
        done = json.loads(node.run(f"gfsctl --json undrain host:{called}"))
        assert len(done["servers"]) == 2


def test_disks_without_a_name_do_not_use_up_the_token(node, add):  # noqa: F811
    old, new = add(), add()
    token = node.run("gfsctl token create --role chunkserver").strip()
    old.begin(f"gfsctl join --state state {token} d").banner()
    wait_until(lambda: len(server_ids(node)) == 4, "it registers")
    before = set(server_ids(node).values())
    old.stop()
    (old.folder / "d/machine.name").unlink()  # as 0.4.0 left it
    (old.folder / "d").rename(new.folder / "d")
    wait_until(lambda: "down" in node.run("gfsctl servers"), "the master knows it")
    token = node.run(f"gfsctl token create --replace {old.ip} --keep-disks").strip()
    assert f"pass --name {old.ip}" in refused(new, f"join --state state {token} d")
    new.begin(f"gfsctl join --state state --name {old.ip} {token} d").banner()
    wait_until(lambda: "down" not in node.run("gfsctl servers"), "it is back")
    assert set(server_ids(node).values()) == before


def test_a_rebuilt_cluster_takes_the_keys_from_a_daily_backup(site):  # noqa: F811
    first = site.nodes[0]
    first.run("for name in ann bob; do gfsctl token create $name; done")
    kept, removed, _ = (json.loads(first.run(f"gfsctl --json s3 key add {name}"))
                        for name in ("ann", "ann", "bob"))
    first.run("gfsctl user disable bob")
    make_due(first, "backup")
    first.run(f"gfsctl s3 key rm {removed['access_key']}")
    first.run("gfsctl user enable bob; gfsctl mkdir /later")
    users = first.run("gfsctl user ls")
    site.wait_for_copies()
    site.lose_state(*site.nodes)
    site.begin_rebuild()
    site.finish_rebuild()
    assert "no S3 keys" in first.attempt("gfsctl status").stdout
    [block] = blocks(DISASTERS, "Taking the S3 keys from a backup")
    site.follow(block.replace("BACKUP", "/srv/disk1/metadata-backups"))
    listed = first.run("gfsctl s3 key ls")
    assert kept["access_key"] in listed and removed["access_key"] not in listed and "bob" in listed
    assert first.run("gfsctl user ls; gfsctl test -d /later") == users
    site.check()


def test_recover_refuses_the_backup_of_another_cluster(node, make_cluster):
    make_cluster(servers=0).ok("backup", node.folder)
    node.run("echo kept | gfsctl put - /file")
    node.stop()
    assert "different clusters" in refused(node, "recover --state state --force --backup .")
    node.begin("gfsctl join --state state").banner()
    assert node.run("gfsctl cat /file") == "kept\n"
