"""What map tasks leave for reduce tasks: sorted runs of pairs in one file of the cluster.

    [ frame | frame | ... ]  run 0 of partition 0     a frame: a pickled list of pairs
    [ ... ]                  run 0 of partition 1 ... sorted by key, then by arrival
    index                    pickled: for each partition its runs, for each run its frames
    length of the index      8 bytes, little-endian

A reduce task reads the frames of its partition out of every file and merges them: in memory when they
fit, else with one frame a run at hand.
"""

from __future__ import annotations

import heapq
import itertools
import pickle
import struct
from operator import itemgetter
from typing import Any, Iterable, Iterator

from ..client import Client
from ..errors import GfsError
from ..file import RawFile
from .inputs import InputError

FRAME_PAIRS = 20_000
SORT_BYTES = 128 << 20  # pickled pairs that are sorted in memory
_LENGTH = struct.Struct("<Q")
by_key = itemgetter(0)


class RunsLost(Exception):
    """The files of these map tasks cannot be read: the tasks must run again."""

    def __init__(self, tasks: list[int]):
        super().__init__(tasks)
        self.tasks = tasks


def _pickled(pairs: list) -> bytes:
    """Classes that a notebook defines can only be pickled by value."""
    try:
        return pickle.dumps(pairs, pickle.HIGHEST_PROTOCOL)
    except (pickle.PicklingError, AttributeError, TypeError):
        try:
            import cloudpickle
        except ImportError:
            pass
        else:
            return cloudpickle.dumps(pairs)
        raise


class RunWriter:
    """Writes one file of runs."""

    def __init__(self, file: Any, partitions: int):
        self._file = file
        self._offset = 0
        self._index: list[list[list[tuple[int, int]]]] = [[] for _ in range(partitions)]

    def add(self, partition: int, pairs: list) -> None:
        """A run: pairs in the order of their keys."""
        frames = []
        for begin in range(0, len(pairs), FRAME_PAIRS):
            data = _pickled(pairs[begin:begin + FRAME_PAIRS])
            self._file.write(data)
            frames.append((self._offset, len(data)))
            self._offset += len(data)
        if frames:
            self._index[partition].append(frames)

    def end(self) -> None:
        index = pickle.dumps(self._index)
        self._file.write(index + _LENGTH.pack(len(index)))


def _frames_of(file: RawFile, partition: int) -> list[list[tuple[int, int]]]:
    size = file.stat().size_bytes
    length = _LENGTH.unpack(file.pread(_LENGTH.size, size - _LENGTH.size))[0]
    return pickle.loads(file.pread(length, size - _LENGTH.size - length))[partition]


def _read_run(task: int, file: RawFile, frames: list[tuple[int, int]]) -> Iterator[tuple[Any, Any]]:
    for offset, length in frames:
        try:
            data = file.pread(length, offset)
        except GfsError as error:  # perhaps inside the reduce function, which is not to blame
            raise RunsLost([task]) from error
        yield from pickle.loads(data)


def merged(client: Client, paths: list[str], partition: int) -> Iterator[tuple[Any, Any]]:
    """All pairs of a partition in the order of their keys."""
    runs, lost = [], []
    for task, path in enumerate(paths):
        try:
            file = client.open_raw(path)
            runs += [(task, file, frames) for frames in _frames_of(file, partition)]
        except GfsError:
            lost.append(task)
    if lost:
        raise RunsLost(lost)
    size = sum(length for *_, frames in runs for _, length in frames)
    if size <= SORT_BYTES:
        pairs = list(itertools.chain.from_iterable(_read_run(*run) for run in runs))
        pairs.sort(key=by_key)  # of runs that are sorted already: a merge
        return iter(pairs)
    return heapq.merge(*(_read_run(*run) for run in runs), key=by_key)


def grouped(pairs: Iterable[tuple[Any, Any]]) -> Iterator[tuple[Any, Iterator[Any]]]:
    """(key, its values) of sorted pairs."""
    before = None
    for number, (key, group) in enumerate(itertools.groupby(pairs, by_key)):
        if number and not before < key:  # sorting has then not brought equal keys together
            raise InputError(f"the keys {before!r} and {key!r} have no order; NaN and sets cannot be keys")
        before = key
        yield key, (value for _, value in group)
