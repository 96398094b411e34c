/*
 * reload: SIGHUP, for a program's options. Floor 4. The command line and the files that it names
 * are read again; live options take effect, and other changes are logged as needing a restart. A
 * mistake in a file changes nothing.
 */
#ifndef COMMON_RELOAD_H
#define COMMON_RELOAD_H

#include "config.h"

struct reload {
    const struct config_program *program;
    int argc;
    char **argv;
    void *now, *next; /* values */
    /* Puts a live option into effect. False: something else has set it, with ret_why. */
    bool (*apply)(void *arg, const char *name, const char *text, char ret_why[CONFIG_REASON_BYTES]);
    void *arg;
};

/* After config_parse, which has filled `values`. now and next: zeroed, of the same struct; they are
 * the caller's and outlive it. */
enum gfs_err reload_init(struct reload *reload, const void *values) GFS_MUST_CHECK;
/* A zeroed one is fine. */
void reload_release(struct reload *reload);
void reload_run(struct reload *reload);

#endif
