/* The comparison of replicas: what counts as a difference, and who has the majority. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "master/chunks/compare/compare.h"

#define RANGE_BYTES (COMPARE_RANGE_BLOCKS * GFS_BLOCK_SIZE_BYTES)

static struct compare compare;
static struct compare_answer answers[GFS_GOAL_MAX];

static void begin(uint16_t replicas, uint32_t length_bytes)
{
    memset(answers, 0, sizeof(answers));
    compare_begin(&compare, length_bytes);
    for (uint16_t slot = 0; slot < replicas; slot++) {
        compare_add(&compare, slot, GFS_OK);
    }
}

/* One letter for each replica's first block of the range. */
static void take(const char *letters)
{
    for (size_t i = 0; letters[i] != '\0'; i++) {
        answers[i].digests[0][COMPARE_DIGEST_BYTES - 1] = (uint8_t)letters[i];
    }
    compare_take(&compare, answers);
}

static enum compare_verdict vote(const char *letters)
{
    begin((uint16_t)strlen(letters), 1);
    take(letters);
    return compare_verdict(&compare);
}

static void only_more_than_half_is_a_majority(void **state)
{
    assert_int_equal(vote("aaa"), COMPARE_EQUAL);
    assert_int_equal(vote("ab"), COMPARE_DIFFERENT);
    assert_int_equal(vote("abc"), COMPARE_DIFFERENT);
    assert_int_equal(vote("abab"), COMPARE_DIFFERENT);
    assert_int_equal(vote("abcb"), COMPARE_DIFFERENT);
    assert_int_equal(vote("abcbb"), COMPARE_MAJORITY);
    for (uint8_t i = 0; i < 5; i++) {
        assert_int_equal(compare_is_outvoted(&compare, i), i == 0 || i == 2);
    }
}

static void the_vote_is_on_whole_replicas(void **state)
{
    begin(3, RANGE_BYTES + 1);
    take("baa");
    assert_int_equal(compare_range_end(&compare), RANGE_BYTES + 1);
    take("aba");
    assert_int_equal(compare_verdict(&compare), COMPARE_DIFFERENT);
}

static void a_write_in_progress_is_no_difference(void **state)
{
    begin(3, RANGE_BYTES);
    answers[0].serial = 1;
    take("baa");
    assert_int_equal(compare_range_end(&compare), GFS_BLOCK_SIZE_BYTES);
    answers[0].serial = 0;
    answers[2].changing = true;
    take("baa");
    assert_int_equal(compare.block, 0);
    take("bbb");
    assert_int_equal(compare_range_end(&compare), RANGE_BYTES);
    take("aaa");
    assert_int_equal(compare_verdict(&compare), COMPARE_EQUAL);
}

static void a_block_that_never_rests_ends_the_comparison_without_a_repair(void **state)
{
    for (int differs = 0; differs <= 1; differs++) {
        begin(3, RANGE_BYTES + 1);
        take(differs ? "baa" : "aaa");
        answers[1].changing = true;
        for (uint32_t i = 0; i < COMPARE_RETRIES_MAX; i++) {
            take("aba");
        }
        assert_int_equal(compare_verdict(&compare), differs ? COMPARE_DIFFERENT : COMPARE_CHANGING);
    }
}

static void every_replica_must_take_part(void **state)
{
    for (int differs = 0; differs <= 1; differs++) {
        enum compare_verdict expected = differs ? COMPARE_DIFFERENT : COMPARE_INCOMPLETE;
        begin(5, 1);
        answers[0].err = GFS_ERR_UNSUPPORTED;
        take(differs ? "xaaab" : "xaaaa");
        assert_int_equal(compare_verdict(&compare), expected);
        begin(3, 1);
        compare.lacks_replica = true;
        take(differs ? "aab" : "aaa");
        assert_int_equal(compare_verdict(&compare), expected);
    }
}

static void a_busy_server_is_asked_again(void **state)
{
    begin(2, 1);
    answers[1].err = GFS_ERR_BUSY;
    take("ax");
    answers[1].err = GFS_OK;
    take("aa");
    assert_int_equal(compare_verdict(&compare), COMPARE_EQUAL);
}

static const uint16_t HOLDERS[] = {0, 1, 2, 3, 4};

static enum compare_verdict vote_on(const struct voters *voters, uint64_t handle,
                                    const char *letters)
{
    vote(letters);
    voters_apply(voters, handle, &compare);
    return compare_verdict(&compare);
}

static void a_copy_has_no_vote(void **state)
{
    struct voters voters = {0};
    voters_note_copy(&voters, 1, HOLDERS, 2, 2);
    voters_inherit(&voters, 1, 2);
    assert_int_equal(vote_on(&voters, 1, "abb"), COMPARE_DIFFERENT);
    assert_int_equal(vote_on(&voters, 2, "abb"), COMPARE_DIFFERENT);
    assert_int_equal(vote_on(&voters, 1, "aab"), COMPARE_MAJORITY);
    voters_forget(&voters, 1);
    assert_int_equal(vote_on(&voters, 1, "abb"), COMPARE_MAJORITY);
    for (uint16_t slot = 3; slot < 3 * GFS_GOAL_MAX; slot++) {
        voters_note_copy(&voters, 2, HOLDERS, 2, slot);
    }
    assert_int_equal(vote_on(&voters, 2, "aab"), COMPARE_DIFFERENT);
    voters_release(&voters);
}

static void losing_voters_creates_no_majority(void **state)
{
    struct voters voters = {0};
    vote("abbaa");
    voters_note_conflict(&voters, 1, &compare);
    assert_int_equal(vote_on(&voters, 1, "abb"), COMPARE_DIFFERENT);
    assert_int_equal(vote_on(&voters, 1, "abbaa"), COMPARE_MAJORITY);
    voters_release(&voters);
}

static void the_tables_are_bounded_and_copies_displace_no_conflict(void **state)
{
    struct voters voters = {0};
    vote("ab");
    voters_note_conflict(&voters, 1, &compare);
    for (uint64_t handle = 1; handle <= VOTERS_CHUNKS_MAX + 2; handle++) {
        voters_note_copy(&voters, handle, HOLDERS, 2, 2);
    }
    assert_true(voters_differ(&voters, 1));
    assert_false(voters_differ(&voters, 3));
    assert_int_equal(vote_on(&voters, 1, "abb"), COMPARE_DIFFERENT);
    assert_int_equal(vote_on(&voters, 2, "abb"), COMPARE_MAJORITY);
    assert_int_equal(vote_on(&voters, 3, "abb"), COMPARE_DIFFERENT);
    voters_release(&voters);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_more_than_half_is_a_majority),
        cmocka_unit_test(the_vote_is_on_whole_replicas),
        cmocka_unit_test(a_write_in_progress_is_no_difference),
        cmocka_unit_test(a_block_that_never_rests_ends_the_comparison_without_a_repair),
        cmocka_unit_test(every_replica_must_take_part),
        cmocka_unit_test(a_copy_has_no_vote),
        cmocka_unit_test(losing_voters_creates_no_majority),
        cmocka_unit_test(the_tables_are_bounded_and_copies_displace_no_conflict),
        cmocka_unit_test(a_busy_server_is_asked_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
