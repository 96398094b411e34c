/*
 * accounts: applies groups and sign-ins to each request. Public header of master/objects/accounts.
 * Layer 6. master/cluster/signin changes the records.
 */
#ifndef MASTER_ACCOUNTS_MODULE_H
#define MASTER_ACCOUNTS_MODULE_H

#include "account_table.h"
#include "master/core/service/core.h"

/* accounts_identify, for now. */
struct account_identity service_accounts_identify(const struct service *service,
                                                  const struct account_holder *holder);
/* "a,b" in the op's memory: the names of a user's present groups, as far as they fit. */
char *service_accounts_group_names(struct op *op, const struct auth_subject *who,
                                   const struct auth_ids *ids);
/* OK also if no person has that name. */
enum gfs_err service_accounts_disable_person(struct service *service,
                                             const char *name) GFS_MUST_CHECK;

#endif
