/* bench_small: many clients that each make, write and close one small file after another; close
 * returns when the file is durable on every replica. */
#include "bench.h"
#include "bench_report.h"
#include "bench_rig.h"

#define BENCH_SMALL_FILES      6000
#define BENCH_SMALL_BYTES      4096
#define BENCH_SMALL_BYTES_MAX  (1u << 20) /* one call, so latencies are those of whole files */
#define BENCH_SMALL_WARM_SHARE 10

struct bench_small {
    struct bench_rig rig;
    uint64_t file_bytes;
    uint64_t files; /* of this round, all clients */
    unsigned round;
};

static void bench_small_client(struct bench_client *client)
{
    const struct bench_small *run = client->arg;
    char path[BENCH_FILES_PATH_BYTES];
    for (uint64_t i = client->index; i < run->files; i += client->count) {
        bench_files_path(path, "d%u/%llu", run->round, (unsigned long long)i);
        if (!bench_rig_write(&run->rig, client, path, run->file_bytes))
            return;
    }
}

/* A directory of its own for each round. */
static bool bench_small_prepare(struct bench_small *run, uint64_t files)
{
    char path[BENCH_FILES_PATH_BYTES];
    run->files = files;
    bench_files_path(path, "d%u", ++run->round);
    return gfs_mkdir(run->rig.clients.items[0].fs, path, 0, false) == GFS_OK ||
           bench_fail_gfs("mkdir");
}

static bool bench_small_rounds(struct bench_small *run, uint64_t files)
{
    struct bench *bench = run->rig.bench;
    struct gfs *fs = run->rig.clients.items[0].fs;
    struct gfs_statfs before, after;
    if (!bench_small_prepare(run, files / BENCH_SMALL_WARM_SHARE + 1) ||
        !bench_rig_run(&run->rig, bench_small_client, run))
        return false;
    if (gfs_statfs(fs, &before) != GFS_OK)
        return bench_fail_gfs("statfs");
    for (unsigned i = 0; i < bench->options.rounds; i++)
        if (!bench_small_prepare(run, files) ||
            !bench_rig_measure(&run->rig, bench_small_client, run))
            return false;
    if (gfs_statfs(fs, &after) != GFS_OK)
        return bench_fail_gfs("statfs");
    bench_rig_report(&run->rig, bench->report);
    bench_report_number(bench->report, "files", (double)(files * bench->options.rounds));
    bench_report_number(bench->report, "file_bytes", (double)run->file_bytes);
    bench_report_number(bench->report, "master_bytes_per_file",
                        ((double)after.master_memory_bytes - (double)before.master_memory_bytes) /
                            (double)(files * bench->options.rounds));
    return true;
}

bool bench_small_run(struct bench *bench)
{
    struct bench_small run = {.file_bytes = bench_or(bench->options.size, BENCH_SMALL_BYTES)};
    if (run.file_bytes > BENCH_SMALL_BYTES_MAX)
        return bench_fail("small: --size is at most %u", BENCH_SMALL_BYTES_MAX);
    bool ok = bench_rig_begin(&run.rig, bench) &&
              bench_small_rounds(&run, bench_or(bench->options.files, BENCH_SMALL_FILES));
    return bench_rig_end(&run.rig, ok);
}
