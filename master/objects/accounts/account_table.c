#include "account_table.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/pack/pack.h"

#define ALLOW(actions)                                                                      \
    "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\",\"Action\":[" actions \
    "],\"Resource\":[\"arn:aws:s3:::*\"]}]}"

/* They allow the same as MinIO's. */
static const struct {
    const char *id, *document;
} BUILT_IN[] = {
    {"preadonly", ALLOW("\"s3:GetBucketLocation\",\"s3:GetObject\"")},
    {"preadwrite", ALLOW("\"s3:*\"")},
    {"pwriteonly", ALLOW("\"s3:PutObject\"")},
};
#define BUILT_IN_COUNT (sizeof(BUILT_IN) / sizeof(*BUILT_IN))

char *account_id(char buffer[ACCOUNT_ID_BYTES + 1], enum account_kind kind, const char *name)
{
    (void)snprintf(buffer, ACCOUNT_ID_BYTES + 1, "%c%.*s", kind, AUTH_NAME_BYTES, name);
    return buffer;
}

/* ---- finding ---- */

static int compare(const Gfs__Account *a, const Gfs__Account *b, enum account_order order)
{
    int result = a->id[0] - b->id[0];
    if (result == 0 && order == ACCOUNTS_BY_NUMBER) {
        result = (a->number > b->number) - (a->number < b->number);
    } else if (result == 0 && order == ACCOUNTS_BY_ALIAS) {
        result = strcmp(a->alias, b->alias);
    }
    return result != 0 ? result : strcmp(a->id, b->id);
}

/* The index of the first record above the key. */
static size_t index_after(const struct accounts *accounts, enum account_order order,
                          const Gfs__Account *key)
{
    size_t low = 0, high = accounts->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare(accounts->sorted[order][middle], key, order) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static const Gfs__Account *live_after(const struct accounts *accounts, enum account_order order,
                                      const Gfs__Account *key)
{
    Gfs__Account **list = accounts->sorted[order];
    for (size_t at = index_after(accounts, order, key);
         at < accounts->count && list[at]->id[0] == key->id[0]; at++) {
        if (!list[at]->is_removed) {
            return list[at];
        }
    }
    return NULL;
}

const Gfs__Account *accounts_stored(const struct accounts *accounts, const char *id)
{
    size_t at = index_after(accounts, ACCOUNTS_BY_ID, &(Gfs__Account){.id = (char *)id});
    const Gfs__Account *found = at > 0 ? accounts->sorted[ACCOUNTS_BY_ID][at - 1] : NULL;
    return found != NULL && strcmp(found->id, id) == 0 ? found : NULL;
}

const Gfs__Account *accounts_stored_after(const struct accounts *accounts, const char *id)
{
    size_t at = index_after(accounts, ACCOUNTS_BY_ID, &(Gfs__Account){.id = (char *)id});
    return at < accounts->count ? accounts->sorted[ACCOUNTS_BY_ID][at] : NULL;
}

const Gfs__Account *accounts_copied_after(const struct accounts *accounts, const char *id)
{
    const char first_policy[] = {ACCOUNT_POLICY, '\0'},
               past_policies[] = {ACCOUNT_POLICY + 1, '\0'};
    const Gfs__Account *next = accounts_stored_after(accounts, *id == '\0' ? first_policy : id);
    if (*id == '\0' || *id == ACCOUNT_POLICY) {
        if (next != NULL && next->id[0] == ACCOUNT_POLICY) {
            return next;
        }
        next = accounts_stored_after(accounts, "");
    }
    return next != NULL && next->id[0] == ACCOUNT_POLICY
               ? accounts_stored_after(accounts, past_policies)
               : next;
}

const Gfs__Account *accounts_after(const struct accounts *accounts, const char *id)
{
    return live_after(accounts, ACCOUNTS_BY_ID, &(Gfs__Account){.id = (char *)id});
}

const Gfs__Account *accounts_by_name(const struct accounts *accounts, enum account_kind kind,
                                     const char *name)
{
    const Gfs__Account *found = accounts_stored(accounts, ACCOUNT_ID(kind, name));
    return found != NULL && !found->is_removed ? found : NULL;
}

const Gfs__Account *accounts_by_number(const struct accounts *accounts, enum account_kind kind,
                                       uint32_t number)
{
    const Gfs__Account key = {.id = (char[]){(char)kind, '\0'}, .number = number};
    const Gfs__Account *found = live_after(accounts, ACCOUNTS_BY_NUMBER, &key);
    return found != NULL && found->number == number ? found : NULL;
}

const Gfs__Account *accounts_by_alias(const struct accounts *accounts, enum account_kind kind,
                                      const char *alias)
{
    const Gfs__Account key = {.id = (char[]){(char)kind, '\0'}, .alias = (char *)alias};
    const Gfs__Account *found = live_after(accounts, ACCOUNTS_BY_ALIAS, &key);
    return found != NULL && *alias != '\0' && strcmp(found->alias, alias) == 0 ? found : NULL;
}

/* ---- changing ---- */

bool account_is_built_in(const char *id)
{
    for (size_t i = 0; i < BUILT_IN_COUNT; i++) {
        if (strcmp(id, BUILT_IN[i].id) == 0) {
            return true;
        }
    }
    return false;
}

bool account_is_whole(const Gfs__Account *account)
{
    char kind = account->id[0];
    const Gfs__OidcProvider *provider = account->provider;
    if (kind == '\0' || !auth_name_is_valid(account->id + 1) || account_is_built_in(account->id) ||
        strlen(account->alias) >= ACCOUNT_ALIAS_BYTES ||
        account->n_policies > ACCOUNT_POLICIES_MAX || account->n_joined > AUTH_GIDS_MAX ||
        account->n_left > ACCOUNT_LEFT_MAX || account->n_settings > ACCOUNT_SETTINGS_MAX) {
        return false;
    }
    if (kind == ACCOUNT_USER) {
        return !account->is_removed &&
               (account->claims == NULL ? account->alias[0] == '\0'
                                        : account->salt.len == GFS_UUID_BYTES);
    }
    if (kind == ACCOUNT_PROVIDER) {
        return account->is_removed ||
               (provider != NULL && provider->discovery != NULL && provider->n_client_ids > 0);
    }
    return kind == ACCOUNT_GROUP || kind == ACCOUNT_POLICY || kind == ACCOUNT_KEY;
}

bool account_is_same(const Gfs__Account *a, const Gfs__Account *b)
{
    size_t bytes = gfs__account__get_packed_size(a);
    uint8_t *packed = bytes == gfs__account__get_packed_size(b) ? malloc(2 * bytes) : NULL;
    bool is_same = packed != NULL && gfs__account__pack(a, packed) > 0 &&
                   gfs__account__pack(b, packed + bytes) > 0 &&
                   memcmp(packed, packed + bytes, bytes) == 0;
    free(packed);
    return is_same;
}

static bool uses_tags(const Gfs__Account *account)
{
    return object_policy_uses_tags(
        (ProtobufCBinaryData){strlen(account->document), (uint8_t *)account->document});
}

static void insert(struct accounts *accounts, Gfs__Account *take_account, bool keeps_order)
{
    size_t capacity =
        accounts->count < accounts->capacity ? accounts->capacity : 2 * accounts->capacity + 8;
    for (enum account_order order = 0; order < ACCOUNT_ORDERS; order++) {
        size_t at = keeps_order ? index_after(accounts, order, take_account) : accounts->count;
        if (capacity != accounts->capacity) {
            accounts->sorted[order] = realloc(accounts->sorted[order], capacity * sizeof(void *));
            need_success(accounts->sorted[order] != NULL);
        }
        Gfs__Account **list = accounts->sorted[order];
        memmove(&list[at + 1], &list[at], (accounts->count - at) * sizeof(void *));
        list[at] = take_account;
    }
    accounts->count++;
    accounts->capacity = capacity;
    accounts->tag_policy_count += uses_tags(take_account);
}

static void erase(struct accounts *accounts, const Gfs__Account *account)
{
    for (enum account_order order = 0; order < ACCOUNT_ORDERS; order++) {
        Gfs__Account **list = accounts->sorted[order];
        size_t at = index_after(accounts, order, account);
        assert(at > 0 && list[at - 1] == account);
        memmove(&list[at - 1], &list[at], (accounts->count - at) * sizeof(void *));
    }
    accounts->count--;
    accounts->tag_policy_count -= uses_tags(account);
    gfs__account__free_unpacked((Gfs__Account *)account, NULL);
}

size_t account_record_key(const Gfs__Account *account, uint8_t ret_key[ACCOUNT_RECORD_KEY_BYTES])
{
    ret_key[0] = RECORD_KIND_ACCOUNT;
    le32_put(ret_key + 1, account->id[0] == ACCOUNT_USER ? account->number : 0);
    memcpy(ret_key + RECORD_ACCOUNT_HEAD_BYTES, account->id, strlen(account->id) + 1);
    return RECORD_ACCOUNT_HEAD_BYTES + strlen(account->id);
}

static void forget_oldest_key(struct accounts *accounts, struct changes *changes)
{
    const Gfs__Account first = {.id = (char[]){ACCOUNT_KEY, '\0'}};
    const Gfs__Account next = {.id = (char[]){ACCOUNT_KEY + 1, '\0'}};
    size_t at = index_after(accounts, ACCOUNTS_BY_NUMBER, &first);
    if (index_after(accounts, ACCOUNTS_BY_NUMBER, &next) - at >= ACCOUNT_KEYS_MAX) {
        const Gfs__Account *oldest = accounts->sorted[ACCOUNTS_BY_NUMBER][at];
        uint8_t key[ACCOUNT_RECORD_KEY_BYTES];
        changes_delete(changes, key, account_record_key(oldest, key));
        erase(accounts, oldest);
    }
}

enum gfs_err accounts_replace(struct accounts *accounts, const Gfs__Account *account,
                              struct changes *changes)
{
    assert(account_is_whole(account));
    uint8_t key[ACCOUNT_RECORD_KEY_BYTES];
    size_t bytes = 2 * (CHANGES_HEAD_BYTES + sizeof(key)) + gfs__account__get_packed_size(account);
    Gfs__Account *copy =
        changes_reserve(changes, bytes) == GFS_OK ? (void *)pack_copy(&account->base) : NULL;
    if (copy == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    const Gfs__Account *old = accounts_stored(accounts, copy->id);
    if (old == NULL && copy->id[0] == ACCOUNT_KEY) {
        forget_oldest_key(accounts, changes);
    }
    accounts->change_count += (old == NULL || !account_is_same(old, copy));
    if (old != NULL && old->number != copy->number && copy->id[0] == ACCOUNT_USER) {
        changes_delete(changes, key, account_record_key(old, key));
    }
    if (old != NULL) {
        erase(accounts, old);
    }
    insert(accounts, copy, true);
    record_put(changes, key, account_record_key(copy, key), &copy->base);
    return GFS_OK;
}

/* ---- life ---- */

enum gfs_err accounts_load(struct accounts *accounts, const struct change *record)
{
    Gfs__Account *account = gfs__account__unpack(NULL, record->value_bytes, record->value);
    if (account == NULL || !account_is_whole(account)) {
        gfs__account__free_unpacked(account, NULL);
        return GFS_ERR_CORRUPT;
    }
    insert(accounts, account, false);
    return GFS_OK;
}

static int compare_entries(const void *a, const void *b, void *order)
{
    return compare(*(Gfs__Account *const *)a, *(Gfs__Account *const *)b,
                   *(enum account_order *)order);
}

void accounts_start(struct accounts *accounts)
{
    for (size_t i = 0; i < BUILT_IN_COUNT; i++) {
        Gfs__Account policy = GFS__ACCOUNT__INIT;
        policy.id = (char *)BUILT_IN[i].id;
        policy.document = (char *)BUILT_IN[i].document;
        Gfs__Account *copy = (void *)pack_copy(&policy.base);
        need_success(copy != NULL);
        insert(accounts, copy, false);
    }
    for (enum account_order order = 0; order < ACCOUNT_ORDERS; order++) {
        qsort_r(accounts->sorted[order], accounts->count, sizeof(void *), compare_entries, &order);
    }
}

void accounts_release(struct accounts *accounts)
{
    for (size_t i = 0; i < accounts->count; i++) {
        gfs__account__free_unpacked(accounts->sorted[ACCOUNTS_BY_ID][i], NULL);
    }
    for (enum account_order order = 0; order < ACCOUNT_ORDERS; order++) {
        free(accounts->sorted[order]);
    }
}
