/* What readers say of a replica, through the master's service. */
#include "master_calls.h"

#include "explain.pb-c.h"

static void report(const struct written *chunk, size_t server, enum gfs_err err)
{
    Gfs__ReportBadRequest msg = GFS__REPORT_BAD_REQUEST__INIT;
    msg.handle = chunk->handle;
    msg.version = chunk->version;
    msg.server = (ProtobufCBinaryData){.len = GFS_UUID_BYTES, .data = rig.servers[server].id};
    msg.error = err;
    assert_int_equal(rig_do(GFS_MSG_REPORT_BAD, &msg), GFS_OK);
}

/* Of the file's first chunk, as stat shows them. */
static size_t count_corrupt(uint64_t inode)
{
    Gfs__ChunksRequest msg = GFS__CHUNKS_REQUEST__INIT;
    struct rig_answer answer;
    msg.inode = inode;
    msg.limit = 1;
    msg.all_replicas = true;
    assert_int_equal(rig_call(GFS_MSG_CHUNKS, &msg, &answer), GFS_OK);
    const Gfs__ChunksReply *reply = (const void *)answer.msg;
    assert_int_equal(reply->n_chunks, 1);
    assert_int_equal(reply->chunks[0]->n_replicas, RIG_SERVERS);
    size_t corrupt = 0;
    for (size_t i = 0; i < RIG_SERVERS; i++)
        corrupt += reply->chunks[0]->replicas[i]->state == GFS__REPLICA_STATE__REPLICA_CORRUPT;
    rig_free_msg(&answer);
    return corrupt;
}

static void what_a_server_lacks_says_nothing_about_its_replica(void **state)
{
    static const enum gfs_err lacking[] = {GFS_ERR_IO, GFS_ERR_NO_FILES, GFS_ERR_NO_MEMORY,
                                           GFS_ERR_TIMEOUT, GFS_ERR_CONN};
    uint64_t file = make_file("/f");
    struct written chunk = write_file(file, 1000);
    for (size_t i = 0; i < sizeof(lacking) / sizeof(lacking[0]); i++)
        report(&chunk, 0, lacking[i]);
    assert_int_equal(count_corrupt(file), 0);
}

static void readers_cannot_condemn_the_last_good_replica(void **state)
{
    uint64_t file = make_file("/f");
    struct written chunk = write_file(file, 1000);
    rig_hold_raises(true); /* a round between two reports would repair the first */
    report(&chunk, 0, GFS_ERR_CORRUPT);
    assert_int_equal(count_corrupt(file), 1);
    report(&chunk, 1, GFS_ERR_SHORT);
    assert_int_equal(count_corrupt(file), 2);
    report(&chunk, 2, GFS_ERR_CORRUPT);
    assert_int_equal(count_corrupt(file), 2);
    rig_hold_raises(false);
}

static void server_says(const struct written *chunk, size_t server, Gfs__ReplicaState state)
{
    Gfs__ChunkReportRequest msg = GFS__CHUNK_REPORT_REQUEST__INIT;
    Gfs__ChunkState replica = GFS__CHUNK_STATE__INIT;
    Gfs__ChunkState *replicas[] = {&replica};
    struct rig_answer answer;
    replica.handle = chunk->handle;
    replica.version = chunk->version;
    replica.length = 1000;
    replica.corrupt = state == GFS__REPLICA_STATE__REPLICA_CORRUPT;
    replica.incoming = state == GFS__REPLICA_STATE__REPLICA_INCOMING;
    msg.last = UINT64_MAX;
    msg.chunks = replicas;
    msg.n_chunks = 1;
    rig_begin(rig.servers[server].rpc, GFS_MSG_CHUNK_REPORT, &msg, &answer);
    assert_int_equal(rig_end(&answer), GFS_OK);
    rig_free_msg(&answer);
}

static void false_reports_of_all_servers_are_taken_back(void **state)
{
    uint64_t file = make_file("/f");
    struct written chunk = write_file(file, 1000);
    rig_hold_raises(true); /* a round between two reports would repair the first */
    for (size_t i = 0; i < RIG_SERVERS; i++)
        server_says(&chunk, i, GFS__REPLICA_STATE__REPLICA_CORRUPT);
    assert_int_equal(count_corrupt(file), RIG_SERVERS);
    for (size_t i = 0; i < RIG_SERVERS; i++)
        server_says(&chunk, i, GFS__REPLICA_STATE__REPLICA_OK);
    assert_int_equal(count_corrupt(file), 0);
    rig_hold_raises(false);
}

static void a_copy_in_the_making_is_not_shown_as_corrupt(void **state)
{
    struct written chunk = write_file(make_file("/f"), 1000);
    Gfs__WhyRequest msg = GFS__WHY_REQUEST__INIT;
    struct rig_answer answer;
    char handle[17];
    rig_hold_raises(true);
    server_says(&chunk, 0, GFS__REPLICA_STATE__REPLICA_INCOMING);
    snprintf(handle, sizeof(handle), "%016llx", (unsigned long long)chunk.handle);
    msg.what = rig_bytes(handle);
    assert_int_equal(rig_call(GFS_MSG_WHY, &msg, &answer), GFS_OK);
    const Gfs__CheckedChunk *shown = ((const Gfs__WhyReply *)(const void *)answer.msg)->chunks[0];
    size_t incoming = 0;
    for (size_t i = 0; i < shown->n_replicas; i++)
        incoming += shown->replicas[i]->state == GFS__REPLICA_STATE__REPLICA_INCOMING;
    assert_int_equal(incoming, 1);
    rig_free_msg(&answer);
    rig_hold_raises(false);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)
    const struct CMUnitTest tests[] = {
        TEST(what_a_server_lacks_says_nothing_about_its_replica),
        TEST(readers_cannot_condemn_the_last_good_replica),
        TEST(false_reports_of_all_servers_are_taken_back),
        TEST(a_copy_in_the_making_is_not_shown_as_corrupt),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
