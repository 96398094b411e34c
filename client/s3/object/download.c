#include "download.h"

#include <stdatomic.h>
#include <string.h>
#include <sys/param.h>

#define MIB                (1U << 20)
#define LONG_BYTES         MIB /* a shorter download neither reads ahead nor holds its file */
#define AHEAD_TOTAL_BYTES  (64 * MIB) /* of all downloads */
#define AHEAD_WIDE_BYTES   (8 * MIB)  /* of one, until half of the total is taken */
#define AHEAD_NARROW_BYTES (2 * MIB)

struct download {
    struct gateway *gateway;
    const struct object *object;
    struct range range;
    /* Opened in the session, it keeps the data of a file that is removed; NULL: there is none. */
    struct gfs_file *held;
    bool reads_held;
    uint32_t ahead_bytes; /* reserved; 0: it reads on demand */
    /* Borrowed from libgfs, and not passed on yet. */
    const uint8_t *rest;
    size_t rest_bytes;
};

static void release(void *arg)
{
    struct download *download = arg;
    download->gateway->counters.read_ahead_bytes -= download->ahead_bytes;
    gfs_abandon(download->held);
}

struct download *download_new(struct request *request, const struct object *object,
                              struct range range)
{
    struct download *download = request_alloc(request, sizeof(*download));
    *download = (struct download){.gateway = request->gateway, .object = object, .range = range};
    if (range.len_bytes > LONG_BYTES &&
        gfs_open_at(request->gateway->fs, object->attr.inode, "", GFS_OPEN_READ, NULL,
                    &download->held, NULL, &request->call) != GFS_OK) {
        download->held = NULL;
    }
    request_defer(request, release, download);
    return download;
}

static void reserve(struct download *download, uint64_t offset)
{
    _Atomic uint64_t *total_bytes = &download->gateway->counters.read_ahead_bytes;
    uint32_t bytes =
        atomic_load(total_bytes) < AHEAD_TOTAL_BYTES / 2 ? AHEAD_WIDE_BYTES : AHEAD_NARROW_BYTES;
    if (atomic_fetch_add(total_bytes, bytes) + bytes > AHEAD_TOTAL_BYTES) {
        atomic_fetch_sub(total_bytes, bytes);
        return;
    }
    download->ahead_bytes = bytes;
    gfs_seek(download->object->file, offset);
}

static bool read_ahead(struct download *download, uint64_t offset, uint8_t *buf, size_t len_bytes)
{
    uint64_t end = download->range.offset + download->range.len_bytes;
    while (len_bytes > 0) {
        if (download->rest_bytes == 0) {
            /* libgfs reads no further than it is told, and whole requests end at a MiB. */
            uint64_t limit = MIN(end, offset - offset % MIB + download->ahead_bytes);
            const void *data;
            if (gfs_read_borrow(download->object->file, limit - offset, &data,
                                &download->rest_bytes) != GFS_OK ||
                download->rest_bytes == 0) {
                return false;
            }
            download->rest = data;
        }
        size_t taken_bytes = MIN(len_bytes, download->rest_bytes);
        memcpy(buf, download->rest, taken_bytes);
        download->rest += taken_bytes;
        download->rest_bytes -= taken_bytes;
        buf += taken_bytes;
        offset += taken_bytes;
        len_bytes -= taken_bytes;
    }
    return true;
}

static bool read_now(struct gfs_file *file, uint64_t offset, uint8_t *buf, size_t len_bytes)
{
    size_t got_bytes = 0;
    return gfs_pread(file, offset, buf, len_bytes, &got_bytes) == GFS_OK && got_bytes == len_bytes;
}

bool download_read(void *arg, uint64_t offset, uint8_t *buf, size_t len_bytes)
{
    struct download *download = arg;
    uint64_t left_bytes = download->range.len_bytes - offset;
    uint64_t at = download->range.offset + offset;
    if (download->ahead_bytes == 0 && left_bytes > LONG_BYTES) {
        reserve(download, at);
    }
    bool is_read =
        !download->reads_held &&
        (download->ahead_bytes > 0 ? read_ahead(download, at, buf, len_bytes)
                                   : read_now(download->object->file, at, buf, len_bytes));
    if (!is_read && download->held != NULL) {
        download->reads_held = true;
        is_read = read_now(download->held, at, buf, len_bytes);
    }
    bool is_last_of_several = offset > 0 && len_bytes == left_bytes;
    return is_read && !(is_last_of_several && object_was_written(download->object));
}
