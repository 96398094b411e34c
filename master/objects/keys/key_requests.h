/* key_requests: the requests about access keys, and what an admin key may do. Layer 6. */
#ifndef MASTER_SERVICE_KEY_REQUESTS_H
#define MASTER_SERVICE_KEY_REQUESTS_H

#include "key_table.h"

/* *ret_admin: the admin key; NULL if the sender is an administrator and names none. */
enum gfs_err key_requests_authorize(struct op *op, const char *admin_key,
                                    const struct access_key **ret_admin) GFS_MUST_CHECK;
/* Why a gateway's credential may not have the key; NULL: it may. */
const char *key_requests_check_reach(const struct auth_subject *who,
                                     const Gfs__AccessKeyRecord *record);

#endif
