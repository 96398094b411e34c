/* shell_input: the prompt of gfsctl shell, with line editing, history and completion by libedit. */
#ifndef GFSCTL_SHELL_INPUT_H
#define GFSCTL_SHELL_INPUT_H

#include "client/gfsctl/core/core.h"

struct shell_input;

/* ctl is borrowed; its fs and cwd are used for completion. NULL: out of memory. */
struct shell_input *shell_input_new(const struct ctl *ctl);
/* Saves the history. */
void shell_input_free(struct shell_input *input);
/* The next line, valid until the next call; NULL at the end of input. */
const char *shell_input_line(struct shell_input *input);

#endif
