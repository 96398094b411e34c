/* dedup: attributes of S3 objects return byte for byte, and what an object takes of the memory.
 * `test_dedup COUNT` measures with so many objects. */
#include "namespace_fixture.h"

#include "common/objects/objects.h"
#include "follower.h"
#include "master/fs/tree/tree.h"

#define OK(call)        assert_int_equal(call, GFS_OK)
#define FILES           40U
#define VALUE_MAX_BYTES 4096U

struct value {
    size_t len_bytes;
    uint8_t data[VALUE_MAX_BYTES];
};

struct object_kind {
    const char *what;
    size_t checksum_bytes;
    bool is_versioned;
    unsigned notes; /* headers of user metadata */
    unsigned note_bytes;
    uint64_t max_bytes;
};

static const struct object_kind KINDS[] = {
    {"CRC-32", 4, false, 0, 0, 240},
    {"CRC-64", 8, false, 0, 0, 248},
    {"versioned", 4, true, 0, 0, 256},
    {"user metadata", 4, false, 1, 20, 264},
};

static struct fixture fx;
static uint64_t random_state;
static unsigned object_count = 5000;

static uint64_t pick(uint64_t bound)
{
    return index_mix(++random_state) % bound;
}

static char *random_digits(char *text, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        text[i] = "0123456789abcdef"[pick(16)];
    }
    text[count] = '\0';
    return text;
}

/* As the gateway writes it. */
static void pack_object(const struct object_kind *kind, struct value *ret_value)
{
    static char types[][32] = {"application/octet-stream", "image/jpeg"};
    char etag[33];
    char note[64];
    uint64_t checksum = pick(UINT64_MAX);
    Gfs__S3Field type = GFS__S3_FIELD__INIT;
    Gfs__S3Field meta = GFS__S3_FIELD__INIT;
    Gfs__S3Field *headers[41] = {&type};
    type.name = (char *)"content-type";
    type.value = types[pick(2)];
    meta.name = (char *)"m";
    meta.value = random_digits(note, kind->note_bytes);
    for (unsigned i = 1; i <= kind->notes; i++) {
        headers[i] = &meta;
    }
    Gfs__S3ObjectRecord record = GFS__S3_OBJECT_RECORD__INIT;
    record.mtime_ns = pick(UINT64_MAX);
    record.size = 1 + pick(64U << 20);
    record.etag = random_digits(etag, 32);
    record.headers = headers;
    record.n_headers = 1 + kind->notes;
    record.checksum_type = 1;
    record.checksum = (ProtobufCBinaryData){kind->checksum_bytes, (uint8_t *)&checksum};
    record.version_stamp = kind->is_versioned ? pick(UINT64_MAX) : 0;
    record.version_serial = kind->is_versioned ? pick(UINT64_MAX) : 0;
    ret_value->len_bytes = gfs__s3_object_record__pack(&record, ret_value->data);
}

static void random_value(struct value *ret_value)
{
    const struct object_kind odd = {"", pick(9), pick(2), pick(41), pick(1 + pick(63)), 0};
    pack_object(pick(2) == 0 ? &odd : &KINDS[pick(4)], ret_value);
    while (pick(3) == 0) {
        ret_value->data[pick(ret_value->len_bytes)] ^= 1U << pick(8);
    }
    if (pick(8) == 0) {
        ret_value->len_bytes = pick(ret_value->len_bytes);
    }
}

static struct ns_bytes text(const char *string)
{
    return (struct ns_bytes){(const uint8_t *)string, strlen(string)};
}

/* Finds or makes it. Its name has 32 bytes. */
static struct inode *file_in(const char *dir, uint64_t number)
{
    char path[64];
    struct inode *file = NULL;
    (void)snprintf(path, sizeof(path), "%s/%032u", dir, (unsigned)number);
    if (fixture_lookup(&fx, path, &file) != GFS_OK) {
        OK(fixture_create(&fx, path, true, false, &file));
    }
    return file;
}

static enum gfs_err set(struct inode *file, const char *name, const struct value *value)
{
    const struct ns_xattr_edit edit = {.name = text(name),
                                       .value = {value->data, value->len_bytes}};
    struct ns_draft draft;
    ns_draft_init(&draft, fx.ns, file, &(struct ns_setattr_args){0});
    OK(ns_draft_xattr(&draft, &edit));
    enum gfs_err err = ns_setattr(fx.ns, file, &draft.args, fx.now_ms, &fx.changes);
    ns_draft_release(&draft);
    return err;
}

static void expect(const struct inode *file, const struct value *value)
{
    uint8_t buffer[NS_RARE_BUFFER_BYTES];
    struct ns_bytes found;
    OK(ns_xattr_get(fx.ns, MAY_ALL, file, text(OBJECT_RECORD_XATTR), buffer, &found));
    assert_int_equal(found.len_bytes, value->len_bytes);
    assert_memory_equal(found.data, value->data, value->len_bytes);
}

static uint64_t used(enum limit limit)
{
    return ns_limit_use(fx.ns, limit).used;
}

static void any_value_survives_edits_copies_followers_and_restarts(void **state)
{
    static struct value values[FILES];
    struct follower follower;
    follower_open(&follower, &fx);
    for (unsigned round = 0; round < 100; round++) {
        OK(fixture_mkdir(&fx, "/d", false));
        for (unsigned i = 0; i < 3 * FILES; i++) {
            struct inode *file = file_in("/d", i % FILES);
            random_value(&values[i % FILES]);
            OK(set(file, OBJECT_RECORD_XATTR, &values[i % FILES]));
            if (pick(8) == 0) {
                OK(set(file, "user.other", &(struct value){.len_bytes = pick(420)}));
            }
            expect(file, &values[i % FILES]);
        }
        OK(fixture_snapshot(&fx, "/d", "/copy"));
        if (round % 10 == 0) {
            uint64_t bytes = used(LIMIT_XATTR_MEMORY);
            follower_restart(&follower, &fx);
            assert_int_equal(used(LIMIT_XATTR_MEMORY), bytes);
        }
        for (unsigned i = 0; i < FILES; i++) {
            expect(file_in("/d", i), &values[i]);
            expect(file_in("/copy", i), &values[i]);
        }
        OK(fixture_remove(&fx, "/d", true, true));
        OK(fixture_remove(&fx, "/copy", true, true));
        while (ns_reap(fx.ns, 100, fx.now_ms, &fx.changes)) {
        }
        follower_save(&follower, &fx);
        assert_int_equal(used(LIMIT_XATTR_MEMORY) + fx.ns->rare.dedup.used.bytes, 0);
        assert_int_equal(fx.ns->rare.dedup.entries.used_count + fx.ns->rare.dedup.templates.count,
                         0);
    }
    follower_close(&follower);
}

static void a_retention_is_not_shared(void **state)
{
    struct value value;
    pack_object(&KINDS[0], &value);
    OK(set(file_in("", 0), OBJECT_RECORD_XATTR, &value));
    OK(set(file_in("", 1), OBJECT_RECORD_XATTR, &value));
    Gfs__RetentionRecord hold = GFS__RETENTION_RECORD__INIT;
    hold.legal_hold = true;
    struct ns_draft draft;
    ns_draft_init(&draft, fx.ns, file_in("", 1), &(struct ns_setattr_args){0});
    ns_draft_rare(&draft)->retention = &hold;
    OK(ns_setattr(fx.ns, file_in("", 1), &draft.args, fx.now_ms, &fx.changes));
    ns_draft_release(&draft);
    assert_null(ns_rare(fx.ns, file_in("", 0))->retention);
    assert_true(ns_rare(fx.ns, file_in("", 1))->retention->legal_hold);
    expect(file_in("", 1), &value);
}

static void the_limit_admits_exactly_what_fits(void **state)
{
    struct value value;
    for (unsigned i = 0; i < 100; i++) {
        random_value(&value);
        uint64_t max_bytes = used(LIMIT_XATTR_MEMORY);
        do {
            ns_set_memory_limits(fx.ns, 0, ++max_bytes);
        } while (set(file_in("", i), OBJECT_RECORD_XATTR, &value) == GFS_ERR_ATTRS_FULL);
        assert_int_equal(used(LIMIT_XATTR_MEMORY), max_bytes);
    }
}

/* With one chunk on three of 1,000 hosts that have credentials. */
static void make_object(const struct object_kind *kind, uint64_t number)
{
    const uint32_t hosts[] = {1 + pick(1000), 1 + pick(1000), 1 + pick(1000)};
    struct inode *file = file_in("", number);
    struct chunk *chunk = NULL;
    struct value value;
    OK(ns_chunk_create(fx.ns, file, 0, &fx.changes, &chunk));
    OK(ns_chunk_reserve_keepers(fx.ns, chunk, &fx.changes));
    ns_chunk_set_keepers(fx.ns, chunk, hosts, 3, &fx.changes);
    pack_object(kind, &value);
    OK(set(file, OBJECT_RECORD_XATTR, &value));
    changes_clear(&fx.changes);
}

static int64_t rss_anon_bytes(void)
{
    char line[256];
    FILE *status = fopen("/proc/self/status", "r");
    assert_non_null(status);
    do {
        assert_non_null(fgets(line, sizeof(line), status));
    } while (strstr(line, "RssAnon:") != line);
    (void)fclose(status);
    return 1024 * strtoll(line + strlen("RssAnon:"), NULL, 10);
}

static void objects_take_the_documented_bytes(void **state)
{
    for (size_t k = 0; k < sizeof(KINDS) / sizeof(KINDS[0]); k++) {
        uint64_t bytes = used(LIMIT_METADATA_MEMORY);
        int64_t rss_bytes = rss_anon_bytes();
        for (unsigned i = 0; i < object_count; i++) {
            make_object(&KINDS[k], k * object_count + i);
        }
        bytes = (used(LIMIT_METADATA_MEMORY) - bytes) / object_count;
        print_message("%s: %u bytes counted, %.1f of RssAnon\n", KINDS[k].what, (unsigned)bytes,
                      (double)(rss_anon_bytes() - rss_bytes) / object_count);
        assert_in_range(bytes, KINDS[k].max_bytes - 1, KINDS[k].max_bytes);
    }
}

static int set_up(void **state)
{
    random_state = 0;
    fixture_open(&fx);
    return 0;
}

static int tear_down(void **state)
{
    fixture_close(&fx);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(int argc, char **argv)
{
    if (argc > 1) {
        object_count = (unsigned)max_u64(object_count, strtoul(argv[1], NULL, 10));
    }
    const struct CMUnitTest tests[] = {
        TEST(objects_take_the_documented_bytes),
        TEST(any_value_survives_edits_copies_followers_and_restarts),
        TEST(a_retention_is_not_shared),
        TEST(the_limit_admits_exactly_what_fits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
