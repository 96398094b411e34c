#include "content.h"

#include <stdio.h>

void content_suggest_records(const struct ctl *ctl, struct gfs_file *file, const char *path)
{
    struct gfs_attr attr;
    if (!ctl->out_is_terminal || ctl_has(ctl, CTL_OPTION_RECORDS) ||
        gfs_fstat(file, &attr) != GFS_OK || attr.size_bytes == 0 ||
        gfs_check_records(file) != GFS_OK) {
        return;
    }
    (void)fputc('\n', stderr); /* a record does not end its line */
    (void)ctl_fail(
        ctl,
        "%s: a record file; cat --records and tail --records print it without the binary headers",
        path);
}
