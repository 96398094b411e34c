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
from waiting import SLOW, wait_until

pytestmark = pytest.mark.root

DISASTERS = (Path(ROOT) / "docs/reference/disasters.md").read_text()
MACHINES = (Path(ROOT) / "docs/reference/machines.md").read_text()
CA = (Path(ROOT) / "docs/reference/ca.md").read_text()
RUNNING = (Path(ROOT) / "docs/guide/running.md").read_text()
MASTERS = (Path(ROOT) / "docs/reference/masters.md").read_text()
SAVE = re.search(r"```sh\n(.*?)```", DISASTERS, re.S)[1]
TOKEN = re.compile(r"gfsctl join (\S{40,}) DIR")
MASTER_FILE = "state/credentials/master/credential"
REPLACED = "run gfsctl join on its machine, with a new token"


def blocks(page, heading):
    section = page.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return re.findall(r"```sh\n(.*?)```", section, re.S)


class Site:
    def __init__(self, add, count):
        self.add = add
        self.nodes = [add() for _ in range(count)]
        self.token = None

    def create(self):
        """Three machines with a master and a disk each. node2 has a name."""
        self.follow("# on node1\ngfsctl init --install /srv/disk1")
        self.follow("# on node2\ngfsctl join --install --name node2 TOKEN /srv/disk1")
        self.follow("# on node3\ngfsctl join --install TOKEN /srv/disk1")
        self.nodes[0].run("echo kept | gfsctl put - /file; mkdir backups")
        self.wait_until_healthy()
        self.follow(SAVE)
        return self

    def start_copy(self, original):
        """Much quicker than create, whose masters restart and are elected three times."""
        self.token = original.token
        for node, old in zip(self.nodes, original.nodes):
            shutil.copytree(old.folder, node.folder, symlinks=True, dirs_exist_ok=True)
            settings = node.folder / "state/machine.conf"
            settings.write_text(settings.read_text().replace(str(old.folder), str(node.folder)))
            (node.folder / ".gfs/credential").unlink()
            node.begin(old.command)
        assert all(node.banner() for node in self.nodes)
        self.wait_until_healthy()
        return self

    def begin(self, block):
        """Returns the machines whose daemons it has begun to start."""
        place, script = block.split("\n", 1)
        script = script.replace("TOKEN", self.token or "").replace("/var/backups", "backups")
        script = script.replace("/var/lib/gfs/machine", "state").replace("/etc/gfs/", "")
        script = re.sub(r"10\.[01]\.0\.(\d)", lambda ip: self.nodes[int(ip[1]) - 1].ip, script)
        nodes = [self.nodes[int(number) - 1] for number in re.findall(r"node(\d)", place)]
        for node in nodes:
            if "--install" in script:
                node.stop()
                node.begin(script.replace("--install", "--state state"))
            else:
                node.run(script)
        return nodes if "--install" in script else []

    def follow(self, *some):
        for block in some:
            for node in self.begin(block):
                if found := TOKEN.search(node.banner()):
                    self.token = found[1]

    def wait_until_healthy(self, masters=3, servers=3):
        def is_healthy(node):
            done = node.attempt("gfsctl --timeout 3 status")
            self.status = done.stdout + done.stderr
            return done.returncode == 0
        try:
            wait_until(lambda: all(map(is_healthy, self.nodes[:masters])), "health", 90)
        finally:
            print(self.status)
        first = self.nodes[0]
        assert len(json.loads(first.run("gfsctl --json masters"))) == masters
        assert len(json.loads(first.run("gfsctl --json servers"))) == servers

    def wait_for_problem(self, node, summary):
        """Returns the next command of the only problem that gfsctl status prints."""
        def next_command():
            text = node.attempt("gfsctl status").stdout
            problems = re.findall(r"^(?:warning|critical) +(.*)\n +next: (.*)", text, re.M)
            print(problems)
            return [each[0] for each in problems] == [summary] and problems[0][1]
        return wait_until(next_command, summary, 60)

    def check(self):
        """The file is back, and all credentials that are left renew themselves."""
        self.wait_until_healthy()
        for node in self.nodes:
            assert node.run("gfsctl cat /file") == "kept\n"
            node.run("for f in state/credentials/*/credential; do gfsctl ca renew $f; done")
        valid = [(row["role"], row["name"]) for row in
                 json.loads(self.nodes[0].run("gfsctl --json ca ls")) if row["state"] == "valid"]
        daemons = [row for row in valid if row[0] != "user"]
        assert len(daemons) == len(set(daemons)) == 6 and ("master", "node2") in daemons, valid
        self.nodes[1].run("echo new | gfsctl put - /new; gfsctl rm /new")

    def wait_for_copies(self):
        def is_copied():
            state = json.loads(self.nodes[0].run("gfsctl --json rebuild"))
            return state["waiting"] == 0 and not state["telling_all"]
        wait_until(is_copied, "the chunkservers have the metadata", 60)

    def lose_state(self, *nodes):
        for node in nodes:
            node.kill()
        for node in nodes:
            shutil.rmtree(node.folder / "state")

    def begin_rebuild(self):
        recover, join, _ = blocks(DISASTERS, "All masters are lost")
        [first] = self.begin(recover)
        wait_until(lambda: "rebuild go" in first.errors() or first.proc.poll(), "the token", 60)
        self.token = TOKEN.search(first.errors())[1]
        others = self.begin(join)
        wait_until(lambda: all("rebuild go" in node.errors() for node in others), "they wait", 60)
        ask = "gfsctl --json --credential state/credentials/master/credential rebuild"
        wait_until(lambda: json.loads(first.run(ask))["servers_done"] == 3, "all are back", 60)

    def finish_rebuild(self):
        self.follow(blocks(DISASTERS, "All masters are lost")[-1])
        assert all(node.banner() for node in self.nodes)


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


def refused(node, arguments):
    done = node.attempt("timeout 60 gfsctl " + arguments)
    assert done.returncode in (1, 2) and not done.stdout, done
    return done.stderr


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
    wait_until(lambda: "then gfsctl join TOKEN" in told.attempt("gfsctl --timeout 2 status").stdout,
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
    for node in site.nodes:
        node.renumber()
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
    first.begin(f"gfsctl init --listen {first.ip} d").banner()
    second.begin(f"gfsctl join --state state --master {first.ip}:7400").banner()
    wait_until(lambda: " down" not in first.run("gfsctl servers"), "it has followed", 60)
    second.stop()

    (second.folder / "d").rename(third.folder / "d")
    token = first.run("gfsctl token create --role chunkserver").strip()
    assert f"ca revoke {name}" in refused(third, f"join {token} d")
    assert "cannot take over" in refused(third, f"join --name other {token} d")
    first.run(f"gfsctl ca revoke {name}")
    third.begin(f"gfsctl join {token} d").banner()
    wait_until(lambda: first.attempt("gfsctl fsck /f").returncode == 0, "its replica counts", 60)
    assert third.ip in first.run("gfsctl servers")
    assert json.loads(first.run("gfsctl --json repair"))["copies_done"] == 0


def test_a_revoked_machine_and_one_that_ran_init_by_mistake_join_and_one_leaves(site):
    first, second, third = site.nodes
    first.run(f"gfsctl masters transfer {first.ip}:7400; gfsctl ca revoke node2")
    advice = site.wait_for_problem(first, "1 machine with a revoked credential: node2")
    second.stop()
    assert "new token" in refused(second, "join --state state")
    token = first.run(advice.split(", then gfsctl join TOKEN")[0]).strip()
    site.follow(f"# on node2\ngfsctl join --install {token}")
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
    *_, forget, mkdir, join = blocks(RUNNING, "Replacing a disk")[0].splitlines()
    site.follow(f"# on node2\n{forget}\n{mkdir}", f"# on node2\n{join}")
    site.wait_until_healthy()

    site.follow("# on node1\n" + blocks(MASTERS, "Back to one")[0])
    assert len(json.loads(first.run("gfsctl --json masters"))) == 1
    first.run(f"gfsctl masters add {second.ip}:7400")
    assert "gfsctl masters add" in first.attempt("gfsctl status").stdout
    first.run(f"gfsctl masters add {third.ip}:7400")
    site.check()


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
    """join and masters add run in the tests above."""
    source = "".join((Path(ROOT) / "common/health" / name).read_text()
                     for name in ("checks.tbl", "health.c"))
    advised = {command.strip() for command in
               re.findall(r'(?:"|or |then |with |see )gfsctl (.*?)(?=[,"]| or | if | on )', source)}
    node = add()
    node.begin("gfsctl init --masters 1 a b c").banner()
    node.run("""mkdir DIR; cp -p a/credentials/admin/credential FILE
        gfsctl security init ca name; gfsctl security issue ca --role master one""")
    token = node.run("gfsctl token create ann").strip()
    operands = {"why": f"{node.ip}:7401", "login": f"{token} --to ann.cred", "security renew": "ca"}
    advised -= {"join", "join TOKEN", "masters add"}
    assert len(advised) >= 17
    for command in sorted(advised, reverse=True):  # the archive needs an empty DIR
        node.run(f"gfsctl {command} {operands.get(command, '')}")


@pytest.mark.fuse
def test_the_files_of_root_are_its_own_on_its_mount(add):
    node = add()
    node.begin("gfsctl init --masters 1 a b c").banner()
    assert node.run(f"""gfsctl mkdir /made; mkdir /mnt/own; gfs-mount gfs://{node.ip}:7400/ /mnt/own
        trap 'umount /mnt/own' EXIT
        touch /mnt/own/file; stat -c %u:%g /mnt/own/made /mnt/own/file""") == "0:0\n0:0\n"
