/* connect: opens a command's connection, as configured by the command line, the user's
 * configuration file (profile.h) and the environment. */
#ifndef GFSCTL_CONNECT_H
#define GFSCTL_CONNECT_H

#include "ctl.h"

/* Sets ctl->fs, for gfs_disconnect. On failure the line was printed. */
enum ctl_exit connect_open(struct ctl *ctl);
/* As connect_open, but if no master answers it succeeds without ctl->fs: see gfs_last_error. */
enum ctl_exit connect_try(struct ctl *ctl);
/* Whether two lists of masters have an address in common. May look up names. */
bool connect_is_same_cluster(const char *masters, const char *others);
/* Whether err may mean that no master answers. */
bool connect_is_silence(enum gfs_err err);
/* Probes whether a master answers; takes a few seconds at most, whatever the timeout of ctl->fs. */
bool connect_answers(const struct ctl *ctl);
enum connect_presence {
    CONNECT_MAY_EXIST,
    CONNECT_NO_PATH,
    CONNECT_NO_CLUSTER, /* no master is configured, and none runs on this machine */
};
/* Asks the default cluster for this path, and with `or_trash` also its trash. */
enum connect_presence connect_find(const struct ctl *ctl, const char *path, bool or_trash);
/* A line on stderr if the credential of ctl->fs expires soon. */
void connect_warn_of_end(const struct ctl *ctl);
/* Another connection to the same cluster; see gfs_last_error. */
enum gfs_err connect_quietly(const struct ctl *ctl, struct gfs **ret_fs) GFS_MUST_CHECK;
/* The same for the holder of this claim on a standby. */
enum gfs_err connect_as_writer(const struct ctl *ctl, uint64_t writer,
                               struct gfs **ret_fs) GFS_MUST_CHECK;
/* For another program. Each result has AUTH_PATH_BYTES. */
enum ctl_exit connect_describe(const struct ctl *ctl, char *ret_masters, char *ret_credential);
/* Whether the credential came from the masters. */
bool connect_is_enrolled(const struct ctl *ctl);

#endif
