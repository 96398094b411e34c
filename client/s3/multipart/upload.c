#include "upload.h"

#include <assert.h>
#include <endian.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "client/s3/base/s3_base.h"
#include "client/s3/object/s3_object.h"
#include "common/loop/loop.h"

#define PART_SIZE_XATTR  "user.s3.part-size" /* this and the next: of the staging file */
#define FIRST_PART_XATTR "user.s3.first-part"
#define ACL_GIVEN_XATTR  "user.s3.acl-given"  /* of the listed file, in a public bucket */
#define KEEPS_MODE_XATTR "user.s3.keeps-mode" /* of the listed file, for the object */

/* A name is a compound key with the id as its suffix. The directories have the empty key, so they
 * sort before all listed files. */
#define AFTER_ALL "\377" /* no UTF-8 text has this byte */

#define ID_TIME_BYTES   6
#define ID_RANDOM_BYTES 10
#define ID_BYTES        (ID_TIME_BYTES + ID_RANDOM_BYTES)
#define POLL_MAX_US     50000U

/* ---- names ---- */

static void make_name(const char *key, const char *id, char ret_name[COMPOUND_KEY_BYTES])
{
    bool fits = compound_key_join(key, id, ret_name);
    assert(fits);
}

static bool parse_id(const char *id, int64_t *ret_initiated_ms)
{
    uint8_t bytes[ID_BYTES];
    if (!text_parse_hex(id, bytes, sizeof(bytes))) {
        return false;
    }
    *ret_initiated_ms = 0;
    for (size_t i = 0; i < ID_TIME_BYTES; i++) {
        *ret_initiated_ms = *ret_initiated_ms << 8 | bytes[i];
    }
    return true;
}

static void make_id(char ret_id[UPLOAD_ID_BYTES])
{
    _Static_assert(TEXT_HEX_BYTES(ID_BYTES) == UPLOAD_ID_BYTES && ID_BYTES == GFS_UUID_BYTES, "id");
    uint8_t bytes[ID_BYTES];
    uuid_make(bytes);
    uint64_t now_ms = (uint64_t)clock_wall_ms();
    for (size_t i = ID_TIME_BYTES; i > 0; i--, now_ms >>= 8) {
        bytes[i - 1] = (uint8_t)now_ms;
    }
    hex_encode(bytes, sizeof(bytes), ret_id);
}

/* ---- creating, finding and removing ---- */

uint32_t upload_file_mode(const struct request *request, const struct gfs_inode_attr *listed)
{
    return request->bucket->file_mode & (listed->mode | S_IRWXU);
}

/* As an implied directory, that of the parts gets the owner and the ACL of the bucket, so that the
 * bucket's owner can abort anybody's upload. In a sticky area the uploader could not remove such a
 * directory, so there it is the uploader's. chunk_size_bytes 0: the policy's. */
static enum gfs_err make_staging(struct request *request, uint64_t area, const char *id,
                                 uint32_t mode, uint32_t chunk_size_bytes, const struct sse *sse)
{
    struct gfs *fs = request->gateway->fs;
    char dir[COMPOUND_KEY_BYTES];
    make_name("", id, dir);
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    enum gfs_err err = gfs_stat_at(fs, area, "", &attr, &request->call);
    if (err == GFS_OK && (attr.mode & S_ISVTX) != 0) {
        err = gfs_mkdir_at(fs, area, dir, attr.mode & ACCESSPERMS, 0, NULL, &request->call);
    }
    if (err != GFS_OK) {
        return err;
    }
    struct gfs_call keyed = versions_call(request);
    keyed.flags |= GFS_CALL_NO_SESSION;
    const struct gfs_new_file new_file = {.struct_size = sizeof(new_file),
                                          .mode = mode,
                                          .chunk_size_bytes = chunk_size_bytes};
    struct gfs_file *file = NULL;
    err = gfs_open_at(fs, area, request_printf(request, "%s/" UPLOAD_STAGING_NAME, dir),
                      GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_EXCLUSIVE | sse_open_flags(sse),
                      &new_file, &file, NULL, &keyed);
    gfs_abandon(file);
    return err;
}

/* Only the master knows the directory of a key, which may be escaped or not exist yet. So this
 * begins the object as a PUT would. */
static enum s3_err probe_encryption(struct request *request, const char *key,
                                    bool *ret_is_encrypted)
{
    const struct gfs_new_file new_file = {.struct_size = sizeof(new_file),
                                          .mode = request->bucket->file_mode,
                                          .parents = true,
                                          .no_first_chunk = true};
    const struct gfs_call keyed = versions_call(request);
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    struct gfs_file *file = NULL;
    enum gfs_err err = gfs_open_at(request->gateway->fs, request->bucket->inode, key,
                                   GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_ATOMIC, &new_file,
                                   &file, &attr, &keyed);
    enum s3_err result = request_gfs(request, err, S3_ERR_NO_SUCH_BUCKET);
    gfs_abandon(file);
    if (result == S3_OK) {
        *ret_is_encrypted = attr.is_encrypted;
    }
    return result;
}

enum s3_err upload_inherit_encryption(struct request *request, struct sse *inout_sse)
{
    if (inout_sse->on_disks || strchr(request->key, '/') == NULL) {
        return S3_OK;
    }
    bool key_requires = false;
    bool bucket_requires = false;
    enum s3_err err = probe_encryption(request, request->key, &key_requires);
    /* The bucket's label covers the parts, even before an upgrade allows GFS_OPEN_ENCRYPTED. */
    if (err == S3_OK && key_requires) {
        err = probe_encryption(request, request->id, &bucket_requires);
    }
    if (err == S3_OK) {
        inout_sse->on_disks = key_requires && !bucket_requires;
    }
    return err;
}

enum s3_err upload_create(struct request *request, const struct object_meta *meta,
                          char ret_id[UPLOAD_ID_BYTES])
{
    struct gfs *fs = request->gateway->fs;
    uint64_t area = 0;
    enum s3_err area_err = bucket_area(request, request->bucket, BUCKET_UPLOADS, true, &area);
    if (area_err != S3_OK) {
        return area_err;
    }
    char name[COMPOUND_KEY_BYTES];
    make_id(ret_id);
    make_name(request->key, ret_id, name);
    struct gfs_xattr xattrs[] = {{.struct_size = sizeof(xattrs[0]), .name = OBJECT_UPLOAD_XATTR},
                                 {sizeof(xattrs[0]), ACL_GIVEN_XATTR, "1", 1}};
    object_meta_pack(request, meta, &xattrs[0].value, &xattrs[0].len_bytes);
    struct s3_acl *given = NULL;
    bool has_acl = request->bucket->access.acl.legacy_mode != 0 &&
                   acl_request_from_fields(request, &request->headers, 0, &given) == S3_OK &&
                   given != NULL;
    const struct gfs_publish_options options = {.struct_size = sizeof(options),
                                                .xattrs = xattrs,
                                                .xattr_count = has_acl ? 2 : 1};
    /* The parts lie outside the key's directories, so their mode must do what those do. */
    const struct gfs_new_file new_file = {.struct_size = sizeof(new_file),
                                          .mode = object_mode_below(request, request->key),
                                          .parents = true,
                                          .no_first_chunk = true};
    const struct gfs_call keyed = versions_call(request);
    struct gfs_file *file = NULL;
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    int flags = GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_ATOMIC | sse_open_flags(&meta->sse);
    enum gfs_err err = gfs_open_at(fs, area, name, flags, &new_file, &file, &attr, &keyed);
    uint32_t chunk_size_bytes = err == GFS_OK && gfs_writes_stripes(file)
                                    ? MIN(attr.chunk_size_bytes, UPLOAD_CODED_CHUNK_BYTES)
                                    : 0;
    enum s3_err refusal = err == GFS_OK ? file_acl_store(request, &attr, file, meta->acl) : S3_OK;
    if (refusal != S3_OK) {
        gfs_abandon(file);
        return refusal;
    }
    if (err == GFS_OK) {
        err = gfs_publish(file, &options, &attr, &keyed);
    }
    if (err != GFS_OK) {
        return bucket_create_result(request, err, S3_ERR_NO_SUCH_BUCKET);
    }
    err = make_staging(request, area, ret_id, upload_file_mode(request, &attr), chunk_size_bytes,
                       &meta->sse);
    enum s3_err result = request_gfs(request, err, S3_ERR_NO_SUCH_BUCKET);
    if (result == S3_ERR_QUOTA_EXCEEDED && upload_remove(request, request->key, ret_id) != S3_OK) {
        return S3_ERR_INTERNAL_ERROR;
    }
    return result;
}

static enum s3_err find_area(struct request *request, const char *id, uint64_t *ret_area)
{
    int64_t initiated_ms = 0;
    if (!parse_id(id, &initiated_ms)) {
        return S3_ERR_NO_SUCH_UPLOAD;
    }
    enum s3_err err = bucket_area(request, request->bucket, BUCKET_UPLOADS, false, ret_area);
    return err == S3_OK && *ret_area == 0 ? S3_ERR_NO_SUCH_UPLOAD : err;
}

static enum s3_err find_listed_file(struct request *request, struct upload *upload)
{
    char name[COMPOUND_KEY_BYTES];
    make_name(upload->key, upload->id, name);
    struct gfs_xattr_fetch fetch = {.struct_size = sizeof(fetch), .name = OBJECT_UPLOAD_XATTR};
    struct gfs_call call = versions_call(request);
    call.fetch = &fetch;
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    enum gfs_err err = gfs_stat_at(request->gateway->fs, upload->area, name, &attr, &call);
    if (err != GFS_OK) {
        return request_gfs(request, err, S3_ERR_NO_SUCH_UPLOAD);
    }
    upload->attr = attr;
    bool is_valid = fetch.value != NULL &&
                    object_meta_unpack(request, fetch.value, fetch.len_bytes, &upload->meta);
    gfs_free(fetch.value);
    return is_valid ? S3_OK : S3_ERR_NO_SUCH_UPLOAD;
}

static enum s3_err find_dir(struct request *request, struct upload *upload)
{
    char name[COMPOUND_KEY_BYTES];
    make_name("", upload->id, name);
    struct gfs_inode_attr dir = {.struct_size = sizeof(dir)};
    enum gfs_err err = gfs_stat_at(request->gateway->fs, upload->area, name, &dir, &request->call);
    if (err != GFS_OK) {
        return request_gfs(request, err, S3_ERR_NO_SUCH_UPLOAD);
    }
    upload->dir = dir.inode;
    upload->dir_name = request_printf(request, "%s", name);
    return S_ISDIR(dir.mode) ? S3_OK : S3_ERR_NO_SUCH_UPLOAD;
}

enum s3_err upload_find(struct request *request, struct upload **ret_upload)
{
    struct upload *upload = request_alloc(request, sizeof(*upload));
    upload->key = request->key;
    upload->id = request_query(request, "uploadId");
    enum s3_err err = find_area(request, upload->id, &upload->area);
    err = err == S3_OK ? find_listed_file(request, upload) : err;
    err = err == S3_OK ? find_dir(request, upload) : err;
    if (err == S3_OK) {
        *ret_upload = upload;
    }
    return err;
}

enum s3_err upload_load_acl(struct request *request, struct upload *upload)
{
    struct s3_acl *acl = NULL;
    enum s3_err err =
        file_acl_load(request, request->bucket, &upload->attr, S3_ERR_NO_SUCH_UPLOAD, &acl);
    if (err != S3_OK) {
        return err;
    }
    /* Whoever can write to the bucket could have replaced the listed file with one of their own. */
    uint32_t completer = request->call.caller->uid;
    if (request->action == IAM_PUT_OBJECT && completer != upload->attr.uid) {
        if (acl->is_stored) {
            acl_init(acl, completer);
        }
        acl->owner_uid = completer;
    }
    upload->meta.acl = acl;
    return S3_OK;
}

static enum gfs_err limit_staging(struct request *request, const struct upload *upload)
{
    const struct gfs_inode_attr staging = {.struct_size = sizeof(staging),
                                           .mode = upload_file_mode(request, &upload->attr)};
    return gfs_setattr_at(request->gateway->fs, upload->dir, UPLOAD_STAGING_NAME, &staging,
                          GFS_SET_MODE, NULL, &request->call);
}

static enum s3_err limit_mode(struct request *request, struct upload *upload, uint32_t limit)
{
    struct gfs *fs = request->gateway->fs;
    if ((request->bucket->file_mode & ~limit) == 0) {
        return S3_OK;
    }
    upload->attr.mode &= limit | S_IFMT;
    const struct gfs_inode_attr listed = {.struct_size = sizeof(listed),
                                          .mode = upload->attr.mode & ALLPERMS};
    uint64_t inode = upload->attr.inode;
    enum gfs_err err = gfs_setattr_at(fs, inode, "", &listed, GFS_SET_MODE, NULL, &request->call);
    if (err == GFS_OK) {
        err = gfs_setxattr_at(fs, inode, "", KEEPS_MODE_XATTR, "1", 1, 0, &request->call);
    }
    return request_gfs(request, err == GFS_OK ? limit_staging(request, upload) : err,
                       S3_ERR_NO_SUCH_UPLOAD);
}

enum s3_err upload_pass_mode(struct request *request, const struct upload *upload,
                             struct object_writer *writer)
{
    uint32_t mode = upload_file_mode(request, &upload->attr);
    char *mark = NULL;
    size_t len_bytes = 0;
    enum gfs_err err = mode == request->bucket->file_mode
                           ? GFS_ERR_NO_ATTR
                           : gfs_getxattr_at(request->gateway->fs, upload->attr.inode, "",
                                             KEEPS_MODE_XATTR, &mark, &len_bytes, &request->call);
    gfs_free(mark);
    if (err == GFS_OK) {
        return object_limit_mode(writer, mode);
    }
    return err == GFS_ERR_NO_ATTR ? S3_OK : request_gfs(request, err, S3_ERR_NO_SUCH_UPLOAD);
}

enum s3_err upload_hide_like(struct request *request, struct upload *upload,
                             const struct object *source)
{
    const struct s3_acl *hidden = NULL;
    enum s3_err refusal = limit_mode(request, upload, object_copy_limit(request, source));
    if (refusal == S3_OK) {
        refusal = file_acl_for_copy(request, source->bucket, &source->attr, &hidden);
    }
    if (refusal != S3_OK || hidden == NULL) {
        return refusal;
    }
    struct gfs *fs = request->gateway->fs;
    char *mark = NULL;
    size_t len_bytes = 0;
    enum gfs_err err = gfs_getxattr_at(fs, upload->attr.inode, "", ACL_GIVEN_XATTR, &mark,
                                       &len_bytes, &request->call);
    gfs_free(mark);
    if (err != GFS_ERR_NO_ATTR) {
        return request_gfs(request, err, S3_ERR_NO_SUCH_UPLOAD);
    }
    struct s3_acl *acl = NULL;
    refusal = file_acl_load(request, request->bucket, &upload->attr, S3_ERR_NO_SUCH_UPLOAD, &acl);
    if (refusal == S3_OK) {
        acl_init(acl, acl->owner_uid);
        refusal = file_acl_store(request, &upload->attr, NULL, acl);
    }
    if (refusal != S3_OK) {
        return refusal;
    }
    upload->attr.mode &= ~(uint32_t)S_IRWXO;
    return request_gfs(request, limit_staging(request, upload), S3_ERR_NO_SUCH_UPLOAD);
}

enum s3_err upload_remove(struct request *request, const char *key, const char *id)
{
    struct gfs *fs = request->gateway->fs;
    uint64_t area = 0;
    enum s3_err area_err = find_area(request, id, &area);
    if (area_err != S3_OK) {
        return area_err;
    }
    char name[COMPOUND_KEY_BYTES];
    char dir[COMPOUND_KEY_BYTES];
    make_name(key, id, name);
    make_name("", id, dir);
    const struct gfs_call keyed = versions_call(request);
    /* The id may be that of another key's upload. */
    struct gfs_inode_attr listed = {.struct_size = sizeof(listed)};
    enum gfs_err err = gfs_stat_at(fs, area, name, &listed, &keyed);
    if (err != GFS_OK) {
        return request_gfs(request, err, S3_ERR_NO_SUCH_UPLOAD);
    }
    uint32_t uid = request->call.caller->uid;
    if ((listed.mode & (S_IRWXG | S_IRWXO)) == 0 && request->gateway->has_credential &&
        uid != listed.uid && uid != request->bucket->uid) {
        return S3_ERR_ACCESS_DENIED;
    }
    err = gfs_remove_at(fs, area, dir, GFS_REMOVE_TREE | GFS_REMOVE_NOW, &request->call);
    if (err == GFS_OK || err == GFS_ERR_NOT_FOUND) {
        err = gfs_remove_at(fs, area, name, GFS_REMOVE_NOW, &keyed);
    }
    return request_gfs(request, err, S3_OK);
}

/* ---- the part size ---- */

/* Leaves *inout_value as it is if the attribute is not set. */
static enum s3_err read_layout(struct request *request, const struct upload *upload,
                               const char *xattr, void *inout_value, size_t value_bytes)
{
    char *value = NULL;
    size_t len_bytes = 0;
    enum gfs_err err = gfs_getxattr_at(request->gateway->fs, upload->dir, UPLOAD_STAGING_NAME,
                                       xattr, &value, &len_bytes, &request->call);
    if (err == GFS_OK && len_bytes == value_bytes) {
        memcpy(inout_value, value, value_bytes);
    }
    gfs_free(value);
    return err == GFS_ERR_NO_ATTR ? S3_OK : request_gfs(request, err, S3_ERR_NO_SUCH_UPLOAD);
}

/* The first value stays, and *inout_value becomes that one. */
static enum s3_err set_layout_once(struct request *request, const struct upload *upload,
                                   const char *xattr, void *inout_value, size_t value_bytes)
{
    enum gfs_err err =
        gfs_setxattr_at(request->gateway->fs, upload->dir, UPLOAD_STAGING_NAME, xattr, inout_value,
                        value_bytes, GFS_XATTR_CREATE, &request->call);
    return err == GFS_ERR_EXISTS ? read_layout(request, upload, xattr, inout_value, value_bytes)
                                 : request_gfs(request, err, S3_ERR_NO_SUCH_UPLOAD);
}

/* Proposes a size, or only looks if that is 0. */
static enum s3_err settle_part_size(struct request *request, const struct upload *upload,
                                    uint64_t proposed_bytes, uint64_t *ret_part_bytes)
{
    uint64_t stored = htole64(proposed_bytes);
    enum s3_err err =
        proposed_bytes != 0
            ? set_layout_once(request, upload, PART_SIZE_XATTR, &stored, sizeof(stored))
            : read_layout(request, upload, PART_SIZE_XATTR, &stored, sizeof(stored));
    *ret_part_bytes = MIN(le64toh(stored), OBJECT_PUT_MAX_BYTES);
    return err;
}

static enum s3_err await_part_size(struct request *request, const struct upload *upload,
                                   uint64_t size_bytes, uint64_t *ret_part_bytes)
{
    uint64_t end_us = clock_now_us() + 1000 * request->gateway->options.part_wait_ms;
    for (uint64_t pause_us = 1000; clock_now_us() < end_us;
         pause_us = MIN(2 * pause_us, POLL_MAX_US)) {
        clock_sleep_us(pause_us);
        enum s3_err err = settle_part_size(request, upload, 0, ret_part_bytes);
        if (err != S3_OK || *ret_part_bytes != 0) {
            return err;
        }
    }
    return settle_part_size(request, upload, size_bytes >= UPLOAD_PART_MIN_BYTES ? size_bytes : 0,
                            ret_part_bytes);
}

/* Any part but the last has the regular size. Part 1 will do, and so will the lower of any two. A
 * part that arrives first may be the last, so it announces itself and waits for a second one. */
enum s3_err upload_part_size(struct request *request, const struct upload *upload, uint32_t number,
                             uint64_t size_bytes, uint64_t *ret_part_bytes)
{
    assert(size_bytes > 0);
    enum s3_err err =
        settle_part_size(request, upload, number == 1 ? size_bytes : 0, ret_part_bytes);
    if (err != S3_OK || *ret_part_bytes != 0) {
        return err;
    }
    struct {
        uint64_t number;
        uint64_t size_bytes;
    } first = {htole64(number), htole64(size_bytes)};
    err = set_layout_once(request, upload, FIRST_PART_XATTR, &first, sizeof(first));
    if (err != S3_OK) {
        return err;
    }
    if (le64toh(first.number) == number) {
        return await_part_size(request, upload, size_bytes, ret_part_bytes);
    }
    return settle_part_size(request, upload,
                            le64toh(first.number) < number ? le64toh(first.size_bytes) : size_bytes,
                            ret_part_bytes);
}

/* ---- listing ---- */

void upload_cursor_after(const char *key, const char *id, struct upload_cursor *ret_cursor)
{
    make_name(key, id != NULL ? id : AFTER_ALL, ret_cursor->after);
}

void upload_cursor_skip_prefix(const char *prefix, struct upload_cursor *inout_cursor)
{
    struct upload_cursor past = {0};
    make_name(prefix, NULL, past.after);
    memcpy(strchr(past.after, '\0'), AFTER_ALL, sizeof(AFTER_ALL));
    if (strcmp(past.after, inout_cursor->after) > 0) {
        *inout_cursor = past;
    }
}

struct listing {
    struct request *request;
    upload_entry_fn *each;
    void *arg;
    struct upload_cursor *cursor;
};

static void take_entry(void *arg, const struct gfs_object_entry *listed)
{
    const struct listing *listing = arg;
    char key[COMPOUND_KEY_BYTES];
    snprintf(listing->cursor->after, sizeof(listing->cursor->after), "%s", listed->key);
    snprintf(key, sizeof(key), "%s", listed->key);
    struct request *request = listing->request;
    struct s3_acl acl;
    file_acl_of(request, request->bucket, listed->attr,
                listed->xattr != NULL
                    ? arena_copy(&request->arena, listed->xattr, listed->xattr_bytes)
                    : NULL,
                &acl);
    struct upload_entry entry = {.key = key, .id = compound_key_split(key), .uid = acl.owner_uid};
    entry.stored_ms = lifecycle_time_ms(listed->attr->mtime_s, listed->attr->mtime_ns);
    if (entry.id != NULL && strlen(key) <= REQUEST_KEY_MAX_BYTES &&
        parse_id(entry.id, &entry.initiated_ms)) {
        listing->each(listing->arg, &entry);
    }
}

enum s3_err upload_list(struct request *request, const char *prefix,
                        struct upload_cursor *inout_cursor, uint32_t limit, upload_entry_fn *each,
                        void *arg, bool *ret_more)
{
    uint64_t area = 0;
    enum s3_err err = bucket_area(request, request->bucket, BUCKET_UPLOADS, false, &area);
    *ret_more = false;
    if (err != S3_OK || area == 0 || strlen(prefix) > REQUEST_KEY_MAX_BYTES) {
        return err;
    }
    char name_prefix[COMPOUND_KEY_BYTES];
    make_name(prefix, NULL, name_prefix);
    struct upload_cursor start;
    upload_cursor_after("", NULL, &start);
    if (strcmp(inout_cursor->after, start.after) > 0) {
        start = *inout_cursor;
    }
    const struct gfs_object_query query = {.struct_size = sizeof(query),
                                           .prefix = name_prefix,
                                           .after = start.after,
                                           .limit = limit,
                                           .xattr = BUCKET_ACL_XATTR};
    struct listing listing = {request, each, arg, inout_cursor};
    return request_gfs(request,
                       gfs_list_objects(request->gateway->fs, area, &query, take_entry, &listing,
                                        ret_more, &request->call),
                       S3_ERR_NO_SUCH_BUCKET);
}
