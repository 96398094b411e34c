/* log: one line, one write. Level and format are the only state, and are the process's own. */
#include "log.h"

#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/base.h"
#include "log_json.h"

#define LOG_LINE_BYTES  2048
#define LOG_PLAIN_BYTES 9216 /* two paths and a sentence */

static atomic_int log_least = LOG_INFO;
static atomic_bool log_is_json;
static _Atomic(log_sink_fn *) log_sink; /* NULL: stderr */

static const char *const log_names[] = {"debug", "info", "warn", "error"}; /* by level */

void log_set_level(enum log_level level)
{
    atomic_store(&log_least, (int)level);
}

void log_set_json(bool json)
{
    atomic_store(&log_is_json, json);
}

void log_set_sink(log_sink_fn *sink)
{
    atomic_store(&log_sink, sink);
}

bool log_level_parse(const char *name, enum log_level *ret_level)
{
    for (size_t i = 0; i < sizeof(log_names) / sizeof(log_names[0]); i++) {
        if (strcasecmp(name, log_names[i]) == 0) {
            *ret_level = (enum log_level)i;
            return true;
        }
    }
    return false;
}

const char *log_level_name(enum log_level level)
{
    return log_names[level];
}

static size_t log_head(char *line, size_t line_bytes, enum log_level level, const char *event)
{
    struct timespec now;
    struct tm utc;
    size_t len;
    int more;

    clock_gettime(CLOCK_REALTIME, &now);
    gmtime_r(&now.tv_sec, &utc);
    len = strftime(line, line_bytes, "%Y-%m-%dT%H:%M:%S", &utc);
    more = snprintf(line + len, line_bytes - len, ".%03dZ level=%s event=%s",
                    (int)(now.tv_nsec / 1000000), log_names[level], event);
    if (more > 0)
        len += (size_t)more;
    return len < line_bytes ? len : line_bytes - 1;
}

static void log_write(const char *line, size_t len)
{
    ssize_t put = write(STDERR_FILENO, line, len);

    (void)put; /* nobody is left to tell */
}

void log_event(enum log_level level, const char *event, const char *fmt, ...)
{
    char line[LOG_LINE_BYTES], fields[LOG_LINE_BYTES];
    size_t len;
    va_list args;

    if ((int)level < atomic_load(&log_least))
        return;
    len = log_head(line, sizeof(line) - 2, level, event);
    if (fmt && fmt[0]) {
        line[len++] = ' ';
        va_start(args, fmt);
        vsnprintf(fields, sizeof(fields), fmt, args);
        va_end(args);
        len += escape_text(line + len, sizeof(line) - 1 - len, fields);
    }
    log_sink_fn *sink = atomic_load(&log_is_json) ? NULL : atomic_load(&log_sink);
    line[len] = '\0';
    if (sink && sink((int)level, event, strstr(line, "event=")))
        return;
    if (atomic_load(&log_is_json)) {
        char json[LOG_JSON_BYTES(LOG_LINE_BYTES)];

        len = log_json(line, json);
        json[len++] = '\n';
        log_write(json, len);
        return;
    }
    line[len++] = '\n';
    log_write(line, len);
}

void log_plain(const char *fmt, ...)
{
    char text[LOG_PLAIN_BYTES], line[LOG_PLAIN_BYTES];
    va_list args;

    va_start(args, fmt);
    vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    size_t len = escape_text(line, sizeof(line), text);
    line[len++] = '\n';
    log_write(line, len);
}
