/* What follows from the change of a record: sign-ins and write leases may end. Layer 5. */
#include <assert.h>
#include <string.h>

#include "account_table.h"

static bool lacks_required_group(const struct accounts *accounts, const Gfs__Account *person)
{
    const Gfs__Account *provider = accounts_provider_of(accounts, person);
    return provider != NULL &&
           accounts_has_left(accounts, person, provider->provider->required_group);
}

/* Logins carry ended_ms, and the secrets of S3 sessions derive from the salt. */
static void end_sign_ins(const struct accounts *accounts, const Gfs__Account *old,
                         Gfs__Account *user)
{
    bool ends = user->claims == NULL || user->is_disabled > old->is_disabled ||
                user->claims->is_excluded > old->claims->is_excluded ||
                user->claims->generation != old->claims->generation ||
                strcmp(user->alias, old->alias) != 0 ||
                lacks_required_group(accounts, user) > lacks_required_group(accounts, old);
    if (ends && user->ended_ms <= old->ended_ms) {
        /* Of the command or token that ends them, so that it exceeds another cluster's earlier. */
        const Gfs__AccountClaims *newest = user->claims != NULL ? user->claims : old->claims;
        uint64_t issued_s = max_u64((uint64_t)newest->issued_s, (uint64_t)old->claims->issued_s);
        uint64_t now_ms = max_u64((uint64_t)user->changed_ms, issued_s * 1000);
        user->ended_ms = (int64_t)max_u64((uint64_t)old->ended_ms + 1, now_ms);
    }
    if (user->claims != NULL && user->ended_ms > old->ended_ms) {
        le64_put(user->salt.data, le64_get(user->salt.data) + (uint64_t)user->ended_ms);
    }
}

static bool has_all(const uint32_t *gids, size_t count, const uint32_t *wanted, size_t wanted_count)
{
    for (size_t i = 0; i < wanted_count; i++) {
        if (!account_has_gid(gids, count, wanted[i])) {
            return false;
        }
    }
    return true;
}

static bool may_cost_permissions(const Gfs__Account *old, const Gfs__Account *account)
{
    if (account->id[0] == ACCOUNT_PROVIDER) {
        return account->ended_ms > old->ended_ms;
    }
    if (account->id[0] == ACCOUNT_GROUP) {
        return account->is_removed > old->is_removed;
    }
    const Gfs__AccountClaims *was = old->claims, *is = account->claims;
    if (was != NULL && (is == NULL || is->is_excluded > was->is_excluded ||
                        !has_all(is->gids, is->n_gids, was->gids, was->n_gids))) {
        return true;
    }
    return account->is_disabled > old->is_disabled ||
           !has_all(old->left, old->n_left, account->left, account->n_left) ||
           !has_all(account->joined, account->n_joined, old->joined, old->n_joined);
}

enum gfs_err accounts_put(struct accounts *accounts, const Gfs__Account *account,
                          struct changes *changes)
{
    assert(account_is_whole(account));
    const Gfs__Account *old = accounts_stored(accounts, account->id);
    static const Gfs__Account none = GFS__ACCOUNT__INIT;
    accounts->loss_count += may_cost_permissions(old != NULL ? old : &none, account);
    Gfs__Account changed = *account;
    uint8_t salt[GFS_UUID_BYTES];
    if (old != NULL && old->claims != NULL) {
        if (changed.salt.len == sizeof(salt)) {
            changed.salt.data = memcpy(salt, account->salt.data, sizeof(salt));
        }
        end_sign_ins(accounts, old, &changed);
    }
    return accounts_replace(accounts, &changed, changes);
}

static char *note_id(const char *key, char buffer[ACCOUNT_ID_BYTES])
{
    uint8_t hash[AUTH_SHA256_BYTES];
    need_success(auth_sha256(key, strlen(key), hash));
    buffer[0] = ACCOUNT_KEY;
    hex_encode(hash, sizeof(hash) / 2, buffer + 1);
    return buffer;
}

uint64_t accounts_session_epoch(const struct accounts *accounts, const char *key, uint32_t uid)
{
    const Gfs__Account *note = accounts_stored(accounts, note_id(key, (char[ACCOUNT_ID_BYTES]){0}));
    const Gfs__Account *user = accounts_by_number(accounts, ACCOUNT_USER, uid);
    return (uint64_t)(note != NULL ? note->changed_ms : 0) +
           (uint64_t)(user != NULL ? user->ended_ms : 0);
}

enum gfs_err accounts_note_key(struct accounts *accounts, const char *key, const char *directory,
                               bool is_gone, int64_t now_ms, struct changes *changes)
{
    char id[ACCOUNT_ID_BYTES] = "";
    const Gfs__Account *old = accounts_stored(accounts, note_id(key, id));
    Gfs__Account note = GFS__ACCOUNT__INIT;
    note.id = id;
    note.alias = (char *)key;
    note.document = (char *)directory;
    note.is_removed = !is_gone;
    note.changed_ms = old != NULL && old->changed_ms >= now_ms ? old->changed_ms + 1 : now_ms;
    note.number = (uint32_t)(note.changed_ms / 1000);
    return accounts_put(accounts, &note, changes);
}
