/*
 * Providers, and the groups and people that belong to one. Layer 5.
 *
 * A provider's alias is the issuer that it was added with. The aliases of its people and groups
 * begin with that, so it stays when the provider moves, and when it is removed.
 */
#include <stdio.h>
#include <string.h>

#include "gfs_msg.h"
#include "signin.h"

#define ALIAS_MAX_BYTES    512U
#define PROVIDER_MAX_BYTES (160U << 10)
#define INVALID(...)       ca_refuse(&step->ca, GFS_ERR_INVAL, __VA_ARGS__)

static enum gfs_err await_upgrade(const struct signin_step *step, const char *feature)
{
    return ca_refuse(
        &step->ca, GFS_ERR_UNSUPPORTED,
        "%s would prevent a downgrade; when all daemons are upgraded, " GFS_UPGRADE_ADVICE,
        feature);
}

static enum gfs_err check_alias(const struct signin_step *step, const Gfs__Account *account,
                                const Gfs__Account *other, const char *text)
{
    if (strlen(text) > ALIAS_MAX_BYTES || strlen(account->alias) >= ACCOUNT_ALIAS_BYTES - 1) {
        return INVALID("an issuer or claim has at most %u bytes", ALIAS_MAX_BYTES);
    }
    if (other == NULL || strcmp(other->id, account->id) == 0) {
        other =
            accounts_by_alias(step->accounts, (enum account_kind)account->id[0], account->alias);
    }
    return other != NULL && strcmp(other->id, account->id) != 0
               ? INVALID("%s stands for %s already", other->id + 1, text)
               : GFS_OK;
}

/* Also the removed ones. NULL begins and ends the walk. */
static const Gfs__Account *next_stored(const struct accounts *accounts, const Gfs__Account *one)
{
    one = accounts_stored_after(accounts, one != NULL ? one->id : ACCOUNT_ID(ACCOUNT_PROVIDER, ""));
    return one != NULL && one->id[0] == ACCOUNT_PROVIDER ? one : NULL;
}

/* ---- providers ---- */

bool signin_admits_the_same(const Gfs__OidcProvider *a, const Gfs__OidcProvider *b)
{
    for (size_t i = 0; i < a->n_client_ids; i++) {
        bool stays = false;
        for (size_t j = 0; j < b->n_client_ids; j++) {
            stays |= strcmp(a->client_ids[i], b->client_ids[j]) == 0;
        }
        if (!stays) {
            return false;
        }
    }
    return a->session_s >= b->session_s && strcmp(a->moved_to, b->moved_to) == 0 &&
           strcmp(a->admin_group, b->admin_group) == 0 &&
           strcmp(a->required_group, b->required_group) == 0 &&
           strcmp(a->groups_claim, b->groups_claim) == 0 &&
           strcmp(a->policy_claim, b->policy_claim) == 0;
}

/* Above that of any other, since the issuer may come back under another name. */
static uint32_t next_generation(const struct accounts *accounts)
{
    uint32_t next = 0;
    for (const Gfs__Account *one = NULL; (one = next_stored(accounts, one)) != NULL;) {
        next = one->number >= next ? one->number + 1 : next;
    }
    return next;
}

/* With the time in it, two clusters do not use one number for different changes. */
void signin_end_generation(const struct signin_step *step, Gfs__Account *inout_provider)
{
    inout_provider->number =
        (uint32_t)max_u64(next_generation(step->accounts), (uint64_t)step->ca.now_s);
    inout_provider->ended_ms =
        (int64_t)max_u64((uint64_t)inout_provider->ended_ms + 1, (uint64_t)step->now_ms);
}

static const char *check_settings(const Gfs__OidcProvider *provider, const char *issuer)
{
    if (provider == NULL || provider->discovery == NULL || provider->n_client_ids == 0 ||
        *issuer == '\0' || strchr(issuer, ' ') != NULL ||
        gfs__oidc_provider__get_packed_size(provider) > PROVIDER_MAX_BYTES) {
        return "a provider needs an issuer without spaces, a client id, and keys";
    }
    if (provider->session_s == 0 || provider->session_s > ACCOUNT_SESSION_MAX_S) {
        return "a sign-in lasts at most 12 hours";
    }
    if (!auth_directory_is_valid(provider->directory)) {
        return "a directory is an absolute path of at most 255 bytes, without . or ..";
    }
    return id_token_check_keys(provider->discovery->keys);
}

/* An issuer that comes back gets its people and groups again. The groups that name no provider are
 * those of the first. */
static void begin_provider(const struct signin_step *step, const char *issuer,
                           Gfs__Account *account)
{
    const Gfs__Account *earlier = NULL;
    bool has_other = false, are_taken = false;
    for (const Gfs__Account *one = NULL; (one = next_stored(step->accounts, one)) != NULL;) {
        has_other |= !one->is_removed;
        are_taken |= !one->is_removed && !one->provider->has_own_groups;
        if (one->provider != NULL && strcmp(account_issuer(one), issuer) == 0 &&
            (earlier == NULL || one->changed_ms > earlier->changed_ms)) {
            earlier = one;
        }
    }
    account->alias = earlier != NULL ? earlier->alias : (char *)issuer;
    account->provider->has_own_groups =
        (earlier != NULL && earlier->provider->has_own_groups) ||
        (step->has_format_5 && (earlier != NULL ? are_taken : has_other));
}

enum gfs_err signin_add_provider(const struct signin_step *step,
                                 const Gfs__AccountChangeRequest *msg, Gfs__Account *inout_account,
                                 struct signin_parts *parts)
{
    const Gfs__Account *old = accounts_by_name(step->accounts, ACCOUNT_PROVIDER, msg->name);
    const char *why = check_settings(msg->provider, msg->value);
    if (why != NULL) {
        return INVALID("%s", why);
    }
    if (old != NULL && strcmp(account_issuer(old), msg->value) != 0 &&
        strcmp(msg->action, "oidc-move") != 0) {
        return INVALID("%s has another issuer; to keep its people, run gfsctl oidc move, or else "
                       "remove it first",
                       msg->name);
    }
    Gfs__OidcProvider *provider = inout_account->provider = &parts->provider;
    *provider = *msg->provider;
    if (old == NULL) {
        begin_provider(step, msg->value, inout_account);
    } else {
        provider->has_own_groups = old->provider->has_own_groups;
    }
    if (old != NULL && provider->proxy[0] == '\0') { /* from a gfsctl that knows neither */
        provider->proxy = old->provider->proxy;
        provider->has_secret = old->provider->has_secret;
    }
    provider->encrypted_secret = step->encrypted_secret;
    provider->has_secret |= provider->encrypted_secret.len > 0;
    provider->moved_to = strcmp(inout_account->alias, msg->value) != 0 ? msg->value : (char *)"";
    bool has_proxy = provider->proxy[0] != '\0' && strcmp(provider->proxy, ACCOUNT_NO_PROXY) != 0;
    if (!step->has_format_5 && (provider->has_secret || has_proxy || *provider->moved_to != '\0')) {
        return await_upgrade(step, "a client secret, a proxy or a new issuer");
    }
    if (accounts_stored(step->accounts, inout_account->id) == NULL) {
        inout_account->number = next_generation(step->accounts);
    } else if (old == NULL || !signin_admits_the_same(old->provider, provider)) {
        signin_end_generation(step, inout_account);
    }
    return check_alias(step, inout_account, accounts_by_issuer(step->accounts, msg->value),
                       msg->value);
}

enum gfs_err signin_remove_provider(const struct signin_step *step,
                                    const Gfs__AccountChangeRequest *msg,
                                    Gfs__Account *inout_account, struct signin_parts *parts)
{
    gfs__oidc_provider__init(&parts->provider);
    parts->provider.moved_to = inout_account->provider->moved_to;
    parts->provider.has_own_groups = inout_account->provider->has_own_groups;
    inout_account->provider = &parts->provider;
    inout_account->is_removed = true;
    signin_end_generation(step, inout_account);
    return GFS_OK;
}

/* ---- groups ---- */

/* *ret_provider stays NULL for a group that names none. */
static enum gfs_err choose_provider(const struct signin_step *step,
                                    const Gfs__AccountChangeRequest *msg, bool is_new,
                                    const Gfs__Account **ret_provider)
{
    const Gfs__Account *first = accounts_after(step->accounts, ACCOUNT_ID(ACCOUNT_PROVIDER, ""));
    if (msg->provider_name[0] != '\0') {
        *ret_provider = accounts_by_name(step->accounts, ACCOUNT_PROVIDER, msg->provider_name);
        return *ret_provider == NULL ? INVALID("there is no provider %.64s", msg->provider_name)
               : step->has_format_5  ? GFS_OK
                                     : await_upgrade(step, "a group of one provider");
    }
    if (!is_new || !step->has_format_5 || first == NULL) {
        return GFS_OK;
    }
    if (accounts_after(step->accounts, first->id) == NULL) {
        *ret_provider = first;
    } else if (msg->value[0] != '\0') {
        return INVALID("the cluster has several providers; say with --provider whose claim it is");
    }
    return GFS_OK;
}

/* What is not given stays. */
enum gfs_err signin_add_group(const struct signin_step *step, const Gfs__AccountChangeRequest *msg,
                              Gfs__Account *inout_account, struct signin_parts *parts)
{
    Gfs__Account *group = inout_account;
    const Gfs__Account *provider = NULL;
    bool is_new = group->alias[0] == '\0';
    char *claim = msg->value[0] != '\0' ? msg->value : is_new ? msg->name : account_claim(group);
    enum gfs_err err = choose_provider(step, msg, is_new, &provider);
    if (err != GFS_OK) {
        return err;
    }
    const char *owner = provider != NULL ? provider->alias : group->alias;
    (void)snprintf(parts->alias, sizeof(parts->alias), "%.*s %s", (int)strcspn(owner, " "), owner,
                   claim);
    group->names_provider |= provider != NULL;
    group->alias = group->names_provider ? parts->alias : claim;
    for (const Gfs__Account *one = NULL;
         err == GFS_OK && (one = next_stored(step->accounts, one)) != NULL;) {
        if (!one->is_removed && account_counts_for(group, one)) {
            err = check_alias(step, group, accounts_group_of_claim(step->accounts, one, claim),
                              claim);
        }
    }
    return err == GFS_OK ? check_alias(step, group, NULL, claim) : err;
}

/* The claim that a provider's setting stands for, if it has this group's name. */
static const char *meaning_of(const Gfs__Account *provider, const Gfs__Account *group,
                              const char *name)
{
    return group != NULL && account_counts_for(group, provider) ? account_claim(group) : name;
}

bool signin_has_stale_members(const struct signin_step *step, const Gfs__Account *provider,
                              const Gfs__Account *changed_group)
{
    const Gfs__Account *old = accounts_stored(step->accounts, changed_group->id);
    const char *name = changed_group->id + 1;
    if ((strcmp(provider->provider->admin_group, name) == 0 ||
         strcmp(provider->provider->required_group, name) == 0) &&
        strcmp(meaning_of(provider, old, name), meaning_of(provider, changed_group, name)) != 0) {
        return true;
    }
    if (old == NULL || (account_counts_for(changed_group, provider) &&
                        strcmp(account_claim(old), account_claim(changed_group)) == 0)) {
        return false;
    }
    for (size_t i = 0; i < step->accounts->count; i++) {
        const Gfs__AccountClaims *claims = step->accounts->sorted[ACCOUNTS_BY_ID][i]->claims;
        if (claims != NULL && claims->generation == provider->number &&
            claims->issued_s > step->ca.now_s - provider->provider->session_s &&
            account_has_gid(claims->gids, claims->n_gids, old->number)) {
            return true;
        }
    }
    return false;
}

/* ---- people ---- */

/* Somebody who has signed in under this name would escape what is prepared for it. */
static const Gfs__Account *find_namesake(const struct signin_step *step,
                                         const Gfs__Account *provider, const char *name)
{
    for (size_t i = 0; i < step->accounts->count; i++) {
        const Gfs__Account *one = step->accounts->sorted[ACCOUNTS_BY_ID][i];
        if (one->claims != NULL && strcmp(one->claims->name, name) == 0 &&
            accounts_provider_of(step->accounts, one) == provider) {
            return one;
        }
    }
    return NULL;
}

enum gfs_err signin_link_person(const struct signin_step *step,
                                const Gfs__AccountChangeRequest *msg, Gfs__Account *inout_account,
                                struct signin_parts *parts)
{
    Gfs__Account *user = inout_account;
    const Gfs__Account *provider =
        accounts_by_name(step->accounts, ACCOUNT_PROVIDER, msg->provider_name);
    bool has_subject = msg->subject[0] != '\0';
    const char *text = has_subject ? msg->subject : msg->value[0] != '\0' ? msg->value : msg->name;
    if (provider == NULL) {
        return INVALID("there is no provider %.64s", msg->provider_name);
    }
    (void)snprintf(parts->alias, sizeof(parts->alias), "%s %s%s", provider->alias,
                   has_subject ? "" : ACCOUNT_AWAITED, text);
    bool is_bound =
        accounts_provider_of(step->accounts, user) == provider && !account_is_awaited(user);
    bool says_nothing_new = !has_subject && (is_bound || text == msg->name) &&
                            accounts_provider_of(step->accounts, user) == provider;
    if (says_nothing_new || strcmp(user->alias, parts->alias) == 0) {
        return GFS_OK;
    }
    if (!step->has_format_5) {
        return await_upgrade(step, "linking a user to a provider");
    }
    bool is_new = !signin_find_user(step, msg->name, &(struct auth_ids){0});
    if (is_new && provider->provider->uid_claim[0] != '\0') {
        return INVALID("the provider's tokens have the uid, so first give that with gfsctl token "
                       "create %s --uid",
                       msg->name);
    }
    if (is_new && has_subject) { /* as at a first sign-in, also in another cluster */
        user->number = user->gid = signin_free_number(step, parts->alias);
    }
    gfs__account_claims__init(&parts->claims); /* as if the sign-in had expired */
    user->claims = &parts->claims;
    user->alias = parts->alias;
    user->salt = (ProtobufCBinaryData){sizeof(step->random), (uint8_t *)step->random};
    return check_alias(step, user, has_subject ? NULL : find_namesake(step, provider, text), text);
}
