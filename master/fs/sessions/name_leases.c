/*
 * Name leases. While a session holds one, it knows of every change of the names in the directories
 * that it watches, so its client can answer from its cache. Layer 5.
 *
 * Invariant: no other client's change of such a name is applied before the lease has run out, or
 * its holder has acknowledged an invalidation that ends it. A holder that has delayed somebody gets
 * no lease for a while, so a shared directory is not slowed down.
 *
 * A long lease covers only the directories of the session's SCOPE_NAMES, and the paths to them.
 *
 * The table's clock is never faster than real time, so a lease lasts at least as long here.
 */
#include <assert.h>
#include <stdlib.h>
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
        session->lease.until_ms = session->lease.short_until_ms = 0;
    }
}

void session_forget_delegations(struct sessions *table, struct session *session)
{
    if (session->delegations.dirs != NULL) {
        table->ended_delegations_ms =
            max_u64(table->ended_delegations_ms, session->lease.short_until_ms);
        DL_DELETE2(table->delegation_holders, session, delegations.prev, delegations.next);
        free(session->delegations.dirs);
        session->delegations.dirs = NULL;
    }
}

void session_orphan_lease(struct sessions *table, struct session *session)
{
    uint64_t until_ms = session->unknown ? table->inherited_long_ms : session->lease.until_ms;
    if (table->clock_ms >= table->ended_long_ms) {
        table->ended_dirs = (struct inode_filter){0};
    }
    if (table->clock_ms < until_ms) {
        inode_filter_merge(&table->ended_dirs, &session->record.scopes[SCOPE_NAMES]);
        table->ended_long_ms = max_u64(table->ended_long_ms, until_ms);
    }
    table->ended_leases_ms = max_u64(table->ended_leases_ms, session->lease.short_until_ms);
    session_forget_delegations(table, session);
    session_return_lease(table, session);
}

bool session_grant_long_lease(struct sessions *table, struct session *session, uint32_t duration_ms)
{
    struct name_lease *lease = &session->lease;
    assert(duration_ms <= max_u64(SESSION_NAME_LEASE_MS, session_longest_lease_ms(session)));
    if (table->clock_ms < lease->barred_ms || !session_is_up_to_date(table, session)) {
        return false;
    }
    if (lease->until_ms != 0) {
        DL_DELETE2(table->lease_holders, session, lease.prev, lease.next);
    }
    DL_APPEND2(table->lease_holders, session, lease.prev, lease.next);
    /* If the reply is lost, the client goes on with its earlier lease. */
    lease->until_ms = max_u64(lease->until_ms, table->clock_ms + duration_ms);
    lease->mark = session->queue.mark;
    lease->has_lost_watch = false;
    return true;
}

bool session_grant_lease(struct sessions *table, struct session *session)
{
    if (!session_grant_long_lease(table, session, SESSION_NAME_LEASE_MS)) {
        return false;
    }
    session->lease.short_until_ms = table->clock_ms + SESSION_NAME_LEASE_MS;
    return true;
}

static bool has_ended(const struct sessions *table, const struct session *session)
{
    return table->clock_ms >= session->lease.until_ms ||
           (session->queue.mark > session->lease.mark &&
            session_has_handled(session, session->queue.mark));
}

static bool covers(const struct inode_filter *dirs, uint64_t affected)
{
    return affected != 0 ? inode_filter_has(dirs, affected) : !inode_filter_is_empty(dirs);
}

/* False: the change need not wait for it. `watch` carries the recall, and may be NULL. */
static bool recall(struct sessions *table, struct session *session, struct watch *watch,
                   uint64_t affected)
{
    if (has_ended(table, session)) {
        session_return_lease(table, session);
        return false;
    }
    if (table->clock_ms >= session->lease.short_until_ms &&
        !covers(&session->record.scopes[SCOPE_NAMES], affected)) {
        return false;
    }
    session_bar_lease(table, session);
    if (watch != NULL && session->queue.mark == session->lease.mark) {
        invalidations_add(table, watch, (const uint8_t *)"/", 1, false);
    }
    return true;
}

bool session_recall_short_lease(struct sessions *table, struct session *session,
                                struct watch *watch)
{
    return table->clock_ms < session->lease.short_until_ms && recall(table, session, watch, 0);
}

/* Leases of ended and unknown sessions cannot be recalled. */
static bool awaits_expiry(const struct sessions *table, uint64_t affected)
{
    uint64_t now_ms = table->clock_ms;
    return now_ms < table->ended_leases_ms ||
           (now_ms < table->ended_long_ms && covers(&table->ended_dirs, affected)) ||
           (now_ms < table->inherited_leases_ms && table->counters.unknown > 0) ||
           (now_ms < table->inherited_long_ms && sessions_await(table, SCOPE_NAMES, affected));
}

/* affected: the directory in which lookups may get another result; 0: any. */
static bool recall_all(struct sessions *table, uint64_t dir, uint64_t affected,
                       const struct session *origin)
{
    bool waits = awaits_expiry(table, affected);
    for (struct session *session = table->lease_holders, *next;
         session != NULL && (dir == 0 || session->lease.has_lost_watch); session = next) {
        next = session->lease.next;
        waits |= session != origin && recall(table, session, session->watches, affected);
    }
    struct watch *watch = table->lease_holders != NULL ? watches_of(table, dir) : NULL;
    for (; watch != NULL; watch = watch->inode_next) {
        waits |= watch->session != origin && recall(table, watch->session, watch, affected);
    }
    return !waits;
}

bool sessions_recall_leases(struct sessions *table, uint64_t dir, const struct session *origin)
{
    return recall_all(table, dir, dir, origin);
}

bool sessions_recall_path_leases(struct sessions *table, uint64_t dir, const struct session *origin)
{
    return recall_all(table, dir, 0, origin);
}
