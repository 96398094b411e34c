/* DeleteObject and DeleteObjects. */
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "client/s3/base/s3_base.h"
#include "client/s3/request/s3_request.h"
#include "conditions.h"
#include "object.h"
#include "versions.h"

#define DELETE_KEYS_MAX   1000U
#define DELETE_WINDOW_MAX 64U /* removals that share a sync of the master's journal */

struct deletion {
    const char *key;
    const char *sent_key; /* in DeleteObjects, before it is parsed */
    const char *version;  /* NULL: none is named */
    /* Conditions; NULL: there is none. */
    const char *if_etag;
    const char *if_time;
    const char *if_size;
    const struct gfs_inode_attr *if_unchanged;

    enum s3_err err;
    char marker[VERSION_ID_TEXT_BYTES]; /* the delete marker that was made or removed; "": none */
    struct window *window;              /* while its removal is in flight */
};

static bool is_conditional(const struct deletion *deletion)
{
    return deletion->if_etag != NULL || deletion->if_time != NULL || deletion->if_size != NULL ||
           deletion->if_unchanged != NULL;
}

/* A condition that cannot be parsed does not hold. */
static bool conditions_hold(const struct deletion *deletion, const struct version *version)
{
    const char *time = deletion->if_time;
    int64_t time_s = 0;
    uint64_t size_bytes = 0;
    if (time != NULL &&
        !((text_parse_http_date(time, &time_s) || text_parse_iso_date(time, &time_s)) &&
          time_s == version->attr.mtime_s)) {
        return false;
    }
    if (deletion->if_size != NULL &&
        !(text_parse_u64(deletion->if_size, &size_bytes) && size_bytes == version->size_bytes)) {
        return false;
    }
    const struct gfs_inode_attr *seen = deletion->if_unchanged;
    return (seen == NULL ||
            (seen->inode == version->attr.inode && seen->change == version->attr.change)) &&
           (deletion->if_etag == NULL ||
            conditions_list_has(deletion->if_etag, version->etag, false));
}

/* Whether one request to the master does it. */
static bool is_plain(const struct request *request, const struct deletion *deletion)
{
    return request->bucket->versioning == BUCKET_UNVERSIONED && !is_conditional(deletion) &&
           (deletion->version == NULL || strcmp(deletion->version, "null") == 0);
}

/* seen: the version that the conditions were checked on; NULL: there are none. */
static enum gfs_err remove_version(const struct versions *versions, struct deletion *deletion,
                                   const struct version_id *wanted, const struct version *seen)
{
    struct request *request = versions->request;
    struct gfs *fs = request->gateway->fs;
    bool is_plain_bucket = versions->bucket->versioning == BUCKET_UNVERSIONED;
    struct gfs_call call = is_plain_bucket ? versions_plain_call(request) : versions_call(request);
    if (seen != NULL) {
        call.if_inode = seen->attr.inode;
        call.if_change = seen->attr.change;
    }
    if (versions->archive == 0) {
        return gfs_remove_at(fs, versions->bucket->inode, deletion->key, 0, &call);
    }
    struct gfs_version version = versions_id_for_call(wanted);
    enum gfs_err err = gfs_version_remove(fs, versions->bucket->inode, deletion->key,
                                          wanted != NULL ? &version : NULL, &version, &call);
    const struct version_id id = {version.stamp, version.serial};
    if (err == GFS_OK && version_id_is_marker(id)) {
        version_id_format(id, deletion->marker);
    }
    return err;
}

/* Without an id, it deletes the key. */
static enum s3_err delete_version(struct versions *versions, struct deletion *deletion,
                                  const struct version_id *wanted)
{
    enum gfs_err err;
    do {
        struct version seen;
        bool looks = is_conditional(deletion) || versions->archive == 0;
        err = looks ? versions_find(versions, wanted, &seen) : GFS_OK;
        if (err == GFS_OK && looks) {
            bool is_hidden = wanted == NULL && !seen.is_current && !version_id_is_marker(seen.id);
            if (!seen.exists || is_hidden) {
                return deletion->if_unchanged != NULL ? S3_ERR_PRECONDITION_FAILED : S3_OK;
            }
            if (!conditions_hold(deletion, &seen)) {
                return S3_ERR_PRECONDITION_FAILED;
            }
        }
        if (err == GFS_OK) {
            err = remove_version(versions, deletion, wanted, looks ? &seen : NULL);
        }
    } while (err == GFS_ERR_PRECONDITION && versions_retry(versions));
    return err == GFS_ERR_NOT_FOUND ? S3_OK : versions_result(versions, err);
}

static enum s3_err plain_result(enum gfs_err err)
{
    return s3_err_from_gfs(err, err == GFS_ERR_STALE_HANDLE ? S3_ERR_NO_SUCH_BUCKET : S3_OK);
}

static enum s3_err delete_one(struct request *request, struct deletion *deletion)
{
    if (is_plain(request, deletion)) {
        const struct gfs_call call = versions_plain_call(request);
        enum gfs_err err =
            gfs_remove_at(request->gateway->fs, request->bucket->inode, deletion->key, 0, &call);
        if (err != GFS_ERR_PRECONDITION) {
            return plain_result(err) == S3_OK ? S3_OK
                                              : request_gfs(request, err, S3_ERR_NO_SUCH_BUCKET);
        }
    }
    struct version_id wanted = {0};
    if (deletion->version != NULL && !version_id_parse(deletion->version, &wanted)) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT, "The version id is not valid.");
    }
    struct versions versions;
    enum s3_err err = versions_init(&versions, request, request->bucket, deletion->key,
                                    deletion->version == NULL);
    if (err != S3_OK) {
        return err;
    }
    return delete_version(&versions, deletion, deletion->version != NULL ? &wanted : NULL);
}

enum s3_err object_delete(struct request *request, const char *key, const char *version,
                          const struct gfs_inode_attr *seen)
{
    struct deletion deletion = {.key = key, .version = version, .if_unchanged = seen};
    return delete_one(request, &deletion);
}

static void note_other_key(void *arg, const struct gfs_object_entry *entry)
{
    *(bool *)arg = true;
}

/* With this header, MinIO removes all versions of the key and everything below it. */
static enum s3_err refuse_purge(struct request *request)
{
    const char *header = request_header(request, "x-minio-force-delete");
    if (header == NULL || strcasecmp(header, "true") != 0) {
        return S3_OK;
    }
    const char *key = request->key;
    const struct gfs_object_query below = {
        .struct_size = sizeof(below),
        .prefix = request_printf(request, "%s%s", key, key[strlen(key) - 1] == '/' ? "" : "/"),
        .after = key,
        .limit = 1,
    };
    bool removes_more = request->bucket->versioning != BUCKET_UNVERSIONED;
    bool has_more = false;
    enum gfs_err err = gfs_list_objects(request->gateway->fs, request->bucket->inode, &below,
                                        note_other_key, &removes_more, &has_more, &request->call);
    if (removes_more) {
        return request_fail(request, S3_ERR_NOT_IMPLEMENTED,
                            "Purging is not implemented. Use mc rm --recursive --versions.");
    }
    return request_gfs(request, err, S3_ERR_NO_SUCH_BUCKET);
}

static enum s3_err delete_object(struct request *request)
{
    struct deletion deletion = {
        .key = request->key,
        .version = request_query(request, "versionId"),
        .if_etag = request_header(request, "if-match"),
        .if_time = request_header(request, "x-amz-if-match-last-modified-time"),
        .if_size = request_header(request, "x-amz-if-match-size"),
    };
    enum s3_err err = refuse_purge(request);
    err = err == S3_OK ? delete_one(request, &deletion) : err;
    if (err != S3_OK) {
        return err;
    }
    if (deletion.marker[0] != '\0') {
        response_header(request, "x-amz-delete-marker", "true");
    }
    if (deletion.marker[0] != '\0' || deletion.version != NULL) {
        response_header(request, "x-amz-version-id", "%s",
                        deletion.version != NULL ? deletion.version : deletion.marker);
    }
    request->response.status = 204;
    return S3_OK;
}

OPERATION_DEFINE(delete_object, delete_object, 0);

/* ---- DeleteObjects ---- */

struct window {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    size_t in_flight;
    _Atomic bool is_unavailable; /* each further key would wait as long for the master */
};

static void window_wait(struct window *window, size_t most, size_t added)
{
    pthread_mutex_lock(&window->lock);
    while (window->in_flight > most) {
        pthread_cond_wait(&window->changed, &window->lock);
    }
    window->in_flight += added;
    pthread_mutex_unlock(&window->lock);
}

static void note_result(struct window *window, enum s3_err err)
{
    if (err == S3_ERR_SERVICE_UNAVAILABLE) {
        window->is_unavailable = true;
    }
}

static void removed(void *arg, enum gfs_err err)
{
    struct deletion *deletion = arg;
    struct window *window = deletion->window;
    pthread_mutex_lock(&window->lock);
    deletion->err = plain_result(err);
    note_result(window, deletion->err);
    window->in_flight--;
    pthread_cond_signal(&window->changed);
    pthread_mutex_unlock(&window->lock);
}

/* False: the library takes no more asynchronous calls at present. */
static bool begin_removal(struct request *request, struct deletion *deletion, struct window *window)
{
    struct gfs_call call = versions_plain_call(request);
    call.done = removed;
    call.arg = deletion;
    deletion->window = window;
    window_wait(window, DELETE_WINDOW_MAX - 1, 1);
    enum gfs_err err =
        gfs_remove_at(request->gateway->fs, request->bucket->inode, deletion->key, 0, &call);
    if (err != GFS_OK) {
        removed(deletion, err);
    }
    return err == GFS_OK;
}

static enum s3_err admit(struct request *request, const struct deletion *deletion,
                         const struct window *window)
{
    if (window->is_unavailable) {
        return S3_ERR_SERVICE_UNAVAILABLE;
    }
    enum s3_err err =
        access_check_key(request, IAM_DELETE_OBJECT, deletion->key, deletion->version);
    if (err == S3_OK) {
        bucket_lock_take_bypass(request, deletion->key, deletion->version);
    }
    return err;
}

static int compare_ages(const void *a, const void *b)
{
    const struct deletion *left = *(struct deletion *const *)a;
    const struct deletion *right = *(struct deletion *const *)b;
    int order = strcmp(right->version, left->version); /* newer ids sort first, and "null" last */
    return order != 0 ? order : (left > right) - (left < right);
}

/* Clients send a key's versions newest first. In that order each one would become current, and the
 * oldest would be the one that the trash restores. */
static struct deletion **oldest_first(struct request *request, struct deletion *deletions,
                                      size_t count)
{
    struct deletion **order = request_alloc(request, count * sizeof(struct deletion *));
    bool has_only_versions = true;
    for (size_t i = 0; i < count; i++) {
        order[i] = &deletions[i];
        has_only_versions &= deletions[i].version != NULL;
    }
    if (has_only_versions) {
        qsort(order, count, sizeof(struct deletion *), compare_ages);
    }
    return order;
}

static void delete_all(struct request *request, struct deletion *deletions, size_t count)
{
    struct window window = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};
    struct deletion **order = oldest_first(request, deletions, count);
    for (size_t i = 0; i < count; i++) {
        struct deletion *deletion = order[i];
        deletion->err = request_parse_key(request, deletion->sent_key, &deletion->key);
        if (deletion->err == S3_OK) {
            deletion->err = admit(request, deletion, &window);
        }
        if (deletion->err == S3_OK &&
            (!is_plain(request, deletion) || !begin_removal(request, deletion, &window))) {
            deletion->err = delete_one(request, deletion);
            note_result(&window, deletion->err);
        }
    }
    window_wait(&window, 0, 0);
    /* Versioning was enabled while these were in flight. */
    for (struct deletion *deletion = deletions; deletion < deletions + count; deletion++) {
        if (deletion->err == S3_ERR_PRECONDITION_FAILED && is_plain(request, deletion)) {
            deletion->err = admit(request, deletion, &window);
            if (deletion->err == S3_OK) {
                deletion->err = delete_one(request, deletion);
            }
            note_result(&window, deletion->err);
        }
    }
    pthread_cond_destroy(&window.changed);
    pthread_mutex_destroy(&window.lock);
}

static void write_outcome(FILE *out, const struct deletion *deletion)
{
    const char *element = deletion->err == S3_OK ? "Deleted" : "Error";
    xml_open(out, element);
    xml_text(out, "Key", deletion->sent_key);
    xml_text(out, "VersionId", deletion->version);
    if (deletion->err != S3_OK) {
        xml_text(out, "Code", s3_err_info(deletion->err)->code);
        xml_text(out, "Message", s3_err_info(deletion->err)->message);
    } else if (deletion->marker[0] != '\0') {
        xml_bool(out, "DeleteMarker", true);
        xml_text(out, "DeleteMarkerVersionId", deletion->marker);
    }
    xml_close(out, element);
}

static enum s3_err delete_objects(struct request *request)
{
    const struct xml_element *first = xml_child(request->xml, "Object");
    size_t count = 0;
    for (const struct xml_element *object = first; object != NULL; object = xml_next(object)) {
        const char *key = xml_child_text(object, "Key");
        if (key == NULL || key[0] == '\0' || ++count > DELETE_KEYS_MAX) {
            count = 0;
            break;
        }
    }
    if (count == 0 || strcmp(request->xml->name, "Delete") != 0) {
        return request_fail(request, S3_ERR_MALFORMED_XML,
                            "Expected <Delete> with 1 to 1000 objects, each with a key.");
    }
    struct deletion *deletions = request_alloc(request, count * sizeof(*deletions));
    struct deletion *next = deletions;
    for (const struct xml_element *object = first; object != NULL; object = xml_next(object)) {
        const char *version = xml_child_text(object, "VersionId");
        *next++ =
            (struct deletion){.sent_key = xml_child_text(object, "Key"),
                              .version = version != NULL && version[0] != '\0' ? version : NULL,
                              .if_etag = xml_child_text(object, "ETag"),
                              .if_time = xml_child_text(object, "LastModifiedTime"),
                              .if_size = xml_child_text(object, "Size")};
    }
    delete_all(request, deletions, count);
    const char *quiet = xml_child_text(request->xml, "Quiet");
    bool is_quiet = quiet != NULL && strcasecmp(quiet, "true") == 0;
    FILE *out = response_xml(request, "DeleteResult");
    request->outcomes = request_alloc(request, count * sizeof(*request->outcomes));
    request->outcome_count = count;
    for (size_t i = 0; i < count; i++) {
        request->outcomes[i] = (struct key_outcome){deletions[i].sent_key, deletions[i].err};
        if (!is_quiet || deletions[i].err != S3_OK) {
            write_outcome(out, &deletions[i]);
        }
    }
    return S3_OK;
}

OPERATION_DEFINE(delete_objects, delete_objects, OPERATION_XML_BODY | OPERATION_AUTHORIZES);
