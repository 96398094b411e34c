/*
 * As test_master_loop.c, for the walks that rights, chunkservers' duties and chunks without a file
 * bring about. They share one set of files, and each leaves what the next one needs.
 */
#include "auth_fixture.h"
#include "many_files.h"
#include "master_calls.h"
#include "master_explain.h"

#include "inode.pb-c.h"
#include "master/chunks/repair/repair_module.h"
#include "master/fs/inodes/inode.h"
#include "rebuild.pb-c.h"
#include "servers.pb-c.h"

#define SOME_SLICES   30000u /* chunks: of a walk that makes one slice a tick, these are watched */
#define REPORT_CHUNKS 10000u /* as a chunkserver sends them */

static bool (*condition)(void);
static bool is_met;

static void look(void)
{
    is_met = condition();
}

/* It is asked on the master's loop. */
static void wait_for(bool (*what)(void))
{
    condition = what;
    WATCH_UNTIL(look, is_met, "the awaited state was not reached\n");
}

/* ---- chunks that no file has ---------------------------------------------------------------- */

static uint64_t first_orphan;

/* As if files had had them. */
static void use_up_handles(void)
{
    first_orphan = ns_handle_limit(rig.fx.ns);
    rig.fx.ns->handle_ids.limit += file_count();
    rig.fx.ns->handle_ids.next = rig.fx.ns->handle_ids.limit;
}

static void report(struct rig_server *server, uint64_t first, size_t count)
{
    static Gfs__ChunkState states[REPORT_CHUNKS], *list[REPORT_CHUNKS];
    Gfs__ChunkReportRequest msg = GFS__CHUNK_REPORT_REQUEST__INIT;
    struct rig_answer answer;
    for (size_t i = 0; i < count; i++) {
        gfs__chunk_state__init(&states[i]);
        states[i].handle = first + i;
        states[i].version = 1;
        list[i] = &states[i];
    }
    msg.first = first;
    msg.last = first + count - 1;
    msg.chunks = list;
    msg.n_chunks = count;
    rig_begin(server->rpc, GFS_MSG_CHUNK_REPORT, &msg, &answer);
    assert_int_equal(rig_end(&answer), GFS_OK);
    rig_free_msg(&answer);
}

static uint64_t count_orphans(void)
{
    Gfs__OrphansRequest msg = GFS__ORPHANS_REQUEST__INIT;
    struct rig_answer answer;
    assert_int_equal(rig_call(GFS_MSG_ORPHANS, &msg, &answer), GFS_OK);
    uint64_t replicas = ((const Gfs__OrphansReply *)answer.msg)->replicas;
    rig_free_msg(&answer);
    return replicas;
}

static void end_quarantine(void)
{
    collect_set_quarantine(service_collect(rig.service), 0);
}

static uint64_t orphans;

static bool orphans_are_being_forgotten(void)
{
    return collect_quarantined(service_collect(rig.service)) < orphans;
}

static void test_orphans_do_not_hold_the_loop(void **state)
{
    uint64_t replicas = (uint64_t)file_count() * RIG_SERVERS;
    /* With few files smaller reports: a full one alone takes half of a turn on a busy machine. */
    uint32_t step = file_count() > FILES_DEFAULT ? REPORT_CHUNKS : REPORT_CHUNKS / 5;
    rig_on_loop(use_up_handles);

    watch_begin();
    for (size_t i = 0; i < RIG_SERVERS; i++) {
        for (uint32_t at = 0; at < file_count(); at += step) {
            uint32_t left = file_count() - at;
            report(&rig.servers[i], first_orphan + at, left < step ? left : step);
        }
    }
    watch_end("reports of orphans");

    watch_begin();
    orphans = count_orphans();
    assert_int_equal(orphans,
                     replicas < COLLECT_QUARANTINE_MAX ? replicas : COLLECT_QUARANTINE_MAX);
    assert_int_equal(check_all(), file_count());
    watch_end("orphans, and fsck with them");

    watch_begin();
    rig_on_loop(end_quarantine);
    wait_for(orphans_are_being_forgotten);
    watch_end("orphans that are forgotten");
}

/* ---- rights --------------------------------------------------------------------------------- */

/* A second port of the master, that asks for credentials, and a user who is no administrator. */
static struct door {
    struct auth *master, *user;
    struct rpc_server *net;
    struct rpc_client *client;
} door;

static void door_open(void)
{
    authority_begin();
    door.master = load(issue(AUTH_ROLE_MASTER, "master", ""));
    door.user = load(issue(AUTH_ROLE_USER, "ann", ""));
    struct rpc_identity master = {.role = GFS_ROLE_MASTER, .auth = door.master};
    struct rpc_identity user = {.role = GFS_ROLE_CLIENT, .auth = door.user};
    struct rpc_events events = {.on_request = service_on_request,
                                .on_close = service_on_close,
                                .arg = rig.service};
    struct rpc_events none = {.on_request = rig_on_request};
    assert_int_equal(rpc_server_new("127.0.0.1:0", &rig.loop, 1, &master, NULL, &events, &door.net),
                     GFS_OK);
    assert_int_equal(rpc_client_new(rig.client_loop, &user, NULL, &none, &door.client), GFS_OK);
}

static void door_close(void)
{
    rpc_client_free(door.client);
    rpc_server_free(door.net);
    auth_free(door.user);
    auth_free(door.master);
    authority_end();
}

static void user_begin(enum gfs_msg type, const void *msg, struct rig_answer *ret_answer)
{
    *ret_answer = (struct rig_answer){.err = GFS_OK};
    struct rpc_call_args args = {.type = type,
                                 .msg = msg,
                                 .timeout_ms = RIG_CALL_MS,
                                 .done = rig_answered,
                                 .arg = ret_answer};
    sem_init(&ret_answer->done, 0, 0);
    rpc_client_call(door.client, rpc_server_addr(door.net), &args);
}

static enum gfs_err user_do(enum gfs_msg type, const void *msg)
{
    struct rig_answer answer;
    user_begin(type, msg, &answer);
    enum gfs_err err = rig_end(&answer);
    rig_free_msg(&answer);
    return err;
}

static void test_rights_do_not_hold_the_loop(void **state)
{
    Gfs__SetattrRequest owner = GFS__SETATTR_REQUEST__INIT, mode = GFS__SETATTR_REQUEST__INIT;
    Gfs__SnapshotRequest snapshot = GFS__SNAPSHOT_REQUEST__INIT;
    Gfs__RemoveRequest removal = GFS__REMOVE_REQUEST__INIT;
    owner.path = mode.path = rig_bytes("/");
    owner.set_uid = mode.set_mode = mode.recursive = removal.recursive = true;
    owner.uid = AUTH_ID_NOBODY; /* whose credential has no uid */
    mode.mode = 0700;
    snapshot.from = rig_bytes("/d");
    snapshot.to = removal.path = rig_bytes("/s");

    /* The top alone is hers: only the walk can refuse this. */
    assert_int_equal(rig_do(GFS_MSG_SETATTR, &owner), GFS_OK);
    assert_int_equal(user_do(GFS_MSG_SETATTR, &mode), GFS_ERR_ACCESS);

    watch_begin();
    owner.recursive = true;
    assert_int_equal(rig_do(GFS_MSG_SETATTR, &owner), GFS_OK);
    watch_end("chown -R");

    watch_begin();
    assert_int_equal(user_do(GFS_MSG_SETATTR, &mode), GFS_OK);
    watch_end("a user's chmod -R");

    watch_begin();
    assert_int_equal(user_do(GFS_MSG_SNAPSHOT, &snapshot), GFS_OK);
    watch_end("a user's snapshot");

    watch_begin();
    assert_int_equal(user_do(GFS_MSG_REMOVE, &removal), GFS_OK);
    watch_end("a user's rm -r");
}

/* As the writes to a versioned bucket make them. The walk is refused at its last file. */
static void test_new_links_do_not_starve_the_check_of_a_tree(void **state)
{
    Gfs__SetattrRequest mode = GFS__SETATTR_REQUEST__INIT;
    Gfs__SnapshotRequest snapshot = GFS__SNAPSHOT_REQUEST__INIT;
    Gfs__LinkRequest link = GFS__LINK_REQUEST__INIT;
    Gfs__RemoveRequest removal = GFS__REMOVE_REQUEST__INIT;
    make_file("/d/a");
    make_file("/d/z");
    mode.path = rig_bytes("/d/z");
    mode.set_mode = mode.set_uid = removal.now = true;
    mode.mode = 0600;
    mode.uid = 1234;
    assert_int_equal(rig_do(GFS_MSG_SETATTR, &mode), GFS_OK);
    snapshot.from = rig_bytes("/d");
    snapshot.to = rig_bytes("/s");
    link.from = rig_bytes("/d/a");
    link.to = removal.path = rig_bytes("/d/b");

    struct rig_answer answer;
    user_begin(GFS_MSG_SNAPSHOT, &snapshot, &answer);
    while (sem_trywait(&answer.done) != 0) {
        assert_int_equal(rig_do(GFS_MSG_LINK, &link), GFS_OK);
        assert_int_equal(rig_do(GFS_MSG_REMOVE, &removal), GFS_OK);
    }
    sem_destroy(&answer.done);
    assert_int_equal(answer.err, GFS_ERR_ACCESS);
}

/* As a backup program makes them: each in a directory of its own. */
static void add_link(uint32_t i)
{
    char path[64];
    snprintf(path, sizeof(path), "/l/%03u/%05u", i % 100, i);
    assert_int_equal(fixture_mkdir(&rig.fx, path, true), GFS_OK);
    snprintf(path, sizeof(path), "/l/%03u/%05u/f", i % 100, i);
    assert_int_equal(fixture_link(&rig.fx, "/linked", path), GFS_OK);
    changes_clear(&rig.fx.changes);
}

static bool links_are_swept(void)
{
    return rig.fx.ns->links.sweep_rounds == 0;
}

static void test_a_file_with_many_names_does_not_hold_the_loop(void **state)
{
    Gfs__SnapshotRequest snapshot = GFS__SNAPSHOT_REQUEST__INIT;
    Gfs__LinkRequest link = GFS__LINK_REQUEST__INIT;
    Gfs__RemoveRequest removal = GFS__REMOVE_REQUEST__INIT;
    make_file("/linked");
    fill_on_loop(NS_LINKS_MAX - 2, add_link);
    snapshot.from = removal.path = rig_bytes("/l");
    snapshot.to = rig_bytes("/l2");
    link.from = rig_bytes("/linked");
    link.to = rig_bytes("/last");
    removal.recursive = true;

    watch_begin();
    assert_int_equal(rig_do(GFS_MSG_LINK, &link), GFS_OK);
    link.to = rig_bytes("/more");
    assert_int_equal(rig_do(GFS_MSG_LINK, &link), GFS_ERR_TOO_MANY_LINKS);
    assert_int_equal(rig_do(GFS_MSG_SNAPSHOT, &snapshot), GFS_OK);
    assert_int_equal(rig_do(GFS_MSG_REMOVE, &removal), GFS_OK);
    assert_int_equal(delete ("/linked"), GFS_OK);
    wait_for(links_are_swept);
    watch_end("65,000 names");
}

/* ---- chunkservers --------------------------------------------------------------------------- */

static bool drain_has_counted_some(void)
{
    const struct registry_server *server = registry_get(service_registry(rig.service), 0);
    return server->drain.counted || server->counting.chunks >= SOME_SLICES;
}

static bool server_is_down(void)
{
    return !registry_is_up(service_registry(rig.service), 0);
}

static bool work_is_done(void)
{
    return service_work_count(rig.service, NULL) == 0;
}

static void test_duties_of_servers_do_not_hold_the_loop(void **state)
{
    Gfs__DrainRequest drain = GFS__DRAIN_REQUEST__INIT;
    Gfs__UndrainRequest undrain = GFS__UNDRAIN_REQUEST__INIT;
    Gfs__MaintenanceRequest maintenance = GFS__MAINTENANCE_REQUEST__INIT;
    Gfs__EndMaintenanceRequest end = GFS__END_MAINTENANCE_REQUEST__INIT;
    Gfs__ForgetRequest forget = GFS__FORGET_REQUEST__INIT;
    char addr[] = "127.0.0.1:1001";
    drain.server = undrain.server = maintenance.server = end.server = forget.server = addr;
    maintenance.for_ms = 3600 * 1000;

    watch_begin();
    assert_int_equal(rig_do(GFS_MSG_DRAIN, &drain), GFS_OK);
    wait_for(drain_has_counted_some);
    assert_int_equal(rig_do(GFS_MSG_UNDRAIN, &undrain), GFS_OK);
    watch_end("drain");

    watch_begin();
    assert_int_equal(rig_do(GFS_MSG_MAINTENANCE, &maintenance), GFS_OK);
    assert_int_equal(rig_do(GFS_MSG_END_MAINTENANCE, &end), GFS_OK);
    watch_end("maintenance");

    watch_begin();
    rpc_client_free(rig.servers[0].rpc);
    rig.servers[0].rpc = NULL;
    wait_for(server_is_down);
    assert_int_equal(rig_do(GFS_MSG_FORGET, &forget), GFS_OK);
    wait_for(work_is_done);
    watch_end("forget");
}

static int setup_all(void **state)
{
    setup(state);
    door_open();
    return 0;
}

static int teardown_all(void **state)
{
    door_close();
    return watch_teardown(state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_orphans_do_not_hold_the_loop),
        cmocka_unit_test(test_rights_do_not_hold_the_loop),
        cmocka_unit_test(test_new_links_do_not_starve_the_check_of_a_tree),
        cmocka_unit_test(test_duties_of_servers_do_not_hold_the_loop),
        cmocka_unit_test(test_a_file_with_many_names_does_not_hold_the_loop),
    };
    return cmocka_run_group_tests(tests, setup_all, teardown_all);
}
