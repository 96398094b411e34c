"""Calls into libgfs: errors, threads, signals, fork, buffers.

ctypes releases the GIL while a function of the library runs. Beyond that:

- A `Handle` is a C object that Python threads share. It is freed when it is closed and the last call
  that uses it has ended, so no thread can free it under another one's feet.
- Python runs signal handlers on the main thread only, and not while that is inside C. So calls of
  the main thread run on a helper thread, and the main thread waits in Python: Ctrl-C, a timer or
  whatever a handler raises ends the wait. The call itself ends by itself later; till then it keeps
  what it works on. Such a file is `lost`: nobody knows how far it is, so what ended that call ends
  every later one.
- A fork copies neither the library's thread nor its connections: in the child every call fails.
"""

from __future__ import annotations

import ctypes
import os
import sys
import threading
from queue import SimpleQueue
from typing import Any, Callable

from . import errors
from ._checks import in_range
from ._library import lib

NOT_FOUND = 2  # gfs_err.tbl: also what ends a listing
TIMEOUT = 21
_CLASS_RETRY = 1  # enum gfs_err_class


class Handle:
    """A pointer of the library with what frees it. `parent` (a connection) is freed after it."""

    def __init__(self, pointer: int, free: Callable, what: str, parent: Handle | None = None):
        self.pointer = pointer
        self.free = free
        self.what = what
        self.parent = parent
        self.pid = os.getpid()
        self.lost: BaseException | None = None
        self.closed = False
        self.append_lock = threading.Lock()  # of a connection: its own files do not exclude each other
        self._users = 0
        self._lock = threading.Lock()
        if parent is not None:
            parent.enter()

    def check_process(self) -> None:
        """Comes before any lock: at the fork a thread of the parent may have held it."""
        if self.pid != os.getpid():
            raise RuntimeError(f"{self.what} was opened before fork() and is of no use in this "
                               "process: connect here, with gfs.connect()")

    def enter(self) -> int:
        self.check_process()
        with self._lock:
            if self.closed:
                raise ValueError(f"{self.what} is closed")
            if self.lost is not None:
                raise self.lost
            self._users += 1
        return self.pointer

    def __enter__(self) -> int:
        """The pointer, which stays valid for the block."""
        return self.enter()

    def __exit__(self, *exc: object) -> None:
        self.leave()

    def __del__(self):
        self.close()

    def interrupted(self, error: BaseException) -> None:
        """A call was left alone. A connection takes others all the same; a file has an order."""
        if self.parent is not None:
            self.lost = error

    def leave(self) -> None:
        with self._lock:
            self._users -= 1
            last = self.closed and self._users == 0
        if last:
            self._release()

    def close(self) -> None:
        """No more calls; freed at once, or by the last call that is still inside."""
        if self.pid != os.getpid():
            return  # it is the parent's
        with self._lock:
            if self.closed:
                return
            self.closed = True
            last = self._users == 0
        if last:
            self._release()

    def end(self) -> int | None:
        """Takes the pointer out, for a function that frees it; None: others are inside, or it is
        closed."""
        self.check_process()
        with self._lock:
            if self.closed or self._users > 0:
                return None
            self.closed = True
            return self.pointer

    def left(self) -> None:
        """After `end`, when the pointer is freed."""
        if self.parent is not None:
            self.parent.leave()

    def _release(self) -> None:
        self.free(self.pointer)
        self.left()


class _Job:
    """A call on its way; the lock opens when it has ended."""

    def __init__(self, work: Callable[[], Any]):
        self.work = work
        self.result: Any = None
        self.error: BaseException | None = None
        self.ended = threading.Lock()
        self.ended.acquire()

    def run(self) -> None:
        try:
            self.result = self.work()
        except BaseException as error:
            self.error = error
        self.work = None  # its buffers are the caller's again
        self.ended.release()


class _Helper:
    """A thread that makes calls for the main thread."""

    def __init__(self):
        self.jobs: SimpleQueue[_Job | None] = SimpleQueue()
        threading.Thread(target=self._run, name="gfs-call", daemon=True).start()

    def _run(self) -> None:
        while (job := self.jobs.get()) is not None:
            job.run()
            del job


_idle: list[_Helper] = []
os.register_at_fork(after_in_child=_idle.clear)


def interruptible(work: Callable[[], Any], handle: Handle | None = None) -> Any:
    """work(), a call of `handle`, which a signal's handler may end when this is the main thread."""
    if sys.is_finalizing() or threading.current_thread() is not threading.main_thread():
        return work()  # at the end of the process no other thread runs Python any more
    try:
        helper = _idle.pop() if _idle else _Helper()
    except RuntimeError:  # exit handlers cannot start threads
        return work()
    job = _Job(work)
    helper.jobs.put(job)
    try:
        job.ended.acquire()
    except BaseException as error:
        helper.jobs.put(None)  # it goes when the call has ended
        if handle is not None:
            handle.interrupted(error)
        raise
    _idle.append(helper)
    try:
        if job.error is not None:
            raise job.error
        return job.result
    finally:
        job.error = None  # its traceback has the job, and keeps the callers' locals alive


def failure(code: int, line: str | None = None) -> errors.GfsError:
    """The exception for an error; without a line it is this thread's last failure."""
    if line is None:
        line = lib.gfs_last_error().decode(errors="replace")
    return errors.make(lib.gfs_err_name(code).decode(), lib.gfs_err_errno(code), line,
                       lib.gfs_err_class(code) == _CLASS_RETRY)


def check(code: int) -> None:
    """For calls that cannot wait long, and inside `interruptible`."""
    if code != 0:
        raise failure(code)


def call(function: Callable, handle: Handle, *args: Any) -> None:
    """function(handle, *args); raises what went wrong."""
    def work() -> None:
        with handle as pointer:
            check(function(pointer, *args))
    interruptible(work, handle)


def path_bytes(path: str | bytes | os.PathLike) -> bytes:
    name = os.fsencode(path)
    if b"\0" in name:
        raise ValueError(f"a path with a NUL byte: {name!r}")
    return name


# ---- buffers ------------------------------------------------------------------------------------
class _PyBuffer(ctypes.Structure):
    """Py_buffer of Python's stable ABI."""
    _fields_ = [("buf", ctypes.c_void_p), ("obj", ctypes.py_object), ("len", ctypes.c_ssize_t),
                ("itemsize", ctypes.c_ssize_t), ("readonly", ctypes.c_int), ("ndim", ctypes.c_int),
                ("format", ctypes.c_char_p), ("shape", ctypes.c_void_p),
                ("strides", ctypes.c_void_p), ("suboffsets", ctypes.c_void_p),
                ("internal", ctypes.c_void_p)]


_get_buffer = ctypes.pythonapi.PyObject_GetBuffer
_get_buffer.argtypes = (ctypes.py_object, ctypes.POINTER(_PyBuffer), ctypes.c_int)
_release_buffer = ctypes.pythonapi.PyBuffer_Release
_release_buffer.argtypes = (ctypes.POINTER(_PyBuffer),)
_release_buffer.restype = None
_new_bytes = ctypes.pythonapi.PyBytes_FromStringAndSize
_new_bytes.argtypes = (ctypes.c_char_p, ctypes.c_ssize_t)
_new_bytes.restype = ctypes.py_object
_PYBUF_WRITABLE = 1


class Buffer:
    """The memory of any object with the buffer protocol, without a copy; held while this lives."""

    def __init__(self, owner: Any, writable: bool = False):
        self._view = _PyBuffer()
        self._held = False
        _get_buffer(owner, self._view, _PYBUF_WRITABLE if writable else 0)
        self._held = True
        self._as_parameter_ = self._view.buf  # how ctypes passes it
        self.size = self._view.len

    def __del__(self):
        if self._held:
            _release_buffer(self._view)


def new_bytes(size: int) -> bytes:
    """To be filled by a call before anybody else sees them."""
    if in_range(size, ctypes.c_ssize_t, "size") < 0:
        raise ValueError(f"negative size {size}")
    return _new_bytes(None, size)


def read_bytes(size: int, read_into: Callable[[Buffer], int]) -> bytes:
    """New bytes that read_into(buffer) -> length fills: neither zeroed nor copied."""
    if size == 0:
        return b""
    data = new_bytes(size)
    got = read_into(Buffer(data))
    return data if got == size else data[:got]
