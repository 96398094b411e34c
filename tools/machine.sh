# A minimal Debian in a folder of its own, with processes and mounts of its own, for scripts that
# source this: fresh.sh and packages_test.sh. They set NAME, ROOT and BUILD (absolute) first, and
# DEBIAN (12 or 13) unless they want that of this machine.
#
# FRESH_DIR is where the machine is built (/var/tmp), FRESH_CACHE keeps its packages for next time.
HOST_SUITE=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")
case ${DEBIAN:-$HOST_SUITE} in
12 | bookworm) DEBIAN=12 SUITE=bookworm ;;
13 | trixie) DEBIAN=13 SUITE=trixie ;;
*)
    echo "$NAME: Debian 12 and 13 are supported, not ${DEBIAN:-$HOST_SUITE}" >&2
    exit 2
    ;;
esac
CACHE=${FRESH_CACHE:-/var/cache/gfs-fresh}/$SUITE
passed=0
failed=0

# machine_enter ARGUMENT...: runs the script again as `$0 ARGUMENT... inside WORK`, then exits.
machine_enter() {
    if [ "$(id -u)" != 0 ]; then
        echo "$NAME: needs root, for a root directory and mounts of its own" >&2
        exit 1
    fi
    "$ROOT/tools/deps.sh" fresh
    mkdir -p "$BUILD" "$CACHE/partial"
    WORK=$(mktemp -d "${FRESH_DIR:-/var/tmp}/gfs-fresh-XXXXXX")
    # Its mounts and processes end with the first process in there; unshare hears SIGKILL only.
    unshare --mount --pid --ipc --uts --fork --kill-child --mount-proc \
        "$0" "$@" inside "$WORK" </dev/null &
    inside=$!
    machine_finish() {
        kill -KILL "$inside" 2>/dev/null || true
        wait "$inside" 2>/dev/null || true
        rm -rf --one-file-system "$WORK"
    }
    trap machine_finish EXIT
    trap 'exit 130' INT
    trap 'exit 143' TERM
    code=0
    wait "$inside" || code=$?
    exit "$code"
}

# machine_inside WORK: to be called first by what runs inside.
machine_inside() {
    WORK=$1
    MACHINE=$WORK/machine
    LOG=$WORK/log
    # Disks that other tests have mounted: as long as they are mounted here too, a test that unmounts
    # one and mounts it again gets it back as it was, power cut included.
    sed -n 's|^[^ ]* \([^ ]*/gfs-[^ ]*\) .*|\1|p' /proc/self/mounts | while read -r disk; do
        umount -l "$disk" || true
    done
}

mirror() {
    apt-get indextargets --format '$(REPO_URI) $(RELEASE) $(COMPONENT)' 'Created-By: Packages' |
        sed -n "s/ $HOST_SUITE main\$//p" | head -n 1
}

machine_make() { # PACKAGE,...
    from=$(mirror)
    if [ -z "$from" ]; then
        echo "$NAME: no source of $HOST_SUITE main in this machine's apt sources" >&2
        return 1
    fi
    debootstrap --variant=minbase --include="$1" --cache-dir="$CACHE" "$SUITE" "$MACHINE" "$from" ||
        return 1
    apt-config dump | grep -E '^Acquire::(Check|http|Retries)' \
        >"$MACHINE/etc/apt/apt.conf.d/90host" || true
    echo force-unsafe-io >"$MACHINE/etc/dpkg/dpkg.cfg.d/disposable"
    ln -sfn ../proc/self/mounts "$MACHINE/etc/mtab" # made at boot; fusermount3 needs it
    mount --bind "$MACHINE" "$MACHINE" # ip netns wants / to be a mount point
    mount -t proc proc "$MACHINE/proc"
    mount -t sysfs -o ro sysfs "$MACHINE/sys"
    mount --rbind /dev "$MACHINE/dev"
    if [ -c /dev/fuse ] && [ "$(stat -c %a /dev/fuse)" != 666 ]; then
        # Without udev only root may use FUSE. The machine gets a node with Debian's mode.
        mknod -m 666 "$WORK/fuse" c 10 229
        mount --bind "$WORK/fuse" "$MACHINE/dev/fuse"
    fi
    mount --bind "$CACHE" "$MACHINE/var/cache/apt/archives"
}

# check WHAT COMMAND...: one line, and the end of what it printed if it failed.
check() {
    what=$1
    shift
    began=$(date +%s)
    if "$@" >"$LOG" 2>&1 </dev/null; then
        passed=$((passed + 1))
        verdict=ok
    else
        failed=$((failed + 1))
        verdict=FAILED
    fi
    echo "$NAME: $what: $verdict, $(($(date +%s) - began)) s"
    grep -E "^(skipped|demo: (PASS|FAIL)|[0-9]+ passed)" "$LOG" | sort | uniq -c |
        sed 's/^ *1 /    /; s/^ *\([0-9]\)/    \1/' || true
    if [ "$verdict" = FAILED ]; then
        grep -E "^E  " "$LOG" | cut -c 1-300 | head -40 || true # pytest's reasons
        tail -40 "$LOG"
        return 1
    fi
}

# The counts, for people and in RESULTS; false if a check failed.
machine_end() { # RESULTS
    printf '{"passed": %d, "failed": %d}\n' "$passed" "$failed" >"$1"
    echo "$passed passed, $failed failed"
    [ "$failed" -eq 0 ]
}
