"""A round trip between a mount and its servers, in the network namespace of one player.

The mount runs under a group of its own, and bench/delay holds each packet that this group sends.
Replies, and packets between servers, are not delayed.
"""

import os
import pathlib
import socket
import statistics
import time

from peers_machine import run

PROGRAMS = ("cc", "chrt", "iptables", "setpriv")
GROUP = 64999
AS_CLIENT = ("setpriv", "--regid", GROUP, "--keep-groups")
QUEUES = pathlib.Path("/proc/self/net/netfilter/nfnetlink_queue")
QUEUE_LAST_PACKET_FIELD = 7
PROBES = 200


def prepare(folder: pathlib.Path, round_trip_us: int) -> list[object]:
    """Queues the group's packets. Returns the command that passes them on.

    REQUIRES: a network namespace of its own.
    """
    run("cc", "-O2", "-D_GNU_SOURCE", "-o", folder / "delay",
        pathlib.Path(__file__).parent / "delay/main.c")
    run("iptables", "-A", "OUTPUT", "-m", "owner", "--gid-owner", GROUP, "-j", "NFQUEUE")
    # Otherwise a busy processor would lengthen the delay.
    return ["chrt", "--fifo", 1, folder / "delay", round_trip_us]


def is_ready() -> bool:
    return bool(QUEUES.read_text())


def packets() -> int:
    return int(QUEUES.read_text().split()[QUEUE_LAST_PACKET_FIELD])


def round_trip_ms() -> float:
    """The median time that a datagram of the group takes."""
    group = os.getegid()
    os.setegid(GROUP)
    probe = socket.socket(type=socket.SOCK_DGRAM)
    os.setegid(group)

    def once() -> float:
        began = time.monotonic()
        probe.sendto(b".", probe.getsockname())
        probe.recv(1)
        return 1000 * (time.monotonic() - began)
    with probe:
        probe.bind(("127.0.0.1", 0))
        probe.settimeout(10)
        return statistics.median(once() for _ in range(PROBES))
