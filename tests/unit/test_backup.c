/* backup: the stream's bytes and its damages; a source beside a writer; what a restored master does
 * with versions and ids. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include <cmocka.h>

#include "common/base/base.h"
#include "common/kv/kv.h"
#include "common/process/process.h"
#include "master/chunks/lease/lease.h"
#include "master/chunks/replicas/replicas.h"
#include "master/cluster/backup/backup.h"
#include "master/cluster/servers/servers.h"
#include "master/fs/tree/tree.h"
#include "store.pb-c.h"

static const struct backup_head HEAD = {
    .epoch = 77,
    .cluster_id = {1, 2, 3},
    .made_ms = 1700000000123,
    .id = 0x1122334455667788,
};

/* ---- bytes --------------------------------------------------------------------------------- */

static void every_changed_bit_of_a_head_is_noticed(void **state)
{
    uint8_t bytes[BACKUP_HEAD_BYTES];
    struct backup_head head;
    backup_put_head(&HEAD, bytes);
    assert_int_equal(backup_get_head(bytes, &head), GFS_OK);
    assert_int_equal(head.epoch, HEAD.epoch);
    assert_int_equal(head.made_ms, HEAD.made_ms);
    assert_int_equal(head.id, HEAD.id);
    assert_memory_equal(head.cluster_id, HEAD.cluster_id, GFS_UUID_BYTES);
    for (size_t bit = 0; bit < 8 * sizeof(bytes); bit++) {
        bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_int_not_equal(backup_get_head(bytes, &head), GFS_OK);
        bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
}

static void a_block_belongs_to_one_place_of_one_backup(void **state)
{
    static const char data[] = "some bytes";
    uint8_t bytes[BACKUP_BLOCK_HEAD_BYTES];
    struct backup_block block;
    backup_put_block(HEAD.id, BACKUP_RECORDS, 3, data, sizeof(data), bytes);
    assert_int_equal(backup_get_block(HEAD.id, 3, bytes, &block), GFS_OK);
    assert_int_equal(block.len_bytes, sizeof(data));
    assert_int_equal(backup_check_block(&block, data), GFS_OK);
    assert_int_equal(backup_check_block(&block, "some bytez"), GFS_ERR_CORRUPT);
    assert_int_equal(backup_get_block(HEAD.id, 4, bytes, &block), GFS_ERR_CORRUPT);
    assert_int_equal(backup_get_block(HEAD.id + 1, 3, bytes, &block), GFS_ERR_CORRUPT);
    backup_put_block(HEAD.id, BACKUP_END, 3, data, sizeof(data), bytes);
    assert_int_equal(backup_get_block(HEAD.id, 3, bytes, &block), GFS_ERR_CORRUPT);
}

static void records_that_do_not_fit_are_noticed(void **state)
{
    uint8_t bytes[64];
    struct backup_record record = {(const uint8_t *)"key", 3, (const uint8_t *)"value", 5};
    struct backup_record got;
    size_t at = 0;
    size_t len = backup_record_bytes(&record);
    backup_put_record(&record, bytes);
    assert_int_equal(backup_get_record(bytes, len, &at, &got), GFS_OK);
    assert_int_equal(got.key_bytes, 3);
    assert_memory_equal(got.value, "value", 5);
    assert_int_equal(backup_get_record(bytes, len, &at, &got), GFS_ERR_NOT_FOUND);
    for (size_t cut = 1; cut < len; cut++) {
        at = 0;
        assert_int_equal(backup_get_record(bytes, len - cut, &at, &got), GFS_ERR_CORRUPT);
    }
    bytes[0] = bytes[1] = 0;
    at = 0;
    assert_int_equal(backup_get_record(bytes, len, &at, &got), GFS_ERR_CORRUPT);
}

/* ---- a source ------------------------------------------------------------------------------ */

struct place {
    char path[64];
    struct kv *kv;
};

static int setup(void **state)
{
    static struct place place;
    strcpy(place.path, "/tmp/gfs-backup-XXXXXX");
    struct kv_options options = {.create = true};
    char meta[80];
    if (mkdtemp(place.path) == NULL) {
        return -1;
    }
    snprintf(meta, sizeof(meta), "%s/meta", place.path);
    *state = &place;
    return kv_open(meta, &options, &place.kv, NULL) == GFS_OK ? 0 : -1;
}

static int teardown(void **state)
{
    struct place *place = *state;
    char command[96];
    kv_close(place->kv);
    snprintf(command, sizeof(command), "rm -rf %s", place->path);
    return system(command);
}

static void put(struct kv *kv, unsigned number, const char *value)
{
    char key[16];
    snprintf(key, sizeof(key), "N%06u", number);
    assert_int_equal(kv_put(kv, key, strlen(key), value, strlen(value), false), GFS_OK);
}

static void put_super(struct kv *kv)
{
    uint8_t cluster_id[GFS_UUID_BYTES] = {9};
    uint8_t packed[96];
    Gfs__SuperRecord super = GFS__SUPER_RECORD__INIT;
    super.cluster_id.data = cluster_id;
    super.cluster_id.len = sizeof(cluster_id);
    size_t len = gfs__super_record__pack(&super, packed);
    assert_int_equal(kv_put(kv, "A", 1, packed, len, true), GFS_OK);
}

static void a_source_gives_one_moment_whatever_is_written_meanwhile(void **state)
{
    struct place *place = *state;
    struct backup_source *source;
    char value[1001];
    memset(value, 'v', 1000);
    value[1000] = '\0';
    assert_int_equal(backup_source_new(place->kv, place->path, &source), GFS_ERR_NOT_FOUND);
    put_super(place->kv);
    for (unsigned i = 0; i < 3000; i++) {
        put(place->kv, i, value);
    }
    assert_int_equal(backup_source_new(place->kv, place->path, &source), GFS_OK);
    bool last = false;
    uint32_t parts = 0;
    uint64_t keys = 0;
    while (!last) {
        struct buf *part;
        assert_int_equal(backup_source_next(source, &part, &last), GFS_OK);
        size_t at = parts == 0 ? BACKUP_HEAD_BYTES : 0;
        struct backup_block block;
        struct backup_head head;
        assert_true(part->len_bytes <= BACKUP_PART_MAX_BYTES);
        if (parts == 0) {
            assert_int_equal(backup_get_head(part->data, &head), GFS_OK);
            assert_int_equal(head.cluster_id[0], 9);
        }
        assert_int_equal(backup_get_block(head.id, parts, part->data + at, &block), GFS_OK);
        const uint8_t *data = part->data + at + BACKUP_BLOCK_HEAD_BYTES;
        assert_int_equal(backup_check_block(&block, data), GFS_OK);
        struct backup_record record;
        size_t in = 0;
        while (!last && backup_get_record(data, block.len_bytes, &in, &record) == GFS_OK) {
            keys++;
            assert_true(record.key[0] == 'A' || record.value[0] == 'v');
        }
        put(place->kv, 2999, "changed"); /* not in it, nor what comes new */
        put(place->kv, 5000 + parts, "new");
        parts++;
        buf_unref(part);
    }
    assert_int_equal(keys, 3001);
    assert_true(parts > 3);
    backup_source_free(source);
}

static void the_database_is_mended_only_when_nobody_looks_at_it(void **state)
{
    struct place *place = *state;
    struct backup_source *source;
    put_super(place->kv);
    assert_int_equal(backup_source_new(place->kv, place->path, &source), GFS_OK);
    assert_false(kv_is_unwanted(place->kv));
    assert_int_equal(kv_mend(place->kv), GFS_OK);
    /* No file may grow: the write fails. */
    struct rlimit usual, none;
    signal(SIGXFSZ, SIG_IGN);
    getrlimit(RLIMIT_FSIZE, &usual);
    none = (struct rlimit){0, usual.rlim_max};
    setrlimit(RLIMIT_FSIZE, &none);
    assert_int_not_equal(kv_put(place->kv, "N", 1, "v", 1, true), GFS_OK);
    setrlimit(RLIMIT_FSIZE, &usual);
    assert_true(kv_is_unwanted(place->kv));
    assert_int_equal(kv_mend(place->kv), GFS_ERR_BUSY);
    struct backup_source *late;
    assert_int_equal(backup_source_new(place->kv, place->path, &late), GFS_ERR_BUSY);
    backup_source_free(source);
    assert_int_equal(kv_mend(place->kv), GFS_OK);
    assert_false(kv_is_unwanted(place->kv));
    assert_int_equal(kv_put(place->kv, "N", 1, "v", 1, true), GFS_OK);
}

/* ---- a master that began again ------------------------------------------------------------- */

static void its_ids_lie_behind_those_of_the_lost_one(void **state)
{
    struct namespace *ns;
    struct ns_options options = {.seed = 1};
    struct ns_origin origin = {.kind = NS_ORIGIN_BACKUP,
                               .as_of_ms = 5,
                               .epoch = 1000,
                               .keeps_unknown = true};
    uint8_t cluster_id[GFS_UUID_BYTES] = {1};
    struct changes changes;
    uint64_t before, handle;
    changes_init(&changes);
    assert_int_equal(ns_new(&options, &ns), GFS_OK);
    assert_int_equal(ns_format(ns, cluster_id, 1, &changes), GFS_OK);
    assert_int_equal(ns_take_handle(ns, &changes, &before), GFS_OK);
    assert_int_equal(ns_begin_again(ns, &origin, &changes), GFS_OK);
    assert_int_equal(ns_start(ns, &changes), GFS_OK);
    assert_int_equal(ns_take_handle(ns, &changes, &handle), GFS_OK);
    assert_true(handle > before + (1ull << 39));
    assert_true(ns_origin(ns)->keeps_unknown);
    assert_int_equal(ns_give_up_unknown(ns, &changes), GFS_OK);
    assert_false(ns_origin(ns)->keeps_unknown);
    changes_release(&changes);
    ns_free(ns);
}

static void the_highest_version_of_the_lost_one_counts(void **state)
{
    struct report_chunk chunk = {.known = true, .version = 5 << LEASE_EPOCH_SHIFT};
    struct report_replica replica = {.version = chunk.version + 1};
    assert_int_equal(report_judge(&chunk, &replica, 2000), REPORT_OK);
    chunk.lost_epoch = 1000;
    assert_int_equal(report_judge(&chunk, &replica, 2000), REPORT_BELIEVE);
    /* Versions of its own it knows all about. */
    chunk.version = 1500u << LEASE_EPOCH_SHIFT;
    replica.version = chunk.version + 1;
    assert_int_equal(report_judge(&chunk, &replica, 2000), REPORT_OK);
}

static void what_is_held_stays_in_quarantine(void **state)
{
    struct collect *collect;
    assert_int_equal(collect_new(10, &collect), GFS_OK);
    collect_hold(collect, true);
    for (uint64_t now_ms = 0; now_ms < 1000; now_ms += 100) {
        collect_unknown(collect, 0, 7, now_ms);
        assert_int_equal(collect_due_count(collect, 0), 0);
    }
    assert_int_equal(collect_quarantined(collect), 1);
    collect_hold(collect, false);
    collect_unknown(collect, 0, 7, 1000);
    assert_int_equal(collect_due_count(collect, 0), 1);
    collect_free(collect);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_changed_bit_of_a_head_is_noticed),
        cmocka_unit_test(a_block_belongs_to_one_place_of_one_backup),
        cmocka_unit_test(records_that_do_not_fit_are_noticed),
        cmocka_unit_test_setup_teardown(a_source_gives_one_moment_whatever_is_written_meanwhile,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(the_database_is_mended_only_when_nobody_looks_at_it, setup,
                                        teardown),
        cmocka_unit_test(its_ids_lie_behind_those_of_the_lost_one),
        cmocka_unit_test(the_highest_version_of_the_lost_one_counts),
        cmocka_unit_test(what_is_held_stays_in_quarantine),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
