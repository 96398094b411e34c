/*
 * signin: decides the changes to accounts: sign-ins, administrators' commands, and copies from
 * elsewhere. Layer 5. The CA's names keep every name and number taken for good.
 */
#ifndef MASTER_SIGNIN_H
#define MASTER_SIGNIN_H

#include "id_token.h"
#include "master/cluster/ca/ca.h"
#include "store.pb-c.h"

/* One decision's input and output. An error sets ca.detail. */
struct signin_step {
    struct accounts *accounts;
    struct ca_step ca;
    int64_t now_ms;
    uint8_t random[GFS_UUID_BYTES];
    /* Some users have only S3 keys. NULL: there are no more. */
    const Gfs__AccessKeyRecord *(*key_at)(const void *arg, size_t index);
    const void *arg;
    bool is_standby; /* of a whole cluster */
    /* Whether this cluster is the standby of that pair, or with 0 of any. */
    bool (*follows)(const void *cluster, uint64_t pair);
    const void *cluster;
    bool has_format_5;
    uint64_t pair; /* of a directory, while the records of its primary are merged; or 0 */
    ProtobufCBinaryData encrypted_secret; /* the request's client_secret */
};

/* ---- signin_names.c ---- */
bool signin_is_reserved(const char *name);
/* The ids that the user's credentials or keys have. False: there is no such user. */
bool signin_find_user(const struct signin_step *step, const char *name, struct auth_ids *ret_ids);
/* The same by the id of a user's or group's record. A group's number is in `uid`. */
bool signin_find_ids(const struct signin_step *step, const char *id, struct auth_ids *ret_ids);
/* As the number of a user or a group, or with only_uid of a user. */
bool signin_is_taken(const struct signin_step *step, uint32_t number, bool only_uid);
/* The same seed gives the same number in every cluster, unless that is taken. */
uint32_t signin_free_number(const struct signin_step *step, const char *seed);
/* Also gives a new user or group its entry in the CA's names. */
enum gfs_err signin_put(const struct signin_step *step, const Gfs__Account *account) GFS_MUST_CHECK;
/* Whether it is a restriction from a primary that this cluster still follows. */
bool signin_is_imposed(const struct signin_step *step, const Gfs__AccountSetting *setting);

/* ---- signin_person.c ---- */
/* REQUIRES: the token is verified. ACCESS. */
enum gfs_err signin_person(const struct signin_step *step, const struct id_token *token,
                           const Gfs__Account **ret_person) GFS_MUST_CHECK;
/* ACCESS. Names the token's person, if its signature is right. */
enum gfs_err signin_refuse(const struct signin_step *step, const struct id_token *token,
                           const char *why) GFS_MUST_CHECK;
/* NULL: the signature is wrong, or the person has no account. */
const Gfs__Account *signin_find_person(const struct signin_step *step,
                                       const struct id_token *token);

/* ---- signin_provider.c ----
 * Each changes the account for one command, and the caller stores it. It then points into `parts`.
 */
struct signin_parts {
    Gfs__OidcProvider provider;
    Gfs__AccountClaims claims;
    char alias[ACCOUNT_ALIAS_BYTES];
};
typedef enum gfs_err signin_draft_fn(const struct signin_step *step,
                                     const Gfs__AccountChangeRequest *msg,
                                     Gfs__Account *inout_account, struct signin_parts *parts);
signin_draft_fn signin_add_provider, signin_remove_provider, signin_add_group, signin_link_person;
/* Whether somebody is signed in with the provider, and has this group by a claim that is changing.
 */
bool signin_has_stale_members(const struct signin_step *step, const Gfs__Account *provider,
                              const Gfs__Account *changed_group);
/* Whether sign-ins under the settings `a` may go on under `b`. */
bool signin_admits_the_same(const Gfs__OidcProvider *a, const Gfs__OidcProvider *b);
/* Ends all sign-ins with the provider. */
void signin_end_generation(const struct signin_step *step, Gfs__Account *inout_provider);

/* ---- signin_merge.c ---- */
/* The record replaces the known one, except for later restrictions. */
#define SIGNIN_FROM_PRIMARY 1U
/* Nothing is granted. */
#define SIGNIN_ONLY_RESTRICTIONS 2U
/* Without flags, takes the later changes of a record from a backup. EXISTS: it conflicts. */
enum gfs_err signin_merge(const struct signin_step *step, const Gfs__Account *other,
                          unsigned flags) GFS_MUST_CHECK;
/* Whether the primary's record would undo a later change here that may have taken access away. */
bool signin_would_lift(const struct signin_step *step, const Gfs__Account *other);

/* ---- signin_denials.c ---- */
struct signin_denials {
    char names[ACCOUNT_POLICIES_MAX][AUTH_NAME_BYTES];
};

/* Whether a pair has brought the policy. *ret_pair: the lower half of that pair's id. */
bool signin_is_copy(const Gfs__Account *policy, uint32_t *ret_pair);
/* These two take the primary's records. The draft then borrows from *ret_denials. A user who has no
 * room for the copies is disabled. */
enum gfs_err signin_copy_denials(const struct signin_step *step,
                                 const Gfs__Account *policy) GFS_MUST_CHECK;
void signin_attach_denials(const struct signin_step *step, const Gfs__Account *other,
                           struct account_draft *draft, struct signin_denials *ret_denials);

/* ---- signin_describe.c ---- */
#define SIGNIN_VARIANTS_MAX 32U

struct signin_description {
    const char *name;
    bool is_admin; /* by a credential or token, which no account can refuse */
    size_t count;
    /* The first is for the ids that a new key would get. */
    struct signin_variant {
        struct account_identity identity;
        struct account_grants grants;
    } variants[SIGNIN_VARIANTS_MAX];
};

/* The name of a user who has the group by a join, or by a valid credential, token or key. NULL:
 * there is none. */
const char *signin_find_member(const struct signin_step *step, uint32_t gid);
void signin_describe(const struct signin_step *step, const char *name,
                     struct signin_description *ret_user);

/* ---- signin_change.c ---- */
enum gfs_err signin_change(const struct signin_step *step,
                           const Gfs__AccountChangeRequest *msg) GFS_MUST_CHECK;

#endif
