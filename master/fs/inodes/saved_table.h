/*
 * saved_table: finds what read-only snapshots have saved. Layer 5. docs/internals/snapshots.md.
 *
 * It is all in one hidden tree of ordinary inodes and names, so the journal, followers, backups and
 * the chunks' reference counts need no code for it. Names in capitals are numbers, in hexadecimal.
 *
 *   SAVED_HISTORIES/DIR/SNAPSHOT/             the snapshots of a directory, the newest first
 *                               INODE         a copy from before its first change --> its parent
 *                               INODE/name    a name before its first change --> its inode, or 0
 *   SAVED_MOVED/INODE/DIR                     this tree has left DIR --> the last snapshot with it
 *   SAVED_NUMBERS/NUMBER                      --> the snapshot whose inode numbers begin with it
 *   SAVED_REMOVED/SNAPSHOT                    it is yet to be merged into the one before it
 *
 * An arrow is saved_ref. A snapshot's own inode number orders it among the others, and is above
 * those of all its files. A snapshot shows what it has saved, or else what the next one shows, and
 * the newest one what is live.
 */
#ifndef MASTER_SAVED_TABLE_H
#define MASTER_SAVED_TABLE_H

#include "inode.h"

#define SAVED_KEY_BYTES 13U

enum saved_section { SAVED_HISTORIES, SAVED_MOVED, SAVED_NUMBERS, SAVED_REMOVED };

struct path_name saved_key(uint64_t key, uint8_t buffer[SAVED_KEY_BYTES]);
/* Lives until the end of the block. */
#define SAVED_KEY(key) saved_key(key, (uint8_t[SAVED_KEY_BYTES]){0})
uint64_t saved_key_of(const struct namespace *ns, const struct inode *saved);

static inline uint64_t saved_ref(const struct namespace *ns, const struct inode *saved)
{
    return inode_dentry(ns, saved)->since_ms;
}

/* These return NULL if there is none, and accept NULL for a directory. */
struct inode *saved_section(const struct namespace *ns, enum saved_section section);
struct inode *saved_child(const struct namespace *ns, const struct inode *dir, uint64_t key);
struct inode *saved_child_after(const struct namespace *ns, const struct inode *dir,
                                struct path_name after);
/* The entry after this one; after NULL the first. */
struct inode *saved_next_child(const struct namespace *ns, const struct inode *dir,
                               const struct inode *child);
struct inode *saved_history(const struct namespace *ns, uint64_t dir);
struct inode *saved_by_number(const struct namespace *ns, uint32_t number);
struct inode *saved_by_name(const struct namespace *ns, uint64_t dir, struct path_name name);

/* Whether the directory itself has a snapshot that was not removed. */
bool saved_has_snapshots(const struct namespace *ns, uint64_t dir);
/* Whether the name leads to those. */
bool saved_is_entrance(const struct namespace *ns, const struct inode *dir, struct path_name name);

/* A snapshot and all later ones of its directory. */
struct saved_span {
    uint32_t count;
    struct inode *snapshots[GFS_SNAPSHOTS_MAX]; /* the newest first */
};

/* For the newest snapshot up to this inode number that was not removed. False: there is none. */
bool saved_span_init(struct saved_span *span, const struct namespace *ns,
                     const struct inode *history, uint64_t newest);

static inline struct inode *saved_span_oldest(const struct saved_span *span)
{
    return span->snapshots[span->count - 1];
}

/* The earliest copy of an inode, or of a name. NULL: the live one is unchanged. */
struct inode *saved_inode(const struct namespace *ns, const struct saved_span *span, uint64_t id);
struct inode *saved_name(const struct namespace *ns, const struct saved_span *span, uint64_t dir,
                         struct path_name name);
/* The copy, or else the live inode; NULL: there is neither. */
struct inode *saved_or_live(const struct namespace *ns, const struct saved_span *span, uint64_t id);
/* The number of the inode that had the name; 0: none had. */
uint64_t saved_look_up(const struct namespace *ns, const struct saved_span *span, uint64_t dir,
                       struct path_name name);

/* Iterates over the histories that may include a directory. */
struct saved_scope {
    const struct inode *top; /* has the snapshots, or was moved out of them */
    struct inode *history;
    struct saved_span span; /* of the snapshot that is to get the copies */
    const struct inode *histories, *moved, *move;
    bool is_top_begun;
};

/* `dir` may be NULL. */
void saved_scope_init(struct saved_scope *scope, const struct namespace *ns,
                      const struct inode *dir);
bool saved_scope_next(struct saved_scope *scope, const struct namespace *ns);
bool saved_scope_lacks(const struct saved_scope *scope, const struct namespace *ns,
                       const struct inode *inode);
bool saved_scope_lacks_name(const struct saved_scope *scope, const struct namespace *ns,
                            const struct inode *dir, struct path_name name);

static inline bool saved_is_in_use(const struct namespace *ns)
{
    return ns->saved.top != 0;
}

/* False: a change would show in a snapshot. */
bool saved_may_change(const struct namespace *ns, const struct inode *inode);
bool saved_may_change_name(const struct namespace *ns, const struct dentry *dentry);

/* A temporary inode that borrows from `source`, until ns_views_release. NO_MEMORY. */
enum gfs_err view_new(struct namespace *ns, const struct inode *source, uint64_t id,
                      struct path_name name, struct inode **ret_view) GFS_MUST_CHECK;

#endif
