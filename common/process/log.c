/* log: one line, one write. The state is global: a process has one log. */
#include "log.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/base.h"
#include "log_json.h"
#include "log_queue.h"

#define LOG_VERBATIM    (-1) /* a line's kind, unless it is an event's level */
#define LOG_LINE_BYTES  2048
#define LOG_MSG_BYTES   256  /* in addition, so that the sentence displaces no field */
#define LOG_PLAIN_BYTES 9216 /* two paths and a sentence */

static atomic_int log_least = LOG_INFO;
static atomic_bool log_is_json;
static _Atomic(log_sink_fn *) log_sink; /* NULL: stderr */
/* NULL: lines are written by the thread that logs them. */
static _Atomic(struct log_queue *) log_stderr_queue, log_stdout_queue;
static struct sigaction log_former_actions[NSIG];

static const char *const log_names[] = {"debug", "info", "warn", "error"}; /* by level */

static const struct {
    const char *event;
    const char *sentence;
} log_sentences[] = {
#define LOG_SECTION(title)
#define LOG_EVENT(name, sentence, ...)         {#name, sentence},
#define EVENT(constant, name, level, sentence) {#name, sentence},
#include "gfs_events.tbl"
#include "log_events.tbl"
};

const char *log_sentence(const char *event)
{
    for (size_t i = 0; i < sizeof(log_sentences) / sizeof(log_sentences[0]); i++) {
        if (strcmp(log_sentences[i].event, event) == 0) {
            return log_sentences[i].sentence;
        }
    }
    return NULL;
}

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
    char date[TEXT_DATE_BYTES];

    clock_gettime(CLOCK_REALTIME, &now);
    text_iso_date((int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000, date);
    int len = snprintf(line, line_bytes, "%s level=%s event=%s", date, log_names[level], event);
    return min_u64((size_t)len, line_bytes - 1);
}

/* Another process that shares the descriptor may have made it non-blocking. */
static bool write_all(int fd, const char *text, size_t len)
{
    while (len > 0) {
        ssize_t put = write(fd, text, len);
        if (put > 0) {
            text += put;
            len -= (size_t)put;
        } else if (put < 0 && errno == EAGAIN) {
            (void)poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, -1);
        } else if (put == 0 || errno != EINTR) {
            return false;
        }
    }
    return true;
}

static bool send_to_sink(int level, const char *line)
{
    log_sink_fn *sink = atomic_load(&log_sink);
    if (sink == NULL) {
        return false;
    }
    char text[LOG_LINE_BYTES + LOG_MSG_BYTES], event[LOG_LINE_BYTES];
    const char *from = strstr(line, "event=");
    const char *name = from + strlen("event=");
    snprintf(text, sizeof(text), "%.*s", (int)strcspn(from, "\n"), from);
    snprintf(event, sizeof(event), "%.*s", (int)strcspn(name, " \n"), name);
    return sink(level, event, text);
}

static bool write_stderr(int kind, const char *line, size_t len)
{
    return (kind != LOG_VERBATIM && send_to_sink(kind, line)) ||
           write_all(STDERR_FILENO, line, len);
}

static bool submit(int kind, const char *line, size_t len)
{
    struct log_queue *queue = atomic_load(&log_stderr_queue);
    if (queue == NULL) {
        return write_stderr(kind, line, len);
    }
    log_queue_add(queue, kind, line, len);
    return true;
}

/* Formats an event, and passes the line to `output`. fields may be NULL. */
static bool emit(enum log_level level, const char *event, const char *fields,
                 bool (*output)(int kind, const char *line, size_t len))
{
    char line[LOG_LINE_BYTES + LOG_MSG_BYTES];
    size_t len = log_head(line, LOG_LINE_BYTES - 2, level, event);
    if (fields != NULL) {
        line[len++] = ' ';
        len += escape_text(line + len, LOG_LINE_BYTES - 1 - len, fields);
    }
    const char *sentence = log_sentence(event);
    if (sentence != NULL) {
        len += (size_t)snprintf(line + len, LOG_MSG_BYTES, " msg=\"%.240s\"", sentence);
    }
    if (atomic_load(&log_is_json)) {
        char json[LOG_JSON_BYTES(sizeof(line))];
        line[len] = '\0';
        len = log_json(line, json);
        json[len++] = '\n';
        return output(LOG_VERBATIM, json, len);
    }
    line[len++] = '\n';
    line[len] = '\0';
    return output((int)level, line, len);
}

void log_event(enum log_level level, const char *event, const char *fmt, ...)
{
    if ((int)level < atomic_load(&log_least)) {
        return;
    }
    char fields[LOG_LINE_BYTES];
    bool has_fields = fmt != NULL && fmt[0] != '\0';
    if (has_fields) {
        va_list args;
        va_start(args, fmt);
        vsnprintf(fields, sizeof(fields), fmt, args);
        va_end(args);
    }
    emit(level, event, has_fields ? fields : NULL, submit);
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
    submit(LOG_VERBATIM, line, len);
}

/* Whoever waits for a line on stdout expects the log to be complete up to it. */
static bool write_stdout(int kind, const char *line, size_t len)
{
    log_queue_flush(atomic_load(&log_stderr_queue));
    return write_all(STDOUT_FILENO, line, len);
}

void log_stdout(const char *fmt, ...)
{
    char line[LOG_LINE_BYTES];
    va_list args;
    va_start(args, fmt);
    vsnprintf(line, sizeof(line) - 1, fmt, args);
    va_end(args);
    size_t len = strlen(line);
    line[len++] = '\n';
    struct log_queue *queue = atomic_load(&log_stdout_queue);
    if (queue == NULL) {
        write_stdout(LOG_VERBATIM, line, len);
        return;
    }
    log_queue_add(queue, LOG_VERBATIM, line, len);
}

void log_flush(void)
{
    log_queue_flush(atomic_load(&log_stderr_queue));
    log_queue_flush(atomic_load(&log_stdout_queue));
}

uint64_t log_dropped(void)
{
    return log_queue_dropped(atomic_load(&log_stderr_queue));
}

static bool report_dropped(uint64_t count)
{
    char fields[128];
    snprintf(fields, sizeof(fields), "lines=%llu", (unsigned long long)count);
    return emit(LOG_WARN, "log_dropped", fields, write_stderr);
}

static ssize_t on_stdio_write(void *cookie, const char *text, size_t len)
{
    submit(LOG_VERBATIM, text, len);
    return (ssize_t)len;
}

/* Restores the former action, which may be a sanitizer's. A fault recurs on return; other signals
 * are raised again. */
static void on_crash(int signo, siginfo_t *info, void *context)
{
    int saved_errno = errno;
    log_flush();
    sigaction(signo, &log_former_actions[signo], NULL);
    if (info->si_code <= 0) {
        raise(signo);
    }
    errno = saved_errno;
}

static void flush_at_crash(void)
{
    static const int signals[] = {SIGABRT, SIGSEGV, SIGFPE, SIGILL};
    const struct sigaction action = {.sa_sigaction = on_crash, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++) {
        sigaction(signals[i], &action, &log_former_actions[signals[i]]);
    }
}

void log_start_writer(void)
{
    static const struct log_output errors = {"gfs-log", write_stderr, report_dropped};
    static const struct log_output output = {"gfs-log-stdout", write_stdout, NULL};
    static atomic_flag has_started = ATOMIC_FLAG_INIT;
    if (atomic_flag_test_and_set(&has_started) || atexit(log_flush) != 0) {
        return;
    }
    flush_at_crash();
    atomic_store(&log_stderr_queue, log_queue_start(&errors));
    atomic_store(&log_stdout_queue, log_queue_start(&output));
    /* assert() and libraries print to the stream. glibc allows replacing it. */
    FILE *stream = fopencookie(NULL, "w", (cookie_io_functions_t){.write = on_stdio_write});
    if (stream != NULL) {
        setvbuf(stream, NULL, _IONBF, 0);
        stderr = stream;
    }
}
