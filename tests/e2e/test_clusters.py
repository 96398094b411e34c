"""Clusters by their names, out of the user's configuration file."""

import os
import subprocess

from daemon import BIN
from waiting import SLOW


def test_clusters_have_names(cluster, tmp_path):
    config = tmp_path / "gfs.conf"
    env = dict(os.environ, GFS_MASTER=cluster.master.addr, XDG_CONFIG_HOME=str(tmp_path))

    def run(*args, **more):
        done = subprocess.run([os.path.join(BIN, "gfsctl"), *args], env={**env, **more}, capture_output=True,
                              text=True, timeout=60 * SLOW)
        return done.returncode, done.stdout + done.stderr
    cluster.ok("mkdir", "/here")
    ls = "--timeout", "30", "ls"  # the file's one second is for the masters that are not there
    assert run("--cluster", "home", "ls")[0] == 2, "there is no file"
    config.write_text(f"timeout_s = 1\nmaster = 127.0.0.1:1\n\n[home]\nmaster = {cluster.master.addr}\n"
                      "[empty]\n[away]\nmaster = 127.0.0.1:2 # far\n")
    assert run(*ls) == (0, "here\n"), "the environment comes before the file's default"
    assert "127.0.0.1:1" in run("ls", GFS_MASTER="")[1]
    assert run("--cluster", "home", *ls, GFS_MASTER="127.0.0.1:1") == (0, "here\n")
    code, said = run("--cluster", "away", "ls")
    assert code == 1 and "127.0.0.1:2" in said
    assert run("--cluster", "away", "--master", cluster.master.addr, *ls) == (0, "here\n")
    code, said = run("--cluster", "hone", "ls")
    assert code == 2 and "there is no [hone]" in said
    config.write_text("[home]\nmastr = x:1\n")
    code, said = run("--cluster", "home", "ls")
    assert code == 2 and "gfs.conf:2" in said and "did you mean master?" in said
