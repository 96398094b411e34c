#include "segment_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/base/base.h"

#define SEGMENT_PATH_MAX     4352
#define SEGMENT_FILE_NAME    "segment"
#define SEGMENT_NOTE_NAME    "places"
#define SEGMENT_AHEAD_BYTES  (8ull << 20)
#define SEGMENT_AHEAD_SHARE  64           /* of the free space, at most */
#define SEGMENT_ADVICE_BYTES (512u << 10) /* Linux's limit per advice, on many disks */
/* Leaves room for the last commit. Anything past the mapping is read with pread. */
#define SEGMENT_MAP_BYTES     (SEGMENT_FULL_BYTES + (64u << 20))
#define SEGMENT_READ_UNITS    (SEGMENT_MAP_BYTES / SEGMENT_DIRECT_MIN_BYTES)
#define SEGMENT_MINCORE_PAGES 512u

struct segment_file {
    int fd; /* of readers, and of writes that are not direct */
    size_t align_bytes;
    /* any thread */
    _Atomic(uint8_t *) map; /* made on first use */
    atomic_bool was_read[SEGMENT_READ_UNITS];
    /* the writer's */
    int writes;    /* for direct writes; -1: none yet */
    bool buffered; /* the file system cannot do them */
    uint64_t taken_bytes;
    _Atomic uint64_t size_bytes;
    char path[SEGMENT_PATH_MAX];
    char note[SEGMENT_PATH_MAX];
};

static void path_of(const char *dir, char ret_path[SEGMENT_PATH_MAX])
{
    snprintf(ret_path, SEGMENT_PATH_MAX, "%s/" SEGMENT_FILE_NAME, dir);
}

static void note_path_of(const char *dir, char ret_path[SEGMENT_PATH_MAX])
{
    snprintf(ret_path, SEGMENT_PATH_MAX, "%s/" SEGMENT_NOTE_NAME, dir);
}

/* Kernels before 6.1 and some file systems do not answer. Pages are tried then, and a refused write
 * is repeated through the page cache. */
static void alignment_ask(struct segment_file *file)
{
    file->align_bytes = SEGMENT_PAGE_BYTES;
#ifdef STATX_DIOALIGN
    struct statx info;
    if (statx(file->fd, "", AT_EMPTY_PATH, STATX_DIOALIGN, &info) != 0 ||
        !(info.stx_mask & STATX_DIOALIGN)) {
        return;
    }
    uint32_t needed = info.stx_dio_offset_align > info.stx_dio_mem_align ? info.stx_dio_offset_align
                                                                         : info.stx_dio_mem_align;
    file->buffered = info.stx_dio_offset_align == 0 || needed > SEGMENT_ALIGN_MAX_BYTES;
    while (!file->buffered && file->align_bytes < needed) {
        file->align_bytes *= 2;
    }
#endif
}

enum gfs_err segment_file_open(const char *dir, bool make, struct segment_file **ret_file)
{
    struct segment_file *file = calloc(1, sizeof(*file));
    struct stat info;
    if (file == NULL)
        return GFS_ERR_NO_MEMORY;
    file->writes = -1;
    path_of(dir, file->path);
    note_path_of(dir, file->note);
    if (make && mkdir(dir, 0755) != 0) {
        enum gfs_err err = errno_to_err(errno);
        free(file);
        return err;
    }
    file->fd = open(file->path, O_RDWR | O_CLOEXEC | (make ? O_CREAT | O_EXCL : 0), 0644);
    if (file->fd < 0 || fstat(file->fd, &info) != 0) {
        enum gfs_err err = errno_to_err(errno);
        segment_file_close(file);
        return err;
    }
    atomic_init(&file->size_bytes, (uint64_t)info.st_size);
    alignment_ask(file);
    *ret_file = file;
    return GFS_OK;
}

void segment_file_close(struct segment_file *file)
{
    if (file == NULL)
        return;
    if (file->map != NULL) {
        munmap(file->map, SEGMENT_MAP_BYTES);
    }
    if (file->writes >= 0)
        close(file->writes);
    if (file->fd >= 0)
        close(file->fd);
    free(file);
}

bool segment_file_is_in(const char *dir)
{
    char path[SEGMENT_PATH_MAX];
    struct stat info;
    path_of(dir, path);
    return stat(path, &info) == 0 || (errno != ENOENT && errno != ENOTDIR);
}

enum gfs_err segment_file_remove(const char *dir)
{
    char path[SEGMENT_PATH_MAX];
    note_path_of(dir, path);
    if (unlink(path) != 0 && errno != ENOENT)
        return errno_to_err(errno);
    path_of(dir, path);
    if ((unlink(path) != 0 && errno != ENOENT) || (rmdir(dir) != 0 && errno != ENOENT))
        return errno_to_err(errno);
    return GFS_OK;
}

uint64_t segment_file_size(const struct segment_file *file)
{
    return atomic_load(&((struct segment_file *)file)->size_bytes);
}

size_t segment_file_alignment(const struct segment_file *file)
{
    return file->align_bytes;
}

/* ---- writing -----------------------------------------------------------------------------------
 */

static enum gfs_err writer_open(struct segment_file *file)
{
    if (file->writes >= 0 || file->buffered) {
        return GFS_OK;
    }
    file->writes = open(file->path, O_WRONLY | O_DIRECT | O_CLOEXEC);
    file->buffered = file->writes < 0 && errno == EINVAL;
    return file->writes >= 0 || file->buffered ? GFS_OK : errno_to_err(errno);
}

/* Best effort: otherwise the write allocates the blocks, and reports a full disk. */
static void take_ahead(struct segment_file *file, uint64_t end)
{
    struct statvfs space;
    if (end <= file->taken_bytes || end >= SEGMENT_FULL_BYTES)
        return;
    file->taken_bytes = end;
    if (fstatvfs(file->fd, &space) != 0)
        return;
    uint64_t free_bytes = (uint64_t)space.f_bavail * space.f_frsize;
    if (free_bytes / SEGMENT_AHEAD_SHARE < SEGMENT_AHEAD_BYTES)
        return;
    if (fallocate(file->fd, FALLOC_FL_KEEP_SIZE, (off_t)end, (off_t)SEGMENT_AHEAD_BYTES) == 0)
        file->taken_bytes = end + SEGMENT_AHEAD_BYTES;
}

enum gfs_err segment_file_write(struct segment_file *file, uint64_t at, const void *pages,
                                size_t len_bytes, bool sync)
{
    const uint8_t *bytes = pages;
    enum gfs_err err = writer_open(file);
    if (err != GFS_OK)
        return err;
    take_ahead(file, at + len_bytes);
    for (size_t done = 0; done < len_bytes;) {
        bool direct =
            !file->buffered && ((uintptr_t)bytes | at | len_bytes | done) % file->align_bytes == 0;
        ssize_t wrote = pwrite(direct ? file->writes : file->fd, bytes + done, len_bytes - done,
                               (off_t)(at + done));
        if (wrote < 0 && errno == EINVAL && direct) {
            file->buffered = true;
            continue;
        }
        if (wrote < 0 && errno == EINTR)
            continue;
        if (wrote <= 0)
            return wrote == 0 ? GFS_ERR_IO : errno_to_err(errno);
        done += (size_t)wrote;
    }
    if (sync && fdatasync(file->fd) != 0)
        return errno == ENOSPC ? GFS_ERR_NO_SPACE : GFS_ERR_IO;
    if (at + len_bytes > atomic_load(&file->size_bytes))
        atomic_store(&file->size_bytes, at + len_bytes);
    return GFS_OK;
}

enum gfs_err segment_file_cut(struct segment_file *file, uint64_t size_bytes)
{
    if (segment_file_size(file) > size_bytes) {
        if (ftruncate(file->fd, (off_t)size_bytes) != 0)
            return errno_to_err(errno);
        atomic_store(&file->size_bytes, size_bytes);
    }
    return fsync(file->fd) == 0 ? GFS_OK : GFS_ERR_IO;
}

void segment_file_trim(struct segment_file *file)
{
    /* When it fails, blocks stay taken until the file is removed. */
    (void)!ftruncate(file->fd, (off_t)segment_file_size(file));
    if (file->writes >= 0)
        close(file->writes);
    file->writes = -1;
}

void segment_file_note(const struct segment_file *file, const void *bytes, size_t len_bytes)
{
    int fd = open(file->note, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    if (fd < 0)
        return;
    bool whole = write(fd, bytes, len_bytes) == (ssize_t)len_bytes;
    close(fd);
    if (!whole)
        unlink(file->note);
}

/* ---- reading -----------------------------------------------------------------------------------
 */

enum gfs_err segment_file_noted(const struct segment_file *file, size_t max_bytes,
                                uint8_t **ret_bytes, size_t *ret_len_bytes)
{
    struct stat info;
    uint8_t *bytes = NULL;
    int fd = open(file->note, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return GFS_ERR_NOT_FOUND;
    bool whole = fstat(fd, &info) == 0 && info.st_size > 0 && (uint64_t)info.st_size <= max_bytes &&
                 (bytes = malloc((size_t)info.st_size)) != NULL &&
                 read(fd, bytes, (size_t)info.st_size) == info.st_size;
    close(fd);
    if (!whole) {
        free(bytes);
        return GFS_ERR_NOT_FOUND;
    }
    *ret_bytes = bytes;
    *ret_len_bytes = (size_t)info.st_size;
    return GFS_OK;
}

enum gfs_err segment_file_read(const struct segment_file *file, uint64_t at, void *ret_bytes,
                               size_t len_bytes, size_t *ret_len_bytes)
{
    uint8_t *bytes = ret_bytes;
    size_t done = 0;
    while (done < len_bytes) {
        ssize_t got = pread(file->fd, bytes + done, len_bytes - done, (off_t)(at + done));
        if (got < 0 && errno == EINTR)
            continue;
        if (got < 0)
            return errno_to_err(errno);
        if (got == 0)
            break;
        done += (size_t)got;
    }
    *ret_len_bytes = done;
    return GFS_OK;
}

static uint8_t *map_get(struct segment_file *file)
{
    uint8_t *map = atomic_load(&file->map);
    if (map != NULL) {
        return map;
    }
    uint8_t *made = mmap(NULL, SEGMENT_MAP_BYTES, PROT_READ, MAP_SHARED, file->fd, 0);
    if (made == MAP_FAILED) {
        return NULL;
    }
    if (atomic_compare_exchange_strong(&file->map, &map, made)) {
        return made;
    }
    munmap(made, SEGMENT_MAP_BYTES);
    return map;
}

static bool is_resident(uint8_t *map, uint64_t at, uint64_t end)
{
    unsigned char states[SEGMENT_MINCORE_PAGES];
    size_t page_bytes = (size_t)getpagesize();
    for (at -= at % page_bytes; at < end; at += sizeof(states) * page_bytes) {
        size_t count = (size_t)(end - at + page_bytes - 1) / page_bytes;
        count = count < sizeof(states) ? count : sizeof(states);
        if (mincore(map + at, count * page_bytes, states) != 0) {
            return false;
        }
        for (size_t i = 0; i < count; i++) {
            if (!(states[i] & 1)) {
                return false;
            }
        }
    }
    return true;
}

const uint8_t *segment_file_cached(struct segment_file *file, uint64_t at, size_t len_bytes)
{
    uint64_t end = at + len_bytes;
    if (end > SEGMENT_MAP_BYTES || end > segment_file_size(file)) {
        return NULL;
    }
    uint8_t *map = map_get(file);
    return map != NULL && is_resident(map, at, end) ? map + at : NULL;
}

static atomic_bool *was_read_at(struct segment_file *file, uint64_t at)
{
    return &file->was_read[at / SEGMENT_DIRECT_MIN_BYTES % SEGMENT_READ_UNITS];
}

/* Neighbouring ranges share the units at their ends, so the middle one stands for the range. */
bool segment_file_note_read(struct segment_file *file, uint64_t at, size_t len_bytes)
{
    return !atomic_exchange(was_read_at(file, at + len_bytes / 2), true);
}

/* A descriptor for each read costs little beside the read, and none is held by idle segments. */
bool segment_file_read_direct(const struct segment_file *file, uint64_t at, void *ret_bytes,
                              size_t len_bytes, size_t *ret_len_bytes)
{
    int fd = open(file->path, O_RDONLY | O_DIRECT | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    ssize_t got = pread(fd, ret_bytes, len_bytes, (off_t)at);
    close(fd);
    if (got < 0) {
        return false;
    }
    *ret_len_bytes = (size_t)got;
    return true;
}

void segment_file_read_ahead(struct segment_file *file, uint64_t at, size_t len_bytes)
{
    uint64_t size = segment_file_size(file); /* past it a direct write may be under way */
    uint64_t end = at + len_bytes < size ? at + len_bytes : size;
    /* A direct read would fetch the same bytes a second time. */
    for (uint64_t unit = at - at % SEGMENT_DIRECT_MIN_BYTES; unit < end;
         unit += SEGMENT_DIRECT_MIN_BYTES) {
        atomic_store(was_read_at(file, unit), true);
    }
    for (; at < end; at += SEGMENT_ADVICE_BYTES) {
        uint64_t step = end - at < SEGMENT_ADVICE_BYTES ? end - at : SEGMENT_ADVICE_BYTES;
        posix_fadvise(file->fd, (off_t)at, (off_t)step, POSIX_FADV_WILLNEED);
    }
}
