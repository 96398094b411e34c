"""All keys of a file with hard links share one version id, and none of them may lose it."""

import os

import pytest

from gateways import error_of
from test_s3_versions_mount import box, mounted, plain, set_hold  # noqa: F401

pytestmark = pytest.mark.root


def test_a_locked_file_keeps_its_ids_under_all_its_keys(box):  # noqa: F811
    version = box.put("a", b"precious")
    box.shell("ln a b")
    set_hold(box, "", "on")  # the file, and its copy in the archive of a
    box.put("a", b"next")
    assert box.history("b")[-1] == box.history("a")[-1] == (version, b"precious")
    assert error_of(box.s3.delete_object, Bucket=box.name, Key="b", VersionId=version)[0] == 403
    set_hold(box, "", "off")


@pytest.mark.parametrize("is_deleted", [False, True])
def test_an_undeleted_name_leaves_other_keys_their_ids(box, is_deleted):  # noqa: F811
    box.put("d/k", b"precious")
    box.cluster.ok("ln", f"{box.top}/d/k", f"/{box.name}")
    box.cluster.ok("rm", "-r", f"{box.top}/d")
    box.cluster.ok("ln", f"/{box.name}", f"{box.top}/other")
    if is_deleted:
        box.s3.delete_object(Bucket=box.name, Key="d/k")
    before = box.history("other")
    box.cluster.ok("undelete", f"{box.top}/d/k")
    assert set(before) <= set(box.history("other"))
    assert box.bodies("d/k")[0] == b"precious"


def test_an_undone_upload_leaves_other_keys_their_ids(box):  # noqa: F811
    box.put("a", b"precious")
    box.shell("ln a b && ln a c")
    set_hold(box, "", "on")
    box.put("c", b"next")  # archives the file under its first id
    box.put("a", b"next")  # gives it a second one
    before = box.history("b")
    box.undo("c")
    set_hold(box, "", "off")
    assert set(before) <= set(box.history("b"))


@pytest.mark.parametrize("by_id", [False, True])
@pytest.mark.parametrize("script", ["rm k", "printf next >k", None])
def test_tags_and_acl_reach_both_files_of_a_version(site, box, by_id, script):  # noqa: F811
    version = box.put("k", b"secret", ACL="public-read", Tagging="expires=soon")
    box.shell("ln k link && rm link")  # leaves a copy of k in the archive
    key = {"Bucket": box.name, "Key": "k"}
    named = {**key, "VersionId": version}
    box.s3.put_object_acl(ACL="private", **(named if by_id else key))
    box.s3.delete_object_tagging(**(named if by_id else key))

    def check(at, query):
        assert site.gateway.send(None, "GET", f"/{box.name}/k{query}")[0] == 403
        assert box.s3.get_object_tagging(**at)["TagSet"] == []

    check(key, "")
    check(named, f"?versionId={version}")
    box.shell(script) if script else box.put("k", b"next")
    check(named, f"?versionId={version}")
    assert box.history("k")[1:] == [(version, b"secret")]


def test_permissions_reach_both_files_of_a_version(box):  # noqa: F811
    version = box.put("k", b"secret")
    box.shell("ln k link")
    box.cluster.ok("setfacl", "u:1234:r", f"{box.top}/k")
    box.shell("chmod 640 link && chgrp 4321 link")
    paths = f"{box.dir}/k", f"{box.dir}/.s3/versions/k\x01\x01{version}"
    current, copy = ((os.stat(path).st_mode, os.stat(path).st_gid,
                      os.getxattr(path, "system.posix_acl_access")) for path in paths)
    assert current == copy
