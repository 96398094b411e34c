/*
 * supervisor: starts a set of children, restarts those that end, and stops them. Each running child
 * has its process id in DATA.pid.
 */
#ifndef GFSCTL_SUPERVISOR_H
#define GFSCTL_SUPERVISOR_H

#include <stdbool.h>
#include <stdint.h>

#include "child.h"
#include "client/gfsctl/core/core.h"

/* From here on SIGINT, SIGTERM and SIGHUP request a stop; a second one cuts it short. */
void supervisor_catch_signals(void);
bool supervisor_is_stopping(void);

/* Starts the children side by side and waits until they listen, without a time limit: a large
 * directory may take minutes. Prints the error, unless the cause is a request to stop. */
enum ctl_exit supervisor_start(const struct ctl *ctl, struct child *children, int count);
/* Fails, and prints why, if one of them has ended. Restarts one that was killed, a few times. */
enum ctl_exit supervisor_check(const struct ctl *ctl, struct child *children, int count);
/* Reports children that end, and restarts them if asked to. Returns at a request to stop,
 * or at until_us of clock_now_us. */
void supervisor_watch(const struct ctl *ctl, struct child *children, int count, bool restarts,
                      uint64_t until_us);
/* SIGTERM, and SIGKILL for those that take too long. Returns when all are gone. */
void supervisor_stop(const struct ctl *ctl, struct child *children, int count);

#endif
