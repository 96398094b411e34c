"""gfs-mount with credentials: personal mounts, and shared ones that act for each calling user."""

import os
import signal
import stat
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from authority import credentials
from cluster import MIB, random_bytes
from daemon import BIN
from mounts import Mount, is_mounted, read, write
from waiting import SLOW, wait_until

pytestmark = pytest.mark.fuse

ANN, BOB, STAFF, NOBODY = 1000, 1001, 1500, 65534
LIMITS = ("--caller-uids", "1000-1999", "--directory", "/srv/home")


@pytest.fixture
def home(authority, make_cluster):
    options = credentials(authority)
    options["master_options"] += ["--min-replicas", "1", "--session-timeout-ms", "600000"]
    cluster = make_cluster(servers=1, **options)
    cluster.ok("mkdir", "-p", "/srv/home")
    cluster.ok("chmod", "1777", "/srv/home")
    return cluster


@pytest.fixture
def share(home, authority, make_mount):
    def make(*options):
        credential = authority.issue("gateway", "web", *LIMITS, *options)
        return make_mount(home, "--credential", credential, "-o", "allow_other", "gfs:/srv/home")
    return make


def shell(mount, uid, script, groups=()):
    return subprocess.run(["sh", "-ec", f"cd {mount.path}; umask 022; {script}"], user=uid,
                          group=uid, extra_groups=list(groups), env={"PATH": os.defpath},
                          capture_output=True, text=True, timeout=60 * SLOW)


def ok(*args, **options):
    done = shell(*args, **options)
    assert done.returncode == 0, done
    return done.stdout.strip()


def refused(*args, **options):
    done = shell(*args, **options)
    return "Permission denied" in done.stderr or "Operation not permitted" in done.stderr


@pytest.mark.root
@pytest.mark.parametrize("count", [1, 1000, 3000])
def test_a_group_counts_among_many(home, share, count):
    home.ok("mkdir", "/srv/home/team")
    home.ok("chown", f"0:{STAFF}", "/srv/home/team")
    home.ok("chmod", "770", "/srv/home/team")
    mount, others = share(), range(4_000_000_000, 4_000_000_000 + count - 1)
    ok(mount, ANN, "touch team/f", groups=[STAFF, *others])
    assert refused(mount, ANN, "touch team/g", groups=others)


@pytest.mark.root
def test_each_user_has_their_own_permissions_whatever_is_cached(share):
    mount = share()
    ok(mount, ANN, "mkdir -m 700 d; echo secret >d/f; echo mine >f; chmod 640 f; "
       f"chgrp {STAFF} f; cat d/f f; ls -l d", [STAFF])
    assert ok(mount, BOB, "stat -c '%u %g %a' f") == f"{ANN} {STAFF} 640"
    for script in ("cat f", "cat d/f", "stat d/f", "stat d/missing", "ls d", "cd d || cat f",
                   "chmod 666 f", "rm -f f", "mv f g", "echo more >>f"):
        assert refused(mount, BOB, script), script
    assert ok(mount, BOB, "test -r f; test ! -w f; cat f", [STAFF]) == "mine"
    # Root passes the kernel's checks, and is nobody to the master.
    for script in ("cat f", "cat d/f", "ls d", "chmod 666 f", "chown 0 f", "truncate -s 0 f"):
        assert refused(mount, 0, script), script
    assert ok(mount, 0, "touch r; stat -c %u r") == str(NOBODY)
    assert refused(mount, 2000, "touch outside-the-range")
    assert int(ok(mount, BOB, "stat -f -c %b .")) > 0


@pytest.mark.root
def test_acls_and_setuid_bits(share):
    mount = share()
    ok(mount, ANN, f"mkdir d; setfacl -m d:u:{BOB}:rw,d:o::- d; echo a >d/f; echo b >g; "
       f"setfacl -m u:{BOB}:- g; echo c >s; chmod 6777 s; cp s t; chmod 6777 t")
    assert ok(mount, BOB, "echo b >>d/f; cat d/f") == "a\nb"
    assert refused(mount, BOB + 1, "cat d/f") and refused(mount, BOB, "cat g")
    ok(mount, ANN, "setfacl -b g; chmod 600 d/f")
    assert ok(mount, BOB, "cat g") == "b" and refused(mount, BOB, "cat d/f")
    assert ok(mount, BOB, "echo more >>s; : >t; stat -c %a s t") == "777\n777"


@pytest.mark.root
@pytest.mark.parametrize("has_credential", [False, True])
@pytest.mark.usefixtures("no_credentials")
def test_an_acl_clears_setgid_outside_the_group(request, make_mount, has_credential):
    if has_credential:
        mount = request.getfixturevalue("share")("--no-root-squash")
    else:
        mount = make_mount(request.getfixturevalue("cluster"), "-o", "allow_other")
    for make in ("touch", "mkdir"):
        for user, groups, after in ((ANN, [], 775), (ANN, [STAFF], 2775), (0, [], 2775)):
            ok(mount, 0, f"rm -rf f; {make} f; chown {ANN}:{STAFF} f; chmod 2755 f")
            assert ok(mount, user, f"setfacl -m u:{BOB}:rwx f; stat -c %a f", groups) == str(after)


@pytest.mark.root
@pytest.mark.parametrize("has_credential", [False, True])
@pytest.mark.usefixtures("no_credentials")
def test_an_append_clears_setuid_like_any_write(request, make_mount, has_credential):
    if has_credential:
        mount = request.getfixturevalue("share")("--no-root-squash")
    else:
        mount = make_mount(request.getfixturevalue("cluster"), "-o", "allow_other")
    for writer, before, after in ((BOB, 6777, 777), (ANN, 6755, 755), (ANN, 2666, 2666),
                                  (0, 6777, 6777)):
        ok(mount, 0, f"echo old >f; chown {ANN}:{ANN} f; chmod 00{before} f")
        assert ok(mount, writer, "echo new >>f; stat -c %a f; cat f") == f"{after}\nold\nnew"


@pytest.mark.root
@pytest.mark.parametrize("flag", ["O_DIRECT", "O_APPEND"])
def test_setuid_is_gone_when_a_write_past_the_page_cache_returns(share, flag):
    mount = share("--no-root-squash")
    for writer in ANN, BOB, ANN, BOB:
        ok(mount, ANN, "echo old >f; chmod 6777 f")
        assert ok(mount, writer, f"""/usr/bin/python3 -c 'if True:
            import mmap, os
            fd = os.open("f", os.O_WRONLY | os.{flag})
            os.stat("f")
            for _ in range(2):
                os.write(fd, mmap.mmap(-1, 4096))
            os.system("stat -c %a f")'""") == "777"


@pytest.mark.root
def test_an_open_file_outlives_its_name_and_its_permissions(share):
    mount = share()
    use = "echo data >&3; chmod 604 /dev/fd/3; stat -L --cached=never -c '%s %a %h' /dev/fd/3"
    assert ok(mount, ANN, f"exec 3>f; rm f; {use}") == "5 604 0"
    assert ok(mount, ANN, f"mkdir d; exec 3>d/f; chmod 0 d/f d; {use}") == "5 604 1"


@pytest.mark.root
def test_a_mount_that_cannot_see_its_callers_groups_says_so(home, authority, share, folder):
    ordinary = share()
    ok(ordinary, ANN, "touch f")
    credential = authority.issue("gateway", "boxed", *LIMITS)
    boxed = Mount(home.master.addr, os.path.join(folder, "boxed"),
                  ["--credential", credential, "-o", "allow_other", "gfs:/srv/home"],
                  prefix=["unshare", "--pid", "--fork", "--kill-child"])
    try:
        ok(boxed.wait_mounted(), ANN, "mv f g; rm g")
    finally:
        assert boxed.finish() == 0
    assert boxed.log().count("event=groups_unknown") == 1 and "groups_unknown" not in ordinary.log()


@pytest.mark.root
def test_root_can_keep_its_power(share):
    mount = share("--no-root-squash")
    ok(mount, ANN, "echo mine >f; chmod 600 f")
    assert ok(mount, 0, f"chown {BOB} f; cat f") == "mine"
    assert refused(mount, ANN, "cat f")


def test_a_personal_mount_acts_as_its_user(home, authority, make_mount):
    bob = authority.user("bob", "--uid", str(BOB), "--gids", f"{BOB},{STAFF}")
    for name, mode in (("closed", "600"), ("group", "640"), ("acl", "600"), ("setuid", "4777")):
        home.put_bytes(b"data", f"/srv/home/{name}")
        home.ok("chown", f"{ANN}:{STAFF}", f"/srv/home/{name}")
        home.ok("chmod", mode, f"/srv/home/{name}")
    home.ok("setfacl", f"u:{BOB}:rw", "/srv/home/acl")
    mount = make_mount(home, "--credential", bob, "-o", "idmap=none", "gfs:/srv/home")
    write(mount / "own", b"data")
    os.chmod(mount / "own", 0o500)
    assert os.stat(mount / "own").st_uid == BOB
    rights = {name: [os.access(mount / name, right) for right in (os.R_OK, os.W_OK, os.X_OK)]
              for name in ("closed", "group", "acl", "own")}
    assert rights == {"closed": [False, False, False], "group": [True, False, False],
                      "acl": [True, True, False], "own": [True, False, True]}
    assert read(mount / "group") == b"data"
    for action in (read, os.unlink, lambda path: os.chmod(path, 0o666)):
        with pytest.raises(PermissionError):
            action(mount / "closed")
    with open(mount / "setuid", "r+b") as file:
        file.write(b"x")
    assert stat.S_IMODE(os.stat(mount / "setuid").st_mode) == 0o777
    with open(mount / "gone", "wb") as file:
        os.unlink(mount / "gone")
        os.fchmod(file.fileno(), 0o600)
        assert os.fstat(file.fileno()).st_nlink == 0
    assert os.statvfs(mount.path).f_blocks > 0


@pytest.mark.root
def test_cp_preserves_attributes_with_either_kind_of_credential(home, authority, share, make_mount):
    ann = authority.user("ann", "--uid", str(ANN), "--gids", str(ANN))
    personal, shared = make_mount(home, "--credential", ann, "gfs:/srv/home"), share()
    with open(personal / "f", "wb", buffering=0) as file:
        file.write(b"data")
        os.utime(file.fileno(), (5, 7))
        os.fchmod(file.fileno(), 0o750)
        assert os.access(personal / "f", os.X_OK)
        with pytest.raises(PermissionError):
            os.fchown(file.fileno(), BOB, -1)
    ok(shared, ANN, "cp -p f copy")
    seen = os.stat(personal / "copy")
    assert (stat.S_IMODE(seen.st_mode), seen.st_uid, seen.st_mtime) == (0o750, ANN, 7)


@pytest.mark.root
@pytest.mark.parametrize("option, shown", [("defaults", "0 0"), ("idmap=none", "65534 65534")])
def test_the_credentials_ids_are_the_local_users(home, authority, folder, option, shown):
    """As root of a user namespace, which maps no other id."""
    bob = authority.user("bob", "--uid", str(BOB), "--gids", f"{BOB},{STAFF}")
    home.ok("mkdir", "/bob")
    home.ok("chown", f"{BOB}:{BOB}", "/bob")
    work = "" if option == "idmap=none" else """
        install -m 640 source m/a; cp -p source m/b; sed -i s/x/y/ m/a; chown 0:0 m/b"""
    done = subprocess.run(["unshare", "-Urm", "sh", "-ec", f"""
        mkdir m; echo x >source
        "$0" -o "credential=$1,connect_timeout=2m,{option}" gfs://{home.master.addr}/bob m
        trap 'umount -i m' EXIT
        stat -c '%u %g' m {work}""", os.path.join(BIN, "gfs-mount"), bob],
                          cwd=folder, capture_output=True, text=True, timeout=60 * SLOW)
    assert (done.returncode, done.stdout.strip(), done.stderr) == (0, shown, "")
    for name in ("a", "b") if work else ():
        seen = home.json("stat", f"/bob/{name}")
        assert (seen["uid"], seen["gid"]) == (BOB, BOB)
    assert not work or home.get_bytes("/bob/a") == b"y\n"


def test_chunks_are_shared_only_with_a_user_who_may_read_the_source(home, authority, make_mount):
    def chunks(name):
        return {chunk["handle"] for chunk in home.json("stat", f"/srv/home/{name}")["chunks"]}

    data = random_bytes(MIB)
    home.put_bytes(data, "/srv/home/source")
    home.ok("chown", f"{ANN}:{ANN}", "/srv/home/source")
    home.ok("chmod", "644", "/srv/home/source")
    bob = authority.user("bob", "--uid", str(BOB), "--gids", str(BOB))
    mount = make_mount(home, "--credential", bob, "gfs:/srv/home")
    with open(mount / "source", "rb") as source:
        for name in ("shared", "copied"):
            with open(mount / name, "wb") as target:
                assert os.copy_file_range(source.fileno(), target.fileno(), MIB, 0, 0) == MIB
            assert read(mount / name) == data
            home.ok("chmod", "600", "/srv/home/source")  # the open descriptor can still read
    assert chunks("shared") == chunks("source") and not chunks("copied") & chunks("source")


def test_allow_other_with_a_users_credential_gets_one_line(home, folder):
    path = os.path.join(folder, "mount")
    os.mkdir(path)
    argv = [os.path.join(BIN, "gfs-mount"), "--master", home.master.addr, "-o", "allow_other", path]
    done = subprocess.run(argv, capture_output=True, text=True, timeout=60 * SLOW)
    assert (done.returncode, done.stderr.count("\n")) == (1, 1), done
    assert "--caller-uids" in done.stderr and not is_mounted(path)


@pytest.mark.root
def test_a_user_of_a_confined_mount_names_a_temporary_file(share):
    mount = share()
    script = ("import os; fd = os.open('d', os.O_TMPFILE | os.O_WRONLY, 0o400); "
              "os.write(fd, b'data'); os.fchmod(fd, 0o644); "
              "os.link(f'/proc/self/fd/{fd}', 'd/f', src_dir_fd=fd)")
    ok(mount, ANN, f'mkdir d; chgrp {STAFF} d; chmod 2755 d; /usr/bin/python3 -c "{script}"',
       [STAFF])
    assert ok(mount, BOB, "stat -c '%u %g %a' d/f; cat d/f") == f"{ANN} {STAFF} 644\ndata"
    assert refused(mount, BOB, f'/usr/bin/python3 -c "{script}"')


@pytest.mark.root
@pytest.mark.parametrize("before", ["true", "exec 3<f"], ids=["closed", "open"])
def test_a_file_that_another_user_replaces_stays_readable(share, before):
    """The reader's kernel still knows the old file, which is in its owner's trash by then."""
    writing, reading = share(), share()
    ok(writing, BOB, "echo 0 >f")
    with ThreadPoolExecutor() as pool:
        reads = pool.submit(shell, reading, ANN, "until [ -e done ]; do true <f || true; done")
        try:
            ok(writing, BOB, f"for n in $(seq 100); do {before}; echo $n >new; mv new f; done")
        finally:
            ok(writing, BOB, "touch done")
    assert reads.result().returncode == 0 and "Permission denied" not in reads.result().stderr


@pytest.mark.skipif(os.geteuid() != 0, reason="it acts as another user")
def test_the_first_caller_is_admitted_across_a_restart(share):
    mount = share()
    mount.may_crash = True
    os.statvfs(mount.path)  # the daemon is ready, and the kernel lacks the root's mode
    root = os.open(mount.path, os.O_PATH)
    os.kill(mount.daemon_pid(), signal.SIGSTOP)
    with subprocess.Popen(["env", "-C", f"/proc/self/fd/{root}", "true"], pass_fds=[root],
                          user=ANN, group=ANN) as caller:
        try:
            wait_until(lambda: read(f"/proc/{caller.pid}/stat").split()[1:3] == [b"(env)", b"S"],
                       "it waits for the daemon")
        finally:
            os.kill(mount.daemon_pid(), signal.SIGKILL)
    os.close(root)
    assert caller.returncode == 0
