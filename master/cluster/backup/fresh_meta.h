/*
 * fresh_meta: builds a master's data directory from what is known after a loss. Floor 6. Blocks.
 *
 * The database is written under a temporary name, and renamed once it is complete and loads as a
 * master would load it. The directory is stamped with the cluster id first, so a master started
 * there too early exits instead of creating a new cluster. An interrupted run starts over.
 */
#ifndef MASTER_FRESH_META_H
#define MASTER_FRESH_META_H

#include <stdbool.h>
#include <stdint.h>

#include "common/process/process.h"
#include "gfs_err.h"
#include "master/fs/tree/tree.h"

struct kv;

#define FRESH_META_DETAIL_BYTES 320u
#define FRESH_META_PATH_BYTES   4200u

struct fresh_meta {
    struct daemon_dir dir; /* locked */
    char part[FRESH_META_PATH_BYTES];
    struct kv *kv; /* to be filled, after fresh_meta_begin; what is written need not be synced */
    char detail[FRESH_META_DETAIL_BYTES]; /* of the last failure */
};

/* Nothing yet; fresh_meta_release is fine. */
void fresh_meta_init(struct fresh_meta *fresh);
/* Whether the directory has metadata, valid or not. */
bool fresh_meta_exists(const char *data_dir);
/* Locks the directory. EXISTS: it has metadata. LOCKED, BAD_FORMAT, LOCAL. */
enum gfs_err fresh_meta_open(struct fresh_meta *fresh, const char *data_dir) GFS_MUST_CHECK;
/* OTHER_CLUSTER: the directory belonged to another cluster. */
enum gfs_err fresh_meta_begin(struct fresh_meta *fresh,
                              const uint8_t cluster_id[GFS_UUID_BYTES]) GFS_MUST_CHECK;
/* Whether what was written loads; CORRUPT: detail says which key does not fit. */
enum gfs_err fresh_meta_check(struct fresh_meta *fresh) GFS_MUST_CHECK;
/* Loads the database, moves ids and epoch far past those of the lost master (whose epoch was at
 * least lost_epoch), and renames it into place. Only kind and as_of_ms of origin are used. */
enum gfs_err fresh_meta_finish(struct fresh_meta *fresh, const struct ns_origin *origin,
                               uint32_t lost_epoch) GFS_MUST_CHECK;
void fresh_meta_release(struct fresh_meta *fresh);

#endif
