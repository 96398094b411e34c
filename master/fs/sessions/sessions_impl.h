/* sessions_impl: what the files of master/fs/sessions share. Floor 5. */
#ifndef MASTER_SESSIONS_IMPL_H
#define MASTER_SESSIONS_IMPL_H

#include <uthash.h>
#include <utlist.h>

#include "sessions.h"

#define NAME_LEASE_BAR_MS 2000U

/* The totals of one credential. */
struct session_owner {
    uint64_t id;
    uint32_t sessions, open_files;
    UT_hash_handle hh;
};

/* An inode that has watches. */
struct watched_inode {
    uint64_t inode;
    struct watch *watches;
    uint32_t open_count;  /* of all sessions */
    uint32_t write_count; /* those of them that are open for writing */
    uint64_t barred_ms;   /* until when no delegation is granted */
    uint32_t index_next;
    uint32_t ref;
};

struct watch {
    struct watched_inode *of;
    struct session *session;
    struct watch *inode_prev, *inode_next;
    struct watch *prev, *next; /* in session->watches, or if it is open perhaps in `locked` */
    uint64_t queued;           /* number of its last invalidation in the queue, from 1; 0: none */
    uint32_t open_count;
    uint32_t index_next;
    uint32_t ref;
    uint8_t viewer; /* index of the one who was shown it last */
    bool is_locked;
    bool is_delegated, is_recalled; /* only while it is open */
};

struct queued_change {
    struct queued_change *prev, *next;
    struct inode_change change;
    uint8_t name[];
};

/* How many unknown sessions have a scope that is not empty, is full, or has a slot. */
struct scope_counts {
    uint32_t used, full;
    uint32_t slots[INODE_FILTER_SLOTS];
};

struct sessions {
    uint64_t seed;
    struct sessions_limits limits;
    struct sessions_counters counters;
    uint64_t clock_ms;
    uint64_t advanced_ms; /* the caller's time at the last advance; 0: none yet */

    struct session **by_id; /* sorted */
    size_t cap;
    struct session_owner *owners;

    struct slab files, watches, inodes;
    struct index file_index, watch_index, inode_index;
    struct session *most_watches; /* approximately; NULL: not known */
    uint32_t search_at;           /* where the next search for it begins */

    struct queued_change *changes;
    uint32_t change_count;
    uint64_t lost_first, lost_last; /* journal entries with changes that did not fit; 0: none */
    struct session *ready;

    struct session *lease_holders; /* those with has_lost_watch come first */
    uint64_t inherited_leases_ms;  /* until when sessions that have not reclaimed may hold some */
    uint64_t ended_leases_ms;      /* likewise those that have ended */
    uint64_t inherited_long_ms, ended_long_ms; /* the same for long leases */
    struct inode_filter ended_dirs;
    struct session *delegation_holders;
    uint64_t ended_delegations_ms; /* until when sessions that have ended may use theirs */

    struct scope_counts awaited[SCOPE_COUNT];
};

/* The hash of a handle or an inode within a session. */
static inline uint64_t session_hash(const struct sessions *table, const struct session *session,
                                    uint64_t number)
{
    return index_mix(index_mix(table->seed ^ number) ^ session->record.id);
}

/* ---- awaited.c ---- */
/* Its scopes must not change while it is unknown. */
void session_set_unknown(struct sessions *table, struct session *session, bool unknown);

/* ---- invalidations.c ---- */
/* Queues an invalidation of the watch's inode, unless one that covers it is still unsent. */
void invalidations_add(struct sessions *table, struct watch *watch, const uint8_t *name,
                       uint16_t name_bytes, bool data);
/* Replaces the queue by one invalidation of everything. */
/* Of the attributes, for a change that the session has made. */
void invalidations_add_own(struct sessions *table, struct watch *watch);
void invalidations_add_all(struct sessions *table, struct session *session);
void invalidations_release(struct sessions *table, struct session *session);

/* ---- watches.c ---- */
void watches_init(struct sessions *table);
void watches_release(struct sessions *table);
struct watch *watch_find(const struct sessions *table, const struct session *session,
                         uint64_t inode);
/* The first of all watches of the inode; NULL: none. */
struct watch *watches_of(const struct sessions *table, uint64_t inode);
/* For one more open file of the inode. NULL: out of memory. */
struct watch *watch_pin(struct sessions *table, struct session *session, uint64_t inode);
/* Adds it to session->locked until its last close. REQUIRES: it is open. */
void watch_set_locked(struct watch *watch);
void watch_unpin(struct sessions *table, struct watch *watch);
/* REQUIRES: it is not open. */
void watch_drop(struct sessions *table, struct watch *watch);

/* ---- name_leases.c ---- */
/* Another client has changed a name that it watches, or is about to. */
static inline void session_bar_lease(const struct sessions *table, struct session *session)
{
    session->lease.barred_ms = table->clock_ms + NAME_LEASE_BAR_MS;
}

/* Its lease now covers a directory that it does not watch. */
static inline void session_lose_watch(struct sessions *table, struct session *session)
{
    session->lease.has_lost_watch = true;
    if (session->lease.until_ms != 0) {
        DL_DELETE2(table->lease_holders, session, lease.prev, lease.next);
        DL_PREPEND2(table->lease_holders, session, lease.prev, lease.next);
    }
}

/* The session has ended, but its client may use its lease until that runs out. */
void session_orphan_lease(struct sessions *table, struct session *session);
void session_forget_delegations(struct sessions *table, struct session *session);
/* Recalls a lease that is not long. False: it has none. `watch` carries that, and may be NULL. */
bool session_recall_short_lease(struct sessions *table, struct session *session,
                                struct watch *watch);

/* ---- open_files.c ---- */
void open_files_init(struct sessions *table);
void open_files_release(struct sessions *table);

#endif
