#include "keys.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "accounts.h"
#include "client/lib/admin/admin.h"
#include "client/lib/ca/ca.h"
#include "common/base/base.h"
#include "common/process/process.h"
#include "gfs_object.h"
#include "recovery.h"

#define PASSPHRASE_MAX_BYTES 1024U
#define BYTE_ORDER_MARK      "\xef\xbb\xbf"

/* Errors do not quote the path, which may be the passphrase. */
bool keys_read_passphrase(struct run *run)
{
    const char *path = run->ctl->values[CTL_OPTION_PASSPHRASE_FILE];
    if (path == NULL) {
        return true;
    }
    FILE *file = fopen(strcmp(path, "-") == 0 ? "/dev/stdin" : path, "re");
    if (file == NULL) {
        return ctl_fail(run->ctl, "--passphrase-file: %s", strerror(errno)) == CTL_OK;
    }
    char text[PASSPHRASE_MAX_BYTES + 1] = "";
    size_t len = fread(text, 1, PASSPHRASE_MAX_BYTES, file);
    (void)fclose(file);
    bool is_text = len == strlen(text) && len < PASSPHRASE_MAX_BYTES;
    while (len > 0 && strchr(" \t\r\n", text[len - 1]) != NULL) {
        text[--len] = '\0';
    }
    size_t mark = strlen(BYTE_ORDER_MARK);
    run->passphrase = ctl_escape(text + (memcmp(text, BYTE_ORDER_MARK, mark) ? 0 : mark), false);
    run->source.passphrase = run->target.passphrase = run->passphrase;
    explicit_bzero(text, sizeof text);
    return (is_text && *run->passphrase != '\0' && strpbrk(run->passphrase, "\r\n") == NULL) ||
           ctl_fail(run->ctl, "--passphrase-file: it must hold one line of UTF-8 text") == CTL_OK;
}

/* ---- lists ---- */

static Gfs__AccessKeysReply *new_list(void)
{
    return entry_clone(&(Gfs__AccessKeysReply)GFS__ACCESS_KEYS_REPLY__INIT);
}

static void add_inside(Gfs__AccessKeysReply *list, const Gfs__AccessKeysReply *from,
                       const char *dir)
{
    for (size_t i = 0; i < from->n_keys; i++) {
        Gfs__AccessKey key = *from->keys[i];
        key.directory = (char *)paths_inside(key.directory, dir);
        key.imported = false; /* it differs in a copy */
        if (key.usable && key.directory != NULL) {
            MEMORY_APPEND(list->keys, list->n_keys, entry_clone(&key));
        }
    }
}

/* NULL: it failed. */
static Gfs__AccessKeysReply *fetch(const struct tree *tree)
{
    Gfs__AccessKeysReply *list = new_list();
    char after[GFS_S3_ACCESS_KEY_MAX_BYTES + 1] = "";
    for (bool more = true; more;) {
        Gfs__AccessKeysReply *page = NULL;
        if (!data_check(tree->ctl, archive_call_keys(tree->ctl->fs, after, &page))) {
            entry_free(list);
            return NULL;
        }
        add_inside(list, page, tree->path);
        more = page->more && page->n_keys > 0;
        if (more) {
            (void)snprintf(after, sizeof after, "%s", page->keys[page->n_keys - 1]->access_key);
        }
        entry_free(page);
    }
    return list;
}

static int compare_id(const void *id, const void *element)
{
    return strcmp(id, (*(Gfs__AccessKey *const *)element)->access_key);
}

static const Gfs__AccessKey *find(const Gfs__AccessKeysReply *list, const char *id)
{
    if (list->n_keys == 0) {
        return NULL;
    }
    Gfs__AccessKey **found =
        bsearch(id, list->keys, list->n_keys, sizeof(Gfs__AccessKey *), compare_id);
    return found != NULL ? *found : NULL;
}

/* ---- a local archive ---- */

/* NULL: the passphrase is wrong. */
static Gfs__AccessKeysReply *open_keys(const Gfs__ArchiveHead *head, const char *passphrase)
{
    size_t len_bytes = head->keys.len - AUTH_TAG_BYTES;
    uint8_t key[AUTH_HMAC_BYTES], *plain = ctl_alloc(head->keys.len);
    Gfs__AccessKeysReply *all = NULL;
    if (auth_passphrase_key(passphrase, head->keys_salt.data, head->keys_salt.len, key) &&
        auth_decrypt(key, head->keys.data, len_bytes, plain)) {
        all = gfs__access_keys_reply__unpack(NULL, len_bytes, plain);
    }
    free(plain);
    return all;
}

/* An unnoticed change would make the operator's copy of the passphrase useless. */
static bool changes_passphrase(const struct run *run)
{
    const Gfs__ArchiveHead *previous = run->target.head;
    if (previous == NULL || previous->keys.len <= AUTH_TAG_BYTES) {
        return false;
    }
    Gfs__AccessKeysReply *keys = open_keys(previous, run->passphrase);
    bool differs = keys == NULL;
    entry_free(keys);
    return differs;
}

/* The archive's keys, and those of `keys` that it lacks. */
static ProtobufCBinaryData pack_with_previous(const struct run *run,
                                              const Gfs__AccessKeysReply *keys)
{
    Gfs__AccessKeysReply *all = open_keys(run->target.head, run->passphrase);
    memory_check(all != NULL);
    Gfs__AccessKeysReply *merged = new_list();
    for (size_t i = 0, j = 0; i < all->n_keys || j < keys->n_keys;) {
        int order = j == keys->n_keys ? -1 : 1;
        if (i < all->n_keys && j < keys->n_keys) {
            order = compare_id(all->keys[i]->access_key, &keys->keys[j]);
        }
        MEMORY_APPEND(merged->keys, merged->n_keys,
                      entry_clone(order <= 0 ? all->keys[i] : keys->keys[j]));
        i += order <= 0;
        j += order >= 0;
    }
    const ProtobufCBinaryData packed = entry_pack(merged);
    entry_free(merged);
    entry_free(all);
    return packed;
}

bool keys_encrypt(struct run *run, const Gfs__AccessKeysReply *keys, Gfs__ArchiveHead *head)
{
    if (!ctl_has(run->ctl, CTL_OPTION_OVERWRITE) && changes_passphrase(run)) {
        return ctl_fail(run->ctl, "%s: has another passphrase; to change it, add --force",
                        run->target.path) == CTL_OK;
    }
    uint8_t salt[GFS_UUID_BYTES], key[AUTH_HMAC_BYTES];
    bool adds = run->only_adds && run->target.head->keys.len > AUTH_TAG_BYTES;
    const ProtobufCBinaryData plain = adds ? pack_with_previous(run, keys) : entry_pack(keys);
    uuid_make(salt);
    head->keys_salt = entry_bytes(salt, sizeof salt);
    head->keys.len = plain.len + AUTH_TAG_BYTES;
    head->keys.data = ctl_alloc(head->keys.len);
    bool is_done = auth_passphrase_key(run->passphrase, salt, sizeof salt, key) &&
                   auth_encrypt(key, plain.data, plain.len, head->keys.data);
    free(plain.data);
    run->keys = keys->n_keys;
    return is_done || ctl_fail(run->ctl, "cannot encrypt the S3 keys: out of memory") == CTL_OK;
}

static bool decrypt(const struct run *run, Gfs__AccessKeysReply **ret_keys)
{
    Gfs__AccessKeysReply *all = open_keys(run->source.head, run->passphrase);
    if (all == NULL) {
        return ctl_fail(run->ctl, "%s: wrong passphrase", run->source.path) == CTL_OK;
    }
    *ret_keys = new_list();
    add_inside(*ret_keys, all, run->source.inside);
    entry_free(all);
    return true;
}

static bool load_local(const struct run *run, Gfs__AccessKeysReply **ret_keys)
{
    bool has_keys = run->source.head->keys.len > AUTH_TAG_BYTES;
    if (has_keys && run->passphrase != NULL) {
        return decrypt(run, ret_keys);
    }
    /* The keys' directories are encrypted too, so assume the usual one. */
    bool misses_keys = has_keys && paths_inside(TREE_BUCKETS_DIR, run->source.inside) != NULL;
    if (misses_keys || (run->passphrase != NULL && run->source.seal == NULL)) {
        (void)ctl_fail(run->ctl, "warning: S3 keys are not restored: %s",
                       has_keys ? "they need --passphrase-file" : "the archive has none");
    }
    return true;
}

/* ---- a cluster ---- */

static bool has_credentials(const struct tree *tree, bool if_unknown)
{
    struct gfs_identity identity;
    return gfs_whoami(tree->ctl->fs, &identity) == GFS_OK ? identity.is_proven : if_unknown;
}

static const char *why_unsafe(const struct run *run)
{
    if (run->target.store != NULL) {
        return run->passphrase == NULL ? "give --passphrase-file to store them encrypted" : NULL;
    }
    return has_credentials(&run->source, true) && !has_credentials(&run->target, false)
               ? "the target's cluster needs no credentials, so anybody could read their secrets"
               : NULL;
}

bool keys_load(struct run *run, Gfs__AccessKeysReply **ret_keys)
{
    if (run->source.store != NULL) {
        return load_local(run, ret_keys);
    }
    Gfs__AccessKeysReply *keys = fetch(&run->source);
    const char *why = keys != NULL && keys->n_keys > 0 ? why_unsafe(run) : NULL;
    if (why != NULL) {
        (void)ctl_fail(run->ctl, "warning: S3 keys are not copied: %s", why);
        entry_free(keys);
        return true;
    }
    *ret_keys = keys;
    return keys != NULL;
}

/* A later credential does not count: the key may be older, and have the user's former groups. */
static bool was_revoked(const Gfs__CaStatus *issued, const char *user)
{
    for (size_t i = 0; issued != NULL && i < issued->n_credentials; i++) {
        const Gfs__CaCredential *one = issued->credentials[i];
        if (one->revoked_s != 0 && one->subject->role == AUTH_ROLE_USER &&
            strcmp(one->subject->name, user) == 0) {
            return true;
        }
    }
    return false;
}

static bool store(struct run *run, const Gfs__AccessKey *from, bool replaces,
                  const Gfs__CaStatus *issued)
{
    const struct tree *target = &run->target;
    struct gfs_s3_key added = {.struct_size = sizeof added};
    struct gfs_s3_key key = {.struct_size = sizeof key,
                             .uid = from->uid,
                             .is_admin = from->admin,
                             .access = from->access,
                             .expires_ms = from->expires_ms,
                             .policy = from->policy};
    for (size_t i = 0; i < MIN(from->n_gids, GFS_ACCESS_KEY_GIDS_MAX); i++) {
        key.gids[key.gid_count++] = from->gids[i];
    }
    COPY_TEXT(key.label, from->label);
    const char *top = strcmp(target->path, "/") == 0 && *from->directory ? "" : target->path;
    if ((size_t)snprintf(key.directory, sizeof key.directory, "%s%s", top, from->directory) >=
            sizeof key.directory ||
        !COPY_TEXT(key.access_key, from->access_key) ||
        !COPY_TEXT(key.secret_key, from->secret_key) || !COPY_TEXT(key.user, from->name) ||
        !COPY_TEXT(key.bucket, from->bucket) || !COPY_TEXT(key.prefix, from->prefix)) {
        return ctl_fail(run->ctl, "%s: the path is too long for an S3 key", top) == CTL_OK;
    }
    enum gfs_err err = was_revoked(issued, key.user) ? GFS_ERR_PERM : GFS_OK;
    if (err == GFS_OK && !run->is_dry) {
        err =
            gfs_s3_key_add(target->ctl->fs, NULL, &key, replaces ? GFS_S3_KEY_REPLACE : 0, &added);
        gfs_s3_key_release(&added);
    }
    run->keys += err == GFS_OK;
    if (err == GFS_ERR_PERM) {
        (void)ctl_fail(run->ctl, "warning: the S3 key %s is not copied: its user %s was revoked",
                       key.access_key, key.user);
    } else if (err == GFS_ERR_EXISTS) {
        (void)ctl_fail(run->ctl,
                       "warning: the S3 key %s is not copied: its id is in use outside %s",
                       key.access_key, target->path);
    } else if (err != GFS_OK) {
        return data_check(target->ctl, err);
    } else if (run->is_restore) {
        (void)ctl_fail(run->ctl, "the S3 key %s of %s %s %s", key.access_key, key.user,
                       run->is_dry ? "would be" : "was", replaces ? "replaced" : "added");
    }
    return true;
}

/* It would work although its user is disabled, or without the user's Deny. */
static bool lacks_account(const struct run *run, const Gfs__AccessKey *key)
{
    return key->is_restricted &&
           (!accounts_cover(run, key->name) || !has_credentials(&run->target, false));
}

static bool is_former_primary(const struct run *run)
{
    return run->round != NULL && run->round->was_switched;
}

/* An administrator's key for / also manages all accounts. */
static bool would_widen(const struct run *run, const Gfs__AccessKey *key)
{
    return key->admin && *key->directory == '\0' && run->source.store == NULL &&
           strcmp(run->source.path, "/") != 0 && strcmp(run->target.path, "/") == 0;
}

static bool was_removed(const Gfs__Accounts *removed, const char *id)
{
    for (size_t i = 0; removed != NULL && i < removed->n_accounts; i++) {
        if (strcmp(removed->accounts[i]->alias, id) == 0) {
            return true;
        }
    }
    return false;
}

/* Whether the primary has just removed the last key that it had of this user. */
static bool has_lost_all(const char *user, const Gfs__AccessKeysReply *keys,
                         const Gfs__AccessKeysReply *had, const Gfs__Accounts *removed)
{
    bool has_lost = false;
    for (size_t i = 0; !has_lost && i < had->n_keys; i++) {
        has_lost =
            strcmp(had->keys[i]->name, user) == 0 && was_removed(removed, had->keys[i]->access_key);
    }
    for (size_t i = 0; has_lost && i < keys->n_keys; i++) {
        has_lost = strcmp(keys->keys[i]->name, user) != 0;
    }
    return has_lost;
}

/* A former primary has keys that the other side never got. It gives up only those that somebody
 * has removed, those of a user who has lost all others, and those whose restriction it lacks. */
static bool must_go(const struct run *run, const Gfs__AccessKey *own,
                    const Gfs__AccessKeysReply *keys, const Gfs__AccessKeysReply *had,
                    const Gfs__Accounts *removed)
{
    const Gfs__AccessKey *wanted = find(keys, own->access_key);
    bool was_switched = is_former_primary(run);
    if (wanted != NULL) {
        return (lacks_account(run, wanted) && !(was_switched && own->is_restricted)) ||
               (!was_switched && would_widen(run, wanted));
    }
    const Gfs__Accounts *teams = was_switched ? run->accounts->teams : NULL;
    if (teams == NULL || !teams->has_removed_keys) {
        return !(was_switched && own->is_restricted);
    }
    return was_removed(removed, own->access_key) || has_lost_all(own->name, keys, had, removed);
}

static bool is_same(const Gfs__AccessKey *own, const Gfs__AccessKey *other)
{
    Gfs__AccessKey copy = *other;
    copy.created_ms = own->created_ms;
    return entry_equal(own, &copy);
}

/* A former primary may have changed a secret and been lost before it could send that. */
static bool has_later_secret(const struct run *run, const Gfs__AccessKey *own,
                             const Gfs__AccessKey *other)
{
    return is_former_primary(run) && own->created_ms > other->created_ms &&
           strcmp(own->secret_key, other->secret_key) != 0;
}

static bool add_keys(struct run *run, const Gfs__AccessKeysReply *keys,
                     const Gfs__AccessKeysReply *had, const Gfs__Accounts *removed)
{
    const struct ctl *ctl = run->target.ctl;
    Gfs__CaStatus *issued = NULL;
    enum gfs_err err = run->is_restore && keys->n_keys > 0
                           ? ca_list(ctl->fs, GFS_MSG_CA_CREDENTIALS, &issued)
                           : GFS_OK;
    bool is_done = err == GFS_ERR_UNSUPPORTED || data_check(ctl, err);
    for (size_t i = 0; is_done && i < keys->n_keys; i++) {
        const Gfs__AccessKey *key = keys->keys[i], *old = find(had, key->access_key);
        if (old != NULL && (recovery_keeps_target(run) || is_same(old, key))) {
            run->keys++;
        } else if (old != NULL && has_later_secret(run, old, key)) {
            (void)ctl_fail(ctl,
                           "warning: the S3 key %s is not copied: it got a new secret here; give "
                           "it that one on the primary too",
                           key->access_key);
        } else if (would_widen(run, key) &&
                   !(old != NULL && old->admin && is_former_primary(run))) {
            (void)ctl_fail(ctl,
                           "warning: the S3 key %s is not copied: for /, it would also manage all "
                           "accounts",
                           key->access_key);
        } else if (lacks_account(run, key)) {
            (void)ctl_fail(
                ctl, "warning: the S3 key %s is not copied: its user %s is restricted, and %s",
                key->access_key, key->name,
                run->conflicts != NULL && run->conflicts->n_accounts > 0
                    ? "an account conflicts"
                    : "accounts come only with /");
        } else if (old == NULL && was_removed(removed, key->access_key) &&
                   !was_revoked(issued, key->name)) {
            (void)ctl_fail(ctl, "warning: the S3 key %s is not copied: it was removed here%s",
                           key->access_key,
                           run->round == NULL ? "; --force without --update restores it" : "");
        } else {
            is_done = store(run, key, old != NULL, issued);
        }
    }
    entry_free(issued);
    return is_done;
}

bool keys_store(struct run *run, const Gfs__AccessKeysReply *keys, bool removes)
{
    const struct ctl *ctl = run->target.ctl;
    Gfs__AccessKeysReply *had = fetch(&run->target);
    Gfs__Accounts *removed = NULL;
    bool is_done = had != NULL;
    bool is_forced = ctl_has(ctl, CTL_OPTION_OVERWRITE) && !ctl_has(ctl, CTL_OPTION_UPDATE);
    if (is_done && (run->round != NULL || (run->is_restore && !is_forced))) {
        enum gfs_err err = account_list(ctl->fs, ACCOUNT_KEY, &removed);
        is_done = err == GFS_ERR_UNSUPPORTED || data_check(ctl, err);
    }
    is_done = is_done && add_keys(run, keys, had, removed);
    for (size_t i = 0; is_done && removes && i < had->n_keys; i++) {
        const char *id = had->keys[i]->access_key;
        if (must_go(run, had->keys[i], keys, had, removed)) {
            (void)ctl_fail(ctl, "removing the S3 key %s, which the source does not have", id);
            is_done = data_check(ctl, gfs_s3_key_remove(ctl->fs, NULL, id));
        }
    }
    entry_free(removed);
    entry_free(had);
    return is_done;
}
