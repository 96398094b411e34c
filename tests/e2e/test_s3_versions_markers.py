"""Keys whose files a mount or gfsctl removes or moves get delete markers."""
# flake8: noqa: F811

import pytest

from mounts import read
from test_s3_versions_mount import box, mounted, plain  # noqa: F401
from versions import set_versioning
from waiting import wait_until

pytestmark = pytest.mark.root


@pytest.mark.parametrize("listed", ["d", ".s3/versions/d"])
@pytest.mark.parametrize("script", ["rm d/k", "mv d/k d/other", "ln d/k link; USE; rm d/k"])
def test_a_removal_leaves_a_marker_although_the_mount_caches_names(box, listed, script):
    box.put("d/k", b"old")
    box.put("d/k", b"new")
    # The master grants no name lease for 2 s after a recall.
    use = f"for i in $(seq 50); do ls {listed}; test -e {listed}/missing; sleep 0.05; done"
    box.shell(script.replace("USE", use) if "USE" in script else f"{use}; {script}")
    assert box.bodies("d/k") == [None, b"new", b"old"]


@pytest.mark.parametrize("script", ["mv d e", "mv d ../$(basename $PWD).out", "gfsctl",
                                    "mkdir e && ln -s k e/k && mv -T e/k d/k && mv d/sub e"])
def test_the_keys_of_a_tree_get_markers(box, script):
    for key in "d/k", "d/k", "d/sub/k", "d/gone", "d", "dk":
        box.put(key, key.encode())
    box.s3.delete_object(Bucket=box.name, Key="d/gone")
    if script == "gfsctl":
        box.cluster.ok("rm", "-r", f"{box.top}/d")
    else:
        box.shell(script)
    assert [box.bodies(key) for key in ("d/k", "d/sub/k", "d/gone", "d", "dk")] == [
        [None, b"d/k", b"d/k"], [None, b"d/sub/k"], [None, b"d/gone"], [b"d"], [b"dk"]]
    box.undo("d/sub/k")
    assert read(f"{box.dir}/d/sub/k") == b"d/sub/k"


def test_the_keys_of_a_large_tree_get_markers_although_the_mount_caches_names(box):
    box.shell("mkdir d && for i in $(seq 600); do echo $i >d/$i; done")
    box.put("d/0", b"old")
    box.put("d/0", b"new")
    box.shell("for i in $(seq 50); do test -e .s3/versions/d/missing; sleep 0.05; done; "
              "mv d ../$(basename $PWD).out")

    def marked():
        pages = box.s3.get_paginator("list_object_versions").paginate(Bucket=box.name)
        return sorted(each["Key"] for page in pages for each in page.get("DeleteMarkers", []))

    keys = sorted(f"d/{number}" for number in range(601))
    wait_until(lambda: marked() == keys, "each key has one marker")


@pytest.mark.parametrize("script", ["cp -p old k", "rsync -t old k", "mv old k"])
def test_the_times_of_versions_have_their_order(box, script):
    """mc and rclone sort by them, to undo a change or to read an earlier state."""
    box.put("k", b"good")
    box.shell(f"echo older >old; touch -d 2020-01-01 old; {script}")
    listed = box.s3.list_object_versions(Bucket=box.name, Prefix="k")["Versions"]
    times = [version["LastModified"] for version in listed]
    assert len(times) >= 2 and times == sorted(times, reverse=True)


def test_the_files_of_a_directory_that_arrives_become_the_newest_versions(plain):
    staging = f"/staging-{plain.name}"
    plain.put("d/k", b"incoming")
    plain.cluster.ok("mv", f"{plain.top}/d", staging)
    plain.put("d/k", b"original")
    set_versioning(plain.s3, plain.name, "Enabled")
    plain.cluster.ok("rm", "-r", f"{plain.top}/d")
    plain.cluster.ok("mv", staging, f"{plain.top}/d")
    assert plain.bodies("d/k") == [b"incoming", None, b"original"]
    plain.s3.delete_object(Bucket=plain.name, Key="d/k", VersionId="null")
    assert plain.bodies("d/k") == [b"incoming", None]


@pytest.mark.parametrize("acl, stays_shared", [("u:4321:---", False), ("g:4300:---", False),
                                               ("g::---,u:4322:rx", False), ("u:4322:rx", True)])
def test_a_version_is_closed_to_those_whom_an_acl_above_keeps_out(box, acl, stays_shared):
    box.put("d/k", b"secret")
    box.cluster.ok("chmod", "750", box.top, f"{box.top}/d", f"{box.top}/d/k")
    box.cluster.ok("setfacl", acl, f"{box.top}/d")
    box.put("d/k", b"next")
    [kept] = box.cluster.json("ls", f"{box.top}/.s3/versions/d")
    mode = int(box.cluster.json("stat", kept["path"])["mode"], 8)
    assert mode == (0o750 if stays_shared else 0o700)
