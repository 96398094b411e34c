"""The manual's examples and its rarer procedures, on an encrypted cluster made by init and join."""

import json
import re
import shutil
import signal

import pytest

import guide
import procedures
from hosts import Switch
from machine_rig import ForegroundMachine, machines_on
from machine_site import DISASTERS, MASTER_FILE, TOKEN, Site, refused
from procedures import blocks, sections, span, spans
from waiting import SLOW, wait_until

pytestmark = [pytest.mark.root, pytest.mark.fuse]

CA, RECOVERY = "reference/ca.md", "reference/recovery.md"
ENCRYPTION, CHUNKSERVERS = "reference/encryption.md", "reference/chunkservers.md"
AWS = """export AWS_EC2_METADATA_DISABLED=true AWS_DEFAULT_REGION=us-east-1
aws() { command aws --endpoint-url http://127.0.0.1:7490 "$@"; }
"""


@pytest.fixture
def site(folder):
    signal.alarm(900 * SLOW)  # each step has its own limit
    with machines_on(Switch(), folder, ForegroundMachine) as add:
        site = Site(add, 3)
        first, second, third = site.nodes
        [join] = blocks(ENCRYPTION, "With gfsctl init and join")
        join = "mkdir state\n" + join.split("\n", 1)[1]
        init = join.replace("join --install TOKEN", "init --install --s3 127.0.0.1:7490")
        site.token = TOKEN.search(site.type(init, first))[1]
        site.type(join.replace("TOKEN", "--name node2 TOKEN"), second)
        site.type(join, third)
        site.wait_until_healthy()
        for name, text in guide.LOCAL_FILES.items():
            if not name.startswith(".gfs"):
                (first.folder / name).parent.mkdir(exist_ok=True)
                (first.folder / name).write_text(text)
        first.run("""echo kept | gfsctl put - /file
            gfsctl token create ann --groups films; gfsctl token create bob""")
        yield site


@pytest.fixture
def examples(site, request):
    """heading -> the blocks of a section that procedures.txt gives to this test."""
    listed = procedures.tests()[f"{request.node.path.name}::{request.node.name}"]
    return {heading: site.localize("".join(blocks(page, heading))) for page, heading in listed}


def test_files_and_administration(site, examples):
    first = site.nodes[0]
    first.run("""gfsctl token create --role chunkserver >token.txt
        gfsctl mkdir /home /archive; echo old | gfsctl put - /archive/f
        echo long-secret | gfsctl s3 key add ann --access-key backup-job --secret-key-file -""")
    try:
        output = {heading: first.run("set -xo pipefail\n" + script)
                  for heading, script in examples.items()}
    finally:
        first.attempt("umount -l gfs")
    assert (first.folder / "copy.mkv").read_text() == "a film"
    assert output["Shared logs"].endswith("1\n2\n3\n")
    assert "must_survive" in output["What a file survives"]
    assert "node4" in first.run("gfsctl ca ls")


def test_users_and_security(site, examples):
    first, carol = site.nodes[0], site.add()
    add, login = blocks("guide/security.md", "Users and security")
    site.token = re.search(r"gfs1-\S+", site.type(add))[0]
    assert re.search("carol +carol .*os-release", site.type(login, carol))
    del examples["Users and security"]
    first.run("".join(examples.values()))
    assert carol.attempt("gfsctl --timeout 2 ls /").returncode == 1
    site.check(gateways=1)


def test_s3(site, examples):
    first = site.nodes[0]
    first.run("""echo a-long-secret >app.secret; gfsctl token create app; gfsctl s3 key add bob
        echo '{"Statement": {"Effect": "Allow", "Action": "s3:*", "Resource": "*"}}' \
            >policy.json""")
    newest = ("$(aws s3api list-object-versions --bucket photos --prefix cat.jpg "
              "--query 'Versions[0].VersionId' --output text)")
    examples["Versions"] = examples["Versions"].replace(" ID", " " + newest)
    output = {}
    for heading, script in examples.items():
        admin = "--admin" if heading == "Managing keys through the gateway" else ""
        output[heading] = first.run(f"{AWS}export $(gfsctl s3 key add ann {admin})\n{script}")
    assert "/photos/2026/cat.jpg?X-Amz-" in output["Sharing"]
    assert "SessionToken" in output["Temporary credentials"]
    assert (first.folder / "old-cat.jpg").read_text() == "a cat"


def test_moving_from_another_store(site):
    """A second cluster stands for MinIO."""
    page, first, old = "reference/from-minio.md", site.nodes[0], site.add()
    old.begin(f"gfsctl init --masters 1 --s3 {old.ip}:9000 a b c").banner()
    text = sections(page)["Moving from MinIO"].replace("minio.example.com", old.ip)
    add_key, *steps = procedures.commands_in(text)
    for node in (old, first):
        node.run("gfsctl token create app; echo SECRET_KEY >app.secret\n" + add_key)
    config = first.folder / ".config/rclone/rclone.conf"
    config.parent.mkdir(parents=True)
    config.write_text(re.sub("(?m)^ +", "", procedures.FENCE.search(text)[2]))
    env = AWS.splitlines()[0] + " AWS_ACCESS_KEY_ID=ACCESS_KEY AWS_SECRET_ACCESS_KEY=SECRET_KEY\n"
    policy = {"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
                            "Resource": "arn:aws:s3:::photos/*"}}
    rules = {"Rules": [{"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 9}}]}
    first.run(f"""{env}rclone copy cat.jpg minio:photos
        old="aws --endpoint-url http://{old.ip}:9000 s3api"
        $old put-bucket-policy --bucket photos --policy '{json.dumps(policy)}'
        $old put-bucket-lifecycle-configuration --bucket photos \
            --lifecycle-configuration '{json.dumps(rules)}'""")
    first.run(env + "".join(steps))
    assert first.run("curl -fsS http://127.0.0.1:7490/photos/cat.jpg") == "a cat"


def test_monitoring_and_work_on_a_disk(site):
    first, second, third = site.nodes
    monitoring = sections("guide/running.md")["Monitoring"]
    site.type("gfsctl join --install " + re.search("`(--http .*?)`", monitoring)[1])
    for port in re.findall(r'"node1:(\d+)"', monitoring):
        assert "gfs_" in third.run(f"curl -fsS http://{first.ip}:{port}/metrics")

    [convert] = blocks(CHUNKSERVERS, "Converting a data directory")
    site.wait_until_healthy()
    site.type(convert.replace("--convert", "--data-key state/data.key --convert"), second)
    site.wait_until_healthy()
    assert "segment" in first.run(f"gfsctl servers | grep {second.ip}")

    third.stop()
    store = third.folder / "srv/disk1/chunkserver/store"
    for database in store.glob("data-*"):
        shutil.rmtree(database)
    assert "is missing" in third.attempt("timeout 60 gfsctl join --state state").stderr
    accept = span(CHUNKSERVERS, "A missing data database", "touch")
    site.type(accept.replace("DIR", str(store.parent)) + "\ngfsctl join --install", third)
    site.wait_until_healthy()

    first.run("gfsctl mkdir /salaries; " + span(ENCRYPTION, "Requiring encryption", "policy set"))
    assert "encrypted" in first.run("date | gfsctl put - /salaries/a; gfsctl policy get /salaries")

    for change in ('sed -i "1i $(openssl rand -hex 32)"', "sed -i 2d"):
        site.type(f"{change} /etc/gfs/data.key\ngfsctl join --install", third)
    site.check(gateways=1)


def test_a_master_is_stolen(site):
    first, second, _ = site.nodes
    token = first.run("gfsctl token create eve --groups admin --uses 2").strip()
    first.run(f"gfsctl login {token} --to eve.cred")
    old_key = first.run("gfsctl s3 key add ann")
    first.run(f"{AWS}export $(echo '{old_key}'); aws s3 mb s3://photos")
    first.kill()
    replace_ca, replace_keys = blocks(CA, "A stolen master")
    assert "eve" in site.type(replace_ca)
    revoke_token, revoke_name, invite, list_keys = spans(CA, "A stolen master")
    assert "ann" in second.run(list_keys)
    new_key = second.run(replace_keys)
    for row in json.loads(second.run("gfsctl --json token ls")):
        second.run(revoke_token.replace("ID", row["id"]))
    second.run(revoke_name.replace("NAME", "eve"))
    for stolen in ("eve.cred", MASTER_FILE, "state/credentials/admin/credential"):
        refused(first, f"--timeout 2 --master {second.ip}:7400 --credential {stolen} ca ls")
        refused(first, f"--timeout 2 --master {second.ip}:7400 ca renew {stolen}")
    for old in (token, site.token):
        refused(first, f"--timeout 2 --master {second.ip}:7400 login {old} --to new.cred")

    first.wipe()
    site.token = second.run(invite).strip()
    site.type("gfsctl join --install --s3 127.0.0.1:7490 TOKEN /srv/disk1")
    site.wait_until_healthy()
    assert first.run("gfsctl cat /file") == "kept\n"
    old, new = (first.attempt(f"{AWS}export $(echo '{key}' | grep AWS_); aws s3 ls")
                for key in (old_key, new_key))
    assert "InvalidAccessKeyId" in old.stderr and "photos" in new.stdout


def test_old_masters_have_served_beside_a_recovered_cluster(site):
    first, second, third = site.nodes
    recover, join = blocks(DISASTERS, "A majority of the masters is lost")
    site.wait_for_copies()
    third.host.stand_still()
    site.follow(recover)
    third.run("gfsctl mkdir /recovered")
    first.run("echo lost | gfsctl put - /beside")
    third.host.heal()
    wait_until(lambda: "the metadata is outdated" in third.attempt("gfsctl status").stdout,
               "the recovered cluster is read-only", 60)
    accept = span(DISASTERS, "Afterwards", "accept")
    assert accept == span(RECOVERY, "Chunkservers that connect late", "accept")
    third.run(accept)
    site.follow(join)
    site.check(gateways=1)
    assert first.run("gfsctl ls /").split() == ["buckets", "file", "recovered"]

    def orphans():
        return json.loads(first.run("gfsctl --json orphans"))["kept"]
    wait_until(orphans, "the chunk of the fork is kept", 60)
    first.run(span(RECOVERY, "Many unknown chunks", "give-up"))
    wait_until(lambda: not orphans(), "it is given up", 60)


def test_a_site_is_restored_without_an_archive(site):
    first, section = site.nodes[0], ("reference/backup.md", "Restoring a site without an archive")
    first.run("""gfsctl mkdir /films; gfsctl put movie.mkv /films; gfsctl chown -R ann:films /films
        gfsctl setgoal 2 /films/movie.mkv""")
    describe = "gfsctl ls -l /films; gfsctl cat /films/movie.mkv"
    before = first.run(describe)
    site.follow(blocks(DISASTERS, "Losing most or all masters")[0])
    site.type(blocks(*section)[0] + blocks("reference/backup.md", "Backing up the metadata")[0])
    for node in site.nodes:
        node.kill()
    for node in site.nodes:
        node.run("""mv state lost; mkdir state
            cp -p lost/{data.key,master.conf,chunkserver.conf} state; rm -r lost /srv/disk1""")
    keys = [(node.folder / "state/data.key").read_text() for node in site.nodes]
    (first.folder / "state/data.key").write_text("".join(keys))
    recover, join = blocks(DISASTERS, "Restoring a metadata backup")
    site.follow(recover)
    assert "If the disk was replaced, run gfsctl join --replace" in first.errors()

    def run(part, **words):
        command = site.localize(span(*section, part))
        return first.attempt(re.sub(r"\b[A-Z]{2,}\b", lambda word: words[word[0]], command))
    wait_until(lambda: " 2 lost" in run("df").stdout, "the chunks are lost", 60)
    old = [row["id"] for row in json.loads(first.run("gfsctl --json servers"))
           if row["state"] == "down"]
    assert [run("forget", ID=server).returncode for server in old] == [0] * 3
    site.type(span(*section, "mkdir") + "\n" + span(*section, "join"))
    site.follow(join)
    assert run("mirror").returncode == 0
    damaged = run("fsck").stdout
    assert "/file" in damaged and "/films" not in damaged
    first.run("gfsctl rm /file")
    assert run("purge").returncode == 0
    wait_until(lambda: " 0 lost" in run("df").stdout, "no chunk is lost", 60)
    site.wait_until_healthy()
    assert first.run(describe) == before
