/* tell_reader: a scan of the database, and who of many servers is told which of it. */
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
#include "master/cluster/copies/tell.h"
#include "master/cluster/copies/tell_reader.h"

#define KEYS      5000u
#define KEY_BYTES 6u

struct rig {
    char dir[64];
    struct kv *kv;
    struct loop *loop;
    struct tell_reader *reader;
    struct tell *tell;
};

static void rig_init(struct rig *rig, unsigned servers)
{
    const struct kv_options options = {.create = true};
    struct kv_text text;
    struct kv_batch *batch = kv_batch_new();
    snprintf(rig->dir, sizeof(rig->dir), "/tmp/test_tell_reader.XXXXXX");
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
    assert_int_equal(tell_reader_new(rig->loop, rig->kv, NULL, &rig->reader), GFS_OK);
    assert_int_equal(tell_new(&rig->tell), GFS_OK);
    for (uint16_t slot = 0; slot < servers; slot++) {
        uint8_t uuid[GFS_UUID_BYTES] = {(uint8_t)(slot + 1)};
        tell_add_server(rig->tell, slot, uuid);
    }
}

static void rig_release(struct rig *rig)
{
    struct kv_text text;
    tell_free(rig->tell);
    tell_reader_free(rig->reader);
    loop_free(rig->loop);
    kv_close(rig->kv);
    assert_int_equal(kv_destroy(rig->dir, &text), GFS_OK);
}

static bool is_scanned;

static void scanned(struct loop_task *task)
{
    is_scanned = true;
}

static struct tell_job *run(struct rig *rig, struct tell_job *job)
{
    job->done.fn = scanned;
    is_scanned = false;
    tell_reader_give(rig->reader, job);
    while (!is_scanned) {
        assert_true(loop_turn(rig->loop));
        sched_yield();
    }
    assert_int_equal(job->err, GFS_OK);
    return job;
}

static struct tell_job *scan(struct rig *rig, const struct tell_name *after)
{
    struct tell_job *job = calloc(1, sizeof(*job));
    job->ring = malloc(sizeof(*job->ring));
    *job->ring = *tell_ring(rig->tell);
    job->after = *after;
    return run(rig, job);
}

static bool is_server_of(const struct rig *rig, uint16_t slot, const Gfs__Fact *fact)
{
    uint16_t slots[TELL_SERVERS_MAX];
    size_t count = tell_servers_of(tell_ring(rig->tell), fact->key.data, fact->key.len, slots);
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
    struct rig rig;
    struct tell_name after = {0};
    size_t facts = 0, shares = 0;
    unsigned scans = 0;
    bool more = true;
    rig_init(&rig, servers);
    while (more) {
        struct tell_job *job = scan(&rig, &after);
        const ProtobufCBinaryData *last = &job->facts[job->fact_count - 1].key;
        for (uint16_t slot = 0; slot < servers; slot++) {
            assert_true(job->first[slot + 1] - job->first[slot] <= TELL_SCAN_MAX);
            for (size_t i = job->first[slot]; i < job->first[slot + 1]; i++) {
                assert_true(is_server_of(&rig, slot, job->shares[i]));
                shares++;
            }
        }
        facts += job->fact_count;
        more = job->more;
        after.len_bytes = (uint16_t)last->len;
        memcpy(after.data, last->data, last->len);
        tell_job_free(job);
        scans++;
    }
    assert_int_equal(facts, KEYS + 1);
    assert_int_equal(shares, KEYS * TELL_COPIES + servers);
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
    struct rig rig;
    struct kv_batch *batch = kv_batch_new();
    struct tell_job *job = calloc(1, sizeof(*job));
    rig_init(&rig, 60);
    job->names = calloc(COUNT, sizeof(*job->names));
    for (uint8_t i = 0; i < COUNT; i++) {
        job->names[job->name_count++] = (struct tell_name){2, {'X', i}};
        kv_batch_put(batch, job->names[i].data, 2, value, sizeof(value));
    }
    assert_int_equal(kv_write(rig.kv, batch, false), GFS_OK);
    kv_batch_free(batch);
    assert_int_equal(run(&rig, job)->fact_count, TELL_SCAN_BYTES / sizeof(value));
    tell_job_free(job);
    job = scan(&rig, &(struct tell_name){1, {'X'}});
    assert_true(job->more && job->fact_count == TELL_SCAN_BYTES / sizeof(value) + 1);
    tell_job_free(job);
    rig_release(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_server_is_told_its_share_of_a_scan),
        cmocka_unit_test(many_servers_share_a_larger_scan),
        cmocka_unit_test(large_records_fit_one_message),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
