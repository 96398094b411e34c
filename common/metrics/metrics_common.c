/* What every daemon has: see common_metrics.tbl. Floor 4. */
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "common/auth/auth.h"
#include "common/base/base.h"
#include "common/kv/kv.h"
#include "common/process/process.h"
#include "metrics.h"

#define LABELS_BYTES 96u

/* ---- the process ----------------------------------------------------------------------------- */

struct process {
    double cpu_s;
    double started_s;
    uint64_t resident_bytes;
    uint64_t anonymous_bytes;
    uint64_t open_files;
    uint64_t files_max;
};

static uint64_t resident_bytes(bool with_files)
{
    FILE *file = fopen("/proc/self/statm", "re");
    unsigned long all, resident = 0, of_files = 0;

    if (!file)
        return 0;
    if (fscanf(file, "%lu %lu %lu", &all, &resident, &of_files) != 3)
        resident = 0;
    fclose(file);
    resident -= with_files ? 0 : of_files;
    return (uint64_t)resident * (uint64_t)sysconf(_SC_PAGESIZE);
}

/* Field 22 of /proc/self/stat: clock ticks since the machine was started. */
static double started_s(void)
{
    FILE *file = fopen("/proc/self/stat", "re");
    char text[1024];
    struct timespec wall, up;
    const char *at = NULL;

    if (!file)
        return 0;
    if (fgets(text, sizeof text, file))
        at = strrchr(text, ')'); /* the name may hold spaces */
    fclose(file);
    for (int field = 2; at && field < 22; field++)
        at = strchr(at + 1, ' ');
    if (!at)
        return 0;
    clock_gettime(CLOCK_REALTIME, &wall);
    clock_gettime(CLOCK_BOOTTIME, &up);
    return (double)(wall.tv_sec - up.tv_sec) + (double)(wall.tv_nsec - up.tv_nsec) / 1e9 +
           strtod(at + 1, NULL) / (double)sysconf(_SC_CLK_TCK);
}

static void process_look(struct process *ret_process)
{
    struct rusage usage = {0};
    struct rlimit files = {0};

    getrusage(RUSAGE_SELF, &usage);
    getrlimit(RLIMIT_NOFILE, &files);
    *ret_process = (struct process){
        .cpu_s = (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
                 (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6,
        .started_s = started_s(),
        .resident_bytes = resident_bytes(true),
        .anonymous_bytes = resident_bytes(false),
        .open_files = descriptors_in_use(),
        .files_max = files.rlim_cur,
    };
}

static void each_version(FILE *out, const char *name, const struct rpc_stats *from)
{
    char label[sizeof("version=\"\"") + VERSION_NUMBER_BYTES];
    snprintf(label, sizeof(label), "version=\"%s\"", version_number());
    metrics_value(out, name, label, 1);
}

/* ---- requests -------------------------------------------------------------------------------- */

static void each_count(FILE *out, const char *name, const struct rpc_stats *from)
{
    char labels[LABELS_BYTES];
    struct rpc_stat stat;

    for (unsigned type = 0; rpc_stats_next(from, &type, &stat); type++) {
        snprintf(labels, sizeof labels, "type=\"%s\",result=\"ok\"", stat.name);
        metrics_value(out, name, labels, (double)(stat.answered - stat.refused));
        snprintf(labels, sizeof labels, "type=\"%s\",result=\"error\"", stat.name);
        metrics_value(out, name, labels, (double)stat.refused);
    }
}

/* label: NULL, or one more, as for metrics_value. */
static void histogram(FILE *out, const char *name, const char *label, const struct rpc_stat *stat)
{
    char labels[LABELS_BYTES], full[LABELS_BYTES];
    const char *comma = label ? "," : "";
    uint64_t within = 0;

    snprintf(full, sizeof full, "%s_bucket", name);
    for (unsigned step = 0; step < RPC_STAT_STEPS; step++) {
        within += stat->took[step];
        snprintf(labels, sizeof labels, "%s%sle=\"%g\"", label ? label : "", comma,
                 (double)rpc_stat_steps_us[step] / 1e6);
        metrics_value(out, full, labels, (double)within);
    }
    snprintf(labels, sizeof labels, "%s%sle=\"+Inf\"", label ? label : "", comma);
    metrics_value(out, full, labels, (double)stat->answered);
    snprintf(full, sizeof full, "%s_sum", name);
    metrics_value(out, full, label, (double)stat->took_us / 1e6);
    snprintf(full, sizeof full, "%s_count", name);
    metrics_value(out, full, label, (double)stat->answered);
}

static void each_time(FILE *out, const char *name, const struct rpc_stats *from)
{
    char label[LABELS_BYTES];
    struct rpc_stat stat;

    for (unsigned type = 0; rpc_stats_next(from, &type, &stat); type++) {
        snprintf(label, sizeof label, "type=\"%s\"", stat.name);
        histogram(out, name, label, &stat);
    }
}

void metrics_took(struct metrics_times *times, uint64_t took_us)
{
    unsigned step = rpc_stat_step(took_us);

    if (step < RPC_STAT_STEPS)
        times->took[step]++;
    times->sum_us += took_us;
    times->count++;
}

void metrics_times(FILE *out, const char *name, const struct metrics_times *times)
{
    /* Read the count first: concurrent updates must not make a bucket exceed the total. */
    struct rpc_stat stat = {.answered = times->count, .took_us = times->sum_us};
    uint64_t left = stat.answered;

    for (unsigned step = 0; step < RPC_STAT_STEPS; step++) {
        uint64_t took = times->took[step];
        stat.took[step] = took < left ? took : left;
        left -= stat.took[step];
    }
    histogram(out, name, NULL, &stat);
}

static void each_bytes(FILE *out, const char *name, const struct rpc_stats *from, bool sent)
{
    char labels[LABELS_BYTES];
    struct rpc_stat stat;

    for (unsigned type = 0; rpc_stats_next(from, &type, &stat); type++) {
        uint64_t bytes = sent ? stat.sent_bytes : stat.received_bytes;

        snprintf(labels, sizeof labels, "type=\"%s\"", stat.name);
        if (bytes > 0)
            metrics_value(out, name, labels, (double)bytes);
    }
}

static void each_received(FILE *out, const char *name, const struct rpc_stats *from)
{
    each_bytes(out, name, from, false);
}

static void each_sent(FILE *out, const char *name, const struct rpc_stats *from)
{
    each_bytes(out, name, from, true);
}

void metrics_common(FILE *out, const struct rpc_stats *stats, struct auth *auth)
{
    const struct rpc_stats *from = stats;
    struct process process;
    struct kv_totals leveldb;

    process_look(&process);
#include "process_metrics.tbl"
    if (stats == NULL) {
        return;
    }
    kv_totals_get(&leveldb);
#include "common_metrics.tbl"
}
