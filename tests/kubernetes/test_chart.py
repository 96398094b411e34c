"""The chart's values. These tests need only helm."""

import subprocess
from pathlib import Path

import pytest
import yaml

CHART = Path(__file__).resolve().parents[2] / "deploy/helm/gfs"


def render(values):
    command = ["helm", "template", "gfs", CHART, "-a", "snapshot.storage.k8s.io/v1",
               "--set", "image=registry.example.com/gfs:1"]
    return subprocess.run([*command, "--set", values], capture_output=True, text=True, check=False)


def objects(values):
    result = render(values)
    assert result.returncode == 0, result.stderr
    return {(part["kind"], part["metadata"]["name"]): part
            for part in yaml.safe_load_all(result.stdout) if part}


def test_the_image_is_by_default_that_of_make_image():
    assert "gfs:latest" in subprocess.check_output(["helm", "template", "gfs", CHART], text=True)


@pytest.mark.parametrize("values, cause", [
    ("image=", "image must name"),
    ("node.image=other", "image"),
    ("chunkservers.replicas=5", "chunkservers"),
    ("master.storageClassName=local", "storageClassName"),
    ("node.affinity.a=b", "affinity"),
    ("storageClass.reclaimpolicy=Retain", "reclaimpolicy"),
    ("storageClass.reclaimPolicy=retain", "Retain"),
    ("storageClass.mountOptions=ro", "mountOptions"),
    ("storageClass.parameters.mode=750", "quote"),
    ("chunkserver.size=100", "size"),
    ("chunkserver.size=100GB", "size"),
    ("chunkserver.replicas=1", "--goal=1"),
    ("master.replicas=2", "must be 3, 5, 7 or 9"),
    ("csi.root=volumes", "root"),
    ("csi.root=/", "root"),
    ("csi.kubeletDir=kubelet", "kubeletDir"),
    ("imagePullSecrets={registry}", "imagePullSecrets"),
    ("node.nodeSelector.a=b", "same nodeSelector"),
    ("mounter.tolerations=null", "same tolerations"),
])
def test_a_mistake_is_refused(values, cause):
    result = render(values)
    assert result.returncode != 0 and cause in result.stderr, result.stderr


@pytest.mark.parametrize("values", [
    "storageClass.parameters=null",
    "chunkserver.replicas=1,master.args={--goal=1}",
    "chunkserver.size=1.5Ti,csi.root=/k8s/,csi.cacheDir=/cache,imagePullSecrets[0].name=registry",
    "node.nodeSelector.a=b,mounter.nodeSelector.a=b,admin.priorityClassName=low",
    "external.masters=a:7400",
    "global.a=b,enabled=true",  # as a subchart
])
def test_ordinary_values_are_accepted(values):
    result = render(values)
    assert result.returncode == 0, result.stderr


def test_the_sidecars_get_resources_and_the_pull_policy():
    parts = objects("controller.resources.limits.memory=1Gi,imagePullPolicy=Never")
    containers = parts["Deployment", "gfs-controller"]["spec"]["template"]["spec"]["containers"]
    assert [(one["resources"]["limits"]["memory"], one["imagePullPolicy"])
            for one in containers] == [("1Gi", "Never")] * 4


def test_the_alerts_see_only_their_own_release():
    objects = yaml.safe_load_all(render("prometheus.enabled=true").stdout)
    spec, = (each["spec"] for each in objects if each and each["kind"] == "PrometheusRule")
    expressions = [rule["expr"] for group in spec["groups"] for rule in group["rules"]]
    for text in expressions:
        assert text.count("gfs_") == text.count('{job="') > 0 and "}{" not in text
    assert any('/gfs",state="down"}' in text for text in expressions)


def test_no_daemon_listens_on_ipv4_alone():
    plain = [path.read_text() for path in (CHART / "../../kubernetes").iterdir()]
    for text in [render("s3.replicas=1").stdout, *plain]:
        assert "[::]:" in text and "0.0.0.0" not in text


def test_only_the_mounter_takes_its_own_image():
    parts = objects("mounter.image=other")
    assert [parts["DaemonSet", name]["spec"]["template"]["spec"]["containers"][0]["image"]
            for name in ("gfs-mounter", "gfs-node")] == ["other", "registry.example.com/gfs:1"]


def test_without_a_rack_label_the_servers_need_nothing_outside_their_namespace():
    for label, expected in (("rack", True), ("", False)):
        kinds = {kind for kind, _ in objects(f"csi.enabled=false,rackLabel={label}")}
        assert ("ClusterRole" in kinds) == expected
