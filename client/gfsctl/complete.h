/* complete: what may follow on a command line, for the shells' completion and gfsctl's own shell.
 * It comes from the tables of commands and options, and from the cluster. */
#ifndef GFSCTL_COMPLETE_H
#define GFSCTL_COMPLETE_H

#include "client/gfsctl/core/core.h"

/* about: one line, or "". */
typedef void complete_fn(void *arg, const char *word, const char *about);

/* words: those after the program's name; the last is the one to complete, "" if not yet begun. If
 * ctl->fs is NULL and the cluster is needed, this connects and the caller must disconnect. Calls fn
 * for each candidate. Returns whether local file names are candidates too. */
bool complete(struct ctl *ctl, const char *const *words, int count, complete_fn *fn, void *arg);

#endif
