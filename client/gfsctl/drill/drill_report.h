/*
 * drill_report: what a drill says while it runs, line by line, or at its end as JSON.
 *
 *   at 2.1 s   did       killed chunkserver 2 ...
 *   at 9.8 s   expected  ok | FAILED   every file reads back ...
 */
#ifndef GFSCTL_DRILL_REPORT_H
#define GFSCTL_DRILL_REPORT_H

#include <cjson/cJSON.h>
#include <stdbool.h>
#include <stdint.h>

struct out_list;

struct drill_report {
    bool quiet; /* JSON: nothing but the object at the end */
    const char *name;
    uint64_t began_ms;
    uint32_t expected;
    uint32_t failed;
    cJSON *steps; /* NULL unless quiet */
};

void drill_report_begin(struct drill_report *report, const char *name, const char *summary,
                        bool json);
/* What was done to the cluster, or what the cluster did. */
void drill_did(struct drill_report *report, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* An expectation, and whether it held. Returns held. */
bool drill_expect(struct drill_report *report, bool held, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* The verdict. Returns whether all held. With JSON, the drill is added to the list. */
bool drill_report_end(struct drill_report *report, struct out_list *list);

#endif
