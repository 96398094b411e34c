/* ListenBucketNotification, of MinIO: a response without an end, with a line for each event.
 * Layer 7. */
#include <stdlib.h>
#include <string.h>

#include "client/lib/admin/admin.h"
#include "client/s3/auth/s3_auth.h"
#include "client/s3/object/s3_object.h"
#include "gfs_watch.h"
#include "record.h"
#include "rules.h"

#define LISTENERS_MAX 128U /* each keeps a request waiting on the connection to the master */
#define PING_MS       2000U
#define RETRY_US      500000U
/* Clients reconnect without a word when a response ends. A line that is no JSON is an error to
 * them, after which mc mirror compares everything. */
#define GAP "Events are missing; list the bucket again.\n"

struct listener {
    struct request *request;
    Gfs__NotificationRule rule;
    uint64_t cursor;
    char *text;
    size_t len_bytes, sent_bytes;
    bool has_ended;
};

static void release(void *arg)
{
    struct listener *listener = arg;
    listener->request->gateway->counters.listeners--;
    free(listener->text);
}

/* The same principal and bucket, with memory of its own. */
static void fork_request(const struct request *from, struct request *ret_request)
{
    *ret_request = *from;
    ret_request->arena = (struct arena){0};
    ret_request->cleanups = ret_request->policies = NULL;
    ret_request->response = (struct response){0};
    ret_request->call.caller = &ret_request->principal.caller;
}

/* The same rule as in a listing with metadata. */
static bool sees_metadata(const struct request *page_request, const Gfs__ChangeEvent *event,
                          const char *key)
{
    if (event->metadata == NULL) {
        return false;
    }
    const struct listed_file file = {.key = key,
                                     .attr = &(struct gfs_inode_attr){.inode = event->inode},
                                     .record = event->metadata->record.data,
                                     .record_bytes = event->metadata->record.len};
    struct object_meta meta;
    struct request request;
    fork_request(page_request, &request);
    request.call.caller = page_request->call.caller; /* for whom the master has checked the file */
    bool sees = listed_meta_read(&request, &file, &meta);
    request_release(&request);
    return sees;
}

/* A listener follows the bucket's inode, which may have been renamed. */
static bool is_in_bucket(const struct request *request, const char *path, size_t bucket_bytes)
{
    const char *name = request->bucket->name;
    size_t len = strlen(name);
    return strlen(path) > bucket_bytes && bucket_bytes > len &&
           path[bucket_bytes - len - 1] == '/' && memcmp(path + bucket_bytes - len, name, len) == 0;
}

static void write_event(struct listener *listener, const struct request *request,
                        const Gfs__ChangeEvent *event, size_t bucket_bytes, FILE *out)
{
    const Gfs__NotificationRules rules = {.n_rules = 1,
                                          .rules = &(Gfs__NotificationRule *){&listener->rule}};
    Gfs__ChangeTarget target = {.slot = RECORD_FOR_LISTENER, .owner = request->bucket->uid};
    struct notification notification;
    if (event->kind == GFS__CHANGE_KIND__CHANGE_DISABLED ||
        !is_in_bucket(request, event->path, bucket_bytes)) {
        (void)fputs(GAP, out);
    } else if (notification_of(event, bucket_bytes, &notification) &&
               notification_match(&rules, listener->rule.webhook, &notification, &target)) {
        target.gets_metadata = sees_metadata(request, event, notification.key);
        record_write(out, request->gateway->options.region, event, bucket_bytes, &notification,
                     &target);
        (void)fputs(notification.is_tree ? GAP : "", out);
    }
}

static enum gfs_err read_events(struct listener *listener, struct request *request, FILE *out)
{
    Gfs__WatchRequest msg = GFS__WATCH_REQUEST__INIT;
    Gfs__WatchReply *page = NULL;
    msg.base_inode = request->bucket->inode;
    msg.cursor = listener->cursor;
    msg.waits = true;
    msg.context = rules_context(request, request->call.caller);
    enum gfs_err err = watch_read(request->gateway->fs, request->bucket->name, &msg, &page);
    for (size_t i = 0; err == GFS_OK && out != NULL && i < page->n_events; i++) {
        write_event(listener, request, page->events[i], page->top_bytes, out);
    }
    if (err == GFS_ERR_EVENTS_LOST && out != NULL && fputs(GAP, out) >= 0) {
        listener->cursor = GFS_WATCH_NOW;
        return GFS_OK;
    }
    listener->cursor = err == GFS_OK ? page->cursor : listener->cursor;
    gfs__watch_reply__free_unpacked(page, NULL);
    return err;
}

/* Events show keys, so whoever may not list them gets none. A filter may have stars. */
static enum s3_err authorize(struct request *request, const char *filter)
{
    const char *prefix = request_printf(request, "%.*s", (int)strcspn(filter, "*"), filter);
    struct access_query query = {.action = IAM_LISTEN_BUCKET_NOTIFICATION,
                                 .bucket = request->bucket,
                                 .prefix = prefix};
    enum s3_err err = access_check(request, &query);
    query.action = IAM_LIST_BUCKET; /* last, since it decides as whom the events are read */
    return err == S3_OK ? access_check(request, &query) : err;
}

/* Each page is a request of its own, so a listener loses its access like any client. */
static enum s3_err read_page(struct listener *listener, FILE *out)
{
    struct request request;
    fork_request(listener->request, &request);
    enum s3_err err = auth_refresh(&request);
    err = err == S3_OK ? bucket_refresh(&request) : err;
    err = err == S3_OK ? authorize(&request, listener->rule.prefix) : err;
    bool is_outage = err != S3_OK && s3_err_info(err)->status >= 500;
    if (err == S3_OK) {
        enum gfs_err read = read_events(listener, &request, out);
        is_outage = read != GFS_OK && gfs_err_class(read) == GFS_ERR_CLASS_RETRY;
        err = request_gfs(&request, read, S3_ERR_NO_SUCH_BUCKET);
    }
    request_release(&request);
    if (is_outage) { /* a client that reconnects would miss events */
        clock_sleep_us(RETRY_US);
    }
    return is_outage ? S3_OK : err;
}

static enum s3_err refill(struct listener *listener)
{
    const struct gateway *gateway = listener->request->gateway;
    uint64_t ping_ms = clock_now_us() / 1000 + PING_MS;
    free(listener->text);
    listener->text = NULL;
    listener->sent_bytes = 0;
    FILE *out = open_memstream(&listener->text, &listener->len_bytes);
    enum s3_err err = out != NULL ? S3_OK : S3_ERR_SLOW_DOWN;
    while (err == S3_OK && ftell(out) == 0 && !gateway->is_draining) {
        err = read_page(listener, out);
        if (clock_now_us() / 1000 >= ping_ms && fputs("{\"Records\":null}\n", out) < 0) {
            err = S3_ERR_SLOW_DOWN;
        }
    }
    if (err == S3_OK && gateway->is_draining && !listener->has_ended) {
        listener->has_ended = true;
        (void)fputs(GAP, out);
    }
    return out != NULL && fclose(out) == 0 ? err : S3_ERR_SLOW_DOWN;
}

static enum s3_err feed(void *arg, uint8_t *buf, size_t *inout_bytes)
{
    struct listener *listener = arg;
    enum s3_err err = listener->sent_bytes == listener->len_bytes ? refill(listener) : S3_OK;
    if (err == S3_OK) {
        *inout_bytes = min_u64(*inout_bytes, listener->len_bytes - listener->sent_bytes);
        memcpy(buf, listener->text + listener->sent_bytes, *inout_bytes);
        listener->sent_bytes += *inout_bytes;
    }
    return err;
}

static enum s3_err listen_bucket_notification(struct request *request)
{
    struct listener *listener = request_alloc(request, sizeof(*listener));
    *listener = (struct listener){.request = request, .rule = GFS__NOTIFICATION_RULE__INIT};
    listener->rule.id = (char *)"Config";
    listener->rule.arn = (char *)"arn:minio:";
    listener->rule.prefix = (char *)request_query_key(request, "prefix");
    listener->rule.suffix = (char *)request_query_key(request, "suffix");
    enum s3_err err = authorize(request, listener->rule.prefix);
    for (size_t i = 0; err == S3_OK && i < request->query.count; i++) {
        if (strcmp(request->query.items[i].name, "events") == 0) {
            err = rules_add_event(request, &listener->rule, request->query.items[i].value);
        }
    }
    if (err != S3_OK) {
        return err;
    }
    request_defer(request, release, listener);
    if (++request->gateway->counters.listeners > LISTENERS_MAX) {
        return request_fail(request, S3_ERR_SLOW_DOWN, "A gateway has at most %u listeners.",
                            LISTENERS_MAX);
    }
    enum gfs_err read = read_events(listener, request, NULL);
    if (read == GFS_ERR_EVENTS_OFF) {
        err = rules_enable(request, NULL, 0);
        read = err == S3_OK ? read_events(listener, request, NULL) : GFS_OK;
    }
    err = err == S3_OK ? request_gfs(request, read, S3_ERR_NO_SUCH_BUCKET) : err;
    if (err == S3_OK) {
        response_header(request, "Content-Type", "text/event-stream");
        response_header(request, "Cache-Control", "no-cache");
        response_header(request, "X-Accel-Buffering", "no");
        request->response.feed = feed;
        request->response.source_arg = listener;
    }
    return err;
}

OPERATION_DEFINE(listen_bucket_notification, listen_bucket_notification, 0);
