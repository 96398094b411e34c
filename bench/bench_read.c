/*
 * bench_read: files read whole, from the chunkservers' page cache, one file a client. Chunkserver
 * and libgfs check the CRC-32C of every byte. Two TCP streams over the loopback are measured in the
 * same rounds. "stream" does the same work: a file's worth of memory into a reader's buffer, with
 * CRCs at both ends. "loopback" sends one MiB again and again, unchecked: TCP alone.
 */
#include <stdlib.h>

#include "bench.h"
#include "bench_loopback.h"
#include "bench_report.h"
#include "bench_rig.h"

#define BENCH_READ_FILE_BYTES (512ull << 20)
/* Any replica may be chosen, and a segment is cached only from its second read on. */
#define BENCH_READ_WARM_ROUNDS 12

struct bench_read {
    struct bench_rig rig;
    uint64_t file_bytes;
    struct bench_stream checked, plain;
    struct bench_ratio stream, loopback;
};

static void bench_read_make(struct bench_client *client)
{
    const struct bench_read *run = client->arg;
    char path[BENCH_FILES_PATH_BYTES];
    bench_files_path(path, "read-%u", client->index);
    bench_rig_write(&run->rig, client, path, run->file_bytes);
}

static void bench_read_client(struct bench_client *client)
{
    const struct bench_read *run = client->arg;
    char path[BENCH_FILES_PATH_BYTES];
    bench_files_path(path, "read-%u", client->index);
    bench_files_read(client, path, run->file_bytes);
}

static bool bench_read_round(struct bench_read *run)
{
    double stream_mb_per_s, loopback_mb_per_s;
    uint64_t bytes = run->file_bytes * run->rig.bench->clients;
    if (!bench_loopback(&run->plain, bytes, &loopback_mb_per_s) ||
        !bench_loopback(&run->checked, bytes, &stream_mb_per_s) ||
        !bench_rig_measure(&run->rig, bench_read_client, run))
        return false;
    bench_ratio_add(&run->stream, run->rig.mb_per_s, stream_mb_per_s);
    bench_ratio_add(&run->loopback, run->rig.mb_per_s, loopback_mb_per_s);
    return true;
}

static bool bench_read_measure(struct bench_read *run, struct bench *bench)
{
    bool ok = bench_rig_begin(&run->rig, bench) && bench_rig_run(&run->rig, bench_read_make, run);
    for (unsigned i = 0; ok && i < BENCH_READ_WARM_ROUNDS; i++)
        ok = bench_rig_run(&run->rig, bench_read_client, run);
    for (unsigned i = 0; ok && i < bench->options.rounds; i++)
        ok = bench_read_round(run);
    if (ok) {
        bench_rig_report(&run->rig, bench->report);
        bench_report_number(bench->report, "call_bytes", BENCH_FILES_READ_BYTES);
        bench_report_ratio(bench->report, "stream", &run->stream);
        bench_report_ratio(bench->report, "loopback", &run->loopback);
    }
    return bench_rig_end(&run->rig, ok);
}

bool bench_read_run(struct bench *bench)
{
    const size_t step = BENCH_LOOPBACK_STEP_BYTES;
    struct bench_read run = {.file_bytes = bench_or(bench->options.size, BENCH_READ_FILE_BYTES)};
    size_t source_bytes = run.file_bytes < BENCH_READ_FILE_BYTES
                              ? (run.file_bytes + step - 1) / step * step
                              : BENCH_READ_FILE_BYTES;
    uint8_t *source = aligned_alloc(4096, source_bytes + BENCH_FILES_READ_BYTES);
    if (!source)
        return bench_fail("out of memory");
    uint8_t *dest = source + source_bytes;
    bench_fill(source, source_bytes + BENCH_FILES_READ_BYTES, 2);
    run.checked = (struct bench_stream){source, source_bytes, dest, BENCH_FILES_READ_BYTES, true};
    run.plain = (struct bench_stream){source, step, dest, step, false};
    bool ok = bench_read_measure(&run, bench);
    free(source);
    return ok;
}
