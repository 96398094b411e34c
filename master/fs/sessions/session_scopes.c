/*
 * Journals the scopes of sessions. Layer 6.
 *
 * Invariant: what a client holds is within the durable scope of its session, and within every later
 * one in the journal. An older master would not keep that up, so scopes change only in format 4.
 */
#include <assert.h>

#include "sessions_impl.h"
#include "sessions_shell.h"

#define REVIEWS_IN_A_TIMEOUT 10U
#define RECENT_LOCKS_MAX     16U /* files between two reviews; with more, the scope covers all */

/* False: nothing has changed. */
static bool set_scope(struct service *service, struct session *session, enum session_scope scope,
                      const struct inode_filter *filter)
{
    assert(session->state == SESSION_ACTIVE);
    struct session_record record = session->record;
    record.scopes[scope] = *filter;
    if (!ns_format_allows(service_ns(service), RECORD_FORMAT_4) ||
        !session_save(service, session, &record)) {
        return false;
    }
    shell_of(session)->scope_sequence[scope] = journal_appended(service_journal(service));
    return true;
}

static bool is_durable(const struct service *service, const struct session *session,
                       enum session_scope scope)
{
    return shell_of(session)->scope_sequence[scope] <= journal_durable(service_journal(service));
}

bool session_cover_dirs(struct service *service, struct session *session,
                        const struct inode_filter *dirs)
{
    struct inode_filter wider = session->record.scopes[SCOPE_NAMES];
    shell_of(session)->long_lease_ms = service_sessions(service)->clock_ms;
    if (inode_filter_merge(&wider, dirs) && !set_scope(service, session, SCOPE_NAMES, &wider)) {
        return false;
    }
    return is_durable(service, session, SCOPE_NAMES);
}

/* Locks on directories conflict with those above and below, so the root stands for all. */
static uint64_t lock_key(const struct service *service, uint64_t id)
{
    struct inode *inode = NULL;
    bool is_file = ns_inode(service_ns(service), id, &inode) == GFS_OK &&
                   ns_file_format(inode) != NS_FORMAT_DIR;
    return is_file ? id : NS_ROOT_INODE;
}

bool service_awaits_locks(const struct service *service, uint64_t inode)
{
    const struct sessions *table = service_sessions(service);
    return sessions_in_grace(table) &&
           (sessions_await(table, SCOPE_LOCKS, inode) ||
            sessions_await(table, SCOPE_LOCKS, lock_key(service, inode)));
}

void session_keep_lock(struct service *service, struct session *session, uint64_t inode)
{
    watch_set_locked(watch_find(service_sessions(service), session, inode));
}

enum gfs_err session_cover_lock(struct service *service, struct session *session, uint64_t inode)
{
    struct inode_filter *recent = &shell_of(session)->recent_locks;
    struct inode_filter wider = session->record.scopes[SCOPE_LOCKS];
    uint64_t key = lock_key(service, inode);
    session_keep_lock(service, session, inode);
    inode_filter_add(recent, key);
    if (inode_filter_add(&wider, key)) {
        wider.is_full |= recent->count > RECENT_LOCKS_MAX;
        if (!set_scope(service, session, SCOPE_LOCKS, &wider)) {
            return GFS_ERR_BUSY;
        }
    }
    return is_durable(service, session, SCOPE_LOCKS) ? GFS_OK : GFS_ERR_WOULD_BLOCK;
}

static void narrow_locks(struct service *service, struct session *session)
{
    struct inode_filter needed = shell_of(session)->recent_locks;
    shell_of(session)->recent_locks = (struct inode_filter){0};
    if (needed.count > RECENT_LOCKS_MAX) {
        return;
    }
    size_t count = 0;
    for (const struct watch *watch = session->locked; watch != NULL; watch = watch->next) {
        if (++count > INODE_FILTER_MAX) {
            return;
        }
        inode_filter_add(&needed, lock_key(service, watch->of->inode));
    }
    const struct inode_filter *scope = &session->record.scopes[SCOPE_LOCKS];
    if (!needed.is_full && (scope->is_full || needed.count < scope->count)) {
        set_scope(service, session, SCOPE_LOCKS, &needed);
    }
}

void session_narrow_scopes(struct service *service, struct session *session)
{
    uint64_t now_ms = service_sessions(service)->clock_ms;
    if (session->state != SESSION_ACTIVE) {
        return;
    }
    /* With few sessions a dead one is rare, and locks should work without the journal. */
    if (session_pace_ms(service) > 0 &&
        now_ms >
            shell_of(session)->narrowed_ms + session->record.timeout_ms / REVIEWS_IN_A_TIMEOUT &&
        !inode_filter_is_empty(&session->record.scopes[SCOPE_LOCKS])) {
        shell_of(session)->narrowed_ms = now_ms;
        narrow_locks(service, session);
    }
    if (now_ms > shell_of(session)->long_lease_ms + session->record.timeout_ms &&
        !inode_filter_is_empty(&session->record.scopes[SCOPE_NAMES])) {
        set_scope(service, session, SCOPE_NAMES, &(struct inode_filter){0});
    }
}
