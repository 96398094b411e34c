/* masters: which of a list leads, and what lists are taken. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>
#include <dlfcn.h>
#include <netdb.h>

#include "common/masters/masters.h"
#include "rpc.pb-c.h"

#define A "10.0.0.1:7400"
#define B "10.0.0.2:7400"
#define C "10.0.0.3:7400"
#define D "10.0.0.4:7400"

static const uint8_t ours[GFS_UUID_BYTES] = {1}, theirs[GFS_UUID_BYTES] = {2};

static struct masters parsed(const char *text)
{
    struct masters masters;
    char bad[MASTERS_TEXT_BYTES];

    assert_int_equal(masters_parse(text, &masters, bad), GFS_OK);
    assert_string_equal(bad, "");
    return masters;
}

/* The resolver knows one more name, which stands for A, B and C. */
int getaddrinfo(const char *node, const char *service, const struct addrinfo *hints,
                struct addrinfo **ret_info)
{
    int (*real)(const char *, const char *, const struct addrinfo *, struct addrinfo **) =
        (int (*)(const char *, const char *, const struct addrinfo *,
                 struct addrinfo **))dlsym(RTLD_NEXT, "getaddrinfo");
    static const char *const all[] = {"10.0.0.1", "10.0.0.2", "10.0.0.3"};

    if (node == NULL || strcmp(node, "masters.test") != 0)
        return real(node, service, hints, ret_info);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(real(all[i], service, hints, ret_info), 0);
        while (*ret_info)
            ret_info = &(*ret_info)->ai_next;
    }
    return 0;
}

static void a_name_may_stand_for_all_masters(void **state)
{
    struct masters masters = parsed("masters.test:7400");

    assert_int_equal(masters.count, 3);
    assert_string_equal(masters.list[0].addr, A);
    assert_string_equal(masters.list[2].addr, C);
    assert_int_equal(parsed("masters.test," B "," D).count, 4);
}

static void leads(struct masters *masters, const char *addr, uint32_t term)
{
    masters_heard(masters, &(struct masters_word){.addr = addr, .cluster_id = ours, .term = term});
}

static void follows(struct masters *masters, const char *addr, uint32_t term, const char *leader)
{
    masters_heard(masters, &(struct masters_word){.addr = addr,
                                                  .cluster_id = ours,
                                                  .term = term,
                                                  .follows = true,
                                                  .leader = leader});
}

static void other(struct masters *masters, const char *addr, uint32_t term)
{
    masters_heard(masters,
                  &(struct masters_word){.addr = addr, .cluster_id = theirs, .term = term});
}

/* Three, A leads in term 5. */
static struct masters three(void)
{
    struct masters masters = parsed(A "," B "," C);

    leads(&masters, A, 5);
    follows(&masters, B, 5, A);
    masters_settle(&masters);
    assert_true(masters.known);
    assert_string_equal(masters_now(&masters), A);
    return masters;
}

static void lists_are_parsed(void **state)
{
    struct masters masters = parsed(A "," B ",10.0.0.3");

    assert_int_equal(masters.count, 3);
    assert_string_equal(masters.list[2].addr, C);
    assert_false(masters.known);
    masters = parsed("10.0.0.1");
    assert_int_equal(masters.count, 1);
    assert_true(masters.known && masters.settled);
    masters = parsed("");
    assert_string_equal(masters_now(&masters), "127.0.0.1:7400");
    masters = parsed(A "," A ",10.0.0.1:7400");
    assert_int_equal(masters.count, 1);
}

static void wrong_ones_are_told_and_the_others_taken(void **state)
{
    struct masters masters;
    char bad[MASTERS_TEXT_BYTES];

    assert_int_equal(masters_parse("a b," A ",,no-such-host.invalid", &masters, bad), GFS_OK);
    assert_int_equal(masters.count, 1);
    assert_string_equal(masters_now(&masters), A);
    assert_non_null(strstr(bad, "\"a b\" (not an address)"));
    assert_non_null(strstr(bad, "\"no-such-host.invalid\" (the name cannot be resolved)"));
    assert_int_equal(masters_parse("a b,c d", &masters, bad), GFS_ERR_INVAL);
    assert_int_equal(masters_parse("no-such-host.invalid", &masters, bad), GFS_ERR_CONN);
    assert_int_equal(masters_parse("1.0.0.1,1.0.0.2,1.0.0.3,1.0.0.4,1.0.0.5,1.0.0.6,1.0.0.7,"
                                   "1.0.0.8,1.0.0.9,1.0.0.10",
                                   &masters, bad),
                     GFS_ERR_INVAL);
    assert_true(masters_is_valid("a:1,b,c:7400"));
    assert_true(masters_is_valid("a:1,b c"));
    assert_false(masters_is_valid(""));
    assert_false(masters_is_valid("a:x,b:y"));
    assert_false(masters_is_valid("1,2,3,4,5,6,7,8,9,10"));
}

static void names_are_told_from_addresses(void **state)
{
    assert_true(masters_has_names("10.0.0.1:7400,master"));
    assert_true(masters_has_names("fade.bed"));
    assert_false(masters_has_names(A ",[fe80::1]:7400,7400"));
}

static void who_moved_is_found_where_its_name_leads_now(void **state)
{
    struct masters masters = parsed(A), fresh = parsed(B), old = parsed(A);

    assert_false(masters_renew(&masters, &old));
    assert_true(masters_renew(&masters, &fresh));
    assert_int_equal(masters.count, 1);
    assert_true(masters.known);
    assert_string_equal(masters_now(&masters), B);

    masters = three();
    fresh = parsed(A "," B "," D);
    masters_failed(&masters, C, GFS_ERR_CONN, "refused", NULL);
    assert_true(masters_renew(&masters, &fresh));
    assert_int_equal(masters.count, 3);
    assert_string_equal(masters.list[2].addr, D);
    assert_string_equal(masters_now(&masters), A);
    fresh = parsed(C); /* the others are reached: they keep their places */
    assert_true(masters_renew(&masters, &fresh));
    assert_int_equal(masters.count, 4);
}

static void a_sole_master_is_joined_only_by_its_own_group(void **state)
{
    struct masters masters = parsed(A);

    assert_false(masters_add_group(&masters, ""));
    assert_false(masters_add_group(&masters, A));
    assert_false(masters_add_group(&masters, B "," C));
    assert_true(masters_add_group(&masters, B "," A ",a-name:7400"));
    assert_int_equal(masters.count, 2);
    assert_false(masters_add_group(&masters, A "," B "," C));
    masters_failed(&masters, A, GFS_ERR_CONN, "refused", NULL);
    assert_string_equal(masters_now(&masters), B);
}

static void a_leader_that_moves_often_is_still_found(void **state)
{
    struct masters masters = three();

    for (uint32_t term = 10; term < 10 + 3 * MASTERS_MAX; term++) {
        char addr[ADDR_TEXT_MAX_BYTES];
        snprintf(addr, sizeof(addr), "10.0.1.%u:7400", term);
        follows(&masters, B, term, addr);
        assert_true(masters.known);
        assert_string_equal(masters_now(&masters), addr);
        masters_failed(&masters, addr, GFS_ERR_CONN, "refused", NULL);
    }
}

static void one_alone_is_always_asked(void **state)
{
    struct masters masters = parsed(A);

    masters_failed(&masters, A, GFS_ERR_CONN, "refused", NULL);
    assert_true(masters.known);
    assert_string_equal(masters_now(&masters), A);
    assert_true(masters_answered(&masters, A, 0));
}

static void a_failed_leader_is_left_and_the_next_one_found(void **state)
{
    struct masters masters = three();

    masters_failed(&masters, A, GFS_ERR_CONN, "refused", NULL);
    assert_false(masters.known && strcmp(masters_now(&masters), A) == 0);
    follows(&masters, B, 5, A); /* it has not noticed yet */
    assert_false(masters.known);
    follows(&masters, C, 6, B);
    assert_true(masters.known);
    assert_string_equal(masters_now(&masters), B);
    leads(&masters, B, 6);
    assert_string_equal(masters_now(&masters), B);
    leads(&masters, A, 5); /* woke up */
    assert_string_equal(masters_now(&masters), B);
    assert_false(masters_answered(&masters, A, 5));
    assert_true(masters_answered(&masters, B, 6));
}

static void who_is_named_is_asked_at_once(void **state)
{
    struct masters masters = three();

    masters_failed(&masters, A, GFS_ERR_NOT_LEADER, "", C);
    assert_true(masters.known);
    assert_string_equal(masters_now(&masters), C);
    /* two that name each other are not asked for ever */
    masters_failed(&masters, C, GFS_ERR_NOT_LEADER, "", A);
    assert_false(masters.known);
}

static void a_leader_beyond_the_list_is_taken_in(void **state)
{
    struct masters masters = parsed(A);

    masters_failed(&masters, A, GFS_ERR_NOT_LEADER, "", D);
    assert_int_equal(masters.count, 2);
    assert_string_equal(masters_now(&masters), D);
    masters_failed(&masters, D, GFS_ERR_NOT_LEADER, "", "not numeric:1");
    assert_int_equal(masters.count, 2);
    for (int i = 1; i < 20; i++) {
        char addr[32];

        snprintf(addr, sizeof(addr), "10.1.0.%d:7400", i);
        masters_failed(&masters, A, GFS_ERR_NOT_LEADER, "", addr);
    }
    assert_int_equal(masters.count, MASTERS_MAX);
}

static void most_say_which_cluster_it_is(void **state)
{
    struct masters masters = parsed(A "," B "," C);
    char text[MASTERS_TEXT_BYTES];

    other(&masters, A, 9);
    assert_false(masters_is_enough(&masters));
    leads(&masters, C, 1);
    assert_false(masters_is_enough(&masters));
    follows(&masters, B, 1, C);
    assert_true(masters_is_enough(&masters));
    masters_settle(&masters);
    assert_string_equal(masters_now(&masters), C);
    assert_int_equal(masters.term, 1);
    masters_foreign_text(&masters, text);
    assert_string_equal(text, A " (of another cluster)");
    other(&masters, A, 99);
    assert_string_equal(masters_now(&masters), C);
    assert_int_equal(masters.term, 1);
}

static void a_master_is_used_again_when_it_is_back_in_our_cluster(void **state)
{
    struct masters masters = parsed(A "," B);

    leads(&masters, A, 1);
    follows(&masters, B, 1, A);
    masters_settle(&masters);
    masters_failed(&masters, A, GFS_ERR_OTHER_CLUSTER, "", NULL);
    other(&masters, B, 9);
    assert_false(masters.known);
    leads(&masters, B, 2);
    assert_true(masters.known);
    assert_string_equal(masters_now(&masters), B);
    assert_true(masters.list[0].foreign);
}

static void of_two_clusters_the_first_named_is_it(void **state)
{
    struct masters masters = parsed(A "," B);

    other(&masters, B, 0);
    leads(&masters, A, 0);
    assert_true(masters_is_enough(&masters));
    masters_settle(&masters);
    assert_string_equal(masters_now(&masters), A);
}

static void the_dead_are_named_with_the_reason(void **state)
{
    struct masters masters = parsed(A "," B);
    char text[MASTERS_TEXT_BYTES];

    masters_failed(&masters, A, GFS_ERR_CONN, A ": Connection refused", NULL);
    assert_false(masters_is_enough(&masters));
    masters_failed(&masters, A, GFS_ERR_TIMEOUT, "no answer", NULL);
    masters_failed(&masters, B, GFS_ERR_TIMEOUT, "no answer", NULL);
    assert_true(masters_is_enough(&masters));
    masters_settle(&masters);
    assert_false(masters.settled || masters.known);
    masters_text(&masters, text);
    assert_string_equal(text, A " (Connection refused), " B " (no answer)");
}

static void the_term_of_a_candidate_that_was_lost_is_nobodys(void **state)
{
    struct masters masters = three();

    follows(&masters, C, 9, "");
    leads(&masters, B, 6);
    assert_true(masters.known);
    assert_string_equal(masters_now(&masters), B);
    assert_true(masters_answered(&masters, B, 6));
}

static void who_was_told_of_one_learns_the_others(void **state)
{
    struct masters masters = parsed(A);
    Gfs__Pong pong = GFS__PONG__INIT;
    char all[] = B "," A "," C, odd[] = ",,a name:1," D ",", many[400] = "";

    masters_heard_pong(&masters, A, 5, &pong); /* it is the only one */
    assert_int_equal(masters.count, 1);
    pong.masters = all;
    masters_heard_pong(&masters, A, 5, &pong);
    assert_int_equal(masters.count, 3);
    assert_true(masters.known);
    assert_string_equal(masters_now(&masters), A);
    masters_failed(&masters, A, GFS_ERR_CONN, "", NULL);
    assert_false(masters.known);
    assert_string_not_equal(masters_now(&masters), A);
    leads(&masters, C, 6);
    assert_string_equal(masters_now(&masters), C);
    pong.masters = odd;
    masters_heard_pong(&masters, C, 6, &pong);
    assert_int_equal(masters.count, 4);
    for (int i = 0; i < 20; i++)
        snprintf(many + strlen(many), sizeof(many) - strlen(many), "10.1.0.%d:7400,", i);
    pong.masters = many;
    masters_heard_pong(&masters, C, 6, &pong);
    assert_int_equal(masters.count, MASTERS_MAX);
    assert_string_equal(masters_now(&masters), C);
}

static void a_group_that_runs_on_other_directories_is_followed(void **state)
{
    struct masters masters = parsed(A "," B "," C);
    leads(&masters, A, 7);
    masters_settle(&masters);
    assert_true(masters_answered(&masters, A, 7));
    follows(&masters, C, 7, A);
    masters_failed(&masters, A, GFS_ERR_CONN, "", NULL);

    leads(&masters, B, 6); /* it may only have missed the election */
    follows(&masters, A, 5, "");
    assert_false(masters_answered(&masters, B, 6));

    follows(&masters, A, 6, B);
    assert_true(masters.known);
    assert_string_equal(masters_now(&masters), B);
    assert_true(masters_answered(&masters, B, 6));
    assert_false(masters_answered(&masters, C, 5));

    leads(&masters, B, 4); /* alone, it is a single master that lacks --term */
    assert_true(masters_is_old(&masters, 1));
    follows(&masters, C, 4, B);
    leads(&masters, B, 4);
    assert_true(masters_answered(&masters, B, 4));
}

static void a_majority_that_elects_a_leader_is_waited_for(void **state)
{
    static const uint8_t empty[GFS_UUID_BYTES];
    struct masters masters = parsed(A "," B "," C);

    follows(&masters, A, 4, "");
    masters_heard(&masters, &(struct masters_word){
                                .addr = C, .cluster_id = empty, .follows = true, .leader = ""});
    assert_false(masters_may_be_slow(&masters));
    follows(&masters, B, 4, "");
    assert_true(masters_may_be_slow(&masters));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_name_may_stand_for_all_masters),
        cmocka_unit_test(the_term_of_a_candidate_that_was_lost_is_nobodys),
        cmocka_unit_test(who_was_told_of_one_learns_the_others),
        cmocka_unit_test(a_group_that_runs_on_other_directories_is_followed),
        cmocka_unit_test(lists_are_parsed),
        cmocka_unit_test(wrong_ones_are_told_and_the_others_taken),
        cmocka_unit_test(names_are_told_from_addresses),
        cmocka_unit_test(who_moved_is_found_where_its_name_leads_now),
        cmocka_unit_test(a_sole_master_is_joined_only_by_its_own_group),
        cmocka_unit_test(a_leader_that_moves_often_is_still_found),
        cmocka_unit_test(one_alone_is_always_asked),
        cmocka_unit_test(a_failed_leader_is_left_and_the_next_one_found),
        cmocka_unit_test(who_is_named_is_asked_at_once),
        cmocka_unit_test(a_leader_beyond_the_list_is_taken_in),
        cmocka_unit_test(most_say_which_cluster_it_is),
        cmocka_unit_test(a_master_is_used_again_when_it_is_back_in_our_cluster),
        cmocka_unit_test(of_two_clusters_the_first_named_is_it),
        cmocka_unit_test(the_dead_are_named_with_the_reason),
        cmocka_unit_test(a_majority_that_elects_a_leader_is_waited_for),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
