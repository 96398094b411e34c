/*
 * kv_scan: the scan of kv.h, with its thread. Floor 4.
 *
 *   reader: iterator --copy--> batches, at most KV_SCAN_BATCHES of them --> the caller
 */

#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "kv.h"
#include "kv_sealed.h"

#define KV_SCAN_BATCHES     4u
#define KV_SCAN_BATCH_BYTES (256u << 10)

/* A batch has heads, each with its key and value behind it, without padding. */
struct scan_head {
    uint32_t key_bytes;
    uint32_t value_bytes;
};

struct kv_scan {
    /* the caller's */
    size_t at_bytes; /* in the batch being read */
    bool reads;      /* a batch is being read */
    bool threaded;
    pthread_t thread;
    /* the reader's; the caller's when there is no thread */
    struct kv_iter *iter;
    /* under the lock. Batch n is in slot n % KV_SCAN_BATCHES; the caller's are [taken, filled). */
    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct kv_bytes batches[KV_SCAN_BATCHES];
    uint64_t filled;
    uint64_t taken;
    bool ended; /* nothing more is filled */
    bool stops; /* the caller wants no more */
    enum gfs_err err;
};

/* Fills an empty batch. True: there is more behind it. */
static bool batch_fill(struct kv_bytes *batch, struct kv_iter *iter, enum gfs_err *ret_err)
{
    enum gfs_err err = GFS_OK;
    bool more = false;
    batch->len_bytes = 0;
    for (; kv_iter_valid(iter); kv_iter_next(iter)) {
        size_t key_bytes, value_bytes;
        const void *key = kv_iter_key(iter, &key_bytes);
        const void *value = kv_iter_value(iter, &value_bytes);
        if (key_bytes > UINT32_MAX || value_bytes > UINT32_MAX) {
            err = GFS_ERR_CORRUPT;
            break;
        }
        size_t bytes = sizeof(struct scan_head) + key_bytes + value_bytes;
        /* Only an empty batch grows, for a longer record. */
        more = batch->len_bytes > 0 && batch->cap_bytes - batch->len_bytes < bytes;
        err = more ? GFS_OK : kv_bytes_reserve(batch, bytes);
        if (more || err != GFS_OK) {
            break;
        }
        struct scan_head head = {(uint32_t)key_bytes, (uint32_t)value_bytes};
        uint8_t *at = batch->data + batch->len_bytes;
        memcpy(at, &head, sizeof(head));
        memcpy(at + sizeof(head), key, key_bytes);
        memcpy(at + sizeof(head) + key_bytes, value, value_bytes);
        batch->len_bytes += bytes;
    }
    if (err == GFS_OK && !more)
        err = kv_iter_err(iter);
    *ret_err = err;
    return more;
}

static void *scan_thread(void *arg)
{
    struct kv_scan *scan = arg;
    pthread_mutex_lock(&scan->lock);
    while (!scan->ended) {
        while (scan->filled - scan->taken == KV_SCAN_BATCHES && !scan->stops)
            pthread_cond_wait(&scan->changed, &scan->lock);
        if (scan->stops)
            break;
        struct kv_bytes *batch = &scan->batches[scan->filled % KV_SCAN_BATCHES];
        pthread_mutex_unlock(&scan->lock);
        enum gfs_err err;
        /* Work on a copy: the caller keeps reading the next slot, in the same cache line. */
        struct kv_bytes own = *batch;
        bool more = batch_fill(&own, scan->iter, &err);
        *batch = own;
        pthread_mutex_lock(&scan->lock);
        scan->filled++;
        scan->ended = !more;
        scan->err = err;
        pthread_cond_signal(&scan->changed);
    }
    pthread_mutex_unlock(&scan->lock);
    return NULL;
}

enum gfs_err kv_scan_new(struct kv *kv, struct kv_scan **ret_scan)
{
    struct kv_scan *scan = calloc(1, sizeof(*scan));
    if (scan == NULL)
        return GFS_ERR_NO_MEMORY;
    pthread_mutex_init(&scan->lock, NULL);
    pthread_cond_init(&scan->changed, NULL);
    scan->iter = kv_iter_new(kv);
    bool made = scan->iter != NULL;
    for (size_t i = 0; made && i < KV_SCAN_BATCHES; i++)
        made = kv_bytes_reserve(&scan->batches[i], KV_SCAN_BATCH_BYTES) == GFS_OK;
    if (!made) {
        kv_scan_free(scan);
        return GFS_ERR_NO_MEMORY;
    }
    kv_iter_seek_first(scan->iter);
    scan->threaded = pthread_create(&scan->thread, NULL, scan_thread, scan) == 0;
    *ret_scan = scan;
    return GFS_OK;
}

void kv_scan_free(struct kv_scan *scan)
{
    if (scan == NULL)
        return;
    if (scan->threaded) {
        pthread_mutex_lock(&scan->lock);
        scan->stops = true;
        pthread_cond_signal(&scan->changed);
        pthread_mutex_unlock(&scan->lock);
        pthread_join(scan->thread, NULL);
    }
    kv_iter_free(scan->iter);
    for (size_t i = 0; i < KV_SCAN_BATCHES; i++)
        kv_bytes_release(&scan->batches[i]);
    pthread_cond_destroy(&scan->changed);
    pthread_mutex_destroy(&scan->lock);
    free(scan);
}

/* Gives back the batch that was read, waits for the next. False: there is none. */
static bool next_batch(struct kv_scan *scan)
{
    pthread_mutex_lock(&scan->lock);
    if (scan->reads) {
        scan->taken++;
        pthread_cond_signal(&scan->changed);
    }
    while (scan->threaded && scan->taken == scan->filled && !scan->ended)
        pthread_cond_wait(&scan->changed, &scan->lock);
    if (!scan->threaded && scan->taken == scan->filled && !scan->ended) {
        struct kv_bytes *batch = &scan->batches[scan->filled++ % KV_SCAN_BATCHES];
        scan->ended = !batch_fill(batch, scan->iter, &scan->err);
    }
    scan->reads = scan->taken < scan->filled;
    scan->at_bytes = 0;
    pthread_mutex_unlock(&scan->lock);
    return scan->reads;
}

bool kv_scan_next(struct kv_scan *scan, struct kv_scan_record *ret_record)
{
    const struct kv_bytes *batch = &scan->batches[scan->taken % KV_SCAN_BATCHES];
    while (!scan->reads || scan->at_bytes == batch->len_bytes) {
        if (!next_batch(scan))
            return false;
        batch = &scan->batches[scan->taken % KV_SCAN_BATCHES];
    }
    struct scan_head head;
    const uint8_t *at = batch->data + scan->at_bytes;
    memcpy(&head, at, sizeof(head));
    ret_record->key = at + sizeof(head);
    ret_record->key_bytes = head.key_bytes;
    ret_record->value = at + sizeof(head) + head.key_bytes;
    ret_record->value_bytes = head.value_bytes;
    scan->at_bytes += sizeof(head) + head.key_bytes + head.value_bytes;
    return true;
}

size_t kv_scan_some(struct kv_scan *scan, struct kv_scan_record *ret_records, size_t max)
{
    size_t count = 0;
    while (count < max && kv_scan_next(scan, &ret_records[count])) {
        count++;
        if (scan->at_bytes == scan->batches[scan->taken % KV_SCAN_BATCHES].len_bytes)
            break; /* another call would release the batch that these records are in */
    }
    return count;
}

enum gfs_err kv_scan_err(const struct kv_scan *scan)
{
    return scan->err;
}
