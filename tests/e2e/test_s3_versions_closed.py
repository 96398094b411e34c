"""A file that a mount has closed becomes a version, even if its sync has only just begun."""

import contextlib
import os
import signal
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pytest

import wire
from mounts import Mount, signal_servers, write
from test_s3_versions_mount import box, mounted, plain  # noqa: F401
from waiting import wait_until

pytestmark = pytest.mark.root

ROUNDS = 5
DATA = bytes(range(256)) * 8192


@pytest.fixture(params=["async_close", "async"])
def early(request, site, box, folder):  # noqa: F811
    """The bucket's directory on a mount whose close does not wait."""
    mount = Mount(site.cluster.master.addr, os.path.join(folder, "early"), ("-o", request.param))
    try:
        yield Path(mount.wait_mounted() / box.top[1:])
    finally:
        assert mount.finish() == 0, mount.log()


def test_a_closed_file_is_kept_whoever_takes_its_key(box, early):  # noqa: F811
    other = Path(box.dir)
    changes = {
        "removed here": lambda key: (early / key).unlink(),
        "removed elsewhere": lambda key: (other / key).unlink(),
        "replaced elsewhere": lambda key: (other / "next").rename(other / key),
        "deleted": lambda key: box.s3.delete_object(Bucket=box.name, Key=key),
        "uploaded": lambda key: box.put(key, b"new"),
    }
    for name, change in changes.items():
        for number in range(ROUNDS):
            key = f"{name} {number}"
            write(other / "next", b"new")
            write(early / key, DATA)
            change(key)
            assert [body == DATA for body in box.bodies(key)] == [False, True], key


@contextlib.contextmanager
def stalled_close(box, folder, key):  # noqa: F811
    """Another mount has closed b"old" under this key, and stops before its sync. The chunkservers
    are left stopped too."""
    slow = Mount(box.cluster.master.addr, os.path.join(folder, "slow"), ("-o", "async_close"))
    try:
        with open(slow.wait_mounted() / f"{box.top[1:]}/{key}", "wb") as file:
            signal_servers(box.cluster, signal.SIGSTOP)
            file.write(b"old")
        os.kill(slow.daemon_pid(), signal.SIGSTOP)
        yield
    finally:
        signal_servers(box.cluster, signal.SIGCONT)
        os.kill(slow.daemon_pid(), signal.SIGCONT)
        assert slow.finish() == 0, slow.log()


def test_a_rename_waits_for_both_of_its_closed_files(box, early, folder):  # noqa: F811
    paths = f"{box.top}/next", f"{box.top}/key"
    peer = wire.Peer(box.cluster.master.port, wire.ROLE_CLIENT)
    with contextlib.closing(peer), open(early / "next", "wb") as file:
        with stalled_close(box, folder, "key"):
            file.write(b"new")
            file.close()
            rename = wire.field(1, paths[0].encode()) + wire.field(2, paths[1].encode())
            peer.sock.sendall(wire.frame(wire.RENAME, rename, request=100))
            with contextlib.suppress(wire.Refused):  # any reply shows that the rename has arrived
                peer.call(wire.LOOKUP, wire.field(1, b"/"))
            signal_servers(box.cluster, signal.SIGCONT)
            wait_until(lambda: len(box.cluster.json("locks")) < 2, "the first file is synced")
        wire.read_frame(peer.sock)
    if box.bodies("next")[:1] == [b"new"]:  # a long wait ends with BUSY
        box.cluster.ok("mv", *paths)
    assert box.bodies("key") == [b"new", b"old"]


def test_removing_a_tree_waits_for_the_closed_files_in_it(box, folder):  # noqa: F811
    os.makedirs(f"{box.dir}/tree/below")
    with stalled_close(box, folder, "tree/below/key"):
        signal_servers(box.cluster, signal.SIGCONT)
        box.cluster.ctl("--timeout", 1, "rm", "-r", f"{box.top}/tree")
    box.cluster.ok("rm", "-rf", f"{box.top}/tree")
    assert b"old" in box.bodies("tree/below/key")


def test_moving_a_tree_away_waits_for_the_closed_files_in_it(box, folder):  # noqa: F811
    os.makedirs(f"{box.dir}/tree/below")
    move = "mv", f"{box.top}/tree", "/moved away"
    with stalled_close(box, folder, "tree/below/key"):
        signal_servers(box.cluster, signal.SIGCONT)
        box.cluster.ctl("--timeout", 1, *move)
    if os.path.exists(f"{box.dir}/tree"):
        box.cluster.ok(*move)
    assert b"old" in box.bodies("tree/below/key")


def test_later_closes_cannot_delay_the_removal_of_a_tree(box, early, folder):  # noqa: F811
    """They sync by themselves. A close beside the tree still returns early."""
    os.makedirs(f"{box.dir}/tree")
    remove = "rm", "-r", f"{box.top}/tree"
    with (open(early / "tree/later", "wb") as later, open(early / "beside", "wb") as beside,
          ThreadPoolExecutor(2) as pool):
        with stalled_close(box, folder, "tree/key"):
            removed = pool.submit(box.cluster.ok, *remove)
            box.cluster.ctl("--timeout", 1, *remove)  # by now a removal has arrived
            later.write(b"later")
            closed = pool.submit(later.close)
            beside.write(b"beside")
            beside.close()
            assert wait([closed], 0.3).not_done
            signal_servers(box.cluster, signal.SIGCONT)
            closed.result()
        removed.result()
    assert b"old" in box.bodies("tree/key")
    assert b"later" in box.bodies("tree/later")


@pytest.mark.parametrize("mode", ["r+b", "ab"])
def test_reopening_a_closed_file_keeps_its_version(box, early, mode):  # noqa: F811
    def write_twice(key):
        write(early / key, b"first")
        with open(early / key, mode) as file:
            file.write(b"second")

    keys = [f"key {number}." for number in range(80)]
    with ThreadPoolExecutor(40) as pool:
        list(pool.map(write_twice, keys))
    os.statvfs(early)  # waits for the closed files
    assert [key for key in keys if box.bodies(key)[1:] != [b"first"]] == []


def test_no_close_is_early_while_the_versions_of_its_tree_are_saved(box, early):  # noqa: F811
    """The removal stays at ending the file's lease, because the chunkservers are stopped."""
    os.makedirs(f"{box.dir}/tree")
    remove = "rm", "-r", f"{box.top}/tree"
    with open(early / "tree/key", "wb", buffering=0) as file, ThreadPoolExecutor(2) as pool:
        file.write(b"synced")
        os.fsync(file)
        try:
            signal_servers(box.cluster, signal.SIGSTOP)
            removed = pool.submit(box.cluster.ctl, *remove)
            box.cluster.ctl("--timeout", 1, *remove)  # by now a removal has arrived
            file.write(b", and more")
            closed = pool.submit(file.close)
            is_early = bool(wait([closed], 0.3).done) and not removed.done()
        finally:
            signal_servers(box.cluster, signal.SIGCONT)
        closed.result()
    assert not is_early
