/* rows: a listing that a callback of libgfs prints, as a table or as a JSON array. */
#ifndef GFSCTL_ROWS_H
#define GFSCTL_ROWS_H

#include "out.h"

struct rows {
    const struct ctl *ctl;
    struct out_list list; /* with --json */
    size_t count;         /* without it */
};

/* Ends the listing, whose call returned `err`. `none` is printed in place of an empty table. */
enum ctl_exit rows_end(struct rows *rows, enum gfs_err err, const char *none);

#endif
