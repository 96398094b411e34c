"""Today's programs on data directories that the earlier releases left."""

import json
import os
import shutil
import subprocess
import time

import pytest

import kept
import kept_s3
import kept_secure
from cluster import random_bytes
from daemon import BIN
from masters import GroupCluster
from released import FIRST, FORMAT, FORMAT_2, FORMAT_3, LATER, RELEASES, unpack
from waiting import SLOW, wait_until


@pytest.mark.parametrize("release, name", [(release, name) for release in RELEASES
                                           for name in kept.kinds(release)])
@pytest.mark.usefixtures("no_credentials")
def test_everything_is_there_and_goes_on(folder, release, name):
    unpack(release, "data.tar.xz", folder)
    with open(os.path.join(folder, "seen.json")) as file:
        before = json.load(file)
    cluster = kept.new_cluster(name, folder)
    try:
        for daemon in cluster.daemons():
            if daemon.program == "gfs-master":  # its trash is as old as the release
                daemon.args += ["--trash-s", str(365 * 86400)]
        kept.start(cluster, name)
        assert kept.seen(cluster, release) == before[name]
        wait_until(lambda: cluster.ctl("fsck", "/").code == 0, "all is well", 60)
        if name == "single" and release in FORMAT_2:
            kept_s3.check(cluster, before["s3"])
        data = random_bytes(200_000)
        cluster.put_bytes(data, "/new")
        cluster.ok("append", "--lines", "/records", stdin=b"one more\n")
        age_s = time.time() - os.path.getmtime(os.path.join(folder, "seen.json"))
        if release != FIRST and age_s < 364 * 86400:  # no trash is kept longer
            cluster.ok("undelete", "/docs/1")
            assert cluster.get_bytes("/docs/1") == kept.text_of(1)
        if isinstance(cluster, GroupCluster):
            cluster.wait_leader().kill()
            cluster.wait_leader()
        else:
            cluster.master.restart()
        assert cluster.get_bytes("/new") == data
        assert cluster.ok("cat", "--records", "/records").lines == [*kept.RECORDS, "one more"]
        wrong = cluster.finish()
    finally:
        cluster.kill_all()
    assert not wrong, wrong


@pytest.mark.parametrize("release", LATER)
def test_a_backup_is_restored(folder, release):
    unpack(release, "data.tar.xz", folder)
    with open(os.path.join(folder, "seen.json")) as file:
        before = json.load(file)
    cluster = kept.new_cluster("single", folder)
    shutil.rmtree(cluster.master.data)
    subprocess.run([os.path.join(BIN, "gfs-master"), "--data", cluster.master.data, "--restore",
                    os.path.join(folder, "backup")], check=True, timeout=30 * SLOW)
    try:
        kept.start(cluster, "single")
        assert kept.seen(cluster, release) == before["single"]
        wrong = cluster.finish()
    finally:
        cluster.kill_all()
    assert not wrong, wrong


@pytest.mark.parametrize("release", FORMAT_3)
def test_machines_start_and_their_archive_is_restored(folder, release):
    before = kept_secure.unpack(release, folder)
    with kept_secure.running(folder) as machines:
        assert machines.seen() == before
        machines.ok("mirror", "--archive", "--passphrase-file", "passphrase", "gfs:/", "archive")
        wait_until(lambda: not machines.json("upgrade")["obstacle"], "it may be finished")
        assert machines.json("upgrade", "finish")["format"] == FORMAT
        assert machines.seen()["files"] == before["files"]
        unpack(release, "secure.tar.xz", os.path.join(folder, "again"))
        machines.ok("mirror", "--archive", "again/archive", "gfs:/restored")
        assert machines.files("/restored") == before["files"]


@pytest.mark.parametrize("daemon, path, text", [
    ("gfs-master", "master/STAMP", f"format={FORMAT + 1}\nrole=master\n"),
    ("gfs-chunkserver", "server0/STAMP", "format=2\nrole=chunkserver\n"),
    ("gfs-chunkserver", "server0/store/FORMAT", "gfs-store 2\n"),
])
def test_a_later_format_is_refused_and_left_as_it_is(folder, daemon, path, text):
    """What a downgrade meets, once a format has moved."""
    unpack(RELEASES[-1], "data.tar.xz", folder)
    path = os.path.join(folder, "single", path)
    with open(path, "w") as file:
        file.write(text)
    data = os.path.join(folder, "single", "master" if daemon == "gfs-master" else "server0")
    more = [] if daemon == "gfs-master" else ["--master", "127.0.0.1:1"]
    done = subprocess.run([os.path.join(BIN, daemon), "--data", data, "--listen", "127.0.0.1:0",
                           *more], capture_output=True, text=True, timeout=30 * SLOW)
    assert done.returncode == 1 and done.stdout == ""
    assert "another release" in done.stderr and data in done.stderr, done.stderr
    with open(path) as file:
        assert file.read() == text
