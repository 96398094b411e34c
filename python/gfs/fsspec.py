"""gfs:// for fsspec, and so for pandas, dask, zarr and others.

    pandas.read_csv("gfs://10.0.0.1:7400/data/table.csv")
    fsspec.filesystem("gfs", master="a:7400,b:7400").ls("/")

The part of a URL between // and / is the master; empty, or in a path without protocol, it is
$GFS_MASTER. A call may open files of several clusters, but listing, copying, moving or removing a
URL of another cluster raises ValueError.

- A written file appears when it is closed, with the permissions of the file that it replaces. It
  does not appear if an exception closes it or leaves it unclosed, unless you call `file.commit()` or
  use `simplecache::`.
- Files written within `with fs.transaction:` appear one by one at its end. If one fails, those
  before it remain.
- `auto_mkdir`, which creates parent directories, is on by default only for URLs.
- `copy` shares the chunks of your own files. `mv` and `rm(recursive=True)` are atomic for one path.
- `get` and `put` copy only contents, but `get` also recreates symbolic links. `get` replaces a
  local file only when the copy is complete. Both fail if their source changes.
- `open` follows no symbolic links. `info` gives them the type `link`, and special files the type
  `other`. Its `blocksize` is the chunk size.
- `checksum` and `ukey` derive from SHA-256.
- `blockcache::` works, and an open reader can be pickled.
"""

from __future__ import annotations

import contextlib
import datetime
import errno
import functools
import io
import os
import threading
import warnings
import weakref
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable, Iterator

from fsspec.callbacks import _DEFAULT_CALLBACK
from fsspec.compression import compr
from fsspec.core import get_compression
from fsspec.implementations.local import LocalFileSystem
from fsspec.spec import AbstractFileSystem
from fsspec.transaction import Transaction
from fsspec.utils import isfilelike, stringify_path

from . import _copies, _local_files, _paths
from ._fsspec_files import BlockReader, CompressedWriter, FileTransaction, Reader, TextWriter, Writer, info_of
from .client import Client, _new_mode, check_options, connect, default_master
from .errors import GfsError
from .file import BUFFER_BYTES, RawFile, sync_at_exit
from .values import OpenFlags

COPY_BYTES = _local_files.COPY_BYTES
FILE_THREADS = 8
_FSSPECS = ("skip_instance_cache", "use_listings_cache", "listings_expiry_time", "max_paths", "asynchronous",
            "loop")  # options that fsspec has for all file systems
_WRITE = {
    "wb": OpenFlags.WRITE | OpenFlags.CREATE | OpenFlags.ATOMIC,
    "xb": OpenFlags.WRITE | OpenFlags.CREATE | OpenFlags.ATOMIC | OpenFlags.EXCLUSIVE,
    "ab": OpenFlags.WRITE | OpenFlags.CREATE,
}
_NOTHING_THERE = ("NOT_FOUND", "NOT_DIR", "ACCESS", "SYMLINK_LOOP", "BAD_PATH", "NAME_TOO_LONG")
_TARGETS = {"overwrite": "wb", "create": "xb"}  # modes of put_file and pipe_file
_CREATE = ("goal", "chunk_size", "permissions", "expected_bytes")  # options of Client.open_raw


class _UrlPath(str):
    """A path that remembers its URL's master: fsspec strips all URLs of a call with a class method,
    and hands the paths to the file system of the first."""

    master = ""


def _with_master(path: str, master: str) -> str:
    if not master:
        return path
    marked = _UrlPath(path)
    marked.master = master
    return marked


def _on_own_cluster(method: Callable) -> Callable:
    """For methods of one path: runs it on the cluster that the path's URL names."""
    @functools.wraps(method)
    def routed(self: GFSFileSystem, path: Any, *args: Any, **kwargs: Any) -> Any:
        return method(self._file_system_of(type(self)._strip_protocol(path)), path, *args, **kwargs)
    return routed


def _create_options(options: dict) -> dict:
    """Options that are not ours are fsspec's or another file system's."""
    return {name: options[name] for name in _CREATE if name in options}


def _cut(file: RawFile, start: int | None, end: int | None) -> bytes:
    """As a slice of the whole; the size is asked for when it matters."""
    start = start or 0
    if start < 0 or end is None or end < 0 or end - start > COPY_BYTES:
        start, end, _ = slice(start, end).indices(file.stat().size_bytes)
    return file.pread(max(0, end - start), start)


def _transfer(transfer_file: Any, pairs: list[tuple], callback: Any, options: dict) -> None:
    """Newer releases of fsspec have `branched` for the progress of each file, older ones only `branch`."""
    callback.set_size(len(pairs))
    for source, target in callback.wrap(pairs):
        if hasattr(type(callback), "branched"):  # an old callback itself has every name
            with callback.branched(source, target) as child:
                transfer_file(source, target, **{**options, "callback": child})
        else:
            callback.branch(source, target, options)
            transfer_file(source, target, **options)


class GFSFileSystem(AbstractFileSystem):
    """See the module. `master` and options are those of gfs.connect. With `auto_mkdir`, what is written
    below a directory that is not there makes it, as in fsspec's local file system. That is the default
    for a file system that fsspec makes for a URL (`from_url`)."""

    protocol = "gfs"
    root_marker = "/"

    def __init__(self, master: str | None = None, auto_mkdir: bool | None = None, from_url: bool = False,
                 **options: Any):
        super().__init__(master=master, **options)
        self.auto_mkdir = from_url if auto_mkdir is None else auto_mkdir
        self._master = master
        self._options = {name: value for name, value in options.items()
                         if name not in _FSSPECS}
        check_options(self._options)
        self._client: Client | None = None
        self._connected = (0, "")  # process and master of _client
        self._lock = threading.Lock()
        self._others: dict[str, GFSFileSystem] = {}  # by the master in a URL
        self._strip_protocol = self._own_path

    @property
    def client(self) -> Client:
        """The connection: made when first needed, and again after a fork or a change of $GFS_MASTER."""
        wanted = (os.getpid(), self._master or os.environ.get("GFS_MASTER", ""))
        if self._connected != wanted:
            with self._lock:
                if self._connected != wanted:
                    self._client = connect(wanted[1], **self._options)
                    self._others = {}
                    self._connected = wanted
        return self._client

    def _file_system_of(self, path: str) -> GFSFileSystem:
        """This one, unless the path came from a URL of another cluster. A cluster has many addresses."""
        master = getattr(path, "master", "")
        if not master or master == (self._master or default_master(self._options.get("credential"))):
            return self
        client = self.client
        if master not in self._others:
            other = type(self)(master, self.auto_mkdir, **self._options)
            ours, theirs = ({server.id for server in one.servers()} for one in (client, other.client))
            self._others[master] = self if ours & theirs else other
        return self._others[master]

    @property
    def transaction(self) -> Transaction:
        if self._transaction is None:
            self._transaction = FileTransaction(self)
        return self._transaction

    def start_transaction(self) -> Transaction:
        self._intrans = True
        self._transaction = FileTransaction(self)
        return self._transaction

    @property
    def fsid(self) -> str:
        return f"gfs_{self.client.master}"

    # ---- paths --------------------------------------------------------------------------------------
    @staticmethod
    def _get_kwargs_from_urls(path: Any) -> dict:
        master = getattr(GFSFileSystem._strip_protocol(path), "master", "")
        return {"master": master, "from_url": True} if master else {"from_url": True}

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        if isinstance(path, list):
            return [cls._strip_protocol(one) for one in path]
        path = stringify_path(path)
        master = getattr(path, "master", "")
        if path.startswith("gfs://"):
            master, _, path = path[len("gfs://"):].partition("/")
        elif path.startswith("gfs:/"):
            path = path[len("gfs:"):]
        return _with_master("/" + path.strip("/"), master)

    def _own_path(self, path: Any) -> Any:
        """_strip_protocol of an instance, which refuses to take another cluster's path for its own."""
        if isinstance(path, list):
            return [self._own_path(one) for one in path]
        path = type(self)._strip_protocol(path)
        if self._file_system_of(path) is not self:
            raise ValueError(f"gfs://{path.master}{path} is on another cluster than {self.client.master}: "
                             "use a file system for each cluster")
        return path

    @classmethod
    def _parent(cls, path: Any) -> str:
        path = cls._strip_protocol(path)
        return _with_master(path.rpartition("/")[0] or "/", getattr(path, "master", ""))

    def unstrip_protocol(self, name: str) -> str:
        return name if name.startswith("gfs://") else f"gfs://{self._master or ''}{name}"

    # ---- what is there ------------------------------------------------------------------------------
    @_on_own_cluster
    def info(self, path: Any, **kwargs: Any) -> dict:
        path = self._strip_protocol(path)
        return info_of(path, self.client.stat(path))

    def _type_of(self, path: Any) -> str | None:
        """fsspec's own methods take every error, such as an outage, for a missing file."""
        try:
            return self.info(path)["type"]
        except GfsError as error:
            if error.name not in _NOTHING_THERE:
                raise
        except ValueError:
            pass
        return None

    def exists(self, path: Any, **kwargs: Any) -> bool:
        return self._type_of(path) is not None

    def isdir(self, path: Any) -> bool:
        return self._type_of(path) == "directory"

    def isfile(self, path: Any) -> bool:
        return self._type_of(path) == "file"

    def walk(self, path: Any, maxdepth: int | None = None, topdown: bool = True,
             on_error: str | Callable | None = None, **kwargs: Any) -> Iterator[tuple]:
        """Without `on_error` it omits only the directories that are missing or forbidden."""
        top, detail = self._strip_protocol(path), kwargs.get("detail", False)

        def visit(directory: str, depth: int) -> Iterator[tuple]:
            try:
                listing = self.ls(directory)
            except GfsError as error:
                if callable(on_error):
                    on_error(error)
                elif on_error == "raise" or on_error is None and (
                        error.name not in _NOTHING_THERE or depth > 1 and not self.exists(top)):
                    raise
                return
            found: tuple[dict, dict] = ({}, {})
            for info in listing:
                name = "" if info["name"] == directory else info["name"].rpartition("/")[2]
                found[info["type"] != "directory"][name] = info
            dirs, files = found if detail else map(list, found)
            if topdown:
                yield directory, dirs, files
            for name in list(dirs) if maxdepth is None or depth < maxdepth else ():
                yield from visit(found[0][name]["name"], depth + 1)
            if not topdown:
                yield directory, dirs, files
        return visit(top, 1)

    def ls(self, path: Any, detail: bool = True, **kwargs: Any) -> list:
        path = self._strip_protocol(path)
        try:
            entries = [info_of(f"{path.rstrip('/')}/{entry.name}", entry.attr)
                       for entry in self.client.scandir(path)]
        except NotADirectoryError:
            entries = [self.info(path)]
        return entries if detail else [entry["name"] for entry in entries]

    def glob(self, path: Any, maxdepth: int | None = None, detail: bool = False, **kwargs: Any) -> Any:
        found = _paths.glob(self, stringify_path(path), maxdepth)
        return found if detail else list(found)

    def expand_path(self, path: Any, recursive: bool = False, maxdepth: int | None = None,
                    **kwargs: Any) -> list:
        return list(_paths.expand(self, path, recursive, maxdepth))

    def created(self, path: Any) -> datetime.datetime:
        return datetime.datetime.fromtimestamp(self.info(path)["created"], datetime.timezone.utc)

    def modified(self, path: Any) -> datetime.datetime:
        return datetime.datetime.fromtimestamp(self.info(path)["mtime"], datetime.timezone.utc)

    @_on_own_cluster
    def checksum(self, path: Any) -> int:
        """ukey as a number. fsspec promises that equal values mean equal contents, so it is no CRC."""
        return int(self.ukey(path), 16)

    @_on_own_cluster
    def ukey(self, path: Any) -> str:
        """Differs when the bytes do."""
        return self.client.fingerprint(self._strip_protocol(path)).hex()

    # ---- changes ------------------------------------------------------------------------------------
    def mkdir(self, path: Any, create_parents: bool = True, **kwargs: Any) -> None:
        path = self._strip_protocol(path)
        if create_parents and path != "/":
            self.client.mkdir(self._parent(path), parents=True)
        self.client.mkdir(path)

    @_on_own_cluster
    def makedirs(self, path: Any, exist_ok: bool = False) -> None:
        path = self._strip_protocol(path)
        if exist_ok:
            self.client.mkdir(path, parents=True)
        else:
            self.mkdir(path)

    def rmdir(self, path: Any) -> None:
        self.client.rmdir(self._strip_protocol(path))

    def rm_file(self, path: Any) -> None:
        self.client.unlink(self._strip_protocol(path))

    _rm = rm_file

    def rm(self, path: Any, recursive: bool = False, maxdepth: int | None = None) -> None:
        """A directory goes at once with all below it."""
        for one in reversed(self.expand_path(path)):  # a pattern may match what is below another match
            if recursive and maxdepth is None:
                self.client.remove_tree(one)
            elif self.isdir(one):
                super().rm(one, recursive, maxdepth)
            else:
                self.client.unlink(one)

    def cp_file(self, path1: Any, path2: Any, **kwargs: Any) -> None:
        _copies.copy(self.client, self._strip_protocol(path1), self._strip_protocol(path2))

    def copy(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None,
             on_error: str | None = None, **kwargs: Any) -> None:
        on_error = on_error or ("ignore" if recursive else "raise")
        pairs = _paths.transfers(self, path1, self, path2, recursive, maxdepth)
        for source, target in _copies.checked(self, pairs):
            try:
                self.cp_file(source, target, **kwargs)
            except FileNotFoundError:
                if on_error == "raise":
                    raise

    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None,
           **kwargs: Any) -> None:
        """By renames, so nothing is there twice or gone. One name goes at once with all below it."""
        source, target = stringify_path(path1), stringify_path(path2)
        is_one = isinstance(source, str) and isinstance(target, str) and maxdepth is None
        if is_one and not (recursive and source.endswith("/")) and self.exists(source):
            self._rename_into(self._strip_protocol(source), target)
            return
        is_list = not isinstance(source, str)  # each goes whole, as one name does
        pairs = _paths.transfers(self, source, self, target, recursive and not is_list, maxdepth)
        _copies.move(self, _copies.checked(self, pairs), recursive and maxdepth is None and not is_list,
                     merges=not is_list)

    def _rename_into(self, source: str, target: str) -> None:
        """A target that is a directory, or ends with /, is where it goes under its own name."""
        path = self._strip_protocol(target)
        if target.endswith("/"):
            self.client.mkdir(path, parents=True)
        if self.isdir(path):
            path = f"{path.rstrip('/')}/{source.rpartition('/')[2]}"
        self.client.rename(source, path)

    def touch(self, path: Any, truncate: bool = True, **kwargs: Any) -> None:
        path = self._strip_protocol(path)
        if truncate:
            self.pipe_file(path, b"")
        else:
            self._create(path, _WRITE["ab"]).close()
            self.client.set_mtime(path)

    # ---- bytes --------------------------------------------------------------------------------------
    def _create(self, path: str, flags: OpenFlags, **options: Any) -> RawFile:
        create = self.client._open_replacement if flags & OpenFlags.ATOMIC else self.client.open_raw
        try:
            return create(path, flags, **options)
        except FileNotFoundError:
            if not self.auto_mkdir:
                raise
        self.client.mkdir(self._parent(path), parents=True)
        return create(path, flags, **options)

    def _open(self, path: str, mode: str = "rb", block_size: int | None = None,
              autocommit: bool = True, cache_options: dict | None = None, **kwargs: Any) -> Any:
        if mode == "rb" and kwargs.get("cache_type") == "none":
            return BlockReader(self, self.client.open_raw(path), block_size)
        if mode == "rb":
            return Reader(io.BufferedReader(self.client.open_raw(path), BUFFER_BYTES), self)
        if mode not in _WRITE:
            raise ValueError(f"mode {mode!r}: rb, wb, xb or ab here; Client.open has the others")
        raw = self._create(path, _WRITE[mode], **_create_options(kwargs))
        if mode == "ab":
            raw.close()
            raw = self.client.open(path, mode, buffering=0)
        return Writer(raw, autocommit)

    @_on_own_cluster
    def open(self, path: Any, mode: str = "rb", block_size: int | None = None,
             cache_options: dict | None = None, compression: str | None = None, **kwargs: Any) -> Any:
        if "r" in mode:
            return super().open(path, mode, block_size, cache_options, compression, **kwargs)
        text = {name: kwargs.pop(name) for name in ("encoding", "errors", "newline") if name in kwargs}
        compression = get_compression(stringify_path(path), compression)
        file = writer = super().open(path, mode.replace("t", "").replace("b", "") + "b", **kwargs)
        try:
            if compression is not None:
                file = CompressedWriter(file, compr[compression](file, mode=mode[0]))
            file = file if "b" in mode else TextWriter(file, **text)
            writer.outermost = weakref.ref(file) if file is not writer else writer.outermost
            return sync_at_exit(file) if "a" in mode else file
        except BaseException:
            file.close()  # which discards it
            raise

    @_on_own_cluster
    def cat_file(self, path: Any, start: int | None = None, end: int | None = None,
                 **kwargs: Any) -> bytes:
        with self.client.open_raw(self._strip_protocol(path)) as file:
            return _cut(file, start, end)

    def _target(self, path: Any, mode: str, options: dict) -> Any:
        """To write a whole file."""
        return self.open(path, _TARGETS[mode], **_create_options(options))

    def pipe_file(self, path: Any, value: Any, mode: str = "overwrite", **kwargs: Any) -> None:
        with self._target(path, mode, kwargs) as file:
            file.write(value)

    def get(self, rpath: Any, lpath: Any, recursive: bool = False, callback: Any = _DEFAULT_CALLBACK,
            maxdepth: int | None = None, **kwargs: Any) -> None:
        pairs = _paths.transfers(self, rpath, LocalFileSystem(), lpath, recursive, maxdepth)
        root = None if isinstance(lpath, (list, tuple)) else LocalFileSystem._strip_protocol(lpath).rstrip("/")
        _transfer(self.get_file, pairs, callback, {**kwargs, "root": root})

    def put(self, lpath: Any, rpath: Any, recursive: bool = False, callback: Any = _DEFAULT_CALLBACK,
            maxdepth: int | None = None, **kwargs: Any) -> None:
        pairs = _paths.transfers(LocalFileSystem(), lpath, self, rpath, recursive, maxdepth)
        _transfer(self.put_file, pairs, callback, kwargs)

    def _link_target(self, path: str) -> str | bytes | None:
        """None: the master is of an older release, where a link is only a file."""
        try:
            return self.client.readlink(path)
        except OSError as error:
            if error.errno != errno.EOPNOTSUPP:
                raise
            return None

    def get_file(self, rpath: Any, lpath: Any, callback: Any = _DEFAULT_CALLBACK, outfile: Any = None,
                 root: str | None = None, **kwargs: Any) -> None:
        """Into a local file or a file-like object, through one buffer. No link below `root` is followed."""
        rpath = self._strip_protocol(rpath)
        info = self.info(rpath)
        kind = info["type"]
        is_in_tree = not isfilelike(lpath) and root is not None and os.fspath(lpath) != root
        if kind == "other" and is_in_tree:
            warnings.warn(f"{rpath}: a special file, left out; gfsctl get -r copies it", stacklevel=2)
            return
        if kind == "link" and (link := self._link_target(rpath)):
            if is_in_tree:
                _local_files.symlink(link, os.fspath(lpath), root)
                return
            rpath = self.client.realpath(rpath)
        if isfilelike(lpath):
            outfile = lpath
        elif kind == "directory":
            is_new = not os.path.lexists(lpath)
            with _local_files.directory(os.fspath(lpath), root) as made:
                if is_new and info["mode"] & 0o055 != 0o055:
                    os.chmod(".", os.stat(made).st_mode & (info["mode"] | 0o7700), dir_fd=made)
                return
        with self.client.open_raw(rpath) as source:
            attr = source.stat()
            callback.set_size(attr.size_bytes)
            with (contextlib.nullcontext(outfile) if outfile is not None else
                  _local_files.replacement(os.fspath(lpath), attr.mode & 0o777, root)) as target:
                _local_files.download(self.client, source, attr, target, callback)

    def cat_ranges(self, paths: list, starts: Any, ends: Any, max_gap: int | None = None,
                   on_error: str = "return", **kwargs: Any) -> list:
        """Many ranges: one call for each file, and several files at once."""
        count = len(paths)
        starts = starts if isinstance(starts, list) else [starts] * count
        ends = ends if isinstance(ends, list) else [ends] * count
        if len(starts) != count or len(ends) != count:
            raise ValueError("paths, starts and ends differ in length")
        places: dict[str, list[int]] = {}
        for i, path in enumerate(paths):
            places.setdefault(path, []).append(i)
        results: list = [None] * count

        def read(path: str) -> None:
            mine = places[path]
            ranges = [(starts[i], ends[i]) for i in mine]
            for i, result in zip(mine, self._ranges(self._strip_protocol(path), ranges)):
                results[i] = result
        with ThreadPoolExecutor(min(FILE_THREADS, len(places) or 1)) as pool:
            list(pool.map(read, places))
        errors = [result for result in results if isinstance(result, OSError)]
        if errors and on_error == "raise":
            raise errors[0]
        return results

    def _ranges(self, path: str, ranges: list[tuple]) -> list[bytes | OSError]:
        """Of one file. Ranges that cannot be read take long to fail, so the first fails all."""
        try:
            with self.client.open_raw(path) as file:
                if any(start is None or end is None or start < 0 or end < 0 or end - start > COPY_BYTES
                       for start, end in ranges):
                    size = file.stat().size_bytes
                    ranges = [slice(start, end).indices(size)[:2] for start, end in ranges]
                return file.pread_many([start for start, _ in ranges],
                                       [max(0, end - start) for start, end in ranges])
        except OSError as error:
            return [error] * len(ranges)

    def put_file(self, lpath: Any, rpath: Any, callback: Any = _DEFAULT_CALLBACK, mode: str = "overwrite",
                 **kwargs: Any) -> None:
        if os.path.isdir(lpath):
            _copies.make_like(self.client, self._strip_protocol(rpath), os.stat(lpath).st_mode)
            return
        self.makedirs(self._parent(self._strip_protocol(rpath)), exist_ok=True)
        mine = os.stat(lpath).st_mode & 0o777
        if mine & 0o044 != 0o044 and not kwargs.get("permissions"):  # the usual mode would show it to more users
            most = _copies.most_for(self.client, self._strip_protocol(rpath))
            kwargs["permissions"] = mine & most & (_new_mode(0o777) or 0o755)
        with open(lpath, "rb", buffering=0) as source, self._target(rpath, mode, kwargs) as target:
            before = os.fstat(source.fileno())
            callback.set_size(before.st_size)
            _local_files.copy(source, target, callback)
            _local_files.check_unchanged(source.fileno(), before, lpath)
