"""libgfs.so: where it is, whether it fits, and the types of its functions.

It is looked for in $GFS_LIBRARY (a file), in this package (a wheel includes it), in the build
directory of the source tree that this package lies in, in the lib/ below which it is installed, and
where the system's linker looks.
"""

from __future__ import annotations

import ctypes
import os
import pathlib
import re
from ctypes import c_bool, c_char_p, c_int, c_int64, c_size_t, c_uint32, c_uint64, c_void_p

from ._checks import checked
from ._version import VERSION

SONAME = "libgfs.so.0"
# The Debian packages of the libraries that libgfs is linked with.
RUNTIME_PACKAGES = {"libevent_core": "libevent-core-2.1-7", "libssl": "libssl3", "libcrypto": "libssl3",
                    "libprotobuf-c": "libprotobuf-c1", "libisal": "libisal2"}

P, T = c_void_p, c_char_p  # a pointer; a text of bytes
U32, U64, I64, SIZE, INT, BOOL = c_uint32, c_uint64, c_int64, c_size_t, c_int, c_bool

# Functions that return an enum gfs_err.
CALLS = {
    "gfs_connect": (T, P, P),
    "gfs_open": (P, T, INT, P, P),
    "gfs_read": (P, P, SIZE, P),
    "gfs_pread": (P, U64, P, SIZE, P),
    "gfs_pread_many": (P, P, SIZE, P),
    "gfs_write": (P, P, SIZE),
    "gfs_pwrite": (P, U64, P, SIZE),
    "gfs_sync": (P,),
    "gfs_close": (P,),
    "gfs_fstat": (P, P),
    "gfs_stat": (P, T, P),
    "gfs_stat_many": (P, P, SIZE, P, P),
    "gfs_create_many": (P, P, SIZE, P, P),
    "gfs_opendir": (P, T, P),
    "gfs_readdir": (P, P),
    "gfs_mkdir": (P, T, U32, BOOL),
    "gfs_unlink": (P, T),
    "gfs_rmdir": (P, T),
    "gfs_remove_tree": (P, T),
    "gfs_rename": (P, T, T),
    "gfs_rename_new": (P, T, T),
    "gfs_truncate": (P, T, U64),
    "gfs_ftruncate": (P, U64),
    "gfs_extents": (P, P, SIZE, P),
    "gfs_set_mtime": (P, T, I64),
    "gfs_set_mtime_exact": (P, T, I64),
    "gfs_set_mode": (P, T, U32),
    "gfs_change_mode": (P, T, U32, U32, BOOL, P),
    "gfs_set_owner": (P, T, U32, U32, BOOL, P),
    "gfs_get_acl": (P, T, P, P),
    "gfs_change_acl": (P, T, P, SIZE, BOOL, P),
    "gfs_set_goal": (P, T, U32, BOOL, P),
    "gfs_snapshot": (P, T, T),
    "gfs_append": (P, P, SIZE, P),
    "gfs_append_many": (P, P, SIZE, P, P),
    "gfs_check_records": (P,),
    "gfs_read_record": (P, P, P, P),
    "gfs_wait": (P, U64, U32, P),
    "gfs_checksum": (P, T, P, P),
    "gfs_fingerprint": (P, T, P, P),
    "gfs_scrub_server": (P, T, BOOL, P),
    "gfs_scrub_file": (P, T, P, P),
    "gfs_statfs": (P, P),
    "gfs_statfs_hosts": (P, P, P, SIZE),
    "gfs_statfs_status": (P, P, P, SIZE),
    "gfs_statfs_coding": (P, P, P, SIZE),
    "gfs_layouts": (P, T, P, SIZE, P),
    "gfs_server_hosts": (P, P, P),
    "gfs_whoami": (P, P),
    "gfs_access": (P, T, P, P, P),
    "gfs_chunks": (P, T, P, P),
    "gfs_servers": (P, P, P),
    "gfs_backup_open": (P, P),
    "gfs_backup_read": (P, P, P),
    "gfs_rebuild": (P, BOOL, P),
    "gfs_orphans": (P, BOOL, P),
    "gfs_rollback": (P, BOOL, P, P, SIZE),
    "gfs_repair_status": (P, P),
    "gfs_repair_status_blocked": (P, P, P, SIZE),
    "gfs_repair_status_limit": (P, P, P, SIZE, P, SIZE),
    "gfs_policy_get": (P, T, P),
    "gfs_policy_explain": (P, T, P),
    "gfs_policy_set": (P, T, P, SIZE, BOOL),
    "gfs_drain": (P, T, P),
    "gfs_drain_force": (P, T, P),
    "gfs_undrain": (P, T, P),
    "gfs_maintenance": (P, T, U64, BOOL, P),
    "gfs_end_maintenance": (P, T, P),
    "gfs_forget": (P, T, BOOL, P),
    "gfs_options": (P, P, P),
    "gfs_set_option": (P, T, T, P),
    "gfs_masters": (P, P, P),
    "gfs_master_add": (P, T),
    "gfs_master_remove": (P, T),
    "gfs_master_transfer": (P, T),
    "gfs_events": (P, P, U32, P, P),
    "gfs_unlink_now": (P, T),
    "gfs_remove_tree_now": (P, T),
    "gfs_undelete": (P, T, T, BOOL),
    "gfs_trash_open": (P, T, P),
    "gfs_trash_next": (P, P),
    "gfs_watch_open": (P, T, U64, P),
    "gfs_watch_next": (P, BOOL, P, SIZE),
    "gfs_trash_purge": (P, T, P),
    "gfs_fsck": (P, T, P, P),
    "gfs_why": (P, T, P),
    "gfs_whatif": (P, P, SIZE, P),
    "gfs_whatif_blocked": (P, P, SIZE, P, P, SIZE),
    "gfs_top": (P, P),
    "gfs_stats": (P, P),
    "gfs_trace_begin": (P,),
    "gfs_trace_end": (P, P),
    "gfs_stat_at": (P, U64, T, P, P),
    "gfs_setattr_at": (P, U64, T, P, U32, P, P),
    "gfs_getxattr_at": (P, U64, T, T, P, P, P),
    "gfs_listxattr_at": (P, U64, T, P, P, P),
    "gfs_setxattr_at": (P, U64, T, T, P, SIZE, U32, P),
    "gfs_removexattr_at": (P, U64, T, T, P),
    "gfs_mknod_at": (P, U64, T, U32, U64, P, P),
    "gfs_symlink_at": (P, U64, T, T, P, P),
    "gfs_readlink_at": (P, U64, T, P, P),
    "gfs_link_at": (P, U64, T, U64, T, P, P),
    "gfs_open_at": (P, U64, T, INT, P, P, P, P),
    "gfs_setlk": (P, P, U32, P),
    "gfs_cancel_new": (P, P),
}

# The others: what they return, then what they take.
OTHERS = {
    "gfs_disconnect": (None, P),
    "gfs_connect_note": (T, P),
    "gfs_default_masters": (None, T, P, SIZE),
    "gfs_shadow_age_ms": (U32, P),
    "gfs_abandon": (None, P),
    "gfs_seek": (None, P, U64),
    "gfs_closedir": (None, P),
    "gfs_record_max": (SIZE, P),
    "gfs_has_writer": (BOOL, P, P),
    "gfs_backup_close": (None, P),
    "gfs_trash_close": (None, P),
    "gfs_watch_close": (None, P),
    "gfs_watch_cursor": (U64, P),
    "gfs_whatif_release": (None, P),
    "gfs_cancel": (None, P),
    "gfs_cancel_free": (None, P),
    "gfs_free": (None, P),
    "gfs_last_error": (T,),
    "gfs_version": (T,),
    "gfs_err_name": (T, INT),
    "gfs_err_text": (T, INT),
    "gfs_err_class": (INT, INT),
    "gfs_err_errno": (INT, INT),
}


def places() -> list[str]:
    """Where the library may be, in the order they are tried."""
    if os.environ.get("GFS_LIBRARY"):
        return [os.environ["GFS_LIBRARY"]]
    package = pathlib.Path(__file__).resolve().parent
    tree = package.parents[1]
    near = [tree / os.environ.get("BUILD", "build") / "lib"] if (tree / "include/gfs.h").exists() \
        else [tree.parent]  # lib/python3.11/dist-packages/gfs
    return [str(place / SONAME) for place in (package, *near) if (place / SONAME).exists()] + \
        [SONAME, f"/usr/local/lib/{SONAME}"]


def numbers(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", version)]


def load() -> ctypes.CDLL:
    """The library, its functions typed. ImportError says where it was looked for, or both versions
    when the library is older."""
    found = None
    reasons = []
    for place in places():
        try:
            found = ctypes.CDLL(place)
            break
        except OSError as error:
            reasons.append(str(error))
    if found is None:
        if reasons[0].startswith(tuple(RUNTIME_PACKAGES)):
            packages = " ".join(sorted(set(RUNTIME_PACKAGES.values())))
            raise ImportError(f"gfs: {SONAME} needs {reasons[0]}. On Debian, as root: "
                              f"apt-get install {packages}")
        raise ImportError(f"gfs: no {SONAME}: {'; '.join(reasons)}. Install it (make install, "
                          "ldconfig) or name it in GFS_LIBRARY")
    found.gfs_version.restype = T
    version = found.gfs_version().decode()
    if numbers(version) < numbers(VERSION):
        raise ImportError(f"gfs: this package is of version {VERSION}, {place} is {version}: "
                          "install both from one release")
    types = {name: (INT, *arguments) for name, arguments in CALLS.items()} | OTHERS
    for name, (result, *arguments) in types.items():
        try:
            function = getattr(found, name)
        except AttributeError:
            raise ImportError(f"gfs: {place} is an older build of version {VERSION}: it has no {name}, "
                              "which this package needs: install both from one build") from None
        function.restype, function.argtypes = result, arguments
        setattr(found, name, checked(function))
    return found


lib = load()
