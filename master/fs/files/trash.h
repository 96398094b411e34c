/*
 * trash: what was removed or replaced, until its time is over. Floor 5, pure; part of namespace.h.
 *
 *        ns_remove, ns_rename, ns_publish with a bin           ns_undelete
 *   named ------------------------------------> in the trash ------------> named
 *     |                                              | ns_trash_expire, ns_trash_purge
 *     | without a bin                                v
 *     +-----------------------------------> being given back (ns_reap) --> gone
 *
 * A tree goes there whole, in one change that does not depend on its size: its inodes and names
 * stay as they are, only the name of its top is taken away. Nothing in the trash is written any
 * more (ns_is_removed); it can be read by whoever has it open. What a name stood for before it was
 * moved is remembered in the same table (past.h) and for the same time.
 */
#ifndef MASTER_TRASH_H
#define MASTER_TRASH_H

#include "master/fs/inodes/inodes.h"

/* One removal. Pointers are valid until the next mutation. */
struct ns_trash_entry {
    const uint8_t *path; /* as it was then */
    size_t path_bytes;
    const uint8_t *by;
    size_t by_bytes;
    struct inode *inode;
    const struct inode *inner; /* of a listing: what had the path, if that is inside it; or NULL */
    int64_t removed_ms;        /* by the wall clock, for display */
    int64_t age_ms;            /* by the uptime, which decides when it expires */
    uint32_t keep_s;           /* 0: as long as the option says */
    uint64_t files, directories, bytes; /* all that it holds */
};

/* Where a walk of the trash stands; all zero: at the beginning, which is the oldest. */
struct ns_trash_place {
    uint64_t seq;
    uint32_t ref;
};

/* The next `count` entries at most whose path is this one or below it, or that are trees with this
 * path inside, looking at `look` records at most. *ret_more: there may be others behind the place.
 * BAD_PATH, NAME_TOO_LONG. */
enum gfs_err ns_trash_list(const struct namespace *ns, const void *path, size_t path_bytes,
                           struct ns_trash_place *inout_place, size_t look,
                           struct ns_trash_entry *ret_entries, size_t count, size_t *ret_count,
                           bool *ret_more) GFS_MUST_CHECK;

struct ns_undelete_args {
    const void *path; /* something removed, or below something removed */
    size_t path_bytes;
    const void *to; /* NULL: where it was */
    size_t to_bytes;
    bool recursive;    /* a directory, with all below it */
    uint32_t uid, gid; /* owner of directories created above `to` */
};
/*
 * Gives what was removed last under this path a name again; directories above it are made when they
 * are not there. NOT_FOUND: nothing in the trash had this path. EXISTS: the name is taken. IS_DIR:
 * without recursive. NOT_DIR, PERM (the root), QUOTA. The changes must be journaled even on an
 * error. TOO_LARGE: directories above it were removed too often to search them all.
 */
enum gfs_err ns_undelete(struct namespace *ns, const struct ns_undelete_args *args, int64_t now_ms,
                         struct changes *changes, struct inode **ret_inode) GFS_MUST_CHECK;
/* Gives a free name to an inode that has none: it is in the trash, is being freed, or is only open.
 * It checks no quota. */
enum gfs_err ns_take_back(struct namespace *ns, struct inode *inode, struct inode *dir,
                          struct path_name name, int64_t now_ms,
                          struct changes *changes) GFS_MUST_CHECK;
/* Which entry, and what in it, an ns_undelete of this path would bring back. NOT_FOUND, TOO_LARGE.
 */
enum gfs_err ns_trash_find(const struct namespace *ns, const void *path, size_t path_bytes,
                           struct ns_trash_entry *ret_entry,
                           struct inode **ret_inode) GFS_MUST_CHECK;

struct ns_user;
struct ns_purge {
    const struct ns_user *user; /* only this user's entries; NULL: all */
    struct ns_trash_place place;
    uint64_t until;                              /* entries that come later are left alone */
    uint64_t entries, files, directories, bytes; /* so far */
    char holder[128]; /* path, perhaps cut, of a kept tree that contains the path */
};
void ns_purge_init(const struct namespace *ns, struct ns_purge *ret_purge);
/* Gives back entries whose path is this one or below it, `look` records at most in this slice. The
 * changes must be journaled even on an error. */
enum gfs_err ns_trash_purge(struct namespace *ns, struct ns_purge *purge, const void *path,
                            size_t path_bytes, size_t look, struct changes *changes,
                            bool *ret_more) GFS_MUST_CHECK;

/*
 * ---- the namespace as it was (namespace_at.c) ----
 * The time from which name history is known; false: there is none. Removals without a bin, and
 * purged entries, are missing from it in any case.
 */
bool ns_history_begin(const struct namespace *ns, int64_t *ret_since_ms);
/* Turns name history on or off. */
enum gfs_err ns_history_keep(struct namespace *ns, bool on, int64_t now_ms,
                             struct changes *changes) GFS_MUST_CHECK;
/* The time from which the directory's history is complete, within ns_history_begin. */
int64_t ns_dir_known_ms(const struct namespace *ns, const struct inode *dir);
/* How far a lookup can be trusted. All zero before it. */
struct ns_trace {
    bool is_dated;    /* found: each name on the path has a known start time */
    int64_t known_ms; /* not found: ns_dir_known_ms of the directory that lacked the name */
};
/* As ns_lookup, at a past time. Finds inodes that still exist; their contents are the current
 * ones. */
enum gfs_err ns_lookup_at(const struct namespace *ns, const struct ns_user *user,
                          const struct ns_address *address, int64_t at_ms, struct ns_trace *trace,
                          struct inode **ret_inode) GFS_MUST_CHECK;
/* A listing as of then is in two parts: what ns_list gives, less what was not there, ... */
size_t ns_keep_at(const struct namespace *ns, int64_t at_ms, struct ns_entry *entries,
                  size_t count);
/* ... and what is not there any more, in the order in which it went: an entry of both parts counts
 * once. Looks at `look` records at most. */
void ns_list_past(const struct namespace *ns, const struct ns_user *user, const struct inode *dir,
                  int64_t at_ms, struct ns_trash_place *inout_place, size_t look,
                  struct ns_entry *ret_entries, size_t max, size_t *ret_count, bool *ret_more);

/* Evicts about so many bytes (times their goal), at most `look` records: short-lived files first,
 * and of those the ones removed longest ago. Returns how many bytes. */
uint64_t ns_trash_give_back(struct namespace *ns, uint64_t bytes, uint32_t look, int64_t now_ms,
                            struct changes *changes);
bool ns_trash_is_over_limit(const struct namespace *ns);
/* Evicts records in the same order while there are too many, `look` at most. Returns how many; that
 * may be 0 while it searches for the next one. */
uint32_t ns_trash_trim(struct namespace *ns, uint32_t look, int64_t now_ms,
                       struct changes *changes);
/* Checks the next `look` records, round-robin, and drops the expired ones. Their age is
 * measured by the uptime (super.h); now_ms is the wall time. */
void ns_trash_expire(struct namespace *ns, uint32_t keep_s, uint32_t look, int64_t now_ms,
                     struct changes *changes);
#endif
