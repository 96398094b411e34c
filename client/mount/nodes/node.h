/* node: the state of client/mount/nodes. Only that module changes it. Layer 5. */
#ifndef CLIENT_NODES_NODE_H
#define CLIENT_NODES_NODE_H

#include <uthash.h>

#include "client/lib/batch/batch.h"
#include "client/lib/saved/saved.h"
#include "gfs_inode.h"

#define NODE_CACHE_S   600U   /* for which the kernel may cache a reply */
#define NODE_REPLY_MS  50U    /* within which the kernel handles a reply, by its clock */
#define NODE_HOLD_MS   200U   /* the longest that an invalidation is held back */
#define NODE_WALK_MS   1000U  /* from passing a name to the request about its inode */
#define NODE_NO_PAGES  (-1)   /* as an offset */
#define NODE_STAMPS    16384U /* a collision costs one uncached reply */
#define NODE_LOG_MAX   1024U  /* changes that the master lacks */
#define NODE_DIRS_KEPT 384U   /* beyond so many, delegations of directories are returned */
#define NODE_QUEUE_MAX 32U    /* reads or queries of one inode that run at once */

enum node_queue {
    NODE_CHANGES,
    NODE_READS,
    NODE_QUERIES,
    NODE_QUEUES,
};

enum node_wait {
    NODE_NO_WAIT,
    NODE_FOR_PLACE,
    NODE_FOR_RATE,
    NODE_FOR_TIME, /* it keeps its place */
    NODE_FOR_SYNC,
    NODE_FOR_DROP,
    NODE_FOR_RESIZERS,
    NODE_FOR_EXTENSIONS,
    NODE_FOR_ALL_DROPS,
    NODE_FOR_CLOSES,
    NODE_FOR_MEMORY,
    NODE_FOR_LOG,
    NODE_FOR_GRANT,
};

/* The part of an operation that the core sees. */
struct node_task {
    struct node *node;
    struct node *awaited; /* another one, for whose drop it waits; usually NULL */
    uint64_t ticket;      /* the table's clock before it asked the cluster */
    uint64_t began_ms;    /* by the kernel's clock, like all times of caches and names */
    uint64_t earliest_ms; /* its system call began no earlier */
    uint64_t walked_ms;   /* began_ms, or that of a slow request of the same call */
    uint32_t thread;      /* 0: unknown */
    unsigned name_hash;   /* of a lookup */
    bool is_retry;        /* of a system call that got ESTALE */
    bool repeats_refused; /* the last request of its thread was the same lookup, and got ESTALE */
    bool is_past_end;     /* a repetition that resolves one path and creates nothing has ended */
    uint64_t request;     /* the kernel's number for it */
    bool is_resent;       /* a predecessor has read its request */
    bool has_place;       /* in `queue` */
    bool is_stalled;
    bool has_paused;
    bool is_writing, fills_pages;
    bool keeps_attr; /* node->attr, with the unsynced writes, shows what it has done */
    bool is_truncating;
    bool repeats_read;
    bool awaits_returns; /* with NODE_FOR_LOG: also until no directory is delegated */
    enum node_queue queue;
    enum node_wait wait;
    uint64_t until;        /* a time or a number, by `wait` */
    uint64_t memory_bytes; /* that it waits for, or has */
    struct node_task *prev, *next;
    struct {
        uint64_t offset, end;
        uint64_t written_at;     /* when the last write into these pages ended */
        uint64_t waits_until_ms; /* it counts as waiting for a lower read, and higher ones for it */
        uint64_t size_seen_ms;   /* when the shell began to look at the kernel's size; 0: never */
        uint64_t seen_size;      /* UINT64_MAX: it has found none */
        uint32_t size_checks;
        struct node_task *prev, *next;
    } read; /* of one that fills pages */
};

/* An open file or directory. */
struct node_handle {
    struct node *node;
    bool may_be_mapped; /* for writing; the kernel does not tell */
    bool is_unsynced;
    enum gfs_err error; /* of a sync, not reported yet */
    struct node_handle *prev, *next;
};

/* What the kernel may have cached of an inode. */
struct node_cache {
    bool has_attrs;
    bool has_pages;
    uint64_t attr_change; /* of all attributes that it has; 0: they differ */
    uint64_t page_change; /* its pages are at least of this version; 0: unknown */

    uint64_t size;            /* as last given or written */
    uint64_t size_min;        /* to which it has been raised */
    uint64_t size_max;        /* the largest that it may have */
    uint64_t size_limit;      /* a larger size may expose zeros */
    uint64_t next_limit;      /* the same after the running invalidation */
    bool has_size;            /* it is known to have `size` */
    bool is_size_assumed;     /* only because a request seemed to be later than an invalidation */
    bool is_size_sent;        /* it will have it once it has handled the last reply */
    uint32_t replied_thread;  /* of the replies that may change its size; 0: several */
    uint32_t fresh_thread;    /* waited for the last invalidation, so its requests are later */
    uint64_t fresh_ms;        /* than this */
    uint64_t replies_end_ms;  /* when it has handled those replies; 0: it has */
    uint64_t old_size_end_ms; /* likewise, for those with the previous size */
    uint64_t given_ms;        /* of the last reply with any size */
    uint32_t given_thread;    /* of the replies since NODE_REPLY_MS before that; 0: several */
    uint64_t grown_at, shrunk_ms;
    bool refuses_resent; /* the predecessor would have refused the short reads that it had */
    uint64_t dropped_at; /* when its pages were; 0: a reply or an invalidation has followed */
    uint64_t refused_ms; /* of the last failed read, whose repetition is later */
    uint64_t lowered_ms, lowered_to;    /* of the last short read that may have lowered its size */
    uint64_t touched_ms;                /* since then it has accepted the replies to requests */
    uint64_t truncated_ms, extended_ms; /* by this mount; the latter past its pages */
    uint64_t early_offset, early_ms;    /* of the last read that ended below its size */
    uint64_t unfilled_from, unfilled_end; /* it may have pages without data here */
    bool has_written_pages;               /* which may be without data too */
    bool has_shrunk;       /* since the last write, so the kernel has dropped pages by itself */
    bool is_shrinking;     /* something has crossed each reply with a smaller size */
    bool was_bypassed;     /* by a write, after whose reply the kernel drops its pages too */
    bool is_size_given;    /* while it was not known, since the last invalidation began */
    bool is_unfilled_anew; /* since the last invalidation began */
    bool is_touched_anew;  /* since the last invalidation ended */
    uint32_t holds;        /* callers that are fetching the size */
    uint64_t holds_end_ms;
};

struct node_invalidation {
    bool wants_attrs;
    int64_t wanted_offset;
    uint64_t wanted_change;
    uint64_t wanted_ms;
    uint64_t not_before_ms;
    uint32_t misses; /* in a row, because the kernel did not have the inode */

    bool is_running;
    bool is_partial; /* it leaves the wanted pages to a later one */
    bool is_stuck;   /* it may be waiting for a page of a stalled read or write */
    int64_t offset;
    uint64_t change;
    uint64_t began_ms, ended_ms;
    uint64_t begun, ended; /* so far, without partial ones */

    uint64_t listed_at, listed_ms; /* in the table's `dropping`; 0: it is not */
    struct node *prev, *next;
};

/* See growth.c. */
struct node_growth {
    bool wants_follow, is_following;
    uint32_t extensions; /* running */
    uint64_t end;        /* the largest size of those, which may yet undo a smaller one */
    uint32_t writer;     /* the thread of the last write that has extended the file */
    uint64_t written_at;

    uint64_t empty_end;  /* of the page that the last one may have added without data; 0: none */
    uint64_t ended_ms;   /* of that one */
    bool is_empty_stale; /* the running invalidation drops that page */
};

/* A thread that may still zero the rest of the file's last page, or read those zeros. */
struct node_resizer {
    struct node *node; /* held */
    uint64_t replied_at;
    void *copy;
    struct node_resizer *prev, *next, *next_of_caller;
};

/* The last write(2) through the kernel's pages. It sends one at a time. */
struct node_page_write {
    const struct node_task *task; /* NULL: it has ended */
    uint64_t offset, end;
    bool is_overwritten; /* by a read, in the kernel's pages */

    /* The next one, which the kernel may have copied into its pages already. */
    uint64_t next_ms; /* when its thread got the last reply, or may have got a page */
    uint64_t next_at; /* when it got that reply; 0: no write is announced */
    uint32_t next_thread;
    bool is_next_dropped;   /* pages have been dropped since that reply */
    uint64_t refilled_page; /* the first that has been read since such a drop */
};

/* Changes of mode, owner and times that go to the master with the next sync. */
struct node_deferred {
    uint32_t which; /* enum gfs_set_flags */
    struct gfs_inode_attr attr;
    uint32_t uid, gid; /* of the caller */
    struct node_handle *handle;
};

struct node_sync {
    bool is_wanted, is_running;
    bool has_failed; /* since the first handle was opened */
    bool is_crossed; /* another client has changed the data, and may have cut unsynced writes off */
    bool wants_data, wants_times; /* of the next sync's waiters */
    bool is_shown;                /* the running one, in node->attr */
    bool is_data_only;            /* the last one that began: the file's times may not be durable */
    uint64_t due_ms;
    uint64_t latest_ms; /* further writes delay it no longer */
    uint64_t begun, ended;
    uint64_t dirty_bytes, running_bytes;
    uint64_t memory_bytes; /* those two, and what its writes have reserved */
    uint64_t closed_at;    /* in the table's `closed`; 0: it is not */
    uint64_t closed_sync;  /* the one that ends that */
    struct node *prev, *next;
};

/* The table's clock at the last changes of an inode. */
struct node_stamps {
    uint64_t attrs, xattrs;
    /* Since then, `attrs` has moved only for changes that left the counter at `change` or below. */
    uint64_t since, change;
};

/* For whom a directory is delegated. */
struct node_user {
    struct gfs_caller caller;
    bool is_sent; /* otherwise requests are those of the connection's user */
    uint32_t groups[];
};

/* A page of a directory's entries. */
struct node_listing {
    struct gfs_listing *entries;
    uint64_t ticket; /* taken before it was fetched */
    uint64_t change; /* the directory's counter by then; 0: not known */
    uint32_t refs;
    uint64_t grant;         /* as from inode_listing_grant; 0: none */
    struct node_user *user; /* of that; may be NULL */
};

/* See writeback.c. */
struct node_delegation {
    struct node *dir; /* held */
    struct node_user *user;
    enum { NODE_DIR_WANTED, NODE_DIR_ASKED, NODE_DIR_HELD, NODE_DIR_RETURNING } state;
    bool is_in_request; /* that returns it */
    bool is_expected;   /* to be listed and removed soon */
    uint64_t id;
    struct inode_dir_grant grant; /* inode 0: none yet */
    uint64_t made_at, parent;     /* the change that has made it, and where; 0: the master has */
    struct node_listing *listing; /* the last that had all its entries; may be NULL */
    uint64_t used_ms;
    struct node_delegation *prev, *next;
};

struct node_change {
    struct batch_change what;
    struct node *dir, *dir2, *target, *replaced; /* held; the second and the last may be NULL */
    struct node_handle *handle;                  /* of what.file; the shell holds it */
    uint64_t position;                           /* among all changes of this table, from 1 */
    bool follows_loss;                           /* of a closed file's data, on which it may rely */
    bool is_lost;
    struct node_change *prev, *next;
};

struct node_log {
    bool is_enabled;                     /* the session may have delegations of directories */
    struct node_delegation *delegations; /* the least recently used first */
    uint32_t delegation_count;
    uint32_t bars; /* operations during which none is asked for */
    uint64_t refused_until_ms;
    bool returns_all, is_all_sent;

    struct node_change *changes;
    struct node_change *ended; /* for the shell to free */
    uint32_t count;
    uint64_t appended, settled, awaited; /* positions */
    uint64_t session, first_number;      /* the master's number for the first of `changes` */
    struct inode_grant inodes;
    void *copy;         /* tells a successor that changes are lost */
    bool has_cancelled; /* changes, whose effects are not yet invalidated */

    uint32_t removals; /* by this mount, since its last other change of names */
    uint64_t removed_ms;

    bool is_sending;
    uint64_t due_ms, retry_ms;
    uint64_t failed_at;
};

/* A node's part in the log. */
struct node_logged {
    uint32_t count;
    uint32_t which; /* of the attributes that those changes set */
    uint32_t nlink; /* after the last one that has changed it */
    uint64_t last;  /* the position of the last one */
    uint64_t dir;   /* in which that was made */
    uint64_t settled_at;
    bool is_new; /* no other client can have opened it yet */
};

/* The ctime that a file showed while it had unsent changes. The master stamps those later, which
 * git would take for an edit. So this one stays until the next change. */
struct node_ctime {
    int64_t time_ns; /* 0: none */
    uint64_t change; /* the counter after those changes, as far as they have arrived */
};

/* It exists while the kernel or an operation refers to it, or it has an error to report. */
struct node {
    uint64_t inode;
    uint64_t lookups;
    uint64_t linked_ticket; /* of the last request that found it with a name */
    void *copy, *attr_copy; /* saved records; may be NULL */
    void *size_copy;        /* while it has handles, or is about to */
    uint64_t copied_sizes[4];
    uint32_t refs;
    uint32_t interrupted; /* changes that run although their callers have left */

    struct gfs_inode_attr attr; /* the latest from the master; mode 0: none yet */
    uint64_t attr_ticket, learned_at;
    struct node_ctime shown_ctime;
    struct node_stamps stamps;
    uint64_t no_xattrs_ticket; /* of a reply that showed none; 0: there was no such reply */
    struct node_deferred *deferred;
    char *target; /* of a symbolic link; may be NULL */
    void *target_copy;

    struct node_cache cache;
    struct node_invalidation invalidation;
    struct node_growth growth;
    struct node_resizer *resizers;                          /* oldest first */
    struct node_name *names, *stale_names, *repeated_names; /* in this directory */
    uint32_t valid_stale_count; /* of the last two lists: moved or evicted, not outdated */
    bool is_invalidating_name;  /* the first stale one */
    /* Outdated names that lead to it, and when the kernel lost the last of them. The root's stand
     * for all directories and symbolic links. */
    uint32_t lost_names;
    uint64_t lost_ms;

    struct node_absence *absence; /* which names this directory lacks; NULL: not known */
    uint64_t name_added_at;       /* or may have been */
    bool may_gain_name;           /* at any time, by a request that was given up */

    struct node_delegation *delegation; /* of this directory; may be NULL */
    uint64_t refused_until_ms;
    struct node_logged logged;

    struct node_handle *handles;
    struct node_handle *creator;
    uint64_t created_ms;
    uint32_t generation; /* see nodes_dir_removed */
    uint32_t maker;      /* the thread that made this directory; 0: unknown */
    uint32_t mappable_count;
    uint32_t writes, truncations; /* running */
    uint64_t write_end, written_at;
    struct node_task *page_reads;
    struct node_page_write page_write;
    struct node_sync sync;
    enum gfs_err error; /* of a sync, for the next fsync */
    bool has_loss;      /* that error came after a close had succeeded */
    void *loss_copy;
    bool is_restored; /* `lookups` counts all of a predecessor's as one, and there may be none */
    bool is_outdated; /* everything was invalidated while it was packed */
    bool is_kept;     /* for that error alone */

    /* Since the first handle was opened. */
    bool was_locked, was_locked_exclusively;
    struct node_handle *append_holder, *close_holder;
    struct {
        uint64_t sole_use; /* as from inode_sole_use, before it looked for the end */
        uint64_t end, written_at;
    } last_append;

    struct node_task *waiting;
    struct node_task *queues[NODE_QUEUES];
    uint32_t running[NODE_QUEUES];
    uint32_t stalled_tasks, stalled_reads, repeated_reads;

    struct node **list; /* the table's `ready`, `timed` or `idle`, or NULL */
    uint64_t due_ms;
    struct node *prev, *next;
    UT_hash_handle hh;
};

/* What is left of an idle file's node, in a third of the memory. */
struct node_packed {
    struct gfs_inode_attr attr;
    uint64_t lookups;
    void *copy;
    uint64_t packed_at, changed_at, attr_ticket, no_xattrs_ticket, linked_ticket;
    uint64_t attr_change, page_change, size, size_limit;
    struct node_stamps stamps;
    struct node_ctime shown_ctime;
    bool has_attrs, has_pages, is_size_assumed, is_restored;
    UT_hash_handle hh;
};

struct node_table {
    struct saved *saved; /* keeps copies of what a successor must know; NULL: there will be none */
    uint64_t memory_max_bytes;
    uint32_t names_max;
    bool spares_names; /* see nodes_spare_names */

    uint64_t now_ms;
    uint64_t lag_ms;   /* of the kernel's clock */
    bool is_restoring; /* that clock stands still, because no request is served */
    uint64_t due_ms;   /* when to call nodes_next again */
    uint64_t clock;    /* counts events */
    struct node *root;
    struct node *nodes;         /* as many as the kernel keeps */
    struct node_packed *packed; /* the rest of them, oldest first */
    struct node *ready, *timed, *idle;
    uint32_t kept_count;

    /* Threads that may not have handled their last reply. The lists are oldest first. */
    struct node_caller *callers, *runnable, *unchecked;

    /* The clock at the last change of whatever hashes there. */
    uint64_t name_stamps[NODE_STAMPS];
    struct {
        uint64_t inode; /* of `since` and `change` */
        struct node_stamps stamps;
    } inode_stamps[NODE_STAMPS]; /* of those without a node */
    uint64_t all_stamp, any_name_stamp;
    struct node_name *names; /* in the order in which they were given */
    uint32_t stale_count;
    uint64_t dropped_name_ms;      /* when a name that seemed right last ceased to be tracked */
    uint64_t doubted_ms;           /* that time, as of the last invalidation of an untracked name */
    struct node_absence *absences; /* the least recently used first */
    uint32_t absence_count;
    size_t listed_count;   /* entries in their listings */
    uint64_t lease_end_ms; /* of the name lease */
    struct inode_filter leased_dirs;
    struct node_retry *retries;       /* oldest first */
    struct node_retry *timed_retries; /* in the order of their ends */
    struct node *dropping;            /* files with wanted or running invalidations, oldest first */
    uint32_t dropping_count;
    uint32_t stuck_count; /* of the invalidations */

    struct node_log log;
    struct node *closed; /* whose closes did not wait for their syncs, oldest first */
    uint32_t loss_count; /* nodes with has_loss */
    bool has_new_loss;   /* for nodes_take_loss */
    bool has_given_root; /* its attributes */
    uint64_t memory_bytes;
    uint64_t full_ms; /* since when no write has found memory; 0: the last one did */
    struct node_task *memory_waiting, *waiting;
};

#endif
