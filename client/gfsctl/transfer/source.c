#include "source.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "client/gfsctl/lookup/lookup.h"
#include "client/gfsctl/tree/tree.h"
#include "common/base/base.h"
#include "file_time.h"
#include "gfs_limits.h"

#define SOURCE_LOCAL_BUFFER_BYTES (4u << 20)
/* A shorter local hole is sent as zeros: that is cheaper than one more request. */
#define SOURCE_HOLE_MIN_BYTES GFS_BLOCK_SIZE_BYTES
/* The kernel stamps files with a clock that ticks at least this often. */
#define SOURCE_TICK_MS 20

static bool is_fresh(const struct stat *st)
{
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_REALTIME, &now);
    int64_t age_ms =
        (now.tv_sec - st->st_ctim.tv_sec) * 1000 + (now.tv_nsec - st->st_ctim.tv_nsec) / 1000000;
    return llabs(age_ms) <= SOURCE_TICK_MS;
}

static struct auth_fingerprint *new_fingerprint(bool is_keyed)
{
    struct auth_fingerprint *fingerprint = auth_fingerprint_new(is_keyed);
    memory_check(fingerprint != NULL);
    return fingerprint;
}

static void allocate_buffer(struct source *source, size_t max_bytes)
{
    uint64_t wanted = source->is_stream ? max_bytes : MAX(source->size_bytes, GFS_BLOCK_SIZE_BYTES);
    source->buffer_bytes = MIN(wanted, max_bytes);
    source->buffer = ctl_alloc(source->buffer_bytes);
}

static enum ctl_exit open_fd(const struct ctl *ctl, int take_fd, const char *name, bool is_stream,
                             struct source *ret_source)
{
    struct source source = {.ctl = ctl, .name = name, .fd = take_fd};
    enum ctl_exit result = CTL_OK;
    if (take_fd < 0 || fstat(take_fd, &source.st) != 0) {
        result = ctl_fail(ctl, "%s: %s", name, strerror(errno));
    } else if (S_ISDIR(source.st.st_mode)) {
        result = ctl_fail(ctl, "%s: is a directory; copy a tree with gfsctl put -r", name);
    }
    if (result != CTL_OK) {
        source_close(&source);
        return result;
    }
    source.is_stream = is_stream || !S_ISREG(source.st.st_mode);
    source.size_bytes = source.is_stream ? 0 : (uint64_t)source.st.st_size;
    source.finds_holes = (uint64_t)source.st.st_blocks * S_BLKSIZE < source.size_bytes;
    source.mtime_ms = file_time_ms(source.st.st_mtim);
    source.mode = source.st.st_mode & ACCESSPERMS;
    source.is_fresh = is_fresh(&source.st);
    source.fingerprint = source.is_stream ? NULL : new_fingerprint(true);
    allocate_buffer(&source, SOURCE_LOCAL_BUFFER_BYTES);
    *ret_source = source;
    return CTL_OK;
}

enum ctl_exit source_open_fd(const struct ctl *ctl, int take_fd, const char *name,
                             struct source *ret_source)
{
    return open_fd(ctl, take_fd, name, false, ret_source);
}

enum ctl_exit source_open_local(const struct ctl *ctl, const char *path, struct source *ret_source)
{
    if (!strcmp(path, "-")) {
        return open_fd(ctl, fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0), "standard input", true,
                       ret_source);
    }
    return open_fd(ctl, open(path, O_RDONLY | O_CLOEXEC), path, false, ret_source);
}

enum ctl_exit source_open_cluster(const struct ctl *ctl, const char *path,
                                  struct source *ret_source)
{
    struct source source = {.ctl = ctl, .name = path, .fd = -1};
    enum gfs_err err = gfs_open(ctl->fs, path, GFS_OPEN_READ, NULL, &source.file);
    if (err == GFS_OK) {
        err = gfs_fstat(source.file, &source.attr);
    }
    if (err != GFS_OK) {
        (void)ctl_report_with(ctl, err, GFS_ERR_IS_DIR,
                              "copy a tree with gfsctl get -r, gfsctl cp -r or gfsctl snapshot");
        source_close(&source);
        return CTL_FAILED;
    }
    source.size_bytes = source.attr.size_bytes;
    source.mtime_ms = source.attr.mtime_ms;
    source.mode = source.attr.mode & ACCESSPERMS;
    /* Listing the extents costs a request, which a small file is not worth. */
    source.finds_holes = source.size_bytes > GFS_CHUNK_SIZE_MIN_BYTES;
    if (source.size_bytes > GFS_BLOCK_SIZE_BYTES) { /* see cluster_verify */
        source.fingerprint = new_fingerprint(true);
    }
    *ret_source = source;
    return CTL_OK;
}

enum ctl_exit source_read_acl(struct source *source)
{
    if (source->is_stream || (source->mode & (S_IRWXG | S_IRWXO)) == 0) {
        return CTL_OK;
    }
    if (source->file == NULL) {
        source->acl = modes_read_local_acl(source->fd, NULL);
        return CTL_OK;
    }
    return ctl_report(source->ctl,
                      modes_read_acl(source->ctl->fs, source->name, NULL, &source->acl));
}

void source_close(struct source *source)
{
    free(source->acl.data);
    if (source->fd >= 0) {
        close(source->fd);
    }
    gfs_abandon(source->file);
    gfs_free(source->extents);
    free(source->buffer);
    auth_fingerprint_free(source->fingerprint);
}

enum ctl_exit source_with_operand(const struct ctl *ctl,
                                  enum ctl_exit (*use)(struct source *source))
{
    struct source source;
    char *path = links_follow(ctl, ctl->args[0]);
    enum ctl_exit result = path ? source_open_cluster(ctl, path, &source) : CTL_FAILED;
    if (result == CTL_OK) {
        result = use(&source);
        source_close(&source);
    }
    free(path);
    return result;
}

static void wipe_progress(const struct source *source)
{
    if (source->progress) {
        progress_end(source->progress, source->offset, true);
    }
}

static enum ctl_exit fail_changed(const struct source *source)
{
    wipe_progress(source);
    return ctl_fail(source->ctl,
                    "%s: changed while it was being read, and was not copied; try again",
                    source->name);
}

static enum ctl_exit fail_errno(const struct source *source)
{
    int error = errno;
    wipe_progress(source);
    return interrupt_pending()
               ? CTL_FAILED
               : ctl_fail(source->ctl, "%s: %s; it was not copied", source->name, strerror(error));
}

/* ---- local files ---- */

static bool is_same_time(struct timespec a, struct timespec b)
{
    return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

/* Fails if size or mtime differ from those at open. */
static enum ctl_exit local_restat(const struct source *source, struct stat *ret_st)
{
    if (fstat(source->fd, ret_st) != 0) {
        return fail_errno(source);
    }
    bool is_same =
        ret_st->st_size == source->st.st_size && is_same_time(ret_st->st_mtim, source->st.st_mtim);
    return is_same ? CTL_OK : fail_changed(source);
}

/* Where data begins at or after `offset`. Where holes cannot be found, everything is data. */
static uint64_t local_data_start(const struct source *source, uint64_t offset)
{
    off_t start = lseek(source->fd, (off_t)offset, SEEK_DATA);
    if (start >= 0) {
        return (uint64_t)start;
    }
    return errno == ENXIO ? MAX(source->size_bytes, offset) : offset;
}

/* Shortens *piece to the data or the hole that it begins with. */
static enum ctl_exit local_find(const struct source *source, uint64_t end,
                                struct source_piece *piece)
{
    uint64_t data_end = piece->offset, limit = piece->offset + piece->len_bytes;
    uint64_t next = local_data_start(source, data_end);
    if (next - data_end >= SOURCE_HOLE_MIN_BYTES) {
        *piece = (struct source_piece){piece->offset, MIN(next, end) - piece->offset, NULL};
    }
    while (piece->data && data_end < limit && next - data_end < SOURCE_HOLE_MIN_BYTES) {
        off_t hole = lseek(source->fd, (off_t)next, SEEK_HOLE);
        data_end = hole > (off_t)next ? (uint64_t)hole : limit;
        next = local_data_start(source, data_end);
        piece->len_bytes = MIN(data_end, limit) - piece->offset;
    }
    uint64_t position = piece->offset + (piece->data ? 0 : piece->len_bytes);
    return lseek(source->fd, (off_t)position, SEEK_SET) < 0 ? fail_errno(source) : CTL_OK;
}

/* Reads to the end of the file, whatever its size: files in /proc and /sys misstate theirs. */
static enum ctl_exit local_next(struct source *source, uint64_t end, struct source_piece *piece)
{
    struct stat st;
    if ((!source->is_stream && local_restat(source, &st) != CTL_OK) ||
        (source->finds_holes && local_find(source, end, piece) != CTL_OK)) {
        return CTL_FAILED;
    }
    if (!piece->data) {
        return CTL_OK;
    }
    ssize_t len = sink_read(source->fd, source->buffer, piece->len_bytes);
    if (len < 0) {
        return fail_errno(source);
    }
    piece->len_bytes = (uint64_t)len;
    return CTL_OK;
}

/* ---- files in the cluster ---- */

/* Shortens *piece to the data or the hole that it begins with. */
static enum gfs_err cluster_find(struct source *source, uint64_t end, struct source_piece *piece)
{
    if (!source->extents) {
        enum gfs_err err = gfs_extents(source->file, &source->extents, sizeof(*source->extents),
                                       &source->extent_count);
        if (err != GFS_OK) {
            return err;
        }
        source->extent_next = 0;
    }
    for (; source->extent_next < source->extent_count; source->extent_next++) {
        const struct gfs_extent *extent = &source->extents[source->extent_next];
        uint64_t extent_end = extent->offset + extent->len_bytes;
        if (extent->offset > piece->offset) {
            end = MIN(end, extent->offset);
            break;
        }
        if (extent_end > piece->offset) {
            piece->len_bytes = MIN(piece->len_bytes, extent_end - piece->offset);
            return GFS_OK;
        }
    }
    *piece = (struct source_piece){piece->offset, end - piece->offset, NULL};
    return GFS_OK;
}

static enum ctl_exit cluster_next(struct source *source, uint64_t end, struct source_piece *piece)
{
    enum gfs_err err = source->finds_holes ? cluster_find(source, end, piece) : GFS_OK;
    if (err == GFS_OK && piece->data) {
        const void *data = NULL;
        size_t len = 0;
        gfs_seek(source->file, piece->offset);
        err = gfs_read_borrow(source->file, piece->len_bytes, &data, &len);
        piece->data = data;
        piece->len_bytes = len;
    }
    if (err != GFS_OK) {
        wipe_progress(source);
        return ctl_fail_gfs(source->ctl, err, NULL);
    }
    return CTL_OK;
}

/* ---- both ---- */

enum ctl_exit source_next(struct source *source, uint64_t end, struct source_piece *ret_piece)
{
    if (source->file) {
        end = MIN(end, source->size_bytes);
    }
    assert(source->offset <= end);
    /* Data, until it turns out to be a hole. The cluster's comes in the library's buffers. */
    struct source_piece piece = {source->offset, end - source->offset, ""};
    if (!source->file) {
        piece.len_bytes = MIN(piece.len_bytes, source->buffer_bytes);
        piece.data = source->buffer;
    }
    if (interrupt_pending()) {
        return CTL_FAILED;
    }
    if (piece.len_bytes > 0 &&
        (source->file ? cluster_next : local_next)(source, end, &piece) != CTL_OK) {
        return CTL_FAILED;
    }
    bwlimit_take(piece.data ? piece.len_bytes : 0);
    source->crc = piece.data ? crc32c(source->crc, piece.data, piece.len_bytes)
                             : crc32c_zeros(source->crc, piece.len_bytes);
    if (source->fingerprint) {
        auth_fingerprint_add(source->fingerprint, piece.data, piece.len_bytes);
    }
    source->offset += piece.len_bytes;
    *ret_piece = piece;
    return CTL_OK;
}

/* Takes blocks off *rest while they are all zeros, or while they are not. */
static void take_blocks(struct source_piece *rest, size_t block_bytes, bool are_zeros)
{
    while (rest->len_bytes > 0) {
        size_t len = MIN(block_bytes - rest->offset % block_bytes, rest->len_bytes);
        if (are_zeros != (rest->data[0] == 0 && memcmp(rest->data, rest->data + 1, len - 1) == 0)) {
            return;
        }
        *rest = (struct source_piece){rest->offset + len, rest->len_bytes - len, rest->data + len};
    }
}

bool source_take_nonzero(struct source_piece *rest, size_t block_bytes,
                         struct source_piece *ret_run)
{
    if (!rest->data) {
        return false;
    }
    take_blocks(rest, block_bytes, true);
    *ret_run = *rest;
    take_blocks(rest, block_bytes, false);
    ret_run->len_bytes -= rest->len_bytes;
    return ret_run->len_bytes > 0;
}

enum ctl_exit source_sum(struct source *source, uint64_t end)
{
    struct source_piece piece;
    do {
        if (source_next(source, end, &piece) != CTL_OK) {
            return CTL_FAILED;
        }
    } while (piece.len_bytes > 0);
    return CTL_OK;
}

static enum ctl_exit seek(struct source *source, uint64_t offset, uint32_t crc)
{
    assert(!source->is_stream);
    source->offset = offset;
    source->crc = crc;
    gfs_free(source->extents);
    source->extents = NULL;
    return source->file || lseek(source->fd, (off_t)offset, SEEK_SET) >= 0 ? CTL_OK
                                                                           : fail_errno(source);
}

enum ctl_exit source_rewind(struct source *source)
{
    auth_fingerprint_reset(source->fingerprint);
    return seek(source, 0, 0);
}

enum ctl_exit source_continue(struct source *source, struct source *head)
{
    auth_fingerprint_free(source->fingerprint);
    source->fingerprint = head->fingerprint;
    head->fingerprint = NULL;
    return seek(source, head->offset, head->crc);
}

void source_use_sha256(struct source *source)
{
    assert(source->offset == 0);
    auth_fingerprint_free(source->fingerprint);
    source->fingerprint = new_fingerprint(false);
}

bool source_matches(const struct source *source, const uint8_t digest[GFS_FINGERPRINT_BYTES])
{
    uint8_t own[GFS_FINGERPRINT_BYTES];
    return auth_fingerprint_get(source->fingerprint, own) && memcmp(own, digest, sizeof own) == 0;
}

/* For a file whose attributes leave open whether the bytes changed. */
static enum ctl_exit verify_by_reading(struct source *source)
{
    uint64_t end = source->offset;
    uint8_t copied[GFS_FINGERPRINT_BYTES];
    if (!auth_fingerprint_get(source->fingerprint, copied)) {
        return ctl_fail(source->ctl, "%s: out of memory", source->name);
    }
    if (source_rewind(source) != CTL_OK || source_sum(source, end) != CTL_OK) {
        return CTL_FAILED;
    }
    return source_matches(source, copied) ? CTL_OK : fail_changed(source);
}

/* A new ctime may come from chmod or rename, or from a writer that restored the mtime. */
static enum ctl_exit local_verify(struct source *source)
{
    struct stat st;
    if (local_restat(source, &st) != CTL_OK) {
        return CTL_FAILED;
    }
    bool is_doubtful = source->is_fresh || !is_same_time(st.st_ctim, source->st.st_ctim);
    return is_doubtful && source->offset == source->size_bytes ? verify_by_reading(source) : CTL_OK;
}

/* Appends are harmless, since reading stops at the old size. A single block is read atomically. A
 * file that was removed meanwhile, or a master that is away, does not undo a complete read. */
static enum ctl_exit cluster_verify(struct source *source)
{
    struct gfs_attr now;
    if (source->offset < source->size_bytes) {
        return fail_changed(source);
    }
    if (source->size_bytes <= GFS_BLOCK_SIZE_BYTES || gfs_fstat(source->file, &now) != GFS_OK) {
        return CTL_OK;
    }
    if (now.size_bytes < source->size_bytes) {
        return fail_changed(source);
    }
    bool is_doubtful = now.ctime_ms != source->attr.ctime_ms || gfs_has_writer(source->file, NULL);
    return is_doubtful ? verify_by_reading(source) : CTL_OK;
}

enum ctl_exit source_verify(struct source *source)
{
    if (source->is_stream) {
        return CTL_OK;
    }
    return source->file ? cluster_verify(source) : local_verify(source);
}
