/* The parsers for counts, sizes, rates and durations, and the escaping of untrusted text. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/base.h"

#define REFUSED         UINT64_C(0xdeadbeef)
#define GIB             (UINT64_C(1) << 30)
#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

struct sample {
    const char *text;
    uint64_t value;
};

static void check(bool (*parse)(const char *, uint64_t *), const struct sample *samples,
                  size_t count)
{
    for (size_t i = 0; i < count; i++) {
        uint64_t value = REFUSED;
        bool is_valid = parse(samples[i].text, &value);

        if (value != samples[i].value || is_valid != (value != REFUSED)) {
            fail_msg("'%s' gives %llu", samples[i].text, (unsigned long long)value);
        }
    }
}

static void sizes(void **state)
{
    static const struct sample samples[] = {{"0", 0},
                                            {"010", 10},
                                            {"512 B", 512},
                                            {"7 bytes", 7},
                                            {"2m", 2 << 20},
                                            {"10G", 10 * GIB},
                                            {"10Gi", 10 * GIB},
                                            {" 10 GiB ", 10 * GIB},
                                            {"10gib", 10 * GIB},
                                            {"10GB", 10000000000},
                                            {"1kB", 1000},
                                            {"1.5G", 3 * GIB / 2},
                                            {"1.1 KiB", 1126},
                                            {"0.1GB", 100000000},
                                            {"15.5E", 31 * GIB * (GIB / 2)},
                                            {"18446744073709551615", UINT64_MAX},
                                            {"18446744073709551616", REFUSED},
                                            {"16E", REFUSED},
                                            {"", REFUSED},
                                            {"G", REFUSED},
                                            {"-1", REFUSED},
                                            {"1.000", REFUSED},
                                            {"1,5G", REFUSED},
                                            {"10 gigs", REFUSED},
                                            {"1 000", REFUSED},
                                            {"1G1M", REFUSED},
                                            {"0x10", REFUSED},
                                            {"64MB/s", REFUSED}};

    check(value_parse_size, samples, COUNT_OF(samples));
}

static void rates_and_counts(void **state)
{
    static const struct sample rates[] = {{"64M", 64 << 20},
                                          {"64MB/s", 64000000},
                                          {"1.5 GiB/s", 3 * GIB / 2},
                                          {"0/s", 0},
                                          {"16.0 MiB a second", 16 << 20},
                                          {"100Mb/s", REFUSED},
                                          {"1G/h", REFUSED}};
    static const struct sample counts[] = {
        {"5000", 5000}, {"5k", 5120}, {"5KB", REFUSED}, {"1.5", REFUSED}, {"5s", REFUSED}};

    check(value_parse_rate, rates, COUNT_OF(rates));
    check(value_parse_count, counts, COUNT_OF(counts));
}

/* A bare number is seconds; the result is milliseconds. */
static bool parse_ms(const char *text, uint64_t *ret_ms)
{
    uint64_t ns;

    if (!value_parse_duration(text, VALUE_SECOND_NS, &ns)) {
        return false;
    }
    *ret_ms = ns / VALUE_MS_NS;
    return true;
}

static void durations(void **state)
{
    static const struct sample samples[] = {
        {"90", 90000},      {"0.25", 250},          {"500ms", 500},           {"5s", 5000},
        {"5m", 300000},     {"1h30m", 5400000},     {"1.5H", 5400000},        {"7d", 604800000},
        {"2w", 1209600000}, {"2 Hours", 7200000},   {"5 min 3 s", 303000},    {"2000 µs", 2},
        {"5M", REFUSED},    {"1h30", REFUSED},      {"30m1h", REFUSED},       {"1h1h", REFUSED},
        {"", REFUSED},      {"h", REFUSED},         {"-5s", REFUSED},         {"1 month", REFUSED},
        {"1:30", REFUSED},  {"99999999w", REFUSED}, {"30000w 9999d", REFUSED}};
    uint64_t ns;

    check(parse_ms, samples, COUNT_OF(samples));
    assert_false(value_parse_duration("90", 0, &ns));
}

static void what_is_printed_is_read_back(void **state)
{
    char text[VALUE_TEXT_BYTES];
    uint64_t back;

    for (uint64_t odd = 0; odd < 100; odd += 9) {
        for (unsigned shift = 0; shift < 57; shift++) {
            value_format_size(odd << shift, text);
            assert_true(value_parse_size(text, &back));
            assert_int_equal(back, odd << shift);
        }
        for (uint64_t unit = 1; unit < VALUE_SECOND_NS * 1000000; unit *= 30) {
            value_format_duration(odd * unit, text);
            assert_true(value_parse_duration(text, 0, &back));
            assert_int_equal(back, odd * unit);
        }
    }
}

static void lists_lose_the_blanks_around_items(void **state)
{
    char text[] = " a , b c,\td ";

    value_trim_list(text);
    assert_string_equal(text, "a,b c,d");
}

static void unsafe_characters_are_escaped(void **state)
{
    static const char *const samples[][2] = {{"Größe 日本 \\x", "Größe 日本 \\x"},
                                             {"a\x1b[2J\n\x7f", "a\\x1b[2J\\x0a\\x7f"},
                                             {"\xc2\x9b \x9b", "\\xc2\\x9b \\x9b"},
                                             {"\xe2\x80\xa8", "\\xe2\\x80\\xa8"},
                                             {"cut \xe6\x97", "cut \\xe6\\x97"}};
    char text[64];

    for (size_t i = 0; i < COUNT_OF(samples); i++) {
        assert_int_equal(escape_text(text, sizeof(text), samples[i][0]), strlen(samples[i][1]));
        assert_string_equal(text, samples[i][1]);
        assert_int_equal(escape_is_needed(samples[i][0]), i != 0);
    }
    escape_text(text, 3, "aö");
    assert_string_equal(text, "a");
    escape_text(text, 5, "a\n");
    assert_string_equal(text, "a");
    *json_text_put(text, "\xc2\x9b\x7f\"", 4, NULL) = '\0';
    assert_string_equal(text, "\"\\u009b\\u007f\\\"\"");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sizes),
        cmocka_unit_test(rates_and_counts),
        cmocka_unit_test(durations),
        cmocka_unit_test(what_is_printed_is_read_back),
        cmocka_unit_test(lists_lose_the_blanks_around_items),
        cmocka_unit_test(unsafe_characters_are_escaped),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
