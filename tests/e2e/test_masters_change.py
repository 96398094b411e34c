"""The group changes: a master is replaced, taken out, or hands leadership over."""

import os
import shutil
import signal
import struct
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

import wire
from daemon import BIN
from masters import GroupCluster, in_use, manual, new_addr, wait_refusal
from released import VERSION
from waiting import wait_until

NEXT_VERSION = "9" + VERSION[1:]


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=0))


def run(group, words, daemon):
    """One command of the manual, at our addresses. 10.0.0.3 is the one that it is about."""
    others = [master for master in group.masters if master is not daemon]
    for place, master in zip(["10.0.0.1:7400", "10.0.0.2:7400", "10.0.0.3:7400"], others + [daemon]):
        words = [word.replace(place, master.addr) for word in words]
    if words[0] == "gfs-master":
        assert words[1:5] == ["--data", "D", "--listen", daemon.addr] and words[5] == "--peers"
        assert sorted(words[6].split(",")) == sorted(master.addr for master in group.masters)
        daemon.start()
        return
    assert words[0] == "gfsctl"
    group.ok("--timeout", "60", *words[1:])


def test_a_master_with_a_dead_disk_is_replaced_as_the_manual_says(group):
    group.ok("mkdir", "/a")
    group.wait_whole()
    leader = group.wait_leader()
    lost = next(master for master in group.masters if master is not leader)
    lost.kill()
    shutil.rmtree(lost.data)
    for words in manual("Replacing a master."):
        run(group, words, lost)
    group.wait_whole()
    # It counts: with another one gone it is half of the majority.
    group.wait_leader().kill()
    group.ok("mkdir", "/b")
    assert group.ok("ls", "/").lines == ["a", "b"]
    for master in group.masters:
        if not master.is_alive():
            master.start()
    group.wait_whole()


def test_leadership_is_handed_over_and_the_next_one_serves(group):
    leader = group.wait_leader()
    other = next(master for master in group.masters if master is not leader)
    group.ok("masters", "transfer", other.addr)
    assert group.wait_leader() is other
    group.ok("masters", "transfer", other.addr)  # it does
    group.ok("mkdir", "/a")
    group.ok("masters", "transfer")
    group.wait_whole()
    assert group.wait_leader() is not other


@pytest.fixture
def patient_group(folder):
    """A master that begins anew on a loaded machine is back before the next election."""
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=0,
                                   master_options=["--election-ms", "3000"]))


def test_a_transfer_that_needs_the_old_leaders_vote_takes_one_term(patient_group):
    group = patient_group
    group.ok("mkdir", "/a")
    group.wait_whole()
    leader = group.wait_leader()
    dead, other = (master for master in group.masters if master is not leader)
    term = told_term(leader)
    dead.kill()
    group.ok("masters", "transfer", other.addr)
    group.ok("mkdir", "/b")
    assert group.wait_leader() is other and told_term(other) == term + 1
    assert "event=leads_no_more" in leader.log(50)
    dead.start()
    group.wait_whole()


def test_a_master_whose_change_of_the_group_is_taken_back_stays_up(patient_group):
    group = patient_group
    group.ok("mkdir", "/a")
    group.wait_whole()
    leader = group.wait_leader()
    others = [master for master in group.masters if master is not leader]
    for master in others:
        master.kill()
    # It has not missed them yet: the change gets into its log, and no other.
    group.fails("--master", leader.addr, "--timeout", "4", "masters", "remove", others[0].addr)
    wait_until(lambda: leader.log(100).count("event=serving") == 2, "it has begun anew", 30)
    leader.signal(signal.SIGSTOP)
    try:
        for master in others:
            master.start()
        wait_until(lambda: any("event=leads " in master.log(100) for master in others),
                   "another one leads", 30)
    finally:
        leader.signal(signal.SIGCONT)
    if subprocess.run(["pkg-config", "--max-version=0.15.99", "raft"]).returncode == 0:  # 0.22 needs no restart
        wait_until(lambda: "event=group_taken_back" in leader.log(100), "it hears of that", 30)
    wait_until(lambda: len(group.master_list(leader)) == 3, "it counts three masters again", 30)
    group.wait_whole()


def test_a_leader_that_is_removed_hands_over_first(group):
    group.ok("mkdir", "/before")
    leader = group.wait_leader()
    others = [master for master in group.masters if master is not leader]
    group.ok("masters", "remove", leader.addr)
    assert group.wait_leader(others) in others
    wait_until(lambda: {master["addr"] for master in group.master_list(others[0])} ==
               {master.addr for master in others}, "the others are the group")
    assert group.ok("ls", "/").lines == ["before"]
    # It is told, and sends on whoever knows no other one.
    wait_until(lambda: "removed from the group" in leader.log(50), "it says so")
    assert group.ok("--master", leader.addr, "ls", "/").lines == ["before"]
    assert len(group.wait_list(leader)) == 2
    assert "has no master" in group.fails("masters", "remove", leader.addr).err
    for master in others:
        master.kill()
    command = ("--master", leader.addr, "--timeout", "4", "ls", "/")
    wait_refusal(group, "removed from the group", *command)
    # Every time: the last try must not go to a dead master.
    with ThreadPoolExecutor(6) as pool:
        for result in pool.map(lambda _: group.fails(*command), range(6)):
            assert "removed from the group" in result.err


def test_a_master_votes_for_one_that_was_added_while_it_was_down(group):
    leader = group.wait_leader()
    absent, leaving = (master for master in group.masters if master is not leader)
    absent.kill()
    new = group.new_master(new_addr(), ["--join", leader.addr])
    new.start()
    group.ok("--timeout", "60", "masters", "add", new.addr)
    group.ok("--timeout", "60", "masters", "remove", leaving.addr)
    group.ok("mkdir", "/a")
    leaving.kill()
    leader.kill()
    absent.start()
    assert group.ok("--master", new.addr, "ls", "/").lines == ["a"]


def age(group, master):
    return next(m["age_ms"] for m in group.wait_list() if m["addr"] == master.addr)


def test_a_removal_waits_for_a_master_that_is_about_to_answer(group):
    """As right after a transfer, when the previous leader restarts."""
    group.wait_whole()  # a master that was never heard has no age
    leader = group.wait_leader()
    late, leaving = (master for master in group.masters if master is not leader)
    late.kill()
    wait_until(lambda: age(group, late) > 2000, "the leader has missed it for two time-outs")
    remove = group.popen("--master", leader.addr, "--timeout", "60", "masters", "remove", leaving.addr)
    wait_until(lambda: remove.poll() is not None or "another change" in group.ctl(
        "--master", leader.addr, "--timeout", "1", "masters", "remove", "127.0.0.1:1").err, "the removal waits")
    late.start()
    assert remove.wait(90) == 0
    wait_until(lambda: {master["addr"] for master in group.master_list(leader)} == {leader.addr, late.addr},
               "the two are the group")


def test_a_transfer_to_any_master_waits_for_a_follower(patient_group):
    """As right after an addition, when the new master restarts."""
    group = patient_group
    leader = group.wait_leader()
    others = [master for master in group.masters if master is not leader]
    for master in others:
        master.kill()
    transfer = group.popen("--timeout", "120", "masters", "transfer")
    group.fails("--timeout", "1", "masters", "transfer")  # one with less time gives up meanwhile
    for master in others:
        master.start()
    assert transfer.wait(180) == 0
    group.wait_whole()


def test_a_master_that_lost_leadership_keeps_its_process_name(group):
    leader = group.wait_leader()
    group.depose(leader)
    wait_until(lambda: leader.log(100).count("event=serving") == 2, "it has restarted", 30)
    with open(f"/proc/{leader.pid}/comm") as name:
        assert name.read() == "gfs-master\n"


def test_what_would_cost_the_majority_is_refused(group):
    group.wait_whole()
    leader = group.wait_leader()
    others = [master for master in group.masters if master is not leader]
    assert "the group has no master 127.0.0.1:1" in group.fails("masters", "remove", "127.0.0.1:1").err
    assert "use add, remove or transfer" in group.ctl("masters", "dance").err
    others[0].kill()
    wait_until(lambda: age(group, others[0]) > 1000, "the leader misses the dead one")
    wait_refusal(group, "no majority", "--timeout", "2", "masters", "remove", others[1].addr)
    # Nor does the leader lose its place, for that or for a mistake.
    term = group.term()
    dead = next(m for m in group.wait_list() if m["addr"] == others[0].addr)
    assert dead["id"] != "" and dead["role"] == "follower" and dead["state"] != "up"
    err = wait_refusal(group, "no majority", "--timeout", "2", "masters", "remove", leader.addr)
    assert "--force" not in err
    assert "neither HOST:PORT nor an id" in group.fails("masters", "remove", "foo").err
    wait_refusal(group, "does not answer", "--timeout", "2", "masters", "transfer", others[0].addr)
    assert group.wait_leader() is leader and group.term(leader) == term
    others[0].start()
    group.wait_whole()


def test_a_silent_master_is_listed_as_down(group):
    silent = group.follower()
    silent.signal(signal.SIGSTOP)
    try:
        wait_until(lambda: (silent.addr, "down") in
                   [(m["addr"], m["state"]) for m in group.json("masters")], "it is down")
    finally:
        silent.signal(signal.SIGCONT)
    group.wait_whole()


def test_without_a_majority_the_masters_are_listed_still(group):
    leader = group.wait_leader()
    others = [master for master in group.masters if master is not leader]
    for master in others:
        master.kill()
    wait_until(lambda: "event=leads_no_more" in leader.log(50), "the last one leads no more")

    def is_listed():
        said = {m["addr"]: m["state"] for m in group.json("--timeout", "10", "masters")}
        return said[leader.addr] == "up" and all("refused" in said[master.addr] for master in others)
    wait_until(is_listed, "one is listed as up, and the others as refusing connections")
    for master in others:
        master.start()
    group.wait_whole()


def told_term(master):
    host = master.addr.rpartition(":")[0]
    with wire.connect(master.port, host=host) as sock, sock.makefile("rb") as answer:
        sock.sendall(wire.hello())
        wire.read_frame(sock)
        sock.sendall(wire.frame(wire.PING, request=2))
        return struct.unpack_from("<I", answer.read(wire.HEADER_BYTES), 32)[0]


def test_a_master_tells_only_terms_in_which_it_knew_a_leader(group):
    """Those of a candidate that was removed pass the group's; who heard one would refuse its leader."""
    leader = group.wait_leader()
    wait_until(lambda: told_term(leader) > 0, "it tells its term")
    for master in group.masters:
        master.kill()
    before = leader.log(10000).count("role=candidate")
    leader.start()
    wait_until(lambda: leader.log(10000).count("role=candidate") > before, "it asks for votes")
    assert told_term(leader) == 0
    for master in group.masters:
        if master is not leader:
            master.start()
    group.wait_whole()


def test_a_leader_that_is_told_to_stop_hands_over_first(patient_group):
    group = patient_group
    group.wait_whole()
    leader = group.wait_leader()
    others = [master for master in group.masters if master is not leader]
    assert leader.terminate() == 0
    assert "not_handed_over" not in leader.log(50)
    wait_until(lambda: any("role=leader" in master.log(50) for master in others), "the next one")
    group.ok("mkdir", "/a")
    leader.start()
    group.wait_whole()


def next_release(folder):
    """The same program, but for what it says of itself."""
    path = os.path.join(folder, "gfs-master-next")
    with open(os.path.join(BIN, "gfs-master"), "rb") as file:
        program = file.read()
    with open(path, "wb") as file:
        file.write(program.replace(VERSION.encode(), NEXT_VERSION.encode()))
    os.chmod(path, 0o755)
    said = subprocess.run([path, "--version"], capture_output=True, text=True, check=True).stdout
    assert NEXT_VERSION in said, said
    return path


def test_masters_get_the_next_release_one_after_the_other(group, folder):
    path = next_release(folder)
    leader = group.wait_leader()
    order = [master for master in group.masters if master is not leader] + [leader]
    for number, master in enumerate(order):
        group.wait_whole()
        assert master.terminate() == 0
        group.ok("mkdir", f"/without{number}")
        master.program = path
        master.start()
        group.ok("mkdir", f"/mixed{number}")
    group.wait_whole()
    assert len(group.ok("ls", "/").lines) == 6
    assert all(f"version={NEXT_VERSION}" in master.log(200) for master in group.masters)
