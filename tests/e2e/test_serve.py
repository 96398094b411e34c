"""gfsctl serve: a whole cluster from one command."""

import contextlib
import http.client
import json
import os
import re
import signal
import socket
import subprocess
import urllib.request
from pathlib import Path

import pytest

from daemon import BIN, BUILD, ROOT, Daemon
from waiting import SLOW, wait_until

GFSCTL = os.path.join(BIN, "gfsctl")
ANY_PORT = ("--listen", "127.0.0.1:0")
OWN_NETWORK = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]


def is_alive(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except OSError:
        return False


def pids(data):
    return {path.stem: read_pid(data, path.stem) for path in data.glob("*.pid")}


def refused(*args):
    done = subprocess.run([GFSCTL, "serve", *args], capture_output=True, text=True,
                          timeout=30 * SLOW)
    assert done.returncode in (1, 2) and done.stderr.count("\n") == 1 and not done.stdout, done
    return done.stderr


class Serve:
    def __init__(self, log, args, prefix):
        self.out, self.err = log.with_suffix(".out"), log.with_suffix(".err")
        with open(self.out, "w") as out, open(self.err, "w") as err:
            self.proc = subprocess.Popen([*prefix, GFSCTL, "serve", *args], stdout=out, stderr=err,
                                         start_new_session=True)

    def wait(self):
        wait_until(lambda: self.out.read_text().endswith("\n") or self.proc.poll() is not None,
                   "serve is ready", 40)
        self.text = self.out.read_text()
        assert self.proc.poll() is None, self.err.read_text()
        if self.text.startswith("{"):
            self.addr = json.loads(self.text)["master"]
        else:
            self.addr = re.match(r"listening on (\S+)\n", self.text)[1]
        return self

    def ctl(self, *args, stdin=""):
        return subprocess.run([GFSCTL, "--master", self.addr, *args], input=stdin, text=True,
                              stdout=subprocess.PIPE, check=True).stdout

    def json(self, *args):
        return json.loads(self.ctl("--json", *args))

    def try_commands(self, prefix=()):
        commands = re.findall(r"^  (.*)", self.text, re.M)
        env = dict(os.environ, PATH=BIN + ":" + os.environ["PATH"])
        assert len(commands) == 2
        assert subprocess.check_output([*prefix, "sh", "-c", " && ".join(commands)],
                                       env=env) == b"hello\n"

    def stop(self, signo=signal.SIGINT):
        os.killpg(self.proc.pid, signo)
        return self.proc.wait(30 * SLOW)


@pytest.fixture
def data(folder):
    return Path(folder).resolve() / "new" / "my data"


@pytest.fixture
def serve(folder, no_credentials, monkeypatch):
    monkeypatch.delenv("GFS_MASTER", raising=False)
    started = []

    def start(*args, prefix=()):
        started.append(Serve(Path(folder) / f"serve{len(started)}", args, prefix))
        return started[-1].wait()

    yield start
    for one in started:
        one.proc.kill()
        one.proc.wait()


@pytest.mark.root
def test_the_default_address_needs_no_settings(serve, data):
    one = serve(data, prefix=OWN_NETWORK)
    assert one.addr == "127.0.0.1:7400" and "http://127.0.0.1:7480/" in one.text
    assert "--master" not in one.text
    one.try_commands(["nsenter", "--net", "--target", str(one.proc.pid)])


def test_it_runs_an_s3_gateway(serve, data):
    one = serve(*ANY_PORT, "--servers", "1", "--s3", "127.0.0.1:0", data)
    pattern = r"S3 endpoint: http://(\S+) \(get a key with: gfsctl (.*)\)"
    addr, command = re.search(pattern, one.text).groups()
    subprocess.run([GFSCTL, *command.split()], check=True, stdout=subprocess.DEVNULL)
    assert f"S3 console: http://{addr}/_console/\n" in one.text

    def answers():
        connection = http.client.HTTPConnection(addr, timeout=30 * SLOW)
        try:
            with contextlib.closing(connection):
                connection.request("GET", "/")
                return b"AccessDenied" in connection.getresponse().read()
        except OSError:
            return False

    assert answers()
    assert "s3 did not start" in refused(*ANY_PORT, "--servers", "1", "--s3", addr,
                                         data.parent / "other")
    assert "--s3: invalid address" in refused("--s3", "a b", data)
    first = pids(data)["s3"]
    os.kill(first, signal.SIGKILL)
    wait_until(lambda: not is_alive(first) and answers(), "the gateway is restarted on its port")
    assert one.stop() == 0 and not pids(data)


def test_it_serves_stops_and_finds_its_data_again(serve, data):
    one = serve(*ANY_PORT, data)
    assert one.json("df")["servers_up"] == 3
    one.try_commands()
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    assert b"<html" in browser.open(re.search(r"http://\S+", one.text)[0]).read()
    children = pids(data)
    assert sorted(children) == ["chunkserver1", "chunkserver2", "chunkserver3", "master"]

    assert "in use by another gfsctl serve" in refused(*ANY_PORT, data)
    assert f"{one.addr}: Address already in use" in refused("--listen", one.addr, data / "other")
    assert pids(data) == children

    assert one.stop() == 0 and one.err.read_text() == ""
    assert not any(map(is_alive, children.values())) and not pids(data)
    assert "has 3 chunkservers" in refused(*ANY_PORT, "--servers", "2", data)
    assert "has 1 master" in refused(*ANY_PORT, "--masters", "3", data)
    assert "data directory of one daemon" in refused(*ANY_PORT, data / "master")

    two = serve(*ANY_PORT, "--servers", "4", data)
    assert two.ctl("cat", "/hello.txt") == "hello\n" and len(two.json("servers")) == 4


def test_children_are_restarted_and_do_not_outlive_the_parent(serve, data):
    one = serve(*ANY_PORT, data)
    one.try_commands()
    for name in ("chunkserver2", "master"):
        old = pids(data)[name]
        os.kill(old, signal.SIGKILL)
        wait_until(lambda: read_pid(data, name) not in (None, old), f"{name} runs again")
        said = f"{name} ended (killed by signal 9); restarting it"
        wait_until(lambda: said in one.err.read_text(), said)
    one.ctl("put", "-", "/after", stdin="after")
    wait_until(lambda: one.json("df")["servers_up"] == 3, "all are back")

    children = pids(data)
    os.kill(children["chunkserver1"], signal.SIGSTOP)
    one.stop(signal.SIGKILL)
    two = serve(*ANY_PORT, data)
    wait_until(lambda: not any(map(is_alive, children.values())), "the children are gone")
    assert two.ctl("cat", "/hello.txt", "/after") == "hello\nafter"


def read_pid(data, name):
    try:
        return int((data / f"{name}.pid").read_text())
    except (OSError, ValueError):
        return None


def test_each_directory_gets_a_chunkserver_in_any_order(serve, data):
    first, second = data / "a", data / "b"
    one = serve(*ANY_PORT, first, second)
    assert sorted(pids(first)) == ["chunkserver1", "master"]
    assert sorted(pids(second)) == ["chunkserver2"]
    one.try_commands()
    one.ctl("fsck")  # the goal is 2
    assert one.stop(signal.SIGTERM) == 0
    assert "no DIR contains its master" in refused(*ANY_PORT, second)

    two = serve(*ANY_PORT, data / "c", second, first)
    assert two.ctl("cat", "/hello.txt") == "hello\n"
    assert sorted(pids(data / "c")) == ["chunkserver3"] and len(two.json("servers")) == 3


def test_a_group_of_masters_keeps_its_addresses(serve, data):
    one = serve("--json", *ANY_PORT, "--masters", "3", "--servers", "1", data)
    assert len(one.json("masters")) == 3
    one.ctl("put", "-", "/a", stdin="a")
    assert one.stop() == 0
    assert "keeps its address" in refused("--listen", "127.0.0.2:0", data)
    two = serve("--json", *ANY_PORT, data)
    assert two.addr == one.addr and two.ctl("cat", "/a") == "a"


def test_it_grows_into_separate_daemons(serve, data, folder):
    one = serve(*ANY_PORT, "--servers", "1", data)
    one.try_commands()
    one.stop()
    master = Daemon("gfs-master", "own-master", folder, [], str(data / "master"))
    daemons = [master]
    try:
        master.start()
        one.addr = master.addr
        daemons.append(Daemon("gfs-chunkserver", "own-server", folder, ["--master", master.addr],
                              str(data / "chunkserver1")))
        daemons[1].start()
        assert one.ctl("cat", "/hello.txt") == "hello\n"
        assert "master did not start" in refused(*ANY_PORT, data)
    finally:
        for daemon in daemons:
            daemon.kill()


def test_configuration_files_reach_the_daemons(serve, data, authority):
    data.mkdir(parents=True)
    (data / "master.conf").write_text(
        f"credential = {authority.issue('master')}\nheartbeat_ms = 100\n")
    (data / "chunkserver.conf").write_text("no_such_option = 1\n")
    assert re.search("chunkserver. did not start: .*no_such_option", refused(*ANY_PORT, data))
    assert not pids(data)

    (data / "chunkserver.conf").write_text(
        f"credential = {authority.issue('chunkserver')}\nfree_min = 1000T\n")
    user = ("--credential", authority.user("ann", "--groups", "admin"))
    one = serve(*user, *ANY_PORT, "--servers", "1", data)
    wait_until(lambda: "is read-only" in one.err.read_text(), "the warning")
    assert "ann" in one.ctl(*user, "whoami")


@pytest.mark.root
def test_other_machines_are_served_only_on_request(serve, data):
    network = [*OWN_NETWORK, "sh", "-c", 'ip addr add 10.0.0.1/32 dev lo && exec "$@"', "sh"]
    args = ["--listen", "10.0.0.1:7400", "--servers", "1", data]
    done = subprocess.run([*network, GFSCTL, "serve", *args], capture_output=True, text=True,
                          timeout=30 * SLOW)
    assert done.returncode == 1 and "--insecure" in done.stderr
    one = serve("--insecure", *args, prefix=network)
    one.try_commands(["nsenter", "--net", "--target", str(one.proc.pid)])


def test_bad_arguments_start_nothing(data, folder):
    file = Path(folder) / "file"
    file.touch()
    with socket.create_server(("127.0.0.1", 0)) as taken:
        listen = ("--listen", "127.0.0.1:%d" % taken.getsockname()[1])
        for args, cause in [
            (["--masters", "2", data], "1, 3, 5, 7 or 9"),
            (["--servers", "0", data], "--servers"),
            (["--servers", "1", data, data / "b"], "one for each DIR"),
            (["--listen", "127.0.0.1:99999", data], "invalid address"),
            (["--listen", "0.0.0.0:0", data], "one address of this machine"),
            (["--bin", folder, data], "gfs-master"),
            ([data, f"{data}/"], "twice"),
            ([file], "Not a directory"),
            ([""], "empty"),
            ([data], "Address already in use"),
        ]:
            assert cause in refused(*listen, *args)
    assert not os.listdir(data)


def test_make_cluster_may_be_repeated(data, no_credentials):
    env = dict(os.environ, BUILD=BUILD, CLUSTER_DIR=str(data), SERVERS="1")

    def script(verb):
        return subprocess.check_output([os.path.join(ROOT, "tools", "cluster.sh"), verb], env=env,
                                       text=True)

    try:
        assert "The cluster runs" in script("start")
        children = pids(data)
        assert "already runs" in script("start") and pids(data) == children
        assert "master up" in script("status")
    finally:
        script("stop")
    assert not any(map(is_alive, children.values()))
