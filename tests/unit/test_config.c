/* config: where values come from, and what is said about bad ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/base/base.h"
#include "common/process/process.h"

struct values {
    const char *data, *listen, *advertise;
    enum log_level log_level;
    uint64_t lease_ms, cache_bytes, chunk_bytes;
    bool sync_writes;
    unsigned medium;
};

static const struct config_option options[] = {
    {"data", CONFIG_STRING, offsetof(struct values, data), NULL, 1, 8, "DIR", "where to keep it",
     false},
    {"advertise", CONFIG_ADDR, offsetof(struct values, advertise), "", 0, 0, "ADDR:PORT",
     "where others reach it", false},
    {"log_level", CONFIG_LEVEL, offsetof(struct values, log_level), "info", 0, 0, "LEVEL", "level",
     true},
    {"chunk_size", CONFIG_POWER, offsetof(struct values, chunk_bytes), "64M", 1 << 20, 1 << 30,
     "BYTES", "size of chunks", true},
    {"listen", CONFIG_ADDR, offsetof(struct values, listen), "127.0.0.1:7400", 0, 0, "ADDR:PORT",
     "where to serve", true},
    {"lease_ms", CONFIG_U64, offsetof(struct values, lease_ms), "15000", 1000, 600000, "MS",
     "how long a lease lasts", false},
    {"cache_size", CONFIG_SIZE, offsetof(struct values, cache_bytes), "8M", 1024, (uint64_t)1 << 40,
     "BYTES", "cache", true},
    {"sync_writes", CONFIG_BOOL, offsetof(struct values, sync_writes), "false", 0, 0, "",
     "sync each write", true},
    {"medium", CONFIG_CHOICE, offsetof(struct values, medium), "flat", 0, 0, "tree|flat",
     "how it is kept", true},
};

static bool check(const void *values, char *ret_why)
{
    const struct values *given = values;

    if (given->cache_bytes <= given->chunk_bytes)
        return true;
    snprintf(ret_why, CONFIG_WHY_BYTES, "--cache-size: more than --chunk-size");
    return false;
}

static struct config_program program = {
    .name = "gfs-test",
    .summary = "a program for the test",
    .examples = "  gfs-test --data /d",
    .options = options,
    .option_count = sizeof(options) / sizeof(options[0]),
    .check = check,
};

static char said[16384];

/* Parses with stdout and stderr collected in `said`. */
static enum config_result parse(struct values *values, const char *const *args)
{
    char *argv[16] = {(char *)"gfs-test"};
    FILE *file = tmpfile();
    int argc = 1, out = dup(1), err = dup(2);
    enum config_result result;
    size_t len;

    while (*args)
        argv[argc++] = (char *)*args++;
    fflush(stdout);
    fflush(stderr);
    dup2(fileno(file), 1);
    dup2(fileno(file), 2);
    result = config_parse(&program, argc, argv, values);
    fflush(stdout);
    fflush(stderr);
    dup2(out, 1);
    dup2(err, 2);
    close(out);
    close(err);
    rewind(file);
    len = fread(said, 1, sizeof(said) - 1, file);
    said[len] = '\0';
    fclose(file);
    return result;
}
#define PARSE(values, ...) parse(values, (const char *const[]){__VA_ARGS__, NULL})

static void make_file(char *path, const char *text)
{
    int fd;

    strcpy(path, "/tmp/test_config-XXXXXX");
    fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, text, strlen(text)), (int)strlen(text));
    close(fd);
}

static void defaults_are_used(void **state)
{
    struct values values;

    assert_int_equal(PARSE(&values, "--data", "/d"), CONFIG_RUN);
    assert_string_equal(values.data, "/d");
    assert_string_equal(values.listen, "127.0.0.1:7400");
    assert_int_equal(values.lease_ms, 15000);
    assert_int_equal(values.cache_bytes, 8 << 20);
    assert_false(values.sync_writes);
    assert_string_equal(values.advertise, "");
    assert_int_equal(values.log_level, LOG_INFO);
    assert_int_equal(values.chunk_bytes, 64 << 20);
    config_release(&program, &values);
    assert_null(values.data);
    assert_null(values.listen);
}

static void command_line_wins_over_file_wins_over_default(void **state)
{
    struct values values;
    char path[64];

    make_file(path, "# a comment\n\n  lease_ms = 2000  # why not\nlisten=h:1\ncache-size = 2m\n"
                    "sync_writes = yes\n");
    assert_int_equal(PARSE(&values, "--listen", "h:2", "--config", path, "--data=/e"), CONFIG_RUN);
    assert_string_equal(values.listen, "h:2");
    assert_int_equal(values.lease_ms, 2000);
    assert_int_equal(values.cache_bytes, 2 << 20);
    assert_true(values.sync_writes);
    assert_string_equal(values.data, "/e");
    config_release(&program, &values);
    unlink(path);
}

static void booleans_need_no_value(void **state)
{
    struct values values;

    assert_int_equal(PARSE(&values, "--sync-writes", "--data", "/d"), CONFIG_RUN);
    assert_true(values.sync_writes);
    config_release(&program, &values);
    assert_int_equal(PARSE(&values, "--sync-writes", "false", "--data", "/d"), CONFIG_RUN);
    assert_false(values.sync_writes);
    config_release(&program, &values);
    assert_int_equal(PARSE(&values, "--sync-writes=0", "--data", "/d"), CONFIG_RUN);
    assert_false(values.sync_writes);
    config_release(&program, &values);
}

static void bad_usage_is_one_line_with_the_reason(void **state)
{
    static const struct {
        const char *args[4], *text;
    } cases[] = {
        {{"--data", "/d", "--foo"}, "gfs-test: unknown option --foo (see --help)\n"},
        {{"--data", "/d", "--foo=1"}, "gfs-test: unknown option --foo (see --help)\n"},
        {{"--data"}, "gfs-test: option --data needs a value (see --help)\n"},
        {{"--data", "--sync-writes"}, "gfs-test: option --data needs a value (see --help)\n"},
        {{"--data", "--listen=x"}, "gfs-test: option --data needs a value (see --help)\n"},
        {{"--data", "--config", "f"}, "gfs-test: option --data needs a value (see --help)\n"},
        {{"--data", "--check-config"}, "gfs-test: option --data needs a value (see --help)\n"},
        {{"--config", "--data", "/d"}, "gfs-test: option --config needs a value (see --help)\n"},
        {{"--data", "--other", "stray"}, "gfs-test: unexpected argument stray (see --help)\n"},
        {{"--data=--listen", "--foo"}, "gfs-test: unknown option --foo (see --help)\n"},
        {{"--listen", "x"}, "gfs-test: missing option --data (see --help)\n"},
        {{"--data", "/d", "stray"}, "gfs-test: unexpected argument stray (see --help)\n"},
        {{"--data", "/d", "--lease-ms=5"},
         "gfs-test: --lease-ms: \"5\" is out of range: 1000 to 600000 milliseconds (1s to 10m) "
         "(see --help)\n"},
        {{"--data", "/d", "--lease-ms=2000x"},
         "gfs-test: --lease-ms: \"2000x\" is not a duration; write it as 500ms, 5s or 2m, or as a "
         "number of milliseconds (see --help)\n"},
        {{"--data", "/d", "--lease-ms=-1"},
         "gfs-test: --lease-ms: \"-1\" is not a duration; write it as 500ms, 5s or 2m, or as a "
         "number of milliseconds (see --help)\n"},
        {{"--data", "/d", "--cache-size=99999999999999T"}, "is not a size"},
        {{"--data", "/d", "--sync-writes=maybe"}, "is neither true nor false"},
        {{"--data="}, "--data: \"\" has 0 bytes: 1 to 8"},
        {{"--data=/too/long"}, "--data: \"/too/long\" has 9 bytes: 1 to 8"},
        {{"--data", "/d", "--listen=a:b"}, "--listen: \"a:b\" is not an address"},
        {{"--data", "/d", "--listen=h:65536"}, "is not an address"},
        {{"--data", "/d", "--listen="}, "is not an address"},
        {{"--data", "/d", "--advertise=a b"}, "is not an address"},
        {{"--data", "/d", "--log-level=loud"},
         "gfs-test: --log-level: \"loud\" is not debug, info, warn or error (see --help)\n"},
        {{"--data", "/d", "--chunk-size=3M"}, "--chunk-size: \"3M\" is not a power of two"},
        {{"--data", "/d", "--chunk-size=2G"}, "is out of range: 1M to 1G"},
        {{"--data", "/d", "--medium=tree|flat"}, "--medium: \"tree|flat\" is none of tree|flat"},
        {{"--data", "/d", "--cache-size=65M"},
         "--cache-size: more than --chunk-size (see --help)\n"},
        {{"--config", "/nonexistent/file"}, "cannot open /nonexistent/file"},
    };
    struct values values;

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_int_equal(parse(&values, cases[i].args), CONFIG_EXIT_USAGE);
        assert_non_null(strstr(said, cases[i].text));
        assert_ptr_equal(strchr(said, '\n'), said + strlen(said) - 1);
    }
}

static void bad_file_lines_name_file_and_line(void **state)
{
    static const char *const texts[] = {"lease_ms = 2000\nnonsense\n", "\nwhat = 1\n",
                                        "#\nlease_ms = 1\n"};
    struct values values;
    char path[64], where[80];

    for (size_t i = 0; i < 3; i++) {
        make_file(path, texts[i]);
        assert_int_equal(PARSE(&values, "--data=/d", "--config", path), CONFIG_EXIT_USAGE);
        snprintf(where, sizeof(where), "%s:2: ", path);
        assert_non_null(strstr(said, where));
        unlink(path);
    }
}

static void only_the_section_that_is_wanted_counts(void **state)
{
    struct values values;
    char path[64];

    make_file(path, "lease_ms = 2000\n[one]\nlease_ms = 3000\n [ two ] \nlisten = h:2\nbad\n");
    assert_int_equal(PARSE(&values, "--data=/d", "--config", path), CONFIG_EXIT_USAGE);
    program.section = "";
    assert_int_equal(PARSE(&values, "--data=/d", "--config", path), CONFIG_RUN);
    assert_int_equal(values.lease_ms, 2000);
    config_release(&program, &values);
    program.section = "one";
    assert_int_equal(PARSE(&values, "--data=/d", "--config", path), CONFIG_RUN);
    assert_int_equal(values.lease_ms, 3000);
    assert_string_equal(values.listen, "127.0.0.1:7400");
    config_release(&program, &values);
    program.section = "two";
    assert_int_equal(PARSE(&values, "--data=/d", "--config", path), CONFIG_EXIT_USAGE);
    assert_non_null(strstr(said, ":6: expected `name = value`"));
    program.section = "three";
    assert_int_equal(PARSE(&values, "--data=/d", "--config", path), CONFIG_EXIT_USAGE);
    assert_non_null(strstr(said, "there is no [three]"));
    program.section = NULL;
    unlink(path);
}

static void help_and_version_print_and_end(void **state)
{
    struct values values;

    assert_int_equal(PARSE(&values, "--help"), CONFIG_EXIT_OK);
    assert_non_null(strstr(said, "usage: gfs-test"));
    assert_non_null(strstr(said, "--lease-ms MS"));
    assert_non_null(strstr(said, "(default 15000, 1000 to 600000)"));
    assert_non_null(strstr(said, "(required)"));
    assert_non_null(strstr(said, "(default 8M, 1K to 1T, live)"));
    assert_non_null(strstr(said, "gfs-test --data /d"));
    assert_int_equal(PARSE(&values, "--help-markdown"), CONFIG_EXIT_OK);
    assert_non_null(strstr(said, "| `--lease-ms MS` | 15000 | 1000 to 600000 | how long "));
    assert_non_null(strstr(said, "| `--data DIR` | required |  | where to keep it |"));
    assert_int_equal(PARSE(&values, "--version"), CONFIG_EXIT_OK);
    char version[128];
    snprintf(version, sizeof(version), "gfs-test %s\n", version_with_commit());
    assert_string_equal(said, version);
}

static void description_lists_every_value(void **state)
{
    struct values values;
    char text[512], little[10];

    assert_int_equal(PARSE(&values, "--data", "/d"), CONFIG_RUN);
    config_describe(&program, &values, text, sizeof(text));
    assert_string_equal(text, "data=\"/d\" advertise=\"\" log_level=info chunk_size=67108864 "
                              "listen=\"127.0.0.1:7400\" lease_ms=15000 "
                              "cache_size=8388608 sync_writes=false medium=flat");
    config_describe(&program, &values, little, sizeof(little));
    assert_string_equal(little, "data=\"/d\"");
    config_release(&program, &values);
}

static void live_options_are_set_within_their_bounds(void **state)
{
    struct values values;
    char reason[CONFIG_REASON_BYTES], text[CONFIG_VALUE_TEXT_BYTES];
    const struct config_option *cache = config_option_named(&program, "cache-size");

    assert_int_equal(PARSE(&values, "--data", "/d"), CONFIG_RUN);
    assert_non_null(cache);
    assert_int_equal(config_set_live(&program, &values, "cache_size", "5M", reason), GFS_OK);
    assert_int_equal(values.cache_bytes, 5 << 20);
    config_format(cache, &values, text);
    assert_string_equal(text, "5M");
    config_range(cache, text);
    assert_string_equal(text, "1K to 1T");
    assert_int_equal(config_set_live(&program, &values, "sync_writes", "yes", reason), GFS_OK);
    assert_true(values.sync_writes);
    assert_int_equal(config_set_live(&program, &values, "log_level", "warn", reason), GFS_OK);
    assert_int_equal(values.log_level, LOG_WARN);
    config_release(&program, &values);
}

static void what_cannot_be_set_stays(void **state)
{
    struct values values;
    char reason[CONFIG_REASON_BYTES];
    const struct {
        const char *name, *value;
        enum gfs_err err;
        const char *reason;
    } cases[] = {
        {"none", "1", GFS_ERR_NOT_FOUND, "is not an option of gfs-test"},
        {"lease_ms", "2000", GFS_ERR_PERM, "is read at start only"},
        {"listen", "127.0.0.1:1", GFS_ERR_PERM, "is read at start only"}, /* a text */
        {"cache_size", "1", GFS_ERR_INVAL, "is out of range: 1K to 1T"},
        {"cache_size", "x", GFS_ERR_INVAL, "is not a size; write it as 500M, 10GiB or 1.5T"},
        {"chunk_size", "3M", GFS_ERR_INVAL, "is not a power of two, such as 4M or 64MiB"},
        {"sync_writes", "", GFS_ERR_INVAL, "is neither true nor false"},
    };

    assert_int_equal(PARSE(&values, "--data", "/d"), CONFIG_RUN);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct values before = values;

        assert_int_equal(config_set_live(&program, &values, cases[i].name, cases[i].value, reason),
                         cases[i].err);
        assert_string_equal(reason, cases[i].reason);
        assert_memory_equal(&values, &before, sizeof(values));
    }
    config_release(&program, &values);
}

static void files_of_other_systems_are_read(void **state)
{
    struct values values;
    char path[64];

    make_file(path, "\xef\xbb\xbfmedium = tree\r\n\r\nlisten = h:1 # why\r\ndata = /e\r");
    assert_int_equal(PARSE(&values, "--config", path), CONFIG_RUN);
    assert_int_equal(values.medium, 0);
    assert_string_equal(values.listen, "h:1");
    assert_string_equal(values.data, "/e");
    config_release(&program, &values);
    unlink(path);
}

static void a_check_runs_nothing(void **state)
{
    struct values values;
    char path[64];

    assert_int_equal(PARSE(&values, "--check-config", "--data", "/d"), CONFIG_EXIT_OK);
    assert_string_equal(said, "gfs-test: the configuration is good\n"
                              "data = /d\nadvertise =\nlog_level = info\nchunk_size = 64M\n"
                              "listen = 127.0.0.1:7400\nlease_ms = 15000\ncache_size = 8M\n"
                              "sync_writes = false\nmedium = flat\n");
    make_file(path, "data = /d\nleese_ms = 2000\n");
    assert_int_equal(PARSE(&values, "--config", path, "--check-config"), CONFIG_EXIT_USAGE);
    assert_non_null(strstr(said, ":2: unknown option leese_ms; did you mean lease_ms?"));
    unlink(path);
}

/* What was made live, by reload_run. */
static struct {
    unsigned count;
    char text[256];
    bool overridden;
} applied;

static bool apply(void *arg, const char *name, const char *text, char *ret_why)
{
    applied.count++;
    snprintf(applied.text, sizeof(applied.text), "%s=%s", name, text);
    snprintf(ret_why, CONFIG_REASON_BYTES, "of a test");
    return !applied.overridden;
}

static void run_reload(struct reload *reload)
{
    FILE *file = tmpfile();
    int err = dup(2);
    size_t len;

    dup2(fileno(file), 2);
    reload_run(reload);
    dup2(err, 2);
    close(err);
    rewind(file);
    len = fread(said, 1, sizeof(said) - 1, file);
    said[len] = '\0';
    fclose(file);
}

static void rewrite(const char *path, const char *text)
{
    FILE *file = fopen(path, "w");

    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static void a_reload_says_what_changes_and_what_cannot(void **state)
{
    struct values values, now = {0}, next = {0};
    char path[64];
    char *argv[] = {(char *)"gfs-test", (char *)"--data=/d", (char *)"--config", path};
    struct reload reload = {
        .program = &program, .argc = 4, .argv = argv, .now = &now, .next = &next, .apply = apply};

    make_file(path, "cache_size = 1M\nlease_ms = 2000\n");
    assert_int_equal(PARSE(&values, "--data=/d", "--config", path), CONFIG_RUN);
    assert_int_equal(reload_init(&reload, &values), GFS_OK);
    run_reload(&reload);
    assert_int_equal(applied.count, 0);
    assert_non_null(strstr(said, "event=reloaded options_that_differ=0 msg="));

    rewrite(path, "cache_size = 2M\nlease_ms = 3000\nlisten = h:1\n");
    run_reload(&reload);
    assert_int_equal(applied.count, 1);
    assert_string_equal(applied.text, "cache_size=2M");
    assert_non_null(
        strstr(said, "event=option_changed name=cache_size value=\"2M\" before=\"1M\""));
    assert_non_null(
        strstr(said, "event=option_needs_restart name=lease_ms value=\"3000\" now=\"2000\""));
    assert_non_null(strstr(said, "event=option_needs_restart name=listen value=\"h:1\""));
    run_reload(&reload); /* the first is done, the others still are not */
    assert_int_equal(applied.count, 1);
    assert_non_null(strstr(said, "event=reloaded options_that_differ=2 msg="));

    rewrite(path, "cache_size = 3M\nlease_ms = x\n");
    run_reload(&reload);
    assert_int_equal(applied.count, 1);
    assert_non_null(strstr(said, "event=reload_failed why='"));
    assert_non_null(strstr(said, ":2: lease_ms: \"x\" is not a duration"));

    applied.overridden = true;
    rewrite(path, "cache_size = 3M\nlease_ms = 2000\n");
    run_reload(&reload);
    assert_non_null(
        strstr(said, "event=option_overridden name=cache_size value=\"3M\" why=\"of a test\""));
    unlink(path);
    reload_release(&reload);
    config_release(&program, &values);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(defaults_are_used),
        cmocka_unit_test(command_line_wins_over_file_wins_over_default),
        cmocka_unit_test(booleans_need_no_value),
        cmocka_unit_test(bad_usage_is_one_line_with_the_reason),
        cmocka_unit_test(bad_file_lines_name_file_and_line),
        cmocka_unit_test(only_the_section_that_is_wanted_counts),
        cmocka_unit_test(help_and_version_print_and_end),
        cmocka_unit_test(description_lists_every_value),
        cmocka_unit_test(live_options_are_set_within_their_bounds),
        cmocka_unit_test(what_cannot_be_set_stays),
        cmocka_unit_test(files_of_other_systems_are_read),
        cmocka_unit_test(a_check_runs_nothing),
        cmocka_unit_test(a_reload_says_what_changes_and_what_cannot),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
