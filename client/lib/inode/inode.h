/*
 * inode: the functions of gfs_inode.h. Door of client/lib/inode. Floor 6. Decision 79.
 *
 *   inode_client -> client_session -> open_inode -> handles, locks, shared_cache
 *                                                      ^                  ^
 *                                     descriptor (a struct gfs_file) -----+
 *
 * A call is an operation (operation.h). The session is kept alive and reclaimed on the loop's
 * thread (keepalive.c). An expired session is never used again: its descriptors keep it and what
 * hangs from it in memory until they are closed, and later calls begin a new one.
 *
 * inode_client.lock guards all of these structs, except for fields that are marked otherwise. The
 * loop takes it, so it is never held while waiting. It comes before the locks of readers, writers
 * and workers.
 */
#ifndef CLIENT_INODE_H
#define CLIENT_INODE_H

#include <uthash.h>

#include "client/lib/batch/batch.h"
#include "client/lib/file/file.h"
#include "client/lib/renewal/renewal.h"
#include "client/lib/replay/replay_log.h"
#include "client/lib/saved/saved.h"
#include "client/lib/workers/workers.h"
#include "common/locks/lock_set.h"
#include "gfs_inode.h"

#define CLOSED_COMMIT_SLOTS  256U
#define CARRIED_RELEASES_MAX 16U

/* Its functions neither wait nor call the library. They run under the client's lock, in the order
 * of the master's messages. */
struct inode_watcher {
    /* change: the inode's counter when this was sent; 0: not known. */
    void (*invalidate)(void *arg, const struct gfs_invalidation *what, uint64_t change);
    /* The session has a name lease on `dirs` until then. 0: it has ended early. */
    void (*leased)(void *arg, uint64_t until_ms, const struct inode_filter *dirs);
    /* The master wants the write delegation of this directory back, if there is one. */
    void (*recalled)(void *arg, uint64_t inode);
    void *arg;
};

struct inode_client {
    struct fs_extension extension;
    struct gfs *fs;
    struct workers workers;    /* run asynchronous calls */
    struct workers notifier;   /* one thread, for `invalidate` */
    pthread_mutex_t open_lock; /* held while a session is opened; comes before `lock` */

    pthread_mutex_t lock;
    pthread_cond_t drained;         /* async_count and completions fell to 0, or a discard ended */
    struct client_session *session; /* the latest, which may have expired; NULL: none yet */
    char session_name[256];
    uint32_t async_count;
    uint32_t completions;   /* calls of `done` that have not returned */
    uint32_t lock_polls;    /* WAIT requests in flight */
    uint64_t total_returns; /* how often all delegations were given up */
    /* The last commit of any cache that is gone, by inode number modulo the size. */
    uint64_t closed_commit_us[CLOSED_COMMIT_SLOTS];

    void (*invalidate)(void *arg, const struct gfs_invalidation *what); /* set once */
    void *invalidate_arg;
    struct inode_watcher watcher; /* instead of those two; zeroed: none */
    uint32_t notice_count;        /* queued for the notifier */
    struct job all_job;           /* invalidates everything */
    bool is_all_queued;
    bool is_stopping;

    bool has_lost_changes; /* that inode_take_lost_changes has not reported */
    void *saved_loss;
    void (*changes_lost)(void *arg, uint32_t count, const char *why);
    void *changes_lost_arg;

    /* Set by inode_resume, before any call. */
    struct saved *saved; /* NULL: no process can take the session over */
    struct saved_client ids;
    uint32_t session_pid;
    _Atomic uint32_t open_budget_ms;     /* for opening a session; 0: the timeout */
    struct saved_session *saved_session; /* under the lock */
};

struct reclaim_part;

/* See delegations.h. */
struct delegations {
    uint64_t epoch;      /* the latest of this leader */
    uint64_t returns;    /* counts events that may outdate the delegation in a reply */
    bool is_leased;      /* the name lease covers them */
    struct handle *idle; /* oldest first; the list has a reference to each */
    uint32_t idle_count;
    /* Of the present run of opens: when the last was, how many have needed a request, how many
     * files the last request has asked for ahead and got, and how many of those were used. */
    uint64_t opened_ms;
    uint32_t run, ahead_asked, ahead_granted, ahead_used;
};

struct client_session {
    /* constant */
    struct inode_client *client;
    uint64_t id;
    uint32_t timeout_ms;

    struct session_lease lease; /* atomic */

    uint32_t refs;
    uint64_t last_number;      /* of handles, lock requests and tickets */
    uint64_t reclaims;         /* begun so far */
    struct open_inode *inodes; /* by number */
    struct handle *released;   /* closed here, but perhaps not at the master */
    struct replay_log log;
    uint64_t data_changes; /* counts events that may outdate the locations in a reply */

    struct renewal name_lease;
    uint32_t pace_ms; /* of the last KeepaliveReply */
    struct delegations delegations;

    /* keepalive.c */
    struct loop_task task;
    struct loop_timer timer;
    bool is_posted, has_timer, has_ended;
    bool is_polling; /* a KEEPALIVE, REPLAY or RECLAIM is in flight */
    bool is_healthy; /* the last of them was a successful KEEPALIVE */
    bool must_reclaim;
    bool was_in_jeopardy;
    bool leader_takes_releases; /* and grants name leases */
    uint32_t releasing;         /* the first so many of `released` are in flight */
    uint32_t failures;          /* in a row */
    uint32_t close_run;         /* handles closed in quick succession */
    uint64_t closed_ms;         /* the last of them */
    uint64_t release_ms;        /* when `released` is due */
    uint64_t sent_ms;           /* of the KEEPALIVE */
    uint64_t pause_until_ms;
    uint64_t acknowledged;
    struct reclaim_part *parts; /* not yet accepted */
    uint64_t reclaim_leader;
};

/* An open file at the master. */
struct handle {
    /* constant once it is attached to its inode */
    struct context context; /* with the session and the handle's number */
    struct client_session *session;
    struct open_inode *inode; /* NULL: not attached */
    bool read, write;
    ProtobufCBinaryData proof;
    struct saved_file *saved; /* may be NULL */

    uint64_t delegated_change; /* the file's counter, if it is delegated; or 0 */
    uint64_t idle_ms;          /* since when it has no descriptor; 0: it is not in that list */
    struct handle *prev_idle, *next_idle;
    bool is_ahead;             /* it has had no descriptor yet */
    struct location *location; /* of its first chunk, until then; may be NULL */

    uint32_t refs; /* descriptor and cache */
    struct handle *prev, *next;
};

/* Releases that travel with another request. */
struct carried_releases {
    struct handle *handles;
    uint64_t numbers[CARRIED_RELEASES_MAX];
};

/* An owner that holds a lock which it took through this handle. */
struct lock_user {
    struct lock_owner owner;
    const struct handle *handle;
    struct saved_lock *saved; /* may be NULL */
    struct lock_user *next;
};

/* It exists as long as it has handles. */
struct open_inode {
    uint64_t number;
    pthread_mutex_t turn; /* held through a numbered lock request; comes before the client's lock */
    struct handle *handles;
    struct shared_cache *caches; /* the first is current; the writers of the others have failed */
    struct lock_set locks;
    struct lock_user *lock_users;
    struct saved_lock **saved_locks;
    uint32_t saved_lock_count;
    enum { LOCKS_AT_MASTER, LOCKS_DELEGATED, LOCKS_RECALLED } lock_state;
    uint64_t lock_grant;     /* the request that got the delegation */
    uint32_t locks_taken;    /* at the master, since the last delegation */
    uint32_t lock_waits;     /* calls that may have a ticket at the master */
    bool is_returning_locks; /* a job for that is posted */
    bool is_discarding;      /* a failed writer's bytes are being cut off; new writers wait */
    UT_hash_handle hh;
};

/* Its requests use the handles that it refers to, which may outlive their descriptors. But once
 * only readers are left it gives up those that can write, which the master counts as writers. */
struct shared_cache {
    /* constant */
    struct file_cache *cache;
    struct client_session *session;
    struct open_inode *inode;

    /* each may be NULL */
    struct handle *for_read;  /* can only read */
    struct handle *for_both;  /* did the reads before there was a for_read */
    struct handle *for_write; /* the writer's */

    uint32_t writers; /* descriptors that are open for writing */
    uint32_t refs;
    struct shared_cache *next;
};

/* A file of gfs_open_at that belongs to a session. Constant. */
struct descriptor {
    struct gfs_file file;
    struct handle *handle;
    struct shared_cache *shared;
    bool was_contended; /* at its open, the file had a writer and another client */
};

/*
 * Plain calls, for client/lib/path. Pass &INODE_PLAIN as `call`, with a base of 0. Every master
 * understands a plain request: it has no context, uses no session and follows no links. A mode of 0
 * selects the default. The call and its file ignore the other open files of the connection.
 */
extern const struct gfs_call INODE_PLAIN;
/* Asks the leader about the present, whatever the connection's options. */
enum gfs_err inode_lookup(struct gfs *fs, const char *what, const char *path, call_take_fn *take,
                          void *arg) GFS_MUST_CHECK;
/* STALE_HANDLE unless the master says that the inode is that directory, or has a name below it. */
enum gfs_err inode_check_within(struct gfs *fs, uint64_t inode, uint64_t dir,
                                const struct gfs_call *call) GFS_MUST_CHECK;
/* gfs_setattr_at, with changes that gfs_inode.h cannot express. ret_changed may be NULL. */
enum gfs_err inode_setattr(struct gfs *fs, const char *what, const char *path,
                           const Gfs__SetattrRequest *changes,
                           uint64_t *ret_changed) GFS_MUST_CHECK;
/* gfs_list_at, which may also count the replicas of each entry (-1: not counted). */
enum gfs_err inode_list(struct gfs *fs, const char *path, const char *after, uint32_t limit,
                        bool counts_replicas, struct gfs_listing **ret_listing) GFS_MUST_CHECK;
int inode_listing_replicas(const struct gfs_listing *listing, size_t index);
int64_t inode_listing_saved_bytes(const struct gfs_listing *listing, size_t index);

/* gfs_watch without a queue and a thread. NULL ends it. */
enum gfs_err inode_watch_at_once(struct gfs *fs,
                                 const struct inode_watcher *watcher) GFS_MUST_CHECK;
/* The watcher could use a name lease on the directory now, and for a while. */
void inode_want_name_lease(struct gfs *fs, uint64_t dir);

/* Opens a file for reading without a request, if this caller has a delegation of it. `attr` is what
 * the watcher knows; NULL: that may be outdated. */
bool inode_reopen(struct gfs *fs, uint64_t inode, const struct gfs_inode_attr *attr,
                  const struct gfs_caller *caller, struct gfs_file **ret_file);
/* A descriptor for an attached handle. */
enum gfs_err open_again(struct handle *take_handle, uint32_t chunk_size_bytes, uint64_t size_bytes,
                        struct gfs_file **ret_file) GFS_MUST_CHECK;
/* Not 0: this session alone uses the file. The number stays the same for as long as that lasts. */
uint64_t inode_sole_use(struct gfs_file *file);
/* For this client's own changes, which the master recalls nothing for. Inode 0: of all files. */
void inode_return_delegations(struct gfs *fs, uint64_t inode);

/* Begins a session unless there is one, and returns its id. */
enum gfs_err inode_begin_session(struct gfs *fs, uint64_t *ret_id) GFS_MUST_CHECK;
/* The same within that time, and before other calls. BUSY: a limit on sessions is reached. */
enum gfs_err inode_try_session(struct gfs *fs, uint32_t budget_ms) GFS_MUST_CHECK;
/* From now on, calls wait as in an outage while a wrong clock makes a self-renewing certificate,
 * ours or a server's, look expired. */
void inode_outlast_wrong_clocks(struct gfs *fs);
/* The members of the group as they are known now, as a list for gfs_connect. Empty: it is none. */
void inode_list_masters(struct gfs *fs, char ret_masters[SAVED_MASTERS_BYTES]);

/* A flag of gfs_open_at: a directory can be opened for reading, to lock it. */
#define INODE_CALL_DIRECTORY (1U << 23)
/* A flag of a call: Context.restores. */
#define INODE_CALL_RESTORES (1U << 25)
/* A flag of a synchronous call: call->arg is Context.granted_key. */
#define INODE_CALL_GRANTED (1U << 26)
/* A flag of a call, on a connection with a watcher: call->arg is a struct inode_extras with zeroed
 * results. */
#define INODE_CALL_EXTRAS (1U << 24)
/* What spares further requests. An older master gives none of it. */
struct inode_extras {
    /* Of a listing. Not 0: its caller may list it again while inode_listing_grant is this. */
    uint64_t listing_grant;
    bool wants_delegation;     /* set by the caller of an open for reading, or of a listing */
    struct prefetch *prefetch; /* likewise, for the files that are opened ahead; may be NULL */
    bool wants_chunk;          /* set for a temporary file. REQUIRES: a master of format 5 */

    /* Of a change of names, if has_dirs. Inode 0: none. */
    bool has_dirs;
    struct gfs_inode_attr dirs[2]; /* afterwards */
    uint64_t named[2];             /* have lost a name, or were moved */
    /* Of a lock: as from gfs_stat_at with GFS_CALL_AFTER_INVALIDATIONS. Inode 0: not given. */
    struct gfs_inode_attr attr;
    bool is_downgrade; /* of an exclusive lock, which needs none */
    bool is_local;     /* no other client has changed the file unnoticed, so it needs none either */
};

/* 0: the session has no lease for its delegations. */
uint64_t inode_listing_grant(struct gfs *fs);
/* Whether the master may have ended the session by now. The watcher learns of that only later. */
bool inode_may_have_expired(struct gfs *fs);

/* Adds the writes that the file has not committed to attributes of the master, without waiting.
 * False: they are older than its last commit, or it has failed. */
bool inode_add_unsynced(const struct gfs_file *file, struct gfs_inode_attr *inout_attr);

static inline bool inode_has_watcher(const struct inode_client *client)
{
    return client->watcher.invalidate != NULL;
}

/* The INODE_CALL_ flags that its calls may have. */
static inline uint32_t inode_call_flags(const struct inode_client *client)
{
    return INODE_CALL_RESTORES | INODE_CALL_GRANTED | INODE_CALL_DIRECTORY |
           (inode_has_watcher(client) ? INODE_CALL_EXTRAS : 0);
}

/* NULL: the file does not belong to a session. */
static inline struct descriptor *descriptor_of(struct gfs_file *file)
{
    return file->shares_cache ? container_of(file, struct descriptor, file) : NULL;
}

static inline uint64_t inode_file_session(const struct gfs_file *file)
{
    return file->context->msg.session;
}

/* Whether the lock's owner holds any range of the file. */
bool inode_holds_lock(struct gfs_file *file, const struct gfs_lock *lock);
/* It approves each session that this thread's next calls choose, unless they use an open file. Its
 * own calls are exempt. NULL: none. */
typedef enum gfs_err inode_guard_fn(void *arg, uint64_t session);
void inode_set_guard(inode_guard_fn *guard, void *arg);

/* ---- changes that return before they are durable (docs/internals/delegations.md) ---- */

/* One at a time. SESSION_EXPIRED: the batch's session has ended. */
enum gfs_err inode_write_back(struct gfs *fs, struct inode_batch *inout_batch) GFS_MUST_CHECK;
/* `lost` may be NULL, runs under the client's lock, and is told of changes that may be lost. */
void inode_watch_losses(struct gfs *fs, void (*lost)(void *arg, uint32_t count, const char *why),
                        void *arg);
void inode_note_lost_changes(struct gfs *fs, uint32_t count, const char *why);
/* Waits until the changes that a predecessor has had early replies for are durable or lost. */
enum gfs_err inode_sync_changes(struct gfs *fs) GFS_MUST_CHECK;
/* IO, once, after a loss. */
enum gfs_err inode_take_lost_changes(struct gfs *fs) GFS_MUST_CHECK;

/* ---- surviving the process (docs/internals/mount-restart.md) ---- */

struct inode_resume_args {
    struct saved *saved;     /* it must outlive the connection */
    uint32_t pid;            /* for the list of sessions; 0: this process */
    const uint64_t *written; /* inodes to which the predecessor may have sent writes */
    size_t written_count;
    /* Gets each file that was open, with its locks. False: it is closed. */
    bool (*claim)(void *arg, uint64_t tag, struct gfs_file *file);
    void *arg;
};

/* Takes over the session in `saved`, if there is one, and saves it there from now on. It may wait
 * for the cluster, and aborts if memory is out. REQUIRES: `fs` has had no session. */
enum gfs_err inode_resume(struct gfs *fs, const struct inode_resume_args *args) GFS_MUST_CHECK;
/* For `claim`. The tag is 0 at first. */
void inode_tag_file(struct gfs_file *file, uint64_t tag);
/* The changes that this thread makes next belong to a numbered request. If a successor makes them
 * again for that number, the master applies them once. 0: none. */
void inode_set_request(uint64_t number);

/* gfs_policy_get_at, whose reply goes to `take`. */
enum gfs_err inode_ask_policy(struct gfs *fs, uint64_t base, const char *path, call_take_fn *take,
                              void *arg, const struct gfs_call *call) GFS_MUST_CHECK;

#endif
