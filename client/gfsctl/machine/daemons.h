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
    const char *options[PLAN_ROLES][CHILD_OPTIONS_MAX];
    const char *backup_options[CHILD_OPTIONS_MAX];
    char own_bin[CHILD_PATH_BYTES]; /* the directory of this program */
    bool has_started_servers;
    int server_count;
    int failed_count;          /* chunkservers that were left out */
    uint64_t units_checked_us; /* by daemons_check */
    const char *page;          /* the address of the status page; NULL: there is no master */
};

/* Call them in this order. Each removes the units of its role that the plan lacks. The servers
 * start only once. */
enum ctl_exit daemons_start_master(struct daemons *daemons);
enum ctl_exit daemons_start_servers(struct daemons *daemons);
/* For a replaced disk, which daemons_start_servers leaves out. Disks count from 1. */
enum ctl_exit daemons_start_server(struct daemons *daemons, int number);
/* admin creates the directory of the buckets; it may be NULL. */
enum ctl_exit daemons_start_gateway(struct daemons *daemons, struct gfs *admin);
enum ctl_exit daemons_start_replication(struct daemons *daemons);
enum ctl_exit daemons_start_backups(struct daemons *daemons);
enum ctl_exit daemons_start_mount(struct daemons *daemons);

/* Fails if a child has ended, or a stop was requested. A chunkserver that has ended is left out
 * with a warning instead, unless the machine runs nothing else, or its disk is new and no other
 * master depends on this one. */
enum ctl_exit daemons_check(struct daemons *daemons);
/* For a machine without a master, which may not list the chunkservers. Checks for as long as the
 * masters need to refuse one. */
enum ctl_exit daemons_await_refusals(struct daemons *daemons);
/* Stops the children; units keep running. */
void daemons_stop(struct daemons *daemons);
/* These do nothing in the foreground. */
enum ctl_exit daemons_stop_server(const struct plan *plan, int number);
enum ctl_exit daemons_stop_units(const struct plan *plan);
enum ctl_exit daemons_remove_units(const struct plan *plan);

/* Stops the master's unit, and renames its directory, if that has data. */
enum ctl_exit daemons_set_master_aside(const struct plan *plan);
/* Has the master's program fill a new directory from a backup. */
enum ctl_exit daemons_restore(struct daemons *daemons, const char *backup, const char *dir);

#endif
