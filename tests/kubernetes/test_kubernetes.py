"""The chart and the driver with a real kubelet. The tests share one installation, and run in order.

docs/internals/csi.md describes IMAGE and SIDECARS.
"""

import concurrent.futures
import http.client
import json
import os
import re
import shutil
import signal
from pathlib import Path

import pytest
import yaml

import admission
import images
from csi import Client
from daemon import BIN, ROOT
from kube import STATE, Kubernetes, address, apply, is_ready, run, to_loopback, wait
from procedures import blocks, fenced

CHART = f"{ROOT}/deploy/helm/gfs"
GUIDE = "guide/kubernetes.md"
OLD, NEW = "registry.example.com/gfs:1", "registry.example.com/gfs:2"  # loaded, never pulled
# load_images stands for the lines that build and push the image.
INSTALL = re.findall("^(?:kubectl|helm) .*\n", blocks(GUIDE, "Kubernetes")[0], re.M)
IMAGE = os.environ.get("IMAGE")
SIDECARS = os.environ.get("SIDECARS")
SIDECAR_IMAGES = {name: f"localhost/{name}:1" for name in ("provisioner", "resizer", "snapshotter")}
SNAPSHOT_API = "snapshot.storage.k8s.io"
MIB = 1 << 20
TOOLS = "sh bash sleep test curl jq base64 tar gzip mktemp getent grep cat dd rm stat install ln"
SMALL = {"antiAffinity": "preferred", "controller": {"replicas": 1},
         "master": {"minReadySeconds": 0, "args": ["--election-ms", 2000, "--dead-missed", 30]},
         "chunkserver": {"minReadySeconds": 0, "args": ["--free-min", 16 * MIB]},
         "mounter": {"graceSeconds": 2},
         "csi": {f"{name}Image": tag for name, tag in SIDECAR_IMAGES.items()},
         "storageClass": {"parameters": {"mode": "0750"}, "mountOptions": ["nobusy_poll"]}}
VALUES = {"image": OLD, **SMALL}
# It never reopens its file. A crash of the mount loses unsynced writes by design, so the test can
# hold it between two records.
WRITER = """
exec 3>/data/log 4</data/log
for ((i = 1; ; i++)); do
    echo "record $i" | dd conv=fsync status=none >&3
    read -r line <&4
    test "$line" = "record $i"
    echo $i
    while test -e /dev/shm/hold; do echo held; sleep 0.5; done
    sleep 0.2
done
"""


def render(*options):
    text = run("helm", "template", "gfs", CHART, "-f-", *options, stdin=json.dumps(VALUES))
    return [part for part in yaml.safe_load_all(text) if part]


def install(image, *options, release="gfs"):
    run("helm", "install", release, CHART, "--wait", "--timeout=10m", "-f-", "--set",
        f"image={image}", *options, stdin=json.dumps(VALUES))


def upgrade(values, *options):
    run("helm", "upgrade", "gfs", CHART, "--reset-then-reuse-values", "--timeout=10m", "--set",
        values, *options)


def follow(commands):
    """Commands of the guide. Helm also gets the values for one slow node."""
    return run("bash", "-ec", f"""cd {ROOT}
        helm() {{ command helm "$@" --timeout=10m -f <(echo '{json.dumps(SMALL)}'); }}
        {commands}""")


def adapt_pod(spec):
    if not SIDECARS:
        spec["containers"] = [one for one in spec["containers"]
                              if one["name"] not in SIDECAR_IMAGES]
    to_loopback(spec)


def make(kind, name, **spec):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def disk(name):
    (STATE / name).mkdir()
    anywhere = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    return make("PersistentVolume", name, accessModes=["ReadWriteOnce"],
                capacity={"storage": "100Gi"}, local={"path": str(STATE / name)},
                nodeAffinity={"required": {"nodeSelectorTerms": [anywhere]}})


def shell(pod, script):
    return run("kubectl", "exec", pod, "--", "bash", "-ec", script).strip()


def gfsctl(words):
    return shell("deploy/gfs-admin", f"gfsctl --timeout 2m {words}")


def has_rolled_out(kube, image):
    counts = {"master": 3, "chunkserver": 3, "s3": 2, "controller": 1, "node": 1, "admin": 1}
    return all([is_ready(pod) and pod["spec"]["containers"][0]["image"]
                for pod in kube.pods(component)] == [image] * count
               for component, count in counts.items())


def controller(kube, release="gfs"):
    """Through a link, because the socket's path is too long to connect to."""
    uid, = (pod["metadata"]["uid"] for pod in kube.pods("controller")
            if pod["metadata"]["name"].startswith(release))
    link = STATE / "controller"
    link.unlink(missing_ok=True)
    link.symlink_to(f"/var/lib/kubelet/pods/{uid}/volumes/kubernetes.io~empty-dir/socket")
    return Client(link / "csi.sock")


def claim(name, handle=None, driver="gfs.csi", **spec):
    """With a handle, its PersistentVolume is made too."""
    common = {"accessModes": ["ReadWriteMany"], "storageClassName": "gfs"}
    if handle:
        apply(make("PersistentVolume", name, **common, capacity={"storage": "8Mi"},
                   csi={"driver": driver, "volumeHandle": handle}))
        spec["volumeName"] = name
    apply(make("PersistentVolumeClaim", name, **common, **spec,
               resources={"requests": {"storage": "8Mi"}}))
    run("kubectl", "wait", "--for=jsonpath={.status.phase}=Bound", "--timeout=5m", f"pvc/{name}")


def volume_of(kube, name):
    return kube.request(f"persistentvolumeclaims/{name}")["spec"]["volumeName"]


def start_pod(kube, name, claimed, script="sleep infinity", uid=1000, restart="Never", **source):
    pod = make(
        "Pod", name, restartPolicy=restart, terminationGracePeriodSeconds=1, securityContext={
            "runAsUser": uid,
            "fsGroup": 2000
        }, containers=[{
            "name": "main",
            "image": OLD,
            "command": ["bash", "-ec", script],
            "volumeMounts": [{
                "name": "data",
                "mountPath": "/data"
            }]
        }], volumes=[{
            "name": "data",
            "persistentVolumeClaim": {
                "claimName": claimed,
                **source
            }
        }])
    apply(pod)
    wait(lambda: is_ready(kube.request(f"pods/{name}")), f"{name} runs")


def writer_says():
    log, = Path("/var/log/pods").glob("gfs_writer_*/main/0.log")
    assert " stderr " not in log.read_text(), log.read_text()[-1000:]
    return [line.split()[-1] for line in log.read_text().splitlines()]


def assert_writer_goes_on():
    before = len(writer_says())
    wait(lambda: len(writer_says()) > before + 5, "the writer goes on")
    records = shell("reader", "cat /data/log").splitlines()
    assert len(records) > 3 and records == [f"record {i + 1}" for i in range(len(records))]


def mount_daemon():
    """The newest gfs-mount of this PID namespace."""
    return int(run("pgrep", "--newest", "--full", "^gfs-mount -f"))


def load_images():
    if IMAGE:
        image = images.read(IMAGE)
    else:
        ours = "gfsctl gfs-master gfs-chunkserver gfs-s3 gfs-mount gfs-csi".split()
        files = images.programs(*TOOLS.split(), *(f"{BIN}/{name}" for name in ours))
        files["/bin/sh"] = files["/usr/bin/sh"]  # tar runs gzip through it
        image = images.with_files(images.empty(), files)
    mount = "/usr/bin/gfs-mount"
    images.load(OLD, image)
    images.load(NEW, images.with_files(image, {mount: images.file_in(image, mount) + b"newer"}))


def add_sidecars(kube, folder):
    for name, tag in SIDECAR_IMAGES.items():
        images.load(tag, images.of_program(f"{folder}/csi-{name}"))
    run("kubectl", "create", "-f", folder)
    run("kubectl", "wait", "--for=condition=Established", "crd", "--all")
    kube.start([f"{folder}/snapshot-controller --kubeconfig kubeconfig"])


def take_snapshot(kube, name, claimed):
    if not SIDECARS:
        controller(kube)("CreateSnapshot", name=name, volume_id=volume_of(kube, claimed))
        return
    snapshot = make("VolumeSnapshot", name, volumeSnapshotClassName="gfs",
                    source={"persistentVolumeClaimName": claimed})
    apply(snapshot | {"apiVersion": f"{SNAPSHOT_API}/v1"})
    run("kubectl", "wait", "--for=jsonpath={.status.readyToUse}=true", "--timeout=5m",
        f"volumesnapshot/{name}")


def claim_copy(kube, name, snapshot=None, claimed=None):
    if not SIDECARS:
        source = ({"snapshot": {"id": snapshot}} if snapshot else
                  {"volume": {"id": volume_of(kube, claimed)}})
        claim(name, controller(kube).create(name, 8 * MIB, source=source).id)
    elif snapshot:
        source = {"apiGroup": SNAPSHOT_API, "kind": "VolumeSnapshot", "name": snapshot}
        claim(name, dataSource=source)
    else:
        claim(name, dataSource={"kind": "PersistentVolumeClaim", "name": claimed})


def expand(kube, name, size_mib):
    if not SIDECARS:
        controller(kube)("ControllerExpandVolume", id=volume_of(kube, name),
                         range={"required_bytes": size_mib * MIB})
        return
    size = {"storage": f"{size_mib}Mi"}
    patch = {"spec": {"resources": {"requests": size}}}
    run("kubectl", "patch", "pvc", name, "-p", json.dumps(patch))
    wait(lambda: kube.request(f"persistentvolumeclaims/{name}")["status"]["capacity"] == size,
         "the claim has grown")


@pytest.fixture(scope="module")
def kube():
    needed = "etcd containerd kube-apiserver kube-controller-manager kubelet kubectl helm".split()
    assert not [name for name in needed if not shutil.which(name)], "these must be on PATH"
    logs = Path(BIN).parent / "kubernetes"
    shutil.rmtree(logs, ignore_errors=True)
    logs.mkdir()
    kube = Kubernetes(logs)
    follow("".join(INSTALL[:2]))
    run("kubectl", "label", "node", "localhost", "topology.kubernetes.io/zone=east")
    admission.change_pods(adapt_pod)
    load_images()
    if SIDECARS:
        add_sidecars(kube, os.path.abspath(SIDECARS))
    yield kube
    (logs / "objects.log").write_text(run("kubectl", "get", "pods,pvc,events"))
    shutil.copytree("/var/log/pods", logs / "pods")


def test_the_api_server_accepts_the_chart_and_the_plain_manifests(kube):
    run("helm", "lint", "--strict", CHART, "--set", f"image={OLD}")
    run("kubectl", "apply", "--dry-run=server", "-f", f"{ROOT}/deploy/kubernetes")
    for values in ("antiAffinity=required,s3.tlsSecret=tls,csi.cacheDir=/cache,master.replicas=5",
                   "external.masters={127.0.0.1:7400},external.insecure=true",
                   "csi.enabled=false,s3.replicas=0,master.storageClass=local"):
        apply(*render("--set", values), options=["--dry-run=server"])
    optional = render("--set", "prometheus.enabled=true", "-a", f"{SNAPSHOT_API}/v1")
    kinds = {part["kind"]: part for part in optional}
    assert {"PodMonitor", "VolumeSnapshotClass"} <= set(kinds)
    assert kinds["PrometheusRule"]["spec"]["groups"][0]["rules"]
    with pytest.raises(AssertionError, match="must be 3, 5, 7 or 9"):
        render("--set", "master.replicas=2")


def test_the_guide_installs_the_chart_and_makes_volumes(kube):
    apply(*(disk(f"first{i}") for i in range(6)))
    install_chart, status = INSTALL[2:]
    follow(install_chart)
    wait(lambda: has_rolled_out(kube, OLD), "all pods are ready")

    def is_healthy():
        print(said := follow(f"set +e; {status}echo $?"))
        return said.endswith("\n0\n")
    wait(is_healthy, "the cluster is healthy")

    run("kubectl", "apply", "-f-", stdin=fenced(GUIDE, "A shared volume")[0])
    if not SIDECARS:
        handle = controller(kube).create("guide", 10 << 30).id
        apply(make("PersistentVolume", "guide", accessModes=["ReadWriteMany"],
                   storageClassName="gfs", capacity={"storage": "10Gi"},
                   csi={"driver": "gfs.csi", "volumeHandle": handle}))
    shell("deploy/gfs-admin", """gfsctl mkdir -p /datasets/images
        echo cat | gfsctl put - /datasets/images/a""")
    run("kubectl", "apply", "-f-", stdin=fenced("reference/csi.md", "Static volumes")[0])
    apply(make("PersistentVolumeClaim", "images", volumeName="images", storageClassName="",
               accessModes=["ReadOnlyMany"], resources={"requests": {"storage": "1Ti"}}))
    for name in ("shared", "images"):
        run("kubectl", "wait", "--for=jsonpath={.status.phase}=Bound", "--timeout=5m",
            f"pvc/{name}")
        start_pod(kube, name, name)
    assert shell("shared", "echo dog >/data/a; cat /data/a") == "dog"
    assert shell("images", "cat /data/a") == "cat"

    run("kubectl", "delete", "pod", "shared", "images")
    wait(lambda: "fuse.gfs" not in Path("/proc/self/mounts").read_text(), "nothing is mounted")
    run("helm", "uninstall", "gfs", "--wait")
    wait(lambda: not kube.request("pods")["items"], "all pods have ended")
    run("kubectl", "delete", "pvc,secret", "--all")


def test_the_chart_installs_a_secure_cluster_after_a_wrong_image(kube):
    apply(*(disk(f"disk{i}") for i in range(6)))
    run("helm", "install", "gfs", CHART, "-f-", "--set", "image=localhost/typo:1",
        stdin=json.dumps(VALUES))
    wait(lambda: kube.pods("master") and kube.pods("mounter"), "the pods exist")
    with pytest.raises(AssertionError, match="statefulset/gfs-master daemonset/gfs-m") as said:
        upgrade(f"image={OLD}")
    run(*re.search("kubectl .*", str(said.value))[0].split())
    upgrade(f"image={OLD}", "--wait")
    wait(lambda: has_rolled_out(kube, OLD), "all pods are ready")
    run("kubectl", "wait", "--for=condition=Complete", "--timeout=5m", "job", "--all")
    assert [(server["state"], server["rack"])
            for server in json.loads(gfsctl("servers --json"))] == [("up", "east")] * 3
    with pytest.raises(AssertionError, match="authentication"):
        shell("deploy/gfs-admin", "GFS_CREDENTIAL= gfsctl ls /")


def test_two_pods_share_a_volume(kube):
    claim("shared", None if SIDECARS else controller(kube).create("shared", 8 * MIB).id)
    start_pod(kube, "writer", "shared", WRITER)
    start_pod(kube, "reader", "shared", uid=1001, readOnly=True)
    assert_writer_goes_on()
    assert shell("reader", "stat -c %u:%g /data/log") == "1000:2000"
    with pytest.raises(AssertionError, match="Read-only file system"):
        shell("reader", "rm -f /data/log")


def test_a_chunkserver_in_use_is_not_scaled_away(kube):
    last, = (pod for pod in kube.pods("chunkserver") if pod["metadata"]["name"].endswith("-2"))
    with pytest.raises(AssertionError, match=f"gfsctl drain --wait {address(last)}:7401"):
        upgrade("chunkserver.replicas=2")
    assert has_rolled_out(kube, OLD)


@pytest.mark.parametrize("value", ["csi.root=/other", "csi.name=other.csi", "csi.enabled=false",
                                   "external.masters={127.0.0.1:7400}"])
def test_an_upgrade_does_not_cut_off_the_volumes(kube, value):
    with pytest.raises(AssertionError, match=f"{value.split('=')[0]} would"):
        upgrade(value, "--dry-run=server")


def test_the_driver_is_restarted(kube):
    daemon = mount_daemon()
    run("kubectl", "delete", "pod", "-l", "app.kubernetes.io/component=node")
    wait(lambda: has_rolled_out(kube, OLD), "the driver is back")
    assert_writer_goes_on()
    assert mount_daemon() == daemon


def test_the_leading_master_is_replaced_at_another_address(kube):
    leader, = (line for line in gfsctl("masters").splitlines() if " leader " in line)
    pod, = (pod for pod in kube.pods("master") if pod["metadata"]["name"] in leader)
    run("kubectl", "delete", "pod", pod["metadata"]["name"])
    wait(lambda: has_rolled_out(kube, OLD), "the master is back")
    assert_writer_goes_on()


def test_an_upgrade_replaces_all_but_the_mounter_and_refuses_no_s3_connection(kube):
    credential = shell("daemonset/gfs-mounter", "cat /credential/credential")
    endpoints = []

    def probe_gateways():
        """Like a proxy, it learns of changes late."""
        current = [address(pod) for pod in kube.pods("s3") if is_ready(pod)]
        assert current
        for endpoint in endpoints:
            connection = http.client.HTTPConnection(endpoint, 7490, timeout=60)
            connection.request("GET", "/")
            assert connection.getresponse().status == 403
            connection.close()
        endpoints[:] = current
        return has_rolled_out(kube, NEW)

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        helm = pool.submit(follow, *blocks(GUIDE, "Upgrades and failures"))
        wait(probe_gateways, "all pods are upgraded")
        helm.result()
    upgrade(f"image={NEW}", "--wait")  # it must not wait for the mounter
    wait(lambda: "event=upgraded" in run("kubectl", "logs", "daemonset/gfs-mounter"),
         "the mount is upgraded")
    assert kube.pods("mounter")[0]["spec"]["containers"][0]["image"] == OLD
    wait(lambda: shell("daemonset/gfs-mounter", "cat /credential/credential") != credential,
         "the credentials are renewed")
    assert_writer_goes_on()


def test_the_mount_is_killed_after_the_container_of_its_program_has_gone(kube):
    run("kubectl", "delete", "pod", "-l", "app.kubernetes.io/component=node")
    shell("writer", ": >/dev/shm/hold")
    wait(lambda: writer_says()[-1] == "held", "the writer has synced")
    os.kill(mount_daemon(), signal.SIGKILL)
    shell("writer", "rm /dev/shm/hold")
    assert_writer_goes_on()
    assert Path(f"/proc/{mount_daemon()}/exe").read_bytes().endswith(b"newer")


def test_a_snapshot_restores_and_the_quota_holds(kube):
    shell("writer", "echo before >/data/note")
    take_snapshot(kube, "snapshot", "shared")
    shell("writer", "echo after >/data/note")
    claim_copy(kube, "restored", snapshot="snapshot")
    start_pod(kube, "restored", "restored")
    assert shell("restored", "cat /data/note") == "before"
    fill = "dd if=/dev/zero of=/data/big bs=1M count=9"
    with pytest.raises(AssertionError, match="quota exceeded"):
        shell("restored", fill)
    expand(kube, "restored", 16)
    shell("restored", fill)


def test_a_clone_is_independent_of_its_source(kube):
    claim_copy(kube, "clone", claimed="shared")
    start_pod(kube, "clone", "clone")
    assert shell("clone", "echo more >>/data/note; cat /data/note") == "after\nmore"
    assert shell("reader", "cat /data/note") == "after"
    assert_writer_goes_on()


def test_a_restarted_container_gets_its_volume_from_an_updated_mounter(kube):
    def last_start():
        return gfsctl(f"cat /kubernetes/volumes/{volume_of(kube, 'clone')}/starts").split()[-1]

    start_pod(kube, "restarts", "clone", restart="Always",
              script="echo $SRANDOM >>/data/starts; while :; do : >/data/alive; sleep 1; done")
    wait(lambda: shell("clone", "test ! -e /data/alive || echo yes"), "it has started")
    first = last_start()
    upgrade(f"mounter.image={NEW}")
    run("kubectl", "delete", "pod", "-l", "app.kubernetes.io/component=mounter")
    wait(lambda: last_start() != first, "the next container writes")
    assert kube.pods("mounter")[0]["spec"]["containers"][0]["image"] == NEW


def test_deleting_the_pods_unmounts_and_keeps_the_data(kube):
    volume = volume_of(kube, "shared")
    run("kubectl", "delete", "pod", "-l", "!app.kubernetes.io/name")
    wait(lambda: "fuse.gfs" not in Path("/proc/self/mounts").read_text(), "nothing is mounted")
    wait(lambda: "gfs-mount -f" not in run("ps", "-eo", "args"), "the mounts have exited")
    assert gfsctl(f"cat /kubernetes/volumes/{volume}/note") == "after"
    run("kubectl", "delete", "pvc", "shared")
    if not SIDECARS:
        controller(kube)("DeleteVolume", id=volume)
    wait(lambda: volume in gfsctl("trash ls /kubernetes"), "the volume is in the trash")


def test_revoked_credentials_of_the_chart_are_replaced(kube, tmp_path):
    shell("deploy/gfs-admin", "install -m 600 /credential/credential /tmp/old")
    reference = Path(ROOT, "docs/reference/csi.md").read_text()
    steps = re.search("(?s)kubectl -n gfs get secret gfs-authority.*?```", reference)[0][:-3]
    steps = re.sub("gfsctl security user add .*", "for name in admin node; do "
                   f"{BIN}/gfsctl security revoke authority $name; done", steps)
    run("bash", "-ec", f"cd {tmp_path}\n{steps}")
    script = ("gfsctl --timeout 5s ls / >/dev/null && "
              "gfsctl --timeout 5s --credential /tmp/old ls / 2>&1 || true")
    wait(lambda: "revoked" in shell("deploy/gfs-admin", script), "only the new one is accepted")
    run("kubectl", "delete", "job", "renew-now")


def test_installing_again_after_an_uninstall_finds_the_volumes(kube):
    run("helm", "uninstall", "gfs", "--wait")
    wait(lambda: not kube.request("pods")["items"], "all pods have ended")
    install(NEW)
    start_pod(kube, "clone", "clone")
    assert shell("clone", "cat /data/note") == "after\nmore"


def test_the_driver_alone_with_the_self_renewing_credentials_of_the_guide(kube):
    authority = kube.request("secrets/gfs-authority")["data"]["authority.tar.gz"]
    guide = Path(ROOT, "docs/guide/kubernetes.md").read_text()
    shell("deploy/gfs-admin", f"""
        cd /tmp
        base64 -d <<<{authority} | tar -xz
        gfsctl ca import authority
        {re.search("gfsctl s3 key add .*", guide)[0]}
        {re.search("(?s)gfsctl token create .*?--to node.cred", guide)[0]}""")
    for name in ("admin", "node"):
        run("kubectl", "create", "secret", "generic", f"alone-{name}", "--from-file",
            "credential=/dev/stdin", stdin=shell("deploy/gfs-admin", f"cat /tmp/{name}.cred"))
    masters = shell("deploy/gfs-admin", "echo $GFS_MASTER")
    install(NEW, "--set", f"csi.name=alone.csi,external.masters={{{masters}}}", release="alone")
    claim("static", f"/kubernetes/volumes/{volume_of(kube, 'restored')}", "alone.csi")
    start_pod(kube, "static", "static")
    assert shell("static", "cat /data/note") == "before"
    wait(lambda: all(map(is_ready, kube.pods("controller"))), "its controller runs")
    assert controller(kube, "alone").create("alone").id == "alone"
    for pod in ("daemonset/alone-mounter", "deploy/alone-controller"):
        assert shell(pod, "cat /credential/credential") != shell(pod, "cat /secret/credential")
    with pytest.raises(AssertionError, match="external.masters would cut off the volume static"):
        run("helm", "upgrade", "alone", CHART, "--dry-run=server", "--set", "csi.name=alone.csi")
