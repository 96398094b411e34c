"""The manual's procedures for clusters that are set up without init, and their way to join."""

import json
import re
import signal

import pytest

from machine_literal import literal_site
from procedures import blocks, fenced, span, spans
from waiting import SLOW

pytestmark = pytest.mark.root

BACKUP, CREDENTIALS, SERVE = "reference/backup.md", "reference/credentials.md", "reference/serve.md"
ISSUE, START, USE = blocks(CREDENTIALS, "A cluster of three machines")
MASTER, *CHUNKSERVERS = START.splitlines()
COPY = "".join(re.findall("^scp .*\n", ISSUE, re.M))
ENV = 'export GFS_MASTER=10.0.0.1:7400; scp() { cp -p "$1" "${2/:/}"; }\n'


@pytest.fixture
def site(folder):
    """node4 is the operator's own machine."""
    signal.alarm(900 * SLOW)  # each step has its own limit
    with literal_site(folder, 4) as site:
        site.own = site.nodes.pop()
        for number, node in enumerate(site.nodes, 1):
            (site.own.folder / f"node{number}").symlink_to(node.folder)
        yield site


def operate(site, script):
    return site.own.run(ENV + script)


def wait_until_whole(site, servers=3):
    site.own.eventually(f"""{ENV}test $(gfsctl --timeout 3 servers | grep -cw up) = {servers}
        gfsctl status""")
    assert operate(site, "gfsctl cat /hostname") == site.own.run("cat /etc/hostname")


def start_cluster(site):
    site.nodes[0].start(MASTER)
    for node, command in zip(site.nodes, CHUNKSERVERS):
        node.start(command)
    site.own.eventually(f"""{ENV}
        test $(gfsctl --timeout 3 --credential authority/ann.cred servers | grep -cw up) = 3""")
    operate(site, USE)


def adopt(site, meta, disks):
    [convert] = blocks("reference/ca.md", "Converting a cluster that was set up by hand")
    site.token = operate(site, convert).split()[-1]
    steps = blocks("reference/machines.md", "Adopting a cluster")
    for node, disk in zip(site.nodes, disks):
        login, move, join = (site.localize(step.split("\n", 1)[1]).replace("/srv/meta", meta)
                             .replace("/srv/disk1", disk) for step in steps)
        node.run(login)
        node.end(*node.daemons)
        node.run(move)
        node.follow(join)
    site.wait_until_healthy(masters=1)
    wait_until_whole(site)
    for node in site.nodes:
        node.run("for f in /var/lib/gfs/machine/credentials/*/credential; do "
                 "gfsctl ca renew $f; done")


def test_credential_files_and_a_lost_master(site):
    first, _, third = site.nodes
    operate(site, ISSUE)
    start_cluster(site)

    operate(site, blocks(CREDENTIALS, "Renewing")[0] + COPY)
    for node in site.nodes:
        node.eventually("grep event=credential_read gfs-chunkserver.log")
    first.eventually("grep event=credential_read gfs-master.log")

    operate(site, """gfsctl security user add authority bob --groups admin
        gfsctl s3 key add ann --uid 1000 --gids 1000; cp -p authority/bob.cred ~/.gfs/credential
        cp -p authority/ann.cred revoked.cred""")
    operate(site, blocks(CREDENTIALS, "Revoking")[0] + COPY)
    site.own.eventually(f"""{ENV}(! gfsctl --credential revoked.cred ls / 2>&1) | grep revoked
        test "$(gfsctl --json s3 key ls)" = '[]'""")

    operate(site, blocks(BACKUP, "Backing up the metadata")[0] + """gfsctl mkdir /later
        cp /var/backups/* node1/var/backups""")
    first.end("gfs-master")
    restore, serve = (command.replace("NEW", "/srv/restored").replace("DIR", "/var/backups")
                      for command in spans(BACKUP, "Restoring the metadata")
                      if command.startswith("gfs-master "))
    first.run(restore)
    first.start(serve)
    wait_until_whole(site)
    assert operate(site, "gfsctl ls /; gfsctl mkdir /newest") == "hostname\n"

    site.own.eventually(ENV + "gfsctl --json rebuild | "
                        "jq -e '.waiting == 0 and (.telling_all | not)'")
    rebuild = span(BACKUP, "Rebuilding without a backup", "gfs-master")
    rebuild = rebuild.replace("NEW", "/srv/rebuilt")
    first.start(rebuild)
    site.own.eventually(ENV + "gfsctl --json rebuild | jq -e '.servers_done == 3'")
    operate(site, span(BACKUP, "Rebuilding without a backup", "rebuild go"))
    wait_until_whole(site)
    first.start(rebuild.replace("--rebuild-from-chunkservers", ""))
    wait_until_whole(site)
    assert "newest" in operate(site, "gfsctl ls /")
    assert json.loads(first.run("cat /srv/rebuilt/REBUILD-REPORT"))["chunks_of_no_file"] == 0

    *make_key, encrypted = blocks("reference/encryption.md", "Encryption at rest")[0].splitlines()
    third.run("\n".join(make_key))
    third.start(encrypted, "encrypted")
    wait_until_whole(site, 4)
    assert "encrypted" in operate(site, "gfsctl servers | grep 10.0.0.3:7402")
    operate(site, "gfsctl drain --wait 10.0.0.3:7402")
    third.end("encrypted")
    site.own.eventually(ENV + "gfsctl forget 10.0.0.3:7402")

    adopt(site, "/srv/rebuilt", ["/srv/disk1"] * 3)
    assert "revoked" in site.own.attempt(ENV + "gfsctl --credential revoked.cred ls /").stderr


def test_serve_grows_and_gets_credentials(site):
    first, *others = site.nodes
    heading = "A cluster with one command"
    first.begin(blocks(SERVE, heading)[0])
    shown = fenced(SERVE, heading)[1]
    assert first.banner() == shown
    assert first.run(shown.split("terminal:\n")[1]) == "hello\n"
    first.stop()

    heading = "Growing into a real cluster"
    serve, disk, separate = blocks(SERVE, heading)
    first.begin(serve).banner()
    daemons = [(node, disk.strip().replace("10.0.0.2", node.ip)) for node in others]
    for node, command in daemons:
        node.start(command)
    operate(site, "gfsctl put /etc/hostname /hostname")
    wait_until_whole(site, 5)
    first.stop()
    daemons += [(first, command) for command in separate.splitlines()]
    for node, command in daemons[2:]:
        node.start(command)
    for number in 2, 3:
        spare = daemons[-1][1].replace("server1", f"server{number}")
        first.start(spare.replace(":7401", f":740{number}"), f"spare{number}")
    wait_until_whole(site, 5)
    for number in 2, 3:
        site.own.eventually(f"{ENV}gfsctl drain --wait 10.0.0.1:740{number}")
        first.end(f"spare{number}")
        site.own.eventually(f"{ENV}gfsctl forget 10.0.0.1:740{number}")
    operate(site, span(SERVE, heading, "setgoal"))
    wait_until_whole(site)

    operate(site, ISSUE)
    rounds = [options for options in spans(CREDENTIALS, "Enabling credentials on a running cluster")
              if options.startswith("--credential")]
    for options in rounds:
        for node, command in daemons:
            file = f"/etc/gfs/{command.split()[0].removeprefix('gfs-')}.cred"
            node.start(command.replace("--insecure", options.replace("FILE", file)))
            wait_until_whole(site)
        operate(site, "".join(USE.splitlines(keepends=True)[:2]))
        stranger = first.attempt("gfsctl --master 10.0.0.1:7400 cat /hello.txt")
        assert (stranger.returncode == 0) == (options != rounds[-1]), stranger

    adopt(site, "data/master", ["data/chunkserver1", "/srv/disk1/gfs", "/srv/disk1/gfs"])
    assert first.run("gfsctl cat /hello.txt") == "hello\n"


def test_your_own_ca(site):
    operate(site, f"""umask 077; mkdir authority; cd authority
        new="openssl req -x509 -newkey rsa:2048 -nodes -days 90"
        $new -keyout ca.key -out ca.pem -subj /O=ACME/CN=authority
        issue() {{
            $new -CA ca.pem -CAkey ca.key -keyout key -out certificate -subj /O=films/$2 \
                -addext basicConstraints=CA:false -addext extendedKeyUsage=$3clientAuth
            cat key certificate ca.pem >$1.cred
        }}
        issue master-node1 OU=master/CN=node1 serverAuth,
        for n in 1 2 3; do issue chunkserver-node$n OU=chunkserver/CN=node$n serverAuth,; done
        issue ann OU=user/OU=group:admin/OU=uid:1000/OU=gid:1000/CN=ann
        issue s3 OU=gateway/OU=caller-uids:1000-1999/OU=caller-gids:1000-1999/CN=s3\
/description=\\\\/buckets
        {blocks(CREDENTIALS, "Using your own CA")[0]}
        cat masters.key >>master-node1.cred; cd; {COPY}""")
    start_cluster(site)
    wait_until_whole(site)
    operate(site, blocks("reference/s3-access.md", "File permissions")[0])
    site.own.start("gfs-s3 --master 10.0.0.1:7400 --credential authority/s3.cred")
    site.own.eventually("curl -sS http://127.0.0.1:7490/")
    assert operate(site, """export $(gfsctl s3 key add ann --uid 1000 --gids 1000)
        aws --endpoint-url http://127.0.0.1:7490 s3 mb s3://photos >&2
        gfsctl --json stat /buckets/photos | jq .uid""") == "1000\n"
