/*
 * ListTrash and RestoreFromTrash, which are not part of S3. Layer 7.
 *
 * The master restores the file that was last removed at a path, so an entry's id is that path, and
 * a listing has only the last entry of each.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <uthash.h>

#include "client/s3/bucket/s3_bucket.h"
#include "common/base/base.h"
#include "common/objects/objects.h"
#include "gfs_limits.h"

#define ENTRIES_MAX 1000U

struct trashed {
    uint64_t size_bytes;
    int64_t removed_ms;
    int64_t until_ms;
    UT_hash_handle hh;
    char path[]; /* in the bucket */
};

struct trash_listing {
    struct trashed *entries; /* by path, oldest first */
    bool is_truncated;
};

static void drop(struct trash_listing *listing, struct trashed *entry)
{
    HASH_DEL(listing->entries, entry);
    free(entry);
}

static void release_listing(void *arg)
{
    struct trash_listing *listing = arg;
    HASH_FREE_ALL(listing->entries);
}

static void add(struct trash_listing *listing, const char *path, const struct gfs_trash_entry *from)
{
    struct trashed *entry = need_memory(sizeof(*entry) + strlen(path) + 1);
    *entry = (struct trashed){.size_bytes = from->attr.size_bytes,
                              .removed_ms = from->removed_ms,
                              .until_ms = from->until_ms};
    memcpy(entry->path, path, strlen(path) + 1);
    HASH_ADD_STR(listing->entries, path, entry);
    if (HASH_COUNT(listing->entries) > ENTRIES_MAX) {
        drop(listing, listing->entries);
        listing->is_truncated = true;
    }
}

/* With credentials the master shows only the caller's own files. Without them, the trash may hold
 * those of another user's deleted bucket of this name. */
static bool is_restorable(const struct request *request, const struct gfs_attr *attr)
{
    return attr->type == GFS_TYPE_FILE && (attr->mode & S_IFMT) == 0 &&
           (attr->uid == request->call.caller->uid || attr->uid == request->bucket->uid ||
            request->bucket->sharing.other != 0);
}

/* The entries at or below `below`, a path in the bucket, whose keys begin with the prefix. */
static enum s3_err scan(struct request *request, const char *below, const char *prefix,
                        struct trash_listing **ret_listing)
{
    struct trash_listing *listing = request_alloc(request, sizeof(*listing));
    request_defer(request, release_listing, listing);
    *ret_listing = listing;
    /* The master would give a stranger an empty list, after searching the whole trash. */
    enum gfs_err err = bucket_try_listing(request, request->bucket->inode);
    if (err != GFS_OK) {
        return request_gfs(request, err, S3_ERR_NO_SUCH_BUCKET);
    }
    const char *top = bucket_path(request, request->bucket->name);
    size_t top_len = strlen(top);
    struct gfs_trash *trash = NULL;
    err = gfs_trash_open_as(request->gateway->fs, request->call.caller,
                            below[0] != '\0' ? request_printf(request, "%s/%s", top, below) : top,
                            &trash);
    struct gfs_trash_entry entry;
    while (err == GFS_OK && (err = gfs_trash_next(trash, &entry)) == GFS_OK) {
        if (strncmp(entry.path, top, top_len) != 0 || entry.path[top_len] != '/') {
            continue;
        }
        const char *path = entry.path + top_len + 1;
        struct trashed *earlier = NULL;
        HASH_FIND_STR(listing->entries, path, earlier);
        if (earlier != NULL) {
            drop(listing, earlier);
        }
        char key[REQUEST_KEY_MAX_BYTES + 1];
        if (is_restorable(request, &entry.attr) && stored_path_key(path, key) &&
            text_has_prefix(key, prefix)) {
            add(listing, path, &entry);
        }
    }
    gfs_trash_close(trash);
    return err == GFS_ERR_NOT_FOUND ? S3_OK : request_gfs(request, err, S3_ERR_NO_SUCH_BUCKET);
}

static bool may(struct request *request, enum iam_action action, const char *key)
{
    const struct access_query query = {.action = action, .bucket = request->bucket, .key = key};
    return access_decide(request, &query).roles != 0;
}

static void write_entry(FILE *out, const struct trashed *entry, const char *key)
{
    xml_open(out, "Entry");
    xml_key(out, "Key", key, true);
    xml_open(out, "TrashId");
    text_write_url(out, entry->path, "/");
    xml_close(out, "TrashId");
    xml_number(out, "Size", entry->size_bytes);
    xml_date(out, "Removed", entry->removed_ms);
    xml_date(out, "Expires", entry->until_ms);
    xml_close(out, "Entry");
}

static enum s3_err list_trash(struct request *request)
{
    struct trash_listing *listing = NULL;
    enum s3_err err = scan(request, "", request_query_key(request, "prefix"), &listing);
    if (err != S3_OK) {
        return err;
    }
    FILE *out = response_xml(request, "ListTrashResult");
    xml_bool(out, "IsTruncated", listing->is_truncated);
    const struct trashed *entry = listing->entries;
    while (entry != NULL && entry->hh.next != NULL) {
        entry = entry->hh.next;
    }
    for (; entry != NULL; entry = entry->hh.prev) {
        char key[REQUEST_KEY_MAX_BYTES + 1];
        if (stored_path_key(entry->path, key) && may(request, IAM_RESTORE_FROM_TRASH, key)) {
            write_entry(out, entry, key);
        }
    }
    return S3_OK;
}

/* Where the entry at `from`, which had from_key, gets request->key. NULL: that needs another
 * directory, or an escaped name. */
static const char *path_for_key(struct request *request, const char *from, const char *from_key)
{
    if (strcmp(from_key, request->key) == 0) {
        return from;
    }
    const char *slash = strrchr(from, '/');
    const char *key_slash = strrchr(request->key, '/');
    const char *name = key_slash != NULL ? key_slash + 1 : request->key;
    const char *path =
        request_printf(request, "%.*s%s", slash != NULL ? (int)(slash + 1 - from) : 0, from, name);
    char key[REQUEST_KEY_MAX_BYTES + 1];
    bool fits = strlen(name) <= GFS_NAME_MAX_BYTES && stored_path_key(path, key) &&
                strcmp(key, request->key) == 0;
    return fits ? path : NULL;
}

static enum s3_err undelete(struct request *request, const char *from, const char *to)
{
    struct gfs *fs = request->gateway->fs;
    /* An object may have the key under another stored name. */
    struct gfs_call call = request->call;
    call.flags |= GFS_CALL_OBJECT_KEY;
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    enum gfs_err err = gfs_stat_at(fs, request->bucket->inode, request->key, &attr, &call);
    if (err != GFS_ERR_NOT_FOUND) {
        return err == GFS_OK ? S3_ERR_KEY_ALREADY_EXISTS
                             : request_gfs(request, err, S3_ERR_NO_SUCH_BUCKET);
    }
    const char *top = bucket_path(request, request->bucket->name);
    err = gfs_undelete_as(fs, request->call.caller, request_printf(request, "%s/%s", top, from),
                          to != from ? request_printf(request, "%s/%s", top, to) : NULL, false);
    if (err == GFS_ERR_NOT_DIR) {
        return request_fail(request, S3_ERR_INVALID_BUCKET_STATE,
                            "An object now has the name of a folder in this key.");
    }
    return err == GFS_ERR_EXISTS ? S3_ERR_KEY_ALREADY_EXISTS
                                 : request_gfs(request, err, S3_ERR_NO_SUCH_TRASH_ENTRY);
}

static enum s3_err restore_from_trash(struct request *request)
{
    char *from = request_printf(request, "%s", fields_get_or(&request->query, "trashId", ""));
    char from_key[REQUEST_KEY_MAX_BYTES + 1];
    if (!text_decode_url(from, false) || !stored_path_key(from, from_key)) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "trashId must be a TrashId from ListTrash.");
    }
    const char *to = path_for_key(request, from, from_key);
    if (to == NULL) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "An object is restored to its key, or to a plain name in its folder.");
    }
    /* Under another name, the object would escape the rules for its own. */
    bool may_move = to == from || (may(request, IAM_RESTORE_FROM_TRASH, from_key) &&
                                   may(request, IAM_GET_OBJECT, from_key));
    if (!may_move || access_check_also(request, IAM_PUT_OBJECT) != S3_OK) {
        return S3_ERR_ACCESS_DENIED;
    }
    struct trash_listing *listing = NULL;
    enum s3_err err = scan(request, from, "", &listing);
    if (err != S3_OK) {
        return err;
    }
    struct trashed *entry = NULL;
    HASH_FIND_STR(listing->entries, from, entry);
    if (entry != NULL) {
        return undelete(request, from, to);
    }
    /* The master hides other users' entries, so a mere reader would learn the wrong cause. */
    const struct bucket *bucket = request->bucket;
    uint32_t write_bit = bucket_is_member(request, bucket->gid) ? S_IWGRP : S_IWOTH;
    bool may_write = request->call.caller->uid == bucket->uid || bucket->has_posix_acl ||
                     !request->gateway->has_credential || (bucket->mode & write_bit) != 0;
    return may_write ? S3_ERR_NO_SUCH_TRASH_ENTRY : S3_ERR_ACCESS_DENIED;
}

OPERATION_DEFINE(list_trash, list_trash, 0);
OPERATION_DEFINE(restore_from_trash, restore_from_trash, 0);
