/*
 * follow: keeps a follower's memory in step with its database. Floor 5, pure.
 *
 * One call takes what one or more commits of a journal put and deleted, in order. Only the last
 * value of each key counts. Memory is updated in this order,
 *
 *   what a record of the past held, and names, leave their places
 *   chunks, inodes, names, policies, chunks of long files, records of the past take theirs
 *   inodes, then chunks, are dropped
 *
 * so that nothing is ever in two places, and what goes is empty. Derived state (what is used below
 * directories, references, totals of the trash) follows from the same steps as everywhere else.
 *
 * Memory then equals what image_load would build, except for state that is in no record: when
 * clients of anonymous files were last heard from (ns_anonymous_begin), and the owner of a chunk
 * that a second file has held, which may be unknown here.
 */
#ifndef MASTER_FOLLOW_H
#define MASTER_FOLLOW_H

#include <stdint.h>

#include "gfs_err.h"
#include "master/core/tables/tables.h"
#include "master/fs/inodes/inodes.h"
#include "master/fs/tree/tree.h"

/*
 * ns has been loaded, and no ns_start was made. Changes that memory has already are taken again
 * without harm, as long as none came after them. On any error (CORRUPT: they do not fit what memory
 * has; NO_MEMORY, BUSY) memory is of no use any more: load it anew. ret_detail:
 * IMAGE_DETAIL_BYTES, set on CORRUPT.
 */
enum gfs_err follow_changes(struct namespace *ns, struct opwindow *window,
                            const struct changes *changes, int64_t now_ms,
                            char *ret_detail) GFS_MUST_CHECK;

struct ns_demotion {
    uint32_t inode_at, rare_at;
};
/* Turns a leader's memory into a follower's, a slice with each call. *inout_progress begins zeroed.
 * True: it is done. Locations stay. REQUIRES: the database has all its changes, and no other. */
bool ns_demote(struct namespace *ns, struct ns_demotion *inout_progress);

#endif
