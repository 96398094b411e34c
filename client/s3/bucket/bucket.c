#include "bucket.h"

#include <assert.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "client/s3/request/s3_request.h"
#include "common/base/base.h"
#include "common/loop/loop.h"

#define CACHE_SLOTS    1024U
#define CACHE_US       200000U                   /* from when the lookup was sent */
#define OUTLAST_US     (CACHE_US + CACHE_US / 4) /* clocks run at different rates */
#define NAME_MAX_BYTES 255U

static const char *const XATTRS[] = {
    [BUCKET_CORS] = "system.s3.cors",
    [BUCKET_LIFECYCLE] = "system.s3.lifecycle",
    [BUCKET_TAGGING] = "system.s3.tagging",
    [BUCKET_PUBLIC_BLOCK] = "system.s3.public-access-block",
    [BUCKET_ACL] = "system.s3.acl",
    [BUCKET_POLICY] = "system.s3.policy",
    [BUCKET_VERSIONING] = BUCKET_VERSIONING_XATTR,
};

/* ---- the cache ----------------------------------------------------------------------------- */

struct slot {
    char name[NAME_MAX_BYTES + 1];
    struct bucket bucket; /* without its name */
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

void bucket_outlast_caches(void)
{
    uint64_t now_us = clock_now_us();
    for (uint64_t end_us = now_us + OUTLAST_US; now_us < end_us; now_us = clock_now_us()) {
        clock_sleep_us(end_us - now_us);
    }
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

enum s3_err bucket_get_text(struct request *request, const struct bucket *bucket,
                            enum bucket_document which, const char **ret_text)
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
    return S3_OK;
}

enum s3_err bucket_get_document(struct request *request, const struct bucket *bucket,
                                enum bucket_document which, const struct xml_element **ret_root)
{
    const char *text = NULL;
    enum s3_err err = bucket_get_text(request, bucket, which, &text);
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

enum s3_err bucket_put_text(struct request *request, const struct bucket *bucket,
                            enum bucket_document which, const char *text)
{
    enum s3_err refusal = bucket_check_owner(request, bucket);
    if (refusal != S3_OK) {
        return refusal;
    }
    struct gfs *fs = request->gateway->fs;
    enum gfs_err err =
        text == NULL ? gfs_removexattr_at(fs, bucket->inode, "", XATTRS[which], &request->call)
                     : gfs_setxattr_at(fs, bucket->inode, "", XATTRS[which], text, strlen(text), 0,
                                       &request->call);
    bucket_forget(bucket->name);
    if (err == GFS_ERR_ATTR_TOO_LARGE || err == GFS_ERR_ATTRS_FULL) {
        return request_fail(request, S3_ERR_MAX_MESSAGE_LENGTH_EXCEEDED,
                            "The configuration does not fit: %s", gfs_last_error());
    }
    return err == GFS_ERR_NO_ATTR ? S3_OK : request_gfs(request, err, S3_ERR_NO_SUCH_BUCKET);
}

enum s3_err bucket_put_document(struct request *request, const struct bucket *bucket,
                                enum bucket_document which, const struct xml_element *root)
{
    if (root == NULL) {
        return bucket_put_text(request, bucket, which, NULL);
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
                  ? bucket_put_text(request, bucket, which, text)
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

uint32_t bucket_public_grants(const struct bucket_access *access)
{
    return ((access->block & BUCKET_IGNORE_ACLS) != 0 ? 0 : access->acl) |
           ((access->block & BUCKET_IGNORE_POLICY) != 0 ? 0 : access->policy);
}

/* ---- finding ------------------------------------------------------------------------------- */

/* An ACL or policy that cannot be understood grants nothing. */
static enum s3_err load_setting(struct request *request, enum bucket_document which,
                                struct bucket *bucket)
{
    bucket->has_cors |= which == BUCKET_CORS;
    bucket->has_lifecycle |= which == BUCKET_LIFECYCLE;
    if (which == BUCKET_PUBLIC_BLOCK) {
        const struct xml_element *root = NULL;
        enum s3_err err = bucket_get_document(request, bucket, which, &root);
        bucket->access.block = bucket_block_of(root);
        return err;
    }
    const char *text = NULL;
    enum s3_err err = which >= BUCKET_ACL ? bucket_get_text(request, bucket, which, &text) : S3_OK;
    if (text == NULL) {
        return err;
    }
    const char *reason = NULL;
    if (which == BUCKET_VERSIONING) {
        bucket->versioning = strcmp(text, "Suspended") == 0 ? BUCKET_SUSPENDED : BUCKET_VERSIONED;
    } else if (which == BUCKET_ACL) {
        policy_parse_acl(text, &bucket->access.acl);
    } else if (policy_parse(text, bucket->name, &bucket->access.policy, &reason) != S3_OK) {
        bucket->access.policy = 0;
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
    for (unsigned shift = 0; shift <= 3 && !bucket->is_public_read; shift += 3) {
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

static enum s3_err load(struct request *request, struct bucket *bucket)
{
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    struct gfs_call call = request->call;
    call.flags = 0; /* the root may be reached through links */
    enum gfs_err found =
        gfs_stat_at(request->gateway->fs, 0, bucket_path(request, bucket->name), &attr, &call);
    if (found != GFS_OK) {
        return bucket_root_result(request, found, S3_ERR_NO_SUCH_BUCKET);
    }
    if (!S_ISDIR(attr.mode)) {
        return S3_ERR_NO_SUCH_BUCKET;
    }
    bucket->inode = attr.inode;
    bucket->uid = attr.uid;
    bucket->gid = attr.gid;
    bucket->mode = attr.mode & 07777;
    enum s3_err err = attr.has_xattrs ? load_settings(request, bucket) : S3_OK;
    bucket->is_public_read = (bucket_public_grants(&bucket->access) & POLICY_GET) != 0;
    bucket->is_public_write = (bucket_public_grants(&bucket->access) & POLICY_WRITE) != 0;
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
    }
    pthread_mutex_unlock(&cache.lock);
    bucket->name = request_printf(request, "%s", name);
    if (bucket->inode == 0) {
        enum s3_err err = load(request, bucket);
        if (err != S3_OK) {
            return err;
        }
        pthread_mutex_lock(&cache.lock);
        if (slot->generation == generation) {
            memcpy(slot->name, name, strlen(name) + 1);
            slot->bucket = *bucket;
            slot->bucket.name = NULL;
            slot->expires_us = now_us + CACHE_US;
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

enum s3_err bucket_recheck(struct request *request, uint32_t operation_flags)
{
    const struct bucket *now = request->bucket;
    enum s3_err err = bucket_find(request, request->bucket->name, &now);
    if (err != S3_OK || now->inode != request->bucket->inode) {
        return err != S3_OK ? err : S3_ERR_NO_SUCH_BUCKET;
    }
    request->bucket = now;
    return bucket_admit(request, now, operation_flags);
}

/* ---- who may ------------------------------------------------------------------------------- */

/* A directory that gives others anything, as those of gfsctl do by default, is open to all keys. */
uint32_t bucket_rights(const struct request *request, uint32_t mode, uint32_t uid, uint32_t gid)
{
    const struct gfs_caller *caller = &request->principal.caller;
    if (caller->uid == uid || (mode & S_IRWXO) != 0) {
        return S_IRWXO;
    }
    bool is_member = caller->gid == gid;
    for (size_t i = 0; i < caller->group_count; i++) {
        is_member |= caller->groups[i] == gid;
    }
    return is_member ? (mode & S_IRWXG) >> 3 : 0;
}

enum s3_err bucket_check_owner(struct request *request, const struct bucket *bucket)
{
    bool is_open = !request->gateway->has_credential && (bucket->mode & S_IRWXO) != 0;
    if (request->principal.access_key != NULL &&
        (request->principal.caller.uid == bucket->uid || is_open)) {
        return S3_OK;
    }
    return request_fail(request, S3_ERR_ACCESS_DENIED, "Only the bucket's owner may do that.");
}

/* The enum policy_grant that would make the operation public; 0: there is none. */
static uint32_t grant_needed(const struct request *request, uint32_t operation_flags)
{
    if ((operation_flags & OPERATION_PUBLIC_WRITE) != 0) {
        return POLICY_WRITE;
    }
    if ((operation_flags & OPERATION_PUBLIC_READ) == 0) {
        return 0;
    }
    if (request->key == NULL) {
        return request_query(request, "location") != NULL   ? POLICY_LOCATION
               : request_query(request, "versions") != NULL ? POLICY_LIST_VERSIONS
                                                            : POLICY_LIST;
    }
    const char *source = request_header(request, "x-amz-copy-source");
    bool names_version = request_query(request, "versionId") != NULL;
    if (source != NULL && strchr(source, '?') != NULL) {
        return POLICY_GET | POLICY_GET_VERSION;
    }
    return names_version ? POLICY_GET_VERSION | (source != NULL ? POLICY_GET : 0) : POLICY_GET;
}

enum s3_err bucket_admit(struct request *request, const struct bucket *bucket,
                         uint32_t operation_flags)
{
    bool is_source =
        strcmp(request->method, "PUT") == 0 && operation_flags == OPERATION_PUBLIC_READ;
    const char *expected = request_header(request, is_source ? "x-amz-source-expected-bucket-owner"
                                                             : "x-amz-expected-bucket-owner");
    if (expected != NULL &&
        strcmp(expected, request_printf(request, "%" PRIu32, bucket->uid)) != 0) {
        return request_fail(request, S3_ERR_ACCESS_DENIED, "The bucket has another owner.");
    }
    uint32_t needed = grant_needed(request, operation_flags);
    if ((operation_flags & OPERATION_UNSIGNED) != 0 ||
        (needed != 0 && (bucket_public_grants(&bucket->access) & needed) == needed)) {
        return S3_OK;
    }
    if (request->principal.access_key == NULL) {
        return S3_ERR_ACCESS_DENIED;
    }
    bool reads = (operation_flags & OPERATION_PUBLIC_READ) != 0 ||
                 strcmp(request->method, "GET") == 0 || strcmp(request->method, "HEAD") == 0;
    uint32_t rights = bucket->is_public_write
                          ? S_IRWXO
                          : bucket_rights(request, bucket->mode, bucket->uid, bucket->gid);
    return request->gateway->has_credential || (rights & (reads ? S_IROTH : S_IWOTH)) != 0
               ? S3_OK
               : S3_ERR_ACCESS_DENIED;
}

void bucket_write_user(struct request *request, FILE *out, uint32_t uid)
{
    xml_number(out, "ID", uid);
    if (request->principal.user != NULL && request->principal.caller.uid == uid) {
        xml_text(out, "DisplayName", request->principal.user);
    } else {
        xml_number(out, "DisplayName", uid);
    }
}

void bucket_write_owner(struct request *request, FILE *out, const char *element, uint32_t uid)
{
    xml_open(out, element);
    bucket_write_user(request, out, uid);
    xml_close(out, element);
}
