"""The samples in deploy/ for Kubernetes and Compose: known fields of the right types, names that fit together, and
commands that the programs take."""

import glob
import os
import re
import subprocess

import jsonschema
import yaml

from daemon import BIN, ROOT

TEXT, NUMBER, TRUTH = {"type": "string"}, {"type": "integer"}, {"type": "boolean"}
TEXTS = {"type": "object", "additionalProperties": TEXT}


def of(required, **optional):
    """An object with these fields and no others."""
    return {"type": "object", "additionalProperties": False, "required": list(required),
            "properties": {**required, **optional}}


def each(item):
    return {"type": "array", "items": item, "minItems": 1}


PROBE = of({"httpGet": of({"path": TEXT, "port": TEXT}), "periodSeconds": NUMBER}, failureThreshold=NUMBER)
CONTAINER = of(
    {"name": TEXT, "image": TEXT, "args": each(TEXT), "ports": each(of({"name": TEXT, "containerPort": NUMBER})),
     "startupProbe": PROBE, "livenessProbe": PROBE, "readinessProbe": PROBE,
     "securityContext": of({"allowPrivilegeEscalation": TRUTH, "readOnlyRootFilesystem": TRUTH,
                            "capabilities": of({"drop": each(TEXT)})}),
     "volumeMounts": each(of({"name": TEXT, "mountPath": TEXT}))},
    imagePullPolicy=TEXT,
    env=each(of({"name": TEXT, "valueFrom": of({"fieldRef": of({"fieldPath": TEXT})})})))
POD = of({"containers": each(CONTAINER), "terminationGracePeriodSeconds": NUMBER,
          "securityContext": of({"runAsNonRoot": TRUTH, "runAsUser": NUMBER, "runAsGroup": NUMBER, "fsGroup": NUMBER},
                                fsGroupChangePolicy={"const": "OnRootMismatch"})},
         affinity={"type": "object"})
CLAIM = of({"metadata": of({"name": TEXT}),
            "spec": of({"accessModes": each(TEXT), "resources": of({"requests": of({"storage": TEXT})})})})
LABELS = of({"matchLabels": TEXTS})
KINDS = {
    "Service": ("v1", of({"clusterIP": TEXT, "selector": TEXTS, "ports": each(of({"name": TEXT, "port": NUMBER}))},
                         publishNotReadyAddresses=TRUTH)),
    "StatefulSet": ("apps/v1", of({"serviceName": TEXT, "replicas": NUMBER, "selector": LABELS,
                                   "template": of({"metadata": of({"labels": TEXTS}), "spec": POD}),
                                   "volumeClaimTemplates": each(CLAIM)}, podManagementPolicy=TEXT)),
    "PodDisruptionBudget": ("policy/v1", of({"maxUnavailable": NUMBER, "selector": LABELS})),
}


def sample(name):
    with open(os.path.join(ROOT, "deploy", name)) as file:
        return list(yaml.safe_load_all(file))


def check_command(words, folder):
    words = [word.replace("/var/lib/gfs", str(folder)) for word in words]
    done = subprocess.run([os.path.join(BIN, words[0]), "--check-config", *words[1:]], capture_output=True, text=True)
    assert done.returncode == 0, done


def test_the_sample_for_kubernetes(tmp_path):
    parts = sample("kubernetes/gfs.yaml")
    services = {part["metadata"]["name"] for part in parts if part["kind"] == "Service"}
    for part in parts:
        version, spec = KINDS[part["kind"]]
        jsonschema.validate(part, of({"apiVersion": {"const": version}, "kind": TEXT, "spec": spec,
                                      "metadata": of({"name": TEXT}, labels=TEXTS)}))
    for spec in (part["spec"] for part in parts if part["kind"] == "StatefulSet"):
        assert spec["serviceName"] in services
        assert spec["selector"]["matchLabels"] == spec["template"]["metadata"]["labels"]
        for container in spec["template"]["spec"]["containers"]:
            ports = {port["name"] for port in container["ports"]}
            assert all(container[name]["httpGet"]["port"] in ports for name in container if name.endswith("Probe"))
            assert {mount["name"] for mount in container["volumeMounts"]} == {
                claim["metadata"]["name"] for claim in spec["volumeClaimTemplates"]}
            check_command(container["args"], tmp_path)


def test_the_gateways_for_kubernetes(tmp_path):
    service, deployment, budget = (part["spec"] for part in sample("kubernetes/gfs-s3.yaml"))
    jsonschema.validate(service, of({"selector": TEXTS, "ports": each(of({"name": TEXT, "port": NUMBER}))}))
    jsonschema.validate(budget, KINDS["PodDisruptionBudget"][1])
    stateless = {**CONTAINER, "required": sorted(set(CONTAINER["required"]) - {"volumeMounts"})}
    pod = {**POD, "properties": {**POD["properties"], "containers": each(stateless)}}
    jsonschema.validate(deployment, of({"replicas": NUMBER, "selector": LABELS,
                                        "template": of({"metadata": of({"labels": TEXTS}), "spec": pod})}))
    labels = deployment["template"]["metadata"]["labels"]
    assert service["selector"] == deployment["selector"]["matchLabels"] == budget["selector"]["matchLabels"] == labels
    container, = deployment["template"]["spec"]["containers"]
    assert {port["port"] for port in service["ports"]} <= {port["containerPort"] for port in container["ports"]}
    check_command(container["args"], tmp_path)


def test_the_configuration_of_the_gateway(tmp_path):
    """With every setting that it suggests, too."""
    with open(os.path.join(ROOT, "deploy", "s3.conf")) as file:
        text = file.read()
    suggested = dict(re.findall(r"^(?:# )?(\w+) = (.*)", text, re.M))
    for content in (text, "".join(f"{name} = {value}\n" for name, value in suggested.items())):
        (tmp_path / "s3.conf").write_text(content)
        check_command(["gfs-s3", "--config", str(tmp_path / "s3.conf")], tmp_path)


def test_nothing_kills_a_daemon_that_is_still_loading():
    for unit in ("gfs-master.service", "gfs-chunkserver@.service"):
        with open(os.path.join(ROOT, "deploy", unit)) as file:
            assert "TimeoutStartSec=infinity\n" in file.readlines(), unit
    probes = [container["startupProbe"] for part in sample("kubernetes/gfs.yaml") if part["kind"] == "StatefulSet"
              for container in part["spec"]["template"]["spec"]["containers"]]
    assert probes and all(probe["periodSeconds"] * probe["failureThreshold"] >= 86400 for probe in probes)


def test_no_unit_delays_logins():
    """They wait for remote-fs.target, and a daemon may load for a long time."""
    for path in glob.glob(os.path.join(ROOT, "deploy", "*.service")):
        with open(path) as file:
            assert not re.search(r"^Before=.*(remote-fs|user-sessions)", file.read(), re.M), path


def test_the_sample_for_compose(tmp_path):
    done = subprocess.run(["docker-compose", "-f", os.path.join(ROOT, "deploy", "compose.yaml"), "config", "--quiet"],
                          capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    told, = sample("compose.yaml")
    for name, service in told["services"].items():
        assert name == "s3" or service["volumes"][0].split(":")[0] in told["volumes"]
        assert set(service.get("depends_on", [])) <= set(told["services"])
        check_command(service["command"], tmp_path)
