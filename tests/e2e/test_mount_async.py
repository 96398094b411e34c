"""-o async and -o writeback: what has returned outlasts the leader, and others see it."""
# flake8: noqa: F811

import errno
import os

import pytest

from mounts import make_mount, read, write  # noqa: F401
from test_mount_faults import group, make_program  # noqa: F401
from test_mount_helper import in_private_machine
from test_mount_restart import FAILS
from waiting import wait_until

pytestmark = pytest.mark.fuse

ASYNC = ["-o", "async"]
BOTH = pytest.mark.parametrize("option", ["async", "writeback"])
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


@BOTH
def test_nothing_is_lost_when_the_leader_is_killed(group, make_mount, make_program, option):
    mounted = make_mount(group, "-o", option)
    program = start(make_program, mounted)
    leader = group.wait_leader()
    program.do("os.mkdir('mark'); f = open('data', 'wb', 0); f.write(b'one'); work('d'); "
               f"before = show('d'); os.kill({leader.pid}, signal.SIGSTOP)")
    leader.kill()
    program.do("f.write(b'two'); os.fsync(f.fileno()); f.close()")
    assert group.get_bytes("/data") == b"onetwo"
    program.do(f"assert show('{make_mount(group) / 'd'}') == before")


@BOTH
def test_errors_are_synchronous_and_others_see_what_has_returned(cluster, make_mount, option):
    mounted, other = make_mount(cluster, "-o", option), make_mount(cluster)
    os.mkdir(mounted / "d")
    for number in range(10):
        write(mounted / "d/new", b"%d" % number)
        os.rename(mounted / "d/new", mounted / "d/f")
        assert read(other / "d/f") == b"%d" % number
    with pytest.raises(OSError) as refusal:
        os.rmdir(mounted / "d")
    assert refusal.value.errno == errno.ENOTEMPTY


@pytest.mark.root
@pytest.mark.parametrize("option", ["async=on", "writeback"])
def test_mount_8_passes_the_option_and_umount_waits(cluster, folder, option):
    in_private_machine(cluster.master.addr, folder, f"""
        mount -t gfs -o {option},connect_timeout=2m "gfs://$ADDR/" m
        for n in $(seq 20); do mkdir m/d$n; echo $n >m/d$n/f; done
        umount m""")
    assert cluster.get_bytes("/d20/f") == b"20\n"
    wait_until(lambda: cluster.json("sessions") == [], "the daemons have ended")
