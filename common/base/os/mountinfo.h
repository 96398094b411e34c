/* mountinfo: the lines of /proc/self/mountinfo; see proc(5). Layer 1, pure. */
#ifndef COMMON_MOUNTINFO_H
#define COMMON_MOUNTINFO_H

#include <stdbool.h>

/* The fields point into the line. */
struct mountinfo {
    char *device; /* MAJOR:MINOR */
    char *root;   /* not "/" for a bind mount of a subdirectory */
    char *point;
    char *type;
    char *source;
    char *options; /* of the file system */
};

/* Splits the line in place, and decodes the escapes of its paths. */
bool mountinfo_parse(char *line, struct mountinfo *ret_mount);

#endif
