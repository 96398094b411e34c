"""Clusters with credentials: they do what others do, and nobody gets in who does not belong."""

import os
import re
import shutil
import signal
import subprocess
import time

import pytest

from authority import Authority, credentials
from cluster import MIB, random_bytes
from daemon import BIN, ROOT, Daemon
from masters import GroupCluster, in_use, new_addr
from waiting import SLOW, pause, wait_until

MANUAL = os.path.join(ROOT, "docs", "reference", "credentials.md")


# ---- it works --------------------------------------------------------------------------------------
def test_files_records_copies_and_administration(secure):
    data = random_bytes(5 * MIB + 77)
    secure.put_bytes(data, "/f", "--chunk-size", "1M")
    assert secure.get_bytes("/f") == data
    secure.ok("touch", "/log")
    for line in (b"one", b"two"):
        secure.ok("append", "/log", stdin=line)
    assert secure.ok("cat", "--records", "/log").out == b"one\ntwo\n"
    secure.ok("snapshot", "/f", "/g")
    secure.add_server()
    secure.servers[0].kill()
    wait_until(lambda: secure.servers[0] not in sum(secure.replicas("/f"), []), "it is missed")
    secure.wait_replicas_ok("/f", 3)
    assert secure.get_bytes("/g") == data
    secure.ok("set", "collect_delay_s", "7")
    secure.ok("scrub", "/f")
    secure.ok("rm", "/f")
    assert "ann" in secure.ok("trash", "ls").text


def test_who_reads_and_writes_for_long_outlives_the_keys_of_tokens(authority, make_cluster):
    options = credentials(authority)
    options["master_options"] += ["--token-key-s", "1", "--dead-missed", "8"]  # both bound a token's life
    cluster = make_cluster(**options)
    cluster.ok("touch", "/log")
    writer = cluster.popen("append", "--lines", "/log", stdin=subprocess.PIPE)
    reader = cluster.popen("tail", "-f", "--records", "/log", stdout=subprocess.PIPE)
    until = time.monotonic() + 8  # a token lasts for 4 s at most
    count = 0
    while time.monotonic() < until or count <= 8:
        line = b"%d\n" % (count := count + 1)
        writer.stdin.write(line)
        writer.stdin.flush()
        assert reader.stdout.readline() == line
        pause(0.1)
    reader.kill()
    reader.wait()
    writer.stdin.close()
    assert writer.wait() == 0


def test_nothing_can_be_read_on_the_way(secure):
    """What passes by between client and servers shows no data and no names."""
    from link import Link
    seen = []
    link = Link(secure.master.addr, on_bytes=seen.append)
    try:
        secure.ok("--master", link.addr, "mkdir", "/" + "secret" * 20)
    finally:
        link.close()
    passed = b"".join(seen)
    assert len(passed) > 1000 and b"secret" not in passed


def test_data_in_the_clear_can_be_read_on_the_way_and_not_changed(authority, make_cluster):
    from link import Link
    options = credentials(authority)
    options["server_options"] += ["--tls", "data-clear"]
    cluster = make_cluster(**options, servers=0)
    seen = []
    link = Link(on_bytes=seen.append)
    server = cluster.add_server("--advertise", link.addr, start=False)
    server.start()
    link.target = server.addr
    cluster.wait_servers_up(1)
    try:
        data = b"secret" * MIB
        cluster.put_bytes(data, "/f", "--goal", "1")
        assert cluster.get_bytes("/f") == data
        passed = b"".join(seen)
        assert b"secret" * 1000 in passed
        assert b"BEGIN" not in passed
        link.change = lambda piece: piece.replace(b"secretsecret", b"secretSECRET")
        cluster.fails("--timeout", "2", "cat", "/f")
        link.change = None
        assert cluster.get_bytes("/f") == data
    finally:
        link.close()


@pytest.fixture
def group(authority, folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), **credentials(authority)))


def test_a_group_of_masters(group, folder, monkeypatch):
    data = random_bytes(3 * MIB)
    group.put_bytes(data, "/f", "--chunk-size", "1M")
    group.wait_leader().kill()
    assert group.get_bytes("/f") == data
    group.put_bytes(data, "/g")
    for master in group.masters:
        if not master.is_alive():
            master.start()
    group.wait_whole()
    follower = group.follower()
    done = subprocess.run([os.path.join(BIN, "gfs-master"), "--data", follower.data, "--listen",
                           group.wait_leader().addr, "--backup", folder, *group.options],
                          capture_output=True, text=True, timeout=30 * SLOW)
    assert done.returncode == 0, done.stderr
    monkeypatch.setenv("GFS_CREDENTIAL", "")
    assert "authentication required" in group.fails("ls", "/").err


# ---- who is refused --------------------------------------------------------------------------------
def refused(cluster, credential, *args):
    """The line that gfsctl says with that credential."""
    return cluster.fails("--credential", credential, *args or ("ls", "/")).err


def test_clients_with_a_wrong_credential(secure, authority, folder, monkeypatch):
    with monkeypatch.context() as without:
        without.setenv("GFS_CREDENTIAL", "")
        assert "authentication required" in secure.fails("ls", "/").err
    other = Authority(os.path.join(folder, "other"))
    assert "not issued by this cluster's CA" in refused(secure, other.user("ann"))
    brief = authority.user("brief", "--for", "1s")
    wait_until(lambda: "expired at" in secure.ctl("--credential", brief, "ls", "/").err, "its end")
    assert "renew" in refused(secure, brief)
    bob = authority.user("bob")
    secure.ok("--credential", bob, "ls", "/")
    os.chmod(bob, 0o644)
    assert "chmod 600" in refused(secure, bob)
    assert "No such file" in refused(secure, "/nowhere")
    monkeypatch.delenv("GFS_CREDENTIAL")
    monkeypatch.setenv("HOME", folder)
    os.mkdir(os.path.join(folder, ".gfs"))
    shutil.copy(authority.user("eve"), os.path.join(folder, ".gfs", "credential"))
    secure.ok("ls", "/")


def test_only_administrators_administrate(secure, authority):
    bob = authority.user("bob", "--groups", "films")
    addr = secure.servers[0].addr
    for command in (["set", "collect_delay_s", "7"], ["drain", addr], ["forget", "--force", addr],
                    ["scrub", addr], ["policy", "set", "/", "goal=2"], ["backup", "-"],
                    ["masters", "add", new_addr()]):
        assert "group admin" in refused(secure, bob, *command), command
    assert secure.json("options")  # ann may
    assert {server["state"] for server in secure.json("servers")} == {"up"}


def test_a_revoked_user_is_out_after_sighup(secure, authority):
    bob = authority.user("bob")
    kept = bob + ".kept"
    shutil.copy2(bob, kept)
    secure.ok("--credential", kept, "ls", "/")
    authority.revoke("bob")
    secure.master.signal(signal.SIGHUP)
    wait_until(lambda: secure.ctl("--credential", kept, "ls", "/").code == 1, "bob refused")
    assert "user bob was revoked" in refused(secure, kept)
    secure.ok("ls", "/")


def test_daemons_with_a_wrong_credential(secure, authority, folder, monkeypatch):
    monkeypatch.setattr(Daemon, "credentials", {})
    user = authority.user("bob")
    for program in ("gfs-master", "gfs-chunkserver"):
        daemon = Daemon(program, "wrong-" + program, folder, ["--credential", user]).spawn()
        assert daemon.wait() == 1
        assert "credential of user bob" in daemon.log()
    # One of another cluster, and one without, are told why and not taken.
    foreign = Authority(os.path.join(folder, "other")).issue("chunkserver")
    for options, why in ((["--credential", foreign], "cluster's CA"), ([], "authentication required")):
        daemon = Daemon("gfs-chunkserver", f"stranger{len(options)}", folder,
                        ["--master", secure.master.addr, "--free-min", "16M", *options]).start()
        try:
            wait_until(lambda: why in daemon.log(50), f"{why} in its log")
        finally:
            daemon.kill()
    assert [server["state"] for server in secure.json("servers")] == ["up"] * 3


def test_without_a_credential_only_this_machine_is_served(folder, no_credentials):
    for program in ("gfs-master", "gfs-chunkserver"):
        daemon = Daemon(program, program, folder, [])
        daemon.listen = "0.0.0.0:0"
        assert daemon.spawn().wait() == 1
        assert "--credential FILE" in daemon.log() and "--insecure" in daemon.log()
        daemon.args.append("--insecure")
        daemon.start()
        assert "event=insecure" in daemon.log()
        assert daemon.terminate() == 0


def test_nor_are_pages_served_to_others(folder, no_credentials):
    for program in ("gfs-master", "gfs-chunkserver"):
        daemon = Daemon(program, program, folder, ["--http", "0.0.0.0:0", "--check-config"])
        assert daemon.spawn().wait() != 0 and "--insecure" in daemon.log()
        daemon.args.append("--insecure")
        assert daemon.spawn().wait() == 0


def test_a_renewed_credential_is_taken_without_a_restart(authority, make_cluster):
    options = credentials(authority)
    authority.issue("master", "node", "--for", "20d")
    cluster = make_cluster(servers=1, **options)
    assert re.search(r"event=credential_ends days=(19|20)", cluster.master.log(100))
    authority.run("renew", authority.path, "node")
    cluster.master.signal(signal.SIGHUP)
    wait_until(lambda: re.search(r"event=credential_read days=36[45]", cluster.master.log(100)),
               "it is read")
    cluster.ok("ls", "/")
    with open(options["master_options"][1], "w") as file:
        file.write("nonsense")
    cluster.master.signal(signal.SIGHUP)
    wait_until(lambda: "event=credential_failed" in cluster.master.log(100), "it is refused")
    cluster.ok("ls", "/")


# ---- the manual ------------------------------------------------------------------------------------
def openssl(*args):
    done = subprocess.run(["openssl", *args], capture_output=True, text=True, timeout=20 * SLOW)
    assert done.returncode == 0, done.stderr


def test_credentials_of_another_authority(folder, make_cluster, monkeypatch):
    def path(name):
        return os.path.join(folder, name)

    def make(name, subject, usage):
        openssl("req", "-newkey", "rsa:2048", "-nodes", "-keyout", path("key"), "-out", path("request"),
                "-subj", subject)
        with open(path("extensions"), "w") as file:
            file.write(f"extendedKeyUsage={usage}\n")
        openssl("x509", "-req", "-in", path("request"), "-CA", path("ca.pem"), "-CAkey",
                path("ca.key"), "-CAcreateserial", "-days", "9", "-out", path("cert"), "-extfile",
                path("extensions"))
        with open(os.open(path(name), os.O_WRONLY | os.O_CREAT, 0o600), "w") as out:
            for part in ("key", "cert", "ca.pem"):
                with open(path(part)) as file:
                    out.write(file.read())
        return path(name)

    openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", path("ca.key"), "-out",
            path("ca.pem"), "-days", "9", "-subj", "/O=ACME/CN=ACME authority")
    both = "serverAuth,clientAuth"
    monkeypatch.setenv("GFS_CREDENTIAL", make("ann", "/O=films/OU=user/OU=group:admin/CN=ann",
                                              "clientAuth"))
    cluster = make_cluster(
        servers=1, master_options=["--credential", make("m", "/O=films/OU=master/CN=a", both)],
        server_options=["--credential", make("s", "/O=films/OU=chunkserver/CN=b", both)])
    cluster.put_bytes(b"x" * 100, "/f", "--goal", "1")
    cluster.ok("set", "collect_delay_s", "7")
    other = make("other", "/O=music/OU=user/CN=ann", "clientAuth")
    assert "is for cluster" in refused(cluster, other)
    nobody = make("nobody", "/O=films/CN=ann", "clientAuth")
    assert "does not identify its owner" in refused(cluster, nobody)


def test_the_manual_for_three_machines(folder, monkeypatch):
    """Its commands, with addresses of this machine and files below our folder."""
    with open(MANUAL) as file:
        text = file.read().split("## A cluster of three machines")[1].split("\n## ")[0]
    commands = "".join(re.findall(r"```sh\n(.*?)```", text, re.S)).splitlines()
    addrs = {f"10.0.0.{number}": new_addr().split(":")[0] for number in (1, 2, 3)}
    hosts = {addr: f"node{number}" for number, addr in enumerate(addrs.values(), 1)}
    daemons = []
    monkeypatch.setenv("HOME", folder)
    monkeypatch.setenv("PATH", BIN + ":" + os.environ["PATH"])
    monkeypatch.delenv("GFS_CREDENTIAL", raising=False)

    def here(host, path):
        made = os.path.join(folder, host, path.lstrip("/"))
        os.makedirs(os.path.dirname(made), exist_ok=True)
        return made

    try:
        for command in commands:
            for theirs, ours in addrs.items():
                command = command.replace(theirs + ":", ours + ":")
            words = command.split()
            if words[0] == "scp":
                shutil.copy2(os.path.join(folder, words[1]), here(*words[2].split(":")))
            elif words[0].startswith("gfs-"):
                options = dict(zip(words[1::2], words[2::2]))
                host = hosts[options["--listen"].split(":")[0]]
                data = here(host, options.pop("--data"))
                options["--credential"] = here(host, options["--credential"])
                daemon = Daemon(words[0], f"{host}-{words[0]}", folder,
                                ["--free-min", "16M"] if words[0] == "gfs-chunkserver" else [], data)
                daemon.listen = options.pop("--listen")
                daemon.args += [word for option in options.items() for word in option]
                daemons.append(daemon.start())
            else:
                done = subprocess.run(["sh", "-c", command], cwd=folder, capture_output=True, text=True,
                                      timeout=60 * SLOW)
                assert done.returncode == 0, f"{command}: {done.stderr}"
        assert len(daemons) == 4
        assert done.stdout.count("up") >= 1
    finally:
        for daemon in daemons:
            daemon.kill()
