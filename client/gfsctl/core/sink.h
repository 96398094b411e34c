/* sink: where get, cat and tail write what they read; records one a line. */
#ifndef GFSCTL_SINK_H
#define GFSCTL_SINK_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "ctl.h"

struct sink {
    int fd;
    const char *name; /* for people */
};

extern const struct sink sink_stdout;

/* Makes stdio's stdout and stderr wait for a full non-blocking pipe, where they would drop output.
 * Call it before any output. */
void sink_install(void);
/* As read(2), but it waits on a non-blocking descriptor. EINTR: interrupted by the user. */
ssize_t sink_read(int fd, void *buffer, size_t len_bytes);
/* Writes it all, or gives the errno; 0 is success. EINTR: interrupted by the user. */
int sink_write_all(int fd, const char *data, size_t len_bytes);
/* The line for a local failure. A reader of standard output that has gone ends the program. */
enum ctl_exit sink_fail(const struct ctl *ctl, const struct sink *sink, int error);
enum ctl_exit sink_write(const struct ctl *ctl, const struct sink *sink, const char *data,
                         size_t len_bytes);
/* "==> PATH <==" before each of several files. */
enum ctl_exit sink_heading(const struct ctl *ctl, const char *path);
/* The payloads of the records from *offset to the end of the file to standard output, each followed
 * by a newline. *offset moves past the last one printed. */
enum ctl_exit sink_records(const struct ctl *ctl, struct gfs_file *file, uint64_t *offset);

#endif
