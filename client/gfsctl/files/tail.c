/*
 * tail: the end of a file, and what is added to it. The master tells when there is more (gfs_wait);
 * nothing is polled. SIGINT ends it at once: there is nothing to tidy up.
 *
 * Where the last N begin: lines are counted backwards from the end, block by block; records cannot
 * be, but each chunk begins with one, so they are counted chunk by chunk, the last chunk first.
 */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "client/gfsctl/lookup/lookup.h"
#include "files.h"
#include "gfs_limits.h"

#define TAIL_DEFAULT     10
#define TAIL_BLOCK_BYTES (64u << 10)
#define TAIL_COPY_BYTES  (1u << 20)
/* Interval for checking whether the file was truncated or stdout's reader has gone. */
#define TAIL_WAIT_MS 5000

struct tail {
    const struct ctl *ctl;
    struct gfs_file *file;
    const char *path;
    char *buffer; /* TAIL_COPY_BYTES */
    uint64_t at;  /* printed up to here */
    uint64_t size_bytes;
    uint32_t chunk_size_bytes;
    char head[GFS_RECORD_HEADER_BYTES]; /* the first bytes, as last seen */
    size_t head_bytes;
};

/* ---- where to begin ---- */

/* Sets tail->at to the start of the last `count` lines; the final newline may be missing. */
static enum ctl_exit tail_find_lines(struct tail *tail, uint64_t count)
{
    uint64_t end = tail->size_bytes;
    tail->at = end;
    if (count == 0)
        return CTL_OK;
    for (uint64_t left = count; end > 0;) {
        uint64_t start = end > TAIL_BLOCK_BYTES ? end - TAIL_BLOCK_BYTES : 0;
        size_t len = 0;
        enum gfs_err err = gfs_pread(tail->file, start, tail->buffer, (size_t)(end - start), &len);
        if (err != GFS_OK)
            return ctl_fail_gfs(tail->ctl, err, NULL);
        for (size_t i = len; i-- > 0;) {
            bool is_last = start + i + 1 == tail->size_bytes;
            if (tail->buffer[i] == '\n' && !is_last && --left == 0) {
                tail->at = start + i + 1;
                return CTL_OK;
            }
        }
        end = start;
    }
    tail->at = 0;
    return CTL_OK;
}

/* Counts up to `max` records from *offset that begin before `end`, and moves *offset past them. */
static enum gfs_err tail_count(struct tail *tail, uint64_t *offset, uint64_t end, uint64_t max,
                               uint64_t *ret_count)
{
    uint64_t count = 0;
    while (count < max) {
        const void *record;
        size_t len;
        uint64_t next = *offset;
        enum gfs_err err = gfs_read_record(tail->file, &next, &record, &len);
        if (err == GFS_ERR_BAD_RECORD && count > 0) { /* reported if it is among those printed */
            *offset = next;
            continue;
        }
        if (err != GFS_OK)
            return err;
        if (!record || next - len - GFS_RECORD_HEADER_BYTES >= end)
            break;
        *offset = next;
        count++;
    }
    *ret_count = count;
    return GFS_OK;
}

static enum ctl_exit tail_find_records(struct tail *tail, uint64_t count)
{
    uint64_t end = tail->size_bytes;
    tail->at = end;
    for (uint64_t left = count; left > 0 && end > 0;) {
        uint64_t start = (end - 1) / tail->chunk_size_bytes * tail->chunk_size_bytes;
        uint64_t at = start, found = 0, skipped = 0;
        enum gfs_err err = tail_count(tail, &at, end, UINT64_MAX, &found);
        if (err == GFS_OK && found >= left) {
            at = start;
            err = tail_count(tail, &at, end, found - left, &skipped);
        }
        if (err != GFS_OK)
            return ctl_fail_gfs(tail->ctl, err, NULL);
        tail->at = found >= left ? at : start;
        left -= found >= left ? left : found;
        end = start;
    }
    return CTL_OK;
}

/* ---- printing ---- */

static enum ctl_exit tail_bytes(struct tail *tail)
{
    for (;;) {
        size_t len = 0;
        enum gfs_err err = gfs_pread(tail->file, tail->at, tail->buffer, TAIL_COPY_BYTES, &len);
        if (err != GFS_OK)
            return ctl_fail_gfs(tail->ctl, err, NULL);
        if (len == 0)
            return CTL_OK;
        enum ctl_exit result = sink_write(tail->ctl, &sink_stdout, tail->buffer, len);
        if (result != CTL_OK)
            return result;
        tail->at += len;
    }
}

static enum ctl_exit tail_print(struct tail *tail)
{
    if (ctl_has(tail->ctl, CTL_OPTION_RECORDS))
        return sink_records(tail->ctl, tail->file, &tail->at);
    return tail_bytes(tail);
}

/* ---- following ---- */

static void tail_check_reader(void)
{
    struct pollfd out = {.fd = STDOUT_FILENO};
    if (poll(&out, 1, 0) > 0 && (out.revents & POLLERR))
        out_reader_gone();
}

/* After a truncation it continues from the new end, or from 0 if the file begins differently now.
 * No two logs begin alike, so that also shows a log that has outgrown its old size meanwhile. */
static enum ctl_exit tail_check_cut(struct tail *tail)
{
    struct gfs_attr attr;
    size_t len = 0;
    enum gfs_err err = gfs_fstat(tail->file, &attr);
    if (err == GFS_ERR_STALE_HANDLE)
        return ctl_fail_gfs(tail->ctl, err, NULL);
    if (err != GFS_OK ||
        gfs_pread(tail->file, 0, tail->buffer, sizeof tail->head, &len) != GFS_OK) {
        return CTL_OK; /* the servers may be away for a while */
    }
    /* Zeros are the hole that a consumer has punched. */
    bool is_new =
        memcmp(tail->head, tail->buffer, MIN(len, tail->head_bytes)) != 0 && *tail->buffer;
    memcpy(tail->head, tail->buffer, len);
    tail->head_bytes = len;
    if (attr.size_bytes < tail->at || (is_new && ctl_has(tail->ctl, CTL_OPTION_RECORDS))) {
        tail->at = is_new ? 0 : attr.size_bytes;
        (void)ctl_fail(tail->ctl, "%s: truncated to %" PRIu64 " bytes; continuing from there",
                       tail->path, tail->at);
    }
    return CTL_OK;
}

static enum ctl_exit tail_follow(struct tail *tail)
{
    enum ctl_exit result = CTL_OK;
    while (result == CTL_OK) {
        uint64_t size = 0;
        enum gfs_err err = gfs_wait(tail->file, tail->at, TAIL_WAIT_MS, &size);
        tail_check_reader();
        if (err != GFS_OK && err != GFS_ERR_TIMEOUT) {
            return ctl_fail_gfs(tail->ctl, err, NULL);
        }
        result = tail_check_cut(tail);
        if (result == CTL_OK && size > tail->at) {
            result = tail_print(tail);
        }
    }
    return result;
}

static enum ctl_exit tail_check(struct ctl *ctl)
{
    if (ctl_has(ctl, CTL_OPTION_BYTES) &&
        (ctl_has(ctl, CTL_OPTION_RECORDS) || ctl_has(ctl, CTL_OPTION_LAST)))
        return ctl_usage(ctl, "-c cannot be combined with -n or --records");
    if (ctl_has(ctl, CTL_OPTION_FOLLOW) && ctl->arg_count > 1)
        return ctl_usage(ctl, "-f follows one file");
    return CTL_OK;
}

static enum ctl_exit tail_file(const struct ctl *ctl, struct gfs_file *file)
{
    struct gfs_attr attr;
    if (ctl_report(ctl, gfs_fstat(file, &attr)) != CTL_OK) {
        return CTL_FAILED;
    }
    struct tail tail = {.ctl = ctl,
                        .file = file,
                        .path = ctl->args[0],
                        .buffer = ctl_alloc(TAIL_COPY_BYTES),
                        .size_bytes = attr.size_bytes,
                        .chunk_size_bytes = attr.chunk_size_bytes};
    uint64_t count = ctl_has(ctl, CTL_OPTION_LAST) ? ctl->last : TAIL_DEFAULT;
    enum ctl_exit result = CTL_OK;
    if (ctl_has(ctl, CTL_OPTION_BYTES)) {
        tail.at = attr.size_bytes > ctl->bytes ? attr.size_bytes - ctl->bytes : 0;
    } else if (ctl_has(ctl, CTL_OPTION_RECORDS)) {
        result = tail_find_records(&tail, count);
    } else {
        result = tail_find_lines(&tail, count);
    }
    if (result == CTL_OK)
        result = sink_heading(ctl, tail.path);
    if (result == CTL_OK && ctl_has(ctl, CTL_OPTION_FOLLOW)) {
        result = tail_check_cut(&tail);
    }
    if (result == CTL_OK)
        result = tail_print(&tail);
    if (result == CTL_OK) {
        content_suggest_records(ctl, tail.file, tail.path);
    }
    if (result == CTL_OK && ctl_has(ctl, CTL_OPTION_FOLLOW))
        result = tail_follow(&tail);
    free(tail.buffer);
    return result;
}

static enum ctl_exit tail_run(struct ctl *ctl)
{
    return links_read_operand(ctl, tail_file);
}

COMMAND("tail", "[-f] [--records] [-n N|-c SIZE] PATH...",
        "print the end of files, or follow a growing file",
        "Prints the last 10 lines, or with --records the last 10 records. -f then prints new data "
        "as soon as every replica has it, and fails when the file is removed.",
        "gfsctl tail -n 100 /logs/a\n"
        "gfsctl tail -f --records /events | jq .",
        (CTL_WITH(FOLLOW), CTL_WITH(RECORDS), CTL_WITH(LAST), CTL_WITH(BYTES), CTL_WITH(EACH),
         CTL_WITH(GLOB)),
        1, -1, tail_check, tail_run, COPY, 6);
