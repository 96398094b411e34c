/*
 * sessions: the sessions of clients, their open files, and what they have cached. Public header of
 * the core of master/fs/sessions. Floor 5, pure. docs/internals/sessions.md has the drawing and the
 * invariants.
 *
 *   session --open_files--> open_file --> watch <--watches-- session
 *                                           |
 *                             inode --> all watches of it
 *
 * A watch says that a session was shown an inode, or has it open. A change of the inode becomes an
 * invalidation in the queue of each session that watches it, once the change is durable.
 *
 * Callers read the fields of the structs below; only these functions change them. Times are those
 * of the table's clock, which stands still when the master does.
 */
#ifndef MASTER_SESSIONS_H
#define MASTER_SESSIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/auth/auth.h"
#include "common/filter/inode_filter.h"
#include "gfs_err.h"
#include "master/core/limits/limit.h"
#include "master/core/tables/tables.h"

#define SESSION_TEXT_BYTES         128U /* of its user, address and name, with the NUL */
#define SESSION_SECRET_BYTES       32U
#define SESSION_VIEWERS            8U
#define SESSION_RELEASED_MAX       256U  /* released handles that are remembered */
#define SESSION_INVALIDATIONS_MAX  4096U /* queued for one session */
#define SESSION_BATCH_MAX          1024U /* in one reply */
#define SESSIONS_INVALIDATIONS_MAX (1U << 18)
#define SESSIONS_CHANGES_MAX       (1U << 16) /* that wait to become durable */
#define SESSION_NAME_LEASE_MS      200U
#define SESSION_LONG_LEASE_MS      10000U /* at most; later leaders rely on it */
#define SESSIONS_PAUSE_MAX_MS      250U /* a longer gap between two advances counts as this much */

struct sessions;
struct session_owner;
struct watch;

enum session_state {
    SESSION_RECLAIMING, /* from an earlier leader: its open files and locks are not known yet */
    SESSION_ACTIVE,
    SESSION_ENDING,    /* its requests are refused; the end is being journaled */
    SESSION_FENCING,   /* its writes are being stopped */
    SESSION_RELEASING, /* its locks and files are being given up */
};

/* Upper bounds of what a session holds, so that a new leader holds back only what they cover. */
enum session_scope {
    SCOPE_NAMES, /* the directories of its long name leases */
    SCOPE_LOCKS, /* the files on which it has locks */
    SCOPE_COUNT
};

/* What is journaled. */
struct session_record {
    uint64_t id;
    uint64_t owner; /* stands for the credential that opened it; 0: there are none */
    uint32_t timeout_ms;
    uint32_t origin_epoch; /* a restore or an accepted rollback changes the namespace's */
    uint32_t pid;
    int64_t opened_ms; /* wall time, for display */
    bool ended;
    uint32_t silent_ms, silent_epoch;     /* see session_silence.c */
    uint8_t secret[SESSION_SECRET_BYTES]; /* signs its open files; never sent */
    char user[SESSION_TEXT_BYTES];
    char addr[SESSION_TEXT_BYTES];
    char name[SESSION_TEXT_BYTES];
    struct inode_filter scopes[SCOPE_COUNT];
};

enum open_access {
    OPEN_READ = 1,
    OPEN_WRITE = 2,
};

static inline unsigned open_access_of(bool read, bool write)
{
    return (read ? OPEN_READ : 0U) | (write ? OPEN_WRITE : 0U);
}

struct open_file {
    uint64_t handle;
    uint64_t inode;
    struct session *session;
    struct watch *watch;
    struct open_file *prev, *next; /* of the session */
    uint32_t index_next;
    uint32_t ref;
    unsigned access; /* of enum open_access */
};

struct invalidation {
    uint64_t inode;
    uint8_t *name; /* NULL: no single entry */
    uint16_t name_bytes;
    bool data;
};

/* Invalidations that a session has not acknowledged. */
struct invalidation_queue {
    struct invalidation *items;
    uint32_t count;
    size_t cap;
    uint32_t sent;     /* the first ones were in the reply numbered `sequence` */
    uint64_t dropped;  /* items that were ever before items[0] */
    uint64_t sequence; /* of the last reply that was not empty */
    /* Positions, counted as `dropped` is. An invalidation of everything takes one too. */
    uint64_t mark;     /* after the last invalidation of a name, of data or of everything */
    uint64_t sent_end; /* after the reply numbered `sequence` */
    uint64_t handled;  /* after the last reply that was acknowledged */
    bool is_urgent;    /* an unsent item is not just for the session's own change */
    bool all;          /* everything is invalid, and no reply has said so yet */
    bool all_sent;     /* the reply numbered `sequence` said so */
};

/* A user to whom the session was shown inodes. Zeroed: nobody. */
struct session_viewer {
    enum { VIEWER_NONE, VIEWER_PRIVILEGED, VIEWER_USER } kind;
    struct auth_ids ids;
};

/* See name_leases.c. */
struct name_lease {
    uint64_t until_ms;       /* 0: it is not in the list of holders */
    uint64_t short_until_ms; /* until when it also covers directories outside SCOPE_NAMES */
    uint64_t mark;           /* the queue's, when it was granted */
    uint64_t barred_ms;      /* until when none is granted */
    bool has_lost_watch;     /* since then */
    struct session *prev, *next;
};

/* See delegations.c. */
struct session_delegations {
    uint64_t recalls;          /* of all at once */
    struct inode_filter *dirs; /* above their files; NULL: it is not in the list of holders */
    struct session *prev, *next;
};

struct session {
    struct session_record record;
    enum session_state state;
    bool unknown; /* from an earlier leader, and it has not reclaimed; also once it is ending */
    uint64_t heard_ms;
    struct open_file *open_files;
    uint32_t open_count;
    /* The caller sets these. */
    uint32_t earlier_silence_ms; /* before heard_ms, under earlier leaders */
    uint64_t locked_dir; /* the last directory that it has locked, as an exclusive mount does */
    enum { SESSION_CLIENT_UNKNOWN, SESSION_CLIENT_OLDER, SESSION_CLIENT_CURRENT } client_release;
    bool delays_own;       /* see session_has_urgent */
    uint32_t idle_handles; /* as in KeepaliveRequest */
    void *shell;

    struct session_owner *owner;
    uint64_t released[SESSION_RELEASED_MAX]; /* a ring */
    uint64_t released_count, released_highest;
    struct watch *watches; /* of inodes that are not open; the least recently shown first */
    uint32_t watch_count;
    struct watch *locked; /* of open inodes that it has locked since it opened them */
    struct session_viewer viewers[SESSION_VIEWERS]; /* by uid; a later user replaces an earlier */
    struct auth_delegation delegation;              /* to which their ids may point */
    struct invalidation_queue queue;
    struct name_lease lease;
    struct session_delegations delegations;
    bool is_ready;
    struct session *ready_prev, *ready_next;
};

struct sessions_limits {
    uint32_t sessions, user_sessions;
    uint32_t open_files, user_open_files, session_open_files;
    uint32_t watches; /* of inodes that are not open; one session gets half of them at most */
};

struct sessions_counters {
    uint32_t sessions, unknown, open_files, watches, invalidations;
    uint64_t invalidations_total, overflows_total;
};

/* ---- session_table.c ----------------------------------------------------------------------- */
enum gfs_err sessions_new(uint64_t seed, const struct sessions_limits *limits,
                          struct sessions **ret_table) GFS_MUST_CHECK;
void sessions_free(struct sessions *table);
/* Lower limits refuse new entries, and take none away. */
void sessions_set_limits(struct sessions *table, const struct sessions_limits *limits);
const struct sessions_counters *sessions_counters(const struct sessions *table);
/* Fills in the limits on sessions and open files, with the fullest credential and session. */
void sessions_measure(const struct sessions *table, struct limit_use inout_uses[LIMIT_COUNT]);
/* Advances the table's clock, by SESSIONS_PAUSE_MAX_MS at most. now_ms is monotonic. */
void sessions_advance(struct sessions *table, uint64_t now_ms);
/* Lets the time until now_ms pass without counting it. */
void sessions_pause(struct sessions *table, uint64_t now_ms);

/* NULL: there is none. */
struct session *sessions_find(const struct sessions *table, uint64_t id);
/* In the order of ids: the first one above `after`; NULL: none. */
struct session *sessions_after(const struct sessions *table, uint64_t after);
/* For 0 <= i < counters->sessions, in the order of ids. */
struct session *sessions_at(const struct sessions *table, uint32_t i);
/* The grace period: some session may have open files and locks that this leader does not know. */
bool sessions_in_grace(const struct sessions *table);
/* Whether such a session has the inode in this scope; 0: any inode. */
bool sessions_await(const struct sessions *table, enum session_scope scope, uint64_t inode);

/* Adds an active session. BUSY: there are too many, in total or (*ret_of_user) of its owner.
 * REQUIRES: the id is unused and not 0. */
enum gfs_err sessions_open(struct sessions *table, const struct session_record *record,
                           bool *ret_of_user, struct session **ret_session) GFS_MUST_CHECK;
/* Adds a session of an earlier leader, whatever the limits: RECLAIMING, or ENDING if it had ended.
 */
enum gfs_err sessions_inherit(struct sessions *table, const struct session_record *record,
                              struct session **ret_session) GFS_MUST_CHECK;
/* A session that reclaims is renewed only during the leader's first timeout_ms, so that it cannot
 * prolong the grace period at will. */
void session_renew(const struct sessions *table, struct session *session);
uint64_t session_silent_ms(const struct sessions *table, const struct session *session);
/* True if it has been silent for too long and has not ended yet. */
bool session_is_overdue(const struct sessions *table, const struct session *session);
/* RECLAIMING -> ACTIVE. Its first invalidation is of everything. */
void session_reclaimed(struct sessions *table, struct session *session);
/* Moves it on to ENDING, FENCING or RELEASING. */
void session_end(struct sessions *table, struct session *session, enum session_state state);
/* Drops `max` of its watches at most, and then frees it. False: call again. REQUIRES: RELEASING,
 * without open files. */
bool sessions_remove(struct sessions *table, struct session *session, uint32_t max);

/* ---- open_files.c -------------------------------------------------------------------------- */
/* NULL: it is not open. */
struct open_file *session_file(const struct sessions *table, const struct session *session,
                               uint64_t handle);
/* Whether the session has any handle of the inode. */
bool session_has_open(const struct sessions *table, const struct session *session, uint64_t inode);
/* A repetition changes nothing. BAD_HANDLE: the handle is 0, was released, or is open for something
 * else. NO_FILES: a limit. NO_MEMORY. */
enum gfs_err session_open_file(struct sessions *table, struct session *session, uint64_t handle,
                               uint64_t inode, unsigned access) GFS_MUST_CHECK;
/* Closes the handle, and refuses an open of it that arrives late. Returns its inode; 0: it was not
 * open. */
uint64_t session_release_file(struct sessions *table, struct session *session, uint64_t handle);

/* ---- watches.c ----------------------------------------------------------------------------- */
/* Whether any session watches the inode, and whether any has it open. */
bool sessions_is_watched(const struct sessions *table, uint64_t inode);
bool sessions_is_open(const struct sessions *table, uint64_t inode);
bool sessions_has_writer(const struct sessions *table, uint64_t inode);
/* Whether any other session has it open, or may reclaim it. */
bool session_shares_open(const struct sessions *table, const struct session *session,
                         uint64_t inode);
/* The session was shown the inode, for this user; NULL: one who may do everything. If the table is
 * full, another watch ends with an invalidation. */
void session_watch(struct sessions *table, struct session *session, uint64_t inode,
                   const struct auth_ids *ids);

/* One change of an inode, or of one of its entries. */
struct inode_change {
    uint64_t sequence; /* of its journal entry */
    uint64_t inode;
    const uint8_t *name; /* NULL: no entry */
    uint16_t name_bytes;
    bool data;
    bool deleted;    /* the inode is gone, so its watches end */
    uint64_t origin; /* this session made it, and is told only of the attributes; 0: none */
    uint64_t author; /* the session whose request made it, foreseeably or not; 0: none */
};
/* Call in the order of the journal, for watched inodes. Copies the name. */
void sessions_changed(struct sessions *table, const struct inode_change *change);
/* True if any change waits for sessions_notify. */
bool sessions_has_changes(const struct sessions *table);
/* Whether this user of a session may list the directory now. */
typedef bool sessions_may_list_fn(void *arg, const struct auth_ids *ids, uint64_t dir);
/* Queues invalidations for the changes up to `durable`, about `max` of them. True: call again. */
bool sessions_notify(struct sessions *table, uint64_t durable, uint32_t max,
                     sessions_may_list_fn *may_list, void *arg);

/* ---- invalidations.c ----------------------------------------------------------------------- */
/* A session that got invalidations, or has unacknowledged ones, since it was last returned; NULL:
 * none. */
struct session *sessions_next_ready(struct sessions *table);
/* Has sessions_next_ready return it, for a reason of the caller. */
void session_make_ready(struct sessions *table, struct session *session);
bool sessions_any_ready(const struct sessions *table);
/* The client has handled the reply with this number, of this leader or an earlier one. */
void session_acknowledge(struct sessions *table, struct session *session, uint64_t sequence);
bool session_has_invalidations(const struct session *session);
/* With delays_own, a few invalidations of attributes for its own changes do not count. */
bool session_has_urgent(const struct session *session);
/* Whether the client has acknowledged all invalidations before an earlier value of queue.mark. */
static inline bool session_has_handled(const struct session *session, uint64_t mark)
{
    return session->queue.handled >= mark;
}
/* The contents of the next reply, which repeats what is not acknowledged. `items` is valid until
 * the table changes. */
struct invalidation_batch {
    uint64_t sequence;
    const struct invalidation *items;
    uint32_t count;
    bool all;
};
void session_next_batch(struct session *session, struct invalidation_batch *ret_batch);

/* ---- name_leases.c ------------------------------------------------------------------------- */
/* Whether it has acknowledged all changes of names and data that others have made so far. False
 * also if that would take long to find out. */
bool session_is_up_to_date(const struct sessions *table, const struct session *session);
/* For SESSION_NAME_LEASE_MS. False: refused. */
bool session_grant_lease(struct sessions *table, struct session *session);
/* For duration_ms, on the directories of SCOPE_NAMES. REQUIRES: that scope is durable. */
bool session_grant_long_lease(struct sessions *table, struct session *session,
                              uint32_t duration_ms);
static inline uint32_t session_longest_lease_ms(const struct session *session)
{
    return min_u64(session->record.timeout_ms / 3, SESSION_LONG_LEASE_MS);
}
/* Its client no longer uses the lease. */
void session_return_lease(struct sessions *table, struct session *session);
/* Call before a change of the directory; 0: of any. False: it has to wait for leases, which are
 * being recalled. `origin` may be NULL. */
bool sessions_recall_leases(struct sessions *table, uint64_t dir, const struct session *origin);
/* The same for a change that may also affect paths through the directory. */
bool sessions_recall_path_leases(struct sessions *table, uint64_t dir,
                                 const struct session *origin);

/* ---- delegations.c ------------------------------------------------------------------------- */
static inline uint64_t session_delegation_epoch(const struct session *session)
{
    return session->delegations.recalls + 1;
}
/* Whether a file that the session has open has a writer, and is open in another session. */
bool session_shares_file(const struct sessions *table, const struct session *session,
                         uint64_t file);
/* For a file that the session has open. True: call session_delegate_below for each directory above
 * it, or with 0 if any may be. */
bool session_delegate(struct sessions *table, struct session *session, uint64_t file);
/* Likewise for a listing, which only an epoch recalls. */
bool session_hold_delegations(struct sessions *table, struct session *session);
void session_delegate_below(struct session *session, uint64_t dir);
/* Whether it has been shown the file and would get a delegation, but has none. */
bool session_may_open_ahead(const struct sessions *table, const struct session *session,
                            uint64_t file);
/* As session_delegate, for a session that may write the file, if no other one has it open. */
bool session_delegate_alone(struct sessions *table, struct session *session, uint64_t file);
/* Whether no other session can answer from what it has cached of the directory. If a few can, they
 * are told to drop that, so that a later call may succeed. */
bool session_is_alone_in(struct sessions *table, struct session *session, uint64_t dir,
                         const struct auth_ids *ids);
/* Asks it to return the write delegation of the inode. */
void session_recall_write(struct sessions *table, struct session *session, uint64_t inode);
/* Call before another client may change the file. Otherwise as sessions_recall_leases. */
bool sessions_recall_delegations(struct sessions *table, uint64_t file,
                                 const struct session *origin);
/* The same before a change of who may open the files below the directory; 0: any file. */
bool sessions_recall_delegations_below(struct sessions *table, uint64_t dir,
                                       const struct session *origin);

/* ---- session_record.c ---------------------------------------------------------------------- */
#define SESSION_RECORD_MAX_BYTES                             \
    (144U + SESSION_SECRET_BYTES + 3U * SESSION_TEXT_BYTES + \
     SCOPE_COUNT * (INODE_FILTER_BYTES + 8U))
/* Room for SESSION_RECORD_MAX_BYTES. */
void session_record_put(const struct session_record *record, struct changes *changes);
void session_record_delete(uint64_t id, struct changes *changes);
/* CORRUPT. */
enum gfs_err session_record_parse(const uint8_t *key, size_t key_bytes, const uint8_t *value,
                                  size_t value_bytes,
                                  struct session_record *ret_record) GFS_MUST_CHECK;

#endif
