/*
 * bench_cold: files read in order that are in no cache, beside a flat file on the same disk. Each
 * round has a file that was never read, since mapped pages cannot be dropped from outside. A last
 * file is not read at all: it pushes the others out of LevelDB's write buffer.
 */
#include <stdio.h>
#include <stdlib.h>

#include "bench.h"
#include "bench_disk.h"
#include "bench_report.h"
#include "bench_rig.h"

#define BENCH_COLD_FILE_BYTES (256ull << 20)
#define BENCH_COLD_LAST_BYTES (128ull << 20)

struct bench_cold {
    struct bench_rig rig;
    uint64_t file_bytes;
    unsigned round;
    char flat_path[4200];
    struct bench_ratio disk;
};

static void bench_cold_make(struct bench_client *client)
{
    const struct bench_cold *run = client->arg;
    unsigned rounds = (unsigned)run->rig.bench->options.rounds;
    char path[BENCH_FILES_PATH_BYTES];
    for (unsigned i = 0; i <= rounds; i++) {
        bench_files_path(path, "cold-%u-%u", i, client->index);
        if (!bench_rig_write(&run->rig, client, path,
                             i < rounds ? run->file_bytes : BENCH_COLD_LAST_BYTES))
            return;
    }
}

static void bench_cold_client(struct bench_client *client)
{
    const struct bench_cold *run = client->arg;
    char path[BENCH_FILES_PATH_BYTES];
    bench_files_path(path, "cold-%u-%u", run->round, client->index);
    bench_files_read(client, path, run->file_bytes);
}

static bool bench_cold_round(struct bench_cold *run)
{
    double disk_mb_per_s;
    if (!bench_disk_read(run->flat_path, &disk_mb_per_s) ||
        !bench_disk_evict(run->rig.cluster.dir) ||
        !bench_rig_measure(&run->rig, bench_cold_client, run))
        return false;
    bench_ratio_add(&run->disk, run->rig.mb_per_s, disk_mb_per_s);
    return true;
}

bool bench_cold_run(struct bench *bench)
{
    struct bench_cold run = {.file_bytes = bench_or(bench->options.size, BENCH_COLD_FILE_BYTES)};
    if (bench->options.master[0])
        return bench_fail("cold: it cannot empty the caches of another cluster; omit --master");
    snprintf(run.flat_path, sizeof run.flat_path, "%s/flat", bench->work_dir);
    bool ok = bench_rig_begin(&run.rig, bench) && bench_rig_run(&run.rig, bench_cold_make, &run) &&
              bench_disk_write(run.flat_path, run.file_bytes);
    for (; ok && run.round < bench->options.rounds; run.round++)
        ok = bench_cold_round(&run);
    if (ok) {
        bench_rig_report(&run.rig, bench->report);
        bench_report_ratio(bench->report, "disk", &run.disk);
    }
    return bench_rig_end(&run.rig, ok);
}
