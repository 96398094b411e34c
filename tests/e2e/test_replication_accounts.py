"""Nobody has more access on a standby, or after a switch, than on the primary."""

import json
import re
import time

import pytest

from company import Provider, becomes, unique
from pairs import Pair, two_sides
from waiting import wait_until

DENY = json.dumps({"Statement": [{"Effect": "Deny", "Action": "s3:Delete*", "Resource": "*"}]})


@pytest.fixture
def sides():
    with two_sides() as made:
        yield made


def user(side, name):
    found, = side.json("user", "ls", name)
    return found["problem"], found["groups"], found["policies"]


def document(*statements):
    return json.dumps({"Statement": [dict(zip(("Effect", "Action", "Resource"), one))
                                     for one in statements]}).encode()


def keys(side):
    return {one["access_key"] for one in side.json("s3", "key", "ls")}


def add_key(side, name, *options):
    return side.json("s3", "key", "add", name, *options)["access_key"]


def lose_primary(pair):
    """The standby learns nothing more of it until the switch."""
    pair.b.kill_services()


def fail_over(pair):
    pair.switch(is_planned=False)
    pair.a.serve()
    pair.b.ok("replication", "demote", pair.top)
    pair.sync()


def test_preparing_the_standby_lifts_and_grants_nothing(sides):
    a, b = sides
    for side in a, b:
        side.ok("user", "add", "eve")
        side.ok("user", "add", "bob")
        side.ok("group", "add", "staff")
        if side is a:
            a.ok("user", "disable", "eve")
            a.ok("group", "join", "staff", "bob")
    b.ok("user", "attach", "bob", "readwrite")
    pair = Pair(sides, "/").start("--force")
    for _ in range(3):
        for side in a, b:
            assert user(side, "eve") == ("the user is disabled", [], [])
            assert user(side, "bob") == ("", ["staff"], [])
        pair.switch(is_planned=True)
        pair.sync()


def test_a_standby_of_the_root_only_takes_away(sides):
    a, b = sides
    for command in ("user add eve", "user add bob", "group add staff", "group add other",
                    "group join staff bob", "user attach bob readonly", "user disable eve"):
        a.ok(*command.split())
    a.ok("s3", "policy", "add", "keep", "-", stdin=DENY.encode())
    a.ok("user", "attach", "eve", "keep")
    pair = Pair(sides, "/").start("--force")
    for command in ("user enable eve", "user attach bob readwrite", "group join other bob",
                    "user detach eve keep", "group attach staff readwrite"):
        assert "primary's cluster" in b.fails(*command.split()).err
    for command in ("user disable bob", "group leave staff bob", "user detach bob readonly",
                    "user add eve"):
        b.ok(*command.split())
    a.ok("group", "join", "other", "bob")
    pair.sync()
    assert user(b, "bob") == ("the user is disabled", ["other"], [])
    a.ok("user", "enable", "bob")
    pair.sync().switch(is_planned=True)
    pair.sync()
    assert user(a, "bob") == user(b, "bob") == ("", ["other"], [])


def test_a_lost_primary_keeps_its_last_restrictions_but_not_its_grants(sides):
    a, b = sides
    for name in "eve", "bob":
        a.ok("user", "add", name)
    leaked, old = add_key(a, "bob"), add_key(a, "bob")
    pair = Pair(sides, "/").start("--force")
    lose_primary(pair)
    a.ok("user", "disable", "eve")
    a.ok("user", "attach", "bob", "readwrite")
    a.ok("s3", "key", "rm", "--access-key", leaked)
    new = add_key(a, "bob")
    b.ok("s3", "key", "rm", "--access-key", old)
    fail_over(pair)
    assert (keys(a), user(a, "bob")) == ({new}, ("", [], []))
    pair.switch(is_planned=True)
    pair.sync()
    for side in a, b:
        assert (keys(side), user(side, "eve")[0]) == ({new}, "the user is disabled")


def test_an_unsent_key_goes_with_all_others_of_its_user(sides):
    a, b = sides
    add_key(a, "ann", "--uid", 2000)
    pair = Pair(sides, "/buckets").start()
    lose_primary(pair)
    add_key(a, "ann", "--uid", 2000)
    other = add_key(a, "bob", "--uid", 2001)
    pair.switch(is_planned=False)
    b.ok("s3", "key", "rm", "ann")
    a.ok("replication", "demote", pair.top)
    assert keys(pair.sync().b) == {other}


def test_a_secret_that_a_lost_primary_has_replaced_does_not_return(sides):
    def import_key(side, secret):
        side.ctl("s3", "key", "rm", "--access-key", "annsbackup")
        side.ok("s3", "key", "add", "ann", "--uid", 2000, "--access-key", "annsbackup",
                "--secret-key-file", "-", stdin=secret)

    def created():
        return [one["created"] for one in a.json("s3", "key", "ls")]  # changes with the secret

    a, b = sides
    import_key(a, b"the leaked secret")
    pair = Pair(sides, "/buckets").start()
    lose_primary(pair)
    import_key(a, b"the second secret")
    second = created()
    fail_over(pair)
    assert created() == second
    import_key(b, b"the third secret")
    pair.sync()
    assert created() > second


def test_the_admin_key_of_a_directory_does_not_become_one_of_the_root(sides):
    a, b = sides
    plain = add_key(a, "ann", "--uid", 2000)
    add_key(a, "lead", "--uid", 2001, "--admin")
    a.ok("mkdir", "-p", "/buckets")
    a.ok("replication", "start", "/buckets", "-", stdin=b.ok("replication", "token", "/").out)
    wait_until(lambda: "would also manage all accounts" in b.service_log(), "the keys were offered")
    wait_until(lambda: keys(b), "the other key arrives")
    assert keys(b) == {plain}


def test_a_forced_stop_keeps_the_files_that_a_round_was_moving(sides):
    pair = Pair(sides)
    pair.a.put_bytes(b"precious", pair / "archive")
    pair.start().b.kill_services()
    pair.b.ok("set", "replication_bytes_per_s", "1K")
    pair.a.ok("mv", pair / "archive", pair / "z")
    pair.a.put_bytes(b"m" * 2000000, pair / "m")
    pair.b.serve()
    wait_until(lambda: not pair.b.exists(pair / "archive"), "the round has begun")
    assert "/.gfs-partial-" in pair.b.ctl("replication", "stop", "--force", pair.top).err
    assert 8 in [one["size"] for one in pair.b.json("find", "--type", "f", "/")]


def test_a_directory_opens_only_when_its_entries_have_followed(sides):
    pair = Pair(sides)
    pair.a.put_bytes(b"first", pair / "a")
    pair.a.put_bytes(b"secret", pair / "z")
    pair.a.ok("chmod", "700", pair.top)
    pair.start().b.kill_services()
    pair.b.ok("set", "replication_bytes_per_s", "1K")
    pair.a.ok("rm", pair / "a", pair / "z")
    pair.a.put_bytes(b"m" * 2000000, pair / "m")
    pair.a.ok("chmod", "755", pair.top)
    pair.b.serve()
    wait_until(lambda: not pair.b.exists(pair / "a"), "the round has begun")
    assert int(pair.b.json("stat", pair.top)["mode"], 8) == 0o700
    pair.b.ok("unset", "replication_bytes_per_s")
    assert int(pair.sync().b.json("stat", pair.top)["mode"], 8) == 0o755


def test_a_deny_outlives_its_pair_and_reaches_the_next_standby(sides):
    a, b = sides
    a.ok("s3", "policy", "add", "no", "-", stdin=DENY.encode())
    a.ok("user", "add", "ann")
    a.ok("user", "attach", "ann", "no")
    first = Pair(sides).start()
    for side in b, a:
        side.ok("replication", "stop", first.top)
    Pair((b, a)).start()
    assert sorted(name.count("pair:") for name in user(a, "ann")[2]) == [0, 2]


def test_a_demotion_names_the_unsent_restrictions_that_it_would_undo(sides):
    def put(side, name, *statements):
        side.ok("s3", "policy", "add", name, "-", stdin=document(*statements))

    a, b = sides
    allow, deny = ("Allow", "s3:*", "*"), ("Deny", "s3:GetObject", "arn:aws:s3:::secret/*")
    put(a, "team", allow)
    put(a, "mixed", allow, deny)
    for command in ("user add ann", "group add blocked", "group add open", "user add bob",
                    "group attach blocked mixed"):
        a.ok(*command.split())
    a.token("eve")  # without an account
    with Provider() as provider:
        assert add_provider(a, provider).code == 0
        pair = Pair(sides, "/").start("--force")
        lose_primary(pair)
        changes = {
            "provider corp": lambda side: add_provider(side, provider, "--required-group", "staff"),
            "policy team": lambda side: put(side, "team", ("Allow", "s3:Get*", "*")),
            "user ann": lambda side: side.ok("user", "attach", "ann", "mixed"),
            "user eve": lambda side: side.ok("group", "join", "blocked", "eve")}
        for change in changes.values():
            change(a)
        a.ok("group", "join", "open", "bob")
        pair.switch(is_planned=False)
        while changes:
            refusal = a.fails("replication", "demote", "/").err
            assert set(re.findall(r" the (\w+ \w+)[,;]", refusal)) == set(changes), refusal
            changes.popitem()[1](b)
    a.ok("replication", "demote", "/")
    pair.sync()
    assert user(a, "eve") == ("", ["blocked"], ["mixed"]) and user(a, "bob") == ("", [], [])


def test_a_key_that_was_removed_on_the_standby_stays_so_until_it_is_imported(sides):
    a, b = sides
    a.ok("user", "add", "ann")
    a.ok("user", "add", "bob")
    secret = "s3", "key", "add", "ann", "--access-key", "annsbackup", "--secret-key-file", "-"
    a.ok(*secret, stdin=b"the first secret of ann")
    pair = Pair(sides, "/buckets").start()
    b.ok("s3", "key", "rm", "ann")
    other = add_key(a, "bob")
    b.kill_services()
    b.serve()
    pair.sync()
    assert keys(b) == {other}
    a.ok("s3", "key", "rm", "ann")
    a.ok(*secret, stdin=b"the second secret of ann")
    pair.sync()
    assert keys(b) == {other, "annsbackup"}


def test_keys_that_were_removed_before_the_pairing_come_along(sides):
    a, b = sides
    key = add_key(a, "ann", "--uid", 2000)
    Pair(sides, "/buckets").start().end()
    b.ok("s3", "key", "rm", "ann")
    pair = Pair(sides, "/buckets").start()
    assert keys(b) == {key}
    pair.switch(is_planned=True)
    pair.sync()
    assert keys(a) == keys(b) == {key}


def test_a_switch_deletes_no_key_that_the_standby_lacks(sides):
    a, b = sides
    a.ok("user", "add", "app")
    a.ok("s3", "policy", "add", "keep", "-", stdin=DENY.encode())
    a.ok("user", "attach", "app", "keep")
    key = add_key(a, "app")
    a.ok("mkdir", "/buckets")
    said = a.ok("replication", "start", "/buckets", b.ok("replication", "token", "/buckets").text)
    assert "1 S3 key of restricted users" in said.err
    pair = Pair(sides, "/buckets").sync()
    for _ in range(2):
        pair.switch(is_planned=True)
        pair.sync()
        assert (keys(a), keys(b)) == ({key}, set())


def test_pairing_a_bucket_says_that_its_keys_stay_behind(sides):
    a, b = sides
    add_key(a, "ann", "--uid", 2000, "--bucket", "photos")
    a.ok("mkdir", "-p", top := "/buckets/photos")
    said = a.ok("replication", "start", top, b.ok("replication", "token", top).text)
    assert "1 S3 key for a directory above" in said.err


def test_a_namesake_with_another_id_gets_the_restrictions(sides):
    a, b = sides
    a.token("eve", "--uid", 1500, "--gids", 1500)
    b.token("eve", "--uid", 1600, "--gids", 1600)
    key = a.json("s3", "key", "add", "eve")
    a.ok("mkdir", "/buckets")
    pair = Pair(sides, "/").start("--force")
    s3 = b.s3("/buckets", key)
    becomes("OK", s3.list_buckets)
    a.ok("user", "disable", "eve")
    becomes("InvalidAccessKeyId", s3.list_buckets)
    assert user(pair.sync().b, "eve")[0] == "the user is disabled"


def test_the_pair_of_a_directory_shares_ids_and_restrictions_but_no_grants(sides):
    a, b = sides
    pair = Pair(sides).start()
    a.token("carol")
    a.ok("user", "attach", "carol", "readwrite")
    pair.sync()
    carol, intern = (b.login(b.token(name), unique(name)) for name in ("carol", "intern"))
    a.token("dave")
    uids = {one["name"]: one["uid"] for side in sides for one in side.json("user")}
    assert uids["carol"] == a.json("user", "ls", "carol")[0]["uid"]
    assert len({uids[name] for name in ("carol", "intern", "dave")}) == 3
    assert user(b, "carol") == ("", [], [])
    for command, code in ("disable", 1), ("enable", 0):
        a.ok("user", command, "carol")
        pair.sync()
        assert [b.ctl("--credential", one, "ls", "/").code for one in (carol, intern)] == [code, 0]


def test_no_file_follows_while_one_id_has_two_names(sides):
    a, b = sides
    pair = Pair(sides).start()
    b.token("intern", "--uid", 1500, "--gids", 1500)
    a.token("carol", "--uid", 1500, "--gids", 1501)
    a.put_bytes(b"diary", pair / "diary")
    wait_until(lambda: "would get the files of carol" in b.ok("replication").text, "it is told")
    assert not b.exists(pair / "diary")
    a.token("carol", "--uid", 1501)
    assert pair.sync().b.exists(pair / "diary")


def add_provider(side, provider, *options, name="corp"):
    return side.ctl("oidc", "add", name, provider.url, "--client-id", "gfs", *options)


def log_in(side, token, name):
    return side.ctl("login", "--oidc", side.ok("oidc", "token").text.strip(), "--id-token", "-",
                    "--to", side.path(name), stdin=token.encode())


def test_a_standby_of_the_root_adds_nothing_that_grants(sides):
    a, b = sides
    with Provider() as provider, Provider() as other:
        assert add_provider(a, provider).code == 0
        a.token("ann", "--groups", "films")
        a.token("boss", "--groups", "hr")
        Pair(sides, "/").start("--force")
        allow = DENY.replace("Deny", "Allow").encode()
        for result in (b.ctl("token", "create", "ann", "--groups", "hr"),
                       b.ctl("token", "create", "ann", "--uid", "4000"),
                       b.ctl("group", "add", "hr"), add_provider(b, other, name="x"),
                       b.ctl("user", "add", "ann", "--provider", "corp", "--subject", "mallory"),
                       b.ctl("s3", "policy", "add", "all", "-", stdin=allow)):
            assert "primary's cluster" in result.err, result
        b.token("ann", "--groups", "films,admin")
        b.ok("s3", "policy", "add", "none", "-", stdin=DENY.encode())


def test_a_repeated_sign_in_outdates_the_standbys(sides):
    a, b = sides
    with Provider() as provider:
        assert add_provider(a, provider).code == 0
        a.ok("group", "add", "hr")
        pair = Pair(sides, "/").start("--force")
        for age_s, side, groups in (30, a, []), (20, b, ["hr"]), (10, a, []):
            token = provider.token("pam", groups=groups, iat=int(time.time()) - age_s)
            assert log_in(side, token, f"pam{age_s}").code == 0
            pair.sync()
        assert user(b, "pam") == ("", [], [])


def test_the_standby_of_a_directory_lifts_no_restriction_of_its_primary(sides):
    a, b = sides
    for command in "user add eve", "group add staff", "user disable eve", "group leave staff eve":
        a.ok(*command.split())
    b.ok("group", "add", "staff")
    pair = Pair(sides, "/there").start()
    back = Pair((b, a), "/back").start()
    b.ok("user", "disable", "eve")
    for command in "user enable eve", "group join staff eve":
        assert "primary's cluster" in b.fails(*command.split()).err
    back.sync()
    a.ok("user", "enable", "eve")
    for each in back, pair, back:
        each.sync()
    assert user(a, "eve")[0] == user(b, "eve")[0] == ""


def test_no_other_primary_lifts_a_restriction(sides):
    a, b = sides
    with two_sides() as (c, _):
        for side in a, c:
            side.ok("user", "add", "eve")
        first, second = Pair(sides, "/first").start(), Pair((c, b), "/second").start()
        a.ok("user", "disable", "eve")
        first.sync()
        for command in "enable", "disable", "enable", "disable":
            c.ok("user", command, "eve")
            assert user(second.sync().b, "eve")[0] == "the user is disabled"
        a.ok("user", "enable", "eve")
        first.sync()
        assert user(second.sync().sync().b, "eve")[0] == "the user is disabled"
        c.ok("user", "enable", "eve")
        assert user(second.sync().b, "eve")[0] == ""


def test_a_directory_that_follows_a_whole_cluster_keeps_its_denies(sides):
    a, b = sides
    a.ok("user", "add", "dana")
    a.ok("s3", "policy", "add", "keep", "-", stdin=DENY.encode())
    a.ok("user", "attach", "dana", "keep")
    a.ok("replication", "start", "/", b.ok("replication", "token", "/site").text.strip())
    assert "no differences" in b.ok("replication", "verify", "/site").text
    name, = user(b, "dana")[2]
    assert b.ok("s3", "policy", "show", name).json() == json.loads(DENY)
    assert "primary's cluster" in b.fails("user", "detach", "dana", name).err
    b.ok("replication", "token", "/other")
    b.ok("replication", "promote", "--force", "/site")
    b.ok("user", "detach", "dana", name)


def test_the_standby_of_a_directory_knows_linked_people_and_joined_groups(sides):
    a, b = sides
    with Provider() as provider:
        for side in a, b:
            assert add_provider(side, provider).code == 0
        a.token("dana", "--uid", "4000")
        a.ok("user", "add", "dana", "--provider", "corp")
        for command in "user add con", "group add outside", "group join outside con":
            a.ok(*command.split())
        add_key(a, "con")
        assert log_in(a, provider.token("dana"), "dana").code == 0
        pair = Pair(sides, "/buckets").start()
        assert a.json("group")[-1]["gid"] in b.json("s3", "key", "ls")[0]["gids"]
        assert log_in(b, provider.token("dana"), "dana").code == 0
        a.ok("user", "disable", "dana")
        pair.sync()
        assert "disabled" in b.ctl("--credential", b.path("dana"), "ls", "/").err


def test_the_standby_of_a_directory_copies_each_deny_and_no_allow(sides):
    def copies(side):
        return [side.ok("s3", "policy", "show", name).json() for name in user(side, "dana")[2]]

    a, b = sides
    allow, deny = ("Allow", "s3:*", "*"), ("Deny", "s3:GetObject", "arn:aws:s3:::secret/*")
    names = "m" * 63 + "1", "m" * 63 + "2"
    for name in names:
        a.ok("s3", "policy", "add", name, "-", stdin=document(allow, deny))
    a.ok("group", "add", "blocked")
    a.ok("group", "attach", "blocked", names[0])
    with Provider() as provider:
        assert add_provider(a, provider).code == 0
        assert log_in(a, provider.token("dana", groups=["blocked"]), "dana").code == 0
    a.ok("user", "attach", "dana", "readwrite")
    a.ok("user", "attach", "dana", names[1])
    pair, back = Pair(sides, "/there").start(), Pair((b, a), "/back").start()
    assert copies(b) == [json.loads(document(deny))] * 2
    a.ok("user", "detach", "dana", names[1])
    a.ok("s3", "policy", "add", names[0], "-", stdin=DENY.encode())
    for each in back, pair, back:
        each.sync()
    assert copies(b) == [json.loads(DENY)]
    assert sorted(user(a, "dana")[2]) == [names[0], "readwrite"]
    for number in range(16):
        a.ok("s3", "policy", "add", f"no{number}", "-", stdin=DENY.encode())
        holder = ("group", "blocked") if number % 2 else ("user", "dana")
        a.ok(holder[0], "attach", holder[1], f"no{number}")
    pair.sync()
    assert user(b, "dana")[0] == "the user is disabled"


def test_restrictions_do_not_wait_for_the_end_of_a_round(sides):
    a, b = sides
    for name in "eve", "bob":
        a.ok("user", "add", name)
    add_key(a, "bob")
    Pair(sides, "/").start("--force").stall()
    a.ok("user", "disable", "eve")
    a.ok("s3", "key", "rm", "bob")
    wait_until(lambda: user(b, "eve")[0] != "" and not keys(b), "both have arrived")


def test_a_provider_that_returns_shares_no_group(sides):
    a, _ = sides
    a.ok("group", "add", "staff")
    with Provider() as corp, Provider() as partner:
        assert add_provider(a, corp).code == 0
        a.ok("oidc", "rm", "corp")
        assert add_provider(a, partner, name="partner").code == add_provider(a, corp).code == 0
        assert [one["provider"] for one in a.json("group") if one["name"] == "staff"] == ["partner"]


@pytest.mark.parametrize("top", ["/", "/films"])
def test_a_token_on_the_standby_has_the_users_ids_and_groups(sides, top):
    a, b = sides
    for command in "user add eve", "group add staff", "token create eve --groups staff":
        a.ok(*command.split())
    Pair(sides, top).start("--force")
    ids = [side.json("--credential", side.login(side.token("eve"), "eve"), "whoami")
           for side in (a, b)]
    assert [(one["uid"], one["gids"]) for one in ids] == [(ids[0]["uid"], ids[0]["gids"])] * 2
    assert len(ids[0]["gids"]) == 2


def test_leaving_a_group_on_the_standby_escapes_no_later_deny(sides):
    a, b = sides
    a.token("ann", "--groups", "interns")
    a.ok("group", "add", "interns")
    pair = Pair(sides, "/").start("--force")
    b.ok("group", "leave", "interns", "ann")
    a.ok("s3", "policy", "add", "keep", "-", stdin=DENY.encode())
    pair.sync()
    assert user(b, "ann") == ("", [], [])
    a.ok("group", "attach", "interns", "keep")
    pair.sync()
    assert user(b, "ann") == user(a, "ann") == ("", ["interns"], ["keep"])


def test_a_standby_keeps_its_own_proxy(sides):
    a, b = sides
    with Provider() as provider:
        assert add_provider(a, provider).code == 0
        pair = Pair(sides, "/").start("--force")
        b.ok("oidc", "add", "corp", provider.url, "--proxy", "http://127.0.0.1:9")
        a.ok("oidc", "add", "corp", provider.url, "--required-group", "staff")
        pair.sync()
        found, = b.json("oidc", "ls")
        assert (found["proxy"], found["required_group"]) == ("http://127.0.0.1:9", "staff")
