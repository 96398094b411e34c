/*
 * Each chunk of a record file begins with a record header, or is all padding (zeros). The probe
 * reads the start of the last chunk, which an append needs in any case.
 */
#include "content.h"

#include <endian.h>
#include <stdio.h>
#include <string.h>

#include "gfs_limits.h"

#define CONTENT_PADDED_CHUNKS_MAX 16 /* more in a row are a hole in a plain file */

enum gfs_err content_probe(struct gfs_file *file, enum content *ret_content)
{
    static const uint32_t padding[GFS_RECORD_HEADER_BYTES / sizeof(uint32_t)];
    struct gfs_attr attr;
    enum gfs_err err = gfs_fstat(file, &attr);
    if (err != GFS_OK) {
        return err;
    }
    uint64_t end = attr.size_bytes;
    for (int i = 0; end > 0 && i < CONTENT_PADDED_CHUNKS_MAX; i++) {
        uint32_t header[GFS_RECORD_HEADER_BYTES / sizeof(uint32_t)] = {0}; /* magic, length, ... */
        uint64_t start = (end - 1) / attr.chunk_size_bytes * attr.chunk_size_bytes;
        size_t len = 0;
        err = gfs_pread(file, start, header, sizeof header, &len);
        if (err != GFS_OK) {
            return err;
        }
        if (end - start < attr.chunk_size_bytes || memcmp(header, padding, sizeof header) != 0) {
            bool is_record = len == sizeof header && le32toh(header[0]) == GFS_RECORD_MAGIC &&
                             le32toh(header[1]) <= gfs_record_max(file);
            *ret_content = is_record ? CONTENT_RECORDS : CONTENT_PLAIN;
            return GFS_OK;
        }
        end = start;
    }
    *ret_content = end == 0 ? CONTENT_EMPTY : CONTENT_PLAIN;
    return GFS_OK;
}

void content_suggest_records(const struct ctl *ctl, struct gfs_file *file, const char *path)
{
    enum content content = CONTENT_EMPTY;
    if (!ctl->out_is_terminal || ctl_has(ctl, CTL_OPTION_RECORDS) ||
        content_probe(file, &content) != GFS_OK || content != CONTENT_RECORDS) {
        return;
    }
    (void)fputc('\n', stderr); /* a record does not end its line */
    (void)ctl_fail(
        ctl,
        "%s: a record file; cat --records and tail --records print it without the binary headers",
        path);
}
