/*
 * bench_write: big sequential streams, each round beside as many raw engines of the same medium as
 * a file has replicas, fed at once. On one machine every user byte is stored that many times, so
 * what one of these engines reaches is what a service without any cost of its own would give.
 *
 * With --small-writer the first client syncs small writes while the others stream, and no raw
 * engines run.
 */
#include <stdatomic.h>

#include "bench.h"
#include "bench_raw.h"
#include "bench_report.h"
#include "bench_rig.h"

#define BENCH_WRITE_CLIENT_BYTES (128ull << 20)
#define BENCH_WRITE_SMALL_BYTES  4096u

struct bench_write {
    struct bench_rig rig;
    uint64_t client_bytes;
    unsigned round; /* 0 warms up */
    struct bench_ratio raw;
    atomic_uint *streaming; /* with a small writer: the streams that have not ended */
};

static void bench_write_client(struct bench_client *client)
{
    const struct bench_write *run = client->arg;
    char path[BENCH_FILES_PATH_BYTES];
    bench_files_path(path, "write-%u-%u", run->round, client->index);
    bench_rig_write(&run->rig, client, path, run->client_bytes);
}

/* The first write also allocates the chunk, so it is not timed. */
static void bench_write_small(struct bench_client *client)
{
    const struct bench_write *run = client->arg;
    struct gfs_create_options opts = {.goal = (uint32_t)run->rig.bench->options.goal};
    char path[BENCH_FILES_PATH_BYTES];
    struct gfs_file *file;
    bench_files_path(path, "small-%u", run->round);
    if (gfs_create(client->fs, path, &opts, &file) != GFS_OK) {
        bench_client_fail(client, "create");
        return;
    }
    for (uint64_t i = 0; i < 2 || *run->streaming > 0; i++) {
        double began_s = bench_now_s();
        if (gfs_write(file, run->rig.data, BENCH_WRITE_SMALL_BYTES) != GFS_OK ||
            gfs_sync(file) != GFS_OK) {
            bench_client_fail(client, "write");
            break;
        }
        if (i > 0) {
            bench_samples_add(&client->samples, bench_now_s() - began_s);
            client->ops++;
        }
    }
    gfs_abandon(file);
}

/* Latencies and operations are the small writer's, bytes are the streams'. */
static void bench_write_mixed(struct bench_client *client)
{
    const struct bench_write *run = client->arg;
    if (client->index == 0) {
        bench_write_small(client);
        return;
    }
    bench_write_client(client);
    bench_samples_clear(&client->samples);
    client->ops = 0;
    --*run->streaming;
}

static bool bench_write_round(struct bench_write *run)
{
    struct bench *bench = run->rig.bench;
    if (bench->options.small_writer) {
        *run->streaming = bench->clients - 1;
        return run->round == 0 ? bench_rig_run(&run->rig, bench_write_mixed, run)
                               : bench_rig_measure(&run->rig, bench_write_mixed, run);
    }
    unsigned goal = (unsigned)bench->options.goal;
    double raw_mb_per_s;
    if (!bench_raw_engines(bench, bench->options.data_log, goal, run->client_bytes * bench->clients,
                           &raw_mb_per_s))
        return false;
    if (run->round == 0)
        return bench_rig_run(&run->rig, bench_write_client, run);
    if (!bench_rig_measure(&run->rig, bench_write_client, run))
        return false;
    bench_ratio_add(&run->raw, run->rig.mb_per_s, raw_mb_per_s / goal);
    return true;
}

bool bench_write_run(struct bench *bench)
{
    atomic_uint streaming = 0;
    struct bench_write run = {
        .client_bytes = bench_or(bench->options.size, BENCH_WRITE_CLIENT_BYTES),
        .streaming = &streaming,
    };
    unsigned streams = bench->clients - bench->options.small_writer;
    if (streams == 0) {
        return bench_fail("write: --small-writer needs at least 2 clients");
    }
    bool ok = bench_rig_begin(&run.rig, bench);
    for (; ok && run.round <= bench->options.rounds; run.round++)
        ok = bench_write_round(&run);
    if (ok) {
        bench_rig_report(&run.rig, bench->report);
        bench_report_number(bench->report, "rounds", (double)bench->options.rounds);
        bench_report_number(bench->report, "bytes_per_round", (double)(run.client_bytes * streams));
        if (!bench->options.small_writer) {
            bench_report_ratio(bench->report, "raw", &run.raw);
        }
    }
    return bench_rig_end(&run.rig, ok);
}
