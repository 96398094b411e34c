/* What every file of raft_core needs: operations for the disk, entries in memory, peers, terms. */
#include <stdlib.h>
#include <string.h>

#include "raft_core_impl.h"

bool raft_core_disk_is_idle(const struct raft_core *core)
{
    return core->durable == core->queued;
}

struct raft_op *raft_core_op(struct raft_core *core, enum raft_op_kind kind)
{
    struct raft_op *op = calloc(1, sizeof(*op));
    if (op == NULL) {
        return NULL;
    }
    op->kind = kind;
    if (core->waiting.last != NULL) {
        core->waiting.last->next = op;
    } else {
        core->waiting.first = op;
    }
    core->waiting.last = op;
    core->waiting.count++;
    core->queued++;
    return op;
}

struct raft_core_peer *raft_core_peer(struct raft_core *core, uint64_t id)
{
    for (size_t i = 0; i < core->peer_count; i++) {
        if (core->peers[i].id == id) {
            return &core->peers[i];
        }
    }
    if (core->peer_count == sizeof(core->peers) / sizeof(core->peers[0])) {
        return NULL;
    }
    struct raft_core_peer *peer = &core->peers[core->peer_count++];
    *peer = (struct raft_core_peer){.id = id, .heard_ms = UINT64_MAX};
    return peer;
}

const struct raft_server *raft_core_server(const struct raft_core *core, uint64_t id)
{
    const struct raft_configuration *conf = raft_lib_members(core);
    for (unsigned i = 0; i < conf->n; i++) {
        if (conf->servers[i].id == id) {
            return &conf->servers[i];
        }
    }
    return NULL;
}

uint64_t raft_core_term_at(const struct raft_core *core, uint64_t index)
{
    const struct raft_entry *entry = raft_core_entry(core, index);
    if (entry != NULL) {
        return entry->term;
    }
    struct raft_point snapshot = raft_lib_snapshot(core);
    return index != 0 && index == snapshot.index ? snapshot.term : 0;
}

uint64_t raft_core_takes_back(const struct raft_core *core,
                              const struct raft_append_entries *append)
{
    for (unsigned i = 0; i < append->n_entries; i++) {
        const struct raft_entry *have = raft_core_entry(core, append->prev_log_index + 1 + i);
        if (have != NULL && have->term != append->entries[i].term) {
            return append->prev_log_index + 1 + i;
        }
    }
    return 0;
}

struct raft_message raft_core_term_message(const struct raft_core *core, uint64_t term)
{
    return (struct raft_message){
        .type = RAFT_IO_REQUEST_VOTE,
        .server_id = core->options.self_id,
        .server_address = core->address,
        .request_vote = {.term = term,
                         .candidate_id = core->options.self_id,
                         .disrupt_leader = true},
    };
}

/* ---- the point ----------------------------------------------------------------------------- */
void raft_core_members_at(const struct raft_core *core, uint64_t index, struct raft_point *point)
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
    raft_core_members_at(core, index, &point);
    void *copy = raft_malloc(point.members_bytes + 1);
    if (copy == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    memcpy(copy, point.members, point.members_bytes);
    point.members = copy;
    *ret_point = point;
    return GFS_OK;
}

struct raft_op *raft_core_queue_cut(struct raft_core *core)
{
    struct raft_point point;
    if (raft_core_point(core, core->saved, &point) != GFS_OK) {
        return NULL;
    }
    struct raft_op *op = raft_core_op(core, RAFT_OP_COMPACT);
    if (op == NULL) {
        raft_free(point.members);
        return NULL;
    }
    op->point = point;
    op->first = core->first;
    return op;
}

/* ---- the end of a change ------------------------------------------------------------------- */
enum gfs_err raft_core_err(int rv)
{
    switch (rv) {
    case 0:
        return GFS_OK;
    case RAFT_NOTLEADER:
    case RAFT_LEADERSHIPLOST:
        return GFS_ERR_NOT_LEADER;
    case RAFT_CANTCHANGE:
    case RAFT_BUSY:
        return GFS_ERR_BUSY;
    case RAFT_DUPLICATEID:
    case RAFT_DUPLICATEADDRESS:
        return GFS_ERR_EXISTS;
    case RAFT_BADID:
    case RAFT_NOTFOUND:
        return GFS_ERR_NOT_FOUND;
    case RAFT_NOMEM:
        return GFS_ERR_NO_MEMORY;
    case RAFT_NOCONNECTION:
        return GFS_ERR_TIMEOUT;
    default:
        return GFS_ERR_CANCELLED;
    }
}

void raft_core_changed(struct raft_core *core, int status)
{
    struct raft_core_change *change = &core->change;
    if (change->step != RAFT_CORE_CHANGES || change->transfers) {
        return;
    }
    change->err = raft_core_err(status);
    change->step = change->promotes && status == 0 ? RAFT_CORE_PROMOTES : RAFT_CORE_CHANGED;
}

void raft_core_transferred(struct raft_core *core)
{
    core->change.step = RAFT_CORE_CHANGED;
    core->steps_down = raft_lib_state(core) == RAFT_LEADER;
    core->change.err = core->steps_down ? GFS_ERR_TIMEOUT : GFS_OK;
}
