/* status: the requests behind `gfsctl status`. */
#ifndef CLIENT_STATUS_H
#define CLIENT_STATUS_H

#include "common/health/health.h"
#include "gfs.h"
#include "repair.pb-c.h"

struct status {
    struct health_input input;
    const Gfs__RepairReply *repair; /* NULL: not available, as to users */
    bool is_rotating;               /* the CA */
    char failure[1024];
};

/* Asks for all that the masters can say. After a failure `status` still holds what was received,
 * and input.failure. REQUIRES: it is zeroed. */
enum gfs_err status_fetch(struct gfs *fs, struct status *status) GFS_MUST_CHECK;
void status_release(struct status *status);
/* A time that the clocks of the leader and of most machines have reached. This machine's, if the
 * master is too old to tell. */
enum gfs_err status_master_time(struct gfs *fs, int64_t *ret_now_ms) GFS_MUST_CHECK;
/* Removes a gateway or mount that is down; id 0: all of them. */
enum gfs_err status_clear(struct gfs *fs, uint64_t id, uint32_t *ret_cleared) GFS_MUST_CHECK;
/* Call when a backup is complete. For administrators. An older master ignores it. */
enum gfs_err status_record_backup(struct gfs *fs, Gfs__BackupKind kind, const char *path);
/* Likewise for a scheduled archive of /, whose successor will be complete within next_s. */
enum gfs_err status_record_schedule(struct gfs *fs, uint64_t next_s);
/* The id of the restore, rebuild or accepted rollback that awaits `gfsctl rollback finish`, or all
 * ones while the metadata is outdated. 0: there is none, or the master is of an older release. */
enum gfs_err status_recovery(struct gfs *fs, uint64_t *ret_id) GFS_MUST_CHECK;
/* The whole reply that has it, to be freed; NULL from a master that cannot give one. */
enum gfs_err status_ask_recovery(struct gfs *fs, Gfs__StatusReply **ret_reply) GFS_MUST_CHECK;
enum gfs_err status_finish_recovery(struct gfs *fs, uint64_t id) GFS_MUST_CHECK;

#endif
