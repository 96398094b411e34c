"""A retention outlasts wrong clocks, restarts and a rebuild, and binds users."""

from authority import credentials
from gateways import error_of
from test_clocks import ALONE, Clock, wait_event
from test_rebuild import lose_master, rebuild, wait_told
from test_retention import REFUSAL, protect_new_files, retention
from test_s3_object_lock import DENIED, days_ahead, set_default
from waiting import wait_until


def test_a_wrong_clock_shortens_nothing(make_cluster, no_credentials):
    cluster = make_cluster(servers=1, master_options=ALONE)
    protect_new_files(cluster, "/w")
    cluster.put_bytes(b"data", "/w/before")
    clock = Clock(cluster, "+365d")
    assert "s more of the cluster's uptime" in cluster.fails("rm", "/w/before").err
    assert "clocks" in cluster.fails("retention", "set", "/w/before", "for=1d").err
    clock.set("-365d")
    wait_event(cluster, "clock_stepped")
    cluster.put_bytes(b"data", "/w/behind")
    clock.set("+0")
    for command in ["rm", "/w/before"], ["rm", "/w/behind"], ["rm", "-r", "/w"]:
        assert REFUSAL in cluster.fails(*command).err


def test_a_restart_and_a_rebuild_keep_retentions_and_what_is_due(make_cluster):
    cluster = make_cluster(master_options=["--lease-ms", "1000"])
    protect_new_files(cluster, "/w", "retain_after_s=1h")
    cluster.ok("append", "/w/log", stdin=b"record")
    cluster.put_bytes(b"data", "/w/put")
    cluster.put_bytes(b"data", "/held")
    cluster.ok("retention", "set", "/held", "legal_hold=on")
    cluster.master.kill()
    cluster.master.start()
    assert not retention(cluster, "/w/put")["retained"]
    cluster.ok("policy", "set", "/w", "retain_after_s=")
    wait_until(lambda: all(retention(cluster, path)["retained"] for path in ("/w/log", "/w/put")),
               "both are protected")
    wait_told(cluster)
    lose_master(cluster)
    rebuild(cluster)
    cluster.put_bytes(b"data", "/w/later")
    for path in "/held", "/w/log", "/w/put", "/w/later", "/w":
        assert REFUSAL in cluster.fails("rm", "-r", path).err


def test_a_due_file_is_safe_while_a_new_master_looks_for_its_writers(make_cluster):
    cluster = make_cluster(master_options=["--lease-ms", "600000"])
    protect_new_files(cluster, "/w", "retain_after_s=1h")
    cluster.ok("mkdir", "/w/d")
    for path in "/w/d/f", "/w/d/g", "/other":
        cluster.ok("append", path, stdin=b"record")
    cluster.ok("touch", "/w/empty")
    before = cluster.get_bytes("/w/d/f")
    cluster.master.kill()
    cluster.master.start()
    cluster.ok("policy", "set", "/w", "retain_after_s=")
    for command in (["rm", "--now", "/w/d/f"], ["rm", "-r", "/w/d"], ["mv", "/w/d/f", "/out"],
                    ["mv", "/w/d", "/out"], ["mv", "/other", "/w/d/f"], ["append", "/w/d/f"],
                    ["put", "--force", "-", "/w/d/f"], ["truncate", "0", "/w/d/f"]):
        assert "new master" in cluster.fails("--timeout", "1", *command, stdin=b"x").err, command
    cluster.ok("mv", "/w/d/f", "/w/f")  # as in its grace period
    cluster.ok("rm", "/w/empty", "/other")
    cluster.master.args += ["--lease-ms", "1000"]
    cluster.master.restart()
    for path in "/w/d", "/w/f":
        assert REFUSAL in cluster.fails("rm", "-r", path).err
    assert cluster.get_bytes("/w/f") == before


def test_a_due_file_is_safe_from_the_removal_of_a_directory_above_its_policy(make_cluster):
    cluster = make_cluster(master_options=["--lease-ms", "600000"])
    protect_new_files(cluster, "/above/w", "retain_after_s=1h")
    cluster.ok("append", "/above/w/f", stdin=b"record")
    cluster.ok("mkdir", "-p", "/free/d")
    cluster.master.kill()
    cluster.master.start()
    cluster.ok("policy", "set", "/above/w", "retain_after_s=")
    for command in ["rm", "-r", "/above"], ["mv", "/above", "/moved"]:
        assert "new master" in cluster.fails("--timeout", "1", *command).err
    cluster.ok("mv", "/free/d", "/free/e")
    cluster.ok("rm", "-r", "/free")


def test_a_due_file_is_safe_from_the_removal_of_a_directory_above_its_bucket(
        make_cluster, make_site):
    cluster = make_cluster(master_options=["--lease-ms", "600000"])
    site = make_site(cluster).start()
    s3 = site.gateway.client(site.key)
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    s3.create_bucket(Bucket="no-default", ObjectLockEnabledForBucket=True)
    cluster.ok("mkdir", "/buckets/no-default/d")
    set_default(s3, "locked", Mode="COMPLIANCE", Days=1)
    cluster.ok("append", "/buckets/locked/f", stdin=b"record")
    cluster.ok("mkdir", "-p", "/free/d")
    cluster.ok("ln", "-s", "/buckets", "/link")
    cluster.master.kill()
    cluster.master.start()
    assert "new master" in cluster.fails("--timeout", "1", "rm", "-r", "/buckets").err
    cluster.ok("rm", "-r", "/free", "/link", "/buckets/no-default")


def test_users_cannot_end_what_an_administrator_protects(authority, make_cluster):
    cluster = make_cluster(**credentials(authority))
    eve = ["--credential", authority.user("eve", "--uid", "1000", "--gids", "1000")]
    protect_new_files(cluster, "/w")
    cluster.ok("chmod", "777", "/", "/w")
    for path in "/w/f", "/plain":
        cluster.ok(*eve, "put", "-", path, stdin=b"data")
    refusal = cluster.fails(*eve, "retention", "set", "/plain", "for=1h").err
    assert "only their own" in refusal and "; ask an administrator" in refusal
    cluster.ok(*eve, "retention", "set", "/w/f", "for=2h", "legal_hold=on")
    for change in "mode=none", "legal_hold=off":
        cluster.fails(*eve, "retention", "set", "--bypass-governance", "/w/f", change)
        cluster.ok("retention", "set", "--bypass-governance", "/w/f", change)
    cluster.ok("set", "retention_max_s", "1d")
    assert "retention_max_s" in cluster.fails(*eve, "retention", "set", "/w/f", "for=2d").err
    cluster.ok(*eve, "rm", "/w/f")


def test_only_the_owner_of_a_bucket_bypasses_governance(authority, make_cluster, make_site):
    cluster = make_cluster(**credentials(authority))
    cluster.ok("mkdir", "/buckets")
    cluster.ok("chmod", "1777", "/buckets")
    gateway = make_site(cluster, "--credential", authority.issue(
        "gateway", "s3", "--caller-uids", "1000-1999", "--directory", "/buckets")).add_gateway()
    ann, bob = (
        gateway.client(cluster.json("s3", "key", "add", name, "--uid", uid, "--gids", "1500"))
        for name, uid in (("ann", 1000), ("bob", 1001)))
    ann.create_bucket(Bucket="shared", ObjectLockEnabledForBucket=True)
    cluster.ok("chmod", "2770", "/buckets/shared")
    cluster.ok("s3", "share", "/buckets/shared")
    name = {"Bucket": "shared", "Key": "k"}
    name["VersionId"] = bob.put_object(**name, ObjectLockMode="GOVERNANCE",
                                       ObjectLockRetainUntilDate=days_ahead(1))["VersionId"]
    assert error_of(bob.delete_object, **name, BypassGovernanceRetention=True) == DENIED
    assert error_of(ann.delete_object, **name) == DENIED
    ann.delete_object(**name, BypassGovernanceRetention=True)
