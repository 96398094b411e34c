/*
 * log: key=value lines to stderr, one per event, by shells only; libraries do not log. Floor 2.
 *   2026-01-31T12:00:00.123Z level=info event=chunkserver_up server=... addr=... msg="..."
 * or, for programs that collect logs,
 *   {"time":"2026-01-31T12:00:00.123Z","level":"info","event":"chunkserver_up","server":...}
 * Thread-safe, one write(2) a line, fields cut at 2 KiB, values quoted where needed.
 */
#ifndef COMMON_LOG_H
#define COMMON_LOG_H

#include <stdbool.h>
#include <stdint.h>

enum log_level { LOG_DEBUG, LOG_INFO, LOG_WARN, LOG_ERROR };

/* From now on logging never blocks: lines are queued for a thread of their own, and dropped when
 * the queue is full. So is whatever is printed to the stream stderr. exit() and crashes flush the
 * queue. Other threads must not use stderr meanwhile. A forked child must not log. */
void log_start_writer(void);
/* Call before _exit and exec. Waits for queued lines, but not for a log that is stalled. */
void log_flush(void);
uint64_t log_dropped(void); /* lines, since log_start_writer */

void log_set_level(enum log_level level);
void log_set_json(bool json);
/* Gets each line ("event=NAME key=value...") instead of stderr, unless the format is JSON. False:
 * the line goes to stderr after all. */
typedef bool log_sink_fn(int level, const char *event, const char *text);
void log_set_sink(log_sink_fn *sink);
/* debug, info, warn or error. False: no such level. */
bool log_level_parse(const char *name, enum log_level *ret_level);
const char *log_level_name(enum log_level level);
/* From log_events.tbl or gfs_events.tbl. NULL: the event has no row, and is logged without msg. */
const char *log_sentence(const char *event);
/* fmt gives space-separated key=value pairs; a value that may hold spaces is written with %s inside
 * quotes by the caller: log_event(LOG_INFO, "put", "path=\"%s\" bytes=%llu", ...). Control bytes
 * are replaced. */
void log_event(enum log_level level, const char *event, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Writes one line for a person to stderr, without time or level, whatever the log's format. The
 * text is escaped as by escape_text, and the newline is added. */
void log_plain(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* Writes one line to stdout, after the earlier lines of the log. The newline is added. */
void log_stdout(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

#endif
