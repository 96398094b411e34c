"""gfs:// behaves as fsspec's own local file system does: each scenario runs on both."""

import io
import os
import sys

import fsspec
import pytest
from fsspec.callbacks import Callback

from cluster import MIB, random_bytes
from daemon import ROOT

sys.path.insert(0, os.path.join(ROOT, "python"))

from gfs.fsspec import GFSFileSystem  # noqa: E402

fsspec.register_implementation("gfs", GFSFileSystem, clobber=True)


@pytest.fixture
def fs(cluster):
    return fsspec.filesystem("gfs", master=cluster.master.addr)


def fill(fs, root):
    """The tree of fsspec's abstract tests."""
    fs.makedirs(f"{root}/source/subdir/nesteddir")
    for name in ("file1", "file2", "subdir/subfile1", "subdir/subfile2", "subdir/nesteddir/nestedfile"):
        fs.pipe_file(f"{root}/source/{name}", name.encode())
    fs.makedirs(f"{root}/target")


def tree(fs, root):
    return {name[len(root):]: entry["type"] == "directory" or fs.cat_file(name)
            for name, entry in fs.find(root, withdirs=True, detail=True).items() if name != root}


# Releases of fsspec differ in how their local file system spells it.
ANY_DEPTH = "**/*" if hasattr(fsspec.utils, "glob_translate") else "**"

# Each does the same on a tree; what it leaves, returns or raises must be the same.
SAME = {
    "copy a file to a name": lambda fs, r: fs.copy(f"{r}/source/file1", f"{r}/target/new"),
    "copy a file into a directory": lambda fs, r: fs.copy(f"{r}/source/file1", f"{r}/target/"),
    "copy over a file": lambda fs, r: fs.copy(f"{r}/source/file1", f"{r}/source/file2"),
    "copy a tree": lambda fs, r: fs.copy(f"{r}/source", f"{r}/target/new", recursive=True),
    "copy a glob": lambda fs, r: fs.copy(f"{r}/source/file*", f"{r}/target/"),
    "copy what is not there": lambda fs, r: fs.copy(f"{r}/none", f"{r}/target/new"),
    "move a file": lambda fs, r: fs.mv(f"{r}/source/file1", f"{r}/target/new"),
    "remove a file": lambda fs, r: fs.rm(f"{r}/source/file1"),
    "remove a tree": lambda fs, r: fs.rm(f"{r}/source", recursive=True),
    "remove a full directory": lambda fs, r: fs.rmdir(f"{r}/source"),
    "make a directory twice": lambda fs, r: fs.makedirs(f"{r}/source"),
    "make a directory, if need be": lambda fs, r: fs.makedirs(f"{r}/source/a/b", exist_ok=True),
    "make one where one is": lambda fs, r: fs.mkdir(f"{r}/target"),
    "make one below none": lambda fs, r: fs.mkdir(f"{r}/a/b/c"),
    "glob": lambda fs, r: [name[len(r):] for name in fs.glob(f"{r}/source/{ANY_DEPTH}1")],
    "expand a path": lambda fs, r: [name[len(r):] for name in
                                    fs.expand_path(f"{r}/source/sub*", recursive=True)],
    "list": lambda fs, r: sorted(name[len(r):] for name in fs.ls(f"{r}/source", detail=False)),
    "list a file": lambda fs, r: fs.info(f"{r}/source/file1")["size"],
    "list what is not there": lambda fs, r: fs.ls(f"{r}/none"),
    "find with a depth": lambda fs, r: len(fs.find(f"{r}/source", maxdepth=1)),
    "disk usage": lambda fs, r: fs.du(f"{r}/source"),
    "what it is": lambda fs, r: [(fs.exists(p), fs.isdir(p), fs.isfile(p)) for p in
                                 (f"{r}/source", f"{r}/source/file1", f"{r}/none")],
    "touch": lambda fs, r: fs.touch(f"{r}/source/file1"),
    "touch and keep": lambda fs, r: fs.touch(f"{r}/source/file1", truncate=False),
    "read slices": lambda fs, r: [fs.cat_file(f"{r}/source/file1", a, b) for a, b in
                                  ((None, None), (1, 3), (-2, None), (None, -2), (2, 99))],
    "read many": lambda fs, r: sorted(fs.cat(f"{r}/source/file*").values()),
    "head and tail": lambda fs, r: (fs.head(f"{r}/source/file1", 2), fs.read_text(f"{r}/source/file1")),
    "append": lambda fs, r: fs.open(f"{r}/source/file1", "ab").__enter__().write(b"more"),
    "open what is not there": lambda fs, r: fs.open(f"{r}/none"),
    "a block with whole lines": lambda fs, r: fs.read_block(f"{r}/source/file1", 1, 3, b"e"),
}


def outcome(fs, root, do):
    fill(fs, root)
    try:
        said = do(fs, root)
    except OSError as error:
        said = next(cls for cls in type(error).__mro__ if cls.__module__ == "builtins")
    return said, tree(fs, root)


def test_it_behaves_as_the_local_one(fs, folder):
    local = fsspec.filesystem("file", auto_mkdir=True)
    for number, (name, do) in enumerate(SAME.items()):
        here = os.path.join(folder, f"local{number}")
        assert outcome(fs, f"/{number}", do) == outcome(local, here, do), name


# What fsspec's documentation says of copy, get and put: sources, target, options, and what the target
# directory has then. Old releases of fsspec do otherwise, also with local files.
TREE = {"recursive": True}
LEVEL = {"recursive": True, "maxdepth": 1}
BELOW = "nesteddir/ nesteddir/nestedfile subfile1 subfile2"
NEW = "new/ new/nesteddir/ new/nesteddir/nestedfile new/subfile1 new/subfile2"
SUBDIR = "subdir/ subdir/nesteddir/ subdir/nesteddir/nestedfile subdir/subfile1 subdir/subfile2"
TRANSFERS = {
    "a file into a directory": ("source/subdir/subfile1", "target/", {}, "subfile1"),
    "a file to a directory's name": ("source/subdir/subfile1", "target", {}, "subfile1"),
    "a file into a new directory": ("source/subdir/subfile1", "target/new/", {}, "new/ new/subfile1"),
    "a file to a name below a new directory": ("source/file1", "target/new/name", {}, "new/ new/name"),
    "a tree into a directory": ("source/subdir", "target/", TREE, SUBDIR),
    "a tree to a directory's name": ("source/subdir", "target", TREE, SUBDIR),
    "what a tree has into a directory": ("source/subdir/", "target/", TREE, BELOW),
    "a tree to a new directory": ("source/subdir", "target/new", TREE, NEW),
    "a tree without recursive": ("source/subdir", "target/", {}, ""),
    "a tree, one level of it": ("source/subdir", "target", LEVEL, "subdir/ subdir/subfile1 subdir/subfile2"),
    "one level with one file": ("source/subdir/nesteddir", "target/new", LEVEL, "new/ new/nestedfile"),
    "what a tree has, one level of it": ("source/subdir/", "target/new/", LEVEL,
                                         "new/ new/subfile1 new/subfile2"),
    "a glob into a directory": ("source/subdir/*", "target/", {}, "subfile1 subfile2"),
    "a glob into a new directory": ("source/subdir/sub*", "target/new", {}, "new/ new/subfile1 new/subfile2"),
    "a glob of trees": ("source/*", "target/", TREE, "file1 file2 " + SUBDIR),
    "a glob that one tree matches": ("source/sub*", "target/new/", TREE, NEW),
    "a glob that one file matches": ("source/file[!2]", "target/new", {}, "new/ new/file1"),
    "a glob without a match": ("source/none*", "target/", {}, FileNotFoundError),
    "what is not there": ("source/none", "target/", {}, FileNotFoundError),
    "all that a glob finds below": ("source/subdir/**", "target/new", {}, NEW),
    "one level of a glob": ("source/subdir/*", "target/", LEVEL, "subfile1 subfile2"),
    "a glob in the middle": ("source/*/subfile[12]", "target/new", {}, "new/ new/subfile1 new/subfile2"),
    "a list into a directory": (["source/file1", "source/subdir/subfile1"], "target", {}, "file1 subfile1"),
    "a list into a new directory": (["source/file?"], "target/new/", {}, "new/ new/file1 new/file2"),
    "a list with a tree": (["source/file1", "source/subdir"], "target/", TREE, "file1 " + SUBDIR),
}


def names_below(fs, root):
    found = fs.find(root, withdirs=True, detail=True)
    return " ".join(name[len(root) + 1:] + "/" * (entry["type"] == "directory")
                    for name, entry in found.items() if name != root)


@pytest.mark.parametrize("how", ["copy", "get", "put"])
def test_transfers_end_where_the_documentation_says(fs, folder, how):
    local = fsspec.filesystem("file", auto_mkdir=True)
    for number, (name, (sources, target, options, expected)) in enumerate(TRANSFERS.items()):
        here, there = f"{folder}/{number}", f"/{number}"
        fill(fs, there)
        fill(local, here)
        begin, end = here if how == "put" else there, here if how == "get" else there
        named = [f"{begin}/{one}" for one in sources] if isinstance(sources, list) else f"{begin}/{sources}"
        try:
            getattr(fs, how)(named, f"{end}/{target}", **options)
            left = names_below(local if how == "get" else fs, f"{end}/target")
        except FileNotFoundError:
            left = FileNotFoundError
        assert left == expected, name


def test_transfers_of_lists(fs):
    fill(fs, "/r")
    sources = ["/r/source/subdir/subfile2", "/r/source/file1"]
    fs.copy(sources, ["/r/target/1", "/r/target/2"])
    assert fs.cat("/r/target/*") == {"/r/target/1": b"subdir/subfile2", "/r/target/2": b"file1"}
    with pytest.raises(ValueError, match="2 sources and 1 targets"):
        fs.copy(sources, ["/r/target/3"])
    fs.pipe_file("/r/file1", b"another")
    with pytest.raises(ValueError, match="both become /r/target/file1"):
        fs.mv(["/r/source/file1", "/r/file1"], "/r/target")
    assert fs.cat_file("/r/file1") == b"another"


GLOBS = {
    "source/file?": "source/file1 source/file2",
    "source/subdir?": "",
    "source/*": "source/file1 source/file2 source/subdir",
    "source/*/": "source/subdir",
    "source/**/*1": "source/file1 source/subdir/subfile1",
    "source/**1": "source/file1 source/subdir/subfile1",
    "**/nested*": "source/subdir/nesteddir source/subdir/nesteddir/nestedfile",
    "source/[a-f]*[!1]": "source/file2",
    "source/file1": "source/file1",
    "source/none": "",
    "odd/a.b+(1)*": "odd/a.b+(1)^",
    "odd/*[[^]": "odd/a.b+(1)^",
}


def test_globs(fs):
    fill(fs, "/r")
    fs.mkdir("/r/odd")
    fs.pipe({"/r/odd/a.b+(1)^": b"", "/r/odd/a_b+(1)": b""})
    for pattern, expected in GLOBS.items():
        assert [name[3:] for name in fs.glob(f"/r/{pattern}")] == expected.split(), pattern
    assert fs.glob("/r/source/**", maxdepth=1) == fs.glob("/r/source/*")
    assert fs.glob("/r/*/*1", detail=True)["/r/source/file1"]["size"] == 5
    with pytest.raises(ValueError, match="maxdepth"):
        fs.glob("/r/**", maxdepth=0)


# What is moved, where, how, and what is in the tree then; no file may be lost.
MOVES = {
    "a file into a directory": ("source/file1", "target", {}, "target/file1"),
    "a file into a new directory": ("source/file1", "target/new/", {}, "target/new/file1"),
    "a file into its own directory": ("source/file1", "source", {}, "source/file1"),
    "a tree into a directory": ("source/subdir/nesteddir", "target", {}, "target/nesteddir/nestedfile"),
    "a list with a tree": (["source/file1", "source/subdir/nesteddir"], "target", {},
                           "target/file1 target/nesteddir/nestedfile"),
    "a list to names": (["source/file1", "source/subdir/nesteddir"], ["target/1", "new/2"], {},
                        "target/1 new/2/nestedfile"),
    "what a tree has": ("source/subdir/nesteddir/", "target", TREE, "target/nestedfile"),
    "one level": ("source/subdir", "target/new", LEVEL, "target/new/subfile1 target/new/subfile2"),
    "a glob": ("source/*", "target", {}, "target/file1 target/file2"),
    "a glob of trees": ("source/*", "target", TREE, "target/file1 target/file2 target/subdir/nesteddir/nestedfile "
                        "target/subdir/subfile1 target/subdir/subfile2"),
}


def test_moves_lose_nothing(fs):
    for number, (name, (source, target, options, expected)) in enumerate(MOVES.items()):
        root = f"/{number}"
        fill(fs, root)
        before = sorted(fs.cat(f"{root}/source", recursive=True, on_error="omit").values())
        ends = [[f"{root}/{one}" for one in end] if isinstance(end, list) else f"{root}/{end}"
                for end in (source, target)]
        fs.mv(*ends, **options)
        found = [path[len(root) + 1:] for path in fs.find(root)]
        assert set(expected.split()) <= set(found), name
        assert sorted(fs.cat_file(f"{root}/{path}") for path in found) == before, name


def test_a_glob_removes_trees_and_what_is_in_them(fs):
    fill(fs, "/r")
    fs.rm("/r/source/**", recursive=True)
    assert names_below(fs, "/r") == "source/ target/"


def test_get_and_put_of_trees_with_callbacks(fs, folder):
    fill(fs, "/r")
    fs.pipe_file("/r/source/large", random_bytes(9 * MIB))
    here = os.path.join(folder, "here")
    steps = Callback()
    fs.get("/r/source", here, recursive=True, callback=steps)
    assert steps.value == steps.size == 9
    fs.put(here, "/r/back", recursive=True)
    assert tree(fs, "/r/back") == tree(fs, "/r/source")
    moved = Callback()
    fs.put_file(f"{here}/large", "/r/large", callback=moved)
    assert moved.value == moved.size == 9 * MIB
    into = io.BytesIO()
    fs.get_file("/r/large", into)
    assert into.getvalue() == random_bytes(9 * MIB)


class PerFile(Callback):
    """As newer releases of fsspec have it."""

    def __init__(self):
        super().__init__()
        self.files = {}

    def branched(self, source, target, **kwargs):
        self.files[source] = PerFile()
        return self.files[source]

    def __enter__(self):
        return self

    def __exit__(self, *error):
        pass


def test_progress_of_each_file(fs, folder):
    fill(fs, "/r")
    into, back = PerFile(), PerFile()
    fs.get("/r/source/file*", folder, callback=into)
    fs.put(f"{folder}/file*", "/r/target", callback=back)
    assert into.value == back.value == 2
    assert [child.value for child in (*into.files.values(), *back.files.values())] == [5] * 4


def test_transactions_and_blocks_are_all_or_nothing(fs):
    with fs.transaction:
        fs.pipe_file("/one", b"1")
        with fs.open("/two", "w") as file:
            file.write("2")
        assert fs.ls("/") == []
    assert fs.cat(["/one", "/two"]) == {"/one": b"1", "/two": b"2"}
    for mode, data in (("w", "half"), ("wb", b"half")):
        with pytest.raises(ZeroDivisionError):
            with fs.transaction:
                fs.pipe_file("/three", b"3")
                1 / 0
        with pytest.raises(ZeroDivisionError):
            with fs.open("/one", mode) as file:
                file.write(data)
                1 / 0
    assert fs.ls("/", detail=False) == ["/one", "/two"] and fs.cat_file("/one") == b"1"


def test_ranges_of_many_files(fs):
    data = random_bytes(MIB)
    fs.pipe({"/a": data, "/b": data[::-1]})
    paths = ["/a", "/b"] * 500
    starts = [i * 1000 for i in range(1000)]
    got = fs.cat_ranges(paths, starts, [start + 10 for start in starts])
    assert got == [(data if i % 2 == 0 else data[::-1])[s:s + 10] for i, s in enumerate(starts)]
    there, gone = fs.cat_ranges(["/a", "/none"], 5, 7)
    assert there == data[5:7] and isinstance(gone, FileNotFoundError)
    with pytest.raises(FileNotFoundError):
        fs.cat_ranges(["/none"], 0, 1, on_error="raise")


def test_keys_tell_of_changes(fs):
    fs.pipe({"/a": b"one", "/b": b"one"})
    before = fs.ukey("/a")
    assert fs.ukey("/b") == before and fs.checksum("/a") == fs.checksum("/b")
    fs.pipe_file("/a", b"two")
    assert fs.ukey("/a") != before
    assert fs.info("/a")["blocksize"] == fs.open("/a").blocksize > MIB - 1
    assert (fs.modified("/a") - fs.created("/a")).total_seconds() < 60


def test_urls(fs, cluster):
    url = f"gfs://{cluster.master.addr}/dir/f"
    with fsspec.open(url, "w", compression="gzip") as file:
        file.write("text")
    with fsspec.open(url, "rt", compression="gzip") as file:
        assert file.read() == "text"
    found, path = fsspec.core.url_to_fs(url)
    assert path == "/dir/f" and found.unstrip_protocol(path) == url
    os.environ["GFS_MASTER"] = cluster.master.addr
    assert fsspec.open("gfs:///dir/f").open().read(2) == b"\x1f\x8b"
    del os.environ["GFS_MASTER"]


def test_a_failed_commit_ends_the_transaction(fs):
    fs.mkdir("/q")
    fs.client.set_policy("/q", quota_files=1)
    with pytest.raises(OSError):
        with fs.transaction:
            for name in ("/q/one", "/q/two", "/three"):
                fs.pipe_file(name, b"data")
    assert fs.find("/") == ["/q/one"]
    fs.pipe_file("/later", b"1")
    assert fs.cat_file("/later") == b"1"


def test_unknown_options_are_refused():
    with pytest.raises(TypeError, match="no option 'host'"):
        fsspec.filesystem("gfs", host="10.0.0.1", port=7400)


def test_ranges_beyond_the_end(fs):
    fs.pipe_file("/a", b"0123456789")
    assert fs.cat_ranges(["/a"], 5, 1 << 60) == [b"56789"]


def test_a_file_that_must_be_new(fs):
    fs.pipe_file("/a", b"1", mode="create", goal=2)
    assert fs.info("/a")["replicas"] == 2
    for create in (lambda: fs.open("/a", "xb"), lambda: fs.pipe_file("/a", b"2", mode="create"),
                   lambda: fs.put_file(__file__, "/a", mode="create")):
        with pytest.raises(FileExistsError):
            create()
    assert fs.cat_file("/a") == b"1"


def test_directories_are_made_where_that_is_asked_for(fs, cluster):
    making = fsspec.filesystem("gfs", master=cluster.master.addr, auto_mkdir=True)
    writes = {
        "/a/b/open": lambda some, path: some.open(path, "w").close(),
        "/c/d/append": lambda some, path: some.open(path, "ab").close(),
        "/e/f/pipe": lambda some, path: some.pipe_file(path, b""),
        "/g/h/touch": lambda some, path: some.touch(path),
        "/i/j/keep": lambda some, path: some.touch(path, truncate=False),
    }
    for path, write in writes.items():
        with pytest.raises(FileNotFoundError):
            write(fs, path)
        write(making, path)
    assert fs.find("/") == list(writes)


def test_numpy_takes_open_files(fs):
    numpy = pytest.importorskip("numpy")
    data = numpy.arange(100_000)
    with fs.open("/a.npy", "wb") as file:
        numpy.save(file, data)
    with fs.open("/a.npy") as file:
        assert numpy.array_equal(numpy.load(file), data)
    fs.open("/dropped", "wb").write(b"1")
    assert fs.cat_file("/dropped") == b"1"


def test_a_directory_that_goes_during_its_listing_is_an_error(fs):
    fs.mkdir("/d")
    for number in range(2100):
        fs.client.mkdir(f"/d/{number}")
    entries = fs.client.scandir("/d")
    next(entries)
    fs.client.rename("/d", "/moved")
    with pytest.raises(OSError, match="removed meanwhile"):
        list(entries)


def test_a_tree_that_goes_during_its_walk_is_an_error(fs):
    fill(fs, "/r")
    walk = fs.walk("/r")
    next(walk)
    fs.rm("/r/source", recursive=True)
    assert [top for top, _, _ in walk] == ["/r/target"]
    walk = fs.walk("/r")
    next(walk)
    fs.rm("/r", recursive=True)
    with pytest.raises(FileNotFoundError):
        list(walk)


def test_an_outage_is_no_empty_tree(cluster):
    fs = fsspec.filesystem("gfs", master=cluster.master.addr, timeout_ms=300)
    fill(fs, "/r")
    cluster.master.kill()
    for call in fs.find, fs.exists, fs.isdir, fs.isfile, lambda top: fs.glob(f"{top}/*"):
        with pytest.raises(OSError) as caught:
            call("/r")
        assert caught.value.may_pass
    cluster.master.start()
