/*
 * metrics: figures of a program as text that Prometheus reads. Door of common/metrics. Floor 4.
 *
 * A program lists its figures in X-macro files, e.g. master/cluster/status/service_metrics.tbl:
 *   METRIC(gfs_master_files, GAUGE, "files in the namespace", counters.files)
 *   METRIC_EACH(gfs_master_chunkservers, GAUGE, "chunkservers, by state", each_state)
 * The value is C, evaluated where the file is included; there `out` is the text, and `from` what
 * the functions of METRIC_EACH get. docs/reference/metrics.md is made from the same lines.
 *
 * Names: https://prometheus.io/docs/practices/naming. Units are seconds and bytes.
 */
#ifndef COMMON_METRICS_H
#define COMMON_METRICS_H

#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>

#include "common/rpc/rpc.h"

#define METRICS_TYPE "text/plain; version=0.0.4; charset=utf-8" /* of the text, for HTTP */

enum metrics_kind { METRICS_COUNTER, METRICS_GAUGE, METRICS_HISTOGRAM };

#define METRIC(name, kind, help, value)             \
    metrics_head(out, #name, METRICS_##kind, help); \
    metrics_value(out, #name, NULL, (double)(value));
#define METRIC_EACH(name, kind, help, each)         \
    metrics_head(out, #name, METRICS_##kind, help); \
    each(out, #name, from);

/* Before the values of a name. */
void metrics_head(FILE *out, const char *name, enum metrics_kind kind, const char *help);
/* labels: NULL, or as in `state="up"`, where the value has no quotes, backslashes or newlines. */
void metrics_value(FILE *out, const char *name, const char *labels, double value);

/* How long something takes: for METRIC_EACH with HISTOGRAM. Any thread. */
struct metrics_times {
    _Atomic uint64_t count, sum_us;
    _Atomic uint64_t took[RPC_STAT_STEPS]; /* as in rpc_stat */
};
void metrics_took(struct metrics_times *times, uint64_t took_us);
void metrics_times(FILE *out, const char *name, const struct metrics_times *times);

/* What every daemon has: the process, and the requests that it was sent. auth may be NULL. Any
 * thread. With stats NULL, only the process. */
void metrics_common(FILE *out, const struct rpc_stats *stats, struct auth *auth);

/* rpc_slow.tell: a line in the log, with where the time went. */
void metrics_log_slow(const struct rpc_slow_one *one);
/* rpc_events.on_denied: a line in the log, METRICS_DENIED_PER_S a second at most. Any thread. */
#define METRICS_DENIED_PER_S 10u
void metrics_log_denied(void *arg, const struct rpc_denied *denied);

#endif
