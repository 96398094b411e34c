/*
 * Name leases. While a session holds one, it knows of every change of the names in the directories
 * that it watches, so its client can answer from its cache. Layer 5.
 *
 * Invariant: no other client's change of such a name is applied before the lease has run out, or
 * its holder has acknowledged an invalidation that ends it. A holder that has delayed somebody gets
 * no lease for a while, so a shared directory is not slowed down.
 *
 * The table's clock is never faster than real time, so a lease lasts at least as long here.
 */
#include <utlist.h>

#include "sessions_impl.h"

#define CHANGES_SEARCHED_MAX 256U

bool session_is_up_to_date(const struct sessions *table, const struct session *session)
{
    if (table->lost_first != 0 || table->change_count > CHANGES_SEARCHED_MAX ||
        !session_has_handled(session, session->queue.mark)) {
        return false;
    }
    for (const struct queued_change *at = table->changes; at != NULL; at = at->next) {
        const struct inode_change *change = &at->change;
        if ((change->name != NULL || change->data) && change->origin != session->record.id &&
            watch_find(table, session, change->inode) != NULL) {
            return false;
        }
    }
    return true;
}

void session_return_lease(struct sessions *table, struct session *session)
{
    if (session->lease.until_ms != 0) {
        DL_DELETE2(table->lease_holders, session, lease.prev, lease.next);
        session->lease.until_ms = 0;
    }
}

bool session_grant_lease(struct sessions *table, struct session *session)
{
    struct name_lease *lease = &session->lease;
    if (table->clock_ms < lease->barred_ms || !session_is_up_to_date(table, session)) {
        return false;
    }
    session_return_lease(table, session);
    DL_APPEND2(table->lease_holders, session, lease.prev, lease.next);
    lease->until_ms = table->clock_ms + SESSION_NAME_LEASE_MS;
    lease->mark = session->queue.mark;
    lease->has_lost_watch = false;
    return true;
}

static bool has_ended(const struct sessions *table, const struct session *session)
{
    return table->clock_ms >= session->lease.until_ms ||
           (session->queue.mark > session->lease.mark &&
            session_has_handled(session, session->queue.mark));
}

/* False: the change does not concern it. */
static bool recall(struct sessions *table, struct session *session, uint64_t dir)
{
    struct watch *watch = dir != 0 ? watch_find(table, session, dir) : session->watches;
    if (watch == NULL && dir != 0 && !session->lease.has_lost_watch) {
        return false;
    }
    session_bar_lease(table, session);
    if (watch != NULL && session->queue.mark == session->lease.mark) {
        invalidations_add(table, watch, (const uint8_t *)"/", 1, false);
    }
    return true;
}

bool sessions_recall_leases(struct sessions *table, uint64_t dir, const struct session *origin)
{
    bool waits = table->clock_ms < table->ended_leases_ms ||
                 (table->counters.unknown > 0 && table->clock_ms < table->inherited_leases_ms);
    for (struct session *session = table->lease_holders, *next; session != NULL; session = next) {
        next = session->lease.next;
        if (has_ended(table, session)) {
            session_return_lease(table, session);
        } else if (session != origin) {
            waits |= recall(table, session, dir);
        }
    }
    return !waits;
}
