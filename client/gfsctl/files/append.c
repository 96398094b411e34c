/*
 * append: standard input as one record, or one record a line, at the end of a file. Lines are sent
 * as they arrive; those already buffered go in one batch.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "client/gfsctl/lookup/lookup.h"
#include "files.h"

#define APPEND_READ_BYTES 65536u
#define APPEND_BATCH_MAX  256u

/* One run. The JSON is printed as it comes about, so that a long input needs no memory. */
struct append_run {
    const struct ctl *ctl;
    struct gfs_file *file;
    const char *path;
    char *buffer; /* at most one record, plus input read beyond it */
    size_t cap_bytes;
    size_t len_bytes;
    bool ended; /* standard input is at its end */
    uint64_t records;
};

static enum ctl_exit append_read(struct append_run *run)
{
    size_t room = run->cap_bytes - run->len_bytes;
    ssize_t len = sink_read(STDIN_FILENO, run->buffer + run->len_bytes,
                            room < APPEND_READ_BYTES ? room : APPEND_READ_BYTES);
    if (len < 0)
        return ctl_fail(run->ctl, "standard input: %s; records appended before: %" PRIu64,
                        strerror(errno), run->records);
    run->len_bytes += (size_t)len;
    run->ended = len == 0;
    return CTL_OK;
}

static void append_print(struct append_run *run, const uint64_t *offsets, size_t count)
{
    if (run->ctl->json) {
        for (size_t i = 0; i < count; i++)
            printf("%s%" PRIu64, run->records + i ? ", " : "", offsets[i]);
        fflush(stdout); /* a line-by-line producer sees what is durable so far */
    }
    run->records += count;
}

static enum ctl_exit append_records(struct append_run *run, const struct gfs_record *records,
                                    size_t count)
{
    uint64_t offsets[APPEND_BATCH_MAX];
    size_t done = 0;
    if (count == 0)
        return CTL_OK;
    enum gfs_err err = gfs_append_many(run->file, records, count, offsets, &done);
    append_print(run, offsets, err == GFS_OK ? count : done);
    return ctl_report(run->ctl, err);
}

static enum ctl_exit append_too_large(const struct append_run *run, const char *what)
{
    return ctl_fail(run->ctl,
                    "%s: %s is larger than %zu bytes, the most that a record of this file may have "
                    "(a quarter of its chunk size); records appended before: %" PRIu64,
                    run->path, what, gfs_record_max(run->file), run->records);
}

/* The complete lines of the buffer, up to a batch; *ret_used is the bytes consumed. */
static enum ctl_exit append_batch(struct append_run *run, size_t *ret_used)
{
    struct gfs_record records[APPEND_BATCH_MAX];
    size_t count = 0, used = 0;
    while (count < APPEND_BATCH_MAX) {
        const char *line = run->buffer + used;
        const char *end = memchr(line, '\n', run->len_bytes - used);
        size_t len = end ? (size_t)(end - line) : run->len_bytes - used;
        if (!end && (!run->ended || len == 0) && len <= gfs_record_max(run->file))
            break; /* not all of it is here yet */
        if (len > gfs_record_max(run->file)) {
            enum ctl_exit before = append_records(run, records, count);
            char what[48];
            snprintf(what, sizeof what, "line %" PRIu64, run->records + 1);
            return before == CTL_OK ? append_too_large(run, what) : before;
        }
        records[count++] = (struct gfs_record){line, len};
        used += len + (end != NULL);
    }
    *ret_used = used;
    return append_records(run, records, count);
}

static enum ctl_exit append_lines(struct append_run *run)
{
    enum ctl_exit result = CTL_OK;
    while (result == CTL_OK && !(run->ended && run->len_bytes == 0)) {
        size_t used = 0;
        if (!run->ended)
            result = append_read(run);
        do {
            used = 0;
            if (result == CTL_OK)
                result = append_batch(run, &used);
            run->len_bytes -= used;
            memmove(run->buffer, run->buffer + used, run->len_bytes);
        } while (used > 0 && result == CTL_OK);
    }
    return result;
}

static enum ctl_exit append_whole(struct append_run *run)
{
    enum ctl_exit result = CTL_OK;
    while (result == CTL_OK && !run->ended && run->len_bytes < run->cap_bytes)
        result = append_read(run);
    if (result == CTL_OK && run->len_bytes > gfs_record_max(run->file))
        result = append_too_large(run, "standard input");
    const struct gfs_record record = {run->buffer, run->len_bytes};
    return result == CTL_OK ? append_records(run, &record, 1) : result;
}

/* A user who may write the file but not read it cannot check, and appends anyway. */
static enum ctl_exit append_check_content(const struct append_run *run)
{
    enum gfs_err err = gfs_check_records(run->file);
    return err == GFS_OK || err == GFS_ERR_ACCESS ? CTL_OK : ctl_fail_gfs(run->ctl, err, NULL);
}

static enum ctl_exit append_to(const struct ctl *ctl, const char *path)
{
    struct append_run run = {.ctl = ctl, .path = path};
    const int flags = GFS_OPEN_READ | GFS_OPEN_WRITE;
    enum gfs_err err = gfs_open(ctl->fs, run.path, flags, NULL, &run.file);
    if (err == GFS_ERR_NOT_FOUND) {
        const struct gfs_create_options options = {.mode = ctl_new_mode(0666)};
        err = gfs_open(ctl->fs, run.path, flags | GFS_OPEN_CREATE, &options, &run.file);
    }
    if (ctl_report_with(ctl, err, GFS_ERR_NOT_FOUND, CTL_HINT_NO_DIR) != CTL_OK ||
        append_check_content(&run) != CTL_OK) {
        gfs_abandon(run.file);
        return CTL_FAILED;
    }
    run.cap_bytes = gfs_record_max(run.file) + APPEND_READ_BYTES;
    run.buffer = ctl_alloc(run.cap_bytes);
    if (ctl->json)
        fputs("{\"offsets\": [", stdout);
    enum ctl_exit result = ctl_has(ctl, CTL_OPTION_LINES) ? append_lines(&run) : append_whole(&run);
    if (ctl->json)
        printf("], \"records\": %" PRIu64 "}\n", run.records);
    free(run.buffer);
    err = gfs_close(run.file);
    return result == CTL_OK ? ctl_report(ctl, err) : result;
}

static enum ctl_exit append_run(struct ctl *ctl)
{
    struct gfs_attr attr;
    if (gfs_stat(ctl->fs, ctl->args[0], &attr) != GFS_OK || !GFS_IS_LINK(attr.mode)) {
        return append_to(ctl, ctl->args[0]);
    }
    char *path = links_canonical(ctl, ctl->args[0]);
    enum ctl_exit result = path != NULL ? append_to(ctl, path) : CTL_FAILED;
    free(path);
    return result;
}

COMMAND("append", "[--lines] PATH", "append standard input to a file as a record",
        "The record is appended as a whole and exactly once, at an offset that the service "
        "chooses, whoever else appends to the file at the same time. It may have at most a quarter "
        "of the file's chunk size. With --lines each line is a record and is appended as soon as "
        "it is read. A missing file is created; a file of plain bytes is refused. --json prints "
        "the offset of each record; tail and cat read records with --records.",
        "date | gfsctl append /events\n"
        "producer | gfsctl append --lines /events",
        (CTL_WITH(LINES)), 1, 1, ctl_no_check, append_run, COPY, 7);
