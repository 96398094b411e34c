"""The structs and constants of gfs_inode.h."""

from __future__ import annotations

import enum
from ctypes import (c_bool, c_int, c_int64, c_size_t, c_uint8, c_uint16, c_uint32, c_uint64,
                    c_void_p, sizeof)
from typing import Any

from ._checks import Structure

CALL_FOLLOW = 1
SET_ATIME = 16
SET_MTIME = 32
SET_ATIME_NOW = 64
SET_MTIME_NOW = 128
LOCK_OWNER_APPEND = 0xffffffffffffffff
WAIT_FOREVER = 0xffffffff


class LockType(enum.IntEnum):
    NONE = 0
    SHARED = 1
    EXCLUSIVE = 2


class _Sized(Structure):
    """A struct that begins with its own size."""

    def __init__(self, **fields: Any) -> None:
        super().__init__(struct_size=sizeof(self), **fields)


class Call(_Sized):
    """struct gfs_call"""
    _fields_ = [("struct_size", c_size_t), ("flags", c_uint32), ("caller", c_void_p),
                ("file", c_void_p), ("if_inode", c_uint64), ("if_change", c_uint64),
                ("cancel", c_void_p), ("done", c_void_p), ("arg", c_void_p),
                ("fetch", c_void_p), ("if_base_xattr", c_void_p)]


class InodeAttr(_Sized):
    """struct gfs_inode_attr"""
    _fields_ = [("struct_size", c_size_t), ("inode", c_uint64), ("change", c_uint64),
                ("size_bytes", c_uint64), ("rdev", c_uint64), ("atime_s", c_int64),
                ("mtime_s", c_int64), ("ctime_s", c_int64), ("atime_ns", c_uint32),
                ("mtime_ns", c_uint32), ("ctime_ns", c_uint32), ("mode", c_uint32),
                ("nlink", c_uint32), ("uid", c_uint32), ("gid", c_uint32), ("goal", c_uint32),
                ("chunk_size_bytes", c_uint32), ("chunk_count", c_uint32),
                ("entry_count", c_uint32), ("has_xattrs", c_bool),
                ("allocated_bytes", c_uint64), ("mtime_sets", c_uint32),
                ("is_encrypted", c_bool), ("retain_until_ms", c_int64),
                ("retention_mode", c_uint8), ("legal_hold", c_bool), ("is_retained", c_bool),
                ("object_lock", c_bool), ("retention_days", c_uint16),
                ("retention_years", c_uint16), ("retention_in_grace", c_bool)]


class NewFile(_Sized):
    """struct gfs_new_file"""
    _fields_ = [("struct_size", c_size_t), ("mode", c_uint32), ("goal", c_uint32),
                ("chunk_size_bytes", c_uint32), ("expected_bytes", c_uint64), ("parents", c_bool),
                ("first_chunk", c_bool), ("no_first_chunk", c_bool)]


class Lock(_Sized):
    """struct gfs_lock"""
    _fields_ = [("struct_size", c_size_t), ("type", c_int), ("flock", c_bool),
                ("start", c_uint64), ("len_bytes", c_uint64), ("owner", c_uint64),
                ("pid", c_uint32), ("session", c_uint64)]
