"""The first links and attributes, on the data of earlier releases and beside their masters.

`make test-upgrade` builds the releases into BUILD/releases.
"""

import glob
import json
import os
import shutil
import stat
import struct
import subprocess

import pytest

import kept
import test_format
import wire
from authority import Authority, credentials
from cluster import Cluster
from daemon import BIN, Daemon
from gateways import error_of
from masters import new_addr
from released import FORMAT_1, unpack
from session_wire import message
from test_rebuild import lose_master, rebuild, wait_told
from test_rolling_upgrade import built, running
from waiting import SLOW, wait_until

OLD = "5c86678"  # the last release that reads only format 1
LOG_BLOCK_BYTES, LOG_HEAD_BYTES = 32768, 7  # of LevelDB
NLINK, RDEV = 81, 83  # fields of Attr
LONG_TRASH = ["--trash-s", str(365 * 86400)]
VALUE = b"v" * 40_000  # its journal entry spans two blocks


class Client(test_format.Client):
    def attr(self, path):
        err, reply = self.ask("LOOKUP", message(path))
        assert err in ("OK", "NOT_FOUND"), (path, err, reply)
        return wire.fields(wire.fields(reply)[1]) if err == "OK" else {}

    def done(self):
        """Which of FIRST_RECORDS have happened, each as a whole."""
        link, original = self.attr(b"/link"), self.attr(b"/before/1")
        assert original[NLINK] == 1 + bool(link) and link in ({}, original)
        err, reply = self.ask("GETXATTR", message(0, b"/before/1", b"user.big"))
        assert err == "NO_ATTR" or VALUE in reply, err
        symlink, device = self.attr(b"/symlink"), self.attr(b"/device")
        assert not symlink or self.ok("READLINK", message(0, b"/symlink"))[2] == b"before/1"
        assert not device or device[RDEV] == 259
        return [bool(link), bool(symlink), err == "OK", bool(self.attr(b"/fifo")), bool(device),
                bool(self.attr(b"/socket"))]


FIRST_RECORDS = [("LINK", message(0, b"/before/1", 0, b"/link")),
                 ("MKNOD", message(0, b"/symlink", stat.S_IFLNK, 0o777, 0, b"before/1")),
                 ("SETXATTR", message(0, b"/before/1", message(b"user.big", VALUE))),
                 ("MKNOD", message(0, b"/fifo", stat.S_IFIFO, 0o644)),
                 ("MKNOD", message(0, b"/device", stat.S_IFCHR, 0o644, 259)),
                 ("MKNOD", message(0, b"/socket", stat.S_IFSOCK, 0o644))]
ALL_DONE = [True] * len(FIRST_RECORDS)


def write_first_records(master):
    client = Client(master)
    for name, request in FIRST_RECORDS:
        client.ok(name, request)


def add_original(cluster):
    cluster.ok("mkdir", "/before")
    cluster.put_bytes(b"0", "/before/1")


def refusal(release, *args):
    """What the release's master says when it does not start."""
    done = subprocess.run([built(release, "bin", "gfs-master"), *args], capture_output=True,
                          text=True, timeout=60 * SLOW, check=False)
    assert done.returncode == 1, done.stderr
    return done.stderr


def restart(master, programs):
    master.terminate()
    master.bin = programs
    master.start()


@pytest.mark.parametrize("release, name", [(release, name) for release in FORMAT_1
                                           for name in kept.kinds(release)])
def test_released_data_gets_its_first_new_records(folder, release, name):
    unpack(release, "data.tar.xz", folder)
    with open(os.path.join(folder, "seen.json")) as file:
        before = json.load(file)[name]
    cluster = kept.new_cluster(name, folder)
    try:
        kept.start(cluster, name)
        assert kept.seen(cluster, release) == before
        assert cluster.ok("masters", "format").text == "1\n"
        leader = cluster.wait_leader() if name == "group" else cluster.master
        write_first_records(leader)
        leader.restart()
        leader = cluster.wait_leader() if name == "group" else cluster.master
        assert Client(leader).done() == ALL_DONE
        assert cluster.json("masters", "format") == {"format": 2}
        cluster.ok("rm", "--now", "/link", "/symlink", "/fifo", "/device", "/socket")
        assert kept.seen(cluster, release) == before
        wrong = cluster.finish()
    finally:
        cluster.kill_all()
    assert not wrong, wrong


def log_cuts(path):
    """Where kill -9 can leave a LevelDB log: at the end of each fragment, and inside it."""
    with open(path, "rb") as file:
        data = file.read()
    at, cuts = 0, [0]
    while at + LOG_HEAD_BYTES <= len(data):
        room = LOG_BLOCK_BYTES - at % LOG_BLOCK_BYTES
        if room < LOG_HEAD_BYTES:
            at += room
            continue
        size = LOG_HEAD_BYTES + struct.unpack_from("<H", data, at + 4)[0]
        cuts += [at + size // 2, at + size]
        at += size
    return cuts


@pytest.mark.parametrize("release", FORMAT_1)
def test_a_crash_after_any_part_of_the_journal(folder, release):
    """The format is 2 exactly if there is a new record, and until then the last release starts."""
    unpack(release, "data.tar.xz", folder)
    first = Daemon("gfs-master", "master", os.path.join(folder, "single"), LONG_TRASH)
    try:
        client = Client(first.start())
        original = client.attr(b"/before/1")
        assert client.ask("LINK", message(0, b"/docs", 0, b"/refused"))[0] == "PERM"
        assert client.ask("LINK", message(0, b"/before/1", 0, b"/before/0"))[0] == "EXISTS"
        assert client.format() == 1
        write_first_records(first)
    finally:
        first.kill()
    log = max(glob.glob(os.path.join(first.data, "meta", "*.log")))
    counts = []
    for cut in log_cuts(log):
        master = Daemon("gfs-master", f"cut{cut}", folder, LONG_TRASH)
        shutil.copytree(first.data, master.data)
        os.truncate(os.path.join(master.data, "meta", os.path.basename(log)), cut)
        try:
            client = Client(master.start())
            done = client.done()
            counts.append(sum(done))
            assert done == sorted(done, reverse=True) and client.format() == 1 + any(done), cut
            if any(done):
                master.kill()
                assert "format 2" in refusal(OLD, "--data", master.data, "--listen", "127.0.0.1:0")
            else:
                restart(master, built(OLD, "bin"))
                assert Client(master).attr(b"/before/1")[1] == original[1]
        finally:
            master.kill()
        shutil.rmtree(master.data)
    assert counts == sorted(counts) and set(counts) == set(range(len(FIRST_RECORDS) + 1))


@pytest.fixture
def upgraded(folder):
    """A cluster that runs this release and still has format 1."""
    with running(folder, OLD, servers=3, group=False) as cluster:
        for daemon in cluster.daemons():
            restart(daemon, BIN)
        cluster.wait_servers_up(3)
        yield cluster


def test_backups_and_rebuilds_carry_the_format(upgraded, folder):
    cluster = upgraded
    add_original(cluster)
    for number in (1, 2):
        backup, data = (os.path.join(folder, f"{name}{number}") for name in ("backup", "data"))
        with open(backup, "wb") as file:
            file.write(cluster.ok("backup", "-").out)
        subprocess.run([os.path.join(BIN, "gfs-master"), "--data", data, "--restore", backup],
                       check=True, timeout=60 * SLOW)
        restored = Daemon("gfs-master", f"restored{number}", folder, [], data)
        try:
            assert Client(restored.start()).format() == number
        finally:
            restored.kill()
        wait_told(cluster)
        lose_master(cluster)
        rebuild(cluster)
        assert Client(cluster.master).format() == number
        if number == 1:
            write_first_records(cluster.master)
    assert Client(cluster.master).done() == ALL_DONE
    assert "format 2" in refusal(OLD, "--data", data + "old", "--restore", backup)
    for release in FORMAT_1:
        assert "format 2" in refusal(release, "--data", data, "--listen", "127.0.0.1:0")


def expect_unsupported(group, words):
    """Other changes go on."""
    client = Client(group.wait_leader())
    for name, request in FIRST_RECORDS + [("SESSION_OPEN", message(os.urandom(16), b"test"))]:
        err, detail = client.ask(name, request)
        assert err == "UNSUPPORTED" and words in detail, (name, err, detail)
    assert client.format() == 1 and not any(client.done())
    group.ok("touch", "/plain")


def upgrade_all_but_the_first(group):
    old, *others = group.masters
    for master in others:
        restart(master, BIN)
        group.wait_whole()
    if group.wait_leader() is old:
        group.ok("masters", "transfer", others[0].addr)
    wait_until(lambda: group.leader() in others, "a new master leads", 30)
    return old, others


def test_a_group_waits_for_its_last_old_master(folder):
    with running(folder, OLD, servers=3) as group:
        add_original(group)
        old, others = upgrade_all_but_the_first(group)
        group.wait_whole()
        wait_until(lambda: "runs an older" in Client(group.wait_leader()).ask(*FIRST_RECORDS[0])[1],
                   "the leader has heard the old master", 30)
        expect_unsupported(group, f"master {old.addr} runs an older release")
        old.terminate()
        for master in others:
            master.restart()
        wait_until(lambda: old.addr in Client(group.wait_leader()).ask(*FIRST_RECORDS[0])[1],
                   "the two have met", 30)
        expect_unsupported(group, f"master {old.addr} is down")

        restart(old, BIN)
        wait_until(lambda: Client(group.wait_leader()).ask(*FIRST_RECORDS[0])[0] == "OK",
                   "the first link", 30)
        for master in group.masters:
            def is_stamped(master=master):
                with open(os.path.join(master.data, "STAMP")) as file:
                    return file.readline() == "format=2\n"
            wait_until(is_stamped, "the format in STAMP", 30)

        old.terminate()
        assert "has format 2" in refusal(OLD, "--data", old.data, "--listen", old.addr)
        old.start()
        late = group.new_master(new_addr(), ["--join", others[0].addr])
        late.bin = built(OLD, "bin")
        late.start()
        assert "has format 2" in group.fails("masters", "add", late.addr).err
        assert len(group.wait_list(others[0])) == 3


def test_a_member_that_is_down_does_not_block_and_cannot_come_back_old(folder):
    with running(folder, OLD, servers=3) as group:
        for master in group.masters:
            restart(master, BIN)
            group.wait_whole()
        add_original(group)
        absent = group.follower()
        absent_id = struct.pack("<Q", int(next(master["id"] for master in group.wait_list()
                                               if master["addr"] == absent.addr), 16))
        wait_until(lambda: absent_id in group.ok("backup", "-").out, "it is recorded as new", 30)
        absent.terminate()
        others = [master for master in group.masters if master is not absent]
        for master in others:
            master.kill()
        for master in others:
            master.start()
        write_first_records(group.wait_leader())

        absent.bin = built(OLD, "bin")
        absent.start()
        wait_until(lambda: "cannot read; upgrade it" in absent.log(1000), "the reason", 60)
        assert "upgrade it" in next(master["state"] for master in group.wait_list(others[0])
                                    if master["addr"] == absent.addr)
        restart(absent, BIN)
        group.wait_whole()
        group.ok("masters", "transfer", absent.addr)
        assert Client(absent).done() == ALL_DONE


def test_the_old_gfsctl_sees_new_file_types(cluster, folder, monkeypatch):
    add_original(cluster)
    write_first_records(cluster.master)
    monkeypatch.setattr("cluster.BIN", built(OLD, "bin"))
    names = ["device", "fifo", "socket", "symlink"]
    assert cluster.ok("ls", "/").lines == sorted(names + ["before", "link"])
    assert cluster.get_bytes("/link") == b"0"
    assert cluster.json("stat", "/link")["inode"] == cluster.json("stat", "/before/1")["inode"]
    assert cluster.ok("ls", "-l", "/symlink").text.startswith("l")
    for name in names:
        assert cluster.ok("stat", f"/{name}").text
        assert cluster.fails("cat", f"/{name}").out == b""
        cluster.fails("append", f"/{name}", stdin=b"data")
        cluster.ok("mv", f"/{name}", f"/before/{name}")
        cluster.ok("rm", f"/before/{name}")
    cluster.ok("fsck", "/")


def test_old_daemons_refuse_a_credential_that_acts_for_callers(folder, monkeypatch):
    authority = Authority(os.path.join(folder, "authority"))
    mount = authority.issue("gateway", "web", "--caller-uids", "1-9", "--directory", "/home")
    cluster = Cluster(os.path.join(folder, "old"), servers=0, **credentials(authority))
    cluster.master.bin = built(OLD, "bin")
    monkeypatch.setenv("GFS_CREDENTIAL", mount)
    try:
        cluster.master.start()
        assert "its subject needs" in cluster.fails("ls", "/").err
    finally:
        cluster.kill_all()
    done = subprocess.run([built(OLD, "bin", "gfsctl"), "security", "renew", authority.path],
                          capture_output=True, check=False)
    assert done.returncode == 1


def test_no_older_daemon_takes_a_limited_key_for_a_full_one(folder, make_site):
    with running(folder, "fe6a8277", servers=0, group=False) as cluster:
        site = make_site(cluster).start()
        old = site.add_gateway()
        restart(old, built("fe6a8277", "bin"))
        assert "release" in cluster.fails("s3", "key", "add", "ann", "--read-only").err
        assert len(cluster.json("s3", "key", "ls")) == 1
        assert site.gateway.send(site.key, "GET", "/")[0] == 200
        sts = site.gateway.client(site.key, service="sts")
        assert error_of(sts.get_session_token) == (501, "NotImplemented")

        restart(cluster.master, BIN)
        cluster.ok("upgrade", "finish")  # the master cannot know of an idle gateway
        limited = site.add_key("ann", "--read-only")
        # After the finish, the master gives it no key at all.
        assert [old.send(key, "GET", "/")[0] for key in (site.key, limited)] == [500, 500]
        assert site.gateway.send(limited, "GET", "/")[0] == 200
        cluster.master.terminate()
        assert "format" in refusal("fe6a8277", "--data", cluster.master.data,
                                   "--listen", "127.0.0.1:0")
        cluster.master.start()
        site.finish()  # without a master, a gateway waits for its health check to time out
