/* Layer 5. */
#include "draw.h"

#include <assert.h>

#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"

enum gfs_err ns_set_inodes_aside(struct namespace *ns, uint32_t count, struct changes *changes,
                                 uint64_t *ret_first)
{
    assert(count > 0 && count < NS_ID_RANGE / 4);
    enum gfs_err err = ns_reserve_inodes(ns, 1);
    if (err == GFS_OK) {
        err = changes_reserve(changes, RECORD_SUPER_MAX_BYTES);
    }
    if (err == GFS_OK) {
        *ret_first = ns->inode_ids.next;
        ns->inode_ids.next += count - 1;
        ns_take_id(ns, &ns->inode_ids, changes);
    }
    return err;
}

/* Each master begins above the numbers that its predecessors had reserved. */
bool ns_may_draw_again(const struct namespace *ns, const struct ns_draw *draw)
{
    return draw->stamp_count < NS_NS_PER_MS && draw->inode < ns->inode_ids.next &&
           (draw->inode == 0 || inode_find(ns, draw->inode) == NULL);
}

void ns_draw_again(struct namespace *ns, const struct ns_draw *draw)
{
    ns->replayed_inode = draw != NULL ? draw->inode : 0;
    if (draw != NULL) {
        assert(ns_may_draw_again(ns, draw));
        ns->stamp_ms = draw->stamp_ms;
        ns->stamp_count = draw->stamp_count;
    }
}
