/* What the issuers and groups in tokens stand for. Layer 5. */
#include <stdio.h>
#include <string.h>

#include "account_table.h"

char *account_issuer(const Gfs__Account *provider)
{
    const char *moved_to = provider->provider != NULL ? provider->provider->moved_to : "";
    return *moved_to != '\0' ? (char *)moved_to : provider->alias;
}

const Gfs__Account *accounts_by_issuer(const struct accounts *accounts, const char *issuer)
{
    const Gfs__Account *one = accounts_after(accounts, ACCOUNT_ID(ACCOUNT_PROVIDER, ""));
    while (one != NULL && strcmp(account_issuer(one), issuer) != 0) {
        one = accounts_after(accounts, one->id);
    }
    return one;
}

char *account_claim(const Gfs__Account *group)
{
    char *space = group->names_provider ? strchr(group->alias, ' ') : NULL;
    return space != NULL ? space + 1 : group->alias;
}

bool account_counts_for(const Gfs__Account *group, const Gfs__Account *provider)
{
    size_t len = strlen(provider->alias);
    return group->names_provider
               ? strncmp(group->alias, provider->alias, len) == 0 && group->alias[len] == ' '
               : group->alias[0] != '\0' && !provider->provider->has_own_groups;
}

const Gfs__Account *accounts_group_of_claim(const struct accounts *accounts,
                                            const Gfs__Account *provider, const char *claim)
{
    char alias[ACCOUNT_ALIAS_BYTES + 1];
    (void)snprintf(alias, sizeof(alias), "%s %s", provider->alias, claim);
    const Gfs__Account *group = accounts_by_alias(accounts, ACCOUNT_GROUP, alias);
    if (group != NULL && group->names_provider) {
        return group;
    }
    group = accounts_by_alias(accounts, ACCOUNT_GROUP, claim);
    return group != NULL && !group->names_provider && account_counts_for(group, provider) ? group
                                                                                          : NULL;
}

bool account_is_awaited(const Gfs__Account *user)
{
    const char *space = strchr(user->alias, ' ');
    return space != NULL && strncmp(space + 1, ACCOUNT_AWAITED, strlen(ACCOUNT_AWAITED)) == 0;
}

int64_t account_stated_ms(const Gfs__AccountClaims *claims)
{
    return claims->stated_ms != 0 ? claims->stated_ms : claims->issued_s * 1000;
}

bool account_is_meant(const Gfs__Account *group, const Gfs__Account *provider, const char *setting)
{
    const char *claim = account_counts_for(group, provider) ? account_claim(group) : group->id + 1;
    return *setting != '\0' &&
           (strcmp(group->id + 1, setting) == 0 || strcmp(claim, setting) == 0 ||
            strcmp(claim, setting + (*setting == '/')) == 0);
}
