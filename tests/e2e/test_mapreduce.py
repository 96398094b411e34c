"""MapReduce in this process: what jobs give, how input is cut, what stops them. With workers:
test_mapreduce_dask.py."""

import asyncio
import dataclasses
import gzip
import json
import operator
import os
import pathlib
import queue
import random
import subprocess
import sys
import urllib.request
from collections import Counter
from types import SimpleNamespace

import numpy
import pytest

from cluster import MIB
from daemon import BUILD, ROOT

PYTHON = os.path.join(ROOT, "python")
EXAMPLES = os.path.join(PYTHON, "examples")
sys.path[:0] = [PYTHON, EXAMPLES]

import gfs  # noqa: E402
import index  # noqa: E402
import terasort  # noqa: E402
import urls  # noqa: E402
import weblinks  # noqa: E402
import wordcount  # noqa: E402
from gfs.mapreduce import Fixed, InputError, Job, JobError, Lines, Records, Text, count  # noqa: E402
from gfs.mapreduce import inputs as inputs_module  # noqa: E402
from gfs.mapreduce.driver import Driver  # noqa: E402
from gfs.mapreduce.inputs import Part, Piece, file_state  # noqa: E402
from gfs.mapreduce.pools import DaskPool, PoolError, Worker, outcome_of  # noqa: E402
from gfs.mapreduce.tasks import BadRecord, Done, Plan, Task, near_servers, partitioner, run_task  # noqa: E402


@pytest.fixture
def fs(cluster, monkeypatch):
    monkeypatch.setenv("GFS_MASTER", cluster.master.addr)
    with gfs.connect() as client:
        yield client


def command(*args, cwd=EXAMPLES, **env):
    return subprocess.run([sys.executable, "-B", "-m", "gfs.mapreduce.main", "run", *args], cwd=cwd,
                          env={**os.environ, "BUILD": BUILD, "PYTHONPATH": PYTHON, **env},
                          capture_output=True, text=True)


def output(fs, path):
    return b"".join(fs.read(f"{path}/{name}") for name in fs.listdir(path) if name.startswith("part-"))


def texts(fs, size=3 * MIB):
    """Real text over several chunks and files; returns all of it."""
    with open(os.path.join(ROOT, "docs", "internals", "README.md"), "rb") as file:
        text = file.read()
    end = b"no \xff\xfe UTF-8, and no end of the line"
    large = text * ((size - len(end)) // len(text)) + end
    fs.mkdir("/texts")
    fs.write("/texts/large", large, chunk_size=MIB)
    fs.write("/texts/small", b"one small file\n")
    fs.write("/texts/empty", b"")
    fs.write("/texts/_hidden", b"not read")
    return large + b"\n" + b"one small file\n"


def test_word_count_is_that_of_uniq(fs, folder):
    text = texts(fs)
    report = wordcount.job.run("/texts", "/counts", local=True)
    assert report.maps == 4 and report.reduces == 4 and report.near_bytes == report.input_bytes
    counted = dict(line.split(b"\t") for line in output(fs, "/counts").splitlines())
    local = os.path.join(folder, "text")
    with open(local, "wb") as file:
        file.write(text)
    uniq = subprocess.run(f"tr -s ' \\t\\v\\f\\r' '\\n' < {local} | grep -a . | sort | uniq -c", shell=True,
                          env={"LC_ALL": "C", "PATH": os.environ["PATH"]}, check=True,
                          capture_output=True).stdout
    assert counted == {line.split()[1]: line.split()[0] for line in uniq.splitlines()}


def test_the_command_line_greps(fs, folder):
    text = texts(fs)
    done = command("grep:job", "/texts", "/found", "--local", PATTERN="chunk(server)? ")
    assert done.returncode == 0 and "100 % from a chunkserver near" in done.stdout, done.stderr
    found = subprocess.run(["grep", "-aE", "chunk(server)? "], input=text, capture_output=True).stdout
    assert sorted(output(fs, "/found").splitlines()) == sorted(found.splitlines())
    again = command("grep:job", "/texts", "/found", "--local")
    assert again.returncode == 1 and again.stderr.count("\n") == 1 and "/found exists" in again.stderr


def test_the_other_programs_of_the_paper(fs):
    log = '10.0.0.1 - - [18/Dec/2026:10:00:00 +0000] "GET /{} HTTP/1.1" 200 5 "-" "curl"\n'
    fs.write("/log", "".join(log.format(i % 3) for i in range(10)).encode() + b"nonsense\n")
    report = urls.job.run("/log", "/hits", local=True)
    assert sorted(output(fs, "/hits").splitlines()) == [b"/0\t4", b"/1\t3", b"/2\t3"]
    assert report.counters == {"lines that are no request": 1}
    fs.mkdir("/pages")
    fs.write("/pages/a", b'<a href="/x">x</a> <A class=y HREF="/y">y</a>\n<a href="/x">again</a>')
    fs.write("/pages/b", b'<a href="/x">x</a>')
    weblinks.job.run("/pages", "/links", local=True)
    assert sorted(output(fs, "/links").splitlines()) == [b"/x\t/pages/a /pages/b", b"/y\t/pages/a"]
    index.job.run("/pages", "/index", local=True)
    assert b"again\t/pages/a\n" in output(fs, "/index")


def test_a_sort_keeps_its_promises(fs):
    fs.mkdir("/records")
    data = b"".join(terasort.make(30_000))
    fs.write("/records/0", data, chunk_size=MIB)
    report = terasort.job.run("/records", "/sorted", local=True)
    assert report.records == 30_000
    assert terasort.check(fs, "/records", "/sorted") == (True, True)
    assert output(fs, "/sorted") == b"".join(sorted((data[i:i + 100] for i in range(0, len(data), 100)),
                                                    key=lambda record: record[:10]))
    assert all(fs.stat(f"/sorted/part-0000{i}").size_bytes > len(data) / 8 for i in range(4))
    fs.write("/records/0", b"short")
    assert terasort.check(fs, "/records", "/sorted")[1] is False
    with pytest.raises(InputError, match="no record of 100"):
        terasort.job.run("/records", "/no", local=True)


class Memory:
    """A file of the reader's, for places of cuts that a cluster would need many chunks for."""
    name = "memory"

    def __init__(self, data):
        self.data = data

    def pread(self, size, offset):
        return self.data[offset:offset + size]


@pytest.mark.parametrize("form", [Lines(), Text()])
def test_every_line_is_in_one_part(form, monkeypatch):
    monkeypatch.setattr(inputs_module, "BLOCK_BYTES", 7)
    chance = random.Random(5)
    for _ in range(300):
        lines = [b"x" * chance.choice((0, 1, 2, 5, 30)) for _ in range(chance.randrange(12))]
        data = b"\n".join(lines) + chance.choice((b"", b"\n"))
        cuts = sorted({0, len(data), *(chance.randrange(len(data) + 1) for _ in range(3))})
        got = [line for begin, end in zip(cuts, cuts[1:])
               for batch in form.batches(Memory(data), begin, end) for line in batch]
        want = data.removesuffix(b"\n").split(b"\n") if data else []
        assert [line.encode() if isinstance(line, str) else line for line in got] == want, (data, cuts)


def test_appended_records_and_fixed_ones(fs):
    raw = fs.open_raw("/events", gfs.OpenFlags.WRITE | gfs.OpenFlags.CREATE, chunk_size=MIB)
    sent = [bytes([65 + i % 26]) * 50_000 for i in range(60)]
    raw.append_many(sent)
    raw.close()
    assert fs.stat("/events").chunk_count > 2
    job = Job(lambda path, record: [(record[:1].decode(), len(record))], lambda key, sizes: [(key, sum(sizes))],
              input=Records())
    job.run("/events", "/sizes", local=True)
    want = Counter(record[:1].decode() for record in sent)
    assert dict(line.split("\t") for line in output(fs, "/sizes").decode().splitlines()) == \
        {letter: str(number * 50_000) for letter, number in want.items()}
    assert [batch for batch in Fixed(3).batches(Memory(b"aaabbbccc"), 4, 9)] == [[b"ccc"]]


def identity(path, line):
    yield line, None


def test_nothing_more_reducers_than_keys_and_many_pairs(fs, monkeypatch):
    fs.write("/none", b"")
    assert Job(identity, reducers=3).run("/none", "/nothing", local=True).maps == 0
    assert output(fs, "/nothing") == b"" and len(fs.listdir("/nothing")) == 4
    fs.write("/few", b"b\na\nb\n")
    Job(identity, reducers=9).run("/few", "/sorted", local=True)
    assert sorted(output(fs, "/sorted").split()) == [b"a", b"b", b"b"]
    # Several runs a task, merged a frame at a time.
    monkeypatch.setattr("gfs.mapreduce.tasks.SORT_PAIRS", 1000)
    monkeypatch.setattr("gfs.mapreduce.runs.SORT_BYTES", 0)
    numbers = [f"{random.Random(i).randrange(3000)}" for i in range(5000)]
    fs.write("/many", "\n".join(numbers).encode())
    Job(identity).run("/many", "/merged", local=True)
    assert output(fs, "/merged").decode().split() == sorted(numbers)
    for how in ({"combine": wordcount.total}, {"fold": operator.add}):
        Job(wordcount.words, wordcount.total, input=Lines(), output=wordcount.line, **how).run(
            "/many", "/each", local=True)
        assert sorted(output(fs, "/each").splitlines()) == \
            [f"{number}\t{times}".encode() for number, times in sorted(Counter(numbers).items())]
        fs.remove_tree("/each")


def picky(path, line):
    count("seen")
    if line.startswith("bad"):
        raise ValueError("I cannot read this")
    yield line, None


def test_records_that_crash_the_function(fs):
    fs.write("/f", b"one\nbad 1\ntwo\nbad 2\n")
    with pytest.raises(JobError, match="(?s)/f: 'bad 1': ValueError: I cannot read this.*in picky"):
        Job(picky).run("/f", "/out", local=True)
    # What was begun goes on with the mended job.
    report = Job(picky, skip_records=2).run("/f", "/out", local=True, resume=True)
    assert output(fs, "/out") == b"one\ntwo\n" and report.counters == {"seen": 2}
    assert [record.split(":")[1].strip() for record in report.skipped] == ["'bad 1'", "'bad 2'"]
    with pytest.raises(JobError, match="complete"):
        Job(picky).run("/f", "/out", local=True, resume=True)
    with pytest.raises(JobError, match="no job was begun"):
        Job(picky).run("/f", "/other", local=True, resume=True)


def test_an_input_that_changes_fails_the_job(fs):
    fs.write("/f", b"one\ntwo\n")

    def changing(path, line):
        with gfs.connect() as client:
            with client.open_raw(path, gfs.OpenFlags.WRITE) as file:
                file.pwrite(b"ONE", 0)
        yield line, None
    with pytest.raises(JobError, match="/f was changed during the job"):
        Job(changing).run("/f", "/out", local=True)
    with pytest.raises(FileNotFoundError):
        Job(identity).run("/none", "/out2", local=True)
    assert not fs.exists("/out2")


def test_a_page_tells_of_progress(fs):
    fs.write("/f", b"one\n")
    said, pages = [], []

    def looking(path, line):
        url = next(text for text in said if "progress" in text).split()[1]
        for page in ("", "json"):
            with urllib.request.urlopen(url + page) as reply:
                pages.append(reply.read().decode())
        yield line, None
    Job(looking, reducers=2).run("/f", "/out<b>", local=True, say=said.append)
    assert "<h1>/out&lt;b&gt;</h1>" in pages[0] and "0 of 1" in pages[0]
    assert json.loads(pages[1])["phases"] == [{"kind": "map", "done": 0, "total": 1},
                                              {"kind": "reduce", "done": 0, "total": 2}]


def test_wrong_numbers_leave_nothing(fs):
    fs.write("/f", b"one\n")
    for options in (["--workers", "0"], ["--reducers", "-1"]):
        done = command("wordcount:job", "/f", "/out", *options)
        assert done.returncode == 1 and done.stderr.count("\n") == 1 and not fs.exists("/out")


def test_without_dask_it_says_so(fs, folder):
    os.mkdir(os.path.join(folder, "distributed"))
    with open(os.path.join(folder, "distributed", "__init__.py"), "w") as file:
        file.write("raise ImportError\n")
    fs.write("/f", b"x")
    done = command("wordcount:job", "/f", "/out", PYTHONPATH=f"{folder}:{PYTHON}")
    assert done.returncode == 1 and "python3-distributed" in done.stderr.splitlines()[-1]
    assert not fs.exists("/out")  # so that the advice can be followed


def test_servers_of_this_machine_are_near(monkeypatch):
    """By any of its addresses, whatever its name leads to."""
    addrs = ["127.0.0.2:7401", "192.0.2.1:7401", "localhost:7402", "no-host.invalid:7401"]
    client = SimpleNamespace(servers=lambda: [SimpleNamespace(addr=addr) for addr in addrs])
    monkeypatch.setattr("gfs.mapreduce.tasks.connection", lambda master: client)
    assert near_servers("") == [addrs[0], addrs[2]]


class Hands:
    """A pool whose tasks end when the test says so."""

    def __init__(self, script):
        self.script = script
        self.begun = []
        self.two = {name: Worker(name) for name in ("a", "b")}

    def workers(self):
        return self.two

    def start(self, worker, function, task):
        self.begun.append(task)
        return len(self.begun) - 1

    def ended(self, timeout_s):
        return self.script(self.begun)

    def drop(self, ticket):
        pass


class DeadFuture:
    """Of dask's: its task ended, then the worker died that had the result. `result` would wait for it."""
    status = "finished"
    cancelled = False

    async def result(self):
        await asyncio.Event().wait()

    async def cancel(self):
        self.cancelled = True


def test_a_result_that_died_with_its_worker(monkeypatch):
    monkeypatch.setattr("gfs.mapreduce.pools.RESULT_TIMEOUT_S", 0.1)
    future = DeadFuture()
    assert isinstance(asyncio.run(outcome_of(future)), PoolError) and future.cancelled


def test_a_try_that_began_before_a_record_was_skipped(fs, monkeypatch):
    """Two tries of a task run at once, and both fail on the record that is left out by then."""
    monkeypatch.setattr("gfs.mapreduce.driver.BACKUP_MIN_S", 0)
    ended = set()

    def script(begun):
        tries = [ticket for ticket, task in enumerate(begun) if task.index == 1 and not task.skip]
        ready = {ticket for ticket in range(len(begun)) if ticket not in tries}
        ready |= set(tries[:1] if len(tries) < 3 else tries)  # the first alone, then two at once
        ready -= ended
        ended.update(ready)
        return [(ticket, BadRecord(7, "record 7") if ticket in tries else Done())
                for ticket in sorted(ready)]
    parts = [Part([Piece("/f", 0, 1, ())], frozenset()) for _ in range(2)]
    hands = Hands(script)
    plan = Plan("/out", parts, 0, [])
    driver = Driver(fs, plan, hands, sent=plan, skip_records=1, backups=True, say=print)
    report = driver.run()
    assert report.maps == 2 and report.skipped == ["record 7"] and report.backups >= 1


def exists_already(path, line):
    if line == "bad":
        raise FileExistsError("/tmp/mine exists")
    yield line, 1


def stops(path, line):
    return [(next(iter([] if line == "bad" else [line])), 1)]


def total_of_good(key, counts):
    if key == "bad":
        raise FileExistsError("/tmp/mine exists")
    yield key, sum(counts)


def strict_line(key, value):
    if key == "bad":
        raise FileExistsError("/tmp/mine exists")
    return f"{key}\t{value}\n"


@pytest.mark.parametrize("job, place", [
    (Job(exists_already, reducers=0), "/f: 'bad': FileExistsError.*in exists_already"),
    (Job(exists_already, reducers=2), "/f: 'bad': FileExistsError.*in exists_already"),
    (Job(stops), "/f: 'bad': StopIteration.*in stops"),
    (Job(identity, total_of_good), "bad.*FileExistsError.*in total_of_good"),
    (Job(identity, combine=total_of_good), "combine: 'bad': FileExistsError.*in total_of_good"),
    (Job(identity, output=strict_line), "output: .*'bad'.*FileExistsError.*in strict_line")])
def test_any_error_of_a_function_is_the_functions(fs, job, place):
    """Also those that mean something to the tasks themselves."""
    fs.write("/f", b"one\nbad\nbad\ntwo\n")
    with pytest.raises(JobError, match=f"(?s)fails on {place}"):
        job.run("/f", "/out", local=True)
    assert not fs.exists("/out/_SUCCESS")
    if job.map is not identity:
        report = dataclasses.replace(job, skip_records=2).run("/f", "/skipped", local=True)
        assert len(report.skipped) == 2
        assert sorted(output(fs, "/skipped").splitlines()) == [b"one\t1", b"two\t1"]


def test_a_total_order_with_bad_records(fs):
    """The sample leaves them to the tasks. Nothing but bad ones in it: all goes to one reducer."""
    fs.write("/f", b"bad\n" + b"".join(b"%03d\n" % (i * 7 % 1000) for i in range(1000)))
    job = Job(picky, reducers=3, total_order=True, skip_records=1)
    report = job.run("/f", "/out", local=True)
    assert len(report.skipped) == 1 and report.counters == {"seen": 1000}
    assert output(fs, "/out") == b"".join(b"%03d\n" % i for i in range(1000))
    assert all(fs.stat(f"/out/part-0000{i}").size_bytes > 1000 for i in range(3))
    assert partitioner(Plan("/out", [], 3, []))("any") == 0


def test_only_the_same_job_is_resumed(fs):
    fs.write("/f", b"bad\n")
    fs.write("/g", b"good\n")
    with pytest.raises(JobError):
        Job(picky, reducers=2).run("/f", "/out", local=True)
    for job, path in ((Job(picky, reducers=2), "/g"), (Job(picky, reducers=3), "/f")):
        with pytest.raises(JobError, match="/out was begun with /f and 2 reducers"):
            job.run(path, "/out", local=True, resume=True)


def test_a_worker_that_came_before_the_master_is_asked_again(monkeypatch):
    monkeypatch.setattr("gfs.mapreduce.pools.ASK_AGAIN_S", 0)
    answers = ["connect: no answer", ["10.0.0.1:7401"]]

    async def run(*args, workers, **options):
        return {name: answers.pop(0) for name in workers}
    pool = object.__new__(DaskPool)
    pool._master, pool._known, pool._useless, pool._ask_at, pool.why = "", {}, {}, {}, ""
    pool._asked, pool._answers = set(), queue.SimpleQueue()
    pool._client = SimpleNamespace(
        scheduler_info=lambda: {"workers": {"a": {"nthreads": 1}}}, run=run,
        loop=SimpleNamespace(add_callback=lambda function, *args: asyncio.run(function(*args))))
    assert pool.workers() == {} == pool.workers() and pool.why == "a: connect: no answer"
    assert pool.workers()["a"].servers == {"10.0.0.1:7401"}


def test_modules_that_cannot_be_imported(fs, folder):
    with open(os.path.join(folder, "wrong.py"), "w") as file:
        file.write("\n1 / 0\n")
    for name, said in (("./wordcount.py", "wordcount:job"), ("wrong", "wrong.py, line 2"), ("none", "none")):
        done = command(name, "/f", "/out", "--local", cwd=folder)
        assert done.returncode == 1 and done.stderr.count("\n") == 1 and said in done.stderr, done.stderr


def counting(path, line):
    count("lines")
    yield line, None


def test_counters_of_an_earlier_run_are_kept(fs):
    fs.write("/f", b"one\ntwo\n")
    with pytest.raises(JobError):
        Job(counting, total_of_good, output=lambda key, value: 1 / 0).run("/f", "/out", local=True)
    report = Job(counting).run("/f", "/out", local=True, resume=True)
    assert report.resumed == 1 and report.counters == {"lines": 2}


def test_a_late_backup_does_not_count_for_the_other(fs, monkeypatch):
    """It noticed that the result is there, before the one that made it could tell what it counted."""
    monkeypatch.setattr("gfs.mapreduce.driver.BACKUP_MIN_S", 0)
    whole = Done(Counter(lines=7))

    def script(begun):
        if len(begun) < 3:  # the first task ends, then the second is slow
            return [(0, Done())] if len(begun) == 2 and not ended and not ended.append(0) else []
        return [(2, Done(Counter(lines=3), twice=True)), (1, whole)]
    ended = []
    parts = [Part([Piece("/f", 0, 1, ())], frozenset()) for _ in range(2)]
    plan = Plan("/out", parts, 0, [])
    driver = Driver(fs, plan, Hands(script), sent=plan, skip_records=0, backups=True, say=print)
    assert driver.run().counters == {"lines": 7}


def mixed(path, line):
    yield (len(line) if line == "one" else line), 1


def unsendable(path, line):
    yield line, (letter for letter in line)


@pytest.mark.parametrize("function, said", [(mixed, "'<' not supported"), (unsendable, "cannot pickle")])
def test_pairs_that_cannot_be_sorted_or_sent(fs, function, said):
    fs.write("/f", b"one\ntwo\n")
    with pytest.raises(JobError, match=f"fails on its keys and values: TypeError: {said}"):
        Job(function).run("/f", "/out", local=True)


def test_a_task_of_a_job_that_is_complete_ends(fs):
    """A slow one, whose backup was quicker: its worker is wanted for other jobs."""
    fs.write("/f", b"one\n")
    fs.mkdir("/out/.job", parents=True)
    fs.write("/out/_SUCCESS", b"")
    plan = Plan("/out", [Part([Piece("/f", 0, 4, file_state(fs.stat("/f")))], frozenset())], 1, [],
                job=Job(identity))
    assert run_task(Task("map", 0, plan)).twice and run_task(Task("reduce", 0, plan)).twice


def test_workers_beside_a_chunkserver_only(fs, folder):
    def worker(*args, **env):
        done = subprocess.run([sys.executable, "-B", "-m", "gfs.mapreduce.main", "worker", *args],
                              env={**os.environ, "BUILD": BUILD, "PYTHONPATH": f"{folder}:{PYTHON}", **env},
                              capture_output=True, text=True)
        assert done.returncode == 1 and done.stderr.count("\n") == 1
        return done.stderr
    os.mkdir(os.path.join(folder, "distributed"))
    with open(os.path.join(folder, "distributed", "__init__.py"), "w") as file:
        file.write("raise ImportError\n")
    assert "no scheduler" in worker("--server-local")
    assert "python3-distributed" in worker("--server-local", DASK_SCHEDULER_ADDRESS="tcp://127.0.0.1:1")
    with open(os.path.join(folder, "sitecustomize.py"), "w") as file:  # another machine
        file.write("import gfs.mapreduce.tasks as tasks\ntasks._is_here = lambda host: False\n")
    assert "no chunkserver runs on this machine" in worker("tcp://127.0.0.1:1", "--server-local")


def test_workers_beyond_those_that_the_scheduler_describes():
    threads = {f"worker{number}": 2 for number in range(8)}
    pool = object.__new__(DaskPool)
    pool._client = SimpleNamespace(
        status="running", nthreads=lambda: threads,
        scheduler_info=lambda: {"n_workers": 8, "workers": {name: {"nthreads": 2} for name in list(threads)[:5]}})
    assert pool._threads() == threads


def test_a_task_of_a_removed_job_leaves_nothing_in_the_next(fs):
    fs.write("/f", b"bad\n")

    def overtaken(path, line):
        fs.remove_tree("/out")
        with pytest.raises(JobError):
            Job(picky, reducers=0).run("/f", "/out", local=True)
        yield "old", None
    with pytest.raises(JobError, match="/out was removed during the job"):
        Job(overtaken, reducers=0).run("/f", "/out", local=True)
    Job(identity, reducers=0).run("/f", "/out", local=True, resume=True)
    assert output(fs, "/out") == b"bad\n"


class Word:
    def __init__(self, text):
        self.text = text

    def __eq__(self, other):
        return self.text == other.text

    def __lt__(self, other):
        return self.text < other.text


@pytest.mark.parametrize("key_of", [json.loads, lambda line: ("n", json.loads(line)),
                                    lambda line: Word(line.partition(".")[0])])
def test_equal_keys_meet_in_one_reducer(fs, key_of):
    fs.write("/f", b"".join(b"%d\n%d.0\n" % (i, i) for i in range(20)))
    Job(lambda path, line: [(key_of(line), 1)], lambda key, ones: [(sum(ones), None)], reducers=4).run(
        "/f", "/out", local=True)
    assert output(fs, "/out") == b"2\n" * 20


def test_keys_without_an_order_fail_the_job(fs):
    fs.write("/f", b"2\n1\nnan\n2\n1\n")
    with pytest.raises(JobError, match="have no order"):
        Job(lambda path, line: [(float(line), 1)], total_of_good).run("/f", "/out", local=True)


def test_no_record_is_left_out(fs):
    fs.append("/log", b"one")
    fs.append("/log", b"")
    fs.write("/sparse", b"x" * 1024, chunk_size=MIB)
    fs.truncate("/sparse", 3 * MIB)
    for path, form, records in (("/log", Records(), 2), ("/sparse", Fixed(1024), 3072)):
        assert Job(lambda path, record: (), input=form).run(path, f"{path}.out", local=True).records == records


def test_links_in_the_input_add_each_file_once(fs):
    fs.mkdir("/in")
    fs.write("/in/monday", b"inside\n")
    fs.write("/elsewhere", b"outside\n")
    for name, target in (("latest", "monday"), ("more", "../elsewhere"), ("loop", "."), ("broken", "none")):
        fs.symlink(target, f"/in/{name}")
    Job(identity).run("/in", "/out", local=True)
    assert output(fs, "/out") == b"inside\noutside\n"


def test_text_from_windows_and_compressed_text(fs):
    fs.mkdir("/in")
    fs.write("/in/windows", b"\xef\xbb\xbfsame\r\nsame\r\n")
    fs.write("/in/packed.gz", gzip.compress(b"same\n" * 300_000, 0), chunk_size=MIB)
    fs.write("/in/misnamed.gz", b"same\n")
    Job(lambda path, line: [(line, 1)], total_of_good, fold=operator.add).run("/in", "/out", local=True)
    assert output(fs, "/out") == b"same\t300003\n"


def test_a_resumed_job_has_the_same_input_and_reports_earlier_skips(fs):
    fs.write("/f", b"one\nbad\n")
    job = Job(picky, reducers=2, skip_records=1)
    for path in ("/out", "/stale"):
        with pytest.raises(JobError):
            dataclasses.replace(job, output=lambda key, value: 1 / 0).run("/f", path, local=True)
    assert len(job.run("/f", "/out", local=True, resume=True).skipped) == 1
    with pytest.raises(JobError, match="another total_order"):
        dataclasses.replace(job, total_order=True).run("/f", "/stale", local=True, resume=True)
    fs.write("/f", b"one\nmended\n")
    with pytest.raises(JobError, match="/f was changed since the job began"):
        job.run("/f", "/stale", local=True, resume=True)


def test_counters_of_any_sign_and_type(fs):
    def booking(path, line):
        count("balance", numpy.int64(line))
        count(("errors", "parse"), 0)
        return ()
    fs.write("/f", b"2\n-7\n")
    Job(booking).run("/f", "/out", local=True)
    assert json.loads(fs.read("/out/_SUCCESS"))["counters"] == {"balance": -5, "('errors', 'parse')": 0}


def test_path_objects_and_a_write_once_output(fs):
    fs.write("/f", b"one\n")
    fs.mkdir("/worm")
    fs.set_policy("/worm", retain_s=3600)
    Job(identity).run(pathlib.PurePath("/f"), pathlib.PurePath("/worm/out"), local=True)
    assert output(fs, "/worm/out") == b"one\n"
