/* close_waits: opens that wait for a file's close lock. Floor 6. */
#ifndef MASTER_SERVICE_CLOSE_WAITS_H
#define MASTER_SERVICE_CLOSE_WAITS_H

#include "lock_table.h"
#include "locks_module.h"

struct close_waits {
    struct service *service; /* NULL: not running */
    const struct lock_table *table;
    struct close_wait *list;
    uint32_t count;
    struct loop_timer timer;
};

enum gfs_err close_waits_init(struct close_waits *waits, struct service *service,
                              const struct lock_table *table) GFS_MUST_CHECK;
/* Refuses the waiting requests. Safe on zeroed memory. */
void close_waits_stop(struct close_waits *waits);
/* As service_locks_admit. */
bool close_waits_admit(struct close_waits *waits, const struct request *request);
/* A file at or below the inode that has a close lock; NULL: none. */
struct inode *close_waits_below(const struct close_waits *waits, uint64_t top_id, bool only_kept);
/* Whether the file is about to be replaced, removed or snapshotted, or its data may find no space.
 * It then gets no close lock. */
bool close_waits_blocks_lock(const struct close_waits *waits, uint64_t inode);
/* The file's close lock was released. Its requests go on in a later turn of the loop. */
void close_waits_released(struct close_waits *waits, uint64_t inode);

#endif
