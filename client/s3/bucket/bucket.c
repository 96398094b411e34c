#include "bucket.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "client/s3/request/s3_request.h"
#include "common/base/base.h"
#include "common/loop/loop.h"
#include "common/objects/objects.h"

#define CACHE_SLOTS    1024U
#define NAME_MAX_BYTES 255U

static const char *const XATTRS[] = {
    [BUCKET_CORS] = "system.s3.cors",
    [BUCKET_ENCRYPTION] = BUCKET_ENCRYPTION_XATTR,
    [BUCKET_LIFECYCLE] = BUCKET_LIFECYCLE_XATTR,
    [BUCKET_TAGGING] = "system.s3.tagging",
    [BUCKET_PUBLIC_BLOCK] = BUCKET_BLOCK_XATTR,
    [BUCKET_TRANSITION_SIZE] = "system.s3.transition-size",
    [BUCKET_NOTIFICATION] = BUCKET_NOTIFICATION_XATTR,
    [BUCKET_PUBLISHER] = BUCKET_PUBLISHER_XATTR,
    [BUCKET_SUSPENSION] = BUCKET_SUSPENDED_XATTR,
    [BUCKET_ACL] = BUCKET_ACL_XATTR,
    [BUCKET_POLICY] = BUCKET_POLICY_XATTR,
    [BUCKET_OWNERSHIP] = BUCKET_OWNERSHIP_XATTR,
    [BUCKET_SHARING] = SHARING_XATTR,
    [BUCKET_VERSIONING] = BUCKET_VERSIONING_XATTR,
};

/* ---- the cache ----------------------------------------------------------------------------- */

struct slot {
    char name[NAME_MAX_BYTES + 1];
    struct bucket bucket; /* without its name; it has a reference to its policy */
    uint64_t expires_us;
    uint64_t generation; /* a load that began before the last bucket_forget is not kept */
};

/* A process has one gateway. */
static struct {
    pthread_mutex_t lock;
    struct slot slots[CACHE_SLOTS]; /* by the hash of the name */
} cache = {.lock = PTHREAD_MUTEX_INITIALIZER};

static struct slot *slot_of(const char *name)
{
    return &cache.slots[crc32c(0, name, strlen(name)) % CACHE_SLOTS];
}

void bucket_forget(const char *name)
{
    struct slot *slot = slot_of(name);
    pthread_mutex_lock(&cache.lock);
    slot->expires_us = 0;
    slot->generation++;
    pthread_mutex_unlock(&cache.lock);
}

/* ---- configuration ------------------------------------------------------------------------- */

static void release_parser(void *parser)
{
    xml_parser_free(parser);
}

enum s3_err bucket_parse_xml(struct request *request, const char *text,
                             const struct xml_element **ret_root)
{
    struct xml_parser *parser = xml_parser_new();
    if (parser == NULL) {
        return S3_ERR_SLOW_DOWN;
    }
    request_defer(request, release_parser, parser);
    enum s3_err err = xml_parser_feed(parser, text, strlen(text));
    return err == S3_OK ? xml_parser_finish(parser, ret_root) : err;
}

enum s3_err bucket_get_value(struct request *request, const struct bucket *bucket,
                             enum bucket_document which, const char **ret_text,
                             size_t *ret_len_bytes)
{
    char *text = NULL;
    size_t len_bytes = 0;
    enum gfs_err err = gfs_getxattr_at(request->gateway->fs, bucket->inode, "", XATTRS[which],
                                       &text, &len_bytes, &request->call);
    if (err != GFS_OK && err != GFS_ERR_NO_ATTR) {
        return request_gfs(request, err, S3_ERR_NO_SUCH_BUCKET);
    }
    if (text != NULL) {
        request_defer(request, gfs_free, text);
    }
    *ret_text = text;
    *ret_len_bytes = len_bytes;
    return S3_OK;
}

void bucket_log_mistake(struct request *request, const char *name, const struct iam_policy *policy)
{
    const char *warning = iam_policy_warning(policy);
    if (warning != NULL) {
        log_event(LOG_WARN, "s3_policy", "bucket=%s mistake=\"%s\"",
                  request_url_encode(request, name, ""),
                  request_url_encode(request, warning, " ':/*,;"));
    }
}

enum s3_err bucket_get_text(struct request *request, enum bucket_document which,
                            const char **ret_text)
{
    size_t len_bytes = 0;
    return bucket_get_value(request, request->bucket, which, ret_text, &len_bytes);
}

enum s3_err bucket_get_document(struct request *request, const struct bucket *bucket,
                                enum bucket_document which, const struct xml_element **ret_root)
{
    const char *text = NULL;
    size_t len_bytes = 0;
    enum s3_err err = bucket_get_value(request, bucket, which, &text, &len_bytes);
    if (err != S3_OK) {
        return err;
    }
    if (text == NULL) {
        *ret_root = NULL;
        return S3_OK;
    }
    err = bucket_parse_xml(request, text, ret_root);
    if (err != S3_OK && err != S3_ERR_SLOW_DOWN) {
        return request_fail(request, S3_ERR_INTERNAL_ERROR,
                            "The attribute %s of the bucket's directory is not valid XML.",
                            XATTRS[which]);
    }
    return err;
}

enum s3_err bucket_put_text(struct request *request, enum bucket_document which, const char *text)
{
    /* Its NUL marks a policy as not legacy, in a way that older gateways can read. */
    return bucket_put_value(request, which, text,
                            text != NULL ? strlen(text) + (which == BUCKET_POLICY) : 0);
}

enum s3_err bucket_put_value(struct request *request, enum bucket_document which, const char *text,
                             size_t len_bytes)
{
    const struct bucket *bucket = request->bucket;
    enum s3_err refusal = bucket_check_owner(request);
    if (refusal != S3_OK) {
        return refusal;
    }
    struct gfs *fs = request->gateway->fs;
    enum gfs_err err =
        text == NULL ? gfs_removexattr_at(fs, bucket->inode, "", XATTRS[which], &request->call)
                     : gfs_setxattr_at(fs, bucket->inode, "", XATTRS[which], text, len_bytes, 0,
                                       &request->call);
    bucket_forget(bucket->name);
    if (err == GFS_ERR_ATTR_TOO_LARGE || err == GFS_ERR_ATTRS_FULL) {
        return request_fail(request, S3_ERR_MAX_MESSAGE_LENGTH_EXCEEDED,
                            "The configuration does not fit: %s", gfs_last_error());
    }
    return err == GFS_ERR_NO_ATTR ? S3_OK : request_gfs(request, err, S3_ERR_NO_SUCH_BUCKET);
}

enum s3_err bucket_put_document(struct request *request, enum bucket_document which,
                                const struct xml_element *root)
{
    if (root == NULL) {
        return bucket_put_text(request, which, NULL);
    }
    char *text = NULL;
    size_t len_bytes = 0;
    FILE *out = open_memstream(&text, &len_bytes);
    if (out == NULL) {
        return S3_ERR_SLOW_DOWN;
    }
    xml_tree(out, root);
    bool is_written = ferror(out) == 0;
    enum s3_err err = S3_ERR_SLOW_DOWN;
    if (fclose(out) == 0 && is_written && text != NULL) {
        err = len_bytes <= BUCKET_DOCUMENT_MAX_BYTES
                  ? bucket_put_text(request, which, text)
                  : request_fail(request, S3_ERR_MAX_MESSAGE_LENGTH_EXCEEDED,
                                 "A configuration has at most 64 KiB.");
    }
    free(text);
    return err;
}

const char *bucket_block_name(enum bucket_block setting)
{
    return setting == BUCKET_BLOCK_ACLS     ? "BlockPublicAcls"
           : setting == BUCKET_IGNORE_ACLS  ? "IgnorePublicAcls"
           : setting == BUCKET_BLOCK_POLICY ? "BlockPublicPolicy"
                                            : "RestrictPublicBuckets";
}

uint32_t bucket_block_of(const struct xml_element *root)
{
    uint32_t block = 0;
    for (uint32_t setting = 1; setting <= BUCKET_IGNORE_POLICY; setting <<= 1) {
        const char *value = xml_child_text(root, bucket_block_name(setting));
        if (value != NULL && strcasecmp(value, "false") != 0) {
            block |= setting;
        }
    }
    return block;
}

const char *bucket_ownership_name(enum bucket_ownership ownership)
{
    static const char *const names[] = {
        [BUCKET_OBJECT_WRITER] = "ObjectWriter",
        [BUCKET_OWNER_PREFERRED] = "BucketOwnerPreferred",
        [BUCKET_OWNER_ENFORCED] = "BucketOwnerEnforced",
    };
    return names[ownership];
}

enum bucket_ownership bucket_ownership_named(const char *name)
{
    for (enum bucket_ownership each = BUCKET_OBJECT_WRITER;
         name != NULL && each <= BUCKET_OWNER_ENFORCED; each++) {
        if (strcmp(name, bucket_ownership_name(each)) == 0) {
            return each;
        }
    }
    return BUCKET_OWNERSHIP_UNSET;
}

uint32_t bucket_legacy_acl_mode(const struct bucket_access *access)
{
    return (access->block & BUCKET_IGNORE_ACLS) != 0 ? 0 : access->acl.legacy_mode;
}

uint32_t bucket_legacy_mode(const struct bucket_access *access)
{
    return bucket_legacy_acl_mode(access) |
           ((access->block & BUCKET_IGNORE_POLICY) != 0 ? 0 : access->legacy_policy_mode);
}

/* ---- finding ------------------------------------------------------------------------------- */

static uint32_t legacy_mode_of(struct request *request, const struct bucket *bucket)
{
    static const struct {
        enum iam_action action;
        uint32_t mode;
        const char *resource;
    } needs[] = {
        {IAM_GET_OBJECT, S_IXOTH, "/*"},
        {IAM_GET_OBJECT_VERSION, S_IXOTH, "/*"},
        {IAM_GET_BUCKET_LOCATION, S_IXOTH, ""},
        {IAM_LIST_BUCKET, S_IROTH | S_IXOTH, ""},
        {IAM_LIST_BUCKET_VERSIONS, S_IROTH | S_IXOTH, ""},
    };
    uint32_t mode = 0;
    for (size_t i = 0; i < sizeof(needs) / sizeof(needs[0]); i++) {
        const struct iam_request anonymous = {.action = needs[i].action,
                                              .resource =
                                                  request_printf(request, IAM_ARN_PREFIX "%s%s",
                                                                 bucket->name, needs[i].resource)};
        mode |= iam_evaluate(bucket->access.policy, &anonymous) == IAM_ALLOW ? needs[i].mode : 0;
    }
    return mode;
}

static void load_policy(struct request *request, const char *text, size_t len_bytes,
                        struct bucket *bucket)
{
    struct bucket_access *access = &bucket->access;
    char message[IAM_MESSAGE_BYTES];
    if (iam_parse_stored(text, strlen(text), bucket->name, &access->policy, message) != GFS_OK) {
        access->has_invalid_policy = true;
        return;
    }
    request_take_policy(request, access->policy);
    access->is_legacy_policy = len_bytes == strlen(text);
    access->legacy_policy_mode = access->is_legacy_policy ? legacy_mode_of(request, bucket) : 0;
}

static enum s3_err load_setting(struct request *request, enum bucket_document which,
                                struct bucket *bucket)
{
    bucket->encrypts_by_default |= which == BUCKET_ENCRYPTION;
    bucket->access.only_owner_publishes |= which == BUCKET_PUBLISHER;
    bucket->has_cors |= which == BUCKET_CORS;
    bucket->has_lifecycle |= which == BUCKET_LIFECYCLE;
    if (which == BUCKET_PUBLIC_BLOCK) {
        const struct xml_element *root = NULL;
        enum s3_err err = bucket_get_document(request, bucket, which, &root);
        bucket->access.block = bucket_block_of(root);
        return err;
    }
    const char *text = NULL;
    size_t len_bytes = 0;
    enum s3_err err =
        which >= BUCKET_ACL ? bucket_get_value(request, bucket, which, &text, &len_bytes) : S3_OK;
    if (text == NULL) {
        return err;
    }
    if (which == BUCKET_VERSIONING) {
        bucket->versioning = strcmp(text, "Suspended") == 0 ? BUCKET_SUSPENDED : BUCKET_VERSIONED;
    } else if (which == BUCKET_ACL) {
        acl_parse(text, bucket->uid, &bucket->access.acl);
    } else if (which == BUCKET_POLICY) {
        load_policy(request, text, len_bytes, bucket);
    } else if (which == BUCKET_OWNERSHIP) {
        bucket->access.ownership = bucket_ownership_named(text);
    } else if (which == BUCKET_SHARING) {
        /* A master of an older release leaves the word as it is. */
        bucket->has_sharing = !objects_text_is(text, len_bytes, SHARING_FOUND) &&
                              !objects_text_is(text, len_bytes, SHARING_CURRENT);
        bucket->needs_sharing = false;
        if (bucket->has_sharing && !sharing_parse(text, len_bytes, &bucket->sharing)) {
            bucket->sharing = sharing_of(bucket->uid, bucket->gid, 0, NULL);
        }
    }
    return S3_OK;
}

static enum s3_err load_settings(struct request *request, struct bucket *bucket)
{
    char *names = NULL;
    size_t len_bytes = 0;
    enum s3_err err = request_gfs(request,
                                  gfs_listxattr_at(request->gateway->fs, bucket->inode, "", &names,
                                                   &len_bytes, &request->call),
                                  S3_ERR_NO_SUCH_BUCKET);
    for (size_t at = 0; err == S3_OK && at < len_bytes; at += strlen(names + at) + 1) {
        bucket->has_posix_acl |= strcmp(names + at, "system.posix_acl_access") == 0;
        bucket->has_default_acl |= strcmp(names + at, "system.posix_acl_default") == 0;
        for (enum bucket_document which = 0; which <= BUCKET_VERSIONING; which++) {
            if (strcmp(names + at, XATTRS[which]) == 0) {
                err = load_setting(request, which, bucket);
            }
        }
    }
    gfs_free(names);
    return err;
}

/* Objects are readable by all who can enter the directory, so that changing its mode is enough to
 * share them. The exception is a directory that others may enter but not list. */
static uint32_t file_mode_of(const struct bucket *bucket)
{
    /* With an ACL the group's bits are its mask, which suits only a file that inherits an ACL. */
    bool is_mask = bucket->has_posix_acl && !bucket->has_default_acl;
    uint32_t mode = 0644 | (bucket->mode & (is_mask ? 002 : 022));
    for (unsigned shift = 0; shift <= 3 && bucket_legacy_mode(&bucket->access) == 0; shift += 3) {
        if ((bucket->mode >> shift & 5) == 1) {
            mode &= ~(6U << shift);
        }
    }
    return mode;
}

char *bucket_path(struct request *request, const char *name)
{
    const char *root = request->gateway->options.root;
    return request_printf(request, "%s%s%s", root, root[strlen(root) - 1] == '/' ? "" : "/", name);
}

enum s3_err bucket_root_result(struct request *request, enum gfs_err err, enum s3_err missing)
{
    const char *root = request->gateway->options.root;
    enum s3_err result = request_gfs(request, err, missing);
    if (err == GFS_ERR_NOT_DIR || err == GFS_ERR_SYMLINK_LOOP) {
        return request_fail(request, S3_ERR_INVALID_BUCKET_STATE,
                            "The gateway's root, %s, is not a directory.", root);
    }
    /* A credential that is confined to the root cannot tell these apart. */
    return err == GFS_ERR_ACCESS
               ? request_fail(request, result,
                              "The gateway's root, %s, is missing, or you have no access to it.",
                              root)
               : result;
}

/* The master decides whether a directory without a record keeps the access that its mode gives.
 * If the master cannot store that now, a later request tries again. */
static enum s3_err record_sharing(struct request *request, struct bucket *bucket)
{
    enum gfs_err err =
        gfs_setxattr_at(request->gateway->fs, bucket->inode, "", SHARING_XATTR, SHARING_FOUND,
                        strlen(SHARING_FOUND), GFS_XATTR_CREATE, &request->call);
    return err == GFS_OK || err == GFS_ERR_EXISTS ? load_setting(request, BUCKET_SHARING, bucket)
                                                  : S3_OK;
}

/* Legacy grants work through the mode. Once that was closed to others, the record keeps it so. */
static void drop_closed_grants(struct bucket *bucket)
{
    struct bucket_access *access = &bucket->access;
    struct s3_acl *acl = &access->acl;
    if ((bucket->sharing.other & S_IXOTH) != 0) {
        return;
    }
    if (access->legacy_policy_mode != 0 && (access->block & BUCKET_IGNORE_POLICY) == 0) {
        access->is_closed_policy = true;
        access->legacy_policy_mode = 0;
    }
    if (bucket_legacy_acl_mode(access) == 0) {
        return;
    }
    size_t count = 0;
    for (size_t i = 0; i < acl->count; i++) {
        if (acl->grants[i].grantee != ACL_TO_ALL_USERS) {
            acl->grants[count++] = acl->grants[i];
        }
    }
    acl->count = count;
    acl->legacy_mode = 0;
}

static void apply_sharing(const struct request *request, struct bucket *bucket)
{
    struct bucket_access *access = &bucket->access;
    if (access->acl.owner_uid == bucket->uid) {
        access->acl.owner_uid = bucket->sharing.uid;
    }
    bucket->uid = bucket->sharing.uid;
    /* Without credentials, these bits make every key an owner, who may set a block. */
    if (request->gateway->has_credential) {
        drop_closed_grants(bucket);
        bool is_blocked = (access->block & (BUCKET_IGNORE_ACLS | BUCKET_IGNORE_POLICY)) != 0;
        bucket->sharing.other &= is_blocked ? 0 : ~bucket_legacy_mode(access);
    }
}

static enum gfs_err look_up(struct request *request, const char *name,
                            struct gfs_inode_attr *ret_attr, uint8_t *ret_generation)
{
    struct gfs_xattr_fetch fetch = {.struct_size = sizeof(fetch), .name = BUCKET_GENERATION_XATTR};
    struct gfs_call call = request->call;
    call.flags = 0; /* the root may be reached through links */
    call.fetch = &fetch;
    enum gfs_err err =
        gfs_stat_at(request->gateway->fs, 0, bucket_path(request, name), ret_attr, &call);
    if (fetch.len_bytes == BUCKET_GENERATION_BYTES) {
        memcpy(ret_generation, fetch.value, BUCKET_GENERATION_BYTES);
    }
    gfs_free(fetch.value);
    return err;
}

static bool may_use_cached(struct request *request, const char *name, const struct bucket *cached)
{
    bool is_owner = request->principal.user != NULL && request->principal.caller.uid == cached->uid;
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    uint8_t generation[BUCKET_GENERATION_BYTES] = {0};
    return is_owner ||
           (look_up(request, name, &attr, generation) == GFS_OK && attr.inode == cached->inode &&
            memcmp(generation, cached->generation, sizeof(generation)) == 0);
}

static enum s3_err load(struct request *request, struct bucket *bucket)
{
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    enum gfs_err found = look_up(request, bucket->name, &attr, bucket->generation);
    if (found != GFS_OK) {
        return bucket_root_result(request, found, S3_ERR_NO_SUCH_BUCKET);
    }
    if (!S_ISDIR(attr.mode)) {
        return S3_ERR_NO_SUCH_BUCKET;
    }
    bucket->inode = attr.inode;
    bucket->uid = bucket->dir_uid = attr.uid;
    bucket->gid = attr.gid;
    bucket->mode = attr.mode & 07777;
    acl_init(&bucket->access.acl, attr.uid);
    bucket->lock = (struct bucket_lock){attr.object_lock, attr.retention_mode, attr.retention_days,
                                        attr.retention_years};
    bucket->sharing = sharing_of(attr.uid, attr.gid, attr.mode, NULL);
    bucket->sharing.is_found = bucket->needs_sharing = true;
    enum s3_err err = attr.has_xattrs ? load_settings(request, bucket) : S3_OK;
    if (err == S3_OK && bucket->needs_sharing) {
        err = record_sharing(request, bucket);
    }
    apply_sharing(request, bucket);
    bucket->file_mode = file_mode_of(bucket);
    return err;
}

enum s3_err bucket_find(struct request *request, const char *name, const struct bucket **ret_bucket)
{
    if (name[0] == '\0' || strlen(name) > NAME_MAX_BYTES || strchr(name, '/') != NULL ||
        strcmp(name, ".") == 0 || strcmp(name, "..") == 0) {
        return S3_ERR_INVALID_BUCKET_NAME;
    }
    struct bucket *bucket = request_alloc(request, sizeof(*bucket));
    struct slot *slot = slot_of(name);
    uint64_t now_us = clock_now_us();
    pthread_mutex_lock(&cache.lock);
    uint64_t generation = slot->generation;
    if (now_us < slot->expires_us && strcmp(slot->name, name) == 0) {
        *bucket = slot->bucket;
        request_take_policy(request, iam_policy_share(bucket->access.policy));
    }
    pthread_mutex_unlock(&cache.lock);
    if (bucket->inode != 0 && !may_use_cached(request, name, bucket)) {
        *bucket = (struct bucket){0};
    }
    bucket->name = request_printf(request, "%s", name);
    if (bucket->inode == 0) {
        enum s3_err err = load(request, bucket);
        if (err != S3_OK) {
            return err;
        }
        pthread_mutex_lock(&cache.lock);
        if (slot->generation == generation) {
            memcpy(slot->name, name, strlen(name) + 1);
            request_take_policy(request, slot->bucket.access.policy);
            slot->bucket = *bucket;
            slot->bucket.access.policy = iam_policy_share(bucket->access.policy);
            slot->bucket.name = NULL;
            slot->expires_us = now_us + BUCKET_CACHE_US;
        }
        pthread_mutex_unlock(&cache.lock);
    }
    *ret_bucket = bucket;
    return S3_OK;
}

enum s3_err bucket_reload(struct request *request)
{
    assert(request->bucket_name != NULL);
    bucket_forget(request->bucket_name);
    return bucket_find(request, request->bucket_name, &request->bucket);
}

enum s3_err bucket_refresh(struct request *request)
{
    const struct bucket *now = request->bucket;
    enum s3_err err = bucket_find(request, request->bucket->name, &now);
    if (err != S3_OK || now->inode != request->bucket->inode) {
        return err != S3_OK ? err : S3_ERR_NO_SUCH_BUCKET;
    }
    request->bucket = now;
    return S3_OK;
}

enum gfs_err bucket_try_listing(struct request *request, uint64_t dir)
{
    struct gfs_listing *listing = NULL;
    enum gfs_err err =
        gfs_list_at(request->gateway->fs, dir, "", NULL, 1, &listing, &request->call);
    gfs_free(listing);
    return err;
}
