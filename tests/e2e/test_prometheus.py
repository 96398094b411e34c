"""What Prometheus itself says of the figures and of the alerts."""

import os
import subprocess

from daemon import ROOT
from test_http import HTTP, get


def test_the_figures_are_to_its_taste(make_cluster):
    cluster = make_cluster(servers=1, master_options=HTTP, server_options=HTTP)
    cluster.put_bytes(b"1", "/f", "--goal", "1")
    for daemon in cluster.daemons():
        done = subprocess.run(["promtool", "check", "metrics"], input=get(daemon, "/metrics")[1],
                              capture_output=True, text=True)
        assert (done.returncode, done.stdout + done.stderr) == (0, "")


def test_alerts_come_when_they_are_to():
    done = subprocess.run(["promtool", "test", "rules", "gfs.rules.test.yaml"],
                          cwd=os.path.join(ROOT, "deploy", "prometheus"), capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
