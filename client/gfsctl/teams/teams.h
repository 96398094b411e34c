/* teams: gfsctl user, group, s3 policy, oidc and readers. Public header of client/gfsctl/teams.
 * Layer 7. */
#ifndef GFSCTL_TEAMS_H
#define GFSCTL_TEAMS_H

#include "client/gfsctl/users/users.h"
#include "client/lib/admin/admin.h"

/* Actions for any enum account_kind. The operands are NAME and any number of values. */
enum ctl_exit teams_change(const struct ctl *ctl, int kind);
enum ctl_exit teams_list(const struct ctl *ctl, int kind);
/* An older master would ignore the feature. */
enum ctl_exit teams_need_format_5(const struct ctl *ctl, const char *feature);

#endif
