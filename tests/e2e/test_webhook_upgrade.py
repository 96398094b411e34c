"""Webhooks beside a gateway of the last release."""
# flake8: noqa: F811

import itertools
import os

from gateways import Gateway
from test_notifications_delivery import hook, site  # noqa: F401
from test_rolling_upgrade import built
from waiting import wait_until


def test_a_gateway_that_skips_newer_events_hands_its_webhook_over(site, hook):
    old = Gateway(site, "old-s3", site.gateway.args[4:])
    old.bin = built("24a59daf", "bin")
    site.gateway.kill()
    try:
        old.start()
        site.put_bytes(b"data", f"{hook.top}/f")
        hook.take(1)
        site.gateway.start()
        times = itertools.count(1)
        wait_until(lambda: os.utime(site.files(hook.top) / "f", (0, next(times))) or hook.messages,
                   "a new mtime is announced")
    finally:
        old.kill()
