"""Where tasks run: in this process one after the other, or on dask's workers.

A pool starts a task on a worker that the driver names, and tells what ended. It decides nothing.
"""

from __future__ import annotations

import asyncio
import dataclasses
import itertools
import os
import queue
import secrets
import time
from typing import Any, Callable

from ..client import Client
from .parcel import Parcel, send
from .tasks import Plan, near_servers

START_TIMEOUT_S = 60
RESULT_TIMEOUT_S = 3  # of a few hundred bytes
ASK_AGAIN_S = 10.0  # a worker that did not reach the master


@dataclasses.dataclass
class Worker:
    """One that runs tasks, `slots` at a time."""
    name: str
    slots: int = 1
    servers: frozenset[str] = frozenset()  # chunkservers near it
    busy: int = 0


class PoolError(Exception):
    """There is nobody to run tasks."""


class LocalPool:
    """This process: for debuggers, and for machines without dask."""
    why = ""  # there are no workers

    def __init__(self, master: str):
        self._ended: list[tuple[int, Any]] = []
        self._tickets = itertools.count()
        self.worker = Worker("local", 1, frozenset(near_servers(master)))

    def send(self, client: Client, plan: Plan) -> Plan:
        """What tasks carry for it."""
        return plan

    def workers(self) -> dict[str, Worker]:
        return {"local": self.worker}

    def start(self, worker: Worker, function: Callable, task: Any) -> int:
        ticket = next(self._tickets)
        try:
            self._ended.append((ticket, function(task)))
        except Exception as error:
            self._ended.append((ticket, error))
        except SystemExit:
            self._ended.append((ticket, RuntimeError("a function of the job called sys.exit")))
        return ticket

    def ended(self, timeout_s: float) -> list[tuple[int, Any]]:
        """(ticket, result or exception) of tasks that ended, waiting a while for the first."""
        ended, self._ended = self._ended, []
        return ended

    def drop(self, ticket: int) -> None:
        """Nobody waits for it any more."""

    def close(self) -> None:
        pass


class DaskPool:
    """Workers of a dask scheduler at `address`; without one, `count` that are started here, each near
    one of this machine's chunkservers."""

    def __init__(self, master: str, address: str | None, count: int):
        os.environ.setdefault("DASK_LOGGING__DISTRIBUTED", "error")  # else workers tell of each step
        try:
            import distributed
        except ImportError:
            raise PoolError("there is no dask.distributed here: install python3-distributed, or run the "
                            "job in this process with --local") from None
        self._cluster = None if address else _start_workers(distributed, near_servers(master), count)
        self._client = distributed.Client(address or self._cluster, set_as_default=False,
                                          timeout=START_TIMEOUT_S)
        self._master = master
        self._queue: queue.SimpleQueue = queue.SimpleQueue()
        self._tickets = itertools.count()
        self._job = secrets.token_hex(4)  # another driver's tasks may still run there
        self._futures: dict[int, Any] = {}  # dask forgets a task whose future is gone
        self._known: dict[str, Worker] = {}
        self._asked: set[str] = set()
        self._answers: queue.SimpleQueue = queue.SimpleQueue()  # (worker, what it said or raised)
        self._useless: dict[str, str] = {}
        self._ask_at: dict[str, float] = {}  # those that did not reach the master
        self.why = ""  # the last one did not
        self._client.wait_for_workers(1, timeout=START_TIMEOUT_S)

    def send(self, client: Client, plan: Plan) -> Parcel:
        return send(client, plan)

    def _threads(self) -> dict[str, int]:
        """The number of threads of every worker."""
        info = self._client.scheduler_info()
        workers = info.get("workers")
        if workers is None:  # dask has tried for a minute to reach it
            raise PoolError("the dask scheduler went away: start it and its workers, and go on with --resume")
        if info.get("n_workers", 0) > len(workers) and self._client.status == "running":
            return self._client.nthreads()  # some releases describe only the first five
        return {name: worker["nthreads"] for name, worker in workers.items()}

    def workers(self) -> dict[str, Worker]:
        """Those that are there now and have said what is near them. Nothing here waits for one."""
        try:
            there = self._threads()
        except OSError:  # the scheduler is away, and dask is trying to reach it
            return self._known
        for name in [name for name in self._known if name not in there]:
            del self._known[name]
        while not self._answers.empty():
            name, answer = self._answers.get()
            self._asked.discard(name)
            if name in there:
                self._take(name, answer, there[name])
        for name in there:
            if name not in self._known and name not in self._useless and name not in self._asked and \
                    self._ask_at.get(name, 0) <= time.monotonic():
                self._asked.add(name)
                self._client.loop.add_callback(self._ask, name)
        if there and all(name in self._useless for name in there):
            raise PoolError(f"no worker can do anything: {self._useless[next(iter(there))]}")
        return self._known

    async def _ask(self, name: str) -> None:
        try:
            told = await self._client.run(_near_or_why, self._master, workers=[name], on_error="return")
            self._answers.put((name, told[name]))
        except Exception as error:  # the scheduler is gone, or the worker just now
            self._answers.put((name, f"{type(error).__name__}: {error}"))

    def _take(self, name: str, near: Any, slots: int) -> None:
        if isinstance(near, (str, OSError)):
            self.why = f"{name}: {near}"
            self._ask_at[name] = time.monotonic() + ASK_AGAIN_S
        elif isinstance(near, Exception):
            self._useless[name] = str(near)
        else:
            self._known[name] = Worker(name, slots, frozenset(near))

    def start(self, worker: Worker, function: Callable, task: Any) -> int:
        ticket = next(self._tickets)
        future = self._client.submit(function, task, workers=[worker.name], pure=False, retries=0,
                                     key=f"{task.kind}-{task.index}-{self._job}-{ticket}")
        self._futures[ticket] = future
        future.add_done_callback(lambda future: self._done(ticket, future))
        return ticket

    def _done(self, ticket: int, future: Any) -> None:
        async def fetch() -> None:
            self._queue.put((ticket, await outcome_of(future)))
        if future.cancelled():  # as all are at the end, when the loop is gone, too
            self._queue.put((ticket, PoolError("its worker went away")))
        else:
            self._client.loop.add_callback(fetch)

    def ended(self, timeout_s: float) -> list[tuple[int, Any]]:
        ended = []
        try:
            ended.append(self._queue.get(timeout=timeout_s))
            while True:
                ended.append(self._queue.get_nowait())
        except queue.Empty:
            pass
        return [(ticket, outcome) for ticket, outcome in ended if self._futures.pop(ticket, None)]

    def drop(self, ticket: int) -> None:
        future = self._futures.pop(ticket, None)
        if future is not None:
            future.cancel()

    def close(self) -> None:
        self._client.close()
        if self._cluster is not None:
            self._cluster.close()


def _near_or_why(master: str) -> list[str] | str:
    """Asked of a worker: the chunkservers near it, or why it does not reach the master."""
    try:
        return near_servers(master)
    except OSError as error:
        return error.strerror or str(error)


async def outcome_of(future: Any) -> Any:
    """What a task gave or raised; PoolError when that is gone with its worker."""
    if future.status == "error":
        return await future.exception()
    try:
        return await asyncio.wait_for(future.result(), RESULT_TIMEOUT_S)
    except Exception:  # dask would wait for a worker that died with the result
        await future.cancel()
        return PoolError("its worker went away")


def _start_workers(distributed: Any, servers: list[str], count: int) -> Any:
    """Processes of one thread, since Python's threads compute in turn."""
    workers = {
        number: {"cls": distributed.Nanny,
                 "options": {"nthreads": 1, "memory_limit": 0, "dashboard_address": None,
                             "host": "127.0.0.1", "name": f"worker{number}",
                             "env": {"GFS_NEAR": servers[number % len(servers)] if servers else "",
                                     "DASK_LOGGING__DISTRIBUTED": "error"}}}
        for number in range(count)}
    scheduler = {"cls": distributed.Scheduler,
                 "options": {"host": "127.0.0.1", "dashboard_address": "127.0.0.1:0"}}
    return distributed.SpecCluster(workers=workers, scheduler=scheduler, silence_logs=40)
