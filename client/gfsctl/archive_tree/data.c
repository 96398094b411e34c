#include "data.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "client/lib/session/session.h"
#include "common/seal/seal.h"
#include "gfs_limits.h"

/*
 * The bytes of a file in an encrypted archive. Each block of 64 KiB has a slot of its own:
 *
 *   length u32 (little-endian) | that many bytes, sealed and bound to the block's number
 *
 * The rest of a short block reads as zeros. So does a slot that is a hole or cannot be decrypted:
 * the fingerprint in the manifest finds damage, and binds the blocks to their file.
 */
#define BLOCK_BYTES      ((uint64_t)GFS_BLOCK_SIZE_BYTES)
#define EXTRA_BYTES      (sizeof(uint32_t) + SEAL_EXTRA_BYTES)
#define UNCHECKED_WRITES 32U
#define SLOT_BYTES       (BLOCK_BYTES + EXTRA_BYTES)

struct slot {
    uint32_t length;
    uint8_t sealed[BLOCK_BYTES + SEAL_EXTRA_BYTES];
};

uint64_t data_stored_bytes(const struct seal *seal, uint64_t size_bytes)
{
    return seal != NULL ? size_bytes + (howmany(size_bytes, BLOCK_BYTES) * EXTRA_BYTES)
                        : size_bytes;
}

/* The reverse, for an encrypted file. */
static uint64_t blocks_content_bytes(uint64_t stored_bytes)
{
    uint64_t rest_bytes = MAX(stored_bytes % SLOT_BYTES, EXTRA_BYTES) - EXTRA_BYTES;
    return (stored_bytes / SLOT_BYTES * BLOCK_BYTES) + rest_bytes;
}

static bool read_block(struct seal *seal, int fd, uint64_t number, uint8_t ret_block[BLOCK_BYTES])
{
    struct slot slot;
    ssize_t got = pread(fd, &slot, SLOT_BYTES, (off_t)(number * SLOT_BYTES));
    size_t len_bytes = got > (ssize_t)EXTRA_BYTES ? le32toh(slot.length) : 0;
    enum gfs_err err = GFS_ERR_CORRUPT;
    if (len_bytes > 0 && len_bytes + EXTRA_BYTES <= (size_t)got) {
        const uint64_t place = htole64(number);
        err = seal_open(seal, &(struct seal_place){&place, sizeof place}, slot.sealed,
                        len_bytes + SEAL_EXTRA_BYTES, ret_block);
    }
    memory_check(err == GFS_OK || err == GFS_ERR_CORRUPT);
    len_bytes = err == GFS_OK ? len_bytes : 0;
    memset(ret_block + len_bytes, 0, BLOCK_BYTES - len_bytes);
    return got >= 0;
}

/* False: errno. */
static bool blocks_read(struct seal *seal, int fd, uint64_t offset, void *ret_bytes,
                        size_t len_bytes)
{
    uint8_t block[BLOCK_BYTES];
    for (size_t done = 0; done < len_bytes;) {
        uint64_t at = (offset + done) % BLOCK_BYTES;
        size_t some = MIN(len_bytes - done, BLOCK_BYTES - at);
        if (!read_block(seal, fd, (offset + done) / BLOCK_BYTES, block)) {
            return false;
        }
        memcpy((uint8_t *)ret_bytes + done, block + at, some);
        done += some;
    }
    return true;
}

/* False: errno. */
static bool write_all(int fd, uint64_t offset, const void *bytes, size_t len_bytes)
{
    for (size_t at = 0; at < len_bytes;) {
        ssize_t done = pwrite(fd, (const char *)bytes + at, len_bytes - at, (off_t)(offset + at));
        if (done < 0) {
            return false;
        }
        at += (size_t)done;
    }
    return true;
}

/* Replaces the block that begins at `offset`. */
static bool blocks_write(struct seal *seal, int fd, uint64_t offset, const void *bytes,
                         size_t len_bytes)
{
    assert(offset % BLOCK_BYTES == 0 && len_bytes <= BLOCK_BYTES);
    struct slot slot = {.length = htole32((uint32_t)len_bytes)};
    const uint64_t place = htole64(offset / BLOCK_BYTES);
    memory_check(seal_close(seal, &(struct seal_place){&place, sizeof place}, bytes, len_bytes,
                            slot.sealed) == GFS_OK);
    return write_all(fd, data_stored_bytes(seal, offset), &slot, len_bytes + EXTRA_BYTES);
}

/* ---- any file ---- */

bool data_check(const struct ctl *ctl, enum gfs_err err)
{
    if (err == GFS_ERR_STALE_HANDLE || err == GFS_ERR_SESSION_EXPIRED) { /* the snapshot is gone */
        char *text = ctl_format("the run has lost its snapshot or session (%s)", gfs_last_error());
        (void)ctl_fail_rest(ctl, text, "when the master is stable");
        free(text);
    } else if (err == GFS_ERR_NO_SERVERS && ctl->failure != NULL &&
               !failure_is_outage(gfs_last_error())) { /* a standby may take other files */
        (void)ctl_fail_line(ctl, err, gfs_last_error(), NULL);
    } else if (err != GFS_OK) {
        (void)ctl_fail_gfs(ctl, err, NULL);
    }
    return err == GFS_OK;
}

bool data_give_up(const struct ctl *ctl, const char *path)
{
    char *text = ctl_format("%s: %s", path, strerror(errno));
    (void)ctl_fail_rest(ctl, text, "when that is put right");
    free(text);
    return false;
}

void data_set_extents(struct data *data, const uint64_t *extents, size_t bound_count)
{
    free(data->extents);
    data->extents = (uint64_t *)entry_bytes(extents, bound_count * sizeof *extents).data;
    data->bound_count = bound_count;
}

bool data_open_local(struct data *data, const struct ctl *ctl, struct seal *seal, const char *path,
                     int flags)
{
    struct stat st;
    *data =
        (struct data){.ctl = ctl, .path = ctl_escape(path, false), .seal = seal, .is_clean = true};
    data->fd = open(path, flags | O_CLOEXEC | O_NOFOLLOW, S_IRUSR | S_IWUSR);
    if (data->fd < 0 || fstat(data->fd, &st) != 0) {
        if (flags != O_RDONLY) {
            return data_give_up(ctl, path);
        }
        return ctl_fail(ctl, "%s: %s", path, strerror(errno)) == CTL_OK;
    }
    data->size_bytes =
        seal != NULL ? blocks_content_bytes((uint64_t)st.st_size) : (uint64_t)st.st_size;
    data_set_extents(data, (uint64_t[]){0, data->size_bytes}, 2);
    return true;
}

static void clip_extents(struct data *data)
{
    for (size_t i = 0; i < data->bound_count; i++) {
        data->extents[i] = MIN(data->extents[i], data->size_bytes);
    }
}

bool data_take_file(struct data *data, const struct ctl *ctl, const char *path,
                    struct gfs_file *take_file, uint64_t size_bytes)
{
    struct gfs_extent *extents = NULL;
    size_t count = 0;
    *data = (struct data){.ctl = ctl,
                          .path = ctl_escape(path, false),
                          .file = take_file,
                          .fd = -1,
                          .size_bytes = size_bytes};
    if (size_bytes > 0 &&
        !data_check(ctl, gfs_extents(take_file, &extents, sizeof *extents, &count))) {
        return false;
    }
    data->extents = ctl_alloc((2 * count + 1) * sizeof *data->extents);
    for (size_t i = 0; i < count; i++) {
        data->extents[data->bound_count++] = extents[i].offset;
        data->extents[data->bound_count++] = extents[i].offset + extents[i].len_bytes;
    }
    gfs_free(extents);
    clip_extents(data);
    return true;
}

void data_close(struct data *data)
{
    gfs_abandon(data->file);
    if (data->fd >= 0) {
        close(data->fd);
    }
    free(data->path);
    free(data->extents);
    *data = DATA_CLOSED;
}

struct gfs_extent data_next_extent(const struct data *data, uint64_t offset)
{
    size_t low = 0;
    for (size_t high = data->bound_count / 2; low < high;) {
        size_t middle = (low + high) / 2;
        if (data->extents[2 * middle + 1] > offset) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    if (2 * low >= data->bound_count) {
        return (struct gfs_extent){MAX(offset, data->size_bytes), 0};
    }
    offset = MAX(offset, data->extents[2 * low]);
    return (struct gfs_extent){offset, data->extents[2 * low + 1] - offset};
}

bool data_read(const struct data *data, uint64_t offset, void *ret_bytes, size_t len_bytes)
{
    if (ctl_is_over(data->ctl)) {
        return false;
    }
    if (data->seal != NULL) {
        return blocks_read(data->seal, data->fd, offset, ret_bytes, len_bytes) ||
               ctl_fail(data->ctl, "%s: %s", data->path, strerror(errno)) == CTL_OK;
    }
    size_t got = 0;
    if (data->file == NULL) {
        ssize_t result = pread(data->fd, ret_bytes, len_bytes, (off_t)offset);
        if (result < 0) {
            return ctl_fail(data->ctl, "%s: %s", data->path, strerror(errno)) == CTL_OK;
        }
        got = (size_t)result;
    } else if (!data_check(data->ctl, gfs_pread(data->file, offset, ret_bytes, len_bytes, &got))) {
        return false;
    }
    return got == len_bytes || ctl_fail(data->ctl, "%s: is too short", data->path) == CTL_OK;
}

bool data_fingerprint(const struct data *data, ProtobufCBinaryData *ret_fingerprint)
{
    struct auth_fingerprint *print = auth_fingerprint_new(false);
    if (print == NULL) {
        return data_give_up(data->ctl, data->path);
    }
    char *buffer = ctl_alloc(MIN(data->size_bytes + 1, DATA_PIECE_BYTES));
    bool is_done = true;
    for (uint64_t at = 0; is_done && at < data->size_bytes;) {
        const struct gfs_extent next = data_next_extent(data, at);
        size_t len_bytes = MIN(next.len_bytes, DATA_PIECE_BYTES);
        is_done = data_read(data, next.offset, buffer, len_bytes);
        auth_fingerprint_add(print, NULL, next.offset - at);
        auth_fingerprint_add(print, buffer, is_done ? len_bytes : 0);
        at = next.offset + len_bytes;
    }
    uint8_t digest[GFS_FINGERPRINT_BYTES];
    if (is_done && !auth_fingerprint_get(print, digest)) {
        is_done = data_give_up(data->ctl, data->path);
    }
    if (is_done) {
        *ret_fingerprint = entry_bytes(digest, sizeof digest);
    }
    free(buffer);
    auth_fingerprint_free(print);
    return is_done;
}

static uint64_t reserve_bytes;
static atomic_uint unchecked_writes; /* that may follow without a look at the disk */

void data_keep_free(uint64_t bytes)
{
    reserve_bytes = bytes;
}

bool data_has_space(int fd)
{
    struct statvfs disk;
    return reserve_bytes == 0 || fstatvfs(fd, &disk) != 0 ||
           disk.f_bavail * disk.f_frsize >= reserve_bytes;
}

static bool leaves_reserve(int fd)
{
    unsigned left = atomic_load(&unchecked_writes);
    if (reserve_bytes == 0 ||
        (left > 0 && atomic_compare_exchange_strong(&unchecked_writes, &left, left - 1))) {
        return true;
    }
    if (!data_has_space(fd)) {
        errno = ENOSPC;
        return false;
    }
    atomic_store(&unchecked_writes, UNCHECKED_WRITES);
    return true;
}

/* A file that exceeds the limit of the file system leaves space for the others. */
static bool fail_write(const struct data *data)
{
    if (errno != EFBIG) {
        return data_give_up(data->ctl, data->path);
    }
    (void)ctl_fail(data->ctl, "%s: %s", data->path, strerror(errno));
    return false;
}

bool data_write(const struct data *data, uint64_t offset, const void *bytes, size_t len_bytes)
{
    if (data->file != NULL) {
        return data_check(data->ctl, gfs_pwrite(data->file, offset, bytes, len_bytes));
    }
    if (!leaves_reserve(data->fd)) {
        return data_give_up(data->ctl, data->path);
    }
    bool is_written = data->seal != NULL
                          ? blocks_write(data->seal, data->fd, offset, bytes, len_bytes)
                          : write_all(data->fd, offset, bytes, len_bytes);
    return is_written || fail_write(data);
}

bool data_resize(struct data *data, uint64_t size_bytes)
{
    data->size_bytes = size_bytes;
    clip_extents(data);
    if (data->file != NULL) {
        return data_check(data->ctl, gfs_ftruncate(data->file, size_bytes));
    }
    return ftruncate(data->fd, (off_t)data_stored_bytes(data->seal, size_bytes)) == 0 ||
           fail_write(data);
}

bool data_clear(struct data *data, uint64_t offset, uint64_t end)
{
    if (data->file != NULL) {
        return data_check(data->ctl, gfs_punch_hole(data->file, offset, end - offset));
    }
    off_t from = (off_t)data_stored_bytes(data->seal, offset);
    off_t to = (off_t)data_stored_bytes(data->seal, end);
    return fallocate(data->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, from, to - from) == 0 ||
           data_resize(data, offset);
}

bool data_sync(const struct data *data)
{
    if (data->file != NULL) {
        return data_check(data->ctl, gfs_sync(data->file));
    }
    return fdatasync(data->fd) == 0 || data_give_up(data->ctl, data->path);
}
