/* Copies and new chunks that no server can take: the cause is named, and no end is promised. */
#include "repair_rig.h"

static void begin(struct rig *rig, uint32_t servers)
{
    rig_begin(rig, servers);
    rig->limits.cluster_rate = MIB;
    rig->limits.balance_percent = 100;
}

static struct registry_server *server_at(const struct rig *rig, uint16_t slot)
{
    return registry_get(&rig->registry, slot);
}

static void expect_blocked(struct rig *rig, enum shortage shortage, uint64_t chunks)
{
    struct repair_status status;
    look_at_all(rig);
    status_of(rig, &status);
    assert_int_equal(shortage_worst(&status.shortages), shortage);
    assert_int_equal(shortage_blocked_chunks(&status.shortages), chunks);
    assert_int_equal(status.eta_s == REPAIR_ETA_UNKNOWN, chunks > 0);
}

static void too_few_servers_block_until_one_is_added(void **state)
{
    struct rig rig;
    struct repair_effect effect;
    begin(&rig, 2);
    for (uint64_t handle = 1; handle <= 100; handle++) {
        add_chunk(&rig, handle, 0, 2);
    }
    expect_blocked(&rig, SHORTAGE_SERVERS, 100);
    assert_false(next(&rig, &effect));
    add_server(&rig, "");
    expect_blocked(&rig, SHORTAGE_NONE, 0);
    assert_true(next(&rig, &effect));
    rig_end(&rig);
}

static void a_chunk_that_gets_only_some_of_its_copies_is_blocked(void **state)
{
    struct rig rig;
    struct repair_effect effect;
    begin(&rig, 2);
    add_chunk(&rig, 1, 0, 1);
    expect_blocked(&rig, SHORTAGE_SERVERS, 1);
    assert_true(next(&rig, &effect));
    rig_end(&rig);
}

static void full_servers_block(void **state)
{
    struct rig rig;
    begin(&rig, 3);
    for (uint64_t handle = 1; handle <= 10; handle++) {
        add_chunk(&rig, handle, 0, 2);
    }
    server_at(&rig, 2)->load.read_only = true;
    expect_blocked(&rig, SHORTAGE_SPACE, 10);
    /* There is space for each chunk, but not for all of them, and the holders' is of no use. */
    server_at(&rig, 2)->load.read_only = false;
    server_at(&rig, 2)->load.capacity_bytes = 4 * MIB + MIB / 2;
    expect_blocked(&rig, SHORTAGE_SPACE, 6);
    rig_end(&rig);
}

/* Last copies come first and alone, but not those that have nowhere to go. */
static void blocked_chunks_do_not_hold_up_the_others(void **state)
{
    struct rig rig;
    struct repair_effect effect;
    begin(&rig, 0);
    add_labelled(&rig, "", LABEL_ENCRYPTED_WORD);
    add_server(&rig, "");
    add_server(&rig, "");
    for (uint64_t handle = 1; handle <= 500; handle++) {
        add_chunk(&rig, handle, 0, 1)->encrypted = 1;
    }
    add_chunk(&rig, 501, 0, 2);
    expect_blocked(&rig, SHORTAGE_ENCRYPTION, 500);
    assert_true(next(&rig, &effect));
    assert_int_equal(effect.handle, 501);
    rig_end(&rig);
}

static void expect_text(const struct rig *rig, const char *expected)
{
    const struct placement_want want = {.least = 2, .label = rig->label};
    char text[SHORTAGE_TEXT_BYTES];
    shortage_describe_placement(&rig->registry, &want, text);
    if (strstr(text, expected) == NULL) {
        fail_msg("\"%s\" lacks \"%s\"", text, expected);
    }
}

static void a_failed_placement_names_its_cause(void **state)
{
    struct rig rig;
    begin(&rig, 0);
    expect_text(&rig, "none has registered");
    add_server(&rig, "");
    expect_text(&rig, "min_replicas requires 2, and 1 is usable; add a chunkserver, or write with "
                      "--goal 1");
    add_server(&rig, "");
    struct registry_server *server = server_at(&rig, 1);
    server->doubts = 1;
    expect_text(&rig, "(1 not answering)");
    server->load.read_only = true;
    expect_text(&rig, "(1 full); free space");
    server->duty = REGISTRY_MAINTENANCE;
    expect_text(&rig, "(1 in maintenance); end the maintenance");
    server->duty = REGISTRY_DRAINING;
    expect_text(&rig, "(1 draining)");
    server->load.hangs = true;
    expect_text(&rig, "(1 failing)");
    go_down(&rig, 1);
    expect_text(&rig, "(1 down); restart");
    rig.label = LABEL_ENCRYPTED;
    expect_text(&rig, "none is usable (1 down, 1 not encrypted)");
    rig_end(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(too_few_servers_block_until_one_is_added),
        cmocka_unit_test(a_chunk_that_gets_only_some_of_its_copies_is_blocked),
        cmocka_unit_test(full_servers_block),
        cmocka_unit_test(blocked_chunks_do_not_hold_up_the_others),
        cmocka_unit_test(a_failed_placement_names_its_cause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
