"""What the kubelet and the sidecars expect of gfs-csi beyond its calls."""
# flake8: noqa: F811

import contextlib
import os
import subprocess

import grpc
import pytest

from cluster import MIB
from patient import patient_daemons  # noqa: F401
from test_csi import Driver, controller, node, site  # noqa: F401
from waiting import SLOW

pytestmark = [pytest.mark.root, pytest.mark.fuse]


def test_users_with_one_fs_group_can_change_each_others_files(controller, node):
    controller.create("v")
    pod = node.publish("v", group="2000")
    for user in (1000, 1001):
        subprocess.run(["sh", "-ec", f"mkdir -p d; echo {user} >>d/log; touch d/{user}"], cwd=pod,
                       user=user, group=user, extra_groups=[2000], umask=0o077, check=True)
    assert (pod / "d/log").read_text() == "1000\n1001\n"
    assert (pod / "d/log").stat().st_mode & 0o777 == 0o660


def test_a_snapshots_size_leaves_a_restored_volume_its_space(controller):
    for name, size, restored in (("limited", 5 * MIB, 5 * MIB), ("unlimited", 0, 1024 * MIB)):
        controller.create(name, size)
        snapshot = controller("CreateSnapshot", name=name, volume_id=name).snapshot
        assert snapshot.size_bytes == restored


def test_a_failed_registration_ends_the_driver(tmp_path):
    driver = Driver(tmp_path, "node", "--master", "127.0.0.1:1")
    driver("NotifyRegistrationStatus", registered=True)
    driver("NodeGetInfo")
    with contextlib.suppress(grpc.RpcError):  # it may exit first
        driver("NotifyRegistrationStatus", registered=False, error="no answer")
    assert driver.proc.wait(40 * SLOW) == 1 and not os.path.exists(driver.socket)
