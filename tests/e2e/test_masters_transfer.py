"""A leader that hands over keeps its memory, and follows without a restart."""

import itertools
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import random_bytes
from masters import GroupCluster, in_use
from session_wire import NEVER_EXPIRE, Session, message
from test_masters_standby import change_much, events, shown
from waiting import wait_until

MIB = 1 << 20
LAPS = 3
PATIENT = ["--election-ms", "3000"]  # a loaded machine must not cause elections, and so restarts


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=3,
                                   master_options=[*PATIENT, *NEVER_EXPIRE, "--trash-s", "3600"]))


def transfer(group, to):
    old = group.wait_leader()
    before = events(old).count("standby_ready")
    group.ok("--timeout", "60", "masters", "transfer", to.addr)
    if old is not to:
        wait_until(lambda: events(old).count("standby_ready") > before, f"{old.name} follows")


def assert_none_has_loaded_again(group):
    for master in group.masters:
        happened = events(master)
        assert happened.count("serving") == 1 and happened.count("loaded") <= 1, master.log(60)
        assert not {"standby_differs", "chunkserver_down"} & set(happened), master.log(60)


def test_the_lead_goes_round_under_load(group):
    over = threading.Event()

    def patiently(*args, **options):
        return group.ok("--timeout", "120", *args, timeout_s=150, **options)

    def until_over(step):
        for turn in itertools.count():
            step(turn)
            if over.is_set():
                return turn + 1

    def put(turn):
        patiently("put", "--chunk-size", "1M", "-", f"/f{turn}", stdin=random_bytes(2 * MIB, turn))

    def append(turn):
        patiently("append", "/log", stdin=b"record %d" % turn)

    def copy_and_remove(turn):
        patiently("snapshot", "/t0", f"/copy{turn}")
        patiently("truncate", str(MIB + turn), f"/copy{turn}/long")
        patiently("rm", "-r", *["--now"] * (turn % 2), f"/copy{turn}")

    change_much(group, 0)
    group.ok("touch", "/log")
    with ThreadPoolExecutor() as pool:
        workers = [pool.submit(until_over, step) for step in (put, append, copy_and_remove)]
        try:
            for lap, master in enumerate(LAPS * group.masters, 1):
                transfer(group, master)
                change_much(group, lap)
        finally:
            over.set()
    puts, appends, _ = (worker.result() for worker in workers)
    expected = shown(group)
    for master in group.masters:
        transfer(group, master)
        assert shown(group) == expected
    for turn in range(puts):
        assert group.get_bytes(f"/f{turn}") == random_bytes(2 * MIB, turn)
    assert set(group.ok("cat", "--records", "/log").lines) == {f"record {turn}"
                                                               for turn in range(appends)}
    assert group.get_bytes("/t0/long") == random_bytes(3 * MIB, 0)
    wait_until(lambda: group.ctl("fsck").code == 0, "no fault found", 60)
    assert_none_has_loaded_again(group)


def test_the_old_leader_knows_the_locations_without_a_report(group):
    group.put_bytes(b"data", "/f")
    old = group.wait_leader()
    for server in group.servers:
        wait_until(lambda server=server: "reported" in events(server), "its report")
    for server in group.servers:
        server.signal(signal.SIGSTOP)
    try:
        transfer(group, group.follower())
        assert " reported_servers=3 " in old.log(100).partition("event=standby_ready")[2]
        transfer(group, old)
        assert len(group.json("stat", "/f")["chunks"][0]["replicas"]) == 3
    finally:
        for server in group.servers:
            server.signal(signal.SIGCONT)
    assert group.get_bytes("/f") == b"data"


def test_nothing_of_its_former_term_stays(group):
    """Another leader frees the file that was open, and unsets the option."""
    group.put_bytes(b"data", "/open")
    first, second = group.wait_leader(), group.follower()
    group.ok("set", "min_replicas", "1")
    session = Session(first)
    inode = session.lookup(b"/open")
    handle = session.open(inode)
    group.ok("rm", "--now", "/open")
    transfer(group, second)
    session.connect(second)
    assert session.reclaim()[0] == "OK"
    session.release(handle)
    wait_until(lambda: session.ask("CHUNKS", message(inode))[0] == "STALE_HANDLE", "it is freed")
    group.ok("unset", "min_replicas")
    transfer(group, first)
    assert next(line.split()[1] for line in group.ok("options").lines
                if line.startswith("min_replicas ")) == "2"
    session.connect(first)
    assert session.keepalive() == "RECLAIM" and session.reclaim()[0] == "OK"
    session.close()
    assert_none_has_loaded_again(group)


def test_it_can_be_elected_again_when_the_transfer_fails(group):
    """The target is stopped after it has last answered, so it never takes over."""
    group.ok("mkdir", "/a")
    group.wait_whole()
    old = group.wait_leader()
    target, third = (master for master in group.masters if master is not old)
    target.signal(signal.SIGSTOP)
    try:
        group.ctl("--master", old.addr, "--timeout", "4", "masters", "transfer", target.addr)
        wait_until(lambda: "standby_ready" in events(old), "it has resigned")
        among = ["--master", f"{old.addr},{third.addr}", "--timeout", "120"]
        group.ok(*among, "masters", "transfer", old.addr, timeout_s=150)
        group.ok(*among, "mkdir", "/b", timeout_s=150)
    finally:
        target.signal(signal.SIGCONT)
    assert group.ok("ls", "/").lines == ["a", "b"]
    assert events(old).count("leads") == 2 and events(old).count("serving") == 1
