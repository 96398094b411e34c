/* s3_key_files: the files that s3 key add reads; "-" is standard input. Errors are printed. */
#ifndef GFSCTL_S3_KEY_FILES_H
#define GFSCTL_S3_KEY_FILES_H

#include "client/gfsctl/core/core.h"
#include "gfs_object.h"

enum ctl_exit s3_key_read_secret(const struct ctl *ctl, const char *path,
                                 char ret_secret[GFS_S3_SECRET_KEY_MAX_BYTES + 1]);
/* A valid identity policy, without white space. Free it. */
enum ctl_exit s3_key_read_policy(const struct ctl *ctl, const char *path, char **ret_policy);

/* The text of the file that an option names, without white space around it; "" if the option is not
 * given. Free it. NULL: it failed. */
char *s3_key_read_option(const struct ctl *ctl, enum ctl_option option, const char *name);

#endif
