"""gfs-mount: opens that need no request, and what ends that."""

import os
import signal

import pytest

from data_model import opened
from enrolled import EnrolledCluster
from mounts import Mount, read, write
from test_http import HTTP, metrics
from test_mount_users import refused, shell
from waiting import wait_until

pytestmark = pytest.mark.fuse


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(servers=1,
                        master_options=[*HTTP, "--min-replicas", "1", "--trash-s", "0"])


def opens(cluster):
    """Of files, and listings."""
    master = cluster.masters[0] if isinstance(cluster, EnrolledCluster) else cluster.master
    counts = metrics(master)["gfs_requests_total"]
    return sum(counts.get(f'type="{kind}",result="ok"', 0) for kind in ("OPEN", "READDIR"))


def delegate(cluster, *paths, reader=read):
    def needs_no_request():
        before = opens(cluster)
        for path in 3 * paths:
            reader(path)
        return opens(cluster) == before

    wait_until(needs_no_request, "the mount opens the files by itself")


def test_files_are_read_again_without_requests(cluster, mount):
    paths = [mount / f"d{number % 5}/f{number}" for number in range(50)]
    for path in paths:
        os.makedirs(os.path.dirname(path), exist_ok=True)
        write(path, path.encode())
    delegate(cluster, *paths)
    assert [read(path).decode() for path in paths] == paths
    wait_until(lambda: [one["open_files"] for one in cluster.json("sessions")] == [0],
               "no file counts as open")


@pytest.mark.parametrize("changer", ["mount", "other_mount"])
def test_the_next_open_shows_each_change(request, cluster, mount, changer):
    there = request.getfixturevalue(changer)

    def replace(path):
        write(there / "new", b"other")
        os.rename(there / "new", path)

    def overwrite(path):
        with opened(path, os.O_WRONLY) as fd:
            os.write(fd, b"O")

    changes = {"cut": (lambda path: os.truncate(path, 1), b"o"), "replaced": (replace, b"other"),
               "overwritten": (overwrite, b"Old")}
    for name, (change, expected) in changes.items():
        write(mount / name, b"old")
        delegate(cluster, mount / name)
        change(there / name)
        assert read(mount / name) == expected


@pytest.mark.parametrize("changer", ["mount", "other_mount"])
def test_small_files_are_opened_and_fetched_ahead(request, cluster, make_mount, folder, changer):
    names = [f"f{number:03}" for number in range(200)]
    os.mkdir(f"{folder}/d")
    for name in names:
        write(f"{folder}/d/{name}", name.encode())
    cluster.ok("put", "-r", f"{folder}/d", "/d")

    def read_half():
        mount, before = make_mount(cluster, "-o", "http=127.0.0.1:0"), opens(cluster)
        assert sorted(os.listdir(mount / "d")) == names
        assert [read(mount / f"d/{name}").decode() for name in names[:100]] == names[:100]
        fetched = metrics(mount)["gfs_mount_received_bytes_total"][""] / len(names[0])
        return opens(cluster) - before < 100 < fetched and mount

    mount = wait_until(read_half, "the master has started, and files are opened ahead")
    there = mount if changer == "mount" else request.getfixturevalue(changer)
    for name in names[100::2]:
        with opened(there / f"d/{name}", os.O_WRONLY) as fd:
            os.write(fd, b"F")
    assert [read(mount / f"d/{name}")[:1] for name in names[100:]] == [b"F", b"f"] * 50


@pytest.mark.parametrize("changer", ["mount", "other_mount"])
def test_the_next_listing_shows_each_change(request, cluster, mount, changer):
    there = request.getfixturevalue(changer)
    os.mkdir(mount / "d")
    for change, expected in ((lambda: write(there / "d/a", b""), ["a"]),
                             (lambda: os.rename(there / "d/a", there / "d/b"), ["b"]),
                             (lambda: os.mkdir(there / "d/c"), ["b", "c"]),
                             (lambda: os.unlink(there / "d/b"), ["c"])):
        delegate(cluster, mount / "d", reader=os.listdir)
        change()
        assert sorted(os.listdir(mount / "d")) == expected


def test_an_open_waits_for_a_close_that_has_returned_early(cluster, mount, make_mount):
    writer = make_mount(cluster, "-o", "async_close")
    write(mount / "f", b"old")
    delegate(cluster, mount / "f")
    with open(writer / "f", "r+b") as file:
        file.write(b"newer")
    assert read(mount / "f") == b"newer"


@pytest.mark.parametrize("remove", ["mount", "other_mount", "gfsctl"])
def test_a_removed_file_gives_its_space_back_unless_it_is_open(request, cluster, mount, remove):
    os.mkdir(mount / "d")
    for name in "closed", "open":
        write(mount / f"d/{name}", name.encode())
    delegate(cluster, mount / "d/closed", mount / "d/open")
    with opened(mount / "d/open", os.O_RDONLY | os.O_DIRECT) as fd:
        if remove == "gfsctl":
            cluster.ok("rm", "-r", "/d")
        for name in ("closed", "open") if remove != "gfsctl" else ():
            os.unlink(request.getfixturevalue(remove) / f"d/{name}")
        wait_until(lambda: cluster.json("df")["chunks"] == 1, "one file is deleted")
        assert os.pread(fd, 9, 0) == b"open"
    wait_until(lambda: cluster.json("df")["chunks"] == 0, "the other is deleted")


def test_a_stopped_holder_delays_a_change_only_briefly(cluster, mount):
    write(mount / "f", b"old")
    delegate(cluster, mount / "f")
    os.kill(mount.daemon_pid(), signal.SIGSTOP)
    try:
        cluster.ok("--timeout", "10", "truncate", "1", "/f")
    finally:
        os.kill(mount.daemon_pid(), signal.SIGCONT)
    assert read(mount / "f") == b"o"


def test_the_audit_log_gets_every_open(cluster, mount):
    write(mount / "f", b"")
    delegate(cluster, mount / "f")
    cluster.ok("set", "audit", "all")
    before = opens(cluster)
    for _ in range(20):
        read(mount / "f")
    assert opens(cluster) == before + 20


@pytest.fixture
def company(folder):
    made = EnrolledCluster(folder + "/company", 1, 1, HTTP)
    try:
        yield made.start()
        assert made.finish() == []
    finally:
        made.kill_all()


TAKINGS = {
    "chmod": ["chmod", "600", "/top/sub/d/f"],
    "parent": ["chmod", "700", "/top/sub/d"],
    "above the mount": ["chmod", "700", "/top"],
    "move": ["mv", "/top", "/closed/top"],
    "disable": ["user", "disable", "bob"],
    "leave": ["group", "leave", "staff", "bob"],
}


@pytest.mark.root
@pytest.mark.parametrize("program, taking", [*(("cat", taking) for taking in TAKINGS),
                                             ("ls", "above the mount"), ("ls", "leave")])
def test_the_next_open_is_refused_once_access_is_taken_away(company, program, taking):
    company.ok("mkdir", "-p", "/top/sub/d", "/closed")
    if program == "cat":
        company.put_bytes(b"secret", "/top/sub/d/f")
    else:
        company.ok("mkdir", "/top/sub/d/f")
    company.token("bob", "--uid", "4000")
    for command in ("group add staff", "group join staff bob", "chmod 700 /closed",
                    "chown :staff /top/sub/d/f", "chmod 750 /top/sub/d/f"):
        company.ok(*command.split())
    staff = [one["gid"] for one in company.json("group") if one["name"] == "staff"]
    token = company.token("--role", "gateway", "--caller-uids", "1-4294967294", "--caller-gids",
                          "1-4294967294", "--directory", "/")
    credential = company.login(token, "mount.cred", "--name", "mount")
    mount = Mount(company.master.addr, company.path("mount"),
                  ["--credential", credential, "-o", "allow_other", "gfs:/top/sub"]).wait_mounted()

    def as_bob(script):
        assert shell(mount, 4000, script, groups=staff).returncode == 0

    try:
        delegate(company, f"{program} d/f d/f d/f", reader=as_bob)
        assert refused(mount, 4001, f"{program} d/f")
        company.ok(*TAKINGS[taking])
        assert refused(mount, 4000, f"{program} d/f", groups=staff)
    finally:
        assert mount.finish() == 0
