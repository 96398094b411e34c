"""isolate.py COMMAND...: runs it in user, mount, network, PID, UTS and IPC namespaces of its own.

Needs root. Kernel settings and cgroups are read-only there, and all processes end with the command.
"""

import ctypes
import os
import subprocess
import sys
from pathlib import Path

CLONE_NEWNS, CLONE_NEWUSER, MNT_DETACH = 0x20000, 0x10000000, 2
LIBC = ctypes.CDLL(None, use_errno=True)
# The shell stays as process 1, and reaps orphans.
SETUP = """
for path in /run /var/lib /var/log; do mount -n -t tmpfs -o mode=755 tmpfs $path; done
mount --bind -o ro /proc/sys /proc/sys
mount --make-rshared /
hostname node
ip link set lo up
KUBERNETES_ISOLATED=1 "$@"
exit
"""


def unshare(flags):
    if LIBC.unshare(flags) != 0:
        sys.exit(f"cannot make a namespace: {os.strerror(ctypes.get_errno())}; this needs root")


def main():
    unshare(CLONE_NEWNS)
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    for line in reversed(Path("/proc/self/mounts").read_text().splitlines()):
        source, point, kind = line.split()[:3]
        point = point.encode().decode("unicode_escape").encode("latin-1")
        # These copies would keep the mounts of other tests alive.
        if kind.split(".")[0] == "fuse" or (source.startswith("/dev/loop") and point != b"/"):
            LIBC.umount2(point, MNT_DETACH)
        elif kind.startswith("cgroup"):
            subprocess.run(["mount", "-n", "-o", "remount,bind,ro", point], check=True)
    # Only a process outside the user namespace can map a range of ids.
    wait, go = os.pipe()
    if os.fork() == 0:
        os.close(go)
        if os.read(wait, 1):
            for name in ("uid_map", "gid_map"):
                Path(f"/proc/{os.getppid()}/{name}").write_text("0 0 65536")
        return
    unshare(CLONE_NEWUSER)
    os.write(go, b"x")
    os.wait()
    os.execvp("unshare", ["unshare", "--net", "--pid", "--uts", "--ipc", "--mount-proc",
                          "--kill-child", "bash", "-ec", SETUP, "init", *sys.argv[1:]])


if __name__ == "__main__":
    main()
