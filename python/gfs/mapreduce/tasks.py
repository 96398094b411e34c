"""Map and reduce tasks, as a worker runs them.

A task knows nothing of others. What it makes is one file that appears whole and only once: a task that
runs twice, by a mistake or as a backup, leaves one result, and the later one finds that out and stops.
"""

from __future__ import annotations

import bisect
import contextlib
import copy
import dataclasses
import datetime
import enum
import functools
import itertools
import numbers
import operator
import os
import socket
import sys
import time
import traceback
import zlib
from collections import Counter, defaultdict
from typing import Any, Callable, Iterable, Iterator

from .. import client as gfs_client
from ..client import Client
from ..errors import GfsError
from ..values import Attr
from .inputs import InputError, Part, ReadError, records
from .job import Job, _counters
from .parcel import Parcel
from .runs import RunsLost, RunWriter, by_key, grouped, merged

SORT_PAIRS = 2_000_000  # of a map task: as many are sorted and written at once
WRITE_PAIRS = 10_000  # of an output file, written at once
LOOK_S = 2.0  # how often a task looks whether another one did its work


@dataclasses.dataclass
class Plan:
    """What every task of a job knows. Kept beside the output, for --resume; what comes last is of the
    run: functions may be mended in between."""
    output: str
    parts: list[Part]
    reducers: int
    cuts: list | None  # keys between partitions, for a total order
    inputs: tuple[str, ...] = ()
    master: str = ""
    job: Job | None = None
    id: str = ""  # names a file in .job; "": the job was begun by release 0.5.0 or before
    code: tuple[str, ...] = ()  # digests of what the map tasks run, and the reduce tasks

    def runs_path(self, task: int) -> str:
        return f"{self.output}/.job/map-{task:05}"

    def part_path(self, task: int) -> str:
        return f"{self.output}/part-{task:05}"

    @property
    def success_path(self) -> str:
        return f"{self.output}/_SUCCESS"

    @property
    def id_path(self) -> str:
        return f"{self.output}/.job/id-{self.id}"

    def check_output(self, client: Client) -> None:
        """Tasks outlive their driver, and meanwhile the output's name may go to another job."""
        if self.id and not client.exists(self.id_path):
            raise InputError(f"{self.output} was removed during the job")


@dataclasses.dataclass
class Task:
    """One piece of work: everything that a worker needs for it."""
    kind: str  # "map" or "reduce"
    index: int
    plan: Plan | Parcel
    skip: frozenset[int] = frozenset()
    note: Any = None  # told which record is in the function, see careful.py


@dataclasses.dataclass
class Done:
    """What a task has to say at its end."""
    counters: Counter = dataclasses.field(default_factory=Counter)
    records: int = 0
    seconds: float = 0.0
    twice: bool = False  # another one had done it


class BadRecord(Exception):
    """The user's function failed on a record, or on a key; `number` is its place in the task, None when it
    cannot be left out."""

    def __init__(self, number: int | None, text: str):
        super().__init__(number, text)
        self.number = number
        self.text = text


class _Twice(Exception):
    """Another one did this task."""


# These are not the fault of the record at hand.
_PASSED_ON = (BadRecord, InputError, ReadError, RunsLost, _Twice)


# ---- the worker -------------------------------------------------------------------------------------
@functools.lru_cache(maxsize=4)
def _connection(master: str, pid: int) -> Client:
    return gfs_client.connect(master)


def connection(master: str) -> Client:
    """One a process."""
    return _connection(master, os.getpid())


def _is_here(host: str) -> bool:
    """Whether the address is one of this machine's: only those can be bound to."""
    try:
        kind, *_, address = socket.getaddrinfo(host, 0, type=socket.SOCK_DGRAM)[0]
        with socket.socket(kind, socket.SOCK_DGRAM) as probe:
            probe.bind(address)
        return True
    except OSError:
        return False


def near_servers(master: str) -> list[str]:
    """Chunkservers whose data this worker has near: those $GFS_NEAR names, else those of this host."""
    if os.environ.get("GFS_NEAR"):
        return os.environ["GFS_NEAR"].split(",")
    return [server.addr for server in connection(master).servers()
            if _is_here(server.addr.rpartition(":")[0].strip("[]"))]


class _Watch:
    """Ends a task whose result is there, or that of the whole job."""

    def __init__(self, client: Client, plan: Plan, path: str):
        self._client = client
        self._paths = [path, plan.success_path]
        self._next = 0.0

    def look(self) -> None:
        now = time.monotonic()
        if now >= self._next:
            self._next = now + LOOK_S
            if any(isinstance(found, Attr) for found in self._client.stat_many(self._paths)):
                raise _Twice


def run_task(task: Task) -> Done:
    """Runs it; BadRecord, InputError, ReadError, RunsLost or an OSError say why it could not."""
    began = time.monotonic()
    client = connection(task.plan.master)
    if isinstance(task.plan, Parcel):
        task = dataclasses.replace(task, plan=task.plan.open(client))
    job = task.plan.job
    done = Done()
    token = _counters.set(done.counters)
    try:
        if task.kind == "map":
            _map(client, job, task, done)
        else:
            _reduce(client, job, task)
    except _Twice:
        done.twice = True
    finally:
        _counters.reset(token)
    done.seconds = time.monotonic() - began
    return done


@contextlib.contextmanager
def _result(client: Client, plan: Plan, path: str, goal: int) -> Iterator[Any]:
    """The file that a task leaves. Only what its opening and publishing say means that another task was
    quicker: functions of the job may raise FileExistsError, too."""
    inside = False
    try:
        with client.atomic(path, "xb", goal=goal) as file:
            inside = True
            yield file
            file.flush()
            file.raw.sync()
            plan.check_output(client)
            inside = False
    except FileExistsError:
        if inside:
            raise
        raise _Twice from None


def _bad_record(number: int | None, name: Any, record: Any, error: BaseException) -> BadRecord:
    if isinstance(error.__cause__, StopIteration):  # what Python made of it has lost its place
        error = error.__cause__
    text = f"{name}: {str(record)[:200]!r}: {type(error).__name__}: {error}"
    where = "".join(traceback.format_list(frame for frame in traceback.extract_tb(error.__traceback__)
                                          if frame.filename != __file__))
    return BadRecord(number, f"{text}\n{where}")


def _noted(note: Callable, number: int, function: Callable, unit: tuple) -> Iterator:
    """function(*unit). Its number is noted only while it runs, and not while its pairs are used."""
    note(number)
    for pair in function(*unit):
        note(None)
        yield pair
        note(number)
    note(None)


def _guarded(task: Task, function: Callable, units: Iterator[tuple]) -> Iterator:
    """function(*unit) for each; says on which one it failed, leaves out those to be skipped."""
    for number, unit in enumerate(units):
        if number in task.skip:
            continue
        try:
            yield from _noted(task.note, number, function, unit) if task.note else function(*unit)
        except _PASSED_ON:
            raise
        except Exception as error:
            raise _bad_record(number, *unit, error) from None


# ---- map --------------------------------------------------------------------------------------------
def _batches(client: Client, job: Job, task: Task, watch: _Watch) -> Iterator[tuple[str, list]]:
    try:
        for path, batch in records(client, task.plan.parts[task.index], job.input):
            watch.look()
            yield path, batch
    except _PASSED_ON:
        raise
    except Exception as error:
        raise ReadError(getattr(error, "strerror", None) or repr(error)) from error


_IMMUTABLE = frozenset({str, bytes, int, float, bool, type(None)})


def _own(value: Any) -> Any:
    """A copy, because functions may reuse what they have yielded, and change what they are given."""
    kind = type(value)
    if kind in _IMMUTABLE or (kind is tuple and _IMMUTABLE.issuperset(map(type, value))):
        return value
    try:
        return copy.deepcopy(value)
    except TypeError:  # it cannot be pickled either, which is reported if it has to be
        return value


class _Mapped:
    """The pairs that the map function gives; BadRecord tells on which record it failed. Between two plain pairs
    no function of ours runs: that would take as long as many a map function."""

    def __init__(self, task: Task, done: Done, function: Callable, batches: Iterator[tuple[str, list]]):
        self.ended = False  # there are no more
        self._done = done
        self._path = ""
        self._batch: list = []
        self._rest: Iterator = iter(())
        self._pairs = itertools.chain.from_iterable(self._each(task, function, batches))

    def _each(self, task: Task, function: Callable,
              batches: Iterator[tuple[str, list]]) -> Iterator[Iterator]:
        if task.skip or task.note:
            yield _guarded(task, function, ((path, record) for path, rest in self._rests(batches)
                                            for record in rest))
        else:
            for path, rest in self._rests(batches):
                # A generator, not map(), which would take a StopIteration of the function for the end.
                yield itertools.chain.from_iterable(function(path, record) for record in rest)
        self.ended = True

    def _rests(self, batches: Iterator[tuple[str, list]]) -> Iterator[tuple[str, Iterator]]:
        """Each batch, as an iterator that tells how far it is."""
        for self._path, self._batch in batches:
            self._rest = iter(self._batch)
            yield self._path, self._rest
            self._done.records += len(self._batch)

    @contextlib.contextmanager
    def _blamed(self) -> Iterator[None]:
        try:
            yield
        except _PASSED_ON:
            raise
        except Exception as error:
            at = len(self._batch) - operator.length_hint(self._rest) - 1
            raise _bad_record(self._done.records + at, self._path, self._batch[at], error) from None

    def take(self, most: int) -> list:
        """The next pairs; none at the end."""
        with self._blamed():
            return [(key if type(key) in _IMMUTABLE else _own(key),
                     value if type(value) in _IMMUTABLE else _own(value))
                    for key, value in itertools.islice(self._pairs, most)]

    def grouped(self, most: int) -> dict[Any, list]:
        """The values of the next pairs by their keys."""
        groups: dict[Any, list] = defaultdict(list)
        with self._blamed():
            for key, value in itertools.islice(self._pairs, most):
                groups[key].append(value if type(value) in _IMMUTABLE else _own(value))
        return groups

    def fold(self, values: dict, function: Callable[[Any, Any], Any], most: int) -> None:
        """Adds the next pairs to `values`, by their keys."""
        with self._blamed():
            for key, value in itertools.islice(self._pairs, most):
                if type(value) not in _IMMUTABLE:
                    value = _own(value)
                values[key] = function(values[key], value) if key in values else value


def _map(client: Client, job: Job, task: Task, done: Done) -> None:
    plan = task.plan
    path = plan.runs_path(task.index) if plan.reducers else plan.part_path(task.index)
    watch = _Watch(client, plan, path)
    mapped = _Mapped(task, done, job.map, _batches(client, job, task, watch))
    if not plan.reducers:
        lists = iter(lambda: mapped.take(WRITE_PAIRS), [])
        _write(client, plan, path, itertools.chain.from_iterable(lists), watch)
        return
    partition = partitioner(plan)
    collect = _folded if job.fold else _combined if job.combine else _plain
    with _result(client, plan, path, min(job.goal or 2, 2)) as file:
        runs = RunWriter(file, plan.reducers)
        for run in collect(job, mapped):
            split: list[list] = [[] for _ in range(plan.reducers)]
            for pair in run:
                split[partition(pair[0])].append(pair)
            for number, part in enumerate(split):
                try:
                    part.sort(key=by_key)
                    runs.add(number, part)
                except GfsError:
                    raise
                except Exception as error:  # keys that cannot be compared, values that cannot be sent
                    raise BadRecord(None, f"its keys and values: {type(error).__name__}: {error}") from None
        runs.end()


def _plain(job: Job, mapped: _Mapped) -> Iterator[list]:
    while run := mapped.take(SORT_PAIRS):
        yield run


def _folded(job: Job, mapped: _Mapped) -> Iterator[Iterable]:
    values: dict = {}
    while not mapped.ended:
        mapped.fold(values, job.fold, SORT_PAIRS)
        if len(values) > SORT_PAIRS // 2:
            yield values.items()
            values = {}
    yield values.items()


def _combined(job: Job, mapped: _Mapped) -> Iterator[list]:
    """Values are gathered by key and combined whenever there are many."""
    kept: list = []  # combined before, so few that they go into the next round
    while groups := mapped.grouped(SORT_PAIRS):
        for key, value in kept:
            groups[key].append(value)
        kept = []
        try:
            for key, values in groups.items():
                if len(values) > 1:
                    kept += ((same, _own(value)) for same, value in job.combine(key, iter(values)))
                else:
                    kept.append((key, values[0]))
        except Exception as error:
            raise _bad_record(None, "combine", key, error) from None
        if len(kept) > SORT_PAIRS // 2:
            yield kept
            kept = []
    yield kept


def _key_text(key: Any) -> str:
    """Equal for equal keys, in every process. So all objects of a class that we do not know share one text."""
    if isinstance(key, str):
        return key
    if type(key).__module__ == "numpy" and hasattr(key, "item"):
        return _key_text((key.astype(f"{key.dtype.kind}8[us]") if key.dtype.kind in "mM" else key).item())
    if isinstance(key, numbers.Number):
        return str(hash(key)) if key == key else "nan"
    if isinstance(key, (tuple, list)):
        return ",".join(map(_key_text, key))
    if isinstance(key, (bytes, bytearray)):
        return key.hex()
    if dataclasses.is_dataclass(key):
        return _key_text([getattr(key, field.name) for field in dataclasses.fields(key) if field.compare])
    if isinstance(key, datetime.datetime) and key.tzinfo:
        return str(round(key.timestamp()))
    if isinstance(key, datetime.date):  # in NumPy, a day equals its midnight
        return str(key.timetuple()[:6])
    if isinstance(key, datetime.timedelta):
        return f"{key.days} {key.seconds}"
    is_standard = type(key).__module__.partition(".")[0] in sys.stdlib_module_names
    return str(key) if is_standard or isinstance(key, enum.Enum) else ""


def partitioner(plan: Plan) -> Callable[[Any], int]:
    """Which reduce task a key belongs to: the same in every process."""
    if plan.cuts is not None:
        return lambda key: bisect.bisect_right(plan.cuts, key)
    count = plan.reducers
    if count == 1:
        return lambda key: 0
    text_of = _key_text if plan.id else repr  # a job that is resumed keeps its partitions

    def hashed(key: Any) -> int:
        if isinstance(key, bytes):
            return zlib.crc32(key) % count
        text = key if isinstance(key, str) else text_of(key)
        try:
            return zlib.crc32(text.encode("utf-8", "surrogateescape")) % count
        except UnicodeEncodeError:  # half a surrogate pair
            return 0
    return hashed


# ---- reduce -----------------------------------------------------------------------------------------
def _reduce(client: Client, job: Job, task: Task) -> None:
    plan = task.plan
    path = plan.part_path(task.index)
    watch = _Watch(client, plan, path)
    watch.look()
    pairs = merged(client, [plan.runs_path(i) for i in range(len(plan.parts))], task.index)
    if job.reduce is not None:
        pairs = _guarded(task, job.reduce, grouped(pairs))
    _write(client, plan, path, pairs, watch)


def _formatted(job: Job, pair: Any) -> Any:
    try:
        key, value = pair
        return job.output(key, value)
    except Exception as error:
        raise _bad_record(None, "output", pair, error) from None


def _write(client: Client, plan: Plan, path: str, pairs: Iterator, watch: _Watch) -> None:
    """The output file of a task."""
    job = plan.job
    with _result(client, plan, path, job.goal) as file:
        while batch := [_formatted(job, pair) for pair in itertools.islice(pairs, WRITE_PAIRS)]:
            if isinstance(batch[0], str):
                file.write("".join(batch).encode("utf-8", "surrogateescape"))
            else:
                file.write(b"".join(batch))
            watch.look()


def sample_cuts(client: Client, job: Job, parts: list[Part], reducers: int) -> list:
    """Keys that cut the data into about equal partitions, from the first records of some parts. Records on
    which the function fails are left to the map tasks, which tell of them."""
    keys: list = []
    token = _counters.set(Counter())  # these calls do not count
    try:
        for part in parts[::max(1, len(parts) // 16)]:
            path, batch = next(records(client, part, job.input), ("", []))
            for record in batch[::max(1, len(batch) // 1000)]:
                with contextlib.suppress(Exception):
                    keys += [key for key, _ in job.map(path, record)]
    finally:
        _counters.reset(token)
    keys.sort()
    return [keys[len(keys) * i // reducers] for i in range(1, reducers)] if keys else []
