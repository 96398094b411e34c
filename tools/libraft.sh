#!/bin/sh
# Fails with one line unless master/cluster/raft/raft_lib.h supports the installed libraft. Who frees the
# memory of an event changes after 0.22.1, so a later release would compile and then crash.
version=$(pkg-config --modversion raft 2>/dev/null)
case $version in
0.15.* | 0.22.1) ;;
*)
    echo "gfs-master needs libraft 0.15 (Debian 12) or 0.22.1 (Debian 13);" \
        "pkg-config finds ${version:-none}" >&2
    exit 1
    ;;
esac
