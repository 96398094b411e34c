/* rebuild_write: facts and reports become a database. Floor 6. Private to master/cluster/rebuild;
 * blocks.
 */
#ifndef MASTER_REBUILD_WRITE_H
#define MASTER_REBUILD_WRITE_H

#include "rebuild_outcome.h"

struct fresh_meta;

/* Fills fresh->kv, so that it loads. ret_epoch: the highest epoch in any fact or version. */
enum gfs_err rebuild_write(const struct rebuild_input *input, struct fresh_meta *fresh,
                           struct rebuild_outcome *ret_outcome, uint32_t *ret_epoch) GFS_MUST_CHECK;

#endif
