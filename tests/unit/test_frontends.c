/* The table of gateways and mounts, and what common/health makes of it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "common/health/health.h"
#include "master/cluster/status/frontends.h"

#define NOW_S     INT64_C(1800000000)
#define TIMEOUT_S 3U

static struct frontends table;
static struct changes changes;

static int release(void **state)
{
    frontends_release(&table);
    changes_release(&changes);
    changes_init(&changes);
    return 0;
}

static enum gfs_err beat(uint64_t id, const char *user, bool is_first)
{
    Gfs__Frontend info = GFS__FRONTEND__INIT;
    info.id = id;
    info.user = (char *)user;
    info.timeout_s = TIMEOUT_S;
    changes_clear(&changes);
    return frontends_heartbeat(&table, &info, is_first, &changes);
}

static bool is_never_excused(void *arg, const Gfs__Frontend *info)
{
    return false;
}

static void count_down(void *arg, const Gfs__Frontend *info)
{
    ++*(unsigned *)arg;
}

/* Returns how many went down. */
static unsigned tick(unsigned times, int64_t now_s)
{
    unsigned count = 0;
    for (unsigned i = 0; i < times; i++) {
        frontends_tick(&table, now_s, &changes, is_never_excused, count_down, &count);
    }
    return count;
}

static void test_silence_is_counted_in_ticks(void **state)
{
    assert_int_equal(beat(1, "ann", true), GFS_OK);
    assert_int_equal(changes.count, 1);
    assert_int_equal(tick(TIMEOUT_S, NOW_S + FRONTENDS_KEEP_S), 0);
    assert_int_equal(beat(1, "ann", true), GFS_OK);
    assert_int_equal(changes.count, 0);
    assert_int_equal(tick(2 * TIMEOUT_S, NOW_S), 1);
    assert_int_equal(beat(1, "ann", false), GFS_OK);
    assert_int_equal(frontends_clear(&table, 0, &changes), 0);
    assert_int_equal(tick(2 * TIMEOUT_S, NOW_S), 1);
    assert_int_equal(tick(1, NOW_S + FRONTENDS_KEEP_S), 0);
    assert_null(table.by_id);
}

static void test_twins_and_other_users_stay(void **state)
{
    assert_int_equal(beat(1, "ann", true), GFS_OK);
    assert_int_equal(beat(2, "ann", true), GFS_OK);
    assert_int_equal(HASH_COUNT(table.by_id), 1);
    assert_int_equal(beat(1, "ann", false), GFS_OK);
    assert_int_equal(beat(3, "bob", true), GFS_OK);
    assert_int_equal(beat(1, "bob", false), GFS_ERR_ACCESS);
    assert_int_equal(frontends_leave(&table, 1, "bob", &changes), GFS_ERR_ACCESS);
    assert_int_equal(HASH_COUNT(table.by_id), 3);
    for (int attempt = 0; attempt < 2; attempt++) {
        assert_int_equal(frontends_leave(&table, 1, "ann", &changes), GFS_OK);
        assert_int_equal(HASH_COUNT(table.by_id), 2);
    }
}

/* Returns how many went down. */
static unsigned keep_alive(uint64_t id)
{
    unsigned count = 0;
    for (unsigned i = 0; i < 2 * TIMEOUT_S; i++) {
        assert_int_equal(beat(id, "ann", false), GFS_OK);
        count += tick(1, NOW_S);
    }
    return count;
}

static void test_a_late_heartbeat_of_a_replaced_process_raises_no_alarm(void **state)
{
    for (int is_first = 0; is_first < 2; is_first++) {
        assert_int_equal(beat(2, "ann", true), GFS_OK);
        assert_int_equal(beat(1, "ann", is_first), GFS_OK);
        assert_int_equal(beat(1, "ann", is_first), GFS_OK);
        assert_int_equal(keep_alive(2), 0);
        assert_int_equal(HASH_COUNT(table.by_id), 1);
    }
    assert_int_equal(beat(3, "bob", true), GFS_OK);
    assert_int_equal(keep_alive(2), 1);
    assert_int_equal(keep_alive(4), 1); /* a twin that did run */
}

static void test_a_machine_that_returns_at_a_new_address_replaces_its_entry(void **state)
{
    static const struct {
        const char *user, *host, *ip;
        unsigned entries;
    } STARTS[] = {
        {"ann", "a", "10.0.0.1", 1}, {"ann", "a", "10.0.0.2", 1}, {"ann", "b", "10.0.0.3", 2},
        {"bob", "a", "10.0.0.4", 3}, {"", "a", "10.0.0.5", 4},    {"", "a", "10.0.0.6", 5},
    };
    for (size_t i = 0; i < sizeof(STARTS) / sizeof(*STARTS); i++) {
        Gfs__Frontend info = GFS__FRONTEND__INIT;
        info.id = i + 1;
        info.timeout_s = TIMEOUT_S;
        info.user = (char *)STARTS[i].user;
        info.host = (char *)STARTS[i].host;
        info.ip = (char *)STARTS[i].ip;
        assert_int_equal(frontends_heartbeat(&table, &info, true, &changes), GFS_OK);
        assert_int_equal(HASH_COUNT(table.by_id), STARTS[i].entries);
        assert_int_equal(tick(2 * TIMEOUT_S, NOW_S), 1);
    }
}

static void test_one_user_cannot_fill_the_table(void **state)
{
    Gfs__Frontend info = GFS__FRONTEND__INIT;
    info.user = (char *)"ann";
    for (info.id = 1; info.id <= FRONTENDS_USER_MAX; info.id++) {
        assert_int_equal(frontends_restore(&table, &info), GFS_OK);
    }
    assert_int_equal(beat(info.id, "ann", false), GFS_ERR_BUSY);
    assert_int_equal(beat(info.id, "bob", false), GFS_OK);
}

static void test_health_of_credentials_and_versions(void **state)
{
    Gfs__Frontend mount = GFS__FRONTEND__INIT;
    Gfs__StatusReply status = GFS__STATUS_REPLY__INIT;
    Gfs__ServersReply servers = GFS__SERVERS_REPLY__INIT;
    const Gfs__StatfsReply statfs = GFS__STATFS_REPLY__INIT;
    struct health_input input = {.statfs = &statfs, .servers = &servers, .status = &status};
    struct health health;
    const struct health_finding *expiring = &health.findings[HEALTH_CREDENTIAL_EXPIRING];
    status.now_s = NOW_S;
    status.frontends = (Gfs__Frontend *[]){&mount};
    status.n_frontends = 1;
    mount.version = (char *)"1\"} 2\n";
    assert_string_equal(health_count(&input, HEALTH_MOUNTS).versions[0].name, "unknown");

    mount.credential_until_s = NOW_S - 1; /* it was renewed after the last heartbeat */
    mount.credential_renews = true;
    health_judge(&input, &health);
    assert_int_equal(expiring->count, 0);
    mount.credential_renews = false;
    health_judge(&input, &health);
    assert_string_equal(expiring->summary, "1 credential expiring");

    input.status = NULL;
    servers.warnings = (char *)"other\nthe credential of the master expires in 3 days\n";
    health_judge(&input, &health);
    assert_string_equal(expiring->detail, "the credential of the master expires in 3 days");
    assert_int_equal(health.findings[HEALTH_OLDER_MASTER].count, 1);
}

static void test_every_dead_machine_of_a_rack_is_counted(void **state)
{
    enum { MACHINES = 40 };
    char ips[MACHINES][16], addrs[MACHINES][32];
    Gfs__ServerInfo infos[MACHINES], *info_list[MACHINES];
    Gfs__Frontend mounts[MACHINES], *mount_list[MACHINES];
    for (int i = 0; i < MACHINES; i++) {
        snprintf(ips[i], sizeof(ips[i]), i % 2 == 0 ? "10.0.0.%d" : "fd00::%d", i + 1);
        snprintf(addrs[i], sizeof(addrs[i]), i % 2 == 0 ? "%.15s:7401" : "[%.15s]:7401", ips[i]);
        gfs__server_info__init(info_list[i] = &infos[i]);
        infos[i].addr = addrs[i];
        gfs__frontend__init(mount_list[i] = &mounts[i]);
        mounts[i].ip = ips[i];
        mounts[i].down_since_s = NOW_S;
    }
    Gfs__StatusReply status = GFS__STATUS_REPLY__INIT;
    status.frontends = mount_list;
    status.n_frontends = MACHINES;
    Gfs__ServersReply servers = GFS__SERVERS_REPLY__INIT;
    servers.servers = info_list;
    servers.n_servers = MACHINES;
    const Gfs__StatfsReply statfs = GFS__STATFS_REPLY__INIT;
    const struct health_input input = {.statfs = &statfs, .servers = &servers, .status = &status};
    struct health health;
    health_judge(&input, &health);
    assert_int_equal(health.findings[HEALTH_MACHINE_DOWN].count, MACHINES);
    assert_non_null(health.findings[HEALTH_SERVER_DOWN].cause);

    mounts[0].down_since_s = 0; /* only its chunkserver is down */
    health_judge(&input, &health);
    assert_int_equal(health.findings[HEALTH_MACHINE_DOWN].count, MACHINES - 1);
    assert_null(health.findings[HEALTH_SERVER_DOWN].cause);
}

static void test_a_place_has_the_address_of_the_machine(void **state)
{
    static const char *const CASES[][3] = {
        {"0.0.0.0:7490", "10.0.0.1:7490 on vm", ""},
        {"[::]:7490", "10.0.0.1:7490 on vm", ""},
        {"10.0.0.1:7490", "10.0.0.1:7490 on vm", ""},
        {"127.0.0.1:7490", "127.0.0.1:7490 on vm (10.0.0.1)", ""},
        {"/mnt", "/mnt on vm (10.0.0.1)", ""},
        {"", "vm (10.0.0.1)", ""},
        {"0.0.0.0:7490", "10.0.0.1:7490 on node1", "node1"},
        {"0.0.0.0:7490", "10.0.0.1:7490", "10.0.0.1"},
        {"/mnt", "/mnt on node1", "node1"},
        {"/mnt", "/mnt on 10.0.0.1", "10.0.0.1"},
    };
    for (size_t i = 0; i < sizeof(CASES) / sizeof(*CASES); i++) {
        const Gfs__Frontend frontend = {.name = (char *)CASES[i][0],
                                        .host = (char *)"vm",
                                        .machine = (char *)CASES[i][2],
                                        .ip = (char *)"10.0.0.1"};
        char place[HEALTH_PLACE_BYTES];
        health_place(&frontend, place);
        assert_string_equal(place, CASES[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_silence_is_counted_in_ticks, release),
        cmocka_unit_test_teardown(test_twins_and_other_users_stay, release),
        cmocka_unit_test_teardown(test_a_machine_that_returns_at_a_new_address_replaces_its_entry,
                                  release),
        cmocka_unit_test_teardown(test_a_late_heartbeat_of_a_replaced_process_raises_no_alarm,
                                  release),
        cmocka_unit_test_teardown(test_one_user_cannot_fill_the_table, release),
        cmocka_unit_test(test_health_of_credentials_and_versions),
        cmocka_unit_test(test_every_dead_machine_of_a_rack_is_counted),
        cmocka_unit_test(test_a_place_has_the_address_of_the_machine),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
