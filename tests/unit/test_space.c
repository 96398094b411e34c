/* What the master concludes from its chunkservers: writable space, and that it looks empty. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "master/chunks/placement/placing.h"
#include "master/cluster/servers/servers.h"

static struct registry registry;
static struct foreign foreign;

static int setup(void **state)
{
    registry_init(&registry, 10000);
    foreign.count = 0;
    return 0;
}

static int teardown(void **state)
{
    registry_release(&registry);
    return 0;
}

/* It uses 10 bytes, has 100 free, and keeps 30 of them. */
static struct registry_server *add(const char *addr, uint64_t device)
{
    static int links[8];
    const uint8_t uuid[GFS_UUID_BYTES] = {(uint8_t)(registry.count + 1)};
    const struct registry_claim claim = {
        .uuid = uuid,
        .addr = addr,
        .rack = "",
        .version = "1",
        .load = {.capacity_bytes = 110, .used_bytes = 10, .free_min_bytes = 30, .device = device},
        .link = &links[registry.count],
    };
    struct registry_server *server = NULL;
    void *old = NULL;
    assert_int_equal(registry_register(&registry, &claim, 1, &server, &old), GFS_OK);
    return server;
}

static bool refuse(uint16_t id, uint64_t now_ms)
{
    struct foreign_server server = {.heard_ms = now_ms};
    memcpy(server.id, &id, sizeof(id));
    return foreign_note(&foreign, &server);
}

static void a_shared_file_system_counts_once(void **state)
{
    add("a:1", 7);
    add("b:1", 7);
    add("a:2", 8);
    add("a:3", 7)->load.free_min_bytes = 20;
    add("c:1", 0); /* of an older release */
    add("c:2", 0);
    const struct space space = space_count(&registry, NULL);
    assert_int_equal(space.used_bytes, 60);
    assert_int_equal(space.capacity_bytes, 60 + 5 * 100);
    assert_int_equal(space.writable_bytes, 80 + 4 * 70);
    assert_int_equal(space.writable_servers, 6);
    assert_int_equal(forecast_make(&registry, 1, 2).usable_bytes, space.writable_bytes);
}

static void only_servers_that_take_chunks_have_writable_space(void **state)
{
    add("a:1", 1);
    add("a:2", 2)->load.read_only = true;
    add("a:3", 3)->load.hangs = true;
    add("a:4", 4)->duty = REGISTRY_DRAINING;
    add("a:5", 5)->load.free_min_bytes = 1000;
    assert_non_null(registry_disconnect(&registry, add("a:6", 6)->link, 2));
    const struct space space = space_count(&registry, NULL);
    assert_int_equal(space.capacity_bytes, 5 * 110);
    assert_int_equal(space.writable_bytes, 70);
    assert_int_equal(space.full_servers, 1);
    assert_int_equal(space.failing_servers, 1);
    const bool assumed_down[6] = {true};
    assert_int_equal(space_count(&registry, assumed_down).writable_bytes, 0);
}

#define MIB (UINT64_C(1) << 20)

static void add_disk(unsigned rack, unsigned machine, uint64_t free_mib)
{
    static int links[256];
    const uint8_t uuid[GFS_UUID_BYTES] = {(uint8_t)(registry.count + 1)};
    char addr[32], rack_name[16];
    snprintf(addr, sizeof(addr), "m%u:%zu", machine, registry.count + 1);
    snprintf(rack_name, sizeof(rack_name), "r%u", rack);
    const struct registry_claim claim = {
        .uuid = uuid,
        .addr = addr,
        .rack = rack_name,
        .version = "1",
        .load = {.capacity_bytes = (free_mib + 20) * MIB, .free_min_bytes = 20 * MIB},
        .link = &links[registry.count],
    };
    struct registry_server *server = NULL;
    void *old = NULL;
    assert_int_equal(registry_register(&registry, &claim, 1, &server, &old), GFS_OK);
}

static struct spread_score score_of(const uint16_t *slots, uint32_t count)
{
    struct spread spread = {0};
    for (uint32_t i = 0; i < count; i++) {
        spread_add(&spread, registry.servers[slots[i]]);
    }
    return spread_score(&spread, 0, NULL, NULL);
}

/* Places chunks of 1 MiB until one lacks a replica, a machine or its second rack. Returns the bytes
 * of all replicas. */
static uint64_t fill_cluster(uint32_t replicas, uint32_t chunks_a_second, uint64_t *random_state)
{
    const struct placement_want want = {.copies = replicas, .least = replicas};
    uint16_t slots[LAYOUT_SERVERS_MAX];
    uint64_t chunks = 0;
    struct spread_score first = {0};
    while (placement_choose(&registry, &want, random_state, slots) == replicas) {
        const struct spread_score score = score_of(slots, replicas);
        first = chunks == 0 ? score : first;
        if (score.machines < first.machines || score.racks < min_u64(first.racks, 2)) {
            break;
        }
        for (uint32_t i = 0; i < replicas; i++) {
            struct registry_load *load = &registry.servers[slots[i]]->load;
            placement_note(&registry, slots[i]);
            load->used_bytes += MIB;
            load->read_only = load->used_bytes + load->free_min_bytes >= load->capacity_bytes;
        }
        if (++chunks % chunks_a_second == 0) {
            registry_decay(&registry);
        }
    }
    return chunks * replicas * MIB;
}

static void the_forecast_is_within_a_tenth_of_what_placement_fits(void **state)
{
    for (uint64_t seed = 0; seed < 300; seed++) {
        uint64_t random_state = seed;
        bool is_large = seed % 100 == 99;
        unsigned machines = is_large ? 70 : 1 + placement_random(&random_state) % 8;
        unsigned racks = 1 + placement_random(&random_state) % 4;
        for (unsigned machine = 0; machine < machines; machine++) {
            unsigned rack = placement_random(&random_state) % racks;
            for (uint64_t left = is_large ? 1 : 1 + placement_random(&random_state) % 3; left > 0;
                 left--) {
                uint64_t scale = placement_random(&random_state) % 6 == 0 ? 20 : 1;
                add_disk(rack, machine, scale * (100 + placement_random(&random_state) % 400));
            }
        }
        uint32_t replicas = (uint32_t)min_u64(2 + seed % 3, registry.count);
        uint64_t promised = forecast_make(&registry, replicas, 2).usable_bytes;
        uint64_t written = fill_cluster(replicas, seed % 2 == 0 ? 2 : 20, &random_state);
        if (promised < written - written / 10 || promised > written + written / 10) {
            fail_msg("seed %u: %u MiB promised, %u written", (unsigned)seed,
                     (unsigned)(promised / MIB), (unsigned)(written / MIB));
        }
        teardown(state);
        setup(state);
    }
}

static void the_forecast_names_the_machine_that_ends_the_writing(void **state)
{
    add_disk(0, 1, 1000);
    add_disk(0, 2, 100);
    add_disk(0, 3, 1000);
    const struct forecast forecast = forecast_make(&registry, 3, 2);
    assert_int_equal(forecast.usable_bytes, 300 * MIB);
    assert_int_equal(forecast.unusable_bytes, 1800 * MIB);
    assert_string_equal(forecast.limited_by, "m2");
    assert_string_equal(forecast_make(&registry, 1, 2).limited_by, "");
}

static void a_small_machine_or_rack_limits_a_cluster_of_any_size(void **state)
{
    for (unsigned disks = 3; disks < 200; disks *= 40) {
        for (unsigned has_racks = 0; has_racks < 2; has_racks++) {
            for (unsigned i = 0; i < disks; i++) {
                add_disk(0, has_racks ? 10 + i : i % 2, 1000);
            }
            add_disk(has_racks, 2, 100);
            const struct forecast forecast = forecast_make(&registry, 3, 2);
            assert_in_range(forecast.usable_bytes / MIB, 280, 300);
            assert_string_equal(forecast.limited_by, has_racks ? "rack:r1" : "m2");
            teardown(state);
            setup(state);
        }
    }
}

static void one_huge_disk_among_many_holds_one_replica_of_everything(void **state)
{
    add_disk(0, 0, 1000000);
    for (unsigned machine = 1; machine <= 100; machine++) {
        add_disk(0, machine, 100);
    }
    assert_int_equal(forecast_make(&registry, 3, 2).usable_bytes / MIB, 3 * 5000);
}

static void all_space_of_many_petabytes_is_usable(void **state)
{
    const uint64_t disk_mib = 300ULL << 20;
    for (unsigned machine = 1; machine <= 120; machine++) {
        add_disk(machine % 10, machine, disk_mib);
    }
    assert_int_equal(forecast_make(&registry, 3, 2).usable_bytes / MIB, 120 * disk_mib);
}

static void most_machines_outvote_a_clock_that_is_ahead(void **state)
{
    const int64_t right_ms = 1000000000, lead_ms = 3600000, wrong_ms = right_ms + lead_ms;
    assert_int_equal(clocks_lead_ms(&registry, wrong_ms, true), 0);
    for (unsigned i = 0; i < 5; i++) { /* the wrong machine has most disks */
        add_disk(0, i < 3 ? 0 : i, 100);
        registry.servers[i]->load.clock_offset_ms = i < 3 ? wrong_ms : right_ms;
    }
    assert_int_equal(clocks_lead_ms(&registry, wrong_ms, false), lead_ms);
    assert_int_equal(clocks_lead_ms(&registry, right_ms + 2000, false), 0);
    registry.servers[3]->load.clock_offset_ms = 1; /* one that is behind delays nothing */
    assert_int_equal(clocks_lead_ms(&registry, right_ms, false), 0);
    assert_int_equal(clocks_agreed_offset_ms(&registry), right_ms);
    registry.servers[3]->up = false;
    assert_int_equal(clocks_lead_ms(&registry, wrong_ms, false), lead_ms);
    registry.servers[4]->up = false;
    assert_int_equal(clocks_lead_ms(&registry, wrong_ms, true), wrong_ms);
    assert_int_equal(clocks_lead_ms(&registry, wrong_ms, false), 0);
    assert_int_equal(clocks_agreed_offset_ms(&registry), 0); /* one machine outvotes nobody */
}

static void a_master_looks_empty_without_chunks_and_outnumbered(void **state)
{
    assert_false(foreign_master_looks_empty(&foreign, &registry, 0));
    assert_true(refuse(1, 0));
    assert_false(refuse(1, 0));
    assert_true(foreign_master_looks_empty(&foreign, &registry, 0));
    add("a:1", 1);
    assert_false(foreign_master_looks_empty(&foreign, &registry, 0));
    assert_true(refuse(2, 0));
    assert_true(foreign_master_looks_empty(&foreign, &registry, 0));
    assert_false(foreign_master_looks_empty(&foreign, &registry, 1));
}

static void foreign_servers_expire_once_the_cluster_has_its_own(void **state)
{
    for (uint16_t id = 0; id < REGISTRY_SERVERS_MAX; id++) {
        assert_true(refuse(id, 0));
    }
    assert_false(refuse(REGISTRY_SERVERS_MAX, 0));
    assert_false(refuse(5, 1));
    foreign_expire(&foreign, &registry, FOREIGN_KEEP_MS);
    assert_int_equal(foreign.count, REGISTRY_SERVERS_MAX);
    add("a:1", 1);
    foreign_expire(&foreign, &registry, FOREIGN_KEEP_MS);
    assert_int_equal(foreign.count, 1);
    assert_int_equal(foreign.servers[0].heard_ms, 1);
}

#define SPACE_TEST(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        SPACE_TEST(a_shared_file_system_counts_once),
        SPACE_TEST(only_servers_that_take_chunks_have_writable_space),
        SPACE_TEST(the_forecast_is_within_a_tenth_of_what_placement_fits),
        SPACE_TEST(the_forecast_names_the_machine_that_ends_the_writing),
        SPACE_TEST(a_small_machine_or_rack_limits_a_cluster_of_any_size),
        SPACE_TEST(one_huge_disk_among_many_holds_one_replica_of_everything),
        SPACE_TEST(all_space_of_many_petabytes_is_usable),
        SPACE_TEST(most_machines_outvote_a_clock_that_is_ahead),
        SPACE_TEST(a_master_looks_empty_without_chunks_and_outnumbered),
        SPACE_TEST(foreign_servers_expire_once_the_cluster_has_its_own),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
