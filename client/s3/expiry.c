#include "expiry.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "client/lib/admin/admin.h"
#include "client/s3/bucket/s3_bucket.h"
#include "client/s3/multipart/s3_multipart.h"
#include "client/s3/object/s3_object.h"
#include "common/audit/audit.h"
#include "common/loop/loop.h"

#define STEP_ENTRIES   1000U
#define FIRST_SCAN_MS  60000U /* so that a gateway that is often restarted scans too */
#define NAME_MAX_BYTES 255U
#define AFTER_ALL      "\377" /* no UTF-8 text has this byte */

static const char *const AUDIT_NAMES[] = {
    [LIFECYCLE_CURRENT] = "ExpireObject",
    [LIFECYCLE_NONCURRENT] = "ExpireVersion",
    [LIFECYCLE_LONE_MARKER] = "ExpireDeleteMarker",
    [LIFECYCLE_UPLOAD] = "ExpireUpload",
};

struct expiry {
    struct gateway *gateway;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t stopped;
    atomic_bool is_stopping;
};

/* Of one bucket. */
struct scan {
    struct expiry *expiry;
    const char *bucket;
    char key[GFS_OBJECT_KEY_MAX_BYTES + 2]; /* the last one that was examined */
    bool has_more_keys;
    struct upload_cursor cursor;
    bool has_more_uploads;
    uint64_t removed;
    enum s3_err err; /* the latest */

    /* Of the current step. */
    struct request request;
    struct lifecycle lifecycle;
    int64_t now_ms; /* the cluster's: one machine's wrong clock must remove nothing */
};

/* What is known of the current key from its newer versions. */
struct key_history {
    int64_t newer_ms; /* when the next newer version was written */
    uint64_t noncurrent;
    bool has_lone_marker; /* so far */
    struct version_entry marker;
};

/* ---- removing ---- */

static void act_as_owner(struct request *request, const struct bucket *bucket)
{
    request->bucket = bucket;
    request->bucket_name = bucket->name;
    request->principal.caller.uid = bucket->uid;
    request->principal.caller.gid = bucket->sharing.gid;
}

static bool is_due(const struct scan *scan, const struct lifecycle_item *item)
{
    return lifecycle_expiry_ms(&scan->lifecycle, item, NULL) <= scan->now_ms;
}

/* A failure that concerns one file does not end the scan. */
static enum s3_err note_removal(struct scan *scan, enum lifecycle_kind kind, const char *key,
                                uint64_t began_us, enum s3_err err)
{
    struct gateway *gateway = scan->expiry->gateway;
    if (err == S3_ERR_PRECONDITION_FAILED || err == S3_ERR_NO_SUCH_UPLOAD ||
        err == S3_ERR_OBJECT_LOCKED) {
        return S3_OK;
    }
    if (err == S3_OK) {
        scan->removed++;
        gateway->counters.expired++;
    } else {
        scan->err = err;
    }
    const struct audit_entry entry = {
        .who = "",
        .access_key = "",
        .from = "",
        .what = AUDIT_NAMES[kind],
        .bucket = scan->bucket,
        .key = key,
        .result = err != S3_OK ? s3_err_info(err)->code : "OK",
        .took_ms = (clock_now_us() - began_us) / 1000,
        .is_denial = err == S3_ERR_ACCESS_DENIED,
        .is_change = true,
    };
    audit_record(gateway->audit, &entry);
    return err == S3_ERR_SERVICE_UNAVAILABLE ? err : S3_OK;
}

/* It has a request of its own, so that memory does not grow with the versions of a key. */
static enum s3_err expire_version(struct scan *scan, const struct version_entry *entry,
                                  struct lifecycle_item item)
{
    struct request request;
    struct object_meta meta;
    request_init(&request, scan->expiry->gateway);
    act_as_owner(&request, scan->request.bucket);
    request.principal.caller.origin =
        request_printf(&request, NOTIFICATION_EXPIRY " %s lifecycle lifecycle", request.id);
    object_record_unpack(&request.arena, &entry->attr, entry->record, entry->record_bytes, &meta,
                         NULL);
    item.key = scan->key;
    item.tags = &meta.tags;
    item.size_bytes = entry->size_bytes;
    if (item.kind == LIFECYCLE_CURRENT) {
        item.since_ms = object_meta_since_ms(&meta, &entry->attr);
    }
    enum s3_err err = S3_OK;
    /* A delete marker may hide a protected object, but nothing may remove it. */
    bool adds_marker =
        item.kind == LIFECYCLE_CURRENT && scan->request.bucket->versioning == BUCKET_VERSIONED;
    if ((adds_marker || !entry->attr.is_retained) && is_due(scan, &item)) {
        const char *version = item.kind == LIFECYCLE_CURRENT ? NULL : entry->version;
        uint64_t began_us = clock_now_us();
        err = object_delete(&request, scan->key, version, &entry->attr);
        err = note_removal(scan, item.kind, scan->key, began_us, err);
    }
    request_release(&request);
    return err;
}

/* ---- objects and versions ---- */

static enum s3_err examine_version(struct scan *scan, struct key_history *history,
                                   const struct version_entry *entry)
{
    /* Losing its plain name set its ctime. The next version's mtime alone can be far too early:
     * that file may have been written by other means, or listed before this one existed. */
    int64_t changed_ms = lifecycle_time_ms(entry->attr.ctime_s, entry->attr.ctime_ns);
    struct lifecycle_item item = {.kind = LIFECYCLE_NONCURRENT,
                                  .since_ms = MAX(history->newer_ms, changed_ms),
                                  .newer_noncurrent = history->noncurrent};
    history->newer_ms = lifecycle_time_ms(entry->attr.mtime_s, entry->attr.mtime_ns);
    history->has_lone_marker = entry->is_latest && entry->is_marker;
    history->noncurrent += !entry->is_latest;
    if (history->has_lone_marker) {
        history->marker = *entry;
        history->marker.record = NULL; /* it does not outlast the entry */
        return S3_OK;
    }
    if (entry->is_latest) {
        item = (struct lifecycle_item){.kind = LIFECYCLE_CURRENT};
    }
    return expire_version(scan, entry, item);
}

static enum s3_err end_key(struct scan *scan, const struct key_history *history)
{
    const struct lifecycle_item item = {.kind = LIFECYCLE_LONE_MARKER,
                                        .since_ms = history->newer_ms};
    return history->has_lone_marker ? expire_version(scan, &history->marker, item) : S3_OK;
}

/* The first prefix of a rule for objects that the scan has not passed; NULL: there is none. */
static const char *next_prefix(const struct scan *scan)
{
    const char *first = NULL;
    for (size_t i = 0; i < scan->lifecycle.count; i++) {
        const struct lifecycle_rule *rule = &scan->lifecycle.rules[i];
        size_t len = strlen(rule->prefix);
        int order = strncmp(scan->key, rule->prefix, len);
        bool is_passed = order > 0 || (order == 0 && scan->key[len] == AFTER_ALL[0]);
        if (!is_passed && (first == NULL || strcmp(rule->prefix, first) < 0) &&
            (lifecycle_rule_acts_on(rule, LIFECYCLE_LONE_MARKER) ||
             lifecycle_rule_acts_on(rule, LIFECYCLE_NONCURRENT))) {
            first = rule->prefix;
        }
    }
    return first;
}

/* A step ends between two keys. */
static enum s3_err step_keys(struct scan *scan)
{
    const struct version_query query = {.prefix = next_prefix(scan),
                                        .key_marker =
                                            request_printf(&scan->request, "%s", scan->key)};
    if (query.prefix == NULL) {
        scan->has_more_keys = false;
        return S3_OK;
    }
    struct version_walk *walk = NULL;
    struct key_history history = {0};
    enum s3_err err = version_walk_begin(&scan->request, &query, &walk);
    for (size_t count = 0; err == S3_OK && !scan->expiry->is_stopping; count++) {
        const struct version_entry *entry = NULL;
        err = version_walk_next(walk, &entry);
        if (err == S3_OK && (entry == NULL || strcmp(entry->key, scan->key) != 0)) {
            err = end_key(scan, &history);
            if (entry == NULL) {
                snprintf(scan->key, sizeof(scan->key), "%s" AFTER_ALL, query.prefix);
            }
            if (entry == NULL || count >= STEP_ENTRIES) {
                break;
            }
            snprintf(scan->key, sizeof(scan->key), "%s", entry->key);
            history = (struct key_history){0};
        }
        err = err == S3_OK ? examine_version(scan, &history, entry) : err;
    }
    return err;
}

/* ---- uploads ---- */

struct due_uploads {
    struct scan *scan;
    struct upload_entry *entries;
    size_t count;
};

static void collect_upload(void *arg, const struct upload_entry *entry)
{
    struct due_uploads *due = arg;
    struct request *request = &due->scan->request;
    const struct lifecycle_item item = {.kind = LIFECYCLE_UPLOAD,
                                        .key = entry->key,
                                        .since_ms = entry->stored_ms};
    if (due->count < STEP_ENTRIES && is_due(due->scan, &item)) {
        due->entries[due->count++] =
            (struct upload_entry){.key = request_printf(request, "%s", entry->key),
                                  .id = request_printf(request, "%s", entry->id)};
    }
}

static enum s3_err step_uploads(struct scan *scan)
{
    struct request *request = &scan->request;
    scan->has_more_uploads = false;
    for (size_t i = 0; i < scan->lifecycle.count; i++) {
        scan->has_more_uploads |=
            lifecycle_rule_acts_on(&scan->lifecycle.rules[i], LIFECYCLE_UPLOAD);
    }
    if (!scan->has_more_uploads) {
        return S3_OK;
    }
    struct due_uploads due = {.scan = scan,
                              .entries =
                                  request_alloc(request, STEP_ENTRIES * sizeof(*due.entries))};
    enum s3_err err = upload_list(request, "", &scan->cursor, STEP_ENTRIES, collect_upload, &due,
                                  &scan->has_more_uploads);
    for (size_t i = 0; err == S3_OK && i < due.count && !scan->expiry->is_stopping; i++) {
        uint64_t began_us = clock_now_us();
        err = upload_remove(request, due.entries[i].key, due.entries[i].id);
        err = note_removal(scan, LIFECYCLE_UPLOAD, due.entries[i].key, began_us, err);
    }
    return err;
}

/* ---- buckets ---- */

static enum s3_err step(struct scan *scan, const struct gfs_inode_attr *dir)
{
    struct request *request = &scan->request;
    request_init(request, scan->expiry->gateway);
    request->bucket_name = scan->bucket;
    request->principal.caller.uid = dir->uid;
    request->principal.caller.gid = dir->gid;
    enum s3_err err = bucket_reload(request);
    if (err == S3_OK) {
        act_as_owner(request, request->bucket);
        err = lifecycle_resume(request);
    }
    if (err == S3_OK) {
        err = lifecycle_load(request, &scan->lifecycle);
    }
    if (err == S3_OK && scan->lifecycle.count > 0) {
        err = request_gfs(request, status_master_time(request->gateway->fs, &scan->now_ms),
                          S3_ERR_INTERNAL_ERROR);
    }
    if (err == S3_OK) {
        scan->lifecycle.day_ms = (int64_t)request->gateway->options.lifecycle_day_ms;
        /* Uploads come first: they free the quota that delete markers need. */
        err = scan->has_more_uploads ? step_uploads(scan) : step_keys(scan);
    }
    request_release(request);
    return err;
}

static void scan_bucket(struct expiry *expiry, const char *name, const struct gfs_inode_attr *dir)
{
    struct scan scan = {.expiry = expiry,
                        .bucket = name,
                        .has_more_keys = true,
                        .has_more_uploads = true};
    enum s3_err err = S3_OK;
    while (err == S3_OK && scan.has_more_keys && !expiry->is_stopping) {
        err = step(&scan, dir);
    }
    err = err != S3_OK && err != S3_ERR_NO_SUCH_BUCKET ? err : scan.err;
    if ((err != S3_OK && err != S3_ERR_STANDBY) || scan.removed > 0) {
        struct request *request = &scan.request;
        request_init(request, expiry->gateway);
        log_event(err != S3_OK ? LOG_WARN : LOG_INFO, "s3_expiry",
                  "bucket=%s removed=%" PRIu64 " result=%s", request_url_encode(request, name, ""),
                  scan.removed, err != S3_OK ? s3_err_info(err)->code : "ok");
        request_release(request);
    }
}

/* At the start. Finding a bucket records its sharing, which must not wait for its first request. */
static void find_bucket(struct expiry *expiry, const char *name)
{
    struct request request;
    const struct bucket *bucket = NULL;
    request_init(&request, expiry->gateway);
    if (bucket_find(&request, name, &bucket) == S3_OK) {
        bucket_log_mistake(&request, name, bucket->access.policy);
    }
    request_release(&request);
}

static void scan_buckets(struct expiry *expiry, bool expires)
{
    struct gateway *gateway = expiry->gateway;
    const struct gfs_call call = {.struct_size = sizeof(call), .flags = GFS_CALL_FOLLOW};
    char name[NAME_MAX_BYTES + 1] = "";
    for (bool more = true; more && !expiry->is_stopping;) {
        struct gfs_listing *listing = NULL;
        enum gfs_err err =
            gfs_list_at(gateway->fs, 0, gateway->options.root, name, 0, &listing, &call);
        if (expires && err != GFS_OK && err != GFS_ERR_NOT_FOUND) {
            log_event(LOG_WARN, "s3_expiry", "result=%s cause=\"cannot list the root: %s\"",
                      s3_err_info(s3_err_from_gfs(err, S3_ERR_INVALID_BUCKET_STATE))->code,
                      gfs_err_text(err));
        }
        more = err == GFS_OK && gfs_listing_more(listing);
        for (size_t i = 0; err == GFS_OK && i < gfs_listing_count(listing); i++) {
            struct gfs_inode_attr dir = {.struct_size = sizeof(dir)};
            snprintf(name, sizeof(name), "%s", gfs_listing_entry(listing, i, &dir));
            if (S_ISDIR(dir.mode) && !expires && !expiry->is_stopping) {
                find_bucket(expiry, name);
            } else if (S_ISDIR(dir.mode) && dir.has_xattrs) {
                scan_bucket(expiry, name, &dir);
            }
        }
        gfs_free(listing);
    }
    gateway->counters.expiry_scans += expires;
}

/* False: the gateway is stopping. */
static bool pause_ms(struct expiry *expiry, uint64_t wait_ms)
{
    uint64_t now_ms = clock_now_us() / 1000;
    uint64_t end_ms = now_ms + wait_ms;
    pthread_mutex_lock(&expiry->lock);
    for (; !expiry->is_stopping && now_ms < end_ms; now_ms = clock_now_us() / 1000) {
        clock_cond_wait_ms(&expiry->stopped, &expiry->lock, end_ms - now_ms);
    }
    pthread_mutex_unlock(&expiry->lock);
    return !expiry->is_stopping;
}

static void *run(void *arg)
{
    struct expiry *expiry = arg;
    uint64_t interval_ms = expiry->gateway->options.lifecycle_interval_ms;
    scan_buckets(expiry, false);
    for (uint64_t wait_ms = MIN(interval_ms, FIRST_SCAN_MS);
         interval_ms != 0 && pause_ms(expiry, wait_ms); wait_ms = interval_ms) {
        scan_buckets(expiry, true);
    }
    return NULL;
}

static void expiry_free(struct expiry *expiry)
{
    pthread_cond_destroy(&expiry->stopped);
    pthread_mutex_destroy(&expiry->lock);
    free(expiry);
}

struct expiry *expiry_start(struct gateway *gateway)
{
    struct expiry *expiry = calloc(1, sizeof(*expiry));
    if (expiry == NULL) {
        return NULL;
    }
    expiry->gateway = gateway;
    pthread_mutex_init(&expiry->lock, NULL);
    clock_cond_init(&expiry->stopped);
    if (pthread_create(&expiry->thread, NULL, run, expiry) != 0) {
        expiry_free(expiry);
        return NULL;
    }
    return expiry;
}

void expiry_stop(struct expiry *expiry)
{
    if (expiry == NULL) {
        return;
    }
    pthread_mutex_lock(&expiry->lock);
    expiry->is_stopping = true;
    pthread_cond_signal(&expiry->stopped);
    pthread_mutex_unlock(&expiry->lock);
    pthread_join(expiry->thread, NULL);
    expiry_free(expiry);
}
