/*
 * cs_mark: keeps the latest position in the master's history that this server has been sent, in
 * memory and in the file HISTORY. A master whose metadata lacks that position is outdated
 * (master/cluster/lineage/lineage.h). Control thread.
 *
 * The file is written at once when the master's run changes, otherwise at most every
 * MARK_SAVE_GAP_MS, and when the server stops. An older mark only proves less, so a write that
 * fails is tried again later and stops nothing.
 */
#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/process/process.h"
#include "control.pb-c.h"
#include "server.h"

#define MARK_SAVE_GAP_MS 5000U
#define MARK_MAX_BYTES   512U
#define MARK_CRC_BYTES   4U

struct mark_file {
    uint8_t bytes[MARK_CRC_BYTES + MARK_MAX_BYTES];
    size_t len_bytes;
};

struct cs_mark {
    struct chunkserver *cs;
    Gfs__HistoryMark *latest; /* NULL: none */
    struct mark_file file;    /* of `latest` */
    bool unsaved, saving, failed;
    uint64_t next_save_ms;
    char path[WHOLE_FILE_PATH_BYTES];

    /* A storage thread's while `saving`. */
    struct storepool_job job;
    struct loop_task task;
    struct mark_file written;
    int error;
};

static uint32_t crc_of(const struct mark_file *file)
{
    return crc32c(0, file->bytes + MARK_CRC_BYTES, file->len_bytes - MARK_CRC_BYTES);
}

/* NULL: it is damaged, or there is no memory. */
static Gfs__HistoryMark *unpack(const struct mark_file *file)
{
    if (file->len_bytes <= MARK_CRC_BYTES || le32_get(file->bytes) != crc_of(file)) {
        return NULL;
    }
    return gfs__history_mark__unpack(NULL, file->len_bytes - MARK_CRC_BYTES,
                                     file->bytes + MARK_CRC_BYTES);
}

static int write_file(const struct cs_mark *mark, const struct mark_file *file)
{
    return whole_file_replace(mark->path, 0640, file->bytes, file->len_bytes) ? 0 : errno;
}

static void save_done(struct loop_task *task)
{
    struct cs_mark *mark = container_of(task, struct cs_mark, task);
    mark->saving = false;
    if (mark->error != 0 && !mark->failed) {
        log_event(LOG_WARN, "history_not_saved", "file=\"%s\" error=\"%s\"", mark->path,
                  strerror(mark->error));
    }
    mark->failed = mark->error != 0;
    mark->unsaved = mark->unsaved || mark->failed;
}

static void save_run(struct storepool_job *job)
{
    struct cs_mark *mark = container_of(job, struct cs_mark, job);
    mark->error = write_file(mark, &mark->written);
    loop_post(mark->cs->control.loop, &mark->task);
}

void cs_mark_tick(struct chunkserver *cs)
{
    struct cs_mark *mark = cs->mark;
    if (!mark->unsaved || mark->saving || cs->closed || loop_now_ms() < mark->next_save_ms) {
        return;
    }
    mark->written = mark->file;
    mark->job = (struct storepool_job){.fn = save_run, .unwatched = true};
    mark->task.fn = save_done;
    mark->saving = storepool_submit(cs->pool, &mark->job) == GFS_OK;
    mark->unsaved = !mark->saving;
    mark->next_save_ms = loop_now_ms() + MARK_SAVE_GAP_MS;
}

void cs_mark_take(struct chunkserver *cs, const Gfs__HistoryMark *sent)
{
    struct cs_mark *mark = cs->mark;
    const Gfs__HistoryMark *old = cs_mark_get(cs);
    struct mark_file file;
    if (sent == NULL || sent->n_points == 0 || cs->master.outdated ||
        gfs__history_mark__get_packed_size(sent) > MARK_MAX_BYTES) {
        return;
    }
    bool is_new_run = old->n_points == 0 || sent->epoch > old->epoch;
    if (!is_new_run && (sent->points[0]->run != old->points[0]->run ||
                        sent->points[0]->position <= old->points[0]->position)) {
        return;
    }
    file.len_bytes = MARK_CRC_BYTES + gfs__history_mark__pack(sent, file.bytes + MARK_CRC_BYTES);
    le32_put(file.bytes, crc_of(&file));
    Gfs__HistoryMark *copy = unpack(&file);
    if (copy == NULL) {
        return; /* the next heartbeat brings it again */
    }
    gfs__history_mark__free_unpacked(mark->latest, NULL);
    mark->latest = copy;
    mark->file = file;
    mark->unsaved = true;
    mark->next_save_ms = is_new_run ? 0 : mark->next_save_ms;
    cs_mark_tick(cs);
}

const Gfs__HistoryMark *cs_mark_get(const struct chunkserver *cs)
{
    static const Gfs__HistoryMark none = GFS__HISTORY_MARK__INIT;
    return cs->mark->latest != NULL ? cs->mark->latest : &none;
}

enum gfs_err cs_mark_load(struct chunkserver *cs)
{
    struct cs_mark *mark = calloc(1, sizeof(*mark));
    if (mark == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    cs->mark = mark;
    mark->cs = cs;
    (void)snprintf(mark->path, sizeof(mark->path), "%s/HISTORY", cs->dir->path);
    int fd = open(mark->path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT) {
        return GFS_OK;
    }
    if (fd >= 0) {
        ssize_t len = read(fd, mark->file.bytes, sizeof(mark->file.bytes));
        close(fd);
        mark->file.len_bytes = len > 0 ? (size_t)len : 0;
        mark->latest = unpack(&mark->file);
    }
    if (mark->latest == NULL) {
        log_event(LOG_WARN, "history_unreadable", "file=\"%s\" action=ignored", mark->path);
    }
    return GFS_OK;
}

void cs_mark_drop(struct chunkserver *cs)
{
    struct cs_mark *mark = cs->mark;
    if (mark == NULL) {
        return;
    }
    if (mark->unsaved || mark->saving) {
        (void)write_file(mark, &mark->file);
    }
    gfs__history_mark__free_unpacked(mark->latest, NULL);
    free(mark);
    cs->mark = NULL;
}
