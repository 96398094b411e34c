/* WATCH reads the events below a directory, and WATCH_ENABLE turns on those of a bucket. Layer 6.
 */
#include "gfs_watch.h"
#include "master/cluster/format/format_module.h"
#include "master/objects/keys/keys.h"
#include "service_watch.h"

/* ---- WATCH ---- */

static void parse(struct request *request)
{
    const Gfs__WatchRequest *msg = request->msg;
    request_add_path_at(request, msg->base_inode, msg->path, GFS__FOLLOW__FOLLOW_ALL,
                        NS_ACCESS_READ, REQUEST_READS);
}

static enum gfs_err begin_reading(struct op *op, const struct request *request,
                                  struct change_reader *ret_reader)
{
    const struct ns_resolved *at = &request->paths[0].at;
    if (at->err != GFS_OK || ns_file_format(at->inode) != NS_FORMAT_DIR) {
        return at->err != GFS_OK ? at->err : GFS_ERR_NOT_DIR;
    }
    char path[GFS_PATH_MAX_BYTES + 1];
    size_t len_bytes = ns_path(request->ns, at->inode, path, GFS_PATH_MAX_BYTES);
    if (len_bytes > GFS_PATH_MAX_BYTES || ns_has_lost_names(request->ns, at->inode)) {
        return len_bytes > GFS_PATH_MAX_BYTES ? GFS_ERR_NAME_TOO_LONG : GFS_ERR_STALE_HANDLE;
    }
    path[len_bytes] = '\0';
    *ret_reader = (struct change_reader){.ns = request->ns,
                                         .user = &request->user,
                                         .top = at->inode,
                                         .sees_past_etags = ns_is_privileged(&request->user) ||
                                                            key_requests_is_gateway(op),
                                         .path = op_copy_text(op, path),
                                         .path_bytes = len_bytes > 1 ? len_bytes : 0};
    return op->err;
}

/* Whether the event is below the directory, or reaches it from above. */
static bool is_related(const struct change_reader *reader, const struct change_entry *entry)
{
    const char *path = (const char *)entry->packed + entry->path_at;
    size_t len = entry->path_bytes > 1 ? entry->path_bytes : 0,
           shared = min_u64(len, reader->path_bytes);
    return (len > shared || entry->reaches_below) && memcmp(path, reader->path, shared) == 0 &&
           (len == reader->path_bytes || (len > shared ? path : reader->path)[shared] == '/');
}

/* The events of a closed directory all become the same one, which takes the last number. */
static void add_event(Gfs__WatchReply *reply, Gfs__ChangeEvent *event)
{
    const Gfs__ChangeEvent *last = reply->n_events > 0 ? reply->events[reply->n_events - 1] : NULL;
    if (last != NULL && last->is_incomplete && event->is_incomplete && last->kind == event->kind &&
        strcmp(last->path, event->path) == 0) {
        reply->n_events--;
    }
    event->directory = event->pause_ms = event->n_restrictions = event->n_targets = 0;
    event->before = event->after = NULL;
    reply->events[reply->n_events++] = event;
}

/* False: an event that concerns the reader has expired. */
static bool read_page(struct op *op, const struct change_reader *reader, Gfs__WatchReply *reply)
{
    const struct change_log *log = &module_watch(op->service)->log;
    uint64_t durable = service_watch_durable(op->service);
    for (size_t scans = 0, count = 0, bytes = 0;
         reply->cursor < durable && scans < WATCH_PAGE_SCANS && count < WATCH_PAGE_EVENTS &&
         bytes < WATCH_PAGE_BYTES;
         scans++) {
        const struct change_entry *entry = change_log_after(log, reply->cursor);
        if (reply->cursor < log->floor && (entry == NULL || entry->number > log->floor)) {
            reply->cursor = log->floor;
            continue;
        }
        reply->cursor = entry->number;
        if (!is_related(reader, entry)) {
            continue;
        }
        if (entry->number <= log->floor) {
            return false;
        }
        Gfs__ChangeEvent *event = service_watch_unpack(op, entry);
        if (event == NULL) {
            continue;
        }
        count++;
        bytes += entry->len_bytes;
        if (!event->is_expanded && change_show(reader, event)) {
            add_event(reply, event);
        }
    }
    reply->more = reply->cursor < durable;
    return true;
}

static void add_new_view(struct op *op, const struct change_reader *reader, Gfs__WatchReply *reply)
{
    Gfs__ChangeEvent *event = op_make_message(op, &gfs__change_event__descriptor);
    if (event != NULL) {
        event->number = reply->cursor;
        event->time_ms = service_wall_ms();
        change_make_incomplete(event, reader->path, reader->top);
        add_event(reply, event);
    }
}

static void wait_for_events(struct op *take_op, const struct request *request)
{
    struct service_watch *watch = module_watch(take_op->service);
    struct watch_waiter *waiter = &watch->waiters[watch->waiter_count++];
    waiter->last = service_watch_durable(take_op->service);
    waiter->until_ms = loop_now_ms() + WATCH_WAIT_MS;
    waiter->request = op_give_up_request(take_op);
    waiter->request->is_patient = true;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__WatchRequest *msg = request->msg;
    struct service_watch *watch = module_watch(op->service);
    const struct change_log *log = &watch->log;
    struct change_reader reader;
    struct policy_value policy;
    enum gfs_err err = begin_reading(op, request, &reader);
    if (err != GFS_OK) {
        return err;
    }
    if (!ns_policy(op->ns, reader.top, POLICY_EVENTS, &policy) || policy.value == 0) {
        return GFS_ERR_EVENTS_OFF;
    }
    if (!log->is_open || log->open_sequence > journal_durable(service_journal(op->service))) {
        return GFS_ERR_BUSY;
    }
    Gfs__WatchReply *reply = op->reply;
    reply->top_bytes = (uint32_t)reader.path_bytes;
    reply->cursor = msg->cursor == GFS_WATCH_NOW      ? service_watch_durable(op->service)
                    : msg->cursor == GFS_WATCH_OLDEST ? log->floor
                                                      : msg->cursor;
    uint64_t most = log->last - min_u64(reply->cursor, log->last);
    reply->events =
        (Gfs__ChangeEvent **)op_alloc(op, min_u64(most, WATCH_PAGE_EVENTS) + 1, sizeof(void *));
    if (reply->events == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    if (!change_log_has_cursor(log, reply->cursor) || !read_page(op, &reader, reply)) {
        return op_refuse(op, GFS_ERR_EVENTS_LOST,
                         "the cursor is too old, or from another cluster or from before a restore");
    }
    reply->view = change_view(&reader);
    if (msg->view != 0 && msg->view != reply->view) {
        add_new_view(op, &reader, reply);
    }
    if (msg->waits && msg->cursor > GFS_WATCH_OLDEST && reply->n_events == 0 && !reply->more &&
        !request->has_waited) {
        if (watch->waiter_count == WATCH_WAITERS_MAX ||
            !ARRAY_RESERVE(watch->waiters, watch->waiter_capacity, watch->waiter_count + 1)) {
            return op_refuse(op, GFS_ERR_BUSY, "too many clients are waiting for events");
        }
        request->then = wait_for_events;
    }
    return GFS_OK;
}

const struct request_type request_watch = {.flags = REQUEST_READ_ONLY | REQUEST_NEEDS_CURRENT,
                                           .parse = parse,
                                           .apply = apply};

/* ---- WATCH_ENABLE ---- */

static void parse_enable(struct request *request)
{
    const Gfs__WatchEnableRequest *msg = request->msg;
    request_add_path_at(request, msg->base_inode, (ProtobufCBinaryData){0},
                        GFS__FOLLOW__FOLLOW_NONE, NS_ACCESS_OWNER, REQUEST_CHANGES_INODE);
}

static enum gfs_err apply_enable(struct op *op, struct request *request)
{
    const Gfs__WatchEnableRequest *msg = request->msg;
    struct change_reader bucket;
    struct policy_value policy;
    enum gfs_err err = service_upgrade_check(op->service, RECORD_FORMAT_4, "events", op->detail);
    err = err == GFS_OK ? begin_reading(op, request, &bucket) : err;
    if (err != GFS_OK) {
        return err;
    }
    for (size_t i = 0; i < msg->n_webhooks; i++) {
        const struct webhook *webhook =
            webhooks_find(&module_watch(op->service)->webhooks, msg->webhooks[i]);
        if (webhook == NULL || webhook_bucket_bytes(webhook, bucket.path) != bucket.path_bytes) {
            return op_refuse(op, GFS_ERR_INVAL,
                             "there is no webhook %.64s for these buckets; an administrator runs "
                             "gfsctl webhook add",
                             msg->webhooks[i]);
        }
    }
    if (ns_policy(op->ns, bucket.top, POLICY_EVENTS, &policy) &&
        (policy.value == 0 || policy.from == bucket.top)) {
        return policy.value != 0
                   ? GFS_OK
                   : op_refuse(op, GFS_ERR_INVAL, "an administrator has set the policy events=off");
    }
    return ns_policy_set(request->ns, request->paths[0].at.inode,
                         &(struct policy_change){.key = POLICY_EVENTS, .value = 1}, 1,
                         request->now_ms, service_changes(op->service));
}

const struct request_type request_watch_enable = {.parse = parse_enable, .apply = apply_enable};
