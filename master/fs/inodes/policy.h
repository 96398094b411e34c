/*
 * policy: per-directory settings for files: replicas, chunk size. Floor 5, pure.
 *
 * A key that a directory does not set is inherited from the nearest ancestor that does, at lookup
 * time: nothing is copied downwards. The goal is stored in the directory's inode (0: inherit), the
 * other keys in a side table that ordinary directories are not in.
 */
#ifndef MASTER_POLICY_H
#define MASTER_POLICY_H

#include "namespace.h"

enum policy_key {
#define POLICY(NAME, name, number, type, min, max, unit, help) POLICY_##NAME,
#include "gfs_policy.tbl"
#undef POLICY
    POLICY_KEYS
};

/* Whether the key decides how chunks are stored, and where. */
static inline bool policy_is_about_safety(enum policy_key key)
{
    return key == POLICY_GOAL || key == POLICY_CODE || key == POLICY_RACKS || key == POLICY_LABEL;
}

#define POLICY_DIRECTORIES_MAX 65536u /* that set more than a goal; one more: BUSY */

/* false: no key has this number. */
bool policy_find_key(uint32_t number, enum policy_key *ret_key);
uint32_t policy_number(enum policy_key key);
/* Masters of older releases cannot load such a key. */
bool policy_needs_format_3(enum policy_key key);

struct policy_change {
    enum policy_key key;
    bool unset; /* inherit the value */
    uint64_t value;
    const char *word; /* for a label: the text of `value`; else NULL */
};
/* Sets or unsets keys of a directory, all or none. INVAL: a value out of its range. NOT_DIR, BUSY.
 */
enum gfs_err ns_policy_set(struct namespace *ns, struct inode *dir,
                           const struct policy_change *list, size_t count, int64_t now_ms,
                           struct changes *changes) GFS_MUST_CHECK;

struct policy_value {
    uint64_t value;
    const struct inode *from; /* the directory that sets it; NULL: the cluster's default */
};
/* The value for new files in a directory, or in a file's directory. false: it is set nowhere. */
bool ns_policy(const struct namespace *ns, const struct inode *inode, enum policy_key key,
               struct policy_value *ret_value); /* The same, of the directories above this one. */
bool ns_policy_above(const struct namespace *ns, const struct inode *dir, enum policy_key key,
                     struct policy_value *ret_value);

/* The highest value set by any directory below this one; 0: none. Not for the goal. The work is
 * bounded: with a large tree and very many policies the value may come from a directory elsewhere,
 * so it may be too high, but never too low. */
uint64_t ns_policy_highest_below(const struct namespace *ns, const struct inode *dir,
                                 enum policy_key key);

/* A file's own goal, or that of a directory's new files. */
uint32_t ns_goal_of(const struct namespace *ns, const struct inode *inode);
/* Does a slice of the work of raising the goals in trees that came below a higher goal. */
void ns_goal_sweep(struct namespace *ns, struct changes *changes);
/* The policies that decide where a file's chunks go, besides its own goal. */
struct ns_placement {
    uint64_t label;      /* as by ns_label */
    uint16_t code;       /* a value of the key */
    uint8_t racks;       /* 0: not set */
    uint8_t nearer_goal; /* a goal that is set below the directory that sets the code; 0: none */
};
/* For a directory, those of its new files. A file without a name is treated as by ns_label. */
struct ns_placement ns_placement(const struct namespace *ns, const struct inode *inode);
/* The label that chunkservers of the file are to have, 0: none. A file without a name has that of
 * the directory it was made for, until the master starts anew. */
uint64_t ns_label(const struct namespace *ns, const struct inode *inode);
/* The label set on this directory itself; "": none. */
const char *ns_label_word(const struct namespace *ns, const struct inode *dir);
/* Whether any directory sets a label. */
bool ns_says_label(const struct namespace *ns);
bool ns_says_racks(const struct namespace *ns);
/* Whether any directory sets `code`, be it to none. */
bool ns_says_code(const struct namespace *ns);

/* ---- quotas (namespace_quota.c) ------------------------------------------------------------ */
/* What is below a directory, all the way down: the sum of the files' lengths, and how many files
 * and directories. Of a file: its own length, and 0. */
void ns_use(const struct namespace *ns, const struct inode *inode, uint64_t *ret_bytes,
            uint64_t *ret_inodes);
/* Whether anything but directories is below a directory. */
bool ns_has_files(const struct namespace *ns, const struct inode *dir);
/* Could the directory, or the file, get so many bytes more? QUOTA. */
enum gfs_err ns_quota_check(struct namespace *ns, const struct inode *inode,
                            uint64_t bytes) GFS_MUST_CHECK;
/* What a directory and its ancestors are about to gain, except those that contain `from`. */
struct ns_gain {
    uint64_t dir, from; /* inode numbers; 0: none */
    uint64_t bytes, inodes;
};
enum gfs_err ns_quota_check_gain(struct namespace *ns, struct ns_gain gain) GFS_MUST_CHECK;
/* How much the directory, or the file, may still get: the least that any quota leaves. false: there
 * is no quota. */
bool ns_room(const struct namespace *ns, const struct inode *inode, enum policy_key key,
             uint64_t *ret_room);
bool ns_has_byte_quota(const struct namespace *ns, const struct inode *inode);
struct ns_reserve_args {
    uint64_t session, handle;
    uint64_t length_bytes, extra_bytes; /* as in ReserveRequest */
};
/* See reservations.h. Returns the length up to which the file may be written. QUOTA, TOO_LARGE. */
enum gfs_err ns_quota_reserve(struct namespace *ns, const struct inode *file,
                              const struct ns_reserve_args *args,
                              uint64_t *ret_length_bytes) GFS_MUST_CHECK;
/* Describes the last QUOTA error: directory, limit, use. Call before the tree changes. */
void ns_refusal_text(const struct namespace *ns, char *ret_text, size_t text_bytes);

/* ---- retention_default.c ---- */
/* Whether new files in the directory get a retention. `dir` may be NULL. */
bool ns_retention_has_default(const struct namespace *ns, const struct inode *dir);
/* A counter that changes whenever a file becomes protected. */
uint64_t ns_retention_changes(const struct namespace *ns);

/* ---- the policy `events`: while a directory has it, an observer hears of each change ---- */

enum ns_activity {
    NS_NAME_ADDED,
    NS_NAME_LEAVING,
    NS_DATA_CHANGED,
    NS_PERMISSIONS_CHANGING, /* these two come before the change */
    NS_ATTRIBUTES_CHANGING,  /* also by the master's own bookkeeping */
    NS_EVENTS_ENDING,        /* for this directory */
    NS_EVENTS_BEGUN,
};

/* The tree is in the middle of the change. The entry may be any name of the inode, and need not be
 * reachable. changes: those that will have the change; NULL: the next ones that are journaled. */
typedef void ns_observer_fn(void *arg, enum ns_activity activity, const struct dentry *dentry,
                            const struct changes *changes);

/* NULL: none. */
void ns_set_observer(struct namespace *ns, ns_observer_fn *observer, void *arg);
/* Whether any directory sets `events`, be it to off. */
bool ns_says_events(const struct namespace *ns);
/* Whether the directory, or one below it, sets `events`. Among many policies it assumes so. */
bool ns_may_have_events_below(const struct namespace *ns, const struct inode *dir);

#define NS_OBSERVE(ns, activity, dentry, changes)                        \
    ((ns)->events_count > 0 && (ns)->observer != NULL                    \
         ? (ns)->observer((ns)->observer_arg, activity, dentry, changes) \
         : (void)0)

#endif
