"""Errors of the service: OSErrors with an errno, one line of text, and the name gfs_err.tbl gives.

`except FileNotFoundError` and the like catch them too. `strerror` is the line: what failed, on which
path or server, and what to do.
"""

from __future__ import annotations


class GfsError(OSError):
    """A call failed. `name` is that of gfs_err.tbl: "NOT_FOUND", "NO_REPLICA", "QUOTA", ..."""

    name: str = ""
    may_pass: bool = False  # the condition passes by itself: the same call may succeed later


class NotFoundError(GfsError, FileNotFoundError):
    pass


class ExistsError(GfsError, FileExistsError):
    pass


class NotDirError(GfsError, NotADirectoryError):
    pass


class IsDirError(GfsError, IsADirectoryError):
    pass


class RefusedError(GfsError, PermissionError):
    pass


class TimedOutError(GfsError, TimeoutError):
    pass


class UnreachableError(GfsError, ConnectionRefusedError):
    pass


class BadRecordError(GfsError, ValueError):
    end: int = 0  # the offset from which reading can go on


class WouldBlockError(GfsError, BlockingIOError):
    """Another file holds the lock."""


class SessionExpiredError(GfsError):
    """The file's locks are lost, and its unsynced writes may be. Close it and open it again."""


CLASSES = {
    "NOT_FOUND": NotFoundError,
    "EXISTS": ExistsError,
    "NOT_DIR": NotDirError,
    "IS_DIR": IsDirError,
    "PERM": RefusedError,
    "ACCESS": RefusedError,
    "UNSAFE": RefusedError,
    "RETAINED": RefusedError,
    "TIMEOUT": TimedOutError,
    "CONN": UnreachableError,
    "BAD_RECORD": BadRecordError,
    "WOULD_BLOCK": WouldBlockError,
    "SESSION_EXPIRED": SessionExpiredError,
}


def make(name: str, errno: int, text: str, may_pass: bool) -> GfsError:
    error = CLASSES.get(name, GfsError)(errno, text)
    error.name = name
    error.may_pass = may_pass
    return error
