/*
 * stamp: what a master adds to its data directory's STAMP while it runs. Floor 6.
 *
 * A member of a group stamps the metadata's format. Without that, an older release would take the
 * database for damaged and wait for a copy; with it, the release refuses to start. The format
 * arrives on the apply thread and the cluster id on the metadata loop. They never write at once,
 * because the format is written after the cluster id, by the thread that comes last.
 */
#ifndef MASTER_STAMP_H
#define MASTER_STAMP_H

#include <stdatomic.h>

#include "common/process/process.h"

#define MASTER_ROLE "master"

/* Zero it first. */
struct stamp {
    atomic_bool has_cluster;
    _Atomic uint32_t format; /* waits to be written; 0: none does */
};

/* All three block on the disk. */
/* Call once at the start of a group's member, before its threads run. */
void stamp_begin(struct stamp *stamp, struct daemon_dir *dir);
/* REQUIRES: the directory has no cluster id. LOCAL. */
enum gfs_err stamp_set_cluster(struct stamp *stamp, struct daemon_dir *dir,
                               const uint8_t cluster_id[GFS_UUID_BYTES]) GFS_MUST_CHECK;
/* A failure is logged. */
void stamp_set_format(struct stamp *stamp, struct daemon_dir *dir, uint32_t format);

#endif
