/* Where new chunks go: racks, distinct servers, free space, who is left out. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "master/chunks/placement/placement.h"

#define GIB (1ull << 30)

static struct registry registry;
static uint64_t random_state;
static uint16_t slots[GFS_GOAL_MAX];

static int setup(void **state)
{
    registry_init(&registry, 10000);
    random_state = 42;
    return 0;
}

static int teardown(void **state)
{
    registry_release(&registry);
    return 0;
}

static struct registry_server *add_server(const char *rack, uint64_t free_bytes, const char *labels)
{
    static int link;
    uint8_t uuid[GFS_UUID_BYTES] = {(uint8_t)(registry.count + 1)};
    struct registry_claim args = {
        .uuid = uuid,
        .addr = "h:1",
        .rack = rack,
        .labels = labels,
        .version = "",
        .load = {.capacity_bytes = free_bytes + GIB, .used_bytes = GIB},
        .link = &link,
    };
    struct registry_server *server;
    void *old;
    assert_int_equal(registry_register(&registry, &args, 0, &server, &old), GFS_OK);
    return server;
}

static struct registry_server *add(const char *rack, uint64_t free_bytes)
{
    return add_server(rack, free_bytes, NULL);
}

static void add_labelled(const char *rack, const char *labels)
{
    (void)add_server(rack, 100 * GIB, labels);
}

static size_t choose(uint32_t goal)
{
    struct placement_want want = {.copies = goal};
    return placement_choose(&registry, &want, &random_state, slots);
}

static void every_replica_has_its_own_server(void **state)
{
    for (int i = 0; i < 5; i++) {
        add("r", 100 * GIB);
    }
    for (int round = 0; round < 200; round++) {
        uint32_t seen = 0;
        assert_int_equal(choose(5), 5);
        for (int i = 0; i < 5; i++) {
            seen |= 1u << slots[i];
        }
        assert_int_equal(seen, 0x1f);
    }
}

static void goal_above_the_servers_gives_what_there_is(void **state)
{
    assert_int_equal(choose(3), 0);
    add("r", GIB);
    add("r", GIB);
    assert_int_equal(choose(3), 2);
    assert_int_equal(choose(GFS_GOAL_MAX), 2);
}

static void racks_come_first(void **state)
{
    for (int i = 0; i < 6; i++) {
        add("big", 1000 * GIB);
    }
    add("b", GIB);
    add("c", GIB);
    for (int round = 0; round < 200; round++) {
        assert_int_equal(choose(3), 3);
        uint16_t a = registry.servers[slots[0]]->rack_id;
        uint16_t b = registry.servers[slots[1]]->rack_id;
        uint16_t c = registry.servers[slots[2]]->rack_id;
        assert_true(a != b && a != c && b != c);
    }
}

static void servers_with_the_label_come_first(void **state)
{
    struct placement_want want = {.copies = 3};
    assert_true(label_parse("ssd", 3, &want.label));
    for (int i = 0; i < 6; i++) {
        add_labelled(i < 2 ? "a" : "b", i % 2 == 0 ? "x,ssd" : "hdd");
    }
    for (int round = 0; round < 50; round++) {
        assert_int_equal(placement_choose(&registry, &want, &random_state, slots), 3);
        assert_int_equal(1u << slots[0] | 1u << slots[1] | 1u << slots[2], 0x15);
    }
    /* Others only for what those cannot take, or when it could not be written. */
    registry.servers[0]->duty = REGISTRY_DRAINING;
    assert_int_equal(placement_choose(&registry, &want, &random_state, slots), 3);
    assert_int_equal(1u << slots[0] | 1u << slots[1] | 1u << slots[2], 0x16);
    /* The second rack comes before the label, unless one is enough. */
    want.copies = 2;
    assert_int_equal(placement_choose(&registry, &want, &random_state, slots), 2);
    assert_int_equal(slots[1], 1);
    want.racks = 1;
    assert_int_equal(placement_choose(&registry, &want, &random_state, slots), 2);
    assert_int_equal(1u << slots[0] | 1u << slots[1], 0x14);
}

static void unfit_servers_get_nothing(void **state)
{
    add("r", GIB)->load.read_only = true;
    add("r", GIB)->load.hangs = true;
    add("r", GIB)->up = false;
    struct registry_server *excluded = add("r", GIB);
    struct registry_server *fit = add("r", GIB);
    struct placement_want want = {.copies = 3, .exclude = &excluded->slot, .exclude_count = 1};
    assert_int_equal(placement_choose(&registry, &want, &random_state, slots), 1);
    assert_int_equal(slots[0], fit->slot);
}

static void doubtful_servers_are_the_last_resort(void **state)
{
    struct registry_server *doubtful = add("r", GIB);
    struct registry_server *fit = add("r", GIB);
    registry_doubt(&registry, doubtful->slot);
    assert_int_equal(choose(3), 1);
    assert_int_equal(slots[0], fit->slot);
    fit->up = false;
    assert_int_equal(choose(3), 1);
    assert_int_equal(slots[0], doubtful->slot);
}

static void drained_servers_get_nothing_even_as_the_last(void **state)
{
    add("r", GIB)->duty = REGISTRY_DRAINING;
    add("r", GIB)->duty = REGISTRY_MAINTENANCE;
    assert_int_equal(choose(1), 0);
    registry.servers[1]->duty = REGISTRY_IN_SERVICE;
    assert_int_equal(choose(3), 1);
    assert_int_equal(slots[0], 1);
}

static void slow_servers_get_what_cannot_be_written_without_them(void **state)
{
    struct placement_want want = {.copies = 3, .least = 2};
    add("r", GIB);
    add("r", GIB);
    add("r", GIB)->slow = true;
    assert_int_equal(placement_choose(&registry, &want, &random_state, slots), 2);
    assert_true(slots[0] != 2 && slots[1] != 2);
    registry.servers[0]->up = false;
    assert_int_equal(placement_choose(&registry, &want, &random_state, slots), 2);
    registry.servers[1]->slow = true;
    assert_int_equal(choose(3), 2); /* all there are */
}

static void free_space_weighs(void **state)
{
    add("r", 30 * GIB);
    add("r", 10 * GIB);
    int hits[2] = {0};
    for (int i = 0; i < 8000; i++) {
        assert_int_equal(choose(1), 1);
        hits[slots[0]]++;
    }
    /* 6000 expected; 5 standard deviations are about 200. */
    assert_in_range(hits[0], 5800, 6200);
}

static void recent_creations_weigh(void **state)
{
    add("r", 1000 * GIB); /* new and empty */
    for (int i = 0; i < 4; i++) {
        add("r", 100 * GIB);
    }
    int hits[5] = {0};
    for (int i = 0; i < 5000; i++) {
        assert_int_equal(choose(1), 1);
        hits[slots[0]]++;
        placement_note(&registry, slots[0]);
    }
    /* By space alone it would be 3571; with what it got lately counted, shares move together. */
    assert_true(hits[0] < 3000);
    assert_true(hits[0] > hits[1]);
    uint32_t before = registry.servers[0]->recent;
    registry_decay(&registry);
    assert_in_range(registry.servers[0]->recent, before / 2, before - 1);
    for (int i = 0; i < 200; i++) {
        registry_decay(&registry);
    }
    assert_int_equal(registry.servers[0]->recent, 0);
}

/* 16 writers, three replicas each: nobody shares a link with more than must be. */
static void writers_share_no_server_while_others_have_none(void **state)
{
    int writers[16] = {0};
    for (int i = 0; i < 16; i++) {
        add("r", (100 + (uint64_t)i) * GIB);
    }
    for (int chunk = 1; chunk <= 16; chunk++) {
        assert_int_equal(choose(3), 3);
        for (int i = 0; i < 3; i++) {
            placement_note(&registry, slots[i]);
            writers[slots[i]]++;
        }
        for (int i = 0; i < 16; i++) {
            assert_in_range(writers[i], chunk * 3 / 16, (chunk * 3 + 15) / 16);
        }
    }
}

static void same_seed_same_choice(void **state)
{
    uint16_t first[50];
    for (int i = 0; i < 7; i++) {
        add("r", GIB);
    }
    for (int i = 0; i < 50; i++) {
        assert_int_equal(choose(1), 1);
        first[i] = slots[0];
    }
    random_state = 42;
    for (int i = 0; i < 50; i++) {
        assert_int_equal(choose(1), 1);
        assert_int_equal(slots[0], first[i]);
    }
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(every_replica_has_its_own_server),
        T(goal_above_the_servers_gives_what_there_is),
        T(racks_come_first),
        T(servers_with_the_label_come_first),
        T(unfit_servers_get_nothing),
        T(doubtful_servers_are_the_last_resort),
        T(drained_servers_get_nothing_even_as_the_last),
        T(slow_servers_get_what_cannot_be_written_without_them),
        T(free_space_weighs),
        T(recent_creations_weigh),
        T(writers_share_no_server_while_others_have_none),
        T(same_seed_same_choice),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
