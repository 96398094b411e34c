"""Machines for gfsctl init and join, each in a network namespace. Root only.

A ForegroundMachine runs the build's programs. A SystemdMachine boots a copy of a Debian root that
has the packages in /new; tools/packages_test.sh names that root in $MACHINE_ROOT.
"""

import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess
from pathlib import Path

from daemon import BIN
from waiting import SLOW, wait_until


class Machine:
    def __init__(self, host, folder):
        self.host, self.ip = host, host.ip
        self.folder = Path(folder).resolve() / host.ip
        self.folder.mkdir()
        self.proc = None

    def attempt(self, script):
        return subprocess.run(self.argv(script), capture_output=True, text=True,
                              stdin=subprocess.DEVNULL, timeout=150 * SLOW)

    def run(self, script):
        done = self.attempt(script)
        assert done.returncode == 0, f"{self.ip}: {script}\n{done.stdout}{done.stderr}"
        return done.stdout

    def follow(self, block):
        """Runs a block of the manual."""
        return self.run(block)

    def cut_power(self):
        self.host.stand_still()
        self.kill()

    def renumber(self, ip=None):
        self.host.renumber(ip)
        self.ip = self.host.ip

    def wipe(self):
        shutil.rmtree(self.folder)
        self.folder.mkdir()


class ForegroundMachine(Machine):
    """/srv, /mnt and the home directory are in its folder."""

    command = None
    bin = BIN

    def argv(self, script):
        script = re.sub(r"(?<![\w.])/(srv|mnt)/", rf"{self.folder}/\1/", script)
        (self.folder / "mnt").mkdir(exist_ok=True)
        kept = [f"{name}={value}" for name, value in os.environ.items()
                if "SAN_OPTIONS" in name or name == "OPENSSL_CONF"]
        return self.host.wrap(["env", "-i", "-C", self.folder, f"HOME={self.folder}", *kept,
                               f"PATH={os.path.abspath(self.bin)}:/usr/bin:/bin",
                               "bash", "-ec", script])

    def begin(self, command):
        self.command = command
        with open(self.folder / "out", "w") as out, open(self.folder / "err", "w") as err:
            self.proc = subprocess.Popen(self.argv("exec " + command), stdout=out, stderr=err,
                                         stdin=subprocess.DEVNULL)
        return self

    def banner(self):
        out = self.folder / "out"
        wait_until(lambda: out.read_text().endswith("\n") or self.proc.poll() is not None,
                   f"{self.ip} is ready", 60)
        assert self.proc.poll() is None, self.errors()
        return out.read_text()

    def errors(self):
        return (self.folder / "err").read_text()

    def follow(self, block):
        if block.startswith("apt "):
            return ""
        if "--install" not in block:
            return self.run(block)
        self.stop()
        return self.begin(block.replace("--install", "--state state")).banner()

    def systemctl(self, action, unit):
        """For a chunkserver. In the foreground, all daemons stop and start together."""
        if action == "reload":
            self.run(f"kill -HUP $(cat /srv/{unit.removeprefix('gfs-chunkserver@')}/*.pid)")
        elif action == "stop":
            self.stop()
        else:
            assert action == "start"
            self.follow("gfsctl join --install")

    def switch_on(self):
        self.host.heal()
        if self.command:
            self.begin(self.command)

    def stop(self):
        if self.proc:
            self.proc.terminate()
            assert self.proc.wait(60 * SLOW) == 0, self.errors()
            self.proc = None

    def kill(self):
        if self.proc:
            self.proc.kill()
            self.proc.wait()
            self.proc = None
        wait_until(lambda: f"{self.folder}/" not in Path("/proc/mounts").read_text(),
                   "it is unmounted")

    def wipe(self):
        super().wipe()
        self.command = None

    def logs(self):
        paths = [path for pattern in ("err", "*/*.log", "srv/*/*.log")
                 for path in self.folder.glob(pattern)]
        return "".join(f"---- {path}\n{path.read_text()[-3000:]}" for path in paths)


class SystemdMachine(Machine):
    BOOT = """
        mkdir -p upper work root
        mount -t overlay overlay -o "lowerdir=$MACHINE_ROOT,upperdir=upper,workdir=work" root
        cd root
        mount -t proc proc proc
        mount --bind -o ro proc/sys proc/sys
        mount -t sysfs -o ro sysfs sys
        mount -t cgroup2 cgroup2 sys/fs/cgroup
        mount -t tmpfs tmpfs run
        mount -t tmpfs -o mode=755 tmpfs dev
        for node in null zero full random urandom tty ptmx fuse; do cp -a /dev/$node dev; done
        mount --bind "$MACHINE_ROOT/var/cache/apt/archives" var/cache/apt/archives
        pivot_root . mnt
        umount -l mnt
        mount --make-rshared /
        exec env -i container=gfs /usr/sbin/chroot . /lib/systemd/systemd
    """

    def init_pid(self):
        return Path(f"/proc/{self.proc.pid}/task/{self.proc.pid}/children").read_text().strip()

    def argv(self, script):
        return ["nsenter", "--target", self.init_pid(), "--mount", "--pid", "--ipc", "--uts",
                "--net", "--root", "--wdns=/new", "env", "-i", "HOME=/root",
                "DEBIAN_FRONTEND=noninteractive", "PATH=/usr/sbin:/usr/bin:/sbin:/bin",
                "bash", "-ec", script]

    def switch_on(self):
        self.host.heal()
        hierarchy = self.folder / "cgroup"
        hierarchy.mkdir(exist_ok=True)
        subprocess.run(["mount", "-t", "cgroup2", "cgroup2", hierarchy], check=True)
        self.cgroup = hierarchy / f"gfs-{os.getpid()}-{self.ip}"
        self.cgroup.mkdir()
        boot = self.host.wrap(["unshare", "--mount", "--pid", "--ipc", "--uts", "--cgroup",
                               "--fork", "--kill-child", "sh", "-ec", self.BOOT])
        self.proc = subprocess.Popen(
            ["sh", "-ec", f"echo $$ >{self.cgroup}/cgroup.procs; exec {shlex.join(boot)}"],
            cwd=self.folder)
        wait_until(lambda: self.init_pid() and
                   self.attempt("systemctl is-active basic.target").returncode == 0, "systemd", 60)

    def remove_cgroup(self):
        for path, _, _ in os.walk(self.cgroup, topdown=False):
            with contextlib.suppress(OSError):
                os.rmdir(path)
        return not self.cgroup.exists()

    def kill(self):
        if self.proc:
            if self.proc.poll() is None:
                os.kill(int(self.init_pid()), signal.SIGKILL)
            self.proc.wait(60)
            self.proc = None
            wait_until(self.remove_cgroup, "its processes are gone", 60)
            subprocess.run(["umount", self.cgroup.parent], check=True)

    def logs(self):
        if not self.proc or self.proc.poll() is not None:
            return ""
        return self.attempt("journalctl --no-pager --lines=60 --unit='gfs*'").stdout


@contextlib.contextmanager
def machines_on(switch, folder, kind):
    """Yields a function that adds a machine. pytest shows their logs if the test fails."""
    def add():
        machine = kind(switch.add_host(), folder)
        stack.callback(machine.kill)
        stack.callback(lambda: print(machine.logs()))
        machine.switch_on()
        return machine

    with contextlib.ExitStack() as stack:
        stack.callback(switch.close)
        yield add
