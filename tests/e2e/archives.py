"""Two clusters with different CAs, and the routes of a backup between them."""

import hashlib
import itertools
import os
import stat
import subprocess
import sys
from pathlib import Path

from authority import Authority, credentials
from cluster import MIB, Cluster
from daemon import ROOT
from gateways import Gateway
from link import Link
from test_encryption import new_key
from waiting import wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

NUMBERS = itertools.count()


class Site(Cluster):
    """`traffic` gets the length of all that passes `url` or reaches or leaves a chunkserver."""

    def __init__(self, folder):
        os.mkdir(folder)
        self.authority = Authority(os.path.join(folder, "ca"))
        self.admin = self.authority.user("ann", "--groups", "admin")
        self.traffic = []
        self.links = [Link(on_bytes=lambda data: self.traffic.append(len(data))) for _ in range(4)]
        self.url = f"gfs://{self.links[0].addr}"
        self.gateways = []
        super().__init__(folder, servers=0, **credentials(self.authority))

    def start(self):
        self.links[0].target = self.master.start().addr
        key = new_key(os.path.join(self.folder, "data.key"))
        for host, link in zip("abc", self.links[1:]):
            link.target = self.add_server("--data-key", key, "--host", host,
                                          "--advertise", link.addr).addr
        self.wait_servers_up(3)
        self.ok("policy", "set", "/", "goal=1", "chunk_size=1M")
        self.ok("set", "code_retry_leases", "0")
        self.fs = gfs.connect(self.master.addr, credential=self.admin)

    def daemons(self):
        return super().daemons() + self.gateways

    def ctl_argv(self, *args):
        return super().ctl_argv("--credential", self.admin, *args)

    def gateway(self, root):
        name = f"s3-{len(self.gateways)}"
        credential = self.authority.issue("gateway", name, "--caller-uids", "1000-1999",
                                          "--directory", root)
        self.gateways.append(Gateway(self, name, ["--credential", credential, "--root", root]))
        return self.gateways[-1].start()

    def patch(self, path, offset, data):
        with self.fs.open(path, "r+b") as file:
            file.seek(offset)
            file.write(data)

    def describe(self, path):
        st = self.fs.lstat(path)
        facts = [st.st_mode, st.st_uid, st.st_gid, st.st_mtime_ns, st.st_atime_ns, st.st_rdev,
                 {name: self.fs.getxattr(path, name, follow_symlinks=False)
                  for name in self.fs.listxattr(path, follow_symlinks=False)
                  if name not in ("trusted.gfs.backup", "trusted.gfs.backup-of")}]
        if stat.S_ISREG(st.st_mode):
            attr = self.fs.stat(path)
            facts += [st.st_blocks, attr.goal, attr.chunk_size_bytes,
                      hashlib.sha256(self.fs.read(path)).hexdigest()]
        elif stat.S_ISLNK(st.st_mode):
            facts.append(self.fs.readlink(path))
        elif stat.S_ISDIR(st.st_mode):
            facts.append([(value.key, value.value) for value in self.fs.policy(path).values])
        return st, facts

    def inventory(self, top):
        found, first_names, names = {}, {}, [""]
        for name in names:
            st, facts = self.describe(top + name)
            found[name] = [first_names.setdefault(st.st_ino, name), *facts]
            if stat.S_ISDIR(st.st_mode):
                names += [f"{name}/{below}" for below in self.fs.listdir(top + name)]
        return found


class Route:
    """From the directory `top` of site a to that of site b, directly or through `local`."""

    def __init__(self, sites, folder, is_direct, is_encrypted=False):
        self.a, self.b = sites
        self.is_direct = is_direct
        self.top = f"/t{next(NUMBERS)}"
        self.local = Path(folder, "back up")
        self.passphrase = Path(folder, "passphrase")
        self.passphrase.write_text("correct horse\n")
        self.a.fs.mkdir(self.top)
        self.operands = [self.a.url + self.top, self.local]
        if is_direct:
            self.operands[1:] = [self.b.url + self.top, "--target-credential", self.b.admin]
        self.secret = ["--passphrase-file", self.passphrase] if is_encrypted else []
        clear = [] if is_direct or is_encrypted else ["--unencrypted"]
        self.command = ["mirror", "--archive", *self.secret, *clear, *self.operands]

    def restore(self, *options):
        if not self.is_direct:
            self.b.ok("mirror", "--archive", "--force", *self.secret, *options, self.local,
                      self.b.url + self.top)

    def copy(self, *options):
        summary = self.a.json(*self.command, *options)
        self.restore(*options)
        return summary

    def check(self):
        assert self.b.inventory(self.top) == self.a.inventory(self.top)

    def begin_slowly(self, rate):
        """Returns when the target has 2 MiB."""
        def has_some():
            assert run.poll() is None
            if self.is_direct:
                return sum(self.b.traffic) > 2.2 * MIB
            return sum(self.a.traffic) > 3 * MIB
        self.a.traffic.clear()
        self.b.traffic.clear()
        run = self.a.popen(*self.command, "--bwlimit", rate, stdout=subprocess.DEVNULL)
        wait_until(has_some, "a part is copied")
        return run
