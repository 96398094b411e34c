#!/bin/bash
# The packages in $BUILD/packages on a fresh machine that runs systemd: installed, upgraded, used,
# removed and purged; and the container image in Docker. Ends in "N passed, N failed".
#
#   tools/packages_test.sh      (root; `make packages-test` builds them first)
#
# The version before is made of the same packages, under a lower number and with another master.conf.
# The machine is made by machine.sh.
set -eu
NAME=packages
ROOT=$(cd "$(dirname "$0")/.." && pwd)
BUILD=${BUILD:-build}
case $BUILD in /*) ;; *) BUILD=$ROOT/$BUILD ;; esac
. "$ROOT/tools/machine.sh"
if [ "${1:-}" != inside ]; then
    if [ "$#" -gt 0 ]; then
        echo "usage: $0" >&2
        exit 2
    fi
    machine_enter
fi
machine_inside "$2"
BEFORE=0.0.9
DOCKER="docker.io docker-compose"
[ "$DEBIAN" = 12 ] || DOCKER="$DOCKER docker-cli" # a package of its own since Debian 13
WAIT_S=120

# The lintian of Debian 12 is older than the field Static-Built-Using.
lintian_is_content() {
    lintian --fail-on none "$BUILD"/packages/*.changes >"$WORK/lintian" || return 1
    ! grep '^[EW]: ' "$WORK/lintian" | grep -v ': unknown-field Static-Built-Using$'
}

# In another directory, of another depth, with another umask and time zone.
second_build_is_equal() {
    (umask 027 && TZ=Asia/Tokyo BUILD=$WORK/a/second/build "$ROOT/tools/packages.sh") || return 1
    for package in "$BUILD"/packages/*.deb; do
        cmp "$package" "$WORK/a/second/build/packages/${package##*/}" || return 1
    done
    rm -rf "$WORK/a"
}

make_version_before() {
    version=$(dpkg-deb --field "$(echo "$BUILD"/packages/gfs-master_*.deb)" Version)
    mkdir -p "$MACHINE/new" "$MACHINE/before"
    cp "$BUILD"/packages/*.deb "$MACHINE/new"
    rm -f "$MACHINE"/new/*-dbgsym_*
    for package in "$MACHINE"/new/*.deb; do
        rm -rf "$WORK/unpacked"
        dpkg-deb --raw-extract "$package" "$WORK/unpacked" || return 1
        sed -i "s/\b$version/$BEFORE/g" "$WORK/unpacked/DEBIAN/control"
        if [ -f "$WORK/unpacked/etc/gfs/master.conf" ]; then
            echo '# as it was' >>"$WORK/unpacked/etc/gfs/master.conf"
        fi
        dpkg-deb -Zgzip --build "$WORK/unpacked" "$MACHINE/before" || return 1
    done
}

# systemd as the first process of the machine, with processes, cgroups and a network of its own.
boot() {
    mkdir "$WORK/cgroup"
    mount -t cgroup2 cgroup2 "$WORK/cgroup" || return 1
    CGROUP=$WORK/cgroup/gfs-packages-$(basename "$WORK")
    mkdir "$CGROUP" || return 1
    mount -t tmpfs tmpfs "$MACHINE/run"
    # shellcheck disable=SC2016 # the variables are those of the inner shell
    (echo "$BASHPID" >"$CGROUP/cgroup.procs" &&
        exec unshare --mount --pid --ipc --uts --cgroup --net --fork --kill-child sh -c '
            mount --rbind "$1" "$1" && cd "$1" && mount -t proc proc proc &&
            mount -t tmpfs tmpfs sys/fs/cgroup && mount -t cgroup2 cgroup2 sys/fs/cgroup &&
            pivot_root . mnt && umount -l mnt && exec env -i container=gfs \
                PATH=/usr/sbin:/usr/bin:/sbin:/bin chroot . /lib/systemd/systemd' sh "$MACHINE") &
    unshared=$!
    wait_until "systemd" is_up
}
is_up() {
    SYSTEMD=$(cat "/proc/$unshared/task/$unshared/children") && SYSTEMD=${SYSTEMD% } &&
        [ -n "$SYSTEMD" ] && there systemctl is-system-running 2>&1 | grep -E '^(running|degraded)'
}
shut_down() {
    kill -KILL "$SYSTEMD"
    wait "$unshared" || true
    wait_until "no process of it is left" remove_cgroup
}
remove_cgroup() {
    find "$CGROUP" -depth -type d -exec rmdir {} \; 2>/dev/null
    [ ! -d "$CGROUP" ]
}

# there COMMAND...: on the machine.
there() {
    nsenter --target "$SYSTEMD" --mount --pid --ipc --uts --cgroup --net --root --wdns=/ env -i \
        DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8 PATH=/usr/sbin:/usr/bin:/sbin:/bin "$@"
}
# steps: runs standard input there, up to the first command that fails; `no COMMAND` has to fail.
steps() {
    if ! there sh -euxc "no() { if \"\$@\"; then return 1; fi; }
$(cat)"; then
        there journalctl --no-pager --output=cat --lines=30 --unit='gfs*'
        return 1
    fi
}

wait_until() { # WHAT COMMAND...
    until_s=$(($(date +%s) + WAIT_S))
    what_for=$1
    shift
    until "$@"; do
        if [ "$(date +%s)" -ge "$until_s" ]; then
            echo "not after $WAIT_S s: $what_for"
            return 1
        fi
        sleep 0.2
    done
}

build_machine() {
    machine_make ca-certificates,curl,systemd || return 1
    make_version_before || return 1
    # What they need is fetched now: the machine will have no network but its own.
    chroot "$MACHINE" sh -c "apt-get update && apt-get install --yes --no-install-recommends \
        --download-only /new/*.deb gcc libc6-dev pkg-config $DOCKER"
}

installed() {
    steps <<'END'
apt-get install --yes --no-install-recommends /before/*.deb
getent passwd gfs
test "$(stat -c '%U %a' /var/lib/gfs/master)" = "gfs 750"
systemctl is-enabled gfs-master
systemctl is-enabled gfs-chunkserver.target
systemctl is-active gfs-master
systemctl is-active gfs-chunkserver.target
test "$(systemctl show -P ConditionResult gfs-chunkserver@disk1)" = no
journalctl GFS_EVENT=serving -p info -u gfs-master | grep event=serving
test ! -e /var/lib/gfs/disk1
END
}

units_are_valid() {
    steps <<'END'
cd /lib/systemd/system
systemd-analyze verify --man=no gfs-master.service gfs-chunkserver.target gfs-chunkserver@disk1.service
systemd-analyze verify --man=no gfs-s3.service gfs-mount.service gfs-replication.service gfs-backup.service
systemd-analyze security --threshold=20 gfs-master.service gfs-chunkserver@disk1.service gfs-s3.service
END
}

chunkserver_starts_with_its_directory() {
    steps <<'END'
sed -i 's/^free_min.*/free_min = 16M/' /etc/gfs/chunkserver-disk1.conf
mkdir /var/lib/gfs/disk1
systemctl start gfs-chunkserver.target gfs-chunkserver@disk1
test "$(stat -c %U /var/lib/gfs/disk1)" = gfs
gfsctl put --goal 1 /usr/bin/gfsctl /copy
END
}

reloaded() {
    steps <<'END'
for unit in gfs-master gfs-chunkserver@disk1; do
    systemctl reload $unit
    timeout 60 sh -c "until journalctl -u $unit GFS_EVENT=reloaded | grep event=reloaded; do sleep 0.2; done"
done
END
}

upgraded() {
    steps <<'END'
pid_of() { systemctl show -P MainPID "$1"; }
master=$(pid_of gfs-master) chunkserver=$(pid_of gfs-chunkserver@disk1)
cp /usr/bin/gfsctl /before/gfsctl
apt-get install --yes --no-install-recommends /new/*.deb
systemctl is-active gfs-master
systemctl is-active gfs-chunkserver@disk1
test "$(pid_of gfs-master)" != "$master"
test "$(pid_of gfs-chunkserver@disk1)" != "$chunkserver"
no grep 'as it was' /etc/gfs/master.conf
grep '^free_min = 16M' /etc/gfs/chunkserver-disk1.conf
gfsctl get /copy - | cmp - /before/gfsctl
END
}

# Three machines boot from copies of this one, before anything is installed on it.
on_three_machines() { # FILE
    MACHINE_ROOT=$MACHINE BUILD=$BUILD /usr/bin/python3 -B -m pytest -q -p no:cacheprovider \
        "$ROOT/tests/e2e/$1"
}

# The commands of docs/reference/first-cluster.md, block by block, and whether what it says is so.
manual_block() { # NUMBER
    awk -v wanted="$1" '/^```$/ { on = 0 } on { print } /^```sh$/ { on = ++count == wanted }' \
        "$ROOT/docs/reference/first-cluster.md"
}
manual_does() { # NUMBER WHAT-THE-PAGE-SAYS, then steps on standard input
    echo "==== $(manual_block "$1" | head -n 1) ..."
    (echo 'cd /new' && manual_block "$1") | steps || return 1
    steps || return 1
    wait_until "the page says: $2" page_says "$2"
}
# In a browser, if this machine has one; else by what it asks the master for.
page_says() {
    if command -v chromium >/dev/null; then
        nsenter --target "$SYSTEMD" --net chromium --headless --no-sandbox --disable-gpu --dump-dom \
            --user-data-dir="$WORK/browser" --virtual-time-budget=4000 http://127.0.0.1:7480/ \
            2>/dev/null | grep -F "$1"
    else
        there curl -s http://127.0.0.1:7480/api/statfs
    fi
}
manual_is_true() {
    manual_does 1 "3 chunkservers up" <<'END' || return 1
test "$(gfsctl --json servers | grep -o '"state":"up"' | wc -l)" = 3
END
    manual_does 2 "All is well" <<'END' || return 1
gfsctl test -f /docs/gfs-master/copyright
END
    manual_does 3 "1 chunkserver down" <<'END' || return 1
gfsctl servers | grep -w down
curl -s http://127.0.0.1:7480/metrics | grep -Fx 'gfs_master_chunkservers{state="down"} 1'
no sh -c "curl -s http://127.0.0.1:7480/metrics | grep -Fx 'gfs_master_chunks_under_replicated 0'"
gfsctl events | grep chunkserver_down
END
    manual_does 4 "1 chunkserver down" </dev/null || return 1
    manual_does 5 "All is well" </dev/null
}

libraries_work() {
    steps <<'END'
apt-get install --yes --no-install-recommends gcc libc6-dev pkg-config
cc -o /before/copy /usr/share/doc/libgfs-dev/examples/copy.c $(pkg-config --cflags --libs gfs)
GFS_MASTER=127.0.0.1:7400 python3 -c 'import gfs; assert gfs.connect().stat("/copy").size_bytes > 1000'
gfs-mapreduce --help
/sbin/mount.gfs --version
END
}

gateway_works() {
    steps <<'END'
no systemctl is-active gfs-s3
systemctl enable --now gfs-s3
curl -s http://127.0.0.1:7490/ | grep AccessDenied
END
}

removed() {
    steps <<'END'
systemctl disable --now gfs-chunkserver@disk2 gfs-chunkserver@disk3
rm -f /etc/gfs/chunkserver-disk[23].conf
apt-get remove --yes gfs-master gfs-chunkserver
no systemctl is-active gfs-master
no systemctl is-active gfs-chunkserver@disk1
test -e /etc/gfs/master.conf
test -e /var/lib/gfs/master/STAMP
test -e /var/lib/gfs/disk1/STAMP
END
}

purged() {
    steps <<'END'
apt-get purge --yes '*gfs*' 2>&1 | tee /before/said
test ! -e /etc/gfs
grep 'metadata in /var/lib/gfs/master is kept' /before/said
test -e /var/lib/gfs/master/STAMP
test -e /var/lib/gfs/disk1/STAMP
test -z "$(find /etc/systemd /var/lib/systemd /usr /lib -name 'gfs[-c]*' -o -name 'libgfs*')"
END
}

# As the head of deploy/compose.yaml says.
image_works() {
    cp "$BUILD/gfs-image.tar" "$ROOT/deploy/compose.yaml" "$MACHINE/new" || return 1
    echo "apt-get install --yes --no-install-recommends $DOCKER" | steps || return 1
    steps <<'END'
cd /new
docker load -i gfs-image.tar
all_up() {
    docker-compose up -d
    timeout 120 sh -c 'until docker-compose exec -T master gfsctl --json servers |
        grep -o "\"state\":\"up\"" | wc -l | grep -x 3; do sleep 1; done'
}
all_up
test "$(docker-compose exec -T disk1 id -u)" = 7400
docker-compose exec -T master gfsctl put /etc/passwd /passwd
curl -fs http://127.0.0.1:7480/readyz
timeout 120 sh -c 'until curl -s http://127.0.0.1:7490/ | grep AccessDenied; do sleep 1; done'
docker-compose down
all_up
docker-compose exec -T master gfsctl get /passwd - | grep gfs
docker-compose down --volumes
END
}

# The Compose file of docs/reference/serve.md.
development_store_works() {
    # shellcheck disable=SC2016 # the backquotes are Markdown's
    sed -n '/^```yaml$/,/^```$/{/^```/!p}' "$ROOT/docs/reference/serve.md" >"$MACHINE/new/s3.yaml"
    steps <<'END'
cd /new
docker-compose -f s3.yaml up -d
timeout 120 sh -c 'until curl -s http://127.0.0.1:7490/ | grep AccessDenied; do sleep 1; done'
curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 --user developer:change-this-secret -T /etc/passwd \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' http://127.0.0.1:7490/uploads/passwd
docker-compose -f s3.yaml exec -T s3 gfsctl cat /buckets/uploads/passwd | cmp - /etc/passwd
docker-compose -f s3.yaml down --volumes
END
}

run_checks() {
    check "lintian" lintian_is_content || true
    check "a second build gives the same bytes" second_build_is_equal || true
    check "a minimal Debian 12" build_machine || return 0
    check "docs/guide/cluster.md, on three machines" on_three_machines test_walk_through.py || true
    check "docs/reference/install.md and replication, likewise" on_three_machines packaged_units.py || true
    check "systemd starts there" boot || return 0
    check "the version before is installed" installed || return 0
    check "its units are valid" units_are_valid || true
    check "a chunkserver starts once it has a directory" chunkserver_starts_with_its_directory || true
    check "both read their files again" reloaded || true
    check "upgrade: both go on, settings stay" upgraded || true
    check "docs/reference/first-cluster.md" manual_is_true || true
    check "libgfs-dev, python3-gfs" libraries_work || true
    check "the S3 gateway starts when it is enabled" gateway_works || true
    check "remove leaves settings and data" removed || true
    check "purge leaves data" purged || true
    check "the container image, by deploy/compose.yaml" image_works || true
    check "the S3 store of docs/reference/serve.md" development_store_works || true
    check "it shuts down" shut_down || true
}

run_checks
machine_end "$BUILD/results-packages.json"
