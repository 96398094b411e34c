"""A mount beside the other tools: gfsctl serve, paths inside a mount, undelete, and metrics."""

import os
import re
import signal
import socket
import subprocess
import time
import types
from pathlib import Path

import pytest

from daemon import BIN
from mounts import is_mounted, make_mount, mount, read, write  # noqa: F401
from test_http import declared, metrics
from test_serve import ANY_PORT, GFSCTL, refused, serve  # noqa: F401
from waiting import SLOW, wait_until

pytestmark = pytest.mark.fuse


def test_serve_mounts_and_leaves_no_mount_behind(serve, folder):  # noqa: F811
    data, point = Path(folder, "data"), os.path.realpath(folder) + "/mnt"
    args = (*ANY_PORT, "--servers", "1", "--mount", point, data)
    one = serve(*args)
    write(point + "/f", b"hello")
    assert one.ctl("cat", "/f") == "hello" and f"mounted on {point}\n" in one.text
    assert "mounted there" in refused(*ANY_PORT, "--mount", point, folder + "/other")
    busy = os.open(point, os.O_PATH)
    assert one.stop() == 0 and not is_mounted(point)
    os.close(busy)
    assert one.err.read_text() == ""

    again = serve(*args)
    assert os.listdir(point) == ["f"]
    again.stop(signal.SIGKILL)
    wait_until(lambda: not is_mounted(point), "the mount is gone")
    assert "would hide the data" in refused(*ANY_PORT, "--mount", folder, folder + "/other")


def gfsctl(default, *args, cwd=None):
    """With `default` as the default cluster."""
    env = dict(os.environ, GFS_MASTER=default.master.addr)
    return subprocess.run([GFSCTL, *args], cwd=cwd, env=env, capture_output=True, text=True,
                          timeout=60 * SLOW)


def test_a_path_inside_a_mount_names_its_cluster(cluster, make_cluster, make_mount):  # noqa: F811
    other = make_cluster(servers=1, master_options=["--goal", "1"])
    cluster.ok("mkdir", "-p", "/sub dir/d")
    cluster.put_bytes(b"mounted", "/sub dir/d/f")
    below = make_mount(cluster, "gfs:/sub dir")
    assert gfsctl(other, "cat", "f", "../d/f", cwd=below / "d").stdout == "mounted" * 2
    assert gfsctl(other, "cat", below / "d/f").stdout == "mounted"
    assert gfsctl(other, "cp", below / "d/f", below / "new/").returncode == 0
    assert cluster.exists("/sub dir/new/f")
    assert "refusing" in gfsctl(other, "rm", "-r", ".", cwd=below / "d").stderr
    assert "two clusters" in gfsctl(other, "mv", "f", "/g", cwd=below / "d").stderr
    assert "two clusters" in gfsctl(other, "--master", other.master.addr, "rm", "d/f",
                                    cwd=below.path).stderr

    # What works without the mount keeps its meaning.
    done = gfsctl(other, "rm", "-f", below / "d/f")
    assert done.returncode == 0 and "/sub dir/d/f" in done.stderr and cluster.exists("/sub dir/d/f")
    assert gfsctl(other, "mkdir", "-p", below / "d").returncode == 0
    other.put_bytes(b"default", below / "d/f")
    done = gfsctl(other, "cat", below / "d/f")
    assert (done.stdout, done.stderr) == ("default", "")
    other.ok("rm", "-r", "/" + below.path.split("/")[1])
    assert gfsctl(other, "undelete", below / "d/f").returncode == 0 and other.exists(below / "d/f")


def describe(root):
    found = {}
    for path in Path(root).rglob("*"):
        st = path.lstat()
        content = os.readlink(path) if path.is_symlink() else read(path) if path.is_file() else None
        found[str(path.relative_to(root))] = (st.st_mode, st.st_uid, content)
    return found


def test_undelete_restores_a_tree_after_rm_rf(cluster, mount):  # noqa: F811
    subprocess.run(["sh", "-ec", """
        mkdir -p t/a/b t/empty t/a.x
        echo one >t/a/b/f; echo two >t/a.x/g; echo old >t/h; echo new >t/h.tmp; mv t/h.tmp t/h
        ln -s a/b/f t/link; mkfifo t/fifo; chmod 750 t/a"""], cwd=mount.path, check=True)
    write(mount / "t/gone", b"old")
    os.unlink(mount / "t/gone")
    gone_ms = time.time_ns() // 10**6
    wait_until(lambda: time.time_ns() // 10**6 > gone_ms + 100, "the clock has advanced")
    before = describe(mount / "t")
    subprocess.run(["rm", "-rf", mount / "t"], check=True)
    since = f"@{(gone_ms + 50) / 1000:.3f}"
    done = gfsctl(cluster, "undelete", "-r", "--since", since, mount / "t")
    assert done.returncode == 0, done
    wait_until(lambda: os.path.exists(mount / "t"), "the mount shows the tree")
    assert describe(mount / "t") == before
    assert "restored /t/gone\n" in gfsctl(cluster, "undelete", "-r", "t", cwd=mount.path).stdout


def test_the_metrics_count_operations_and_bytes(cluster, make_mount, folder):  # noqa: F811
    mounted = make_mount(cluster, "-o", "http=127.0.0.1:0")
    page = types.SimpleNamespace(http=lambda: re.search(r"http on (\S+)", mounted.log())[1])
    os.mkdir(mounted / "d")
    with open(mounted / "d/f", "wb", buffering=0) as file:
        file.write(bytes(300000))
        os.fsync(file.fileno())
    found = metrics(page)
    assert set(found) == declared("client/mount/mount_metrics.tbl",
                                  "common/metrics/process_metrics.tbl")
    assert found["gfs_mount_operations_total"]['type="mkdir"'] == 1
    assert found["gfs_mount_sent_bytes_total"][""] >= 300000

    with socket.create_server(("127.0.0.1", 0)) as taken:
        options = f"connect_timeout=2m,http=127.0.0.1:{taken.getsockname()[1]}"
        done = subprocess.run([os.path.join(BIN, "gfs-mount"), "-o", options,
                               f"gfs://{cluster.master.addr}", folder],
                              capture_output=True, text=True, timeout=150)
    assert (done.returncode, done.stderr.count("\n")) == (1, 1) and "in use" in done.stderr


@pytest.mark.parametrize("option", ["rw", "writeback", "lookupcache=none"])
def test_a_directory_returns_while_it_is_held(cluster, make_mount, option):  # noqa: F811
    mounted = make_mount(cluster, "-o", option)
    for name in ("removed", "replaced"):
        os.makedirs(mounted / f"t/{name}")
        write(mounted / f"t/{name}/f", b"old")
    cluster.ok("snapshots", "create", "/t", "s")
    held = [os.open(mounted / f"t/{name}", os.O_PATH) for name in ("removed", "replaced")]
    try:
        subprocess.run(["sh", "-ec", "rm -r removed replaced/f; mkdir new; mv -T new replaced"],
                       cwd=mounted / "t", check=True)
        cluster.ok("snapshots", "rollback", "/t", "s")
        for name in ("removed", "replaced"):
            wait_until(lambda: os.path.exists(mounted / f"t/{name}/f"), f"{name} is back")
            write(mounted / f"t/{name}/g", b"new")
            assert sorted(os.listdir(mounted / f"t/{name}")) == ["f", "g"]
    finally:
        for fd in held:
            os.close(fd)


def test_an_archive_on_its_own_mount_is_no_backup(cluster, mount, make_cluster):  # noqa: F811
    other = make_cluster()
    for source, name in ((cluster, "own"), (other, "other")):
        source.put_bytes(b"data", "/f")
        source.ok("mirror", "--archive", "gfs:/", mount / name)
        assert bool(source.ctl("--json", "status").json()["backups"]) == (source is other)
