/* The threads of the disk cache. Layer 6. */
#include "cache_disk.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/lib/inode/inode.h"

#define READ_THREADS    32U
#define READ_WAIT_US    1000000U
#define FORCED_WAIT_US  10000000U
#define FLUSH_WAIT_US   3000000U
#define QUEUE_WAIT_US   100000U /* for a place in the queue of writes */
#define QUEUE_MAX_BYTES (64U << 20)
#define BYPASS_US       5000000U
#define SLOW_US         100000U /* reads are slow if their average exceeds this, */
#define SLOW_FACTOR     4U      /* and that of the cluster by this factor */
#define AVERAGE_WEIGHT  16U

struct cache_disk {
    /* constant */
    struct cache_disk_options options;
    struct workers readers, writer;

    /* of the writer's thread */
    struct cache_store store;
    struct job maintenance;

    pthread_mutex_t lock; /* of the rest, and of each request's state */
    pthread_cond_t written;
    int dir; /* -1: not opened yet. It keeps its number when it is opened again */
    bool is_maintained;
    uint32_t late_count; /* requests that still run, although their callers have given up */
    uint64_t bypass_until_us, drop_until_us;
    uint64_t queued_bytes;
    uint64_t read_us, miss_us; /* moving averages */
    struct cache_disk_stats stats;
};

struct request {
    struct job job;
    struct cache_disk *disk;
    struct block_range range;
    struct buf *buf;
    bool is_forced;
    pthread_cond_t ended;
    enum { REQUEST_AWAITED, REQUEST_UNAWAITED, REQUEST_LATE, REQUEST_DONE } state;
    int code;
};

static struct request *request_new(struct cache_disk *disk, const struct block_range *range,
                                   struct buf *buf, void (*run)(struct job *job))
{
    struct request *request = need_memory(sizeof(*request));
    *request = (struct request){.job.run = run, .disk = disk, .range = *range, .buf = buf_ref(buf)};
    request->range.data = buf->data;
    clock_cond_init(&request->ended);
    return request;
}

static void request_free(struct request *take_request)
{
    pthread_cond_destroy(&take_request->ended);
    buf_unref(take_request->buf);
    free(take_request);
}

/* ---- under the lock ---- */

static bool is_bypassed(const struct cache_disk *disk)
{
    return disk->late_count > 0 || clock_now_us() < disk->bypass_until_us;
}

static void bypass(struct cache_disk *disk, const char *why)
{
    /* A disk that fails again as soon as it is tried is not reported again. */
    if (disk->bypass_until_us == 0 || clock_now_us() > disk->bypass_until_us + BYPASS_US) {
        disk->options.bypassed(disk->options.path, why);
    }
    disk->bypass_until_us = clock_now_us() + BYPASS_US;
    disk->read_us = 0;
}

/* False: that time has come. */
static bool wait_until(struct cache_disk *disk, pthread_cond_t *cond, uint64_t until_us)
{
    uint64_t now_us = clock_now_us();
    if (now_us < until_us) {
        clock_cond_wait_ms(cond, &disk->lock, (until_us - now_us) / 1000 + 1);
    }
    return now_us < until_us;
}

static void request_end(struct request *take_request, int code)
{
    struct request *request = take_request;
    if (request->state == REQUEST_AWAITED) {
        request->state = REQUEST_DONE;
        request->code = code;
        pthread_cond_signal(&request->ended);
        return;
    }
    request->disk->late_count -= request->state == REQUEST_LATE;
    request_free(request);
}

static int request_await(struct request *take_request, uint64_t wait_us)
{
    struct request *request = take_request;
    struct cache_disk *disk = request->disk;
    uint64_t until_us = clock_now_us() + wait_us;
    while (request->state != REQUEST_DONE) {
        if (!wait_until(disk, &request->ended, until_us)) {
            request->state = REQUEST_LATE;
            disk->late_count++;
            bypass(disk, "the disk does not answer");
            return ETIMEDOUT;
        }
    }
    int code = request->code;
    request_free(request);
    return code;
}

static void add_to_average(uint64_t *inout_us, uint64_t took_us)
{
    *inout_us = (*inout_us * (AVERAGE_WEIGHT - 1) + took_us) / AVERAGE_WEIGHT;
}

static void start_maintenance(struct cache_disk *disk)
{
    if (!disk->is_maintained) {
        disk->is_maintained = true;
        workers_post(&disk->writer, &disk->maintenance);
    }
}

/* ---- the writer's thread ---- */

/* Also after a user has removed it. */
static int open_dir(struct cache_disk *disk)
{
    struct stat st;
    if (disk->store.dir >= 0 && fstat(disk->store.dir, &st) == 0 && st.st_nlink > 0) {
        return 0;
    }
    int dir = cache_store_open_dir(disk->options.path);
    if (dir < 0) {
        return errno;
    }
    if (disk->store.dir >= 0) {
        dup3(dir, disk->store.dir, O_CLOEXEC);
        close(dir);
        return 0;
    }
    pthread_mutex_lock(&disk->lock);
    disk->dir = disk->store.dir = dir;
    pthread_cond_broadcast(&disk->written);
    pthread_mutex_unlock(&disk->lock);
    return 0;
}

/* Under the lock. A full disk still serves hits. */
static void note_stored(struct cache_disk *disk, int code)
{
    disk->stats.used_bytes = disk->store.used_bytes;
    disk->stats.evicted_count = disk->store.evicted_count;
    if (code != 0 && code != EAGAIN && code != ENOSPC && code != EDQUOT && code != ENOENT) {
        bypass(disk, strerror(code));
    }
    pthread_cond_broadcast(&disk->written);
}

static void run_maintenance(struct job *job)
{
    struct cache_disk *disk = container_of(job, struct cache_disk, maintenance);
    int code = open_dir(disk);
    if (code == 0) {
        code = cache_store_maintain(&disk->store);
    }
    pthread_mutex_lock(&disk->lock);
    disk->is_maintained = false;
    note_stored(disk, code);
    if (code == EAGAIN) {
        start_maintenance(disk);
    }
    pthread_mutex_unlock(&disk->lock);
}

static uint64_t cost_of(const struct block_range *range)
{
    return MAX(range->len_bytes, GFS_BLOCK_SIZE_BYTES);
}

static void run_write(struct job *job)
{
    struct request *request = container_of(job, struct request, job);
    struct cache_disk *disk = request->disk;
    int code = open_dir(disk);
    if (code == 0) {
        code = cache_store_put(&disk->store, &request->range, request->is_forced);
    }
    pthread_mutex_lock(&disk->lock);
    disk->queued_bytes -= cost_of(&request->range);
    disk->stats.written_bytes += code == 0 ? request->range.len_bytes : 0;
    note_stored(disk, code);
    if (code == 0 && disk->store.counted_shards < BLOCK_FILE_SHARDS) {
        start_maintenance(disk);
    }
    request_end(request, code);
    pthread_mutex_unlock(&disk->lock);
}

/* ---- the readers' threads ---- */

static void run_read(struct job *job)
{
    struct request *request = container_of(job, struct request, job);
    struct cache_disk *disk = request->disk;
    int code = block_file_read(disk->dir, &request->range);
    pthread_mutex_lock(&disk->lock);
    request_end(request, code);
    pthread_mutex_unlock(&disk->lock);
}

/* ---- callers ---- */

/* Under the lock. The first reads wait for the directory, which they would otherwise miss. */
static bool is_readable(struct cache_disk *disk)
{
    uint64_t until_us = clock_now_us() + READ_WAIT_US;
    while (disk->dir < 0 && disk->is_maintained && !is_bypassed(disk)) {
        if (!wait_until(disk, &disk->written, until_us)) {
            bypass(disk, "the disk does not answer");
        }
    }
    return disk->dir >= 0 && !is_bypassed(disk);
}

/* Under the lock. A bad piece or sector is a miss, whose write repairs it. */
static void note_read(struct cache_disk *disk, const struct block_range *range, int code,
                      uint64_t took_us)
{
    disk->stats.hit_bytes += code == 0 ? range->len_bytes : 0;
    disk->stats.damaged_count += code != 0 && code != ENOENT && code != ETIMEDOUT;
    add_to_average(&disk->read_us, took_us);
    if (disk->read_us > MAX(SLOW_US, SLOW_FACTOR * disk->miss_us)) {
        bypass(disk, "the disk is slower than the cluster");
    }
}

struct buf *cache_disk_get(struct cache_disk *disk, const struct block_range *range)
{
    struct buf *buf = buf_new(range->len_bytes);
    int code = ENOENT;
    pthread_mutex_lock(&disk->lock);
    if (buf != NULL && is_readable(disk)) {
        uint64_t began_us = clock_now_us();
        struct request *request = request_new(disk, range, buf, run_read);
        pthread_mutex_unlock(&disk->lock);
        workers_post(&disk->readers, &request->job);
        pthread_mutex_lock(&disk->lock);
        code = request_await(request, READ_WAIT_US);
        note_read(disk, range, code, clock_now_us() - began_us);
    }
    pthread_mutex_unlock(&disk->lock);
    if (code != 0) {
        buf_unref(buf);
        return NULL;
    }
    return buf;
}

/* Under the lock. Readers wait for a disk that nearly keeps up, and not for a slower one. */
static bool await_place(struct cache_disk *disk, bool is_forced)
{
    uint64_t until_us = clock_now_us() + (is_forced ? FORCED_WAIT_US : QUEUE_WAIT_US);
    while (disk->queued_bytes >= QUEUE_MAX_BYTES) {
        if (!is_forced && clock_now_us() < disk->drop_until_us) {
            return false;
        }
        if (!wait_until(disk, &disk->written, until_us)) {
            disk->drop_until_us = clock_now_us() + BYPASS_US;
            return false;
        }
    }
    return true;
}

bool cache_disk_put(struct cache_disk *disk, const struct block_range *range, struct buf *buf,
                    bool is_forced)
{
    pthread_mutex_lock(&disk->lock);
    bool is_taken = await_place(disk, is_forced);
    if (is_taken) {
        struct request *request = request_new(disk, range, buf, run_write);
        request->is_forced = is_forced;
        request->state = is_forced ? REQUEST_AWAITED : REQUEST_UNAWAITED;
        disk->queued_bytes += cost_of(range);
        workers_post(&disk->writer, &request->job);
        is_taken = !is_forced || request_await(request, FORCED_WAIT_US) == 0;
    }
    pthread_mutex_unlock(&disk->lock);
    return is_taken;
}

void cache_disk_note_miss(struct cache_disk *disk, uint32_t len_bytes, uint64_t took_us)
{
    pthread_mutex_lock(&disk->lock);
    disk->stats.miss_bytes += len_bytes;
    add_to_average(&disk->miss_us, took_us);
    pthread_mutex_unlock(&disk->lock);
}

struct cache_disk_stats cache_disk_stats(struct cache_disk *disk)
{
    pthread_mutex_lock(&disk->lock);
    struct cache_disk_stats stats = disk->stats;
    stats.is_bypassed = is_bypassed(disk);
    pthread_mutex_unlock(&disk->lock);
    return stats;
}

bool cache_disk_is_bypassed(struct cache_disk *disk)
{
    return cache_disk_stats(disk).is_bypassed;
}

void cache_disk_flush(struct cache_disk *disk)
{
    uint64_t until_us = clock_now_us() + FLUSH_WAIT_US;
    pthread_mutex_lock(&disk->lock);
    for (bool has_time = true; has_time && disk->queued_bytes > 0 && disk->late_count == 0;) {
        has_time = wait_until(disk, &disk->written, until_us);
    }
    pthread_mutex_unlock(&disk->lock);
}

struct cache_disk *cache_disk_new(const struct cache_disk_options *options)
{
    struct cache_disk *disk = calloc(1, sizeof(*disk));
    if (disk == NULL) {
        return NULL;
    }
    disk->options = *options;
    disk->dir = disk->store.dir = -1;
    disk->store.max_bytes = options->max_bytes;
    disk->store.next_shard = (unsigned)clock_now_us(); /* short-lived mounts sample all shards */
    disk->maintenance.run = run_maintenance;
    pthread_mutex_init(&disk->lock, NULL);
    clock_cond_init(&disk->written);
    workers_init(&disk->readers, READ_THREADS);
    workers_init(&disk->writer, 1);
    if (workers_start(&disk->readers) != GFS_OK || workers_start(&disk->writer) != GFS_OK) {
        workers_release(&disk->readers);
        free(disk);
        return NULL;
    }
    start_maintenance(disk);
    return disk;
}
