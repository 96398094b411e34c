"""Gives tasks to workers and watches them: the paper's master.

    waiting --start--> running --ended--> done          the same for maps, then for reduces
       ^                  | worker lost, error             |
       +------------------+--------- runs lost ------------+

- A worker gets a task whose input one of its near chunkservers holds, if there is one; else after
  LOCALITY_WAIT_S any.
- When nothing waits any more, a task that runs much longer than most did is started once more
  elsewhere. The first result counts; the other task sees that and ends.
- A record on which the function fails twice is left out if the job allows it, else the job fails.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import pickle
import statistics
import time
from collections import Counter
from typing import Any, Callable

from ..client import Client
from ..errors import GfsError
from ..file import RawFile
from ..values import OpenFlags
from .careful import run_carefully
from .inputs import InputError
from .parcel import Parcel
from .pools import PoolError, Worker
from .runs import RunsLost
from .tasks import BadRecord, Done, Plan, Task, run_task

LOCALITY_WAIT_S = 3.0
WORKERS_WAIT_S = 60.0  # without any worker
TICK_S = 0.25
LOOK_S = 1.0  # how often workers are counted
TRIES_MAX = 4
BACKUP_FACTOR = 1.5  # of the median time of a task
BACKUP_MIN_S = 1.0


class JobError(Exception):
    """The job failed; the text says why."""


@dataclasses.dataclass
class Report:
    """What a job did."""
    maps: int = 0
    reduces: int = 0
    input_bytes: int = 0
    near_bytes: int = 0  # read by a worker near a chunkserver that has them
    rack_bytes: int = 0  # else read within the worker's rack
    records: int = 0
    resumed: int = 0  # tasks that an earlier run had done
    backups: int = 0
    backups_won: int = 0
    lost: int = 0  # tasks whose worker went away
    failed: int = 0  # tries that ended by an error
    skipped: list[str] = dataclasses.field(default_factory=list)
    map_s: float = 0.0
    reduce_s: float = 0.0
    counters: Counter = dataclasses.field(default_factory=Counter)

    def json(self) -> str:
        counters = {str(name): number for name, number in self.counters.items()}
        return json.dumps({**vars(self), "counters": counters}, default=lambda number: number.item())  # NumPy's


@dataclasses.dataclass
class State:
    """A task as the driver sees it."""
    index: int
    servers: frozenset[str]
    size: int = 0
    done: bool = False
    tries: int = 0
    lost: int = 0
    running: dict[int, tuple[Worker, float]] = dataclasses.field(default_factory=dict)  # by ticket
    backup: int | None = None  # ticket
    failures: Counter = dataclasses.field(default_factory=Counter)  # by record
    skip: set[int] = dataclasses.field(default_factory=set)


class Driver:
    """Runs the tasks of one plan on a pool."""

    def __init__(self, client: Client, plan: Plan, pool: Any, *, sent: Plan | Parcel, skip_records: int,
                 backups: bool, say: Callable[[str], None]):
        self.client = client
        self.plan = plan
        self.sent = sent  # the plan, as tasks carry it
        self.pool = pool
        self.racks = {server.addr: server.rack for server in client.servers()}
        self.skip_records = skip_records
        self.backups = backups
        self.say = say
        self.report = Report()
        self.maps = [State(i, part.servers, part.size) for i, part in enumerate(plan.parts)]
        self.reduces = [State(i, frozenset()) for i in range(plan.reducers)]
        self._counted: dict[tuple[str, int], Counter] = {}  # by task
        self._kept: RawFile | None = None  # the same for a later run
        self._tickets: dict[int, State] = {}
        self._workers: dict[str, Worker] = {}
        self._looked = 0.0  # at the workers
        self._started = 0.0  # a task
        self._worked = time.monotonic()  # when there was a worker last
        self.view = self._view()  # replaced, never changed: another thread shows it

    def resume(self) -> None:
        """What an earlier run has done is done."""
        there = set(self.client.listdir(self.plan.output))
        runs = set(self.client.listdir(f"{self.plan.output}/.job"))
        parts = self.reduces or self.maps
        for states, names, path in ((self.maps, runs, self.plan.runs_path),
                                    (parts, there, self.plan.part_path)):
            for state in states:
                if path(state.index).rpartition("/")[2] in names:
                    state.done = True
                    self.report.resumed += 1
        if "counters" in runs:
            skipped = {}
            for record in self.client.records(self._counters_path):
                kind, index, kept = pickle.loads(record.data)
                if not (self.maps if kind == "map" else self.reduces)[index].done:
                    continue
                if isinstance(kept, Counter):
                    self._count_up(kind, index, kept)
                else:
                    skipped[kind, index, kept[0]] = kept[1]
            self.report.skipped += skipped.values()

    def _view(self) -> dict[str, Any]:
        """How the job stands, for its page."""
        now = time.monotonic()
        return {
            "output": self.plan.output,
            "phases": [{"kind": kind, "done": sum(state.done for state in states), "total": len(states)}
                       for kind, states in (("map", self.maps), ("reduce", self.reduces)) if states],
            "running": [{"task": f"{kind} {state.index}", "worker": worker.name, "seconds": round(now - since)}
                        for kind, states in (("map", self.maps), ("reduce", self.reduces))
                        for state in states for worker, since in state.running.values()],
            "report": json.loads(self.report.json()),
        }

    def run(self) -> Report:
        began = time.monotonic()
        self._phase("map", self.maps)
        self.report.map_s = time.monotonic() - began
        losses: Counter[int] = Counter()
        while max(losses.values(), default=0) < TRIES_MAX:
            try:
                self._phase("reduce", self.reduces)
                break
            except RunsLost as lost:
                self.say(f"what map tasks {lost.tasks} left is lost: they run again")
                losses.update(lost.tasks)
                for task in lost.tasks:
                    self.maps[task].done = False
                    with contextlib.suppress(FileNotFoundError):
                        self.client.unlink_now(self.plan.runs_path(task))
                self._phase("map", self.maps)
        else:
            raise JobError("what map tasks leave is lost again and again: see `gfsctl servers`")
        self.report.reduce_s = time.monotonic() - began - self.report.map_s
        return self.report

    # ---- one phase ----------------------------------------------------------------------------------
    def _phase(self, kind: str, states: list[State]) -> None:
        times: list[float] = []
        began = told = time.monotonic()
        while not all(state.done for state in states):
            self._look_at_workers(kind)
            waiting = [state for state in states if not state.done and not state.running]
            self._start_some(kind, waiting, began)
            if not waiting and self.backups:
                self._start_backups(kind, states, times)
            for ticket, outcome in self.pool.ended(TICK_S):
                state = self._tickets.pop(ticket, None)
                if state is not None:
                    self._ended(kind, state, ticket, outcome, times)
            if time.monotonic() - told > 5:
                told = time.monotonic()
                self.say(f"{kind}: {sum(state.done for state in states)} of {len(states)} tasks done")

    def _look_at_workers(self, kind: str) -> None:
        now = time.monotonic()
        if self._workers and now - self._looked < LOOK_S:
            return
        self._looked = now
        self.view = self._view()
        self._workers = self.pool.workers()
        for ticket, state in list(self._tickets.items()):
            worker, _ = state.running[ticket]
            if self._workers.get(worker.name) is not worker:
                self.pool.drop(ticket)
                del self._tickets[ticket], state.running[ticket]
                state.lost += 1
                self.report.lost += 1
                self.say(f"{kind} {state.index}: worker {worker.name} went away")
        if self._workers:
            self._worked = now
        elif now - self._worked > WORKERS_WAIT_S:
            why = f" ({self.pool.why})" if self.pool.why else ""
            raise JobError(f"no worker for {WORKERS_WAIT_S:.0f} s{why}; go on with --resume")

    def _idle(self) -> list[Worker]:
        return [worker for worker in self._workers.values() if worker.busy < worker.slots]

    def _start_some(self, kind: str, waiting: list[State], began: float) -> None:
        patient = time.monotonic() - max(began, self._started) < LOCALITY_WAIT_S
        for worker in self._workers.values():
            while worker.busy < worker.slots and (state := self._choose(worker, waiting, patient)):
                waiting.remove(state)
                self._start(kind, state, worker)

    def _choose(self, worker: Worker, waiting: list[State], patient: bool) -> State | None:
        """A task whose input is near this worker, or near none, or one that waited long enough."""
        near = [state for state in waiting if state.servers & worker.servers]
        free = near or [state for state in waiting if not any(state.servers & other.servers
                                                              for other in self._workers.values())]
        if not free and not patient:
            free = [state for state in waiting if self._is_in_rack(state, worker)] or waiting
        return free[0] if free else None

    def _is_in_rack(self, state: State, worker: Worker) -> bool:
        return not {self.racks.get(server) for server in state.servers}.isdisjoint(
            self.racks.get(server) for server in worker.servers)

    def _start(self, kind: str, state: State, worker: Worker) -> int:
        task = Task(kind, state.index, self.sent, frozenset(state.skip))
        ticket = self.pool.start(worker, run_carefully if state.lost >= 2 else run_task, task)
        worker.busy += 1
        state.running[ticket] = worker, time.monotonic()
        self._tickets[ticket] = state
        self._started = time.monotonic()
        return ticket

    def _start_backups(self, kind: str, states: list[State], times: list[float]) -> None:
        if not times:
            return
        now = time.monotonic()
        long = max(BACKUP_MIN_S, BACKUP_FACTOR * statistics.median(times))
        for state in sorted(states, key=lambda one: min((t for _, t in one.running.values()), default=0)):
            if state.done or len(state.running) != 1:
                continue
            slow, since = next(iter(state.running.values()))
            idle = [worker for worker in self._idle() if worker is not slow]
            if now - since < long or not idle:
                continue
            near = [worker for worker in idle if worker.servers & state.servers]
            state.backup = self._start(kind, state, (near or idle)[0])
            self.report.backups += 1
            self.say(f"{kind} {state.index}: slow on {slow.name}, started once more")

    # ---- the end of a task --------------------------------------------------------------------------
    def _ended(self, kind: str, state: State, ticket: int, outcome: Any, times: list[float]) -> None:
        worker, since = state.running.pop(ticket)
        worker.busy -= 1
        if state.done:
            return
        if isinstance(outcome, Done):
            if outcome.twice and state.running:
                return  # the other one did it all, and tells what it counted
            state.done = True
            times.append(time.monotonic() - since)
            self._count(kind, state, ticket, outcome, worker)
        elif isinstance(outcome, PoolError):
            state.lost += 1
            self.report.lost += 1
        elif isinstance(outcome, RunsLost):
            self._forget_all()
            raise outcome
        elif isinstance(outcome, InputError):
            raise JobError(f"{kind} task {state.index}: {outcome}")
        else:
            self._failed(kind, state, outcome)

    def _count(self, kind: str, state: State, ticket: int, done: Done, worker: Worker) -> None:
        report = self.report
        if done.counters:
            self._count_up(kind, state.index, done.counters)
            self._keep(kind, state.index, done.counters)
        report.backups_won += ticket == state.backup
        if kind == "map":
            report.maps += 1
            report.records += done.records
            report.input_bytes += state.size
            if state.servers & worker.servers:
                report.near_bytes += state.size
            elif self._is_in_rack(state, worker):
                report.rack_bytes += state.size
        else:
            report.reduces += 1

    def _count_up(self, kind: str, index: int, counters: Counter) -> None:
        """In place of what an earlier run of the task counted."""
        self.report.counters.subtract(self._counted.get((kind, index), ()))
        self.report.counters.update(counters)
        self._counted[kind, index] = counters

    def _keep(self, kind: str, index: int, kept: Counter | tuple[int, str]) -> None:
        """For the report of a later run: a task's counters, or the number and text of a skipped record."""
        with contextlib.suppress(GfsError):  # the result does not depend on it
            if self._kept is None:
                self._kept = self.client.open_raw(self._counters_path, OpenFlags.WRITE | OpenFlags.CREATE)
            self._kept.append(pickle.dumps((kind, index, kept)))

    @property
    def _counters_path(self) -> str:
        return f"{self.plan.output}/.job/counters"

    def _failed(self, kind: str, state: State, error: BaseException) -> None:
        self.report.failed += 1
        state.tries += 1
        self.say(f"{kind} {state.index}: {str(error).splitlines()[0] if str(error) else error!r}")
        if isinstance(error, BadRecord):
            if error.number in state.skip:  # a try that began before that was known
                return
            state.failures[error.number] += 1
            if state.failures[error.number] < 2:
                return
            if error.number is None or len(self.report.skipped) >= self.skip_records:
                raise JobError(f"{kind} task {state.index} fails on {error.text}")
            self.report.skipped.append(error.text.splitlines()[0])
            self._keep(kind, state.index, (error.number, self.report.skipped[-1]))
            state.skip.add(error.number)
            state.tries = 0
        elif state.tries >= TRIES_MAX:
            raise JobError(f"{kind} task {state.index} failed {state.tries} times: {error}")

    def _forget_all(self) -> None:
        """What still runs ends by itself; nobody waits for it."""
        for ticket, state in self._tickets.items():
            self.pool.drop(ticket)
            worker, _ = state.running.pop(ticket)
            worker.busy -= 1
        self._tickets.clear()
