"""What .s3 of a shared bucket holds about a folder is closed to those whom the folder keeps out."""
# flake8: noqa: F811

import pytest

from test_s3_sharing import STAFF, at, reload  # noqa: F401

TOP = "/buckets/box"
VERSIONS = f"{TOP}/.s3/versions"


@pytest.fixture
def bob(at, authority):
    """Runs gfsctl as a member of the group with which ann shares a versioned bucket."""
    at.ann.create_bucket(Bucket="box")
    at.cluster.ok("chown", f":{STAFF}", TOP)
    at.cluster.ok("chmod", "2770", TOP)
    at.cluster.ok("s3", "share", TOP)
    reload(at, "box")
    at.ann.put_bucket_versioning(Bucket="box", VersioningConfiguration={"Status": "Enabled"})
    for key in ["open/k", "closed/k"] * 2:
        at.ann.put_object(Bucket="box", Key=key, Body=b"ann's")
    credential = authority.user("bobby", "--uid", "1001", "--gids", f"1001,{STAFF}")
    return lambda *args: at.cluster.ctl("--credential", credential, *args, stdin=b"bob's")


CLOSINGS = [("chmod", "700"), ("setfacl", "u:1001:---")]


@pytest.mark.parametrize("closing", CLOSINGS)
def test_a_member_neither_erases_nor_forges_the_versions_of_a_closed_folder(at, bob, closing):
    at.cluster.ok(*closing, f"{TOP}/closed")
    [closed], [opened] = (at.cluster.json("ls", f"{VERSIONS}/{name}") for name in ("closed", "open"))
    forged = closed["path"][:-4] + "0000"
    assert bob("mkdir", f"{TOP}/own").code == bob("put", "-", f"{TOP}/own/k").code == 0
    for args in (("rm", "-r", closed["path"]), ("rm", "-r", f"{VERSIONS}/closed"),
                 ("rm", "-r", f"{TOP}/.s3"), ("put", "-", forged), ("ln", f"{TOP}/own/k", forged),
                 ("mv", f"{TOP}/own/k", forged), ("mv", f"{TOP}/own", f"{VERSIONS}/closed/deeper")):
        assert bob(*args).code == 1, args
    assert at.cluster.json("ls", f"{VERSIONS}/closed") == [closed]
    assert bob("rm", "-r", opened["path"]).code == bob("put", "-", opened["path"]).code == 0
    at.cluster.ok("rm", "-r", f"{VERSIONS}/closed")


@pytest.mark.parametrize("closing", [*CLOSINGS, ("setfacl", "u:1002:rx")])
def test_a_member_does_not_read_the_parts_of_an_upload_into_a_closed_folder(at, bob, closing):
    at.cluster.ok(*closing, f"{TOP}/closed")
    upload = {"Bucket": "box", "Key": "closed/large"}
    upload["UploadId"] = at.ann.create_multipart_upload(**upload)["UploadId"]
    at.ann.upload_part(**upload, PartNumber=1, Body=b"secret")
    files = [one["path"] for one in at.cluster.json("find", "--type", "f", f"{TOP}/.s3/uploads")]
    assert any(b"secret" in bob("cat", path).out for path in files) == (closing not in CLOSINGS)


def test_an_unreadable_object_is_listed_with_its_own_id_and_without_its_digest(at, bob):
    def listed(field):
        versions = at.ann.list_object_versions(Bucket="box", Prefix="open/")["Versions"]
        return [version[field] for version in versions]

    ids, etags = listed("VersionId"), listed("ETag")
    at.cluster.ok("chown", "0", f"{TOP}/open/k")
    at.cluster.ok("chmod", "600", f"{TOP}/open/k")
    assert listed("VersionId") == ids and listed("ETag")[0] != etags[0]
