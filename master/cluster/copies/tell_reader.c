#include "tell_reader.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "common/kv/kv.h"

/* A scan grows by one TELL's worth per this many servers. A server's share then averages a quarter
 * of a TELL, which leaves room for chance. */
#define SCAN_SERVERS   (4 * TELL_COPIES)
#define SCAN_SCALE_MAX 64u

struct tell_reader {
    struct loop *loop;
    struct kv *kv;
    struct seal *seal; /* NULL: facts are sent unsealed */
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct tell_job *job; /* under lock */
    bool stopping;        /* likewise */
};

static enum gfs_err add_fact(struct tell_job *job, const void *key, size_t key_bytes,
                             const void *value, size_t value_bytes, bool gone)
{
    uint8_t *bytes = malloc(key_bytes + value_bytes + 1);
    if (bytes == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    Gfs__Fact *fact = &job->facts[job->fact_count++];
    gfs__fact__init(fact);
    memcpy(bytes, key, key_bytes);
    if (value_bytes > 0) {
        memcpy(bytes + key_bytes, value, value_bytes);
    }
    fact->key.data = bytes;
    fact->key.len = key_bytes;
    fact->value.data = bytes + key_bytes;
    fact->value.len = value_bytes;
    fact->stamp = job->stamp;
    fact->gone = gone;
    return GFS_OK;
}

static enum gfs_err read_names(struct tell_reader *reader, struct tell_job *job)
{
    enum gfs_err err = GFS_OK;
    size_t bytes = 0;
    for (size_t i = 0; err == GFS_OK && i < job->name_count && bytes <= TELL_SCAN_BYTES; i++) {
        const struct tell_name *name = &job->names[i];
        struct kv_value value = {0};
        err = kv_get(reader->kv, name->data, name->len_bytes, &value);
        bool gone = err == GFS_ERR_NOT_FOUND;
        if (err == GFS_OK || gone) {
            err = add_fact(job, name->data, name->len_bytes, value.data, value.len_bytes, gone);
        }
        bytes += name->len_bytes + value.len_bytes;
        kv_value_release(&value);
    }
    return err;
}

static size_t scan_scale(const struct tell_ring *ring)
{
    size_t scale = ring->slot_count / SCAN_SERVERS;
    return scale < 1 ? 1 : scale > SCAN_SCALE_MAX ? SCAN_SCALE_MAX : scale;
}

static enum gfs_err read_range(struct tell_reader *reader, struct tell_job *job)
{
    struct kv_iter *iter = kv_iter_new(reader->kv);
    enum gfs_err err = iter != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    size_t bytes = 0, rare_bytes = 0, scale = scan_scale(job->ring);
    if (err == GFS_OK) {
        kv_iter_seek(iter, job->after.data, job->after.len_bytes);
    }
    for (unsigned seen = 0; err == GFS_OK && kv_iter_valid(iter); kv_iter_next(iter), seen++) {
        size_t key_bytes, value_bytes;
        const uint8_t *key = kv_iter_key(iter, &key_bytes);
        const uint8_t *value = kv_iter_value(iter, &value_bytes);
        if (seen == 0 && key_bytes == job->after.len_bytes &&
            memcmp(key, job->after.data, key_bytes) == 0) {
            continue;
        }
        /* Large records do not even out by chance, and one server may get them all. */
        if (job->fact_count == scale * TELL_SCAN_MAX || bytes > scale * TELL_SCAN_BYTES ||
            rare_bytes > TELL_SCAN_BYTES) {
            job->more = true;
            break;
        }
        if (tell_wants(key, key_bytes)) {
            bytes += key_bytes + value_bytes;
            rare_bytes += key[0] == RECORD_KIND_RARE ? value_bytes : 0;
            job->last.len_bytes = (uint16_t)key_bytes;
            memcpy(job->last.data, key, key_bytes);
            err = add_fact(job, key, key_bytes, value, value_bytes, false);
        }
    }
    if (err == GFS_OK) {
        err = kv_iter_err(iter);
    }
    kv_iter_free(iter);
    return err;
}

/* ---- which servers get each fact ------------------------------------------------------------- */

struct taker {
    Gfs__Fact *fact;
    uint16_t slot;
};

static enum gfs_err find_takers(const struct tell_job *job, struct taker **ret_takers,
                                size_t *ret_count)
{
    struct taker *takers = NULL;
    size_t count = 0, max = 0;
    for (size_t i = 0; i < job->fact_count; i++) {
        Gfs__Fact *fact = &job->facts[i];
        uint16_t slots[TELL_SERVERS_MAX];
        size_t more = tell_servers_of(job->ring, fact->key.data, fact->key.len, slots);
        if (!ARRAY_RESERVE(takers, max, count + more)) {
            free(takers);
            return GFS_ERR_NO_MEMORY;
        }
        for (size_t j = 0; j < more; j++) {
            takers[count++] = (struct taker){fact, slots[j]};
        }
    }
    *ret_takers = takers;
    *ret_count = count;
    return GFS_OK;
}

/* Groups the facts by slot, each group in key order. */
static enum gfs_err share(struct tell_job *job)
{
    size_t slots = job->ring->slot_count, count;
    struct taker *takers;
    enum gfs_err err = find_takers(job, &takers, &count);
    if (err != GFS_OK) {
        return err;
    }
    job->shares = calloc(count + 1, sizeof(Gfs__Fact *));
    job->first = calloc(slots + 2, sizeof(*job->first));
    if (job->shares == NULL || job->first == NULL) {
        free(takers);
        return GFS_ERR_NO_MEMORY;
    }
    /* Counting sort: first[slot + 1] starts at the slot's first share and ends past its last. */
    for (size_t i = 0; i < count; i++) {
        job->first[takers[i].slot + 2]++;
    }
    for (size_t slot = 2; slot <= slots; slot++) {
        job->first[slot] += job->first[slot - 1];
    }
    for (size_t i = 0; i < count; i++) {
        job->shares[job->first[takers[i].slot + 1]++] = takers[i].fact;
    }
    free(takers);
    return GFS_OK;
}

/* ---- the thread ---------------------------------------------------------------------------- */

static enum gfs_err seal_all(struct seal *seal, struct tell_job *job)
{
    for (size_t i = 0; i < job->fact_count; i++) {
        Gfs__Fact sealed;
        enum gfs_err err = tell_seal_close(seal, &job->facts[i], &sealed);
        if (err != GFS_OK) {
            return err;
        }
        free(job->facts[i].key.data);
        job->facts[i] = sealed;
    }
    return GFS_OK;
}

static void run_job(struct tell_reader *reader, struct tell_job *job)
{
    size_t max = job->ring != NULL ? scan_scale(job->ring) * TELL_SCAN_MAX : job->name_count;
    job->facts = calloc(max + 1, sizeof(*job->facts));
    if (job->facts == NULL) {
        job->err = GFS_ERR_NO_MEMORY;
    } else if (!kv_hold(reader->kv)) {
        job->err = GFS_ERR_BUSY;
    } else {
        job->err = job->ring != NULL ? read_range(reader, job) : read_names(reader, job);
        kv_let_go(reader->kv);
    }
    if (job->err == GFS_OK && job->ring != NULL) {
        job->err = share(job);
    }
    if (job->err == GFS_OK && reader->seal != NULL) {
        job->err = seal_all(reader->seal, job);
    }
}

static void *run(void *arg)
{
    struct tell_reader *reader = arg;
    pthread_mutex_lock(&reader->lock);
    for (;;) {
        while (reader->job == NULL && !reader->stopping) {
            pthread_cond_wait(&reader->changed, &reader->lock);
        }
        struct tell_job *job = reader->job;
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

enum gfs_err tell_reader_new(struct loop *loop, struct kv *kv, struct auth *auth,
                             struct tell_reader **ret_reader)
{
    struct tell_reader *reader = calloc(1, sizeof(*reader));
    if (reader == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    reader->loop = loop;
    reader->kv = kv;
    pthread_mutex_init(&reader->lock, NULL);
    pthread_cond_init(&reader->changed, NULL);
    if (tell_seal_new(auth, &reader->seal) != GFS_OK ||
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

void tell_reader_free(struct tell_reader *reader)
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

void tell_reader_give(struct tell_reader *reader, struct tell_job *job)
{
    pthread_mutex_lock(&reader->lock);
    reader->job = job;
    pthread_cond_signal(&reader->changed);
    pthread_mutex_unlock(&reader->lock);
}

void tell_job_free(struct tell_job *job)
{
    if (job == NULL) {
        return;
    }
    for (size_t i = 0; i < job->fact_count; i++) {
        free(job->facts[i].key.data);
    }
    free(job->facts);
    free(job->shares);
    free(job->first);
    free(job->ring);
    free(job->names);
    free(job);
}
