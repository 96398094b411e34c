/* The running copies: a dense array, hashed by handle, with a min-heap of due times. Layer 5. */
#include <assert.h>
#include <stdlib.h>

#include "repair_impl.h"

#define FIRST_CAP 16U

/* The link that leads to the chunk's copy, or the 0 at the end of its chain. */
static uint32_t *link_of(const struct repair *repair, uint64_t handle)
{
    uint32_t *link = &repair->chains[index_mix(handle) & (repair->copy_cap - 1)];
    while (*link != 0 && repair->copies[*link - 1].handle != handle) {
        link = &repair->copies[*link - 1].hash_next;
    }
    return link;
}

struct repair_copy *repair_find_copy(const struct repair *repair, uint64_t handle)
{
    uint32_t ref = repair->copy_count > 0 ? *link_of(repair, handle) : 0;
    return ref != 0 ? &repair->copies[ref - 1] : NULL;
}

static void chain(struct repair *repair, uint32_t index)
{
    uint32_t *link = link_of(repair, repair->copies[index].handle);
    assert(*link == 0); /* a chunk has one copy at a time */
    repair->copies[index].hash_next = 0;
    *link = index + 1;
}

static bool grow(struct repair *repair)
{
    uint32_t cap = repair->copy_cap > 0 ? 2 * repair->copy_cap : FIRST_CAP;
    assert(cap <= 2 * REPAIR_COPIES_MAX); /* with the trims */
    struct repair_copy *copies = realloc(repair->copies, cap * sizeof(*copies));
    if (copies == NULL) {
        return false;
    }
    repair->copies = copies;
    struct repair_due *heap = realloc(repair->heap, cap * sizeof(*heap));
    if (heap == NULL) {
        return false;
    }
    repair->heap = heap;
    uint32_t *chains = calloc(cap, sizeof(*chains));
    if (chains == NULL) {
        return false;
    }
    free(repair->chains);
    repair->chains = chains;
    repair->copy_cap = cap;
    for (uint32_t i = 0; i < repair->copy_count; i++) {
        chain(repair, i);
    }
    return true;
}

static bool is_before(const struct repair *repair, struct repair_due one, struct repair_due other)
{
    if (one.at_ms != other.at_ms) {
        return one.at_ms < other.at_ms;
    }
    return repair->copies[one.copy].turn < repair->copies[other.copy].turn;
}

static void heap_set(struct repair *repair, uint32_t at, struct repair_due due)
{
    repair->heap[at] = due;
    repair->copies[due.copy].heap_at = at;
}

/* Replaces the entry at `at`, and restores the order. */
static void sift(struct repair *repair, uint32_t at, struct repair_due due)
{
    const struct repair_due *heap = repair->heap;
    for (; at > 0 && is_before(repair, due, heap[(at - 1) / 2]); at = (at - 1) / 2) {
        heap_set(repair, at, heap[(at - 1) / 2]);
    }
    for (uint32_t child = 2 * at + 1; child < repair->copy_count; child = 2 * at + 1) {
        child += child + 1 < repair->copy_count && is_before(repair, heap[child + 1], heap[child]);
        if (!is_before(repair, heap[child], due)) {
            break;
        }
        heap_set(repair, at, heap[child]);
        at = child;
    }
    heap_set(repair, at, due);
}

void repair_copies_schedule(struct repair *repair, const struct repair_copy *copy, uint64_t at_ms)
{
    uint32_t index = (uint32_t)(copy - repair->copies);
    assert(repair->heap[copy->heap_at].copy == index);
    sift(repair, copy->heap_at, (struct repair_due){at_ms, index});
}

bool repair_copies_add(struct repair *repair, const struct repair_copy *copy)
{
    if (repair->copy_count == repair->copy_cap && !grow(repair)) {
        return false;
    }
    uint32_t index = repair->copy_count++;
    repair->copies[index] = *copy;
    repair->copies[index].turn = repair->turn++;
    repair->running[copy->cls]++;
    chain(repair, index);
    sift(repair, index, (struct repair_due){copy->began_ms, index});
    return true;
}

void repair_copies_remove(struct repair *repair, struct repair_copy *copy)
{
    assert(repair->running[copy->cls] > 0 && !copy->calling);
    repair->running[copy->cls]--;
    *link_of(repair, copy->handle) = copy->hash_next;
    uint32_t index = (uint32_t)(copy - repair->copies);
    uint32_t last = --repair->copy_count;
    if (copy->heap_at != last) {
        sift(repair, copy->heap_at, repair->heap[last]);
    }
    if (index != last) {
        *copy = repair->copies[last];
        *link_of(repair, copy->handle) = index + 1;
        repair->heap[copy->heap_at].copy = index;
    }
}
