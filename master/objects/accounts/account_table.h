/*
 * account_table: the records of accounts.proto, and the rights that follow from them. Public
 * header of the core of master/objects/accounts. Layer 5. A pointer to a record is valid until that
 * record changes.
 */
#ifndef MASTER_ACCOUNT_TABLE_H
#define MASTER_ACCOUNT_TABLE_H

#include "common/auth/auth.h"
#include "common/objects/objects.h"
#include "master/core/tables/tables.h"

#define ACCOUNTS_MAX         80000U
#define ACCOUNT_ALIAS_BYTES  800U
#define ACCOUNT_POLICIES_MAX 16U /* attached to one user or group, or in one token */
#define ACCOUNT_LEFT_MAX     256U

enum account_order { ACCOUNTS_BY_ID, ACCOUNTS_BY_NUMBER, ACCOUNTS_BY_ALIAS, ACCOUNT_ORDERS };

struct accounts {
    Gfs__Account **sorted[ACCOUNT_ORDERS];
    size_t count, capacity;
    uint64_t change_count;   /* of changes that a standby needs */
    size_t tag_policy_count; /* policies that depend on the tags of objects */
};

/* ---- account_table.c ---- */
void accounts_release(struct accounts *accounts);
/* Loading ends with accounts_start, which adds the built-in policies. */
enum gfs_err accounts_load(struct accounts *accounts, const struct change *record) GFS_MUST_CHECK;
void accounts_start(struct accounts *accounts);
bool account_is_whole(const Gfs__Account *account);
bool account_is_built_in(const char *id);
/* Stores a copy, which may borrow from the record that it replaces. REQUIRES: it is whole. */
enum gfs_err accounts_put(struct accounts *accounts, const Gfs__Account *account,
                          struct changes *changes) GFS_MUST_CHECK;

char *account_id(char buffer[ACCOUNT_ID_BYTES + 1], enum account_kind kind, const char *name);
/* Lives until the end of the block. With a name that is too long, it matches no record. */
#define ACCOUNT_ID(kind, name) account_id((char[ACCOUNT_ID_BYTES + 1]){0}, kind, name)

/* These return NULL if there is none. Only the first two return removed records. */
const Gfs__Account *accounts_stored(const struct accounts *accounts, const char *id);
const Gfs__Account *accounts_stored_after(const struct accounts *accounts, const char *id);
/* The next one of the same kind; the id may be only its letter. */
const Gfs__Account *accounts_after(const struct accounts *accounts, const char *id);
const Gfs__Account *accounts_by_name(const struct accounts *accounts, enum account_kind kind,
                                     const char *name);
const Gfs__Account *accounts_by_number(const struct accounts *accounts, enum account_kind kind,
                                       uint32_t number);
const Gfs__Account *accounts_by_alias(const struct accounts *accounts, enum account_kind kind,
                                      const char *alias);

/* ---- account_rights.c ---- */
bool account_has_gid(const uint32_t *gids, size_t count, uint32_t gid);
/* NULL: it was removed, or the user is no person. */
const Gfs__Account *accounts_provider_of(const struct accounts *accounts, const Gfs__Account *user);
/* Changes a credential's groups to the user's present ones. False: they are too many. */
bool accounts_set_groups(const struct accounts *accounts, const Gfs__Account *user,
                         struct auth_ids *inout_ids);
/* The same for any uid. Returns why the user is refused, or NULL. */
const char *accounts_admit(const struct accounts *accounts, int64_t now_s,
                           struct auth_ids *inout_ids);

struct account_grants {
    size_t count;
    const Gfs__Account *policies[ACCOUNT_GRANTS_MAX];
    bool is_incomplete; /* there are more, or one is missing; it could have a Deny */
};

struct account_grants accounts_grants(const struct accounts *accounts, const struct auth_ids *ids);
/* Whether the user's keys would allow more where these records are unknown. */
bool accounts_restrict(const struct accounts *accounts, const struct auth_ids *ids);

#endif
