"""gfs_object.h from C, against real daemons."""

import os

from daemon import ROOT
from patient import patient_daemons  # noqa: F401
from test_http import HTTP, metrics
from test_libgfs import LIB, build_with_pkg_config, run_with_library

FILE_REQUESTS = ("LOOKUP", "CREATE", "PUBLISH", "MKDIR", "REMOVE", "CHUNKS", "LEASE", "COMMIT",
                 "GETXATTR", "SETXATTR", "SESSION_OPEN", "OPEN", "RELEASE")


def requests(cluster):
    counts = metrics(cluster.master)["gfs_requests_total"]
    return {kind: counts.get(f'type="{kind}",result="ok"', 0) for kind in FILE_REQUESTS}


def test_objects_and_the_requests_that_a_small_one_takes(make_cluster, folder):
    cluster = make_cluster(master_options=(*HTTP, "--session-timeout-ms", "600000"))
    program = build_with_pkg_config(os.path.join(ROOT, "tests", "e2e", "programs", "objects.c"),
                                    os.path.join(folder, "objects"), os.path.join(LIB, "pkgconfig"))

    def kinds_sent_by(scene):
        before = requests(cluster)
        run_with_library([program, cluster.master.addr, scene], LIB)
        return {kind for kind, count in requests(cluster).items() if count > before[kind]}

    # Each scene begins with a MKDIR of the bucket. A slow machine may have to ask again for a
    # lease or a location.
    assert kinds_sent_by("put") - {"LEASE"} == {"MKDIR", "CREATE", "PUBLISH"}
    assert kinds_sent_by("get") - {"CHUNKS"} == {"MKDIR", "LOOKUP", "REMOVE"}

    assert not cluster.exists("/bucket/a")
    cluster.ok("undelete", "/bucket/a/b")
    assert "LOOKUP" in kinds_sent_by("get")
    assert not cluster.exists("/bucket/a")
    assert "OPEN" in kinds_sent_by("calls")
