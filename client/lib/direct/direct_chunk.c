#include "direct_chunk.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "direct.pb-c.h"

struct direct_signal *direct_signal_new(void)
{
    struct direct_signal *signal = calloc(1, sizeof(*signal));
    if (signal != NULL) {
        pthread_mutex_init(&signal->lock, NULL);
        clock_cond_init(&signal->changed);
        signal->refs = 1;
    }
    return signal;
}

void direct_signal_unref(struct direct_signal *take_signal)
{
    if (__atomic_sub_fetch(&take_signal->refs, 1, __ATOMIC_ACQ_REL) == 0) {
        pthread_cond_destroy(&take_signal->changed);
        pthread_mutex_destroy(&take_signal->lock);
        free(take_signal);
    }
}

struct direct_chunk *direct_chunk_new(const struct direct_args *file, struct direct_signal *signal,
                                      uint32_t index)
{
    struct direct_chunk *chunk = calloc(1, sizeof(*chunk));
    uint8_t *crc_table = malloc(code_crc_table_bytes(file->chunk_size_bytes));
    if (chunk == NULL || crc_table == NULL) {
        free(chunk);
        free(crc_table);
        return NULL;
    }
    chunk->file = file;
    chunk->index = index;
    chunk->crc_table = crc_table;
    chunk->fs = file->fs;
    chunk->signal = signal;
    chunk->refs = 1;
    __atomic_add_fetch(&signal->refs, 1, __ATOMIC_RELAXED);
    return chunk;
}

/* REQUIRES: the lock is held. */
static void unlock_unref(struct direct_chunk *take_chunk)
{
    bool is_last = --take_chunk->refs == 0;
    pthread_mutex_unlock(&take_chunk->signal->lock);
    if (is_last) {
        direct_signal_unref(take_chunk->signal);
        free(take_chunk);
    }
}

/* ---- buffers ------------------------------------------------------------------------------- */

static struct buf *counted_new(struct gfs *fs, size_t cap_bytes)
{
    struct buf *buf = buf_new(cap_bytes);
    if (buf != NULL) {
        __atomic_add_fetch(&fs->window_bytes, buf->cap_bytes, __ATOMIC_RELAXED);
    }
    return buf;
}

static void counted_unref(struct gfs *fs, struct buf *take_buf)
{
    if (take_buf != NULL) {
        __atomic_sub_fetch(&fs->window_bytes, take_buf->cap_bytes, __ATOMIC_RELAXED);
        buf_unref(take_buf);
    }
}

struct direct_slice *direct_chunk_slice(struct direct_chunk *chunk, uint32_t slice)
{
    assert(slice >= chunk->freed_count && slice < chunk->slice_count);
    return &chunk->slices[slice % DIRECT_HELD_SLICES];
}

static void free_oldest(struct direct_chunk *chunk)
{
    struct direct_slice *slice = direct_chunk_slice(chunk, chunk->freed_count);
    counted_unref(chunk->fs, slice->data);
    counted_unref(chunk->fs, slice->parity);
    chunk->freed_count++;
}

void direct_chunk_free(struct direct_chunk *chunk)
{
    while (chunk->freed_count < chunk->slice_count) {
        free_oldest(chunk);
    }
    free(chunk->crc_table);
    pthread_mutex_lock(&chunk->signal->lock);
    unlock_unref(chunk);
}

enum gfs_err direct_chunk_grow(struct direct_chunk *chunk)
{
    assert(chunk->slice_count - chunk->freed_count < DIRECT_HELD_SLICES);
    struct buf *data =
        counted_new(chunk->fs, MIN(DIRECT_SLICE_BYTES, chunk->file->chunk_size_bytes));
    if (data == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    uint32_t slice = chunk->slice_count++;
    *direct_chunk_slice(chunk, slice) = (struct direct_slice){.data = data};
    return GFS_OK;
}

bool direct_chunk_shrink(struct direct_chunk *chunk)
{
    pthread_mutex_lock(&chunk->signal->lock);
    bool is_released = chunk->first != 0 && !chunk->is_whole && part_stream_release(&chunk->stream);
    pthread_mutex_unlock(&chunk->signal->lock);
    if (is_released) {
        free_oldest(chunk);
    }
    return is_released;
}

uint32_t direct_chunk_stored(struct direct_chunk *chunk)
{
    uint32_t count = chunk->stored_count;
    pthread_mutex_lock(&chunk->signal->lock);
    while (chunk->first != 0 && part_stream_all_have(&chunk->stream, count + 1)) {
        count++;
    }
    pthread_mutex_unlock(&chunk->signal->lock);
    while (chunk->stored_count < count) {
        struct direct_slice *slice = direct_chunk_slice(chunk, chunk->stored_count++);
        counted_unref(chunk->fs, slice->parity);
        slice->parity = NULL;
    }
    return count;
}

/* ---- encoding ------------------------------------------------------------------------------ */

static uint32_t stripes_of(const struct direct_chunk *chunk, const struct direct_slice *slice)
{
    return (uint32_t)howmany(slice->data->len_bytes, code_stripe_bytes(chunk->code));
}

/* `stripe` counts within the slice. REQUIRES: the cell is not empty. */
static uint8_t *cell_at(const struct direct_chunk *chunk, const struct direct_slice *slice,
                        uint32_t part, uint32_t stripe)
{
    size_t data = chunk->code.data;
    return part < data ? slice->data->data + (stripe * data + part) * GFS_BLOCK_SIZE_BYTES
                       : slice->parity->data + ((part - data) * stripes_of(chunk, slice) + stripe) *
                                                   GFS_BLOCK_SIZE_BYTES;
}

static enum gfs_err encode_slice(struct direct_chunk *chunk, uint32_t number)
{
    const struct code code = chunk->code;
    struct direct_slice *slice = direct_chunk_slice(chunk, number);
    uint32_t length_bytes = (uint32_t)slice->data->len_bytes;
    uint32_t stripes = stripes_of(chunk, slice);
    slice->parity = counted_new(chunk->fs, (size_t)stripes * code.parity * GFS_BLOCK_SIZE_BYTES);
    if (slice->parity == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    struct stripe_coder coder;
    stripe_coder_init(&coder, code, length_bytes, code_data_parts(code),
                      ((1U << code.parity) - 1) << code.data);
    for (uint32_t stripe = 0; stripe < stripes; stripe++) {
        uint8_t *cells[CODE_PARTS_MAX] = {0};
        uint32_t bytes[CODE_PARTS_MAX] = {0};
        for (uint32_t part = 0; part < code_parts(code); part++) {
            bytes[part] = code_cell_bytes(code, length_bytes, part, stripe);
            cells[part] = bytes[part] > 0 ? cell_at(chunk, slice, part, stripe) : NULL;
        }
        for (uint32_t part = 0; part < code.data && bytes[part] > 0; part++) {
            code_crc_put(chunk->crc_table, number * DIRECT_SLICE_BLOCKS + stripe * code.data + part,
                         crc32c(0, cells[part], bytes[part]));
        }
        stripe_compute(&coder, stripe, (const uint8_t *const *)cells, cells);
        for (uint32_t part = code.data; part < code_parts(code); part++) {
            slice->parity_crcs[part - code.data][stripe] = crc32c(0, cells[part], bytes[part]);
        }
    }
    return GFS_OK;
}

enum gfs_err direct_chunk_encode(struct direct_chunk *chunk, bool at_once)
{
    uint32_t finished =
        chunk->is_closed ? chunk->slice_count : chunk->length_bytes / DIRECT_SLICE_BYTES;
    for (; chunk->encoded_count < finished; chunk->encoded_count++) {
        enum gfs_err err = encode_slice(chunk, chunk->encoded_count);
        if (err != GFS_OK) {
            return err;
        }
    }
    uint32_t due =
        chunk->is_closed || at_once ? finished : finished - finished % direct_chunk_burst(chunk);
    pthread_mutex_lock(&chunk->signal->lock);
    while (chunk->stream.added < due) {
        part_stream_add(&chunk->stream, chunk->is_closed && chunk->stream.added + 1 == due);
    }
    assert(chunk->stream.has_last == chunk->is_closed);
    pthread_mutex_unlock(&chunk->signal->lock);
    return GFS_OK;
}

/* ---- requests ------------------------------------------------------------------------------ */

struct part_call {
    struct direct_chunk *chunk;
    struct part_send send;
    char addr[ADDR_TEXT_MAX_BYTES];
};

/* REQUIRES: the lock is held. */
static void note_answer(struct direct_chunk *chunk, const struct part_send *send, enum gfs_err err,
                        uint32_t hint_ms)
{
    const struct part_answer answer = {err, hint_ms, fs_random(chunk->fs), loop_now_ms()};
    part_stream_answered(&chunk->stream, send, &answer);
    chunk->signal->answers++;
    pthread_cond_broadcast(&chunk->signal->changed);
}

static void part_written(void *arg, const struct rpc_answer *answer)
{
    struct part_call *call = arg;
    struct direct_chunk *chunk = call->chunk;
    pthread_mutex_lock(&chunk->signal->lock);
    if (answer->err != GFS_OK && chunk->stream.err == GFS_OK) {
        fs_count(&chunk->fs->retries);
        (void)snprintf(chunk->detail, sizeof(chunk->detail), "part %u on %s: %s", call->send.part,
                       call->addr, gfs_err_text(answer->err));
    }
    note_answer(chunk, &call->send, answer->err, answer->retry_after_ms);
    free(call);
    unlock_unref(chunk);
}

struct part_payload {
    size_t buf_count, cell_count;
    struct buf *bufs[CODE_DATA_MAX];
    struct rpc_piece cells[DIRECT_SLICE_BLOCKS];
    uint32_t crcs[DIRECT_SLICE_BLOCKS];
};

static void payload_free(void *arg)
{
    struct part_payload *payload = arg;
    for (size_t i = 0; i < payload->buf_count; i++) {
        buf_unref(payload->bufs[i]);
    }
    free(payload);
}

static void add_cells(struct direct_chunk *chunk, uint32_t part, uint32_t number,
                      struct part_payload *payload)
{
    const struct code code = chunk->code;
    const struct direct_slice *slice = direct_chunk_slice(chunk, number);
    payload->bufs[payload->buf_count++] = buf_ref(part < code.data ? slice->data : slice->parity);
    for (uint32_t stripe = 0; stripe < stripes_of(chunk, slice); stripe++) {
        uint32_t bytes = code_cell_bytes(code, (uint32_t)slice->data->len_bytes, part, stripe);
        uint32_t block = number * DIRECT_SLICE_BLOCKS + stripe * code.data + part;
        if (bytes == 0) {
            break;
        }
        assert(payload->cell_count < DIRECT_SLICE_BLOCKS);
        payload->cells[payload->cell_count] =
            (struct rpc_piece){cell_at(chunk, slice, part, stripe), bytes};
        payload->crcs[payload->cell_count++] = part < code.data
                                                   ? code_crc_get(chunk->crc_table, block)
                                                   : slice->parity_crcs[part - code.data][stripe];
    }
}

static void send_part(struct direct_chunk *chunk, struct part_call *take_call,
                      struct part_payload *take_cells)
{
    const struct part_send send = take_call->send;
    const struct direct_server *server = &chunk->servers[send.part];
    for (uint32_t slice = send.slice; slice < send.end; slice++) {
        add_cells(chunk, send.part, slice, take_cells);
    }
    Gfs__WritePartRequest msg = GFS__WRITE_PART_REQUEST__INIT;
    msg.handle = chunk->first + send.part;
    msg.offset = code_cell_offset(chunk->code, send.part,
                                  send.slice * (DIRECT_SLICE_BLOCKS / chunk->code.data));
    msg.crcs = take_cells->crcs;
    msg.n_crcs = take_cells->cell_count;
    msg.first = send.slice == 0;
    msg.last = chunk->is_closed && send.end == chunk->slice_count;
    if (msg.last && send.part >= chunk->code.data) {
        msg.crc_table =
            (ProtobufCBinaryData){code_crc_table_bytes(chunk->length_bytes), chunk->crc_table};
    }
    msg.more_follows = !msg.last && send.end % DIRECT_BATCH_SLICES != 0;
    msg.token = attr_give_token(&server->pass.token);
    const struct rpc_payload payload = {.pieces = take_cells->cells,
                                        .piece_count = msg.n_crcs,
                                        .release = payload_free,
                                        .arg = take_cells};
    const struct rpc_call_args args = {.type = GFS_MSG_WRITE_PART,
                                       .host = server->pass.host,
                                       .msg = &msg.base,
                                       .payload = &payload,
                                       .timeout_ms = chunk->fs->opts.server_timeout_ms,
                                       .done = part_written,
                                       .arg = take_call};
    (void)snprintf(take_call->addr, sizeof(take_call->addr), "%s", server->addr);
    rpc_client_call(chunk->fs->rpc, server->addr, &args);
}

struct part_stream direct_chunk_send(struct direct_chunk *chunk)
{
    struct part_send send;
    pthread_mutex_lock(&chunk->signal->lock);
    while (part_stream_next(&chunk->stream, loop_now_ms(), &send)) {
        struct part_call *call = malloc(sizeof(*call));
        struct part_payload *cells = calloc(1, sizeof(*cells));
        if (call == NULL || cells == NULL) {
            free(call);
            free(cells);
            note_answer(chunk, &send, GFS_ERR_NO_MEMORY, 0);
            continue;
        }
        *call = (struct part_call){.chunk = chunk, .send = send};
        chunk->refs++;
        pthread_mutex_unlock(&chunk->signal->lock);
        send_part(chunk, call, cells);
        pthread_mutex_lock(&chunk->signal->lock);
    }
    const struct part_stream stream = chunk->stream;
    chunk->stream.wants_tokens = false;
    pthread_mutex_unlock(&chunk->signal->lock);
    return stream;
}
