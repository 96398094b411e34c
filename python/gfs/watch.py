"""Events about the files below a directory."""

from __future__ import annotations

from ctypes import byref, c_void_p, sizeof
from typing import Any

from . import admin_values as values
from ._calls import Handle, call, check, interruptible, path_bytes
from ._library import lib
from ._struct import take
from .errors import WouldBlockError


class Watch:
    """Iterates over the events. `cursor` is where a later watch can go on."""

    def __init__(self, client: Handle, path: str, cursor: int, follow: bool):
        opened = c_void_p()
        call(lib.gfs_watch_open, client, path_bytes(path), cursor, byref(opened))
        self.cursor: int = lib.gfs_watch_cursor(opened)
        self._handle = Handle(opened.value or 0, lib.gfs_watch_close, "the watch", client)
        self._follow = follow

    def _read(self) -> tuple[values.Change | None, int]:
        change = values.Change.C()  # type: ignore[attr-defined]
        pointer = self._handle.enter()
        try:
            check(lib.gfs_watch_next(pointer, self._follow, byref(change), sizeof(change)))
            return take(change, values.Change), lib.gfs_watch_cursor(pointer)
        except WouldBlockError:
            return None, lib.gfs_watch_cursor(pointer)
        finally:
            self._handle.leave()

    def __iter__(self) -> Watch:
        return self

    def __next__(self) -> values.Change:
        while True:
            change, self.cursor = interruptible(self._read, self._handle)
            if change is not None:
                return change
            if not self._follow:
                raise StopIteration

    def close(self) -> None:
        self._handle.close()

    def __enter__(self) -> Watch:
        return self

    def __exit__(self, *_: Any) -> None:
        self.close()
