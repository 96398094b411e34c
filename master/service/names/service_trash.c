/*
 * The trash: how entries get there, UNDELETE, TRASH, PURGE, and expiry.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/process/process.h"
#include "master/service/chunks/chunks.h"
#include "names.h"
#include "trash.pb-c.h"

#define TRASH_PAGE_MAX   256u    /* entries in one reply... */
#define TRASH_PAGE_BYTES 400000u /* ...and bytes of their paths */
#define TRASH_LOOK       10000u  /* records in one request */
#define EXPIRE_LOOK      1000u   /* at one tick */
#define PRESSURE_LOOK    1000u   /* records given back at once for lack of space */
#define PRESSURE_TICKS   10u
#define SETTLE_MS        60000u /* time for a store to free the space of deleted chunks */
#define TRIMMED_TELL_MS  10000u /* least time between two trim events */
#define UNTIL_SLACK_MS   60000  /* a listed expiry time may be off by this much */
#define PURGE_SLICE      500u
#define PURGES_MAX       16u /* at once */

/* ---- what goes there ----------------------------------------------------------------------- */

/* Finds how long to keep this name. True: a policy sets it; false: the option does. A removed tree
 * is kept as a whole, for the longest time that any of its directories asks for. */
static bool find_keep_s(const struct service *service, ProtobufCBinaryData path, bool moves,
                        uint32_t *ret_keep_s)
{
    const struct namespace *ns = service->parts.ns;
    struct ns_way way;
    struct policy_value said;
    uint64_t below_s = 0;
    bool is_said = false;
    if (ns_find_way(ns, path.data, path.len, &way) == GFS_OK) {
        const struct inode *goes = moves ? NULL : way.inode;
        is_said = ns_policy(ns, goes != NULL ? goes : way.dir, POLICY_TRASH_S, &said);
        below_s = goes != NULL ? ns_policy_highest_below(ns, goes, POLICY_TRASH_S) : 0;
    }
    uint64_t keep_s = is_said ? said.value : service->parts.options->trash_s;
    *ret_keep_s = (uint32_t)(below_s > keep_s ? below_s : keep_s);
    return is_said || below_s > 0;
}

static const struct ns_bin *make_bin(const struct service *service,
                                     const struct rpc_request *request, ProtobufCBinaryData path,
                                     bool moves, struct service_bin *store)
{
    uint32_t keep_s;
    bool is_said = find_keep_s(service, path, moves, &keep_s);
    if (keep_s == 0) {
        store->bin = (struct ns_bin){.forgets = true};
        return &store->bin;
    }
    /* The user name may be just the client's claim; the address is not. */
    const char *user = rpc_conn_peer_user(request->conn);
    const char *addr = rpc_conn_peer_addr(request->conn);
    const char *port = strrchr(addr, ':');
    int host_bytes = (int)(port != NULL ? (size_t)(port - addr) : strlen(addr));
    snprintf(store->by, sizeof(store->by), user[0] != '\0' ? "%s (%.*s)" : "%s%.*s", user,
             host_bytes, addr);
    store->bin = (struct ns_bin){.by = store->by, .keep_s = is_said ? keep_s : 0};
    return &store->bin;
}

const struct ns_bin *service_bin(const struct service *service, const struct rpc_request *request,
                                 ProtobufCBinaryData path, struct service_bin *store)
{
    return make_bin(service, request, path, false, store);
}

const struct ns_bin *service_bin_moved(const struct service *service,
                                       const struct rpc_request *request, ProtobufCBinaryData path,
                                       struct service_bin *store)
{
    return make_bin(service, request, path, true, store);
}

/* ---- UNDELETE ------------------------------------------------------------------------------ */

static enum gfs_err undelete(struct op *op, const Gfs__UndeleteRequest *msg,
                             struct inode **ret_inode)
{
    struct service *service = op->service;
    ProtobufCBinaryData to = msg->to.len > 0 ? msg->to : msg->path;
    struct ns_undelete_args args = {
        .path = msg->path.data,
        .path_bytes = msg->path.len,
        .to = msg->to.len > 0 ? to.data : NULL,
        .to_bytes = to.len,
        .recursive = msg->recursive,
    };
    op_new_owner(op, to, &args.uid, &args.gid);
    size_t new_bytes;
    enum gfs_err err = service_snapshot_touch_name(service, to, &new_bytes);
    if (err == GFS_OK) {
        err = opwindow_reserve(&service->changes);
    }
    if (err == GFS_OK) {
        err =
            ns_undelete(service->parts.ns, &args, service_wall_ms(), &service->changes, ret_inode);
    }
    if (err == GFS_OK) {
        service_snapshot_entered(service, to, new_bytes);
    }
    return err;
}

static void answer_undelete(struct op *op, const struct inode *inode)
{
    Gfs__UndeleteReply *reply = op_alloc(op, 1, sizeof(*reply));
    Gfs__Attr *attr = op_alloc(op, 1, sizeof(*attr));
    if (reply != NULL && attr != NULL) {
        gfs__undelete_reply__init(reply);
        op_set_attr(op, inode, attr);
        reply->attr = attr;
        op->reply = &reply->base;
    }
}

static const char *undelete_detail(enum gfs_err err)
{
    return err == GFS_ERR_NOT_FOUND   ? SERVICE_NOT_IN_TRASH
           : err == GFS_ERR_EXISTS    ? "the name is taken"
           : err == GFS_ERR_TOO_LARGE ? "a directory above it was removed too often; use get --at"
                                      : NULL;
}

void service_undelete(struct service *service, struct rpc_request *take_request)
{
    const Gfs__UndeleteRequest *msg = (const void *)take_request->msg;
    struct op *op = service_is_full(service, take_request) ? NULL : op_new(service, take_request);
    if (op == NULL) {
        return;
    }
    struct opwindow_result result = {.kind = take_request->type};
    struct inode *inode;
    bool repeated = op_find_done(op, msg->op_id, &result);
    enum gfs_err err =
        repeated ? ns_inode(service->parts.ns, result.inode, &inode) : undelete(op, msg, &inode);
    if (err != GFS_OK) {
        /* Directories created before memory ran out stay. */
        op_fail_in_part(op, err, undelete_detail(err));
        return;
    }
    if (!repeated) {
        result.inode = inode_id(inode);
        op_record_done(op, msg->op_id, &result);
    }
    answer_undelete(op, inode);
    op_commit(op);
}

/* ---- TRASH --------------------------------------------------------------------------------- */

/* The wall time from which the entry's retention counts. It differs from the time of the removal
 * after downtime or a step of the clock. */
static int64_t aging_since_ms(const struct ns_trash_entry *entry)
{
    int64_t since_ms = service_wall_ms() - entry->age_ms;
    return llabs(since_ms - entry->removed_ms) < UNTIL_SLACK_MS ? entry->removed_ms : since_ms;
}

static void fill_entry(struct op *op, const struct ns_trash_entry *entry, Gfs__TrashEntry *ret)
{
    uint64_t keep = entry->keep_s != 0 ? entry->keep_s : op->service->parts.options->trash_s;
    Gfs__Attr *attr = op_alloc(op, 1, sizeof(*attr));
    gfs__trash_entry__init(ret);
    ret->path = op_copy(op, entry->path, entry->path_bytes);
    ret->by = op_copy(op, entry->by, entry->by_bytes);
    if (attr != NULL) {
        op_set_attr(op, entry->inode, attr);
        ret->attr = attr;
    }
    ret->removed_ms = entry->removed_ms;
    ret->until_ms = aging_since_ms(entry) + (int64_t)keep * 1000;
    ret->files = entry->files;
    ret->directories = entry->directories;
    ret->bytes = entry->bytes;
}

static void fill_page(struct op *op, const Gfs__TrashRequest *msg, Gfs__TrashReply *reply,
                      Gfs__TrashEntry **list, Gfs__TrashEntry *items, size_t max)
{
    struct ns_trash_place place = {msg->seq, msg->ref};
    const struct ns_user user = service_user(op->request);
    size_t bytes = 0;
    size_t look = TRASH_LOOK;
    bool more = true;
    while (more && reply->n_entries < max && bytes < TRASH_PAGE_BYTES && look > 0) {
        struct ns_trash_entry entry;
        size_t count;
        struct ns_trash_place before = place;
        op->err = ns_trash_list(op->service->parts.ns, msg->path.data, msg->path.len, &place, look,
                                &entry, 1, &count, &more);
        if (op->err != GFS_OK || count == 0) {
            break;
        }
        look -= place.seq - before.seq < look ? (size_t)(place.seq - before.seq) : look;
        if (entry.inner != NULL) {
            look -= msg->path.len / 2 < look ? msg->path.len / 2 : look; /* cost of the path walk */
        }
        if (!ns_owns(op->service->parts.ns, &user, entry.inode) ||
            (entry.inner != NULL && !ns_may_see(op->service->parts.ns, &user, entry.inner))) {
            continue;
        }
        bytes += entry.path_bytes;
        fill_entry(op, &entry, &items[reply->n_entries]);
        list[reply->n_entries] = &items[reply->n_entries];
        reply->n_entries++;
    }
    reply->entries = list;
    reply->more = more;
    reply->seq = place.seq;
    reply->ref = place.ref;
}

void service_trash(struct service *service, struct rpc_request *take_request)
{
    const Gfs__TrashRequest *msg = (const void *)take_request->msg;
    struct op *op = op_new(service, take_request);
    if (op == NULL) {
        return;
    }
    size_t max = msg->limit == 0 || msg->limit > TRASH_PAGE_MAX ? TRASH_PAGE_MAX : msg->limit;
    Gfs__TrashReply *reply = op_alloc(op, 1, sizeof(*reply));
    Gfs__TrashEntry **list = op_alloc(op, max, sizeof(*list));
    Gfs__TrashEntry *items = op_alloc(op, max, sizeof(*items));
    if (reply != NULL && list != NULL && items != NULL) {
        gfs__trash_reply__init(reply);
        fill_page(op, msg, reply, list, items, max);
        op->reply = &reply->base;
    }
    op_finish(op);
}

/* ---- PURGE --------------------------------------------------------------------------------- */

struct purge_work {
    struct service_work work;
    struct op *op;
    struct ns_purge purge;
    struct ns_user user;
};

/* The path is inside a tree that is still in the trash: fail, or it would seem purged. */
static void fail_inside(struct op *op, const struct ns_purge *purge)
{
    char others[64] = "";
    if (purge->entries > 0) {
        snprintf(others, sizeof(others), " (%llu other %s purged)",
                 (unsigned long long)purge->entries,
                 purge->entries == 1 ? "entry was" : "entries were");
    }
    snprintf(op->detail, sizeof(op->detail), "it is inside %s, removed as a whole; purge that%s",
             purge->holder, others);
    op_fail(op, GFS_ERR_INVAL, 0, op->detail);
}

static void purge_end(struct purge_work *take_purge, enum gfs_err err)
{
    struct op *op = take_purge->op;
    struct ns_purge purge = take_purge->purge;
    op->service->purge_count--;
    service_work_end(op->service, &take_purge->work);
    free(take_purge);
    if (err != GFS_OK) {
        op_fail(op, err, 0, NULL);
        return;
    }
    if (purge.holder[0] != '\0') {
        fail_inside(op, &purge);
        return;
    }
    Gfs__PurgeReply *reply = op_alloc(op, 1, sizeof(*reply));
    if (reply != NULL) {
        gfs__purge_reply__init(reply);
        reply->entries = purge.entries;
        reply->files = purge.files;
        reply->directories = purge.directories;
        reply->bytes = purge.bytes;
        op->reply = &reply->base;
    }
    op_finish(op);
}

static void purge_slice(struct service_work *work)
{
    struct purge_work *purge = (struct purge_work *)work;
    struct service *service = purge->op->service;
    const Gfs__PurgeRequest *msg = (const void *)purge->op->request->msg;
    bool more = false;
    enum gfs_err err = GFS_ERR_TIMEOUT;
    if (purge->op->request->deadline_ms > loop_now_ms()) {
        err = ns_trash_purge(service->parts.ns, &purge->purge, msg->path.data, msg->path.len,
                             PURGE_SLICE, &service->changes, &more);
        journal_append(service->parts.journal, &service->changes, NULL);
    }
    if (err != GFS_OK || !more) {
        purge_end(purge, err);
    }
}

static void purge_stop(struct service_work *work)
{
    purge_end((struct purge_work *)work, GFS_ERR_STOPPING);
}

void service_purge(struct service *service, struct rpc_request *take_request)
{
    struct op *op = service_is_full(service, take_request) ? NULL : op_new(service, take_request);
    if (op == NULL) {
        return;
    }
    struct purge_work *purge = service->purge_count < PURGES_MAX ? calloc(1, sizeof(*purge)) : NULL;
    if (purge == NULL) {
        op_fail(op, GFS_ERR_BUSY, 0, "too many purges are in progress");
        return;
    }
    service->purge_count++;
    purge->work.slice = purge_slice;
    purge->work.stop = purge_stop;
    purge->op = op;
    ns_purge_init(service->parts.ns, &purge->purge);
    purge->user = service_user(take_request);
    purge->purge.user = &purge->user;
    service_work_begin(service, &purge->work);
}

/* ---- the clock ----------------------------------------------------------------------------- */

/* When free space is below the minimum, frees the oldest entries early. */
static void make_space(struct service *service)
{
    const struct master_options *options = service->parts.options;
    uint64_t capacity = 0, used = 0, now_ms = loop_now_ms();
    struct ns_counters before, after;
    for (size_t i = 0; i < service->registry.count; i++) {
        const struct registry_server *server = service->registry.servers[i];
        capacity += server->up ? server->load.capacity_bytes : 0;
        used += server->up ? server->load.used_bytes : 0;
    }
    uint64_t wanted =
        pressure_wants(&service->pressure, capacity, used, options->trash_free_min, now_ms);
    ns_counters(service->parts.ns, &before);
    if (wanted == 0 || before.kept_entries == 0 || service_is_starting(service)) {
        return;
    }
    uint64_t given = ns_trash_give_back(service->parts.ns, wanted, PRESSURE_LOOK, service_wall_ms(),
                                        &service->changes);
    ns_counters(service->parts.ns, &after);
    pressure_gave(&service->pressure, given, options->collect_delay_s * 1000 + SETTLE_MS, now_ms);
    service_event(service, EVENT_TRASH_GIVEN_BACK,
                  "free_min_percent=%llu entries=%llu files=%llu bytes=%llu",
                  (unsigned long long)options->trash_free_min,
                  (unsigned long long)(before.kept_entries - after.kept_entries),
                  (unsigned long long)(before.kept_files - after.kept_files),
                  (unsigned long long)(before.kept_bytes - after.kept_bytes));
}

/* Frees the oldest records early when there are too many removals and moves. Returns how many. */
static uint32_t trim(struct service *service)
{
    struct service_trimmed *sum = &service->trimmed;
    struct ns_counters before, after;
    ns_counters(service->parts.ns, &before);
    uint32_t done =
        ns_trash_trim(service->parts.ns, EXPIRE_LOOK, service_wall_ms(), &service->changes);
    ns_counters(service->parts.ns, &after);
    sum->records += done;
    sum->entries += before.kept_entries - after.kept_entries;
    sum->files += before.kept_files - after.kept_files;
    sum->bytes += before.kept_bytes - after.kept_bytes;
    if (sum->records > 0 && loop_now_ms() >= sum->tell_ms) {
        service_event(service, EVENT_TRASH_GIVEN_BACK,
                      "excess_records=%llu entries=%llu files=%llu bytes=%llu",
                      (unsigned long long)sum->records, (unsigned long long)sum->entries,
                      (unsigned long long)sum->files, (unsigned long long)sum->bytes);
        *sum = (struct service_trimmed){.tell_ms = loop_now_ms() + TRIMMED_TELL_MS};
    }
    return done;
}

void service_trash_tick(struct service *service)
{
    struct namespace *ns = service->parts.ns;
    uint32_t keep = (uint32_t)service->parts.options->trash_s;
    if (journal_full(service->parts.journal)) {
        return;
    }
    if (ns_history_keep(ns, keep > 0, service_wall_ms(), &service->changes) == GFS_OK &&
        service_may_delete(service)) {
        uint32_t look = EXPIRE_LOOK - trim(service);
        ns_trash_expire(ns, keep, look, service_wall_ms(), &service->changes);
    }
    if (service->tick_count % PRESSURE_TICKS == 0 && service_may_delete(service)) {
        make_space(service);
    }
    if (!changes_empty(&service->changes)) {
        journal_append(service->parts.journal, &service->changes, NULL);
    }
}
