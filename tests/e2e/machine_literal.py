"""Machines on which the manual's addresses and paths need no change. Root only.

The Nth is nodeN at 10.0.0.N, in a network namespace, and has its own /etc, /var/lib, /srv and /mnt.
"""

import contextlib
import os
import signal
import subprocess

from daemon import BIN, ROOT
from hosts import Switch
from machine_rig import ForegroundMachine, machines_on
from machine_site import Site
from waiting import SLOW, wait_until

STATE = "/var/lib/gfs/machine"
# The copies of other tests' mounts would keep those from ending.
BOOT = rf"""
    for path in $(findmnt -rno TARGET | grep /gfs-); do
        [[ $PWD/ = $path/* ]] || umount -l $path || true
    done
    for path in /etc /usr/sbin /var/cache /var/lib /var/log; do
        mkdir -p upper$path work$path
        mount -t overlay overlay -o lowerdir=$path,upperdir=upper$path,workdir=work$path $path
    done
    mkdir -p /etc/gfs etc/gfs srv/disk1 mnt/gfs var/backups run
    for path in /etc/gfs /srv /mnt /var/backups /run; do mount --bind .$path $path; done
    hostname $NAME
    echo 127.0.0.1 localhost >/etc/hosts
    printf '10.0.0.%s\n' '1 node1 a' '2 node2 b' '3 node3 c' '4 node4' '5 node5' >>/etc/hosts
    : >/etc/fstab
    ln -sf {os.path.abspath(BIN)}/gfs-mount /sbin/mount.gfs
    echo 'exec /usr/bin/python3 -B -m gfs.mapreduce.main "$@"' |
        sed '1i #!/bin/sh' | install /dev/stdin /sbin/gfs-mapreduce
    echo ready
    exec sleep infinity
"""


class LiteralMachine(ForegroundMachine):
    def switch_on(self):
        number = self.ip.split(".")[-1]
        self.renumber(f"10.0.0.{number}")
        self.daemons = {}
        self.holder = subprocess.Popen(
            self.host.wrap(["unshare", "--mount", "--uts", "bash", "-ec", BOOT]), cwd=self.folder,
            env={"NAME": f"node{number}", "PATH": "/usr/sbin:/usr/bin"}, stdout=subprocess.PIPE)
        with self.holder.stdout as said:
            assert said.readline() == b"ready\n"

    def argv(self, script):
        kept = [f"{name}={value}" for name, value in os.environ.items() if "SAN_OPTIONS" in name]
        return ["nsenter", f"--target={self.holder.pid}", "--mount", "--uts", "--net", "env", "-i",
                "-C", self.folder, f"HOME={self.folder}", *kept, "AWS_EC2_METADATA_DISABLED=true",
                f"PATH={os.path.abspath(BIN)}:/usr/sbin:/usr/bin", f"PYTHONPATH={ROOT}/python",
                f"LD_LIBRARY_PATH={os.path.abspath(BIN)}/../lib", "bash", "-o", "pipefail", "-ec",
                script]

    def begin(self, command):
        return super().begin(command.replace("--state state", f"--state {STATE}"))

    def write(self, path, text):
        subprocess.run(self.argv(f"cat >>{path}"), input=text, text=True, check=True)

    def start(self, command, name=None):
        """A daemon, which replaces the one of that name: by default, of the same program."""
        name = name or command.split()[0]
        self.end(name)
        with open(self.folder / f"{name}.log", "a") as log:
            self.daemons[name] = subprocess.Popen(
                self.argv("exec " + command), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                start_new_session=True)

    def end(self, *names):
        for daemon in filter(None, (self.daemons.pop(name, None) for name in names)):
            daemon.terminate()
            assert daemon.wait(60 * SLOW) == 0, daemon.args[-1]

    def eventually(self, script):
        """Repeats it until it succeeds, and returns its output."""
        def succeeds():
            ended = {name: daemon.returncode for name, daemon in self.daemons.items()
                     if daemon.poll() is not None}
            assert not ended
            self.done = self.attempt(script)
            return self.done.returncode == 0
        try:
            wait_until(succeeds, script, 120)
        finally:
            print(self.done.stdout, self.done.stderr)
        return self.done.stdout

    def kill(self):
        def kill_rest():
            pids = subprocess.check_output(["ip", "netns", "pids", self.host.space]).split()
            for pid in pids:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(pid), signal.SIGKILL)
            return not pids
        wait_until(kill_rest, "the processes of its namespace are gone", 60)
        for proc in filter(None, (self.holder, self.proc, *self.daemons.values())):
            proc.wait()

    def logs(self):
        paths = [path for pattern in ("err", "*.log", "srv/*/*.log", f"upper{STATE}/*.log")
                 for path in self.folder.glob(pattern)]
        return "".join(f"---- {path}\n{path.read_text()[-3000:]}" for path in paths)


class LiteralSite(Site):
    def localize(self, script):
        return script.replace("TOKEN", self.token or "TOKEN")


@contextlib.contextmanager
def literal_site(folder, count):
    with machines_on(Switch(), folder, LiteralMachine) as add:
        yield LiteralSite(add, count)
