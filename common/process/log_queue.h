/*
 * log_queue: a bounded queue of lines, and a thread that writes them in order, so that no other
 * thread waits for a full pipe or a hung disk. A queue lasts as long as the process. Layer 2.
 */
#ifndef COMMON_LOG_QUEUE_H
#define COMMON_LOG_QUEUE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LOG_QUEUE_BYTES    (512u << 10) /* may wait, while as many are being written */
#define LOG_QUEUE_STALL_MS 2000u
#define LOG_QUEUE_FLUSH_MS 5000u

/* Both functions run on the queue's thread and may block. False: the write failed. */
struct log_output {
    const char *thread_name;
    bool (*write)(int kind, const char *line, size_t len); /* a NUL follows the line */
    bool (*report_dropped)(uint64_t count); /* called where the lines are missing; may be NULL */
};

struct log_queue;
/* NULL: there is no memory or no thread for it. */
struct log_queue *log_queue_start(const struct log_output *output);
/* Any thread. Drops the line if the queue is full. kind is passed on to the output. */
void log_queue_add(struct log_queue *queue, int kind, const char *line, size_t len);
/* Waits until the lines added so far are written. Gives up after LOG_QUEUE_FLUSH_MS, or once a
 * single write has taken LOG_QUEUE_STALL_MS. Async-signal-safe; NULL is fine. */
void log_queue_flush(const struct log_queue *queue);
/* Lines that did not fit or could not be written. NULL is fine. */
uint64_t log_queue_dropped(const struct log_queue *queue);

#endif
