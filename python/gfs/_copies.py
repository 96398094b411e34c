"""Copies and moves of gfs.fsspec within a cluster. They give no access that the source denies."""

from __future__ import annotations

import errno
import posixpath
import secrets
import stat
from typing import Any

from fsspec.callbacks import _DEFAULT_CALLBACK

from . import _local_files
from .client import Client, _new_mode
from .values import AclKind, Attr, OpenFlags


def most_for(client: Client, path: str) -> int:
    """The permissions that a copy may have if it replaces what is at `path`."""
    old = client._regular(path)
    if old is None:
        return 0o777
    if client._access_acl(path):
        return 0o700
    return 0o700 | (0o070 if old.mode & 0o040 else 0) | (0o007 if old.mode & 0o004 else 0)


def make_like(client: Client, path: str, source_mode: int) -> None:
    """The copy of a directory, with its parents. It is private if its source is."""
    is_private = source_mode & 0o055 != 0o055
    if is_private:
        client.mkdir(posixpath.dirname(path), parents=True)
    mode = (source_mode | 0o700) & (_new_mode(0o777) or 0o755) if is_private else 0
    client.mkdir(path, mode, parents=True)


def _mode_without_acl(client: Client, path: str, attr: Attr) -> int:
    """The group and others keep only what each user and group of the ACL has."""
    least = 0o7
    for entry in client.acl(path) if client._access_acl(path) else ():
        if not entry.is_default and entry.kind not in (AclKind.OWNER, AclKind.OTHER):
            least &= entry.rights
    return attr.mode & (0o700 | least << 3 | least)


def _clone(client: Client, source: str, attr: Attr, path: str) -> bool:
    """False: a clone would keep another owner or set-id bits, or the source is in a snapshot."""
    with client.open_raw(path, OpenFlags.WRITE | OpenFlags.CREATE | OpenFlags.ATOMIC) as probe:
        new = probe.stat()
    kept = attr.uid, attr.gid, attr.mode & (stat.S_ISUID | stat.S_ISGID)
    if not (attr.is_symlink or attr.is_special) and kept != (new.uid, new.gid, 0):
        return False
    try:
        client.snapshot(source, path)
    except OSError as error:
        if error.errno != errno.EROFS:
            raise
        return False
    return True


def copy(client: Client, source: str, target: str) -> None:
    """Of a file, or of a directory without its contents."""
    attr = client.stat(source)
    if attr.is_dir:
        make_like(client, target, _mode_without_acl(client, source, attr))
        return
    mode = attr.mode & 0o777 & most_for(client, target)
    client.mkdir(posixpath.dirname(target), parents=True)
    beside = posixpath.join(posixpath.dirname(target), f".copy-{secrets.token_hex(8)}")
    if not _clone(client, source, attr, beside):
        mode &= _mode_without_acl(client, source, attr)
        with client.open(source, "rb") as old, client.atomic(
                target, permissions=mode or 0o600, chunk_size=attr.chunk_size_bytes) as new:
            _local_files.copy(old, new, _DEFAULT_CALLBACK)  # records rely on the chunk size
        return
    try:
        if mode != attr.mode & 0o777 and not attr.is_symlink:
            client.chmod(beside, mode)
        client.rename(beside, target)
    except OSError:
        client.unlink_now(beside)
        raise


def checked(fs: Any, transfers: list[tuple[Any, Any]]) -> list[tuple[str, str]]:
    """The pairs as paths, unless one would replace a file that another has to read."""
    pairs = [(fs._strip_protocol(source), fs._strip_protocol(target))
             for source, target in transfers]
    sources = {source for source, _ in pairs}
    for source, target in pairs:
        if target != source and target in sources and not fs.isdir(target):
            raise ValueError(f"{source} would replace {target}, which is a source too")
    return pairs


def move(fs: Any, pairs: list[tuple[str, str]], has_contents: bool, merges: bool) -> None:
    """has_contents: the pairs list all below each directory, which can therefore go whole.
    merges: a directory that cannot, goes name by name."""
    client = fs.client
    moved: set[str] = set()
    emptied = []
    for source, target in pairs:
        if source == target or (has_contents and posixpath.dirname(source) in moved):
            moved.add(source)
        elif merges and fs.isdir(source) and (not has_contents or fs.exists(target) or
                                              target.startswith(source.rstrip("/") + "/")):
            emptied.append(source)
            copy(client, source, target)
        else:
            client.mkdir(posixpath.dirname(target), parents=True)
            client.rename(source, target)
            moved.add(source)
    for source in reversed(emptied):
        if not fs.ls(source):
            client.rmdir(source)
