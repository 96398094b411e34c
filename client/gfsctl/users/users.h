/*
 * users: commands about who may do what: security, whoami, chmod, chown, access control lists. Door
 * of client/gfsctl/users.
 */
#ifndef GFSCTL_USERS_ROOM_H
#define GFSCTL_USERS_ROOM_H

#include "client/gfsctl/core/core.h"
#include "owner.h"

enum ctl_exit whoami_run(struct ctl *ctl);
enum ctl_exit whoami_access(struct ctl *ctl);
enum ctl_exit facl_get(struct ctl *ctl);
enum ctl_exit facl_check(struct ctl *ctl);
enum ctl_exit facl_set(struct ctl *ctl);
enum ctl_exit s3_keys_check(struct ctl *ctl);
enum ctl_exit s3_keys_run(struct ctl *ctl);
enum ctl_exit security_run(struct ctl *ctl);

#endif
