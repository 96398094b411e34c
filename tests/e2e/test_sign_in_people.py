"""Whose account and groups a token gets, and what people see when their sign-in ends."""

import concurrent.futures
import json
import time
from pathlib import Path

import pytest

from company import Signer, becomes, code_of, running_company, unique
from mounts import Mount
from test_sign_in import audit, identity
from waiting import SLOW, wait_until


@pytest.fixture(scope="module")
def site():
    with running_company() as made:
        yield made


def configure(site, signer, *options, action="add"):
    return site.ctl("oidc", action, signer.name, signer.url, "--client-id", "gfs",
                    "--keys-file", "-", *options, stdin=json.dumps(signer.keys()).encode())


@pytest.fixture
def add_provider(site):
    def add(*options):
        signer = Signer(f"https://{unique('login')}.invalid")
        signer.name = unique("corp")
        assert configure(site, signer, *options).code == 0
        return signer

    yield add
    for one in site.json("oidc"):
        site.ok("oidc", "rm", one["name"])


@pytest.fixture
def corp(add_provider):
    return add_provider()


def groups_of(site, token):
    return site.json("user", "ls", identity(site, token)[1])[0]["groups"]


def refusal(site, token):
    return site.log_in(token, unique("refused")).err


def test_a_name_is_the_tokens_own_or_has_a_suffix(site, corp):
    long = "x" * 52
    for label in "ann+lee@x.test", "ann lee@x.test", "-ann", "田中", "山田", long + "y" * 13:
        uid, name = identity(site, corp.token(label))
        assert name.endswith(f"-{uid}")
        assert f"({label})" in site.ok("user", "ls").text
        assert site.json("user", "ls", name)[0]["display_name"] == label
    for label in "ann_lee@x.test", "_ann", long, long + "y":
        assert identity(site, corp.token(label))[1] == label


def test_a_person_is_prepared_or_blocked_before_the_first_sign_in(site, corp, add_provider):
    at, other = {"Bucket": site.bucket(), "Key": "k"}, add_provider()
    site.ok("user", "add", "pia", "--provider", corp.name)
    site.ok("user", "attach", "pia", "readonly")
    uid = site.json("user", "ls", "pia")[0]["uid"]
    assert identity(site, other.token("pia"))[0] != uid
    assert identity(site, corp.token(None, sub="pia"))[0] != uid
    site.sign_in(corp.token("pia")).get_object(**at)
    site.ok("user", "add", "pia", "--provider", corp.name)
    assert identity(site, corp.token("renamed", sub="id-pia")) == (uid, "pia")
    assert identity(site, corp.token("pia", sub="successor"))[0] != uid

    for name, options in ("eve", ["--subject", "id-Eve+1"]), ("mal", ["--claim", "Mal+1"]):
        site.ok("user", "add", name, "--provider", corp.name, *options)
        site.ok("user", "disable", name)
        assert f"token of {name} " in refusal(site, corp.token(f"{name.title()}+1"))
    assert "disabled" in refusal(site, corp.token("renamed", sub="id-Mal+1"))
    site.sign_in(corp.token("Late+1"))
    assert "already" in site.fails("user", "add", "late", "--provider", corp.name,
                                   "--claim", "Late+1").err


def test_a_local_user_is_linked(site, corp):
    name, _ = site.user()
    uid = site.json("user", "ls", name)[0]["uid"]
    site.ok("user", "add", name, "--provider", corp.name, "--subject", "42")
    assert identity(site, corp.token(name))[0] != uid
    assert identity(site, corp.token("other", sub="42")) == (uid, name)
    for words, args in [("already", ["x", "--provider", corp.name, "--subject", "42"]),
                        ("administrator", ["boss", "--provider", corp.name]),
                        ("no provider", ["x", "--provider", "none"]),
                        ("empty", ["x", "--provider", corp.name, "--subject", ""]),
                        ("--provider", ["x", "--subject", "43"])]:
        assert words in site.ctl("user", "add", *args).err
    assert site.ctl("user", "ls", "x").code == 1


def test_a_provider_moves_with_its_people_and_groups(site, corp):
    site.ok("group", "add", "movers")
    old = corp.token("mia", groups=["movers"])
    known, first_url = identity(site, old), corp.url
    corp.url = "https://moved.invalid"
    assert "oidc move" in configure(site, corp).err
    assert configure(site, corp, action="move").code == 0
    new = corp.token("mia", groups=["movers"])
    site.fail_over()
    assert identity(site, new) == known and groups_of(site, new) == ["movers"]
    assert "issuer" in refusal(site, old)
    assert site.json("user", "ls", "mia")[0]["identity"] == f"{corp.url} id-mia"
    site.ok("oidc", "rm", corp.name)
    assert configure(site, corp).code == 0 and identity(site, new) == known
    corp.url = first_url
    assert configure(site, corp, action="move").code == 0
    assert identity(site, corp.token("mia")) == known


def test_a_group_belongs_to_one_provider(site, add_provider):
    site.ok("group", "add", "early")
    corp = add_provider()
    site.ok("group", "add", "staff")
    other = add_provider()
    assert "--provider" in site.fails("group", "add", "guests", "--claim", "staff").err
    site.ok("group", "add", "guests", "--claim", "staff", "--provider", other.name)
    site.ok("group", "add", "guests")
    site.ok("group", "add", "late")
    claimed = {"groups": ["early", "staff", "late"]}
    assert groups_of(site, corp.token("gil", **claimed)) == claimed["groups"]
    assert groups_of(site, other.token("guy", **claimed)) == ["guests"]
    owners = {one["name"]: (one["provider"], one["claim"]) for one in site.json("group")}
    assert (owners["late"], owners["guests"]) == ((corp.name, "late"), (other.name, "staff"))
    s3 = site.sign_in(corp.token("gil", **claimed))
    site.ok("group", "add", "late", "--provider", other.name)
    becomes("InvalidAccessKeyId", s3.list_buckets)
    assert groups_of(site, corp.token("gil", **claimed)) == ["early", "staff"]


def test_unknown_groups_are_not_no_groups(site, add_provider):
    corp = add_provider("--policy-claim", "roles")
    site.ok("group", "add", "temps")
    assert groups_of(site, corp.token("tia", groups=["temps"])) == ["temps"]
    for claims in ({"_claim_names": {"groups": "src1"}}, {"hasgroups": True},
                   {"groups": [{"name": "temps"}]}, {"_claim_names": {"roles": "src1"}}):
        assert "does not list its" in refusal(site, corp.token("tia", **claims))
    assert site.json("user", "ls", "tia")[0]["groups"] == ["temps"]


def test_settings_name_a_group_as_tokens_or_as_the_cluster_do(site, add_provider):
    corp = add_provider("--required-group", "crew", "--admin-group", "crew")
    site.ok("group", "add", "crew", "--claim", "5f0c1d52")
    site.sign_in(corp.token("cleo", groups=["5f0c1d52"]))
    assert site.json("user", "ls", "cleo")[0]["policies"] == ["readwrite"]
    assert "token of carl (subject id-carl at" in refusal(site, corp.token("carl"))
    assert "token of cleo " in refusal(site, corp.token("cleo", exp=1))
    assert "forged" not in refusal(site, Signer(corp.url).token("forged"))
    wait_until(lambda: any("id-carl" in one.get("why", "") for one in audit(site)), "it is audited")


def test_the_providers_clock_orders_tokens(site, corp):
    site.ok("group", "add", "finance")
    ahead = int(time.time()) + 40
    old = corp.token("olga", iat=ahead, groups=["finance"])
    assert groups_of(site, old) == ["finance"]
    assert groups_of(site, corp.token("olga", iat=ahead + 2)) == groups_of(site, old) == []
    configure(site, corp, "--admin-group", "ops")
    assert code_of(site.sign_in, token=old) == "InvalidIdentityToken"


def test_login_and_whoami_show_the_end(site, corp):
    issued = int(time.time()) - 3600
    token, end = corp.token("wim", iat=issued), issued + 12 * 3600
    shown = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(end))
    assert shown in site.log_in(token, "wim").text and shown in site.run_as("wim", "whoami").text
    assert site.run_as("wim", "--json", "whoami").json()["expires"] == end
    assert "expires" not in site.ok("whoami").text and "expires" not in site.json("whoami")


@pytest.mark.fuse
def test_a_mount_waits_for_the_next_login_and_harms_no_status(site, corp, tmp_path):
    def mounts():
        return site.ctl("--json", "status").json()["mounts"]

    site.put_bytes(b"hello", "/greeting")
    before = len(mounts())
    token = corp.token("max", iat=int(time.time() - 12 * 3600 + 8 * SLOW))
    assert site.log_in(token, "max").code == 0
    mount = Mount(site.master.addr, str(tmp_path / "m"), ["--credential", site.path("max")])
    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            top = Path(mount.wait_mounted().path)
            wait_until(lambda: len(mounts()) > before, "status lists the mount")
            wait_until(lambda: "login --oidc" in mount.log(), "the sign-in has expired", 60)
            read = pool.submit((top / "greeting").read_bytes)
            wait_until(lambda: len(mounts()) == before, "status forgets the mount", 90)
            assert not read.done()
            assert site.log_in(corp.token("max"), "max").code == 0
            assert read.result(60 * SLOW) == b"hello"
        finally:
            mount.finish()
