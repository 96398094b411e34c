/* content: tells a file of appended records from one of plain bytes. */
#ifndef GFSCTL_CONTENT_H
#define GFSCTL_CONTENT_H

#include "client/gfsctl/core/core.h"

enum content {
    CONTENT_EMPTY, /* nothing, or only whole chunks of padding */
    CONTENT_RECORDS,
    CONTENT_PLAIN,
};

/* REQUIRES: the file is open for reading. */
enum gfs_err content_probe(struct gfs_file *file, enum content *ret_content) GFS_MUST_CHECK;
/* After raw bytes were written to a terminal: if they were records, points to --records. */
void content_suggest_records(const struct ctl *ctl, struct gfs_file *file, const char *path);

#endif
