/* policy_inner: how policies lie in memory; for the namespace's own files. Floor 5. */
#ifndef MASTER_POLICY_INNER_H
#define MASTER_POLICY_INNER_H

#include <uthash.h>

#include "common/base/base.h"
#include "inode.h"
#include "policy.h"

struct policy {
    uint64_t inode;
    uint32_t set; /* mask of 1 << enum policy_key */
    uint64_t values[POLICY_KEYS];
    char label[LABEL_TEXT_BYTES];      /* the word of that value */
    bool is_near_bytes, is_near_files; /* see ns_quota_fn */
    UT_hash_handle hh;
};

/* Quotas, retention and snapshots belong to the place, so they are not copied. */
#define POLICY_OF_PLACE                                                            \
    (1U << POLICY_QUOTA_BYTES | 1U << POLICY_QUOTA_FILES | 1U << POLICY_RETAIN_S | \
     1U << POLICY_RETAIN_MODE | 1U << POLICY_SNAPSHOTS | 1U << POLICY_PRIVATE_SNAPSHOTS)

/* For a walk over all, by hh.next. */
static inline struct policy *policy_first(const struct namespace *ns)
{
    return ns->policies;
}
static inline bool policy_any_quota(const struct namespace *ns)
{
    return ns->quota_count > 0;
}
void ns_note_refusal(struct namespace *ns, struct ns_refusal refusal);
/* NULL: the directory sets nothing, except perhaps a goal. */
struct policy *policy_at(const struct namespace *ns, const struct inode *dir);
/* That of the directory, made if there is none. BUSY, NO_MEMORY. */
enum gfs_err policy_make(struct namespace *ns, struct inode *dir,
                         struct policy **ret_policy) GFS_MUST_CHECK;
/* Copies the policy of `from` to `to`, except quotas and retention. Room for RECORD_POLICY. BUSY,
 * NO_MEMORY. */
enum gfs_err policy_copy(struct namespace *ns, const struct inode *from, struct inode *to,
                         struct changes *changes) GFS_MUST_CHECK;
/* Updates the quota, label and code counts when a directory's set of keys changes. */
void policy_count_said(struct namespace *ns, uint32_t was_set, uint32_t is_set);
/* Of a directory that is dropped. */
void policy_drop(struct namespace *ns, struct inode *dir);
void policy_release(struct namespace *ns);
/* word: of a label; else not looked at. */
bool policy_allows(enum policy_key key, uint64_t value, const char *word);
/* The goal of new files in the directory. */
uint32_t policy_goal(const struct namespace *ns, const struct inode *dir);
uint32_t policy_chunk_size_bytes(const struct namespace *ns, const struct inode *dir);

/* What a file that has no name yet is to remember: see ns_label. */
uint16_t policy_placement_at(struct namespace *ns, const struct inode *dir);

/* ---- goals (arrival.c) --------------------------------------------------------------------- */
void goal_set_due(struct namespace *ns, struct inode *dir, bool is_due);
bool goal_is_due_above(const struct namespace *ns, const struct inode *dir); /* or there */
/* Goes on with a search of all inodes. NULL: none of the next `looks` is due. */
const struct inode *goal_find_due(struct namespace *ns, uint32_t looks);
/* Over the files of a directory that is due. goal_set_due ends it by clearing its top. */
struct ns_walk *goal_walk(struct namespace *ns);
bool policy_leaves_encryption(const struct namespace *ns, const struct inode *inode,
                              const struct inode *from, const struct inode *to);

/* ---- quotas (namespace_quota.c) ------------------------------------------------------------ */
struct quota_growth {
    int64_t bytes;
    int64_t inodes;
    const struct inode *file; /* that grows, and may use its reservation; NULL: none */
};
/* May the directory and its ancestors grow by this much? Those that also contain `from`, the source
 * of a move (NULL: new data), are skipped. QUOTA; ns_refusal_text says why. */
enum gfs_err quota_check(struct namespace *ns, const struct inode *dir, const struct inode *from,
                         const struct quota_growth *growth) GFS_MUST_CHECK;
/* The nearest directory with a quota, from this one up; NULL: none. */
const struct inode *quota_root(const struct namespace *ns, const struct inode *dir);
/* CROSS_QUOTA: the move of this inode might leave names of one file under different quotas. */
enum gfs_err quota_check_links(const struct namespace *ns, const struct inode *inode,
                               const struct inode *from, const struct inode *to) GFS_MUST_CHECK;
enum gfs_err quota_check_length(struct namespace *ns, const struct inode *file,
                                uint64_t length_bytes) GFS_MUST_CHECK;
/* The inode, with all below it, comes from a directory (NULL: none) into another, where it replaces
 * `there` (NULL: nothing). */
enum gfs_err quota_check_move(struct namespace *ns, const struct inode *inode,
                              const struct inode *from, const struct inode *to,
                              const struct inode *there) GFS_MUST_CHECK;
/* The same for a file without a name, while the directory `leaving` (NULL: none) is removed. */
enum gfs_err quota_check_publish(struct namespace *ns, const struct inode *file,
                                 const struct inode *to, const struct inode *there,
                                 const struct inode *leaving) GFS_MUST_CHECK;

#endif
