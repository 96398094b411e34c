#include "reader.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chunk.pb-c.h"
#include "client/lib/retry/retry.h"
#include "client/lib/session/session.h"
#include "common/loop/loop.h"

#define READER_UNSETTLED_TRIES 5u /* half a second or so */
#define READER_SMALL_BYTES     (128U << 10)
#define READER_UNSETTLED_MS    5000u /* after one vain wait, others skip it this long */

/* The slot's location, from the cache or the master. A chunk the master does not list is a hole. */
static enum gfs_err slot_locate(struct read_slot *slot)
{
    struct reader *reader = slot->reader;
    struct location *location = NULL;
    enum gfs_err err = reader_locate(reader, &slot->piece, &location);
    if (err != GFS_OK) {
        return err;
    }
    if (location == NULL) {
        location = location_new(0);
        if (location == NULL)
            return failure_set(GFS_ERR_NO_MEMORY, "read %s: out of memory", reader->path);
        location->index = slot->piece.chunk_index;
        pthread_mutex_lock(&reader->lock);
        location->file_size_bytes = reader->size_bytes;
        location->told_ms = loop_now_ms();
        location_cache_put(&reader->cache, location_ref(location));
        pthread_mutex_unlock(&reader->lock);
    }
    location_unref(slot->location);
    slot->location = location;
    slot->locate_count++;
    reader->data_parts = location->striping.has_overlay ? 0 : location->striping.code.data;
    slot->tries = (struct read_tries){0};
    slot->real_bytes = reader_real_bytes(reader, &slot->piece, location);
    if (slot->real_bytes < slot->piece.length_bytes &&
        slot->piece.file_offset + slot->piece.length_bytes > location->file_size_bytes) {
        __atomic_add_fetch(&reader->overruns, 1, __ATOMIC_RELAXED);
    }
    return GFS_OK;
}

/* ---- requests ------------------------------------------------------------------------------ */

/* The replica to ask next, -1: all were asked. good: only one that has not failed us lately. */
static int slot_pick(struct read_slot *slot, bool good)
{
    struct gfs *fs = slot->reader->fs;
    const struct location *location = slot->location;
    uint32_t random = fs_random(fs);
    if (location->replica_count == 0)
        return -1;
    if (loop_now_ms() < __atomic_load_n(&slot->reader->settled_ms, __ATOMIC_RELAXED)) {
        random = 0; /* the master lists the primary first */
    }
    pthread_mutex_lock(&fs->lock);
    struct read_knowledge knowledge = {&fs->suspects, &fs->speed, loop_now_ms()};
    int pick = read_plan_pick(&slot->tries, location, &knowledge, random);
    if (good && pick >= 0 &&
        suspect_has(&fs->suspects, location->replicas[pick].server, knowledge.now_ms))
        pick = -1;
    pthread_mutex_unlock(&fs->lock);
    return pick;
}

static struct read_try *slot_ask(struct read_slot *slot, int replica, uint8_t *dest)
{
    struct read_ask ask = {
        .location = slot->location,
        .replica = replica,
        .chunk_offset = slot->piece.chunk_offset,
        .bytes = slot->real_bytes,
        .unsettled = slot->unsettled,
        .dest = dest,
    };
    slot->tries.asked |= 1u << replica;
    return read_try_begin(slot->reader->fs, slot->group, &ask);
}

/* Sends to the next replica; false: none is left to ask, or memory is out. */
static bool slot_send(struct read_slot *slot)
{
    struct gfs *fs = slot->reader->fs;
    int pick = slot_pick(slot, false);
    if (pick < 0)
        return false;
    slot->first = slot_ask(slot, pick, slot->dest);
    if (slot->first == NULL) {
        slot->err = GFS_ERR_NO_MEMORY;
        return false;
    }
    slot->hedge_not_before_ms = 0;
    pthread_mutex_lock(&fs->lock);
    hedge_on_read(&fs->hedge, slot->real_bytes);
    pthread_mutex_unlock(&fs->lock);
    return true;
}

static enum read_source slot_source(const struct read_slot *slot)
{
    return read_plan_source(&slot->location->striping, slot->piece.chunk_offset, slot->real_bytes);
}

static void slot_ask_parts(struct read_slot *slot)
{
    slot->parts = part_read_begin(slot->reader->fs, slot->group, slot->location,
                                  slot->piece.chunk_offset, slot->real_bytes, slot->dest);
    if (slot->parts == NULL) {
        slot->err = GFS_ERR_NO_MEMORY;
        snprintf(slot->detail, sizeof(slot->detail), "%s", gfs_err_text(slot->err));
    }
}

/* Zeros what is not stored and asks for the rest. */
static void slot_begin(struct read_slot *slot)
{
    slot->start_err = slot_locate(slot);
    slot->err = GFS_OK;
    if (slot->start_err != GFS_OK)
        return;
    memset(slot->dest + slot->real_bytes, 0, slot->piece.length_bytes - slot->real_bytes);
    if (slot_source(slot) == READ_FROM_PARTS) {
        slot->version = slot->location->version;
        slot_ask_parts(slot);
    } else if (slot->real_bytes > 0 && !slot_send(slot)) {
        if (slot->err == GFS_OK)
            slot->err = GFS_ERR_NO_REPLICA;
        snprintf(slot->detail, sizeof(slot->detail), "%s",
                 slot->err == GFS_ERR_NO_REPLICA ? "the master lists no replica"
                                                 : gfs_err_text(slot->err));
    }
}

void read_slot_start(struct read_slot *slot, struct reader *reader, struct read_group *group,
                     const struct read_piece *piece, uint8_t *dest)
{
    *slot = (struct read_slot){.reader = reader, .group = group, .piece = *piece, .dest = dest};
    slot_begin(slot);
}

/* A try that has ended, or NULL. */
static struct read_try *slot_ended(struct read_slot *slot)
{
    if (slot->first != NULL && read_try_is_done(slot->first))
        return slot->first;
    if (slot->second != NULL && read_try_is_done(slot->second))
        return slot->second;
    return NULL;
}

/* When another replica should be asked as well; UINT64_MAX: never. *ret_pick: which. */
static uint64_t slot_hedge_ms(struct read_slot *slot, int *ret_pick)
{
    struct gfs *fs = slot->reader->fs;
    if (slot->first == NULL || slot->second != NULL)
        return UINT64_MAX;
    int pick = slot_pick(slot, true);
    if (pick < 0)
        return UINT64_MAX;
    const uint8_t *server = slot->location->replicas[pick].server;
    pthread_mutex_lock(&fs->lock);
    uint64_t most_us = speed_most_us(&fs->speed, server, slot->real_bytes, loop_now_ms());
    pthread_mutex_unlock(&fs->lock);
    uint64_t due_ms = slot->first->speed.began_ms +
                      hedge_late_ms(most_us, slot->real_bytes,
                                    __atomic_load_n(&fs->read_bytes_per_ms, __ATOMIC_RELAXED));
    *ret_pick = pick;
    return due_ms > slot->hedge_not_before_ms ? due_ms : slot->hedge_not_before_ms;
}

/* Asks another replica as well when it is time. Returns when to look again. */
static uint64_t slot_hedge(struct read_slot *slot)
{
    struct gfs *fs = slot->reader->fs;
    int pick = -1;
    uint64_t due_ms = slot_hedge_ms(slot, &pick);
    uint64_t now_ms = loop_now_ms();
    if (due_ms > now_ms)
        return due_ms;
    pthread_mutex_lock(&fs->lock);
    bool may = read_try_take_hedge(slot->first, slot->real_bytes, now_ms);
    pthread_mutex_unlock(&fs->lock);
    if (may && (slot->second = slot_ask(slot, pick, NULL)) != NULL)
        fs_count(&fs->hedges);
    slot->hedge_not_before_ms = now_ms + HEDGE_AGAIN_MS;
    return slot->second != NULL ? UINT64_MAX : slot->hedge_not_before_ms;
}

/* True: the slot has an answer. Otherwise *ret_look_ms says when to look again at the latest. */
static bool slot_advance(struct read_slot *slot, uint64_t *ret_look_ms)
{
    if (slot->parts != NULL) {
        return part_read_advance(slot->parts, ret_look_ms);
    }
    if ((slot->first == NULL && slot->second == NULL) || slot_ended(slot) != NULL) {
        return true;
    }
    *ret_look_ms = slot_hedge(slot);
    return false;
}

static bool has_changed(void *arg)
{
    const struct read_group *group = arg;
    return group->is_changed;
}

/* Waits, hedging late reads, until one of the begun slots has an answer; returns its index. */
static size_t slots_wait_any(struct read_group *group, struct read_slot *slots, size_t count)
{
    struct loop *loop = slots[0].reader->fs->loop;
    for (;;) {
        uint64_t look_ms = UINT64_MAX, bytes = 0;
        for (size_t i = 0; i < count; i++) {
            if (!slots[i].begun)
                continue;
            uint64_t due_ms = UINT64_MAX;
            if (slot_advance(&slots[i], &due_ms))
                return i;
            look_ms = due_ms < look_ms ? due_ms : look_ms;
            bytes += slots[i].real_bytes;
        }
        /* In a large read, this thread verifies one piece while the loop receives the next. */
        if (bytes <= READER_SMALL_BYTES) {
            loop_await(loop, has_changed, group, look_ms);
        } else {
            loop_hurry(loop);
        }
        /* is_changed covers tries that ended since the scan; later ones wake us. */
        pthread_mutex_lock(&group->lock);
        if (!group->is_changed)
            read_group_wait(group, look_ms);
        group->is_changed = false;
        pthread_mutex_unlock(&group->lock);
    }
}

static void slot_give_up(struct read_try **at)
{
    if (*at != NULL)
        read_try_give_up(*at);
    *at = NULL;
}

static void slot_await_parts(struct read_slot *slot)
{
    slots_wait_any(slot->group, slot, 1);
    slot->err = part_read_result(slot->parts, slot->detail);
    part_read_free(slot->parts);
    slot->parts = NULL;
    if (slot->err == GFS_OK && slot->ret_crcs != NULL) {
        block_crc_make(slot->dest, slot->piece.chunk_offset, slot->real_bytes, slot->ret_crcs);
    }
}

/* Waits for a good answer; all replicas asked have failed when there is none. */
static enum gfs_err slot_result(struct read_slot *slot)
{
    bool begun = slot->begun;
    slot->begun = true;
    while (slot->first != NULL || slot->second != NULL) {
        slots_wait_any(slot->group, slot, 1);
        struct read_try *try = slot_ended(slot);
        slot->err = read_try_verify(try, slot->detail);
        if (slot->err == GFS_OK) {
            slot->version = try->version;
            if (slot->ret_crcs != NULL) {
                memcpy(slot->ret_crcs, try->crcs, try->crc_count * sizeof(try->crcs[0]));
            }
            if (try == slot->second) {
                slot_give_up(&slot->first);
                memcpy(slot->dest, try->dest, slot->real_bytes);
            }
            slot_give_up(&slot->first);
            slot_give_up(&slot->second);
            break;
        }
        slot_give_up(try == slot->first ? &slot->first : &slot->second);
    }
    if (slot->err == GFS_OK && slot_source(slot) == READ_FROM_BOTH) {
        slot_ask_parts(slot);
    }
    if (slot->parts != NULL) {
        slot_await_parts(slot);
    }
    slot->begun = begun;
    return slot->err;
}

/*
 * The replica has a newer version than the master told us. After a copy-on-write the chunk may
 * belong to another file alone and hold that file's writes, so the data is valid only if our file
 * still has this chunk. With an unchanged version no such write can have happened. *ret_moved: the
 * file no longer has this chunk; read again.
 */
static enum gfs_err slot_confirm(struct read_slot *slot, bool *ret_moved)
{
    *ret_moved = false;
    if (slot->real_bytes == 0 || slot->version == slot->location->version)
        return GFS_OK;
    struct location *location;
    enum gfs_err err = reader_fetch(slot->reader, slot->piece.chunk_index, 1, NULL, &location);
    if (err != GFS_OK)
        return err;
    *ret_moved = location == NULL || location->handle != slot->location->handle;
    location_unref(location);
    return GFS_OK;
}

static enum gfs_err slot_failed(const struct read_slot *slot, enum gfs_err err)
{
    const char *what = slot_source(slot) == READ_FROM_PARTS ? "too few parts could be read"
                                                            : "no replica could be read";
    return failure_set(err == GFS_ERR_CORRUPT || err == GFS_ERR_PROTO ? err : GFS_ERR_NO_REPLICA,
                       "chunk %u (handle %016llx) of %s: %s: %s; see "
                       "`gfsctl stat` and `gfsctl servers`",
                       slot->piece.chunk_index, (unsigned long long)slot->location->handle,
                       slot->reader->path, what, slot->detail);
}

/* No replica can tell whether the chunk is settled, perhaps because the others are down. Accept the
 * data as it is: some client did write it. */
static void unsettled_note(struct read_slot *slot)
{
    struct reader *reader = slot->reader;
    slot->unsettled = true;
    pthread_mutex_lock(&reader->lock);
    reader->unsettled_handle = slot->location->handle;
    reader->unsettled_until_ms = loop_now_ms() + READER_UNSETTLED_MS;
    pthread_mutex_unlock(&reader->lock);
}

static bool unsettled_is_noted(const struct read_slot *slot)
{
    struct reader *reader = slot->reader;
    pthread_mutex_lock(&reader->lock);
    bool noted = reader->unsettled_handle == slot->location->handle &&
                 loop_now_ms() < reader->unsettled_until_ms;
    pthread_mutex_unlock(&reader->lock);
    return noted;
}

static enum gfs_err slot_try_all(struct read_slot *slot)
{
    struct gfs *fs = slot->reader->fs;
    struct retry retry;
    retry_init(&retry, loop_now_ms(), fs->opts.timeout_ms);
    for (;;) {
        if (slot->start_err != GFS_OK)
            return slot->start_err;
        bool moved = false;
        enum gfs_err err = slot_result(slot);
        if (err == GFS_OK) {
            err = slot_confirm(slot, &moved);
            if (!moved)
                return err;
            slot_begin(slot);
            continue;
        }
        if (slot_source(slot) != READ_FROM_PARTS && slot_send(slot))
            continue;
        if (err == GFS_ERR_UNSETTLED && !slot->unsettled && unsettled_is_noted(slot)) {
            slot->unsettled = true;
            slot_begin(slot);
            continue;
        }
        uint32_t wait_ms;
        if (!read_plan_may_heal(err) || !fs_retry(fs, &retry, GFS_ERR_NO_REPLICA, 0, &wait_ms))
            return slot_failed(slot, err);
        if (fs->limits_read_waits &&
            retry.tries > (err == GFS_ERR_UNSETTLED ? READER_UNSETTLED_TRIES + 1 : 1)) {
            (void)slot_failed(slot, err);
            return GFS_ERR_WOULD_BLOCK;
        }
        /* Linearizable reads keep waiting. */
        if (err == GFS_ERR_UNSETTLED && !fs->opts.fresh_reads &&
            retry.tries > READER_UNSETTLED_TRIES)
            unsettled_note(slot);
        if (retry.tries > 1 || !read_plan_has_moved(err))
            call_sleep_ms(wait_ms);
        pthread_mutex_lock(&slot->reader->lock);
        location_cache_drop(&slot->reader->cache, slot->location);
        pthread_mutex_unlock(&slot->reader->lock);
        slot_begin(slot);
    }
}

enum gfs_err read_slot_finish(struct read_slot *slot)
{
    enum gfs_err err = slot_try_all(slot);
    location_unref(slot->location);
    slot->location = NULL;
    return err;
}

void read_slot_drop(struct read_slot *slot)
{
    slot_give_up(&slot->first);
    slot_give_up(&slot->second);
    part_read_free(slot->parts);
    slot->parts = NULL;
    location_unref(slot->location);
    slot->location = NULL;
}

enum gfs_err reader_read_version(struct reader *reader, const struct read_piece *piece,
                                 const struct location *location, struct buf **ret_buf,
                                 uint32_t *ret_crcs, bool *ret_is_stable)
{
    struct buf *buf = buf_new(piece->length_bytes);
    if (buf == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "read %s: out of memory", reader->path);
    }
    struct read_group group;
    struct read_slot slot;
    read_group_init(&group);
    read_slot_start(&slot, reader, &group, piece, buf->data);
    slot.ret_crcs = ret_crcs;
    const struct location *used = slot.location;
    bool is_same = used != NULL && used->is_stable && used->change == location->change &&
                   used->handle == location->handle && used->length_bytes == location->length_bytes;
    enum gfs_err err = read_slot_finish(&slot);
    read_group_release(&group);
    if (err != GFS_OK) {
        buf_unref(buf);
        return err;
    }
    *ret_is_stable = is_same && slot.locate_count == 1 && slot.version == location->version;
    *ret_buf = buf;
    return GFS_OK;
}

/* ---- a whole range ------------------------------------------------------------------------- */

/* Reads [offset, end): whichever request is done makes room for the next. */
static enum gfs_err read_range(struct reader *reader, uint64_t offset, uint64_t end, uint8_t *dest,
                               uint32_t request_bytes, struct read_slot *slots, size_t window)
{
    struct read_group group;
    size_t under_way = 0;
    enum gfs_err err = GFS_OK;
    read_group_init(&group);
    while (err == GFS_OK && (offset < end || under_way > 0)) {
        for (size_t i = 0; i < window && offset < end; i++) {
            if (slots[i].begun)
                continue;
            struct read_piece piece =
                read_plan_cut(offset, end, reader->chunk_size_bytes, request_bytes);
            read_slot_start(&slots[i], reader, &group, &piece, dest);
            slots[i].begun = true;
            under_way++;
            offset += piece.length_bytes;
            dest += piece.length_bytes;
        }
        size_t done = slots_wait_any(&group, slots, window);
        err = read_slot_finish(&slots[done]);
        slots[done].begun = false;
        under_way--;
    }
    for (size_t i = 0; i < window; i++)
        if (slots[i].begun)
            read_slot_drop(&slots[i]);
    read_group_release(&group);
    return err;
}

enum gfs_err reader_read(struct reader *reader, uint64_t offset, uint8_t *dest, uint64_t len_bytes)
{
    struct gfs *fs = reader->fs;
    uint64_t began_ms = loop_now_ms();
    uint32_t rate = __atomic_load_n(&fs->read_bytes_per_ms, __ATOMIC_RELAXED);
    uint32_t request_bytes = read_plan_request_bytes(rate, fs->opts.request_bytes);
    size_t window = read_plan_window(rate, fs->opts.read_window, fs->opts.request_bytes);
    uint32_t times = read_plan_widening(reader->data_parts, window, request_bytes);
    request_bytes *= times;
    window /= times;
    struct read_slot *slots = calloc(window, sizeof(*slots));
    if (slots == NULL)
        return failure_set(GFS_ERR_NO_MEMORY, "read %s: out of memory", reader->path);
    enum gfs_err err =
        read_range(reader, offset, offset + len_bytes, dest, request_bytes, slots, window);
    free(slots);
    if (err == GFS_OK)
        read_rate_note(fs, len_bytes, began_ms);
    return err;
}
