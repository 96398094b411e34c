#include "rows.h"

enum ctl_exit rows_end(struct rows *rows, enum gfs_err err, const char *none)
{
    if (err != GFS_OK) {
        return ctl_fail_gfs(rows->ctl, err, NULL);
    }
    if (rows->ctl->json) {
        out_list_end(&rows->list);
    } else if (rows->count == 0) {
        puts(none);
    }
    return CTL_OK;
}
