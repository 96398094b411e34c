#include "sink.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "gfs_limits.h"
#include "interrupt.h"
#include "out.h"

#define SINK_BUFFER_BYTES (256u << 10) /* small records go out together */

const struct sink sink_stdout = {STDOUT_FILENO, "standard output"};

/* After a failed read or write: whether to repeat it. Another process that shares the descriptor
 * may have made it non-blocking; then this waits until it is ready. */
static bool should_retry(int fd, short events)
{
    if (errno == EAGAIN && !interrupt_pending()) {
        struct pollfd wanted = {.fd = fd, .events = events};
        if (poll(&wanted, 1, -1) >= 0) {
            return true;
        }
    }
    if (errno == EAGAIN) {
        errno = EINTR;
    }
    return errno == EINTR && !interrupt_pending();
}

ssize_t sink_read(int fd, void *buffer, size_t len_bytes)
{
    ssize_t len;
    do {
        len = read(fd, buffer, len_bytes);
    } while (len < 0 && should_retry(fd, POLLIN));
    return len;
}

int sink_write_all(int fd, const char *data, size_t len_bytes)
{
    while (len_bytes) {
        ssize_t written = write(fd, data, len_bytes);
        if (written < 0 && should_retry(fd, POLLOUT))
            continue;
        if (written < 0)
            return errno;
        data += written;
        len_bytes -= (size_t)written;
    }
    return 0;
}

static ssize_t stream_write(void *cookie, const char *data, size_t len_bytes)
{
    const int *fd = cookie;
    int error = sink_write_all(*fd, data, len_bytes);
    if (error) {
        errno = error;
        return 0;
    }
    return (ssize_t)len_bytes;
}

static FILE *waiting_stream(FILE *stream, int *fd, int buffering)
{
    struct stat st;
    if (fstat(*fd, &st) != 0 || !(S_ISFIFO(st.st_mode) || S_ISSOCK(st.st_mode))) {
        return stream;
    }
    FILE *waiting = fopencookie(fd, "w", (cookie_io_functions_t){.write = stream_write});
    if (!waiting) {
        return stream;
    }
    (void)setvbuf(waiting, NULL, buffering, BUFSIZ);
    return waiting;
}

void sink_install(void)
{
    static int out_fd = STDOUT_FILENO, err_fd = STDERR_FILENO;
    stdout = waiting_stream(stdout, &out_fd, _IOFBF);
    stderr = waiting_stream(stderr, &err_fd, _IONBF);
}

enum ctl_exit sink_fail(const struct ctl *ctl, const struct sink *sink, int error)
{
    if (interrupt_pending())
        return CTL_FAILED;
    if (error == EPIPE && sink->fd == STDOUT_FILENO)
        out_reader_gone();
    if (ctl->go_on && (error == ENOSPC || error == EDQUOT)) {
        char text[PATH_MAX + 64];
        snprintf(text, sizeof text, "%s: %s", sink->name, strerror(error));
        return ctl_fail_rest(ctl, text, "when the local disk has free space");
    }
    const char *hint = error == ENOSPC || error == EDQUOT || error == EFBIG
                           ? "; the local disk is full: free space or choose another place"
                           : "";
    return ctl_fail(ctl, "%s: %s%s", sink->name, strerror(error), hint);
}

enum ctl_exit sink_write(const struct ctl *ctl, const struct sink *sink, const char *data,
                         size_t len_bytes)
{
    int error = interrupt_pending() ? EINTR : sink_write_all(sink->fd, data, len_bytes);
    return error ? sink_fail(ctl, sink, error) : CTL_OK;
}

enum ctl_exit sink_heading(const struct ctl *ctl, const char *path)
{
    if (ctl->number == 0)
        return CTL_OK;
    char *name = ctl_escape(path, ctl->out_is_terminal);
    char *line = ctl_format("%s==> %s <==\n", ctl->number > 1 ? "\n" : "", name);
    enum ctl_exit result = sink_write(ctl, &sink_stdout, line, strlen(line));
    free(line);
    free(name);
    return result;
}

/* Gathers, so that a million small records are not a million writes. */
struct sink_lines {
    const struct ctl *ctl;
    char *buffer;
    size_t len_bytes;
};

static enum ctl_exit sink_flush(struct sink_lines *lines)
{
    size_t len = lines->len_bytes;
    lines->len_bytes = 0;
    return len ? sink_write(lines->ctl, &sink_stdout, lines->buffer, len) : CTL_OK;
}

static enum ctl_exit sink_line(struct sink_lines *lines, const void *record, size_t len_bytes)
{
    enum ctl_exit result = CTL_OK;
    if (lines->len_bytes + len_bytes + 1 > SINK_BUFFER_BYTES)
        result = sink_flush(lines);
    if (result == CTL_OK && len_bytes + 1 > SINK_BUFFER_BYTES) {
        result = sink_write(lines->ctl, &sink_stdout, record, len_bytes);
        len_bytes = 0;
    }
    if (result != CTL_OK)
        return result;
    memcpy(lines->buffer + lines->len_bytes, record, len_bytes);
    lines->len_bytes += len_bytes;
    lines->buffer[lines->len_bytes++] = '\n';
    return CTL_OK;
}

enum ctl_exit sink_records(const struct ctl *ctl, struct gfs_file *file, uint64_t *offset)
{
    struct sink_lines lines = {.ctl = ctl, .buffer = ctl_alloc(SINK_BUFFER_BYTES)};
    enum ctl_exit result = CTL_OK;
    bool has_failed = false;
    for (enum gfs_err before = GFS_OK; result == CTL_OK && !interrupt_pending();) {
        const void *record = NULL;
        size_t len = 0;
        enum gfs_err err = gfs_read_record(file, offset, &record, &len);
        result = record ? sink_line(&lines, record, len) : sink_flush(&lines);
        if (result == CTL_OK && err != GFS_OK && err != before) { /* a long gap is reported once */
            (void)ctl_fail_gfs(ctl, err, NULL);
            has_failed = true;
        }
        if (!record && err != GFS_ERR_BAD_RECORD) {
            break;
        }
        before = err;
    }
    free(lines.buffer);
    return has_failed || interrupt_pending() ? CTL_FAILED : result;
}
