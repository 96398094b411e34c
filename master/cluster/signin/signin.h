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
};

/* ---- signin_names.c ---- */
bool signin_is_reserved(const char *name);
/* The ids that the user's credentials or keys have. False: there is no such user. */
bool signin_find_user(const struct signin_step *step, const char *name, struct auth_ids *ret_ids);
/* As the number of a user or a group, or with only_uid of a user. */
bool signin_is_taken(const struct signin_step *step, uint32_t number, bool only_uid);
/* The same seed gives the same number in every cluster, unless that is taken. */
uint32_t signin_free_number(const struct signin_step *step, const char *seed);
/* Also gives a new user or group its entry in the CA's names. */
enum gfs_err signin_put(const struct signin_step *step, const Gfs__Account *account) GFS_MUST_CHECK;

/* ---- signin_person.c ---- */
/* REQUIRES: the token is verified. ACCESS. */
enum gfs_err signin_person(const struct signin_step *step, const struct id_token *token,
                           const Gfs__Account **ret_person) GFS_MUST_CHECK;

/* ---- signin_merge.c ---- */
/* Takes what is newer in a record from a backup or another cluster. EXISTS: it conflicts. */
enum gfs_err signin_merge(const struct signin_step *step, const Gfs__Account *other) GFS_MUST_CHECK;

/* ---- signin_change.c ---- */
enum gfs_err signin_change(const struct signin_step *step,
                           const Gfs__AccountChangeRequest *msg) GFS_MUST_CHECK;

#endif
