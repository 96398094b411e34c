#!/bin/bash
# Makes $BUILD/gfs-image.tar of the packages in $BUILD/packages: a minimal Debian with all programs,
# for `docker load` and `podman load`. Its user is gfs, 7400. The Helm chart needs curl and jq.
#
#   tools/image.sh      (root; `make image` builds the packages first)
set -eu
NAME=image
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
IMAGE=$BUILD/gfs-image.tar
VERSION=$(dpkg-deb --field "$(echo "$BUILD"/packages/gfs-master_*.deb)" Version)
MADE_S=$(dpkg-parsechangelog --file "$ROOT/debian/changelog" --show-field Timestamp)

fill_machine() {
    machine_make ca-certificates || return 1
    mkdir "$MACHINE/new"
    cp "$BUILD"/packages/gfs-{master,chunkserver,s3,mount,csi,tools}_*.deb "$MACHINE/new"
    chroot "$MACHINE" sh -euc '
        groupadd --system --gid 7400 gfs
        useradd --system --uid 7400 --gid gfs --home-dir /var/lib/gfs --no-create-home gfs
        apt-get update
        DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends /new/*.deb curl jq
        chown gfs:gfs /var/lib/gfs
        rmdir /var/lib/gfs/master
        rm -rf /new /var/lib/apt/lists/* /var/log/* /var/cache/debconf/* /var/cache/ldconfig/* \
            /etc/apt/apt.conf.d/90host /etc/machine-id' || return 1
    umount -l "$MACHINE/proc" "$MACHINE/sys" "$MACHINE/dev" "$MACHINE/var/cache/apt/archives"
}

# Its store lies in WORK, and goes with it.
builder() {
    buildah --root "$WORK/store" --runroot "$WORK/run" --storage-driver vfs "$@"
}

write_image() {
    echo '{"default": [{"type": "insecureAcceptAnything"}]}' >"$WORK/policy.json"
    # Not buildah copy: all would be root's, and the daemons could write nowhere.
    made=$(builder from scratch) && cp -a "$MACHINE/." "$(builder mount "$made")" &&
        builder config --user 7400:7400 --workingdir /var/lib/gfs --volume /var/lib/gfs \
            --cmd '["gfs-master", "--help"]' --stop-signal SIGTERM \
            --label "org.opencontainers.image.version=$VERSION" "$made" &&
        builder commit --quiet --signature-policy "$WORK/policy.json" --timestamp "$MADE_S" \
            "$made" gfs:latest || return 1
    rm -f "$IMAGE"
    builder push --quiet --signature-policy "$WORK/policy.json" gfs:latest \
        "docker-archive:$IMAGE:gfs:latest"
}

# As the image's user, with nothing but the image.
image_runs() {
    said=$(builder run --isolation chroot "$made" sh -c \
        'id -u; gfs-master --version | cut -d " " -f 1,2
         gfs-mount --version >&2 && gfs-csi --version >&2 &&
         mkdir /var/lib/gfs/data && echo writes') &&
        echo "$said" && [ "$said" = "7400
gfs-master $VERSION
writes" ]
}

if check "a minimal Debian with the packages" fill_machine && check "the image" write_image; then
    check "it runs, and not as root" image_runs || true
fi
machine_end "$BUILD/results-image.json"
