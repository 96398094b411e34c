"""Waiting on conditions, never for luck. SLOW stretches deadlines for sanitizer builds."""

import os
import threading
import time

SLOW = 4 if os.environ.get("SANITIZE") else 1
POLL_S = 0.02
POLL_MAX_S = 0.2


class TimedOut(AssertionError):
    """A time limit was exceeded: the only failure after which a test marked `timing` is rerun."""


def assert_in_time(seconds, limit_s):
    if seconds >= limit_s * SLOW:
        raise TimedOut(f"took {seconds:.2f} s, the limit is {limit_s * SLOW} s")


def pause(seconds=POLL_S):
    threading.Event().wait(seconds)


def wait_until(condition, what, timeout_s=15):
    """Returns the first true value of condition(); fails the test after timeout_s."""
    began = time.monotonic()
    while True:
        asked = time.monotonic()
        value = condition()
        if value:
            return value
        now = time.monotonic()
        if now > began + timeout_s * SLOW:
            raise TimedOut(f"not within {timeout_s * SLOW} s: {what}")
        # In a long wait, a condition that starts a program must leave the cores to other tests.
        pause(max(POLL_S, min(10 * (now - asked), (now - began) / 4, POLL_MAX_S)))
