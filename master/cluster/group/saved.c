#include "saved.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/kv/kv.h"
#include "common/loop/loop.h"
#include "common/process/process.h"

#define SAVED_PATH_BYTES 4400
/* Roughly the most that is replayed at a start, and the log's size beyond the entries it keeps. */
#define SAVED_EVERY_BYTES (24u << 20)

struct saved {
    struct kv *kv;
    char dir[SAVED_PATH_BYTES];
    struct loop *loop; /* who is told */
    void (*on_saved)(void *arg, uint64_t index);
    void *arg;
    uint64_t every;
    uint64_t at_start;
    uint64_t whole;
    struct loop *disk;

    /* Owned by the caller of saved_step. */
    uint64_t index;
    size_t size_bytes;
    uint64_t begun; /* what the last flush was for */

    /* Handed over by tasks, while busy. */
    struct loop_task flush;
    struct loop_task tell;
    atomic_bool busy;
    uint64_t flushing;
    _Atomic uint64_t noted;
};

/* ---- APPLIED ------------------------------------------------------------------------------- */
static enum gfs_err saved_read(const char *dir, uint64_t *ret_index, uint64_t *ret_whole)
{
    char path[SAVED_PATH_BYTES + 16], text[96] = "", end;
    unsigned long long index, whole = 0;
    snprintf(path, sizeof(path), "%s/APPLIED", dir);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        *ret_index = *ret_whole = 0;
        return errno == ENOENT ? GFS_OK : GFS_ERR_IO;
    }
    ssize_t len = read(fd, text, sizeof(text) - 1);
    close(fd);
    if (len < 0) {
        return GFS_ERR_IO;
    }
    if ((sscanf(text, "applied=%llu%c", &index, &end) != 2 || end != '\n') &&
        (sscanf(text, "applied=%llu whole=%llu%c", &index, &whole, &end) != 3 || end != '\n')) {
        return GFS_ERR_CORRUPT;
    }
    *ret_index = index;
    *ret_whole = whole;
    return GFS_OK;
}

/* The log is cut according to this file, so a power cut must not bring back an older one. */
enum gfs_err saved_file(const char *dir, const char *name, const void *data, size_t len_bytes)
{
    char path[SAVED_PATH_BYTES + 32];
    snprintf(path, sizeof(path), "%s/%s", dir, name);
    return whole_file_replace(path, 0640, data, len_bytes) ? GFS_OK : GFS_ERR_LOCAL;
}

enum gfs_err saved_write(const char *dir, uint64_t index, uint64_t whole)
{
    char text[96];
    int len = snprintf(text, sizeof(text), "applied=%llu", (unsigned long long)index);
    if (whole > index) {
        len += snprintf(text + len, sizeof(text) - (size_t)len, " whole=%llu",
                        (unsigned long long)whole);
    }
    text[len++] = '\n';
    return saved_file(dir, "APPLIED", text, (size_t)len);
}

/* ---- flushing ------------------------------------------------------------------------------ */
static bool saved_flush(struct saved *saved)
{
    if (!kv_hold(saved->kv)) {
        return false;
    }
    enum gfs_err err = kv_flush(saved->kv);
    kv_let_go(saved->kv);
    return err == GFS_OK;
}

static void saved_on_flush(struct loop_task *task)
{
    struct saved *saved = container_of(task, struct saved, flush);
    if (saved_flush(saved) && saved_write(saved->dir, saved->flushing, saved->whole) == GFS_OK) {
        atomic_store(&saved->noted, saved->flushing);
    } else {
        log_event(LOG_WARN, "applied_not_noted", "index=%llu hint=\"tried again\"",
                  (unsigned long long)saved->flushing);
    }
    loop_post(saved->loop, &saved->tell);
}

static void saved_on_tell(struct loop_task *task)
{
    struct saved *saved = container_of(task, struct saved, tell);
    uint64_t noted = atomic_load(&saved->noted);
    atomic_store(&saved->busy, false);
    saved->on_saved(saved->arg, noted);
}

void saved_step(struct saved *saved, uint64_t index, size_t size_bytes)
{
    saved->index = index;
    saved->size_bytes += size_bytes;
    if (atomic_load(&saved->busy) ||
        (index - saved->begun < saved->every && saved->size_bytes < SAVED_EVERY_BYTES)) {
        return;
    }
    saved->begun = saved->flushing = index;
    saved->size_bytes = 0;
    atomic_store(&saved->busy, true);
    loop_post(saved->disk, &saved->flush);
}

/* ---- life ---------------------------------------------------------------------------------- */
enum gfs_err saved_new(struct kv *kv, const char *dir, uint32_t every, struct loop *loop,
                       void (*on_saved)(void *arg, uint64_t index), void *arg,
                       struct saved **ret_saved)
{
    struct saved *saved = calloc(1, sizeof(*saved));
    if (saved == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    saved->kv = kv;
    saved->loop = loop;
    saved->on_saved = on_saved;
    saved->arg = arg;
    saved->every = every;
    saved->flush.fn = saved_on_flush;
    saved->tell.fn = saved_on_tell;
    int len = snprintf(saved->dir, sizeof(saved->dir), "%s", dir);
    enum gfs_err err = (size_t)len >= sizeof(saved->dir) ? GFS_ERR_NAME_TOO_LONG : GFS_OK;
    if (err == GFS_OK) {
        err = saved_read(dir, &saved->at_start, &saved->whole);
    }
    if (err == GFS_OK) {
        err = loop_new("saved", &saved->disk);
    }
    if (err == GFS_OK) {
        err = loop_start(saved->disk);
    }
    if (err != GFS_OK) {
        loop_free(saved->disk);
        free(saved);
        return err;
    }
    saved->index = saved->begun = saved->at_start;
    saved->noted = saved->at_start;
    *ret_saved = saved;
    return GFS_OK;
}

void saved_stop(struct saved *saved)
{
    if (saved != NULL) {
        loop_free(saved->disk);
        saved->disk = NULL;
    }
}

void saved_free(struct saved *saved)
{
    if (saved == NULL) {
        return;
    }
    saved_stop(saved);
    if (saved->index > saved->noted && saved_flush(saved) &&
        saved_write(saved->dir, saved->index, saved->whole) != GFS_OK) {
        log_event(LOG_WARN, "applied_not_noted", "hint=\"the next start takes a little longer\"");
    }
    free(saved);
}

uint64_t saved_index(const struct saved *saved)
{
    return saved->at_start;
}

uint64_t saved_whole(const struct saved *saved)
{
    return saved->whole;
}
