/* head: the beginning of files. */
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "client/gfsctl/lookup/lookup.h"
#include "files.h"

#define HEAD_DEFAULT     10
#define HEAD_FIRST_BYTES (64u << 10) /* most often that is enough */
#define HEAD_COPY_BYTES  (1u << 20)

/* How many bytes of `data` belong to the first *left lines. */
static size_t head_lines(const char *data, size_t len_bytes, uint64_t *left)
{
    const char *at = data, *end = data + len_bytes;
    while (*left > 0 && at < end) {
        const char *newline = memchr(at, '\n', (size_t)(end - at));
        if (!newline)
            return len_bytes;
        at = newline + 1;
        --*left;
    }
    return (size_t)(at - data);
}

static enum ctl_exit head_copy(const struct ctl *ctl, struct gfs_file *file, char *buffer)
{
    bool by_bytes = ctl_has(ctl, CTL_OPTION_BYTES);
    uint64_t left = by_bytes                         ? ctl->bytes
                    : ctl_has(ctl, CTL_OPTION_FIRST) ? ctl->last
                                                     : HEAD_DEFAULT;
    size_t wanted = HEAD_FIRST_BYTES;
    enum ctl_exit result = CTL_OK;
    while (left > 0 && result == CTL_OK) {
        size_t len = 0;
        enum gfs_err err =
            gfs_read(file, buffer, by_bytes && left < wanted ? (size_t)left : wanted, &len);
        if (err != GFS_OK)
            return ctl_fail_gfs(ctl, err, NULL);
        if (len == 0)
            break;
        if (by_bytes)
            left -= len;
        else
            len = head_lines(buffer, len, &left);
        result = sink_write(ctl, &sink_stdout, buffer, len);
        wanted = HEAD_COPY_BYTES;
    }
    return result;
}

static enum ctl_exit head_file(const struct ctl *ctl, struct gfs_file *file)
{
    char *buffer = ctl_alloc(HEAD_COPY_BYTES);
    enum ctl_exit result = sink_heading(ctl, ctl->args[0]);
    if (result == CTL_OK)
        result = head_copy(ctl, file, buffer);
    if (result == CTL_OK) {
        content_suggest_records(ctl, file, ctl->args[0]);
    }
    free(buffer);
    return result;
}

static enum ctl_exit head_run(struct ctl *ctl)
{
    return links_read_operand(ctl, head_file);
}

COMMAND("head", "[-n N|-c SIZE] [--at TIME] [--shadow[=SECONDS]] PATH...",
        "print the beginning of files", "Prints the first 10 lines, unless -n or -c is given.",
        "gfsctl head /logs/a\n"
        "gfsctl head -c 1M /films/movie.mkv | file -",
        (CTL_WITH(FIRST), CTL_WITH(BYTES), CTL_WITH(AT), CTL_WITH(SHADOW), CTL_WITH(EACH),
         CTL_WITH(GLOB)),
        1, -1, ctl_no_check, head_run, COPY, 5);
