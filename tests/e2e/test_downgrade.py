"""A release with an older format runs again until `gfsctl upgrade finish`, and not afterwards.

`make test-upgrade` builds the releases into BUILD/releases.
"""

import os

import pytest

import kept
import kept_s3
import mounts
from cluster import MIB, random_bytes
from daemon import BIN
from masters import wait_refusal
from released import FORMAT, FORMAT_4, LAST_OF_FORMAT_3
from test_finish_upgrade import ADVICE, FORMAT_4_COMMANDS, NEW_COMMANDS, OLD
from test_format_upgrade import refusal, restart, upgrade_all_but_the_first
from test_rolling_upgrade import built, running
from waiting import wait_until

DATA = random_bytes(5 * MIB)


def restart_all(cluster, programs, *gateways):
    for daemon in (*cluster.daemons(), *gateways):
        restart(daemon, programs)
    cluster.wait_servers_up(len(cluster.servers))


@pytest.mark.parametrize("release, version", [(OLD, "0.3.0 or older"), (LAST_OF_FORMAT_3, "0.4.0")])
@pytest.mark.parametrize("group", [False, True], ids=["single", "group"])
def test_the_release_serves_what_this_one_wrote(folder, make_site, group, release, version):
    with running(folder, release, servers=3, group=group) as cluster:
        shown = cluster.ok("upgrade").text
        assert shown.count(version) == len(cluster.daemons()), shown
        assert "leading master runs an older release" in cluster.fails("upgrade", "finish").err

        restart_all(cluster, BIN)
        cluster.ok("mkdir", "-p", "/docs/empty")
        cluster.put_bytes(DATA, "/docs/file")
        cluster.ok("ln", "/docs/file", "/link")
        cluster.ok("snapshot", "/docs", "/copy")
        for command in NEW_COMMANDS:
            if release == OLD:
                assert ADVICE in cluster.fails(*command).err
            else:
                cluster.ok(*command)
        cluster.ok("rm", "-r", "--now", "/docs/empty")  # one machine cannot meet its code
        cluster.ok("mkdir", "/docs/empty")
        site = make_site(cluster).start()
        s3, name = site.gateway.client(site.key), {"Bucket": "bucket", "Key": "key"}
        s3.create_bucket(Bucket="bucket", ACL="public-read")
        s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
        versions = {s3.put_object(**name, Body=body, ACL="public-read")["VersionId"]: body
                    for body in (b"first", DATA)}
        s3.delete_object(**name)

        for programs in (built(release, "bin"), BIN):
            restart_all(cluster, programs, site.gateway)
            s3 = site.gateway.client(site.key)
            versions[s3.put_object(**name, Body=b"later")["VersionId"]] = b"later"
            for version, body in versions.items():
                assert s3.get_object(**name, VersionId=version)["Body"].read() == body
            assert cluster.get_bytes("/link") == cluster.get_bytes("/copy/file") == DATA
            wait_until(lambda: cluster.ctl("fsck", "/").code == 0, "all is well", 60)
            assert not cluster.json("upgrade")["finished"]

        cluster.ok("upgrade", "finish")
        master = cluster.wait_leader() if group else cluster.master
        master.terminate()
        assert "format" in refusal(release, "--data", master.data, "--listen", master.addr)
        master.start()
        for command in NEW_COMMANDS:
            cluster.ok(*command)
        site.finish()


@pytest.mark.parametrize("release", FORMAT_4)
@pytest.mark.parametrize("group", [False, True], ids=["single", "group"])
def test_a_release_of_format_4_serves_all_that_this_one_wrote(folder, make_site, group, release):
    with running(folder, release, servers=3, group=group) as cluster:
        restart_all(cluster, BIN)
        state = cluster.json("upgrade")
        assert (state["finished"], state["format"]) == (False, 4)
        kept.fill(cluster, release, "single")
        site = make_site(cluster).start()
        kept_s3.fill(cluster, site.gateway.client(site.key))
        for command in FORMAT_4_COMMANDS:
            cluster.ok(*command)
        wait_until(lambda: cluster.json("snapshots", "list", "/docs"), "its first snapshot")
        cluster.ok("mkdir", "/docs/watched")

        def seen():
            # S3 first: a use gives the bucket's hidden directories its present permissions.
            return [kept_s3.seen(site.gateway.client(site.key)), kept.seen(cluster, release),
                    cluster.ok("watch", "--no-follow", "/docs").lines,
                    [hook["url"] for hook in cluster.json("webhook", "ls")],
                    [(key["access_key"], key.get("expires"))
                     for key in cluster.json("s3", "key", "ls")]]
        before = seen()
        for programs in (built(release, "bin"), BIN):
            restart_all(cluster, programs, site.gateway)
            assert seen() == before
            wait_until(lambda: cluster.ctl("fsck", "/").code == 0, "all is well", 60)
        wait_until(lambda: cluster.ctl("upgrade", "finish").code == 0, "it is finished", 30)
        assert seen() == before
        site.finish()
        master = cluster.wait_leader() if group else cluster.master
        master.terminate()
        assert "format" in refusal(release, "--data", master.data, "--listen", master.addr)
        master.start()


@pytest.mark.parametrize("release", [LAST_OF_FORMAT_3, *FORMAT_4])
def test_each_daemon_with_an_older_format_holds_up_the_finish(folder, release):
    with running(folder, release, servers=1) as cluster:
        master, _ = upgrade_all_but_the_first(cluster)
        for role, daemon in (("master", master), ("chunkserver", cluster.servers[0])):
            wait_refusal(cluster, f"{role} {daemon.addr} runs an older", "upgrade", "finish")
            restart(daemon, BIN)
        cluster.wait_servers_up(1)
        wait_until(lambda: cluster.ctl("upgrade", "finish").code == 0, "it is finished", 30)
        assert cluster.json("masters", "format") == {"format": FORMAT}


@pytest.mark.fuse
def test_older_mounts_and_gateways_hold_up_the_finish(folder, make_mount, make_site, monkeypatch):
    with running(folder, LAST_OF_FORMAT_3, servers=3, group=False) as cluster:
        restart_all(cluster, BIN)
        current = make_mount(cluster)
        monkeypatch.setattr(mounts, "MOUNT_BIN", built(LAST_OF_FORMAT_3, "bin"))
        older = make_mount(cluster)
        mounts.write(older / "file", b"data")
        wait_refusal(cluster, "runs an older release; upgrade it or stop it", "upgrade", "finish")
        older.finish()

        site = make_site(cluster).start()
        restart(site.gateway, built(LAST_OF_FORMAT_3, "bin"))
        assert site.gateway.send(site.key, "GET", "/")[0] == 200
        wait_refusal(cluster, "S3 gateway connected from", "upgrade", "finish")
        restart(site.gateway, BIN)
        wait_until(lambda: cluster.ctl("upgrade", "finish").code == 0, "it is finished", 30)
        assert os.path.getsize(current / "file") == 4
        current.finish()
        site.finish()


def test_an_idle_older_gateway_holds_up_the_finish_and_serves_nothing_later(folder, make_site):
    def lists_gateway():
        return cluster.ctl("--json", "status").json()["gateways"]

    with running(folder, LAST_OF_FORMAT_3, servers=3, group=False) as cluster:
        restart_all(cluster, BIN)
        site = make_site(cluster).start()
        s3 = site.gateway.client(site.key)
        s3.create_bucket(Bucket="site", ACL="public-read")
        s3.put_object(Bucket="site", Key="page", Body=b"text", ACL="public-read")
        restart(site.gateway, built(LAST_OF_FORMAT_3, "bin"))
        assert site.gateway.send(None, "GET", "/site/page")[0] == 200
        wait_until(lists_gateway, "it is listed")
        restart_all(cluster, BIN)  # the master forgets that it has fetched a key
        assert "S3 gateway connected from" in cluster.fails("upgrade", "finish").err

        site.gateway.terminate()
        cluster.ok("upgrade", "finish")
        site.gateway.start()
        wait_until(lambda: "too old to enforce" in cluster.ctl("status").text, "status warns")
        assert site.gateway.send(None, "GET", "/site/page")[0] >= 500
        assert site.gateway.send(site.key, "GET", "/site/page")[0] >= 500
        restart(site.gateway, built(FORMAT_4[0], "bin"))
        assert site.gateway.send(None, "GET", "/site/page")[0] == 200
        site.finish()


def test_a_gateway_without_heartbeats_gets_no_key_after_the_finish(folder, make_site):
    with running(folder, OLD, servers=3, group=False) as cluster:
        restart_all(cluster, BIN)
        site = make_site(cluster).start()
        restart(site.gateway, built(OLD, "bin"))
        s3 = site.gateway.client(site.key)
        s3.create_bucket(Bucket="site")
        s3.put_object(Bucket="site", Key="page", Body=b"text")
        assert site.gateway.send(site.key, "GET", "/site/page")[0] == 200
        restart(site.gateway, built(OLD, "bin"))
        restart_all(cluster, BIN)  # the master forgets that it has fetched a key
        cluster.ok("upgrade", "finish")
        assert site.gateway.send(site.key, "GET", "/site/page")[0] >= 500
        site.gateway.terminate()
        with pytest.raises(AssertionError, match="too old to enforce"):
            site.gateway.start()
        site.gateway.bin = BIN
        site.gateway.start()
        site.finish()
