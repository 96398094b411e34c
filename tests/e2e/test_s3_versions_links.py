"""All keys of a file with hard links share one version id, and none of them may lose it."""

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
