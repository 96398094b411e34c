/*
 * Read delegations. A mount keeps the handle of a file that it has closed, and uses it for the next
 * open while it has a short lease (name_leases.c). Layer 5.
 *
 * Invariant: another client gets no way to change a delegated file, and nothing changes who may
 * open it, until the holder's lease has ended. The holder learns of the recall before it gets the
 * next lease: of one file's by an invalidation, and of all by the epoch in the lease.
 */
#include <assert.h>
#include <stdlib.h>

#include "sessions_impl.h"

#define LIMIT_PART          8U /* of each limit on open files, so that idle handles displace few others */
#define DROPPED_WATCHES_MAX 4U /* a directory that more sessions use is not delegated */

static bool has_room(const struct sessions *table, const struct session *session)
{
    const struct sessions_limits *limits = &table->limits;
    return table->counters.open_files <= limits->open_files / LIMIT_PART &&
           session->owner->open_files <= limits->user_open_files / LIMIT_PART &&
           session->open_count <= limits->session_open_files / LIMIT_PART;
}

bool session_hold_delegations(struct sessions *table, struct session *session)
{
    struct session_delegations *held = &session->delegations;
    /* An unknown session may have any file open for writing. */
    if (session->state != SESSION_ACTIVE || sessions_in_grace(table)) {
        return false;
    }
    if (held->dirs == NULL) {
        if ((held->dirs = calloc(1, sizeof(*held->dirs))) == NULL) {
            return false;
        }
        DL_APPEND2(table->delegation_holders, session, delegations.prev, delegations.next);
    }
    return true;
}

static bool delegate(struct sessions *table, struct watch *watch)
{
    assert(watch->open_count > 0 && watch->session->state == SESSION_ACTIVE);
    if (table->clock_ms < watch->of->barred_ms ||
        !session_hold_delegations(table, watch->session)) {
        return false;
    }
    watch->is_delegated = true;
    return true;
}

bool session_delegate(struct sessions *table, struct session *session, uint64_t file)
{
    struct watch *watch = watch_find(table, session, file);
    return watch->of->write_count == 0 && has_room(table, session) && delegate(table, watch);
}

bool session_shares_file(const struct sessions *table, const struct session *session, uint64_t file)
{
    const struct watch *watch = watch_find(table, session, file);
    return watch != NULL && watch->of->write_count > 0 && watch->of->open_count > watch->open_count;
}

bool session_may_open_ahead(const struct sessions *table, const struct session *session,
                            uint64_t file)
{
    const struct watch *watch = watch_find(table, session, file);
    return watch != NULL && watch->open_count == 0 && watch->of->write_count == 0 &&
           table->clock_ms >= watch->of->barred_ms && has_room(table, session);
}

bool session_delegate_alone(struct sessions *table, struct session *session, uint64_t file)
{
    struct watch *watch = watch_find(table, session, file);
    return watch->of->open_count == watch->open_count && delegate(table, watch);
}

/* Each keeps what it has cached until it has the invalidation, or its lease has run out. */
static void drop_others(struct sessions *table, const struct watch *own)
{
    struct watched_inode *dir = own->of;
    dir->barred_ms = table->clock_ms + NAME_LEASE_BAR_MS;
    for (struct watch *watch = dir->watches, *next; watch != NULL; watch = next) {
        next = watch->inode_next;
        if (watch != own && watch->open_count == 0) {
            dir->barred_ms = max_u64(dir->barred_ms, watch->session->lease.until_ms);
            session_lose_watch(table, watch->session);
            invalidations_add(table, watch, NULL, 0, true);
            watch_drop(table, watch);
        }
    }
}

bool session_is_alone_in(struct sessions *table, struct session *session, uint64_t dir,
                         const struct auth_ids *ids)
{
    session_watch(table, session, dir, ids);
    const struct watch *own = watch_find(table, session, dir);
    if (own == NULL || sessions_in_grace(table) || table->clock_ms < own->of->barred_ms ||
        table->clock_ms < max_u64(table->ended_leases_ms, table->ended_long_ms)) {
        return false;
    }
    uint32_t others = 0;
    for (const struct watch *at = own->of->watches; at != NULL && others <= DROPPED_WATCHES_MAX;
         at = at->inode_next) {
        others += at != own;
    }
    if (others > 0 && others <= DROPPED_WATCHES_MAX) {
        drop_others(table, own);
    }
    return others == 0 && session_is_up_to_date(table, session);
}

void session_recall_write(struct sessions *table, struct session *session, uint64_t inode)
{
    struct watch *watch = watch_find(table, session, inode);
    /* Otherwise the end of the watch has recalled it. */
    if (watch != NULL) {
        watch->of->barred_ms = table->clock_ms + NAME_LEASE_BAR_MS;
        invalidations_add(table, watch, (const uint8_t *)"/w", 2, false);
    }
}

void session_delegate_below(struct session *session, uint64_t dir)
{
    if (dir != 0) {
        inode_filter_add(session->delegations.dirs, dir);
    } else {
        session->delegations.dirs->is_full = true;
    }
}

/* Those of ended and unknown sessions cannot be recalled. */
static bool awaits_expiry(const struct sessions *table)
{
    return table->clock_ms < table->ended_delegations_ms ||
           (table->clock_ms < table->inherited_leases_ms && table->counters.unknown > 0);
}

bool sessions_recall_delegations(struct sessions *table, uint64_t file,
                                 const struct session *origin)
{
    bool waits = awaits_expiry(table);
    for (struct watch *watch = watches_of(table, file); watch != NULL; watch = watch->inode_next) {
        if (watch->session == origin) {
            continue;
        }
        watch->of->barred_ms = table->clock_ms + NAME_LEASE_BAR_MS; /* more may follow */
        if (watch->is_delegated) {
            invalidations_add(table, watch, (const uint8_t *)"/", 1, false);
        } else if (!watch->is_recalled) {
            continue;
        }
        watch->is_delegated = false;
        watch->is_recalled = session_recall_short_lease(table, watch->session, watch);
        waits |= watch->is_recalled;
    }
    return !waits;
}

bool sessions_recall_delegations_below(struct sessions *table, uint64_t dir,
                                       const struct session *origin)
{
    bool waits = awaits_expiry(table);
    for (struct session *session = table->delegation_holders, *next; session != NULL;
         session = next) {
        next = session->delegations.next;
        if (session == origin || (dir != 0 && !inode_filter_has(session->delegations.dirs, dir))) {
            continue;
        }
        session->delegations.recalls++;
        if (session_recall_short_lease(table, session, session->watches)) {
            waits = true;
        } else {
            session_forget_delegations(table, session);
        }
    }
    return !waits;
}
