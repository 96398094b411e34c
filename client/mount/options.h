/* options: the command line of gfs-mount, which is also the one that mount(8) passes. Floor 7. */
#ifndef MOUNT_OPTIONS_H
#define MOUNT_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

#define OPTIONS_EXIT_USAGE 2

struct options {
    const char *master;     /* NULL: the library's default */
    const char *credential; /* likewise */
    const char *subdir;
    const char *mountpoint;
    char *kernel; /* the options for libfuse, separated by commas; free it */
    uint32_t timeout_ms;
    bool foreground;
    bool allow_other;
};

/* Texts point into argv, which is modified. Exits after --help or an error. */
void options_parse(int argc, char **argv, struct options *ret_options);

#endif
