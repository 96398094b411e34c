"""What events and sign-ins cost, and whether events are lost. See bench/README.md."""

import argparse
import contextlib
import datetime
import itertools
import json
import statistics
import sys
import time
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / sub) for sub in ("tests/e2e", "python")]

import gfs  # noqa: E402
import jwt  # noqa: E402
from company import Company, Receiver, Signer, running_company, unique  # noqa: E402
from console_page import Console  # noqa: E402
from waiting import wait_until  # noqa: E402

THREADS = 8
Request = tuple[str, str, bytes, dict[str, str]]


class TimingReceiver(Receiver):
    """While `status` is 0, it drops each request with its connection."""

    def __init__(self) -> None:
        self.delays_s: dict[str, float] = {}
        super().__init__()

    def answer(self, request: Any, body: bytes) -> tuple[int, None]:
        if self.status == 0:
            raise ConnectionAbortedError
        [record] = json.loads(body)["Records"]
        self.delays_s.setdefault(record["s3"]["object"]["key"], time.time() -
                                 datetime.datetime.fromisoformat(record["eventTime"]).timestamp())
        return 200, None

    def handle_error(self, request: Any, client_address: Any) -> None:
        pass


def subscribed_bucket(site: Company, receiver: Receiver) -> str:
    bucket, [arn] = site.bucket(), site.ok("webhook", "add", "bench", receiver.url).lines
    site.owner.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration={
        "QueueConfigurations": [{"QueueArn": arn, "Events": ["s3:ObjectCreated:*"]}]})
    return str(bucket)


def rate_of(site: Company, requests: list[Request], threads: int = THREADS) -> float:
    def send(part: Iterable[Request]) -> None:
        with contextlib.closing(site.gateway.connect()) as connection:
            for request in part:
                connection.request(*request)
                response = connection.getresponse()
                body = response.read()
                assert response.status == 200, body

    began = time.monotonic()
    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(send, (requests[at::threads] for at in range(threads))))
    return len(requests) / (time.monotonic() - began)


def puts(site: Company, bucket: str, count: int) -> list[Request]:
    return [("PUT", path, b"x" * 4096, site.gateway.sign(site.owner_key, "PUT", path))
            for path in (unique(f"/{bucket}/k") for _ in range(count))]


def cost(args: argparse.Namespace) -> dict[str, float]:
    with TimingReceiver() as receiver, contextlib.ExitStack() as stack:
        sites = {name: stack.enter_context(running_company()) for name in ("off", "on", "before")}
        for name, site in sites.items():
            for daemon in site.daemons():
                daemon.bin = args.before if args.before and name == "before" else daemon.bin
                daemon.restart()
        buckets = {name: subscribed_bucket(site, receiver) if name == "on" else site.bucket()
                   for name, site in sites.items()}
        receiver.status = 0  # it would share the processors
        rounds = [{name: rate_of(sites[name], puts(sites[name], buckets[name], 200))
                   for name in order} for order in list(itertools.permutations(sites)) * 13][6:]
        receiver.status = 200
        wait_until(lambda: len(receiver.delays_s) == 78 * 200, "the backlog has arrived", 120)
        receiver.delays_s.clear()
        rate = rate_of(sites["on"], puts(sites["on"], buckets["on"], 3000), 2)
        wait_until(lambda: len(receiver.delays_s) == 3000, "all have arrived")
    return {"on_to_off": statistics.median(one["on"] / one["off"] for one in rounds),
            "off_to_before": statistics.median(one["off"] / one["before"] for one in rounds),
            "p99_s": statistics.quantiles(receiver.delays_s.values(), n=100)[-1], "at_per_s": rate}


def paging_s(site: Company, bucket: str) -> dict[str, float]:
    times = {}
    with contextlib.closing(Console()) as page:
        page.sign_in(site.gateway.url, site.owner_key, f"bucket={bucket}")
        page.sees("All pages")
        for label in "All pages", "Next", "Modified":
            began = time.monotonic()
            page.click(label)
            page.sees("Previous")
            times[label] = time.monotonic() - began
    return times


def kills(args: argparse.Namespace) -> dict[str, object]:
    with running_company(3) as site, TimingReceiver() as receiver, gfs.connect(
            site.master.addr, credential=site.admin) as fs, ThreadPoolExecutor(32) as pool:
        bucket, names = subscribed_bucket(site, receiver), list(map(str, range(100_000)))
        site.add_gateway()
        writes = pool.map(lambda name: fs.write(f"/buckets/{bucket}/{name}", b""), names)
        for turn in range(9):
            while len(receiver.delays_s) < (turn + 1) * 4000:
                time.sleep(0.05)
            if turn % 3 == 2:
                receiver.status = 0
                time.sleep(1)
                receiver.status = 200
            for daemon in [[site.wait_leader()], site.gateways, []][turn % 3]:
                daemon.kill()
                daemon.start()
        list(writes)
        wait_until(lambda: site.json("webhook")[0]["backlog"] == 0, "the backlog is empty", 600)
        return {"lost": len(names - receiver.delays_s.keys()),
                "invented": len(receiver.delays_s.keys() - names),
                "console_s": paging_s(site, bucket)}


def people(args: argparse.Namespace) -> dict[str, float]:
    signer, count = Signer("https://login.invalid"), 50_000
    with running_company() as site:
        site.ok("oidc", "add", "corp", signer.url, "--client-id", "gfs", "--keys-file", "-",
                stdin=json.dumps(signer.keys()).encode())
        before, form = site.masters[0].rss_bytes(), "application/x-www-form-urlencoded"
        tokens = (jwt.encode(signer.claims(f"p{number}", exp=2 ** 32), signer.key, "RS256")
                  for number in range(count))
        result = {"per_s": rate_of(site, [
            ("POST", "/", f"Action=AssumeRoleWithWebIdentity&WebIdentityToken={token}".encode(),
             {"Content-Type": form}) for token in tokens])}
        result["bytes_each"] = (site.masters[0].rss_bytes() - before) / count
        site.fail_over()
        assert len({one["uid"] for one in site.json("user") if one["identity"]}) == count
        for command in "user ls", "ls -l /", "token create ann":
            began = time.monotonic()
            site.ok(*command.split())
            result[f"{command}, s"] = time.monotonic() - began
    return result


def main() -> None:
    modes = {mode.__name__: mode for mode in (cost, kills, people)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mode", choices=modes)
    parser.add_argument("--before", help="the programs of an earlier build")
    args = parser.parse_args()
    print(json.dumps(modes[args.mode](args)))


if __name__ == "__main__":
    main()
