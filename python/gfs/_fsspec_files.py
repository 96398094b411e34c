"""The open files of gfs.fsspec."""

from __future__ import annotations

import atexit
import errno
import functools
import io
import sys
import weakref
from typing import Any, Callable

from fsspec.spec import AbstractBufferedFile
from fsspec.transaction import Transaction

from . import _unwinding
from .file import Buffered, RawFile
from .values import Attr, OpenFlags

WRITE_BUFFER_BYTES = 1 << 20


def info_of(path: str, attr: Attr) -> dict[str, Any]:
    return {
        "name": path,
        "size": attr.size_bytes,
        "type": "directory" if attr.is_dir else "link" if attr.is_symlink else
                "other" if attr.is_special else "file",
        "islink": attr.is_symlink,
        "mtime": attr.mtime_ms / 1000,
        "created": attr.ctime_ms / 1000,
        "mode": attr.mode,
        "uid": attr.uid,
        "gid": attr.gid,
        "ino": attr.inode,
        "blocksize": attr.chunk_size_bytes,
        "replicas": attr.goal,
    }


def _reopen(fs: Any, path: str, position: int) -> Any:
    file = fs.open(path, "rb")
    file.seek(position)
    return file


class Reader(Buffered):
    """What fsspec wants of a file beyond Python's own. Pickled, it is its path and position."""

    mode = "rb"

    def __init__(self, buffer: Any, fs: Any = None):
        super().__init__(buffer)
        self.fs = fs
        self.path = self.raw.name

    def __reduce__(self) -> tuple[Any, ...]:
        return _reopen, (self.fs, self.path, self._buffer.tell())

    @functools.cached_property
    def details(self) -> dict[str, Any]:
        return info_of(self.raw.name, self.raw.stat())

    @property
    def size(self) -> int:
        return self.details["size"]

    @property
    def blocksize(self) -> int:
        return self.details["blocksize"]


class BlockReader(AbstractBufferedFile):
    """A reader without a buffer, into which `blockcache::` can put its own cache."""

    def __init__(self, fs: Any, raw: RawFile, block_size: int | None):
        self.raw = raw
        self.details = info_of(raw.name, raw.stat())
        super().__init__(fs, raw.name, "rb", block_size or "default", cache_type="none")

    def __reduce__(self) -> tuple[Any, ...]:
        return _reopen, (self.fs, self.path, self.tell())

    def _fetch_range(self, start: int, end: int) -> bytes:
        return self.raw.pread(max(0, min(end, self.size) - start), start)

    def close(self) -> None:
        super().close()
        self.raw.close()


_new_files: weakref.WeakSet[Writer] = weakref.WeakSet()


@atexit.register
def _discard_after_crash() -> None:
    if getattr(sys, "last_value", None) is not None and not hasattr(sys, "ps1"):
        for file in list(_new_files):
            file.discard()


class Writer(Buffered):
    """Closed, the file is there; in a transaction it waits for `commit` or `discard`.

    A new file that is closed or dropped because of an exception is discarded.
    """

    def __init__(self, raw: RawFile, autocommit: bool):
        super().__init__(io.BufferedWriter(raw, WRITE_BUFFER_BYTES))
        self.autocommit = autocommit
        self.outermost: Callable[[], Any] = lambda: None  # a weak reference to the user's file
        self._earlier_error = _unwinding.current()
        self._is_finalizers = _unwinding.is_releasing()
        if raw.flags & OpenFlags.ATOMIC:
            _new_files.add(self)

    def _abandon(self, error: BaseException | None) -> None:
        """A generator cannot tell whether its consumer has finished or failed."""
        is_lost = isinstance(error, GeneratorExit) and not self.closed
        self.discard()
        if is_lost:
            why = "not stored, because its generator was closed; call commit() first"
            raise OSError(errno.ECANCELED, why, self.name)

    def close(self) -> None:
        if self.closed:
            return
        if self in _new_files and (_unwinding.is_failing(self._earlier_error) or
                                   _unwinding.is_releasing() and not self._is_finalizers):
            self._abandon(_unwinding.current())
            return
        self._buffer.flush()
        if self.autocommit:
            self.commit()
        else:
            self.raw.sync()

    def commit(self) -> None:
        if self.closed:
            return
        self._buffer.flush()
        if self.raw.flags & OpenFlags.ATOMIC:
            self.raw.publish()
        else:
            self.raw.close()

    def discard(self) -> None:
        self.raw.close()

    def __exit__(self, kind: Any, value: Any, trace: Any) -> None:
        if _unwinding.is_failure(value) and (self in _new_files or not self.autocommit):
            self._abandon(value)
        else:
            self.close()


class CompressedWriter(io.BufferedIOBase):
    """Closes the Writer after the compressor, which most compressors leave open."""

    def __init__(self, writer: Writer, compressor: Any):
        super().__init__()
        self._writer = writer
        self._compressor = compressor
        self._is_open = True
        self.name = writer.name

    @property
    def closed(self) -> bool:
        return not self._is_open

    def writable(self) -> bool:
        return True

    def write(self, data: Any) -> int:
        return self._compressor.write(data)

    def tell(self) -> int:
        return self._compressor.tell()

    def flush(self) -> None:
        self._compressor.flush()

    def close(self) -> None:
        if self.closed:
            return
        self._is_open = False
        with self._writer:
            self._compressor.close()


class TextWriter(io.TextIOWrapper):
    """Text over a Writer, with its way of leaving a `with` block."""

    def __exit__(self, kind: Any, value: Any, trace: Any) -> None:
        buffer: Any = self.buffer
        if _unwinding.is_failure(value) and buffer in _new_files:
            buffer.__exit__(kind, value, trace)
        self.close()


class FileTransaction(Transaction):
    """fsspec's own stays open when a file cannot be committed: what is written later would wait for
    ever."""

    files: list[Writer]

    def complete(self, commit: bool = True) -> None:
        files, self.files = list(self.files), []
        self.fs._intrans = False
        self.fs._transaction = None
        try:
            while commit and files:
                outermost = files[0].outermost()
                if outermost is not None:
                    outermost.close()  # text and compressors have buffers of their own
                files.pop(0).commit()
        finally:
            for file in files:
                file.discard()
