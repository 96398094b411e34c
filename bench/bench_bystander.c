/*
 * bench_bystander: how long a stat of an unrelated file takes while the master snapshots a large
 * tree or changes its goal. An idle master, measured in each round, shows what the machine adds.
 */
#include <stdatomic.h>
#include <stdlib.h>

#include "bench.h"
#include "bench_clients.h"
#include "bench_cluster.h"
#include "bench_files.h"
#include "bench_report.h"
#include "common/loop/loop.h"

#define FILES_DEFAULT   300000u
#define FILES_A_DIR     1000u
#define FILES_A_CALL    250u /* divides FILES_A_DIR */
#define STAT_PAUSE_US   1000u
#define LATENCY_GOAL_MS 50.0

enum phase { PHASE_SNAPSHOT, PHASE_SETGOAL, PHASE_IDLE, PHASES };
static const char *const PHASE_NAMES[PHASES] = {"snapshot", "setgoal", "idle"};

struct bystander {
    uint64_t files;
    unsigned round;
    enum phase phase;
    double seconds[PHASES]; /* of the last round */
    atomic_bool *done;
};

static enum gfs_err make_files(struct gfs *fs, uint64_t first, size_t count)
{
    char paths[FILES_A_CALL][BENCH_FILES_PATH_BYTES];
    const char *pointers[FILES_A_CALL];
    enum gfs_err errs[FILES_A_CALL];
    unsigned long long dir = first / FILES_A_DIR;
    bench_files_path(paths[0], "tree/%llu", dir);
    enum gfs_err err = gfs_mkdir(fs, paths[0], 0, true);
    for (size_t i = 0; i < count; i++) {
        bench_files_path(paths[i], "tree/%llu/file-%llu", dir, (unsigned long long)first + i);
        pointers[i] = paths[i];
    }
    return err == GFS_OK ? gfs_create_many(fs, pointers, count, NULL, errs) : err;
}

static bool prepare(struct gfs *fs, uint64_t files)
{
    char path[BENCH_FILES_PATH_BYTES];
    const char *pointer = path;
    enum gfs_err ignored;
    if (!bench_files_begin(fs)) {
        return false;
    }
    bench_files_path(path, "unrelated");
    enum gfs_err err = gfs_create_many(fs, &pointer, 1, NULL, &ignored);
    for (uint64_t at = 0; err == GFS_OK && at < files; at += FILES_A_CALL) {
        err = make_files(fs, at, files - at < FILES_A_CALL ? files - at : FILES_A_CALL);
    }
    return err == GFS_OK ? true : bench_fail_gfs("create");
}

static void operate(struct bench_client *client, const struct bystander *run)
{
    char tree[BENCH_FILES_PATH_BYTES];
    char copy[BENCH_FILES_PATH_BYTES];
    uint64_t changed;
    enum gfs_err err = GFS_OK;
    bench_files_path(tree, "tree");
    bench_files_path(copy, "copy-%u", run->round);
    if (run->phase == PHASE_SNAPSHOT) {
        err = gfs_snapshot(client->fs, tree, copy);
    } else if (run->phase == PHASE_SETGOAL) {
        err = gfs_set_goal(client->fs, tree, 4 + run->round % 2, true, &changed);
    } else {
        clock_sleep_us((uint64_t)(run->seconds[PHASE_SNAPSHOT] * 1e6));
    }
    if (err != GFS_OK) {
        bench_client_fail(client, PHASE_NAMES[run->phase]);
    }
    atomic_store(run->done, true);
}

static void stat_until_done(struct bench_client *client, const struct bystander *run)
{
    char path[BENCH_FILES_PATH_BYTES];
    struct gfs_attr attr;
    bench_files_path(path, "unrelated");
    do {
        double begun_s = bench_now_s();
        if (gfs_stat(client->fs, path, &attr) != GFS_OK) {
            bench_client_fail(client, "stat");
            return;
        }
        bench_samples_add(&client->samples, bench_now_s() - begun_s);
        clock_sleep_us(STAT_PAUSE_US);
    } while (!atomic_load(run->done));
}

static void work(struct bench_client *client)
{
    if (client->index == 0) {
        operate(client, client->arg);
    } else {
        stat_until_done(client, client->arg);
    }
}

static bool measure(struct bench *bench, struct bench_clients *clients, struct bystander *run)
{
    struct bench_samples samples[PHASES] = {{0}};
    bool ok = true;
    for (run->round = 0; ok && run->round < bench->options.rounds; run->round++) {
        for (run->phase = 0; ok && run->phase < PHASES; run->phase++) {
            atomic_store(run->done, false);
            ok = bench_clients_run(clients, work, run, NULL, NULL, &run->seconds[run->phase]);
            bench_clients_samples(clients, &samples[run->phase]);
        }
    }
    bool goals_met = true;
    for (enum phase phase = 0; phase < PHASES; phase++) {
        cJSON *report = bench_report_object(bench->report, PHASE_NAMES[phase]);
        double longest_ms = bench_samples_quantile(&samples[phase], 1) * 1000;
        bench_report_number(report, "seconds", run->seconds[phase]);
        bench_report_number(report, "stats", (double)samples[phase].count);
        bench_report_latency(report, &samples[phase]);
        bench_report_number(report, "longest_ms", longest_ms);
        goals_met = goals_met && (phase == PHASE_IDLE || longest_ms < LATENCY_GOAL_MS);
        bench_samples_release(&samples[phase]);
    }
    bench_report_number(bench->report, "files", (double)run->files);
    cJSON_AddBoolToObject(bench->report, "goals_met", goals_met);
    return ok;
}

bool bench_bystander_run(struct bench *bench)
{
    atomic_bool done = false;
    struct bystander run = {.files = bench_or(bench->options.files, FILES_DEFAULT), .done = &done};
    struct bench_cluster cluster;
    struct bench_clients clients;
    if (!bench_cluster_start(&cluster, bench, "bystander", 0, NULL)) {
        return false;
    }
    /* One more client runs the large operations. */
    bool ok = bench_clients_open(&clients, bench, cluster.master_addr, bench->clients + 1);
    if (ok) {
        struct gfs *fs = clients.items[0].fs;
        ok = prepare(fs, run.files) && measure(bench, &clients, &run) && bench_files_end(fs);
        bench_clients_close(&clients);
    }
    bench_cluster_stop(&cluster);
    return ok;
}
