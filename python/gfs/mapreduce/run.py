"""A job from its first step to its last: plan, tasks, report."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import pickle
import secrets
from typing import Any, Callable

from ..client import Client, connect
from ..values import Attr
from .digest import code_digest
from .driver import Driver, JobError, Report
from .inputs import cut, file_state, input_files
from .job import Job
from .pools import DaskPool, LocalPool
from .status import StatusPage
from .tasks import Plan, sample_cuts


def run(job: Job, inputs: str | list[str], output: str, *, master: str | None = None,
        scheduler: str | None = None, workers: int = 2, local: bool = False, resume: bool = False,
        backups: bool = True, say: Callable[[str], None] | None = None) -> Report:
    """Runs a job over files and directories of the cluster; its result is OUTPUT/part-00000 and so on.

    `scheduler`: a dask scheduler's address; without it `workers` processes are started here, with
    `local` all is done in this one. `resume`: an earlier run of the job ended in its middle: go on from
    the tasks that it had done. `say` is told of progress. Raises JobError, PoolError or an OSError.
    """
    say = say or (lambda text: None)
    output = os.fspath(output).rstrip("/")
    inputs = [os.fspath(one) for one in ([inputs] if isinstance(inputs, (str, os.PathLike)) else inputs)]
    if workers < 1 or job.reducers < 0:
        raise JobError(f"{workers} workers, {job.reducers} reducers: at least one worker, and no less than 0 "
                       "reducers")
    with connect(master) as client:
        plan = _planned(client, job, inputs, output, resume)
        say(f"{len(plan.parts)} map tasks over {sum(part.size for part in plan.parts) / 1e6:.0f} MB, "
            f"{plan.reducers} reduce tasks")
        pool: Any = LocalPool(client.master) if local else DaskPool(client.master, scheduler, workers)
        try:
            if resume:
                _name_new_input(client, plan, say)
                plan = _drop_outdated_results(client, plan, job, say)
            else:
                client.mkdir(output, parents=True)
                client.mkdir(f"{output}/.job")  # fails if another driver was quicker
                _hide(client, f"{output}/.job")
                _store(client, plan)
            plan = dataclasses.replace(plan, master=client.master, job=job)
            driver = Driver(client, plan, pool, sent=pool.send(client, plan), skip_records=job.skip_records,
                            backups=backups, say=say)
            if resume:
                driver.resume()
            with StatusPage(lambda: driver.view) as page:
                say(f"progress: {page.url}")
                report = driver.run()
        finally:
            pool.close()
        plan.check_output(client)
        client.write(plan.success_path, report.json().encode())
        try:
            client.remove_tree_now(f"{output}/.job")
        except PermissionError as error:  # as in a write-once directory
            say(f"the intermediate files stay: {error.strerror}")
        return report


def _code_of(job: Job) -> tuple[str, str]:
    """Without reduce tasks, the map tasks write the output."""
    last = code_digest(job.reduce, job.output)
    return code_digest(job.map, job.combine, job.fold, job.input) + ("" if job.reducers else last), last


def _hide(client: Client, path: str) -> None:
    """Map output shows the input. Workers write there, so those who cannot need no access."""
    mode = client.stat(path).mode
    client.chmod(path, mode & (0o7700 | (0o070 if mode & 0o020 else 0) | (0o007 if mode & 0o002 else 0)))


def _store(client: Client, plan: Plan) -> None:
    client.write(plan.id_path, b"")
    client.write(f"{plan.output}/.job/plan", pickle.dumps(plan))


def _name_new_input(client: Client, plan: Plan, say: Callable[[str], None]) -> None:
    planned = {piece.state[0] for part in plan.parts for piece in part.pieces}
    for path, attr in input_files(client, list(filter(client.exists, plan.inputs))):
        if attr.size_bytes > 0 and attr.inode not in planned and not path.startswith(f"{plan.output}/"):
            say(f"left out, because the job began without it: {path}")


def _drop_outdated_results(client: Client, plan: Plan, job: Job, say: Callable[[str], None]) -> Plan:
    """Those of functions that have changed. The new id stops tasks that still run the old ones."""
    code = _code_of(job)
    if plan.code in ((), code):
        return plan
    paths = [plan.id_path, *map(plan.part_path, range(plan.reducers or len(plan.parts)))]
    if code[0] != plan.code[0]:
        paths += [*map(plan.runs_path, range(len(plan.parts))), f"{plan.output}/.job/counters"]
    say(f"the job's code has changed: {'reduce' if code[0] == plan.code[0] else 'all'} tasks run again")
    for path in paths:
        with contextlib.suppress(FileNotFoundError):
            client.unlink_now(path)
    plan = dataclasses.replace(plan, id=secrets.token_hex(8), code=code)
    _store(client, plan)
    return plan


def _planned(client: Client, job: Job, inputs: list[str], output: str, resume: bool) -> Plan:
    if resume:
        if client.exists(f"{output}/_SUCCESS"):
            raise JobError(f"{output} is complete: there is nothing to resume")
        try:
            plan = pickle.loads(client.read(f"{output}/.job/plan"))
        except FileNotFoundError:
            first = "remove it, and " if client.exists(output) else ""
            raise JobError(f"no job was begun in {output}: {first}run it without --resume") from None
        if (plan.inputs, plan.reducers) != (tuple(inputs), job.reducers):
            raise JobError(f"{output} was begun with {' '.join(plan.inputs)} and {plan.reducers} reducers: go "
                           "on with the same, or name another output")
        if (plan.cuts is not None) != (job.total_order and job.reducers > 1):
            raise JobError(f"{output} was begun with another total_order: go on with the same, or name another "
                           "output")
        pieces = [piece for part in plan.parts for piece in part.pieces if piece.begin == 0]
        for piece, attr in zip(pieces, client.stat_many(piece.path for piece in pieces)):
            if isinstance(attr, Attr) and file_state(attr) != piece.state:  # one that is gone may be done
                raise JobError(f"{piece.path} was changed since the job began: remove {output}, and run it again")
        return dataclasses.replace(plan, output=output)  # it may have been moved
    if client.exists(output):
        raise JobError(f"{output} exists: remove it, name another one, or go on with --resume")
    parts = cut(client, inputs)
    cuts = sample_cuts(client, job, parts, job.reducers) if job.total_order and job.reducers > 1 else None
    return Plan(output, parts, job.reducers, cuts, tuple(inputs), id=secrets.token_hex(8), code=_code_of(job))
