"""The master's directory goes back in time: a wrong mount, or a snapshot of a virtual machine."""

import contextlib
import os
import re
import shutil
import signal
import urllib.request

import pytest

from archives import gfs
from cluster import MIB, PLAIN_BIN, random_bytes
from daemon import BIN, with_clock
from masters import GroupCluster, in_use
from test_rebuild import lose_master, rebuild, wait_told
from waiting import wait_until

QUICK = ["--collect-quarantine-s", "1", "--collect-delay-s", "0", "--startup-wait-ms", "300"]
REPORTS = ["--report-interval-ms", "100"]


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(master_options=QUICK, server_options=REPORTS)


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), master_options=QUICK,
                                   server_options=REPORTS))


def copy_of(master, name="old"):
    """Of a running master, as a snapshot of its disk would have it."""
    running = master.is_alive()
    if running:
        master.signal(signal.SIGSTOP)
    shutil.copytree(master.data, f"{master.data}.{name}")
    if running:
        master.signal(signal.SIGCONT)


def swap(master, put_in, keep_as):
    master.kill()
    os.rename(master.data, f"{master.data}.{keep_as}")
    os.rename(f"{master.data}.{put_in}", master.data)


def state(cluster):
    result = cluster.ctl("--json", "--timeout", "10", "rollback")
    return result.json()["metadata"] if result.out else None


def wait_state(cluster, wanted):
    wait_until(lambda: state(cluster) == wanted, f"metadata {wanted}", 30)


def records(cluster, path):
    return cluster.ok("cat", "--records", path).lines


def handle(cluster, path):
    return cluster.json("stat", path)["chunks"][0]["handle"]


def logged(daemon, event):
    with open(daemon.log_path, errors="replace") as log:
        return len(re.findall(rf"event={event}\b", log.read()))


def stop_servers(servers):
    for server in servers:
        server.terminate()


@pytest.mark.parametrize("copied", ["stopped", "running"])
def test_an_old_copy_is_read_only_and_the_right_directory_works_again(cluster, copied):
    master = cluster.master
    cluster.put_bytes(b"before", "/before")
    if copied == "stopped":
        master.terminate()
    copy_of(master)
    if copied == "stopped":
        master.start()
        cluster.wait_servers_up(3)
    data = random_bytes(5000)
    cluster.put_bytes(data, "/after")
    swap(master, "old", "right")  # at once: no heartbeat need have told the servers of the put

    master.args += ["--http", "127.0.0.1:0"]
    master.start()
    wait_state(cluster, "outdated")
    wait_until(lambda: logged(master, "impossible_chunk") == 3, "every server's chunk named")
    assert cluster.get_bytes("/before") == b"before"
    for change in (["put", "-", "/new"], ["mkdir", "/d"], ["rm", "--now", "/before"],
                   ["truncate", "1", "/before"], ["append", "/log"], ["backup", "-"],
                   ["orphans", "give-up"]):
        error = cluster.fails(*change, stdin=b"x").err
        assert "outdated" in error and "right directory" in error and "rollback accept" in error
    assert "gfsctl rollback accept" in cluster.ok("df").text
    assert cluster.json("df")["metadata"] == "outdated"
    assert "gfsctl rollback accept" in cluster.ok("servers").err
    wait_until(lambda: "metadata_outdated" in cluster.ok("events").text, "the event")
    with urllib.request.urlopen(f"http://{master.http()}/metrics") as page:
        assert b"\ngfs_master_metadata_outdated 1\n" in page.read()
    assert cluster.json("rebuild")["told"] == 0

    swap(master, "right", "old")
    master.start()
    wait_state(cluster, "current")
    assert cluster.get_bytes("/after") == data
    cluster.put_bytes(b"again", "/again")
    assert logged(master, "metadata_outdated") == 1
    assert "nothing to accept" in cluster.fails("rollback", "accept").err


def test_an_accepted_rollback_keeps_orphans_and_later_appends(cluster):
    master = cluster.master
    cluster.ok("append", "/log", stdin=b"one")
    copy_of(master)
    cluster.ok("append", "/log", stdin=b"two")
    master.kill()
    master.start()
    cluster.wait_servers_up(3)
    cluster.ok("append", "/log", stdin=b"three")
    cluster.put_bytes(b"lost", "/lost")
    lost = handle(cluster, "/lost")
    swap(master, "old", "right")
    stop_servers(cluster.servers)  # they know from their disks
    for daemon in cluster.daemons():
        daemon.start()
    wait_state(cluster, "outdated")
    cluster.wait_servers_up(3)

    cluster.ok("rollback", "accept")
    assert records(cluster, "/log") == ["one", "two", "three"]
    cluster.put_bytes(b"new", "/new")
    assert handle(cluster, "/new") != lost
    master.kill()
    master.start()
    wait_state(cluster, "current")
    wait_until(lambda: cluster.json("orphans")["replicas"] == 3, "the orphans reported")
    assert cluster.json("orphans")["kept"]
    cluster.ok("orphans", "give-up")
    wait_until(lambda: cluster.chunk_total() == 6, "the orphans deleted")
    assert state(cluster) == "current"


def test_options_and_the_uptime_of_an_old_copy_are_no_fork(cluster):
    """After a fork, the replica that missed the later append would be the one that counts."""
    master, (unaware, *aware) = cluster.master, cluster.servers
    cluster.put_bytes(b"x", "/trash")
    cluster.ok("rm", "/trash")
    cluster.ok("append", "/log", stdin=b"one")
    unaware.terminate()
    copy_of(master)
    cluster.ok("append", "/log", stdin=b"two")
    stop_servers(aware)
    swap(master, "old", "right")
    master.start()
    cluster.ok("set", "trash_s", "10")  # the uptime is saved every second
    wait_until(lambda: logged(master, "deletion_waits"), "some seconds of uptime", 30)
    for server in aware:
        server.start()
    wait_state(cluster, "outdated")
    unaware.start()
    cluster.wait_servers_up(3)
    assert "has run on an old copy" not in cluster.ctl("rollback").text
    cluster.ok("rollback", "accept")
    wait_state(cluster, "current")
    assert records(cluster, "/log") == ["one", "two"]


def test_a_change_while_an_old_copy_starts_does_not_lock_out_the_right_directory(cluster):
    """A master changes its metadata by itself too: it renews credentials and frees snapshots."""
    master, (unaware, *aware) = cluster.master, cluster.servers
    cluster.put_bytes(b"before", "/before")
    unaware.terminate()
    copy_of(master)
    cluster.put_bytes(b"after", "/after")
    stop_servers(aware)
    swap(master, "old", "right")
    master.args += ["--startup-wait-ms", "60000"]
    master.start()
    cluster.ok("mkdir", "/meanwhile")
    unaware.start()
    cluster.wait_servers_up(1)
    for server in aware:
        server.start()
    wait_state(cluster, "outdated")
    swap(master, "right", "old")
    master.start()
    cluster.wait_servers_up(3)
    wait_until(lambda: state(cluster) != "unconfirmed", "a verdict", 30)
    assert state(cluster) == "current"
    assert cluster.get_bytes("/after") == b"after"


def test_changes_of_names_alone_are_missed_too(cluster):
    """The copy would delete from the trash what was brought back since."""
    master = cluster.master
    cluster.put_bytes(b"data", "/f")
    cluster.ok("rm", "/f")
    copy_of(master)
    cluster.ok("undelete", "/f")
    cluster.ok("append", "/log", stdin=b"x")  # its reply tells a server of the position
    swap(master, "old", "right")
    stop_servers(cluster.servers)
    master.args += ["--trash-s", "1"]
    master.start()
    wait_until(lambda: logged(master, "deletion_waits"), "the wait told")
    assert "3 of 3 chunkservers" in cluster.ok("df").text
    for server in cluster.servers:
        server.start()
    wait_state(cluster, "outdated")
    assert "/f" in cluster.ok("trash", "ls").text
    swap(master, "right", "old")
    master.start()
    assert cluster.get_bytes("/f") == b"data"


def test_a_fork_on_servers_that_did_not_know_loses_nothing_of_the_right_history(make_cluster):
    cluster = make_cluster(master_options=QUICK + ["--min-replicas", "1"], server_options=REPORTS)
    master, (unaware, *aware) = cluster.master, cluster.servers
    cluster.ok("append", "/log", stdin=b"one")
    cluster.put_bytes(b"kept", "/kept")
    unaware.terminate()
    master.terminate()
    copy_of(master)
    master.start()
    cluster.ok("append", "/log", stdin=b"two")
    cluster.put_bytes(b"right", "/right")
    right = handle(cluster, "/right")
    swap(master, "old", "right")
    stop_servers(aware)

    unaware.start()
    for _ in range(3):  # its epoch and its position pass those of the right directory
        master.kill()
        master.start()
    cluster.ok("append", "/log", stdin=b"fork")
    cluster.put_bytes(b"wrong", "/wrong")
    assert handle(cluster, "/wrong") != right
    wait_until(lambda: "no data is overwritten" in
               cluster.fails("--timeout", "1", "truncate", "1", "/kept").err, "the reason")
    cluster.ok("rm", "--now", "/kept")
    wait_until(lambda: logged(master, "deletion_waits"), "the wait told")
    wait_until(lambda: cluster.chunk_total() == 3, "the heartbeat with all chunks")
    assert cluster.json("rebuild")["told"] == 0
    for server in aware:
        server.start()
    wait_state(cluster, "outdated")

    swap(master, "right", "old")
    master.start()
    wait_state(cluster, "outdated")
    cluster.wait_servers_up(3)
    wait_until(lambda: "has run on an old copy" in cluster.ctl("rollback").text, "the fork told")
    assert cluster.get_bytes("/right") == b"right"
    assert records(cluster, "/log") == ["one", "two"]
    cluster.ok("rollback", "accept")
    for _ in range(2):  # whichever server reports first
        wait_state(cluster, "current")
        assert records(cluster, "/log") == ["one", "two"]
        assert cluster.get_bytes("/kept") == b"kept"
        stop_servers(aware)
        master.kill()
        master.start()
        cluster.wait_servers_up(1)
        for server in aware:
            server.start()
    cluster.ok("append", "/log", stdin=b"three")
    assert records(cluster, "/log") == ["one", "two", "three"]


@pytest.mark.usefixtures("no_credentials")
def test_handles_differ_even_if_the_clock_goes_back_with_the_directory(make_cluster):
    cluster = make_cluster(servers=0, master_options=["--goal", "1", "--startup-wait-ms", "0"])
    master = cluster.master
    master.terminate()
    master.bin, master.env = PLAIN_BIN or BIN, with_clock("@2001-01-01 00:00:00")
    handles = set()
    for turn in range(2):
        copy_of(master)
        master.start()
        server = cluster.add_server()
        cluster.put_bytes(b"x", "/f")
        handles.add(handle(cluster, "/f"))
        server.terminate()
        swap(master, "old", f"used{turn}")
    assert len(handles) == 2


def test_a_group_that_is_rolled_back_together(group):
    def stop_all():
        for master in group.masters:
            master.kill()

    group.put_bytes(b"before", "/before")
    stop_all()
    for master in group.masters:
        copy_of(master)
    for turn in range(3):  # the copies fall behind in their term, too
        stop_all()
        group.master.start()
        group.wait_servers_up(3)
        group.put_bytes(b"after", f"/after{turn}")
    stop_all()
    for master in group.masters:
        swap(master, "old", "right")
    group.master.start()
    wait_state(group, "outdated")
    group.wait_servers_up(3)
    assert group.get_bytes("/before") == b"before"
    assert "outdated" in group.fails("mkdir", "/d").err

    group.ok("rollback", "accept")
    group.put_bytes(b"new", "/new")
    leader = group.wait_leader()
    leader.kill()
    wait_state(group, "current")
    group.put_bytes(b"newer", "/newer")
    wait_until(lambda: group.json("orphans")["replicas"] == 9, "the orphans reported")
    leader.start()


def restore(cluster, backups):
    master = cluster.master
    master.kill()
    shutil.rmtree(master.data)
    args, master.args = master.args, master.args + ["--restore", backups]
    assert master.spawn().proc.wait(60) == 0, master.log()
    master.args = args
    master.start()


def test_a_restore_shows_later_appends_and_can_be_repeated(cluster, folder):
    cluster.ok("append", "/log", stdin=b"one")
    backups = os.path.join(folder, "backups")
    os.mkdir(backups)
    cluster.ok("backup", backups)
    cluster.ok("append", "/log", stdin=b"two")
    cluster.ok("set", "startup_wait_ms", "20000")
    cluster.master.args += ["--startup-wait-ms", "20000"]
    restore(cluster, backups)
    assert records(cluster, "/log") == ["one", "two"]
    cluster.ok("append", "/log", stdin=b"three")
    cluster.put_bytes(b"x", "/f")

    restore(cluster, backups)
    assert records(cluster, "/log") == ["one", "two", "three"]
    cluster.ok("append", "/log", stdin=b"four")
    assert records(cluster, "/log") == ["one", "two", "three", "four"]
    assert logged(cluster.master, "metadata_outdated") == 0


def test_a_restore_keeps_later_appends_beyond_the_quota_of_its_backup(cluster, tmp_path):
    cluster.ok("mkdir", "/d")
    cluster.ok("append", "/d/log", stdin=b"one")
    cluster.ok("policy", "set", "--force", "/d", "quota_bytes=1")
    cluster.ok("backup", tmp_path)
    cluster.ok("policy", "set", "/d", "quota_bytes=1M")
    cluster.ok("append", "/d/log", stdin=b"two")
    restore(cluster, str(tmp_path))
    wait_until(lambda: records(cluster, "/d/log") == ["one", "two"], "later appends", 10)


@pytest.mark.parametrize("goal", [1, 3])
def test_a_report_during_a_truncation_does_not_grow_a_restored_chunk(make_cluster, folder, goal):
    cluster = make_cluster(servers=goal, master_options=QUICK + ["--goal", str(goal)],
                           server_options=["--report-interval-ms", "10"])
    paths = [f"/f{number}" for number in range(30)]
    for path in paths:
        cluster.put_bytes(b"kept, and cut off", path)
    backup = os.path.join(folder, "backups")
    os.mkdir(backup)
    cluster.ok("backup", backup)
    restore(cluster, backup)
    wait_state(cluster, "current")
    for path in paths:
        cluster.ok("truncate", "4", path)
    assert [cluster.get_bytes(path) for path in paths] == [b"kept"] * len(paths)
    assert logged(cluster.master, "later_appends_found") == 0


def test_a_large_share_of_unknown_chunks_needs_a_confirmation(make_cluster):
    cluster = make_cluster(servers=1, server_options=REPORTS,
                           master_options=QUICK + ["--goal", "1", "--collect-unknown-min", "2"])
    server = cluster.servers[0]
    for number in range(4):
        cluster.put_bytes(b"x", f"/f{number}")
    server.terminate()
    # The master must not collect these chunks, or it would record that the server has missed that.
    cluster.ok("set", "trash_s", "0")
    cluster.ok("set", "collect_delay_s", "3600")
    cluster.ok("rm", "/f0", "/f1", "/f2")
    wait_until(lambda: cluster.json("df")["chunks"] == 1, "the chunks are released")
    cluster.master.terminate()
    cluster.master.start()
    server.start()
    wait_until(lambda: logged(cluster.master, "orphans_held"), "the orphans held")
    assert "3 of the 4 chunks" in cluster.ok("df").text
    wait_until(lambda: cluster.chunk_total() == 4, "the heartbeat with all chunks")
    assert cluster.json("orphans")["kept"]
    assert "next: gfsctl orphans, then gfsctl orphans give-up" in cluster.ctl("status").text
    cluster.ok("orphans", "give-up")
    wait_until(lambda: cluster.chunk_total() == 1, "the orphans deleted")
    assert "warning" not in cluster.ok("df").text


def test_deletion_goes_on_without_a_dead_server_after_the_wait(cluster):
    cluster.put_bytes(b"x", "/f")
    cluster.servers[0].kill()
    cluster.master.kill()
    cluster.master.start()
    cluster.wait_servers_up(2)
    cluster.ok("rm", "--now", "/f")
    assert state(cluster) == "unconfirmed"
    cluster.ok("set", "rollback_wait_s", "0")
    wait_until(lambda: logged(cluster.master, "chunks_deleted") == 2, "the replicas deleted")


@pytest.mark.parametrize("recoveries", ["restore", "rebuild", "rebuild restore"])
def test_a_recovery_does_not_append_what_a_writer_never_committed(cluster, tmp_path, recoveries):
    def open_log(stack):
        fs = stack.enter_context(gfs.connect(cluster.master.addr))
        return stack.enter_context(fs.open("/log", "r+b", 0))

    cluster.put_bytes(b"one", "/log", "--chunk-size", "4M")
    cluster.ok("append", "/records", stdin=b"one")
    with contextlib.ExitStack() as stack:
        open_log(stack).write(b"x" * MIB)
        wait_until(lambda: cluster.get_bytes("/log") == b"xxx", "the replicas have the write")
        cluster.master.restart()  # ends the lease
        with open_log(stack) as log:
            log.write(b"onetwo")
        for recovery in recoveries.split():
            if recovery == "restore":
                cluster.ok("backup", tmp_path)
                cluster.ok("append", "/records", stdin=b"two")
                restore(cluster, str(tmp_path))
                wait_until(lambda: records(cluster, "/records") == ["one", "two"], "later appends")
            else:
                wait_told(cluster)
                lose_master(cluster)
                rebuild(cluster)
            assert cluster.get_bytes("/log") == b"onetwo"
