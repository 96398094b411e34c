/* log: what a line looks like. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/process/log.h"
#include "common/process/log_json.h"

static int saved_stderr, read_end;

static void capture(void)
{
    int ends[2];

    assert_int_equal(pipe(ends), 0);
    saved_stderr = dup(STDERR_FILENO);
    dup2(ends[1], STDERR_FILENO);
    close(ends[1]);
    read_end = ends[0];
}

static void captured(char *text, size_t text_bytes)
{
    size_t len = 0;
    ssize_t got;

    dup2(saved_stderr, STDERR_FILENO);
    close(saved_stderr);
    while ((got = read(read_end, text + len, text_bytes - 1 - len)) > 0)
        len += (size_t)got;
    text[len] = '\0';
    close(read_end);
}

static void a_line_has_time_level_event_and_pairs(void **state)
{
    char text[4096];
    int year, month, day, hour, minute, second, ms, at = 0;

    capture();
    log_event(LOG_WARN, "no_row", "path=\"%s\" free=%d", "/a b", 12);
    captured(text, sizeof(text));
    sscanf(text, "%4d-%2d-%2dT%2d:%2d:%2d.%3dZ %n", &year, &month, &day, &hour, &minute, &second,
           &ms, &at);
    assert_true(at > 0 && year >= 2024);
    assert_string_equal(text + at, "level=warn event=no_row path=\"/a b\" free=12\n");
}

static void lines_below_the_level_are_left_out(void **state)
{
    char text[4096];

    capture();
    log_event(LOG_DEBUG, "unseen", "x=1");
    log_set_level(LOG_ERROR);
    log_event(LOG_WARN, "unseen", "x=1");
    log_event(LOG_ERROR, "seen", "x=1");
    log_set_level(LOG_INFO);
    captured(text, sizeof(text));
    assert_null(strstr(text, "unseen"));
    assert_non_null(strstr(text, "event=seen x=1\n"));
}

static void a_level_has_a_name(void **state)
{
    enum log_level level = LOG_DEBUG;

    assert_true(log_level_parse("error", &level));
    assert_int_equal(level, LOG_ERROR);
    assert_false(log_level_parse("verbose", &level));
    assert_false(log_level_parse("", &level));
    assert_int_equal(level, LOG_ERROR);
    assert_string_equal(log_level_name(LOG_WARN), "warn");
}

static void a_value_cannot_forge_a_second_line(void **state)
{
    char text[4096];

    capture();
    log_event(LOG_INFO, "put", "path=\"%s\"", "a\nlevel=error event=forged\x1b[2J\xc2\x9b");
    captured(text, sizeof(text));
    assert_ptr_equal(strchr(text, '\n'), text + strlen(text) - 1);
    assert_non_null(strstr(text, "a\\x0alevel=error event=forged\\x1b[2J\\xc2\\x9b\""));
}

static void long_lines_are_cut(void **state)
{
    static char value[8000];
    char text[16384];

    memset(value, 'v', sizeof(value) - 1);
    capture();
    log_event(LOG_INFO, "long", "value=%s", value);
    captured(text, sizeof(text));
    assert_int_equal(strlen(text), 2048 - 1);
    assert_int_equal(text[strlen(text) - 1], '\n');
}

static void an_event_ends_with_its_sentence(void **state)
{
    char text[8192];

    capture();
    log_event(LOG_INFO, "leads", "term=%04000d", 1);
    log_set_json(true);
    log_event(LOG_INFO, "snapshot", NULL);
    log_set_json(false);
    captured(text, sizeof(text));
    assert_non_null(strstr(text, "00 msg=\"this master is the leader\"\n"));
    assert_non_null(
        strstr(text, "\"snapshot\",\"msg\":\"a clone was made, as by gfsctl snapshot\"}\n"));
}

static void a_line_can_be_json(void **state)
{
    char text[4096], *rest;

    capture();
    log_set_json(true);
    log_event(LOG_WARN, "no_row", "path=\"%s\" which='%s' free=%d", "/a \"b\" \\c\xff\xc3\xa9",
              "m:1, n:2", 12);
    log_event(LOG_INFO, "cut", "why=\"%s", "no end");
    log_event(LOG_INFO, "bare", NULL);
    log_set_json(false);
    captured(text, sizeof(text));
    assert_memory_equal(text, "{\"time\":\"2", 10);
    rest = strstr(text, ",\"level\"");
    assert_non_null(rest);
    assert_memory_equal(rest,
                        ",\"level\":\"warn\",\"event\":\"no_row\",\"path\":\"/a \\\"b\\\" "
                        "\\\\c\\\\xff\xc3\xa9\",\"which\":\"m:1, n:2\",\"free\":\"12\"}\n",
                        strcspn(rest, "\n") + 1);
    assert_non_null(strstr(text, "\"event\":\"cut\",\"why\":\"no end\"}\n"));
    assert_non_null(strstr(text, "\"event\":\"bare\"}\n"));
}

/* The shortest texts grow most. */
static void json_of_the_longest_line_fits(void **state)
{
    static const char *const units[] = {"a ", "= ", "\" ", "a=\"\" ", "\\", "\xff", "\xff "};
    char line[2048], json[LOG_JSON_BYTES(sizeof(line))];

    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        size_t unit_bytes = strlen(units[i]), len = 0;

        for (; len + unit_bytes < sizeof(line); len += unit_bytes)
            memcpy(line + len, units[i], unit_bytes);
        line[len] = '\0';
        assert_true(log_json(line, json) < sizeof(json));
    }
}

static char sunk[512];
static bool sink(int level, const char *event, const char *text)
{
    snprintf(sunk, sizeof(sunk), "%d %s %s", level, event, text);
    return strcmp(event, "refused") != 0;
}

static void a_journal_gets_it_instead(void **state)
{
    char text[4096];

    log_set_sink(sink);
    capture();
    log_event(LOG_WARN, "no_row", "free=%d", 12);
    log_event(LOG_WARN, "refused", NULL);
    captured(text, sizeof(text));
    assert_string_equal(sunk, "2 refused event=refused");
    assert_null(strstr(text, "no_row"));
    assert_non_null(strstr(text, "level=warn event=refused\n"));
    log_set_json(true);
    capture();
    log_event(LOG_INFO, "as_json", NULL);
    captured(text, sizeof(text));
    assert_non_null(strstr(text, "as_json"));
    log_set_json(false);
    log_set_sink(NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_line_has_time_level_event_and_pairs),
        cmocka_unit_test(lines_below_the_level_are_left_out),
        cmocka_unit_test(a_level_has_a_name),
        cmocka_unit_test(a_value_cannot_forge_a_second_line),
        cmocka_unit_test(long_lines_are_cut),
        cmocka_unit_test(an_event_ends_with_its_sentence),
        cmocka_unit_test(a_line_can_be_json),
        cmocka_unit_test(json_of_the_longest_line_fits),
        cmocka_unit_test(a_journal_gets_it_instead),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
