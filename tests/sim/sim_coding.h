/*
 * sim_coding: runs with erasure coding (--coding).
 *
 *   sim_coding.c    the cluster and its options; counts of what has happened
 *   work_coding.c   an operator who changes the policy `code`, and pauses in which chunks cool
 *   work_races.c    a scene: changes and faults in the middle of conversions
 *   work_stripes.c  the same with a long chunk
 *   check_coding.c  the invariants of layouts
 *   check_safety.c  no step lowers the safety of a file
 *
 * The usual workloads and faults run too, so all their checks apply to coded chunks.
 */
#ifndef TESTS_SIM_SIM_CODING_H
#define TESTS_SIM_SIM_CODING_H

#include <protobuf-c/protobuf-c.h>

#include "sim.h"

struct chunk;
struct gfs;
struct gfs_file;
struct service;
struct worker;

/* ---- sim_coding.c ---- */
enum sim_count {
    SIM_COUNT_ENCODED,  /* from replicas */
    SIM_COUNT_RECODED,  /* from other parts */
    SIM_COUNT_FOLDED,   /* from parts and an overlay */
    SIM_COUNT_DECODED,  /* into replicas */
    SIM_COUNT_OVERLAID, /* a copy on write of a coded chunk */
    SIM_COUNT_FILLED,
    SIM_COUNT_DIRECT,        /* chunks that a client wrote as stripes */
    SIM_COUNT_REBUILT,       /* the last slice of a lost part was ordered */
    SIM_COUNT_READ_DEGRADED, /* stripes that a client has decoded */
    SIM_COUNTS,
};

struct sim_counts {
    uint64_t all[SIM_COUNTS];
    uint64_t in_faults[SIM_COUNTS]; /* before the workload's faults were healed */
};

/* Call it before the cluster is drawn. The counts of the seed go to *counts. */
void sim_coding_init(struct sim_counts *counts);
uint32_t sim_coding_min_bytes(void);
void sim_count(enum sim_count what);
void sim_counts_add(struct sim_counts *sum, const struct sim_counts *counts);
/* Prints them. False: there were seeds enough, and something has never happened during faults. */
bool sim_counts_report(const struct sim_counts *counts, uint64_t seeds);

/* ---- work_coding.c ---- */
void work_coding_run(struct worker *worker);
/* Workers call it between two operations. Now and then all of them pause together. */
void work_coding_rest(void);
/* Gives the root a policy that the cluster can meet, and returns whether it may be a code. */
bool work_coding_change(struct gfs *fs);
/* Returns shortly after some more slices of conversions or direct stripes, or after most_us. */
void work_coding_await_builds(uint64_t most_us);
/* Any node makes this call. Not OK: it is lost, and fails so. */
enum gfs_err work_coding_on_call(enum gfs_msg type, const ProtobufCMessage *msg);

/* ---- work_scene.c ---- */
/* The default where no call may fail with TOO_LATE. With 0, more conversions meet writers. */
uint32_t work_scene_retry_leases(void);

/* ---- work_races.c ---- */
/* The first call begins the scene. */
bool work_races_are_over(void);
bool work_races_are_running(void);
/* Injects one fault, which ends by itself within seconds. */
void work_races_fault(void *arg);

/* ---- work_stripes.c ---- */
void work_stripes_play(struct gfs *fs);
/* Waits until the chunkservers have what was written, but does not commit it. */
enum gfs_err work_stripes_flush(struct gfs_file *file);

/* ---- check_coding.c ---- */
/* Invariant: the old replicas or parts are deleted only after the switch is durable. The master
 * that is running queues or sends this deletion. */
void check_switch_durable(uint16_t slot, uint64_t handle, uint32_t version);
/* Any node makes this call. */
void check_coding_call(enum gfs_msg type, const ProtobufCMessage *msg, const uint8_t *peer_id);
/* No server and no machine is needed for too many parts of this chunk. */
void check_parts_spread(const struct service *service, const struct chunk *chunk, bool is_end);
/* At the end: the parity of a coded chunk matches its data. */
void check_parity(const struct service *service, const struct chunk *chunk);
/* A file's chunk that is not stored as the policy asks, in words; NULL: there is none. */
const char *check_unconverted(const struct service *service);

#endif
