"""What stops a daemon's start, what --check-config says of it, and what only delays it."""

import glob
import os
import shutil
import subprocess

import pytest

from daemon import BIN, Daemon
from waiting import wait_until

pytestmark = pytest.mark.usefixtures("no_credentials")

PROGRAMS = ["gfs-master", "gfs-chunkserver"]
SERVICE_ID = 7400
AS_SERVICE = ["setpriv", f"--reuid={SERVICE_ID}", f"--regid={SERVICE_ID}", "--clear-groups"]


def write(path, text, mode=0o600):
    with open(path, "w") as out:
        out.write(text)
    os.chmod(path, mode)
    return path


def run(argv):
    return subprocess.run(argv, capture_output=True, text=True, timeout=60)


def contents(folder):
    paths = glob.glob(f"{folder}/**", recursive=True)
    return {path: os.stat(path).st_mtime_ns for path in paths}


def assert_refused(argv, words, folder):
    """The check changes nothing and names the cause, and the start does fail."""
    before = contents(folder)
    checked = run([*argv, "--check-config"])
    assert checked.returncode == 2 and words in checked.stderr and not checked.stdout, checked
    assert contents(folder) == before
    assert run(argv).returncode == 1


def command(program, data, *options):
    listen = [] if "--listen" in options else ["--listen", "127.0.0.1:0"]
    return [os.path.join(BIN, program), "--data", data, *listen, *options]


def as_service(argv, folder):
    """The build directory may be closed to other users."""
    return [*AS_SERVICE, shutil.copy(argv[0], folder), *argv[1:]]


@pytest.mark.parametrize("program", PROGRAMS)
def test_the_check_finds_wrong_options(program, folder):
    key = os.path.join(folder, "key")
    cases = [(["--data-key", write(key + "1", "\1" * 100000)], "64 hexadecimal digits"),
             (["--data-key", write(key + "2", "ab" * 32, 0o644)], "chmod 600"),
             (["--data-key", key], "No such file"),
             (["--data-key-command", "exit 3"], "the command for the data key failed"),
             (["--listen", "192.0.2.1:0", "--insecure"], "not an address of this machine"),
             (["--http", "192.0.2.1:0", "--insecure"], "not an address of this machine"),
             (["--listen", "127.77.0.1:7391", "--http", "127.77.0.1:7391"], "both use port 7391")]
    if program == "gfs-master":
        cases += [(["--audit-dir", key], "--audit-dir"),
                  (["--restore", key], "No such file"),
                  (["--peers", "127.0.0.1:1,127.0.0.1:2,127.0.0.1:3"], "not among them"),
                  (["--peers", "127.0.0.1:1,127.0.0.1:1,127.0.0.1:3"], "twice")]
    else:
        cases += [(["--advertise", "0.0.0.0:7401"], "nothing can connect"),
                  (["--listen", "0.0.0.0:0", "--insecure", "--master", "[::1]:1"], "only IPv4"),
                  (["--convert", "segment"], "nothing to convert")]
    for number, (options, words) in enumerate(cases):
        assert_refused(command(program, f"{folder}/data{number}", *options), words, folder)
    assert_refused(["prlimit", "--nofile=64", *command(program, f"{folder}/data")], "open files",
                   folder)


def test_the_check_finds_a_wrong_directory(make_cluster, folder):
    key = write(os.path.join(folder, "key"), "ab" * 32)
    cluster = make_cluster(servers=1, master_options=["--goal", "1"])
    cluster.put_bytes(b"data", "/f")
    master, server = cluster.master, cluster.servers[0]
    for daemon in (server, master):
        assert run(command(daemon.program, daemon.data, "--check-config")).returncode == 0
        daemon.terminate()
    for daemon, other in ((master, server), (server, master)):
        assert_refused(command(daemon.program, other.data), "another kind of server", folder)
        assert_refused(command(daemon.program, folder), "holds other files", folder)
        assert_refused(command(daemon.program, daemon.data, "--data-key", key),
                       "unencrypted data", folder)
    assert_refused(command(master.program, master.data, "--join", "127.0.0.1:1"), "single master",
                   folder)
    database, = glob.glob(f"{server.data}/store/data-*")
    os.rename(database, f"{folder}/database")
    assert_refused(command(server.program, server.data), "accept-loss", folder)
    write(f"{server.data}/store/FORMAT", "gfs-store 99\n")
    assert_refused(command(server.program, server.data), "cannot open the store", folder)
    for daemon, content in ((master, "meta"), (server, "store")):
        shutil.rmtree(os.path.join(daemon.data, content))
        assert_refused(command(daemon.program, daemon.data), "mount its disk", folder)


@pytest.mark.parametrize("program", PROGRAMS)
def test_the_check_tries_the_key_and_leaves_it_unrotated(program, folder):
    old, new = "ab" * 32 + "\n", "cd" * 32 + "\n"
    key = write(os.path.join(folder, "key"), old)
    daemon = Daemon(program, "data", folder, ["--data-key", key, *no_master(program)]).start()
    daemon.terminate()
    before = contents(daemon.data)
    write(key, new + old)
    assert run([*daemon.command("127.0.0.1:0"), "--check-config"]).returncode == 0
    assert contents(daemon.data) == before
    write(key, new)
    assert_refused(daemon.command("127.0.0.1:0"), "another data key", folder)
    assert_refused(command(program, daemon.data), "this directory is encrypted", folder)


def no_master(program):
    return ["--master", "127.0.0.1:1"] if program == "gfs-chunkserver" else []


@pytest.mark.root
@pytest.mark.parametrize("program", PROGRAMS)
def test_the_check_finds_files_of_another_user(program, folder):
    daemon = Daemon(program, "data", folder, no_master(program))
    argv = as_service(daemon.command("127.0.0.1:0"), folder)
    assert_refused(argv, "Permission denied", folder)
    daemon.start().terminate()
    os.chown(daemon.data, SERVICE_ID, SERVICE_ID)
    assert_refused(argv, f"as user {SERVICE_ID}", folder)


def test_the_check_prints_the_effective_values(folder):
    config = write(os.path.join(folder, "conf"), "goal = 2\nlease_ms = 3000\n")
    done = run(command("gfs-master", f"{folder}/data", "--config", config, "--goal", "4",
                       "--data-key-command", "echo " + "ab" * 32, "--check-config"))
    lines = done.stdout.splitlines()
    assert lines[0] == "gfs-master: the configuration is good", done
    assert {"goal = 4", "lease_ms = 3000", "min_replicas = 2", f"data = {folder}/data",
            "data_key_command = (set)"} <= set(lines)
    assert not os.path.exists(f"{folder}/data")


@pytest.mark.root
@pytest.mark.parametrize("owner, mode, accepted", [
    (0, 0o440, True), (0, 0o640, True), (0, 0o660, False), (0, 0o444, False),
    (SERVICE_ID, 0o440, False), (SERVICE_ID, 0o400, True)])
def test_secrets_that_root_shares_with_a_group(owner, mode, accepted, authority, folder):
    secrets = {"--data-key": write(f"{folder}/key", "ab" * 32),
               "--credential": shutil.copy(authority.issue("master"), folder)}
    os.mkdir(f"{folder}/data")
    os.chown(f"{folder}/data", SERVICE_ID, SERVICE_ID)
    for option, path in secrets.items():
        os.chown(path, owner, SERVICE_ID)
        os.chmod(path, mode)
        argv = command("gfs-master", f"{folder}/data", option, path, "--check-config")
        done = run(as_service(argv, folder))
        assert (done.returncode == 0) == accepted, done
        assert accepted or "chmod 600" in done.stderr


def with_hosts(daemon, folder, text):
    """Makes a file the daemon's only source of names, and returns its path."""
    hosts = write(f"{folder}/hosts", text)
    switch = write(f"{folder}/nsswitch.conf", "hosts: files\n")
    script = ('mount --bind "$1" /etc/hosts && mount --bind "$2" /etc/nsswitch.conf && '
              'shift 2 && exec "$@"')
    daemon.prefix = ["unshare", "--mount", "sh", "-c", script, "sh", hosts, switch]
    return hosts


def server_of(cluster, master, *options):
    server = cluster.add_server(*options, start=False)
    server.args[server.args.index("--master") + 1] = f"{master}:{cluster.master.port}"
    return server


@pytest.mark.root
def test_a_chunkserver_waits_for_names(make_cluster, folder):
    cluster = make_cluster(servers=0, master_options=["--goal", "1"])
    server = server_of(cluster, "master.test", "--advertise", "server.test")
    hosts = with_hosts(server, folder, "")
    checked = run([*server.command("127.0.0.1:0"), "--check-config"])
    assert checked.returncode == 0 and "would wait" in checked.stderr, checked
    server.spawn()
    wait_until(lambda: "waiting_for_network" in server.log(), "the reason in the log")
    assert "master.test" in server.log() and server.terminate() == 0
    write(hosts, "127.0.0.1 master.test\n")
    server.spawn()
    wait_until(lambda: "cannot resolve server.test" in server.log(), "the reason in the log")
    write(hosts, "127.0.0.1 master.test server.test\n")
    cluster.wait_servers_up(1)
    cluster.put_bytes(b"data", "/f")


@pytest.mark.root
@pytest.mark.parametrize("options", [[], ["--advertise", "both.test"]])
def test_the_advertised_address_is_of_the_version_listened_on(options, folder):
    server = Daemon("gfs-chunkserver", "server", folder,
                    ["--master", "both.test", "--insecure", *options])
    with_hosts(server, folder, "::1 both.test\n127.0.0.1 both.test\n")
    server.prefix += ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    server.listen = "0.0.0.0:0"
    server.start().terminate()
    assert f" addr=127.0.0.1:{server.port} " in server.log()


@pytest.mark.root
def test_a_client_follows_a_name_to_another_address(make_cluster, folder):
    cluster = make_cluster(servers=0)
    master = cluster.master
    shell = Daemon("gfsctl", "shell", folder, [])
    hosts = with_hosts(shell, folder, "127.0.0.1 master.test\n")
    argv = [*shell.prefix, f"{BIN}/gfsctl", "--master", f"master.test:{master.port}", "shell"]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, text=True, bufsize=1) as client:
        client.stdin.write("mkdir /before\n")
        wait_until(lambda: cluster.ctl("stat", "/before").code == 0, "the first command")
        master.terminate()
        master.addr = f"127.0.0.2:{master.port}"
        master.start()
        write(hosts, "127.0.0.2 master.test\n")
        client.stdin.write("mkdir /after\n")
    assert client.returncode == 0
    cluster.ok("stat", "/after")
