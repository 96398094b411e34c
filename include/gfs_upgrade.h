/*
 * libgfs: the versions of a cluster's daemons, and finishing an upgrade. Until then, a cluster that
 * an earlier release made refuses whatever would prevent a downgrade. See
 * docs/reference/upgrading.md. Layer 0.
 */
#ifndef GFS_UPGRADE_H
#define GFS_UPGRADE_H

#include "gfs.h"

#ifdef __cplusplus
extern "C" {
#endif

struct gfs_upgrade_status {
    bool is_finished;       /* also on a cluster that this release made */
    uint32_t format;        /* of the metadata */
    uint32_t newest_format; /* that the leading master writes */
    char obstacle[256];     /* why gfs_upgrade_finish would fail; "": it would not */
};
/* For administrators. status_size: the caller's sizeof. UNSUPPORTED: an older master leads. */
GFS_API enum gfs_err gfs_upgrade_status(struct gfs *fs, struct gfs_upgrade_status *ret_status,
                                        size_t status_size) GFS_MUST_CHECK;
/* Switches to the newest format, for good. It may be repeated. UNSUPPORTED: a daemon runs, or may
 * run, an older release; gfs_last_error names it. */
GFS_API enum gfs_err gfs_upgrade_finish(struct gfs *fs) GFS_MUST_CHECK;

/* "": not known. Releases up to 0.3.0 report "0.1.0". If a master of 0.3.0 answers, its newer peers
 * have "0.4.0+". */
typedef char gfs_version_text[32];
/* gfs_masters and gfs_servers, and the version of each entry. The versions are part of the first
 * array's allocation. */
GFS_API enum gfs_err gfs_masters_with_versions(struct gfs *fs, struct gfs_master **ret_masters,
                                               gfs_version_text **ret_versions,
                                               size_t *ret_count) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_servers_with_versions(struct gfs *fs, struct gfs_server_info **ret_servers,
                                               gfs_version_text **ret_versions,
                                               size_t *ret_count) GFS_MUST_CHECK;

#ifdef __cplusplus
}
#endif

#endif
