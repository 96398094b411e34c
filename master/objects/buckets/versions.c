#include "versions.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "key_list.h"
#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"
#include "master/fs/retention/retention.h"
#include "master/fs/tree/tree.h"

#define TEXT(text) (const uint8_t *)(text), sizeof(text) - 1

/* ---- buckets ---- */

static struct inode *subdirectory(const struct namespace *ns, const struct inode *dir,
                                  struct path_name name)
{
    struct inode *inode = dir != NULL ? entries_find(ns, dir, &name) : NULL;
    return inode != NULL && inode->is_dir ? inode : NULL;
}

static bool has_versioning(const struct namespace *ns, const struct inode *dir,
                           struct ns_bytes *ret_status)
{
    return dir->has_rare &&
           xattr_list_find(ns_rare(ns, dir)->xattrs,
                           (struct ns_bytes){TEXT(BUCKET_VERSIONING_XATTR)}, ret_status);
}

static struct inode *private_dir_of(const struct namespace *ns, const struct inode *bucket)
{
    return subdirectory(ns, bucket, (struct path_name){TEXT(GFS_OBJECT_PRIVATE_DIR)});
}

static struct inode *archive_of(const struct namespace *ns, const struct inode *bucket)
{
    return subdirectory(ns, private_dir_of(ns, bucket),
                        (struct path_name){TEXT(BUCKET_VERSIONS_DIR)});
}

/* The outermost one: a copy of a bucket inside another is no bucket. NULL also if it is removed. */
static struct inode *versioning_above(const struct namespace *ns, const struct inode *dir)
{
    struct inode *bucket = NULL;
    struct ns_bytes status;
    for (; dir != NULL && dir->id != NS_ROOT_INODE; dir = inode_parent(ns, dir)) {
        if (has_versioning(ns, dir, &status)) {
            bucket = (struct inode *)dir;
        }
    }
    return dir != NULL ? bucket : NULL;
}

static struct inode *bucket_above(const struct namespace *ns, const struct inode *dir)
{
    struct inode *bucket = versioning_above(ns, dir);
    return bucket != NULL && archive_of(ns, bucket) != NULL ? bucket : NULL;
}

struct inode *ns_bucket_without_archive(const struct namespace *ns, const struct inode *file)
{
    for (uint32_t i = 0; i < inode_dentry_count(ns, file); i++) {
        const struct dentry *dentry = inode_dentry_at(ns, file, i);
        const struct inode *dir = inode_at(ns, dentry->parent);
        struct inode *bucket = versioning_above(ns, dir);
        uint32_t steps = 0;
        if (bucket == NULL || archive_of(ns, bucket) != NULL ||
            !dentry_is_live(ns, dentry, &steps)) {
            continue;
        }
        const struct inode *hidden = private_dir_of(ns, bucket);
        if (hidden == NULL || !ns_is_below(ns, dir, hidden->id)) {
            return bucket;
        }
    }
    return NULL;
}

struct inode *ns_versioned_bucket(const struct namespace *ns, const struct inode *dir)
{
    struct inode *bucket = bucket_above(ns, dir);
    return bucket != NULL && !ns_is_below(ns, dir, private_dir_of(ns, bucket)->id) ? bucket : NULL;
}

bool ns_is_in_archive(const struct namespace *ns, const struct inode *dir)
{
    const struct inode *bucket = bucket_above(ns, dir);
    return bucket != NULL && ns_is_below(ns, dir, archive_of(ns, bucket)->id);
}

bool ns_is_archived(const struct namespace *ns, const struct inode *file)
{
    bool is_archived = false;
    for (uint32_t i = 0; i < inode_dentry_count(ns, file); i++) {
        const struct dentry *dentry = inode_dentry_at(ns, file, i);
        uint32_t steps = 0;
        if (ns_is_in_archive(ns, inode_at(ns, dentry->parent))) {
            is_archived = true;
        } else if (dentry_is_live(ns, dentry, &steps)) {
            return false;
        }
    }
    return is_archived;
}

enum gfs_err ns_object_init(const struct namespace *ns, struct inode *bucket, struct ns_bytes key,
                            struct ns_object *ret_object)
{
    static const struct ns_bytes suspended = {TEXT("Suspended")};
    static const char any_id[] = "0123456789abcdef0123456789abcdef";
    if (!bucket->is_dir) {
        return GFS_ERR_NOT_DIR;
    }
    if (key.len_bytes > GFS_OBJECT_KEY_MAX_BYTES) {
        return GFS_ERR_NAME_TOO_LONG;
    }
    if (key.len_bytes == 0 || memchr(key.data, 0, key.len_bytes) != NULL) {
        return GFS_ERR_BAD_PATH;
    }
    struct ns_bytes status = {0};
    ret_object->bucket = bucket;
    ret_object->archive = has_versioning(ns, bucket, &status) ? archive_of(ns, bucket) : NULL;
    ret_object->is_suspended = status.len_bytes == suspended.len_bytes &&
                               memcmp(status.data, suspended.data, status.len_bytes) == 0;
    memcpy(ret_object->key, key.data, key.len_bytes);
    ret_object->key[key.len_bytes] = '\0';
    char name[COMPOUND_KEY_BYTES];
    return compound_key_join(ret_object->key, any_id, name) ? GFS_OK : GFS_ERR_NAME_TOO_LONG;
}

bool ns_predates_suspension(const struct namespace *ns, const struct inode *bucket,
                            struct version_id id)
{
    struct ns_bytes value;
    char text[sizeof("18446744073709551615")] = "";
    if (xattr_list_find(ns_rare(ns, bucket)->xattrs,
                        (struct ns_bytes){TEXT(BUCKET_SUSPENDED_XATTR)}, &value) &&
        value.len_bytes < sizeof(text)) {
        memcpy(text, value.data, value.len_bytes);
    }
    return id.stamp / NS_NS_PER_MS < strtoull(text, NULL, 10);
}

/* ---- from a name to a version ---- */

/* A key is spelled backwards from the end of its buffer. These functions put text before `key`, and
 * return its new beginning. NULL, which they pass on: it is too long. */
static char *spell_name(struct path_name name, bool is_last, char *key, const char *buffer)
{
    enum key_form form = key_form_of(name);
    size_t skipped = form != KEY_PLAIN ? KEY_PREFIX_BYTES : 0;
    bool has_slash = !is_last && form != KEY_PIECE;
    if (key == NULL || name.len_bytes - skipped + has_slash > (size_t)(key - buffer)) {
        return NULL;
    }
    if (has_slash) {
        *--key = '/';
    }
    key -= name.len_bytes - skipped;
    return memcpy(key, name.data + skipped, name.len_bytes - skipped);
}

/* The key that the relative path `rest` in `dir` would have below `base`. */
static char *spell_key(const struct namespace *ns, const struct inode *dir, struct path_name rest,
                       const struct inode *base, char buffer[COMPOUND_KEY_BYTES])
{
    char *key = &buffer[COMPOUND_KEY_BYTES - 1];
    *key = '\0';
    bool is_last = true;
    for (const uint8_t *end = rest.data + rest.len_bytes, *slash; end != NULL; end = slash) {
        slash = memrchr(rest.data, '/', (size_t)(end - rest.data));
        const uint8_t *name = slash != NULL ? slash + 1 : rest.data;
        if (name < end) {
            key =
                spell_name((struct path_name){name, (uint32_t)(end - name)}, is_last, key, buffer);
            is_last = false;
        }
    }
    for (; dir != base; dir = inode_parent(ns, dir)) {
        key = spell_name(entries_name(ns, dir), false, key, buffer);
    }
    return key;
}

static bool version_of_entry(const struct namespace *ns, const struct dentry *dentry,
                             struct ns_object *ret_object, struct ns_version *ret_version)
{
    struct inode *file = dentry_inode(ns, dentry);
    const struct inode *dir = inode_at(ns, dentry->parent);
    struct inode *bucket = ns_file_format(file) == NS_FORMAT_REGULAR ? bucket_above(ns, dir) : NULL;
    if (bucket == NULL) {
        return false;
    }
    const struct inode *archive = archive_of(ns, bucket);
    struct ns_version version = {.file = file, .is_current = !ns_is_below(ns, dir, archive->id)};
    char buffer[COMPOUND_KEY_BYTES];
    char *key =
        spell_key(ns, dir, dentry_name(ns, dentry), version.is_current ? bucket : archive, buffer);
    if (key == NULL) {
        return false;
    }
    const char *suffix = version.is_current ? NULL : compound_key_split(key);
    if (version.is_current) {
        version.id = ns_identify(ns, file).id;
    } else if (suffix == NULL || !version_id_parse_suffix(suffix, &version.id)) {
        return false;
    }
    const struct ns_bytes text = {(const uint8_t *)key, strlen(key)};
    if (ns_object_init(ns, bucket, text, ret_object) != GFS_OK) {
        return false;
    }
    /* Not every path is the one that its key leads to. */
    struct ns_version_name name;
    ns_version_resolve(ns, ret_object, version.is_current ? NULL : &version.id, &name);
    *ret_version = version;
    return name.at.inode == file && name.at.dir == dir;
}

bool ns_next_version(const struct namespace *ns, struct inode *file, uint32_t *inout_at,
                     struct ns_object *ret_object, struct ns_version *ret_version)
{
    while (*inout_at < inode_dentry_count(ns, file)) {
        const struct dentry *dentry = inode_dentry_at(ns, file, (*inout_at)++);
        if (version_of_entry(ns, dentry, ret_object, ret_version)) {
            return true;
        }
    }
    return false;
}

bool ns_is_version(const struct namespace *ns, struct inode *file)
{
    struct ns_object object;
    struct ns_version version;
    return ns_next_version(ns, file, &(uint32_t){0}, &object, &version);
}

bool ns_version_at(const struct namespace *ns, const struct ns_resolved *at,
                   struct ns_object *ret_object, struct ns_version *ret_version)
{
    /* A name in a snapshot has no entry. */
    return at->inode != NULL && !ns_is_view(at->inode) && at->dir != NULL &&
           bucket_above(ns, at->dir) != NULL &&
           version_of_entry(ns, entries_lookup(ns, at->dir, &at->name), ret_object, ret_version);
}

bool ns_prefix_of(const struct namespace *ns, const struct inode *dir, struct ns_object *ret_object)
{
    struct inode *bucket = ns_versioned_bucket(ns, dir);
    char buffer[COMPOUND_KEY_BYTES];
    const char *prefix =
        bucket != NULL ? spell_key(ns, dir, (struct path_name){TEXT("")}, bucket, buffer) : NULL;
    return prefix != NULL &&
           ns_object_init(ns, bucket, (struct ns_bytes){(const uint8_t *)prefix, strlen(prefix)},
                          ret_object) == GFS_OK;
}

/* Whether the archive would be at or below this path. */
static bool leads_to_archive(const struct namespace *ns, const struct inode *bucket,
                             const struct ns_resolved *at)
{
    static const struct path_name private_dir = {TEXT(GFS_OBJECT_PRIVATE_DIR)};
    static const struct path_name archive = {TEXT(BUCKET_VERSIONS_DIR)};
    if (at->dir == bucket) {
        return path_name_compare(&at->name, &private_dir) == 0;
    }
    return at->dir == private_dir_of(ns, bucket) && path_name_compare(&at->name, &archive) == 0;
}

/* The version that a file at this path in the archive is, or would be. False: none. */
static bool version_of_path(const struct namespace *ns, struct inode *bucket,
                            const struct ns_resolved *at, struct ns_object *ret_object,
                            struct version_id *ret_id)
{
    struct path_name rest = at->name;
    if (ns_resolved_missing(at) >= 2) {
        rest.len_bytes = (uint32_t)(at->path.data + at->path.len_bytes - rest.data);
    }
    char buffer[COMPOUND_KEY_BYTES];
    char *key = spell_key(ns, at->dir, rest, archive_of(ns, bucket), buffer);
    const char *suffix = key != NULL ? compound_key_split(key) : NULL;
    return suffix != NULL && version_id_parse_suffix(suffix, ret_id) &&
           ns_object_init(ns, bucket, (struct ns_bytes){(uint8_t *)key, strlen(key)}, ret_object) ==
               GFS_OK;
}

bool ns_may_change_archive(const struct namespace *ns, const struct ns_user *user,
                           const struct ns_resolved *at, bool is_tree)
{
    struct inode *bucket = bucket_above(ns, at->dir);
    if (bucket == NULL || ns_owns(ns, user, bucket)) {
        return true;
    }
    if (!ns_is_in_archive(ns, at->dir)) {
        return !is_tree || !leads_to_archive(ns, bucket, at);
    }
    struct ns_object object;
    struct version_id id;
    if (is_tree || !version_of_path(ns, bucket, at, &object, &id)) {
        return !is_tree;
    }
    struct ns_version_name name;
    ns_version_resolve(ns, &object, NULL, &name);
    const struct inode *dir = name.at.dir;
    bool may = dir != NULL && ns_may(ns, user, dir, NS_MAY_WRITE | NS_MAY_SEARCH);
    for (; may && dir != bucket; dir = inode_parent(ns, dir)) {
        may = ns_may_search(ns, user, dir);
    }
    return may;
}

bool ns_would_hide_locked(const struct namespace *ns, const struct ns_resolved *at, bool is_tree)
{
    struct inode *bucket = ns_retention_is_used(ns) ? versioning_above(ns, at->dir) : NULL;
    if (bucket == NULL || ns_retention_count(ns, bucket) == 0) {
        return false;
    }
    bool has_parents = ns_resolved_missing(at) < 2;
    if (!ns_is_in_archive(ns, at->dir)) {
        return (is_tree || !has_parents) && leads_to_archive(ns, bucket, at);
    }
    if (is_tree) {
        return true;
    }
    struct version_id id;
    struct ns_object object;
    if (!version_of_path(ns, bucket, at, &object, &id)) {
        return false;
    }
    struct ns_version known;
    if (ns_version_find(ns, &object, id, &known) != GFS_OK) {
        return true;
    }
    return known.file != NULL && known.file != at->inode && known.file->retained;
}

/* ---- from a key to its versions ---- */

/* With a NULL id: the beginning of all the object's names in the archive. */
static struct ns_bytes archived_name(const struct ns_object *object, const struct version_id *id,
                                     char buffer[COMPOUND_KEY_BYTES])
{
    char suffix[VERSION_ID_TEXT_BYTES] = "";
    if (id != NULL) {
        version_id_format_suffix(*id, suffix);
    }
    bool fits = compound_key_join(object->key, suffix, buffer);
    assert(fits);
    return (struct ns_bytes){(const uint8_t *)buffer, strlen(buffer)};
}

void ns_version_resolve(const struct namespace *ns, const struct ns_object *object,
                        const struct version_id *id, struct ns_version_name *ret_name)
{
    assert(id == NULL || object->archive != NULL);
    char buffer[COMPOUND_KEY_BYTES];
    const char *key =
        id != NULL ? (const char *)archived_name(object, id, buffer).data : object->key;
    const struct ns_address address = {.base = (id != NULL ? object->archive : object->bucket)->id,
                                       .path = key,
                                       .path_bytes = strlen(key),
                                       .follow = NS_FOLLOW_KEY};
    ns_resolve_any(ns, &address, NULL, NULL, ret_name->path, &ret_name->at);
}

struct ns_version ns_version_current(const struct namespace *ns, const struct ns_object *object)
{
    struct ns_version_name name;
    ns_version_resolve(ns, object, NULL, &name);
    struct ns_version version = {.file = name.at.inode, .is_current = true};
    if (version.file != NULL) {
        version.id = ns_identify(ns, version.file).id;
    }
    return version;
}

struct search {
    size_t prefix_bytes;
    bool only_null;
    struct ns_version found;
};

static bool search_entry(void *arg, struct ns_bytes key, const struct inode *file)
{
    struct search *search = arg;
    char suffix[VERSION_ID_TEXT_BYTES] = "";
    struct version_id id;
    if (key.len_bytes == search->prefix_bytes + sizeof(suffix) - 1) {
        memcpy(suffix, key.data + search->prefix_bytes, sizeof(suffix) - 1);
    }
    if (!version_id_parse_suffix(suffix, &id) || (search->only_null && !version_id_is_null(id))) {
        return true;
    }
    search->found = (struct ns_version){.file = (struct inode *)file, .id = id};
    return false;
}

static enum gfs_err search_archive(const struct namespace *ns, const struct ns_object *object,
                                   const struct version_id *before, bool only_null,
                                   struct ns_version *ret_version)
{
    char prefix[COMPOUND_KEY_BYTES];
    char after[COMPOUND_KEY_BYTES];
    struct search search = {.only_null = only_null};
    const struct ns_key_query query = {
        .prefix = archived_name(object, NULL, prefix),
        .after = archived_name(object, before, after),
        .steps_max = UINT32_MAX,
        .each = search_entry,
        .arg = &search,
    };
    search.prefix_bytes = query.prefix.len_bytes;
    struct ns_key_position end;
    enum gfs_err err = GFS_OK;
    if (object->archive != NULL) {
        err = ns_key_list(ns, &(struct ns_user){0}, object->archive, &query, &end);
    }
    *ret_version = search.found;
    return err;
}

enum gfs_err ns_version_archived(const struct namespace *ns, const struct ns_object *object,
                                 const struct version_id *before, struct ns_version *ret_version)
{
    return search_archive(ns, object, before, false, ret_version);
}

enum gfs_err ns_version_find_archived(const struct namespace *ns, const struct ns_object *object,
                                      struct version_id wanted, struct ns_version *ret_version)
{
    if (version_id_is_null(wanted) || object->archive == NULL) {
        return search_archive(ns, object, NULL, true, ret_version);
    }
    struct ns_version_name name;
    ns_version_resolve(ns, object, &wanted, &name);
    *ret_version = (struct ns_version){.file = name.at.inode, .id = wanted};
    return GFS_OK;
}

enum gfs_err ns_version_find(const struct namespace *ns, const struct ns_object *object,
                             struct version_id wanted, struct ns_version *ret_version)
{
    enum gfs_err err = ns_version_find_archived(ns, object, wanted, ret_version);
    if (err != GFS_OK || (ret_version->file != NULL && ret_version->file->retained)) {
        return err;
    }
    const struct ns_version current = ns_version_current(ns, object);
    if (current.file != NULL && (ret_version->file == NULL || current.file->retained) &&
        version_id_matches(wanted, current.id) &&
        !ns_identify(ns, current.file).is_being_replaced) {
        *ret_version = current;
    }
    return GFS_OK;
}

/* Gateways of earlier releases give a delete marker the very next stamp, so that one stays free. */
uint64_t ns_version_stamp(const struct ns_version *newest, int64_t now_ms)
{
    uint64_t stamp = now_ms > 0 ? (uint64_t)now_ms * NS_NS_PER_MS : 1;
    uint64_t least = newest->file != NULL ? min_u64(newest->id.stamp, VERSION_STAMP_MAX) + 2 : 0;
    return min_u64(stamp > least ? stamp : least, VERSION_STAMP_MAX);
}

bool ns_keeps_versions(const struct namespace *ns, struct inode *inode)
{
    return ns_is_populated(inode) ? ns_versioned_bucket(ns, inode) != NULL
                                  : ns_is_version(ns, inode);
}

/* The file may have been complete and closed, and its id in use. Only the ETag follows the mtime.
 */
void ns_version_keep_id(struct namespace *ns, struct inode *file,
                        const struct object_identity *before, int64_t now_ms,
                        struct changes *changes)
{
    if (before->is_being_replaced || before->size_bytes == 0 || !ns_is_version(ns, file)) {
        return;
    }
    struct object_identity identity = ns_identify(ns, file);
    identity.id = before->id;
    enum gfs_err ignored = ns_identity_fix(ns, file, &identity, now_ms, changes);
    (void)ignored;
}
