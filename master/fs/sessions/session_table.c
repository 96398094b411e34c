/* The sessions, their states and their clock. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "sessions_impl.h"

enum gfs_err sessions_new(uint64_t seed, const struct sessions_limits *limits,
                          struct sessions **ret_table)
{
    struct sessions *table = calloc(1, sizeof(*table));
    if (table == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    table->seed = seed;
    table->limits = *limits;
    watches_init(table);
    open_files_init(table);
    *ret_table = table;
    return GFS_OK;
}

static void free_session(struct sessions *table, struct session *session)
{
    struct session_owner *owner = session->owner;
    if (--owner->sessions == 0) {
        assert(table->owners != NULL);
        HASH_DEL(table->owners, owner);
        free(owner);
    }
    invalidations_release(table, session);
    free(session);
}

void sessions_free(struct sessions *table)
{
    if (table == NULL) {
        return;
    }
    for (uint32_t i = 0; i < table->counters.sessions; i++) {
        session_forget_delegations(table, table->by_id[i]);
        free_session(table, table->by_id[i]);
    }
    open_files_release(table);
    watches_release(table);
    free((void *)table->by_id);
    free(table);
}

void sessions_set_limits(struct sessions *table, const struct sessions_limits *limits)
{
    table->limits = *limits;
}

void sessions_measure(const struct sessions *table, struct limit_use inout_uses[LIMIT_COUNT])
{
    const struct sessions_limits *limits = &table->limits;
    uint32_t user_sessions = 0, user_files = 0, session_files = 0;
    for (const struct session_owner *owner = table->owners; owner != NULL; owner = owner->hh.next) {
        if (owner->id != 0) {
            user_sessions = max_u64(user_sessions, owner->sessions);
            user_files = max_u64(user_files, owner->open_files);
        }
    }
    for (uint32_t i = 0; i < table->counters.sessions; i++) {
        session_files = max_u64(session_files, table->by_id[i]->open_count);
    }
    inout_uses[LIMIT_SESSIONS] = (struct limit_use){table->counters.sessions, limits->sessions};
    inout_uses[LIMIT_USER_SESSIONS] = (struct limit_use){user_sessions, limits->user_sessions};
    inout_uses[LIMIT_OPEN_FILES] =
        (struct limit_use){table->counters.open_files, limits->open_files};
    inout_uses[LIMIT_USER_OPEN_FILES] = (struct limit_use){user_files, limits->user_open_files};
    inout_uses[LIMIT_SESSION_OPEN_FILES] =
        (struct limit_use){session_files, limits->session_open_files};
}

const struct sessions_counters *sessions_counters(const struct sessions *table)
{
    return &table->counters;
}

/* ---- time ---------------------------------------------------------------------------------- */

void sessions_advance(struct sessions *table, uint64_t now_ms)
{
    uint64_t passed_ms = table->advanced_ms != 0 ? now_ms - table->advanced_ms : 0;
    table->clock_ms += passed_ms < SESSIONS_PAUSE_MAX_MS ? passed_ms : SESSIONS_PAUSE_MAX_MS;
    table->advanced_ms = now_ms;
}

void sessions_pause(struct sessions *table, uint64_t now_ms)
{
    table->advanced_ms = now_ms;
}

void session_renew(const struct sessions *table, struct session *session)
{
    if (session->state == SESSION_ACTIVE || table->clock_ms <= session->record.timeout_ms) {
        session->heard_ms = table->clock_ms;
        session->earlier_silence_ms = 0;
    }
}

uint64_t session_silent_ms(const struct sessions *table, const struct session *session)
{
    return table->clock_ms - session->heard_ms + session->earlier_silence_ms;
}

bool session_is_overdue(const struct sessions *table, const struct session *session)
{
    return session->state < SESSION_ENDING &&
           session_silent_ms(table, session) > session->record.timeout_ms;
}

/* ---- finding ------------------------------------------------------------------------------- */

/* The number of sessions whose id is at most this one. */
static uint32_t count_up_to(const struct sessions *table, uint64_t id)
{
    uint32_t low = 0;
    uint32_t high = table->counters.sessions;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (table->by_id[middle]->record.id <= id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct session *sessions_find(const struct sessions *table, uint64_t id)
{
    uint32_t count = count_up_to(table, id);
    return count > 0 && table->by_id[count - 1]->record.id == id ? table->by_id[count - 1] : NULL;
}

struct session *sessions_after(const struct sessions *table, uint64_t after)
{
    uint32_t count = count_up_to(table, after);
    return count < table->counters.sessions ? table->by_id[count] : NULL;
}

struct session *sessions_at(const struct sessions *table, uint32_t i)
{
    assert(i < table->counters.sessions);
    return table->by_id[i];
}

bool sessions_in_grace(const struct sessions *table)
{
    return table->counters.unknown > 0;
}

/* ---- life of a session --------------------------------------------------------------------- */

/* Many machines may share a gateway's credential, as the nodes of Kubernetes do, so each address
 * has its own totals. The role shows only in `owner`, which hashes it with the name. */
static uint64_t owner_id(const struct session_record *record)
{
    uint64_t gateway = index_hash_bytes(AUTH_ROLE_GATEWAY, record->user, strlen(record->user)) | 1;
    const char *port = strrchr(record->addr, ':');
    if (record->owner != gateway || port == NULL) {
        return record->owner;
    }
    return index_hash_bytes(gateway, record->addr, (size_t)(port - record->addr)) | 1;
}

static struct session_owner *find_owner(const struct sessions *table, uint64_t id)
{
    struct session_owner *owner = NULL;
    HASH_FIND(hh, table->owners, &id, sizeof(id), owner);
    return owner;
}

static struct session *add(struct sessions *table, const struct session_record *record)
{
    assert(record->id != 0 && sessions_find(table, record->id) == NULL);
    if (!ARRAY_RESERVE(table->by_id, table->cap, table->counters.sessions + 1)) {
        return NULL;
    }
    struct session *session = calloc(1, sizeof(*session));
    if (session == NULL) {
        return NULL;
    }
    struct session_owner *owner = find_owner(table, owner_id(record));
    if (owner == NULL) {
        owner = calloc(1, sizeof(*owner));
        if (owner == NULL) {
            free(session);
            return NULL;
        }
        owner->id = owner_id(record);
        HASH_ADD(hh, table->owners, id, sizeof(owner->id), owner);
    }
    owner->sessions++;
    session->owner = owner;
    session->record = *record;
    session->heard_ms = table->clock_ms;
    uint32_t at = count_up_to(table, record->id);
    memmove((void *)&table->by_id[at + 1], (void *)&table->by_id[at],
            (table->counters.sessions - at) * sizeof(struct session *));
    table->by_id[at] = session;
    table->counters.sessions++;
    return session;
}

enum gfs_err sessions_open(struct sessions *table, const struct session_record *record,
                           bool *ret_of_user, struct session **ret_session)
{
    const struct session_owner *owner = find_owner(table, owner_id(record));
    *ret_of_user =
        record->owner != 0 && owner != NULL && owner->sessions >= table->limits.user_sessions;
    if (*ret_of_user || table->counters.sessions >= table->limits.sessions) {
        return GFS_ERR_BUSY;
    }
    struct session *session = add(table, record);
    if (session == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    session->state = SESSION_ACTIVE;
    *ret_session = session;
    return GFS_OK;
}

enum gfs_err sessions_inherit(struct sessions *table, const struct session_record *record,
                              struct session **ret_session)
{
    struct session *session = add(table, record);
    if (session == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    session->state = record->ended ? SESSION_ENDING : SESSION_RECLAIMING;
    session_set_unknown(table, session, true);
    table->inherited_leases_ms = table->clock_ms + SESSION_NAME_LEASE_MS;
    table->inherited_long_ms =
        max_u64(table->inherited_long_ms, table->clock_ms + session_longest_lease_ms(session));
    *ret_session = session;
    return GFS_OK;
}

void session_reclaimed(struct sessions *table, struct session *session)
{
    assert(session->state == SESSION_RECLAIMING && session->unknown);
    assert(table->counters.unknown > 0);
    session->state = SESSION_ACTIVE;
    session_set_unknown(table, session, false);
    session_renew(table, session);
    invalidations_add_all(table, session);
}

void session_end(struct sessions *table, struct session *session, enum session_state state)
{
    assert(state >= SESSION_ENDING && state > session->state);
    session->state = state;
    session->record.ended = true;
    session_orphan_lease(table, session);
    invalidations_release(table, session);
}

bool sessions_remove(struct sessions *table, struct session *session, uint32_t max)
{
    assert(session->state == SESSION_RELEASING && session->open_count == 0);
    for (uint32_t i = 0; i < max && session->watches != NULL; i++) {
        watch_drop(table, session->watches);
    }
    if (session->watches != NULL) {
        return false;
    }
    assert(session->watch_count == 0);
    uint32_t after = count_up_to(table, session->record.id);
    assert(after > 0 && table->by_id[after - 1] == session);
    memmove((void *)&table->by_id[after - 1], (void *)&table->by_id[after],
            (table->counters.sessions - after) * sizeof(struct session *));
    table->counters.sessions--;
    session_set_unknown(table, session, false);
    if (table->most_watches == session) {
        table->most_watches = NULL;
    }
    free_session(table, session);
    return true;
}
