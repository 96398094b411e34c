"""The manual's gateways, mounts, exports and jobs, on one cluster made by init and join."""

import json
import re
import signal

import pytest

from machine_literal import STATE, literal_site
from procedures import blocks, fenced, span
from waiting import SLOW

pytestmark = [pytest.mark.root, pytest.mark.fuse]

CALLERS, EXPORT = "reference/callers.md", "reference/export.md"
AS_USER = "setpriv --reuid 1500 --regid 1500 --clear-groups"
CERTIFICATE = """openssl req -x509 -newkey rsa:2048 -nodes -keyout s3.key -out s3.pem -subj /CN=s3 \
    -addext subjectAltName=DNS:s3.example.com,DNS:*.s3.example.com,IP:127.0.0.1"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with literal_site(tmp_path_factory.mktemp("site"), 3) as site:
        site.create()
        key = site.nodes[0].run("""gfsctl token create ann --uid 1500 --gids 1500 >&2
            gfsctl mkdir -p /home/ann; gfsctl chown ann /home/ann; gfsctl s3 key add ann""")
        user = ":".join(re.findall(r"AWS_\w+=(\S+)", key))
        site.s3 = (f"curl -sS --fail-with-body --aws-sigv4 aws:amz:us-east-1:s3 --user {user} "
                   "-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD'")
        yield site


@pytest.fixture
def site(cluster):
    signal.alarm(600 * SLOW)  # each step has its own limit
    return cluster


def use_gateway(site, node, url, bucket):
    node.eventually(f"curl -sS --insecure {url}/")
    s3 = f"{site.s3} --cacert s3.pem {url}/{bucket}"
    assert node.run(f"echo cat >cat; {s3} -X PUT; {s3}/cat -T cat; {s3}/cat") == "cat\n"
    assert site.nodes[0].run(f"gfsctl cat /buckets/{bucket}/cat") == "cat\n"


def test_gateways(site):
    first, second, _ = site.nodes
    [join] = blocks("reference/s3.md", "Running it")
    second.run(CERTIFICATE + "; cp -p s3.pem s3.key /etc/gfs")
    second.follow(join)
    use_gateway(site, second, "http://127.0.0.1:7490", "joined")
    second.write(f"{STATE}/s3.conf", *fenced("guide/s3.md", "Gateways in production"))
    second.follow(join)
    use_gateway(site, second, "https://127.0.0.1:7490", "production")
    assert second.run(f"{site.s3} --cacert s3.pem --connect-to ::127.0.0.1 "
                      "https://production.s3.example.com:7490/cat") == "cat\n"

    web = site.add()
    web.run(CERTIFICATE)
    create, start = blocks("reference/s3-keys.md", "The gateway's credential")
    *login, gateway = start.replace("TOKEN", first.run(create).strip()).splitlines()
    web.run("\n".join(login))
    web.start(gateway)
    use_gateway(site, web, "http://127.0.0.1:7490", "plain")
    web.start(*blocks("reference/s3-proxy.md", "HTTPS in the gateway"))
    use_gateway(site, web, "https://127.0.0.1:7490", "secure")

    web.start(f"{gateway} {span('reference/s3-proxy.md', 'Behind nginx', '--domain')}")
    web.write(span("reference/s3-proxy.md", "Behind nginx", "/etc/"),
              *fenced("reference/s3-proxy.md", "Behind nginx"))
    web.run("cp s3.pem s3.key /etc/nginx")
    web.eventually("curl -sS http://127.0.0.1:7490/")
    web.start("nginx -g 'daemon off;'")
    use_gateway(site, web, "https://127.0.0.1", "proxied")
    web.end(*web.daemons)


def test_shared_mounts(site):
    first, web = site.nodes[0], site.add()
    create, login = blocks(CALLERS, "Acting for a caller")
    web.run(login.replace("TOKEN", first.run(create).strip()))
    [mount] = blocks("reference/mount.md", "mount and fstab")
    tables = [fenced("reference/mount.md", "mount and fstab")[-1],
              *fenced("guide/files.md", "Mounting")]
    for command in (mount, *(f"echo '{table}' >/etc/fstab; mount -a" for table in tables)):
        assert web.run(f"""{command}
            {AS_USER} touch /mnt/gfs/ann/file; stat -c %u /mnt/gfs/ann/file
            {AS_USER} rm /mnt/gfs/ann/file; umount /mnt/gfs""") == "1500\n"


def test_nfs_and_smb(site):
    first, server, client = site.nodes[0], site.nodes[2], site.add()
    join, mkdir = blocks(EXPORT, "Exporting over NFS and SMB")[0].splitlines()
    server.follow(join)
    server.run(f"{mkdir}; chmod 1777 /mnt/gfs/share; useradd --uid 1500 ann")
    [nfs], [samba] = fenced(EXPORT, "NFS-Ganesha"), fenced(EXPORT, "Samba")
    server.run(f"rm {nfs.split()[1]}")
    for text in nfs + "NFSv4 { Graceless = true; }\n", samba:  # or it opens nothing for 90 s
        server.write(text.split()[1], text)
    password = span(EXPORT, "Samba", "smbpasswd").replace("USER", "ann")
    server.run(f"mkdir /run/ganesha; printf 'secret\\nsecret\\n' | {password}")
    server.start("ganesha.nfsd -F -L STDOUT")
    server.start("smbd --foreground --no-process-group --debug-stdout")

    # nfs-cp of libnfs 4.0 cannot write 4 KB or more with version 4, to any file system.
    client.run("head -c 3000000 /dev/urandom >data; head -c 3000 data >small")
    url = f"'nfs://{server.ip}/share/{{}}?version=4&uid=1500&gid=1500'".format
    smb = f"smbclient //{server.ip}/share -U ann%secret -c"
    client.eventually(f"nfs-ls {url('')}; {smb} ls")
    client.run(f"nfs-cp small {url('by-nfs')}; {smb} 'put data by-smb'")
    client.run(f"nfs-cat {url('by-smb')} | cmp - data; {smb} 'get by-nfs copy'; cmp copy small")
    assert len(re.findall(r"ann +1500 .* by-", first.run("gfsctl ls -l /share"))) == 2

    # The servers have cached nothing that another machine changes.
    first.run("""gfsctl rm /share/by-smb; echo new | gfsctl put --force - /share/by-nfs
        gfsctl chmod 644 /share/by-nfs""")
    client.eventually(f"""test "$(nfs-ls {url('')} | grep -o 'by-.*')" = by-nfs
        test "$(nfs-cat {url('by-nfs')})" = new; {smb} 'get by-nfs copy'; test $(cat copy) = new""")
    first.run("gfsctl chmod 600 /share/by-nfs")
    client.eventually(f"""(! nfs-cat {url('by-nfs')} 2>&1) | grep NFS4ERR_ACCESS
        (! {smb} 'get by-nfs copy') | grep ACCESS_DENIED""")


def test_commands_that_the_text_says_to_run(site):
    first = site.nodes[0]
    bench = span("guide/guarantees.md", "Speed", "gfs-bench").replace("ADDR:PORT", "10.0.0.1:7400")
    assert "mb_per_s" in first.run(bench + " --size 1M --rounds 1")

    first.write("sample.conf", *fenced("reference/options.md", "Configuration files"))
    check = span("reference/daemons.md", "Checking a configuration", "--check")
    assert "/srv/disk 1/gfs" in first.run(f"""mkdir '/srv/disk 1'
        gfs-master --config sample.conf {check}""")

    first.run("""gfsctl mkdir /held; echo a | gfsctl put - /held/a
        gfsctl retention set /held/a mode=governance for=1d""")
    assert first.attempt("gfsctl rm -r /held").returncode == 1
    release = span("reference/object-lock.md", "What is refused", "retention set -R")
    first.run(release.replace("DIR", "/held") + "; gfsctl rm -r /held")

    first.follow("gfsctl join --install --s3 127.0.0.1:7490")
    bucket = f"{site.s3} http://127.0.0.1:7490/shut"
    policy = {"Statement": {"Effect": "Deny", "Principal": "*", "Action": "s3:*",
                            "Resource": "arn:aws:s3:::shut"}}
    first.write("policy.json", json.dumps(policy))
    first.run(f"{bucket} -X PUT; {bucket}?policy= -T policy.json")
    assert "AccessDenied" in first.attempt(bucket).stdout
    first.run(span("reference/s3-access.md", "Policies", "setfattr").replace("NAME", "shut"))
    first.eventually(bucket)


def test_mapreduce(site):
    first, page = site.nodes[0], ("reference/mapreduce.md", "MapReduce")
    job, commands, script = fenced(*page)
    first.write("wordcount.py", job)
    first.run("gfsctl mkdir /texts; seq 20 | sed p | gfsctl put - /texts/numbers")
    first.start(span(*page, "dask scheduler"))
    for node in site.nodes:
        node.start(span(*page, "gfs-mapreduce worker"))
    first.write("script.py", f"""import csv, fsspec, pandas
{span("reference/python.md", "fsspec, pandas and others", "register_implementation")}
from wordcount import job
if __name__ == "__main__":
    """ + script.replace("\n", "\n    "))
    *runs, show = commands.splitlines()
    for run in (*runs, "python3 script.py"):
        first.run(f"{run}\n{show}")
        counts = first.run("gfsctl cat /counts/part-0000{0..3}; gfsctl rm -r /counts")
        assert sorted(counts.splitlines()) == sorted(f"{n}\t2" for n in range(1, 21))
