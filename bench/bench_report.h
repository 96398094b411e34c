/* bench_report: the one JSON object of a run; without --json the same, for people. */
#ifndef BENCH_REPORT_H
#define BENCH_REPORT_H

#include <cjson/cJSON.h>
#include <stdint.h>

#include "bench.h"
#include "bench_clients.h"

/* Numbers are rounded to three decimals. */
void bench_report_number(cJSON *object, const char *key, double value);
void bench_report_latency(cJSON *object, struct bench_samples *samples); /* p50_ms, p99_ms */
cJSON *bench_report_object(cJSON *parent, const char *key);
void bench_report_print(const cJSON *report, bool json);

/* Our throughput beside that of something else, round by round. */
struct bench_ratio {
    size_t rounds;
    double other_mb_per_s[BENCH_ROUNDS_MAX];
    double ratios[BENCH_ROUNDS_MAX];
};
void bench_ratio_add(struct bench_ratio *ratio, double ours_mb_per_s, double other_mb_per_s);
/* The medians, as OTHER_mb_per_s and ratios.vs_OTHER. */
void bench_report_ratio(cJSON *report, const char *other, struct bench_ratio *ratio);

#endif
