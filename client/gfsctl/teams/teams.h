/* teams: gfsctl user, group, s3 policy, oidc and readers. Public header of client/gfsctl/teams.
 * Layer 7. */
#ifndef GFSCTL_TEAMS_H
#define GFSCTL_TEAMS_H

#include "client/gfsctl/users/users.h"
#include "client/lib/admin/admin.h"

enum ctl_exit user_check(struct ctl *ctl);
enum ctl_exit user_run(struct ctl *ctl);
enum ctl_exit group_check(struct ctl *ctl);
enum ctl_exit group_run(struct ctl *ctl);
enum ctl_exit oidc_check(struct ctl *ctl);
enum ctl_exit oidc_run(struct ctl *ctl);
enum ctl_exit readers_run(struct ctl *ctl);
/* gfsctl s3, with the action policy. */
enum ctl_exit teams_s3_check(struct ctl *ctl);
enum ctl_exit teams_s3_run(struct ctl *ctl);

/* Actions for any enum account_kind. The operands are NAME and any number of values. */
enum ctl_exit teams_change(const struct ctl *ctl, int kind);
enum ctl_exit teams_list(const struct ctl *ctl, int kind);

#endif
