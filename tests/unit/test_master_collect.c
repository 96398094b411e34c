/* Which chunks the master has deleted, and when. */
#include "master_calls.h"

#include "master/chunks/replicas/replicas.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/fs/inodes/past.h"
#include "rebuild.pb-c.h"

#define POLLS_MAX 9000 /* of 10 ms */

static uint64_t handle; /* of the test's chunk */
static bool found;

/* On the master's loop, again and again, until it sets `found`. */
static void await_found(void (*look)(void))
{
    found = false;
    for (int i = 0; i < POLLS_MAX && !found; i++) {
        rig_on_loop(look);
        poll(NULL, 0, found ? 0 : 10);
    }
    assert_true(found);
}

/* ---- a copy on write ------------------------------------------------------------------------ */

static void find_copy(void)
{
    for (handle = 1; handle < 1000 && !found; handle += !found) {
        found = cow_module.uses_chunk(rig.service, handle);
    }
}

static void report_copy(void)
{
    Gfs__ChunkState state = GFS__CHUNK_STATE__INIT;
    state.handle = handle;
    state.version = 1;
    service_apply_report(rig.service, 0, &state);
    found = collect_quarantined(service_collect(rig.service)) > 0;
}

static void a_copy_that_is_being_made_is_no_orphan(void **state)
{
    Gfs__SnapshotRequest snapshot = GFS__SNAPSHOT_REQUEST__INIT;
    Gfs__LeaseRequest msg = GFS__LEASE_REQUEST__INIT;
    struct rig_answer answer;
    msg.inode = make_file("/f");
    write_file(msg.inode, 1000);
    snapshot.from = rig_bytes("/f");
    snapshot.to = rig_bytes("/s");
    assert_int_equal(rig_do(GFS_MSG_SNAPSHOT, &snapshot), GFS_OK);
    pthread_mutex_lock(&rig.lock); /* no chunkserver answers */
    rig_begin(rig.client, GFS_MSG_LEASE, &msg, &answer);
    await_found(find_copy);
    rig_on_loop(report_copy);
    pthread_mutex_unlock(&rig.lock);
    assert_int_equal(rig_end(&answer), GFS_OK);
    assert_false(found);
    assert_int_equal(((Gfs__LeaseReply *)answer.msg)->lease->handle, handle);
    rig_free_msg(&answer);
}

/* ---- removed files -------------------------------------------------------------------------- */

static void remove_a_year_ahead(void)
{
    static const struct ns_bin no_trash = {.forgets = true};
    struct changes *changes = service_changes(rig.service);
    int64_t wall_ms = service_wall_ms() + 365 * 86400000LL;
    assert_int_equal(ns_remove(rig.fx.ns, RESOLVED(rig.fx.ns, "/f", 2), false, false, &no_trash,
                               wall_ms, changes),
                     GFS_OK);
    journal_append(rig.journal, changes, NULL);
    found = chunkmap_released_first(ns_chunkmap(rig.fx.ns), CHUNK_QUEUE_LATER) != NULL;
    ns_uptime_set(rig.fx.ns, ns_uptime_ms(rig.fx.ns) +
                                 (int64_t)service_options(rig.service)->collect_delay_s * 1000);
}

static void is_forgotten(void)
{
    found = chunkmap_find(ns_chunkmap(rig.fx.ns), handle) == NULL;
}

static void a_clock_that_was_ahead_does_not_keep_chunks_for_ever(void **state)
{
    uint64_t file = make_file("/f");
    handle = write_file(file, 1000).handle;
    rig_on_loop(remove_a_year_ahead);
    assert_true(found);
    await_found(is_forgotten);
}

static void remember_too_much(void)
{
    static const struct ns_bin bin = {.by = "", .keep_s = 100000};
    struct service *service = rig.service;
    struct changes *changes = service_changes(service);
    assert_int_equal(ns_remove(rig.fx.ns, RESOLVED(rig.fx.ns, "/f", 2), false, false, &bin,
                               service_wall_ms(), changes),
                     GFS_OK);
    journal_append(rig.journal, changes, NULL);
    for (uint32_t i = 0; i < PAST_MAX / 2; i++) {
        const char *from = i % 2 == 0 ? "/a" : "/b", *to = i % 2 == 0 ? "/b" : "/a";
        assert_int_equal(ns_rename(rig.fx.ns, RESOLVED(rig.fx.ns, from, 2),
                                   RESOLVED(rig.fx.ns, to, 2), true, &bin, &bin, service_wall_ms(),
                                   changes),
                         GFS_OK);
        changes_clear(changes);
    }
}

static void is_told(void)
{
    struct event event = {0};
    while (!found && events_find(service_events(rig.service), event.sequence + 1, &event)) {
        found = event.kind == EVENT_TRASH_GIVEN_BACK &&
                strcmp(event.text, "excess_records=1 entries=1 files=1 bytes=0") == 0;
    }
}

static void trash_that_goes_for_too_many_records_is_told_of(void **state)
{
    make_file("/f");
    make_file("/a");
    rig_on_loop(remember_too_much);
    await_found(is_told);
}

/* ---- orphans -------------------------------------------------------------------------------- */

static void come_from_a_backup(void)
{
    struct ns_origin origin = {.kind = NS_ORIGIN_BACKUP, .keeps_unknown = true};
    struct service *service = rig.service;
    assert_int_equal(ns_begin_again(rig.fx.ns, &origin, service_changes(service)), GFS_OK);
    journal_append(rig.journal, service_changes(service), NULL);
    service_set_outdated(service, true);
    collect_hold(service_collect(service), true);
}

static void report_orphan_for_long(void)
{
    uint64_t now_ms = loop_now_ms();
    collect_unknown(service_collect(rig.service), 0, 999, now_ms);
    collect_unknown(service_collect(rig.service), 0, 999, now_ms + 1000000);
    found = collect_due_count(service_collect(rig.service), 0) > 0;
}

static void nothing_unknown_is_deleted_once_the_impossible_was_seen(void **state)
{
    Gfs__OrphansRequest msg = GFS__ORPHANS_REQUEST__INIT;
    msg.give_up = true;
    rig_on_loop(come_from_a_backup);
    assert_int_equal(rig_do(GFS_MSG_ORPHANS, &msg), GFS_ERR_OUTDATED);
    rig_on_loop(report_orphan_for_long);
    assert_false(found);
}

/* ---- metadata copies ------------------------------------------------------------------------ */

static void may_export(void)
{
    found = service_may_export(rig.service);
}

static void become_outdated(void)
{
    service_set_outdated(rig.service, true);
}

/* Copying begins when most servers have reported, so a late one can still bring the proof. */
static void a_master_that_turns_out_outdated_stops_copying_its_metadata(void **state)
{
    await_found(may_export);
    rig_on_loop(become_outdated);
    rig_on_loop(may_export);
    assert_false(found);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_copy_that_is_being_made_is_no_orphan, rig_setup,
                                        rig_teardown),
        cmocka_unit_test_setup_teardown(a_clock_that_was_ahead_does_not_keep_chunks_for_ever,
                                        rig_setup, rig_teardown),
        cmocka_unit_test_setup_teardown(nothing_unknown_is_deleted_once_the_impossible_was_seen,
                                        rig_setup, rig_teardown),
        cmocka_unit_test_setup_teardown(trash_that_goes_for_too_many_records_is_told_of, rig_setup,
                                        rig_teardown),
        cmocka_unit_test_setup_teardown(a_master_that_turns_out_outdated_stops_copying_its_metadata,
                                        rig_setup, rig_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
