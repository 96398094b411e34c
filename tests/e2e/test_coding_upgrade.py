"""Erasure coding on the data of earlier releases, and beside their programs.

`make test-upgrade` builds the releases into BUILD/releases.
"""

import json
import os
import subprocess

import pytest

import coding
import kept
from cluster import MIB, random_bytes
from coding import DIR, coded, keep_layouts, put_coded, set_code, wait_coded  # noqa: F401
from daemon import BIN
from masters import wait_refusal
from released import FIRST, FORMAT, FORMAT_3, FORMAT_4, RELEASES, unpack
from test_coded_recovery import overwrite
from test_format_upgrade import LONG_TRASH, refusal, restart, upgrade_all_but_the_first
from test_rolling_upgrade import built, running
from waiting import SLOW, wait_until

OLD = "fe6a8277"  # the last release without erasure coding
DATA = random_bytes(2 * MIB + 100_000)
TOO_OLD = "erasure-coded, and this client is too old"


def separate_machines(cluster):
    for index, server in enumerate(cluster.servers):
        server.args += ["--host", f"machine{index}"]
        server.restart()
    cluster.wait_servers_up(len(cluster.servers))


def format_of(cluster):
    return cluster.json("masters", "format")["format"]


@pytest.mark.parametrize("release, name", [(release, name) for release in RELEASES
                                           for name in kept.kinds(release)])
def test_released_data_is_coded_and_decoded(folder, release, name):
    unpack(release, "data.tar.xz", folder)
    with open(os.path.join(folder, "seen.json")) as file:
        before = json.load(file)[name]
    cluster = kept.new_cluster(name, folder)
    try:
        masters = [daemon for daemon in cluster.daemons() if daemon.program == "gfs-master"]
        for master in masters:
            master.args += LONG_TRASH + coding.MASTER_OPTIONS
        kept.start(cluster, name)
        separate_machines(cluster)
        assert format_of(cluster) == 4 if release in FORMAT_4 else format_of(cluster) < 3
        cluster.ok("upgrade", "finish")
        # A chunk that only a read-only snapshot has keeps its layout, like one in the trash.
        paths = [path for path, known in before["files"].items()
                 if known[0] == "file" and "/.snapshots/" not in path]
        for code in ("2+1", "none"):
            set_code(cluster, code, "/")
            for path in paths:
                wait_coded(cluster, path, code)
            for master in masters:
                master.restart()
            assert format_of(cluster) == FORMAT
            after = kept.seen(cluster, release)
            assert {**after, "policy": ""} == {**before, "policy": ""}
        wrong = cluster.finish()
    finally:
        cluster.kill_all()
    assert not wrong, wrong
    if name == "single":
        assert "format" in refusal(release, "--data", masters[0].data, "--listen", "127.0.0.1:0")


def test_coding_waits_for_the_last_old_daemon(folder):
    with running(folder, OLD, servers=3) as group:
        group.put_bytes(DATA, "/file")
        old, _ = upgrade_all_but_the_first(group)
        separate_machines(group)
        wanted = ("upgrade", "finish")
        assert {master["addr"]: master["version"] for master in group.json("masters")}[
            old.addr] == "0.1.0"
        wait_refusal(group, f"master {old.addr} runs an older release", *wanted)
        restart(old, BIN)
        for server in group.servers[1:]:
            restart(server, BIN)
        group.wait_servers_up(3)
        wait_refusal(group, f"chunkserver {group.servers[0].addr} runs an older release", *wanted)
        assert format_of(group) < 3
        restart(group.servers[0], BIN)
        group.wait_servers_up(3)
        assert "gfsctl upgrade finish" in group.fails("policy", "set", "/", "code=2+1").err
        group.ok(*wanted)
        group.ok("masters", "transfer")
        group.wait_servers_up(3)
        group.ok("set", "code_retry_leases", "0")  # or a new leader waits for retries
        group.ok("policy", "set", "/", "code=2+1")
        wait_coded(group, "/file", "2+1")
        assert format_of(group) == FORMAT

        restart(group.servers[0], built(OLD, "bin"))  # it serves its part like any replica
        group.wait_servers_up(3)
        group.servers[1].kill()
        assert group.get_bytes("/file") == DATA

        def is_stamped():
            with open(os.path.join(old.data, "STAMP")) as file:
                return file.readline() == f"format={FORMAT}\n"
        wait_until(is_stamped, "the format in STAMP", 30)
        old.terminate()
        assert f"format {FORMAT}" in refusal(OLD, "--data", old.data, "--listen", old.addr)


@pytest.mark.parametrize("release", [each for each in RELEASES if each not in FORMAT_3])
def test_an_old_client_is_refused_only_the_data_of_coded_files(coded, release):  # noqa: F811
    def old(*args, stdin=b""):
        argv = [built(release, "bin", "gfsctl"), "--master", coded.master.addr, *args]
        return subprocess.run(argv, input=stdin, capture_output=True, timeout=20 * SLOW,
                              check=False)

    def ok(*args, stdin=b""):
        done = old(*args, stdin=stdin)
        assert done.returncode == 0, (args, done.stderr)
        return done.stdout

    files = {f"{DIR}/{name}": DATA for name in ("parts", "overlay")}
    for path in files:
        ok("put", "--chunk-size", "1M", "-", path, stdin=DATA)
        wait_coded(coded, path)
    keep_layouts(coded)
    files[f"{DIR}/overlay"] = overwrite(coded, f"{DIR}/overlay", DATA, 70_000)
    for path, data in files.items():
        for args in (("cat", path), ("get", path, "-"), ("append", path)):
            done = old(*args, stdin=b"a record")
            assert (done.returncode, done.stdout) == (1, b""), (args, done.stderr)
            assert TOO_OLD in done.stderr.decode(), (args, done.stderr)
        assert coded.get_bytes(path) == data

    assert str(len(DATA)).encode() in ok("--json", "ls", DIR)
    ok("snapshot", DIR, "/copy")
    ok("mv", "/copy/parts", "/moved")
    ok("truncate", "100000", f"{DIR}/parts")
    assert coded.get_bytes(f"{DIR}/parts") == DATA[:100_000]
    ok("rm", f"{DIR}/overlay")
    ok("put", "-", "/plain", stdin=DATA)
    assert ok("cat", "/plain") == DATA
    ok("df")
    ok("servers")
    if release != FIRST:
        ok("fsck", "/")
        ok("policy", "get", DIR)
    wait_coded(coded, "/moved", "none")
    assert ok("cat", "/moved") == DATA
