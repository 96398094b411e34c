"""-o async: early replies, and their replay to the next master."""
# flake8: noqa: F811

import errno
import os
import select
import shutil
import signal
import subprocess
import tempfile

import pytest

import wire
from authority import credentials
from daemon import freeze
from mounts import make_mount, read, write  # noqa: F401
from session_wire import BASE_INODE, Session, fixed64, message
from test_master_disk_full import ext4  # noqa: F401
from test_mount_faults import group, make_program  # noqa: F401
from test_mount_helper import in_private_machine
from test_mount_requests import HTTP, requests
from test_mount_restart import FAILS, count, crash, kill_daemon, upgrade
from waiting import pause, wait_until

pytestmark = pytest.mark.fuse

ASYNC = ["-o", "async"]
TRIES = 20
WORK = """exec('''
def work(d):
    os.mkdir(d)
    os.mkdir(d + '/sub', 0o700)
    os.close(os.open(d + '/new', os.O_CREAT | os.O_WRONLY, 0o444))
    os.link(d + '/new', d + '/sub/link')
    os.rename(d + '/new', d + '/file')
    os.symlink('file', d + '/symlink')
    os.setxattr(d + '/sub', 'user.a', b'b')
    os.utime(d + '/file', (1, 2))
    os.unlink(d + '/symlink')
    os.mkfifo(d + '/last')
def show(d):
    stats = {n: os.lstat(d + n) for n in ('', '/sub', '/file', '/sub/link', '/last')}
    return (sorted(os.listdir(d)), os.getxattr(d + '/sub', 'user.a'),
            {n: (s.st_ino, s.st_mode, s.st_nlink, s.st_mtime_ns) for n, s in stats.items()})
''')""".replace("\n", "\\n")


def start(make_program, mounted):
    program = make_program(mounted)
    program.do(f"import signal; {FAILS}; {WORK}; root = os.open('.', 0)")
    return program


def lose_changes(cluster, mounted, program):
    """Kills the master after early replies, and restarts it while the mount's daemon is stopped.
    The journal is synced every 100 ms, so that takes a few tries. Returns the directory."""
    daemon = mounted.daemon_pid()
    for number in range(TRIES):
        name = f"d{number}"
        program.do(f"os.mkdir('mark{number}'); work('{name}'); before = show('{name}'); "
                   f"os.kill({cluster.master.pid}, signal.SIGSTOP)")
        freeze(daemon)
        cluster.master.kill()
        cluster.master.start()
        if not cluster.exists(f"/{name}/last"):
            return name
        os.kill(daemon, signal.SIGCONT)
    raise AssertionError("no reply was early")


@pytest.mark.parametrize("is_secure", [False, True])
def test_a_restarted_master_gets_the_same_changes_again(make_cluster, make_mount, make_program,
                                                        request, is_secure):
    options = credentials(request.getfixturevalue("authority")) if is_secure else {}
    cluster = make_cluster(servers=0, **options)
    cluster.ok("mkdir", "/elsewhere")
    mounted = make_mount(cluster, *ASYNC)
    program = start(make_program, mounted)
    name = lose_changes(cluster, mounted, program)
    try:
        cluster.ok("mkdir", "/elsewhere/free")
        assert "replay" in cluster.ctl("--timeout", "1", "mkdir", "/held").err
        session = Session(cluster.master, os.environ.get("GFS_CREDENTIAL"))
        assert session.ok("NAME_LEASE", fixed64(1, session.id)) == {}, "a replay recalls none"
    finally:
        os.kill(mounted.daemon_pid(), signal.SIGCONT)
    program.do("os.fsync(root)")
    cluster.ok("mkdir", "/held")
    wait_until(lambda: session.ok("NAME_LEASE", fixed64(1, session.id)), "leases are granted")
    other = make_mount(cluster)
    program.do(f"assert show('{other / name}') == before")
    assert count(mounted, "changes_lost") == 0


def test_the_next_daemon_replays_them(make_cluster, make_mount, make_program):
    cluster = make_cluster(servers=0)
    mounted = make_mount(cluster, *ASYNC)
    program = start(make_program, mounted)
    upgrade(mounted)
    name = lose_changes(cluster, mounted, program)
    kill_daemon(mounted)
    program.do("os.fsync(root)")
    assert cluster.exists(f"/{name}/last") and count(mounted, "changes_lost") == 0


def test_an_evicted_session_reports_its_loss_once(make_cluster, make_mount, make_program):
    cluster = make_cluster(servers=0)
    mounted = make_mount(cluster, *ASYNC)
    program = start(make_program, mounted)
    name = lose_changes(cluster, mounted, program)
    try:
        cluster.ok("sessions", "evict", cluster.json("sessions")[0]["id"])
        cluster.ok("mkdir", "/held")
    finally:
        os.kill(mounted.daemon_pid(), signal.SIGCONT)
    wait_until(lambda: count(mounted, "changes_lost") == 1, "the loss is logged")
    crash(mounted)
    program.do(f"assert fails(lambda: os.fsync(root)) == {errno.EIO}; os.fsync(root)")
    program.do(f"assert not os.path.exists('{name}/last')")


def test_nothing_is_lost_when_the_leader_is_killed(group, make_mount, make_program):
    mounted = make_mount(group, *ASYNC)
    program = start(make_program, mounted)
    leader = group.wait_leader()
    program.do("os.mkdir('mark'); f = open('data', 'wb', 0); f.write(b'one'); work('d'); "
               f"before = show('d'); os.kill({leader.pid}, signal.SIGSTOP)")
    leader.kill()
    program.do("f.write(b'two'); os.fsync(f.fileno()); f.close()")
    assert group.get_bytes("/data") == b"onetwo"
    program.do(f"assert show('{make_mount(group) / 'd'}') == before")


def test_errors_are_synchronous_and_other_mounts_see_what_has_returned(cluster, make_mount):
    mounted, other = make_mount(cluster, *ASYNC), make_mount(cluster)
    os.mkdir(mounted / "d")
    for number in range(10):
        write(mounted / "d/new", b"%d" % number)
        os.rename(mounted / "d/new", mounted / "d/f")
        assert read(other / "d/f") == b"%d" % number
    with pytest.raises(OSError) as refusal:
        os.rmdir(mounted / "d")
    assert refusal.value.errno == errno.ENOTEMPTY


@pytest.mark.parametrize("options, is_early", [("async", True), ("async,sync", False),
                                               ("async_close", False)])
def test_only_async_has_early_replies(make_cluster, make_mount, options, is_early):
    cluster = make_cluster(servers=0, master_options=HTTP)
    mounted = make_mount(cluster, "-o", options)
    root = os.open(mounted.path, os.O_RDONLY)
    for number in range(10):
        os.mkdir(mounted / str(number))
        os.fsync(root)
    os.close(root)
    assert (requests(cluster, "SYNC") > 0) == is_early


def lose_a_receipt(cluster):
    """A session that is yet to reclaim, and the name and receipt of a directory that was lost."""
    session = Session(cluster.master, os.environ["GFS_CREDENTIAL"])
    session.ok("KEEPALIVE", session.keepalive_request() + wire.field(20, 1))

    def lose_receipt():
        name = b"kept-" + os.urandom(4).hex().encode()
        session.send("MKDIR", message(name) + wire.field(BASE_INODE, 1) + session.context())
        receipt = wire.read_frame(session.peer.sock)[3]
        if 2 not in wire.fields(receipt):
            return None
        cluster.master.kill()
        cluster.master.start()
        session.connect(cluster.master)
        if not cluster.exists("/" + name.decode()):
            return name.decode(), receipt
        assert session.reclaim()[0] == "OK"
        session.ok("KEEPALIVE", session.keepalive_request() + wire.field(20, 1))
        return None

    return session, *wait_until(lose_receipt, "an early reply is lost", 60)


def test_a_receipt_counts_only_unchanged_and_before_the_reclaim(make_cluster, authority):
    cluster = make_cluster(servers=0, **credentials(authority))
    session, name, receipt = lose_a_receipt(cluster)

    def replay(receipt):
        return session.ok("REPLAY", fixed64(1, session.id) + wire.field(2, receipt))

    assert b"proof" in replay(receipt.replace(b"kept-", b"else-"))[2]
    assert b"not of this session" in replay(b"\xff")[2]
    assert session.reclaim()[0] == "OK"
    wait_until(lambda: 2 not in replay(receipt), "its number is skipped")
    cluster.master.restart()
    session.connect(cluster.master)
    replay(receipt)
    assert not cluster.exists("/" + name) and not cluster.exists("/" + name.replace("kept", "else"))


def test_a_kept_receipt_does_not_apply_after_a_change_by_another_client(make_cluster, authority):
    cluster = make_cluster(servers=0, **credentials(authority))
    session, name, receipt = lose_a_receipt(cluster)
    other = Session(cluster.master, os.environ["GFS_CREDENTIAL"])
    assert session.reclaim()[0] == "OK"
    other.ok("MKDIR", message(b"other") + wire.field(BASE_INODE, 1) + other.context())
    cluster.master.kill()
    cluster.master.start()
    session.connect(cluster.master)
    session.ok("REPLAY", fixed64(1, session.id) + wire.field(2, receipt))
    assert cluster.exists("/other") and not cluster.exists("/" + name)


@pytest.mark.root
def test_a_receipt_is_skipped_only_once_that_is_durable(ext4, make_cluster, authority):
    cluster = make_cluster(servers=0, **credentials(authority))
    cluster.master.kill()
    cluster.master.data = shutil.move(cluster.master.data, ext4)
    cluster.master.start()
    session, _, receipt = lose_a_receipt(cluster)
    pause(0.5)  # replies would also wait for what the master's first tick stores

    def is_waiting():
        return not select.select([session.peer.sock], [], [], 1)[0]

    def replay_waits():
        session.send("REPLAY", fixed64(1, session.id) + wire.field(2, receipt))
        if is_waiting():
            return True
        assert b"out of order" in session.receive()[1]
        return False

    subprocess.run(["fsfreeze", "--freeze", ext4], check=True)
    try:
        session.send("RECLAIM", fixed64(1, session.id) + wire.field(4, 1))
        if not is_waiting():  # for an earlier change
            assert session.receive()[0] == "OK"
            wait_until(replay_waits, "the reply waits for the disk")
    finally:
        subprocess.run(["fsfreeze", "--unfreeze", ext4], check=True)
    assert session.receive()[0] == "OK"


@pytest.mark.root
def test_mount_8_passes_the_option_and_umount_waits(make_cluster, folder):
    cluster = make_cluster(servers=0, master_options=HTTP)

    def has_waited():  # on a slow machine the changes may be durable before umount begins
        in_private_machine(cluster.master.addr, tempfile.mkdtemp(dir=folder), """
            mount -t gfs -o async=on,connect_timeout=2m "gfs://$ADDR/" m
            name=m/$(basename "$HERE")
            mkdir $name.1 $name.2 $name.3
            umount m""")
        return requests(cluster, "SYNC") > 0
    wait_until(has_waited, "umount waits for the changes", 30)
    wait_until(lambda: cluster.json("sessions") == [], "the daemons have ended")
