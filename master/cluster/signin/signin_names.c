/* The names and numbers of users and groups. Layer 5. */
#include <string.h>

#include "signin.h"

#define NUMBER_FIRST ACCOUNT_NUMBER_FIRST
#define NUMBER_COUNT 147152576U
#define POLICIES_MAX 1000U

bool signin_is_reserved(const char *name)
{
    return strcmp(name, AUTH_GROUP_ADMIN) == 0 || strcmp(name, "root") == 0 ||
           strcmp(name, "nobody") == 0 || strstr(name, "admin@") == name ||
           strstr(name, AUTH_GROUP_PEER) == name || name[strspn(name, "0123456789")] == '\0';
}

bool signin_find_ids(const struct signin_step *step, const char *id, struct auth_ids *ret_ids)
{
    const Gfs__CaName *known = ca_find(step->ca.ca, CA_NAMES, id);
    if (known != NULL) {
        *ret_ids = account_holder_of(known->id, known->gids, known->n_gids).ids;
        return true;
    }
    const Gfs__AccessKeyRecord *key = NULL;
    for (size_t i = 0; *id == ACCOUNT_USER && (key = step->key_at(step->arg, i)) != NULL; i++) {
        if (strcmp(key->name, id + 1) == 0) {
            *ret_ids = account_holder_of(key->uid, key->gids, key->n_gids).ids;
            return true;
        }
    }
    return false;
}

bool signin_find_user(const struct signin_step *step, const char *name, struct auth_ids *ret_ids)
{
    return signin_find_ids(step, ACCOUNT_ID(ACCOUNT_USER, name), ret_ids);
}

bool signin_is_taken(const struct signin_step *step, uint32_t number, bool only_uid)
{
    const struct ca_table *names = &step->ca.ca->tables[CA_NAMES];
    const Gfs__AccessKeyRecord *key = NULL;
    bool is_taken = accounts_by_number(step->accounts, ACCOUNT_USER, number) != NULL;
    for (size_t i = 0; !is_taken && i < names->count; i++) {
        const Gfs__CaName *name = names->list[i];
        is_taken = name->id == number ? !only_uid || name->name[0] == ACCOUNT_USER
                                      : !only_uid && name->id < NUMBER_FIRST &&
                                            account_has_gid(name->gids, name->n_gids, number);
    }
    for (size_t i = 0; !is_taken && (key = step->key_at(step->arg, i)) != NULL; i++) {
        is_taken =
            key->uid == number || (!only_uid && account_has_gid(key->gids, key->n_gids, number));
    }
    return is_taken;
}

uint32_t signin_free_number(const struct signin_step *step, const char *seed)
{
    uint8_t hash[AUTH_SHA256_BYTES];
    need_success(auth_sha256(seed, strlen(seed), hash));
    uint64_t offset = le64_get(hash) % NUMBER_COUNT;
    while (signin_is_taken(step, NUMBER_FIRST + (uint32_t)offset, false)) {
        offset = (offset + 1) % NUMBER_COUNT;
    }
    return NUMBER_FIRST + (uint32_t)offset;
}

static enum gfs_err check_room(const struct signin_step *step, const Gfs__Account *account)
{
    const Gfs__Account *old = accounts_stored(step->accounts, account->id);
    enum account_kind kind = (enum account_kind)account->id[0];
    size_t most = kind == ACCOUNT_PROVIDER ? ACCOUNT_PROVIDERS_MAX
                  : kind == ACCOUNT_POLICY ? POLICIES_MAX
                                           : 0;
    if (old == NULL && step->accounts->count >= ACCOUNTS_MAX) {
        return ca_refuse(&step->ca, GFS_ERR_TOO_LARGE,
                         "a cluster has at most %u users, groups and policies", ACCOUNTS_MAX);
    }
    if (most == 0 || account->is_removed || (old != NULL && !old->is_removed)) {
        return GFS_OK;
    }
    const Gfs__Account *last = accounts_after(step->accounts, ACCOUNT_ID(kind, ""));
    for (size_t count = 1; last != NULL && count < most; count++) {
        last = accounts_after(step->accounts, last->id);
    }
    return last == NULL ? GFS_OK
                        : ca_refuse(&step->ca, GFS_ERR_TOO_LARGE, "a cluster has at most %zu %s",
                                    most, kind == ACCOUNT_POLICY ? "policies" : "providers");
}

enum gfs_err signin_put(const struct signin_step *step, const Gfs__Account *account)
{
    bool is_user = account->id[0] == ACCOUNT_USER;
    enum gfs_err err = check_room(step, account);
    if (err == GFS_OK && (is_user || account->id[0] == ACCOUNT_GROUP) &&
        ca_find(step->ca.ca, CA_NAMES, account->id) == NULL) {
        Gfs__CaName name = GFS__CA_NAME__INIT, *list = &name;
        Gfs__CaSetNamesRequest request = GFS__CA_SET_NAMES_REQUEST__INIT;
        struct auth_ids ids = {.gid_count = 1, .gids = {account->gid}};
        (void)signin_find_user(step, account->id + 1, &ids);
        name.name = account->id;
        name.id = account->number;
        name.gids = ids.gids;
        name.n_gids = is_user ? ids.gid_count : 0;
        request.names = &list;
        request.n_names = 1;
        request.names_version = ca_state(step->ca.ca)->names_version;
        err = ca_set_names(&step->ca, &request);
    }
    /* Neither a repeated command nor a copy from another cluster brings the client secret. */
    const Gfs__Account *old = accounts_stored(step->accounts, account->id);
    Gfs__Account stored = *account;
    Gfs__OidcProvider provider;
    if (account->provider != NULL && account->provider->has_secret &&
        account->provider->encrypted_secret.len == 0 && old != NULL && old->provider != NULL &&
        strcmp(old->alias, account->alias) == 0) {
        provider = *account->provider;
        provider.encrypted_secret = old->provider->encrypted_secret;
        stored.provider = &provider;
    }
    return err == GFS_OK ? accounts_put(step->accounts, &stored, step->ca.changes) : err;
}

bool signin_is_imposed(const struct signin_step *step, const Gfs__AccountSetting *setting)
{
    return setting->is_copy && step->follows(step->cluster, setting->pair);
}
