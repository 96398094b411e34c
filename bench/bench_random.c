/*
 * bench_random: reads of 4 and 64 KiB at random places of one file in the page cache. Sixteen are
 * in flight at most, shared among the clients; more clients than that have one each.
 */
#include <stdio.h>
#include <stdlib.h>

#include "bench.h"
#include "bench_report.h"
#include "bench_rig.h"

#define BENCH_RANDOM_FILE_BYTES (256ull << 20)
#define BENCH_RANDOM_IN_FLIGHT  16u
#define BENCH_RANDOM_READS      32000u /* of a round */
#define BENCH_RANDOM_LONG_BYTES 65536u

struct bench_random {
    struct bench_rig rig;
    char path[BENCH_FILES_PATH_BYTES];
    uint64_t file_bytes;
    uint64_t reads;
    size_t read_bytes;
    unsigned round;
};

static void bench_random_make(struct bench_client *client)
{
    const struct bench_random *run = client->arg;
    if (client->index == 0)
        bench_rig_write(&run->rig, client, run->path, run->file_bytes);
}

static void bench_random_reads(struct bench_client *client, struct gfs_file *file, char *buffer)
{
    const struct bench_random *run = client->arg;
    struct gfs_range ranges[BENCH_RANDOM_IN_FLIGHT];
    size_t lens[BENCH_RANDOM_IN_FLIGHT];
    size_t count = bench_or(BENCH_RANDOM_IN_FLIGHT / client->count, 1);
    uint64_t state = (uint64_t)run->round * client->count + client->index + 1;
    while (client->ops * client->count < run->reads) {
        for (size_t i = 0; i < count; i++) {
            uint64_t place = bench_random(&state) % (run->file_bytes / run->read_bytes);
            ranges[i] = (struct gfs_range){place * run->read_bytes, buffer + i * run->read_bytes,
                                           run->read_bytes};
        }
        double begun_s = bench_now_s();
        if (gfs_pread_many(file, ranges, count, lens) != GFS_OK) {
            bench_client_fail(client, "read");
            return;
        }
        bench_samples_add(&client->samples, bench_now_s() - begun_s);
        for (size_t i = 0; i < count; i++)
            client->bytes += lens[i];
        client->ops += count;
    }
}

static void bench_random_client(struct bench_client *client)
{
    const struct bench_random *run = client->arg;
    struct gfs_file *file;
    char *buffer = malloc(BENCH_RANDOM_IN_FLIGHT * run->read_bytes);
    if (buffer && gfs_open(client->fs, run->path, GFS_OPEN_READ, NULL, &file) == GFS_OK) {
        bench_random_reads(client, file, buffer);
        gfs_abandon(file);
    } else {
        bench_client_fail(client, "open");
    }
    free(buffer);
}

static bool bench_random_size(struct bench_random *run, size_t read_bytes)
{
    struct bench *bench = run->rig.bench;
    char key[32];
    run->read_bytes = read_bytes;
    bool ok = bench_rig_run(&run->rig, bench_random_client, run);
    for (unsigned i = 0; ok && i < bench->options.rounds; i++) {
        run->round++;
        ok = bench_rig_measure(&run->rig, bench_random_client, run);
    }
    snprintf(key, sizeof key, "bytes_%zu", read_bytes);
    bench_rig_report(&run->rig, bench_report_object(bench->report, key));
    return ok;
}

bool bench_random_run(struct bench *bench)
{
    struct bench_random run = {
        .file_bytes = bench_or(bench->options.size, BENCH_RANDOM_FILE_BYTES),
        .reads = bench_or(bench->options.files, BENCH_RANDOM_READS),
    };
    if (run.file_bytes < BENCH_RANDOM_LONG_BYTES)
        return bench_fail("random: --size is at least %u", BENCH_RANDOM_LONG_BYTES);
    bench_files_path(run.path, "random");
    bool ok = bench_rig_begin(&run.rig, bench) &&
              bench_rig_run(&run.rig, bench_random_make, &run) &&
              bench_random_size(&run, BENCH_RANDOM_LONG_BYTES) && bench_random_size(&run, 4096);
    return bench_rig_end(&run.rig, ok);
}
