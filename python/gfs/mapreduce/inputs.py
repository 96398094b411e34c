"""Input: files cut at chunk boundaries, and the records in each part.

A record belongs to the part in which it begins, as in Hadoop: a reader looks for the first one that
begins there, and reads the last one to its end, in the next chunk if need be. Small files share a part.
"""

from __future__ import annotations

import bz2
import dataclasses
import gzip
import lzma
import re
import zlib
from typing import Any, Iterator

from ..client import Client
from ..errors import GfsError
from ..file import RECORD_HEADER_BYTES, RawFile
from ..values import Attr, ReplicaState

BLOCK_BYTES = 4 << 20
LINE_MAX_BYTES = 64 << 20
PART_FILES_MAX = 10_000  # small ones that share a part
# Each group is named after the module that unpacks it.
_BINARY = re.compile(rb"(?P<gzip>\x1f\x8b\x08)|(?P<bz2>BZh[1-9](1AY&SY|\x17rE8P\x90))|(?P<lzma>\xfd7zXZ\0)|"
                     rb"(?P<zstd>\x28\xb5\x2f\xfd)|(?P<records>GSRC...[\0\1])", re.DOTALL)


class InputError(Exception):
    """The input is not what the job was planned for, or cannot be read as it says."""


class ReadError(Exception):
    """The cluster did not give what a task reads: no fault of the job's functions, and it may pass."""


@dataclasses.dataclass(frozen=True)
class Piece:
    """Bytes of one file, and by what it is known that they did not change."""
    path: str
    begin: int
    end: int
    state: tuple  # inode, size, time of the last change

    def check(self, attr: Attr, is_being_written: bool = False) -> None:
        if is_being_written or file_state(attr) != self.state:
            raise InputError(f"{self.path} was changed during the job")


@dataclasses.dataclass
class Part:
    """The input of one map task."""
    pieces: list[Piece]
    servers: frozenset[str]  # addresses of chunkservers that hold all of it

    @property
    def size(self) -> int:
        return sum(piece.end - piece.begin for piece in self.pieces)


def file_state(attr: Attr) -> tuple:
    return attr.inode, attr.size_bytes, attr.mtime_ms


# ---- cutting ----------------------------------------------------------------------------------------
def input_files(client: Client, inputs: list[str]) -> Iterator[tuple[str, Attr]]:
    """The files meant; below a directory those whose names do not begin with . or _
    Links come last, and add what is not among the inputs already."""
    seen: set[int] = set()
    links: list[str] = []

    def visit(path: str, attr: Attr, is_linked: bool) -> Iterator[tuple[str, Attr]]:
        if attr.is_symlink:
            links.append(path)
        elif not attr.is_special and not (is_linked and attr.inode in seen):
            seen.add(attr.inode)
            if not attr.is_dir:
                yield path, attr
                return
            for entry in client.scandir(path):
                if not entry.name.startswith((".", "_")):
                    yield from visit(f"{path.rstrip('/')}/{entry.name}", entry.attr, is_linked)
    for path in inputs:
        yield from visit(path, client.stat(path), False)
    for link in links:
        try:
            path = client.realpath(link)
        except FileNotFoundError:
            if link in inputs:
                raise
            continue
        yield from visit(path, client.stat(path), True)


def cut(client: Client, inputs: list[str]) -> list[Part]:
    """One part a chunk; files of less than half a chunk share parts with others on the same server."""
    parts: list[Part] = []
    shared: dict[str, Part] = {}
    for path, attr in input_files(client, inputs):
        if attr.size_bytes == 0:
            continue
        state = file_state(attr)
        replicas = {chunk.index: chunk.replicas for chunk in client.chunks(path)}  # a last hole has none
        for index, begin in enumerate(range(0, attr.size_bytes, attr.chunk_size_bytes)):
            piece = Piece(path, begin, min(begin + attr.chunk_size_bytes, attr.size_bytes), state)
            servers = frozenset(replica.addr for replica in replicas.get(index, ())
                                if replica.state == ReplicaState.OK)
            if attr.size_bytes > attr.chunk_size_bytes // 2 or not servers:
                parts.append(Part([piece], servers))
                continue
            place = min(servers)
            part = shared.get(place)
            if part is None or part.size + attr.size_bytes > attr.chunk_size_bytes or \
                    len(part.pieces) >= PART_FILES_MAX:
                part = shared[place] = Part([], servers)
                parts.append(part)
            part.pieces.append(piece)
            part.servers &= servers
    return parts


# ---- records ----------------------------------------------------------------------------------------
class Format:
    """How a file is records. `batches` gives those that begin in [begin, end), many at a time."""

    def batches(self, file: RawFile, begin: int, end: int) -> Iterator[list]:
        raise NotImplementedError


class Lines(Format):
    """Lines as bytes, without their ends."""

    def batches(self, file: RawFile, begin: int, end: int) -> Iterator[list[bytes]]:
        for block in _whole_lines(file, begin, end):
            yield block.removesuffix(b"\n").split(b"\n")


class Text(Format):
    """Lines as text, without LF or CR LF and without a byte order mark. Bytes that are not UTF-8 come
    through as surrogates, and are written back as they were."""

    def batches(self, file: RawFile, begin: int, end: int) -> Iterator[list[str]]:
        encoding = "utf-8" if begin else "utf-8-sig"
        for block in _whole_lines(file, begin, end):
            yield block.replace(b"\r\n", b"\n").removesuffix(b"\n").decode(encoding, "surrogateescape").split("\n")
            encoding = "utf-8"


class Fixed(Format):
    """Records of one size."""

    def __init__(self, size: int):
        self.size = size

    def batches(self, file: RawFile, begin: int, end: int) -> Iterator[list[bytes]]:
        size = self.size
        at = -(-begin // size) * size
        last = -(-end // size) * size
        step = BLOCK_BYTES // size * size or size
        while at < last:
            data = file.pread(min(step, last - at), at)
            if len(data) % size:
                raise InputError(f"{file.name}: {len(data) % size} bytes at its end are no record of "
                                 f"{size}")
            if not data:
                return
            yield [data[i:i + size] for i in range(0, len(data), size)]
            at += len(data)


class Records(Format):
    """What was appended as records: each lies within one chunk."""

    def batches(self, file: RawFile, begin: int, end: int) -> Iterator[list[bytes]]:
        batch: list[bytes] = []
        for record in file.records(begin):
            if record.end - len(record.data) - RECORD_HEADER_BYTES >= end:
                break
            batch.append(record.data)
            if len(batch) == 1000:
                yield batch
                batch = []
        if batch:
            yield batch


def _unpacked(file: RawFile, module: str) -> Iterator[bytes]:
    """All streams. The files of bz2 and lzma would take a damaged one, or padding, for the end."""
    try:
        if module == "gzip":
            with gzip.open(file) as text:
                yield from iter(lambda: text.read(BLOCK_BYTES), b"")
            return
        stream: Any = None
        data = b""
        while (stream and not stream.needs_input) or data or (data := file.read(BLOCK_BYTES)):
            if stream is None and not (data := data.lstrip(b"\0")):
                continue
            stream = stream or (bz2.BZ2Decompressor() if module == "bz2" else lzma.LZMADecompressor())
            yield stream.decompress(data, BLOCK_BYTES)
            stream, data = (None, stream.unused_data) if stream.eof else (stream, b"")
        if stream is not None:
            raise EOFError("it ends in the middle of a stream")
    except GfsError:
        raise
    except (OSError, EOFError, lzma.LZMAError, zlib.error) as error:
        raise InputError(f"{file.name}: damaged: {error}") from None


def _whole_lines(file: RawFile, begin: int, end: int) -> Iterator[bytes]:
    """Blocks of whole lines: those that begin in [begin, end). A compressed file is all in its first part."""
    magic = _BINARY.match(file.pread(RECORD_HEADER_BYTES, 0))
    module = magic.lastgroup if magic else None
    if module == "records":
        raise InputError(f"{file.name}: a record file, not text; read it with input=Records()")
    if module == "zstd":
        raise InputError(f"{file.name}: zstd is not supported; unpack it, or use gzip, bzip2 or xz")
    if module:
        rest = b""
        for block in _unpacked(file, module) if begin == 0 else ():
            lines, newline, rest = (rest + block).rpartition(b"\n")
            if newline:
                yield lines + newline
            if len(rest) > LINE_MAX_BYTES:
                raise InputError(f"{file.name}: a line of more than {LINE_MAX_BYTES >> 20} MiB: is it text?")
        if rest:
            yield rest
        return
    at = max(0, begin - 1)  # the byte before tells whether a line begins here
    inside = begin > 0  # a line of the part before
    rest = b""
    while data := file.pread(BLOCK_BYTES, at):
        at += len(data)
        if inside:
            line_end = data.find(b"\n")
            if line_end >= 0:
                data = data[line_end + 1:]
                inside = False
            if at - len(data) >= end or inside and at >= end:
                return
            if inside:
                continue
        rest += data
        first = at - len(rest)
        last_end = rest.find(b"\n", max(0, end - 1 - first)) if at >= end else -1
        if last_end >= 0:
            yield rest[:last_end + 1]
            return
        whole = rest.rfind(b"\n") + 1
        if whole:
            yield rest[:whole]
            rest = rest[whole:]
        if len(rest) > LINE_MAX_BYTES:
            raise InputError(f"{file.name}: a line of more than {LINE_MAX_BYTES >> 20} MiB at "
                             f"{at - len(rest)}: is it text?")
    if rest:
        yield rest


def records(client: Client, part: Part, form: Format) -> Iterator[tuple[str, list[Any]]]:
    """(path, records) of a part. InputError when a file is not what it was."""
    for piece in part.pieces:
        with client.open_raw(piece.path) as file:
            piece.check(file.stat())
            for batch in form.batches(file, piece.begin, piece.end):
                yield piece.path, batch
            piece.check(client.stat(piece.path))
            piece.check(file.stat(), is_being_written=file.has_writer(unsynced=True))
