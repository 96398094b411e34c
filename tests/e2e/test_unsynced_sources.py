"""A source that is overwritten while it is read, by a writer that syncs only later."""

import os
import sys

import pytest
from fsspec.callbacks import Callback

from cluster import MIB
from daemon import ROOT
from test_copy_safety import run_paused
from waiting import wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402
from gfs.fsspec import GFSFileSystem  # noqa: E402
from gfs.mapreduce import Job, JobError  # noqa: E402

OLD, NEW = ((word.ljust(1023) + b"\n") * 8 * 1024 for word in (b"old", b"new"))


@pytest.fixture
def client(cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GFS_MASTER", cluster.master.addr)
    cluster.put_bytes(OLD, "/f")
    with gfs.connect() as connected:
        yield connected


@pytest.fixture
def writer(client):
    with client.open_raw("/f", gfs.OpenFlags.WRITE) as file:
        yield file


def overwrite(client, writer):
    before = client.stat("/f")
    writer.pwrite(NEW, 0)
    wait_until(lambda: client.read("/f")[:MIB] == NEW[:MIB], "others read the new bytes")
    assert client.stat("/f") == before


def test_a_finished_put_has_no_writer(client):
    with client.open_raw("/f") as file:
        file.stat()
        assert not file.has_writer()


@pytest.mark.parametrize("has_synced", [False, True])
def test_get(cluster, client, writer, has_synced):
    if has_synced:
        writer.pwrite(OLD, 0)
        writer.sync()
    err, code = run_paused(cluster, ["get", "--resume", "/f", "f"], "write",
                           os.path.abspath(".f.gfspart"), lambda: overwrite(client, writer))
    assert code == 1 and "changed while" in err and not os.path.exists("f")


def test_a_writer_that_changes_nothing_does_no_harm(cluster, client, writer):
    writer.pwrite(NEW, 0)
    writer.sync()
    cluster.ok("get", "/f", "f")
    GFSFileSystem(master=cluster.master.addr).get_file("/f", "g")
    Job(lambda path, line: []).run("/f", "/out", local=True)
    assert os.path.getsize("f") == os.path.getsize("g") == len(NEW)


def test_fsspec(cluster, client, writer):
    class Overwriting(Callback):
        def relative_update(self, inc=1):
            overwrite(client, writer)

    with pytest.raises(OSError, match="changed while"):
        GFSFileSystem(master=cluster.master.addr).get_file("/f", "f", callback=Overwriting())


def test_mapreduce(client, writer):
    once = [overwrite]

    def overwriting(path, line):
        while once:
            once.pop()(client, writer)
        return []

    with pytest.raises(JobError, match="/f was changed during the job"):
        Job(overwriting).run("/f", "/out", local=True)
