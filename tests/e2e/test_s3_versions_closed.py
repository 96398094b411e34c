"""A file that a mount has closed becomes a version, even if its sync has only just begun."""

import os
from pathlib import Path

import pytest

from mounts import Mount, write
from test_s3_versions_mount import box, mounted, plain  # noqa: F401

pytestmark = pytest.mark.root

ROUNDS = 5
DATA = bytes(range(256)) * 8192


@pytest.fixture(params=["async_close", "async"])
def early(request, site, box, folder):  # noqa: F811
    """The bucket's directory on a mount whose close does not wait."""
    mount = Mount(site.cluster.master.addr, os.path.join(folder, "early"), ("-o", request.param))
    try:
        yield Path(mount.wait_mounted() / box.top[1:])
    finally:
        assert mount.finish() == 0, mount.log()


def test_a_closed_file_is_kept_whoever_takes_its_key(box, early):  # noqa: F811
    other = Path(box.dir)
    changes = {
        "removed here": lambda key: (early / key).unlink(),
        "removed elsewhere": lambda key: (other / key).unlink(),
        "replaced elsewhere": lambda key: (other / "next").rename(other / key),
        "deleted": lambda key: box.s3.delete_object(Bucket=box.name, Key=key),
        "uploaded": lambda key: box.put(key, b"new"),
    }
    for name, change in changes.items():
        for number in range(ROUNDS):
            key = f"{name} {number}"
            write(other / "next", b"new")
            write(early / key, DATA)
            change(key)
            assert [body == DATA for body in box.bodies(key)] == [False, True], key
