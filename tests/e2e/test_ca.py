"""Tokens, login and revocation, with the CA in the masters."""

import concurrent.futures
import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys

import pytest

import wire
from authority import Authority
from daemon import BIN, ROOT
from enrolled import EnrolledCluster, certificate, gfsctl
from masters import in_use, new_addr
from test_serve import OWN_NETWORK
from waiting import SLOW, wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

CA_CHAIN, CA_ENROL, CA_RENEW, CA_TOKEN_CREATE, CA_NAMES = 400, 401, 402, 407, 410


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    yield from in_use(EnrolledCluster(str(tmp_path_factory.mktemp("site"))))


def assert_refused(result, words, code=1):
    assert result.code == code and words in result.err and result.err.count("\n") == 1, result


def row_of(site, made):
    return next(row for row in site.json("token", "ls") if row["id"] == made["id"])


def test_a_login_is_all_that_a_user_needs(site, tmp_path, monkeypatch):
    token = site.token("ann", "--groups", "editors")
    assert re.fullmatch(r"[\w-]+", token)
    assert "user ann" in gfsctl(tmp_path, "login", "-", stdin=f"\ufeff {token}\r\n".encode()).text
    assert os.listdir(tmp_path / ".gfs") == ["credential"]
    assert "MASTERS KEY" not in (tmp_path / ".gfs/credential").read_text()
    site.ok("mkdir", "/ann")
    site.ok("chown", "ann:editors", "/ann")
    assert gfsctl(tmp_path, "put", "-", "/ann/f", stdin=b"data").code == 0
    assert re.search(r"ann +editors", gfsctl(tmp_path, "ls", "-ld", "/ann").text)
    assert_refused(gfsctl(tmp_path, "token", "create", "eve"), "group admin")
    monkeypatch.delenv("GFS_MASTER", raising=False)
    with gfs.connect(credential=str(tmp_path / ".gfs/credential")) as fs:
        assert fs.stat("/ann/f").size_bytes == 4

    before = gfsctl(tmp_path, "--json", "whoami").json()
    assert gfsctl(tmp_path, "login", site.token("ann", "--groups", "")).code == 0
    after = gfsctl(tmp_path, "--json", "whoami").json()
    assert (after["uid"], after["gids"]) == (before["uid"], before["gids"][:1])
    assert "credential.ann" in gfsctl(tmp_path, "login", site.token("bob")).err
    assert "ann" in site.ok("--credential", tmp_path / ".gfs/credential.ann", "whoami").text


def test_a_further_token_keeps_the_groups_until_a_revocation(site):
    def identity(*options):
        path = site.login(site.token("joe", *options), "joe")
        return site.ok("--credential", path, "whoami").text
    unused = site.token("joe", "--groups", "films,sound")
    first = identity()
    site.ok("token", "revoke", unused)
    assert "films,sound" in first and identity() == first
    assert "films" not in identity("--groups", "admin")
    assert_refused(site.ctl("token", "create", "joe"), "give --groups")
    site.ok("ca", "revoke", "joe")
    assert identity().endswith("groups=\n")


def test_the_users_of_s3_keys_keep_their_uids(site):
    def uid_of(name, *options):
        path = site.login(site.token(name, *options), name + ".cred")
        return site.json("--credential", path, "whoami")["uid"]

    def add_unnamed(name, uid):  # as a gateway or an earlier release does
        site.ok("--credential", old_admin, "s3", "key", "add", name, "--uid", uid)

    old_admin = site.authority.user("old", "--groups", "admin", "--uid", "3000")
    first = uid_of("first")
    site.ok("s3", "key", "add", "removed", "--uid", first + 1)
    site.ok("s3", "key", "rm", "removed")
    site.ok("s3", "key", "add", "alias", "--uid", first, "--read-only")
    add_unnamed("app", first + 2)
    add_unnamed("twice", 2001)
    add_unnamed("twice", 2002)
    site.ok("mkdir", "/app")
    site.ok("chown", "app", "/app")
    assert site.json("stat", "/app")["uid"] == first + 2
    assert [uid_of("newbie"), uid_of("app")] == [first + 3, first + 2]
    for name in "alias", "twice":
        assert_refused(site.ctl("token", "create", name), "choose one with --uid")
    assert uid_of("alias", "--uid", "2003") == 2003
    assert first not in site.json("--credential", site.path("alias.cred"), "whoami")["gids"]
    for name in "alias", "app", "twice":
        site.ok("s3", "key", "rm", name)


def test_the_ids_of_a_key_that_a_gateway_made_stay_taken(site, make_site):
    def ids_of(name):
        me = site.json("--credential", site.login(site.token(name), name + ".cred"), "whoami")
        return [me["uid"], *me["gids"]]

    first = ids_of("before")[0]
    s3 = make_site(site, "--credential", site.authority.issue(
        "gateway", "s3", "--caller-uids", "1000-199999", "--directory", "/buckets"))
    admin = s3.add_key("before", "--admin")
    iam = s3.add_gateway().client(admin, service="iam")
    ids = {}
    iam.meta.events.register("before-call", lambda params, **_: params["body"].update(ids))
    ids.update(Uid=first + 1, Gids=first + 2)
    deleted = iam.create_access_key(UserName="deleted")["AccessKey"]["AccessKeyId"]
    ids.clear()
    iam.delete_access_key(AccessKeyId=deleted)
    ids.update(Uid=first + 3)
    iam.create_access_key(UserName="revoked")
    site.ok("ca", "revoke", "revoked")
    assert min(ids_of("after")) == first + 4
    site.ok("s3", "key", "rm", "before")


def test_a_login_loses_no_other_credential(site, tmp_path):
    admin = site.login(site.token("admin@node9", "--groups", "admin"), "node9.cred")
    link = tmp_path / ".gfs/credential"
    link.parent.mkdir()
    link.symlink_to(admin)
    assert_refused(gfsctl(tmp_path, "login", site.token("kim")), "this machine's administrator")
    assert "admin@node9" in gfsctl(tmp_path, "whoami").text
    link.unlink()
    for name in "kim", "lee", "kim", "lee":
        assert gfsctl(tmp_path, "login", site.token(name)).code == 0
    assert len({certificate(path)["serialNumber"] for path in link.parent.iterdir()}) == 4


def test_logins_at_once_share_a_home(site, tmp_path):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        token = site.token("max")
        results = list(pool.map(lambda _: gfsctl(tmp_path, "login", token), range(8)))
    assert [(result.code, result.err) for result in results] == [(0, "")] * 8
    assert os.listdir(tmp_path / ".gfs") == ["credential"]


def test_failures_name_the_next_step(site, tmp_path):
    token = site.token("ned", "--masters", new_addr())
    assert_refused(gfsctl(tmp_path, "--timeout", "300ms", "login", token), "--master")
    path = site.login(site.token("ned"), "ned.cred")
    site.ok("s3", "key", "add", "ned")
    site.ok("s3", "key", "add", "nell", "--uid", "1234")
    assert not site.ok("ca", "revoke", "ned").err
    assert [key["user"] for key in site.json("s3", "key", "ls")] == ["nell"]
    assert_refused(site.ctl("ca", "renew", path), path)


def test_revoking_a_name_without_a_valid_credential_removes_its_keys(site):
    for _ in range(2):
        site.ok("s3", "key", "add", "carl", "--uid", "2010", "--gids", "2010")
        assert not site.ok("ca", "revoke", "carl").err
        assert "carl" not in site.ok("s3", "key", "ls").text
    assert_refused(site.ctl("ca", "revoke", "carl"), "no valid credential")
    path = site.login(site.token("carl"), "carl.cred")
    assert "carl" in site.ok("--credential", path, "whoami").text


def test_a_restore_names_its_keys_and_skips_those_of_revoked_users(site, tmp_path):
    site.ok("mkdir", "/keyed")
    site.login(site.token("eve"), "eve.cred")
    ids = {name: site.json("s3", "key", "add", name, "--uid", "2011", "--directory",
                           "/keyed")["access_key"] for name in ("eve", "fay", "gus")}
    (tmp_path / "pass").write_text("correct horse\n")
    mirror = "mirror", "--archive", "--force", "--passphrase-file", tmp_path / "pass"
    site.ok(*mirror, "gfs:/keyed", tmp_path / "archive")
    site.ok("ca", "revoke", "eve")
    site.ok("ca", "revoke", "fay")
    site.ok("s3", "key", "rm", "gus")
    for options, verb, users in (["--dry-run"], "would be", []), ([], "was", ["gus"]):
        err = site.ok(*mirror, *options, tmp_path / "archive", "gfs:/keyed").err
        assert f"{ids['gus']} of gus {verb} added" in err
        assert "eve was revoked" in err and "fay was revoked" in err
        assert [key["user"] for key in site.json("s3", "key", "ls") if key["user"] in ids] == users
    site.ok("s3", "key", "rm", "gus")


@pytest.mark.root
def test_a_new_machine_is_told_to_log_in(tmp_path):
    for command in "ls", "status":
        argv = [*OWN_NETWORK, os.path.join(BIN, "gfsctl"), "--timeout", "500ms", command]
        done = subprocess.run(argv, env={"HOME": str(tmp_path), "PATH": os.environ["PATH"]},
                              capture_output=True, text=True)
        assert done.returncode == 1 and "gfsctl login" in done.stdout + done.stderr


def test_users_created_at_once_get_different_ids(site):
    def uid_of(name):
        return site.json("--credential", site.login(site.token(name), name), "whoami")["uid"]
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert len(set(pool.map(uid_of, ["u1", "u2", "u3", "u4"]))) == 4


def test_a_bad_token_gets_one_line_and_leaves_nothing(site, tmp_path):
    expired = site.json("token", "create", "cat", "--for", "1s")
    used, revoked = site.token("cat"), site.token("cat")
    site.login(used, "cat.cred")
    site.ok("token", "revoke", revoked)
    wait_until(lambda: row_of(site, expired)["state"] == "expired", "it expires")
    for token, words, code in [(used, "used up", 1), (revoked, "was revoked", 1),
                               (expired["token"], "expired at", 1), (used[:-3], "incomplete", 2),
                               ("secret", "not a token", 2),
                               (site.token("--role", "gateway"), "gfsctl join", 2)]:
        assert_refused(gfsctl(tmp_path, "login", token), words, code)
    assert os.listdir(tmp_path / ".gfs") == []


def test_a_repeated_login_uses_nothing_up(site, tmp_path):
    made = site.json("token", "create", "--role", "chunkserver")
    login = ["login", made["token"], "--to", tmp_path / "c", "--name", "again"]
    assert_refused(gfsctl(tmp_path, "--master", new_addr(), "--timeout", "1", *login),
                   "cannot connect")
    shutil.copy(tmp_path / "c.pending", tmp_path / "saved")
    site.ok(*login)
    serial = certificate(tmp_path / "c")["serialNumber"]
    os.unlink(tmp_path / "c")  # as if it had died before the reply
    os.rename(tmp_path / "saved", tmp_path / "c.pending")
    site.ok(*login)
    site.ok(*login)
    assert certificate(tmp_path / "c")["serialNumber"] == serial
    assert row_of(site, made)["uses"] == 1 and os.listdir(tmp_path) == ["c"]


def test_a_token_is_limited_to_its_role_and_to_free_names(site, tmp_path):
    login = ["login", site.token("--role", "chunkserver", "--uses", "2"), "--to"]
    for role in "master", "gateway", "user":
        assert_refused(site.ctl(*login, tmp_path / "a", "--role", role), "is for a chunkserver")
    assert_refused(site.ctl(*login, tmp_path / "a", "--name", "a b"), "invalid name")
    site.ok(*login, tmp_path / "a", "--name", "node7")
    assert_refused(site.ctl(*login, tmp_path / "b", "--name", "node7"),
                   "gfsctl ca revoke host:node7")
    site.ok("ca", "revoke", "node7")
    site.ok(*login, tmp_path / "b", "--name", "node7")
    assert_refused(site.ctl(*login, tmp_path / "a"), "was revoked")

    token = site.token("--role", "gateway", "--caller-uids", "1000-2000", "--directory", "/home")
    path = site.login(token, "gateway.cred", "--caller-uids", "1-9999", "--directory", "/",
                      "--no-root-squash")
    subject = str(certificate(path)["subject"])
    assert "caller-uids:1000-2000" in subject and "/home" in subject
    assert "caller-root" not in subject


def test_clusters_are_not_confused(site, tmp_path):
    second = EnrolledCluster(str(tmp_path / "other"), servers=0)
    with contextlib.contextmanager(in_use)(second) as other:
        token, before = site.token("dan"), pathlib.Path(other.admin).read_bytes()
        assert_refused(other.ctl("login", token, "--to", tmp_path / "c"),
                       "token is for another cluster")
        assert_refused(site.ctl("login", token, "--to", other.admin),
                       "credential of another cluster")
        assert pathlib.Path(other.admin).read_bytes() == before
        assert_refused(site.ctl("ca", "import", other.authority.path), "not the CA of this cluster")
        # A master that relays the right chain, but has a certificate of another CA.
        site.master.daemons[0].kill()
        own = site.masters[0].credential
        site.masters[0].credential = other.authority.issue("master")
        try:
            site.masters[0].start()
            assert_refused(gfsctl(tmp_path, "login", token), "not issued by this cluster's CA")
        finally:
            site.masters[0].credential = own
            site.masters[0].restart()
    assert gfsctl(tmp_path, "login", token).code == 0
    site.wait_servers_up(1)


def test_a_guest_can_only_ask_for_a_credential(site, tmp_path):
    stranger = Authority(str(tmp_path / "ca")).user("eve", "--groups", "admin")

    def ask(daemon, kind, message=b"", role=wire.ROLE_CLIENT):
        hello = wire.field(1, 1) + wire.field(2, 1) + wire.field(5, role) + wire.field(120, 1)
        with wire.connect(daemon.port, role, stranger, daemon.addr.split(":")[0]) as sock:
            sock.sendall(wire.frame(wire.HELLO, hello))
            if wire.read_frame(sock)[1] & wire.FLAG_ERROR:
                return "no hello"
            sock.sendall(wire.frame(kind, message))
            reply = wire.read_frame(sock)
            return reply and ("error" if reply[1] & wire.FLAG_ERROR else wire.fields(reply[2]))

    master = site.masters[0]
    assert list(wire.fields(ask(master, CA_CHAIN)[1])) == [1]  # the certificate alone
    for kind in wire.LOOKUP, CA_NAMES, CA_TOKEN_CREATE, 499:
        assert ask(master, kind) is None
    assert ask(master, wire.REGISTER, role=wire.ROLE_CHUNKSERVER) == "no hello"
    assert ask(site.servers[0], wire.PING) == "no hello"
    public = subprocess.check_output(["openssl", "x509", "-outform", "der",
                                      "-in", master.credential])
    for proof in b"", wire.field(1, public), wire.field(1, public) + wire.field(2, bytes(70)):
        assert ask(master, CA_RENEW, wire.field(1, proof)) == "error"
        assert ask(master, CA_ENROL, wire.field(2, proof)) == "error"
    assert ask(master, CA_RENEW) == ask(master, CA_ENROL) == "error"


def test_a_revocation_reaches_all_servers(site):
    path, spare = site.login(site.token("fay"), "fay.cred"), site.token("fay")

    def is_refused(daemon):
        with wire.connect(daemon.port, credential=path, host=daemon.addr.split(":")[0]) as sock:
            sock.sendall(wire.hello())
            return b"was revoked" in wire.read_frame(sock)[2]

    assert not any(map(is_refused, site.daemons()))
    assert site.ok("ca", "revoke", "fay").err == ""
    wait_until(lambda: all(map(is_refused, site.daemons())), "all refuse her")
    assert_refused(site.ctl("--credential", path, "ls", "/"), "was revoked")
    assert_refused(site.ctl("ca", "renew", path), "was revoked")
    assert_refused(site.ctl("login", spare, "--to", site.path("fay2")), "token was revoked")
    assert_refused(site.ctl("ca", "revoke", "master0"), "leading master")
    assert_refused(site.ctl("ca", "revoke", "nobody"), "no valid credential")


def test_manual_and_read_only_files_are_left_alone(site, tmp_path):
    manual = site.authority.user("gil", "--uid", "4321")
    with open(os.path.join(site.authority.path, "names"), "a") as names:
        names.writelines(f"group g{number} {5000 + number}\n" for number in range(600))
    fixed = site.login(site.token("hal"), "hal.cred")
    os.chmod(fixed, 0o400)
    site.ok("ca", "import", site.authority.path)
    for path, words in (manual, "issued by hand"), (fixed, "read-only"):
        before = pathlib.Path(path).read_bytes()
        site.ok("--credential", path, "ls", "/")
        assert_refused(site.ctl("ca", "renew", path), words)
        assert pathlib.Path(path).read_bytes() == before
    site.ok("mkdir", "/gil")
    site.ok("chown", "gil:g599", "/gil")
    assert [site.json("stat", "/gil")[key] for key in ("uid", "gid")] == [4321, 5599]


def test_renewal_keeps_links_and_owners(site, tmp_path):
    path = site.login(site.token("ida"), "ida.cred")
    os.chown(path, os.geteuid() or 4000, -1)
    os.symlink(path, tmp_path / "link")
    before = os.stat(path)
    site.ok("ca", "renew", tmp_path / "link")
    after = os.stat(path)
    assert after.st_ino != before.st_ino and os.path.islink(tmp_path / "link")
    assert (after.st_uid, after.st_mode) == (before.st_uid, before.st_mode)


def test_the_metadata_has_no_key_in_clear(site):
    key = subprocess.check_output(["openssl", "ec", "-outform", "der", "-in",
                                   os.path.join(site.authority.path, "authority.pem")])[7:39]
    stored = b"".join(path.read_bytes() for path in pathlib.Path(site.masters[0].data).rglob("*")
                      if path.is_file())
    assert b"boss" in stored and key not in stored


def test_the_guide(site, tmp_path):
    """All but the rotation, which test_ca_renewal.py runs."""
    text = pathlib.Path(ROOT, "docs/guide/security.md").read_text()
    text = text.replace("gfsctl ca rotate\n", "")
    env = {name: value for name, value in os.environ.items() if not name.startswith("GFS_")}
    env.update(HOME=str(tmp_path), PATH=BIN + ":" + env["PATH"])
    output = ""
    for block in re.findall(r"```sh\n(.*?)```", text, re.S):
        script = re.sub("TOKEN", lambda _: re.findall(r"^gfs1-\S+", output, re.M)[-1], block)
        admin = {} if block.startswith("# on ") else {"GFS_CREDENTIAL": site.admin}
        output += subprocess.check_output(["sh", "-exc", script], env={**env, **admin},
                                          cwd=tmp_path, text=True, timeout=60 * SLOW)
    assert re.search(r"carol +carol .*os-release", output)
    assert_refused(site.ctl("--credential", tmp_path / ".gfs/credential", "ls", "/"), "disabled")
    site.ok("ca", "revoke", "carol")
    assert re.search(r"^carol .* revoked", site.ok("ca", "ls").text, re.M)


@pytest.fixture
def quiet_site(folder):
    """Its chunkserver asks for further masters only every five minutes."""
    yield from in_use(EnrolledCluster(folder, master_options=["--heartbeat-ms", "60000"]))


def test_running_programs_find_new_masters_in_their_credentials(quiet_site):
    site, first = quiet_site, quiet_site.masters[0]
    site.put_bytes(b"data", "/f")
    token = site.token("--role", "master", "--uses", "2")
    with gfs.connect(first.addr, credential=site.admin) as idle:
        for name in "second", "third":
            master = site.new_master(new_addr(), ["--join", first.addr])
            master.credential = site.login(token, name + ".cred", "--name", name)
            master.start()
            site.ok("--timeout", "60", "masters", "add", master.addr)
        for path in site.disks, site.admin:
            wait_until(lambda: site.ok("ca", "renew", path) and
                       gfs.client.default_master(path).count(",") == 2, "the file lists all")
        first.kill()
        assert idle.read("/f") == b"data"
