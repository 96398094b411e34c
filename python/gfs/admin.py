"""The calls of gfs_admin.h and gfs_coding.h, for operators. A part of Client."""

from __future__ import annotations

from ctypes import (POINTER, byref, c_bool, c_char_p, c_size_t, c_uint32, c_uint64, c_void_p, cast,
                    create_string_buffer, sizeof, string_at)
from typing import Any, Iterable, Iterator

from . import admin_values as values
from ._calls import NOT_FOUND, Handle, call, check, interruptible, path_bytes
from ._checks import Structure, in_range, without_nul
from ._library import lib
from ._struct import take, take_array
from .values import Statfs
from .watch import Watch


class _CPolicyChange(Structure):
    """struct gfs_policy_change"""
    _fields_ = [("key", c_char_p), ("unset", c_bool), ("value", c_uint64), ("word", c_char_p)]


class Admin:
    """What operators ask of a cluster; `gfsctl` has a command for each of these."""

    _handle: Handle

    def _array(self, function: Any, cls: Any, *args: Any) -> list:
        """Calls that give one allocation and a count."""
        pointer, count = c_void_p(), c_size_t()
        call(function, self._handle, *args, byref(pointer), byref(count))
        try:
            return take_array(cast(pointer, POINTER(cls.C)), count.value, cls)
        finally:
            lib.gfs_free(pointer)

    def _filled(self, function: Any, cls: Any, *args: Any) -> Any:
        """Calls that fill a struct of ours."""
        made = cls.C()
        call(function, self._handle, *args, byref(made))
        return take(made, cls)

    def _sized(self, function: Any, cls: Any, *args: Any) -> Any:
        """Calls that also take its size."""
        made = cls.C()
        call(function, self._handle, *args, byref(made), sizeof(made))
        return take(made, cls)

    def _made(self, function: Any, cls: Any, *args: Any) -> Any:
        """Calls that allocate one."""
        pointer = c_void_p()
        call(function, self._handle, *args, byref(pointer))
        try:
            return take(cast(pointer, POINTER(cls.C)).contents, cls)
        finally:
            lib.gfs_free(pointer)

    # ---- the metadata as a whole --------------------------------------------------------------------
    def backup(self) -> Iterator[bytes]:
        """The master's metadata, of one moment, piece by piece: what gfs-master --restore takes."""
        opened, data, size = c_void_p(), c_void_p(), c_size_t()
        call(lib.gfs_backup_open, self._handle, byref(opened))
        backup = Handle(opened.value, lib.gfs_backup_close, "the backup", self._handle)
        try:
            while True:
                call(lib.gfs_backup_read, backup, byref(data), byref(size))
                if size.value == 0:
                    return
                yield string_at(data.value, size.value)
        finally:
            backup.close()

    def rebuild(self, go: bool = False) -> values.Rebuild:
        """What chunkservers were told, or how far a rebuild is. go: wait for no more servers."""
        return self._filled(lib.gfs_rebuild, values.Rebuild, go)

    def orphans(self, give_up: bool = False) -> values.Orphans:
        return self._filled(lib.gfs_orphans, values.Orphans, give_up)

    def rollback(self, accept: bool = False) -> tuple[str, str]:
        """Whether the master's metadata is "current", "unconfirmed" or "outdated", and what keeps
        the master from writing or deleting. accept: go on with outdated metadata for good."""
        state, text = c_uint32(), create_string_buffer(1024)
        call(lib.gfs_rollback, self._handle, accept, byref(state), text, len(text))
        return ("current", "unconfirmed", "outdated")[state.value], text.value.decode()

    def repair_status(self) -> values.Repair:
        return self._made(lib.gfs_repair_status, values.Repair)

    def repair_blocked(self) -> values.Blocked:
        """The missing replicas that no chunkserver can take, and why."""
        status = c_void_p()
        blocked = self._sized(lib.gfs_repair_status_blocked, values.Blocked, byref(status))
        lib.gfs_free(status)
        return blocked

    def repair_limit(self) -> values.RepairLimit:
        """What keeps most copies from going faster."""
        status = c_void_p()
        limit = self._sized(lib.gfs_repair_status_limit, values.RepairLimit, byref(status), None, 0)
        lib.gfs_free(status)
        return limit

    def server_hosts(self) -> dict[str, str]:
        """The machine of each chunkserver, by the server's id."""
        return {fact.name: fact.value for fact in self._array(lib.gfs_server_hosts, values.Fact)}

    def host_counts(self) -> values.HostCounts:
        """How many machines are up and down, and how many chunks depend on a single one."""
        return self._sized(lib.gfs_statfs_hosts, values.HostCounts, byref(Statfs.C()))

    def cluster_status(self) -> values.ClusterStatus:
        """How much can be written, and what prevents writes."""
        return self._sized(lib.gfs_statfs_status, values.ClusterStatus, byref(Statfs.C()))

    # ---- erasure coding -----------------------------------------------------------------------------
    def coding_status(self) -> values.Coding:
        """The space saved, the progress of conversions, and why they are stalled."""
        return self._sized(lib.gfs_statfs_coding, values.Coding, byref(Statfs.C()))

    def layouts(self, path: str) -> list[values.Layout]:
        """A file's chunks with their codes, replicas and parts."""
        pointer, count = c_void_p(), c_size_t()
        call(lib.gfs_layouts, self._handle, path_bytes(path), byref(pointer), sizeof(values.Layout.C),
             byref(count))
        try:
            return take_array(cast(pointer, POINTER(values.Layout.C)), count.value, values.Layout)
        finally:
            lib.gfs_free(pointer)

    def watch(self, path: str, cursor: int | str = "now", follow: bool = True) -> Watch:
        """The events below a directory after a cursor, "oldest" or "now". Any user may ask."""
        return Watch(self._handle, path, int({"now": 0, "oldest": 1}.get(cursor, cursor)), follow)

    # ---- policies -----------------------------------------------------------------------------------
    def policy(self, path: str) -> values.Policy:
        """What holds for new files in a directory, or in that of a file, and what is used there."""
        return self._made(lib.gfs_policy_get, values.Policy, path_bytes(path))

    def explain_policy(self, path: str) -> values.Policy:
        """The same, after all below it was looked at."""
        return self._made(lib.gfs_policy_explain, values.Policy, path_bytes(path))

    def set_policy(self, path: str, force: bool = False, **changes: int | str | None) -> None:
        """set_policy("/scratch", goal=2, label="ssd", code="4+2", quota_bytes=None): all or nothing;
        None: as the directory above."""
        made = (_CPolicyChange * len(changes))(
            *(_CPolicyChange(key.encode(), word=without_nul(value.encode(), key))
              if isinstance(value, str) else _CPolicyChange(key.encode(), value is None, value or 0)
              for key, value in changes.items()))
        call(lib.gfs_policy_set, self._handle, path_bytes(path), made, len(changes), force)

    # ---- chunkservers: an id, the beginning of one, or an address -------------------------------------
    def drain(self, server: str, force: bool = False) -> values.ServerRef:
        """Every replica goes to other servers. force: even if files then survive fewer failures."""
        return self._filled(lib.gfs_drain_force if force else lib.gfs_drain, values.ServerRef,
                            server.encode())

    def undrain(self, server: str) -> values.ServerRef:
        return self._filled(lib.gfs_undrain, values.ServerRef, server.encode())

    def maintenance(self, server: str, for_ms: int, force: bool = False) -> values.ServerRef:
        """It will be away for so long; its replicas are waited for."""
        return self._filled(lib.gfs_maintenance, values.ServerRef, server.encode(), for_ms, force)

    def end_maintenance(self, server: str) -> values.ServerRef:
        return self._filled(lib.gfs_end_maintenance, values.ServerRef, server.encode())

    def forget(self, server: str, force: bool = False) -> values.ServerRef:
        """One that is down leaves the list."""
        return self._filled(lib.gfs_forget, values.ServerRef, server.encode(), force)

    # ---- the master ---------------------------------------------------------------------------------
    def master_options(self) -> list[values.Option]:
        return self._array(lib.gfs_options, values.Option)

    def set_option(self, name: str, value: str | None) -> values.OptionChange:
        """Changes an option of the running master, durably; None: back to what it started with."""
        text = None if value is None else value.encode()
        return self._filled(lib.gfs_set_option, values.OptionChange, name.encode(), text)

    def masters(self) -> list[values.Master]:
        return self._array(lib.gfs_masters, values.Master)

    def master_add(self, master: str) -> None:
        """Takes a new master into the group; ends when it has all metadata."""
        call(lib.gfs_master_add, self._handle, master.encode())

    def master_remove(self, master: str) -> None:
        """Takes one out of the group, by address or id."""
        call(lib.gfs_master_remove, self._handle, master.encode())

    def master_transfer(self, master: str | None = None) -> None:
        """Lets another one lead; None: whoever is fit."""
        call(lib.gfs_master_transfer, self._handle, None if master is None else master.encode())

    def events(self, since: int = 0, last: int = 0) -> Iterator[values.Event]:
        """What the cluster did by itself, from a sequence on; `last`: only so many, the newest."""
        begin = c_uint64(in_range(since, c_uint64, "since"))
        while page := self._array(lib.gfs_events, values.Event, byref(begin), last):
            yield from page
            last = 0

    def top(self) -> values.Top:
        return self._made(lib.gfs_top, values.Top)

    def trace_begin(self) -> None:
        """All requests of this connection are traced from now on, on every server they reach."""
        call(lib.gfs_trace_begin, self._handle)

    def trace_end(self) -> values.Trace:
        return self._made(lib.gfs_trace_end, values.Trace)

    # ---- the trash ----------------------------------------------------------------------------------
    def unlink_now(self, path: str) -> None:
        """Past the trash."""
        call(lib.gfs_unlink_now, self._handle, path_bytes(path))

    def remove_tree_now(self, path: str) -> None:
        call(lib.gfs_remove_tree_now, self._handle, path_bytes(path))

    def undelete(self, path: str, to: str | None = None, recursive: bool = False) -> None:
        """Brings back what was removed or replaced last under the path."""
        call(lib.gfs_undelete, self._handle, path_bytes(path), None if to is None else path_bytes(to),
             recursive)

    def trash(self, path: str = "/") -> Iterator[values.TrashEntry]:
        """What was removed at or below the path, oldest first."""
        opened = c_void_p()
        call(lib.gfs_trash_open, self._handle, path_bytes(path), byref(opened))
        trash = Handle(opened.value, lib.gfs_trash_close, "the trash", self._handle)

        def following() -> values.TrashEntry | None:
            entry = values.TrashEntry.C()
            with trash as pointer:
                code = lib.gfs_trash_next(pointer, byref(entry))
                if code == NOT_FOUND:
                    return None
                check(code)
                return take(entry, values.TrashEntry)
        try:
            while entry := interruptible(following, trash):
                yield entry
        finally:
            trash.close()

    def purge(self, path: str) -> values.Purged:
        """Gives back the space of what was removed at or below the path."""
        return self._filled(lib.gfs_trash_purge, values.Purged, path_bytes(path))

    # ---- explanations -------------------------------------------------------------------------------
    def fsck(self, path: str = "/") -> Iterator[values.CheckedChunk | values.Orphan | values.Miscount]:
        """Everything at or below the path that is not as it should be."""
        state, page = values.Check.C(), values.FoundPage.C()
        while not state.done:
            call(lib.gfs_fsck, self._handle, path_bytes(path), byref(state), byref(page))
            try:
                found = take(page, values.FoundPage)
            finally:
                lib.gfs_free(cast(page.chunks, c_void_p))
            yield from found.chunks
            yield from found.orphans
            yield from found.miscounts

    def why(self, what: str) -> values.Why:
        """How a chunk (its handle, 16 hex digits), path or server does, and what blocks its repair."""
        return self._made(lib.gfs_why, values.Why, path_bytes(what))

    def whatif(self, down: Iterable[str]) -> values.Whatif:
        """What would be, were these down: servers, "host:NAME" or "rack:NAME"."""
        names = [without_nul(name.encode(), "down") for name in down]
        made = values.Whatif.C()
        call(lib.gfs_whatif, self._handle, (c_char_p * len(names))(*names), len(names), byref(made))
        try:
            return take(made, values.Whatif)
        finally:
            lib.gfs_whatif_release(byref(made))

    def whatif_blocked(self, down: Iterable[str]) -> values.Blocked:
        """The copies that no chunkserver could take if these were down, and why."""
        names = [without_nul(name.encode(), "down") for name in down]
        made, blocked = values.Whatif.C(), values.Blocked.C()
        call(lib.gfs_whatif_blocked, self._handle, (c_char_p * len(names))(*names), len(names),
             byref(made), byref(blocked), sizeof(blocked))
        lib.gfs_whatif_release(byref(made))
        return take(blocked, values.Blocked)
