#!/bin/sh
# Puts raft.h and libraft.a of the other supported Debian release into DIRECTORY, for make
# test-mixed. apt downloads the package from this machine's Debian mirror and installs nothing.
#
#   tools/other_libraft.sh DIRECTORY
set -eu
case $(pkg-config --modversion raft) in
0.15.*) suite=trixie ;;
*) suite=bookworm ;;
esac
# shellcheck disable=SC2016 # apt expands the format
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' |
    head -n 1)
if [ -z "$mirror" ]; then
    echo "other_libraft: apt knows no Debian mirror; run apt-get update" >&2
    exit 1
fi

mkdir -p "$1"
target=$(cd "$1" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p lists/partial cache sources.d
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main" >sources
other_apt() {
    apt-get -qq -o Dir::Etc::SourceList="$work/sources" -o Dir::Etc::SourceParts="$work/sources.d" \
        -o Dir::State::Lists="$work/lists" -o Dir::State::status=/dev/null \
        -o Dir::Cache="$work/cache" -o Acquire::Languages=none "$@"
}
chmod 755 "$work" # apt downloads as a user of its own
other_apt update
other_apt download libraft-dev
dpkg-deb --extract libraft-dev_*.deb files
cp files/usr/lib/*/libraft.a files/usr/include/raft.h "$target"
