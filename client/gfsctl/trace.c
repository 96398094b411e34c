#include "trace.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "gfs_limits.h"

#define TRACE_SHOWN 40u /* above this many, show only the slowest of each kind */
#define TRACE_EACH  5u

/* One of our requests, followed by the server requests that it caused. */
struct request {
    const struct gfs_span *spans;
    size_t count;
};

/* Sorts by kind, then slowest first. */
static int by_kind(const void *a, const void *b)
{
    const struct gfs_span *one = ((const struct request *)a)->spans;
    const struct gfs_span *other = ((const struct request *)b)->spans;
    int order = strcmp(one->name, other->name);
    return order                           ? order
           : one->took_us < other->took_us ? 1
           : one->took_us > other->took_us ? -1
                                           : 0;
}

static int by_begin(const void *a, const void *b)
{
    uint64_t one = ((const struct request *)a)->spans->began_us;
    uint64_t other = ((const struct request *)b)->spans->began_us;
    return one < other ? -1 : one > other ? 1 : 0;
}

/* In the order in which they began. Heap. */
static struct request *requests_of(const struct gfs_trace *trace, size_t *ret_count)
{
    struct request *requests = ctl_alloc((trace->span_count + 1) * sizeof *requests);
    size_t count = 0;
    for (size_t i = 0; i < trace->span_count; i++) {
        if (trace->spans[i].depth == 0 || count == 0)
            requests[count++] = (struct request){&trace->spans[i], 0};
        requests[count - 1].count++;
    }
    qsort(requests, count, sizeof *requests, by_begin);
    *ret_count = count;
    return requests;
}

/* Returns how many are left. */
static size_t keep_slowest(struct request *requests, size_t count)
{
    const char *kind = "";
    size_t kept = 0, same = 0;
    qsort(requests, count, sizeof *requests, by_kind);
    for (size_t i = 0; i < count; i++) {
        same = strcmp(kind, requests[i].spans->name) ? 0 : same + 1;
        kind = requests[i].spans->name;
        if (same < TRACE_EACH)
            requests[kept++] = requests[i];
    }
    qsort(requests, kept, sizeof *requests, by_begin);
    return kept;
}

static uint64_t network_us(const struct gfs_span *span)
{
    return span->served_us && span->took_us > span->served_us ? span->took_us - span->served_us : 0;
}

static double ms(uint64_t us)
{
    return (double)us / 1e3;
}

static void print_span(const struct gfs_span *span)
{
    fprintf(stderr, "%9.1f %8.1f %8.1f %8.1f %8.1f %8.1f %8.1f  %*s%s %s", ms(span->began_us),
            ms(span->took_us), ms(network_us(span)), ms(span->queue_us), ms(span->store_us),
            ms(span->sync_us), ms(span->network_us), (int)(2 * span->depth), "",
            OUT_SAFE(span->name), OUT_SAFE(span->server));
    if (span->error)
        fprintf(stderr, " %s", gfs_err_name((enum gfs_err)span->error));
    else if (!span->served_us)
        fputs(" (no timings from the server)", stderr);
    fputc('\n', stderr);
}

static void print_table(const struct gfs_trace *trace)
{
    size_t count, shown;
    struct request *requests = requests_of(trace, &count);
    shown = count > TRACE_SHOWN ? keep_slowest(requests, count) : count;
    fprintf(stderr,
            "trace %016" PRIx64 ", in ms\n%9s %8s %8s %8s %8s %8s %8s  request and subrequests\n",
            trace->id, "at", "took", "network", "queue", "store", "sync", "others");
    for (size_t i = 0; i < shown; i++)
        for (size_t j = 0; j < requests[i].count; j++)
            print_span(&requests[i].spans[j]);
    if (shown < count)
        fprintf(stderr, "%zu requests; the slowest %u of each kind are shown%s\n", count,
                TRACE_EACH, trace->left_out ? "; later ones were not kept" : "");
    free(requests);
}

static cJSON *span_json(const struct gfs_span *span)
{
    cJSON *object = out_object();
    out_add_text(object, "request", span->name);
    out_add_text(object, "server", span->server);
    out_add_u64(object, "depth", span->depth);
    out_add_text(object, "result", gfs_err_name((enum gfs_err)span->error));
    out_add_u64(object, "at_us", span->began_us);
    out_add_u64(object, "took_us", span->took_us);
    out_add_u64(object, "served_us", span->served_us);
    out_add_u64(object, "queue_us", span->queue_us);
    out_add_u64(object, "store_us", span->store_us);
    out_add_u64(object, "sync_us", span->sync_us);
    out_add_u64(object, "others_us", span->network_us);
    return object;
}

static void print_json(const struct gfs_trace *trace)
{
    cJSON *object = out_object();
    size_t count;
    struct request *requests = requests_of(trace, &count);
    out_add_id(object, "trace", trace->id);
    cJSON *spans = out_add_array(object, "requests");
    for (size_t i = 0; i < count; i++)
        for (size_t j = 0; j < requests[i].count; j++)
            out_append(spans, span_json(&requests[i].spans[j]));
    out_add_u64(object, "left_out", trace->left_out);
    out_json_to(stderr, object);
    free(requests);
}

enum ctl_exit trace_begin(const struct ctl *ctl)
{
    if (!ctl->trace)
        return CTL_OK;
    return ctl_report(ctl, gfs_trace_begin(ctl->fs));
}

void trace_end(const struct ctl *ctl)
{
    struct gfs_trace *trace;
    if (!ctl->trace)
        return;
    if (gfs_trace_end(ctl->fs, &trace) != GFS_OK) {
        fprintf(stderr, "gfsctl: %s\n", gfs_last_error());
        return;
    }
    if (ctl->json)
        print_json(trace);
    else
        print_table(trace);
    gfs_free(trace);
}
