"""Space, load and rate limits by user, access key and bucket.

A limited job here would take minutes. It must wait while others finish, and end well once its limit
is lifted. Times are checked only as lower bounds, which a slow machine cannot break.
"""

import os
import subprocess
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor, as_completed

import pytest

from authority import credentials
from cluster import MIB, random_bytes
from masters import GroupCluster, in_use
from waiting import wait_until

SLOW_UID, FAST_UID = 1001, 1002
LARGE = random_bytes(8 * MIB)


@pytest.fixture
def shared(authority, make_cluster):
    options = credentials(authority)
    options["master_options"] += ["--min-replicas", "1", "--http", "127.0.0.1:0"]
    cluster = make_cluster(servers=1, **options)
    cluster.ok("mkdir", "/buckets")
    cluster.ok("chmod", "1777", "/buckets")
    cluster.delegate = ("--credential", authority.issue(
        "gateway", "web", "--caller-uids", "1000-1999", "--directory", "/buckets"))
    return cluster


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=0))


def page(cluster, path):
    with urllib.request.urlopen(f"http://{cluster.master.http()}/{path}") as reply:
        return reply.read().decode()


def metric(cluster, what, kind, name):
    start = f'gfs_master_tenant_{what}{{kind="{kind}",name="{name}"}} '
    lines = page(cluster, "metrics").splitlines()
    return sum(int(line[len(start):]) for line in lines if line.startswith(start))


def wait_delays(cluster, kind, name, count):
    wait_until(lambda: metric(cluster, "delays_total", kind, name) >= count, f"{name} waits", 60)


def limits(cluster):
    return [(each["uid"], each["limit_requests_per_s"], each["limit_bytes_per_s"])
            for each in cluster.json("ratelimit")]


def test_space_by_user_and_quota(shared):
    assert shared.ok("quotas").text == "no quotas\n"
    paths = [f"/q/{number}" for number in range(110)]  # more than a page
    shared.ok("mkdir", "-p", *paths)
    script = "".join(f"policy set {path} quota_files=10\n" for path in paths)
    shared.ok("shell", stdin=script.encode())
    shared.ok("policy", "set", "/q/7", "quota_bytes=4000")
    for name, size, uid in (("7/a", 3000, SLOW_UID), ("8/b", 20, FAST_UID), ("c", 1, FAST_UID)):
        shared.put_bytes(bytes(size), f"/q/{name}", "--goal", "2")
        shared.ok("chown", uid, f"/q/{name}")
    shared.ok("ln", "/q/c", "/q/again")
    shared.ok("rm", "-r", "/q/9")
    quotas = shared.json("quotas")
    assert len(quotas) == 110
    assert quotas[0] == {"path": "/q/7", "key": "quota_bytes", "used": 3000, "limit": 4000}
    assert shared.ok("quotas").lines[1].endswith(" 75 %  /q/7")
    users = shared.json("du", "--by-user", "/q")["users"]
    assert [(each["uid"], each["size"], each["stored"], each["files"]) for each in users[:2]] == [
        (SLOW_UID, 3000, 6000, 1), (FAST_UID, 21, 42, 2)]
    assert users[2]["directories"] == 110
    assert shared.ok("du", "--by-user", "/q/c").lines[1].split()[1:] == "1 B 2 B 1 0 /q/c".split()
    assert shared.ctl("du", "--by-user", "-d1", "/q").code == 2


def test_limits_are_checked_and_replicated(group):
    assert group.ok("ratelimit").text == "no rate limits\n"
    for wrong in ("set user 7", "set user 7 bytes=10", "set user 7 requests=0", "set 7 bytes=1M",
                  "set user 7 iops=5", "unset user 7 bytes", "add", "set user no-one bytes=1M"):
        assert group.ctl("ratelimit", *wrong.split()).code == 2, wrong
    assert "no access key" in group.fails("ratelimit", "set", "key", "nope", "requests=1").err
    group.wait_whole()
    for uid in (7, 8, 9):
        group.ok("ratelimit", "set", "user", uid, "requests=50/s")
        group.ok("ratelimit", "set", "user", uid, "bytes=1.5 MiB/s")
    group.ok("ratelimit", "set", "user", 8, "requests=none")
    group.ok("ratelimit", "unset", "user", 9)
    leader = group.wait_leader()
    leader.kill()
    assert limits(group) == [(7, 50, 1.5 * MIB), (8, 0, 1.5 * MIB)]
    assert group.ok("ratelimit").lines[1].endswith("50 requests/s, 1.5 MiB/s")
    leader.start()
    group.wait_whole()


def test_a_user_is_limited_across_processes(shared, authority):
    slow = ("--credential", authority.user("sam", "--uid", str(SLOW_UID)))
    shared.put_bytes(LARGE, "/large")
    shared.ok("ratelimit", "set", "user", SLOW_UID, "requests=10", "bytes=64K")
    shared.fails(*slow, "ratelimit", "unset", "user", SLOW_UID)
    began = time.monotonic()
    for _ in range(21):
        shared.ok(*slow, "test", "-e", "/")
    assert time.monotonic() - began >= 0.9
    shared.ok("ratelimit", "set", "user", SLOW_UID, "requests=none")
    before = metric(shared, "delays_total", "user", SLOW_UID)
    with ThreadPoolExecutor() as pool:
        jobs = [pool.submit(shared.get_bytes, "/large", *slow),
                pool.submit(shared.ok, *slow, "put", "-", "/buckets/put", stdin=LARGE),
                pool.submit(shared.ok, *slow, "append", "/buckets/log", stdin=LARGE)]
        wait_delays(shared, "user", SLOW_UID, before + 3)
        assert shared.get_bytes("/large") == LARGE
        assert not any(job.done() for job in jobs)
        shared.ok("ratelimit", "unset", "user", SLOW_UID)
        assert [job.result() for job in jobs][0] == shared.get_bytes("/buckets/put") == LARGE
    assert metric(shared, "read_bytes_total", "user", SLOW_UID) == len(LARGE)
    assert metric(shared, "written_bytes_total", "user", SLOW_UID) == 2 * len(LARGE)


@pytest.mark.root
@pytest.mark.fuse
def test_a_shared_mount_slows_only_the_limited_user(shared, make_mount):
    def start(uid, script):
        return subprocess.Popen(["sh", "-ec", script], cwd=mount.path, user=uid, group=uid)

    mount = make_mount(shared, *shared.delegate, "-o", "allow_other", "gfs:/buckets")
    shared.put_bytes(LARGE, "/buckets/large")
    shared.ok("ratelimit", "set", "user", SLOW_UID, "bytes=64K")
    read = "dd if=large of=/dev/null iflag=direct bs=1M status=none"
    jobs = [start(SLOW_UID, f"exec {read} count=1") for _ in range(40)]  # a file has 32 places
    wait_delays(shared, "user", SLOW_UID, 36)
    writer = start(SLOW_UID, "head -c 8M /dev/zero >slow")
    assert start(FAST_UID, f"{read}; cp large fast; cmp large fast; ls -l").wait() == 0
    killed = jobs.pop()
    killed.kill()
    killed.wait()
    assert writer.poll() is None and sum(job.poll() is None for job in jobs) > 32
    shared.ok("ratelimit", "set", "user", SLOW_UID, "bytes=none", "requests=20")
    assert [job.wait() for job in [writer, *jobs]] == [0] * 40
    began = time.monotonic()
    assert start(SLOW_UID, "mkdir $(seq 42)").wait() == 0
    assert time.monotonic() - began >= 0.9
    assert shared.get_bytes("/buckets/slow") == bytes(8 * MIB)
    assert metric(shared, "delays_total", "user", FAST_UID) == 0


def test_the_http_port_names_keys_and_buckets_only_on_request(shared, make_site):
    def shown(path):
        return [name for name in ("private-key", "merger") if name in page(shared, path)]

    site = make_site(shared, *shared.delegate)
    key = site.import_key("sam", "private-key", "a dummy secret", "--uid", SLOW_UID)
    shared.ok("ratelimit", "set", "key", "private-key", "requests=1000")
    gateway = site.add_gateway()
    for target in ("/merger", "/merger/plan"):
        assert gateway.send(key, "PUT", target, b"")[0] == 200
    wait_until(lambda: "merger" in shared.ok("top", "--once").text, "it is counted")
    assert metric(shared, "requests_total", "user", SLOW_UID) > 0
    events = "api/events?last=100&limit=100&summaries=true"
    assert "access_key_added" in page(shared, events)
    for path in ("metrics", "api/tenants", "api/tenants?limited=true", events):
        assert shown(path) == [], path
    shared.ok("set", "http_tenant_names", "true")
    assert shown("metrics") == shown("api/tenants") == ["private-key", "merger"]


def test_a_key_is_limited_across_gateways_and_leaves_them_threads(shared, make_site):
    site = make_site(shared, *shared.delegate, "--conn-max", "16")
    first, second = site.add_gateway(), site.add_gateway()
    slow = site.import_key("sam", "slow%key", "a dummy secret", "--uid", SLOW_UID)
    fast = site.add_key("sam", "--uid", SLOW_UID)
    shared.ok("ratelimit", "set", "key", "slow%key", "requests=10", "bytes=64K")
    for target, body in (("/photos", b""), ("/photos/large", LARGE)):
        assert first.send(fast, "PUT", target, body)[0] == 200
    given = second.client(slow, service="sts").get_session_token()["Credentials"]
    temporary = second.client({"access_key": given["AccessKeyId"], "token": given["SessionToken"],
                               "secret_key": given["SecretAccessKey"]})
    began = time.monotonic()
    for _ in range(12):
        assert first.send(slow, "HEAD", "/photos")[0] == 200
        temporary.head_bucket(Bucket="photos")
    assert time.monotonic() - began >= 0.9

    wait_until(lambda: first.metric("gfs_s3_requests_active") == 0, "its requests have ended")
    with ThreadPoolExecutor(8) as pool:
        upload = pool.submit(temporary.put_object, Bucket="photos", Key="new", Body=LARGE)
        downloads = [pool.submit(first.send, slow, "GET", "/photos/large") for _ in range(5)]
        status, headers, body = next(as_completed(downloads)).result()
        assert (status, headers["Connection"]) == (503, "close") and b"SlowDown" in body
        assert first.send(fast, "GET", "/photos/large")[2] == LARGE
        assert not upload.done() and sum(job.done() for job in downloads) == 1
        shared.ok("ratelimit", "unset", "key", "slow%key")
        assert upload.result() and sum(job.result()[2] == LARGE for job in downloads) == 4

    shared.ok("set", "http_tenant_names", "true")
    for kind, name, reads, writes in (("key", "slow%25key", 4, 1), ("user", SLOW_UID, 5, 2),
                                      ("bucket", "/buckets/photos", 5, 2)):
        wait_until(lambda: [metric(shared, f"{what}_bytes_total", kind, name) // len(LARGE)
                            for what in ("read", "written")] == [reads, writes], "it is counted")
    bucket = shared.json("top", "--once")["tenants"][-1]
    assert (bucket["name"], bucket["size"]) == ("/buckets/photos", 2 * len(LARGE))

    shared.ok("ratelimit", "set", "user", "sam", "requests=2")  # known only by the keys
    wait_until(lambda: all(first.send(fast, "HEAD", "/photos")[0] == 200 for _ in range(4))
               and shared.json("ratelimit")[0]["delays"], "the user's limit covers each key")
