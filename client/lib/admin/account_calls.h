/* account_calls: the requests of accounts.proto, for gfsctl and the gateway. Layer 6. */
#ifndef CLIENT_ACCOUNT_CALLS_H
#define CLIENT_ACCOUNT_CALLS_H

#include "access_key.pb-c.h"
#include "common/objects/objects.h"
#include "gfs_object.h"

#define ACCOUNT_FEATURE "users, groups and sign-in"

/* It sets the op_id. */
enum gfs_err account_change(struct gfs *fs, Gfs__AccountChangeRequest msg) GFS_MUST_CHECK;
/* All pages of one kind; with 0, all records as they are stored. */
enum gfs_err account_list(struct gfs *fs, enum account_kind kind,
                          Gfs__Accounts **ret_all) GFS_MUST_CHECK;
/* The records that a standby takes over. */
enum gfs_err account_list_for_standby(struct gfs *fs, bool is_whole,
                                      Gfs__Accounts **ret_all) GFS_MUST_CHECK;
/* gfs_s3_key_get for a caller that enforces the policies in (*ret_reply)->grants. */
enum gfs_err account_get_key(struct gfs *fs, const char *access_key, struct gfs_s3_key *ret_key,
                             Gfs__AccessKey **ret_reply) GFS_MUST_CHECK;

#endif
