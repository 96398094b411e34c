/*
 * Which sessions were shown which inodes, and the changes that they are yet to be told of.
 *
 * Invariant: a watch of an active session ends only together with an invalidation of all that the
 * session may have cached of the inode.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "sessions_impl.h"

#define SAMPLE_SESSIONS 16U

static uint64_t hash_inode(const struct sessions *table, uint64_t inode)
{
    return index_mix(table->seed ^ inode);
}

static uint64_t hash_inode_item(const void *table, const void *item)
{
    return hash_inode(table, ((const struct watched_inode *)item)->inode);
}

static uint64_t hash_watch_item(const void *table, const void *item)
{
    const struct watch *watch = item;
    return session_hash(table, watch->session, watch->of->inode);
}

void watches_init(struct sessions *table)
{
    slab_init(&table->watches, sizeof(struct watch));
    slab_init(&table->inodes, sizeof(struct watched_inode));
    index_init(&table->watch_index, &table->watches, offsetof(struct watch, index_next),
               hash_watch_item, table);
    index_init(&table->inode_index, &table->inodes, offsetof(struct watched_inode, index_next),
               hash_inode_item, table);
}

void watches_release(struct sessions *table)
{
    while (table->changes != NULL) {
        struct queued_change *queued = table->changes;
        table->changes = queued->next;
        free(queued);
    }
    index_release(&table->watch_index);
    index_release(&table->inode_index);
    slab_release(&table->watches);
    slab_release(&table->inodes);
}

/* ---- the table ----------------------------------------------------------------------------- */

static struct watched_inode *find_inode(const struct sessions *table, uint64_t inode)
{
    uint32_t ref = index_first(&table->inode_index, hash_inode(table, inode));
    while (ref != 0) {
        struct watched_inode *watched = slab_at(&table->inodes, ref);
        if (watched->inode == inode) {
            return watched;
        }
        ref = watched->index_next;
    }
    return NULL;
}

struct watch *watches_of(const struct sessions *table, uint64_t inode)
{
    const struct watched_inode *watched = find_inode(table, inode);
    return watched != NULL ? watched->watches : NULL;
}

bool sessions_is_watched(const struct sessions *table, uint64_t inode)
{
    return find_inode(table, inode) != NULL;
}

bool sessions_is_open(const struct sessions *table, uint64_t inode)
{
    const struct watched_inode *watched = find_inode(table, inode);
    return watched != NULL && watched->open_count > 0;
}

bool sessions_has_writer(const struct sessions *table, uint64_t inode)
{
    const struct watched_inode *watched = find_inode(table, inode);
    return watched != NULL && watched->write_count > 0;
}

struct watch *watch_find(const struct sessions *table, const struct session *session,
                         uint64_t inode)
{
    uint32_t ref = index_first(&table->watch_index, session_hash(table, session, inode));
    while (ref != 0) {
        struct watch *watch = slab_at(&table->watches, ref);
        if (watch->session == session && watch->of->inode == inode) {
            return watch;
        }
        ref = watch->index_next;
    }
    return NULL;
}

/* The new watch is not in its session's list yet. NULL: out of memory. */
static struct watch *add_watch(struct sessions *table, struct session *session, uint64_t inode)
{
    if (slab_reserve(&table->watches, 1) != GFS_OK || slab_reserve(&table->inodes, 1) != GFS_OK ||
        index_reserve(&table->watch_index, 1) != GFS_OK ||
        index_reserve(&table->inode_index, 1) != GFS_OK) {
        return NULL;
    }
    struct watched_inode *watched = find_inode(table, inode);
    if (watched == NULL) {
        uint32_t inode_ref = slab_alloc(&table->inodes);
        watched = slab_at(&table->inodes, inode_ref);
        *watched = (struct watched_inode){.inode = inode, .ref = inode_ref};
        index_insert(&table->inode_index, hash_inode(table, inode), inode_ref);
    }
    uint32_t ref = slab_alloc(&table->watches);
    struct watch *watch = slab_at(&table->watches, ref);
    *watch = (struct watch){.of = watched, .session = session, .ref = ref};
    index_insert(&table->watch_index, hash_watch_item(table, watch), ref);
    DL_APPEND2(watched->watches, watch, inode_prev, inode_next);
    return watch;
}

static void list_add(struct sessions *table, struct watch *watch)
{
    struct session *session = watch->session;
    DL_APPEND(session->watches, watch);
    session->watch_count++;
    table->counters.watches++;
}

static void list_remove(struct sessions *table, struct watch *watch)
{
    struct session *session = watch->session;
    assert(session->watch_count > 0 && watch->open_count == 0);
    DL_DELETE(session->watches, watch);
    session->watch_count--;
    table->counters.watches--;
}

void watch_drop(struct sessions *table, struct watch *watch)
{
    struct watched_inode *watched = watch->of;
    list_remove(table, watch);
    index_remove(&table->watch_index, hash_watch_item(table, watch), watch->ref);
    DL_DELETE2(watched->watches, watch, inode_prev, inode_next);
    slab_free(&table->watches, watch->ref);
    if (watched->watches == NULL) {
        assert(watched->open_count == 0);
        index_remove(&table->inode_index, hash_inode(table, watched->inode), watched->ref);
        slab_free(&table->inodes, watched->ref);
    }
}

/* ---- limits -------------------------------------------------------------------------------- */

static bool has_average(const struct sessions *table, const struct session *session)
{
    return session != NULL &&
           (uint64_t)session->watch_count * table->counters.sessions >= table->counters.watches;
}

/* Searches only when the last answer has fallen below the average, and then only a sample. */
static struct session *find_most_watches(struct sessions *table)
{
    struct session *most = table->most_watches;
    if (has_average(table, most)) {
        return most;
    }
    for (uint32_t i = 0; i < SAMPLE_SESSIONS || !has_average(table, most); i++) {
        struct session *next = table->by_id[table->search_at++ % table->counters.sessions];
        most = most == NULL || next->watch_count > most->watch_count ? next : most;
    }
    return table->most_watches = most;
}

/* Call when the session's list has grown by one. Two go, so that a lowered limit is reached. */
static void trim(struct sessions *table, struct session *session)
{
    for (int i = 0; i < 2; i++) {
        struct session *loser = session;
        if (session->watch_count <= table->limits.watches / 2) {
            if (table->counters.watches <= table->limits.watches) {
                return;
            }
            struct session *most = find_most_watches(table);
            loser = most->watch_count > session->watch_count ? most : session;
        }
        assert(loser->watches != NULL);
        session_lose_watch(table, loser);
        invalidations_add(table, loser->watches, NULL, 0, true);
        watch_drop(table, loser->watches);
    }
}

static uint8_t note_viewer(struct session *session, const struct auth_ids *ids)
{
    uint8_t at = ids != NULL ? (uint8_t)(ids->uid % SESSION_VIEWERS) : 0;
    struct session_viewer *viewer = &session->viewers[at];
    viewer->kind = ids != NULL ? VIEWER_USER : VIEWER_PRIVILEGED;
    if (ids != NULL) {
        viewer->ids = *ids;
    }
    if (ids != NULL && ids->delegation != NULL) {
        session->delegation = *ids->delegation;
        viewer->ids.delegation = &session->delegation;
    }
    return at;
}

void session_watch(struct sessions *table, struct session *session, uint64_t inode,
                   const struct auth_ids *ids)
{
    uint8_t viewer = note_viewer(session, ids);
    struct watch *watch = watch_find(table, session, inode);
    if (watch != NULL && watch->open_count > 0) {
        watch->viewer = viewer;
        return;
    }
    if (watch != NULL) {
        list_remove(table, watch);
    } else {
        watch = add_watch(table, session, inode);
    }
    if (watch == NULL) {
        session_lose_watch(table, session);
        invalidations_add_all(table, session);
        return;
    }
    watch->viewer = viewer;
    list_add(table, watch);
    trim(table, session);
}

struct watch *watch_pin(struct sessions *table, struct session *session, uint64_t inode)
{
    struct watch *watch = watch_find(table, session, inode);
    if (watch == NULL) {
        watch = add_watch(table, session, inode);
    } else if (watch->open_count == 0) {
        list_remove(table, watch);
    }
    if (watch != NULL) {
        watch->open_count++;
        watch->of->open_count++;
    }
    return watch;
}

void watch_set_locked(struct watch *watch)
{
    assert(watch != NULL && watch->open_count > 0);
    if (!watch->is_locked) {
        watch->is_locked = true;
        DL_APPEND(watch->session->locked, watch);
    }
}

void watch_unpin(struct sessions *table, struct watch *watch)
{
    assert(watch->open_count > 0 && watch->of->open_count >= watch->open_count);
    watch->of->open_count--;
    if (--watch->open_count == 0) {
        watch->is_delegated = watch->is_recalled = false;
        if (watch->is_locked) {
            watch->is_locked = false;
            DL_DELETE(watch->session->locked, watch);
        }
        list_add(table, watch);
        trim(table, watch->session);
    }
}

/* ---- changes ------------------------------------------------------------------------------- */

void sessions_changed(struct sessions *table, const struct inode_change *change)
{
    struct queued_change *queued = table->change_count < SESSIONS_CHANGES_MAX
                                       ? malloc(sizeof(*queued) + change->name_bytes)
                                       : NULL;
    if (queued == NULL) {
        table->lost_first = table->lost_first != 0 ? table->lost_first : change->sequence;
        table->lost_last = change->sequence;
        return;
    }
    queued->change = *change;
    if (change->name != NULL) {
        queued->change.name = memcpy(queued->name, change->name, change->name_bytes);
    }
    DL_APPEND(table->changes, queued);
    table->change_count++;
}

bool sessions_has_changes(const struct sessions *table)
{
    return table->changes != NULL || table->lost_first != 0;
}

static void notify_watch(struct sessions *table, struct watch *watch,
                         const struct inode_change *change, sessions_may_list_fn *may_list,
                         void *arg)
{
    const struct session_viewer *viewer = &watch->session->viewers[watch->viewer];
    const struct auth_ids *ids = viewer->kind == VIEWER_USER ? &viewer->ids : NULL;
    if (change->name != NULL && watch->session->record.id != change->origin) {
        session_bar_lease(table, watch->session);
    }
    uint64_t id = watch->session->record.id;
    if (id == change->origin || (id == change->author && change->name == NULL && !change->data)) {
        invalidations_add_own(table, watch);
    } else if (change->name == NULL) {
        invalidations_add(table, watch, NULL, 0, change->data);
    } else if (viewer->kind != VIEWER_NONE && may_list(arg, ids, change->inode)) {
        invalidations_add(table, watch, change->name, change->name_bytes, false);
    } else {
        invalidations_add(table, watch, NULL, 0, true);
    }
}

/* Returns the number of watches that it looked at. */
static uint32_t notify_watches(struct sessions *table, const struct inode_change *change,
                               sessions_may_list_fn *may_list, void *arg)
{
    struct watch *watch = watches_of(table, change->inode);
    uint32_t count = 0;
    while (watch != NULL) {
        struct watch *next = watch->inode_next;
        if (change->deleted && watch->open_count == 0) {
            invalidations_add(table, watch, NULL, 0, watch->session->record.id != change->origin);
            watch_drop(table, watch);
        } else {
            notify_watch(table, watch, change, may_list, arg);
        }
        watch = next;
        count++;
    }
    return count;
}

static void notify_lost(struct sessions *table, uint64_t durable)
{
    if (table->lost_first == 0 || table->lost_first > durable) {
        return;
    }
    for (uint32_t i = 0; i < table->counters.sessions; i++) {
        invalidations_add_all(table, table->by_id[i]);
    }
    table->counters.overflows_total++;
    table->lost_first = table->lost_last > durable ? durable + 1 : 0;
}

bool sessions_notify(struct sessions *table, uint64_t durable, uint32_t max,
                     sessions_may_list_fn *may_list, void *arg)
{
    notify_lost(table, durable);
    for (uint32_t work = 0; table->changes != NULL && table->changes->change.sequence <= durable;) {
        if (work >= max) {
            return true;
        }
        struct queued_change *queued = table->changes;
        DL_DELETE(table->changes, queued);
        table->change_count--;
        work += 1 + notify_watches(table, &queued->change, may_list, arg);
        free(queued);
    }
    return false;
}

bool session_shares_open(const struct sessions *table, const struct session *session,
                         uint64_t inode)
{
    const struct watched_inode *watched = find_inode(table, inode);
    const struct watch *own = watch_find(table, session, inode);
    return table->counters.unknown > 0 ||
           (watched != NULL && watched->open_count > (own != NULL ? own->open_count : 0));
}
