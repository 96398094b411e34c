/* Updates the files that have names in a tree that was removed or restored. See link_table.h. */
#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"
#include "save.h"

#define SWEEP_STEPS        60000U /* in one slice; a step is one entry on the way to the root */
#define SWEEP_TABLE_STEPS  8U     /* the cache misses of a table */
#define SWEEP_RECORD_STEPS 100U

/* Takes the table's next part. Returns the number of steps taken. Room for RECORD_INODE. */
static uint32_t sweep_table(struct namespace *ns, struct link_table *table, int64_t now_ms,
                            struct changes *changes)
{
    struct inode *file = inode_at(ns, table->inode);
    const struct link_table before = *table;
    uint32_t steps = SWEEP_TABLE_STEPS + link_refresh(ns, file);
    if (changes == NULL ||
        (file->has_links && table->nlink == before.nlink && table->primary == before.primary)) {
        return steps;
    }
    if (changes_hold(changes, RECORD_INODE_MAX_BYTES) != GFS_OK) {
        return steps;
    }
    bool is_saved = ns_save(ns, file, changes) == GFS_OK;
    changes_unhold(changes, RECORD_INODE_MAX_BYTES);
    ns_stamp(ns, file, NS_STAMP_CTIME | (is_saved ? 0 : NS_STAMP_UNSAVED), now_ms);
    record_put_inode(ns, file, changes);
    return steps + SWEEP_RECORD_STEPS;
}

void link_sweep(struct namespace *ns, int64_t now_ms, struct changes *changes)
{
    for (uint32_t steps = 0; link_sweep_is_due(ns) && steps < SWEEP_STEPS;) {
        if (changes != NULL && changes_reserve(changes, RECORD_INODE_MAX_BYTES) != GFS_OK) {
            return;
        }
        struct link_table *table = link_sweep_next(ns);
        if (table != NULL) {
            steps += sweep_table(ns, table, now_ms, changes);
        }
    }
}
