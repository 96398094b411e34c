/* audit: what is recorded of requests, and files that are full, moved away, or hang. */
#include <dirent.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include <cjson/cJSON.h>

#include "common/audit/audit.h"
#include "common/audit/audit_writer.h"
#include "common/process/process.h"
#include "master.pb-c.h"
#include "policy.pb-c.h"
#include "rpc_rig.h"

#define PATH_BYTES 512

static char dir[64];
static struct audit *audit;
static cJSON *lines; /* of the file that was read last */

static const char *path_of(const char *name)
{
    static char path[PATH_BYTES];

    snprintf(path, sizeof(path), "%s/%s", dir, name);
    return path;
}

static void open_audit(enum audit_mode mode, uint64_t file_bytes, uint32_t files)
{
    const struct audit_options options = {dir, mode, file_bytes, files, false};

    assert_int_equal(audit_new(&options, &audit), GFS_OK);
}

static int begin_test(void **state)
{
    strcpy(dir, "/tmp/gfs-audit-XXXXXX");
    assert_non_null(mkdtemp(dir));
    return setup(state);
}

static int end_test(void **state)
{
    int failed = teardown(state);
    DIR *entries = opendir(dir);
    const struct dirent *entry;

    audit_free(audit);
    audit = NULL;
    cJSON_Delete(lines);
    lines = NULL;
    while ((entry = readdir(entries)))
        unlink(path_of(entry->d_name));
    closedir(entries);
    rmdir(dir);
    return failed;
}

/* Every line must be JSON. */
static int read_lines(const char *name)
{
    FILE *file;
    char *line = NULL;
    size_t line_bytes = 0;

    audit_flush(audit);
    cJSON_Delete(lines);
    lines = cJSON_CreateArray();
    file = fopen(path_of(name), "re");
    while (file && getline(&line, &line_bytes, file) > 0) {
        const char *end;
        cJSON *value = cJSON_ParseWithOpts(line, &end, false);

        assert_non_null(value);
        assert_string_equal(end, "\n");
        cJSON_AddItemToArray(lines, value);
    }
    free(line);
    if (file)
        fclose(file);
    return cJSON_GetArraySize(lines);
}

static const char *text_of(int line, const char *key)
{
    const char *text =
        cJSON_GetStringValue(cJSON_GetObjectItem(cJSON_GetArrayItem(lines, line), key));

    return text ? text : "";
}

static int number_of(int line, const char *key)
{
    const cJSON *value = cJSON_GetObjectItem(cJSON_GetArrayItem(lines, line), key);

    return value ? value->valueint : -1;
}

static void deny(const struct rpc_denied *denied)
{
    struct rpc_audit *requests = audit_requests(audit);

    requests->denied(requests, denied);
}

/* One whose number is in it. */
static void record(int number)
{
    char why[32];

    snprintf(why, sizeof(why), "%d", number);
    deny(&(struct rpc_denied){"10.0.0.7:1", "user ann", "READ", why, NULL});
}

/* ---- requests -------------------------------------------------------------------------------- */

static void ask(enum gfs_msg type, const ProtobufCMessage *msg)
{
    struct rpc_call_args args = {.type = type, .msg = msg};
    struct result result;

    assert_int_equal(call(&result, &args), GFS_ERR_NOT_FOUND);
}

static void serve(void)
{
    const struct rpc_limits limits = {.audit = audit_requests(audit)};

    start_server("127.0.0.1:0", &limits);
    start_client(&client_identity, NULL);
}

static void a_change_is_told_with_who_where_and_what(void **state)
{
    Gfs__RenameRequest rename = GFS__RENAME_REQUEST__INIT;
    [[gnu::nonstring]] uint8_t op_id[16] = "0123456789abcdef";

    rename.from = (ProtobufCBinaryData){2, (uint8_t *)"/a"};
    rename.to = (ProtobufCBinaryData){2, (uint8_t *)"/b"};
    rename.op_id = (ProtobufCBinaryData){16, op_id};
    open_audit(AUDIT_ALL, 1 << 20, 1);
    serve();
    ask(GFS_MSG_RENAME, &rename.base);
    assert_int_equal(read_lines("audit.log"), 1);
    assert_int_equal(strlen(text_of(0, "time")), strlen("2026-12-20T09:00:00.123Z"));
    assert_string_equal(text_of(0, "who"), "ann@host?");
    assert_memory_equal(text_of(0, "from"), "127.0.0.1:", 10);
    assert_string_equal(text_of(0, "what"), "RENAME");
    assert_string_equal(text_of(0, "path"), "/a");
    assert_string_equal(text_of(0, "to"), "/b");
    assert_string_equal(text_of(0, "result"), "NOT_FOUND");
    assert_true(number_of(0, "ms") >= 0);
    assert_int_equal(cJSON_GetArraySize(cJSON_GetArrayItem(lines, 0)), 8);
}

static void what_only_asks_is_no_change(void **state)
{
    Gfs__LookupRequest lookup = GFS__LOOKUP_REQUEST__INIT;
    Gfs__CreateRequest create = GFS__CREATE_REQUEST__INIT;

    open_audit(AUDIT_ALL, 1 << 20, 1);
    serve();
    ask(GFS_MSG_LOOKUP, &lookup.base);
    create.anonymous = true; /* it has no name yet */
    ask(GFS_MSG_CREATE, &create.base);
    assert_int_equal(read_lines("audit.log"), 0);
    create.anonymous = false;
    ask(GFS_MSG_CREATE, &create.base);
    assert_int_equal(read_lines("audit.log"), 1);
    audit_set_mode(audit, AUDIT_DENIED);
    ask(GFS_MSG_CREATE, &create.base);
    record(0);
    assert_int_equal(read_lines("audit.log"), 2);
    audit_set_mode(audit, AUDIT_OFF);
    record(0);
    assert_int_equal(read_lines("audit.log"), 2);
}

/* Names may hold any bytes, and as many as a message. */
static void hostile_names_forge_nothing(void **state)
{
    static const char name[] = "/\",\"result\":\"OK\"}\n{\"who\":\"eve\\\x1b\xff\0\xc3";
    Gfs__MkdirRequest mkdir = GFS__MKDIR_REQUEST__INIT;
    uint8_t *longest = malloc(LARGE);

    open_audit(AUDIT_ALL, 1 << 20, 1);
    serve();
    mkdir.path = (ProtobufCBinaryData){sizeof(name) - 1, (uint8_t *)name};
    ask(GFS_MSG_MKDIR, &mkdir.base);
    for (int byte = 0; byte < 256; byte += 51) {
        memset(longest, byte, LARGE);
        mkdir.path = (ProtobufCBinaryData){100000, longest};
        ask(GFS_MSG_MKDIR, &mkdir.base);
    }
    free(longest);
    assert_int_equal(read_lines("audit.log"), 7);
    assert_string_equal(text_of(0, "result"), "NOT_FOUND");
    assert_memory_equal(text_of(0, "path"), name, strcspn(name, "\xff"));
    assert_memory_equal(text_of(0, "path_hex"), "2f22", 4);
    assert_string_equal(text_of(0, "path_hex") + 2 * (sizeof(name) - 4), "ff00c3");
    assert_string_equal(text_of(2, "what"), "MKDIR");
    assert_int_equal(strlen(text_of(2, "path")) < 16384, 1);
}

/* ---- who was refused ------------------------------------------------------------------------- */

static void refuse(void *arg, struct rpc_request *take_request)
{
    rpc_reply_error(take_request, GFS_ERR_PERM, 0, NULL);
}

static void a_denied_request_is_told_whatever_it_is(void **state)
{
    const struct rpc_events events = {.on_request = refuse};
    Gfs__ReadRequest read = GFS__READ_REQUEST__INIT;
    struct rpc_call_args args = {.type = GFS_MSG_READ, .msg = &read.base};
    struct rpc_limits limits;
    struct result result;

    open_audit(AUDIT_DENIED, 1 << 20, 1);
    limits = (struct rpc_limits){.audit = audit_requests(audit)};
    assert_int_equal(rpc_server_new("127.0.0.1:0", t.loops, 2, &server_identity, &limits, &events,
                                    &t.server),
                     GFS_OK);
    start_client(&client_identity, NULL);
    read.handle = 0x2a;
    assert_int_equal(call(&result, &args), GFS_ERR_PERM);
    assert_int_equal(read_lines("audit.log"), 1);
    assert_string_equal(text_of(0, "what"), "READ");
    assert_string_equal(text_of(0, "chunk"), "000000000000002a");
    assert_string_equal(text_of(0, "result"), "PERM");
}

static void strangers_cannot_fill_the_disk(void **state)
{
    struct rpc_denied stranger = {"10.0.0.7:1", "", "HELLO", "expired", NULL};
    struct rpc_denied server = {"10.0.0.7:1", "chunkserver n1", "LOOKUP", "not his", NULL};
    int count;

    open_audit(AUDIT_DENIED, 1 << 20, 1);
    for (int i = 0; i < 1000; i++)
        deny(&stranger);
    deny(&server);
    count = read_lines("audit.log");
    assert_in_range(count, AUDIT_STRANGERS_PER_S + 1, 900);
    assert_string_equal(text_of(0, "result"), "CREDENTIAL");
    assert_string_equal(text_of(0, "why"), "expired");
    assert_string_equal(text_of(count - 1, "who"), "n1");
    assert_string_equal(text_of(count - 1, "role"), "chunkserver");
}

/* ---- files ----------------------------------------------------------------------------------- */

static int left_out_of_all(void)
{
    int left_out = 0;

    for (int i = 0; i < cJSON_GetArraySize(lines); i++)
        if (number_of(i, "left_out") > 0)
            left_out += number_of(i, "left_out");
    return left_out;
}

static void full_files_are_kept_for_a_while(void **state)
{
    char name[32];
    struct stat st;
    int next = 999;

    open_audit(AUDIT_ALL, 4096, 3);
    for (int i = 0; i < 1000; i++)
        record(i);
    for (int file = 0; file <= 3; file++) {
        snprintf(name, sizeof(name), file ? "audit.log.%d" : "audit.log", file);
        for (int i = read_lines(name) - 1; i >= 0; i--)
            assert_int_equal(atoi(text_of(i, "why")), next--);
        assert_int_equal(stat(path_of(name), &st), 0);
        assert_in_range(st.st_size, 1, 4096);
        assert_int_equal(st.st_mode & 0777, 0600);
    }
    assert_in_range(next, 1, 999 - 4 * 10);
    assert_int_equal(access(path_of("audit.log.4"), F_OK), -1);
}

static void a_file_that_was_moved_away_is_begun_anew(void **state)
{
    char old[PATH_BYTES];

    open_audit(AUDIT_ALL, 1 << 20, 1);
    record(1);
    audit_flush(audit);
    strcpy(old, path_of("audit.log"));
    assert_int_equal(rename(old, path_of("elsewhere")), 0);
    record(2);
    assert_int_equal(read_lines("audit.log"), 1);
    assert_string_equal(text_of(0, "why"), "2");
    assert_int_equal(read_lines("elsewhere"), 1);
}

static void set_file_limit(rlim_t bytes)
{
    struct rlimit limit;

    getrlimit(RLIMIT_FSIZE, &limit);
    limit.rlim_cur = bytes < limit.rlim_max ? bytes : limit.rlim_max;
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
}

static char failures[16];
static bool on_log(int level, const char *event, const char *text)
{
    if (strcmp(event, "audit_failed") == 0)
        strncat(failures, "f", 2);
    if (strcmp(event, "audit_goes_on") == 0)
        strncat(failures, "g", 2);
    return true;
}

static void a_full_disk_is_told_once_and_what_it_cost(void **state)
{
    int count;

    failures[0] = '\0';
    signal(SIGXFSZ, SIG_IGN);
    log_set_sink(on_log);
    open_audit(AUDIT_ALL, 1 << 20, 1);
    record(0);
    audit_flush(audit);
    set_file_limit(1000); /* in the middle of a line */
    for (int i = 1; i < 100; i++) {
        record(i);
        if (i % 10 == 0)
            audit_flush(audit);
    }
    audit_flush(audit);
    set_file_limit(RLIM_INFINITY);
    record(100);
    count = read_lines("audit.log");
    log_set_sink(NULL);
    assert_in_range(count, 2, 20);
    assert_string_equal(text_of(count - 1, "why"), "100");
    assert_int_equal(left_out_of_all() + count, 101);
    assert_string_equal(failures, "fg");
}

/* A pipe that nobody reads stands for the disk. */
static void a_disk_that_hangs_holds_up_nobody(void **state)
{
    const int all = 300000; /* more than both buffers hold */
    uint64_t begin_ms = loop_now_ms();
    char line[4096];
    FILE *pipe;

    assert_int_equal(mkfifo(path_of("audit.log"), 0600), 0);
    open_audit(AUDIT_ALL, 1ull << 40, 1);
    for (int i = 0; i < all; i++)
        record(i);
    assert_true(loop_now_ms() - begin_ms < WAIT_MAX_MS);
    audit_free(audit); /* it gives up */
    audit = NULL;
    assert_true(loop_now_ms() - begin_ms < WAIT_MAX_MS + AUDIT_FLUSH_MS);

    /* What was in the queue is still written, if the disk comes back before the program ends. */
    pipe = fopen(path_of("audit.log"), "re");
    assert_non_null(pipe);
    assert_non_null(fgets(line, sizeof(line), pipe));
    assert_memory_equal(line, "{\"time\":", 8);
    while (fgets(line, sizeof(line), pipe))
        continue; /* its thread ends, and the file with it */
    fclose(pipe);
}

static void what_did_not_fit_into_the_queue_is_counted(void **state)
{
    const int all = 300000; /* more than both buffers hold */
    char line[4096];
    int told = 0, left_out = 0;
    FILE *pipe;

    assert_int_equal(mkfifo(path_of("audit.log"), 0600), 0);
    open_audit(AUDIT_ALL, 1ull << 40, 1);
    for (int i = 0; i < all; i++)
        record(i);
    pipe = fopen(path_of("audit.log"), "re");
    assert_non_null(pipe);
    while (told + left_out < all && fgets(line, sizeof(line), pipe)) {
        const char *at = strstr(line, "\"left_out\":");

        told++;
        left_out += at ? atoi(at + strlen("\"left_out\":")) : 0;
    }
    assert_int_equal(told + left_out, all);
    assert_in_range(left_out, 1, all - 1000);
    audit_flush(audit);
    fclose(pipe);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin_test, end_test)
    const struct CMUnitTest tests[] = {
        TEST(a_change_is_told_with_who_where_and_what),
        TEST(what_only_asks_is_no_change),
        TEST(hostile_names_forge_nothing),
        TEST(a_denied_request_is_told_whatever_it_is),
        TEST(strangers_cannot_fill_the_disk),
        TEST(full_files_are_kept_for_a_while),
        TEST(a_file_that_was_moved_away_is_begun_anew),
        TEST(a_full_disk_is_told_once_and_what_it_cost),
        TEST(what_did_not_fit_into_the_queue_is_counted),
        TEST(a_disk_that_hangs_holds_up_nobody),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
