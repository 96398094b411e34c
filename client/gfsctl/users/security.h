/* security: gfsctl security, and what the commands about credentials share. */
#ifndef GFSCTL_SECURITY_H
#define GFSCTL_SECURITY_H

#include "client/gfsctl/core/core.h"
#include "common/auth/auth.h"

/* From --caller-uids and the like, for a subject whose role is set. */
enum ctl_exit security_take_delegation(const struct ctl *ctl, struct auth_subject *subject);
/* Sets the name and --groups. */
enum ctl_exit security_take_user(const struct ctl *ctl, const char *name,
                                 struct auth_subject *subject);

#endif
