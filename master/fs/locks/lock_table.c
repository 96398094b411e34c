#include "lock_table.h"

#include <assert.h>
#include <stdlib.h>
#include <uthash.h>
#include <utlist.h>

#include "common/base/base.h"

/* Unlocking the middle of a range adds one. It has this much room beyond the limits, because the
 * client has already changed its own table. */
#define SPLIT_FACTOR 2U
/* Ranges and waiters that one search for a deadlock examines. A cycle beyond that is missed. */
#define DEADLOCK_STEPS_MAX 1000000

struct key {
    uint64_t session;
    uint64_t number;
};

/* Exists while it has locks or waiters. */
struct file {
    uint64_t inode;
    struct lock_set held;
    struct waiter *waiters; /* in order of arrival */
    uint32_t waiter_count;
    uint32_t slot;
    struct file *prev, *next; /* in `closing`; otherwise NULL */
    UT_hash_handle hh;
};

/* Exists while it has a struct history. */
struct session {
    uint64_t id;
    uint32_t history_count;
    uint32_t range_count;
    uint32_t waiter_count;
    struct waiter *waiters;
    UT_hash_handle hh;
};

/* The last numbered request of a session on a file, kept until it closes the file. */
struct history {
    struct key key; /* session and inode */
    struct session *session;
    uint64_t sequence;
    enum gfs_err result;
    UT_hash_handle hh;
};

struct waiter {
    struct key key; /* session and ticket */
    struct lock_range range;
    struct file *file;
    struct session *session;
    void *watcher;
    uint64_t reserved_until_ms; /* 0: queued */
    uint64_t search;            /* the last search for a deadlock that reached it */
    struct waiter *search_next;
    struct waiter *prev, *next; /* of the file */
    struct waiter *session_prev, *session_next;
    struct waiter *reserved_prev, *reserved_next;
    UT_hash_handle hh;
};

/* Gives each file a position that a listing can resume from. */
struct slot {
    struct file *file;
    uint32_t next_free; /* + 1; 0: none */
};

struct lock_table {
    lock_wake_fn *wake;
    struct file *files, *closing; /* the latter: see lock_table_next_closing */
    struct session *sessions;
    struct history *histories;
    struct waiter *waiters;
    struct waiter *reserved; /* in order of expiry */
    struct slot *slots;
    size_t slot_capacity;
    uint32_t slot_count, first_free;
    uint32_t range_count;
    uint64_t searches;
};

/* ---- files and sessions -------------------------------------------------------------------- */

static struct file *find_file(const struct lock_table *table, uint64_t inode)
{
    struct file *file;
    HASH_FIND(hh, table->files, &inode, sizeof(inode), file);
    return file;
}

static bool reserve_slot(struct lock_table *table)
{
    if (table->first_free != 0) {
        return true;
    }
    if (!ARRAY_RESERVE(table->slots, table->slot_capacity, table->slot_count + 1)) {
        return false;
    }
    table->slots[table->slot_count++] = (struct slot){0};
    table->first_free = table->slot_count;
    return true;
}

static struct file *find_or_add_file(struct lock_table *table, uint64_t inode)
{
    struct file *file = find_file(table, inode);
    if (file == NULL && reserve_slot(table) && (file = calloc(1, sizeof(*file))) != NULL) {
        file->inode = inode;
        file->slot = table->first_free - 1;
        table->first_free = table->slots[file->slot].next_free;
        table->slots[file->slot].file = file;
        HASH_ADD(hh, table->files, inode, sizeof(file->inode), file);
    }
    return file;
}

static void drop_if_unused(struct lock_table *table, struct file *file)
{
    if (file != NULL && file->held.count == 0 && file->waiters == NULL) {
        table->slots[file->slot] = (struct slot){.next_free = table->first_free};
        table->first_free = file->slot + 1;
        if (file->prev != NULL) {
            assert(file->next != NULL || file->prev == file || file != table->closing);
            DL_DELETE(table->closing, file);
        }
        HASH_DEL(table->files, file);
        free(file);
    }
}

static struct session *find_session(const struct lock_table *table, uint64_t id)
{
    struct session *session;
    HASH_FIND(hh, table->sessions, &id, sizeof(id), session);
    return session;
}

static struct history *find_history(const struct lock_table *table, struct key key)
{
    struct history *history;
    HASH_FIND(hh, table->histories, &key, sizeof(key), history);
    return history;
}

static struct history *find_or_add_history(struct lock_table *table, struct key key)
{
    struct history *history = find_history(table, key);
    if (history != NULL || (history = calloc(1, sizeof(*history))) == NULL) {
        return history;
    }
    struct session *session = find_session(table, key.session);
    if (session == NULL) {
        session = calloc(1, sizeof(*session));
        if (session == NULL) {
            free(history);
            return NULL;
        }
        session->id = key.session;
        HASH_ADD(hh, table->sessions, id, sizeof(session->id), session);
    }
    session->history_count++;
    history->key = key;
    history->session = session;
    HASH_ADD(hh, table->histories, key, sizeof(key), history);
    return history;
}

/* ---- held ranges --------------------------------------------------------------------------- */

static uint32_t room(uint32_t count, uint32_t max)
{
    return count < max ? max - count : 0;
}

/* The most ranges that the file may have after a request of this session. */
static uint32_t max_count(const struct lock_table *table, const struct session *session,
                          const struct file *file, uint32_t factor)
{
    uint32_t more = min_u64(room(table->range_count, factor * LOCK_TABLE_MAX),
                            room(session->range_count, factor * LOCK_SESSION_MAX));
    return min_u64(file->held.count + more, factor * LOCK_SET_MAX);
}

static void recount(struct lock_table *table, struct session *session, uint32_t before,
                    uint32_t after)
{
    assert(session->range_count + after >= before && table->range_count >= session->range_count);
    session->range_count = session->range_count + after - before;
    table->range_count = table->range_count + after - before;
}

static enum gfs_err hold(struct lock_table *table, struct session *session, uint64_t inode,
                         const struct lock_range *range, uint32_t factor)
{
    struct file *file = find_or_add_file(table, inode);
    if (file == NULL) {
        return GFS_ERR_NO_LOCKS;
    }
    uint32_t before = file->held.count;
    enum gfs_err err = lock_set_raise(&file->held, range, max_count(table, session, file, factor));
    recount(table, session, before, file->held.count);
    if (file->prev == NULL && lock_owner_is_close(&range->owner)) {
        DL_APPEND(table->closing, file);
    }
    drop_if_unused(table, file);
    return err == GFS_OK ? GFS_OK : GFS_ERR_NO_LOCKS;
}

/* A held or reserved range that conflicts, or NULL. `file` may be NULL. */
static const struct lock_range *find_conflict(const struct file *file,
                                              const struct lock_range *range)
{
    if (file == NULL) {
        return NULL;
    }
    const struct lock_range *held = lock_set_conflict(&file->held, range, NULL);
    for (const struct waiter *waiter = file->waiters; held == NULL && waiter != NULL;
         waiter = waiter->next) {
        if (waiter->reserved_until_ms != 0 && lock_ranges_conflict(&waiter->range, range)) {
            held = &waiter->range;
        }
    }
    return held;
}

/* ---- waiters ------------------------------------------------------------------------------- */

static struct waiter *find_waiter(const struct lock_table *table, struct key key)
{
    struct waiter *waiter;
    HASH_FIND(hh, table->waiters, &key, sizeof(key), waiter);
    return waiter;
}

static void set_watcher(const struct lock_table *table, struct waiter *waiter, void *watcher)
{
    void *previous = waiter->watcher;
    waiter->watcher = watcher;
    if (previous != NULL) {
        table->wake(previous);
    }
}

static enum gfs_err add_waiter(struct lock_table *table, struct session *session, struct file *file,
                               const struct lock_request *request)
{
    bool is_full = HASH_COUNT(table->waiters) >= LOCK_WAITERS_MAX ||
                   session->waiter_count >= LOCK_SESSION_WAITERS_MAX ||
                   file->waiter_count >= LOCK_FILE_WAITERS_MAX;
    struct waiter *waiter = is_full ? NULL : calloc(1, sizeof(*waiter));
    if (waiter == NULL) {
        return GFS_ERR_NO_LOCKS;
    }
    waiter->key = (struct key){session->id, request->ticket};
    waiter->range = request->range;
    waiter->file = file;
    waiter->session = session;
    HASH_ADD(hh, table->waiters, key, sizeof(waiter->key), waiter);
    DL_APPEND(file->waiters, waiter);
    DL_APPEND2(session->waiters, waiter, session_prev, session_next);
    file->waiter_count++;
    session->waiter_count++;
    return GFS_OK;
}

static void free_waiter(struct lock_table *table, struct waiter *take_waiter)
{
    set_watcher(table, take_waiter, NULL);
    if (take_waiter->reserved_until_ms != 0) {
        DL_DELETE2(table->reserved, take_waiter, reserved_prev, reserved_next);
    }
    DL_DELETE(take_waiter->file->waiters, take_waiter);
    DL_DELETE2(take_waiter->session->waiters, take_waiter, session_prev, session_next);
    take_waiter->file->waiter_count--;
    take_waiter->session->waiter_count--;
    HASH_DEL(table->waiters, take_waiter);
    free(take_waiter);
}

/* Gives the waiters their turn after `freed` (NULL: any range) was given up. May free the file. */
static void pass_on(struct lock_table *table, struct file *file, const struct lock_range *freed,
                    uint64_t now_ms)
{
    struct waiter *waiter;
    DL_FOREACH (file->waiters, waiter) {
        if (waiter->reserved_until_ms == 0 &&
            (freed == NULL || lock_ranges_overlap(&waiter->range, freed)) &&
            find_conflict(file, &waiter->range) == NULL) {
            waiter->reserved_until_ms = now_ms + LOCK_RESERVE_MS;
            DL_APPEND2(table->reserved, waiter, reserved_prev, reserved_next);
            set_watcher(table, waiter, NULL);
        }
    }
    drop_if_unused(table, file);
}

static void remove_waiter(struct lock_table *table, struct waiter *take_waiter, uint64_t now_ms)
{
    struct file *file = take_waiter->file;
    struct lock_range range = take_waiter->range;
    free_waiter(table, take_waiter);
    pass_on(table, file, &range, now_ms);
}

/* ---- deadlocks ----------------------------------------------------------------------------- */

struct search {
    struct waiter *todo;
    int64_t steps_left;
};

static void push_waiters_of(const struct lock_table *table, const struct lock_owner *owner,
                            struct search *search)
{
    const struct session *session = find_session(table, owner->session);
    assert(session != NULL);
    search->steps_left -= session->waiter_count;
    struct waiter *waiter;
    DL_FOREACH2(session->waiters, waiter, session_next)
    {
        if (waiter->search != table->searches && waiter->reserved_until_ms == 0 &&
            lock_owners_equal(&waiter->range.owner, owner)) {
            waiter->search = table->searches;
            LL_PREPEND2(search->todo, waiter, search_next);
        }
    }
}

/* True if a holder of the range waits, directly or through others, for the range's owner. */
static bool would_deadlock(struct lock_table *table, const struct file *file,
                           const struct lock_range *range)
{
    const struct lock_owner *asker = &range->owner;
    struct search search = {.steps_left = DEADLOCK_STEPS_MAX};
    table->searches++;
    for (;;) {
        search.steps_left -= file->held.count;
        const struct lock_range *held = NULL;
        while (search.steps_left > 0 &&
               (held = lock_set_conflict(&file->held, range, held)) != NULL) {
            if (lock_owners_equal(&held->owner, asker)) {
                return true;
            }
            push_waiters_of(table, &held->owner, &search);
        }
        if (search.todo == NULL || search.steps_left <= 0) {
            return false;
        }
        file = search.todo->file;
        range = &search.todo->range;
        search.todo = search.todo->search_next;
    }
}

/* ---- requests ------------------------------------------------------------------------------ */

/* The history if the request is new. Otherwise NULL, and its result. */
static struct history *admit(struct lock_table *table, const struct lock_request *request,
                             enum gfs_err *ret_result)
{
    assert(request->sequence != 0);
    struct history *history =
        find_or_add_history(table, (struct key){request->range.owner.session, request->inode});
    if (history == NULL) {
        *ret_result = GFS_ERR_NO_LOCKS;
        return NULL;
    }
    if (request->sequence <= history->sequence) {
        *ret_result = request->sequence == history->sequence ? history->result : GFS_ERR_INVAL;
        return NULL;
    }
    history->sequence = request->sequence;
    history->result = GFS_OK;
    return history;
}

enum gfs_err lock_table_test(const struct lock_table *table, const struct lock_request *request,
                             struct lock_range *ret_conflict)
{
    if (request->in_grace) {
        return GFS_ERR_STARTING;
    }
    const struct lock_range *conflict =
        find_conflict(find_file(table, request->inode), &request->range);
    if (conflict == NULL) {
        return GFS_OK;
    }
    *ret_conflict = *conflict;
    return GFS_ERR_WOULD_BLOCK;
}

static bool is_for(const struct waiter *waiter, const struct lock_request *request)
{
    const struct lock_range *a = &waiter->range;
    const struct lock_range *b = &request->range;
    return waiter->file->inode == request->inode && lock_owners_equal(&a->owner, &b->owner) &&
           a->start == b->start && a->end == b->end && a->mode == b->mode;
}

static enum gfs_err acquire(struct lock_table *table, struct session *session,
                            const struct lock_request *request, uint64_t now_ms,
                            struct lock_range *ret_conflict)
{
    struct waiter *waiter = find_waiter(table, (struct key){session->id, request->ticket});
    if (waiter != NULL && !is_for(waiter, request)) {
        return GFS_ERR_INVAL;
    }
    assert(!request->is_blocked || request->ticket == 0);
    enum gfs_err err =
        request->is_blocked ? GFS_ERR_WOULD_BLOCK : lock_table_test(table, request, ret_conflict);
    if (err == GFS_OK) {
        err = hold(table, session, request->inode, &request->range, 1);
    } else if (err == GFS_ERR_WOULD_BLOCK && request->ticket != 0) {
        struct file *file = find_file(table, request->inode);
        assert(waiter == NULL || waiter->reserved_until_ms == 0);
        if (!request->range.owner.flock && would_deadlock(table, file, &request->range)) {
            err = GFS_ERR_DEADLOCK;
        } else if (waiter == NULL && add_waiter(table, session, file, request) != GFS_OK) {
            err = GFS_ERR_NO_LOCKS;
        }
    }
    if (waiter != NULL && err != GFS_ERR_WOULD_BLOCK) {
        remove_waiter(table, waiter, now_ms);
    }
    return err;
}

enum gfs_err lock_table_acquire(struct lock_table *table, const struct lock_request *request,
                                uint64_t now_ms, struct lock_range *ret_conflict)
{
    enum gfs_err result = GFS_OK;
    struct history *history = admit(table, request, &result);
    if (history != NULL) {
        result = history->result = acquire(table, history->session, request, now_ms, ret_conflict);
    }
    return result;
}

enum gfs_err lock_table_release(struct lock_table *table, const struct lock_request *request,
                                uint64_t now_ms)
{
    enum gfs_err result = GFS_OK;
    struct history *history = admit(table, request, &result);
    struct file *file = find_file(table, request->inode);
    if (history == NULL || file == NULL) {
        return result;
    }
    uint32_t before = file->held.count;
    if (lock_set_lower(&file->held, &request->range,
                       max_count(table, history->session, file, SPLIT_FACTOR)) != GFS_OK) {
        history->result = GFS_ERR_NO_LOCKS;
    }
    recount(table, history->session, before, file->held.count);
    pass_on(table, file, &request->range, now_ms);
    return history->result;
}

enum gfs_err lock_table_cancel(struct lock_table *table, const struct lock_request *request,
                               uint64_t now_ms)
{
    enum gfs_err result = GFS_OK;
    struct waiter *waiter =
        find_waiter(table, (struct key){request->range.owner.session, request->ticket});
    if (admit(table, request, &result) != NULL && waiter != NULL) {
        remove_waiter(table, waiter, now_ms);
    }
    return result;
}

enum gfs_err lock_table_reclaim(struct lock_table *table, uint64_t inode,
                                const struct lock_range *range)
{
    if (find_conflict(find_file(table, inode), range) != NULL) {
        return GFS_ERR_WOULD_BLOCK;
    }
    struct history *history = find_or_add_history(table, (struct key){range->owner.session, inode});
    return history != NULL ? hold(table, history->session, inode, range, SPLIT_FACTOR)
                           : GFS_ERR_NO_LOCKS;
}

void lock_table_close(struct lock_table *table, uint64_t session, uint64_t inode, uint64_t now_ms)
{
    struct history *history = find_history(table, (struct key){session, inode});
    if (history == NULL) {
        return;
    }
    struct session *closer = history->session;
    struct file *file = find_file(table, inode);
    if (file != NULL) {
        struct waiter *waiter, *next;
        DL_FOREACH_SAFE (file->waiters, waiter, next) {
            if (waiter->session == closer) {
                free_waiter(table, waiter);
            }
        }
        uint32_t before = file->held.count;
        lock_set_remove_session(&file->held, session);
        recount(table, closer, before, file->held.count);
        pass_on(table, file, NULL, now_ms);
    }
    HASH_DEL(table->histories, history);
    free(history);
    if (--closer->history_count == 0) {
        assert(closer->range_count == 0 && closer->waiters == NULL);
        HASH_DEL(table->sessions, closer);
        free(closer);
    }
}

void lock_table_tick(struct lock_table *table, uint64_t now_ms)
{
    struct waiter *waiter, *next;
    DL_FOREACH_SAFE2(table->reserved, waiter, next, reserved_next)
    {
        if (waiter->reserved_until_ms > now_ms) {
            break;
        }
        assert(waiter->reserved_until_ms != 0);
        remove_waiter(table, waiter, now_ms);
    }
}

bool lock_table_watch(struct lock_table *table, uint64_t session, uint64_t ticket, void *watcher)
{
    struct waiter *waiter = find_waiter(table, (struct key){session, ticket});
    if (waiter == NULL || waiter->reserved_until_ms != 0) {
        return false;
    }
    set_watcher(table, waiter, watcher);
    return true;
}

/* ---- the table ----------------------------------------------------------------------------- */

struct lock_table *lock_table_new(lock_wake_fn *wake)
{
    struct lock_table *table = calloc(1, sizeof(*table));
    if (table != NULL) {
        table->wake = wake;
    }
    return table;
}

void lock_table_free(struct lock_table *table)
{
    if (table == NULL) {
        return;
    }
    while (table->histories != NULL) {
        lock_table_close(table, table->histories->key.session, table->histories->key.number, 0);
    }
    assert(table->files == NULL && table->range_count == 0);
    free(table->slots);
    free(table);
}

uint32_t lock_table_total(const struct lock_table *table)
{
    return table->range_count;
}

uint32_t lock_table_count(const struct lock_table *table, uint64_t session)
{
    const struct session *found = find_session(table, session);
    return found != NULL ? found->range_count : 0;
}

bool lock_table_next(const struct lock_table *table, struct lock_position *inout_position,
                     struct lock_entry *ret_entry)
{
    for (; inout_position->file < table->slot_count; inout_position->file++) {
        const struct file *file = table->slots[inout_position->file].file;
        if (file == NULL || inout_position->index >= file->held.count + file->waiter_count) {
            inout_position->index = 0;
            continue;
        }
        uint32_t index = inout_position->index++;
        if (index < file->held.count) {
            *ret_entry = (struct lock_entry){file->inode, file->held.ranges[index], false};
            return true;
        }
        const struct waiter *waiter = file->waiters;
        for (; index > file->held.count; index--) {
            waiter = waiter->next;
        }
        *ret_entry = (struct lock_entry){file->inode, waiter->range, true};
        return true;
    }
    return false;
}

uint64_t lock_table_next_closing(const struct lock_table *table, uint64_t inode)
{
    const struct file *file = inode == 0 ? table->closing : find_file(table, inode)->next;
    return file != NULL ? file->inode : 0;
}
