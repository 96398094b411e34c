/*
 * The committer's end of the commit queue: it waits for work, and takes items for a batch as the
 * plan says (store_plan.h).
 *
 * A small mutation may overtake large writes of other chunks. Nothing overtakes a mutation of its
 * own chunk, or a copy, which involves two chunks.
 *
 * A bulk commit goes through the page cache or past it as a whole. So a large write may also
 * overtake those of the other kind.
 */
#include <time.h>

#include "common/loop/loop.h"
#include "store_impl.h"

/* A delete of 64 MiB counts as a write of 256 KiB. */
#define STORE_DELETE_WEIGHT 256
#define STORE_SURVEY_MAX    256u    /* items of a queue that are looked at */
#define STORE_CONTENDED_US  250000u /* after a small write */

static bool is_large(const struct store *store, const struct store_mutation *mutation)
{
    return (mutation->op == STORE_OP_WRITE || mutation->op == STORE_OP_REPAIR) &&
           store_plan_is_large(store->intake.bulk_bytes, mutation->length_bytes);
}

static bool is_first_of_chunk(const struct store *store, const struct store_mutation *mutation)
{
    const struct store_mutation *earlier = store->queue_first;
    while (earlier->handle != mutation->handle) {
        earlier = earlier->next;
    }
    return earlier == mutation;
}

/* The link to the first small mutation that need not wait for those before it; NULL: none. */
static struct store_mutation **small_find(struct store *store)
{
    struct store_mutation **link = &store->queue_first;
    for (size_t i = 0; *link != NULL && i < STORE_SURVEY_MAX; i++, link = &(*link)->next) {
        enum store_op op = (*link)->op;
        if (is_large(store, *link)) {
            continue;
        }
        if (i == 0) {
            return link;
        }
        /* store_sync counts completions, so it needs them in order. */
        if (store->sync_waiters > 0 ||
            (op != STORE_OP_WRITE && op != STORE_OP_SEAL && op != STORE_OP_SET_VERSION)) {
            return NULL;
        }
        if (is_first_of_chunk(store, *link)) {
            return link;
        }
    }
    return NULL;
}

/* Parts and copies are rarely read soon. */
static bool is_uncached(const struct store_mutation *mutation)
{
    return mutation->is_uncached || mutation->op == STORE_OP_REPAIR;
}

bool store_queue_took_cached(const struct store *store)
{
    return store->intake.cached_bytes >= store->intake.uncached_bytes;
}

/* The link to the next mutation of a bulk commit; NULL: it ends here. */
static struct store_mutation **bulk_find(struct store *store)
{
    const struct store_intake *intake = &store->intake;
    uint64_t taken_bytes = intake->cached_bytes + intake->uncached_bytes;
    struct store_mutation **link = &store->queue_first;
    if (*link == NULL || !is_large(store, *link) || taken_bytes == 0 || store->sync_waiters > 0) {
        return link;
    }
    for (size_t i = 0; *link != NULL && i < STORE_SURVEY_MAX; i++, link = &(*link)->next) {
        if (!is_large(store, *link) && (*link)->op != STORE_OP_WRITE) {
            break;
        }
        if (is_large(store, *link) && is_uncached(*link) != store_queue_took_cached(store) &&
            is_first_of_chunk(store, *link)) {
            return link;
        }
    }
    return taken_bytes < store_plan_bulk_min_bytes(intake->bulk_bytes) ? &store->queue_first : NULL;
}

/* ---- waiting --------------------------------------------------------------------------------- */

static bool has_chores(const struct store *store)
{
    return store->task_first != NULL || store->drop.db != NULL || store->roll ||
           (store->crowded_count > 0 && !store->failed && !store->full);
}

/* REQUIRES: queue_lock is held. */
static struct store_queued survey(struct store *store, uint64_t now_us)
{
    struct store_intake *intake = &store->intake;
    intake->bulk_bytes = store_bulk_bytes(store);
    struct store_mutation **small = small_find(store);
    struct store_queued queued = {
        .bulk_bytes = intake->bulk_bytes,
        .has_small = small != NULL || has_chores(store),
        .is_awaited = store->stopping || store->sync_waiters > 0,
        .was_overtaken = intake->was_overtaken,
    };
    const struct store_mutation *mutation = store->queue_first;
    for (size_t i = 0; mutation != NULL && i < STORE_SURVEY_MAX; i++, mutation = mutation->next) {
        if (is_large(store, mutation)) {
            queued.large_bytes += mutation->length_bytes;
            queued.is_awaited |= !mutation->more_follows;
        } else {
            queued.is_awaited |= small == NULL;
        }
    }
    const struct store_task *task = store->task_first;
    for (size_t i = 0; task != NULL && i < STORE_SURVEY_MAX; i++, task = task->next) {
        queued.task_bytes += task->length_bytes;
    }
    if (small != NULL && (*small)->op == STORE_OP_WRITE) {
        intake->contended_until_us = now_us + STORE_CONTENDED_US;
    }
    if (queued.large_bytes != intake->large_bytes) {
        intake->large_bytes = queued.large_bytes;
        intake->large_us = now_us;
    }
    queued.idle_us = now_us - intake->large_us;
    queued.is_contended = intake->is_contended = now_us < intake->contended_until_us;
    return queued;
}

/* Until something changes, or the large writes have waited long enough. */
static void change_wait(struct store *store, const struct store_queued *queued)
{
    if (queued->large_bytes == 0 || queued->idle_us >= STORE_PLAN_LINGER_US) {
        pthread_cond_wait(&store->queue_wake, &store->queue_lock);
        return;
    }
    struct timespec until = clock_after_us(STORE_PLAN_LINGER_US - queued->idle_us);
    pthread_cond_timedwait(&store->queue_wake, &store->queue_lock, &until);
}

enum store_plan store_queue_wait(struct store *store)
{
    enum store_plan plan = STORE_PLAN_WAIT;
    pthread_mutex_lock(&store->queue_lock);
    while (plan == STORE_PLAN_WAIT &&
           !(store->stopping && store->queue_first == NULL && store->task_first == NULL)) {
        struct store_queued queued = survey(store, clock_now_us());
        plan = store_plan_next(&queued);
        if (plan == STORE_PLAN_WAIT) {
            change_wait(store, &queued);
        }
    }
    pthread_mutex_unlock(&store->queue_lock);
    store->intake.was_overtaken = plan == STORE_PLAN_SMALL;
    return plan;
}

bool store_queue_wait_ahead(struct store *store)
{
    enum store_plan plan = STORE_PLAN_WAIT;
    pthread_mutex_lock(&store->queue_lock);
    while (plan == STORE_PLAN_WAIT && store->flusher.is_busy) {
        struct store_queued queued = survey(store, clock_now_us());
        plan = store_plan_ahead(&queued);
        if (plan == STORE_PLAN_WAIT) {
            change_wait(store, &queued);
        }
    }
    pthread_mutex_unlock(&store->queue_lock);
    return plan == STORE_PLAN_AHEAD;
}

/* ---- taking ---------------------------------------------------------------------------------- */

/* Index entries are work too: about as long as writing this many bytes. */
static uint64_t delete_weight(const struct store *store, uint64_t handle)
{
    const struct store_entry *entry = store_table_find(&store->table, handle);
    return entry != NULL ? entry->length_bytes / STORE_DELETE_WEIGHT : 0;
}

static struct store_mutation *mutation_take(struct store *store, enum store_plan plan,
                                            bool is_first, uint64_t *bytes)
{
    struct store_mutation **link = plan == STORE_PLAN_SMALL   ? small_find(store)
                                   : store_plan_is_bulk(plan) ? bulk_find(store)
                                                              : &store->queue_first;
    struct store_mutation *mutation = link != NULL ? *link : NULL;
    /* A copy lists its source's extents, which change only when a batch is applied. */
    if (mutation == NULL ||
        (!is_first && (mutation->op == STORE_OP_COPY || mutation->op == STORE_OP_RECEIVE))) {
        return NULL;
    }
    *link = mutation->next;
    if (*link == NULL) {
        store->queue_tail = link;
    }
    if (mutation->op == STORE_OP_WRITE || is_large(store, mutation)) {
        *bytes += mutation->length_bytes;
    } else if (mutation->op == STORE_OP_DELETE) {
        *bytes += delete_weight(store, mutation->handle);
    }
    if (is_large(store, mutation)) {
        struct store_intake *intake = &store->intake;
        intake->large_bytes = 0; /* what remains waits anew */
        *(is_uncached(mutation) ? &intake->uncached_bytes : &intake->cached_bytes) +=
            mutation->length_bytes;
    }
    return mutation;
}

/* Tasks first, they are few. Never after a mutation that is not applied yet: a rewrite compares
 * extents, which change only then. */
bool store_queue_take(struct store *store, enum store_plan plan, struct store_item *ret_item,
                      uint64_t *bytes)
{
    bool is_first = plan != STORE_PLAN_AHEAD && store->item_count == 0;
    bool tasks =
        is_first || (store->item_count > 0 && store->items[store->item_count - 1].task != NULL);
    *ret_item = (struct store_item){0};
    if (store->item_count == 0) {
        store->intake.cached_bytes = store->intake.uncached_bytes = 0;
    }
    pthread_mutex_lock(&store->queue_lock);
    if (store->task_first != NULL && tasks) {
        ret_item->task = store->task_first;
        store->task_first = ret_item->task->next;
        if (store->task_first == NULL) {
            store->task_tail = &store->task_first;
        }
        *bytes += ret_item->task->length_bytes;
        store->intake.cached_bytes += ret_item->task->length_bytes;
    } else {
        ret_item->mutation = mutation_take(store, plan, is_first, bytes);
    }
    pthread_mutex_unlock(&store->queue_lock);
    return ret_item->task != NULL || ret_item->mutation != NULL;
}
