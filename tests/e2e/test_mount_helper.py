"""gfs-mount as it is installed: mount(8), fstab, ordinary users, the log, and -o at."""

import errno
import fcntl
import os
import shutil
import socket
import subprocess
import time
from pathlib import Path

import pytest

from daemon import BIN, ROOT
from mounts import make_mount, mount, read, write  # noqa: F401
from waiting import SLOW, wait_until

pytestmark = pytest.mark.fuse

GFS_MOUNT = os.path.join(BIN, "gfs-mount")
# A private /dev, with the usual mode of /dev/fuse and the test's socket as syslog; a private /sbin
# with the helper; a private /run for the state of mount(8).
PRIVATE_MACHINE = """
mkdir dev sbin m
mount -t tmpfs tmpfs dev
mknod -m 666 dev/fuse c 10 229
mknod -m 666 dev/null c 1 3
mknod -m 666 dev/urandom c 1 9
ln -s "$PWD/syslog" dev/log
ln -s "$GFS_MOUNT" sbin/mount.gfs
ln -s "$GFS_MOUNT" sbin/mount.fuse.gfs
ln -s "$GFS_MOUNT" sbin/umount.fuse.gfs
mkdir dev/shm
mount --rbind /dev/shm dev/shm  # the test's directory may be there
mount --rbind dev /dev
cd "$HERE"
mount --bind sbin /sbin
mount -t tmpfs tmpfs /run
trap 'cd /; umount -l "$HERE/m" /run/m 2>/dev/null || true' EXIT
status() { "$@" || echo "status $?"; }
"""


def in_private_machine(addr, folder, script):
    env = dict(os.environ, GFS_MOUNT=GFS_MOUNT, ADDR=addr, HERE=folder)
    done = subprocess.run(["unshare", "--mount", "sh", "-ec", PRIVATE_MACHINE + script], cwd=folder,
                          env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=120 * SLOW)
    assert done.returncode == 0, done.stdout
    return done.stdout.splitlines()


@pytest.mark.root
def test_fstab_mounts_once_and_logs_to_syslog(cluster, folder):
    cluster.ok("mkdir", "/sub dir")
    cluster.put_bytes(b"hello\n", "/sub dir/f")
    Path(folder, "fstab").write_text(
        f"gfs:/sub\\040dir {folder}/m gfs defaults,_netdev,nofail,x-systemd.automount,noexec,"
        f"connect_timeout=2m,master={cluster.master.addr} 0 0\n")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as syslog:
        syslog.bind(folder + "/syslog")
        syslog.settimeout(60 * SLOW)
        said = in_private_machine(cluster.master.addr, folder, """
            mount --fstab fstab -a
            mount --fstab fstab -a
            cat m/f
            findmnt -n -o FSTYPE,SOURCE --mountpoint "$HERE/m"
            findmnt -n -o OPTIONS --mountpoint "$HERE/m" | grep -o noexec
            umount m""")
        assert said == ["hello", f"fuse.gfs gfs://{cluster.master.addr}/sub dir", "noexec"]
        line = syslog.recv(4096).decode()
        assert line.startswith("<30>") and " gfs-mount[" in line and "event=mounted" in line
        while b"event=unmounted" not in syslog.recv(4096):
            pass


@pytest.mark.root
def test_umount_waits_for_files_that_were_closed_early(make_cluster, folder):
    """umount(8) calls statfs for an absolute path, and runs the helper for a relative one."""
    cluster = make_cluster(servers=1, master_options=["--min-replicas", "1", "--dead-missed", "600",
                                                      "--session-timeout-ms", "600000"])
    said = in_private_machine(cluster.master.addr, folder, f"""
        for target in "$HERE/m" m; do
            "$GFS_MOUNT" -o async_close,connect_timeout=2m "gfs://$ADDR/" m
            kill -STOP {cluster.servers[0].pid}
            echo data >"m/${{#target}}"
            umount "$target" &
            {BIN}/gfsctl --master "$ADDR" --timeout 1 stat "/${{#target}}" 2>>errors ||
                findmnt -n -o FSTYPE --mountpoint "$HERE/m" || true
            kill -CONT {cluster.servers[0].pid}
            wait $!
            findmnt --mountpoint "$HERE/m" || echo absent
        done""")
    assert said == ["fuse.gfs", "absent"] * 2
    assert cluster.get_bytes("/1") == b"data\n"
    wait_until(lambda: cluster.json("sessions") == [], "the daemons have ended")


@pytest.mark.root
def test_the_helper_has_the_flags_and_statuses_of_mount(cluster, folder):
    said = in_private_machine(cluster.master.addr, folder, """
        try() { status mount -t gfs -o connect_timeout=2m "$@" 2>>errors; }
        try "gfs://$ADDR/missing" m
        try -o colour "gfs://$ADDR/" m
        try -o master=127.0.0.1:1 "gfs://$ADDR/" m
        try -f -s -n -o colour "gfs://$ADDR" m
        findmnt --mountpoint "$HERE/m" || echo absent""")
    assert said == ["status 32", "status 1", "status 1", "absent"]
    assert len(read(folder + "/errors").splitlines()) == 3


@pytest.mark.root
def test_generic_flags_take_effect_and_can_be_remounted(cluster, folder):
    """mount(8) takes the type and the old flags from fstab, or else from the table of mounts."""
    Path(folder, "fstab").write_text(
        f"gfs://{cluster.master.addr}/ {folder}/m gfs dev=on,nosymfollow,noexec,nonempty,"
        "default_permissions,max_read=131072,connect_timeout=2m 0 0\n")
    said = in_private_machine(cluster.master.addr, folder, """
        flags() {
            findmnt -n -o OPTIONS --mountpoint "$HERE/m" | tr , '\\n' |
                grep -xE 'r[ow]|sync|no.*' | sort | xargs
        }
        status mount --fstab fstab -o remount "$HERE/m" 2>>errors
        mount --fstab fstab "$HERE/m"; flags
        echo data >m/f; ln -s f m/link
        status cat m/link 2>>errors
        status mount -o remount,ro m 3>>m/f 2>>errors
        mount --fstab fstab -o remount,ro "$HERE/m"; flags
        status touch m/g 2>>errors
        "$GFS_MOUNT" -o remount,nodev,symfollow m; flags
        mount -o remount,rw,exec,sync,suid=on m; flags
        touch m/g; cat m/link
        mount --fstab fstab -o remount,nodev "$HERE/m"; flags
        umount m; mount --fstab fstab -o nodev "$HERE/m"; flags""")
    assert said == ["status 32", "noexec nosuid nosymfollow rw", "status 1", "status 32",
                    "noexec nosuid nosymfollow ro", "status 1", "nodev noexec nosuid ro",
                    "nodev rw sync", "data", "nodev noexec nosymfollow rw",
                    "nodev noexec nosuid nosymfollow rw"]
    assert [line.rsplit(": ", 1)[1] for line in read(folder + "/errors").decode().splitlines()] == [
        "no cluster is mounted there", "Too many levels of symbolic links",
        "files are open for writing", "Read-only file system"]


@pytest.mark.root
def test_allow_root_admits_no_other_user(cluster, folder):
    said = in_private_machine(cluster.master.addr, folder, """
        mkdir /run/m
        "$GFS_MOUNT" -o allow_root,connect_timeout=2m "gfs://$ADDR/" /run/m
        mkdir /run/m/d
        ls /run/m
        status setpriv --reuid 65534 --regid 65534 --clear-groups ls /run/m 2>errors""")
    assert said == ["d", "status 2"]
    assert b"Permission denied" in read(folder + "/errors")


@pytest.mark.parametrize("options, words", [
    ("uid=1000", "idmap="), ("umask=022", "modes"), ("fsname=x", "source"), ("mand", "advisory"),
    ("attr_timeout=1", "coherent"), ("soft", "timeout="), ("allow_other=0", "only the value"),
    ("lookupcache=some", "positive, all or none"), ("context", "missing value"),
    ('iversion,silent,,X-a,context="u:r:t:s0:c1,c2",colour', "unknown mount option 'colour'"),
    ('comment="a,colour', "unknown mount option 'colour'"), ("no", "unknown mount option"),
])
def test_a_refused_option_is_explained(folder, options, words):
    done = subprocess.run([GFS_MOUNT, "-o", options, "gfs://127.0.0.1:1/", folder + "/absent"],
                          capture_output=True, text=True, timeout=60 * SLOW)
    assert done.returncode == 2 and words in done.stderr and done.stderr.count("\n") == 1, done


@pytest.mark.root
def test_an_ordinary_user_mounts_through_fusermount(cluster, folder):
    cluster.ok("chmod", "777", "/")
    if os.environ.get("GFS_CREDENTIAL"):
        shutil.copy(os.environ["GFS_CREDENTIAL"], folder + "/credential")
    said = in_private_machine(cluster.master.addr, folder, """
        cp "$GFS_MOUNT" /run
        chmod 755 /sbin
        ln -sf /run/gfs-mount /sbin/umount.fuse.gfs
        if [ -e credential ]; then cp credential /run; export GFS_CREDENTIAL=/run/credential; fi
        cd /run
        mkdir m
        chown -R 65534:65534 .
        setpriv --reuid 65534 --regid 65534 --clear-groups sh -ec '
            HOME=/run ./gfs-mount -o connect_timeout=2m "gfs://$ADDR/" m
            echo mine >m/f
            findmnt -n -o OPTIONS --mountpoint /run/m | grep -o "user_id=[0-9]*"
            for round in $(seq 25); do  # the first access after mounting must not be refused
                fusermount3 -u m
                HOME=/run ./gfs-mount -o connect_timeout=2m "gfs://$ADDR/" m
                test -w m
            done
            fusermount3 -u m
            HOME=/run ./gfs-mount -o connect_timeout=2m,async_close "gfs://$ADDR/" m
            umount m'""")
    assert said == ["user_id=65534"]
    assert cluster.get_bytes("/f") == b"mine\n"
    wait_until(lambda: cluster.json("sessions") == [], "the daemon has ended")


@pytest.mark.root
def test_an_ordinary_user_can_write_to_the_mount_of_serve(folder, no_credentials):
    """In a network of its own, where there is no default cluster."""
    said = in_private_machine("", folder, """
        mkdir -m 777 /run/user
        cp "${GFS_MOUNT%-mount}ctl" "$GFS_MOUNT" "${GFS_MOUNT%-mount}-master" \\
            "${GFS_MOUNT%-mount}-chunkserver" /run/user
        cd /run/user
        mkfifo -m 666 output
        unshare --net --pid --fork --kill-child --mount-proc sh -ec '
            ip link set lo up
            exec setpriv --reuid 65534 --regid 65534 --clear-groups env -u GFS_MASTER \\
                HOME=/run/user XDG_CONFIG_HOME=/run/user sh -ec "$0"' '
            ./gfsctl --json serve --listen 127.0.0.1:0 --servers 1 --mount m data >output &
            read -r ready <output
            mkdir m/mine
            ./gfsctl mkdir -p /run/user/m/a/b
            ./gfsctl ls /run/user/m
            kill $!
            wait $!'""")
    assert said == ["a", "mine"]


@pytest.mark.parametrize("name, status", [("gfs-mount", 1), ("mount.gfs", 32)])
def test_mounting_over_a_dead_mount_fails(cluster, mount, name, status):  # noqa: F811
    os.stat(mount.path)  # which the kernel then caches
    mount.kill()
    done = subprocess.run([name, f"gfs://{cluster.master.addr}/", mount.path], executable=GFS_MOUNT,
                          capture_output=True, text=True, timeout=60 * SLOW)
    assert done.returncode == status and done.stderr.endswith("unmount it first\n"), done


def test_a_silent_master_fails_the_start_in_one_line(folder):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        addr = f"127.0.0.1:{silent.getsockname()[1]}"
        done = subprocess.run([GFS_MOUNT, "-o", "connect_timeout=200ms", f"gfs://{addr}/", folder],
                              capture_output=True, text=True, timeout=60 * SLOW)
    assert (done.returncode, done.stderr.count("\n")) == (1, 1)
    assert f"{addr} did not answer" in done.stderr


def test_the_manual_page_has_the_options_and_fstab(tmp_path):
    code = "import man; print(man.page('gfs-mount', 8))"
    text = subprocess.check_output(["/usr/bin/python3", "-B", "-c", code], text=True,
                                   cwd=os.path.join(ROOT, "tools")).replace("\\-", "-")
    assert all(words in text for words in ("\\fB-o connect_timeout=TIME\\fR", "\\fB--master ADDR",
                                           "/etc/fstab", ".SH GUARANTEES"))


def test_the_past_is_mounted_read_only(cluster, mount, make_mount):  # noqa: F811
    os.mkdir(mount / "d")
    for name in ("removed", "replaced", "changed"):
        write(mount / f"d/{name}", name.encode())
    os.symlink("removed", mount / "d/link")
    written_ms = time.time_ns() // 10**6
    wait_until(lambda: time.time_ns() // 10**6 > written_ms + 100, "the clock has advanced")
    write(mount / "d/new", b"new")
    os.rename(mount / "d/new", mount / "d/replaced")
    os.unlink(mount / "d/removed")
    os.unlink(mount / "d/link")
    write(mount / "d/changed", b"other")
    write(mount / "d/later", b"")

    past = make_mount(cluster, "-o", f"at=@{(written_ms + 50) / 1000:.3f},rw", "gfs:/d")
    assert sorted(os.listdir(past.path)) == ["changed", "link", "removed", "replaced"]
    assert [read(past / name) for name in ("removed", "replaced", "link")] == [
        b"removed", b"replaced", b"removed"]
    with open(past / "removed") as file:
        fcntl.flock(file, fcntl.LOCK_SH)
    for attempt, code in ((lambda: read(past / "changed"), errno.ESTALE),
                          (lambda: read(past / "later"), errno.ENOENT),
                          (lambda: os.unlink(past / "replaced"), errno.EROFS)):
        with pytest.raises(OSError) as refusal:
            attempt()
        assert refusal.value.errno == code


@pytest.mark.root
@pytest.mark.parametrize("option, kib", [("rw", 4096), ("max_readahead=32768", 32),
                                         ("max_readahead=16M", 16384), ("max_readahead=x", 4096)])
def test_the_kernel_reads_ahead_for_a_disk_cache(cluster, make_mount, folder, option,  # noqa: F811
                                                 kib):
    device = os.stat(make_mount(cluster, "-o", f"{option},cache_dir={folder}/cache").path).st_dev
    assert int(read(f"/sys/class/bdi/0:{os.minor(device)}/read_ahead_kb")) == kib
