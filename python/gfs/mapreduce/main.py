"""gfs-mapreduce: runs jobs, and workers for them."""

from __future__ import annotations

import argparse
import asyncio
import dataclasses
import importlib
import os
import signal
import sys
import traceback

from .driver import JobError, Report
from .inputs import InputError
from .job import Job
from .pools import PoolError
from .run import run
from .tasks import near_servers


EXAMPLES = """examples:
  gfs-mapreduce run wordcount:job /texts /counts           one worker per core of this machine
  gfs-mapreduce run wordcount:job /texts /counts --local   in this process, for a debugger
  gfs-mapreduce worker tcp://10.0.0.1:8786                 beside a chunkserver; then, anywhere:
  gfs-mapreduce run wordcount:job /texts /counts --scheduler tcp://10.0.0.1:8786

A job is a gfs.mapreduce.Job in a Python module: see docs/reference/mapreduce.md."""


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="gfs-mapreduce", description="Runs jobs, and workers for them.",
                                     epilog=EXAMPLES, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--master", help="host:port, or all masters of a group: a:7400,b:7400; "
                                         "default $GFS_MASTER")
    commands = parser.add_subparsers(dest="command", required=True)
    one = commands.add_parser("run", help="run a job over files of the cluster")
    one.add_argument("job", metavar="MODULE:JOB", help="a gfs.mapreduce.Job in a Python module")
    one.add_argument("inputs", metavar="INPUT", nargs="+", help="files and directories")
    one.add_argument("output", metavar="OUTPUT", help="directory for the results; created")
    where = one.add_mutually_exclusive_group()
    where.add_argument("--workers", type=int, default=os.cpu_count() or 2, metavar="N",
                       help="start N worker processes on this machine (default: one per core)")
    where.add_argument("--scheduler", metavar="ADDR", help="use the workers of a dask scheduler")
    where.add_argument("--local", action="store_true", help="run in this process, for debugging")
    one.add_argument("--reducers", type=int, metavar="N",
                     help="number of reduce tasks; default: the job's")
    one.add_argument("--resume", action="store_true", help="continue an interrupted run")
    one.add_argument("--no-backups", action="store_true", help="do not start slow tasks a second time")
    one.add_argument("--json", action="store_true", help="print the report as JSON")
    worker = commands.add_parser("worker",
                                 help="run workers for jobs, one process per core, until stopped")
    worker.add_argument("scheduler", metavar="SCHEDULER", nargs="?",
                        default=os.environ.get("DASK_SCHEDULER_ADDRESS"),
                        help="address of a dask scheduler; default $DASK_SCHEDULER_ADDRESS")
    worker.add_argument("--processes", type=int, default=os.cpu_count() or 2, metavar="N",
                        help="number of worker processes (default: one per core)")
    near = worker.add_mutually_exclusive_group()
    near.add_argument("--near", metavar="ADDR,...",
                      help="chunkservers to read from first; default: those on this machine")
    near.add_argument("--server-local", action="store_true",
                      help="start only if a chunkserver runs on this machine")
    return parser


def _load(name: str) -> Job:
    module, _, attribute = name.partition(":")
    sys.path.insert(0, os.getcwd())
    if module.endswith(".py"):
        raise JobError(f"{name}: name a module, not its file: {os.path.basename(module)[:-3]}:"
                       f"{attribute or 'job'}, in its directory")
    try:
        job = getattr(importlib.import_module(module), attribute or "job", None)
    except Exception as error:
        place = traceback.extract_tb(error.__traceback__)[-1]
        raise JobError(f"{module} cannot be imported: {type(error).__name__}: {error} ({place.filename}, line "
                       f"{place.lineno})") from None
    if not isinstance(job, Job):
        raise JobError(f"{name}: there is no gfs.mapreduce.Job of that name")
    return job


def _tell(report: Report, output: str) -> None:
    near = 100 * report.near_bytes / report.input_bytes if report.input_bytes else 100
    print(f"{output}: {report.maps} map tasks in {report.map_s:.1f} s, {report.reduces} reduce tasks in "
          f"{report.reduce_s:.1f} s")
    rack = f", {100 * report.rack_bytes / report.input_bytes:.0f} % from its rack" if report.rack_bytes else ""
    print(f"read {report.input_bytes / 1e6:.0f} MB, {near:.0f} % from a chunkserver near the worker{rack}; "
          f"{report.records} records")
    for name in ("resumed", "backups", "backups_won", "lost", "failed"):
        if getattr(report, name):
            print(f"{name.replace('_', ' ')}: {getattr(report, name)}")
    for record in report.skipped:
        print(f"skipped: {record}")
    for name, number in sorted(report.counters.items()):
        print(f"{name}: {number}")


def _run(args: argparse.Namespace) -> None:
    job = _load(args.job)
    if args.reducers is not None:
        job = dataclasses.replace(job, reducers=args.reducers)
    report = run(job, args.inputs, args.output, master=args.master, scheduler=args.scheduler,
                 workers=args.workers, local=args.local, resume=args.resume,
                 backups=not args.no_backups, say=lambda text: print(text, file=sys.stderr, flush=True))
    if args.json:
        print(report.json())
    else:
        _tell(report, args.output)


async def _work(scheduler: str, processes: int) -> None:
    import distributed
    nannies = [distributed.Nanny(scheduler, nthreads=1, memory_limit=0, dashboard_address=None)
               for _ in range(processes)]
    # All are waited for: asyncio prints the traceback of one that fails while the program ends.
    for result in await asyncio.gather(*nannies, return_exceptions=True):
        if isinstance(result, RuntimeError):  # dask's for whatever went wrong
            raise PoolError(f"no worker could start: {result.__cause__ or result}; is a dask scheduler "
                            "running there?")
        if isinstance(result, BaseException):
            raise result
    ended = asyncio.Event()
    for signo in (signal.SIGINT, signal.SIGTERM):
        asyncio.get_running_loop().add_signal_handler(signo, ended.set)
    told = asyncio.create_task(ended.wait())
    gone = asyncio.gather(*(nanny.finished() for nanny in nannies))
    await asyncio.wait((told, gone), return_when=asyncio.FIRST_COMPLETED)
    if not told.done():
        raise PoolError(f"the dask scheduler at {scheduler} went away")
    await asyncio.gather(*(nanny.close() for nanny in nannies))


def _worker(args: argparse.Namespace) -> None:
    if args.master:
        os.environ["GFS_MASTER"] = args.master
    if args.near:
        os.environ["GFS_NEAR"] = args.near
    if not args.scheduler:
        raise PoolError("no scheduler: name its address, or set DASK_SCHEDULER_ADDRESS; `dask scheduler` starts "
                        "one")
    if args.server_local:
        os.environ.pop("GFS_NEAR", None)
    if not near_servers("") and args.server_local:  # also: who reaches no master is of no use
        raise PoolError("no chunkserver runs on this machine: start the worker where one does, or without "
                        "--server-local")
    try:
        asyncio.run(_work(args.scheduler, args.processes))
    except ImportError:
        raise PoolError("there is no dask.distributed here: install python3-distributed") from None


def main() -> int:
    """0: done; 1: it failed, one line on stderr says why; 2: wrong usage."""
    args = _parser().parse_args()
    try:
        (_run if args.command == "run" else _worker)(args)
        return 0
    except (JobError, PoolError, InputError, ImportError) as error:
        text = str(error)
    except OSError as error:
        text = error.strerror or str(error)
    except KeyboardInterrupt:
        return 130
    print(f"gfs-mapreduce: {text}", file=sys.stderr)
    return 1


if __name__ == "__main__":
    sys.exit(main())
