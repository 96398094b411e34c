/* enrol: the numbers that an authority gives to a user and his groups, and keeps in its roster. */
#ifndef GFSCTL_ENROL_H
#define GFSCTL_ENROL_H

#include "client/gfsctl/core/core.h"
#include "common/auth/auth.h"
#include "roster.h"

/* Fills in subject->ids, by its name and groups and by --uid and --gids, has `issue` make the
 * credential, and then records the names. */
enum ctl_exit enrol_user(const struct ctl *ctl, const char *dir, struct auth_subject *subject,
                         enum ctl_exit (*issue)(const struct ctl *ctl, const char *dir,
                                                const struct auth_subject *subject));
/* The same for the CA in the masters, without making a credential. */
enum ctl_exit enrol_in_cluster(const struct ctl *ctl, struct auth_subject *subject);
/* Sets subject->groups to those in the masters' roster, without the administrators'. */
enum ctl_exit enrol_take_listed_groups(const struct ctl *ctl, struct auth_subject *subject);
/* Says that a restriction stays in this cluster, if that has a standby. */
void enrol_warn_of_primary(const struct ctl *ctl);
/* Gives a new name the ids that it has on this machine, since files and ACLs may have them. It only
 * warns if they are another name's, or a system account's, for which gateways may not act. */
enum ctl_exit enrol_adopt_local(const struct ctl *ctl, enum roster_kind kind, const char *name);

#endif
