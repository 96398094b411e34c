#include "drill_report.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/gfsctl/core/core.h"

void drill_report_begin(struct drill_report *report, const char *name, const char *summary,
                        bool json)
{
    *report = (struct drill_report){.quiet = json, .name = name, .began_ms = progress_now_ms()};
    if (json)
        report->steps = out_array();
    else
        printf("drill %s: %s\n", name, summary);
    fflush(stdout);
}

/* verdict: "" for what was done. */
static void report_line(struct drill_report *report, const char *verdict, const char *text)
{
    uint64_t at_ms = progress_now_ms() - report->began_ms;
    if (!report->quiet) {
        printf("%7.1f s  %-6s  %s\n", (double)at_ms / 1000, verdict, text);
        fflush(stdout);
        return;
    }
    cJSON *step = out_append_object(report->steps);
    out_add_u64(step, "at_ms", at_ms);
    out_add_text(step, "text", text);
    if (*verdict)
        out_add(step, "held", cJSON_CreateBool(*verdict == 'o'));
}

void drill_did(struct drill_report *report, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    char *text = ctl_vformat(fmt, args);
    va_end(args);
    report_line(report, "", text);
    free(text);
}

bool drill_expect(struct drill_report *report, bool held, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    char *text = ctl_vformat(fmt, args);
    va_end(args);
    report->expected++;
    report->failed += !held;
    report_line(report, held ? "ok" : "FAILED", text);
    free(text);
    return held;
}

bool drill_report_end(struct drill_report *report, struct out_list *list)
{
    uint64_t took_ms = progress_now_ms() - report->began_ms;
    bool held = report->failed == 0 && report->expected > 0;
    if (!report->quiet) {
        printf("%7.1f s  %s  %s: %" PRIu32 " of %" PRIu32 " expectations held\n\n",
               (double)took_ms / 1000, held ? "HELD  " : "FAILED", report->name,
               report->expected - report->failed, report->expected);
        return held;
    }
    cJSON *object = out_object();
    out_add_text(object, "drill", report->name);
    out_add(object, "held", cJSON_CreateBool(held));
    out_add_u64(object, "took_ms", took_ms);
    out_add_u64(object, "expected", report->expected);
    out_add_u64(object, "failed", report->failed);
    out_add(object, "steps", report->steps);
    report->steps = NULL;
    out_list_add(list, object);
    return held;
}
