"""Runs the examples of the README and --help, as written, on a new cluster.

Only addresses, ids, local absolute paths and a time before the cluster's start are replaced. The
examples of the README and of `gfsctl --help` run in order on an empty cluster. Each command's own
examples begin with the sample files that they name.
"""

import os
import re
import select
import shlex
import subprocess

import pytest

from cluster import PLAIN_LIB
from daemon import BIN, ROOT, Daemon
from masters import new_addr
from waiting import SLOW, wait_until

# Too slow to repeat here: test_drill.py, test_demo.py and test_mapreduce.py run them.
# test_mount_async.py and test_mount_cache.py run those that need a mount.
# test_init_join.py runs those that need a CA, and test_walk_through.py sets up machines.
# test_machine_procedures.py recovers them, and lets them leave.
# test_manual_teams.py runs those about teams.
ELSEWHERE = re.compile(r"make |gfs-mapreduce |gfsctl (--json )?drill (?!list)"
                       r"|gfs-mount -o |gfsctl warmup /mnt/|gfsctl (init|join|login|token|ca) "
                       r"|gfsctl (recover|leave|user|group|oidc|readers)\b")
# For a master that has lost its metadata; a healthy one must say that it has not.
REFUSED = {"gfsctl rebuild go": "not being rebuilt", "gfsctl rollback accept": "nothing to accept"}
REFUSED["gfsctl sessions evict 5f3a9c0e12b47d68"] = "there is no session"
ENDLESS = re.compile(r"gfsctl (--json )?(top$|watch /|(tail|events) -f)")
# Programs that the examples pipe into or from, and that a test must not depend on.
HELPERS = """producer() { seq 3; }; file() { wc -c; }; ssh() { sh -c "$2"; }
"""
LOCAL_FILES = ["movie.mkv", "disk.img", "big.iso", "big.tar", "README.md", "photos/a",
               "docs/a", "backups/gfs/note", "lib/note", "srv/disk1/note", "srv/gfs/note"]
SAMPLE_FILES = ["films/movie.mkv", "films/a.mkv", "films/list", "films/old/cover.jpg", "logs/a",
                "logs/b", "logs/2026-01", "logs/x.tmp", "etc/app.conf", "scratch/a", "db/a", "done",
                "archive/a", "home/ann/a", "results/part-0", "backup/photos/a"]


def write_files(folder, names):
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("text\n")


def printed(program, *args):
    return subprocess.run([os.path.join(BIN, program), *args], check=True, capture_output=True,
                          text=True).stdout


def help_examples(program, *args):
    """The indented lines after "Examples:", or at the end of a help topic."""
    text = re.split(r"^[Ee]xamples:$", printed(program, *args), flags=re.M)[-1]
    return [line.strip() for line in text.splitlines() if re.search(r"^ *(.* )?gfs(ctl|-)", line)
            and (line.startswith("  ") or program != "gfsctl")]


def readme():
    with open(os.path.join(ROOT, "README.md")) as file:
        return file.read()


class Reader:
    """Someone who types examples into a shell."""

    def __init__(self, cluster, home):
        self.cluster, self.home = cluster, home
        self.started = []
        self.names = {"10.0.0.1:7400": cluster.master.addr, "/var/backups": f"{home}/backups",
                      "/var/lib/gfs": f"{home}/lib", "/srv/": f"{home}/srv/", "build/bin/": "",
                      "'2 hours ago'": "now"}
        if cluster.servers:
            self.names["10.0.0.2:7401"] = cluster.servers[0].addr
            self.names["host:10.0.0.2"] = "host:h0"
            self.call_7c9e(cluster.servers[1])
        self.env = dict(os.environ, PATH=BIN + ":" + os.environ["PATH"], HOME=str(home),
                        GFS_MASTER=cluster.master.addr, XDG_CONFIG_HOME=str(home),
                        GFS_NAMES=f"{home}/names", PYTHONPATH=os.path.join(ROOT, "python"),
                        GFS_LIBRARY=os.path.join(PLAIN_LIB, "libgfs.so"), no_proxy="*")
        write_files(home, LOCAL_FILES)
        (home / "gfs.conf").write_text(f"[home]\nmaster = {cluster.master.addr}\n")
        (home / "names").write_text("user ann 5001 5001\nuser bob 5002 5002\ngroup staff 5050\n")
        (home / "commands").write_text("ls\n")
        (home / "app.secret").write_text("the-secret-of-app\n")
        (home / "app.secret").chmod(0o600)
        (home / "key").write_text("ab" * 32)
        (home / "key").chmod(0o600)

    def call_7c9e(self, server):
        ident = next(one["id"] for one in self.cluster.json("servers")
                     if one["addr"] == server.addr)
        self.names.update({"7c9e6679": ident[:8], "7c9e": ident[:8]})

    def translate(self, line):
        for addr in re.findall(r"(?:10\.0\.0\.\d|0\.0\.0\.0):\d+|127\.0\.0\.1:7480", line):
            self.names.setdefault(addr, new_addr())
        pattern = "|".join(map(re.escape, sorted(self.names, key=len, reverse=True)))
        line = re.sub(pattern, lambda match: self.names[match[0]], line)
        assert not re.search(r"\b10\.0\.0\.\d|\b0\.0\.0\.0", line), line
        return line

    def types(self, example):
        for command in re.split(r"; (?=gfs)", example):
            if ELSEWHERE.match(command):
                continue
            self.prepare(command)
            command = self.translate(command)
            if command.startswith(("gfs-master", "gfs-chunkserver")):
                self.start_daemon(shlex.split(command))
            elif command in REFUSED:
                assert REFUSED[command] in self.cluster.fails(*command.split()[1:]).err
            elif command.startswith("gfsctl serve "):
                self.serve(command)
            elif ENDLESS.match(command):
                self.follow(command)
            else:
                self.run(command)

    def prepare(self, command):
        """Brings about the situation that an example is meant for."""
        if command.startswith("gfsctl forget"):
            lost = self.cluster.add_server()
            self.cluster.wait_servers_up(len(self.cluster.servers))
            self.call_7c9e(lost)
            lost.kill()
            self.cluster.servers.remove(lost)
            self.cluster.wait_servers_up(len(self.cluster.servers))
        elif command.startswith("gfsctl watch"):
            self.cluster.ok("policy", "set", "/films", "events=on")
        elif command.startswith("gfsctl s3 share"):
            self.cluster.ok("mkdir", "-p", command.split()[-1])
        elif command.startswith("gfsctl ratelimit set key"):
            self.run("gfsctl s3 key add bob --access-key backup-job --secret-key-file app.secret")
        elif command.startswith("gfsctl masters remove") and len(self.cluster.json("masters")) == 1:
            addr = command.split()[-1]
            self.types(f"gfs-master --listen {addr} --join 10.0.0.1:7400; "
                       f"gfsctl masters add {addr}")

    def run(self, command, stdin=b""):
        done = subprocess.run(["bash", "-o", "pipefail", "-c", HELPERS + command], input=stdin,
                              cwd=self.home, env=self.env, capture_output=True, timeout=60 * SLOW)
        assert done.returncode == 0, f"{command}\n{done.stderr.decode()}"

    def follow(self, command):
        """Stops the command after its first line, and gives that to the rest of the pipeline."""
        first, _, rest = command.partition(" | ")
        with subprocess.Popen(shlex.split(first), env=self.env, cwd=self.home,
                              stdout=subprocess.PIPE) as proc:
            try:
                if " watch " in first:
                    wait_until(lambda: self.cluster.ok("touch", "/films/new") and
                               select.select([proc.stdout], [], [], 0)[0], "an event")
                assert select.select([proc.stdout], [], [], 30 * SLOW)[0], command
                line = proc.stdout.readline()
                assert line and proc.poll() is None, command
            finally:
                proc.kill()
        self.run(rest or "true", line)

    def serve(self, command):
        """On a free port; test_serve.py tests the default address."""
        self.follow(command.partition("#")[0] + " --listen 127.0.0.1:0")

    def start_daemon(self, words):
        """It must begin to serve, or end with success. "..." stands for the usual options."""
        program, *args = [word for word in words if word != "..."]
        name = f"example{len(self.started)}"
        own = {"NEW": f"{self.home}/{name}", "FILE": f"{self.home}/key",
               "ADDR:PORT": self.cluster.master.addr}
        if "--convert" in args:  # of the directory that the example before it made
            former = next(one for one in reversed(self.started) if one.program == program)
            former.terminate()
            own["DIR"] = former.data
        if program == "gfs-chunkserver":
            args = ["--master", new_addr(), "--free-min", "16M", *args]
        args = [own.get(arg, own["NEW"] if arg == "DIR" else arg) for arg in args]
        daemon = Daemon(program, name, str(self.home), args)
        daemon.prefix = ["env", "-C", str(self.home)]
        self.started.append(daemon.spawn())
        wait_until(lambda: daemon.listening() or not daemon.is_alive(), f"{words} starts")
        assert daemon.proc.poll() in (None, 0), (words, daemon.log())

    def stop_daemons(self):
        for daemon in self.started:
            daemon.kill()


@pytest.fixture
def make_reader(no_credentials, make_cluster, tmp_path):
    readers = []

    def make(servers):
        cluster = make_cluster(servers=0)
        cluster.master.terminate()
        cluster.master.start()  # with its real port in --listen, as a member of a group needs
        for index in range(servers):
            cluster.add_server("--rack", f"r{index}", "--host", f"h{index}", "--labels", "ssd")
        cluster.wait_servers_up(servers)
        readers.append(Reader(cluster, tmp_path))
        return readers[-1]

    yield make
    for reader in readers:
        reader.stop_daemons()


def test_the_first_examples_of_the_readme_and_of_help(make_reader):
    reader = make_reader(3)
    quick_start = re.findall(r"^build/bin/gfsctl .*", readme(), re.M)
    examples = help_examples("gfsctl", "--help")
    assert len(quick_start) >= 3 and len(examples) >= 3
    for example in quick_start + examples:
        reader.types(example)


def test_the_examples_with_credentials(make_reader):
    reader = make_reader(0)
    with open(os.path.join(ROOT, "docs/reference/daemons.md")) as file:
        block = re.search(r"```sh\n(gfsctl security init.*?)```", file.read(), re.S)[1]
    reader.names["10.0.0.1:7400"] = new_addr()
    for line in block.splitlines():
        reader.types(" ".join(line.split()))
    reader.stop_daemons()
    for program, role in (("gfs-master", "master"), ("gfs-chunkserver", "chunkserver")):
        reader.names[f"/etc/gfs/{role}.cred"] = str(
            min((reader.home / "ca").glob(f"{role}-*.cred")))
        for example in help_examples(program, "--help"):
            reader.types(example)
            reader.stop_daemons()
    reader.names["--master nas"] = "--master " + reader.translate("0.0.0.0:7400")
    for example in help_examples("gfsctl", "help", "security"):
        reader.types(example)


def command_groups():
    """title -> commands, as gfsctl --help lists them."""
    text = printed("gfsctl", "--help").partition("\nOptions, ")[0]
    return {title: re.findall(r"^  (\S+)", lines, re.M)
            for title, lines in re.findall(r"^(.*):\n((?:  .*\n)+)", text, re.M)}


@pytest.mark.parametrize("first, end", [(None, "setgoal"), ("setgoal", "drain"), ("drain", None)],
                         ids=["files", "policies and monitoring", "administration"])
def test_the_examples_of_every_command(make_reader, first, end):
    reader = make_reader(5)
    cluster = reader.cluster
    write_files(reader.home / "sample", SAMPLE_FILES)
    subprocess.run(["tar", "cf", "sample/backup/docs.tar", "docs"], cwd=reader.home, check=True)
    cluster.ok("put", "-r", reader.home / "sample", "/")
    cluster.ok("append", "/sample/events", stdin=b"{}")
    chunk = cluster.json("stat", "/sample/done")["chunks"][0]
    reader.names["0000000000000017"] = chunk["handle"]
    tops = cluster.ok("ls", "/sample").lines
    names = list(dict.fromkeys(name for group in command_groups().values() for name in group))
    assert len(names) > 55
    for name in names[first and names.index(first):end and names.index(end)]:
        examples = help_examples("gfsctl", "help", name)
        if name == "security":  # the topic of that name is run with credentials, above
            examples = help_examples("gfsctl", name, "--help")
        assert examples or name in ("clusters", "status"), name
        if any("/" in example for example in examples):
            others = [f"/{top}" for top in cluster.ok("ls", "/").lines if top != "sample"]
            for left in cluster.json("snapshots", "list", "-R", "/"):
                cluster.ok("snapshots", "remove", left["directory"], left["name"])
            cluster.ok("rm", "-rf", "/none", *others)
            if name not in ("put", "mirror", "append", "mkdir"):  # these begin with nothing
                cluster.ok("snapshot", "/sample", "/copy")
                cluster.ok("mv", *(f"/copy/{top}" for top in tops), "/")
        for example in examples:
            reader.types(example)


def test_help_groups_the_commands_and_suggests_what_was_meant():
    groups = command_groups()
    assert "put" in groups["Copy and read files"]
    assert groups["Other commands"] == ["shell", "complete", "version"]
    assert printed("gfsctl", "version") == printed("gfsctl", "--version")
    for args, meant in [("delete /x", "rm"), ("rm --recursiv /x", "--recursive"),
                        ("--mastr x ls", "--master"), ("mirror --dry a b", "--dry-run"),
                        ("find -nmae x", "--name"), ("help securty", "security")]:
        done = subprocess.run([os.path.join(BIN, "gfsctl"), *args.split()], capture_output=True,
                              text=True)
        assert done.returncode == 2 and f"(did you mean {meant}?)" in done.stderr, done
