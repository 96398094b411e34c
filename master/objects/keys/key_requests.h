/* key_requests: the requests about access keys, and what an admin key may do. Layer 6. */
#ifndef MASTER_SERVICE_KEY_REQUESTS_H
#define MASTER_SERVICE_KEY_REQUESTS_H

#include "access_key.pb-c.h"
#include "key_table.h"

/* *ret_admin: the admin key; NULL if the sender is an administrator and names none. */
enum gfs_err key_requests_authorize(struct op *op, const char *admin_key,
                                    const struct access_key **ret_admin) GFS_MUST_CHECK;
/* Whether the sender is a gateway that may have the key, and `dir` is within the key's directory.
 */
enum gfs_err key_requests_check_directory(struct op *op, const char *id,
                                          const struct inode *dir) GFS_MUST_CHECK;
/* For a request from another cluster, replaces the "/" with the directory of its pair. */
enum gfs_err key_requests_peer_path(const struct request *request,
                                    char inout_top[GFS_PATH_MAX_BYTES + 1]) GFS_MUST_CHECK;
/* Without credentials, every client is one. */
bool key_requests_is_gateway(const struct op *op);
/* Why a gateway's credential may not have the key; NULL: it may. */
const char *key_requests_check_reach(const struct auth_subject *who,
                                     const Gfs__AccessKeyRecord *record);

/* For request_key_list.c. */
bool key_requests_is_unproven(const struct op *op);
bool key_requests_is_inside(const char *path, const char *directory);
bool key_requests_manages(const struct op *op, const struct access_key *admin,
                          const struct access_key *key);
void key_requests_describe(struct op *op, const struct access_key *key, Gfs__AccessKey *ret_info);

#endif
