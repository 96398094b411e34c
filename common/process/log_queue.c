/* There are two batches: lines are added to one while the other is written. The lock is held only
 * to copy a line or to exchange the batches. */
#include "log_queue.h"

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/base.h"

struct header {
    int kind;
    uint32_t len;
};

struct batch {
    size_t used_bytes;
    uint64_t lines;
    uint64_t dropped;           /* lines that came after the last one in data */
    char data[LOG_QUEUE_BYTES]; /* for each line: header, text, NUL */
};

struct log_queue {
    const struct log_output *output;

    pthread_mutex_t lock;
    pthread_cond_t has_lines;
    struct batch *filling; /* under the lock */

    _Atomic uint64_t added, finished; /* both include the dropped lines */
    _Atomic uint64_t dropped;
    _Atomic uint64_t writing_since_ms; /* 0: the thread is idle */

    uint64_t unreported; /* the queue's thread only */
    struct batch batches[2];
};

static uint64_t now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static struct batch *take_batch(struct log_queue *queue)
{
    pthread_mutex_lock(&queue->lock);
    while (queue->filling->lines == 0) {
        pthread_cond_wait(&queue->has_lines, &queue->lock);
    }
    struct batch *taken = queue->filling;
    struct batch *next = &queue->batches[taken == &queue->batches[0]];
    next->used_bytes = 0;
    next->lines = 0;
    next->dropped = 0;
    queue->filling = next;
    pthread_mutex_unlock(&queue->lock);
    return taken;
}

static void report_dropped(struct log_queue *queue)
{
    const struct log_output *output = queue->output;
    if (queue->unreported > 0 && output->report_dropped != NULL &&
        output->report_dropped(queue->unreported)) {
        queue->unreported = 0;
    }
}

static void write_batch(struct log_queue *queue, const struct batch *batch)
{
    struct header header;
    for (size_t at = 0; at < batch->used_bytes; at += sizeof(header) + header.len + 1) {
        memcpy(&header, batch->data + at, sizeof(header));
        queue->writing_since_ms = now_ms();
        report_dropped(queue);
        if (!queue->output->write(header.kind, batch->data + at + sizeof(header), header.len)) {
            queue->unreported++;
            queue->dropped++;
        }
    }
    queue->unreported += batch->dropped;
    report_dropped(queue);
    queue->writing_since_ms = 0;
    queue->finished += batch->lines;
}

static void *run(void *arg)
{
    for (;;) {
        write_batch(arg, take_batch(arg));
    }
    return NULL;
}

struct log_queue *log_queue_start(const struct log_output *output)
{
    struct log_queue *queue = calloc(1, sizeof(*queue));
    if (queue == NULL) {
        return NULL;
    }
    queue->output = output;
    queue->filling = &queue->batches[0];
    pthread_mutex_init(&queue->lock, NULL);
    pthread_cond_init(&queue->has_lines, NULL);
    pthread_t thread;
    int error = thread_start_masked(run, queue, &thread);
    if (error != 0) {
        free(queue);
        return NULL;
    }
    pthread_setname_np(thread, output->thread_name);
    pthread_detach(thread);
    return queue;
}

void log_queue_add(struct log_queue *queue, int kind, const char *line, size_t len)
{
    const struct header header = {kind, (uint32_t)len};
    size_t bytes = sizeof(header) + len + 1;
    pthread_mutex_lock(&queue->lock);
    struct batch *batch = queue->filling;
    /* After one line was dropped, shorter ones are dropped too, so that there is a single gap. */
    if (batch->dropped > 0 || bytes > LOG_QUEUE_BYTES - batch->used_bytes) {
        batch->dropped++;
        queue->dropped++;
    } else {
        char *to = batch->data + batch->used_bytes;
        memcpy(to, &header, sizeof(header));
        memcpy(to + sizeof(header), line, len);
        to[bytes - 1] = '\0';
        batch->used_bytes += bytes;
    }
    batch->lines++;
    queue->added++;
    pthread_mutex_unlock(&queue->lock);
    pthread_cond_signal(&queue->has_lines);
}

static bool is_stalled(const struct log_queue *queue)
{
    uint64_t since_ms = queue->writing_since_ms;
    return since_ms != 0 && now_ms() - since_ms >= LOG_QUEUE_STALL_MS;
}

void log_queue_flush(const struct log_queue *queue)
{
    if (queue == NULL) {
        return;
    }
    uint64_t added = queue->added;
    uint64_t began_ms = now_ms();
    while (queue->finished < added && !is_stalled(queue) &&
           now_ms() - began_ms < LOG_QUEUE_FLUSH_MS) {
        (void)poll(NULL, 0, 1);
    }
}

uint64_t log_queue_dropped(const struct log_queue *queue)
{
    return queue != NULL ? queue->dropped : 0;
}
