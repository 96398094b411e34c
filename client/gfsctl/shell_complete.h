/* shell_complete: what the tab key does in gfsctl shell. */
#ifndef GFSCTL_SHELL_COMPLETE_H
#define GFSCTL_SHELL_COMPLETE_H

#include "client/gfsctl/core/core.h"

/* line: the text before the cursor. Returns the quoted text to insert there, on the heap, or NULL.
 * If the candidates have nothing more in common, prints them and sets *ret_has_listed. */
char *shell_complete(const struct ctl *ctl, const char *line, bool *ret_has_listed);

#endif
