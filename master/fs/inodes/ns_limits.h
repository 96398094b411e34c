/*
 * ns_limits: how much of each limit the namespace uses. Part of inodes.h. Layer 5, pure.
 *
 * Only requests are checked against the limits that options set. A load and a follower take
 * whatever the leader accepted.
 */
#ifndef MASTER_NS_LIMITS_H
#define MASTER_NS_LIMITS_H

#include "master/core/limits/limit.h"
#include "namespace.h"

/* REQUIRES: limit <= LIMIT_TRASH_RECORDS. */
struct limit_use ns_limit_use(const struct namespace *ns, enum limit limit);
/* 0 keeps a limit as it is. One below its use only refuses growth. */
void ns_set_memory_limits(struct namespace *ns, uint64_t metadata_bytes, uint64_t xattr_bytes);

/* A change that did not fit. */
struct ns_excess {
    enum gfs_err err; /* what it failed with; OK: there is none */
    enum limit limit;
    uint64_t more;
};
/* GFS_OK if `more` fits; else the limit's error, which is remembered for ns_take_excess. */
enum gfs_err ns_limit_check(struct namespace *ns, enum limit limit, uint64_t more) GFS_MUST_CHECK;
/* The same for the limits that so many new inodes or hard links count against. */
enum gfs_err ns_limit_check_names(struct namespace *ns, uint32_t count) GFS_MUST_CHECK;
/* Returns the last refusal of ns_limit_check, and forgets it. */
struct ns_excess ns_take_excess(struct namespace *ns);

/* ---- quotas (namespace_quota.c) ---- */
/* *inout_near is kept with the quota for the caller, in memory only. */
typedef void ns_quota_fn(void *arg, const struct inode *dir, enum limit limit, struct limit_use use,
                         bool *inout_near);
/* Visits the quotas of up to `look` directories outside the trash, from *inout_dir on; 0 is the
 * first. It is 0 again after the last. */
void ns_quotas_visit(struct namespace *ns, uint64_t *inout_dir, uint32_t look, ns_quota_fn *visit,
                     void *arg);

#endif
