"""Finds the record that kills the worker.

A function that crashes the interpreter, or is killed for its memory, cannot say on which record. When
a task has lost its workers twice, it runs in a process of its own that notes the number of each record
in a shared file before it begins with it. When that process dies, the number is there.
"""

from __future__ import annotations

import dataclasses
import mmap
import os
import pickle
import signal
import struct
import subprocess
import sys
import tempfile

from .tasks import BadRecord, Done, Task, run_task

_NUMBER = struct.Struct("<q")
_NO_RECORD = -1


def run_carefully(task: Task) -> Done:
    """run_task(task), whatever it does to its process."""
    with tempfile.TemporaryDirectory(prefix="gfs-task-") as folder:
        noted = os.path.join(folder, "record")
        with open(noted, "wb") as file:
            file.write(_NUMBER.pack(_NO_RECORD))
        done = subprocess.run([sys.executable, "-c", f"from {__name__} import main; main()", noted],
                              input=pickle.dumps(task), stdout=subprocess.PIPE, check=False)
        if done.returncode == 0:
            result = pickle.loads(done.stdout)
            if isinstance(result, BaseException):
                raise result
            return result
        with open(noted, "rb") as file:
            number = _NUMBER.unpack(file.read())[0]
    how = signal.Signals(-done.returncode).name if done.returncode < 0 else \
        f"exit status {done.returncode}"
    if number == _NO_RECORD:
        raise BadRecord(None, f"no particular record: it ended its process outside map and reduce: {how}")
    raise BadRecord(number, f"record {number} of {task.kind} task {task.index}: it ended its process: "
                            f"{how}")


def main() -> None:
    """In that process: the task on stdin, what came of it on stdout."""
    out = os.dup(1)
    os.dup2(2, 1)  # the functions may print
    task = pickle.load(sys.stdin.buffer)
    with open(sys.argv[1], "r+b") as file, mmap.mmap(file.fileno(), _NUMBER.size) as memory:
        task = dataclasses.replace(task, note=lambda number: _NUMBER.pack_into(
            memory, 0, _NO_RECORD if number is None else number))
        try:
            result = run_task(task)
        except Exception as error:
            result = error
    with open(out, "wb") as pipe:
        pickle.dump(result, pipe)
