/*
 * idmap: shows the ids of a personal credential as those of the local user.
 *
 * The kernel compares a file's owner with the caller's uid before it lets them set an ACL, and in a
 * user namespace it refuses to change a file whose ids are not mapped there.
 */
#ifndef MOUNT_IDMAP_H
#define MOUNT_IDMAP_H

#include "gfs.h"

/* Every other id is the same on both sides, so all zeros map nothing. */
struct idmap_pair {
    uint32_t cluster;
    uint32_t local;
};

struct idmap {
    struct idmap_pair user;
    struct idmap_pair group;
};

/* The machine's root gets no map: the kernel refuses it nothing, and it may need to preserve the
 * difference between its own files and the credential's. */
struct idmap idmap_of_user(const struct gfs_identity *identity);

static inline uint32_t idmap_to_local(struct idmap_pair pair, uint32_t id)
{
    return id == pair.cluster ? pair.local : id;
}

static inline uint32_t idmap_to_cluster(struct idmap_pair pair, uint32_t id)
{
    return id == pair.local ? pair.cluster : id;
}

#endif
