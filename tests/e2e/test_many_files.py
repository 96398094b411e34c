"""A master with many files answers others while it works on all of them."""

import time

import wire

FIRST_FILES = 256
DOUBLINGS = 10  # 262,144 files
ANSWERS_MIN = 10
GAP_SHARE_MAX = 1 / 3
# A busy machine can stop the master, or this test, for any time, but hardly in every try. An operation
# that holds the master's loop does so in each.
TRIES = 6


def make_many(cluster):
    cluster.ok("mkdir", "/d")
    cluster.ok("touch", *(f"/d/f{index}" for index in range(FIRST_FILES)))
    for index in range(DOUBLINGS):
        cluster.ok("snapshot", "/d", "/half")
        cluster.ok("mv", "/half", f"/d/half{index}")


def stat_during(cluster, *args):
    """How many stats were answered while gfsctl ran, and the longest wait as a share of that time."""
    peer = wire.Peer(cluster.master.port, wire.ROLE_CLIENT)
    with cluster.popen(*args) as ctl:
        times = [time.monotonic()]
        while ctl.poll() is None:
            peer.call(wire.LOOKUP, wire.field(1, b"/d/f0"))
            times.append(time.monotonic())
    peer.close()
    assert ctl.returncode == 0
    gaps = [later - earlier for earlier, later in zip(times, times[1:])]
    return len(gaps), max(gaps, default=1) / (sum(gaps) or 1)


def assert_stat_goes_on(cluster, args_of):
    seen = []
    for attempt in range(TRIES):
        answers, share = stat_during(cluster, *args_of(attempt))
        seen.append(f"{answers} answers, the longest took {share:.0%} of the time")
        if answers >= ANSWERS_MIN and share <= GAP_SHARE_MAX:
            print(args_of(attempt), seen)
            return
    raise AssertionError(f"{args_of(0)} holds up stat: {seen}")


def test_stat_is_answered_during_setgoal_and_snapshot_of_many_files(make_cluster):
    cluster = make_cluster(servers=0)
    make_many(cluster)
    assert cluster.json("df")["files"] == FIRST_FILES << DOUBLINGS
    assert_stat_goes_on(cluster, lambda attempt: ("setgoal", "-R", 1 + attempt % 2, "/d"))
    assert_stat_goes_on(cluster, lambda attempt: ("snapshot", "/d", f"/s{attempt}"))
