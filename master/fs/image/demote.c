/* Drops what a leader's namespace has in no record. Layer 5. See follow.h. */
#include "follow.h"
#include "master/fs/files/files.h"
#include "master/fs/inodes/internal.h"

#define CHUNKS_SLICE 5000U
#define INODES_SLICE 100000U

/* Their records are gone, so the next leader deletes their replicas as unknown. */
static bool drop_released_chunks(struct chunkmap *map)
{
    uint32_t left = CHUNKS_SLICE;
    for (enum chunk_queue queue = 0; queue < CHUNK_QUEUES; queue++) {
        for (; left > 0 && chunkmap_released_first(map, queue) != NULL; left--) {
            chunkmap_drop(map, chunkmap_released_first(map, queue));
        }
    }
    return left > 0;
}

static bool close_files(struct namespace *ns, uint32_t *inout_at)
{
    for (uint32_t i = 0; i < INODES_SLICE; i++) {
        uint32_t ref = inode_next_ref(ns, *inout_at + 1);
        if (ref == 0) {
            return true;
        }
        struct inode *inode = inode_at(ns, ref);
        if (inode->held || inode->unclosed != inode->retention_due) {
            ns_unhold(ns, inode);
            inode->unclosed = inode->retention_due;
        }
        *inout_at = ref;
    }
    return false;
}

bool ns_demote(struct namespace *ns, struct ns_demotion *inout_progress)
{
    bool is_done = drop_released_chunks(ns_chunkmap(ns)) &&
                   close_files(ns, &inout_progress->inode_at) &&
                   rare_retain_all(ns, &inout_progress->rare_at, INODES_SLICE);
    if (is_done) {
        ns_stop(ns);
    }
    return is_done;
}
