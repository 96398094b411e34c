/* The namespace's use of its limits: see ns_limits.h. */
#include "ns_limits.h"

#include <assert.h>

#include "inode.h"
#include "policy_inner.h"

static const enum gfs_err ERRORS[] = {
    [LIMIT_METADATA_MEMORY] = GFS_ERR_NO_SPACE,
    [LIMIT_XATTR_MEMORY] = GFS_ERR_ATTRS_FULL,
    [LIMIT_INODES] = GFS_ERR_BUSY,
    [LIMIT_CHUNKS] = GFS_ERR_BUSY,
    [LIMIT_OWNERS] = GFS_ERR_CANNOT_MEET,
    [LIMIT_ACLS] = GFS_ERR_CANNOT_MEET,
    [LIMIT_POLICIES] = GFS_ERR_BUSY,
    [LIMIT_TRASH_RECORDS] = GFS_ERR_BUSY,
};

static uint64_t items_bytes(const struct slab *slab, uint32_t indexes)
{
    return (uint64_t)slab->used_count * (slab->item_bytes + indexes * sizeof(uint32_t));
}

/* Unlike ns_counters.memory_bytes, this falls when files are deleted: it leaves out free items,
 * and released chunks, which go after a delay anyway. */
static uint64_t memory_in_use(const struct namespace *ns)
{
    const struct chunkmap *map = &ns->chunkmap;
    uint64_t bytes = items_bytes(&ns->inodes, 1) + items_bytes(&ns->dentries, 1) +
                     items_bytes(&ns->uses, 0) + items_bytes(&ns->tables, 0) +
                     items_bytes(&ns->segments, 0) + ns->table_bytes;
    for (uint32_t i = 0; i < NS_NAME_SLABS; i++) {
        bytes += items_bytes(&ns->names[i], 0);
    }
    bytes += items_bytes(&ns->links.tables, 0) + ns->links.bytes;
    bytes += items_bytes(&ns->rare.items, 1) + ns->rare.dedup.used.bytes +
             ns->retention.records * RARE_RETENTION_BYTES;
    bytes += items_bytes(&ns->trash.past.slab, 2) + ns->trash.past.text_bytes;
    bytes += map->live_count * NS_CHUNK_BYTES + items_bytes(&map->overflows, 0) +
             items_bytes(&map->extensions.items, 1) + items_bytes(&map->stripe_sets, 0) +
             keepers_used_bytes(&map->keepers);
    return bytes;
}

struct limit_use ns_limit_use(const struct namespace *ns, enum limit limit)
{
    switch (limit) {
    case LIMIT_METADATA_MEMORY:
        return (struct limit_use){memory_in_use(ns), ns->options.memory_max_bytes};
    case LIMIT_XATTR_MEMORY:
        return (struct limit_use){ns->rare.dedup.used.xattr_bytes +
                                      ns->rare.xattr_items * RARE_ITEM_BYTES,
                                  ns->options.xattr_max_bytes};
    case LIMIT_INODES:
        return (struct limit_use){ns->dentries.used_count, ns->options.inodes_max};
    case LIMIT_CHUNKS:
        return (struct limit_use){ns->chunkmap.live_count, ns->options.chunks_max};
    case LIMIT_OWNERS:
        return (struct limit_use){ns->owner_count - ns->owner_free_count, NS_OWNERS_MAX};
    case LIMIT_ACLS:
        return (struct limit_use){ns->acl_count, NS_ACLS_MAX};
    case LIMIT_POLICIES:
        return (struct limit_use){HASH_COUNT(ns->policies), POLICY_DIRECTORIES_MAX};
    default:
        assert(limit == LIMIT_TRASH_RECORDS);
        return (struct limit_use){ns->trash.past.slab.used_count, PAST_MAX};
    }
}

void ns_set_memory_limits(struct namespace *ns, uint64_t metadata_bytes, uint64_t xattr_bytes)
{
    if (metadata_bytes != 0) {
        ns->options.memory_max_bytes = metadata_bytes;
    }
    if (xattr_bytes != 0) {
        ns->options.xattr_max_bytes = xattr_bytes;
    }
}

enum gfs_err ns_limit_check(struct namespace *ns, enum limit limit, uint64_t more)
{
    struct limit_use use = ns_limit_use(ns, limit);
    if (use.used + more <= use.max) {
        return GFS_OK;
    }
    ns->excess = (struct ns_excess){ERRORS[limit], limit, more};
    return ERRORS[limit];
}

enum gfs_err ns_limit_check_names(struct namespace *ns, uint32_t count)
{
    enum gfs_err err = ns_limit_check(ns, LIMIT_INODES, count);
    return err == GFS_OK ? ns_limit_check(ns, LIMIT_METADATA_MEMORY, count * NS_INODE_BYTES) : err;
}

struct ns_excess ns_take_excess(struct namespace *ns)
{
    struct ns_excess excess = ns->excess;
    ns->excess.err = GFS_OK;
    return excess;
}
