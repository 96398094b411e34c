"""Fixtures: a folder, clusters and a deadline for each test. Nothing survives a test."""

import ctypes
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time

import pytest

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import wire  # noqa: E402
from authority import OPENSSL_CONF, Authority, credentials, drop_credentials  # noqa: E402
from cluster import MASTER_OPTIONS, PLAIN_BIN, PLAIN_LIB, SERVER_OPTIONS, Cluster  # noqa: E402
from coding import coded  # noqa: E402, F401
from daemon import BUILD, Daemon  # noqa: E402
from gateways import bucket, make_site, s3, site  # noqa: E402, F401
from masters import GROUP_OPTIONS  # noqa: E402
from mounts import make_mount, mount, other_mount  # noqa: E402, F401
from waiting import SLOW, TimedOut, folders, starved_s  # noqa: E402

# A shell's background jobs ignore SIGINT and so would all that we start; what is handled here, the
# programs under test get with its default action.
signal.signal(signal.SIGINT, signal.default_int_handler)

# Whoever runs the tests may have a credential, for a cluster of his own.
os.environ["GFS_CREDENTIAL"] = os.environ["GFS_NAMES"] = ""
os.environ["OPENSSL_CONF"] = OPENSSL_CONF
# With this set, pytest diffs unequal values in full, which takes a quarter of an hour for 4 MiB.
os.environ.pop("CI", None)
# The servers of most tests stand for other machines.
os.environ.setdefault("GFS_ALWAYS_TLS", "1")

if PLAIN_BIN:
    os.environ["GFS_LIBRARY"] = os.path.join(PLAIN_LIB, "libgfs.so.0")

# Tests expect the modes that this gives. An ordinary user of Debian 13 has 002.
os.umask(0o022)

TEST_TIMEOUT_S = 400
CLONE_NEWNS, MNT_DETACH = 0x20000, 2

# A busy machine can stall any daemon. A silent chunkserver stays in use for six seconds, and a leader
# for one. A killed chunkserver is still noticed at once, because its connections close.
MASTER_OPTIONS += ["--dead-missed", "30"]
GROUP_OPTIONS += ["--election-ms", "1000"]
SERVER_OPTIONS[:0] = ["--peer-silence-ms", "6000"]


# What `make` builds and tests use: bin/ and lib/ below BUILD.
NEEDED = ("bin/gfs-master", "bin/gfs-chunkserver", "bin/gfsctl", "bin/gfs-bench",
          "lib/libgfs.a", "lib/libgfs.so", "lib/pkgconfig/gfs.pc")


def pytest_sessionstart(session):
    missing = [name for name in NEEDED if not os.path.exists(os.path.join(BUILD, name))]
    if missing:
        raise pytest.UsageError(f"not built in {BUILD}: {', '.join(missing)}; run make first")


def hide_mounts():
    """A mount namespace that another test makes would copy our mounts, and keep their daemons from
    ending when we unmount. For the same reason we drop our copies of its mounts."""
    libc = ctypes.CDLL(None)
    if libc.unshare(CLONE_NEWNS) == 0:
        subprocess.run(["mount", "--make-rprivate", "/"], check=True)
        with open("/proc/self/mounts") as mounts:
            for point in re.findall(r"^\S+ (\S*/gfs-e2e-\S+) fuse", mounts.read(), re.M):
                libc.umount2(point.encode(), MNT_DETACH)


def pytest_configure(config):
    hide_mounts()
    if not os.environ.get("INSECURE"):
        begin_secure(config)
    config.addinivalue_line("markers", "root: needs root, for mounts or other users")
    config.addinivalue_line("markers", "fuse: needs /dev/fuse")


def begin_secure(config):
    """Every program gets a credential, unless its test gives it one or asks for no_credentials."""
    folder = tempfile.mkdtemp(prefix="gfs-e2e-authority-")
    config.add_cleanup(lambda: shutil.rmtree(folder, ignore_errors=True))
    made = Authority(os.path.join(folder, "authority"))
    os.environ["GFS_CREDENTIAL"] = made.user("ann", "--groups", "admin")
    for role in ("master", "chunkserver"):
        Daemon.credentials[f"gfs-{role}"] = made.issue(role)
    Daemon.credentials["gfs-s3"] = made.issue("gateway", "s3", "--caller-uids", "1-4000000000",
                                              "--directory", "/")
    wire.credentials.update({wire.ROLE_CLIENT: os.environ["GFS_CREDENTIAL"],
                             wire.ROLE_CHUNKSERVER: Daemon.credentials["gfs-chunkserver"],
                             wire.ROLE_MASTER: Daemon.credentials["gfs-master"]})


def pytest_addoption(parser):
    parser.addoption("--part", default="1/1", help="K/N: every Nth test, from the Kth on")
    parser.addoption("--without", default="", help="names of test functions, with commas between")


def pytest_collection_modifyitems(config, items):
    part, count = (int(number) for number in config.getoption("--part").split("/"))
    without = set(config.getoption("--without").split(","))
    items[:] = [item for item in items if item.originalname not in without][part - 1::count]
    for item in items:
        if item.get_closest_marker("fuse") and not os.access("/dev/fuse", os.R_OK | os.W_OK):
            item.add_marker(pytest.mark.skip(reason="no access to /dev/fuse"))
    if os.geteuid() == 0:
        return
    # Left out, not passed: run_tests.py tells how many, and in CI each counts as failed.
    config.hook.pytest_deselected(items=[i for i in items if i.get_closest_marker("root")])
    items[:] = [i for i in items if not i.get_closest_marker("root")]


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    outcome = yield
    report = outcome.get_result()
    setattr(item, "report_" + call.when, report)
    if report.failed and call.excinfo:
        report.sections += [("stacks at the time-out", text) for text in stacks_for(call.excinfo.value)]


def stacks_for(failure):
    """A library may have wrapped the time-out in an exception of its own."""
    chain = []
    while failure is not None and failure not in chain:
        chain.append(failure)
        failure = failure.__cause__ or failure.__context__
    taken = [one.stacks for one in chain if isinstance(one, TimedOut)]
    if not taken and any(isinstance(one, (subprocess.TimeoutExpired, TimeoutError)) for one in chain):
        return [TimedOut("").stacks]
    return taken


@pytest.fixture(autouse=True)
def deadline():
    """A test that hangs fails. A long one calls signal.alarm itself."""
    began, starved = time.monotonic(), starved_s()

    def late(signo, frame):
        nonlocal starved
        owed_s = int(starved_s() - starved)
        if owed_s < 1:
            raise TimedOut(f"the test has not ended after {time.monotonic() - began:.0f} s")
        starved += owed_s
        signal.alarm(owed_s)
    old = signal.signal(signal.SIGALRM, late)
    signal.alarm(TEST_TIMEOUT_S * SLOW)
    yield
    signal.alarm(0)
    signal.signal(signal.SIGALRM, old)


@pytest.fixture
def folder():
    """An empty directory that every user may enter."""
    path = tempfile.mkdtemp(prefix="gfs-e2e-")
    os.chmod(path, 0o755)
    folders.append(path)
    yield path
    folders.remove(path)
    shutil.rmtree(path, ignore_errors=True)


@pytest.fixture
def make_cluster(folder, request):
    """make_cluster(servers=3, ...) -> a running Cluster; ended, and checked, after the test."""
    clusters = []

    def make(**options):
        path = os.path.join(folder, f"cluster{len(clusters)}")
        cluster = Cluster(path, **options)
        clusters.append(cluster)
        return cluster.start()

    yield make
    wrong = []
    failed = getattr(request.node, "report_call", None) is None or request.node.report_call.failed
    for cluster in clusters:
        if failed:
            for daemon in cluster.daemons():
                if daemon.proc is not None:
                    print(f"--- {daemon.name} ({daemon.proc.poll()})\n{daemon.log(25)}")
        try:
            wrong += cluster.finish()
        finally:
            cluster.kill_all()
    assert not wrong, "\n".join(wrong)


@pytest.fixture
def cluster(make_cluster):
    """A master and three chunkservers."""
    return make_cluster()


@pytest.fixture
def small_disk(folder):
    """small_disk(size) -> a directory on a tmpfs of that size ("2m"). For tests marked root."""
    mounted = []

    def mount(size):
        path = os.path.join(folder, f"disk{len(mounted)}")
        os.mkdir(path)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", path], check=True)
        mounted.append(path)
        return path

    yield mount
    for path in mounted:
        subprocess.run(["umount", "-l", path], check=False)


@pytest.fixture
def authority(folder, monkeypatch):
    """Its user ann, an administrator, is who gfsctl is used by."""
    made = Authority(os.path.join(folder, "authority"))
    monkeypatch.setenv("GFS_CREDENTIAL", made.user("ann", "--groups", "admin"))
    return made


@pytest.fixture
def secure(authority, make_cluster):
    return make_cluster(**credentials(authority))


@pytest.fixture
def no_credentials(monkeypatch):
    """For tests of what happens in a cluster without credentials."""
    drop_credentials(monkeypatch)
