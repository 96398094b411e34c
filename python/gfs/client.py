"""A connection to a cluster, and what can be asked of it."""

from __future__ import annotations

import contextlib
import dataclasses
import io
import os
import warnings
from ctypes import (byref, c_bool, c_char_p, c_int, c_int64, c_uint8, c_uint32, c_uint64, c_void_p,
                    create_string_buffer)
from typing import Any, Iterable, Iterator

from ._calls import NOT_FOUND, Buffer, Handle, call, check, failure, interruptible, path_bytes
from ._checks import Structure, in_range, without_nul
from ._inode_structs import Call
from ._library import lib
from ._struct import take, text
from .admin import Admin
from .errors import BadRecordError, GfsError
from .file import Buffered, Follower, RawFile, open_file
from .inodes import Inodes, umask
from .locks import locked
from .values import (AclEntry, Attr, Chunk, Entry, Identity, OpenFlags, Record, Right, Scrub, Server,
                     Statfs, Stats)

Path = str | bytes | os.PathLike
PAGE = 256  # entries of a listing that are taken at once
READ_BYTES = 4 << 20
MODE_NONE = 0o100000  # for a new file without any permissions
ACCESS_ACL = b"system.posix_acl_access"
KEEP_ID = 0xffffffff  # for gfs_set_owner


class _COptions(Structure):
    """struct gfs_options"""
    _fields_ = [("timeout_ms", c_uint32), ("write_window", c_uint32), ("read_window", c_uint32),
                ("request_bytes", c_uint32), ("server_timeout_ms", c_uint32), ("rack", c_char_p),
                ("fresh_reads", c_bool), ("at_ms", c_int64), ("near", c_char_p),
                ("shadow_reads", c_bool), ("shadow_age_ms", c_uint32), ("credential", c_char_p)]


def default_master(credential: str | bytes | None = None) -> str:
    masters = create_string_buffer(4096)
    lib.gfs_default_masters(None if credential is None else os.fsencode(credential), masters, len(masters))
    return masters.value.decode()


def check_options(options: dict[str, Any]) -> None:
    """ctypes would take any name."""
    known = [name for name, _ in _COptions._fields_]
    for name in options:
        if name not in known:
            raise TypeError(f"a connection has no option {name!r}; it has master, {', '.join(known)}")


def _new_mode(most: int) -> int:
    """For what is made without a mode. With the usual umask 0, which leaves it to the cluster and to
    the directory's default ACL."""
    mask = umask()
    return 0 if mask == 0o022 else most & ~mask


class _CCreateOptions(Structure):
    """struct gfs_create_options"""
    _fields_ = [("expected_bytes", c_uint64), ("goal", c_uint32), ("chunk_size_bytes", c_uint32),
                ("mode", c_uint32)]


class _CDirent(Structure):
    """struct gfs_dirent"""
    _fields_ = [("name", c_char_p), ("attr", Attr.C)]


class Client(Admin, Inodes):
    """A connection. Threads may share it; pickled, it is its address and options, and connects anew
    where it is unpickled. Also a context manager; files that are still open keep the connection."""

    def __init__(self, master: str | None = None, **options: Any):
        """`master` and `options`: see gfs.connect."""
        check_options(options)
        self.master = master or default_master(options.get("credential"))
        self.options = options
        given = _COptions(**{
            name: without_nul(os.fsencode(one) if isinstance(one, (str, os.PathLike)) else one, name)
            for name, one in options.items()})
        address = self.master.encode()

        def work() -> Handle:
            fs = c_void_p()
            check(lib.gfs_connect(address, byref(given), byref(fs)))
            return Handle(fs.value, lib.gfs_disconnect, f"the connection to {self.master}")
        self._handle = interruptible(work)

    def __reduce__(self) -> tuple:
        return _connect_again, (self.master, self.options)

    def __repr__(self) -> str:
        return f"<gfs.Client {self.master}>"

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *exc: object) -> None:
        self.close()

    def close(self) -> None:
        self._handle.close()

    @property
    def note(self) -> str:
        """Which addresses of several masters are of no use, "" when all are."""
        with self._handle as pointer:
            return text(lib.gfs_connect_note(pointer))

    @property
    def shadow_age_ms(self) -> int:
        """With shadow_reads: how old the oldest answer of a master that follows was, 0: none did."""
        with self._handle as pointer:
            return lib.gfs_shadow_age_ms(pointer)

    # ---- files --------------------------------------------------------------------------------------
    def open(self, path: Path, mode: str = "r", buffering: int = -1, *, goal: int = 0,
             chunk_size: int = 0, permissions: int = 0, session: bool = False,
             **text_options: Any) -> io.IOBase:
        """As Python's own open, with its modes. `goal` (replicas), `chunk_size` and `permissions`
        count when the file is made. For one that shall appear complete or not at all: `atomic`.
        With `session`, symbolic links are followed, and the file can be locked and outlives its names."""
        options = _CCreateOptions(goal=goal, chunk_size_bytes=chunk_size,
                                  mode=permissions or (0 if "r" in mode else _new_mode(0o666)))
        return open_file(self._handle, os.fsdecode(path), mode, buffering, text_options, options, session)

    def open_raw(self, path: Path, flags: OpenFlags = OpenFlags.READ, *, goal: int = 0,
                 chunk_size: int = 0, permissions: int = 0, expected_bytes: int = 0,
                 session: bool = False) -> RawFile:
        """Without a buffer of Python's, and with every flag of gfs.h."""
        if flags & OpenFlags.CREATE:
            permissions = permissions or _new_mode(0o666)
        options = _CCreateOptions(expected_bytes, goal, chunk_size, permissions)
        return RawFile(self._handle, os.fsdecode(path), flags, options, session)

    def _regular(self, path: Path) -> Attr | None:
        with contextlib.suppress(FileNotFoundError, NotADirectoryError):
            attr = self.stat(path)
            return None if attr.is_dir or attr.is_symlink or attr.is_special else attr
        return None

    def _access_acl(self, path: Path) -> bytes:
        try:
            return self.getxattr(path, ACCESS_ACL, follow_symlinks=False)
        except GfsError as error:
            if error.name not in ("NO_ATTR", "NOT_FOUND", "UNSUPPORTED"):
                raise
            return b""

    def _open_replacement(self, path: Path, flags: OpenFlags, permissions: int = 0, **options: Any) -> RawFile:
        """An ATOMIC file. Unless it is given permissions, it has those of the file that it replaces."""
        old = None if permissions or flags & OpenFlags.EXCLUSIVE else self._regular(path)
        if old is None:
            return self.open_raw(path, flags, permissions=permissions, **options)
        mode, acl = old.mode & 0o777, self._access_acl(path)
        elsewhere = mode & 0o700 if acl else mode & (0o707 | mode << 3 & 0o070)  # for another group
        file = self.open_raw(path, flags, permissions=mode or MODE_NONE, **options)
        new = file.stat() if acl or elsewhere != mode else old
        if new.gid != old.gid:
            file.close()
            return self.open_raw(path, flags, permissions=elsewhere or MODE_NONE, **options)
        if acl:
            with file._handle as pointer:
                call(lib.gfs_setxattr_at, self._handle, new.inode, b"", ACCESS_ACL, Buffer(acl), len(acl), 0,
                     byref(Call(file=pointer)))
        return file

    @contextlib.contextmanager
    def lock(self, path: Path, *, shared: bool = False, timeout: float | None = None) -> Iterator[RawFile]:
        """Opens a file for reading and writing, creating it if needed, and holds a flock on it for a
        `with` block. The options are those of gfs.locked."""
        flags = OpenFlags.READ | OpenFlags.WRITE | OpenFlags.CREATE
        with self.open_raw(path, flags, session=True) as file, locked(file, shared=shared, timeout=timeout):
            yield file

    @contextlib.contextmanager
    def atomic(self, path: Path, mode: str = "wb", **options: Any) -> Iterator[io.IOBase]:
        """A file that appears under its name when the block ends, and never when it ends by an exception
        or with the process. It keeps the permissions of a file that it replaces. Mode "wb", "w", "xb" or "x"."""
        flags = OpenFlags.WRITE | OpenFlags.CREATE | OpenFlags.ATOMIC
        if mode.strip("bt") not in ("w", "x"):
            raise ValueError(f"invalid mode for an atomic file: {mode!r}")
        if "x" in mode:
            flags |= OpenFlags.EXCLUSIVE
        with self._open_replacement(path, flags, **options) as raw:
            buffer = io.BufferedWriter(raw, READ_BYTES // 4)
            file: Any = Buffered(buffer) if "b" in mode else io.TextIOWrapper(buffer, encoding="utf-8")
            try:
                yield file
                file.flush()
                raw.publish()
            finally:
                raw.close()
                with contextlib.suppress(ValueError):
                    file.close()  # what is left in it goes nowhere

    def read(self, path: Path) -> bytes:
        """A whole file."""
        with self.open_raw(path) as file:
            return file.readall()

    def write(self, path: Path, data: Any, **options: Any) -> None:
        """A whole file, atomically."""
        with self.atomic(path, **options) as file:
            file.write(data)

    def append(self, path: Path, records: Any) -> list[int]:
        """Appends a record, or each of a list, exactly once; makes the file. Returns their offsets.
        It warns if the file has plain bytes. For many calls: open_raw(path, WRITE | CREATE).append."""
        with self.open_raw(path, OpenFlags.READ | OpenFlags.WRITE | OpenFlags.CREATE) as file:
            try:
                call(lib.gfs_check_records, file._handle)
            except BadRecordError:
                warnings.warn(f'{file.name}: not a record file, so the record\'s binary header stays in its data; '
                              'to add plain bytes, open it in mode "ab"', RuntimeWarning, stacklevel=2)
            except PermissionError:  # a user who may only write cannot check
                pass
            if isinstance(records, (bytes, bytearray, memoryview)):
                return [file.append(records)]
            return file.append_many(list(records))

    def records(self, path: Path, offset: int = 0, follow: bool = False) -> Iterator[Record]:
        """The records of a file; see RawFile.records."""
        with self.open_raw(path) as file:
            yield from file.records(offset, follow)

    def tail(self, path: Path, offset: int | None = None) -> Iterator[bytes]:
        """What is written behind `offset` (None: the present end), as it comes, without end."""
        with self.open_raw(path) as file:
            at = file.stat().size_bytes if offset is None else offset
            follower = Follower(file, of_records=False)
            while True:
                at = follower.wait(at)
                data = file.pread(READ_BYTES, at)
                at += len(data)
                if data:
                    yield data

    # ---- names --------------------------------------------------------------------------------------
    def _path_call(self, function: Any, path: Path, *args: Any) -> None:
        call(function, self._handle, path_bytes(path), *args)

    def stat(self, path: Path) -> Attr:
        return self._filled(lib.gfs_stat, Attr, path_bytes(path))

    def exists(self, path: Path) -> bool:
        try:
            self.stat(path)
            return True
        except (FileNotFoundError, NotADirectoryError):
            return False

    def _many(self, function: Any, names: list[bytes], given: Any) -> list:
        codes = (c_int * len(names))()
        pointers = (c_char_p * len(names))(*names)

        def work() -> None:
            with self._handle as pointer:
                code = function(pointer, pointers, len(names), given, codes)
                if not any(codes):  # else each path's fate is there
                    check(code)
        interruptible(work, self._handle)
        return [failure(code, f"{text(name)}: {text(lib.gfs_err_text(code))}") if code else None
                for code, name in zip(codes, names)]

    def stat_many(self, paths: Iterable[Path]) -> list[Attr | GfsError]:
        """`stat` of many in one round trip; an error stands in the place of its path."""
        names = [path_bytes(path) for path in paths]
        attrs = (Attr.C * len(names))()
        errors = self._many(lib.gfs_stat_many, names, attrs)
        return [error or take(attrs[i], Attr) for i, error in enumerate(errors)]

    def create_many(self, paths: Iterable[Path], *, goal: int = 0) -> list[GfsError | None]:
        """Makes many empty files in one round trip: for each None, or why not."""
        options = _CCreateOptions(goal=goal, mode=_new_mode(0o666))
        return self._many(lib.gfs_create_many, [path_bytes(path) for path in paths], byref(options))

    def scandir(self, path: Path = "/") -> Iterator[Entry]:
        """A directory's entries in byte order of their names."""
        directory = c_void_p()
        self._path_call(lib.gfs_opendir, path, byref(directory))
        handle = Handle(directory.value, lib.gfs_closedir, f"listing of {path}", self._handle)

        def page() -> list[Entry]:
            entry, entries = _CDirent(), []
            with handle as pointer:
                while len(entries) < PAGE:
                    code = lib.gfs_readdir(pointer, byref(entry))
                    if code == NOT_FOUND:
                        break
                    check(code)
                    entries.append(Entry(text(entry.name), take(entry.attr, Attr)))
            return entries
        try:
            while entries := interruptible(page, handle):
                yield from entries
        finally:
            handle.close()

    def listdir(self, path: Path = "/") -> list[str]:
        return [entry.name for entry in self.scandir(path)]

    def walk(self, path: Path = "/") -> Iterator[tuple[str, list[Entry], list[Entry]]]:
        """As os.walk, with entries: (directory, its directories, its files)."""
        top = os.fsdecode(path)
        directories, files = [], []
        for entry in self.scandir(top):
            (directories if entry.attr.is_dir else files).append(entry)
        yield top, directories, files
        for entry in directories:
            with contextlib.suppress(FileNotFoundError):
                yield from self.walk(f"{top.rstrip('/')}/{entry.name}")

    def mkdir(self, path: Path, mode: int = 0, parents: bool = False) -> None:
        """With `parents` an existing directory is no error."""
        self._path_call(lib.gfs_mkdir, path, mode or _new_mode(0o777), parents)

    def unlink(self, path: Path) -> None:
        self._path_call(lib.gfs_unlink, path)

    def rmdir(self, path: Path) -> None:
        self._path_call(lib.gfs_rmdir, path)

    def remove_tree(self, path: Path) -> None:
        """A file, or a directory with all below it, atomically. The trash keeps it for a while."""
        self._path_call(lib.gfs_remove_tree, path)

    def rename(self, path: Path, to: Path, *, replace: bool = True) -> None:
        """Atomic, of directories too; replaces a file or an empty directory, or else raises
        FileExistsError."""
        self._path_call(lib.gfs_rename if replace else lib.gfs_rename_new, path, path_bytes(to))

    def snapshot(self, path: Path, to: Path) -> None:
        """A copy of a file or tree, at once; the data is shared until one side writes."""
        self._path_call(lib.gfs_snapshot, path, path_bytes(to))

    def truncate(self, path: Path, size: int) -> None:
        self._path_call(lib.gfs_truncate, path, size)

    def chmod(self, path: Path, mode: int, recursive: bool = False) -> None:
        """Permissions count where the cluster asks for credentials."""
        self._path_call(lib.gfs_change_mode, path, mode, 0, recursive, None)

    def chown(self, path: Path, uid: int = -1, gid: int = -1, recursive: bool = False) -> None:
        """-1: as it is, as in os.chown."""
        self._path_call(lib.gfs_set_owner, path, *(KEEP_ID if one == -1 else one for one in (uid, gid)),
                        recursive, None)

    def acl(self, path: Path) -> list[AclEntry]:
        """The access control list, with what the mode says."""
        return self._array(lib.gfs_get_acl, AclEntry, path_bytes(path))

    def change_acl(self, path: Path, *entries: AclEntry, recursive: bool = False) -> None:
        """Adds or changes these entries, or removes those with the rights 8."""
        given = (AclEntry.C * len(entries))(*(AclEntry.C(*dataclasses.astuple(entry))
                                              for entry in entries))
        self._path_call(lib.gfs_change_acl, path, given, len(entries), recursive, None)

    def set_mtime(self, path: Path, mtime_ms: int = 0) -> None:
        """0: now."""
        self._path_call(lib.gfs_set_mtime, path, mtime_ms)

    def set_goal(self, path: Path, goal: int, recursive: bool = False) -> int:
        """How many replicas are wanted; returns how many files that changed."""
        changed = c_uint64()
        self._path_call(lib.gfs_set_goal, path, goal, recursive, byref(changed))
        return changed.value

    # ---- who may do what ----------------------------------------------------------------------------
    def whoami(self) -> Identity:
        """Whom the cluster takes us for."""
        return self._filled(lib.gfs_whoami, Identity)

    def access(self, path: Path, uid: int | None = None, gids: tuple[int, ...] = ()) -> list[Right]:
        """What we may do with a path, and why not; for administrators, also what others may."""
        who = None
        if uid is not None:
            who = Identity.C(uid=uid, gid_count=len(gids))
            who.gids[:len(gids)] = [in_range(gid, c_uint32, "gid") for gid in gids]
        return self._array(lib.gfs_access, Right, path_bytes(path), byref(who) if who else None)

    # ---- where it is, and whether it is well --------------------------------------------------------
    def checksum(self, path: Path) -> tuple[int, int]:
        """(CRC-32C, size) of a file, from what its replicas keep: no data is moved.

        It can show that files differ, but not that they are equal: use `fingerprint` for that.
        """
        crc, size = c_uint32(), c_uint64()
        self._path_call(lib.gfs_checksum, path, byref(crc), byref(size))
        return crc.value, size.value

    def fingerprint(self, path: Path) -> bytes:
        """32 bytes that are equal exactly for files with equal contents. Chunkservers do the hashing."""
        digest = (c_uint8 * 32)()
        self._path_call(lib.gfs_fingerprint, path, digest, byref(c_uint64()))
        return bytes(digest)

    def chunks(self, path: Path) -> list[Chunk]:
        """A file's chunks with their replicas: which server has what."""
        return self._array(lib.gfs_chunks, Chunk, path_bytes(path))

    def servers(self) -> list[Server]:
        return self._array(lib.gfs_servers, Server)

    def statfs(self) -> Statfs:
        return self._filled(lib.gfs_statfs, Statfs)

    def stats(self) -> Stats:
        """What this connection has asked for: requests by kind, with bytes and latencies; retries."""
        return self._made(lib.gfs_stats, Stats)

    def scrub_server(self, server: str, start: bool = True) -> Scrub:
        """Starts a check of all that the chunkserver at "host:port" holds, or asks how it stands."""
        return self._filled(lib.gfs_scrub_server, Scrub, path_bytes(server), start)

    def scrub_file(self, path: Path) -> tuple[int, int]:
        """Has every replica read and checked now: (replicas, bad ones, which are repaired)."""
        replicas, bad = c_uint64(), c_uint64()
        self._path_call(lib.gfs_scrub_file, path, byref(replicas), byref(bad))
        return replicas.value, bad.value


def _connect_again(master: str, options: dict) -> Client:
    return Client(master, **options)


def connect(master: str | None = None, **options: Any) -> Client:
    """Connects to the masters at "host:port", of several "a:7400,b:7400,c:7400"; None: $GFS_MASTER,
    or 127.0.0.1:7400.

    Options, as in gfs.h: timeout_ms, write_window, read_window, request_bytes, server_timeout_ms,
    rack, fresh_reads (reads never older than their call), at_ms (names as they were then), near
    (chunkservers to read from first), shadow_reads (masters that follow may answer, as of at most
    shadow_age_ms ago), credential (the file that proves who you are; "": none).
    """
    return Client(master, **options)
