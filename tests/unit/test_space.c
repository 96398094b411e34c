/* What the master concludes from its chunkservers: writable space, and that it looks empty. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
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
        SPACE_TEST(a_master_looks_empty_without_chunks_and_outnumbered),
        SPACE_TEST(foreign_servers_expire_once_the_cluster_has_its_own),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
