"""`make demo MASTERS=3`, with a small file."""

import os
import re
import signal
import subprocess

from daemon import BIN

DEMO = os.path.join(os.path.dirname(__file__), "..", "..", "tools", "demo.sh")


def test_the_demo_outlives_its_leader_and_a_chunkserver(folder, no_credentials):
    os.symlink(os.path.abspath(BIN), os.path.join(folder, "bin"))
    env = dict(os.environ, BUILD=folder, MASTERS="3", DEMO_MIB="32")
    demo = subprocess.Popen([DEMO], env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                            text=True, start_new_session=True)
    try:
        said, _ = demo.communicate()
    finally:
        if demo.poll() is None:
            os.killpg(demo.pid, signal.SIGTERM)  # it stops its cluster
            print(demo.communicate()[0])
    assert demo.returncode == 0 and said.splitlines()[-1].startswith("demo: PASS"), said
    assert re.search(r"kill -9 master[123], which leads", said), said
    assert "code 4+2, 6 of 6 parts ok" in said and "two more killed, read back identical" in said, said
    assert os.listdir(folder) == ["bin"]
