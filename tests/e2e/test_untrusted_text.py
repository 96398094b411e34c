"""Text chosen by users and peers reaches terminals and logs escaped; counts agree with nouns."""

import os
import pty
import re
import subprocess

import pytest

from daemon import BIN
from waiting import wait_until

ODD = "\x1b]0;x\x07\x9b2J\x7f\u202e"
SHOWN = r"\x1b]0;x\x07\xc2\x9b2J\x7f\xe2\x80\xae"
UNSAFE = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u202e\udc80-\udcff]")


def on_terminal(cluster, *args, **env):
    ours, theirs = pty.openpty()
    seen = b""
    with cluster.popen("--progress", "never", *args, stdin=subprocess.DEVNULL, stdout=theirs,
                       stderr=theirs, env=dict(os.environ, NO_COLOR="1", **env)):
        os.close(theirs)
        try:
            while data := os.read(ours, 65536):
                seen += data
        except OSError:  # the other end is closed
            pass
    os.close(ours)
    return seen.decode(errors="surrogateescape")


def test_control_characters_reach_no_terminal_and_no_log(make_cluster, tmp_path):
    cluster = make_cluster(servers=2, racks=["r" + ODD, "plain"],
                           master_options=["--log-level", "debug", "--audit", "all"])
    server, folder = cluster.servers[0].addr, f"/d{ODD}\udc9b"
    path = f"{folder}/f{ODD}"
    (tmp_path / "names").write_text(f"user u{ODD} 5001 5001\ngroup g{ODD} 5001\n")
    cluster.ok("mkdir", folder)
    cluster.put_bytes(b"x", path)
    cluster.ok("chown", "5001:5001", path)
    cluster.ok("policy", "set", "--force", folder, "racks=3", "quota_files=9")
    cluster.ok("snapshot", path, path + "2")
    cluster.ok("rm", path + "2")
    showing = [["servers"], ["top", "--once"], ["why", server], ["why", path], ["ls", "-lR", "/"],
               ["tree", "/"], ["find", "/"], ["stat", path], ["du", folder], ["getfacl", path],
               ["checksum", path], ["scrub", path], ["trash", "ls"], ["events"], ["fsck"],
               ["policy", "explain", folder], ["whatif", "--down", "rack:r" + ODD],
               ["stat", path + "3"], [ODD], ["set", ODD, ODD], ["drain", ODD]]
    for args in showing + [["repair"], ["access", path], ["complete", "--", "ls", "/"]]:
        for options in ([], ["--json"]):
            seen = on_terminal(cluster, *options, *args, GFS_NAMES=str(tmp_path / "names"))
            assert not UNSAFE.search(seen), (options, args, seen)
            assert options or args not in showing or SHOWN in seen, (args, seen)
    assert cluster.json("ls", folder)[0]["name"] == "f" + ODD
    wait_until(lambda: SHOWN in cluster.master.log(10000), "the rack in the master's log")
    logs = [daemon.log_path for daemon in cluster.daemons()]
    for log in logs + [os.path.join(cluster.master.data, "audit.log")]:
        with open(log, errors="surrogateescape") as file:
            assert not UNSAFE.search(file.read()), log


@pytest.mark.usefixtures("no_credentials")
@pytest.mark.parametrize("program, options", [
    ("gfs-master", ["--backup", "-"]),
    ("gfs-master", ["--restore", "missing" + ODD]),
    ("gfs-master", ["--rebuild-from-chunkservers"]),
    ("gfs-chunkserver", ["--convert", "segment"]),
    ("gfs-chunkserver", ["--master", "127.0.0.1:1"]),
], ids=["backup", "restore", "rebuild", "convert", "start"])
def test_a_daemon_escapes_the_paths_in_its_errors(tmp_path, program, options):
    data = tmp_path / ("d" + ODD)
    data.mkdir()
    (data / "foreign").touch()
    argv = [os.path.abspath(os.path.join(BIN, program)), "--data", data, "--listen", "127.0.0.1:0"]
    done = subprocess.run(argv + options, cwd=tmp_path, capture_output=True, timeout=60)
    said = done.stderr.decode(errors="surrogateescape")
    assert done.returncode == 1 and not UNSAFE.search(said), said
    assert re.search(f"^{program}: .*{re.escape(SHOWN)}.*\n", said, re.MULTILINE), said


def test_one_of_a_kind_is_singular(make_cluster, tmp_path):
    cluster = make_cluster(servers=1, master_options=["--goal", "1"])
    (tmp_path / "d").mkdir()
    (tmp_path / "d" / "f").write_text("x")
    said = on_terminal(cluster, "put", "-r", tmp_path / "d", "/")
    for args in ["df", "du /d", "stat /d /d/f", "tree /", "fsck", "scrub /d/f", "policy explain /d",
                 "why /d/f", "why /d", f"scrub {cluster.servers[0].addr}", "rm -r /d", "df",
                 f"whatif --down {cluster.servers[0].addr}"]:
        said += cluster.ok(*args.split()).text
    assert "1 file " in said and "1 directory" in said
    assert not re.findall(r".*(?<![\d.])1 (?:file|directorie|chunk|replica|byte|entrie)s\b.*", said)
