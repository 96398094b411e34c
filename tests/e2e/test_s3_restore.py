"""`gfsctl mirror --archive` into a bucket that has changed since its backup."""

import os
import subprocess

import pytest

from authority import credentials
from cluster import MIB
from daemon import with_clock
from gateways import error_of, site_without_credentials
from test_s3_object_lock import DENIED, days_ahead, lock_of, put, set_default
from versions import set_versioning
from waiting import SLOW, wait_until


@pytest.fixture
def back_up(site, bucket, tmp_path):
    """Makes a backup, and returns the arguments that restore it."""
    def run():
        site.cluster.ok("mirror", "-a", f"gfs:/buckets/{bucket}", tmp_path)
        return "mirror", "-a", "--force", tmp_path, f"gfs:/buckets/{bucket}"
    return run


def enable_lock(s3, bucket):
    set_versioning(s3, bucket, "Enabled")
    s3.put_object_lock_configuration(Bucket=bucket,
                                     ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})


def retain(s3, name, mode, days):
    s3.put_object_retention(**name, Retention={"Mode": mode, "RetainUntilDate": days_ahead(days)})


@pytest.mark.parametrize("was_suspended, has_lock", [(False, False), (False, True), (True, False)])
def test_versioning_stays_on(site, s3, bucket, back_up, was_suspended, has_lock):
    if was_suspended:
        set_versioning(s3, bucket, "Suspended")
    s3.put_object(Bucket=bucket, Key="k", Body=b"old")
    restore = back_up()
    set_versioning(s3, bucket, "Enabled")
    if has_lock:
        set_default(s3, bucket, Mode="GOVERNANCE", Days=1)
    newer = [put(s3, bucket) for _ in range(2)]
    site.cluster.ok(*restore)
    s3 = site.add_gateway().client(site.key)  # it has not cached the bucket
    assert s3.get_bucket_versioning(Bucket=bucket).get("Status") == "Enabled"
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"old"
    assert [s3.get_object(**name)["Body"].read() for name in newer] == [b"data"] * 2
    assert bool(lock_of(s3, put(s3, bucket))) == has_lock


@pytest.mark.parametrize("is_top", [True, False])
def test_only_a_restore_keeps_the_settings_of_a_bucket(site, s3, bucket, tmp_path, is_top):
    def settings(path):
        return [site.cluster.ok(*words, path).text.replace(path, "")
                for words in (["getfattr"], ["getfacl"], ["policy", "get"])]

    def mirror(source, target, *options):
        return site.cluster.ok("mirror", "-a", *options, source, target).err

    run, top = site.cluster.ok, f"/{bucket}"
    live, inside = f"{top}/b", "/b" * is_top
    rules = [{"ID": "r", "Status": "Enabled", "Filter": {"Prefix": "x"}, "Expiration": {"Days": 9}}]
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})
    s3.put_object(Bucket=bucket, Key="k")
    run("mkdir", top)
    run("mv", f"/buckets/{bucket}", live)
    old = settings(live)
    mirror(f"gfs:{top}", tmp_path)
    mirror(f"gfs:{top}", f"gfs:{top}-standby")
    run("mv", live, f"/buckets/{bucket}")
    s3.delete_bucket_lifecycle(Bucket=bucket)
    s3.put_public_access_block(Bucket=bucket,
                               PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    enable_lock(s3, bucket)
    set_default(s3, bucket, Mode="GOVERNANCE", Days=1)
    run("mv", f"/buckets/{bucket}", live)
    run("chmod", "710", live)
    run("policy", "set", live, "retain_after_s=60")
    present = settings(live)
    for options in ["--dry-run"], []:
        err = mirror(f"{tmp_path}{inside}", f"gfs:{top}{inside}", "--force", *options)
        for words in ("lifecycle", "public-access-block", "default retention", "retention policy",
                      "mode", "new name"):
            assert err.count(words) == 1, err
        assert settings(live) == present != old
    assert not mirror(f"{tmp_path}{inside}", f"gfs:{top}-new")
    assert settings(f"{top}-new" + "/b" * (not is_top)) == old
    mirror(f"gfs:{top}", f"gfs:{top}-standby")
    assert settings(f"{top}-standby/b") == present
    run("mv", live, f"/buckets/{bucket}")
    lock = site.add_gateway().client(site.key).get_object_lock_configuration(Bucket=bucket)
    assert lock["ObjectLockConfiguration"]["Rule"]["DefaultRetention"]["Days"] == 1


def test_a_compliance_period_that_has_ended_ends_no_later_retention(site, s3, bucket, back_up):
    enable_lock(s3, bucket)
    name = put(s3, bucket)
    retain(s3, name, "COMPLIANCE", 4 * SLOW / 86400)
    restore = back_up()
    wait_until(lambda: site.cluster.ctl("retention", "set", f"/buckets/{bucket}/k", "for=300d",
                                        "mode=governance").code == 0, "the period has ended")
    before = lock_of(s3, name)
    site.cluster.ok(*restore)
    assert lock_of(s3, name) == before and error_of(s3.delete_object, **name) == DENIED


def test_a_standby_follows_from_governance_to_compliance(site, s3, bucket):
    enable_lock(s3, bucket)
    name = put(s3, bucket)
    for mode, days in ("GOVERNANCE", 30), ("COMPLIANCE", 20):
        s3.put_object_retention(**name, BypassGovernanceRetention=True,
                                Retention={"Mode": mode, "RetainUntilDate": days_ahead(days)})
        site.cluster.ok("mirror", "-a", f"gfs:/buckets/{bucket}", f"gfs:/buckets/{bucket}-standby")
        assert lock_of(s3, name | {"Bucket": f"{bucket}-standby"}) == lock_of(s3, name)


@site_without_credentials
def test_a_retention_is_refused_if_the_masters_clock_is_ahead(site, s3, bucket, back_up):
    enable_lock(s3, bucket)
    retain(s3, put(s3, bucket), "COMPLIANCE", 1)
    argv = site.cluster.ctl_argv(*back_up()[:-1], f"gfs:/{bucket}")
    argv[0] = os.path.join(os.environ.get("PLAIN_BIN") or os.path.dirname(argv[0]), "gfsctl")
    done = subprocess.run(argv, env=with_clock("-2d"), capture_output=True, text=True)
    assert done.returncode == 1 and "clocks" in done.stderr, done.stderr


def test_an_unchanged_locked_file_from_gfsctl_is_up_to_date(site, s3, bucket, back_up):
    enable_lock(s3, bucket)
    set_default(s3, bucket, Mode="COMPLIANCE", Days=1)
    site.cluster.put_bytes(b"data", f"/buckets/{bucket}/k")
    assert site.cluster.json(*back_up())["unchanged"] == 1


def test_a_restored_version_keeps_its_id_once_it_is_locked(site, s3, bucket, back_up):
    enable_lock(s3, bucket)
    name = put(s3, bucket)
    restore = back_up()
    s3.put_object(Bucket=bucket, Key="k", Body=b"newer")
    s3.delete_object(**name)
    site.cluster.ok(*restore)
    retain(s3, name, "COMPLIANCE", 1)
    s3.put_object(Bucket=bucket, Key="k", Body=b"newest")
    assert s3.get_object(**name)["Body"].read() == b"data"
    assert error_of(s3.delete_object, **name) == DENIED


def test_a_plain_mirror_spares_the_uploads_of_a_bucket(site, s3, bucket, tmp_path):
    upload = {"Bucket": bucket, "Key": "k"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"data")["ETag"]}
    s3.put_object(Bucket=bucket, Key="extra")
    (tmp_path / "file").write_text("new")
    site.cluster.ok("mirror", "--delete", tmp_path, f"gfs:/buckets/{bucket}")
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    assert [each["Key"] for each in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["file", "k"]


@pytest.mark.parametrize("fails", [False, True])
def test_an_upload_forgets_the_parts_whose_data_it_loses(site, s3, bucket, back_up, fails):
    def send(number):
        sent = s3.upload_part(**upload, PartNumber=number, Body=data[number - 1])
        return {"PartNumber": number, "ETag": sent["ETag"]}

    data = [b"a" * 5 * MIB, b"b" * 5 * MIB, b"c"]
    upload = {"Bucket": bucket, "Key": "k"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    parts = [send(1)]
    s3.put_object(Bucket=bucket, Key="x")
    restore = back_up()
    parts.append(send(2))
    if fails:  # a directory takes the place of a file
        s3.delete_object(Bucket=bucket, Key="x")
        s3.put_object(Bucket=bucket, Key="x/y")
    assert site.cluster.ctl(*restore).code == fails
    complete = {**upload, "MultipartUpload": {"Parts": [*parts, send(3)]}}
    assert error_of(s3.complete_multipart_upload, **complete) == (400, "InvalidPart")
    send(2)
    s3.complete_multipart_upload(**complete)
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"".join(data)


def test_a_restore_skips_the_keys_of_a_user_whom_a_ca_directory_revoked(authority, make_cluster,
                                                                        tmp_path):
    cluster = make_cluster(**credentials(authority))
    cluster.ok("mkdir", "/buckets")
    authority.user("bob")
    cluster.ok("s3", "key", "add", "bob", "--uid", "1001")
    (tmp_path / "pass").write_text("correct horse\n")
    mirror = "mirror", "-a", "--force", "--passphrase-file", tmp_path / "pass"
    cluster.ok(*mirror, "gfs:/buckets", tmp_path / "archive")
    authority.revoke("bob")
    cluster.master.restart()
    wait_until(lambda: not cluster.json("s3", "key", "ls"), "the key is removed")
    assert "bob was revoked" in cluster.ok(*mirror, tmp_path / "archive", "gfs:/buckets").err
    assert not cluster.json("s3", "key", "ls")
