#include "append.h"

#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "append_lease.h"
#include "chunk.pb-c.h"
#include "client/lib/retry/retry.h"
#include "client/lib/session/session.h"
#include "common/base/base.h"
#include "record.h"

#define APPEND_CRCS_MAX (GFS_RECORD_MAX_BYTES / GFS_BLOCK_SIZE_BYTES)
#define APPEND_PRIMARY  0u /* of a lease's replicas */
/* Limit on bytes pushed ahead of the next record to append: more would delay its APPEND. */
#define APPEND_AHEAD_BYTES (2u << 20)
#define APPEND_ASKS_MAX    400u /* requests for room; then push anyway */
#define APPEND_ASK_MS      20u

void append_init(struct append *append, const struct append_file *file)
{
    append->fs = file->fs;
    append->path = file->path;
    append->inode = file->inode;
    append->context = file->context;
    append->chunk_size_bytes = file->chunk_size_bytes;
    pthread_mutex_init(&append->lock, NULL);
    append->producer = fs_producer(file->fs);
}

void append_release(struct append *append)
{
    pthread_mutex_destroy(&append->lock);
}

/* ---- one record on its way ------------------------------------------------------------------ */

struct round;

struct item {
    struct round *round;
    struct buf *frame;
    uint64_t sequence;
    uint32_t crcs[APPEND_CRCS_MAX];
    uint8_t data_id[FS_ID_BYTES];
    uint32_t index; /* bound to it, or APPEND_NOWHERE */
    bool done;
    uint64_t offset;
    bool in_round;
    bool is_sent;      /* its APPEND was sent in this round */
    uint32_t refusals; /* rounds in which it got BUSY */

    /* under the round's lock */
    enum gfs_err err; /* of the step under way; the first failure */
    enum gfs_err asked_err;
    uint32_t chunk_offset;
    bool is_uncertain;   /* an APPEND has failed, but may have stored it */
    uint32_t codings;    /* of that APPEND's lease */
    uint32_t pushed_to;  /* of the lease's replicas */
    uint32_t parts_left; /* of its push, not answered yet */
    uint64_t push_began_ms;
};

/* Calls under way. */
struct round {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    sem_t answered; /* posted when nothing is pending any more, if is_awaited */
    bool is_awaited;
    struct append *append;
    uint64_t deadline_ms; /* of the call that they are for */
    uint32_t pending;
    size_t pushing_bytes; /* of records whose push is not answered yet */
    bool is_over;         /* start nothing more: the lease is no longer usable */
    uint32_t blamed;
    uint32_t hint_ms;
    enum gfs_err err; /* why it has to be tried again; GFS_OK: all is done */
    char detail[RPC_DETAIL_MAX_BYTES];
};

/* Ends an answer. The caller is woken after the unlock, or it would block on the lock at once. */
static void round_unlock(struct round *round)
{
    bool wakes = round->is_awaited && round->pending == 0;
    round->is_awaited &= !wakes;
    pthread_mutex_unlock(&round->lock);
    if (wakes) {
        sem_post(&round->answered);
    }
}

/* asked: an index into the lease's replicas. */
static void round_answer(struct round *round, struct item *item, uint32_t asked,
                         const struct rpc_answer *answer)
{
    if (answer->err != GFS_OK && item->err == GFS_OK) {
        item->err = answer->err;
        round->is_over |= answer->err != GFS_ERR_BUSY;
        if (answer->err != GFS_ERR_CHUNK_FULL) {
            round->blamed |= writer_blame(&round->append->lease, asked, answer);
            round->err = answer->err;
            round->hint_ms = answer->retry_after_ms;
            snprintf(round->detail, sizeof(round->detail), "%s", answer->detail);
        }
    }
    round->pending--;
    pthread_cond_signal(&round->changed);
}

static void push_done(void *arg, const struct rpc_answer *answer)
{
    struct item *item = arg;
    struct round *round = item->round;
    push_chain_note(round->append->fs, answer->err);
    pthread_mutex_lock(&round->lock);
    if (--item->parts_left == 0) {
        round->pushing_bytes -= item->frame->len_bytes;
        if (answer->err == GFS_OK && item->err == GFS_OK)
            push_pace_note(&round->append->pace, (uint32_t)item->frame->len_bytes,
                           loop_now_ms() - item->push_began_ms);
    }
    round_answer(round, item, item->pushed_to, answer);
    round_unlock(round);
}

/* Notes the chunk's reported length, unless a larger one is known. The round's lock is held. */
static void note_length(struct append *append, uint32_t length_bytes)
{
    if (length_bytes <= append->length_bytes)
        return;
    append->growth_bytes = length_bytes - append->length_bytes;
    append->length_bytes = length_bytes;
}

static void append_done(void *arg, const struct rpc_answer *answer)
{
    struct item *item = arg;
    struct round *round = item->round;
    pthread_mutex_lock(&round->lock);
    if (answer->err == GFS_OK)
        item->chunk_offset = ((const Gfs__AppendReply *)answer->msg)->offset;
    if (answer->err == GFS_OK)
        note_length(round->append, ((const Gfs__AppendReply *)answer->msg)->length);
    else if (strcmp(answer->detail, GFS_APPEND_NOT_STARTED) != 0)
        item->is_uncertain = answer->err != GFS_ERR_CHUNK_FULL;
    item->codings = round->append->lease.codings;
    round_answer(round, item, APPEND_PRIMARY, answer);
    round_unlock(round);
}

static void round_begin_call(struct round *round)
{
    pthread_mutex_lock(&round->lock);
    round->pending++;
    pthread_mutex_unlock(&round->lock);
}

static void round_wait(struct round *round)
{
    pthread_mutex_lock(&round->lock);
    bool waits = round->pending > 0;
    round->is_awaited = waits;
    pthread_mutex_unlock(&round->lock);
    while (waits && sem_wait(&round->answered) != 0) {
        /* a signal */
    }
}

static bool goes_inline(const struct item *item)
{
    return item->frame->len_bytes <= GFS_WRITE_INLINE_MAX_BYTES;
}

/* Counts the replies that this push will get. Returns the part size. */
static uint32_t push_expect(struct item *item, uint32_t pushed_to, bool is_congested)
{
    struct round *round = item->round;
    uint32_t length_bytes = (uint32_t)item->frame->len_bytes;
    pthread_mutex_lock(&round->lock);
    uint32_t part_bytes =
        is_congested ? GFS_BLOCK_SIZE_BYTES : push_pace_part_bytes(&round->append->pace);
    item->parts_left = (length_bytes + part_bytes - 1) / part_bytes;
    item->pushed_to = pushed_to;
    item->push_began_ms = loop_now_ms();
    round->pending += item->parts_left;
    round->pushing_bytes += length_bytes;
    pthread_mutex_unlock(&round->lock);
    return part_bytes;
}

/* Waits for the answer to the first part. If that is a refusal, the push ends here. */
static bool push_is_accepted(struct item *item, uint32_t unsent_parts)
{
    struct round *round = item->round;
    pthread_mutex_lock(&round->lock);
    while (item->parts_left > unsent_parts) {
        pthread_cond_wait(&round->changed, &round->lock);
    }
    bool is_accepted = item->err == GFS_OK;
    if (!is_accepted) {
        item->parts_left = 0;
        round->pending -= unsent_parts;
        round->pushing_bytes -= item->frame->len_bytes;
    }
    pthread_mutex_unlock(&round->lock);
    return is_accepted;
}

static void send_push(struct gfs *fs, struct item *item)
{
    const struct write_lease *lease = &item->round->append->lease;
    struct push_chain chain;
    push_chain_choose(fs, lease, APPEND_PRIMARY, &chain);
    bool is_congested = push_chain_is_congested(fs);
    uint32_t part_bytes = push_expect(item, chain.first, is_congested);
    Gfs__PushRequest msg = GFS__PUSH_REQUEST__INIT;
    uint32_t length_bytes = (uint32_t)item->frame->len_bytes;
    msg.data_id = (ProtobufCBinaryData){.len = FS_ID_BYTES, .data = item->data_id};
    msg.total_length = length_bytes;
    msg.first_block_bytes = MIN(length_bytes, GFS_BLOCK_SIZE_BYTES);
    msg.urgent = item->refusals >= PUSH_CHAIN_URGENT_REFUSALS;
    push_chain_tell(&chain, &msg);
    const struct rpc_call_args args = {.type = GFS_MSG_PUSH,
                                       .host = lease->replicas[chain.first].host,
                                       .msg = &msg.base,
                                       .timeout_ms = fs->opts.server_timeout_ms,
                                       .done = push_done,
                                       .arg = item};
    while (msg.offset < length_bytes) {
        uint32_t left = length_bytes - msg.offset;
        if (is_congested && msg.offset == part_bytes &&
            !push_is_accepted(item, (left + part_bytes - 1) / part_bytes)) {
            return;
        }
        uint32_t part = left < part_bytes ? left : part_bytes;
        msg.crcs = item->crcs + msg.offset / GFS_BLOCK_SIZE_BYTES;
        msg.n_crcs = block_crc_count(0, part);
        push_chain_send(fs, lease->replicas[chain.first].addr, args, item->frame, msg.offset, part);
        msg.offset += part;
    }
}

/* Sends APPEND. With `room` it only asks for room; the data has not been pushed. */
static void send_order(struct gfs *fs, struct item *item, bool room, rpc_done_fn *done)
{
    const struct append *append = item->round->append;
    const struct write_lease *lease = &append->lease;
    char *secondaries[GFS_GOAL_MAX];
    Gfs__AppendRequest msg = GFS__APPEND_REQUEST__INIT;
    struct rpc_call_args args = {.type = GFS_MSG_APPEND,
                                 .host = lease->replicas[0].host,
                                 .msg = &msg.base,
                                 .timeout_ms = fs->opts.server_timeout_ms,
                                 .done = done,
                                 .arg = item};
    msg.room = room;
    msg.handle = lease->handle;
    msg.version = lease->version;
    msg.length = (uint32_t)item->frame->len_bytes;
    msg.data_id = (ProtobufCBinaryData){.len = FS_ID_BYTES, .data = item->data_id};
    msg.producer = append->producer;
    msg.sequence = item->sequence;
    msg.token = attr_give_token(&lease->token);
    for (uint32_t i = 1; i < lease->replica_count; i++)
        secondaries[msg.n_secondaries++] = (char *)lease->replicas[i].addr;
    msg.secondaries = secondaries;
    round_begin_call(item->round);
    if (goes_inline(item)) {
        msg.first_block_bytes = MIN(msg.length, GFS_BLOCK_SIZE_BYTES);
        msg.crcs = item->crcs;
        msg.n_crcs = block_crc_count(0, msg.length);
        push_chain_send(fs, lease->replicas[0].addr, args, item->frame, 0, msg.length);
    } else {
        rpc_client_call(fs->rpc, lease->replicas[0].addr, &args);
    }
}

static void send_append(struct gfs *fs, struct item *item)
{
    send_order(fs, item, false, append_done);
}

/* NO_DATA says that there is room, BUSY that others have asked for it before. */
static void ask_done(void *arg, const struct rpc_answer *answer)
{
    struct item *item = arg;
    struct round *round = item->round;
    pthread_mutex_lock(&round->lock);
    item->asked_err = answer->err;
    if (answer->err == GFS_ERR_NO_DATA || answer->err == GFS_ERR_BUSY) {
        round->pending--;
    } else {
        round_answer(round, item, APPEND_PRIMARY, answer);
    }
    round_unlock(round);
}

/* Whether the chunk may be full by this item's turn. False for an item that may already be in
 * it. */
static bool needs_room(const struct append *append, const struct item *item)
{
    uint64_t end = append->length_bytes + 2ull * append->growth_bytes + item->frame->len_bytes;
    return append->growth_bytes > item->frame->len_bytes && item->index == APPEND_NOWHERE &&
           !goes_inline(item) && end > append->chunk_size_bytes;
}

/* Waits for room. Any other answer fails the item and the round. */
static void ask_room(struct gfs *fs, struct item *item)
{
    fs_make_data_id(fs, item->data_id);
    for (uint32_t asks = 0; asks < APPEND_ASKS_MAX; asks++) {
        send_order(fs, item, true, ask_done);
        round_wait(item->round);
        if (item->asked_err != GFS_ERR_BUSY || loop_now_ms() >= item->round->deadline_ms)
            return;
        call_sleep_ms(APPEND_ASK_MS);
    }
}

/* ---- rounds --------------------------------------------------------------------------------- */

static void begin_item(struct gfs *fs, struct item *item)
{
    fs_make_data_id(fs, item->data_id);
    if (!goes_inline(item))
        send_push(fs, item);
}

/* The next item to append is always pushed; later ones only within APPEND_AHEAD_BYTES. */
static bool may_begin(struct round *round, const struct item *item, bool is_next)
{
    pthread_mutex_lock(&round->lock);
    bool may = !round->is_over &&
               (is_next || round->pushing_bytes + item->frame->len_bytes <= APPEND_AHEAD_BYTES);
    pthread_mutex_unlock(&round->lock);
    return may;
}

/* Waits until its bytes are on every replica; false: they are not, or nothing more is begun. */
static bool wait_pushed(struct round *round, const struct item *item)
{
    pthread_mutex_lock(&round->lock);
    while (item->parts_left > 0 && !round->is_over)
        pthread_cond_wait(&round->changed, &round->lock);
    bool pushed = !round->is_over && item->err == GFS_OK;
    pthread_mutex_unlock(&round->lock);
    return pushed;
}

/*
 * Sends the items that go to the lease's chunk, in order, and waits for the answers: the next ones
 * are pushed while one is appended. Items that were not reached leave the round.
 */
static void run_round(struct append *append, struct round *round, struct item *items, size_t count)
{
    size_t begun = 0;
    for (size_t i = 0; i < count; i++) {
        items[i].err = GFS_OK;
        items[i].is_sent = false;
    }
    for (size_t i = 0; i < count; i++) {
        if (!items[i].in_round)
            continue;
        if (begun <= i && needs_room(append, &items[i]))
            ask_room(append->fs, &items[i]);
        for (; begun < count && may_begin(round, &items[begun], begun <= i); begun++)
            if (items[begun].in_round)
                begin_item(append->fs, &items[begun]);
        if (!wait_pushed(round, &items[i]))
            continue;
        /* From here on it may be in this chunk. */
        items[i].index = append->index;
        items[i].is_sent = true;
        send_append(append->fs, &items[i]);
    }
    round_wait(round);
    for (size_t i = 0; i < count; i++)
        items[i].in_round = items[i].in_round && (items[i].is_sent || items[i].err != GFS_OK);
}

/* Picks the next round's items: those bound to the lowest chunk index, else all that remain. */
static uint32_t pick_items(struct item *items, size_t count, bool *ret_any)
{
    uint32_t index = APPEND_NOWHERE;
    *ret_any = false;
    for (size_t i = 0; i < count; i++)
        if (!items[i].done && items[i].index < index)
            index = items[i].index;
    for (size_t i = 0; i < count; i++) {
        items[i].in_round = !items[i].done && items[i].index == index;
        *ret_any |= items[i].in_round;
    }
    return index;
}

static uint64_t left_bytes(const struct item *items, size_t count)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += items[i].done ? 0 : items[i].frame->len_bytes;
    return bytes;
}

static enum gfs_err take_answers(struct append *append, struct item *items, size_t count)
{
    enum gfs_err fatal = GFS_OK;
    for (size_t i = 0; i < count; i++) {
        struct item *item = &items[i];
        if (!item->in_round)
            continue;
        if (item->err == GFS_OK) {
            item->done = true;
            if (append->room_bytes != UINT64_MAX)
                append->room_bytes -= append->room_bytes < item->frame->len_bytes
                                          ? append->room_bytes
                                          : item->frame->len_bytes;
            item->offset = (uint64_t)item->index * append->chunk_size_bytes + item->chunk_offset;
        } else if (item->err == GFS_ERR_CHUNK_FULL) {
            item->index = APPEND_NOWHERE;
            append->leased = false;
        } else if (item->err == GFS_ERR_BUSY) {
            item->refusals++;
        } else if (gfs_err_class(item->err) == GFS_ERR_CLASS_FINAL) {
            fatal = item->err;
        }
    }
    return fatal;
}

/* Whether the round got a record in, or learned that it belongs in the next chunk. */
static bool has_progress(const struct item *items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (items[i].in_round && (items[i].err == GFS_OK || items[i].err == GFS_ERR_CHUNK_FULL)) {
            return true;
        }
    }
    return false;
}

static enum gfs_err append_failed(const struct append *append, enum gfs_err err,
                                  const struct round *round)
{
    return failure_set(err, "append %s: chunk %u at %s: %s%s%s", append->path, append->index,
                       append->lease.replicas[0].addr, gfs_err_text(err),
                       round->detail[0] != '\0' ? ": " : "", round->detail);
}

static enum gfs_err check_round(const struct append *append, const struct item *items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (items[i].in_round && items[i].is_uncertain && items[i].codings != append->lease.codings)
            return append_lease_too_late(append);
    }
    return context_await(append->context, "append", append->path);
}

/* Appends all of them, or fails; some may be done then. Append lock held. */
static enum gfs_err append_items(struct append *append, struct item *items, size_t count)
{
    struct round round = {.lock = PTHREAD_MUTEX_INITIALIZER,
                          .changed = PTHREAD_COND_INITIALIZER,
                          .append = append};
    struct retry retry;
    enum gfs_err err = GFS_OK;
    bool any;
    sem_init(&round.answered, 0, 0);
    retry_init(&retry, loop_now_ms(), append->fs->opts.timeout_ms);
    for (size_t i = 0; i < count; i++)
        items[i].round = &round;
    for (;;) {
        uint32_t wait_ms, index = pick_items(items, count, &any);
        if (!any)
            break;
        uint64_t bytes = left_bytes(items, count);
        if (!append->leased || bytes > append->room_bytes ||
            (index != APPEND_NOWHERE && index != append->index) ||
            loop_now_ms() >= append->lease.expires_ms)
            err = append_lease_get(append, index, bytes, retry_left_ms(&retry, loop_now_ms()));
        err = err == GFS_OK ? check_round(append, items, count) : err;
        if (err != GFS_OK)
            break;
        round.err = GFS_OK;
        round.is_over = false;
        round.blamed = 0;
        round.hint_ms = 0;
        round.deadline_ms = retry.deadline_ms;
        run_round(append, &round, items, count);
        err = take_answers(append, items, count);
        if (err != GFS_OK) {
            append_failed(append, err, &round);
            break;
        }
        if (has_progress(items, count)) {
            retry_init(&retry, loop_now_ms(), append->fs->opts.timeout_ms);
        }
        if (round.err == GFS_OK) {
            append->silences = 0;
            continue;
        }
        append_lease_failed(append, round.err, round.blamed);
        /* Backoff favours newcomers. An appender that is about to starve tries more often. */
        if (round.err == GFS_ERR_BUSY && retry.tries >= RETRY_FREQUENT_TRIES &&
            retry_left_ms(&retry, loop_now_ms()) < append->fs->opts.timeout_ms / 2) {
            retry.tries = RETRY_FREQUENT_TRIES - 1;
        }
        /* NO_LEASE and the like heal at the master: any class but a final one is tried again. */
        if (!fs_retry(append->fs, &retry, GFS_ERR_BUSY, round.hint_ms, &wait_ms)) {
            err = append_failed(append, round.err, &round);
            break;
        }
        if (retry.tries > 1)
            call_sleep_ms(wait_ms);
    }
    sem_destroy(&round.answered);
    pthread_cond_destroy(&round.changed);
    pthread_mutex_destroy(&round.lock);
    return err;
}

static enum gfs_err item_make(struct append *append, const struct gfs_record *record,
                              struct item *item)
{
    struct record_header header = {
        .length_bytes = (uint32_t)record->len_bytes,
        .crc = crc32c(0, record->data, record->len_bytes),
        .producer = append->producer,
        .sequence = item->sequence,
    };
    size_t total = GFS_RECORD_HEADER_BYTES + record->len_bytes;
    item->index = APPEND_NOWHERE;
    item->frame = buf_new(total);
    if (item->frame == NULL)
        return failure_set(GFS_ERR_NO_MEMORY, "append %s: out of memory", append->path);
    record_encode(&header, item->frame->data);
    if (record->len_bytes > 0)
        memcpy(item->frame->data + GFS_RECORD_HEADER_BYTES, record->data, record->len_bytes);
    item->frame->len_bytes = total;
    block_crc_make(item->frame->data, 0, (uint32_t)total, item->crcs);
    return GFS_OK;
}

/* At most GFS_APPEND_WINDOW. */
static enum gfs_err append_some(struct append *append, const struct gfs_record *records,
                                size_t count, uint64_t *ret_offsets)
{
    struct item *items = calloc(count, sizeof(*items));
    enum gfs_err err = GFS_OK;
    if (items == NULL)
        return failure_set(GFS_ERR_NO_MEMORY, "append %s: out of memory", append->path);
    for (size_t i = 0; i < count && err == GFS_OK; i++) {
        items[i].sequence = ++append->sequence;
        err = item_make(append, &records[i], &items[i]);
    }
    if (err == GFS_OK)
        err = append_items(append, items, count);
    for (size_t i = 0; i < count; i++) {
        if (err == GFS_OK && ret_offsets != NULL)
            ret_offsets[i] = items[i].offset;
        buf_unref(items[i].frame);
    }
    free(items);
    return err;
}

enum gfs_err append_records(struct append *append, const struct gfs_record *records, size_t count,
                            uint64_t *ret_offsets, size_t *ret_done)
{
    enum gfs_err err = GFS_OK;
    size_t done = 0;
    pthread_mutex_lock(&append->lock);
    while (err == GFS_OK && done < count) {
        size_t some = count - done < GFS_APPEND_WINDOW ? count - done : GFS_APPEND_WINDOW;
        err = append_some(append, records + done, some, ret_offsets ? ret_offsets + done : NULL);
        if (err == GFS_OK)
            done += some;
    }
    pthread_mutex_unlock(&append->lock);
    *ret_done = done;
    return err;
}
