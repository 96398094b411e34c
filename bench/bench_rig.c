#include "bench_rig.h"

#include <stdlib.h>

#include "bench_report.h"

#define BENCH_RIG_STEP_BYTES (1u << 20)

bool bench_rig_begin(struct bench_rig *rig, struct bench *bench)
{
    *rig = (struct bench_rig){.bench = bench, .data = malloc(BENCH_RIG_STEP_BYTES)};
    if (!rig->data)
        return bench_fail("out of memory");
    bench_fill(rig->data, BENCH_RIG_STEP_BYTES, 1);
    rig->has_cluster = bench_cluster_start(&rig->cluster, bench, bench->kind->name,
                                           (unsigned)bench->options.servers, NULL);
    if (!rig->has_cluster)
        return false;
    rig->has_clients =
        bench_clients_open(&rig->clients, bench, rig->cluster.master_addr, bench->clients);
    return rig->has_clients && bench_files_begin(rig->clients.items[0].fs);
}

bool bench_rig_end(struct bench_rig *rig, bool ok)
{
    if (ok) {
        bench_cluster_report(&rig->cluster, rig->bench->report);
        ok = bench_files_end(rig->clients.items[0].fs);
    }
    if (rig->has_clients)
        bench_clients_close(&rig->clients);
    if (rig->has_cluster)
        bench_cluster_stop(&rig->cluster);
    bench_samples_release(&rig->samples);
    free(rig->data);
    return ok;
}

bool bench_rig_run(struct bench_rig *rig, bench_client_fn *fn, const void *arg)
{
    double seconds;
    if (!bench_clients_run(&rig->clients, fn, arg, bench_cluster_watch, &rig->cluster, &seconds))
        return false;
    rig->mb_per_s = (double)bench_clients_bytes(&rig->clients) / 1e6 / seconds;
    rig->ops_per_s = (double)bench_clients_ops(&rig->clients) / seconds;
    return true;
}

bool bench_rig_measure(struct bench_rig *rig, bench_client_fn *fn, const void *arg)
{
    if (!bench_rig_run(rig, fn, arg))
        return false;
    rig->rounds_mb_per_s[rig->rounds] = rig->mb_per_s;
    rig->rounds_ops_per_s[rig->rounds++] = rig->ops_per_s;
    bench_clients_samples(&rig->clients, &rig->samples);
    return true;
}

void bench_rig_report(struct bench_rig *rig, cJSON *object)
{
    bench_report_number(object, "mb_per_s", bench_median(rig->rounds_mb_per_s, rig->rounds));
    bench_report_number(object, "ops_per_s", bench_median(rig->rounds_ops_per_s, rig->rounds));
    bench_report_latency(object, &rig->samples);
    bench_samples_clear(&rig->samples);
    rig->rounds = 0;
}

bool bench_rig_write(const struct bench_rig *rig, struct bench_client *client, const char *path,
                     uint64_t len_bytes)
{
    return bench_files_write(client, path, (uint32_t)rig->bench->options.goal, rig->data,
                             BENCH_RIG_STEP_BYTES, len_bytes);
}
