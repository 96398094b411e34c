"""What a user says of a job: its functions, and how input is read and output written."""

from __future__ import annotations

import contextvars
import dataclasses
from collections import Counter
from typing import TYPE_CHECKING, Any, Callable, Iterable, Iterator

from .inputs import Format, Text

if TYPE_CHECKING:
    from .driver import Report

Pairs = Iterable[tuple[Any, Any]]

_counters: contextvars.ContextVar[Counter] = contextvars.ContextVar("counters")


def count(name: str, by: int = 1) -> None:
    """Called by map and reduce functions: a number for the job's report. A task that runs twice
    counts once."""
    _counters.get()[name] += by


def text_line(key: Any, value: Any) -> str:
    """The default output: key, tab, value; without a value the key alone."""
    if isinstance(key, bytes):
        key = key.decode("utf-8", "surrogateescape")
    if isinstance(value, bytes):
        value = value.decode("utf-8", "surrogateescape")
    return f"{key}\n" if value is None else f"{key}\t{value}\n"


@dataclasses.dataclass
class Job:
    """A computation over files, as in Dean and Ghemawat, OSDI 2004.

    `map(path, record)` gives pairs of key and value. All values of one key come to one call
    `reduce(key, values)`, in the order of keys; what it gives is written by `output(key, value)`, bytes
    or text. Without `reduce` the pairs are written as they are, sorted. With `reducers=0` each map task
    writes its own file, unsorted. `combine` is a reduce for what one map task has so far: it must give
    pairs of the same key, and any number of calls, none too, must lead to the same result. `fold` is a
    quicker combine for values of which two can be made one: `fold(a, b)`, such as operator.add.
    """

    map: Callable[[str, Any], Pairs]
    reduce: Callable[[Any, Iterator[Any]], Pairs] | None = None
    combine: Callable[[Any, Iterator[Any]], Pairs] | None = None
    fold: Callable[[Any, Any], Any] | None = None
    reducers: int = 1
    input: Format = dataclasses.field(default_factory=Text)
    output: Callable[[Any, Any], str | bytes] = text_line
    total_order: bool = False  # part files one after the other are sorted: cut points are sampled
    skip_records: int = 0  # so many that crash the functions are left out, instead of the job failing
    goal: int = 0  # replicas of the output; 0: as its directory says

    def run(self, inputs: str | list[str], output: str, **options: Any) -> Report:
        """Runs it to its end: see gfs.mapreduce.run."""
        from .run import run
        return run(self, inputs, output, **options)
