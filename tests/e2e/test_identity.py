"""Taking access away works on every path, giving it back revives nothing, and reports agree."""

import contextlib
import os
import subprocess
import sys
import time

import pytest

from company import Provider, becomes, code_of, running_company, unique, web_identity
from daemon import BIN, ROOT
from mounts import Mount
from waiting import wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402


@pytest.fixture(scope="module")
def site():
    with running_company(3) as made:
        yield made


def configure(site, provider, *options):
    site.ok("oidc", "add", provider.name, provider.url, "--client-id", "gfs", "--uid-claim", "uid",
            "--admin-group", provider.admins, "--required-group", provider.staff, *options)


@pytest.fixture
def provider(site):
    with Provider() as made:
        made.name, made.admins, made.staff = unique("corp"), unique("ops"), unique("staff")
        configure(site, made)
        site.ok("group", "add", made.admins)
        site.ok("group", "add", made.staff)
        yield made
        site.ctl("oidc", "rm", made.name)


class Person:
    def __init__(self, site, provider, *groups):
        self.site, self.provider, self.groups = site, provider, [provider.staff, *groups]
        self.uid = 100000 + int(unique(""))
        self.name = f"person{self.uid}"
        self.first = self.token(age_s=20)
        self.s3 = site.sign_in(self.first)
        assert site.log_in(self.first, self.name).code == 0

    def token(self, age_s=0, **claims):
        return self.provider.token(self.name, **{
            "uid": self.uid, "groups": self.groups, "iat": int(time.time()) - age_s, **claims})


def readers(site, path):
    return {one["user"]: (one["files"], one["s3"])
            for one in site.json("readers", "--bin", BIN, path)}


def take_away(site, provider, person, how):
    """Returns a function that gives the access back."""
    if how == "exclusion":
        assert site.log_in(person.token(age_s=10, groups=[]), unique("refused")).code == 1
        return lambda: None
    if how == "leave":
        site.ok("group", "leave", provider.staff, person.name)
        return lambda: site.ok("group", "join", provider.staff, person.name)
    if how == "provider":
        site.ok("oidc", "rm", provider.name)
        return lambda: configure(site, provider)
    site.ok(*how.split(), person.name)
    return lambda: site.ok("user", "enable", person.name)


WAYS = ["user disable", "ca revoke", "exclusion", "leave", "provider"]


@pytest.mark.parametrize("how", WAYS)
def test_a_new_sign_in_revives_no_earlier_one(site, provider, how):
    person, fresh = Person(site, provider), unique("fresh")
    take_away(site, provider, person, how)()
    assert site.log_in(person.token(), fresh).code == site.run_as(fresh, "ls", "/").code == 0
    for options in [], ["--shadow"]:
        assert "sign-in was ended" in site.run_as(person.name, "ls", *options, "/").err
    becomes("InvalidAccessKeyId", person.s3.list_buckets)
    site.sign_in(person.token()).list_buckets()
    if how in WAYS[:2]:
        assert "before its user was disabled" in site.log_in(person.first, unique("again")).err


def test_a_person_who_becomes_local_keeps_no_login(site, provider):
    person, local = Person(site, provider), unique("local")
    site.ok("oidc", "rm", provider.name)
    site.ok("user", "add", person.name)
    site.login(site.token(person.name), local)
    assert [site.run_as(one, "ls", "/").code for one in (person.name, local)] == [1, 0]


def reads_on_mount(site, uid, path, gid=1000):
    argv = ["setpriv", f"--reuid={uid}", f"--regid={gid}", "--clear-groups", "cat", path[1:]]
    return subprocess.run(argv, cwd=site.files("/"), capture_output=True).stdout == b"data"


def private_file(site, owner, mode):
    path = unique("/file")
    site.put_bytes(b"data", path)
    site.ok("chown", owner, path)
    site.ok("chmod", mode, path)
    return path


@pytest.mark.fuse
@pytest.mark.parametrize("how", WAYS)
def test_a_shared_mount_refuses_those_whom_readers_leaves_out(site, provider, how):
    person = Person(site, provider)
    before, after = (private_file(site, person.name, "600") for _ in range(2))
    assert reads_on_mount(site, person.uid, before) and person.name in readers(site, before)
    take_away(site, provider, person, how)
    assert not reads_on_mount(site, person.uid, after) and person.name not in readers(site, after)


@pytest.mark.fuse
def test_a_shared_mount_follows_leave_and_needs_no_sign_in(site, provider):
    person, group = Person(site, provider), unique("team")
    site.token(unique("founder"), "--groups", group)
    gid, = (one["gid"] for one in site.json("group") if one["name"] == group)
    configure(site, provider, "--groups-claim", "other")  # which ends the sign-in
    for command, reads in ("leave", False), ("join", True):
        site.ok("group", command, group, person.name)
        path = private_file(site, f":{group}", "640")
        assert reads_on_mount(site, person.uid, path, gid) == reads


def test_leaving_the_admin_group_ends_administration(site, provider):
    person, at = Person(site, provider, provider.admins), {"Bucket": site.bucket(), "Key": "k"}
    keys = [web_identity(site.sts, person.token()),
            site.json("s3", "key", "add", person.name, "--admin")]
    for command, code in ("leave", "AccessDenied"), ("join", "OK"):
        site.ok("group", command, provider.admins, person.name)
        becomes(code, person.s3.get_object, **at)
        for key in keys:
            becomes(code, site.gateway.client(key, service="iam").list_access_keys)
    site.ok("group", "leave", provider.admins, person.name)
    assert "has left it" in site.fails("group", "rm", provider.admins).err


def test_a_disabled_user_gets_no_way_round(site):
    name, _ = site.user()
    site.ok("user", "disable", name)
    site.login(site.token(name, "--uid", unique("3000")), other := unique("other"))
    for _ in range(3):
        for options in [], ["--shadow"]:
            assert "disabled" in site.run_as(other, "ls", *options, "/").err
    assert "user enable" in site.ctl("token", "create", name, "--groups", "admin").err
    assert {one["state"] for one in site.json("ca", "ls") if one["name"] == name} == {"refused"}
    site.token(boss := unique("boss"), "--groups", "admin")
    assert "ca revoke" in site.fails("user", "disable", boss).err


def test_reports_count_every_valid_credential(site):
    finance, sales = unique("finance"), unique("sales")
    name, _ = site.user("--groups", f"{finance},admin")
    path = private_file(site, f":{finance}", "640")
    site.token(name, "--groups", sales)

    def reports():
        members = [[one["name"] for one in site.json("group", "ls", group)]
                   for group in (finance, "admin")]
        return [name in readers(site, path), site.json("access", path, name)[1]["allowed"],
                *(name in one for one in members)]

    assert reports() == [True] * 4
    site.ok("ca", "revoke", name)
    assert reports() == [False] * 4


def test_the_deny_of_a_group_reaches_an_older_key(site):
    (name, s3), group = site.user(), unique("contractors")
    at = {"Bucket": site.bucket(), "Key": "k"}
    site.ok("user", "attach", name, "readonly")
    site.token(name, "--groups", group)
    site.ok("group", "attach", group, site.add_policy(("Deny", "s3:*", "*")))
    assert code_of(s3.get_object, **at) == "AccessDenied"
    assert name not in readers(site, f"/buckets/{at['Bucket']}/k")
    site.ok("group", "leave", group, name)
    becomes("OK", s3.get_object, **at)


def test_a_restore_brings_no_removed_key_back_unless_forced(site, tmp_path):
    (tmp_path / "phrase").write_text("a long passphrase")
    mirror = "mirror", "--archive", "--passphrase-file", tmp_path / "phrase"
    name, s3 = site.user()
    site.ok(*mirror, "gfs:/buckets", tmp_path / "archive")
    site.ok("s3", "key", "rm", name)
    assert "removed here" in site.ok(*mirror, "--update", tmp_path / "archive", "gfs:/buckets").err
    assert name not in [one["user"] for one in site.json("s3", "key", "ls")]
    site.ok(*mirror, "--force", tmp_path / "archive", "gfs:/buckets")
    wait_until(lambda: code_of(s3.list_buckets) == "OK", "the key works")


def test_an_account_binds_each_uid_of_its_user(site):
    group, at = unique("hr"), {"Bucket": site.bucket(), "Key": "k"}
    name, s3 = site.user("--groups", group)
    path = private_file(site, f":{group}", "640")
    site.token(name, "--uid", unique("3000"), "--groups", unique("other"))
    assert name in site.fails("group", "rm", group).err
    site.ok("group", "leave", group, name)
    assert site.run_as(name, "cat", path).code == 1
    site.ok("user", "attach", name, "readonly")
    becomes("OK", s3.get_object, **at)
    site.ok("user", "attach", name, site.add_policy(("Deny", "s3:*", "*")))
    becomes("AccessDenied", s3.get_object, **at)


def test_too_many_policies_refuse_only_keys(site):
    name, _ = site.user()
    path = private_file(site, name, "600")
    for group in (unique("team") for _ in range(5)):
        site.ok("group", "add", group)
        site.ok("group", "join", group, name)
        site.ok("group", "attach", group,
                *(site.add_policy(("Allow", "s3:GetObject", "x/*")) for _ in range(13)))
    assert site.run_as(name, "cat", path).code == 0 and name in readers(site, path)


def administers(site, key):
    return code_of(site.gateway.client(key, service="iam").list_access_keys) == "OK"


def test_a_former_administrators_key_stays_powerless(site, provider):
    person = Person(site, provider, provider.admins)
    key = site.json("s3", "key", "add", person.name, "--admin")
    site.ok("oidc", "add", provider.name, provider.url, "--reset", "admin-group")
    site.sign_in(person.token())
    assert not administers(site, key)
    site.ok("oidc", "rm", provider.name)
    site.ok("user", "add", person.name)
    assert not administers(site, key)


def test_the_admin_group_stands_for_its_claim_alone(site, provider):
    claim = unique("claim")
    site.ok("group", "add", provider.admins, "--claim", claim)
    for group, is_admin in (claim, True), (provider.admins, False):
        key = web_identity(site.sts, Person(site, provider, group).token())
        assert administers(site, key) == is_admin
    assert "names the group" in site.fails("group", "rm", provider.admins).err


def test_the_sessions_of_a_persons_key_end_with_the_sign_in(site, provider):
    person = Person(site, provider)
    sts = site.gateway.client(site.json("s3", "key", "add", person.name), service="sts")
    got = sts.get_session_token()["Credentials"]
    s3 = site.gateway.client({"access_key": got["AccessKeyId"], "token": got["SessionToken"],
                              "secret_key": got["SecretAccessKey"]})
    s3.list_buckets()
    take_away(site, provider, person, "user disable")()
    site.sign_in(person.token())
    wait_until(lambda: code_of(s3.list_buckets) != "OK" and code_of(sts.get_session_token) == "OK",
               "only the key works again")


@pytest.mark.fuse
def test_a_new_required_group_applies_on_a_shared_mount(site, provider):
    site.ok("group", "add", few := unique("few"))
    people = Person(site, provider, few), Person(site, provider)
    site.ok("oidc", "add", provider.name, provider.url, "--required-group", few)
    assert [reads_on_mount(site, one.uid, private_file(site, one.name, "600"))
            for one in people] == [True, False]


def test_a_linked_user_keeps_uid_and_groups(site, provider):
    assert "--uid" in site.fails("user", "add", unique("new"), "--provider", provider.name).err
    name, _ = site.user("--groups", group := unique("films"))
    site.ok("user", "add", name, "--provider", provider.name)
    assert site.log_in(provider.token(name, groups=[provider.staff]), f"{name}.oidc").code == 0
    assert site.run_as(f"{name}.oidc", "cat", private_file(site, f":{group}", "640")).code == 0


@pytest.mark.parametrize("options", [[], ["--uid", "1700"]])
def test_no_claim_leads_into_a_users_private_group(site, provider, options):
    name, _ = site.user(*options)
    for option in ("--claim", name), ("--provider", provider.name):
        assert "private group" in site.fails("group", "add", name, *option).err
    for _ in range(2):
        site.ok("group", "add", name)
    other, path = Person(site, provider, name).name, private_file(site, f":{name}", "640")
    assert site.run_as(other, "cat", path).code == 1
    site.ok("group", "join", name, other)
    assert site.run_as(other, "cat", path).code == 0


def test_an_outsider_takes_no_prepared_account(site, provider):
    site.token(name := unique("dana"))
    site.ok("user", "add", name, "--provider", provider.name)
    assert site.log_in(provider.token(name, sub="outsider"), unique("outsider")).code == 1
    assert site.log_in(provider.token(name, groups=[provider.staff]), name).code == 0
    assert site.run_as(name, "whoami").text.startswith(f"{name} ")


@pytest.mark.parametrize("how", ["user disable", "exclusion", "leave", "provider"])
def test_an_open_file_takes_no_more_writes(site, provider, how):
    person = Person(site, provider)
    path = private_file(site, f":{provider.staff}", "660")

    def version():
        return site.json("stat", path)["chunks"][0]["version"]

    with gfs.connect(credential=site.path(person.name)) as fs:
        file = fs.open(path, "r+b", buffering=0)

        def keeps_lease(data):
            before = version()
            file.pwrite(data, 0)
            file.sync()
            site.sign_in(person.first)
            site.ok("user", "add", unique("harmless"))
            return version() == before

        wait_until(lambda: keeps_lease(b"good"), "harmless changes leave the lease alone")
        before = version()
        take_away(site, provider, person, how)
        wait_until(lambda: version() > before, "the lease has ended", 10)
        with contextlib.suppress(OSError), file:
            file.pwrite(b"late", 0)
    assert site.ok("cat", path).out == b"good"


def test_a_new_token_drops_no_deny_unasked(site):
    group = unique("contractors")
    bound, gone, free = (site.user("--groups", one)[0] for one in (group, group, unique("other")))
    site.ok("group", "attach", group, denial := site.add_policy(("Deny", "s3:*", "*")))
    site.ok("group", "leave", group, gone)
    site.token(bound)
    for name in bound, gone, free:
        site.ok("ca", "revoke", name)
    assert "give --groups" in site.fails("token", "create", bound).err
    assert site.json("user", "ls", bound)[0]["policies"] == [denial]
    for options in [gone], [free], [bound, "--groups", ""]:
        site.token(*options)
        assert site.json("user", "ls", options[0])[0]["groups"] == []


@pytest.fixture
def local_account(tmp_path):
    """The user lisa and the group locals, with the id 4321. The tests have their own mounts."""
    assert os.readlink("/proc/self/ns/mnt") != os.readlink(f"/proc/{os.getppid()}/ns/mnt")
    with contextlib.ExitStack() as stack:
        for name, line in ("passwd", "lisa:x:4321:4321::/:/bin/sh"), ("group", "locals:x:4321:"):
            with open(f"/etc/{name}") as original:
                (tmp_path / name).write_text(f"{original.read()}{line}\n")
            subprocess.run(["mount", "--bind", tmp_path / name, f"/etc/{name}"], check=True)
            stack.callback(subprocess.run, ["umount", "-l", f"/etc/{name}"], check=True)
        yield


@pytest.mark.root
def test_a_local_account_keeps_its_ids(site, local_account):
    path = private_file(site, ":locals", "640")
    site.ok("setfacl", "u:lisa:r", path)
    member, _ = site.user("--gids", f"{unique('3000')},4321")
    assert site.run_as(member, "cat", path).code == 0
    site.ok("user", "add", "lisa")
    site.ok("group", "add", "locals")
    site.ok("setfacl", "u:lisa", path)
    site.ok("group", "leave", "locals", member)
    assert site.json("user", "ls", "lisa")[0]["uid"] == 4321
    assert len(site.json("getfacl", path)[0]["entries"]) == 3
    assert site.run_as(member, "cat", path).code == 1


def test_a_hidden_system_account_is_shown_by_its_number(site):
    path = private_file(site, "daemon:daemon", "600")
    for kind in "user", "group":
        assert "warning" in site.ok(kind, "add", "daemon").err
    assert site.ok("getfacl", path).lines[1:3] == ["# owner: 1", "# group: 1"]


def test_a_person_does_not_get_the_files_of_a_system_account(site, provider):
    uid = unique("3000")
    site.sign_in(provider.token("bin", uid=uid, groups=[provider.staff]))
    path = private_file(site, "0", "600")
    for command in f"chown bin {path}", f"setfacl u:bin:r {path}", "s3 key add bin":
        assert uid in site.ctl(*command.split()).err
    assert "bin" not in readers(site, path)
    site.ok("chown", uid, path)
    assert "bin" in readers(site, path)


def test_a_grant_has_only_the_buckets_group_until_its_owner_leaves_it(site):
    team, other, bucket = unique("team"), unique("other"), unique("bucket")
    (owner, s3), (guest, guest_s3) = site.user("--groups", team), site.user()
    s3.create_bucket(Bucket=bucket)
    site.ok("group", "add", other)
    site.ok("group", "join", other, owner)
    site.ok("user", "attach", guest, "readonly")
    site.ok("chown", f":{team}", top := f"/buckets/{bucket}")
    site.ok("s3", "share", top)
    for group in team, other:
        site.ok("mv", private_file(site, f"0:{group}", "640"), f"{top}/{group}")
    for command, expected in ("join", [True, False]), ("leave", [False, False]):
        site.ok("group", command, team, owner)
        assert [code_of(guest_s3.get_object, Bucket=bucket, Key=key) == "OK"
                for key in (team, other)] == expected
        assert [guest in readers(site, f"{top}/{key}") for key in (team, other)] == expected


def test_a_former_uid_goes_to_no_new_user(site):
    site.token(name := unique("bob"), "--gids", "5000")
    former = site.json("user", "ls", name)[0]["uid"]
    site.token(name, "--uid", unique("3000"))
    site.token(other := unique("carl"))
    assert site.json("user", "ls", other)[0]["uid"] > former


def test_a_token_takes_no_persons_account_by_name(site, provider):
    person = Person(site, provider)
    for options in [], ["--groups", "admin"], ["--uid", unique("3000")]:
        assert f"--uid {person.uid}" in site.fails("token", "create", person.name, *options).err
    site.login(site.token(person.name, "--uid", person.uid), unique("first"))
    site.token(person.name)


def test_a_revoked_token_takes_back_only_what_it_gave(site):
    own, wrong, bound = unique("own"), unique("wrong"), unique("bound")
    (name, s3), at = site.user("--groups", own), {"Bucket": site.bucket(), "Key": "k"}
    token = site.token(name, "--groups", f"{own},{wrong},{bound}")
    site.ok("group", "attach", wrong, "readonly")
    site.ok("group", "attach", bound, denial := site.add_policy(("Deny", "s3:PutObject", "*")))
    site.ok("token", "revoke", token)
    assert code_of(s3.get_object, **at) == "AccessDenied"
    user, = site.json("user", "ls", name)
    assert (user["groups"], user["policies"]) == ([own, bound], [denial])


def test_the_name_of_a_key_changes_no_other_user(site):
    (name, _), app = site.user("--groups", group := unique("team")), unique("app")
    site.ok("s3", "key", "add", app, "--uid", site.json("user", "ls", name)[0]["uid"])
    for command in (f"user attach {app} readwrite", f"user disable {app}",
                    f"group leave {group} {app}"):
        assert f"act as {name}" in site.fails(*command.split()).err


def test_an_admin_key_does_not_prolong_its_power(site, provider):
    def create(key, **more):
        def extend(params, **_):
            params["body"].update(Admin="true", **more)

        iam = site.gateway.client(key, service="iam")
        iam.meta.events.register("before-call", extend)
        made = iam.create_access_key()["AccessKey"]
        return {"access_key": made["AccessKeyId"], "secret_key": made["SecretAccessKey"]}

    (name, _), person = site.user(), Person(site, provider, provider.admins)
    first = site.json("s3", "key", "add", name, "--admin", "--expires", "1h")
    second = create(first)
    assert [one.get("expires") for one in site.json("s3", "key", "ls")
            if one["access_key"] == second["access_key"]] == [first["expires"]]
    site.ok("user", "add", name)
    kept = create(web_identity(site.sts, person.token()),
                  Uid=site.json("user", "ls", name)[0]["uid"])
    site.ok("group", "leave", provider.admins, person.name)
    assert not administers(site, kept)


def test_a_group_that_redefines_the_admin_group_ends_its_sign_ins(site, provider):
    site.ok("group", "rm", provider.admins)
    key = web_identity(site.sts, Person(site, provider, provider.admins).token())
    site.ok("group", "add", provider.admins, "--claim", unique("real"))
    wait_until(lambda: not administers(site, key), "the sign-in has ended")


@pytest.mark.fuse
def test_a_mount_follows_the_login_after_an_ended_sign_in(site, provider, tmp_path):
    person = Person(site, provider)
    mount = Mount(",".join(one.addr for one in site.masters), str(tmp_path / "m"),
                  ["--credential", site.path(person.name)])
    try:
        argv = ["cat", mount.wait_mounted().path + private_file(site, person.name, "600")]
        take_away(site, provider, person, "user disable")()
        assert subprocess.run(argv, capture_output=True).returncode == 1
        assert site.log_in(person.token(), person.name).code == 0
        wait_until(lambda: subprocess.run(argv, capture_output=True).stdout == b"data", "it reads")
    finally:
        mount.finish()


@pytest.mark.fuse
def test_a_default_acl_leaves_setgid_alone(site):
    site.ok("mkdir", path := unique("/dir"))
    site.ok("chown", "1999:1600", path)
    site.ok("chmod", "2770", path)
    site.ok("setfacl", "d:u:1500:r", path)
    subprocess.run(["setpriv", "--reuid=1999", "--regid=1999", "--clear-groups", "setfacl", "-k",
                    path[1:]], cwd=site.files("/"), check=True)
    assert site.json("stat", path)["mode"] == "2770"


def test_commands_reach_every_member_and_lock_out_none(site, provider):
    site.ok("group", "add", group := unique("gone"))
    site.ok("group", "rm", group)
    site.login(site.token("admin", "--groups", group), "namesake")
    site.ok("group", "leave", group, "admin")
    site.ok("user", "disable", "admin")
    assert "disabled" in site.run_as("namesake", "ls", "/").err
    name, _ = site.user("--groups", ",".join(unique("g") for _ in range(31)))
    site.token(name, "--groups", "")
    assert "at most 32" in site.fails("group", "join", provider.staff, name).err
    person = Person(site, provider)
    site.sign_in(person.token(groups=f"{provider.staff} , {provider.admins}"))
    assert site.json("user", "ls", person.name)[0]["groups"] == [provider.staff, provider.admins]


def test_an_added_user_has_a_private_group(site):
    site.ok("user", "add", name := unique("eve"))
    found = site.json("stat", private_file(site, f"{name}:{name}", "600"))
    assert found["gid"] == found["uid"] == site.json("user", "ls", name)[0]["uid"]


def test_a_user_with_the_uid_of_root_reads_its_files(site):
    (name, _), path = site.user("--uid", "0", "--gids", "7"), private_file(site, "0", "600")
    assert site.run_as(name, "cat", path).code == 0 and readers(site, path)[name] == (True, False)


@pytest.mark.parametrize("action, codes", [
    ("*", "AccessDenied AccessDenied"), ("iam:Create*", "AccessDenied OK"), ("s3:*", "OK OK")])
def test_a_deny_binds_an_admin_key(site, action, codes):
    name, _ = site.user()
    site.ok("user", "attach", name, site.add_policy(("Deny", action, "*")))
    iam = site.gateway.client(site.json("s3", "key", "add", name, "--admin"), service="iam")
    assert [code_of(iam.create_access_key), code_of(iam.list_access_keys)] == codes.split()
