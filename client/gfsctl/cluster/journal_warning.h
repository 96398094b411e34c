/* journal_warning: status commands say when the master cannot write metadata. */
#ifndef GFSCTL_JOURNAL_WARNING_H
#define GFSCTL_JOURNAL_WARNING_H

#include "client/gfsctl/core/core.h"

/* Prints the warning on stderr, if there is one. Call it after a request that the leader answered.
 * A failure to ask is not reported: the command has its own result. */
void journal_warning_print(struct ctl *ctl);

#endif
