"""Coded files outlive their master: a rebuild, an older backup, a rollback, a failover."""

import json
import os
import shutil
import sys

import pytest

import coding
from authority import credentials
from cluster import MIB, random_bytes
from coding import DIR, keep_layouts, make_coded, put_coded, set_code, wait_coded
from daemon import ROOT
from masters import GroupCluster
from test_backup import SERVER_FAST, backup_file, ended_well
from test_encryption import MARK, found, key  # noqa: F401
from test_rebuild import lose_master, rebuild, wait_told
from waiting import wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

SHORT_LEASES = ["--lease-ms", "2000"]  # an overlay is folded in when its lease has ended
FAST = ["--collect-delay-s", "0", "--collect-quarantine-s", "1", *SHORT_LEASES]
DATA = random_bytes(2 * MIB + 100_000)
PATCH = b"written above the parts"


def overwrite(cluster, path, data, offset):
    """Returns the file's new contents."""
    with gfs.Client(cluster.master.addr) as client, client.open(path, "r+b") as file:
        file.seek(offset)
        file.write(PATCH)
    return data[:offset] + PATCH + data[offset + len(PATCH):]


def add_machines(cluster, count, *options):
    for _ in range(count):
        cluster.add_server("--host", f"machine{len(cluster.servers)}", *options)


def stored_count(cluster, paths):
    """The replicas and parts of these files."""
    return len({(item["handle"], replica["addr"])
                for path in paths for chunk in coding.chunks(cluster, path)
                for item in [chunk, *chunk.get("parts", ())] for replica in item["replicas"]
                if replica["state"] == "ok"})


def wait_collected(cluster, paths):
    wait_until(lambda: cluster.chunk_total() == stored_count(cluster, paths),
               "chunkservers hold only what the files need", 30)


def check(cluster, files):
    wait_until(lambda: cluster.ctl("fsck", "/").code == 0, "all is well", 30)
    for path, data in files.items():
        assert cluster.get_bytes(path) == data, path


def check_after_giving_up(cluster, files):
    check(cluster, files)
    cluster.ok("orphans", "give-up")
    wait_collected(cluster, files)
    check(cluster, files)


def test_a_rebuild_finds_parts_overlays_and_shared_stripes(make_cluster):
    cluster = make_coded(make_cluster, master_options=FAST, server_options=SERVER_FAST)
    files = {f"{DIR}/{name}": DATA for name in ("a", "copy")}
    put_coded(cluster, DATA, f"{DIR}/a")
    keep_layouts(cluster)
    cluster.ok("snapshot", f"{DIR}/a", f"{DIR}/copy")
    files[f"{DIR}/a"] = overwrite(cluster, f"{DIR}/a", DATA, MIB + 70_000)
    cluster.ok("truncate", 500_000, f"{DIR}/copy")
    cluster.ok("truncate", MIB, f"{DIR}/copy")
    files[f"{DIR}/copy"] = DATA[:500_000].ljust(MIB, b"\0")
    overlays = [chunk["overlay"] for chunk in coding.chunks(cluster, f"{DIR}/a")]
    assert overlays == [False, True, False]
    wait_collected(cluster, files)
    wait_told(cluster)
    lose_master(cluster)

    report = rebuild(cluster)
    assert (report["chunks"], report["chunks_coded"]) == (4, 4)
    assert (report["chunks_lost"], report["chunks_of_no_file"]) == (0, 0)
    assert cluster.json("masters", "format") == {"format": 5}
    check_after_giving_up(cluster, files)
    set_code(cluster, "2+2")
    for path in files:
        wait_coded(cluster, path, "2+2")
    check(cluster, files)


def test_a_master_that_is_lost_in_the_middle_of_conversions_loses_no_file(make_cluster):
    cluster = make_coded(make_cluster, "none", master_options=FAST, server_options=SERVER_FAST)
    data = random_bytes(40 * MIB)
    cluster.put_bytes(data, f"{DIR}/a", "--chunk-size", "1M")
    wait_told(cluster)
    set_code(cluster, "4+2")
    wait_until(lambda: "event=chunks_deleted" in cluster.master.log(1000), "replicas are deleted")
    lose_master(cluster)
    report = rebuild(cluster)
    assert report["chunks_coded"] > 0 and report["chunks_lost"] == 0
    assert cluster.get_bytes(f"{DIR}/a") == data


def convert_in_every_way(cluster, save):
    """Calls save() before the conversions. Returns the files, and their directories' codes."""
    before = {"encoded": "none", "decoded": "4+2", "recoded": "4+2", "folded": "4+2"}
    after = {"encoded": "4+2", "decoded": "none", "recoded": "2+2", "folded": "4+2"}
    for name, code in before.items():
        cluster.ok("mkdir", f"/{name}")
        set_code(cluster, code, f"/{name}")
        cluster.put_bytes(DATA, f"/{name}/f", "--chunk-size", "1M")
    for name, code in before.items():
        wait_coded(cluster, f"/{name}/f", code)
    cluster.ok("snapshot", "/encoded/f", "/encoded/copy")
    files = {f"/{name}/f": DATA for name in before} | {"/encoded/copy": DATA}
    save()
    for offset in (100, MIB + 100):
        files["/folded/f"] = overwrite(cluster, "/folded/f", files["/folded/f"], offset)
    for name, code in after.items():
        set_code(cluster, code, f"/{name}")
    for name, code in after.items():
        wait_coded(cluster, f"/{name}/f", code)
    wait_collected(cluster, files)
    return files, after


def check_recovered(cluster, files, codes):
    cluster.wait_servers_up(6)
    for path, data in files.items():  # at once: readers wait for the search
        assert cluster.get_bytes(path) == data, path
    assert "event=later_layouts_found chunks=11" in cluster.master.log(2000)
    for name, code in codes.items():
        wait_coded(cluster, f"/{name}/f", code)
        set_code(cluster, code, f"/{name}")
    check_after_giving_up(cluster, files)


@pytest.mark.parametrize("is_secure", [False, True])
def test_a_backup_from_before_conversions_is_restored(make_cluster, request, is_secure):
    options = {"master_options": [], "server_options": []}
    if is_secure:
        options = credentials(request.getfixturevalue("authority"))
    cluster = make_coded(make_cluster, master_options=FAST + options["master_options"],
                         server_options=SERVER_FAST + options["server_options"])
    names = []
    files, codes = convert_in_every_way(cluster, lambda: names.append(backup_file(cluster)))
    for _ in range(1 if is_secure else 2):  # the second time, the first restore wrote the copies
        lose_master(cluster)
        ended_well("--data", cluster.master.data, "--restore", names[0])
        cluster.master.start()
        check_recovered(cluster, files, codes)
        wait_told(cluster)


@pytest.mark.parametrize("is_in_backup", [False, True])
def test_a_restore_finds_chunks_that_were_copied_for_snapshots(make_cluster, is_in_backup):
    cluster = make_cluster(master_options=FAST, server_options=SERVER_FAST)
    cluster.ok("mkdir", "/d")
    files = {"/d/small": DATA[:1000], "/d/large": DATA}
    for path, data in files.items():
        cluster.put_bytes(data, path, "--chunk-size", "1M")
    if is_in_backup:
        cluster.ok("snapshots", "create", "/d", "old")
    name = backup_file(cluster)
    for offset in (10, 500):
        cluster.ok("snapshots", "create", "/d", "new")
        for path, data in files.items():
            files[path] = overwrite(cluster, path, overwrite(cluster, path, data, offset),
                                    len(data))
        cluster.ok("snapshots", "remove", "/d", "new")
    if is_in_backup:
        cluster.ok("snapshots", "remove", "/d", "old")
    wait_collected(cluster, files)
    wait_told(cluster)
    lose_master(cluster)
    ended_well("--data", cluster.master.data, "--restore", name)
    cluster.master.start()
    cluster.wait_servers_up(len(cluster.servers))
    wait_until(lambda: "later_layouts_found chunks=3" in cluster.master.log(2000), "found", 5)
    if is_in_backup:  # it must not show the later bytes
        assert cluster.ctl("--timeout", 1, "cat", "/d/.snapshots/old/small").code == 1
        cluster.ok("snapshots", "remove", "/d", "old")
    check_after_giving_up(cluster, files)


def test_a_restore_after_writes_gives_no_wrong_bytes(make_cluster):
    cluster = make_coded(make_cluster, master_options=FAST, server_options=SERVER_FAST)
    data = DATA[:500_000]
    put_coded(cluster, data, f"{DIR}/overlay")
    keep_layouts(cluster)
    cluster.ok("mkdir", "/d")
    for name in ("cut", "grown"):
        cluster.put_bytes(data, f"/d/{name}")
    name = backup_file(cluster)
    overwrite(cluster, f"{DIR}/overlay", data, 70_000)
    grown = overwrite(cluster, "/d/grown", data, len(data))
    cluster.ok("truncate", 200_000, "/d/cut")
    set_code(cluster, "4+2", "/d")
    for path in ("/d/cut", "/d/grown"):
        wait_coded(cluster, path)
    wait_collected(cluster, [f"{DIR}/overlay", "/d/cut", "/d/grown"])
    lose_master(cluster)
    ended_well("--data", cluster.master.data, "--restore", name)
    cluster.master.start()
    cluster.wait_servers_up(6)
    assert cluster.get_bytes("/d/grown") == grown
    assert cluster.get_bytes(f"{DIR}/overlay") == data
    with gfs.Client(cluster.master.addr) as client, client.open_raw("/d/cut") as file:
        assert file.pread(100_000, 50_000) == data[50_000:150_000]
    assert data.startswith(cluster.fails("--timeout", "1", "cat", "/d/cut").out)
    assert "/d/cut" in cluster.ctl("fsck", "/").text


def test_a_rollback_to_before_conversions_is_accepted(make_cluster, folder):
    cluster = make_coded(make_cluster, master_options=FAST, server_options=SERVER_FAST)
    old = os.path.join(folder, "old")

    def save():
        cluster.master.terminate()
        shutil.copytree(cluster.master.data, old)
        cluster.master.start()
    files, codes = convert_in_every_way(cluster, save)
    lose_master(cluster)
    shutil.copytree(old, cluster.master.data)
    cluster.master.start()
    wait_until(lambda: "event=metadata_outdated" in cluster.master.log(1000), "it is noticed")
    cluster.ok("rollback", "accept")
    check_recovered(cluster, files, codes)


def test_followers_read_coded_files_and_take_over(folder):
    group = GroupCluster(os.path.join(folder, "group"), servers=0,
                         master_options=coding.MASTER_OPTIONS + SHORT_LEASES)
    try:
        add_machines(group.start(), 6)
        group.wait_servers_up(6)
        group.ok("mkdir", DIR)
        data = random_bytes(12 * MIB)  # jobs run side by side, and end in any order
        group.put_bytes(data, f"{DIR}/a", "--chunk-size", "1M")
        set_code(group, "4+2")
        wait_coded(group, f"{DIR}/a")
        keep_layouts(group)
        data = overwrite(group, f"{DIR}/a", data, 70_000)
        leader = group.wait_leader()
        for master in set(group.masters) - {leader}:
            def knows_all(addr=master.addr):
                stat = group.json("--master", addr, "stat", f"{DIR}/a", "--shadow", "20")
                return (stat["chunks"][0].get("overlay")
                        and all(chunk.get("good_parts") == 6 for chunk in stat["chunks"]))
            wait_until(knows_all, f"{master.name} knows where all parts are", 10)
            read = group.ok("--master", master.addr, "cat", f"{DIR}/a", "--shadow", "20")
            assert read.out == data and "from a follower" in read.err
        leader.kill()
        data = overwrite(group, f"{DIR}/a", data, 3 * MIB)
        set_code(group, "2+2")
        wait_coded(group, f"{DIR}/a", "2+2")
        assert group.get_bytes(f"{DIR}/a") == data
        wrong = group.finish()
    finally:
        group.kill_all()
    assert not wrong, wrong


@pytest.mark.parametrize("label", ["ssd", "encrypted"])
def test_a_label_binds_parts_and_overlays_under_credentials(make_cluster, authority, label,
                                                            key):  # noqa: F811
    options = credentials(authority)
    # A server dies right after the rebuild, and conversion would wait five minutes for its report.
    options["master_options"] += [*coding.MASTER_OPTIONS, "--rollback-wait-s", "2"]
    cluster = make_cluster(servers=2, **options)
    plain = list(cluster.servers)
    labelled = ["--data-key", key] if label == "encrypted" else ["--labels", label]
    add_machines(cluster, 4, *labelled)
    cluster.wait_servers_up(6)
    cluster.ok("mkdir", DIR)
    cluster.ok("policy", "set", DIR, f"label={label}")
    assert "4+2" in cluster.fails("policy", "set", DIR, "code=4+2").err
    set_code(cluster, "2+2")
    data = MARK * (2 * MIB // len(MARK))
    put_coded(cluster, data, f"{DIR}/a", "2+2")
    keep_layouts(cluster, "2+2")
    data = overwrite(cluster, f"{DIR}/a", data, 70_000)
    path = f"{DIR}/a"
    if label == "encrypted":  # which binds a chunk for good
        cluster.ok("mkdir", "/moved")
        set_code(cluster, "2+2", "/moved", after_s=3600)
        path = "/moved/a"
        cluster.ok("mv", f"{DIR}/a", path)
    wait_told(cluster)
    lose_master(cluster)
    rebuild(cluster)
    if label != "encrypted":
        set_code(cluster, "none")
        wait_until(lambda: "next: gfsctl orphans, then gfsctl orphans give-up"
                   in cluster.ctl("status").text, "status names the cure", 60)
        keep_layouts(cluster, "2+2")
    cluster.ok("orphans", "give-up")

    cluster.servers[2].kill()
    assert cluster.get_bytes(path) == data
    add_machines(cluster, 1, *labelled)
    wait_until(lambda: all(None not in coding.part_servers(cluster, chunk)
                           for chunk in coding.chunks(cluster, path)), "the parts are repaired", 30)
    set_code(cluster, "none", os.path.dirname(path))
    wait_coded(cluster, path, "none")
    assert cluster.get_bytes(path) == data
    counts = {server["addr"]: server["chunks"] for server in cluster.server_list()}
    assert [counts[server.addr] for server in plain] == [0, 0]
    assert MARK not in found(cluster, plain)


def test_a_part_returns_to_its_rack_after_a_restore(make_cluster):
    """The only server of that rack has a stale copy, which is kept like an orphan."""
    cluster = make_cluster(servers=0, server_options=SERVER_FAST,
                           master_options=[*coding.MASTER_OPTIONS, *FAST, "--repair-grace-s", "1"])
    for rack in "aabc":
        add_machines(cluster, 1, "--rack", rack)
    cluster.wait_servers_up(4)
    cluster.ok("mkdir", DIR)
    set_code(cluster, "2+1")
    put_coded(cluster, DATA, f"{DIR}/f", "2+1")
    backup, late = backup_file(cluster), cluster.servers[3]
    late.kill()
    lose_master(cluster)
    ended_well("--data", cluster.master.data, "--restore", backup)
    cluster.master.start()

    def advice():
        problems = json.loads(cluster.ctl("--json", "status").text)["problems"]
        return [each["next"] for each in problems if each["check"] == "chunks_unsafe"]

    wait_until(advice, "a part is rebuilt in another rack")
    late.start()
    cluster.wait_servers_up(4)
    check(cluster, {f"{DIR}/f": DATA})
    wait_until(lambda: not advice(), "a part has moved back")

    set_code(cluster, "2+2")  # a conversion, unlike a move, waits for the operator
    assert "gfsctl orphans give-up" in wait_until(advice, "status warns")[0]
    cluster.ok("orphans", "give-up")
    wait_coded(cluster, f"{DIR}/f", "2+2")
    check(cluster, {f"{DIR}/f": DATA})
