/* Which replicas count after a fork of the master's history has been accepted. */
#include "master_calls.h"

#include "master/chunks/lease/lease.h"
#include "master/chunks/lease/lease_module.h"
#include "master/cluster/lineage/lineage.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/core/service/service_core.h"

#define ACCEPTED_EPOCH 1003U
#define FORK_VERSION   (2U << LEASE_EPOCH_SHIFT)

static struct lineage *lineage;
static struct written written;
static uint32_t current_version, good_servers;

/* Every chunkserver has shown a mark of the fork, whichever replica it holds. */
static void accept_fork(void)
{
    struct service *service = rig.service;
    const struct ns_origin origin = {.kind = NS_ORIGIN_BACKUP,
                                     .epoch = ACCEPTED_EPOCH,
                                     .keeps_unknown = true};
    const struct lineage_start start = {.id = 1,
                                        .epoch = ACCEPTED_EPOCH,
                                        .accepted = true,
                                        .forked = true};

    lease_drop_all(service_leases(service), GFS_ERR_STOPPING);
    assert_int_equal(lineage_load(rig.fx.kv, rig.fx.ns, &lineage), GFS_OK);
    assert_int_equal(ns_begin_again(rig.fx.ns, &origin, service_changes(service)), GFS_OK);
    assert_int_equal(lineage_begin(lineage, &start, service_changes(service)), GFS_OK);
    journal_append(rig.journal, service_changes(service), NULL);
    service->parts.lineage = lineage;
    service->parts.epoch = ACCEPTED_EPOCH;
    module_lineage(service)->confirmed = true;
    for (size_t i = 0; i < RIG_SERVERS; i++) {
        module_lineage(service)->diverged[i] = true;
    }
}

/* Version 0: the server has no replica. */
static void report(size_t server, uint32_t version)
{
    Gfs__ChunkReportRequest msg = GFS__CHUNK_REPORT_REQUEST__INIT;
    Gfs__ChunkState state = GFS__CHUNK_STATE__INIT;
    Gfs__ChunkState *states[] = {&state};
    struct rig_answer answer;

    state.handle = written.handle;
    state.version = version;
    state.length = 1000;
    msg.last = UINT64_MAX;
    msg.chunks = states;
    msg.n_chunks = version != 0;
    rig_begin(rig.servers[server].rpc, GFS_MSG_CHUNK_REPORT, &msg, &answer);
    assert_int_equal(rig_end(&answer), GFS_OK);
    rig_free_msg(&answer);
}

static void read_locations(void)
{
    const struct chunkmap *map = ns_chunkmap(rig.fx.ns);
    const struct chunk *chunk = chunkmap_find(map, written.handle);

    current_version = chunk->version;
    good_servers = 0;
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(map, chunk, i);
        if (location.state == CHUNK_LOCATION_OK) {
            good_servers |= 1U << location.server;
        }
    }
}

static void expect_only_replica(size_t server, uint32_t version)
{
    rig_on_loop(read_locations);
    assert_int_equal(current_version, version);
    assert_int_equal(good_servers, 1U << server);
}

static int setup(void **state)
{
    rig_setup(state);
    written = write_file(make_file("/f"), 1000);
    rig_on_loop(accept_fork);
    for (size_t i = 0; i < RIG_SERVERS; i++) {
        report(i, 0);
    }
    return 0;
}

static int teardown(void **state)
{
    rig_teardown(state);
    lineage_free(lineage);
    return 0;
}

static void the_recorded_version_wins_on_a_server_that_followed_the_fork(void **state)
{
    report(0, written.version);
    report(1, FORK_VERSION);
    report(2, FORK_VERSION + 1);
    expect_only_replica(0, written.version);
}

static void the_highest_version_wins_if_the_recorded_one_is_gone(void **state)
{
    report(0, FORK_VERSION);
    expect_only_replica(0, FORK_VERSION);
    report(1, FORK_VERSION + 2);
    report(2, FORK_VERSION + 1);
    expect_only_replica(1, FORK_VERSION + 2);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(the_recorded_version_wins_on_a_server_that_followed_the_fork),
        TEST(the_highest_version_wins_if_the_recorded_one_is_gone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
