#include "replica.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/kv/kv.h"
#include "common/loop/loop.h"
#include "common/process/process.h"
#include "entry.h"
#include "master/cluster/raft/raft_node.h"
#include "master/core/journal/journal.h"
#include "master/fs/tree/tree.h"
#include "saved.h"
#include "state.h"
#include "store.pb-c.h"

#define REPLICA_WORDS_BYTES 256
#define REPLICA_PAUSE_US    200000u

struct replica {
    struct kv *kv;
    const char *data_dir;
    struct loop *loop; /* who is told */
    struct replica_events events;
    uint64_t ended; /* as told */
    struct loop *disk;
    atomic_bool stopping;
    _Atomic uint32_t format;

    /* Handed over by tasks. */
    struct loop_task apply;
    struct loop_task tell;
    const struct raft_node_entry *list;
    size_t count;
    uint64_t list_last; /* the list may be gone when the loop is told: see replica_stop */
    enum gfs_err err;
    char words[REPLICA_WORDS_BYTES];
    uint64_t list_ended; /* the list's last entry that ends a commit; 0: none */

    /* The disk thread. */
    struct entry_join join;
    struct saved *saved;
};

/* ---- the disk thread ----------------------------------------------------------------------- */

/* BAD_FORMAT: a later release wrote it. A damaged record is left for the load to report. */
static enum gfs_err replica_see_super(struct replica *replica, const uint8_t *value,
                                      size_t value_bytes)
{
    Gfs__SuperRecord *super = gfs__super_record__unpack(NULL, value_bytes, value);
    uint32_t format = super != NULL ? super->format : 0;
    gfs__super_record__free_unpacked(super, NULL);
    if (format > RECORD_FORMAT) {
        return GFS_ERR_BAD_FORMAT;
    }
    if (format > atomic_load(&replica->format)) {
        atomic_store(&replica->format, format);
        if (replica->events.on_format != NULL) {
            replica->events.on_format(replica->events.arg, format);
        }
    }
    return GFS_OK;
}

static enum gfs_err replica_read_format(struct replica *replica)
{
    static const uint8_t key = RECORD_KIND_SUPER;
    struct kv_value value;
    atomic_store(&replica->format, RECORD_FORMAT_BASE);
    if (kv_get(replica->kv, &key, 1, &value) != GFS_OK) {
        return GFS_OK; /* empty or damaged: the load tells which */
    }
    enum gfs_err err = replica_see_super(replica, value.data, value.len_bytes);
    kv_value_release(&value);
    return err;
}

static enum gfs_err replica_add(struct replica *replica, const struct raft_node_entry *entry,
                                struct kv_batch *batch)
{
    struct entry_whole whole;
    if (entry->size_bytes == 0) {
        entry_join_see(&replica->join, entry->term);
        return GFS_OK;
    }
    enum gfs_err err =
        entry_join_add(&replica->join, entry->term, entry->data, entry->size_bytes, &whole);
    if (err != GFS_OK) {
        return err;
    }
    if (whole.kind == ENTRY_EPOCH) {
        return state_keep_epoch(replica->data_dir, whole.epoch);
    }
    struct change change;
    size_t at = 0;
    while (whole.kind == ENTRY_CHANGES && changes_next(&whole.changes, &at, &change)) {
        if (change.put && change.key_bytes == 1 && change.key[0] == RECORD_KIND_SUPER &&
            (err = replica_see_super(replica, change.value, change.value_bytes)) != GFS_OK) {
            return err;
        }
        if (change.put) {
            kv_batch_put(batch, change.key, change.key_bytes, change.value, change.value_bytes);
        } else {
            kv_batch_delete(batch, change.key, change.key_bytes);
        }
    }
    return GFS_OK;
}

/* Called again with the same batch after a shortage of space, descriptors or memory. */
static enum gfs_err replica_write(struct replica *replica, struct kv_batch *batch)
{
    enum gfs_err err = kv_mend(replica->kv);
    return err == GFS_OK && kv_batch_count(batch) > 0 ? kv_write(replica->kv, batch, false) : err;
}

/* OK, after a pause, if the failed step should be retried; else returns err. */
static enum gfs_err replica_insist(struct replica *replica, enum gfs_err err)
{
    if (!journal_may_try_again(err) || atomic_load(&replica->stopping)) {
        return err;
    }
    log_event(LOG_WARN, "apply_waits", "error=%s", gfs_err_name(err));
    clock_sleep_us(REPLICA_PAUSE_US);
    return GFS_OK;
}

static enum gfs_err replica_apply_list(struct replica *replica)
{
    struct kv_batch *batch = kv_batch_new();
    enum gfs_err err = batch != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    for (size_t i = 0; err == GFS_OK && i < replica->count; i++) {
        do {
            err = replica_add(replica, &replica->list[i], batch);
        } while (err != GFS_OK && (err = replica_insist(replica, err)) == GFS_OK);
        if (err != GFS_OK) {
            snprintf(replica->words, sizeof(replica->words), "entry %llu of the log: %s",
                     (unsigned long long)replica->list[i].index, gfs_err_text(err));
        } else if (replica->join.parts.len_bytes == 0) {
            replica->list_ended = replica->list[i].index;
        }
    }
    while (err == GFS_OK && (err = replica_write(replica, batch)) != GFS_OK) {
        err = replica_insist(replica, err);
        if (err != GFS_OK) {
            struct kv_text text;
            kv_last_text(replica->kv, &text);
            snprintf(replica->words, sizeof(replica->words), "the database: %.200s", text.text);
        }
    }
    kv_batch_free(batch);
    return err;
}

static void replica_on_told(struct loop_task *task)
{
    struct replica *replica = container_of(task, struct replica, tell);
    if (replica->err != GFS_OK) {
        replica->events.on_failed(replica->events.arg, replica->err, replica->words);
        return;
    }
    replica->count = 0;
    replica->ended = replica->list_ended != 0 ? replica->list_ended : replica->ended;
    replica->events.on_applied(replica->events.arg, replica->list_last);
}

static void replica_on_apply(struct loop_task *task)
{
    struct replica *replica = container_of(task, struct replica, apply);
    replica->err = replica_apply_list(replica);
    if (replica->err == GFS_OK && replica->join.parts.len_bytes == 0) {
        size_t bytes = 0;
        for (size_t i = 0; i < replica->count; i++) {
            bytes += replica->list[i].size_bytes;
        }
        saved_step(replica->saved, replica->list_last, bytes);
    }
    loop_post(replica->loop, &replica->tell);
}

/* ---- the loop ------------------------------------------------------------------------------ */
enum gfs_err replica_new(struct kv *kv, const char *data_dir, const char *dir, uint32_t save_every,
                         struct loop *loop, const struct replica_events *events,
                         struct replica **ret_replica)
{
    struct replica *replica = calloc(1, sizeof(*replica));
    if (replica == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    replica->kv = kv;
    replica->data_dir = data_dir;
    replica->loop = loop;
    replica->events = *events;
    replica->apply.fn = replica_on_apply;
    replica->tell.fn = replica_on_told;
    enum gfs_err err = replica_read_format(replica);
    if (err == GFS_OK) {
        err = saved_new(kv, dir, save_every, loop, events->on_saved, events->arg, &replica->saved);
    }
    if (err == GFS_OK) {
        err = loop_new("apply", &replica->disk);
    }
    if (err == GFS_OK) {
        err = loop_start(replica->disk);
    }
    if (err != GFS_OK) {
        replica_free(replica);
        return err;
    }
    replica->ended = saved_index(replica->saved);
    *ret_replica = replica;
    return GFS_OK;
}

void replica_stop(struct replica *replica)
{
    if (replica != NULL) {
        atomic_store(&replica->stopping, true);
        loop_free(replica->disk);
        replica->disk = NULL;
        saved_stop(replica->saved);
    }
}

void replica_free(struct replica *replica)
{
    if (replica == NULL) {
        return;
    }
    replica_stop(replica);
    saved_free(replica->saved);
    entry_join_release(&replica->join);
    free(replica);
}

uint64_t replica_applied(const struct replica *replica)
{
    return saved_index(replica->saved);
}

uint64_t replica_ended(const struct replica *replica)
{
    return replica->ended;
}

uint64_t replica_whole(const struct replica *replica)
{
    return saved_whole(replica->saved);
}

uint32_t replica_format(const struct replica *replica)
{
    return atomic_load(&replica->format);
}

void replica_apply(struct replica *replica, const struct raft_node_entry *list, size_t count)
{
    assert(replica->count == 0 && count > 0);
    replica->list = list;
    replica->list_last = list[count - 1].index;
    replica->list_ended = 0;
    replica->count = count;
    loop_post(replica->disk, &replica->apply);
}
