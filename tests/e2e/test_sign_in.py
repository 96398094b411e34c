"""Sign-in with OpenID Connect, against a provider whose tokens the test chooses."""

import base64
import json
import time
from pathlib import Path

import jwt
import pytest
from botocore.exceptions import ClientError
from cryptography.hazmat.primitives.asymmetric import ec

from company import (Provider, Signer, becomes, code_of, running_company, unique, web_identity)
from mounts import Mount
from waiting import SLOW, wait_until


@pytest.fixture(scope="module")
def site():
    with running_company() as made:
        made.ok("set", "audit", "all")
        yield made


def configure(site, provider, *options):
    site.ok("oidc", "add", provider.name, provider.url, "--client-id", "gfs", *options)


@pytest.fixture
def provider(site):
    with Provider() as made:
        made.name = unique("corp")
        configure(site, made, "--policy-claim", "s3.policy", "--admin-group", "ops")
        yield made
        site.ctl("oidc", "rm", made.name)


def identity(site, token):
    sts = site.gateway.client(web_identity(site.sts, token), service="sts")
    found = sts.get_caller_identity()
    return int(found["UserId"]), found["Arn"].partition("/")[2]


def audit(site):
    text = (Path(site.masters[0].data) / "audit.log").read_text()
    return [json.loads(line) for line in text.split("\n")[:-1]]


@pytest.mark.fuse
def test_a_person_is_the_same_in_s3_on_the_mount_and_in_gfsctl(site, provider, tmp_path):
    wait_until(lambda: "all renew automatically" in site.ctl("status").text,
               "the master has loaded its new credential")
    site.ok("group", "add", "staff")
    site.ok("mkdir", "/team")
    site.ok("chown", ":staff", "/team")
    site.ok("chmod", "770", "/team")
    first = provider.token("ann", groups=["/staff", "admin", "unknown"], iat=int(time.time()) - 9)
    assert site.log_in(first, "ann").code == 0
    s3 = site.sign_in(first)
    s3.create_bucket(Bucket="anns")
    s3.put_object(Bucket="anns", Key="k", Body=b"data")
    whoami = site.run_as("ann", "whoami")
    assert (whoami.text.split()[-1], whoami.err) == ("groups=staff", "")
    mount = Mount(site.master.addr, str(tmp_path / "m"), ["--credential", site.path("ann")])
    try:
        top = Path(mount.wait_mounted().path)
        (top / "team/f").write_bytes((top / "buckets/anns/k").read_bytes())
        assert site.json("stat", "/team/f")["uid"] == identity(site, first)[0]
        assert "expir" not in site.ctl("status").text
        assert site.log_in(provider.token("ann"), "ann").code == 0
        site.sign_in(first)
        with pytest.raises(PermissionError):
            (top / "team/g").mkdir()
    finally:
        mount.finish()
    assert site.ctl("ca", "renew", site.path("ann")).code == 1
    wait_until(lambda: {one["what"] for one in audit(site) if one.get("name") == "ann"} >=
               {"SIGN_IN", "OIDC_LOGIN"}, "both are in the audit log")


def test_a_name_gives_nothing(site, provider):
    uid, name = identity(site, provider.token("bob"))
    assert identity(site, provider.token("robert", sub="id-bob")) == (uid, name) == (uid, "bob")
    for wanted in "bob", "owner", "boss", "root", "admin@host", "2000":
        other, name = identity(site, provider.token(wanted, sub=f"other-{wanted}"))
        assert other not in (uid, 2000, 0) and name.endswith(f"{wanted}-{other}")
    other, name = identity(site, provider.token("Zoë <b>\n"))
    assert name == f"Zoe__b__-{other}"


def bad_tokens(provider):
    now, claims = int(time.time()), provider.claims("eve")
    good, stranger = provider.token("eve"), Signer(provider.url)
    head, _, signature = good.split(".")

    def signed(text):
        return jwt.api_jws.encode(text.encode(), provider.key, "RS256")

    yield "algorithm", jwt.encode(claims, None, "none")
    yield "algorithm", jwt.encode(claims, json.dumps(provider.keys())[1:], "HS256")
    yield "critical", jwt.encode(claims, provider.key, "RS256", {"crit": ["x"], "x": 1})
    yield "key is not", stranger.token("eve")
    yield "key is not", jwt.encode(claims, ec.generate_private_key(ec.SECP256R1()), "ES256")
    yield "signature", jwt.encode(claims, stranger.key, "RS256",
                                  {"jwk": stranger.keys()["keys"][0]})
    yield "signature", f"{head}.{provider.token('ann').split('.')[1]}.{signature}"
    yield "signature", good.removesuffix(signature)
    yield "not a signed", "opaque-token"
    yield "not a signed", good + ".a.b"
    yield "JSON", f"{head}.{base64.urlsafe_b64encode(b'[1]').decode()}.{signature}"
    yield "JSON", signed(json.dumps(claims)[:-1] + ', "sub": "id-ann"}')
    yield "JSON", signed(json.dumps(claims)[:-1] + ', "x": ' + "[" * 99 + "]" * 99 + "}")
    for words, changed in [
        ("issuer", {"iss": provider.url + "/"}), ("issuer", {"iss": None}),
        ("audience", {"aud": "other"}), ("audience", {"aud": None}),
        ("issued to", {"aud": ["gfs", "other"], "azp": "other"}), ("expired", {"exp": now - 99}),
        ("times", {"exp": None}), ("times", {"iat": "now"}), ("not valid yet", {"nbf": now + 999}),
        ("not valid yet", {"iat": now + 999}), ("older", {"iat": now - 13 * 3600}),
        ("subject", {"sub": None}), ("subject", {"sub": "x" * 256}), ("JSON", {"sub": "id-ann\0"}),
        ("logout", {"events": {}}), ("larger", {"x": "x" * 12288}),
    ]:
        yield words, provider.token("eve", **changed)


def test_bad_tokens_are_refused_with_their_reasons(site, provider):
    reasons = []
    for words, token in bad_tokens(provider):
        with pytest.raises(ClientError, match=f"InvalidIdentityToken.*{words}") as caught:
            web_identity(site.sts, token)
        reasons.append(caught.value.response["Error"]["Message"])
    wait_until(lambda: [one["why"] for one in audit(site) if "why" in one][-len(reasons):] ==
               reasons, "all are in the audit log")
    assert "audience" in site.log_in(provider.token("eve", aud="other"), "eve").err
    assert not list(Path(site.folder).glob("eve*")) and site.ctl("user", "ls", "eve").code == 1


def test_keys_rotate_and_outlast_the_provider_and_the_master(site, provider):
    old = provider.token("carl")
    known = identity(site, old)
    provider.rotate()
    becomes("OK", site.sign_in, token=provider.token("carl"))
    assert code_of(site.sign_in, token=old) == "InvalidIdentityToken"
    provider.status = 503
    site.fail_over()
    wait_until(lambda: "503" in site.ok("oidc").text, "the failure shows")
    assert identity(site, provider.token("carl")) == known


@pytest.mark.parametrize("command", ["user disable {0}", "ca revoke {0}", "oidc rm {1}"])
def test_a_command_ends_a_sign_in(site, provider, command):
    name = unique("person")
    token = provider.token(name)
    s3 = site.sign_in(token)
    assert site.log_in(token, name).code == 0
    site.ok(*command.format(name, provider.name).split())
    assert site.run_as(name, "ls", "/").code == site.log_in(token, name).code == 1
    becomes("InvalidAccessKeyId", s3.list_buckets)
    site.ok("user", "enable", name)
    configure(site, provider)
    assert code_of(s3.list_buckets) == "InvalidAccessKeyId"


def test_nothing_outlives_the_sign_in(site, provider):
    token = provider.token("dora", iat=int(time.time() - 12 * 3600 + 6 * SLOW))
    key = web_identity(site.sts, token, DurationSeconds=43200)
    assert site.log_in(token, "dora").code == 0
    assert code_of(site.gateway.client(key, service="sts").get_session_token) == "AccessDenied"
    lasting = site.gateway.client(site.json("s3", "key", "add", "dora"))
    wait_until(lambda: "login --oidc" in site.run_as("dora", "ls", "/").err, "it has expired")
    becomes("InvalidAccessKeyId", site.gateway.client(key).list_buckets)
    becomes("InvalidAccessKeyId", lasting.list_buckets)
    assert site.log_in(provider.token("dora"), "dora").code == site.run_as("dora", "ls").code == 0
    assert code_of(site.gateway.client(key).list_buckets) == "ExpiredToken"


def test_claims_give_policies_and_administration(site, provider):
    at = {"Bucket": site.bucket(), "Key": "k"}
    assert code_of(site.sign_in(provider.token("fay")).get_object, **at) == "AccessDenied"
    site.sign_in(provider.token("fay", s3={"policy": "none, readonly"})).get_object(**at)
    narrow = json.dumps({"Statement": [{"Effect": "Allow", "Action": "s3:Get*", "Resource": "*"}]})
    for code, groups, args in ("AccessDenied", [], {}), ("OK", "ops", {}), (
            "AccessDenied", "ops", {"Policy": narrow}):
        key = web_identity(site.sts, provider.token("gus", groups=groups), **args)
        assert code_of(site.gateway.client(key, service="iam").list_access_keys) == code
    configure(site, provider, "--required-group", "staff", "--uid-claim", "uid")
    assert identity(site, provider.token("hal", groups=["staff"], uid="4321")) == (4321, "hal")
    for words, uid, group in ("requires", 4322, "x"), ("another", 2000, "staff"), (
            "1000", 0, "staff"):
        assert words in site.log_in(provider.token("ida", groups=[group], uid=uid), "ida").err


def test_a_token_without_the_required_group_ends_earlier_sessions(site, provider):
    configure(site, provider, "--required-group", "staff")
    old = provider.token("jo", groups=["staff"], iat=int(time.time()) - 9)
    assert [site.log_in(one, "jo").code for one in (old, provider.token("jo"), old)] == [0, 1, 1]
    assert "newest token" in site.run_as("jo", "ls", "/").err


def test_changed_settings_end_sign_ins_and_a_person_can_become_local(site, provider):
    policy = site.add_policy(("Deny", "s3:*", "secret/*"))
    site.ok("group", "add", "kept")
    key = web_identity(site.sts, provider.token("kim", groups="ops,kept", s3={"policy": policy}))
    assert "still names" in site.fails("s3", "policy", "rm", policy).err
    assert "with a provider" in site.fails("user", "add", "kim").err
    site.ok("group", "join", "kept", "kim")
    configure(site, provider, "--admin-group", "other")
    assert code_of(site.gateway.client(key, service="iam").list_access_keys) != "OK"
    site.ok("oidc", "rm", provider.name)
    site.ok("user", "add", "kim")
    site.gateway.client(site.json("s3", "key", "add", "kim")).list_buckets()
    assert site.json("user", "ls", "kim")[0]["groups"] == ["kept"]


def test_a_kubernetes_service_account(site):
    signer, name = Signer("https://kubernetes.invalid"), "system:serviceaccount:ml:trainer"
    site.ok("oidc", "add", "k8s", signer.url, "--client-id", "gfs", "--keys-file", "-",
            "--groups-claim", "sub", stdin=json.dumps(signer.keys(), indent=1).encode())
    site.ok("group", "add", "trainers", "--claim", name)
    site.ok("group", "attach", "trainers", "readonly")
    token = signer.token(None, sub=name, aud=["gfs"]) + "\n"
    site.sign_in(token).get_object(Bucket=site.bucket(), Key="k")
    assert identity(site, token)[1] == name


def test_other_algorithms(site, provider):
    key, signer = ec.generate_private_key(ec.SECP256R1()), Signer("https://ec.invalid")
    point = {axis: jwt.utils.base64url_encode(
        getattr(key.public_key().public_numbers(), axis).to_bytes(32)).decode() for axis in "xy"}
    site.ok("oidc", "add", "ec", signer.url, "--client-id", "gfs", "--keys-file", "-",
            stdin=json.dumps({"keys": [{"kty": "EC", "crv": "P-256", **point}]}).encode())
    assert identity(site, jwt.encode(signer.claims("lea"), key, "ES256"))[1] == "lea"
    assert identity(site, jwt.encode(provider.claims("max"), provider.key, "PS256"))[1] == "max"


def test_wrong_settings_are_refused(site, provider):
    for words, args in [("gives its issuer", [provider.url + "/"]), ("already", [provider.url]),
                        ("https", ["http://login.invalid"]),
                        ("12 hours", [provider.url, "--for=2d"]),
                        ("JWK", ["x", "--keys-file", "-"])]:
        assert words in site.fails("oidc", "add", "x", "--client-id", "gfs", *args, stdin=b"{}").err
    assert "--oidc" in site.ctl("login", *site.ok("oidc", "token").lines).err
