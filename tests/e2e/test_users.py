"""The numbers that an authority gives to users and groups, and their names."""


def ids(cluster, credential):
    who = cluster.json("--credential", credential, "whoami")
    return who["uid"], who["gids"]


def test_a_new_user_is_in_no_group_of_another(secure, authority):
    authority.user("carl", "--uid", "100003", "--gids", "100003,100004,100001")
    for name in ("dora", "emil", "fay"):
        uid, gids = ids(secure, authority.user(name))
        assert not {uid, *gids} & {100001, 100003, 100004}
