/* label: words as numbers, and lists of them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/text/label.h"

static void words_are_numbers_and_back(void **state)
{
    static const char *const good[] = {"a",        "ssd",       "dc-1_eu",
                                       "01234567", "nvme-gen4", "a-word-of-31-letters-is-as-much"};
    static const char *const bad[] = {"",    "a-word-of-32-letters-is-too-much",
                                      "SSD", "a b",
                                      "a,b", "\xc3\xa4"};
    char text[LABEL_TEXT_BYTES];
    uint64_t label;
    for (size_t i = 0; i < sizeof(good) / sizeof(*good); i++) {
        assert_true(label_parse(good[i], strlen(good[i]), &label));
        assert_true(label_is(label, good[i]));
        assert_false(label_is(label ^ 1, good[i]));
        label_format_short(label, text);
        assert_string_equal(text, strlen(good[i]) > 8 ? "" : good[i]);
    }
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++) {
        assert_false(label_parse(bad[i], strlen(bad[i]), &label));
    }
    assert_true(label_parse("a", 1, &label));
    assert_false(label_is(label | 'b', "a")); /* a hole in the word */
    assert_false(label_is(0, ""));
    assert_false(label_is(label, "A"));
}

static void lists_are_bounded(void **state)
{
    uint64_t labels[LABEL_LIST_MAX];
    size_t count;
    assert_true(label_parse_list("", labels, &count));
    assert_int_equal(count, 0);
    assert_true(label_parse_list("ssd,eu", labels, &count));
    assert_int_equal(count, 2);
    assert_true(label_parse_list("1,2,3,4,5,6,7,8", labels, &count));
    assert_int_equal(count, LABEL_LIST_MAX);
    static const char *const bad[] = {
        "1,2,3,4,5,6,7,8,9", ",", "a,", ",a", "a,,b", "a-word-of-32-letters-is-too-much"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++) {
        assert_false(label_parse_list(bad[i], labels, &count));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(words_are_numbers_and_back),
        cmocka_unit_test(lists_are_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
