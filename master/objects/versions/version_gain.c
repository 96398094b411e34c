/* What a request adds to the quotas of directories, together with the versions that it leaves
 * behind. Layer 6. */
#include "versions_impl.h"

/* What moves out of a bucket counts twice in the directories above both places. */
static struct ns_gain gain_by_move(const struct namespace *ns, const struct inode *moved,
                                   const struct inode *bucket, const struct inode *to)
{
    while (to != NULL && !ns_is_below(ns, bucket, inode_id(to))) {
        to = ns_parent(ns, to);
    }
    struct ns_gain gain = {.dir = to != NULL ? inode_id(to) : 0};
    ns_use(ns, moved, &gain.bytes, &gain.inodes);
    gain.inodes++;
    return gain;
}

/* The replaced file stays as a version, so the bucket gains all of the new one. */
struct ns_gain version_gain_by_replacement(const struct request *request,
                                           const struct inode *bucket)
{
    const struct ns_resolved *first = &request->paths[0].at;
    struct inode *file = request->change.source == REQUEST_MOVED ? first->inode : NULL;
    struct ns_gain gain = {0};
    if (request->change.source == REQUEST_NO_NAME || request_is_exempt(request, EXEMPT_QUOTAS) ||
        (file == NULL && ns_inode_live(request->ns, request->file.id, &file) != GFS_OK)) {
        return gain;
    }
    gain.dir = inode_id(bucket);
    /* The first of two paths is the file's old name, or holds the parts that it is made of. */
    gain.from = request->path_count > 1 && first->dir != NULL ? inode_id(first->dir) : 0;
    ns_use(request->ns, file, &gain.bytes, &gain.inodes);
    gain.bytes = max_u64(gain.bytes, request->change.published_bytes);
    gain.inodes++;
    return gain;
}

/* An exchange both moves a file out and replaces it. */
struct version_gains version_gains_by_leaving(const struct request *request,
                                              const struct ns_resolved *at,
                                              const struct inode *bucket, const struct inode *to)
{
    struct version_gains gains = {0};
    if (to == NULL) {
        gains.replacement = version_gain_by_replacement(request, bucket);
        return gains;
    }
    bool stays = ns_versioned_bucket(request->ns, to) == bucket;
    gains.move = gain_by_move(request->ns, at->inode, bucket, stays ? NULL : to);
    if (!stays && request->change.if_taken == REQUEST_EXCHANGES_IT) {
        const struct inode *other = request->paths[at == &request->paths[0].at].at.inode;
        if (other != NULL) {
            gains.replacement = (struct ns_gain){.dir = inode_id(bucket), .from = inode_id(to)};
            ns_use(request->ns, other, &gains.replacement.bytes, &gains.replacement.inodes);
            gains.replacement.inodes++;
        }
    }
    return gains;
}
