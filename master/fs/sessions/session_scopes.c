/*
 * Journals the scopes of sessions. Layer 6.
 *
 * Invariant: what a client holds is within the durable scope of its session, and within every later
 * one in the journal. An older master would not keep that up, so scopes change only in format 4.
 */
#include <assert.h>

#include "sessions_impl.h"
#include "sessions_shell.h"

/* False: nothing has changed. */
static bool set_scope(struct service *service, struct session *session, enum session_scope scope,
                      const struct inode_filter *filter)
{
    struct changes changes;
    assert(session->state == SESSION_ACTIVE);
    changes_init(&changes);
    if (!ns_format_allows(service_ns(service), RECORD_FORMAT_4) || service_is_outdated(service) ||
        journal_full(service_journal(service)) ||
        changes_reserve(&changes, SESSION_RECORD_MAX_BYTES) != GFS_OK) {
        return false;
    }
    session->record.scopes[scope] = *filter;
    session_record_put(&session->record, &changes);
    service_save_as(service, &changes, SAVE_ASIDE, NULL);
    changes_release(&changes);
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

void session_narrow_scopes(struct service *service, struct session *session)
{
    uint64_t now_ms = service_sessions(service)->clock_ms;
    if (session->state != SESSION_ACTIVE) {
        return;
    }
    if (now_ms > shell_of(session)->long_lease_ms + session->record.timeout_ms &&
        !inode_filter_is_empty(&session->record.scopes[SCOPE_NAMES])) {
        set_scope(service, session, SCOPE_NAMES, &(struct inode_filter){0});
    }
}
