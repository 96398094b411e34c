#!/bin/sh
# Builds the Debian packages into $BUILD/packages, from the tracked files as they are now.
set -eu
cd "$(dirname "$0")/.."
BUILD=${BUILD:-build}
packages=$BUILD/packages
log=$BUILD/packages.log
version=$(sed -n '1s/^gfs (\(.*\)) .*/\1/p' debian/changelog)
tree=$packages/gfs-$version

rm -rf "$packages"
mkdir -p "$tree"
git ls-files -z | tar --create --null --files-from=- --ignore-failed-read | tar --extract --directory="$tree"
tools/commit.sh >"$tree/tools/commit"
# The flags are Debian's: what a user sets for builds of his own would take their place.
if ! (cd "$tree" && env -u MAKEFLAGS -u MAKELEVEL -u MFLAGS -u BUILD -u CFLAGS -u CPPFLAGS -u LDFLAGS \
    dpkg-buildpackage -us -uc) >"$log" 2>&1; then
    tail -40 "$log"
    echo "packages: not built; the whole log is $log" >&2
    exit 1
fi
rm -rf "$tree"
ls "$packages"/*.deb
