"""A cluster's authority, and the credentials it gives."""

import os
import subprocess

import wire
from daemon import BIN, Daemon
from waiting import SLOW

GFSCTL = os.path.join(BIN, "gfsctl")
OPENSSL_CONF = os.path.join(os.path.dirname(os.path.abspath(__file__)), "openssl.cnf")


class Authority:
    def __init__(self, path):
        self.path = path
        self.run("init", path, "films")

    @staticmethod
    def run(*args):
        done = subprocess.run([GFSCTL, "security", *args], capture_output=True, text=True,
                              timeout=20 * SLOW)
        assert done.returncode == 0, done.stderr
        return done.stdout.split()

    def issue(self, role, host="node", *options):
        return self.run("issue", self.path, "--role", role, host, *options)[0]

    def user(self, name, *options):
        return self.run("user", "add", self.path, name, *options)[0]

    def revoke(self, name):
        self.run("revoke", self.path, name)


def credentials(authority):
    return {"master_options": ["--credential", authority.issue("master"),
                               "--repair-grace-s", "1"],
            "server_options": ["--credential", authority.issue("chunkserver")]}


def drop_credentials(patch):
    """Takes back the credentials that conftest.py gives to every program."""
    patch.setenv("GFS_CREDENTIAL", "")
    patch.setattr(Daemon, "credentials", {})
    patch.setattr(wire, "credentials", {})
