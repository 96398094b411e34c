/*
 * bench_overload: goodput and memory with ten times as many writers as saturate the cluster.
 *
 * Each measurement writes the same amount to a new cluster, so that none inherits the page cache,
 * the compactions or the memory of another. The writers take one file after the other from a shared
 * count.
 */
#include <ftw.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/param.h>

#include "bench.h"
#include "bench_report.h"
#include "bench_rig.h"

#define OVERLOAD_FACTOR      10u
#define OVERLOAD_TOTAL_BYTES (2ull << 30)
#define OVERLOAD_FILE_BYTES  (8ull << 20)
#define OVERLOAD_SEARCH_MAX  32u    /* writers */
#define OVERLOAD_GAIN_MIN    1.05   /* twice the writers gain less: the cluster is saturated */
#define OVERLOAD_TIMEOUT_MS  30000u /* the default of libgfs; a longer one would hide failures */
#define OVERLOAD_GOODPUT_MIN 0.9
/* A chunkserver's default buffers (96 MiB for pushes, two of 64 MiB for LevelDB), and as much again
 * for requests in transit and the allocator. */
#define OVERLOAD_MEMORY_MAX_MIB 448.0

struct overload_work {
    struct bench_rig rig;
    uint64_t file_count;
    atomic_uint_fast64_t *next_file;
};

/* The measurements with one number of writers. */
struct overload_level {
    unsigned writers;
    size_t count;
    double mb_per_s[BENCH_ROUNDS_MAX];
    double longest_call_s;
    uint64_t written_bytes, sent_bytes;
    uint64_t server_bytes, master_bytes; /* the most memory seen */
};

static void write_files(struct bench_client *client)
{
    const struct overload_work *work = client->arg;
    char path[BENCH_FILES_PATH_BYTES];
    for (;;) {
        uint64_t file = atomic_fetch_add(work->next_file, 1);
        bench_files_path(path, "overload-%llu", (unsigned long long)file);
        if (file >= work->file_count ||
            !bench_rig_write(&work->rig, client, path, OVERLOAD_FILE_BYTES)) {
            return;
        }
    }
}

static int remove_entry(const char *path, const struct stat *stat, int type, struct FTW *walk)
{
    return walk->level > 0 ? remove(path) : 0;
}

/* File data that the client sent, retries included; 0 if memory is out. */
static uint64_t sent_bytes(struct gfs *fs)
{
    struct gfs_stats *stats;
    uint64_t sum = 0;
    if (gfs_stats(fs, &stats) != GFS_OK) {
        return 0;
    }
    for (size_t i = 0; i < stats->request_count; i++) {
        sum += stats->requests[i].sent_bytes;
    }
    gfs_free(stats);
    return sum;
}

static void note_results(struct overload_level *level, struct bench_rig *rig)
{
    for (unsigned i = 0; i < rig->clients.count; i++) {
        level->sent_bytes += sent_bytes(rig->clients.items[i].fs);
    }
    level->written_bytes += bench_clients_bytes(&rig->clients);
    level->mb_per_s[level->count++] = rig->mb_per_s;
    level->longest_call_s = MAX(level->longest_call_s, bench_samples_quantile(&rig->samples, 1));
    level->server_bytes = MAX(level->server_bytes, rig->cluster.memory.server_anonymous);
    level->master_bytes = MAX(level->master_bytes, rig->cluster.memory.master_peak);
}

static bool measure(const struct bench *bench, struct overload_level *level)
{
    atomic_uint_fast64_t next_file = 0;
    uint64_t total_bytes = bench_or(bench->options.size, OVERLOAD_TOTAL_BYTES);
    struct overload_work work = {.file_count = howmany(total_bytes, OVERLOAD_FILE_BYTES),
                                 .next_file = &next_file};
    if (work.file_count < level->writers) {
        return bench_fail("--size is too small: %u writers need a file of 8M each", level->writers);
    }
    struct bench one = *bench;
    one.clients = level->writers;
    one.options.timeout_ms = MIN(one.options.timeout_ms, OVERLOAD_TIMEOUT_MS);
    one.report = cJSON_CreateObject();
    bool ok = bench_rig_begin(&work.rig, &one) && bench_rig_measure(&work.rig, write_files, &work);
    if (ok) {
        note_results(level, &work.rig);
    }
    ok = bench_rig_end(&work.rig, ok);
    cJSON_Delete(one.report);
    if (ok && nftw(bench->work_dir, remove_entry, 16, FTW_DEPTH | FTW_PHYS) != 0) {
        return bench_fail("cannot empty %s", bench->work_dir);
    }
    return ok;
}

/* Doubles the writers until that gains nothing. Returns the number before, or 0 after a failure. */
static unsigned find_saturation(const struct bench *bench, cJSON *report)
{
    double best_mb_per_s = 0;
    for (unsigned writers = 1; writers <= OVERLOAD_SEARCH_MAX; writers *= 2) {
        struct overload_level level = {.writers = writers};
        char key[32];
        if (!measure(bench, &level)) {
            return 0;
        }
        snprintf(key, sizeof(key), "clients_%u", writers);
        bench_report_number(report, key, level.mb_per_s[0]);
        if (level.mb_per_s[0] < OVERLOAD_GAIN_MIN * best_mb_per_s) {
            return writers / 2;
        }
        best_mb_per_s = level.mb_per_s[0];
    }
    return OVERLOAD_SEARCH_MAX;
}

static void report_level(cJSON *report, const char *name, struct overload_level *level)
{
    cJSON *object = bench_report_object(report, name);
    bench_report_number(object, "clients", level->writers);
    bench_report_number(object, "mb_per_s", bench_median(level->mb_per_s, level->count));
    bench_report_number(object, "sent_per_byte",
                        (double)level->sent_bytes / (double)level->written_bytes);
    bench_report_number(object, "longest_call_ms", level->longest_call_s * 1000);
    bench_report_number(object, "chunkserver_mib", (double)level->server_bytes / BENCH_MIB);
    bench_report_number(object, "master_mib", (double)level->master_bytes / BENCH_MIB);
}

bool bench_overload_run(struct bench *bench)
{
    if (bench->options.master[0] != '\0') {
        return bench_fail("overload starts its own clusters: leave out --master");
    }
    unsigned writers = bench->clients;
    if (writers == 0) {
        writers = find_saturation(bench, bench_report_object(bench->report, "search_mb_per_s"));
    }
    if (writers == 0) {
        return false;
    }
    struct overload_level peak = {.writers = writers};
    struct overload_level overload = {.writers = OVERLOAD_FACTOR * writers};
    double ratios[BENCH_ROUNDS_MAX];
    for (size_t round = 0; round < bench->options.rounds; round++) {
        if (!measure(bench, &peak) || !measure(bench, &overload)) {
            return false;
        }
        ratios[round] = overload.mb_per_s[round] / peak.mb_per_s[round];
    }
    double ratio = bench_median(ratios, overload.count);
    cJSON_SetNumberValue(cJSON_GetObjectItem(bench->report, "clients"), overload.writers);
    report_level(bench->report, "peak", &peak);
    report_level(bench->report, "overload", &overload);
    bench_report_number(bench_report_object(bench->report, "ratios"), "vs_peak", ratio);
    cJSON_AddBoolToObject(bench->report, "goals_met",
                          ratio >= OVERLOAD_GOODPUT_MIN &&
                              (double)overload.server_bytes / BENCH_MIB <= OVERLOAD_MEMORY_MAX_MIB);
    return true;
}
