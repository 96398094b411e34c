/* option_texts: the names and help texts of the options. */
#ifndef GFSCTL_OPTION_TEXTS_H
#define GFSCTL_OPTION_TEXTS_H

#include "ctl.h"

struct args_option {
    char letter;       /* 0: none */
    const char *name;  /* without dashes */
    const char *value; /* NULL: a flag */
    const char *help;
};

/* By enum ctl_option. */
extern const struct args_option args_options[CTL_OPTION_COUNT];

#endif
