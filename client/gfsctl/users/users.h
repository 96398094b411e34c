/*
 * users: commands about who may do what: security, whoami, chmod, chown, access control lists. Door
 * of client/gfsctl/users.
 */
#ifndef GFSCTL_USERS_ROOM_H
#define GFSCTL_USERS_ROOM_H

#include "accounts.h"
#include "client/gfsctl/core/core.h"
#include "cluster_names.h"
#include "enrol.h"
#include "owner.h"
#include "s3_key_files.h"
#include "security.h"
#include "tenants.h"
#include "tokens.h"

/* The options that only s3 key add has. */
#define S3_KEYS_ADD_OPTIONS                                                                 \
    CTL_WITH(UID), CTL_WITH(GIDS), CTL_WITH(DIRECTORY), CTL_WITH(BUCKET), CTL_WITH(PREFIX), \
        CTL_WITH(READ_ONLY), CTL_WITH(WRITE_ONLY), CTL_WITH(POLICY), CTL_WITH(ADMIN),       \
        CTL_WITH(SECRET_FILE), CTL_WITH(KEY_NAME), CTL_WITH(EXPIRES)

extern const char s3_keys_help[];
enum ctl_exit s3_keys_check(struct ctl *ctl);
enum ctl_exit s3_keys_run(struct ctl *ctl);
/* Hands the CA in a directory of gfsctl security init to the masters. It may be repeated. */
enum ctl_exit ca_import_directory(const struct ctl *ctl, const char *dir);

#endif
