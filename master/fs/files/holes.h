/* holes: the parts of a file that no chunk stores. Part of files.h. Layer 5. */
#ifndef MASTER_HOLES_H
#define MASTER_HOLES_H

#include "master/fs/inodes/inodes.h"

/* How many of these chunks begin within the file's length. The others hold only uncommitted
 * data. */
uint32_t ns_punch_count(const struct inode *file, uint32_t first, uint32_t count);
/* Releases those chunks. BUSY: the file is being truncated. NO_MEMORY.
 * REQUIRES: a regular file, and count <= GFS_PUNCH_CHUNKS_MAX. */
enum gfs_err ns_punch(struct namespace *ns, struct inode *file, uint32_t first, uint32_t count,
                      int64_t now_ms, struct changes *changes) GFS_MUST_CHECK;

#endif
