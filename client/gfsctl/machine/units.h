/*
 * units: runs daemons under systemd. A drop-in gives a packaged unit its command line and paths, so
 * the unit keeps its account and sandbox, and a package upgrade restarts it. All functions print
 * their errors.
 */
#ifndef GFSCTL_UNITS_H
#define GFSCTL_UNITS_H

#include "client/gfsctl/serve/serve.h"

enum ctl_exit units_check_system(const struct ctl *ctl);
/* Fails if the units run a cluster that was configured by hand. */
enum ctl_exit units_check_unused(const struct ctl *ctl);
/* The home or temporary directory that holds the path; NULL: none does. */
const char *units_hidden_dir(const char *path);
/* Fails if the sandbox hides this directory. */
enum ctl_exit units_check_dir(const struct ctl *ctl, const char *path);

/* Enables and starts the unit, named without ".service". A running one is restarted only if it
 * changes. Its account gets the child's data and the directory of its credential. */
enum ctl_exit units_start(const struct ctl *ctl, const char *unit, const struct child *child,
                          const char *credential_dir);
enum ctl_exit units_start_as_root(const struct ctl *ctl, const char *unit,
                                  const struct child *child, const char *credential_dir);
enum ctl_exit units_start_mount(const struct ctl *ctl, const struct served_mount *mount,
                                const char *credential);
bool units_is_active(const struct ctl *ctl, const char *unit);
/* Stops and disables it, if it runs. */
enum ctl_exit units_disable(const struct ctl *ctl, const char *unit);
/* Stops it, if this module has installed it. */
enum ctl_exit units_stop(const struct ctl *ctl, const char *unit);
/* Stops and removes what this module has installed for this unit, if anything. */
enum ctl_exit units_remove(const struct ctl *ctl, const char *unit);

#endif
