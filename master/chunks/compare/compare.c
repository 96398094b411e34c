/* See the header. Layer 5. */
#include "compare.h"

#include <assert.h>
#include <string.h>

void compare_begin(struct compare *compare, uint32_t length_bytes)
{
    *compare = (struct compare){.length_bytes = length_bytes};
}

void compare_add(struct compare *compare, uint16_t slot, enum gfs_err err)
{
    assert(compare->count < LAYOUT_SERVERS_MAX && compare->block == 0);
    compare->replicas[compare->count++] = (struct compare_replica){.slot = slot, .err = err};
}

static uint8_t count_answering(const struct compare *compare)
{
    uint8_t count = 0;
    for (uint8_t i = 0; i < compare->count; i++) {
        count += compare->replicas[i].err == GFS_OK;
    }
    return count;
}

static bool is_at_end(const struct compare *compare)
{
    return (uint64_t)compare->block << GFS_BLOCK_SHIFT >= compare->length_bytes;
}

bool compare_is_over(const struct compare *compare)
{
    return is_at_end(compare) || count_answering(compare) < 2 ||
           compare->retries >= COMPARE_RETRIES_MAX;
}

/* A single block is read quickly enough to fit between two writes. */
uint32_t compare_range_end(const struct compare *compare)
{
    uint32_t blocks = compare->retries > 0 ? 1 : COMPARE_RANGE_BLOCKS;
    uint64_t end_bytes = (uint64_t)(compare->block + blocks) << GFS_BLOCK_SHIFT;
    return end_bytes < compare->length_bytes ? (uint32_t)end_bytes : compare->length_bytes;
}

/* True if no write can explain a difference between the answers. */
static bool is_quiet(const struct compare *compare, const struct compare_answer *answers)
{
    const struct compare_answer *first = NULL;
    for (uint8_t i = 0; i < compare->count; i++) {
        if (compare->replicas[i].err != GFS_OK) {
            continue;
        }
        first = first != NULL ? first : &answers[i];
        if (answers[i].changing || answers[i].serial != first->serial) {
            return false;
        }
    }
    return true;
}

/* The first replica that was equal to replica i so far, and is in this block of the range too. */
static uint8_t first_equal(const struct compare *compare, const struct compare_answer *answers,
                           uint8_t i, uint32_t at)
{
    for (uint8_t j = 0; j < i; j++) {
        if (compare->replicas[j].err == GFS_OK &&
            compare->replicas[j].content == compare->replicas[i].content &&
            memcmp(answers[j].digests[at], answers[i].digests[at], COMPARE_DIGEST_BYTES) == 0) {
            return j;
        }
    }
    return i;
}

static uint8_t count_contents(const struct compare *compare)
{
    uint32_t seen = 0;
    for (uint8_t i = 0; i < compare->count; i++) {
        if (compare->replicas[i].err == GFS_OK) {
            seen |= 1U << compare->replicas[i].content;
        }
    }
    return (uint8_t)__builtin_popcount(seen);
}

/* False: the block shows a new difference, which a write may explain. */
static bool take_block(struct compare *compare, const struct compare_answer *answers, uint32_t at)
{
    struct compare next = *compare;
    uint8_t contents = 0;
    for (uint8_t i = 0; i < compare->count; i++) {
        if (compare->replicas[i].err == GFS_OK) {
            uint8_t first = first_equal(compare, answers, i, at);
            next.replicas[i].content = first == i ? contents++ : next.replicas[first].content;
        }
    }
    if (contents > count_contents(compare) && !is_quiet(compare, answers)) {
        return false;
    }
    next.block++;
    next.retries = 0;
    *compare = next;
    return true;
}

void compare_take(struct compare *compare, const struct compare_answer *answers)
{
    assert(!compare_is_over(compare));
    uint32_t end_bytes = compare_range_end(compare);
    bool is_busy = false;
    for (uint8_t i = 0; i < compare->count; i++) {
        struct compare_replica *replica = &compare->replicas[i];
        if (replica->err == GFS_OK && answers[i].err == GFS_ERR_BUSY) {
            is_busy = true;
        } else if (replica->err == GFS_OK) {
            replica->err = answers[i].err;
        }
    }
    for (uint32_t at = 0; (uint64_t)compare->block << GFS_BLOCK_SHIFT < end_bytes; at++) {
        if (is_busy || !take_block(compare, answers, at)) {
            compare->retries++;
            return;
        }
    }
}

bool compare_is_outvoted(const struct compare *compare, uint8_t i)
{
    uint32_t votes = 0;
    uint32_t voters = 0;
    for (uint8_t j = 0; j < compare->count; j++) {
        if (!compare->replicas[j].is_copy) {
            voters++;
            votes += compare->replicas[j].content == compare->replicas[i].content;
        }
    }
    return votes < 2 || 2 * votes <= voters || 2 * votes <= compare->voter_count;
}

enum compare_verdict compare_verdict(const struct compare *compare)
{
    assert(compare_is_over(compare));
    bool has_all = !compare->lacks_replica && count_answering(compare) == compare->count;
    if (count_contents(compare) <= 1) {
        if (!has_all) {
            return COMPARE_INCOMPLETE;
        }
        return compare->retries >= COMPARE_RETRIES_MAX ? COMPARE_CHANGING : COMPARE_EQUAL;
    }
    for (uint8_t i = 0; has_all && is_at_end(compare) && i < compare->count; i++) {
        if (!compare_is_outvoted(compare, i)) {
            return COMPARE_MAJORITY;
        }
    }
    return COMPARE_DIFFERENT;
}
