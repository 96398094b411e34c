"""What is in the trash stays as it was, whoever has it open for writing."""

import os
import subprocess

import pytest

from daemon import BUILD, ROOT
from test_libgfs import build_with_pkg_config
from waiting import wait_until

LENGTH = 200_000


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    return build_with_pkg_config(
        os.path.join(ROOT, "tests", "e2e", "programs", "overwrite.c"),
        str(tmp_path_factory.mktemp("overwrite") / "overwrite"),
        os.path.join(BUILD, "lib", "pkgconfig"))


class Writer:
    def __init__(self, program, cluster, path):
        self.proc = subprocess.Popen(
            [program, cluster.master.addr, path, str(LENGTH)], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, text=True,
            env=dict(os.environ, LD_LIBRARY_PATH=os.path.join(BUILD, "lib")))
        assert self.proc.stdout.readline() == "ready\n"

    def overwrites(self):
        self.proc.stdin.write("\n")
        self.proc.stdin.flush()
        answer = self.proc.stdout.readline().strip()
        assert self.proc.wait(30) == 0
        return answer


def leases_ended(cluster):
    with open(cluster.master.log_path) as log:
        return sum("event=lease_ended" in line and "err=OK" in line for line in log)


def test_an_open_writer_does_not_change_what_is_in_the_trash(make_cluster, program):
    cluster = make_cluster(servers=3)
    cluster.ok("mkdir", "-p", "/d/e")
    removed = Writer(program, cluster, "/removed")
    below = Writer(program, cluster, "/d/e/below")
    replaced = Writer(program, cluster, "/replaced")
    other = Writer(program, cluster, "/other")
    cluster.ok("rm", "/removed")
    cluster.ok("rm", "-r", "/d")
    cluster.put_bytes(b"new", "/replaced", "--force")
    wait_until(lambda: leases_ended(cluster) == 3, "their leases have ended")
    assert removed.overwrites() == below.overwrites() == replaced.overwrites() == "removed"
    assert other.overwrites() == "OK"
    cluster.ok("undelete", "/removed")
    cluster.ok("undelete", "-r", "/d")
    cluster.ok("undelete", "/replaced", "--to", "/was")
    for path in ("/removed", "/d/e/below", "/was"):
        assert cluster.get_bytes(path) == b"a" * LENGTH
    assert cluster.get_bytes("/other") == b"b" * LENGTH
