/* LOCK and LOCKS at the master, and the fencing of an evicted session. */
#include "gfs_inode.h"
#include "master/chunks/lease/lease.h"
#include "master/chunks/lease/lease_module.h"
#include "master/core/service/service_core.h"
#include "master/fs/inodes/inode.h"
#include "master/fs/sessions/sessions_module.h"
#include "master_calls.h"
#include "session.pb-c.h"

#define ACQUIRE   GFS__LOCK_ACTION__LOCK_ACTION_ACQUIRE
#define SHARED    GFS__LOCK_TYPE__LOCK_TYPE_SHARED
#define EXCLUSIVE GFS__LOCK_TYPE__LOCK_TYPE_EXCLUSIVE
#define LOOKS_MAX 6000 /* 10 ms apart */
#define FEW_TICKS 300U /* ms */

struct client {
    Gfs__Context context;
    Gfs__Lock lock;
    Gfs__LockRequest msg;
};

static uint64_t file;

static void set_options(void)
{
    rig.options.set_version_timeout_ms = 600000;
    rig.options.session_timeout_ms = 600000;
    rig.options.sessions_max = rig.options.user_sessions_max = 10;
    rig.options.open_files_max = rig.options.session_open_files_max = 100;
    rig.options.cached_inodes_max = 100;
}

static int setup(void **state)
{
    rig_setup(state);
    rig_on_loop(set_options);
    file = make_file("/file");
    write_file(file, 1000);
    return 0;
}

/* A session that has the file open, and is about to ask for its first byte. */
static void begin(struct client *client, bool write)
{
    *client = (struct client){GFS__CONTEXT__INIT, GFS__LOCK__INIT, GFS__LOCK_REQUEST__INIT};
    Gfs__SessionOpenRequest session = GFS__SESSION_OPEN_REQUEST__INIT;
    struct rig_answer answer;
    assert_int_equal(rig_call(GFS_MSG_SESSION_OPEN, &session, &answer), GFS_OK);
    client->context.session = ((Gfs__SessionOpenReply *)answer.msg)->session;
    client->context.handle = 1;
    rig_free_msg(&answer);
    Gfs__OpenRequest open = GFS__OPEN_REQUEST__INIT;
    open.inode = file;
    open.read = !write;
    open.write = write;
    open.context = &client->context;
    assert_int_equal(rig_do(GFS_MSG_OPEN, &open), GFS_OK);
    client->lock.inode = file;
    client->lock.type = write ? EXCLUSIVE : SHARED;
    client->msg.lock = &client->lock;
    client->msg.context = &client->context;
}

/* WOULD_BLOCK: it was not granted. */
static enum gfs_err ask(struct client *client)
{
    struct rig_answer answer;
    client->msg.sequence++;
    enum gfs_err err = rig_call(GFS_MSG_LOCK, &client->msg, &answer);
    if (err == GFS_OK && !((Gfs__LockReply *)answer.msg)->granted) {
        err = GFS_ERR_WOULD_BLOCK;
    }
    rig_free_msg(&answer);
    return err;
}

static void begin_wait(const struct client *client, uint32_t wait_ms, struct rig_answer *ret_answer)
{
    Gfs__LockRequest msg = client->msg;
    msg.action = GFS__LOCK_ACTION__LOCK_ACTION_WAIT;
    msg.wait_ms = wait_ms;
    rig_begin(rig.client, GFS_MSG_LOCK, &msg, ret_answer);
}

static void end_wait(struct rig_answer *answer)
{
    assert_int_equal(rig_end(answer), GFS_OK);
    assert_false(((Gfs__LockReply *)answer->msg)->granted);
    rig_free_msg(answer);
}

static size_t count_locks(void)
{
    Gfs__LocksRequest msg = GFS__LOCKS_REQUEST__INIT;
    size_t count = 0;
    for (bool more = true; more;) {
        struct rig_answer answer;
        assert_int_equal(rig_call(GFS_MSG_LOCKS, &msg, &answer), GFS_OK);
        const Gfs__LocksReply *reply = (const void *)answer.msg;
        count += reply->n_locks;
        more = reply->more;
        msg.file = reply->file;
        msg.index = reply->index;
        rig_free_msg(&answer);
    }
    return count;
}

static void bad_requests_change_nothing(void **state)
{
    struct client client;
    begin(&client, false);
    assert_int_equal(rig_do(GFS_MSG_LOCK, &client.msg), GFS_ERR_INVAL); /* no sequence number */
    client.lock.type = EXCLUSIVE;
    assert_int_equal(ask(&client), GFS_ERR_BAD_HANDLE);
    client.lock.type = GFS__LOCK_TYPE__LOCK_TYPE_UNLOCK;
    assert_int_equal(ask(&client), GFS_ERR_INVAL);
    client.lock.type = (Gfs__LockType)3;
    assert_int_equal(ask(&client), GFS_ERR_INVAL);
    client.lock.type = SHARED;
    client.lock.start = 1;
    assert_int_equal(ask(&client), GFS_ERR_INVAL);
    client.lock.start = 0;
    client.lock.inode = make_file("/other");
    assert_int_equal(ask(&client), GFS_ERR_BAD_HANDLE);
    client.lock.inode = file;
    client.msg.action = (Gfs__LockAction)99;
    assert_int_equal(ask(&client), GFS_ERR_INVAL);
    client.msg.action = ACQUIRE;
    client.msg.lock = NULL;
    assert_int_equal(ask(&client), GFS_ERR_INVAL);
    client.msg.lock = &client.lock;
    client.msg.context = NULL;
    assert_int_equal(ask(&client), GFS_ERR_BAD_HANDLE);
    client.msg.context = &client.context;
    assert_int_equal(count_locks(), 0);
    client.lock.flock = true;
    client.lock.type = EXCLUSIVE;
    assert_int_equal(ask(&client), GFS_OK);
}

static void a_close_wakes_the_waiter_and_no_request_waits_for_the_journal(void **state)
{
    struct client holder, waiter;
    struct rig_answer wait, mkdir;
    begin(&holder, true);
    begin(&waiter, false);
    rig_hold_disk(true);
    Gfs__MkdirRequest pending = GFS__MKDIR_REQUEST__INIT;
    pending.path = rig_bytes("/pending");
    rig_begin(rig.client, GFS_MSG_MKDIR, &pending, &mkdir);
    assert_int_equal(ask(&holder), GFS_OK);
    waiter.msg.ticket = 1;
    assert_int_equal(ask(&waiter), GFS_ERR_WOULD_BLOCK);
    rig_hold_disk(false);
    assert_int_equal(rig_end(&mkdir), GFS_OK);
    rig_free_msg(&mkdir);
    begin_wait(&waiter, 1, &wait);
    end_wait(&wait);
    begin_wait(&waiter, UINT32_MAX, &wait);
    assert_int_equal(count_locks(), 2);
    Gfs__ReleaseRequest release = GFS__RELEASE_REQUEST__INIT;
    release.session = holder.context.session;
    release.handles = &holder.context.handle;
    release.n_handles = 1;
    assert_int_equal(rig_do(GFS_MSG_RELEASE, &release), GFS_OK);
    end_wait(&wait);
    assert_int_equal(ask(&waiter), GFS_OK);
    assert_int_equal(count_locks(), 1);
}

static void empty_the_scope(void)
{
    rig.fx.ns->allowed_format = RECORD_FORMAT_4;
    sessions_at(service_sessions(rig.service), 0)->record.scopes[SCOPE_LOCKS].is_full = false;
}

static void a_lock_outside_the_scope_waits_for_the_journal(void **state)
{
    struct client client;
    struct rig_answer answer;
    begin(&client, true);
    rig_on_loop(empty_the_scope);
    rig_hold_disk(true);
    client.msg.sequence++;
    rig_begin(rig.client, GFS_MSG_LOCK, &client.msg, &answer);
    client.lock.owner++;
    client.msg.action = GFS__LOCK_ACTION__LOCK_ACTION_TEST;
    assert_int_equal(ask(&client), GFS_OK);
    rig_hold_disk(false);
    assert_int_equal(rig_end(&answer), GFS_OK);
    rig_free_msg(&answer);
    assert_int_equal(ask(&client), GFS_ERR_WOULD_BLOCK);
}

static void pace_before_the_upgrade(void)
{
    rig.fx.ns->format = RECORD_FORMAT_CODING;
    rig.options.session_renewals_per_s = 1;
}

static void no_scope_changes_while_an_older_master_may_lead(void **state)
{
    struct client client;
    begin(&client, true);
    rig_on_loop(pace_before_the_upgrade);
    Gfs__NameLeaseRequest msg = GFS__NAME_LEASE_REQUEST__INIT;
    msg.session = client.context.session;
    msg.dirs = rig_bytes("ab");
    assert_int_equal(rig_do(GFS_MSG_NAME_LEASE, &msg), GFS_OK);
    const struct session *session = sessions_at(service_sessions(rig.service), 0);
    assert_true(inode_filter_is_empty(&session->record.scopes[SCOPE_NAMES]));
    assert_true(session->record.scopes[SCOPE_LOCKS].is_full);
}

static void set_close_lock(struct client *client, bool held)
{
    client->lock.flock = true;
    client->lock.owner = GFS_LOCK_OWNER_CLOSE;
    client->lock.type = held ? EXCLUSIVE : GFS__LOCK_TYPE__LOCK_TYPE_UNLOCK;
    client->msg.action = held ? ACQUIRE : GFS__LOCK_ACTION__LOCK_ACTION_RELEASE;
    assert_int_equal(ask(client), GFS_OK);
}

static void shorten_the_wait_of_snapshots(void)
{
    rig.options.session_timeout_ms = rig.options.lease_ms = 100;
}

static enum gfs_err snapshot_within_seconds(void)
{
    Gfs__SnapshotRequest msg = GFS__SNAPSHOT_REQUEST__INIT;
    struct rig_answer answer = {.err = GFS_OK};
    msg.from = rig_bytes("/file");
    msg.to = rig_bytes("/copy");
    sem_init(&answer.done, 0, 0);
    const struct rpc_call_args args = {.type = GFS_MSG_SNAPSHOT,
                                       .msg = &msg.base,
                                       .timeout_ms = 4000,
                                       .done = rig_answered,
                                       .arg = &answer};
    rpc_client_call(rig.client, rpc_server_addr(rig.net), &args);
    enum gfs_err err = rig_end(&answer);
    rig_free_msg(&answer);
    return err;
}

static void a_close_lock_cannot_stop_snapshots_for_ever(void **state)
{
    struct client writer;
    begin(&writer, true);
    set_close_lock(&writer, true);
    rig_on_loop(shorten_the_wait_of_snapshots);
    assert_int_equal(snapshot_within_seconds(), GFS_ERR_BUSY);
    assert_int_equal(snapshot_within_seconds(), GFS_OK);
}

static void a_writers_close_lock_holds_back_the_opens_of_others(void **state)
{
    struct client writer, reader;
    begin(&writer, true);
    begin(&reader, false);
    Gfs__LookupRequest lookup = GFS__LOOKUP_REQUEST__INIT;
    Gfs__CreateRequest create = GFS__CREATE_REQUEST__INIT;
    Gfs__TruncateRequest truncate = GFS__TRUNCATE_REQUEST__INIT;
    Gfs__OpenRequest open = GFS__OPEN_REQUEST__INIT;
    Gfs__Context context = reader.context;
    lookup.path = create.path = rig_bytes("/file");
    open.inode = truncate.inode = file;
    open.read = true;
    open.context = &context;
    context.handle = 2;

    set_close_lock(&reader, true);
    assert_int_equal(rig_do(GFS_MSG_LOOKUP, &lookup), GFS_OK);
    set_close_lock(&reader, false);
    set_close_lock(&writer, true);
    struct rig_answer answers[4];
    rig_begin(rig.client, GFS_MSG_LOOKUP, &lookup, &answers[0]);
    rig_begin(rig.client, GFS_MSG_CREATE, &create, &answers[1]);
    rig_begin(rig.client, GFS_MSG_TRUNCATE, &truncate, &answers[2]);
    rig_begin(rig.client, GFS_MSG_OPEN, &open, &answers[3]);
    set_close_lock(&reader, false); /* which it does not hold */
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(rig_end(&answers[i]), GFS_ERR_BUSY);
    }
    context.session = writer.context.session;
    assert_int_equal(rig_do(GFS_MSG_OPEN, &open), GFS_OK);
    reader.lock.owner = 1;
    reader.lock.type = EXCLUSIVE;
    reader.msg.action = ACQUIRE;
    assert_int_equal(ask(&reader), GFS_OK);

    enum gfs_err err = GFS_ERR_BUSY; /* also if the release takes a second */
    for (int i = 0; i < 60 && err == GFS_ERR_BUSY; i++) {
        rig_begin(rig.client, GFS_MSG_LOOKUP, &lookup, &answers[0]);
        set_close_lock(&writer, false);
        set_close_lock(&writer, true);
        err = rig_end(&answers[0]);
        rig_free_msg(&answers[0]);
    }
    assert_int_equal(err, GFS_OK);
}

static void a_listing_has_pages(void **state)
{
    struct client client;
    begin(&client, false);
    for (client.lock.owner = 0; client.lock.owner < 520; client.lock.owner++) {
        assert_int_equal(ask(&client), GFS_OK);
    }
    assert_int_equal(count_locks(), 520);
}

static bool is_extended(const Gfs__Lease *lease)
{
    Gfs__HeartbeatRequest msg = GFS__HEARTBEAT_REQUEST__INIT;
    struct rig_answer answer;
    uint64_t handle = lease->handle;
    msg.capacity_bytes = 1ULL << 40;
    msg.extend = &handle;
    msg.n_extend = 1;
    rig_begin(rig.servers[lease->replicas[0]->server.data[0] - 1].rpc, GFS_MSG_HEARTBEAT, &msg,
              &answer);
    assert_int_equal(rig_end(&answer), GFS_OK);
    bool extended = ((Gfs__HeartbeatReply *)answer.msg)->n_extended == 1;
    rig_free_msg(&answer);
    return extended;
}

static bool never_leads(const void *arg)
{
    return false;
}

static void depose(void)
{
    rig.service->parts.group.leads = never_leads;
}

static void a_deposed_leader_grants_no_lock_and_extends_no_lease(void **state)
{
    struct client client;
    struct rig_answer answer;
    Gfs__LeaseRequest msg = GFS__LEASE_REQUEST__INIT;
    msg.inode = file;
    begin(&client, true);
    assert_int_equal(rig_call(GFS_MSG_LEASE, &msg, &answer), GFS_OK);
    const Gfs__Lease *granted = ((Gfs__LeaseReply *)answer.msg)->lease;
    assert_true(is_extended(granted));
    rig_on_loop(depose);
    assert_int_equal(ask(&client), GFS_ERR_NOT_LEADER);
    assert_false(is_extended(granted));
    rig_free_msg(&answer);
}

/* The holder has a lease of the file and is evicted. The waiter has queued. */
static Gfs__Lease *evict_writer(struct client *waiter, struct rig_answer *ret_answer)
{
    struct client holder;
    begin(&holder, true);
    begin(waiter, true);
    assert_int_equal(ask(&holder), GFS_OK);
    Gfs__LeaseRequest msg = GFS__LEASE_REQUEST__INIT;
    msg.inode = file;
    msg.context = &holder.context;
    assert_int_equal(rig_call(GFS_MSG_LEASE, &msg, ret_answer), GFS_OK);
    waiter->msg.ticket = 1;
    assert_int_equal(ask(waiter), GFS_ERR_WOULD_BLOCK);
    Gfs__EvictRequest evict = GFS__EVICT_REQUEST__INIT;
    evict.session = holder.context.session;
    assert_int_equal(rig_do(GFS_MSG_EVICT, &evict), GFS_OK);
    assert_int_equal(rig_do(GFS_MSG_LEASE, &msg), GFS_ERR_SESSION_EXPIRED);
    return ((Gfs__LeaseReply *)ret_answer->msg)->lease;
}

static void get_lock(struct client *waiter)
{
    for (int i = 0; ask(waiter) != GFS_OK; i++) {
        struct rig_answer wait;
        assert_true(i < LOOKS_MAX);
        begin_wait(waiter, 10, &wait);
        end_wait(&wait);
    }
}

static void expect_no_lock(struct client *waiter)
{
    struct rig_answer wait;
    begin_wait(waiter, FEW_TICKS, &wait);
    end_wait(&wait);
    assert_int_equal(ask(waiter), GFS_ERR_WOULD_BLOCK);
}

static void a_lock_passes_on_when_the_replicas_refuse_the_old_lease(void **state)
{
    struct client waiter;
    struct rig_answer answer;
    rig_hold_raises(true);
    const Gfs__Lease *old = evict_writer(&waiter, &answer);
    expect_no_lock(&waiter);
    assert_true(rig_write(old, 1000));
    rig_hold_raises(false);
    get_lock(&waiter);
    assert_false(rig_write(old, 1000));
    rig_free_msg(&answer);
}

static int64_t mtime_ms(void)
{
    Gfs__LookupRequest msg = GFS__LOOKUP_REQUEST__INIT;
    struct rig_answer answer;
    msg.path = rig_bytes("/file");
    assert_int_equal(rig_call(GFS_MSG_LOOKUP, &msg, &answer), GFS_OK);
    int64_t time_ms = ((Gfs__LookupReply *)answer.msg)->attr->mtime_ms;
    rig_free_msg(&answer);
    return time_ms;
}

static void stamp_by_a_faster_clock(void)
{
    struct inode *inode;
    if (ns_inode(rig.fx.ns, file, &inode) == GFS_OK) {
        inode->mtime_ms = service_wall_ms() + 50000;
    }
}

static void a_dead_writer_changes_an_mtime_from_a_leader_that_was_ahead(void **state)
{
    struct client waiter;
    struct rig_answer answer;
    rig_on_loop(stamp_by_a_faster_clock);
    int64_t before_ms = mtime_ms();
    evict_writer(&waiter, &answer);
    get_lock(&waiter);
    rig_free_msg(&answer);
    assert_int_not_equal(mtime_ms(), before_ms);
}

static void require_more_replicas(void)
{
    struct inode *inode;
    if (ns_inode(rig.fx.ns, file, &inode) == GFS_OK) {
        inode->goal = RIG_SERVERS + 1;
        ns_chunk_at(rig.fx.ns, inode, 0)->copies = RIG_SERVERS + 1;
    }
    lease_set_min_replicas(service_leases(rig.service), RIG_SERVERS + 1);
}

static void without_a_new_version_the_lease_is_not_extended(void **state)
{
    struct client waiter;
    struct rig_answer answer;
    rig_on_loop(require_more_replicas);
    const Gfs__Lease *old = evict_writer(&waiter, &answer);
    for (int i = 0; is_extended(old); i++) {
        assert_true(i < LOOKS_MAX);
        poll(NULL, 0, 10);
    }
    expect_no_lock(&waiter);
    assert_true(rig_write(old, 1000));
    rig_free_msg(&answer);
}

static void shorten_leases(void)
{
    rig.options.lease_ms = 1;
}

static void without_a_new_version_the_lock_passes_on_when_the_lease_is_over(void **state)
{
    struct client waiter;
    struct rig_answer answer;
    rig_on_loop(require_more_replicas);
    rig_on_loop(shorten_leases);
    evict_writer(&waiter, &answer);
    get_lock(&waiter);
    rig_free_msg(&answer);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(bad_requests_change_nothing),
        TEST(a_close_wakes_the_waiter_and_no_request_waits_for_the_journal),
        TEST(a_writers_close_lock_holds_back_the_opens_of_others),
        TEST(a_close_lock_cannot_stop_snapshots_for_ever),
        TEST(a_lock_outside_the_scope_waits_for_the_journal),
        TEST(no_scope_changes_while_an_older_master_may_lead),
        TEST(a_listing_has_pages),
        TEST(a_deposed_leader_grants_no_lock_and_extends_no_lease),
        TEST(a_lock_passes_on_when_the_replicas_refuse_the_old_lease),
        TEST(a_dead_writer_changes_an_mtime_from_a_leader_that_was_ahead),
        TEST(without_a_new_version_the_lease_is_not_extended),
        TEST(without_a_new_version_the_lock_passes_on_when_the_lease_is_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
