/* export_reader: a scan of the database, and who of many servers is told which of it. */
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/kv/kv.h"
#include "master/cluster/copies/export_reader.h"

#define KEYS      5000u
#define KEY_BYTES 6u

struct rig {
    char dir[64];
    struct kv *kv;
    struct loop *loop;
    struct export_reader *reader;
    struct export_ring ring;
};

static void rig_init(struct rig *rig, unsigned servers)
{
    const struct kv_options options = {.create = true};
    struct kv_text text;
    struct kv_batch *batch = kv_batch_new();
    snprintf(rig->dir, sizeof(rig->dir), "/tmp/test_export_reader.XXXXXX");
    assert_non_null(mkdtemp(rig->dir));
    assert_int_equal(kv_open(rig->dir, &options, &rig->kv, &text), GFS_OK);
    for (unsigned i = 0; i < KEYS; i++) {
        char key[KEY_BYTES + 1];
        snprintf(key, sizeof(key), "I%05u", i);
        kv_batch_put(batch, key, KEY_BYTES, "value", 5);
    }
    kv_batch_put(batch, "A", 1, "of all", 6);
    assert_int_equal(kv_write(rig->kv, batch, false), GFS_OK);
    kv_batch_free(batch);
    assert_int_equal(loop_new("test", &rig->loop), GFS_OK);
    assert_int_equal(export_reader_new(rig->loop, rig->kv, NULL, &rig->reader), GFS_OK);
    rig->ring.slot_count = servers;
    for (unsigned slot = 0; slot < servers; slot++) {
        rig->ring.hashes[slot] = export_hash(&slot, sizeof(slot));
    }
}

static void rig_release(struct rig *rig)
{
    struct kv_text text;
    export_reader_free(rig->reader);
    loop_free(rig->loop);
    kv_close(rig->kv);
    assert_int_equal(kv_destroy(rig->dir, &text), GFS_OK);
}

static bool is_scanned;

static void scanned(struct loop_task *task)
{
    is_scanned = true;
}

static struct export_job *run(struct rig *rig, struct export_job *job)
{
    job->done.fn = scanned;
    is_scanned = false;
    export_reader_give(rig->reader, job);
    while (!is_scanned) {
        assert_true(loop_turn(rig->loop));
        sched_yield();
    }
    assert_int_equal(job->err, GFS_OK);
    return job;
}

static struct export_job *scan(struct rig *rig, const struct export_key *after)
{
    struct export_job *job = calloc(1, sizeof(*job));
    job->kind = EXPORT_JOB_SCAN;
    job->plan = calloc(1, sizeof(*job->plan));
    job->plan->ring = &rig->ring;
    memset(job->plan->modes, EXPORT_ALL, sizeof(job->plan->modes));
    job->cursor = *after;
    return run(rig, job);
}

static bool is_server_of(const struct rig *rig, uint16_t slot, const Gfs__Fact *fact)
{
    uint16_t slots[EXPORT_SERVERS_MAX];
    size_t count = export_ring_owners(&rig->ring, fact->key.data, fact->key.len, slots);
    for (size_t i = 0; i < count; i++) {
        if (slots[i] == slot) {
            return true;
        }
    }
    return false;
}

/* Scans all; how many scans that took. */
static unsigned everybody_is_told_his_own(unsigned servers)
{
    static struct rig rig;
    struct export_key after = {0};
    size_t facts = 0, shares = 0;
    unsigned scans = 0;
    bool more = true;
    rig_init(&rig, servers);
    while (more) {
        struct export_job *job = scan(&rig, &after);
        const ProtobufCBinaryData *last = &job->copies[job->copy_count - 1].key;
        for (unsigned slot = 0; slot < servers; slot++) {
            assert_true(job->first[slot + 1] - job->first[slot] <= EXPORT_SCAN_MAX);
            for (size_t i = job->first[slot]; i < job->first[slot + 1]; i++) {
                assert_true(is_server_of(&rig, slot, job->grouped[i]));
                shares++;
            }
        }
        facts += job->copy_count;
        more = job->has_more;
        after.len_bytes = (uint16_t)last->len;
        memcpy(after.data, last->data, last->len);
        export_job_free(job);
        scans++;
    }
    assert_int_equal(facts, KEYS + 1);
    assert_int_equal(shares, KEYS * EXPORT_COPIES + servers);
    rig_release(&rig);
    return scans;
}

static void each_server_is_told_its_share_of_a_scan(void **state)
{
    assert_int_equal(everybody_is_told_his_own(3), 6);
}

static void many_servers_share_a_larger_scan(void **state)
{
    assert_int_equal(everybody_is_told_his_own(60), 2);
}

static void large_records_fit_one_message(void **state)
{
    enum { COUNT = 100 };
    static const uint8_t value[16384];
    static struct rig rig;
    struct kv_batch *batch = kv_batch_new();
    struct export_job *job = calloc(1, sizeof(*job));
    rig_init(&rig, 60);
    job->kind = EXPORT_JOB_KEYS;
    job->keys = calloc(COUNT, sizeof(*job->keys));
    for (int i = 0; i < COUNT; i++) {
        job->keys[job->key_count++] = (struct export_key){2, {'X', i}};
        kv_batch_put(batch, job->keys[i].data, 2, value, sizeof(value));
    }
    assert_int_equal(kv_write(rig.kv, batch, false), GFS_OK);
    kv_batch_free(batch);
    assert_int_equal(run(&rig, job)->copy_count, EXPORT_SCAN_BYTES / sizeof(value));
    export_job_free(job);
    job = scan(&rig, &(struct export_key){1, {'X'}});
    assert_true(job->has_more && job->copy_count == EXPORT_SCAN_BYTES / sizeof(value) + 1);
    export_job_free(job);
    rig_release(&rig);
}

static void a_former_owner_keeps_a_copy_until_it_has_moved(void **state)
{
    static struct rig rig;
    struct export_job *job = calloc(1, sizeof(*job));
    rig_init(&rig, 4);
    rig.ring.hashes[3] = 0;
    *job = (struct export_job){.kind = EXPORT_JOB_KEYS, .slot = 3, .ring = &rig.ring};
    job->cursor = (struct export_key){KEY_BYTES, "I00002"};
    job->keys = calloc(3, sizeof(*job->keys));
    job->keys[job->key_count++] = (struct export_key){KEY_BYTES, "I00002"};
    job->keys[job->key_count++] = (struct export_key){KEY_BYTES, "I00003"};
    job->keys[job->key_count++] = (struct export_key){KEY_BYTES, "I99999"};
    assert_int_equal(run(&rig, job)->records, 3);
    assert_true(job->first[1] == 1 && job->first[2] == 2);
    assert_true(job->grouped[0]->gone);
    assert_memory_equal(job->grouped[0]->key.data, "I99999", KEY_BYTES);
    assert_memory_equal(job->grouped[1]->key.data, "I00002", KEY_BYTES);
    export_job_free(job);
    rig_release(&rig);
}

static void commit_key(const struct journal_backend *backend, const char *key)
{
    struct changes changes;
    changes_init(&changes);
    assert_int_equal(changes_reserve(&changes, 100), GFS_OK);
    changes_delete(&changes, key, strlen(key));
    assert_int_equal(backend->commit(backend->arg, (const struct changes *[]){&changes}, 1),
                     GFS_OK);
    changes_release(&changes);
}

static void the_log_has_the_exported_keys_until_it_is_trimmed(void **state)
{
    static struct rig rig;
    struct export_log *log;
    struct changes trim;
    rig_init(&rig, 1);
    const struct journal_backend inner = journal_backend_kv(rig.kv);
    assert_int_equal(export_log_open(rig.kv, &log), GFS_OK);
    const struct journal_backend backend = export_log_backend(log, &inner);
    commit_key(&backend, "I1");
    commit_key(&backend, "E2"); /* events are not exported */
    commit_key(&backend, "N3");
    changes_init(&trim);
    assert_int_equal(export_log_trim(0, 1, &trim), GFS_OK);
    assert_int_equal(backend.commit(backend.arg, (const struct changes *[]){&trim}, 1), GFS_OK);
    changes_release(&trim);
    export_log_free(log);

    assert_int_equal(export_log_open(rig.kv, &log), GFS_OK);
    assert_int_equal(export_log_head(log), 2);
    struct export_entries entries = {.position = 0, .last = 2};
    assert_int_equal(export_log_read(rig.kv, &entries), GFS_ERR_CORRUPT);
    entries.position = 1;
    assert_int_equal(export_log_read(rig.kv, &entries), GFS_OK);
    const uint8_t *key;
    size_t key_bytes;
    assert_true(export_entries_next(&entries, &key, &key_bytes));
    assert_true(key_bytes == 2 && memcmp(key, "N3", 2) == 0 && entries.position == 1);
    assert_false(export_entries_next(&entries, &key, &key_bytes));
    assert_int_equal(entries.position, 2);
    free(entries.data);
    export_log_free(log);
    rig_release(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_server_is_told_its_share_of_a_scan),
        cmocka_unit_test(many_servers_share_a_larger_scan),
        cmocka_unit_test(large_records_fit_one_message),
        cmocka_unit_test(a_former_owner_keeps_a_copy_until_it_has_moved),
        cmocka_unit_test(the_log_has_the_exported_keys_until_it_is_trimmed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
