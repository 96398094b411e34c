"""A soak test that is killed leaves neither processes nor network namespaces behind."""

import os
import select
import subprocess
import sys
from pathlib import Path

import pytest

from daemon import ROOT
from waiting import wait_until

SOAK = '''
import subprocess
import cleaner, net
cleaning = cleaner.start()
network = net.Net()
machine = subprocess.Popen(["sleep", "600"], start_new_session=True)
print(machine.pid, network.bridge, flush=True)
input()
'''


@pytest.mark.skipif(os.geteuid() != 0, reason="namespaces need root")
def test_a_killed_soak_leaves_nothing_behind():
    with subprocess.Popen([sys.executable, "-c", SOAK], cwd=Path(ROOT, "tests/soak"), text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as soak:
        pid, name = soak.stdout.readline().split()
        namespace = Path("/run/netns", name)
        machine = os.pidfd_open(int(pid))
        assert namespace.exists()
        soak.kill()
    wait_until(lambda: select.select([machine], [], [], 0)[0], "the machine's process has ended")
    wait_until(lambda: not namespace.exists(), "the network namespace is gone")
    os.close(machine)
