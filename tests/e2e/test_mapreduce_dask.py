"""MapReduce on dask's workers, while what it stands on dies. `make test-python`."""

import os
import signal
import subprocess
import sys
import threading
import time

import distributed
import psutil
import pytest

from cluster import MIB
from daemon import BUILD, ROOT
from waiting import SLOW, assert_in_time, pause, wait_until

PYTHON = os.path.join(ROOT, "python")
sys.path.insert(0, PYTHON)

import gfs  # noqa: E402
from gfs.mapreduce import Job, PoolError, inputs, parcel  # noqa: E402
from gfs.mapreduce.careful import run_carefully  # noqa: E402
from gfs.mapreduce.driver import Driver  # noqa: E402
from gfs.mapreduce.tasks import BadRecord, Plan, Task  # noqa: E402

HERE = os.path.dirname(os.path.abspath(__file__))
ENV = dict(os.environ, BUILD=BUILD, PYTHONPATH=PYTHON, PYTHONDONTWRITEBYTECODE="1",
           DASK_LOGGING__DISTRIBUTED="error", DASK_DISTRIBUTED__WORKER__MULTIPROCESSING_METHOD="fork",
           DASK_DISTRIBUTED__COMM__TIMEOUTS__CONNECT="120s")
WORKERS = 3


class Crew:
    """A scheduler, and a worker beside each chunkserver; functions find the test's folder in it."""

    def __init__(self, cluster, folder, workers=WORKERS):
        self.processes = []
        self.env = {**ENV, "GFS_MASTER": cluster.master.addr, "TMPDIR": folder, "TEST_FOLDER": folder}
        told = os.path.join(folder, "scheduler.json")
        self.begin("distributed.cli.dask_scheduler", "--host", "127.0.0.1", "--port", "0", "--no-dashboard",
                   "--scheduler-file", told)
        wait_until(lambda: os.path.exists(told) and os.path.getsize(told), "the scheduler listens", 40)
        with open(told) as file:
            self.address = file.read().partition('"address": "')[2].partition('"')[0]
        for server in cluster.servers[:workers]:
            self.begin("gfs.mapreduce.main", "worker", self.address, "--processes", "1", "--near", server.addr)

    def begin(self, module, *args):
        self.processes.append(subprocess.Popen([sys.executable, "-m", module, *args], env=self.env,
                                               cwd=self.env["TMPDIR"]))

    def workers(self):
        with distributed.Client(self.address, set_as_default=False) as client:
            return client.scheduler_info()["workers"]

    def end(self):
        for process in reversed(self.processes):
            process.terminate()
        for process in self.processes:
            try:
                process.wait(10 * SLOW)
            except subprocess.TimeoutExpired:  # dask's shutdown can hang
                process.kill()
                process.wait()


@pytest.fixture
def fs(make_cluster, monkeypatch):
    cluster = make_cluster()
    monkeypatch.setenv("GFS_MASTER", cluster.master.addr)
    with gfs.connect() as client:
        client.cluster = cluster
        yield client


@pytest.fixture
def crew(fs, folder):
    crew = Crew(fs.cluster, folder)
    yield crew
    crew.end()


def marks(folder, name):
    return [entry for entry in os.listdir(folder) if entry.startswith(name)]


def stop_here(name, first_only):
    """In a map function: tells that it came, and waits until the test lets it go."""
    folder = os.environ["TEST_FOLDER"]
    if first_only and marks(folder, name):
        return
    with open(os.path.join(folder, f"{name}-{os.getpid()}"), "w"):
        pass
    while not os.path.exists(os.path.join(folder, "go")):
        pause()


def held(path, line):
    if line == "hold":
        stop_here("held", False)
    yield line, 1


def slow_once(path, line):
    if line == "hold":
        stop_here("slow", True)
    yield line, 1


def count_one(path, line):
    yield line, 1


def deadly(path, line):
    if line == "deadly":
        os.kill(os.getpid(), signal.SIGKILL)
    yield line, 1


def total(key, counts):
    yield key, sum(counts)


def fill(fs, special):
    """Three chunks, one of which has the special line in its middle."""
    fs.mkdir("/in")
    for i in range(3):
        lines = ["common"] * 100_000 + ([special] if i == 1 else []) + [f"only {i}"]
        fs.write(f"/in/{i}", "\n".join(lines).encode(), chunk_size=MIB)


def counts(fs, path):
    return dict(line.split("\t") for name in fs.listdir(path) if name.startswith("part-")
                for line in fs.read(f"{path}/{name}").decode().splitlines())


ALL = {"common": "300000", "only 0": "1", "only 1": "1", "only 2": "1"}


class Running(threading.Thread):
    """A job on its way; what it gives or raises comes out of `result`."""

    def __init__(self, job, *args, **options):
        super().__init__()
        self.work = lambda: job.run(*args, **options)
        self.report = self.error = None
        self.start()

    def run(self):
        try:
            self.report = self.work()
        except Exception as error:
            self.error = error

    def result(self):
        self.join()
        if self.error:
            raise self.error
        return self.report


def test_a_worker_a_chunkserver_and_the_master_die(fs, crew, folder):
    fill(fs, "hold")
    job = Running(Job(held, total, combine=total, reducers=2), "/in", "/out", scheduler=crew.address,
                  backups=False)  # a backup could end the job before the loss is noticed
    wait_until(lambda: marks(folder, "held") or job.error, "a task is in its middle", 60)
    os.kill(int(marks(folder, "held")[0].partition("-")[2]), signal.SIGKILL)
    fs.cluster.servers[0].kill()
    fs.cluster.master.restart()
    open(os.path.join(folder, "go"), "w").close()
    report = job.result()
    assert counts(fs, "/out") == {**ALL, "hold": "1"}
    assert report.lost >= 1 and report.maps == 3


def test_a_slow_task_is_started_once_more(fs, crew, folder, monkeypatch):
    start_backups = Driver._start_backups

    def once_it_is_the_only_slow_one(driver, kind, states, times):
        """On a busy machine other tasks are slow too, and a backup can overtake the first try."""
        if marks(folder, "slow") and sum(not state.done for state in states) == 1:
            start_backups(driver, kind, states, times)
    monkeypatch.setattr(Driver, "_start_backups", once_it_is_the_only_slow_one)
    fill(fs, "hold")
    report = Job(slow_once, total, combine=total).run("/in", "/out", scheduler=crew.address)
    assert not os.path.exists(os.path.join(folder, "go"))  # the first try still stands there
    assert report.backups >= 1 and report.backups_won == 1
    assert report.near_bytes == report.input_bytes
    open(os.path.join(folder, "go"), "w").close()
    assert counts(fs, "/out") == {**ALL, "hold": "1"}


def test_a_killed_driver_is_resumed(fs, crew, folder):
    fill(fs, "hold")
    with open(os.path.join(folder, "held_job.py"), "w") as file:
        file.write("from test_mapreduce_dask import Job, held, total\njob = Job(held, total)\n")
    argv = [sys.executable, "-m", "gfs.mapreduce.main", "run", "held_job:job", "/in", "/out", "--scheduler",
            crew.address]
    env = {**crew.env, "PYTHONPATH": f"{PYTHON}:{HERE}"}  # workers get these tests with the job
    driver = subprocess.Popen(argv, env=env, cwd=folder)
    wait_until(lambda: fs.exists("/out/.job") and marks(folder, "held") and
               sum(name.startswith("map-") for name in fs.listdir("/out/.job")) == 2,
               "two of three map tasks are done", 60)
    driver.kill()
    driver.wait()
    open(os.path.join(folder, "go"), "w").close()
    done = subprocess.run([*argv, "--resume"], env=env, cwd=folder, capture_output=True, text=True)
    assert done.returncode == 0 and "resumed: " in done.stdout, done.stderr
    assert counts(fs, "/out") == {**ALL, "hold": "1"}


def test_a_record_that_kills_its_worker(fs, crew):
    fill(fs, "deadly")
    report = Job(deadly, total, combine=total, skip_records=1).run("/in", "/out", scheduler=crew.address)
    assert len(report.skipped) == 1 and "SIGKILL" in report.skipped[0]
    assert counts(fs, "/out") == ALL


def test_a_worker_that_does_not_answer_holds_nothing_up(fs, crew):
    fill(fs, "more")
    frozen = psutil.Process(crew.processes[-1].pid)
    wait_until(lambda: len(crew.workers()) == WORKERS, "all workers are there", 60)
    frozen = [process for process in frozen.children(recursive=True) if "resource_tracker" not in
              " ".join(process.cmdline())]
    for process in frozen:
        process.suspend()
    try:
        began = time.monotonic()
        Job(count_one, total, combine=total).run("/in", "/out", scheduler=crew.address)
        assert_in_time(time.monotonic() - began, 20)
    finally:
        for process in frozen:
            process.resume()
    assert counts(fs, "/out") == {**ALL, "more": "1"}


MINE = """
import dataclasses, typing
import helper
from gfs.mapreduce import Job

class Seen(typing.NamedTuple):
    count: int

@dataclasses.dataclass(frozen=True, order=True)
class Key:
    word: str

def words(path, line):
    for word in helper.split(line):
        yield Key(word), Seen(1)

def total(key, seen):
    yield key.word, sum(one.count for one in seen)

job = Job(words, total, total_order=True, reducers=2)
if __name__ == "__main__":
    import sys
    job.run("/f", "/out", scheduler=sys.argv[1])
"""


def test_classes_and_modules_of_ones_own(fs, crew, folder):
    """Workers have none of them. Then they are changed, and in the end all is one script."""
    fs.write("/f", b"a-b\nb-c d\n")
    mine = os.path.join(folder, "mine")
    os.mkdir(mine)
    with open(os.path.join(mine, "mine.py"), "w") as file:
        file.write(MINE)
    for how, separator, want in (
            (["-m", "gfs.mapreduce.main", "run", "mine:job", "/f", "/out", "--scheduler"], "-", "a1 b2 c d1"),
            (["-m", "gfs.mapreduce.main", "run", "mine:job", "/f", "/out", "--scheduler"], " ", "a-b1 b-c1 d1"),
            (["mine.py"], "-", "a1 b2 c d1")):
        with open(os.path.join(mine, "helper.py"), "w") as file:
            file.write(f"def split(line):\n    return line.split({separator!r})\n")
        done = subprocess.run([sys.executable, *how, crew.address], env=crew.env, cwd=mine, capture_output=True,
                              text=True)
        assert done.returncode == 0, done.stderr
        assert " ".join(word + count for word, count in sorted(counts(fs, "/out").items())) == want
        fs.remove_tree("/out")


def test_workers_without_the_package_are_told_of(fs, folder):
    crew = Crew(fs.cluster, folder, workers=0)
    try:
        del crew.env["PYTHONPATH"]
        crew.begin("distributed.cli.dask_worker", crew.address, "--no-nanny", "--no-dashboard")
        fs.write("/f", b"one\n")
        with pytest.raises(PoolError, match="no worker can do anything: .*No module named 'gfs'"):
            Job(total).run("/f", "/out", scheduler=crew.address)
    finally:
        crew.end()


def test_a_worker_without_a_scheduler(fs):
    env = {**ENV, "GFS_MASTER": fs.master, "DASK_DISTRIBUTED__COMM__TIMEOUTS__CONNECT": "1s",
           "DASK_LOGGING__DISTRIBUTED": "critical"}
    done = subprocess.run([sys.executable, "-m", "gfs.mapreduce.main", "worker", "tcp://127.0.0.1:1"], env=env,
                          capture_output=True, text=True)
    assert done.returncode == 1 and "Traceback" not in done.stderr, done.stderr
    assert "is a dask scheduler running there?" in done.stderr.splitlines()[-1]


def test_the_scheduler_dies(fs, crew, folder, monkeypatch):
    monkeypatch.setattr("gfs.mapreduce.pools.START_TIMEOUT_S", 10 * SLOW)  # also that of a reconnection
    fill(fs, "hold")
    wait_until(lambda: len(crew.workers()) == WORKERS, "all workers are there", 60)
    job = Running(Job(held, total), "/in", "/out", scheduler=crew.address)
    wait_until(lambda: marks(folder, "held") or job.error, "a task is in its middle", 60)
    crew.processes[0].kill()
    open(os.path.join(folder, "go"), "w").close()
    with pytest.raises(PoolError, match="the dask scheduler went away.*--resume"):
        job.result()
    wait_until(lambda: all(process.poll() == 1 for process in crew.processes[1:]), "the workers end", 60)


@pytest.mark.parametrize("job, number", [
    (Job(lambda path, line: os._exit(3) if line == "b" else [(line, 1)]), 2),
    (Job(lambda path, line: [(line, 1)], combine=lambda key, values: os._exit(3)), None)])
def test_only_a_crash_inside_map_blames_a_record(fs, monkeypatch, job, number):
    monkeypatch.setenv("PYTHONPATH", PYTHON)
    monkeypatch.setattr(parcel, "_modules_beside", lambda module: {})
    fs.write("/f", b"a\na\nb\n")
    fs.mkdir("/out/.job", parents=True)
    plan = Plan("/out", inputs.cut(fs, ["/f"]), 1, None, master=fs.master, job=job)
    with pytest.raises(BadRecord, match="exit status 3") as crash:
        run_carefully(Task("map", 0, parcel.send(fs, plan)))
    assert crash.value.number == number
