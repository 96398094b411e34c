/* What a freed service leaves to the follower that goes on with its namespace. */
#include "master/objects/accounts/accounts_module.h"
#include "master_calls.h"

#define UID 4321U

static void add_user(void)
{
    Gfs__Account user = GFS__ACCOUNT__INIT;
    user.id = ACCOUNT_ID(ACCOUNT_USER, "ann");
    user.number = UID;
    assert_int_equal(accounts_replace(module_accounts(rig.service), &user,
                                      service_changes(rig.service)),
                     GFS_OK);
    service_save(rig.service);
}

/* Or it would answer her reads by the groups in her credential. */
static void the_follower_knows_of_a_user_who_was_added_while_it_led(void **state)
{
    assert_false(ns_may_have_account(rig.fx.ns, UID, "ann"));
    rig_on_loop(add_user);
    rig_stop();
    bool is_known_by_uid = ns_may_have_account(rig.fx.ns, UID, "bob");
    bool is_known_by_name = ns_may_have_account(rig.fx.ns, UID + 1, "ann");
    rig_start();
    assert_true(is_known_by_uid && is_known_by_name);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_follower_knows_of_a_user_who_was_added_while_it_led,
                                        rig_setup, rig_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
