/* Staging: validates mutations and tasks against the chunks' state in the batch so far, and writes
 * their records. On the committer. */
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "store_impl.h"

/* Extents in a block at which writers have to wait for it to be merged. */
#define STORE_EXTENTS_BUSY 1024
#define STORE_RUNS_MAX     256u /* records of one rewrite */

static enum gfs_err stage_record(struct store *store, struct store_record *record, const void *data)
{
    store_log_stage(&store->log, record, data);
    store->records[store->record_count++] = *record;
    return store_delta_state(&store->delta, record);
}

/* A record that leaves the chunk as it is; the caller changes what it is about. */
static struct store_record record_of(const struct store_delta_chunk *chunk,
                                     enum store_record_kind kind)
{
    return (struct store_record){
        .kind = kind,
        .flags = (chunk->entry.flags & STORE_ENTRY_CORRUPT ? STORE_RECORD_CORRUPT : 0) |
                 (chunk->entry.flags & STORE_ENTRY_INCOMING ? STORE_RECORD_INCOMING : 0),
        .handle = chunk->handle,
        .serial = chunk->entry.serial,
        .prev_seq = chunk->entry.state_seq,
        .family = chunk->entry.family,
        .version = chunk->entry.version,
        .chunk_length = chunk->entry.length_bytes,
        .data_crc = 0,
    };
}

/* Is there room for one more fragment in each block? */
static enum gfs_err room_check(struct store *store, const struct store_mutation *mutation,
                               bool *ret_room)
{
    uint32_t at = mutation->offset_bytes;
    bool room = true;
    for (size_t i = 0; i < mutation->piece_count && room; i++) {
        const struct store_piece *piece = &mutation->pieces[i];
        const struct store_extent *extents;
        size_t count = 0;
        if (piece->length_bytes != GFS_BLOCK_SIZE_BYTES) {
            enum gfs_err err = store_delta_block(&store->delta, mutation->handle,
                                                 at >> GFS_BLOCK_SHIFT, &extents, &count);
            if (err != GFS_OK)
                return err;
        }
        room = count < STORE_EXTENTS_BUSY;
        if (!room)
            store_crowd_add(store, mutation->handle, at >> GFS_BLOCK_SHIFT);
        at += piece->length_bytes;
    }
    *ret_room = room;
    return GFS_OK;
}

static enum gfs_err write_check(const struct store_mutation *mutation,
                                const struct store_delta_chunk *chunk)
{
    if (!chunk->exists && !mutation->create) {
        return GFS_ERR_NO_CHUNK;
    }
    if (chunk->exists && (chunk->entry.version != mutation->version ||
                          (chunk->entry.flags & STORE_ENTRY_INCOMING))) {
        return GFS_ERR_STALE_VERSION;
    }
    return chunk->entry.flags & STORE_ENTRY_CORRUPT ? GFS_ERR_CORRUPT : GFS_OK;
}

static enum gfs_err stage_write(struct store *store, struct store_item *item,
                                const struct store_delta_chunk *chunk)
{
    struct store_mutation *mutation = item->mutation;
    item->err = write_check(mutation, chunk);
    if (item->err != GFS_OK)
        return GFS_OK;
    bool room;
    enum gfs_err err = room_check(store, mutation, &room);
    if (err != GFS_OK)
        return err;
    if (!room) {
        item->err = GFS_ERR_BUSY;
        return GFS_OK;
    }
    uint32_t at = mutation->offset_bytes;
    uint32_t end = at + mutation->length_bytes;
    uint32_t length = chunk->entry.length_bytes > end ? chunk->entry.length_bytes : end;
    for (size_t i = 0; i < mutation->piece_count; i++) {
        const struct store_piece *piece = &mutation->pieces[i];
        struct store_record record = record_of(chunk, STORE_RECORD_WRITE);
        record.version = mutation->version;
        record.serial = mutation->serial;
        record.chunk_length = length;
        record.offset_bytes = at;
        record.length_bytes = piece->length_bytes;
        record.data_crc = piece->crc;
        /* The producer goes into an append's first record, which has its offset, or into a write's
         * last record, which shows where it ends. */
        if (i == (mutation->once ? mutation->piece_count - 1 : 0)) {
            record.source = mutation->producer;
            record.sequence = mutation->sequence;
            if (mutation->once)
                record.flags |= STORE_RECORD_ONCE;
        }
        err = stage_record(store, &record, piece->data);
        if (err != GFS_OK)
            return err;
        at += piece->length_bytes;
    }
    return GFS_OK;
}

static enum gfs_err stage_seal(struct store *store, struct store_item *item,
                               const struct store_delta_chunk *chunk)
{
    struct store_mutation *mutation = item->mutation;
    item->err = write_check(mutation, chunk);
    if (item->err == GFS_OK && mutation->length_bytes < chunk->entry.length_bytes)
        item->err = GFS_ERR_INVAL;
    if (item->err != GFS_OK)
        return GFS_OK;
    struct store_record record = record_of(chunk, STORE_RECORD_STATE);
    record.version = mutation->version;
    record.serial = mutation->serial;
    record.chunk_length = mutation->length_bytes;
    return stage_record(store, &record, NULL);
}

/* ---- repair ---------------------------------------------------------------------------------- */

static enum gfs_err stage_window(struct store *store, const struct store_mutation *mutation,
                                 const struct store_delta_chunk *chunk)
{
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; i < mutation->window_count && err == GFS_OK; i++) {
        struct store_record record = record_of(chunk, STORE_RECORD_APPEND);
        record.source = mutation->window[i].producer;
        record.sequence = mutation->window[i].sequence;
        record.offset_bytes = mutation->window[i].offset_bytes;
        record.data_crc = mutation->window[i].length_bytes;
        err = stage_record(store, &record, NULL);
    }
    return err;
}

static enum gfs_err repair_check(const struct store_mutation *mutation,
                                 const struct store_delta_chunk *chunk)
{
    if (!chunk->exists) {
        return GFS_ERR_NO_CHUNK;
    }
    return chunk->entry.version == mutation->version ? GFS_OK : GFS_ERR_STALE_VERSION;
}

static enum gfs_err stage_repair(struct store *store, struct store_item *item,
                                 const struct store_delta_chunk *chunk)
{
    struct store_mutation *mutation = item->mutation;
    item->err = repair_check(mutation, chunk);
    if (item->err != GFS_OK)
        return GFS_OK;
    uint32_t at = mutation->offset_bytes;
    for (size_t i = 0; i < mutation->piece_count; i++) {
        const struct store_piece *piece = &mutation->pieces[i];
        struct store_record record = record_of(chunk, STORE_RECORD_WRITE);
        if (record.chunk_length < at + piece->length_bytes)
            record.chunk_length = at + piece->length_bytes;
        record.offset_bytes = at;
        record.length_bytes = piece->length_bytes;
        record.data_crc = piece->crc;
        enum gfs_err err = stage_record(store, &record, piece->data);
        if (err != GFS_OK)
            return err;
        at += piece->length_bytes;
    }
    return stage_window(store, mutation, chunk);
}

static enum gfs_err stage_adopt(struct store *store, struct store_item *item,
                                const struct store_delta_chunk *chunk)
{
    struct store_mutation *mutation = item->mutation;
    item->err = repair_check(mutation, chunk);
    if (item->err != GFS_OK)
        return GFS_OK;
    struct store_record record = record_of(chunk, STORE_RECORD_TRUNCATE);
    record.flags = STORE_RECORD_WHOLE;
    record.serial = mutation->serial;
    record.chunk_length = mutation->length_bytes;
    enum gfs_err err = stage_record(store, &record, NULL);
    return err == GFS_OK ? stage_window(store, mutation, chunk) : err;
}

static enum gfs_err stage_set_version(struct store *store, struct store_item *item,
                                      const struct store_delta_chunk *chunk)
{
    struct store_mutation *mutation = item->mutation;
    uint32_t now = chunk->entry.version;
    bool older = mutation->join && now < mutation->version;
    if (!chunk->exists && !mutation->create)
        item->err = GFS_ERR_NO_CHUNK;
    else if (chunk->exists && (now < mutation->from_version || now > mutation->version) && !older)
        item->err = GFS_ERR_STALE_VERSION;
    if (item->err != GFS_OK)
        return GFS_OK;
    uint32_t length = mutation->truncate ? mutation->length_bytes : chunk->entry.length_bytes;
    /* A no-op needs no record: the earlier change is durable before this completes. */
    if (!chunk->exists || now != mutation->version || length != chunk->entry.length_bytes) {
        bool cut = length < chunk->entry.length_bytes;
        struct store_record record =
            record_of(chunk, cut ? STORE_RECORD_TRUNCATE : STORE_RECORD_STATE);
        record.version = mutation->version;
        record.chunk_length = length;
        if (!chunk->exists && mutation->family != 0)
            record.family = mutation->family;
        if (mutation->join)
            record.flags |= STORE_RECORD_INCOMING;
        return stage_record(store, &record, NULL);
    }
    return GFS_OK;
}

static enum gfs_err stage_delete(struct store *store, struct store_item *item)
{
    struct store_delta_chunk *chunk;
    enum gfs_err err = store_delta_chunk(&store->delta, item->mutation->handle, &chunk);
    if (err != GFS_OK)
        return err;
    store_chunk_from_entry(&chunk->entry, &item->mutation->result);
    if (!chunk->exists)
        return GFS_OK;
    if (item->mutation->version != 0 && chunk->entry.version > item->mutation->version) {
        item->err = GFS_ERR_STALE_VERSION;
        return GFS_OK;
    }
    struct store_record record = record_of(chunk, STORE_RECORD_DELETE);
    record.chunk_length = 0;
    return stage_record(store, &record, NULL);
}

/* ---- tasks ----------------------------------------------------------------------------------- */

/* The task's bytes again, as a record of the chunk. */
static enum gfs_err stage_moved(struct store *store, const struct store_task *task,
                                const struct store_delta_chunk *chunk)
{
    struct store_record record = record_of(chunk, STORE_RECORD_WRITE);
    record.flags |= STORE_RECORD_MOVED;
    record.offset_bytes = (task->block << GFS_BLOCK_SHIFT) + task->start_bytes;
    record.length_bytes = task->length_bytes;
    record.data_crc = task->crc;
    return stage_record(store, &record, task->data);
}

static struct store_extent task_run_next(const struct store_task *task, size_t *at)
{
    return store_extents_run(task->extents, task->extent_count, task->only_from_seq,
                             task->only_upto_seq, at);
}

static enum gfs_err stage_runs(struct store *store, const struct store_task *task,
                               const struct store_delta_chunk *chunk)
{
    size_t runs = 0;
    size_t at = 0;
    while (task_run_next(task, &at).length_bytes > 0) {
        runs++;
    }
    if (runs > STORE_RUNS_MAX) {
        return stage_moved(store, task, chunk);
    }
    enum gfs_err err = GFS_OK;
    for (at = 0; runs > 0 && err == GFS_OK; runs--) {
        struct store_extent run = task_run_next(task, &at);
        struct store_task part = {.block = task->block,
                                  .data = task->data + (run.start_bytes - task->start_bytes),
                                  .start_bytes = run.start_bytes,
                                  .length_bytes = run.length_bytes,
                                  .crc = task->crc};
        if (part.length_bytes != task->length_bytes) {
            part.crc = crc32c(0, part.data, part.length_bytes);
        }
        err = stage_moved(store, &part, chunk);
    }
    return err;
}

static enum gfs_err stage_rewrite(struct store *store, struct store_item *item)
{
    const struct store_task *task = item->task;
    struct store_delta_chunk *chunk;
    const struct store_extent *extents;
    size_t count;
    enum gfs_err err = store_delta_chunk(&store->delta, task->handle, &chunk);
    if (err == GFS_OK)
        err = store_delta_block(&store->delta, task->handle, task->block, &extents, &count);
    if (err != GFS_OK)
        return err;
    if (!chunk->exists || count == 0 ||
        !store_extents_equal(extents, count, task->extents, task->extent_count)) {
        item->err = GFS_ERR_BUSY;
        return GFS_OK;
    }
    return task->only_from_seq != 0 ? stage_runs(store, task, chunk)
                                    : stage_moved(store, task, chunk);
}

static enum gfs_err stage_map(struct store *store, const struct store_delta_chunk *chunk,
                              uint32_t block, struct store_holder *holder, uint64_t seq)
{
    struct store_map map = {0};
    for (size_t i = 0; i < holder->after_count; i++)
        holder->after[i].seq = holder->after[i].seq != 0 ? holder->after[i].seq : seq;
    enum gfs_err err = store_map_add(&map, block, holder->after, holder->after_count);
    if (err != GFS_OK) {
        store_map_release(&map);
        return err;
    }
    struct store_record record = record_of(chunk, STORE_RECORD_MAP);
    record.flags |= STORE_RECORD_MOVED | STORE_RECORD_MAPPED;
    record.offset_bytes = block << GFS_BLOCK_SHIFT;
    record.length_bytes = (uint32_t)map.len_bytes;
    record.data_crc = crc32c(0, map.bytes, map.len_bytes);
    holder->map_bytes = map.bytes;
    record.map = map.bytes;
    return stage_record(store, &record, map.bytes);
}

/* True if the data record alone gives the holder the right block, so it needs no map. */
static bool is_all_of(const struct store_holder *holder, const struct store_task *task)
{
    return holder->after_count == 1 && holder->after[0].start_bytes == task->start_bytes &&
           holder->after[0].length_bytes == task->length_bytes;
}

/* Holders that have changed since are left to the next pass. The data is in the first one's record;
 * where that covers more than the first one has of it, its map says so. */
static enum gfs_err stage_share(struct store *store, struct store_item *item)
{
    struct store_task *task = item->task;
    uint64_t seq = 0;
    for (size_t i = 0; i < task->holder_count; i++) {
        struct store_holder *holder = &task->holders[i];
        struct store_delta_chunk *chunk;
        const struct store_extent *extents;
        size_t count;
        enum gfs_err err = store_delta_chunk(&store->delta, holder->handle, &chunk);
        if (err == GFS_OK)
            err = store_delta_block(&store->delta, holder->handle, task->block, &extents, &count);
        if (err != GFS_OK)
            return err;
        if (!chunk->exists ||
            !store_extents_equal(extents, count, holder->before, holder->before_count))
            continue;
        bool first = seq == 0;
        if (first) {
            err = stage_moved(store, task, chunk);
            seq = store->records[store->record_count - 1].seq;
        }
        if (err == GFS_OK && !(first && is_all_of(holder, task)))
            err = stage_map(store, chunk, task->block, holder, seq);
        if (err != GFS_OK)
            return err;
    }
    if (seq == 0)
        item->err = GFS_ERR_BUSY;
    return GFS_OK;
}

static enum gfs_err stage_carry(struct store *store, struct store_item *item)
{
    struct store_record record = item->task->record;
    if (!(record.flags & STORE_RECORD_CARRIED)) {
        record.as_of = record.seq;
        /* It is applied only in a full replay, where the source is in its state of that time. */
        record.flags &= ~(uint32_t)STORE_RECORD_MAPPED;
        if (record.kind == STORE_RECORD_COPY)
            record.length_bytes = record.data_crc = 0;
        record.map = NULL;
        record.flags |= STORE_RECORD_CARRIED;
    }
    return stage_record(store, &record, NULL);
}

static enum gfs_err stage_state(struct store *store, struct store_item *item)
{
    struct store_delta_chunk *chunk;
    enum gfs_err err = store_delta_chunk(&store->delta, item->task->handle, &chunk);
    if (err != GFS_OK || !chunk->exists)
        return err;
    struct store_record record = record_of(chunk, STORE_RECORD_STATE);
    if (item->task->corrupt)
        record.flags |= STORE_RECORD_CORRUPT;
    return stage_record(store, &record, NULL);
}

/* A copy's serials restart with its version. With the source's higher serial, a replica that missed
 * all writes to the copy would look the most advanced. */
static uint64_t copy_serial(const struct store_mutation *mutation)
{
    return (uint64_t)mutation->version << 32;
}

/* The copy is the first of its batch: the source is as the index and this delta have it. */
static enum gfs_err stage_copy_parts(struct store *store, struct store_item *item,
                                     const struct store_delta_chunk *source,
                                     const struct store_delta_chunk *chunk)
{
    struct store_map map = {0};
    enum gfs_err err = store_delta_map(&store->delta, source->handle, &map);
    if (err == GFS_ERR_BUSY) {
        item->err = err;
        err = GFS_OK;
        goto out;
    }
    for (size_t i = 0; err == GFS_OK && i < store_map_parts(&map); i++) {
        struct store_record record = record_of(source, STORE_RECORD_COPY);
        record.flags |= STORE_RECORD_MAPPED;
        if (item->mutation->op == STORE_OP_RECEIVE)
            record.flags |= STORE_RECORD_INCOMING;
        record.handle = item->mutation->handle;
        record.prev_seq = i > 0 ? chunk->entry.state_seq : 0;
        record.source = item->mutation->source;
        record.version = item->mutation->version;
        record.serial = copy_serial(item->mutation);
        record.map = store_map_part(&map, i, &record.length_bytes);
        record.data_crc = crc32c(0, record.map, record.length_bytes);
        err = stage_record(store, &record, record.map);
        /* In service the blocks are copied from the source, once. */
        store->records[store->record_count - 1].map = NULL;
    }
out:
    store_map_release(&map);
    return err;
}

static enum gfs_err stage_copy(struct store *store, struct store_item *item)
{
    struct store_mutation *mutation = item->mutation;
    struct store_delta_chunk *source;
    struct store_delta_chunk *chunk;
    enum gfs_err err = store_delta_chunk(&store->delta, mutation->source, &source);
    if (err == GFS_OK)
        err = store_delta_chunk(&store->delta, mutation->handle, &chunk);
    if (err != GFS_OK)
        return err;
    bool again = chunk->exists && source->exists && chunk->entry.family == source->entry.family &&
                 chunk->entry.version == mutation->version &&
                 chunk->entry.serial == copy_serial(mutation);
    if (!source->exists)
        item->err = GFS_ERR_NO_CHUNK;
    else if (source->entry.flags & STORE_ENTRY_CORRUPT)
        item->err = GFS_ERR_CORRUPT;
    else if ((source->entry.flags & STORE_ENTRY_INCOMING) ||
             source->entry.version != mutation->from_version)
        item->err = GFS_ERR_STALE_VERSION;
    else if (chunk->exists && !again)
        item->err = GFS_ERR_EXISTS;
    if (item->err != GFS_OK)
        return GFS_OK;
    if (!again) {
        store->copied = true;
        err = stage_copy_parts(store, item, source, chunk);
    }
    if (err == GFS_OK && item->err == GFS_OK) {
        store_chunk_from_entry(&chunk->entry, &mutation->result);
        mutation->result.serial = source->entry.serial;
    }
    return err;
}

/* Creates a missing chunk from the blocks of a local relative. */
static enum gfs_err stage_receive_of(struct store *store, struct store_item *item,
                                     const struct store_delta_chunk *chunk)
{
    struct store_delta_chunk *source;
    enum gfs_err err = store_delta_chunk(&store->delta, item->mutation->source, &source);
    if (err != GFS_OK)
        return err;
    if (!source->exists)
        item->err = GFS_ERR_NO_CHUNK;
    else if (source->entry.flags & STORE_ENTRY_CORRUPT)
        item->err = GFS_ERR_CORRUPT;
    if (item->err != GFS_OK)
        return GFS_OK;
    store->copied = true;
    return stage_copy_parts(store, item, source, chunk);
}

static enum gfs_err stage_receive(struct store *store, struct store_item *item,
                                  const struct store_delta_chunk *chunk)
{
    struct store_mutation *mutation = item->mutation;
    uint32_t flags = chunk->entry.flags;
    if (!chunk->exists && mutation->source != 0) {
        return stage_receive_of(store, item, chunk);
    }
    if (!chunk->exists || !(flags & STORE_ENTRY_INCOMING)) {
        struct store_record record = record_of(chunk, STORE_RECORD_STATE);
        record.flags |= STORE_RECORD_INCOMING;
        if (!chunk->exists) {
            record.version = mutation->version;
            record.family = mutation->family != 0 ? mutation->family : record.family;
        } else if (!(flags & STORE_ENTRY_CORRUPT) && chunk->entry.version >= mutation->version) {
            item->err = GFS_ERR_EXISTS;
        }
        if (item->err == GFS_OK)
            return stage_record(store, &record, NULL);
    }
    return GFS_OK;
}

/* Stages a mutation of one chunk. Its result is the chunk's state afterwards. */
static enum gfs_err stage_on_chunk(struct store *store, struct store_item *item,
                                   enum gfs_err (*stage)(struct store *, struct store_item *,
                                                         const struct store_delta_chunk *))
{
    struct store_delta_chunk *chunk;
    enum gfs_err err = store_delta_chunk(&store->delta, item->mutation->handle, &chunk);
    if (err == GFS_OK) {
        err = stage(store, item, chunk);
    }
    if (err == GFS_OK && item->err == GFS_OK) {
        store_chunk_from_entry(&chunk->entry, &item->mutation->result);
    }
    return err;
}

enum gfs_err store_stage_item(struct store *store, struct store_item *item)
{
    item->err = GFS_OK;
    if (item->mutation != NULL) {
        switch (item->mutation->op) {
        case STORE_OP_WRITE:
            return stage_on_chunk(store, item, stage_write);
        case STORE_OP_SET_VERSION:
            return stage_on_chunk(store, item, stage_set_version);
        case STORE_OP_DELETE:
            return stage_delete(store, item);
        case STORE_OP_SEAL:
            return stage_on_chunk(store, item, stage_seal);
        case STORE_OP_REPAIR:
            return stage_on_chunk(store, item, stage_repair);
        case STORE_OP_ADOPT:
            return stage_on_chunk(store, item, stage_adopt);
        case STORE_OP_COPY:
            return stage_copy(store, item);
        case STORE_OP_RECEIVE:
            return stage_on_chunk(store, item, stage_receive);
        }
        item->err = GFS_ERR_INVAL;
        return GFS_OK;
    }
    switch (item->task->kind) {
    case STORE_TASK_REWRITE:
        return stage_rewrite(store, item);
    case STORE_TASK_SHARE:
        return stage_share(store, item);
    case STORE_TASK_CARRY:
        return stage_carry(store, item);
    case STORE_TASK_STATE:
        return stage_state(store, item);
    case STORE_TASK_NOTHING:
        return GFS_OK;
    }
    item->err = GFS_ERR_INVAL;
    return GFS_OK;
}
