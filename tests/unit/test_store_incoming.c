/* store: copies in the making: never taken for good before ADOPT, whatever happens in between. */
#include "store_rig.h"

#include "chunkserver/store/store_impl.h"

#define BLOCK GFS_BLOCK_SIZE_BYTES
#define BYTES (4 * BLOCK + 1000)

static uint8_t data[BYTES + 4096];

static enum gfs_err receive(struct rig *rig, uint64_t handle, uint32_t version, uint64_t source)
{
    struct store_mutation mutation = {.op = STORE_OP_RECEIVE,
                                      .handle = handle,
                                      .version = version,
                                      .source = source};
    return rig_submit(rig, &mutation);
}

static enum gfs_err repair(struct rig *rig, uint64_t handle, uint32_t version, uint32_t offset,
                           const void *bytes, uint32_t length)
{
    struct store_piece pieces[RIG_PIECES];
    struct store_mutation mutation = {
        .op = STORE_OP_REPAIR,
        .handle = handle,
        .version = version,
        .offset_bytes = offset,
        .length_bytes = length,
        .pieces = pieces,
        .piece_count = rig_pieces(offset, bytes, length, pieces),
    };
    return rig_submit(rig, &mutation);
}

static enum gfs_err adopt(struct rig *rig, uint64_t handle, uint32_t version, uint32_t length)
{
    struct store_mutation mutation = {.op = STORE_OP_ADOPT,
                                      .handle = handle,
                                      .version = version,
                                      .serial = 77,
                                      .length_bytes = length};
    return rig_submit(rig, &mutation);
}

static enum gfs_err join(struct rig *rig, uint64_t handle, uint32_t version)
{
    struct store_mutation mutation = {.op = STORE_OP_SET_VERSION,
                                      .handle = handle,
                                      .version = version,
                                      .create = true,
                                      .join = true};
    return rig_submit(rig, &mutation);
}

static void expect_incoming(struct rig *rig, uint64_t handle, uint32_t version)
{
    uint8_t byte;
    struct store_chunk chunk;
    assert_int_equal(store_chunk_get(rig->store, handle, &chunk), GFS_OK);
    assert_true(chunk.incoming);
    assert_int_equal(chunk.version, version);
    assert_int_equal(rig_read(rig, handle, 0, 1, &byte), GFS_ERR_STALE_VERSION);
    assert_int_equal(rig_write_at(rig, handle, version, 0, data, 10), GFS_ERR_STALE_VERSION);
    assert_int_equal(rig_copy(rig, handle, handle + 1000, 1), GFS_ERR_STALE_VERSION);
}

static void expect_good(struct rig *rig, uint64_t handle, uint32_t version)
{
    struct store_chunk chunk;
    assert_int_equal(store_chunk_get(rig->store, handle, &chunk), GFS_OK);
    assert_false(chunk.incoming);
    assert_int_equal(chunk.version, version);
}

/* Opens it again: as it was stopped, then with an index made of the log alone. */
#define EACH_OPEN(rig)                                              \
    for (int open = 0; open < 3; open++, store_close((rig)->store), \
             rig_run(open == 2 ? "rm -rf %s/index" : "true", (rig)->path, NULL), rig_open(rig))

static void a_copy_in_the_making_is_neither_read_nor_written_until_it_is_adopted(void **state)
{
    struct rig *rig = *state;
    assert_int_equal(receive(rig, 5, 3, 0), GFS_OK);
    expect_incoming(rig, 5, 3);
    assert_int_equal(repair(rig, 5, 3, 0, data, 2 * BLOCK), GFS_OK);
    EACH_OPEN(rig)
    expect_incoming(rig, 5, 3);
    assert_int_equal(receive(rig, 5, 3, 0), GFS_OK); /* again: goes on */
    assert_int_equal(rig_set_version(rig, 5, 3, 4), GFS_OK);
    expect_incoming(rig, 5, 4);
    assert_int_equal(repair(rig, 5, 3, 0, data, 10), GFS_ERR_STALE_VERSION);
    /* The third block stays a hole. */
    assert_int_equal(repair(rig, 5, 4, 3 * BLOCK, data, BLOCK), GFS_OK);
    expect_incoming(rig, 5, 4);
    assert_int_equal(adopt(rig, 5, 4, BYTES), GFS_OK);
    EACH_OPEN(rig)
    {
        expect_good(rig, 5, 4);
        rig_expect(rig, 5, 0, 2 * BLOCK, data);
        rig_expect(rig, 5, 2 * BLOCK, BLOCK, NULL);
        rig_expect(rig, 5, 3 * BLOCK, BLOCK, data);
        rig_expect(rig, 5, 4 * BLOCK, 1000, NULL);
    }
    struct store_stat stat;
    store_stat(rig->store, &stat);
    assert_int_equal(stat.used_bytes, 3 * BLOCK);
}

static void a_good_replica_is_not_received_anew(void **state)
{
    struct rig *rig = *state;
    assert_int_equal(rig_write(rig, 6, 0, data, BYTES), GFS_OK);
    assert_int_equal(rig_set_version(rig, 6, 1, 4), GFS_OK);
    assert_int_equal(receive(rig, 6, 4, 0), GFS_ERR_EXISTS);
    assert_int_equal(receive(rig, 6, 3, 0), GFS_ERR_EXISTS);
    expect_good(rig, 6, 4);
    /* An older one is, with the blocks that it has. */
    assert_int_equal(receive(rig, 6, 5, 0), GFS_OK);
    expect_incoming(rig, 6, 4);
    assert_int_equal(adopt(rig, 6, 4, BYTES), GFS_OK);
    rig_expect(rig, 6, 0, BYTES, data);
}

static void a_round_makes_members_to_be_of_what_is_missing_or_old(void **state)
{
    struct rig *rig = *state;
    assert_int_equal(join(rig, 8, 5), GFS_OK);
    expect_incoming(rig, 8, 5);
    assert_int_equal(rig_write(rig, 9, 0, data, BYTES), GFS_OK);
    assert_int_equal(join(rig, 9, 5), GFS_OK);
    expect_incoming(rig, 9, 5);
    assert_int_equal(receive(rig, 10, 2, 0), GFS_OK);
    assert_int_equal(join(rig, 10, 7), GFS_OK);
    EACH_OPEN(rig)
    expect_incoming(rig, 10, 7);
    assert_int_equal(join(rig, 10, 6), GFS_ERR_STALE_VERSION);
    assert_int_equal(adopt(rig, 10, 7, 0), GFS_OK);
    expect_good(rig, 10, 7);
}

static void a_copy_shares_what_a_relative_has(void **state)
{
    struct rig *rig = *state;
    struct store_stat stat;
    assert_int_equal(rig_write(rig, 11, 0, data, BYTES), GFS_OK);
    assert_int_equal(receive(rig, 12, 9, 11), GFS_OK);
    expect_incoming(rig, 12, 9);
    assert_int_equal(repair(rig, 12, 9, BLOCK, data + 7, BLOCK), GFS_OK);
    assert_int_equal(adopt(rig, 12, 9, BYTES), GFS_OK);
    EACH_OPEN(rig)
    {
        expect_good(rig, 12, 9);
        rig_expect(rig, 12, 0, BLOCK, data);
        rig_expect(rig, 12, BLOCK, BLOCK, data + 7);
        rig_expect(rig, 12, 2 * BLOCK, BYTES - 2 * BLOCK, data + 2 * BLOCK);
        rig_expect(rig, 11, 0, BYTES, data);
    }
    store_stat(rig->store, &stat);
    assert_int_equal(receive(rig, 13, 1, 4711), GFS_ERR_NO_CHUNK);
    assert_int_equal(stat.chunk_count, 2);
}

static enum gfs_err receive_of_family(struct rig *rig, uint64_t handle, uint64_t family)
{
    struct store_mutation mutation = {.op = STORE_OP_RECEIVE,
                                      .handle = handle,
                                      .version = 1,
                                      .source = store_relative(rig->store, family, handle),
                                      .family = family};
    return rig_submit(rig, &mutation);
}

static void a_copy_finds_any_relative(void **state)
{
    struct rig *rig = *state;
    assert_int_equal(store_relative(rig->store, 20, 22), 0);
    /* 20, the first of the family, is not here. */
    assert_int_equal(receive_of_family(rig, 22, 20), GFS_OK);
    assert_int_equal(store_relative(rig->store, 20, 25), 0); /* it is in the making */
    assert_int_equal(repair(rig, 22, 1, 0, data, BLOCK), GFS_OK);
    assert_int_equal(adopt(rig, 22, 1, BLOCK), GFS_OK);
    EACH_OPEN(rig)
    {
        assert_int_equal(store_relative(rig->store, 20, 25), 22);
        assert_int_equal(store_relative(rig->store, 20, 21), 22);
        assert_int_equal(store_relative(rig->store, 20, 22), 0);
        assert_int_equal(store_relative(rig->store, 22, 25), 0);
    }
    assert_int_equal(receive_of_family(rig, 25, 20), GFS_OK);
    assert_int_equal(adopt(rig, 25, 1, BLOCK), GFS_OK);
    rig_expect(rig, 25, 0, BLOCK, data);
    assert_int_equal(store_relative(rig->store, 20, 30), 25);
    assert_int_equal(store_relative(rig->store, 20, 24), 22);
    assert_int_equal(receive_of_family(rig, 20, 20), GFS_OK);
    assert_int_equal(adopt(rig, 20, 1, BLOCK), GFS_OK);
    EACH_OPEN(rig)
    {
        rig_expect(rig, 20, 0, BLOCK, data);
        assert_int_equal(store_relative(rig->store, 20, 22), 20);
    }
}

static void a_digest_tells_holes(void **state)
{
    struct rig *rig = *state;
    struct store_digest digest;
    assert_int_equal(rig_write(rig, 14, 9 * BLOCK, data, BLOCK), GFS_OK);
    assert_int_equal(rig_write(rig, 14, 3 * BLOCK + 5, data, 1), GFS_OK);
    assert_int_equal(store_digest(rig->store, 14, 0, 1, 0, false, &digest), GFS_OK);
    assert_int_equal(digest.count, 9);
    assert_int_equal(digest.holes[0], 0xfb);
    assert_int_equal(digest.holes[1], 0);
    free(digest.crcs);
}

/* As if the disk had damaged the record of that block, and the index had not seen it. */
static void lose_block(struct rig *rig, uint64_t handle, uint32_t offset)
{
    char path[PATH_MAX];
    struct kv *kv = NULL;
    store_close(rig->store);
    char name[NAME_MAX + 1];
    rig_databases(rig, name);
    (void)snprintf(path, sizeof(path), "%s/%s", rig->path, name);
    assert_int_equal(kv_open(path, &(struct kv_options){.clear = store_record_clear}, &kv, NULL),
                     GFS_OK);
    struct kv_batch *batch = kv_batch_new();
    struct kv_iter *iter = kv_iter_new(kv);
    for (kv_iter_seek_first(iter); kv_iter_valid(iter); kv_iter_next(iter)) {
        struct store_record record;
        size_t bytes = 0;
        const void *key = kv_iter_key(iter, &bytes);
        if (store_record_decode(key, bytes, &record) == GFS_OK && record.handle == handle &&
            record.offset_bytes == offset && record.length_bytes == BLOCK) {
            kv_batch_delete(batch, key, bytes);
        }
    }
    kv_iter_free(iter);
    assert_int_equal(kv_batch_count(batch), 1);
    assert_int_equal(kv_write(kv, batch, true), GFS_OK);
    kv_batch_free(batch);
    assert_int_equal(kv_flush(kv), GFS_OK); /* in the log, a deletion marks a provisional write */
    kv_close(kv);
    rig_run("rm -rf %s/index", rig->path, NULL);
    rig_open(rig);
}

static void a_copy_that_loses_a_record_from_before_its_adoption_is_corrupt(void **state)
{
    struct rig *rig = *state;
    for (uint32_t block = 0; block < 3; block++) {
        uint64_t handle = 20 + block;
        assert_int_equal(receive(rig, handle, 3, 0), GFS_OK);
        assert_int_equal(repair(rig, handle, 3, 0, data, 3 * BLOCK), GFS_OK);
        assert_int_equal(adopt(rig, handle, 3, 3 * BLOCK), GFS_OK);
        lose_block(rig, handle, block * BLOCK);
        assert_true(rig_is_corrupt(rig, handle));

        assert_int_equal(repair(rig, handle, 3, block * BLOCK, data + (size_t)block * BLOCK, BLOCK),
                         GFS_OK);
        assert_int_equal(adopt(rig, handle, 3, 3 * BLOCK), GFS_OK);
        rig_reopen(rig);
        rig_expect(rig, handle, 0, 3 * BLOCK, data);
    }
}

#define STORE_TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)

int main(void)
{
    rig_fill(data, sizeof(data), 1);
    const struct CMUnitTest tests[] = {
        STORE_TEST(a_copy_in_the_making_is_neither_read_nor_written_until_it_is_adopted),
        STORE_TEST(a_good_replica_is_not_received_anew),
        STORE_TEST(a_round_makes_members_to_be_of_what_is_missing_or_old),
        STORE_TEST(a_copy_shares_what_a_relative_has),
        STORE_TEST(a_copy_finds_any_relative),
        STORE_TEST(a_digest_tells_holes),
    };
    const struct CMUnitTest on_leveldb[] = {
        STORE_TEST(a_copy_that_loses_a_record_from_before_its_adoption_is_corrupt),
    };
    int failed = cmocka_run_group_tests(on_leveldb, NULL, NULL);
    return failed + rig_run_tests(tests);
}
