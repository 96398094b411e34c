#include "pages.h"

#include "chunkserver.h"
#include "chunkserver/store/store.h"
#include "common/metrics/metrics.h"

static void each_commit(FILE *out, const char *name, const struct chunkserver *from)
{
    metrics_times(out, name, store_commit_times(from->store));
}

static int write_metrics(void *arg, FILE *out)
{
    const struct chunkserver *cs = arg, *from = cs;
    struct store_stat store;

    store_stat(cs->store, &store);
#include "chunkserver_metrics.tbl"
    metrics_common(out, cs->stats, cs->options->auth);
    return HTTP_OK_STATUS;
}

static int write_health(void *arg, FILE *out)
{
    fputs("ok\n", out);
    return HTTP_OK_STATUS;
}

static int write_ready(void *arg, FILE *out)
{
    struct chunkserver *cs = arg;
    struct store_stat store;
    const char *why;

    store_stat(cs->store, &store);
    why = atomic_load(&cs->stopping)             ? "it is stopping"
          : store.failed                         ? "its disk has failed"
          : atomic_load(&cs->hangs)              ? "its disk does not answer"
          : !atomic_load(&cs->master.registered) ? "not registered with a master"
                                                 : NULL;
    fprintf(out, "%s\n", why ? why : "ok");
    return why ? HTTP_UNAVAILABLE_STATUS : HTTP_OK_STATUS;
}

/* As a readiness probe, this makes a disruption budget wait for repair. */
static int write_ok_to_stop(void *arg, FILE *out)
{
    struct chunkserver *cs = arg;
    if (atomic_load(&cs->master.registered) && !atomic_load(&cs->master.may_stop)) {
        fputs("chunks may await repair, so no further machine may stop; see gfsctl repair\n", out);
        return HTTP_UNAVAILABLE_STATUS;
    }
    return write_ready(arg, out);
}

const struct http_page chunkserver_pages[PAGES_COUNT] = {
    {"/metrics", METRICS_TYPE, write_metrics, NULL},
    {"/healthz", "text/plain", write_health, NULL},
    {"/readyz", "text/plain", write_ready, NULL},
    {"/ok-to-stop", "text/plain", write_ok_to_stop, NULL},
};
