"""Advisory locks, named as in `fcntl`, on files that were opened with `session=True`.

A lock belongs to its open file, and ends when that is closed or the session expires. What Python
has buffered for writing is flushed before a lock changes.
"""

from __future__ import annotations

import contextlib
import fcntl
import io
import math
import threading
from ctypes import byref, c_void_p
from typing import Any, Iterator, TypeVar

from . import _inode_structs as structs
from ._calls import Handle, call, check, interruptible
from ._inode_structs import LockType
from ._library import lib
from .errors import GfsError
from .file import RawFile

File = TypeVar("File")
CANCEL_WAIT_S = 5.0
_TYPES = {fcntl.LOCK_SH: LockType.SHARED, fcntl.LOCK_EX: LockType.EXCLUSIVE,
          fcntl.LOCK_UN: LockType.NONE}


def _raw_of(file: Any) -> RawFile:
    raw = getattr(file, "buffer", file)
    raw = getattr(raw, "raw", raw)
    if not isinstance(raw, RawFile):
        raise TypeError(f"not a file of a cluster: {file!r}")
    if not raw.in_session:
        raise io.UnsupportedOperation(f"{raw.name} cannot be locked: open it with session=True")
    return raw


def _wait_for(handle: Handle, lock: structs.Lock, wait_ms: int) -> None:
    """If a signal's handler raises, the wait is cancelled, and the file stays usable."""
    assert handle.parent is not None
    pointer = c_void_p()
    call(lib.gfs_cancel_new, handle.parent, byref(pointer))
    assert pointer.value is not None
    token = Handle(pointer.value, lib.gfs_cancel_free, "the wait for a lock", handle.parent)
    ended = threading.Event()

    def work() -> None:
        try:
            with token as cancel, handle as file:
                options = structs.Call(cancel=cancel)
                check(lib.gfs_setlk(file, byref(lock), wait_ms, byref(options)))
        finally:
            ended.set()

    try:
        interruptible(work)
    except BaseException as error:
        lib.gfs_cancel(token.pointer)
        if not ended.wait(CANCEL_WAIT_S):
            handle.interrupted(error)  # it may yet get the lock, until it is closed
        raise
    finally:
        token.close()


def _set(file: Any, lock: structs.Lock, wait_ms: int) -> None:
    raw = _raw_of(file)
    try:
        file.flush()
    except OSError:
        if lock.type == LockType.NONE:
            with contextlib.suppress(GfsError):
                _wait_for(raw._handle, lock, 0)
        raise
    _wait_for(raw._handle, lock, wait_ms)


def _apply(file: Any, operation: int, **fields: Any) -> None:
    kind = _TYPES.get(operation & ~fcntl.LOCK_NB)
    if kind is None:
        raise ValueError(f"invalid lock operation {operation}: use LOCK_SH, LOCK_EX or LOCK_UN")
    _set(file, structs.Lock(type=kind, **fields),
         0 if operation & fcntl.LOCK_NB else structs.WAIT_FOREVER)


def flock(file: Any, operation: int) -> None:
    """Locks the whole file: fcntl.LOCK_SH, LOCK_EX or LOCK_UN. With LOCK_NB added, it raises
    BlockingIOError instead of waiting."""
    _apply(file, operation, flock=True)


def lockf(file: Any, cmd: int, len: int = 0, start: int = 0, whence: int = io.SEEK_SET) -> None:
    """Locks `len` bytes from `start`; 0: however long the file becomes. `cmd` is as in `flock`."""
    if whence == io.SEEK_CUR:
        start += file.tell()
    elif whence == io.SEEK_END:
        file.flush()
        start += _raw_of(file).stat().size_bytes
    elif whence != io.SEEK_SET:
        raise ValueError(f"invalid whence {whence}")
    _apply(file, cmd, start=start + min(len, 0), len_bytes=abs(len))


@contextlib.contextmanager
def locked(file: File, *, shared: bool = False, timeout: float | None = None,
           start: int | None = None, length: int = 0) -> Iterator[File]:
    """Holds a flock for a `with` block, or a byte range if `start` or `length` is given. Raises
    BlockingIOError after waiting `timeout` seconds; None: it waits for ever."""
    if timeout is not None and not timeout >= 0:
        raise ValueError(f"invalid timeout {timeout}")
    wait_ms = math.ceil(min(structs.WAIT_FOREVER, math.inf if timeout is None else timeout * 1000))
    place = {"flock": start is None and not length, "start": start or 0, "len_bytes": length}
    lock = structs.Lock(type=LockType.SHARED if shared else LockType.EXCLUSIVE, **place)
    unlock = structs.Lock(type=LockType.NONE, **place)
    raw = _raw_of(file)
    try:
        _set(file, lock, wait_ms)
    except (GfsError, ValueError):
        raise
    except BaseException:  # an interrupt may have come just after the lock was granted
        with contextlib.suppress(GfsError):
            _set(file, unlock, 0)
        raise
    try:
        yield file
    finally:
        if not raw.closed:
            _set(file, unlock, 0)
