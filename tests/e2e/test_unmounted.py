"""Daemons that start on an empty directory, because their disk is not mounted."""

import os
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from daemon import BIN, BUILD, ROOT
from masters import GroupCluster, in_use
from test_http import HTTP, get, metrics
from test_serve import ANY_PORT, refused, serve  # noqa: F401
from waiting import SLOW, wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))
os.environ.setdefault("GFS_LIBRARY", os.path.join(BUILD, "lib", "libgfs.so"))

import gfs  # noqa: E402

QUESTION = "is its disk mounted?"


def unmount(daemon):
    daemon.kill()
    os.rename(daemon.data, daemon.data + ".disk")


def mount(daemon):
    daemon.kill()
    shutil.rmtree(daemon.data)
    os.rename(daemon.data + ".disk", daemon.data)


def restore(data, source):
    return subprocess.run([os.path.join(BIN, "gfs-master"), "--data", data, "--restore", source],
                          capture_output=True, text=True, timeout=30 * SLOW)


def test_an_empty_master_is_not_ready_and_its_chunkservers_wait(make_cluster, tmp_path):
    cluster = make_cluster(servers=2, master_options=HTTP)
    cluster.put_bytes(b"precious", "/a", "--goal", "2")
    ids = [server["id"] for server in cluster.json("servers")]
    unmount(cluster.master)
    cluster.master.start()
    wait_until(lambda: cluster.json("df")["servers_of_other_cluster"] == 2, "both are refused")

    assert cluster.json("df")["master_looks_empty"] and QUESTION in cluster.ok("df").text
    assert all(id in cluster.ok("servers").err for id in ids)
    wait_until(lambda: all(id in cluster.ok("events").text for id in ids), "events name both")
    status, text = get(cluster.master, "/readyz")
    assert status == 503 and QUESTION in text and QUESTION in get(cluster.master, "/healthz")[1]
    values = metrics(cluster.master)
    assert values["gfs_master_looks_empty"][""] == 1
    assert values["gfs_master_foreign_chunkservers"][""] == 2
    refusal = cluster.fails("backup", tmp_path).err
    assert QUESTION in refusal and "outdated" not in refusal and not os.listdir(tmp_path)
    for command in (("ls", "/"), ("mkdir", "/d")):
        wait_until(lambda: QUESTION in cluster.fails("--timeout", "0.5", *command).err,
                   "the reason")
    for server in cluster.servers:
        said, = (line for line in server.log(100).splitlines() if "event=other_cluster" in line)
        assert "mounted" in said and "empty" not in said.partition("hint=")[2]

    mount(cluster.master)
    cluster.master.start()
    cluster.wait_servers_up(2)
    assert cluster.get_bytes("/a") == b"precious"
    assert get(cluster.master, "/readyz") == (200, "ok\n")


def test_strays_do_not_stop_a_cluster_with_data(make_cluster):
    ours, other = make_cluster(servers=1, master_options=HTTP), make_cluster(servers=2)
    ours.put_bytes(b"x", "/f", "--goal", "1")
    for server in other.servers:
        server.kill()
        ours.add_server(data=server.data)
    wait_until(lambda: ours.json("df")["servers_of_other_cluster"] == 2, "both are refused")
    assert "Correct --master" in ours.ok("df").text
    assert get(ours.master, "/readyz") == (200, "ok\n") and ours.get_bytes("/f") == b"x"


def test_a_group_without_one_disk_and_without_any(folder):
    for group in in_use(GroupCluster(folder, servers=1, master_options=HTTP)):
        group.put_bytes(b"precious", "/a", "--goal", "1")
        group.wait_whole()
        client = gfs.connect(group.master.addr)
        follower = group.follower()
        unmount(follower)
        follower.start()
        wait_until(lambda: f"master {follower.addr}: it has no metadata" in group.ok("df").text,
                   "df names it")
        assert get(follower, "/readyz")[0] == 503
        mount(follower)

        for master in group.masters:
            unmount(master)
        group.master.start()
        wait_until(lambda: all(QUESTION in get(master, "/readyz")[1] for master in group.masters),
                   "no master is ready")

        with client, ThreadPoolExecutor() as pool:
            waiting = pool.submit(client.stat, "/a")
            assert QUESTION in group.fails("backup", folder).err
            for master in group.masters:
                mount(master)
            group.master.start()
            waiting.result()
        group.wait_servers_up(1)
        assert group.get_bytes("/a") == b"precious"


def test_the_last_member_with_metadata_says_so(folder):
    for group in in_use(GroupCluster(folder, servers=0, master_options=HTTP)):
        group.ok("mkdir", "/a")
        group.wait_whole()
        last, *others = group.masters
        index = next(m["index"] for m in group.master_list(last) if m["addr"] == last.addr)
        for master in others:
            unmount(master)
        last.kill()
        last.start()
        wait_until(lambda: "it has metadata, and waits for a majority" in get(last, "/readyz")[1],
                   "the reason")
        assert max(m["index"] for m in group.master_list(last)) >= index > 1

        for master in others:
            master.start()
        wait_until(lambda: get(last, "/readyz")[1].count("(empty)") == 2, "it names both")
        text = group.fails("--timeout", "1", "df").err
        assert "running?" not in text and f"{last.addr} (has no" not in text
        for master in others:
            assert f"{master.addr} (has no metadata: {QUESTION})" in text
            assert "it has no metadata" in get(master, "/readyz")[1]

        unmount(last)
        last.start()
        group.wait_whole()
        mount(last)
        last.start()
        wait_until(lambda: any("another cluster: is every master's disk mounted?" in m["state"]
                               for m in group.master_list(others[0])), "the whole reason")


def test_restore_does_not_choose_between_clusters(make_cluster, tmp_path):
    backups, new = tmp_path / "backups", tmp_path / "new"
    backups.mkdir()
    real, empty = make_cluster(servers=0), make_cluster(servers=0)
    real.ok("backup", backups)
    real.ok("mkdir", "/d")
    newest = [cluster.json("backup", backups)["file"] for cluster in (real, empty)]
    done = restore(new, backups)
    assert done.returncode == 1 and "several clusters" in done.stderr and not new.exists()
    assert all(name in done.stderr for name in newest) and done.stderr.count(".backup") == 2
    assert "2 backups" in done.stderr and "Pass one file" in done.stderr
    assert restore(new, newest[0]).returncode == 0


@pytest.mark.root
@pytest.mark.parametrize("named_by", ["/etc/fstab", "a systemd mount unit"])
def test_nothing_is_created_on_a_mount_point_without_its_disk(named_by, tmp_path):
    point = tmp_path / "my disk-1"
    point.mkdir()
    (tmp_path / "link").symlink_to(point)
    escaped = str(point).replace(" ", "\\040")
    fstab = f"# disks\n\nLABEL=a {escaped}/ xfs nofail 0 0\n"
    (tmp_path / "fstab").write_text(fstab if named_by == "/etc/fstab" else "")
    unit = str(point)[1:].replace("-", "\\x2d").replace(" ", "\\x20").replace("/", "-") + ".mount"
    script = "mount --bind fstab /etc/fstab; mount -t tmpfs tmpfs /run; "
    if named_by != "/etc/fstab":
        script += f"mkdir -p /run/systemd/system; touch '/run/systemd/system/{unit}'; "

    def run(program, *args, before=""):
        return subprocess.run(["unshare", "--mount", "sh", "-ec", script + before + 'exec "$@"',
                               "sh", os.path.join(BIN, program), *args],
                              cwd=tmp_path, capture_output=True, text=True, timeout=30 * SLOW)

    (tmp_path / "master.conf").write_text(f"data = {point}\n")
    for command in (("gfs-master", "--config", "master.conf", *ANY_PORT),
                    ("gfs-master", "--data", "link/data", "--check-config"),
                    ("gfs-chunkserver", "--data", point / "data", "--master", "127.0.0.1:1",
                     *ANY_PORT),
                    ("gfsctl", "serve", *ANY_PORT, "link/a/b")):
        done = run(*command)
        assert f"{point} is not mounted, although {named_by}" in done.stderr, done
        assert done.returncode != 0 and not os.listdir(point)
    check = ("gfs-master", "--data", "link/data", "--check-config")
    assert run(*check, before="mount -t tmpfs tmpfs link/; ").returncode == 0
    assert run("gfs-master", "--data", "my disk-10", "--check-config").returncode == 0


def test_serve_notices_what_is_missing(serve, folder):  # noqa: F811
    one, two = (Path(folder).resolve() / name for name in ("one", "two"))
    assert serve(*ANY_PORT, one, two).stop() == 0
    two.rename(two.with_suffix(".disk"))
    assert f"{two}/chunkserver2 is missing: {QUESTION}" in refused(*ANY_PORT, one, two)
    assert not os.listdir(two)
    (two / "chunkserver2").mkdir()  # the disk was replaced
    assert serve(*ANY_PORT, one, two).stop() == 0

    (one / "master").rename(one / "disk")
    (one / "master").mkdir()
    assert QUESTION in refused(*ANY_PORT, one, two)
