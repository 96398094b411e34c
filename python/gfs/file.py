"""Open files: raw ones with every call of gfs.h, and Python's own buffers and text layers on them."""

from __future__ import annotations

import atexit
import contextlib
import errno
import io
import itertools
import threading
import weakref
from ctypes import byref, c_bool, c_char_p, c_size_t, c_uint64, c_void_p, string_at
from typing import Any, Callable, Iterator, TypeVar

from . import _inode_structs
from ._calls import Buffer, Handle, call, check, interruptible, new_bytes, path_bytes, read_bytes
from ._checks import Structure, in_range
from ._inode_structs import LockType
from ._library import lib
from ._struct import take
from .errors import BadRecordError, GfsError, TimedOutError
from .values import Attr, OpenFlags, Record

File = TypeVar("File", bound=io.IOBase)
BUFFER_BYTES = 256 << 10
APPEND_BUFFER_BYTES = 4 << 20  # each write waits for the disks
WAIT_MS = 10_000  # one question for news; there may be any number of them
CUT_CHECK_MS = 5000
RECORD_HEADER_BYTES = 32
_MODES = {
    "r": OpenFlags.READ,
    "w": OpenFlags.WRITE | OpenFlags.CREATE | OpenFlags.TRUNCATE,
    "a": OpenFlags.WRITE | OpenFlags.CREATE,
    "x": OpenFlags.WRITE | OpenFlags.CREATE | OpenFlags.EXCLUSIVE,
}


def mode_flags(mode: str) -> OpenFlags:
    """Python's mode, "rb" or "w+", as flags of gfs_open."""
    letters = [letter for letter in mode if letter not in "bt+"]
    if len(letters) != 1 or letters[0] not in _MODES or len(set(mode)) != len(mode) or \
            {"b", "t"} <= set(mode):
        raise ValueError(f"invalid mode: {mode!r}")
    flags = _MODES[letters[0]]
    return flags | OpenFlags.READ | OpenFlags.WRITE if "+" in mode else flags


class _SeekError(OSError, ValueError):
    """Files raise the first, and BytesIO the second."""


class _CRecord(Structure):
    """struct gfs_record"""
    _fields_ = [("data", c_void_p), ("len_bytes", c_size_t)]


class _CRange(Structure):
    """struct gfs_range; `buf` takes bytes, whose memory it points to."""
    _fields_ = [("offset", c_uint64), ("buf", c_char_p), ("len_bytes", c_size_t)]


_writers: weakref.WeakKeyDictionary[io.IOBase, bool] = weakref.WeakKeyDictionary()


@atexit.register
def _sync_at_exit() -> None:
    """Python does not finalize every object. Buffers are newer than their raw files, so they come first."""
    for file in reversed([ref() for ref in _writers.keyrefs()]):
        with contextlib.suppress(Exception):  # it is closed, has failed, or is the parent's
            if isinstance(file, RawFile):
                file.sync()
            elif file is not None:
                file.flush()


def sync_at_exit(file: File) -> File:
    if file.writable():
        _writers[file] = True
    return file


def _open_in_session(client: int, name: bytes, flags: OpenFlags, options: Any, file: c_void_p) -> int:
    new = None
    if options and any(getattr(options, field) for field, _ in options._fields_):
        new = byref(_inode_structs.NewFile(
            mode=(options.mode or 0o644) & 0o7777, goal=options.goal,
            chunk_size_bytes=options.chunk_size_bytes, expected_bytes=options.expected_bytes))
    follows = not flags & (OpenFlags.EXCLUSIVE | OpenFlags.ATOMIC)
    how = _inode_structs.Call(flags=_inode_structs.CALL_FOLLOW if follows else 0)
    return lib.gfs_open_at(client, 0, name, flags, new, byref(file), None, byref(how))


class RawFile(io.RawIOBase):
    """An open file without a buffer of Python's. Threads may share it; `read` and `write` share one
    position, `pread` and `pwrite` have none. What was written is durable after `sync` or `close`.

    With OpenFlags.ATOMIC it has no name until `publish`; closed without that it never had one.
    """

    def __init__(self, client: Handle, path: str, flags: OpenFlags, options: Any = None,
                 session: bool = False):
        super().__init__()
        self.in_session = session
        self.name = path
        self.flags = flags
        self._position = 0
        self._lock = threading.Lock()  # of the position, and of the library's buffer for records
        name = path_bytes(path)

        def work() -> Handle:
            file = c_void_p()
            with client as pointer:
                check(_open_in_session(pointer, name, flags, options, file) if session else
                      lib.gfs_open(pointer, name, flags, byref(options) if options else None, byref(file)))
                return Handle(file.value, lib.gfs_abandon, f"file {path}", client)
        self._handle = interruptible(work)
        if not flags & OpenFlags.ATOMIC:
            sync_at_exit(self)

    def __repr__(self) -> str:
        return f"<gfs.RawFile {self.name!r} {'closed' if self.closed else self.flags!r}>"

    # ---- Python's raw file --------------------------------------------------------------------------
    def readable(self) -> bool:
        return bool(self.flags & OpenFlags.READ)

    def writable(self) -> bool:
        return bool(self.flags & OpenFlags.WRITE)

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        begin = {io.SEEK_SET: 0, io.SEEK_CUR: self._position}.get(whence)
        if begin is None:
            begin = self.stat().size_bytes
        if begin + offset < 0:
            raise _SeekError(errno.EINVAL, f"negative position {begin + offset}")
        self._handle.check_process()
        with self._lock:
            self._position = in_range(begin + offset, c_uint64, "position")
            with self._handle as pointer:
                lib.gfs_seek(pointer, self._position)
        return self._position

    def tell(self) -> int:
        return self._position

    def _read(self, buffer: Buffer) -> int:
        self._need("read", OpenFlags.READ)
        got = c_size_t()
        with self._lock:
            call(lib.gfs_read, self._handle, buffer, buffer.size, byref(got))
            self._position += got.value
        return got.value

    def readinto(self, target: Any) -> int:
        return self._read(Buffer(target, writable=True))

    def read(self, size: int = -1) -> bytes:
        return self.readall() if size is None or size < 0 else read_bytes(size, self._read)

    def readall(self) -> bytes:
        return read_bytes(max(0, self.stat().size_bytes - self._position), self._read)

    def write(self, data: Any) -> int:
        self._need("write", OpenFlags.WRITE)
        buffer = Buffer(data)
        with self._lock:
            call(lib.gfs_write, self._handle, buffer, buffer.size)
            self._position += buffer.size
        return buffer.size

    def truncate(self, size: int | None = None) -> int:
        """At the position, if not told where. Outside a session, the file's name must still be that of
        this file."""
        self._need("truncate", OpenFlags.WRITE)
        if self.flags & OpenFlags.ATOMIC:
            raise io.UnsupportedOperation(f"{self.name} has no name yet: it cannot be truncated")
        size = self._position if size is None else size
        self.sync()
        if not self.in_session:
            named, name = Attr.C(), path_bytes(self.name)
            call(lib.gfs_stat, self._handle.parent, name, byref(named))
            if take(named, Attr).inode != self.stat().inode:
                raise io.UnsupportedOperation(f"{self.name} is another file by now: it is not truncated")
        call(lib.gfs_ftruncate, self._handle, size)
        return size

    def close(self) -> None:
        """Waits until all is durable, and says so by not failing."""
        if self.closed or not hasattr(self, "_handle"):  # Python also finalizes one that failed to open
            return
        super().close()
        if self.flags & OpenFlags.ATOMIC or not self.writable():
            self._handle.close()
        else:
            self._end()

    # ---- beyond it ----------------------------------------------------------------------------------
    def publish(self) -> None:
        """Ends an ATOMIC file: it has its name now, with all its bytes, or this fails."""
        super().close()
        self._end()

    def _end(self) -> None:
        pointer = self._handle.end()
        if pointer is None:  # a call is inside: one that was interrupted, or another thread's
            self._handle.close()
            raise self._handle.lost or ValueError(f"{self.name} was closed while it was written to")

        def work() -> None:
            try:
                check(lib.gfs_close(pointer))
            finally:
                self._handle.left()
        interruptible(work)

    def _need(self, what: str, flag: OpenFlags) -> None:
        if self.closed:
            raise ValueError(f"{self.name} is closed")
        if not self.flags & flag:
            raise io.UnsupportedOperation(f"{self.name} is not open to {what}")
        self._handle.check_process()

    def sync(self) -> None:
        """Waits until all that was written is durable on every replica."""
        call(lib.gfs_sync, self._handle)

    def stat(self) -> Attr:
        attr = Attr.C()
        call(lib.gfs_fstat, self._handle, byref(attr))
        return take(attr, Attr)

    def has_writer(self, *, unsynced: bool = False) -> bool:
        """After `stat`: may someone be changing the bytes? The times show that only once it syncs.
        `unsynced` counts only one that has begun to write to existing chunks and not synced."""
        is_unsynced = c_bool()
        with self._handle as pointer:
            has_writer: bool = lib.gfs_has_writer(pointer, byref(is_unsynced))
        return is_unsynced.value if unsynced else has_writer

    def preadinto(self, target: Any, offset: int) -> int:
        """Reads at `offset` into any writable buffer, without a copy; less only at the end."""
        return self._pread(Buffer(target, writable=True), offset)

    def pread(self, size: int, offset: int) -> bytes:
        return read_bytes(size, lambda buffer: self._pread(buffer, offset))

    def pread_many(self, offsets: list[int], sizes: list[int]) -> list[bytes]:
        """`pread` of many places in one call, with many requests under way at once."""
        self._need("read", OpenFlags.READ)
        count = len(offsets)
        results = [new_bytes(size) for size in sizes]
        ranges = (_CRange * count)(*itertools.starmap(_CRange, zip(offsets, results, sizes, strict=True)))
        got = (c_size_t * count)()
        call(lib.gfs_pread_many, self._handle, ranges, count, got)
        return results if list(got) == sizes else [data[:size] for data, size in zip(results, got)]

    def _pread(self, buffer: Buffer, offset: int) -> int:
        self._need("read", OpenFlags.READ)
        got = c_size_t()
        call(lib.gfs_pread, self._handle, offset, buffer, buffer.size, byref(got))
        return got.value

    def pwrite(self, data: Any, offset: int) -> int:
        self._need("write", OpenFlags.WRITE)
        buffer = Buffer(data)
        call(lib.gfs_pwrite, self._handle, offset, buffer, buffer.size)
        return buffer.size

    # ---- records ------------------------------------------------------------------------------------
    def append(self, record: Any) -> int:
        """Appends a record, once, at an offset that the service chooses and that is returned."""
        buffer = Buffer(record)
        offset = c_uint64()
        call(lib.gfs_append, self._handle, buffer, buffer.size, byref(offset))
        return offset.value

    def append_many(self, records: list) -> list[int]:
        """`append` of many with several in flight, in no promised order: their offsets."""
        buffers = [Buffer(record) for record in records]
        pairs = (_CRecord * len(buffers))(*((b._as_parameter_, b.size) for b in buffers))
        pairs.keep = buffers  # as long as the call
        offsets = (c_uint64 * len(buffers))()
        call(lib.gfs_append_many, self._handle, pairs, len(buffers), offsets, None)
        return list(offsets)

    @property
    def record_max(self) -> int:
        """Bytes of the largest record that the file takes."""
        with self._handle as pointer:
            return lib.gfs_record_max(pointer)

    def records(self, offset: int = 0, follow: bool = False) -> Iterator[Record]:
        """The records from `offset` on: 0, what `append` returned, or a record's `end`. With
        `follow` it waits for more instead of ending, and begins again if the file is emptied."""
        self._need("read", OpenFlags.READ)
        at = c_uint64(in_range(offset, c_uint64, "offset"))
        follower = Follower(self, of_records=True) if follow else None

        def read() -> bytes | None:
            data, size = c_void_p(), c_size_t()
            with self._handle as pointer, self._lock:  # `data` lasts until the file's next such call
                check(lib.gfs_read_record(pointer, byref(at), byref(data), byref(size)))
                return None if data.value is None else string_at(data.value, size.value)
        while True:
            if follower and at.value >= follower.size:
                at.value = follower.wait(at.value)
            try:
                record = interruptible(read, self._handle)
            except BadRecordError as error:
                error.end = at.value
                raise
            if record is not None:
                yield Record(record, at.value)
            elif follower:
                at.value = follower.wait(at.value)
            else:
                return

    def wait(self, offset: int, timeout_ms: int | None = None) -> int:
        """Waits, without polling, until the file is longer than `offset`: its size. TimedOutError."""
        size = c_uint64()
        while True:
            try:
                call(lib.gfs_wait, self._handle, offset, WAIT_MS if timeout_ms is None else timeout_ms,
                     byref(size))
                return size.value
            except TimedOutError:
                if timeout_ms is not None:
                    raise


class AppendingFile(RawFile):
    """Mode "a": each write goes to the present end, whoever else appends, and is durable when it returns."""

    def __init__(self, client: Handle, path: str, flags: OpenFlags, options: Any = None):
        try:
            super().__init__(client, path, flags, options, session=True)
        except GfsError as error:
            if error.name != "UNSUPPORTED":
                raise
            super().__init__(client, path, flags, options)  # the master is older than sessions
        self.seek(0, io.SEEK_END)

    def _set_lock(self, pointer: int, kind: LockType) -> None:
        if self.in_session:
            lock = _inode_structs.Lock(type=kind, flock=True, owner=_inode_structs.LOCK_OWNER_APPEND)
            check(lib.gfs_setlk(pointer, byref(lock), _inode_structs.WAIT_FOREVER, None))

    def write(self, data: Any) -> int:
        self._need("write", OpenFlags.WRITE)
        buffer, attr = Buffer(data), Attr.C()

        def work() -> None:
            with self._handle as pointer, self._handle.parent.append_lock, self._lock:
                self._set_lock(pointer, LockType.EXCLUSIVE)
                try:
                    check(lib.gfs_fstat(pointer, byref(attr)))
                    check(lib.gfs_pwrite(pointer, attr.size_bytes, buffer, buffer.size))
                finally:
                    self._set_lock(pointer, LockType.NONE)  # which syncs
                self._position = attr.size_bytes + buffer.size
                lib.gfs_seek(pointer, self._position)
        interruptible(work, self._handle)
        return buffer.size


class Follower:
    """Waits for a file to grow, and notices truncations as `gfsctl tail -f` does."""

    def __init__(self, file: RawFile, of_records: bool):
        self._file = file
        self._of_records = of_records
        self.size = file.stat().size_bytes
        self._head = file.pread(RECORD_HEADER_BYTES, 0)  # no two logs begin alike

    def wait(self, offset: int) -> int:
        """Where there is more to read: at `offset`, unless the file was truncated."""
        while True:
            size, head = self.size, self._head
            with contextlib.suppress(TimedOutError):
                size = self._file.wait(offset, CUT_CHECK_MS)
            with contextlib.suppress(GfsError):  # the servers may be away; the next wait tells of a removal
                size = self._file.stat().size_bytes
                head = self._file.pread(RECORD_HEADER_BYTES, 0)
            is_new = head[:len(self._head)] != self._head[:len(head)] and head[0] != 0  # else a hole
            if size < min(offset, self.size) or is_new and self._of_records:
                offset = 0 if is_new else size
            self.size, self._head = size, head
            if size > offset:
                return offset


def _of_buffer(name: str) -> Callable:
    def method(self: Buffered, *args: Any) -> Any:
        return getattr(self._buffer, name)(*args)
    return method


class Buffered(io.BufferedIOBase):
    """One of Python's buffers on a raw file. It has the buffer and is none: NumPy takes each BufferedReader
    and BufferedWriter for a file of the system and asks for its descriptor."""

    def __init__(self, buffer: Any):
        super().__init__()
        self._buffer = buffer
        self.raw: RawFile = buffer.raw

    @property
    def name(self) -> str:
        return self.raw.name

    @property
    def mode(self) -> str:
        return "wb" if not self.raw.readable() else "rb+" if self.raw.writable() else "rb"

    @property
    def closed(self) -> bool:
        return self.raw.closed

    def __iter__(self) -> Iterator[bytes]:
        for line in self._buffer:  # `yield from` would close the file with the loop
            yield line

    read, read1, readinto, readinto1, readline, peek, write, flush, seek, tell, truncate, readable, writable, \
        seekable, close = map(_of_buffer, (
            "read", "read1", "readinto", "readinto1", "readline", "peek", "write", "flush", "seek", "tell",
            "truncate", "readable", "writable", "seekable", "close"))


def open_file(client: Handle, path: str, mode: str, buffering: int, text: dict,
              options: Any, session: bool = False) -> io.IOBase:
    """io.open, for a file of the cluster."""
    flags = mode_flags(mode)
    raw = AppendingFile(client, path, flags, options) if "a" in mode else \
        RawFile(client, path, flags, options, session)
    if buffering == 0:
        if "b" not in mode:
            raise ValueError("text needs a buffer")
        return raw
    size = buffering if buffering > 1 else APPEND_BUFFER_BYTES if "a" in mode else BUFFER_BYTES
    layer = io.BufferedRandom if "+" in mode else \
        io.BufferedReader if raw.readable() else io.BufferedWriter
    buffered = layer(raw, size)
    if "b" in mode:
        return sync_at_exit(Buffered(buffered))
    wrapped = io.TextIOWrapper(buffered, **{"encoding": "utf-8", "line_buffering": buffering == 1, **text})
    wrapped.mode = mode
    return sync_at_exit(wrapped)
