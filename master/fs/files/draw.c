/* Layer 5. */
#include "draw.h"

#include <assert.h>

#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"

struct ns_draw ns_next_draw(const struct namespace *ns)
{
    return (struct ns_draw){ns->inode_ids.next, ns->stamp_ms, ns->stamp_count};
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
