/* tell_seal: any master of the authority opens a fact, and nobody changes one. */
#include "auth_fixture.h"
#include "master/cluster/copies/tell_seal.h"

static struct seal *seal_of(enum auth_role role, const char *name)
{
    struct auth *auth = load(issue(role, name, ""));
    struct seal *seal;

    assert_int_equal(tell_seal_new(auth, &seal), GFS_OK);
    auth_free(auth);
    return seal;
}

static void a_fact_opens_only_as_it_was_told(void **state)
{
    uint8_t key[] = "Nname", value[] = "value";
    Gfs__Fact fact = {.key = {5, key}, .value = {5, value}, .stamp = 7}, sealed, other, opened;

    authority_begin();
    struct seal *tells = seal_of(AUTH_ROLE_MASTER, "a"), *opens = seal_of(AUTH_ROLE_MASTER, "b");
    assert_null(seal_of(AUTH_ROLE_CHUNKSERVER, "a"));
    assert_null(seal_of(AUTH_ROLE_USER, "a"));
    authority_end();
    assert_int_equal(tell_seal_close(tells, &fact, &sealed), GFS_OK);
    assert_int_equal(tell_seal_open(opens, &sealed, &opened), GFS_OK);
    assert_true(opened.key.len == 5 && opened.value.len == 5 && opened.stamp == 7 && !opened.gone);
    assert_memory_equal(opened.key.data, key, 5);
    assert_memory_equal(opened.value.data, value, 5);
    free(opened.key.data);
    for (size_t i = 0; i < sealed.key.len + sealed.value.len; i++) {
        sealed.key.data[i] ^= 1;
        assert_int_equal(tell_seal_open(opens, &sealed, &opened), GFS_ERR_CORRUPT);
        sealed.key.data[i] ^= 1;
    }
    key[1]++;
    assert_int_equal(tell_seal_close(tells, &fact, &other), GFS_OK);
    other.value = sealed.value;
    assert_int_equal(tell_seal_open(opens, &other, &opened), GFS_ERR_CORRUPT);
    sealed.stamp++;
    assert_int_equal(tell_seal_open(opens, &sealed, &opened), GFS_ERR_CORRUPT);
    free(other.key.data);
    free(sealed.key.data);
    seal_free(tells);
    seal_free(opens);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_fact_opens_only_as_it_was_told)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
