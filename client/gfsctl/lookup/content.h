/* content: the hint for a file of records that is printed as plain bytes. */
#ifndef GFSCTL_CONTENT_H
#define GFSCTL_CONTENT_H

#include "client/gfsctl/core/core.h"

/* After raw bytes were written to a terminal: if they were records, points to --records. */
void content_suggest_records(const struct ctl *ctl, struct gfs_file *file, const char *path);

#endif
