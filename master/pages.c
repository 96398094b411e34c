#include "pages.h"

#include "common/metrics/metrics.h"
#include "health_metrics.h"
#include "master/cluster/status/status.h"

static void each_master(FILE *out, const char *name, const struct masters_seen *from)
{
    metrics_value(out, name, "state=\"up\"", from->up);
    metrics_value(out, name, "state=\"down\"", from->down);
}

static int write_metrics(void *arg, FILE *out)
{
    struct pages *pages = arg;
    struct master *master = pages->master;
    struct service *service = master_service(master);
    struct masters_seen *from = &pages->masters;
    masters_seen_ask(from, pages->web.client, pages->web.addr);
#include "master_metrics.tbl"
    if (service != NULL) {
        service_metrics(service, out);
        health_metrics_write(service, from->reply, out);
    }
    metrics_common(out, master->stats, master->options->auth);
    return HTTP_OK_STATUS;
}

/* A stalled journal fails no probe: the master still serves reads, and a restart would not help. */
static void write_warning(struct master *master, FILE *out)
{
    char warning[SERVICE_WARNING_BYTES];
    const struct service *service = master_service(master);
    if (service != NULL && service_journal_warning(service, warning)) {
        fprintf(out, "warning: %s\n", warning);
    }
}

static int write_health(void *arg, FILE *out)
{
    struct master *master = ((struct pages *)arg)->master;
    /* This is the liveness probe, and a restart on the same directory would not help. */
    fputs(master_looks_empty(master) ? "warning: " FOREIGN_EMPTY_TEXT "\n" : "ok\n", out);
    write_warning(master, out);
    return HTTP_OK_STATUS;
}

static int write_ready(void *arg, FILE *out)
{
    struct master *master = ((struct pages *)arg)->master;
    int status = HTTP_UNAVAILABLE_STATUS;
    if (master->leave.begun) {
        fputs("it is stopping\n", out);
    } else if (master_looks_empty(master)) {
        fputs(FOREIGN_EMPTY_TEXT "\n", out);
    } else if (master_service(master) != NULL || master->metadata.ns != NULL) {
        fputs("ok\n", out);
        status = HTTP_OK_STATUS;
    } else if (master->group != NULL) {
        group_write_unloaded(master->group, out);
    } else {
        fputs("it is loading its metadata\n", out);
    }
    write_warning(master, out);
    return status;
}

static int write_page(void *arg, FILE *out)
{
    return web_write(out);
}

static void ask(void *arg, struct http_request *take_request)
{
    web_ask(&((struct pages *)arg)->web, take_request);
}

static void ask_status(void *arg, struct http_request *take_request)
{
    web_status_ask(&((struct pages *)arg)->web, take_request);
}

const struct http_page master_pages[] = {
    {"/", "text/html; charset=utf-8", write_page, NULL},
#define WEB_CALL(path, type, request, hide) {"/api/" path, "application/json", NULL, ask},
#include "master/cluster/web/web.tbl"
#undef WEB_CALL
    {"/api/status", "application/json", NULL, ask_status},
    {"/metrics", METRICS_TYPE, write_metrics, NULL},
    {"/healthz", "text/plain", write_health, NULL},
    {"/readyz", "text/plain", write_ready, NULL},
};
const size_t master_page_count = sizeof(master_pages) / sizeof(master_pages[0]);
