/*
 * Reads while the journal is held: each one answers as it did before the change, or waits; reads of
 * other parts of the tree, and status requests, do not wait.
 */
#include "master_calls.h"

#include "object.pb-c.h"
#include "policy.pb-c.h"
#include "trash.pb-c.h"

#define READS_MAX 64
#define PARKED    24 /* changes that wait in one test */

static const char *const PATHS[] = {"/",      "/a", "/a/b",   "/a/b/f", "/a/b/new", "/a/g",
                                    "/a/sub", "/x", "/x/b/f", "/y",     "/other",   "/other/f"};
#define PATH_COUNT (sizeof(PATHS) / sizeof(PATHS[0]))

struct read {
    enum gfs_msg type;
    union {
        Gfs__LookupRequest lookup;
        Gfs__ReaddirRequest readdir;
        Gfs__ChunksRequest chunks;
        Gfs__WaitRequest wait;
        Gfs__ListObjectsRequest objects;
    } msg;
    const char *path;
    struct rig_answer before, during, after;
    bool waited;
};

static struct {
    struct read reads[READS_MAX];
    size_t count;
    uint64_t file, other;
    struct written chunk;
    uint64_t appended;
    bool idle;
} test;

static struct read *add_read(enum gfs_msg type, const char *path)
{
    assert_true(test.count < READS_MAX);
    test.reads[test.count] = (struct read){.type = type, .path = path};
    return &test.reads[test.count++];
}

static void add_file_reads(const char *path, uint64_t inode)
{
    Gfs__ChunksRequest *chunks = &add_read(GFS_MSG_CHUNKS, path)->msg.chunks;
    gfs__chunks_request__init(chunks);
    chunks->inode = inode;
    chunks->all_replicas = true; /* in a fixed order */
    Gfs__WaitRequest *wait = &add_read(GFS_MSG_WAIT, path)->msg.wait;
    gfs__wait_request__init(wait);
    wait->inode = inode;
}

static void add_relative_read(const char *base, const char *path)
{
    Gfs__LookupRequest *msg = &add_read(GFS_MSG_LOOKUP, base)->msg.lookup;
    gfs__lookup_request__init(msg);
    msg->path = rig_bytes(path);
    assert_int_equal(lookup(base, &msg->base_inode, &(uint64_t){0}), GFS_OK);
}

static void add_key_reads(const char *base, const char *key)
{
    add_relative_read(base, key);
    Gfs__LookupRequest *lookup = &test.reads[test.count - 1].msg.lookup;
    lookup->follow = GFS__FOLLOW__FOLLOW_KEY;
    if (strcmp(base, "/other") != 0) { /* a listing waits for every change */
        Gfs__ListObjectsRequest *objects = &add_read(GFS_MSG_LIST_OBJECTS, base)->msg.objects;
        gfs__list_objects_request__init(objects);
        objects->base_inode = lookup->base_inode;
    }
}

static int setup(void **state)
{
    rig_setup(state);
    rig.options.trash_s = 3600;
    memset(&test, 0, sizeof(test));
    make_dir("/a");
    make_dir("/a/b");
    make_dir("/a/sub");
    make_dir("/other");
    test.file = make_file("/a/b/f");
    test.chunk = write_file(test.file, 100);
    make_file("/a/g");
    test.other = make_file("/other/f");
    write_file(test.other, 10);
    for (size_t i = 0; i < PATH_COUNT; i++) {
        Gfs__LookupRequest *lookup = &add_read(GFS_MSG_LOOKUP, PATHS[i])->msg.lookup;
        gfs__lookup_request__init(lookup);
        lookup->path = rig_bytes(PATHS[i]);
        Gfs__ReaddirRequest *readdir = &add_read(GFS_MSG_READDIR, PATHS[i])->msg.readdir;
        gfs__readdir_request__init(readdir);
        readdir->path = rig_bytes(PATHS[i]);
    }
    add_file_reads("/a/b/f", test.file);
    add_file_reads("/other/f", test.other);
    add_relative_read("/a/b", "f");
    add_relative_read("/a/b", "new");
    add_relative_read("/a/b/f", "");
    add_relative_read("/other", "f");
    add_key_reads("/a", "b/f");
    add_key_reads("/a", "b");
    add_key_reads("/other", "f");
    return 0;
}

/* ---- comparing ---- */

static bool same(const struct rig_answer *a, const struct rig_answer *b)
{
    uint8_t one[4096], other[4096];
    if (a->err != GFS_OK || b->err != GFS_OK) {
        return a->err == b->err;
    }
    assert_true(protobuf_c_message_get_packed_size(a->msg) <= sizeof(one));
    assert_true(protobuf_c_message_get_packed_size(b->msg) <= sizeof(other));
    size_t bytes = protobuf_c_message_pack(a->msg, one);
    return protobuf_c_message_pack(b->msg, other) == bytes && memcmp(one, other, bytes) == 0;
}

static void look_at_journal(void)
{
    test.appended = journal_told(rig.journal);
    test.idle = journal_durable(rig.journal) == journal_appended(rig.journal);
}

static void wait_for_entry_after(uint64_t sequence)
{
    while (rig_on_loop(look_at_journal), test.appended <= sequence) {
        poll(NULL, 0, 1);
    }
}

/* Requests of one connection are handled in order: after this, all earlier ones have been. */
static void round_trip(void)
{
    Gfs__LookupRequest msg = GFS__LOOKUP_REQUEST__INIT;
    msg.path = rig_bytes("no path");
    assert_int_equal(rig_do(GFS_MSG_LOOKUP, &msg), GFS_ERR_BAD_PATH);
}

static void read_before(void)
{
    for (size_t i = 0; i < test.count; i++) {
        (void)rig_call(test.reads[i].type, &test.reads[i].msg, &test.reads[i].before);
    }
    while (rig_on_loop(look_at_journal), !test.idle) {
        poll(NULL, 0, 1);
    }
}

static void read_during(void)
{
    for (size_t i = 0; i < test.count; i++) {
        rig_begin(rig.client, test.reads[i].type, &test.reads[i].msg, &test.reads[i].during);
    }
    round_trip();
    for (size_t i = 0; i < test.count; i++) {
        int answered;
        sem_getvalue(&test.reads[i].during.done, &answered);
        test.reads[i].waited = answered == 0 || test.reads[i].during.err == GFS_ERR_BUSY;
    }
}

/* Returns how many reads the change has affected. */
static size_t judge(void)
{
    size_t changed = 0;
    for (size_t i = 0; i < test.count; i++) {
        struct read *read = &test.reads[i];
        (void)rig_end(&read->during);
        (void)rig_call(read->type, &read->msg, &read->after);
        if (!read->waited && !same(&read->during, &read->before)) {
            fail_msg("request %d for %s showed a change too early", read->type, read->path);
        }
        if (read->waited && strncmp(read->path, "/other", 6) == 0) {
            fail_msg("request %d for %s waited for another file", read->type, read->path);
        }
        changed += !same(&read->after, &read->before);
        rig_free_msg(&read->before);
        rig_free_msg(&read->during);
        rig_free_msg(&read->after);
    }
    return changed;
}

static void check_change(enum gfs_msg type, const void *msg)
{
    struct rig_answer answer;
    read_before();
    rig_hold_disk(true);
    uint64_t before = test.appended;
    rig_begin(rig.other, type, msg, &answer);
    wait_for_entry_after(before);
    read_during();
    rig_hold_disk(false);
    assert_int_equal(rig_end(&answer), GFS_OK);
    rig_free_msg(&answer);
    assert_true(judge() > 0);
}

/* ---- changes ---- */

static void check_remove(const char *path, bool now)
{
    Gfs__RemoveRequest msg = GFS__REMOVE_REQUEST__INIT;
    msg.path = rig_bytes(path);
    msg.recursive = true;
    msg.now = now;
    check_change(GFS_MSG_REMOVE, &msg);
}

static void check_rename(const char *from, const char *to)
{
    Gfs__RenameRequest msg = GFS__RENAME_REQUEST__INIT;
    msg.from = rig_bytes(from);
    msg.to = rig_bytes(to);
    check_change(GFS_MSG_RENAME, &msg);
}

static void test_new_names(void **state)
{
    Gfs__MkdirRequest mkdir = GFS__MKDIR_REQUEST__INIT;
    mkdir.path = rig_bytes("/y"); /* changes the root's times, which /other must not wait for */
    check_change(GFS_MSG_MKDIR, &mkdir);
    Gfs__CreateRequest create = GFS__CREATE_REQUEST__INIT;
    create.path = rig_bytes("/a/b/new");
    check_change(GFS_MSG_CREATE, &create);
    create.path = rig_bytes("/a/.s3f-b"); /* the key "b" */
    check_change(GFS_MSG_CREATE, &create);
}

static void test_renames(void **state)
{
    check_rename("/a", "/x");
    check_rename("/x", "/a");
    check_rename("/a/g", "/a/b/f");
}

static void test_removals(void **state)
{
    Gfs__UndeleteRequest undelete = GFS__UNDELETE_REQUEST__INIT;
    undelete.path = rig_bytes("/a");
    undelete.recursive = true;
    check_remove("/a/g", true);
    check_remove("/a", false);
    check_change(GFS_MSG_UNDELETE, &undelete);
    check_remove("/a", true);
}

static void test_attributes(void **state)
{
    Gfs__SetattrRequest mode = GFS__SETATTR_REQUEST__INIT;
    mode.path = rig_bytes("/a/b/f");
    mode.set_mode = true;
    mode.mode = 0600;
    check_change(GFS_MSG_SETATTR, &mode);
    Gfs__SetattrRequest goal = GFS__SETATTR_REQUEST__INIT;
    goal.path = rig_bytes("/a"); /* /a/sub inherits it */
    goal.set_goal = true;
    goal.goal = 2;
    check_change(GFS_MSG_SETATTR, &goal);
}

/* The rig has no credentials, so this looks at the wait itself. */
static void test_permissions_of_an_ancestor(void **state)
{
    Gfs__SetattrRequest msg = GFS__SETATTR_REQUEST__INIT;
    msg.path = rig_bytes("/a");
    msg.set_mode = true;
    msg.mode = 0700;
    check_change(GFS_MSG_SETATTR, &msg);
    for (size_t i = 0; i < test.count; i++) {
        assert_true(test.reads[i].waited || strncmp(test.reads[i].path, "/a", 2) != 0);
    }
}

static void test_lengths(void **state)
{
    Gfs__CommitChunk chunk = GFS__COMMIT_CHUNK__INIT;
    Gfs__CommitChunk *chunks[] = {&chunk};
    Gfs__CommitRequest commit = GFS__COMMIT_REQUEST__INIT;
    chunk.handle = test.chunk.handle;
    chunk.version = test.chunk.version;
    chunk.length = 200;
    commit.inode = test.file;
    commit.length = 200;
    commit.n_chunks = 1;
    commit.chunks = chunks;
    check_change(GFS_MSG_COMMIT, &commit);
    Gfs__TruncateRequest truncate = GFS__TRUNCATE_REQUEST__INIT;
    truncate.inode = test.file;
    check_change(GFS_MSG_TRUNCATE, &truncate);
}

static void look_at_version(void)
{
    const struct chunk *chunk = chunkmap_find(ns_chunkmap(rig.fx.ns), test.chunk.handle);
    test.idle = chunk->version == test.chunk.version;
}

static void test_a_new_version(void **state)
{
    struct rig_answer answer;
    Gfs__LeaseRequest msg = GFS__LEASE_REQUEST__INIT;
    msg.inode = test.file;
    msg.failed_version = test.chunk.version;
    read_before();
    rig_hold_disk(true);
    rig_begin(rig.other, GFS_MSG_LEASE, &msg, &answer);
    while (rig_on_loop(look_at_version), test.idle) {
        poll(NULL, 0, 1);
    }
    read_during();
    rig_hold_disk(false);
    assert_int_equal(rig_end(&answer), GFS_OK);
    rig_free_msg(&answer);
    assert_true(judge() > 0);
}

/* ---- a queue that is full ---- */

static void lower_ops_max(void)
{
    rig.options.ops_max = PARKED;
}

static void look_at_ops(void)
{
    test.idle = service_load(rig.service).op_count < PARKED;
}

static void test_reads_go_on_when_changes_fill_the_master(void **state)
{
    static struct rig_answer parked[PARKED];
    uint64_t inode, length;
    rig_on_loop(lower_ops_max);
    rig_hold_disk(true);
    Gfs__MkdirRequest msg = GFS__MKDIR_REQUEST__INIT;
    for (int i = 0; i < PARKED; i++) {
        char path[16];
        snprintf(path, sizeof(path), "/a/%d", i);
        msg.path = rig_bytes(path);
        rig_begin(rig.other, GFS_MSG_MKDIR, &msg, &parked[i]);
    }
    while (rig_on_loop(look_at_ops), test.idle) {
        poll(NULL, 0, 1);
    }
    msg.path = rig_bytes("/a/one-more");
    assert_int_equal(rig_do(GFS_MSG_MKDIR, &msg), GFS_ERR_BUSY);
    assert_int_equal(lookup("/a/b/f", &inode, &length), GFS_OK);
    assert_int_equal(lookup("/a/0", &inode, &length), GFS_ERR_BUSY);

    Gfs__ServersRequest servers = GFS__SERVERS_REQUEST__INIT;
    for (bool named = false; !named; poll(NULL, 0, 10)) {
        struct rig_answer answer;
        assert_int_equal(rig_call(GFS_MSG_SERVERS, &servers, &answer), GFS_OK);
        named = strstr(((Gfs__ServersReply *)answer.msg)->journal_warning, "not respond") != NULL;
        rig_free_msg(&answer);
    }
    rig_hold_disk(false);
    for (int i = 0; i < PARKED; i++) {
        assert_int_equal(rig_end(&parked[i]), GFS_OK);
        rig_free_msg(&parked[i]);
    }
    assert_int_equal(lookup("/a/0", &inode, &length), GFS_OK);
}

/* ---- work in slices ---- */

static struct {
    struct service_work work;
    struct loop_timer probe; /* fires only after the loop has polled its sockets */
    unsigned slices;
    sem_t ended;
} job;

static void count_slice(struct service_work *work)
{
    if (job.slices++ == 0) {
        loop_timer_arm(&job.probe, 0);
    }
}

static void end_job(struct loop_timer *timer)
{
    service_work_end(rig.service, &job.work);
    loop_timer_release(timer);
    sem_post(&job.ended);
}

static void begin_job(void)
{
    job.work.slice = count_slice;
    if (loop_timer_init(&job.probe, rig.loop, end_job) != GFS_OK) {
        abort(); /* not the test's thread: no assert */
    }
    service_work_begin(rig.service, &job.work);
}

static void test_requests_are_read_between_slices(void **state)
{
    sem_init(&job.ended, 0, 0);
    rig_on_loop(begin_job);
    while (sem_wait(&job.ended) != 0) {
    }
    sem_destroy(&job.ended);
    assert_in_range(job.slices, 1, 2);
}

int main(void)
{
#define READS_TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
    const struct CMUnitTest tests[] = {
        READS_TEST(test_new_names),
        READS_TEST(test_renames),
        READS_TEST(test_removals),
        READS_TEST(test_attributes),
        READS_TEST(test_permissions_of_an_ancestor),
        READS_TEST(test_lengths),
        READS_TEST(test_a_new_version),
        READS_TEST(test_reads_go_on_when_changes_fill_the_master),
        READS_TEST(test_requests_are_read_between_slices),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
