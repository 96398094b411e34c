"""Buckets of gfs-s3: their life, their configuration, and who may use them."""

from gateways import error_of
from patient import patient_daemons  # noqa: F401


def test_life(s3, bucket):
    s3.head_bucket(Bucket=bucket)
    assert bucket in [each["Name"] for each in s3.list_buckets()["Buckets"]]
    s3.delete_bucket(Bucket=bucket)
    assert error_of(s3.head_bucket, Bucket=bucket)[0] == 404
