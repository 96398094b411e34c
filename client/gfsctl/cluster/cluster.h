/*
 * cluster: commands of operators: servers, masters, options, repair, fsck, why, top, backup,
 * rebuild. Door of client/gfsctl/cluster.
 */
#ifndef GFSCTL_CLUSTER_ROOM_H
#define GFSCTL_CLUSTER_ROOM_H

#include "client/gfsctl/core/core.h"

enum ctl_exit rebuild_backup(struct ctl *ctl);
enum ctl_exit rebuild_run(struct ctl *ctl);
enum ctl_exit rebuild_orphans(struct ctl *ctl);
/* upgrade.c */
enum ctl_exit upgrade_run(struct ctl *ctl);

/* rollback.c */
enum ctl_exit rollback_run(struct ctl *ctl);
/* For df: prints what keeps the master from writing or deleting, or adds the metadata's state to
 * `object` if that is not NULL. A master of an older release gives neither. */
void rollback_show(const struct ctl *ctl, cJSON *object);
enum ctl_exit cluster_df(struct ctl *ctl);
enum ctl_exit masters_check(struct ctl *ctl);
enum ctl_exit masters_run(struct ctl *ctl);
/* A leader hands over first. */
enum gfs_err masters_remove(struct gfs *fs, const char *master) GFS_MUST_CHECK;
enum ctl_exit sessions_check(struct ctl *ctl);
enum ctl_exit sessions_run(struct ctl *ctl);
enum ctl_exit servers_check_list(struct ctl *ctl);
enum ctl_exit servers_list(struct ctl *ctl);
enum ctl_exit servers_drain(struct ctl *ctl);
enum ctl_exit servers_undrain(struct ctl *ctl);
enum ctl_exit servers_check_maintenance(struct ctl *ctl);
enum ctl_exit servers_maintenance(struct ctl *ctl);
enum ctl_exit servers_forget(struct ctl *ctl);
enum ctl_exit admin_options(struct ctl *ctl);
enum ctl_exit admin_set(struct ctl *ctl);
enum ctl_exit admin_unset(struct ctl *ctl);
enum ctl_exit admin_events(struct ctl *ctl);
enum ctl_exit locks_run(struct ctl *ctl);
enum ctl_exit fsck_run(struct ctl *ctl);
enum ctl_exit why_run(struct ctl *ctl);
enum ctl_exit whatif_check(struct ctl *ctl);
enum ctl_exit whatif_run(struct ctl *ctl);
enum ctl_exit ok_to_stop_run(struct ctl *ctl);
enum ctl_exit top_run(struct ctl *ctl);
enum ctl_exit repair_run(struct ctl *ctl);

/* Warns on stderr if the master cannot write metadata. Call it after a request that the leader
 * answered. A failure to ask is not reported: the command has its own result. */
void admin_warn_of_journal(struct ctl *ctl);
/* For repair and whatif. JSON null if nothing is blocked. */
cJSON *repair_blocked_json(const struct gfs_blocked *blocked);

#endif
