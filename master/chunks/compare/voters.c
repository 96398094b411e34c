/* Which replicas may vote, and which chunks are known to differ. See compare.h. */
#include "compare.h"

#include <assert.h>
#include <stdlib.h>
#include <uthash.h>

#include "common/base/base.h"

struct record {
    uint8_t voter_count; /* the most that the chunk had at one time */
    uint8_t copy_count;
    uint16_t copies[LAYOUT_SERVERS_MAX];
};

struct voters_chunk {
    uint64_t handle;
    struct record record;
    UT_hash_handle hh;
};

static struct voters_chunk *find(struct voters_chunk *table, uint64_t handle)
{
    struct voters_chunk *chunk = NULL;
    HASH_FIND(hh, table, &handle, sizeof(handle), chunk);
    return chunk;
}

static void drop(struct voters_chunk **table, struct voters_chunk *take_chunk)
{
    if (take_chunk != NULL) {
        HASH_DEL(*table, take_chunk);
        free(take_chunk);
    }
}

static struct record load(const struct voters *voters, uint64_t handle)
{
    const struct voters_chunk *chunk = find(voters->differing, handle);
    if (chunk == NULL) {
        chunk = find(voters->copied, handle);
    }
    return chunk != NULL ? chunk->record : (struct record){0};
}

static void store(struct voters *voters, uint64_t handle, const struct record *record, bool differs)
{
    struct voters_chunk **table = differs ? &voters->differing : &voters->copied;
    struct voters_chunk *chunk = malloc(sizeof(*chunk));
    if (chunk == NULL) {
        return;
    }
    *chunk = (struct voters_chunk){.handle = handle, .record = *record};
    voters_forget(voters, handle);
    if (HASH_COUNT(*table) >= VOTERS_CHUNKS_MAX) {
        assert((*table)->hh.prev == NULL); /* the oldest */
        drop(table, *table);
    }
    HASH_ADD(hh, *table, handle, sizeof(chunk->handle), chunk);
}

static bool is_copy(const struct record *record, uint16_t slot)
{
    for (uint8_t i = 0; i < record->copy_count; i++) {
        if (record->copies[i] == slot) {
            return true;
        }
    }
    /* A full list may have missed some. */
    return record->copy_count == LAYOUT_SERVERS_MAX;
}

static void count_voters(struct record *record, const uint16_t *holders, size_t count)
{
    uint8_t voter_count = 0;
    for (size_t i = 0; i < count; i++) {
        voter_count += !is_copy(record, holders[i]);
    }
    if (voter_count > record->voter_count) {
        record->voter_count = voter_count;
    }
}

void voters_note_copy(struct voters *voters, uint64_t handle, const uint16_t *holders, size_t count,
                      uint16_t target)
{
    struct record record = load(voters, handle);
    count_voters(&record, holders, count);
    if (!is_copy(&record, target)) {
        record.copies[record.copy_count++] = target;
    }
    store(voters, handle, &record, voters_differ(voters, handle));
}

void voters_note_conflict(struct voters *voters, uint64_t handle, const struct compare *compare)
{
    struct record record = load(voters, handle);
    uint16_t holders[LAYOUT_SERVERS_MAX];
    for (uint8_t i = 0; i < compare->count; i++) {
        holders[i] = compare->replicas[i].slot;
    }
    count_voters(&record, holders, compare->count);
    store(voters, handle, &record, true);
}

void voters_inherit(struct voters *voters, uint64_t from, uint64_t to)
{
    struct record record = load(voters, from);
    if (record.voter_count > 0 || record.copy_count > 0) {
        store(voters, to, &record, voters_differ(voters, from));
    }
}

void voters_forget(struct voters *voters, uint64_t handle)
{
    drop(&voters->differing, find(voters->differing, handle));
    drop(&voters->copied, find(voters->copied, handle));
}

void voters_release(struct voters *voters)
{
    HASH_FREE_ALL(voters->differing);
    HASH_FREE_ALL(voters->copied);
}

bool voters_differ(const struct voters *voters, uint64_t handle)
{
    return voters != NULL && find(voters->differing, handle) != NULL;
}

void voters_apply(const struct voters *voters, uint64_t handle, struct compare *compare)
{
    struct record record = load(voters, handle);
    compare->voter_count = record.voter_count;
    for (uint8_t i = 0; i < compare->count; i++) {
        compare->replicas[i].is_copy = is_copy(&record, compare->replicas[i].slot);
    }
}
