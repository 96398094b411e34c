/* accounts: what masters and clients both know about accounts.proto. Part of objects.h. Layer 2. */
#ifndef COMMON_OBJECTS_ACCOUNTS_H
#define COMMON_OBJECTS_ACCOUNTS_H

#include "accounts.pb-c.h"

enum account_kind {
    ACCOUNT_GROUP = 'g',
    ACCOUNT_KEY = 'k', /* an S3 key that was removed; with is_removed, it was imported again */
    ACCOUNT_PROVIDER = 'o',
    ACCOUNT_POLICY = 'p',
    ACCOUNT_USER = 'u',
};

static inline const char *account_noun(enum account_kind kind)
{
    return kind == ACCOUNT_USER     ? "user"
           : kind == ACCOUNT_GROUP  ? "group"
           : kind == ACCOUNT_POLICY ? "policy"
           : kind == ACCOUNT_KEY    ? "key"
                                    : "provider";
}

#define ACCOUNT_ID_BYTES         66U
#define ACCOUNT_PROVIDERS_MAX    16U
#define ACCOUNT_GRANTS_MAX       64U /* policies that apply to one user */
#define ACCOUNT_SESSION_MAX_S    (12U * 3600)
#define ACCOUNT_TOKEN_MAX_BYTES  (12U << 10)
#define ACCOUNT_SECRET_MAX_BYTES 1024U
#define ACCOUNT_NO_PROXY         "none"
/* In place of the subject of a person who has not signed in yet. The expected name follows. */
#define ACCOUNT_AWAITED "(awaited) "
/* Ids from here up are hashes. It is above the ranges of systemd, SSSD and auth_made_up_uid. */
#define ACCOUNT_NUMBER_FIRST 2000200000U
/* Begins the access key that stands for a person. No other key has a comma. */
#define ACCOUNT_KEY_PREFIX "oidc,"

#endif
