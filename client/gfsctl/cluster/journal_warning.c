#include "journal_warning.h"

#include <stdio.h>

void journal_warning_print(struct ctl *ctl)
{
    char *text;
    if (gfs_journal_warning(ctl->fs, &text) != GFS_OK) {
        return;
    }
    if (text[0] != '\0') {
        fflush(stdout);
        fprintf(stderr, "gfsctl: warning: %s\n", OUT_SAFE(text));
    }
    gfs_free(text);
}
