/* A user's present groups and policies. Layer 5. */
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
        fits &= add_gid(user, own.gids[i], inout_ids);
    }
    if (inout_ids->gid_count == 0) { /* new files must not get a team's group by chance */
        inout_ids->gids[inout_ids->gid_count++] = AUTH_ID_NOBODY;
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

const char *accounts_admit(const struct accounts *accounts, int64_t now_s,
                           struct auth_ids *inout_ids)
{
    const Gfs__Account *user =
        inout_ids->has_uid ? accounts_by_number(accounts, ACCOUNT_USER, inout_ids->uid) : NULL;
    if (user == NULL) {
        return NULL;
    }
    if (!accounts_set_groups(accounts, user, inout_ids)) {
        return "the user is in more than 32 groups";
    }
    if (user->is_disabled) {
        return "the user is disabled";
    }
    if (user->claims == NULL) {
        return NULL;
    }
    if (user->claims->is_excluded) {
        return "the user's newest token was refused";
    }
    const Gfs__Account *provider = accounts_provider_of(accounts, user);
    if (provider == NULL) {
        return "the user's identity provider was removed";
    }
    return provider->number != user->claims->generation ||
                   user->claims->issued_s <= now_s - provider->provider->session_s
               ? "the user's sign-in has expired"
               : NULL;
}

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

struct account_grants accounts_grants(const struct accounts *accounts, const struct auth_ids *ids)
{
    struct account_grants grants = {0};
    const Gfs__Account *user = accounts_by_number(accounts, ACCOUNT_USER, ids->uid);
    if (user != NULL) {
        grant(accounts, user->policies, user->n_policies, &grants);
    }
    if (user != NULL && user->claims != NULL) {
        grant(accounts, user->claims->policies, user->claims->n_policies, &grants);
        grant(accounts, (char *[]){(char *)"readwrite"}, user->claims->is_admin ? 1 : 0, &grants);
    }
    for (uint32_t i = 0; i < ids->gid_count; i++) {
        const Gfs__Account *group = accounts_by_number(accounts, ACCOUNT_GROUP, ids->gids[i]);
        if (group != NULL) {
            grant(accounts, group->policies, group->n_policies, &grants);
        }
    }
    return grants;
}

bool accounts_restrict(const struct accounts *accounts, const struct auth_ids *ids)
{
    struct auth_ids present = *ids;
    bool is_refused_later = accounts_admit(accounts, INT64_MAX, &present) != NULL;
    const struct account_grants grants = accounts_grants(accounts, &present);
    bool restricts = is_refused_later || grants.is_incomplete;
    for (uint32_t i = 0; i < ids->gid_count; i++) {
        restricts |= !account_has_gid(present.gids, present.gid_count, ids->gids[i]);
    }
    for (size_t i = 0; i < grants.count; i++) {
        const char *text = grants.policies[i]->document;
        restricts |= strcasestr(text, "\"Deny\"") != NULL || strstr(text, "\\u00") != NULL;
    }
    return restricts;
}
