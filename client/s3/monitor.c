#include "monitor.h"

#include <netdb.h>
#include <string.h>

#include "client/lib/ca/ca.h"
#include "client/s3/base/s3_base.h"
#include "common/audit/audit.h"
#include "common/base/base.h"
#include "common/metrics/metrics.h"

#define STATUS_CLASSES 6U
#define READY_MS       5000U
#define FAILURES_PER_S 10U

/* A process has one gateway. */
static struct {
    _Atomic uint64_t counts[ROUTE_COUNT][STATUS_CLASSES];
    struct metrics_times times;
    struct per_second failures;
    atomic_bool is_probing;
    _Atomic uint64_t answered_ms; /* when the master last answered a probe */
} monitor;

static void each_request(FILE *out, const char *name, const struct gateway *from)
{
    char labels[96];
    for (enum route_id id = 0; id < ROUTE_COUNT; id++) {
        for (unsigned hundreds = 0; hundreds < STATUS_CLASSES; hundreds++) {
            if (monitor.counts[id][hundreds] > 0) {
                snprintf(labels, sizeof(labels), "operation=\"%s\",status=\"%uxx\"", route_name(id),
                         hundreds);
                metrics_value(out, name, labels, (double)monitor.counts[id][hundreds]);
            }
        }
    }
}

static void each_time(FILE *out, const char *name, const struct gateway *from)
{
    metrics_times(out, name, &monitor.times);
}

static int write_metrics(void *arg, FILE *out)
{
    const struct gateway *from = arg;
#include "s3_metrics.tbl"
    metrics_common(out, NULL, NULL);
    return HTTP_OK_STATUS;
}

static int write_health(void *arg, FILE *out)
{
    fputs("ok\n", out);
    return HTTP_OK_STATUS;
}

static int write_readiness(void *arg, FILE *out)
{
    bool is_ready = ((const struct gateway *)arg)->has_master;
    fputs(is_ready ? "ok\n" : "the master does not answer\n", out);
    return is_ready ? HTTP_OK_STATUS : HTTP_UNAVAILABLE_STATUS;
}

const struct http_page monitor_pages[MONITOR_PAGE_COUNT] = {
    {.path = "/metrics", .type = METRICS_TYPE, .write = write_metrics},
    {.path = "/healthz", .type = "text/plain", .write = write_health},
    {.path = "/readyz", .type = "text/plain", .write = write_readiness},
};

/* A refusal is an answer too. */
static void on_probed(void *arg, enum gfs_err err)
{
    if (gfs_err_class(err) == GFS_ERR_CLASS_OK || gfs_err_class(err) == GFS_ERR_CLASS_FINAL) {
        monitor.answered_ms = loop_now_ms();
        ((struct gateway *)arg)->has_master = true;
    }
    monitor.is_probing = false;
}

void monitor_probe(struct gateway *gateway)
{
    const struct gfs_call call = {.struct_size = sizeof(call), .done = on_probed, .arg = gateway};
    uint64_t answered_ms = monitor.answered_ms;
    if (answered_ms == 0) { /* the gateway has just connected */
        monitor.answered_ms = loop_now_ms();
    } else if (loop_now_ms() - answered_ms >= READY_MS) {
        gateway->has_master = false;
    }
    if (!atomic_exchange(&monitor.is_probing, true) &&
        gfs_stat_at(gateway->fs, 0, gateway->options.root, NULL, &call) != GFS_OK) {
        monitor.is_probing = false;
    }
}

static const char *or_empty(const char *text)
{
    return text != NULL ? text : "";
}

static void write_path(FILE *out, const struct request *request)
{
    text_write_url(out, or_empty(request->bucket_name), "");
    if (request->key != NULL) {
        fputc('/', out);
        text_write_url(out, request->key, "/");
    }
}

/* The path is percent-encoded, so that a key cannot forge fields. The query is left out, because it
 * may hold a signature. */
static void log_request(const struct dispatch *dispatch, const struct audit_entry *entry,
                        enum log_level level)
{
    const struct request *request = &dispatch->request;
    char path[512] = "";
    char cause[384];
    FILE *out = fmemopen(path, sizeof(path) - 1, "w");
    if (out != NULL) {
        write_path(out, request);
        fclose(out);
    }
    const char *message = dispatch->err == request->message_err ? request->message : NULL;
    snprintf(cause, sizeof(cause), "%s",
             dispatch->err != S3_OK && request->cause != NULL ? request->cause : or_empty(message));
    for (char *quote = strpbrk(cause, "\"\\"); quote != NULL; quote = strpbrk(quote, "\"\\")) {
        *quote = '\'';
    }
    log_event(level, "s3_request",
              "id=%s from=%s user=\"%s\" operation=%s path=\"/%s\" result=%s ms=%llu cause=\"%s\"",
              request->id, entry->from, entry->who, entry->what, path, entry->result,
              (unsigned long long)entry->took_ms, cause);
}

static void format_peer(const struct sockaddr *peer, char ret_text[ADDR_TEXT_MAX_BYTES])
{
    bool is_v6 = peer->sa_family == AF_INET6;
    char host[INET6_ADDRSTRLEN], port[sizeof("65535")];
    if (getnameinfo(peer, is_v6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in), host,
                    sizeof(host), port, sizeof(port), NI_NUMERICHOST | NI_NUMERICSERV) == 0) {
        snprintf(ret_text, ADDR_TEXT_MAX_BYTES, is_v6 ? "[%s]:%s" : "%s:%s", host, port);
    }
}

/* A request for several keys gets a line for each. */
static void audit_request(const struct request *request, struct audit_entry entry)
{
    if (request->outcome_count == 0) {
        audit_record(request->gateway->audit, &entry);
    }
    for (size_t i = 0; i < request->outcome_count; i++) {
        enum s3_err err = request->outcomes[i].err;
        entry.key = request->outcomes[i].key;
        entry.result = err != S3_OK ? s3_err_info(err)->code : "OK";
        entry.is_denial = err == S3_ERR_ACCESS_DENIED || err == S3_ERR_OBJECT_LOCKED;
        audit_record(request->gateway->audit, &entry);
    }
}

void monitor_record(const struct dispatch *dispatch, const struct sockaddr *peer)
{
    const struct request *request = &dispatch->request;
    const struct s3_err_info *error = dispatch->err != S3_OK ? s3_err_info(dispatch->err) : NULL;
    unsigned status = error != NULL ? error->status : request->response.status;
    uint64_t took_us = clock_now_us() - dispatch->began_us;
    uint32_t left_out;
    monitor.counts[dispatch->route][status / 100 % STATUS_CLASSES]++;
    metrics_took(&monitor.times, took_us);

    bool is_notable =
        (status == 403 || (status >= 500 && status != 501)) &&
        per_second_take(&monitor.failures, loop_now_ms() / 1000, FAILURES_PER_S, &left_out);
    bool is_logged = is_notable || request->gateway->options.log_level == LOG_DEBUG;
    if (!is_logged && request->gateway->audit == NULL) {
        return;
    }
    char from[ADDR_TEXT_MAX_BYTES] = "?";
    format_peer(peer, from);
    const struct audit_entry entry = {
        .who = or_empty(request->principal.user),
        .access_key = or_empty(request->principal.access_key),
        .from = request->is_forwarded ? request->client_address : from,
        .what = request->action_name != NULL ? request->action_name : route_name(dispatch->route),
        .bucket = or_empty(request->bucket_name),
        .key = or_empty(request->key),
        .result = error != NULL ? error->code : "OK",
        .took_ms = took_us / 1000,
        .is_denial = status == 403,
        .is_change = request->method[0] == 'P' || request->method[0] == 'D',
    };
    audit_request(request, entry);
    if (is_logged) {
        log_request(dispatch, &entry, is_notable ? LOG_WARN : LOG_DEBUG);
    }
}
