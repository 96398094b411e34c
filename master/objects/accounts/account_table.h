/*
 * account_table: the records of accounts.proto, and the rights that follow from them. Public
 * header of the core of master/objects/accounts. Layer 5. A pointer to a record is valid until that
 * record changes.
 */
#ifndef MASTER_ACCOUNT_TABLE_H
#define MASTER_ACCOUNT_TABLE_H

#include "ca.pb-c.h"
#include "common/auth/auth.h"
#include "common/objects/objects.h"
#include "master/core/tables/tables.h"

#define ACCOUNTS_MAX         80000U
#define ACCOUNT_ALIAS_BYTES  800U
#define ACCOUNT_POLICIES_MAX 16U /* attached to one user or group, or in one token */
#define ACCOUNT_LEFT_MAX     256U
#define ACCOUNT_SETTINGS_MAX 320U
#define ACCOUNT_KEYS_MAX     10000U /* removed keys; the oldest makes way */

enum account_order { ACCOUNTS_BY_ID, ACCOUNTS_BY_NUMBER, ACCOUNTS_BY_ALIAS, ACCOUNT_ORDERS };

struct accounts {
    Gfs__Account **sorted[ACCOUNT_ORDERS];
    size_t count, capacity;
    uint64_t change_count;   /* of changes that a standby needs */
    uint64_t loss_count;     /* of changes that may have cost a user a file permission */
    size_t tag_policy_count; /* policies that depend on the tags of objects */
};

/* ---- account_table.c ---- */
void accounts_release(struct accounts *accounts);
/* Loading ends with accounts_start, which adds the built-in policies. */
enum gfs_err accounts_load(struct accounts *accounts, const struct change *record) GFS_MUST_CHECK;
void accounts_start(struct accounts *accounts);
bool account_is_whole(const Gfs__Account *account);
bool account_is_built_in(const char *id);
bool account_is_same(const Gfs__Account *a, const Gfs__Account *b);
/* For accounts_put. Stores a copy, which may borrow from the record that it replaces.
 * REQUIRES: it is whole. */
enum gfs_err accounts_replace(struct accounts *accounts, const Gfs__Account *account,
                              struct changes *changes) GFS_MUST_CHECK;

char *account_id(char buffer[ACCOUNT_ID_BYTES + 1], enum account_kind kind, const char *name);
/* Lives until the end of the block. With a name that is too long, it matches no record. */
#define ACCOUNT_ID(kind, name) account_id((char[ACCOUNT_ID_BYTES + 1]){0}, kind, name)

/* These return NULL if there is none. Only the first three return removed records. */
#define ACCOUNT_RECORD_KEY_BYTES (RECORD_ACCOUNT_HEAD_BYTES + ACCOUNT_ID_BYTES)
size_t account_record_key(const Gfs__Account *account, uint8_t ret_key[ACCOUNT_RECORD_KEY_BYTES]);
const Gfs__Account *accounts_stored(const struct accounts *accounts, const char *id);
const Gfs__Account *accounts_stored_after(const struct accounts *accounts, const char *id);
/* The same for a standby, from the id "" on. Policies come first, because their documents decide
 * which settings of groups and users are restrictions. */
const Gfs__Account *accounts_copied_after(const struct accounts *accounts, const char *id);
/* The next one of the same kind; the id may be only its letter. */
const Gfs__Account *accounts_after(const struct accounts *accounts, const char *id);
const Gfs__Account *accounts_by_name(const struct accounts *accounts, enum account_kind kind,
                                     const char *name);
const Gfs__Account *accounts_by_number(const struct accounts *accounts, enum account_kind kind,
                                       uint32_t number);
const Gfs__Account *accounts_by_alias(const struct accounts *accounts, enum account_kind kind,
                                      const char *alias);

/* ---- account_put.c ---- */
/* Like accounts_replace. If the change takes a person's access away, it ends the sign-ins for good.
 */
enum gfs_err accounts_put(struct accounts *accounts, const Gfs__Account *account,
                          struct changes *changes) GFS_MUST_CHECK;
/* Changes when the sessions of an S3 key end: with a person's sign-ins, or by a new import. */
uint64_t accounts_session_epoch(const struct accounts *accounts, const char *key, uint32_t uid);
/* Records that an S3 key was removed, or that it was imported again. */
enum gfs_err accounts_note_key(struct accounts *accounts, const char *key, const char *directory,
                               bool is_gone, int64_t now_ms,
                               struct changes *changes) GFS_MUST_CHECK;

/* ---- account_claims.c ---- */
/* As in its tokens now. */
char *account_issuer(const Gfs__Account *provider);
const Gfs__Account *accounts_by_issuer(const struct accounts *accounts, const char *issuer);
/* What tokens call the group, and whether those of this provider count. */
char *account_claim(const Gfs__Account *group);
bool account_counts_for(const Gfs__Account *group, const Gfs__Account *provider);
const Gfs__Account *accounts_group_of_claim(const struct accounts *accounts,
                                            const Gfs__Account *provider, const char *claim);
/* Whether the person is known only by name, until the first sign-in. */
bool account_is_awaited(const Gfs__Account *user);
/* Orders a person's tokens. */
int64_t account_stated_ms(const Gfs__AccountClaims *claims);
/* Whether the provider's admin group or required group is this one. */
bool account_is_meant(const Gfs__Account *group, const Gfs__Account *provider, const char *setting);

/* ---- account_rights.c ---- */
bool account_has_gid(const uint32_t *gids, size_t count, uint32_t gid);
/* NULL: it was removed, or the user is no person. */
const Gfs__Account *accounts_provider_of(const struct accounts *accounts, const Gfs__Account *user);
/* Changes a credential's groups to the user's present ones. False: they are too many. */
bool accounts_set_groups(const struct accounts *accounts, const Gfs__Account *user,
                         struct auth_ids *inout_ids);
/* Whether a person has left the provider's admin group or required group. */
bool accounts_has_left(const struct accounts *accounts, const Gfs__Account *user,
                       const char *setting);

/* What a credential, an access key or a shared mount says about its user. */
struct account_holder {
    const char *name;          /* may be NULL */
    struct auth_ids ids;       /* with a delegation: of a shared mount's caller */
    uint64_t sign_in;          /* as in struct auth_subject */
    bool is_admin;             /* of a key */
    const Gfs__CaName *listed; /* the groups of the user's newest token; may be NULL */
};

struct account_identity {
    const char *refusal; /* NULL: the user is valid */
    bool has_expired;    /* the next sign-in ends the refusal */
    struct auth_ids ids;
    bool is_admin;
};

struct account_grants {
    size_t count;
    const Gfs__Account *policies[ACCOUNT_GRANTS_MAX];
    bool is_incomplete; /* there are more, or one is missing; it could have a Deny */
};

static inline struct account_holder account_holder_of(uint32_t uid, const uint32_t *gids,
                                                      size_t count)
{
    struct account_holder holder = {.ids = {.has_uid = true, .uid = uid}};
    while (holder.ids.gid_count < count && holder.ids.gid_count < AUTH_GIDS_MAX) {
        holder.ids.gids[holder.ids.gid_count] = gids[holder.ids.gid_count];
        holder.ids.gid_count++;
    }
    return holder;
}

/* For the credential of a person who signs in now. */
static inline uint64_t account_sign_in(const Gfs__Account *person)
{
    return (uint64_t)person->ended_ms + AUTH_FIRST_SIGN_IN;
}

/* Every request and report gets its user from this. Without an account, the holder stays as it is.
 */
struct account_identity accounts_identify(const struct accounts *accounts, int64_t now_s,
                                          const struct account_holder *holder);
struct account_grants accounts_grants(const struct accounts *accounts,
                                      const struct account_holder *holder);
/* Whether a key would allow more where these records are unknown. */
bool accounts_restrict(const struct accounts *accounts, const struct account_holder *holder);

#define ACCOUNT_ALLOW "\"Allow\""
#define ACCOUNT_DENY  "\"Deny\""
/* Also true for NULL. */
bool account_may_have_effect(const Gfs__Account *policy, const char *quoted);

/* ---- account_settings.c ---- */
#define SETTING_RECORD   GFS__ACCOUNT_SETTING_KIND__SETTING_RECORD
#define SETTING_DISABLED GFS__ACCOUNT_SETTING_KIND__SETTING_DISABLED
#define SETTING_GROUP    GFS__ACCOUNT_SETTING_KIND__SETTING_GROUP
#define SETTING_POLICY   GFS__ACCOUNT_SETTING_KIND__SETTING_POLICY

/* ON: disabled, joined or attached. */
enum account_state { ACCOUNT_UNSET, ACCOUNT_ON, ACCOUNT_LEFT };

/* Has room for the settings of two whole records, and borrows their texts. It cannot be copied. */
struct account_draft {
    Gfs__Account account;
    char *policies[2 * ACCOUNT_POLICIES_MAX + 1];
    uint32_t joined[2 * AUTH_GIDS_MAX + 1], left[2 * ACCOUNT_LEFT_MAX + 1];
    Gfs__AccountSetting settings[ACCOUNT_SETTINGS_MAX], *setting_list[ACCOUNT_SETTINGS_MAX];
};

Gfs__AccountSetting account_setting(Gfs__AccountSettingKind kind, uint32_t gid, const char *policy);
/* NULL: no command is known to have changed it. */
const Gfs__AccountSetting *account_find_setting(const Gfs__Account *account,
                                                const Gfs__AccountSetting *setting);
int64_t account_setting_ms(const Gfs__Account *account, const Gfs__AccountSetting *setting);
enum account_state account_state(const Gfs__Account *account, const Gfs__AccountSetting *setting);
/* Whether that state allows nothing that another would not. */
bool accounts_only_restricts(const struct accounts *accounts, const Gfs__AccountSetting *setting,
                             enum account_state state);
/* Whether the state `to` may allow something that `from` does not. */
bool accounts_may_widen(const struct accounts *accounts, const Gfs__AccountSetting *setting,
                        enum account_state from, enum account_state to);

void account_draft_init(struct account_draft *ret_draft, const Gfs__Account *from);
/* For a copy, with its time. */
void account_draft_set(struct account_draft *draft, const Gfs__AccountSetting *setting,
                       enum account_state state, int64_t ms);
/* For a command, which is later than all that the record has seen, whatever the clock says. */
void account_draft_change(struct account_draft *draft, const Gfs__AccountSetting *setting,
                          enum account_state state, int64_t now_ms);
/* Takes what SETTING_RECORD covers. */
void account_draft_take_record(struct account_draft *draft, const Gfs__Account *from);

#endif
