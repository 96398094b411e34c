"""What the kubelet and the sidecars expect of gfs-csi beyond its calls."""
# flake8: noqa: F811

import contextlib
import os
import select
import shutil
import socket
import socketserver
import subprocess
import threading

import grpc
import pytest

from authority import credentials
from cluster import MIB
from csi import capability, status
from test_csi import Driver, Node, controller, node, site  # noqa: F401
from waiting import SLOW, wait_until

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


def restart_mounter(node, *options):
    node.mounter.stop()
    node.mounter.args += options
    node.mounter.start()


def test_a_stopping_mounter_serves_its_pods_until_they_have_ended(site, controller, node):
    restart_mounter(node, "--grace-s", "1h")
    pod = node.publish("v")
    node.mounter.proc.terminate()
    wait_until(lambda: "csi_mounter_stopping" in node.mounter.log.read_text(), "it is stopping")
    controller.create("late")
    (node.folder / "late").mkdir()
    with pytest.raises(grpc.RpcError, match="mounter is stopping"):
        node("NodeStageVolume", id="late", staging_path=str(node.folder / "late"),
             capability=capability())
    (pod / "state").write_text("saved")
    node("NodeUnpublishVolume", id="v", path=str(pod))
    node("NodeUnstageVolume", id="v", path=str(node.staging))
    assert node.mounter.proc.wait(40 * SLOW) == 0
    assert site.get_bytes("/kubernetes/volumes/v/state") == b"saved"


def test_publishing_again_repairs_a_pods_path_after_a_lost_mounter(site, node):
    restart_mounter(node, "--grace-s", "1", "--node", "node7")
    pod = node.publish("v", group="2000")
    (pod / "f").write_text("kept")
    wait_until(lambda: '"node7"' in site.ctl("status", "--json").text, "the node's name is shown")
    node.mounter.stop()
    assert status(node.publish, "v", group="2000") == "UNAVAILABLE"
    with pytest.raises(OSError, match="not connected"):
        (pod / "g").touch()
    node.mounter.start()
    for _ in range(2):
        assert (node.publish("v", group="2000") / "f").read_text() == "kept"
    assert sorted(node.mounts()) == [str(pod), str(node.staging)]


@contextlib.contextmanager
def relay(master, source):
    """Yields an address through which the master sees its clients at `source`."""
    host, port = master.rsplit(":", 1)

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError), \
                    socket.create_connection((host, port), source_address=(source, 0)) as far:
                other = {far: self.request, self.request: far}
                while data := (ready := select.select(other, [], [])[0][0]).recv(MIB):
                    other[ready].sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()


def test_each_node_has_its_own_limit_on_sessions(site, controller, node, tmp_path):
    node.publish("v")
    site.ok("set", "user_sessions_max", "1")
    with relay(site.master.addr, "127.0.0.2") as master:
        other = Node(tmp_path, "--master", master, "--credential", site.gateway)
        try:
            other.stage("v")
            (tmp_path / "second").mkdir()
            with pytest.raises(grpc.RpcError, match="user_sessions_max"):
                other("NodeStageVolume", id="v", staging_path=str(tmp_path / "second"),
                      capability=capability())
        finally:
            site.ok("unset", "user_sessions_max")
            for point in other.mounts():
                subprocess.run(["umount", "-lic", point], check=False)
            other.stop()
            other.mounter.stop()


def test_credentials_that_replace_revoked_ones_are_taken_up(site, controller, node, tmp_path):
    pod = node.publish("v")
    (pod / "f").write_text("before")
    authority = site.authority
    old = shutil.copy(os.environ["GFS_CREDENTIAL"], tmp_path)
    for name in ("csi", "node"):  # the servers have the second name too
        authority.revoke(name)
    credentials(authority)
    authority.user("csi", "--groups", "admin")
    authority.issue("gateway", "node", "--caller-uids", "1-65535", "--directory", "/kubernetes",
                    "--no-root-squash")
    wait_until(lambda: "revoked" in site.ctl("--credential", old, "stat", "/").err, "it is refused")
    wait_until(lambda: site.ctl("stat", "/").code == 0, "the master has its new credential")
    assert status(controller.create, "new") != "OK"
    assert controller.proc.wait(40 * SLOW) == 1
    controller.start()
    controller.create("new")
    wait_until(lambda: subprocess.call(["sh", "-c", "printf after >g"], cwd=pod) == 0, "it writes",
               60)
    assert site.get_bytes("/kubernetes/volumes/v/g") == b"after"
