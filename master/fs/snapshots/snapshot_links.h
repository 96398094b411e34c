/*
 * snapshot_links: the copies that a running snapshot has made of files with several names, so that
 * their other names can be linked to the same copy. Floor 5, pure; for namespace_snapshot.c.
 *
 * It has at most one item for each file, and grows without a rehash.
 */
#ifndef MASTER_SNAPSHOT_LINKS_H
#define MASTER_SNAPSHOT_LINKS_H

#include "common/base/base.h"
#include "master/core/tables/tables.h"

struct snapshot_links;

/* Makes the table if it is NULL, and room for one snapshot_links_add. NO_MEMORY. */
enum gfs_err snapshot_links_reserve(struct snapshot_links **inout_links,
                                    uint64_t seed) GFS_MUST_CHECK;
void snapshot_links_add(struct snapshot_links *links, uint64_t source_id, uint64_t copy_id);
/* 0: there is no copy. These two accept NULL. */
uint64_t snapshot_links_find(const struct snapshot_links *links, uint64_t source_id);
void snapshot_links_free(struct snapshot_links *links);

#endif
