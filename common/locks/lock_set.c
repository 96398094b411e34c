#include "lock_set.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "gfs_inode.h"

void lock_set_release(struct lock_set *set)
{
    free(set->ranges);
    *set = (struct lock_set){0};
}

bool lock_owners_equal(const struct lock_owner *a, const struct lock_owner *b)
{
    return a->session == b->session && a->id == b->id && a->flock == b->flock;
}

static bool owner_is_before(const struct lock_owner *a, const struct lock_owner *b)
{
    if (a->session != b->session) {
        return a->session < b->session;
    }
    return a->id != b->id ? a->id < b->id : !a->flock && b->flock;
}

/* 0: an ordinary one. */
static uint64_t special_owner(const struct lock_owner *owner)
{
    bool is_special = owner->id == GFS_LOCK_OWNER_APPEND || owner->id == GFS_LOCK_OWNER_CLOSE;
    return owner->flock && is_special ? owner->id : 0;
}

bool lock_owner_is_close(const struct lock_owner *owner)
{
    return special_owner(owner) == GFS_LOCK_OWNER_CLOSE;
}

bool lock_ranges_overlap(const struct lock_range *a, const struct lock_range *b)
{
    return a->start <= b->end && b->start <= a->end && a->owner.flock == b->owner.flock &&
           special_owner(&a->owner) == special_owner(&b->owner);
}

bool lock_ranges_conflict(const struct lock_range *a, const struct lock_range *b)
{
    assert(a->mode != LOCK_MODE_NONE && b->mode != LOCK_MODE_NONE);
    return lock_ranges_overlap(a, b) &&
           (a->mode == LOCK_MODE_EXCLUSIVE || b->mode == LOCK_MODE_EXCLUSIVE) &&
           !lock_owners_equal(&a->owner, &b->owner);
}

const struct lock_range *lock_set_conflict(const struct lock_set *set,
                                           const struct lock_range *range,
                                           const struct lock_range *after)
{
    for (uint32_t i = after != NULL ? (uint32_t)(after - set->ranges) + 1 : 0; i < set->count;
         i++) {
        if (lock_ranges_conflict(&set->ranges[i], range)) {
            return &set->ranges[i];
        }
    }
    return NULL;
}

/* The indexes of one owner's locks, or the place for them. */
struct slice {
    uint32_t first, end;
};

static struct slice slice_of(const struct lock_set *set, const struct lock_owner *owner)
{
    struct slice slice = {0, set->count};
    while (slice.first < slice.end) {
        uint32_t middle = (slice.first + slice.end) / 2;
        if (owner_is_before(&set->ranges[middle].owner, owner)) {
            slice.first = middle + 1;
        } else {
            slice.end = middle;
        }
    }
    while (slice.end < set->count && lock_owners_equal(&set->ranges[slice.end].owner, owner)) {
        slice.end++;
    }
    return slice;
}

bool lock_set_holds_above(const struct lock_set *set, const struct lock_range *range)
{
    struct slice slice = slice_of(set, &range->owner);
    for (uint32_t i = slice.first; i < slice.end; i++) {
        if (set->ranges[i].mode > range->mode && lock_ranges_overlap(&set->ranges[i], range)) {
            return true;
        }
    }
    return false;
}

/* Appends the part of `from` between start and end, and merges it with its predecessor. */
static void emit(struct lock_set *out, const struct lock_range *from, uint64_t start, uint64_t end)
{
    if (from->mode == LOCK_MODE_NONE) {
        return;
    }
    struct lock_range *last = out->count > 0 ? &out->ranges[out->count - 1] : NULL;
    assert(start <= end && (last == NULL || last->end < start));
    if (last != NULL && last->mode == from->mode && last->end + 1 == start) {
        last->end = end;
        return;
    }
    last = &out->ranges[out->count++];
    *last = *from;
    last->start = start;
    last->end = end;
}

/* Emits the owner's locks as they are after the change. */
static void rewrite(const struct lock_set *set, struct slice slice, const struct lock_range *range,
                    bool raise, struct lock_set *out)
{
    uint64_t next = range->start; /* the first byte of the range that is not emitted yet */
    bool fills_gaps = raise;
    for (uint32_t i = slice.first; i < slice.end; i++) {
        const struct lock_range *held = &set->ranges[i];
        if (fills_gaps && held->start > next) {
            emit(out, range, next, held->start > range->end ? range->end : held->start - 1);
        }
        bool changes = raise ? held->mode < range->mode : held->mode > range->mode;
        if (changes && lock_ranges_overlap(held, range)) {
            if (held->start < range->start) {
                emit(out, held, held->start, range->start - 1);
            }
            emit(out, range, held->start > range->start ? held->start : range->start,
                 held->end < range->end ? held->end : range->end);
            if (held->end > range->end) {
                emit(out, held, range->end + 1, held->end);
            }
        } else {
            emit(out, held, held->start, held->end);
        }
        if (held->end >= range->end) {
            fills_gaps = false;
        } else if (held->end >= next) {
            next = held->end + 1;
        }
    }
    if (fills_gaps) {
        emit(out, range, next, range->end);
    }
}

static enum gfs_err splice(struct lock_set *set, struct slice slice, const struct lock_set *with,
                           uint32_t max_count)
{
    uint32_t count = set->count - (slice.end - slice.first) + with->count;
    if (count == 0) {
        lock_set_release(set);
        return GFS_OK;
    }
    if (count > set->count) {
        if (count > max_count) {
            return GFS_ERR_NO_LOCKS;
        }
        struct lock_range *grown = realloc(set->ranges, count * sizeof(*grown));
        if (grown == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
        set->ranges = grown;
    }
    memmove(set->ranges + slice.first + with->count, set->ranges + slice.end,
            (set->count - slice.end) * sizeof(*set->ranges));
    memcpy(set->ranges + slice.first, with->ranges, with->count * sizeof(*set->ranges));
    set->count = count;
    return GFS_OK;
}

static enum gfs_err change(struct lock_set *set, const struct lock_range *range, bool raise,
                           uint32_t max_count)
{
    assert(range->start <= range->end);
    struct slice slice = slice_of(set, &range->owner);
    /* At most: each lock, the gaps around them, and the outer parts of two split locks. */
    size_t capacity = 2 * (size_t)(slice.end - slice.first) + 3;
    struct lock_range few[16];
    bool is_few = capacity <= sizeof(few) / sizeof(few[0]);
    struct lock_set out = {.ranges = is_few ? few : malloc(capacity * sizeof(*out.ranges))};
    if (out.ranges == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    rewrite(set, slice, range, raise, &out);
    assert(out.count <= capacity);
    enum gfs_err err = splice(set, slice, &out, max_count);
    if (!is_few) {
        free(out.ranges);
    }
    return err;
}

enum gfs_err lock_set_raise(struct lock_set *set, const struct lock_range *range,
                            uint32_t max_count)
{
    return change(set, range, true, max_count);
}

enum gfs_err lock_set_lower(struct lock_set *set, const struct lock_range *range,
                            uint32_t max_count)
{
    return change(set, range, false, max_count);
}

void lock_set_remove_session(struct lock_set *set, uint64_t session)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < set->count; i++) {
        if (set->ranges[i].owner.session != session) {
            set->ranges[kept++] = set->ranges[i];
        }
    }
    set->count = kept;
    if (kept == 0) {
        lock_set_release(set);
    }
}
