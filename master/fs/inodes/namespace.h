/*
 * namespace: the tree of files and directories, and which chunks each file has. Floor 5, pure: no
 * I/O, no clock; the master loop's thread only.
 *
 *   path --(parent, name) index--> inode --chunks by index--> chunk (chunkmap.h)
 *
 * Every mutating function takes `changes`: on success it has appended the key puts and deletes that
 * mirror what it did to memory (record.h); on failure it has at most saved records (save.h).
 * The caller hands the changes to journal_append, and replies when they are durable.
 * Call journal_full first: an operation that is done in memory must be journalled.
 *
 * struct inode pointers stay valid until the inode is removed; hold ids across events.
 * A file may have several names (links.h) or none: see ns_create and orphans.h.
 */
#ifndef MASTER_NAMESPACE_H
#define MASTER_NAMESPACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/base.h"
#include "gfs_err.h"
#include "gfs_limits.h"
#include "master/chunks/map/chunkmap.h"
#include "master/core/tables/tables.h"
#include "path.h"

#define NS_ROOT_INODE       1u
#define NS_FILE_CHUNKS_MAX  (1u << 20)
#define NS_TARGET_MAX_BYTES (GFS_PATH_MAX_BYTES - 1) /* of a symbolic link */
#define NS_LIST_MAX         1000u
#define NS_ID_RANGE         (1u << 20) /* ids that a start claims */
#define NS_CLOCK_SKEW_MS    60000 /* by which the wall times of an earlier leader may be ahead */

struct auth_ids;
struct Gfs__RareRecord;
struct namespace;
struct inode;
struct dentry;

struct ns_bytes {
    const uint8_t *data;
    size_t len_bytes;
};

enum inode_type { /* as FileType on the wire */
                  INODE_FILE = 1,
                  INODE_DIR = 2,
};

struct inode_attr {
    uint64_t inode;
    enum inode_type type;
    bool anonymous;
    bool encrypted;
    bool goal_is_set;
    uint64_t length_bytes;
    uint64_t below_bytes; /* of a directory: the length of all files below it */
    uint32_t goal;
    uint32_t chunk_size_bytes;
    int64_t mtime_ms;
    int64_t ctime_ms;
    int64_t atime_ms;
    uint32_t mtime_extra_ns; /* within the millisecond */
    uint32_t ctime_extra_ns;
    uint32_t atime_extra_ns;
    uint32_t mtime_sets; /* counts, and wraps; the mtime alone does not show every write */
    uint32_t format;     /* enum ns_file_format */
    uint64_t change;     /* as from ns_change */
    uint32_t mode;       /* of a symbolic link: with NS_MODE_LINK */
    uint32_t uid;
    uint32_t gid;
    uint32_t chunk_count; /* indexes in use: the highest + 1, holes included */
    uint32_t entry_count;
    uint32_t nlink; /* of a directory: 2 + its subdirectories */
};

struct ns_options {
    uint64_t seed;             /* random: keeps hash chains out of a peer's control */
    uint32_t goal_default;     /* of the root when it is made; 0: GFS_GOAL_DEFAULT */
    uint32_t chunk_size_bytes; /* default of new files; 0: GFS_CHUNK_SIZE_DEFAULT_BYTES */
    uint64_t inodes_max;       /* 0: 2^31. More: BUSY */
    uint64_t chunks_max;       /* 0: 2^31 */
    uint64_t xattr_max_bytes;  /* memory for extended attributes; 0: 1 GiB */
    uint64_t memory_max_bytes; /* memory for all metadata; 0: no limit */
    uint32_t cut_at_once;      /* chunks that a truncation gives back in one step; 0: default */
};

struct ns_counters {
    uint64_t files; /* anonymous ones too */
    uint64_t directories;
    uint64_t chunks;
    uint64_t length_bytes; /* of all files */
    uint64_t anonymous;
    uint64_t trash; /* removed trees waiting for ns_reap */
    uint64_t kept_entries, kept_files, kept_directories,
        kept_bytes; /* in the trash, of all these */
    uint64_t memory_bytes;
    uint64_t xattr_bytes, xattr_max_bytes;
};

/* Where the namespace came from, if it was restored or rebuilt. */
enum ns_origin_kind { NS_ORIGIN_OWN = 0, NS_ORIGIN_BACKUP = 1, NS_ORIGIN_CHUNKSERVERS = 2 };
struct ns_origin {
    enum ns_origin_kind kind;
    int64_t as_of_ms;
    uint32_t epoch;     /* older epochs belong to the lost master, which knew more */
    bool keeps_unknown; /* chunks in no file may be lost data: do not delete them */
    uint64_t recovery;  /* a random id; 0: none */
    bool is_unfinished; /* archives, mirrors and standbys may have what it has lost */
    int64_t lost_from_ms, lost_until_ms; /* of the lost changes; ns_begin_again sets the first */
};

/* An empty namespace without even a root: ns_format makes it, or image_load (image.h) fills it. */
enum gfs_err ns_new(const struct ns_options *options, struct namespace **ret_ns) GFS_MUST_CHECK;
void ns_free(struct namespace *ns);
/* Makes the root of a new cluster. */
enum gfs_err ns_format(struct namespace *ns, const uint8_t cluster_id[GFS_UUID_BYTES],
                       int64_t now_ms, struct changes *changes) GFS_MUST_CHECK;
/* The chunk map is the first member of the namespace. */
static inline struct chunkmap *ns_chunkmap(const struct namespace *ns)
{
    return (struct chunkmap *)ns;
}
/* For master/fs/tree/pending.h. The entries up to `durable` are durable. NO_MEMORY. */
enum gfs_err ns_pending_start(struct namespace *ns, uint64_t durable) GFS_MUST_CHECK;
void ns_pending_stop(struct namespace *ns);
void ns_counters(const struct namespace *ns, struct ns_counters *ret_counters);

/* ---- reading ------------------------------------------------------------------------------- */
/* NOT_FOUND, NOT_DIR (a file in mid-path), BAD_PATH, NAME_TOO_LONG. */
enum gfs_err ns_lookup(const struct namespace *ns, const void *path, size_t path_bytes,
                       struct inode **ret_inode) GFS_MUST_CHECK;
/* STALE_HANDLE: no such inode (any more). */
enum gfs_err ns_inode(const struct namespace *ns, uint64_t inode_id,
                      struct inode **ret_inode) GFS_MUST_CHECK;
/* Like ns_inode, for a change: STALE_HANDLE also if it, or a directory above it, was removed. */
enum gfs_err ns_inode_live(const struct namespace *ns, uint64_t inode_id,
                           struct inode **ret_inode) GFS_MUST_CHECK;
void ns_attr(const struct namespace *ns, const struct inode *inode, struct inode_attr *ret_attr);
uint64_t inode_id(const struct inode *inode);

/* Which symbolic links in a path are followed; as Follow on the wire. For KEY see keys.h. */
enum ns_follow { NS_FOLLOW_NONE, NS_FOLLOW_PARENTS, NS_FOLLOW_ALL, NS_FOLLOW_KEY };

/* How a request names a file (resolve.h). */
struct ns_address {
    uint64_t base; /* the inode that the path is relative to; 0: it is absolute */
    const void *path;
    size_t path_bytes; /* 0: the base itself */
    enum ns_follow follow;
    bool needs_name;       /* the base itself is NOT_FOUND, as an empty path is in POSIX */
    bool may_be_parent;    /* the whole path may be ".." */
    bool enters_snapshots; /* it makes views (master/fs/tree/views.h); else IN_SNAPSHOT */
};

/* A path and how far it leads. It borrows the path's bytes, and is valid until a name changes. */
struct ns_resolved {
    enum gfs_err err;      /* as from ns_lookup */
    struct inode *inode;   /* what the path names; NULL unless err is GFS_OK */
    struct inode *dir;     /* the last directory searched; NULL: the path ends in no name */
    struct path_name name; /* the component looked up there: the last, unless the walk failed */
    struct inode *entry;   /* what that name refers to, or the base; NULL: nothing */
    uint32_t depth;        /* components looked up */
    struct path path;      /* that has `name`: perhaps a link's target; zeroed if malformed */
    struct ns_address address;
    struct inode *base; /* where the walk began; NULL: it is gone */
    uint32_t links;     /* symbolic links followed */
    bool base_is_open;  /* for ns_access: the user has it open, so nothing above it is checked */
    /* Only for an object key. */
    struct inode *aside;     /* the file that has `name`, where the key needs a directory */
    struct dentry *shadowed; /* the escaped form of an object that has its plain name too */
};
void ns_resolve(const struct namespace *ns, const void *path, size_t path_bytes,
                struct ns_resolved *ret_at);
/* True if `name` in `dir` is the path's last component, or the first one that is missing. */
bool ns_resolved_has_name(const struct ns_resolved *at);
/* The inode's path, from the root or from the top of what was removed. Returns its length in bytes;
 * writes it when that is at most `cap`. */
size_t ns_path(const struct namespace *ns, const struct inode *inode, void *ret_path, size_t cap);
/* A directory with entries. */
bool ns_is_populated(const struct inode *inode);
/* The entry of a directory that has exactly one; otherwise NULL. */
struct inode *ns_only_entry(const struct namespace *ns, const struct inode *inode);
/* Its access control list; NULL: it has none. Valid as long as the namespace. */
const struct acl *ns_acl(const struct namespace *ns, const struct inode *inode);

struct ns_entry {
    struct path_name name; /* valid until the next mutation */
    struct inode *inode;
    const struct dentry *dentry; /* NULL: a name of the past */
};
/* Entries of a directory in byte order, those behind `after` (after_bytes 0: from the start), at
 * most max. Returns how many. NOT_DIR. */
enum gfs_err ns_list(const struct namespace *ns, const struct inode *dir, const void *after,
                     size_t after_bytes, struct ns_entry *ret_entries, size_t max,
                     size_t *ret_count, bool *ret_more) GFS_MUST_CHECK;

/* ---- names --------------------------------------------------------------------------------- */
/* Sends an inode that loses its name to the trash (trash.h). Without a bin it is freed at once
 * (CHUNK_QUEUE_AT_ONCE), and a rename leaves no history of the old name. */
struct ns_bin {
    const char *by;  /* who removed it, for display; cut when long */
    uint32_t keep_s; /* 0: the option's value at the time of expiry */
    bool forgets;    /* keep nothing, but mark the directory's history as incomplete */
};

struct ns_create_args {
    uint32_t goal;             /* 0: the directory's; above GFS_GOAL_MAX: INVAL */
    uint64_t expected_bytes;   /* QUOTA when that is too much already */
    uint32_t chunk_size_bytes; /* 0: default; not a power of two in limits: INVAL */
    uint32_t mode;             /* 0: 0644 */
    uint32_t uid;
    uint32_t gid;
    uint32_t scope;     /* of an anonymous file: ns_confine_scope of its creator */
    bool exclusive;     /* EXISTS if it is there; else an existing file is returned unchanged */
    bool anonymous;     /* no name until ns_publish */
    bool parents;       /* of an anonymous file: its directory may be missing */
    bool mode_is_exact; /* 0 is no permission at all */
    bool encrypted;     /* as if its directory had LABEL_ENCRYPTED */
    /* An empty anonymous file, or NULL. If a new file would have the same attributes, this one is
     * returned instead, and nothing is added to the changes. */
    struct inode *spare;
};
/* IS_DIR, NOT_FOUND (no parent), EXISTS, BUSY, ... For an anonymous file, `at` is where it will
 * be published; with `exclusive` it fails early with EXISTS when the name is taken already. */
enum gfs_err ns_create(struct namespace *ns, const struct ns_resolved *at,
                       const struct ns_create_args *args, int64_t now_ms, struct changes *changes,
                       struct inode **ret_inode, bool *ret_created) GFS_MUST_CHECK;
/* Gives an anonymous file its name, atomically. An existing file is replaced when `replace`, else
 * EXISTS; a directory there: IS_DIR. Not anonymous (any more): INVAL. A commit that belongs to it
 * is done before with ns_commit into the same changes: check with ns_publish_check first, so that
 * neither happens when the other cannot. */
enum gfs_err ns_publish(struct namespace *ns, struct inode *inode, const struct ns_resolved *at,
                        bool replace, const struct ns_bin *bin, int64_t now_ms,
                        struct changes *changes) GFS_MUST_CHECK;
/* The same, but quotas count the directory `leaving` as gone, because the caller removes it next.
 * It may be NULL. */
enum gfs_err ns_publish_instead(struct namespace *ns, struct inode *inode,
                                const struct ns_resolved *at, bool replace,
                                const struct inode *leaving, const struct ns_bin *bin,
                                int64_t now_ms, struct changes *changes) GFS_MUST_CHECK;
enum gfs_err ns_publish_check(const struct namespace *ns, const struct inode *inode,
                              const struct ns_resolved *at, bool replace) GFS_MUST_CHECK;
/* Drops an anonymous file and its chunks. INVAL when it is not anonymous. */
enum gfs_err ns_abandon(struct namespace *ns, struct inode *inode, int64_t now_ms,
                        struct changes *changes) GFS_MUST_CHECK;
/* parents: as mkdir -p. The root or an existing directory is EXISTS without parents. mode 0: 0755
 */
struct ns_mkdir_args {
    uint32_t mode;
    uint32_t uid;
    uint32_t gid;
    bool parents;
    bool mode_is_exact; /* as in ns_create_args */
    bool implied;       /* see keys.h; owner, group, mode and ACLs are those of the parent */
};
enum gfs_err ns_mkdir(struct namespace *ns, const struct ns_resolved *at,
                      const struct ns_mkdir_args *args, int64_t now_ms, struct changes *changes,
                      struct inode **ret_inode) GFS_MUST_CHECK;
/* Makes the directories that are missing above the name of an anonymous file, and advances the path
 * to them. Once it has made any, ns_publish of that file cannot fail. */
enum gfs_err ns_publish_parents(struct namespace *ns, const struct inode *file,
                                struct ns_resolved *inout_at, const struct ns_mkdir_args *args,
                                int64_t now_ms, struct changes *changes) GFS_MUST_CHECK;
/*
 * directory: the caller means a directory (a file: NOT_DIR); without it a directory is IS_DIR,
 * unless recursive. recursive: a file, or a directory with all below it; the tree disappears at
 * once and atomically. What has no bin is given back by ns_reap in slices. The root: PERM.
 */
enum gfs_err ns_remove(struct namespace *ns, const struct ns_resolved *at, bool directory,
                       bool recursive, const struct ns_bin *bin, int64_t now_ms,
                       struct changes *changes) GFS_MUST_CHECK;
/* Atomic. At `to`: a file is replaced by a file, an empty directory by a directory (as POSIX:
 * IS_DIR, NOT_DIR, NOT_EMPTY); no_replace: EXISTS. LOOP: `to` is inside `from`. Onto itself, or
 * another name of the same file: OK, no changes. CROSS_QUOTA: see links.h.
 * from_bin is for the name that it had, to_bin for what it replaces. */
enum gfs_err ns_rename(struct namespace *ns, const struct ns_resolved *from,
                       const struct ns_resolved *to, bool no_replace, const struct ns_bin *from_bin,
                       const struct ns_bin *to_bin, int64_t now_ms,
                       struct changes *changes) GFS_MUST_CHECK;
/* Gives back up to `max` inodes of removed trees and closed files, and updates the link counts that
 * the removal of a tree has changed. false: there is nothing left to do. */
bool ns_reap(struct namespace *ns, uint32_t max, int64_t now_ms, struct changes *changes);

#define NS_MODE_MASK   07777u
#define NS_MODE_STICKY 01000u /* of a directory: only the owner of a name takes it away */
#define NS_MODE_SETGID 02000u /* likewise: what is made in it is of its group */
#define NS_MODE_SETUID 04000u
/* File type bits in the mode: a symbolic link. See ns_link_target. */
#define NS_MODE_LINK 0120000u
struct ns_setattr_args {
    bool set_mtime;
    bool mtime_is_exact; /* mtime_ms 0 is the epoch */
    bool set_mode;
    bool set_uid;
    bool set_gid;
    uint32_t mode;
    uint32_t mode_keep; /* these bits stay as they are */
    uint32_t mode_x;    /* also set on directories and executable files (chmod X) */
    uint32_t uid;
    uint32_t gid;
    int64_t mtime_ms;    /* 0: now */
    const uint64_t *acl; /* changes of the list, see common/base/acl.h */
    size_t acl_count;
    uint32_t mtime_extra_ns;
    bool set_atime;
    bool atime_now;
    int64_t atime_ms;
    uint32_t atime_extra_ns;
    bool clears_setid; /* as chown(2) does; before the mode is set */
    /* A new mode or ACL clears setgid unless this user is in the group. NULL: privileged. */
    const struct auth_ids *user;
    bool keeps_dir_setgid;   /* whoever the user is, as older clients expect */
    bool ends_retention_due; /* see retention.h */
    /* Replaces the rare attributes (attrs.h); a target makes an anonymous file a link. */
    const struct Gfs__RareRecord *rare;
};
/* Whether args change mode, owner, group or ACL. */
bool ns_sets_rights(const struct ns_setattr_args *args);
enum gfs_err ns_setattr(struct namespace *ns, struct inode *inode,
                        const struct ns_setattr_args *args, int64_t now_ms,
                        struct changes *changes) GFS_MUST_CHECK;

/* ---- what may take long, in slices (namespace_walk.c, namespace_goal.c)
 * --------------------------------- */
/* A place in a walk of the tree under an inode; nothing else may happen to it between slices. */
struct ns_walk {
    uint64_t top;
    uint8_t *path; /* names below top, to what was visited last */
    size_t path_bytes;
    size_t path_cap;
    const struct dentry *at; /* during a visit: the entry that leads to the inode */
    bool in_trash;           /* the top may have been removed */
    bool begun;
    bool ended;
    bool over; /* the last name's entries were visited, or are not to be */
};
enum ns_visit {
    NS_VISIT_ON,   /* with what is in it, if it is a directory */
    NS_VISIT_OVER, /* without that */
    NS_VISIT_STOP, /* this slice is over: the next one begins with this inode */
};
/* Changes no entry of the tree. */
typedef enum ns_visit ns_visit_fn(void *arg, struct inode *inode);
void ns_walk_init(struct ns_walk *walk, uint64_t top_id);
void ns_walk_release(struct ns_walk *walk);
/* Visits up to `max` inodes more. STALE_HANDLE: the top was removed. NO_MEMORY: go on later. */
enum gfs_err ns_walk_run(const struct namespace *ns, struct ns_walk *walk, uint32_t max,
                         ns_visit_fn *visit, void *arg, bool *ret_more) GFS_MUST_CHECK;

/* A place in a look at all files (namespace_check.c); zeroed: the beginning. Files that come, go or
 * move between slices are seen or not. */
struct ns_check {
    uint32_t inode;         /* slab reference */
    uint32_t chunk;         /* of it, the next */
    uint64_t files, chunks; /* seen so far */
    bool with_trash;        /* set by the caller; those files and saved ones are not counted */
};
/* False: no more in this slice; the next one begins with this chunk. */
typedef bool ns_check_fn(void *arg, const struct inode *file, uint32_t index,
                         const struct chunk *chunk);
/* Visits the chunks of `top`, or of all files below it, about `max` of them. True: there is more.
 */
bool ns_check_run(const struct namespace *ns, struct ns_check *place, const struct inode *top,
                  uint32_t max, ns_check_fn *visit, void *arg);
/* The same for place->inode alone, which may be freed by now. False: the slice is over. */
bool ns_check_inode(const struct namespace *ns, struct ns_check *place, const struct inode *top,
                    uint32_t *inout_left, ns_check_fn *visit, void *arg);
void ns_worklists_init(const struct namespace *ns, struct chunk_worklists *ret_lists);
struct ns_marked { /* zeroed at first */
    uint8_t name[GFS_NAME_MAX_BYTES];
    uint8_t name_bytes;
};
/* If the inode is a directory, passes its mark on to its entries. False: the slice is over. */
bool ns_mark_entries(const struct namespace *ns, uint32_t ref, struct ns_marked *inout_last,
                     uint32_t *inout_left);

/* Where something is in a tree: the names from the top down. */
struct ns_place {
    uint8_t *path;
    size_t path_bytes;
};
enum ns_order {
    NS_ORDER_PASSED, /* the walk has visited it, and all below it */
    NS_ORDER_WITHIN, /* visited it, and is below it */
    NS_ORDER_AHEAD,
};
/* Of the entry, which is that of the top or below it. NO_MEMORY. */
enum gfs_err ns_place_init(struct ns_place *ret_place, const struct namespace *ns, uint64_t top_id,
                           const struct dentry *dentry) GFS_MUST_CHECK;
void ns_place_release(struct ns_place *place);
bool ns_place_next(const struct ns_place *place, size_t *inout_at, struct path_name *ret_name);
enum ns_order ns_walk_order(const struct ns_walk *walk, const struct ns_place *place);

/* Sets attributes and the goal of an inode and its chunks; with `recursive`, of all below it too.
 * Not atomic: a retry finishes what the first try left. ACCESS: an inode has another owner. */
struct ns_goal {
    struct ns_walk walk;
    struct ns_setattr_args attr;
    const struct auth_ids *user; /* must own every inode; NULL: no check */
    uint32_t goal;               /* 0: as it is; else 1..GFS_GOAL_MAX */
    bool recursive;
    uint32_t chunk; /* of `at`, the next */
    uint64_t at;
    uint64_t changed; /* inodes so far */
};
void ns_goal_init(struct ns_goal *change, uint64_t top_id, uint32_t goal, bool recursive);
void ns_goal_release(struct ns_goal *change);
/* Does about `max` inodes' work. The changes must be journaled even on an error. As ns_walk_run. */
enum gfs_err ns_goal_run(struct namespace *ns, struct ns_goal *change, uint32_t max, int64_t now_ms,
                         struct changes *changes, bool *ret_more) GFS_MUST_CHECK;
/* The number of replicas of one chunk, which may differ from its file's goal. NO_MEMORY. */
enum gfs_err ns_chunk_set_goal(struct namespace *ns, struct chunk *chunk, uint32_t goal,
                               struct changes *changes) GFS_MUST_CHECK;

/* ---- chunks of a file ---------------------------------------------------------------------- */
/* NULL: a hole. */
struct chunk *ns_chunk_at(const struct namespace *ns, const struct inode *inode, uint32_t index);
/*
 * A file that holds the chunk; NULL if the chunk is released or its owner is unknown (the file that
 * created it is gone and a snapshot has it). A caller that reached the chunk through a file records
 * that with ns_chunk_claim, which returns true if the owner was another file or unknown. The chunk
 * is then marked `truncating`: bytes written for the other file, and not committed at the time of
 * the snapshot, must not appear in this one.
 */
struct inode *ns_chunk_owner(const struct namespace *ns, const struct chunk *chunk);
bool ns_chunk_claim(const struct namespace *ns, const struct inode *inode, struct chunk *chunk);
/* The same, even if the chunk is shared. */
bool ns_chunk_adopt(const struct namespace *ns, const struct inode *inode, struct chunk *chunk);
/* The handle that it was first copied from, its own if it was not. */
uint64_t ns_chunk_family(const struct namespace *ns, const struct chunk *chunk);
/* A fresh chunk (version 1, length 0, the file's goal) in a hole. EXISTS, TOO_LARGE, IS_DIR,
 * BUSY. */
enum gfs_err ns_chunk_create(struct namespace *ns, struct inode *inode, uint32_t index,
                             struct changes *changes, struct chunk **ret_chunk) GFS_MUST_CHECK;
/* Releases the chunk there, on which nothing was committed (else INVAL), and puts a fresh one in
 * its place. */
enum gfs_err ns_chunk_renew(struct namespace *ns, struct inode *inode, uint32_t index,
                            int64_t now_ms, struct changes *changes,
                            struct chunk **ret_chunk) GFS_MUST_CHECK;
/*
 * Versions only grow: INVAL otherwise. Clears `truncating`. kept_bytes: how much of a truncated
 * chunk all replicas kept, up to the cut; it is committed now, because data written before the cut
 * stays in the file. 0: replicas were cut to the committed length; if the cut was beyond that,
 * `cuts` records that bytes may be lost.
 */
enum gfs_err ns_chunk_set_version(struct namespace *ns, struct chunk *chunk, uint32_t version,
                                  uint32_t kept_bytes, struct changes *changes) GFS_MUST_CHECK;
/* The same after a round that cut nothing: a cut requested meanwhile stays pending. */
enum gfs_err ns_chunk_set_version_uncut(struct namespace *ns, struct chunk *chunk, uint32_t version,
                                        struct changes *changes) GFS_MUST_CHECK;
/* Makes sure that one ns_chunk_set_keepers succeeds, also after a ns_chunk_set_version. */
enum gfs_err ns_chunk_reserve_keepers(struct namespace *ns, const struct chunk *chunk,
                                      struct changes *changes) GFS_MUST_CHECK;
/* See master/chunks/map/keepers.h. */
void ns_chunk_set_keepers(struct namespace *ns, struct chunk *chunk, const uint32_t *hosts,
                          size_t count, struct changes *changes);

/* The sum of the lengths of the file's chunks, which is kept up to date as they change. */
uint64_t ns_stored_bytes(const struct namespace *ns, const struct inode *inode);

struct ns_commit_chunk {
    uint32_t index;
    uint64_t handle;
    uint32_t version;
    uint32_t length_bytes;
};
/*
 * What is on stable storage on every replica: chunk lengths and the file's length only grow.
 * STALE_VERSION: a chunk has another handle or version by now, or is being truncated (nothing is
 * applied), or is shared with a snapshot and would grow. length 0 and no chunks: OK, no changes.
 */
enum gfs_err ns_commit(struct namespace *ns, struct inode *inode, uint64_t length_bytes,
                       const struct ns_commit_chunk *chunks, size_t chunk_count, int64_t now_ms,
                       struct changes *changes) GFS_MUST_CHECK;
/* As ns_commit, with the writer's time of its last write: see ns_stamp_write. */
enum gfs_err ns_commit_written(struct namespace *ns, struct inode *inode, uint64_t length_bytes,
                               const struct ns_commit_chunk *chunks, size_t chunk_count,
                               int64_t written_ns, int64_t now_ms,
                               struct changes *changes) GFS_MUST_CHECK;
/* Sets the times as ns_commit_written does. */
enum gfs_err ns_commit_times(struct namespace *ns, struct inode *inode, int64_t written_ns,
                             int64_t now_ms, struct changes *changes) GFS_MUST_CHECK;
/* Moves the ctime, so that clients drop what they have cached of the file; if it `is_written`, the
 * mtime too. */
enum gfs_err ns_touch(struct namespace *ns, struct inode *inode, bool is_written, int64_t now_ms,
                      struct changes *changes) GFS_MUST_CHECK;
/* As ns_commit, for appended records that are already on the replicas: they may exceed a quota. */
enum gfs_err ns_commit_appended(struct namespace *ns, struct inode *inode, uint64_t length_bytes,
                                const struct ns_commit_chunk *chunks, size_t chunk_count,
                                int64_t now_ms, struct changes *changes) GFS_MUST_CHECK;
enum gfs_err ns_commit_check(const struct namespace *ns, const struct inode *inode,
                             uint64_t length_bytes, const struct ns_commit_chunk *chunks,
                             size_t chunk_count) GFS_MUST_CHECK;
/*
 * Sets the file's length. Chunks wholly past it are released, many of them by ns_cut_run: until
 * then the file cannot grow behind what it has kept (BUSY). *ret_cut is the last chunk when its
 * committed bytes were cut: it is marked `truncating` until the service, having cut the replicas
 * with a new version, calls ns_chunk_set_version; NULL when nothing must be cut on replicas. BUSY:
 * that chunk is shared with a snapshot, or has only parts: ns_chunk_replace it first.
 */
enum gfs_err ns_truncate(struct namespace *ns, struct inode *inode, uint64_t length_bytes,
                         int64_t now_ms, struct changes *changes,
                         struct chunk **ret_cut) GFS_MUST_CHECK;
/* The same, but it cuts the last chunk even if the file does not become shorter. */
enum gfs_err ns_truncate_uncommitted(struct namespace *ns, struct inode *inode,
                                     uint64_t length_bytes, int64_t now_ms, struct changes *changes,
                                     struct chunk **ret_cut) GFS_MUST_CHECK;
/* Are there files of which chunks behind the length are to be released? */
bool ns_is_cutting(const struct namespace *ns);
/* Releases some of them. NO_MEMORY: go on later. */
enum gfs_err ns_cut_run(struct namespace *ns, int64_t now_ms,
                        struct changes *changes) GFS_MUST_CHECK;

/* ---- snapshots (namespace_snapshot.c) ------------------------------------------------------ */
/*
 * A copy of a file or directory, with all below it, that shares its chunks, as of the first
 * ns_snapshot_run. The goal of a shared chunk only rises until it is its file's own again. Until
 * ns_snapshot_finish the copy has no name; after a restart it is trash.
 */
struct ns_snapshot {
    struct ns_walk walk;    /* over the source */
    uint64_t copy;          /* inode: of the copy's top; 0: none */
    uint64_t partial;       /* file of which only some chunks are shared yet... */
    uint32_t partial_chunk; /* ...those before this one */
    uint64_t inodes;        /* copied so far */
    struct ns_latecomer *later;
    struct snapshot_links *links;
    struct origins *origins; /* if it is unnamed */
    bool is_unnamed;         /* it is never finished, and is read through origins.h */
    bool is_beside;          /* of a directory, in the same parent */
    bool ignores_quota;      /* the caller removes the source next */
    bool built;
    bool broken;
};
/* EXISTS, LOOP (`to` inside `from`), and as ns_lookup. Changes nothing. `to` NULL: unnamed. */
enum gfs_err ns_snapshot_begin(struct namespace *ns, const struct ns_resolved *from,
                               const struct ns_resolved *to,
                               struct ns_snapshot *ret_snapshot) GFS_MUST_CHECK;
/* Copies up to `max` inodes more. The changes must be journaled even on an error. STALE_HANDLE: the
 * source was removed. TOO_LARGE: a chunk has CHUNK_REFERENCES_MAX. BUSY: too many inodes. */
enum gfs_err ns_snapshot_run(struct namespace *ns, struct ns_snapshot *snapshot, uint32_t max,
                             int64_t now_ms, struct changes *changes,
                             bool *ret_more) GFS_MUST_CHECK;
/* Before the inode itself changes (not its entries): copies it if it has not been. The changes
 * must be journaled, on an error too. BUSY: later. */
enum gfs_err ns_snapshot_touch(struct namespace *ns, struct ns_snapshot *snapshot,
                               const struct inode *inode, int64_t now_ms,
                               struct changes *changes) GFS_MUST_CHECK;
/* May a name be added to the directory, or its non-empty entry `moves` (NULL: none) leave? BUSY. */
enum gfs_err ns_snapshot_admits(const struct namespace *ns, const struct ns_snapshot *snapshot,
                                const struct inode *dir, const struct inode *moves) GFS_MUST_CHECK;
/* Call after an inode got a new name: it and all below it are left out of the snapshot. A file with
 * other names must have been touched before. */
void ns_snapshot_enters(const struct namespace *ns, struct ns_snapshot *snapshot,
                        const struct inode *inode);
/* After the last ns_snapshot_run: gives the copy its name. EXISTS, LOOP, NOT_FOUND, ... */
enum gfs_err ns_snapshot_finish(struct namespace *ns, struct ns_snapshot *snapshot,
                                const struct ns_resolved *to, int64_t now_ms,
                                struct changes *changes) GFS_MUST_CHECK;
/* A copy without a name goes to the trash. */
void ns_snapshot_release(struct namespace *ns, struct ns_snapshot *snapshot);
/* Is it that inode, or is any of its names below it? */
bool ns_is_below(const struct namespace *ns, const struct inode *inode, uint64_t above_id);
/* Each of its names, or a directory above that, was removed, and it is not held (orphans.h). */
bool ns_is_removed(const struct namespace *ns, const struct inode *inode);
/* The same, whether it is held or not. An unpublished file never had a name. */
bool ns_has_lost_names(const struct namespace *ns, const struct inode *inode);
/* It, or a directory above it, is in the trash, or it is a copy that a snapshot has saved. */
bool ns_is_kept(const struct namespace *ns, const struct inode *inode);
/* A counter, never 0, that changes whenever anything is removed, replaced or renamed. */
uint64_t ns_removals(const struct namespace *ns);
/*
 * The file lets go of the shared chunk at the index and gets a copy of it instead, under a handle
 * from ns_take_handle: version 1, the file's goal, the rest as the old one's; `truncating`, as by
 * ns_chunk_claim, when another file was its owner. It also gives a chunk that has only parts an
 * overlay, which is empty. INVAL: neither is needed.
 */
enum gfs_err ns_chunk_replace(struct namespace *ns, struct inode *inode, uint32_t index,
                              uint64_t handle, int64_t now_ms, struct changes *changes,
                              struct chunk **ret_chunk) GFS_MUST_CHECK;

/* ---- anonymous files ----------------------------------------------------------------------- */
/* Notes that the client of an anonymous file lives; nothing for others. */
void ns_anonymous_touch(struct namespace *ns, struct inode *inode, int64_t now_ms);
/* Treats all clients of anonymous files as heard from now: they were talking to another master. */
void ns_anonymous_begin(struct namespace *ns, int64_t now_ms);
/* The anonymous file silent for longest, with when it was last heard of; NULL: none. */
struct inode *ns_anonymous_oldest(const struct namespace *ns, int64_t *ret_seen_ms);

#endif
