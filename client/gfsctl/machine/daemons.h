/*
 * daemons: the command lines of a machine's daemons, and their start, as children or under systemd.
 * They find the masters in their credentials. All functions print their errors.
 */
#ifndef GFSCTL_DAEMONS_H
#define GFSCTL_DAEMONS_H

#include "plan.h"

/* Set `plan` and zero the rest. The children are those of the plan's layout, in the order started.
 */
struct daemons {
    struct plan *plan;
    char configs[PLAN_MOUNT][CHILD_PATH_BYTES]; /* empty: the role has no file */
    const char *options[PLAN_MOUNT][CHILD_OPTIONS_MAX];
    int server_count;
    const char *page; /* the address of the status page; NULL: there is no master */
};

/* Call them in this order. Each removes the units of its role that the plan lacks. */
enum ctl_exit daemons_start_master(struct daemons *daemons);
enum ctl_exit daemons_start_servers(struct daemons *daemons);
/* admin creates the directory of the buckets; it may be NULL. */
enum ctl_exit daemons_start_gateway(struct daemons *daemons, struct gfs *admin);
enum ctl_exit daemons_start_mount(struct daemons *daemons);

/* Fails if a child has ended, or a stop was requested. */
enum ctl_exit daemons_check(struct daemons *daemons);
/* Stops the children; units keep running. */
void daemons_stop(struct daemons *daemons);

#endif
