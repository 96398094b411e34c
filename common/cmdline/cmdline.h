/* cmdline: scans command lines and wraps help texts, for gfsctl and the daemons. Public header of
 * common/cmdline. Layer 2. */
#ifndef COMMON_CMDLINE_H
#define COMMON_CMDLINE_H

#include <stdbool.h>
#include <stddef.h>

struct cmdline {
    int argc;
    char **argv;
    int at;           /* the last word that was consumed; 0: the program's name */
    const char *name; /* of the current option: name_len bytes, after one or two dashes */
    size_t name_len;
    const char *attached;  /* VALUE of --name=VALUE; NULL: none */
    const char *following; /* the word after the option; NULL: none */
};

/* Returns the next word and makes it the current option. NULL: there is none. */
const char *cmdline_next(struct cmdline *line);
bool cmdline_is(const struct cmdline *line, const char *name);
/* Consumes the value of the current option: after '=', or the next word. NULL: there is none. */
const char *cmdline_value(struct cmdline *line);

struct cmdline_layout {
    int indent; /* the column of the text */
    int gap;    /* blanks after the usage, at least; otherwise the text begins below it */
    int width;
};

/* Prints an option's usage, and beside it paragraphs that are broken between words. `last` follows
 * them and is never broken. `usage` and `last` may be NULL. */
void cmdline_print(const struct cmdline_layout *layout, const char *usage, const char *text,
                   const char *last);

#endif
