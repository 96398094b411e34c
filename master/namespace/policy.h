/*
 * policy: what a directory says of the files in it: replicas, chunk size. Floor 5, pure.
 *
 * A directory says little or nothing; what it does not say comes from the nearest one above it that
 * does, at the moment when it is asked for: nothing is copied downwards. A goal stands in the
 * directory's inode (0: as above), the rest in a side table that ordinary directories are not in.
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

#define POLICY_DIRECTORIES_MAX 65536u /* that say more than a goal; one more: BUSY */

/* false: no key has this number. */
bool policy_find_key(uint32_t number, enum policy_key *ret_key);
uint32_t policy_number(enum policy_key key);

struct policy_change {
    enum policy_key key;
    bool unset; /* as above */
    uint64_t value;
    const char *word; /* of a label: that of which the value is the number; else NULL */
};
/* Sets or unsets keys of a directory, all or none. INVAL: a value out of its range. NOT_DIR, BUSY.
 */
enum gfs_err ns_policy_set(struct namespace *ns, struct inode *dir,
                           const struct policy_change *list, size_t count, int64_t now_ms,
                           struct changes *changes) GFS_MUST_CHECK;

struct policy_value {
    uint64_t value;
    const struct inode *from; /* the directory that says it; NULL: the cluster's default */
};
/* What holds for new files in a directory, or in that of a file. false: nobody says anything. */
bool ns_policy(const struct namespace *ns, const struct inode *inode, enum policy_key key,
               struct policy_value *ret_value); /* The same, of the directories above this one. */
bool ns_policy_above(const struct namespace *ns, const struct inode *dir, enum policy_key key,
                     struct policy_value *ret_value);

/* The highest value that a directory below this one says; 0: none says any. Not of the goal. The
 * work is bounded: of a large tree, among very many policies, the answer may be that of a directory
 * elsewhere, so too high, but never too low. */
uint64_t ns_policy_highest_below(const struct namespace *ns, const struct inode *dir,
                                 enum policy_key key);

/* The label that chunkservers of the file are to have, 0: none. A file without a name has that of
 * the directory it was made for, until the master starts anew. */
uint64_t ns_label(const struct namespace *ns, const struct inode *inode);
/* The word that the directory itself says; "": none. */
const char *ns_label_word(const struct namespace *ns, const struct inode *dir);
/* Some directory says which label servers are to have. */
bool ns_says_label(const struct namespace *ns);

/* ---- quotas (namespace_quota.c) ------------------------------------------------------------ */
/* What is below a directory, all the way down: the sum of the files' lengths, and how many files
 * and directories. Of a file: its own length, and 0. */
void ns_use(const struct namespace *ns, const struct inode *inode, uint64_t *ret_bytes,
            uint64_t *ret_inodes);
/* Could the directory, or the file, get so many bytes more? QUOTA. */
enum gfs_err ns_quota_check(struct namespace *ns, const struct inode *inode,
                            uint64_t bytes) GFS_MUST_CHECK;
/* How much the directory, or the file, may still get: the least that any quota leaves. false: there
 * is no quota. */
bool ns_room(const struct namespace *ns, const struct inode *inode, enum policy_key key,
             uint64_t *ret_room);
/* What the last QUOTA was about: directory, limit, use. At once, before the tree changes. */
void ns_refusal_text(const struct namespace *ns, char *ret_text, size_t text_bytes);

#endif
