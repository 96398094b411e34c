"""Object lock in gfs-s3."""

import datetime

import pytest

from gateways import BUCKET_NUMBERS, error_of
from test_s3_forms import post, signed
from waiting import wait_until

GATEWAY_OPTIONS = ["--lifecycle-day-ms", "100", "--lifecycle-interval-ms", "100"]
DENIED = (403, "AccessDenied")
BYPASS = {"BypassGovernanceRetention": True}


def days_ahead(days, microsecond=0):
    now = datetime.datetime.now(datetime.timezone.utc)
    return now.replace(microsecond=microsecond) + datetime.timedelta(days=days)


@pytest.fixture
def locked(s3):
    name = f"locked-{next(BUCKET_NUMBERS)}"
    s3.create_bucket(Bucket=name, ObjectLockEnabledForBucket=True)
    return name


def put(s3, bucket, key="k", **options):
    """The arguments that name the new version."""
    made = s3.put_object(Bucket=bucket, Key=key, Body=b"data", **options)
    return {"Bucket": bucket, "Key": key, "VersionId": made["VersionId"]}


def lock_of(s3, name):
    return {key: value for key, value in s3.head_object(**name).items() if "ObjectLock" in key}


def set_default(s3, bucket, **retention):
    wanted = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": retention}}
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=wanted)
    return wanted


def test_every_kind_of_upload_takes_a_lock(site, s3, locked):
    lock = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": days_ahead(1),
            "ObjectLockLegalHoldStatus": "ON"}
    source = put(s3, locked, **lock)
    copy, parts = ({"Bucket": locked, "Key": key} for key in ("copy", "parts"))
    s3.copy_object(**copy, CopySource=source)
    assert lock_of(s3, copy) == {}
    s3.copy_object(**copy, CopySource=source, **lock)
    upload = {**parts, "UploadId": s3.create_multipart_upload(**parts, **lock)["UploadId"]}
    etag = s3.upload_part(**upload, PartNumber=1, Body=b"data")["ETag"]
    s3.complete_multipart_upload(
        **upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    form = signed(s3, locked, "form", **{
        "x-amz-object-lock-mode": "COMPLIANCE", "x-amz-object-lock-legal-hold": "ON",
        "x-amz-object-lock-retain-until-date": lock["ObjectLockRetainUntilDate"].isoformat()})
    assert post(site, locked, form, b"data")[0] == 204
    for name in source, copy, parts, {"Bucket": locked, "Key": "form"}:
        assert lock_of(s3, name) == lock


def test_a_protected_version_can_be_hidden_but_not_removed(site, s3, locked):
    first = put(s3, locked, ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=days_ahead(2))
    path = f"/buckets/{locked}"
    s3.put_object_tagging(**first, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    for command in (["rm", f"{path}/k"], ["put", "--force", "-", f"{path}/k"],
                    ["truncate", "1", f"{path}/k"], ["touch", f"{path}/k"],
                    ["mv", f"{path}/k", "/out"], ["mv", path, "/buckets/other"],
                    ["setfattr", "-x", "user.s3.object", f"{path}/k"],
                    ["setfattr", "-x", "system.s3.versioning", path],
                    ["setfattr", "-n", "system.s3.versioning", "-v", "Suspended", path]):
        assert "protected" in site.cluster.fails(*command).err, command
    assert len(s3.list_object_versions(Bucket=locked)["Versions"]) == 1
    assert "-" not in s3.head_object(**first)["ETag"]
    second = put(s3, locked, ObjectLockLegalHoldStatus="ON")
    put(s3, locked, "k/below")
    s3.delete_object(Bucket=locked, Key="k")
    site.cluster.fails("rm", "-r", f"{path}/.s3")
    assert error_of(s3.delete_object, **first) == DENIED
    assert error_of(s3.delete_bucket, Bucket=locked) == (409, "BucketNotEmpty")
    both = [{"Key": "k", "VersionId": name["VersionId"]} for name in (first, second)]
    assert s3.get_object(**first)["Body"].read() == b"data"
    done = s3.delete_objects(Bucket=locked, Delete={"Objects": both}, **BYPASS)
    assert done["Deleted"] == both[:1] and done["Errors"][0]["Code"] == "AccessDenied"
    s3.put_object_legal_hold(**second, LegalHold={"Status": "OFF"})
    assert s3.get_object_legal_hold(**second)["LegalHold"] == {"Status": "OFF"}
    s3.delete_object(**second)


def test_a_retention_is_shortened_only_by_a_bypass_of_governance(s3, locked):
    name = put(s3, locked)
    assert error_of(s3.get_object_retention, **name) == (404, "NoSuchObjectLockConfiguration")
    for mode in "GOVERNANCE", "COMPLIANCE":
        longer, shorter = ({"Mode": mode, "RetainUntilDate": days_ahead(days, 123000)}
                           for days in (2, 1))
        s3.put_object_retention(**name, Retention=longer)
        assert s3.get_object_retention(**name)["Retention"] == longer
        assert error_of(s3.put_object_retention, **name, Retention=shorter) == DENIED
        if mode == "GOVERNANCE":
            s3.put_object_retention(**name, Retention={}, **BYPASS)
    assert error_of(s3.put_object_retention, **name, Retention={}, **BYPASS) == DENIED
    assert error_of(s3.delete_object, **name, **BYPASS) == DENIED


def test_the_default_binds_all_interfaces_and_no_failed_upload(site, s3, locked):
    wanted = set_default(s3, locked, Mode="GOVERNANCE", Years=1)
    assert s3.get_object_lock_configuration(Bucket=locked)["ObjectLockConfiguration"] == wanted
    failed = {"Bucket": locked, "Key": "failed"}
    assert error_of(s3.put_object, **failed, Body=b"x", ContentMD5="A" * 22 + "==")[0] == 400
    upload = {**failed, "UploadId": s3.create_multipart_upload(**failed)["UploadId"]}
    s3.upload_part(**upload, PartNumber=1, Body=b"data")
    s3.abort_multipart_upload(**upload)
    s3.delete_object(**failed, VersionId=s3.delete_object(**failed)["VersionId"])
    site.cluster.put_bytes(b"data", f"/buckets/{locked}/file")
    for name in put(s3, locked), {"Bucket": locked, "Key": "file"}:
        assert days_ahead(365) < lock_of(s3, name)["ObjectLockRetainUntilDate"] < days_ahead(367)
    written = {"Bucket": locked, "Key": "file"}
    written["VersionId"] = s3.head_object(**written)["VersionId"]
    s3.put_object_tagging(**written, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    s3.delete_object(Bucket=locked, Key="file")
    assert error_of(s3.delete_object, **written) == DENIED
    until = days_ahead(1)
    own = put(s3, locked, "own", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=until)
    assert lock_of(s3, own)["ObjectLockRetainUntilDate"] == until
    site.cluster.ok("snapshot", f"/buckets/{locked}", f"/buckets/{locked}-copy")
    assert error_of(s3.get_object_lock_configuration, Bucket=f"{locked}-copy")[0] == 404
    site.cluster.ok("rm", "-r", f"/buckets/{locked}-copy")
    assert "below the directory: 3" in site.cluster.fails("rm", "-r", f"/buckets/{locked}").err


def test_a_resumable_put_leaves_no_part_under_a_default(site, s3, locked, tmp_path):
    set_default(s3, locked, Mode="GOVERNANCE", Days=1)
    source = tmp_path / "f"
    source.write_bytes(b"kept")
    put = site.cluster.ctl("put", "--resume", source, f"/buckets/{locked}/dir/")
    assert put.code == 0 and "write-once" in put.err
    assert "retention" in site.cluster.fails("truncate", "0", f"/buckets/{locked}/dir/f").err


def test_lifecycle_rules_skip_protected_versions(site, s3, locked):
    held = put(s3, locked, ObjectLockLegalHoldStatus="ON")
    put(s3, locked)
    s3.put_bucket_lifecycle_configuration(Bucket=locked, LifecycleConfiguration={"Rules": [{
        "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1},
        "NoncurrentVersionExpiration": {"NoncurrentDays": 1}}]})

    def versions():
        listed = s3.list_object_versions(Bucket=locked).get("Versions", [])
        return [each["VersionId"] for each in listed]
    wait_until(lambda: versions() == [held["VersionId"]], "the other version has expired")
    s3.put_object_legal_hold(**held, LegalHold={"Status": "OFF"})
    wait_until(lambda: not versions(), "the released version has expired")
    assert not [line for line in site.gateway.log(200).splitlines()
                if "s3_expiry" in line and "AccessDenied" in line]


def test_bad_requests(site, s3, bucket, locked):
    state, invalid = (409, "InvalidBucketState"), (400, "InvalidArgument")
    assert error_of(set_default, s3=s3, bucket=bucket, Mode="GOVERNANCE", Days=1) == state
    assert error_of(s3.put_bucket_versioning, Bucket=locked,
                    VersioningConfiguration={"Status": "Suspended"}) == state
    assert error_of(s3.create_bucket, Bucket=bucket, ObjectLockEnabledForBucket=True)[0] == 409
    assert error_of(put, s3=s3, bucket=bucket, ObjectLockLegalHoldStatus="ON") == (
        400, "InvalidRequest")
    for retention, code in (({"Days": 1, "Years": 1}, "MalformedXML"), ({}, "MalformedXML"),
                            ({"Days": 0}, "InvalidRetentionPeriod"),
                            ({"Years": 101}, "InvalidRetentionPeriod")):
        assert error_of(set_default, s3=s3, bucket=locked, Mode="COMPLIANCE", **retention) == (
            400, code)
    dated = [{"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": days_ahead(days)}
             for days in (-1, 200 * 365)]
    for lock in ({"ObjectLockMode": "GOVERNANCE"}, {"ObjectLockRetainUntilDate": days_ahead(1)},
                 {"ObjectLockLegalHoldStatus": "on"}, *dated):
        assert error_of(put, s3=s3, bucket=locked, **lock) == invalid, lock
    s3.delete_bucket(Bucket=locked)


def test_no_other_file_takes_the_id_of_a_locked_version(site, s3, locked):
    def refused(*args):
        assert "locked version" in cluster.fails(*args).err, args

    cluster, private = site.cluster, f"/buckets/{locked}/.s3"
    name = put(s3, locked, "d/k", ObjectLockLegalHoldStatus="ON")
    stored, other = f"versions/d/k\x01\x01{name['VersionId']}", f"/{locked}"
    cluster.ok("mkdir", "-p", f"{other}/versions/d")
    for path in stored, "trashed":
        cluster.put_bytes(b"other", f"{other}/{path}")
    cluster.ok("rm", f"{other}/trashed")
    refused("undelete", f"{other}/trashed", "--to", f"{private}/{stored}")
    for tree in "/versions/d", "/versions", "":
        cluster.ok("rm", "-rf", private + tree)
        for command in "mv", "snapshot":
            refused(command, other + tree, private + tree)
    cluster.ok("mkdir", "-p", f"{private}/versions/d")
    for command in "mv", "ln", "cp", "snapshot":
        refused(command, f"{other}/{stored}", f"{private}/{stored}")
    refused("put", __file__, f"{private}/{stored}")
    refused("touch", f"{private}/{stored}")
    assert s3.get_object(**name)["Body"].read() == b"data"


def test_a_lock_wins_over_a_file_that_took_the_id_before(site, s3, locked):
    name = put(s3, locked)
    site.cluster.put_bytes(b"other", f"/buckets/{locked}/.s3/versions/k\x01\x01{name['VersionId']}")
    s3.put_object_legal_hold(Bucket=locked, Key="k", LegalHold={"Status": "ON"})
    for _ in range(2):
        assert s3.get_object(**name)["Body"].read() == b"data"
        s3.put_object(Bucket=locked, Key="k")


@pytest.mark.parametrize("order", [1, -1])
def test_a_version_with_a_kept_copy_has_one_lock(site, s3, locked, order):
    name = put(s3, locked)
    site.cluster.ok("ln", f"/buckets/{locked}/k", f"/buckets/{locked}/link")
    site.cluster.ok("rm", f"/buckets/{locked}/link")
    first, second = [name, {"Bucket": locked, "Key": "k"}][::order]
    s3.put_object_legal_hold(**first, LegalHold={"Status": "ON"})
    assert s3.get_object_legal_hold(**second)["LegalHold"] == {"Status": "ON"}
    s3.put_object_retention(**second,
                            Retention={"Mode": "COMPLIANCE", "RetainUntilDate": days_ahead(1)})
    put(s3, locked)
    assert len(lock_of(s3, name)) == 3


def test_a_locked_null_version_stays_the_only_one(site, s3, bucket):
    name = {"Bucket": bucket, "Key": "k", "VersionId": "null"}
    s3.put_object(Bucket=bucket, Key="k", Body=b"null")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    set_default(s3, bucket, Mode="GOVERNANCE", Days=1)
    s3.put_object_legal_hold(**name, LegalHold={"Status": "ON"})
    unwanted = put(s3, bucket)
    put(s3, bucket)
    stored = f"/buckets/{bucket}/.s3/versions/k\x01\x01"
    later_null = stored + unwanted["VersionId"][:16] + "f" * 16
    assert "locked version" in site.cluster.fails("put", __file__, later_null).err
    assert s3.get_object(**name)["Body"].read() == b"null"
    s3.delete_object(**unwanted, **BYPASS)
    site.cluster.ok("undelete", stored + unwanted["VersionId"])
    assert s3.get_object(**unwanted)["Body"].read() == b"data"


@pytest.mark.parametrize("hide", ["put_object", "delete_object"])
@pytest.mark.parametrize("how", ["snapshot", "mv"])
def test_a_locked_version_keeps_the_id_with_which_it_arrived(site, s3, locked, hide, how):
    """That of a clone is older than the key's others."""
    name = put(s3, locked, "new/k") | {"Key": "d/k"}
    s3.put_object(Bucket=locked, Key="d/k", Body=b"later")
    s3.delete_object(Bucket=locked, Key="d/k")
    site.cluster.ok(how, f"/buckets/{locked}/new", f"/buckets/{locked}/d")
    shown = s3.head_object(Bucket=locked, Key="d/k")["VersionId"]
    assert (shown == name["VersionId"]) == (how == "snapshot")
    name["VersionId"] = shown
    s3.put_object_legal_hold(**name, LegalHold={"Status": "ON"})
    getattr(s3, hide)(Bucket=locked, Key="d/k")
    assert s3.get_object(**name)["Body"].read() == b"data"
    assert error_of(s3.delete_object, **name) == DENIED


def test_a_lock_holds_after_its_directory_has_left_and_returned(site, s3, locked):
    put(s3, locked, "d/k")
    for source, target in ("d", "e"), ("e", "d"):
        site.cluster.ok("mv", f"/buckets/{locked}/{source}", f"/buckets/{locked}/{target}")
    name = {"Bucket": locked, "Key": "d/k"}
    s3.put_object_legal_hold(**name, LegalHold={"Status": "ON"})
    version = s3.head_object(**name)["VersionId"]
    s3.delete_object(**name)
    assert error_of(s3.delete_object, **name, VersionId=version) == DENIED


def test_only_the_gateways_own_directories_escape_a_default(site, s3, locked, bucket):
    set_default(s3, locked, Mode="COMPLIANCE", Days=1)
    for key in ".s3/k", "d/.s3/k", "d/.s3/uploads/k", "d/.s3/versions/k":
        assert error_of(s3.delete_object, **put(s3, locked, key)) == DENIED, key
    site.cluster.ok("policy", "set", f"/buckets/{bucket}", "retain_s=1d")
    name = {"Bucket": bucket, "Key": "d/.s3/versions/k"}
    upload = {**name, "UploadId": s3.create_multipart_upload(**name)["UploadId"]}
    for body in b"first", b"again":
        etag = s3.upload_part(**upload, PartNumber=1, Body=body)["ETag"]
    s3.complete_multipart_upload(
        **upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    assert error_of(s3.delete_object, **name) == DENIED
    assert site.cluster.ok("ls", f"/buckets/{bucket}/.s3/uploads").out == b""


def test_a_rollback_makes_versions_of_all_names_of_a_locked_file(site, s3, locked):
    top = f"/buckets/{locked}"
    set_default(s3, locked, Mode="GOVERNANCE", Days=1)
    put(s3, locked, "old")
    site.cluster.ok("snapshots", "create", top, "s")
    s3.delete_object(Bucket=locked, Key="old")
    site.cluster.put_bytes(b"newer", f"{top}/first")
    for name in "a", "old", "z":
        site.cluster.ok("ln", f"{top}/first", f"{top}/{name}")
    site.cluster.ok("snapshots", "rollback", top, "s")
    versions = s3.list_object_versions(Bucket=locked)["Versions"]
    assert [one["Key"] for one in versions if one["IsLatest"]] == ["old"]
    assert s3.get_object(Bucket=locked, Key="old")["Body"].read() == b"data"
    assert [one["Key"] for one in versions if one["Size"] == 5] == ["a", "first", "old", "z"]


def test_a_rollback_finds_no_difference_in_a_file_whose_lock_was_shown(site, s3, locked):
    top, cluster = f"/buckets/{locked}", site.cluster
    set_default(s3, locked, Mode="GOVERNANCE", Days=1)
    cluster.put_bytes(b"data", f"{top}/f")
    cluster.ok("snapshots", "create", top, "s")
    shown = s3.head_object(Bucket=locked, Key="f")
    assert shown["ObjectLockMode"] == "GOVERNANCE"
    assert cluster.json("snapshots", "rollback", "--dry-run", top, "s")["files"] == 0

    cluster.ok("chmod", "600", f"{top}/f")
    for copied in 1, 0:
        assert cluster.json("snapshots", "rollback", top, "s")["files"] == copied
    assert s3.head_object(Bucket=locked, Key="f")["VersionId"] == shown["VersionId"]
    in_snapshot = cluster.ok("retention", "get", f"{top}/.snapshots/s/f").text
    assert "not protected, governance until" in in_snapshot
