/*
 * There are two buffers: lines are added to one while the other is written. Callers never wait for
 * the disk: the lock is held to copy a line, or to exchange the buffers. The thread is woken by the
 * first line only, and then waits briefly for more.
 */
#include "audit_writer.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "audit_file.h"
#include "common/base/base.h"
#include "common/loop/loop.h"
#include "common/process/process.h"

#define GATHER_MS   50u
#define FRAME_BYTES 128u /* of a line, besides its text */
#define OUT_BYTES   (128u << 10)

_Static_assert(OUT_BYTES > AUDIT_LINE_BYTES + FRAME_BYTES, "the longest line fits");

/* Lines packed back to back, each only as long as its text. Untouched memory costs nothing. */
struct lines {
    char *data; /* AUDIT_QUEUE_BYTES */
    size_t bytes;
};

struct audit_writer {
    pthread_t thread;
    _Atomic uint64_t left_out; /* lines, since the last that was written */

    pthread_mutex_t lock;
    pthread_cond_t wake;          /* for the thread */
    pthread_cond_t idle;          /* for audit_writer_flush */
    struct lines next;            /* lock */
    bool is_writing;              /* lock */
    bool is_hurried, is_stopping; /* lock */
    bool is_left;                 /* lock; the thread must free the writer */

    /* The thread's. */
    struct lines now;
    struct audit_file file;
    bool has_failed; /* the failure is logged already */
    uint64_t out_lines, out_left_out;
    size_t out_bytes;
    char out[OUT_BYTES];
};

/* Distance from a line in a buffer to the next one. */
static size_t step_of(const struct audit_line *line)
{
    return (offsetof(struct audit_line, text) + line->text_bytes + 7) & ~(size_t)7;
}

/* ---- the thread ------------------------------------------------------------------------------ */

static void tell_failure(struct audit_writer *writer, bool has_failed, int why)
{
    if (has_failed == writer->has_failed)
        return;
    writer->has_failed = has_failed;
    if (has_failed)
        log_event(
            LOG_ERROR, "audit_failed",
            "path=\"%s\" why=\"%s\" hint=\"audit records are dropped until it can be written\"",
            writer->file.path, strerror(why));
    else
        log_event(LOG_INFO, "audit_goes_on", "path=\"%s\"", writer->file.path);
}

static void put_out(struct audit_writer *writer)
{
    bool done;

    if (writer->out_bytes == 0)
        return;
    done = audit_file_open(&writer->file) &&
           audit_file_write(&writer->file, writer->out, writer->out_bytes);
    tell_failure(writer, !done, errno);
    if (!done)
        atomic_fetch_add(&writer->left_out, writer->out_lines + writer->out_left_out);
    writer->out_bytes = 0;
    writer->out_lines = writer->out_left_out = 0;
}

static size_t frame(char *to, int64_t time_ms)
{
    char date[TEXT_DATE_BYTES];

    text_iso_date(time_ms, date);
    return (size_t)snprintf(to, FRAME_BYTES, "{\"time\":\"%s\",", date);
}

static void write_line(struct audit_writer *writer, const struct audit_line *line)
{
    size_t most_bytes = line->text_bytes + FRAME_BYTES;
    uint64_t left_out;
    char *to;

    if (writer->out_bytes + most_bytes > sizeof(writer->out) ||
        writer->out_bytes + most_bytes > writer->file.max_bytes)
        put_out(writer);
    left_out = atomic_exchange(&writer->left_out, 0);
    to = writer->out + writer->out_bytes;
    to += frame(to, line->time_ms);
    memcpy(to, line->text, line->text_bytes);
    to += line->text_bytes;
    if (left_out > 0)
        to += sprintf(to, ",\"left_out\":%" PRIu64, left_out);
    *to++ = '}';
    *to++ = '\n';
    writer->out_bytes = (size_t)(to - writer->out);
    writer->out_lines++;
    writer->out_left_out += left_out;
}

static void write_all(struct audit_writer *writer)
{
    size_t at = 0;

    while (at < writer->now.bytes) {
        const struct audit_line *line = (const void *)(writer->now.data + at);

        write_line(writer, line);
        at += step_of(line);
    }
    put_out(writer);
}

/* Lock held. False: the writer is stopping and no lines are left. */
static bool wait_for_lines(struct audit_writer *writer)
{
    struct lines empty = {writer->now.data, 0};
    struct timespec until;

    while (writer->next.bytes == 0 && !writer->is_stopping)
        pthread_cond_wait(&writer->wake, &writer->lock);
    until = clock_after_us(GATHER_MS * 1000ULL);
    while (!writer->is_hurried && !writer->is_stopping &&
           pthread_cond_timedwait(&writer->wake, &writer->lock, &until) == 0)
        continue;
    writer->now = writer->next;
    writer->next = empty;
    return writer->now.bytes > 0;
}

/* Lock held. */
static bool is_idle(const struct audit_writer *writer)
{
    return writer->next.bytes == 0 && !writer->is_writing;
}

static void release(struct audit_writer *writer)
{
    pthread_cond_destroy(&writer->idle);
    pthread_cond_destroy(&writer->wake);
    pthread_mutex_destroy(&writer->lock);
    audit_file_release(&writer->file);
    free(writer->now.data);
    free(writer->next.data);
    free(writer);
}

static void *run(void *arg)
{
    struct audit_writer *writer = arg;
    bool is_left;

    pthread_setname_np(pthread_self(), "audit");
    pthread_mutex_lock(&writer->lock);
    while (wait_for_lines(writer)) {
        writer->is_writing = true;
        pthread_mutex_unlock(&writer->lock);
        write_all(writer);
        pthread_mutex_lock(&writer->lock);
        writer->is_writing = false;
        if (is_idle(writer)) {
            writer->is_hurried = false;
            pthread_cond_broadcast(&writer->idle);
        }
    }
    is_left = writer->is_left;
    pthread_mutex_unlock(&writer->lock);
    if (is_left)
        release(writer);
    return NULL;
}

/* ---- life ------------------------------------------------------------------------------------ */

static void init_locks(struct audit_writer *writer)
{
    pthread_mutex_init(&writer->lock, NULL);
    clock_cond_init(&writer->wake);
    clock_cond_init(&writer->idle);
}

static enum gfs_err start(struct audit_writer *writer)
{

    writer->now.data = malloc(AUDIT_QUEUE_BYTES);
    writer->next.data = malloc(AUDIT_QUEUE_BYTES);
    if (!writer->now.data || !writer->next.data)
        return GFS_ERR_NO_MEMORY;
    return thread_start_masked(run, writer, &writer->thread) == 0 ? GFS_OK : GFS_ERR_NO_MEMORY;
}

enum gfs_err audit_writer_new(const char *dir, uint64_t file_bytes, uint32_t files,
                              struct audit_writer **ret_writer)
{
    struct audit_writer *writer = calloc(1, sizeof(*writer));
    enum gfs_err err = GFS_ERR_NAME_TOO_LONG;

    if (!writer)
        return GFS_ERR_NO_MEMORY;
    init_locks(writer);
    if (audit_file_init(&writer->file, dir, file_bytes, files))
        err = start(writer);
    if (err)
        release(writer);
    else
        *ret_writer = writer;
    return err;
}

void audit_writer_free(struct audit_writer *writer)
{
    pthread_t thread;
    bool is_done;

    if (!writer)
        return;
    thread = writer->thread;
    is_done = audit_writer_flush(writer);
    pthread_mutex_lock(&writer->lock);
    writer->is_stopping = true;
    writer->is_left = !is_done;
    pthread_cond_signal(&writer->wake);
    pthread_mutex_unlock(&writer->lock);
    if (!is_done) {
        pthread_detach(thread);
        return;
    }
    pthread_join(thread, NULL);
    release(writer);
}

/* ---- any thread ------------------------------------------------------------------------------ */

void audit_writer_leave_out(struct audit_writer *writer)
{
    atomic_fetch_add(&writer->left_out, 1);
}

void audit_writer_push(struct audit_writer *writer, const struct audit_line *line)
{
    size_t step = step_of(line);
    bool has_room;

    pthread_mutex_lock(&writer->lock);
    has_room = writer->next.bytes + step <= AUDIT_QUEUE_BYTES;
    if (has_room) {
        if (writer->next.bytes == 0)
            pthread_cond_signal(&writer->wake);
        memcpy(writer->next.data + writer->next.bytes, line,
               offsetof(struct audit_line, text) + line->text_bytes);
        writer->next.bytes += step;
    }
    pthread_mutex_unlock(&writer->lock);
    if (!has_room)
        audit_writer_leave_out(writer);
}

bool audit_writer_flush(struct audit_writer *writer)
{
    struct timespec until = clock_after_us(AUDIT_FLUSH_MS * 1000ULL);
    bool is_done;

    pthread_mutex_lock(&writer->lock);
    writer->is_hurried = !is_idle(writer);
    pthread_cond_signal(&writer->wake);
    while (!is_idle(writer) &&
           pthread_cond_timedwait(&writer->idle, &writer->lock, &until) != ETIMEDOUT)
        continue;
    is_done = is_idle(writer);
    pthread_mutex_unlock(&writer->lock);
    return is_done;
}
