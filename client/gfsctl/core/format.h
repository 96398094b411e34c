/* format: stat --format, with the letters that stat(1) has. */
#ifndef GFSCTL_FORMAT_H
#define GFSCTL_FORMAT_H

#include "ctl.h"

/* The first unknown format letter, or 0. A '%' at the end counts as one. */
char format_wrong(const char *format);
/* Prints the line. */
void format_print(const struct ctl *ctl, const char *path, const struct gfs_attr *attr,
                  uint32_t nlink);

#endif
