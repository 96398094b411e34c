/* The log's beginning: cut behind what the caller's state has for good; and who needs what is gone.
 *
 * libraft cuts its log when it takes a snapshot. So it takes one, of nothing, when entries may go;
 * what stands for them is our own point (raft_ops.h): the caller's state at an index, which may be
 * behind libraft's. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "raft_conf.h"
#include "raft_core_impl.h"

/* Entries kept so that a briefly absent member need not fetch the state; and the fewest worth
 * cutting. */
#define CUT_KEEP_BYTES (64U << 20)
#define CUT_LEAST      512U
#define CUT_LENT_BYTES (512U << 20)
/* libraft's PROGRESS__PROBE, PROGRESS__SNAPSHOT */
#define PROGRESS_PROBE    0
#define PROGRESS_SNAPSHOT 2

/* ---- the point ----------------------------------------------------------------------------- */
/* The last configuration up to index: from the log, or from the point if the log was cut. */
static void members_at(const struct raft_core *core, uint64_t index, struct raft_point *point)
{
    const struct raft_entry *entry;
    point->members_index = core->point.members_index;
    point->members = core->point.members;
    point->members_bytes = core->point.members_bytes;
    for (uint64_t at = index; (entry = raft_core_entry(core, at)) != NULL; at--) {
        if (entry->type == RAFT_CHANGE) {
            point->members_index = at;
            point->members = entry->buf.base;
            point->members_bytes = entry->buf.len;
            return;
        }
    }
}

enum gfs_err raft_core_point(const struct raft_core *core, uint64_t index,
                             struct raft_point *ret_point)
{
    const struct raft_entry *entry = raft_core_entry(core, index);
    if (index == 0 || index > core->given || (entry == NULL && index != core->point.index)) {
        return GFS_ERR_NOT_FOUND;
    }
    struct raft_point point = {.index = index};
    point.term = entry != NULL ? entry->term : core->point.term;
    members_at(core, index, &point);
    void *copy = raft_malloc(point.members_bytes + 1);
    if (copy == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    memcpy(copy, point.members, point.members_bytes);
    point.members = copy;
    *ret_point = point;
    return GFS_OK;
}

/* ---- cutting ------------------------------------------------------------------------------- */
static uint64_t first_kept(const struct raft_core *core, uint64_t saved)
{
    size_t bytes = 0;
    uint64_t first = saved + 1;
    uint64_t lent = core->now_ms < core->lent_until_ms ? core->lent : UINT64_MAX;
    for (uint32_t count = 0; count < core->options.keep || first > lent; count++) {
        const struct raft_entry *entry = raft_core_entry(core, first - 1);
        size_t most = first > lent ? CUT_LENT_BYTES : CUT_KEEP_BYTES;
        if (entry == NULL || (bytes += entry->buf.len) > most) {
            break;
        }
        first--;
    }
    return first;
}

void raft_core_lend(struct raft_core *core, uint64_t now_ms, uint64_t index, uint64_t for_ms)
{
    core->now_ms = now_ms;
    if (now_ms >= core->lent_until_ms || index < core->lent) {
        core->lent = index;
    }
    core->lent_until_ms = now_ms + for_ms;
}

void raft_core_saved(struct raft_core *core, uint64_t now_ms, uint64_t index)
{
    core->now_ms = now_ms;
    if (core->failed || index > core->applied || index <= core->saved) {
        return;
    }
    core->saved = index;
    core->first = first_kept(core, index);
    uint64_t least = core->options.keep < CUT_LEAST ? 1 : CUT_LEAST;
    if (core->first > core->raft.log.offset + least) {
        raft_set_snapshot_threshold(&core->raft, 1); /* with the next entry that is committed */
    }
}

int raft_core_snapshot(struct raft_core *core, struct raft_buffer **ret_bufs, unsigned *ret_count)
{
    if (core->first <= core->raft.log.offset + 1) {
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

int raft_core_snapshot_put(struct raft_core *core, struct raft_io_snapshot_put *req,
                           const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb)
{
    struct raft_point point;
    raft_set_snapshot_threshold(&core->raft, UINT_MAX);
    if (raft_core_point(core, core->saved, &point) != GFS_OK) {
        return RAFT_NOMEM;
    }
    struct raft_op *op = raft_core_op(core, RAFT_OP_COMPACT);
    if (op == NULL) {
        raft_free(point.members);
        return RAFT_NOMEM;
    }
    req->cb = cb;
    op->put = req;
    op->point = point;
    op->first = core->first;
    /* Counted back from where libraft takes its snapshot to be. */
    core->raft.snapshot.trailing = (unsigned)(snapshot->index + 1 - core->first);
    return 0;
}

void raft_core_cut_done(struct raft_core *core, struct raft_op *op)
{
    raft_free(core->point.members);
    core->point = op->point;
    op->put->cb(op->put, 0);
}

/* ---- taking back --------------------------------------------------------------------------- */
/* libraft rolls a configuration back to the previous one, which it expects to find in the log. */
void raft_core_take_back_members(struct raft_core *core, uint64_t index)
{
    struct raft *raft = &core->raft;
    struct raft_configuration before;
    if (raft->configuration_uncommitted_index == 0 ||
        raft->configuration_uncommitted_index < index ||
        raft_core_entry(core, raft->configuration_index) != NULL) {
        return;
    }
    if (raft_conf_load(core->point.members, core->point.members_bytes, &before) != GFS_OK) {
        core->members_gone = true; /* read again at the next start */
        return;
    }
    raft_configuration_close(&raft->configuration);
    raft->configuration = before;
    raft->configuration_uncommitted_index = 0;
}

/* libraft rolls back only the last configuration change that it received: not the one it started
 * with, nor to one whose index it has forgotten. */
bool raft_core_has_members_of_log(const struct raft_core *core)
{
    const struct raft_configuration *has = &core->raft.configuration;
    struct raft_configuration said;
    uint64_t index = core->tail;
    const struct raft_entry *entry = raft_core_entry(core, index);
    while (entry != NULL && entry->type != RAFT_CHANGE) {
        entry = raft_core_entry(core, --index);
    }
    const void *data = entry != NULL ? entry->buf.base : core->point.members;
    size_t size_bytes = entry != NULL ? entry->buf.len : core->point.members_bytes;
    if (size_bytes == 0) {
        return has->n == 0;
    }
    if (raft_conf_load(data, size_bytes, &said) != GFS_OK) {
        return false;
    }
    bool same = has->n == said.n;
    for (unsigned i = 0; same && i < has->n; i++) {
        same = has->servers[i].id == said.servers[i].id &&
               has->servers[i].role == said.servers[i].role;
    }
    raft_configuration_close(&said);
    return same;
}

/* ---- who is behind ------------------------------------------------------------------------- */
static struct raft_progress *progress_of(struct raft_core *core, uint64_t id)
{
    const struct raft_configuration *conf = &core->raft.configuration;
    for (unsigned i = 0; core->raft.state == RAFT_LEADER && i < conf->n; i++) {
        if (conf->servers[i].id == id) {
            return &core->raft.leader_state.progress[i];
        }
    }
    return NULL;
}

bool raft_core_is_behind(struct raft_core *core, uint64_t id)
{
    const struct raft_progress *progress = progress_of(core, id);
    return progress != NULL && progress->state == PROGRESS_SNAPSHOT;
}

uint64_t raft_core_term_at(const struct raft_core *core, uint64_t index)
{
    const struct raft_entry *entry = raft_core_entry(core, index);
    const struct raft_log *log = &core->raft.log;
    if (entry != NULL) {
        return entry->term;
    }
    return index != 0 && index == log->snapshot.last_index ? log->snapshot.last_term : 0;
}

/* A member that has fetched the state now matches our log: resume sending entries. */
void raft_core_see_answer(struct raft_core *core, const struct raft_wire_head *head,
                          const struct raft_append_entries_result *result)
{
    struct raft_progress *progress = progress_of(core, head->from);
    if (progress == NULL || progress->state != PROGRESS_SNAPSHOT || head->last_term == 0 ||
        raft_core_term_at(core, result->last_log_index) != head->last_term) {
        return;
    }
    progress->state = PROGRESS_PROBE;
    progress->snapshot_index = 0;
    progress->next_index = result->last_log_index + 1;
}

/* No snapshot is sent; the next message carries a flag instead (raft_core_is_behind). */
int raft_core_snapshot_get(struct raft_core *core, struct raft_io_snapshot_get *req,
                           raft_io_snapshot_get_cb cb)
{
    struct raft_core_get *get = malloc(sizeof(*get));
    if (get == NULL) {
        return RAFT_NOMEM;
    }
    *get = (struct raft_core_get){.next = core->gets, .req = req, .cb = cb};
    core->gets = get;
    return 0;
}

struct raft_snapshot *raft_core_no_snapshot(void)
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

void raft_core_complete_gets(struct raft_core *core)
{
    while (core->gets != NULL) {
        struct raft_core_get *get = core->gets;
        core->gets = get->next;
        struct raft_snapshot *snapshot = raft_core_no_snapshot();
        get->cb(get->req, snapshot, snapshot != NULL ? 0 : RAFT_NOMEM);
        free(get);
    }
}

/* ---- beginning at another one's state ------------------------------------------------------ */
bool raft_loaded_begin_at(struct raft_loaded *loaded, struct raft_point *take_point)
{
    uint64_t index = take_point->index;
    if (index + 1 < loaded->first_index || index < loaded->point.index) {
        return false;
    }
    uint64_t term = index == loaded->point.index ? loaded->point.term : 0;
    if (index >= loaded->first_index && index - loaded->first_index < loaded->count) {
        term = loaded->entries[index - loaded->first_index].term;
    }
    if (term != take_point->term) {
        for (size_t i = 0; i < loaded->count; i++) {
            raft_free(loaded->entries[i].buf.base);
        }
        loaded->count = 0;
        loaded->first_index = index + 1;
    }
    if (loaded->term < take_point->term) {
        loaded->term = take_point->term;
        loaded->vote = 0;
    }
    raft_free(loaded->point.members);
    loaded->point = *take_point;
    memset(take_point, 0, sizeof(*take_point));
    return true;
}
