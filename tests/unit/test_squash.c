/* Root squash: what the option says, and who is nobody by it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/auth/auth.h"

static const struct auth_subject ADMIN = {.name = "ann",
                                          .groups = "films,admin",
                                          .ids = {.has_uid = true, .uid = 7, .gid_count = 1}};

static struct auth_squash parsed(const char *text)
{
    struct auth_squash squash;

    if (!auth_squash_parse(text, &squash))
        fail_msg("%s was not taken", text);
    return squash;
}

static bool is_squashed(const char *text, const char *peer, const struct auth_subject *who)
{
    const struct auth_squash squash = parsed(text);
    struct auth_subject subject = *who;

    auth_squash(&squash, peer, &subject);
    assert_string_equal(subject.name, who->name);
    if (!subject.is_squashed) {
        assert_memory_equal(&subject, who, sizeof(subject));
        return false;
    }
    assert_false(auth_is_in_group(&subject, AUTH_GROUP_ADMIN));
    assert_int_equal(auth_uid(&subject.ids), AUTH_ID_NOBODY);
    assert_int_equal(auth_first_gid(&subject.ids), AUTH_ID_NOBODY);
    return true;
}

static void administrators_are_nobody_unless_they_are_trusted(void **state)
{
    assert_false(is_squashed("none", "10.1.2.3:5", &ADMIN));
    assert_false(is_squashed("10.9.0.0/16,user:ann", "10.1.2.3:5", &ADMIN));
    assert_true(is_squashed("user:an,user:anna", "10.1.2.3:5", &ADMIN));
    assert_false(auth_squash_parse("user:", &(struct auth_squash){0}));
    assert_true(is_squashed("all", "127.0.0.1:5", &ADMIN));
    assert_false(is_squashed("10.1.0.0/16", "10.1.2.3:5", &ADMIN));
    assert_true(is_squashed("10.1.0.0/16", "10.2.2.3:5", &ADMIN));
    assert_false(is_squashed("10.1.2.0/23", "10.1.3.255:5", &ADMIN));
    assert_true(is_squashed("10.1.2.0/23", "10.1.4.0:5", &ADMIN));
    assert_false(is_squashed("10.9.9.9,10.2.2.3", "10.2.2.3:5", &ADMIN));
    assert_true(is_squashed("10.2.2.3", "10.2.2.4:5", &ADMIN));
    assert_false(is_squashed("0.0.0.0/0", "10.2.2.4:5", &ADMIN));
    assert_true(is_squashed("0.0.0.0/0", "[fd00::1]:5", &ADMIN));
    assert_false(is_squashed("fd00::/8", "[fd12::1]:5", &ADMIN));
    assert_true(is_squashed("fd00::/8", "[fe80::1]:5", &ADMIN));
    assert_false(
        is_squashed("10.1.0.0/16", "[::ffff:10.1.2.3]:5", &ADMIN)); /* one socket for both */
    assert_true(is_squashed("0.0.0.0/0", "?", &ADMIN));             /* it has gone */
}

static void others_stay_who_they_are(void **state)
{
    struct auth_subject who = ADMIN;

    strcpy(who.groups, "films,administrators");
    assert_false(is_squashed("all", "10.1.2.3:5", &who));
    who.ids.uid = 0;
    assert_true(is_squashed("all", "10.1.2.3:5", &who));
    who.ids.has_uid = false; /* nobody already */
    assert_false(is_squashed("all", "10.1.2.3:5", &who));
    who = ADMIN;
    who.role = AUTH_ROLE_GATEWAY;
    assert_true(is_squashed("all", "10.1.2.3:5", &who));
    who.role = AUTH_ROLE_MASTER;
    assert_false(is_squashed("all", "10.1.2.3:5", &who));
}

static void what_is_no_network_is_not_taken(void **state)
{
    static const char *const wrong[] = {"",
                                        "some",
                                        "10.1.0.0/33",
                                        "10.1.0.0/",
                                        "10.1.0.0/x",
                                        "10.1.0",
                                        "10.1.0.0/1,",
                                        ",10.1.0.0",
                                        "fd00::/129",
                                        "10.1.0.0/16 ",
                                        "node1",
                                        "none,10.1.0.0",
                                        "10.1.0.0/-1",
                                        "10.1.0.0/4294967297",
                                        "10.1.0.0/16/16",
                                        "10.0.0.0/0999"};
    struct auth_squash squash;
    char many[12 * (AUTH_NETWORKS_MAX + 1)] = "10.0.0.1";

    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        if (auth_squash_parse(wrong[i], &squash))
            fail_msg("\"%s\" was taken", wrong[i]);
    }
    for (uint32_t i = 1; i < AUTH_NETWORKS_MAX; i++)
        strcat(many, ",10.0.0.1");
    assert_int_equal(parsed(many).count, AUTH_NETWORKS_MAX);
    strcat(many, ",10.0.0.1");
    assert_false(auth_squash_parse(many, &squash));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(administrators_are_nobody_unless_they_are_trusted),
        cmocka_unit_test(others_stay_who_they_are),
        cmocka_unit_test(what_is_no_network_is_not_taken),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
