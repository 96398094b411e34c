/* The merging of fragmented blocks. Chunks are merged in the order of the queue, so once a later
 * chunk is merged, the earlier ones have had their turn. */
#include <semaphore.h>

#include "chunkserver/store/store_impl.h"
#include "chunkserver/store/store_merge_queue.h"
#include "store_rig.h"

#define BLOCK    GFS_BLOCK_SIZE_BYTES
#define PAGE     4096u
#define BLOCKS   4u
#define LENGTH   (BLOCKS * BLOCK)
#define MANY     130u /* blocks: more than the merger submits at once */
#define NEVER_MS 86400000u
#define LATER    99u /* a handle */

static uint8_t want[MANY * BLOCK];

static int setup(void **state)
{
    rig_setup(state);
    struct rig *rig = *state;
    rig->opts.merge_extents = 8;
    rig->opts.merge_idle_ms = NEVER_MS;
    rig_reopen(rig);
    rig_fill(want, LENGTH, 1);
    return 0;
}

/* Writes that range of `want` in one mutation, as records of piece_bytes. */
static void write_split(struct rig *rig, uint64_t handle, uint32_t offset, uint32_t length,
                        uint32_t piece_bytes)
{
    struct store_piece pieces[STORE_PIECES_MAX];
    struct store_mutation mutation = {.op = STORE_OP_WRITE,
                                      .handle = handle,
                                      .version = 1,
                                      .serial = ++rig->serial,
                                      .create = true,
                                      .offset_bytes = offset,
                                      .length_bytes = length,
                                      .pieces = pieces};
    for (uint32_t at = offset; at < offset + length; at += piece_bytes) {
        pieces[mutation.piece_count++] =
            (struct store_piece){want + at, piece_bytes, crc32c(0, want + at, piece_bytes)};
    }
    assert_int_equal(rig_submit(rig, &mutation), GFS_OK);
}

static void overwrite(struct rig *rig, uint64_t handle, uint32_t offset, uint32_t length)
{
    rig_fill(want + offset, length, rig->serial + 2);
    assert_int_equal(rig_write(rig, handle, offset, want + offset, length), GFS_OK);
}

static size_t extents_of(struct rig *rig, uint64_t handle, uint32_t block, uint64_t *ret_seq)
{
    static struct store_extent extents[STORE_EXTENTS_MAX];
    size_t count;
    assert_int_equal(store_index_block(rig->store->index, handle, block, extents, &count), GFS_OK);
    if (ret_seq != NULL) {
        *ret_seq = extents[0].seq;
    }
    return count;
}

static uint64_t merged_bytes(struct rig *rig)
{
    struct store_stat stat;
    store_stat(rig->store, &stat);
    return stat.merged_bytes;
}

/* Returns when the merger has passed every chunk that was read before. Merges one block. */
static void merger_pass(struct rig *rig)
{
    write_split(rig, LATER, 0, BLOCK, PAGE);
    rig_expect(rig, LATER, 0, BLOCK, want);
    RIG_UNTIL(extents_of(rig, LATER, 0, NULL) == 1);
    assert_int_equal(rig_delete(rig, LATER), GFS_OK);
}

static void a_read_merges_the_whole_chunk_in_order_and_changes_nothing_else(void **state)
{
    struct rig *rig = *state;
    struct store_chunk before, after;
    write_split(rig, 1, 0, LENGTH, BLOCK);
    for (uint32_t page = LENGTH / PAGE; page > 0; page -= 4) {
        overwrite(rig, 1, (page - 3) * PAGE, PAGE);
    }
    assert_int_equal(extents_of(rig, 1, 0, NULL), 9);
    assert_int_equal(store_chunk_get(rig->store, 1, &before), GFS_OK);
    rig_expect(rig, 1, 2 * BLOCK, BLOCK, want + 2 * BLOCK);
    RIG_UNTIL(merged_bytes(rig) == LENGTH);
    for (int round = 0; round < 2; round++) {
        uint64_t first_seq, seq;
        extents_of(rig, 1, 0, &first_seq);
        for (uint32_t block = 0; block < BLOCKS; block++) {
            assert_int_equal(extents_of(rig, 1, block, &seq), 1);
            assert_int_equal(seq, first_seq + block);
        }
        rig_expect(rig, 1, 0, LENGTH, want);
        assert_int_equal(store_chunk_get(rig->store, 1, &after), GFS_OK);
        assert_int_equal(after.version, before.version);
        assert_int_equal(after.serial, before.serial);
        assert_int_equal(after.length_bytes, LENGTH);
        /* The second round sees what a replay of the whole log gives. */
        store_rebuild_mark(rig->store);
        rig_reopen(rig);
    }
}

static void an_idle_store_merges_what_nobody_read(void **state)
{
    struct rig *rig = *state;
    rig->opts.merge_idle_ms = 10;
    rig_reopen(rig);
    write_split(rig, 1, 0, LENGTH, PAGE);
    RIG_UNTIL(merged_bytes(rig) == LENGTH);
    assert_int_equal(extents_of(rig, 1, BLOCKS - 1, NULL), 1);
    rig_expect(rig, 1, 0, LENGTH, want);
}

static void small_reads_and_the_scrubber_merge_nothing(void **state)
{
    struct rig *rig = *state;
    struct store_digest digest;
    write_split(rig, 1, 0, LENGTH, PAGE);
    for (uint32_t at = 0; at + PAGE + 1 < LENGTH; at += PAGE) {
        rig_expect(rig, 1, at + 1, PAGE, want + at + 1);
    }
    assert_int_equal(store_digest(rig->store, 1, 0, 0, 0, true, &digest), GFS_OK);
    free(digest.crcs);
    merger_pass(rig);
    assert_int_equal(merged_bytes(rig), BLOCK);
}

static void blocks_with_few_extents_or_mostly_holes_stay(void **state)
{
    struct rig *rig = *state;
    write_split(rig, 1, 0, BLOCK, 4 * PAGE);
    write_split(rig, 1, 2 * BLOCK, BLOCK, PAGE);
    memset(want + BLOCK, 0, BLOCK);
    for (uint32_t i = 0; i < 8; i++) {
        overwrite(rig, 1, BLOCK + i * 2 * PAGE, 100);
    }
    rig_expect(rig, 1, 0, 3 * BLOCK, want);
    merger_pass(rig);
    assert_int_equal(extents_of(rig, 1, 0, NULL), 4);
    assert_int_equal(extents_of(rig, 1, 1, NULL), 8);
    assert_int_equal(extents_of(rig, 1, 2, NULL), 1);
    rig_expect(rig, 1, 0, 3 * BLOCK, want);
}

static void copies_go_on_sharing(void **state)
{
    struct rig *rig = *state;
    static uint8_t copied[LENGTH];
    uint64_t seq, copy_seq;
    write_split(rig, 1, 0, LENGTH, PAGE);
    assert_int_equal(rig_copy(rig, 1, 2, 1), GFS_OK);
    memcpy(copied, want, LENGTH);
    overwrite(rig, 1, BLOCK, PAGE);         /* still mostly shared */
    overwrite(rig, 1, 2 * BLOCK, 9 * PAGE); /* mostly its own */
    rig_expect(rig, 1, 0, LENGTH, want);
    merger_pass(rig);
    assert_int_equal(merged_bytes(rig), 4 * BLOCK);
    for (int round = 0; round < 2; round++) {
        assert_int_equal(extents_of(rig, 1, 0, &seq), 1);
        assert_int_equal(extents_of(rig, 2, 0, &copy_seq), 1);
        assert_int_equal(seq, copy_seq);
        assert_int_equal(extents_of(rig, 1, 1, NULL), 16);
        assert_int_equal(extents_of(rig, 1, 2, NULL), 1);
        assert_int_equal(extents_of(rig, 2, 2, NULL), 16);
        rig->opts.merge_extents = 0;
        store_rebuild_mark(rig->store);
        rig_reopen(rig);
        rig_expect(rig, 1, 0, LENGTH, want);
        rig_expect(rig, 2, 0, LENGTH, copied);
    }
}

/* Keeps the committer in the callback of a mutation. */
struct hold {
    struct store_mutation mutation;
    sem_t held, released;
};

static void hold_done(struct store_mutation *mutation, enum gfs_err err)
{
    struct hold *hold = mutation->arg;
    sem_post(&hold->held);
    sem_wait(&hold->released);
}

static void hold_begin(struct rig *rig, struct hold *hold)
{
    sem_init(&hold->held, 0, 0);
    sem_init(&hold->released, 0, 0);
    hold->mutation = (struct store_mutation){.op = STORE_OP_DELETE,
                                             .handle = LATER,
                                             .done = hold_done,
                                             .arg = hold};
    assert_int_equal(store_submit(rig->store, &hold->mutation), GFS_OK);
    sem_wait(&hold->held);
}

/* Two reads that each assemble the block have different buffers. */
static bool is_in_memory(struct rig *rig, uint32_t block)
{
    struct store_read *reads[2];
    for (int i = 0; i < 2; i++) {
        assert_int_equal(store_read(rig->store, 1, 0, block * BLOCK, BLOCK, &reads[i]), GFS_OK);
    }
    bool same =
        store_read_info(reads[0])->pieces[0].data == store_read_info(reads[1])->pieces[0].data;
    store_read_release(reads[0]);
    store_read_release(reads[1]);
    return same;
}

static void write_done(struct store_mutation *mutation, enum gfs_err err)
{
    *(enum gfs_err *)mutation->arg = err;
}

static void waiting_blocks_are_read_from_memory_and_undo_no_write(void **state)
{
    struct rig *rig = *state;
    static struct hold hold;
    const uint32_t last = (MANY - 1) * BLOCK;
    rig_fill(want, sizeof(want), 1);
    for (uint32_t at = 0; at < sizeof(want); at += 26 * BLOCK) {
        write_split(rig, 1, at, 26 * BLOCK, 2 * PAGE);
    }
    hold_begin(rig, &hold);
    RIG_UNTIL(is_in_memory(rig, MANY - 1));
    rig_expect(rig, 1, last - BLOCK - 5, 2 * BLOCK, want + last - BLOCK - 5);

    struct store_piece piece;
    enum gfs_err err = GFS_ERR_IO;
    rig_fill(want + last, PAGE, 2);
    struct store_mutation write = {.op = STORE_OP_WRITE,
                                   .handle = 1,
                                   .version = 1,
                                   .serial = ++rig->serial,
                                   .offset_bytes = last,
                                   .length_bytes = PAGE,
                                   .pieces = &piece,
                                   .piece_count = rig_pieces(last, want + last, PAGE, &piece),
                                   .done = write_done,
                                   .arg = &err};
    assert_int_equal(store_submit(rig->store, &write), GFS_OK);
    sem_post(&hold.released);
    assert_int_equal(store_sync(rig->store), GFS_OK);
    assert_int_equal(err, GFS_OK);
    rig_expect(rig, 1, last, BLOCK, want + last);
    merger_pass(rig);
    assert_int_equal(extents_of(rig, 1, MANY - 2, NULL), 1);
    rig_expect(rig, 1, 0, sizeof(want), want);
}

static void a_full_disk_is_not_written_to(void **state)
{
    struct rig *rig = *state;
    write_split(rig, 1, 0, LENGTH, PAGE);
    rig->opts.free_min_bytes = 1ull << 60;
    rig_reopen(rig);
    for (int i = 0; i < 20; i++) {
        rig_expect(rig, 1, 0, LENGTH, want);
        assert_int_equal(rig_delete(rig, LATER), GFS_OK);
    }
    assert_int_equal(merged_bytes(rig), 0);
}

static void the_queue_prefers_reads_and_pauses_between_passes(void **state)
{
    static struct store_merge_queue queue;
    uint64_t handle;
    assert_true(store_merge_queue_add(&queue, 1, STORE_MERGE_WRITTEN));
    assert_false(store_merge_queue_add(&queue, 1, STORE_MERGE_WRITTEN));
    assert_false(store_merge_queue_take(&queue, 0, false, 50, &handle));
    assert_true(store_merge_queue_add(&queue, 2, STORE_MERGE_READ));
    assert_true(store_merge_queue_take(&queue, 0, true, 50, &handle));
    assert_int_equal(handle, 2);
    assert_true(store_merge_queue_add(&queue, 2, STORE_MERGE_READ));
    assert_true(store_merge_queue_take(&queue, 0, true, 50, &handle));
    assert_int_equal(handle, 1);
    assert_false(store_merge_queue_take(&queue, 49, true, 50, &handle));
    assert_true(store_merge_queue_take(&queue, 50, false, 50, &handle));
    assert_int_equal(handle, 2);
    assert_false(store_merge_queue_take(&queue, 100, true, 50, &handle));
    assert_int_equal(queue.count, 0);
}

static void a_full_queue_makes_room_only_for_reads(void **state)
{
    static struct store_merge_queue queue;
    uint64_t handle;
    for (handle = 1; handle <= STORE_MERGE_QUEUE_MAX; handle++) {
        assert_true(store_merge_queue_add(&queue, handle, STORE_MERGE_WRITTEN));
    }
    assert_false(store_merge_queue_add(&queue, 5000, STORE_MERGE_WRITTEN));
    assert_true(store_merge_queue_add(&queue, 5000, STORE_MERGE_READ));
    assert_int_equal(queue.count, STORE_MERGE_QUEUE_MAX);
    assert_true(store_merge_queue_take(&queue, 0, false, 50, &handle));
    assert_int_equal(handle, 5000);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)

int main(void)
{
    const struct CMUnitTest queue[] = {
        cmocka_unit_test(the_queue_prefers_reads_and_pauses_between_passes),
        cmocka_unit_test(a_full_queue_makes_room_only_for_reads),
    };
    const struct CMUnitTest tests[] = {
        TEST(a_read_merges_the_whole_chunk_in_order_and_changes_nothing_else),
        TEST(an_idle_store_merges_what_nobody_read),
        TEST(small_reads_and_the_scrubber_merge_nothing),
        TEST(blocks_with_few_extents_or_mostly_holes_stay),
        TEST(copies_go_on_sharing),
        TEST(waiting_blocks_are_read_from_memory_and_undo_no_write),
        TEST(a_full_disk_is_not_written_to),
    };
    const struct CMUnitTest encrypted[] = {
        TEST(a_read_merges_the_whole_chunk_in_order_and_changes_nothing_else),
        TEST(copies_go_on_sharing),
    };
    int failed = cmocka_run_group_tests(queue, NULL, NULL) + rig_run_tests(tests);
    rig_encrypt();
    return failed + rig_run_tests(encrypted);
}
