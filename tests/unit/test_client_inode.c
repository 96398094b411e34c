/* The calls of gfs_inode.h against a fake master, whose answers come in a chosen order. */
#include "fake_sessions.h"

static void an_old_master_is_sent_nothing(void **state)
{
    struct gfs_file *file;
    const struct gfs_call call = {.struct_size = sizeof(call), .if_inode = 9};
    assert_int_equal(gfs_remove_at(fake.fs, 0, "/f", 0, &call), GFS_ERR_UNSUPPORTED);
    assert_non_null(strstr(gfs_last_error(), "older release"));
    assert_int_equal(gfs_open_at(fake.fs, 0, "/f", GFS_OPEN_READ, NULL, &file, NULL, NULL),
                     GFS_ERR_UNSUPPORTED);
    OK(gfs_stat_at(fake.fs, 0, "/f", NULL, &async));
    WAIT_FOR(world.completed == 1);
    assert_int_equal(world.last_err, GFS_ERR_UNSUPPORTED);
    assert_int_equal(seen(GFS_MSG_REMOVE) + seen(GFS_MSG_SESSION_OPEN) + seen(GFS_MSG_LOOKUP), 0);
    OK(gfs_unlink(fake.fs, "/f"));
}

static void bad_arguments_send_nothing(void **state)
{
    struct gfs_inode_attr unsized = {0};
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr), .mtime_ns = 1000000000};
    struct {
        struct gfs_call call;
        uint64_t future;
    } later = {{.struct_size = sizeof(later)}, 1};
    const struct gfs_call condition = {.struct_size = sizeof(condition), .if_inode = 9};
    assert_int_equal(gfs_stat_at(fake.fs, 0, "/f", &unsized, &async), GFS_ERR_INVAL);
    assert_int_equal(gfs_stat_at(fake.fs, 0, NULL, NULL, NULL), GFS_ERR_INVAL);
    assert_int_equal(gfs_stat_at(fake.fs, 0, "/f", NULL, &later.call), GFS_ERR_UNSUPPORTED);
    assert_int_equal(gfs_link_at(fake.fs, 0, "/f", 0, "/g", NULL, &condition), GFS_ERR_INVAL);
    assert_int_equal(gfs_remove_at(fake.fs, 0, "/f", 64, NULL), GFS_ERR_INVAL);
    assert_int_equal(gfs_setattr_at(fake.fs, 0, "/f", &attr, GFS_SET_MTIME, NULL, NULL),
                     GFS_ERR_INVAL);
    assert_int_equal(gfs_removexattr_at(fake.fs, 0, "/f", "", NULL), GFS_ERR_RANGE);
    assert_int_equal(seen(GFS_MSG_LOOKUP) + seen(GFS_MSG_RENAME) + seen(GFS_MSG_REMOVE), 0);
    later.future = 0;
    OK(gfs_stat_at(fake.fs, 0, "/f", &attr, &later.call));
    assert_true(S_ISREG(attr.mode));
    assert_int_equal(gfs_session_id(fake.fs), 0);
}

static void asynchronous_calls_are_limited_and_hold_no_thread(void **state)
{
    LOCKED(world.holds = GFS_MSG_LOOKUP);
    for (uint32_t i = 0; i < GFS_ASYNC_CALLS_MAX; i++) {
        OK(gfs_stat_at(fake.fs, 0, "/f", NULL, &async));
    }
    assert_int_equal(gfs_stat_at(fake.fs, 0, "/f", NULL, &async), GFS_ERR_BUSY);
    WAIT_FOR(world.held_count == GFS_ASYNC_CALLS_MAX);
    LOCKED(answer_held(GFS_OK));
    gfs_disconnect(fake.fs);
    fake.fs = NULL;
    assert_int_equal(world.completed, GFS_ASYNC_CALLS_MAX);
    assert_int_equal(world.failed, 0);
}

static void an_asynchronous_retry_is_the_same_request(void **state)
{
    uint8_t id[FS_ID_BYTES];
    char path[] = "/f";
    LOCKED(world.holds = GFS_MSG_REMOVE);
    OK(gfs_remove_at(fake.fs, 0, path, 0, &async));
    path[1] = 'x';
    WAIT_FOR(world.held_count == 1);
    memcpy(id, ((const Gfs__RemoveRequest *)world.held[0]->msg)->op_id.data, sizeof(id));
    LOCKED(answer_held(GFS_ERR_STARTING); world.holds = GFS_MSG_REMOVE);
    WAIT_FOR(world.held_count == 1);
    const Gfs__RemoveRequest *again = (const void *)world.held[0]->msg;
    assert_memory_equal(again->op_id.data, id, sizeof(id));
    assert_memory_equal(again->path.data, "/f", 2);
    LOCKED(answer_held(GFS_OK));
    WAIT_FOR(world.completed == 1);
    assert_int_equal(world.last_err, GFS_OK);
}

static void descriptors_share_unsynced_writes(void **state)
{
    char got[8] = "";
    size_t got_bytes = 0;
    struct gfs_file *reader = open_file(GFS_OPEN_READ);
    struct gfs_file *writer = open_file(GFS_OPEN_WRITE);
    OK(gfs_write(writer, "shared", 6));
    OK(gfs_read(reader, got, sizeof(got), &got_bytes));
    assert_string_equal(got, "shared");
    assert_int_equal(seen(GFS_MSG_COMMIT), 0);
    assert_int_equal(gfs_write(reader, "x", 1), GFS_ERR_INVAL);
    OK(gfs_close(writer));
    OK(gfs_pread(reader, 0, got, sizeof(got), &got_bytes));
    assert_int_equal(got_bytes, 6);
    OK(gfs_close(reader));
    WAIT_FOR(world.released == 2);
    LOCKED(assert_int_equal(world.without_handle, 0));
}

/* Only a LEASE tells the master that the chunks of a closed file change again. */
static void the_next_writer_asks_for_a_lease_although_a_reader_stayed(void **state)
{
    struct gfs_file *reader = open_file(GFS_OPEN_READ);
    for (uint32_t writers = 1; writers <= 2; writers++) {
        struct gfs_file *writer = open_file(GFS_OPEN_WRITE);
        OK(gfs_write(writer, "data", 4));
        OK(gfs_close(writer));
        assert_int_equal(seen(GFS_MSG_LEASE), writers);
        WAIT_FOR(world.released == writers);
    }
    OK(gfs_close(reader));
}

static void a_stat_that_a_close_overtakes_has_the_new_size(void **state)
{
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    Gfs__LookupReply reply = GFS__LOOKUP_REPLY__INIT;
    Gfs__Attr before;
    struct gfs_file *file = open_file(GFS_OPEN_WRITE);
    OK(gfs_write(file, "grown", 5));
    LOCKED(world.holds = GFS_MSG_LOOKUP; fill_attr(&before));
    OK(gfs_stat_at(fake.fs, gfs_file_inode(file), "", &attr, &async));
    WAIT_FOR(world.held_count == 1);
    OK(gfs_close(file));
    reply.attr = &before;
    LOCKED(world.holds = 0; world.held_count = 0; rpc_reply(world.held[0], &reply.base, NULL));
    WAIT_FOR(world.completed == 1);
    assert_int_equal(attr.size_bytes, 5);
}

static void a_failed_writer_does_not_spoil_later_opens(void **state)
{
    struct gfs_file *first = open_file(READ_WRITE);
    LOCKED(world.holds = GFS_MSG_LEASE);
    OK(gfs_write(first, "lost", 4));
    OK(gfs_fsync(first, &async));
    WAIT_FOR(world.held_count == 1);
    LOCKED(answer_held(GFS_ERR_QUOTA));
    WAIT_FOR(world.completed == 1);
    assert_int_equal(world.last_err, GFS_ERR_QUOTA);
    struct gfs_file *second = open_file(READ_WRITE);
    OK(gfs_write(second, "kept", 4));
    OK(gfs_close(second));
    assert_int_equal(gfs_close(first), GFS_ERR_QUOTA);
}

static void invalidations_and_locks_drop_what_was_read_ahead(void **state)
{
    char byte = 0;
    size_t got_bytes;
    struct gfs_file *file = open_file(READ_WRITE);
    OK(gfs_watch(fake.fs, on_invalidation, NULL));
    OK(gfs_write(file, "aaa", 3));
    OK(gfs_sync(file));
    gfs_seek(file, 0);
    OK(gfs_read(file, &byte, 1, &got_bytes));
    for (int i = 0; i < SERVERS; i++) {
        LOCKED(memset(fake.chunks[0].data[i], 'b', 3));
    }
    Gfs__Invalidation one = GFS__INVALIDATION__INIT, *list = &one;
    Gfs__KeepaliveReply reply = GFS__KEEPALIVE_REPLY__INIT;
    one.inode = INODE;
    one.data = true;
    one.name = call_bytes("entry");
    reply.n_invalidations = 1;
    reply.invalidations = &list;
    rpc_reply(take_poll(), &reply.base, NULL);
    WAIT_FOR(world.notices == 1);
    assert_string_equal(world.noticed_name, "entry");
    gfs_seek(file, 0);
    OK(gfs_read(file, &byte, 1, &got_bytes));
    assert_int_equal(byte, 'b');

    for (int i = 0; i < SERVERS; i++) {
        LOCKED(memset(fake.chunks[0].data[i], 'c', 3));
    }
    OK(gfs_flock(file, GFS_LOCK_EXCLUSIVE, 0, NULL));
    OK(gfs_read(file, &byte, 1, &got_bytes));
    assert_int_equal(byte, 'c');
    OK(gfs_pwrite(file, 3, "dd", 2));
    OK(gfs_flock(file, GFS_LOCK_NONE, 0, NULL));
    LOCKED(assert_int_equal(world.size_at_unlock, 5));
    OK(gfs_close(file));
}

static void a_reclaim_has_all_files_and_locks(void **state)
{
    static struct gfs_file *files[600];
    const uint32_t count = sizeof(files) / sizeof(files[0]);
    struct gfs_lock lock = {.struct_size = sizeof(lock), .type = GFS_LOCK_SHARED, .len_bytes = 9};
    OK(gfs_watch(fake.fs, on_invalidation, NULL));
    for (uint32_t i = 0; i < count; i++) {
        OK(gfs_open_at(fake.fs, INODE, "", GFS_OPEN_READ, NULL, &files[i], NULL, &async));
    }
    WAIT_FOR(world.completed == count);
    assert_int_equal(seen(GFS_MSG_SESSION_OPEN), 1);
    OK(gfs_setlk(files[0], &lock, 0, NULL));
    OK(gfs_flock(files[1], GFS_LOCK_SHARED, 0, NULL));
    change_leader();
    assert_int_equal(seen(GFS_MSG_RECLAIM), 2);
    assert_int_equal(world.reclaimed_files, count);
    assert_int_equal(world.reclaimed_locks, 2);
    WAIT_FOR(world.notices_of_all == 1);
    for (uint32_t i = 1; i < count; i++) {
        OK(gfs_close(files[i]));
    }
    change_leader();
    assert_int_equal(world.reclaimed_locks, 1);
    OK(gfs_close(files[0]));
    WAIT_FOR(world.released == count);
}

static void replies_that_a_reclaim_has_missed_are_asked_again(void **state)
{
    struct gfs_file *file = NULL;
    LOCKED(world.holds = GFS_MSG_OPEN);
    OK(gfs_open_at(fake.fs, INODE, "", READ_WRITE, NULL, &file, NULL, &async));
    WAIT_FOR(world.held_count == 1);
    change_leader();
    LOCKED(answer_held(GFS_OK));
    WAIT_FOR(world.completed == 1);
    assert_int_equal(seen(GFS_MSG_OPEN), 2);

    uint64_t sequence;
    LOCKED(world.holds = GFS_MSG_LOCK);
    OK(gfs_flock(file, GFS_LOCK_EXCLUSIVE, 0, &async));
    WAIT_FOR(world.held_count == 1);
    change_leader();
    assert_int_equal(world.reclaimed_locks, 0);
    LOCKED(answer_held(GFS_OK); sequence = world.last_sequence; world.refuses_locks = true);
    WAIT_FOR(world.completed == 2);
    assert_int_equal(world.last_err, GFS_ERR_WOULD_BLOCK);
    assert_int_equal(world.last_sequence, sequence);
    OK(gfs_close(file));
}

static void a_late_release_keeps_the_owners_newer_lock(void **state)
{
    struct gfs_lock lock = {.struct_size = sizeof(lock), .type = GFS_LOCK_SHARED, .owner = 3};
    struct gfs_lock unlock = {.struct_size = sizeof(unlock), .owner = 3};
    struct gfs_file *first = open_file(GFS_OPEN_READ);
    struct gfs_file *second = open_file(GFS_OPEN_READ);
    OK(gfs_setlk(first, &lock, 0, NULL));
    OK(gfs_setlk(first, &unlock, 0, NULL));
    OK(gfs_setlk(first, &unlock, 0, NULL));
    OK(gfs_setlk(second, &lock, 0, NULL));
    OK(gfs_close(first));
    assert_int_equal(seen(GFS_MSG_LOCK), 3);
    OK(gfs_close(second));
    assert_int_equal(seen(GFS_MSG_LOCK), 4);
}

static void a_cancelled_wait_does_not_wait_for_its_poll(void **state)
{
    struct gfs_file *file = open_file(GFS_OPEN_READ);
    struct gfs_call call = async;
    OK(gfs_cancel_new(fake.fs, &call.cancel));
    LOCKED(world.refuses_locks = true);
    OK(gfs_flock(file, GFS_LOCK_EXCLUSIVE, GFS_WAIT_FOREVER, &call));
    WAIT_FOR(world.held_count >= 1);
    LOCKED(answer_held(GFS_ERR_BUSY));
    WAIT_FOR(world.held_count >= 1);
    gfs_cancel(call.cancel);
    WAIT_FOR(world.completed == 1 && world.cancels >= 1);
    assert_int_equal(world.last_err, GFS_ERR_CANCELLED);
    call.done = NULL;
    assert_int_equal(gfs_flock(file, GFS_LOCK_SHARED, GFS_WAIT_FOREVER, &call), GFS_ERR_CANCELLED);
    gfs_cancel_free(call.cancel);
    OK(gfs_close(file));
}

static void a_session_in_jeopardy_holds_writes_until_it_is_renewed(void **state)
{
    OK(gfs_watch(fake.fs, on_invalidation, NULL));
    struct gfs_file *file = open_file(READ_WRITE);
    struct rpc_request *poll = take_poll();
    struct client_session *session = descriptor_of(file)->handle->session;
    LOCKED(world.answers_keepalive = false; world.holds = GFS_MSG_LEASE);
    atomic_store(&session->lease.until_ms, loop_now_ms());
    OK(gfs_write(file, "unsynced", 8));
    OK(gfs_fsync(file, &async));
    int keepalives = (int)seen(GFS_MSG_KEEPALIVE);
    rpc_reply_error(poll, GFS_ERR_STARTING, 0, NULL);
    WAIT_FOR((int)world.seen[GFS_MSG_KEEPALIVE] >= keepalives + 3 && world.notices_of_all >= 1);
    assert_int_equal(seen(GFS_MSG_LEASE), 0);
    LOCKED(world.answers_keepalive = true);
    WAIT_FOR(world.held_count == 1);
    assert_int_equal(gfs_session_id(fake.fs), 1);
    LOCKED(answer_held(GFS_ERR_QUOTA));
    WAIT_FOR(world.completed == 1);
    gfs_abandon(file);
}

static void files_of_an_expired_session_fail_for_good(void **state)
{
    char byte;
    size_t got_bytes;
    struct gfs_file *file = open_file(READ_WRITE);
    OK(gfs_write(file, "unsynced", 8));
    struct rpc_request *poll = take_poll();
    struct client_session *session = descriptor_of(file)->handle->session;
    pthread_mutex_lock(&session->client->lock);
    session->lease.grace_ms = 0;
    atomic_store(&session->lease.until_ms, loop_now_ms());
    pthread_mutex_unlock(&session->client->lock);
    assert_int_equal(gfs_pread(file, 0, &byte, 1, &got_bytes), GFS_ERR_SESSION_EXPIRED);
    const Gfs__KeepaliveReply late = GFS__KEEPALIVE_REPLY__INIT;
    rpc_reply(poll, &late.base, NULL);
    WAIT_FOR(world.seen[GFS_MSG_SESSION_CLOSE] == 1);
    assert_int_equal(gfs_session_id(fake.fs), 0);

    struct gfs_file *again = open_file(READ_WRITE);
    assert_int_equal(gfs_session_id(fake.fs), 2);
    assert_int_equal(gfs_write(file, "x", 1), GFS_ERR_SESSION_EXPIRED);
    assert_int_equal(gfs_append(file, "x", 1, NULL), GFS_ERR_SESSION_EXPIRED);
    assert_int_equal(gfs_flock(file, GFS_LOCK_SHARED, 0, NULL), GFS_ERR_SESSION_EXPIRED);
    assert_int_equal(gfs_close(file), GFS_ERR_SESSION_EXPIRED);
    OK(gfs_pread(again, 0, &byte, 1, &got_bytes));
    assert_int_equal(got_bytes, 0);
    OK(gfs_close(again));
    assert_int_equal(seen(GFS_MSG_LEASE), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_old_master_is_sent_nothing, begin_old, end),
        TEST(bad_arguments_send_nothing),
        TEST(asynchronous_calls_are_limited_and_hold_no_thread),
        TEST(an_asynchronous_retry_is_the_same_request),
        TEST(descriptors_share_unsynced_writes),
        TEST(the_next_writer_asks_for_a_lease_although_a_reader_stayed),
        TEST(a_stat_that_a_close_overtakes_has_the_new_size),
        TEST(a_failed_writer_does_not_spoil_later_opens),
        TEST(invalidations_and_locks_drop_what_was_read_ahead),
        TEST(a_reclaim_has_all_files_and_locks),
        TEST(replies_that_a_reclaim_has_missed_are_asked_again),
        TEST(a_late_release_keeps_the_owners_newer_lock),
        TEST(a_cancelled_wait_does_not_wait_for_its_poll),
        TEST(a_session_in_jeopardy_holds_writes_until_it_is_renewed),
        TEST(files_of_an_expired_session_fail_for_good),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
