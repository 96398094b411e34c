"""Clusters whose masters hold the CA, and whose credentials renew themselves."""

import os
import shutil
import ssl
import subprocess

from authority import GFSCTL, Authority
from cluster import Result
from masters import GroupCluster
from waiting import SLOW


def gfsctl(home, *args, stdin=b""):
    """As on a machine that has nothing but that home directory."""
    os.makedirs(home, exist_ok=True)
    env = {name: value for name, value in os.environ.items()
           if not name.startswith(("GFS_", "XDG_"))}
    done = subprocess.run([GFSCTL, *map(str, args)], input=stdin, capture_output=True,
                          env={**env, "HOME": str(home)}, timeout=60 * SLOW)
    return Result(args, done.returncode, done.stdout, done.stderr)


def certificate(path):
    return ssl._ssl._test_decode_cert(str(path))


def expiry(path):
    return ssl.cert_time_to_seconds(certificate(path)["notAfter"])


class EnrolledCluster(GroupCluster):
    """All chunkservers share one credential file, like the disks of one machine."""

    def __init__(self, folder, count=1, servers=1, master_options=()):
        super().__init__(folder, count, servers, ["--goal", max(servers, 1), *master_options])
        self.authority = Authority(self.path("authority"))
        for master in self.masters:
            master.credential = shutil.copy(self.authority.issue("master", master.name), folder)
        self.admin = self.masters[0].credential

    def path(self, name):
        return os.path.join(self.folder, name)

    def ctl_argv(self, *args):
        return super().ctl_argv("--credential", self.admin, *args)

    def token(self, *args):
        return self.ok("token", "create", *args).text.strip()

    def login(self, token, name, *args):
        self.ok("login", token, "--to", self.path(name), *args)
        return self.path(name)

    def start(self):
        self.master.start()
        self.wait_leader()
        self.ok("ca", "import", self.authority.path)
        token = self.token("--role", "master", "--uses", "unlimited")
        for master in self.masters:
            self.login(token, master.credential)
        self.disks = self.login(token, "disks.cred", "--role", "chunkserver", "--name", "disks")
        self.admin = self.login(self.token("boss", "--groups", "admin"), "boss.cred")
        for _ in range(self.first_count):
            server = self.add_server("--credential", self.disks, start=False)
            del server.args[:2]  # it finds the masters in its credential
            server.start()
        self.wait_servers_up(self.first_count)
        return self
