/* Who a user is now, and what the user may do: docs/reference/teams.md. Layer 5. */
#include <stdio.h>
#include <string.h>

#include "account_table.h"

bool account_has_gid(const uint32_t *gids, size_t count, uint32_t gid)
{
    for (size_t i = 0; i < count; i++) {
        if (gids[i] == gid) {
            return true;
        }
    }
    return false;
}

const Gfs__Account *accounts_provider_of(const struct accounts *accounts, const Gfs__Account *user)
{
    char issuer[ACCOUNT_ALIAS_BYTES];
    *(char *)mempcpy(issuer, user->alias, strcspn(user->alias, " ")) = '\0';
    return accounts_by_alias(accounts, ACCOUNT_PROVIDER, issuer);
}

/* ---- groups ---- */

static bool add_gid(const Gfs__Account *user, uint32_t gid, struct auth_ids *ids)
{
    if (account_has_gid(user->left, user->n_left, gid) ||
        account_has_gid(ids->gids, ids->gid_count, gid)) {
        return true;
    }
    if (ids->gid_count == AUTH_GIDS_MAX) {
        return false;
    }
    ids->gids[ids->gid_count++] = gid;
    return true;
}

bool accounts_set_groups(const struct accounts *accounts, const Gfs__Account *user,
                         struct auth_ids *inout_ids)
{
    const struct auth_ids own = *inout_ids;
    bool fits = true;
    inout_ids->gid_count = 0;
    for (uint32_t i = 0; i < own.gid_count; i++) {
        if (!account_has_gid(user->left, user->n_left, own.gids[i]) &&
            !account_has_gid(inout_ids->gids, inout_ids->gid_count, own.gids[i])) {
            inout_ids->gids[inout_ids->gid_count++] = own.gids[i];
        }
    }
    if (inout_ids->gid_count == 0) { /* new files must not get a team's group by chance */
        inout_ids->gids[inout_ids->gid_count++] = AUTH_ID_NOBODY;
    }
    if (own.delegation != NULL) { /* a shared mount's kernel checks its machine's groups first */
        return true;
    }
    for (size_t i = 0; i < user->n_joined; i++) {
        fits &= add_gid(user, user->joined[i], inout_ids);
    }
    for (size_t i = 0; user->claims != NULL && i < user->claims->n_gids; i++) {
        uint32_t gid = user->claims->gids[i];
        fits &= accounts_by_number(accounts, ACCOUNT_GROUP, gid) == NULL ||
                add_gid(user, gid, inout_ids);
    }
    return fits;
}

bool accounts_has_left(const struct accounts *accounts, const Gfs__Account *user,
                       const char *setting)
{
    const Gfs__Account *provider = user->n_left > 0 ? accounts_provider_of(accounts, user) : NULL;
    for (size_t i = 0; provider != NULL && i < user->n_left; i++) {
        const Gfs__Account *group = accounts_by_number(accounts, ACCOUNT_GROUP, user->left[i]);
        if (group != NULL && account_is_meant(group, provider, setting)) {
            return true;
        }
    }
    return false;
}

/* ---- the identity ---- */

static bool is_admin_by_token(const struct accounts *accounts, const Gfs__Account *user)
{
    const Gfs__Account *provider =
        user != NULL && user->claims != NULL ? accounts_provider_of(accounts, user) : NULL;
    return provider != NULL && user->claims->is_admin &&
           !accounts_has_left(accounts, user, provider->provider->admin_group);
}

static bool is_former_admin(const struct accounts *accounts, const Gfs__Account *user)
{
    return user != NULL && user->was_token_admin && !is_admin_by_token(accounts, user);
}

/* The provider may have got its required group after the person's last sign-in. */
static bool has_shown_group(const struct accounts *accounts, const Gfs__Account *provider,
                            const Gfs__AccountClaims *claims)
{
    const char *required = provider->provider->required_group;
    bool has_shown = *required == '\0' || claims->generation == provider->number ||
                     claims->issued_s == 0 || strcmp(claims->required_group, required) == 0;
    for (size_t i = 0; !has_shown && i < claims->n_gids; i++) {
        const Gfs__Account *group = accounts_by_number(accounts, ACCOUNT_GROUP, claims->gids[i]);
        has_shown = group != NULL && account_is_meant(group, provider, required);
    }
    return has_shown;
}

static void check_person(const struct accounts *accounts, int64_t now_s, const Gfs__Account *user,
                         struct account_identity *identity)
{
    const Gfs__Account *provider = accounts_provider_of(accounts, user);
    if (provider == NULL && user->claims->is_placeholder) {
        return;
    }
    if (user->claims->is_excluded) {
        identity->refusal = "the user's newest token was refused";
    } else if (provider == NULL) {
        identity->refusal = "the user's identity provider was removed";
    } else if (accounts_has_left(accounts, user, provider->provider->required_group)) {
        identity->refusal = "the user has left the group that this cluster requires";
    } else if (!has_shown_group(accounts, provider, user->claims)) {
        identity->refusal = "the user's newest token lacks the required group; sign in again";
    } else {
        identity->has_expired = provider->number != user->claims->generation ||
                                user->claims->issued_s <= now_s - provider->provider->session_s;
        identity->refusal = identity->has_expired ? "the user's sign-in has expired" : NULL;
        identity->is_admin &=
            provider->provider->admin_group[0] == '\0' || is_admin_by_token(accounts, user);
    }
}

/* A user's credentials and keys may differ in their uids. NULL: there is no record. */
static const Gfs__Account *account_of(const struct accounts *accounts,
                                      const struct account_holder *holder)
{
    const Gfs__Account *user =
        holder->ids.has_uid ? accounts_by_number(accounts, ACCOUNT_USER, holder->ids.uid) : NULL;
    return user != NULL || holder->name == NULL
               ? user
               : accounts_by_name(accounts, ACCOUNT_USER, holder->name);
}

struct account_identity accounts_identify(const struct accounts *accounts, int64_t now_s,
                                          const struct account_holder *holder)
{
    struct account_identity identity = {.ids = holder->ids, .is_admin = holder->is_admin};
    const Gfs__Account *user = account_of(accounts, holder);
    const Gfs__Account *named =
        holder->name != NULL ? accounts_by_name(accounts, ACCOUNT_USER, holder->name) : NULL;
    bool fits = user == NULL || accounts_set_groups(accounts, user, &identity.ids);
    if ((user != NULL && user->is_disabled) || (named != NULL && named->is_disabled)) {
        identity.refusal = "the user is disabled";
    } else if (!fits) {
        identity.refusal = "the user is in more than 32 groups";
    } else if (user != NULL && user->claims != NULL) {
        check_person(accounts, now_s, user, &identity);
    }
    if (identity.refusal == NULL && user != NULL && holder->sign_in != 0 &&
        holder->sign_in < account_sign_in(user)) {
        identity.refusal = "this sign-in was ended; sign in again";
    }
    identity.is_admin &= !is_former_admin(accounts, user) && !is_former_admin(accounts, named);
    /* A shared mount's machine has authenticated its callers, so they need no sign-in. */
    if (identity.has_expired && holder->ids.delegation != NULL) {
        identity.refusal = NULL;
    }
    return identity;
}

/* ---- named policies ---- */

static void grant(const struct accounts *accounts, char *const *names, size_t count,
                  struct account_grants *grants)
{
    for (size_t i = 0; i < count; i++) {
        const Gfs__Account *policy =
            accounts_stored(accounts, ACCOUNT_ID(ACCOUNT_POLICY, names[i]));
        size_t at = 0;
        while (at < grants->count && grants->policies[at] != policy) {
            at++;
        }
        if (policy == NULL || at == ACCOUNT_GRANTS_MAX) {
            grants->is_incomplete = true;
        } else if (at == grants->count && !policy->is_removed) {
            grants->policies[grants->count++] = policy;
        }
    }
}

static void grant_groups(const struct accounts *accounts, const Gfs__Account *user,
                         const uint32_t *gids, size_t count, struct account_grants *grants)
{
    for (size_t i = 0; i < count; i++) {
        const Gfs__Account *group = accounts_by_number(accounts, ACCOUNT_GROUP, gids[i]);
        if (group != NULL && !account_has_gid(user->left, user->n_left, gids[i])) {
            grant(accounts, group->policies, group->n_policies, grants);
        }
    }
}

struct account_grants accounts_grants(const struct accounts *accounts,
                                      const struct account_holder *holder)
{
    static const Gfs__Account none = GFS__ACCOUNT__INIT;
    const struct auth_ids ids = accounts_identify(accounts, 0, holder).ids;
    const Gfs__Account *user = account_of(accounts, holder);
    struct account_grants grants = {0};
    user = user != NULL ? user : &none;
    grant(accounts, user->policies, user->n_policies, &grants);
    if (user->claims != NULL) {
        grant(accounts, user->claims->policies, user->claims->n_policies, &grants);
    }
    if (is_admin_by_token(accounts, user)) {
        grant(accounts, (char *[]){(char *)"readwrite"}, 1, &grants);
    }
    grant_groups(accounts, user, ids.gids, ids.gid_count, &grants);
    if (holder->listed != NULL && holder->listed->id == ids.uid) {
        grant_groups(accounts, user, holder->listed->gids, holder->listed->n_gids, &grants);
    }
    return grants;
}

bool account_may_have_effect(const Gfs__Account *policy, const char *quoted)
{
    return policy == NULL || strcasestr(policy->document, quoted) != NULL ||
           strstr(policy->document, "\\u00") != NULL;
}

bool accounts_restrict(const struct accounts *accounts, const struct account_holder *holder)
{
    const struct account_identity later = accounts_identify(accounts, INT64_MAX, holder);
    const struct account_grants grants = accounts_grants(accounts, holder);
    bool restricts = later.refusal != NULL || grants.is_incomplete;
    for (uint32_t i = 0; i < holder->ids.gid_count; i++) {
        restricts |= !account_has_gid(later.ids.gids, later.ids.gid_count, holder->ids.gids[i]);
    }
    for (size_t i = 0; i < grants.count; i++) {
        restricts |= account_may_have_effect(grants.policies[i], ACCOUNT_DENY);
    }
    return restricts;
}
