"""gfs-csi in its three roles, on a cluster with credentials."""

import concurrent.futures
import errno
import fcntl
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import tempfile
import types

import grpc
import pytest

from authority import Authority, credentials
from cluster import MIB, Cluster, random_bytes
from csi import METHODS, READ_ONLY_MANY, READ_WRITE_ONCE, Client, capability, pairs, status
from daemon import BIN, is_running, wait_logged
from mounts import is_mounted
from stacks import descendants
from waiting import SLOW, wait_until

pytestmark = [pytest.mark.root, pytest.mark.fuse]
VOLUMES = "/kubernetes/volumes"


class Driver(Client):
    def __init__(self, folder, role, *args):
        super().__init__(folder / f"{role}.sock")
        self.log_path = folder / f"{role}.log"
        self.args = ["--role", role, "--endpoint", f"unix://{self.socket}",
                     "--mounter", folder / "mounter.sock", *args]
        self.start()

    @property
    def log(self):
        for pid in [self.proc.pid, *descendants(self.proc.pid)]:
            wait_logged(types.SimpleNamespace(pid=pid, poll=self.proc.poll))
        return self.log_path

    def start(self, programs=BIN):
        with open(self.log_path, "wb") as log:
            self.proc = subprocess.Popen([f"{programs}/gfs-csi", *self.args], stderr=log)
        wait_until(lambda: b"csi_listening" in self.log.read_bytes(), "the driver listens")

    def stop(self):
        self.proc.terminate()
        assert self.proc.wait(40 * SLOW) == 0, self.log.read_text()

    def replace(self, programs=BIN):
        self.proc.kill()
        self.proc.wait()
        self.start(programs)


class Node(Driver):
    def __init__(self, folder, *args):
        self.folder = folder
        self.mounter = Driver(folder, "mounter", "--grace-s", "0", *args)
        super().__init__(folder, "node", *args)
        self.staging = folder / "staging"
        self.staging.mkdir()

    def stage(self, volume, **mount):
        self("NodeStageVolume", id=volume, staging_path=str(self.staging),
             capability=capability(**mount))

    def publish(self, volume, pod="pod", readonly=False, **mount):
        self("NodePublishVolume", id=volume, staging_path=str(self.staging), readonly=readonly,
             path=str(self.folder / pod), capability=capability(**mount))
        return self.folder / pod

    def mounts(self):
        points = [
            line.split()[1] for line in pathlib.Path("/proc/self/mounts").read_text().splitlines()
        ]
        return [point for point in points if point.startswith(f"{self.folder}/")]

    def supervisor(self):
        return wait_until(lambda: children(self.mounter.proc.pid), "a mount runs")[0]


def children(pid):
    try:
        return [int(child) for task in pathlib.Path(f"/proc/{pid}/task").iterdir()
                for child in (task / "children").read_text().split()]
    except (FileNotFoundError, ProcessLookupError):  # a thread has just ended
        return []


@pytest.fixture(scope="module")
def site():
    with tempfile.TemporaryDirectory() as folder, pytest.MonkeyPatch.context() as patch:
        authority = Authority(f"{folder}/authority")
        patch.setenv("GFS_CREDENTIAL", authority.user("csi", "--groups", "admin"))
        options = credentials(authority)
        options["master_options"] += ["--min-replicas", "1"]
        cluster = Cluster(folder, servers=1, **options)
        cluster.authority = authority
        cluster.gateway = authority.issue("gateway", "node", "--caller-uids", "1-65535",
                                          "--directory", "/kubernetes", "--no-root-squash")
        try:
            cluster.start()
            cluster.ok("policy", "set", "/", "goal=1", "trash_s=1h")
            yield cluster
        finally:
            cluster.kill_all()


def start_controller(site, folder):
    return Driver(pathlib.Path(folder), "controller", "--master", site.master.addr,
                  "--credential", os.environ["GFS_CREDENTIAL"])


@pytest.fixture
def controller(site, folder):
    driver = start_controller(site, folder)
    yield driver
    driver.stop()
    site.ok("rm", "-rf", "/kubernetes")


@pytest.fixture
def node(site, controller, folder):
    """A node, and the volume v."""
    controller.create("v")
    driver = Node(pathlib.Path(folder), "--master", site.master.addr, "--credential", site.gateway)
    yield driver
    for point in driver.mounts():
        subprocess.run(["umount", "-lic", point], check=False)
    print(driver.mounter.log.read_text())
    driver.stop()
    driver.mounter.stop()


def test_a_volume_is_a_directory_with_policies_and_goes_to_the_trash(site, controller):
    wanted = {
        "goal": "1",
        "chunk_size": "4Mi",
        "trash_s": "2h",
        "code": "none",
        "mode": "0750",
        "uid": "7"
    }
    volume = controller.create("v", parameters=pairs(wanted))
    assert (volume.id, volume.capacity_bytes) == ("v", MIB)
    controller.replace()
    again = pairs(wanted | {"csi.storage.k8s.io/pvc/name": "claim"})[::-1]
    assert controller.create("v", parameters=again) == volume
    assert status(controller.create, "v") == "ALREADY_EXISTS"
    assert status(controller.create, "v", 2 * MIB, parameters=again) == "ALREADY_EXISTS"
    site.put_bytes(b"data", f"{VOLUMES}/v/f")
    assert site.json("stat", f"{VOLUMES}/v/f")["chunk_size"] == 4 * MIB
    assert site.ok("ls", "-l", VOLUMES).text.startswith("drwxr-x---")
    assert site.json("stat", f"{VOLUMES}/v")["uid"] == 7
    site.put_bytes(b"old", f"{VOLUMES}/v/journal")
    site.ok("rm", f"{VOLUMES}/v/journal")
    for _ in range(2):
        controller("DeleteVolume", id="v")
    assert not controller("ListVolumes").entries
    site.ok("undelete", "-r", "--since", "now", f"{VOLUMES}/v")
    assert site.ok("ls", f"{VOLUMES}/v").lines == ["f"]
    assert site.get_bytes(f"{VOLUMES}/v/f") == b"data"
    assert controller("ListVolumes").entries[0].volume == volume


def test_any_name_stays_below_the_root_and_listings_have_pages(site, controller):
    names = ["..", "../x", "/", "a b", "é" * 64, "_x", "-f", "x" * 128]
    ids = sorted({controller.create(name).id for name in names})
    assert len(ids) == len(names) and [name.rstrip("/")
                                       for name in site.ok("ls", VOLUMES).lines] == ids
    first = controller("ListVolumes", max_entries=4)
    controller("DeleteVolume", id=ids[3])
    second = controller("ListVolumes", max_entries=4, token=first.token)
    assert [entry.volume.id
            for entry in [*first.entries, *second.entries]] == ids and not second.token
    assert status(controller, "ListVolumes", token="x") == "ABORTED"


def test_snapshots_and_clones_outlive_their_source(site, controller):
    controller.create("v")
    site.put_bytes(b"before", f"{VOLUMES}/v/f")
    snapshot = controller("CreateSnapshot", name="s", volume_id="v").snapshot
    site.put_bytes(b"after", f"{VOLUMES}/v/f", "-f")
    assert controller.create("clone", 2 * MIB, source={
        "volume": {
            "id": "v"
        }
    }).capacity_bytes == 2 * MIB
    controller("DeleteVolume", id="v")
    assert controller("CreateSnapshot", name="s", volume_id="v").snapshot == snapshot
    assert status(controller, "CreateSnapshot", name="s", volume_id="clone") == "ALREADY_EXISTS"
    controller("CreateSnapshot", name="t", volume_id="clone")
    for selection in ({"volume_id": "v"}, {"snapshot_id": "s"}):
        assert [entry.snapshot
                for entry in controller("ListSnapshots", **selection).entries] == [snapshot]
    source = {"snapshot": {"id": "s"}}
    assert status(controller.create, "restored", 5, source=source) == "OUT_OF_RANGE"
    assert controller.create("restored", source=source).source.snapshot.id == "s"
    controller("DeleteSnapshot", id="s")
    assert [site.get_bytes(f"{VOLUMES}/{name}/f")
            for name in ("restored", "clone")] == [b"before", b"after"]


def test_bad_requests_get_their_status_and_change_nothing(site, controller):
    controller.create("v")
    before = site.ok("find", "/").lines
    invalid = [{
        "name": ""
    }, {
        "name": "x" * 129
    }, {
        "name": "a\0b"
    }, {
        "size": -1
    }, {
        "capabilities": []
    }, {
        "capabilities": [{
            "block": {},
            "access": {
                "value": 1
            }
        }]
    }, {
        "capabilities": [capability(99)]
    }, {
        "source": {}
    }, {
        "source": {
            "volume": {
                "id": "v\0x"
            }
        }
    }, *({
        "parameters": pairs({key: value})
    } for key, value in [("gaol", "1"), ("goal", "0"), ("goal", "100% é\n"), (
        "chunk_size", "3M"), ("code", "4+"), ("mode", "9"), ("label", "a b"), ("quota_bytes", "1")])
               ]
    for expected, fields in [*(("INVALID_ARGUMENT", fields) for fields in invalid),
                             ("OUT_OF_RANGE", {"range": {"required_bytes": 2, "limit_bytes": 1}}),
                             ("OUT_OF_RANGE", {"size": 2**63 - 1}),
                             ("NOT_FOUND", {"source": {"snapshot": {"id": "../volumes/v"}}}),
                             ("NOT_FOUND", {"source": {"volume": {"id": "missing"}}}),
                             ("RESOURCE_EXHAUSTED", {"parameters": pairs({"goal": "9"})}),
                             ("RESOURCE_EXHAUSTED", {"name": "x" * 5 * MIB})]:
        assert status(controller.create, **{"name": "new"} | fields) == expected, str(fields)[:200]
    for volume in ("", "v\0x", f"{VOLUMES}/v"):
        assert status(controller, "DeleteVolume", id=volume) == "INVALID_ARGUMENT"
    for volume in (".", "..", "/", "v/", "../volumes/v"):
        controller("DeleteVolume", id=volume)
        controller("DeleteSnapshot", id=volume)
    for data in (b"\xff" * 20, b"\x0a\x7fv", b"\x08\x01"):
        assert status(controller.send, METHODS["DeleteVolume"][0], data) == "INVALID_ARGUMENT"
    for data in (b"GET / HTTP/1.1\r\n\r\n",
                 b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + random_bytes(999)):
        with socket.socket(socket.AF_UNIX) as stranger:
            stranger.connect(str(controller.socket))
            stranger.sendall(data)
    assert status(controller, "NodeGetInfo") == status(controller.send, "/a/b",
                                                       b"") == "UNIMPLEMENTED"
    assert site.ok("find", "/").lines == before


def test_two_controllers_race_for_one_name_after_a_crash(site, controller, tmp_path):
    site.ok("mkdir", "-p", "/kubernetes/incomplete/volumes-v/abandoned")
    both = [controller, start_controller(site, tmp_path)]
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        results = list(pool.map(lambda i: status(both[i % 2].create, "v"), range(32)))
        distinct = list(pool.map(lambda i: status(controller.create, f"v{i}"), range(32)))
    both[1].stop()
    assert set(results) <= {"OK", "ABORTED"} and set(distinct) == {"OK"}
    assert controller.create("v").capacity_bytes == MIB
    assert site.ok("ls", "/kubernetes/incomplete").lines == []


def test_a_call_outlives_its_client_and_blocks_only_its_volume(site, controller):
    controller.create("v")
    site.master.signal(signal.SIGSTOP)
    try:
        with grpc.insecure_channel(f"unix:{controller.socket}") as channel:
            calls = [
                channel.unary_unary(METHODS["DeleteVolume"][0]).future(b"\x0a\x01v")
                for _ in range(2)
            ]
            refused, = wait_until(lambda: [call for call in calls if call.done()], "one is refused")
        assert refused.code().name == "ABORTED" and controller("Probe").ready.value
    finally:
        site.master.proc.send_signal(signal.SIGCONT)
    wait_until(lambda: not controller("ListVolumes").entries, "the other has ended")


def test_pods_share_a_volume_and_unpublishing_keeps_the_data(site, node):
    for _ in range(2):
        node.stage("v", flags=["noexec"])
        pod = node.publish("v")
        readers = [
            node.publish("v", "a", readonly=True),
            node.publish("v", "b", access=READ_ONLY_MANY)
        ]
    assert len(node.mounts()) == 4 and os.statvfs(pod).f_flag & os.ST_NOEXEC
    assert status(node.publish, "v", "a") == status(node.stage, VOLUMES) == "ALREADY_EXISTS"
    assert status(node, "NodeUnpublishVolume", id="other", path=str(pod)) == "NOT_FOUND"
    (pod / "f").write_text("shared")
    for reader in readers:
        assert (reader / "f").read_text() == "shared"
        with pytest.raises(OSError, match="Read-only"):
            (reader / "f").unlink()
    for path in [pod, *readers] * 2:
        node("NodeUnpublishVolume", id="v", path=str(path))
        assert not path.exists()
    for _ in range(2):
        node("NodeUnstageVolume", id="v", path=str(node.staging))
    wait_until(lambda: not children(node.mounter.proc.pid), "the mount has exited")
    assert not node.mounts() and site.get_bytes(f"{VOLUMES}/v/f") == b"shared"
    (pod / "local").mkdir(parents=True)
    assert status(node, "NodeUnpublishVolume", id="v", path=str(pod)) == "INTERNAL"
    assert (pod / "local").exists()


@pytest.mark.parametrize("order", [("ro", "rw"), ("rw", "ro")])
def test_the_option_ro_applies_to_each_pod(node, order):
    pods = {flag: node.publish("v", flag, flags=[f"noexec,{flag}"]) for flag in order}
    (pods["rw"] / "f").write_text("data")
    with pytest.raises(OSError, match="Read-only"):
        (pods["ro"] / "f").unlink()


def test_options_mean_what_they_mean_to_gfs_mount(node):
    for pod, (flags, is_read_only) in enumerate([
            (["ro=on"], True), (["rw", "ro=1"], True), (["ro", "rw"], False),
            (['x-note="a,ro,remount,b"'], False), (["ro", 'x-note="a', "rw", 'b"'], True)]):
        path = node.publish("v", f"pod{pod}", flags=flags)
        assert bool(os.statvfs(path).f_flag & os.ST_RDONLY) == is_read_only, flags
    assert status(node.publish, "v", flags=["ro", "rw=off"]) == "INVALID_ARGUMENT"


def test_read_write_once_admits_one_node_at_a_time(site, node, tmp_path):
    once = {"access": READ_WRITE_ONCE}
    other = Node(tmp_path, "--master", site.master.addr, "--credential", site.gateway)
    try:
        (other.publish("v", "a", **once) / "f").write_text("data")
        assert (other.publish("v", "b", **once) / "f").read_text() == "data"
        with pytest.raises(grpc.RpcError, match="exclusively.*ReadWriteMany"):
            node.publish("v", **once)
        assert node.mounts() == []
        session, = (lock["session"] for lock in site.json("locks"))
        site.ok("sessions", "evict", session)
        (node.publish("v", **once) / "f").write_text("new")
        with pytest.raises(OSError):
            (tmp_path / "a/f").write_text("old")
        assert site.get_bytes(f"{VOLUMES}/v/f") == b"new"
    finally:
        for point in other.mounts():
            subprocess.run(["umount", "-lic", point], check=False)
        other.stop()
        other.mounter.stop()


@pytest.mark.parametrize("option", ["async", "async_close"])
def test_unpublishing_waits_for_the_files_that_a_pod_has_closed(site, node, option):
    pod = node.publish("v", flags=[option])
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        site.servers[0].signal(signal.SIGSTOP)
        try:
            (pod / "f").write_bytes(b"data")
            call = pool.submit(node, "NodeUnpublishVolume", id="v", path=str(pod))
            assert not concurrent.futures.wait([call], 0.5).done
        finally:
            site.servers[0].signal(signal.SIGCONT)
        call.result()
    assert site.get_bytes(f"{VOLUMES}/v/f") == b"data"


def test_a_mount_that_hangs_can_be_unpublished(node):
    node.args += ["--timeout-s", "3"]
    pod = node.publish("v")
    node.replace()
    daemon, = children(node.supervisor())
    os.kill(daemon, signal.SIGSTOP)
    try:
        wait_until(lambda: not is_running(daemon), "the daemon has stopped")
        node("NodeUnpublishVolume", id="v", path=str(pod))
    finally:
        os.kill(daemon, signal.SIGCONT)
    assert not pod.exists() and "csi_unmount_unsynced" in node.log.read_text()


def test_a_volume_without_a_quota_reports_only_its_own_usage(site, node):
    site.put_bytes(bytes(MIB), f"{VOLUMES}/v/other")
    site.ok("mkdir", "/kubernetes/static")
    site.put_bytes(bytes(MIB), "/kubernetes/static/f")
    pod = node.publish("/kubernetes/static")
    stats = node("NodeGetVolumeStats", id="/kubernetes/static", path=str(pod))
    assert [usage.used for usage in stats.usage] == [MIB, 1]


def test_the_quota_holds_and_grows(controller, node):
    pod = node.publish("v")
    with pytest.raises(OSError) as failure:
        (pod / "f").write_bytes(bytes(2 * MIB))
    assert failure.value.errno == errno.EDQUOT
    for size in (3 * MIB, 3 * MIB, MIB):
        assert controller("ControllerExpandVolume", id="v", range={
            "required_bytes": size
        }).capacity_bytes == 3 * MIB
    (pod / "f").write_bytes(bytes(2 * MIB))
    stats = node("NodeGetVolumeStats", id="v", path=str(pod))
    assert (stats.usage[0].total, stats.usage[0].used, stats.condition.abnormal) == (3 * MIB,
                                                                                     2 * MIB, False)
    controller("DeleteVolume", id="v")
    assert node("NodeGetVolumeStats", id="v", path=str(pod)).condition.abnormal


def test_fs_group_changes_only_the_top_directory(controller, node):
    controller.create("private", parameters=pairs({"mode": "700"}))
    (node.publish("private", "first") / "old").touch()
    pod = node.publish("private", group="2000")
    for groups, code in (([], 1), ([2000], 0)):
        assert subprocess.call(["mkdir", "-p", pod / "a/b"], user=1000, group=1000,
                               extra_groups=groups) == code
    assert [(pod / name).stat().st_gid for name in ("a/b", "old")] == [2000, 0]


def test_a_mount_is_confined_and_a_failed_one_leaves_no_directory(site, node):
    site.ok("mkdir", "-p", "/private", "/kubernetes/my data,ro/inner")
    site.ok("ln", "-s", "/kubernetes", f"{VOLUMES}/v/link")
    for volume in ("missing", "..", "v/..", "/", f"{VOLUMES}/v/..", "//kubernetes",
                   f"{VOLUMES}/v/link", f"{VOLUMES}/v/link/volumes"):
        assert status(node.publish, volume) == "NOT_FOUND", volume
    assert status(node.publish, "/private") == "PERMISSION_DENIED"
    for flag in (f"master={site.master.addr}", f"ro,credential={site.gateway}", "remount", "typo",
                 "x" * 9999):
        assert status(node.publish, "v", flags=[flag]) == "INVALID_ARGUMENT", flag
    node.mounter.stop()
    assert status(node.publish, "v") == "UNAVAILABLE"
    assert not node.mounts() and not (node.folder / "pod").exists()
    node.mounter.start()
    assert os.listdir(node.publish("/kubernetes/my data,ro/", "a pod")) == ["inner"]
    node("NodeUnpublishVolume", id="/kubernetes/my data,ro/", path=str(node.folder / "a pod"))


def release(folder, mount_program):
    folder.mkdir()
    shutil.copy(f"{BIN}/gfs-csi", folder)
    (folder / "gfs-mount").write_bytes(mount_program)
    (folder / "gfs-mount").chmod(0o755)
    return folder


def test_open_files_survive_a_restart_an_upgrade_and_a_crash(node):
    path = node.publish("v") / "f"
    supervisor = node.supervisor()
    newer = release(node.folder / "newer", pathlib.Path(BIN, "gfs-mount").read_bytes() + b"newer")

    def upgrade():
        node.replace(newer)
        wait_until(lambda: "event=upgraded" in node.mounter.log.read_text(),
                   "the mount is upgraded")
        shutil.rmtree(newer)  # as when the container is removed

    with open(path, "wb", buffering=0) as file, open(path, "rb") as other:
        fcntl.flock(file, fcntl.LOCK_EX)
        for event in (node.replace, upgrade,
                      lambda: os.kill(children(supervisor)[-1], signal.SIGKILL)):
            event()
            node.publish("v")
            file.write(b"x")
            os.fsync(file.fileno())
        assert other.read() == b"xxx"
        with pytest.raises(BlockingIOError):
            fcntl.flock(other, fcntl.LOCK_EX | fcntl.LOCK_NB)
    assert os.readlink(f"/proc/{children(supervisor)[-1]}/exe").startswith(str(newer))
    assert node.mounter.log.read_text().count("event=upgraded") == 1


def test_the_mounter_uses_its_own_program_if_the_new_one_cannot_run(node):
    node.replace(release(node.folder / "newer", b"not a program"))
    assert is_mounted(str(node.publish("v")))
    wait_until(lambda: "csi_mounter_outdated" in node.mounter.log.read_text(), "it is logged")


@pytest.mark.parametrize("victim", ["supervisor", "mounter"])
def test_a_dead_mount_refuses_writes_and_a_new_pod_gets_a_new_one(node, victim):
    pod = node.publish("v")
    (pod / "f").write_text("kept")
    if victim == "mounter":
        node.mounter.stop()
        node.mounter.start()
    else:
        os.kill(node.supervisor(), signal.SIGKILL)
    wait_until(lambda: node("NodeGetVolumeStats", id="v", path=str(pod)).condition.abnormal,
               "it is reported")
    with pytest.raises(OSError):
        (pod / "g").touch()
    assert (node.publish("v", "new") / "f").read_text() == "kept"
    node("NodeUnpublishVolume", id="v", path=str(pod))
    assert len(node.mounts()) == 2


def test_a_second_driver_leaves_the_socket_alone(node):
    second = subprocess.run([f"{BIN}/gfs-csi", *node.args], capture_output=True, text=True,
                            timeout=30)
    assert second.returncode == 1 and "already in use" in second.stderr
    assert node("GetInfo").name == node("GetPluginInfo").name == "gfs.csi"
    assert node.socket.stat().st_mode & 0o077 == 0


def test_many_pods_of_one_volume_start_and_end_at_once(node):
    pods = [str(node.folder / f"pod{i}") for i in range(20)]
    with concurrent.futures.ThreadPoolExecutor(len(pods)) as pool:
        list(pool.map(lambda pod: node.publish("v", pod, group="5"), pods))
        assert sorted(node.mounts()) == sorted([*pods, str(node.staging)])
        list(pool.map(lambda pod: node("NodeUnpublishVolume", id="v", path=pod), pods))
    assert node.mounts() == [str(node.staging)]
    assert status(node.publish, "v", node.staging) == "INVALID_ARGUMENT"


def test_a_pod_ends_while_another_waits_for_the_master(site, node):
    old = node.publish("v", "old")
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        site.master.signal(signal.SIGSTOP)
        try:
            calls = concurrent.futures.as_completed(
                [pool.submit(status, node.publish, "v", "new") for _ in range(2)])
            assert next(calls).result() == "ABORTED"
            node("NodeUnpublishVolume", id="v", path=str(old))
            new = str(node.folder / "new")
            assert status(node, "NodeUnpublishVolume", id="v", path=new) == "ABORTED"
        finally:
            site.master.proc.send_signal(signal.SIGCONT)
        assert next(calls).result() == "OK"


def test_a_mount_of_a_replaced_directory_is_abnormal(site, controller, node):
    old = node.publish("v")
    site.ok("mv", f"{VOLUMES}/v", "/kubernetes/old")
    controller.create("v")
    condition = node("NodeGetVolumeStats", id="v", path=str(old)).condition
    assert condition.abnormal and "replaced; recreate the pod" in condition.message
    assert status(node.publish, "v", "new") == "ABORTED"
    new = node.publish("v", "new", flags=["ino32"])
    assert not node("NodeGetVolumeStats", id="v", path=str(new)).condition.abnormal


def test_the_files_of_a_clone_get_the_goal_of_its_class(site, controller):
    controller.create("v")
    site.ok("mkdir", f"{VOLUMES}/v/d")
    site.put_bytes(b"data", f"{VOLUMES}/v/d/f")
    site.ok("setgoal", "2", f"{VOLUMES}/v/d/f")
    source = {"volume": {"id": "v"}}
    controller.create("same", source=source)
    controller.create("other", source=source, parameters=pairs({"goal": "1"}))
    for name, goal in (("v", 2), ("same", 2), ("other", 1)):
        assert site.json("stat", f"{VOLUMES}/{name}/d/f")["goal"] == goal


def test_a_clone_cannot_promise_encryption_that_its_source_lacks(controller):
    controller.create("plain")
    with pytest.raises(grpc.RpcError, match="would share its unencrypted data"):
        controller.create("clone", source={"volume": {"id": "plain"}},
                          parameters=pairs({"label": "encrypted"}))


def test_a_retry_and_a_deletion_remove_what_a_crash_left(site, controller):
    controller.create("v")
    for name in ("volumes-v", "snapshots-s/abandoned"):
        site.ok("mkdir", "-p", f"/kubernetes/incomplete/{name}")
    controller.create("v")
    controller("DeleteSnapshot", id="s")
    assert site.ok("ls", "/kubernetes/incomplete").lines == []


def test_listings_have_only_directories(site, controller):
    controller.create("v")
    controller("CreateSnapshot", name="s", volume_id="v")
    site.ok("touch", f"{VOLUMES}/README", "/kubernetes/snapshots/README")
    assert len(controller("ListVolumes").entries) == len(controller("ListSnapshots").entries) == 1


def test_the_first_calls_do_not_each_connect_to_a_slow_master(folder):
    calls = 64
    with socket.create_server(("127.0.0.1", 0), backlog=1024) as silent:
        driver = Driver(pathlib.Path(folder), "controller", "--timeout-s", "1",
                        "--master", f"127.0.0.1:{silent.getsockname()[1]}")
        try:
            with grpc.insecure_channel(f"unix:{driver.socket}") as channel:
                method = channel.unary_unary(METHODS["ListVolumes"][0])
                pending = [method.future(b"", timeout=60 * SLOW) for _ in range(calls)]
                assert {call.code().name for call in pending} == {"UNAVAILABLE"}
        finally:
            driver.stop()
        silent.setblocking(False)
        with pytest.raises(BlockingIOError):
            for _ in range(calls):
                silent.accept()[0].close()
