/*
 * cluster: commands of operators: servers, masters, options, repair, fsck, why, top,
 * rebuild. Door of client/gfsctl/cluster.
 */
#ifndef GFSCTL_CLUSTER_ROOM_H
#define GFSCTL_CLUSTER_ROOM_H

#include "client/gfsctl/core/core.h"

/* For df: prints what keeps the master from writing or deleting, or adds the metadata's state to
 * `object` if that is not NULL. A master of an older release gives neither. */
void rollback_show(const struct ctl *ctl, cJSON *object);
/* A leader hands over first. */
enum gfs_err masters_remove(struct gfs *fs, const char *master) GFS_MUST_CHECK;

/* Warns on stderr if the master cannot write metadata. Call it after a request that the leader
 * answered. A failure to ask is not reported: the command has its own result. */
void admin_warn_of_journal(struct ctl *ctl);
/* For repair and whatif. JSON null if nothing is blocked. */
cJSON *repair_blocked_json(const struct gfs_blocked *blocked);

#endif
