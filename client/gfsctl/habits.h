/* habits: options known from other tools, and their equivalents here. */
#ifndef GFSCTL_HABITS_H
#define GFSCTL_HABITS_H

#include <stddef.h>

/* option: without its dashes. NULL: none is known. */
const char *habits_hint(const char *command, const char *option, size_t len);
/* The command for what other tools call name; NULL: none. */
const char *habits_command(const char *name);

#endif
