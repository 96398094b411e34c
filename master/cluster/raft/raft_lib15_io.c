/* The raft_io table under libraft 0.15: what it asks of disk and network.
 *
 * libraft cuts its log when it takes a snapshot. So it takes one, of nothing, when entries may go;
 * what stands for them is our own point (raft_ops.h): the caller's state at an index, which may be
 * behind libraft's. */
#include "raft_lib.h"

#if RAFT_LIB == 15

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "raft_conf.h"
#include "raft_core_impl.h"

static struct raft_core *core_of(struct raft_io *io)
{
    return io->impl;
}

/* ---- disk ---------------------------------------------------------------------------------- */
static int io_set_term(struct raft_io *io, raft_term term)
{
    return raft_core_queue_term(core_of(io), term, 0);
}

static int io_set_vote(struct raft_io *io, raft_id id)
{
    struct raft_core *core = core_of(io);
    return raft_core_queue_term(core, core->disk_term, id);
}

static int io_append(struct raft_io *io, struct raft_io_append *req,
                     const struct raft_entry entries[], unsigned n, raft_io_append_cb cb)
{
    struct raft_op *op = raft_core_queue_append(core_of(io), entries, n);
    if (op == NULL) {
        return RAFT_NOMEM;
    }
    req->cb = cb;
    op->append = req;
    return 0;
}

static int io_truncate(struct raft_io *io, raft_index index)
{
    struct raft_core *core = core_of(io);
    core->lib.members_doubted = true;
    return raft_core_queue_truncate(core, index);
}

/* The newest first: libraft takes back what was not written, from each one's first entry on. */
static void cancel_ops(struct raft_ops *ops)
{
    struct raft_op *newest = NULL;
    while (ops->first != NULL) {
        struct raft_op *op = ops->first;
        ops->first = op->next;
        op->next = newest;
        newest = op;
    }
    while (newest != NULL) {
        struct raft_op *op = newest;
        newest = op->next;
        if (op->append != NULL) {
            op->append->cb(op->append, RAFT_CANCELED);
        }
        if (op->put != NULL) {
            op->put->cb(op->put, RAFT_CANCELED);
            raft_free(op->point.members);
        }
        free(op);
    }
    memset(ops, 0, sizeof(*ops));
}

/* ---- snapshots ----------------------------------------------------------------------------- */
void raft_lib_cut(struct raft_core *core)
{
    raft_set_snapshot_threshold(&core->lib.raft, 1); /* with the next entry that is committed */
}

static int fsm_snapshot(struct raft_fsm *fsm, struct raft_buffer **ret_bufs, unsigned *ret_count)
{
    const struct raft_core *core = fsm->data;
    if (core->first <= core->lib.raft.log.offset + 1) {
        return RAFT_BUSY;
    }
    struct raft_buffer *buf = raft_malloc(sizeof(*buf));
    void *nothing = raft_malloc(1);
    if (buf == NULL || nothing == NULL) {
        raft_free(buf);
        raft_free(nothing);
        return RAFT_NOMEM;
    }
    *buf = (struct raft_buffer){.base = nothing, .len = 1};
    *ret_bufs = buf;
    *ret_count = 1;
    return 0;
}

static int io_snapshot_put(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *req,
                           const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb)
{
    struct raft_core *core = core_of(io);
    raft_set_snapshot_threshold(&core->lib.raft, UINT_MAX);
    struct raft_op *op = raft_core_queue_cut(core);
    if (op == NULL) {
        return RAFT_NOMEM;
    }
    req->cb = cb;
    op->put = req;
    /* Counted back from where libraft takes its snapshot to be. */
    core->lib.raft.snapshot.trailing = (unsigned)(snapshot->index + 1 - core->first);
    return 0;
}

/* No snapshot is sent; the next message carries a flag instead (raft_lib_is_behind). */
static int io_snapshot_get(struct raft_io *io, struct raft_io_snapshot_get *req,
                           raft_io_snapshot_get_cb cb)
{
    struct raft_core *core = core_of(io);
    struct raft_lib_get *get = malloc(sizeof(*get));
    if (get == NULL) {
        return RAFT_NOMEM;
    }
    *get = (struct raft_lib_get){.next = core->lib.gets, .req = req, .cb = cb};
    core->lib.gets = get;
    return 0;
}

/* With no members, and one empty buffer. NULL: no memory. */
static struct raft_snapshot *no_snapshot(void)
{
    struct raft_snapshot *snapshot = raft_calloc(1, sizeof(*snapshot));
    struct raft_buffer *buf = raft_calloc(1, sizeof(*buf));
    if (snapshot == NULL || buf == NULL) {
        raft_free(snapshot);
        raft_free(buf);
        return NULL;
    }
    raft_configuration_init(&snapshot->configuration);
    snapshot->bufs = buf;
    snapshot->n_bufs = 1;
    return snapshot;
}

static void complete_gets(struct raft_core *core)
{
    while (core->lib.gets != NULL) {
        struct raft_lib_get *get = core->lib.gets;
        core->lib.gets = get->next;
        struct raft_snapshot *snapshot = no_snapshot();
        get->cb(get->req, snapshot, snapshot != NULL ? 0 : RAFT_NOMEM);
        free(get);
    }
}

/* ---- network ------------------------------------------------------------------------------- */
/* Rule B: an answer speaks of what the message that it answers has proved, not of what the log
 * happens to hold beyond; one that comes from the disk goes to the leader of that term or nobody.
 */
static bool limit_answer(struct raft_core *core, struct raft_append_entries_result *result)
{
    if (!core->proof.is_set) {
        return true;
    }
    if (core->proof.from_disk && core->lib.raft.current_term != core->proof.term) {
        return false;
    }
    if (result->rejected == 0 && result->last_log_index > core->proof.index) {
        result->last_log_index = core->proof.index;
    }
    return true;
}

static int io_send(struct raft_io *io, struct raft_io_send *req, const struct raft_message *message,
                   raft_io_send_cb cb)
{
    struct raft_core *core = core_of(io);
    struct raft_lib_sent *sent = need_memory(sizeof(*sent)); /* see raft_heap.c */
    *sent = (struct raft_lib_sent){.next = core->lib.sent, .req = req, .cb = cb};
    core->lib.sent = sent;
    struct raft_message limited = *message;
    if (message->type != RAFT_IO_APPEND_ENTRIES_RESULT ||
        limit_answer(core, &limited.append_entries_result)) {
        raft_core_send(core, &limited);
    }
    return 0;
}

void raft_lib_poll(struct raft_core *core)
{
    complete_gets(core);
    while (core->lib.sent != NULL) {
        struct raft_lib_sent *sent = core->lib.sent;
        core->lib.sent = sent->next;
        if (sent->cb != NULL) {
            sent->cb(sent->req, 0);
        }
        free(sent);
    }
}

/* ---- the rest of the table ----------------------------------------------------------------- */
static int io_init(struct raft_io *io, raft_id id, const char *address)
{
    return 0;
}

static void io_close(struct raft_io *io, raft_io_close_cb cb)
{
    struct raft_core *core = core_of(io);
    cancel_ops(&core->waiting);
    cancel_ops(&core->writing);
    raft_lib_poll(core);
    cb(io);
}

static struct raft_snapshot *load_point(struct raft_core *core)
{
    const struct raft_point *point = &core->point;
    struct raft_snapshot *snapshot = no_snapshot();
    if (snapshot == NULL) {
        return NULL;
    }
    if (raft_conf_load(point->members, point->members_bytes, &snapshot->configuration) != GFS_OK) {
        raft_free(snapshot->bufs);
        raft_free(snapshot);
        return NULL;
    }
    snapshot->index = point->index;
    snapshot->term = point->term;
    snapshot->configuration_index = point->members_index;
    return snapshot;
}

static int io_load(struct raft_io *io, raft_term *term, raft_id *voted_for,
                   struct raft_snapshot **snapshot, raft_index *start_index,
                   struct raft_entry *entries[], size_t *n_entries)
{
    struct raft_core *core = core_of(io);
    struct raft_loaded *loaded = &core->loaded;
    *term = core->disk_term;
    *voted_for = core->disk_vote;
    *snapshot = NULL;
    if (core->point.index > 0 && (*snapshot = load_point(core)) == NULL) {
        return RAFT_NOMEM;
    }
    *start_index = loaded->first_index;
    *entries = loaded->entries;
    *n_entries = loaded->count;
    loaded->entries = NULL;
    loaded->count = 0;
    return 0;
}

static int io_start(struct raft_io *io, unsigned msecs, raft_io_tick_cb tick, raft_io_recv_cb recv)
{
    core_of(io)->lib.tick = tick;
    core_of(io)->lib.recv = recv;
    return 0;
}

static raft_time io_time(struct raft_io *io)
{
    return core_of(io)->now_ms;
}

static int io_random(struct raft_io *io, int min, int max)
{
    struct raft_core *core = core_of(io);
    return min + (int)core->io.random(core->io.arg, (uint32_t)(max - min));
}

/* Entries are handed out by raft_core_deliver, from the log itself. */
static int fsm_apply(struct raft_fsm *fsm, const struct raft_buffer *buf, void **result)
{
    *result = NULL;
    return 0;
}

static int fsm_restore(struct raft_fsm *fsm, struct raft_buffer *buf)
{
    raft_free(buf->base);
    return 0;
}

int raft_lib_init(struct raft_core *core)
{
    core->lib.rio = (struct raft_io){
        .version = 1,
        .impl = core,
        .init = io_init,
        .close = io_close,
        .load = io_load,
        .start = io_start,
        .set_term = io_set_term,
        .set_vote = io_set_vote,
        .send = io_send,
        .append = io_append,
        .truncate = io_truncate,
        .snapshot_put = io_snapshot_put,
        .snapshot_get = io_snapshot_get,
        .time = io_time,
        .random = io_random,
    };
    core->lib.fsm = (struct raft_fsm){
        .version = 1,
        .data = core,
        .apply = fsm_apply,
        .snapshot = fsm_snapshot,
        .restore = fsm_restore,
    };
    int rv = raft_init(&core->lib.raft, &core->lib.rio, &core->lib.fsm, core->options.self_id,
                       core->address);
    core->lib.rio.data = &core->lib.raft;
    return rv;
}

#endif
