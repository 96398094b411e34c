/* complete: what may follow on a command line, for the shells' completion and gfsctl's own shell.
 * It comes from the tables of commands and options, and from the cluster. */
#ifndef GFSCTL_COMPLETE_H
#define GFSCTL_COMPLETE_H

#include "client/gfsctl/core/core.h"

/* about: one line, or "". */
typedef void complete_fn(void *arg, const char *word, const char *about);

/* words: behind the program's name; the last is the one to complete, "" when it is not begun.
 * ctl->fs may be NULL: then it is set when the cluster has to be asked, and the caller's to
 * disconnect. Calls fn for each candidate. Returns whether names of local files may stand there
 * too. */
bool complete(struct ctl *ctl, const char *const *words, int count, complete_fn *fn, void *arg);
enum ctl_exit complete_run(struct ctl *ctl);

#endif
