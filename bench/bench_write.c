/*
 * bench_write: big sequential streams, each round beside as many raw engines of the same medium as
 * a file has replicas, fed at once. On one machine every user byte is stored that many times, so
 * what one of these engines reaches is what a service without any cost of its own would give.
 */
#include "bench.h"
#include "bench_raw.h"
#include "bench_report.h"
#include "bench_rig.h"

#define BENCH_WRITE_CLIENT_BYTES (128ull << 20)

struct bench_write {
    struct bench_rig rig;
    uint64_t client_bytes;
    unsigned round; /* 0 warms up */
    struct bench_ratio raw;
};

static void bench_write_client(struct bench_client *client)
{
    const struct bench_write *run = client->arg;
    char path[BENCH_FILES_PATH_BYTES];
    bench_files_path(path, "write-%u-%u", run->round, client->index);
    bench_rig_write(&run->rig, client, path, run->client_bytes);
}

static bool bench_write_round(struct bench_write *run)
{
    struct bench *bench = run->rig.bench;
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
    struct bench_write run = {.client_bytes =
                                  bench_or(bench->options.size, BENCH_WRITE_CLIENT_BYTES)};
    bool ok = bench_rig_begin(&run.rig, bench);
    for (; ok && run.round <= bench->options.rounds; run.round++)
        ok = bench_write_round(&run);
    if (ok) {
        bench_rig_report(&run.rig, bench->report);
        bench_report_number(bench->report, "rounds", (double)bench->options.rounds);
        bench_report_number(bench->report, "bytes_per_round",
                            (double)(run.client_bytes * bench->clients));
        bench_report_ratio(bench->report, "raw", &run.raw);
    }
    return bench_rig_end(&run.rig, ok);
}
