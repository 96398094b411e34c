"""A master's disk is full: changes wait, reads of other files and status commands continue."""

import os
import subprocess
import urllib.request

import pytest

from cluster import Cluster
from masters import GroupCluster, in_use, wait_refusal
from waiting import wait_until

pytestmark = pytest.mark.root
FULL = "disk is full"
PATIENT = ["--dead-missed", "1000"]  # a chunkserver that stalls stays up


def fill(disk):
    with open(os.path.join(disk, "filler"), "wb", buffering=0) as filler:
        with pytest.raises(OSError):
            while True:
                filler.write(bytes(1 << 20))


def free(disk):
    os.remove(os.path.join(disk, "filler"))


def prepare(cluster):
    cluster.ok("mkdir", "/d", "/old")
    cluster.put_bytes(b"a", "/a")
    cluster.put_bytes(b"f", "/old/f")


def begin_large_change(cluster):
    """Makes /d/x.../x...: more than the rest of the log's last page holds."""
    path = "/d" + ("/" + "x" * 200) * 19
    return cluster.popen("--timeout", "120", "mkdir", "-p", path, path.replace("x", "y"),
                         stderr=subprocess.PIPE)


def page(master, path):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://{master.http()}{path}", timeout=20) as reply:
        return reply.read().decode()


def status(cluster, command):
    """With this --timeout, any request of the command that waits for the journal fails the test."""
    return cluster.ok("--timeout", "600", command, timeout_s=25)


def check_reads(cluster):
    assert cluster.ok("cat", "/a").out == b"a"
    cluster.ok("stat", "/a")
    assert cluster.ok("ls", "/old").lines == ["f"]
    assert not cluster.exists("/missing")


def test_a_single_master(folder, small_disk):
    disk = small_disk("24m")
    cluster = Cluster(os.path.join(folder, "single"), servers=1,
                      master_options=["--goal", "1", "--http", "127.0.0.1:0", *PATIENT])
    cluster.master.data = os.path.join(disk, "master")
    try:
        prepare(cluster.start())
        fill(disk)
        change = begin_large_change(cluster)
        wait_until(lambda: "event=journal_stalled" in cluster.master.log(50), "the journal stalls")
        check_reads(cluster)
        for command in ("df", "servers", "events", "masters", "repair"):
            assert FULL in status(cluster, command).err, command
        assert "journal_stalled" in cluster.ok("events").text
        for command in ("options", "fsck", "whoami", "rollback", "rebuild", "orphans"):
            status(cluster, command)
        for path in ("/healthz", "/readyz", "/api/servers"):
            assert FULL in page(cluster.master, path), path
        assert "\ngfs_master_journal_stalled_seconds 0\n" not in page(cluster.master, "/metrics")
        # What depends on the change is not shown, and the error says why. So does a new change.
        wait_refusal(cluster, FULL, "--timeout", "1", "ls", "/d")
        wait_refusal(cluster, FULL, "--timeout", "1", "mkdir", "/e")

        free(disk)
        assert change.communicate(timeout=120)[1] == b"" and change.returncode == 0
        assert len(cluster.ok("ls", "/d").lines) == 2
        wait_until(lambda: "journal_resumed" in cluster.ok("events").text, "the event")
        assert FULL not in cluster.ok("df").err
        assert "\ngfs_master_journal_stalled_seconds 0\n" in page(cluster.master, "/metrics")
        assert not cluster.finish()
    finally:
        cluster.kill_all()


def test_a_chunkserver_restart_leaves_files_readable(folder, small_disk):
    """Its latest chunks are in doubt, and reconciling them needs a new version in the journal."""
    disk = small_disk("24m")
    cluster = Cluster(os.path.join(folder, "single"), servers=3, master_options=PATIENT)
    cluster.master.data = os.path.join(disk, "master")
    master = cluster.master
    try:
        prepare(cluster.start())
        fill(disk)
        change = begin_large_change(cluster)
        wait_until(lambda: "event=journal_stalled" in master.log(50), "the journal stalls")
        cluster.servers[0].kill()
        cluster.servers[0].start()
        wait_until(lambda: master.log(200).count("event=chunkserver_reported") == 4, "its report")
        wait_refusal(cluster, FULL, "--timeout", "1", "mkdir", "/e")  # lasts several ticks
        check_reads(cluster)

        free(disk)
        assert change.communicate(timeout=120)[1] == b""
        wait_until(lambda: "event=chunk_settle" in master.log(200), "the chunks are reconciled")
    finally:
        cluster.kill_all()


@pytest.mark.parametrize("full", ["all", "followers"])
def test_a_group(folder, small_disk, full):
    group = GroupCluster(os.path.join(folder, "group"), servers=1,
                         master_options=["--goal", "1", *PATIENT])
    disks = {master: small_disk("24m") for master in group.masters}
    for master, disk in disks.items():
        master.data = os.path.join(disk, "master")
    try:
        prepare(group.start())
        group.wait_whole()
        leader = group.wait_leader()
        filled = [master for master in group.masters if master is not leader or full == "all"]
        for master in filled:
            fill(disks[master])
        change = begin_large_change(group)
        wait_until(lambda: "see gfsctl masters" in group.ok("df").err, "df names the problem")
        wait_until(lambda: {m["addr"] for m in group.json("masters") if FULL in m["state"]} ==
                   {master.addr for master in filled}, "the masters with a full disk are named")
        check_reads(group)
        for command in ("servers", "events", "repair"):
            assert "metadata cannot be written" in status(group, command).err, command
        wait_refusal(group, "pending change", "--timeout", "1", "ls", "/d")

        for master in filled:
            free(disks[master])
        assert change.communicate(timeout=120)[1] == b"" and change.returncode == 0
        group.wait_whole()
        assert not group.finish()
    finally:
        group.kill_all()


def test_a_leader_with_a_full_disk_hands_over(folder, small_disk):
    group = GroupCluster(os.path.join(folder, "group"), servers=0)
    for master in group.masters:
        master.data = os.path.join(small_disk("24m"), "master")
    for _ in in_use(group):
        group.wait_whole()
        leader = group.wait_leader()
        fill(os.path.dirname(leader.data))
        change = begin_large_change(group)
        assert change.communicate(timeout=120)[1] == b"" and change.returncode == 0
        assert group.wait_leader([m for m in group.masters if m is not leader]) is not leader
        free(os.path.dirname(leader.data))
        group.wait_whole()


@pytest.fixture
def ext4(folder):
    disk, image = os.path.join(folder, "ext4"), os.path.join(folder, "image")
    os.mkdir(disk)
    subprocess.run(["mkfs.ext4", "-q", image, "128M"], check=True, stdout=subprocess.DEVNULL)
    subprocess.run(["mount", "-o", "loop", image, disk], check=True)
    yield disk
    subprocess.run(["umount", "-l", disk], check=True)


def test_a_leader_whose_disk_hangs_hands_over(folder, ext4):
    group = GroupCluster(os.path.join(folder, "group"), servers=0)
    hung = group.masters[0]
    hung.data = os.path.join(ext4, "master")
    for _ in in_use(group):
        group.wait_whole()
        if group.wait_leader() is not hung:
            group.ok("masters", "transfer", hung.addr)
            group.wait_whole()
        subprocess.run(["fsfreeze", "--freeze", ext4], check=True)
        try:
            group.ok("--timeout", "50", "mkdir", "/meanwhile")
        finally:
            subprocess.run(["fsfreeze", "--unfreeze", ext4], check=True)
        group.wait_whole()


def test_a_denial_is_not_shown_before_the_permissions_are_durable(folder, small_disk, authority):
    disk = small_disk("24m")
    cluster = Cluster(os.path.join(folder, "secure"), servers=0,
                      master_options=["--credential", authority.issue("master")])
    cluster.master.data = os.path.join(disk, "master")
    bob = ("--credential", authority.user("bob", "--uid", "100001"))
    try:
        cluster.master.start()
        cluster.ok("mkdir", "-p", "/open", *(f"/d/{number}" for number in range(200)))
        cluster.master.restart()  # a new log has no space preallocated
        cluster.ok(*bob, "stat", "/d/0")
        fill(disk)
        change = cluster.popen("--timeout", "120", "chmod", "-R", "700", "/d")
        wait_until(lambda: "event=journal_stalled" in cluster.master.log(50), "the journal stalls")
        wait_refusal(cluster, "pending change", *bob, "--timeout", "1", "stat", "/d/0")
        cluster.ok(*bob, "ls", "/open")
        free(disk)
        assert change.wait(120) == 0
        assert "permission denied" in cluster.fails(*bob, "stat", "/d/0").err
    finally:
        cluster.kill_all()
