"""Files of a GFS-like chunk storage service, from Python.

    import gfs
    fs = gfs.connect("10.0.0.1:7400")
    with fs.atomic("/data/numbers") as file:
        file.write(b"1 2 3")
    with fs.open("/data/numbers") as file:
        print(file.read())

docs/reference/python.md has the details. pandas and other users of fsspec can open `gfs://` URLs.
"""

from ._version import VERSION as __version__
from .admin_values import Change, ChangeKind
from .client import Client, connect
from .errors import (BadRecordError, ExistsError, GfsError, IsDirError, NotDirError, NotFoundError,
                     RefusedError, SessionExpiredError, TimedOutError, UnreachableError, WouldBlockError)
from .file import RawFile
from .locks import flock, locked, lockf
from .values import (AclEntry, AclKind, Attr, Chunk, Entry, FileType, OpenFlags, Record, Replica,
                     ReplicaState, RequestStats, Scrub, Server, ServerDuty, Statfs, Stats)

__all__ = ["AclEntry", "AclKind", "Attr", "BadRecordError", "Chunk", "Client", "Entry", "ExistsError",
           "FileType", "GfsError", "IsDirError", "NotDirError", "NotFoundError", "OpenFlags", "RawFile",
           "Record", "RefusedError", "Replica", "ReplicaState", "RequestStats", "Scrub", "Server", "ServerDuty",
           "SessionExpiredError", "Statfs", "Stats", "TimedOutError", "UnreachableError", "WouldBlockError",
           "Change", "ChangeKind", "__version__", "connect", "flock", "locked", "lockf"]
