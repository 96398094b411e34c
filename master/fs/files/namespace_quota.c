/*
 * Quotas: how much may be below a directory.
 *
 * Every directory knows what is below it (struct dir_use, in the inode's place for a length): it is
 * changed where a name comes or goes (entries.c) and where a length changes (ns_set_length), and
 * nowhere else, so it cannot part from the tree, and the load counts it anew. A quota only
 * compares: it holds from the moment it is set, and a tree that is moved or removed takes what it
 * has along.
 *
 * Whatever makes something grow asks here first, before it has changed anything. What does not grow
 * is never refused, even where more is used than a quota allows.
 */

#include "master/fs/inodes/internal.h"
#include "reservations.h"

/* A reservation exceeds the need by at most this fraction of the remaining quota. */
#define QUOTA_EXTRA_SHARE 64U

static bool quota_limit(const struct policy *policy, enum policy_key key, uint64_t *ret_limit)
{
    *ret_limit = policy->values[key];
    return policy->set & 1u << key;
}

/* Refuses `more` beyond the limit; less or nothing is always allowed. */
static bool quota_passes(struct namespace *ns, const struct inode *dir, enum policy_key key,
                         uint64_t used, int64_t more)
{
    uint64_t limit;
    if (more <= 0 || !quota_limit(policy_at(ns, dir), key, &limit) ||
        (used <= limit && (uint64_t)more <= limit - used)) {
        return false;
    }
    ns_note_refusal(ns, (struct ns_refusal){dir->id, key, limit, used, (uint64_t)more});
    return true;
}

/* The directory whose quotas limit the inode's growth. */
static const struct inode *charged_dir(const struct namespace *ns, const struct inode *inode)
{
    if (inode->is_dir || inode->orphan) {
        return inode->is_dir ? inode : orphan_quota_dir(ns, inode);
    }
    const struct dentry *live = inode->has_links ? inode_live_dentry(ns, inode, NULL) : NULL;
    return live != NULL ? inode_at(ns, live->parent) : inode_parent(ns, inode);
}

/* What is reserved below the directory, except for one file, which may be NULL. Far from the limit
 * an upper bound will do: one that leaves wanted_bytes of the quota. */
static uint64_t reserved_below(const struct namespace *ns, const struct inode *dir,
                               const struct inode *except, uint64_t wanted_bytes)
{
    uint64_t limit;
    uint64_t most_bytes = dir_use_at(ns, dir)->bytes + reservations_bytes(ns);
    if (!quota_limit(policy_at(ns, dir), POLICY_QUOTA_BYTES, &limit) ||
        (most_bytes <= limit && wanted_bytes <= limit - most_bytes)) {
        return reservations_bytes(ns);
    }
    uint64_t bytes = 0;
    uint32_t at = 0;
    for (const struct inode *file; (file = reservation_next(ns, &at)) != NULL;) {
        const struct inode *above = file != except ? charged_dir(ns, file) : NULL;
        while (above != NULL && above != dir) {
            above = inode_parent(ns, above);
        }
        bytes += above != NULL ? reservation_of(ns, file) : 0;
    }
    return bytes;
}

enum gfs_err quota_check(struct namespace *ns, const struct inode *dir, const struct inode *from,
                         const struct quota_growth *growth)
{
    if (ns_is_exempt(ns, EXEMPT_QUOTAS)) {
        return GFS_OK;
    }
    /* Reserved growth yields to no other reservation, should the quota have been lowered. */
    bool yields = growth->bytes > 0 && (growth->file == NULL ||
                                        (uint64_t)growth->bytes > reservation_of(ns, growth->file));
    for (; policy_any_quota(ns) && dir != NULL; dir = inode_parent(ns, dir)) {
        if (policy_at(ns, dir) == NULL || (from != NULL && ns_is_below(ns, from, dir->id))) {
            continue;
        }
        const struct dir_use *use = dir_use_at(ns, dir);
        uint64_t reserved = yields ? reserved_below(ns, dir, growth->file, growth->bytes) : 0;
        if (quota_passes(ns, dir, POLICY_QUOTA_BYTES, use->bytes + reserved, growth->bytes) ||
            quota_passes(ns, dir, POLICY_QUOTA_FILES, use->inodes, growth->inodes)) {
            return GFS_ERR_QUOTA;
        }
    }
    return GFS_OK;
}

static bool has_quota(const struct namespace *ns, const struct inode *dir)
{
    const struct policy *policy = policy_at(ns, dir);
    uint64_t limit;
    return policy != NULL && (quota_limit(policy, POLICY_QUOTA_BYTES, &limit) ||
                              quota_limit(policy, POLICY_QUOTA_FILES, &limit));
}

const struct inode *quota_root(const struct namespace *ns, const struct inode *dir)
{
    for (; policy_any_quota(ns) && dir != NULL; dir = inode_parent(ns, dir)) {
        if (has_quota(ns, dir)) {
            return dir;
        }
    }
    return NULL;
}

enum gfs_err quota_check_links(const struct namespace *ns, const struct inode *inode,
                               const struct inode *from, const struct inode *to)
{
    bool is_bound = inode->is_dir ? ns_has_links(ns, inode) && !has_quota(ns, inode)
                                  : inode_nlink(ns, inode) > 1;
    return is_bound && !ns_is_exempt(ns, EXEMPT_QUOTAS) &&
                   quota_root(ns, from) != quota_root(ns, to)
               ? GFS_ERR_CROSS_QUOTA
               : GFS_OK;
}

enum gfs_err quota_check_length(struct namespace *ns, const struct inode *file,
                                uint64_t length_bytes)
{
    if (length_bytes <= file->length_bytes) {
        return GFS_OK;
    }
    struct quota_growth growth = {.bytes = (int64_t)(length_bytes - file->length_bytes),
                                  .file = file};
    return quota_check(ns, charged_dir(ns, file), NULL, &growth);
}

enum gfs_err ns_quota_reserve(struct namespace *ns, const struct inode *file,
                              const struct ns_reserve_args *args, uint64_t *ret_length_bytes)
{
    uint64_t length_max = (uint64_t)NS_FILE_CHUNKS_MAX << file->chunk_shift;
    if (args->length_bytes > length_max) {
        return GFS_ERR_TOO_LARGE;
    }
    if (args->length_bytes <= file->length_bytes) {
        *ret_length_bytes = file->length_bytes;
        return GFS_OK;
    }
    enum gfs_err err = quota_check_length(ns, file, args->length_bytes);
    if (err != GFS_OK) {
        return err;
    }
    uint64_t growth = args->length_bytes - file->length_bytes;
    uint64_t extra = min_u64(args->extra_bytes, length_max - args->length_bytes);
    for (const struct inode *dir = charged_dir(ns, file); dir != NULL;
         dir = inode_parent(ns, dir)) {
        uint64_t limit;
        if (policy_at(ns, dir) != NULL &&
            quota_limit(policy_at(ns, dir), POLICY_QUOTA_BYTES, &limit)) {
            uint64_t used = dir_use_at(ns, dir)->bytes + growth +
                            reserved_below(ns, dir, file, growth + extra * QUOTA_EXTRA_SHARE);
            extra = min_u64(extra, (limit - min_u64(used, limit)) / QUOTA_EXTRA_SHARE);
        }
    }
    const struct reservation made = {.inode = file->id,
                                     .session = args->session,
                                     .handle = args->handle,
                                     .length_bytes = args->length_bytes + extra,
                                     .growth_bytes = growth + extra};
    reservation_put(ns, &made);
    *ret_length_bytes = made.length_bytes;
    return GFS_OK;
}

static struct quota_growth move_growth(const struct namespace *ns, const struct inode *inode,
                                       const struct inode *there)
{
    struct dir_use use = inode_use(ns, inode);
    struct dir_use gone = there != NULL ? inode_use(ns, there) : (struct dir_use){0};
    if (there != NULL && !there->is_dir && inode_nlink(ns, there) > 1) {
        gone.bytes = 0; /* they stay, under its other names */
    }
    return (struct quota_growth){.bytes = (int64_t)(use.bytes - gone.bytes),
                                 .inodes = (int64_t)(use.inodes - gone.inodes)};
}

enum gfs_err quota_check_move(struct namespace *ns, const struct inode *inode,
                              const struct inode *from, const struct inode *to,
                              const struct inode *there)
{
    struct quota_growth growth = move_growth(ns, inode, there);
    return quota_check(ns, to, from, &growth);
}

enum gfs_err quota_check_publish(struct namespace *ns, const struct inode *file,
                                 const struct inode *to, const struct inode *there,
                                 const struct inode *leaving)
{
    struct quota_growth growth = move_growth(ns, file, there);
    if (leaving == NULL || ns_has_links(ns, leaving)) { /* other names may keep its bytes */
        return quota_check(ns, to, NULL, &growth);
    }
    /* Only the quotas above both directories gain from the removal. */
    enum gfs_err err = quota_check(ns, to, leaving, &growth);
    struct dir_use freed = inode_use(ns, leaving);
    growth.bytes -= (int64_t)freed.bytes;
    growth.inodes -= (int64_t)freed.inodes;
    return err == GFS_OK ? quota_check(ns, to, NULL, &growth) : err;
}

enum gfs_err ns_quota_check(struct namespace *ns, const struct inode *inode, uint64_t bytes)
{
    struct quota_growth growth = {.bytes = bytes < INT64_MAX ? (int64_t)bytes : INT64_MAX,
                                  .file = inode};
    return quota_check(ns, charged_dir(ns, inode), NULL, &growth);
}

enum gfs_err ns_quota_check_gain(struct namespace *ns, struct ns_gain gain)
{
    const struct quota_growth growth = {.bytes = (int64_t)min_u64(gain.bytes, INT64_MAX),
                                        .inodes = (int64_t)gain.inodes};
    return quota_check(ns, inode_find(ns, gain.dir), inode_find(ns, gain.from), &growth);
}

void ns_use(const struct namespace *ns, const struct inode *inode, uint64_t *ret_bytes,
            uint64_t *ret_inodes)
{
    struct dir_use use =
        inode->is_dir ? *dir_use_at(ns, inode) : (struct dir_use){.bytes = inode->length_bytes};
    *ret_bytes = use.bytes;
    *ret_inodes = use.inodes;
}

bool ns_has_files(const struct namespace *ns, const struct inode *dir)
{
    return dir_use_at(ns, dir)->inodes > dir_use_at(ns, dir)->directories;
}

bool ns_room(const struct namespace *ns, const struct inode *inode, enum policy_key key,
             uint64_t *ret_room)
{
    bool is_limited = false;
    const struct inode *dir = charged_dir(ns, inode);
    for (; policy_any_quota(ns) && dir != NULL; dir = inode_parent(ns, dir)) {
        const struct policy *policy = policy_at(ns, dir);
        uint64_t limit;
        if (policy == NULL || !quota_limit(policy, key, &limit)) {
            continue;
        }
        const struct dir_use *use = dir_use_at(ns, dir);
        uint64_t used = key == POLICY_QUOTA_BYTES ? use->bytes : use->inodes;
        if (key == POLICY_QUOTA_BYTES) {
            used += reserved_below(ns, dir, NULL, UINT64_MAX);
        }
        uint64_t room = limit > used ? limit - used : 0;
        *ret_room = is_limited && *ret_room < room ? *ret_room : room;
        is_limited = true;
    }
    return is_limited;
}

bool ns_has_byte_quota(const struct namespace *ns, const struct inode *inode)
{
    const struct inode *dir = charged_dir(ns, inode);
    for (; policy_any_quota(ns) && dir != NULL; dir = inode_parent(ns, dir)) {
        const struct policy *policy = policy_at(ns, dir);
        uint64_t limit;
        if (policy != NULL && quota_limit(policy, POLICY_QUOTA_BYTES, &limit)) {
            return true;
        }
    }
    return false;
}

void ns_quotas_visit(struct namespace *ns, uint64_t *inout_dir, uint32_t look, ns_quota_fn *visit,
                     void *arg)
{
    const struct inode *first = inode_find(ns, *inout_dir);
    struct policy *policy =
        first != NULL && first->has_policy ? policy_at(ns, first) : policy_first(ns);
    for (; policy_any_quota(ns) && policy != NULL; policy = policy->hh.next) {
        if (look-- == 0) {
            *inout_dir = policy->inode;
            return;
        }
        const struct inode *dir = inode_find(ns, policy->inode);
        if (ns_is_removed(ns, dir)) {
            continue;
        }
        struct limit_use use = {.used = dir_use_at(ns, dir)->bytes};
        if (quota_limit(policy, POLICY_QUOTA_BYTES, &use.max)) {
            visit(arg, dir, LIMIT_QUOTA_BYTES, use, &policy->is_near_bytes);
        }
        use.used = dir_use_at(ns, dir)->inodes;
        if (quota_limit(policy, POLICY_QUOTA_FILES, &use.max)) {
            visit(arg, dir, LIMIT_QUOTA_FILES, use, &policy->is_near_files);
        }
    }
    *inout_dir = 0;
}
