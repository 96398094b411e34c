/* banner: what init and join print when the machine is ready. */
#ifndef GFSCTL_BANNER_H
#define GFSCTL_BANNER_H

#include "daemons.h"

struct banner {
    const struct daemons *daemons;
    const char *masters;
    const char *token;          /* "": there is none to show */
    bool is_default_credential; /* gfsctl finds the administrator's by itself */
};

void banner_print(const struct banner *banner);

#endif
