"""Jobs that could succeed with a wrong result."""
# flake8: noqa: F811

import bz2
import dataclasses
import datetime
import gzip
import lzma
import operator
import sys

import numpy
import pytest

from test_mapreduce import Job, JobError, Lines, fs, output, total_of_good  # noqa: F401
from gfs.errors import GfsError
from gfs.file import RawFile
from gfs.mapreduce import parcel
from gfs.mapreduce.digest import code_digest
from gfs.mapreduce.tasks import Plan, partitioner


def lines(fs, path="/out"):
    return sorted(output(fs, path).decode().splitlines())


def identity(path, line):
    yield line, None


class Span(datetime.timedelta):
    """As pandas has one."""

    def __str__(self):
        return "a span"


@pytest.mark.parametrize("keys", [
    [True, numpy.True_, 1.0], [datetime.timedelta(1), Span(1), numpy.timedelta64(24, "h")],
    [datetime.datetime(2020, 1, 2), numpy.datetime64("2020-01-02T00:00:00"), numpy.datetime64("2020-01-02")],
    [datetime.date(2020, 1, 2), numpy.datetime64("2020-01-02")], ["\ud83d", numpy.str_("\ud83d")]])
def test_equal_keys_of_different_types_have_one_partition(keys):
    partition = partitioner(Plan("/out", [], 1009, None, id="1"))
    assert len({partition(key) for key in keys}) == len({partition(("a", key)) for key in keys}) == 1


def postings(path, line):
    documents = [line[0]]
    for word in line.split()[1:]:
        yield word, documents


def reused_postings(path, line, documents=[]):
    documents[:] = line[0]
    for word in line.split()[1:]:
        yield word, documents


def joined(word, lists, result=[]):
    first = next(lists)
    for other in lists:
        first += other
    result[:] = first
    yield word, result


@pytest.mark.parametrize("function", [postings, reused_postings])
@pytest.mark.parametrize("options", [{}, {"reducers": 4}, {"combine": joined}, {"fold": operator.iadd}])
def test_functions_may_change_and_reuse_their_objects(fs, function, options):
    fs.write("/f", b"1 x y\n2 x z\n3 z\n")
    Job(function, joined, **options).run("/f", "/out", local=True)
    assert lines(fs) == ["x\t['1', '2']", "y\t['1']", "z\t['2', '3']"]


def test_a_resumed_job_repeats_the_tasks_whose_code_has_changed(fs):
    def failing(key, values):
        yield key, 1 / (key != "e")

    fs.write("/f", b"a\nb\nc\nd\ne\n")
    job = Job(lambda path, line: [(line, 1)], failing, reducers=4)
    for path in "/reduce", "/map":
        with pytest.raises(JobError):
            job.run("/f", path, local=True)
    job = dataclasses.replace(job, reduce=total_of_good)
    assert job.run("/f", "/reduce", local=True, resume=True).resumed == 1
    assert lines(fs, "/reduce") == [f"{key}\t1" for key in "abcde"]
    job = dataclasses.replace(job, map=lambda path, line: [("lines", 1)])
    assert job.run("/f", "/map", local=True, resume=True).resumed == 0
    assert lines(fs, "/map") == ["lines\t5"]


def test_a_resumed_job_names_the_input_that_it_leaves_out(fs):
    fs.mkdir("/in")
    fs.write("/in/monday", b"1\n")
    with pytest.raises(JobError):
        Job(identity, output=lambda key, value: 1 / 0).run("/in", "/out", local=True)
    fs.write("/in/tuesday", b"2\n")
    said = []
    Job(identity).run("/in", "/out", local=True, resume=True, say=said.append)
    assert [text for text in said if "/in/" in text] == ["left out, because the job began without it: /in/tuesday"]


def test_compressed_input_needs_no_suffix(fs):
    fs.mkdir("/in")
    fs.write("/blob", gzip.compress(b"linked\n"))
    fs.symlink("/blob", "/in/a.gz")
    fs.write("/in/b", bz2.compress(b"packed\n"))
    fs.write("/in/c", b"BZh is text\n")
    Job(identity, input=Lines()).run("/in", "/out", local=True)
    assert lines(fs) == ["BZh is text", "linked", "packed"]


def test_binary_input_is_not_read_as_text(fs):
    fs.append("/log", b"record")
    fs.write("/a.zst", b"\x28\xb5\x2f\xfd and more")
    for path, said in ("/log", r"input=Records\(\)"), ("/a.zst", "zstd"):
        with pytest.raises(JobError, match=said):
            Job(identity).run(path, f"{path}.out", local=True)


def test_an_exit_in_map_fails_a_local_job(fs):
    fs.write("/f", b"1\n")
    with pytest.raises(JobError, match="sys.exit"):
        Job(lambda path, line: sys.exit()).run("/f", "/out", local=True)


@pytest.fixture
def on_worker(fs, tmp_path, monkeypatch):
    """Sends the `job` of the first of these modules, and opens it where their files are gone."""
    monkeypatch.setattr(sys, "meta_path", list(sys.meta_path))
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    fs.mkdir("/out/.job", parents=True)

    def send(**sources):
        for name, text in sources.items():
            (tmp_path / f"{name}.py").write_text(text)
        with monkeypatch.context() as driver:
            driver.syspath_prepend(tmp_path)
            driver.setattr(sys, "meta_path", [one for one in sys.meta_path if one is not parcel._sent])
            earlier = {name: sys.modules.pop(name) for name in sources if name in sys.modules}
            sent = parcel.send(fs, Plan("/out", [], 1, None, job=__import__(next(iter(sources))).job))
        for name in sources:
            (tmp_path / f"{name}.py").unlink()
            sys.modules.pop(name, None)
        sys.modules.update(earlier)
        return sent
    yield send
    parcel._sent.use({})


JOB = "from gfs.mapreduce import Job\n{}\njob = Job({})\n"


def test_a_worker_runs_each_job_with_its_own_modules(fs, on_worker):
    first = on_worker(a=JOB.format("import rates", "lambda: rates.RATE"), rates="RATE = 1")
    second = on_worker(b=JOB.format("def late():\n import rates\n return rates.RATE", "late"), rates="RATE = 2")
    third = on_worker(c=JOB.format("", "lambda: __import__('rates').RATE"))
    assert [sent.open(fs).job.map() for sent in (first, second, first)] == [1, 2, 1]
    with pytest.raises(ModuleNotFoundError):
        third.open(fs).job.map()


def test_the_module_of_any_function_is_sent(fs, on_worker):
    head = "import functools, operator, rates\ndef times(factor): return rates.RATE * factor"
    sent = on_worker(a=JOB.format(head, "operator.add, functools.partial(times, 2)"), rates="RATE = 3")
    assert sent.open(fs).job.reduce() == 6
    sent = on_worker(a=JOB.format(head, "functools.partial(times, 5)"), rates="RATE = 4")
    assert sent.open(fs).job.map() == 20


def test_a_failed_job_is_private_and_resumes_where_it_was_moved(fs):
    fs.write("/f", b"secret\n")
    with pytest.raises(JobError):
        Job(identity, output=lambda key, value: 1 / 0).run("/f", "/out", local=True)
    assert fs.stat("/out/.job").mode & 0o077 == 0
    fs.snapshot("/out", "/copy")
    Job(identity).run("/f", "/copy", local=True, resume=True)
    assert lines(fs, "/copy") == ["secret"] and fs.listdir("/out") == [".job"]


EDITS = ["def helper(): return {}\ndef run(): return [helper() for _ in 'a']",
         "def run(value={}): pass", "LIMIT = {{'a': {}}}\ndef run(): return LIMIT",
         "import re\nFIND = re.compile('{}')\ndef run(): return FIND",
         "import functools\nrun = functools.partial(max, {})",
         "def make(value): return lambda: value\nrun = make({})",
         "class Run:\n def __call__(self): return {}\nrun = Run()",
         "import functools\n@functools.cache\ndef helper(): return {}\ndef run(): return helper()",
         "from gfs.mapreduce import Fixed\nrun = Fixed({})"]


@pytest.mark.parametrize("source", EDITS)
def test_each_kind_of_edit_changes_the_digest(source):
    def digest(number, before=""):
        names = {"__name__": __name__}
        exec(before + source.format(number), names)
        return code_digest(names["run"])
    assert digest(1) == digest(1, "def other(): pass\n") != digest(2)


@pytest.mark.parametrize("pack", [bz2.compress, lzma.compress])
def test_every_stream_of_a_compressed_input_counts(fs, pack):
    fs.write("/padded", pack(b"one\ntw") + bytes(8) + pack(b"o\n" + b"x" * (5 << 20)) + bytes(4))
    assert Job(identity).run("/padded", "/out", local=True).records == 3
    assert lines(fs)[:2] == ["one", "two"]
    for name, rest in ("damaged", b"??" + pack(b"two\n")[2:]), ("cut", pack(b"two\n")[:-5]):
        fs.write(f"/{name}", pack(b"one\n") + rest)
        with pytest.raises(JobError, match=f"/{name}: damaged"):
            Job(identity).run(f"/{name}", f"/{name}.out", local=True)


def test_map_output_that_is_lost_in_its_middle_is_made_again(fs, monkeypatch):
    fs.write("/in", b"a\nb\n")
    pread, failures = RawFile.pread, [GfsError.__new__(GfsError)]

    def failing(file, size, offset):
        if "/map-" in file.name and offset == 0 and failures:
            raise failures.pop()
        return pread(file, size, offset)

    def mapped(path, line):
        seen.append(line)
        yield line, 1

    seen = []
    monkeypatch.setattr(RawFile, "pread", failing)
    Job(mapped, total_of_good).run("/in", "/out", local=True)
    assert lines(fs) == ["a\t1", "b\t1"] and len(seen) == 4
