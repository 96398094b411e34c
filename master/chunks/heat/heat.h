/*
 * heat: which chunks are read so often that they need extra replicas for a while. Public header of
 * the core of master/chunks/heat. Floor 5, pure: time is an argument.
 *
 * Servers report their most read chunks in each heartbeat. The sum of the reports decides:
 *
 *             reads_s a replica for HEAT_RISE_MS,
 *             and far above the mean of all chunks
 *   +0 --------------------------------------------> +1, +2 ... extra_max
 *      <--------------------------------------------
 *             half of that would do without it, for cool_ms
 *
 * This module only sets the number; master/chunks/repair copies and removes. The number survives a
 * restart of the master, and decays as usual unless reported again. The table is bounded; a chunk
 * that does not fit gets no extra replicas.
 */
#ifndef MASTER_HEAT_H
#define MASTER_HEAT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"

#define HEAT_CHUNKS_MAX  1024u
#define HEAT_TELLERS_MAX 16u   /* servers of one chunk */
#define HEAT_FRESH_MS    5000u /* how long a report is valid */
#define HEAT_RISE_MS     2000u
#define HEAT_FAR         4u     /* times the mean */
#define HEAT_TRIM_MS     60000u /* time allowed to remove extra replicas */

struct heat_limits {
    uint32_t reads_s;   /* that a replica is to serve at most; 0: no chunk is hot */
    uint32_t extra_max; /* replicas more than the goal */
    uint64_t cool_ms;
    uint64_t chunk_count; /* of the cluster: for the mean */
};

struct heat;
enum gfs_err heat_new(struct heat **ret_heat) GFS_MUST_CHECK;
void heat_free(struct heat *heat);
/* A server says how often it is asked for a chunk of that goal. */
void heat_told(struct heat *heat, const struct heat_limits *limits, uint16_t server,
               uint64_t handle, uint32_t copies, uint32_t reads_s, uint64_t now_ms);
/* About once a second. */
void heat_tick(struct heat *heat, const struct heat_limits *limits, uint64_t now_ms);
/* Replicas more than its goal that the chunk is to have now. NULL: none. */
uint32_t heat_extra(const struct heat *heat, uint64_t handle);
/* Like heat_extra, or its recent higher value: those replicas are being removed, and are no
 * error. */
uint32_t heat_extra_lately(const struct heat *heat, uint64_t handle);
/* Chunks that are to have more than their goal. */
uint32_t heat_count(const struct heat *heat);
/* What is saved of a hot chunk across restarts. */
struct heat_kept {
    uint64_t handle;
    uint32_t extra;
};
size_t heat_keep(const struct heat *heat, struct heat_kept ret_kept[HEAT_CHUNKS_MAX]);
/* Restores a saved hot chunk after a restart. Does nothing when out of memory. */
void heat_restore(struct heat *heat, const struct heat_kept *kept);
/* What has changed since it was last asked; false: nothing. */
struct heat_change {
    uint64_t handle;
    uint32_t before, extra;
    uint32_t reads_s;
};
bool heat_next_change(struct heat *heat, struct heat_change *ret_change);

#endif
