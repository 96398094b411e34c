"""The lesson once more, in Python: one word count by four ways, and by dask on local files.

    bench/mapreduce.py [--size 100] [--out docs/img] [words] [client] [faults]

`words` (root): a master, three chunkservers and a client have a network namespace each, so that what goes
over the network can be counted. One process, threads and processes count on the client; workers of MapReduce
run beside the chunkservers. `client` is what the Python client reads and writes next to gfs-bench, in turn.
`faults` is the MapReduce paper in small: rates of a grep, and of a sort while a worker is slow or dies.
"""

import argparse
import concurrent.futures
import dataclasses
import json
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from collections import Counter

import psutil

ROOT = pathlib.Path(__file__).resolve().parent.parent
BUILD = (ROOT / os.environ.get("BUILD", "build")).resolve()
sys.path[:0] = [str(ROOT / "python"), str(ROOT / "python" / "examples"), str(ROOT / "tools"),
                str(ROOT / "tests" / "soak")]

import gfs  # noqa: E402
import grep  # noqa: E402
import mapreduce_plot  # noqa: E402
import wordcount  # noqa: E402
from gfs.fsspec import GFSFileSystem  # noqa: E402
from gfs.mapreduce import inputs  # noqa: E402
import terasort  # noqa: E402
from mapreduce_demo import Crew, Demo, documents, end_in_order  # noqa: E402
from net import Net  # noqa: E402

WORKERS = 3
CHUNK_BYTES = 16 << 20
CALL_BYTES = 8 << 20
SORT_RECORDS = 1_000_000
SORT_CHUNK_BYTES = 4 << 20
SORT_REDUCERS = 12
GREP_COPIES = 10  # of these records
SAMPLE_S = 0.5
# Workers that start quickly, and are waited for on a busy machine.
DASK = {"DASK_LOGGING__DISTRIBUTED": "error", "DASK_DISTRIBUTED__WORKER__MULTIPROCESSING_METHOD": "fork",
        "DASK_DISTRIBUTED__COMM__TIMEOUTS__CONNECT": "120s"}
NAMES = {"sequential": "one process", "threads": f"{WORKERS} threads", "processes": f"{WORKERS} processes",
         "dask": f"dask, {WORKERS} workers, a local file", "mapreduce": f"MapReduce, {WORKERS} workers"}


# ---- ways to count ----------------------------------------------------------------------------------
def count_lines(batches):
    counts = Counter()
    for path, batch in batches:
        for line in batch:
            for word, one in wordcount.words(path, line):
                counts[word] += one
    return counts


def count_part(part):
    """Of a part of the input, read from the cluster."""
    with gfs.connect() as client:
        return count_lines(inputs.records(client, part, inputs.Lines()))


def count_local(path, begin, end):
    """Of a part of a local file."""
    class File:
        name = path

        def __init__(self, file):
            self.pread = lambda size, offset: os.pread(file.fileno(), size, offset)
    with open(path, "rb") as file:
        return count_lines((path, batch) for batch in inputs.Lines().batches(File(file), begin, end))


def added(counts):
    total = Counter()
    for one in counts:
        total.update(one)
    return total


def by_mapreduce():
    """With a worker on each host that has a chunkserver."""
    import distributed
    crew = Crew(pathlib.Path(os.environ["TMPDIR"]), os.environ, os.environ["BENCH_HOST"])
    try:
        for prefix in json.loads(os.environ["BENCH_SERVERS"]):
            crew.add_worker(prefix=prefix)
        with distributed.Client(crew.scheduler) as client:
            client.wait_for_workers(WORKERS)
        report = wordcount.job.run("/texts", f"/out-{os.getpid()}", scheduler=crew.scheduler)
    finally:
        crew.stop()
    return {"seconds": report.map_s + report.reduce_s, "near": report.near_bytes / report.input_bytes}


def by_dask(local):
    """From a local file to a local file."""
    import distributed
    cluster = distributed.LocalCluster(n_workers=WORKERS, threads_per_worker=1, host="127.0.0.1",
                                       dashboard_address="127.0.0.1:0", memory_limit=0)
    with cluster, distributed.Client(cluster) as client:
        client.wait_for_workers(WORKERS)
        began = time.monotonic()
        size = os.path.getsize(local)
        begins = range(0, size, CHUNK_BYTES)
        total = added(client.gather(client.map(count_local, [local] * len(begins), begins,
                                               [min(at + CHUNK_BYTES, size) for at in begins])))
        with open(f"{local}.counts", "wb") as file:
            file.writelines(wordcount.line(*pair) for pair in total.items())
        return {"seconds": time.monotonic() - began}


def by_one_machine(name):
    """From the cluster to the cluster."""
    began = time.monotonic()
    with gfs.connect() as client:
        parts = inputs.cut(client, ["/texts"])
    if name == "sequential":
        total = added(map(count_part, parts))
    else:
        pool = concurrent.futures.ThreadPoolExecutor if name == "threads" else \
            concurrent.futures.ProcessPoolExecutor
        with pool(WORKERS) as workers:
            total = added(workers.map(count_part, parts))
    with gfs.connect() as client, client.atomic(f"/out-{os.getpid()}") as file:
        file.writelines(wordcount.line(*pair) for pair in total.items())
    return {"seconds": time.monotonic() - began}


def store(local):
    with gfs.connect() as client:
        while sum(server.up for server in client.servers()) < WORKERS:
            time.sleep(0.1)
        client.mkdir("/texts")
        with client.atomic("/texts/0", chunk_size=CHUNK_BYTES) as target, open(local, "rb") as file:
            shutil.copyfileobj(file, target, 1 << 20)
    return {}


def way(name, local):
    """Counts by one way; the seconds are without the start of workers."""
    if name == "store":
        return store(local)
    if name == "mapreduce":
        return by_mapreduce()
    return by_dask(local) if name == "dask" else by_one_machine(name)


def watched(argv, env):
    """Runs it; returns what it printed, its CPU time and the most memory that it and its children had."""
    before = os.times()
    process = subprocess.Popen(argv, env=env, stdout=subprocess.PIPE, text=True)
    most = 0

    def look():
        nonlocal most
        while process.poll() is None:
            try:
                family = psutil.Process(process.pid)
                most = max(most, sum(one.memory_info().rss for one in
                                     [family, *family.children(recursive=True)]))
            except psutil.NoSuchProcess:
                pass
            time.sleep(0.1)
    watcher = threading.Thread(target=look)
    watcher.start()
    out = process.communicate()[0]
    watcher.join()
    if process.returncode:
        sys.exit(f"{argv}: exit status {process.returncode}")
    after = os.times()
    cpu = after.children_user + after.children_system - before.children_user - before.children_system
    return json.loads(out.splitlines()[-1]), cpu, most


# ---- the client beside gfs-bench --------------------------------------------------------------------
def bench(env, kind, size):
    done = subprocess.run([BUILD / "bin" / "gfs-bench", kind, "--clients", "1", "--rounds", "1", "--size",
                           f"{size}M", "--master", env["GFS_MASTER"], "--json"], env=env, check=True,
                          capture_output=True, text=True)
    return json.loads(done.stdout)["mb_per_s"]


def write_speed(opens, size, block):
    """MB/s of the second of two new files, until it is durable: gfs-bench warms up as well."""
    for path in "01":
        began = time.monotonic()
        with opens(path) as file:
            for _ in range(size):
                file.write(block)
    return (size << 20) / 1e6 / (time.monotonic() - began)


def read_speed(opened, size, target):
    """MB/s of the last of four times: gfs-bench warms up as well."""
    with opened as file:
        for _ in range(4):
            file.seek(0)
            began = time.monotonic()
            while file.readinto(target):
                pass
    return (size << 20) / 1e6 / (time.monotonic() - began)


def client_ratios(env, size=96, rounds=5):
    """Speeds of the Python client and of gfs:// over gfs-bench's, in turn, and ranges a second."""
    fs, url = gfs.connect(env["GFS_MASTER"]), GFSFileSystem(env["GFS_MASTER"])
    block, target = os.urandom(1 << 20), bytearray(CALL_BYTES)
    new = gfs.OpenFlags.WRITE | gfs.OpenFlags.CREATE | gfs.OpenFlags.EXCLUSIVE
    ratios = {name: [] for name in ("client_write", "fsspec_write", "client_read", "fsspec_read")}
    for _ in range(rounds):
        # What one has written the servers' disks are still busy with when the next one writes: so
        # each has gfs-bench before it and behind it.
        plain = [bench(env, "write", size)]
        client = write_speed(lambda path: fs.open_raw("/client" + path, new), size, block)
        plain.append(bench(env, "write", size))
        opened = write_speed(lambda path: url.open("/fsspec" + path, "xb"), size, block)
        plain.append(bench(env, "write", size))
        ratios["client_write"].append(client / statistics.mean(plain[:2]))
        ratios["fsspec_write"].append(opened / statistics.mean(plain[1:]))
        plain = bench(env, "read", size)
        ratios["client_read"].append(read_speed(fs.open_raw("/client1"), size, target) / plain)
        ratios["fsspec_read"].append(read_speed(url.open("/fsspec1"), size, target) / plain)
        for path in ("/client0", "/client1", "/fsspec0", "/fsspec1"):
            fs.unlink_now(path)
    fs.write("/ranges", block * size)
    places = [at * 7919 * 4096 % ((size << 20) - 4096) for at in range(20_000)]
    began = time.monotonic()
    url.cat_ranges(["/ranges"] * len(places), places, [at + 4096 for at in places])
    return {"gfs_bench_is_1": {name: {"median": round(statistics.median(each), 2),
                                      "all": [round(one, 2) for one in each]} for name, each in ratios.items()},
            "ranges_per_s": round(len(places) / (time.monotonic() - began))}


# ---- jobs while workers fail ------------------------------------------------------------------------
def worker_of(nanny):
    """The process that computes: the largest child."""
    return max(psutil.Process(nanny.pid).children(), key=lambda child: child.memory_info().rss)


def slow_down(worker, over):
    """It runs a tenth of the time."""
    while not over.wait(0.01):
        worker.suspend()
        over.wait(0.09)
        worker.resume()


class Rates(threading.Thread):
    """Samples what the chunkservers have sent to readers and written, all replicas."""

    def __init__(self, cluster):
        super().__init__()
        outputs = [pathlib.Path(f"/proc/{int(pid.read_text())}/fd/1")
                   for pid in cluster.glob("chunkserver*.pid")]
        self.urls = [f"http://{re.search('http on (.*)', out.read_text())[1]}/metrics" for out in outputs]
        self.totals = []
        self.over = threading.Event()

    def run(self):
        while not self.over.wait(SAMPLE_S):
            sums = Counter()
            for url in self.urls:
                with urllib.request.urlopen(url) as reply:
                    for name, value in re.findall(r"^(\w+)\S* (\S+)$", reply.read().decode(), re.MULTILINE):
                        sums[name] += float(value)
            self.totals.append((time.monotonic(), sums["gfs_sent_bytes_total"],
                                sums["gfs_chunkserver_written_bytes_total"]))

    def samples(self, began):
        """[(second, MB/s read, MB/s written)]"""
        made = []
        for (then, *before), (now, *after) in zip(self.totals, self.totals[1:]):
            if now > began:
                speeds = (round((new - old) / 1e6 / (now - then), 1) for old, new in zip(before, after))
                made.append((round(now - began, 2), *speeds))
        return made


def rated(demo, job, source, output, **options):
    """Runs a job; returns its report's figures and its rates."""
    began = []
    rates = Rates(demo.folder / "cluster")
    rates.start()
    try:
        report = job.run(source, output, master=demo.env["GFS_MASTER"], scheduler=demo.crew.scheduler,
                         say=lambda text: began.append(time.monotonic()), **options)
    finally:
        rates.over.set()
        rates.join()
    return {"end": round(report.map_s + report.reduce_s, 1), "maps_end": round(report.map_s, 1),
            "task_s": round(report.map_s * WORKERS / report.maps, 2), "backups": report.backups,
            "lost": report.lost, "near": round(report.near_bytes / report.input_bytes, 3),
            "samples": rates.samples(began[1])}  # the second thing said is where its page is


def slowed(demo, job, output, **options):
    """The job while one worker runs a tenth of the time."""
    over = threading.Event()
    slow = threading.Thread(target=slow_down, args=(worker_of(demo.crew.processes[-1]), over))
    slow.start()
    try:
        return rated(demo, job, "/records", output, **options)
    finally:
        over.set()
        slow.join()


def paper(args, folder):
    """The MapReduce paper's grep, and its sort: as it is, with a slow worker, with one killed."""
    demo = Demo(folder)
    (folder / "cluster").mkdir(exist_ok=True)
    (folder / "cluster" / "chunkserver.conf").write_text("http = 127.0.0.1:0\n")
    sort = dataclasses.replace(terasort.job, reducers=SORT_REDUCERS)
    grep.PATTERN = re.compile(b"^AZ[A-M]")
    try:
        demo.start()
        demo.fs.mkdir("/records")
        demo.fs.mkdir("/many")
        with demo.fs.atomic("/records/0", chunk_size=SORT_CHUNK_BYTES) as file:
            file.writelines(terasort.make(args.records))
        for i in range(GREP_COPIES):
            demo.fs.snapshot("/records/0", f"/many/{i}")
        rated(demo, sort, "/records", "/warm")
        greps = {"grep": rated(demo, grep.job, "/many", "/found")}
        sorts = {"normal": rated(demo, sort, "/records", "/normal"),
                 "one worker slowed to a tenth": slowed(demo, sort, "/slow"),
                 "the same without backup tasks": slowed(demo, sort, "/no-backups", backups=False)}
        killer = threading.Timer(sorts["normal"]["end"] / 3, worker_of(demo.crew.processes[-1]).kill)
        killer.start()
        sorts["one worker killed"] = rated(demo, sort, "/records", "/killed")
    finally:
        demo.stop()
    if args.out:
        size = args.records // 10_000
        (args.out / "mapreduce-grep.svg").write_text(mapreduce_plot.rates(
            f"Grep over {size * GREP_COPIES} MB, {WORKERS} workers", greps))
        (args.out / "mapreduce-sort.svg").write_text(mapreduce_plot.rates(
            f"Sort of {size} MB, {WORKERS} workers", sorts))
    return {name: {key: value for key, value in run.items() if key != "samples"}
            for name, run in (greps | sorts).items()}


# ---- the whole --------------------------------------------------------------------------------------
class Lab:
    """A master, chunkservers and a client, each on a host of its own."""

    def __init__(self, folder):
        self.folder = folder
        self.daemons = []
        self.net = Net()
        master = self.net.add_host("master")
        self.master = f"{master.ip}:7400"
        self._begin(master, "gfs-master", "--listen", self.master)
        self.servers = [self.net.add_host(f"server{i}") for i in range(WORKERS)]
        for host in self.servers:
            self._begin(host, "gfs-chunkserver", "--listen", f"{host.ip}:7401", "--master", self.master)
        self.client = self.net.add_host("client")

    def _begin(self, host, program, *args):
        with open(self.folder / f"{host.name}.log", "w") as log:
            self.daemons.append(subprocess.Popen(
                host.wrap([BUILD / "bin" / program, "--data", self.folder / host.name, "--insecure", *args]),
                stdout=subprocess.DEVNULL, stderr=log))

    def run(self, name, local):
        """One way to count: what `way` tells, CPU time, memory, and bytes that left a host."""
        env = dict(os.environ, GFS_MASTER=self.master, TMPDIR=str(self.folder), BUILD=str(BUILD),
                   PYTHONPATH=":".join(sys.path[:3]), BENCH_HOST=self.client.ip,
                   BENCH_SERVERS=json.dumps([host.wrap([]) for host in self.servers]), **DASK)
        before = self._sent_bytes()
        told, cpu, memory = watched(self.client.wrap([sys.executable, "-B", __file__, "--way", name,
                                                      str(local)]), env)
        return {**told, "cpu_s": round(cpu, 1), "memory_mb": round(memory / 1e6),
                "network_mb": round((self._sent_bytes() - before) / 1e6)}

    def _sent_bytes(self):
        return sum(host.sent_bytes() for host in self.net.hosts)

    def close(self):
        for daemon in reversed(self.daemons):
            daemon.terminate()
            daemon.wait()
        self.net.close()


def median(rounds):
    """Of each figure of one way."""
    return {key: round(statistics.median(one[key] for one in rounds), 2) for key in rounds[0]}


def count_words(args, folder):
    local = folder / "text"
    with open(local, "wb") as file:
        for _, data in documents():
            file.write(data + b"\n")
            if file.tell() > args.size * 1_000_000:
                break
    ways = {name: [] for name in args.ways.split(",")}
    lab = Lab(folder)
    try:
        lab.run("store", local)
        for _ in range(args.rounds):
            for name, rounds in ways.items():
                rounds.append(lab.run(name, local))
                print(f"{NAMES[name]}: {rounds[-1]}", file=sys.stderr, flush=True)
    finally:
        lab.close()
    ways = {name: median(rounds) for name, rounds in ways.items()}
    if args.out:
        (args.out / "mapreduce-words.svg").write_text(mapreduce_plot.bars(
            f"The words of {args.size} MB, counted", {NAMES[name]: one for name, one in ways.items()}))
    return ways


def client_beside_bench(folder):
    env = dict(os.environ, CLUSTER_DIR=str(folder / "cluster"), QUIET="1", BUILD=str(BUILD), TMPDIR=str(folder))
    subprocess.run([ROOT / "tools" / "cluster.sh", "start"], env=env, check=True)
    try:
        env["GFS_MASTER"] = (folder / "cluster" / "master.addr").read_text().strip()
        return client_ratios(env)
    finally:
        subprocess.run([ROOT / "tools" / "cluster.sh", "stop"], env=env, check=False)


def measure(args, folder):
    parts = {"words": lambda at: count_words(args, at), "client": client_beside_bench,
             "faults": lambda at: paper(args, at)}
    result = {}
    for name in args.what:
        (folder / name).mkdir()
        result[name] = parts[name](folder / name)
    return result


def main():
    parser = argparse.ArgumentParser(description=re.split(r"\n\n", __doc__)[0])
    parser.add_argument("what", nargs="*", metavar="words|client|faults", help="without any: all")
    parser.add_argument("--size", type=int, default=100, help="MB of text (%(default)s)")
    parser.add_argument("--ways", default=",".join(NAMES), help="only these ways to count words")
    parser.add_argument("--rounds", type=int, default=1, help="of counting, all ways in turn; tells medians")
    parser.add_argument("--records", type=int, default=SORT_RECORDS, help="to sort (%(default)s)")
    parser.add_argument("--out", type=pathlib.Path, help="write the plots there")
    parser.add_argument("--way", nargs=2, help=argparse.SUPPRESS)
    args = parser.parse_args()
    args.what = args.what or ["words", "client", "faults"]
    if args.way:
        print(json.dumps(way(*args.way)))
        return
    end_in_order()
    folder = pathlib.Path(tempfile.mkdtemp(prefix="mapreduce-bench-", dir=BUILD))
    try:
        print(json.dumps(measure(args, folder), indent=2))
    finally:
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
