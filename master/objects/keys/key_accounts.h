/* key_accounts: what groups, named policies and sign-ins mean for access keys. Layer 6. */
#ifndef MASTER_KEY_ACCOUNTS_H
#define MASTER_KEY_ACCOUNTS_H

#include "access_key.pb-c.h"
#include "key_table.h"
#include "master/objects/accounts/accounts_module.h"

/* The key from which a person's temporary credentials are derived. It is not stored, but made in
 * the op's memory. NULL: the provider is gone, or there is no memory. */
const struct access_key *key_accounts_of_person(struct op *op, const Gfs__Account *person);
/* A stored key, or such a one. */
const struct access_key *key_accounts_find(struct op *op, const char *id);
bool key_accounts_is_person(const struct access_key *key);
/* It also refuses a key that has expired. */
struct account_identity key_accounts_identify(const struct service *service,
                                              const Gfs__AccessKeyRecord *record);
/* As accounts_restrict. */
bool key_accounts_restrict(const struct service *service, const Gfs__AccessKeyRecord *record);
/* Gives a gateway the user's present groups and policies. */
enum gfs_err key_accounts_describe(struct op *op, const Gfs__AccessKeyRecord *record,
                                   Gfs__AccessKey *inout_reply) GFS_MUST_CHECK;

#endif
