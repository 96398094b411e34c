/* Truncations and snapshots, when the master cannot tell from its leases who may write a chunk or
 * how long it is. */
#include "master_calls.h"

#include "master/chunks/lease/lease_module.h"
#include "store.pb-c.h"
#include "trash.pb-c.h"

#define WRITTEN_BYTES  1000U
#define APPENDED_BYTES 3000U

static uint64_t file;
static struct rig_answer lease_answer;
static Gfs__Lease *held; /* of the file's first chunk */

static void set_options(void)
{
    rig.options.set_version_timeout_ms = 600000;
}

static int setup(void **state)
{
    rig_setup_with_trash(state);
    rig_on_loop(set_options);
    file = make_file("/file");
    assert_int_equal(lease(file, &lease_answer, &held), GFS_OK);
    return 0;
}

static int teardown(void **state)
{
    rig_free_msg(&lease_answer);
    return rig_teardown(state);
}

static void write_and_commit(void)
{
    assert_true(rig_write(held, WRITTEN_BYTES));
    assert_int_equal(commit(file, held->handle, held->version, WRITTEN_BYTES), GFS_OK);
}

static struct rig_server *primary(void)
{
    return &rig.servers[held->replicas[0]->server.data[0] - 1];
}

static enum gfs_err truncate_all(void)
{
    Gfs__TruncateRequest msg = GFS__TRUNCATE_REQUEST__INIT;
    msg.inode = file;
    return rig_do(GFS_MSG_TRUNCATE, &msg);
}

/* ---- truncation ---- */

static void the_secondaries_refuse_a_primary_that_missed_the_revocation(void **state)
{
    write_and_commit();
    pthread_mutex_lock(&rig.lock);
    primary()->revoke_err = GFS_ERR_TIMEOUT;
    pthread_mutex_unlock(&rig.lock);
    assert_int_equal(truncate_all(), GFS_OK);
    assert_false(rig_write(held, WRITTEN_BYTES));
}

static void close_primary(void)
{
    service_on_close(rig.service,
                     registry_find(service_registry(rig.service), primary()->id)->link);
}

static bool is_primary_up;

static void look_at_primary(void)
{
    is_primary_up = registry_find(service_registry(rig.service), primary()->id)->up;
}

static void take_primary_down(void)
{
    rig_on_loop(close_primary);
    do {
        rig_on_loop(look_at_primary);
    } while (is_primary_up);
}

static void the_secondaries_refuse_a_primary_that_has_lost_the_master(void **state)
{
    write_and_commit();
    take_primary_down();
    assert_int_equal(truncate_all(), GFS_OK);
    assert_false(rig_write(held, WRITTEN_BYTES));
}

static void they_refuse_the_first_write_of_a_new_chunk_too(void **state)
{
    take_primary_down();
    assert_int_equal(truncate_all(), GFS_OK);
    assert_false(rig_write(held, WRITTEN_BYTES));
}

static void a_revocation_that_arrives_changes_no_version(void **state)
{
    write_and_commit();
    assert_int_equal(truncate_all(), GFS_OK);
    pthread_mutex_lock(&rig.lock);
    int raises = rig.servers[0].raises + rig.servers[1].raises + rig.servers[2].raises;
    pthread_mutex_unlock(&rig.lock);
    assert_int_equal(raises, 0);
}

static void await_a_report(void)
{
    rig.options.startup_wait_ms = rig.options.lease_ms = 3600000;
    module_servers(rig.service)->started_ms = loop_now_ms();
    service_registry(rig.service)->servers[0]->known = false;
}

static void stop_waiting(void)
{
    rig.options.startup_wait_ms = 0;
}

static void a_new_master_waits_to_learn_where_the_leases_are(void **state)
{
    write_and_commit();
    rig_restart();
    rig_on_loop(await_a_report);
    assert_int_equal(truncate_all(), GFS_ERR_STARTING);
    rig_on_loop(stop_waiting);
    assert_int_equal(truncate_all(), GFS_OK);
}

/* ---- snapshots ---- */

static struct chunk *first_chunk(void)
{
    return chunkmap_find(ns_chunkmap(rig.fx.ns), held->handle);
}

/* As after a crash during appends, and a round while the file was in the trash. */
static void recover_in_the_trash(void)
{
    struct service *service = rig.service;
    for (uint16_t slot = 0; slot < RIG_SERVERS; slot++) {
        if (chunk_add_location(ns_chunkmap(rig.fx.ns), first_chunk(), slot, CHUNK_LOCATION_OK) !=
            GFS_OK) {
            abort();
        }
    }
    service_lazy_note_round(service, held->handle, first_chunk()->version, APPENDED_BYTES);
    first_chunk()->doubted = false;
}

static void list_as_appending(void)
{
    Gfs__AppendingRecord record = GFS__APPENDING_RECORD__INIT;
    record.handles = &held->handle;
    record.versions = &held->version;
    record.n_handles = record.n_versions = 1;
    uint8_t key[] = {RECORD_KIND_HEAT, 'a'}, value[64];
    struct kv_batch *batch = kv_batch_new();
    kv_batch_put(batch, key, sizeof(key), value, gfs__appending_record__pack(&record, value));
    rig_hold_disk(true); /* keeps the journal out of the database */
    assert_int_equal(kv_write(rig.fx.kv, batch, false), GFS_OK);
    rig_hold_disk(false);
    kv_batch_free(batch);
}

/* Otherwise the next master takes the chunk for lost, since no server reports it. */
static void keep_starting(void)
{
    rig.options.startup_wait_ms = 3600000;
}

/* Leaves the file in the trash, with acknowledged records beyond its recorded length. */
static void crash_during_appends(void)
{
    write_and_commit();
    assert_true(rig_write(held, APPENDED_BYTES));
    list_as_appending();
    rig_on_loop(keep_starting);
    rig_restart();
    assert_int_equal(delete ("/file"), GFS_OK);
    rig_on_loop(recover_in_the_trash);
}

/* Both requests are sent at once, so that hardly ever a tick recovers the length in between. */
static enum gfs_err undelete_then(const Gfs__SnapshotRequest *snapshot)
{
    Gfs__UndeleteRequest undelete = GFS__UNDELETE_REQUEST__INIT;
    undelete.path = rig_bytes("/file");
    struct rig_answer undeleted;
    rig_begin(rig.client, GFS_MSG_UNDELETE, &undelete, &undeleted);
    enum gfs_err err = rig_do(GFS_MSG_SNAPSHOT, snapshot);
    assert_int_equal(rig_end(&undeleted), GFS_OK);
    rig_free_msg(&undeleted);
    return err;
}

static void a_snapshot_just_after_an_undelete_has_all_records(void **state)
{
    crash_during_appends();
    Gfs__SnapshotRequest msg = GFS__SNAPSHOT_REQUEST__INIT;
    msg.from = rig_bytes("/file");
    msg.to = rig_bytes("/copy");
    assert_int_equal(undelete_then(&msg), GFS_OK);
    uint64_t inode = 0, length_bytes = 0;
    assert_int_equal(lookup("/copy", &inode, &length_bytes), GFS_OK);
    assert_int_equal(length_bytes, APPENDED_BYTES);
    assert_int_equal(lookup("/file", &inode, &length_bytes), GFS_OK);
    assert_int_equal(length_bytes, APPENDED_BYTES);
}

static void sharing_its_chunks_hides_no_records_either(void **state)
{
    crash_during_appends();
    Gfs__SnapshotRequest msg = GFS__SNAPSHOT_REQUEST__INIT;
    msg.from = rig_bytes("/file");
    msg.to_base = make_file("/copy");
    msg.range_length = WRITTEN_BYTES; /* no longer the whole of the last chunk */
    assert_int_equal(undelete_then(&msg), GFS_ERR_INVAL);
    msg.range_length = APPENDED_BYTES;
    assert_int_equal(rig_do(GFS_MSG_SNAPSHOT, &msg), GFS_OK);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(the_secondaries_refuse_a_primary_that_missed_the_revocation),
        TEST(the_secondaries_refuse_a_primary_that_has_lost_the_master),
        TEST(they_refuse_the_first_write_of_a_new_chunk_too),
        TEST(a_revocation_that_arrives_changes_no_version),
        TEST(a_new_master_waits_to_learn_where_the_leases_are),
        TEST(a_snapshot_just_after_an_undelete_has_all_records),
        TEST(sharing_its_chunks_hides_no_records_either),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
