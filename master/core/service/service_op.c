#include "service_op.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <utlist.h>

#include "msg_descriptors.h"
#include "service_core.h"

/* The most that a reply may take while it is put together. */
#define REPLY_MEMORY_MAX_BYTES (8u << 20)

/* So op_init cannot fail. The arena may lose 16 bytes to alignment. */
#define GFS_MSG(name, number, request, reply, ...) \
    static_assert(sizeof(Gfs__##reply) + 16 <= SERVICE_OP_FIRST_BYTES, "a reply fits its op");
#include "gfs_msg.tbl"
#undef GFS_MSG

#define HEARTBEAT_JITTER_MS 5000

int64_t service_own_wall_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME_COARSE, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

int64_t service_wall_ms(void)
{
    int64_t own_ms = service_own_wall_ms(), offset_ms = *loop_agreed_offset_ms();
    int64_t agreed_ms = offset_ms != 0 ? offset_ms + (int64_t)loop_now_ms() : 0;
    return agreed_ms - own_ms > NS_CLOCK_SKEW_MS ? agreed_ms : own_ms;
}

void service_agree_on_time(int64_t offset_ms)
{
    if (llabs(offset_ms - *loop_agreed_offset_ms()) >= HEARTBEAT_JITTER_MS) {
        *loop_agreed_offset_ms() = offset_ms;
    }
}

void service_refuse(struct rpc_request *take_request, enum gfs_err err, const char *detail)
{
    uint32_t retry_ms = gfs_err_class(err) == GFS_ERR_CLASS_RETRY ? SERVICE_RETRY_MS : 0;
    rpc_reply_error(take_request, err, retry_ms, detail);
}

static const char *stall_cause_text(const struct service *service, enum gfs_err cause)
{
    switch (cause) {
    case GFS_ERR_NO_SPACE:
        return "the master's disk is full; free space on it";
    case GFS_ERR_NO_FILES:
        return "the master is out of file descriptors; raise its limit";
    case GFS_ERR_NO_MEMORY:
        return "the master is out of memory";
    case GFS_ERR_BUSY:
        return "the master reopens its database after a failed write";
    default:
        return service->parts.group.leads != NULL
                   ? "the masters' disks are full or do not respond; see gfsctl masters"
                   : "the master's disk does not respond";
    }
}

bool service_journal_warning(const struct service *service, char ret_text[SERVICE_WARNING_BYTES])
{
    struct journal_stall stall;
    ret_text[0] = '\0';
    if (!journal_stalled(service->parts.journal, &stall)) {
        return false;
    }
    snprintf(ret_text, SERVICE_WARNING_BYTES,
             "metadata cannot be written (%llu change%s pending for %llu s): %s",
             (unsigned long long)stall.entries, stall.entries == 1 ? "" : "s",
             (unsigned long long)(stall.for_ms / 1000), stall_cause_text(service, stall.cause));
    return true;
}

bool service_is_full(struct service *service, struct rpc_request *take_request)
{
    char warning[SERVICE_WARNING_BYTES];
    if (journal_full(service->parts.journal)) {
        service_refuse(take_request, GFS_ERR_BUSY,
                       service_journal_warning(service, warning) ? warning
                                                                 : "the journal's queue is full");
        return true;
    }
    return false;
}

void op_init(struct op *op, const struct namespace *ns, struct rpc_request *take_request)
{
    memset(op, 0, offsetof(struct op, first));
    op->ns = ns;
    op->request = take_request;
    msg_arena_init(&op->arena, op->first, sizeof(op->first), REPLY_MEMORY_MAX_BYTES);
    if (take_request != NULL) {
        op_make_reply(op, take_request->type);
    }
}

struct op *op_new(struct service *service, struct rpc_request *take_request)
{
    struct op *op = NULL;
    uint64_t max = service->parts.options->ops_max;
    if (service->op_count < max ||
        (service->op_count < max + SERVICE_READS_RESERVE && service_is_read(take_request->type))) {
        op = service->spare_op != NULL ? service->spare_op : malloc(sizeof(*op));
        service->spare_op = NULL;
    }
    if (op == NULL) {
        service_refuse(take_request, GFS_ERR_BUSY, "too many requests wait at the master");
        return NULL;
    }
    op_init(op, service->parts.ns, take_request);
    op->service = service;
    service->op_count++;
    op->since_us = service->request_us;
    return op;
}

void op_spent(struct op *op, enum rpc_spent spent)
{
    uint64_t now_us = clock_now_us();
    if (op->request != NULL) {
        op->request->spent_us[spent] += (uint32_t)(now_us - op->since_us);
    }
    op->since_us = now_us;
}

static void *alloc_uninitialized(struct op *op, size_t bytes)
{
    void *memory = op->arena.allocator.alloc(op->arena.allocator.allocator_data, bytes);
    if (memory == NULL) {
        op->err = GFS_ERR_NO_MEMORY;
    }
    return memory;
}

void *op_alloc(struct op *op, size_t count, size_t bytes)
{
    void *memory = alloc_uninitialized(op, count * bytes + 1);
    return memory != NULL ? memset(memory, 0, count * bytes) : NULL;
}

ProtobufCBinaryData op_copy(struct op *op, const void *data, size_t len_bytes)
{
    ProtobufCBinaryData copy = {.len = 0, .data = op_alloc(op, len_bytes, 1)};
    if (copy.data != NULL && len_bytes > 0) {
        memcpy(copy.data, data, len_bytes);
        copy.len = len_bytes;
    }
    return copy;
}

char *op_copy_text(struct op *op, const char *text)
{
    return (char *)op_copy(op, text, strlen(text) + 1).data;
}

ProtobufCBinaryData op_copy_path(struct op *op, const struct inode *inode)
{
    uint8_t path[GFS_PATH_MAX_BYTES];
    size_t len = ns_path(op->ns, inode, path, sizeof(path));
    return op_copy(op, path, len <= sizeof(path) ? len : 0);
}

/* False if another master may be leader by now, so that what the op read may be stale. */
static bool op_may_tell(const struct op *op)
{
    const struct service_group *group = &op->service->parts.group;
    return group->leads == NULL || group->leads(group->arg);
}

struct rpc_request *op_give_up_request(struct op *take_op)
{
    struct rpc_request *request = take_op->request;
    assert(take_op->service->op_count > 0);
    take_op->service->op_count--;
    msg_arena_release(&take_op->arena);
#ifndef __SANITIZE_ADDRESS__
    if (take_op->service->spare_op == NULL) {
        take_op->service->spare_op = take_op;
        return request;
    }
#endif
    free(take_op);
    return request;
}

static void op_answer(struct op *op, bool leads)
{
    if (leads && op->err == GFS_OK && op->sending != NULL) {
        op->sending(op);
    }
    if (!leads) {
        rpc_reply_not_leader(op->request, NULL, "this master lost touch with the others");
    } else if (op->err == GFS_OK) {
        rpc_reply(op->request, op->reply, NULL);
    } else {
        rpc_reply_error(op->request, op->err, op->retry_ms,
                        op->detail[0] != '\0' ? op->detail : NULL);
    }
    (void)op_give_up_request(op);
}

static void op_confirmed(void *arg, bool leads)
{
    op_answer(arg, leads);
}

static void op_send(struct op *op)
{
    const struct service_group *group = &op->service->parts.group;
    if (group->confirm != NULL && !op->committed && !op->service->parts.options->leader_lease) {
        group->confirm(group->arg, op_confirmed, op);
        return;
    }
    op_answer(op, op_may_tell(op));
}

static void op_durable(struct journal_wait *wait, enum gfs_err err)
{
    struct op *op = container_of(wait, struct op, wait);
    op_spent(op, RPC_SPENT_SYNC);
    if (err != GFS_OK && op->service->parts.group.leads != NULL) {
        op_answer(op, false); /* this master is about to exit, and the next leader has the answer */
        return;
    }
    if (err != GFS_OK) {
        op->err = err;
        op_set_detail(op, "the master's journal failed");
    }
    op_send(op);
}

/* ---- reads that wait for the journal ---- */

static bool read_is_ready(const struct op *op)
{
    uint64_t durable = journal_durable(op->service->parts.journal);
    return op->needs.required <= durable && op->needs.wanted <= durable;
}

/* Ends a read without further waiting. A status reply is sent as it is. A reply that would show a
 * change that is not durable becomes BUSY, which the client retries. */
static void read_cut_short(struct op *op)
{
    char warning[SERVICE_WARNING_BYTES];
    if (op->needs.required > journal_durable(op->service->parts.journal)) {
        op->err = op->service->stopping ? GFS_ERR_STOPPING : GFS_ERR_BUSY;
        op->retry_ms = SERVICE_RETRY_MS;
        op_set_detail(op, "it has a pending change%s%s",
                      service_journal_warning(op->service, warning) ? ", and " : "", warning);
    }
    op_send(op);
}

static void read_finish(struct op *op)
{
    struct service *service = op->service;
    struct journal_stall stall;
    op->needs =
        service_read_needs(&service->parts, op->request, op->err == GFS_OK ? op->reply : NULL);
    if (read_is_ready(op)) {
        op_send(op);
    } else if (service->op_count > service->parts.options->ops_max ||
               journal_stalled(service->parts.journal, &stall)) {
        read_cut_short(op);
    } else {
        op->since_us = clock_now_us();
        DL_APPEND2(service->reads, op, read_prev, read_next);
        journal_hurry(service->parts.journal);
    }
}

static void read_end_wait(struct op *op)
{
    DL_DELETE2(op->service->reads, op, read_prev, read_next);
    op_spent(op, RPC_SPENT_SYNC);
    read_cut_short(op);
}

static void on_appended(void *arg, const struct changes *changes, uint64_t sequence)
{
    struct service *service = arg;
    ns_pending_add(service->parts.ns, changes, sequence, !changes_empty(&service->changes));
}

static void on_durable(void *arg, uint64_t sequence)
{
    struct service *service = arg;
    struct op *op, *next;
    ns_pending_set_durable(service->parts.ns, sequence);
    FOR_MODULES_WITH (durable) {
        module->durable(service);
    }
    DL_FOREACH_SAFE2(service->reads, op, next, read_next)
    {
        if (read_is_ready(op)) {
            read_end_wait(op);
        }
    }
}

enum gfs_err op_reads_init(struct service *service)
{
    const struct journal_observer observer = {on_appended, on_durable, service};
    struct journal *journal = service->parts.journal;
    assert(journal_durable(journal) == journal_appended(journal));
    enum gfs_err err = ns_pending_start(service->parts.ns, journal_durable(journal));
    if (err == GFS_OK) {
        journal_observe(journal, &observer);
    }
    return err;
}

void op_reads_tick(struct service *service)
{
    struct journal_stall stall;
    struct op *op, *next;
    bool stalled = service->reads != NULL && journal_stalled(service->parts.journal, &stall);
    uint64_t now_us = clock_now_us();
    DL_FOREACH_SAFE2(service->reads, op, next, read_next)
    {
        /* Behind a long queue that does move, status replies give up and other reads go on. */
        if (now_us - op->since_us >= JOURNAL_STALL_MS * 1000ull) {
            op->needs.wanted = 0;
        }
        if (stalled || read_is_ready(op)) {
            read_end_wait(op);
        }
    }
}

void op_reads_stop(struct service *service)
{
    while (service->reads != NULL) {
        read_end_wait(service->reads);
    }
    journal_observe(service->parts.journal, NULL);
    ns_pending_stop(service->parts.ns);
}

/* ---- ends ---- */

void op_finish(struct op *op)
{
    struct journal *journal = op->service->parts.journal;
    bool works = !journal_failed(journal);
    if (works && !op->service->stopping && service_is_read(op->request->type)) {
        read_finish(op);
    } else if (works && journal_durable(journal) >= journal_told(journal)) {
        op_send(op);
    } else {
        op->wait.done = op_durable;
        op->since_us = clock_now_us();
        journal_barrier(journal, &op->wait);
    }
}

void op_finish_after(struct op *op, uint64_t sequence)
{
    const struct journal *journal = op->service->parts.journal;
    if (!journal_failed(journal) && journal_durable(journal) >= sequence) {
        op_send(op);
    } else {
        op_finish(op);
    }
}

void op_set_failure(struct op *op, enum gfs_err err, uint32_t retry_ms, const char *detail)
{
    bool is_unknown = err == GFS_ERR_RETAINED &&
                      (rpc_conn_peer_features(op->request->conn) & GFS_FEATURE_RETENTION) == 0;
    is_unknown |= (err == GFS_ERR_IN_SNAPSHOT || err == GFS_ERR_STANDBY) &&
                  service_peer_format(op->request->conn) < RECORD_FORMAT_4;
    op->err = is_unknown ? GFS_ERR_PERM : err;
    op->retry_ms = retry_ms;
    if (err == GFS_ERR_QUOTA && detail == NULL) {
        ns_refusal_text(op->service->parts.ns, op->detail, sizeof(op->detail));
    } else if (detail != op->detail) {
        op_set_detail(op, "%s", detail != NULL ? detail : "");
    }
    if (op->service != NULL) {
        FOR_MODULES_WITH (explain) {
            module->explain(op);
        }
    }
    if (retry_ms == 0 && gfs_err_class(op->err) == GFS_ERR_CLASS_RETRY) {
        op->retry_ms = SERVICE_RETRY_MS;
    }
}

void op_set_detail(struct op *op, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(op->detail, sizeof(op->detail), fmt, args);
    va_end(args);
}

void op_fail(struct op *op, enum gfs_err err, uint32_t retry_ms, const char *detail)
{
    op_set_failure(op, err, retry_ms, detail);
    op_finish(op);
}

void op_conclude(struct op *op, enum gfs_err err, const char *detail)
{
    if (err != GFS_OK) {
        op_set_failure(op, err, 0, detail);
    }
    op_finish(op);
}

void op_name_paths(struct op *op, const struct request *request)
{
    uint8_t whole[GFS_PATH_MAX_BYTES];
    for (uint32_t i = 0; i < request->path_count; i++) {
        const struct ns_resolved *at = &request->paths[i].at;
        if (at->address.base != 0 || at->links > 0) {
            ProtobufCBinaryData *path = i == 0 ? &op->request->path : &op->request->to_path;
            *path = op_copy(op, whole, ns_resolved_path(op->ns, at, whole));
        }
    }
}

void op_name_file(struct op *op, const struct request *request)
{
    if (request->file.inode == NULL || request->path_count > 0 || op->request->path.len > 0) {
        return;
    }
    const ProtobufCBinaryData path = op_copy_path(op, request->file.inode);
    if (path.len > 1) { /* else it has no name yet */
        op->request->path = path;
    }
}

void service_fail(struct service *service, struct rpc_request *take_request, enum gfs_err err,
                  const char *detail)
{
    bool refused = !service_is_read(take_request->type) && service_is_full(service, take_request);
    struct op *op = refused ? NULL : op_new(service, take_request);
    if (op != NULL) {
        struct request request;
        request_init(&request, service->parts.ns, take_request);
        op_name_paths(op, &request);
        if (request.file.access == REQUEST_FILE_WRITE && request_find_file(&request) == GFS_OK) {
            op_name_file(op, &request);
        }
        op_fail(op, err, 0, detail);
    }
}

void op_commit(struct op *op)
{
    struct service *service = op->service;
    if (op->is_early) {
        service_save(service);
        op_finish_after(op, 0);
        return;
    }
    op->wait.done = op_durable;
    op->since_us = clock_now_us();
    op->committed = true;
    service_save_as(service, &service->changes, SAVE_NOW, &op->wait);
}

uint32_t service_peer_format(const struct rpc_conn *conn)
{
    uint64_t features = rpc_conn_peer_features(conn);
    if ((features & GFS_FEATURE_FORMAT_4) != 0) {
        return (features & GFS_FEATURE_FORMAT_5) != 0 ? RECORD_FORMAT_5 : RECORD_FORMAT_4;
    }
    return (features & GFS_FEATURE_CODING) != 0 ? RECORD_FORMAT_CODING : RECORD_FORMAT_LINKS;
}

bool op_has_xattrs(const struct namespace *ns, const struct inode *inode)
{
    return ns_rare(ns, inode)->xattrs.len > 0 || ns_acl(ns, inode) != NULL;
}

void op_set_attr(const struct op *op, const struct inode *inode, Gfs__Attr *ret_attr)
{
    const struct namespace *ns = op->ns;
    struct inode_attr attr;
    ns_attr(ns, inode, &attr);
    const Gfs__RareRecord *rare = ns_rare(ns, inode);
    gfs__attr__init(ret_attr);
    ret_attr->inode = attr.inode;
    ret_attr->type = (Gfs__FileType)attr.type;
    ret_attr->length = rare->target.len > 0 ? rare->target.len : attr.length_bytes;
    ret_attr->hole_bytes = attr.length_bytes - ns_stored_bytes(ns, inode);
    ret_attr->below_bytes = attr.below_bytes;
    ret_attr->goal = attr.goal;
    ret_attr->chunk_size = attr.chunk_size_bytes;
    ret_attr->mtime_ms = attr.mtime_ms;
    ret_attr->ctime_ms = attr.ctime_ms;
    ret_attr->atime_ms = attr.atime_ms;
    ret_attr->mtime_extra_ns = attr.mtime_extra_ns;
    ret_attr->ctime_extra_ns = attr.ctime_extra_ns;
    ret_attr->atime_extra_ns = attr.atime_extra_ns;
    ret_attr->mtime_sets = attr.mtime_sets;
    ret_attr->format = attr.format;
    ret_attr->change = attr.change;
    ret_attr->rdev = rare->rdev;
    ret_attr->encrypted = attr.encrypted;
    ret_attr->has_xattrs = op_has_xattrs(ns, inode);
    ret_attr->mode = attr.mode;
    ret_attr->uid = attr.uid;
    ret_attr->gid = attr.gid;
    ret_attr->chunk_count = attr.chunk_count;
    ret_attr->entry_count = attr.entry_count;
    ret_attr->nlink = attr.nlink;
    FOR_MODULES_WITH (describe) {
        module->describe(op, inode, ret_attr);
    }
    if (attr.type != INODE_DIR) {
        return;
    }
    const struct ns_user user = service_user(op->request);
    if (user.ids != NULL) {
        ret_attr->below_bytes = 0; /* it includes files that the user may not see */
        if (ns_access_file(ns, &user, attr.inode, false) != GFS_OK) {
            ret_attr->entry_count = 0;
        }
    }
}

Gfs__Attr *op_make_attr(struct op *op, const struct inode *inode)
{
    Gfs__Attr *attr = alloc_uninitialized(op, sizeof(*attr));
    if (attr != NULL) {
        op_set_attr(op, inode, attr);
    }
    return attr;
}

void *op_make_message(struct op *op, const ProtobufCMessageDescriptor *descriptor)
{
    void *message = alloc_uninitialized(op, descriptor->sizeof_message);
    if (message != NULL) {
        protobuf_c_message_init(descriptor, message);
    }
    return message;
}

void *op_make_list(struct op *op, const ProtobufCMessageDescriptor *descriptor, size_t count)
{
    ProtobufCMessage **list = op_alloc(op, count, sizeof(ProtobufCMessage *));
    uint8_t *messages = alloc_uninitialized(op, count * descriptor->sizeof_message + 1);
    if (list == NULL || messages == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        list[i] = (ProtobufCMessage *)(messages + i * descriptor->sizeof_message);
        protobuf_c_message_init(descriptor, list[i]);
    }
    return list;
}

void op_make_reply(struct op *op, enum gfs_msg type)
{
    static const ProtobufCMessageDescriptor *const REPLIES[] = {
#define GFS_MSG(name, number, request, reply, ...) [number] = GFS_DESCRIPTOR_##reply,
#include "gfs_msg.tbl"
#undef GFS_MSG
    };
    op->reply = op_make_message(op, REPLIES[type]);
}
