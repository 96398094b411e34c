"""-o writeback: changes that need no request, and what others see of them."""
# flake8: noqa: F811

import errno
import itertools
import json
import os
import random
import shutil
import signal
import stat

import pytest

from daemon import freeze
from data_model import opened
from mounts import Mount, make_mount, read, write  # noqa: F401
from test_http import HTTP, metrics
from test_mount_data import handles
from test_mount_delegations import company  # noqa: F401
from test_mount_faults import group, make_program, small  # noqa: F401
from test_mount_restart import FAILS, count, crash, upgrade
from test_mount_users import shell
from test_python import gfs
from waiting import SLOW, wait_until

pytestmark = pytest.mark.fuse

WRITEBACK = ["-o", "writeback"]
NUMBERS = itertools.count()


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(servers=1, master_options=[*HTTP, "--min-replicas", "1"])


@pytest.fixture
def holder(cluster, make_mount):
    return make_mount(cluster, *WRITEBACK)


def requests(cluster, *kinds):
    master = cluster.masters[0] if hasattr(cluster, "masters") else cluster.master
    counts = metrics(master)["gfs_requests_total"]
    return sum(counts.get(f'type="{kind}",result="{result}"', 0)
               for kind in kinds for result in ("ok", "error"))


def is_delegated(cluster, path, run=os.system):
    before = requests(cluster, "MKDIR", "REMOVE")
    assert run(f"mkdir {path}/probe && rmdir {path}/probe") == 0
    return requests(cluster, "MKDIR", "REMOVE") == before


def delegate(cluster, path, run=os.system):
    wait_until(lambda: is_delegated(cluster, path, run), "the directory is delegated")


def new_directory(cluster, mount):
    name = f"d{next(NUMBERS)}"
    os.mkdir(mount / name)
    delegate(cluster, mount / name)
    return name


def shown(top):
    """Without the times, which the master may move by some nanoseconds."""
    found = {}
    for folder, folders, files in os.walk(top):
        for name in folders + files:
            path = os.path.join(folder, name)
            seen = os.lstat(path)
            found[os.path.relpath(path, top)] = (
                seen.st_ino, seen.st_mode, seen.st_nlink, seen.st_uid, seen.st_gid, seen.st_size,
                read(path) if stat.S_ISREG(seen.st_mode) else None)
    return found


def test_a_tree_is_made_and_removed_with_few_requests(cluster, holder, make_mount):
    top = holder / new_directory(cluster, holder)
    kinds = "MKDIR", "LINK", "RENAME", "REMOVE", "LOOKUP", "LOCK", "OPEN"
    before = requests(cluster, *kinds)
    for number in range(200):
        folder = f"{top}/s{number // 10}"
        os.makedirs(folder, exist_ok=True)
        write(f"{folder}/tmp", b"%d" % number)
        os.rename(f"{folder}/tmp", f"{folder}/f{number}")
    assert requests(cluster, *kinds) - before < 100
    other = make_mount(cluster)
    there = shown(other / os.path.basename(top))
    assert len(there) == 220 and there["s19/f199"][-1] == b"199" and there == shown(top)
    other.finish()
    shutil.rmtree(top)
    assert not cluster.exists("/" + os.path.basename(top))


def test_the_directories_of_a_tree_are_delegated_ahead_of_its_removal(cluster, folder, make_mount):
    for number in range(200):
        os.makedirs(f"{folder}/tree/s{number // 2}", exist_ok=True)
        write(f"{folder}/tree/s{number // 2}/f{number}", b"")
    delegate(cluster, (mount := make_mount(cluster, *WRITEBACK)) / "")

    def needs_few_requests():
        name = f"tree{next(NUMBERS)}"
        cluster.ok("put", "-r", f"{folder}/tree", f"/{name}")
        before = requests(cluster, "WRITEBACK", "REMOVE")
        assert os.system(f"rm -r {mount / name}") == 0
        assert not cluster.exists(f"/{name}")
        return requests(cluster, "WRITEBACK", "REMOVE") - before < 90

    wait_until(needs_few_requests, "a request serves many directories")


def random_change(rng, top):
    def name():
        return os.path.join(top, *(rng.choice(["a", "b", "ä b", "c\\", "\udcff"])
                                   for _ in range(rng.randint(1, 2))))
    first, second, data = name(), name(), rng.randbytes(rng.choice([0, 10, 5000]))
    mode, time = rng.choice([0o700, 0o755, 0o777, 0o1777]), rng.randrange(10**18)
    changes = [lambda: os.mkdir(first), lambda: os.rmdir(first), lambda: os.unlink(first),
               lambda: write(first, data), lambda: write(first, data),
               lambda: os.rename(first, second), lambda: os.link(first, second),
               lambda: os.utime(first, ns=(time, time)) or os.stat(first).st_mtime_ns,
               lambda: os.chmod(first, mode) or os.stat(first).st_mode,
               lambda: os.stat(first).st_nlink, lambda: read(first),
               lambda: sorted(os.listdir(os.path.dirname(first)))]
    try:
        return rng.choices(changes, [8, 4, 6, 8, 8, 4, 3, 2, 0.2, 4, 1, 1])[0]()
    except OSError as error:
        return error.errno


@pytest.mark.parametrize("seed", range(3))
def test_random_changes_give_the_same_results_as_without_the_option(cluster, holder, make_mount,
                                                                    seed):
    plain = make_mount(cluster)
    name = new_directory(cluster, holder)
    os.mkdir(plain / "plain")
    first, second = random.Random(seed), random.Random(seed)
    results = [random_change(first, holder / name) for _ in range(600)]
    assert results == [random_change(second, plain / "plain") for _ in range(600)]
    there = shown(plain / name)
    assert there == shown(holder / name) and count(holder, "changes_lost") == 0
    assert {path: seen[1:] for path, seen in there.items()} == \
        {path: seen[1:] for path, seen in shown(plain / "plain").items()}


def test_a_name_that_is_too_long_is_not_taken_for_its_beginning(cluster, holder):
    path = holder / new_directory(cluster, holder) + "/" + "n" * 255
    write(path, b"kept")
    os.statvfs(path)  # waits for the log
    for call in (lambda name: write(name, b"new"), os.stat, os.unlink, os.mkdir,
                 lambda name: os.rename(path, name), lambda name: os.link(path, name)):
        with pytest.raises(OSError) as refusal:
            call(path + ".bak")
        assert refusal.value.errno == errno.ENAMETOOLONG
    assert read(path) == b"kept"


def test_times_keep_their_order(cluster, holder, make_mount):
    name = new_directory(cluster, holder)
    for number in range(40):  # so that files are made in advance
        write(holder / f"{name}/f{number}", b"x")
    names = ["dir", "empty", "written", "empty2"]
    os.mkdir(holder / f"{name}/dir")
    for file in names[1:]:
        write(holder / f"{name}/{file}", b"x" if file == "written" else b"")
    write(holder / f"{name}/set", b"x")
    os.utime(holder / f"{name}/set", ns=(5, 7))
    for mount in holder, make_mount(cluster):
        times = [os.stat(mount / f"{name}/{file}").st_mtime_ns for file in ["f39", *names]]
        assert times == sorted(times) and os.stat(mount / f"{name}/set").st_mtime_ns == 7


LOOKS = {
    "cat": lambda cluster, top: cluster.get_bytes(f"{top}/sub/new") == b"new",
    "stat": lambda cluster, top: not cluster.exists(f"{top}/old"),
    "ls": lambda cluster, top: "old" not in cluster.ok("ls", top).text,
    "find": lambda cluster, top: "sub/new" in cluster.ok("find", "/").text,
    "move": lambda cluster, top: cluster.ok("mv", top, "/x") and cluster.exists("/x/sub/new"),
    "clone": lambda cluster, top: cluster.ok("snapshot", top, "/x")
    and cluster.get_bytes("/x/sub/new") == b"new",
    "snapshot": lambda cluster, top: cluster.ok("snapshots", "create", top, "s")
    and cluster.get_bytes(f"{top}/.snapshots/s/sub/new") == b"new",
    "remove": lambda cluster, top: cluster.ok("rm", "-r", top),
    "quota": lambda cluster, top: cluster.ok("policy", "set", "/", "quota_files=100"),
}


@pytest.mark.parametrize("look", LOOKS)
def test_another_client_waits_for_the_changes(cluster, holder, make_program, look):
    name = new_directory(cluster, holder)
    write(holder / f"{name}/old", b"old")
    program = make_program(holder)
    program.do(f"import signal; os.chdir('{name}'); os.fsync(os.open('.', 0)); os.unlink('old'); "
               "os.mkdir('sub'); f = open('sub/new', 'w'); f.write('new'); f.close(); "
               f"os.kill({holder.daemon_pid()}, signal.SIGSTOP)")
    try:
        assert "sending its changes" in cluster.fails("--timeout", "1", "ls", "/" + name).err
    finally:
        os.kill(holder.daemon_pid(), signal.SIGCONT)
    assert LOOKS[look](cluster, "/" + name)
    assert count(holder, "changes_lost") == 0


def test_a_dead_holder_delays_only_its_directories(cluster, holder):
    cluster.ok("mkdir", "-p", "/top/other")
    delegate(cluster, holder / "top")
    freeze(holder.daemon_pid())
    try:
        cluster.put_bytes(b"data", "/top/other/f")
        cluster.ok("--timeout", "5", "policy", "get", "/top")
        assert "sending its changes" in cluster.fails("--timeout", "1", "mkdir", "/top/d").err
        cluster.ok("sessions", "evict", cluster.json("sessions")[0]["id"])
        cluster.ok("mkdir", "/top/d")
    finally:
        os.kill(holder.daemon_pid(), signal.SIGCONT)


def test_a_holder_that_waits_for_chunkservers_loses_nothing(make_cluster, make_mount, make_program):
    cluster = small(make_cluster, *HTTP, session_s=3 * SLOW)
    holder = make_mount(cluster, *WRITEBACK)
    name, program = new_directory(cluster, holder), make_program(holder)
    program.do("kept = os.open('kept', os.O_RDWR | os.O_CREAT)")
    program.do(f"os.chdir('{name}'); here = os.open('.', 0); os.mkdir('first'); os.fsync(here)")
    freeze(cluster.servers[0].pid)
    try:
        program.do("fd = os.open('f', os.O_WRONLY | os.O_CREAT); os.write(fd, b'x'); os.close(fd)")
        listing = cluster.fails("--timeout", str(4 * SLOW), "ls", f"/{name}")
        assert "sending its changes" in listing.err
        cluster.ok("set", "audit", "off")
    finally:
        os.kill(cluster.servers[0].pid, signal.SIGCONT)
    program.do("os.write(kept, b'y'); os.fsync(kept)")
    assert cluster.get_bytes(f"/{name}/f") == b"x"


@pytest.mark.parametrize("setting", [
    ["policy", "set", "/d", "quota_files=1000"], ["policy", "set", "/d", "retain_s=1000"],
    ["chmod", "2775", "/d"], ["set", "audit", "all"]], ids=" ".join)
def test_changes_go_to_the_master_where_it_must_decide(cluster, holder, setting):
    os.mkdir(holder / "d")
    delegate(cluster, holder / "d")
    cluster.ok(*setting)
    wait_until(lambda: not is_delegated(cluster, holder / "d"), "the delegation ends")
    assert not any(is_delegated(cluster, holder / "d") for _ in range(20))
    assert count(holder, "changes_lost") == 0


@pytest.mark.parametrize("option", [["audit", "all"], ["metadata_memory", "1G"]], ids=" ".join)
def test_the_master_sees_the_next_change_after_a_new_option(cluster, holder, option):
    name = new_directory(cluster, holder)
    cluster.ok("set", *option)
    assert not is_delegated(cluster, holder / name)


def test_a_copy_shares_chunks_and_an_empty_file_has_none(cluster, holder):
    name = new_directory(cluster, holder)
    for number in range(3):
        write(holder / f"{name}/{number}", random.randbytes(2 << 20))
    assert os.system(f"cd {holder / name} && cp 2 copy && touch empty && sync .") == 0
    assert handles(cluster, f"/{name}/copy") == handles(cluster, f"/{name}/2")
    assert handles(cluster, f"/{name}/empty") == []


def test_changes_that_have_returned_outlast_a_limit_that_others_reach(cluster, holder, make_mount):
    cluster.ok("set", "metadata_memory", "256K")
    other = make_mount(cluster)
    os.mkdir(other / "big")
    name = new_directory(cluster, holder)
    with pytest.raises(OSError, match="No space left"):
        for number in itertools.count():
            os.utime(holder / name)  # or it would be returned as idle
            os.mkdir(path := other / f"big/{number}")
            if number < 12:
                os.setxattr(path, "user.filler", os.urandom(20_000))
    os.mkdir(holder / f"{name}/last")
    assert os.listdir(other / name) == ["last"]
    with pytest.raises(OSError, match="No space left"):
        os.mkdir(holder / f"{name}/refused")
    assert count(holder, "changes_lost") == 0


def test_the_master_sees_a_new_owner_of_a_directory_that_others_may_use(cluster, holder):
    path = holder / f"{new_directory(cluster, holder)}/made here"
    os.mkdir(path)
    with opened(path, os.O_RDONLY) as fd:
        os.fsync(fd)
    before = requests(cluster, "SETATTR")
    os.chown(path, 4000, 4000)
    assert requests(cluster, "SETATTR") == before + 1


@pytest.mark.parametrize("opened_up", ["", "/f"])
def test_another_client_is_not_denied_by_a_mode_that_was_changed(company, opened_up):  # noqa: F811
    bob = company.login(company.token("bob", "--uid", "4000"), "bob.cred")
    mount = Mount(company.master.addr, company.path("mount"),
                  ["--credential", company.admin, *WRITEBACK]).wait_mounted()
    try:
        with gfs.connect(company.master.addr, credential=bob) as fs:
            for number in range(3):
                os.mkdir(mount / f"d{number}", 0o755 if opened_up else 0o700)
                write(mount / f"d{number}/f", b"")
                os.chmod(mount / f"d{number}/f", 0o600 if opened_up else 0o644)
                delegate(company, mount / f"d{number}")
                with opened(mount / f"d{number}", os.O_RDONLY) as fd:
                    os.fsync(fd)
                os.chmod(mount / f"d{number}{opened_up}", 0o755)
                assert fs.read(f"/d{number}/f") == b""
    finally:
        assert mount.finish() == 0


def test_a_new_file_is_announced_at_its_last_close(cluster, holder):
    cluster.ok("policy", "set", "/", "events=on")
    name = new_directory(cluster, holder)

    def events():
        lines = cluster.ok("watch", "--no-follow", "--from", "oldest", f"/{name}").lines
        return [(event["event"], event["size"]) for event in map(json.loads, lines)
                if event["path"] == f"/{name}/file"]

    before = requests(cluster, "WRITEBACK")
    with opened(holder / f"{name}/file", os.O_WRONLY | os.O_CREAT) as fd:
        os.write(fd, b"half")
        os.fsync(fd)
        assert events() == [] and requests(cluster, "WRITEBACK") > before
        os.write(fd, b" and the rest")
    assert wait_until(events, "the file is announced") == [("created", 17)]


def test_a_new_file_has_the_policies_of_its_directory(cluster, holder):
    os.mkdir(holder / "d")
    for size in 1 << 20, 2 << 20:
        cluster.ok("policy", "set", "/d", f"chunk_size={size}")
        delegate(cluster, holder / "d")
        for number in range(40):
            write(holder / f"d/{size}-{number}", b"x")
        assert {cluster.json("stat", f"/d/{size}-{n}")["chunk_size"] for n in (0, 39)} == {size}


def test_a_snapshot_lacks_the_directories_that_are_made_later(cluster, holder):
    os.mkdir(holder / "d")
    delegate(cluster, holder / "d")
    cluster.ok("snapshots", "create", "/d", "s")
    delegate(cluster, holder / "d")
    os.makedirs(holder / "d/later/below")
    write(holder / "d/later/f", b"x")
    cluster.ok("snapshots", "rollback", "/d", "s", "--force")
    assert cluster.json("ls", "/d") == [] and count(holder, "changes_lost") == 0


@pytest.mark.root
def shared_mount(company, top, options=""):
    token = company.token("--role", "gateway", "--caller-uids", "1-4294967294", "--caller-gids",
                          "1-4294967294", "--directory", "/")
    argv = ["--credential", company.login(token, "mount.cred", "--name", "mount"),
            "-o", "allow_other,writeback" + options, "gfs:" + top]
    return Mount(company.master.addr, company.path("mount"), argv).wait_mounted()


@pytest.mark.parametrize("taking", [["chmod", "755", "/top/d"], ["chmod", "700", "/top"],
                                    ["user", "disable", "bob"]], ids=" ".join)
def test_the_next_change_is_refused_once_access_is_taken_away(company, taking):
    company.ok("mkdir", "-p", "/top/d")
    company.ok("chmod", "777", "/top/d")
    company.token("bob", "--uid", "4000")
    mount = shared_mount(company, "/top/d")
    try:
        delegate(company, ".", lambda script: shell(mount, 4000, script).returncode)
        assert shell(mount, 4000, "echo data >kept").returncode == 0
        company.ok(*taking)
        assert shell(mount, 4000, "mkdir later").returncode != 0
        assert [entry["name"] for entry in company.json("ls", "/top/d")] == ["kept"]
        assert company.get_bytes("/top/d/kept") == b"data\n"
        assert company.json("stat", "/top/d/kept")["uid"] == 4000
    finally:
        assert mount.finish() == 0


def stall_with_changes(cluster, holder, make_program):
    """Returns a program whose last changes the stopped master lacks."""
    name = new_directory(cluster, holder)
    program = make_program(holder)
    program.do(f"{FAILS}; os.chdir('{name}'); here = os.open('.', 0); os.mkdir('first'); "
               "os.fsync(here); os.stat('.')")
    freeze(cluster.master.pid)
    program.do("os.mkdir('last'); os.mkdir('last/below'); os.rmdir('first')")
    cluster.master.kill()
    return program, "/" + name


def test_a_restarted_master_holds_others_back_and_gets_the_changes(cluster, holder, make_program):
    program, top = stall_with_changes(cluster, holder, make_program)
    freeze(holder.daemon_pid())
    try:
        cluster.master.start()
        assert "sending its changes" in cluster.fails("--timeout", "1", "ls", top).err
    finally:
        os.kill(holder.daemon_pid(), signal.SIGCONT)
    assert cluster.exists(top + "/last/below") and not cluster.exists(top + "/first")
    program.do("os.fsync(here)")


@pytest.mark.parametrize("end", ["evict", "crash"])
@pytest.mark.parametrize("another_asks_first", [False, True])
def test_lost_changes_are_reported_once(cluster, holder, make_program, end, another_asks_first):
    program, top = stall_with_changes(cluster, holder, make_program)
    daemon = holder.daemon_pid()
    freeze(daemon)
    cluster.master.start()
    if end == "evict":
        cluster.ok("sessions", "evict", cluster.json("sessions")[0]["id"])
    holder.may_crash = end == "crash"
    os.kill(daemon, signal.SIGCONT if end == "evict" else signal.SIGKILL)
    if another_asks_first:
        make_program(holder).do(f"{FAILS}; assert fails(lambda: os.fsync(os.open('.', 0)))")
    program.do(f"assert fails(lambda: os.fsync(here)) == {errno.EIO}; os.fsync(here)")
    program.do("assert os.listdir('.') == ['first']")
    assert cluster.exists(top + "/first") and not cluster.exists(top + "/last")
    delegate(cluster, holder / top[1:])


@pytest.mark.parametrize("flag", ["0", "os.O_APPEND", "os.O_DIRECT"])
def test_a_synchronous_write_makes_the_name_durable(cluster, holder, make_program, flag):
    name, program = new_directory(cluster, holder), make_program(holder)
    program.do(f"os.chdir('{name}'); flags = os.O_CREAT | os.O_WRONLY | os.O_SYNC | {flag}")
    program.do("[os.close(os.open(str(number), flags)) for number in range(20)]; os.listdir('.')")
    holder.may_crash = True
    program.do(f"os.write(os.open('log', flags), b'x'); os.kill({holder.daemon_pid()}, 9)")
    assert cluster.get_bytes(f"/{name}/log") == b"x"


@pytest.mark.parametrize("end", ["upgrade", "unmount", "idle crash"])
def test_the_end_of_the_daemon_loses_nothing(cluster, holder, end):
    name = new_directory(cluster, holder)
    for number in range(50):
        write(holder / f"{name}/f{number}", b"%d" % number)
    {"upgrade": upgrade, "unmount": Mount.finish, "idle crash": crash}[end](holder)
    assert [cluster.get_bytes(f"/{name}/f{n}") for n in (0, 49)] == [b"0", b"49"]
    assert len(cluster.json("ls", "/" + name)) == 50


def test_a_file_whose_data_is_lost_replaces_none(cluster, make_mount, make_program):
    holder = make_mount(cluster, "-o", "writeback,timeout=2s")
    name = new_directory(cluster, holder)
    program = make_program(holder)
    program.do(f"{FAILS}; os.chdir('{name}'); here = os.open('.', 0)")
    for number in range(10):
        write(holder / f"{name}/f{number}", b"old")
    program.do("os.fsync(here)")
    freeze(cluster.servers[0].pid)
    try:
        program.do("fd = os.open('tmp', os.O_CREAT | os.O_WRONLY, 0o666); os.write(fd, b'new'); "
                   "fails(lambda: os.close(fd)); fails(lambda: os.rename('tmp', 'f0')); "
                   f"assert fails(lambda: os.fsync(here)) == {errno.EIO}")
    finally:
        os.kill(cluster.servers[0].pid, signal.SIGCONT)
    assert cluster.get_bytes(f"/{name}/f0") == b"old"
    wait_until(lambda: read(holder / f"{name}/f0") == b"old", "the mount shows that too")


def test_the_original_of_a_lost_copy_is_not_removed(cluster, make_mount, make_program):
    holder = make_mount(cluster, "-o", "writeback,timeout=2s")
    name = new_directory(cluster, holder)
    program = make_program(holder)
    write(holder / f"{name}/original", b"old")
    program.do(f"{FAILS}; os.chdir('{name}'); here = os.open('.', 0); "
               "fd = os.open('copy', os.O_CREAT | os.O_WRONLY); os.fsync(here)")
    freeze(cluster.servers[0].pid)
    try:
        program.do("os.write(fd, b'old'); os.close(fd); os.unlink('original'); "
                   f"assert fails(lambda: os.fsync(here)) == {errno.EIO}")
    finally:
        os.kill(cluster.servers[0].pid, signal.SIGCONT)
    assert cluster.get_bytes(f"/{name}/original") == b"old"


@pytest.mark.parametrize("remover", ["waits", "comes later", "is another process"])
def test_nor_is_it_removed_where_no_directory_is_delegated(cluster, make_mount, make_program,
                                                           remover):
    holder = make_mount(cluster, "-o", "writeback,timeout=2s")
    cluster.ok("mkdir", "/plain")
    cluster.ok("chmod", "2777", "/plain")
    for name in "ab":
        cluster.put_bytes(b"old", f"/plain/{name}")
    writer, other = make_program(holder), make_program(holder)
    for program in writer, other:
        program.do(f"{FAILS}; os.chdir('plain'); here = os.open('.', 0)")
    writer.do("fd = os.open('copy', os.O_CREAT | os.O_WRONLY)")
    freeze(cluster.servers[0].pid)
    try:
        writer.do("os.write(fd, b'old'); os.close(fd)")
        if remover == "comes later":
            wait_until(lambda: count(holder, "writeback_failed") == 1, "the data is lost")
        program = other if remover == "is another process" else writer
        program.do(f"assert [fails(lambda: os.unlink(name)) for name in 'ab'] == [{errno.EIO}] * 2")
    finally:
        os.kill(cluster.servers[0].pid, signal.SIGCONT)
    assert cluster.get_bytes("/plain/a") == cluster.get_bytes("/plain/b") == b"old"
    program.do(f"os.unlink('copy'); assert fails(lambda: os.fsync(here)) == {errno.EIO}; "
               "os.unlink('a')")


def test_a_file_that_no_server_may_store_is_named_and_then_given_up(cluster, holder):
    cluster.ok("mkdir", "/secret")
    cluster.ok("policy", "set", "--force", "/secret", "label=encrypted")
    with pytest.raises(OSError, match="No space left"):  # so the program keeps its source
        write(holder / "secret/file", b"x")
    os.mkdir(holder / "later")
    assert count(holder, "writeback_stalled") == count(holder, "writeback_failed") == 1
    assert "1 not encrypted" in holder.log().partition("writeback_stalled")[2].splitlines()[0]


def test_lost_data_costs_no_other_user_a_change(company):
    for name in "bob", "carl":
        company.ok("mkdir", "-p", f"/top/{name}")
        company.ok("chmod", "777", f"/top/{name}")
    mount = shared_mount(company, "/top", ",timeout=3s")

    def run(uid, script):
        return shell(mount, uid, script).returncode

    try:
        assert run(4000, "echo old >bob/f; sync bob") == 0
        wait_until(lambda: is_delegated(company, "bob", lambda script: run(4000, script)) and
                   is_delegated(company, "carl", lambda script: run(4001, script)), "delegated")
        freeze(company.servers[0].pid)
        try:
            run(4000, "mkdir bob/first; echo new >bob/tmp; mv bob/tmp bob/f; mkdir bob/last")
            assert run(4001, "mkdir -p carl/d/below") == 0
            assert run(4000, "sync bob") != 0
        finally:
            os.kill(company.servers[0].pid, signal.SIGCONT)
        assert company.exists("/top/carl/d/below") and run(4001, "mkdir carl/d/below/next") == 0
        assert company.get_bytes("/top/bob/f") == b"old\n"
        wait_until(lambda: shell(mount, 4000, "cat bob/f").stdout == "old\n", "the mount shows it")
    finally:
        mount.finish()
