"""The local side of get and put."""

from __future__ import annotations

import contextlib
import errno
import os
import secrets
import stat
import zlib
from typing import Any, BinaryIO, Iterator

from .client import Client
from .file import RawFile
from .values import Attr

COPY_BYTES = 4 << 20


def _blocks(source: Any) -> Iterator[memoryview]:
    buffer = memoryview(bytearray(COPY_BYTES))
    while got := source.readinto(buffer):
        yield buffer[:got]


def copy(source: Any, target: Any, callback: Any) -> None:
    for block in _blocks(source):
        target.write(block)
        callback.relative_update(len(block))


def download(client: Client, source: RawFile, before: Attr, target: Any, callback: Any) -> None:
    """Fails if the source changes meanwhile, other than by appends."""
    crc = 0
    for block in _blocks(source):
        crc = zlib.crc32(block, crc)
        target.write(block)
        callback.relative_update(len(block))
    now, size = source.stat(), source.tell()
    is_same = size >= before.size_bytes and now.mtime_ms == before.mtime_ms
    is_doubtful = source.has_writer() or now.ctime_ms != before.ctime_ms
    if is_doubtful if is_same else now.size_bytes > before.size_bytes <= size:
        with client.open_raw(source.name) as again:  # without what the first has cached
            present = 0
            for at in range(0, size, COPY_BYTES):
                present = zlib.crc32(again.pread(min(COPY_BYTES, size - at), at), present)
            is_same = present == crc
    if not is_same:
        raise OSError(errno.EAGAIN, "the file changed while it was read", source.name)


@contextlib.contextmanager
def directory(path: str, root: str | None = None) -> Iterator[int]:
    """Creates a directory with its parents and opens it. No link below `root` is followed."""
    names = []
    if root is not None and path.startswith(root.rstrip("/") + "/"):
        path, names = root, path[len(root):].split("/")
    os.makedirs(path or ".", exist_ok=True)
    descriptor = os.open(path or ".", os.O_PATH | os.O_DIRECTORY)
    try:
        for name in filter(None, names):
            with contextlib.suppress(FileExistsError):
                os.mkdir(name, dir_fd=descriptor)
            parent, descriptor = descriptor, os.open(
                name, os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=descriptor)
            os.close(parent)
        yield descriptor
    finally:
        os.close(descriptor)


@contextlib.contextmanager
def replacement(path: str, mode: int, root: str | None = None) -> Iterator[BinaryIO]:
    """A file that replaces `path` if the block succeeds, with no permission that either lacks.

    A path that the caller named may be a link or a device; one below `root` is simply replaced.
    """
    if root is None or path == root:
        if os.path.exists(path) and not os.path.isfile(path):
            with open(path, "wb") as device:
                yield device
            return
        path, root = os.path.realpath(path), None
    above, name = os.path.split(path)
    temporary = f".gfs-{secrets.token_hex(8)}"
    with directory(above, root) as parent:
        with contextlib.suppress(FileNotFoundError):
            old = os.lstat(name, dir_fd=parent).st_mode
            mode &= old if stat.S_ISREG(old) else mode
        descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode, dir_fd=parent)
        try:
            with open(descriptor, "wb") as file:
                yield file
            os.rename(temporary, name, src_dir_fd=parent, dst_dir_fd=parent)
        except BaseException:
            os.unlink(temporary, dir_fd=parent)
            raise


def symlink(target: str | bytes, path: str, root: str | None) -> None:
    """Replaces `path` by a symbolic link."""
    above, name = os.path.split(path)
    temporary = f".gfs-{secrets.token_hex(8)}"
    with directory(above, root) as parent:
        os.symlink(target, temporary, dir_fd=parent)
        try:
            os.rename(temporary, name, src_dir_fd=parent, dst_dir_fd=parent)
        except BaseException:
            os.unlink(temporary, dir_fd=parent)
            raise


def check_unchanged(descriptor: int, before: os.stat_result, path: str) -> None:
    after = os.fstat(descriptor)
    changed = (after.st_size, after.st_mtime_ns) != (before.st_size, before.st_mtime_ns)
    if changed and stat.S_ISREG(before.st_mode):
        raise OSError(errno.EAGAIN, "the file changed while it was read; nothing was stored", path)
