#include "monitor.h"

#include <errno.h>
#include <string.h>

#include "client/lib/ca/ca.h"
#include "common/http/http.h"
#include "common/metrics/metrics.h"
#include "common/process/process.h"
#include "request.h"

#define LABELS_BYTES 96
/* About three seconds, in which a predecessor normally gives the port up. */
#define QUIET_RETRIES 15U

/* Global, because a process has one mount. */
static struct {
    struct loop *loop;
    struct http *http;
    uint64_t failed_retries;
    struct request_stats requests; /* while the metrics are written */
} monitor;

static void each_kind(FILE *out, const char *name, const uint64_t values[REQUEST_KINDS],
                      double unit)
{
    char labels[LABELS_BYTES];
    for (unsigned kind = 0; kind < REQUEST_KINDS; kind++) {
        snprintf(labels, sizeof(labels), "type=\"%s\"", request_kind_name(kind));
        metrics_value(out, name, labels, (double)values[kind] / unit);
    }
}

static void each_operation(FILE *out, const char *name, const struct gfs_stats *from)
{
    each_kind(out, name, monitor.requests.counts, 1);
}

static void each_busy(FILE *out, const char *name, const struct gfs_stats *from)
{
    each_kind(out, name, monitor.requests.took_us, 1e6);
}

static void each_call(FILE *out, const char *name, const struct gfs_stats *from)
{
    char labels[LABELS_BYTES];
    for (size_t i = 0; i < from->request_count; i++) {
        const struct gfs_request_stats *call = &from->requests[i];
        snprintf(labels, sizeof(labels), "type=\"%s\",result=\"ok\"", call->name);
        metrics_value(out, name, labels, (double)(call->count - call->failed));
        snprintf(labels, sizeof(labels), "type=\"%s\",result=\"error\"", call->name);
        metrics_value(out, name, labels, (double)call->failed);
    }
}

static void each_call_time(FILE *out, const char *name, const struct gfs_stats *from)
{
    char labels[LABELS_BYTES];
    for (size_t i = 0; i < from->request_count; i++) {
        snprintf(labels, sizeof(labels), "type=\"%s\"", from->requests[i].name);
        metrics_value(out, name, labels, (double)from->requests[i].took_us / 1e6);
    }
}

static int write_metrics(void *arg, FILE *out)
{
    const struct mount *mount = arg;
    struct gfs_stats *from;
    if (gfs_stats(mount->fs, &from) != GFS_OK) {
        fprintf(out, "%s\n", gfs_last_error());
        return HTTP_UNAVAILABLE_STATUS;
    }
    uint64_t received_bytes = 0, sent_bytes = 0;
    for (size_t i = 0; i < from->request_count; i++) {
        received_bytes += from->requests[i].received_bytes;
        sent_bytes += from->requests[i].sent_bytes;
    }
    request_stats(&monitor.requests);
    struct cache_disk_stats cache = {0};
    if (mount->disk != NULL) {
        cache = cache_disk_stats(mount->disk);
    }
#include "mount_metrics.tbl"
    metrics_common(out, NULL, NULL);
    gfs_free(from);
    return HTTP_OK_STATUS;
}

static int write_health(void *arg, FILE *out)
{
    fputs("ok\n", out);
    return HTTP_OK_STATUS;
}

/* A successor takes the port that the first daemon got, also if the option asks for any. */
static enum gfs_err listen_for(struct mount *mount)
{
    static const struct http_page PAGES[] = {
        {.path = "/metrics", .type = METRICS_TYPE, .write = write_metrics},
        {.path = "/healthz", .type = "text/plain", .write = write_health},
    };
    const char *saved = saved_next(mount->saved, SAVED_HTTP, NULL);
    const struct http_options options = {.loop = monitor.loop,
                                         .listen = saved != NULL ? saved : mount->options.http,
                                         .pages = PAGES,
                                         .page_count = sizeof(PAGES) / sizeof(PAGES[0]),
                                         .arg = mount};
    enum gfs_err err = http_new(&options, &monitor.http);
    if (err != GFS_OK) {
        return err;
    }
    if (saved == NULL) {
        const char *addr = http_addr(monitor.http);
        saved_add(mount->saved, SAVED_HTTP, addr, strlen(addr) + 1, NULL, 0);
    }
    return loop_start(monitor.loop);
}

static const char *cause_of(enum gfs_err err)
{
    return err == GFS_ERR_LOCAL ? strerror(errno) : gfs_err_text(err);
}

bool monitor_start(struct mount *mount)
{
    if (mount->options.http == NULL) {
        return true;
    }
    enum gfs_err err = loop_new("http", &monitor.loop);
    if (err == GFS_OK) {
        err = listen_for(mount);
    }
    if (mount->daemon.is_successor) {
        return true;
    }
    if (err != GFS_OK) {
        log_plain("gfs-mount: cannot serve HTTP on '%s': %s", mount->options.http, cause_of(err));
        return false;
    }
    if (mount->options.foreground) {
        log_plain("http on %s", http_addr(monitor.http));
    }
    return true;
}

void monitor_retry(struct mount *mount)
{
    if (monitor.loop == NULL || monitor.http != NULL) {
        return;
    }
    enum gfs_err err = listen_for(mount);
    if (err != GFS_OK && monitor.failed_retries++ == QUIET_RETRIES) {
        log_event(LOG_WARN, "http_unavailable", "why=\"%s\"", cause_of(err));
    }
}

void monitor_stop(void)
{
    if (monitor.loop != NULL) {
        loop_drain(monitor.loop);
        http_free(monitor.http);
        loop_free(monitor.loop);
    }
}
