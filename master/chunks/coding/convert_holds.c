#include <assert.h>
#include <stdlib.h>
#include <uthash.h>

#include "common/base/base.h"
#include "convert.h"

struct convert_hold {
    uint64_t handle;
    struct convert_deadlines until;
    UT_hash_handle hh; /* in the order of the last renewal */
};

static void extend(struct convert_deadlines *deadlines, struct convert_deadlines other)
{
    deadlines->tracked_ms = max_u64(deadlines->tracked_ms, other.tracked_ms);
    deadlines->untracked_ms = max_u64(deadlines->untracked_ms, other.untracked_ms);
}

static bool is_running(struct convert_deadlines until, bool has_writers, uint64_t now_ms)
{
    return now_ms < until.untracked_ms || (has_writers && now_ms < until.tracked_ms);
}

static void drop_oldest(struct convert_holds *holds)
{
    struct convert_hold *oldest = holds->chunks;
    assert(oldest != NULL && oldest->hh.prev == NULL);
    extend(&holds->others, oldest->until);
    HASH_DEL(holds->chunks, oldest);
    free(oldest);
}

void convert_holds_release(struct convert_holds *holds)
{
    while (holds->chunks != NULL) {
        drop_oldest(holds);
    }
}

void convert_holds_add(struct convert_holds *holds, uint64_t handle, struct convert_deadlines until,
                       uint64_t now_ms)
{
    /* Two for each new one empty the table in time, and never hold up the loop. */
    for (int i = 0; i < 2 && holds->chunks != NULL; i++) {
        if (HASH_COUNT(holds->chunks) >= CONVERT_HOLDS_MAX ||
            !is_running(holds->chunks->until, true, now_ms)) {
            drop_oldest(holds);
        }
    }
    struct convert_hold *hold = NULL;
    HASH_FIND(hh, holds->chunks, &handle, sizeof(handle), hold);
    if (hold != NULL) {
        HASH_DEL(holds->chunks, hold);
    } else {
        hold = calloc(1, sizeof(*hold));
    }
    if (hold == NULL) {
        extend(&holds->others, until);
        return;
    }
    hold->handle = handle;
    extend(&hold->until, until);
    HASH_ADD(hh, holds->chunks, handle, sizeof(hold->handle), hold);
}

void convert_holds_inherit(struct convert_holds *holds, uint64_t from, uint64_t to, uint64_t now_ms)
{
    struct convert_hold *hold = NULL;
    HASH_FIND(hh, holds->chunks, &from, sizeof(from), hold);
    if (hold != NULL) {
        convert_holds_add(holds, to, hold->until, now_ms);
    }
}

bool convert_is_held(const struct convert_holds *holds, uint64_t handle, bool has_writers,
                     uint64_t now_ms)
{
    struct convert_hold *hold = NULL;
    HASH_FIND(hh, holds->chunks, &handle, sizeof(handle), hold);
    return is_running(holds->others, has_writers, now_ms) ||
           (hold != NULL && is_running(hold->until, has_writers, now_ms));
}
