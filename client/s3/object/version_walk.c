#include "version_walk.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"

#define PAGE_ENTRIES_MAX 256U

/* One of the two listings, a page at a time. */
struct cursor {
    const struct version_walk *walk;
    uint64_t base;
    bool is_archive;
    struct gfs_object_query query;
    bool has_more;
    struct arena arena;         /* of the page */
    const char *last_name;      /* as stored; the next page begins after it */
    struct version_entry *page; /* room for query.limit */
    size_t count;
    size_t next;
};

struct version_walk {
    struct request *request;
    const char *prefix;
    const char *delimiter; /* NULL: none */
    struct cursor plain;
    struct cursor archive;
    struct version_entry first; /* comes before both listings; no key: there is none */
    /* The key or common prefix that was given last, and the current version of that key. */
    char *key;
    struct version current;
};

/* How much of the key is a common prefix; 0: it is not rolled up. */
static size_t rolled_up_bytes(const struct version_walk *walk, const char *key)
{
    size_t prefix_bytes = strlen(walk->prefix);
    const char *at = walk->delimiter != NULL && strncmp(key, walk->prefix, prefix_bytes) == 0
                         ? strstr(key + prefix_bytes, walk->delimiter)
                         : NULL;
    return at != NULL ? (size_t)(at - key) + strlen(walk->delimiter) : 0;
}

/* False: the name is none of a version. */
static bool decode_archived(struct cursor *cursor, char *name, struct version_entry *entry)
{
    const char *suffix = compound_key_split(name);
    size_t common_bytes = rolled_up_bytes(cursor->walk, name);
    if (common_bytes > 0) {
        name[common_bytes] = '\0';
        entry->is_prefix = true;
        return true;
    }
    return suffix != NULL && version_id_parse_suffix(suffix, &entry->id);
}

static void take_entry(void *arg, const struct gfs_object_entry *listed)
{
    struct cursor *cursor = arg;
    if (cursor->count == cursor->query.limit) {
        return;
    }
    char *key = arena_copy(&cursor->arena, listed->key, strlen(listed->key));
    struct version_entry *entry = &cursor->page[cursor->count];
    *entry = (struct version_entry){.key = key, .is_prefix = listed->attr == NULL};
    cursor->last_name = arena_copy(&cursor->arena, key, strlen(key));
    if (listed->attr != NULL) {
        entry->attr = *listed->attr;
        const struct object_identity identity =
            object_record_identity(listed->attr, listed->xattr, listed->xattr_bytes);
        entry->size_bytes = identity.size_bytes;
        entry->id = identity.id;
        COPY_TEXT(entry->etag, identity.etag);
    }
    if (listed->xattr != NULL) {
        entry->record = arena_copy(&cursor->arena, listed->xattr, listed->xattr_bytes);
        entry->record_bytes = listed->xattr_bytes;
    }
    cursor->count += !cursor->is_archive || decode_archived(cursor, key, entry);
}

static enum gfs_err fetch_page(struct cursor *cursor)
{
    const struct request *request = cursor->walk->request;
    struct arena previous = cursor->arena;
    const struct gfs_call call = versions_call(request);
    cursor->arena = (struct arena){0};
    cursor->query.after = cursor->last_name;
    cursor->last_name = NULL;
    cursor->count = cursor->next = 0;
    enum gfs_err err = gfs_list_objects(request->gateway->fs, cursor->base, &cursor->query,
                                        take_entry, cursor, &cursor->has_more, &call);
    cursor->has_more &= cursor->last_name != NULL;
    arena_release(&previous);
    return err;
}

/* *ret_entry is NULL at the end. */
static enum gfs_err peek(struct cursor *cursor, struct version_entry **ret_entry)
{
    enum gfs_err err = GFS_OK;
    while (err == GFS_OK && cursor->next == cursor->count && cursor->has_more) {
        err = fetch_page(cursor);
    }
    *ret_entry = cursor->next < cursor->count ? &cursor->page[cursor->next] : NULL;
    return err;
}

static void release(void *arg)
{
    struct version_walk *walk = arg;
    arena_release(&walk->plain.arena);
    arena_release(&walk->archive.arena);
    free(walk->key);
}

static void set_key(struct version_walk *walk, const char *key)
{
    free(walk->key);
    walk->key = memcpy(need_memory(strlen(key) + 1), key, strlen(key) + 1);
    walk->current = (struct version){0};
}

static void cursor_init(struct cursor *cursor, const struct version_walk *walk, uint64_t base,
                        uint32_t expected)
{
    uint32_t limit = expected > 0 && expected < PAGE_ENTRIES_MAX ? expected + 1 : PAGE_ENTRIES_MAX;
    *cursor = (struct cursor){
        .walk = walk,
        .base = base,
        .query = {.struct_size = sizeof(cursor->query),
                  .prefix = walk->prefix,
                  .delimiter = walk->delimiter,
                  .limit = limit,
                  .xattr = OBJECT_RECORD_XATTR},
        .has_more = base != 0,
        .page = base != 0 ? request_alloc(walk->request, limit * sizeof(*cursor->page)) : NULL,
    };
}

static const char *compound(struct request *request, const char *key, const char *suffix)
{
    char *text = request_alloc(request, COMPOUND_KEY_BYTES);
    return compound_key_join(key, suffix, text) ? text : NULL;
}

/*
 * Continues within the marker's key. Clients that empty a bucket have deleted the marker's version
 * by now, and an older one may then have become current.
 */
static enum s3_err resume_key(struct version_walk *walk, const char *key, const char *marker)
{
    struct request *request = walk->request;
    struct version_id id;
    if (!version_id_parse(marker, &id)) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT, "version-id-marker is not valid.");
    }
    if (!text_has_prefix(key, walk->prefix) || rolled_up_bytes(walk, key) > 0 ||
        walk->archive.base == 0 || strlen(key) > REQUEST_KEY_MAX_BYTES) {
        return S3_OK;
    }
    struct versions versions;
    struct version found = {0};
    enum s3_err err = versions_init(&versions, request, request->bucket, key, false);
    err = err == S3_OK ? versions_result(&versions, versions_find(&versions, &id, &found)) : err;
    err = err == S3_OK ? versions_result(&versions, versions_current(&versions, &walk->current))
                       : err;
    const struct version *current = &walk->current;
    /* A restored version comes first, but may have a copy further down in the archive. */
    bool is_first =
        found.is_current || (current->exists && version_id_compare(current->id, found.id) == 0);
    bool has_position = found.exists ? !is_first : !version_id_is_null(id);
    char suffix[VERSION_ID_TEXT_BYTES] = "";
    if (has_position) {
        version_id_format_suffix(found.exists ? found.id : id, suffix);
    }
    walk->archive.last_name = compound(request, key, suffix);
    if (!found.exists && current->exists &&
        (!has_position || version_id_compare(current->id, id) < 0)) {
        walk->first = (struct version_entry){.key = key,
                                             .is_latest = true,
                                             .id = current->id,
                                             .attr = current->attr};
        memcpy(walk->first.etag, current->etag, sizeof(current->etag));
    }
    return err;
}

enum s3_err version_walk_begin(struct request *request, const struct version_query *query,
                               struct version_walk **ret_walk)
{
    struct version_walk *walk = request_alloc(request, sizeof(*walk));
    request_defer(request, release, walk);
    walk->request = request;
    walk->prefix = query->prefix != NULL ? query->prefix : "";
    walk->delimiter =
        query->delimiter != NULL && query->delimiter[0] != '\0' ? query->delimiter : NULL;
    struct versions versions;
    enum s3_err err = versions_init(&versions, request, request->bucket, "", false);
    if (err != S3_OK) {
        return err;
    }
    const char *prefix = compound(request, walk->prefix, NULL);
    cursor_init(&walk->plain, walk, request->bucket->inode, query->expected);
    cursor_init(&walk->archive, walk, prefix != NULL ? versions.archive : 0, query->expected);
    walk->archive.is_archive = true;
    walk->archive.query.prefix = prefix;
    /* The master rolls up unless the delimiter could be found outside the key. */
    if (walk->delimiter != NULL && strpbrk(walk->delimiter, "0123456789abcdef\1\2") != NULL) {
        walk->archive.query.delimiter = NULL;
    }
    const char *key = query->key_marker;
    if (key != NULL && key[0] != '\0') {
        set_key(walk, key);
        walk->plain.last_name = key;
        walk->archive.last_name = compound(request, key, "g"); /* after every suffix */
        if (walk->archive.last_name == NULL) {
            walk->archive.last_name =
                compound(request, request_printf(request, "%.1025s", key), NULL);
        }
        if (query->version_marker != NULL && query->version_marker[0] != '\0') {
            err = resume_key(walk, key, query->version_marker);
        }
    }
    *ret_walk = walk;
    return err;
}

/* Sets is_latest. False: it has been given already, or is before the marker. */
static bool admit(struct version_walk *walk, struct version_entry *entry, bool is_plain)
{
    int order = walk->key != NULL ? strcmp(entry->key, walk->key) : 1;
    if (order <= 0) {
        const struct version *current = &walk->current;
        return order == 0 && !entry->is_prefix &&
               !(current->exists && (current->attr.inode == entry->attr.inode ||
                                     version_id_compare(current->id, entry->id) == 0));
    }
    set_key(walk, entry->key);
    walk->current = (struct version){.exists = is_plain, .id = entry->id, .attr = entry->attr};
    entry->is_latest = is_plain || version_id_is_marker(entry->id);
    return true;
}

static enum gfs_err merge_next(struct version_walk *walk, struct version_entry **ret_entry)
{
    for (;;) {
        struct version_entry *plain = NULL;
        struct version_entry *archived = NULL;
        enum gfs_err err = peek(&walk->plain, &plain);
        err = err == GFS_OK ? peek(&walk->archive, &archived) : err;
        if (err != GFS_OK || (plain == NULL && archived == NULL)) {
            *ret_entry = NULL;
            return err;
        }
        bool is_plain =
            archived == NULL || (plain != NULL && strcmp(plain->key, archived->key) <= 0);
        *ret_entry = is_plain ? plain : archived;
        (is_plain ? &walk->plain : &walk->archive)->next++;
        if (admit(walk, *ret_entry, is_plain)) {
            return GFS_OK;
        }
    }
}

enum s3_err version_walk_next(struct version_walk *walk, const struct version_entry **ret_entry)
{
    struct version_entry *entry = &walk->first;
    enum gfs_err err = GFS_OK;
    /* Its version is set once it has been given. */
    if (entry->key == NULL || entry->version[0] != '\0') {
        err = merge_next(walk, &entry);
    }
    if (entry != NULL) {
        bool is_versioned = walk->request->bucket->versioning != BUCKET_UNVERSIONED;
        version_id_format(is_versioned ? entry->id : (struct version_id){0}, entry->version);
        entry->is_marker = version_id_is_marker(entry->id);
    }
    *ret_entry = entry;
    return request_gfs(walk->request, err, S3_ERR_NO_SUCH_BUCKET);
}
