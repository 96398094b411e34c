/* args: the command line of gfsctl. Options may stand before or after the command. */
#ifndef GFSCTL_ARGS_H
#define GFSCTL_ARGS_H

#include <stdbool.h>
#include <stdint.h>

#include "client/gfsctl/core/core.h"

/* Options of every command. */
enum args_global {
    ARGS_MASTER,
    ARGS_CLUSTER,
    ARGS_CREDENTIAL,
    ARGS_CWD,
    ARGS_TIMEOUT,
    ARGS_PROGRESS,
    ARGS_JSON,
    ARGS_TRACE,
    ARGS_HELP,
    ARGS_VERSION,
    ARGS_MARKDOWN, /* hidden options, from here on */
    ARGS_GLOBAL_COUNT
};
#define ARGS_GLOBAL_SHOWN ARGS_MARKDOWN
extern const struct args_option args_globals[ARGS_GLOBAL_COUNT];

/* Fills *ctl; on CTL_USAGE the line was printed. ctl->args is heap memory. */
enum ctl_exit args_parse(struct ctl *ctl, int argc, char **argv);

#endif
