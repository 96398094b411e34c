#include "mountinfo.h"

#include <string.h>

#include "common/base/text/text.h"

/* ID PARENT DEVICE ROOT POINT OPTIONS [TAG ...] - TYPE SOURCE OPTIONS */
bool mountinfo_parse(char *line, struct mountinfo *ret_mount)
{
    char *tail = strstr(line, " - ");
    if (tail == NULL) {
        return false;
    }
    *tail = '\0';
    tail += strlen(" - ");
    for (int skipped = 0; skipped < 2; skipped++) {
        strsep(&line, " ");
    }
    ret_mount->device = strsep(&line, " ");
    ret_mount->root = strsep(&line, " ");
    ret_mount->point = strsep(&line, " ");
    ret_mount->type = strsep(&tail, " ");
    ret_mount->source = strsep(&tail, " \n");
    ret_mount->options = strsep(&tail, " \n");
    if (ret_mount->point == NULL || ret_mount->options == NULL) {
        return false;
    }
    escape_decode_octal(ret_mount->root);
    escape_decode_octal(ret_mount->point);
    escape_decode_octal(ret_mount->source);
    return true;
}
