"""Kubernetes with one node, on loopback, inside the namespaces of isolate.py.

There is no pod network. All pods share the node's, and `Kubernetes.schedule` stands in for the
scheduler, address management and DNS: each new pod gets a new loopback address and a line in HOSTS.
"""

import itertools
import json
import os
import secrets
import ssl
import subprocess
import threading
import urllib.request
from pathlib import Path

import images
from waiting import pause, wait_until

STATE = Path("/var/lib/test")
HOSTS = STATE / "hosts"
SERVER = "https://127.0.0.1:6443"
NODE_IP = "192.0.2.1"  # on the loopback interface; the kubelet does not accept 127.0.0.1
NAMESPACE = "gfs"
CONTAINERD = f"""
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = {{bin_dir = "/usr/lib/cni", conf_dir = "{STATE}/cni"}}
"""
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
    "address": "127.0.0.1", "featureGates": {"KubeletInUserNamespace": True},
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"}, "cgroupsPerQOS": False, "enforceNodeAllocatable": [],
    "makeIPTablesUtilChains": False, "failSwapOn": False, "failCgroupV1": False, "resolvConf": "",
    "volumePluginDir": f"{STATE}/plugins", "evictionHard": {"memory.available": "1Mi"},
    "localStorageCapacityIsolation": False, "syncFrequency": "15s",
}
COMMANDS = [
    "etcd --data-dir etcd --listen-client-urls http://127.0.0.1:2379"
    " --advertise-client-urls http://127.0.0.1:2379 --listen-peer-urls http://127.0.0.1:2380",
    "containerd --config containerd.toml",
    "kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1"
    " --advertise-address 127.0.0.1 --endpoint-reconciler-type none --token-auth-file tokens"
    " --tls-cert-file cert --tls-private-key-file key --authorization-mode RBAC --allow-privileged"
    f" --service-account-issuer {SERVER} --service-account-key-file key"
    " --service-account-signing-key-file key --service-cluster-ip-range 10.96.0.0/24"
    " --watch-cache=false",
    "kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0"
    " --root-ca-file cert --flex-volume-plugin-dir plugins"
    " --controllers *,-node-lifecycle-controller",
    "kubelet --kubeconfig kubeconfig --config kubelet.json --hostname-override localhost"
    f" --node-ip {NODE_IP}",
]


def run(*argv, stdin=None):
    done = subprocess.run(argv, input=stdin, capture_output=True, text=True, timeout=900)
    assert done.returncode == 0, f"{argv}\n{done.stdout}{done.stderr}"
    return done.stdout


def apply(*objects, options=()):
    run("kubectl", "apply", "--server-side", *options, "-f-",
        stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))


def wait(condition, what):
    return wait_until(lambda: condition() or pause(0.5), what, 400)


def is_ready(pod):
    return "deletionTimestamp" not in pod["metadata"] and any(
        (row["type"], row["status"]) == ("Ready", "True")
        for row in pod["status"].get("conditions", []))


def address(pod):
    return pod["metadata"]["annotations"]["address"]


def to_loopback(spec):
    """Changes a pod's specification, so that it uses its loopback address."""
    spec.update(hostNetwork=True, dnsPolicy="Default")
    spec["volumes"].append({"name": "hosts", "hostPath": {"path": str(HOSTS)}})
    field = {"fieldRef": {"fieldPath": "metadata.annotations['address']"}}
    for container in spec.get("initContainers", []) + spec["containers"]:
        container.update(imagePullPolicy="Never", resources={})
        container.setdefault("volumeMounts", []).append({
            "name": "hosts",
            "mountPath": "/etc/hosts"
        })
        container["env"] = [*(row for row in container.get("env", []) if row["name"] != "POD_IP"),
                            {"name": "POD_IP", "valueFrom": field},
                            {"name": "KUBERNETES_SERVICE_HOST", "value": "127.0.0.1"},
                            {"name": "KUBERNETES_SERVICE_PORT", "value": "6443"}]
        container["command"] = [word.replace("[::]", "$(POD_IP)")
                                for word in container.get("command", [])]
        ports = {port["name"]: port["containerPort"] for port in container.pop("ports", [])}
        for probe in (value for key, value in container.items() if key.endswith("Probe")):
            if get := probe.pop("httpGet", None):
                url = f"http://$POD_IP:{ports[get['port']]}{get['path']}"
                probe.update(exec={"command": ["sh", "-c", f"curl -fsS {url}"]}, timeoutSeconds=30)


class Kubernetes:
    def __init__(self, logs):
        assert os.environ.get("KUBERNETES_ISOLATED"), "run this with make test-kubernetes"
        self.logs = logs
        self.token = secrets.token_hex()
        self.configure()
        self.tls = ssl.create_default_context(cafile=STATE / "cert")
        self.start(COMMANDS[:3])
        wait(lambda: self.request("/readyz"), "the API server is ready")
        images.load("localhost/pause:1", images.of_program("sleep", "infinity"))
        self.start(COMMANDS[3:])
        wait(lambda: self.request("/api/v1/nodes/localhost"), "the node has registered")
        run("kubectl", "taint", "node", "localhost", "node.kubernetes.io/not-ready-")
        threading.Thread(target=self.schedule, daemon=True).start()

    def configure(self):
        run("ip", "address", "add", NODE_IP, "dev", "lo")
        (STATE / "cni").mkdir(parents=True)
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=test",
            "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", STATE / "key",
            "-out", STATE / "cert")
        context = {"cluster": "test", "user": "test", "namespace": NAMESPACE}
        cluster = {"server": SERVER, "certificate-authority": "cert"}
        for name, content in {
            "tokens": f"{self.token},test,1,system:masters\n", "hosts": "",
            "containerd.toml": CONTAINERD, "kubelet.json": json.dumps(KUBELET),
            "cni/lo.conf": json.dumps({"cniVersion": "0.3.1", "name": "lo", "type": "loopback"}),
            "kubeconfig": json.dumps({"current-context": "test",
                                      "contexts": [{"name": "test", "context": context}],
                                      "clusters": [{"name": "test", "cluster": cluster}],
                                      "users": [{"name": "test", "user": {"token": self.token}}]}),
        }.items():
            (STATE / name).write_text(content)
        os.environ.update(KUBECONFIG=f"{STATE}/kubeconfig", HOME=str(STATE), no_proxy="*",
                          NO_PROXY="*")

    def start(self, commands):
        for argv in map(str.split, commands):
            with open(self.logs / f"{Path(argv[0]).name}.log", "wb") as log:
                subprocess.Popen(argv, cwd=STATE, stdout=log, stderr=log)

    def request(self, path, body=None):
        """None if it fails. A relative path is one of the namespace."""
        prefix = "" if path.startswith("/") else f"/api/v1/namespaces/{NAMESPACE}/"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        request = urllib.request.Request(SERVER + prefix + path, body and json.dumps(body).encode(),
                                         headers)
        try:
            with urllib.request.urlopen(request, context=self.tls) as reply:
                is_json = reply.headers.get_content_subtype() == "json"
                return json.load(reply) if is_json else reply.read()
        except OSError:
            return None

    def pods(self, component):
        return self.request(f"pods?labelSelector=app.kubernetes.io/component={component}")["items"]

    def schedule(self):
        names, numbers = {"localhost": "127.0.0.1"}, itertools.count(1)
        while True:
            pause(0.5)
            for pod in (self.request("pods?fieldSelector=spec.nodeName=") or {}).get("items", []):
                name, ip = pod["metadata"]["name"], f"127.0.1.{next(numbers)}"
                if subdomain := pod["spec"].get("subdomain"):
                    names[f"{name}.{subdomain}.{NAMESPACE}.svc"] = ip
                    HOSTS.write_text("".join(f"{to} {host}\n" for host, to in names.items()))
                self.request(f"pods/{name}/binding", {
                    "metadata": {"name": name, "annotations": {"address": ip}},
                    "target": {"name": "localhost"}})
