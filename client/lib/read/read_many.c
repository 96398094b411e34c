#include "read_many.h"

#include <stdlib.h>

#include "client/lib/session/session.h"

#define READ_MANY_WINDOW 64u

struct read_many_slot {
    struct read_slot slot;
    struct read_group group; /* one per slot, so that only the head's reply wakes us */
};

struct read_many {
    struct reader *reader;
    size_t head;
    size_t count;       /* on the way */
    uint64_t way_bytes; /* likewise */
    struct read_many_slot ring[READ_MANY_WINDOW];
};

size_t read_many_bytes(const struct gfs_range *range, uint64_t size_bytes)
{
    uint64_t left_bytes = range->offset < size_bytes ? size_bytes - range->offset : 0;
    return left_bytes < range->len_bytes ? left_bytes : range->len_bytes;
}

static struct read_slot *head_take(struct read_many *many)
{
    struct read_slot *slot = &many->ring[many->head].slot;
    many->head = (many->head + 1) % READ_MANY_WINDOW;
    many->count--;
    many->way_bytes -= slot->piece.length_bytes;
    return slot;
}

static bool ring_has_room(const struct read_many *many, uint32_t length_bytes)
{
    const struct gfs_options *opts = &many->reader->fs->opts;
    return many->count == 0 ||
           (many->count < READ_MANY_WINDOW &&
            many->way_bytes + length_bytes <= (uint64_t)opts->read_window * opts->request_bytes);
}

/* Sends the range's requests, waiting for the eldest when there is no room. */
static enum gfs_err range_send(struct read_many *many, const struct gfs_range *range,
                               uint64_t size_bytes)
{
    struct reader *reader = many->reader;
    uint64_t offset = range->offset;
    uint64_t end = offset + read_many_bytes(range, size_bytes);
    uint8_t *dest = range->buf;
    while (offset < end) {
        struct read_piece piece =
            read_plan_cut(offset, end, reader->chunk_size_bytes, reader->fs->opts.request_bytes);
        while (!ring_has_room(many, piece.length_bytes)) {
            enum gfs_err err = read_slot_finish(head_take(many));
            if (err != GFS_OK)
                return err;
        }
        struct read_many_slot *slot = &many->ring[(many->head + many->count) % READ_MANY_WINDOW];
        read_slot_start(&slot->slot, reader, &slot->group, &piece, dest);
        many->count++;
        many->way_bytes += piece.length_bytes;
        offset += piece.length_bytes;
        dest += piece.length_bytes;
    }
    return GFS_OK;
}

enum gfs_err read_many(struct reader *reader, const struct gfs_range *ranges, size_t count,
                       uint64_t size_bytes)
{
    struct read_many *many = calloc(1, sizeof(*many));
    if (many == NULL)
        return failure_set(GFS_ERR_NO_MEMORY, "read %s: out of memory", reader->path);
    many->reader = reader;
    for (size_t i = 0; i < READ_MANY_WINDOW; i++)
        read_group_init(&many->ring[i].group);
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; i < count && err == GFS_OK; i++)
        err = range_send(many, &ranges[i], size_bytes);
    while (many->count > 0) {
        struct read_slot *slot = head_take(many);
        if (err == GFS_OK)
            err = read_slot_finish(slot);
        else
            read_slot_drop(slot);
    }
    for (size_t i = 0; i < READ_MANY_WINDOW; i++)
        read_group_release(&many->ring[i].group);
    free(many);
    return err;
}
