/*
 * put_file: writes a source to a file in the cluster. The file has no name until it is complete and
 * durable (GFS_OPEN_ATOMIC), so a failure leaves nothing under the name. All functions print their
 * failures and may be called from any thread.
 */
#ifndef GFSCTL_PUT_FILE_H
#define GFSCTL_PUT_FILE_H

#include "modes.h"
#include "source.h"

struct put_target {
    const struct ctl *ctl; /* of its cluster */
    const char *path;
    /* mode: permissions, 0 for the cluster's default, or GFS_MODE_NONE */
    struct gfs_create_options options;
    struct modes_old old;        /* limits the mode and the goal */
    struct modes_acl source_acl; /* borrowed; it is not copied, and limits the mode */
    bool is_encrypted;           /* it requires encrypted disks */
    uint32_t source_dir_goal;    /* 0: the source is in no cluster, or has a code */
    bool marks_goal;             /* the source's was set on the file itself */
    bool replaces;
    bool source_is_plain; /* it is known to have no extended attributes */
    bool shows_progress;
};

/* A target with the source's permissions and the command's options. old: what is at `path` now;
 * NULL: it does not limit the mode. */
struct put_target put_target_for(const struct source *source, const char *path,
                                 const struct gfs_attr *old);
/* As ctl_target. The tree `.`, `..` or `/` has no name, so its entries go into `path` itself. */
enum ctl_exit put_tree_target(const struct ctl *ctl, const char *path, const char *name,
                              char **ret_target);
/* Makes the target at least as safe as a source in a cluster with this goal and mark. */
enum ctl_exit put_match_source(struct put_target *target, const struct source *source,
                               uint32_t goal, bool is_encrypted);
enum ctl_exit put_store(struct source *source, const struct put_target *target);
/* The same for a regular file, but it goes on where an earlier run was stopped. */
enum ctl_exit put_resume(struct source *source, const struct put_target *target);
/* Opens `path` for writing, with the target's options. */
enum ctl_exit put_open(const struct ctl *ctl, const struct put_target *target, const char *path,
                       int flags, struct gfs_file **ret_file);

#endif
