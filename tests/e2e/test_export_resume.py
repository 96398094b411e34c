"""The export of metadata resumes: it sends what has changed or moved, and misses nothing."""

import os
import shutil
import signal

import pytest
from daemon import freeze
from masters import GroupCluster, in_use
from test_full_disk import SIZES, fill
from test_rebuild import begin_rebuild, lose_master, skip_epoch, wait_serving, wait_told
from waiting import wait_until

DIRS = 1000
RECORDS = 2 * DIRS  # an inode and a name
FEW = 100  # records of the servers and the root, with their copies


def sent(cluster):
    """The copies that this master has sent, once the export is complete."""
    wait_told(cluster)
    return cluster.json("rebuild")["told"]


def names(prefix, count):
    return [f"{prefix}{number:04}" for number in range(count)]


@pytest.fixture
def filled(make_cluster):
    """Three servers, which got the directories in their first pass."""
    cluster = make_cluster(servers=0)
    cluster.ok("mkdir", *names("/d", DIRS))
    for _ in range(3):
        cluster.add_server(start=False)
    for server in cluster.servers:
        server.start()
    cluster.wait_servers_up(3)
    assert sent(cluster) >= 3 * RECORDS
    cluster.ok("mkdir", "/last")  # the journal has the end of the pass before this
    wait_told(cluster)
    return cluster


def crash_master(cluster):
    cluster.master.kill()
    cluster.master.start()


def rebuilt_from(cluster, servers):
    lose_master(cluster)
    for server in cluster.servers:
        if server not in servers:
            server.kill()
    begin_rebuild(cluster, 600)

    def all_have_told():
        state = cluster.json("rebuild")
        return not state["rebuilding"] or state["servers_done"] == len(servers)
    wait_until(all_have_told, "the servers have sent their copies", 30)
    cluster.ctl("rebuild", "go")
    wait_serving(cluster, len(servers))
    return cluster.ok("ls", "/").lines


def test_a_restart_sends_only_the_changes_that_were_queued(filled):
    for server in filled.servers:
        server.kill()
    filled.ok("rm", "-r", "--now", "/d0000")
    filled.ok("mv", "/last", "/queued")
    crash_master(filled)
    crash_master(filled)
    for server in filled.servers:
        server.start()
    filled.wait_servers_up(3)
    assert sent(filled) < FEW
    assert rebuilt_from(filled, filled.servers[:1]) == names("d", DIRS)[1:] + ["queued"]


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=0))


def test_a_new_leader_sends_only_the_changes(group):
    group.ok("mkdir", *names("/d", DIRS))
    group.add_server()
    group.wait_servers_up(1)
    assert sent(group) >= RECORDS
    group.ok("mkdir", "/last")
    group.leader().kill()
    group.wait_servers_up(1)
    assert sent(group) < FEW


def test_a_new_server_is_sent_its_share_and_the_others_nothing(filled):
    before = sent(filled)
    filled.add_server()
    filled.wait_servers_up(4)
    assert RECORDS // 2 < sent(filled) - before < RECORDS
    assert rebuilt_from(filled, filled.servers[2:]) == names("d", DIRS) + ["last"]


def test_a_record_that_has_moved_leaves_no_copy_behind(filled):
    filled.add_server()
    filled.wait_servers_up(4)
    wait_told(filled)
    filled.ok("rm", "-r", "--now", *names("/d", 100))
    wait_told(filled)
    assert not set(names("d", 100)) & set(rebuilt_from(filled, filled.servers[:1]))


def test_only_the_share_of_a_lost_server_is_sent_again(filled):
    lost = filled.add_server()
    filled.wait_servers_up(4)
    before = sent(filled)
    lost.kill()
    filled.wait_servers_up(3)
    filled.ok("forget", "--force", lost.addr)
    wait_until(lambda: sent(filled) - before > RECORDS // 2, "its share has moved")
    assert sent(filled) - before < RECORDS
    assert rebuilt_from(filled, filled.servers[:1]) == names("d", DIRS) + ["last"]


@pytest.mark.parametrize("leaves_early", [True, False], ids=["new", "drained"])
def test_servers_that_have_left_do_not_own_the_only_copies(filled, leaves_early):
    old = list(filled.servers)
    added = [filled.add_server(start=False) for _ in range(3)]
    for server in added:
        server.start()
    filled.wait_servers_up(6)
    if not leaves_early:
        wait_told(filled)
        for server in added:
            filled.ok("drain", "--wait", server.addr)
    for server in added:
        server.kill()
    filled.wait_servers_up(3)
    filled.ok("mkdir", *names("/e", 200))
    wait_told(filled)
    assert rebuilt_from(filled, old) == names("d", DIRS) + names("e", 200) + ["last"]


@pytest.mark.root
def test_full_servers_do_not_own_the_only_copies(filled, small_disk):
    old = list(filled.servers)
    disk = small_disk("96m")
    for name in "abc":
        filled.add_server(*SIZES, data=os.path.join(disk, name))
    filled.wait_servers_up(6)
    wait_told(filled)
    fill(os.path.join(disk, "other"))
    filled.ok("mkdir", *names("/e", DIRS))
    wait_told(filled)
    assert rebuilt_from(filled, old) == names("d", DIRS) + names("e", DIRS) + ["last"]


@pytest.mark.parametrize("is_wiped", [True, False], ids=["wiped", "restored"])
def test_a_server_that_has_lost_copies_is_sent_all_of_its_own(filled, is_wiped):
    server = filled.servers[0]
    path = os.path.join(server.data, "facts")
    server.kill()
    shutil.copytree(path, path + ".old")
    server.start()
    filled.ok("mv", "/last", "/renamed")
    filled.wait_servers_up(3)
    before = sent(filled)
    server.kill()
    shutil.rmtree(path)
    if not is_wiped:
        os.rename(path + ".old", path)
    server.start()
    wait_until(lambda: sent(filled) - before >= RECORDS, "it has got a pass")
    assert sent(filled) - before < RECORDS + FEW
    assert rebuilt_from(filled, [server]) == names("d", DIRS) + ["renamed"]


def test_all_is_sent_after_a_master_that_kept_no_log(filled):
    """An older release leaves no other trace than the epoch that it has used."""
    filled.master.kill()
    skip_epoch(filled)
    filled.master.start()
    filled.wait_servers_up(3)
    assert sent(filled) >= 3 * RECORDS


def test_copies_from_after_a_snapshot_of_the_masters_disk_are_removed(filled):
    """Options are no proof of a rollback, so only the export notices it."""
    data = filled.master.data
    freeze(filled.master.pid)
    shutil.copytree(data, data + ".old")
    filled.master.signal(signal.SIGCONT)
    filled.ok("set", "heat_reads_s", "4321")
    wait_told(filled)
    lose_master(filled)
    os.rename(data + ".old", data)
    filled.master.start()
    filled.wait_servers_up(3)
    wait_told(filled)
    rebuilt_from(filled, filled.servers)
    options = {option["name"]: option["value"] for option in filled.json("options")}
    assert options["heat_reads_s"] != "4321"
