"""The Python package over libgfs: files, errors, threads, signals, fork, records, administration."""

import array
import contextlib
import glob
import io
import multiprocessing
import os
import pickle
import random
import signal
import subprocess
import sys
import threading

import pytest

from cluster import MIB, PLAIN_LIB, random_bytes
from daemon import BUILD, ROOT
from waiting import SLOW, wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

ENV = dict(os.environ, BUILD=BUILD, PYTHONPATH=os.path.join(ROOT, "python"))


@pytest.fixture
def cluster(make_cluster):
    """A chunkserver that stalls for some seconds stays up, and gets new chunks."""
    return make_cluster(master_options=["--heartbeat-ms", "2000"])


@pytest.fixture
def fs(cluster):
    with gfs.connect(cluster.master.addr) as client:
        yield client


def test_what_is_made_keeps_to_the_umask(fs):
    before = os.umask(0o077)
    try:
        fs.mkdir("/d")
        with fs.open("/f", "w"), fs.atomic("/g"):
            pass
    finally:
        os.umask(before)
    assert [fs.stat(path).mode & 0o777 for path in ("/d", "/f", "/g")] == [0o700, 0o600, 0o600]


def test_files_are_as_pythons_own(fs, cluster):
    with fs.open("/text", "w", goal=2) as file:
        file.write("zwölf\nBoxkämpfer\n")
    assert fs.stat("/text").goal == 2
    assert list(fs.open("/text")) == ["zwölf\n", "Boxkämpfer\n"]
    with fs.open("/text", "a") as file:
        file.write("jagen\n")
    with fs.open("/text", "r+b") as file:
        file.seek(-3, io.SEEK_END)
        file.write(b"EN")
        file.seek(0)
        assert file.read() == "zwölf\nBoxkämpfer\njagEN\n".encode()
    assert cluster.get_bytes("/text") == "zwölf\nBoxkämpfer\njagEN\n".encode()
    with pytest.raises(FileExistsError):
        fs.open("/text", "x")
    with pytest.raises(io.UnsupportedOperation):
        fs.open("/text", "rb").write(b"no")
    for mode in ("", "rw", "rbt", "q"):
        with pytest.raises(ValueError):
            fs.open("/text", mode)


def test_large_data_goes_through_any_buffer(fs):
    data = random_bytes(5 * MIB + 7)
    fs.write("/data", memoryview(data))
    assert fs.read("/data") == data
    numbers = array.array("Q", bytes(2 * MIB))
    with fs.open_raw("/data") as file:
        assert file.preadinto(numbers, 3) == 2 * MIB
        assert numbers.tobytes() == data[3:3 + 2 * MIB]
        assert file.pread(100, 5 * MIB) == data[5 * MIB:]
        assert file.pread(100, 6 * MIB) == b""
        with pytest.raises(BufferError):
            file.preadinto(b"read-only", 0)
    assert fs.checksum("/data")[1] == len(data)


def test_many_places_are_read_in_one_call(fs, cluster):
    data = random_bytes(5 * MIB)
    fs.write("/data", data, chunk_size=MIB)
    chance = random.Random(2)
    offsets = [chance.randrange(len(data)) for _ in range(500)] + [3, 0, len(data) + 1]
    sizes = [chance.choice((0, 1, 100, 70_000)) for _ in range(500)] + [4 * MIB, len(data) + 9, 5]
    want = [data[at:at + size] for at, size in zip(offsets, sizes)]
    with fs.open_raw("/data") as file:
        assert file.pread_many(offsets, sizes) == want
        assert file.pread_many([], []) == []
        cluster.servers[1].kill()  # others have it, too
        assert file.pread_many(offsets, sizes) == want
    with gfs.connect(cluster.master.addr, timeout_ms=4000) as brief, brief.open_raw("/data") as file:
        for server in cluster.servers[::2]:
            server.kill()
        with pytest.raises(gfs.GfsError, match="no replica could be read"):
            file.pread_many(offsets, sizes)
    with fs.open_raw("/new", gfs.OpenFlags.WRITE | gfs.OpenFlags.CREATE) as file:
        with pytest.raises(io.UnsupportedOperation):
            file.pread_many([0], [1])


def test_an_atomic_file_appears_whole_or_not_at_all(fs):
    with fs.atomic("/a") as file:
        file.write(b"one")
        assert not fs.exists("/a")
    with pytest.raises(ZeroDivisionError):
        with fs.atomic("/a") as file:
            file.write(b"two")
            file.flush()
            1 / 0
    assert fs.read("/a") == b"one"
    with pytest.raises(FileExistsError):
        with fs.atomic("/a", "x") as file:
            file.write("two")
    forgotten = fs.open_raw("/b", gfs.OpenFlags.WRITE | gfs.OpenFlags.CREATE | gfs.OpenFlags.ATOMIC)
    forgotten.write(b"half")
    del forgotten
    assert fs.listdir("/") == ["a"]


def test_a_snapshot_does_not_disturb_what_is_being_written(fs, cluster):
    data = random_bytes(40 * MIB)
    new = gfs.OpenFlags.WRITE | gfs.OpenFlags.CREATE | gfs.OpenFlags.EXCLUSIVE
    with fs.open_raw("/f", new, chunk_size=MIB) as file:
        file.pwrite(data, 0)
        wait_until(lambda: cluster.chunk_total() >= 20, "chunks that no sync has told of yet")
        fs.snapshot("/f", "/s")
        file.sync()
    assert fs.read("/f") == data
    assert data.startswith(fs.read("/s"))


def test_errors_are_oserrors_with_one_line(fs):
    with pytest.raises(FileNotFoundError) as caught:
        fs.stat("/none")
    error = pickle.loads(pickle.dumps(caught.value))
    assert isinstance(error, gfs.GfsError) and error.name == "NOT_FOUND" and not error.may_pass
    assert error.strerror == "stat /none: no such file or directory"
    fs.mkdir("/d/e", parents=True)
    with pytest.raises(gfs.GfsError, match="not empty"):
        fs.rmdir("/d")
    with pytest.raises(IsADirectoryError):
        fs.open("/d", "rb")
    here, gone = fs.stat_many(["/d", "/none"])
    assert here.is_dir and isinstance(gone, FileNotFoundError)
    assert [type(made) for made in fs.create_many(["/f", "/d"])] == [type(None), gfs.ExistsError]
    with pytest.raises(ValueError):
        fs.stat("/a\0b")
    with pytest.raises(gfs.UnreachableError, match="is gfs-master running there"):
        gfs.connect("127.0.0.1:1", timeout_ms=100)


def test_a_file_that_failed_to_open_can_be_finalized(fs):
    """Python 3.13 prints whatever close raises in a finalizer."""
    with pytest.raises(FileNotFoundError) as caught:
        fs.open("/none", "rb")
    owners = [entry.locals.get("self") for entry in caught.traceback]
    next(owner for owner in owners if isinstance(owner, gfs.RawFile)).close()


@pytest.mark.usefixtures("no_credentials")
def test_names(fs):
    fs.mkdir("/tree/sub", parents=True)
    fs.write("/tree/one", b"1")
    fs.write(b"/tree/\xff", b"2")
    assert [entry.name.encode(errors="surrogateescape") for entry in fs.scandir("/tree")] == \
        [b"one", b"sub", b"\xff"]
    fs.snapshot("/tree", "/copy")
    with pytest.raises(FileExistsError):
        fs.rename("/tree/one", "/copy/one", replace=False)
    fs.rename("/tree/one", "/tree/sub/two", replace=False)
    assert [(top, len(dirs), len(files)) for top, dirs, files in fs.walk("/tree")] == \
        [("/tree", 1, 1), ("/tree/sub", 0, 1)]
    fs.truncate("/copy/one", 0)
    assert fs.read("/copy/one") == b"" and fs.read("/tree/sub/two") == b"1"
    fs.set_mtime("/copy/one", 5000)
    assert fs.stat("/copy/one").mtime_ms == 5000
    fs.chmod("/copy/one", 0o600)
    assert fs.stat("/copy/one").mode == 0o600
    fs.chown("/copy", gid=7, recursive=True)
    assert [(fs.stat(path).uid, fs.stat(path).gid) for path in ("/copy", "/copy/one")] == [
        (os.geteuid(), 7)] * 2
    fs.remove_tree("/tree")
    assert fs.listdir() == ["copy"]
    fs.create_many([f"/copy/{i:03}" for i in range(600)])
    assert len(fs.listdir("/copy")) == 603


def test_records_and_those_to_come(fs):
    offsets = fs.append("/events", [b"one", b"two" * 1000])
    assert len(offsets) == 2
    got = []
    enough = threading.Event()

    def follow():
        for record in fs.records("/events", follow=True):
            got.append(record.data)
            if len(got) == 3:
                break
        enough.set()
    thread = threading.Thread(target=follow)
    thread.start()
    wait_until(lambda: len(got) == 2, "the first two")
    fs.append("/events", b"three")
    wait_until(enough.is_set, "the third", 20)
    thread.join()
    assert sorted(got) == sorted([b"one", b"two" * 1000, b"three"])
    first = next(fs.records("/events"))
    assert [record.data for record in fs.records("/events", first.end)] == got[1:]
    fs.write("/plain", b"no records" * 10)
    with fs.open_raw("/plain", gfs.OpenFlags.WRITE) as file:
        file.append(b"later")
    with pytest.raises(gfs.BadRecordError) as bad:
        list(fs.records("/plain"))
    assert next(fs.records("/plain", bad.value.end)).data == b"later"


def test_a_log_that_is_emptied_is_followed_from_its_start(fs):
    fs.append("/events", [b"old", b"old"])
    records = fs.records("/events", follow=True)
    assert [next(records).data for _ in range(2)] == [b"old", b"old"]
    fs.truncate("/events", 0)
    for data in (b"one", b"two", b"six"):
        fs.append("/events", data)
    assert next(records).data == b"one"


def test_tail_tells_what_is_new(fs):
    fs.write("/log", b"old")
    news = fs.tail("/log", offset=1)
    assert next(news) == b"ld"
    with fs.open("/log", "ab") as file:
        file.write(b"new")
    assert next(news) == b"new"


def test_threads_share_a_file_and_one_closes_it(fs):
    data = random_bytes(MIB)
    fs.write("/shared", data)
    file = fs.open_raw("/shared")
    wrong, ended = [], []

    def read(seed):
        at = seed
        while True:
            try:
                if file.pread(1000, at) != data[at:at + 1000]:
                    wrong.append(at)
            except ValueError:  # closed
                ended.append(seed)
                return
            at = (at + 7919) % (MIB - 1000)
    threads = [threading.Thread(target=read, args=(seed,)) for seed in range(4)]
    for thread in threads:
        thread.start()
    for _ in range(50):
        assert file.pread(10, 0) == data[:10]
    file.close()
    for thread in threads:
        thread.join(20 * SLOW)
    assert not wrong and len(ended) == 4


def only_this_is_read_from(cluster, near):
    with gfs.connect(cluster.master.addr, near=f"10.9.8.7:1,{near}") as client:
        client.write("/f", random_bytes(8 * MIB), chunk_size=MIB)
        cluster.wait_replicas_ok("/f", 3)
        assert client.read("/f") == random_bytes(8 * MIB)
        wait_until(lambda: any(server.read_us for server in client.servers() if server.addr == near),
                   "the near server tells of reads")
        read = [server.addr for server in client.servers() if server.read_us]
    return read == [near]


def test_near_servers_are_read_from(make_cluster):
    """Another one only for a read that is late, as some are on a busy machine."""
    clusters = (make_cluster() for _ in range(3))
    assert any(only_this_is_read_from(cluster, cluster.servers[1].addr) for cluster in clusters)


class Interrupted(Exception):
    pass


def test_a_signal_interrupts_a_call(fs, cluster):
    fs.write("/f", random_bytes(MIB))
    file = fs.open_raw("/f")
    hanging = fs.open_raw("/g", gfs.OpenFlags.WRITE | gfs.OpenFlags.CREATE)

    def handler(signo, frame):
        raise Interrupted
    old = signal.signal(signal.SIGUSR1, handler)
    for server in cluster.servers:
        server.signal(signal.SIGSTOP)
    try:
        for call in (lambda: file.pread(MIB, 0), lambda: hanging.write(b"x") and hanging.sync()):
            timer = threading.Timer(0.3, os.kill, (os.getpid(), signal.SIGUSR1))
            timer.start()
            try:
                with pytest.raises(Interrupted):
                    call()
            finally:
                timer.cancel()
                timer.join()
        assert fs.stat("/f").size_bytes == MIB  # the connection goes on
        with pytest.raises(Interrupted):
            file.pread(1, 0)
        with pytest.raises(Interrupted):  # nobody knows what of it is there
            hanging.close()
    finally:
        for server in cluster.servers:
            server.signal(signal.SIGCONT)
        signal.signal(signal.SIGUSR1, old)
    file.close()
    assert fs.open_raw("/f").pread(5, 0) == random_bytes(MIB)[:5]


def size_of(client, path):
    return client.stat(path).size_bytes


def test_after_fork_an_error_and_not_a_hang(fs, cluster):
    fs.write("/f", b"12345")
    ours, theirs = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            fs.stat("/f")
        except RuntimeError as error:
            with gfs.connect(cluster.master.addr) as mine:
                os.write(theirs, f"{mine.stat('/f').size_bytes} {error}".encode())
        finally:
            os._exit(0)
    os.close(theirs)
    with os.fdopen(ours) as said:
        text = said.read()
    os.waitpid(child, 0)
    assert text.startswith("5 ") and "before fork()" in text
    assert fs.read("/f") == b"12345"


def test_clients_travel_to_other_processes(fs):
    fs.write("/f", b"12345")
    with multiprocessing.get_context("fork").Pool(2) as pool:
        assert pool.starmap(size_of, [(fs, "/f")] * 4) == [5] * 4


def test_administration(fs, cluster):
    fs.mkdir("/q")
    fs.set_policy("/q", goal=2, quota_files=5, label="ssd", force=True)
    policy = fs.policy("/q")
    assert {value.key: value.word or value.value for value in policy.values}.items() >= \
        {"goal": 2, "label": "ssd"}.items()
    fs.set_policy("/q", label=None)
    assert [(quota.key, quota.limit) for quota in policy.quotas] == [("quota_files", 5)]
    fs.write("/q/f", b"data")
    fs.unlink("/q/f")
    assert [entry.path for entry in fs.trash()] == ["/q/f"]
    fs.undelete("/q/f")
    assert fs.stats().hedges == 0  # any read may be late, and get one
    assert fs.read("/q/f") == b"data"
    fs.unlink_now("/q/f")
    assert fs.purge("/").entries == 0
    addr = cluster.servers[0].addr
    assert fs.maintenance(addr, 60_000).addr == addr
    assert {server.addr: server.duty for server in fs.servers()}[addr] == gfs.ServerDuty.MAINTENANCE
    fs.end_maintenance(addr)
    fs.write("/f", random_bytes(MIB))
    assert fs.why("/f").kind == "file" and fs.whatif([addr]).chunks == 1
    assert fs.scrub_file("/f")[1] == 0 and fs.scrub_server(addr).chunks >= 0
    assert fs.masters()[0].role == "leader" and fs.statfs().servers_up == 3
    stats = {request.name: request for request in fs.stats().requests}
    pushed = stats["PUSH"]
    assert pushed.sent_bytes >= MIB if pushed.failed else pushed.sent_bytes == MIB
    assert pushed.count == sum(pushed.took) and pushed.took_us > 0
    assert stats["LOOKUP"].failed == 2  # each write has looked for a file that it would replace
    fs.trace_begin()
    fs.write("/traced", b"data")
    trace = fs.trace_end()
    assert trace.id and {("WRITE", 0), ("APPLY", 1)} <= {(span.name, span.depth) for span in trace.spans}
    with pytest.raises(gfs.NotFoundError):
        fs.trace_end()
    assert fs.set_option("collect_delay_s", "7").value == "7"
    assert {option.name: option.value for option in fs.master_options()}["collect_delay_s"] == "7"
    assert b"".join(fs.backup()) and list(fs.events()) and fs.top().ops
    assert list(fs.fsck("/f")) == [] and fs.repair_status().classes
    wait_until(lambda: fs.rebuild().told > 0, "the namespace is told")


# ---- the library ------------------------------------------------------------------------------------
def import_error(**env):
    done = subprocess.run([sys.executable, "-B", "-c", "import gfs"], env={**ENV, **env},
                          capture_output=True, text=True)
    assert done.returncode == 1
    return done.stderr.splitlines()[-1]


def test_a_library_that_is_missing_or_does_not_fit(folder):
    assert "Install it" in import_error(GFS_LIBRARY=os.path.join(folder, "none.so"))
    source, other = os.path.join(folder, "other.c"), os.path.join(folder, "other.so")
    with open(source, "w") as file:
        file.write('const char *gfs_version(void) { return "0.0.10"; }\n')
    subprocess.run(["gcc", "-shared", "-fPIC", "-o", other, source], check=True)
    said = import_error(GFS_LIBRARY=other)
    assert "0.0.10" in said and gfs.__version__ in said
    with open(source, "w") as file:
        file.write(f'const char *gfs_version(void) {{ return "{gfs.__version__}"; }}\n')
    subprocess.run(["gcc", "-shared", "-fPIC", "-o", other, source], check=True)
    assert f"{other} is an older build" in import_error(GFS_LIBRARY=other)


def test_a_newer_library_is_accepted(folder):
    newer, lib = os.path.join(folder, "newer.so"), os.path.abspath(PLAIN_LIB)
    subprocess.run(["gcc", "-shared", "-fPIC", "-o", newer, "-xc", "-", f"-L{lib}",
                    f"-Wl,-rpath,{lib},--no-as-needed", "-lgfs"], check=True, text=True,
                   input='const char *gfs_version(void) { return "0.100.0"; }')
    program = "import gfs; assert gfs._library.lib.gfs_version() == b'0.100.0'"
    subprocess.run([sys.executable, "-B", "-c", program], check=True,
                   env=dict(os.environ, GFS_LIBRARY=newer, PYTHONPATH=os.path.join(ROOT, "python")))


def test_pip_installs_it_without_a_network(folder, cluster):
    venv = os.path.join(folder, "venv")
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", venv], check=True)
    pip = max(glob.glob("/usr/share/python-wheels/pip-*.whl")) + "/pip"  # what venv would install
    env = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    env |= {"PIP_INDEX_URL": "http://127.0.0.1:1/", "PIP_DISABLE_PIP_VERSION_CHECK": "1"}
    env.pop("GFS_LIBRARY", None)
    library = os.path.join(PLAIN_LIB, "libgfs.so")  # tools/fresh_install.sh lets pip compile it
    subprocess.run([f"{venv}/bin/python", pip, "install", "-q", f"--config-settings=library={library}",
                    os.path.join(ROOT, "python")], check=True, env=env)
    out = subprocess.run([f"{venv}/bin/python", "-c", "import gfs; print(gfs._library.lib._name); "
                          f"print(gfs.connect('{cluster.master.addr}').listdir())"],
                         env=env, cwd=folder, check=True, capture_output=True, text=True).stdout
    assert out.startswith(venv) and out.endswith("[]\n")
    points = subprocess.run([f"{venv}/bin/python", "-c", "import importlib.metadata as m; "
                             "print(m.entry_points(group='fsspec.specs')['gfs'].value)"],
                            check=True, capture_output=True, text=True, env=env).stdout
    assert points == "gfs.fsspec:GFSFileSystem\n"


@pytest.mark.parametrize("end", ["", "1 / 0", "import sys; sys.exit(3)",
                                 "import logging; logging.basicConfig(stream=file)",
                                 "from threading import *; Thread(target=lambda: Event().wait(), daemon=1).start()"])
def test_a_file_open_at_the_end_of_the_program(fs, cluster, end):
    program = f"import gfs\nfile = gfs.connect('{cluster.master.addr}').open('/x', 'w')\nfile.write('hi')\n"
    subprocess.run([sys.executable, "-B", "-c", program + end], env=ENV, timeout=30 * SLOW,
                   stderr=subprocess.DEVNULL)
    assert fs.read("/x") == b"hi"


def test_after_fork_a_file_that_a_thread_was_reading(fs, cluster):
    fs.write("/f", random_bytes(MIB))
    file = fs.open_raw("/f")
    writing = fs.open("/g", "wb")
    writing.write(b"ours")
    for server in cluster.servers:
        server.signal(signal.SIGSTOP)
    reader = threading.Thread(target=file.read, args=(MIB,))
    try:
        reader.start()
        wait_until(file._lock.locked, "the thread is inside")
        child = os.fork()
        if child == 0:
            signal.alarm(int(20 * SLOW))
            refused = 0
            try:
                for call in (lambda: file.read(1), lambda: file.seek(0), writing.close):
                    with contextlib.suppress(RuntimeError):
                        call()
                        break
                    refused += 1
                file.close()
            finally:
                os._exit(refused)
        assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 3
    finally:
        for server in cluster.servers:
            server.signal(signal.SIGCONT)
    reader.join()
    writing.close()
    assert fs.read("/g") == b"ours"


def test_truncate_an_open_file(fs):
    with fs.open("/f", "w+b") as file:
        file.write(b"0123456789")
        assert file.truncate(4) == 4
        file.seek(0)
        assert file.read() == b"0123"
        fs.rename("/f", "/g")
        fs.write("/f", b"another")
        with pytest.raises(io.UnsupportedOperation):
            file.truncate(0)
    assert fs.read("/f") == b"another" and fs.read("/g") == b"0123"


def test_unknown_options_are_refused():
    with pytest.raises(TypeError, match="no option 'nonsense'"):
        gfs.connect(nonsense="x")


def test_numpy_takes_open_files(fs):
    numpy = pytest.importorskip("numpy")
    data = numpy.arange(100_000)
    with fs.open("/a.npy", "wb") as file:
        numpy.save(file, data)
    with fs.atomic("/b.npy") as file:
        numpy.save(file, data)
    with fs.open("/a.npy", "rb") as file:
        assert numpy.array_equal(numpy.load(file), data)
    assert fs.read("/a.npy") == fs.read("/b.npy") == fs.open("/a.npy", "rb").read()
    assert b"".join(line for line in fs.open("/a.npy", "rb")) == fs.read("/a.npy")


@pytest.mark.parametrize("read", [lambda file: file.read(MIB), lambda file: file.pread(MIB, 0),
                                  lambda file: b"".join(file.pread_many([0, 5000], [1000, 1000]))])
def test_what_another_client_cut_off_does_not_read_as_zeros(fs, read):
    fs.write("/f", b"A" * 2 * MIB)
    with fs.open_raw("/f") as file:
        fs.truncate("/f", 100)
        assert set(read(file)) == set(b"A")


def test_threads_read_records_through_one_file(fs):
    fs.append("/log", [bytes([i]) * (i * 395_950 % 1_500_000 + 1) for i in range(12)] + [b"z" * 1000] * 500)
    program = """if True:
        import concurrent.futures, sys, gfs
        file = gfs.connect(sys.argv[1]).open_raw("/log")
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            assert len(set(pool.map(lambda _: hash(tuple(one.data for one in file.records())), range(12)))) == 1"""
    subprocess.run([sys.executable, "-B", "-c", program, fs.master], env=ENV, timeout=60 * SLOW, check=True)


def test_a_record_after_plain_bytes_can_be_read(fs):
    fs.write("/text", b"plain\n")
    (offset,) = fs.append("/text", b"more")
    with pytest.raises(gfs.BadRecordError) as bad:
        list(fs.records("/text"))
    assert bad.value.end == offset
    assert [record.data for record in fs.records("/text", offset)] == [b"more"]
    assert fs.read("/text").startswith(b"plain\n")


def test_mode_a_always_writes_at_the_end(fs):
    def log(client, name):
        with client.open("/log", "ab", buffering=0) as file:
            opened.wait()
            for number in range(20):
                file.write(b"%s%d\n" % (name, number))
    opened = threading.Barrier(3)
    with gfs.connect(fs.master) as other:
        threads = [threading.Thread(target=log, args=args) for args in ((fs, b"a"), (fs, b"b"), (other, b"c"))]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    before = fs.read("/log")
    assert sorted(before.split()) == sorted(b"%c%d" % (name, number) for name in b"abc" for number in range(20))
    with fs.open("/log", "a+b") as file:
        file.seek(0)
        file.write(b"last")
        file.flush()
        assert file.tell() == len(before) + 4
    assert fs.read("/log") == before + b"last"


def test_a_replacement_keeps_the_permissions(fs):
    fs.write("/private", b"old", permissions=0o600)
    fs.write("/group", b"old", permissions=0o640)
    fs.chown("/group", gid=4242)
    fs.write("/acl", b"old")
    fs.change_acl("/acl", gfs.AclEntry(kind=2, id=4242, rights=0, is_default=False))
    fs.symlink("private", "/link")
    acl = fs.acl("/acl")
    for path, mode in (("/private", 0o600), ("/group", 0o600), ("/acl", 0o644), ("/link", 0o644)):
        fs.write(path, b"new")
        assert fs.stat(path).mode & 0o777 == mode, path
    assert fs.acl("/acl") == acl


def test_line_buffering_and_a_wait_of_no_time(fs):
    with fs.open("/f", "w", buffering=1) as file:
        file.write("line\n")
        file.buffer.raw.sync()
        assert fs.read("/f") == b"line\n"
        with pytest.raises(TimeoutError, match="within 0 ms"):
            file.buffer.raw.wait(5, 0)
