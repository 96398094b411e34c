/* warmup: has a mount fetch files into its disk cache. It does not connect itself. Layer 7. */
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <inttypes.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/gfsctl/tree/tree.h"
#include "common/mounts/mounts.h"
#include "files.h"

#define PART_BYTES (UINT64_C(4) * CACHE_WARM_BYTES)
#define UNSTABLE_WAIT_MS                                                    \
    20000U /* in all; the lease of a file that was just written ends sooner \
            */
#define UNSTABLE_POLL_US 250000U
#define DISK_BLOCK_BYTES 4096U

struct warmup {
    const struct ctl *ctl;
    struct tally tally; /* its lock also guards the rest, and each file */
    uint64_t files, fetched_bytes;
    uint64_t wait_until_ms; /* 0: nothing was unstable yet */
    enum ctl_exit result;
};

struct file {
    char *path;
    int fd;
    uint64_t size_bytes;
    uint64_t refs;
    const char *failure; /* NULL: none so far */
};

struct part {
    struct file *file;
    uint64_t offset;
};

static const char *describe(int flags)
{
    if (flags & CACHE_WARM_UNSUPPORTED) {
        return "not cached: the master is too old";
    }
    if (flags & CACHE_WARM_ENCRYPTED) {
        return "not cached: it requires encryption";
    }
    if (flags & CACHE_WARM_DISK) {
        return "not cached: the cache's disk is full or failing";
    }
    return flags & CACHE_WARM_UNSTABLE ? "not cached: it is being written" : NULL;
}

static bool may_wait(struct warmup *warmup)
{
    pthread_mutex_lock(&warmup->tally.lock);
    if (warmup->wait_until_ms == 0) {
        warmup->wait_until_ms = progress_now_ms() + UNSTABLE_WAIT_MS;
    }
    bool has_time = progress_now_ms() < warmup->wait_until_ms;
    pthread_mutex_unlock(&warmup->tally.lock);
    return has_time;
}

static void warm_range(struct warmup *warmup, struct file *file, uint64_t offset)
{
    int flags = ioctl(file->fd, CACHE_WARM_IOCTL, &offset);
    while (flags > 0 && (flags & CACHE_WARM_UNSTABLE) && may_wait(warmup)) {
        usleep(UNSTABLE_POLL_US);
        flags = ioctl(file->fd, CACHE_WARM_IOCTL, &offset);
    }
    const char *failure = flags < 0 ? strerror(errno) : describe(flags);
    uint64_t len_bytes = MIN(file->size_bytes - offset, CACHE_WARM_BYTES);
    pthread_mutex_lock(&warmup->tally.lock);
    if (failure != NULL) {
        file->failure = failure;
    } else {
        warmup->tally.bytes += len_bytes;
        warmup->fetched_bytes += flags & CACHE_WARM_FETCHED ? len_bytes : 0;
        progress_update(&warmup->tally.progress, warmup->tally.bytes);
    }
    pthread_mutex_unlock(&warmup->tally.lock);
}

static void fail(struct warmup *warmup, const char *path, const char *why)
{
    pthread_mutex_lock(&warmup->tally.lock);
    warmup->result = ctl_fail(warmup->ctl, "%s: %s", path, why);
    pthread_mutex_unlock(&warmup->tally.lock);
}

static void file_unref(struct warmup *warmup, struct file *file)
{
    pthread_mutex_lock(&warmup->tally.lock);
    bool is_last = --file->refs == 0;
    warmup->files += is_last && file->failure == NULL;
    pthread_mutex_unlock(&warmup->tally.lock);
    if (!is_last) {
        return;
    }
    if (file->failure != NULL) {
        fail(warmup, file->path, file->failure);
    }
    close(file->fd);
    free(file->path);
    free(file);
}

static void warm_part(void *arg, unsigned worker, void *take_part)
{
    struct part *part = take_part;
    uint64_t end = MIN(part->offset + PART_BYTES, part->file->size_bytes);
    for (uint64_t offset = part->offset; offset < end; offset += CACHE_WARM_BYTES) {
        warm_range(arg, part->file, offset);
    }
    file_unref(arg, part->file);
    free(part);
}

static void add_file(struct warmup *warmup, const FTSENT *entry)
{
    int fd = open(entry->fts_path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        fail(warmup, entry->fts_path, strerror(errno));
        return;
    }
    uint64_t size_bytes = (uint64_t)entry->fts_statp->st_size;
    struct file *file = ctl_alloc(sizeof(*file));
    *file = (struct file){.path = ctl_escape(entry->fts_path, false),
                          .fd = fd,
                          .size_bytes = size_bytes,
                          .refs = howmany(size_bytes, PART_BYTES) + 1};
    for (uint64_t offset = 0; offset < size_bytes; offset += PART_BYTES) {
        struct part *part = ctl_alloc(sizeof(*part));
        *part = (struct part){file, offset};
        jobs_add(warmup->tally.jobs, part);
    }
    file_unref(warmup, file);
}

/* The size of the cache; 0 after a failure. */
static uint64_t find_cache(struct warmup *warmup, const char *path)
{
    uint64_t cache_bytes = 0;
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        fail(warmup, path, strerror(errno));
        return 0;
    }
    if (ioctl(fd, CACHE_SIZE_IOCTL, &cache_bytes) != 0) {
        fail(warmup, path, "not in a mount with a disk cache; see gfs-mount -o cache_dir");
    }
    close(fd);
    return cache_bytes;
}

/* In the cache, a file ends with its CRCs and is rounded up to the disk's blocks. */
static uint64_t cached_bytes(const struct stat *st)
{
    uint64_t bytes = MIN((uint64_t)st->st_blocks * 512, (uint64_t)st->st_size);
    return bytes > 0 ? roundup(bytes + 1, DISK_BLOCK_BYTES) : 0;
}

/* Stops when the cache is full, because more would only replace what it has just fetched. */
static void add_tree(struct warmup *warmup, const char *path, uint64_t *inout_bytes)
{
    uint64_t cache_bytes = find_cache(warmup, path);
    char *paths[] = {ctl_escape(path, false), NULL};
    const int how = FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR | FTS_XDEV;
    void *seen = NULL;
    FTS *tree = cache_bytes > 0 ? fts_open(paths, how, NULL) : NULL;
    for (const FTSENT *entry; tree != NULL && (entry = fts_read(tree)) != NULL;) {
        const struct stat *st = entry->fts_statp;
        if (entry->fts_info == FTS_DNR || entry->fts_info == FTS_ERR || entry->fts_info == FTS_NS) {
            fail(warmup, entry->fts_path, strerror(entry->fts_errno));
        } else if (entry->fts_info == FTS_F &&
                   (st->st_nlink <= 1 || !seen_before(&seen, &st->st_ino, sizeof st->st_ino))) {
            *inout_bytes += cached_bytes(st);
            if (*inout_bytes > cache_bytes) {
                fail(warmup, entry->fts_path, "stopped here, because the data exceeds cache_size");
                break;
            }
            add_file(warmup, entry);
        }
    }
    if (tree != NULL) {
        fts_close(tree);
    }
    tdestroy(seen, free);
    free(paths[0]);
}

static void report(const struct warmup *warmup)
{
    if (warmup->ctl->json) {
        cJSON *object = out_object();
        out_add_u64(object, "files", warmup->files);
        out_add_u64(object, "bytes", warmup->tally.bytes);
        out_add_u64(object, "fetched_bytes", warmup->fetched_bytes);
        out_json(object);
        return;
    }
    printf("%s in %s cached, %s of it fetched now\n", OUT_SIZE(warmup->tally.bytes),
           OUT_COUNT(warmup->files, "file"), OUT_SIZE(warmup->fetched_bytes));
}

static enum ctl_exit warmup_run(struct ctl *ctl)
{
    struct warmup warmup = {.ctl = ctl};
    if (!tally_begin(&warmup.tally, ctl, ctl->args[0], warm_part, &warmup)) {
        return CTL_FAILED;
    }
    uint64_t added_bytes = 0;
    for (int i = 0; i < ctl->arg_count; i++) {
        add_tree(&warmup, ctl->args[i], &added_bytes);
    }
    jobs_end(warmup.tally.jobs);
    progress_end(&warmup.tally.progress, warmup.tally.bytes, true);
    if (warmup.result == CTL_OK || warmup.files > 0) {
        report(&warmup);
    }
    return warmup.result;
}

COMMAND("warmup", "LOCAL...", "fetch files into the disk cache of a mount",
        "LOCAL is a file or a directory tree in a mount with -o cache_dir. Symbolic links inside a "
        "tree are not followed. It fails for files that cannot be cached, and stops before the "
        "first file that would exceed cache_size. See docs/reference/mount.md.",
        "gfsctl warmup /mnt/gfs/datasets/images", (CTL_WITH(LOCAL)), 1, -1, ctl_no_check,
        warmup_run, COPY, 9);
