/* bench_rig: a cluster, its clients, a directory to work in, and the rounds measured there. */
#ifndef BENCH_RIG_H
#define BENCH_RIG_H

#include "bench.h"
#include "bench_clients.h"
#include "bench_cluster.h"
#include "bench_files.h"

struct bench_rig {
    struct bench *bench;
    struct bench_cluster cluster;
    struct bench_clients clients;
    bool has_cluster, has_clients;
    void *data;                 /* what files are filled with */
    double mb_per_s, ops_per_s; /* of the last run */

    /* of the rounds measured since the last report */
    size_t rounds;
    double rounds_mb_per_s[BENCH_ROUNDS_MAX];
    double rounds_ops_per_s[BENCH_ROUNDS_MAX];
    struct bench_samples samples;
};

/* All say why they failed. bench_rig_end is due whatever bench_rig_begin returned. */
bool bench_rig_begin(struct bench_rig *rig, struct bench *bench);
/* ok: all went well so far. Returns whether it still does. Reports the cluster's memory. */
bool bench_rig_end(struct bench_rig *rig, bool ok);
/* fn in every client, to prepare or warm up. */
bool bench_rig_run(struct bench_rig *rig, bench_client_fn *fn, const void *arg);
/* The same as a round that counts. */
bool bench_rig_measure(struct bench_rig *rig, bench_client_fn *fn, const void *arg);
/* Medians and latencies of the rounds, which are then forgotten. */
void bench_rig_report(struct bench_rig *rig, cJSON *object);
/* bench_files_write in calls of 1 MiB, at the goal of the options. On the client's thread. */
bool bench_rig_write(const struct bench_rig *rig, struct bench_client *client, const char *path,
                     uint64_t len_bytes);

#endif
