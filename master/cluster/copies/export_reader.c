#include "export_reader.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "common/kv/kv.h"
#include "tell_seal.h"

/* A scan grows by one TELL's worth per this many servers. A server's share then averages a quarter
 * of a TELL, which leaves room for chance. */
#define SCAN_SERVERS   (4 * EXPORT_COPIES)
#define SCAN_SCALE_MAX 64U

struct export_reader {
    struct loop *loop;
    struct kv *kv;
    struct seal *seal; /* NULL: copies are sent unsealed */
    uint64_t seal_id;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct export_job *job; /* under lock */
    bool stopping;          /* likewise */
};

/* A copy for the group of that number in job->first. */
struct export_share {
    Gfs__Fact *copy;
    uint32_t group;
};

static enum gfs_err add_copy(const struct export_reader *reader, struct export_job *job,
                             const Gfs__Fact *record)
{
    Gfs__Fact *copy = &job->copies[job->copy_count];
    if (reader->seal != NULL) {
        enum gfs_err err = tell_seal_close(reader->seal, record, copy);
        job->copy_count += err == GFS_OK;
        return err;
    }
    uint8_t *bytes = malloc(record->key.len + record->value.len);
    if (bytes == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    *copy = *record;
    copy->key.data = bytes;
    memcpy(bytes, record->key.data, record->key.len);
    copy->value.data = bytes + record->key.len;
    if (record->value.len > 0) {
        memcpy(copy->value.data, record->value.data, record->value.len);
    }
    job->copy_count++;
    return GFS_OK;
}

static enum gfs_err add_shares(const struct export_reader *reader, struct export_job *job,
                               const Gfs__Fact *record, const struct export_route *routes,
                               size_t count)
{
    if (!ARRAY_RESERVE(job->shares, job->share_max, job->share_count + count)) {
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < count; i++) {
        if (i == 0 || routes[i].leaves != routes[i - 1].leaves) {
            Gfs__Fact wanted = *record;
            wanted.value.len = routes[i].leaves ? 0 : record->value.len;
            err = add_copy(reader, job, &wanted);
        }
        if (err == GFS_OK) {
            uint32_t group = routes[i].slot + (routes[i].leaves ? job->server_count : 0);
            job->shares[job->share_count++] =
                (struct export_share){&job->copies[job->copy_count - 1], group};
        }
    }
    return err;
}

static Gfs__Fact record_of(const struct export_job *job, const void *key, size_t key_bytes,
                           const void *value, size_t value_bytes)
{
    Gfs__Fact record = GFS__FACT__INIT;
    record.key = (ProtobufCBinaryData){key_bytes, (uint8_t *)(uintptr_t)key};
    record.value = (ProtobufCBinaryData){value_bytes, (uint8_t *)(uintptr_t)value};
    record.stamp = job->stamp;
    return record;
}

static bool is_after(const struct export_key *key, const struct export_key *other)
{
    int order = memcmp(key->data, other->data, min_u64(key->len_bytes, other->len_bytes));
    return order != 0 ? order > 0 : key->len_bytes > other->len_bytes;
}

/* A former owner gets a tombstone. It keeps its copy of a live record until the scan has sent that
 * to the new owner. */
static enum gfs_err read_keys(const struct export_reader *reader, struct export_job *job)
{
    enum gfs_err err = GFS_OK;
    size_t bytes = 0;
    for (; err == GFS_OK && job->records < job->key_count && bytes <= EXPORT_SCAN_BYTES;
         job->records++) {
        const struct export_key *key = &job->keys[job->records];
        struct kv_value value = {0};
        err = kv_get(reader->kv, key->data, key->len_bytes, &value);
        Gfs__Fact record = record_of(job, key->data, key->len_bytes, value.data, value.len_bytes);
        record.gone = err == GFS_ERR_NOT_FOUND;
        err = record.gone ? GFS_OK : err;
        job->tombstones += record.gone;
        const struct export_route route = {
            .leaves = !record.gone && job->ring != NULL &&
                      !export_ring_is_owner(job->ring, job->slot, key->data, key->len_bytes),
        };
        if (err == GFS_OK && !(route.leaves && is_after(key, &job->cursor))) {
            err = add_shares(reader, job, &record, &route, 1);
        }
        bytes += key->len_bytes + value.len_bytes;
        kv_value_release(&value);
    }
    return err;
}

static size_t scan_scale(const struct export_job *job)
{
    return min_u64(max_u64(job->server_count / SCAN_SERVERS, 1), SCAN_SCALE_MAX);
}

static enum gfs_err read_range(const struct export_reader *reader, struct export_job *job)
{
    struct export_route routes[EXPORT_SERVERS_MAX];
    struct kv_iter *iter = kv_iter_new(reader->kv);
    if (iter == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err = GFS_OK;
    size_t bytes = 0;
    size_t rare_bytes = 0;
    size_t scale = scan_scale(job);
    for (kv_iter_seek(iter, job->cursor.data, job->cursor.len_bytes);
         err == GFS_OK && kv_iter_valid(iter); kv_iter_next(iter)) {
        size_t key_bytes = 0;
        size_t value_bytes = 0;
        const uint8_t *key = kv_iter_key(iter, &key_bytes);
        const uint8_t *value = kv_iter_value(iter, &value_bytes);
        if (!export_wants(key, key_bytes) ||
            (key_bytes == job->cursor.len_bytes && memcmp(key, job->cursor.data, key_bytes) == 0)) {
            continue;
        }
        /* Large records do not even out by chance, and one server may get them all. */
        if (job->records == scale * EXPORT_SCAN_MAX || bytes > scale * EXPORT_SCAN_BYTES ||
            rare_bytes > EXPORT_SCAN_BYTES) {
            job->has_more = true;
            break;
        }
        job->records++;
        bytes += key_bytes + value_bytes;
        rare_bytes += key[0] == RECORD_KIND_RARE ? value_bytes : 0;
        job->cursor.len_bytes = (uint16_t)key_bytes;
        memcpy(job->cursor.data, key, key_bytes);
        const Gfs__Fact record = record_of(job, key, key_bytes, value, value_bytes);
        size_t count = export_plan_route(job->plan, key, key_bytes, routes);
        err = count > 0 ? add_shares(reader, job, &record, routes, count) : GFS_OK;
    }
    if (err == GFS_OK) {
        err = kv_iter_err(iter);
    }
    kv_iter_free(iter);
    return err;
}

/* A counting sort: first[group + 1] starts at the group's first share and ends past its last. */
static enum gfs_err group_shares(struct export_job *job)
{
    size_t groups = 2 * job->server_count;
    job->grouped = (Gfs__Fact **)calloc(job->share_count + 1, sizeof(Gfs__Fact *));
    job->first = calloc(groups + 2, sizeof(*job->first));
    if (job->grouped == NULL || job->first == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    for (size_t i = 0; i < job->share_count; i++) {
        job->first[job->shares[i].group + 2]++;
    }
    for (size_t group = 2; group <= groups; group++) {
        job->first[group] += job->first[group - 1];
    }
    for (size_t i = 0; i < job->share_count; i++) {
        job->grouped[job->first[job->shares[i].group + 1]++] = job->shares[i].copy;
    }
    return GFS_OK;
}

/* ---- the thread ---------------------------------------------------------------------------- */

static enum gfs_err read_records(const struct export_reader *reader, struct export_job *job)
{
    bool is_scan = job->kind == EXPORT_JOB_SCAN;
    job->server_count = is_scan ? job->plan->ring->slot_count : 1;
    size_t max = is_scan ? 2 * scan_scale(job) * EXPORT_SCAN_MAX : job->key_count;
    job->copies = malloc((max + 1) * sizeof(*job->copies));
    if (job->copies == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err = is_scan ? read_range(reader, job) : read_keys(reader, job);
    return err == GFS_OK ? group_shares(job) : err;
}

static void run_job(struct export_reader *reader, struct export_job *job)
{
    if (!kv_hold(reader->kv)) {
        job->err = GFS_ERR_BUSY;
        return;
    }
    job->err = job->kind == EXPORT_JOB_LOG ? export_log_read(reader->kv, &job->entries)
                                           : read_records(reader, job);
    kv_let_go(reader->kv);
}

static void *run(void *arg)
{
    struct export_reader *reader = arg;
    pthread_mutex_lock(&reader->lock);
    for (;;) {
        while (reader->job == NULL && !reader->stopping) {
            pthread_cond_wait(&reader->changed, &reader->lock);
        }
        struct export_job *job = reader->job;
        reader->job = NULL;
        if (job == NULL) {
            break;
        }
        pthread_mutex_unlock(&reader->lock);
        run_job(reader, job);
        loop_post(reader->loop, &job->done);
        pthread_mutex_lock(&reader->lock);
    }
    pthread_mutex_unlock(&reader->lock);
    return NULL;
}

/* A sealed key is the same each time, and differs between secrets. */
static enum gfs_err identify_seal(struct export_reader *reader)
{
    uint8_t key = RECORD_KIND_SUPER;
    Gfs__Fact record = GFS__FACT__INIT;
    Gfs__Fact sealed;
    record.key = (ProtobufCBinaryData){sizeof(key), &key};
    enum gfs_err err = tell_seal_close(reader->seal, &record, &sealed);
    if (err == GFS_OK) {
        reader->seal_id = export_hash(sealed.key.data, sealed.key.len);
        free(sealed.key.data);
    }
    return err;
}

enum gfs_err export_reader_new(struct loop *loop, struct kv *kv, struct auth *auth,
                               struct export_reader **ret_reader)
{
    struct export_reader *reader = calloc(1, sizeof(*reader));
    if (reader == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    reader->loop = loop;
    reader->kv = kv;
    pthread_mutex_init(&reader->lock, NULL);
    pthread_cond_init(&reader->changed, NULL);
    if (tell_seal_new(auth, &reader->seal) != GFS_OK ||
        (reader->seal != NULL && identify_seal(reader) != GFS_OK) ||
        pthread_create(&reader->thread, NULL, run, reader) != 0) {
        seal_free(reader->seal);
        pthread_cond_destroy(&reader->changed);
        pthread_mutex_destroy(&reader->lock);
        free(reader);
        return GFS_ERR_NO_MEMORY;
    }
    *ret_reader = reader;
    return GFS_OK;
}

void export_reader_free(struct export_reader *reader)
{
    if (reader == NULL) {
        return;
    }
    pthread_mutex_lock(&reader->lock);
    reader->stopping = true;
    pthread_cond_signal(&reader->changed);
    pthread_mutex_unlock(&reader->lock);
    pthread_join(reader->thread, NULL);
    seal_free(reader->seal);
    pthread_cond_destroy(&reader->changed);
    pthread_mutex_destroy(&reader->lock);
    free(reader);
}

void export_reader_give(struct export_reader *reader, struct export_job *job)
{
    pthread_mutex_lock(&reader->lock);
    reader->job = job;
    pthread_cond_signal(&reader->changed);
    pthread_mutex_unlock(&reader->lock);
}

uint64_t export_reader_seal_id(const struct export_reader *reader)
{
    return reader->seal_id;
}

void export_job_free(struct export_job *job)
{
    if (job == NULL) {
        return;
    }
    for (size_t i = 0; i < job->copy_count; i++) {
        free(job->copies[i].key.data);
    }
    free(job->copies);
    free(job->shares);
    free((void *)job->grouped);
    free(job->first);
    free(job->plan);
    free(job->keys);
    free(job->entries.data);
    free(job);
}
