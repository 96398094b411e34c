"""From each earlier release to this one, program by program, while clients of both are at work.

`make test-upgrade` builds the releases into BUILD/releases.
"""

import contextlib
import glob
import itertools
import json
import os
import random
import re
import signal
import subprocess
import threading

import pytest

import kept
import mounts
import released
import test_tree_metadata as trees
from authority import Authority, credentials
from daemon import BIN, BUILD, ROOT
from hosts import Switch
from machine_rig import ForegroundMachine, machines_on
from machine_site import TOKEN, Site
from masters import GroupCluster
from pairs import two_sides
from procedures import blocks
from released import FIRST, FORMAT_1, FORMAT_3, FORMAT_4, LATER, RELEASES
from waiting import SLOW, wait_until

ROLES = ("masters", "chunkservers", "clients")
KEPT_FILES = 30


def built(release, *path):
    return os.path.join(BUILD, "releases", release, "build", *path)


class Clients:
    """They put, read back and append all the time; what fails is the test's failure."""

    def __init__(self, cluster, programs):
        self.cluster = cluster
        self.programs = programs
        self.random = random.Random(7)
        self.files = {}
        self.lines = []
        self.wrong = []
        self.rounds = 0
        self.is_over = False
        self.may_work = threading.Event()
        self.may_work.set()
        cluster.ok("touch", "/events")
        self.producer = self.begin_appends()
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def argv(self, *args):
        return [os.path.join(self.programs, "gfsctl"), "--master", self.cluster.master.addr, *args]

    def begin_appends(self):
        return subprocess.Popen(self.argv("append", "--lines", "/events"), stdin=subprocess.PIPE,
                                stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)

    def end_appends(self):
        err = self.producer.communicate(timeout=60 * SLOW)[1]
        if self.producer.returncode != 0:
            self.wrong.append(err.decode())

    def call(self, *args, stdin=b""):
        done = subprocess.run(self.argv(*args), input=stdin, capture_output=True, timeout=60 * SLOW)
        if done.returncode != 0:
            self.wrong.append(f"{args}: {done.stderr.decode()}")
        return done.stdout

    def append(self):
        line = f"line {len(self.lines)}"
        self.producer.stdin.write(line.encode() + b"\n")
        self.producer.stdin.flush()
        self.lines.append(line)

    def one_round(self):
        path = f"/f{self.rounds % KEPT_FILES}"
        data = self.random.randbytes(self.random.choice((100, 5000, 300_000)))
        self.append()
        self.call("put", "--force", "-", path, stdin=data)
        self.files[path] = data
        self.append()
        path = self.random.choice(list(self.files))
        if self.call("get", path, "-") != self.files[path]:
            self.wrong.append(f"{path} has other bytes")

    def run(self):
        while not self.is_over and not self.wrong:
            self.may_work.wait()
            try:
                self.one_round()
            except (OSError, subprocess.SubprocessError) as error:
                self.wrong.append(repr(error))
            self.rounds += 1

    def work(self, rounds=5):
        until = self.rounds + rounds
        wait_until(lambda: self.rounds >= until or self.wrong, "clients go on", 60)
        assert not self.wrong, self.wrong

    def wait_for_followers(self):
        """Under steady changes a follower is nearly always an entry behind."""
        self.may_work.clear()
        try:
            self.cluster.wait_whole()
        finally:
            self.may_work.set()

    def change_to(self, programs):
        """The one that appends has been there all the time until now."""
        self.stop()
        self.programs = programs
        self.is_over = False
        self.producer = self.begin_appends()
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def stop(self):
        self.is_over = True
        self.thread.join()
        self.end_appends()
        assert not self.wrong, self.wrong


def change(cluster, clients, role, programs):
    """One after the other, the master that leads last."""
    if role == "clients":
        clients.change_to(programs)
    elif role == "masters" and not isinstance(cluster, GroupCluster):
        cluster.master.terminate()
        cluster.master.bin = programs
        cluster.master.start()
        cluster.wait_servers_up(len(cluster.servers))
        cluster.ok("set", "repair_grace_s", "0")  # the first release starts without that option
        clients.work()
    elif role == "masters":
        leader = cluster.wait_leader()
        for master in sorted(cluster.masters, key=lambda master: master is leader):
            master.terminate()
            master.bin = programs
            master.start()
            clients.wait_for_followers()
            clients.work()
    else:
        for server in cluster.servers:
            server.terminate()
            server.bin = programs
            server.start()
            cluster.wait_servers_up(len(cluster.servers))
            clients.work()
            if all(daemon.bin != built(FIRST, "bin") for daemon in cluster.daemons()):  # no repair
                wait_until(lambda: cluster.json("df")["under_replicated_chunks"] == 0,
                           "all at their goal", 60)


@contextlib.contextmanager
def running(folder, release, servers=4, group=True, master_options=(), server_options=()):
    """A cluster of a release's daemons: a group of masters, if the release has groups."""
    if group and release != FIRST:
        cluster = GroupCluster(os.path.join(folder, "group"), server_options=server_options,
                               master_options=[*master_options, *kept.REPAIRS])
    else:
        cluster = kept.released_cluster(release, "single", folder)
    try:
        for master in cluster.daemons():
            master.bin = built(release, "bin")
        cluster.master.start()
        for _ in range(servers):
            cluster.add_server(start=False).bin = built(release, "bin")
            cluster.servers[-1].start()
        cluster.wait_servers_up(servers)
        yield cluster
        wrong = cluster.finish()
    finally:
        cluster.kill_all()
    assert not wrong, wrong


def check(cluster, clients):
    clients.stop()
    for path, data in clients.files.items():
        assert cluster.get_bytes(path) == data, path
    assert cluster.ok("cat", "--records", "/events").lines == clients.lines
    wait_until(lambda: cluster.ctl("fsck", "/").code == 0, "all is well", 60)


def upgrade(cluster, release, order, and_back=False):
    clients = Clients(cluster, built(release, "bin"))
    try:
        clients.work()
        for programs in [BIN, built(release, "bin"), BIN] if and_back else [BIN]:
            for role in order:
                change(cluster, clients, role, programs)
        check(cluster, clients)
    finally:
        clients.is_over = True


@pytest.mark.parametrize("order", itertools.permutations(ROLES), ids="-".join)
@pytest.mark.parametrize("release", RELEASES)
def test_any_order(folder, release, order):
    """One order also goes back to the release, and forward again: no format has moved."""
    with running(folder, release) as cluster:
        upgrade(cluster, release, order, release in LATER and order == ROLES[::-1])


@pytest.mark.parametrize("order", [ROLES, ROLES[::-1]], ids="-".join)
@pytest.mark.parametrize("release", LATER)
def test_with_credentials_encryption_and_segments(folder, monkeypatch, release, order):
    """The release issues the credentials."""
    monkeypatch.setattr("authority.GFSCTL", built(release, "bin", "gfsctl"))
    authority = Authority(os.path.join(folder, "authority"))
    monkeypatch.setenv("GFS_CREDENTIAL", authority.user("ann", "--groups", "admin"))
    options = {name: given + kept.KEY for name, given in credentials(authority).items()}
    options["server_options"] += ["--data-log", "segment"]
    with running(folder, release, **options) as cluster:
        upgrade(cluster, release, order, release in LATER and order == ROLES)


@pytest.mark.parametrize("release", LATER)
def test_masters_of_two_releases_take_turns_as_leader(folder, release):
    """None takes the metadata for outdated, and a file stays in the trash."""
    with running(folder, release) as cluster:
        clients = Clients(cluster, BIN)
        try:
            change(cluster, clients, "chunkservers", BIN)
            old, *new = cluster.masters
            for master in new:
                master.terminate()
                master.bin = BIN
                master.start()
                clients.wait_for_followers()
            turns = [new[0], old, new[1], old, new[0]]
            for turn, master in enumerate(turns):
                if cluster.wait_leader() is not master:
                    cluster.ok("masters", "transfer", master.addr)
                clients.work()
                cluster.put_bytes(b"%d" % turn, f"/removed{turn}")
                cluster.ok("rm", f"/removed{turn}")
            for turn in range(len(turns)):
                cluster.ok("undelete", f"/removed{turn}")
                assert cluster.get_bytes(f"/removed{turn}") == b"%d" % turn
            check(cluster, clients)
        finally:
            clients.is_over = True


@pytest.mark.parametrize("release", LATER)
def test_a_single_master_goes_forward_back_and_forward(folder, release):
    with running(folder, release, group=False) as cluster:
        upgrade(cluster, release, ROLES, and_back=True)


@pytest.mark.root
@pytest.mark.fuse
@pytest.mark.parametrize("release", FORMAT_3)
def test_the_guide_upgrades_machines(folder, release):
    """In the foreground a machine's mount would end with its daemons, so each has its own."""
    signal.alarm(600 * SLOW)
    each, finish = blocks("guide/running.md", "Upgrading")
    apt, mount, status = each.splitlines()
    assert apt.startswith("apt install")
    with machines_on(Switch(), folder, ForegroundMachine) as add, contextlib.ExitStack() as stack:
        site = Site(add, 3)
        first = site.nodes[0]

        def install(node, programs):
            node.bin = programs
            site.type("gfsctl join --install", node)
            site.wait_until_healthy()

        for node in site.nodes:
            node.bin = built(release, "bin")
            start = "init --install" if node is first else "join --install TOKEN"
            banner = site.type(f"gfsctl {start} --s3 127.0.0.1:7490 /srv/disk1", node)
            site.token = site.token or TOKEN.search(banner)[1]
        site.wait_until_healthy()
        first.run("echo kept | gfsctl put - /file; mkdir backups; gfsctl backup backups")
        files = {}
        for node in site.nodes:
            node.run("mkdir /mnt/gfs; gfs-mount /mnt/gfs")
            stack.callback(node.run, "umount -l /mnt/gfs")
            files[node] = stack.enter_context(open(node.folder / "mnt/gfs" / node.ip, "wb", 0))
        install(first, BIN)
        assert "older" in first.attempt(finish).stderr
        install(first, built(release, "bin"))

        leader = re.search(r"leader ([\d.]+)", first.run("gfsctl status"))[1]
        for node in sorted(site.nodes, key=lambda node: node.ip == leader):
            install(node, BIN)
            report = node.run(f"{mount}\n{status}")
            files[node].write(b"still open")
            os.fsync(files[node].fileno())
        assert "next: gfsctl upgrade finish" in report
        first.run(finish)
        report = first.run(status)
        assert "upgrade" not in report and report.count(f"version {released.VERSION};") == 4
        for node in site.nodes:
            assert first.run(f"gfsctl cat /file /{node.ip}") == "kept\nstill open"


@pytest.fixture
def of_the_release(folder, release):
    with running(folder, release, servers=3, group=False) as cluster:
        yield cluster


@pytest.mark.parametrize("is_master_first", [False, True])
@pytest.mark.parametrize("release", FORMAT_3)
def test_gateways_of_both_releases_serve_a_versioned_bucket(of_the_release, release, make_site,
                                                            is_master_first):
    cluster, old = of_the_release, built(release, "bin")
    site = make_site(cluster).start()
    older = site.add_gateway()
    older.bin = old
    older.restart()
    clients = [each.client(site.key) for each in (older, site.gateway)]
    name, bodies = {"Bucket": "box", "Key": "dir/k"}, {}
    clients[0].create_bucket(Bucket="box")
    clients[0].put_bucket_versioning(Bucket="box", VersioningConfiguration={"Status": "Enabled"})
    roles = [[cluster.master], cluster.servers]
    for daemons in [[], *(roles if is_master_first else roles[::-1])]:
        for daemon in daemons:
            daemon.bin = BIN
            daemon.restart()
            cluster.wait_servers_up(3)
        for writer, reader in itertools.permutations(clients):
            writer.put_bucket_policy(Bucket="box", Policy=json.dumps({"Statement": {
                "Effect": "Deny", "Principal": {"AWS": "ann"}, "Action": "s3:PutObject",
                "Resource": "arn:aws:s3:::box/closed"}}))
            writer.delete_object(**name)
            body = b"%d" % len(bodies)
            bodies[writer.put_object(**name, Body=body)["VersionId"]] = body
            upload = {**name, "UploadId": writer.create_multipart_upload(**name)["UploadId"]}
            part = reader.upload_part_copy(**upload, PartNumber=1, CopySource="box/dir/k")
            done = writer.complete_multipart_upload(**upload, MultipartUpload={
                "Parts": [{"PartNumber": 1, "ETag": part["CopyPartResult"]["ETag"]}]})
            bodies[done["VersionId"]] = body
            assert {each["VersionId"]: reader.get_object(
                **name, VersionId=each["VersionId"])["Body"].read()
                for each in reader.list_object_versions(Bucket="box")["Versions"]} == bodies
    site.finish()


@pytest.mark.fuse
@pytest.mark.parametrize("release", FORMAT_3)
def test_mounts_of_both_releases_share_files_while_the_master_changes(of_the_release, release,
                                                                      make_mount, folder,
                                                                      monkeypatch):
    cluster, old = of_the_release, built(release, "bin")
    users = [make_mount(cluster), make_mount(cluster, "-o", f"async,cache_dir={folder}/cache")]
    monkeypatch.setattr(mounts, "MOUNT_BIN", old)
    users.append(make_mount(cluster))
    for turn, programs in enumerate((BIN, old, BIN)):
        cluster.master.bin = programs
        cluster.master.restart()
        cluster.wait_servers_up(3)
        for number, (writer, reader) in enumerate(itertools.permutations(users, 2)):
            name = f"d{turn}-{number}/f"
            os.mkdir(writer / os.path.dirname(name))
            wait_until(lambda: os.path.isdir(reader / os.path.dirname(name)), "it is there")
            mounts.write(writer / (name + ".new"), b"one")
            os.rename(writer / (name + ".new"), writer / name)
            assert mounts.read(reader / name) == b"one"
            with open(writer / name, "r+b", buffering=0) as file:
                file.write(b"two")
                os.fdatasync(file.fileno())
            assert mounts.read(reader / name) == b"two"
            with open(writer / name, "rb") as file:
                os.fsync(file.fileno())  # a downgraded master takes no replay


@pytest.mark.parametrize("release", [each for each in RELEASES if each not in FORMAT_3])
def test_status_of_released_daemons(folder, release):
    with running(folder, release) as cluster:
        wait_until(lambda: cluster.ctl("status").code == 0, "it is healthy")
        report = cluster.json("status")
        assert report["gateways"] is None and report["hints"][-1]["check"] == "older_master"
        cluster.fails("status", "clear")
        cluster.servers[0].kill()
        wait_until(lambda: "1 chunkserver down" in cluster.ctl("status").text, "it is reported")


@pytest.mark.parametrize("release", RELEASES)
def test_released_gfsctl_with_these_daemons(cluster, monkeypatch, release):
    monkeypatch.setattr("cluster.BIN", built(release, "bin"))
    released.check_commands(cluster, release)


@pytest.mark.parametrize("release", FORMAT_4)
def test_released_gfsctl_with_these_daemons_and_a_ca(monkeypatch, release):
    """It also runs the replication service."""
    monkeypatch.setattr("cluster.BIN", built(release, "bin"))
    with two_sides() as sides:
        released.check_ca_commands(sides, release, built(release, "bin"))


@pytest.mark.parametrize("release", RELEASES)
def test_this_gfsctl_with_released_daemons(folder, release):
    with running(folder, release, servers=3, group=False) as cluster:
        released.check_commands(cluster, release, without="snapshots rollback")
        if release in released.FORMAT_4:  # the master makes a rollback, so it is upgraded first
            assert "release" in cluster.fails("snapshots", "rollback", "/mirror", "first").err
            assert cluster.ok("ls", "/mirror").lines == ["b", "c"]


def test_listing_the_past_ends_on_a_master_without_history(folder):
    with running(folder, FIRST, servers=3, group=False) as cluster:
        cluster.ok("touch", *(f"/{number}" for number in range(1100)))
        done = subprocess.run([os.path.join(BIN, "gfsctl"), "--master", cluster.master.addr, "ls",
                               "--at", "1 second ago", "/"], capture_output=True, timeout=60 * SLOW)
        assert done.returncode != 0 and b"not supported" in done.stderr, done


@pytest.mark.parametrize("release", FORMAT_1[1:])
def test_tree_copies_to_released_daemons_warn_and_lose_no_data(folder, monkeypatch, release):
    with running(folder, release, servers=3, group=False) as cluster:
        monkeypatch.chdir(folder)
        trees.make_source()
        for copied in (10, 0):
            result = cluster.ctl("--json", "mirror", "source", "gfs:/t")
            assert (result.code, result.json()["files"], result.json()["failed"]) == (1, copied, 2)
            assert [result.err.count(text) for text in (
                "millisecond", "some hard links", "some extended attributes", "some ACLs",
                "left out: neither a file nor a directory", "\n")] == [1, 1, 1, 1, 2, 6], result
        assert cluster.ok("get", "-r", "/t", "back").err == ""
        before = trees.describe("source")
        assert {name: entry[3] for name, entry in trees.describe("back").items()} == {
            name: entry[3] for name, entry in before.items() if "fifo" not in name}
        assert cluster.ok("readlink", "/t/symlink").lines == ["plain"]
        assert "not supported" in cluster.fails("ln", "/t/plain", "/other").err


@pytest.mark.parametrize("release", LATER)
def test_released_gfsctl_and_this_one_share_trees(cluster, folder, monkeypatch, release):
    monkeypatch.chdir(folder)
    trees.make_source()
    for name in ("fifo", "fifo2"):
        os.remove(f"source/{name}")
    with monkeypatch.context() as old:
        old.setattr("cluster.BIN", built(release, "bin"))
        cluster.ok("mirror", "source", "gfs:/old")
    assert trees.mirror(cluster, "source", "gfs:/old") == 0
    trees.mirror(cluster, "source", "gfs:/new")
    monkeypatch.setattr("cluster.BIN", built(release, "bin"))
    cluster.ok("get", "-r", "/new", "back")
    assert [entry[3] for entry in trees.describe("back").values()] == [
        entry[3] for entry in trees.describe("source").values()]


@pytest.mark.parametrize("release", LATER)
def test_released_python_and_library_with_these_daemons(cluster, release):
    released.check_python(cluster, built(release, "..", "python"), built(release, "lib"), release)


@pytest.mark.parametrize("release", LATER)
def test_this_python_with_released_daemons(folder, release):
    with running(folder, release, servers=3, group=False) as cluster:
        released.check_python(cluster, os.path.join(ROOT, "python"), os.path.join(BUILD, "lib"),
                              release)


BEFORE_ARCHIVES = RELEASES[:3]


@pytest.mark.parametrize("release", LATER)
def test_released_gfsctl_linked_with_its_shared_library_runs_with_this_one(cluster, folder,
                                                                           monkeypatch, release):
    """gfsctl uses nearly every function and struct of the library."""
    objects = glob.glob(built(release, "obj", "client", "gfsctl", "**", "*.o"), recursive=True)
    needs = subprocess.check_output(["pkg-config", "--libs", "libssl", "libcrypto", "libisal",
                                     "libcjson", "libprotobuf-c", "libevent_core", "libsystemd"],
                                    text=True)
    # From 0.4.0 on it also calls private functions that look into the library's opaque structs.
    # Those must be of the same release as the shared library. Its own archive comes last, for
    # private helpers that no longer exist.
    private = built(release, "lib") if release in BEFORE_ARCHIVES else os.path.join(BUILD, "lib")
    if release not in BEFORE_ARCHIVES:  # only gfsctl makes the messages of archives and webhooks
        for own in ("archive.pb-c.o", "watch.pb-c.o"):
            objects += glob.glob(built(release, "proto", own))
    subprocess.run(["gcc", "-o", os.path.join(folder, "gfsctl"), *objects,
                    built(release, "lib", "libgfs.so"), os.path.join(private, "libgfs.a"),
                    "-Wl,--allow-multiple-definition", built(release, "lib", "libgfs.a"),
                    *needs.split(), "-ledit", "-lm"], check=True)
    monkeypatch.setenv("LD_LIBRARY_PATH", os.path.join(BUILD, "lib"))
    monkeypatch.setattr("cluster.BIN", folder)
    released.check_commands(cluster, release)


@pytest.mark.parametrize("release", RELEASES)
def test_they_are_two_releases(release):
    """Else the others say nothing."""
    for program in ("gfs-master", "gfs-chunkserver", "gfsctl"):
        with open(built(release, "bin", program), "rb") as old, \
                open(os.path.join(BIN, program), "rb") as new:
            assert old.read() != new.read(), program
