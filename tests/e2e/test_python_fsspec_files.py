"""gfs:// files that fail, are cached or pickled, or are on several clusters."""

import contextlib
import errno
import gzip
import os
import pathlib
import pickle
import subprocess
import sys
import zipfile

import fsspec
import pytest
from fsspec.callbacks import Callback

from cluster import MIB, random_bytes
from daemon import ROOT

sys.path.insert(0, os.path.join(ROOT, "python"))

from gfs import errors  # noqa: E402
from gfs.fsspec import GFSFileSystem  # noqa: E402

fsspec.register_implementation("gfs", GFSFileSystem, clobber=True)


@pytest.fixture
def url(cluster):
    return f"gfs://{cluster.master.addr}"


@pytest.fixture
def fs(cluster):
    return fsspec.filesystem("gfs", master=cluster.master.addr)


@contextlib.contextmanager
def closed_in_finally(file):
    try:
        yield file
    finally:
        file.close()


@contextlib.contextmanager
def closed_in_except(file):
    try:
        yield file
    except KeyError:
        file.close()
        raise
    file.close()


@pytest.mark.parametrize("compression", [None, "gzip", "bz2", "xz", "zip"])
def test_a_failed_write_keeps_the_old_file(fs, url, compression):
    ways = [lambda mode: fsspec.open(f"{url}/f", mode, compression=compression),
            lambda mode: fs.open("/f", mode, compression=compression),
            lambda mode: contextlib.closing(fs.open("/f", mode, compression=compression)),
            lambda mode: closed_in_finally(fs.open("/f", mode, compression=compression)),
            lambda mode: closed_in_except(fs.open("/f", mode, compression=compression))]
    for way in ways:
        for mode, data in (("wb", b"new"), ("wt", "new")):
            fs.pipe_file("/f", b"good")
            with pytest.raises(KeyError), way(mode) as file:
                file.write(data)
                raise KeyError
            del file
            assert fs.cat_file("/f") == b"good"
            with way(mode) as file:
                file.write(data)
            with fsspec.open(f"{url}/f", compression=compression) as file:
                assert file.read() == b"new"


def test_a_handled_exception_discards_nothing(fs, url):
    file = fs.open("/fallback", "wb")
    try:
        raise KeyError
    except KeyError:
        file.write(b"fallback")
        file.close()
    with pytest.raises(KeyError):
        try:
            raise KeyError
        finally:
            with fsspec.open(f"{url}/report", "wb") as file:
                file.write(b"report")
    with pytest.raises(KeyError), fsspec.open(f"{url}/report", "ab") as file:
        file.write(b", more")
        raise KeyError
    assert fs.cat(["/fallback", "/report"]) == {"/fallback": b"fallback",
                                                "/report": b"report, more"}


def test_a_raise_that_is_not_reached_discards_nothing(fs):
    file = fs.open("/f", "wb")
    try:
        file.write(b"all")
        raise EOFError
    except EOFError as error:
        file.close()
        if error.args:
            raise
    assert fs.cat_file("/f") == b"all"


def test_a_transaction_leaves_out_a_failed_file(fs):
    with fs.transaction:
        with contextlib.suppress(KeyError), fs.open("/failed", "wb"):
            raise KeyError
        with fs.open("/whole", "wb", compression="gzip") as file:
            file.write(b"whole")
        assert fs.ls("/") == []
    assert fs.find("/") == ["/whole"] and gzip.decompress(fs.cat_file("/whole")) == b"whole"


def test_a_failed_open_keeps_the_old_file(fs):
    fs.pipe_file("/f", b"good")
    with pytest.raises(LookupError):
        fs.open("/f", "w", encoding="no such encoding")
    assert fs.cat_file("/f") == b"good"


def test_a_url_makes_parent_directories(url):
    for_url, path = fsspec.core.url_to_fs(f"{url}/a/b/f")
    for_url.pipe_file(path, b"1")
    strict, path = fsspec.core.url_to_fs(f"{url}/c/d/f", auto_mkdir=False)
    with pytest.raises(FileNotFoundError):
        strict.pipe_file(path, b"1")
    assert strict.find("gfs:/") == ["/a/b/f"]


def test_caches_and_pickles(fs, url, folder):
    data = random_bytes(12 * MIB)
    with fs.open("/f", "wb", cache_type="readahead", block_size=MIB) as file:
        file.write(data)
    for _ in range(2):
        options = {"blockcache": {"cache_storage": f"{folder}/cache"}}
        with fsspec.open(f"blockcache::{url}/f", **options) as file:
            file.seek(11 * MIB)
            assert file.read() == data[11 * MIB:] and file.cache.blocks == {2}
    for options in ({}, {"cache_type": "none"}):
        with fs.open("/f", **options) as file:
            file.read(10)
            with pickle.loads(pickle.dumps(file)) as again:
                assert again.read(10) == data[10:20] == file.read(10)


def test_private_files_stay_private(fs, folder):
    fs.pipe_file("/f", b"old", permissions=0o600)
    fs.pipe_file("/f", b"new")
    fs.get_file("/f", f"{folder}/f")
    fs.put_file(f"{folder}/f", "/back")
    modes = [fs.info("/f")["mode"], os.stat(f"{folder}/f").st_mode, fs.info("/back")["mode"]]
    assert [mode & 0o777 for mode in modes] == [0o600] * 3


def test_copies_of_private_things_stay_private(fs, folder):
    fs.client.mkdir("/d", 0o700)
    fs.pipe_file("/d/public", b"new")
    fs.pipe_file("/private", b"old", permissions=0o600)
    fs.client.symlink("private", "/link")
    fs.pipe_file("/link", b"new")
    fs.copy("/d/public", "/private")
    fs.copy("/d", "/a/copy", recursive=True)
    fs.get("/d", f"{folder}/d", recursive=True)
    fs.put(f"{folder}/d", "/back", recursive=True)
    modes = [fs.info(path)["mode"] & 0o777
             for path in ("/link", "/private", "/a", "/a/copy", "/back")]
    assert modes == [0o644, 0o600, 0o755, 0o700, 0o700]


def test_several_clusters(fs, url, cluster, make_cluster, monkeypatch):
    other = make_cluster(servers=1, master_options=["--goal", "1"])
    far = f"gfs://{other.master.addr}"
    fs.pipe_file("/f", b"first")
    fs.pipe_file(f"{far}/f", b"second")
    assert other.get_bytes("/f") == b"second" and fs.cat_file(f"{far}/f") == b"second"
    with contextlib.suppress(ValueError), fsspec.open_files([f"{url}/f", f"{far}/f"]) as files:
        assert [file.read() for file in files] == [b"first", b"second"]  # old releases refuse it
    for call in (lambda: fs.rm(f"{far}/f"), lambda: fs.copy(f"{url}/f", f"{far}/g"),
                 lambda: fs.mv(f"{far}/f", f"{url}/g"), lambda: fs.ls(f"{far}/"),
                 lambda: fs.glob(f"{far}/*"), lambda: fs.cat([f"{url}/f", f"{far}/f"])):
        with pytest.raises(ValueError, match="another cluster"):
            call()
    assert fs.ls(f"gfs://localhost:{cluster.master.port}/", detail=False) == ["/f"]
    for one, data in ((cluster, b"first"), (other, b"second")):
        monkeypatch.setenv("GFS_MASTER", one.master.addr)
        with fsspec.open("gfs:///f") as file:
            assert file.read() == data


def test_get_follows_no_link_below_its_target(fs, folder):
    fs.mkdir("/tree/sub")
    fs.pipe({"/tree/file": b"new", "/tree/sub/file": b"new"})
    outside, target = pathlib.Path(folder, "outside"), pathlib.Path(folder, "target")
    outside.mkdir()
    target.mkdir()
    (outside / "file").write_bytes(b"untouched")
    (target / "file").symlink_to(outside / "file")
    (target / "sub").symlink_to(outside)
    with pytest.raises(NotADirectoryError):
        fs.get("/tree/", str(target), recursive=True)
    assert (outside / "file").read_bytes() == b"untouched"
    assert (target / "file").read_bytes() == b"new"


def test_an_unfinished_transfer_replaces_nothing(fs, folder):
    local = pathlib.Path(folder, "local", "f")
    local.parent.mkdir()
    local.write_bytes(b"local")
    fs.pipe_file("/f", b"remote")

    class Failing(Callback):
        def relative_update(self, inc=1):
            raise KeyError

    class Rewriting(Callback):
        def relative_update(self, inc=1):
            local.write_bytes(b"new")

    with pytest.raises(KeyError):
        fs.get_file("/f", local, callback=Failing())
    assert local.read_bytes() == b"local" and os.listdir(local.parent) == ["f"]
    with pytest.raises(OSError, match="changed while it was read"):
        fs.put_file(local, "/f", callback=Rewriting())
    assert fs.cat_file("/f") == b"remote"


def test_two_writers_in_mode_a(fs):
    with fs.open("/log", "ab") as last, fs.open("/log", "ab") as first:
        first.write(b"one\n")
        last.write(b"two\n")
    assert fs.cat_file("/log") == b"one\ntwo\n"


def test_a_name_that_exists_is_no_pattern(fs, folder):
    fs.pipe({"/a[1]": b"meant", "/a1": b"other"})
    assert fs.cat("/a[1]") == b"meant"
    fs.get("/a[1]", f"{folder}/b[2]")
    fs.put(f"{folder}/b[2]", "/")
    fs.rm("/a[1]")
    assert fs.cat("/*") == {"/a1": b"other", "/b[2]": b"meant"}


def test_get_notices_a_truncated_source(fs, folder):
    class Truncating(Callback):
        def relative_update(self, inc=1):
            fs.client.truncate("/f", 0)

    local = pathlib.Path(folder, "f")
    local.write_bytes(b"local")
    fs.pipe_file("/f", b"A" * 16 * MIB)
    with pytest.raises(OSError, match="changed while it was read"):
        fs.get_file("/f", local, callback=Truncating())
    assert local.read_bytes() == b"local"


def test_an_unreadable_directory_is_not_copied_as_empty(fs, folder, monkeypatch):
    fs.makedirs("/d/closed")
    fs.pipe_file("/d/closed/f", b"x")
    scandir = fs.client.scandir

    def refusing(path):
        if path == "/d/closed":
            raise errors.make("ACCESS", errno.EACCES, "permission denied", False)
        return scandir(path)
    monkeypatch.setattr(fs.client, "scandir", refusing)
    for source in ("/d", ["/d"], "/d/closed"):
        with pytest.raises(PermissionError):
            fs.get(source, f"{folder}/copy", recursive=True)


def test_a_file_that_an_exception_leaves_unclosed_is_discarded(fs):
    def write(mode, data):
        file = fs.open("/f", mode)
        file.write(data)
        raise KeyError

    fs.pipe_file("/f", b"good")
    for args in ("wb", b"half"), ("w", "half"):
        with contextlib.suppress(KeyError):
            write(*args)
        try:
            write(*args)
        except KeyError as error:
            assert not error.args
        assert fs.cat_file("/f") == b"good"


@pytest.mark.parametrize("end, stored", [
    ("pass", b"new"), ("1 / 0", b"old"), ("with file: sys.exit(1)", b"old"),
    ("with file: sys.exit()", b"new"), ("try: sys.exit(0)\nfinally: file.close()", b"new")])
def test_a_file_is_stored_if_its_program_succeeds(cluster, fs, end, stored):
    fs.pipe_file("/f", b"old")
    program = f"import sys, gfs.fsspec\nfs = gfs.fsspec.GFSFileSystem('{cluster.master.addr}')\n" \
              f"file = fs.open('/f', 'wb')\nfile.write(b'new')\n{end}"
    done = subprocess.run([sys.executable, "-Bc", program],
                          env={**os.environ, "PYTHONPATH": f"{ROOT}/python"})
    assert (fs.cat_file("/f"), done.returncode == 0) == (stored, stored == b"new")


@pytest.mark.parametrize("arguments", ["*_", "number, frame"])
def test_a_signal_handler_that_exits_with_0_stores_no_partial_file(cluster, fs, arguments):
    fs.pipe_file("/f", b"old")
    program = f"""import signal, sys, gfs.fsspec
signal.signal(signal.SIGTERM, lambda {arguments}: sys.exit(0))
with gfs.fsspec.GFSFileSystem('{cluster.master.addr}').open('/f', 'wb') as file:
    file.write(b'half')
    signal.raise_signal(signal.SIGTERM)"""
    subprocess.run([sys.executable, "-Bc", program], check=True,
                   env={**os.environ, "PYTHONPATH": f"{ROOT}/python"})
    assert fs.cat_file("/f") == b"old"


def test_closing_a_generator_does_not_lose_its_file_silently(fs):
    def sink():
        with fs.open("/f", "w") as file:
            while True:
                file.write((yield))

    writer = sink()
    next(writer)
    with pytest.raises(OSError, match="not stored"):
        writer.close()


@pytest.mark.parametrize("is_append", [True, False])
def test_get_tells_an_append_from_a_longer_rewrite(fs, folder, is_append):
    class Changing(Callback):
        def relative_update(self, inc=1):
            if fs.size("/f") == 5 * MIB:
                with fs.client.open("/f", "ab" if is_append else "r+b") as file:
                    file.write(b"B" * 6 * MIB)

    local = pathlib.Path(folder, "f")
    fs.pipe_file("/f", b"A" * 5 * MIB)
    with contextlib.nullcontext() if is_append else pytest.raises(OSError, match="changed while"):
        fs.get_file("/f", local, callback=Changing())
    assert local.exists() == is_append


@pytest.mark.parametrize("pattern", ["*", "**"])
def test_the_only_match_of_a_star_keeps_its_name(fs, pattern):
    for day in "12":
        fs.makedirs(f"/stage/day={day}")
        fs.pipe_file(f"/stage/day={day}/part", day.encode())
        fs.mv(f"/stage/{pattern}", "/table/", recursive=True)
    assert fs.find("/") == ["/table/day=1/part", "/table/day=2/part"]


def test_a_file_stays_open_after_a_loop_over_some_lines(fs):
    fs.pipe_file("/f", b"head\nrest\n")
    with fs.open("/f") as file:
        assert next(iter(file)) == b"head\n" and file.read() == b"rest\n"


def test_a_failed_transaction_touches_nothing(fs):
    with pytest.raises(KeyError), fs.transaction:
        fs.touch("/_SUCCESS")
        raise KeyError
    assert fs.ls("/") == []


def test_a_record_after_plain_bytes_comes_with_a_warning(fs):
    fs.pipe_file("/table.csv", b"a,b\n")
    with pytest.warns(RuntimeWarning, match="not a record file"):
        fs.client.append("/table.csv", b"1,2\n")


@pytest.mark.parametrize("mode, line", [("a", "line"), ("ab", b"line")])
def test_an_exception_keeps_what_was_appended(fs, mode, line):
    with pytest.raises(KeyError), fs.open("/log", mode) as file:
        file.write(line)
        raise KeyError
    assert fs.cat_file("/log") == b"line"


@pytest.mark.parametrize("command", [["chown", "4321"], ["chown", ":4321"], ["chmod", "4755"]])
def test_a_copy_belongs_to_its_maker(cluster, fs, command):
    fs.pipe({"/source": b"data", "/new": b""})
    cluster.ok(*command, "/source")
    fs.copy("/source", "/copy")
    copy, new = fs.info("/copy"), fs.info("/new")
    assert (copy["uid"], copy["gid"], copy["mode"] & 0o7000) == (new["uid"], new["gid"], 0)
    assert fs.cat_file("/copy") == b"data"


@pytest.mark.parametrize("mode, compression", [("w", None), ("w", "gzip"), ("wb", "gzip")])
def test_a_transaction_completes_a_file_that_is_still_open(fs, mode, compression):
    with fs.transaction:
        file = fs.open("/f", mode, compression=compression)
        file.write(b"whole" if "b" in mode else "whole")
    file.close()
    with fs.open("/f", compression=compression) as stored:
        assert stored.read() == b"whole"


def test_a_walk_skips_a_directory_that_goes_meanwhile(fs):
    fs.makedirs("/d/gone")
    walk = fs.client.walk("/d")
    next(walk)
    fs.rmdir("/d/gone")
    assert list(walk) == []


@pytest.mark.filterwarnings("ignore:GzipFile was opened for writing")
def test_the_standard_library_can_use_its_files(fs):
    for opener in fs.open, fs.client.open:
        with opener("/f", "wb") as file, gzip.GzipFile(fileobj=file) as packed:
            packed.write(b"x")
        assert gzip.decompress(fs.cat_file("/f")) == b"x"
    fs.pipe_file("/short", b"abc")
    with fs.client.open("/short", "rb") as file:
        assert not zipfile.is_zipfile(file)
    fs.rm([])
