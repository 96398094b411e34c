"""The manual's procedures for disasters, moves and leaving, on a cluster made by init and join."""

import copy
import json
import os
import re
import shutil
import signal
import time
from pathlib import Path

import pytest

from daemon import ROOT
from hosts import Switch
from machine_rig import ForegroundMachine, machines_on
from machine_site import DISASTERS, MASTER_FILE, TOKEN, Site, refused
from procedures import blocks, spans
from waiting import SLOW, wait_until

pytestmark = pytest.mark.root

MACHINES, CA = "reference/machines.md", "reference/ca.md"
RUNNING, BACKUP, MASTERS = "guide/running.md", "guide/backup.md", "reference/masters.md"
REPLACED = "run gfsctl join on its machine, with a new token"


@pytest.fixture
def add(folder):
    with machines_on(Switch(), folder, ForegroundMachine) as add:
        yield add


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    """A cluster that has been switched off."""
    with machines_on(Switch(), tmp_path_factory.mktemp("site"), ForegroundMachine) as add:
        site = Site(add, 3).create()
        for node in reversed(site.nodes):
            node.stop()
    return site


@pytest.fixture
def site(original, add):
    signal.alarm(300 * SLOW)  # each step has its own limit
    return Site(add, 3).start_copy(original)


def begin_master(node):
    """As systemd would."""
    node.begin(f"gfs-master --data state/master --listen {node.ip}:7400 --credential {MASTER_FILE}")


def test_a_majority_is_lost_and_comes_back(site):
    first, second, third = site.nodes
    second.kill()
    third.run(site.wait_for_problem(third, "node2 is down"))
    causes = {problem["check"]: problem["cause"] for problem in
              json.loads(third.attempt("gfsctl --json status").stdout)["problems"]}
    assert causes["master_down"] == causes["chunkserver_down"] == "machine_down"
    assert not causes["machine_down"]
    first.kill()
    recover, join = blocks(DISASTERS, "A majority of the masters is lost")
    site.follow(recover)

    # The old masters return, and cannot reach the new one, but its chunkserver.
    third.run("/usr/sbin/iptables -w 5 -A INPUT ! -i lo -p tcp --dport 7400 -j REJECT")
    before = {node: (node.folder / MASTER_FILE).read_text() for node in (first, second)}
    for node in before:
        begin_master(node)
    wait_until(lambda: REPLACED in first.errors() + second.errors(), "their leader is told", 60)
    told, other = (first, second) if REPLACED in first.errors() else (second, first)
    assert "event=leads " in told.errors()
    assert other.attempt("gfsctl --timeout 1 rm --now /file").returncode == 1
    wait_until(lambda: (told.folder / MASTER_FILE).read_text() != before[told], "it remembers", 60)
    third.run("/usr/sbin/iptables -w 5 -A INPUT ! -i lo -p tcp -j REJECT --reject-with tcp-reset")
    told.kill()
    begin_master(told)
    wait_until(lambda: "join --install TOKEN" in told.attempt("gfsctl --timeout 2 status").stdout,
               "status says what to do", 60)
    third.host.heal()
    wait_until(lambda: REPLACED in other.errors(), "the new master tells the other", 60)
    assert third.run("gfsctl cat /file") == "kept\n"
    second.stop()
    assert "new token" in refused(second, "join --state state")

    site.lose_state(first)
    site.follow(join)
    site.check()
    assert not json.loads(first.run("gfsctl --json orphans"))["kept"]
    assert list(second.folder.glob("state/master.old-*/meta"))


def test_a_master_that_lacks_changes_does_not_take_over_unasked(site):
    first, second, third = site.nodes
    third.stop()
    assert "has a leader" in refused(third, "recover --state state")
    shutil.copytree(third.folder / "state/master", third.folder / "earlier")
    site.follow("# on node3\ngfsctl join --install")
    site.wait_until_healthy()
    first.run("echo later | gfsctl put --goal 3 - /later")
    site.wait_for_copies()
    third.stop()
    first.kill()
    second.kill()
    shutil.rmtree(third.folder / "state/master")
    (third.folder / "earlier").rename(third.folder / "state/master")
    for command in ("recover", "recover", "join"):
        assert "lacks changes" in refused(third, command + " --state state")
    site.follow("# on node1\ngfsctl recover --install",
                "# on node2 and node3\ngfsctl join --install TOKEN")
    site.check()
    assert third.run("gfsctl cat /later") == "later\n"


@pytest.mark.parametrize("is_forced", [False, True])
def test_recover_waits_for_the_chunkservers_of_other_machines(site, is_forced):
    """Its own stopped with its master, so they have seen nothing that the master lacks."""
    first, second, third = site.nodes
    witness = site.add()
    witness.follow(f"gfsctl join --install --no-master {site.token} /srv/disk1")
    third.kill()
    first.run("echo later | gfsctl put --goal 3 - /later")
    first.kill()
    second.kill()
    witness.run("/usr/sbin/iptables -w 5 -A OUTPUT -p tcp --dport 7400 -j REJECT")
    third.begin("gfsctl recover --state state" + " --force" * is_forced)
    wait_until(lambda: "waiting for the chunkservers" in third.errors(), "it waits")
    witness.host.heal()
    if is_forced:
        site.token = TOKEN.search(third.banner())[1]
        site.follow("# on node1 and node2\ngfsctl join --install TOKEN")
    else:
        wait_until(lambda: third.proc.poll() == 1, "it stops")
        assert "lacks changes" in third.errors()
        third.kill()
        site.follow("# on node1\ngfsctl recover --install",
                    "# on node2 and node3\ngfsctl join --install TOKEN")
    site.wait_until_healthy(servers=4)
    assert third.attempt("gfsctl cat /later").stdout == ("" if is_forced else "later\n")


def test_a_refused_recovery_yields_to_masters_that_return(site):
    first, second, third = site.nodes
    witness = site.add()
    witness.follow(f"gfsctl join --install --no-master {site.token} /srv/disk1")
    third.kill()
    first.run("echo later | gfsctl put --goal 3 - /later")
    first.kill()
    second.kill()
    witness.run("/usr/sbin/iptables -w 5 -A OUTPUT -p tcp --dport 7400 -j REJECT")
    third.begin("gfsctl recover --state state")
    wait_until(lambda: "waiting for the chunkservers" in third.errors(), "its own has joined it")
    witness.host.heal()
    wait_until(lambda: third.proc.poll() == 1, "it stops")
    third.kill()
    witness.stop()  # it may have taken the new term too, and would make them read-only sooner
    site.follow("# on node1 and node2\ngfsctl join --install")
    for command in ("join", "recover", "recover --force", "recover --rebuild"):
        assert "has a leader" in refused(third, command + " --state state")
    token = first.run("gfsctl token create --role master").strip()
    assert "masters remove" in refused(third, f"join --state state {token}")
    remove, join = blocks(DISASTERS, "The others return after all")
    site.token = site.type(remove).split()[-1]
    site.follow(join)
    assert first.attempt("gfsctl rollback").returncode == 1
    first.run("gfsctl rollback accept")
    witness.follow("gfsctl join --install")
    site.wait_until_healthy(servers=4)
    assert third.run("gfsctl cat /later") == "later\n"


@pytest.mark.parametrize("keeps_them", [False, True])
def test_a_machine_joins_while_another_reveals_later_changes(site, keeps_them):
    first, second, third = site.nodes
    # A leader that outlived node3 would count the copies for its chunkserver as pending.
    third.run(f"gfsctl masters transfer {third.ip}:7400")
    site.wait_until_healthy()
    third.kill()
    first.run("echo later | gfsctl put - /later")
    site.wait_for_copies()
    first.kill()
    second.kill()
    site.follow("# on node3\ngfsctl recover --install")
    iptables = "/usr/sbin/iptables -w 5"
    second.run(f"{iptables} -A INPUT ! -i lo -p tcp --dport 7400 -j REJECT")
    site.begin("# on node2\ngfsctl join --install TOKEN")
    wait_until(lambda: second.run(f"{iptables} -xnvL INPUT 1").split()[0] != "0", "a call", 60)
    site.follow("# on node1\ngfsctl join --install TOKEN")
    assert first.attempt("gfsctl rollback").returncode == 1
    second.host.heal()
    wait_until(lambda: "still waiting" in second.errors(), "it stays up", 60)
    if keeps_them:
        for node in site.nodes:
            node.kill()
        site.begin_rebuild(" --rebuild --force")
        site.finish_rebuild()
    else:
        first.run("gfsctl rollback accept")
        second.banner()
    site.check()
    assert first.attempt("gfsctl cat /later").stdout == "later\n" * keeps_them


def test_all_masters_are_lost_after_a_rotation(site):
    first = site.nodes[0]
    login = first.run("gfsctl token create ann").strip()
    first.run(f"gfsctl login {login} --to ann.cred; gfsctl ca rotate")
    site.wait_for_copies()
    site.lose_state(*site.nodes)
    assert "--credential FILE" in refused(first, "recover --state state /srv/disk1")
    assert "of a master" in refused(first, "recover --state state --credential ann.cred /srv/disk1")
    site.begin_rebuild()
    gateway = site.add()
    gateway.begin(f"gfsctl join --state state --no-master --s3 127.0.0.1:7490 {site.token}")
    wait_until(lambda: "rebuild go" in gateway.errors(), "the gateway waits", 60)
    site.finish_rebuild()
    assert "S3 gateway" in gateway.banner()
    gateway.stop()
    first.run(f"gfsctl ca revoke {gateway.ip}")
    site.check()
    assert "ann" in first.run("gfsctl --credential ann.cred whoami")


def test_a_rebuild_with_kept_credentials_is_interrupted(site):
    site.wait_for_copies()
    for node in site.nodes:
        node.kill()
    for node in site.nodes:
        shutil.rmtree(node.folder / "state/master")
    site.begin_rebuild()
    site.nodes[0].kill()
    site.begin_rebuild()
    site.finish_rebuild()
    site.check()


def test_a_backup_is_restored(site):
    first, second, third = site.nodes
    first.run("gfsctl token create ann")
    key = first.run("gfsctl s3 key add ann >/dev/null; gfsctl s3 key ls; gfsctl backup backups >&2")
    first.run("gfsctl mkdir /later")
    third.kill()
    site.lose_state(second)
    first.stop()
    assert "--force" in refused(first, "recover --state state --backup backups")
    assert "nothing" in refused(first, "recover --state state --force --backup nowhere")
    assert (first.folder / "state/master/meta").exists()
    site.lose_state(first)
    began_s = time.time()
    recover, join = blocks(DISASTERS, "Restoring a metadata backup")
    site.follow(recover, join)
    assert " of ann is valid as in the backup" in first.errors()

    # It dies before its last step, and is repeated when the others have joined.
    first.kill()
    (first.folder / "state/recovering").write_text("backups")
    os.utime(first.folder / "state/recovering", (began_s, began_s))
    site.follow(recover)
    site.check()
    assert first.run("gfsctl s3 key ls") == key and "later" not in first.run("gfsctl ls /")


def test_a_machine_and_then_the_cluster_move(site):
    first, second, third = site.nodes
    one, *everything = blocks(MACHINES, "New addresses")
    clone = site.add()
    shutil.copytree(second.folder / "state", clone.folder / "state")
    settings = clone.folder / "state/machine.conf"
    settings.write_text(re.sub("disk1 = .*", "", settings.read_text()))
    assert "still runs at" in refused(clone, f"join --state state --listen {clone.ip}")
    second.stop()
    second.renumber()
    assert "pass --listen" in refused(second, "join --state state")
    site.follow(one)
    site.check()
    assert second.ip in first.run("gfsctl masters")

    for node in reversed(site.nodes):
        node.stop()
    free = None  # two machines get the address that another one had
    for node in reversed(site.nodes):
        old = node.ip
        node.renumber(free)
        free = old
    site.follow(*everything)
    site.check()


def test_the_only_master_moves_and_a_disk_changes_its_machine(add):
    first, second, third = add(), add(), add()
    token = TOKEN.search(first.begin("gfsctl init --masters 1 d").banner())[1]
    second.begin(f"gfsctl join --state state {token} d").banner()
    wait_until(lambda: first.attempt("echo kept | gfsctl put --goal 2 - /f").returncode == 0, "put")
    name = second.ip
    first.stop()
    second.stop()
    first.renumber()
    group_log = next(first.folder.glob("**/master/STAMP")).with_name("raft")
    group_log.mkdir()  # as if it were the last member of a group
    assert "recover --listen" in refused(first, f"init --listen {first.ip} d")
    group_log.rmdir()
    first.begin(f"gfsctl init --listen {first.ip} d").banner()
    second.begin(f"gfsctl join --state state --master {first.ip}:7400").banner()
    wait_until(lambda: " down" not in first.run("gfsctl servers"), "it has followed", 60)
    second.stop()

    (second.folder / "d").rename(third.folder / "d")
    token = first.run("gfsctl token create --role chunkserver").strip()
    assert f"ca revoke host:{name}" in refused(third, f"join {token} d")
    assert "cannot take over" in refused(third, f"join --name other {token} d")
    first.run(f"gfsctl ca revoke {name}")
    third.begin(f"gfsctl join {token} d").banner()
    wait_until(lambda: first.attempt("gfsctl fsck /f").returncode == 0, "its replica counts", 60)
    assert third.ip in first.run("gfsctl servers")
    assert json.loads(first.run("gfsctl --json repair"))["copies_done"] == 0


def test_a_revoked_machine_and_one_that_ran_init_by_mistake_join_and_one_leaves(site):
    first, second, third = site.nodes
    first.run(f"gfsctl masters transfer {first.ip}:7400")
    wait_until(lambda: first.attempt("gfsctl ca revoke node2").returncode == 0,
               "the new leader has heard from the third master, and revokes the second")
    advice = site.wait_for_problem(first, "1 machine with a revoked credential: node2")
    second.stop()
    assert "new token" in refused(second, "join --state state")
    create, join = advice.removesuffix(" on that machine").split(", then ")
    site.follow("# on node2\n" + join.replace("TOKEN", first.run(create).strip()))
    site.check()
    assert not list(second.folder.glob("state/master.old-*"))

    fourth = site.add()
    fourth.begin("gfsctl init d").banner()
    assert "in use" in refused(fourth, "leave d")
    fourth.stop()
    assert "gfsctl leave" in refused(fourth, f"join {site.token} d")
    assert "is kept in left-" in fourth.run("gfsctl leave d")
    assert {path.name for path in fourth.folder.glob("d/left-*/*")} >= {"master", "chunkserver"}
    assert "belongs to no machine" in refused(fourth, "leave d")
    fourth.begin(f"gfsctl join --no-master {site.token} d").banner()

    third.stop()
    assert "gfsctl drain --wait" in refused(third, "leave --state state")
    site.follow("# on node3\ngfsctl join --install")
    [block] = blocks(MACHINES, "Leaving the cluster")
    place, drain, leave = block.splitlines()
    site.follow(f"{place}\n{drain}")
    third.stop()
    third.run(leave + " --delete --state state")
    assert not list(third.folder.glob("s*/**/STAMP"))
    listed = first.run("gfsctl masters; gfsctl servers; gfsctl ca ls | grep -v revoked")
    assert third.ip not in listed and first.run("gfsctl cat /file") == "kept\n"

    fourth.stop()
    assert "administrator" in refused(fourth, "leave d")
    assert "may still list" in fourth.attempt("gfsctl leave --force d").stderr
    assert not (fourth.folder / "d/machine.conf").exists()


def test_routine_work_on_disks_and_masters(site):
    first, second, third = site.nodes
    site.follow("# on node1\n" + blocks(RUNNING, "Rebooting a machine")[0].replace(".2", ".3"))
    third.stop()
    assert "in maintenance" in first.attempt("gfsctl status").stdout
    site.follow("# on node3\ngfsctl join --install",
                "# on node1\ngfsctl maintenance --end host:10.0.0.3")

    second.stop()
    shutil.rmtree(second.folder / "srv/disk1/chunkserver")
    wait_until(lambda: " down" in first.run("gfsctl servers"), "its server is down", 60)
    site.follow("# on node2\ngfsctl forget 10.0.0.2:7401; mkdir /srv/disk1/chunkserver",
                "# on node2\ngfsctl join --install")
    site.wait_until_healthy()

    site.follow("# on node1\n" + blocks(MASTERS, "Back to one")[0])
    assert len(json.loads(first.run("gfsctl --json masters"))) == 1
    first.run(f"gfsctl masters add {second.ip}:7400")
    assert "gfsctl masters add" in first.attempt("gfsctl status").stdout
    first.run(f"gfsctl masters add {third.ip}:7400")
    site.check()


@pytest.mark.fuse
def test_options_are_reloaded_and_daemons_removed(site):
    first, second, _ = site.nodes
    site.type("gfsctl join --install --s3 127.0.0.1:7490 --mount /mnt/gfs /srv/disk2")
    live, edit = blocks(RUNNING, "Changing options")
    site.type(live + edit)
    log = first.folder / "srv/disk1/chunkserver.log"
    site.type("sed -i 's/.*/scrub_rate = 32M\\nrack = a/' /etc/gfs/chunkserver.conf")
    site.type(edit.splitlines()[-1])
    wait_until(lambda: re.search("option_needs_restart.*rack", log.read_text()), "a reload", 60)
    wait_until(lambda: re.search("option_changed.*scrub_rate.*32M", log.read_text()), "a rate", 60)

    disk, frontends, revoke, master = blocks(MACHINES, "Removing a daemon")
    site.type(disk)
    assert "without a rack" in first.attempt("gfsctl status").stdout
    site.type(frontends)
    site.wait_until_healthy()
    report = json.loads(first.run("gfsctl --json status"))
    assert report["gateways"] == report["mounts"] == []

    [serial] = [row["serial"] for row in json.loads(first.run("gfsctl --json ca ls"))
                if (row["role"], row["name"]) == ("master", first.ip)]
    site.type(revoke.replace("SERIAL", serial))
    site.type(master)
    wait_until(lambda: second.attempt("gfsctl status").returncode == 0, "health", 60)
    assert first.ip not in second.run("gfsctl masters")
    assert first.ip in second.run("gfsctl servers")
    assert not (first.folder / "state/master").exists()
    first.run("gfsctl login " + second.run("gfsctl token create ann"))
    assert first.run("gfsctl cat /file") == "kept\n"


def test_outdated_metadata_is_accepted(site, original):
    first = site.nodes[0]
    first.run("echo later | gfsctl put - /later")
    for node in site.nodes:
        node.kill()
    for node, old in zip(site.nodes, original.nodes):
        shutil.rmtree(node.folder / "state/master")
        shutil.copytree(old.folder / "state/master", node.folder / "state/master")
        node.begin(node.command)
    assert all(node.banner() for node in site.nodes)
    advice = wait_until(lambda: re.search(r"metadata is outdated.*\n +next: (.*)",
                                          first.attempt("gfsctl status").stdout), "status", 60)
    assert "outdated" in refused(first, "mkdir /new")
    [accept] = [span for span in spans("reference/recovery.md", "Outdated metadata")
                if "accept" in span]
    done = first.attempt(advice[1])
    assert accept in done.stdout + done.stderr
    first.run(accept)
    site.check()
    assert first.run("gfsctl ls /") == "file\n"


def test_machines_start_while_the_metadata_is_outdated(add):
    """They cannot renew their credentials, create the root of the buckets, or make a token."""
    first, second = add(), add()
    first.begin("gfsctl init --state state --s3 127.0.0.1:7490 a")
    second.begin(f"gfsctl join --no-master {TOKEN.search(first.banner())[1]} a").banner()
    first.stop()
    first.run("cp -a state/master old")
    first.begin(first.command).banner()
    first.run("echo later | gfsctl put - /later")
    first.stop()
    first.run("rm -r state/master; mv old state/master; touch -d '2 days ago' state/token")
    first.begin(first.command).banner()
    assert "outdated" in refused(first, "mkdir /new")
    second.stop()
    second.begin("gfsctl join a").banner()
    assert "rollback accept" in second.errors()
    first.run("gfsctl rollback accept; gfsctl mkdir /new")


def test_a_snapshot_is_taken_and_rolled_back_to(site):
    first = site.nodes[0]
    create, rest = blocks("reference/snapshots.md", "Read-only snapshots")[0].split("\n", 1)
    first.run("gfsctl mkdir /films; echo film | gfsctl put - /films/a")
    site.type(create + "\n")
    first.run("gfsctl mv /films/a /films/b")
    site.type(blocks("reference/snapshots.md", "Rolling back")[0])
    assert first.run("gfsctl ls /films") == "a\n"
    first.run("gfsctl mv /films/a /films/b")
    site.type(rest)
    assert first.run("gfsctl ls /films; gfsctl cat /films/a") == "a\nfilm\n"


def test_replication_outlasts_a_machine_and_its_standby_is_promoted(site):
    primary, standby = site.add(), site.nodes[1]
    primary.begin("gfsctl init --state state --masters 1 a b c").banner()
    invite, _, show = blocks("reference/replication.md",
                             "Replication to a second cluster")[0].splitlines()
    schedule, start, promote = blocks(BACKUP, "Backup and disasters")[0].splitlines()
    primary.run(f"gfsctl mkdir /films; {schedule}")
    standby.run("gfsctl set replication_interval_ms 500")
    primary.run(start.replace("TOKEN", standby.run(invite).strip()))
    for name in "ab":
        primary.run(f"echo {name} | gfsctl put - /films/{name}")
        wait_until(lambda: not standby.attempt(f"gfsctl cat /films/{name}").returncode, name, 120)
        if name == "a":
            site.nodes[0].kill()
    standby.run(blocks("reference/replication.md", "Using a standby")[0])
    assert "/films: primary of" in primary.run(show)
    primary.kill()
    standby.run(promote)
    assert standby.run("gfsctl mv /films/a /films/c; gfsctl cat /films/c /films/b") == "a\nb\n"


def test_a_standby_takes_over_and_a_lost_site_is_restored(site):
    first, standby, new = site.nodes[0], site.add(), site.add()
    for node in (standby, new):
        node.begin("gfsctl init --state state --masters 1 a b c")
    first.run("""gfsctl token create ann; gfsctl s3 key add ann; gfsctl mkdir /films
        echo film | gfsctl put - /films/a; gfsctl chown -R ann:ann /films""")
    describe = "gfsctl ls -l /films; gfsctl cat /file /films/a; gfsctl s3 key ls | cut -c-30"
    before = first.run(describe)
    daily = blocks(BACKUP, "Backup and disasters")[1]
    site.type(daily)
    site.type(blocks(BACKUP, "Restoring a directory")[0])
    assert first.run("gfsctl cat /films.restored/a") == "film\n"

    standby.banner()
    shutil.copy(standby.folder / ".gfs/credential", first.folder / "remote.cred")
    mirror, fail_over = (re.sub(r"remote\d", standby.ip, block)
                         for block in blocks("reference/archive.md", "Remote archives"))
    site.type(mirror + mirror + fail_over)
    assert standby.run(describe) == before
    standby.run("echo since | gfsctl put - /since")
    assert "--force" in refused(first, mirror.removeprefix("gfsctl "))
    assert standby.run("gfsctl cat /since") == "since\n"

    for node in site.nodes:
        node.kill()
    for name in ("backups", "backup.pass"):
        (first.folder / name).rename(new.folder / name)
    new.banner()
    site.type(blocks(BACKUP, "Restoring a lost site")[0], new)
    new.run("gfsctl login $(gfsctl token create ann) --to ann.cred")
    assert new.run(describe) == before
    new.run("gfsctl --credential ann.cred chmod 600 /films/a")
    backup = site.localize(daily.splitlines()[1])
    assert "--force" in refused(new, backup.removeprefix("gfsctl "))
    new.run(f"{backup} --force; {backup}")


def test_a_cluster_that_was_set_up_by_hand_adopts_join(add):
    site = Site(add, 2)
    first, second = site.nodes
    first.run(f"""gfsctl security init authority films
        gfsctl security issue authority --role master node1
        gfsctl security issue authority --role chunkserver node1 node2
        gfsctl security user add authority ann --groups admin
        cp -p authority/master-node1.cred master.cred
        cp -p authority/chunkserver-node1.cred chunkserver.cred
        cp -p authority/chunkserver-node2.cred {second.folder}/chunkserver.cred""")
    ann = f"gfsctl --master {first.ip}:7400 --credential authority/ann.cred"
    chunkserver = (f"gfs-chunkserver --data /srv/disk1 --master {first.ip}:7400 "
                   "--credential chunkserver.cred --listen ")
    for node in site.nodes:
        node.run("mkdir -p /srv/disk1")
    first.begin(f"gfs-master --data /srv/meta --listen {first.ip}:7400 --credential master.cred")
    second.begin(chunkserver + f"{second.ip}:7405")
    own = copy.copy(first).begin(chunkserver + f"{first.ip}:7401")
    try:
        wait_until(lambda: first.attempt(f"echo kept | {ann} put --goal 2 - /f").returncode == 0,
                   "put", 60)
        [convert] = blocks(CA, "Converting a cluster that was set up by hand")
        site.token = first.run(convert.replace("gfsctl", ann)).split()[-1]
        credentials, move, join = blocks(MACHINES, "Adopting a cluster")
        site.follow(credentials)
    finally:
        own.stop()
    for node in site.nodes:
        node.stop()
    assert "data directory of one daemon" in refused(second, "join --state state /srv/disk1")
    site.follow(move, join)
    site.wait_until_healthy(masters=1, servers=2)
    assert first.run(f"{ann} cat /f") == "kept\n"
    assert json.loads(first.run("gfsctl --json repair"))["copies_done"] == 0
    token = first.run("gfsctl token create --role master").strip()
    site.follow(f"# on node2\ngfsctl join --install {token}")
    site.wait_until_healthy(masters=2, servers=2)


def test_the_commands_that_status_advises_run(add):
    """Other tests run those that need another machine, in the state in which they are advised."""
    source = "".join((Path(ROOT) / name).read_text() for name in (
        "common/health/checks.tbl", "common/health/health.c", "master/core/limits/limits.tbl"))
    advised = {command.strip() for text in re.findall(r'"(.*?)"', source) for command in
               re.findall(r"gfsctl (.*?)(?=[,;]| (?:or|if|on|says|lists) |$)", text)}
    node = add()
    node.begin("gfsctl init --masters 1 a b c").banner()
    node.run("""mkdir DIR; cp -p a/credentials/admin/credential FILE
        echo passphrase >pass; gfsctl mirror --archive --passphrase-file pass gfs:/ ARCHIVE
        gfsctl security init ca name; gfsctl security issue ca --role master one""")
    token = node.run("gfsctl token create ann").strip()
    node.run("gfsctl s3 key add ann; gfsctl webhook add hook http://127.0.0.1:1")
    operands = {"why": f"{node.ip}:7401", "login": f"{token} --to ann.cred", "security renew": "ca",
                "s3 key rm": "ann", "webhook clear": "hook"}
    advised -= {"join", "join --install TOKEN", "masters add", "forget"}
    advised = {one.replace("-file FILE", "-file pass").replace("pass DIR", "pass DAILY")
               for one in advised if "STANDBY" not in one}
    assert len(advised) >= 28
    for command in sorted(advised, reverse=True):  # the archive needs an empty DIR
        typed = re.sub(r"\bN$", "50000", command.replace("SIZE", "1G").replace("set DIR", "set /"))
        node.run(f"gfsctl {typed} {operands.get(command, '')}")


@pytest.mark.fuse
def test_the_files_of_root_are_its_own_on_its_mount(add):
    node = add()
    node.begin("gfsctl init --masters 1 a b c").banner()
    assert node.run(f"""gfsctl mkdir /made; mkdir /mnt/own; gfs-mount gfs://{node.ip}:7400/ /mnt/own
        trap 'umount /mnt/own' EXIT
        touch /mnt/own/file; stat -c %u:%g /mnt/own/made /mnt/own/file""") == "0:0\n0:0\n"
