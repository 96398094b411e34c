"""A cluster made by init and join, which follows blocks of the manual. Root only."""

import json
import re
import shutil

from procedures import blocks
from waiting import wait_until

DISASTERS = "reference/disasters.md"
TOKEN = re.compile(r"gfsctl join (\S{40,}) DIR")
MASTER_FILE = "state/credentials/master/credential"


def refused(node, arguments):
    done = node.attempt("timeout 60 gfsctl " + arguments)
    assert done.returncode in (1, 2) and not done.stdout, done
    return done.stderr


class Site:
    def __init__(self, add, count):
        self.add = add
        self.nodes = [add() for _ in range(count)]
        self.token = None

    def create(self):
        """Three machines with a master and a disk each. node2 has a name."""
        self.follow("# on node1\ngfsctl init --install /srv/disk1")
        self.follow("# on node2\ngfsctl join --install --name node2 TOKEN /srv/disk1")
        # The leader finds the new master's port closed at first, as it is during a restart.
        third, iptables = self.nodes[2], "/usr/sbin/iptables -w 5"
        third.run(f"{iptables} -A INPUT ! -i lo -p tcp --dport 7400 -j REJECT")
        self.begin("# on node3\ngfsctl join --install TOKEN /srv/disk1")
        wait_until(lambda: third.run(f"{iptables} -xnvL INPUT 1").split()[0] != "0", "a call", 60)
        third.host.heal()
        third.banner()
        self.nodes[0].run("echo kept | gfsctl put - /file; mkdir backups")
        self.wait_until_healthy()
        self.follow(blocks(DISASTERS, "Losing most or all masters")[0])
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

    def localize(self, script):
        script = script.replace("TOKEN", self.token or "").replace("/var/backups", "backups")
        script = script.replace("/var/lib/gfs/machine", "state").replace("/etc/gfs/", "state/")
        return re.sub(r"10\.[01]\.0\.(\d)", lambda ip: self.nodes[int(ip[1]) - 1].ip, script)

    def type(self, block, node=None):
        """Runs a block in which some lines control daemons, by default on node1."""
        place = re.match(r"# on node(\d)", block)
        node = node or self.nodes[int(place[1]) - 1 if place else 0]
        output = ""
        for part in re.split(r"^(gfsctl \w+ --install.*|systemctl .*)$", self.localize(block),
                             flags=re.M):
            if part.startswith("systemctl "):
                node.systemctl(*part.split()[1:3])
            elif "--install" in part:
                output += node.follow(part)
            elif part.strip():
                output += node.run(re.sub("^sudo -u gfs |^chown gfs .*", "", part, flags=re.M))
        return output

    def begin(self, block):
        """Returns the machines whose daemons it has begun to start."""
        place, script = block.split("\n", 1)
        script = self.localize(script.replace("/etc/gfs/", ""))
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

    def check(self, gateways=0):
        """The file is back, and all credentials that are left renew themselves."""
        self.wait_until_healthy()
        for node in self.nodes:
            assert node.run("gfsctl cat /file") == "kept\n"
            node.run("for f in state/credentials/*/credential; do gfsctl ca renew $f; done")
        valid = [(row["role"], row["name"]) for row in
                 json.loads(self.nodes[0].run("gfsctl --json ca ls")) if row["state"] == "valid"]
        daemons = [row for row in valid if row[0] != "user"]
        assert len(daemons) == len(set(daemons)) == 6 + gateways, valid
        assert ("master", "node2") in daemons, valid
        admins = [row for row in valid if row[1].startswith("admin@")]
        assert len(admins) == len(set(admins)) == 3, valid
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

    def begin_rebuild(self, options=""):
        recover, join, _ = blocks(DISASTERS, "All masters are lost")
        [first] = self.begin(recover.rstrip() + options)
        wait_until(lambda: "rebuild go" in first.errors() or first.proc.poll(), "the token", 60)
        self.token = TOKEN.search(first.errors())[1]
        others = self.begin(join)
        wait_until(lambda: all("rebuild go" in node.errors() for node in others), "they wait", 60)
        ask = "gfsctl --json --credential state/credentials/master/credential rebuild"
        wait_until(lambda: json.loads(first.run(ask))["servers_done"] == 3, "all are back", 60)

    def finish_rebuild(self):
        self.follow(blocks(DISASTERS, "All masters are lost")[-1])
        assert all(node.banner() for node in self.nodes)
