/*
 * key_list: the objects below a directory, in byte order of their whole keys. Part of buckets.h.
 * Floor 5, pure.
 */
#ifndef MASTER_NAMESPACE_KEY_LIST_H
#define MASTER_NAMESPACE_KEY_LIST_H

#include "gfs_object.h"
#include "master/fs/tree/tree.h"

/* Any string that a listing can continue at; it need not be a key. */
struct ns_key_position {
    size_t len_bytes;
    uint8_t data[GFS_OBJECT_KEY_MAX_BYTES + GFS_NAME_MAX_BYTES + 1];
};

/* `file` is NULL for a common prefix. The key is valid during the call. False: that is enough. */
typedef bool ns_key_fn(void *arg, struct ns_bytes key, const struct inode *file);

struct ns_key_query {
    struct ns_bytes prefix;
    struct ns_bytes delimiter;
    struct ns_bytes after;
    struct ns_bytes resume; /* from an earlier call with the same query; empty: the beginning */
    /* Roughly, searches in a directory. Finding the place to begin may take a few more for each
     * byte of the position. */
    uint32_t steps_max;
    ns_key_fn *each;
    void *arg;
};

/* Lists until `each` has enough, the steps are used up, or nothing is left. In the last case
 * *ret_resume is empty; otherwise it is beyond query->resume. NOT_DIR, NO_MEMORY. */
enum gfs_err ns_key_list(const struct namespace *ns, const struct ns_user *user,
                         const struct inode *base, const struct ns_key_query *query,
                         struct ns_key_position *ret_resume) GFS_MUST_CHECK;

#endif
