/*
 * The queue of each session's invalidations. An item stays until the client has acknowledged a
 * reply that held it, so a lost reply loses nothing. A queue that is full becomes one invalidation
 * of everything.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "common/base/base.h"
#include "sessions_impl.h"

#define DELAYED_MAX (SESSION_BATCH_MAX / 2)

static void set_ready(struct sessions *table, struct session *session, bool is_ready)
{
    if (is_ready && !session->is_ready) {
        DL_APPEND2(table->ready, session, ready_prev, ready_next);
    } else if (!is_ready && session->is_ready) {
        DL_DELETE2(table->ready, session, ready_prev, ready_next);
    }
    session->is_ready = is_ready;
}

void session_make_ready(struct sessions *table, struct session *session)
{
    set_ready(table, session, true);
}

struct session *sessions_next_ready(struct sessions *table)
{
    struct session *session = table->ready;
    if (session != NULL) {
        set_ready(table, session, false);
    }
    return session;
}

bool sessions_any_ready(const struct sessions *table)
{
    return table->ready != NULL;
}

static void drop_first(struct sessions *table, struct invalidation_queue *queue, uint32_t count)
{
    assert(count <= queue->count && queue->count <= table->counters.invalidations);
    for (uint32_t i = 0; i < count; i++) {
        free(queue->items[i].name);
    }
    queue->count -= count;
    queue->dropped += count;
    queue->sent = 0;
    table->counters.invalidations -= count;
    if (queue->count > 0) {
        memmove(queue->items, queue->items + count, queue->count * sizeof(queue->items[0]));
    } else {
        free(queue->items);
        queue->items = NULL;
        queue->cap = 0;
    }
}

void invalidations_release(struct sessions *table, struct session *session)
{
    drop_first(table, &session->queue, session->queue.count);
    session->queue.all = session->queue.all_sent = false;
    set_ready(table, session, false);
}

void invalidations_add_all(struct sessions *table, struct session *session)
{
    if (session->state == SESSION_ACTIVE) {
        drop_first(table, &session->queue, session->queue.count);
        session->queue.all = true;
        session->queue.mark = ++session->queue.dropped;
        set_ready(table, session, true);
    }
}

static bool reserve(const struct sessions *table, struct invalidation_queue *queue)
{
    if (queue->count == SESSION_INVALIDATIONS_MAX ||
        table->counters.invalidations == SESSIONS_INVALIDATIONS_MAX) {
        return false;
    }
    return ARRAY_RESERVE(queue->items, queue->cap, queue->count + 1);
}

/* True if the watch's last invalidation is unsent, and covers this one or can be made to. */
static bool merge(struct invalidation_queue *queue, const struct watch *watch, bool has_name,
                  bool data)
{
    if (watch->queued <= queue->dropped + queue->sent) {
        return false;
    }
    struct invalidation *last = &queue->items[watch->queued - 1 - queue->dropped];
    assert(last->inode == watch->of->inode);
    last->data |= data;
    if (data && watch->queued > queue->mark) {
        queue->mark = watch->queued;
    }
    return !has_name || last->data;
}

static void add(struct sessions *table, struct watch *watch, const uint8_t *name,
                uint16_t name_bytes, bool data)
{
    struct session *session = watch->session;
    struct invalidation_queue *queue = &session->queue;
    if (session->state != SESSION_ACTIVE || queue->all || merge(queue, watch, name != NULL, data)) {
        return;
    }
    uint8_t *copy = name != NULL ? malloc(name_bytes) : NULL;
    if ((name != NULL && copy == NULL) || !reserve(table, queue)) {
        free(copy);
        table->counters.overflows_total++;
        invalidations_add_all(table, session);
        return;
    }
    if (name != NULL) {
        memcpy(copy, name, name_bytes);
    }
    queue->items[queue->count++] = (struct invalidation){watch->of->inode, copy, name_bytes, data};
    watch->queued = queue->dropped + queue->count;
    if (name != NULL || data) {
        queue->mark = watch->queued;
    }
    table->counters.invalidations++;
    table->counters.invalidations_total++;
    set_ready(table, session, true);
}

void invalidations_add(struct sessions *table, struct watch *watch, const uint8_t *name,
                       uint16_t name_bytes, bool data)
{
    struct session *session = watch->session;
    add(table, watch, name, name_bytes, data);
    session->queue.is_urgent = session_has_invalidations(session);
    set_ready(table, session, session->is_ready || session->queue.is_urgent);
}

void invalidations_add_own(struct sessions *table, struct watch *watch)
{
    add(table, watch, NULL, 0, false);
    watch->session->queue.is_urgent |= !watch->session->delays_own;
}

bool session_has_urgent(const struct session *session)
{
    const struct invalidation_queue *queue = &session->queue;
    return (queue->is_urgent && queue->count > 0) || queue->sent > 0 ||
           queue->count >= DELAYED_MAX || queue->all || queue->all_sent;
}

bool session_has_invalidations(const struct session *session)
{
    return session->queue.count > 0 || session->queue.all || session->queue.all_sent;
}

void session_acknowledge(struct sessions *table, struct session *session, uint64_t sequence)
{
    struct invalidation_queue *queue = &session->queue;
    if (sequence == queue->sequence) {
        drop_first(table, queue, queue->sent);
        queue->all_sent = false;
        queue->handled = queue->sent_end;
    } else if (sequence > queue->sequence) {
        queue->sequence = sequence; /* an earlier leader's: the numbers go on from there */
    }
    set_ready(table, session, session_has_invalidations(session));
}

void session_next_batch(struct session *session, struct invalidation_batch *ret_batch)
{
    struct invalidation_queue *queue = &session->queue;
    queue->sequence += session_has_invalidations(session);
    queue->is_urgent = queue->count > SESSION_BATCH_MAX;
    if (queue->all || queue->all_sent) { /* this reply covers all that is queued */
        queue->all = false;
        queue->all_sent = true;
        queue->sent = queue->count;
        queue->sent_end = queue->dropped + queue->sent;
        *ret_batch = (struct invalidation_batch){.sequence = queue->sequence, .all = true};
        return;
    }
    queue->sent = queue->count < SESSION_BATCH_MAX ? queue->count : SESSION_BATCH_MAX;
    queue->sent_end = queue->dropped + queue->sent;
    *ret_batch = (struct invalidation_batch){queue->sequence, queue->items, queue->sent, false};
}
