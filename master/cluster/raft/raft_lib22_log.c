/*
 * The log in memory for libraft 0.22, which itself keeps only the terms of the entries. Every event
 * goes through raft_lib_step, which applies the returned update to this log and to the queues.
 *
 * Invariants: the log ends at core->tail, as libraft's does. libraft's snapshot is core->point.
 * lib.members is the configuration that libraft uses. An entry's data is freed only when no write
 * refers to it: truncation waits for an idle disk, and only applied entries are cut.
 *
 * A step that fails may have changed libraft half-way, so the member then stops.
 */
#include "raft_lib.h"

#if RAFT_LIB == 22

#include <assert.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "raft_conf.h"
#include "raft_core_impl.h"

/* ---- entries ------------------------------------------------------------------------------- */
static void free_data(struct raft_entry *entries, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        raft_free(entries[i].buf.base);
    }
}

static void reserve(struct raft_core *core, size_t more)
{
    struct raft_lib *lib = &core->lib;
    size_t count = core->tail - lib->offset;
    if (count + more <= lib->capacity) {
        return;
    }
    lib->capacity = 2 * (count + more);
    struct raft_entry *entries = need_memory(lib->capacity * sizeof(*entries));
    if (count > 0) {
        memcpy(entries, lib->entries, count * sizeof(*entries));
    }
    raft_free(lib->entries);
    lib->entries = entries;
}

static int load_members(const struct raft_point *point, struct raft_configuration *ret_conf)
{
    enum gfs_err err = raft_conf_load(point->members, point->members_bytes, ret_conf);
    if (err == GFS_OK) {
        return 0;
    }
    return err == GFS_ERR_NO_MEMORY ? RAFT_NOMEM : RAFT_MALFORMED;
}

/* Takes the configuration from the log, after that has changed. */
static int read_members(struct raft_core *core)
{
    struct raft_point last = {0};
    struct raft_configuration members = {0};
    raft_core_members_at(core, core->tail, &last);
    int rv = last.members_bytes > 0 ? load_members(&last, &members) : 0;
    if (rv != 0) {
        return rv;
    }
    raft_configuration_close(&core->lib.members);
    core->lib.members = members;
    core->lib.members_index = last.members_index;
    return 0;
}

static int truncate_log(struct raft_core *core, uint64_t index)
{
    assert(index > core->lib.committed && core->durable_index == core->tail);
    size_t count = core->tail + 1 - index;
    int rv = raft_core_queue_truncate(core, index);
    if (rv == 0) {
        free_data(&core->lib.entries[index - core->lib.offset - 1], count);
    }
    return rv;
}

/* A leader's entries come with data of their own; a follower's point into a message. */
static int store_entries(struct raft_core *core, uint64_t index, const struct raft_entry *entries,
                         unsigned count)
{
    bool members_differ = index <= core->lib.members_index;
    int rv = index <= core->tail ? truncate_log(core, index) : 0;
    if (rv != 0) {
        return rv;
    }
    assert(index == core->tail + 1);
    reserve(core, count);
    struct raft_entry *stored = &core->lib.entries[core->tail - core->lib.offset];
    /* The write gets its own array, since that of the log moves. */
    struct raft_entry *written = need_memory(count * sizeof(*written));
    if (raft_core_queue_append(core, memcpy(written, entries, count * sizeof(*written)), count) ==
        NULL) {
        free(written);
        return RAFT_NOMEM;
    }
    for (unsigned i = 0; i < count; i++) {
        struct raft_buffer *buf = &written[i].buf;
        if (raft_lib_state(core) != RAFT_LEADER) {
            buf->base = memcpy(need_memory(buf->len + 1), buf->base, buf->len);
        }
        written[i].batch = NULL;
        stored[i] = written[i];
        members_differ = members_differ || entries[i].type == RAFT_CHANGE;
    }
    return members_differ ? read_members(core) : 0;
}

/* ---- steps --------------------------------------------------------------------------------- */
static void send_message(struct raft_core *core, struct raft_message *message)
{
    if (message->type == RAFT_INSTALL_SNAPSHOT) {
        raft_lib_set_behind(core, message->server_id, true); /* it fetches the state itself */
        return;
    }
    if (message->type == RAFT_APPEND_ENTRIES) {
        struct raft_append_entries *append = &message->append_entries;
        append->entries = (struct raft_entry *)raft_core_entry(core, append->prev_log_index + 1);
        /* libraft takes a snapshot at index 1, as a former single master has it, for that entry. */
        if (append->prev_log_index == 0 && core->lib.offset > 0) {
            raft_lib_set_behind(core, message->server_id, true);
        }
    }
    /* libraft leaves the index uninitialized in its answer to an earlier term. */
    if (message->type == RAFT_APPEND_ENTRIES_RESULT && !core->proof.from_disk &&
        core->proof.term < message->append_entries_result.term) {
        message->append_entries_result.last_log_index = 0;
    }
    raft_core_send(core, message);
}

static int apply_update(struct raft_core *core, const struct raft_update *update)
{
    struct raft_lib *lib = &core->lib;
    int rv = 0;
    if ((update->flags & (RAFT_UPDATE_CURRENT_TERM | RAFT_UPDATE_VOTED_FOR)) != 0) {
        rv = raft_core_queue_term(core, raft_lib_term(core), raft_voted_for(&lib->raft));
    }
    if (rv == 0 && (update->flags & RAFT_UPDATE_ENTRIES) != 0) {
        rv = store_entries(core, update->entries.index, update->entries.batch, update->entries.n);
    }
    if ((update->flags & RAFT_UPDATE_STATE) != 0) {
        memset(lib->behind, 0, sizeof(lib->behind));
    }
    /* A late append lowers libraft's commit index. */
    if (rv == 0 && raft_commit_index(&lib->raft) > lib->committed) {
        lib->committed = raft_commit_index(&lib->raft);
    }
    for (unsigned i = 0; rv == 0 && i < update->messages.n; i++) {
        send_message(core, &update->messages.batch[i]);
    }
    return rv;
}

int raft_lib_step(struct raft_core *core, struct raft_event *event)
{
    if (core->lib.broken) {
        return RAFT_SHUTDOWN;
    }
    struct raft_update update = {0};
    event->time = core->now_ms;
    int rv = raft_step(&core->lib.raft, event, &update);
    if (rv == RAFT_NOTLEADER || rv == RAFT_CANTCHANGE) {
        return rv; /* refused before anything was changed */
    }
    core->lib.broken = rv != 0 || apply_update(core, &update) != 0;
    return rv;
}

void raft_lib_confirm_members(struct raft_core *core)
{
    struct raft_lib *lib = &core->lib;
    if (lib->broken || lib->confirmed_index >= lib->members_index) {
        return;
    }
    struct raft_point last = {0};
    struct raft_event event = {.type = RAFT_CONFIGURATION,
                               .configuration.index = lib->members_index};
    raft_core_members_at(core, lib->members_index, &last);
    lib->confirmed_index = lib->members_index;
    lib->broken = load_members(&last, &event.configuration.conf) != 0;
    raft_lib_step(core, &event);
}

/* ---- cutting ------------------------------------------------------------------------------- */
void raft_lib_cut(struct raft_core *core)
{
    core->lib.cut_wanted = true;
}

/* After a start, the caller's state can be ahead of what libraft knows to be committed. */
void raft_lib_poll_cut(struct raft_core *core)
{
    struct raft_lib *lib = &core->lib;
    if (!lib->cut_wanted || lib->cutting || lib->committed < core->saved) {
        return;
    }
    lib->cut_wanted = false;
    if (core->first > lib->offset + 1 && core->saved > core->point.index) {
        lib->cutting = raft_core_queue_cut(core) != NULL;
    }
}

static int describe_point(const struct raft_point *point, struct raft_snapshot_metadata *ret_meta)
{
    ret_meta->index = point->index;
    ret_meta->term = point->term;
    ret_meta->configuration_index = point->members_index;
    return load_members(point, &ret_meta->configuration);
}

static void cut_done(struct raft_core *core, uint64_t first)
{
    struct raft_lib *lib = &core->lib;
    struct raft_event event = {.type = RAFT_SNAPSHOT,
                               .snapshot.trailing = (unsigned)(core->point.index + 1 - first)};
    lib->cutting = false;
    lib->broken = lib->broken || describe_point(&core->point, &event.snapshot.metadata) != 0;
    raft_lib_step(core, &event);
    size_t gone = first - 1 - lib->offset;
    free_data(lib->entries, gone);
    lib->offset = first - 1;
    memmove(lib->entries, lib->entries + gone, (core->tail - lib->offset) * sizeof(*lib->entries));
}

void raft_lib_persisted(struct raft_core *core, const struct raft_op *op)
{
    if (op->kind == RAFT_OP_APPEND) {
        struct raft_event event = {.type = RAFT_PERSISTED_ENTRIES,
                                   .persisted_entries.index = core->durable_index};
        free((void *)op->entries);
        raft_lib_step(core, &event);
    }
    if (op->kind == RAFT_OP_COMPACT) {
        cut_done(core, op->first);
    }
}

/* ---- life ---------------------------------------------------------------------------------- */
int raft_lib_init(struct raft_core *core)
{
    struct raft_lib *lib = &core->lib;
    int rv = raft_init(&lib->raft, NULL, NULL, core->options.self_id, core->address);
    if (rv != 0) {
        return rv;
    }
    raft_seed(&lib->raft, core->io.random(core->io.arg, UINT32_MAX));
    raft_set_max_inflight_entries(&lib->raft, UINT_MAX); /* raft_wire limits each message */
    raft_set_install_snapshot_timeout(&lib->raft, core->options.election_ms);
    lib->entries = core->loaded.entries;
    lib->capacity = core->loaded.count;
    lib->offset = core->loaded.first_index - 1;
    core->loaded.entries = NULL;
    core->loaded.count = 0;
    return 0;
}

int raft_lib_start(struct raft_core *core)
{
    struct raft_lib *lib = &core->lib;
    struct raft_snapshot_metadata metadata = {0};
    int rv = read_members(core);
    if (rv == 0 && core->point.index > 0) {
        rv = describe_point(&core->point, &metadata);
    }
    if (rv != 0) {
        return rv;
    }
    /* If the start fails, libraft frees the array and its batch. So it gets a copy. */
    unsigned count = (unsigned)(core->tail - lib->offset);
    struct raft_entry *copy = count > 0 ? need_memory(count * sizeof(*copy)) : NULL;
    void *batch = count > 0 ? need_memory(1) : NULL;
    for (unsigned i = 0; i < count; i++) {
        copy[i] = lib->entries[i];
        copy[i].batch = batch;
    }
    struct raft_event event = {
        .type = RAFT_START,
        .start = {.term = core->disk_term,
                  .voted_for = core->disk_vote,
                  .metadata = core->point.index > 0 ? &metadata : NULL,
                  .start_index = lib->offset + 1,
                  .entries = copy,
                  .n_entries = count},
    };
    rv = raft_lib_step(core, &event);
    if (rv == 0) {
        free(copy);
        free(batch);
    }
    return rv;
}

static void free_ops(struct raft_ops *ops)
{
    while (ops->first != NULL) {
        struct raft_op *op = ops->first;
        ops->first = op->next;
        free((void *)op->entries);
        raft_free(op->point.members);
        free(op);
    }
}

void raft_lib_close(struct raft_core *core)
{
    raft_close(&core->lib.raft, NULL);
    free_ops(&core->waiting);
    free_ops(&core->writing);
    free_data(core->lib.entries, core->tail - core->lib.offset);
    raft_free(core->lib.entries);
    raft_configuration_close(&core->lib.members);
}

enum gfs_err raft_lib_check(struct raft_core *core)
{
    return core->lib.broken ? GFS_ERR_CORRUPT : GFS_OK;
}

#endif
