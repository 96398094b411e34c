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

#define LIMIT_PART 8U /* of each limit on open files, so that idle handles displace few others */

static bool has_room(const struct sessions *table, const struct session *session)
{
    const struct sessions_limits *limits = &table->limits;
    return table->counters.open_files <= limits->open_files / LIMIT_PART &&
           session->owner->open_files <= limits->user_open_files / LIMIT_PART &&
           session->open_count <= limits->session_open_files / LIMIT_PART;
}

bool session_delegate(struct sessions *table, struct session *session, uint64_t file)
{
    struct watch *watch = watch_find(table, session, file);
    struct session_delegations *held = &session->delegations;
    assert(watch != NULL && watch->open_count > 0 && session->state == SESSION_ACTIVE);
    /* An unknown session may have the file open for writing. */
    if (watch->of->write_count > 0 || sessions_in_grace(table) ||
        table->clock_ms < watch->of->barred_ms || !has_room(table, session)) {
        return false;
    }
    if (held->dirs == NULL) {
        if ((held->dirs = calloc(1, sizeof(*held->dirs))) == NULL) {
            return false;
        }
        DL_APPEND2(table->delegation_holders, session, delegations.prev, delegations.next);
    }
    watch->is_delegated = true;
    return true;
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
